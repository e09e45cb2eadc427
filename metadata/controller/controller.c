#include "metadata/controller/controller.h"

#include "base/assert.h"
#include "base/log/log.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"
#include "metadata/tier/round.h"

void controller_wake(struct metadata *m)
{
    m->controller.woken = true;
    metadata_turn_later(m);
}

void controller_run(struct metadata *m)
{
    struct controller *c = &m->controller;
    bool run = c->woken && c->active;
    c->woken = false;
    if (!run) {
        return;
    }
    if (!change_queue_next_is_move(&c->changes)) {
        reports_propose(m);
    }
    if (maintenance_run(m)) {
        change_queue_decide(m);
    }
    change_queue_respond(m);
}

void controller_applied(struct metadata *m, const struct group_entry *entry)
{
    change_queue_applied(m, entry);
    if (m->controller.active) {
        audit_log(image_audit(m->image), entry->index.v);
        tier_round_applied(m);
        controller_wake(m);
    }
}

enum err controller_propose(struct metadata *m, const struct buffer *b,
                            log_index *index)
{
    struct iovec iov = {b->data, b->size};
    ASSERT(b->size > 0 && m->group != NULL);
    if (b->size > LIMIT_METADATA_ENTRY) {
        return ERR_TOO_LARGE;
    }
    enum err e = group_propose(m->group, ENTRY_DATA, &iov, 1, index);
    ASSERT(IMPLIES(e == ERR_OK, index->v > m->applied.v));
    return e;
}

static void put_bootstrap_users(const struct metadata *m, unsigned level,
                                struct buffer *b)
{
    const struct buffer *users = m->options.bootstrap_users;
    if (users == NULL || users->size == 0) {
        return;
    }
    if (level < LEVEL_SECURITY) {
        log_warn("metadata",
                 "the users in bootstrap.users.file were not created: a seed "
                 "runs an older release that does not support users; upgrade "
                 "it, then run `flotilla user create`");
        return;
    }
    record_batch_add(b, users);
}

/* The first records of a new cluster. */
static void begin_cluster(struct metadata *m)
{
    ASSERT(!uuid_is_zero(&m->identity.cluster));
    struct buffer *b = reports_batch(&m->controller.reports);
    unsigned level = levels_at_formation(m);
    if (level >= LEVEL_FEATURES) {
        record_put_feature(b, FEATURE_LEVEL, (uint16_t)level, 0);
    }
    record_put_cluster(b, &m->identity.cluster);
    put_bootstrap_users(m, level, b);
}

static void activate(struct metadata *m)
{
    struct controller *c = &m->controller;
    ASSERT(!c->active && !change_queue_in_flight(&c->changes));
    c->active = true;
    c->term = m->role.term;
    sessions_start(m);
    tier_round_start(m);
    env_timer_start(&c->tick, CONTROLLER_TICK_MS);
    log_info("metadata", "this broker is now the controller term=%llu",
             (unsigned long long)c->term.v);
    if (uuid_is_zero(image_cluster_id(m->image))) {
        begin_cluster(m);
    } else if (!uuid_equal(image_cluster_id(m->image), &m->identity.cluster)) {
        record_put_cluster(reports_batch(&c->reports),
                           &m->identity.cluster); /* a fork */
    }
    controller_wake(m);
}

static void deactivate(struct metadata *m)
{
    struct controller *c = &m->controller;
    c->active = false;
    env_timer_stop(&c->tick);
    maintenance_stop(&c->maintenance);
    disk_poll_stop(m);
    tier_round_stop(m);
    reports_clear(&c->reports);
    sessions_clear(&c->sessions);
    change_queue_reject_all(&c->changes);
}

void controller_role_changed(struct metadata *m)
{
    struct controller *c = &m->controller;
    bool lead = metadata_is_ready_leader(m);
    if (c->active && (!lead || m->role.term.v != c->term.v)) {
        deactivate(m);
    }
    if (lead && !c->active) {
        activate(m);
    }
}

static void tick(struct env_timer *timer)
{
    struct metadata *m = timer->arg;
    ASSERT(m->controller.active);
    uint64_t now = env_now_ms(m->env);
    sessions_tick(m);
    env_timer_start(timer, CONTROLLER_TICK_MS);
    auto_finalize_tick(m);
    disk_poll_tick(m);
    if (maintenance_tick(&m->controller.maintenance, now)) {
        quorum_review(m);
    }
    controller_wake(m);
}

void controller_init(struct metadata *m)
{
    env_timer_init(m->env, &m->controller.tick, tick, m);
}

void controller_free(struct metadata *m)
{
    deactivate(m);
    change_queue_free(&m->controller.changes);
    reports_free(&m->controller.reports);
}

void controller_check(const struct metadata *m)
{
    const struct controller *c = &m->controller;
    ASSERT(IMPLIES(c->woken, m->turn_queued));
    ASSERT(IMPLIES(c->active, metadata_is_ready_leader(m)));
    ASSERT(IMPLIES(c->active, c->term.v == m->role.term.v));
    reports_check(m);
    change_queue_check(m);
}
