#include "metadata/image/pending_reassignments.h"

#include "base/assert.h"
#include "base/mem.h"

struct move_node *moves_find(const struct moves *moves,
                             const struct partition_id *id)
{
    struct move_node *found;
    HASH_FIND(hh, moves->by_id, id, sizeof *id, found);
    return found;
}

void moves_put(struct moves *moves, const struct image_move *move)
{
    struct move_node *node = moves_find(moves, &move->id);
    ASSERT(move->n_target > 0 && move->n_target <= GROUP_REPLICAS_MAX);
    ASSERT(move->n_origin > 0 && move->n_origin <= GROUP_REPLICAS_MAX);
    if (node != NULL) {
        node->move = *move;
        node->stale = false;
        return;
    }
    node = mem_zalloc(sizeof *node);
    node->move = *move;
    HASH_ADD(hh, moves->by_id, move.id, sizeof node->move.id, node);
    if (moves->n == moves->capacity) {
        moves->capacity = 2 * moves->capacity + 8;
        moves->list = mem_realloc(
            moves->list, (size_t)moves->capacity * sizeof *moves->list);
    }
    node->at = moves->n;
    moves->list[moves->n++] = &node->move;
    ASSERT(HASH_COUNT(moves->by_id) == (unsigned)moves->n);
}

void moves_drop(struct moves *moves, struct move_node *node)
{
    ASSERT(node->at < moves->n && moves->list[node->at] == &node->move);
    const struct image_move *last = moves->list[--moves->n];
    struct move_node *moved = moves_find(moves, &last->id);
    ASSERT(moved != NULL);
    moved->at = node->at;
    moves->list[node->at] = last;
    HASH_DEL(moves->by_id, node);
    ASSERT(HASH_COUNT(moves->by_id) == (unsigned)moves->n);
    mem_free(node);
}

void moves_free(struct moves *moves)
{
    struct move_node *node, *next;
    HASH_ITER(hh, moves->by_id, node, next)
    {
        HASH_DEL(moves->by_id, node);
        mem_free(node);
    }
    mem_free(moves->list);
    *moves = (struct moves){0};
}

bool moves_same(const struct group_replica *a, int n,
                const struct group_replica *b, int m)
{
    for (int i = 0; i < n && n == m; i++) {
        if (a[i].id != b[i].id || a[i].node != b[i].node) {
            return false;
        }
    }
    return n == m;
}
