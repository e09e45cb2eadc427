#include "tools/commands/bench/pipeline.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "base/codec/be.h"
#include "base/mem.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/header.h"

#define PRODUCE_VERSION 7 /* Kafka 2.1 and later */
#define LENGTH_BYTES 4
#define READ_BYTES 65536

bool pipeline_open(struct pipeline *p, const struct cli *cli,
                   const char *address, int timeout_ms, char *why,
                   size_t why_size)
{
    const struct wire_call call = {.cli = cli,
                                   .addresses = address,
                                   .timeout_ms = timeout_ms,
                                   .api = API_API_VERSIONS,
                                   .kept = &p->connection};
    const struct api_versions_request in = {0};
    struct api_versions_response out;
    struct arena arena;
    void *frame;
    arena_init(&arena, WIRE_CALL_ANSWER_MAX);
    bool ok = wire_call(&call, &in, &arena, &out, &frame, why, why_size);
    mem_free(frame);
    arena_free(&arena);
    if (ok) {
        const int on = 1;
        setsockopt(p->connection.fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    }
    return ok;
}

void pipeline_close(struct pipeline *p)
{
    wire_kept_close(&p->connection);
    wire_writer_free(&p->request);
    mem_free(p->pieces);
    mem_free(p->input);
    *p = (struct pipeline){0};
}

bool pipeline_is_open(const struct pipeline *p)
{
    return p->connection.channel != NULL;
}

bool pipeline_is_ready(const struct pipeline *p)
{
    return pipeline_is_open(p) && !p->broken && p->next_piece == p->n_pieces &&
           !channel_has_unsent(p->connection.channel);
}

struct pollfd pipeline_pollfd(const struct pipeline *p)
{
    return (struct pollfd){
        .fd = pipeline_is_open(p) ? p->connection.fd : -1,
        .events = pipeline_is_ready(p) ? POLLIN : POLLIN | POLLOUT};
}

void pipeline_flush(struct pipeline *p)
{
    ssize_t sent =
        channel_try_send(p->connection.channel, p->pieces + p->next_piece,
                         p->n_pieces - p->next_piece);
    if (sent < 0) {
        p->broken = true;
        return;
    }
    for (size_t left = (size_t)sent; p->next_piece < p->n_pieces;
         p->next_piece++) {
        struct iovec *piece = &p->pieces[p->next_piece];
        if (left < piece->iov_len) {
            piece->iov_base = (char *)piece->iov_base + left;
            piece->iov_len -= left;
            return;
        }
        left -= piece->iov_len;
    }
}

void pipeline_send(struct pipeline *p, const struct produce_request *request)
{
    const struct codec_api *api = codec_api_find(API_PRODUCE);
    const struct request_header header = {
        .request_api_key = API_PRODUCE,
        .request_api_version = PRODUCE_VERSION,
        .correlation_id = (int32_t)p->requests++,
        .client_id = WIRE_STR("flotilla")};
    struct wire_writer *w = &p->request;
    wire_writer_free(w);
    wire_writer_init(w, 256);
    wire_write_i32(w, 0);
    request_header_encode(w, &header,
                          codec_request_header(api, PRODUCE_VERSION));
    codec_encode(api->request, w, request, PRODUCE_VERSION);
    wire_patch_i32(w, 0, (int32_t)w->size - LENGTH_BYTES);
    int max = 2 * w->n_refs + 1;
    p->pieces = mem_realloc(p->pieces, (size_t)max * sizeof *p->pieces);
    p->n_pieces = wire_writer_iov(w, p->pieces, max);
    p->next_piece = 0;
    pipeline_flush(p);
}

/* Reads until `size` bytes are buffered. False: they have not arrived. */
static bool fill(struct pipeline *p, size_t size)
{
    while (!p->broken && p->input_end - p->input_start < size) {
        if (p->input_capacity < size) {
            p->input_capacity = size + READ_BYTES;
            p->input = mem_realloc(p->input, p->input_capacity);
        }
        p->input_end -= p->input_start;
        memmove(p->input, p->input + p->input_start, p->input_end);
        p->input_start = 0;
        ssize_t n =
            channel_try_receive(p->connection.channel, p->input + p->input_end,
                                p->input_capacity - p->input_end);
        if (n <= 0) {
            p->broken = n < 0;
            return false;
        }
        p->input_end += (size_t)n;
    }
    return !p->broken;
}

bool pipeline_receive(struct pipeline *p, struct arena *arena,
                      struct produce_response *out)
{
    if (!fill(p, LENGTH_BYTES)) {
        return false;
    }
    size_t size = get_u32(p->input + p->input_start);
    p->broken = size > WIRE_CALL_ANSWER_MAX || p->responses == p->requests;
    if (!fill(p, LENGTH_BYTES + size)) {
        return false;
    }
    struct wire_reader r;
    wire_reader_init(&r, p->input + p->input_start + LENGTH_BYTES, size);
    p->input_start += LENGTH_BYTES + size;
    uint32_t correlation_id = (uint32_t)wire_read_i32(&r);
    produce_response_decode(&r, PRODUCE_VERSION, arena, out);
    p->broken = r.err != ERR_OK || correlation_id != p->responses++;
    return !p->broken;
}
