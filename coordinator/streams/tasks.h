/* Sets of tasks, and the records of a member that hold them. Sets are built in
 * a decision's scratch memory. Pure. */
#ifndef COORDINATOR_STREAMS_TASKS_H
#define COORDINATOR_STREAMS_TASKS_H

#include "coordinator/roster/roster.h"

enum task_role { TASK_ACTIVE, TASK_STANDBY, TASK_ROLES };

struct task {
    struct wire_str subtopology;
    int32_t partition;
    int32_t epoch; /* the member's epoch when it got the task */
};

struct task_set {
    struct task *list; /* sorted by subtopology and partition */
    int n, capacity;
};
/* Appends a task. The caller must add tasks in order, or call task_set_sort
 * afterwards. */
void task_set_add(struct arena *a, struct task_set *s, struct task task);
void task_set_sort(struct task_set *s);
const struct task *task_set_find(const struct task_set *s,
                                 const struct task *task);
/* How many tasks of `a` are in `b`. */
int task_set_overlap(const struct task_set *a, const struct task_set *b);
bool task_set_equal(const struct task_set *a, const struct task_set *b);
/* Returns the partition numbers of the consecutive tasks from s->list[at] that
 * share a subtopology, and sets *n to their count. */
int32_t *task_set_run(struct arena *a, const struct task_set *s, int at,
                      int32_t *n);

/* Every message has its own C type for a list of task ids. These convert the
 * field `name` of `message` to and from a set. */
#define TASK_SET_READ(arena, set, message, name)                             \
    do {                                                                     \
        for (int i_ = 0; i_ < (message)->n_##name; i_++) {                   \
            task_set_add_run(arena, set, (message)->name[i_].subtopology_id, \
                             (message)->name[i_].partitions,                 \
                             (message)->name[i_].n_partitions);              \
        }                                                                    \
    } while (0)
#define TASK_SET_WRITE(arena, set, message, name)                              \
    do {                                                                       \
        (message)->name =                                                      \
            arena_array(arena, (size_t)(set)->n, sizeof *(message)->name);     \
        (message)->n_##name = 0;                                               \
        for (int at_ = 0; at_ < (set)->n;) {                                   \
            int i_ = (message)->n_##name++;                                    \
            (message)->name[i_].subtopology_id = (set)->list[at_].subtopology; \
            (message)->name[i_].partitions = task_set_run(                     \
                arena, set, at_, &(message)->name[i_].n_partitions);           \
            at_ += (message)->name[i_].n_partitions;                           \
        }                                                                      \
    } while (0)
void task_set_add_run(struct arena *a, struct task_set *s,
                      struct wire_str subtopology, const int32_t *partitions,
                      int n);

/* These numbers are stored in records. */
enum streams_phase {
    STREAMS_STABLE = 1,
    STREAMS_REVOKING = 2,
    STREAMS_WAITING = 3, /* waiting for tasks that other members hold */
};

struct streams_current {
    int32_t epoch, previous_epoch;
    enum streams_phase phase;
    struct task_set assigned[TASK_ROLES], revoking[TASK_ROLES];
};

/* Both functions accept a NULL `m`. */
struct streams_current streams_current_read(struct arena *a,
                                            const struct roster_member *m);
void streams_target_read(struct arena *a, const struct roster_member *m,
                         struct task_set out[TASK_ROLES]);
/* Both functions write the member's record only if its value has changed. */
void streams_current_update(struct roster_draft *d, struct wire_str member,
                            const struct streams_current *current);
void streams_target_update(struct roster_draft *d, struct wire_str member,
                           const struct task_set target[TASK_ROLES]);

#endif
