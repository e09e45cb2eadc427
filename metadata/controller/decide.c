#include "metadata/controller/decide.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/move_space.h"
#include "metadata/image/record.h"
#include "metadata/image/topic_history.h"
#include "metadata/registry/registry_decide.h"

void decide_init(struct decide *d, const struct image *image,
                 struct prng *random)
{
    memset(d, 0, sizeof *d);
    d->image = image;
    d->random = random;
    d->num_partitions = 1;
    d->replication_factor = 1;
    d->next_replica = image_next_replica(image);
    ASSERT(d->next_replica > 0);
    d->sender_level = LEVEL_NEWEST;
    d->rises_ms = -1;
    d->n_features = features_known(&d->features);
}

void decide_free(struct decide *d)
{
    buffer_free(&d->records);
    change_answer_free(&d->answer);
    mem_free(d->brokers);
    d->brokers = NULL;
}

void decide_refuse(struct metadata_topic_result *result, enum kafka_error error,
                   const char *format, ...)
{
    va_list args;
    ASSERT(error != KAFKA_NONE);
    va_start(args, format);
    vsnprintf(result->message, sizeof result->message, format, args);
    va_end(args);
    result->error = error;
}

struct buffer *decide_records(struct decide *d)
{
    if (d->records.size == 0) {
        record_batch_begin(&d->records);
    }
    return &d->records;
}

/* ---- brokers ------------------------------------------------------------- */
static void count_replicas(struct decide *d, const struct image_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        const struct partition_id id = {.topic = topic->id, .partition = i};
        const struct image_move *move = image_move(d->image, &id);
        if (move == NULL) {
            placement_count(d->brokers, d->n_brokers, &topic->partitions[i]);
            continue;
        }
        struct image_partition wanted = {.n_replicas = move->n_target};
        memcpy(wanted.replicas, move->target, sizeof wanted.replicas);
        placement_count(d->brokers, d->n_brokers, &wanted);
    }
}

bool decide_is_dead(const struct decide *d, const struct image_broker *broker)
{
    return d->dead != NULL && d->dead(d->usable_arg, broker);
}

void decide_load_brokers(struct decide *d)
{
    const struct image_broker *const *brokers;
    const struct image_topic *const *topics;
    int n_usable = 0;
    if (d->brokers != NULL) {
        return;
    }
    d->n_brokers = image_brokers(d->image, &brokers);
    d->brokers = mem_zalloc((size_t)d->n_brokers * sizeof *d->brokers);
    for (int i = 0; i < d->n_brokers; i++) {
        struct placement_broker *b = &d->brokers[i];
        b->node = brokers[i]->node;
        b->rack = brokers[i]->rack;
        b->leaves = image_drain(d->image, b->node) >= DRAIN_REPLICAS ||
                    decide_is_dead(d, brokers[i]);
        b->cordoned = b->leaves || image_is_cordoned(d->image, b->node);
        b->usable = d->usable == NULL ? brokers[i]->live
                                      : d->usable(d->usable_arg, brokers[i]);
        b->n_shards =
            d->shards == NULL ? 0 : d->shards(d->usable_arg, brokers[i]);
        n_usable += b->usable;
    }
    /* Who decides was cut off, or has only just begun to: it does not know, and
     * a majority of those it does not see has to agree anyway. */
    for (int i = 0; i < d->n_brokers && n_usable == 0; i++) {
        d->brokers[i].usable = true;
    }
    int n = image_topics(d->image, &topics);
    for (int i = 0; i < n; i++) {
        count_replicas(d, topics[i]);
    }
    decide_load_disks(d);
}

void decide_count_deleted(struct decide *d)
{
    const struct image_topic *const *topics;
    int n = image_deleted_topics(d->image, &topics);
    for (int i = 0; i < n; i++) {
        count_replicas(d, topics[i]);
    }
}

void decide_doubt_reach(struct decide *d)
{
    int n_usable = 0, n_open = 0;
    for (int i = 0; i < d->n_brokers; i++) {
        n_usable += d->brokers[i].usable;
        n_open += d->brokers[i].usable && !d->brokers[i].cordoned;
    }
    for (int i = 0;
         i < d->n_brokers && n_open == 0 && 2 * n_usable <= d->n_brokers; i++) {
        d->brokers[i].usable = true;
    }
}

bool decide_refuse_cordoned(const struct decide *d, node_id node,
                            struct metadata_topic_result *result)
{
    if (!image_is_cordoned(d->image, node)) {
        return false;
    }
    decide_refuse(result, KAFKA_INVALID_REPLICA_ASSIGNMENT,
                  "The manual partition assignment includes broker %d, but %s.",
                  node,
                  is_dedicated_controller(image_broker(d->image, node))
                      ? "it is a dedicated controller"
                      : "all its log directories are cordoned");
    return true;
}

/* ---- changes ------------------------------------------------------------- */
static void make_results(struct decide *d, int n)
{
    ASSERT(n >= 0 && d->answer.results == NULL);
    d->answer.n_results = n;
    d->answer.results =
        n == 0 ? NULL : mem_zalloc((size_t)n * sizeof *d->answer.results);
}

void decide_change(struct decide *d, const struct change *change)
{
    if (decide_reject_late_copy(d, change)) {
        return;
    }
    make_results(d, change->n);
    switch (change->kind) {
        case CHANGE_CREATE_TOPICS:
            decide_create_topics(d, change);
            break;
        case CHANGE_DELETE_TOPICS:
            decide_delete_topics(d, change);
            break;
        case CHANGE_UNDELETE:
        case CHANGE_PURGE:
            decide_undelete_or_purge(d, change);
            break;
        case CHANGE_CREATE_PARTITIONS:
            decide_create_partitions(d, change);
            break;
        case CHANGE_ALTER_CONFIGS:
            decide_alter_configs(d, change);
            break;
        case CHANGE_PRODUCER_IDS:
            decide_producer_ids(d, change);
            break;
        case CHANGE_REGISTER:
            decide_register(d, change);
            break;
        case CHANGE_UNREGISTER:
            decide_unregister(d, change);
            break;
        case CHANGE_FEATURES:
            decide_features(d, change);
            break;
        case CHANGE_MOVE:
            decide_moves(d, change);
            break;
        case CHANGE_JOIN:
            decide_join(d, change);
            break;
        case CHANGE_ACLS:
            decide_acls(d, change);
            break;
        case CHANGE_TOKENS:
            decide_tokens(d, change);
            break;
        case CHANGE_AUDIT_EVENTS:
            decide_audit_events(d, change);
            break;
        case CHANGE_LINK:
            decide_link(d, change);
            break;
        case CHANGE_REGISTRY:
            decide_registry(d, change);
            break;
        case CHANGE_SYNC:
            UNREACHABLE("a sync needs no decision");
    }
}
