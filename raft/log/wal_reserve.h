/* Reservations of space in the WAL files and the log buffer (wal_reserve in
 * wal.h). An append that is covered by a reservation cannot fail. After a
 * failed reservation, the WAL's owner is notified once, at the end of the
 * event loop iteration in which space was freed. Runs on the shard's thread. */
#ifndef RAFT_LOG_WAL_RESERVE_H
#define RAFT_LOG_WAL_RESERVE_H

#include <stdbool.h>
#include <stdint.h>

/* Light producers, coordinators and the metadata mostly append less. Such
 * entries may use space in the log buffer that larger ones leave. */
#define WAL_SMALL_ENTRY_BYTES 2048

struct wal;

struct wal_reservations {
    uint64_t bytes, records; /* reserved and not appended yet */
    bool room_wanted;        /* a reservation failed */
    bool room_changed;       /* space was freed after a reservation failed */
};

/* Deducts an append's bytes and records from the reservations. */
void wal_reserve_consume(struct wal *wal, uint64_t bytes, uint64_t records);
/* Notes that space was freed, so that a failed reservation can be retried. */
void wal_room_changed(struct wal *wal);
/* Calls wal_ops.room if space was freed after a reservation failed. */
void wal_space_notify(struct wal *wal);

#endif
