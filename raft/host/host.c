/* A host's Raft groups: creating, opening, finding and deleting them, and
 * the host's own life cycle. */
#include "raft/host/host_impl.h"

#include "base/assert.h"
#include "base/limits.h"
#include "raft/core/heap.h"
#include "raft/group/group_impl.h"
#include "raft/host/stalled_wal.h"
#include "raft/limits.h"
#include "raft/recovery/unusable.h"

/* ---- feature level ------------------------------------------------------- */

void raft_host_set_level(struct raft_host *host, unsigned level)
{
    if (level > host->level)
        host->level = level; /* the next tick writes it */
}

unsigned group_level(const struct group *group)
{
    return group->host->level;
}

/* ---- incoming messages --------------------------------------------------- */

void raft_host_receive(struct raft_host *host, node_id from,
                       const struct partition_id *id, const uint8_t *body,
                       size_t size)
{
    struct group *g = raft_host_find(host, id);

    if (scheduler_is_stalled(host))
        stalled_wal_receive(g, body, size);
    else if (g != NULL && !host->held)
        group_receive(g, from, body, size);
    else
        early_keep(host, from, id, body, size);
}

void raft_host_hold(struct raft_host *host)
{
    host->held = true;
}

void raft_host_release(struct raft_host *host)
{
    if (!host->held)
        return;
    host->held = false;
    election_on_release(host);
    early_replay(host);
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
        scheduler_resize(host);
    }
    host->groups[host->n_groups++] = g;
    scheduler_set_pace(g, PACE_ALL);
}

void raft_host_remove(struct raft_host *host, struct group *g)
{
    struct group *last = host->groups[host->n_groups - 1];

    ASSERT(g->life != GROUP_OPEN && host->groups[g->slot] == g);
    group_index_remove(&host->by_id, g);
    host->groups[g->slot] = last;
    last->slot = g->slot;
    scheduler_move_slot(host, host->n_groups - 1, g->slot);
    host->n_groups--;
    group_list_leave_all(g);
    in_sync_on_removed(g);
    wal_waiters_forget(host, g);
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

/* Who hears that a deleted group is closed removes its files: they must not be
 * missing where the log has the group after a crash. A log that waits for space
 * keeps nobody from stopping. */
static bool waits_to_be_void(const struct raft_host *host,
                             const struct group *g)
{
    return g->void_position > host->durable && host->life != HOST_FREEING &&
           !(host->life == HOST_CLOSING && wal_waits_for_space(host->wal));
}

void raft_host_free_closed(struct raft_host *host)
{
    struct group **at = &host->dead;

    while (*at != NULL) {
        struct group *g = *at;

        if (g->run >= RUN_NOW || flush_in_progress(&g->flush) ||
            scheduler_turn_is_queued(&g->schedule) ||
            catchup_is_busy(&g->catchup) || proof_is_saving_tail(&g->proof) ||
            waits_to_be_void(host, g)) {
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
    if (!proof_log_is_intact(&g->proof) && members_is_alone(g))
        return ERR_CORRUPT; /* nobody can make it whole; nothing is cut */
    e = ops->restore(sm, (log_index){g->settled},
                     (raft_term_t){g->settled_term}, g->blob, g->blob_size);
    if (e == ERR_LOST && ops->set_aside != NULL && !members_is_alone(g)) {
        unusable_keep_files(g);
        e = ERR_OK;
    } else if (e == ERR_LOST) {
        e = ERR_CORRUPT;
    }
    if (e == ERR_CORRUPT && ops->catchup != NULL && proof_reset(g))
        e = ops->restore(sm, (log_index){1}, (raft_term_t){1}, NULL, 0);
    if (e != ERR_OK)
        return e;
    if (members_only_self_votes(g))
        rollback_clear(g); /* it elects itself as it starts */
    else
        rollback_mark_if_behind(g);
    g->ops = ops;
    g->sm = sm;
    *out = g;
    group_start(g);
    election_on_open(g);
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
    const struct raft_member *first;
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
    if (host_store_is_damaged(&host->store))
        return ERR_LOST;
    e = ops->restore(sm, (log_index){1}, (raft_term_t){1}, NULL, 0);
    if (e != ERR_OK)
        return e;
    g = group_new(host, creation);
    host->backend.append_create(host->backend_arg, creation);
    raft_host_add(host, g);
    rollback_mark_if_behind(g);
    g->ops = ops;
    g->sm = sm;
    *out = g;
    group_start(g);
    first = group_preferred(g);
    /* Until there is a leader, the others do not know of a demoted disk, and
     * may wait for this replica. It campaigns late, and then hands over. */
    if ((first != NULL && first->id == creation->self) ||
        group_disk_is_demoted(g))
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
    heap_install();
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
    guard_init_host(&host->guard);
    wal_waiters_init(host);
    host->entry_bytes_max = LIMIT_ENTRY_BYTES;
    scheduler_init(host);
    return host;
}

void raft_host_free(struct raft_host *host)
{
    host->life = HOST_FREEING;
    raft_host_close_all(host);
    scheduler_shut_down(host);
    raft_host_free_closed(host);
    ASSERT(host->dead == NULL);
    wal_waiters_free(host);
    mem_free(host->groups);
    scheduler_free(host);
    group_index_free(&host->by_id);
    group_list_free_all(host);
    settle_free(host);
    early_free(host);
    broker_status_free(host);
    host_store_free(host);
    mem_free(host->dir);
    mem_free(host);
}

void raft_host_close_all(struct raft_host *host)
{
    while (host->n_groups > 0)
        raft_host_close_group(host, host->groups[0]);
    host_store_unmade_free(host);
}
