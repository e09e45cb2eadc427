#include "metadata/security/token.h"

#include "base/codec/fields.h"
#include "base/mem.h"
#include "metadata/limits.h"

void token_put(struct buffer *b, const struct token *t)
{
    codec_put_text(b, t->id);
    codec_put_text(b, t->owner);
    codec_put_text(b, t->requester);
    codec_put_u32(b, (uint32_t)t->n_renewers);
    for (int i = 0; i < t->n_renewers; i++) {
        codec_put_text(b, t->renewers[i]);
    }
    codec_put_u64(b, (uint64_t)t->issued_ms);
    codec_put_u64(b, (uint64_t)t->expires_ms);
    codec_put_u64(b, (uint64_t)t->max_ms);
    codec_put_text(b, t->scram[0]);
    codec_put_text(b, t->scram[1]);
}

void token_get(struct reader *r, struct token *t)
{
    memset(t, 0, sizeof *t);
    t->id = text_copy(codec_get_text(r));
    t->owner = text_copy(codec_get_text(r));
    t->requester = text_copy(codec_get_text(r));
    t->n_renewers = (int)codec_get_count(r, 2, LIMIT_TOKEN_RENEWERS);
    t->renewers = t->n_renewers == 0
                      ? NULL
                      : mem_zalloc((size_t)t->n_renewers * sizeof *t->renewers);
    for (int i = 0; i < t->n_renewers; i++) {
        t->renewers[i] = text_copy(codec_get_text(r));
    }
    t->issued_ms = (int64_t)codec_get_u64(r);
    t->expires_ms = (int64_t)codec_get_u64(r);
    t->max_ms = (int64_t)codec_get_u64(r);
    t->scram[0] = text_copy(codec_get_text(r));
    t->scram[1] = text_copy(codec_get_text(r));
}

void token_clear(struct token *t)
{
    for (int i = 0; i < t->n_renewers; i++) {
        mem_free(t->renewers[i]);
    }
    mem_free(t->renewers);
    mem_free(t->id);
    mem_free(t->owner);
    mem_free(t->requester);
    mem_free(t->scram[0]);
    mem_free(t->scram[1]);
    memset(t, 0, sizeof *t);
}

static size_t text_bytes(const char *text)
{
    return text == NULL ? 0 : strlen(text) + 1;
}

size_t token_bytes(const struct token *t)
{
    size_t n = sizeof *t + text_bytes(t->id) + text_bytes(t->owner) +
               text_bytes(t->requester) + text_bytes(t->scram[0]) +
               text_bytes(t->scram[1]);
    for (int i = 0; i < t->n_renewers; i++) {
        n += sizeof *t->renewers + text_bytes(t->renewers[i]);
    }
    return n;
}

bool token_is_for(const struct token *t, const char *user)
{
    bool may = strcmp(t->owner, user) == 0 || strcmp(t->requester, user) == 0;
    for (int i = 0; i < t->n_renewers; i++) {
        may = may || strcmp(t->renewers[i], user) == 0;
    }
    return may;
}

/* ---- the set ------------------------------------------------------------- */
static int place(const struct tokens *tokens, const char *id, bool *found)
{
    int low = 0, high = tokens->n;
    while (low < high) {
        int middle = low + (high - low) / 2;
        if (strcmp(tokens->list[middle].id, id) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    *found = low < tokens->n && strcmp(tokens->list[low].id, id) == 0;
    return low;
}

void tokens_clear(struct tokens *tokens)
{
    for (int i = 0; i < tokens->n; i++) {
        token_clear(&tokens->list[i]);
    }
    mem_free(tokens->list);
    memset(tokens, 0, sizeof *tokens);
}

bool tokens_set(struct tokens *tokens, struct token *token)
{
    bool found;
    int at = place(tokens, token->id, &found);
    if (found) {
        tokens->bytes -= token_bytes(&tokens->list[at]);
        token_clear(&tokens->list[at]);
    } else if (tokens->n == LIMIT_TOKENS) {
        return false;
    } else {
        if (tokens->n == tokens->capacity) {
            tokens->capacity = 2 * tokens->capacity + 4;
            tokens->list = mem_realloc(
                tokens->list, (size_t)tokens->capacity * sizeof *tokens->list);
        }
        memmove(&tokens->list[at + 1], &tokens->list[at],
                (size_t)(tokens->n - at) * sizeof *tokens->list);
        tokens->n++;
    }
    tokens->bytes += token_bytes(token);
    tokens->list[at] = *token;
    memset(token, 0, sizeof *token);
    return true;
}

void tokens_remove(struct tokens *tokens, const char *id)
{
    bool found;
    int at = place(tokens, id, &found);
    if (found) {
        tokens->bytes -= token_bytes(&tokens->list[at]);
        token_clear(&tokens->list[at]);
        tokens->n--;
        memmove(&tokens->list[at], &tokens->list[at + 1],
                (size_t)(tokens->n - at) * sizeof *tokens->list);
    }
}

const struct token *tokens_find(const struct tokens *tokens, const char *id)
{
    bool found;
    int at = place(tokens, id, &found);
    return found ? &tokens->list[at] : NULL;
}
