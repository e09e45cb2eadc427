/* RestInstance: authorizes the request, and applies it on shard 0. */
#include "net/api/api.h"
#include "net/api/rest/instance_copies.h"
#include "net/front.h"

struct instance_call {
    struct request *rq;
    struct shard_task task;
    struct arena arena; /* used by shard 0 */
    struct wire_str user;
    struct rest_instance_request in;
    struct rest_instance_response out;
};

static void apply(struct shard_task *task)
{
    struct instance_call *call = task->arg;
    struct wire_bytes *state = &call->out.state;
    call->out = instance_copies_apply(task->to->clients->instances, call->user,
                                      &call->in, env_now_ms(task->to->env));
    state->p = arena_copy(&call->arena, state->p, (size_t)state->n);
    shard_task_end(task);
}

static void respond(struct shard_task *task)
{
    struct instance_call *call = task->arg;
    arena_move(&call->rq->arena, &call->arena);
    request_respond(call->rq, &rest_instance_response_message, &call->out);
}

void api_rest_instance(struct request *rq)
{
    struct instance_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &rest_instance_request_message, &call->in)) {
        return;
    }
    call->rq = rq;
    call->user = wire_str_of(api_cstr(rq, rq->client->principal));
    call->task =
        (struct shard_task){.start = apply, .finish = respond, .arg = call};
    call->out.error_code =
        (int16_t)access_group(rq, ACCESS_READ, call->in.group_id);
    if (call->out.error_code != KAFKA_NONE) {
        respond(&call->task);
    } else {
        request_task_begin(rq, &call->task, broker_shard(rq->shard->broker, 0));
    }
}
