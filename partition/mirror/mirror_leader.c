#include "partition/mirror/mirror_leader.h"

#include "base/assert.h"
#include "base/feature_level.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/mirror/mirror_attach.h"
#include "partition/partition_impl.h"

/* The term stays this far above the source's epochs. A source that is cut off
 * continues to hold elections, and its epochs must not reach ours: clients
 * ignore metadata with a lower epoch, and failback compares logs by epoch. */
#define TERM_LEAD 250
#define ELECTION_MS 3000 /* copies wait this long for a raised term */
#define RETRY_MS 20
#define ABORTS_PER_STEP 256

struct mirror_leader {
    /* NULL if the partition was freed while `room` was still queued. */
    struct partition *partition;
    struct partition_link copies;
    uint32_t n_copies;
    struct copy_job job; /* progress of the first queued copy */
    raft_term_t term;
    /* Copying waits until this entry, the last control entry proposed in
     * `term`, is applied. */
    log_index awaited;
    uint64_t election_until_ms; /* 0: the term is not being raised */
    struct env_timer retry;
    struct group_room_wait room;
};

/* ---- waiting ------------------------------------------------------------- */
static void on_retry(struct env_timer *timer)
{
    partition_turn_later(timer->arg);
}

static void on_space(struct group_room_wait *wait)
{
    struct mirror_leader *m = wait->arg;
    if (m->partition == NULL) {
        mem_free(m);
    } else if (!partition_is_closed(m->partition)) {
        partition_turn_later(m->partition);
    }
}

static struct mirror_leader *leader_of(struct partition *p)
{
    if (p->mirror_leader == NULL) {
        struct mirror_leader *m = p->mirror_leader = mem_zalloc(sizeof *m);
        m->partition = p;
        m->term = partition_role(p).term;
        m->room = (struct group_room_wait){.room = on_space, .arg = m};
        link_init(&m->copies);
        env_timer_init(p->env, &m->retry, on_retry, p);
    }
    return p->mirror_leader;
}

void mirror_leader_free(struct partition *p)
{
    struct mirror_leader *m = p->mirror_leader;
    if (m == NULL) {
        return;
    }
    ASSERT(m->n_copies == 0 && !env_timer_running(&m->retry));
    m->partition = NULL;
    if (!m->room.queued) {
        mem_free(m);
    }
}

bool mirror_proposed(struct partition *p, enum err status)
{
    if (status == ERR_BUSY) {
        raft_host_on_room(p->shard->options.host, &p->mirror_leader->room);
    } else if (status != ERR_OK) {
        env_timer_start(&p->mirror_leader->retry, RETRY_MS);
    }
    return status == ERR_OK;
}

bool mirror_proposed_control(struct partition *p, enum err status)
{
    if (status == ERR_OK) {
        p->mirror_leader->awaited = p->log.last;
    }
    return mirror_proposed(p, status);
}

bool mirror_may_spend(struct partition *p, size_t bytes)
{
    struct shard_mirrors *shard = &p->shard->mirrors;
    if (shard->turn_ms != env_now_ms(p->env)) {
        *shard = (struct shard_mirrors){.turn_ms = env_now_ms(p->env)};
    }
    if (shard->turn_bytes >= LIMIT_MIRROR_TURN_BYTES) {
        env_timer_start(&p->mirror_leader->retry, 1);
        return false;
    }
    shard->turn_bytes += bytes;
    return true;
}

bool mirror_term_covers(struct partition *p, int32_t epoch)
{
    struct mirror_leader *m = p->mirror_leader;
    uint64_t needed = (uint64_t)((int64_t)epoch + TERM_LEAD);
    if (m->term.v >= needed) {
        return true;
    }
    raft_term_t term = {needed + TERM_LEAD};
    if (mirror_proposed(p, group_raise_term(p->group, term))) {
        m->election_until_ms = env_now_ms(p->env) + ELECTION_MS;
    }
    return false;
}

/* ---- beginning and ending ------------------------------------------------ */
static int32_t last_batch_epoch(const struct partition *p)
{
    if (mirror_is_copying(&p->mirror)) {
        return partition_mirror_position(p).last_epoch;
    }
    /* An empty log reports no epoch: the other cluster may have skipped the
     * deleted records, and so may not know their epoch. */
    if (p->log.start.v == p->log.end.v) {
        return -1;
    }
    return epochs_at(&p->log.epochs, (kafka_offset){p->log.end.v - 1});
}

static void change_phase(struct partition *p, enum mirror_entry_kind kind)
{
    struct mirror_entry entry = {.kind = kind,
                                 .version = p->config.mirror.version,
                                 .epoch = last_batch_epoch(p)};
    if (mirror_term_covers(p, entry.epoch)) {
        mirror_proposed_control(p, control_propose_mirror(p, &entry));
    }
}

static enum err propose_abort(struct partition *p,
                              const struct producer_view *producer)
{
    struct control_batch marker = {CONTROL_ABORT, 0};
    struct batch_builder builder;
    const uint8_t *batch;
    size_t size;
    uint8_t header[BATCH_HEADER_SIZE];
    log_index index;
    int64_t now_ms = env_wall_ms(p->env);
    control_batch_make(&builder, producer->id, producer->epoch, &marker, now_ms,
                       &batch, &size);
    batch_stamp(batch, size, p->log.end, p->leadership.epoch, -1, now_ms,
                header);
    struct iovec payload[] = {
        {header, sizeof header},
        {(void *)(uintptr_t)(batch + sizeof header), size - sizeof header},
    };
    enum err status = group_propose(p->group, ENTRY_DATA, payload, 2, &index);
    batch_builder_free(&builder);
    return status;
}

/* Appends abort markers for the open transactions. Their coordinators are in
 * the source cluster, and cannot end them here. */
static void abort_transactions(struct partition *p)
{
    struct producer_view open[ABORTS_PER_STEP];
    size_t n = producers_list_open(p->producers, open, ABORTS_PER_STEP);
    size_t done = 0;
    while (done < n &&
           mirror_proposed_control(p, propose_abort(p, &open[done]))) {
        done++;
    }
    if (done > 0) {
        log_warn("partition",
                 "%s: aborting %zu transactions that were open when mirroring "
                 "ended; the first began at offset %lld",
                 p->name, done, (long long)open[0].transaction.v);
    }
}

static void continue_ending(struct partition *p)
{
    struct mirror_entry entry = {.kind = MIRROR_ENTRY_END,
                                 .forget = p->config.mirror.forget};
    if (producers_open_count(p->producers) > 0) {
        abort_transactions(p);
    } else {
        mirror_proposed_control(p, control_propose_mirror(p, &entry));
    }
}

/* Takes one step to begin or end mirroring, as mirror_goal requires. Returns
 * true if no step is left. */
static bool reach_goal(struct partition *p)
{
    enum mirror_goal goal = mirror_goal(p);
    enum mirror_phase phase = mirror_committed(&p->mirror).phase;
    if (phase == MIRROR_PHASE_ENDING) {
        continue_ending(p);
    } else if (goal == MIRROR_GOAL_COPY && phase != MIRROR_PHASE_COPYING) {
        change_phase(p, MIRROR_ENTRY_BEGIN);
    } else if (goal == MIRROR_GOAL_END && phase != MIRROR_PHASE_ENDED) {
        change_phase(p, MIRROR_ENTRY_FORK);
    } else {
        return true;
    }
    return false;
}

void partition_store_mirror_health(struct partition *p,
                                   const struct mirror_health *health)
{
    struct mirror_entry entry = {.kind = MIRROR_ENTRY_HEALTH,
                                 .health = *health};
    if (partition_role(p).ready && mirror_is_copying(&p->mirror) &&
        group_level(p->group) >= LEVEL_RECOVERY) {
        (void)!control_propose_mirror(p, &entry);
    }
}

/* ---- copies -------------------------------------------------------------- */
void partition_copy(struct partition *p, struct partition_copy *copy)
{
    struct mirror_leader *m = leader_of(p);
    copy->result = COPY_OK;
    copy->message = NULL;
    copy->bytes = 0;
    link_add(&m->copies, &copy->link);
    m->n_copies++;
    partition_turn_later(p);
}

static struct partition_copy *first_copy(const struct mirror_leader *m)
{
    return LINK_OF(struct partition_copy, link, m->copies.next);
}

static void finish_copy(struct mirror_leader *m, struct partition_copy *copy,
                        struct partition_link *done)
{
    if (copy == first_copy(m)) {
        copy_job_reset(&m->job);
    }
    copy->end = m->partition->log.end;
    link_remove(&copy->link);
    link_add(done, &copy->link);
    m->n_copies--;
}

/* Fails all copies but the first `keep`, in order. */
static void fail_copies(struct mirror_leader *m, uint32_t keep,
                        enum copy_result result, const char *message,
                        struct partition_link *done)
{
    struct partition_link *kept = &m->copies;
    for (uint32_t i = 0; i < keep && m->n_copies > keep; i++) {
        kept = kept->next;
    }
    while (m->n_copies > keep) {
        struct partition_copy *copy =
            LINK_OF(struct partition_copy, link, kept->next);
        copy->result = result;
        copy->message = message;
        finish_copy(m, copy, done);
    }
}

/* Handles a change of Raft role or term. Returns true if this replica may
 * propose. */
static bool still_leads(struct mirror_leader *m, struct partition_link *done)
{
    struct partition *p = m->partition;
    struct group_role role = partition_role(p);
    uint64_t now_ms = env_now_ms(p->env);
    bool raising = now_ms < m->election_until_ms && !partition_is_closed(p) &&
                   (role.is_leader || role.leader < 0);
    if (raising && !role.ready) {
        env_timer_start(&m->retry, m->election_until_ms - now_ms);
        return false;
    }
    if (!role.ready || role.term.v != m->term.v) {
        m->term = role.term;
        m->awaited.v = m->election_until_ms = 0;
        if (!raising) {
            fail_copies(m, 0, COPY_NOT_LEADER,
                        "this broker is not the partition's leader", done);
        }
    }
    return role.ready;
}

static void lead(struct mirror_leader *m, struct partition_link *done)
{
    struct partition *p = m->partition;
    if (mirror_goal(p) != MIRROR_GOAL_COPY) {
        fail_copies(m, 0, COPY_NOT_MIRROR, "the partition is not a mirror",
                    done);
    }
    fail_copies(m, LIMIT_MIRROR_COPIES, COPY_BUSY,
                "too many copies are queued for the partition", done);
    if (p->log.applied.v < m->awaited.v || !reach_goal(p)) {
        return;
    }
    while (m->n_copies > 0 && copy_job_run(&m->job, p, first_copy(m))) {
        finish_copy(m, first_copy(m), done);
    }
}

void mirror_turn(struct partition *p)
{
    struct partition_link done;
    if (p->mirror_leader == NULL &&
        (mirror_check_write(p) == KAFKA_NONE || !partition_role(p).ready)) {
        return;
    }
    struct mirror_leader *m = leader_of(p);
    env_timer_stop(&m->retry);
    link_init(&done);
    if (!partition_role(p).ready) {
        mirror_attach_cancel(&m->job);
    }
    if (!copy_job_is_on_worker(&m->job) && still_leads(m, &done)) {
        lead(m, &done);
    }
    while (!list_empty(&done)) {
        struct partition_copy *copy =
            LINK_OF(struct partition_copy, link, done.next);
        link_remove(&copy->link);
        copy->cb(copy);
    }
}
