/* Private to link/fetch.
 *
 *   fetcher --< upstream (a link) --< feed (a source broker) --< cursor
 *
 * Every local replica of a mirror has a cursor. On the leader, a Metadata
 * response attaches the cursor to the feed of the source's leader. Any error or
 * change detaches it, and the next attachment starts from the log's end again.
 *
 * Invariants:
 * - A response applies only to cursors that are still `requested`. Detaching
 *   clears that flag, so a late response changes nothing.
 * - A cursor is attached only when it has no operations in progress, and its
 *   log is committed. A faulted cursor is never attached.
 * - An attachment lasts for one connection, and copies nothing until it has
 *   compared its anchor.
 * - A cursor holds no pointer to its partition, which may close at any time. */
#ifndef LINK_FETCH_FETCHER_IMPL_H
#define LINK_FETCH_FETCHER_IMPL_H

#include "link/fetch/fetcher.h"
#include "link/limits.h"
#include "partition/mirror/mirror.h"

/* The request that an attached cursor needs next, most urgent first. */
enum cursor_step {
    STEP_RETENTION, /* read the source's compaction settings */
    /* Check that the source's log still contains the mirror's records. */
    STEP_VALIDATE,
    STEP_FIND_START, /* after OFFSET_OUT_OF_RANGE: read the log start */
    STEP_FIND_END,   /* then read the log end, to detect a truncation */
    STEP_FETCH
};

/* The state of a binary search for the anchor: the newest batch of the source
 * that the mirror should also have. */
struct anchor {
    int64_t low, high; /* the offsets [low, high) are left to search */
    int64_t middle;
    /* The offset to fetch: `middle`, or the end of the empty batches at
     * `middle`. */
    int64_t probe;
};

static inline bool anchor_is_pending(const struct anchor *anchor)
{
    return anchor->low < anchor->high;
}

/* A cursor's state while it fetches from one source broker. All zero while the
 * cursor is detached. */
struct attachment {
    struct feed *feed;
    enum cursor_step step;
    raft_term_t term;     /* the local partition's Raft term */
    int32_t leader_epoch; /* the source's leader epoch */
    /* The next offset to fetch; ahead of the log while copies are pending. */
    int64_t offset;
    int32_t last_epoch; /* epoch of the batch before `offset`, or -1 */
    int64_t log_start;  /* the highest log start that the source reported */
    bool requested;     /* the request in flight includes this cursor */
    bool responded;     /* a Fetch response has listed this partition */
    /* The offset to fetch is unknown until the local partition has finished the
     * cursor's pending copies and reads. */
    bool offset_unknown;
    /* Finds a batch that both logs should have. Nothing is copied until that
     * batch has been compared. */
    struct anchor anchor;
    bool in_session;
    int64_t session_offset;
    uint64_t progress_ms;
    struct cursor *prev, *next; /* in feed->cursors */
};

/* The source's offsets as last seen, and what the lag is derived from. */
struct sighting {
    int64_t start, end, last_stable; /* -1: never seen */
    uint64_t seen_ms;
    /* The mirror has everything that the source had at complete_ms. That time
     * advances to goal_ms when the mirror reaches `goal`. */
    uint64_t complete_ms, goal_ms;
    int64_t goal; /* the source's end offset at goal_ms; -1: none */
    /* If false, the lag is unknown: complete_ms is only the time at which this
     * broker became the leader. */
    bool measured;
};

/* The topic's settings on the source. */
struct source_cleanup {
    int64_t retention_ms; /* delete.retention.ms; -1: not reported */
    bool may_compact;
};

struct cursor {
    struct partition_id id;        /* the hash key in fetcher->cursors */
    struct partition_id source_id; /* the hash key in feed->by_source_id */
    char *topic;
    /* NULL once the cursor is removed; it is freed when its operations end. */
    struct upstream *upstream;
    bool wanted; /* the metadata says to fetch */
    bool leading;
    struct attachment at;
    struct sighting source;
    unsigned
        n_operations; /* copies and reads that the partition has not finished */
    uint64_t bytes;

    uint64_t lookup_ms; /* when to send the next Metadata request */
    bool in_lookup;
    uint64_t regressed_ms; /* when the source's epoch was first too low, or 0 */
    bool isolated; /* fetched alone, to find the cause of an oversized response
                    */
    uint64_t
        empty_ms; /* when the mirror last had none of the source's records */
    unsigned n_failures; /* consecutive failures */
    char *problem;       /* why the last attempt failed, or NULL */
    const char *notice;  /* a static warning text, or NULL */

    struct mirror_health health;
    raft_term_t health_term; /* the term in which `health` was loaded */
    char *fault_reason;
    /* A later period in which the source keeps the tombstones that the mirror
     * needs. Replaces health.window when the mirror reaches
     * next_window_offset. */
    struct mirror_window next_window;
    int64_t next_window_offset;
    /* When the copy into an empty mirror began; 0 once that copy has ended or
     * was paused. */
    uint64_t first_copy_ms;
    int64_t source_retention_ms; /* as last read, if has_source_retention */
    bool has_source_retention;
    /* The source's cleanup.policy included compaction at least once when it was
     * read. */
    bool saw_compaction;

    struct cursor *prev, *next; /* in upstream->cursors */
    UT_hash_handle hh, feed_hh;
};

/* One request to a source broker, and its response. Pending copies hold
 * references, because they point into the response. */
struct exchange {
    struct kafka_call call;
    unsigned references;
    enum cursor_step step;
    int32_t n_cursors;
    uint64_t sent_ms;
    int64_t sent_wall_ms;
};

struct feed {
    struct upstream *upstream;
    node_id node;
    struct cursor *cursors;            /* least recently served first */
    struct cursor *by_source_id;       /* the same cursors, as a uthash table */
    struct exchange *exchange;         /* the request in flight, or NULL */
    struct env_timer timer;            /* schedules the next request */
    int32_t session_id, session_epoch; /* KIP-227; epoch 0: a full request */
    /* The next Fetch must be a full request, as after a failure or after
     * partitions were added or removed. */
    bool session_stale;
    uint32_t quota_bytes; /* a smaller fetch size, under a quota; 0: none */
    /* When a quota began to empty every response; 0: the last response was not
     * emptied. */
    uint64_t withheld_ms;
    /* The id of the connection that carried the last response; 0 after a
     * failure. */
    uint64_t connection;
    struct feed *next;
};

struct upstream {
    struct broker_shard *shard;
    struct uuid link;
    struct kafka_client *client; /* NULL while nothing is to be fetched */
    struct cursor *cursors;
    struct feed *feeds;
    struct kafka_call lookup;
    bool looking_up;
    uint64_t rotated_ms; /* when lookups last changed to another broker */
    uint64_t log_window_ms;
    unsigned n_logged; /* warnings logged in the current window */
    bool logged_outage;
    struct fetcher *fetcher;
    struct upstream *next;
};

struct fetcher {
    struct broker_shard *shard;
    struct kafka_pool *pool;
    struct cursor *cursors; /* uthash */
    struct upstream *upstreams;
    struct env_timer timer;
    bool hurried; /* the timer is set to TICK_HURRIED_MS */
    uint64_t reconcile_ms;
    uint64_t links_version;
};

static inline uint64_t upstream_now(const struct upstream *u)
{
    return env_now_ms(u->shard->env);
}

static inline bool cursor_is_faulted(const struct cursor *c)
{
    return c->health.fault != MIRROR_FAULT_NONE;
}

/* fetcher.c */
void fetcher_hurry(struct fetcher *f);
struct cursor *fetcher_find(const struct fetcher *f,
                            const struct partition_id *id);
/* Finds a cursor by topic name and partition. Returns NULL if the link has
 * none. */
struct cursor *upstream_find(const struct upstream *u, struct wire_str topic,
                             int32_t partition);

/* cursor.c */
/* The cursor's partition, or NULL unless it is led here and is to be fetched at
 * this moment. */
struct partition *cursor_partition(const struct cursor *c);
void cursor_attach(struct cursor *c, struct partition *p, node_id leader,
                   int32_t leader_epoch);
void cursor_detach(struct cursor *c);
/* Detaches the cursor, and tries again after a backoff. */
void cursor_retry(struct cursor *c, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void cursor_retry_error(struct cursor *c, int16_t error);
void cursor_clear_problem(struct cursor *c);
void cursor_warn(struct cursor *c, const char *event, const char *reason);
void cursor_free_if_unused(struct cursor *c);

/* health.c */
/* Detaches the cursor until the fault is resolved. `cause` may be NULL. */
void cursor_fault(struct cursor *c, enum mirror_fault fault, int64_t offset,
                  const char *cause);
/* Applies the topic's pause state to c->health. On the leader of a mirror that
 * is being copied, also loads the partition's stored mirror_health in a new
 * term, and stores c->health in the partition if it has changed. */
void health_update(struct cursor *c);
/* Records in c->health how recently the mirror was up to date with the source.
 * Call it after the response to `x` has confirmed the source's offsets in
 * c->source. */
void health_observe(struct cursor *c, const struct exchange *x);
void health_note_uncompared(struct cursor *c);
/* A warning about the mirror that does not stop the copying, or NULL. */
const char *health_notice(const struct mirror_health *h);
/* Applies the source's cleanup settings from the response to `x`. */
void health_apply_cleanup(struct cursor *c, const struct exchange *x,
                          struct source_cleanup source);
/* Whether an attached cursor must keep reading the source's cleanup
 * settings. */
bool health_watches_cleanup(const struct cursor *c);
/* Decides whether the records that have just arrived may be copied despite gaps
 * in their offsets. */
enum copy_gaps health_check_gaps(struct cursor *c, bool has_gaps);

/* lookup.c: looks up the source's leaders. Returns true if a cursor waits to be
 * attached. */
bool lookup_run(struct upstream *u);

/* feed.c */
struct feed *feed_of(struct upstream *u, node_id node);
/* The feed must have no cursors, and no request pending in the client. */
void feed_free(struct feed *feed);
void feed_wake(struct feed *feed);
/* Returns `c` if the feed's response applies to that cursor, and otherwise
 * NULL. A cursor can be claimed only once per response. */
struct cursor *feed_claim(const struct feed *feed, struct cursor *c);
void exchange_unref(struct exchange *x);

/* position.c: the requests of the steps before STEP_FETCH. */
void position_build(struct feed *feed, struct exchange *x);
void position_apply(struct feed *feed, const struct exchange *x);

/* session.c: Fetch requests. session_apply returns the delay before the next
 * Fetch. */
void session_build(struct feed *feed, struct exchange *x);
uint64_t session_apply(struct feed *feed, struct exchange *x);

/* records.c: handles one partition of a Fetch response. Returns true if the
 * cursor advanced. */
struct fetch_response_partition;
bool records_apply(struct cursor *c, struct exchange *x,
                   const struct fetch_response_partition *r);

/* anchor.c */
struct anchor anchor_begin(const struct partition *p);
/* Excludes the offsets below `offset` from the search. `offset` must be beyond
 * anchor->probe. */
void anchor_skip_to(struct anchor *anchor, int64_t offset);
/* Compares the fetched batch with the mirror's batch. `r` must have no
 * error. */
void anchor_compare(struct cursor *c, const struct fetch_response_partition *r);

/* status.c: records that the source's offsets are current, and the mirror has
 * reached `end`. */
void sighting_confirm(struct sighting *s, int64_t end, uint64_t now_ms);
/* The lag to assume on a new leader, which does not know how far its
 * predecessor was behind: the age of the newest record. 0 once the lag has been
 * measured. */
int64_t cursor_inherited_lag_ms(const struct cursor *c);

#endif
