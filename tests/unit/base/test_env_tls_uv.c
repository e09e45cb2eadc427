/* TLS streams over real loopback sockets. Sends more than the kernel accepts at
 * once, in both directions, with both TLS versions. */
#include <string.h>

#include "base/tls/env_tls.h"
#include "base/env/env_uv.h"
#include "base/limits.h"
#include "base/mem.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_client.h"

#define BYTES ((size_t)24 << 20)

static struct env *env;
static struct env_tls *all;
static struct tls_context *context;
static struct env_listener *listening;
static struct tls_client client;
static struct env_timer limit;
static uint8_t *sent;
static struct env_write writes[3];
static int n_written, n_closed;
static size_t n_came;
static uint8_t piece[LIMIT_TLS_PIECE];

static void on_limit(struct env_timer *timer)
{
    (void)timer;
    ck_abort_msg("waited in vain: %zu came, %zu went", n_came, client.in.size);
}

static void on_written(struct env_write *write, enum err status)
{
    ck_assert_ptr_eq(write, &writes[n_written]);
    ck_assert_int_eq(status, ERR_OK);
    n_written++;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){piece, sizeof piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    ck_assert_int_eq(memcmp(piece, sent + n_came, size), 0);
    n_came += size;
}

static void on_closed(struct env_stream *stream)
{
    (void)stream;
    n_closed++;
    env_uv_stop(env);
}

static const struct env_stream_ops ops = {
    .alloc = on_alloc, .read = on_read, .closed = on_closed};

/* Sends all data in three writes: one large piece, many small pieces, and the
 * rest. */
static void on_shaken(void *arg, struct env_stream *stream, const char *why)
{
    struct iovec small[ENV_IOV_MAX];
    size_t at = BYTES / 2;
    (void)arg;
    ck_assert_msg(stream != NULL, "%s", why);
    env_stream_start(stream, &ops, NULL);
    struct iovec first = {sent, at};
    for (size_t i = 0; i < ENV_IOV_MAX; i++) {
        small[i] = (struct iovec){sent + at, i % 700};
        at += i % 700;
    }
    struct iovec rest = {sent + at, BYTES - at};
    for (int i = 0; i < 3; i++) {
        writes[i].cb = on_written;
    }
    env_stream_write(stream, &writes[0], &first, 1);
    env_stream_write(stream, &writes[1], small, ENV_IOV_MAX);
    env_stream_write(stream, &writes[2], &rest, 1);
}

static void on_accepted(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_tls_accept(all, stream, context, on_shaken, NULL);
}

static bool has_sent;

static void on_news(struct tls_client *c)
{
    if (c->shaken && !has_sent) {
        has_sent = true;
        tls_client_send(c, sent, BYTES);
    }
    if (!c->ended && c->in.size == BYTES && n_came == BYTES) {
        tls_client_close(c);
    }
}

/* Polls for completion, because the last bytes may arrive at the server and not
 * at the client. */
static void on_look(struct env_timer *timer)
{
    on_news(&client);
    if (!client.ended) {
        env_timer_start(timer, 1);
    }
}

static void make_context(void)
{
    struct buffer chain = {0};
    char why[512];
    struct tls_pair own = tls_pair_new("own", NULL, env_wall_ms(env), 9);
    tls_put_certificate(&chain, &own);
    tls_put_key(&chain, &own, NULL);
    struct tls_options o = {
        .chain = {.name = "own", .data = chain.data, .size = chain.size},
        .v1_2 = true,
        .v1_3 = true,
        .ciphers = ""};
    ck_assert_int_eq(tls_context_new(&o, &context, why, sizeof why), ERR_OK);
    buffer_free(&chain);
    tls_pair_free(&own);
}

static void stop(void *arg)
{
    (void)arg;
    env_uv_stop(env);
}

TEST_CASE("env_tls_uv", .timeout = 60);

TEST(test_sockets__much_both_ways, 0, 2)
{
    struct env_timer look;
    env = env_uv_new(NULL);
    all = env_tls_new(env);
    make_context();
    sent = mem_alloc(BYTES);
    for (size_t i = 0; i < BYTES; i++) {
        sent[i] = (uint8_t)(i * 31 + i / 977);
    }
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", on_accepted, NULL, &listening), ERR_OK);
    client = (struct tls_client){
        .version = _i == 0 ? TLS1_2_VERSION : TLS1_3_VERSION, .news = on_news};
    tls_client_connect(&client, env, env_listener_address(listening));
    env_timer_init(env, &limit, on_limit, NULL);
    env_timer_start(&limit, 50000);
    env_timer_init(env, &look, on_look, NULL);
    env_timer_start(&look, 1);
    env_uv_run(env);
    ck_assert_int_eq(n_closed, 1);
    ck_assert_int_eq(n_written, 3);
    ck_assert_uint_eq(n_came, BYTES);
    ck_assert_int_eq(memcmp(client.in.data, sent, BYTES), 0);
    env_timer_stop(&limit);
    env_timer_stop(&look);
    env_listener_close(listening);
    env_tls_close(all, stop, NULL);
    env_uv_run(env);
    env_tls_free(all);
    tls_client_free(&client);
    tls_context_free(context);
    env_uv_free(env);
    mem_free(sent);
}

/* ---- a client that goes in the middle of an answer ----------------------- */
static struct iovec no_space(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){NULL, 0};
}

static void notified_of_end(struct env_stream *stream, size_t size,
                            enum err status)
{
    ck_assert_uint_eq(size, 0);
    ck_assert_int_ne(status, ERR_OK);
    env_stream_close(stream);
}

static void not_written(struct env_write *write, enum err status)
{
    (void)write;
    ck_assert_int_ne(status, ERR_OK);
    n_written++;
}

static void send_long_response(void *arg, struct env_stream *stream,
                               const char *why)
{
    static const struct env_stream_ops busy = {
        .alloc = no_space, .read = notified_of_end, .closed = on_closed};
    struct iovec iov = {sent, BYTES};
    (void)arg;
    ck_assert_msg(stream != NULL, "%s", why);
    env_stream_start(stream, &busy, NULL);
    writes[0].cb = not_written;
    env_stream_write(stream, &writes[0], &iov, 1);
}

static void accept_busy(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_tls_accept(all, stream, context, send_long_response, NULL);
}

static void go_when_some_came(struct tls_client *c)
{
    if (!c->ended && c->in.size > 0) {
        tls_client_close(c);
    }
}

/* The owner does not read, so only a write can detect the close. */
TEST(test_sockets__end_while_writing)
{
    env = env_uv_new(NULL);
    all = env_tls_new(env);
    make_context();
    sent = mem_zalloc(BYTES);
    ck_assert_int_eq(
        env_listen(env, "127.0.0.1:0", accept_busy, NULL, &listening), ERR_OK);
    client = (struct tls_client){.news = go_when_some_came};
    tls_client_connect(&client, env, env_listener_address(listening));
    env_timer_init(env, &limit, on_limit, NULL);
    env_timer_start(&limit, 20000);
    env_uv_run(env);
    ck_assert_int_eq(n_closed, 1);
    ck_assert_int_eq(n_written, 1);
    env_timer_stop(&limit);
    env_listener_close(listening);
    env_tls_close(all, stop, NULL);
    env_uv_run(env);
    env_tls_free(all);
    tls_client_free(&client);
    tls_context_free(context);
    env_uv_free(env);
    mem_free(sent);
}
