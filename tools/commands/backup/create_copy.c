/* Fetches records into data files, and saves checkpoints of the progress. */
#include <stdlib.h>

#include "base/assert.h"
#include "tools/client/loop.h"
#include "tools/commands/backup/create.h"

#define FETCH_VERSION 13
#define FETCH_PARTITIONS 64
#define FETCH_BYTES (8 << 20)
#define FETCH_PARTITION_BYTES_MIN (1 << 20)
#define THROTTLE_MS_MAX 60000
/* Checkpoints are at least this far apart, and take at most a tenth of the
 * backup's time. */
#define CHECKPOINT_MS 2000
#define CHECKPOINT_SHARE 10

/* ---- files --------------------------------------------------------------- */
static enum write_result write_batches(void *arg, int64_t file,
                                       int64_t position)
{
    struct backup *b = arg;
    ASSERT(file >= b->first_file); /* a snapshot's files never change */
    enum write_result result =
        directory_write(&b->directory, file, position, &b->sink.batches);
    if (result == WRITE_DONE) {
        file_set_insert(&b->unsynced, file);
    }
    b->write_failed = b->write_failed || result == WRITE_FAILED;
    return result;
}

bool backup_save(struct backup *b, int64_t number)
{
    struct backup_manifest *m = &b->manifest;
    m->tier_faulted = false;
    for (size_t i = 0; i < b->n_listed; i++) {
        const struct source_partition *p = backup_listed(b, i);
        /* A snapshot has every partition, copied up to the cut. */
        ASSERT(number == DIRECTORY_CHECKPOINT ||
               (p->copy.is_cut && p->copy.phase == PHASE_DONE &&
                !p->copy.saved.unchecked_gap && !p->gone && !p->overtaken));
        p->topic->partitions[p->item.id.partition] =
            log_copy_describe(&p->copy);
        m->tier_faulted = m->tier_faulted || p->tier_fault != NULL;
    }
    m->next_file = b->sink.next_file;
    m->restore_unfinished = b->restoring.size > 0;
    m->resources = (void *)b->resources.data;
    m->n_resources = (int32_t)(b->resources.size / sizeof *m->resources);
    m->share_offsets = (void *)b->share_offsets.data;
    m->n_share_offsets =
        (int32_t)(b->share_offsets.size / sizeof *m->share_offsets);
    /* Never retry a failed save: a second fsync can succeed although the first
     * has lost the data. */
    b->save_failed = b->save_failed ||
                     !directory_sync(&b->directory, &b->unsynced) ||
                     !directory_save(&b->directory, number, m);
    buffer_clear(&b->unsynced.numbers);
    return brokers_require(&b->brokers, !b->save_failed);
}

static void checkpoint_if_due(struct backup *b)
{
    int64_t began_ms = cli_now_ms();
    if (b->checkpoint_due_ms == 0) {
        b->checkpoint_due_ms = began_ms + CHECKPOINT_MS;
    }
    if (began_ms >= b->checkpoint_due_ms && b->brokers.status == EXIT_DONE &&
        b->unsynced.numbers.size > 0 && backup_save(b, DIRECTORY_CHECKPOINT)) {
        b->checkpoint_due_ms = began_ms + CHECKPOINT_MS +
                               CHECKPOINT_SHARE * (cli_now_ms() - began_ms);
        brokers_advanced(&b->brokers);
    }
}

/* ---- fetching ------------------------------------------------------------ */
/* A Fetch has one isolation level, so tails (the records above the last stable
 * offset) are copied in a separate pass. */
struct copying {
    struct backup *backup;
    bool tails;
};

static bool has_work(const struct source_partition *p, bool tails)
{
    return !p->gone && !p->overtaken && p->copy.phase != PHASE_DONE &&
           tails == (p->copy.phase != PHASE_STABLE);
}

static void take_fetched(struct backup *b, struct source_partition *p,
                         const struct fetch_response_partition *fetched)
{
    int16_t error = fetched->error_code;
    enum take_result result = TAKE_NOTHING;
    p->gone = error == KAFKA_UNKNOWN_TOPIC_ID;
    p->overtaken = error == KAFKA_OFFSET_OUT_OF_RANGE;
    if (error == KAFKA_NONE) {
        result = log_copy_take(&p->copy, fetched, &b->sink, cli_now_ms());
    }
    if (p->gone || p->overtaken || result == TAKE_ADVANCED) {
        brokers_advanced(&b->brokers);
    } else if (brokers_require(&b->brokers, result != TAKE_WRITE_FAILED)) {
        brokers_check(
            &b->brokers,
            (int16_t)(result == TAKE_CORRUPT ? KAFKA_CORRUPT_MESSAGE : error),
            WIRE_NULL_STR, "read %.*s/%d", STR_ARG(p->topic->name),
            (int)p->item.id.partition);
    }
}

static void build_fetch(struct leader_batch *batch, bool tails,
                        struct fetch_request *in)
{
    int32_t share = FETCH_BYTES / batch->n;
    fetch_request_init(in);
    in->max_bytes = FETCH_BYTES;
    in->include_roll_markers = true;
    in->isolation_level = tails ? 0 : 1;
    in->n_topics = batch->n;
    in->topics =
        arena_array(&batch->arena, (size_t)batch->n, sizeof *in->topics);
    for (int i = 0; i < batch->n; i++) {
        const struct source_partition *p =
            (struct source_partition *)batch->items[i];
        const struct fetch_request_partition part = {
            .partition = p->item.id.partition,
            .current_leader_epoch = -1,
            .fetch_offset = log_copy_position(&p->copy),
            .last_fetched_epoch = -1,
            .log_start_offset = -1,
            .partition_max_bytes = share > FETCH_PARTITION_BYTES_MIN
                                       ? share
                                       : FETCH_PARTITION_BYTES_MIN};
        in->topics[i] = (struct fetch_request_topic){
            .topic_id = p->item.id.topic,
            .partitions = arena_copy(&batch->arena, &part, sizeof part),
            .n_partitions = 1};
    }
}

static void send_fetch(void *arg, struct leader_batch *batch)
{
    const struct copying *copying = arg;
    struct backup *b = copying->backup;
    struct fetch_request in;
    struct fetch_response out;
    const struct exchange x = {API_FETCH, FETCH_VERSION, &in, &out};
    build_fetch(batch, copying->tails, &in);
    if (!brokers_call(&b->brokers, batch->leader, &x) ||
        !brokers_check(&b->brokers, out.error_code, WIRE_NULL_STR,
                       "fetch records")) {
        return;
    }
    for (int32_t t = 0; t < out.n_responses; t++) {
        const struct fetch_response_topic *topic = &out.responses[t];
        for (int32_t i = 0; i < topic->n_partitions; i++) {
            struct source_partition *p = leader_batch_find(
                batch, &topic->topic_id, topic->partitions[i].partition_index);
            if (p != NULL && b->brokers.status == EXIT_DONE) {
                take_fetched(b, p, &topic->partitions[i]);
                p->item.pending = has_work(p, copying->tails);
            }
        }
    }
    progress_step(&b->brokers.progress, b->sink.offsets, b->sink.records);
    checkpoint_if_due(b);
    if (out.throttle_time_ms > 0) {
        loop_sleep(out.throttle_time_ms < THROTTLE_MS_MAX ? out.throttle_time_ms
                                                          : THROTTLE_MS_MAX);
        brokers_advanced(&b->brokers);
    }
}

static bool copy_pass(struct backup *b, bool tails)
{
    struct copying copying = {b, tails};
    for (size_t i = 0; i < b->n_listed; i++) {
        b->listed[i]->pending = has_work(backup_listed(b, i), tails);
    }
    return brokers_each_leader(&b->brokers, b->listed, b->n_listed,
                               FETCH_PARTITIONS, send_fetch, &copying);
}

bool backup_copy(struct backup *b)
{
    b->sink.write = write_batches;
    b->sink.arg = b;
    b->brokers.progress.total = b->sink.offsets;
    for (size_t i = 0; i < b->n_listed; i++) {
        b->brokers.progress.total +=
            log_copy_remaining(&backup_listed(b, i)->copy);
    }
    return copy_pass(b, false) && copy_pass(b, true);
}
