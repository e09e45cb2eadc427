#include "net/links/round.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "net/limits.h"
#include "raft/limits.h"
#include "schema/apis.h"

struct failed_broker {
    node_id node;
    const char *why;
    struct failed_broker *next;
};

/* ---- calls --------------------------------------------------------------- */
static void move_call(struct round_call *call, struct round_call **list)
{
    if (call->list != NULL) {
        DL_DELETE(*call->list, call);
    }
    call->list = list;
    if (list != NULL) {
        DL_APPEND(*list, call);
    }
}

static void free_call(struct round_call *call)
{
    move_call(call, NULL);
    kafka_call_release(&call->source);
    arena_free(&call->arena);
    mem_free(call);
}

static void complete(struct round_call *call)
{
    struct round *round = call->round;
    ASSERT(round->n_calls > 0 && call->list == &round->calls);
    round->n_calls--;
    move_call(call, &round->kept);
    if (call->done != NULL) {
        call->done(call);
    }
    if (!call->keep) {
        free_call(call);
    }
    env_timer_start(&round->timer, 0);
}

struct round_call *round_call_new(struct round *round,
                                  void (*done)(struct round_call *call),
                                  void *item)
{
    struct round_call *call = mem_zalloc(sizeof *call);
    call->round = round;
    call->done = done;
    call->item = item;
    move_call(call, &round->calls);
    round->n_calls++;
    round->work += 10;
    return call;
}

static void on_source_response(struct kafka_call *source)
{
    struct round_call *call = source->arg;
    struct round *round = call->round;
    if (source->status == ERR_OK) {
        call->response = source->response;
    } else {
        call->why = source->why;
    }
    /* Mark the broker as failed, except after one of Flotilla's own APIs, which
     * make even a healthy Kafka broker disconnect. */
    if (call->why != NULL && source->status != ERR_UNSUPPORTED &&
        source->api != API_DESCRIBE_MIRRORS &&
        source->api != API_DESCRIBE_AUDIT) {
        struct failed_broker *b = arena_alloc(&round->arena, sizeof *b);
        *b = (struct failed_broker){source->node,
                                    arena_strdup(&round->arena, call->why),
                                    round->failed};
        round->failed = b;
    }
    complete(call);
}

void round_send_source(struct round_call *call, node_id node, int16_t api,
                       int8_t min_version, int8_t max_version,
                       const void *request)
{
    ASSERT(call->state == CALL_QUEUED && call->round->source != NULL);
    call->source = (struct kafka_call){.api = api,
                                       .min_version = min_version,
                                       .max_version = max_version,
                                       .node = node,
                                       .request = request,
                                       .cb = on_source_response,
                                       .arg = call};
}

static bool is_busy(const struct round *round, node_id node)
{
    for (const struct round_call *c = round->calls; c != NULL; c = c->next) {
        if (c->state == CALL_SOURCE && c->source.node == node) {
            return true;
        }
    }
    return false;
}

/* Sends one call at a time per broker, so that a dead broker costs only one
 * timeout. */
static void send_queued(struct round *round)
{
    struct round_call *call, *next;
    DL_FOREACH_SAFE(round->calls, call, next)
    {
        if (call->state != CALL_QUEUED || is_busy(round, call->source.node)) {
            continue;
        }
        struct failed_broker *failed;
        LL_SEARCH_SCALAR(round->failed, failed, node, call->source.node);
        if (failed != NULL) {
            call->why = failed->why;
            complete(call);
        } else {
            call->state = CALL_SOURCE;
            kafka_call_send(*round->source, &call->source);
        }
    }
}

static void on_local_response(struct route_call *local,
                              struct route_response *response)
{
    struct round_call *call = local->arg;
    call->response = response->body;
    call->why = response->why;
    arena_move(&call->arena, response->arena);
    complete(call);
}

void round_send_local(struct round_call *call, node_id node, int16_t api,
                      int16_t version, const void *request)
{
    static const struct route_identity identity = {.principal = "flotilla-link",
                                                   .host = "127.0.0.1",
                                                   .client_id = "flotilla-link",
                                                   .internal = true};
    struct round *round = call->round;
    if (round->session == NULL) {
        round->session = route_session_open(round->shard, &identity);
    }
    call->state = CALL_LOCAL;
    call->local = (struct route_call){.api_key = api,
                                      .version = version,
                                      .done = on_local_response,
                                      .arg = call};
    route_submit_to(round->session, node, &call->local, request);
}

static void on_change(struct metadata_call *change)
{
    struct round_call *call = change->arg;
    if (call->round == NULL) {
        free_call(call);
        return;
    }
    if (change->error != KAFKA_NONE) {
        call->why = change->sentence[0] != '\0'
                        ? change->sentence
                        : "The controller did not respond.";
    }
    complete(call);
}

struct metadata_call *round_change(struct round_call *call)
{
    ASSERT(call->state == CALL_QUEUED && call->source.request == NULL);
    call->state = CALL_CHANGE;
    call->change = (struct metadata_call){.cb = on_change, .arg = call};
    return &call->change;
}

void round_begin_work(struct round_call *call)
{
    ASSERT(call->state == CALL_QUEUED && call->source.request == NULL);
    call->state = CALL_WORK;
}

void round_end_work(struct round_call *call)
{
    ASSERT(call->state == CALL_WORK);
    complete(call);
}

const char *round_change_error(const struct round_call *call, int item)
{
    if (item >= call->change.n_results) {
        return call->why != NULL ? call->why : "The controller sent no result.";
    }
    const struct metadata_topic_result *result = &call->change.results[item];
    return result->error != KAFKA_NONE ? result->message : NULL;
}

/* ---- stages -------------------------------------------------------------- */
void round_free_orphans(struct round_call **orphans)
{
    struct round_call *call, *next;
    DL_FOREACH_SAFE(*orphans, call, next)
    {
        free_call(call);
    }
}

void round_cancel(struct round *round)
{
    struct round_call *call, *next;
    env_timer_stop(&round->timer);
    if (round->session != NULL) {
        route_session_close(round->session);
        round->session = NULL;
    }
    DL_FOREACH_SAFE(round->calls, call, next)
    {
        if (call->state == CALL_SOURCE && *round->source != NULL) {
            kafka_client_free(*round->source);
            *round->source = NULL;
        }
        if (call->state == CALL_CHANGE) {
            call->round = NULL;
            move_call(call, round->orphans);
        } else {
            free_call(call);
        }
    }
    round_free_orphans(&round->kept);
}

static bool must_wait(const struct round *round)
{
    return round->calls != NULL &&
           (round->stage_done || round->n_calls >= LIMIT_LINK_CALLS ||
            round->calls->state == CALL_CHANGE);
}

static void run(struct env_timer *timer)
{
    struct round *round = timer->arg;
    for (round->work = 0; round->work < LIMIT_TURN_STEPS; round->work++) {
        if (round->finished || *round->stages == NULL) {
            round_cancel(round);
            round->done(round);
            return;
        }
        if (must_wait(round)) {
            break;
        }
        if (round->stage_done) {
            ASSERT(round->n_calls == 0);
            round->stages++;
            round->cursor = 0;
            round->stage_done = false;
        } else {
            round->stage_done = !(*round->stages)(round);
        }
    }
    send_queued(round);
    if (!must_wait(round)) {
        env_timer_start(timer, 0);
    }
}

void round_begin(struct round *round)
{
    env_timer_init(round->shard->env, &round->timer, run, round);
    env_timer_start(&round->timer, 0);
}
