/* What the handlers of group requests share: finding the coordinator's shard
 * and carrying one request to it. */
#ifndef NET_ROUTE_GROUP_API_H
#define NET_ROUTE_GROUP_API_H

#include "net/api/api.h"

/* The error while a coordinator's topic does not exist: NOT_COORDINATOR as in
 * Kafka, or COORDINATOR_NOT_AVAILABLE if the client cannot choose a broker. */
enum kafka_error group_api_no_coordinator(const struct request *rq);
/* Call for a request that only a group's member sends. */
void group_api_note_member(struct request *rq);
/* Call for a request with which a member leaves its group. */
void group_api_note_leave(struct request *rq);
/* The error to return from OffsetFetch in place of `error`. After
 * NOT_COORDINATOR, a librdkafka member does not ask again, and reads nothing
 * until its next rebalance. It does retry COORDINATOR_LOAD_IN_PROGRESS, and its
 * heartbeats find the new coordinator meanwhile. */
enum kafka_error group_api_offset_fetch_error(struct request *rq,
                                              enum kafka_error error);
/* The partition of __consumer_offsets that the group belongs to and the shard
 * that owns it. NONE, GROUP_AUTHORIZATION_FAILED (the client may not do `op`
 * to it), or group_api_no_coordinator (no such topic yet). */
enum kafka_error group_api_locate(struct request *rq, enum access op,
                                  struct wire_str group, int32_t *index,
                                  struct broker_shard **owner);

/* One group request under way: `start` runs at the coordinator's shard and
 * must end with shard_task_end(&step->task), `back` runs at home. */
struct group_step {
    struct shard_task task;
    struct request *rq;
    struct arena arena; /* of what `start` and its callbacks allocate: the
                         * request's own stays with its shard */
    void (*start)(struct group_step *step, struct coordinator *c);
    void (*back)(struct group_step *step);
    /* private, for group_api_read */
    size_t reserved; /* bytes that it may copy; 0: it is no such step */
    size_t missing;  /* bytes that were not copied */
    struct env_timer retry;
};
void group_api_begin(struct request *rq, struct group_step *step,
                     struct broker_shard *owner);
/* For a step that copies state of unknown size and changes nothing. It ends
 * with group_api_read_done. A copy that exceeds the memory reserved for it is
 * incomplete and is discarded, and `start` runs again once there is enough: it
 * must overwrite all of its output. If there never can be, the request is
 * closed and `back` is not called. */
void group_api_read(struct request *rq, struct group_step *step,
                    struct broker_shard *owner);
void group_api_read_done(struct group_step *step);
/* From `start`: whether another ordinary group is likely to fit. */
bool group_api_read_has_room(const struct group_step *step);
/* From `back`: runs the read once more, on the same shard and with the same
 * reservation, in a later event loop iteration. */
void group_api_read_more(struct group_step *step);
/* A request about one group: finds its coordinator (`index`, as
 * group_api_locate tells it) and carries the request there; `error` and at once
 * `back` if there is none. */
void group_api_run(struct request *rq, struct group_step *step, enum access op,
                   struct wire_str group, int32_t *index,
                   enum kafka_error *error);

/* A coordinator decides and replays a write in one go. So very many offsets go
 * to it in pieces, each a write of its own, the next when the last has ended.
 * Requests behind it on the connection wait until the last one is on its way.
 */
struct group_pieces {
    struct request *rq;
    void (*run)(struct group_pieces *pieces); /* sends one */
    int first, n;                             /* its offsets */
    int total;
    struct env_timer timer;
};
/* Runs the first piece, at once; also where there are no offsets. */
void group_pieces_begin(struct group_pieces *pieces, struct request *rq,
                        int total, void (*run)(struct group_pieces *pieces));
/* The same for a commit. One beyond LIMIT_OFFSET_KEYS is not split, so that the
 * coordinator sees its size and rejects it. */
void group_pieces_begin_commit(struct group_pieces *pieces, struct request *rq,
                               struct wire_str group, int total,
                               void (*run)(struct group_pieces *pieces));
/* A piece has ended. True: the next is run in a later turn. False: it was the
 * last or has `failed` as a whole, and the request is to be answered. */
bool group_pieces_next(struct group_pieces *pieces, bool failed);

/* For the coordinator's shard: zeroed memory that lives as long as the request,
 * and copies of what the coordinator shows during its callback. */
void *group_api_alloc(struct group_step *step, size_t count, size_t size);
/* Returns NULL if the copy exceeds the reservation of a group_api_read. */
void *group_api_copy(struct group_step *step, const void *data, size_t size);
struct wire_str group_api_keep(struct group_step *step, struct wire_str t);
struct wire_bytes group_api_keep_bytes(struct group_step *step,
                                       struct wire_bytes b);

#endif
