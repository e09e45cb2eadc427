/* Moves one member towards its target. It first revokes, at its old epoch, the
 * tasks that it is to lose. Then it moves to the target's epoch, and gets its
 * new tasks as other members release them. */
#include "coordinator/streams/streams_impl.h"

static bool may_own_any(const struct streams_decision *d,
                        const struct task_set tasks[TASK_ROLES])
{
    int n = 0;
    for (int role = 0; role < TASK_ROLES; role++) {
        n += d->reports ? task_set_overlap(&tasks[role], &d->owned[role])
                        : tasks[role].n;
    }
    return n > 0;
}

static void mark_held(const struct task_set *wanted,
                      const struct task_set *held, bool *blocked)
{
    for (int i = 0; i < held->n; i++) {
        const struct task *task = task_set_find(wanted, &held->list[i]);
        if (task != NULL) {
            blocked[task - wanted->list] = true;
        }
    }
}

/* Returns a flag for each wanted task: true if it cannot be assigned yet,
 * because another member holds it. */
static bool *find_blocked(struct streams_decision *d, int role,
                          const struct task_set *wanted)
{
    struct arena *a = &d->draft.scratch;
    bool *blocked = arena_array(a, (size_t)wanted->n, sizeof *blocked);
    if (wanted->n == 0 || d->draft.roster == NULL) {
        return blocked;
    }
    for (const struct roster_member *m = d->draft.roster->members; m != NULL;
         m = m->hh.next) {
        const streams_member_metadata *other =
            roster_member_value(m, ROSTER_MEMBER);
        bool same_process =
            text_equal(other->process_id, d->metadata.process_id);
        if (m == d->member || (role == TASK_STANDBY && !same_process)) {
            continue;
        }
        struct streams_current held = streams_current_read(a, m);
        mark_held(wanted, &held.assigned[TASK_ACTIVE], blocked);
        mark_held(wanted, &held.revoking[TASK_ACTIVE], blocked);
        if (same_process) {
            mark_held(wanted, &held.assigned[TASK_STANDBY], blocked);
            mark_held(wanted, &held.revoking[TASK_STANDBY], blocked);
        }
    }
    return blocked;
}

static void acquire(struct streams_decision *d, int role,
                    struct streams_current *next)
{
    struct arena *a = &d->draft.scratch;
    struct task_set wanted = {0};
    for (int i = 0; i < d->target[role].n; i++) {
        struct task task = d->target[role].list[i];
        task.epoch = next->epoch;
        if (task_set_find(&next->assigned[role], &task) == NULL) {
            task_set_add(a, &wanted, task);
        }
    }
    const bool *blocked = find_blocked(d, role, &wanted);
    for (int i = 0; i < wanted.n; i++) {
        if (blocked[i]) {
            next->phase = STREAMS_WAITING;
        } else {
            task_set_add(a, &next->assigned[role], wanted.list[i]);
        }
    }
    task_set_sort(&next->assigned[role]);
}

void streams_reconcile(struct streams_decision *d)
{
    const struct streams_current *now = &d->current;
    if ((now->phase == STREAMS_STABLE && now->epoch == d->draft.target_epoch) ||
        may_own_any(d, now->revoking)) {
        return;
    }
    struct streams_current next = {.epoch = now->epoch,
                                   .previous_epoch = d->beat->in.member_epoch,
                                   .phase = STREAMS_REVOKING};
    for (int role = 0; role < TASK_ROLES; role++) {
        for (int i = 0; i < now->assigned[role].n; i++) {
            const struct task *task = &now->assigned[role].list[i];
            bool stays = task_set_find(&d->target[role], task) != NULL;
            task_set_add(&d->draft.scratch,
                         stays ? &next.assigned[role] : &next.revoking[role],
                         *task);
        }
    }
    if (!may_own_any(d, next.revoking)) {
        next.epoch = d->draft.target_epoch;
        next.phase = STREAMS_STABLE;
        for (int role = 0; role < TASK_ROLES; role++) {
            next.revoking[role].n = 0;
            acquire(d, role, &next);
        }
    }
    d->current = next;
    streams_current_update(&d->draft, d->beat->request.member_id, &next);
}
