/* The message is n,[a=USER],\x01 KEY=VALUE\x01 ... \x01. One pair is
 * "auth=Bearer TOKEN". The others are extensions, which are ignored. In USER,
 * "," and "=" are escaped as =2C and =3D. */
#include "auth/oauth/oauthbearer.h"

#include <string.h>
#include <strings.h>

#define SEPARATOR '\x01'

static bool is_letter(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

static bool is_token(char c)
{
    return is_letter(c) || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
}

/* Whether `c` is allowed in the value of a KEY=VALUE pair. */
static bool is_value(char c)
{
    return (c >= ' ' && c <= '~') || c == '\t' || c == '\r' || c == '\n';
}

/* Parses "Bearer TOKEN". */
static bool read_auth(const char *at, size_t size, struct oauthbearer *out)
{
    static const char scheme[] = "bearer";
    size_t n = sizeof scheme - 1;
    if (size <= n || strncasecmp(at, scheme, n) != 0 || at[n] != ' ') {
        return false;
    }
    while (n < size && at[n] == ' ') {
        n++;
    }
    out->token = at + n;
    out->n_token = size - n;
    for (size_t i = n; i < size; i++) {
        if (!is_token(at[i])) {
            return false;
        }
    }
    return out->n_token > 0;
}

/* Parses the GS2 header. Returns the start of the first pair, or NULL if the
 * header is malformed. */
static const char *read_head(const char *at, const char *end,
                             struct oauthbearer *out)
{
    if (end - at < 3 || at[0] != 'n' || at[1] != ',') {
        return NULL;
    }
    at += 2;
    if (end - at > 2 && at[0] == 'a' && at[1] == '=') {
        const char *comma = memchr(at, ',', (size_t)(end - at));
        if (comma == NULL || comma == at + 2 ||
            memchr(at, '\0', (size_t)(comma - at)) != NULL) {
            return NULL;
        }
        out->user = at + 2;
        out->n_user = (size_t)(comma - at) - 2;
        at = comma;
    }
    return end - at >= 2 && at[0] == ',' && at[1] == SEPARATOR ? at + 2 : NULL;
}

/* Parses a pair. Returns the position after its separator, or NULL if it is
 * malformed. */
static const char *read_pair(const char *at, const char *end,
                             struct oauthbearer *out)
{
    const char *stop = memchr(at, SEPARATOR, (size_t)(end - at));
    const char *equals =
        stop == NULL ? NULL : memchr(at, '=', (size_t)(stop - at));
    if (equals == NULL || equals == at || equals + 1 == stop) {
        return NULL;
    }
    for (const char *c = at; c < equals; c++) {
        if (!is_letter(*c)) {
            return NULL;
        }
    }
    for (const char *c = equals + 1; c < stop; c++) {
        if (!is_value(*c)) {
            return NULL;
        }
    }
    if (equals - at == 4 && memcmp(at, "auth", 4) == 0 &&
        (out->token != NULL ||
         !read_auth(equals + 1, (size_t)(stop - equals) - 1, out))) {
        return NULL;
    }
    return stop + 1;
}

bool oauthbearer_read(const char *message, size_t size, struct oauthbearer *out)
{
    const char *end = message + size;
    *out = (struct oauthbearer){0};
    const char *at = read_head(message, end, out);
    while (at != NULL && at < end && *at != SEPARATOR) {
        at = read_pair(at, end, out);
    }
    return at != NULL && at + 1 == end && out->token != NULL;
}

bool oauthbearer_is_user(const struct oauthbearer *o, const char *user)
{
    size_t i = 0;
    if (o->user == NULL) {
        return true;
    }
    for (; i < o->n_user && *user != '\0'; user++) {
        const char *at = o->user + i;
        bool escaped = *at == '=' && o->n_user - i >= 3;
        char c = *at;
        if (escaped && memcmp(at, "=2C", 3) == 0) {
            c = ',';
        } else if (escaped && memcmp(at, "=3D", 3) == 0) {
            c = '=';
        } else if (c == '=') {
            return false;
        }
        i += *at == '=' ? 3 : 1;
        if (c != *user) {
            return false;
        }
    }
    return i == o->n_user && *user == '\0';
}
