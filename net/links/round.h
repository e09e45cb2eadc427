/* Runs one round of work for a cluster link: a list of stages that call the
 * source, this cluster's brokers and the controller.
 *
 * Invariants:
 * - A stage begins when all calls of the previous one have completed.
 * - The event loop runs between steps, so a pointer into the image is valid
 *   for one step only.
 * - Nothing is retried. After a call to a source broker fails, the round's
 *   other calls to that broker fail without being sent.
 *
 * Thread: shard 0's. */
#ifndef NET_LINKS_ROUND_H
#define NET_LINKS_ROUND_H

#include "broker/shard/shard.h"
#include "client/client.h"
#include "net/route/session.h"

#define ROUND_CHANGE_TIMEOUT_MS 30000

struct round;
/* Does the next step of a stage. Returns false when the stage is finished. */
typedef bool (*round_stage)(struct round *round);

struct round_call {
    struct round *round;
    /* Called once, unless the round ends first. The call is then freed. */
    void (*done)(struct round_call *call);
    void *item; /* `item` and `n_items` are for the caller's use */
    int n_items;
    struct arena arena; /* holds the request, and a local response */
    bool keep;          /* the response stays valid until the round ends */

    const void *response; /* NULL after a failure, or for a metadata change */
    const char *why;      /* why the call failed, or NULL */
    struct kafka_call source;
    struct metadata_call change;

    /* private */
    enum { CALL_QUEUED, CALL_SOURCE, CALL_LOCAL, CALL_CHANGE, CALL_WORK } state;
    struct route_call local;
    struct round_call **list, *prev, *next;
};

/* Starts zeroed; the owner sets the first group of fields. */
struct round {
    struct broker_shard *shard;
    const round_stage *stages; /* ends with NULL */
    void (*done)(struct round *round);
    /* The client for the source; NULL if no stage needs one. *source is freed
     * and set to NULL if the round ends with a call in flight. */
    struct kafka_client **source;
    /* Receives the metadata changes that are still in flight when the round
     * ends, since they cannot be cancelled. */
    struct round_call **orphans;

    struct arena arena; /* freed by the round's owner */
    int cursor;         /* for the stage's use; 0 when a stage begins */
    int work;           /* a long step adds 1 for every few microseconds */
    bool finished;      /* set to skip the remaining stages */

    /* private */
    bool stage_done;
    struct round_call *calls, *kept;
    int n_calls;
    struct failed_broker *failed;
    struct route_session *session;
    struct env_timer timer;
};

/* `done` is called later, and may free the round. */
void round_begin(struct round *round);
/* Ends the round without calling `done`. Must not be called from the round's
 * own steps or callbacks. */
void round_cancel(struct round *round);
void round_free_orphans(struct round_call **orphans);

/* Creates a call, which must then be passed to round_send_source,
 * round_send_local, round_change or round_begin_work. */
struct round_call *round_call_new(struct round *round,
                                  void (*done)(struct round_call *call),
                                  void *item);
/* The request must live as long as the call. */
void round_send_source(struct round_call *call, node_id node, int16_t api,
                       int8_t min_version, int8_t max_version,
                       const void *request);
/* Sends a request within this cluster, with all permissions. With node -1, the
 * request is routed to its leaders or coordinators. */
void round_send_local(struct round_call *call, node_id node, int16_t api,
                      int16_t version, const void *request);
/* Returns a metadata_call to pass to a function of metadata.h, with at most
 * LIMIT_METADATA_PART items. The stage's next step waits for the change. */
struct metadata_call *round_change(struct round_call *call);
/* Makes the round wait for a job that the caller runs. If the round ends first,
 * the call is freed, and must not be passed to round_end_work. */
void round_begin_work(struct round_call *call);
void round_end_work(struct round_call *call);
/* Call from `done`. Returns why an item of the change failed, or NULL. */
const char *round_change_error(const struct round_call *call, int item);

#endif
