/* The rules of a redrive, for `flotilla group redrive` and the console: which
 * records a share group's dead letters refer to, and the RedriveShareGroup
 * requests that make them available again. Pure; the caller reads and sends.
 *
 * The caller reads the dead-letter topic only up to the end offsets that it had
 * at the start, so that records which fail again cause no loop. It stores its
 * progress as the offsets of the progress group: once before the first batch,
 * which shows that it may, and after each batch. An interrupted redrive
 * therefore skips nothing. */
#ifndef CLIENT_REDRIVE_H
#define CLIENT_REDRIVE_H

#include "base/types.h"
#include "partition/limits.h"
#include "schema/redrive_share_group.h"

#define REDRIVE_TOPIC_KEY "errors.deadletterqueue.topic.name"
#define REDRIVE_ORDERING_KEY "share.ordering"
#define REDRIVE_PROGRESS_GROUP "%s.redrive"
#define REDRIVE_BATCH_MAX LIMIT_SHARE_STEP_RANGES

/* Where to continue in a partition of the dead-letter topic. `stored` is the
 * progress group's offset, or negative. */
int64_t redrive_resume_offset(int64_t log_start, int64_t stored,
                              int64_t log_end);

/* A dead letter, or the record that it refers to. */
struct redrive_record {
    int64_t timestamp;
    struct wire_bytes key, value;
};

struct redrive_letter {
    char topic[256];
    struct uuid topic_id; /* zero if the dead letter has no topic id */
    int64_t partition, offset;
    /* The strongest evidence in the dead letter that identifies its record. */
    enum {
        EVIDENCE_CHECKSUM, /* a checksum of the timestamp, key and value */
        EVIDENCE_COPY,     /* a checksum of the copied key and value */
        EVIDENCE_TIME,     /* the letter's timestamp; the record is older */
    } evidence_kind;
    int64_t evidence;
};

/* What became of the dead letters of one source partition. */
struct redrive_counts {
    int64_t letters, redriven;
    int64_t skipped; /* duplicates, and records that are already queued */
    int64_t gone;    /* deleted or mismatched records */
    int64_t mismatched;
};

/* What the caller does next. Each step is about `topic` and `partition`. */
enum redrive_step {
    REDRIVE_FILL,    /* the batch is done: redrive_add, then redrive_begin */
    REDRIVE_SEND,    /* send `request`; redrive_take_response */
    REDRIVE_COMPARE, /* read the record at `offset`; redrive_take_record */
    REDRIVE_COUNT,   /* redrive_take_counts */
};

/* A batch of dead letters. Zero it, and set the first three fields. */
struct redrive {
    struct wire_str group;
    bool dry_run;
    bool unverified; /* do not compare dead letters with their records */

    enum redrive_step step;
    const char *topic;
    int32_t partition;
    int64_t offset; /* never decreases between two requests */
    struct redrive_share_group_request request;
    int64_t n_malformed; /* in all batches */

    /* private */
    struct redrive_letter letters[REDRIVE_BATCH_MAX];
    struct redrive_share_group_request_range ranges[REDRIVE_BATCH_MAX];
    int n_letters;
    /* The current partition's letters are first..end. Those before `compared`
     * were compared, and the matching ones moved to first..kept. */
    int first, kept, compared, end;
    struct redrive_counts counts;
};

/* Returns the last header with that name; empty if it is missing or null. */
typedef struct wire_str (*redrive_header)(const void *arg, const char *name);
/* Adds a dead letter, unless it is malformed or belongs to another group. The
 * batch must not be full. */
void redrive_add(struct redrive *r, const struct redrive_record *letter,
                 redrive_header header, const void *arg);
static inline bool redrive_is_full(const struct redrive *r)
{
    return r->n_letters == REDRIVE_BATCH_MAX;
}
void redrive_begin(struct redrive *r);

/* Whether a response with this error code may be taken. Any other error needs a
 * retry, or ends the redrive. */
bool redrive_accepts(int16_t error);
void redrive_take_response(struct redrive *r,
                           const struct redrive_share_group_response *response);
/* `record` is NULL if the offset has no committed record. */
void redrive_take_record(struct redrive *r, const struct redrive_record *record,
                         int64_t log_start);
/* A batch can have several counts for one partition. */
struct redrive_counts redrive_take_counts(struct redrive *r);

#endif
