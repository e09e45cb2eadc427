#include "partition/share/share_leader.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/feature_level.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/share/share_queue.h"

struct share_leader {
    raft_term_t term;
    /* The table's n_removed when the queues were last checked. */
    uint32_t n_removed;
    struct share_usage usage;
    struct share_queue *queues;
    /* INITIALIZE, RESET and DELETE operations that wait for their commit. */
    struct share_op *committing;
    struct env_timer timer;
};

/* ---- completing operations ----------------------------------------------- */
void share_complete(struct partition *p, struct share_op **list,
                    struct share_op *op, enum kafka_error error)
{
    if (list != NULL) {
        DL_DELETE(*list, op);
    }
    /* An acquisition that already has records returns them despite an error. */
    op->error = op->records != NULL ? KAFKA_NONE : error;
    DL_APPEND(p->shares.completed, op);
}

void share_complete_all(struct partition *p, struct share_op **list,
                        enum kafka_error error)
{
    while (*list != NULL) {
        share_complete(p, list, *list, error);
    }
}

int64_t share_complete_overdue(struct partition *p, struct share_op **list,
                               enum kafka_error error)
{
    while (*list != NULL &&
           (*list)->deadline_ms <= (int64_t)env_now_ms(p->env)) {
        share_complete(p, list, *list, error);
    }
    return *list == NULL ? SHARE_NEVER : (*list)->deadline_ms;
}

bool share_propose(struct partition *p, const struct share_entry *entry,
                   log_index *index)
{
    struct buffer b = {0};
    share_entry_encode(entry, &b);
    enum err status = control_propose_share(p, b.data, b.size, index);
    buffer_free(&b);
    return status == ERR_OK;
}

/* ---- queues -------------------------------------------------------------- */
/* Finds or creates the group's queue. Returns NULL if the group has no
 * state. */
static struct share_queue *queue_of(struct partition *p, struct wire_str group)
{
    struct share_leader *l = p->shares.leader;
    for (struct share_queue *q = l->queues; q != NULL; q = q->next) {
        if (wire_str_equal(q->group, group)) {
            return q;
        }
    }
    const struct share_state *s = share_table_find(&p->shares.table, group);
    if (s == NULL || s->deleted) {
        return NULL;
    }
    struct share_queue *q = share_queue_new(p, s);
    DL_APPEND(l->queues, q);
    share_queue_refresh(q, &l->usage);
    return q;
}

static void queue_remove(struct share_leader *l, struct share_queue *q)
{
    DL_DELETE(l->queues, q);
    share_queue_free(q);
}

/* Refreshes each queue, or removes it if its state was reset or deleted. */
static void refresh_queues(struct share_leader *l, const struct share_table *t)
{
    l->usage = (struct share_usage){.all = share_table_range_count(t)};
    for (struct share_queue *q = l->queues, *next; q != NULL; q = next) {
        next = q->next;
        if (l->n_removed != t->n_removed) {
            q->state = share_table_find(t, q->group);
        }
        if (q->state == NULL || q->state->generation != q->generation) {
            queue_remove(l, q);
        } else {
            l->usage.active += share_queue_is_idle(q) ? 0 : q->state->map.n;
        }
    }
    for (struct share_queue *q = l->queues; q != NULL; q = q->next) {
        share_queue_refresh(q, &l->usage);
    }
    l->n_removed = t->n_removed;
}

/* ---- creating and deleting state ----------------------------------------- */
static void propose_epoch(struct partition *p, struct share_op *op)
{
    const struct share_call *call = op->call;
    struct share_entry entry = {
        .kind = call->kind == SHARE_CALL_DELETE  ? SHARE_ENTRY_DELETE
                : call->kind == SHARE_CALL_RESET ? SHARE_ENTRY_RESET
                                                 : SHARE_ENTRY_INITIALIZE,
        .group = op->group,
        .epoch = call->state_epoch,
        .start_offset = SHARE_START_UNKNOWN,
    };
    if (call->start_offset >= 0) {
        entry.start_offset = share_max(
            p->log.start.v, share_min(call->start_offset, SHARE_OFFSET_MAX));
    }
    if (call->kind != SHARE_CALL_DELETE &&
        !share_table_admits(&p->shares.table, op->group)) {
        share_complete(p, NULL, op, KAFKA_GROUP_MAX_SIZE_REACHED);
        return;
    }
    /* The error is retriable: the caller has already seen the required feature
     * level, so this broker soon will. */
    if (group_level(p->group) < LEVEL_QUEUES ||
        !share_propose(p, &entry, &op->index)) {
        share_complete(p, NULL, op, KAFKA_NOT_LEADER_OR_FOLLOWER);
        return;
    }
    DL_APPEND(p->shares.leader->committing, op);
}

static enum kafka_error epoch_outcome(const struct share_table *table,
                                      const struct share_op *op)
{
    const struct share_state *s = share_table_find(table, op->group);
    bool deletes = op->call->kind == SHARE_CALL_DELETE;
    if (s == NULL || s->epoch < op->call->state_epoch) {
        return deletes ? KAFKA_NONE : KAFKA_GROUP_MAX_SIZE_REACHED;
    }
    op->call->stored_epoch = s->epoch;
    return s->epoch == op->call->state_epoch && s->deleted == deletes
               ? KAFKA_NONE
               : KAFKA_FENCED_STATE_EPOCH;
}

/* ---- the turn ------------------------------------------------------------ */
static void start_op(struct partition *p, struct share_op *op)
{
    bool is_admin = op->kind == SHARE_OP_ADMIN;
    bool reads = op->kind == SHARE_OP_ACQUIRE || op->kind == SHARE_OP_WATCH;
    struct share_queue *q = queue_of(p, op->group);
    op->deadline_ms =
        (int64_t)env_now_ms(p->env) + (reads ? SHARE_WAIT_MS : SHARE_COMMIT_MS);
    if (is_admin && op->call->kind == SHARE_CALL_DESCRIBE) {
        share_describe(p, q, op);
    } else if (is_admin && op->call->kind != SHARE_CALL_REDRIVE) {
        propose_epoch(p, op);
    } else if (q != NULL && (reads || q->delivery.map.n > 0)) {
        share_queue_submit(q, op);
    } else {
        share_complete(p, NULL, op,
                       is_admin ? KAFKA_GROUP_ID_NOT_FOUND
                                : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
}

static void lead(struct partition *p)
{
    struct partition_shares *shares = &p->shares;
    struct share_leader *l = shares->leader;
    refresh_queues(l, &shares->table);
    while (shares->submitted != NULL) {
        struct share_op *op = shares->submitted;
        DL_DELETE(shares->submitted, op);
        start_op(p, op);
    }
    while (l->committing != NULL &&
           l->committing->index.v <= p->log.applied.v) {
        share_complete(p, &l->committing, l->committing,
                       epoch_outcome(&shares->table, l->committing));
    }
    int64_t wake_ms =
        share_complete_overdue(p, &l->committing, KAFKA_REQUEST_TIMED_OUT);
    for (struct share_queue *q = l->queues; q != NULL; q = q->next) {
        share_queue_run(q);
        wake_ms = share_min(wake_ms, q->wake_ms);
    }
    if (wake_ms == SHARE_NEVER) {
        env_timer_stop(&l->timer);
    } else {
        int64_t ms = wake_ms - (int64_t)env_now_ms(p->env);
        env_timer_start(&l->timer, (uint64_t)share_max(ms, 0));
    }
}

static void timer_fired(struct env_timer *timer)
{
    partition_turn_later(timer->arg);
}

/* Sets up a new leader. Every share group gets a queue, so that pending dead
 * letters are written even for a group without members. */
static void take_over(struct partition *p, raft_term_t term)
{
    struct share_leader *l = mem_zalloc(sizeof *l);
    l->term = term;
    env_timer_init(p->env, &l->timer, timer_fired, p);
    p->shares.leader = l;
    for (const struct share_state *s = p->shares.table.states; s != NULL;
         s = s->next) {
        (void)queue_of(p, s->group);
    }
}

static void step_down(struct partition *p)
{
    struct share_leader *l = p->shares.leader;
    while (l->queues != NULL) {
        queue_remove(l, l->queues);
    }
    share_complete_all(p, &l->committing, KAFKA_NOT_LEADER_OR_FOLLOWER);
    env_timer_stop(&l->timer);
    mem_free(l);
    p->shares.leader = NULL;
}

void share_turn(struct partition *p)
{
    struct partition_shares *shares = &p->shares;
    if (shares->table.states == NULL && shares->submitted == NULL &&
        shares->leader == NULL) {
        return;
    }
    /* `role.ready` is set once a leader has applied the entries of earlier
     * terms. */
    struct group_role role = partition_role(p);
    if (shares->leader != NULL &&
        (!role.ready || shares->leader->term.v != role.term.v)) {
        step_down(p);
    }
    if (role.ready && p->shard->options.share != NULL) {
        if (shares->leader == NULL) {
            take_over(p, role.term);
        }
        lead(p);
    } else {
        share_complete_all(p, &shares->submitted, KAFKA_NOT_LEADER_OR_FOLLOWER);
    }
    while (shares->completed != NULL) {
        struct share_op *op = shares->completed;
        DL_DELETE(shares->completed, op);
        op->cb(op);
    }
}

void share_fail_stalled(struct partition *p)
{
    struct share_leader *l = p->shares.leader;
    if (l == NULL) {
        return;
    }
    share_complete_all(p, &l->committing, KAFKA_REQUEST_TIMED_OUT);
    for (struct share_queue *q = l->queues; q != NULL; q = q->next) {
        share_complete_all(p, &q->journaled, KAFKA_REQUEST_TIMED_OUT);
        share_complete_all(p, &q->committing, KAFKA_REQUEST_TIMED_OUT);
    }
    if (p->shares.completed != NULL) {
        partition_turn_later(p);
    }
}

void partition_share(struct partition *p, struct share_op *op)
{
    ASSERT(share_id_is_valid(op->group));
    if (op->kind == SHARE_OP_APPEND) {
        dead_letters_append(p, op);
        return;
    }
    DL_APPEND(p->shares.submitted, op);
    partition_turn_later(p);
}

void share_free(struct partition *p)
{
    ASSERT(p->shares.leader == NULL && p->shares.submitted == NULL);
    share_table_clear(&p->shares.table);
}
