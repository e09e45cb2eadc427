/* Settling and coming back: what is applied goes into segments; the shard's
 * checkpoint names what is there; a start reads the checkpoint and what came
 * after the last snapshot of producer state, nothing else.
 *
 * The blob in the checkpoint, big-endian:
 *    0 u16 version 1         2 u16 number of epochs   4 u32 tail area
 *    8 i64 log start        16 i64 next offset       24 u64 bytes ever
 *   32 u64 chain            40 i64 active base       48 u64 its .log bytes
 *   56 u64 its side slots   64 i64 its running maximum timestamp
 *   72 i64 its first timestamp
 *   80 u64 snapshot index   88 u64 snapshot slot    96 u64 its bytes
 *  104 per epoch: i32 epoch, u64 first index, i64 first offset
 * Version 2 is for a partition that is or was a mirror: the state of
 * mirror/mirror_log.h follows. In version 3, its health follows too.
 * Version 4 is for a partition that is or was tiered: u16 version, the list of
 * tier/tier_list.h, and then a whole blob of an earlier version. */
#include "partition/storage/settling.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/feature_level.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/files/replica_dir.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/record/roll_marker.h"
#include "partition/storage/removal/removal.h"
#include "partition/state_snapshot.h"
#include "partition/tier/tier_leader.h"
#include "partition/tier/tier_retention.h"

#define BLOB_VERSION 1
#define BLOB_VERSION_MIRROR 2
#define BLOB_VERSION_HEALTH 3
#define BLOB_VERSION_TIER 4
#define BLOB_HEAD 104
#define BLOB_EPOCH 20
_Static_assert(BLOB_HEAD + LIMIT_EPOCHS * BLOB_EPOCH + MIRROR_LOG_BYTES +
                       MIRROR_HEALTH_BYTES + 2 + TIER_LIST_BYTES_MAX <=
                   SETTLE_BLOB_MAX,
               "epochs fit the checkpoint");

/* ---- the blob ------------------------------------------------------------ */
static uint32_t encode_log(const struct log_state *s, kafka_offset log_start,
                           const struct epochs *epochs, uint8_t *blob)
{
    uint16_t n = 0;
    uint8_t *to = blob + BLOB_HEAD;
    memset(blob, 0, BLOB_HEAD);
    for (uint32_t i = 0; i < epochs->count; i++) {
        const struct epoch_start *e = &epochs->starts[i];
        if (e->index.v > s->index.v) {
            break;
        }
        put_i32(to, e->epoch);
        put_u64(to + 4, e->index.v);
        put_i64(to + 12, e->offset.v);
        to += BLOB_EPOCH;
        n++;
    }
    put_u16(blob, BLOB_VERSION);
    if (s->mirror.phase != MIRROR_PHASE_NONE) {
        put_u16(blob, BLOB_VERSION_MIRROR);
        mirror_log_write(&s->mirror, to);
        to += MIRROR_LOG_BYTES;
    }
    if (s->mirror.has_health) {
        put_u16(blob, BLOB_VERSION_HEALTH);
        mirror_health_write(&s->mirror.health, to);
        to += MIRROR_HEALTH_BYTES;
    }
    put_u16(blob + 2, n);
    put_u32(blob + 4, s->tail_area ? 1 : 0);
    put_i64(blob + 8, log_start.v);
    put_i64(blob + 16, s->next.v);
    put_u64(blob + 24, s->bytes);
    put_u64(blob + 32, s->chain);
    put_i64(blob + 40, s->base.v);
    put_u64(blob + 48, s->position);
    put_u64(blob + 56, s->slots);
    put_i64(blob + 64, s->running_max);
    put_i64(blob + 72, s->first_timestamp);
    put_u64(blob + 80, s->snapshot_index.v);
    put_u64(blob + 88, s->snapshot_slot);
    put_u64(blob + 96, s->snapshot_bytes);
    return (uint32_t)(to - blob);
}

uint32_t settled_encode(const struct log_state *s, kafka_offset log_start,
                        const struct epochs *epochs,
                        const struct tier_list *tier,
                        uint8_t blob[SETTLE_BLOB_MAX])
{
    uint32_t size = 0;
    if (tier_list_is_used(tier)) {
        struct buffer b = {0};
        codec_put_u16(&b, BLOB_VERSION_TIER);
        tier_list_put(&b, tier);
        size = (uint32_t)b.size;
        ASSERT(size <= 2 + TIER_LIST_BYTES_MAX);
        memcpy(blob, b.data, size);
        buffer_free(&b);
    }
    return size + encode_log(s, log_start, epochs, blob + size);
}

/* Reads the tier list, if the blob has one, and advances to the rest. Nothing
 * is left after an invalid list. */
static void decode_tier(const uint8_t **blob, uint32_t *size,
                        struct tier_list *tier)
{
    struct reader r = codec_reader(*blob, *size);
    if (codec_get_u16(&r) == BLOB_VERSION_TIER) {
        tier_list_get(&r, tier);
        *blob = r.at;
        *size = codec_ok(&r) ? (uint32_t)r.left : 0;
    }
}

/* The table of epochs as it can be of a log that ends at (s->index, term). */
static bool epochs_fit(const struct log_state *s, raft_term_t term,
                       const struct epochs *epochs)
{
    for (uint32_t i = 0; i < epochs->count; i++) {
        const struct epoch_start *e = &epochs->starts[i];
        uint64_t index = i > 0 ? e[-1].index.v : 0;
        int64_t offset = i > 0 ? e[-1].offset.v : 0;
        if ((uint64_t)e->epoch > term.v || e->index.v <= index ||
            e->index.v > s->index.v || e->offset.v < offset ||
            e->offset.v > s->next.v) {
            return false;
        }
    }
    return true;
}

enum err settled_decode(const uint8_t *blob, uint32_t size, raft_term_t term,
                        struct log_state *s, kafka_offset *log_start,
                        struct epochs *epochs, struct tier_list *tier)
{
    decode_tier(&blob, &size, tier);
    if (size < BLOB_HEAD) {
        return ERR_CORRUPT;
    }
    bool has_health = get_u16(blob) == BLOB_VERSION_HEALTH;
    if (has_health || get_u16(blob) == BLOB_VERSION_MIRROR) {
        size -= MIRROR_LOG_BYTES + (has_health ? MIRROR_HEALTH_BYTES : 0U);
        if (!mirror_log_read(blob + size, &s->mirror) ||
            (has_health && !mirror_health_read(blob + size + MIRROR_LOG_BYTES,
                                               &s->mirror.health))) {
            return ERR_CORRUPT;
        }
        s->mirror.has_health = has_health;
    } else if (get_u16(blob) != BLOB_VERSION) {
        return ERR_UNSUPPORTED;
    }
    uint16_t n = get_u16(blob + 2);
    if (size != (uint32_t)BLOB_HEAD + (uint32_t)n * BLOB_EPOCH) {
        return ERR_CORRUPT;
    }
    s->tail_area = get_u32(blob + 4) != 0;
    log_start->v = get_i64(blob + 8);
    s->next.v = get_i64(blob + 16);
    s->bytes = get_u64(blob + 24);
    s->chain = get_u64(blob + 32);
    s->base.v = get_i64(blob + 40);
    s->position = get_u64(blob + 48);
    s->slots = get_u64(blob + 56);
    s->running_max = get_i64(blob + 64);
    s->first_timestamp = get_i64(blob + 72);
    s->snapshot_index.v = get_u64(blob + 80);
    s->snapshot_slot = get_u64(blob + 88);
    s->snapshot_bytes = get_u64(blob + 96);
    int32_t newest = -1;
    for (const uint8_t *at = blob + BLOB_HEAD; n > 0; n--, at += BLOB_EPOCH) {
        if (get_i32(at) <= newest) {
            return ERR_CORRUPT;
        }
        newest = get_i32(at);
        epochs_append(epochs, newest, (log_index){get_u64(at + 4)},
                      (kafka_offset){get_i64(at + 12)});
    }
    kafka_offset local_start = tier_list_local_start(tier, *log_start);
    if (log_start->v < 0 || s->next.v < log_start->v || s->base.v < 0 ||
        s->base.v > s->next.v || s->snapshot_slot > s->slots ||
        s->snapshot_index.v > s->index.v ||
        (s->slots == 0 && (s->next.v > local_start.v || s->position > 0)) ||
        !tier_list_is_valid(tier, *log_start, s->next) ||
        !epochs_fit(s, term, epochs)) {
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

bool partition_has_files(const struct partition_shard *shard,
                         const struct partition_id *id)
{
    uint32_t size;
    const uint8_t *blob = raft_host_settled(shard->options.host, id, &size);
    struct tier_list tier = {0};
    decode_tier(&blob, &size, &tier);
    tier_list_free(&tier);
    return size >= BLOB_HEAD && (get_u64(blob + 56) > 0 || /* side slots */
                                 get_u64(blob + 80) > 0);  /* a snapshot */
}

/* ---- restore ------------------------------------------------------------- */
void flush_forget_state(struct partition *p)
{
    producers_free(p->producers);
    p->producers = producers_new();
    share_table_clear(&p->shares.table);
}

/* Forgets everything: a new state is about to be restored. */
static void reset(struct partition *p)
{
    partition_stop_jobs(p);
    while (ring_count(&p->log.ring) > 0) {
        ring_pop_back(&p->log.ring);
    }
    epochs_free(&p->log.epochs);
    flush_forget_state(p);
    corruption_free(p);
    aborted_free(&p->aborted);
    segments_reset(p);
    file_cache_forget(p->shard->files, p->number, -1);
    memset(&p->flush.state, 0, sizeof p->flush.state);
    p->flush.state.running_max = p->flush.state.first_timestamp = -1;
    bypass_reset(&p->bypass);
    recycle_give_up(p);
    erasure_reset(p);
    p->roll.last.v = 0;
    p->flush.dir_made = false;
    p->log.start.v = 0;
    tier_list_free(&p->tier.list);
}

static enum err restore(struct partition *p, log_index settled,
                        raft_term_t term, const uint8_t *blob, uint32_t size)
{
    enum err status = ERR_OK;
    reset(p);
    partition_wake_waiters(p);
    p->flush.state.index = settled;
    if (size > 0) {
        status = settled_decode(blob, size, term, &p->flush.state,
                                &p->log.start, &p->log.epochs, &p->tier.list);
    }
    p->flush.state.first_stored_ms = env_wall_ms(p->env);
    p->flush.log_start = p->log.start;
    tier_list_copy(&p->flush.tier, &p->tier.list);
    p->log.last = p->log.applied = settled;
    mirror_restore(p, &p->flush.state.mirror);
    p->log.end = p->log.high_watermark = p->flush.state.next;
    p->log.end_bytes = p->log.applied_bytes = p->flush.state.bytes;
    return status == ERR_OK ? replica_files_take(p, size == 0) : status;
}

enum err settled_restore(void *sm, log_index settled, raft_term_t term,
                         const uint8_t *blob, uint32_t size)
{
    struct partition *p = sm;
    enum err status = restore(p, settled, term, blob, size);
    if (err_is_shortage(status)) {
        /* What could not be opened may be whole: it is tried again. */
        file_cache_close_unused(p->shard->files);
    } else if (status != ERR_OK && status != ERR_NOT_READY) {
        log_error(
            "partition",
            "%s: the segments in %s cannot be used: %s. They are kept. If no "
            "other replica can lead, run `flotilla partition force-recover`",
            p->name, p->dir, err_text(status));
        status = status == ERR_IO    ? ERR_IO
                 : p->flush.unusable ? ERR_LOST
                                     : ERR_CORRUPT;
    }
    return status;
}

/* ---- settle -------------------------------------------------------------- */
#define TIERED_SEGMENT_MIN ((uint64_t)1 << 20)
/* By default, smaller segments are not recycled. */
#define STAGGERED_SEGMENT_MIN ((uint64_t)16 << 20)
#define GOLDEN_RATIO_16 40503U /* its fraction, in 16 bits */
/* A flush may take this part of the time that an upload or compaction has. */
#define PROMISED_TIME_PART 4

struct settle_context {
    struct settle settle;
    struct partition *partition;
    kafka_offset log_start; /* at the job's end */
    struct epochs epochs;   /* a copy, for the worker */
    struct tier_list tier;  /* a copy, for the worker */
    bool awaits_restore;    /* see struct unrestored */
};

/* How old a segment may become, by its records' timestamps. The jitter is the
 * same on every replica. */
static int64_t segment_age_max(const struct partition *p, kafka_offset base)
{
    const struct partition_config *c = &p->config;
    int64_t age = c->segment_ms;
    if (c->cleanup_compact && c->max_compaction_lag_ms > 0 &&
        c->max_compaction_lag_ms < age) {
        age = c->max_compaction_lag_ms;
    }
    int64_t jitter = c->segment_jitter_ms < age ? c->segment_jitter_ms : age;
    if (jitter > 0) {
        uint64_t seed = side_chain((uint64_t)base.v, (log_index){1},
                                   (raft_term_t){(uint64_t)p->id.partition},
                                   ENTRY_NOOP, p->id.topic.b[0], 0);
        age -= (int64_t)(seed % (uint64_t)jitter);
    }
    return age;
}

/* Whether a batch closes the segment with this base, which is `age` old by
 * then. `start` is the log start at that batch. */
static bool closes_by_age(const struct partition *p, const struct log_entry *e,
                          kafka_offset base, int64_t age, kafka_offset start)
{
    return age > segment_age_max(p, base) ||
           is_roll_marker(e->attributes, e->producer_id) ||
           (start.v > base.v && age > erasure_segment_age_ms(p));
}

/* Only whole segments can be removed, so those of a tiered topic are not much
 * larger than its objects. */
static uint64_t full_segment_bytes(const struct partition *p)
{
    uint64_t configured = (uint64_t)p->config.segment_bytes;
    uint64_t tiered = 2 * p->shard->options.tier.object_bytes;
    tiered = tiered > TIERED_SEGMENT_MIN ? tiered : TIERED_SEGMENT_MIN;
    return p->config.tier.enabled && tiered < configured ? tiered : configured;
}

/* While a segment rolls, its batches are written twice. Evenly loaded
 * partitions would all roll together and overload the disk. So the first
 * segment of each is smaller by its own amount, which spreads all later rolls
 * too. */
static uint64_t segment_bytes_max(const struct partition *p, kafka_offset base)
{
    uint64_t bytes = full_segment_bytes(p);
    /* Multiples of the golden ratio are spread evenly for any count. */
    uint16_t phase = (uint16_t)((uint32_t)p->id.partition * GOLDEN_RATIO_16);
    return base.v == 0 && bytes > STAGGERED_SEGMENT_MIN
               ? bytes - ((bytes - STAGGERED_SEGMENT_MIN) * phase >> 16)
               : bytes;
}

/* Whether the active segment is closed at this size to free a low disk. Some of
 * its records are only needed in the store, and the others soon will be. */
static bool rolls_early(struct partition *p, uint64_t position)
{
    return position >= TIERED_SEGMENT_MIN &&
           partition_local_start(p).v > p->flush.state.base.v &&
           tier_frees_space(p);
}

/* What has no time is as old as its place in the files. */
static int64_t batch_time(const struct log_entry *e, const struct settle *s)
{
    return e->max_timestamp >= 0 ? e->max_timestamp : s->now_ms;
}

/* What lies below the log's start as a whole goes at once, also when nothing
 * new comes, and what has not been written yet never is: a disk that is full
 * has no room for it. Not while a peer reads the old segments, and not where
 * what follows needs more than one: the list of segments would have to be
 * written before the checkpoint that makes it true.
 *
 * Segments of one name must begin with the same entry on every replica
 * (catchup.c): but for the log's first, which begins with the first entry, that
 * is a batch or a roll entry. While there is none there are no files; releases
 * that know no levels could not tell their followers. */
static void plan_anew(struct partition *p, struct settle *s)
{
    if (bypass_last_index(&p->bypass).v > p->log.applied.v) {
        return; /* more than this job has is in the old segment alone */
    }
    bool no_files = s->from.slots == 0 && s->from.next.v > 0;
    uint64_t rest = 0;
    size_t first = s->n_entries;
    bool gone = false;  /* something that is not written yet */
    bool rolls = false; /* a roll entry follows a batch that stays */
    if (!no_files && (partition_local_start(p).v < s->from.next.v ||
                      !files_available(p, JOB_DROP_ALL))) {
        return;
    }
    for (size_t i = 0; i < s->n_entries; i++) {
        const struct log_entry *e =
            ring_at(&p->log.ring, ring_find(&p->log.ring, s->entries[i].index));
        if (e->rolls) {
            first = i < first ? i : first;
            rolls = rolls || rest > 0;
        } else if (e->type != ENTRY_DATA) {
            continue;
        } else if (e->base_offset.v + e->last_delta <
                   partition_local_start(p).v) {
            gone = true;
            first = s->n_entries;
        } else {
            first = i < first ? i : first;
            rest += e->size;
        }
    }
    if (!no_files &&
        (rest > (uint64_t)p->config.segment_bytes || rolls ||
         (!gone && s->from.position == 0) ||
         (first == s->n_entries && group_level(p->group) < LEVEL_FEATURES))) {
        return;
    }
    s->anew = true;
    s->n_gone = first;
}

bool settle_would_roll(struct partition *p, const struct log_entry *e,
                       uint64_t position)
{
    int64_t now = env_wall_ms(p->env);
    int64_t time = e->max_timestamp >= 0 ? e->max_timestamp : now;
    int64_t first = p->flush.state.first_timestamp;
    return position + e->size > segment_bytes_max(p, p->flush.state.base) ||
           rolls_early(p, position) ||
           closes_by_age(p, e, p->flush.state.base,
                         time - (first >= 0 ? first : now), p->log.start);
}

/* Where segments begin: decided here, so that the worker only writes. */
static void plan_rolls(struct partition *p, struct settle *s)
{
    ASSERT(s->n_gone <= s->n_entries);
    uint64_t position = s->anew ? 0 : s->from.position;
    int64_t first = s->from.first_timestamp;
    /* All that is there goes: closed, if it cannot go at once. */
    bool gone =
        (position > 0 && partition_local_start(p).v >= s->from.next.v) ||
        rolls_early(p, position);
    bool one = s->anew && s->from.slots > 0;
    kafka_offset base = s->from.base;
    /* As of each entry, so that replicas agree whenever they flush. */
    kafka_offset start = p->flush.log_start;
    for (size_t i = s->n_gone; i < s->n_entries; i++) {
        struct settle_entry *e = &s->entries[i];
        const struct log_entry *in =
            ring_at(&p->log.ring, ring_find(&p->log.ring, e->index));
        if (e->type == ENTRY_CONTROL &&
            control_log_start(e->payload, e->size).v > start.v) {
            start = control_log_start(e->payload, e->size);
        }
        if (in->rolls && position > 0) {
            ASSERT(!one && e->index.v > bypass_last_index(&p->bypass).v);
            e->roll = true;
            gone = false;
            position = 0;
            s->n_closed++;
        }
        if (e->type != ENTRY_DATA) {
            continue;
        }
        bool full = position + e->size > segment_bytes_max(p, base);
        bool old = closes_by_age(p, in, base, batch_time(in, s) - first, start);
        if (position > 0 && (full || old || gone) && !one &&
            e->index.v > bypass_last_index(&p->bypass).v) {
            e->roll = true;
            gone = false;
            position = 0;
            s->n_closed++; /* room for it */
        }
        if (position == 0) {
            first = batch_time(in, s);
            base = in->base_offset;
        }
        position += e->size;
    }
}

/* Of a marker that aborted something: where that began; else -1. */
static kafka_offset aborted_from(const struct partition *p,
                                 const struct log_entry *e)
{
    const struct aborted_transaction *t =
        aborted_is_empty(&p->aborted) || e->type != ENTRY_DATA
            ? NULL
            : aborted_at(&p->aborted, e->base_offset);
    return t == NULL ? (kafka_offset){-1} : t->first;
}

static void plan_entries(struct partition *p, struct settle *s)
{
    s->n_entries = (size_t)(p->log.applied.v - p->flush.state.index.v);
    s->entries = mem_zalloc(s->n_entries * sizeof *s->entries);
    for (size_t i = 0; i < s->n_entries; i++) {
        log_index index = {p->flush.state.index.v + 1 + i};
        uint32_t at = ring_find(&p->log.ring, index);
        ASSERT(at < ring_count(&p->log.ring)); /* not settled: in memory */
        const struct log_entry *e = ring_at(&p->log.ring, at);
        struct group_entry view = ring_view(p, at);
        s->entries[i] = (struct settle_entry){
            .index = index,
            .term = e->term,
            .type = e->type,
            .size = e->size,
            .crc = e->crc,
            .payload = view.payload,
            .chunk = view.chunk,
            .aborted_from = aborted_from(p, e),
        };
        if (view.chunk != NULL) {
            log_chunk_ref(view.chunk);
        }
    }
}

static void plan_snapshot(struct partition *p, struct settle *s)
{
    bool rolls = s->n_closed > s->n_closed_before;
    uint64_t slots = s->from.slots + s->n_entries;
    bool bad = p->flush.bad_snapshot.v != 0 &&
               p->flush.bad_snapshot.v == s->from.snapshot_index.v;
    if (!rolls && !bad && !p->flush.snapshot_wanted && !s->anew &&
        s->from.slots > 0 &&
        slots - s->from.snapshot_slot < LIMIT_PRODUCER_SLOTS) {
        return;
    }
    s->snapshot_due = true;
    state_snapshot_save(p->producers, &p->shares.table, &s->snapshot);
}

/* A segment begins with two files, the list of them and a snapshot. */
#define ROLL_BYTES (128 << 10)

static void plan_costs(const struct partition *p, const struct settle *s,
                       struct settle_job *job)
{
    job->bytes = ROLL_BYTES + s->snapshot.size;
    for (size_t i = s->n_gone; i < s->n_entries; i++) {
        job->bytes += SIDE_SLOT + s->entries[i].size;
    }
    if (!s->anew) {
        job->bytes -= prewritten_bytes(&s->prewritten, s->from.position,
                                       p->log.applied_bytes - s->from.bytes);
    }
    job->frees = s->anew || (segments_closed_count(&p->segments) > 0 &&
                             partition_segment_at(p, 1).base.v <=
                                 partition_local_start(p).v);
}

static enum err settle_run(struct settle_job *job)
{
    struct settle_context *c = job->arg;
    struct settle *s = &c->settle;
    s->scratch = job->scratch;
    /* Only a shortage is retried. Any other error would end the process. */
    enum err status = c->awaits_restore ? ERR_NOSPACE : ERR_OK;
    if (status == ERR_OK && s->make_dir) {
        status = replica_dir_make(c->partition);
    }
    status = status == ERR_OK ? settle_write(s) : status;
    if (status != ERR_OK) {
        return status;
    }
    job->n_files = job->n_dirs = 0;
    if (s->to.slots > 0 && s->log_dirty) {
        job->files[job->n_files++] =
            s->new_log != NULL ? s->new_log : s->log.file;
    }
    if (s->to.slots > 0) {
        job->files[job->n_files++] =
            s->new_side != NULL ? s->new_side : s->side.file;
    }
    if (s->created || s->make_dir) {
        job->dirs[job->n_dirs++] = s->dir;
    }
    uint8_t blob[SETTLE_BLOB_MAX];
    uint32_t size =
        settled_encode(&s->to, c->log_start, &c->epochs, &c->tier, blob);
    settle_job_set_blob(job, blob, size);
    return ERR_OK;
}

static enum file_kind log_kind(const struct settle *s)
{
    return s->cached ? FILE_LOG_FLUSH : FILE_LOG_DIRECT;
}

/* The host flushes a whole shard at once, so the flush begins in its next
 * round. It keeps its place in the queue until then. */
static void flush_resume(struct partition *p)
{
    group_flush_resume(p->group);
}

bool settle_begin(void *sm, struct settle_job *job)
{
    struct partition *p = sm;
    if (p->log.applied.v == p->flush.state.index.v) {
        files_cancel(p, JOB_FLUSH);
        return false;
    }
    if (!files_request(p, JOB_FLUSH, flush_resume)) {
        return false;
    }
    struct settle_context *c = mem_zalloc(sizeof *c);
    struct settle *s = &c->settle;
    c->partition = p;
    c->log_start = p->log.start;
    tier_list_copy(&c->tier, &p->tier.list);
    s->env = p->env;
    s->dir = p->dir;
    s->group = p->id;
    s->make_dir = !p->flush.dir_made;
    s->now_ms = env_wall_ms(p->env);
    s->from = p->flush.state;
    s->from.mirror = mirror_committed(&p->mirror); /* carried over to s->to */
    if (s->from.first_timestamp < 0) { /* an older release settled it */
        s->from.first_timestamp = s->now_ms;
    }
    s->stable = partition_last_stable(p);
    s->tells_stable = group_level(p->group) >= LEVEL_TRANSACTIONS;
    prewritten_copy(&s->prewritten, bypass_prewritten(&p->bypass));
    page_cache_choose_writes(p); /* no flush begins while runs are written */
    s->cached = page_cache_takes_writes(&p->cache);
    plan_entries(p, s);
    s->n_closed = s->n_closed_before = segments_closed_count(&p->segments);
    s->compacted = segments_compacted(&p->segments);
    s->frames_good = segments_frames_good(&p->segments);
    plan_anew(p, s);
    c->awaits_restore = !s->anew && !files_available(p, JOB_FLUSH_WRITE);
    plan_rolls(p, s);
    recycle_flush_begins(p, s);
    plan_snapshot(p, s);
    s->closed = mem_alloc((s->n_closed + 1) * sizeof *s->closed);
    for (size_t i = 0; i < s->n_closed_before; i++) {
        s->closed[i] = segments_closed(&p->segments)[i];
    }
    epochs_append_all(&c->epochs, &p->log.epochs);
    if (s->from.slots > 0 && !s->anew) {
        struct file_key key = {p->number, s->from.base.v, log_kind(s), 0};
        file_cache_take(p->shard->files, &key, &s->log);
        key.kind = FILE_SIDE_FLUSH;
        file_cache_take(p->shard->files, &key, &s->side);
    }
    job->upto = p->log.applied;
    ASSERT(job->upto.v > p->flush.state.index.v);
    plan_costs(p, s, job);
    job->new_dir = s->make_dir ? s->dir : NULL;
    job->run = settle_run;
    job->arg = c;
    s->may_cut = !bypass_is_wanted(&p->bypass);
    s->needed = bypass_needed_bytes(p);
    bypass_flush_begins(
        p, s->may_cut || s->anew || s->n_closed > s->n_closed_before);
    files_acquire(p, JOB_FLUSH);
    partition_ref(p);
    return true;
}

/* Files that a roll made go to the cache under their own segment. */
static void keep_new_files(struct partition *p, struct settle *s)
{
    struct file_key key = {p->number, s->to.base.v, log_kind(s), 0};
    struct file_use use;
    if (s->new_log == NULL) {
        return;
    }
    file_cache_take(p->shard->files, &key, &use);
    use.file = s->new_log;
    file_cache_give(p->shard->files, &use);
    key.kind = FILE_SIDE_FLUSH;
    file_cache_take(p->shard->files, &key, &use);
    use.file = s->new_side;
    file_cache_give(p->shard->files, &use);
}

/* The snapshot that the new checkpoint does not name any more. */
struct old_snapshot {
    struct env_work work;
    struct env *env;
    char path[LIMIT_PATH];
};

static void old_snapshot_run(struct env_work *work)
{
    struct old_snapshot *o = work->arg;
    removal_discard(o->env, o->path, REMOVAL_OBSOLETE);
}

static void old_snapshot_done(struct env_work *work)
{
    mem_free(work->arg);
}

static void remove_old_snapshot(struct partition *p, log_index old)
{
    /* One that a replica may be reading goes at the next start. */
    if (old.v == 0 || old.v == p->flush.state.snapshot_index.v ||
        !files_available(p, JOB_DROP_SNAPSHOT)) {
        return;
    }
    struct old_snapshot *o = mem_zalloc(sizeof *o);
    o->env = p->env;
    segment_path(o->path, p->dir, (int64_t)old.v, "producers");
    partition_work(p->env, &o->work, old_snapshot_run, old_snapshot_done, o);
}

/* None of what was settled before counts any more. */
static void remove_all(struct partition *p)
{
    /* A job that began to build during the flush has not switched yet, and will
     * find its inputs gone. */
    ASSERT(!files_in_use(&p->files, FILES_REPLACE | FILES_RECEIVE));
    size_t n = partition_segment_count(p);
    if (n == 0) {
        return;
    }
    struct segment *gone = mem_alloc(n * sizeof *gone);
    for (size_t i = 0; i < n; i++) {
        gone[i] = partition_segment_at(p, i);
    }
    closed_segments_drop(p, segments_closed_count(&p->segments));
    segments_remove(p, gone, n);
    mem_free(gone);
}

static void settle_adopt(struct partition *p, struct settle_context *c)
{
    struct settle *s = &c->settle;
    log_index old = p->flush.state.snapshot_index;
    /* nobody else settles, and neither goes back */
    ASSERT(s->from.index.v == p->flush.state.index.v &&
           s->to.index.v > p->flush.state.index.v);
    ASSERT(c->log_start.v >= p->flush.log_start.v);
    ASSERT(s->anew ||
           s->n_closed_before == segments_closed_count(&p->segments));
    if (s->anew) {
        remove_all(p);
    }
    if (s->anew || s->to.base.v != s->from.base.v) {
        bypass_segment_changed(&p->bypass);
    }
    p->flush.state = s->to;
    p->flush.snapshot_wanted &= !s->snapshot_due;
    p->flush.log_start = c->log_start;
    tier_list_copy(&p->flush.tier, &c->tier);
    p->flush.dir_made = true;
    if (s->n_closed > s->n_closed_before) {
        segments_rolled(p, s->closed, s->n_closed);
        s->closed = NULL;
    }
    keep_new_files(p, s);
    remove_old_snapshot(p, old);
}

void settle_end(void *sm, struct settle_job *job)
{
    struct partition *p = sm;
    struct settle_context *c = job->arg;
    struct settle *s = &c->settle;
    /* No restore has run, so the flush has not written to a nameless file. */
    ASSERT(s->anew || c->awaits_restore || partition_is_closed(p) ||
           files_still_allow(&p->files, JOB_FLUSH_WRITE));
    file_cache_give(p->shard->files, &s->log);
    file_cache_give(p->shard->files, &s->side);
    if (job->status == ERR_OK) {
        settle_adopt(p, c);
    } else if (s->new_log != NULL) { /* written, but no checkpoint names it */
        env_file_close(s->new_log);
        env_file_close(s->new_side);
    }
    if (job->status != ERR_OK && s->created) {
        leftovers_expect(p); /* the next flush may roll at other offsets */
    }
    for (size_t i = 0; i < s->n_entries; i++) {
        if (s->entries[i].chunk != NULL) {
            log_chunk_unref(s->entries[i].chunk);
        }
    }
    recycle_flush_ended(p, s);
    mem_free(s->entries);
    mem_free(s->closed);
    prewritten_free(&s->prewritten);
    buffer_free(&s->snapshot);
    epochs_free(&c->epochs);
    tier_list_free(&c->tier);
    mem_free(c);
    bypass_flush_ended(p);
    retention_remove(p);
    files_release(p, JOB_FLUSH);
    files_wake(p); /* now, or the next flush might always come first */
    recycle_maintain(p);
    tier_leader_wake(p);
    partition_unref(p);
}

void flush_renew_snapshot(struct partition *p, log_index bad)
{
    if (bad.v != p->flush.state.snapshot_index.v) {
        return;
    }
    if (bad.v != p->flush.bad_snapshot.v) {
        log_warn(
            "partition",
            "%s: the producer state snapshot is corrupt; writing a new one",
            p->name);
    }
    p->flush.bad_snapshot = bad;
    retention_touch(p);
}

void flush_index_rebuilt(struct partition *p, uint64_t aborted_slot)
{
    ASSERT(!files_in_use(&p->files, FILES_APPEND));
    p->flush.state.aborted_slot = aborted_slot;
    flush_request_snapshot(p);
}

void flush_request_snapshot(struct partition *p)
{
    p->flush.snapshot_wanted = true;
    retention_touch(p);
}

/* The age of unflushed entries at which some job needs them in the files. */
static uint64_t needed_at_age_ms(const struct partition *p)
{
    const struct partition_config *c = &p->config;
    uint64_t ms = UINT64_MAX;
    if (partition_local_start(p).v > flush_local_start(&p->flush).v ||
        p->log.start.v > p->flush.log_start.v || roll_is_pending(p) ||
        p->flush.snapshot_wanted ||
        (p->flush.bad_snapshot.v != 0 &&
         p->flush.bad_snapshot.v == p->flush.state.snapshot_index.v)) {
        return 0;
    }
    if (c->tier.enabled && partition_role(p).is_leader) {
        ms = p->shard->options.tier.upload_interval_ms / PROMISED_TIME_PART;
    }
    if (c->cleanup_compact && c->max_compaction_lag_ms > 0) {
        uint64_t lag = (uint64_t)c->max_compaction_lag_ms / PROMISED_TIME_PART;
        ms = lag < ms ? lag : ms;
    }
    /* Retention and rolls see only flushed records. */
    if (c->cleanup_delete && c->retention_ms >= 0 &&
        (uint64_t)c->retention_ms < ms) {
        ms = (uint64_t)c->retention_ms;
    }
    return (uint64_t)c->segment_ms < ms ? (uint64_t)c->segment_ms : ms;
}

void flush_maintain(struct partition *p)
{
    if (p->group != NULL && p->log.applied.v > p->flush.state.index.v) {
        group_flush_within(p->group, needed_at_age_ms(p));
    }
}

/* ---- invariants ---------------------------------------------------------- */
void flush_check(const struct partition *p)
{
    const struct log_state *s = &p->flush.state;
    ASSERT(s->base.v <= s->next.v);
    ASSERT(s->snapshot_index.v <= s->index.v);
    ASSERT(s->snapshot_slot <= s->slots && s->aborted_slot <= s->slots);
    ASSERT(IMPLIES(s->slots == 0, s->position == 0));

    ASSERT(IMPLIES(s->slots > 0, p->flush.dir_made));
}
