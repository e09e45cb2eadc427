/* Delegation tokens in the metadata: permissions, expiry by the controller's
 * clock, and snapshots. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "tests/unit/support/runner/test.h"

static struct image *image;
static struct prng prng;
static struct decide d;
static uint64_t version;
static int64_t now_ms;

static void apply(const struct buffer *b)
{
    ck_assert_int_eq(image_apply(image, (log_index){++version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static void rise(unsigned level)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, (uint16_t)level, 0);
    apply(&b);
    buffer_free(&b);
}

static void setup(void)
{
    image = image_new();
    version = 1;
    now_ms = 1000000;
    memset(&d, 0, sizeof d);
}

static void teardown(void)
{
    decide_free(&d);
    image_free(image);
}

/* Encodes, decodes and decides a change, as between brokers. Returns the
 * error. */
static enum kafka_error run(const char *user, enum token_wish wish,
                            const char *id, int64_t expires_ms)
{
    static char owner[] = "alice", requester[] = "admin", bob[] = "bob";
    static char scram[] = "x", *renewers[] = {bob};
    char name[16];
    const struct metadata_token_change item = {wish,
                                               {.id = name,
                                                .owner = owner,
                                                .requester = requester,
                                                .n_renewers = 1,
                                                .renewers = renewers,
                                                .max_ms = 1000,
                                                .expires_ms = expires_ms,
                                                .scram = {scram, scram}}};
    const struct change c = {.kind = CHANGE_TOKENS,
                             .by = {.user = user, .address = "::1"},
                             .n = 1,
                             .u.tokens = &item};
    struct buffer bytes = {0};
    struct change back;
    snprintf(name, sizeof name, "%s", id);
    change_encode(&bytes, &c);
    for (size_t n = 0; n < bytes.size; n++) {
        if (change_decode(bytes.data, n, &back) == ERR_OK) {
            /* A truncated change decodes only if it lacks just the user. */
            ck_assert_ptr_null(back.by.user);
            change_free(&back);
        }
    }
    ck_assert_int_eq(change_decode(bytes.data, bytes.size, &back), ERR_OK);
    buffer_free(&bytes);
    decide_free(&d);
    decide_init(&d, image, &prng);
    d.wall_ms = now_ms;
    decide_change(&d, &back);
    change_free(&back);
    if (d.records.size > 0) {
        apply(&d.records);
    }
    return d.answer.results[0].error;
}

static int64_t ends(const char *id)
{
    const struct token *t = tokens_find(image_tokens(image), id);
    return t == NULL ? -1 : t->expires_ms - now_ms;
}

TEST_CASE("token", .setup = setup, .teardown = teardown);

TEST(test_tokens)
{
    rise(LEVEL_AUDIT - 1);
    ck_assert_int_eq(run("alice", TOKEN_CREATE, "a", 500),
                     KAFKA_UNSUPPORTED_VERSION);
    rise(LEVEL_AUDIT);
    ck_assert_int_eq(run("alice", TOKEN_CREATE, "b", 500), KAFKA_NONE);
    ck_assert_int_eq(run("alice", TOKEN_CREATE, "a", 5000), KAFKA_NONE);
    ck_assert_int_eq(ends("b"), 500);
    ck_assert_int_eq(ends("a"), 1000); /* capped at the maximum lifetime */
    now_ms += 400;
    ck_assert_int_eq(run("eve", TOKEN_RENEW, "b", 500),
                     KAFKA_DELEGATION_TOKEN_OWNER_MISMATCH);
    ck_assert_int_eq(run("bob", TOKEN_RENEW, "c", 500),
                     KAFKA_DELEGATION_TOKEN_NOT_FOUND);
    ck_assert_int_eq(run("bob", TOKEN_RENEW, "b", 500), KAFKA_NONE);
    ck_assert_int_eq(d.answer.first_id, now_ms + 500);
    ck_assert_int_eq(run("admin", TOKEN_EXPIRE, "b", 100), KAFKA_NONE);
    ck_assert_int_eq(ends("b"), 100);
    now_ms += 101;
    ck_assert_int_eq(run("alice", TOKEN_RENEW, "b", 100),
                     KAFKA_DELEGATION_TOKEN_EXPIRED);
    ck_assert_int_eq(run("alice", TOKEN_EXPIRE, "b", -1), KAFKA_NONE);
    ck_assert_int_eq(ends("b"), -1);
    ck_assert_int_eq(image_tokens(image)->n, 1);
}

static void copy(void *arg, const uint8_t *record, size_t size)
{
    ck_assert_int_eq(
        image_apply(arg, (log_index){version}, record, size, NULL, NULL),
        ERR_OK);
}

TEST(test_tokens__are_kept)
{
    rise(LEVEL_AUDIT);
    ck_assert_int_eq(run("alice", TOKEN_CREATE, "a", 500), KAFKA_NONE);
    struct image *other = image_new();
    image_dump(image, copy, other);
    const struct token *t = tokens_find(image_tokens(other), "a");
    ck_assert_ptr_nonnull(t);
    ck_assert_str_eq(t->owner, "alice");
    ck_assert_str_eq(t->renewers[0], "bob");
    ck_assert_int_eq(t->max_ms, now_ms + 1000);
    ck_assert_uint_eq(image_tokens(other)->bytes, image_tokens(image)->bytes);
    image_free(other);
    /* the token is deleted automatically, long after its expiry */
    for (int i = 0; i < 2; i++) {
        decide_free(&d);
        decide_init(&d, image, &prng);
        d.expiry = (struct expiry_time){now_ms + LIMIT_TOKEN_KEPT_MS +
                                        (i == 0 ? 500 : 501)};
        decide_old_tokens(&d);
        ck_assert((d.records.size > 0) == (i == 1));
    }
    apply(&d.records);
    ck_assert_int_eq(image_tokens(image)->n, 0);
    ck_assert_uint_eq(image_tokens(image)->bytes, 0);
}

/* Tokens are limited, because every shard and snapshot holds all of them and
 * some never expire. */
TEST(test_tokens__have_a_bound)
{
    static char name[60001], id[16], x[] = "x", *renewers[LIMIT_TOKEN_RENEWERS];
    memset(name, 'n', sizeof name - 1);
    for (int i = 0; i < LIMIT_TOKEN_RENEWERS; i++) {
        renewers[i] = name;
    }
    const struct metadata_token_change item = {
        TOKEN_CREATE,
        {.id = id,
         .owner = x,
         .requester = x,
         .n_renewers = LIMIT_TOKEN_RENEWERS,
         .renewers = renewers,
         .max_ms = INT64_MAX,
         .expires_ms = INT64_MAX,
         .scram = {x, x}}};
    const struct change c = {.kind = CHANGE_TOKENS, .n = 1, .u.tokens = &item};
    rise(LEVEL_AUDIT);
    for (int i = 0; i < 3; i++) {
        snprintf(id, sizeof id, "%d", i);
        decide_free(&d);
        decide_init(&d, image, &prng);
        d.wall_ms = now_ms;
        decide_change(&d, &c);
        ck_assert_int_eq(d.answer.results[0].error,
                         i < 2 ? KAFKA_NONE : KAFKA_POLICY_VIOLATION);
        if (d.records.size > 0) {
            apply(&d.records);
        }
    }
    ck_assert_int_eq(tokens_find(image_tokens(image), "1")->expires_ms,
                     INT64_MAX);
}
