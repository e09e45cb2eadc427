#include "admin/topics.h"

#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "broker/traffic.h"
#include "partition/numbers.h"

#define PARTITIONS_AT_ONCE 3000 /* a millisecond of work */

static struct topic_row *row_get(struct topics *t, const char *name)
{
    struct topic_row *row = NULL;
    HASH_FIND_STR(t->rows, name, row);
    if (row != NULL) {
        return row;
    }
    if (HASH_COUNT(t->rows) >= LIMIT_TOPIC_ROWS &&
        strcmp(name, TOPICS_OTHERS) != 0) {
        return row_get(t, TOPICS_OTHERS);
    }
    row = mem_zalloc(sizeof *row);
    row->name = mem_strdup(name);
    HASH_ADD_KEYPTR(hh, t->rows, row->name, strlen(row->name), row);
    return row;
}

/* Arrays grow by doubling: their size is the next power of two. */
static void *grown(void *array, size_t n, size_t size)
{
    return (n & (n - 1)) == 0 ? mem_realloc(array, (2 * n + 1) * size) : array;
}

static char *name_add(struct topics *t, const struct image_topic *topic)
{
    t->names = grown(t->names, t->n_names, sizeof *t->names);
    t->names[t->n_names] = mem_strdup(topic->name);
    return t->names[t->n_names++];
}

static void led_add(struct topics *t, struct broker_shard *s, const char *name,
                    const struct image_topic *topic,
                    const struct partition_id *id, const struct partition *p)
{
    const struct image_partition *ip = &topic->partitions[id->partition];
    node_id self = broker_node(s->broker);
    if (t->n_led == LIMIT_LED_PARTITIONS) {
        return;
    }
    t->led = grown(t->led, t->n_led, sizeof *t->led);
    struct led_partition *led = &t->led[t->n_led++];
    *led = (struct led_partition){.topic = name,
                                  .partition = id->partition,
                                  .n_partitions = topic->n_partitions,
                                  .n_replicas = ip->n_replicas,
                                  .preferred = ip->replicas[0].node == self,
                                  .oldest = partition_log_start(p),
                                  .newest = partition_high_watermark(p)};
    const struct image_move *move = image_move(s->image, id);
    led->n_needed = move != NULL && move->n_target < ip->n_replicas
                        ? move->n_target
                        : ip->n_replicas;
    for (int i = 0; i < ip->n_replicas; i++) {
        led->n_in_sync +=
            shard_replica_is_in_sync(s, id, self, ip->replicas[i].node);
    }
}

static void traffic_add(struct topic_row *row,
                        const struct partition_traffic *went)
{
    row->records_in += went->records_in;
    row->bytes_in += went->bytes_in;
    row->bytes_out += went->bytes_out;
}

static void topic_add(struct topics *t, struct broker_shard *s,
                      const struct image_topic *topic)
{
    struct topic_row *row = NULL;
    char *name = NULL;
    const struct partition_traffic *past = past_traffic_of(s, &topic->id);
    if (past != NULL) {
        row = row_get(t, topic->name);
        traffic_add(row, past);
    }
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct partition_id id = {.topic = topic->id, .partition = i};
        const struct partition *p = shard_find_partition(s, &id);
        if (p == NULL) {
            continue;
        }
        struct partition_traffic went = partition_traffic(p);
        row = row != NULL ? row : row_get(t, topic->name);
        traffic_add(row, &went);
        row->bytes += (uint64_t)partition_size_bytes(p);
        uint64_t open_ms =
            partition_role(p).ready ? partition_open_transaction_ms(p) : 0;
        if (open_ms > row->open_transaction_ms) {
            row->open_transaction_ms = open_ms;
        }
        if (t->detailed && partition_role(p).ready) {
            name = name != NULL ? name : name_add(t, topic);
            led_add(t, s, name, topic, &id, p);
        }
    }
}

bool topics_add(struct topics *t, struct broker_shard *s, int *at)
{
    const struct image_topic *const *topics = NULL;
    int n = image_topics(s->image, &topics);
    int32_t looked = 0;
    for (; *at < n && looked < PARTITIONS_AT_ONCE; ++*at) {
        topic_add(t, s, topics[*at]);
        looked += topics[*at]->n_partitions;
    }
    return *at >= n;
}

void topics_free(struct topics *t)
{
    while (t->rows != NULL) {
        struct topic_row *row = t->rows;
        HASH_DEL(t->rows, row);
        mem_free(row->name);
        mem_free(row);
    }
    for (size_t i = 0; i < t->n_names; i++) {
        mem_free(t->names[i]);
    }
    mem_free(t->names);
    mem_free(t->led);
    *t = (struct topics){0};
}
