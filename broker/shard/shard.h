/* One shard of a broker as the handlers see it, and how work is carried to the
 * shard that owns a partition and back. */
#ifndef BROKER_SHARD_SHARD_H
#define BROKER_SHARD_SHARD_H

#include "base/env/env_thread.h"
#include "base/hash.h"
#include "coordinator/coordinator.h"
#include "coordinator/txn/transactions.h"
#include "broker/broker.h"
#include "broker/tier/sweep_report.h"

struct broker_shard;

struct shard_partition {
    struct partition_id id; /* key */
    replica_id replica;
    struct partition *partition;
    struct broker_shard *shard;
    /* it is to go on alone, and nobody leads it since; 0: somebody does */
    uint64_t unled_ms;
    struct replicated_topic *log; /* a coordinator's state; or NULL */
    int dir;                      /* of broker/disk/data_dirs.h */
    bool handed_over; /* while stopping, or the directory has failed */
    struct sweep_report sweep_report;
    uint64_t sweep_due_ms;
    UT_hash_handle hh;
};

/* The newest leader of a partition that this broker knows by itself; newer
 * than what the metadata recorded, or equal. */
struct shard_leader {
    struct partition_id id; /* key */
    node_id leader;
    int32_t epoch;
    uint64_t
        expected_until_ms; /* if `leader` is -1: a new one is due by then */
    UT_hash_handle hh;
};

struct broker_shard {
    struct broker *broker;
    unsigned index;
    struct env *env;
    struct transport *transport;
    struct raft_host *host;
    struct partition_shard *partitions_of;
    struct shard_disks *disks;
    struct relocating *relocating; /* between directories; oldest first */
    struct image *own_image;       /* shards > 0 */
    const struct image *image;     /* what the handlers read */
    struct coordinator *coordinator;
    struct transactions *transactions;
    struct transaction_calls *transaction_calls;
    struct shard_shares *shares;
    struct shard_partition *partitions; /* uthash */
    struct shard_leader *leaders;       /* uthash */
    struct {                            /* the broker that went down last */
        node_id node;
        uint64_t until_ms; /* clients have asked who leads instead by then */
    } failover;
    struct past_traffic *past_traffic;    /* uthash */
    struct peer_status_view *peer_status; /* NULL: nothing is known yet */
    struct peer_status_source *teller;
    struct shard_copy_rate *copy_rate;
    struct early_purge *early_purge; /* NULL until a deleted topic is kept */
    struct sweeper *sweeper;         /* NULL without an object store */
    /* partitions to be opened or deleted, oldest first */
    struct shard_opening *opening;
    struct env_timer opening_timer;
    uint64_t opening_ms;      /* when the last of them were, and */
    int32_t opening_done;     /* how many in that millisecond */
    int32_t n_gone;           /* deleted since memory was given back */
    struct shard_load *loads; /* uthash: shard_loads.h */
    unsigned n_load_jobs;     /* of their workers, also of cancelled ones */
    struct env_post *opened;  /* shard_partitions_when_open */
    bool caught_up; /* the image is as new as the cluster was at the start */
    bool postponed; /* replicas to be made then */
    bool closing;   /* no more of them */
    struct env_timer members_timer; /* while replicas change */
    struct orphans *orphans;        /* that could not be removed yet */
    struct shard_clients *clients;  /* the front's */
    struct link_shard *links;       /* link/link.h; the front opens it */
    bool up, stopped;
};

unsigned broker_n_shards(const struct broker *b);
struct broker_shard *broker_shard(const struct broker *b, unsigned index);
/* As the broker was started with it, for what counts until its end. */
const struct broker_config *broker_static_config(const struct broker *b);
/* As it is now, for what can be changed while the broker runs; valid until the
 * end of the turn. On any shard. */
const struct broker_config *broker_current_config(const struct broker *b);
/* Changes go through here on shard 0 only; use shard_task to get there. */
struct metadata *broker_metadata(const struct broker *b);
/* What the front made for all shards. */
void *broker_front_shared(const struct broker *b);
node_id broker_node(const struct broker *b);
/* Where the broker keeps its data; NULL until it has looked at them. */
struct data_dirs;
struct data_dirs *broker_data_dirs(const struct broker *b);
/* The first of them, which has its log. */
const char *broker_data_dir(const struct broker *b);
/* Newest known controller, readable on every shard. */
node_id broker_controller(const struct broker *b);

/* Fetches of some shard of the broker are short of memory. */
bool shard_is_short(struct broker_shard *s);
/* NULL: no replica of it is on this broker. On its own shard only. */
struct partition *shard_find_partition(struct broker_shard *s,
                                       const struct partition_id *id);
/* Registered, and neither fenced nor certainly gone. */
bool shard_broker_is_up(const struct broker_shard *s, node_id node);
/* It runs, but cannot serve clients (broker/peers/fitness.h). */
bool shard_broker_is_out_of_service(const struct broker_shard *s, node_id node);
/* Is the replica in sync, as Kafka means it? Its leader says so. */
bool shard_replica_is_in_sync(const struct broker_shard *s,
                              const struct partition_id *id, node_id leader,
                              node_id replica);
/* Why a partition that is led here takes no records of clients: disks are full
 * or stalled. A sentence, or NULL. `shard` is a struct broker_shard; on its own
 * thread. */
const char *shard_refuses_records(void *shard, const struct partition_id *id,
                                  int acks);
/* Leader and epoch to tell clients: the newer of recorded and known here. */
void shard_leader_of(const struct broker_shard *s,
                     const struct image_topic *topic, int32_t partition,
                     node_id *leader, int32_t *epoch);
/* True if the partition has no leader because a broker has just failed or the
 * leader is changing, and enough replicas are reachable to elect another. That
 * lasts LIMIT_FAILOVER_MS at most, plus `longer_ms`. */
bool shard_expects_leader(const struct broker_shard *s,
                          const struct image_topic *topic, int32_t partition,
                          uint64_t longer_ms);

/* Carries work to another shard and back. `start` runs on `to`, at once when
 * it is the home shard; when the work is done it calls shard_task_end, and
 * `finish` runs at home (at once when it is the same shard). Input must not
 * change meanwhile. */
enum shard_task_state {
    SHARD_TASK_IDLE,      /* zeroed, or `finish` was called */
    SHARD_TASK_SENT,      /* on its way to `to` */
    SHARD_TASK_RUNNING,   /* `start` was called */
    SHARD_TASK_RETURNING, /* on its way home */
};
struct shard_task {
    void (*start)(struct shard_task *task);
    void (*finish)(struct shard_task *task);
    void *arg;
    struct broker_shard *home, *to;
    /* Its owner's number of tasks in flight, kept at home; may be NULL. The
     * owner asserts that it is 0 before it frees them. */
    unsigned *in_flight;
    /* private */
    enum shard_task_state state;
    struct env_post post;
};
void shard_task_begin(struct shard_task *task, struct broker_shard *home,
                      struct broker_shard *to);
void shard_task_end(struct shard_task *task);
struct broker_shard *shard_owner(struct broker_shard *s,
                                 const struct partition_id *id);

#endif
