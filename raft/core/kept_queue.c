#include "raft/core/kept_queue.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

void kept_link(struct kept_queue *queue, struct kept_message *kept)
{
    kept->next = NULL;
    if (queue->tail != NULL)
        queue->tail->next = kept;
    else
        queue->head = kept;
    queue->tail = kept;
    queue->count++;
    queue->bytes += kept->size;
}

void kept_push(struct kept_queue *queue, node_id node, const uint8_t *body,
               size_t size)
{
    struct kept_message *kept = mem_alloc(sizeof *kept + size);

    kept->node = node;
    kept->size = size;
    memcpy(kept->body, body, size);
    kept_link(queue, kept);
}

struct kept_message *kept_pop(struct kept_queue *queue)
{
    struct kept_message *kept = queue->head;

    if (kept == NULL)
        return NULL;
    queue->head = kept->next;
    if (queue->head == NULL)
        queue->tail = NULL;
    queue->count--;
    queue->bytes -= kept->size;
    return kept;
}

void kept_clear(struct kept_queue *queue)
{
    struct kept_message *kept;

    while ((kept = kept_pop(queue)) != NULL)
        mem_free(kept);
}

void kept_check_invariants(const struct kept_queue *queue)
{
    uint32_t count = 0;
    size_t bytes = 0;

    for (const struct kept_message *k = queue->head; k != NULL; k = k->next) {
        count++;
        bytes += k->size;
        ASSERT(k->next != NULL || k == queue->tail);
    }
    ASSERT(queue->count == count && queue->bytes == bytes);
}
