/* Each step function in this file returns true if the copy job can continue at
 * once. */
#include "partition/mirror/mirror_copy.h"

#include "base/assert.h"
#include "partition/limits.h"
#include "partition/mirror/mirror_attach.h"
#include "partition/partition_impl.h"
#include "partition/record/foreign_batch.h"

/* A Raft entry costs about as much CPU time as copying this many bytes. */
#define ENTRY_COST 2048

bool copy_job_fail(struct copy_job *job, enum copy_result result,
                   const char *message)
{
    job->copy->result = result;
    job->copy->message = message;
    job->stage = COPY_STAGE_DONE;
    return false;
}

static bool fail_with(struct copy_job *job, enum err status)
{
    if (status == ERR_CORRUPT) {
        return copy_job_fail(
            job, COPY_CORRUPT,
            "the next record batch is corrupt: its CRC does not match");
    }
    if (status == ERR_TOO_LARGE) {
        return copy_job_fail(
            job, COPY_TOO_LARGE,
            "the next record batch exceeds the broker's limit: half of "
            "wal.file.bytes, and at most 32 MiB");
    }
    if (status == ERR_NOSPACE) {
        return copy_job_fail(job, COPY_BUSY, "the broker's disk is full");
    }
    return copy_job_fail(job, COPY_INVALID,
                         "the next record batch is malformed");
}

/* ---- appending ----------------------------------------------------------- */
static bool propose(struct copy_job *job, const uint8_t *batch, size_t size)
{
    struct partition *p = job->partition;
    struct iovec payload = {(void *)(uintptr_t)batch, size};
    log_index index;
    enum err status = group_propose(p->group, ENTRY_DATA, &payload, 1, &index);
    if (status == ERR_TOO_LARGE || status == ERR_NOSPACE) {
        return fail_with(job, status);
    }
    return mirror_proposed(p, status);
}

bool copy_job_fill_to(struct copy_job *job, kafka_offset to)
{
    struct partition *p = job->partition;
    uint8_t filler[BATCH_HEADER_SIZE];
    while (p->log.end.v < to.v) {
        int64_t gap = to.v - p->log.end.v;
        if (gap > LIMIT_MIRROR_GAP) {
            return copy_job_fail(
                job, COPY_INVALID,
                "the next record is more than 2^45 offsets ahead");
        }
        gap = gap < LIMIT_FILLER_OFFSETS ? gap : LIMIT_FILLER_OFFSETS;
        batch_write_empty(p->log.end, (int32_t)gap - 1, -1, filler);
        if (!mirror_may_spend(p, ENTRY_COST) ||
            !propose(job, filler, sizeof filler)) {
            return false;
        }
    }
    return true;
}

/* Expires producers if the batch's producer would exceed LIMIT_PRODUCERS. A
 * source's history can bring new producers faster than they expire by age. */
static bool free_producer_slot(struct copy_job *job)
{
    struct partition *p = job->partition;
    int64_t id = job->header.producer_id;
    if (id < 0 || producers_count(p->producers) < LIMIT_PRODUCERS ||
        producers_known(p->producers, id)) {
        return true;
    }
    if (p->log.high_watermark.v < p->log.end.v) {
        return false;
    }
    enum err status = control_propose_forget(p, UINT64_MAX);
    if (status == ERR_NOT_FOUND) {
        return copy_job_fail(job, COPY_INVALID,
                             "the source has too many open transactions");
    }
    mirror_proposed_control(p, status);
    return false;
}

static bool append_batch(struct copy_job *job)
{
    struct partition *p = job->partition;
    const struct batch_header *h = &job->header;
    if (!mirror_term_covers(p, h->leader_epoch) || !free_producer_slot(job) ||
        !copy_job_fill_to(job, h->base_offset) ||
        !propose(job, job->batch, batch_size(h))) {
        return false;
    }
    job->copy->bytes += batch_size(h);
    p->traffic.records_in += (uint64_t)h->record_count;
    p->traffic.bytes_in += batch_size(h);
    return true;
}

/* ---- rewriting ----------------------------------------------------------- */
static void rewrite_run(struct env_work *work)
{
    struct copy_job *job = work->arg;
    const uint8_t *data = job->copy->records + job->used;
    size_t used = 0;
    if (job->batch != NULL) {
        used = batch_size(&job->header);
        job->rewrite_status =
            foreign_batch_cut(data, used, job->rewrite_from, &job->rewritten);
    } else {
        job->rewrite_status =
            legacy_messages_convert(data, job->copy->size - job->used,
                                    job->rewrite_from, &job->rewritten, &used);
    }
    job->used += used;
    job->batch = NULL;
}

static void rewrite_done(struct env_work *work)
{
    struct copy_job *job = work->arg;
    job->on_worker = false;
    if (job->rewrite_status != ERR_OK) {
        fail_with(job, job->rewrite_status);
    }
    partition_turn_later(job->partition);
    partition_unref(job->partition);
}

static bool has_rewritten(const struct copy_job *job)
{
    return job->rewritten_used < job->rewritten.size;
}

static bool rewrite(struct copy_job *job)
{
    struct partition *p = job->partition;
    /* A second rewrite means that another leader appended during an
     * election. */
    if (has_rewritten(job)) {
        return copy_job_fail(job, COPY_STALE, "the end of the log has changed");
    }
    buffer_clear(&job->rewritten);
    job->rewritten_used = 0;
    job->rewrite_from = p->log.end;
    job->on_worker = true;
    partition_ref(p);
    partition_work(p->env, &job->work, rewrite_run, rewrite_done, job);
    return false;
}

/* ---- one batch ----------------------------------------------------------- */
static bool check_next(struct copy_job *job)
{
    bool rewritten = has_rewritten(job);
    const uint8_t *data = rewritten ? job->rewritten.data : job->copy->records;
    size_t used = rewritten ? job->rewritten_used : job->used;
    size_t left = (rewritten ? job->rewritten.size : job->copy->size) - used;
    struct foreign_frame frame;
    enum err status = left > 0 ? foreign_frame_read(data + used, left, &frame)
                               : ERR_NOT_FOUND;
    if (status == ERR_NOT_FOUND) {
        job->stage = COPY_STAGE_TAIL;
        return true;
    }
    if (status != ERR_OK || frame.size > LIMIT_ENTRY_BYTES) {
        return fail_with(job, status != ERR_OK ? status : ERR_TOO_LARGE);
    }
    if (frame.magic < BATCH_MAGIC) {
        return rewrite(job);
    }
    if (!mirror_may_spend(job->partition, frame.size + ENTRY_COST)) {
        return false;
    }
    status = foreign_batch_check(data + used, frame.size, &job->header);
    if (status != ERR_OK) {
        return fail_with(job, status);
    }
    if (job->header.base_offset.v < job->previous_end.v) {
        return copy_job_fail(job, COPY_INVALID,
                             "the source's offsets do not increase");
    }
    job->batch = data + used;
    return true;
}

/* Replaces a control batch that is not a transaction marker with a filler.
 * Kafka has other control types, and its log cleaner leaves empty batches. */
static bool replace_control_batch(struct copy_job *job, kafka_offset end)
{
    if (producers_in_transaction(job->partition->producers,
                                 job->header.producer_id)) {
        return copy_job_fail(
            job, COPY_DIVERGED,
            "the source no longer has the marker of a transaction "
            "that is open in the mirror");
    }
    return copy_job_fill_to(job, end);
}

/* Whether a transaction that began before `offset` may be open. The last stable
 * offset does not show one whose records were all deleted. */
static bool is_unstable_before(const struct partition *p, kafka_offset offset)
{
    kafka_offset open = producers_first_open(p->producers);
    return partition_last_stable(p).v < offset.v ||
           (open.v >= 0 && open.v < offset.v);
}

/* Whether the copy may skip the offsets, if any, that are missing before or
 * inside the next batch. */
static bool check_gap(struct copy_job *job)
{
    const struct partition *p = job->partition;
    const struct partition_copy *copy = job->copy;
    const struct batch_header *h = &job->header;
    if (copy->gaps == COPY_GAPS_ANY ||
        (h->base_offset.v <= p->log.end.v &&
         h->record_count > h->last_offset_delta)) {
        return true;
    }
    if (is_unstable_before(p, copy->from)) {
        /* Fail only once the whole log is committed: an uncommitted marker may
         * still end the transaction. */
        return p->log.high_watermark.v == p->log.end.v &&
               copy_job_fail(job, COPY_GAP_IN_TRANSACTION,
                             "records are missing while a transaction is open");
    }
    return copy->gaps == COPY_GAPS_STABLE ||
           copy_job_fail(job, COPY_GAP, "records are missing");
}

static bool copy_batch(struct copy_job *job, kafka_offset end)
{
    struct partition *p = job->partition;
    const struct batch_header *h = &job->header;
    struct control_batch marker;
    bool overlaps = h->base_offset.v < p->log.end.v;
    bool older =
        h->leader_epoch >= 0 && h->leader_epoch < epochs_newest(&p->log.epochs);
    if (control_batch_read(job->batch, batch_size(h), h, &marker) != ERR_OK) {
        return replace_control_batch(job, end);
    }
    if (h->record_count == 0 && (overlaps || older)) {
        return copy_job_fill_to(job, end);
    }
    if (older) {
        return copy_job_fail(job, COPY_DIVERGED,
                             "the source's leader epoch has decreased");
    }
    /* An overlap means divergence, unless the log ends with a filler (which has
     * no epoch). A filler can end inside a source batch. */
    if (overlaps && partition_mirror_position(p).last_epoch >= 0) {
        return copy_job_fail(
            job, COPY_DIVERGED,
            "the source's next record batch overlaps the mirror's last");
    }
    return overlaps ? rewrite(job) : append_batch(job);
}

/* ---- stages -------------------------------------------------------------- */
bool copy_is_within_reach(const struct partition *p, kafka_offset offset)
{
    return offset.v <= FOREIGN_OFFSET_MAX &&
           offset.v <= p->log.end.v + LIMIT_MIRROR_GAP;
}

static bool start(struct copy_job *job)
{
    struct partition *p = job->partition;
    const struct partition_copy *copy = job->copy;
    if (copy->from.v > p->log.end.v && copy->from.v > copy->log_start.v) {
        return copy_job_fail(
            job, COPY_STALE,
            "the records were read from beyond the end of the log");
    }
    if (!copy_is_within_reach(p, copy->log_start) ||
        !copy_is_within_reach(p, copy->fill_to) ||
        copy->source_epoch > FOREIGN_EPOCH_MAX) {
        return copy_job_fail(
            job, COPY_INVALID,
            "the source's offsets or leader epoch are too large");
    }
    if (partition_is_attaching(p) && copy->n_attach == 0 &&
        copy->log_start.v < partition_tier_list(p)->attach_end.v) {
        return copy_job_fail(
            job, COPY_INVALID,
            "this restore began with --attach; resume it with --attach");
    }
    if (copy->source_epoch > 0 && !mirror_term_covers(p, copy->source_epoch)) {
        return false;
    }
    job->stage = COPY_STAGE_SKIP;
    return true;
}

/* Skips to the source's log start if that offset is beyond the mirror's end.
 * The old records are deleted first, because the skip forgets open
 * transactions, which would expose them to read_committed consumers. */
static bool skip(struct copy_job *job)
{
    struct partition *p = job->partition;
    struct mirror_entry entry = {.kind = MIRROR_ENTRY_SKIP,
                                 .offset = job->copy->log_start,
                                 .forget = PRODUCER_IDS_ALL};
    /* The log start of an empty source is recorded too, so that a later advance
     * counts as skipped offsets. */
    bool is_first = p->log.end.v == 0 && job->copy->size == 0 &&
                    entry.offset.v > mirror_committed(&p->mirror).skipped_to.v;
    if (entry.offset.v <= p->log.end.v && !is_first) {
        job->stage = COPY_STAGE_RECORDS;
        return true;
    }
    if (p->log.start.v < p->log.end.v) {
        mirror_proposed_control(p, control_propose_log_start(p, p->log.end));
    } else if (mirror_proposed_control(p, control_propose_mirror(p, &entry))) {
        job->stage = COPY_STAGE_RECORDS;
    }
    return false;
}

static bool copy_records(struct copy_job *job)
{
    if (job->batch == NULL) {
        return check_next(job);
    }
    kafka_offset end = {batch_last_offset(&job->header).v + 1};
    if (end.v > job->partition->log.end.v && end.v > job->copy->log_start.v &&
        !(check_gap(job) && copy_batch(job, end))) {
        return false;
    }
    size_t *used = has_rewritten(job) ? &job->rewritten_used : &job->used;
    *used += batch_size(&job->header);
    job->previous_end = end;
    job->batch = NULL;
    return true;
}

static bool copy_tail(struct copy_job *job)
{
    struct partition *p = job->partition;
    const struct partition_copy *copy = job->copy;
    if (copy->fill_to.v > p->log.end.v && job->used < copy->size) {
        return copy_job_fail(job, COPY_INVALID,
                             "the last record batch is truncated");
    }
    if (!copy_job_fill_to(job, copy->fill_to) ||
        !copy_job_fill_to(job, copy->log_start)) {
        return false;
    }
    if (copy->log_start.v > p->log.start.v) {
        mirror_proposed_control(p,
                                control_propose_log_start(p, copy->log_start));
        return false;
    }
    job->stage = copy->n_attach > 0 ? COPY_STAGE_ATTACH : COPY_STAGE_COMMIT;
    return true;
}

static bool step(struct copy_job *job)
{
    const struct partition *p = job->partition;
    switch (job->stage) {
        case COPY_STAGE_START:
            return start(job);
        case COPY_STAGE_SKIP:
            return skip(job);
        case COPY_STAGE_RECORDS:
            return copy_records(job);
        case COPY_STAGE_TAIL:
            return copy_tail(job);
        case COPY_STAGE_ATTACH:
            return mirror_attach_step(job);
        case COPY_STAGE_COMMIT:
            if (!job->copy->until_committed ||
                p->log.high_watermark.v == p->log.end.v) {
                job->stage = COPY_STAGE_DONE;
            }
            break;
        case COPY_STAGE_DONE:
            break;
    }
    return false;
}

bool copy_job_run(struct copy_job *job, struct partition *p,
                  struct partition_copy *copy)
{
    ASSERT(!job->on_worker && mirror_is_copying(&p->mirror));
    job->partition = p;
    job->copy = copy;
    while (step(job)) {
    }
    return job->stage == COPY_STAGE_DONE;
}

void copy_job_reset(struct copy_job *job)
{
    ASSERT(!job->on_worker);
    buffer_free(&job->rewritten);
    *job = (struct copy_job){0};
}
