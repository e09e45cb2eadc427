#include "http/confluent/stored_json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buffer.h"

/* Java writes a double without an exponent in this range of powers of ten. */
#define PLAIN_POWER_MIN (-3)
#define PLAIN_POWER_MAX 6

struct member {
    struct wire_str name; /* points into the input */
    uint32_t at, size;    /* where `"name":value` is in the output */
    uint32_t order;
};

struct rewriter {
    /* Cursor in the input: compact, valid, NUL-terminated JSON. */
    const char *p;
    bool is_key;
    struct buffer out;
    struct buffer members; /* a stack with the members of all open objects */
    struct buffer scratch;
};

static void put(struct rewriter *w, const char *text)
{
    buffer_append(&w->out, text, strlen(text));
}

static void copy(struct rewriter *w, size_t size)
{
    buffer_append(&w->out, w->p, size);
    w->p += size;
}

/* Copies a string. Like Jackson, escapes the characters that take four bytes in
 * UTF-8. */
static void rewrite_string(struct rewriter *w)
{
    size_t n = 1;
    while (w->p[n] != '"') {
        const uint8_t *c = (const uint8_t *)w->p + n;
        if (*c < 0xf0) {
            n += *c == '\\' ? 2 : 1;
            continue;
        }
        char pair[16];
        unsigned code = ((c[0] & 7U) << 18 | (c[1] & 63U) << 12 |
                         (c[2] & 63U) << 6 | (c[3] & 63U)) -
                        0x10000;
        snprintf(pair, sizeof pair, "\\u%04X\\u%04X",
                 0xd800 | (code >> 10 & 0x3ff), 0xdc00 | (code & 0x3ff));
        copy(w, n);
        put(w, pair);
        w->p += 4;
        n = 0;
    }
    copy(w, n + 1);
}

/* Writes the number digits[0].digits[1..n) * 10^power in the format of Java's
 * Double.toString. */
static void put_decimal(struct rewriter *w, const uint8_t *digits, int64_t n,
                        int64_t power)
{
    bool plain = power >= PLAIN_POWER_MIN && power <= PLAIN_POWER_MAX;
    /* The index in `digits` after which the decimal point goes. It is negative
     * if leading zeros are needed. */
    int64_t units = plain ? power : 0;
    for (int64_t i = units < 0 ? units : 0; i < n || i <= units + 1; i++) {
        uint8_t digit = i >= 0 && i < n ? digits[i] : '0';
        buffer_append(&w->out, &digit, 1);
        put(w, i == units ? "." : "");
    }
    if (!plain) {
        char text[24];
        snprintf(text, sizeof text, "E%" PRId64, power);
        put(w, text);
    }
}

static void rewrite_number(struct rewriter *w)
{
    struct buffer *digits = &w->scratch;
    if (w->p[0] == '-' && w->p[1] == '0' && strspn(w->p + 2, ".eE") == 0) {
        w->p++; /* write the integer -0 as 0 */
    }
    copy(w, *w->p == '-');
    size_t whole = strspn(w->p, "0123456789");
    size_t mantissa = strspn(w->p, "0123456789.");
    size_t size = strspn(w->p, "0123456789.eE+-");
    int64_t power =
        mantissa < size ? strtoll(w->p + mantissa + 1, NULL, 10) : 0;
    if (size == whole || power < INT32_MIN || power > INT32_MAX) {
        copy(w, size);
        return;
    }
    power += (int64_t)whole - 1;
    buffer_clear(digits);
    for (size_t i = 0; i < mantissa; i++) {
        if (w->p[i] == '0' && digits->size == 0) {
            power--;
        } else if (w->p[i] != '.') {
            buffer_append(digits, w->p + i, 1);
        }
    }
    while (digits->size > 0 && digits->data[digits->size - 1] == '0') {
        digits->size--;
    }
    put_decimal(w, digits->data, (int64_t)digits->size,
                digits->size > 0 ? power : 0);
    w->p += size;
}

static int by_order(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    return (x->order > y->order) - (x->order < y->order);
}

static int by_name(const void *a, const void *b)
{
    const struct member *x = a, *y = b;
    int order = x->name.n != y->name.n
                    ? x->name.n - y->name.n
                    : memcmp(x->name.p, y->name.p, (size_t)x->name.n);
    return order != 0 ? order : by_order(a, b);
}

/* Merges members with the same name, keeping the first position and the last
 * value. Requires n > 0. */
static void merge_repeated(struct rewriter *w, struct member *all, size_t n)
{
    size_t begin = all[0].at, kept = 1;
    qsort(all, n, sizeof *all, by_name);
    for (size_t i = 1; i < n; i++) {
        if (wire_str_equal(all[kept - 1].name, all[i].name)) {
            all[i].order = all[--kept].order;
        }
        all[kept++] = all[i];
    }
    if (kept == n) {
        return;
    }
    qsort(all, kept, sizeof *all, by_order);
    buffer_clear(&w->scratch);
    for (size_t i = 0; i < kept; i++) {
        buffer_append(&w->scratch, ",", i > 0);
        buffer_append(&w->scratch, w->out.data + all[i].at, all[i].size);
    }
    w->out.size = begin;
    buffer_append(&w->out, w->scratch.data, w->scratch.size);
}

static void rewrite_value(struct rewriter *w);

static void rewrite_object(struct rewriter *w)
{
    size_t outer = w->members.size;
    uint32_t n = 0;
    for (copy(w, 1); *w->p != '}'; copy(w, *w->p == ',')) {
        struct member m = {
            .name.p = w->p, .at = (uint32_t)w->out.size, .order = n++};
        rewrite_string(w);
        m.name.n = (int32_t)(w->p - m.name.p);
        copy(w, 1);
        rewrite_value(w);
        m.size = (uint32_t)w->out.size - m.at;
        buffer_append(&w->members, &m, sizeof m);
    }
    if (n > 1) {
        merge_repeated(w, (void *)(w->members.data + outer), n);
    }
    w->members.size = outer;
    copy(w, 1);
}

static void rewrite_value(struct rewriter *w)
{
    if (*w->p == '{') {
        rewrite_object(w);
    } else if (*w->p == '[') {
        for (copy(w, 1); *w->p != ']'; copy(w, *w->p == ',')) {
            rewrite_value(w);
        }
        copy(w, 1);
    } else if (*w->p == '"') {
        rewrite_string(w);
    } else if (w->is_key && strchr("-0123456789", *w->p) != NULL) {
        rewrite_number(w);
    } else {
        copy(w, strcspn(w->p, ",]}"));
    }
}

struct wire_bytes stored_json(struct json_in json, bool is_key,
                              struct arena *arena)
{
    struct arena input = {0};
    struct rewriter w = {.p = json_in_compact(json, &input).p,
                         .is_key = is_key};
    (void)buffer_reserve(&w.out, json.n);
    rewrite_value(&w);
    struct wire_bytes stored = {arena_copy(arena, w.out.data, w.out.size),
                                (int32_t)w.out.size};
    buffer_free(&w.out);
    buffer_free(&w.members);
    buffer_free(&w.scratch);
    arena_free(&input);
    return stored;
}
