/* The contents of the file `history` in the first data directory: the recent
 * runs of this broker, and the last known run of every peer. Pure.
 *
 * A run lasts from a start to the end of the process. Its id is random, so a
 * restored directory cannot reproduce a lost run by being restarted. Its
 * progress is the sum of the shards' durable WAL positions, which exposes a
 * copy that was taken during the run. */
#ifndef BROKER_DISK_RUN_HISTORY_H
#define BROKER_DISK_RUN_HISTORY_H

#include "base/buffer.h"
#include "base/types.h"
#include "raft/recovery/partition_filter.h"

#define HISTORY_FILE "history"
#define HISTORY_RUNS 128
#define HISTORY_PEERS 128
#define HISTORY_BYTES_MAX \
    (64 + PARTITION_FILTER_BYTES + 24 * HISTORY_RUNS + 44 * HISTORY_PEERS)

struct reader; /* defined in base/codec/fields.h */

struct run_mark {
    uint64_t number; /* counts the starts; 0: no mark */
    uint64_t id;
    uint64_t progress;
};

struct history_peer {
    node_id node;
    struct uuid directory;
    struct run_mark mark;
};

/* A directory without the file has a zeroed history. */
struct history {
    /* the directory was rolled back, and some replicas have not caught up
     * yet */
    bool rolled_back;
    /* The shard layout's generation during the last run (layout.h). */
    uint32_t lap;
    uint64_t forgotten; /* the highest run number dropped from `runs` */
    int n_runs, n_peers;
    struct run_mark runs[HISTORY_RUNS]; /* the last is the current run */
    struct history_peer peers[HISTORY_PEERS];
    /* if `rolled_back`, the replicas that have not caught up */
    struct partition_filter behind;
};

/* Records `found`, the WAL progress that recovery found, as the end of the
 * previous run. Then adds a new run. */
void history_begin_run(struct history *h, uint64_t id, uint32_t lap,
                       uint64_t found);
/* Whether the directory still holds everything that it held when a peer
 * recorded the mark. Also true if the mark is too old to be checked. */
bool history_covers(const struct history *h, const struct run_mark *mark);
/* Records a rollback. history_covers accepts the mark afterwards, so the
 * rollback is detected only once. */
void history_note_rollback(struct history *h, const struct run_mark *mark);

/* The last known run and progress of a peer's directory; all zero if
 * unknown. */
struct run_mark history_peer_mark(const struct history *h, node_id node,
                                  const struct uuid *directory);
/* Records the current run that a peer reports. A stored mark of a different run
 * is replaced only if the peer has verified that mark (`checked`). Returns true
 * if the history changed. */
bool history_peer_runs(struct history *h, const struct history_peer *peer,
                       const struct run_mark *checked);
/* Records further progress of a peer's known run. Returns true if the history
 * has changed. */
bool history_peer_advanced(struct history *h, node_id node, uint64_t id,
                           uint64_t progress);

void run_mark_put(struct buffer *out, const struct run_mark *mark);
struct run_mark run_mark_get(struct reader *r);
void history_encode(const struct history *h, struct buffer *out);
/* Returns false, and zeroes `out`, if the bytes are corrupt. */
bool history_decode(const uint8_t *bytes, size_t size, struct history *out);

#endif
