/* This parser exists because the packaged INI library has another syntax. It
 * treats `;` (which ends JAAS lines) as a comment and `[` as a section, and
 * truncates lines at 200 bytes. It lacks `\` continuations and escapes, `!`
 * comments, and a space as the separator. UTF-16 is also decoded here, because
 * the C library loads it from files that small containers lack. */
#include "config/properties.h"

#include <ctype.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/utf8.h"

/* One logical line: continuations joined, comments and blank lines skipped;
 * escapes still in place. */
struct reader {
    const char *text;
    size_t size, at;
    int line; /* the line number at which the logical line starts */
    int next_line;
    char *logical;
    size_t n;
    bool blank_behind; /* whitespace follows a trailing backslash */
};

/* ---- encodings ----------------------------------------------------------- */

struct encoding {
    size_t unit; /* bytes per code unit */
    bool big;    /* the high byte comes first */
    size_t mark; /* size of the byte-order mark */
};

/* Detects the encoding from the byte-order mark, or else from zero bytes in the
 * first characters. */
static struct encoding encoding_of(const char *p, size_t n)
{
    static const struct {
        const char *bytes;
        size_t n;
        struct encoding is;
    } known[] = {
        {"\xff\xfe\0\0", 4, {4, false, 4}}, {"\0\0\xfe\xff", 4, {4, true, 4}},
        {"\xef\xbb\xbf", 3, {1, false, 3}}, {"\xff\xfe", 2, {2, false, 2}},
        {"\xfe\xff", 2, {2, true, 2}},
    };
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
        if (n >= known[i].n && memcmp(p, known[i].bytes, known[i].n) == 0) {
            return known[i].is;
        }
    }
    if (n >= 4 && p[0] != '\0' && p[1] == '\0' && p[2] != '\0') {
        return (struct encoding){2, false, 0};
    }
    if (n >= 4 && p[0] == '\0' && p[1] != '\0' && p[2] == '\0') {
        return (struct encoding){2, true, 0};
    }
    return (struct encoding){1, false, 0};
}

static uint32_t unit_at(const struct encoding *e, const char *p)
{
    uint32_t v = 0;
    for (size_t i = 0; i < e->unit; i++) {
        v = v << 8 | (uint8_t)p[e->big ? i : e->unit - 1 - i];
    }
    return v;
}

static bool is_high(uint32_t unit)
{
    return unit >= 0xd800 && unit < 0xdc00;
}

static bool is_low(uint32_t unit)
{
    return unit >= 0xdc00 && unit < 0xe000;
}

static uint32_t pair(uint32_t high, uint32_t low)
{
    return 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00);
}

/* Converts UTF-16 or UTF-32 to UTF-8, and copies any other text unchanged.
 * Invalid code units become U+FFFD. Free the result with mem_free. */
static char *decode(const char *text, size_t size, size_t *n)
{
    struct encoding e = encoding_of(text, size);
    text += e.mark;
    size -= e.mark;
    char *out = mem_alloc(2 * size + 4);
    *n = 0;
    if (e.unit == 1) {
        memcpy(out, text, size);
        *n = size;
        return out;
    }
    for (size_t i = 0; i + e.unit <= size; i += e.unit) {
        uint32_t code = unit_at(&e, text + i);
        uint32_t next =
            i + 2 * e.unit <= size ? unit_at(&e, text + i + e.unit) : 0;
        if (e.unit == 2 && is_high(code) && is_low(next)) {
            code = pair(code, next);
            i += e.unit;
        }
        bool none = is_high(code) || is_low(code) || code > 0x10ffff;
        *n += utf8_write(none ? 0xfffd : code, out + *n);
    }
    return out;
}

/* ---- lines --------------------------------------------------------------- */

/* Returns the end of the line at `at` (\n, \r or \r\n), and sets *next to the
 * start of the next. */
static size_t line_end(const char *text, size_t size, size_t at, size_t *next)
{
    while (at < size && text[at] != '\n' && text[at] != '\r') {
        at++;
    }
    bool both = at + 1 < size && text[at] == '\r' && text[at + 1] == '\n';
    *next = at < size ? at + 1 + both : size;
    return at;
}

/* Counts leading whitespace, and byte-order marks left by concatenating
 * files. */
static size_t blanks_before(const char *p, size_t n)
{
    size_t i = 0;
    for (;;) {
        if (i < n && isspace((unsigned char)p[i])) {
            i++;
        } else if (n - i >= 3 && memcmp(p + i, "\xef\xbb\xbf", 3) == 0) {
            i += 3;
        } else {
            return i;
        }
    }
}

/* Whether the line ends with an unescaped backslash. */
static bool is_continued(const char *p, size_t n)
{
    size_t slashes = 0;
    while (slashes < n && p[n - 1 - slashes] == '\\') {
        slashes++;
    }
    return slashes % 2 == 1;
}

static bool ends_in_blanks(const char *p, size_t n)
{
    size_t end = n;
    while (end > 0 && isspace((unsigned char)p[end - 1])) {
        end--;
    }
    return end < n && is_continued(p, end);
}

static bool reader_next(struct reader *r)
{
    r->n = 0;
    r->blank_behind = false;
    bool continued = false;
    while (r->at < r->size) {
        size_t begin = r->at;
        size_t n = line_end(r->text, r->size, begin, &r->at) - begin;
        const char *p = r->text + begin;
        r->line = continued ? r->line : r->next_line;
        r->next_line++;
        size_t blanks = blanks_before(p, n);
        p += blanks;
        n -= blanks;
        /* a lone \x1a is the DOS end-of-file mark */
        if (!continued &&
            (n == 0 || *p == '#' || *p == '!' || (n == 1 && *p == '\x1a'))) {
            continue;
        }
        continued = is_continued(p, n);
        r->blank_behind = r->blank_behind || ends_in_blanks(p, n);
        n -= continued;
        memcpy(r->logical + r->n, p, n);
        r->n += n;
        if (!continued) {
            return true;
        }
    }
    return continued && r->n > 0;
}

/* Splits a logical line at the first unescaped `=`, `:` or blank. */
static void split(const char *line, size_t n, size_t *key_n, size_t *value_at)
{
    size_t i = 0;
    while (i < n && strchr("=: \t\f", line[i]) == NULL) {
        i += line[i] == '\\' && i + 1 < n ? 2 : 1;
    }
    *key_n = i;
    while (i < n && isspace((unsigned char)line[i])) {
        i++;
    }
    if (i < n && (line[i] == '=' || line[i] == ':')) {
        i++;
    }
    while (i < n && isspace((unsigned char)line[i])) {
        i++;
    }
    *value_at = i;
}

/* ---- escapes ------------------------------------------------------------- */

static int hex_digit(char ch)
{
    return ch >= '0' && ch <= '9'   ? ch - '0'
           : ch >= 'a' && ch <= 'f' ? ch - 'a' + 10
           : ch >= 'A' && ch <= 'F' ? ch - 'A' + 10
                                    : -1;
}

/* The code unit of the \uXXXX at `p`, or 0 if it is malformed. NUL is not
 * allowed. */
static uint32_t unit_escaped(const char *p, size_t n)
{
    uint32_t unit = 0;
    if (n < 6 || p[0] != '\\' || p[1] != 'u') {
        return 0;
    }
    for (int k = 2; k < 6; k++) {
        int digit = hex_digit(p[k]);
        if (digit < 0) {
            return 0;
        }
        unit = unit << 4 | (uint32_t)digit;
    }
    return unit;
}

/* Decodes the \u escapes of one character. Returns the bytes consumed, or 0 if
 * they are malformed. */
static size_t unicode_unescape(const char *p, size_t n, char *out, size_t *put)
{
    uint32_t code = unit_escaped(p, n);
    size_t taken = 6;
    if (is_high(code) && is_low(unit_escaped(p + 6, n - 6))) {
        code = pair(code, unit_escaped(p + 6, n - 6));
        taken = 12;
    }
    if (code == 0 || is_high(code) || is_low(code)) {
        return 0;
    }
    *put = utf8_write(code, out);
    return taken;
}

/* Unescapes [from, from + n) in place, which never lengthens it, and adds a
 * NUL. Returns an error message, or NULL. */
static const char *unescape(char *from, size_t n)
{
    size_t w = 0;
    for (size_t i = 0; i < n; i++) {
        char ch = from[i];
        if (ch == '\0') {
            return "the line contains a zero byte; save the file as UTF-8 "
                   "text.";
        }
        if (ch != '\\' || i + 1 == n) {
            from[w++] = ch;
            continue;
        }
        if (from[i + 1] == 'u') {
            char out[4];
            size_t put = 0;
            size_t taken = unicode_unescape(from + i, n - i, out, &put);
            if (taken == 0) {
                return "malformed escape: \\u must be followed by four "
                       "hexadecimal digits; write a literal backslash as \\\\.";
            }
            memcpy(from + w, out, put);
            w += put;
            i += taken - 1;
            continue;
        }
        ch = from[++i];
        from[w++] = (char)(ch == 't'   ? '\t'
                           : ch == 'n' ? '\n'
                           : ch == 'r' ? '\r'
                           : ch == 'f' ? '\f'
                                       : ch);
    }
    from[w] = '\0';
    return NULL;
}

/* ---- common mistakes ----------------------------------------------------- */

/* Text that is not UTF-8 is read as Latin-1, as in Java. Returns false for
 * bytes that only Windows and other code pages use. `out` must hold 2 * n
 * bytes. */
static bool latin1_decode(const char *p, size_t n, char *out, size_t *n_out)
{
    *n_out = 0;
    for (size_t i = 0; i < n; i++) {
        uint8_t byte = (uint8_t)p[i];
        if (byte >= 0x80 && byte < 0xa0) {
            return false;
        }
        *n_out += utf8_write(byte, out + *n_out);
    }
    return true;
}

/* Returns a warning about syntax that means something else in other file
 * formats. Call it before unescaping: an escaped character is intended. */
static const char *warning_for(const char *key, const char *value)
{
    static const char no_break[] = "\xc2\xa0";
    if (strstr(key, no_break) != NULL || strstr(value, no_break) != NULL) {
        return "the line contains a no-break space; replace it with an "
               "ordinary space.";
    }
    size_t n = strlen(value);
    while (n > 0 && isspace((unsigned char)value[n - 1])) {
        n--;
    }
    if (n >= 2 && (value[0] == '"' || value[0] == '\'') &&
        value[n - 1] == value[0]) {
        return "the quotes are part of the value; remove them if that is "
               "unintended.";
    }
    if (strstr(value, " #") != NULL || strstr(value, "\t#") != NULL) {
        return "the # and the text after it are part of the value; put "
               "comments on their own lines.";
    }
    return NULL;
}

struct reading {
    struct reader r;
    char *latin1, *key, *value;
};

/* Parses the current line into `line`: sets the key and value, or else
 * line->problem. */
static void read_line(struct reading *g, struct properties_line *line)
{
    const char *text = g->r.logical;
    size_t n = g->r.n, key_n = 0, value_at = 0;
    if (g->r.blank_behind) {
        line->problem =
            "the trailing backslash is followed by whitespace, so it does not "
            "continue the line; remove the whitespace.";
        return;
    }
    if (!utf8_is_valid(text, n)) {
        if (!latin1_decode(text, n, g->latin1, &n)) {
            line->problem =
                "the line is not UTF-8 text; save the file as UTF-8.";
            return;
        }
        text = g->latin1;
        line->doubt =
            "the line is not UTF-8 and was read as Latin-1; save the file as "
            "UTF-8 if it was written in another encoding.";
    }
    split(text, n, &key_n, &value_at);
    line->raw = text;
    line->raw_size = n;
    line->raw_key_size = key_n;
    line->continued = g->r.next_line > g->r.line + 1;
    memcpy(g->key, text, key_n);
    memcpy(g->value, text + value_at, n - value_at);
    g->key[key_n] = g->value[n - value_at] = '\0';
    const char *warning = warning_for(g->key, g->value);
    line->problem = unescape(g->key, key_n);
    if (line->problem == NULL) {
        line->problem = unescape(g->value, n - value_at);
    }
    if (line->problem == NULL && line->doubt == NULL) {
        line->doubt = warning;
    }
    line->key = g->key;
    line->value = g->value;
}

void properties_read(const char *text, size_t size, const char *source,
                     bool (*each)(void *arg,
                                  const struct properties_line *line),
                     void *arg)
{
    size_t n;
    char *decoded = decode(text, size, &n);
    struct reading g = {.r = {.text = decoded, .size = n, .next_line = 1},
                        .latin1 = mem_alloc(2 * n + 1),
                        .key = mem_alloc(2 * n + 1),
                        .value = mem_alloc(2 * n + 1)};
    g.r.logical = mem_alloc(n + 1);
    bool more = true;
    while (more && reader_next(&g.r)) {
        char where[256];
        snprintf(where, sizeof where, "%.200s line %d", source, g.r.line);
        struct properties_line line = {.where = where};
        read_line(&g, &line);
        more = each(arg, &line);
    }
    mem_free(g.r.logical);
    mem_free(g.value);
    mem_free(g.key);
    mem_free(g.latin1);
    mem_free(decoded);
}
