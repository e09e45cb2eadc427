/* Removes a member whose session or revocation timer has expired. */
#include "base/log/log.h"
#include "coordinator/consumer/consumer.h"

struct removing {
    struct replicated_write write;
    struct bytes group, member;
    /* The member's epoch when the timer expired. A different epoch means that
     * the member has made progress since. */
    int32_t epoch;
    bool silent; /* the session expired; a new heartbeat cancels the removal */
};

static enum kafka_error remove_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct removing *r = w->arg;
    const struct group_partition *gp = state;
    const struct classic_group *g =
        classic_group_find(gp, bytes_text(&r->group));
    const struct consumer_group *cg = g == NULL ? NULL : g->consumer;
    const struct consumer_member *m =
        cg == NULL ? NULL : consumer_find(cg, bytes_text(&r->member));
    int64_t now = env_wall_ms(gp->c->options.env);
    if (m != NULL && m->current.epoch == r->epoch &&
        !(r->silent && env_timer_running(&m->session))) {
        struct batch_builder *b = replicated_records(w);
        consumer_forget_member(b, now, bytes_text(&g->id), bytes_text(&m->id));
        consumer_put_group(b, now, bytes_text(&g->id), cg->epoch + 1,
                           cg->topics_hash);
    }
    return KAFKA_NONE;
}

static void remove_done(struct replicated_write *w, void *state)
{
    struct removing *r = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, bytes_text(&r->group));
    struct consumer_member *m =
        g == NULL || g->consumer == NULL
            ? NULL
            : consumer_find(g->consumer, bytes_text(&r->member));
    if (m != NULL && !env_timer_running(&m->session)) {
        consumer_touch(m); /* the member stays, so restart its session timer */
    }
    if (g != NULL) {
        migrate_down(g);
    }
    bytes_free(&r->group);
    bytes_free(&r->member);
    mem_free(r);
}

void consumer_remove(struct consumer_member *m, const char *why)
{
    const struct classic_group *g = m->group->group;
    struct removing *r = mem_zalloc(sizeof *r);
    log_info("coordinator",
             "removed a consumer group member: %s group=%s member=%s", why,
             LOG_VALUE(g->id.p), LOG_VALUE(m->id.p));
    bytes_set(&r->group, g->id.p, g->id.n);
    bytes_set(&r->member, m->id.p, m->id.n);
    r->epoch = m->current.epoch;
    r->silent = !env_timer_running(&m->session);
    r->write = (struct replicated_write){
        .decide = remove_decide, .done = remove_done, .arg = r};
    replicated_write(g->owner->c->log, g->owner->index, &r->write);
}
