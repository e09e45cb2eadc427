/* Transfer of settled segments to a replica that was away longer than the
 * leader's window (raft/recovery/catchup.h).
 *
 * Segments are the same bytes by offset on every replica, but may be cut at
 * other offsets, and each replica compacts its closed ones by itself. The
 * replica keeps its own up to the last of the leader's segments that begins at
 * or before its end and where its own log can be cut, the joint, and receives
 * that one and all behind it. (A compacted segment has no place to cut inside:
 * then the joint is further back.) If it has a segment of the joint's name
 * itself, not compacted, that is a beginning of the leader's and only the rest
 * is received, written behind what the running replica uses (bytes behind the
 * checkpoint do not exist for it, and what it may settle there meanwhile is the
 * same). Other names that collide, and all compacted segments, get a generation
 * of their own, so that nothing the running replica uses is touched.
 *
 * Batches are checked while later ones are received: each write is followed by
 * a piece of that, so little is left for the end, which holds up the settling
 * of all groups on the disk. Before the switch a worker walks the rest, and the
 * chain and positions of all that was received. The host's flush round makes
 * the last files durable, and its checkpoint with the new blob is the switch.
 *
 * Manifest, big-endian: u16 version 2, u16 zero, u32 size of the blob, the blob
 * of settling.c, i64 offset up to which it is compacted, u32 count, then per
 * segment (the active one last) i64 base, i64 end, u64 bytes, u64 slots, i64
 * maximum timestamp, u64 id of its compaction, i64 horizon.
 *
 * A file's number is base * 4 + what it is; of the snapshot of producer state
 * its log index * 4 + 2; of a single entry, log index * 4 + 3: its payload from
 * 0 on, its slot of the side file at REPAIR_SLOT_AT; of a segment asked for by
 * an offset in it, offset * 4 + 3: what it is at REFETCH_SEGMENT_AT. */
#include "partition/repair/catchup.h"

#include "base/codec/be.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/env/disk_space.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/repair/catchup_internal.h"
#include "partition/tier/tier_compacted.h"

const char *transfer_suffix(enum transfer_file kind)
{
    static const char *const suffixes[] = {"log", "side", "producers"};
    return suffixes[kind];
}

uint64_t transfer_file_number(int64_t number, enum transfer_file kind)
{
    return (uint64_t)number * 4 + kind;
}

/* ---- leader -------------------------------------------------------------- */
static enum err manifest_make(void *sm, log_index settled, struct buffer *out)
{
    struct partition *p = sm;
    uint8_t blob[SETTLE_BLOB_MAX], head[MANIFEST_HEAD] = {0};
    uint8_t count[MANIFEST_COUNT];
    if (settled.v != flush_state(&p->flush)->index.v ||
        !files_available(p, JOB_MANIFEST) ||
        (flush_state(&p->flush)->slots == 0 &&
         flush_state(&p->flush)->next.v == 0)) {
        return ERR_NOT_READY;
    }
    uint32_t size =
        settled_encode(flush_state(&p->flush), flush_log_start(&p->flush),
                       &p->log.epochs, flush_tier(&p->flush), blob);
    put_u16(head, MANIFEST_VERSION);
    put_u32(head + 4, size);
    buffer_append(out, head, sizeof head);
    buffer_append(out, blob, size);
    put_i64(count, segments_compacted(&p->segments).v);
    /* A lease keeps expired segments only for earlier manifests. If one is
     * corrupt, no other replica has a copy to repair it from. */
    size_t first = retention_expired_segments(p);
    put_u32(count + 8, (uint32_t)(partition_segment_count(p) - first));
    buffer_append(out, count, sizeof count);
    for (size_t i = first; i < partition_segment_count(p); i++) {
        struct segment s = partition_segment_at(p, i);
        uint8_t to[MANIFEST_SEGMENT];
        put_i64(to, s.base.v);
        put_i64(to + 8, s.end.v);
        put_u64(to + 16, s.bytes);
        put_u64(to + 24, s.slots);
        put_i64(to + 32, s.max_timestamp);
        put_u64(to + 40, s.compaction);
        put_i64(to + 48, s.horizon);
        buffer_append(out, to, sizeof to);
    }
    return ERR_OK;
}

static void measure_from_now(struct partition *p)
{
    p->catchup.sent_bytes = 0;
    p->catchup.size_then = (uint64_t)partition_size_bytes(p);
    p->catchup.flushed_then = flush_state(&p->flush)->bytes;
}

bool transfer_is_outrun(const struct partition *p)
{
    const struct partition_catchup *c = &p->catchup;
    uint64_t grown = flush_state(&p->flush)->bytes - c->flushed_then;
    return grown > c->sent_bytes + CATCHUP_RANGE_MAX ||
           grown > LIMIT_TRANSFER_GROWTH * c->size_then + CATCHUP_RANGE_MAX;
}

static const char *restart_reason(struct partition *p)
{
    if (transfer_is_outrun(p)) {
        return ", which is too slow for the rate of writes; raise the move's "
               "throttle if it does not finish";
    }
    return disk_space_runs_low(partition_disk_space(p))
               ? ", because the disk is low on space"
               : "";
}

void transfer_outdated(struct partition *p, const char *cause)
{
    if (p->group != NULL && group_manifests_outdated(p->group) &&
        files_holders(&p->files, JOB_LEASE) > 0 && !p->catchup.outrun_logged) {
        p->catchup.outrun_logged = true;
        log_warn("partition", "%s: %s restarts the copy to another replica%s",
                 p->name, cause, restart_reason(p));
    }
    p->catchup.restarted = true;
    measure_from_now(p);
}

static void on_lease(void *sm, bool held)
{
    struct partition *p = sm;
    files_set_held(p, JOB_LEASE, held && !partition_is_closed(p));
    p->catchup.restarted = p->catchup.outrun_logged = false;
    measure_from_now(p);
}

struct transfer_read {
    struct partition *partition;
    struct segment_view view;
    enum transfer_file kind;
    char path[LIMIT_PATH];
    bool bad_snapshot;
};

static enum err transfer_read_run(struct catchup_job *job)
{
    struct transfer_read *r = job->arg;
    struct env_file *file = NULL;
    size_t got;
    enum err status;
    if (r->kind == TRANSFER_SNAPSHOT && job->range.offset == 0) {
        status = snapshot_file_verify(r->partition->env, r->path);
        r->bad_snapshot = status != ERR_OK && !err_is_shortage(status);
    }
    if (r->kind == TRANSFER_SNAPSHOT) {
        status =
            env_file_open(r->partition->env, r->path, ENV_FILE_READ, &file);
    } else {
        status = segment_view_open(&r->view, r->kind == TRANSFER_LOG);
        file = r->kind == TRANSFER_LOG ? r->view.log.file : r->view.side.file;
    }
    if (status == ERR_OK) {
        status = stored_file_read(file, job->data, job->range.size,
                                  job->range.offset, &got);
        if (status == ERR_OK && got < job->range.size) {
            status = ERR_NOT_FOUND;
        }
    }
    if (r->kind == TRANSFER_SNAPSHOT && file != NULL) {
        env_file_close(file);
    }
    return status;
}

size_t transfer_segment_named(const struct partition *p, int64_t base)
{
    size_t n = partition_segment_count(p);
    size_t i = n == 0 ? 0 : partition_segment_find(p, (kafka_offset){base});
    return i < n && partition_segment_at(p, i).base.v == base ? i : n;
}

static void on_suspect(void *sm, uint64_t file)
{
    struct partition *p = sm;
    kafka_offset base = {(int64_t)(file >> 2)};
    if (transfer_segment_named(p, base.v) < partition_segment_count(p)) {
        repair_found(p, base);
    }
}

static bool range_within(const struct catchup_range *range, uint64_t size)
{
    return range->offset <= size && range->size <= size - range->offset;
}

static enum err read_begin(void *sm, struct catchup_job *job)
{
    struct partition *p = sm;
    enum transfer_file kind = (enum transfer_file)(job->range.file & 3);
    int64_t number = (int64_t)(job->range.file >> 2);
    size_t i = 0;
    if (job->range.file == CATCHUP_FILE_QUERY) {
        return compacted_serve_begin(p, job);
    }
    if (job->range.file == CATCHUP_FILE_REQUEST) {
        return roll_serve_begin(p, job);
    }
    if (kind == TRANSFER_ENTRY && job->range.offset == REFETCH_SEGMENT_AT) {
        return refetch_serve_begin(p, job);
    }
    if (kind == TRANSFER_ENTRY) {
        return repair_serve_begin(p, job);
    }
    if (kind == TRANSFER_SNAPSHOT) {
        /* The lease keeps older snapshots; the read checks their size. */
        const struct log_state *state = flush_state(&p->flush);
        if ((uint64_t)number > state->snapshot_index.v ||
            ((uint64_t)number == state->snapshot_index.v &&
             !range_within(&job->range, state->snapshot_bytes))) {
            return ERR_NOT_FOUND;
        }
    } else {
        i = transfer_segment_named(p, number);
        if (kind > TRANSFER_SIDE || i == partition_segment_count(p)) {
            return ERR_NOT_FOUND;
        }
        struct segment s = partition_segment_at(p, i);
        if (!range_within(&job->range, kind == TRANSFER_LOG
                                           ? s.bytes
                                           : side_offset(s.slots))) {
            return ERR_NOT_FOUND;
        }
    }
    struct transfer_read *r = mem_zalloc(sizeof *r);
    r->partition = p;
    r->kind = kind;
    if (kind == TRANSFER_SNAPSHOT) {
        segment_path(r->path, p->dir, number, transfer_suffix(kind));
    } else if (kind == TRANSFER_LOG &&
               job->range.offset % ENV_BLOCK_SIZE == 0 &&
               job->range.size % ENV_BLOCK_SIZE == 0) {
        partition_view_take_direct(p, i, &r->view); /* it is read once */
    } else {
        partition_view_take(p, i, &r->view);
    }
    partition_ref(p);
    job->run = transfer_read_run;
    job->arg = r;
    return ERR_OK;
}

static void read_end(void *sm, struct catchup_job *job)
{
    struct transfer_read *r = job->arg;
    if (job->range.file == CATCHUP_FILE_QUERY) {
        compacted_serve_end(job);
        return;
    }
    if (job->range.file == CATCHUP_FILE_REQUEST) {
        return;
    }
    if ((job->range.file & 3) == TRANSFER_ENTRY &&
        job->range.offset == REFETCH_SEGMENT_AT) {
        refetch_serve_end(job);
        return;
    }
    if ((job->range.file & 3) == TRANSFER_ENTRY) {
        repair_serve_end(job);
        return;
    }
    struct partition *p = r->partition;
    p->catchup.sent_bytes += job->range.size;
    if (sm != NULL && r->bad_snapshot) {
        flush_renew_snapshot(p, (log_index){job->range.file >> 2});
    }
    if (partition_view_end(p, &r->view, job->status) == ERR_CANCELED) {
        job->status = ERR_NOT_FOUND; /* as for a request that came later */
    } else if (sm != NULL && r->kind != TRANSFER_SNAPSHOT &&
               job->status != ERR_OK && !err_is_shortage(job->status)) {
        on_suspect(p, job->range.file); /* it is too short, or not there */
    }
    mem_free(r);
    partition_unref(p);
}

static bool is_urgent(const void *sm)
{
    return ((const struct partition *)sm)->ops.urgent;
}

static bool is_throttled(const void *sm)
{
    return ((const struct partition *)sm)->config.throttled;
}

const struct catchup_ops partition_catchup_ops = {
    .is_urgent = is_urgent,
    .is_throttled = is_throttled,
    .manifest_make = manifest_make,
    .lease = on_lease,
    .read_begin = read_begin,
    .read_end = read_end,
    .suspect = on_suspect,
    .receive_damage = transfer_corruption,
    .receive_begin = transfer_begin,
    .receive_waits = transfer_is_deleting,
    .receive_next = transfer_next,
    .receive_progress = transfer_progress,
    .receive_entry_bytes = transfer_entry_bytes,
    .receive_frees = transfer_frees,
    .receive_replaces = transfer_replaces,
    .write_begin = transfer_write_begin,
    .write_end = transfer_write_end,
    .receive_finish = transfer_finish,
    .receive_postponed = transfer_postponed,
    .receive_end = transfer_end,
};
