/* The only code that deletes, renames or truncates a replica's files
 * (tests/lint/removal.sh). The caller states why a file must go and what it
 * knows, and the table in removal.c decides what happens to the file.
 *
 * The caller must own the file. All functions but removal_decide block, and
 * run on a worker. */
#ifndef PARTITION_STORAGE_REMOVAL_REMOVAL_H
#define PARTITION_STORAGE_REMOVAL_REMOVAL_H

#include "base/env/env.h"

/* These suffixes are part of the stored format. */
#define REMOVAL_ASIDE_SUFFIX ".aside" /* deleted once the log is recovered */
#define REMOVAL_SAVED_SUFFIX ".saved" /* only the operator deletes it */
#define REMOVAL_KEPT_SUFFIX ".kept"   /* a removed directory's .saved files */

enum removal_reason {
    REMOVAL_UNFINISHED, /* output of a job that failed or was cancelled */
    REMOVAL_OBSOLETE,   /* an old snapshot, a marker or a spare file */
    REMOVAL_EXPIRED,    /* a segment below the log start */
    REMOVAL_UNLISTED,   /* another segment that the segment list lacks */
    REMOVAL_LEFTOVER,   /* found at load, and not named by the checkpoint */
    REMOVAL_UNUSABLE,   /* belongs to a replica that cannot start */
    REMOVAL_WAS_ASIDE,  /* an .aside file */
    REMOVAL_FOREIGN,    /* written for another partition or replica */
    REMOVAL_DIRECTORY,  /* the directory of a removed replica or shard */
    REMOVAL_COPY,       /* a directory whose files are in another one too */
    REMOVAL_REASONS
};

enum removal_fact {
    /* The disk has failed, so its segment list may still name the file. */
    REMOVAL_DISK_FAILED = 1,
    /* No other copy of the records is known to be complete. */
    REMOVAL_LAST_COPY = 2,
    /* A recovery has given up records that the file may hold. */
    REMOVAL_RECORDS_LOST = 4,
    /* The replica has not yet recovered its log from a leader. */
    REMOVAL_LOG_IN_DOUBT = 8,
    /* The replica wants a spare file, and no job has this file open. */
    REMOVAL_RECYCLABLE = 16,
    REMOVAL_ALL_FACTS = 31
};

struct removal_cause {
    enum removal_reason reason;
    unsigned facts; /* enum removal_fact */
    uint32_t owner; /* REMOVAL_FOREIGN: distinguishes the saved file's name */
};

enum removal_action {
    REMOVAL_LEAVE,
    REMOVAL_DELETE,
    REMOVAL_RECYCLE,   /* BASE.log becomes BASE.spare */
    REMOVAL_SET_ASIDE, /* NAME becomes NAME[.N].aside */
    REMOVAL_SAVE,      /* NAME[.aside] becomes NAME[.N].saved */
    /* Deletes a directory. If it has .saved files, deletes all other files, and
     * DIR becomes DIR[.N].kept. */
    REMOVAL_DELETE_UNSAVED
};

/* Pure. */
enum removal_action removal_decide(struct removal_cause cause);

/* Does what removal_decide says. Only saving a directory is durable on return;
 * otherwise the caller fsyncs the directory if it needs to. A file that cannot
 * be recycled is deleted, and the error is returned. A missing directory is not
 * an error. Callers may ignore a failed deletion: the next load repeats it. */
enum err removal_apply(struct env *env, const char *path,
                       struct removal_cause cause);
/* removal_apply for a reason that needs no facts. */
enum err removal_discard(struct env *env, const char *path,
                         enum removal_reason reason);
/* removal_apply for a segment's .log file, and then for its index, which is
 * never recycled. The index has copies of the last records, so its failure
 * counts too, unless it is only missing. */
struct segment;
enum err removal_apply_segment(struct env *env, const char *dir,
                               const struct segment *segment,
                               struct removal_cause cause);

/* Atomically makes `from` the new version of `to`, in the same directory. Not
 * fsynced. */
MUST_USE enum err removal_replace(struct env *env, const char *from,
                                  const char *to);
/* Drops the file's bytes beyond `size`, if it has any. Not fsynced. */
MUST_USE enum err removal_cut(struct env_file *file, uint64_t size);
/* Durably moves the files whose names begin with `prefix`, except the markers
 * of a directory move. Creates `to` only if there is such a file. */
MUST_USE enum err removal_move_files(struct env *env, const char *from,
                                     const char *prefix, const char *to);

bool removal_has_suffix(const char *name, const char *suffix);

#endif
