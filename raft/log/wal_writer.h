/* Collects frames into flushes and makes them durable. A frame is copied into
 * the open flush, which is in the newest chunk of the log buffer and already
 * has its place in a file. At the end of the event loop iteration the flush is
 * sealed and written from there.
 *
 * Flushes are written one at a time and in order, and every position is
 * durable, queued or in the open flush. An idle WAL writes an *attestation*, a
 * one-block flush which shows that the previous flush was complete. Runs on the
 * shard's thread; the WAL's thread writes the first queued flush and sets the
 * results in `work_*`. */
#ifndef RAFT_LOG_WAL_WRITER_H
#define RAFT_LOG_WAL_WRITER_H

#include "raft/log/log_chunk.h"
#include "raft/log/wal.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_format.h"

/* A flush from its first frame until it is durable. */
struct wal_flush {
    /* A counted reference to the flush's chunk; NULL for an attestation. */
    struct log_chunk *chunk;
    uint8_t *data;
    uint32_t length; /* includes the header, and the padding once sealed */
    uint32_t n_frames;
    uint32_t crc;      /* the frames' CRC, updated at each append */
    uint64_t position; /* the first frame's WAL position */
    struct wal_file *file;
    uint64_t file_offset;
    uint64_t oldest;
    /* A receipt with a copy of the flush is written in parallel
     * (wal_receipt.h). */
    bool with_copy;
    struct wal_flush *next;
};

struct wal_writer {
    uint64_t next_position, durable;
    /* The position of the last durable record that is not an attestation. */
    uint64_t progress;
    uint64_t prev_position; /* where the last durable flush starts */
    uint32_t prev_crc;
    struct wal_flush *open;
    struct wal_flush *queue, **queue_end;

    /* The write of the first queued flush. */
    bool in_flight;
    struct env_work work;
    struct wal_flush_header work_header;
    uint32_t work_crc;
    enum err work_status, work_bypass_status;
    uint64_t work_logged_ns; /* as in struct bypass_sample */
    uint64_t work_began_ns;  /* on the WAL's thread */
    _Atomic uint64_t work_ended_ns;
    uint64_t submitted_ns;
    bool no_space; /* the write failed because the device is full */
    struct env_timer space_timer;

    /* The last flush was an attestation, which only proves the previous flush
     * complete. */
    bool attested;
    uint8_t *attest_block;
    struct env_timer attest_timer;

    uint64_t n_flushes, bytes_written, bytes_bypassed;
    struct histogram flush_times; /* of the device alone */
    /* A moving average, which includes the wait for the event loop. */
    uint64_t recent_write_ns;
};

/* The position of the last record. */
static inline uint64_t wal_writer_position(const struct wal_writer *w)
{
    return w->next_position - 1;
}

/* The position at which the last durable flush starts. */
static inline uint64_t wal_writer_last_flush(const struct wal_writer *w)
{
    return w->prev_position;
}

/* NULL if no flush is open. */
static inline struct wal_flush *wal_writer_open_flush(
    const struct wal_writer *w)
{
    return w->open;
}

static inline uint64_t wal_writer_bytes_written(const struct wal_writer *w)
{
    return w->bytes_written;
}

static inline bool wal_writer_no_space(const struct wal_writer *w)
{
    return w->no_space;
}

void wal_writer_init(struct wal *wal);
/* Starts an empty WAL at position 1. */
void wal_writer_start(struct wal *wal);
/* Called when recovery finds a record at `position`, other than an
 * attestation. */
void wal_writer_replayed(struct wal *wal, uint64_t position);
/* Continues a recovered WAL after the flush `last`. */
void wal_writer_resume(struct wal *wal, const struct wal_flush_header *last);
/* Writes one attestation at startup, with blocking I/O. */
enum err wal_attest_blocking(struct wal *wal);

/* Appends a frame and returns its address in `*chunk`. `payload` may be NULL
 * if its size is 0. A payload checksum of 0 is computed here. */
uint8_t *wal_append_frame(struct wal *wal, const struct wal_frame *frame,
                          const struct iovec *payload, int n_payload,
                          struct log_chunk **chunk);
/* Seals the open flush, if there is one. */
void wal_open_end(struct wal *wal);
/* The end of the newest file, including flushes that are not written yet. */
uint64_t wal_file_end(const struct wal *wal);
/* Starts the next write, at the end of an event loop iteration. */
void wal_writer_turn(struct wal *wal);

/* One step of closing. True once everything is written and attested. */
bool wal_writer_drain(struct wal *wal);
void wal_writer_stop(struct wal *wal);
void wal_writer_free(struct wal *wal);
void wal_writer_stats(const struct wal *wal, struct wal_stats *out);
void wal_writer_check(const struct wal *wal);

#endif
