/* Sends this broker's changes to the controller, and retries each with the
 * same request id until its deadline. A successful call completes only after
 * this broker has applied its entry. Callbacks run at the end of an event
 * loop iteration, never inside the call. Runs on shard 0. */
#ifndef METADATA_MEMBER_CALL_H
#define METADATA_MEMBER_CALL_H

#include "metadata/change.h"
#include "metadata/metadata.h"

struct metadata;

/* A change in flight. It is sent to the controller and retried until its
 * deadline, and then waits to be applied locally. A user's change is queued
 * first if LIMIT_METADATA_CALLS are in flight. */
enum call_state {
    CALL_SENDING,
    CALL_PAUSED,
    CALL_APPLYING,
    CALL_DONE,
    CALL_QUEUED
};
struct call {
    struct call *prev, *next;
    struct metadata *m;
    struct metadata_call *user; /* NULL: the broker's own registration */
    /* The completion callback if `user` is NULL; otherwise NULL. */
    void (*done)(struct call *call);
    struct rpc_request *joiner; /* join.c: the joining broker's request */
    struct buffer body;
    /* The sequence number among this broker's changes. All parts of a split
     * change share one number. */
    uint64_t order;
    uint64_t begun_ms, deadline_ms;
    enum call_state state;
    node_id asked; /* the broker that got the change; -1: none */
    /* The change was sent at least once, so it may be in some leader's log. */
    bool sent;
    bool writes; /* the call changes something for a client */
    struct rpc_call rpc;
    struct env_timer timer;
    struct change_answer answer;
};

struct calls {
    struct call *list; /* in order of creation */
    int n;
    /* The calls that wait to enter `list`, sorted by `order`. All of them are
     * later than `entered_order`, the latest user's call that has entered. */
    struct call *queue;
    uint64_t entered_order;
    bool stopped; /* the broker is shutting down */
    uint64_t next_request, next_order;
};

/* Creates a call, and encodes `change` at once. `request` and `timeout_ms`
 * override the values in `change`. */
struct call *call_new(struct metadata *m, const struct change *change,
                      const struct uuid *request, uint32_t timeout_ms);
struct uuid call_request_id(struct metadata *m);
/* Submits a user's change unsplit, as one log entry, or rejects it. */
void call_whole(struct metadata *m, struct change *change, uint32_t timeout_ms,
                struct metadata_call *user);
void calls_free(struct metadata *m);
/* Whether the order of two changes can matter. */
bool changes_may_conflict(enum change_kind a, enum change_kind b);
/* Resends the waiting calls to the current controller after a leader change. */
void calls_kick(struct metadata *m);
/* Fails the changes of clients if this broker is out of service. */
void calls_tick(struct metadata *m);
void calls_applied(struct metadata *m);
/* Runs the callbacks of completed calls, at the end of the event loop
 * iteration. */
void calls_finish(struct metadata *m);
void call_drop(struct call *call);
/* Returns the next sequence number for ordering this broker's metadata
 * changes. */
uint64_t calls_next_order(struct calls *calls);
bool calls_are_full(const struct calls *calls);
bool calls_are_stopped(const struct calls *calls);
bool calls_are_empty(const struct calls *calls);
void calls_check(const struct metadata *m);

#endif
