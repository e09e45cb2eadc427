#include "partition/repair/salvage.h"

#include <stdio.h>

#include "base/env/stored_file.h"
#include "base/feature_level.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/files/replica_dir.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/state_snapshot.h"
#include "partition/storage/removal/removal.h"

/* ---- segment indexes and the segment list -------------------------------- */
static void add_segment(struct index_rebuild *job, struct segment s)
{
    job->segments = mem_realloc(job->segments,
                                (job->n_segments + 1) * sizeof *job->segments);
    job->segments[job->n_segments++] = s;
}

static struct index_rebuild job_of(const struct partition *p,
                                   enum salvage_mode mode)
{
    struct index_rebuild job = {.env = p->env,
                                .space = p->load.space,
                                .dir = p->dir,
                                .name = p->name,
                                .group = p->id,
                                .state = *flush_state(&p->flush),
                                .mode = mode};
    for (size_t i = 0; i < partition_segment_count(p); i++) {
        add_segment(&job, partition_segment_at(p, i));
    }
    return job;
}

struct index_rebuild salvage_job(const struct partition *p,
                                 enum salvage_mode mode)
{
    const struct group *g = raft_host_find(p->shard->options.host, &p->id);
    bool may_lose = g != NULL && group_level(g) >= LEVEL_RECOVERY;
    struct index_rebuild job = job_of(p, may_lose ? mode : SALVAGE_EXACT);
    job.space = partition_disk_space(p);
    return job;
}

struct listing {
    struct prng *prng;
    struct index_rebuild *job;
    kafka_offset local_start;
    bool ambiguous; /* a segment has files of two generations */
};

static void list_log_file(void *arg, const char *name)
{
    struct listing *l = arg;
    struct index_rebuild *job = l->job;
    struct segment s = {.end = job->state.base};
    char suffix[SEGMENT_SUFFIX_MAX];
    if (!segment_name_parse(name, &s.base.v, &s.generation, suffix) ||
        strcmp(suffix, "log") != 0 || s.base.v >= s.end.v) {
        return;
    }
    struct segment *previous = &job->segments[job->n_segments - 1];
    l->ambiguous |= previous->base.v == s.base.v && previous->horizon >= 0;
    previous->end = s.base;
    if (s.generation > 0) {
        s.compaction = prng_next(l->prng) | 1;
        s.horizon = 1;
    }
    if (s.base.v <= l->local_start.v) {
        job->n_segments = 0;
    }
    add_segment(job, s);
}

/* Lists the closed segments by the names of their .log files. The list begins
 * with a placeholder at the local start, which remains if the first file is
 * missing. */
static enum err list_log_files(struct partition *p, struct index_rebuild *job)
{
    struct listing l = {.prng = &p->load.prng,
                        .job = job,
                        .local_start = partition_local_start(p)};
    struct segment active = job->segments[job->n_segments - 1];
    enum err e = ERR_OK;
    job->n_segments = 0;
    if (partition_local_start(p).v < active.base.v) {
        add_segment(job, (struct segment){.base = partition_local_start(p),
                                          .end = active.base,
                                          .horizon = -1});
        e = env_dir_list(p->env, p->dir, list_log_file, &l);
        job->segments[0].horizon = job->segments[0].generation > 0;
    }
    add_segment(job, active);
    return l.ambiguous || e == ERR_NOT_FOUND ? ERR_CORRUPT : e;
}

enum err salvage_segments(struct partition *p, enum salvage_mode mode)
{
    enum err e = mode == SALVAGE_DROP ? replica_dir_make(p) : ERR_OK;
    if (e != ERR_OK || flush_state(&p->flush)->slots == 0) {
        return e;
    }
    segments_reset(p);
    e = segments_load(p);
    bool listed = e != ERR_CORRUPT;
    struct index_rebuild job =
        job_of(p, p->load.may_lose ? mode : SALVAGE_EXACT);
    if (!listed) {
        e = list_log_files(p, &job);
    }
    for (size_t i = job.n_segments; e == ERR_OK && i-- > 0;) {
        e = index_rebuild(&job, i);
        if (listed && e == ERR_CORRUPT) {
            /* Ignore the failure: the replica may be able to start without this
             * index. */
            e = ERR_OK;
        }
    }
    if (e == ERR_OK && !listed) {
        e = manifest_write(p->env, p->dir, job.segments, job.n_segments - 1,
                           (kafka_offset){0}, false);
    }
    mem_free(job.segments);
    return e;
}

/* ---- the state snapshot -------------------------------------------------- */
struct replay {
    log_index last;
    bool complete; /* every entry up to `last` was replayed */
    bool mirrored; /* producers of a former source cluster may be left */
};

/* Forgets a former mirror's producers after an incomplete replay, because
 * compaction may have removed the entry that did so. The source's producer ids
 * could otherwise make local records look like duplicates. */
static void forget_source(struct partition *p, struct replay *r)
{
    if (r->mirrored && !r->complete) {
        producers_forget(p->producers, PRODUCER_IDS_ALL);
    }
    r->mirrored = false;
}

static enum err replay_segment(struct partition *p, struct segment segment,
                               struct replay *r)
{
    struct segment_view v = {
        .env = p->env, .dir = p->dir, .group = &p->id, .segment = segment};
    struct side_cursor c = {0};
    struct side_entry e;
    enum err status = segment_view_open(&v, false);
    while (status == ERR_OK &&
           (status = side_cursor_next(&v, &c, &e)) == ERR_OK) {
        r->complete &=
            e.index.v == r->last.v + 1 && e.gone == 0 && !e.rewritten;
        r->last = e.index;
        if (e.type == ENTRY_DATA && e.control == CONTROL_NONE &&
            e.base_offset.v >= flush_state(&p->flush)->mirror.fork.v) {
            forget_source(p, r);
        }
        p->shares.table.recreates_groups = !r->complete;
        status = load_replay(p, &v, &c, &e);
    }
    p->shares.table.recreates_groups = false;
    side_cursor_free(&c);
    segment_view_close(&v);
    return status == ERR_NOT_FOUND ? ERR_OK : status;
}

static enum err replay_log(struct partition *p, bool *complete)
{
    const struct log_state *state = flush_state(&p->flush);
    struct replay r = {.last = {1},
                       .complete = true,
                       .mirrored = state->mirror.phase == MIRROR_PHASE_ENDED};
    size_t n = partition_segment_count(p);
    enum err e = ERR_OK;
    for (size_t i = 0; i < n && e == ERR_OK; i++) {
        struct segment s = partition_segment_at(p, i);
        s.slots = i + 1 < n ? s.slots : state->snapshot_slot;
        e = replay_segment(p, s, &r);
    }
    forget_source(p, &r);
    *complete = r.complete && r.last.v == state->snapshot_index.v;
    return e;
}

/* Writes the rebuilt snapshot now instead of in the next flush: a leader may
 * need to send the snapshot before it can commit. */
static enum err write_snapshot(struct partition *p, const char *path,
                               struct buffer *made,
                               const struct buffer *to_save)
{
    char saved[LIMIT_PATH + sizeof REMOVAL_SAVED_SUFFIX];
    enum err e = ERR_OK;
    if (to_save != NULL && to_save->size > 0) {
        snprintf(saved, sizeof saved, "%s" REMOVAL_SAVED_SUFFIX, path);
        e = env_file_write_whole(p->env, saved, to_save->data, to_save->size);
    }
    if (made->size == 0) {
        producers_save(p->producers, made);
    }
    return e == ERR_OK
               ? env_file_write_whole(p->env, path, made->data, made->size)
               : e;
}

/* Replaces the snapshot with the replayed state, if that state is exact or
 * `mode` allows the difference. `old` holds the corrupt snapshot's bytes. */
static enum err accept_state(struct partition *p, enum salvage_mode mode,
                             bool complete, const char *path,
                             const struct buffer *old)
{
    struct buffer made = {0};
    enum err e = ERR_OK;
    state_snapshot_save(p->producers, &p->shares.table, &made);
    bool exact = complete || state_snapshot_matches(&made, old);
    bool shares =
        p->shares.table.states != NULL || state_snapshot_may_have_shares(old);
    if (exact || mode >= (shares ? SALVAGE_UNCLEAN : SALVAGE_RECORDS)) {
        e = write_snapshot(p, path, &made, !exact && shares ? old : NULL);
    } else {
        e = ERR_CORRUPT;
    }
    buffer_free(&made);
    log_warn("partition", "%s: the state snapshot %s is corrupt or missing; %s",
             p->name, path,
             e != ERR_OK ? "it could not be rebuilt from the log"
             : exact     ? "rebuilt it from the log"
             : shares ? "rebuilt it from the remaining log. Share groups may "
                        "get records again; reset the offsets of a share "
                        "group that gets none"
                      : "rebuilt it from the remaining log, without the "
                        "producers whose records are all deleted");
    return e;
}

enum err salvage_state(struct partition *p, enum salvage_mode mode)
{
    char path[LIMIT_PATH];
    void *data = NULL;
    size_t size = 0;
    bool complete;
    enum err e = replay_log(p, &complete);
    if (e != ERR_OK) {
        return e;
    }
    segment_path(path, p->dir,
                 (int64_t)flush_state(&p->flush)->snapshot_index.v,
                 "producers");
    e = stored_file_read_whole(p->env, path, LIMIT_SNAPSHOT_BYTES, &data,
                               &size);
    if (err_is_shortage(e)) {
        return e;
    }
    struct buffer old = {.data = e == ERR_OK ? data : NULL,
                         .size = e == ERR_OK ? size : 0};
    e = accept_state(p, mode, complete, path, &old);
    mem_free(old.data);
    return e;
}
