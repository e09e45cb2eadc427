/* Lists what the coordinators of all shards hold, for ListGroups and
 * ListTransactions. One event loop iteration reads a few partitions of the
 * internal topic, or authorizes a limited number of entries. A partition is
 * read whole, so an entry that exists throughout is listed exactly once. */
#ifndef NET_ROUTE_LISTING_H
#define NET_ROUTE_LISTING_H

#include "net/api/walk.h"
#include "net/route/group_api.h"

struct api_listing;

struct api_listing_ops {
    size_t entry_size;
    /* Runs on shard step.task.to: reads the next piece from *cursor on, as
     * replicated_each_piece does, and calls api_listing_add. */
    enum kafka_error (*read)(struct api_listing *l, struct coordinator *c,
                             int32_t *cursor);
    bool (*may_see)(const struct api_listing *l, const void *entry);
    void (*done)(struct api_listing *l);
};

struct api_listing {
    struct group_step step; /* for group_api_keep; must be first */
    /* For `read`: the last piece did not fit in memory, and is read again. */
    bool repeats;
    /* The results, for `done`. After an error, the list is incomplete. */
    void *entries;
    int32_t n_entries;
    enum kafka_error error;

    /* private */
    const struct api_listing_ops *ops;
    unsigned shard;
    int32_t cursor;
    struct listing_entries {
        struct listing_entry *first, *last;
        int32_t n;
    } all, piece;
    int32_t piece_cursor;
    enum kafka_error piece_error;
    struct api_walk walk;
};

/* `l` must be zeroed, and live as long as the request. */
void api_listing_begin(struct api_listing *l, struct request *rq,
                       const struct api_listing_ops *ops);
/* Copies an entry. Its texts must be static, or from group_api_keep. */
void api_listing_add(struct api_listing *l, const void *entry);

#endif
