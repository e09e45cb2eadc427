#include "net/route/group_api.h"

#include "base/assert.h"
#include "coordinator/limits.h"
#include "net/limits.h"
#include "net/wire/connection.h"

/* Reserved for the first attempt of a read: a group of some 100 members. */
#define FIRST_RESERVATION ((size_t)32 << 10)
/* The default session timeout. A client that has sent no heartbeat for this
 * long is no member, and only NOT_COORDINATOR would send it elsewhere. */
#define MEMBER_MS 45000
/* Twice the longer default heartbeat interval. A client that repeats its
 * OffsetFetch for this long has stopped its heartbeats, as while it closes. */
#define RETRY_MS 10000

enum kafka_error group_api_no_coordinator(const struct request *rq)
{
    return rq->client->routed || rq->client->forwarded
               ? KAFKA_COORDINATOR_NOT_AVAILABLE
               : KAFKA_NOT_COORDINATOR;
}

void group_api_note_member(struct request *rq)
{
    const struct request_client *c = rq->client;
    if (c->librdkafka && !c->routed && !c->forwarded) {
        connection_client(rq)->member_until_ms =
            env_now_ms(rq->shard->env) + MEMBER_MS;
    }
}

static void end_membership_by(struct request *rq, uint64_t deadline_ms)
{
    if (deadline_ms < rq->client->member_until_ms) {
        connection_client(rq)->member_until_ms = deadline_ms;
    }
}

void group_api_note_leave(struct request *rq)
{
    end_membership_by(rq, 0);
}

enum kafka_error group_api_offset_fetch_error(struct request *rq,
                                              enum kafka_error error)
{
    uint64_t now = env_now_ms(rq->shard->env);
    if (error != KAFKA_NOT_COORDINATOR || now >= rq->client->member_until_ms) {
        return error;
    }
    end_membership_by(rq, now + RETRY_MS);
    return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
}

enum kafka_error group_api_locate(struct request *rq, enum access op,
                                  struct wire_str group, int32_t *index,
                                  struct broker_shard **owner)
{
    enum kafka_error e = access_group(rq, op, group);
    const struct image_topic *topic = access_offsets_topic(rq);
    if (e != KAFKA_NONE) {
        return e;
    }
    if (topic == NULL) {
        return group_api_no_coordinator(rq);
    }
    *index = coordinator_partition_of(api_text(group), topic->n_partitions);
    struct partition_id id = {.topic = topic->id, .partition = *index};
    *owner = shard_owner(rq->shard, &id);
    return KAFKA_NONE;
}

static void step_start(struct shard_task *task)
{
    struct group_step *step = task->arg;
    step->start(step, task->to->coordinator);
}

static void step_finish(struct shard_task *task)
{
    struct group_step *step = task->arg;
    if (step->missing > 0) { /* the state may grow a little meanwhile */
        step->reserved = step->missing + step->missing / 8;
        env_timer_start(&step->retry, 0);
        return;
    }
    arena_move(&step->rq->arena, &step->arena);
    step->back(step);
}

static void step_send(struct group_step *step, struct broker_shard *owner)
{
    ASSERT(step->task.state == SHARD_TASK_IDLE);
    step->missing = 0;
    arena_init(&step->arena, 0);
    step->task = (struct shard_task){
        .start = step_start, .finish = step_finish, .arg = step};
    request_task_begin(step->rq, &step->task, owner);
}

void group_api_begin(struct request *rq, struct group_step *step,
                     struct broker_shard *owner)
{
    step->rq = rq;
    step->reserved = 0;
    step_send(step, owner);
}

static void read_when_reserved(void *arg)
{
    struct group_step *step = arg;
    if (request_may_gather(step->rq, step->reserved, read_when_reserved,
                           step) &&
        !api_ends_outgrown(step->rq)) {
        step_send(step, step->task.to);
    }
}

static void read_again(struct env_timer *timer)
{
    read_when_reserved(timer->arg);
}

void group_api_read(struct request *rq, struct group_step *step,
                    struct broker_shard *owner)
{
    step->rq = rq;
    step->reserved = FIRST_RESERVATION;
    step->task.to = owner;
    env_timer_init(rq->shard->env, &step->retry, read_again, step);
    read_when_reserved(step);
}

void group_api_read_more(struct group_step *step)
{
    ASSERT(step->reserved > 0);
    env_timer_start(&step->retry, 0);
}

bool group_api_read_has_room(const struct group_step *step)
{
    return step->arena.used + step->missing < FIRST_RESERVATION / 2;
}

void group_api_read_done(struct group_step *step)
{
    ASSERT(step->reserved > 0);
    if (step->arena.used + step->missing > step->reserved) {
        step->missing += step->arena.used;
        arena_free(&step->arena);
    }
    shard_task_end(&step->task);
}

void group_api_run(struct request *rq, struct group_step *step, enum access op,
                   struct wire_str group, int32_t *index,
                   enum kafka_error *error)
{
    struct broker_shard *owner = NULL;
    step->rq = rq;
    *error = group_api_locate(rq, op, group, index, &owner);
    if (*error != KAFKA_NONE) {
        step->back(step);
        return;
    }
    group_api_begin(rq, step, owner);
}

static void piece_run(struct group_pieces *pieces)
{
    pieces->first += pieces->n;
    int left = pieces->total - pieces->first;
    pieces->n = left < LIMIT_TURN_OFFSETS ? left : LIMIT_TURN_OFFSETS;
    request_in_pieces(pieces->rq, pieces->n < left);
    pieces->run(pieces);
}

static void piece_due(struct env_timer *timer)
{
    piece_run(timer->arg);
}

void group_pieces_begin(struct group_pieces *pieces, struct request *rq,
                        int total, void (*run)(struct group_pieces *pieces))
{
    *pieces = (struct group_pieces){.rq = rq, .run = run, .total = total};
    env_timer_init(rq->shard->env, &pieces->timer, piece_due, pieces);
    piece_run(pieces);
}

void group_pieces_begin_commit(struct group_pieces *pieces, struct request *rq,
                               struct wire_str group, int total,
                               void (*run)(struct group_pieces *pieces))
{
    if ((int64_t)group.n * total <= LIMIT_OFFSET_KEYS) {
        group_pieces_begin(pieces, rq, total, run);
        return;
    }
    *pieces =
        (struct group_pieces){.rq = rq, .run = run, .n = total, .total = total};
    env_timer_init(rq->shard->env, &pieces->timer, piece_due, pieces);
    run(pieces);
}

bool group_pieces_next(struct group_pieces *pieces, bool failed)
{
    ASSERT(pieces->rq->n_tasks == 0 && !env_timer_running(&pieces->timer));
    ASSERT(pieces->first + pieces->n <= pieces->total);
    if (failed || pieces->first + pieces->n == pieces->total) {
        request_in_pieces(pieces->rq, false);
        return false;
    }
    env_timer_start(&pieces->timer, 0);
    return true;
}

/* At any other time, what is added to the step's arena would leak. */
static bool is_running(const struct group_step *step)
{
    return step->task.state == SHARD_TASK_RUNNING &&
           env_is_current(step->task.to->env);
}

void *group_api_alloc(struct group_step *step, size_t count, size_t size)
{
    ASSERT(is_running(step));
    return arena_array(&step->arena, count, size);
}

/* False: the bytes exceed a read's reservation, and were only counted. */
static bool may_copy(struct group_step *step, size_t size)
{
    ASSERT(is_running(step));
    if (step->reserved == 0 ||
        step->arena.used + step->missing + size <= step->reserved) {
        return true;
    }
    step->missing += size + _Alignof(max_align_t);
    return false;
}

void *group_api_copy(struct group_step *step, const void *data, size_t size)
{
    return may_copy(step, size) ? arena_copy(&step->arena, data, size) : NULL;
}

struct wire_str group_api_keep(struct group_step *step, struct wire_str t)
{
    if (t.n < 0) {
        return WIRE_NULL_STR;
    }
    size_t n = (size_t)t.n;
    if (!may_copy(step, n)) {
        return WIRE_STR("");
    }
    return (struct wire_str){
        .p = arena_copy(&step->arena, n == 0 ? "" : t.p, n), .n = t.n};
}

struct wire_bytes group_api_keep_bytes(struct group_step *step,
                                       struct wire_bytes b)
{
    if (b.n <= 0 || !may_copy(step, (size_t)b.n)) {
        return (struct wire_bytes){.p = NULL, .n = 0};
    }
    return (struct wire_bytes){.p = arena_copy(&step->arena, b.p, (size_t)b.n),
                               .n = b.n};
}
