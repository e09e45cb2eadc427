#include "tools/cli/json_text.h"

#include <ctype.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "tools/cli/output.h"

/* ---- memory -------------------------------------------------------------- */
static void (*no_memory)(void *arg);
static void *no_memory_arg;
/* Given back before no_memory is called, which needs some memory itself. */
#define RESERVE_BYTES (4 << 20)
static void *reserve;

static void *allocate(size_t size)
{
    void *p = malloc(size);
    if (p == NULL && no_memory != NULL) {
        free(reserve);
        reserve = NULL;
        no_memory(no_memory_arg);
    }
    ASSERT(p != NULL);
    return p;
}

void json_text_on_no_memory(void (*fail)(void *arg), void *arg)
{
    free(reserve);
    reserve = fail != NULL ? malloc(RESERVE_BYTES) : NULL;
    no_memory = fail;
    no_memory_arg = arg;
    json_set_alloc_funcs(allocate, free);
}

/* ---- checking ------------------------------------------------------------ */
static size_t digits(const char *p, const char *end)
{
    size_t n = 0;
    while (p + n < end && isdigit((unsigned char)p[n])) {
        n++;
    }
    return n;
}

/* The length of the number at `p`, or 0 if there is none. */
static size_t number_size(const char *p, const char *end)
{
    const char *at = p + (*p == '-');
    size_t whole = digits(at, end);
    if (whole == 0) {
        return 0;
    }
    at += *at == '0' ? 1 : whole;
    size_t part = at < end && *at == '.' ? digits(at + 1, end) : 0;
    at += part > 0 ? 1 + part : 0;
    if (at < end && (*at == 'e' || *at == 'E')) {
        size_t sign = at + 1 < end && (at[1] == '+' || at[1] == '-');
        size_t power = digits(at + 1 + sign, end);
        at += power > 0 ? 1 + sign + power : 0;
    }
    return (size_t)(at - p);
}

/* The value of the "\u" escape at `p`, or -1 if there is none. */
static int code_unit(const char *p, const char *end)
{
    int unit = 0;
    if (end - p < 6 || p[0] != '\\' || p[1] != 'u') {
        return -1;
    }
    for (int i = 2; i < 6; i++) {
        int c = tolower((unsigned char)p[i]);
        if (!isxdigit(c)) {
            return -1;
        }
        unit = unit << 4 | (isdigit(c) ? c - '0' : c - 'a' + 10);
    }
    return unit;
}

static bool is_high(int unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}
static bool is_low(int unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

/* Returns the position after the string at `p`. Sets *half to any unpaired
 * surrogate, such as "\ud83d", which is not valid text. */
static const char *string_end(const char *p, const char *end, const char **half)
{
    for (p++; p < end && *p != '"'; p++) {
        if (*p != '\\') {
            continue;
        }
        int unit = code_unit(p, end);
        bool pair = is_high(unit) && is_low(code_unit(p + 6, end));
        if (half != NULL && !pair && (is_high(unit) || is_low(unit))) {
            *half = p;
        }
        p += pair ? 11 : 1;
    }
    return p < end ? p + 1 : end;
}

/* Copies the line with every number replaced by 0, for the JSON library to
 * validate. The numbers are checked here, because the library rejects those
 * that overflow its types. */
static char *without_numbers(const char *line, size_t n, const char **half)
{
    char *copy = allocate(n + 1);
    const char *end = line + n;
    memcpy(copy, line, n);
    copy[n] = '\0';
    for (const char *p = line; p < end;) {
        size_t size = *p == '"' ? (size_t)(string_end(p, end, half) - p)
                      : *p == '-' || isdigit((unsigned char)*p)
                          ? number_size(p, end)
                          : 0;
        if (*p != '"' && size > 0) {
            memset(copy + (p - line), ' ', size);
            copy[p - line] = '0';
        }
        p += size > 0 ? size : 1;
    }
    return copy;
}

static const char *advice(const json_error_t *error, bool list)
{
    switch ((int)json_error_code(error)) {
        case json_error_premature_end_of_input:
            return list ? "; " JSON_TEXT_NO_LIST
                        : "; each object must be on one line, as printed by "
                          "`jq -c .`";
        case json_error_invalid_utf8:
            return "; if the input is not UTF-8, specify --encoding";
        default:
            return "";
    }
}

bool json_text_check(const char *line, size_t n, char *why, size_t why_size)
{
    json_error_t error;
    const char *half = NULL;
    char *copy = without_numbers(line, n, &half);
    json_t *tree =
        json_loadb(copy, n, JSON_DECODE_ANY | JSON_ALLOW_NUL, &error);
    bool ok = tree != NULL;
    bool list = copy[strspn(copy, " \t\r")] == '[';
    free(copy);
    json_decref(tree);
    if (half != NULL) {
        snprintf(why, why_size,
                 "%.6s at byte %zu is an unpaired UTF-16 surrogate; use "
                 "\"base64:...\" for binary data",
                 half, (size_t)(half - line) + 1);
        return false;
    }
    if (!ok) {
        snprintf(why, why_size, "%s, at byte %d%s", error.text, error.position,
                 advice(&error, list));
    }
    return ok;
}

/* ---- iterating ----------------------------------------------------------- */
static const char *skip_blanks(const char *p, const char *end)
{
    while (p < end && (*p == ' ' || *p == '\t' || *p == '\r' || *p == '\n')) {
        p++;
    }
    return p;
}

/* Returns the position after the value at `p`. */
static const char *value_end(const char *p, const char *end)
{
    int depth = 0;
    do {
        if (*p == '"') {
            p = string_end(p, end, NULL);
            continue;
        }
        depth += (*p == '{' || *p == '[') - (*p == '}' || *p == ']');
        p++;
    } while (p < end && (depth > 0 || strchr(" \t\r\n,:}]", *p) == NULL));
    return p;
}

bool json_text_begin(struct json_text all, struct json_text *rest)
{
    const char *end = all.p + all.n;
    const char *p = skip_blanks(all.p, end);
    *rest = (struct json_text){p + 1, (size_t)(end - p) - 1};
    return *p == '{' || *p == '[';
}

bool json_text_next(struct json_text *rest, struct json_text *name,
                    struct json_text *value)
{
    const char *end = rest->p + rest->n;
    const char *p = skip_blanks(rest->p, end);
    p = p < end && *p == ',' ? skip_blanks(p + 1, end) : p;
    if (p == end || *p == '}' || *p == ']') {
        return false;
    }
    *name = (struct json_text){NULL, 0};
    *value = (struct json_text){p, (size_t)(value_end(p, end) - p)};
    p = skip_blanks(value->p + value->n, end);
    if (p < end && *p == ':') {
        *name = *value;
        p = skip_blanks(p + 1, end);
        *value = (struct json_text){p, (size_t)(value_end(p, end) - p)};
        p = value->p + value->n;
    }
    *rest = (struct json_text){p, (size_t)(end - p)};
    return true;
}

/* ---- values -------------------------------------------------------------- */
static json_t *string_of(const char *p, size_t n)
{
    return json_loadb(p, n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
}

/* Removes whitespace and normalizes string escapes, so that equal keys compare
 * equal however they were written. The result is never longer than the
 * input. */
static char *compact_value(struct json_text value, size_t *size)
{
    char *out = allocate(value.n + 1);
    const char *end = value.p + value.n;
    size_t n = 0;
    for (const char *p = value.p; p < end;) {
        if (*p != '"') {
            out[n] = *p;
            n += !isspace((unsigned char)*p);
            p++;
            continue;
        }
        const char *next = string_end(p, end, NULL);
        json_t *string = string_of(p, (size_t)(next - p));
        n += json_dumpb(string, out + n, value.n - n, JSON_ENCODE_ANY);
        json_decref(string);
        p = next;
    }
    *size = n;
    return out;
}

bool json_text_bytes(struct json_text value, void **data, size_t *size)
{
    if (*value.p != '"' && *value.p != 'n') {
        *data = compact_value(value, size);
        return true;
    }
    json_t *json = string_of(value.p, value.n);
    bool ok = output_bytes_read(json, data, size);
    json_decref(json);
    return ok;
}
