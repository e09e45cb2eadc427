/* Restores group offsets: replays the snapshot's copy of __consumer_offsets,
 * one partition at a time, and commits the result through the coordinators. */
#include <inttypes.h>
#include <stdlib.h>

#include "coordinator/records.h"
#include "partition/limits.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/offset_commit.h"
#include "tools/cli/output.h"
#include "tools/commands/backup/data_file.h"
#include "tools/commands/backup/restore.h"

#define READ_BYTES ((size_t)1 << 20)
#define OFFSETS_PER_REQUEST 1000
/* Of a skipped group, in its message; the JSON output has all. */
#define OFFSETS_SHOWN 8

struct group_offset {
    struct wire_str group, metadata;
    const struct target_topic *topic;
    int32_t partition;
    int64_t offset;
};

/* Sets the topic, and limits the offset to its end. False: it is not restored.
 */
static bool resolve(const struct restore *r, const struct uuid *id,
                    struct wire_str name, struct group_offset *o)
{
    struct target_topic *t = NULL;
    if (!uuid_is_zero(id)) {
        HASH_FIND(by_id, r->by_id, id, sizeof *id, t);
    } else if (name.n > 0) {
        HASH_FIND(by_name, r->by_name, name.p, (size_t)name.n, t);
    }
    if (t == NULL || t->was_finished || o->partition < 0 ||
        o->partition >= t->source.n_partitions) {
        return false;
    }
    int64_t end = t->source.partitions[o->partition].end_offset;
    o->topic = t;
    o->offset = o->offset < end ? o->offset : end;
    return true;
}

/* ---- committing ---------------------------------------------------------- */
/* Sends offsets of one group and topic, and returns the first error. */
typedef int16_t (*commit_fn)(struct restore *r,
                             const struct group_offset *offsets, int32_t n);

static int16_t commit_consumer(struct restore *r,
                               const struct group_offset *offsets, int32_t n)
{
    struct offset_commit_request_partition partitions[OFFSETS_PER_REQUEST];
    struct offset_commit_request_topic topic = {.name = offsets->topic->name,
                                                .partitions = partitions,
                                                .n_partitions = n};
    struct offset_commit_request in;
    struct offset_commit_response out;
    const struct exchange x = {API_OFFSET_COMMIT, 8, &in, &out};
    offset_commit_request_init(&in);
    in.group_id = offsets->group;
    in.topics = &topic;
    in.n_topics = 1;
    for (int32_t i = 0; i < n; i++) {
        partitions[i] = (struct offset_commit_request_partition){
            .partition_index = offsets[i].partition,
            .committed_offset = offsets[i].offset,
            .committed_leader_epoch = -1,
            .committed_metadata = offsets[i].metadata};
    }
    return brokers_ask(&r->brokers, in.group_id, &x);
}

static int16_t commit_share(struct restore *r,
                            const struct group_offset *offsets, int32_t n)
{
    struct alter_share_group_offsets_request_partition
        partitions[OFFSETS_PER_REQUEST];
    struct alter_share_group_offsets_request_topic topic = {
        .topic_name = offsets->topic->name,
        .partitions = partitions,
        .n_partitions = n};
    const struct alter_share_group_offsets_request in = {
        .group_id = offsets->group, .topics = &topic, .n_topics = 1};
    struct alter_share_group_offsets_response out;
    const struct exchange x = {API_ALTER_SHARE_GROUP_OFFSETS, 0, &in, &out};
    for (int32_t i = 0; i < n; i++) {
        partitions[i].partition_index = offsets[i].partition;
        partitions[i].start_offset = offsets[i].offset;
    }
    return brokers_ask(&r->brokers, in.group_id, &x);
}

static void report_skipped(struct restore *r,
                           const struct group_offset *offsets, int32_t n,
                           int16_t error)
{
    char text[OFFSETS_SHOWN * 40] = "";
    struct wire_str topic = offsets->topic->name;
    for (int32_t i = 0; i < n; i++) {
        const struct group_offset *o = &offsets[i];
        size_t at = strlen(text);
        if (i < OFFSETS_SHOWN) {
            snprintf(text + at, sizeof text - at, " %d=%" PRId64,
                     (int)o->partition, o->offset);
        }
        json_array_append_new(
            r->skipped_offsets,
            json_pack("{sososisI}", "group",
                      output_bytes(o->group.p, (size_t)o->group.n), "topic",
                      output_bytes(topic.p, (size_t)topic.n), "partition",
                      (int)o->partition, "offset", (json_int_t)o->offset));
    }
    /* Groups are expected to be busy with the original of a renamed copy. */
    r->incomplete = r->incomplete || !cli_has(r->brokers.cli, "as");
    cli_fail(r->brokers.cli, EXIT_PARTLY,
             "The offsets of group %.*s for topic %.*s were not restored, "
             "because the group %s (%s). By partition, they were%s%s.",
             STR_ARG(offsets->group), STR_ARG(topic),
             error == KAFKA_GROUP_ID_NOT_FOUND ? "has another type"
                                               : "has active members",
             kafka_error_name(error), text,
             n > OFFSETS_SHOWN ? " and more" : "");
}

static int by_group_and_topic(const void *a, const void *b)
{
    const struct group_offset *x = a;
    const struct group_offset *y = b;
    if (x->group.n != y->group.n) {
        return x->group.n - y->group.n;
    }
    int order =
        x->group.n > 0 ? memcmp(x->group.p, y->group.p, (size_t)x->group.n) : 0;
    return order != 0 ? order : (x->topic > y->topic) - (x->topic < y->topic);
}

/* Frees the list. */
static bool commit_all(struct restore *r, struct buffer *list, commit_fn commit)
{
    struct group_offset *all = (void *)list->data;
    size_t count = list->size / sizeof *all;
    if (count > 0) {
        qsort(all, count, sizeof *all, by_group_and_topic);
    }
    for (size_t i = 0, n = 0; i < count && r->brokers.status == EXIT_DONE;
         i += n) {
        for (n = 1; i + n < count && n < OFFSETS_PER_REQUEST &&
                    by_group_and_topic(&all[i], &all[i + n]) == 0;) {
            n++;
        }
        int16_t error = commit(r, &all[i], (int32_t)n);
        if (error == KAFKA_UNKNOWN_MEMBER_ID ||
            error == KAFKA_NON_EMPTY_GROUP ||
            error == KAFKA_REBALANCE_IN_PROGRESS ||
            error == KAFKA_GROUP_ID_NOT_FOUND) {
            report_skipped(r, &all[i], (int32_t)n, error);
        } else if (brokers_check(&r->brokers, error, WIRE_NULL_STR,
                                 "restore the offsets of group %.*s",
                                 STR_ARG(all[i].group))) {
            r->groups +=
                i == 0 || !wire_str_equal(all[i - 1].group, all[i].group);
        }
    }
    buffer_free(list);
    return r->brokers.status == EXIT_DONE;
}

/* ---- replaying ----------------------------------------------------------- */
struct latest_offset {
    struct group_offset value;
    struct buffer bytes; /* the record's key, the group and the metadata */
    UT_hash_handle hh;
};

struct replay {
    const struct restore *restore;
    struct latest_offset *offsets; /* uthash */
};

static void forget(struct replay *replay, struct latest_offset *o)
{
    HASH_DEL(replay->offsets, o);
    buffer_free(&o->bytes);
    mem_free(o);
}

static void replay_offset(void *arg, const struct offset_record *record,
                          bool tombstone)
{
    struct replay *replay = arg;
    struct group_offset value = {.partition = record->partition,
                                 .offset = record->offset.v};
    struct buffer bytes = {0};
    struct latest_offset *o = NULL;
    records_offset_key(&bytes, record);
    size_t key_size = bytes.size;
    HASH_FIND(hh, replay->offsets, bytes.data, key_size, o);
    if (o != NULL) {
        forget(replay, o);
    }
    if (tombstone ||
        !resolve(replay->restore, &record->topic_id, record->topic, &value)) {
        buffer_free(&bytes);
        return;
    }
    value.group.n = record->group_id.n;
    value.metadata.n = record->metadata.n;
    buffer_append(&bytes, record->group_id.p, (size_t)value.group.n);
    buffer_append(&bytes, record->metadata.p, (size_t)value.metadata.n);
    value.group.p = (const char *)bytes.data + key_size;
    value.metadata.p = value.group.p + value.group.n;
    o = mem_alloc(sizeof *o);
    *o = (struct latest_offset){.value = value, .bytes = bytes};
    HASH_ADD_KEYPTR(hh, replay->offsets, bytes.data, key_size, o);
}

static void skip_group(void *arg, const struct group_record *group,
                       bool tombstone)
{
    (void)arg;
    (void)group;
    (void)tombstone;
}

static bool replay_batches(struct replay *replay, const struct buffer *batches)
{
    const struct records_reader reader = {replay, skip_group, replay_offset};
    struct batch_header h;
    bool ok = true;
    for (size_t at = 0; ok && at < batches->size &&
                        batch_header_read(batches->data + at,
                                          batches->size - at, &h) == ERR_OK;
         at += batch_size(&h)) {
        struct batch_records records;
        struct batch_record record;
        ok = batch_records_open(&records, batches->data + at, batch_size(&h),
                                LIMIT_BATCH_PLAIN) == ERR_OK;
        while (ok && batch_records_next(&records, &record)) {
            ok = records_read(&record, &reader) != ERR_CORRUPT;
        }
        ok = ok && records.status == ERR_OK;
        batch_records_close(&records);
    }
    return ok;
}

static bool restore_partition(struct restore *r,
                              const struct backup_manifest_topic *log,
                              int32_t index)
{
    struct replay replay = {.restore = r};
    struct data_reader reader = {.topic = log,
                                 .partition = index,
                                 .next = log->partitions[index].start_offset};
    struct buffer batches = {0};
    struct buffer list = {0};
    while (reader.next < log->partitions[index].end_offset &&
           r->brokers.status == EXIT_DONE) {
        buffer_clear(&batches);
        if (brokers_require(&r->brokers,
                            data_reader_read(&reader, &r->directory, READ_BYTES,
                                             &batches)) &&
            !replay_batches(&replay, &batches)) {
            brokers_fail(&r->brokers, EXIT_FAILED,
                         "The backup of " OFFSETS_TOPIC
                         "/%d has a record that this release cannot read. Use "
                         "the release that made the backup.",
                         (int)index);
        }
    }
    for (struct latest_offset *o = replay.offsets; o != NULL; o = o->hh.next) {
        buffer_append(&list, &o->value, sizeof o->value);
    }
    bool ok = commit_all(r, &list, commit_consumer);
    while (replay.offsets != NULL) {
        forget(&replay, replay.offsets);
    }
    buffer_free(&batches);
    return ok;
}

bool restore_group_offsets(struct restore *r)
{
    const struct backup_manifest *m = &r->manifest;
    struct buffer list = {0};
    for (int32_t t = 0; t < m->n_topics; t++) {
        const struct backup_manifest_topic *log = &m->topics[t];
        for (int32_t i = 0; log->internal && i < log->n_partitions; i++) {
            if (!restore_partition(r, log, i)) {
                return false;
            }
        }
    }
    for (int32_t i = 0; i < m->n_share_offsets; i++) {
        const struct backup_manifest_share_offset *saved = &m->share_offsets[i];
        struct group_offset o = {.group = saved->group_id,
                                 .partition = saved->partition_index,
                                 .offset = saved->start_offset};
        if (resolve(r, &saved->topic_id, WIRE_NULL_STR, &o)) {
            buffer_append(&list, &o, sizeof o);
        }
    }
    return commit_all(r, &list, commit_share);
}
