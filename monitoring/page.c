#include "monitoring/page.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/utf8.h"
#include "monitoring/impl.h"

static void add(struct page *p, const char *text, size_t n)
{
    buffer_append(&p->text, text, n);
}

static void add_text(struct page *p, const char *text)
{
    add(p, text, strlen(text));
}

char *page_label(const char *text, size_t n)
{
    const uint8_t *p = (const uint8_t *)text;
    struct buffer out = {0};
    for (size_t i = 0; i < n;) {
        size_t size = p[i] == '\0' ? 0 : utf8_char_size(p + i, n - i);
        if (size == 0) {
            text_add(&out, "\\x%02x", p[i]);
        } else {
            buffer_append(&out, p + i, size);
        }
        i += size == 0 ? 1 : size;
    }
    buffer_append(&out, "", 1);
    return (char *)buffer_take(&out, &n);
}

/* Appends a label value, escaped. */
static void add_value(struct page *p, const char *value)
{
    for (; *value != '\0'; value++) {
        if (*value == '\n') {
            add(p, "\\n", 2);
            continue;
        }
        if (*value == '"' || *value == '\\') {
            add(p, "\\", 1);
        }
        add(p, value, 1);
    }
}

/* Appends a label set such as {api="Fetch",le="0.1"}. `le` may be NULL. A
 * label whose value is NULL is omitted. */
static void add_labels(struct page *p, va_list values, const char *le)
{
    const char *between = "{";
    va_list args;
    va_copy(args, values);
    for (int i = 0; i < METRIC_LABELS_MAX && p->metric->labels[i] != NULL;
         i++) {
        const char *value = va_arg(args, const char *);
        if (value == NULL) {
            continue;
        }
        add_text(p, between);
        add_text(p, p->metric->labels[i]);
        add_text(p, "=\"");
        add_value(p, value);
        add_text(p, "\"");
        between = ",";
    }
    va_end(args);
    if (le != NULL) {
        add_text(p, between);
        add_text(p, "le=\"");
        add_text(p, le);
        add_text(p, "\"");
        between = ",";
    }
    if (*between == ',') {
        add_text(p, "}");
    }
}

void page_count(struct page *p, uint64_t value, ...)
{
    va_list args;
    va_start(args, value);
    add_text(p, p->metric->name);
    add_labels(p, args, NULL);
    text_add(&p->text, " %" PRIu64 "\n", value);
    va_end(args);
}

void page_number(struct page *p, double value, ...)
{
    va_list args;
    va_start(args, value);
    add_text(p, p->metric->name);
    add_labels(p, args, NULL);
    text_add(&p->text, " %.15g\n", value);
    va_end(args);
}

void page_histogram(struct page *p, const struct histogram *h, ...)
{
    va_list args;
    va_start(args, h);
    uint64_t count = 0;
    for (int i = 0; i <= HISTOGRAM_STEPS; i++) {
        char le[32] = "+Inf";
        if (i < HISTOGRAM_STEPS) {
            snprintf(le, sizeof le, "%g", (double)histogram_steps_ns[i] / 1e9);
        }
        count += h->counts[i];
        add_text(p, p->metric->name);
        add_text(p, "_bucket");
        add_labels(p, args, le);
        text_add(&p->text, " %" PRIu64 "\n", count);
    }
    add_text(p, p->metric->name);
    add_text(p, "_sum");
    add_labels(p, args, NULL);
    text_add(&p->text, " %.9f\n", (double)h->sum_ns / 1e9);
    add_text(p, p->metric->name);
    add_text(p, "_count");
    add_labels(p, args, NULL);
    text_add(&p->text, " %" PRIu64 "\n", count);
    va_end(args);
}

void page_add(struct page *p, const struct metric *m,
              const struct broker_stats *n)
{
    static const char *const types[] = {[METRIC_COUNTER] = "counter",
                                        [METRIC_GAUGE] = "gauge",
                                        [METRIC_HISTOGRAM] = "histogram"};
    p->metric = m;
    text_add(&p->text, "# HELP %s %s\n# TYPE %s %s\n", m->name, m->help,
             m->name, types[m->type]);
    m->collect(p, n);
}
