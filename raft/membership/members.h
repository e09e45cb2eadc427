/* Who belongs to a group: the newest configuration in its log, whether
 * committed or not, as one list. Peers, the order in which replicas are
 * preferred as leaders, and who counts for a majority all come from it.
 *
 * A configuration is an entry in libraft's own encoding; the address of a
 * server is "REPLICA@NODE". Entry 1 of a topic's first replicas is made from
 * their creation record and has "REPLICA" alone: the record tells the nodes. A
 * replica that joins later begins with nobody in its list (MEMBERS_NOBODY), so
 * it neither votes nor campaigns until its leader's entries or state say that
 * it may. Runs on the shard's thread. */
#ifndef RAFT_MEMBERSHIP_MEMBERS_H
#define RAFT_MEMBERSHIP_MEMBERS_H

#include "raft/group.h"

struct group;
struct raft_configuration;

enum member_role { /* libraft's numbers */
                   MEMBER_LEARNER = 0,
                   MEMBER_VOTER = 1,
                   MEMBER_SPARE = 2
};

struct raft_member {
    replica_id id;
    node_id node; /* -1: only its leader knows */
    enum member_role role;
};

#define GROUP_GUESTS_MAX 4

struct raft_members {
    uint64_t index, term;     /* of the entry that says so */
    struct raft_member *list; /* the most preferred leader first */
    int n;
    /* Senders that joined while this replica was down, and are not in its list
     * yet. A new one replaces the oldest. */
    unsigned next_guest;
    struct group_replica guests[GROUP_GUESTS_MAX];
};

/* Entry 1 of a group that begins with these replicas, or with none. The caller
 * frees it. */
uint8_t *members_genesis(const struct group_creation *creation, uint32_t *size);
/* A configuration of this voter alone. The caller frees it. */
uint8_t *members_alone(const struct raft_member *self, uint32_t *size);
/* Reads a configuration strictly; false when malformed. The result is closed by
 * raft_configuration_close. */
bool members_decode(const uint8_t *data, size_t size,
                    struct raft_configuration *out);
/* The members that a configuration of this group's log names; how many. */
struct group_config;
int members_read(const struct group *group, const struct group_config *config,
                 struct raft_member out[GROUP_MEMBERS_MAX]);
/* A configuration of this group's log as the core gets it: with the nodes of
 * all, so that those it logs later have them. The caller frees it. */
uint8_t *members_for_core(const struct group *group, const uint8_t *data,
                          uint32_t *size);
/* The same as libraft has it; closed by raft_configuration_close. */
void members_configuration(const struct raft_member *list, int n,
                           struct raft_configuration *out);
/* Is this the list of a replica that has heard of nobody yet? */
bool members_is_nobody(const uint8_t *data, size_t size);

/* The log's newest configuration may be another one: reads it, and makes the
 * group's peers anew, keeping what is known of those that stay. */
void members_follow(struct group *group);
void members_free(struct group *group);
/* Has the core the same list? Where it has not, it gets this one, unless the
 * group leads or campaigns. The role of `any_role` (or 0) is not compared. */
bool members_are_in_core(const struct group *group, replica_id any_role);
void members_to_core(struct group *group);
/* What is known of another replica when this one begins to lead. */
struct group_peer;
void members_peer_init(const struct group *group, struct group_peer *peer);
/* Position in the order of preference; members.n when it is none. */
int members_rank(const struct group *group, replica_id id);
const struct raft_member *members_find(const struct group *group,
                                       replica_id id);
/* Where a member or a guest is; -1: it is neither. */
node_id group_node_of(const struct group *group, replica_id id);
/* The metadata says where a replica is that our list does not know, or whose
 * node it does not know. */
void members_learn(struct group *group, replica_id id, node_id node);
/* Is this replica the only one that votes? */
bool members_only_self_votes(const struct group *group);
/* Can no other replica give it what it lacks? (One that joins has heard of
 * nobody yet, but somebody knows of it.) */
bool members_is_alone(const struct group *group);

#endif
