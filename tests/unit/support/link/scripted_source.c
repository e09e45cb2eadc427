/* The scripted source's connections and logs. */
#include "tests/unit/support/link/scripted_source.h"

#include "base/assert.h"
#include "base/mem.h"
#include "partition/record/batch.h"
#include "schema/header.h"

#define POLL_MS 10

struct script_batch *script_append(struct script_log *log, int64_t n_offsets)
{
    ASSERT(log->n_batches < SCRIPT_BATCHES);
    struct script_batch *batch = &log->batches[log->n_batches++];
    *batch = (struct script_batch){
        log->end, log->end + n_offsets, log->epoch, 8, log->end, false, false};
    log->end = batch->end;
    return batch;
}

void script_truncate(struct script_log *log, int64_t end)
{
    while (log->n_batches > 0 && log->batches[log->n_batches - 1].end > end) {
        log->n_batches--;
    }
    log->end = end;
}

void script_batch_write(const struct script_batch *batch, struct buffer *out)
{
    if (batch->empty) {
        uint8_t header[BATCH_HEADER_SIZE];
        batch_write_empty((kafka_offset){batch->base},
                          (int32_t)(batch->end - batch->base - 1), batch->epoch,
                          header);
        buffer_append(out, header, sizeof header);
        return;
    }
    struct batch_builder builder;
    struct batch_header header;
    const uint8_t *data;
    size_t size;
    void *value = mem_zalloc((size_t)batch->value_size);
    batch_builder_init(&builder, CODEC_NONE);
    if (batch->transactional) {
        builder.attributes = BATCH_TRANSACTIONAL;
        builder.producer_id = 9;
        builder.producer_epoch = 0;
        builder.base_sequence = 0;
    }
    batch_builder_add(&builder, batch->timestamp, &batch->base,
                      sizeof batch->base, value, batch->value_size, NULL, 0);
    bool built = batch_builder_finish(&builder, &data, &size) == ERR_OK &&
                 batch_header_read(data, size, &header) == ERR_OK;
    ASSERT(built);
    buffer_append(out, data, size);
    uint8_t *copy = out->data + out->size - size;
    header.base_offset.v = batch->base;
    header.last_offset_delta = (int32_t)(batch->end - batch->base - 1);
    header.leader_epoch = batch->epoch;
    batch_header_write(&header, copy);
    header.crc = batch_crc(copy, size);
    batch_header_write(&header, copy);
    batch_builder_free(&builder);
    mem_free(value);
}

/* ---- connections --------------------------------------------------------- */
struct script_connection {
    struct script_peer peer;
    struct env_stream *stream;
    struct buffer in;
    struct env_timer poll;
    uint64_t waited_ms;
};

static void on_written(struct env_write *write, enum err status)
{
    (void)status;
    mem_free(write->arg);
    mem_free(write);
}

static void respond(struct script_connection *c, const struct codec_api *api,
                    int32_t correlation, void *response)
{
    const struct scripted_source *s = c->peer.source;
    struct wire_writer w;
    struct buffer frame = {0};
    if (s->edit != NULL) {
        s->edit(api->key, response);
    }
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    response_header_encode(&w, &(struct response_header){correlation},
                           codec_response_header(api, c->peer.version));
    codec_encode(api->response, &w, response, c->peer.version);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    wire_writer_copy(&w, buffer_reserve(&frame, w.size));
    buffer_added(&frame, w.size);
    wire_writer_free(&w);
    if (s->tamper != NULL) {
        s->tamper(api->key, &frame);
    }
    struct env_write *write = mem_alloc(sizeof *write);
    *write = (struct env_write){.cb = on_written, .arg = frame.data};
    env_stream_write(c->stream, write, &(struct iovec){frame.data, frame.size},
                     1);
}

static void serve(struct env_timer *timer)
{
    struct script_connection *c = timer->arg;
    struct arena *a = &c->peer.arena;
    struct wire_reader r;
    struct request_header header;
    wire_reader_init(&r, c->in.data, c->in.size);
    size_t size = (size_t)wire_read_i32(&r);
    if (r.err != ERR_OK || wire_left(&r) < size) {
        return;
    }
    struct wire_reader peek = r;
    const struct codec_api *api = codec_api_find(wire_read_i16(&peek));
    int version = c->peer.version = wire_read_i16(&peek);
    void *request = arena_alloc(a, api->request->body->size);
    void *response = arena_alloc(a, api->response->body->size);
    request_header_decode(&r, codec_request_header(api, version), a, &header);
    codec_decode(api->request, &r, version, a, request);
    ASSERT(r.err == ERR_OK);
    codec_init(api->response, response);
    enum script_outcome outcome =
        script_handle(&c->peer, api->key, request, c->waited_ms, response);
    if (outcome == SCRIPT_RESPOND) {
        respond(c, api, header.correlation_id, response);
        buffer_consume(&c->in, 4 + size);
        c->waited_ms = 0;
    } else if (outcome == SCRIPT_WAIT) {
        c->waited_ms += POLL_MS;
        env_timer_start(&c->poll, POLL_MS);
    } else {
        env_stream_close(c->stream);
    }
    arena_free(a);
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct script_connection *c = env_stream_arg(stream);
    return (struct iovec){buffer_reserve(&c->in, 4096), 4096};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct script_connection *c = env_stream_arg(stream);
    env_timer_stop(&c->poll);
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    buffer_added(&c->in, size);
    serve(&c->poll);
}

static void on_closed(struct env_stream *stream)
{
    struct script_connection *c = env_stream_arg(stream);
    scram_free(&c->peer.exchange);
    buffer_free(&c->in);
    mem_free(c);
}

static void on_accept(void *arg, struct env_stream *stream)
{
    static const struct env_stream_ops ops = {
        .alloc = on_alloc, .read = on_read, .closed = on_closed};
    const struct script_broker *broker = arg;
    struct script_connection *c = mem_zalloc(sizeof *c);
    c->peer.source = broker->source;
    c->peer.broker = broker->id;
    c->peer.env = sim_env(broker->source->node, 0);
    c->stream = stream;
    broker->source->n_connections++;
    env_timer_init(c->peer.env, &c->poll, serve, c);
    env_stream_start(stream, &ops, c);
}

static void boot(struct env *env, void *arg)
{
    struct scripted_source *s = arg;
    struct env_listener *listener;
    for (int i = 0; i < 2; i++) {
        s->brokers[i] = (struct script_broker){s, i + 1};
        enum err e = env_listen(env, i == 0 ? "source:9001" : "source:9002",
                                on_accept, &s->brokers[i], &listener);
        ASSERT(e == ERR_OK);
    }
}

void scripted_source_start(struct scripted_source *s, struct sim *sim)
{
    *s = (struct scripted_source){.cluster_id = "scripted",
                                  .topic_id = {{7, 7, 7}},
                                  .session_id = 1,
                                  .scram_iterations = SCRAM_ITERATIONS_MIN,
                                  .node = sim_node_add(sim, "source", 1)};
    for (int i = 0; i < SCRIPT_PARTITIONS; i++) {
        s->logs[i].leader = 1;
        s->logs[i].epoch = 100;
    }
    sim_node_start(s->node, boot, s);
}
