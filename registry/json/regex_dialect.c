#include "registry/json/regex_dialect.h"

#include "base/assert.h"
#include "registry/format/json_tree.h"

/* The members of a class. PCRE2's \s has only ASCII's. */
#define SPACES                                                            \
    "\\t-\\r\\x20\\xa0\\u1680\\u2000-\\u200a\\u2028\\u2029\\u202f\\u205f" \
    "\\u3000\\ufeff"
#define NOT_SPACES                                                             \
    "\\x00-\\x08\\x0e-\\x1f!-\\x9f\\xa1-\\u167f\\u1681-\\u1fff\\u200b-\\u2027" \
    "\\u202a-\\u202e\\u2030-\\u205e\\u2060-\\u2fff\\u3001-\\ufefe"             \
    "\\uff00-\xf4\x8f\xbf\xbf"
#define NOT_LINE_END "[^\\n\\r\\u2028\\u2029]"

struct translation {
    const char *p, *end;
    bool in_class;
    bool after_set;    /* the last item was an escape such as \w */
    bool has_dot_flag; /* Java's (?s) may change what a dot matches */
};

static bool starts_set(const char *p, const char *end)
{
    return end - p >= 2 && p[0] == '\\' && p[1] != '\0' &&
           strchr("dDsSwWpP", p[1]) != NULL;
}

/* The size of the escape, including a property's name or a quotation. */
static size_t escape_size(const struct translation *t)
{
    size_t left = (size_t)(t->end - t->p);
    const char *close = left < 3                           ? NULL
                        : t->p[1] == 'Q'                   ? "\\E"
                        : t->p[2] != '{'                   ? NULL
                        : t->p[1] == 'p' || t->p[1] == 'P' ? "}"
                                                           : NULL;
    if (close == NULL) {
        return left < 2 ? left : 2;
    }
    const char *at = memmem(t->p + 2, left - 2, close, strlen(close));
    return at != NULL ? (size_t)(at - t->p) + strlen(close) : left;
}

/* What replaces the next item, or NULL. */
static const char *replacement(const struct translation *t)
{
    switch (*t->p == '\\' && t->end - t->p > 1 ? t->p[1] : '\0') {
        case 's':
            return t->in_class ? SPACES : "[" SPACES "]";
        case 'S':
            return t->in_class ? NOT_SPACES : "[^" SPACES "]";
        case 'v':
            return "\\x0b";
        default:
            break;
    }
    if (!t->in_class) {
        return *t->p == '.' && !t->has_dot_flag ? NOT_LINE_END : NULL;
    }
    /* A set cannot bound a range, and there are no classes like [:alpha:]. */
    if (*t->p == '-' && (t->after_set || starts_set(t->p + 1, t->end))) {
        return "\\-";
    }
    return *t->p == '[' ? "\\[" : *t->p == ':' ? "\\:" : NULL;
}

void json_regex_translate(struct wire_str pattern, struct buffer *out)
{
    struct translation t = {
        .p = pattern.p,
        .end = pattern.p + pattern.n,
        .has_dot_flag = memmem(pattern.p, (size_t)pattern.n, "(?s", 3) != NULL};
    while (t.p < t.end) {
        size_t size = *t.p == '\\' ? escape_size(&t) : 1;
        const char *text = replacement(&t);
        ASSERT(size > 0 && size <= (size_t)(t.end - t.p));
        if (text != NULL) {
            json_put(out, text);
        } else {
            buffer_append(out, t.p, size);
        }
        t.after_set = starts_set(t.p, t.end);
        t.in_class = t.in_class ? *t.p != ']' : *t.p == '[';
        t.p += size;
    }
}
