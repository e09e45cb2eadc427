/* The follower's side of catch-up: one transfer for each group that is behind,
 * as many at a time as their bytes allow. The other offers wait in a queue.
 *
 *   ASK      the manifest is asked for
 *   FETCH    ranges are called for and written
 *   CONFIRM  all is written; the leader is asked whether that is enough
 *   READY    it is: no more entries are taken, the next settle round syncs the
 *            files and writes the checkpoint, then the replica switches
 *   END      given up; waits for the workers */
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/log/log.h"
#include "raft/core/io.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/move_limits.h"
#include "raft/peer/peer_frame.h"
#include "raft/log/wal_format.h"

#define OFFER_MS 500    /* a leader repeats its offers */
#define FORGET_MS 60000 /* no offer for so long: not wanted any more */
#define AGAIN_MS 500    /* a call that failed is repeated */
#define ANEW_MS 5000    /* after a transfer was given up */
/* Small transfers wait for each other, because only a large round uses syncfs.
 */
#define GATHER_MS 200
#define ASK_TIMEOUT_MS 5000
#define STALLED_MS 10000 /* without a write, on a full disk */
#define ROUNDS_MAX 8 /* manifests of one transfer before it switches anyway */
#define FETCHES 4    /* ranges of one transfer under way, at most */
#define RECOVERING_MS 3000 /* after a voter's last write */
/* A transfer may copy this many times as fast as the leader's log grows. */
#define GROWTH_FACTOR 2
#define ALLOWANCE_SAVED_MAX ((uint64_t)64 << 20) /* from earlier offers */
/* A transfer must copy 1.5 times what the leader appends, or it might never
 * end. While it is this far behind that, it does not wait for the devices'
 * schedulers. */
#define DEFICIT_MAX ((uint64_t)16 << 20)

/* A transfer counts against LIMIT_CATCHUP_TRANSFER_BYTES with its size, within
 * these bounds, and with the maximum until its size is known. The minimum
 * bounds the files that a flush round keeps open. */
#define COST_MIN (CATCHUP_SMALL_BYTES / 4)
#define COST_MAX CATCHUP_SMALL_BYTES

struct queued_offer {
    struct queued_offer *prev, *next;
    struct group *g;
    enum transfer_class queue;
    struct message message; /* the newest */
    uint64_t offered_ms;
};

enum transfer_state { T_ASK, T_FETCH, T_CONFIRM, T_READY, T_END };

enum fetch_state { F_IDLE, F_CALLING, F_WRITING, F_AGAIN };

struct transfer;

struct fetch {
    struct transfer *t;
    enum fetch_state state;
    bool have_bytes; /* AGAIN: write them again (the disk was full) */
    bool scheduled;  /* it waits for its turn at both devices */
    struct rpc_call call;
    struct env_work work;
    struct catchup_job job;
    uint64_t again_ms;
};

/* A leader keeps the files of a manifest unchanged only within its term. */
struct source {
    node_id node;
    uint64_t term;
};

struct transfer {
    struct transfer *prev, *next;
    struct group *g;
    uint32_t cost; /* see COST_MIN */
    bool started;  /* it has reached T_FETCH */
    bool told;     /* its start was logged */
    /* A round has taken it, so a checkpoint may name its files. */
    bool finishing;
    uint64_t written_ms; /* time of its last manifest or range */
    enum transfer_state state;
    struct source from;  /* the leader that offers */
    struct source asked; /* for a manifest; the leader may change meanwhile */
    struct source manifest_from; /* who made the manifest */
    uint64_t offered_ms, again_ms, begun_ms;
    uint64_t index, term; /* of the manifest */
    struct group_config config;
    bool asking, began, given_out;
    int rounds;
    uint64_t copied_position; /* in the WAL; see log_is_independent */
    uint64_t offered_index;   /* the highest so far */
    uint64_t allowance; /* bytes beyond the rate limits; see allow_growth */
    uint64_t deficit;   /* see DEFICIT_MAX */
    struct disk_disposable
        replaced; /* local segments that the switch deletes */
    struct rpc_call ask;
    struct fetch fetches[FETCHES];
};

static void transfer_step(struct transfer *t);
static void yield_to_smaller(const struct transfer *t);
static void resume_fetches(struct raft_host *host);
static void begin_queued(struct raft_host *host);

static const struct catchup_ops *ops_of(const struct transfer *t)
{
    return t->g->ops->catchup;
}

/* The replica's log says the same as the state at this index. */
static bool contains(const struct group *g, uint64_t index, uint64_t term)
{
    if (index <= g->settled)
        return true;
    return index < entry_table_next(&g->table) &&
           group_term_at(g, index) == term;
}

/* ---- end ----------------------------------------------------------------- */

static bool is_working(const struct transfer *t)
{
    for (int i = 0; i < FETCHES; i++)
        if (t->fetches[i].state == F_WRITING)
            return true;
    return false;
}

static void fetch_finish(struct fetch *f)
{
    struct host_catchup *c = &f->t->g->host->catchup;
    uint32_t cost = catchup_range_cost(&f->job.range);

    ASSERT(f->state != F_IDLE && c->fetch_bytes >= cost);
    c->fetch_bytes -= cost;
    mem_free(f->job.data);
    f->job.data = NULL;
    f->state = F_IDLE;
}

static void transfer_cancel(struct transfer *t)
{
    struct transport *transport = t->g->host->options.transport;

    if (t->asking)
        transport_cancel(transport, &t->ask);
    t->asking = false;
    for (int i = 0; i < FETCHES; i++) {
        struct fetch *f = &t->fetches[i];

        if (f->state == F_CALLING)
            transport_cancel(transport, &f->call);
        if (f->state == F_WRITING)
            continue; /* it ends by itself */
        if (f->state != F_IDLE)
            fetch_finish(f);
    }
}

static void set_cost(struct transfer *t, uint32_t cost)
{
    struct host_catchup *c = &t->g->host->catchup;

    ASSERT(c->transfer_bytes >= t->cost);
    c->transfer_bytes = c->transfer_bytes - t->cost + cost;
    t->cost = cost;
}

static void offer_drop(struct group *g)
{
    struct queued_offer *offer = g->catchup.offer;

    if (offer == NULL)
        return;
    DL_DELETE(g->host->catchup.offers[offer->queue], offer);
    g->catchup.offer = NULL;
    mem_free(offer);
}

static void transfer_free(struct transfer *t)
{
    struct raft_host *host = t->g->host;

    ASSERT(!t->asking && !is_working(t) && t->g->catchup.transfer == t);
    DL_DELETE(host->catchup.receiving, t);
    host->catchup.n_receiving--;
    set_cost(t, 0);
    t->g->catchup.transfer = NULL;
    disk_disposable_deleted(&t->replaced);
    mem_free(t->config.data);
    mem_free(t);
}

static void transfer_say(const struct transfer *t, const char *what,
                         const char *why)
{
    char topic[UUID_TEXT_SIZE];

    uuid_format(&t->g->creation.id.topic, topic);
    log_info("catchup",
             "state transfer %s topic=%s partition=%d from=%d index=%llu "
             "ms=%llu reason=\"%s\"",
             what, topic, t->g->creation.id.partition, t->from.node,
             (unsigned long long)t->index,
             (unsigned long long)(group_now(t->g) - t->begun_ms), why);
}

/* Without success. The state machine is told when no worker is at it. */
static void transfer_end(struct transfer *t, const char *why)
{
    struct group *g = t->g;

    if (t->state != T_END && t->started)
        transfer_say(t, "cancelled", why);
    t->state = T_END;
    transfer_cancel(t);
    if (is_working(t) || flush_in_progress(&g->flush))
        return; /* catchup_round_over, or the last write */
    if (t->began && ops_of(t)->receive_damage != NULL)
        g->catchup.has_suspect =
            ops_of(t)->receive_damage(g->sm, &g->catchup.suspect);
    if (t->began)
        ops_of(t)->receive_end(g->sm, false);
    g->catchup.again_ms = group_now(g) + ANEW_MS;
    transfer_free(t);
    settle_check(g); /* it did not while files were received */
}

void catchup_group_closing(struct group *g)
{
    struct transfer *t = g->catchup.transfer;

    disk_wait_set(&g->catchup.space_wait, NULL, 0);
    offer_drop(g);
    if (t == NULL)
        return;
    transfer_end(t, "the replica was closed");
}

void catchup_round_over(struct group *g)
{
    struct transfer *t = g->catchup.transfer;

    if (g->settled >= g->catchup.space_index) /* it caught up by entries */
        disk_wait_set(&g->catchup.space_wait, NULL, 0);
    if (t != NULL && t->state == T_END)
        transfer_end(t, "");
    else if (t != NULL && t->state == T_ASK)
        t->again_ms = 0; /* a manifest that came too early */
}

bool catchup_holds_files(const struct group *g)
{
    return g->catchup.transfer != NULL && g->catchup.transfer->began;
}

/* ---- ranges -------------------------------------------------------------- */

/* A replica that is to come, while the others do without it. None of the
 * metadata: only from that its broker learns that the limit is lifted. */
static bool is_newcomer(const struct group *g)
{
    return !partition_id_equal(&g->creation.id, &GROUP_METADATA) &&
           g->creation.n_replicas == 0 &&
           !group_is_voter(&g->raft.configuration, g->creation.self);
}

static bool is_urgent(const struct group *g)
{
    const struct catchup_ops *ops = g->ops->catchup;

    return ops->is_urgent != NULL && ops->is_urgent(g->sm) && !is_newcomer(g);
}

static bool is_throttled(const struct group *g)
{
    const struct catchup_ops *ops = g->ops->catchup;

    return ops->is_throttled != NULL && ops->is_throttled(g->sm) &&
           is_newcomer(g);
}

static bool is_strictly_limited(const struct group *g)
{
    const struct move_limits *limits = g->host->options.move_limits;

    return is_newcomer(g) && limits != NULL && limits->strict;
}

/* A transfer that is slower than the producers would never end. Only a limit
 * that the operator set may cause that. */
static void allow_growth(struct transfer *t, uint64_t offered_index)
{
    if (offered_index <= t->offered_index)
        return;
    if (t->allowance > ALLOWANCE_SAVED_MAX)
        t->allowance = ALLOWANCE_SAVED_MAX;
    if (t->began && t->offered_index != 0 &&
        ops_of(t)->receive_entry_bytes != NULL && !is_strictly_limited(t->g)) {
        uint64_t growth = (offered_index - t->offered_index) *
                          ops_of(t)->receive_entry_bytes(t->g->sm);

        t->allowance += GROWTH_FACTOR * growth;
        t->deficit += growth + growth / 2;
    }
    t->offered_index = offered_index;
}

static bool has_allowance(const struct group *g)
{
    return g->catchup.transfer->allowance >= CATCHUP_RANGE_MAX &&
           !is_strictly_limited(g);
}

/* Whether it is one of possibly thousands that cost little each. */
static bool is_minor(const struct transfer *t)
{
    uint64_t left, all;

    group_catchup_progress(t->g, &left, &all);
    return all <= CATCHUP_SMALL_BYTES && !is_urgent(t->g);
}

/* Small transfers take their turn at the rate limit together. Alone, each of
 * their short ranges would wait for the long ones of every other shard. */
static bool shares_turn(const struct group *g)
{
    return is_minor(g->catchup.transfer) && !is_strictly_limited(g);
}

/* Whether a range may be in flight, and the limits on moves allow it. */
static bool may_fetch(const struct group *g)
{
    const struct host_catchup *c = &g->host->catchup;
    struct move_limits *limits = g->host->options.move_limits;
    uint64_t now = env_now_ms(g->host->env);
    uint32_t most = LIMIT_CATCHUP_FETCH_BYTES - CATCHUP_URGENT_BYTES;
    uint32_t bytes = c->fetch_bytes + CATCHUP_RANGE_MAX;

    if (is_urgent(g))
        return bytes <= LIMIT_CATCHUP_FETCH_BYTES;
    if (!is_newcomer(g))
        return bytes <= most;
    if (bytes > most - FETCHES * CATCHUP_RANGE_MAX) /* for recovering voters */
        return false;
    if (limits == NULL)
        return true;
    if (is_throttled(g) &&
        !rate_limit_is_paid(limits->throttled, now, c->throttled_ticket))
        return false;
    if (has_allowance(g) ||
        rate_limit_is_paid(limits->all, now,
                           shares_turn(g) ? c->small_ticket : c->move_ticket))
        return true;
    limits->reached = true;
    return false;
}

static void charge_range(const struct group *g, uint32_t size)
{
    struct transfer *t = g->catchup.transfer;
    struct host_catchup *c = &g->host->catchup;
    struct move_limits *limits = g->host->options.move_limits;
    uint64_t now = env_now_ms(g->host->env);

    if (limits != NULL && is_throttled(g))
        c->throttled_ticket = rate_limit_charge(limits->throttled, now, size);
    t->deficit -= size < t->deficit ? size : t->deficit;
    if (has_allowance(g)) {
        t->allowance -= size;
        return;
    }
    if (limits == NULL || !is_newcomer(g))
        return;
    uint64_t ticket = rate_limit_charge(limits->all, now, size);

    if (!shares_turn(g)) {
        c->move_ticket = ticket;
    } else if ((c->small_bytes += size) >= CATCHUP_RANGE_MAX) {
        c->small_ticket = ticket;
        c->small_bytes = 0;
    }
}

void raft_host_pause_newcomers(struct raft_host *host, bool paused)
{
    host->catchup.paused = paused;
}

bool raft_host_is_recovering(const struct raft_host *host)
{
    return env_now_ms(host->env) < host->catchup.recovering_until_ms;
}

static void note_progress(const struct group *g)
{
    struct raft_host *host = g->host;

    if (!is_newcomer(g))
        host->catchup.recovering_until_ms =
            env_now_ms(host->env) + RECOVERING_MS;
}

void catchup_on_recovered(struct group *g)
{
    g->catchup.catching_up = true;
}

/* Entries that were committed before they were sent are entries that the
 * replica has missed. They count only until it first catches up, because a
 * follower under heavy load receives such entries at any time. */
void catchup_on_append(struct group *g, const struct message *append)
{
    struct group_catchup *c = &g->catchup;
    bool missed = append->commit > append->prev_index;

    if (!c->catching_up || append->n_entries == 0)
        return;
    if (missed)
        c->missed_index = append->commit;
    if (g->durable < c->missed_index)
        note_progress(g);
    else if (!missed)
        c->catching_up = false;
}

static void fetch_again(struct fetch *f, bool have_bytes)
{
    f->state = F_AGAIN;
    f->have_bytes = have_bytes;
    f->again_ms = group_now(f->t->g) + AGAIN_MS;
}

static void fetch_run(struct env_work *work)
{
    struct fetch *f = work->arg;

    f->job.status = f->job.run(&f->job);
}

static void fetch_stored(struct fetch *f, enum err status)
{
    struct transfer *t = f->t;
    struct group *g = t->g;
    struct raft_host *host = g->host;

    if (err_is_shortage(status) && t->state != T_END) {
        fetch_again(f, true);
        return;
    }
    fetch_finish(f);
    if (status != ERR_OK || t->state == T_END) {
        bool closing = g->life == GROUP_CLOSING;

        transfer_end(t, err_text(status));
        if (closing)
            raft_host_want_turn(host);
        return;
    }
    t->written_ms = group_now(g);
    note_progress(t->g);
    yield_to_smaller(t);
    transfer_step(t);
    resume_fetches(host);
}

static void fetch_written(struct env_work *work)
{
    struct fetch *f = work->arg;
    struct group *g = f->t->g;
    enum err status = f->job.status;

    ops_of(f->t)->write_end(g->sm, &f->job);
    g->catchup.jobs--;
    fetch_stored(f, status);
}

static void fetch_write(struct fetch *f)
{
    struct transfer *t = f->t;
    enum err e = ops_of(t)->write_begin(t->g->sm, &f->job);

    if (err_is_shortage(e)) {
        fetch_again(f, true);
        return;
    }
    if (e != ERR_OK) {
        fetch_finish(f);
        transfer_end(t, err_text(e));
        return;
    }
    if (f->job.run == NULL) {
        ASSERT(f->state == F_CALLING); /* only a write is repeated */
        fetch_stored(f, ERR_OK);
        return;
    }
    f->state = F_WRITING;
    t->g->catchup.jobs++;
    f->work =
        (struct env_work){.run = fetch_run, .done = fetch_written, .arg = f};
    io_submit(f->scheduled ? group_io(t->g) : NULL, IO_COPY, t->g->host->env,
              &f->work);
}

static void fetch_answered(struct rpc_call *call, enum err status,
                           const uint8_t *body, size_t size)
{
    struct fetch *f = call->arg;
    struct transfer *t = f->t;

    if (status == ERR_OK && size != f->job.range.size)
        status = ERR_CORRUPT;
    if (status == ERR_OK) {
        f->job.data = mem_alloc(size);
        memcpy(f->job.data, body, size);
        fetch_write(f);
    } else if (status == ERR_UNREACHABLE || status == ERR_TIMEOUT ||
               status == ERR_BUSY || status == ERR_NOT_READY) {
        fetch_again(f, false);
    } else {
        /* the range is gone there, or the group: another manifest */
        fetch_finish(f);
        if (t->state == T_FETCH) {
            t->state = T_ASK;
            t->again_ms = group_now(t->g) + AGAIN_MS;
        }
        transfer_step(t);
    }
}

static void request_head(const struct transfer *t, enum catchup_operation op,
                         uint8_t *out)
{
    peer_group_id_write(&t->g->creation.id, out);
    out[20] = (uint8_t)op;
}

static void fetch_call(struct fetch *f)
{
    struct transfer *t = f->t;
    uint8_t body[CATCHUP_REQUEST_HEAD + 29];

    ASSERT(f->state == F_IDLE || f->state == F_AGAIN);
    request_head(t, CATCHUP_READ, body);
    le_put64(body + 21, f->job.range.file);
    le_put64(body + 29, f->job.range.offset);
    le_put32(body + 37, f->job.range.size);
    body[41] = f->scheduled;
    le_put64(body + 42, t->manifest_from.term);
    f->state = F_CALLING;
    f->call = (struct rpc_call){.cb = fetch_answered, .arg = f};
    transport_call(t->g->host->options.transport, t->manifest_from.node,
                   RPC_CATCHUP, body, sizeof body, CATCHUP_READ_TIMEOUT_MS,
                   &f->call);
}

/* Repeats what failed; false: the transfer may have ended. */
static bool fetch_retry(struct fetch *f)
{
    if (group_now(f->t->g) < f->again_ms)
        return true;
    if (!f->have_bytes) {
        fetch_call(f);
        return true;
    }
    fetch_write(f);
    return f->state == F_WRITING;
}

static bool is_range_sane(const struct catchup_range *range)
{
    return range->size > 0 && range->size <= CATCHUP_RANGE_MAX;
}

/* Gives every idle fetch a range; true when all is fetched and written. */
static bool fetch_more(struct transfer *t)
{
    bool busy = false;

    for (int i = 0; i < FETCHES; i++) {
        struct fetch *f = &t->fetches[i];

        if (f->state == F_AGAIN && !fetch_retry(f))
            return false;
        if (f->state == F_IDLE && !t->given_out && may_fetch(t->g)) {
            if (ops_of(t)->receive_next(t->g->sm, &f->job.range)) {
                ASSERT(is_range_sane(&f->job.range));
                t->g->host->catchup.fetch_bytes +=
                    catchup_range_cost(&f->job.range);
                f->scheduled = !is_urgent(t->g) && t->deficit < DEFICIT_MAX;
                charge_range(t->g, f->job.range.size);
                fetch_call(f);
            } else {
                t->given_out = true;
            }
        }
        busy = busy || f->state != F_IDLE;
    }
    return t->given_out && !busy;
}

/* ---- the manifest -------------------------------------------------------- */

static bool is_idle(const struct transfer *t)
{
    for (int i = 0; i < FETCHES; i++)
        if (t->fetches[i].state != F_IDLE)
            return false;
    return true;
}

static bool config_take(struct transfer *t, const uint8_t *body, size_t size)
{
    struct raft_configuration config;
    uint32_t n = le_get32(body + 32);

    if (n > size - CATCHUP_ANSWER_HEAD ||
        members_is_nobody(body + CATCHUP_ANSWER_HEAD, n) ||
        !members_decode(body + CATCHUP_ANSWER_HEAD, n, &config))
        return false;
    raft_configuration_close(&config);
    mem_free(t->config.data);
    t->config.index = le_get64(body + 16);
    t->config.term = le_get64(body + 24);
    t->config.size = n;
    t->config.data = mem_alloc(n);
    memcpy(t->config.data, body + CATCHUP_ANSWER_HEAD, n);
    return true;
}

static void gather(struct transfer *t)
{
    struct host_catchup *c = &t->g->host->catchup;

    if (c->gather_ms <= group_now(t->g))
        c->gather_ms = group_now(t->g) + GATHER_MS;
    t->again_ms = c->gather_ms;
}

static void transfer_ready(struct transfer *t)
{
    struct group *g = t->g;

    ASSERT(t->began && is_idle(t));
    if (contains(g, t->index, t->term)) {
        transfer_end(t, "the local log already has these entries");
        return;
    }
    t->state = T_READY;
    if (is_minor(t))
        gather(t);
    receiver_drop_held(g);
    transfer_step(t);
}

/* Entries that contradict the state to come, which is committed, never were;
 * without them, and with nothing under way, it can be settled. */
static void transfer_settle(struct transfer *t)
{
    struct group *g = t->g;
    uint64_t truncation = proof_drop_tail(g);

    if (truncation > g->catchup.cut_position)
        g->catchup.cut_position = truncation;
    if (!io_appends_in_flight(&g->io) && entry_table_next(&g->table) > t->index)
        g->catchup.cut_position = group_cut(g, t->index);
    settle_check(g);
    settle_poll(g->host);
}

/* The transfer overwrites the segment beyond its settled end, so entries that
 * bypassed the WAL are logged in full first. False until that is durable. If
 * the WAL has no space, the replica cannot lead after a crash until it has
 * caught up. */
static bool log_is_independent(struct transfer *t)
{
    struct group *g = t->g;
    bool due = t->copied_position == 0 && !t->began && g->host->wal != NULL;

    for (uint64_t i = g->settled + 1; due && i <= group_last(g); i++) {
        const struct entry_slot *slot = entry_table_at(&g->table, i);

        if (slot != NULL && slot->type == ENTRY_DATA &&
            wal_copy_bypassed(g->host->wal, &g->creation.id, (log_index){i},
                              (raft_term_t){slot->term}, &slot->place) > 0)
            t->copied_position = wal_position(g->host->wal);
    }
    return t->copied_position <= g->host->durable &&
           (g->host->wal == NULL ||
            wal_runs_are_attested(g->host->wal, &g->creation.id));
}

static uint64_t bytes_left(const struct transfer *t)
{
    uint64_t left, all;

    group_catchup_progress(t->g, &left, &all);
    return left;
}

static uint64_t bytes_freed(const struct transfer *t)
{
    return ops_of(t)->receive_frees == NULL
               ? 0
               : ops_of(t)->receive_frees(t->g->sm);
}

/* A transfer that frees more than it writes may use the space that a full disk
 * holds back for that purpose. Such transfers take turns. The others count in
 * full, because the last check of the disk may have missed their writes. */
static bool fits_on_disk(const struct transfer *t)
{
    struct disk_space *space = group_space(t->g);
    const struct transfer *other;
    uint64_t needed = bytes_left(t), left, all;

    if (disk_space_fits(space, needed))
        return true;
    if (bytes_freed(t) < needed)
        return false;
    DL_FOREACH(t->g->host->catchup.receiving, other)
    {
        group_catchup_progress(other->g, &left, &all);
        if (other != t && other->g->disk == t->g->disk)
            needed += all;
    }
    return needed <= disk_space_spare(space, true);
}

/* The leader's next offer tries again. */
static void wait_for_space(struct transfer *t)
{
    struct group *g = t->g;
    char topic[UUID_TEXT_SIZE];

    g->catchup.space_index = t->index;
    if (disk_wait_set(&g->catchup.space_wait, group_space(g), bytes_left(t))) {
        uuid_format(&g->creation.id.topic, topic);
        log_warn(
            "catchup",
            "a state transfer waits for disk space; trim or delete topics, "
            "or enlarge the disk topic=%s partition=%d bytes_needed=%llu "
            "bytes_available=%llu",
            topic, g->creation.id.partition, (unsigned long long)bytes_left(t),
            (unsigned long long)disk_space_unclaimed(group_space(g)));
    }
    transfer_end(t, "not enough free disk space");
}

/* The received bytes stay, so they count like unflushed records. */
static void reserve_space(struct transfer *t)
{
    struct group *g = t->g;

    disk_wait_set(&g->catchup.space_wait, NULL, 0);
    disk_space_take(group_space(g), g->host->options.shard, bytes_left(t));
    if (ops_of(t)->receive_replaces != NULL)
        disk_disposable_set(&t->replaced, group_space(g),
                            ops_of(t)->receive_replaces(g->sm));
}

/* The start of a small transfer is not logged: there may be thousands, and the
 * state machine logs their end. */
static void note_size(struct transfer *t)
{
    uint64_t left, all;

    group_catchup_progress(t->g, &left, &all);
    if (!t->started)
        set_cost(t, all < COST_MIN   ? COST_MIN
                    : all < COST_MAX ? (uint32_t)all
                                     : COST_MAX);
    t->started = true;
    if (t->told || is_minor(t))
        return;
    t->told = true;
    transfer_say(t, "started",
                 "the replica needs entries that the leader no longer has "
                 "in memory");
}

static void manifest_arrived(struct transfer *t, const uint8_t *body,
                             size_t size)
{
    struct group *g = t->g;
    uint64_t index = le_get64(body), term = le_get64(body + 8);
    uint32_t n;

    if (contains(g, index, term)) {
        transfer_end(t, "the local log already has these entries");
        return;
    }
    if (!config_take(t, body, size)) {
        transfer_end(t, "the received Raft configuration is invalid");
        return;
    }
    /* Flushes and appends also write to the state machine's files. */
    if (flush_in_progress(&g->flush) || io_appends_in_flight(&g->io) ||
        !log_is_independent(t))
        return; /* asked again when that is over */
    n = le_get32(body + 32);
    t->index = index;
    t->term = term;
    t->manifest_from = t->asked;
    t->given_out = false;
    t->began = true;
    t->written_ms = group_now(g);
    t->rounds++;
    enum err e = ops_of(t)->receive_begin(
        g->sm, (log_index){index}, (raft_term_t){term},
        body + CATCHUP_ANSWER_HEAD + n, size - CATCHUP_ANSWER_HEAD - n);
    if (e != ERR_OK) {
        transfer_end(t, err_text(e));
        return;
    }
    t->state = T_FETCH;
    if (!fits_on_disk(t)) {
        wait_for_space(t);
        return;
    }
    reserve_space(t);
    note_size(t);
    transfer_step(t);
    begin_queued(g->host);
}

static void ask_answered(struct rpc_call *call, enum err status,
                         const uint8_t *body, size_t size)
{
    struct transfer *t = call->arg;

    t->asking = false;
    t->again_ms = group_now(t->g) + AGAIN_MS;
    if (status != ERR_OK)
        return; /* asked again */
    if (t->state == T_CONFIRM && size == CATCHUP_ANSWER_GO &&
        le_get64(body) == t->index)
        transfer_ready(t);
    else if (size >= CATCHUP_ANSWER_HEAD &&
             (t->state == T_ASK || t->state == T_CONFIRM))
        manifest_arrived(t, body, size);
}

static void transfer_ask(struct transfer *t)
{
    uint8_t body[CATCHUP_REQUEST_HEAD + 16];
    size_t size = t->g->catchup.has_suspect ? sizeof body : sizeof body - 8;

    if (t->asking || group_now(t->g) < t->again_ms)
        return;
    request_head(t, CATCHUP_MANIFEST, body);
    le_put64(body + CATCHUP_REQUEST_HEAD, t->state == T_CONFIRM ? t->index : 0);
    le_put64(body + CATCHUP_REQUEST_HEAD + 8, t->g->catchup.suspect);
    t->g->catchup.has_suspect = false;
    t->asking = true;
    t->asked = t->from;
    t->ask = (struct rpc_call){.cb = ask_answered, .arg = t};
    transport_call(t->g->host->options.transport, t->from.node, RPC_CATCHUP,
                   body, size, ASK_TIMEOUT_MS, &t->ask);
}

/* ---- steps --------------------------------------------------------------- */

static void transfer_step(struct transfer *t)
{
    struct group *g = t->g;

    if (t->state == T_END) {
        transfer_end(t, "");
        return;
    }
    if (group_divergence(g) != DIVERGENCE_NONE) {
        transfer_end(t, "the leader lacks committed entries");
        return;
    }
    if (t->state == T_READY) {
        if (!flush_in_progress(&g->flush))
            transfer_settle(t);
        return;
    }
    if (t->began && contains(g, t->index, t->term)) {
        transfer_end(t, "the local log already has these entries");
        return;
    }
    if (group_now(g) - t->offered_ms > FORGET_MS) {
        transfer_end(t, "the leader stopped offering its state");
        return;
    }
    if (ops_of(t)->receive_waits != NULL && ops_of(t)->receive_waits(g->sm))
        return;
    if (t->state == T_FETCH && (t->from.node != t->manifest_from.node ||
                                t->from.term != t->manifest_from.term))
        t->state = T_ASK; /* another leader: its own manifest */
    if (t->state == T_FETCH && fetch_more(t)) {
        t->state = T_CONFIRM;
        t->again_ms = 0;
        if (t->rounds >= ROUNDS_MAX) {
            transfer_ready(t);
            return;
        }
    }
    if ((t->state == T_ASK || t->state == T_CONFIRM) && is_idle(t))
        transfer_ask(t);
}

static bool waits_to_fetch(const struct transfer *t)
{
    return t->state == T_FETCH && !t->given_out && is_idle(t);
}

/* Offers the fetch that `t` has finished to the waiting transfer with the least
 * to copy. Otherwise large transfers would keep all fetches until they end. */
static void yield_to_smaller(const struct transfer *t)
{
    struct transfer *other, *smallest = NULL;
    uint64_t least = t->given_out ? UINT64_MAX : bytes_left(t);

    DL_FOREACH(t->g->host->catchup.receiving, other)
    {
        if (other != t && waits_to_fetch(other) && bytes_left(other) < least &&
            may_fetch(other->g)) {
            smallest = other;
            least = bytes_left(other);
        }
    }
    if (smallest != NULL)
        transfer_step(smallest);
}

/* One large range makes room for several small ones. */
static void resume_fetches(struct raft_host *host)
{
    struct transfer *t, *next;

    DL_FOREACH_SAFE(host->catchup.receiving, t, next)
    {
        if (waits_to_fetch(t) && may_fetch(t->g))
            transfer_step(t);
    }
}

/* Whether the transfer waits for the local disk, and not for its leader. */
static bool is_writing(const struct transfer *t)
{
    return t->state == T_READY
               ? flush_in_progress(&t->g->flush) || catchup_ready(t->g)
               : t->state != T_END && is_working(t);
}

/* It would wait for space, and so would its group, which could free some.
 * Between its writes it can wait for the WAL, which may need its space. */
static bool is_stuck(const struct transfer *t)
{
    if (!t->began || disk_space_level(group_space(t->g)) != DISK_FULL)
        return false;
    if (t->state == T_FETCH)
        return !fits_on_disk(t);
    return !t->finishing && group_now(t->g) - t->written_ms > STALLED_MS;
}

uint64_t catchup_owed(const struct raft_host *host)
{
    const struct transfer *t;
    uint64_t owed = 0, left, all;

    DL_FOREACH(host->catchup.receiving, t)
    {
        group_catchup_progress(t->g, &left, &all);
        if (t->g->disk != NULL)
            t->g->disk->owed += left;
        else
            owed += left;
    }
    return owed;
}

/* While another manifest is waited for, ranges of the old one that failed are
 * not repeated. */
static void drop_failed(struct transfer *t)
{
    if (t->state != T_ASK)
        return;
    for (int i = 0; i < FETCHES; i++)
        if (t->fetches[i].state == F_AGAIN)
            fetch_finish(&t->fetches[i]);
}

void catchup_tick(struct raft_host *host)
{
    struct transfer *t, *next;
    uint64_t now = env_now_ms(host->env);

    if (host->options.transport == NULL)
        return;
    DL_FOREACH_SAFE(host->catchup.receiving, t, next)
    {
        struct group *g = t->g;

        drop_failed(t);
        if (is_writing(t))
            note_progress(t->g);
        if (is_stuck(t))
            transfer_end(t, "the disk is full");
        else
            transfer_step(t); /* which may end it */
        settle_check(g);
    }
    begin_queued(host);
    if (now < host->catchup.offer_ms)
        return;
    host->catchup.offer_ms = now + OFFER_MS;
    catchup_serve_tick(host);
}

/* ---- offers -------------------------------------------------------------- */

static struct source source_of(const struct group *g,
                               const struct message *offer)
{
    return (struct source){group_node_of(g, offer->from), offer->term};
}

static void transfer_begin(struct group *g, struct source from)
{
    struct raft_host *host = g->host;
    struct transfer *t = mem_zalloc(sizeof *t);

    ASSERT(g->catchup.transfer == NULL);
    t->g = g;
    t->from = from;
    t->offered_ms = t->begun_ms = group_now(g);
    for (int i = 0; i < FETCHES; i++)
        t->fetches[i].t = t;
    g->catchup.transfer = t;
    if (is_newcomer(g))
        DL_APPEND(host->catchup.receiving, t);
    else /* served first at each tick */
        DL_PREPEND(host->catchup.receiving, t);
    host->catchup.n_receiving++;
    set_cost(t, COST_MAX);
    transfer_step(t);
}

static enum transfer_class class_of(const struct group *g)
{
    if (is_newcomer(g))
        return TRANSFER_OF_NEWCOMER;
    if (!is_urgent(g))
        return TRANSFER_OF_VOTER;
    return partition_id_equal(&g->creation.id, &GROUP_METADATA)
               ? TRANSFER_OF_METADATA
               : TRANSFER_URGENT;
}

/* Newcomers may be held back for as long as the operator likes: they leave room
 * for voters, these for what is urgent, and that for the metadata. */
static bool has_room_for(const struct raft_host *host, enum transfer_class c)
{
    static const uint32_t reserved[TRANSFER_CLASSES] = {
        [TRANSFER_URGENT] = COST_MAX,
        [TRANSFER_OF_VOTER] = LIMIT_CATCHUP_TRANSFER_BYTES / 8,
        [TRANSFER_OF_NEWCOMER] = LIMIT_CATCHUP_TRANSFER_BYTES / 4};

    return host->catchup.transfer_bytes + COST_MAX + reserved[c] <=
           LIMIT_CATCHUP_TRANSFER_BYTES;
}

/* Whether the offer is from the current leader, and the replica lacks the
 * state. A replica that has it responds. */
static bool is_needed(struct group *g, const struct message *offer)
{
    if (g->life != GROUP_OPEN || offer->term != g->raft.current_term ||
        g->raft.state != RAFT_FOLLOWER || group_node_of(g, offer->from) < 0 ||
        !proof_files_are_usable(&g->proof) || divergence_check_offer(g, offer))
        return false;
    if (!contains(g, offer->last_index, offer->last_term))
        return true;
    if (g->durable >= offer->last_index)
        io_send_matched(g, offer->from, offer->last_index);
    return false;
}

/* An offer that the leader has stopped repeating is dropped. */
static void begin_queued(struct raft_host *host)
{
    for (enum transfer_class c = 0; c < TRANSFER_CLASSES; c++) {
        while (host->catchup.offers[c] != NULL && has_room_for(host, c)) {
            struct queued_offer offer = *host->catchup.offers[c];

            offer_drop(offer.g);
            if (group_now(offer.g) - offer.offered_ms <= 4 * OFFER_MS &&
                is_needed(offer.g, &offer.message))
                transfer_begin(offer.g, source_of(offer.g, &offer.message));
        }
    }
}

/* A repeated offer keeps its place. */
static void offer_queue(struct group *g, const struct message *message)
{
    struct queued_offer *offer = g->catchup.offer;

    if (offer == NULL || offer->queue != class_of(g)) {
        offer_drop(g);
        offer = g->catchup.offer = mem_zalloc(sizeof *offer);
        offer->g = g;
        offer->queue = class_of(g);
        DL_APPEND(g->host->catchup.offers[offer->queue], offer);
    }
    offer->message = *message;
    offer->offered_ms = group_now(g);
}

void catchup_offered(struct group *g, const struct message *offer)
{
    struct transfer *t = g->catchup.transfer;

    if (!is_needed(g, offer))
        return;
    if (t != NULL) {
        t->from = source_of(g, offer);
        t->offered_ms = group_now(g);
        allow_growth(t, offer->last_index);
    } else if (g->ops->catchup != NULL && g->host->options.transport != NULL &&
               group_now(g) >= g->catchup.again_ms) {
        offer_queue(g, offer);
        begin_queued(g->host);
    }
}

bool group_catchup_progress(const struct group *g, uint64_t *left,
                            uint64_t *all)
{
    *left = *all = 0;
    if (g->catchup.transfer == NULL)
        return false;
    if (g->catchup.transfer->began)
        ops_of(g->catchup.transfer)->receive_progress(g->sm, left, all);
    return true;
}

/* ---- the switch ---------------------------------------------------------- */

bool catchup_blocks_entries(const struct group *g)
{
    return g->catchup.transfer != NULL && g->catchup.transfer->state == T_READY;
}

bool catchup_ready(const struct group *g)
{
    const struct transfer *t = g->catchup.transfer;

    /* what was cut must be durable before the checkpoint relies on it */
    return t != NULL && t->state == T_READY && !io_appends_in_flight(&g->io) &&
           entry_table_next(&g->table) <= t->index &&
           group_now(g) >= t->again_ms &&
           g->catchup.cut_position <= g->host->durable;
}

void catchup_settle_begin(struct group *g, struct settle_job *job)
{
    ASSERT(catchup_ready(g));
    g->catchup.transfer->finishing = true;
    job->upto.v = g->catchup.transfer->index;
    ops_of(g->catchup.transfer)->receive_finish(g->sm, job);
    ASSERT(job->upto.v == g->catchup.transfer->index);
}

void catchup_settle_state(const struct group *g, uint64_t *term,
                          struct group_config *config)
{
    *term = g->catchup.transfer->term;
    *config = g->catchup.transfer->config;
}

void catchup_settle_failed(struct group *g, struct settle_job *job)
{
    struct transfer *t = g->catchup.transfer;

    if (!err_is_shortage(job->status) || g->life != GROUP_OPEN) {
        transfer_end(t, err_text(job->status));
        return;
    }
    if (job->status == ERR_NOSPACE)
        disk_space_ran_out_freeing(group_space(g), bytes_freed(t));
    t->again_ms = group_now(g) + 10 * AGAIN_MS;
    if (ops_of(t)->receive_postponed != NULL)
        ops_of(t)->receive_postponed(g->sm);
}

static void restore_received(struct group *g)
{
    char topic[UUID_TEXT_SIZE];
    enum err e =
        g->ops->restore(g->sm, (log_index){g->settled},
                        (raft_term_t){g->settled_term}, g->blob, g->blob_size);

    if (e == ERR_OK)
        return;
    uuid_format(&g->creation.id.topic, topic);
    env_fatal(g->host->env,
              "the state received for topic %s partition %d cannot be used: %s",
              topic, g->creation.id.partition, err_text(e));
}

void catchup_switch(struct group *g, struct settle_job *job)
{
    struct transfer *t = g->catchup.transfer;
    node_id from = t->from.node;
    uint64_t index = t->index;

    ASSERT(t->state == T_READY && job->upto.v == index);
    ASSERT(entry_table_next(&g->table) <= index);
    struct group_found found = {.term = g->term,
                                .vote = g->vote,
                                .settled = index,
                                .settled_term = t->term,
                                .config = t->config,
                                .blob = job->blob,
                                .blob_size = job->blob_size};
    group_stop(g);
    group_recover(g, &found);
    g->truncated = 0;
    ops_of(t)->receive_end(g->sm, true);
    if (t->told)
        transfer_say(t, "completed", "the replica now uses the received state");
    transfer_free(t);
    restore_received(g);
    group_start(g);
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == from)
            io_send_matched(g, g->peers[i].id, index);
    begin_queued(g->host);
}

/* ---- invariants ---------------------------------------------------------- */

void catchup_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->catchup.lease_until_ms != 0,
                   group_is_listed(g, LIST_SERVING)));
    ASSERT(g->catchup.offer == NULL || g->catchup.transfer == NULL);
}

void catchup_check_host(const struct raft_host *host)
{
    ASSERT((host->catchup.receiving == NULL) ==
           (host->catchup.n_receiving == 0));
    ASSERT(host->catchup.n_receiving * COST_MIN <=
           host->catchup.transfer_bytes);
    ASSERT(host->catchup.transfer_bytes <= LIMIT_CATCHUP_TRANSFER_BYTES);
    ASSERT(host->catchup.fetch_bytes <= LIMIT_CATCHUP_FETCH_BYTES);
    ASSERT(host->catchup.read_bytes <= LIMIT_CATCHUP_READ_BYTES);
}

void catchup_check_groups(const struct raft_host *host)
{
    uint32_t n = 0;

    for (uint32_t i = 0; i < host->n_groups; i++)
        n += catchup_in_progress(&host->groups[i]->catchup);
    ASSERT(host->catchup.n_receiving >=
           n); /* closed Raft groups may have one too */
}
