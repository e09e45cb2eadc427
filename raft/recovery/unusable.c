#include "raft/recovery/unusable.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/proof.h"

void unusable_tick(struct group *g)
{
    if (!g->proof.replaceable || g->run >= RUN_NOW)
        return;
    ASSERT(g->proof.unusable && g->applied == g->settled);
    g->proof.replaceable = false;
    if (g->ops->set_aside(g->sm) != ERR_OK)
        return; /* the leader's next message retries */
    group_stop(g);
    receiver_drop_held(g);
    g->life = GROUP_FOUND;
    g->proof.unusable = false;
    bool reset = proof_reset(g);
    enum err e =
        g->ops->restore(g->sm, (log_index){1}, (raft_term_t){1}, NULL, 0);

    ASSERT(reset && e == ERR_OK);
    group_start(g);
}

void group_files_rebuilt(struct group *g)
{
    proof_cancel(g);
    g->proof.unusable = g->proof.replaceable = false;
}

bool group_log_is_intact(const struct group *g)
{
    return proof_log_is_intact(&g->proof);
}

bool group_is_alone(const struct group *g)
{
    return members_is_alone(g);
}

bool group_accept_loss(struct group *g)
{
    if (g->proof.unusable || proof_drop_tail(g) > g->host->durable)
        return false;
    proof_cancel(g);
    g->proof.state = PROOF_HELD;
    return true;
}
