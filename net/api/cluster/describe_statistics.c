/* DescribeStatistics. The request's shard lists the topics that the client may
 * see. The response then visits one shard after the other, and each adds its
 * counters, a bounded number of partitions per event loop iteration. */
#include <stdio.h>

#include "broker/shard/traffic.h"
#include "net/api/api.h"
#include "net/api/walk.h"
#include "net/usage/request_usage.h"
#include "net/wire/stats.h"
#include "partition/tier/tier.h"
#include "raft/host/stats.h"
#include "schema/describe_statistics.h"

#define NS_PER_US 1000

/* Extra state for each row of `out.topics`. */
struct listed_topic {
    int32_t n_partitions;
    bool is_here;
};

struct statistics_call {
    struct request *rq;
    struct describe_statistics_request in;
    struct describe_statistics_response out;
    struct api_walk walk;
    bool allocated;
    /* The last topic that the walk has looked at. */
    char last_name[TOPIC_NAME_MAX + 1];
    struct listed_topic *listed;
    int topics_max;
    struct uuid detailed_topic; /* the topic that `partitions_of` names */
    int32_t n_detailed;

    /* Used by the shard that is being visited. */
    struct shard_task task;
    struct env_timer timer;
    struct arena arena;
    int topic_at;
    int32_t partition_at, detailed_at;
    struct histogram produce_latency;
    struct raft_stats raft;

    struct env_work work; /* reads /proc, which is slow with many sockets */
};

/* ---- on each shard ------------------------------------------------------- */
static void add_usage(struct describe_statistics_response_traffic *sum,
                      struct usage_traffic more)
{
    sum->bytes_in += more.bytes_in;
    sum->records_in += more.records_in;
    sum->bytes_out += more.bytes_out;
    sum->records_out += more.records_out;
}

static void add_traffic(struct describe_statistics_response_traffic *sum,
                        struct partition_traffic more)
{
    sum->bytes_in += (int64_t)more.bytes_in;
    sum->records_in += (int64_t)more.records_in;
    sum->bytes_out += (int64_t)more.bytes_out;
    sum->records_out += (int64_t)more.records_out;
}

static struct wire_str copy_name(struct arena *arena, struct wire_str name)
{
    return (struct wire_str){arena_copy(arena, name.p, (size_t)name.n), name.n};
}

static void add_clients(struct statistics_call *call, struct broker_shard *s)
{
    const struct usage_row *row = NULL;
    while ((row = usage_next_row(s->clients->usage, row)) != NULL) {
        struct describe_statistics_response_client *out =
            &call->out.clients[call->out.n_clients++];
        *out = (struct describe_statistics_response_client){
            .row_id = row->id,
            .user = copy_name(&call->arena, row->client.user),
            .client_id = copy_name(&call->arena, row->client.client_id),
            .host = copy_name(&call->arena, row->client.host),
            .requests = row->requests,
            .throttled_ms =
                (int64_t)usage_throttled_ms(row, env_now_ms(s->env)),
            .quota = wire_str_of(row->quota)};
        add_usage(&out->traffic, row->traffic);
    }
}

static void add_totals(struct statistics_call *call, struct broker_shard *s)
{
    const struct usage_totals *totals = usage_totals(s->clients->usage);
    const struct net_stats *net = front_stats(s);
    if (s->index == 0) {
        call->out.started_ms = totals->started_wall_ms;
        call->out.uptime_ms =
            (int64_t)(env_now_ms(s->env) - totals->started_ms);
    }
    add_usage(&call->out.traffic, totals->traffic);
    histogram_sum(&call->produce_latency, &totals->produce_latency);
    call->out.connections += (int64_t)net->connections;
    call->out.request_memory_bytes += (int64_t)net->memory;
    call->out.request_memory_max_bytes += (int64_t)net->memory_max;
    if (s->host != NULL) {
        raft_host_stats(s->host, &call->raft);
    }
}

static void add_next_to_topic(struct statistics_call *call,
                              struct broker_shard *s)
{
    struct describe_statistics_response_topic *out =
        &call->out.topics[call->topic_at];
    struct listed_topic *listed = &call->listed[call->topic_at];
    struct partition_id id = {.topic = out->topic_id,
                              .partition = call->partition_at++};
    const struct partition_traffic *past =
        id.partition == 0 ? past_traffic_of(s, &id.topic) : NULL;
    const struct partition *p = shard_find_partition(s, &id);
    if (past != NULL) {
        add_traffic(&out->traffic, *past);
    }
    if (p != NULL) {
        int64_t bytes = partition_size_bytes(p);
        add_traffic(&out->traffic, partition_traffic(p));
        out->replica_bytes += bytes;
        if (partition_role(p).is_leader) {
            out->leader_bytes += bytes;
            out->remote_bytes += (int64_t)partition_tier_status(p).remote_bytes;
        }
    }
    listed->is_here = listed->is_here || past != NULL || p != NULL;
    if (call->partition_at >= listed->n_partitions) {
        call->topic_at++;
        call->partition_at = 0;
    }
}

static void add_replicas(struct arena *arena, const struct group *group,
                         struct describe_statistics_response_partition *out)
{
    struct group_replica_state states[GROUP_MEMBERS_MAX];
    uint64_t last = group_last_index(group).v;
    out->n_replicas = group_replicas(group, states);
    out->replicas =
        arena_array(arena, (size_t)out->n_replicas, sizeof *out->replicas);
    for (int i = 0; i < out->n_replicas; i++) {
        uint64_t match = states[i].match.v;
        out->replicas[i] = (struct describe_statistics_response_replica){
            .node_id = states[i].node,
            .in_sync = states[i].caught_up,
            .reachable = states[i].reachable,
            .votes = states[i].votes,
            .lag = match == 0 ? -1 : (int64_t)(last - match)};
    }
}

static void add_next_partition(struct statistics_call *call,
                               struct broker_shard *s)
{
    struct partition_id id = {.topic = call->detailed_topic,
                              .partition = call->detailed_at++};
    struct partition *p = shard_find_partition(s, &id);
    if (p == NULL || partition_group(p) == NULL) {
        return;
    }
    struct partition_activity activity = partition_activity(p);
    struct partition_waits waits = partition_waits(p);
    struct describe_statistics_response_partition *out =
        &call->out.partitions[call->out.n_partitions++];
    *out = (struct describe_statistics_response_partition){
        .index = id.partition,
        .is_leader = partition_role(p).is_leader,
        .leader_epoch = (int32_t)partition_role(p).term.v,
        .size_bytes = partition_size_bytes(p),
        .remote_bytes = (int64_t)partition_tier_status(p).remote_bytes,
        .segment_bytes_out = (int64_t)activity.segment_bytes_out,
        .batches = (int64_t)activity.batches,
        .batches_ms = (int64_t)activity.batches_ms,
        .rejected_batches = (int64_t)activity.rejected_batches,
        .last_rejection = (int16_t)activity.last_rejection,
        .commit_wait_ms = waits.commit_ms,
        .wal_space_wait_ms = waits.wal_space_ms,
        .high_watermark = partition_high_watermark(p).v,
        .last_stable_offset = partition_last_stable(p).v,
        .open_transaction_ms = (int64_t)partition_open_transaction_ms(p)};
    add_traffic(&out->traffic, partition_traffic(p));
    if (out->is_leader) {
        add_replicas(&call->arena, partition_group(p), out);
    }
}

static void visit_continue(struct env_timer *timer)
{
    struct statistics_call *call = timer->arg;
    for (int step = 0; step < LIMIT_TURN_STEPS; step++) {
        if (call->topic_at < call->out.n_topics) {
            add_next_to_topic(call, call->task.to);
        } else if (call->detailed_at < call->n_detailed) {
            add_next_partition(call, call->task.to);
        } else {
            shard_task_end(&call->task);
            return;
        }
    }
    env_timer_start(timer, 0);
}

static void visit_start(struct shard_task *task)
{
    struct statistics_call *call = task->arg;
    add_totals(call, task->to);
    if (call->in.include_clients) {
        add_clients(call, task->to);
    }
    call->topic_at = call->partition_at = call->detailed_at = 0;
    env_timer_init(task->to->env, &call->timer, visit_continue, call);
    visit_continue(&call->timer);
}

/* ---- the response -------------------------------------------------------- */
static struct describe_statistics_response_histogram histogram_of(
    struct request *rq, const struct histogram *h)
{
    return (struct describe_statistics_response_histogram){
        .counts = arena_copy(&rq->arena, h->counts, sizeof h->counts),
        .n_counts = HISTOGRAM_STEPS + 1,
        .sum_us = (int64_t)(h->sum_ns / NS_PER_US)};
}

static void set_latencies(struct statistics_call *call)
{
    struct describe_statistics_response *out = &call->out;
    out->n_bucket_limits_us = HISTOGRAM_STEPS;
    out->bucket_limits_us =
        api_alloc(call->rq, HISTOGRAM_STEPS, sizeof *out->bucket_limits_us);
    for (int i = 0; i < HISTOGRAM_STEPS; i++) {
        out->bucket_limits_us[i] = (int64_t)(histogram_steps_ns[i] / NS_PER_US);
    }
    out->produce_latency = histogram_of(call->rq, &call->produce_latency);
    out->fsync_latency = histogram_of(call->rq, &call->raft.flush);
    out->n_peers = call->raft.n_peers;
    out->peers = api_alloc(call->rq, (size_t)out->n_peers, sizeof *out->peers);
    for (int i = 0; i < out->n_peers; i++) {
        out->peers[i].node_id = call->raft.peers[i].node;
        out->peers[i].up = call->raft.peers[i].up;
        out->peers[i].round_trip_us = (int32_t)call->raft.peers[i].rtt_us;
    }
}

static void measure_process(struct env_work *work)
{
    struct statistics_call *call = work->arg;
    struct env_usage process;
    env_usage(work->env, &process);
    call->out.cpu_us = (int64_t)process.cpu_us;
    call->out.memory_bytes = (int64_t)process.memory_bytes;
}

static void respond(struct env_work *work)
{
    struct statistics_call *call = work->arg;
    struct describe_statistics_response *out = &call->out;
    int n_here = 0;
    for (int i = 0; i < out->n_topics; i++) {
        if (call->listed[i].is_here) {
            out->topics[n_here++] = out->topics[i];
        }
    }
    out->n_topics = n_here;
    set_latencies(call);
    arena_move(&call->rq->arena, &call->arena);
    request_respond(call->rq, &describe_statistics_response_message, out);
}

static void visit(struct statistics_call *call, unsigned shard);

static void visit_finish(struct shard_task *task)
{
    struct statistics_call *call = task->arg;
    if (task->to->index + 1 < (unsigned)call->out.shards) {
        visit(call, task->to->index + 1);
    } else {
        call->work = (struct env_work){
            .run = measure_process, .done = respond, .arg = call};
        env_work_submit(call->rq->env, ENV_POOL_IO, &call->work);
    }
}

static void visit(struct statistics_call *call, unsigned shard)
{
    call->task = (struct shard_task){
        .start = visit_start, .finish = visit_finish, .arg = call};
    request_task_begin(call->rq, &call->task,
                       broker_shard(call->rq->shard->broker, shard));
}

/* ---- the request --------------------------------------------------------- */
static size_t clients_max(const struct statistics_call *call)
{
    return call->in.include_clients
               ? (size_t)call->out.shards * LIMIT_USAGE_CLIENTS
               : 0;
}

static int allocate_rows(struct statistics_call *call)
{
    struct describe_statistics_response *out = &call->out;
    struct arena *arena = &call->rq->arena;
    size_t topics = (size_t)call->topics_max * sizeof *out->topics;
    size_t clients = clients_max(call) * sizeof *out->clients;
    size_t partitions = (size_t)call->n_detailed * sizeof *out->partitions;
    /* Ask for twice the size of the rows, to cover the names and replica lists
     * that they point to. */
    if (!api_walk_may_gather(&call->walk,
                             2 * (topics + clients + partitions))) {
        return API_WALK_PAUSED;
    }
    if (request_is_outgrown(call->rq)) {
        return 0;
    }
    out->topics = arena_alloc(arena, topics);
    out->clients = arena_alloc(arena, clients);
    out->partitions = arena_alloc(arena, partitions);
    call->listed =
        arena_array(arena, (size_t)call->topics_max, sizeof *call->listed);
    call->allocated = true;
    return 1;
}

/* Lists the next topic. The position is kept as a name, because topics may be
 * created or deleted between steps. */
static int list_next_topic(struct api_walk *walk)
{
    struct statistics_call *call = walk->rq->handler_data;
    struct describe_statistics_response *out = &call->out;
    if (!call->allocated) {
        return allocate_rows(call);
    }
    const struct image_topic *const *topics = NULL;
    int n = access_topics(walk->rq, ACCESS_GRANTED, &topics);
    int at = image_topics_place(walk->rq->shard->image, call->last_name);
    at += at < n && strcmp(topics[at]->name, call->last_name) == 0;
    if (at == n || out->n_topics == call->topics_max) {
        return 0;
    }
    snprintf(call->last_name, sizeof call->last_name, "%s", topics[at]->name);
    if (access_topic_name(walk->rq, ACCESS_DESCRIBE,
                          wire_str_of(call->last_name)) == KAFKA_NONE) {
        call->listed[out->n_topics].n_partitions = topics[at]->n_partitions;
        out->topics[out->n_topics++] =
            (struct describe_statistics_response_topic){
                .name = api_copy(walk->rq, call->last_name),
                .topic_id = topics[at]->id};
    }
    return 1;
}

static void topics_listed(struct api_walk *walk)
{
    if (!api_ends_outgrown(walk->rq)) {
        visit(walk->rq->handler_data, 0);
    }
}

static enum kafka_error authorize(struct statistics_call *call)
{
    const struct image_topic *topic = NULL;
    if (access_cluster(call->rq, ACCESS_DESCRIBE) != KAFKA_NONE) {
        call->out.error_message =
            WIRE_STR("Statistics require Describe on the cluster.");
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (call->in.include_clients &&
        access_cluster(call->rq, ACCESS_DESCRIBE_CONFIGS) != KAFKA_NONE) {
        call->out.error_message = WIRE_STR(
            "Client statistics require DescribeConfigs on the cluster.");
        return KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    }
    if (call->in.partitions_of.n < 0) {
        return KAFKA_NONE;
    }
    enum kafka_error error = access_topic(call->rq, ACCESS_DESCRIBE,
                                          call->in.partitions_of, NULL, &topic);
    if (error == KAFKA_NONE) {
        call->detailed_topic = topic->id;
        call->n_detailed = topic->n_partitions;
    }
    return error;
}

void api_describe_statistics(struct request *rq)
{
    struct statistics_call *call = api_alloc(rq, 1, sizeof *call);
    const struct image_topic *const *topics = NULL;
    call->rq = rq;
    if (!request_decode(rq, &describe_statistics_request_message, &call->in)) {
        return;
    }
    describe_statistics_response_init(&call->out);
    call->out.error_message = WIRE_NULL_STR;
    call->out.node_id = broker_node(rq->shard->broker);
    call->out.error_code = (int16_t)authorize(call);
    if (call->out.error_code != KAFKA_NONE) {
        request_respond(rq, &describe_statistics_response_message, &call->out);
        return;
    }
    call->out.shards = (int32_t)broker_n_shards(rq->shard->broker);
    if (call->in.include_topics) {
        call->topics_max = access_topics(rq, ACCESS_GRANTED, &topics);
    }
    rq->handler_data = call;
    api_walk_begin(&call->walk, rq, list_next_topic, topics_listed);
}
