/* The hello that opens a peer connection: building it, and deciding whether to
 * accept a peer's hello. */
#include "raft/peer/transport_impl.h"

#include <stdio.h>

void hello_of_self(const struct transport *t, enum peer_lane lane,
                   struct peer_hello *out)
{
    *out = (struct peer_hello){
        .version = PEER_VERSION,
        .lane = lane,
        .accepted = true,
        .shard = t->options.shard,
        .n_shards = t->options.n_shards,
        .node = t->options.node,
        .cluster = t->cluster,
        .directory = t->options.directory,
        .incarnation = t->incarnation,
        .levels = t->levels,
        .is_controller = t->options.security.is_controller,
    };
    snprintf(out->address, sizeof out->address, "%s", t->address);
}

void hello_for_peer(const struct peer *peer, enum peer_lane lane,
                    struct peer_hello *out)
{
    hello_of_self(peer->t, lane, out);
    out->seen_incarnation = peer->seen.incarnation;
    out->seen_progress = peer->seen.progress;
}

void hello_send(struct peer_conn *conn, enum peer_kind kind,
                const struct peer_hello *hello)
{
    uint8_t body[PEER_HELLO_MAX];
    struct transport_piece piece = {.data = body,
                                    .size = peer_hello_write(hello, body)};
    peer_conn_send(conn, kind, 0, hello->is_controller, &piece, 1);
}

bool hello_is_self(const struct transport *t, const struct peer_hello *hello)
{
    return hello->node == t->options.node &&
           uuid_equal(&hello->directory, &t->options.directory);
}

bool clusters_differ(const struct transport *t, const struct peer_hello *hello)
{
    return !uuid_is_zero(&hello->cluster) && !uuid_is_zero(&t->cluster) &&
           !uuid_equal(&hello->cluster, &t->cluster);
}

void level_rejection(const struct transport *t, node_id node,
                     struct levels theirs, char *why, size_t why_size)
{
    snprintf(why, why_size,
             "the cluster is at feature level %u, but broker %d supports only "
             "levels %u to %u; upgrade that broker",
             t->level, node, theirs.oldest, theirs.newest);
}

enum err hello_judge(const struct transport *t, const struct peer_hello *hello,
                     node_id expected, char *why, size_t why_size)
{
    if (hello->version != PEER_VERSION) {
        snprintf(why, why_size,
                 "broker %d uses version %u of the peer protocol, but broker "
                 "%d uses version %d",
                 hello->node, hello->version, t->options.node, PEER_VERSION);
        return ERR_UNSUPPORTED;
    }
    if (clusters_differ(t, hello)) {
        char theirs[UUID_TEXT_SIZE], ours[UUID_TEXT_SIZE];
        uuid_format(&hello->cluster, theirs);
        uuid_format(&t->cluster, ours);
        snprintf(why, why_size,
                 "broker %d belongs to cluster %s, but broker %d belongs to "
                 "cluster %s",
                 hello->node, theirs, t->options.node, ours);
        return ERR_REFUSED;
    }
    if (!levels_include(hello->levels, t->level)) {
        level_rejection(t, hello->node, hello->levels, why, why_size);
        return ERR_REFUSED;
    }
    if (expected >= 0 && hello->node != expected) {
        snprintf(why, why_size,
                 "broker %d responded at the address of broker %d", hello->node,
                 expected);
        return ERR_REFUSED;
    }
    if (hello_is_self(t, hello) && hello->incarnation == t->incarnation)
        return ERR_OK;
    if (hello_is_self(t, hello)) {
        duplicate_rejection(hello->node, why, why_size);
        return ERR_REFUSED;
    }
    if (hello->node == t->options.node) {
        snprintf(why, why_size,
                 "another broker with node.id %d is running with another data "
                 "directory: give each broker its own node.id",
                 hello->node);
        return ERR_REFUSED;
    }
    if (t->ops == NULL || t->ops->admit == NULL)
        return ERR_OK;
    snprintf(why, why_size, "broker %d is not allowed to join the cluster",
             hello->node);
    return t->ops->admit(t->arg, &hello->cluster, hello->node,
                         &hello->directory, why, why_size);
}
