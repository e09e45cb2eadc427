#include "auth/scram_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void append(struct buffer *b, const char *text)
{
    buffer_append(b, text, strlen(text));
}

void scram_client_first(struct scram_client *c, struct buffer *out)
{
    uint8_t random[18];
    digest_random(random, sizeof random);
    base64_write(random, sizeof random, c->nonce);
    append(&c->signed_text, "n=");
    for (const char *at = c->user; *at != '\0'; at++) {
        if (*at == ',' || *at == '=') {
            append(&c->signed_text, *at == ',' ? "=2C" : "=3D");
        } else {
            buffer_append(&c->signed_text, at, 1);
        }
    }
    append(&c->signed_text, ",r=");
    append(&c->signed_text, c->nonce);
    append(&c->signed_text, c->by_token ? ",tokenauth=true" : "");
    append(out, "n,,");
    buffer_append(out, c->signed_text.data, c->signed_text.size);
}

/* Parses the server's first message: "r=NONCE,s=SALT,i=ITERATIONS". */
static bool server_first_read(const struct scram_client *c, char *text,
                              struct scram_credential *from)
{
    char *salt = strstr(text, ",s=");
    char *iterations = salt == NULL ? NULL : strstr(salt + 3, ",i=");
    if (strncmp(text, "r=", 2) != 0 || iterations == NULL ||
        strncmp(text + 2, c->nonce, strlen(c->nonce)) != 0 ||
        !base64_read(salt + 3, (size_t)(iterations - salt - 3), from->salt,
                     sizeof from->salt, &from->salt_size)) {
        return false;
    }
    *salt = '\0'; /* leaves only the nonce in `text` */
    from->iterations = (int)strtol(iterations + 3, NULL, 10);
    return from->iterations >= SCRAM_ITERATIONS_MIN &&
           from->iterations <=
               (c->iterations_max > 0 ? c->iterations_max : 10000000);
}

bool scram_client_final(struct scram_client *c, const char *answer, size_t size,
                        struct buffer *out)
{
    char text[1024];
    struct scram_credential from = {0};
    enum digest d = scram_digest(c->mechanism);
    size_t n = digest_size(d);
    uint8_t salted[DIGEST_MAX], key[DIGEST_MAX], signature[DIGEST_MAX];
    snprintf(text, sizeof text, "%.*s", (int)(size < 1023 ? size : 1023),
             answer);
    append(&c->signed_text, ",");
    buffer_append(&c->signed_text, answer, size);
    append(&c->signed_text, ",c=biws,");
    if (!server_first_read(c, text, &from)) {
        return false;
    }
    append(&c->signed_text, text);
    digest_password(d, c->password, strlen(c->password), from.salt,
                    from.salt_size, from.iterations, salted);
    scram_credential_make(&from, c->mechanism, salted);
    memcpy(c->server_key, from.server_key, n);
    digest_hmac(d, salted, n, "Client Key", 10, key);
    digest_hmac(d, from.stored_key, n, c->signed_text.data, c->signed_text.size,
                signature);
    for (size_t i = 0; i < n; i++) {
        key[i] ^= signature[i];
    }
    char proof[BASE64_SIZE(DIGEST_MAX)];
    base64_write(key, n, proof);
    append(out, "c=biws,");
    append(out, text);
    append(out, ",p=");
    append(out, proof);
    return true;
}

bool scram_client_end(const struct scram_client *c, const char *answer,
                      size_t size)
{
    enum digest d = scram_digest(c->mechanism);
    uint8_t signature[DIGEST_MAX], shown[DIGEST_MAX];
    size_t n;
    digest_hmac(d, c->server_key, digest_size(d), c->signed_text.data,
                c->signed_text.size, signature);
    return size > 2 && memcmp(answer, "v=", 2) == 0 &&
           base64_read(answer + 2, size - 2, shown, sizeof shown, &n) &&
           n == digest_size(d) && digest_equal(signature, shown, n);
}

void scram_client_free(struct scram_client *c)
{
    buffer_free(&c->signed_text);
}
