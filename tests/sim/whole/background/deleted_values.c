/* No deleted value is in any file of any broker after its deadline
 * (docs/erasure.md). Each value of the eraser repeats a tag of its own, so one
 * pass over a disk finds them all, also in partly overwritten files.
 *
 * The manual lets faults delay erasure, so the deadline starts when the cluster
 * has recovered. No client writes to these partitions from then on. */
#include <stdio.h>
#include <string.h>

#include "base/codec/be.h"
#include "base/limits.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"
#include "tests/sim/whole/background/background.h"

/* A tag is this, and the value's number. */
#define MAGIC "erase-me"
#define MAGIC_BYTES (sizeof MAGIC - 1)
#define DEADLINE_MS (3 * ERASE_INTERVAL_MS)
#define STEP_MS 500
#define SEARCH_EVERY_MS (DEADLINE_MS / 6)
/* A lease lasts for 30 s after a peer's last read. Upkeep may move a replica
 * more than once. */
#define LEASED_MS_MAX 120000

struct value {
    const char *topic;
    struct partition_id partition;
    int64_t offset; /* -1: it is not committed */
    int key;        /* -1: it has none */
    bool superseded;
    const char *deletion; /* how it was deleted; NULL: it was not */
    /* Counted from the recovery. It moves while a peer copies the replica. */
    uint64_t deadline_ms, leased_ms[BROKERS_MAX];
};

struct deleted_values {
    struct value *all;
    size_t n;
};

/* ---- what was written ---------------------------------------------------- */
void deleted_values_tag(struct world *w, const char *topic, uint8_t *value,
                        size_t size)
{
    struct deleted_values *d = w->deleted_values;
    for (size_t at = 0; at < size; at += VALUE_TAG_BYTES) {
        memcpy(value + at, MAGIC, MAGIC_BYTES);
        put_u32(value + at + MAGIC_BYTES, (uint32_t)d->n);
        put_u32(value + at + MAGIC_BYTES + 4, ~(uint32_t)d->n);
    }
    if (d->n % 256 == 0) {
        d->all = realloc(d->all, (d->n + 256) * sizeof *d->all);
    }
    d->all[d->n++] = (struct value){.topic = topic, .offset = -1, .key = -1};
}

/* Returns NULL unless the bytes begin with a whole tag. */
static struct value *value_of(const struct deleted_values *d,
                              const uint8_t *bytes, int64_t size)
{
    if (size < VALUE_TAG_BYTES || memcmp(bytes, MAGIC, MAGIC_BYTES) != 0) {
        return NULL;
    }
    uint32_t number = get_u32(bytes + MAGIC_BYTES);
    return number < d->n && ~number == get_u32(bytes + MAGIC_BYTES + 4)
               ? &d->all[number]
               : NULL;
}

static void note_record(struct deleted_values *d, const struct partition *p,
                        int64_t offset, const struct batch_record *record)
{
    int key = record->key_size == 1 ? record->key[0] : -1;
    for (size_t i = 0; key >= 0 && i < d->n; i++) {
        struct value *old = &d->all[i];
        old->superseded |=
            old->key == key && partition_id_equal(&old->partition, &p->id);
    }
    struct value *v = value_of(d, record->value, record->value_size);
    if (v != NULL) {
        v->partition = p->id;
        v->offset = offset;
        v->key = key;
    }
}

void deleted_values_committed(struct world *w, const struct partition *p,
                              const struct group_entry *batch)
{
    struct batch_records records;
    struct batch_record record;
    if (w->deleted_values == NULL ||
        strncmp(p->name, ERASER_PREFIX, strlen(ERASER_PREFIX)) != 0) {
        return;
    }
    if (batch_records_open(&records, batch->payload, batch->size, 1 << 20) !=
        ERR_OK) {
        sim_fail(w->sim, "%s: a committed batch cannot be read", p->name);
    }
    while (batch_records_next(&records, &record)) {
        note_record(w->deleted_values, p,
                    records.header.base_offset.v + record.offset_delta,
                    &record);
    }
    batch_records_close(&records);
}

/* ---- what was deleted ---------------------------------------------------- */
static const struct partition *replica_on(const struct world *w, int at,
                                          const struct partition_id *id)
{
    struct broker *broker = w->brokers[at].broker;
    const struct partition *p = NULL;
    for (unsigned k = 0;
         p == NULL && broker != NULL && k < broker_n_shards(broker); k++) {
        p = shard_find_partition(broker_shard(broker, k), id);
    }
    return p;
}

/* The highest of any replica. */
static int64_t log_start(const struct world *w, const struct partition_id *id)
{
    int64_t start = 0;
    for (int b = 0; b < w->plan.n_brokers; b++) {
        const struct partition *p = replica_on(w, b, id);
        if (p != NULL && partition_log_start(p).v > start) {
            start = partition_log_start(p).v;
        }
    }
    return start;
}

static void set_deadline(struct world *w, struct value *v)
{
    v->deadline_ms = DEADLINE_MS;
    if (strcmp(v->topic, ERASER_DELETED) == 0) {
        v->deletion = "its topic is deleted";
        v->deadline_ms += w->plan.delete_grace_ms;
    } else if (v->offset >= 0 && v->offset < log_start(w, &v->partition)) {
        v->deletion = "it is below the log start";
    } else if (v->superseded) {
        v->deletion = "it is superseded";
        v->deadline_ms += ERASER_COMPACTION_LAG_MS;
    }
    w->result.erased += v->deletion != NULL;
}

/* The manual lets a leader keep the segments that a replica copies. */
static void note_leases(struct world *w)
{
    for (size_t i = 0; i < w->deleted_values->n; i++) {
        struct value *v = &w->deleted_values->all[i];
        for (int b = 0; v->deletion != NULL && b < w->plan.n_brokers; b++) {
            const struct partition *p = replica_on(w, b, &v->partition);
            if (p != NULL && files_holders(&p->files, JOB_LEASE) > 0 &&
                v->leased_ms[b] < LEASED_MS_MAX) {
                v->leased_ms[b] += STEP_MS;
            }
        }
    }
}

/* ---- the search ---------------------------------------------------------- */
struct search {
    struct world *world;
    const struct whole_broker *broker;
    uint64_t elapsed_ms;
    uint64_t deadline_ms; /* the earliest of the values found; 0: none */
};

/* The manual leaves these files to the operator. */
static bool is_kept(const char *path)
{
    return strstr(path, REMOVAL_SAVED_SUFFIX) != NULL ||
           strstr(path, "/diverged/") != NULL;
}

/* After a forced recovery of the metadata, a broker cannot tell a deleted topic
 * from one that the metadata has lost, and keeps its directory. */
static bool is_stray(const struct search *s, const char *path)
{
    char mark[LIMIT_PATH];
    void *text = NULL;
    const char *name = strrchr(path, '/');
    if (s->world->result.forced == 0 || name == NULL) {
        return false;
    }
    snprintf(mark, sizeof mark, "%.*s/stray", (int)(name - path), path);
    bool is_marked = sim_disk_durable(s->broker->node, mark, &text) > 0;
    mem_free(text);
    return is_marked;
}

/* corruption/bad_segment.c copies files into other partitions' directories. */
static bool is_planted(const struct search *s, const struct value *v,
                       const char *path)
{
    char own[64];
    snprintf(own, sizeof own, "/%s-%d.", v->topic, (int)v->partition.partition);
    return s->world->options.corrupt && strstr(path, "/partitions/") != NULL &&
           strstr(path, own) == NULL;
}

static void note_found(struct search *s, const struct value *v,
                       const char *path)
{
    uint64_t deadline_ms = v->deadline_ms + v->leased_ms[s->broker->at];
    if (s->elapsed_ms >= deadline_ms) {
        sim_fail(s->world->sim,
                 "b%d still has the value of %s-%d offset %lld in %s, %llu s "
                 "after the cluster recovered, although %s",
                 s->broker->at, v->topic, (int)v->partition.partition,
                 (long long)v->offset, path,
                 (unsigned long long)(s->elapsed_ms / 1000), v->deletion);
    }
    if (s->deadline_ms == 0 || deadline_ms < s->deadline_ms) {
        s->deadline_ms = deadline_ms;
    }
}

static void search_file(void *arg, const char *path, uint64_t listed_size)
{
    struct search *s = arg;
    void *data = NULL;
    (void)listed_size;
    /* Before the first deadline, one value is enough to keep waiting. */
    if (is_kept(path) || (s->deadline_ms > 0 && s->elapsed_ms < DEADLINE_MS)) {
        return;
    }
    int64_t size = sim_disk_durable(s->broker->node, path, &data);
    for (int64_t at = 0; at < size; at++) {
        const uint8_t *bytes = data;
        const uint8_t *tag =
            memmem(bytes + at, (size_t)(size - at), MAGIC, MAGIC_BYTES);
        if (tag == NULL) {
            break;
        }
        at = tag - bytes;
        const struct value *v =
            value_of(s->world->deleted_values, tag, size - at);
        if (v != NULL && v->deletion != NULL && !is_planted(s, v, path) &&
            !is_stray(s, path)) {
            note_found(s, v, path);
        }
    }
    mem_free(data);
}

void deleted_values_finish(struct world *w)
{
    struct deleted_values *d = w->deleted_values;
    struct search s = {.world = w};
    for (size_t i = 0; i < d->n; i++) {
        set_deadline(w, &d->all[i]);
    }
    while (d->n > 0) {
        s.deadline_ms = 0;
        for (int i = 0; i < w->plan.n_brokers; i++) {
            s.broker = &w->brokers[i];
            sim_disk_list(s.broker->node, search_file, &s);
        }
        if (s.deadline_ms == 0) {
            return;
        }
        uint64_t ms = s.deadline_ms - s.elapsed_ms;
        ms = ms < SEARCH_EVERY_MS ? ms : SEARCH_EVERY_MS;
        for (uint64_t end = s.elapsed_ms + ms; s.elapsed_ms < end;) {
            note_leases(w);
            sim_run_for(w->sim, STEP_MS * SIM_MS);
            s.elapsed_ms += STEP_MS;
        }
    }
}

void deleted_values_new(struct world *w)
{
    w->deleted_values = calloc(1, sizeof *w->deleted_values);
}

void deleted_values_free(struct world *w)
{
    free(w->deleted_values->all);
    free(w->deleted_values);
}
