/* A connection to one broker with several Produce requests in flight.
 *
 * Only opening blocks. At most one request is partly sent, and in plaintext its
 * batches are not copied. Responses arrive in order. Main thread only. */
#ifndef TOOLS_COMMANDS_BENCH_PIPELINE_H
#define TOOLS_COMMANDS_BENCH_PIPELINE_H

#include <poll.h>

#include "schema/produce.h"
#include "tools/client/wire_call.h"

/* Starts as all zero, which is closed. */
struct pipeline {
    struct wire_kept connection;
    uint32_t requests, responses; /* so far; also the next correlation ids */
    bool broken;                  /* the caller must close it */
    /* private */
    struct wire_writer request;
    struct iovec *pieces;
    int n_pieces, next_piece;
    uint8_t *input;
    size_t input_start, input_end, input_capacity;
};

/* Connects and authenticates. On failure, `why` is a phrase. */
bool pipeline_open(struct pipeline *p, const struct cli *cli,
                   const char *address, int timeout_ms, char *why,
                   size_t why_size);
void pipeline_close(struct pipeline *p);
bool pipeline_is_open(const struct pipeline *p);
struct pollfd pipeline_pollfd(const struct pipeline *p);

/* Whether the connection works and the last request is completely sent. */
bool pipeline_is_ready(const struct pipeline *p);
/* The pipeline must be ready. The request's records must outlive it. */
void pipeline_send(struct pipeline *p, const struct produce_request *request);
/* Continues to send the last request. */
void pipeline_flush(struct pipeline *p);
/* Returns false if no complete response has arrived. */
bool pipeline_receive(struct pipeline *p, struct arena *arena,
                      struct produce_response *out);

#endif
