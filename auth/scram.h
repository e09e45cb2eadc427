/* SCRAM (RFC 5802, RFC 7677): stored credentials, and the server's side of the
 * exchange, which never sees or stores a password. As in Kafka, there is no
 * channel binding. Pure: the caller supplies the nonce. */
#ifndef AUTH_SCRAM_H
#define AUTH_SCRAM_H

#include "base/buffer.h"
#include "base/digest.h"

/* Kafka's numbers and names of the mechanisms. */
enum scram_mechanism { SCRAM_SHA_256 = 1, SCRAM_SHA_512 = 2 };
const char *scram_name(enum scram_mechanism m); /* NULL if unknown */
enum digest scram_digest(enum scram_mechanism m);

#define SCRAM_ITERATIONS_MIN 4096
#define SCRAM_ITERATIONS_MAX 16384
/* The iteration count of the credentials that Flotilla creates. */
#define SCRAM_ITERATIONS_OURS 8192
#define SCRAM_SALT_MAX 256
#define SCRAM_USER_MAX 1024

struct scram_credential {
    int iterations;
    size_t salt_size;
    uint8_t salt[SCRAM_SALT_MAX];
    uint8_t stored_key[DIGEST_MAX], server_key[DIGEST_MAX];
};
/* Generates a random salt and returns its size. Real salts look like the fake
 * salts of unknown users, so a salt does not reveal that a user exists. */
size_t scram_salt_new(uint8_t out[SCRAM_SALT_MAX]);
/* Derives the keys from the salted password, which is what a client sends to
 * set a password. */
void scram_credential_make(struct scram_credential *c, enum scram_mechanism m,
                           const uint8_t *salted_password);
/* scram_credential_fake makes a credential for an unknown user, which matches
 * no password. The salt looks like those of Kafka's tools, and is stable for
 * the same name, iterations and secret. The caller copies `iterations` from a
 * real user, chosen with scram_fake_seed. A new count gives a new salt, as a
 * password change would. */
uint64_t scram_fake_seed(enum scram_mechanism m, const char *user,
                         const void *secret, size_t secret_size);
void scram_credential_fake(struct scram_credential *c, enum scram_mechanism m,
                           const char *user, int iterations, const void *secret,
                           size_t secret_size);
/* Generates the secret for fake credentials, as text. */
#define SCRAM_SECRET_BYTES 32
#define SCRAM_SECRET_TEXT BASE64_SIZE(SCRAM_SECRET_BYTES)
void scram_secret_new(char out[SCRAM_SECRET_TEXT]);
/* Converts a credential to and from the text that is stored in the metadata. */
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
    bool by_token; /* `user` is a token id, and its secret is the password */
    struct scram_credential credential;
    char nonce[SCRAM_NONCE_MAX]; /* client nonce, then server nonce */
    /* The channel binding value that the client's final message must
     * contain. */
    char binding[2 * SCRAM_USER_MAX];
    struct buffer signed_text; /* client-first-bare "," server-first "," */
};
/* Parses the client's first message and sets e->user. False if it is malformed
 * or requests an unsupported feature. */
bool scram_first(struct scram_exchange *e, enum scram_mechanism m,
                 const char *message, size_t size);
/* Appends the server's first message. Set e->credential before the call.
 * `nonce` is the server's part: printable, without commas. */
void scram_first_response(struct scram_exchange *e, const char *nonce,
                          struct buffer *out);
/* Verifies the client's final message, and appends the server's signature.
 * False if the client did not prove that it knows the password. */
bool scram_final(struct scram_exchange *e, const char *message, size_t size,
                 struct buffer *out);
void scram_free(struct scram_exchange *e);

#endif
