#include "raft/group/group_read.h"

#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/core/io.h"
#include "raft/group/rest.h"

void group_fail_reads(struct group *g, enum err status)
{
    while (g->reads.head != NULL) {
        struct group_read *read = g->reads.head;

        g->reads.head = read->next;
        if (g->reads.head == NULL)
            g->reads.tail = &g->reads.head;
        read->cb(read, status);
    }
}

static bool round_confirmed(struct group *g, uint64_t round)
{
    const struct raft_configuration *c = &g->raft.configuration;
    unsigned voters = 0, confirmed = 0;

    ASSERT(round > 0 && round <= g->reads.round);
    for (unsigned i = 0; i < c->n; i++) {
        const struct group_peer *peer = group_peer(g, c->servers[i].id);

        if (c->servers[i].role != RAFT_VOTER)
            continue;
        voters++;
        confirmed += c->servers[i].id == g->creation.self ||
                     (peer != NULL && peer->ack_round >= round);
    }
    return confirmed > voters / 2;
}

void group_answer_reads(struct group *g)
{
    if (g->reads.head != NULL && g->raft.state != RAFT_LEADER) {
        group_fail_reads(g, ERR_NOT_LEADER);
        return;
    }
    while (g->reads.head != NULL && g->life == GROUP_OPEN) {
        struct group_read *read = g->reads.head;

        if (read->round == 0 || g->applied < read->need.v ||
            !round_confirmed(g, read->round))
            return;
        g->reads.head = read->next;
        if (g->reads.head == NULL)
            g->reads.tail = &g->reads.head;
        read->cb(read, ERR_OK);
    }
}

void group_read_barrier(struct group *g, struct group_read *read)
{
    uint64_t need = g->raft.commit_index;

    ASSERT(read->cb != NULL);
    if (g->raft.state == RAFT_LEADER)
        rest_wake(g);
    /* an older leader's commits are all below our no-op */
    if (g->raft.state == RAFT_LEADER && guard_noop_index(&g->guard) > need)
        need = guard_noop_index(&g->guard);
    read->next = NULL;
    read->round = 0;
    read->need.v = need;
    *g->reads.tail = read;
    g->reads.tail = &read->next;
    group_run_later(g);
}

void group_begin_round(struct group *g)
{
    bool any = false;

    for (struct group_read *r = g->reads.head; r != NULL; r = r->next) {
        if (r->round != 0)
            continue;
        r->round = g->reads.round + 1;
        any = true;
    }
    if (!any)
        return;
    g->reads.round++;
    for (int i = 0; i < g->n_peers; i++)
        if (group_is_voter(&g->raft.configuration, g->peers[i].id))
            io_send_empty(g, &g->peers[i], false);
}

void reads_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->reads.head != NULL, g->raft.state == RAFT_LEADER));
}
