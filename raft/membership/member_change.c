#include "raft/membership/member_change.h"

#include "raft/limits.h"
#include "raft/membership/force_recover.h"
#include "raft/group/group_impl.h"

#include <string.h>

#include "base/assert.h"
#include "raft/core/guard.h"
#include "raft/group/in_sync.h"
#include "raft/core/io.h"
#include "raft/membership/next_step.h"
#include "raft/group/rest.h"

/* A replica that does not respond within this time counts as dead. */
#define ANSWER_MS 1000
/* The poll interval while a membership change is waiting. The interval grows
 * over time, because thousands of Raft groups may wait for one broker. */
#define AGAIN_MS 250
#define AGAIN_MS_MAX 2000

/* ---- the desired members ------------------------------------------------- */

/* The list must leave space for one extra member during a step. */
static bool is_list_sane(const struct group_replica *list, int n, int n_voters)
{
    if (n_voters <= 0 || n_voters > n || n_voters > GROUP_REPLICAS_MAX ||
        n >= GROUP_MEMBERS_MAX)
        return false;
    for (int i = 0; i < n; i++) {
        if (list[i].id == 0 || list[i].node < 0)
            return false;
        for (int j = 0; j < i; j++)
            if (list[j].id == list[i].id)
                return false;
    }
    return true;
}

enum err group_want(struct group *g, const struct group_replica *wanted, int n,
                    int n_voters)
{
    struct member_change *p = &g->change;

    if (!is_list_sane(wanted, n, n_voters))
        return ERR_INVALID;
    mem_free(p->list);
    *p = (struct member_change){
        .list = mem_alloc((size_t)n * sizeof *p->list),
        .n = n,
        .n_voters = n_voters,
        .now = {.wait = GROUP_WAIT_LEADER},
    };
    memcpy(p->list, wanted, (size_t)n * sizeof *p->list);
    if (g->life == GROUP_OPEN && g->raft.state == RAFT_LEADER)
        group_want_turn(g);
    return ERR_OK;
}

bool group_has_wish(const struct group *g)
{
    return g->change.n > 0;
}

bool group_has_dropped(const struct group *g, replica_id id, log_index as_of)
{
    return g->members.index > as_of.v && members_rank(g, id) == g->members.n;
}

/* Drops the list of desired members if another leader, with a newer list, has
 * removed one of them. A removed replica is deleted. Adding it again would
 * bring it back empty, under an id that has already voted and acknowledged
 * entries. */
void member_change_follow(struct group *g, const struct raft_member *had, int n)
{
    for (int i = 0; i < n && g->change.n > 0; i++) {
        if (member_change_keeps(g, had[i].id) &&
            members_rank(g, had[i].id) == g->members.n) {
            mem_free(g->change.list);
            g->change =
                (struct member_change){.now = {.wait = GROUP_WAIT_LEADER}};
        }
    }
}

bool member_change_keeps(const struct group *g, replica_id id)
{
    for (int i = 0; i < g->change.n; i++)
        if (g->change.list[i].id == id)
            return true;
    return g->change.n == 0;
}

bool member_change_in_progress(const struct group *g)
{
    return g->change.n > 0 && g->change.reached != g->members.index;
}

struct group_change group_change(const struct group *g)
{
    struct group_change now = g->change.now;
    const struct group_peer *peer =
        group_peer((struct group *)(uintptr_t)g, now.who);

    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return (struct group_change){.wait = GROUP_WAIT_LEADER};
    now.done = group_has_wish(g) && !member_change_in_progress(g);
    if (peer != NULL)
        now.left = group_last(g) - peer->match;
    return now;
}

int group_seats(const struct group *g, log_index *index,
                struct group_seat out[GROUP_MEMBERS_MAX])
{
    struct group_config config;
    struct raft_member list[GROUP_MEMBERS_MAX];
    int n;

    group_config_at(g, group_commit_index(g).v, &config);
    n = members_read(g, &config, list);
    for (int i = 0; i < n; i++)
        out[i] = (struct group_seat){list[i].id, list[i].node,
                                     list[i].role == MEMBER_VOTER};
    index->v = config.index;
    return n;
}

raft_term_t group_seats_term(const struct group *g)
{
    struct group_config config;

    group_config_at(g, group_commit_index(g).v, &config);
    return (raft_term_t){config.term};
}

/* ---- one change at a time (guard G13) ------------------------------------ */

/* Allows one change at a time, and none before an entry of the current term is
 * committed. Otherwise two disjoint majorities could form. */
static enum group_wait may_change(const struct group *g)
{
    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return GROUP_WAIT_LEADER;
    if (!guard_on(g, GUARD_CHANGE))
        return GROUP_WAIT_NONE;
    if (!g->role.ready || g->role.term.v != g->raft.current_term)
        return GROUP_WAIT_LEADER;
    return g->members.index > g->raft.commit_index ? GROUP_WAIT_COMMIT
                                                   : GROUP_WAIT_NONE;
}

enum err member_change_append(struct group *g, const struct raft_member *list,
                              int n)
{
    struct raft *r = &g->raft;
    enum group_wait wait = may_change(g);
    struct raft_configuration c;
    int rv;

    ASSERT(g->in_core == 0);
    if (wait != GROUP_WAIT_NONE ||
        leader_transfer_in_progress(&g->leader_transfer))
        return wait == GROUP_WAIT_LEADER ? ERR_NOT_READY : ERR_BUSY;
    rest_wake(g);
    members_configuration(list, n, &c);
    /* The code below follows libraft's raft_add and raft_assign. Those
     * functions cannot order members or add a learner directly, and they
     * promote only a replica that has the very last entry. */
    g->in_core++;
    rv = logAppendConfiguration(&r->log, r->current_term, &c);
    ASSERT(rv == 0);
    guard_on_change(g, &c);
    rv = progressRebuildArray(r, &c);
    ASSERT(rv == 0);
    raft_configuration_close(&r->configuration);
    r->configuration = c;
    rv = replicationTrigger(r, entry_table_next(&g->table));
    g->in_core--;
    ASSERT(rv == 0 && g->members.index == group_last(g));
    group_note_uncommitted(g);
    group_notify_log(g);
    group_run_later(g);
    return ERR_OK;
}

/* ---- steps --------------------------------------------------------------- */

/* Polls all replicas before each step. A replica that responded earlier may
 * have died, and a configuration that needs it would block the Raft group. */
static void poll_all(struct group *g)
{
    rest_wake(g);
    g->change.round = reads_next_round(&g->reads);
    g->change.asked_ms = group_now(g);
    for (int i = 0; i < g->n_peers; i++)
        io_send_empty(g, &g->peers[i], false);
}

static bool has_responded(const struct group *g, const struct group_peer *peer)
{
    return peer->ack_round >= g->change.round &&
           !raft_host_is_down(g->host, peer->node);
}

/* Whether all live replicas have responded. */
static bool all_responded(const struct group *g)
{
    if (group_now(g) - g->change.asked_ms >= ANSWER_MS)
        return true;
    for (int i = 0; i < g->n_peers; i++)
        if (!has_responded(g, &g->peers[i]) &&
            !raft_host_is_down(g->host, g->peers[i].node))
            return false;
    return true;
}

static struct step_member member_status(const struct group *g,
                                        const struct raft_member *m)
{
    const struct group_peer *peer =
        group_peer((struct group *)(uintptr_t)g, m->id);
    struct step_member s = {.m = *m};

    if (peer == NULL) {
        s.lives = s.ready = s.knows = true; /* the leader itself */
        return s;
    }
    s.lives = has_responded(g, peer);
    s.ready = !catchup_is_behind(&peer->catchup) && in_sync_is(g, peer) &&
              entry_table_bytes(&g->table, peer->match, group_last(g)) <=
                  LIMIT_RAFT_APPEND_BYTES;
    s.knows = peer->match >= g->members.index;
    return s;
}

static void apply_step(struct group *g, const struct step *step,
                       const struct step_member *members)
{
    struct raft_member after[GROUP_MEMBERS_MAX];
    const struct member_change *p = &g->change;
    int n = step_members(step, members, g->members.n, p->list, p->n, after);

    if (member_change_append(g, after, n) != ERR_OK)
        UNREACHABLE("the membership change was checked before this step");
}

/* Whether copying to new replicas is paused. The rate limit alone cannot
 * enforce a pause: it throttles only file transfers, and not a log that is all
 * in memory. */
static bool is_paused(const struct group *g)
{
    return catchup_newcomers_paused(&g->host->catchup) &&
           !partition_id_equal(&g->creation.id, &GROUP_METADATA);
}

static struct step decide(const struct group *g,
                          struct step_member members[GROUP_MEMBERS_MAX])
{
    for (int i = 0; i < g->members.n; i++)
        members[i] = member_status(g, &g->members.list[i]);
    struct step step =
        next_step(members, g->members.n, g->creation.self, g->change.list,
                  g->change.n, g->change.n_voters);

    if (step.kind == STEP_ADD && is_paused(g))
        return (struct step){STEP_WAIT, step.who, GROUP_WAIT_PAUSE};
    return step;
}

static uint64_t pause_ms(const struct group *g)
{
    uint64_t ms = (group_now(g) - g->change.since_ms) / 4;

    return ms < AGAIN_MS ? AGAIN_MS : ms < AGAIN_MS_MAX ? ms : AGAIN_MS_MAX;
}

static void act(struct group *g)
{
    struct member_change *p = &g->change;
    struct step_member members[GROUP_MEMBERS_MAX];
    struct step step = decide(g, members);

    p->now = (struct group_change){.wait = step.why, .who = step.who};
    if (step.kind != STEP_WAIT || p->since_ms == 0)
        p->since_ms = group_now(g);
    switch (step.kind) {
        case STEP_NONE:
            p->reached = g->members.index;
            break;
        case STEP_WAIT:
            p->again_ms = group_now(g) + pause_ms(g);
            break;
        case STEP_HAND_OVER:
            if (group_transfer(g, group_node_of(g, step.who)) != ERR_OK)
                p->now.wait = GROUP_WAIT_SUCCESSOR;
            break;
        case STEP_ADD:
        case STEP_PROMOTE:
        case STEP_DEMOTE:
        case STEP_REMOVE:
        case STEP_ORDER:
            apply_step(g, &step, members);
    }
}

/* Whether the change was waiting for a member to catch up, and that member has
 * now caught up. */
static bool wait_is_over(const struct group *g)
{
    if (g->change.now.wait != GROUP_WAIT_LOG)
        return false;
    int rank = members_rank(g, g->change.now.who);
    if (rank == g->members.n)
        return false;
    struct step_member s = member_status(g, &g->members.list[rank]);
    return s.ready && s.knows;
}

void member_change_step(struct group *g)
{
    struct member_change *p = &g->change;
    enum group_wait wait;

    if (!member_change_in_progress(g) || g->raft.state != RAFT_LEADER ||
        leader_transfer_in_progress(&g->leader_transfer))
        return;
    if (group_now(g) < p->again_ms && !wait_is_over(g))
        return;
    p->again_ms = 0;
    wait =
        g->host->level_saved < LEVEL_MEMBERS ? GROUP_WAIT_LEVEL : may_change(g);
    if (wait != GROUP_WAIT_NONE) {
        p->now = (struct group_change){.wait = wait};
        return;
    }
    if (p->round == 0)
        poll_all(g);
    if (!all_responded(g))
        return;
    act(g);
    p->round = 0;
}

void member_change_on_elected(struct group *g)
{
    g->change.round = g->change.again_ms = g->change.since_ms = 0;
}

void member_change_free(struct group *g)
{
    mem_free(g->change.list);
}
