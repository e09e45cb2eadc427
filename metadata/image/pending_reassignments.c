#include "metadata/image/pending_reassignments.h"

#include "base/assert.h"
#include "base/mem.h"

struct reassignment_node *reassignments_find(const struct reassignments *moves,
                                             const struct partition_id *id)
{
    struct reassignment_node *found;
    HASH_FIND(hh, moves->by_id, id, sizeof *id, found);
    return found;
}

void reassignments_put(struct reassignments *moves,
                       const struct image_move *move)
{
    struct reassignment_node *node = reassignments_find(moves, &move->id);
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

void reassignments_drop(struct reassignments *moves,
                        struct reassignment_node *node)
{
    ASSERT(node->at < moves->n && moves->list[node->at] == &node->move);
    const struct image_move *last = moves->list[--moves->n];
    struct reassignment_node *moved = reassignments_find(moves, &last->id);
    ASSERT(moved != NULL);
    moved->at = node->at;
    moves->list[node->at] = last;
    HASH_DEL(moves->by_id, node);
    ASSERT(HASH_COUNT(moves->by_id) == (unsigned)moves->n);
    mem_free(node);
}

void reassignments_free(struct reassignments *moves)
{
    struct reassignment_node *node, *next;
    HASH_ITER(hh, moves->by_id, node, next)
    {
        HASH_DEL(moves->by_id, node);
        mem_free(node);
    }
    mem_free(moves->list);
    *moves = (struct reassignments){0};
}

bool replica_lists_equal(const struct group_replica *a, int n,
                         const struct group_replica *b, int m)
{
    for (int i = 0; i < n && n == m; i++) {
        if (a[i].id != b[i].id || a[i].node != b[i].node) {
            return false;
        }
    }
    return n == m;
}
