/* The metadata group's state on this broker: its identity, its image and its
 * Raft group, which all modules read, and the state of each module, which is
 * that module's own. Everything here runs on shard 0. */
#ifndef METADATA_METADATA_IMPL_H
#define METADATA_METADATA_IMPL_H

#include "base/limits.h"
#include "base/prng.h"
#include "metadata/change.h"
#include "metadata/controller/auto_finalize.h"
#include "metadata/controller/controller.h"
#include "metadata/controller/quorum.h"
#include "metadata/controller/split_change.h"
#include "metadata/image/features.h"
#include "metadata/image/snapshot.h"
#include "metadata/limits.h"
#include "metadata/member/call.h"
#include "metadata/member/catchup.h"
#include "metadata/member/empty_brokers.h"
#include "metadata/member/heartbeat.h"
#include "metadata/member/identity.h"
#include "metadata/member/level_report.h"
#include "metadata/member/old_snapshots.h"
#include "metadata/member/quorum_recovery.h"
#include "metadata/metadata.h"

struct formation;

struct metadata {
    struct env *env;
    struct metadata_options options; /* texts are copies */
    const struct metadata_ops *ops;
    void *arg;
    struct identity identity;
    struct image *image;
    struct group *group;
    struct group_role role;
    log_index applied;
    struct prng random;
    bool refused;
    struct formation *formation; /* NULL: formed */
    char waiting_for[1024];

    /* work at the end of the turn */
    struct env_deferred turn;
    bool turn_queued, dead;
    int n_works_out;         /* env_works under way */
    void (*idle)(void *arg); /* waits for the last of them; or NULL */
    void *idle_arg;

    struct levels levels; /* that this broker supports */
    struct snapshot_ref snapshot, snapshot_before; /* the two newest */
    /* The file of `snapshot`, for restoring it (stored_files.h). The image
     * cannot replace it, because it changes up to the end of a stop. */
    struct buffer snapshot_bytes;

    /* Each of these is reached only through its module's functions. */
    struct calls calls;
    struct split_changes split_changes;
    struct audit_queue *audit_queue; /* NULL until the first event */
    struct empty_brokers empty_brokers;
    struct heartbeat heartbeat;
    struct level_report level_report;
    struct quorum quorum;
    struct quorum_recovery quorum_recovery;
    struct snapshot_transfer transfer;
    struct old_snapshots old_snapshots;
    struct controller controller;
    struct auto_finalize auto_finalize;
};

/* metadata.c */
void metadata_turn_later(struct metadata *m);
/* Not more than once; the process is to end. */
void metadata_refuse(struct metadata *m, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
bool metadata_is_ready_leader(const struct metadata *m);
/* A worker's `done` begins and ends with these: false, m is gone. */
void metadata_work_begin(struct metadata *m);
bool metadata_work_end(struct metadata *m);
/* The identity names a cluster and is durable: makes the group. */
void metadata_formed(struct metadata *m);

/* audit_queue.c; after calls_free */
void audit_queue_free(struct metadata *m);

/* metadata_invariants.c */
void metadata_check(const struct metadata *m);

/* join.c */
void join_serve(void *arg, struct rpc_request *request, node_id from,
                const uint8_t *body, size_t size);
/* Asks the member at this seed to be let in. */
void join_send(struct metadata *m, const char *seed, struct rpc_call *rpc);
/* Reads the answer; false: malformed. `replica` 0: refused, because of `why`;
 * JOIN_LATER: `why` is what it waits for; JOIN_TAKEN: its node id's broker
 * runs, or ran a moment ago. */
#define JOIN_LATER UINT64_MAX
#define JOIN_TAKEN (UINT64_MAX - 1)
bool join_read(const uint8_t *body, size_t size, replica_id *replica, char *why,
               size_t why_size);

/* formation.c */
/* Splits and checks options.seeds; ERR_INVALID with a sentence. */
MUST_USE enum err formation_new(struct metadata *m, char *why, size_t why_size);
/* Asks nobody any more. */
void formation_stop(struct metadata *m);
void formation_free(struct metadata *m);
/* Connects to the seeds of the options, formed or not. */
void formation_add_seeds(struct metadata *m);
/* What is known of the seeds other than this broker. `foreign`: one of those
 * that belong to another cluster. */
struct seeds_heard {
    int n, n_ours, n_foreign;
    int n_silent; /* nothing was heard yet, not even that nobody is there */
    int n_refusing;
    char foreign[LIMIT_ADDRESS];
    char refusal[256]; /* of one of them */
};
void formation_hear_seeds(const struct metadata *m, struct seeds_heard *out);
/* True: nobody else is named. */
bool formation_is_alone(const struct metadata *m);
void formation_serve(void *arg, struct rpc_request *request, node_id from,
                     const uint8_t *body, size_t size);

static inline bool metadata_is_out_of_service(const struct metadata *m,
                                              node_id node)
{
    return m->ops->out_of_service != NULL &&
           m->ops->out_of_service(m->arg, node);
}

#endif
