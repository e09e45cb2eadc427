/* A Fetch request in progress. Private to the files that serve it:
 *
 *   fetch.c           takes the request through its states (fetch_state.h)
 *   fetch_lane.c      reads and waits, on the shards that own the partitions
 *   fetch_response.c  builds the response, and releases the records */
#ifndef NET_API_RECORDS_FETCH_CALL_H
#define NET_API_RECORDS_FETCH_CALL_H

#include "net/api/api.h"
#include "net/api/records/fetch_session.h"
#include "net/api/records/fetch_state.h"
#include "net/api/walk.h"
#include "net/usage/request_usage.h"
#include "schema/fetch.h"

struct fetch_call;

/* One partition of a request. */
struct fetch_part {
    struct fetch_call *call;
    struct fetch_part *next, *next_in_lane;
    struct partition_id id;
    struct wire_str topic; /* as the request or the session named it */
    struct uuid topic_id;
    struct fetch_response_partition out;
    struct partition_fetch fetch;
    struct fetch_session_part *known; /* valid while the call is the reader */
    struct fetch_watch *watch;        /* or NULL */
    bool starts_watch;                /* the watch was lent for this round */
    bool caught_up;    /* the read has left nothing; only with a watch */
    int64_t available; /* its share of the call's */
    node_id elsewhere; /* where the leader sends the consumer; -1 nowhere */
    struct partition_waiter waiter;
    enum kafka_error preset; /* decided without asking a partition */
    bool pinned;             /* fetch holds memory */
    struct fetch_lane *lane;
    int32_t lent; /* of the lane's budget, while it is read from a file */
};

/* The partitions of a request that one shard owns. While `task` runs, the lane
 * and its parts belong to that shard. */
struct fetch_lane {
    struct fetch_call *call;
    struct shard_task task;
    struct broker_shard *shard;
    struct fetch_part *parts, *last;
    struct fetch_part *next; /* to be read, or to begin waiting */
    int n_reading;
    int32_t budget; /* without what parts were lent that are being read */
    bool has_some;  /* a part has records */
    bool beginning; /* a part asks its partition; it may be answered at once */
    bool woken;     /* on the lane's shard: told home since waiting began */
    struct env_post wake_post;
    struct env_timer pause; /* on the lane's shard: reading goes on next turn */
};

struct fetch_call {
    struct request *rq;
    struct fetch_request in;
    struct fetch_state state;
    struct fetch_context context;
    bool by_rack;    /* the consumer may read from a replica in its rack */
    bool by_epoch;   /* or from any, if it names the leader epoch */
    bool other_rack; /* the consumer names a rack that is not this broker's */
    log_index rights_seen; /* version of the metadata that allowed it */

    /* The partitions, in the order of the response, and by shard. */
    struct fetch_part *parts, *last;
    int n_parts;
    struct fetch_lane *lanes;
    int n_lanes;
    int lanes_busy; /* above 0 only in FETCH_READING and FETCH_REGISTERING */
    /* The lookup for the last part that was taken from the session. */
    struct fetch_topic_lookup {
        const struct fetch_part *part; /* NULL: there is none to reuse */
        const struct image_topic *topic;
        enum kafka_error error;
    } lookup;

    /* Waiting. */
    _Atomic int64_t available; /* bytes that the next round would find */
    uint64_t deadline_ms;
    struct env_timer timer;   /* unused with FETCH_NO_WAIT */
    struct env_deferred wake; /* the only way out of FETCH_WAITING */

    /* The response. */
    struct fetch_response out;
    struct usage_traffic sent;
    struct api_walk walk;
    struct fetch_part *unanswered;
    int n_last_steps; /* of the walk, after those for the parts */
};

static inline bool fetch_same_topic(struct wire_str name, const struct uuid *id,
                                    struct wire_str other,
                                    const struct uuid *other_id)
{
    return name.n == other.n &&
           (name.n <= 0 || memcmp(name.p, other.p, (size_t)name.n) == 0) &&
           memcmp(id, other_id, sizeof *id) == 0;
}

/* The bytes that count for min_bytes. The empty batch that stands for roll
 * markers does not: KafkaJS ignores it, and would fetch again at once. */
static inline int32_t fetch_part_progress(const struct fetch_part *part)
{
    return part->fetch.only_markers ? 0 : part->fetch.bytes;
}

/* ---- fetch.c ------------------------------------------------------------- */
/* Ends the wait at the end of this event loop iteration. Runs on the request's
 * shard. */
void fetch_call_wake(struct fetch_call *call);

/* ---- fetch_lane.c -------------------------------------------------------- */
/* Appends the part to the lane of its partition's shard. */
void fetch_lane_add(struct fetch_part *part);
/* The tasks of a lane. The first ends the wait of all parts, and reads them.
 * The second makes the parts from lane->next on wait. */
void fetch_lane_read(struct shard_task *task);
void fetch_lane_register(struct shard_task *task);

/* ---- fetch_response.c ---------------------------------------------------- */
/* Responds with what the last round has read. */
void fetch_call_respond(struct fetch_call *call);
/* Releases what the last round has read. */
void fetch_call_release(struct fetch_call *call);
/* Returns the partitions to the session. `reported`: the response has them. */
void fetch_call_leave_session(struct fetch_call *call, bool reported);

#endif
