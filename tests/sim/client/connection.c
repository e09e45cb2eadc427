#include "tests/sim/client/connection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/codec/be.h"
#include "base/kafka_error.h"
#include "base/mem.h"
#include "schema/header.h"

#define CONNECT_NS (100 * SIM_MS)
/* The response timeout. It outlasts any fault, so that requests do not overtake
 * each other. */
#define RESPONSE_NS (10 * SIM_S)

static void on_connected(struct env_stream *stream, enum err status)
{
    ((struct sim_connection *)env_stream_arg(stream))->connected =
        status == ERR_OK;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct sim_connection *s = env_stream_arg(stream);
    return (struct iovec){s->piece, sizeof s->piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct sim_connection *s = env_stream_arg(stream);
    if (status == ERR_OK) {
        buffer_append(&s->in, s->piece, size);
    } else {
        s->connected = false;
        env_stream_close(stream);
    }
}

static void on_closed(struct env_stream *stream)
{
    struct sim_connection *s = env_stream_arg(stream);
    s->stream = NULL;
    s->connected = false;
    buffer_free(&s->in);
}

static void open_stream(struct env *env, void *arg)
{
    static const struct env_stream_ops ops = {on_connected, on_alloc, on_read,
                                              on_closed};
    struct sim_connection *s = arg;
    char address[32];
    snprintf(address, sizeof address, "%s:%d", sim_node_name(s->server),
             s->port);
    s->stream = env_stream_connect(env, address, &ops, s);
}

static void close_stream(struct env *env, void *arg)
{
    struct sim_connection *s = arg;
    (void)env;
    s->connected = false;
    env_stream_close(s->stream);
}

static bool has_connected(void *arg)
{
    const struct sim_connection *s = arg;
    return s->connected || s->stream == NULL;
}

static bool is_closed(void *arg)
{
    return ((const struct sim_connection *)arg)->stream == NULL;
}

void sim_connection_close(struct sim_connection *s)
{
    if (s->connected) {
        sim_node_call(s->client, 0, close_stream, s);
        sim_run_while_not(s->sim, is_closed, s, RESPONSE_NS);
    }
}

struct exchange {
    struct sim_connection *connection;
    struct iovec request;
    bool (*has_response)(const struct buffer *in);
};

static void on_written(struct env_write *write, enum err status)
{
    (void)status;
    mem_free(write);
}

static void send_request(struct env *env, void *arg)
{
    const struct exchange *e = arg;
    struct env_write *write = mem_alloc(sizeof *write + e->request.iov_len);
    struct iovec bytes = {write + 1, e->request.iov_len};
    (void)env;
    *write = (struct env_write){.cb = on_written};
    memcpy(bytes.iov_base, e->request.iov_base, bytes.iov_len);
    env_stream_write(e->connection->stream, write, &bytes, 1);
}

static bool is_over(void *arg)
{
    const struct exchange *e = arg;
    const struct sim_connection *s = e->connection;
    return !s->connected || !sim_node_up(s->server) || e->has_response(&s->in);
}

/* Returns whether the response is in `in`. */
static bool exchange(struct exchange e)
{
    struct sim_connection *s = e.connection;
    if (s->stream == NULL && sim_node_up(s->server)) {
        sim_node_call(s->client, 0, open_stream, s);
        sim_run_while_not(s->sim, has_connected, s, CONNECT_NS);
    }
    if (!s->connected) {
        return false;
    }
    sim_node_call(s->client, 0, send_request, &e);
    sim_run_while_not(s->sim, is_over, &e, RESPONSE_NS);
    if (e.has_response(&s->in)) {
        return true;
    }
    if (s->connected) {
        sim_node_call(s->client, 0, close_stream, s);
    }
    return false;
}

/* ---- Kafka --------------------------------------------------------------- */
static bool has_frame(const struct buffer *in)
{
    return in->size >= 4 && in->size - 4 >= get_u32(in->data);
}

static struct iovec encode(const struct sim_connection *s, const struct call *c)
{
    const struct codec_api *api = codec_api_find(c->api);
    struct request_header header = {c->api, (int16_t)c->version, 1,
                                    wire_str_of(s->client_id)};
    struct wire_writer out;
    wire_writer_init(&out, 0);
    wire_write_i32(&out, 0);
    request_header_encode(&out, &header, codec_request_header(api, c->version));
    codec_encode(api->request, &out, c->request, c->version);
    wire_patch_i32(&out, 0, (int32_t)out.size - 4);
    struct iovec bytes = {mem_alloc(out.size), out.size};
    wire_writer_copy(&out, bytes.iov_base);
    wire_writer_free(&out);
    return bytes;
}

static const void *decode(struct sim_connection *s, const struct call *c)
{
    const struct codec_api *api = codec_api_find(c->api);
    struct response_header header;
    struct wire_reader in;
    size_t size = s->in.size - 4;
    arena_free(s->arena);
    wire_reader_init(&in, arena_copy(s->arena, s->in.data + 4, size), size);
    buffer_clear(&s->in);
    void *response = arena_zalloc(s->arena, api->response->body->size);
    response_header_decode(&in, codec_response_header(api, c->version),
                           s->arena, &header);
    codec_decode(api->response, &in, c->version, s->arena, response);
    if (in.err != ERR_OK) {
        sim_fail(s->sim, "cannot decode a response to %s", api->name);
    }
    return response;
}

const void *sim_connection_call(struct sim_connection *s, const struct call *c)
{
    struct iovec request = encode(s, c);
    bool responded = exchange((struct exchange){s, request, has_frame});
    mem_free(request.iov_base);
    return responded ? decode(s, c) : NULL;
}

bool call_is_retriable(int16_t error)
{
    static const int16_t errors[] = {KAFKA_NOT_LEADER_OR_FOLLOWER,
                                     KAFKA_LEADER_NOT_AVAILABLE,
                                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                     KAFKA_UNKNOWN_TOPIC_ID,
                                     KAFKA_REQUEST_TIMED_OUT,
                                     KAFKA_NOT_ENOUGH_REPLICAS,
                                     KAFKA_NOT_CONTROLLER,
                                     KAFKA_NOT_COORDINATOR,
                                     KAFKA_COORDINATOR_NOT_AVAILABLE,
                                     KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                                     KAFKA_CONCURRENT_TRANSACTIONS,
                                     KAFKA_OFFSET_NOT_AVAILABLE,
                                     KAFKA_INVALID_REPLICATION_FACTOR,
                                     KAFKA_RESOURCE_NOT_FOUND};
    for (size_t i = 0; i < sizeof errors / sizeof *errors; i++) {
        if (errors[i] == error) {
            return true;
        }
    }
    return false;
}

/* ---- HTTP ---------------------------------------------------------------- */
static bool has_head(const struct buffer *in)
{
    return in->size > 0 && memmem(in->data, in->size, "\r\n\r\n", 4) != NULL;
}

int sim_connection_http(struct sim_connection *s, const char *request)
{
    struct iovec bytes = {(void *)(uintptr_t)request, strlen(request)};
    if (!exchange((struct exchange){s, bytes, has_head})) {
        return 0;
    }
    long status = strtol((char *)s->in.data + strlen("HTTP/1.1"), NULL, 10);
    sim_connection_close(s);
    return (int)status;
}
