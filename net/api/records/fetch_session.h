/* Fetch sessions (KIP-227): a consumer names its partitions once, then only
 * what changes; the broker answers only what is new. Each shard keeps those of
 * its own connections: who comes back on a connection of another shard is told
 * that the session is not known and begins a new one, as after a restart.
 *
 * Bounded: by slots (this shard's part of max.incremental.fetch.session.cache
 * .slots) and by partitions. Where there is no room, a new session takes the
 * place of one that was not used for two minutes, or, of those that are that
 * old, of the smallest if that is smaller; else the client gets none and goes
 * on without, which the protocol allows. A session that is unused for five
 * minutes is closed. Source: KIP-227, KIP-516.
 *
 * A request reads only the session's ready partitions. The others are idle: the
 * client has their latest state, and a watch (fetch_watch.h) makes them ready
 * when they change.
 *
 * Some clients, such as librdkafka, never open a session. Their connection gets
 * an implicit one, which holds the partitions of its last request. The client
 * cannot tell, because responses still list every partition. */
#ifndef NET_API_RECORDS_FETCH_SESSION_H
#define NET_API_RECORDS_FETCH_SESSION_H

#include "base/env/env.h"
#include "base/hash.h"
#include "base/kafka_error.h"
#include "base/codec/wire.h"
#include "net/api/records/fetch_watch.h"
#include "schema/fetch.h"

#define FETCH_SESSION_NONE 0
#define FETCH_EPOCH_NONE (-1) /* no session, or the end of one */
#define FETCH_EPOCH_FIRST 0   /* begin one */

struct fetch_part;

/* A partition of a session. It is ready, taken by a request, or idle. */
struct fetch_session_part {
    struct fetch_session *session;
    struct fetch_session_part *prev, *next; /* ready if `prev` is set */
    struct fetch_part *taken;
    struct fetch_watch *watch; /* may be NULL unless it is idle */
    /* Its place in the order of reading. In an implicit session, that is its
     * position in the request. */
    uint64_t order;
    int32_t named_epoch; /* implicit sessions: when a request last named it */
    /* as the client last said */
    struct fetch_request_partition in;
    /* as it was last told; -1: not yet, or with an error */
    int64_t high_watermark, last_stable, log_start;
    struct uuid topic_id;  /* sessions with ids */
    struct wire_str topic; /* sessions with names; behind the key */
    UT_hash_handle hh;     /* in the order in which they are served */
    size_t key_size;
    uint8_t key[]; /* partition, then id or name */
};

/* What the results of reads depend on, besides the partitions. */
struct fetch_conditions {
    log_index metadata; /* topics and ACLs */
    uint64_t connection;
    int8_t isolation;
    bool by_rack;
};

struct fetch_session {
    int32_t id, epoch; /* epoch: that of the next request */
    bool with_ids;
    bool cached; /* false: closed or evicted, a request still uses it */
    uint32_t refs;
    uint64_t created_ms, used_ms;
    struct fetch_session_part *parts, *ready;
    uint64_t next_order;
    bool implicit;
    uint64_t connection; /* of an implicit session */
    /* The request that may take partitions, and the one that may use watches.
     * They differ while a superseded request is still in progress. */
    struct fetch_context *reader, *watcher;
    struct fetch_watch *retired; /* to be dropped when `watcher` ends */
    /* When all partitions were last made ready. */
    struct fetch_conditions conditions;
    uint64_t refreshed_ms;
    size_t size; /* as of its beginning: what eviction goes by */
    struct fetch_sessions *cache;
    UT_hash_handle hh; /* longest unused first */
};

struct fetch_sessions;
/* At most `slots_max` sessions in all the caches that share the counter
 * `n_slots`, and `parts_max` partitions in this cache. */
struct fetch_sessions *fetch_sessions_new(struct env *env, atomic_uint *n_slots,
                                          uint32_t slots_max, size_t parts_max);
/* Closes all sessions once no request is left. Calls `cb`, possibly at once,
 * when their watches have returned from the other shards. */
void fetch_sessions_close(struct fetch_sessions *cache, void (*cb)(void *arg),
                          void *arg);
void fetch_sessions_free(struct fetch_sessions *cache);
/* Counts the partitions that fetches read, and returns the total. */
uint64_t fetch_sessions_add_reads(struct fetch_sessions *cache, uint64_t n);
uint32_t fetch_sessions_count(const struct fetch_sessions *cache);

/* What a request is about. */
enum fetch_kind {
    FETCH_PLAIN,       /* no session: answer all it names */
    FETCH_FULL,        /* the same, and begin a session with it */
    FETCH_INCREMENTAL, /* answer what is new of the session's partitions */
    FETCH_IMPLICIT,    /* as FETCH_PLAIN, with the connection's session */
    FETCH_REFUSED      /* answer the error alone */
};
struct fetch_context {
    enum fetch_kind kind;
    enum kafka_error error;
    struct fetch_session *session; /* FETCH_INCREMENTAL: with a reference */
    int32_t epoch; /* the session's, unless another request used it */
    /* Set by the caller: a partition has become ready. May be NULL. */
    void (*on_ready)(void *arg);
    void *arg;
};
/* Finds out, closes what the request closes, and brings the session up to date
 * with what it says. Ends with fetch_context_end. */
void fetch_context_begin(struct fetch_sessions *cache,
                         const struct fetch_request *in, int16_t version,
                         struct fetch_context *out);
/* The session's new partitions, before FETCH_FULL is answered: the id to
 * answer, or FETCH_SESSION_NONE. The caller then tells it what was answered by
 * fetch_session_told for each. The session has a reference in `ctx`. */
int32_t fetch_context_open(struct fetch_sessions *cache,
                           const struct fetch_request *in, int16_t version,
                           struct fetch_context *ctx);
/* Turns a FETCH_PLAIN context into FETCH_IMPLICIT, if that is worthwhile and
 * there is memory for it. */
void fetch_context_imply(struct fetch_sessions *cache,
                         const struct fetch_request *in, int16_t version,
                         uint64_t connection, struct fetch_context *ctx);
void fetch_context_end(struct fetch_context *ctx);

/* Whether the request reads a session that no other request has used since.
 * The functions below require that. */
bool fetch_context_is_reader(const struct fetch_context *ctx);
/* Makes the idle partitions ready if the conditions have changed, or if that
 * was last done `max_age_ms` ago or earlier. */
void fetch_context_refresh(struct fetch_context *ctx,
                           const struct fetch_conditions *now,
                           uint64_t max_age_ms);
/* Calls `take` for each ready partition, in the order of reading. */
void fetch_context_take(
    struct fetch_context *ctx,
    struct fetch_part *(*take)(void *arg, struct fetch_session_part *part));
/* The watch for a partition that is being taken, or NULL. */
struct fetch_watch *fetch_context_watch(struct fetch_context *ctx,
                                        struct fetch_session_part *part,
                                        const struct partition_id *id,
                                        struct env *owner);
/* Returns a taken partition. `caught_up`: the response has its latest state,
 * and no records are left to read. */
void fetch_context_return(struct fetch_context *ctx,
                          struct fetch_session_part *part, bool caught_up);

/* The part a request's partition belongs to; NULL: none. */
struct fetch_session_part *fetch_session_find(struct fetch_session *s,
                                              const struct wire_str *topic,
                                              const struct uuid *topic_id,
                                              int32_t partition);
/* Whether this answer says something new of the partition; remembers it. What
 * had records goes to the end, so that everything has its turn. */
bool fetch_session_told(struct fetch_session *s,
                        struct fetch_session_part *part,
                        const struct fetch_response_partition *out);

#endif
