/* Finds the end of the registry's topic for the calls that wait. One round
 * serves all calls that came before it began. The leader returns the end only
 * after a majority has confirmed that it still leads. If this broker knows no
 * such topic, the controller confirms that. */
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "registry/service/service_impl.h"

void log_end_request(struct pending *p)
{
    p->round = p->registry->log_end.round + 1;
    p->end = -1;
    p->registry->log_end.wanted = true;
}

void log_end_restart(struct registry *r)
{
    struct pending *p;
    exchange_cancel(&r->log_end.list);
    DL_FOREACH(r->syncs, p)
    {
        log_end_request(p);
    }
    DL_FOREACH(r->writes, p)
    {
        log_end_request(p);
    }
}

static void give_end(struct pending *queue, uint64_t round, int64_t end)
{
    for (struct pending *p = queue; p != NULL && p->round <= round;
         p = p->next) {
        p->end = p->end < 0 ? end : p->end;
    }
}

static void end_round(struct registry *r, int64_t end)
{
    ASSERT(end >= 0 && !r->log_end.syncing);
    give_end(r->syncs, r->log_end.round, end);
    give_end(r->writes, r->log_end.round, end);
    r->problem[0] = '\0';
}

static void on_listed(struct registry *r, struct route_response *response)
{
    int16_t error;
    int64_t end = exchange_listed_offset(response, &error);
    if (end < 0) {
        r->log_end.wanted = true;
        exchange_failed(&r->log_end.list, response, error);
        return;
    }
    end_round(r, end);
    follower_expect(r, end);
}

/* If the topic has appeared meanwhile, the next step restarts all calls. */
static void on_synced(struct metadata_call *call)
{
    struct registry *r = call->arg;
    ASSERT(r->log_end.syncing);
    r->log_end.syncing = false;
    if (r->closing) {
        return;
    }
    if (call->error == KAFKA_NONE) {
        end_round(r, 0);
    } else {
        snprintf(r->problem, sizeof r->problem, "there is no controller");
        r->log_end.wanted = true;
        exchange_pause(&r->log_end.list, REGISTRY_RETRY_MS);
    }
    registry_wake(r);
}

void log_end_step(struct registry *r)
{
    struct log_end *e = &r->log_end;
    if (!e->wanted || r->n_calls == 0 || e->syncing ||
        !exchange_is_idle(&e->list)) {
        return;
    }
    e->wanted = false;
    e->round++;
    if (!uuid_is_zero(&r->follower.topic)) {
        exchange_list_offset(&e->list, r->topic_name, TIMESTAMP_OF_END);
        return;
    }
    e->syncing = true;
    e->sync = (struct metadata_call){.cb = on_synced, .arg = r};
    metadata_sync(broker_metadata(r->shard->broker), REGISTRY_REQUEST_MS,
                  &e->sync);
}

void log_end_init(struct registry *r)
{
    exchange_init(&r->log_end.list, r, on_listed);
}
