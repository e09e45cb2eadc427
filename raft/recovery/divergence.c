#include "raft/recovery/divergence.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"

/* A forced recovery skips 1000 terms. Elections without a commit do not. */
#define FORCED_TERMS_MIN 500

static uint64_t commit_term(const struct group *g)
{
    return group_term_at(g, group_commit_index(g).v);
}

static bool note(struct group *g, bool differs, uint64_t leader_term)
{
    if (differs && g->divergence == DIVERGENCE_NONE) {
        g->divergence = leader_term >= commit_term(g) + FORCED_TERMS_MIN
                            ? DIVERGENCE_FORCED
                            : DIVERGENCE_LOST_WRITES;
        g->host->n_divergences++;
    }
    return g->divergence != DIVERGENCE_NONE;
}

/* Terms only grow along a log, so this needs no entry in memory. */
static bool is_too_late(const struct group *g, uint64_t index, uint64_t term)
{
    return index <= group_commit_index(g).v && term > commit_term(g);
}

static bool term_differs(const struct group *g, uint64_t index, uint64_t term)
{
    if (index > group_commit_index(g).v || term == 0)
        return false;
    uint64_t ours = group_term_at(g, index);

    return ours != 0 ? ours != term : is_too_late(g, index, term);
}

/* A broker that has lost its vote too can lead the same term again. A replica
 * that joined later has an entry 1 of its own. */
static bool entry_differs(const struct group *g, uint64_t index,
                          const struct message_entry *e)
{
    const struct entry_slot *slot = entry_table_at(&g->table, index);

    return term_differs(g, index, e->term) ||
           (index > 1 && slot != NULL && slot->place.crc != e->crc);
}

bool divergence_check_append(struct group *g, const struct message *m,
                             const struct message_entry *entries)
{
    if (m->type != MESSAGE_APPEND || m->term < g->raft.current_term)
        return false;
    bool differs = term_differs(g, m->prev_index, m->prev_term);

    for (uint32_t i = 0; !differs && i < m->n_entries &&
                         m->prev_index + 1 + i <= group_commit_index(g).v;
         i++)
        differs = entry_differs(g, m->prev_index + 1 + i, &entries[i]);
    return note(g, differs, m->term);
}

bool divergence_check_offer(struct group *g, const struct message *offer)
{
    return note(g, term_differs(g, offer->last_index, offer->last_term),
                offer->term);
}

bool divergence_check_term(struct group *g, log_index index, raft_term_t term)
{
    return note(g, is_too_late(g, index.v, term.v), g->raft.current_term);
}

enum divergence group_divergence(const struct group *g)
{
    return g->divergence;
}

uint64_t raft_host_divergences(const struct raft_host *host)
{
    return host->n_divergences;
}

bool group_flush_applied(struct group *g)
{
    if (g->settled < g->applied)
        flush_for_wal(g);
    return g->settled == g->applied;
}

void raft_host_discard(struct raft_host *host, const struct partition_id *id)
{
    ASSERT(raft_host_may_open(host, id));
    bool reset = proof_reset(raft_host_find(host, id));

    ASSERT(reset);
    host_store_truncated(host);
    flush_request_checkpoint(host);
}

bool raft_host_awaits_checkpoint(const struct raft_host *host)
{
    return flush_awaits_checkpoint(&host->flush);
}
