#include "net/route/partition_api.h"

#include "base/assert.h"

enum kafka_error partition_api_find(enum kafka_error error,
                                    const struct image_topic *topic,
                                    int32_t index, struct partition_id *id)
{
    if (error != KAFKA_NONE) {
        return error;
    }
    if (index < 0 || index >= topic->n_partitions) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    *id = (struct partition_id){.topic = topic->id, .partition = index};
    return KAFKA_NONE;
}

/* Counts the end of the walk or of a part. True if it was the last. */
static bool fan_release(struct partition_fan *fan)
{
    ASSERT(request_is_active(fan->rq) && fan->outstanding > 0);
    return --fan->outstanding == 0;
}

static void fan_finish(struct api_walk *walk)
{
    struct partition_fan *fan = walk->rq->handler_data;
    ASSERT(walk == &fan->walk);
    ASSERT(fan->topic == fan->n_topics && fan->rq->n_tasks == 0);
    fan->done(fan);
}

static int fan_step(struct api_walk *walk)
{
    struct partition_fan *fan = walk->rq->handler_data;
    if (fan->topic == fan->n_topics) {
        return 0;
    }
    if (walk->fresh || fan->part == 0) {
        fan->n_parts = fan->list->topic(fan, fan->topic);
    }
    if (fan->part < fan->n_parts) {
        fan->list->part(fan, fan->topic, fan->part++);
    }
    if (fan->part >= fan->n_parts) {
        fan->topic++;
        fan->part = 0;
    }
    return 2; /* like a partition of a Produce */
}

static void fan_walked(struct api_walk *walk)
{
    if (fan_release(walk->rq->handler_data)) {
        fan_finish(walk);
    }
}

void partition_fan_begin(struct partition_fan *fan, struct request *rq,
                         const struct partition_list *list, int n_topics,
                         void (*done)(struct partition_fan *fan))
{
    fan->rq = rq;
    fan->done = done;
    fan->outstanding = 1; /* until all of the list is under way */
    fan->n_steps = 0;
    fan->list = list;
    fan->n_topics = n_topics < 0 ? 0 : n_topics;
    rq->handler_data = fan;
    api_walk_begin(&fan->walk, rq, fan_step, fan_walked);
}

static void step_start(struct shard_task *task)
{
    struct partition_step *step = task->arg;
    step->start(step, shard_find_partition(task->to, &step->id));
}

static void step_finish(struct shard_task *task)
{
    struct partition_step *step = task->arg;
    struct partition_fan *fan = step->fan;
    arena_move(&fan->rq->arena, &step->arena);
    step->back(step);
    if (fan_release(fan)) {
        api_walk_finish(&fan->walk, fan->n_steps, fan_finish);
    }
}

void partition_step_begin(struct partition_fan *fan,
                          struct partition_step *step,
                          const struct partition_id *id,
                          void (*start)(struct partition_step *step,
                                        struct partition *p),
                          void (*back)(struct partition_step *step))
{
    struct broker_shard *s = fan->rq->shard;
    ASSERT(fan->outstanding > 0); /* else `done` has been called */
    step->fan = fan;
    step->id = *id;
    step->start = start;
    step->back = back;
    arena_init(&step->arena, 0);
    step->task = (struct shard_task){
        .start = step_start, .finish = step_finish, .arg = step};
    fan->outstanding++;
    fan->n_steps++;
    request_task_begin(fan->rq, &step->task, shard_owner(s, id));
}
