/* Runs a preview (net/preview/preview.h) for a request, on the request's shard.
 * Its queries go through an in-process session. Later requests on the
 * connection wait for it. */
#ifndef NET_API_PREVIEW_PREVIEW_CALL_H
#define NET_API_PREVIEW_PREVIEW_CALL_H

#include "net/api/walk.h"
#include "net/preview/preview.h"
#include "net/route/session.h"

struct preview_call {
    struct api_walk walk;
    struct preview_changes_request in;
    /* It runs as the broker, and so sees everything. Its result must not reach
     * the client, and it continues briefly after the client is gone. */
    bool internal;
    /* Called for each change before any is validated. May be NULL. */
    void (*check)(struct preview_call *call,
                  const struct preview_changes_request_change *change,
                  struct preview_changes_response_result *result);
    /* Unless `internal`, the response is partial if the client is gone. */
    void (*done)(struct preview_call *call,
                 struct preview_changes_response *response);

    /* Private. */
    struct preview *preview;
    struct route_session *session;
    struct route_call query;
    struct env_timer timeout;
    uint64_t deadline_ms;
    int n_prepared;
    bool admitted; /* it counts in the shard's n_previews */
};

/* `call` lives as long as the request, and is its handler_data until `done`.
 * `done` may be called at once. */
void preview_call_begin(struct request *rq, struct preview_call *call);

#endif
