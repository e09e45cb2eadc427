#include "auth/principal/pattern.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

/* Resource limits of one match. */
#define MATCH_STEPS_MAX 200000
#define MATCH_KIB_MAX 4096

struct pattern {
    pcre2_code *code;
    pcre2_match_context *limits;
};

/* ---- patterns ------------------------------------------------------------ */
/* Detects Java's nested character classes, which PCRE2 would read as literal
 * characters. */
static bool has_java_sets(const char *pattern)
{
    bool within = false;
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at == '\\') {
            at++;
        } else if (within && (*at == '[' || strncmp(at, "&&", 2) == 0)) {
            return true;
        } else if (*at == '[' || *at == ']') {
            within = *at == '[';
        }
    }
    return false;
}

static pcre2_code *compile(const char *pattern, char *why, size_t why_size)
{
    int error = 0;
    PCRE2_SIZE at = 0;
    if (has_java_sets(pattern)) {
        snprintf(why, why_size, "nested character classes are not supported");
        return NULL;
    }
    pcre2_compile_context *context = pcre2_compile_context_create(NULL);
    ASSERT(context != NULL);
    (void)pcre2_set_newline(context, PCRE2_NEWLINE_ANY);
    pcre2_code *code = pcre2_compile((PCRE2_SPTR)pattern, PCRE2_ZERO_TERMINATED,
                                     PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C,
                                     &error, &at, context);
    pcre2_compile_context_free(context);
    if (code == NULL) {
        PCRE2_UCHAR text[128] = "";
        (void)pcre2_get_error_message(error, text, sizeof text);
        snprintf(why, why_size, "%s at character %zu of the pattern",
                 (const char *)text, at + 1);
    }
    return code;
}

struct pattern *pattern_new(const char *text, char *why, size_t why_size)
{
    pcre2_code *code = compile(text, why, why_size);
    if (code == NULL) {
        return NULL;
    }
    struct pattern *p = mem_alloc(sizeof *p);
    *p = (struct pattern){code, pcre2_match_context_create(NULL)};
    ASSERT(p->limits != NULL);
    (void)pcre2_set_match_limit(p->limits, MATCH_STEPS_MAX);
    (void)pcre2_set_heap_limit(p->limits, MATCH_KIB_MAX);
    return p;
}

void pattern_free(struct pattern *p)
{
    if (p != NULL) {
        pcre2_code_free(p->code);
        pcre2_match_context_free(p->limits);
        mem_free(p);
    }
}

static pcre2_match_data *match_data_new(const struct pattern *p)
{
    pcre2_match_data *found =
        pcre2_match_data_create_from_pattern(p->code, NULL);
    ASSERT(found != NULL);
    return found;
}

enum pattern_found pattern_match_whole(const struct pattern *p,
                                       const char *text)
{
    pcre2_match_data *found = match_data_new(p);
    int n = pcre2_match(p->code, (PCRE2_SPTR)text, strlen(text), 0,
                        PCRE2_ANCHORED | PCRE2_ENDANCHORED, found, p->limits);
    pcre2_match_data_free(found);
    return n > 0                      ? PATTERN_YES
           : n == PCRE2_ERROR_NOMATCH ? PATTERN_NO
                                      : PATTERN_TOO_LONG;
}

/* ---- replacements -------------------------------------------------------- */
static uint32_t groups_of(const pcre2_code *pattern)
{
    uint32_t n = 0;
    (void)pcre2_pattern_info(pattern, PCRE2_INFO_CAPTURECOUNT, &n);
    return n;
}

/* Parses the group reference after a '$', and advances *at past it. Consumes as
 * many digits as still name a group. Returns -1 for a group number that does
 * not exist, which Kafka treats as literal text. */
static int take_group(const pcre2_code *pattern, const char **at)
{
    uint32_t groups = groups_of(pattern);
    const char *end = **at == '{' ? strchr(*at, '}') : NULL;
    char name[64];
    if (end != NULL) {
        snprintf(name, sizeof name, "%.*s", (int)(end - *at - 1), *at + 1);
        *at = end + 1;
        return pcre2_substring_number_from_name(pattern, (PCRE2_SPTR)name);
    }
    uint32_t group = (uint32_t)(**at - '0');
    if (group > groups) {
        return -1;
    }
    for (++*at; isdigit((unsigned char)**at) != 0; ++*at) {
        uint32_t longer = group * 10 + (uint32_t)(**at - '0');
        if (longer > groups) {
            break;
        }
        group = longer;
    }
    return (int)group;
}

bool pattern_replacement_is_valid(const struct pattern *p, const char *text,
                                  bool literal)
{
    for (const char *at = text; *at != '\0';) {
        char c = *at++;
        if (c == '\\') {
            if (*at++ == '\0') {
                return false;
            }
        } else if (c == '$') {
            bool named = *at == '{' && strchr(at, '}') != NULL;
            if (!named && isdigit((unsigned char)*at) == 0) {
                return false;
            }
            if (take_group(p->code, &at) < 0 &&
                (named || !literal || groups_of(p->code) == 0)) {
                return false;
            }
        }
    }
    return true;
}

static void put_replacement(struct buffer *out, const struct pattern *p,
                            const char *replacement, const char *text,
                            const PCRE2_SIZE *places)
{
    for (const char *at = replacement; *at != '\0';) {
        char c = *at++;
        int group = c == '$' ? take_group(p->code, &at) : -1;
        if (group >= 0) {
            const PCRE2_SIZE *place = &places[2 * group];
            if (place[0] != PCRE2_UNSET) {
                buffer_append(out, text + place[0], place[1] - place[0]);
            }
            continue;
        }
        if (c == '\\') {
            /* A character must follow, because validation rejects a trailing
             * backslash. */
            c = *at++;
        }
        buffer_append(out, &c, 1);
    }
}

static size_t character_size(const char *at)
{
    size_t n = 1;
    while (((uint8_t)at[n] & 0xc0) == 0x80) {
        n++;
    }
    return n;
}

/* An empty match at the very end of the text is replaced too. */
bool pattern_replace(const struct pattern *p, const char *text,
                     const char *replacement, bool all, struct buffer *out)
{
    pcre2_match_data *found = match_data_new(p);
    size_t size = strlen(text), copied = 0, from = 0;
    int n = 0;
    bool odd = false;
    while (from <= size && (n = pcre2_match(p->code, (PCRE2_SPTR)text, size,
                                            from, 0, found, p->limits)) > 0) {
        const PCRE2_SIZE *places = pcre2_get_ovector_pointer(found);
        size_t begin = places[0], end = places[1];
        /* Stop at a match with out-of-order bounds. PCRE2's \K, which Java
         * lacks, can produce such a match. */
        odd = begin < copied || end < begin;
        if (odd) {
            break;
        }
        buffer_append(out, text + copied, begin - copied);
        put_replacement(out, p, replacement, text, places);
        copied = end;
        from = !all || (end == begin && end == size) ? size + 1
               : end > begin                         ? end
                             : end + character_size(text + end);
    }
    pcre2_match_data_free(found);
    buffer_append(out, text + copied, size - copied);
    return !odd && (n > 0 || n == PCRE2_ERROR_NOMATCH);
}

/* ---- case ---------------------------------------------------------------- */
char *pattern_fold(const char *text, size_t size, char to)
{
    char why[128];
    size_t room = 3 * size + 1; /* case conversion at most triples the size */
    char *out = mem_zalloc(room);
    pcre2_code *any = compile("(?s).+", why, sizeof why);
    ASSERT(any != NULL);
    int n = size == 0
                ? 0
                : pcre2_substitute(
                      any, (PCRE2_SPTR)text, size, 0, PCRE2_SUBSTITUTE_EXTENDED,
                      NULL, NULL, (PCRE2_SPTR)(to == 'L' ? "\\L$0" : "\\U$0"),
                      PCRE2_ZERO_TERMINATED, (PCRE2_UCHAR *)out, &room);
    pcre2_code_free(any);
    if (n < 0) {
        mem_free(out);
        return NULL;
    }
    return out;
}
