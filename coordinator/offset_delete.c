/* DeleteGroups and OffsetDelete. */
#include "coordinator/offsets.h"
#include "coordinator/share/share_jobs.h"

/* ---- deletion of groups -------------------------------------------------- */
/* The error for the client. A failed write is reported as
 * COORDINATOR_NOT_AVAILABLE, unless the error is NOT_COORDINATOR. */
static enum kafka_error deletion_error(const struct replicated_write *w)
{
    return w->bytes == 0 || w->error == KAFKA_NONE ||
                   w->error == KAFKA_NOT_COORDINATOR
               ? w->error
               : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static enum kafka_error delete_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    const struct coordinator_delete *req = w->arg;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    int64_t now = env_wall_ms(gp->c->options.env);
    if (g == NULL || roster_is_share_group(g)) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (!group_is_empty(g)) {
        return KAFKA_NON_EMPTY_GROUP;
    }
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        offset_put_tombstone(w, g, o, now);
    }
    offsets_put_group_tombstone(w, g, now);
    return KAFKA_NONE;
}

static void delete_done(struct replicated_write *w, void *state)
{
    struct coordinator_delete *req = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    if (w->error == KAFKA_GROUP_ID_NOT_FOUND && g != NULL &&
        roster_is_share_group(g)) {
        share_jobs_delete_group(g->owner->c, req);
        return;
    }
    req->error = deletion_error(w);
    if (g != NULL && req->error == KAFKA_NONE) {
        classic_group_forget_deleted(g);
    }
    req->cb(req);
}

static void delete_fire(struct answer *a)
{
    struct coordinator_delete *req = a->req;
    req->cb(req);
}

void coordinator_delete(struct coordinator *c, struct coordinator_delete *req)
{
    if (req->group_id.n < 0) {
        req->error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, delete_fire));
        return;
    }
    req->write = (struct replicated_write){
        .decide = delete_decide, .done = delete_done, .arg = req};
    replicated_write(c->log, req->index, &req->write);
}

/* ---- deletion of single offsets ------------------------------------------ */
static void offset_delete_fire(struct answer *a)
{
    struct coordinator_offset_delete *req = a->req;
    req->cb(req);
}

static enum kafka_error offset_delete_check(const struct classic_group *g)
{
    if (g == NULL || roster_is_share_group(g)) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    bool consumers =
        g->consumer != NULL || bytes_is(&g->protocol_type, TEXT("consumer"));
    return g->state == GROUP_EMPTY || consumers ? KAFKA_NONE
                                                : KAFKA_NON_EMPTY_GROUP;
}

static enum kafka_error offset_delete_decide(struct replicated_write *w,
                                             const void *state)
{
    const struct group_partition *gp = state;
    struct coordinator_offset_delete *req = w->arg;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    int64_t now = env_wall_ms(gp->c->options.env);
    enum kafka_error e = offset_delete_check(g);
    if (e != KAFKA_NONE) {
        return e;
    }
    size_t n = (size_t)req->n_offsets;
    struct wire_str *topics = mem_alloc((n + 1) * sizeof *topics);
    bool *subscribed = mem_zalloc(n + 1);
    for (size_t i = 0; i < n; i++) {
        bool is_there = req->offsets[i].error == KAFKA_NONE;
        topics[i] = is_there ? req->offsets[i].topic : TEXT("");
    }
    offsets_find_subscribed(g, topics, req->n_offsets, subscribed);
    for (int i = 0; i < req->n_offsets; i++) {
        struct coordinator_deleted_offset *d = &req->offsets[i];
        if (d->error != KAFKA_NONE) {
            continue;
        }
        const struct committed_offset *o =
            offset_find(g, d->topic, d->partition);
        if (subscribed[i]) {
            d->error = KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        } else if (o != NULL) {
            offset_put_tombstone(w, g, o, now);
        }
    }
    mem_free(topics);
    mem_free(subscribed);
    return KAFKA_NONE;
}

static void offset_delete_done(struct replicated_write *w, void *state)
{
    struct coordinator_offset_delete *req = w->arg;
    (void)state;
    req->error = deletion_error(w);
    req->cb(req);
}

void coordinator_offset_delete(struct coordinator *c,
                               struct coordinator_offset_delete *req)
{
    if (req->group_id.n <= 0) {
        req->error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, offset_delete_fire));
        return;
    }
    req->write = (struct replicated_write){
        .decide = offset_delete_decide, .done = offset_delete_done, .arg = req};
    replicated_write(c->log, req->index, &req->write);
}
