#include "partition/storage/removal/kept_files.h"

#include <stdio.h>
#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/partition.h"
#include "partition/storage/removal/removal.h"

/* The work of one step, in listed names. Opening a file or a directory counts
 * as OPEN_COST names. */
#define STEP_COST 16384
#define OPEN_COST 64

static const struct kept_text texts[KEPT_REASONS] = {
    [KEPT_ASIDE] =
        {"aside",
         "The replica is copying its log from the leader, and these are its "
         "old files.",
         "Wait: the broker deletes them afterwards. If the disk has no space "
         "for both, and the other replicas are in sync, you can delete them."},
    [KEPT_SAVED] =
        {"saved",
         "These may hold records that a forced recovery gave up or that the "
         "object store has lost, or they had replaced an active segment.",
         "To inspect a segment with `flotilla log dump`, copy it elsewhere "
         "with a name that ends in .log. Delete them when you no longer need "
         "them. They stay on this broker if the replica is moved or deleted."},
    [KEPT_FOREIGN] = {"foreign",
                      "These belong to another partition or replica, for "
                      "example after a misdirected restore.",
                      "The broker's log names the owner. Delete them when that "
                      "partition is healthy."},
    [KEPT_CORRUPT] =
        {"corrupt", "Each marks a segment that no other replica could repair.",
         "Do not delete them. Start every broker that has a replica, and run "
         "`flotilla partition force-recover TOPIC --dry-run`."},
    [KEPT_DUPLICATE] = {"duplicate",
                        "Each is a second copy of a replica that is in another "
                        "data directory.",
                        "Delete them when the partition is healthy."},
    [KEPT_WAL] =
        {"wal",
         "These hold the record batches after a corrupt part of the WAL, which "
         "a forced recovery gave up.",
         "To inspect one with `flotilla log dump`, copy it elsewhere as "
         "00000000000000000000.log. Delete them when you no longer need them."},
    [KEPT_REPLACED] = {"replaced",
                       "These had replaced a WAL file under the running "
                       "broker, which then restored its own file.",
                       "Find out what put them there, and delete them."},
    [KEPT_DIVERGED] =
        {"diverged",
         "These hold committed records or metadata that the leader lacks.",
         "Read the records with `flotilla log dump`, and produce the missing "
         "ones again. `flotilla cluster health` fails until you remove them."},
};

const struct kept_text *kept_text(enum kept_reason reason)
{
    ASSERT(reason < KEPT_REASONS);
    return &texts[reason];
}

/* ---- what a name means --------------------------------------------------- */
enum place {
    IN_DATA_DIR,
    IN_SHARD,
    IN_PARTITIONS,
    IN_REPLICA,
    IN_DIVERGED,
    IN_KEPT_DIR
};

struct meaning {
    enum { IGNORED, KEPT_FILE, DIRECTORY } kind;
    enum place place;        /* of a directory's contents */
    enum kept_reason reason; /* of a kept file or directory */
};

static struct meaning file(enum kept_reason reason)
{
    return (struct meaning){.kind = KEPT_FILE, .reason = reason};
}

static struct meaning directory(enum place place)
{
    return (struct meaning){.kind = DIRECTORY, .place = place};
}

static struct meaning kept_directory(enum kept_reason reason)
{
    return (struct meaning){DIRECTORY, IN_KEPT_DIR, reason};
}

/* NAME.log.1234abcd.saved, as opposed to NAME.log.saved or NAME.log.1.saved. */
static bool has_owner_tag(const char *name)
{
    size_t tail = strlen(".1234abcd" REMOVAL_SAVED_SUFFIX), n = strlen(name);
    return n > tail && name[n - tail] == '.' &&
           strspn(name + n - tail + 1, "0123456789abcdef") == 8;
}

static struct meaning classify(enum place place, const char *name)
{
    bool saved = removal_has_suffix(name, REMOVAL_SAVED_SUFFIX);
    struct uuid topic;
    replica_id replica;
    switch (place) {
        case IN_DATA_DIR:
            if (strcmp(name, "partitions") == 0) {
                return directory(IN_PARTITIONS);
            }
            if (strcmp(name, "diverged") == 0) {
                return directory(IN_DIVERGED);
            }
            if (strncmp(name, "shard-", strlen("shard-")) == 0) {
                return directory(IN_SHARD);
            }
            if (saved && strncmp(name, "wal-", strlen("wal-")) == 0) {
                return file(KEPT_WAL);
            }
            break;
        case IN_SHARD:
            if (saved) {
                return file(KEPT_REPLACED);
            }
            break;
        case IN_PARTITIONS:
            if (saved) {
                return kept_directory(KEPT_DUPLICATE);
            }
            if (partition_dir_read(name, &topic, &replica) ||
                removal_has_suffix(name, REMOVAL_KEPT_SUFFIX)) {
                return directory(IN_REPLICA);
            }
            break;
        case IN_REPLICA:
            if (saved) {
                return file(has_owner_tag(name) ? KEPT_FOREIGN : KEPT_SAVED);
            }
            if (removal_has_suffix(name, REMOVAL_ASIDE_SUFFIX)) {
                return file(KEPT_ASIDE);
            }
            if (removal_has_suffix(name, ".corrupt")) {
                return file(KEPT_CORRUPT);
            }
            break;
        case IN_DIVERGED:
            return kept_directory(KEPT_DIVERGED);
        case IN_KEPT_DIR:
            return (struct meaning){.kind = KEPT_FILE};
    }
    return (struct meaning){.kind = IGNORED};
}

/* ---- the scan ------------------------------------------------------------ */
struct pending {
    struct pending *prev, *next;
    struct meaning meaning;
    char path[];
};

struct kept_scan {
    const struct kept_ops *ops;
    void *arg;
    struct pending *queue; /* at most one entry per replica or shard */
    /* During a step: */
    struct env *env;
    uint64_t cost;
    struct kept_size sum; /* of the directory at the head of the queue */
};

static void enqueue(struct kept_scan *s, const char *path, struct meaning m)
{
    size_t size = strlen(path) + 1;
    struct pending *p = mem_alloc(sizeof *p + size);
    p->meaning = m;
    memcpy(p->path, path, size);
    DL_APPEND(s->queue, p);
}

static void dequeue(struct kept_scan *s)
{
    struct pending *p = s->queue;
    ASSERT(p != NULL && p->meaning.kind == DIRECTORY);
    DL_DELETE(s->queue, p);
    mem_free(p);
}

static void report_error(const struct kept_scan *s, const char *path,
                         enum err e)
{
    if (e != ERR_OK && e != ERR_NOT_FOUND) {
        s->ops->unreadable(s->arg, path, e);
    }
}

/* An unreadable file still counts, with no bytes. */
static struct kept_size measure(struct kept_scan *s, const char *path)
{
    struct env_file *f = NULL;
    uint64_t bytes = 0;
    enum err e = env_file_open(s->env, path, ENV_FILE_READ, &f);
    e = e == ERR_OK ? env_file_size(f, &bytes) : e;
    env_file_close(f);
    s->cost += OPEN_COST;
    report_error(s, path, e);
    return (struct kept_size){e != ERR_NOT_FOUND, bytes};
}

static void visit(void *arg, const char *name)
{
    struct kept_scan *s = arg;
    const struct pending *dir = s->queue;
    struct meaning m = classify(dir->meaning.place, name);
    char path[LIMIT_PATH];
    s->cost++;
    if (m.kind == IGNORED) {
        return;
    }
    if (snprintf(path, sizeof path, "%s/%s", dir->path, name) >= LIMIT_PATH) {
        report_error(s, path, ERR_TOO_LARGE);
        return;
    }
    if (m.kind == DIRECTORY) {
        enqueue(s, path, m);
        return;
    }
    struct kept_size size = measure(s, path);
    if (dir->meaning.place == IN_KEPT_DIR) {
        s->sum.files += size.files;
        s->sum.bytes += size.bytes;
    } else if (size.files > 0) {
        s->ops->found(s->arg, path, m.reason, size);
    }
}

struct kept_scan *kept_scan_new(const char *data_dir,
                                const struct kept_ops *ops, void *arg)
{
    struct kept_scan *s = mem_zalloc(sizeof *s);
    s->ops = ops;
    s->arg = arg;
    enqueue(s, data_dir, directory(IN_DATA_DIR));
    return s;
}

bool kept_scan_step(struct kept_scan *s, struct env *env)
{
    s->env = env;
    for (s->cost = 0; s->queue != NULL && s->cost < STEP_COST; dequeue(s)) {
        const struct pending *dir = s->queue;
        s->cost += OPEN_COST;
        s->sum = (struct kept_size){0};
        enum err e = env_dir_list(env, dir->path, visit, s);
        if (dir->meaning.place != IN_KEPT_DIR) {
            report_error(s, dir->path, e);
        } else if (e != ERR_NOT_FOUND) {
            /* What cannot be listed may be a plain file. */
            s->ops->found(s->arg, dir->path, dir->meaning.reason,
                          e == ERR_OK ? s->sum : measure(s, dir->path));
        }
    }
    return s->queue != NULL;
}

void kept_scan_free(struct kept_scan *s)
{
    while (s != NULL && s->queue != NULL) {
        dequeue(s);
    }
    mem_free(s);
}
