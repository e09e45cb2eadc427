#include "partition/storage/segment_list.h"

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"

/* ---- lookup -------------------------------------------------------------- */
size_t partition_segment_count(const struct partition *p)
{
    return p->segments.n_closed + (flush_state(&p->flush)->slots > 0 ? 1 : 0);
}

struct segment partition_segment_at(const struct partition *p, size_t i)
{
    ASSERT(i < partition_segment_count(p));
    if (i < p->segments.n_closed) {
        return p->segments.closed[i];
    }
    return (struct segment){
        .base = flush_state(&p->flush)->base,
        .end = flush_state(&p->flush)->next,
        .bytes = flush_state(&p->flush)->position,
        .slots = flush_state(&p->flush)->slots,
        .max_timestamp = flush_state(&p->flush)->running_max,
        .first_ms = log_state_first_ms(flush_state(&p->flush)),
        .written_ms = flush_state(&p->flush)->written_ms};
}

size_t partition_segment_find(const struct partition *p, kafka_offset offset)
{
    size_t i = partition_segment_count(p);
    ASSERT(i > 0);
    while (i > 1 && partition_segment_at(p, i - 1).base.v > offset.v) {
        i--;
    }
    return i - 1;
}

bool segment_same(const struct segment *a, const struct segment *b)
{
    return a->base.v == b->base.v && a->generation == b->generation &&
           a->end.v == b->end.v && a->bytes == b->bytes &&
           a->slots == b->slots && a->compaction == b->compaction;
}

bool segments_have_file(const struct partition *p, const struct segment *s)
{
    if (partition_segment_count(p) == 0) {
        return false;
    }
    struct segment ours =
        partition_segment_at(p, partition_segment_find(p, s->base));
    return ours.base.v == s->base.v && ours.generation == s->generation;
}

uint64_t segments_file_bytes(const struct segment *segments, size_t n)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < n; i++) {
        bytes += segments[i].bytes + side_offset(segments[i].slots);
    }
    return bytes;
}

size_t segments_listed_at(const struct partition *p, const struct segment *s)
{
    size_t i = 0;
    while (i < p->segments.n_closed &&
           !segment_same(&p->segments.closed[i], s)) {
        i++;
    }
    return i;
}

/* ---- views --------------------------------------------------------------- */
static void view_take(struct partition *p, size_t i, bool past_cache,
                      struct segment_view *view)
{
    ASSERT(view->era == 0 && view->log.cached == NULL); /* not in use */
    view->env = p->env;
    view->dir = p->dir;
    view->group = &p->id;
    view->segment = partition_segment_at(p, i);
    view->era = p->segments.era;
    view->past_cache = past_cache;
    view->premature = flush_awaits_load(&p->flush);
    p->segments.views++;
    struct file_key key = {p->number, view->segment.base.v,
                           past_cache ? FILE_LOG_DIRECT : FILE_LOG,
                           view->segment.generation};
    file_cache_take(p->shard->files, &key, &view->log);
    key.kind = FILE_SIDE;
    file_cache_take(p->shard->files, &key, &view->side);
}

void partition_view_take(struct partition *p, size_t i,
                         struct segment_view *view)
{
    view_take(p, i, false, view);
}

void partition_view_take_direct(struct partition *p, size_t i,
                                struct segment_view *view)
{
    view_take(p, i, true, view);
}

void partition_view_take_long(struct partition *p, size_t i,
                              struct segment_view *view)
{
    ASSERT(p->segments.long_view == NULL);
    view_take(p, i, false, view);
    p->segments.long_view = view;
}

bool segments_may_be_viewed(const struct segment_list *l,
                            const struct segment *s)
{
    bool elsewhere =
        l->long_view != NULL && l->long_view->segment.base.v != s->base.v;
    return l->views > (elsewhere ? 1U : 0U);
}

void partition_view_give(struct partition *p, struct segment_view *view)
{
    file_cache_give(p->shard->files, &view->log);
    file_cache_give(p->shard->files, &view->side);
    if (view->era == 0) {
        return; /* the view was never acquired */
    }
    ASSERT(p->segments.views > 0);
    p->segments.views--;
    view->era = 0;
    if (p->segments.long_view == view) {
        p->segments.long_view = NULL;
    }
}

/* A transfer may also shorten a segment, or give its name to another file. */
static bool has_left_log(const struct partition *p,
                         const struct segment_view *view)
{
    return view->era < p->segments.reset_era ||
           !segments_have_file(p, &view->segment);
}

enum err partition_view_end(struct partition *p, struct segment_view *view,
                            enum err status)
{
    if (status == ERR_CORRUPT && view->era != 0 && has_left_log(p, view)) {
        status = ERR_CANCELED;
    }
    partition_view_give(p, view);
    return status;
}

/* ---- changes ------------------------------------------------------------- */
void closed_segments_drop(struct partition *p, size_t n)
{
    ASSERT(n <= p->segments.n_closed);
    p->segments.n_closed -= n;
    if (n > 0) {
        memmove(p->segments.closed, p->segments.closed + n,
                p->segments.n_closed * sizeof *p->segments.closed);
    }
}

void segments_rolled(struct partition *p, struct segment *list, size_t n)
{
    mem_free(p->segments.closed);
    p->segments.closed = list;
    p->segments.n_closed = n;
}

void segments_written(struct partition *p, enum err status)
{
    /* A missing directory is left to the next flush. */
    if (status != ERR_OK && !err_is_shortage(status) &&
        status != ERR_NOT_FOUND) {
        partition_write_failed(p, "the segment list", status);
    }
}

void segments_adopt(struct partition *p, struct segment *list, size_t n,
                    kafka_offset compacted)
{
    ASSERT(
        !files_in_use(&p->files, FILES_APPEND | FILES_REPLACE | FILES_RECEIVE));
    ASSERT(p->segments.compacted.v <= flush_state(&p->flush)->base.v);
    mem_free(p->segments.closed);
    p->segments.rewritten++;
    p->segments.closed = list;
    p->segments.n_closed = n;
    p->segments.compacted = compacted;
}

/* ---- removal of files ---------------------------------------------------- */
struct removal {
    struct env_work work;
    struct partition *partition;
    bool failed;
    size_t n;
    struct removed_segment {
        struct segment segment;
        struct removal_cause cause;
    } segments[];
};

void segments_removal_begins(struct partition *p)
{
    files_acquire(p, JOB_REMOVE);
}

static void report_if_deleted(struct partition *p)
{
    if (!files_in_use(&p->files, FILES_REMOVE)) {
        disk_disposable_deleted(&p->segments.disposable);
    }
}

void segments_removal_ended(struct partition *p)
{
    files_release(p, JOB_REMOVE);
    report_if_deleted(p);
}

void segments_end_copy(struct partition *p, struct disk_copy *copy,
                       uint64_t bytes)
{
    disk_copy_end(copy, &p->segments.disposable, bytes);
    report_if_deleted(p);
}

static void removal_run(struct env_work *work)
{
    struct removal *r = work->arg;
    for (size_t i = 0; i < r->n; i++) {
        const struct partition *p = r->partition;
        const struct removed_segment *s = &r->segments[i];
        if (removal_decide(s->cause) == REMOVAL_DELETE) {
            enum err e =
                removal_apply_segment(p->env, p->dir, &s->segment, s->cause);
            r->failed |= e != ERR_OK && e != ERR_NOT_FOUND;
        } else {
            leftovers_save_segment(p, &s->segment, &s->cause);
        }
    }
}

static void removal_done(struct env_work *work)
{
    struct removal *r = work->arg;
    struct partition *p = r->partition;
    if (r->failed) {
        leftovers_retry(p);
    }
    mem_free(r);
    segments_removal_ended(p);
    partition_unref(p);
}

static struct removal_cause cause_of(struct partition *p,
                                     const struct segment *s,
                                     enum removal_reason reason)
{
    bool recyclable = reason == REMOVAL_EXPIRED && recycle_offer(p, s);
    return (struct removal_cause){
        .reason = reason,
        .facts =
            (raft_disk_is_dead(p->disk) ? REMOVAL_DISK_FAILED : 0U) |
            (tier_is_last_copy(p, s->base, s->end) ? REMOVAL_LAST_COPY : 0U) |
            (recyclable ? REMOVAL_RECYCLABLE : 0U)};
}

static void remove_segments(struct partition *p, const struct segment *segments,
                            size_t n, enum removal_reason reason)
{
    ASSERT(n > 0);
    struct removal *r = mem_zalloc(sizeof *r + n * sizeof r->segments[0]);
    r->partition = p;
    for (const struct segment *s = segments; s < segments + n; s++) {
        struct removal_cause cause = cause_of(p, s, reason);
        enum removal_action action = removal_decide(cause);
        if (action == REMOVAL_RECYCLE) {
            recycle_take(p, s);
        } else if (action != REMOVAL_LEAVE) {
            r->segments[r->n++] = (struct removed_segment){*s, cause};
            file_cache_forget(p->shard->files, p->number, s->base.v);
        }
    }
    if (r->n == 0) {
        mem_free(r);
        return;
    }
    segments_removal_begins(p);
    partition_ref(p);
    partition_work(p->env, &r->work, removal_run, removal_done, r);
}

void segments_remove(struct partition *p, const struct segment *segments,
                     size_t n)
{
    remove_segments(p, segments, n, REMOVAL_UNLISTED);
}

void segments_expire(struct partition *p, const struct segment *segments,
                     size_t n)
{
    ASSERT(
        !files_in_use(&p->files, FILES_APPEND | FILES_REPLACE | FILES_RECEIVE));
    remove_segments(p, segments, n, REMOVAL_EXPIRED);
}

void segments_retire(struct partition *p, struct segment *segments, size_t n,
                     const char *cause)
{
    transfer_outdated(p, cause);
    p->segments.era++;
    segments_remove(p, segments, n);
    mem_free(segments);
}

/* ---- life cycle ---------------------------------------------------------- */
void segments_init(struct partition *p)
{
    p->segments.next_generation = 1;
    p->segments.era = 1;
}

void segments_reset(struct partition *p)
{
    mem_free(p->segments.closed);
    p->segments.closed = NULL;
    p->segments.n_closed = 0;
    p->segments.compacted.v = 0;
    p->segments.frames_good = true;
    p->segments.reset_era = ++p->segments.era;
}

void segments_copy(struct partition *p, const struct partition *source)
{
    struct segment_list *to = &p->segments;
    const struct segment_list *from = &source->segments;
    size_t size = from->n_closed * sizeof *from->closed;
    mem_free(to->closed);
    to->closed = size > 0 ? memcpy(mem_alloc(size), from->closed, size) : NULL;
    to->n_closed = from->n_closed;
    to->compacted = from->compacted;
    to->frames_good = from->frames_good;
    if (from->next_generation > to->next_generation) {
        to->next_generation = from->next_generation;
    }
}

int64_t segments_file_time(const struct partition *p, const struct segment *s)
{
    char path[LIMIT_PATH];
    struct env_file *file;
    int64_t ms = 0;
    if ((s->max_timestamp >= 0 && s->max_timestamp <= env_wall_ms(p->env)) ||
        s->bytes == 0) {
        return 0;
    }
    segment_file(path, p->dir, s, "log");
    if (env_file_open(p->env, path, ENV_FILE_READ, &file) == ERR_OK) {
        if (env_file_time(file, &ms) != ERR_OK) {
            ms = 0;
        }
        env_file_close(file);
    }
    return ms;
}

enum err segments_load(struct partition *p)
{
    enum err status = manifest_load(
        p->env, p->dir, partition_local_start(p), flush_state(&p->flush)->base,
        &p->segments.closed, &p->segments.n_closed, &p->segments.compacted,
        &p->segments.frames_good);
    if (status != ERR_OK) {
        return status;
    }
    for (size_t i = 0; i < p->segments.n_closed; i++) {
        const struct segment *s = &p->segments.closed[i];
        if (s->generation >= p->segments.next_generation) {
            p->segments.next_generation = s->generation + 1;
        }
        /* An aborted transfer may have written this list. Make sure that
         * uncompacted segments are still considered for compaction. */
        if (s->compaction == 0 && s->base.v < p->segments.compacted.v) {
            p->segments.compacted = s->base;
        }
    }
    if (p->segments.compacted.v > flush_state(&p->flush)->base.v) {
        p->segments.compacted = flush_state(&p->flush)->base;
    }
    if (partition_segment_at(p, 0).base.v > partition_local_start(p).v) {
        return ERR_CORRUPT; /* a segment is missing */
    }
    /* Closed segments below the log start offset are already being deleted. */
    size_t n = 0;
    while (n < p->segments.n_closed && partition_segment_at(p, n + 1).base.v <=
                                           partition_local_start(p).v) {
        n++;
    }
    closed_segments_drop(p, n);
    for (size_t i = 0; i < p->segments.n_closed; i++) {
        struct segment *s = &p->segments.closed[i];
        s->written_ms = segments_file_time(p, s);
    }
    return ERR_OK;
}

void segments_free(struct partition *p)
{
    ASSERT(p->segments.views == 0);
    mem_free(p->segments.closed);
    disk_disposable_deleted(&p->segments.disposable);
}

/* ---- invariants ---------------------------------------------------------- */
static void check_closed(const struct partition *p)
{
    for (size_t i = 0; i < p->segments.n_closed; i++) {
        const struct segment *s = &p->segments.closed[i];
        ASSERT(s->base.v <= s->end.v && s->slots > 0);
        ASSERT(s->generation < p->segments.next_generation);
        ASSERT(i == 0 || s[-1].end.v <= s->base.v);
        ASSERT(i == 0 || s[-1].base.v < s->base.v);
    }
}

void segments_check(const struct partition *p)
{
    const struct log_state *s = flush_state(&p->flush);
    ASSERT(IMPLIES(s->slots == 0, p->segments.n_closed == 0));
    ASSERT(p->segments.compacted.v <= s->base.v);
    ASSERT(IMPLIES(
        p->segments.n_closed > 0,
        p->segments.closed[p->segments.n_closed - 1].end.v <= s->base.v));
    ASSERT(p->segments.era != 0); /* 0 marks an unused view */
    if (assert_is_thorough()) {
        check_closed(p);
    }
}
