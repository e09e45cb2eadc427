#include "tools/commands/chaos/timeline.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "tools/cli/cli.h"

#define TEXT_MAX (1 << 20)

static double elapsed_seconds(const struct timeline *t)
{
    return (double)(cli_now_ms() - t->start_ms) / 1000;
}

void timeline_add(struct timeline *t, const char *event, const char *format,
                  ...)
{
    char detail[TIMELINE_LINE], line[2 * TIMELINE_LINE];
    va_list args;
    va_start(args, format);
    vsnprintf(detail, sizeof detail, format, args);
    va_end(args);
    snprintf(line, sizeof line, "chaos %6.1fs  %-15s  %s\n", elapsed_seconds(t),
             event, detail);
    fputs(line, stderr);
    if (t->text.size > TEXT_MAX) {
        buffer_consume(&t->text, TEXT_MAX / 2);
    }
    buffer_append(&t->text, line, strlen(line));
}

bool timeline_has_failure(const struct timeline *t)
{
    return t->cluster_failure[0] != '\0';
}

bool timeline_fail(struct timeline *t, const char *format, ...)
{
    if (!timeline_has_failure(t)) {
        va_list args;
        va_start(args, format);
        vsnprintf(t->cluster_failure, sizeof t->cluster_failure, format, args);
        va_end(args);
        timeline_add(t, "CLUSTER FAILED", "%s", t->cluster_failure);
    }
    return false;
}

/* Writes only ASCII, because a program's name need not be valid UTF-8. */
static void put_escaped(FILE *f, const void *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        int c = ((const uint8_t *)text)[i];
        if (c != '\n' && (c < ' ' || c > '~')) {
            fprintf(f, "\\x%02x", (unsigned)c);
        } else {
            fprintf(f, strchr("<>&\"", c) != NULL ? "&#%d;" : "%c", c);
        }
    }
}

static int count(const struct junit_case *cases, int n, const char *outcome)
{
    int found = 0;
    for (int i = 0; i < n; i++) {
        found +=
            cases[i].outcome != NULL && strcmp(cases[i].outcome, outcome) == 0;
    }
    return found;
}

void timeline_write_junit(const struct timeline *t, FILE *f,
                          const struct junit_case *cases, int n)
{
    fprintf(f,
            "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
            "<testsuite name=\"flotilla chaos\" tests=\"%d\" failures=\"%d\" "
            "errors=\"%d\" skipped=\"%d\" time=\"%.3f\">\n"
            "  <properties><property name=\"seed\" value=\"%" PRId64
            "\"/></properties>\n",
            n, count(cases, n, "failure"), count(cases, n, "error"),
            count(cases, n, "skipped"), elapsed_seconds(t), t->seed);
    for (const struct junit_case *c = cases; c < cases + n; c++) {
        fputs("  <testcase classname=\"flotilla.chaos\" name=\"", f);
        put_escaped(f, c->name, strlen(c->name));
        fputs("\">", f);
        if (c->outcome != NULL) {
            fprintf(f, "<%s message=\"", c->outcome);
            put_escaped(f, c->message, strlen(c->message));
            fputs("\"/>", f);
        }
        fputs("</testcase>\n", f);
    }
    fputs("  <system-out>", f);
    put_escaped(f, t->text.data, t->text.size);
    fputs("</system-out>\n</testsuite>\n", f);
}
