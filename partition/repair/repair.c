/* Damage in what is settled: found by reads and by a background scrub, never
 * served, repaired in place from peers.
 *
 * One segment at a time is looked through on a worker, slot by slot of its side
 * file, batch by batch. What is damaged is fetched by identity, from any
 * replica that has it (group_fetch):
 *   a batch         by log index; its side entry says length and checksums
 *   slots           one by one by log index; the chain from the last good slot
 *                   proves each, position and running maximum are our own
 *   the side head   from a replica with a segment of the same name; the chain
 *                   into the first entry proves it when it is looked at again
 * and written durably in its place; then the segment is looked through again.
 * Files of another partition are left to the rebuild, which moves them away.
 * A batch that no replica has is taken from the object store, if it is there.
 * Anything else is rebuilt locally if possible (index_rebuild.h). The
 * rest is not served, is reported (corruption.h), and is tried again later.
 *
 * Segments that were compacted may be other bytes on every replica: a batch is
 * repaired where a peer has the same one, not rewritten or rewritten to the
 * same bytes. For other damage in them all of the range is taken over from a
 * peer (refetch.c). */
#include "partition/repair/repair.h"

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/env/scheduler/rate_limit.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/repair/read_window.h"
#include "partition/storage/removal/removal.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_find.h"
#include "raft/recovery/catchup.h"
#include "raft/recovery/unusable.h"

#define ITEMS_MAX 64
#define STEP_BYTES ((uint64_t)1 << 20) /* looked at by one work */
/* After what could not be fetched, doubled up to AGAIN_MAX_MS while it cannot:
 * who reads at a peer holds a lease there for 30 s, during which neither
 * retention nor compaction goes on. */
#define AGAIN_MS 10000
#define AGAIN_MAX_MS 40000
#define ROUNDS_MAX 1000 /* of one segment, ITEMS_MAX repairs each */
#define SCRUB_TICK_MS 250
/* Partitions looked at in one tick for something to scrub. */
#define SCRUB_LOOKS 256

enum damage_kind { DAMAGE_BATCH, DAMAGE_SLOTS, DAMAGE_HEAD, DAMAGE_FOREIGN };

struct damage {
    enum damage_kind kind;
    log_index first;
    struct side_entry entry; /* BATCH */
    uint64_t slot_from, slot_to;
    /* SLOTS: of the log before `first` */
    uint64_t chain, position, aborted_slot;
    int64_t running_max;
};

/* Where looking through a segment stands. */
struct scan {
    struct read_window log, side; /* within one work */
    uint64_t slot;                /* 0: at its head */
    log_index next;
    bool chain_known;
    uint64_t chain, position;
    uint64_t aborted_slot; /* newest that tells of an aborted transaction */
    int64_t running_max;
    uint64_t bytes; /* read by this work */
    bool over;
};

struct repair {
    struct partition *partition;
    struct segment_view view;
    struct env_work work;
    bool working, stopped, scrubs, taken;
    bool closed;  /* the segment was closed when the repair began */
    bool missing; /* the last step did not find a file of the segment */
    struct scan scan;
    enum err status;
    struct damage items[ITEMS_MAX];
    size_t n_items, at;
    uint64_t rounds, repaired, failed;
    bool verifies;      /* is part of repair_verify_all */
    log_index snapshot; /* checked with the active segment; 0: none */
    bool bad_snapshot;
    /* What no peer has supplied in this round. */
    struct corrupt_segment corrupt;
    bool bad_index, bad_marker;
    struct index_rebuild rebuild;
    bool index_rebuilt, batches_rebuilt;
    struct group_fetch fetch;
    struct tier_find find;
    /* the item under way */
    log_index index;
    uint64_t chain, position, aborted_slot;
    int64_t running_max;
    struct side_entry entry;
    struct buffer bytes;
};

static void item_next(struct repair *r);
static bool rebuild_begin(struct repair *r);
static void verify_continue(struct partition *p);
static void recreate_begin(struct partition *p);

/* ---- looking through a segment, on a worker ------------------------------ */
static struct damage *damage_add(struct repair *r, enum damage_kind kind)
{
    const struct scan *s = &r->scan;
    ASSERT(r->n_items < ITEMS_MAX);
    r->items[r->n_items] = (struct damage){.kind = kind,
                                           .first = s->next,
                                           .slot_from = s->slot,
                                           .chain = s->chain,
                                           .position = s->position,
                                           .aborted_slot = s->aborted_slot,
                                           .running_max = s->running_max};
    return &r->items[r->n_items++];
}

/* Zeros where the file is too short. */
static enum err read_slot(struct repair *r, uint64_t slot,
                          uint8_t bytes[SIDE_SLOT])
{
    size_t got = 0;
    const uint8_t *from;
    enum err e =
        read_window_get(&r->scan.side, slot == 0 ? 0 : side_offset(slot),
                        SIDE_SLOT, &from, &got);
    if (e == ERR_OK) {
        memcpy(bytes, from, got);
    }
    memset(bytes + got, 0, SIDE_SLOT - got);
    r->scan.bytes += SIDE_SLOT;
    return e;
}

static enum err scan_head(struct repair *r)
{
    struct scan *s = &r->scan;
    uint8_t bytes[SIDE_SLOT];
    struct side_head head;
    enum err e = ERR_OK;
    /* A closed segment no longer needs the copies of its tails. Those of the
     * active one are left to the flushes, which overwrite them. */
    if (r->closed) {
        e = stored_file_clear_unreadable(r->view.side.file, SIDE_TAILS_AT,
                                         SIDE_SLOTS_AT - SIDE_TAILS_AT, NULL);
    }
    e = e == ERR_OK ? read_slot(r, 0, bytes) : e;
    if (e != ERR_OK) {
        return e;
    }
    s->slot = 1;
    s->position = 0;
    s->running_max = -1;
    s->aborted_slot = 0;
    if (segment_is_foreign(&r->view, &r->partition->id, &head)) {
        damage_add(r, DAMAGE_FOREIGN);
        s->over = true;
    } else if (side_head_read(bytes, &head) == ERR_OK) {
        s->next = head.first;
        s->chain = head.chain;
        s->chain_known = true;
    } else {
        damage_add(r, DAMAGE_HEAD);
        s->over = true; /* then once more */
    }
    return ERR_OK;
}

static bool entry_fits(const struct repair *r, const struct side_entry *e)
{
    const struct scan *s = &r->scan;
    if (!side_is_at(e, s->position) || e->aborted_back >= s->slot ||
        (e->type == ENTRY_DATA &&
         (e->size < BATCH_HEADER_SIZE ||
          e->position + e->size > r->view.segment.bytes)) ||
        s->slot + side_slots(e->type, e->size) > r->view.segment.slots) {
        return false;
    }
    if (r->view.segment.compaction == 0 && e->gone > 0 && s->chain_known) {
        return e->index.v >= s->next.v + e->gone - 1; /* it overlaps no entry */
    }
    if (r->view.segment.compaction != 0 || e->gone > 0 || e->rewritten) {
        return e->index.v >= s->next.v;
    }
    return e->index.v == s->next.v &&
           (!s->chain_known || side_chain(s->chain, e->index, e->term, e->type,
                                          e->size, e->payload_crc) == e->chain);
}

/* Slots from here on are no entry: up to the next one that is. */
static enum err scan_slots(struct repair *r)
{
    struct scan *s = &r->scan;
    struct damage *d = damage_add(r, DAMAGE_SLOTS);
    uint8_t bytes[SIDE_SLOT];
    struct side_entry e;
    enum err status = ERR_OK;
    while (++s->slot < r->view.segment.slots && status == ERR_OK) {
        status = read_slot(r, s->slot, bytes);
        if (status == ERR_OK && side_entry_read(bytes, &e) == ERR_OK &&
            e.index.v > s->next.v &&
            e.index.v - s->next.v <= s->slot - d->slot_from) {
            s->next = e.index;
            s->position = e.position;
            s->running_max = e.running_max;
            s->aborted_slot = e.aborted_back > 0 ? s->slot - e.aborted_back : 0;
            s->chain_known = false;
            break;
        }
    }
    d->slot_to = s->slot;
    return status;
}

static enum err scan_content(struct repair *r, const struct side_entry *e)
{
    struct scan *s = &r->scan;
    uint64_t slots = side_slots(e->type, e->size);
    uint8_t *bytes = NULL;
    size_t got = 0;
    enum err status;
    if (e->type != ENTRY_DATA) {
        status = segment_read_payload(&r->view, s->slot, e, &bytes);
        if (status == ERR_OK) {
            mem_free(bytes);
        } else if (status == ERR_CORRUPT) {
            damage_add(r, DAMAGE_SLOTS)->slot_to = s->slot + slots;
            status = ERR_OK;
        }
        s->bytes += slots * SIDE_SLOT;
        return status;
    }
    const uint8_t *batch;
    status = read_window_get(&s->log, e->position, e->size, &batch, &got);
    if (status == ERR_OK && (got < e->size || !segment_batch_is(batch, e))) {
        damage_add(r, DAMAGE_BATCH)->entry = *e;
    }
    s->bytes += e->size;
    return status;
}

static enum err scan_entry(struct repair *r)
{
    struct scan *s = &r->scan;
    uint8_t bytes[SIDE_SLOT];
    struct side_entry e;
    enum err status = read_slot(r, s->slot, bytes);
    if (status != ERR_OK) {
        return status;
    }
    if (side_entry_read(bytes, &e) != ERR_OK || !entry_fits(r, &e)) {
        return scan_slots(r);
    }
    s->next = e.index;
    status = scan_content(r, &e);
    s->next.v++;
    s->chain = e.chain;
    s->chain_known = true;
    s->position = e.position + (e.type == ENTRY_DATA ? e.size : 0);
    s->running_max = e.running_max;
    s->aborted_slot = side_newest_aborted(&e, s->slot);
    s->slot += side_slots(e.type, e.size);
    return status;
}

/* A scan checks the disk, not the page cache. That also avoids the kernel's
 * large read-ahead, behind which the WAL's writes would wait. NULL on errors.
 */
static struct env_file *open_direct(const struct segment_view *v)
{
    char path[LIMIT_PATH];
    struct env_file *file;
    segment_file(path, v->dir, &v->segment, "log");
    enum err e =
        env_file_open(v->env, path, ENV_FILE_READ | ENV_FILE_DIRECT, &file);
    return e == ERR_OK ? file : NULL;
}

/* While the state is in memory, a new snapshot loses nothing. */
static void scan_snapshot(struct repair *r)
{
    char path[LIMIT_PATH];
    segment_path(path, r->view.dir, (int64_t)r->snapshot.v, "producers");
    enum err e = snapshot_file_verify(r->view.env, path);
    r->bad_snapshot = e != ERR_OK && !err_is_shortage(e);
}

static void scan_run(struct env_work *work)
{
    struct repair *r = work->arg;
    struct scan *s = &r->scan;
    s->bytes = 0;
    r->view.group = NULL; /* scan_head checks it */
    r->status = segment_view_open(&r->view, true);
    r->missing = r->status == ERR_CORRUPT;
    struct env_file *direct = open_direct(&r->view);
    s->log.file = direct != NULL ? direct : r->view.log.file;
    s->side.file = r->view.side.file;
    if (r->snapshot.v != 0 && s->slot == 0) {
        scan_snapshot(r);
    }
    if (r->status == ERR_OK && s->slot == 0) {
        r->status = scan_head(r);
    }
    while (r->status == ERR_OK && !s->over && s->bytes < STEP_BYTES &&
           r->n_items < ITEMS_MAX) {
        s->over = s->slot >= r->view.segment.slots;
        if (!s->over) {
            r->status = scan_entry(r);
        }
    }
    read_window_free(&s->log);
    read_window_free(&s->side);
    if (direct != NULL) {
        env_file_close(direct);
    }
}

/* ---- the end ------------------------------------------------------------- */
/* Counted, so that a shard of many partitions need not look at each. */
static void set_wanted(struct partition *p, bool wanted)
{
    wanted = wanted || p->repair.verifying;
    if (p->repair.wanted != wanted) {
        ASSERT(wanted || p->shard->scrub.repairs_wanted > 0);
        p->repair.wanted = wanted;
        p->shard->scrub.repairs_wanted += wanted ? 1u : -1u;
    }
}

static void repair_free(struct repair *r)
{
    struct partition *p = r->partition;
    ASSERT(p->repair.job == r && !r->working);
    p->repair.job = NULL;
    files_cancel(p, JOB_INDEX_REBUILD);
    files_cancel(p, JOB_RECREATE);
    files_set_held(p, JOB_REPAIR, false);
    if (p->shard->scrub.current == p) {
        p->shard->scrub.current = NULL;
    }
    if (r->taken) {
        partition_view_give(p, &r->view);
    }
    buffer_free(&r->bytes);
    mem_free(r);
    partition_unref(p);
}

void repair_again(struct partition *p, kafka_offset offset)
{
    uint64_t wait = (uint64_t)AGAIN_MS << p->repair.failures;
    p->repair.not_before_ms =
        env_now_ms(p->env) + (wait < AGAIN_MAX_MS ? wait : AGAIN_MAX_MS);
    p->repair.failures += wait < AGAIN_MAX_MS;
    p->repair.offset = offset;
    set_wanted(p, true);
}

static void count_corruption(struct partition *p)
{
    p->shard->scrub.n_found += !p->repair.corrupt;
    p->repair.corrupt = true;
}

void repair_succeeded(struct partition *p)
{
    count_corruption(p);
    p->shard->scrub.n_repaired++;
    p->repair.corrupt = false;
    p->repair.failures = 0;
    p->repair.corruption_logged = false;
}

static void note_outcome(struct repair *r)
{
    struct partition *p = r->partition;
    if (r->failed > 0 || r->status == ERR_IO) {
        r->corrupt.segment = r->view.segment;
        r->corrupt.batches = r->bad_index ? 0 : r->corrupt.batches;
        corruption_note(p, r->corrupt);
    } else if (r->status == ERR_OK) {
        corruption_clear(p, &r->view.segment);
    }
    if (r->bad_snapshot) {
        flush_renew_snapshot(p, r->snapshot);
    }
    if (r->verifies && !err_is_shortage(r->status)) {
        p->repair.verify_next.v = r->view.segment.base.v - 1;
    }
}

/* Retention, a trim or compaction may remove the segment at any time. A
 * transfer stops the job. */
static bool has_left_log(const struct repair *r)
{
    return !segments_have_file(r->partition, &r->view.segment);
}

/* What the job has seen of such a segment no longer matters. */
static void forget_findings(struct repair *r)
{
    r->status = ERR_OK;
    r->failed = r->repaired = 0;
    r->index_rebuilt = r->batches_rebuilt = false;
}

static void repair_end(struct repair *r)
{
    struct partition *p = r->partition;
    if (has_left_log(r)) {
        forget_findings(r);
    }
    bool continues = r->status == ERR_OK;
    if (r->failed > 0 && r->status == ERR_OK && rebuild_begin(r)) {
        return;
    }
    note_outcome(r);
    if (r->failed > 0 || (r->status != ERR_OK && !err_is_shortage(r->status))) {
        count_corruption(p);
    }
    if (r->failed > 0 && r->status == ERR_OK &&
        refetch_begin(p, &r->view.segment)) {
        /* it tells */
    } else if (r->failed == 0 && err_is_shortage(r->status)) {
        repair_again(p, r->view.segment.base); /* nothing is known of it */
    } else if (r->failed > 0 || r->status != ERR_OK) {
        repair_again(p, r->view.segment.base);
        log_error("partition",
                  "%s: segment %lld is corrupt and could not be fully "
                  "repaired: %llu ranges repaired, %llu failed%s%s; will "
                  "retry, and the corrupt ranges are not served",
                  p->name, (long long)r->view.segment.base.v,
                  (unsigned long long)r->repaired,
                  (unsigned long long)r->failed,
                  r->status == ERR_OK ? "" : ", ",
                  r->status == ERR_OK ? "" : err_text(r->status));
    } else if (r->repaired > 0) {
        repair_succeeded(p);
        log_info("partition",
                 "%s: segment %lld repaired: fetched %llu corrupt ranges from "
                 "other replicas%s",
                 p->name, (long long)r->view.segment.base.v,
                 (unsigned long long)r->repaired,
                 r->find.cb != NULL ? " or the object store" : "");
    } else if (r->index_rebuilt || r->batches_rebuilt) {
        repair_succeeded(p);
    } else if (!p->repair.wanted) {
        p->repair.corrupt = false; /* a bad read, or the segment is gone */
    }
    repair_free(r);
    if (continues) {
        verify_continue(p);
    }
}

void repair_forget(struct partition *p)
{
    ASSERT(p->repair.job == NULL);
    p->repair.verifying = false;
    set_wanted(p, false);
    if (p->shard->scrub.next == &p->link) {
        p->shard->scrub.next = p->link.next;
    }
}

static void repair_cancel(struct repair *r)
{
    group_fetch_cancel(&r->fetch);
    tier_find_cancel(&r->find);
    if (r->working) {
        r->stopped = true; /* the rest when the worker is done */
    } else {
        repair_free(r);
    }
}

void repair_stop(struct partition *p)
{
    p->repair.verifying = false;
    set_wanted(p, false);
    if (p->repair.job != NULL) {
        repair_cancel(p->repair.job);
    }
}

/* A scrub can take minutes. One that has become a repair continues. */
static void scrub_give_way(struct partition *p)
{
    if (p->repair.job->scrubs) {
        repair_cancel(p->repair.job);
    }
}

/* ---- works --------------------------------------------------------------- */
static void scan_done(struct env_work *work);

static void submit(struct repair *r, void (*run)(struct env_work *work),
                   void (*done)(struct env_work *work))
{
    ASSERT(!r->working && !r->stopped);
    r->working = true;
    if (run == scan_run) {
        partition_step(r->partition, r->scrubs ? IO_SCRUB : IO_COPY, &r->work,
                       run, done, r);
    } else {
        partition_work(r->partition->env, &r->work, run, done, r);
    }
}

static void scrub_charge(struct partition *p, uint64_t bytes)
{
    struct shard_scrub *s = &p->shard->scrub;
    s->limit = io_scrub_limit(partition_io(p));
    s->ticket = rate_limit_charge(s->limit, env_now_ms(p->env), bytes);
}

static bool scrub_is_paid(const struct partition_shard *shard)
{
    return shard->scrub.limit == NULL ||
           rate_limit_is_paid(shard->scrub.limit,
                              env_now_ms(shard->options.env),
                              shard->scrub.ticket);
}

static void scan_done(struct env_work *work)
{
    struct repair *r = work->arg;
    struct partition *p = r->partition;
    ASSERT(r->working);
    r->working = false;
    if (r->scrubs) {
        scrub_charge(p, r->scan.bytes);
    }
    if (r->stopped) {
        repair_free(r);
    } else if (r->missing) {
        recreate_begin(p);
    } else if (r->status != ERR_OK || has_left_log(r)) {
        repair_end(r);
    } else if (r->n_items > 0) {
        partition_tell_damage(p, r->view.segment.base);
        r->at = 0;
        item_next(r);
    } else if (r->scan.over) {
        repair_end(r);
    } else if (!r->scrubs || p->repair.verifying || scrub_is_paid(p->shard)) {
        submit(r, scan_run, scan_done);
    } /* else goes on with the next tick */
}

/* Missing files are created empty, and then repaired like corrupt ones. */
static void recreate_run(struct env_work *work)
{
    static const char *const suffixes[] = {"log", "side"};
    struct repair *r = work->arg;
    struct segment_view *v = &r->view;
    int flags = ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE;
    enum err e = ERR_OK;
    for (size_t i = 0; i < 2 && e == ERR_OK; i++) {
        struct env_file *file;
        char path[LIMIT_PATH];
        segment_file(path, v->dir, &v->segment, suffixes[i]);
        e = env_file_open(v->env, path, flags, &file);
        if (e == ERR_OK) {
            env_file_close(file);
        }
    }
    e = e == ERR_OK ? env_dir_sync(v->env, v->dir) : e;
    r->status = e == ERR_OK ? segment_view_open(v, true) : e;
}

static void recreate_done(struct env_work *work)
{
    struct repair *r = work->arg;
    r->working = false;
    files_release(r->partition, JOB_RECREATE);
    if (r->stopped) {
        repair_free(r);
    } else if (r->status != ERR_OK) {
        repair_end(r);
    } else {
        submit(r, scan_run, scan_done);
    }
}

/* No segment leaves the log while the job holds the files. */
static void recreate_begin(struct partition *p)
{
    struct repair *r = p->repair.job;
    if (has_left_log(r)) {
        repair_end(r);
    } else if (files_request(p, JOB_RECREATE, recreate_begin)) {
        files_acquire(p, JOB_RECREATE);
        submit(r, recreate_run, recreate_done);
    }
}

static void write_run(struct env_work *work)
{
    struct repair *r = work->arg;
    const struct damage *d = &r->items[r->at];
    struct iovec iov = {r->bytes.data, r->bytes.size};
    bool log = d->kind == DAMAGE_BATCH;
    uint64_t at = log                      ? d->entry.position
                  : d->kind == DAMAGE_HEAD ? 0
                                           : side_offset(d->slot_from);
    struct env_file *file = log ? r->view.log.file : r->view.side.file;
    const struct segment *s = &r->view.segment;
    bool cleared = false;
    r->status = stored_file_clear_unreadable(file, at, iov.iov_len, &cleared);
    if (r->status == ERR_OK && cleared && r->closed) {
        r->status = removal_cut(file, log ? s->bytes : side_offset(s->slots));
    }
    if (r->status == ERR_OK) {
        r->status = env_file_pwritev(file, &iov, 1, at, true);
    }
}

static void write_done(struct env_work *work)
{
    struct repair *r = work->arg;
    ASSERT(r->working && r->at < r->n_items);
    r->working = false;
    files_note_rewrite(r->partition, &r->view.segment);
    if (r->stopped) {
        repair_free(r);
        return;
    }
    if (r->status == ERR_IO) {
        partition_write_failed(r->partition, "a repaired segment", r->status);
    }
    r->repaired += r->status == ERR_OK;
    r->failed += r->status != ERR_OK;
    r->status = ERR_OK;
    r->at++;
    item_next(r);
}

/* ---- fetching what is damaged -------------------------------------------- */
static void item_lost(struct repair *r)
{
    ASSERT(r->at < r->n_items);
    const struct damage *d = &r->items[r->at];
    if (d->kind == DAMAGE_BATCH) {
        if (r->corrupt.batches++ == 0) {
            r->corrupt.first = d->entry.base_offset;
        }
        r->corrupt.last = side_last_offset(&d->entry);
        r->bad_marker |= d->entry.control != CONTROL_NONE;
    } else {
        r->bad_index = true;
    }
    r->failed++;
    r->at++;
    if (r->status == ERR_OK) {
        item_next(r);
    } else {
        repair_end(r);
    }
}

static bool is_batch(const struct side_entry *e, const uint8_t *bytes);

static void take_tiered(struct tier_find *find)
{
    struct repair *r = find->arg;
    const struct side_entry *e = &r->items[r->at].entry;
    if (find->status == ERR_OK) {
        const struct tier_block *b = find->chunk;
        struct batch_header head;
        size_t at = tier_chunk_seek(b, e->base_offset, &head);
        if (b->size - at >= e->size && is_batch(e, b->data + at)) {
            buffer_clear(&r->bytes);
            buffer_append(&r->bytes, b->data + at, e->size);
            submit(r, write_run, write_done);
            return;
        }
    }
    if (find->status == ERR_UNREACHABLE) {
        /* The store may have the batch, so it must not be dropped. */
        r->status = ERR_UNREACHABLE;
    }
    item_lost(r);
}

/* No peer has supplied the item. A batch may still be in the object store. */
static void item_failed(struct repair *r)
{
    const struct damage *d = &r->items[r->at];
    if (d->kind != DAMAGE_BATCH ||
        d->entry.base_offset.v >= partition_tiered_end(r->partition).v) {
        item_lost(r);
        return;
    }
    r->find = (struct tier_find){.offset = d->entry.base_offset,
                                 .wants_chunk = true,
                                 .cb = take_tiered,
                                 .arg = r};
    tier_find(r->partition, &r->find);
}

static void ask(struct repair *r, uint64_t file, uint64_t offset, uint32_t size,
                bool (*check)(struct group_fetch *f, const uint8_t *bytes),
                void (*cb)(struct group_fetch *f, enum err status,
                           const uint8_t *bytes))
{
    r->fetch = (struct group_fetch){
        .range = {file, offset, size}, .check = check, .cb = cb, .arg = r};
    if (size == 0 || size > CATCHUP_RANGE_MAX || r->partition->group == NULL ||
        !group_fetch(r->partition->group, &r->fetch)) {
        item_failed(r);
    }
}

static uint64_t entry_file(log_index index)
{
    return index.v * 4 + 3;
}

static void take_bytes(struct group_fetch *f, enum err status,
                       const uint8_t *bytes)
{
    struct repair *r = f->arg;
    if (status != ERR_OK) {
        item_failed(r);
        return;
    }
    buffer_clear(&r->bytes);
    buffer_append(&r->bytes, bytes, f->range.size);
    submit(r, write_run, write_done);
}

static bool is_batch(const struct side_entry *e, const uint8_t *bytes)
{
    return crc32c(0, bytes, e->size) == e->payload_crc &&
           segment_batch_is(bytes, e);
}

static bool check_batch(struct group_fetch *f, const uint8_t *bytes)
{
    const struct repair *r = f->arg;
    return is_batch(&r->items[r->at].entry, bytes);
}

/* A batch that is more than a message holds comes in pieces, from whom has it
 * whole; it is checked when all are there. */
static bool check_piece(struct group_fetch *f, const uint8_t *bytes)
{
    (void)f, (void)bytes;
    return true;
}

static void piece_next(struct repair *r);

static void take_piece(struct group_fetch *f, enum err status,
                       const uint8_t *bytes)
{
    struct repair *r = f->arg;
    const struct side_entry *e = &r->items[r->at].entry;
    if (status != ERR_OK) {
        item_failed(r);
        return;
    }
    buffer_append(&r->bytes, bytes, f->range.size);
    if (r->bytes.size < e->size) {
        piece_next(r);
    } else if (is_batch(e, r->bytes.data)) {
        submit(r, write_run, write_done);
    } else {
        item_failed(r);
    }
}

static void piece_next(struct repair *r)
{
    const struct side_entry *e = &r->items[r->at].entry;
    size_t left = e->size - r->bytes.size;
    ask(r, entry_file(e->index), r->bytes.size,
        (uint32_t)(left < CATCHUP_RANGE_MAX ? left : CATCHUP_RANGE_MAX),
        check_piece, take_piece);
}

static void batch_ask(struct repair *r, const struct side_entry *e)
{
    buffer_clear(&r->bytes);
    if (e->size > LIMIT_ENTRY_BYTES) {
        item_failed(r); /* there is none as large */
    } else if (e->size <= CATCHUP_RANGE_MAX) {
        ask(r, entry_file(e->index), 0, e->size, check_batch, take_bytes);
    } else {
        piece_next(r);
    }
}

static bool check_head(struct group_fetch *f, const uint8_t *bytes)
{
    const struct repair *r = f->arg;
    struct side_head head;
    return side_head_read(bytes, &head) == ERR_OK && head.compaction == 0 &&
           head.base.v == r->view.segment.base.v &&
           partition_id_equal(&head.group, &r->partition->id);
}

static void slot_next(struct repair *r);

static bool check_slot(struct group_fetch *f, const uint8_t *bytes)
{
    const struct repair *r = f->arg;
    struct side_entry e;
    return side_entry_read(bytes, &e) == ERR_OK && e.index.v == r->index.v &&
           side_chain(r->chain, e.index, e.term, e.type, e.size,
                      e.payload_crc) == e.chain;
}

static void slot_add(struct repair *r, const uint8_t slot[SIDE_SLOT])
{
    buffer_append(&r->bytes, slot, SIDE_SLOT);
}

/* The entry is complete: on with the next, or all is there. */
static void slot_over(struct repair *r)
{
    const struct damage *d = &r->items[r->at];
    uint64_t have = r->bytes.size / SIDE_SLOT, all = d->slot_to - d->slot_from;
    r->chain = r->entry.chain;
    r->position += r->entry.type == ENTRY_DATA ? r->entry.size : 0;
    r->running_max = r->entry.running_max;
    r->index.v++;
    if (have > all) {
        item_failed(r);
    } else if (have == all) {
        submit(r, write_run, write_done);
    } else {
        slot_next(r);
    }
}

static bool check_payload(struct group_fetch *f, const uint8_t *bytes)
{
    const struct repair *r = f->arg;
    return crc32c(0, bytes, r->entry.size) == r->entry.payload_crc;
}

static void take_payload(struct group_fetch *f, enum err status,
                         const uint8_t *bytes)
{
    struct repair *r = f->arg;
    uint32_t back = 1;
    if (status != ERR_OK) {
        item_failed(r);
        return;
    }
    for (uint32_t at = 0; at < r->entry.size; back++) {
        uint8_t slot[SIDE_SLOT];
        uint32_t n = r->entry.size - at;
        n = n < SIDE_CONTINUATION_BYTES ? n : SIDE_CONTINUATION_BYTES;
        side_continuation_write(bytes + at, n, back, slot);
        slot_add(r, slot);
        at += n;
    }
    slot_over(r);
}

static void take_slot(struct group_fetch *f, enum err status,
                      const uint8_t *bytes)
{
    struct repair *r = f->arg;
    uint8_t slot[SIDE_SLOT];
    if (status != ERR_OK || side_entry_read(bytes, &r->entry) != ERR_OK) {
        item_failed(r);
        return;
    }
    /* The peer may have rewritten its segment, with one gap for several
     * entries. The chain has proved that this one was empty. */
    r->entry.gone = 0;
    r->entry.dropped = false;
    r->entry.position = r->position;
    if (r->entry.max_timestamp > r->running_max) {
        r->running_max = r->entry.max_timestamp;
    }
    r->entry.running_max = r->running_max;
    side_link_aborted(&r->entry,
                      r->items[r->at].slot_from + r->bytes.size / SIDE_SLOT,
                      &r->aborted_slot);
    side_entry_write(&r->entry, slot);
    slot_add(r, slot);
    if (r->entry.type != ENTRY_DATA && r->entry.size > 0) {
        ask(r, entry_file(r->index), 0, r->entry.size, check_payload,
            take_payload);
    } else {
        slot_over(r);
    }
}

static void slot_next(struct repair *r)
{
    ask(r, entry_file(r->index), REPAIR_SLOT_AT, SIDE_SLOT, check_slot,
        take_slot);
}

/* The scrub has become a repair, and the shard may scrub another partition. */
static void stop_scrubbing(struct repair *r)
{
    r->scrubs = false;
    if (r->partition->shard->scrub.current == r->partition) {
        r->partition->shard->scrub.current = NULL;
    }
}

/* All items were tried: once more, until nothing is damaged or nothing more can
 * be had. */
static void round_over(struct repair *r)
{
    if (r->failed > 0 ? r->scan.over : ++r->rounds > ROUNDS_MAX) {
        repair_end(r);
        return;
    }
    r->n_items = r->at = 0;
    if (r->failed == 0) { /* else peers may still have the rest */
        r->scan = (struct scan){0};
    }
    stop_scrubbing(r);
    submit(r, scan_run, scan_done);
}

static void item_next(struct repair *r)
{
    if (has_left_log(r)) {
        repair_end(r);
        return;
    }
    if (r->at == r->n_items) {
        round_over(r);
        return;
    }
    const struct damage *d = &r->items[r->at];
    bool compacted = r->view.segment.compaction != 0;
    if (d->kind == DAMAGE_BATCH) {
        batch_ask(r, &d->entry);
    } else if (d->kind == DAMAGE_HEAD && !compacted) {
        ask(r, (uint64_t)r->view.segment.base.v * 4 + 1, 0, SIDE_SLOT,
            check_head, take_bytes);
    } else if (d->kind == DAMAGE_SLOTS && !compacted) {
        r->index = d->first;
        r->chain = d->chain;
        r->position = d->position;
        r->running_max = d->running_max;
        r->aborted_slot = d->aborted_slot;
        buffer_clear(&r->bytes);
        slot_next(r);
    } else {
        item_failed(r);
    }
}

/* ---- rebuilding without peers -------------------------------------------- */
static void rebuild_run(struct env_work *work)
{
    struct repair *r = work->arg;
    r->status = index_rebuild(&r->rebuild, r->at);
}

static void rebuild_done(struct env_work *work)
{
    struct repair *r = work->arg;
    struct partition *p = r->partition;
    r->working = false;
    /* The other files stay open, because a restore copies from an open file. */
    ASSERT(r->rebuild.changed_end > r->at);
    for (size_t i = r->at; i < r->rebuild.changed_end; i++) {
        const struct segment *s = &r->rebuild.segments[i];
        files_note_rewrite(p, s);
        file_cache_forget(p->shard->files, p->number, s->base.v);
    }
    mem_free(r->rebuild.segments);
    files_release(p, JOB_INDEX_REBUILD);
    segments_written(p, r->status == ERR_IO ? ERR_IO : ERR_OK);
    if (r->stopped) {
        repair_free(r);
        return;
    }
    space_wait_set(p, SPACE_JOB_INDEX, r->rebuild.lacking_bytes);
    if (r->status != ERR_CORRUPT ||
        r->rebuild.state.aborted_slot != flush_state(&p->flush)->aborted_slot) {
        flush_index_rebuilt(p, r->rebuild.state.aborted_slot);
    }
    partition_view_take_long(p, r->at, &r->view);
    r->failed = r->corrupt.batches = 0;
    r->bad_index = r->bad_marker = false;
    r->rounds = 0;
    round_over(r);
}

static enum salvage_mode rebuild_mode(const struct repair *r)
{
    const struct partition *p = r->partition;
    enum salvage_mode own =
        group_is_alone(p->group) ? SALVAGE_RECORDS : SALVAGE_EXACT;
    return r->verifies && p->repair.verify_mode > own ? p->repair.verify_mode
                                                      : own;
}

static void rebuild_resume(struct partition *p)
{
    files_cancel(p, JOB_INDEX_REBUILD); /* it may no longer be needed */
    files_acquire(p, JOB_REPAIR);
    repair_end(p->repair.job);
}

/* The index comes first, so that peers are asked for every batch before it is
 * dropped. False: there is nothing left to try. */
static bool rebuild_begin(struct repair *r)
{
    struct partition *p = r->partition;
    enum salvage_mode mode = rebuild_mode(r);
    bool *tried = r->bad_index ? &r->index_rebuilt : &r->batches_rebuilt;
    if (*tried || !(r->bad_index || r->bad_marker || mode == SALVAGE_DROP)) {
        return false;
    }
    /* The holders may be waiting for this repair, or for its view. */
    partition_view_give(p, &r->view);
    stop_scrubbing(r);
    if (!files_request(p, JOB_INDEX_REBUILD, rebuild_resume)) {
        files_release(p, JOB_REPAIR);
        return true;
    }
    *tried = true;
    r->rebuild = salvage_job(p, mode);
    r->rebuild.checks_batches = !r->bad_index;
    r->rebuild.state_in_memory = true;
    r->at = partition_segment_find(p, r->view.segment.base);
    files_acquire(p, JOB_INDEX_REBUILD);
    submit(r, rebuild_run, rebuild_done);
    return true;
}

/* ---- beginning ----------------------------------------------------------- */
static void begin(struct partition *p, size_t segment, bool scrubs)
{
    struct repair *r = mem_zalloc(sizeof *r);
    set_wanted(p, false);
    r->partition = p;
    r->scrubs = scrubs;
    if (scrubs) {
        p->shard->scrub.current = p;
    }
    r->closed = segment < segments_closed_count(&p->segments);
    if (!r->closed) {
        r->snapshot = flush_state(&p->flush)->snapshot_index;
    }
    r->taken = true;
    partition_view_take_long(p, segment, &r->view);
    p->repair.job = r;
    files_acquire(p, JOB_REPAIR);
    if (scrubs) {
        files_set_background(p, JOB_REPAIR, scrub_give_way);
    }
    partition_ref(p);
    submit(r, scan_run, scan_done);
}

static bool may_begin(struct partition *p)
{
    return p->repair.job == NULL && files_available(p, JOB_REPAIR) &&
           p->group != NULL && p->life == PARTITION_OPEN &&
           flush_state(&p->flush)->slots > 0 && !flush_is_unusable(&p->flush) &&
           !p->repair.verifying &&
           env_now_ms(p->env) >= p->repair.not_before_ms;
}

static void verify_continue(struct partition *p)
{
    struct partition_repair *v = &p->repair;
    if (!v->verifying || v->job != NULL || !files_available(p, JOB_REPAIR)) {
        return;
    }
    if (partition_segment_count(p) == 0 ||
        v->verify_next.v < partition_segment_at(p, 0).base.v) {
        v->verifying = false;
        set_wanted(p, false);
        return;
    }
    begin(p, partition_segment_find(p, v->verify_next), false);
    v->job->verifies = true;
}

void repair_verify_all(struct partition *p, enum salvage_mode mode)
{
    struct partition_repair *v = &p->repair;
    if (v->verifying && v->verify_mode >= mode) {
        return;
    }
    if (v->job != NULL) {
        v->job->verifies = false;
    }
    v->verifying = true;
    v->verify_mode = mode;
    v->verify_next.v = INT64_MAX;
    set_wanted(p, true);
    verify_continue(p);
}

void repair_found(struct partition *p, kafka_offset offset)
{
    if (p->repair.job != NULL && !p->repair.job->scrubs) {
        return; /* what it does not find is found by the next read */
    }
    set_wanted(p, true);
    p->repair.offset = offset;
    if (may_begin(p)) {
        begin(p, partition_segment_find(p, offset), false);
    }
}

void partition_tell_damage(struct partition *p, kafka_offset offset)
{
    count_corruption(p);
    if (!p->repair.corruption_logged) {
        p->repair.corruption_logged = true;
        log_error(
            "partition",
            "%s: a segment is corrupt at offset %lld; the corrupt data is not "
            "served until it is repaired from another replica (directory %s)",
            p->name, (long long)offset.v, p->dir);
    }
    repair_found(p, offset);
}

/* The next segment of this partition, the one behind the last; false: it has
 * none more. */
static bool scrub_partition(struct partition *p)
{
    size_t n = partition_segment_count(p);
    uint64_t now_ms = env_now_ms(p->env);
    if (now_ms < p->repair.scrub_due_ms || !may_begin(p) || n == 0 ||
        partition_io(p) == NULL ||
        !rate_limit_is_paid(io_scrub_limit(partition_io(p)), now_ms, 0)) {
        return false;
    }
    size_t i = p->repair.scrub_next.v == 0
                   ? 0
                   : partition_segment_find(p, p->repair.scrub_next);
    if (i >= n || partition_segment_at(p, i).end.v < p->repair.scrub_next.v ||
        p->repair.scrub_next.v >= flush_state(&p->flush)->next.v) {
        if (p->repair.scrub_next.v > 0) {
            p->repair.scrub_due_ms =
                now_ms + p->shard->options.scrub_interval_ms;
        }
        p->repair.scrub_next.v = 0;
        return false;
    }
    /* The active segment ends the scrub, however much is appended meanwhile. */
    int64_t end = partition_segment_at(p, i).end.v;
    p->repair.scrub_next.v =
        i + 1 < n && end > p->repair.scrub_next.v ? end : INT64_MAX;
    begin(p, i, true);
    return true;
}

/* Those that a read found damaged, or that could not be repaired then. */
static void begin_wanted(struct partition_shard *shard)
{
    uint32_t left = shard->scrub.repairs_wanted;
    for (struct partition_link *l = shard->partitions.next;
         left > 0 && l != &shard->partitions; l = l->next) {
        struct partition *p = LINK_OF(struct partition, link, l);
        if (!p->repair.wanted) {
            continue;
        }
        left--;
        if (p->repair.verifying) {
            verify_continue(p);
        } else if (may_begin(p)) {
            begin(p, partition_segment_find(p, p->repair.offset), false);
        }
    }
}

/* The next segment of all: of the same partition, or of the one that was opened
 * after it, round and round. A few partitions are looked at a time. */
static void scrub_next(struct partition_shard *shard)
{
    struct partition_link *l = shard->scrub.next, *first = NULL;
    for (int i = 0; i < SCRUB_LOOKS; i++, l = l->next) {
        if (l == NULL || l == &shard->partitions) {
            l = shard->partitions.next;
        }
        if (l == &shard->partitions) {
            return; /* there is none */
        }
        if (l == first || scrub_partition(LINK_OF(struct partition, link, l))) {
            break;
        }
        first = first != NULL ? first : l;
    }
    shard->scrub.next = l;
}

static void repair_scrub(struct partition_shard *shard)
{
    struct repair *r =
        shard->scrub.current == NULL ? NULL : shard->scrub.current->repair.job;
    bool paused = r != NULL && !r->working && !r->missing && r->n_items == 0;
    begin_wanted(shard);
    if (paused && has_left_log(r)) {
        repair_end(r); /* its open files would keep their space */
    } else if (paused && scrub_is_paid(shard)) {
        submit(r, scan_run, scan_done);
    } else if (r == NULL && scrub_is_paid(shard)) {
        scrub_next(shard);
    }
}

static void scrub_tick(struct env_timer *timer)
{
    repair_scrub(timer->arg);
    env_timer_start(timer, SCRUB_TICK_MS);
}

void scrub_start(struct partition_shard *shard)
{
    env_timer_init(shard->options.env, &shard->scrub.timer, scrub_tick, shard);
    env_timer_start(&shard->scrub.timer, SCRUB_TICK_MS);
}

void scrub_stop(struct partition_shard *shard)
{
    ASSERT(shard->scrub.current == NULL && shard->scrub.repairs_wanted == 0);
    env_timer_stop(&shard->scrub.timer);
}

void repair_check(const struct partition *p)
{
    ASSERT(!p->repair.wanted || p->shard->scrub.repairs_wanted > 0);
    ASSERT(repair_is_running(&p->repair) ==
           (files_holders(&p->files, JOB_REPAIR) > 0 ||
            files_is_waiting(&p->files, JOB_INDEX_REBUILD)));
}

/* ---- a peer asks --------------------------------------------------------- */
struct repair_serving {
    struct partition *partition;
    struct segment *segments;
    size_t n;
    log_index index;
    bool slot;
};

/* The segment with this entry: the last whose first entry is not behind. */
static enum err serve_find(const struct repair_serving *s,
                           struct segment_view *v)
{
    size_t low = 0, high = s->n;
    while (low + 1 < high) {
        size_t middle = (low + high) / 2;
        struct side_head head;
        v->segment = s->segments[middle];
        enum err e = segment_view_open(v, false);
        e = e == ERR_OK ? segment_read_head(v, &head) : e;
        segment_view_close(v);
        if (e != ERR_OK) {
            return e;
        }
        if (head.first.v <= s->index.v) {
            low = middle;
        } else {
            high = middle;
        }
    }
    v->segment = s->segments[low];
    return segment_view_open(v, true);
}

/* A piece of a large batch, out of one that is whole. */
static enum err serve_piece(struct segment_view *v, const struct side_entry *e,
                            struct catchup_job *job)
{
    size_t got = 0;
    if (e->size > LIMIT_ENTRY_BYTES || job->range.offset >= e->size ||
        job->range.size > e->size - job->range.offset) {
        return ERR_NOT_FOUND;
    }
    uint8_t *batch = mem_alloc(e->size);
    enum err status =
        stored_file_read(v->log.file, batch, e->size, e->position, &got);
    if (status == ERR_OK && (got < e->size || !segment_batch_is(batch, e))) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        memcpy(job->data, batch + job->range.offset, job->range.size);
    }
    mem_free(batch);
    return status;
}

static enum err serve_entry(const struct repair_serving *s,
                            struct segment_view *v, struct catchup_job *job)
{
    struct side_entry e;
    uint64_t slot;
    uint8_t *payload = NULL;
    size_t got = 0;
    enum err status = segment_find_index(v, s->index, &slot, &e);
    if (status == ERR_OK && s->slot) {
        side_entry_write(&e, job->data);
        return ERR_OK;
    }
    if (status == ERR_OK && e.type == ENTRY_DATA && e.size != job->range.size) {
        return serve_piece(v, &e, job);
    }
    if (status != ERR_OK || e.size != job->range.size ||
        job->range.offset != 0) {
        return status == ERR_OK ? ERR_NOT_FOUND : status;
    }
    if (e.type == ENTRY_DATA) {
        status =
            stored_file_read(v->log.file, job->data, e.size, e.position, &got);
        return status == ERR_OK &&
                       (got < e.size || !segment_batch_is(job->data, &e))
                   ? ERR_CORRUPT
                   : status;
    }
    status = segment_read_payload(v, slot, &e, &payload);
    if (status == ERR_OK) {
        memcpy(job->data, payload, e.size);
        mem_free(payload);
    }
    return status;
}

static enum err serve_run(struct catchup_job *job)
{
    const struct repair_serving *s = job->arg;
    struct segment_view v = {.env = s->partition->env,
                             .dir = s->partition->dir,
                             .group = &s->partition->id};
    enum err e = serve_find(s, &v);
    if (e == ERR_OK) {
        e = serve_entry(s, &v, job);
    }
    segment_view_close(&v);
    return e;
}

enum err repair_serve_begin(struct partition *p, struct catchup_job *job)
{
    bool slot = job->range.offset == REPAIR_SLOT_AT;
    size_t n = partition_segment_count(p);
    if ((slot && job->range.size != SIDE_SLOT) || n == 0) {
        return ERR_NOT_FOUND;
    }
    struct repair_serving *s = mem_zalloc(sizeof *s);
    s->partition = p;
    s->index.v = job->range.file >> 2;
    s->slot = slot;
    s->n = n;
    s->segments = mem_alloc(n * sizeof *s->segments);
    for (size_t i = 0; i < n; i++) {
        s->segments[i] = partition_segment_at(p, i);
    }
    partition_ref(p);
    job->run = serve_run;
    job->arg = s;
    return ERR_OK;
}

void repair_serve_end(struct catchup_job *job)
{
    struct repair_serving *s = job->arg;
    struct partition *p = s->partition;
    mem_free(s->segments);
    mem_free(s);
    partition_unref(p);
}
