/* When a replica campaigns. libraft runs the election, and this module
 * chooses its timeout: staggered by replica order, and short after a broker
 * starts, fails or returns. Timeouts affect only availability, never safety.
 *
 * Invariant: `leader_term` is at most the current term, and equals it on a
 * leader. Runs on the shard's thread. */
#ifndef RAFT_GROUP_ELECTION_H
#define RAFT_GROUP_ELECTION_H

#include "raft/group.h"

/* For this long after its election, a leader sends a heartbeat at every tick to
 * the replicas that have not responded. */
#define GROUP_GREET_MS 3000

struct group_election {
    /* The term and time of the last election that this replica won. */
    uint64_t leader_term, leader_since_ms;
    uint64_t urgent_until_ms; /* election timeouts are short until this time */
    unsigned n_candidacies;   /* terms begun while the timeouts are short */
    unsigned timeout_ms;      /* passed to libraft before each tick */
};

/* The host's election history since the broker started. */
struct host_election {
    uint32_t n_opened; /* Raft groups found on disk */
    /* An election was needed, so replicas no longer wait to hear from an
     * existing leader. */
    bool elects;
};

static inline unsigned election_timeout_ms(
    const struct group_election *election)
{
    return election->timeout_ms;
}

/* Whether election_on_elected was called in this term. */
static inline bool election_was_won(const struct group_election *election,
                                    uint64_t term)
{
    return election->leader_term == term;
}

static inline uint64_t election_leader_since_ms(
    const struct group_election *election)
{
    return election->leader_since_ms;
}

/* Picks a new random election timeout. Call when libraft restarts its election
 * timer. */
void election_draw_timeout(struct group *group);
/* Called when this replica has become leader. */
void election_on_elected(struct group *group);
/* Makes the leader a follower in the same term, which needs no disk write. The
 * caller must call group_run. */
void election_step_down(struct group *group);
/* These functions schedule the first election: for a Raft group that was found
 * on disk, and for all open Raft groups when raft_host_hold ends. */
void election_on_open(struct group *group);
void election_on_release(struct raft_host *host);
/* Without a leader, campaigns after `ms` (and a little more for replicas that
 * are less preferred), and again soon when that fails. */
void group_campaign_in(struct group *group, uint64_t ms);
/* Called after an append. Restores a follower's full election timeout. libraft
 * would keep a shortened timeout, and mistake an idle leader for dead. */
void group_has_leader(struct group *group);
/* Called when the leader's broker goes down. The replicas campaign soon, in
 * order of preference. */
void group_leader_gone(struct group *group);
/* Called when a broker is reachable again. The replica campaigns soon if it
 * lacked that broker's vote. */
void group_peer_back(struct group *group, node_id node);
/* Called when another broker campaigns in a Raft group with no known leader. */
void raft_host_elects(struct raft_host *host);
void election_check_invariants(const struct group *group);

#endif
