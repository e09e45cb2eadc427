/* Serializes the whole image as records, for snapshots and for brokers that
 * must catch up. */
#include <utlist.h>

#include "metadata/image/image_impl.h"

#define BOUNDS_PER_RECORD 256

struct dumping {
    struct buffer batch;
    void (*each)(void *arg, const uint8_t *record, size_t size);
    void *arg;
};

static struct buffer *dump_next(struct dumping *d)
{
    buffer_clear(&d->batch);
    record_batch_begin(&d->batch);
    return &d->batch;
}

static void dump_emit(struct dumping *d)
{
    d->each(d->arg, d->batch.data, d->batch.size);
}

/* A cluster whose feature level was never raised has no feature records, so its
 * files keep the old format. */
static void dump_features(const struct image *image, struct buffer *b)
{
    for (int i = 0; i < image->n_features; i++) {
        record_put_feature(b, image->features[i].name,
                           image->features[i].version,
                           image->features[i].epoch);
    }
}

static void dump_configs(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->n_configs; i++) {
        const struct node_configs *of = &image->configs[i];
        for (int k = 0; k < of->n_configs; k++) {
            record_put_broker_config(dump_next(d), of->node,
                                     of->configs[k].name, of->configs[k].value);
            dump_emit(d);
        }
    }
}

static void dump_resources(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->n_resources; i++) {
        const struct image_resource *of = &image->resources[i];
        for (int k = 0; k < of->n_configs; k++) {
            record_put_config(dump_next(d), of->scope, of->name,
                              of->configs[k].name, of->configs[k].value);
            dump_emit(d);
        }
    }
}

static void dump_acls(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->acls.n; i++) {
        record_put_acl(dump_next(d), &image->acls.list[i], true);
        dump_emit(d);
    }
}

static void dump_audit(const struct image *image, struct dumping *d)
{
    const struct audit_event *e;
    DL_FOREACH(image->audit.list, e)
    {
        record_put_audit(dump_next(d), e->index, e->at_ms, &e->texts);
        dump_emit(d);
    }
}

static void dump_tokens(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->tokens.n; i++) {
        record_put_token(dump_next(d), &image->tokens.list[i]);
        dump_emit(d);
    }
}

static void dump_links(const struct image *image, struct dumping *d)
{
    if (image->links.producers.high_start != 0) {
        record_put_producer_ranges(dump_next(d), image->links.producers);
        dump_emit(d);
    }
    for (int i = 0; i < image->links.n; i++) {
        record_put_link(dump_next(d), &image->links.list[i]);
        dump_emit(d);
    }
}

/* Dumps renamed and deleted topics first, because other topics may have taken
 * their former names. */
static void dump_topics(const struct image *image, struct dumping *d)
{
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < image->n_topics + image->n_deleted; i++) {
            if ((image->topics[i]->history != NULL) == (pass == 0)) {
                record_put_topic(dump_next(d), image->topics[i]);
                dump_emit(d);
            }
        }
    }
}

static void dump_uses(const struct image *image, struct dumping *d)
{
    const int n_stored = image->n_topics + image->n_deleted;
    struct topic_use_bound bounds[BOUNDS_PER_RECORD];
    int at = 0;
    if (image->uses.since_ms == 0) {
        return;
    }
    do {
        size_t n = 0;
        for (; at < n_stored && n < BOUNDS_PER_RECORD; at++) {
            const struct image_topic *topic = image->topics[at];
            bounds[n++] =
                (struct topic_use_bound){topic->id, topic->used_until_ms};
        }
        record_put_topic_uses(dump_next(d), image->uses, bounds, n);
        dump_emit(d);
    } while (at < n_stored);
}

static void dump_registry(const struct image *image, struct dumping *d)
{
    if (!uuid_is_zero(&image->registry.topic) ||
        !uuid_is_zero(&image->registry.lineage)) {
        record_put_registry(dump_next(d), &image->registry);
        dump_emit(d);
    }
}

static void dump_eras(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < REPLICA_ERAS_KEPT; i++) {
        if (image->eras.ends[i] != 0) {
            record_put_era_end(dump_next(d), image->eras.ends[i]);
            dump_emit(d);
        }
    }
}

static void dump_moves(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->moves.n; i++) {
        record_put_move(dump_next(d), image->moves.list[i]);
        dump_emit(d);
    }
}

static void dump_joined(const struct image *image, struct dumping *d)
{
    for (int i = 0; i < image->n_joined; i++) {
        const struct image_joined *joined = &image->joined[i];
        if (joined->replaced) {
            record_put_replaced(dump_next(d), joined);
        } else {
            record_put_joined(dump_next(d), joined);
        }
        dump_emit(d);
    }
}

static void dump_requests(const struct image *image, struct dumping *d)
{
    struct image_answer *at, *next;
    HASH_ITER(hh, image->requests, at, next)
    {
        record_put_request(dump_next(d), &at->id, at->index.v, at->answer,
                           at->size);
        dump_emit(d);
    }
}

static void dump_tier_record(void *arg, const struct tier_record *record)
{
    record_put_tier(dump_next(arg), record);
    dump_emit(arg);
}

void image_dump(const struct image *image,
                void (*each)(void *arg, const uint8_t *record, size_t size),
                void *arg)
{
    struct dumping d = {.each = each, .arg = arg};
    buffer_init(&d.batch);
    struct buffer *b = dump_next(&d);
    record_put_dump_begin(b);
    dump_features(image, b);
    if (!uuid_is_zero(&image->cluster)) {
        record_put_cluster(b, &image->cluster);
    }
    record_put_counters(b, image->next_replica, image->next_producer);
    dump_emit(&d);
    for (int i = 0; i < image->n_brokers; i++) {
        record_put_broker(dump_next(&d), image->brokers[i]);
        if (image->brokers[i]->listeners != NULL) {
            record_put_broker_listeners(&d.batch, image->brokers[i]);
        }
        if (image->brokers[i]->dirs != NULL) {
            record_put_broker_dirs(&d.batch, image->brokers[i]);
        }
        dump_emit(&d);
    }
    dump_configs(image, &d);
    dump_resources(image, &d);
    dump_acls(image, &d);
    dump_audit(image, &d);
    dump_tokens(image, &d);
    dump_links(image, &d);
    dump_registry(image, &d);
    dump_eras(image, &d);
    dump_topics(image, &d);
    dump_uses(image, &d);
    dump_moves(image, &d);
    tier_state_dump(&image->tier, dump_tier_record, &d);
    dump_joined(image, &d);
    dump_requests(image, &d);
    record_put_dump_end(dump_next(&d));
    dump_emit(&d);
    buffer_free(&d.batch);
}
