#include "auth/scram.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"

/* ---- credentials --------------------------------------------------------- */
const char *scram_name(enum scram_mechanism m)
{
    return m == SCRAM_SHA_256   ? "SCRAM-SHA-256"
           : m == SCRAM_SHA_512 ? "SCRAM-SHA-512"
                                : NULL;
}

enum digest scram_digest(enum scram_mechanism m)
{
    return m == SCRAM_SHA_512 ? DIGEST_SHA512 : DIGEST_SHA256;
}

void scram_credential_make(struct scram_credential *c, enum scram_mechanism m,
                           const uint8_t *salted)
{
    enum digest d = scram_digest(m);
    size_t n = digest_size(d);
    uint8_t client_key[DIGEST_MAX];
    digest_hmac(d, salted, n, "Client Key", 10, client_key);
    digest_hash(d, client_key, n, c->stored_key);
    digest_hmac(d, salted, n, "Server Key", 10, c->server_key);
}

/* Formats 130 random bits in base 36, like the salts of Kafka's tools. */
static size_t format_salt(const uint8_t *random, uint8_t *out)
{
    uint8_t number[17], text[32];
    size_t n = 0;
    memcpy(number, random, sizeof number);
    number[0] &= 3;
    for (bool any = true; any;) {
        unsigned rest = 0;
        any = false;
        for (size_t i = 0; i < sizeof number; i++) {
            unsigned v = rest << 8 | number[i];
            number[i] = (uint8_t)(v / 36);
            rest = v % 36;
            any = any || number[i] != 0;
        }
        text[n++] = (uint8_t) "0123456789abcdefghijklmnopqrstuvwxyz"[rest];
    }
    for (size_t i = 0; i < n; i++) {
        out[i] = text[n - 1 - i];
    }
    return n;
}

size_t scram_salt_new(uint8_t out[SCRAM_SALT_MAX])
{
    uint8_t random[DIGEST_MAX];
    digest_random(random, sizeof random);
    return format_salt(random, out);
}

void scram_secret_new(char out[SCRAM_SECRET_TEXT])
{
    uint8_t random[SCRAM_SECRET_BYTES];
    digest_random(random, sizeof random);
    base64_write(random, sizeof random, out);
}

static void derive_fake_bytes(enum scram_mechanism m, const char *user,
                              int iterations, const void *secret,
                              size_t secret_size, uint8_t *random)
{
    char name[SCRAM_USER_MAX + 32];
    int n = snprintf(name, sizeof name, "%s %d %s", scram_name(m), iterations,
                     user);
    digest_hmac(DIGEST_SHA512, secret, secret_size, name, (size_t)n, random);
}

uint64_t scram_fake_seed(enum scram_mechanism m, const char *user,
                         const void *secret, size_t secret_size)
{
    uint8_t random[DIGEST_MAX];
    uint64_t seed;
    derive_fake_bytes(m, user, 0, secret, secret_size, random);
    memcpy(&seed, random, sizeof seed);
    return seed;
}

void scram_credential_fake(struct scram_credential *c, enum scram_mechanism m,
                           const char *user, int iterations, const void *secret,
                           size_t secret_size)
{
    uint8_t random[DIGEST_MAX], key[DIGEST_MAX];
    derive_fake_bytes(m, user, iterations, secret, secret_size, random);
    c->iterations = iterations;
    c->salt_size = format_salt(random, c->salt);
    digest_random(key, sizeof key);
    scram_credential_make(c, m, key);
}

void scram_credential_write(const struct scram_credential *c,
                            enum scram_mechanism m, char out[SCRAM_TEXT_MAX])
{
    size_t n = digest_size(scram_digest(m));
    char salt[BASE64_SIZE(SCRAM_SALT_MAX)];
    char stored[BASE64_SIZE(DIGEST_MAX)], server[BASE64_SIZE(DIGEST_MAX)];
    base64_write(c->salt, c->salt_size, salt);
    base64_write(c->stored_key, n, stored);
    base64_write(c->server_key, n, server);
    snprintf(out, SCRAM_TEXT_MAX,
             "salt=%s,stored_key=%s,server_key=%s,iterations=%d", salt, stored,
             server, c->iterations);
}

/* Decodes `key=BASE64`, and advances *text past it and its comma. */
static bool field_read(const char **text, const char *key, void *out,
                       size_t room, size_t *n)
{
    size_t key_size = strlen(key);
    if (strncmp(*text, key, key_size) != 0) {
        return false;
    }
    const char *value = *text + key_size;
    size_t size = strcspn(value, ",");
    *text = value + size + (value[size] == ',');
    return base64_read(value, size, out, room, n);
}

bool scram_credential_read(struct scram_credential *c, enum scram_mechanism m,
                           const char *text)
{
    size_t size = digest_size(scram_digest(m)), stored, server;
    if (!field_read(&text, "salt=", c->salt, sizeof c->salt, &c->salt_size) ||
        !field_read(&text, "stored_key=", c->stored_key, size, &stored) ||
        !field_read(&text, "server_key=", c->server_key, size, &server) ||
        strncmp(text, "iterations=", 11) != 0) {
        return false;
    }
    char *end;
    long iterations = strtol(text + 11, &end, 10);
    c->iterations = (int)iterations;
    return stored == size && server == size && *end == '\0' && iterations > 0 &&
           iterations <= 1000000;
}

/* ---- messages ------------------------------------------------------------ */
/* A cursor in a message. */
struct at {
    const char *p, *end;
};

static bool take(struct at *at, const char *text)
{
    size_t n = strlen(text);
    if ((size_t)(at->end - at->p) < n || memcmp(at->p, text, n) != 0) {
        return false;
    }
    at->p += n;
    return true;
}

/* Consumes the text up to the next comma or the end. */
static struct at take_value(struct at *at)
{
    struct at value = *at;
    const char *comma = memchr(at->p, ',', (size_t)(at->end - at->p));
    value.end = comma != NULL ? comma : at->end;
    at->p = value.end;
    return value;
}

/* Decodes a name in which "," and "=" are escaped as =2C and =3D. */
static bool name_read(struct at from, char *out, size_t size)
{
    size_t n = 0;
    while (from.p < from.end && n + 1 < size) {
        char c = *from.p++;
        if (c == '=') {
            bool comma = take(&from, "2C");
            if (!comma && !take(&from, "3D")) {
                return false;
            }
            c = comma ? ',' : '=';
        }
        if (c == '\0') {
            return false;
        }
        out[n++] = c;
    }
    out[n] = '\0';
    return n > 0 && from.p == from.end;
}

/* Parses the GS2 header, such as "n,,". The flag must be "n" or "y", which both
 * mean that channel binding is not used. The optional authorization id goes to
 * `wanted`, and must equal the user. */
static bool header_read(struct scram_exchange *e, struct at *at, char *wanted,
                        size_t wanted_size)
{
    const char *begin = at->p;
    wanted[0] = '\0';
    if ((!take(at, "n,") && !take(at, "y,")) ||
        (take(at, "a=") && !name_read(take_value(at), wanted, wanted_size)) ||
        !take(at, ",")) {
        return false;
    }
    size_t n = (size_t)(at->p - begin);
    if (BASE64_SIZE(n) > sizeof e->binding) {
        return false;
    }
    base64_write(begin, n, e->binding);
    return true;
}

static bool nonce_read(struct scram_exchange *e, struct at value)
{
    size_t n = (size_t)(value.end - value.p);
    if (n == 0 || n > SCRAM_NONCE_MAX / 2) {
        return false;
    }
    for (const char *c = value.p; c < value.end; c++) {
        if (*c <= ' ' || *c > '~') {
            return false;
        }
    }
    memcpy(e->nonce, value.p, n);
    e->nonce[n] = '\0';
    return true;
}

/* Parses any number of ",NAME=VALUE" extensions. As in Kafka, all but tokenauth
 * are ignored. */
static bool extensions_read(struct scram_exchange *e, struct at *at)
{
    static const char by_token[] = "tokenauth=true";
    while (take(at, ",")) {
        struct at one = take_value(at);
        size_t n = (size_t)(one.end - one.p);
        const char *equals = n == 0 ? NULL : memchr(one.p, '=', n);
        if (equals == NULL || equals == one.p || equals + 1 == one.end) {
            return false;
        }
        for (const char *c = one.p; c < equals; c++) {
            if (!((*c >= 'a' && *c <= 'z') || (*c >= 'A' && *c <= 'Z'))) {
                return false;
            }
        }
        e->by_token = e->by_token || (n == sizeof by_token - 1 &&
                                      memcmp(one.p, by_token, n) == 0);
    }
    return at->p == at->end;
}

bool scram_first(struct scram_exchange *e, enum scram_mechanism m,
                 const char *message, size_t size)
{
    struct at at = {message, message + size};
    char wanted[SCRAM_USER_MAX + 1];
    *e = (struct scram_exchange){.mechanism = m};
    if (!header_read(e, &at, wanted, sizeof wanted)) {
        return false;
    }
    const char *bare = at.p;
    if (!take(&at, "n=") ||
        !name_read(take_value(&at), e->user, sizeof e->user) ||
        !take(&at, ",r=") || !nonce_read(e, take_value(&at)) ||
        !extensions_read(e, &at) ||
        (wanted[0] != '\0' && strcmp(wanted, e->user) != 0)) {
        return false;
    }
    buffer_append(&e->signed_text, bare, (size_t)(at.end - bare));
    buffer_append(&e->signed_text, ",", 1);
    return true;
}

void scram_first_response(struct scram_exchange *e, const char *nonce,
                          struct buffer *out)
{
    char salt[BASE64_SIZE(SCRAM_SALT_MAX)];
    char text[SCRAM_NONCE_MAX + sizeof salt + 32];
    size_t had = strlen(e->nonce);
    snprintf(e->nonce + had, sizeof e->nonce - had, "%s", nonce);
    base64_write(e->credential.salt, e->credential.salt_size, salt);
    int n = snprintf(text, sizeof text, "r=%s,s=%s,i=%d", e->nonce, salt,
                     e->credential.iterations);
    buffer_append(out, text, (size_t)n);
    buffer_append(&e->signed_text, text, (size_t)n);
    buffer_append(&e->signed_text, ",", 1);
}

/* The proof is ClientKey XOR a signature made with StoredKey. Recovers and
 * checks ClientKey, and computes the server's signature. */
static bool verify_proof(const struct scram_exchange *e, const uint8_t *proof,
                         uint8_t *signature)
{
    const struct scram_credential *c = &e->credential;
    enum digest d = scram_digest(e->mechanism);
    size_t n = digest_size(d);
    uint8_t key[DIGEST_MAX], stored[DIGEST_MAX];
    digest_hmac(d, c->stored_key, n, e->signed_text.data, e->signed_text.size,
                key);
    for (size_t i = 0; i < n; i++) {
        key[i] ^= proof[i];
    }
    digest_hash(d, key, n, stored);
    digest_hmac(d, c->server_key, n, e->signed_text.data, e->signed_text.size,
                signature);
    return digest_equal(stored, c->stored_key, n);
}

/* Whether `value` ends with the exchange's nonce. As in Kafka, a prefix is
 * allowed, because older librdkafka releases send the client nonce twice. */
static bool is_nonce(const struct scram_exchange *e, struct at value)
{
    size_t n = strlen(e->nonce), size = (size_t)(value.end - value.p);
    return size >= n && memcmp(value.end - n, e->nonce, n) == 0;
}

bool scram_final(struct scram_exchange *e, const char *message, size_t size,
                 struct buffer *out)
{
    struct at at = {message, message + size};
    uint8_t proof[DIGEST_MAX], signature[DIGEST_MAX];
    size_t n = digest_size(scram_digest(e->mechanism)), got;
    if (!take(&at, "c=") || !take(&at, e->binding) || !take(&at, ",r=") ||
        !is_nonce(e, take_value(&at))) {
        return false;
    }
    size_t without_proof = (size_t)(at.p - message);
    if (!take(&at, ",p=") ||
        !base64_read(at.p, (size_t)(at.end - at.p), proof, n, &got) ||
        got != n) {
        return false;
    }
    buffer_append(&e->signed_text, message, without_proof);
    if (!verify_proof(e, proof, signature)) {
        return false;
    }
    char text[BASE64_SIZE(DIGEST_MAX)];
    base64_write(signature, n, text);
    buffer_append(out, "v=", 2);
    buffer_append(out, text, strlen(text));
    return true;
}

void scram_free(struct scram_exchange *e)
{
    buffer_free(&e->signed_text);
}
