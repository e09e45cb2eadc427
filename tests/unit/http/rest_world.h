/* Three simulated brokers with HTTP listeners and a topic "t", and their
 * clients. */
#ifndef TESTS_UNIT_HTTP_REST_WORLD_H
#define TESTS_UNIT_HTTP_REST_WORLD_H

#include <check.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/prng.h"
#include "http/call/call_impl.h"
#include "http/front.h"
#include "http/limits.h"
#include "net/front.h"
#include "tests/unit/support/unit_broker.h"

#define N_BROKERS 3
#define RECORDS "/v1/topics/t/records"
#define FOLLOW "GET " RECORDS " HTTP/1.0\r\nAccept: text/event-stream\r\n"
#define POST "POST " RECORDS " HTTP/1.0\r\nContent-Type: application/json\r\n"
#define KEPT (64 << 10)

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker brokers[N_BROKERS];

/* ---- clients ------------------------------------------------------------- */
/* A client uses HTTP/1.0, so that a response ends with its connection. */
static struct client {
    struct client *next;
    struct env_stream *stream;
    struct env_write write;
    int broker;
    char *request;
    size_t n_in, allowance; /* reading stops at `allowance` bytes */
    bool ended;
    char in[KEPT + 1];
} * clients;

static void on_connected(struct env_stream *stream, enum err status)
{
    ((struct client *)env_stream_arg(stream))->ended = status != ERR_OK;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    static char discarded[KEPT];
    struct client *c = env_stream_arg(stream);
    if (c->n_in >= c->allowance) {
        return (struct iovec){0};
    }
    return c->n_in < KEPT ? (struct iovec){c->in + c->n_in, KEPT - c->n_in}
                          : (struct iovec){discarded, KEPT};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct client *c = env_stream_arg(stream);
    c->n_in += size;
    if (status != ERR_OK) {
        env_stream_close(stream);
    }
}

static void on_closed(struct env_stream *stream)
{
    ((struct client *)env_stream_arg(stream))->ended = true;
}

static void on_written(struct env_write *write, enum err status)
{
    (void)write;
    (void)status;
}

static void call_send(struct env *env, void *arg)
{
    static const struct env_stream_ops ops = {on_connected, on_alloc, on_read,
                                              on_closed};
    struct client *c = arg;
    char address[32];
    snprintf(address, sizeof address, "b%d:80", c->broker);
    c->stream = env_stream_connect(env, address, &ops, c);
    c->write.cb = on_written;
    env_stream_write(c->stream, &c->write,
                     &(struct iovec){c->request, strlen(c->request)}, 1);
}

static inline void call_resume(struct env *env, void *arg)
{
    (void)env;
    env_stream_resume(((struct client *)arg)->stream);
}

__attribute__((format(printf, 2, 3))) static struct client *send_to(
    int broker, const char *format, ...)
{
    struct client *c = calloc(1, sizeof *c);
    va_list args;
    va_start(args, format);
    ck_assert_int_gt(vasprintf(&c->request, format, args), 0);
    va_end(args);
    c->broker = broker;
    c->allowance = SIZE_MAX;
    c->next = clients;
    clients = c;
    sim_node_call(host, 0, call_send, c);
    return c;
}

/* Produces one record, whose value is the number padded to `size` bytes. */
static struct client *produce(int broker, int number, int size)
{
    return send_to(
        broker,
        POST "Content-Length: %d\r\n\r\n{\"records\":[{\"value\":\"%*d\"}]}",
        size + 26, size, number);
}

static bool has_ended(void *arg)
{
    return ((struct client *)arg)->ended;
}

/* Waits for the response, and returns its status, or 0 if none arrives. */
static int status_of(struct client *c)
{
    (void)sim_run_while_not(sim, has_ended, c, 30 * SIM_S);
    return atoi(c->in + strlen("HTTP/1.1"));
}

/* ---- the cluster --------------------------------------------------------- */
static void wait_until_ready(void)
{
    for (int i = 0; i < N_BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &brokers[i],
                                    60 * SIM_S));
    }
}

static void begin(int seed, unsigned n_shards, const char *more)
{
    static char properties[N_BROKERS][512];
    static struct broker_front front;
    front = http_front();
    sim = sim_new((uint64_t)seed);
    for (int i = 0; i < N_BROKERS; i++) {
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://"
                 "b%d:9092\npeer.listener=b%d:9093\nhttp.listener=b%d:80\n"
                 "log.dirs=/data\nshards=%u\nseeds=b0:9093,b1:9093,b2:9093\n%s",
                 i + 1, i, i, i, n_shards, more);
        brokers[i] = (struct unit_broker){
            .properties = properties[i], .n_shards = n_shards, .front = &front};
        unit_broker_start(sim, (char[]){'b', (char)('0' + i), '\0'},
                          &brokers[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    wait_until_ready();
    unit_broker_create(sim, &brokers[0], "t", 3);
}

static struct rest_shard *first_shard(void)
{
    return broker_shard(brokers[0].broker, 0)->clients->rest;
}

/* Disconnects the clients, and checks that their calls left nothing behind. */
static void end(void)
{
    sim_net_reset(sim, host, brokers[0].node);
    sim_run_for(sim, 30 * SIM_S);
    if (brokers[0].broker != NULL) {
        const struct rest_shard *s = first_shard();
        ck_assert_uint_eq(s->n_calls, 0);
        ck_assert_uint_eq(
            s->body_bytes + s->fetched_bytes + http_server_unsent(s->server),
            0);
    }
    sim_free(sim);
    while (clients != NULL) {
        struct client *next = clients->next;
        free(clients->request);
        free(clients);
        clients = next;
    }
}

static int below(int n)
{
    return (int)(prng_next(sim_prng(sim)) % (uint64_t)n);
}

#endif
