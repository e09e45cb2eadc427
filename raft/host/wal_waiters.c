#include "raft/host/wal_waiters.h"

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "raft/group/group_impl.h"

/* Waiting batches that are appended even if the event loop is busy. */
#define ROOM_APPENDS_MIN 64

/* ---- waiting for durability ---------------------------------------------- */

void raft_host_wake_at(struct raft_host *host, struct group *g,
                       uint64_t position)
{
    ASSERT(g->host == host && position > host->durable);
    if (host->waiters.count == host->waiters.size) {
        uint32_t size = host->waiters.size == 0 ? 64 : host->waiters.size * 2;
        struct raft_wakeup *w = mem_alloc(size * sizeof *w);

        for (uint32_t i = 0; i < host->waiters.count; i++)
            w[i] = host->waiters.wakeups[(host->waiters.head + i) &
                                         (host->waiters.size - 1)];
        mem_free(host->waiters.wakeups);
        host->waiters.wakeups = w;
        host->waiters.size = size;
        host->waiters.head = 0;
    }
    host->waiters.wakeups[(host->waiters.head + host->waiters.count++) &
                          (host->waiters.size - 1)] =
        (struct raft_wakeup){position, g};
}

void wal_waiters_forget(struct raft_host *host, const struct group *g)
{
    for (uint32_t i = 0; i < host->waiters.count; i++) {
        struct raft_wakeup *w =
            &host->waiters
                 .wakeups[(host->waiters.head + i) & (host->waiters.size - 1)];

        if (w->group == g)
            w->group = NULL;
    }
}

void raft_host_durable(struct raft_host *host, uint64_t position)
{
    ASSERT(position >= host->durable);
    host->durable = position;
    wal_pacing_durable(&host->waiters.pacing, position, env_now_ms(host->env));
    wal_waiters_space_freed(host);
    while (host->waiters.count > 0 &&
           host->waiters.wakeups[host->waiters.head].position <= position) {
        struct group *g = host->waiters.wakeups[host->waiters.head].group;

        host->waiters.head =
            (host->waiters.head + 1) & (host->waiters.size - 1);
        host->waiters.count--;
        if (g == NULL || g->wal_wait.woken == position)
            continue;
        g->wal_wait.woken = position;
        group_run(g);
    }
    if (host->dead != NULL)
        raft_host_want_turn(host);
}

/* ---- waiting for space --------------------------------------------------- */

void raft_host_on_room(struct raft_host *host, struct group_room_wait *wait)
{
    ASSERT(wait->room != NULL);
    if (wait->queued)
        return;
    wait->queued = true;
    wait->next = NULL;
    *host->waiters.room_tail = wait;
    host->waiters.room_tail = &wait->next;
}

/* Waiters queue again in the order in which they are woken, but those that got
 * some space go behind the others. */
void raft_host_room(struct raft_host *host)
{
    struct wal_waiters *w = &host->waiters;
    struct group_room_wait *wait = w->room_head;
    struct group_room_wait *served = NULL, **served_tail = &served;
    uint64_t first_reserved = w->n_reserved;

    w->room_due = w->heavy_waits = false;
    w->room_head = NULL;
    w->room_tail = &w->room_head;
    while (wait != NULL) {
        struct group_room_wait *next = wait->next, **tail = w->room_tail;
        uint64_t n_reserved = w->n_reserved;

        wait->queued = false;
        wait->room(wait);
        work_budget_spend(host->env, (size_t)(w->n_reserved - n_reserved));
        /* The others continue when these appends are durable. */
        if (w->n_reserved - first_reserved >= ROOM_APPENDS_MIN &&
            work_budget_is_spent(host->env))
            w->heavy_waits = true;
        if (w->n_reserved != n_reserved && *tail != NULL) {
            *served_tail = *tail;
            served_tail = w->room_tail;
            *tail = NULL;
            w->room_tail = tail;
        }
        wait = next;
    }
    if (served != NULL) {
        *w->room_tail = served;
        w->room_tail = served_tail;
    }
}

/* Whether the rest of the log buffer must last until a flush round ends. */
static bool buffer_is_short(const struct raft_host *host)
{
    return host->wal != NULL && host->flush.lane.round != NULL &&
           wal_buffer_is_nearly_full(host->wal);
}

/* Of equal, saturated disks, one falls ever further behind, because commits do
 * not need it. So the others give up a little of their rate. They give up no
 * more for a faulty follower, since their own disks are then no longer busy. */
static bool waits_for_follower(const struct group *g)
{
    return wal_pacing_is_busy(&g->host->waiters.pacing,
                              env_now_ms(g->host->env)) &&
           follower_pace_is_late(g);
}

bool group_admits_heavy(struct group *g, uint64_t size)
{
    struct wal_waiters *w = &g->host->waiters;
    uint64_t now = env_now_ms(g->host->env);

    w->heavy_waits =
        w->heavy_waits || !wal_pacing_admits(&w->pacing, size, now);
    if (!w->heavy_waits && !buffer_is_short(g->host) && !waits_for_follower(g))
        return true;
    wal_pacing_note_held(&w->pacing, now);
    return false;
}

bool group_wal_is_crowded(const struct group *g)
{
    return wal_pacing_is_crowded(&g->host->waiters.pacing);
}

bool group_bandwidth_is_scarce(const struct group *g)
{
    return g->disk == NULL && g->host->wal != NULL &&
           wal_bandwidth_is_scarce(g->host->wal);
}

void group_note_heavy(struct group *g, uint64_t size)
{
    wal_pacing_note_heavy(&g->host->waiters.pacing, size);
    follower_pace_note_heavy(g);
}

void wal_waiters_space_freed(struct raft_host *host)
{
    if (host->waiters.room_head == NULL)
        return;
    host->waiters.room_due = true;
    raft_host_want_turn(host);
}

void wal_waiters_turn(struct raft_host *host)
{
    if (host->waiters.room_due)
        raft_host_room(host);
}

/* ---- setup and invariants ------------------------------------------------ */

void wal_waiters_init(struct raft_host *host)
{
    host->waiters.room_tail = &host->waiters.room_head;
}

void wal_waiters_free(struct raft_host *host)
{
    mem_free(host->waiters.wakeups);
}

static void check_wakeups(const struct raft_host *host)
{
    uint64_t before = host->durable;

    for (uint32_t i = 0; i < host->waiters.count; i++) {
        const struct raft_wakeup *w =
            &host->waiters
                 .wakeups[(host->waiters.head + i) & (host->waiters.size - 1)];

        ASSERT(w->position >= before);
        before = w->position;
    }
}

void wal_waiters_check_invariants(const struct raft_host *host)
{
    ASSERT((host->waiters.room_head == NULL) ==
           (host->waiters.room_tail == &host->waiters.room_head));
    ASSERT(IMPLIES(
        host->waiters.count > 0,
        host->waiters.wakeups[host->waiters.head].position > host->durable));
    if (assert_is_thorough())
        check_wakeups(host);
}

bool wal_waiters_reserve(struct group *g, uint64_t bytes, uint32_t records)
{
    struct raft_host *host = g->host;
    struct wal_waiters *w = &host->waiters;
    bool reserved = host->backend.reserve(host->backend_arg, bytes, records);

    w->n_reserved += reserved;
    if (!reserved && partition_id_equal(&g->creation.id, &GROUP_METADATA) &&
        (w->metadata_since_ms == 0 || w->metadata_last != group_last(g))) {
        w->metadata_since_ms = group_now(g);
        w->metadata_last = group_last(g);
    }
    return reserved;
}

uint32_t wal_waiters_metadata_ms(struct raft_host *host)
{
    struct wal_waiters *w = &host->waiters;
    const struct group *g = raft_host_find(host, &GROUP_METADATA);

    /* Only the wait for a flush counts. It ends even if the entry was dropped,
     * and a full disk is no reason for a demotion. */
    if (w->metadata_since_ms == 0 || g == NULL || g->life != GROUP_OPEN ||
        group_last(g) != w->metadata_last || !settle_busy(host) ||
        wal_waits_for_space(host->wal)) {
        w->metadata_since_ms = 0;
        return 0;
    }
    return (uint32_t)(group_now(g) - w->metadata_since_ms);
}
