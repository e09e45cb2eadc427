/* The requests to one source broker, one at a time, for all the cursors whose
 * partitions it leads. */
#include <utlist.h>

#include "base/assert.h"
#include "link/fetch/fetcher_impl.h"

void exchange_unref(struct exchange *x)
{
    if (--x->references == 0) {
        kafka_call_release(&x->call);
        mem_free(x);
    }
}

struct cursor *feed_claim(const struct feed *feed, struct cursor *c)
{
    if (c == NULL || c->at.feed != feed || !c->at.requested) {
        return NULL;
    }
    c->at.requested = false;
    const struct partition *p = cursor_partition(c);
    if (p == NULL || partition_role(p).term.v != c->at.term.v) {
        cursor_detach(c);
        return NULL;
    }
    return c;
}

/* After an oversized response, fetches each partition alone, and faults the
 * partition that is still too large. So one huge batch does not block the other
 * partitions. */
static void response_too_large(struct cursor *c, const struct exchange *x)
{
    c->isolated = x->n_cursors > 1;
    if (!c->isolated) {
        cursor_fault(c, MIRROR_FAULT_TOO_LARGE, c->at.offset, NULL);
    }
}

/* Detaches all cursors, so that their logs are compared again: the source may
 * restart with another log before the next connection. */
static void connection_ended(struct feed *feed)
{
    while (feed->cursors != NULL) {
        cursor_detach(feed->cursors);
    }
    feed->connection = 0;
}

static void exchange_failed(struct feed *feed, const struct exchange *x)
{
    struct cursor *c, *next;
    feed->session_stale = true;
    DL_FOREACH_SAFE2(feed->cursors, c, next, at.next)
    {
        if (x->call.status != ERR_TOO_LARGE || x->step != STEP_FETCH) {
            cursor_retry(c, "%s", x->call.why);
        } else if (feed_claim(feed, c) != NULL) {
            response_too_large(c, x);
        }
    }
}

static void on_response(struct kafka_call *call)
{
    struct feed *feed = call->arg;
    struct exchange *x = feed->exchange;
    struct cursor *c, *next;
    uint64_t delay_ms = 0;
    if (feed->connection == 0) {
        feed->connection = call->connection;
    }
    if (call->status != ERR_OK) {
        exchange_failed(feed, x);
        connection_ended(feed);
    } else if (feed->connection != call->connection) {
        connection_ended(feed);
    } else if (x->step == STEP_FETCH) {
        delay_ms = session_apply(feed, x);
    } else {
        position_apply(feed, x);
    }
    DL_FOREACH_SAFE2(feed->cursors, c, next, at.next)
    {
        if (c->at.requested) {
            cursor_retry(c, "The source's %s response omitted the partition.",
                         codec_api_find(call->api)->name);
        }
    }
    feed->exchange = NULL;
    /* Free the decoded response. Pending appends point only into its raw
     * bytes. */
    arena_free(&call->arena);
    exchange_unref(x);
    env_timer_start(&feed->timer, delay_ms);
}

static void send_next(struct env_timer *timer)
{
    struct feed *feed = timer->arg;
    struct exchange *x = mem_alloc(sizeof *x);
    *x = (struct exchange){
        .call = {.node = feed->node, .cb = on_response, .arg = feed},
        .references = 1,
        .step = STEP_FETCH,
        .sent_ms = upstream_now(feed->upstream),
        .sent_wall_ms = env_wall_ms(feed->upstream->shard->env),
    };
    for (const struct cursor *c = feed->cursors; c != NULL; c = c->at.next) {
        x->step = c->at.step < x->step ? c->at.step : x->step;
    }
    if (x->step == STEP_FETCH) {
        session_build(feed, x);
    } else {
        position_build(feed, x);
    }
    if (x->n_cursors == 0) {
        exchange_unref(x);
        return;
    }
    feed->exchange = x;
    kafka_call_send(feed->upstream->client, &x->call);
}

void feed_wake(struct feed *feed)
{
    if (feed->exchange == NULL && !env_timer_running(&feed->timer)) {
        env_timer_start(&feed->timer, 0);
    }
}

struct feed *feed_of(struct upstream *u, node_id node)
{
    struct feed *feed;
    LL_SEARCH_SCALAR(u->feeds, feed, node, node);
    if (feed == NULL) {
        feed = mem_alloc(sizeof *feed);
        *feed = (struct feed){.upstream = u, .node = node};
        env_timer_init(u->shard->env, &feed->timer, send_next, feed);
        LL_PREPEND(u->feeds, feed);
    }
    return feed;
}

void feed_free(struct feed *feed)
{
    ASSERT(feed->cursors == NULL);
    if (feed->exchange != NULL) {
        exchange_unref(feed->exchange);
    }
    env_timer_stop(&feed->timer);
    LL_DELETE(feed->upstream->feeds, feed);
    mem_free(feed);
}
