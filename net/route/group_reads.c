#include "net/route/group_reads.h"

#include "base/assert.h"
#include "raft/limits.h"

/* Costs in the units of LIMIT_TURN_STEPS. A named partition costs one more. */
#define LOCATE_COST 1
#define READ_COST 8
#define BUCKETS_MAX 256

/* A partition of the internal topic that has some of the request's groups. */
struct group_reads_partition {
    struct group_step step; /* of its barrier; must be first */
    struct group_reads *reads;
    struct group_reads_partition *next; /* in its bucket */
    int32_t index;
    struct replicated_confirmation confirmation;
    struct replicated_read read;
};

struct group_reads_item {
    struct group_reads_item *next; /* of the same shard */
    struct group_reads_partition *partition;
    size_t cost;
};

/* The groups of one shard that are not read yet. */
struct group_reads_queue {
    const struct group_reads_item *first;
    struct group_reads_item *last;
};

/* ---- on the coordinator's shard ------------------------------------------ */
static void read_upcoming(struct group_reads *reads)
{
    const struct group_reads_item *item = reads->upcoming;
    reads->upcoming = item->next;
    reads->piece_cost += item->cost;
    reads->at = (int)(item - reads->items);
    reads->index = item->partition->index;
    reads->confirmation = &item->partition->confirmation;
    reads->ops->read(reads, reads->piece_coordinator);
}

static void read_deferred(struct env_deferred *deferred)
{
    read_upcoming(deferred->arg);
}

void group_reads_next(struct group_reads *reads)
{
    struct group_step *step = &reads->step;
    ASSERT(env_is_current(step->task.to->env));
    if (reads->upcoming == NULL || reads->piece_cost >= LIMIT_TURN_STEPS ||
        !group_api_read_has_room(step)) {
        group_api_read_done(step);
        return;
    }
    reads->next_read = (struct env_deferred){.cb = read_deferred, .arg = reads};
    env_defer(step->task.to->env, &reads->next_read);
}

static void piece_start(struct group_step *step, struct coordinator *c)
{
    struct group_reads *reads = (struct group_reads *)step;
    reads->piece_coordinator = c;
    reads->upcoming = reads->queues[reads->shard].first;
    reads->piece_cost = 0;
    read_upcoming(reads);
}

/* After a failure, the reads of the partition's groups report the error. */
static void barrier_done(struct replicated_read *read, const void *state)
{
    struct group_step *step = read->arg;
    (void)state;
    shard_task_end(&step->task);
}

static void barrier_start(struct group_step *step, struct coordinator *c)
{
    struct group_reads_partition *p = (struct group_reads_partition *)step;
    p->read = (struct replicated_read){
        .cb = barrier_done, .arg = step, .confirmation = &p->confirmation};
    coordinator_confirm(c, p->index, &p->read);
}

/* ---- the pieces ---------------------------------------------------------- */
/* Finds the next shard with unread groups. If there is none, ends the reads and
 * returns false. */
static bool next_shard(struct group_reads *reads)
{
    struct request *rq = reads->step.rq;
    if (api_ends_outgrown(rq)) {
        return false;
    }
    for (; reads->shard < broker_n_shards(rq->shard->broker); reads->shard++) {
        if (reads->queues[reads->shard].first != NULL) {
            return true;
        }
    }
    reads->ops->done(reads);
    return false;
}

static void piece_begin(struct group_reads *reads)
{
    struct request *rq = reads->step.rq;
    group_api_read(rq, &reads->step,
                   broker_shard(rq->shard->broker, reads->shard));
}

static void piece_due(struct env_timer *timer)
{
    piece_begin(timer->arg);
}

static void piece_back(struct group_step *step)
{
    struct group_reads *reads = (struct group_reads *)step;
    struct group_reads_queue *queue = &reads->queues[reads->shard];
    ASSERT(queue->first != reads->upcoming);
    for (; queue->first != reads->upcoming; queue->first = queue->first->next) {
        reads->ops->back(reads, (int)(queue->first - reads->items));
    }
    if (next_shard(reads)) {
        env_timer_start(&reads->next_piece, 0);
    }
}

/* ---- locating and confirming --------------------------------------------- */
static void wait_end(struct group_reads *reads)
{
    ASSERT(reads->n_waiting > 0);
    if (--reads->n_waiting == 0 && next_shard(reads)) {
        piece_begin(reads);
    }
}

static void barrier_back(struct group_step *step)
{
    wait_end(((struct group_reads_partition *)step)->reads);
}

static size_t n_buckets(const struct group_reads *reads)
{
    return reads->n < BUCKETS_MAX ? (size_t)reads->n : BUCKETS_MAX;
}

/* Starts the barrier of a partition that is new to the request. A single group
 * needs none in advance: its read waits for one. */
static struct group_reads_partition *partition_get(struct group_reads *reads,
                                                   int32_t index,
                                                   struct broker_shard *owner)
{
    struct group_reads_partition **bucket =
        &reads->buckets[(size_t)index % n_buckets(reads)];
    struct group_reads_partition *p = *bucket;
    while (p != NULL && p->index != index) {
        p = p->next;
    }
    if (p != NULL) {
        return p;
    }
    p = api_alloc(reads->step.rq, 1, sizeof *p);
    *p = (struct group_reads_partition){
        .step = {.start = barrier_start, .back = barrier_back},
        .reads = reads,
        .next = *bucket,
        .index = index};
    *bucket = p;
    if (reads->n > 1 && !reads->ops->without_barrier) {
        reads->n_waiting++;
        group_api_begin(reads->step.rq, &p->step, owner);
    }
    return p;
}

static void queue_add(struct group_reads_queue *queue,
                      struct group_reads_item *item)
{
    if (queue->last == NULL) {
        queue->first = item;
    } else {
        queue->last->next = item;
    }
    queue->last = item;
}

static struct group_reads *reads_of(struct api_walk *walk)
{
    return (void *)((char *)walk - offsetof(struct group_reads, walk));
}

static int locate_next(struct api_walk *walk)
{
    struct group_reads *reads = reads_of(walk);
    const struct group_reads_ops *ops = reads->ops;
    int i = reads->n_located;
    if (i == reads->n) {
        return 0;
    }
    size_t n_named = ops->n_named == NULL ? 0 : ops->n_named(reads, i);
    if (!api_walk_may_gather(walk, n_named * ops->named_bytes)) {
        return API_WALK_PAUSED;
    }
    if (request_is_outgrown(walk->rq)) {
        return 0;
    }
    int32_t index;
    struct broker_shard *owner;
    reads->n_located++;
    if (ops->locate(reads, i, &index, &owner)) {
        reads->items[i] = (struct group_reads_item){
            .partition = partition_get(reads, index, owner),
            .cost = READ_COST + n_named};
        queue_add(&reads->queues[owner->index], &reads->items[i]);
    }
    return LOCATE_COST +
           (n_named < LIMIT_TURN_STEPS ? (int)n_named : LIMIT_TURN_STEPS);
}

static void located(struct api_walk *walk)
{
    wait_end(reads_of(walk));
}

void group_reads_begin(struct group_reads *reads, struct request *rq,
                       const struct group_reads_ops *ops, int n)
{
    ASSERT(n >= 0 && reads->ops == NULL);
    reads->step =
        (struct group_step){.rq = rq, .start = piece_start, .back = piece_back};
    reads->ops = ops;
    reads->n = n;
    reads->items = api_alloc(rq, (size_t)n, sizeof *reads->items);
    reads->queues = api_alloc(rq, broker_n_shards(rq->shard->broker),
                              sizeof *reads->queues);
    reads->buckets = api_alloc(rq, n_buckets(reads), sizeof *reads->buckets);
    reads->n_waiting = 1;
    env_timer_init(rq->shard->env, &reads->next_piece, piece_due, reads);
    api_walk_begin(&reads->walk, rq, locate_next, located);
}
