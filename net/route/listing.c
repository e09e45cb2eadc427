#include "net/route/listing.h"

#include <stddef.h>
#include <string.h>

#include "base/assert.h"

struct listing_entry {
    struct listing_entry *next;
    const void *bytes;
};

static void append(struct listing_entries *to, struct listing_entries more)
{
    if (more.n > 0) {
        *(to->n > 0 ? &to->last->next : &to->first) = more.first;
        to->last = more.last;
        to->n += more.n;
    }
}

void api_listing_add(struct api_listing *l, const void *entry)
{
    struct listing_entry e = {
        .bytes = group_api_copy(&l->step, entry, l->ops->entry_size)};
    struct listing_entry *copy = group_api_copy(&l->step, &e, sizeof e);
    if (copy != NULL) { /* otherwise the piece is read again */
        append(&l->piece, (struct listing_entries){copy, copy, 1});
    }
}

static void read_piece(struct group_step *step, struct coordinator *c)
{
    struct api_listing *l = (struct api_listing *)step;
    l->piece = (struct listing_entries){0};
    l->piece_cursor = l->cursor;
    l->piece_error = l->ops->read(l, c, &l->piece_cursor);
    l->repeats = true;
    group_api_read_done(step);
}

static struct api_listing *listing_of(struct api_walk *walk)
{
    return (void *)((char *)walk - offsetof(struct api_listing, walk));
}

static int authorize_next(struct api_walk *walk)
{
    struct api_listing *l = listing_of(walk);
    const struct listing_entry *e = l->all.first;
    if (e == NULL) {
        return 0;
    }
    l->all.first = e->next;
    if (l->ops->may_see(l, e->bytes)) {
        size_t size = l->ops->entry_size;
        ASSERT(l->n_entries < l->all.n);
        memcpy((char *)l->entries + size * (size_t)l->n_entries++, e->bytes,
               size);
    }
    return 1;
}

static void authorized(struct api_walk *walk)
{
    struct api_listing *l = listing_of(walk);
    l->ops->done(l);
}

static void piece_done(struct group_step *step)
{
    struct api_listing *l = (struct api_listing *)step;
    struct request *rq = step->rq;
    append(&l->all, l->piece);
    l->error = l->piece_error != KAFKA_NONE ? l->piece_error : l->error;
    l->repeats = false;
    l->cursor = l->piece_cursor;
    if (l->cursor > 0) {
        group_api_read_more(step);
    } else if (++l->shard < broker_n_shards(rq->shard->broker)) {
        group_api_read(rq, step, broker_shard(rq->shard->broker, l->shard));
    } else {
        l->entries = api_alloc(rq, (size_t)l->all.n, l->ops->entry_size);
        api_walk_begin(&l->walk, rq, authorize_next, authorized);
    }
}

void api_listing_begin(struct api_listing *l, struct request *rq,
                       const struct api_listing_ops *ops)
{
    l->ops = ops;
    l->step.start = read_piece;
    l->step.back = piece_done;
    group_api_read(rq, &l->step, broker_shard(rq->shard->broker, 0));
}
