#include "metadata/controller/maintenance.h"

#include <stdio.h>

#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"
#include "metadata/placement/balance.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/move_space.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/placement/replica_policy.h"
#include "metadata/placement/leader_racks.h"

/* The time between two maintenance rounds. */
#define ROUND_MS 250
/* The time until the balance is checked again after it was found even. */
#define BALANCE_MS 30000
/* The time until the racks of all partitions are checked again after no move
 * was needed. The check runs only if the metadata has changed. */
#define RACKS_MS 1000
/* The time until a broker has deleted the replica that a move took away, and
 * has measured its disk again. */
#define SETTLE_MS 5000

/* Whether the broker is fenced and has been silent for dead_after_ms. The wait
 * restarts on a new controller, which does not know when the broker went
 * down. */
static bool broker_dead(void *arg, const struct image_broker *broker)
{
    struct metadata *m = arg;
    return !broker->live && sessions_silent_ms(m, broker->node) >=
                                m->controller.maintenance.dead_after_ms;
}

bool maintenance_misses(struct metadata *m, node_id node, uint64_t ms)
{
    const struct maintenance *t = &m->controller.maintenance;
    if (!controller_is_active(&m->controller)) {
        return false;
    }
    uint64_t silent = sessions_silent_ms(m, node);
    return silent >= ms || (t->dead_after_ms > 0 && silent >= t->dead_after_ms);
}

static bool broker_awaited(void *arg, const struct image_broker *broker)
{
    return !maintenance_misses(arg, broker->node, LIMIT_DRAIN_AWAY_MS);
}

static void apply_replica_policy(struct metadata *m, struct decide *d)
{
    struct maintenance *t = &m->controller.maintenance;
    const struct broker_config *config =
        m->ops->config != NULL ? m->ops->config(m->arg) : NULL;
    struct replica_policy policy =
        replica_policy_read(m->image, config, m->options.node);
    uint64_t now = env_now_ms(m->env);
    t->dead_after_ms = policy.dead_after_ms;
    d->dead = policy.upkeep != UPKEEP_NONE ? broker_dead : NULL;
    /* Balance only while all brokers are up. Otherwise the replicas would move
     * back when the missing broker returns. */
    d->evens = policy.upkeep == UPKEEP_AUTO && now >= t->balance_ms &&
               sessions_all_usable(m);
    d->relieves = policy.upkeep == UPKEEP_AUTO && now >= t->relief_ms;
    d->paused = policy.paused;
}

static void apply_disk_reports(struct metadata *m, struct decide *d)
{
    struct maintenance *t = &m->controller.maintenance;
    const struct image_move *const *moves;
    uint64_t checksum = 0;
    for (int i = image_moves(m->image, &moves) - 1; i >= 0; i--) {
        checksum += moves[i]->since;
    }
    d->now_ms = env_now_ms(m->env);
    if (checksum != t->moves_checksum || t->moves_changed_ms == 0) {
        t->moves_checksum = checksum;
        t->moves_changed_ms = d->now_ms;
    }
    d->moves_recent = d->now_ms - t->moves_changed_ms < SETTLE_MS;
    d->disks = &m->controller.disk_poll.disks;
    d->sizes_stale = !disk_poll_take_sizes(&m->controller.disk_poll);
    decide_watch_space(d);
}

static void log_move(const struct image *image, const struct image_move *move)
{
    const struct image_topic *topic =
        image_stored_topic(image, &move->id.topic);
    char brokers[GROUP_REPLICAS_MAX * 12] = "";
    for (int i = 0, used = 0; i < move->n_target; i++) {
        used += snprintf(brokers + used, sizeof brokers - (size_t)used, "%s%d",
                         i == 0 ? "" : ",", move->target[i].node);
    }
    if (topic != NULL) {
        log_info("metadata",
                 "the controller reassigns a partition topic=%s partition=%d "
                 "replicas=%s",
                 topic->name, move->id.partition, brokers);
    }
}

/* The audit log has only the moves that users request. */
static void log_moves(const struct decide *d)
{
    struct reader r;
    struct record record;
    enum err e = record_batch_open(&r, d->records.data, d->records.size);
    while (e == ERR_OK && r.left > 0 && record_next(&r, &record) == ERR_OK) {
        if (record.type == RECORD_MOVE) {
            log_move(d->image, &record.u.move);
        }
        record_free(&record);
    }
}

/* Whether the round has found no work so far. */
static bool is_idle(const struct decide *d)
{
    return d->records.size == 0 && !d->needs_sizes;
}

/* Restores the spread over racks, and then pinned leaders. */
static void check_racks(struct metadata *m, struct decide *d)
{
    struct maintenance *t = &m->controller.maintenance;
    bool changed = image_version(m->image).v != t->racks_version.v;
    if (d->now_ms - t->racks_ms < (changed ? RACKS_MS : BALANCE_MS)) {
        return;
    }
    if (d->dead != NULL) { /* cluster.upkeep is repair or auto */
        decide_rack_repair(d);
    }
    if (is_idle(d)) {
        decide_leader_racks(d);
    }
    if (is_idle(d)) {
        t->racks_ms = d->now_ms;
        t->racks_version = image_version(m->image);
    }
}

/* The controller's automatic work, such as draining brokers and balancing. */
static void relocate(struct metadata *m)
{
    struct maintenance *t = &m->controller.maintenance;
    struct decide d;
    /* Wait until the leaders' pending replica reports are applied. They may
     * finish moves, or remove replicas that a new move must then not
     * include. */
    if (!t->due || change_queue_in_flight(&m->controller.changes) ||
        reports_in_flight(m)) {
        return;
    }
    t->due = false;
    decide_init(&d, m->image, &m->random);
    d.usable = sessions_broker_usable;
    d.awaited = broker_awaited;
    d.usable_arg = m;
    d.wall_ms = env_wall_ms(m->env);
    d.expiry = env_expiry_time(m->env);
    d.has_producers =
        m->ops->has_producers != NULL && m->ops->has_producers(m->arg);
    apply_replica_policy(m, &d);
    apply_disk_reports(m, &d);
    /* Another round follows a purge at once: for the remaining topics, or else
     * for the other work, which constant purges would starve. */
    int purged = t->has_purged ? 0 : decide_due_purges(&d);
    t->due = purged > 0;
    t->has_purged = purged > 0 && purged < LIMIT_METADATA_PART;
    if (d.records.size == 0) {
        decide_drains(&d);
    }
    if (is_idle(&d)) {
        decide_restore(&d);
    }
    if (is_idle(&d)) {
        decide_old_tokens(&d);
    }
    if (is_idle(&d)) {
        check_racks(m, &d);
    }
    if (is_idle(&d)) {
        decide_balance(&d);
        if (is_idle(&d) && !d.postponed) {
            t->balance_ms = d.evens ? d.now_ms + BALANCE_MS : t->balance_ms;
            t->relief_ms = d.relieves ? d.now_ms + BALANCE_MS : t->relief_ms;
        }
    }
    if (d.needs_sizes) {
        disk_poll_request_sizes(m);
    } else if (d.records.size > 0) {
        if (purged == 0) { /* a move can start and end between two rounds */
            t->moves_changed_ms = d.now_ms;
        }
        log_moves(&d);
        decide_audit(&d, NULL);
        /* on failure, the next round retries */
        (void)controller_propose(m, &d.records, &t->proposed);
    }
    decide_free(&d);
}

/* Returns false after a forced recovery, until the id counters have skipped the
 * ids that may be in use. Proposes the records that advance the counters. */
static bool may_decide(struct metadata *m)
{
    struct buffer records = {0};
    bool may = quorum_recovery_ids_are_safe(m, &records);
    if (!may) {
        /* on failure, retried later */
        (void)controller_propose(m, &records,
                                 &m->controller.maintenance.proposed);
    }
    buffer_free(&records);
    return may;
}

bool maintenance_run(struct metadata *m)
{
    const struct maintenance *t = &m->controller.maintenance;
    if (t->proposed.v > m->applied.v || !may_decide(m)) {
        return false;
    }
    relocate(m);
    return t->proposed.v <= m->applied.v;
}

bool maintenance_tick(struct maintenance *t, uint64_t now_ms)
{
    if (now_ms - t->round_ms < ROUND_MS) {
        return false;
    }
    t->round_ms = now_ms;
    t->due = true;
    return true;
}

void maintenance_stop(struct maintenance *t)
{
    t->proposed.v = 0;
    t->moves_changed_ms = 0;
}
