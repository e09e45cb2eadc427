#include "raft/core/message_queue.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

void message_queue_link(struct message_queue *queue,
                        struct queued_message *message)
{
    message->next = NULL;
    if (queue->tail != NULL)
        queue->tail->next = message;
    else
        queue->head = message;
    queue->tail = message;
    queue->count++;
    queue->bytes += message->size;
}

void message_queue_push(struct message_queue *queue, node_id node,
                        const uint8_t *body, size_t size)
{
    struct queued_message *message = mem_alloc(sizeof *message + size);

    message->node = node;
    message->size = size;
    memcpy(message->body, body, size);
    message_queue_link(queue, message);
}

struct queued_message *message_queue_pop(struct message_queue *queue)
{
    struct queued_message *message = queue->head;

    if (message == NULL)
        return NULL;
    queue->head = message->next;
    if (queue->head == NULL)
        queue->tail = NULL;
    queue->count--;
    queue->bytes -= message->size;
    return message;
}

void message_queue_clear(struct message_queue *queue)
{
    struct queued_message *message;

    while ((message = message_queue_pop(queue)) != NULL)
        mem_free(message);
}

void message_queue_check_invariants(const struct message_queue *queue)
{
    uint32_t count = 0;
    size_t bytes = 0;

    for (const struct queued_message *k = queue->head; k != NULL; k = k->next) {
        count++;
        bytes += k->size;
        ASSERT(k->next != NULL || k == queue->tail);
    }
    ASSERT(queue->count == count && queue->bytes == bytes);
}
