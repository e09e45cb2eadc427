/* A poll is an RPC_CATCHUP request with the operation CATCHUP_POLL. The answer,
 * little-endian: u64 replica id, u64 term, u64 term and u64 index of the last
 * entry, u8 1 from a leader; then u64 replica id and i32 node of each voter. */
#include "raft/recovery/rollback.h"

#include "base/assert.h"
#include "base/codec/le.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/peer/peer_frame.h"
#include "raft/group/rest.h"

#define POLL_AGAIN_MS 200
#define POLL_TIMEOUT_MS 2000
#define ANSWER_HEAD 33
#define ANSWER_VOTER 12
#define ASKED_MAX (2 * GROUP_MEMBERS_MAX)

struct log_end {
    uint64_t term, index;
};

struct poll_answer {
    node_id node;
    replica_id replica; /* 0: no answer */
    uint64_t term;
    struct log_end end;
    bool leads;
};

/* One round, in which the replicas are asked one after the other. */
struct poll {
    struct rpc_call call;
    struct log_end longest; /* the log that `voters` comes from */
    int n_voters, n_asked;
    struct group_replica voters[GROUP_MEMBERS_MAX];
    struct poll_answer asked[ASKED_MAX];
};

struct group_rollback {
    struct poll *poll; /* in progress, or NULL */
    uint64_t again_ms;
    node_id heard; /* sent the last message, perhaps as a new member; or -1 */
    bool polled;   /* a poll was conclusive */
    struct log_end target;
    int n_voters;                     /* in the longest log */
    struct raft_server self;          /* see rollback_vote_begins */
    struct raft_configuration actual; /* while `self` replaces it */
};

static bool reaches(struct log_end end, struct log_end other)
{
    return end.term > other.term ||
           (end.term == other.term && end.index >= other.index);
}

static struct log_end end_at(const struct group *g, uint64_t index)
{
    uint64_t term =
        index == g->settled ? g->settled_term : group_term_at(g, index);

    return (struct log_end){term, index};
}

static int voters_of(const struct group *g,
                     struct group_replica out[GROUP_MEMBERS_MAX])
{
    int n = 0;

    for (int i = 0; i < g->members.n; i++) {
        const struct raft_member *m = &g->members.list[i];

        if (m->role == MEMBER_VOTER)
            out[n++] = (struct group_replica){m->id, m->node};
    }
    return n;
}

/* ---- the mark ------------------------------------------------------------ */

void rollback_cancel(struct group *g)
{
    if (g->rollback == NULL || g->rollback->poll == NULL)
        return;
    transport_cancel(g->host->options.transport, &g->rollback->poll->call);
    mem_free(g->rollback->poll);
    g->rollback->poll = NULL;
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
    /* from the end: the last one takes the place of one that is deleted */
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

    /* what a poll did to the term must be durable, too */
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
        reaches(end_at(g, g->durable), g->rollback->target))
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
           reaches((struct log_end){m->last_term, m->last_index}, r->target);
}

void rollback_vote_begins(struct group *g)
{
    struct group_rollback *r = g->rollback;

    if (r == NULL || r->n_voters <= 2 ||
        members_find(g, g->creation.self) != NULL)
        return;
    r->self = (struct raft_server){.id = g->raft.id, .role = RAFT_VOTER};
    r->actual = g->raft.configuration;
    g->raft.configuration =
        (struct raft_configuration){.servers = &r->self, .n = 1};
}

void rollback_vote_ended(struct group *g)
{
    struct group_rollback *r = g->rollback;

    if (r != NULL && g->raft.configuration.servers == &r->self)
        g->raft.configuration = r->actual;
}

/* ---- polling ------------------------------------------------------------- */

static const struct poll_answer *answer_of(const struct poll *p, node_id node)
{
    for (int i = 0; i < p->n_asked; i++)
        if (p->asked[i].node == node)
            return &p->asked[i];
    return NULL;
}

/* The replica may have voted in any term up to this one. */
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

static void conclude(struct group *g, const struct poll *p)
{
    struct group_rollback *r = g->rollback;
    struct log_end target = {0, 0};
    uint64_t term = g->term, led = 0;
    bool all = p->n_voters > 0;
    int n_answered = 0;

    for (int i = 0; i < p->n_asked; i++) {
        const struct poll_answer *a = &p->asked[i];

        if (a->term > term)
            term = a->term;
        if (a->leads && a->term > led)
            led = a->term;
        if (a->leads && reaches(a->end, target))
            target = a->end;
    }
    for (int i = 0; i < p->n_voters; i++) {
        const struct poll_answer *a = answer_of(p, p->voters[i].node);

        if (p->voters[i].id == g->creation.self)
            continue;
        if (a == NULL || a->replica != p->voters[i].id) {
            all = false;
            continue;
        }
        n_answered++;
        if (reaches(a->end, target))
            target = a->end;
    }
    /* no majority can have elected a later leader without one that answered */
    bool leader_is_current =
        led >= term && p->n_voters - n_answered <= p->n_voters / 2;

    /* a term does not change while appends are in flight (G3) */
    if ((!all && !leader_is_current) || io_appends_in_flight(&g->io))
        return;
    if (!r->polled)
        spend_vote(g, term);
    r->polled = true;
    r->target = target;
    r->n_voters = p->n_voters;
}

static bool is_to_be_asked(const struct group *g, node_id node)
{
    return node >= 0 && node != g->host->options.node &&
           answer_of(g->rollback->poll, node) == NULL;
}

static node_id next_to_ask(const struct group *g)
{
    const struct poll *p = g->rollback->poll;

    if (p->n_asked == ASKED_MAX)
        return -1;
    for (int i = 0; i < p->n_voters; i++)
        if (is_to_be_asked(g, p->voters[i].node))
            return p->voters[i].node;
    return is_to_be_asked(g, g->rollback->heard) ? g->rollback->heard : -1;
}

static void poll_next(struct group *g)
{
    struct group_rollback *r = g->rollback;
    struct poll *p = r->poll;
    node_id node = next_to_ask(g);
    uint8_t body[CATCHUP_REQUEST_HEAD];

    if (node < 0) {
        conclude(g, p);
        mem_free(p);
        r->poll = NULL;
        r->again_ms = group_now(g) + POLL_AGAIN_MS;
        return;
    }
    p->asked[p->n_asked++] = (struct poll_answer){.node = node};
    peer_group_id_write(&g->creation.id, body);
    body[PEER_GROUP_ID_SIZE] = CATCHUP_POLL;
    transport_call(g->host->options.transport, node, RPC_CATCHUP, body,
                   sizeof body, POLL_TIMEOUT_MS, &p->call);
}

static void read_answer(struct poll *p, const uint8_t *body, size_t size)
{
    struct poll_answer *a = &p->asked[p->n_asked - 1];

    if (size < ANSWER_HEAD || (size - ANSWER_HEAD) % ANSWER_VOTER != 0 ||
        size > ANSWER_HEAD + ANSWER_VOTER * GROUP_MEMBERS_MAX)
        return;
    a->replica = le_get64(body);
    a->term = le_get64(body + 8);
    a->end = (struct log_end){le_get64(body + 16), le_get64(body + 24)};
    a->leads = body[32] != 0;
    if (size == ANSWER_HEAD || (p->n_voters > 0 && reaches(p->longest, a->end)))
        return;
    p->longest = a->end;
    p->n_voters = 0;
    for (size_t at = ANSWER_HEAD; at < size; at += ANSWER_VOTER)
        p->voters[p->n_voters++] = (struct group_replica){
            le_get64(body + at), (node_id)le_get32(body + at + 8)};
}

static void answered(struct rpc_call *call, enum err status,
                     const uint8_t *body, size_t size)
{
    struct group *g = call->arg;

    ASSERT(g->life == GROUP_OPEN && call == &g->rollback->poll->call);
    if (status == ERR_OK)
        read_answer(g->rollback->poll, body, size);
    poll_next(g);
    group_run(g);
}

void rollback_tick(struct group *g)
{
    struct group_rollback *r = g->rollback;

    /* Without a leader the poll is repeated: the longest log may have lost an
     * end that was not durable. */
    if (r == NULL || r->poll != NULL || group_now(g) < r->again_ms ||
        (r->polled && g->role.leader >= 0))
        return;
    r->poll = mem_zalloc(sizeof *r->poll);
    r->poll->call = (struct rpc_call){.cb = answered, .arg = g};
    r->poll->longest = end_at(g, group_last(g));
    r->poll->n_voters = voters_of(g, r->poll->voters);
    poll_next(g);
}

void rollback_serve(struct group *g, struct rpc_request *request)
{
    uint8_t body[ANSWER_HEAD + ANSWER_VOTER * GROUP_MEMBERS_MAX];
    struct group_replica voters[GROUP_MEMBERS_MAX];
    struct log_end end = end_at(g, group_last(g));
    int n = voters_of(g, voters);
    size_t size = ANSWER_HEAD;

    le_put64(body, g->creation.self);
    le_put64(body + 8, g->term);
    le_put64(body + 16, end.term);
    le_put64(body + 24, end.index);
    body[32] = g->raft.state == RAFT_LEADER;
    for (int i = 0; i < n; i++, size += ANSWER_VOTER) {
        le_put64(body + size, voters[i].id);
        le_put32(body + size + 8, (uint32_t)voters[i].node);
    }
    rpc_respond(request, ERR_OK, body, size);
}

void rollback_check_invariants(const struct group *g)
{
    ASSERT(IMPLIES(g->rollback != NULL, g->raft.state == RAFT_FOLLOWER));
}
