/* A FIFO queue of copied Raft messages. It holds incoming messages that a
 * guard delays, and outgoing messages that wait for a durable vote. `count`
 * and `bytes` are the totals of the list, and the queue's owner limits them.
 * Runs on the shard's thread. */
#ifndef RAFT_CORE_KEPT_QUEUE_H
#define RAFT_CORE_KEPT_QUEUE_H

#include "raft/group.h"

/* A message kept: one that may not reach the core yet (guards), or one that
 * may not leave before the term and vote it depends on are durable. */
struct kept_message {
    struct kept_message *next;
    node_id node;
    size_t size;
    uint8_t body[];
};

struct kept_queue {
    struct kept_message *head, *tail;
    uint32_t count;
    size_t bytes;
};

/* Adds a message to the end; the queue owns it. */
void kept_link(struct kept_queue *queue, struct kept_message *kept);
/* Adds a copy of a body. */
void kept_push(struct kept_queue *queue, node_id node, const uint8_t *body,
               size_t size);
struct kept_message *kept_pop(struct kept_queue *queue);
void kept_clear(struct kept_queue *queue);
void kept_check_invariants(const struct kept_queue *queue);

#endif
