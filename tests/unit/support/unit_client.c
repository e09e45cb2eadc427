#include "tests/unit/support/unit_client.h"

#include <check.h>

#include "schema/apis.h"
#include "schema/header.h"

static void on_connected(struct env_stream *stream, enum err status)
{
    ((struct unit_client *)env_stream_arg(stream))->connected =
        status == ERR_OK;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct unit_client *c = env_stream_arg(stream);
    return (struct iovec){c->piece, sizeof c->piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct unit_client *c = env_stream_arg(stream);
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    buffer_append(&c->in, c->piece, size);
}

static void on_closed(struct env_stream *stream)
{
    ((struct unit_client *)env_stream_arg(stream))->closed = true;
}

static void call_connect(struct env *env, void *arg)
{
    static const struct env_stream_ops ops = {.connected = on_connected,
                                              .alloc = on_alloc,
                                              .read = on_read,
                                              .closed = on_closed};
    struct unit_client *c = arg;
    c->stream = env_stream_connect(env, c->address, &ops, c);
}

void unit_client_connect(struct unit_client *c, struct sim *sim,
                         struct sim_node *host, const char *address,
                         struct arena *arena)
{
    *c = (struct unit_client){
        .sim = sim, .host = host, .address = address, .arena = arena};
    sim_node_call(host, 0, call_connect, c);
    sim_run_for(sim, SIM_S / 10);
    ck_assert(c->connected);
}

static void call_close(struct env *env, void *arg)
{
    struct unit_client *c = arg;
    (void)env;
    env_stream_close(c->stream);
}

void unit_client_close(struct unit_client *c)
{
    sim_node_call(c->host, 0, call_close, c);
    sim_run_for(c->sim, SIM_S / 10);
    ck_assert(c->closed);
    buffer_free(&c->in);
}

static void on_written(struct env_write *write, enum err status)
{
    (void)write;
    ck_assert_int_eq(status, ERR_OK);
}

struct sending {
    struct env_stream *stream;
    struct env_write write;
    struct iovec bytes;
};

static void call_send(struct env *env, void *arg)
{
    struct sending *s = arg;
    (void)env;
    s->write.cb = on_written;
    env_stream_write(s->stream, &s->write, &s->bytes, 1);
}

static bool has_response(void *arg)
{
    const struct unit_client *c = arg;
    struct wire_reader r;
    wire_reader_init(&r, c->in.data, c->in.size);
    int32_t size = wire_read_i32(&r);
    return c->closed || (r.err == ERR_OK && wire_left(&r) >= (size_t)size);
}

struct iovec unit_client_frame(struct arena *arena, int16_t key, int version,
                               const void *body)
{
    const struct codec_api *api = codec_api_find(key);
    struct request_header header = {key, (int16_t)version, 7, WIRE_STR("c")};
    struct wire_writer w;
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    request_header_encode(&w, &header, codec_request_header(api, version));
    codec_encode(api->request, &w, body, version);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    struct iovec frame = {arena_alloc(arena, w.size), w.size};
    wire_writer_copy(&w, frame.iov_base);
    wire_writer_free(&w);
    return frame;
}

void unit_client_send(struct unit_client *c, int16_t key, int version,
                      const void *body)
{
    struct sending *s = arena_zalloc(c->arena, sizeof *s);
    s->stream = c->stream;
    s->bytes = unit_client_frame(c->arena, key, version, body);
    sim_node_call(c->host, 0, call_send, s);
}

void unit_client_receive(struct unit_client *c, int16_t key, int version,
                         void *response)
{
    const struct codec_api *api = codec_api_find(key);
    struct response_header answered;
    struct wire_reader r;
    ck_assert(sim_run_while_not(c->sim, has_response, c, 20 * SIM_S));
    ck_assert(!c->closed);
    const uint8_t *copy = arena_copy(c->arena, c->in.data, c->in.size);
    wire_reader_init(&r, copy, c->in.size);
    size_t size = 4 + (size_t)wire_read_i32(&r);
    buffer_consume(&c->in, size);
    wire_reader_init(&r, copy + 4, size - 4);
    response_header_decode(&r, codec_response_header(api, version), c->arena,
                           &answered);
    codec_decode(api->response, &r, version, c->arena, response);
    ck_assert_int_eq(r.err, ERR_OK);
}

void unit_client_call(struct unit_client *c, int16_t key, int version,
                      const void *body, void *response)
{
    unit_client_send(c, key, version, body);
    unit_client_receive(c, key, version, response);
}
