/* Resuming restore --after-snapshot. An earlier run that found no newer objects
 * has used the data files, which lack the transactions that were open at the
 * cut. The objects would complete only a part of those, so they continue such a
 * partition only if it has all their records so far. */
#include <inttypes.h>

#include "schema/fetch.h"
#include "tools/commands/backup/restore.h"

#define FETCH_VERSION 13
#define FETCH_BYTES (8 << 20)

/* Counts the records of the offsets [next, end). */
struct tally {
    struct leader_item item;
    struct restore *restore;
    const struct target_topic *topic;
    int64_t next, end, records;
};

static void add_batches(struct tally *t, const uint8_t *data, size_t size)
{
    struct batch_header h;
    for (size_t at = 0; t->next < t->end &&
                        batch_header_read(data + at, size - at, &h) == ERR_OK &&
                        batch_size(&h) <= size - at;
         at += batch_size(&h)) {
        if (batch_last_offset(&h).v >= t->next) {
            t->records += h.base_offset.v < t->end ? h.record_count : 0;
            t->next = batch_last_offset(&h).v + 1;
        }
    }
}

static bool count_in_objects(struct tally *t)
{
    int32_t index = t->item.id.partition;
    const struct tiered_partition p = {&t->topic->source, index,
                                       &t->topic->newer[index]};
    struct buffer batches = {0};
    bool ok = true;
    for (int64_t end = 0; ok && t->next < t->end; t->next = end) {
        ok = tier_objects_read(&t->restore->tier, &p, t->next, &batches, &end);
        if (ok) {
            add_batches(t, batches.data, batches.size);
        }
    }
    buffer_free(&batches);
    return brokers_require(&t->restore->brokers, ok);
}

static void send_fetch(void *arg, struct leader_batch *batch)
{
    struct tally *t = arg;
    struct brokers *brokers = &t->restore->brokers;
    struct fetch_request_partition part = {.partition = t->item.id.partition,
                                           .current_leader_epoch = -1,
                                           .fetch_offset = t->next,
                                           .last_fetched_epoch = -1,
                                           .log_start_offset = -1,
                                           .partition_max_bytes = FETCH_BYTES};
    struct fetch_request_topic topic = {
        .topic_id = t->item.id.topic, .partitions = &part, .n_partitions = 1};
    struct fetch_request in;
    struct fetch_response out;
    const struct exchange x = {API_FETCH, FETCH_VERSION, &in, &out};
    fetch_request_init(&in);
    in.max_bytes = FETCH_BYTES;
    in.include_roll_markers = true;
    in.topics = &topic;
    in.n_topics = 1;
    if (!brokers_call(brokers, batch->leader, &x) ||
        !brokers_check(brokers, out.error_code, WIRE_NULL_STR,
                       "fetch records") ||
        out.n_responses != 1 || out.responses->n_partitions != 1) {
        return;
    }
    const struct fetch_response_partition *fetched = out.responses->partitions;
    if (brokers_check(brokers, fetched->error_code, WIRE_NULL_STR,
                      "read %.*s/%d", STR_ARG(t->topic->name),
                      (int)part.partition) &&
        fetched->records.n > 0) {
        add_batches(t, fetched->records.p, (size_t)fetched->records.n);
    }
    if (t->next > part.fetch_offset) {
        brokers_advanced(brokers);
    }
    t->item.pending = t->next < t->end;
}

static bool check_partition(struct restore *r, struct target_topic *t,
                            int32_t index)
{
    struct backup_manifest_partition *p = &t->source.partitions[index];
    struct newer_objects *newer = &t->newer[index];
    struct tally restored = {
        .item = {.id = {.topic = t->id, .partition = index}, .pending = true},
        .restore = r,
        .topic = t,
        .next = p->stable_offset,
        .end = newer->restored_end};
    struct tally stored = restored;
    struct leader_item *item = &restored.item;
    /* Below the stable offset, the files have the same records. Beyond the cut,
     * the earlier run has used the objects. */
    if (newer->count == 0 || newer->restored_end <= p->stable_offset ||
        newer->restored_end > newer->cut) {
        return true;
    }
    if (!count_in_objects(&stored) ||
        !brokers_each_leader(&r->brokers, &item, 1, 1, send_fetch, &restored)) {
        return false;
    }
    if (restored.records < stored.records) {
        r->incomplete = true;
        cli_fail(r->brokers.cli, EXIT_PARTLY,
                 "%.*s/%d ends before offset %" PRId64
                 ", as in the snapshot, because an earlier run has left out a "
                 "transaction that was open then. For the offsets up to "
                 "%" PRId64 ", delete the topic and restore it again.",
                 STR_ARG(t->name), (int)index, newer->cut, p->end_offset - 1);
        r->newer_offsets -= p->end_offset - newer->cut;
        p->end_offset = newer->cut;
        p->n_files = newer->n_files;
        newer->count = 0;
    }
    return true;
}

bool restore_check_resume(struct restore *r)
{
    bool ok = true;
    for (struct target_topic *t = r->topics; t < r->topics + r->n_topics; t++) {
        for (int32_t i = 0; ok && i < t->source.n_partitions; i++) {
            ok = check_partition(r, t, i);
        }
    }
    return ok;
}
