/* What the two parts of the redrive route share. */
#ifndef HTTP_CONSOLE_REDRIVE_IMPL_H
#define HTTP_CONSOLE_REDRIVE_IMPL_H

#include "client/redrive.h"
#include "http/records/read.h"

/* The call's state. */
struct redrive_call {
    /* redrive.c. The reads of the dead-letter topic that are never paged hold
     * one offset for each partition. */
    struct rest_read ends, until, positions;
    bool resumes; /* start at the stored progress */
    bool ordered; /* the group has share.ordering=key */
    const char *progress_group;
    rest_step after_commit;

    /* redrive_batch.c */
    struct rest_read letters, source;
    struct rest_position original; /* the position of `source` */
    int64_t letters_end, log_start;
    unsigned attempts; /* of the current request */
    rest_step after_batch;
    struct redrive batch;
};

/* Redrives one batch of the dead letters from `at` to before `end`, and
 * advances `at`. Adds the counts of each source partition to the open array. */
void console_redrive_batch(struct rest_call *call, struct rest_position *at,
                           int64_t end, rest_step done);

#endif
