/* Peer status: which brokers each broker can reach, and which replicas of the
 * partitions that it leads are out of sync. Every broker polls every other
 * broker a few times a second (RPC_PEER_STATUS). An older release rejects the
 * request, and the metadata is then used instead of that broker's report.
 *
 * The reports are combined into an immutable view, which all shards share and
 * which is replaced as a whole.
 *
 * Request, in network byte order: u8 format (1); u64 version of the report that
 * the sender already has (0: none); the sender's fitness report
 * (fitness_report.h).
 *
 * Response: u8 format (1); u64 version. If the sender has that version, nothing
 * follows. Otherwise three lists follow, each with a u32 count: the reachable
 * brokers (i32); the brokers that lag in partitions omitted from the next list
 * (i32); the lagging partitions (16-byte topic id, i32 partition, u8 n, n i32
 * brokers). Then come u8 flags: disk full, producers delayed
 * (copy_rate.h), has producers, has corrupt replicas, disk space is tight, uses
 * the object store, lacks the object store, has diverged files, is recovering.
 * Older releases omit all flags but the first. A broker whose first data
 * directory has space while another is full adds u8 1, and a list of the
 * partitions in full directories (16-byte topic id, i32 partition); any other
 * broker adds u8 0. A broker that checks itself (self_check.h) then adds u8 1,
 * and the texts of its restart problem and of its warnings. Later releases may
 * append to both messages. */
#ifndef BROKER_PEERS_PEER_STATUS_H
#define BROKER_PEERS_PEER_STATUS_H

#include <stdatomic.h>

#include "base/buffer.h"
#include "broker/peers/fitness.h"
#include "broker/self_check.h"
#include "raft/group.h"

/* The replicas of a partition that are not in sync. A broker whose own replica
 * is offline (shard_disks.h) lists only itself. */
struct peer_status_lag {
    struct partition_id id;
    int32_t n;
    node_id nodes[GROUP_REPLICAS_MAX];
    /* The listed replica is offline, not just lagging. Set only in a
     * peer_status_view. */
    bool offline;
};

struct peer_status_nodes {
    int n;
    node_id *nodes;
};

/* One broker's report. */
struct peer_report {
    uint64_t version;
    struct peer_status_nodes reaches;
    /* Brokers that lag in some partition that `lags` does not list. */
    struct peer_status_nodes vague;
    int n_lags; /* at most LIMIT_PEER_STATUS_LAGS */
    struct peer_status_lag *lags;
    bool full; /* one of the broker's disks is full */
    /* Only the replicas in `full_replicas` reject clients' records. Without
     * this flag, all replicas of a full broker do. */
    bool partly_full;
    int n_full_replicas; /* at most LIMIT_PEER_STATUS_FULL */
    struct partition_id *full_replicas;
    bool slow;     /* produce latency has risen since replicas began to move */
    bool busy;     /* the broker has active producers */
    bool corrupt;  /* the broker has corrupt replicas that cannot be repaired */
    bool tight;    /* disk_space_is_tight for one of its disks */
    bool diverged; /* it has files that were set aside (disk/diverged.h) */
    bool uses_store;  /* its latest check of the object store has passed */
    bool lacks_store; /* health_lacks_store */
    bool recovering;  /* raft_host_is_recovering on a shard, or it stops */
    char *restart_problem, *warnings; /* as in self_findings */
};
/* Frees the contents of the report, but not the struct itself. */
void peer_report_free(struct peer_report *word);
void peer_status_nodes_add(struct peer_status_nodes *nodes, node_id node);
bool peer_status_nodes_have(const struct peer_status_nodes *nodes,
                            node_id node);
/* Records that a partition's replicas on `nodes` are out of sync. Beyond
 * LIMIT_PEER_STATUS_LAGS partitions, only the brokers are recorded. */
void peer_report_add(struct peer_report *word, const struct partition_id *id,
                     const node_id *nodes, int n);
/* Lists a replica that is stored on a full disk. Beyond LIMIT_PEER_STATUS_FULL
 * replicas, clears `partly_full` instead. */
void peer_report_add_full(struct peer_report *word,
                          const struct partition_id *id);
void peer_report_encode(const struct peer_report *word, struct buffer *out);
/* Returns ERR_INVALID for malformed input, and leaves *out empty. */
MUST_USE enum err peer_report_decode(const uint8_t *in, size_t size,
                                     struct peer_report *out);

/* The local broker's view of one broker. */
struct peer_status_broker {
    node_id node;
    bool reached; /* the local broker can reach `node` */
    bool silent;  /* the broker runs an older release, which sends no reports */
    bool votes;   /* in the metadata group */
    bool empty;   /* empty_brokers_have, on the local broker */
    /* NULL: the broker has sent no report since it came up */
    const struct peer_report *word;
    struct fitness fitness;
};

struct peer_status_view;
/* `brokers` lists all registered brokers, including this broker. */
struct peer_status_view *peer_status_view_new(
    const struct peer_status_broker *brokers, int n);
struct peer_status_view *peer_status_view_ref(struct peer_status_view *view);
void peer_status_view_unref(struct peer_status_view *view); /* accepts NULL */
/* Whether `node` is down, even if its session has not expired: a majority of
 * the brokers, including the local broker, cannot reach `node`, and no broker
 * reports reaching it. */
bool peer_status_is_gone(const struct peer_status_view *view, node_id node);
/* Whether the given broker is the local broker or is connected to it. */
bool peer_status_is_reached(const struct peer_status_view *view, node_id node);
/* Whether the broker is a voter of the metadata group. */
bool peer_status_votes(const struct peer_status_view *view, node_id node);
/* Whether the broker runs with an empty data directory, and waits to join. Only
 * its seeds know. */
bool peer_status_is_empty(const struct peer_status_view *view, node_id node);
/* False if the broker has sent no report. The texts live as long as `view`. */
bool peer_status_findings(const struct peer_status_view *view, node_id node,
                          struct self_findings *out);
/* Whether the leader reports the replica on `node` as in sync. */
bool peer_status_is_in_sync(const struct peer_status_view *view,
                            const struct partition_id *id, node_id leader,
                            node_id node);

/* Whether the broker reported its replica's directory as unusable. */
bool peer_status_is_offline(const struct peer_status_view *view,
                            const struct partition_id *id, node_id node);
/* All zero if `view` is NULL or does not have the broker. */
struct fitness peer_status_fitness(const struct peer_status_view *view,
                                   node_id node);
/* Whether the broker is demoted and its metadata and follower replicas may be
 * seconds old. */
bool peer_status_is_stale(const struct peer_status_view *view, node_id node);
/* Whether consumers may fetch from the broker's follower replicas. */
bool peer_status_serves_as_follower(const struct peer_status_view *view,
                                    node_id node);
/* Whether the broker reported a full disk. */
bool peer_status_is_full(const struct peer_status_view *view, node_id node);
/* Whether all of the broker's replicas reject records for lack of space. */
bool peer_status_is_all_full(const struct peer_status_view *view, node_id node);
/* Whether the broker's replica of this partition does. */
bool peer_status_replica_is_full(const struct peer_status_view *view,
                                 const struct partition_id *id, node_id node);
/* Whether the views list the same replicas of partly full brokers. */
bool peer_status_same_full_replicas(const struct peer_status_view *a,
                                    const struct peer_status_view *b);
bool peer_status_is_corrupt(const struct peer_status_view *view, node_id node);
bool peer_status_has_diverged(const struct peer_status_view *view,
                              node_id node);
bool peer_status_is_tight(const struct peer_status_view *view, node_id node);
bool peer_status_lacks_store(const struct peer_status_view *view, node_id node);
bool peer_status_any_lacks_store(const struct peer_status_view *view);
bool peer_status_any_uses_store(const struct peer_status_view *view);
bool peer_status_any_full(const struct peer_status_view *view);
/* The brokers that report that they are recovering. */
const struct peer_status_nodes *peer_status_recovering(
    const struct peer_status_view *view);
bool peer_status_any_slow(const struct peer_status_view *view);
bool peer_status_any_busy(const struct peer_status_view *view);

/* ---- lifecycle ----------------------------------------------------------- */
struct broker;
struct broker_shard;
/* Call on each shard. The shard starts reporting its partitions to shard 0, and
 * shard 0 starts polling the other brokers. */
void peer_status_start(struct broker_shard *s);
void peer_status_stop(struct broker_shard *s);
void peer_status_free(struct broker_shard *s);
/* On shard 0: picks up new brokers from the metadata now, not at the next
 * tick. */
void peer_status_meet(struct broker *b);
/* Call on shard 0 when a metadata record adds, changes or removes a broker. */
void peer_status_brokers_changed(struct broker *b);
/* Call on shard 0 when a peer comes up or goes down. */
void peer_status_peer_changed(struct broker *b, node_id node, bool up);

#endif
