/* What the parts of the service share. All of it belongs to shard 0, except for
 * `loaded`, `published_topic` and `views`.
 *
 * Each part has a step function that starts whatever the part can do now. An
 * event changes state and calls registry_wake, which runs all of them. */
#ifndef REGISTRY_SERVICE_SERVICE_IMPL_H
#define REGISTRY_SERVICE_SERVICE_IMPL_H

#include <stdatomic.h>

#include "broker/shard/shard.h"
#include "partition/record/batch.h"
#include "registry/service/exchange.h"
#include "registry/service/service.h"

#define REGISTRY_RETRY_MS 100
/* For a request that waits only for a majority. */
#define REGISTRY_REQUEST_MS 3000

/* A call, from its submission to its `done`. */
struct pending {
    struct pending *prev, *next;
    struct env_post post;
    struct registry *registry;
    struct env *caller;
    struct registry_call *call;
    const struct registry_write *write; /* NULL: a sync */
    uint64_t deadline_ms;
    uint64_t round; /* the first round of log_end.c that began after it came */
    int64_t end;    /* what that round has found; -1 until then */
    bool sent;      /* a batch of it may be in the log */
    struct registry_reservation reserved; /* void after a reload */
    /* The results, and their memory. */
    struct arena arena;
    struct registry_decision decision;
    const struct registry_state *state;
};

/* follower.c */
struct follower {
    struct uuid topic; /* zero: it does not exist */
    struct uuid lineage;
    uint64_t reloads;             /* how often the state was dropped */
    struct registry_state *state; /* NULL while a worker applies records */
    /* Once the registry is loaded, of all records before `next`. */
    const struct registry_state *snapshot;
    int64_t next;
    int32_t last_epoch;    /* of the batch before `next`, or -1 */
    bool polling;          /* the fetch waits for new records */
    bool seeks_start;      /* the next request is for the log start offset */
    int64_t known_end;     /* from other requests than fetches */
    uint64_t known_end_ms; /* since when it exceeds `next` */
    struct exchange fetch;
};

/* log_end.c */
struct log_end {
    uint64_t round; /* the last one that began */
    bool wanted;    /* a call waits for a later round */
    bool syncing;   /* `sync` is in flight */
    struct metadata_call sync;
    struct exchange list;
};

/* writer.c */
struct writer {
    enum { WRITER_IDLE, WRITER_DECIDING, WRITER_APPENDING } phase;
    /* What the decision of the first queued write rests on. */
    const struct registry_state *snapshot;
    struct uuid lineage;
    uint64_t reloads;
    int64_t offset;
    unsigned level; /* the cluster's feature level */
    /* The decision as a batch. */
    int64_t wall_ms;
    struct batch_builder builder;
    struct wire_records batch;
    /* What the log is known to hold at `offset`. */
    enum { OUTCOME_UNKNOWN, OUTCOME_COMMITTED, OUTCOME_CONFLICT } outcome;
    uint64_t began_ms;
    unsigned streak; /* batches since the last pause */
    bool creating;   /* `create` is in flight */
    struct metadata_call create;
    struct registry_cache *cache;
    struct env_work work;
    struct exchange produce;
};

/* Passes snapshots to one shard without a lock or a message. */
struct view {
    _Atomic(const struct registry_state *) offered; /* NULL: nothing newer */
    const struct registry_state *taken;             /* the shard's own */
};

struct registry {
    struct broker_shard *shard;
    int64_t bytes_max; /* schema.registry.max.bytes */
    const char *topic_name;
    struct pending *syncs, *writes; /* oldest first */
    unsigned n_calls;
    struct follower follower;
    struct log_end log_end;
    struct writer writer;
    char problem[128]; /* why the last request failed */
    struct registry_status counters;
    struct env_deferred step;
    struct env_timer tick;
    unsigned n_works; /* on worker threads */
    bool closing;
    void (*closed)(void *arg); /* NULL unless it is yet to be called */
    void *closed_arg;
    atomic_bool loaded;
    _Atomic uint64_t published_topic; /* a part of the snapshots' topic id */
    struct view *views;               /* by shard */
};

/* service.c */
void registry_wake(struct registry *r);
/* Offers the follower's snapshot to all shards. */
void registry_publish(struct registry *r);
/* Whether the state has all that was committed before the call came. */
bool pending_is_caught_up(const struct pending *p);
/* Ends a call with its decision, if any, and the current state. */
void pending_finish(struct pending *p);
void pending_fail(struct pending *p, enum registry_code code,
                  const char *format, ...)
    __attribute__((format(printf, 3, 4)));

void follower_init(struct registry *r);
void follower_free(struct follower *f);
/* Drops the state if the metadata has another topic or lineage by now. */
void follower_check_topic(struct registry *r);
void follower_step(struct registry *r);
/* The log has committed records up to this offset. */
void follower_expect(struct registry *r, int64_t end);

void log_end_init(struct registry *r);
void log_end_request(struct pending *p);
/* Forgets every call's end, which was that of another log. */
void log_end_restart(struct registry *r);
void log_end_step(struct registry *r);

void writer_init(struct registry *r);
void writer_free(struct writer *w);
void writer_step(struct registry *r);
/* The follower has read this batch, the first of a fetch. */
void writer_observe(struct registry *r, const uint8_t *batch, size_t size);
/* Stops working on the first queued write, so that it can be failed. Returns
 * false while a worker uses it. */
bool writer_abandon(struct registry *r);

#endif
