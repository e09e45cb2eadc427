/* The groups are processed in slices, so that neither the memory nor the work
 * per event loop iteration depends on their number. For each slice:
 *
 * 1. A coordinator's shard copies the next groups and their offsets.
 * 2. The request's shard drops what the user may not describe.
 * 3. The partitions' leaders report their end offsets or share state.
 * 4. The lags go into the ranking. */
#include "net/api/groups/list_lags.h"

#include "base/mem.h"
#include "broker/peers/end_offsets.h"
#include "broker/share/share_calls.h"
#include "net/api/api.h"
#include "net/api/groups/lag_ranking.h"
#include "net/api/walk.h"
#include "net/route/group_api.h"
#include "raft/limits.h"

/* A leader that has not responded after LEADER_MS is left out from then on. No
 * slice begins after TOTAL_MS. Together they stay below the console's timeout.
 */
#define LEADER_MS 2000
#define TOTAL_MS 7000
#define SHARE_CALLS_MAX 64
/* The approximate memory of one item of a slice. */
#define ITEM_BYTES ((size_t)256)

enum item_kind { ITEM_GROUP, ITEM_OFFSET, ITEM_SHARE_TOPIC, ITEM_HIDDEN };

struct item {
    struct item *next;
    enum item_kind kind;
    struct wire_str group, topic;
    uint32_t n_members;
    /* An offset. */
    int32_t partition;
    struct lag_facts facts;
    const struct end *end;
    /* A share group's topic. */
    struct uuid topic_id;
    bool assigned;
    int32_t n_partitions;
    struct partition_lag *sums; /* by state; `age_ms` is the highest */
    unsigned states;            /* a bit for each sum in use */
};

struct slice {
    struct arena arena;
    struct item *first, **tail;
    struct end_offsets_query ends;
    size_t n_offsets;
    int steps_left;
};

struct lags_call {
    struct api_walk walk;
    const struct list_group_lags_request *query;
    struct lag_ranking *ranking;
    uint64_t deadline_ms;
    int (*stage)(struct lags_call *call);
    struct list_group_lags_response out;
    list_lags_done *done;

    /* Where the next slice begins. */
    unsigned shard;
    int32_t index, n_indexes; /* partitions of the offsets topic */
    struct group_stats_cursor cursor;

    struct shard_task task;
    struct group_step copying;
    struct slice slice;
    struct item *at;      /* the next item of the current stage */
    int32_t partition_at; /* the next partition of a share group's topic */
    int n_share_calls;
    bool group_visible;
    struct buffer silent_leaders; /* of node_id */
};

static int begin_slice(struct lags_call *call);

static int next_stage(struct lags_call *call,
                      int (*stage)(struct lags_call *call))
{
    call->stage = stage;
    call->at = call->slice.first;
    return 1;
}

static void resume(struct shard_task *task)
{
    struct lags_call *call = task->arg;
    (void)api_walk_pause(&call->walk, 0);
}

static int run_on_shard(struct lags_call *call, unsigned shard,
                        void (*start)(struct shard_task *task))
{
    struct request *rq = call->walk.rq;
    call->task =
        (struct shard_task){.start = start, .finish = resume, .arg = call};
    request_task_begin(rq, &call->task, broker_shard(rq->shard->broker, shard));
    return API_WALK_PAUSED;
}

/* ---- leaders ------------------------------------------------------------- */
static bool is_silent(const struct lags_call *call, node_id node)
{
    const node_id *nodes = (const node_id *)(void *)call->silent_leaders.data;
    for (size_t i = 0; i < call->silent_leaders.size / sizeof node; i++) {
        if (nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static void note_silent(struct lags_call *call, node_id node)
{
    if (!is_silent(call, node)) {
        buffer_append(&call->silent_leaders, &node, sizeof node);
    }
}

/* The broker to query for a partition, or -1. */
static node_id leader_of(const struct lags_call *call,
                         const struct image_topic *topic, int32_t partition)
{
    node_id leader;
    int32_t epoch;
    shard_leader_of(call->walk.rq->shard, topic, partition, &leader, &epoch);
    return is_silent(call, leader) ? -1 : leader;
}

/* ---- 4. ranking ---------------------------------------------------------- */
static void rank_offset(struct lags_call *call, struct item *item)
{
    const struct end *end = item->end;
    struct lag_facts *f = &item->facts;
    f->start = end->start;
    f->stable = end->stable;
    f->end = end->high_watermark.v;
    f->unread = end->unread;
    f->unread_ms =
        lag_age_ms(end->timestamp_ms, env_wall_ms(call->walk.rq->env));
    const struct partition_lag p = {lag_of_consumer(f, LAG_STUCK_MS, NULL),
                                    f->unread_ms, 0};
    lag_ranking_add_partition(call->ranking, item->topic, &p);
}

static int rank_next(struct lags_call *call)
{
    struct item *item = call->at;
    if (item == NULL) {
        return next_stage(call, begin_slice);
    }
    if (item->kind == ITEM_GROUP) {
        lag_ranking_add_group(call->ranking, item->group, item->n_members);
    } else if (item->kind == ITEM_OFFSET) {
        rank_offset(call, item);
    }
    for (int i = 0; item->states >> i != 0; i++) {
        if ((item->states & 1u << i) != 0) {
            lag_ranking_add_partition(call->ranking, item->topic,
                                      &item->sums[i]);
        }
    }
    call->at = item->next;
    return 1;
}

/* ---- 3. share groups ----------------------------------------------------- */
struct share_query {
    struct share_call call;
    struct lags_call *owner;
    struct item *item;
    node_id leader;
    uint64_t deadline_ms;
};

static void add_to_sum(struct item *item, const struct partition_lag *p)
{
    struct partition_lag *sum = &item->sums[p->lag.state];
    bool first = (item->states & 1u << p->lag.state) == 0;
    item->states |= 1u << p->lag.state;
    sum->lag.state = p->lag.state;
    sum->lag.records += p->lag.records;
    sum->waiting += p->waiting;
    sum->age_ms = first || p->age_ms > sum->age_ms ? p->age_ms : sum->age_ms;
}

static const struct partition_lag unknown_lag = {{.state = LAG_UNKNOWN}, -1, 0};

static void share_described(struct share_call *share)
{
    struct share_query *q = share->arg;
    struct env *env = q->owner->walk.rq->env;
    struct partition_lag p = unknown_lag;
    if (share->error == KAFKA_NONE) {
        p.age_ms = lag_age_ms(share->stats.oldest_timestamp, env_wall_ms(env));
        p.lag = lag_of_share(&share->stats, p.age_ms, q->item->assigned,
                             LAG_STUCK_MS, NULL);
        p.waiting = share->stats.waiting;
    } else if (env_now_ms(env) >= q->deadline_ms) {
        note_silent(q->owner, q->leader);
    }
    add_to_sum(q->item, &p);
    q->owner->n_share_calls--;
    mem_free(q);
}

static void query_share_partition(struct lags_call *call, struct item *item,
                                  int32_t partition)
{
    struct request *rq = call->walk.rq;
    uint64_t now = env_now_ms(rq->env);
    const struct image_topic *topic = NULL;
    (void)access_topic(rq, ACCESS_GRANTED, WIRE_NULL_STR, &item->topic_id,
                       &topic);
    node_id leader = topic != NULL && now < call->deadline_ms
                         ? leader_of(call, topic, partition)
                         : -1;
    if (leader < 0) {
        add_to_sum(item, &unknown_lag);
        return;
    }
    struct share_query *q = mem_alloc(sizeof *q);
    *q = (struct share_query){.call = {.kind = SHARE_CALL_DESCRIBE,
                                       .group = item->group,
                                       .partition = {item->topic_id, partition},
                                       .cb = share_described,
                                       .arg = q},
                              .owner = call,
                              .item = item,
                              .leader = leader,
                              .deadline_ms = now + LEADER_MS};
    call->n_share_calls++;
    share_call_start(rq->shard, &q->call);
}

static int query_next_share(struct lags_call *call)
{
    struct item *item = call->at;
    if (call->n_share_calls >= (item == NULL ? 1 : SHARE_CALLS_MAX)) {
        return api_walk_pause(&call->walk, 1);
    }
    if (item == NULL) {
        return next_stage(call, rank_next);
    }
    if (call->partition_at < item->n_partitions) {
        query_share_partition(call, item, call->partition_at++);
    } else {
        call->partition_at = 0;
        call->at = item->next;
    }
    return 1;
}

/* ---- 3. end offsets, on shard 0 ------------------------------------------ */
static void ends_received(struct end_offsets_query *query)
{
    struct lags_call *call = query->arg;
    bool timed_out = env_now_ms(call->task.to->env) >= query->deadline_ms;
    for (size_t i = 0; timed_out && i < query->n; i++) {
        const struct end *end = &query->ends[i];
        if (end->high_watermark.v < 0 && end->last.v == 0) {
            note_silent(call, end->leader);
        }
    }
    shard_task_end(&call->task);
}

static void request_ends(struct shard_task *task)
{
    struct lags_call *call = task->arg;
    end_offsets_request(task->to->broker, &call->slice.ends);
}

/* ---- 2. authorization ---------------------------------------------------- */
static bool is_wanted(const struct lags_call *call, struct wire_str topic)
{
    return call->query->topic.n < 0 ||
           wire_str_equal(call->query->topic, topic);
}

static bool admit_offset(struct lags_call *call, struct item *item)
{
    const struct image_topic *topic;
    if (access_partition(call->walk.rq, ACCESS_DESCRIBE, item->topic, NULL,
                         item->partition, &topic) != KAFKA_NONE) {
        return false;
    }
    struct end *end = &call->slice.ends.ends[call->slice.ends.n++];
    *end = (struct end){.id = {topic->id, item->partition},
                        .leader = leader_of(call, topic, item->partition),
                        .offset = {item->facts.committed}};
    item->end = end;
    return true;
}

static bool admit_share_topic(struct lags_call *call, struct item *item)
{
    struct arena *arena = &call->slice.arena;
    const struct image_topic *topic;
    if (access_topic(call->walk.rq, ACCESS_DESCRIBE, WIRE_NULL_STR,
                     &item->topic_id, &topic) != KAFKA_NONE ||
        !is_wanted(call, wire_str_of(topic->name))) {
        return false;
    }
    item->topic = wire_str_of(arena_strdup(arena, topic->name));
    item->n_partitions = topic->n_partitions;
    item->sums = arena_array(arena, LAG_STATES, sizeof *item->sums);
    return true;
}

static bool admit(struct lags_call *call, struct item *item)
{
    if (item->kind == ITEM_GROUP) {
        /* Describe on the cluster is enough for a plain ListGroups, but not for
         * a group's offsets. */
        call->group_visible = access_group(call->walk.rq, ACCESS_DESCRIBE,
                                           item->group) == KAFKA_NONE;
        return call->group_visible;
    }
    return call->group_visible &&
           (item->kind == ITEM_OFFSET ? admit_offset(call, item)
                                      : admit_share_topic(call, item));
}

static int admit_next(struct lags_call *call)
{
    struct item *item = call->at;
    if (item == NULL) {
        (void)next_stage(call, query_next_share);
        return call->slice.ends.n > 0 ? run_on_shard(call, 0, request_ends) : 1;
    }
    item->kind = admit(call, item) ? item->kind : ITEM_HIDDEN;
    call->at = item->next;
    return 1;
}

/* ---- 1. on the coordinator's shard --------------------------------------- */
static struct wire_str keep(struct slice *s, struct wire_str text)
{
    s->steps_left -= text.n / (int)ITEM_BYTES;
    return (struct wire_str){arena_copy(&s->arena, text.p, (size_t)text.n),
                             text.n};
}

static void append(struct slice *s, const struct item *item)
{
    *s->tail = arena_copy(&s->arena, item, sizeof *item);
    s->tail = &(*s->tail)->next;
}

static void copy_group(void *arg, struct wire_str id, uint32_t n_members)
{
    struct slice *s = &((struct lags_call *)arg)->slice;
    append(s, &(struct item){.kind = ITEM_GROUP,
                             .group = keep(s, id),
                             .n_members = n_members});
}

static void copy_offset(void *arg, const struct coordinator_position *p)
{
    struct lags_call *call = arg;
    struct slice *s = &call->slice;
    if (is_wanted(call, p->topic)) {
        s->n_offsets++;
        append(s, &(struct item){.kind = ITEM_OFFSET,
                                 .topic = keep(s, p->topic),
                                 .partition = p->partition,
                                 .facts = {.committed = p->offset.v,
                                           .committed_ms = p->committed_ms,
                                           .moved_ms = p->moved_ms,
                                           .silent_ms = p->silent_ms}});
    }
}

static void copy_share_topic(void *arg, struct wire_str group,
                             const struct uuid *topic_id, bool assigned)
{
    struct slice *s = &((struct lags_call *)arg)->slice;
    append(s, &(struct item){.kind = ITEM_SHARE_TOPIC,
                             .group = keep(s, group),
                             .topic_id = *topic_id,
                             .assigned = assigned});
}

static void copy_slice(struct group_step *copying, struct coordinator *c)
{
    static const struct group_stats_visitor copier = {
        .group = copy_group,
        .offset = copy_offset,
        .uncommitted = true,
        .share_topic = copy_share_topic};
    struct lags_call *call = copying->rq->handler_data;
    struct slice *s = &call->slice;
    int32_t n = call->n_indexes;
    while (call->index < n &&
           coordinator_group_stats(c, call->index, &call->cursor,
                                   &s->steps_left, &copier, call)) {
        call->index++;
    }
    if (call->index >= n) {
        call->index = 0;
        call->shard++;
    }
    s->ends.ends = arena_array(&s->arena, s->n_offsets, sizeof *s->ends.ends);
    call->at = s->first;
    shard_task_end(&copying->task);
}

static void slice_copied(struct group_step *copying)
{
    struct lags_call *call = copying->rq->handler_data;
    (void)api_walk_pause(&call->walk, 0);
}

/* ---- the request --------------------------------------------------------- */
static bool has_seen_all(const struct lags_call *call)
{
    return call->shard == broker_n_shards(call->walk.rq->shard->broker);
}

static int build_response(struct lags_call *call)
{
    struct request *rq = call->walk.rq;
    if (!api_walk_may_gather(&call->walk, lag_ranking_size(call->ranking))) {
        return API_WALK_PAUSED;
    }
    if (!request_is_outgrown(rq)) {
        call->out.complete = has_seen_all(call) && !call->cursor.skipped;
        lag_ranking_result(call->ranking, call->query->include_topics,
                           &rq->arena, &call->out);
    }
    return 0;
}

static int begin_slice(struct lags_call *call)
{
    struct request *rq = call->walk.rq;
    struct slice *s = &call->slice;
    arena_free(&s->arena);
    *s = (struct slice){
        .tail = &s->first,
        .ends = {.timeout_ms = LEADER_MS, .cb = ends_received, .arg = call},
        .steps_left = LIMIT_TURN_STEPS};
    if (has_seen_all(call) || env_now_ms(rq->env) >= call->deadline_ms) {
        if (call->cursor.in_group && call->group_visible) {
            lag_ranking_drop_group(call->ranking);
        }
        return next_stage(call, build_response);
    }
    size_t held =
        LIMIT_TURN_STEPS * ITEM_BYTES + lag_ranking_size(call->ranking);
    if (!api_walk_may_gather(&call->walk, held)) {
        return API_WALK_PAUSED;
    }
    if (request_is_outgrown(rq)) {
        return 0;
    }
    call->stage = admit_next;
    const struct image_topic *offsets = access_offsets_topic(rq);
    call->n_indexes = offsets != NULL ? offsets->n_partitions : 0;
    call->copying =
        (struct group_step){.start = copy_slice, .back = slice_copied};
    group_api_begin(rq, &call->copying,
                    broker_shard(rq->shard->broker, call->shard));
    return API_WALK_PAUSED;
}

static int step(struct api_walk *walk)
{
    struct lags_call *call = walk->rq->handler_data;
    return call->stage(call);
}

static void finish(struct api_walk *walk)
{
    struct lags_call *call = walk->rq->handler_data;
    lag_ranking_free(call->ranking);
    group_stats_cursor_free(&call->cursor);
    buffer_free(&call->silent_leaders);
    if (!api_ends_outgrown(walk->rq)) {
        call->done(walk->rq, &call->out);
    }
}

void list_lags_begin(struct request *rq,
                     const struct list_group_lags_request *in,
                     list_lags_done *done)
{
    struct lags_call *call = api_alloc(rq, 1, sizeof *call);
    call->query = in;
    call->done = done;
    call->ranking = lag_ranking_new(in->max_groups, in->topic.n >= 0);
    call->deadline_ms = env_now_ms(rq->env) + TOTAL_MS;
    call->stage = begin_slice;
    rq->handler_data = call;
    api_walk_begin(&call->walk, rq, step, finish);
}

static void send_response(struct request *rq,
                          const struct list_group_lags_response *out)
{
    request_respond(rq, &list_group_lags_response_message, out);
}

void api_list_group_lags(struct request *rq)
{
    struct list_group_lags_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &list_group_lags_request_message, in)) {
        list_lags_begin(rq, in, send_response);
    }
}
