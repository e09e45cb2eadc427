/* Delegation tokens (KIP-48): by one of them who was let in lets others act for
 * him a while. What the metadata keep of them opens nothing by itself: the
 * secret of a token is made of its id and a key that brokers have
 * (delegation.token.secret.key). */
#ifndef METADATA_SECURITY_TOKEN_H
#define METADATA_SECURITY_TOKEN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* All users without "User:"; all times are wall clock. */
struct token {
    char *id;
    char *owner;     /* for whom it lets others act */
    char *requester; /* who asked for it */
    int n_renewers;  /* who may renew it beside the owner */
    char **renewers;
    int64_t issued_ms, expires_ms, max_ms;
    char *scram[2]; /* credentials of its secret (auth/scram.h), by mechanism */
};
struct buffer;
struct reader; /* base/codec/fields.h */
void token_put(struct buffer *b, const struct token *token);
/* Owned, also when r->bad is set: token_clear is the caller's. */
void token_get(struct reader *r, struct token *out);
void token_clear(struct token *token);
/* What it takes up. */
size_t token_bytes(const struct token *token);
/* Its owner, who asked for it, and who is named: they may see and renew it. */
bool token_is_for(const struct token *token, const char *user);

/* Those of a cluster, sorted by id. */
struct tokens {
    struct token *list;
    int n, capacity;
    size_t bytes; /* of all of them */
};
void tokens_clear(struct tokens *tokens);
/* In place of the one with its id, if there was one; takes what it owns. False:
 * there are too many, and nothing was taken. */
bool tokens_set(struct tokens *tokens, struct token *token);
void tokens_remove(struct tokens *tokens, const char *id);
const struct token *tokens_find(const struct tokens *tokens, const char *id);

/* What is wanted of one. */
enum token_wish {
    TOKEN_CREATE, /* all of it but its times: max_ms has how long it may live,
                   * expires_ms how long at first */
    TOKEN_RENEW,  /* id; expires_ms: how long from now on */
    TOKEN_EXPIRE  /* the same; below 0: at once */
};

#endif
