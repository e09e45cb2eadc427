/* Receipts, by which recovery distinguishes a corrupt last flush from a torn
 * one. Both fail their checksum, but only the corrupt one was acknowledged.
 *
 * Invariant: a flush is reported as durable only when its receipt is durable
 * too, in a separate file. A receipt is written in one of two ways:
 * - With the flush, if it holds a complete copy. Recovery restores the flush
 *   from it, so the cause of a bad checksum does not matter.
 * - After the flush and its runs (wal_bypass.h) are durable. A bad checksum
 *   then means corruption, and the entries are fetched from other replicas.
 * An invalid flush without a receipt was never acknowledged.
 *
 * The file wal.receipts has two slots that are used in turn, so a torn receipt
 * leaves the previous one intact. A slot, little-endian:
 *    0  u32  magic "FLWR"
 *    4  u32  CRC-32C of the following fields and bytes
 *    8  u32  number of the flush's WAL file
 *   12  u32  bytes of the flush that follow: only its header, or all but its
 *            trailing zeros
 *   16  u64  offset of the flush in its file
 *   24       those bytes
 *
 * Receipts need no feature level. Earlier releases ignore the file, and a
 * receipt counts only if its checksums link it to the WAL's last flush.
 *
 * Receipts are written on the WAL's thread, or while the WAL opens. */
#ifndef RAFT_LOG_WAL_RECEIPT_H
#define RAFT_LOG_WAL_RECEIPT_H

#include "raft/log/receipt/verdict.h"
#include "raft/log/wal_format.h"

struct wal;
struct wal_file;

#define WAL_RECEIPT_SLOTS 2u
#define WAL_RECEIPT_SLOT_BYTES ((size_t)64 << 10)

struct wal_receipt {
    struct wal_flush_header header;
    uint32_t file_number;
    uint64_t offset;
    const uint8_t *copy; /* NULL: the receipt has only the header */
    uint32_t copy_bytes;
};

struct wal_receipts {
    struct env_file *file;
    uint8_t *slots;
    unsigned next_slot;
    /* What each slot holds. The first receipt of a WAL file in a slot also
     * overwrites the remains of longer ones, which erases their records. */
    struct wal_receipt_use {
        uint64_t generation;
        uint32_t bytes;
    } used[WAL_RECEIPT_SLOTS], writing;
    uint64_t write_ns; /* how long the last receipt took */
    /* The receipts that recovery found, oldest first. Valid until the first
     * write. */
    struct wal_receipt found[WAL_RECEIPT_SLOTS];
    unsigned n_found;
    unsigned n_unused; /* slots that recovery found empty */
};

void wal_receipts_path(const struct wal *wal, char out[LIMIT_PATH]);

/* The WAL's thread may replace the descriptor with that of a copy. */
static inline struct env_file **wal_receipts_file(struct wal_receipts *receipts)
{
    return &receipts->file;
}

/* Not to be called while a write is in flight. */
static inline uint64_t wal_receipts_write_ns(const struct wal_receipts *r)
{
    return r->write_ns;
}

/* ---- writing ------------------------------------------------------------- */
/* Creates wal.receipts if it is missing. Call once recovery has succeeded. */
MUST_USE enum err wal_receipts_prepare(struct wal *wal);
/* Whether a flush of this length is written in parallel with a copy. That saves
 * one wait for the device, at twice the bytes. */
bool wal_receipt_goes_with_flush(uint32_t length, bool saves_bytes);
/* Writes a sealed flush and, in parallel, a receipt that holds a copy of it. */
MUST_USE enum err wal_receipt_write_with(struct wal *wal,
                                         const struct wal_file *file,
                                         uint64_t offset, uint8_t *flush);
/* Writes the receipt of a flush that is durable. */
MUST_USE enum err wal_receipt_write_after(struct wal *wal,
                                          const struct wal_file *file,
                                          uint64_t offset,
                                          const uint8_t *flush);
void wal_receipts_close(struct wal_receipts *receipts);

/* ---- recovery ------------------------------------------------------------ */
/* Reads wal.receipts, if it exists. The WAL's id must be known. */
MUST_USE enum err wal_receipts_load(struct wal *wal);
/* The three functions below set only `receipt` and `has_next` in the facts. */
/* For a valid flush. */
void wal_receipts_describe_valid(const struct wal_receipts *receipts,
                                 const struct wal_flush_header *flush,
                                 struct write_facts *facts);
/* For the flush that `one`, a receipt that was found, belongs to. */
void wal_receipts_describe_own(const struct wal_receipts *receipts,
                               const struct wal_receipt *one,
                               struct write_facts *facts);
/* For whatever follows position `end`, once no receipt is left to restore. */
void wal_receipts_describe_end(const struct wal_receipts *receipts,
                               uint64_t end, struct write_facts *facts);
/* The position of the newest flush that has a receipt; 0 if there is none. */
uint64_t wal_receipts_position(const struct wal_receipts *receipts);
/* The receipt of the flush before `last`, if it has a copy and recovery needs
 * that flush; otherwise NULL. */
const struct wal_receipt *wal_receipts_copy_before(
    struct wal *wal, const struct wal_flush_header *last);
/* The receipt of the flush after `last`, or NULL. In an empty WAL, `last` is
 * all zeros. */
const struct wal_receipt *wal_receipts_after(
    struct wal *wal, const struct wal_flush_header *last);
/* Writes the receipt's copy to its place in the WAL. */
MUST_USE enum err wal_receipt_restore(struct wal *wal,
                                      const struct wal_receipt *one);
/* Writes an attestation after the receipt's flush, so that every later recovery
 * sees corruption there and not a torn write. */
MUST_USE enum err wal_receipt_attest(struct wal *wal,
                                     const struct wal_receipt *one);

#endif
