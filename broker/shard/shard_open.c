/* A shard's parts made, on its own thread, and freed. */
#include "base/assert.h"
#include "base/mem.h"
#include "broker/resources.h"
#include "broker/broker_impl.h"
#include "metadata/image/topic_history.h"
#include "broker/share/share_host.h"
#include "broker/share/share_route.h"
#include "broker/limits.h"
#include "broker/disk/disk_usage.h"
#include "broker/peers/end_offsets.h"
#include "broker/memory.h"
#include "broker/shard/copy_rate.h"
#include "broker/peers/peer_protection.h"
#include "broker/disk/relocations.h"
#include "broker/peers/peer_status.h"
#include "broker/shard/traffic.h"
#include "broker/peers/transaction_calls.h"
#include "broker/share/share_calls.h"
#include "config/assignors.h"
#include "auth/settings/security.h"
#include "raft/host/host_store.h"

#define HEARTBEAT_LEAST_MS 1000

/* Kafka takes any number here. */
static uint32_t lag_ms(const struct broker_config *c)
{
    int64_t ms = broker_config_int(c, "replica.lag.time.max.ms");
    return ms < 1 ? 1 : ms > UINT32_MAX ? UINT32_MAX : (uint32_t)ms;
}

static bool knows_replica(void *arg, const struct partition_id *group,
                          replica_id replica, node_id node)
{
    const struct broker_shard *s = arg;
    node_id where = -1;
    if (partition_id_equal(group, &GROUP_METADATA)) {
        return s->broker->metadata != NULL &&
               metadata_knows_replica(s->broker->metadata, replica, node);
    }
    return shard_has_replica(s, group, replica, &where) && where == node;
}

static bool knows_removal(void *arg, const struct partition_id *group,
                          replica_id replica, log_index index)
{
    const struct broker_shard *s = arg;
    node_id where = -1;
    if (partition_id_equal(group, &GROUP_METADATA)) {
        return false;
    }
    const struct image_topic *topic =
        image_stored_topic(s->image, &group->topic);
    return topic != NULL && group->partition < topic->n_partitions &&
           topic->partitions[group->partition].members_index == index.v &&
           !shard_has_replica(s, group, replica, &where);
}

/* Do groups with members change their protocol so? */
static uint64_t wal_erasure_due_of(void *arg)
{
    const struct broker_shard *s = arg;
    return s->host != NULL ? raft_host_erasure_due_ms(s->host) : 0;
}

static bool peer_needs_space(void *arg, struct partition *partition)
{
    const struct broker_shard *s = arg;
    struct group_replica_state replicas[GROUP_MEMBERS_MAX];
    int n = group_replicas(partition_group(partition), replicas);
    for (int i = 0; i < n; i++) {
        if (replicas[i].node != broker_node(s->broker) &&
            peer_status_is_tight(s->peer_status, replicas[i].node)) {
            return true;
        }
    }
    return false;
}

static bool migrates(const struct broker_config *c, const char *how)
{
    const char *policy =
        broker_config_get(c, "group.consumer.migration.policy");
    return strcmp(policy, "bidirectional") == 0 || strcmp(policy, how) == 0;
}

/* How often members of consumer groups may be told to beat: as the operator
 * says, or else oftener where that costs little. */
static uint32_t heartbeat_least_ms(const struct broker_config *c)
{
    return broker_config_is_set(c, "group.consumer.heartbeat.interval.ms")
               ? 0
               : HEARTBEAT_LEAST_MS;
}

/* Kafka takes more than timers do, and less than a loop can bear. */
static uint32_t interval_ms(const struct broker_config *c, const char *key)
{
    int64_t ms = broker_config_int(c, key);
    return ms < LIMIT_CHECK_MS_MIN ? LIMIT_CHECK_MS_MIN
           : ms > INT32_MAX        ? INT32_MAX
                                   : (uint32_t)ms;
}

static struct roster_settings share_group_settings(
    const struct broker_config *c)
{
    return (struct roster_settings){
        .session_ms =
            (int32_t)broker_config_int(c, "group.share.session.timeout.ms"),
        .heartbeat_ms =
            (int32_t)broker_config_int(c, "group.share.heartbeat.interval.ms"),
        .assignment_interval_ms =
            (int32_t)broker_config_int(c, "group.share.assignment.interval.ms"),
        .size_max = (int32_t)broker_config_int(c, "group.share.max.size"),
    };
}

static struct roster_settings streams_group_settings(
    const struct broker_config *c)
{
    return (struct roster_settings){
        .session_ms =
            (int32_t)broker_config_int(c, "group.streams.session.timeout.ms"),
        .heartbeat_ms = (int32_t)broker_config_int(
            c, "group.streams.heartbeat.interval.ms"),
        .assignment_interval_ms = (int32_t)broker_config_int(
            c, "group.streams.assignment.interval.ms"),
        .size_max = (int32_t)broker_config_int(c, "group.streams.max.size"),
        .initial_delay_ms = (int32_t)broker_config_int(
            c, "group.streams.initial.rebalance.delay.ms"),
        .standby_replicas =
            (int32_t)broker_config_int(c, "group.streams.num.standby.replicas"),
    };
}

static enum transport_tls peers_tls(const struct broker_config *c)
{
    switch (config_peer_tls(c)) {
        case PEER_TLS_OFF:
            return TRANSPORT_PLAIN;
        case PEER_TLS_ACCEPT:
            return TRANSPORT_TLS_ACCEPTED;
        case PEER_TLS_REQUIRED:
            return TRANSPORT_TLS_REQUIRED;
    }
    UNREACHABLE("unknown value of peer.tls");
}

enum err shard_open(struct broker_shard *s)
{
    struct broker *b = s->broker;
    const struct broker_config *c = b->config;
    char dir[BROKER_PATH_SIZE];
    const char *partitions = data_dir(b->dirs, 0)->partitions;
    layout_shard_dir(&b->layout, b->dir, s->index, dir);
    enum err e = env_dir_make(s->env, dir);
    if (e == ERR_OK) {
        e = env_dir_make(s->env, partitions);
    }
    if (e != ERR_OK) {
        return e;
    }
    struct transport_options to = {
        .env = s->env,
        .shard = s->index,
        .n_shards = b->options.n_shards,
        .node = b->identity.node,
        .directory = b->identity.directory,
        .ping_ms = (uint32_t)broker_config_int(c, "peer.ping.interval.ms"),
        .silence_ms = (uint32_t)broker_config_int(c, "peer.silence.ms"),
        .queue_bytes_max = (uint64_t)broker_config_int(c, "peer.queue.bytes"),
        .strangers_max = b->options.strangers_max,
        .address = b->addresses.peer_advertised,
        .levels = b->options.levels,
        .tls = peers_tls(c),
        .security = peer_protection_of(c),
        .certificate = b->options.front->peers_show(b->front_shared),
        .progress = &b->progress,
    };
    s->transport = transport_new(&to, &broker_transport_ops, s);
    struct raft_host_options ho = {
        .env = s->env,
        .dir = dir,
        .log_must_exist = b->layout.recorded,
        .shard = s->index,
        .n_shards = b->options.n_shards,
        .node = b->identity.node,
        .directory = b->identity.directory,
        .transport = s->transport,
        .levels = b->options.levels,
        .knows_replica = knows_replica,
        .knows_removal = knows_removal,
        .knows_arg = s,
        .tick_ms = (uint32_t)broker_config_int(c, "raft.tick.interval.ms"),
        .heartbeat_ms =
            (uint32_t)broker_config_int(c, "raft.heartbeat.interval.ms"),
        .rest_ms = (uint32_t)broker_config_int(c, "raft.rest.after.ms"),
        .election_ms =
            (uint32_t)broker_config_int(c, "raft.election.timeout.ms"),
        .lag_ms = lag_ms(c),
        .log_buffer_bytes = (uint64_t)broker_config_int(c, "log.buffer.bytes"),
        .wal_file_bytes = (uint64_t)broker_config_int(c, "wal.file.bytes"),
        .bypass_bytes = (uint32_t)broker_config_int(c, "wal.apart.bytes"),
        .bypass_files_max = resources_bypass_files(c),
        .frees_full_disks = s->broker->options.store != NULL,
        .wal_bytes_max = (uint64_t)broker_config_int(c, "wal.bytes.max"),
        .erase_ms = (uint64_t)broker_config_int(c, "log.erase.interval.ms"),
        .settle_ms = (uint32_t)broker_config_int(c, "settle.interval.ms"),
        .settle_bytes = (uint32_t)broker_config_int(c, "settle.bytes"),
        .space = data_dir(b->dirs, 0)->space,
        .io = data_dir(b->dirs, 0)->io,
        .move_limits = &b->move_limits,
    };
    shard_disks_start(s);
    shard_partitions_init(s);
    e = raft_host_new(&ho, &s->host);
    if (e != ERR_OK) {
        return e;
    }
    if (broker_config_bool(c, "wal.apart.adaptive")) {
        raft_host_adapt_bypass(s->host);
    }
    if (b->identity.state != IDENTITY_EMPTY) {
        raft_host_hold(s->host); /* start_check.h */
    }
    struct partition_shard_options po = {
        .env = s->env,
        .host = s->host,
        .dir = partitions,
        .corrupt_replicas = &b->corrupt_replicas,
        .open_files_max = (uint32_t)broker_config_int(c, "open.files.max"),
        .read_bytes_max = (uint64_t)broker_config_int(c, "read.memory.bytes"),
        .direct_writes = !broker_config_bool(c, "read.cache.writes"),
        .cache_replay_bytes =
            (uint64_t)broker_config_int(c, "read.cache.replay.bytes"),
        .replay_budget = &b->replay_budget,
        .compaction_memory = &b->compaction_memory,
        .has_started = &s->caught_up,
        .erase_ms = ho.erase_ms,
        .erasure_status = &b->erasure[s->index],
        .wal_erasure_due_ms = wal_erasure_due_of,
        .erasure_arg = s,
        .recycle_ms = (uint64_t)broker_config_int(c, "log.segment.recycle.ms"),
        .recycle_bytes_min =
            (uint64_t)broker_config_int(c, "log.segment.recycle.min.bytes"),
        .space = data_dir(b->dirs, 0)->space,
        .lent_bytes_max = memory_lent_max(c),
        .retention_check_ms = interval_ms(c, "log.retention.check.interval.ms"),
        .retention_min_ms = interval_ms(c, "log.retention.check.interval.ms"),
        .io = data_dir(b->dirs, 0)->io,
        .scrub_interval_ms =
            (uint64_t)broker_config_int(c, "log.scrub.interval.ms"),
        .refuses = shard_refuses_records,
        .refuses_arg = s,
        .share = &broker_share_host,
        .share_arg = s,
        .tier = {.store = b->options.store,
                 .store_works = &b->store_usable,
                 .peer_needs_space = peer_needs_space,
                 .arg = s,
                 .object_bytes =
                     (uint64_t)broker_config_int(c, "tier.object.bytes"),
                 .upload_interval_ms =
                     (uint64_t)broker_config_int(c, "tier.upload.interval.ms"),
                 .cache_bytes =
                     (uint64_t)broker_config_int(c, "tier.cache.bytes")},
    };
    s->partitions_of = partition_shard_new(&po);
    struct coordinator_options co = {
        .env = s->env,
        .image = s->image,
        .initial_rebalance_delay_ms =
            (uint32_t)broker_config_int(c, "group.initial.rebalance.delay.ms"),
        .session_timeout_min_ms =
            (uint32_t)broker_config_int(c, "group.min.session.timeout.ms"),
        .session_timeout_max_ms =
            (uint32_t)broker_config_int(c, "group.max.session.timeout.ms"),
        .consumer_size_max =
            (int32_t)broker_config_int(c, "group.consumer.max.size"),
        .group_size_max = (uint32_t)broker_config_int(c, "group.max.size"),
        .groups_upgrade = migrates(c, "upgrade"),
        .groups_downgrade = migrates(c, "downgrade"),
        .consumer_session_ms =
            (uint32_t)broker_config_int(c, "group.consumer.session.timeout.ms"),
        .consumer_heartbeat_ms = (uint32_t)broker_config_int(
            c, "group.consumer.heartbeat.interval.ms"),
        .consumer_assigns_ranges = config_assignor_is_range(c),
        .consumer_heartbeat_least_ms = heartbeat_least_ms(c),
        .offsets_retention_ms =
            broker_config_int(c, "offsets.retention.minutes") * 60000,
        .offsets_check_ms =
            interval_ms(c, "offsets.retention.check.interval.ms"),
        .offset_metadata_max =
            (int32_t)broker_config_int(c, "offset.metadata.max.bytes"),
        .share = share_group_settings(c),
        .streams = streams_group_settings(c),
        .share_call = share_call_start,
        .share_call_arg = s,
    };
    s->coordinator = coordinator_new(&co);
    struct transactions_options to_end = {
        .env = s->env,
        .mark = transaction_mark,
        .arg = s,
        .timeout_max_ms = broker_config_int(c, "transaction.max.timeout.ms"),
        .id_expiration_ms =
            broker_config_int(c, "transactional.id.expiration.ms"),
        .no_small_transactions = b->options.small_limits.no_small_transactions,
    };
    s->transactions = transactions_new(&to_end);
    /* Until the metadata has caught up, the coordinators would act on topics
     * that were since created, undeleted or created again. */
    replicated_topic_hold(coordinator_log(s->coordinator), true);
    replicated_topic_hold(transactions_log(s->transactions), true);
    transaction_calls_open(s);
    share_route_open(s);
    b->options.front->shard_open(s);
    peer_status_start(s);
    copy_rate_start(s);
    if (s->index == 0) {
        end_offsets_serve(s);
        disk_usage_serve(s);
    }
    s->up = true;
    return ERR_OK;
}

void shard_free(struct broker_shard *s)
{
    ASSERT(s->opening == NULL && s->loads == NULL); /* shard_partitions_stop */
    peer_status_free(s);
    copy_rate_free(s);
    shard_leaders_free(s);
    past_traffic_free(s);
    if (s->clients != NULL) {
        s->broker->options.front->shard_free(s);
    }
    if (s->coordinator != NULL) {
        coordinator_free(s->coordinator);
    }
    if (s->transactions != NULL) {
        transactions_free(s->transactions);
        transaction_calls_free(s);
    }
    if (s->partitions_of != NULL) {
        partition_shard_free(s->partitions_of);
    }
    mem_free(s->shares);
    relocations_free(s);
    shard_disks_free(s);
    if (s->transport != NULL) {
        transport_free(s->transport);
    }
    image_free(s->own_image);
    mem_free(s);
}
