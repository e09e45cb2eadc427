#include "raft/host/early_messages.h"

#include <string.h>

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/limits.h"

/* A message for a Raft group that this broker has not created yet. A broker
 * that learned of the group earlier may already be campaigning. */
struct early_message {
    struct early_message *next;
    struct partition_id group;
    node_id node;
    uint64_t since_ms;
    size_t size;
    uint8_t body[];
};

static void early_drop_oldest(struct raft_host *host)
{
    struct early_message *oldest = host->early.oldest;

    host->early.oldest = oldest->next;
    host->early.count--;
    mem_free(oldest);
}

void early_keep(struct raft_host *host, node_id from,
                const struct partition_id *id, const uint8_t *body, size_t size)
{
    uint64_t now = env_now_ms(host->env);
    struct early_message **at = &host->early.oldest;
    struct early_message *m;

    while (host->early.oldest != NULL &&
           now - host->early.oldest->since_ms > LIMIT_RAFT_EARLY_MS)
        early_drop_oldest(host);
    if (size > LIMIT_RAFT_EARLY_BYTES || host->early.count == LIMIT_RAFT_EARLY)
        return;
    m = mem_zalloc(sizeof *m + size);
    m->group = *id;
    m->node = from;
    m->since_ms = now;
    m->size = size;
    memcpy(m->body, body, size);
    while (*at != NULL)
        at = &(*at)->next;
    *at = m;
    host->early.count++;
}

void early_deliver(struct raft_host *host, struct group *g)
{
    struct early_message **at = &host->early.oldest;

    while (*at != NULL) {
        struct early_message *m = *at;

        if (!partition_id_equal(&m->group, &g->creation.id)) {
            at = &m->next;
            continue;
        }
        *at = m->next;
        host->early.count--;
        if (env_now_ms(host->env) - m->since_ms <= LIMIT_RAFT_EARLY_MS)
            group_receive(g, m->node, m->body, m->size);
        mem_free(m);
    }
}

void early_replay(struct raft_host *host)
{
    struct early_message *kept = host->early.oldest;

    host->early.oldest = NULL;
    host->early.count = 0;
    while (kept != NULL) {
        struct early_message *m = kept;

        kept = m->next;
        raft_host_receive(host, m->node, &m->group, m->body, m->size);
        mem_free(m);
    }
}

void early_free(struct raft_host *host)
{
    while (host->early.oldest != NULL)
        early_drop_oldest(host);
}

void early_check_invariants(const struct raft_host *host)
{
    ASSERT((host->early.oldest == NULL) == (host->early.count == 0));
}
