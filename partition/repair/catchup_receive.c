/* Receives a transfer: hands out the ranges to request, and writes them on
 * workers. Each write also verifies some of the batches received before it,
 * so that little is left to verify at the end. A small transfer stays in memory
 * until its flush round. */
#include "base/assert.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/files/replica_dir.h"
#include "partition/repair/catchup_internal.h"
#include "partition/storage/removal/removal.h"

/* The maximum number of bytes verified after one write. */
#define CHECK_MAX ((uint64_t)8 * CATCHUP_RANGE_MAX)
/* A file is fsynced whenever it has grown by this much. */
#define SYNC_BYTES ((uint64_t)4 * CATCHUP_RANGE_MAX)

bool transfer_next(void *sm, struct catchup_range *out)
{
    struct partition_transfer *t = ((struct partition *)sm)->catchup.transfer;
    while (t->at < t->n_parts &&
           t->parts[t->at].asked == t->parts[t->at].size) {
        t->at++;
    }
    if (t->at == t->n_parts) {
        return false;
    }
    struct transfer_part *part = &t->parts[t->at];
    ASSERT(part->asked < part->size);
    uint64_t left = part->size - part->asked;
    out->file = part->number;
    out->offset = part->asked;
    /* Every range but a part's first and last consists of whole blocks. */
    uint64_t most = CATCHUP_RANGE_MAX - part->asked % ENV_BLOCK_SIZE;
    out->size = (uint32_t)(left < most ? left : most);
    part->asked += out->size;
    return true;
}

void transfer_progress(const void *sm, uint64_t *left, uint64_t *all)
{
    const struct partition_transfer *t =
        ((const struct partition *)sm)->catchup.transfer;
    *left = *all = 0;
    for (size_t i = 0; t != NULL && i < t->n_parts; i++) {
        *left += t->parts[i].size - t->parts[i].done;
        *all += t->parts[i].size - t->parts[i].from;
    }
}

uint64_t transfer_entry_bytes(const void *sm)
{
    const struct partition_transfer *t =
        ((const struct partition *)sm)->catchup.transfer;
    if (t == NULL || t->n_segments == 0) {
        return 0;
    }
    const struct segment *active = &t->segments[t->n_segments - 1];
    return active->bytes / active->slots + SIDE_SLOT;
}

/* Counts the segments below the leader's local start. */
uint64_t transfer_frees(const void *sm)
{
    const struct partition *p = sm;
    const struct partition_transfer *t = p->catchup.transfer;
    uint64_t bytes = 0;
    for (size_t i = 0; t != NULL && i < partition_segment_count(p); i++) {
        struct segment s = partition_segment_at(p, i);
        if (s.end.v <= tier_list_local_start(&t->tier, t->log_start).v) {
            bytes += s.bytes;
        }
    }
    return bytes;
}

/* Also counts the segments from the joint on, unless they are extended. */
uint64_t transfer_replaces(const void *sm)
{
    const struct partition *p = sm;
    const struct partition_transfer *t = p->catchup.transfer;
    kafka_offset start = tier_list_local_start(&t->tier, t->log_start);
    uint64_t bytes = 0;
    for (size_t i = 0; i < partition_segment_count(p); i++) {
        struct segment s = partition_segment_at(p, i);
        if (t->replaces_all || s.end.v <= start.v ||
            s.base.v >= t->segments[t->joint].base.v) {
            bytes += s.bytes;
        }
    }
    for (size_t i = t->joint; i < t->n_segments; i++) {
        bytes -= t->here[i].bytes < bytes ? t->here[i].bytes : bytes;
    }
    return bytes;
}

int64_t partition_received_bytes(const struct partition *p)
{
    uint64_t left = 0, all = 0;
    if (p->catchup.transfer != NULL) {
        transfer_progress(p, &left, &all);
    }
    ASSERT(left <= all);
    return (int64_t)(all - left);
}

struct segment_view transfer_view(const struct partition_transfer *t,
                                  const struct segment *s)
{
    return (struct segment_view){
        .env = t->partition->env, .dir = t->partition->dir, .segment = *s};
}

struct transfer_write {
    struct partition *partition;
    char path[LIMIT_PATH];
    bool syncs;
    bool completes; /* the part is then written without a hole */
    bool ends_snapshot;
    /* The verified range to evict from the page cache, so that it does not
     * displace what consumers read. */
    uint64_t cold_from, cold_bytes;
    /* The segment to verify after the write, from index slot `checked_slot` up
     * to byte `checked`. Nothing is verified if `checked` is 0. */
    struct segment_view view;
    uint64_t checked, checked_slot;
};

/* Selects the first log file with received but unverified data. */
static void verify_begin(struct partition_transfer *t, struct transfer_write *w)
{
    for (size_t i = 0; i < t->n_parts && !t->checking; i++) {
        const struct transfer_part *log = &t->parts[i];
        if ((log->number & 3) != TRANSFER_LOG || log->checked == log->done) {
            continue;
        }
        const struct transfer_part *side = transfer_part_numbered(
            t, log->number - TRANSFER_LOG + TRANSFER_SIDE);
        if (side != NULL && side->done < side->size) {
            return;
        }
        t->checking = true;
        w->view = transfer_view(t, transfer_part_segment(t, log));
        w->checked = log->done - log->checked < CHECK_MAX
                         ? log->done
                         : log->checked + CHECK_MAX;
        w->checked_slot = log->checked_slot;
    }
}

static enum err verify_run(struct transfer_write *w)
{
    enum err status = segment_view_open(&w->view, true);
    if (status == ERR_OK) {
        status = segment_verify(&w->view, w->checked, &w->checked_slot);
    }
    segment_view_close(&w->view);
    return status;
}

static void verify_end(struct partition_transfer *t,
                       const struct transfer_write *w, enum err status)
{
    struct transfer_part *log = transfer_part_numbered(
        t, transfer_file_number(w->view.segment.base.v, TRANSFER_LOG));
    /* the manifest never changes during a write */
    ASSERT(t->checking && log != NULL);
    t->checking = false;
    if (status == ERR_OK) {
        log->checked = w->checked;
        log->checked_slot = w->checked_slot;
    } else if (status == ERR_CORRUPT) {
        t->damaged = w->view.segment.base;
    }
}

enum err transfer_sync(struct env_file *file)
{
    return env_file_sync(file) == ERR_OK ? ERR_OK : ERR_IO;
}

/* A write to a part of an unreadable block fails. The range may begin within
 * the last block of the local log, and end within a block that a cancelled
 * transfer has written. */
static enum err write_range(struct env_file *file,
                            const struct catchup_job *job)
{
    struct iovec iov = {job->data, job->range.size};
    uint64_t at = job->range.offset, before = at % ENV_BLOCK_SIZE;
    uint64_t end = at + job->range.size, rest = end % ENV_BLOCK_SIZE;
    bool cleared = false;
    enum err status =
        stored_file_clear_unreadable(file, at - before, before, NULL);
    if (status != ERR_OK) {
        return status;
    }
    status = env_file_pwritev(file, &iov, 1, at, false);
    if (status == ERR_IO &&
        stored_file_clear_unreadable(file, end - rest, rest, &cleared) ==
            ERR_OK &&
        cleared) {
        status = env_file_pwritev(file, &iov, 1, at, false);
    }
    return status;
}

static enum err open_or_create(const struct partition *p, const char *path,
                               struct env_file **out)
{
    int flags = ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE;
    enum err status = env_file_open(p->env, path, flags, out);
    if (status == ERR_NOT_FOUND) {
        status = replica_dir_make(p);
        if (status == ERR_OK) {
            status = env_file_open(p->env, path, flags, out);
        }
    }
    return status;
}

static void file_path(const struct partition_transfer *t, uint64_t number,
                      char *path)
{
    const char *suffix = transfer_suffix((enum transfer_file)(number & 3));
    const struct segment *s =
        transfer_part_segment(t, &(struct transfer_part){.number = number});
    if (s != NULL) {
        segment_file(path, t->partition->dir, s, suffix);
    } else {
        ASSERT((number & 3) == TRANSFER_SNAPSHOT);
        segment_path(path, t->partition->dir, (int64_t)(number >> 2), suffix);
    }
}

enum err transfer_open(const struct partition_transfer *t, uint64_t number,
                       struct env_file **out)
{
    char path[LIMIT_PATH];
    file_path(t, number, path);
    return open_or_create(t->partition, path, out);
}

static enum err transfer_write_run(struct catchup_job *job)
{
    struct transfer_write *w = job->arg;
    struct env_file *file;
    enum err status = open_or_create(w->partition, w->path, &file);
    if (status == ERR_OK) {
        status = write_range(file, job);
        /* A snapshot is verified as a whole file, and clearing its last block
         * extends it. */
        if (status == ERR_OK && w->ends_snapshot) {
            status = removal_cut(file, job->range.offset + job->range.size);
        }
        /* Fsync as the transfer proceeds. One fsync of whole segments at the
         * end would stall the WAL's writes. */
        if (status == ERR_OK && w->syncs) {
            status = transfer_sync(file);
            env_file_evict(file, w->cold_from, w->cold_bytes);
        }
        env_file_close(file);
    }
    return status == ERR_OK && w->checked > 0 ? verify_run(w) : status;
}

static void write_init(struct transfer_write *w,
                       const struct partition_transfer *t,
                       const struct transfer_part *part,
                       const struct catchup_range *range)
{
    uint64_t at = range->offset, end = at + range->size;
    *w = (struct transfer_write){
        .partition = t->partition,
        .cold_from = part->from,
        .cold_bytes = part->checked - part->from,
        .completes = end == part->size && at == part->done,
        .ends_snapshot =
            (part->number & 3) == TRANSFER_SNAPSHOT && end == part->size,
        .syncs = end == part->size || end / SYNC_BYTES != at / SYNC_BYTES};
    file_path(t, part->number, w->path);
}

_Static_assert(CATCHUP_SMALL_BYTES <= CATCHUP_RANGE_MAX - ENV_BLOCK_SIZE,
               "each part of a small transfer is one range");

static void hold(struct transfer_part *part, struct catchup_job *job)
{
    ASSERT(part->held == NULL && job->range.offset == part->from &&
           job->range.size == part->size - part->from);
    part->held = memcpy(mem_alloc(job->range.size), job->data, job->range.size);
    part->done = part->size;
    job->run = NULL;
}

enum err transfer_write_held(struct partition_transfer *t)
{
    enum err status = ERR_OK;
    for (size_t i = 0; t->in_memory && i < t->n_parts && status == ERR_OK;
         i++) {
        struct transfer_part *part = &t->parts[i];
        const struct segment *s = transfer_part_segment(t, part);
        struct transfer_write w;
        struct catchup_job job = {
            .range = {part->number, part->from,
                      (uint32_t)(part->size - part->from)},
            .data = part->held,
            .arg = &w};
        ASSERT(part->held != NULL);
        if (part->synced) {
            continue; /* the segment list may name it already */
        }
        write_init(&w, t, part, &job.range);
        w.syncs = s != NULL && s != &t->segments[t->n_segments - 1];
        status = transfer_write_run(&job);
        part->synced = w.syncs && status == ERR_OK;
    }
    return status;
}

enum err transfer_write_begin(void *sm, struct catchup_job *job)
{
    struct partition *p = sm;
    struct partition_transfer *t = p->catchup.transfer;
    struct transfer_part *part = transfer_part_numbered(t, job->range.file);
    if (part == NULL) {
        return ERR_NOT_FOUND;
    }
    if (t->in_memory) {
        hold(part, job);
        return ERR_OK;
    }
    struct transfer_write *w = mem_alloc(sizeof *w);
    write_init(w, t, part, &job->range);
    verify_begin(t, w);
    partition_ref(p);
    job->run = transfer_write_run;
    job->arg = w;
    return ERR_OK;
}

/* Advances `done` over out-of-order ranges that are now contiguous. */
static void part_reach(struct partition_transfer *t, struct transfer_part *part)
{
    for (size_t i = 0; i < t->n_late;) {
        if (t->late[i].file == part->number &&
            t->late[i].offset <= part->done) {
            uint64_t end = t->late[i].offset + t->late[i].size;
            part->done = end > part->done ? end : part->done;
            t->late[i] = t->late[--t->n_late];
            i = 0;
        } else {
            i++;
        }
    }
}

static void range_written(struct partition_transfer *t,
                          const struct catchup_range *range, bool completes)
{
    struct transfer_part *part = transfer_part_numbered(t, range->file);
    if (part != NULL) {
        part->synced = completes;
        if (t->n_late < LATE_MAX) {
            t->late[t->n_late++] = *range;
        }
        part_reach(t, part);
    }
}

void transfer_write_end(void *sm, struct catchup_job *job)
{
    struct transfer_write *w = job->arg;
    struct partition *p = w->partition;
    (void)sm;
    if (job->status == ERR_OK && p->catchup.transfer != NULL) {
        range_written(p->catchup.transfer, &job->range, w->completes);
    }
    if (w->checked > 0 && p->catchup.transfer != NULL) {
        verify_end(p->catchup.transfer, w, job->status);
    }
    mem_free(w);
    partition_unref(p);
}
