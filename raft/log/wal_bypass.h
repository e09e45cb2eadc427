/* Entries bypass the WAL: their payloads are written once, to their final
 * place in a segment, and the WAL records only references to them.
 *
 * A *round* covers several queued flushes. Each Raft group with enough data in
 * it gets one *run*: consecutive whole blocks of its segment. All runs are
 * written in parallel. One flush, the *image*, replaces the round's flushes in
 * the WAL file. The runs and the image are written together and fsynced
 * together, unless the round has `runs_first`. Its receipt (wal_receipt.h)
 * follows.
 *
 * Invariants:
 * - A receipt, a later flush or a checkpoint proves that a round was durable.
 *   If recovery then finds other bytes in a segment, they were truncated,
 *   deleted or corrupted later. Without that proof, other bytes mean that the
 *   round was torn and never acknowledged, so it is discarded.
 * - A receipt can be corrupt, so no run is overwritten or cut before a later
 *   flush is durable.
 * - A round is one flush on disk, so a crash keeps all of a run's entries or
 *   none.
 * - A block that holds the only copy of an entry's bytes is not rewritten. A
 *   truncation can cut a block in two, so the entry before the cut is logged in
 *   full first (wal_protect_entry).
 *
 * In memory such entries look like any other, and relogging and resharding log
 * them in full. Rounds are planned on the shard's thread. The planned round
 * belongs to the WAL's thread while its write is in flight. */
#ifndef RAFT_LOG_WAL_BYPASS_H
#define RAFT_LOG_WAL_BYPASS_H

#include "raft/bypass_run.h"
#include "raft/log/bypass/rule.h"
#include "raft/log/wal_format.h"

struct replay;
struct wal;
struct wal_file;
struct wal_flush;

/* A reference to an entry of at least this size includes the bytes of its last
 * partial block. That bounds what wal_protect_entry has to log. */
#define WAL_BYPASS_LARGE ((uint32_t)64 << 10)

/* A round's runs and its WAL write must fit in one batch of file operations. */
#define WAL_BYPASS_RUNS_MAX (ENV_BATCH_MAX - 1)

/* An entry that may bypass the WAL. */
struct wal_candidate {
    struct partition_id group;
    uint32_t size;
    uint64_t position; /* in the WAL */
    log_index index;
    raft_term_t term;
    /* In a planned round: */
    struct wal_run *run; /* NULL: the entry is logged in full */
    uint64_t offset;     /* in the run's file */
};

struct wal_run {
    struct partition_id group;
    struct bypass_run run;
    uint32_t crc;   /* the run's CRC, set once the run is written */
    bool described; /* the image already has this run's range and CRC */
    struct wal_run *next;
};

struct wal_round {
    uint32_t n_flushes; /* at the head of the queue; 0: no round is planned */
    uint32_t n_frames, length;     /* totals of the round's flushes */
    struct wal_candidate *entries; /* by position */
    uint32_t n_entries;
    uint64_t run_bytes_min;
    struct wal_run *runs;
    uint32_t n_runs;
    /* The runs are fsynced before the WAL, so recovery need not verify them. */
    bool runs_first;
    uint64_t runs_ns;      /* how long it took to write them */
    uint32_t image_length; /* 0 until the runs are written */
    uint32_t image_crc;
    /* The WAL space that this round saves is left unused. That bounds the
     * payload to which one file refers, and so the memory that recovery can
     * need. */
    bool leaves_gap;
};

struct wal_bypass {
    struct wal_candidate *pending; /* not yet written, by position */
    uint32_t n_pending, capacity;
    struct wal_round round;
    uint8_t *image;
    uint32_t image_capacity;
    uint8_t *stage; /* aligned buffer for runs; MEM_HUGE_PAGE bytes */
    bool stage_is_huge;
    bool used;        /* a round has ended since wal_bypass_trim */
    bool is_adaptive; /* `rule` can veto a round */
    struct bypass_rule rule;
};

/* How many queued flushes the planned round covers; 0: there is no round. */
static inline uint32_t wal_bypass_flushes(const struct wal_bypass *b)
{
    return b->round.n_flushes;
}

/* How long the round's runs took, once they are written; 0 without a round. */
static inline uint64_t wal_bypass_runs_ns(const struct wal_bypass *b)
{
    return b->round.runs_ns;
}

/* The WAL bytes that the planned round saves. */
static inline uint32_t wal_bypass_saved_bytes(const struct wal_bypass *b)
{
    return b->round.length - b->round.image_length;
}

static inline uint32_t wal_bypass_gap_bytes(const struct wal_bypass *b)
{
    return b->round.leaves_gap ? wal_bypass_saved_bytes(b) : 0;
}

/* Paths are stored without this prefix, the parent of the WAL's directory, so
 * that a data directory can be moved. */
size_t wal_bypass_root_bytes(const struct wal *wal);

/* ---- planning (bypass/plan.c) -------------------------------------------- */
/* Makes the entry that was just appended a candidate for the bypass, if it is a
 * large enough data entry. */
void wal_bypass_note(struct wal *wal, const struct wal_frame *frame);
/* The group's log is truncated or deleted. Its entries that are in no round yet
 * are logged in full. */
void wal_bypass_forget(struct wal *wal, const struct partition_id *group);
/* Plans a round that starts with the first queued flush, if one pays off. */
void wal_bypass_plan(struct wal *wal, const struct wal_flush *first);
/* Whether the device makes it worth an additional wait to write fewer bytes. */
bool wal_bypass_saves_bytes(const struct wal_bypass *bypass);
/* Records a completed write, by which later rounds are planned. */
void wal_bypass_observe(struct wal_bypass *bypass,
                        const struct bypass_sample *sample);
/* The runs could not be written: drops the round, and notifies the owner. */
void wal_bypass_cancel(struct wal *wal);
/* The WAL is durable up to `position`, which ends the round if there is one. */
void wal_bypass_retire(struct wal *wal, uint64_t position);
/* Frees the `image` and `stage` buffers if they were not used since the last
 * call. */
void wal_bypass_trim(struct wal_bypass *bypass);
void wal_bypass_free(struct wal_bypass *bypass);

/* ---- writing, on the WAL's thread (bypass/write.c) ----------------------- */
struct wal_round_result {
    enum err runs;  /* after an error, the flushes must be written in full */
    enum err image; /* the WAL write's result; ERR_OK if it was skipped */
    uint32_t crc;   /* of the image */
};
/* Makes the planned round durable. `header` is that of its first flush. */
struct wal_round_result wal_bypass_write(struct wal *wal,
                                         const struct wal_flush *first,
                                         struct wal_flush_header header);

/* ---- recovery (bypass/replay.c, bypass/last_round.c) --------------------- */
/* The path of the reference's file. False: it is too long. */
bool wal_bypass_path(const struct wal *wal, const struct wal_reference *r,
                     char path[LIMIT_PATH]);
/* Makes the runs of the last valid flush durable. Sets *torn if a run is
 * incomplete. */
MUST_USE enum err wal_bypass_recover_last(struct wal *wal,
                                          const struct wal_flush_header *header,
                                          const uint8_t *flush, bool *torn);
/* Replays an intact frame, reading a bypassed payload from its segment. */
MUST_USE enum err wal_bypass_replay(struct replay *replay,
                                    struct wal_file *file,
                                    const struct wal_frame *frame,
                                    const uint8_t *bytes, uint64_t position);

#endif
