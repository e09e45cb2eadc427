/* Two processes with one identity: a copied data directory or a cloned machine.
 *
 * A hello from a new process looks the same after a restart and after a copy.
 * The difference is whether the previous process still runs, so the hello stays
 * unanswered until that process has either answered a ping or lost its
 * connections. */
#include "raft/limits.h"
#include "raft/peer/transport_impl.h"

#include <stdio.h>

/* This prefix is part of the peer protocol: a rejected broker matches on it. */
#define DUPLICATE "duplicate broker: "

void duplicate_rejection(node_id node, char *why, size_t why_size)
{
    snprintf(why, why_size,
             DUPLICATE
             "another process is running as broker %d with the same data "
             "directory id",
             node);
}

bool is_duplicate_rejection(const char *why)
{
    return strncmp(why, DUPLICATE, strlen(DUPLICATE)) == 0;
}

/* Whether the hello's incarnation can be compared with that of the peer's shard
 * `shard`. Before LEVEL_HISTORY, each shard had its own incarnation. */
static bool is_comparable(const struct peer_hello *hello, uint32_t shard)
{
    return hello->levels.newest >= LEVEL_HISTORY || hello->shard == shard;
}

static bool has_other_incoming(const struct peer *peer,
                               const struct peer_hello *hello)
{
    const struct transport *t = peer->t;
    uint64_t now = env_now_ms(t->env);
    for (const struct incoming *in = t->incoming; in != NULL; in = in->hh.next)
        if (in->peer == peer && is_comparable(hello, in->shard) &&
            in->incarnation != hello->incarnation &&
            now - peer_conn_heard_ms(in->conn) < t->options.silence_ms)
            return true;
    return false;
}

enum claim claim_judge(const struct transport *t,
                       const struct peer_hello *hello, uint64_t arrived_ns)
{
    const struct peer *peer = peer_find(t, hello->node);
    if (peer == NULL || !uuid_equal(&peer->directory, &hello->directory))
        /* The transport's owner decides about a peer with another data
         * directory. */
        return CLAIM_FREE;
    const struct link *link = &peer->links[LANE_MAIN];
    if (link->state != LINK_UP ||
        !is_comparable(hello, t->options.shard % hello->n_shards))
        return has_other_incoming(peer, hello) ? CLAIM_CONTESTED : CLAIM_FREE;
    if (link->incarnation == hello->incarnation)
        return CLAIM_FREE;
    return link->alive_ns >= arrived_ns ? CLAIM_DUPLICATE : CLAIM_CONTESTED;
}

void transport_probe(struct transport *transport, const char *address)
{
    if (transport->n_peers < LIMIT_PEERS)
        peer_new(transport, -1, address)->probe = true;
}

bool transport_has_tried_all(const struct transport *transport)
{
    const struct peer *peer;
    DL_FOREACH(transport->peers, peer)
    {
        if (!peer->absent && peer->links[LANE_MAIN].state != LINK_UP)
            return false;
    }
    return true;
}

const char *transport_duplicate_witness(const struct transport *transport)
{
    return transport->duplicate_witness;
}
