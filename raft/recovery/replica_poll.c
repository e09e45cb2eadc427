/* A poll is an RPC_CATCHUP request with the operation CATCHUP_POLL. The
 * response, little-endian: u64 replica id, u64 term, u64 term and u64 index of
 * the last entry, u8 response_flag; then, for each member, u64 replica id, i32
 * node and u8 1 for a voter. */
#include "raft/recovery/replica_poll.h"

#include "base/assert.h"
#include "base/codec/le.h"
#include "raft/group/group_impl.h"
#include "raft/peer/peer_frame.h"
#include "raft/recovery/catchup_impl.h"

#define TIMEOUT_MS 2000
#define RESPONSE_HEAD 33
#define RESPONSE_MEMBER 13
#define RESPONSE_MAX (RESPONSE_HEAD + RESPONSE_MEMBER * GROUP_MEMBERS_MAX)
#define POLLED_MAX (2 * GROUP_MEMBERS_MAX)

enum response_flag {
    RESPONSE_LEADS = 1,
    RESPONSE_VOTES = 2,
    RESPONSE_INTACT = 4
};

struct poll_response {
    node_id node;
    replica_id replica; /* 0: no response */
    uint64_t term;
    struct log_end end;
    uint8_t flags;
};

/* The replicas are polled one after the other. */
struct replica_poll {
    struct group *group;
    struct replica_poll **owner;
    struct poll_options options;
    struct rpc_call call;
    struct log_end longest; /* the end of the log that `members` comes from */
    int n_members, n_polled;
    struct raft_member members[GROUP_MEMBERS_MAX];
    struct poll_response polled[POLLED_MAX];
};

struct log_end log_end_at(const struct group *g, uint64_t index)
{
    uint64_t term =
        index == g->settled ? g->settled_term : group_term_at(g, index);

    return (struct log_end){term, index};
}

/* ---- responding ---------------------------------------------------------- */

static bool members_are_committed(const struct group *g)
{
    return g->members.index <= group_commit_index(g).v ||
           g->members.index <= g->config.index;
}

/* Whether the owner of the Raft host knows that the replica's removal was
 * committed. Raft alone may not know: a restart forgets the commit index, and
 * the removed replica may already be deleted. */
static bool removal_is_recorded(const struct group *g, replica_id id)
{
    const struct raft_host_options *o = &g->host->options;

    return o->knows_removal != NULL &&
           o->knows_removal(o->knows_arg, &g->creation.id, id,
                            (log_index){g->members.index});
}

/* Lists the members and returns their number. A former voter whose removal may
 * not be committed is included as a learner. */
static int members_to_poll(const struct group *g,
                           struct raft_member out[GROUP_MEMBERS_MAX])
{
    struct raft_member previous[GROUP_MEMBERS_MAX];
    struct group_config config;
    int n = g->members.n;

    for (int i = 0; i < n; i++)
        out[i] = g->members.list[i];
    if (members_are_committed(g))
        return n;
    group_config_at(g, g->members.index - 1, &config);
    for (int i = members_read(g, &config, previous); i-- > 0;) {
        const struct raft_member *m = &previous[i];

        if (m->role == MEMBER_VOTER && members_find(g, m->id) == NULL &&
            !removal_is_recorded(g, m->id) && n < GROUP_MEMBERS_MAX)
            out[n++] = (struct raft_member){m->id, m->node, MEMBER_LEARNER};
    }
    return n;
}

static uint8_t own_flags(const struct group *g)
{
    const struct raft_member *self = members_find(g, g->creation.self);
    uint8_t flags = 0;

    if (g->raft.state == RAFT_LEADER && g->role.ready &&
        members_are_committed(g))
        flags |= RESPONSE_LEADS;
    if (self != NULL && self->role == MEMBER_VOTER)
        flags |= RESPONSE_VOTES;
    if (proof_log_is_intact(&g->proof) && !rollback_is_marked(g->rollback))
        flags |= RESPONSE_INTACT;
    return flags;
}

void replica_poll_serve(struct group *g, struct rpc_request *request)
{
    uint8_t body[RESPONSE_MAX];
    struct raft_member members[GROUP_MEMBERS_MAX];
    struct log_end end = log_end_at(g, group_last(g));
    int n = members_to_poll(g, members);
    size_t size = RESPONSE_HEAD;

    le_put64(body, g->creation.self);
    le_put64(body + 8, g->term);
    le_put64(body + 16, end.term);
    le_put64(body + 24, end.index);
    body[32] = own_flags(g);
    for (int i = 0; i < n; i++, size += RESPONSE_MEMBER) {
        le_put64(body + size, members[i].id);
        le_put32(body + size + 8, (uint32_t)members[i].node);
        body[size + 12] = members[i].role == MEMBER_VOTER;
    }
    rpc_respond(request, ERR_OK, body, size);
}

/* ---- the result ---------------------------------------------------------- */

static const struct poll_response *response_of(const struct replica_poll *p,
                                               node_id node)
{
    for (int i = 0; i < p->n_polled; i++)
        if (p->polled[i].node == node)
            return &p->polled[i];
    return NULL;
}

static bool must_respond(const struct replica_poll *p,
                         const struct raft_member *m)
{
    replica_id self = p->group->creation.self;
    bool self_votes = false;
    int n_voters = 0;

    for (int i = 0; i < p->n_members; i++)
        if (p->members[i].role == MEMBER_VOTER) {
            n_voters++;
            self_votes |= p->members[i].id == self;
        }
    return m->id != self &&
           (m->role == MEMBER_VOTER || (self_votes && n_voters <= 2));
}

static bool is_conclusive(const struct replica_poll *p, bool leader_responded)
{
    int n_voters = 0, n_silent = 0;
    bool all = p->n_members > 0;

    for (int i = 0; i < p->n_members; i++) {
        const struct raft_member *m = &p->members[i];
        const struct poll_response *a = response_of(p, m->node);
        bool silent = a == NULL || a->replica != m->id;

        if (silent && must_respond(p, m))
            all = false;
        n_voters += m->role == MEMBER_VOTER;
        n_silent += m->role == MEMBER_VOTER && silent;
    }
    return all || (leader_responded && n_silent <= n_voters / 2);
}

static struct poll_result result_of(const struct replica_poll *p)
{
    struct poll_result result = {.term = p->group->term};
    uint64_t leader_term = 0;

    for (int i = 0; i < p->n_polled; i++) {
        const struct poll_response *a = &p->polled[i];

        if (a->term > result.term)
            result.term = a->term;
        if ((a->flags & RESPONSE_LEADS) != 0 && a->term > leader_term)
            leader_term = a->term;
        if ((a->flags & RESPONSE_VOTES) != 0 &&
            log_end_reaches(a->end, result.end))
            result.end = a->end;
    }
    result.conclusive = is_conclusive(p, leader_term == result.term);
    return result;
}

/* ---- polling ------------------------------------------------------------- */

static bool may_poll(const struct replica_poll *p, node_id node)
{
    return node >= 0 && node != p->group->host->options.node &&
           response_of(p, node) == NULL && p->n_polled < POLLED_MAX;
}

static node_id next_node(const struct replica_poll *p)
{
    for (int i = 0; i < p->n_members; i++)
        if (may_poll(p, p->members[i].node) && must_respond(p, &p->members[i]))
            return p->members[i].node;
    return may_poll(p, p->options.extra_node) ? p->options.extra_node : -1;
}

static void poll_next(struct replica_poll *p)
{
    struct group *g = p->group;
    node_id node = next_node(p);
    uint8_t body[CATCHUP_REQUEST_HEAD];

    if (node < 0) {
        struct poll_result result = result_of(p);

        *p->owner = NULL;
        p->options.done(g, &result);
        mem_free(p);
        return;
    }
    p->polled[p->n_polled++] = (struct poll_response){.node = node};
    peer_group_id_write(&g->creation.id, body);
    body[PEER_GROUP_ID_SIZE] = CATCHUP_POLL;
    transport_call(g->host->options.transport, node, RPC_CATCHUP, body,
                   sizeof body, TIMEOUT_MS, &p->call);
}

/* Whether a response has a newer member list than the poll. The longer log
 * wins. For equal logs the shorter list wins, because its sender knows that a
 * removal was committed. */
static bool has_newer_members(const struct replica_poll *p, struct log_end end,
                              int n)
{
    return n > 0 && (p->n_members == 0 || !log_end_reaches(p->longest, end) ||
                     (log_end_reaches(end, p->longest) && n < p->n_members));
}

static void read_response(struct replica_poll *p, const uint8_t *body,
                          size_t size)
{
    struct poll_response *a = &p->polled[p->n_polled - 1];

    if (size < RESPONSE_HEAD || size > RESPONSE_MAX ||
        (size - RESPONSE_HEAD) % RESPONSE_MEMBER != 0 ||
        (p->options.intact_only && (body[32] & RESPONSE_INTACT) == 0))
        return;
    a->replica = le_get64(body);
    a->term = le_get64(body + 8);
    a->end = (struct log_end){le_get64(body + 16), le_get64(body + 24)};
    a->flags = body[32];
    if (!has_newer_members(p, a->end,
                           (int)((size - RESPONSE_HEAD) / RESPONSE_MEMBER)))
        return;
    p->longest = a->end;
    p->n_members = 0;
    for (size_t at = RESPONSE_HEAD; at < size; at += RESPONSE_MEMBER)
        p->members[p->n_members++] = (struct raft_member){
            le_get64(body + at), (node_id)le_get32(body + at + 8),
            body[at + 12] != 0 ? MEMBER_VOTER : MEMBER_LEARNER};
}

static void responded(struct rpc_call *call, enum err status,
                      const uint8_t *body, size_t size)
{
    struct replica_poll *p = call->arg;
    struct group *g = p->group;

    ASSERT(g->life == GROUP_OPEN);
    if (status == ERR_OK)
        read_response(p, body, size);
    poll_next(p);
    group_run(g);
}

void replica_poll_start(struct group *g, const struct poll_options *options,
                        struct replica_poll **poll)
{
    struct replica_poll *p = mem_zalloc(sizeof *p);

    ASSERT(*poll == NULL);
    *poll = p;
    p->group = g;
    p->owner = poll;
    p->options = *options;
    p->call = (struct rpc_call){.cb = responded, .arg = p};
    p->longest = log_end_at(g, group_last(g));
    p->n_members = members_to_poll(g, p->members);
    poll_next(p);
}

void replica_poll_cancel(struct replica_poll **poll)
{
    struct replica_poll *p = *poll;

    if (p == NULL)
        return;
    transport_cancel(p->group->host->options.transport, &p->call);
    mem_free(p);
    *poll = NULL;
}
