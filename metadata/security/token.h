/* Delegation tokens (KIP-48) let others act as an authenticated user for a
 * limited time. The stored data is not enough to log in: a token's secret is
 * derived from its id and the brokers' delegation.token.secret.key. */
#ifndef METADATA_SECURITY_TOKEN_H
#define METADATA_SECURITY_TOKEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* User names have no "User:" prefix, and times are wall-clock times. */
struct token {
    char *id;
    char *owner;     /* the user that the token authenticates as */
    char *requester; /* the user that created the token */
    int n_renewers;  /* other users that may renew the token */
    char **renewers;
    int64_t issued_ms, expires_ms, max_ms;
    /* The SCRAM credentials of the token's secret (auth/scram.h), by
     * mechanism. */
    char *scram[2];
};
struct buffer;
struct reader; /* defined in base/codec/fields.h */
void token_put(struct buffer *b, const struct token *token);
/* The caller must call token_clear on `out`, even if r->bad is set. */
void token_get(struct reader *r, struct token *out);
void token_clear(struct token *token);
/* The token's memory use. */
size_t token_bytes(const struct token *token);
/* Whether the user is the token's owner, requester or a renewer, and so may see
 * and renew it. */
bool token_is_for(const struct token *token, const char *user);

/* A cluster's tokens, sorted by id. */
struct tokens {
    struct token *list;
    int n, capacity;
    size_t bytes; /* memory used by all tokens */
};
void tokens_clear(struct tokens *tokens);
/* Inserts or replaces a token, and takes ownership of its contents. If the
 * table is full, returns false and takes nothing. */
bool tokens_set(struct tokens *tokens, struct token *token);
void tokens_remove(struct tokens *tokens, const char *id);
const struct token *tokens_find(const struct tokens *tokens, const char *id);

/* The operations on a token. */
enum token_wish {
    /* uses all fields; max_ms and expires_ms are durations from now */
    TOKEN_CREATE,
    TOKEN_RENEW, /* uses id, and expires_ms as a duration from now */
    TOKEN_EXPIRE /* like TOKEN_RENEW; a negative duration expires at once */
};

#endif
