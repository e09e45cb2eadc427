#include "auth/principal/principal.h"

#include <stdio.h>
#include <string.h>

#include "base/buffer.h"
#include "base/mem.h"
#include "auth/principal/pattern.h"

struct rule {
    struct pattern *pattern; /* NULL for the DEFAULT rule */
    char *replacement;
    char fold; /* 'L': lower case; 'U': upper case; '\0': unchanged */
};
struct principal_rules {
    int n;
    struct rule *list;
};

/* ---- rules --------------------------------------------------------------- */
/* Consumes and copies the text up to the next unescaped '/'. NULL if there is
 * no such '/'. */
static char *take_part(const char **at)
{
    const char *from = *at, *end = from;
    while (*end != '\0' && *end != '/') {
        end += end[0] == '\\' && end[1] != '\0' ? 2 : 1;
    }
    if (*end == '\0') {
        return NULL;
    }
    *at = end + 1;
    char *part = mem_zalloc((size_t)(end - from) + 1);
    memcpy(part, from, (size_t)(end - from));
    return part;
}

static bool rule_read(struct rule *r, const char **at, char *why,
                      size_t why_size)
{
    char *pattern = take_part(at);
    r->replacement = pattern == NULL ? NULL : take_part(at);
    if (r->replacement == NULL) {
        snprintf(why, why_size, "expected RULE:PATTERN/REPLACEMENT/");
    } else {
        r->pattern = pattern_new(pattern, why, why_size);
    }
    mem_free(pattern);
    if (r->pattern == NULL) {
        return false;
    }
    if (!pattern_replacement_is_valid(r->pattern, r->replacement, true)) {
        snprintf(
            why, why_size,
            "its replacement refers to a group that the pattern does not have");
        return false;
    }
    if (**at == 'L' || **at == 'U') {
        r->fold = *(*at)++;
    }
    return true;
}

static const char *skip_blanks(const char *at)
{
    return at + strspn(at, " \t\n\v\f\r");
}

static bool rules_read(struct principal_rules *rules, const char *text,
                       char *why, size_t why_size)
{
    char problem[256] = "expected RULE:PATTERN/REPLACEMENT/ or DEFAULT";
    for (const char *at = skip_blanks(text); *at != '\0';) {
        const char *from = at;
        bool good = *at == ','; /* an empty rule, which Kafka also skips */
        if (!good) {
            rules->list = mem_realloc(
                rules->list, (size_t)(rules->n + 1) * sizeof *rules->list);
            struct rule *r = &rules->list[rules->n++];
            *r = (struct rule){0};
            if (strncmp(at, "DEFAULT", 7) == 0) {
                at += 7;
                good = true;
            } else if (strncmp(at, "RULE:", 5) == 0) {
                at += 5;
                good = rule_read(r, &at, problem, sizeof problem);
            }
        }
        at = skip_blanks(at);
        if (!good || (*at != ',' && *at != '\0')) {
            snprintf(why, why_size, "Invalid rule \"%.200s\": %s.", from,
                     good ? "unexpected text follows the rule" : problem);
            return false;
        }
        at = skip_blanks(at + (*at == ','));
    }
    return true;
}

struct principal_rules *principal_rules_new(const char *text, char *why,
                                            size_t why_size)
{
    struct principal_rules *rules = mem_zalloc(sizeof *rules);
    if (!rules_read(rules, text, why, why_size)) {
        principal_rules_free(rules);
        return NULL;
    }
    return rules;
}

void principal_rules_free(struct principal_rules *rules)
{
    if (rules == NULL) {
        return;
    }
    for (int i = 0; i < rules->n; i++) {
        pattern_free(rules->list[i].pattern);
        mem_free(rules->list[i].replacement);
    }
    mem_free(rules->list);
    mem_free(rules);
}

/* ---- names --------------------------------------------------------------- */
static char *rule_apply(const struct rule *r, const char *names, bool *bad)
{
    struct buffer name = {0};
    char *out = NULL;
    enum pattern_found found = pattern_match_whole(r->pattern, names);
    if (found == PATTERN_YES &&
        pattern_replace(r->pattern, names, r->replacement, true, &name)) {
        buffer_append(&name, "", 1);
        out = r->fold == '\0' ? mem_strdup((const char *)name.data)
                              : pattern_fold((const char *)name.data,
                                             name.size - 1, r->fold);
    }
    *bad = out == NULL && found != PATTERN_NO;
    buffer_free(&name);
    return out;
}

char *principal_rules_apply(const struct principal_rules *rules,
                            const char *names)
{
    char *out = NULL;
    bool bad = false; /* a failed rule must not fall through to the next */
    for (int i = 0; i < rules->n && out == NULL && !bad; i++) {
        const struct rule *r = &rules->list[i];
        out =
            r->pattern == NULL ? mem_strdup(names) : rule_apply(r, names, &bad);
    }
    return out;
}
