/* Which brokers are down, and which are drained or demoted and should lead
 * nothing. Changes are passed on to every Raft group, which may then campaign,
 * shrink its ISR or stop quiescing. Safety depends on none of the lists.
 *
 * Invariant: a broker is listed as down at most once, and this broker never
 * is. Runs on the shard's thread. */
#ifndef RAFT_HOST_BROKER_STATUS_H
#define RAFT_HOST_BROKER_STATUS_H

#include "raft/group.h"
#include "raft/host/demotion.h"

struct demoted_broker {
    node_id node;
    enum demotion how;
    bool is_cut_off; /* it steps down, and sees running peers as down */
};

/* Whether the partition's replica on `node` is stored on a full disk. */
typedef bool (*replica_is_full_fn)(void *arg, const struct partition_id *id,
                                   node_id node);

struct broker_status {
    node_id *down;
    uint32_t n_down, down_size;
    node_id *drained;
    int n_drained;
    replica_is_full_fn is_full; /* NULL: no replica is */
    void *is_full_arg;
    node_id *recovering;
    int n_recovering;
    struct demoted_broker *demoted;
    int n_demoted;
    uint32_t demoted_disks; /* of this broker: a bit for each disk's index */
};

bool raft_host_is_down(const struct raft_host *host, node_id node);
/* Whether the broker should lead nothing, for example because it is drained. */
bool raft_host_is_relieved(const struct raft_host *host, node_id node);
/* Relieves single replicas, for brokers that have space on other disks. Call it
 * again whenever the results of `is_full` change. */
void raft_host_relieve_replicas(struct raft_host *host,
                                replica_is_full_fn is_full, void *arg);
/* Whether the broker, or only its replica of this Raft group, is relieved. */
bool group_is_relieved(const struct group *g, node_id node);
/* Replaces the list of brokers that are copying what their voters have missed.
 * Leadership returns to such a broker only from a drained or demoted one. */
void raft_host_set_recovering(struct raft_host *host, const node_id *nodes,
                              int n);
bool raft_host_peer_is_recovering(const struct raft_host *host, node_id node);
/* Whether `node` leads any Raft group of the host. */
bool raft_host_is_led_by(const struct raft_host *host, node_id node);
/* Replaces the list of demoted brokers. */
void raft_host_demote(struct raft_host *host,
                      const struct demoted_broker *brokers, int n);
bool raft_host_has_demoted(const struct raft_host *host);
/* Replaces the set of this broker's demoted disks. Their replicas count as
 * DEMOTION_DEGRADED, and say so to their leaders. */
void raft_host_demote_disks(struct raft_host *host, uint32_t disks);
bool group_disk_is_demoted(const struct group *g);
/* The demotion of the replica on `node`: its broker's, or its disk's. */
enum demotion group_demotion(const struct group *g, node_id node);
/* Of two replicas, the one with the lower penalty should lead. It is 0 unless
 * the broker is drained or demoted. */
unsigned group_leader_penalty(const struct group *g, node_id node);
/* Whether the Raft group can do without the broker: the broker is spared or
 * worse, and the healthier voters form a majority. */
bool group_can_spare(const struct group *g, node_id node);
/* Whether the broker cannot commit, and the other voters are a majority. */
bool group_should_depose(const struct group *g, node_id node);
void broker_status_free(struct raft_host *host);

#endif
