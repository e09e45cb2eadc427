/* The metadata group consists of the founding brokers and those that joined,
 * minus those that were removed. Each member derives that list from its own
 * image and passes it to its Raft group, whose leader makes the changes. A
 * removed broker is rejected until its removal is revoked. Its replica then
 * rejoins with the log that it still has. */
#include <stdio.h>

#include "base/assert.h"
#include "config/limits.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/limits.h"
#include "metadata/placement/drain.h"
#include "metadata/metadata_impl.h"
#include "metadata/controller/voters.h"

#define BEHIND_MS 10000
/* The longest time that a voter may be silent before it is replaced. */
#define EXCHANGE_MS 300000

struct candidates {
    struct voter_candidate list[LIMIT_BROKERS];
    int n;
    /* The committed membership of the metadata group. */
    struct group_seat seats[GROUP_MEMBERS_MAX];
    int n_seats;
};

/* Whether a broker should not vote because it is down. A current voter gets
 * time to restart first. Only the leader knows how long a broker has been
 * down. */
static bool is_absent(struct metadata *m, const struct candidates *all,
                      struct group_replica replica)
{
    const struct image_broker *broker = image_broker(m->image, replica.node);
    if (broker != NULL && broker->live) {
        return false;
    }
    for (int i = 0; i < all->n_seats; i++) {
        if (all->seats[i].id == replica.id && all->seats[i].votes) {
            return maintenance_misses(m, replica.node, EXCHANGE_MS);
        }
    }
    return true;
}

static void add(struct candidates *all, struct metadata *m,
                struct group_replica replica, bool joined)
{
    const struct image_broker *broker = image_broker(m->image, replica.node);
    if (image_is_removed(m->image, replica.node) || all->n == LIMIT_BROKERS) {
        return;
    }
    all->list[all->n] = (struct voter_candidate){
        .replica = replica,
        .rack = broker != NULL ? broker->rack : NULL,
        .setting = image_voter_setting(m->image, replica.node),
        .dedicated = is_dedicated_controller(broker),
        .is_new = joined && broker == NULL,
        .drained = image_drain(m->image, replica.node) >= DRAIN_REPLICAS,
        .absent = is_absent(m, all, replica)};
    all->n++;
}

static void find_candidates(struct metadata *m, struct candidates *all)
{
    const struct image_joined *joined;
    log_index index;
    int n = image_all_joined(m->image, &joined);
    all->n = 0;
    all->n_seats = group_seats(m->group, &index, all->seats);
    for (int i = 0; i < m->identity.n_members; i++) {
        node_id node = m->identity.members[i].node;
        if (image_joined(m->image, node) == NULL) {
            /* Skip a founder that is also listed as joined: it has rejoined
             * with a new disk. */
            add(all, m, (struct group_replica){(replica_id)(i + 1), node},
                false);
        }
    }
    for (int i = 0; i < n; i++) {
        add(all, m, (struct group_replica){joined[i].replica, joined[i].node},
            true);
    }
}

/* Whether no broker has joined, left, replaced its disk or been barred from
 * voting. */
static bool is_as_formed(const struct metadata *m, const struct candidates *all)
{
    bool same = all->n == m->identity.n_members;
    for (int i = 0; i < all->n; i++) {
        same = same && all->list[i].replica.id <= LIMIT_SEEDS &&
               !all->list[i].is_new && all->list[i].setting != VOTER_NEVER;
    }
    return same;
}

/* Orders undrained voters, drained voters, then observers. The first in the
 * list is the preferred leader. */
static void put_in_order(const struct candidates *all, struct quorum_wish *w)
{
    for (int turn = 0; turn < 3; turn++) {
        for (int i = 0; i < all->n; i++) {
            const struct voter_candidate *c = &all->list[i];
            if ((!c->chosen ? 2 : c->drained ? 1 : 0) == turn) {
                w->list[w->n++] = c->replica;
            }
        }
    }
}

static bool has_all_votes(const struct metadata *m)
{
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index index;
    int n = group_seats(m->group, &index, seats), n_votes = 0;
    for (int i = 0; i < n; i++) {
        n_votes += seats[i].votes;
    }
    return n == m->identity.n_members && n_votes == n;
}

/* Computes the desired members. False if there is nothing to pass to the Raft
 * group. Both founders of a two-broker cluster vote, so that each has every
 * committed entry. */
static bool find_desired_members(struct metadata *m, struct quorum_wish *w)
{
    struct candidates all;
    if (m->group == NULL) {
        return false;
    }
    ASSERT(m->identity.n_members > 0);
    find_candidates(m, &all);
    bool as_formed = is_as_formed(m, &all);
    bool all_vote =
        as_formed && (all.n == 2 || image_level(m->image) < LEVEL_MEMBERS);
    w->n = 0;
    w->n_voters = all_vote ? all.n : voters_count(all.list, all.n);
    if (all.n < w->n_voters || (as_formed && w->n_voters == all.n &&
                                m->quorum.told.n == 0 && has_all_votes(m))) {
        return false;
    }
    voters_choose(all.list, all.n, w->n_voters);
    put_in_order(&all, w);
    return true;
}

static void set_desired_members(struct metadata *m, const struct quorum_wish *w)
{
    m->quorum.told = *w;
    enum err e = group_want(m->group, w->list, w->n, w->n_voters);
    ASSERT(e == ERR_OK);
}

void quorum_follow_soon(struct metadata *m)
{
    m->quorum.wanted = true;
    metadata_turn_later(m);
}

void quorum_check(const struct metadata *m)
{
    ASSERT(IMPLIES(m->quorum.wanted, m->turn_queued));
}

void quorum_run(struct metadata *m)
{
    if (!m->quorum.wanted) {
        return;
    }
    m->quorum.wanted = false;
    struct quorum_wish w = {.n = 0};
    if (find_desired_members(m, &w)) {
        set_desired_members(m, &w);
    }
}

void quorum_review(struct metadata *m)
{
    const struct quorum_wish *told = &m->quorum.told;
    struct quorum_wish w = {.n = 0};
    if (!find_desired_members(m, &w)) {
        return;
    }
    bool same = w.n == told->n && w.n_voters == told->n_voters;
    for (int i = 0; i < w.n && same; i++) {
        same = w.list[i].id == told->list[i].id;
    }
    if (!same) {
        set_desired_members(m, &w);
    }
}

bool metadata_knows_replica(const struct metadata *m, replica_id replica,
                            node_id node)
{
    const struct image_joined *joined = image_joined(m->image, node);
    if (image_version(m->image).v == 0 || m->role.leader < 0 ||
        m->quorum.behind) {
        /* Accept any replica: the local metadata may be too old to list the
         * current leader. */
        return true;
    }
    return joined != NULL ? joined->replica == replica
                          : (replica >= 1 &&
                             replica <= (replica_id)m->identity.n_members &&
                             m->identity.members[replica - 1].node == node);
}

/* After a long time without a controller, our image may be stale. A broker that
 * it shows as removed, or with another disk, may be a member again or even the
 * controller. Once a controller responds, all peers are checked again. */
void quorum_check_behind(struct metadata *m)
{
    uint64_t heard = heartbeat_last_contact_ms(&m->heartbeat);
    bool was_behind = m->quorum.behind;
    m->quorum.behind = env_now_ms(m->env) - heard >= BEHIND_MS;
    if (was_behind && !m->quorum.behind) {
        transport_judge_anew(m->options.transport);
    }
}

bool quorum_rejects(const struct metadata *m, node_id node, char *why,
                    size_t why_size)
{
    if (!image_is_removed(m->image, node) || node == m->role.leader) {
        return false;
    }
    snprintf(why, why_size,
             "broker %d was removed from the cluster: run `flotilla node "
             "undrain %d` to let it rejoin",
             node, node);
    return true;
}

/* ---- DescribeQuorum ------------------------------------------------------ */
static void fill_voter(struct metadata *m,
                       const struct group_replica_state *state,
                       struct metadata_voter *out)
{
    int64_t wall = env_wall_ms(m->env);
    const struct image_broker *broker = image_broker(m->image, state->node);
    bool self = state->node == m->options.node;
    uint64_t silent_ms = sessions_silent_ms(m, state->node);
    out->node = state->node;
    if (broker != NULL) {
        out->directory = broker->directory;
    }
    out->end = self ? group_last_index(m->group) : state->match;
    out->heard_ms = self ? wall : wall - (int64_t)silent_ms;
    if (!self && broker != NULL && !broker->live) {
        out->heard_ms = -1; /* a fenced broker's last contact is unknown */
    }
    out->caught_up_ms = self || state->caught_up ? out->heard_ms : -1;
}

static bool votes(const struct group_seat *seats, int n, replica_id id)
{
    for (int i = 0; i < n; i++) {
        if (seats[i].id == id) {
            return seats[i].votes;
        }
    }
    return false;
}

void quorum_describe(struct metadata *m, bool observers,
                     struct metadata_quorum *out)
{
    struct group_replica_state states[GROUP_MEMBERS_MAX];
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index index;
    int n = group_replicas(m->group, states);
    int n_seats = group_seats(m->group, &index, seats);
    out->leader = m->options.node;
    out->epoch = (int32_t)m->role.term.v;
    out->committed = group_commit_index(m->group);
    for (int i = 0; i < n; i++) {
        if (votes(seats, n_seats, states[i].id)) {
            fill_voter(m, &states[i], &out->voters[out->n_voters++]);
        }
    }
    for (int i = 0; i < n && observers; i++) {
        if (!votes(seats, n_seats, states[i].id)) {
            fill_voter(m, &states[i],
                       &out->voters[out->n_voters + out->n_observers++]);
        }
    }
}
