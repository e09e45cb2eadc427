/* The inside of a broker: for the files it is made of (broker*.c, shard*.c). */
#ifndef BROKER_BROKER_IMPL_H
#define BROKER_BROKER_IMPL_H

#include <stdatomic.h>

#include "base/limits.h"
#include "config/listeners.h"
#include "metadata/member/identity.h"
#include "broker/disk/data_dirs.h"
#include "broker/disk/layout.h"
#include "broker/peers/peer_history.h"
#include "broker/shard/copy_rate.h"
#include "broker/shard/shard.h"
#include "broker/shard/shard_disks.h"
#include "broker/peers/start_check.h"
#include "partition/compaction/compaction_memory.h"
#include "partition/storage/erasure/erasure_status.h"
#include "raft/recovery/move_limits.h"

#define BROKER_PATH_SIZE LAYOUT_PATH_MAX

struct broker {
    struct broker_options options;
    const struct broker_config *config;
    /* in place of it since it was changed, or NULL */
    _Atomic(struct broker_config *) changed;
    struct reconfiguring *reconfiguring; /* under way */
    struct env *env;                     /* of shard 0 */
    struct identity identity;
    atomic_bool controller_lost; /* it does not respond to heartbeats */
    struct replay_budget replay_budget;
    struct compaction_memory compaction_memory;
    atomic_int corrupt_replicas; /* that no other replica could repair */
    struct published_erasure erasure[BROKER_SHARDS_MAX];
    atomic_int n_loading;           /* replicas: shard/shard_loads.h */
    atomic_bool has_diverged_files; /* disk/diverged.h */
    struct layout layout;           /* of the shards' directories */
    struct broker_shard *shards[BROKER_SHARDS_MAX];
    struct transport *transports[BROKER_SHARDS_MAX]; /* each sees all */
    unsigned n_up, n_closed, n_stopped; /* shards: while it stops */
    struct shard_stop *first_stop;      /* shard 0's */
    struct metadata *metadata;
    struct buffer image_batches; /* applied on shard 0, and not yet posted */
    struct start_check start_check;
    struct peer_history *history;
    _Atomic uint64_t progress; /* transport_options */
    struct data_dirs *dirs;
    struct peer_status_exchange *peer_status;
    struct fitness_monitor *fitness;
    struct clock_monitor *clock;
    struct store_monitor *store_monitor;
    struct self_check *self_check; /* self_check.h */
    atomic_bool store_usable;      /* the verdict of store_monitor */
    struct broker_producers producers;
    struct move_limits move_limits;
    struct rate_limit *relocation_limit; /* disk/relocations.h */
    void *front_shared;
    struct buffer bootstrap_users; /* metadata_options */
    struct listener *listeners[CONFIG_LISTENERS_MAX];
    struct config_listeners addresses;
    _Atomic node_id controller;
    struct env_deferred begin;
    struct env_timer loads_timer; /* before the listeners open */
    uint64_t loads_until_ms;
    _Atomic bool hurry;
    bool failed, ready, stopping;
    bool metadata_handed_over;
    bool metadata_diverged;     /* the reason for the stop */
    bool awaits_credentials;    /* registered; the listeners are not open yet */
    bool was_in_sync;           /* all replicas here, since the start */
    struct partition_id behind; /* one that was not when last looked */
    char dir[BROKER_PATH_SIZE - 256];
    char address[LIMIT_ADDRESS + 16];
    char waiting[512];
};

/* ---- broker.c ------------------------------------------------------------ */
/* It cannot start: one sentence for the user. Only the first one counts. */
void broker_fail(struct broker *b, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* ---- broker_invariants.c ------------------------------------------------- */
/* On shard 0's thread; before the owner is told, who may free the broker. */
void broker_check(const struct broker *b);

/* ---- broker_image.c ------------------------------------------------------ */
/* As metadata_ops says: a record was applied; to every shard's image too. Its
 * argument is the broker. */
void broker_image_apply(void *broker, log_index index, const uint8_t *record,
                        size_t size);

/* ---- config_reload.c ----------------------------------------------------- */
/* Gives all partitions of the shard what their settings come to now. */
void shard_topics_configure(struct broker_shard *s);
/* After the shards ended. */
void broker_reconfigure_free(struct broker *b);

/* ---- broker_peers.c ------------------------------------------------------ */
/* What every shard's transport asks and tells; its argument is the shard. */
extern const struct transport_ops broker_transport_ops;

/* ---- shard_open.c -------------------------------------------------------- */
/* Makes what the shard works with; its log is recovered. On its thread. */
MUST_USE enum err shard_open(struct broker_shard *s);
/* After it stopped, or never was opened. */
void shard_free(struct broker_shard *s);

/* ---- shard_leaders.c ----------------------------------------------------- */
/* Tells all shards who leads a partition now; -1: nobody known. */
void shard_leader_tell(struct broker_shard *from, const struct partition_id *id,
                       node_id leader, int32_t epoch);
void shard_leader_forget(struct broker_shard *s, const struct partition_id *id);
/* NULL: none is known here. */
struct shard_leader *shard_leader_find(const struct broker_shard *s,
                                       const struct partition_id *id);
void shard_leaders_free(struct broker_shard *s);

/* ---- shard_settings.c ---------------------------------------------------- */
/* What a topic's overrides, this broker's and its configuration come to. */
struct partition_config shard_topic_settings(struct broker_shard *s,
                                             const struct image_topic *topic);

/* ---- shard_partitions.c -------------------------------------------------- */
void shard_partitions_init(struct broker_shard *s);
/* Opens this shard's replicas of a topic from partition `first` on, a few at a
 * time. */
void shard_partitions_open(struct broker_shard *s,
                           const struct image_topic *topic, int32_t first);
/* The one of this partition, if this broker shall have a replica. */
void shard_partition_open(struct broker_shard *s,
                          const struct image_topic *topic, int32_t partition);
/* Completes the opening of a replica. `topic` is NULL if it was deleted. */
void shard_partition_opened(struct shard_partition *sp,
                            const struct image_topic *topic);
/* Call when a replica has finished loading. */
void shard_partitions_loaded(struct broker_shard *s);
/* Like shard_partition_open, but at once and for a replica with corrupt files.
 * An error: call again. */
enum err shard_partition_reopen(struct broker_shard *s,
                                const struct image_topic *topic,
                                int32_t partition, enum salvage_mode mode);
/* The topic is deleted, and its replicas with it, a few at a time. */
void shard_partitions_delete(struct broker_shard *s,
                             const struct image_topic *topic);
void shard_partitions_renamed(struct broker_shard *s,
                              const struct image_topic *topic);
/* The image of every shard is as new as the cluster's was at this start. */
void shard_partitions_caught_up(struct broker *b);
/* A replica that is closed, and wanted no more: it is opened, so that whoever
 * owns its files removes them. */
void shard_partition_abandon(struct broker_shard *s,
                             const struct image_topic *topic, int32_t partition,
                             replica_id replica);
/* One replica: at once, or when it has loaded. Nothing if there is none. */
void shard_partition_delete(struct broker_shard *s,
                            const struct partition_id *id);
/* The topic's settings, or what they fall back to, changed. */
void shard_partitions_configure(struct broker_shard *s,
                                const struct image_topic *topic);
/* Posts it to this shard when all that the image had so far are open, those of
 * deleted topics deleted; or no more will be. One waits at a time. */
void shard_partitions_when_open(struct broker_shard *s, struct env_post *post);
/* No more are opened, for good. */
void shard_partitions_stop(struct broker_shard *s);

/* ---- shard_members.c ----------------------------------------------------- */
void shard_members_init(struct broker_shard *s);
void shard_members_stop(struct broker_shard *s);
/* The id of the replica that this broker has or shall have; 0: none. */
replica_id shard_own_replica(const struct broker_shard *s,
                             const struct partition_id *id,
                             const struct image_partition *p);
/* Does the metadata name such a replica, also one that is to come? On which
 * node. */
bool shard_has_replica(const struct broker_shard *s,
                       const struct partition_id *id, replica_id replica,
                       node_id *node);
/* How fast replicas that are new here may copy, as is configured now. */
void shard_limit_newcomers(struct broker_shard *s);
/* Now the image counts: what is open here is told which replicas there shall
 * be, or deleted. */
void shard_members_caught_up(struct broker_shard *s);
/* It leads, perhaps, and the metadata may not know with whom. */
void shard_members_report(struct shard_partition *sp);
/* Tells the group whom it shall have, if it does not know. */
void shard_members_wish(struct shard_partition *sp);
/* Drained brokers lead nothing, where others can. */
void shard_relieve(struct broker_shard *s);
/* Tells the replica which ones there shall be. */
void shard_partition_want(struct broker_shard *s, struct partition *p,
                          const struct image_partition *ip,
                          const struct partition_id *id);
/* Who has replicas of this partition, or shall have one, has changed: opens or
 * deletes the one here. */
void shard_partition_members(struct broker_shard *s,
                             const struct image_topic *topic,
                             int32_t partition);

#endif
