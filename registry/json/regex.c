#include "registry/json/regex.h"

#define PCRE2_CODE_UNIT_WIDTH 8
#include <ctype.h>
#include <pcre2.h>
#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "registry/json/regex_dialect.h"

/* The limits of an attempt at one position of the text. */
#define MATCH_STEPS_MAX 100000
#define MATCH_KIB_MAX 4096
/* What it costs to prepare a match, as bytes for json_spend. */
#define MATCH_SETUP_BYTES 256

/* PCRE2's own limit starts again at each position, so callouts count the work
 * of a whole search. */
#define OPTIONS                                             \
    (PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_ALT_BSUX | \
     PCRE2_DOLLAR_ENDONLY | PCRE2_ALLOW_EMPTY_CLASS |       \
     PCRE2_MATCH_UNSET_BACKREF | PCRE2_AUTO_CALLOUT)

struct json_regex {
    const pcre2_code *code;
    /* The largest count of a repeat such as a{1000}. One item can read that
     * many characters and fail, which no callout sees. */
    int64_t longest_repeat;
};

static int64_t longest_repeat(struct wire_str pattern)
{
    int64_t longest = 0;
    for (int32_t i = 0; i < pattern.n; i++) {
        int64_t count = 0;
        for (int32_t k = i + 1; pattern.p[i] == '{' && k < pattern.n &&
                                isdigit((uint8_t)pattern.p[k]);
             k++) {
            count = MIN(count * 10 + (pattern.p[k] - '0'), UINT16_MAX);
        }
        longest = MAX(longest, count);
    }
    return longest;
}

static void *allocate(size_t size, void *arena)
{
    return arena_alloc(arena, size);
}

static void release(void *block, void *arena)
{
    (void)block, (void)arena;
}

/* Other errors concern patterns that Java or ECMAScript may accept, such as
 * \p{javaLowerCase}. */
static bool is_invalid_everywhere(int error)
{
    return error == PCRE2_ERROR_END_BACKSLASH ||
           error == PCRE2_ERROR_MISSING_SQUARE_BRACKET ||
           error == PCRE2_ERROR_MISSING_CLOSING_PARENTHESIS ||
           error == PCRE2_ERROR_UNMATCHED_CLOSING_PARENTHESIS ||
           error == PCRE2_ERROR_QUANTIFIER_OUT_OF_ORDER ||
           error == PCRE2_ERROR_CLASS_RANGE_ORDER;
}

const struct json_regex *json_regex_compile(struct wire_str pattern,
                                            struct arena *arena,
                                            const char **error)
{
    int code;
    PCRE2_SIZE at;
    pcre2_compile_context *context = pcre2_compile_context_create(
        pcre2_general_context_create(allocate, release, arena));
    struct buffer translated = {0};
    (void)buffer_reserve(&translated, 1); /* PCRE2 rejects a null pointer */
    json_regex_translate(pattern, &translated);
    const pcre2_code *compiled = pcre2_compile(translated.data, translated.size,
                                               OPTIONS, &code, &at, context);
    buffer_free(&translated);
    if (compiled == NULL && is_invalid_everywhere(code)) {
        PCRE2_UCHAR text[128] = "";
        (void)pcre2_get_error_message(code, text, sizeof text);
        *error = arena_strdup(arena, (const char *)text);
    }
    const struct json_regex regex = {compiled, longest_repeat(pattern)};
    return compiled != NULL ? arena_copy(arena, &regex, sizeof regex) : NULL;
}

struct search {
    struct json_budget *budget;
    int64_t position;
    int64_t unseen; /* the characters that one item may read in vain */
};

static int count_step(pcre2_callout_block *block, void *arg)
{
    struct search *search = arg;
    int64_t distance = (int64_t)block->current_position - search->position;
    search->position += distance;
    return json_spend(search->budget, llabs(distance) + search->unseen)
               ? 0
               : PCRE2_ERROR_CALLOUT;
}

enum json_answer json_regex_search(const struct json_regex *regex,
                                   struct wire_str text,
                                   struct json_budget *budget)
{
    if (!json_spend(budget, MATCH_SETUP_BYTES + text.n) || regex == NULL) {
        return JSON_MAYBE;
    }
    struct search search = {.budget = budget,
                            .unseen = MIN(regex->longest_repeat, text.n)};
    pcre2_match_context *limits = pcre2_match_context_create(NULL);
    pcre2_match_data *match = pcre2_match_data_create(1, NULL);
    ASSERT(limits != NULL && match != NULL); /* only when out of memory */
    (void)pcre2_set_match_limit(limits, MATCH_STEPS_MAX);
    (void)pcre2_set_heap_limit(limits, MATCH_KIB_MAX);
    (void)pcre2_set_callout(limits, count_step, &search);
    int result = pcre2_match(regex->code, (PCRE2_SPTR)text.p, (size_t)text.n, 0,
                             0, match, limits);
    pcre2_match_data_free(match);
    pcre2_match_context_free(limits);
    return result >= 0                     ? JSON_YES
           : result == PCRE2_ERROR_NOMATCH ? JSON_NO
                                           : JSON_MAYBE;
}
