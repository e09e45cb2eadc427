#include "tools/query/topic_match.h"

#include <regex.h>
#include <string.h>

#include "base/mem.h"
#include "coordinator/consumer/topic_pattern.h"
#include "tools/client/client.h"
#include "tools/query/where.h"

struct one {
    const char *text;
    bool pattern;
    bool internal; /* also matches internal topics */
    struct topic_pattern *compiled;
    regex_t posix; /* used if `compiled` is NULL */
};

struct topic_match {
    int n;
    struct one *all;
};

#define OFFSETS "__consumer_offsets"
#define TRANSACTIONS "__transaction_state"
#define SHARES "__share_group_state" /* exists only in Apache Kafka */

bool topic_is_internal(const char *name)
{
    return strcmp(name, OFFSETS) == 0 || strcmp(name, TRANSACTIONS) == 0 ||
           strcmp(name, SHARES) == 0;
}

/* Whether the pattern has an escape that POSIX reads as plain characters. */
static bool has_re2_escape(const char *text)
{
    bool in_brackets = false;
    for (const char *c = text; *c != '\0'; c++) {
        if (*c != '\\' || c[1] == '\0') {
            in_brackets = *c == '[' || (in_brackets && *c != ']');
        } else if (strchr(in_brackets ? "dDpPxsSwW-" : "dDpPxAzQ", *++c) !=
                   NULL) {
            return true;
        }
    }
    return false;
}

/* Whether `text` is a POSIX pattern to which RE2 would give another meaning. */
static bool is_posix_only(const char *text)
{
    static const char *const marks[] = {"\\<", "\\>", "\\`", "\\'", "{,",
                                        "[[.", "[[=", "+?",  "}?"};
    bool found = false;
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++) {
        found = found || strstr(text, marks[i]) != NULL;
    }
    return found && !has_re2_escape(text);
}

/* Compiles a pattern in the RE2 syntax of subscriptions and links. Falls back
 * to regcomp for patterns that need POSIX syntax, which earlier releases
 * used. */
static void compile(const struct cli *cli, struct one *o)
{
    char why[200];
    o->compiled = topic_pattern_new_unanchored(wire_str_of(o->text));
    if ((o->compiled == NULL || is_posix_only(o->text)) &&
        regcomp(&o->posix, o->text, REG_EXTENDED | REG_NOSUB) == 0) {
        topic_pattern_free(o->compiled);
        o->compiled = NULL;
    } else if (o->compiled == NULL) {
        topic_pattern_explain(wire_str_of(o->text), why, sizeof why);
        cli_usage(cli, "Invalid regular expression %s: %s.", o->text, why);
    }
}

struct topic_match *topic_match_new(const struct cli *cli)
{
    struct topic_match *match = mem_zalloc(sizeof *match);
    match->n = cli_n_arguments(cli);
    match->all = mem_zalloc((size_t)match->n * sizeof *match->all);
    for (int i = 0; i < match->n; i++) {
        struct one *o = &match->all[i];
        o->text = cli_argument(cli, i);
        o->pattern = o->text[0] == '^' || cli_has(cli, "regex");
        o->internal = strncmp(o->text + (o->text[0] == '^'), "__", 2) == 0;
        if (o->pattern) {
            compile(cli, o);
        }
    }
    return match;
}

void topic_match_free(struct topic_match *match)
{
    for (int i = 0; i < match->n; i++) {
        if (match->all[i].pattern && match->all[i].compiled == NULL) {
            regfree(&match->all[i].posix);
        }
        topic_pattern_free(match->all[i].compiled);
    }
    mem_free(match->all);
    mem_free(match);
}

static bool matches(const struct one *o, const char *topic)
{
    if (!o->pattern) {
        return strcmp(o->text, topic) == 0;
    }
    uint64_t work = 0;
    return (o->internal || !topic_is_internal(topic)) &&
           (o->compiled != NULL ? topic_pattern_matches(o->compiled, topic,
                                                        strlen(topic), &work)
                                : regexec(&o->posix, topic, 0, NULL, 0) == 0);
}

bool topic_match_means(const struct topic_match *match, const char *topic)
{
    for (int i = 0; i < match->n; i++) {
        if (matches(&match->all[i], topic)) {
            return true;
        }
    }
    return false;
}

bool topic_match_has_pattern(const struct topic_match *match)
{
    for (int i = 0; i < match->n; i++) {
        if (match->all[i].pattern) {
            return true;
        }
    }
    return false;
}

static int add_topic(const struct cli *cli,
                     const struct metadata_response_topic *t,
                     struct offset_list *list)
{
    int64_t missing = where_add_partitions(cli, t, list);
    return missing < 0
               ? EXIT_DONE
               : cli_fail(cli, EXIT_NOT_FOUND,
                          "Topic %s has no partition %lld: its partitions are "
                          "0 to %d.",
                          t->name.p, (long long)missing, t->n_partitions - 1);
}

static int not_found(const struct cli *cli, const struct one *o)
{
    return !o->pattern ? client_no_topic(cli, o->text)
                       : cli_fail(cli, EXIT_NOT_FOUND,
                                  "No topic at %s matches %s. Run `flotilla "
                                  "topic list` to see the topics.",
                                  client_addresses(cli), o->text);
}

int topic_match_find(const struct cli *cli, const struct topic_match *match,
                     const struct metadata_response *m,
                     struct offset_list *list)
{
    bool *taken = mem_zalloc((size_t)m->n_topics + 1);
    int status = EXIT_DONE;
    for (int i = 0; i < match->n && status == EXIT_DONE; i++) {
        bool any = false;
        for (int t = 0; t < m->n_topics && status == EXIT_DONE; t++) {
            if (!matches(&match->all[i], m->topics[t].name.p)) {
                continue;
            }
            any = true;
            status = taken[t] ? EXIT_DONE : add_topic(cli, &m->topics[t], list);
            taken[t] = true;
        }
        if (!any) {
            status = not_found(cli, &match->all[i]);
        }
    }
    mem_free(taken);
    offset_list_sort(list);
    return status;
}
