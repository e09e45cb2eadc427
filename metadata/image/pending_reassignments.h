/* The image's table of reassignments in progress. An entry stays until the
 * partition's leader has reported the desired configuration. */
#ifndef METADATA_IMAGE_PENDING_REASSIGNMENTS_H
#define METADATA_IMAGE_PENDING_REASSIGNMENTS_H

#include "base/hash.h"

#include "metadata/image/image.h"

struct reassignment_node {
    struct image_move move; /* first, so the pointers are convertible */
    bool stale; /* the dump being loaded has not listed this move yet */
    int at;     /* position in reassignments.list */
    UT_hash_handle hh;
};

struct reassignments {
    struct reassignment_node *by_id;
    const struct image_move **list;
    int n, capacity;
};

struct reassignment_node *reassignments_find(const struct reassignments *moves,
                                             const struct partition_id *id);
/* Inserts the move, or replaces the partition's previous one. */
void reassignments_put(struct reassignments *moves,
                       const struct image_move *move);
void reassignments_drop(struct reassignments *moves,
                        struct reassignment_node *node);
void reassignments_free(struct reassignments *moves);
/* Whether both lists have the same replicas in the same order. */
bool replica_lists_equal(const struct group_replica *a, int n,
                         const struct group_replica *b, int m);

#endif
