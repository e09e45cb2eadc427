#include "coordinator/streams/tasks.h"

#include <stdlib.h>

typedef struct streams_group_current_member_assignment_value current_record;
typedef struct streams_group_current_member_assignment_value_task_ids
    current_ids;
typedef struct streams_group_target_assignment_member_value target_record;

static int task_compare(const void *a, const void *b)
{
    const struct task *x = a, *y = b;
    int order = text_compare(&x->subtopology, &y->subtopology);
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

void task_set_add(struct arena *a, struct task_set *s, struct task task)
{
    if (s->n == s->capacity) {
        s->capacity = 2 * s->capacity + 4;
        struct task *list = arena_alloc(a, (size_t)s->capacity * sizeof *list);
        for (int i = 0; i < s->n; i++) {
            list[i] = s->list[i];
        }
        s->list = list;
    }
    s->list[s->n++] = task;
}

void task_set_add_run(struct arena *a, struct task_set *s,
                      struct wire_str subtopology, const int32_t *partitions,
                      int n)
{
    for (int i = 0; i < n; i++) {
        task_set_add(a, s, (struct task){subtopology, partitions[i], 0});
    }
}

void task_set_sort(struct task_set *s)
{
    if (s->n > 1) {
        qsort(s->list, (size_t)s->n, sizeof *s->list, task_compare);
    }
}

const struct task *task_set_find(const struct task_set *s,
                                 const struct task *task)
{
    return s->n == 0 ? NULL
                     : bsearch(task, s->list, (size_t)s->n, sizeof *task,
                               task_compare);
}

int task_set_overlap(const struct task_set *a, const struct task_set *b)
{
    int n = 0;
    for (int i = 0; i < a->n; i++) {
        n += task_set_find(b, &a->list[i]) != NULL;
    }
    return n;
}

bool task_set_equal(const struct task_set *a, const struct task_set *b)
{
    bool equal = a->n == b->n;
    for (int i = 0; equal && i < a->n; i++) {
        equal = task_compare(&a->list[i], &b->list[i]) == 0;
    }
    return equal;
}

int32_t *task_set_run(struct arena *a, const struct task_set *s, int at,
                      int32_t *n)
{
    const struct task *run = &s->list[at];
    *n = 1;
    while (at + *n < s->n &&
           text_equal(run[*n].subtopology, run->subtopology)) {
        ++*n;
    }
    int32_t *partitions = arena_array(a, (size_t)*n, sizeof *partitions);
    for (int i = 0; i < *n; i++) {
        partitions[i] = run[i].partition;
    }
    return partitions;
}

/* ---- records ------------------------------------------------------------- */
static void read_epochs(struct task_set *s, const current_ids *ids, int n,
                        int32_t fallback)
{
    for (int i = 0, at = 0; i < n; i++) {
        for (int k = 0; k < ids[i].n_partitions && at < s->n; k++) {
            s->list[at++].epoch = k < ids[i].n_assignment_epochs
                                      ? ids[i].assignment_epochs[k]
                                      : fallback;
        }
    }
}

static void write_epochs(struct arena *a, const struct task_set *s,
                         current_ids *ids, int n)
{
    for (int i = 0, at = 0; i < n; i++) {
        ids[i].n_assignment_epochs = ids[i].n_partitions;
        ids[i].assignment_epochs =
            arena_array(a, (size_t)ids[i].n_partitions, sizeof(int32_t));
        for (int k = 0; k < ids[i].n_partitions; k++) {
            ids[i].assignment_epochs[k] = s->list[at++].epoch;
        }
    }
}

struct streams_current streams_current_read(struct arena *a,
                                            const struct roster_member *m)
{
    struct streams_current c = {.phase = STREAMS_STABLE};
    if (m == NULL) {
        return c;
    }
    const current_record *v = roster_member_value(m, ROSTER_CURRENT);
    c.epoch = v->member_epoch;
    c.previous_epoch = v->previous_member_epoch;
    c.phase = (enum streams_phase)v->state;
    TASK_SET_READ(a, &c.assigned[TASK_ACTIVE], v, active_tasks);
    TASK_SET_READ(a, &c.assigned[TASK_STANDBY], v, standby_tasks);
    TASK_SET_READ(a, &c.revoking[TASK_ACTIVE], v,
                  active_tasks_pending_revocation);
    TASK_SET_READ(a, &c.revoking[TASK_STANDBY], v,
                  standby_tasks_pending_revocation);
    read_epochs(&c.assigned[TASK_ACTIVE], v->active_tasks, v->n_active_tasks,
                c.epoch);
    read_epochs(&c.revoking[TASK_ACTIVE], v->active_tasks_pending_revocation,
                v->n_active_tasks_pending_revocation, c.epoch);
    return c;
}

void streams_current_update(struct roster_draft *d, struct wire_str member,
                            const struct streams_current *current)
{
    struct arena *a = &d->scratch;
    const struct task_set *assigned = current->assigned,
                          *revoking = current->revoking;
    current_record v = {.member_epoch = current->epoch,
                        .previous_member_epoch = current->previous_epoch,
                        .state = (int8_t)current->phase};
    TASK_SET_WRITE(a, &assigned[TASK_ACTIVE], &v, active_tasks);
    TASK_SET_WRITE(a, &assigned[TASK_STANDBY], &v, standby_tasks);
    TASK_SET_WRITE(a, &revoking[TASK_ACTIVE], &v,
                   active_tasks_pending_revocation);
    TASK_SET_WRITE(a, &revoking[TASK_STANDBY], &v,
                   standby_tasks_pending_revocation);
    write_epochs(a, &assigned[TASK_ACTIVE], v.active_tasks, v.n_active_tasks);
    write_epochs(a, &revoking[TASK_ACTIVE], v.active_tasks_pending_revocation,
                 v.n_active_tasks_pending_revocation);
    roster_update(d, ROSTER_CURRENT, member, &v);
}

void streams_target_read(struct arena *a, const struct roster_member *m,
                         struct task_set out[TASK_ROLES])
{
    out[TASK_ACTIVE] = out[TASK_STANDBY] = (struct task_set){0};
    if (m != NULL) {
        const target_record *v = roster_member_value(m, ROSTER_TARGET);
        TASK_SET_READ(a, &out[TASK_ACTIVE], v, active_tasks);
        TASK_SET_READ(a, &out[TASK_STANDBY], v, standby_tasks);
    }
}

void streams_target_update(struct roster_draft *d, struct wire_str member,
                           const struct task_set target[TASK_ROLES])
{
    target_record v = {0};
    TASK_SET_WRITE(&d->scratch, &target[TASK_ACTIVE], &v, active_tasks);
    TASK_SET_WRITE(&d->scratch, &target[TASK_STANDBY], &v, standby_tasks);
    roster_update(d, ROSTER_TARGET, member, &v);
}
