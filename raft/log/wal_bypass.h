/* Large entries bypass the WAL: the payload is written once, to its final
 * place in a segment, and the WAL records only the frame and that location.
 *
 * The payload is durable before the flush with its frame is written. If
 * recovery finds different bytes there, they were overwritten or corrupted
 * later. In memory the entry looks like any other, and relogging and
 * resharding log it in full. Locations are chosen on the shard's thread.
 * struct wal_bypass belongs to the WAL's thread while a flush is in flight. */
#ifndef RAFT_LOG_WAL_BYPASS_H
#define RAFT_LOG_WAL_BYPASS_H

#include "raft/log/wal_format.h"

struct replay;
struct wal;
struct wal_file;
struct wal_flush;

/* A large entry of a flush. */
struct wal_part {
    uint32_t at; /* offset of its frame in the flush */
    log_index index;
    raft_term_t term;
    struct partition_id group;
    char *path;      /* of its segment; NULL: it is logged in full */
    uint64_t offset; /* in that segment */
};
struct wal_parts {
    struct wal_part *v;
    uint32_t n, capacity;
    bool asked; /* the owner has chosen their locations */
};

struct wal_bypass {
    uint8_t *image; /* the flush without the bypassed blocks */
    uint32_t capacity;
    uint32_t length; /* of the image; 0: the flush is written unchanged */
    uint32_t free;   /* bytes that the image leaves unused in the WAL file */
    uint8_t *step;   /* WAL_BYPASS_STEP bytes, aligned to blocks */
};

#define WAL_BYPASS_STEP ((size_t)1 << 20)

/* What to write in place of the flush in flight; empty if nothing bypassed
 * the WAL. */
static inline struct iovec wal_bypass_image(const struct wal_bypass *b)
{
    return (struct iovec){b->image, b->length};
}

static inline uint32_t wal_bypass_saved_bytes(const struct wal_bypass *b)
{
    return b->free;
}

static inline void wal_bypass_clear(struct wal_bypass *b)
{
    b->length = b->free = 0;
}

void wal_bypass_free(struct wal_bypass *bypass);

/* Notes the entry just appended to the open flush at `at`, if it is large. */
void wal_parts_note(struct wal *wal, const struct wal_frame *frame,
                    const uint8_t *at);
/* Asks the owner for their locations, before the flush is first written. */
void wal_parts_ask(struct wal *wal, struct wal_flush *flush);
/* Falls back to logging them in full, and notifies the owner. */
void wal_parts_give_up(struct wal *wal, struct wal_flush *flush);
void wal_parts_free(struct wal_parts *parts);

/* On the WAL's thread: writes and fsyncs the payloads, and builds the image.
 * After an error the flush must be written in full. */
MUST_USE enum err wal_bypass_write(struct wal *wal,
                                   const struct wal_flush *flush);

/* Replays an intact frame, reading a bypassed payload from its segment. */
MUST_USE enum err wal_bypass_replay(struct replay *replay,
                                    struct wal_file *file,
                                    const struct wal_frame *frame,
                                    const uint8_t *bytes, uint64_t position);

#endif
