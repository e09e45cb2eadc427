/* DescribeLogDirs: the data directories of this broker, what its replicas take
 * in each, and the room of its file system: cordoned when that is full, or when
 * it gets no new replicas. */
#include "broker/disk/relocations.h"
#include "metadata/placement/drain.h"
#include "net/route/group_api.h"
#include "partition/tier/tier.h"
#include "net/api/legacy/legacy.h"
#include "schema/describe_log_dirs.h"

struct dirs_call;

/* One shard's part: sizes of the replicas it has, by place in `call->topics`.
 */
struct dirs_lane {
    struct group_step step;
    struct dirs_call *call;
};

struct dirs_topic {
    const char *name;
    struct uuid id;
    bool with_remote_sizes;
    int n;
    struct dirs_partition {
        int32_t index;
        int dir; /* -1: no replica here */
        int64_t bytes, remote_bytes;
        int to; /* it is on its way there, and so far; -1: it stays */
        int64_t copied, lag;
    } * partitions;
};

struct dirs_call {
    struct request *rq;
    struct describe_log_dirs_request in;
    struct dirs_topic *topics;
    int n_topics;
    struct dirs_lane *lanes;
    unsigned n_lanes;
};

static void sizes_of(struct broker_shard *s, struct dirs_topic *t)
{
    for (int i = 0; i < t->n; i++) {
        struct partition_id id = {.topic = t->id,
                                  .partition = t->partitions[i].index};
        if (shard_owner(s, &id) != s) {
            continue;
        }
        struct partition *p = shard_find_partition(s, &id);
        if (p != NULL) {
            int64_t has = partition_size_bytes(p);
            int64_t gets = partition_received_bytes(p);
            t->partitions[i].dir = shard_replica_dir(s, &id);
            t->partitions[i].bytes = has > gets ? has : gets;
            t->partitions[i].remote_bytes =
                t->with_remote_sizes
                    ? (int64_t)partition_tier_status(p).remote_bytes
                    : -1;
            t->partitions[i].to = relocation_progress(
                s, &id, &t->partitions[i].copied, &t->partitions[i].lag);
        }
    }
}

static void lane_start(struct group_step *step, struct coordinator *c)
{
    struct dirs_lane *lane = (struct dirs_lane *)step;
    (void)c;
    for (int i = 0; i < lane->call->n_topics; i++) {
        sizes_of(step->task.to, &lane->call->topics[i]);
    }
    shard_task_end(&step->task);
}

static void answer_topic(struct request *rq, const struct dirs_topic *t,
                         int dir, struct describe_log_dirs_response_result *out)
{
    struct describe_log_dirs_response_topic *to = &out->topics[out->n_topics];
    int n = 0;
    for (int i = 0; i < t->n; i++) {
        n += t->partitions[i].dir == dir || t->partitions[i].to == dir;
    }
    if (n == 0) {
        return;
    }
    to->name = api_copy(rq, t->name);
    to->partitions = api_alloc(rq, (size_t)n, sizeof *to->partitions);
    for (int i = 0; i < t->n; i++) {
        const struct dirs_partition *p = &t->partitions[i];
        if (p->dir == dir) {
            to->partitions[to->n_partitions++] =
                (struct describe_log_dirs_response_partition){
                    .partition_index = p->index,
                    .partition_size = p->bytes,
                    .remote_size = p->remote_bytes};
        } else if (p->to == dir) {
            to->partitions[to->n_partitions++] =
                (struct describe_log_dirs_response_partition){
                    .partition_index = p->index,
                    .partition_size = p->copied,
                    .offset_lag = p->lag,
                    .is_future_key = true,
                    .remote_size = -1};
        }
    }
    out->n_topics++;
}

static void answer_dir(struct dirs_call *call, int i,
                       struct describe_log_dirs_response_result *out)
{
    struct request *rq = call->rq;
    const struct broker *b = rq->shard->broker;
    const struct data_dir *dir = data_dir(broker_data_dirs(b), i);
    uint64_t total, available;
    out->log_dir = api_copy(rq, dir->path);
    out->total_bytes = out->usable_bytes = -1;
    if (atomic_load(&dir->failed)) {
        out->error_code = KAFKA_KAFKA_STORAGE_ERROR;
        return;
    }
    out->is_cordoned =
        disk_space_level(dir->space) != DISK_ROOM ||
        image_dir_is_cordoned(rq->shard->image, broker_node(b), dir->path);
    if (disk_space_measured(dir->space, &total, &available)) {
        out->total_bytes = (int64_t)total;
        out->usable_bytes = (int64_t)available;
        out->repeats_space = call->in.mark_repeated_space &&
                             data_dirs_repeats_space(broker_data_dirs(b), i);
    }
    out->topics = api_alloc(rq, (size_t)call->n_topics, sizeof *out->topics);
    for (int k = 0; k < call->n_topics; k++) {
        answer_topic(rq, &call->topics[k], i, out);
    }
}

static void respond(struct dirs_call *call)
{
    struct request *rq = call->rq;
    struct describe_log_dirs_response out;
    int n = data_dirs_count(broker_data_dirs(rq->shard->broker));
    describe_log_dirs_response_init(&out);
    out.results = api_alloc(rq, (size_t)n, sizeof *out.results);
    out.n_results = n;
    for (int i = 0; i < n; i++) {
        answer_dir(call, i, &out.results[i]);
    }
    request_respond(rq, &describe_log_dirs_response_message, &out);
}

static void lane_begin(struct dirs_call *call, unsigned i)
{
    group_api_begin(call->rq, &call->lanes[i].step,
                    broker_shard(call->rq->shard->broker, i));
}

/* One shard after the other. */
static void lane_back(struct group_step *step)
{
    struct dirs_lane *lane = (struct dirs_lane *)step;
    struct dirs_call *call = lane->call;
    unsigned next = (unsigned)(lane - call->lanes) + 1;
    if (next == call->n_lanes) {
        respond(call);
        return;
    }
    lane_begin(call, next);
}

/* `indexes` NULL: all partitions. */
static void want_topic(struct dirs_call *call, const struct image_topic *topic,
                       const int32_t *indexes, int n)
{
    struct request *rq = call->rq;
    struct dirs_topic *t = &call->topics[call->n_topics++];
    int count = indexes == NULL ? topic->n_partitions : n;
    t->name = arena_strdup(&rq->arena, topic->name);
    t->id = topic->id;
    t->with_remote_sizes = call->in.include_remote_sizes && topic->tiered;
    t->partitions = api_alloc(rq, (size_t)count, sizeof *t->partitions);
    for (int i = 0; i < count; i++) {
        int32_t index = indexes == NULL ? i : indexes[i];
        if (index >= 0 && index < topic->n_partitions) {
            t->partitions[t->n++] =
                (struct dirs_partition){.index = index, .dir = -1, .to = -1};
        }
    }
}

static void want_topics(struct dirs_call *call)
{
    struct request *rq = call->rq;
    const struct describe_log_dirs_request *in = &call->in;
    if (in->n_topics < 0) {
        const struct image_topic *const *topics = NULL;
        int n = access_topics(rq, ACCESS_GRANTED, &topics);
        call->topics = api_alloc(rq, (size_t)n, sizeof *call->topics);
        for (int i = 0; i < n; i++) {
            want_topic(call, topics[i], NULL, 0);
        }
        return;
    }
    call->topics = api_alloc(rq, (size_t)in->n_topics, sizeof *call->topics);
    for (int i = 0; i < in->n_topics; i++) {
        const struct image_topic *topic = NULL;
        static const int32_t none;
        const int32_t *indexes =
            in->topics[i].n_partitions > 0 ? in->topics[i].partitions : &none;
        if (access_topic(rq, ACCESS_GRANTED, in->topics[i].topic, NULL,
                         &topic) == KAFKA_NONE) {
            want_topic(call, topic, indexes, in->topics[i].n_partitions);
        }
    }
}

void api_describe_log_dirs(struct request *rq)
{
    struct dirs_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &describe_log_dirs_request_message, &call->in)) {
        return;
    }
    enum kafka_error e = access_cluster(rq, ACCESS_DESCRIBE);
    if (e != KAFKA_NONE) {
        struct describe_log_dirs_response out;
        describe_log_dirs_response_init(&out);
        out.error_code = (int16_t)e;
        request_respond(rq, &describe_log_dirs_response_message, &out);
        return;
    }
    if (call->in.describe_tier) {
        legacy_describe_tier(rq);
        return;
    }
    want_topics(call);
    call->n_lanes = broker_n_shards(rq->shard->broker);
    call->lanes = api_alloc(rq, call->n_lanes, sizeof *call->lanes);
    for (unsigned i = 0; i < call->n_lanes; i++) {
        call->lanes[i].call = call;
        call->lanes[i].step.start = lane_start;
        call->lanes[i].step.back = lane_back;
    }
    lane_begin(call, 0);
}
