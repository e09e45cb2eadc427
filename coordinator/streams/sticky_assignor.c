#include "coordinator/streams/sticky_assignor.h"

#include <stdlib.h>

#include "base/assert.h"
#include "coordinator/impl.h"

/* How many threads are tried for a standby task before give_to_other_process
 * takes over. */
#define STANDBY_OFFERS 32

struct thread {
    struct wire_str process_id;
    int index, process;
    int load;
    struct thread *sibling; /* circular list of the threads of one process */
    /* The thread's index within its process, and the process's thread count. */
    int rank, siblings;
};

struct assignor {
    struct thread *threads;
    /* The threads, in the order in which they are offered tasks. */
    struct thread **ring;
    struct thread **next_of; /* by process: the thread whose turn it is */
    int n_threads, n_processes, cursor;
    struct sticky_task *tasks;
    /* The tasks, sorted by partition. A member that loses tasks in this order
     * keeps some tasks of each subtopology. */
    struct sticky_task **by_partition;
    int n_tasks;
    /* Each thread may have `base` tasks, and `extra` threads one more. */
    int base, extra;
};

static int compare_partitions(const void *a, const void *b)
{
    const struct sticky_task *x = *(struct sticky_task *const *)a;
    const struct sticky_task *y = *(struct sticky_task *const *)b;
    return x->partition != y->partition ? x->partition - y->partition
                                        : (int)(x - y);
}

static int compare_processes(const void *a, const void *b)
{
    const struct thread *x = *(struct thread *const *)a;
    const struct thread *y = *(struct thread *const *)b;
    int order = text_compare(&x->process_id, &y->process_id);
    return order != 0           ? order
           : x->load != y->load ? y->load - x->load
                                : x->index - y->index;
}

static int compare_turns(const void *a, const void *b)
{
    const struct thread *x = *(struct thread *const *)a;
    const struct thread *y = *(struct thread *const *)b;
    int order = x->rank * y->siblings - y->rank * x->siblings;
    return order != 0 ? order : x->process - y->process;
}

/* Orders the ring so that processes alternate in proportion to their thread
 * counts. Within a process, busy threads come first, so that idle processes get
 * the next tasks. */
static void arrange_ring(struct assignor *a)
{
    struct thread **ring = a->ring;
    qsort(ring, (size_t)a->n_threads, sizeof *ring, compare_processes);
    a->n_processes = a->cursor = 0;
    for (int begin = 0, end = 0; begin < a->n_threads; begin = end) {
        while (end < a->n_threads &&
               text_equal(ring[end]->process_id, ring[begin]->process_id)) {
            end++;
        }
        for (int i = begin; i < end; i++) {
            ring[i]->process = a->n_processes;
            ring[i]->rank = i - begin;
            ring[i]->siblings = end - begin;
            ring[i]->sibling = ring[i == begin ? end - 1 : i - 1];
        }
        a->next_of[a->n_processes++] = ring[end - 1];
    }
    qsort(ring, (size_t)a->n_threads, sizeof *ring, compare_turns);
}

static void set_quota(struct assignor *a, int total)
{
    a->base = total / a->n_threads;
    a->extra = total % a->n_threads;
    for (int i = 0; i < a->n_threads; i++) {
        a->extra -= a->threads[i].load > a->base;
    }
}

static bool process_holds(const struct assignor *a, const struct thread *t,
                          const struct sticky_task *task)
{
    const struct sticky_owners *o = &task->after;
    bool holds = o->active >= 0 && a->threads[o->active].process == t->process;
    for (int i = 0; !holds && i < o->n_standbys; i++) {
        holds = a->threads[o->standbys[i]].process == t->process;
    }
    return holds;
}

static bool fits(const struct assignor *a, const struct thread *t,
                 const struct sticky_task *task)
{
    return t->load < a->base + (a->extra > 0) && !process_holds(a, t, task);
}

/* Assigns the task to thread `t`: as active if the task has no owner yet, and
 * otherwise as a standby. */
static void give(struct assignor *a, struct thread *t, struct sticky_task *task)
{
    a->extra -= t->load == a->base;
    t->load++;
    if (task->after.active < 0) {
        task->after.active = t->index;
    } else {
        task->after.standbys[task->after.n_standbys++] = t->index;
    }
}

/* The least loaded thread that held the task and may hold it again, or NULL. */
static struct thread *previous_holder(const struct assignor *a,
                                      const struct sticky_task *task)
{
    struct thread *best = NULL;
    for (int i = -1; i < task->before.n_standbys; i++) {
        int index = i < 0 ? task->before.active : task->before.standbys[i];
        struct thread *t = index < 0 ? NULL : &a->threads[index];
        if (t != NULL && !process_holds(a, t, task) &&
            (best == NULL || t->load < best->load)) {
            best = t;
        }
    }
    return best;
}

static bool give_to_previous(struct assignor *a, struct sticky_task *task)
{
    struct thread *t = previous_holder(a, task);
    if (t == NULL || !fits(a, t, task)) {
        return false;
    }
    give(a, t, task);
    return true;
}

static bool give_to_next(struct assignor *a, struct sticky_task *task,
                         int offers)
{
    for (int i = 0; i < offers; i++) {
        struct thread *t = a->ring[a->cursor];
        a->cursor = a->cursor + 1 == a->n_threads ? 0 : a->cursor + 1;
        if (fits(a, t, task)) {
            give(a, t, task);
            return true;
        }
    }
    return false;
}

/* Places a standby in a process that does not hold the task. The chosen thread
 * may exceed its quota, because all threads below the quota can be in processes
 * that already hold the task. */
static void give_to_other_process(struct assignor *a, struct sticky_task *task)
{
    struct thread *best = previous_holder(a, task);
    for (int i = 0; i < a->n_processes; i++) {
        struct thread *t = a->next_of[i];
        if (t->sibling->load <= t->load) {
            t = a->next_of[i] = t->sibling;
        }
        if ((best == NULL || t->load < best->load) &&
            !process_holds(a, t, task)) {
            best = t;
        }
    }
    ASSERT(best != NULL);
    give(a, best, task);
}

static void assign_active(struct assignor *a)
{
    set_quota(a, a->n_tasks);
    for (int i = 0; i < a->n_tasks; i++) {
        struct sticky_task *task = a->by_partition[i];
        int owner = task->before.active;
        if (owner >= 0 && fits(a, &a->threads[owner], task)) {
            give(a, &a->threads[owner], task);
        }
    }
    for (int i = 0; i < a->n_tasks; i++) {
        if (a->by_partition[i]->after.active < 0) {
            give_to_previous(a, a->by_partition[i]);
        }
    }
    arrange_ring(a);
    for (int i = 0; i < a->n_tasks; i++) {
        if (a->tasks[i].after.active < 0) {
            bool placed = give_to_next(a, &a->tasks[i], a->n_threads);
            ASSERT(placed); /* the quotas add up to the number of tasks */
        }
    }
}

static void assign_standbys(struct assignor *a, int replicas)
{
    int total = a->n_tasks;
    for (int i = 0; i < a->n_tasks; i++) {
        total += a->tasks[i].stateful ? replicas : 0;
    }
    set_quota(a, total);
    for (int i = 0; i < a->n_tasks; i++) {
        struct sticky_task *task = a->by_partition[i];
        while (task->stateful && task->after.n_standbys < replicas &&
               give_to_previous(a, task)) {
        }
    }
    arrange_ring(a);
    for (int i = 0; i < a->n_tasks; i++) {
        while (a->tasks[i].stateful &&
               a->tasks[i].after.n_standbys < replicas) {
            if (!give_to_next(a, &a->tasks[i], STANDBY_OFFERS)) {
                give_to_other_process(a, &a->tasks[i]);
            }
        }
    }
}

void sticky_assign(struct arena *arena, const struct wire_str *processes,
                   int n_members, struct sticky_task *tasks, int n_tasks,
                   int standby_replicas)
{
    ASSERT(n_members > 0);
    struct assignor a = {
        .threads = arena_array(arena, (size_t)n_members, sizeof *a.threads),
        .ring = arena_array(arena, (size_t)n_members, sizeof *a.ring),
        .next_of = arena_array(arena, (size_t)n_members, sizeof *a.next_of),
        .n_threads = n_members,
        .tasks = tasks,
        .by_partition =
            arena_array(arena, (size_t)n_tasks, sizeof *a.by_partition),
        .n_tasks = n_tasks,
    };
    for (int i = 0; i < n_members; i++) {
        a.threads[i] = (struct thread){.process_id = processes[i], .index = i};
        a.ring[i] = &a.threads[i];
    }
    for (int i = 0; i < n_tasks; i++) {
        tasks[i].after = (struct sticky_owners){.active = -1};
        a.by_partition[i] = &tasks[i];
    }
    qsort(a.by_partition, (size_t)n_tasks, sizeof *a.by_partition,
          compare_partitions);
    assign_active(&a);
    int most = a.n_processes <= LIMIT_STANDBY_REPLICAS ? a.n_processes - 1
                                                       : LIMIT_STANDBY_REPLICAS;
    assign_standbys(&a, standby_replicas < most ? standby_replicas : most);
}
