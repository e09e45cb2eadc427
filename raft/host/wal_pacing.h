/* Keeps the queue of a shard's WAL short in time. Heavy producers wait in their
 * partitions instead, where they delay nobody else. Only their batches are held
 * back: followers, coordinators, the metadata and light producers are not.
 *
 * A pure state machine. Positions are the WAL's. */
#ifndef RAFT_HOST_WAL_PACING_H
#define RAFT_HOST_WAL_PACING_H

#include <stdbool.h>
#include <stdint.h>

#define WAL_PACING_MS 200
/* A disk that takes longer than this, here or on a follower, is late. */
#define WAL_PACING_LATE_MS 300
#define WAL_PACING_BYTES_MIN ((uint64_t)1 << 20)
/* Records complete together, so this bounds the event loop iteration that
 * follows a write. */
#define WAL_PACING_RECORDS 2048
#define WAL_PACING_MARKS 64

/* All zero is a new one. Totals count the bytes of all entries so far. */
struct wal_pacing {
    uint64_t total, durable_total, limit;
    uint64_t position, durable_position;
    /* The same for this broker's heavy batches. */
    uint64_t heavy_total, durable_heavy_total, heavy_position;
    uint64_t held_since_ms, held_last_ms, busy_until_ms, paused_until_ms;
    /* A ring of points in the queue, the oldest first. */
    struct wal_pacing_mark {
        uint64_t position, total, heavy_total, queued_bytes, ms;
    } marks[WAL_PACING_MARKS];
    uint32_t head, n;
};

/* Call for every entry. */
void wal_pacing_appended(struct wal_pacing *p, uint64_t position, uint64_t size,
                         uint64_t now_ms);
/* The last entry was a heavy producer's batch. */
void wal_pacing_note_heavy(struct wal_pacing *p, uint64_t size);
void wal_pacing_durable(struct wal_pacing *p, uint64_t position,
                        uint64_t now_ms);
bool wal_pacing_is_crowded(const struct wal_pacing *p);
/* Whether the disk has lately been near its limit. */
bool wal_pacing_is_busy(const struct wal_pacing *p, uint64_t now_ms);
/* How long heavy batches pause after a write that took `wait_ms`. Even one
 * batch for each partition can be too long a queue for the disk that they
 * share. */
uint64_t wal_pacing_pause_ms(uint64_t wait_ms);
/* Outside a pause, a broker has a share of the limit, and at least one batch.
 * Otherwise the entries that it follows could leave nothing for its producers.
 */
bool wal_pacing_admits(const struct wal_pacing *p, uint64_t size,
                       uint64_t now_ms);
/* A heavy batch was not admitted. */
void wal_pacing_note_held(struct wal_pacing *p, uint64_t now_ms);
/* For how long that has kept happening, up to four seconds. */
uint32_t wal_pacing_held_ms(const struct wal_pacing *p, uint64_t now_ms);
/* Whether it has gone on for so long that heavy batches pause after a late
 * write. */
bool wal_pacing_is_overloaded(const struct wal_pacing *p, uint64_t now_ms);

struct group;
/* The same for a Raft group's shard, which also keeps the end of its log buffer
 * for the others, and lets a follower catch up if the disks are all saturated.
 * After false, wait with raft_host_on_room. */
bool group_admits_heavy(struct group *g, uint64_t size);
/* Whether even light producers' batches must count as heavy. */
bool group_wal_is_crowded(const struct group *g);
/* Whether the WAL's device has no bandwidth to write the group's entries twice.
 */
bool group_bandwidth_is_scarce(const struct group *g);
void group_note_heavy(struct group *g, uint64_t size);

#endif
