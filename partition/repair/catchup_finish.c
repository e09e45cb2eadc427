/* Finishes a transfer, as a job of the host's flush round. A worker writes what
 * is held in memory, and verifies the remaining batches and the checksum chain.
 * It also loads the new state, so that the round's checkpoint can switch the
 * replica to it at once.
 *
 * As in a flush, closed segments are durable before the segment list names
 * them, and the round fsyncs the other files. A failed fsync leaves clean pages
 * that are not on the disk. So the round is trusted only with what this job
 * writes, and would write again. */
#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/repair/catchup_internal.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/tail.h"

/* The position in the checksum chain while segments are verified in order. */
struct walk {
    log_index index;
    uint64_t chain;
    kafka_offset next;
    bool dropped; /* a forced recovery has dropped batches */
};

static enum err verify_chain(struct segment_view *v, struct walk *w)
{
    struct side_cursor c = {0};
    struct side_entry e;
    uint64_t position = 0, aborted = 0;
    int64_t running = -1;
    enum err status;
    while ((status = side_cursor_next(v, &c, &e)) == ERR_OK) {
        uint64_t slot = c.next - side_slots(e.type, e.size);
        running = e.max_timestamp > running ? e.max_timestamp : running;
        if (e.gone > 0 &&
            (e.position > position ||
             (v->segment.compaction == 0 && e.base_offset.v > w->next.v))) {
            w->dropped = true;
        }
        if (w->dropped && e.running_max > running) {
            running = e.running_max;
        }
        if (!side_follows(&e, w->index, w->chain) ||
            !side_is_at(&e, position) ||
            (e.gone == 0 && e.base_offset.v != w->next.v) ||
            e.base_offset.v < w->next.v || e.running_max != running ||
            e.aborted_back != (aborted == 0 ? 0 : slot - aborted)) {
            status = ERR_CORRUPT;
        } else if (e.type != ENTRY_DATA) {
            status = side_cursor_verify_payload(v, &c, &e);
        }
        if (status != ERR_OK) {
            break;
        }
        w->index = e.index;
        w->chain = e.chain;
        w->next.v = side_last_offset(&e).v + 1;
        position = e.position + (e.type == ENTRY_DATA ? e.size : 0);
        aborted = side_newest_aborted(&e, slot);
    }
    side_cursor_free(&c);
    if (status == ERR_NOT_FOUND) {
        status = position == v->segment.bytes &&
                         w->next.v == v->segment.end.v &&
                         (running == v->segment.max_timestamp || w->dropped)
                     ? ERR_OK
                     : ERR_CORRUPT;
    }
    return status;
}

/* ---- durability ---------------------------------------------------------- */
/* Opens a file that the round will fsync. Linux reports a failed write-back to
 * the descriptors that were open at the time, so this precedes the writes. */
static enum err open_for_round(struct partition_transfer *t, uint64_t number)
{
    ASSERT(t->n_files < (int)(sizeof t->files / sizeof *t->files));
    enum err status = transfer_open(t, number, &t->files[t->n_files]);
    t->n_files += status == ERR_OK;
    return status;
}

static enum err open_round_files(struct partition_transfer *t)
{
    uint64_t snapshot = transfer_file_number((int64_t)t->state.snapshot_index.v,
                                             TRANSFER_SNAPSHOT);
    uint64_t log = transfer_file_number(t->state.base.v, TRANSFER_LOG);
    enum err status = ERR_OK;
    if (t->n_segments > 0) {
        status = open_for_round(
            t, transfer_file_number(t->state.base.v, TRANSFER_SIDE));
    }
    /* A log without batches is only created. */
    if (status == ERR_OK && t->n_segments > 0 &&
        (t->state.position == 0 || transfer_part_numbered(t, log) != NULL)) {
        status = open_for_round(t, log);
    }
    if (status == ERR_OK && transfer_part_numbered(t, snapshot) != NULL) {
        status = open_for_round(t, snapshot);
    }
    return status;
}

void transfer_close_files(struct partition_transfer *t)
{
    while (t->n_files > 0) {
        env_file_close(t->files[--t->n_files]);
    }
}

static enum err sync_file(const struct partition_transfer *t, uint64_t number)
{
    struct env_file *file;
    enum err status = transfer_open(t, number, &file);
    if (status == ERR_OK) {
        status = transfer_sync(file);
        env_file_close(file);
    }
    return status;
}

/* Fsyncs the files whose ranges were written out of order, or for an earlier
 * manifest. Creates the logs of closed segments without batches. */
static enum err sync_received(const struct partition_transfer *t)
{
    enum err status = ERR_OK;
    for (size_t i = 0; i < t->n_parts && status == ERR_OK; i++) {
        if (!t->in_memory && !t->parts[i].synced) {
            status = sync_file(t, t->parts[i].number);
        }
    }
    for (size_t i = t->joint; i + 1 < t->n_segments && status == ERR_OK; i++) {
        if (t->segments[i].bytes == 0) {
            status = sync_file(
                t, transfer_file_number(t->segments[i].base.v, TRANSFER_LOG));
        }
    }
    return status;
}

static bool creates_files(const struct partition_transfer *t)
{
    bool creates = t->n_segments > 0 && t->state.position == 0;
    for (size_t i = 0; i < t->n_parts; i++) {
        creates = creates || t->parts[i].from == 0;
    }
    return creates;
}

/* After a shortage the job fsyncs its own files, because their descriptors may
 * be the ones that the round lacked. */
static enum err hand_to_round(struct partition_transfer *t,
                              struct settle_job *job)
{
    enum err status = ERR_OK;
    for (int i = 0; i < t->n_files && status == ERR_OK; i++) {
        if (t->postponed) {
            status = transfer_sync(t->files[i]);
        } else {
            job->files[job->n_files++] = t->files[i];
        }
    }
    if (creates_files(t)) {
        job->dirs[job->n_dirs++] = t->partition->dir;
    }
    return status;
}

void transfer_postponed(void *sm)
{
    struct partition_transfer *t = ((struct partition *)sm)->catchup.transfer;
    t->postponed = true;
    transfer_close_files(t);
}

/* ---- verification -------------------------------------------------------- */
/* Saves the backup copy of the log's last partial block, which is not
 * maintained during a transfer. */
static enum err save_tail(const struct partition_transfer *t,
                          const struct segment_view *v)
{
    uint8_t block[ENV_BLOCK_SIZE];
    size_t size = t->state.position % ENV_BLOCK_SIZE, got = 0;
    enum err status = env_file_pread(v->log.file, block, size,
                                     t->state.position - size, &got);
    if (status == ERR_OK && got < size) {
        status = ERR_CORRUPT;
    }
    return status == ERR_OK ? tail_save(v->side.file, &t->state, block)
                            : status;
}

/* Verifies one received segment. `w` holds the end of the previous
 * segment. */
static enum err verify_segment(struct partition_transfer *t, size_t i,
                               struct walk *w)
{
    struct segment_view v = transfer_view(t, &t->segments[i]);
    struct side_head head;
    enum err status = segment_view_open(&v, true);
    if (status == ERR_OK) {
        status = segment_read_head(&v, &head);
    }
    if (status == ERR_OK && i == t->joint && w->index.v == 0) {
        *w = (struct walk){{head.first.v - 1}, head.chain, head.base, false};
    }
    if (status == ERR_OK &&
        (head.first.v != w->index.v + 1 || head.chain != w->chain ||
         head.base.v != w->next.v ||
         !partition_id_equal(&head.group, &t->partition->id))) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        status = verify_chain(&v, w);
    }
    if (status == ERR_OK) {
        const struct transfer_part *log = transfer_part_numbered(
            t, transfer_file_number(v.segment.base.v, TRANSFER_LOG));
        uint64_t slot = log != NULL ? log->checked_slot : t->here[i].slots;
        status = segment_verify(&v, UINT64_MAX, &slot);
    }
    if (status == ERR_OK && i + 1 == t->n_segments) {
        status = save_tail(t, &v);
    }
    segment_view_close(&v);
    return status;
}

/* Shortens the description of the last local segment so that it ends where the
 * first received segment (the joint) begins. */
static enum err cut_before_joint(struct partition_transfer *t,
                                 struct segment *ours, struct walk *w)
{
    struct segment_view joint = transfer_view(t, &t->segments[t->joint]);
    struct segment_view v = transfer_view(t, ours);
    struct side_head head;
    struct side_entry last;
    uint64_t slot = 0;
    enum err status = segment_view_open(&joint, false);
    if (status == ERR_OK) {
        status = segment_read_head(&joint, &head);
    }
    if (status == ERR_OK) {
        status = segment_view_open(&v, false);
    }
    if (status == ERR_OK) {
        status =
            segment_find_index(&v, (log_index){head.first.v - 1}, &slot, &last);
    }
    if (status == ERR_OK && (last.chain != head.chain ||
                             side_last_offset(&last).v + 1 != head.base.v)) {
        status = ERR_CORRUPT; /* the logs have diverged */
    }
    if (status == ERR_OK) {
        t->cut = ours->slots != slot + side_slots(last.type, last.size);
        ours->end = head.base;
        ours->slots = slot + side_slots(last.type, last.size);
        ours->bytes = last.position + (last.type == ENTRY_DATA ? last.size : 0);
        ours->max_timestamp = last.running_max;
        *w = (struct walk){last.index, last.chain, head.base, false};
    }
    segment_view_close(&joint);
    segment_view_close(&v);
    return status == ERR_NOT_FOUND ? ERR_CORRUPT : status;
}

static enum err verify_snapshot(const struct partition_transfer *t)
{
    char path[LIMIT_PATH];
    if (t->state.snapshot_index.v == 0) {
        return ERR_OK;
    }
    segment_path(path, t->partition->dir, (int64_t)t->state.snapshot_index.v,
                 "producers");
    return snapshot_file_verify(t->partition->env, path);
}

/* Verifies what was received, and then writes the segment list. */
static enum err verify_and_load(struct partition_transfer *t)
{
    struct walk w = {0};
    enum err status = ERR_OK;
    size_t n = t->n_closed;
    if (n > 0 && t->joint > 0) {
        ASSERT(t->closed[n - 1].base.v < t->segments[t->joint].base.v);
    }
    if (n > 0) {
        status = cut_before_joint(t, &t->closed[n - 1], &w);
    }
    size_t at = t->joint;
    for (size_t i = t->joint; i < t->n_segments && status == ERR_OK; i++) {
        at = i;
        status = verify_segment(t, i, &w);
        if (i + 1 < t->n_segments) {
            t->closed[n++] = t->segments[i];
        }
    }
    if (status == ERR_CORRUPT || status == ERR_NOT_FOUND) {
        t->damaged = t->segments[at].base;
    }
    if (status == ERR_OK && t->n_segments > 0 &&
        (w.index.v != t->state.index.v || w.chain != t->state.chain)) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        status = verify_snapshot(t);
    }
    if (status == ERR_OK && t->n_segments > 0) {
        status = manifest_update(t->partition->env, t->partition->dir,
                                 t->closed, n, t->compacted);
    }
    if (status == ERR_OK) {
        status = load_verified(t->loaded);
    }
    if (status == ERR_OK && w.dropped) {
        leftovers_keep(t->loaded); /* the leader lacks batches */
    }
    return status;
}

/* ---- the job ------------------------------------------------------------- */
static enum err finish_run(struct settle_job *job)
{
    struct partition_transfer *t = job->arg;
    uint8_t blob[SETTLE_BLOB_MAX];
    job->n_files = job->n_dirs = 0;
    enum err status = open_round_files(t);
    status = status == ERR_OK ? transfer_write_held(t) : status;
    status = status == ERR_OK ? sync_received(t) : status;
    status = status == ERR_OK ? verify_and_load(t) : status;
    status = status == ERR_OK ? hand_to_round(t, job) : status;
    if (status != ERR_OK || t->postponed) {
        transfer_close_files(t);
    }
    uint32_t size =
        settled_encode(&t->state, t->log_start, &t->epochs, &t->tier, blob);
    settle_job_set_blob(job, blob, size);
    return status == ERR_NOT_FOUND ? ERR_CORRUPT : status;
}

void transfer_finish(void *sm, struct settle_job *job)
{
    struct partition *p = sm;
    struct partition_transfer *t = p->catchup.transfer;
    size_t n = partition_segment_count(p);
    ASSERT(t != NULL && t->at == t->n_parts); /* every part was requested */
    ASSERT(t->n_files == 0);
    mem_free(t->closed);
    t->closed = mem_zalloc((n + t->n_segments + 1) * sizeof *t->closed);
    t->n_closed = 0;
    /* Keep the local segments that precede the first received segment, unless
     * the whole log is replaced. */
    if (!t->replaces_all) {
        kafka_offset joint = t->segments[t->joint].base;
        for (size_t i = 0; i < n; i++) {
            struct segment s = partition_segment_at(p, i);
            if (s.base.v < joint.v) {
                t->closed[t->n_closed++] = s;
            }
        }
    }
    /* Save the last partial block in the other of the two tail areas (tail.h).
     * The current area is needed until the transfer takes effect. */
    t->state.tail_area = !flush_state(&p->flush)->tail_area;
    if (t->loaded !=
        NULL) { /* of an attempt that lacked descriptors or space */
        load_copy_free(t->loaded);
        file_cache_close_unused(p->shard->files);
    }
    t->loaded = load_copy_new(p);
    load_copy_set_state(t->loaded, &t->state, t->log_start, &t->tier);
    job->upto = t->state.index;
    if (t->in_memory && t->n_parts > 0 && !p->flush.dir_made) {
        job->new_dir = p->dir;
    }
    job->run = finish_run;
    job->arg = t;
}

/* Truncates a segment's files to its new end. The excess is never read, but
 * would confuse an operator who inspects the files. */
struct cutting {
    struct env_work work;
    struct partition *partition;
    struct segment segment;
};

static void cutting_run(struct env_work *work)
{
    struct cutting *c = work->arg;
    struct segment_view v = {.env = c->partition->env,
                             .dir = c->partition->dir,
                             .segment = c->segment};
    if (segment_view_open(&v, true) == ERR_OK) {
        (void)!removal_cut(v.log.file, c->segment.bytes);
        (void)!env_file_sync(v.log.file);
        (void)!removal_cut(v.side.file, side_offset(c->segment.slots));
    }
    segment_view_close(&v);
}

static void cutting_done(struct env_work *work)
{
    struct cutting *c = work->arg;
    segments_removal_ended(c->partition);
    partition_unref(c->partition);
    mem_free(c);
}

static void cut_later(struct partition *p, const struct segment *s)
{
    struct cutting *c = mem_zalloc(sizeof *c);
    c->partition = p;
    c->segment = *s;
    segments_removal_begins(p);
    partition_ref(p);
    partition_work(p->env, &c->work, cutting_run, cutting_done, c);
}

/* A local segment that the transfer has completed may be a recycled file. */
static void cut_completed(struct partition *p,
                          const struct partition_transfer *t)
{
    for (size_t i = t->joint; i + 1 < t->n_segments; i++) {
        if (t->segments[i].base.v == flush_state(&p->flush)->base.v) {
            cut_later(p, &t->segments[i]);
        }
    }
}

bool transfer_corruption(const void *sm, uint64_t *file)
{
    const struct partition_transfer *t =
        ((const struct partition *)sm)->catchup.transfer;
    if (t == NULL || t->damaged.v < 0) {
        return false;
    }
    *file = transfer_file_number(t->damaged.v, TRANSFER_LOG);
    return true;
}

/* Starts a local repair if verification failed where the received data joins
 * the local log, because the local data may be the corrupt part. */
static void verify_local_segment(struct partition *p,
                                 const struct partition_transfer *t)
{
    kafka_offset at = t->damaged;
    if (at.v < 0 || t->replaces_all || partition_segment_count(p) == 0 ||
        at.v != t->segments[t->joint].base.v) {
        return;
    }
    at.v -= t->here[t->joint].slots == 0 && at.v > 0;
    repair_found(p, at);
}

void transfer_end(void *sm, bool switched)
{
    struct partition *p = sm;
    if (p->catchup.transfer != NULL) { /* NULL: the manifest was rejected */
        verify_local_segment(p, p->catchup.transfer);
    }
    if (!switched && p->catchup.transfer != NULL &&
        disk_space_runs_low(partition_disk_space(p))) {
        transfer_discard(p->catchup.transfer);
    }
    if (!switched) {
        leftovers_expect(p);
    }
    if (switched && p->catchup.transfer->cut) {
        cut_later(
            p, &p->catchup.transfer->closed[p->catchup.transfer->n_closed - 1]);
    }
    if (switched) {
        cut_completed(p, p->catchup.transfer);
        replica_files_received(p, p->catchup.transfer->loaded);
        p->catchup.transfer->loaded = NULL;
    }
    transfer_free(p->catchup.transfer);
    p->catchup.transfer = NULL;
    files_set_held(p, JOB_RECEIVE, transfer_is_deleting(p));
    if (switched) {
        log_info("partition", "%s: caught up by state transfer from the leader",
                 p->name);
    }
}
