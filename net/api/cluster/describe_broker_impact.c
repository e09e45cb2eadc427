/* Presents metadata/placement/broker_impact.h to the commands and the console.
 */
#include "net/api/cluster/describe_broker_impact.h"

#include <stdlib.h>
#include <string.h>

#include "broker/cluster_health.h"
#include "metadata/placement/broker_impact.h"
#include "net/api/api.h"
#include "net/api/walk.h"

/* Bounds the sizes in a request, so that their sums cannot overflow. */
#define BYTES_MAX (INT64_C(1) << 60)

typedef struct describe_broker_impact_response_topic topic_row;
typedef struct describe_broker_impact_response_partition partition_row;

struct impact_call {
    struct api_walk walk;
    struct impact_walk impact;
    const struct describe_broker_impact_request *in;
    struct describe_broker_impact_response out;
    describe_broker_impact_done *done;
    struct partition_examples obstacles[OBSTACLES];
    int32_t topics_capacity, partitions_capacity;
};

/* ---- the client's sizes -------------------------------------------------- */
static bool is_bounded(int64_t bytes)
{
    return bytes >= -BYTES_MAX && bytes <= BYTES_MAX;
}

static bool is_valid(const struct describe_broker_impact_request *in)
{
    bool valid = in->broker_id >= 0 && in->n_disks <= LIMIT_BROKERS;
    for (int i = 0; valid && i < in->n_disks; i++) {
        const struct describe_broker_impact_request_disk *d = &in->disks[i];
        valid = d->total_bytes >= 0 && is_bounded(d->total_bytes) &&
                is_bounded(d->free_bytes) && is_bounded(d->writable_bytes) &&
                d->high_percent >= 0 && d->high_percent <= 100;
    }
    int64_t left = BYTES_MAX;
    for (int i = 0; valid && i < in->n_sizes; i++) {
        valid = in->sizes[i].bytes >= 0 && in->sizes[i].bytes <= left;
        left -= valid ? in->sizes[i].bytes : 0;
    }
    return valid;
}

static struct placement_disk disk_of(void *arg, node_id node)
{
    const struct impact_call *call = arg;
    for (int i = 0; i < call->in->n_disks; i++) {
        const struct describe_broker_impact_request_disk *d =
            &call->in->disks[i];
        if (d->broker_id == node) {
            return (struct placement_disk){d->total_bytes, d->free_bytes,
                                           d->writable_bytes, d->high_percent};
        }
    }
    return (struct placement_disk){0};
}

static int by_partition(const void *a, const void *b)
{
    const struct describe_broker_impact_request_size *x = a, *y = b;
    int32_t n = x->topic.n < y->topic.n ? x->topic.n : y->topic.n;
    int order = n > 0 ? memcmp(x->topic.p, y->topic.p, (size_t)n) : 0;
    order = order != 0 ? order : x->topic.n - y->topic.n;
    return order != 0 ? order
                      : (x->partition_index > y->partition_index) -
                            (x->partition_index < y->partition_index);
}

static int64_t size_of(void *arg, const char *topic, int32_t index)
{
    const struct impact_call *call = arg;
    const struct describe_broker_impact_request_size key = {
        .topic = wire_str_of(topic), .partition_index = index};
    const struct describe_broker_impact_request_size *found =
        bsearch(&key, call->in->sizes, (size_t)call->in->n_sizes, sizeof key,
                by_partition);
    return found != NULL ? found->bytes : 0;
}

/* ---- the response -------------------------------------------------------- */
/* Returns the array with space for one more element. */
static void *grow(struct request *rq, void *array, int32_t n, int32_t *capacity,
                  size_t size)
{
    if (n < *capacity) {
        return array;
    }
    *capacity = n == 0 ? 1 : 2 * n;
    void *larger = api_alloc(rq, (size_t)*capacity, size);
    return n == 0 ? larger : memcpy(larger, array, (size_t)n * size);
}

static int32_t *ids_of(struct request *rq, const struct image_partition *p)
{
    int32_t *ids = api_alloc(rq, (size_t)p->n_replicas, sizeof *ids);
    for (int k = 0; k < p->n_replicas; k++) {
        ids[k] = p->replicas[k].node;
    }
    return ids;
}

static void add_row(struct impact_call *call, const struct partition_impact *p)
{
    struct request *rq = call->walk.rq;
    struct describe_broker_impact_response *out = &call->out;
    if (out->n_topics == 0 ||
        !wire_str_is(out->topics[out->n_topics - 1].name, p->topic->name)) {
        out->topics = grow(rq, out->topics, out->n_topics,
                           &call->topics_capacity, sizeof *out->topics);
        out->topics[out->n_topics++].name = api_copy(rq, p->topic->name);
        call->partitions_capacity = 0;
    }
    topic_row *t = &out->topics[out->n_topics - 1];
    t->partitions = grow(rq, t->partitions, t->n_partitions,
                         &call->partitions_capacity, sizeof *t->partitions);
    t->partitions[t->n_partitions++] = (partition_row){
        .partition_index = p->index,
        .replicas = ids_of(rq, &p->from),
        .n_replicas = p->from.n_replicas,
        .target_replicas = ids_of(rq, &p->to),
        .n_target_replicas =
            p->move_obstacle == OBSTACLE_NONE ? p->to.n_replicas : 0,
        .move_obstacle = wire_str_of(obstacle_texts[p->move_obstacle]),
        .is_leader = p->is_leader,
        .next_leader_id = p->next_leader,
        .disk_loss = wire_str_of(disk_loss_texts[p->disk_loss])};
}

static void add_obstacle(struct impact_call *call, enum obstacle obstacle,
                         const struct partition_impact *p)
{
    partition_examples_add(&call->obstacles[obstacle], p->topic->name,
                           p->index);
}

static void visit(void *arg, const struct partition_impact *p)
{
    struct impact_call *call = arg;
    if ((access_topic_operations(call->walk.rq, wire_str_of(p->topic->name)) &
         (1 << ACCESS_DESCRIBE)) == 0) {
        return;
    }
    call->out.replicas++;
    call->out.leaders += p->is_leader;
    call->out.transferable_leaders += p->next_leader >= 0;
    add_obstacle(call, p->move_obstacle, p);
    if (p->is_leader && p->next_leader < 0) {
        add_obstacle(call, OBSTACLE_NO_SUCCESSOR, p);
    }
    if (p->stop_loses_majority) {
        add_obstacle(call, OBSTACLE_NEEDED, p);
    }
    if (call->in->include_partitions) {
        add_row(call, p);
    }
}

/* A sentence for each obstacle from `first` to `last` that was found. */
static struct wire_str *sentences(struct impact_call *call, int first, int last,
                                  int32_t *n)
{
    struct request *rq = call->walk.rq;
    struct wire_str *out = api_alloc(rq, OBSTACLES, sizeof *out);
    for (int i = first; i <= last; i++) {
        const struct partition_examples *e = &call->obstacles[i];
        if (e->n > 0) {
            out[(*n)++] = wire_str_of(arena_printf(
                &rq->arena, "For %s%d partition%s, %s%s",
                e->n == 1 ? "" : "each of ", e->n, e->n == 1 ? "" : "s",
                obstacle_texts[i], e->names));
        }
    }
    return out;
}

static int step(struct api_walk *walk)
{
    struct impact_call *call = (struct impact_call *)walk;
    /* Either array may double in this step. */
    size_t more =
        2 * ((size_t)call->topics_capacity * sizeof(topic_row) +
             (size_t)(call->partitions_capacity + IMPACT_PARTITIONS_PER_STEP) *
                 sizeof(partition_row));
    if (call->in->include_partitions && !api_walk_may_gather(walk, more)) {
        return API_WALK_PAUSED;
    }
    return request_is_outgrown(walk->rq)
               ? 0
               : shard_impact_step(walk->rq->shard, &call->impact);
}

static void finish(struct api_walk *walk)
{
    struct impact_call *call = (struct impact_call *)walk;
    struct describe_broker_impact_response *out = &call->out;
    if (api_ends_outgrown(walk->rq)) {
        return;
    }
    out->replica_obstacles =
        sentences(call, OBSTACLE_NONE + 1, OBSTACLE_NO_SUCCESSOR - 1,
                  &out->n_replica_obstacles);
    out->leader_obstacles = sentences(call, OBSTACLE_NO_SUCCESSOR,
                                      OBSTACLES - 1, &out->n_leader_obstacles);
    call->done(walk->rq, out);
}

void describe_broker_impact_begin(
    struct request *rq, const struct describe_broker_impact_request *in,
    describe_broker_impact_done *done)
{
    struct impact_call *call = api_alloc(rq, 1, sizeof *call);
    /* The response reveals which brokers are drained or cordoned. */
    enum kafka_error e = access_cluster(rq, ACCESS_DESCRIBE_CONFIGS);
    if (e != KAFKA_NONE || !is_valid(in)) {
        call->out.error_code =
            (int16_t)(e != KAFKA_NONE ? e : KAFKA_INVALID_REQUEST);
        done(rq, &call->out);
        return;
    }
    call->in = in;
    call->done = done;
    call->impact =
        (struct impact_walk){.node = in->broker_id,
                             .visit = visit,
                             .arg = call,
                             .plans_moves = true,
                             .arena = &rq->arena,
                             .disk_of = disk_of,
                             .size_of = in->n_sizes > 0 ? size_of : NULL};
    api_walk_begin(&call->walk, rq, step, finish);
}

static void send_response(struct request *rq,
                          const struct describe_broker_impact_response *out)
{
    request_respond(rq, &describe_broker_impact_response_message, out);
}

void api_describe_broker_impact(struct request *rq)
{
    struct describe_broker_impact_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &describe_broker_impact_request_message, in)) {
        describe_broker_impact_begin(rq, in, send_response);
    }
}
