/* The surviving replica receives an entry as if from the leader of a later
 * term: a configuration in which it is the only voter, even if it was a
 * learner. It then elects itself and commits its log. Other replicas are
 * added by ordinary membership changes. */
#include "raft/membership/force_recover.h"
#include "raft/group/group_impl.h"

#include <string.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "raft/core/guard.h"
#include "raft/recovery/rollback.h"
#include "raft/recovery/unusable.h"

#define MORE_MS 10000

void force_recover_note(struct group *g, node_id from, const struct message *m)
{
    uint64_t last = group_last(g), term = group_term_at(g, last);

    if (m->type == MESSAGE_VOTE && g->raft.state != RAFT_LEADER &&
        (m->last_term > term ||
         (m->last_term == term && m->last_index > last))) {
        g->force_recover.longer_node = from;
        g->force_recover.longer_ms = group_now(g);
    }
}

node_id group_better_survivor(const struct group *g)
{
    return g->force_recover.longer_ms != 0 &&
                   group_now(g) - g->force_recover.longer_ms < MORE_MS
               ? g->force_recover.longer_node
               : -1;
}

raft_term_t group_stored_term(const struct group *g)
{
    return (raft_term_t){g->term};
}

int group_electors(const struct group *g,
                   struct group_replica out[GROUP_MEMBERS_MAX])
{
    const struct raft_member *self = members_find(g, g->creation.self);
    int n = 0;

    if (self == NULL || self->role != MEMBER_VOTER)
        return 0;
    for (int i = 0; i < g->members.n; i++) {
        const struct raft_member *m = &g->members.list[i];

        if (m->role == MEMBER_VOTER)
            out[n++] = (struct group_replica){m->id, m->node};
    }
    return n;
}

static replica_id any_other(const struct group *g)
{
    for (int i = 0; i < g->members.n; i++)
        if (g->members.list[i].id != g->creation.self &&
            g->members.list[i].node >= 0)
            return g->members.list[i].id;
    return 0;
}

enum err group_force_recover(struct group *g, raft_term_t term)
{
    const struct raft_member *member = members_find(g, g->creation.self);
    struct raft_member self = {.role = MEMBER_VOTER};
    replica_id other = any_other(g);
    uint8_t *body, *config;
    uint32_t config_size;
    size_t size;
    struct message m = {.type = MESSAGE_APPEND,
                        .from = other,
                        .to = g->creation.self,
                        .term = term.v,
                        .prev_index = group_last(g),
                        .prev_term = group_term_at(g, group_last(g)),
                        .commit = group_commit_index(g).v,
                        .n_entries = 1};
    struct message_entry e = {.term = term.v, .type = ENTRY_CONFIG};

    /* Reject the recovery of a metadata log that has lost everything, because
     * all topics would be dropped. */
    if (partition_id_equal(&g->creation.id, &GROUP_METADATA) &&
        !group_log_is_intact(g) &&
        (!proof_files_are_usable(&g->proof) || group_last(g) == 1))
        return ERR_LOST;
    if (g->life != GROUP_OPEN || member == NULL)
        return ERR_NOT_READY;
    self.id = member->id;
    self.node = member->node;
    /* The term alone proves nothing: a crash can lose the entry after it. */
    if (g->raft.current_term > term.v || m.prev_term >= term.v || other == 0)
        return ERR_OK; /* recovery is already done, or is not needed */
    if (g->host->level_saved < LEVEL_MEMBERS) {
        /* Save this feature level, even if the cluster never reached it, to
         * prevent a downgrade to a release that cannot read the log. */
        raft_host_set_level(g->host, LEVEL_MEMBERS);
        return ERR_NOT_READY;
    }
    if (!group_log_is_intact(g) && !group_accept_loss(g))
        return ERR_NOT_READY;
    rollback_clear(g); /* the operator accepts the loss */
    config = members_alone(&self, &config_size);
    e.payload = config;
    e.size = config_size;
    e.crc = crc32c(0, config, config_size);
    body = mem_alloc(MESSAGE_HEAD_MAX + MESSAGE_ENTRY_SIZE + config_size);
    size = message_encode(&m, body);
    message_encode_entry(&e, body + size);
    size += MESSAGE_ENTRY_SIZE;
    memcpy(body + size, config, config_size);
    group_receive(g, group_node_of(g, other), body, size + config_size);
    mem_free(body);
    mem_free(config);
    return ERR_OK;
}
