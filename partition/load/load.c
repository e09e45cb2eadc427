#include "partition/load/load.h"

#include "base/assert.h"
#include "base/env/stored_file.h"
#include "base/feature_level.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/state_snapshot.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/snapshot_check.h"
#include "partition/storage/stranded.h"
#include "partition/storage/tail.h"
#include "raft/recovery/unusable.h"

/* ---- on the shard's thread ----------------------------------------------- */
struct partition *load_copy_new(const struct partition *p)
{
    const struct group *g = raft_host_find(p->shard->options.host, &p->id);
    struct partition *copy = mem_zalloc(sizeof *copy);
    copy->env = p->env;
    copy->id = p->id;
    copy->name = p->name;
    copy->dir = p->dir;
    copy->disk = p->disk;
    copy->producers = producers_new();
    copy->flush.salvage = p->flush.salvage;
    copy->leftovers.aside = p->leftovers.aside;
    copy->leftovers.keep = p->leftovers.keep;
    copy->load = (struct load_facts){
        .has_group = g != NULL,
        .log_is_intact = g != NULL && group_log_is_intact(g),
        .is_alone = g != NULL && group_is_alone(g),
        .may_lose = g != NULL && group_level(g) >= LEVEL_RECOVERY,
        .space = partition_disk_space(p),
        .now_ms = env_now_ms(p->env)};
    prng_seed(&copy->load.prng, env_random(p->env));
    load_copy_set_state(copy, &p->flush.state, p->log.start, &p->tier.list);
    copy->log.end = p->log.end;
    segments_copy(copy, p);
    return copy;
}

void load_copy_set_state(struct partition *copy, const struct log_state *state,
                         kafka_offset log_start, const struct tier_list *tier)
{
    copy->flush.state = *state;
    copy->log.end = copy->log.high_watermark = state->next;
    copy->log.start = log_start;
    tier_list_copy(&copy->tier.list, tier);
}

void load_copy_free(struct partition *copy)
{
    if (copy == NULL) {
        return;
    }
    producers_free(copy->producers);
    share_table_clear(&copy->shares.table);
    segments_free(copy);
    tier_list_free(&copy->tier.list);
    mem_free(copy->leftovers.corrupt);
    mem_free(copy);
}

enum err load_adopt(struct partition *p, struct partition *copy)
{
    enum err status = copy->load.status;
    struct producers *replaced = p->producers;
    ASSERT(copy->flush.state.index.v == p->flush.state.index.v);
    p->producers = copy->producers;
    copy->producers = replaced;
    share_table_move(&p->shares.table, &copy->shares.table);
    p->flush.state = copy->flush.state;
    if (copy->log.start.v > p->log.start.v) {
        control_apply_log_start(p, copy->log.start);
    }
    segments_copy(p, copy);
    file_cache_forget(p->shard->files, p->number, -1);
    files_note_rewrite(p, NULL); /* by a transfer or a rebuild */
    leftovers_adopt(p, copy);
    bypass_set_file_bytes(&p->bypass, copy->load.active_file_bytes);
    uint64_t blocks =
        (p->flush.state.position + ENV_BLOCK_SIZE - 1) / ENV_BLOCK_SIZE;
    if (copy->load.active_file_bytes > blocks * ENV_BLOCK_SIZE) {
        recycle_found_excess(p);
    }
    p->flush.dir_made = p->flush.state.slots > 0; /* even if it is unreadable */
    p->flush.salvage = copy->flush.salvage;
    p->flush.unusable = status != ERR_OK;
    p->flush.awaits_load = err_is_shortage(status);
    p->flush.state.stable = partition_last_stable(p);
    return status;
}

/* ---- on a worker --------------------------------------------------------- */
/* The active segment's end must be what the checkpoint says. */
static enum err check_active(struct partition *p)
{
    struct segment_view v = {.env = p->env,
                             .dir = p->dir,
                             .group = &p->id,
                             .segment = partition_segment_at(
                                 p, segments_closed_count(&p->segments))};
    uint64_t log_size, side_size;
    struct side_head head;
    enum err status = segment_view_open(&v, true);
    if (status == ERR_OK) {
        status = env_file_size(v.log.file, &log_size);
    }
    if (status == ERR_OK) {
        status = env_file_size(v.side.file, &side_size);
    }
    p->load.active_file_bytes = status == ERR_OK ? log_size : 0;
    if (status == ERR_OK && (log_size < p->flush.state.position ||
                             side_slots_in(side_size) < p->flush.state.slots)) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        /* After a failed fsync, a cached last block may hide a torn one. */
        uint64_t end = p->flush.state.position;
        env_file_evict(v.log.file, end, log_size - end + 1);
        env_file_evict(v.side.file, side_offset(p->flush.state.slots), 1);
        status = tail_repair(v.log.file, v.side.file, &p->flush.state, p->name);
    }
    /* Slots behind it are of batches that may not have been written: who reads
     * the files without the checkpoint would take those for damaged. */
    if (status == ERR_OK && !leftovers_go_aside(p)) {
        status = removal_cut(v.side.file, side_offset(p->flush.state.slots));
    }
    if (status == ERR_OK) {
        status = segment_read_head(&v, &head);
    }
    if (status == ERR_OK && v.segment.slots > 1) {
        struct side_entry last;
        uint64_t slot = v.segment.slots - 1;
        status = segment_read_entry(&v, &slot, &last);
        p->flush.state.aborted_slot = side_newest_aborted(&last, slot);
        if (status == ERR_OK && last.chain != p->flush.state.chain) {
            status = ERR_CORRUPT; /* from a log with another history */
        }
    }
    segment_view_close(&v);
    return status;
}

static enum err load_snapshot(struct partition *p)
{
    char path[LIMIT_PATH];
    void *data;
    size_t size;
    if (p->flush.state.snapshot_index.v == 0) {
        return ERR_OK;
    }
    segment_path(path, p->dir, (int64_t)p->flush.state.snapshot_index.v,
                 "producers");
    enum err status = stored_file_read_whole(p->env, path, LIMIT_SNAPSHOT_BYTES,
                                             &data, &size);
    if (status == ERR_OK) {
        status = state_snapshot_load(p->producers, &p->shares.table, data, size,
                                     p->load.now_ms);
        p->flush.state.snapshot_bytes = size; /* it may have been rebuilt */
        mem_free(data);
    }
    if (status == ERR_OK && snapshot_contradicts_log(p)) {
        log_error("partition",
                  "%s: %s is not this partition's file: it describes batches "
                  "that the log does not have",
                  p->name, path);
        status = ERR_CORRUPT;
    }
    return status == ERR_NOT_FOUND || status == ERR_TOO_LARGE ? ERR_CORRUPT
                                                              : status;
}

enum err load_replay(struct partition *p, struct segment_view *v,
                     const struct side_cursor *c, const struct side_entry *e)
{
    enum err status = ERR_OK;
    if (e->type == ENTRY_DATA) {
        struct batch_header h;
        struct control_batch control = side_entry_control(e);
        side_entry_header(e, &h);
        producers_apply(p->producers, &h, &control, p->load.now_ms);
    } else if (e->type == ENTRY_CONTROL) {
        uint8_t *payload;
        status = segment_read_payload(v, c->next - side_slots(e->type, e->size),
                                      e, &payload);
        if (status == ERR_OK) {
            control_replay(p, payload, e->size);
            mem_free(payload);
        }
    }
    return status;
}

/* Producers since the snapshot, from the side file, expiry included. */
static enum err load_producers(struct partition *p)
{
    struct segment_view v = {.env = p->env, .dir = p->dir};
    struct side_cursor c = {.next = p->flush.state.snapshot_slot};
    struct side_entry e;
    if (c.next >= p->flush.state.slots) {
        return ERR_OK;
    }
    v.segment = partition_segment_at(p, segments_closed_count(&p->segments));
    enum err status = segment_view_open(&v, false);
    if (status == ERR_OK && c.next > 0) {
        /* In a rebuilt index, that slot may be inside a placeholder. */
        status = segment_read_entry(&v, &c.next, &e);
    }
    while (status == ERR_OK &&
           (status = side_cursor_next(&v, &c, &e)) == ERR_OK) {
        status = load_replay(p, &v, &c, &e);
    }
    side_cursor_free(&c);
    segment_view_close(&v);
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

static enum err restore_files(struct partition *p)
{
    enum err status;
    if (p->flush.state.slots == 0) {
        return ERR_OK;
    }
    status = p->flush.salvage > SALVAGE_EXACT ? stranded_save(p) : ERR_OK;
    status = status == ERR_OK ? segments_load(p) : status;
    if (status != ERR_OK) {
        return status;
    }
    /* before anything is written to it */
    struct segment active =
        partition_segment_at(p, segments_closed_count(&p->segments));
    p->flush.state.written_ms = segments_file_time(p, &active);
    return check_active(p);
}

/* `rebuild`: how to replace a corrupt snapshot, or NULL. */
static enum err load_once(struct partition *p, const enum salvage_mode *rebuild)
{
    flush_forget_state(p);
    segments_reset(p);
    enum err status = restore_files(p);
    if (status != ERR_OK) {
        return status;
    }
    status = load_snapshot(p);
    if (status == ERR_CORRUPT && rebuild != NULL) {
        flush_forget_state(p);
        status = salvage_state(p, *rebuild);
        flush_forget_state(p);
        status = status == ERR_OK ? load_snapshot(p) : status;
    }
    return status == ERR_OK ? load_producers(p) : status;
}

enum err load_verified(struct partition *p)
{
    ASSERT(p->shard == NULL);
    enum err status = load_once(p, NULL);
    if (status == ERR_CORRUPT) { /* it may have been one wrong read */
        status = load_once(p, NULL);
    }
    return status;
}

void load_files(struct partition *p)
{
    enum err status = load_verified(p);
    if (status == ERR_CORRUPT) {
        enum salvage_mode mode = p->flush.salvage;
        if (mode == SALVAGE_EXACT && p->load.is_alone) {
            mode = SALVAGE_RECORDS;
        }
        status = salvage_segments(p, mode);
        status = status == ERR_OK ? load_once(p, &mode) : status;
    }
    if (status == ERR_OK) {
        status = leftovers_sweep(p);
    }
    if (status == ERR_OK && p->flush.salvage > SALVAGE_EXACT) {
        leftovers_keep(p);
        p->flush.salvage = SALVAGE_EXACT;
    }
    p->load.status = status;
}
