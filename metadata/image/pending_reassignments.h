/* Partitions whose replicas are to be others than those they have: what the
 * image holds of them until their groups have told that it is done. */
#ifndef METADATA_IMAGE_PENDING_REASSIGNMENTS_H
#define METADATA_IMAGE_PENDING_REASSIGNMENTS_H

#include "base/hash.h"

#include "metadata/image/image.h"

struct move_node {
    struct image_move move; /* first: a pointer to one is one to the other */
    bool stale;             /* not named yet by the dump being loaded */
    int at;                 /* in the list */
    UT_hash_handle hh;
};

struct moves {
    struct move_node *by_id;
    const struct image_move **list;
    int n, capacity;
};

struct move_node *moves_find(const struct moves *moves,
                             const struct partition_id *id);
/* In place of the one before, if there was one. */
void moves_put(struct moves *moves, const struct image_move *move);
void moves_drop(struct moves *moves, struct move_node *node);
void moves_free(struct moves *moves);
/* The same replicas in the same order? */
bool moves_same(const struct group_replica *a, int n,
                const struct group_replica *b, int m);

#endif
