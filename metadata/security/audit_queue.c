/* Deeds of this broker on their way to the metadata (audit.h). Nobody waits for
 * that: they are kept, within the bounds of an audit, while there is no leader,
 * no room on its disk, or one too old to know CHANGE_DEEDS. However many there
 * are, they cost the metadata's log one entry a second. */
#include "base/mem.h"
#include "metadata/metadata_impl.h"

#define PAUSE_MS 1000
#define TIMEOUT_MS 10000
#define AT_ONCE 100

struct deeds {
    struct metadata *m;
    struct audit waiting;
    /* Sent again with the same request id until they are recorded. */
    struct audit sent;
    struct uuid request;
    bool calling;
    struct env_timer pause;
};

static void answered(struct call *call)
{
    struct deeds *d = call->m->deeds;
    const struct change_answer *a = &call->answer;
    if (a->error == KAFKA_NONE && a->n_results > 0 &&
        a->results[0].error == KAFKA_NONE) {
        audit_clear(&d->sent);
    }
    d->calling = false;
    env_timer_start(&d->pause, PAUSE_MS);
}

static void take_oldest(struct deeds *d)
{
    d->request = call_request_id(d->m);
    while (d->waiting.n > 0 && d->sent.n < AT_ONCE) {
        audit_add(&d->sent, 0, d->waiting.list->at_ms, &d->waiting.list->texts);
        audit_drop_oldest(&d->waiting);
    }
}

static void send_some(struct env_timer *timer)
{
    struct deeds *d = timer->arg;
    struct metadata_deed items[AT_ONCE];
    struct change change = {.kind = CHANGE_DEEDS, .u.deeds = items};
    if (d->sent.n == 0) {
        take_oldest(d);
    }
    for (const struct audit_event *e = d->sent.list; e != NULL; e = e->next) {
        items[change.n++] = (struct metadata_deed){e->at_ms, e->texts};
    }
    if (change.n > 0) {
        d->calling = true;
        call_new(d->m, &change, &d->request, TIMEOUT_MS)->done = answered;
    }
}

void metadata_tell_deed(struct metadata *m, const struct metadata_deed *deed)
{
    if (image_level(m->image) < LEVEL_AUDIT) {
        return;
    }
    if (m->deeds == NULL) {
        m->deeds = mem_zalloc(sizeof *m->deeds);
        m->deeds->m = m;
        env_timer_init(m->env, &m->deeds->pause, send_some, m->deeds);
    }
    struct deeds *d = m->deeds;
    audit_add(&d->waiting, 0, deed->at_ms, &deed->texts);
    if (!d->calling && !env_timer_running(&d->pause)) {
        env_timer_start(&d->pause, 0);
    }
}

void deeds_free(struct metadata *m)
{
    struct deeds *d = m->deeds;
    if (d != NULL) {
        env_timer_stop(&d->pause);
        audit_clear(&d->waiting);
        audit_clear(&d->sent);
        mem_free(d);
        m->deeds = NULL;
    }
}
