#include "base/limits.h"
#include "raft/group.h"

#include <string.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/core/guard.h"
#include "raft/host/host_store.h"
#include "raft/group/in_sync.h"
#include "raft/core/io.h"
#include "raft/recovery/proof.h"
#include "raft/recovery/rollback.h"
#include "raft/group/rest.h"
#include "raft/log/wal.h"

/* Every group is ticked once in this many ticks; those that are electing or
 * handing over, at every tick. */
#define TICK_PHASES 5u
/* The first groups that a start opens ask at once whether somebody leads them.
 */
#define SCOUTS 4u
/* Resting groups are looked at once in this many laps: half a minute. */
#define REST_LAPS 128u

/* ---- libraft's memory ---------------------------------------------------- */

static void *heap_malloc(void *data, size_t size)
{
    (void)data;
    return mem_zalloc(size); /* what is not set is at least the same */
}

static void heap_free(void *data, void *p)
{
    (void)data;
    mem_free(p);
}

static void *heap_calloc(void *data, size_t n, size_t size)
{
    (void)data;
    ASSERT(size == 0 || n <= SIZE_MAX / size);
    return mem_zalloc(n * size);
}

static void *heap_realloc(void *data, void *p, size_t size)
{
    (void)data;
    return mem_realloc(p, size);
}

static void *heap_aligned_alloc(void *data, size_t align, size_t size)
{
    (void)data;
    return mem_alloc_aligned(align, size);
}

static void heap_aligned_free(void *data, size_t align, void *p)
{
    (void)data, (void)align;
    mem_free_aligned(p);
}

static struct raft_heap heap = {
    .malloc = heap_malloc,
    .free = heap_free,
    .calloc = heap_calloc,
    .realloc = heap_realloc,
    .aligned_alloc = heap_aligned_alloc,
    .aligned_free = heap_aligned_free,
};

/* ---- waiting for the log ------------------------------------------------- */

void raft_host_wake_at(struct raft_host *host, struct group *g,
                       uint64_t position)
{
    ASSERT(g->host == host && position > host->durable);
    if (host->wakeups_count == host->wakeups_size) {
        uint32_t size = host->wakeups_size == 0 ? 64 : host->wakeups_size * 2;
        struct raft_wakeup *w = mem_alloc(size * sizeof *w);

        for (uint32_t i = 0; i < host->wakeups_count; i++)
            w[i] = host->wakeups[(host->wakeups_head + i) &
                                 (host->wakeups_size - 1)];
        mem_free(host->wakeups);
        host->wakeups = w;
        host->wakeups_size = size;
        host->wakeups_head = 0;
    }
    host->wakeups[(host->wakeups_head + host->wakeups_count++) &
                  (host->wakeups_size - 1)] = (struct raft_wakeup){position, g};
}

static void forget_wakeups(struct raft_host *host, const struct group *g)
{
    for (uint32_t i = 0; i < host->wakeups_count; i++) {
        struct raft_wakeup *w =
            &host->wakeups[(host->wakeups_head + i) & (host->wakeups_size - 1)];

        if (w->group == g)
            w->group = NULL;
    }
}

void raft_host_durable(struct raft_host *host, uint64_t position)
{
    ASSERT(position >= host->durable);
    host->durable = position;
    while (host->wakeups_count > 0 &&
           host->wakeups[host->wakeups_head].position <= position) {
        struct group *g = host->wakeups[host->wakeups_head].group;

        host->wakeups_head =
            (host->wakeups_head + 1) & (host->wakeups_size - 1);
        host->wakeups_count--;
        if (g == NULL || g->woken == position)
            continue;
        g->woken = position;
        group_run(g);
    }
    if (host->dead != NULL)
        raft_host_want_turn(host);
}

/* ---- turns --------------------------------------------------------------- */

void raft_host_want_turn(struct raft_host *host)
{
    if (host->life != HOST_FREEING)
        env_defer(host->env, &host->turn);
}

void group_want_turn(struct group *g)
{
    struct raft_host *host = g->host;

    if (g->turn_queued || g->life != GROUP_OPEN)
        return;
    g->turn_queued = true;
    g->turn_next = NULL;
    *host->turn_tail = g;
    host->turn_tail = &g->turn_next;
    raft_host_want_turn(host);
}

/* Who hears that a deleted group is closed removes its files: they must not be
 * missing where the log has the group after a crash. A log that waits for space
 * keeps nobody from stopping. */
static bool waits_to_be_void(const struct raft_host *host,
                             const struct group *g)
{
    return g->void_position > host->durable && host->life != HOST_FREEING &&
           !(host->life == HOST_CLOSING && wal_waits_for_space(host->wal));
}

static void bury_dead(struct raft_host *host)
{
    struct group **at = &host->dead;

    while (*at != NULL) {
        struct group *g = *at;

        if (g->run >= RUN_NOW || g->settling || g->turn_queued || g->jobs > 0 ||
            g->transfer != NULL || waits_to_be_void(host, g)) {
            at = &g->next_dead;
            continue;
        }
        *at = g->next_dead;
        group_fail_reads(g, ERR_NOT_LEADER); /* asked since it was closed */
        if (g->ops != NULL)
            g->ops->closed(g->sm);
        group_free(g);
    }
}

/* ---- telling followers of commits ---------------------------------------- */

bool raft_host_may_tell(struct raft_host *host, struct group *g)
{
    uint64_t now = env_now_ms(host->env);

    if (now >= host->tell.next_ms) {
        host->tell.told = true;
        return true;
    }
    group_list_add(g, LIST_UNTOLD);
    if (!env_timer_running(&host->tell.timer))
        env_timer_start(&host->tell.timer, host->tell.next_ms - now);
    return false;
}

static bool stays_untold(struct group *g)
{
    group_want_turn(g); /* which tells them */
    return false;
}

static void tell_due(struct env_timer *timer)
{
    group_list_sift(timer->arg, LIST_UNTOLD, stays_untold);
}

static void host_turn(struct env_deferred *d)
{
    struct raft_host *host = d->arg;

    while (host->turn_head != NULL) {
        struct group *g = host->turn_head;

        host->turn_head = g->turn_next;
        if (host->turn_head == NULL)
            host->turn_tail = &host->turn_head;
        g->turn_queued = false;
        group_turn_end(g);
    }
    if (host->tell.told) {
        host->tell.told = false;
        host->tell.next_ms = env_now_ms(host->env) + LIMIT_RAFT_TELL_MS;
    }
    if (host->room_due)
        raft_host_room(host);
    bury_dead(host);
    raft_host_check(host);
    host_store_turn(host);
}

/* ---- time ---------------------------------------------------------------- */

void group_activate(struct group *g, uint64_t ms)
{
    uint64_t until = group_now(g) + ms;

    ASSERT(g->life == GROUP_OPEN);
    rest_wake(g);
    if (until > g->active_until_ms)
        g->active_until_ms = until;
    group_list_add(g, LIST_ACTIVE);
}

static bool stays_active(struct group *g)
{
    if (group_now(g) < g->active_until_ms && group_is_restless(g))
        return true;
    g->active_until_ms = 0;
    return false;
}

/* The lap is this group's: half of the slow ones, and few of those that rest,
 * without a look at the others. */
static void tick_slot(struct raft_host *host, uint32_t i)
{
    uint32_t turn = i / TICK_PHASES + host->lap;

    if (host->pace[i] == PACE_RESTING) {
        if (turn % REST_LAPS == 0)
            rest_look(host->groups[i]);
        return;
    }
    if (host->pace[i] == PACE_HALF && turn % 2 == 0)
        return;
    if (!group_is_listed(host->groups[i], LIST_ACTIVE))
        group_tick(host->groups[i]);
}

/* Without a place to log terms and votes the groups stand still, like those of
 * a process that is paused: elections that go on would fill the memory. */
static bool stands_still(const struct raft_host *host)
{
    return host->wal != NULL && wal_waits_for_space(host->wal);
}

static void groups_tick(struct raft_host *host)
{
    const struct group_list *active = &host->lists[LIST_ACTIVE];
    uint32_t n = active->n;

    for (uint32_t i = 0; i < n && i < active->n; i++)
        group_tick(active->groups[i]);
    group_list_sift(host, LIST_ACTIVE, stays_active);
    for (uint32_t i = host->phase; i < host->n_groups; i += TICK_PHASES)
        tick_slot(host, i);
    host->phase = (host->phase + 1) % TICK_PHASES;
    host->lap += host->phase == 0;
}

void raft_host_tick(struct raft_host *host)
{
    if (!stands_still(host) && !host->held)
        groups_tick(host);
    catchup_tick(host);
    if (host->room_head != NULL) { /* who was waited for may be given up */
        host->room_due = true;
        raft_host_want_turn(host);
    }
    settle_tick(host);
    settle_poll(host);
}

static void ticker_fired(struct env_timer *timer)
{
    struct raft_host *host = timer->arg;

    env_timer_start(timer, host->options.tick_ms);
    raft_host_tick(host);
}

/* ---- peers --------------------------------------------------------------- */

bool raft_host_is_down(const struct raft_host *host, node_id node)
{
    for (uint32_t i = 0; i < host->n_down; i++)
        if (host->down[i] == node)
            return true;
    return false;
}

void raft_host_peer_up(struct raft_host *host, node_id node)
{
    uint32_t kept = 0;

    for (uint32_t i = 0; i < host->n_down; i++)
        if (host->down[i] != node)
            host->down[kept++] = host->down[i];
    host->n_down = kept;
    for (uint32_t i = 0; i < host->n_groups; i++)
        group_peer_back(host->groups[i], node);
}

void raft_host_set_level(struct raft_host *host, unsigned level)
{
    if (level > host->level)
        host->level = level; /* the next tick writes it */
}

unsigned group_level(const struct group *group)
{
    return group->host->level;
}

bool raft_host_is_relieved(const struct raft_host *host, node_id node)
{
    for (int i = 0; i < host->n_relieved; i++)
        if (host->relieved[i] == node)
            return true;
    return false;
}

void raft_host_relieve(struct raft_host *host, const node_id *nodes, int n)
{
    size_t size = (size_t)n * sizeof *nodes;

    if (n == host->n_relieved &&
        (n == 0 || memcmp(nodes, host->relieved, size) == 0))
        return;
    mem_free(host->relieved);
    host->relieved = n == 0 ? NULL : mem_alloc(size);
    host->n_relieved = n;
    if (n > 0)
        memcpy(host->relieved, nodes, size);
    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->raft.state == RAFT_LEADER)
            rest_wake(host->groups[i]); /* another one may be preferred now */
}

/* Led by that broker, or never led and to be led by it first. */
static bool follows(const struct group *g, node_id node)
{
    const struct group_member *first = group_preferred(g);

    return g->role.leader == node ||
           (g->role.leader < 0 && first != NULL && first->node == node);
}

void raft_host_peer_down(struct raft_host *host, node_id node)
{
    ASSERT(node >= 0 && node != host->options.node);
    if (raft_host_is_down(host, node))
        return;
    if (host->n_down == host->down_size) {
        host->down_size = host->down_size == 0 ? 8 : host->down_size * 2;
        host->down =
            mem_realloc(host->down, host->down_size * sizeof *host->down);
    }
    host->down[host->n_down++] = node;
    for (uint32_t i = 0; i < host->n_groups; i++) {
        rest_peer_down(host->groups[i], node);
        in_sync_peer_down(host->groups[i], node);
        if (follows(host->groups[i], node))
            group_leader_gone(host->groups[i]);
    }
}

/* When one broker comes back, the leaders on the others let themselves be heard
 * soon, and thousands of groups need not ask for votes. When all come back
 * there are none, and nothing to wait for. */
void raft_host_elects(struct raft_host *host)
{
    if (host->elects)
        return;
    host->elects = true;
    for (uint32_t i = 0; i < host->n_groups; i++)
        group_wait_no_more(host->groups[i]);
}

/* ---- messages for groups to come ----------------------------------------- */

static void early_drop_oldest(struct raft_host *host)
{
    struct early_message *oldest = host->early;

    host->early = oldest->next;
    host->n_early--;
    mem_free(oldest);
}

static void early_keep(struct raft_host *host, node_id from,
                       const struct partition_id *id, const uint8_t *body,
                       size_t size)
{
    uint64_t now = env_now_ms(host->env);
    struct early_message **at = &host->early;
    struct early_message *m;

    while (host->early != NULL &&
           now - host->early->since_ms > LIMIT_RAFT_EARLY_MS)
        early_drop_oldest(host);
    if (size > LIMIT_RAFT_EARLY_BYTES || host->n_early == LIMIT_RAFT_EARLY)
        return;
    m = mem_zalloc(sizeof *m + size);
    m->group = *id;
    m->node = from;
    m->since_ms = now;
    m->size = size;
    memcpy(m->body, body, size);
    while (*at != NULL)
        at = &(*at)->next;
    *at = m;
    host->n_early++;
}

static void early_deliver(struct raft_host *host, struct group *g)
{
    struct early_message **at = &host->early;

    while (*at != NULL) {
        struct early_message *m = *at;

        if (!partition_id_equal(&m->group, &g->creation.id)) {
            at = &m->next;
            continue;
        }
        *at = m->next;
        host->n_early--;
        if (env_now_ms(host->env) - m->since_ms <= LIMIT_RAFT_EARLY_MS)
            group_receive(g, m->node, m->body, m->size);
        mem_free(m);
    }
}

void raft_host_receive(struct raft_host *host, node_id from,
                       const struct partition_id *id, const uint8_t *body,
                       size_t size)
{
    struct group *g = raft_host_find(host, id);

    if (stands_still(host))
        return;
    if (g != NULL && !host->held)
        group_receive(g, from, body, size);
    else
        early_keep(host, from, id, body, size);
}

void raft_host_hold(struct raft_host *host)
{
    host->held = true;
}

/* The first election of a group that was found on disk. */
static void campaign_after_start(struct group *g, uint32_t n_before)
{
    if (g->proof.state == PROOF_HELD)
        group_campaign_in(g, g->host->elects || n_before < SCOUTS
                                 ? GROUP_ASK_MS
                                 : GROUP_HEAR_MS);
}

void raft_host_release(struct raft_host *host)
{
    struct early_message *kept = host->early;
    uint32_t n_open = 0;

    if (!host->held)
        return;
    host->held = false;
    for (uint32_t i = 0; i < host->n_groups; i++)
        if (host->groups[i]->life == GROUP_OPEN)
            campaign_after_start(host->groups[i], n_open++);
    host->early = NULL;
    host->n_early = 0;
    while (kept != NULL) {
        struct early_message *m = kept;

        kept = m->next;
        raft_host_receive(host, m->node, &m->group, m->body, m->size);
        mem_free(m);
    }
}

/* ---- room ---------------------------------------------------------------- */

void raft_host_on_room(struct raft_host *host, struct group_room_wait *wait)
{
    ASSERT(wait->room != NULL);
    if (wait->queued)
        return;
    wait->queued = true;
    wait->next = NULL;
    *host->room_tail = wait;
    host->room_tail = &wait->next;
}

void raft_host_room(struct raft_host *host)
{
    struct group_room_wait *wait = host->room_head;

    host->room_due = false;
    host->room_head = NULL;
    host->room_tail = &host->room_head;
    while (wait != NULL) {
        struct group_room_wait *next = wait->next;

        wait->queued = false;
        wait->room(wait);
        wait = next;
    }
}

/* ---- groups -------------------------------------------------------------- */

struct group *raft_host_find(struct raft_host *host,
                             const struct partition_id *id)
{
    return group_index_find(&host->by_id, id);
}

void raft_host_add(struct raft_host *host, struct group *g)
{
    group_index_add(&host->by_id, g);
    g->slot = host->n_groups;
    if (host->n_groups == host->groups_size) {
        host->groups_size = host->groups_size == 0 ? 16 : host->groups_size * 2;
        host->groups =
            mem_realloc(host->groups, host->groups_size * sizeof *host->groups);
        host->pace =
            mem_realloc(host->pace, host->groups_size * sizeof *host->pace);
    }
    host->groups[host->n_groups++] = g;
    host->pace[g->slot] = PACE_ALL;
}

void raft_host_remove(struct raft_host *host, struct group *g)
{
    struct group *last = host->groups[host->n_groups - 1];

    ASSERT(g->life != GROUP_OPEN && host->groups[g->slot] == g);
    group_index_remove(&host->by_id, g);
    host->groups[g->slot] = last;
    last->slot = g->slot;
    host->pace[g->slot] = host->pace[host->n_groups - 1];
    host->n_groups--;
    group_list_leave_all(g);
    host->lagging_version += g->lagging != 0;
    forget_wakeups(host, g);
    g->next_dead = host->dead;
    host->dead = g;
    raft_host_want_turn(host);
}

void raft_host_close_group(struct raft_host *host, struct group *g)
{
    group_stop(g);
    g->life = GROUP_CLOSING;
    catchup_group_closing(g);
    raft_host_remove(host, g);
}

void raft_host_recovered(struct raft_host *host,
                         void (*each)(void *arg,
                                      const struct group_creation *creation),
                         void *arg)
{
    /* from the end: the last one takes the place of one that is deleted */
    for (uint32_t i = host->n_groups; i-- > 0;)
        if (i < host->n_groups && host->groups[i]->life == GROUP_FOUND)
            each(arg, &host->groups[i]->creation);
}

enum err raft_host_open(struct raft_host *host, const struct partition_id *id,
                        const struct group_ops *ops, void *sm,
                        struct group **out)
{
    struct group *g = raft_host_find(host, id);
    enum err e;

    if (g == NULL)
        return ERR_NOT_FOUND;
    if (g->life != GROUP_FOUND)
        return ERR_EXISTS;
    ASSERT(g->found_position <= host->durable);
    if (g->proof.state != PROOF_HELD && members_is_alone(g))
        return ERR_CORRUPT; /* nobody can make it whole; nothing is cut */
    e = ops->restore(sm, (log_index){g->settled},
                     (raft_term_t){g->settled_term}, g->blob, g->blob_size);
    if (e == ERR_CORRUPT && ops->catchup != NULL && proof_reset(g))
        e = ops->restore(sm, (log_index){1}, (raft_term_t){1}, NULL, 0);
    if (e != ERR_OK)
        return e;
    if (members_only_self_votes(g))
        rollback_clear(g); /* it elects itself as it starts */
    else if (partition_filter_has(&host->to_mark, id))
        rollback_mark(g);
    g->ops = ops;
    g->sm = sm;
    *out = g;
    group_start(g);
    campaign_after_start(g, host->n_opened++);
    return ERR_OK;
}

static bool creation_valid(const struct raft_host *host,
                           const struct group_creation *c)
{
    bool self = c->n_replicas == 0; /* it joins */

    if (c->n_replicas < 0 || c->n_replicas > GROUP_REPLICAS_MAX || c->self == 0)
        return false;
    for (int i = 0; i < c->n_replicas; i++) {
        self = self || (c->replicas[i].id == c->self &&
                        c->replicas[i].node == host->options.node);
        if (c->replicas[i].id == 0)
            return false;
        for (int j = 0; j < i; j++)
            if (c->replicas[j].id == c->replicas[i].id)
                return false;
    }
    return self;
}

bool raft_host_has(struct raft_host *host, const struct partition_id *id,
                   replica_id *replica)
{
    const struct group *g = raft_host_find(host, id);

    *replica = g == NULL ? 0 : g->creation.self;
    return g != NULL || host_store_is_unmade(host, id);
}

const uint8_t *raft_host_settled(struct raft_host *host,
                                 const struct partition_id *id, uint32_t *size)
{
    const struct group *g = raft_host_find(host, id);

    *size = g == NULL ? 0 : g->blob_size;
    return g == NULL ? NULL : g->blob;
}

replica_id raft_host_counts(const struct raft_host *host,
                            const struct partition_id *id, raft_term_t term,
                            log_index index)
{
    const struct group *g =
        raft_host_find((struct raft_host *)(uintptr_t)host, id);

    if (g == NULL || members_find(g, g->creation.self) == NULL ||
        g->members.term < term.v ||
        (g->members.term == term.v && g->members.index <= index.v))
        return 0;
    return g->creation.self;
}

enum err raft_host_create(struct raft_host *host,
                          const struct group_creation *creation,
                          const struct group_ops *ops, void *sm,
                          struct group **out)
{
    const struct group_member *first;
    struct group *g;
    enum err e;

    if (!creation_valid(host, creation))
        return ERR_INVALID;
    if (host->life >= HOST_CLOSING)
        return ERR_CLOSED; /* there may be no log any more */
    if (raft_host_find(host, &creation->id) != NULL)
        return ERR_EXISTS;
    if (!uuid_equal(&creation->directory, &host->options.directory))
        return ERR_LOST;
    if (host_store_is_unmade(host, &creation->id)) {
        e = host_store_remake(host, creation);
        return e == ERR_OK ? raft_host_open(host, &creation->id, ops, sm, out)
                           : e;
    }
    if (!host->recovered_whole)
        return ERR_LOST;
    e = ops->restore(sm, (log_index){1}, (raft_term_t){1}, NULL, 0);
    if (e != ERR_OK)
        return e;
    g = group_new(host, creation);
    host->backend.append_create(host->backend_arg, creation);
    raft_host_add(host, g);
    if (partition_filter_has(&host->to_mark, &creation->id))
        rollback_mark(g);
    g->ops = ops;
    g->sm = sm;
    *out = g;
    group_start(g);
    first = group_preferred(g);
    if (first != NULL && first->id == creation->self)
        group_campaign_in(g, 0);
    else if (first != NULL && raft_host_is_down(host, first->node))
        group_leader_gone(g);
    early_deliver(host, g);
    return ERR_OK;
}

enum err raft_host_delete(struct raft_host *host, struct group *g)
{
    struct partition_id id = g->creation.id;

    ASSERT(g->host == host && g->in_core == 0);
    if (host->life >= HOST_CLOSING)
        return ERR_CLOSED; /* the group is closed, there may be no log */
    raft_host_close_group(host, g);
    g->void_position = host->backend.append_delete(host->backend_arg, &id);
    host_store_deleted(host, &id);
    return ERR_OK;
}

/* ---- beginning and end --------------------------------------------------- */

struct raft_host *raft_host_new_over(const struct raft_host_options *options,
                                     const struct raft_backend *backend,
                                     void *arg)
{
    struct raft_host *host;

    ASSERT(options->tick_ms > 0 && options->tick_ms <= options->heartbeat_ms);
    ASSERT(options->heartbeat_ms < options->election_ms);
    raft_heap_set(&heap);
    if (!guard_library_ok())
        return NULL;
    host = mem_zalloc(sizeof *host);
    host->options = *options;
    host->dir = mem_strdup(options->dir);
    host->options.dir = host->dir;
    host->env = options->env;
    host->levels = levels_or_ours(options->levels);
    host->backend = *backend;
    host->backend_arg = arg;
    host->guard_mask = GUARD_ALL;
    host->turn_tail = &host->turn_head;
    host->room_tail = &host->room_head;
    host->turn = (struct env_deferred){.cb = host_turn, .arg = host};
    host->recovered_whole = true;
    host->entry_bytes_max = LIMIT_ENTRY_BYTES;
    host->all.rate = host->newcomers.rate = LIMIT_CATCHUP_BYTES_PER_S;
    raft_host_throttle(host, UINT64_MAX);
    env_timer_init(host->env, &host->ticker, ticker_fired, host);
    env_timer_init(host->env, &host->tell.timer, tell_due, host);
    return host;
}

void raft_host_begin(struct raft_host *host)
{
    env_timer_start(&host->ticker, host->options.tick_ms);
}

void raft_host_free(struct raft_host *host)
{
    ASSERT(!host->turn.queued);
    host->life = HOST_FREEING;
    env_timer_stop(&host->ticker);
    env_timer_stop(&host->tell.timer);
    raft_host_close_all(host);
    for (struct group *g = host->turn_head; g != NULL; g = g->turn_next)
        g->turn_queued = false;
    bury_dead(host);
    ASSERT(host->dead == NULL);
    mem_free(host->wakeups);
    mem_free(host->groups);
    mem_free(host->pace);
    group_index_free(&host->by_id);
    group_list_free_all(host);
    settle_free(host);
    while (host->early != NULL)
        early_drop_oldest(host);
    mem_free(host->down);
    mem_free(host->relieved);
    mem_free(host->deleted);
    mem_free(host->dir);
    mem_free(host);
}

void raft_host_close_all(struct raft_host *host)
{
    while (host->n_groups > 0)
        raft_host_close_group(host, host->groups[0]);
    host_store_unmade_free(host);
}
