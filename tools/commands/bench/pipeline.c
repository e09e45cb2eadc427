#include "tools/commands/bench/pipeline.h"

#include <signal.h>
#include <sys/param.h>
#include <time.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/mem.h"
#include "schema/api_versions.h"
#include "schema/header.h"
#include "tools/client/connect.h"
#include "tools/client/loop.h"
#include "tools/client/request.h"
#include "tools/commands/bench/bench.h"

#define PRODUCE_VERSION 7 /* Kafka 2.1 and later */
#define LENGTH_BYTES 4
#define READ_BYTES 65536

struct pipeline_stream {
    struct env_stream *socket;
    struct env_write write;
    struct wire_writer request;
    struct iovec *pieces;
    int n_pieces, next_piece;
    bool writing, ended;
    uint8_t *input;
    size_t start, end; /* the bounds of the unread input */
};

static void write_more(struct env_write *write, enum err status)
{
    struct pipeline_stream *s = write->arg;
    int n = MIN(s->n_pieces - s->next_piece, ENV_IOV_MAX);
    s->ended |= status != ERR_OK;
    s->writing = n > 0 && !s->ended;
    if (s->writing) {
        env_stream_write(s->socket, write, s->pieces + s->next_piece, n);
        s->next_piece += n;
    } else {
        env_uv_stop(loop_env());
    }
}

static struct iovec on_alloc(struct env_stream *socket)
{
    struct pipeline_stream *s = env_stream_arg(socket);
    if (s->start > 0) {
        s->end -= s->start;
        memmove(s->input, s->input + s->start, s->end);
        s->start = 0;
    }
    s->input = mem_realloc(s->input, s->end + READ_BYTES);
    return (struct iovec){s->input + s->end, s->ended ? 0 : READ_BYTES};
}

static void on_read(struct env_stream *socket, size_t size, enum err status)
{
    struct pipeline_stream *s = env_stream_arg(socket);
    s->end += size;
    s->ended |= status != ERR_OK || s->end > LIMIT_COMMAND_RESPONSE;
    env_uv_stop(loop_env());
}

static void on_closed(struct env_stream *socket)
{
    struct pipeline_stream *s = env_stream_arg(socket);
    wire_writer_free(&s->request);
    mem_free(s->pieces);
    mem_free(s->input);
    mem_free(s);
}

bool pipeline_open(struct pipeline *p, const struct cli *cli,
                   const char *address, int timeout_ms)
{
    static const struct env_stream_ops ops = {
        .alloc = on_alloc, .read = on_read, .closed = on_closed};
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_API_VERSIONS,
                                        .session = true};
    const struct api_versions_request in = {0};
    struct api_versions_response out;
    struct arena arena = {0};
    char key[LIMIT_ADDRESS];
    struct pipeline_stream *s = mem_zalloc(sizeof *s);
    signal(SIGPIPE, SIG_IGN);
    client_normalize(address, key);
    if (client_request(&call, &in, &arena, &out)) {
        s->socket = kafka_session_detach(client_connect(cli), key, &ops, s);
    }
    arena_free(&arena);
    if (s->socket == NULL) {
        mem_free(s);
        return false;
    }
    p->stream = s;
    return true;
}

void pipeline_close(struct pipeline *p)
{
    if (pipeline_is_open(p)) {
        p->stream->ended = true;
        env_stream_close(p->stream->socket);
    }
    *p = (struct pipeline){0};
}

bool pipeline_is_open(const struct pipeline *p)
{
    return p->stream != NULL;
}

bool pipeline_is_ready(const struct pipeline *p)
{
    return pipeline_is_open(p) && !p->stream->ended && !p->stream->writing;
}

static void on_due(int signo)
{
    (void)signo;
    env_uv_stop(loop_env()); /* signal-safe: only writes to an eventfd */
}

/* Uses a POSIX timer. The event loop's timers have millisecond resolution,
 * which would add to the measured latency. */
void pipeline_wait(int64_t until_ns)
{
    static timer_t timer;
    static bool created;
    struct env *env = loop_env();
    if (!created) {
        struct sigevent event = {.sigev_notify = SIGEV_SIGNAL,
                                 .sigev_signo = SIGRTMIN};
        const struct sigaction action = {.sa_handler = on_due,
                                         .sa_flags = SA_RESTART};
        created = sigaction(SIGRTMIN, &action, NULL) == 0 &&
                  timer_create(CLOCK_MONOTONIC, &event, &timer) == 0;
        ASSERT(created);
    }
    int64_t left_ns = until_ns - bench_now_ns();
    const struct itimerspec due = {
        .it_value.tv_nsec = MAX(1, MIN(left_ns, BENCH_SECOND_NS / 10))};
    timer_settime(timer, 0, &due, NULL);
    env_uv_run(env);
}

void pipeline_send(struct pipeline *p, const struct produce_request *request)
{
    const struct codec_api *api = codec_api_find(API_PRODUCE);
    const struct request_header header = {
        .request_api_key = API_PRODUCE,
        .request_api_version = PRODUCE_VERSION,
        .correlation_id = (int32_t)p->requests++,
        .client_id = WIRE_STR("flotilla")};
    struct pipeline_stream *s = p->stream;
    struct wire_writer *w = &s->request;
    wire_writer_free(w);
    wire_writer_init(w, 256);
    wire_write_i32(w, 0);
    request_header_encode(w, &header,
                          codec_request_header(api, PRODUCE_VERSION));
    codec_encode(api->request, w, request, PRODUCE_VERSION);
    wire_patch_i32(w, 0, (int32_t)w->size - LENGTH_BYTES);
    int max = 2 * w->n_refs + 1;
    s->pieces = mem_realloc(s->pieces, (size_t)max * sizeof *s->pieces);
    s->n_pieces = wire_writer_iov(w, s->pieces, max);
    s->next_piece = 0;
    s->write = (struct env_write){.cb = write_more, .arg = s};
    write_more(&s->write, ERR_OK);
}

bool pipeline_receive(struct pipeline *p, struct arena *arena,
                      struct produce_response *out)
{
    struct pipeline_stream *s = p->stream;
    size_t have = s->end - s->start;
    size_t size = have < LENGTH_BYTES ? 0 : get_u32(s->input + s->start);
    bool unrequested = have > 0 && p->responses == p->requests;
    if (have < LENGTH_BYTES + size || unrequested) {
        p->broken = s->ended || unrequested;
        return false;
    }
    struct wire_reader r;
    wire_reader_init(&r, s->input + s->start + LENGTH_BYTES, size);
    s->start += LENGTH_BYTES + size;
    uint32_t correlation_id = (uint32_t)wire_read_i32(&r);
    produce_response_decode(&r, PRODUCE_VERSION, arena, out);
    p->broken = r.err != ERR_OK || correlation_id != p->responses++;
    return !p->broken;
}
