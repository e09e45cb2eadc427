/* Runs the assignor on a group, and writes the targets that change. While the
 * topics are not ready, every target is empty. */
#include "coordinator/streams/sticky_assignor.h"
#include "coordinator/streams/streams_impl.h"

struct participant {
    struct wire_str id;
    const struct roster_member *member; /* NULL: the member is new */
    struct task_set target[TASK_ROLES];
};

static struct sticky_task *list_tasks(struct arena *a,
                                      const struct topology_layout *l)
{
    const streams_topology *t = l->topology;
    struct sticky_task *tasks =
        arena_array(a, (size_t)l->first[t->n_subtopologies], sizeof *tasks);
    for (int s = 0; s < t->n_subtopologies; s++) {
        for (int i = l->first[s]; i < l->first[s + 1]; i++) {
            tasks[i].partition = i - l->first[s];
            tasks[i].stateful =
                t->subtopologies[s].n_state_changelog_topics > 0;
            tasks[i].before.active = -1;
        }
    }
    return tasks;
}

static void note_previous(struct streams_decision *d, struct sticky_task *tasks,
                          const struct roster_member *m, int index)
{
    struct task_set had[TASK_ROLES];
    streams_target_read(&d->draft.scratch, m, had);
    for (int role = 0; role < TASK_ROLES; role++) {
        for (int i = 0; i < had[role].n; i++) {
            const struct task *task = &had[role].list[i];
            int number = layout_task_number(&d->layout, task->subtopology,
                                            task->partition);
            if (number < 0) {
                continue;
            }
            struct sticky_owners *before = &tasks[number].before;
            if (role == TASK_ACTIVE) {
                before->active = index;
            } else if (before->n_standbys < LIMIT_STANDBY_REPLICAS) {
                before->standbys[before->n_standbys++] = index;
            }
        }
    }
}

static void hand_out(struct arena *a, const struct topology_layout *l,
                     const struct sticky_task *tasks, struct participant *all)
{
    for (int s = 0; s < l->topology->n_subtopologies; s++) {
        struct task task = {.subtopology =
                                l->topology->subtopologies[s].subtopology_id};
        for (int i = l->first[s]; i < l->first[s + 1]; i++) {
            const struct sticky_owners *o = &tasks[i].after;
            task.partition = tasks[i].partition;
            task_set_add(a, &all[o->active].target[TASK_ACTIVE], task);
            for (int k = 0; k < o->n_standbys; k++) {
                task_set_add(a, &all[o->standbys[k]].target[TASK_STANDBY],
                             task);
            }
        }
    }
}

static void run_assignor(struct streams_decision *d, struct participant *all,
                         int n)
{
    struct arena *a = &d->draft.scratch;
    struct sticky_task *tasks = list_tasks(a, &d->layout);
    struct wire_str *processes = arena_array(a, (size_t)n, sizeof *processes);
    for (int i = 0; i < n; i++) {
        const streams_member_metadata *metadata =
            all[i].member == d->member
                ? &d->metadata
                : roster_member_value(all[i].member, ROSTER_MEMBER);
        processes[i] = metadata->process_id;
        note_previous(d, tasks, all[i].member, i);
    }
    sticky_assign(a, processes, n, tasks,
                  d->layout.first[d->topology->n_subtopologies],
                  d->draft.settings.standby_replicas);
    hand_out(a, &d->layout, tasks, all);
}

void streams_assign(struct streams_decision *d)
{
    const struct roster *r = d->draft.roster;
    const struct roster_member *m = r == NULL ? NULL : r->members;
    struct participant *all =
        arena_array(&d->draft.scratch, HASH_COUNT(m) + 1, sizeof *all);
    int n = 0;
    for (; m != NULL; m = m->hh.next) {
        all[n++] = (struct participant){.id = bytes_text(&m->id), .member = m};
    }
    if (d->member == NULL) {
        all[n++].id = d->beat->request.member_id;
    }
    if (d->layout.status == STREAMS_READY) {
        run_assignor(d, all, n);
    }
    for (int i = 0; i < n; i++) {
        streams_target_update(&d->draft, all[i].id, all[i].target);
        if (all[i].member == d->member) {
            memcpy(d->target, all[i].target, sizeof d->target);
        }
    }
    roster_put_target_epoch(&d->draft);
}
