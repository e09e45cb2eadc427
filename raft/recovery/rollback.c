#include "raft/recovery/rollback.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/group/rest.h"
#include "raft/recovery/replica_poll.h"

#define POLL_AGAIN_MS 200

struct group_rollback {
    struct replica_poll *poll; /* the poll in progress, or NULL */
    uint64_t again_ms;
    /* The broker that sent the last message, perhaps a new member; or -1. */
    node_id heard;
    bool polled; /* a poll was conclusive */
    struct log_end target;
};

/* ---- the mark ------------------------------------------------------------ */

void rollback_cancel(struct group *g)
{
    if (g->rollback != NULL)
        replica_poll_cancel(&g->rollback->poll);
}

void rollback_clear(struct group *g)
{
    rollback_cancel(g);
    mem_free(g->rollback);
    g->rollback = NULL;
}

void rollback_mark(struct group *g)
{
    if (members_only_self_votes(g))
        return;
    rollback_clear(g);
    g->rollback = mem_zalloc(sizeof *g->rollback);
    g->rollback->heard = -1;
    if (g->life != GROUP_OPEN)
        return;
    rest_wake(g);
    if (g->raft.state != RAFT_FOLLOWER) {
        g->in_core++;
        convertToFollower(&g->raft);
        g->in_core--;
    }
    group_run(g);
}

void rollback_mark_if_behind(struct group *g)
{
    if (partition_filter_has(&g->host->rollback.to_mark, &g->creation.id))
        rollback_mark(g);
}

void raft_host_rolled_back(struct raft_host *host,
                           const struct partition_filter *behind)
{
    host->rollback.to_mark = *behind;
    /* Iterate backwards, because deleting a Raft group moves the last group
     * into the freed slot. */
    for (uint32_t i = host->n_groups; i-- > 0;)
        if (i < host->n_groups &&
            partition_filter_has(behind, &host->groups[i]->creation.id))
            rollback_mark(host->groups[i]);
}

void raft_host_trust_new_groups(struct raft_host *host)
{
    host->rollback.to_mark = (struct partition_filter){0};
}

uint32_t raft_host_n_rolled_back(const struct raft_host *host,
                                 struct partition_filter *behind)
{
    uint32_t n = 0;

    /* A replica counts as rolled back until its new term and vote are
     * durable. */
    for (uint32_t i = 0; i < host->n_groups; i++) {
        const struct group *g = host->groups[i];

        if (g->rollback != NULL || !io_vote_is_durable(&g->io, host->durable)) {
            partition_filter_add(behind, &g->creation.id);
            n++;
        }
    }
    return n;
}

void rollback_check(struct group *g)
{
    if (g->rollback != NULL && g->rollback->polled && g->life == GROUP_OPEN &&
        log_end_reaches(log_end_at(g, g->durable), g->rollback->target))
        rollback_clear(g);
}

bool rollback_admits(struct group *g, const struct message *m)
{
    struct group_rollback *r = g->rollback;

    if (r == NULL)
        return true;
    r->heard = group_node_of(g, m->from);
    if (!r->polled || m->type == MESSAGE_TIMEOUT_NOW)
        return false;
    return m->type != MESSAGE_VOTE ||
           log_end_reaches((struct log_end){m->last_term, m->last_index},
                           r->target);
}

/* ---- polling ------------------------------------------------------------- */

/* Advances to `term` and uses up the vote in it, because the replica may have
 * voted in any term up to `term` before the rollback. */
static void spend_vote(struct group *g, uint64_t term)
{
    struct raft *r = &g->raft;

    ASSERT(r->state == RAFT_FOLLOWER && !io_appends_in_flight(&g->io));
    if (term > r->current_term) {
        io_log_term(g, term);
        r->current_term = term;
        r->voted_for = 0;
        r->follower_state.current_leader.id = 0;
    }
    if (r->voted_for == 0) {
        io_log_vote(g, r->id);
        r->voted_for = r->id;
    }
}

static void poll_done(struct group *g, const struct poll_result *result)
{
    struct group_rollback *r = g->rollback;

    r->again_ms = group_now(g) + POLL_AGAIN_MS;
    /* The term must not change while appends are in flight (guard G3). */
    if (!result->conclusive || io_appends_in_flight(&g->io))
        return;
    if (!r->polled)
        spend_vote(g, result->term);
    r->polled = true;
    r->target = result->end;
}

void rollback_tick(struct group *g)
{
    struct group_rollback *r = g->rollback;

    /* Without a leader the poll is repeated: the longest log may have lost a
     * tail that was not durable. */
    if (r == NULL || r->poll != NULL || group_now(g) < r->again_ms ||
        (r->polled && g->role.leader >= 0))
        return;
    replica_poll_start(
        g, &(struct poll_options){.extra_node = r->heard, .done = poll_done},
        &r->poll);
}

void rollback_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->rollback != NULL, g->raft.state == RAFT_FOLLOWER));
}
