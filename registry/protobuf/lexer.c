/* Splits Protobuf's text into tokens, and quotes strings. */
#include "registry/protobuf/lexer.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/utf8.h"
#include "registry/format/json_tree.h"

/* How much of a token an error quotes. */
#define QUOTED_MAX 60

static const char escape_letters[] = "nrt\"'\\abfv?";
static const char escape_meanings[] = "\n\r\t\"'\\\a\b\f\v?";
/* The first ones are also used for printing. */
#define PRINTED_ESCAPES 6

/* ---- scanning ------------------------------------------------------------ */
static int peek(const struct pb_lexer *l, int ahead)
{
    return l->end - l->p > ahead ? (uint8_t)l->p[ahead] : '\0';
}

static bool eat_one_of(struct pb_lexer *l, const char *characters)
{
    bool found = peek(l, 0) != '\0' && strchr(characters, *l->p) != NULL;
    l->p += found;
    return found;
}

static int is_name_character(int c)
{
    return isalnum(c) || c == '_';
}

static bool eat_all(struct pb_lexer *l, int (*matches)(int))
{
    const char *first = l->p;
    while (matches(peek(l, 0))) {
        l->p++;
    }
    return l->p > first;
}

static bool starts_comment(const char *p, const char *end)
{
    return end - p >= 2 && p[0] == '/' && (p[1] == '/' || p[1] == '*');
}

/* Returns NULL for a block comment that is not closed. */
static const char *comment_end(const char *p, const char *end)
{
    ASSERT(starts_comment(p, end));
    size_t left = (size_t)(end - p - 2);
    if (p[1] == '/') {
        const char *line_end = memchr(p + 2, '\n', left);
        return line_end != NULL ? line_end : end;
    }
    const char *close = memmem(p + 2, left, "*/", 2);
    return close != NULL ? close + 2 : NULL;
}

static void skip_gap(struct pb_lexer *l)
{
    const char *first = l->p, *next = l->p;
    while (next != NULL) {
        l->p = next;
        (void)eat_all(l, isspace);
        next = starts_comment(l->p, l->end) ? comment_end(l->p, l->end) : NULL;
        if (next != NULL && l->c->strict && l->p[1] == '*' &&
            memmem(l->p + 2, (size_t)(next - l->p - 3), "/*", 2) != NULL) {
            break;
        }
    }
    l->gap = (struct wire_str){first, (int32_t)(l->p - first)};
    for (; l->count_lines && first < l->p; first++) {
        l->line += *first == '\n';
    }
    if (starts_comment(l->p, l->end)) {
        pb_fail(l->c, l->line,
                "The comment is not closed, or contains another one.");
    }
}

static enum pb_token_kind scan_number(struct pb_lexer *l)
{
    bool real = false, valid = true;
    if (peek(l, 0) == '0' && tolower(peek(l, 1)) == 'x') {
        l->p += 2;
        valid = eat_all(l, isxdigit);
    } else if (peek(l, 0) == '0' && isdigit(peek(l, 1))) {
        while (eat_one_of(l, "01234567")) {
        }
    } else {
        (void)eat_all(l, isdigit);
        real = eat_one_of(l, ".");
        (void)eat_all(l, isdigit);
        if (eat_one_of(l, "eE")) {
            (void)eat_one_of(l, "+-");
            valid = real = eat_all(l, isdigit);
        }
    }
    if (valid && !is_name_character(peek(l, 0)) && peek(l, 0) != '.') {
        return real ? PB_TOKEN_REAL : PB_TOKEN_INTEGER;
    }
    if (l->c->strict) {
        pb_fail(l->c, l->line, "Invalid number.");
    }
    return PB_TOKEN_BAD_NUMBER;
}

/* Reads from `min` to `max` digits. */
static bool scan_digits(struct pb_lexer *l, uint32_t base, int min, int max,
                        uint32_t *value)
{
    int n = 0;
    for (*value = 0; n < max && isxdigit(peek(l, 0)); n++, l->p++) {
        uint32_t digit = (uint32_t)((*l->p & 15) + (*l->p > '9' ? 9 : 0));
        if (digit >= base) {
            break;
        }
        *value = *value * base + digit;
    }
    return n >= min;
}

static bool scan_code_point(struct pb_lexer *l, int digits, uint32_t *code)
{
    uint32_t low;
    if (!scan_digits(l, 16, digits, digits, code)) {
        return false;
    }
    struct pb_lexer pair = *l;
    if (*code >= 0xd800 && *code < 0xdc00 && eat_one_of(&pair, "\\") &&
        eat_one_of(&pair, "u") && scan_digits(&pair, 16, 4, 4, &low) &&
        low >= 0xdc00 && low < 0xe000) {
        *code = 0x10000 + ((*code - 0xd800) << 10) + (low - 0xdc00);
        l->p = pair.p;
    }
    return *code <= 0x10ffff;
}

/* Reads what follows a backslash. Returns the size of its meaning, or 0. */
static size_t scan_escape(struct pb_lexer *l, char *out)
{
    uint32_t code;
    if (eat_one_of(l, escape_letters)) {
        *out =
            escape_meanings[strchr(escape_letters, l->p[-1]) - escape_letters];
        return 1;
    }
    if (eat_one_of(l, "uU")) {
        bool valid = scan_code_point(l, l->p[-1] == 'u' ? 4 : 8, &code);
        return valid ? utf8_write(code, out) : 0;
    }
    bool valid = eat_one_of(l, "xX") ? scan_digits(l, 16, 1, 2, &code)
                                     : scan_digits(l, 8, 1, 3, &code);
    *out = (char)code;
    return valid;
}

static struct wire_str scan_string(struct pb_lexer *l)
{
    const char quote[] = {*l->p++, '\0'};
    struct buffer value = {0};
    while (pb_ok(l->c) && !eat_one_of(l, quote)) {
        if (peek(l, 0) == '\0' || peek(l, 0) == '\n') {
            pb_fail(l->c, l->line, "The string is not closed.");
        } else if (eat_one_of(l, "\\")) {
            size_t n = scan_escape(l, (char *)buffer_reserve(&value, 4));
            buffer_added(&value, n);
            if (n == 0) {
                pb_fail(l->c, l->line, "Invalid escape sequence in a string.");
            }
        } else {
            buffer_append(&value, l->p++, 1);
        }
    }
    return pb_take_buffer(l->c->scratch, &value);
}

void pb_next(struct pb_lexer *l)
{
    skip_gap(l);
    const char *first = l->p;
    int c = peek(l, 0);
    l->kind = PB_TOKEN_END;
    if (c == '"' || c == '\'') {
        l->kind = PB_TOKEN_STRING;
        l->text = scan_string(l);
        return;
    }
    if (isdigit(c) || (c == '.' && isdigit(peek(l, 1)))) {
        l->kind = scan_number(l);
    } else if (eat_all(l, is_name_character)) {
        l->kind = PB_TOKEN_NAME;
    } else if (ispunct(c)) {
        l->kind = PB_TOKEN_SYMBOL;
        l->p++;
    } else if (l->p < l->end) {
        pb_fail(l->c, l->line,
                "Unexpected byte 0x%02x outside a string or comment.", c);
    }
    l->text = (struct wire_str){first, (int32_t)(l->p - first)};
    ASSERT(l->p <= l->end && (l->kind == PB_TOKEN_END || l->text.n > 0));
}

static void open_text(struct pb_lexer *l, struct wire_str text)
{
    l->start = l->p = text.p;
    l->end = text.p + text.n;
    pb_next(l);
}

void pb_lexer_open_file(struct pb_lexer *l, struct pb_context *c,
                        struct wire_str text)
{
    *l = (struct pb_lexer){.c = c, .line = 1, .count_lines = true};
    open_text(l, text);
}

void pb_lexer_open(struct pb_lexer *l, struct pb_context *c, const char *text,
                   int32_t line)
{
    *l = (struct pb_lexer){.c = c, .line = line};
    open_text(l, wire_str_of(text));
}

/* ---- taking tokens ------------------------------------------------------- */
bool pb_at_kind(const struct pb_lexer *l, enum pb_token_kind kind)
{
    return kind == (pb_ok(l->c) ? l->kind : PB_TOKEN_END);
}

/* In a name such as message-bus, the first word is no keyword. */
static bool starts_lax_name(const struct pb_lexer *l)
{
    return !l->c->strict && l->kind == PB_TOKEN_NAME && peek(l, 0) == '-' &&
           isalpha(peek(l, 1));
}

bool pb_at(const struct pb_lexer *l, const char *text)
{
    return pb_ok(l->c) && l->kind != PB_TOKEN_STRING && l->text.n > 0 &&
           l->text.p[0] == text[0] && wire_str_is(l->text, text) &&
           !starts_lax_name(l);
}

bool pb_eat(struct pb_lexer *l, const char *text)
{
    bool found = pb_at(l, text);
    if (found) {
        pb_next(l);
    }
    return found;
}

bool pb_expected(struct pb_lexer *l, const char *what)
{
    if (l->kind == PB_TOKEN_END || l->kind == PB_TOKEN_STRING) {
        return pb_fail(l->c, l->line, "Expected %s, but found %s.", what,
                       l->kind == PB_TOKEN_END ? "the end" : "a string");
    }
    return pb_fail(l->c, l->line, "Expected %s, but found \"%.*s\".", what,
                   l->text.n < QUOTED_MAX ? l->text.n : QUOTED_MAX, l->text.p);
}

void pb_expect(struct pb_lexer *l, const char *text)
{
    if (!pb_eat(l, text) && pb_ok(l->c)) {
        pb_expected(l, arena_printf(l->c->scratch, "\"%s\"", text));
    }
}

/* Moves a token of this kind to `out`. */
static void take(struct pb_lexer *l, enum pb_token_kind kind, const char *what,
                 struct buffer *out)
{
    if (pb_at_kind(l, kind)) {
        buffer_append(out, l->text.p, (size_t)l->text.n);
        pb_next(l);
    } else {
        pb_expected(l, what);
    }
}

/* Moves a name to `out` if it is only valid as a lax one. Such a name spans any
 * tokens, so it is scanned again from the start of the current one. */
static bool take_lax_name(struct pb_lexer *l, bool dotted, struct buffer *out)
{
    const char *first = l->gap.p + l->gap.n, *p = first;
    bool is_lax = false;
    if (l->c->strict || !pb_ok(l->c)) {
        return false;
    }
    for (; p < l->end &&
           (pb_is_lax_name_character((uint8_t)*p) || (dotted && *p == '.'));
         p++) {
        is_lax |=
            *p == '-' || (isdigit((uint8_t)*p) && (p == first || p[-1] == '.'));
    }
    if (is_lax) {
        ASSERT(p > first);
        buffer_append(out, first, (size_t)(p - first));
        l->c->has_lax_names = true;
        l->p = p;
        pb_next(l);
    }
    return is_lax;
}

const char *pb_take_name(struct pb_lexer *l, const char *what)
{
    struct buffer name = {0};
    if (!take_lax_name(l, false, &name)) {
        take(l, PB_TOKEN_NAME, what, &name);
    }
    return pb_take_buffer(l->c->arena, &name).p;
}

const char *pb_take_dotted_name(struct pb_lexer *l, const char *what)
{
    struct buffer name = {0};
    if (!take_lax_name(l, true, &name) && !pb_at(l, ".")) {
        take(l, PB_TOKEN_NAME, what, &name);
    }
    while (pb_eat(l, ".")) {
        json_put(&name, ".");
        take(l, PB_TOKEN_NAME, what, &name);
    }
    return pb_take_buffer(l->c->arena, &name).p;
}

struct wire_str pb_take_string(struct pb_lexer *l, const char *what)
{
    struct buffer text = {0};
    do {
        take(l, PB_TOKEN_STRING, what, &text);
    } while (pb_at_kind(l, PB_TOKEN_STRING));
    return pb_take_buffer(l->c->scratch, &text);
}

uint64_t pb_take_unsigned(struct pb_lexer *l, uint64_t max, const char *what)
{
    if (!pb_at_kind(l, PB_TOKEN_INTEGER)) {
        pb_expected(l, what);
        return 0;
    }
    const char *digits = pb_strdup(l->c->scratch, l->text);
    errno = 0;
    uint64_t value = strtoull(digits, NULL, 0);
    if (errno != 0 || value > max) {
        pb_fail(l->c, l->line, "%.*s is out of range for %s.", QUOTED_MAX,
                digits, what);
        return 0;
    }
    pb_next(l);
    return value;
}

int64_t pb_take_signed(struct pb_lexer *l, int64_t max, const char *what)
{
    bool negative = pb_eat(l, "-");
    uint64_t magnitude = pb_take_unsigned(l, (uint64_t)max + negative, what);
    return (int64_t)(negative ? 0 - magnitude : magnitude);
}

/* ---- comments ------------------------------------------------------------ */
/* Drops a line that is not plain UTF-8 text. */
static void put_comment_line(struct buffer *out, const char *p, const char *end)
{
    while (end > p && isspace((uint8_t)end[-1])) {
        end--;
    }
    for (const char *at = p; at < end; at++) {
        if (iscntrl((uint8_t)*at) && *at != '\t') {
            return;
        }
    }
    if (utf8_is_valid(p, (size_t)(end - p))) {
        buffer_append(out, p, (size_t)(end - p));
        json_put(out, "\n");
    }
}

/* Leaves out blank lines and the stars in the margin. */
static void put_block_comment(struct buffer *out, const char *p,
                              const char *end)
{
    while (p < end) {
        if (*p == '*' || isspace((uint8_t)*p)) {
            p++;
            continue;
        }
        const char *line_end = memchr(p, '\n', (size_t)(end - p));
        line_end = line_end != NULL ? line_end : end;
        size_t size = out->size;
        json_put(out, " ");
        put_comment_line(out, p, line_end);
        out->size = out->size == size + 1 ? size : out->size;
        p = line_end;
    }
}

static void keep_comments(struct pb_lexer *l, struct pb_decl *decl,
                          bool trailing)
{
    const char *p = l->gap.p, *end = p + l->gap.n;
    bool same_line = p != l->start;
    struct buffer lines = {0};
    while (pb_ok(l->c) && p < end) {
        if (!starts_comment(p, end)) {
            same_line &= *p++ != '\n';
            continue;
        }
        const char *next = comment_end(p, end);
        ASSERT(next !=
               NULL); /* skip_gap rejects a comment that is not closed */
        if (same_line == trailing && p[1] == '/') {
            put_comment_line(&lines, p + 2, next);
        } else if (same_line == trailing) {
            put_block_comment(&lines, p + 2, next - 2);
        }
        p = next;
    }
    if (lines.size > 0) {
        decl->comment = arena_printf(l->c->arena, "%s%.*s",
                                     decl->comment != NULL ? decl->comment : "",
                                     (int)lines.size, (char *)lines.data);
    }
    buffer_free(&lines);
}

void pb_keep_trailing_comment(struct pb_lexer *l, struct pb_decl *decl)
{
    keep_comments(l, decl, true);
}

void pb_keep_leading_comment(struct pb_lexer *l, struct pb_decl *decl)
{
    keep_comments(l, decl, false);
}

/* ---- writing ------------------------------------------------------------- */
void pb_put_escaped(struct buffer *out, struct wire_str text, bool keep_utf8)
{
    for (size_t i = 0, size = (size_t)text.n; i < size;) {
        uint8_t c = (uint8_t)text.p[i];
        const char *known = memchr(escape_meanings, c, PRINTED_ESCAPES);
        size_t plain = c >= 0x80 && keep_utf8
                           ? utf8_char_size(text.p + i, size - i)
                           : c >= ' ' && c < 0x7f && known == NULL;
        char escape[8];
        if (plain > 0) {
            buffer_append(out, text.p + i, plain);
            i += plain;
            continue;
        }
        if (known != NULL) {
            snprintf(escape, sizeof escape, "\\%c",
                     escape_letters[known - escape_meanings]);
        } else {
            snprintf(escape, sizeof escape, "\\%03o", c);
        }
        json_put(out, escape);
        i++;
    }
}

void pb_put_quoted(struct buffer *out, struct wire_str text)
{
    json_put(out, "\"");
    pb_put_escaped(out, text, true);
    json_put(out, "\"");
}

struct wire_str pb_take_buffer(struct arena *arena, struct buffer *buffer)
{
    struct wire_str text = {(const char *)buffer->data, (int32_t)buffer->size};
    text.p = pb_strdup(arena, text);
    buffer_free(buffer);
    return text;
}
