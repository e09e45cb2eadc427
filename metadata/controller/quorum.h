/* The membership of the metadata group. Every member derives the desired
 * replicas and voters from its own image and passes them to its Raft group,
 * whose leader makes the change. Runs on shard 0. */
#ifndef METADATA_CONTROLLER_QUORUM_H
#define METADATA_CONTROLLER_QUORUM_H

#include "metadata/limits.h"
#include "metadata/metadata.h"

struct metadata;

/* The desired members; the first `n_voters` vote. */
struct quorum_wish {
    struct group_replica list[LIMIT_BROKERS];
    int n, n_voters;
};

struct quorum {
    struct quorum_wish told; /* the members last passed to the Raft group */
    bool wanted;             /* quorum_run has work to do */
    bool behind;
};

/* Call when the desired members may have changed. quorum_run then passes them
 * to the Raft group at the end of the event loop iteration. */
void quorum_follow_soon(struct metadata *m);
void quorum_run(struct metadata *m);
void quorum_check(const struct metadata *m);
/* Fills in a DescribeQuorum response. On the controller only. */
void quorum_describe(struct metadata *m, bool observers,
                     struct metadata_quorum *out);
/* Called periodically on the controller, to replace a voter that stays down. */
void quorum_review(struct metadata *m);
/* Called periodically, to update quorum_is_behind. */
void quorum_check_behind(struct metadata *m);
/* A broker that has just started or has no controller appends this text when it
 * rejects a peer. The peer then keeps retrying. */
#define REFUSAL_UNCONFIRMED " (not confirmed by a controller)"
/* Whether `node` was removed from the cluster. If so, `why` has the message. */
bool quorum_rejects(const struct metadata *m, node_id node, char *why,
                    size_t why_size);

/* Whether no controller has responded for so long that the image may be
 * outdated. */
static inline bool quorum_is_behind(const struct quorum *q)
{
    return q->behind;
}

#endif
