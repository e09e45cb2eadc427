#include "partition/storage/leftovers.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/stranded.h"
#include "raft/recovery/unusable.h"

struct sweep {
    struct partition *partition;
    struct removal_cause cause;
    unsigned renamed;
    enum err status;
};

static bool is_aside(const char *name)
{
    return removal_has_suffix(name, REMOVAL_ASIDE_SUFFIX);
}

static enum err remove_name(const struct partition *p, const char *name,
                            struct removal_cause cause)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%s", p->dir, name);
    return removal_apply(p->env, path, cause);
}

/* A failed rename fails the sweep, because the file could be overwritten. */
static void sweep_away(struct sweep *s, const char *name)
{
    enum removal_action action = removal_decide(s->cause);
    enum err e = remove_name(s->partition, name, s->cause);
    if (action == REMOVAL_DELETE && e != ERR_OK && e != ERR_NOT_FOUND) {
        leftovers_retry(s->partition);
    } else if (action != REMOVAL_DELETE) {
        s->partition->leftovers.aside |= action == REMOVAL_SET_ASIDE;
        s->renamed += e == ERR_OK;
        s->status = s->status == ERR_OK ? e : s->status;
    }
}

static void save_aside(void *arg, const char *name)
{
    if (is_aside(name)) {
        sweep_away(arg, name);
    }
}

static void save_last_copy(const struct partition *p, const char *name,
                           struct removal_cause cause)
{
    ASSERT(removal_decide(cause) == REMOVAL_SAVE);
    if (remove_name(p, name, cause) == ERR_OK) {
        log_warn("partition",
                 "%s: renamed %s/%s to *" REMOVAL_SAVED_SUFFIX
                 ", because it may hold the last copy of a lost object's "
                 "records. Move or delete it to free its space",
                 p->name, p->dir, name);
    }
}

void leftovers_save_segment(const struct partition *p,
                            const struct segment *segment,
                            const struct removal_cause *cause)
{
    char path[LIMIT_PATH];
    segment_file(path, "", segment, "log");
    save_last_copy(p, path + 1, *cause);
    segment_file(path, "", segment, "side");
    save_last_copy(p, path + 1, *cause);
}

/* The listing has a segment's .log file before its index. */
static bool is_last_copy(const struct partition *p, const struct segment *file,
                         const char *suffix)
{
    return (strcmp(suffix, "log") == 0 || strcmp(suffix, "side") == 0) &&
           partition_tier_list(p)->faults.count > 0 &&
           tier_is_last_copy(p, file->base, stranded_segment_end(p, file));
}

static void note_corrupt(struct leftovers *l, struct segment segment)
{
    l->corrupt = mem_realloc(l->corrupt, (l->n_corrupt + 1) * sizeof segment);
    l->corrupt[l->n_corrupt++] = segment;
}

static void sweep_name(void *arg, const char *name)
{
    struct sweep *s = arg;
    struct partition *p = s->partition;
    struct segment file = {0};
    char suffix[SEGMENT_SUFFIX_MAX];
    p->leftovers.aside |= is_aside(name);
    if (!segment_name_parse(name, &file.base.v, &file.generation, suffix)) {
        return;
    }
    bool named =
        strcmp(suffix, "producers") == 0
            ? (uint64_t)file.base.v == flush_state(&p->flush)->snapshot_index.v
            : segments_have_file(p, &file);
    bool spare = strcmp(suffix, SEGMENT_SPARE) == 0;
    bool all = s->cause.reason == REMOVAL_UNUSABLE;
    if (named && !spare && !all) {
        if (strcmp(suffix, CORRUPTION_SUFFIX) == 0) {
            note_corrupt(
                &p->leftovers,
                partition_segment_at(p, partition_segment_find(p, file.base)));
        }
    } else if (spare) {
        if (remove_name(p, name,
                        (struct removal_cause){.reason = REMOVAL_OBSOLETE}) ==
            ERR_IO) {
            leftovers_retry(p);
        }
    } else if (!all && is_last_copy(p, &file, suffix)) {
        struct removal_cause cause = s->cause;
        cause.facts |= REMOVAL_LAST_COPY;
        save_last_copy(p, name, cause);
    } else {
        sweep_away(s, name);
    }
}

static enum err sweep(struct sweep s, void (*each)(void *arg, const char *name))
{
    struct partition *p = s.partition;
    enum err e = env_dir_list(p->env, p->dir, each, &s);
    if (s.renamed > 0) {
        log_warn("partition", "%s: renamed %u files in %s to *%s", p->name,
                 s.renamed, p->dir,
                 removal_decide(s.cause) == REMOVAL_SAVE ? REMOVAL_SAVED_SUFFIX
                     "; they may hold records that the partition has "
                     "lost. Delete them when you no longer need them"
                                                         : REMOVAL_ASIDE_SUFFIX
                     "; they are deleted when the replica has recovered "
                     "its log from the leader");
        e = e == ERR_OK ? env_dir_sync(p->env, p->dir) : e;
    }
    return e == ERR_OK || e == ERR_NOT_FOUND ? s.status : e;
}

/* What the checkpoint does not name is garbage only if the checkpoint and the
 * WAL are known to be complete. A new replica has neither. */
static struct removal_cause leftover_cause(const struct partition *p)
{
    struct removal_cause cause = {.reason = REMOVAL_LEFTOVER};
    if (!p->load.has_group || flush_salvage_tried(&p->flush) > SALVAGE_EXACT) {
        cause.facts = REMOVAL_RECORDS_LOST;
    } else if (!p->load.log_is_intact) {
        cause.facts = REMOVAL_LOG_IN_DOUBT;
    }
    return cause;
}

bool leftovers_go_aside(const struct partition *p)
{
    return removal_decide(leftover_cause(p)) == REMOVAL_SET_ASIDE;
}

enum err leftovers_sweep(struct partition *p)
{
    struct sweep s = {.partition = p, .cause = leftover_cause(p)};
    return sweep(s, sweep_name);
}

enum err leftovers_set_all_aside(struct partition *p)
{
    struct sweep s = {.partition = p, .cause.reason = REMOVAL_UNUSABLE};
    return sweep(s, sweep_name);
}

void leftovers_keep(struct partition *p)
{
    struct sweep s = {
        .partition = p,
        .cause = {.reason = REMOVAL_WAS_ASIDE, .facts = REMOVAL_RECORDS_LOST}};
    if (p->leftovers.aside) {
        p->leftovers.aside = p->leftovers.keep = sweep(s, save_aside) != ERR_OK;
    }
}

/* ---- on the shard's thread ----------------------------------------------- */
void leftovers_adopt(struct partition *p, struct partition *copy)
{
    struct leftovers *found = &copy->leftovers;
    p->leftovers.aside = found->aside;
    p->leftovers.keep = found->keep;
    if (found->sweep_at.v != 0) {
        leftovers_retry(p);
    }
    for (size_t i = 0; i < found->n_corrupt; i++) {
        corruption_note(p,
                        (struct corrupt_segment){.segment = found->corrupt[i]});
    }
    found->n_corrupt = 0;
}

static void delete_aside(void *arg, const char *name)
{
    if (is_aside(name)) {
        remove_name(arg, name,
                    (struct removal_cause){.reason = REMOVAL_WAS_ASIDE});
    }
}

/* If a deletion fails, the next startup finds the remaining files. */
static void delete_run(struct env_work *work)
{
    struct partition *p = work->arg;
    (void)!env_dir_list(p->env, p->dir, delete_aside, p);
}

static void delete_done(struct env_work *work)
{
    partition_unref(work->arg);
    mem_free(work);
}

static bool may_delete_aside(const struct partition *p)
{
    struct removal_cause cause = {
        .reason = REMOVAL_WAS_ASIDE,
        .facts = group_log_is_intact(p->group) ? 0 : REMOVAL_LOG_IN_DOUBT};
    return removal_decide(cause) == REMOVAL_DELETE;
}

/* ---- the files of unfinished jobs ---------------------------------------- */
struct sweep_job {
    struct env_work work;
    struct partition *partition, *copy;
    enum err list_status, status;
};

void leftovers_expect(struct partition *p)
{
    p->leftovers.sweep_at.v = flush_state(&p->flush)->index.v + 1;
}

void leftovers_retry(struct partition *p)
{
    if (p->leftovers.sweep_at.v == 0) {
        p->leftovers.sweep_at = flush_state(&p->flush)->index;
    }
}

/* The job may have written a segment list that names its files. */
static void sweep_job_run(struct env_work *work)
{
    struct sweep_job *job = work->arg;
    struct partition *copy = job->copy;
    const struct segment_list *list = &copy->segments;
    if (partition_segment_count(copy) > 0) {
        job->list_status = manifest_write(
            copy->env, copy->dir, segments_closed(list),
            segments_closed_count(list), segments_compacted(list),
            segments_frames_good(list));
    }
    job->status =
        job->list_status == ERR_OK ? leftovers_sweep(copy) : job->list_status;
}

static void sweep_job_done(struct env_work *work)
{
    struct sweep_job *job = work->arg;
    struct partition *p = job->partition;
    files_release(p, JOB_SWEEP);
    segments_written(p, job->list_status);
    if (job->status == ERR_OK && job->copy->leftovers.sweep_at.v == 0) {
        p->leftovers.sweep_at.v = 0;
    }
    load_copy_free(job->copy);
    mem_free(job);
    partition_unref(p);
}

/* A checkpoint that failed half way may name the files, and a replica that has
 * lost entries may need them. A later flush ends both doubts. */
static bool may_sweep(const struct partition *p)
{
    return p->leftovers.sweep_at.v != 0 && p->life == PARTITION_OPEN &&
           p->leftovers.sweep_at.v <= flush_state(&p->flush)->index.v &&
           !flush_is_unusable(&p->flush) && group_log_is_intact(p->group) &&
           flush_salvage_tried(&p->flush) == SALVAGE_EXACT &&
           !raft_disk_is_dead(p->disk);
}

static void sweep_if_due(struct partition *p)
{
    if (!may_sweep(p)) {
        files_cancel(p, JOB_SWEEP);
        return;
    }
    if (files_holders(&p->files, JOB_SWEEP) > 0 ||
        !files_request(p, JOB_SWEEP, sweep_if_due)) {
        return;
    }
    struct sweep_job *job = mem_zalloc(sizeof *job);
    job->partition = p;
    job->copy = load_copy_new(p);
    ASSERT(removal_decide(leftover_cause(job->copy)) == REMOVAL_DELETE);
    files_acquire(p, JOB_SWEEP);
    partition_ref(p);
    partition_work(p->env, &job->work, sweep_job_run, sweep_job_done, job);
}

void leftovers_maintain(struct partition *p)
{
    sweep_if_due(p);
    if (p->leftovers.keep) {
        replica_files_keep_aside(p);
    } else if (p->leftovers.aside && may_delete_aside(p) &&
               files_holders(&p->files, JOB_LOAD) == 0) {
        p->leftovers.aside = false;
        partition_ref(p);
        partition_work(p->env, mem_alloc(sizeof(struct env_work)), delete_run,
                       delete_done, p);
    }
}
