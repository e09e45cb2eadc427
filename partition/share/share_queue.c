#include "partition/share/share_queue.h"

#include <utlist.h>

#include "base/env/env_clock.h"
#include "base/feature_level.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

struct start_lookup {
    struct partition_list_offset request;
    struct partition *partition;
    /* The high watermark. The group starts there if no record is new enough. */
    int64_t end;
    bool done, abandoned;
};

void share_queue_wake_at(struct share_queue *q, int64_t ms)
{
    q->wake_ms = share_min(q->wake_ms, ms);
}

static void retry_soon(struct share_queue *q)
{
    share_queue_wake_at(q, q->delivery.now_ms + SHARE_RETRY_MS);
}

int64_t share_queue_end(const struct share_queue *q)
{
    return partition_limit(q->partition,
                           (int8_t)q->delivery.policy.read_committed)
        .v;
}

/* ---- share.auto.offset.reset --------------------------------------------- */
static void start_found(struct partition_list_offset *request)
{
    struct start_lookup *lookup = request->arg;
    struct partition *p = lookup->partition;
    lookup->done = true;
    if (lookup->abandoned) {
        mem_free(lookup);
    }
    partition_turn_later(p);
    partition_unref(p);
}

static void look_up_start(struct share_queue *q)
{
    const struct delivery *d = &q->delivery;
    int64_t reset = d->policy.reset;
    q->lookup = mem_zalloc(sizeof *q->lookup);
    q->lookup->partition = q->partition;
    q->lookup->end = q->partition->log.high_watermark.v;
    q->lookup->request = (struct partition_list_offset){
        .timestamp = reset < 0 ? reset : share_max(0, d->wall_ms - reset),
        .current_leader_epoch = -1,
        .api_version = INT16_MAX,
        .cb = start_found,
        .arg = q->lookup,
    };
    partition_ref(q->partition);
    partition_list_offset(q->partition, &q->lookup->request);
}

/* Looks up and proposes the group's start offset. Nothing is delivered until
 * the offset is committed: the next leader would resolve `latest` to another
 * offset. */
static void resolve_start(struct share_queue *q)
{
    if (q->lookup == NULL) {
        if (q->acquiring != NULL && q->proposed.v == 0) {
            look_up_start(q);
        }
        return;
    }
    if (!q->lookup->done) {
        return;
    }
    const struct partition_list_offset *found = &q->lookup->request;
    struct share_entry entry = {
        .kind = SHARE_ENTRY_START,
        .group = q->group,
        .epoch = q->generation,
        .start_offset = found->offset.v >= 0 ? found->offset.v : q->lookup->end,
    };
    if (found->error != KAFKA_NONE) {
        share_complete_all(q->partition, &q->acquiring,
                           KAFKA_OFFSET_NOT_AVAILABLE);
    } else if (!share_propose(q->partition, &entry, &q->proposed)) {
        retry_soon(q);
        return;
    }
    mem_free(q->lookup);
    q->lookup = NULL;
}

/* ---- committing ---------------------------------------------------------- */
/* Proposes the journaled changes. Returns false if some must wait for space in
 * the log. */
static bool propose_journal(struct share_queue *q)
{
    struct share_ranges *journal = &q->delivery.journal;
    while (journal->n > 0) {
        struct share_entry entry = {.kind = SHARE_ENTRY_UPDATE,
                                    .group = q->group,
                                    .epoch = q->generation,
                                    .changes = *journal};
        entry.changes.n = (uint32_t)share_min(journal->n, LIMIT_SHARE_CHANGES);
        if (!share_propose(q->partition, &entry, &q->proposed)) {
            return false;
        }
        share_ranges_drop(journal, entry.changes.n);
    }
    return true;
}

/* Proposes the count of invalid delivery times. If the log has no space, a
 * later call tries again. */
static void propose_invalid_times(struct share_queue *q)
{
    struct delivery *d = &q->delivery;
    const struct share_entry entry = {
        .kind = SHARE_ENTRY_INVALID_TIMES,
        .group = q->group,
        .epoch = q->generation,
        .start_offset = (int64_t)d->invalid_times};
    if (d->large && d->invalid_times > 0 &&
        share_propose(q->partition, &entry, &q->proposed)) {
        d->invalid_times = 0;
    }
}

/* Proposes the journal, and completes the committed operations. An operation
 * waits for all earlier changes too, because its outcome may depend on them. */
static void commit(struct share_queue *q)
{
    struct partition *p = q->partition;
    propose_invalid_times(q);
    if (propose_journal(q)) {
        for (struct share_op *op = q->journaled; op != NULL; op = op->next) {
            op->index = q->proposed;
        }
        DL_CONCAT(q->committing, q->journaled);
        q->journaled = NULL;
    } else {
        retry_soon(q);
    }
    while (q->committing != NULL &&
           q->committing->index.v <= p->log.applied.v) {
        share_complete(p, &q->committing, q->committing, KAFKA_NONE);
    }
}

static enum kafka_error change(struct share_queue *q, struct share_op *op)
{
    struct delivery *d = &q->delivery;
    if (op->kind == SHARE_OP_ACKNOWLEDGE) {
        return delivery_acknowledge(d, op->member, op->acks, op->n_acks);
    }
    if (op->kind == SHARE_OP_RELEASE) {
        delivery_release(d, op->member);
        return KAFKA_NONE;
    }
    op->call->log_start = q->partition->log.start.v;
    return delivery_redrive(d, op->call, q->partition->log.high_watermark.v);
}

/* ---- the turn ------------------------------------------------------------ */
static void refresh_policy(struct share_queue *q)
{
    const struct partition *p = q->partition;
    const struct partition_shard_options *o = &p->shard->options;
    struct share_policy *policy = &q->delivery.policy;
    o->share->read_policy(o->share_arg, q->group, policy);
    if (policy->orders_keys && q->key_secret[0] == 0) {
        q->key_secret[0] = env_random(p->env) | 1;
        q->key_secret[1] = env_random(p->env);
    }
    memcpy(policy->key_secret, q->key_secret, sizeof q->key_secret);
}

void share_queue_refresh(struct share_queue *q, const struct share_usage *usage)
{
    const struct partition *p = q->partition;
    struct delivery *d = &q->delivery;
    refresh_policy(q);
    d->now_ms = (int64_t)env_now_ms(p->env);
    d->wall_ms = expiry_schedule_ms(env_expiry_time(p->env));
    d->large = group_level(p->group) >= LEVEL_RECOVERY;
    share_budget_refresh(q, usage);
    d->stored = &q->state->map;
    d->stored_ranges = q->state->map.n;
    d->stored_tail = q->state->map.tail;
    q->wake_ms = SHARE_NEVER;
    if (d->map.n == 0) {
        delivery_start(d, &q->state->map);
    }
    delivery_advance(d, p->log.start.v);
}

void share_queue_submit(struct share_queue *q, struct share_op *op)
{
    struct share_op **list = op->kind == SHARE_OP_ACQUIRE ? &q->acquiring
                             : op->kind == SHARE_OP_WATCH ? &q->watching
                                                          : &q->journaled;
    q->budget.active_until_ms = q->delivery.now_ms + SHARE_IDLE_MS;
    enum kafka_error error = list == &q->journaled ? change(q, op) : KAFKA_NONE;
    if (error == KAFKA_NONE) {
        DL_APPEND(*list, op);
    } else {
        share_complete(q->partition, NULL, op, error);
    }
}

static void deliver(struct share_queue *q)
{
    struct delivery *d = &q->delivery;
    /* Advance again, to drop just-released records below the log start. */
    delivery_advance(d, q->partition->log.start.v);
    share_budget_keys(q);
    share_serve(q);
    if (d->summary.first_available >= share_queue_end(q)) {
        q->drained_wall_ms = d->wall_ms;
    }
    share_warnings_log(q);
    dead_letters_run(q);
    commit(q);
    if (share_has_records(q)) {
        share_complete_all(q->partition, &q->watching, KAFKA_NONE);
    }
    int64_t idle_ms = delivery_idle_ms(d);
    if (idle_ms != SHARE_NEVER) {
        share_queue_wake_at(q, d->now_ms + idle_ms);
    }
}

static void time_out(struct share_queue *q, struct share_op **list,
                     enum kafka_error error)
{
    share_queue_wake_at(q, share_complete_overdue(q->partition, list, error));
}

void share_queue_run(struct share_queue *q)
{
    if (q->delivery.map.n > 0) {
        deliver(q);
    } else {
        resolve_start(q);
        share_complete_all(q->partition, &q->watching, KAFKA_NONE);
    }
    time_out(q, &q->acquiring, KAFKA_NONE);
    time_out(q, &q->watching, KAFKA_NONE);
    time_out(q, &q->journaled, KAFKA_REQUEST_TIMED_OUT);
    time_out(q, &q->committing, KAFKA_REQUEST_TIMED_OUT);
}

/* ---- life cycle ---------------------------------------------------------- */
struct share_queue *share_queue_new(struct partition *p,
                                    const struct share_state *state)
{
    struct share_queue *q = mem_zalloc(sizeof *q + (size_t)state->group.n + 1);
    memcpy(q->name, state->group.p, (size_t)state->group.n);
    q->group = (struct wire_str){q->name, state->group.n};
    q->partition = p;
    q->state = state;
    q->generation = state->generation;
    return q;
}

void share_queue_free(struct share_queue *q)
{
    struct partition *p = q->partition;
    share_complete_all(p, &q->acquiring, KAFKA_NOT_LEADER_OR_FOLLOWER);
    share_complete_all(p, &q->watching, KAFKA_NOT_LEADER_OR_FOLLOWER);
    share_complete_all(p, &q->journaled, KAFKA_NOT_LEADER_OR_FOLLOWER);
    share_complete_all(p, &q->committing, KAFKA_NOT_LEADER_OR_FOLLOWER);
    if (q->lookup != NULL && !q->lookup->done) {
        q->lookup->abandoned = true;
    } else {
        mem_free(q->lookup);
    }
    for (int i = 0; i < WINDOW_COUNT; i++) {
        share_window_drop(&q->windows[i]);
    }
    share_window_drop(&q->scan.window);
    dead_letters_stop(&q->dead_letters);
    share_budget_release(q);
    delivery_free(&q->delivery);
    mem_free(q);
}
