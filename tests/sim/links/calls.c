/* Kafka requests, one at a time. The client keeps no metadata: it finds
 * leaders and coordinators by trying the next broker. */
#include <stdio.h>

#include "base/codec/be.h"
#include "base/mem.h"
#include "schema/header.h"
#include "tests/sim/links/impl.h"

#define CONNECT_NS (100 * SIM_MS)
/* The response timeout. It outlasts any fault, so that requests do not overtake
 * each other. */
#define RESPONSE_NS (10 * SIM_S)

static void on_connected(struct env_stream *stream, enum err status)
{
    ((struct site *)env_stream_arg(stream))->connected = status == ERR_OK;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct site *s = env_stream_arg(stream);
    return (struct iovec){s->piece, sizeof s->piece};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct site *s = env_stream_arg(stream);
    if (status == ERR_OK) {
        buffer_append(&s->in, s->piece, size);
    } else {
        s->connected = false;
        env_stream_close(stream);
    }
}

static void on_closed(struct env_stream *stream)
{
    struct site *s = env_stream_arg(stream);
    s->stream = NULL;
    s->connected = false;
    buffer_free(&s->in);
}

static void open_stream(struct env *env, void *arg)
{
    static const struct env_stream_ops ops = {on_connected, on_alloc, on_read,
                                              on_closed};
    struct site *s = arg;
    char address[16];
    snprintf(address, sizeof address, "%s:9092", sim_node_name(s->node));
    s->stream = env_stream_connect(env, address, &ops, s);
}

static void close_stream(struct env *env, void *arg)
{
    struct site *s = arg;
    (void)env;
    s->connected = false;
    env_stream_close(s->stream);
}

static bool has_connected(void *arg)
{
    const struct site *s = arg;
    return s->connected || s->stream == NULL;
}

static bool has_response(const struct site *s)
{
    return s->in.size >= 4 && s->in.size - 4 >= get_u32(s->in.data);
}

static bool is_over(void *arg)
{
    const struct site *s = arg;
    return !s->connected || s->broker == NULL || has_response(s);
}

struct attempt {
    struct site *site;
    const struct call *call;
};

static void on_written(struct env_write *write, enum err status)
{
    (void)status;
    mem_free(write);
}

static void send_request(struct env *env, void *arg)
{
    const struct attempt *a = arg;
    const struct call *c = a->call;
    const struct codec_api *api = codec_api_find(c->api);
    struct request_header header = {c->api, (int16_t)c->version, 1,
                                    WIRE_STR("simulator")};
    struct wire_writer out;
    (void)env;
    wire_writer_init(&out, 0);
    wire_write_i32(&out, 0);
    request_header_encode(&out, &header, codec_request_header(api, c->version));
    codec_encode(api->request, &out, c->request, c->version);
    wire_patch_i32(&out, 0, (int32_t)out.size - 4);
    struct env_write *write = mem_alloc(sizeof *write + out.size);
    struct iovec bytes = {write + 1, out.size};
    *write = (struct env_write){.cb = on_written};
    wire_writer_copy(&out, bytes.iov_base);
    wire_writer_free(&out);
    env_stream_write(a->site->stream, write, &bytes, 1);
}

static const void *decode(struct site *s, const struct call *c)
{
    struct linked *w = s->region->world;
    const struct codec_api *api = codec_api_find(c->api);
    struct response_header header;
    struct wire_reader in;
    size_t size = s->in.size - 4;
    arena_free(&w->arena);
    wire_reader_init(&in, arena_copy(&w->arena, s->in.data + 4, size), size);
    buffer_clear(&s->in);
    void *response = arena_zalloc(&w->arena, api->response->body->size);
    response_header_decode(&in, codec_response_header(api, c->version),
                           &w->arena, &header);
    codec_decode(api->response, &in, c->version, &w->arena, response);
    EXPECT(w, in.err == ERR_OK, "cannot decode a response to %s", api->name);
    return response;
}

/* Sends the request to one broker. Returns the response, or NULL. */
static const void *attempt(struct site *s, const struct call *c)
{
    struct linked *w = s->region->world;
    if (s->stream == NULL && s->broker != NULL) {
        sim_node_call(w->client, 0, open_stream, s);
        sim_run_while_not(w->sim, has_connected, s, CONNECT_NS);
    }
    if (!s->connected) {
        return NULL;
    }
    sim_node_call(w->client, 0, send_request, &(struct attempt){s, c});
    sim_run_while_not(w->sim, is_over, s, RESPONSE_NS);
    if (has_response(s)) {
        return decode(s, c);
    }
    if (s->connected) {
        sim_node_call(w->client, 0, close_stream, s);
    }
    return NULL;
}

static bool is_retriable(int16_t error)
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

void keep_waiting(struct linked *w, uint64_t since_ns, const char *what)
{
    uint64_t waited = sim_now_ns(w->sim) - since_ns;
    EXPECT(w, waited < PATIENCE_NS, "timed out waiting for %s", what);
    sim_run_for(w->sim, 20 * SIM_MS + waited / 8);
}

const void *region_call(struct region *r, struct call call)
{
    struct linked *w = r->world;
    const char *name = codec_api_find(call.api)->name;
    for (uint64_t since = sim_now_ns(w->sim);; keep_waiting(w, since, name)) {
        for (int i = 0; i < REGION_BROKERS; i++) {
            const void *response = attempt(&r->sites[r->next_site], &call);
            if (response != NULL) {
                int16_t error = call.error_of(response);
                if (error == KAFKA_NONE || error == call.allowed) {
                    return response;
                }
                EXPECT(w, is_retriable(error), "%s on %c%d failed: %s", name,
                       r->name, r->next_site, kafka_error_name(error));
            }
            r->next_site = (r->next_site + 1) % REGION_BROKERS;
        }
    }
}
