/* The client's side of SCRAM (auth/scram.h), for cluster links and for
 * requests that the client library does not speak. */
#ifndef AUTH_SCRAM_CLIENT_H
#define AUTH_SCRAM_CLIENT_H

#include "auth/scram.h"

struct scram_client {
    enum scram_mechanism mechanism;
    const char *user, *password;
    /* the user and password are a delegation token's id and secret (base64) */
    bool by_token;
    /* the most iterations that the server may demand; 0: ten million */
    int iterations_max;
    /* private */
    char nonce[32];
    struct buffer signed_text;
    uint8_t server_key[DIGEST_MAX];
};
/* scram_client_first and scram_client_final each append a message to `out`. */
void scram_client_first(struct scram_client *c, struct buffer *out);
/* Returns false if the server's first message is invalid. */
bool scram_client_final(struct scram_client *c, const char *answer, size_t size,
                        struct buffer *out);
/* Returns false if the server's signature is wrong. */
bool scram_client_end(const struct scram_client *c, const char *answer,
                      size_t size);
void scram_client_free(struct scram_client *c);

#endif
