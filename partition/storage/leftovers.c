#include "partition/storage/leftovers.h"

#include <stdio.h>

#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/stranded.h"
#include "raft/recovery/unusable.h"

#define ASIDE ".aside"
/* The most copies that are kept of one file name. A further copy replaces the
 * last one. */
#define COPIES_MAX 4

struct sweep {
    struct partition *partition;
    enum leftover_action action;
    bool all;
    unsigned renamed;
    enum err status;
};

static bool is_aside(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcmp(dot, ASIDE) == 0;
}

static void unlink_name(void *arg, const char *name)
{
    const struct partition *p = arg;
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%s", p->dir, name);
    (void)!env_file_unlink(p->env, path);
}

/* Renames a file to .aside or .saved. Adds a number if the name is taken,
 * because the earlier file may be the better copy. */
static void rename_name(struct sweep *s, const char *name)
{
    const struct partition *p = s->partition;
    char from[LIMIT_PATH], to[LIMIT_PATH];
    int stem = (int)(strlen(name) - (is_aside(name) ? strlen(ASIDE) : 0));
    enum err e = ERR_OK;
    for (int i = 0; i < COPIES_MAX && e == ERR_OK; i++) {
        struct env_file *file;
        snprintf(to, sizeof to, "%s/%.*s%s%.0d%s", p->dir, stem, name,
                 i > 0 ? "." : "", i,
                 s->action == LEFTOVERS_SAVE ? LEFTOVERS_SAVED : ASIDE);
        e = env_file_open(p->env, to, ENV_FILE_READ, &file);
        if (e == ERR_OK) {
            env_file_close(file);
        }
    }
    snprintf(from, sizeof from, "%s/%s", p->dir, name);
    if (e == ERR_OK || e == ERR_NOT_FOUND) {
        e = env_file_rename(p->env, from, to);
    }
    s->renamed += e == ERR_OK;
    s->status = s->status == ERR_OK ? e : s->status;
}

static void save_aside(void *arg, const char *name)
{
    if (is_aside(name)) {
        rename_name(arg, name);
    }
}

static void save_last_copy(struct partition *p, const char *name)
{
    struct sweep s = {.partition = p, .action = LEFTOVERS_SAVE};
    rename_name(&s, name);
    if (s.renamed > 0) {
        log_warn("partition",
                 "%s: renamed %s/%s to *" LEFTOVERS_SAVED
                 ", because it may hold the last copy of a lost object's "
                 "records. Move or delete it to free its space",
                 p->name, p->dir, name);
    }
}

void leftovers_save_segment(struct partition *p, const struct segment *segment)
{
    char path[LIMIT_PATH];
    segment_file(path, "", segment, "log");
    save_last_copy(p, path + 1);
    segment_file(path, "", segment, "side");
    save_last_copy(p, path + 1);
}

/* The listing has a segment's .log file before its index. */
static bool is_last_copy(const struct partition *p, const struct segment *file,
                         const char *suffix)
{
    return (strcmp(suffix, "log") == 0 || strcmp(suffix, "side") == 0) &&
           partition_tier_list(p)->faults.count > 0 &&
           tier_is_last_copy(p, file->base, stranded_segment_end(p, file));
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
    if (named && !spare && !s->all) {
        if (strcmp(suffix, CORRUPTION_SUFFIX) == 0) {
            file =
                partition_segment_at(p, partition_segment_find(p, file.base));
            corruption_note(p, (struct corrupt_segment){.segment = file});
        }
    } else if (!s->all && is_last_copy(p, &file, suffix)) {
        save_last_copy(p, name);
    } else if (spare || s->action == LEFTOVERS_DELETE) {
        unlink_name(p, name);
    } else {
        rename_name(s, name);
        p->leftovers.aside |= s->action == LEFTOVERS_SET_ASIDE;
    }
}

static enum err sweep(struct sweep s, void (*each)(void *arg, const char *name))
{
    struct partition *p = s.partition;
    enum err e = env_dir_list(p->env, p->dir, each, &s);
    if (s.renamed > 0) {
        log_warn("partition", "%s: renamed %u files in %s to *%s", p->name,
                 s.renamed, p->dir,
                 s.action == LEFTOVERS_SAVE ? LEFTOVERS_SAVED
                     "; they may hold records that the partition has "
                     "lost. Delete them when you no longer need them"
                                            : ASIDE
                     "; they are deleted when the replica has recovered "
                     "its log from the leader");
        e = e == ERR_OK ? env_dir_sync(p->env, p->dir) : e;
    }
    return e == ERR_OK || e == ERR_NOT_FOUND ? s.status : e;
}

enum err leftovers_sweep(struct partition *p, enum leftover_action action)
{
    return sweep((struct sweep){.partition = p, .action = action}, sweep_name);
}

enum err leftovers_set_all_aside(void *sm)
{
    return sweep(
        (struct sweep){
            .partition = sm, .action = LEFTOVERS_SET_ASIDE, .all = true},
        sweep_name);
}

void leftovers_keep(struct partition *p)
{
    struct sweep s = {.partition = p, .action = LEFTOVERS_SAVE};
    if (p->leftovers.aside) {
        p->leftovers.aside = p->leftovers.keep = sweep(s, save_aside) != ERR_OK;
    }
}

/* ---- deleting what has been replaced ------------------------------------- */
static void delete_aside(void *arg, const char *name)
{
    if (is_aside(name)) {
        unlink_name(arg, name);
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

void leftovers_maintain(struct partition *p)
{
    if (p->leftovers.keep) {
        leftovers_keep(p);
    } else if (p->leftovers.aside && group_log_is_intact(p->group)) {
        p->leftovers.aside = false;
        partition_ref(p);
        partition_work(p->env, mem_alloc(sizeof(struct env_work)), delete_run,
                       delete_done, p);
    }
}
