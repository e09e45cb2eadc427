/* Share sessions: the epoch and the partitions of each member at this broker. A
 * session is on the shard that its group and member hash to, because clients
 * use it from several connections. It ends with its final epoch, or with the
 * connection that opened it, which releases the member's records. */
#ifndef NET_API_SHARE_SHARE_SESSION_H
#define NET_API_SHARE_SHARE_SESSION_H

#include "broker/shard/shard.h"
#include "net/wire/request.h"

#define SHARE_EPOCH_OPEN 0
#define SHARE_EPOCH_CLOSE (-1)
#define SHARE_MEMBER_ID_MAX 36

/* Sorted by share_partition_compare. */
struct share_partitions {
    struct partition_id *ids;
    uint32_t n;
};
int share_partition_compare(const void *a, const void *b);

/* One request's use of its session. */
struct share_session_step {
    struct request *rq;
    struct wire_str group, member_id; /* already validated */
    int32_t epoch;
    struct share_partitions added, forgotten;
    /* The caller wants `partitions` filled in, unless they have the version
     * that it knows (0: none). */
    bool lists;
    uint64_t known_version;
    /* Called on the request's shard, possibly synchronously. */
    void (*done)(struct request *rq);
    /* Output */
    enum kafka_error error;
    const char *message;
    struct share_partitions partitions; /* in the request's arena */
    /* Differs for each set of partitions that a session of the broker had. */
    uint64_t version;
    /* Counts the session's fetches, so that each fetch starts at a different
     * partition. */
    uint32_t rotation;
    /* private */
    struct shard_task task;
};
void share_session_use(struct share_session_step *step);

/* Hashes a member id, for share_op.member. */
uint64_t share_owner_of(struct wire_str member_id);

struct share_sessions *share_sessions_new(void);
void share_sessions_free(struct share_sessions *sessions);
/* Ends the sessions of a closed connection of shard `s`. Call after all of the
 * connection's requests have ended. */
void share_sessions_disconnect(struct broker_shard *s, uint64_t connection);

#endif
