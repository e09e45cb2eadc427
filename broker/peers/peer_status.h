/* How things stand in the cluster, as brokers tell each other: whom each can
 * reach, and which replicas of the partitions it leads are not in sync. Every
 * broker asks every other a few times a second (RPC_STANDING); one of an older
 * release refuses, and then the metadata's word counts for what it leads.
 *
 * From the words of all comes a view: the same for every shard, replaced as a
 * whole, never changed.
 *
 * Bytes, in network order. Request: u8 format 1, u64 version known (0: none).
 * Answer: u8 format 1, u64 version; nothing more follows when that is known.
 * u32 n, n times i32: brokers it reaches. u32 n, n times i32: brokers that lag
 * in partitions which are not named, for they are too many. u32 n, n times: 16
 * topic id, i32 partition, u8 n, n times i32 brokers. u8: 1, its disk is full.
 * Which older releases leave out (copy_rate.h): u8 1, its producers wait; u8 1,
 * it has some. Later versions may append to both. */
#ifndef BROKER_PEERS_PEER_STATUS_H
#define BROKER_PEERS_PEER_STATUS_H

#include <stdatomic.h>

#include "base/buffer.h"
#include "raft/group.h"

/* Replicas of a partition that are not in sync. A broker names itself
 * alone where its replica is offline (shard_disks.h). */
struct standing_lag {
    struct partition_id id;
    int32_t n;
    node_id nodes[GROUP_REPLICAS_MAX];
    bool offline; /* in a view: that is what it means */
};

struct standing_nodes {
    int n;
    node_id *nodes;
};

/* What one broker says. */
struct standing_word {
    uint64_t version;
    struct standing_nodes reaches;
    struct standing_nodes vague; /* lag in some that are not in `lags` */
    int n_lags;                  /* at most LIMIT_STANDING_LAGS */
    struct standing_lag *lags;
    bool full; /* its disk: it takes no records of clients */
    bool slow; /* its producers wait longer than before replicas moved */
    bool busy; /* it has producers */
};
void standing_word_free(struct standing_word *word); /* what it points to */
void standing_nodes_add(struct standing_nodes *nodes, node_id node);
bool standing_nodes_have(const struct standing_nodes *nodes, node_id node);
/* Beyond the limit only the brokers are noted. */
void standing_word_add(struct standing_word *word,
                       const struct partition_id *id, const node_id *nodes,
                       int n);
void standing_word_encode(const struct standing_word *word, struct buffer *out);
/* ERR_INVALID: it makes no sense, *out is empty. */
MUST_USE enum err standing_word_decode(const uint8_t *in, size_t size,
                                       struct standing_word *out);

/* A broker as this one sees it. */
struct standing_broker {
    node_id node;
    bool reached;                     /* by this broker */
    bool silent;                      /* an older release: gives no word */
    const struct standing_word *word; /* NULL: none yet, since it came up */
};

struct standing_view;
/* `brokers`: all that are registered, this one among them. */
struct standing_view *standing_view_new(const struct standing_broker *brokers,
                                        int n);
struct standing_view *standing_view_ref(struct standing_view *view);
void standing_view_unref(struct standing_view *view); /* NULL is fine */
/* A majority of the brokers, this one among them, cannot reach it, and nobody
 * can: it is gone, though its session may not be over yet. */
bool standing_is_gone(const struct standing_view *view, node_id node);
/* This broker has a connection to it, or is it. */
bool standing_is_reached(const struct standing_view *view, node_id node);
/* Is the replica on `node` in sync, by what the leader says? */
bool standing_is_in_sync(const struct standing_view *view,
                         const struct partition_id *id, node_id leader,
                         node_id node);

/* It said that its replica is in a directory that cannot be used. */
bool standing_is_offline(const struct standing_view *view,
                         const struct partition_id *id, node_id node);
/* It said that its disk is full. */
bool standing_is_full(const struct standing_view *view, node_id node);
bool standing_any_full(const struct standing_view *view);
bool standing_any_slow(const struct standing_view *view);
bool standing_any_busy(const struct standing_view *view);

/* ---- the broker's own ---------------------------------------------------- */
struct broker;
struct broker_shard;
/* On the shard's thread: it begins to tell the first shard of its partitions,
 * and that one to ask the others. */
void standing_start(struct broker_shard *s);
void standing_stop(struct broker_shard *s);
void standing_free(struct broker_shard *s);
/* On the first shard: those that the metadata name are asked now, not at the
 * next tick. */
void standing_meet(struct broker *b);
/* On the first shard: a broker came, or is gone. */
void standing_peer_changed(struct broker *b, node_id node, bool up);

#endif
