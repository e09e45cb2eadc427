/* Tracks how far each broker has written its WALs. Every Raft message carries
 * the sender's position, so a broker that counts an acknowledgement also knows
 * a position that includes the acknowledged entry. */
#include "raft/peer/transport_impl.h"

uint64_t progress_own(const struct transport *t)
{
    return t->options.progress != NULL ? atomic_load(t->options.progress) : 0;
}

void transport_advance(struct transport *transport, uint64_t by)
{
    if (transport != NULL && transport->options.progress != NULL)
        atomic_fetch_add(transport->options.progress, by);
}

uint64_t transport_incarnation(const struct transport *transport)
{
    return transport->incarnation;
}

void progress_note(struct incoming *in, uint64_t progress)
{
    struct peer *peer = in->peer;
    if (security_is_anonymous(in->t, in->metadata_only))
        return;
    if (peer->seen.incarnation == in->incarnation &&
        peer->seen.progress >= progress)
        return;
    if (peer->seen.incarnation != in->incarnation)
        progress_send(peer);
    peer->seen.incarnation = in->incarnation;
    peer->seen.progress = progress;
    peer->seen.untold = true;
}

void progress_send(struct peer *peer)
{
    const struct transport *t = peer->t;
    if (peer->seen.untold && t->ops != NULL && t->ops->peer_advanced != NULL)
        t->ops->peer_advanced(t->arg, peer->node, peer->seen.incarnation,
                              peer->seen.progress);
    peer->seen.untold = false;
}

/* Ends this process if a peer has seen a later WAL position from it than the
 * current position. The process was then resumed from a memory snapshot, and
 * may believe that it still leads. After a restart, the directory is handled as
 * an ordinary rollback. */
static void check_seen(const struct transport *transport, node_id by,
                       uint64_t incarnation, uint64_t progress)
{
    if (incarnation == transport->incarnation &&
        progress > progress_own(transport))
        env_fatal(transport->env,
                  "broker %d has seen this process write more data than it now "
                  "holds, so it was resumed from a memory snapshot. Restart "
                  "this broker; it then catches up from the other brokers",
                  by);
}

void progress_check_hello(const struct transport *t,
                          const struct peer_hello *hello, bool metadata_only)
{
    if (!security_is_anonymous(t, metadata_only))
        check_seen(t, hello->node, hello->seen_incarnation,
                   hello->seen_progress);
}

void transport_check_seen(const struct transport *transport, node_id by,
                          uint64_t incarnation, uint64_t progress)
{
    const struct peer *peer = peer_find(transport, by);
    for (int i = 0; peer != NULL && i < LANE_COUNT; i++)
        if (security_is_anonymous(transport, peer->links[i].metadata_only))
            return;
    check_seen(transport, by, incarnation, progress);
}
