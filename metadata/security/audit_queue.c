/* Queues this broker's reported audit events (audit.h) and sends them to the
 * controller. No request waits for the controller. Events stay queued, within
 * the audit log's bounds, while there is no controller, its disk is full, or it
 * is too old for CHANGE_AUDIT_EVENTS. They add at most one log entry per
 * second. */
#include "base/mem.h"
#include "metadata/metadata_impl.h"

#define PAUSE_MS 1000
#define TIMEOUT_MS 10000
#define AT_ONCE 100

struct audit_queue {
    struct metadata *m;
    struct audit waiting;
    /* The events in flight. They are resent with the same request id until the
     * controller records them. */
    struct audit sent;
    struct uuid request;
    bool calling;
    struct env_timer pause;
};

static void on_response(struct call *call)
{
    struct audit_queue *q = call->m->audit_queue;
    const struct change_answer *a = &call->answer;
    if (a->error == KAFKA_NONE && a->n_results > 0 &&
        a->results[0].error == KAFKA_NONE) {
        audit_clear(&q->sent);
    }
    q->calling = false;
    env_timer_start(&q->pause, PAUSE_MS);
}

static void take_oldest(struct audit_queue *q)
{
    q->request = call_request_id(q->m);
    while (q->waiting.n > 0 && q->sent.n < AT_ONCE) {
        audit_add(&q->sent, 0, q->waiting.list->at_ms, &q->waiting.list->texts);
        audit_drop_oldest(&q->waiting);
    }
}

static void send_some(struct env_timer *timer)
{
    struct audit_queue *q = timer->arg;
    struct metadata_audit_event items[AT_ONCE];
    struct change change = {.kind = CHANGE_AUDIT_EVENTS, .u.events = items};
    if (q->sent.n == 0) {
        take_oldest(q);
    }
    for (const struct audit_event *e = q->sent.list; e != NULL; e = e->next) {
        items[change.n++] = (struct metadata_audit_event){e->at_ms, e->texts};
    }
    if (change.n > 0) {
        q->calling = true;
        call_new(q->m, &change, &q->request, TIMEOUT_MS)->done = on_response;
    }
}

void metadata_report_audit_event(struct metadata *m,
                                 const struct metadata_audit_event *event)
{
    if (image_level(m->image) < LEVEL_AUDIT) {
        return;
    }
    if (m->audit_queue == NULL) {
        m->audit_queue = mem_zalloc(sizeof *m->audit_queue);
        m->audit_queue->m = m;
        env_timer_init(m->env, &m->audit_queue->pause, send_some,
                       m->audit_queue);
    }
    struct audit_queue *q = m->audit_queue;
    audit_add(&q->waiting, 0, event->at_ms, &event->texts);
    if (!q->calling && !env_timer_running(&q->pause)) {
        env_timer_start(&q->pause, 0);
    }
}

void audit_queue_free(struct metadata *m)
{
    struct audit_queue *q = m->audit_queue;
    if (q != NULL) {
        env_timer_stop(&q->pause);
        audit_clear(&q->waiting);
        audit_clear(&q->sent);
        mem_free(q);
        m->audit_queue = NULL;
    }
}
