/* A Raft group's members: the newest configuration in its log, committed or
 * not. It defines the peers, the order of preferred leaders, and the voters.
 *
 * A configuration is an entry in libraft's encoding, in which a server's
 * address is "REPLICA@NODE". Entry 1 of a topic's initial replicas is derived
 * from their creation record, and has only "REPLICA"; the record has the nodes.
 * A replica that joins later starts with an empty list (MEMBERS_NOBODY), so it
 * neither votes nor campaigns until its leader's entries or state make it a
 * voter. Runs on the shard's thread. */
#ifndef RAFT_MEMBERSHIP_MEMBERS_H
#define RAFT_MEMBERSHIP_MEMBERS_H

#include "raft/group.h"

struct group;
struct raft_configuration;

enum member_role { /* the values match libraft's */
                   MEMBER_LEARNER = 0,
                   MEMBER_VOTER = 1,
                   MEMBER_SPARE = 2
};

struct raft_member {
    replica_id id;
    node_id node; /* -1: only the leader knows the member's broker */
    enum member_role role;
};

#define GROUP_GUESTS_MAX 4

struct raft_members {
    uint64_t index, term;     /* of the configuration entry */
    struct raft_member *list; /* the most preferred leader first */
    int n;
    /* Guests are replicas that send us messages but are not in `list` yet,
     * because they joined while this replica was down. A new guest replaces the
     * oldest. */
    unsigned next_guest;
    struct group_replica guests[GROUP_GUESTS_MAX];
};

/* Encodes log entry 1, the configuration with the replicas in `creation`, which
 * may have none. The caller frees the result. */
uint8_t *members_genesis(const struct group_creation *creation, uint32_t *size);
/* Encodes a configuration whose only member is the voter `self`. The caller
 * frees the result. */
uint8_t *members_alone(const struct raft_member *self, uint32_t *size);
/* Reads a configuration strictly; false when malformed. The result is closed by
 * raft_configuration_close. */
bool members_decode(const uint8_t *data, size_t size,
                    struct raft_configuration *out);
/* Decodes the members of a configuration in the log, and returns their
 * number. */
struct group_config;
int members_read(const struct group *group, const struct group_config *config,
                 struct raft_member out[GROUP_MEMBERS_MAX]);
/* Encodes a configuration for libraft with every node id filled in, so that
 * later configurations inherit the ids. The caller frees the result. */
uint8_t *members_for_core(const struct group *group, const uint8_t *data,
                          uint32_t *size);
/* Builds a libraft configuration from a list. Free `out` with
 * raft_configuration_close. */
void members_configuration(const struct raft_member *list, int n,
                           struct raft_configuration *out);
/* Whether this is the empty configuration of a joining replica. */
bool members_is_nobody(const uint8_t *data, size_t size);

/* Reloads the newest configuration if it has changed, and rebuilds the peers.
 * Peers that remain keep their state. */
void members_follow(struct group *group);
void members_free(struct group *group);
/* members_are_in_core compares the member list with libraft's, ignoring the
 * role of replica `any_role` (0: none). members_to_core copies the list to
 * libraft if the two differ; call it only on a follower. */
bool members_are_in_core(const struct group *group, replica_id any_role);
void members_to_core(struct group *group);
/* Resets a peer's state when this replica becomes leader. */
struct group_peer;
void members_peer_init(const struct group *group, struct group_peer *peer);
/* The replica's position in the order of preferred leaders, or members.n for a
 * non-member. */
int members_rank(const struct group *group, replica_id id);
const struct raft_member *members_find(const struct group *group,
                                       replica_id id);
/* The broker of a member or a guest, or -1. */
node_id group_node_of(const struct group *group, replica_id id);
/* Records a replica's broker, from the metadata, if our list lacks the replica
 * or its node id. */
void members_learn(struct group *group, replica_id id, node_id node);
/* Is this replica the only one that votes? */
bool members_only_self_votes(const struct group *group);
/* Whether no other replica can supply missing entries. False for a joining
 * replica, whose list is empty but which has a leader. */
bool members_is_alone(const struct group *group);

#endif
