/* A FIFO queue of copied Raft messages. It holds incoming messages that a
 * guard delays, and outgoing messages that wait for a durable vote. `count`
 * and `bytes` are the totals of the list, and the queue's owner limits them.
 * Runs on the shard's thread. */
#ifndef RAFT_CORE_MESSAGE_QUEUE_H
#define RAFT_CORE_MESSAGE_QUEUE_H

#include "raft/group.h"

/* A delayed message: an incoming one that a guard keeps from libraft, or an
 * outgoing one that waits for its term and vote to be durable. */
struct queued_message {
    struct queued_message *next;
    node_id node;
    size_t size;
    uint8_t body[];
};

struct message_queue {
    struct queued_message *head, *tail;
    uint32_t count;
    size_t bytes;
};

/* Adds a message to the end; the queue owns it. */
void message_queue_link(struct message_queue *queue,
                        struct queued_message *message);
/* Queues a copy of the message body. */
void message_queue_push(struct message_queue *queue, node_id node,
                        const uint8_t *body, size_t size);
struct queued_message *message_queue_pop(struct message_queue *queue);
void message_queue_clear(struct message_queue *queue);
void message_queue_check_invariants(const struct message_queue *queue);

#endif
