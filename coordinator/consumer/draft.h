/* The working state of one ConsumerGroupHeartbeat decision. Its steps read
 * the group, update the draft and append records; only replaying those
 * records changes the group. Runs on the group's shard. */
#ifndef COORDINATOR_CONSUMER_DRAFT_H
#define COORDINATOR_CONSUMER_DRAFT_H

#include "coordinator/consumer/consumer.h"

/* The group's state after this decision, allocated in the request's arena. */
struct draft {
    const struct group_partition *gp;
    struct coordinator_consumer_heartbeat *req;
    struct arena *arena;
    struct batch_builder *records; /* NULL: none yet */
    struct replicated_write *write;
    int64_t now_ms;
    const struct consumer_group *cg; /* NULL: the group does not exist yet */
    int32_t epoch, target_epoch;
    int64_t topics_hash;
    /* The member that sent the request. */
    struct wire_str id;
    /* The sender's stored state, or the state of the member that the sender
     * replaces. */
    const struct consumer_member *was;
    struct consumer_subscription subscription;
    struct consumer_current current;
    struct shares target;
    /* The sender's regex is too expensive to match against all topics. */
    bool costs_too_much;
    /* a pattern is still being matched, so there is no new target yet */
    bool lacks_matches;
};

static inline struct batch_builder *draft_records(struct draft *d)
{
    if (d->records == NULL) {
        d->records = replicated_records(d->write);
    }
    return d->records;
}

static inline void draft_put_epoch(struct draft *d)
{
    consumer_put_group(draft_records(d), d->now_ms, d->req->group_id, d->epoch,
                       d->topics_hash);
}

/* Resolves all members' subscriptions to topics, raises the group epoch if they
 * or the topics have changed, and computes a new target assignment if the
 * current one is older. `changed`: the member's subscription is new.
 * `replaces`: the member takes over from another member id. In
 * target_assignment.c. */
void draft_update_target(struct draft *d, bool changed, bool replaces);
/* Moves the member's current assignment towards its target. In reconcile.c. */
void draft_reconcile(struct draft *d);

#endif
