#include "broker/share/share_calls.h"

#include <utlist.h>

#include "base/mem.h"
#include "broker/limits.h"
#include "broker/share/share_route.h"
#include "partition/share/share_table.h"

#define RETRY_MS 50

struct share_attempt {
    struct share_attempt *prev, *next;
    struct broker_shard *shard;
    struct share_call *call;
    struct share_op op;
    struct env_timer timer;
    uint64_t deadline_ms;
};

static void finish(struct share_attempt *a, enum kafka_error error)
{
    struct share_call *call = a->call;
    a->shard->shares->n_busy--;
    mem_free(a);
    call->error = error;
    call->cb(call);
}

static void send_queued(struct broker_shard *s)
{
    struct shard_shares *shares = s->shares;
    while (shares->queued_calls != NULL &&
           shares->n_sent_calls < LIMIT_SHARE_CALLS) {
        struct share_attempt *a = shares->queued_calls;
        DL_DELETE(shares->queued_calls, a);
        shares->n_sent_calls++;
        share_send(s, &a->op, true);
    }
}

static void attempted(struct share_op *op)
{
    struct share_attempt *a = op->arg;
    struct broker_shard *s = a->shard;
    s->shares->n_sent_calls--;
    send_queued(s);
    if (op->error != KAFKA_NOT_LEADER_OR_FOLLOWER &&
        op->error != KAFKA_REQUEST_TIMED_OUT) {
        finish(a, op->error);
    } else if (s->shares->stopping || env_now_ms(s->env) >= a->deadline_ms) {
        finish(a, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else {
        env_timer_start(&a->timer, RETRY_MS);
    }
}

static enum kafka_error check(const struct image *image,
                              const struct share_call *call)
{
    const struct partition_id *id = &call->partition;
    const struct image_topic *topic = image_topic_by_id(image, &id->topic);
    if (image_level(image) < LEVEL_QUEUES) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    if (topic == NULL || id->partition < 0 ||
        id->partition >= topic->n_partitions) {
        return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    }
    return share_id_is_valid(call->group) ? KAFKA_NONE : KAFKA_INVALID_GROUP_ID;
}

static void attempt(struct env_timer *timer)
{
    struct share_attempt *a = timer->arg;
    enum kafka_error error = check(a->shard->image, a->call);
    if (error != KAFKA_NONE) {
        finish(a, error);
        return;
    }
    a->op = (struct share_op){.kind = SHARE_OP_ADMIN,
                              .partition = a->call->partition,
                              .group = a->call->group,
                              .call = a->call,
                              .cb = attempted,
                              .arg = a};
    DL_APPEND(a->shard->shares->queued_calls, a);
    send_queued(a->shard);
}

void share_call_start(void *shard, struct share_call *call)
{
    struct broker_shard *s = shard;
    struct share_attempt *a = mem_zalloc(sizeof *a);
    a->shard = s;
    a->call = call;
    a->deadline_ms = env_now_ms(s->env) + call->timeout_ms;
    s->shares->n_busy++;
    env_timer_init(s->env, &a->timer, attempt, a);
    env_timer_start(&a->timer, 0);
}
