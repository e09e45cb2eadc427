/* The controller's decisions on creating, renewing and expiring delegation
 * tokens. They use the controller's clock, and Kafka's error codes. */
#include "base/assert.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"

static int64_t sooner(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* The time `ms` from now, saturating at INT64_MAX. */
static int64_t later(const struct decide *d, int64_t ms)
{
    return ms < INT64_MAX - d->wall_ms ? d->wall_ms + ms : INT64_MAX;
}

/* Writes the token with a new expiry time, and returns that time. */
static int64_t put_end(struct decide *d, const struct token *token,
                       int64_t expires_ms)
{
    /* From LEVEL_AUDIT on, every broker can read a token record. */
    ASSERT(image_level(d->image) >= LEVEL_AUDIT);
    struct token changed = *token; /* a shallow copy */
    changed.expires_ms = sooner(expires_ms, token->max_ms);
    record_put_token(decide_records(d), &changed);
    return changed.expires_ms;
}

static int64_t create(struct decide *d, const struct token *wanted,
                      struct metadata_topic_result *result)
{
    const struct tokens *tokens = image_tokens(d->image);
    if (tokens->n + d->n_new_tokens >= LIMIT_TOKENS) {
        decide_refuse(result, KAFKA_POLICY_VIOLATION,
                      "The cluster has reached its limit of %d delegation "
                      "tokens. Expire unused tokens.",
                      LIMIT_TOKENS);
        return 0;
    }
    if (tokens->bytes + token_bytes(wanted) > LIMIT_TOKENS_BYTES) {
        decide_refuse(
            result, KAFKA_POLICY_VIOLATION,
            "The cluster has reached its limit of %d MiB for delegation tokens "
            "and their renewers. Expire unused tokens.",
            (int)(LIMIT_TOKENS_BYTES >> 20));
        return 0;
    }
    d->n_new_tokens++;
    struct token token = *wanted;
    token.issued_ms = d->wall_ms;
    token.max_ms = later(d, wanted->max_ms);
    return put_end(d, &token, later(d, wanted->expires_ms));
}

static int64_t change(struct decide *d, const struct token *wanted,
                      enum token_wish wish, const char *user,
                      struct metadata_topic_result *result)
{
    const struct token *token = tokens_find(image_tokens(d->image), wanted->id);
    bool now = wish == TOKEN_EXPIRE && wanted->expires_ms < 0;
    if (token == NULL) {
        decide_refuse(result, KAFKA_DELEGATION_TOKEN_NOT_FOUND,
                      "The delegation token does not exist.");
    } else if (user == NULL || !token_is_for(token, user)) {
        decide_refuse(result, KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH,
                      "The principal is not the owner or a renewer of the "
                      "delegation token.");
    } else if (now) {
        record_put_token_gone(decide_records(d), token->id);
        return d->wall_ms;
    } else if (token->expires_ms < d->wall_ms) {
        decide_refuse(result, KAFKA_DELEGATION_TOKEN_EXPIRED,
                      "The delegation token has expired.");
    } else {
        return put_end(d, token, later(d, wanted->expires_ms));
    }
    return 0;
}

void decide_tokens(struct decide *d, const struct change *c)
{
    for (int i = 0; i < c->n; i++) {
        const struct metadata_token_change *item = &c->u.tokens[i];
        struct metadata_topic_result *result = &d->answer.results[i];
        if (image_level(d->image) < LEVEL_AUDIT) {
            decide_refuse(
                result, KAFKA_UNSUPPORTED_VERSION,
                "Delegation tokens are not available until the cluster upgrade "
                "is finalized (flotilla cluster finalize).");
        } else if (item->wish == TOKEN_CREATE) {
            d->answer.first_id = create(d, &item->token, result);
        } else {
            d->answer.first_id =
                change(d, &item->token, item->wish, c->by.user, result);
        }
    }
}

/* Deletes tokens some time after they expire. Until then they are still
 * listed. */
void decide_old_tokens(struct decide *d)
{
    const struct tokens *tokens = image_tokens(d->image);
    for (int i = 0; i < tokens->n; i++) {
        if (expiry_age_ms(d->expiry, tokens->list[i].expires_ms) >
            LIMIT_TOKEN_KEPT_MS) {
            record_put_token_gone(decide_records(d), tokens->list[i].id);
        }
    }
}
