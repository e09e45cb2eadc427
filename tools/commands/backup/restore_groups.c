/* Finds the group offsets to restore: replays the snapshot's copy of
 * __consumer_offsets, one partition at a time. */
#include "coordinator/records.h"
#include "partition/limits.h"
#include "tools/commands/backup/data_file.h"
#include "tools/commands/backup/restore.h"

#define READ_BYTES ((size_t)1 << 20)

/* Sets o->topic, and clamps the offset to the partition's end. Returns false if
 * the partition is not being restored. */
static bool resolve(const struct restore *r, const struct uuid *id,
                    struct wire_str name, struct group_offset *o)
{
    struct target_topic *t = NULL;
    if (!uuid_is_zero(id)) {
        HASH_FIND(by_id, r->by_id, id, sizeof *id, t);
    } else if (name.n > 0) {
        HASH_FIND(by_name, r->by_name, name.p, (size_t)name.n, t);
    }
    if (t == NULL || o->partition < 0 ||
        o->partition >= t->source.n_partitions) {
        return false;
    }
    int64_t end = t->source.partitions[o->partition].end_offset;
    o->topic = t;
    o->current = -1;
    o->offset = o->offset < end ? o->offset : end;
    return true;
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
    restore_note_group(replay->restore, record->group_id, !tombstone);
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
    struct data_reader reader = {.source = {log, index, NULL},
                                 .next = log->partitions[index].start_offset,
                                 .tier = &r->tier};
    struct buffer batches = {0};
    struct buffer list = {0};
    while (reader.next < log->partitions[index].end_offset &&
           r->brokers.status == EXIT_DONE) {
        while (data_reader_read_ahead(&reader, &r->directory) ==
               AHEAD_STARTED) {
        }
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
    bool ok = restore_commit_offsets(r, &list, OFFSETS_CONSUMER);
    while (replay.offsets != NULL) {
        forget(&replay, replay.offsets);
    }
    buffer_free(&reader.download);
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
        restore_note_group(r, o.group, true);
        if (resolve(r, &saved->topic_id, WIRE_NULL_STR, &o)) {
            buffer_append(&list, &o, sizeof o);
        }
    }
    return restore_commit_offsets(r, &list, OFFSETS_SHARE);
}
