/* A connection to one broker with several Produce requests in flight.
 *
 * Only opening blocks. At most one request is partly sent, and in plaintext its
 * batches are not copied. Responses arrive in order. Main thread only. */
#ifndef TOOLS_COMMANDS_BENCH_PIPELINE_H
#define TOOLS_COMMANDS_BENCH_PIPELINE_H

#include "schema/produce.h"
#include "tools/client/request.h"

/* A zeroed struct is a closed pipeline. */
struct pipeline {
    struct pipeline_stream *stream;
    /* The numbers of requests and responses so far, which are also the next
     * correlation ids to send and to receive. */
    uint32_t requests, responses;
    bool broken; /* the caller must close the pipeline */
};

/* Connects and authenticates. On failure, see client_why. */
bool pipeline_open(struct pipeline *p, const struct cli *cli,
                   const char *address, int timeout_ms);
void pipeline_close(struct pipeline *p);
bool pipeline_is_open(const struct pipeline *p);
/* Waits for an I/O event on any pipeline, at most until `until_ns`. */
void pipeline_wait(int64_t until_ns);

/* Whether the connection works and the last request is completely sent. */
bool pipeline_is_ready(const struct pipeline *p);
/* The pipeline must be ready. The request's records must stay valid until they
 * are completely sent. */
void pipeline_send(struct pipeline *p, const struct produce_request *request);
/* Returns false if no complete response has arrived. */
bool pipeline_receive(struct pipeline *p, struct arena *arena,
                      struct produce_response *out);

#endif
