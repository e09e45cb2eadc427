/* SCRAM (RFC 5802, RFC 7677): what is kept of a password, and the server's side
 * of an exchange, which sees no password and keeps none. Without channel
 * binding, as in Kafka. Pure: the nonce is given. */
#ifndef AUTH_SCRAM_H
#define AUTH_SCRAM_H

#include "base/buffer.h"
#include "base/digest.h"

/* Kafka's numbers and names of the mechanisms. */
enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512 = 2 };
const char *scram_name(enum scram_mechanism m); /* NULL: there is none */
enum digest scram_digest(enum scram_mechanism m);

#define SCRAM_ITERATIONS_MIN 4096
#define SCRAM_ITERATIONS_MAX 16384
#define SCRAM_ITERATIONS_OURS 8192 /* of credentials that we make */
#define SCRAM_SALT_MAX 256
#define SCRAM_USER_MAX 1024

struct scram_credential {
    int iterations;
    size_t salt_size;
    uint8_t salt[SCRAM_SALT_MAX];
    uint8_t stored_key[DIGEST_MAX], server_key[DIGEST_MAX];
};
/* A random salt; its size. It has the form of those that are pretended, so that
 * it does not tell that its user exists. */
size_t scram_salt_new(uint8_t out[SCRAM_SALT_MAX]);
/* From the salted password, as clients send it to change one. */
void scram_credential_make(struct scram_credential *c, enum scram_mechanism m,
                           const uint8_t *salted_password);
/* One that no password opens, for a user who does not exist: always the same
 * for the same name, iterations and secret, and like those that Kafka's tools
 * make. Iterations are another user's, whom `scram_fake_seed` chooses; when
 * those change the salt does, too, as with a new password. */
uint64_t scram_fake_seed(enum scram_mechanism m, const char *user,
                         const void *secret, size_t secret_size);
void scram_credential_fake(struct scram_credential *c, enum scram_mechanism m,
                           const char *user, int iterations, const void *secret,
                           size_t secret_size);
/* A new secret for these, as text. */
#define SCRAM_SECRET_BYTES 32
#define SCRAM_SECRET_TEXT BASE64_SIZE(SCRAM_SECRET_BYTES)
void scram_secret_new(char out[SCRAM_SECRET_TEXT]);
/* As the metadata keeps it. */
#define SCRAM_TEXT_MAX 768
void scram_credential_write(const struct scram_credential *c,
                            enum scram_mechanism m, char out[SCRAM_TEXT_MAX]);
bool scram_credential_read(struct scram_credential *c, enum scram_mechanism m,
                           const char *text);

/* ---- an exchange --------------------------------------------------------- */
#define SCRAM_NONCE_MAX 256
struct scram_exchange {
    enum scram_mechanism mechanism;
    char user[SCRAM_USER_MAX + 1];
    bool by_token; /* it is the id of a delegation token, whose secret opens */
    struct scram_credential credential;
    char nonce[SCRAM_NONCE_MAX];      /* the client's with ours behind it */
    char binding[2 * SCRAM_USER_MAX]; /* what the client must repeat */
    struct buffer signed_text; /* client-first-bare "," server-first "," */
};
/* The client's first message: knows the user then. False: malformed, or asks
 * for what there is not. */
bool scram_first(struct scram_exchange *e, enum scram_mechanism m,
                 const char *message, size_t size);
/* With the user's credential in e->credential: what is answered. `nonce`: of
 * ours, printable without commas. */
void scram_first_response(struct scram_exchange *e, const char *nonce,
                          struct buffer *out);
/* The client's last message; false: it does not know the password. Else what is
 * answered, by which the client knows us. */
bool scram_final(struct scram_exchange *e, const char *message, size_t size,
                 struct buffer *out);
void scram_free(struct scram_exchange *e);

#endif
