/* One request of the Kafka wire and its answer, blocking: for what the client
 * library does not speak. */
#ifndef TOOLS_CLIENT_WIRE_CALL_H
#define TOOLS_CLIENT_WIRE_CALL_H

#include <stdint.h>

#include "base/codec/codec.h"
#include "tools/client/channel.h"

#define WIRE_CALL_ANSWER_MAX (64 << 20)

/* A connection that serves several calls. Begins as {0}. */
struct wire_kept {
    struct channel *channel; /* NULL: none yet, or it broke */
    int fd;
};
void wire_kept_close(struct wire_kept *kept);

struct wire_call {
    const struct cli *cli; /* its -X says how to connect; NULL: in plain text */
    const char *addresses; /* "host:port,..." asked in turn until one answers */
    int timeout_ms;        /* for all of them together */
    int16_t api;
    int version;
    bool patient; /* once more all of them, until the time is over */
    /* Asked first, and left with the connection that answered; NULL: that is
     * closed. */
    struct wire_kept *kept;
    /* Unless NULL, the request is sent at most once, to a broker that has just
     * responded on the same connection. Set to true when it is sent. */
    bool *sent;
    int64_t end_ms; /* private */
};
/* Of several addresses, later calls try this one first. */
void wire_prefer(const char *address);
/* Sends `request` and decodes the answer into `response`, whose arrays are
 * taken from `arena` and whose text points into `*frame`: mem_free(*frame) is
 * the caller's, also after an error (NULL then). False: `why` is a phrase. */
bool wire_call(const struct wire_call *call, const void *request,
               struct arena *arena, void *response, void **frame, char *why,
               size_t why_size);
/* A socket whose time is over with `end_ms` (cli_now_ms), for a channel; -1:
 * `why` is a phrase. */
struct address;
int wire_connect(const struct address *address, int64_t end_ms, char *why,
                 size_t why_size);
/* The same over a channel that is open. */
bool wire_ask(struct channel *channel, int16_t api, int version,
              const void *request, struct arena *arena, void *response,
              void **frame, const char **why);

#endif
