#include "auth/principal/kerberos_names.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "auth/principal/pattern.h"

#define PARTS_MAX 2 /* The most components in a principal, as in Kafka. */

struct rule {
    /* The number of components that the principal must have; 0: the DEFAULT
     * rule. */
    int n_parts;
    char *format;
    struct pattern *only; /* the rule's (PATTERN); NULL: match anything */
    struct pattern *from; /* NULL: nothing is replaced */
    char *to;
    bool everywhere;
    char fold; /* 'L': lower case; 'U': upper case; '\0': unchanged */
};
struct kerberos_names {
    int n;
    struct rule *list;
};

/* ---- rules --------------------------------------------------------------- */
/* Copies the text before `end`, and advances *at past `end`. NULL if `end` is
 * not found. */
static char *take_until(const char **at, char end)
{
    const char *stop = strchr(*at, end);
    if (stop == NULL) {
        return NULL;
    }
    size_t n = (size_t)(stop - *at);
    char *part = mem_zalloc(n + 1);
    memcpy(part, *at, n);
    *at = stop + 1;
    return part;
}

/* Whether every $ is followed by a number of at most `n_parts`. */
static bool format_is_valid(const char *format, int n_parts)
{
    for (const char *at = strchr(format, '$'); at != NULL;
         at = strchr(at, '$')) {
        int part = 0;
        if (isdigit((unsigned char)*++at) == 0) {
            return false;
        }
        for (; isdigit((unsigned char)*at) != 0; at++) {
            part = part > PARTS_MAX ? part : 10 * part + (*at - '0');
        }
        if (part > n_parts) {
            return false;
        }
    }
    return true;
}

static bool read_pattern(struct pattern **out, char *text, char *why,
                         size_t why_size)
{
    if (text != NULL) {
        *out = pattern_new(text, why, why_size);
    } else {
        snprintf(why, why_size, "the rule is incomplete");
    }
    mem_free(text);
    return *out != NULL;
}

/* Parses "N:FORMAT](PATTERN)s/FROM/TO/g/L". Everything after ] is optional. */
static bool read_rule(struct rule *r, const char *at, char *why,
                      size_t why_size)
{
    int digits = 0;
    for (; isdigit((unsigned char)*at) != 0; at++, digits++) {
        r->n_parts =
            r->n_parts > PARTS_MAX ? r->n_parts : 10 * r->n_parts + (*at - '0');
    }
    /* A rule for 0 components must match no principal. Store an impossible
     * count, because 0 stands for the DEFAULT rule. */
    r->n_parts = r->n_parts == 0 ? PARTS_MAX + 1 : r->n_parts;
    r->format = digits > 0 && *at++ == ':' ? take_until(&at, ']') : NULL;
    if (r->format == NULL || !format_is_valid(r->format, r->n_parts)) {
        snprintf(why, why_size, "%s",
                 r->format == NULL ? "the rule must begin like RULE:[1:$1]"
                                   : "its format refers to a component that "
                                     "such principals do not have");
        return false;
    }
    if (*at == '(') {
        at++;
        if (!read_pattern(&r->only, take_until(&at, ')'), why, why_size)) {
            return false;
        }
    }
    if (strncmp(at, "s/", 2) == 0) {
        at += 2;
        if (!read_pattern(&r->from, take_until(&at, '/'), why, why_size)) {
            return false;
        }
        r->to = take_until(&at, '/');
        if (r->to == NULL ||
            !pattern_replacement_is_valid(r->from, r->to, false)) {
            snprintf(why, why_size, "%s",
                     r->to == NULL ? "the rule is incomplete"
                                   : "its replacement refers to a group that "
                                     "the pattern does not have");
            return false;
        }
        r->everywhere = *at == 'g';
        at += *at == 'g';
    }
    at += *at == '/';
    if (*at == 'L' || *at == 'U') {
        r->fold = *at++;
    }
    snprintf(why, why_size, "unexpected text follows the rule");
    return *at == '\0';
}

struct kerberos_names *kerberos_names_new(const char *text, char *why,
                                          size_t why_size)
{
    struct kerberos_names *names = mem_zalloc(sizeof *names);
    char problem[256] = "the rule is empty";
    bool good = true;
    char *whole = mem_strdup(text), *left = whole;
    for (char *one; good && (one = strsep(&left, ",")) != NULL;) {
        one += strspn(one, " \t\r\n");
        size_t size = strlen(one);
        while (size > 0 && isspace((unsigned char)one[size - 1]) != 0) {
            one[--size] = '\0';
        }
        if (size == 0) {
            continue;
        }
        names->list = mem_realloc(names->list,
                                  (size_t)(names->n + 1) * sizeof *names->list);
        struct rule *r = &names->list[names->n++];
        *r = (struct rule){0};
        snprintf(problem, sizeof problem, "expected RULE:[...] or DEFAULT");
        good = strcmp(one, "DEFAULT") == 0 ||
               (strncmp(one, "RULE:[", 6) == 0 &&
                read_rule(r, one + 6, problem, sizeof problem));
        if (!good) {
            snprintf(why, why_size, "Invalid rule \"%.200s\": %s.", one,
                     problem);
        }
    }
    mem_free(whole);
    if (good && names->n == 0) {
        snprintf(why, why_size,
                 "The list of rules is empty: expected at least one rule, such "
                 "as DEFAULT.");
    }
    if (!good || names->n == 0) {
        kerberos_names_free(names);
        return NULL;
    }
    return names;
}

void kerberos_names_free(struct kerberos_names *names)
{
    if (names == NULL) {
        return;
    }
    for (int i = 0; i < names->n; i++) {
        struct rule *r = &names->list[i];
        mem_free(r->format);
        pattern_free(r->only);
        pattern_free(r->from);
        mem_free(r->to);
    }
    mem_free(names->list);
    mem_free(names);
}

/* ---- names --------------------------------------------------------------- */
/* Splits a principal in place into its realm (parts[0]) and its components.
 * Returns the number of components, or 0 if it is malformed. */
static int split(char *text, const char *parts[PARTS_MAX + 1])
{
    char *realm = strchr(text, '@'), *slash = strchr(text, '/');
    if (realm == NULL || strpbrk(realm + 1, "@/") != NULL) {
        return 0;
    }
    *realm = '\0';
    parts[0] = realm + 1;
    parts[1] = text;
    if (slash == NULL) {
        return 1;
    }
    *slash = '\0';
    parts[2] = slash + 1;
    return strchr(slash + 1, '/') == NULL ? 2 : 0;
}

static void put_format(struct buffer *out, const char *format,
                       const char *parts[PARTS_MAX + 1])
{
    for (const char *at = format; *at != '\0';) {
        if (*at != '$') {
            buffer_append(out, at++, 1);
            continue;
        }
        size_t part = 0;
        for (at++; isdigit((unsigned char)*at) != 0; at++) {
            part = 10 * part + (size_t)(*at - '0');
        }
        buffer_append(out, parts[part], strlen(parts[part]));
    }
    buffer_append(out, "", 1);
}

/* Appends the mapped name to `name` if the rule matches. Returns false if a
 * regular expression took too long. */
static bool rule_apply(const struct rule *r, const char *parts[PARTS_MAX + 1],
                       struct buffer *name)
{
    struct buffer made = {0};
    put_format(&made, r->format, parts);
    const char *text = (const char *)made.data;
    enum pattern_found found =
        r->only == NULL ? PATTERN_YES : pattern_match_whole(r->only, text);
    bool good = found != PATTERN_TOO_LONG;
    if (found == PATTERN_YES && r->from == NULL) {
        buffer_append(name, text, made.size);
    } else if (found == PATTERN_YES) {
        good = pattern_replace(r->from, text, r->to, r->everywhere, name);
        buffer_append(name, "", 1);
    }
    buffer_free(&made);
    return good;
}

char *kerberos_names_user(const struct kerberos_names *names,
                          const char *principal, const char *realm)
{
    const char *parts[PARTS_MAX + 1];
    char *text = mem_strdup(principal), *user = NULL;
    int n = split(text, parts);
    bool over = n == 0;
    for (int i = 0; i < names->n && !over; i++) {
        const struct rule *r = &names->list[i];
        struct buffer name = {0};
        if (r->n_parts == 0 && strcmp(parts[0], realm) == 0) {
            buffer_append(&name, parts[1], strlen(parts[1]) + 1);
        } else if (r->n_parts == n) {
            over = !rule_apply(r, parts, &name);
        }
        if (name.size > 0 && !over) {
            const char *made = (const char *)name.data;
            /* as in Kafka, a result that still contains / or @ is rejected */
            over = true;
            if (strpbrk(made, "/@") == NULL) {
                user = r->fold == '\0'
                           ? mem_strdup(made)
                           : pattern_fold(made, name.size - 1, r->fold);
            }
        }
        buffer_free(&name);
    }
    mem_free(text);
    return user;
}
