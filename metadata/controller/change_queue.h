/* The controller's queue of requested changes. It decides them one at a time
 * against the applied image, so at most one is in the log and not yet
 * applied. Runs on shard 0.
 *
 * A change is QUEUED until the previous one is applied. It is then decided
 * (decide.h) and PROPOSED, or, if it writes nothing, is CONFIRMING that this
 * broker still leads. Last, it is WAITING until every live broker has
 * applied it and knows the leaders of the partitions that it created. Fenced
 * and unreachable brokers are not waited for. */
#ifndef METADATA_CONTROLLER_CHANGE_QUEUE_H
#define METADATA_CONTROLLER_CHANGE_QUEUE_H

#include "metadata/metadata.h"

struct metadata;

struct change_queue {
    /* The end of the last producer id block that this controller decided; 0:
     * none. */
    int64_t producer_ids_end;
    struct work *works; /* the queued changes, oldest first */
    /* The change in the log but not applied yet, or NULL. */
    struct work *proposed;
    int n_works;
};

/* The handler of RPC_METADATA_PROPOSE; `arg` is the struct metadata. */
void change_queue_serve(void *arg, struct rpc_request *request, node_id from,
                        const uint8_t *body, size_t size);
/* Decides queued changes until one is proposed. */
void change_queue_decide(struct metadata *m);
/* Responds to the changes that have nothing left to wait for. */
void change_queue_respond(struct metadata *m);
void change_queue_applied(struct metadata *m, const struct group_entry *entry);
/* Whether the next change to be decided is a reassignment. */
bool change_queue_next_is_move(const struct change_queue *q);
/* Fails every change with ERR_NOT_LEADER, after leadership is lost. */
void change_queue_reject_all(struct change_queue *q);
/* Call after change_queue_reject_all, with the Raft group closed. */
void change_queue_free(struct change_queue *q);
void change_queue_check(const struct metadata *m);

static inline bool change_queue_is_empty(const struct change_queue *q)
{
    return q->works == NULL;
}
static inline bool change_queue_in_flight(const struct change_queue *q)
{
    return q->proposed != NULL;
}

#endif
