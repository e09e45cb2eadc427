/* The files of a replica go to another directory: most of them are copied while
 * the replica works, the rest while it is closed.
 *
 * What counts is told by marks, files of no content. A copy is `~incomplete`
 * until it has everything; then the old directory gets `~moved-away`, which is
 * the moment from which the copy counts, and the first mark goes. So whatever a
 * crash leaves, and whichever of the two disks is missing at the next start,
 * one directory counts at most.
 *
 * But for the first and the last two functions, all is for workers. */
#ifndef PARTITION_STORAGE_RELOCATE_H
#define PARTITION_STORAGE_RELOCATE_H

#include "partition/partition.h"

/* A file, and so many bytes from its beginning that never change. */
struct stable_file {
    char name[64];
    uint64_t bytes;
    kafka_offset end; /* behind what is in the replica's files up to this one */
};

struct relocation {
    struct env *env;
    char *from, *to;           /* directories of this replica alone */
    struct stable_file *files; /* to be copied now, oldest first */
    size_t n_files, at;
    struct stable_file *done; /* copied so far, sorted by name */
    size_t n_done;
    /* Also for the shard, while a worker copies: */
    _Atomic uint64_t bytes;  /* copied so far */
    _Atomic int64_t reached; /* the offset before which the copy has all */
    bool counts;             /* the copy does, and `from` does not any more */
    bool is_told;            /* by the marks, without the old one */
};

/* On the shard: what of the replica can be copied while it works. Gives how
 * many bytes of that are not. */
uint64_t relocation_plan(struct relocation *r, const struct partition *p);
/* Removes what an earlier one left there, and begins. */
MUST_USE enum err relocation_begin(struct relocation *r);
/* Copies at most so much of the plan; `at` is `n_files` when all is copied. */
MUST_USE enum err relocation_copy(struct relocation *r, uint64_t most);
/* Nobody uses the files: copies all that is missing and makes the copy count.
 * An error after that moment is one of the new directory (`counts` is set). */
MUST_USE enum err relocation_finish(struct relocation *r);
/* Removes the one that does not count. */
MUST_USE enum err relocation_clean(struct relocation *r);
void relocation_free(struct relocation *r);

enum relocation_state {
    RELOCATION_NONE,       /* no copy, or it is whole */
    RELOCATION_EMPTY,      /* of no use: just made, or nearly removed */
    RELOCATION_INCOMPLETE, /* counts only if the other one has moved away */
    RELOCATION_MOVED_AWAY
};
/* What the marks in a replica's directory say. An unreadable one counts not. */
enum relocation_state relocation_look(struct env *env, const char *dir);
/* The other one has moved away: from now on nothing else needs to be known. */
MUST_USE enum err relocation_complete(struct env *env, const char *dir);

#endif
