/* Brokers: who is registered, and the blocks of producer ids they take. */
#include <stdio.h>

#include "base/crc32c.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/placement/replace_disk.h"

void decide_register(struct decide *d, const struct change *change)
{
    node_id node = change->u.broker.node;
    const struct image_broker *known = image_broker(d->image, node);
    const struct image_joined *joined = image_joined(d->image, node);
    const struct uuid *its = known != NULL    ? &known->directory
                             : joined != NULL ? &joined->directory
                                              : NULL;
    if (its != NULL && !uuid_equal(its, &change->u.broker.directory)) {
        char directory[UUID_TEXT_SIZE];
        uuid_format(its, directory);
        snprintf(
            d->answer.sentence, sizeof d->answer.sentence,
            "node.id %d is registered with another data directory (%s): start "
            "this broker with that directory, or give it an unused node.id",
            node, directory);
        d->answer.error = KAFKA_INVALID_REQUEST;
        return;
    }
    if (d->sender_level < image_level(d->image)) {
        snprintf(d->answer.sentence, sizeof d->answer.sentence,
                 "the cluster is at feature level %u, but this broker supports "
                 "only levels up to %u: start it with a newer release",
                 image_level(d->image), d->sender_level);
        d->answer.error = KAFKA_INVALID_REQUEST;
        return;
    }
    replace_is_over(d->image, node, decide_records(d));
    struct image_broker broker = change->u.broker;
    broker.live = true;
    broker.epoch = 0; /* the entry's index */
    record_put_broker(decide_records(d), &broker);
    if (broker.listeners != NULL) {
        record_put_broker_listeners(decide_records(d), &broker);
    }
    if (broker.dirs != NULL && image_level(d->image) >= LEVEL_DIRECTORIES) {
        record_put_broker_dirs(decide_records(d), &broker);
    }
}

void decide_unregister(struct decide *d, const struct change *change)
{
    node_id node = change->u.unregister;
    const struct image_broker *known = image_broker(d->image, node);
    if (known == NULL) {
        snprintf(d->answer.sentence, sizeof d->answer.sentence,
                 "Broker ID %d is not currently registered", node);
        d->answer.error = KAFKA_BROKER_ID_NOT_REGISTERED;
    } else if (known->live) {
        snprintf(d->answer.sentence, sizeof d->answer.sentence,
                 "Broker %d is running: stop it first", node);
        d->answer.error = KAFKA_INVALID_REQUEST;
    } else {
        record_put_broker_gone(decide_records(d), node, known->epoch);
    }
}

/* A link's source may count producer ids from 0. The counter moves to one of
 * 2^20 ranges of about 2^32 ids, which keeps ids exact in JSON. The cluster id
 * selects it, so that restored or recovered metadata selects the same one. */
#define RANGE_IDS INT64_C(4295000000)
#define RANGES (1u << 20)

int64_t decide_producer_range(struct decide *d)
{
    int64_t next = image_next_producer_id(d->image);
    if (image_producer_ranges(d->image).high_start != 0 ||
        image_level(d->image) < LEVEL_LINKS) {
        return next;
    }
    const struct uuid *cluster = image_cluster_id(d->image);
    int64_t range =
        next / RANGE_IDS + 1 + crc32c(0, cluster, sizeof *cluster) % RANGES;
    const struct producer_ranges ranges = {next, range * RANGE_IDS};
    record_put_producer_ranges(decide_records(d), ranges);
    record_put_counters(decide_records(d), 0, (uint64_t)ranges.high_start);
    return ranges.high_start;
}

/* The minimum passes the ids that the previous controller may have issued after
 * a backup. The random part avoids those of later controllers, and of other
 * clusters. Ids stay below 2^53, where JSON is exact, for some 30,000 skips. */
#define SKIP_UNIT 1000
#define SKIP_UNITS_MIN (1u << 22)
#define SKIP_UNITS_RANDOM (1u << 28)

static int64_t random_skip(struct prng *random)
{
    return SKIP_UNIT *
           (int64_t)(SKIP_UNITS_MIN + prng_next(random) % SKIP_UNITS_RANDOM);
}

void decide_producer_ids(struct decide *d, const struct change *change)
{
    int64_t first = image_next_producer_id(d->image);
    int64_t skip = d->skips_producer_ids ? random_skip(d->random) : 0;
    if (first > INT64_MAX - change->u.producer_ids - skip) {
        d->answer.error = KAFKA_UNKNOWN_SERVER_ERROR;
        return;
    }
    if (skip > 0) {
        first = decide_producer_range(d) + skip;
    }
    d->answer.first_id = first;
    record_put_counters(decide_records(d), 0,
                        (uint64_t)(first + change->u.producer_ids));
}
