#include "registry/store/subject.h"

#include <ctype.h>

#include "base/json/in.h"
#include "base/utf8.h"
#include "registry/store/limits.h"

/* The size of the prefix ":.name:", or 0. */
static int32_t prefix_size(struct wire_str subject)
{
    if (subject.n < 3 || subject.p[0] != ':' || subject.p[1] != '.') {
        return 0;
    }
    const char *end = memchr(subject.p + 1, ':', (size_t)subject.n - 1);
    return end != NULL ? (int32_t)(end - subject.p) + 1 : 0;
}

struct wire_str subject_context(struct wire_str subject)
{
    int32_t n = prefix_size(subject);
    return n > 3 ? (struct wire_str){subject.p + 1, n - 2} : WIRE_STR("");
}

struct wire_str subject_name(struct wire_str subject)
{
    int32_t n = prefix_size(subject);
    return n > 0 ? (struct wire_str){subject.p + n, subject.n - n} : subject;
}

struct wire_str subject_qualify(struct wire_str context,
                                struct wire_str subject, struct arena *arena)
{
    int32_t n = prefix_size(subject);
    if (n > 0 || context.n == 0) {
        return n == 3 ? subject_name(subject) : subject;
    }
    return wire_str_of(arena_printf(arena, ":%.*s:%.*s", REGISTRY_STR(context),
                                    REGISTRY_STR(subject)));
}

static bool is_printable(struct wire_str text)
{
    for (int32_t i = 0; i < text.n; i++) {
        if ((uint8_t)text.p[i] < ' ' || text.p[i] == 0x7f) {
            return false;
        }
    }
    return utf8_is_valid(text.p, (size_t)text.n);
}

static bool is_reserved(struct wire_str subject)
{
    struct wire_str name = subject_name(subject);
    return wire_str_is(name, "__GLOBAL") || wire_str_is(name, "__EMPTY") ||
           wire_str_is(subject_context(subject), ".__GLOBAL") ||
           prefix_size(subject) == 3 || prefix_size(name) > 0 ||
           (name.n >= 3 && memcmp(name.p, ":*:", 3) == 0);
}

bool subject_check(struct wire_str subject, bool allow_context,
                   struct arena *arena, struct registry_error *error)
{
    if (subject.n > LIMIT_REGISTRY_SUBJECT || !is_printable(subject) ||
        (subject_name(subject).n == 0 && !allow_context)) {
        return registry_fail(error, arena, REGISTRY_INVALID_SUBJECT,
                             "A subject must be 1 to %d bytes of UTF-8, "
                             "without control characters.",
                             LIMIT_REGISTRY_SUBJECT);
    }
    return !is_reserved(subject) ||
           (allow_context && wire_str_equal(subject, GLOBAL_CONTEXT)) ||
           registry_fail(error, arena, REGISTRY_INVALID_SUBJECT,
                         "The subject name '%.*s' is reserved.",
                         REGISTRY_STR(subject));
}

bool subject_is_referable(struct wire_str subject)
{
    return subject.n <= LIMIT_REGISTRY_SUBJECT && is_printable(subject) &&
           prefix_size(subject_name(subject)) == 0;
}

static bool is_made_of(struct wire_str text, const char *punctuation)
{
    for (int32_t i = 0; i < text.n; i++) {
        if (!isalnum((uint8_t)text.p[i]) &&
            (text.p[i] == '\0' || strchr(punctuation, text.p[i]) == NULL)) {
            return false;
        }
    }
    return text.n > 0;
}

/* The index of the last `c` in the text, or -1. */
static int32_t last_index(struct wire_str text, char c)
{
    int32_t i = text.n - 1;
    while (i >= 0 && text.p[i] != c) {
        i--;
    }
    return i;
}

static struct wire_str after(struct wire_str text, int32_t index)
{
    return (struct wire_str){text.p + index + 1, text.n - index - 1};
}

/* Serializers name the subject of an import after its file. */
static bool is_file_name(struct wire_str text)
{
    int32_t dot = last_index(text, '.');
    return dot > 0 && choice_index(after(text, dot), "proto|json|avsc") >= 0;
}

static bool is_full_record_name(struct wire_str text)
{
    return last_index(text, '.') > 0 && is_made_of(text, "._") &&
           !is_file_name(text);
}

struct wire_str subject_topic(struct wire_str subject)
{
    struct wire_str name = subject_name(subject);
    int32_t dash = last_index(name, '-');
    struct wire_str topic = {name.p, dash};
    bool has_topic = is_made_of(topic, "._-") &&
                     (choice_index(after(name, dash), "key|value") >= 0 ||
                      is_full_record_name(after(name, dash)));
    return has_topic ? topic : WIRE_NULL_STR;
}

int subject_possible_topics(struct wire_str subject,
                            struct wire_str topics[SUBJECT_TOPICS_MAX])
{
    struct wire_str name = subject_name(subject), topic = {name.p, 0};
    int n = 0;
    while (topic.n < name.n &&
           is_made_of((struct wire_str){name.p + topic.n, 1}, "._-")) {
        topic.n++;
    }
    while (!is_file_name(name) && n < SUBJECT_TOPICS_MAX &&
           (topic.n = last_index(topic, '-')) > 0) {
        topics[n++] = topic;
    }
    return n;
}
