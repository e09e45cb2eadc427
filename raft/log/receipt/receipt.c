/* Writes receipts, and restores flushes from them (wal_receipt.h). */
#include "base/env/stored_file.h"
#include "raft/log/wal_receipt.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/log/wal_internal.h"

#define MAGIC 0x52574c46u /* "FLWR" */
#define FILE_BYTES (WAL_RECEIPT_SLOTS * WAL_RECEIPT_SLOT_BYTES)
/* A receipt that is written after its flush needs no copy of the flush. A copy
 * up to this size is included anyway, since it is cheap and can save a repair
 * from other replicas. */
#define OPTIONAL_COPY_MAX ((uint32_t)16 << 10)

enum { AT_CRC = 4, AT_FILE = 8, AT_BYTES = 12, AT_OFFSET = 16, AT_FLUSH = 24 };

/* ---- the format ---------------------------------------------------------- */
static uint32_t slot_crc(const uint8_t *slot, uint32_t bytes)
{
    return crc32c(0, slot + AT_FILE, AT_FLUSH - AT_FILE + (size_t)bytes);
}

static uint32_t length_of(const uint8_t *flush)
{
    return le_get32(flush + WAL_FLUSH_AT_LENGTH);
}

static uint32_t length_without_padding(const uint8_t *flush)
{
    uint32_t bytes = length_of(flush);
    while (le_get64(flush + bytes - WAL_FRAME_ALIGN) == 0) {
        bytes -= WAL_FRAME_ALIGN;
    }
    ASSERT(bytes > WAL_FLUSH_HEADER);
    return bytes;
}

static bool fits_copy(uint32_t length)
{
    return length <= WAL_RECEIPT_SLOT_BYTES - AT_FLUSH;
}

bool wal_receipt_goes_with_flush(uint32_t length, bool saves_bytes)
{
    return saves_bytes ? length <= OPTIONAL_COPY_MAX : fits_copy(length);
}

/* Encodes a receipt, and returns the file operation that writes it to the next
 * slot. */
static struct env_file_op encode(struct wal_receipts *r,
                                 const struct wal_file *file, uint64_t offset,
                                 const uint8_t *flush, bool copy)
{
    uint32_t bytes = copy ? length_without_padding(flush) : WAL_FLUSH_HEADER;
    uint32_t size = (uint32_t)wal_align(AT_FLUSH + bytes, WAL_BLOCK);
    uint8_t *slot = r->slots;
    struct wal_receipt_use *used = &r->used[r->next_slot];
    used->bytes = size > used->bytes ? size : used->bytes;
    r->writing = *used;
    if (used->generation != le_get64(flush + WAL_FLUSH_AT_GENERATION)) {
        r->writing = (struct wal_receipt_use){
            le_get64(flush + WAL_FLUSH_AT_GENERATION), size};
        size = used->bytes;
    }
    ASSERT(size <= WAL_RECEIPT_SLOT_BYTES && r->n_found == 0);
    le_put32(slot, MAGIC);
    le_put32(slot + AT_FILE, file->number);
    le_put32(slot + AT_BYTES, bytes);
    le_put64(slot + AT_OFFSET, offset);
    memcpy(slot + AT_FLUSH, flush, bytes);
    memset(slot + AT_FLUSH + bytes, 0, size - AT_FLUSH - bytes);
    le_put32(slot + AT_CRC, slot_crc(slot, bytes));
    return (struct env_file_op){.file = r->file,
                                .data = slot,
                                .size = size,
                                .offset = r->next_slot * WAL_RECEIPT_SLOT_BYTES,
                                .durable = true};
}

static bool header_is_plausible(const struct wal_flush_header *h)
{
    return h->generation > 0 && h->generation >= h->oldest &&
           h->position > h->prev_position && h->position < UINT64_MAX / 2;
}

static bool decode(const uint8_t *slot, struct wal_receipt *out)
{
    uint32_t bytes = le_get32(slot + AT_BYTES);
    if (le_get32(slot) != MAGIC || bytes < WAL_FLUSH_HEADER ||
        !fits_copy(bytes) || le_get32(slot + AT_CRC) != slot_crc(slot, bytes)) {
        return false;
    }
    *out = (struct wal_receipt){
        .file_number = le_get32(slot + AT_FILE),
        .offset = le_get64(slot + AT_OFFSET),
        .copy = bytes > WAL_FLUSH_HEADER ? slot + AT_FLUSH : NULL,
        .copy_bytes = bytes};
    return wal_flush_read(slot + AT_FLUSH, &out->header) &&
           header_is_plausible(&out->header) && bytes <= out->header.length &&
           out->file_number > 0 && out->offset % WAL_BLOCK == 0 &&
           (out->copy == NULL || fits_copy(out->header.length));
}

/* ---- the file ------------------------------------------------------------ */
void wal_receipts_path(const struct wal *wal, char out[LIMIT_PATH])
{
    int n = snprintf(out, LIMIT_PATH, "%s/wal.receipts", wal->dir);
    ASSERT(n > 0 && n < LIMIT_PATH);
}

static enum err file_open(struct wal *wal, const char *path)
{
    return env_file_open(wal->env, path,
                         ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_DIRECT,
                         &wal->receipts.file);
}

static void note_slot(struct wal *wal, unsigned slot)
{
    struct wal_receipts *r = &wal->receipts;
    struct wal_receipt one;
    if (!decode(r->slots + slot * WAL_RECEIPT_SLOT_BYTES, &one) ||
        one.header.log_id != wal->log_id) {
        return;
    }
    if (one.header.position > wal_receipts_position(r)) {
        r->found[r->n_found++] = one;
        r->next_slot = (slot + 1) % WAL_RECEIPT_SLOTS;
    } else {
        r->found[r->n_found++] = r->found[0];
        r->found[0] = one;
    }
}

enum err wal_receipts_load(struct wal *wal)
{
    struct wal_receipts *r = &wal->receipts;
    char path[LIMIT_PATH];
    ASSERT(r->slots == NULL);
    r->slots = mem_alloc_aligned(WAL_BLOCK, FILE_BYTES);
    memset(r->slots, 0, FILE_BYTES);
    wal_receipts_path(wal, path);
    enum err e = file_open(wal, path);
    for (unsigned slot = 0; slot < WAL_RECEIPT_SLOTS && e == ERR_OK; slot++) {
        size_t at = slot * WAL_RECEIPT_SLOT_BYTES, got;
        e = stored_file_read(r->file, r->slots + at, WAL_RECEIPT_SLOT_BYTES, at,
                             &got);
        note_slot(wal, slot);
        r->used[slot].bytes = WAL_RECEIPT_SLOT_BYTES;
        r->n_unused += e == ERR_OK && got > 0 && le_get64(r->slots + at) == 0;
        if (e == ERR_IO) { /* treated like a corrupt receipt */
            log_warn("wal", "ignoring an unreadable part of %s", path);
            e = ERR_OK;
        }
    }
    if (e != ERR_OK && e != ERR_NOT_FOUND) {
        log_error("wal", "cannot read %s: %s", path, err_text(e));
        return e;
    }
    return ERR_OK;
}

enum err wal_receipts_prepare(struct wal *wal)
{
    struct wal_receipts *r = &wal->receipts;
    char path[LIMIT_PATH];
    r->n_found = 0;
    /* Fsync the directory of an existing file too: a killed process may not
     * have done so. */
    if (r->file != NULL) {
        return env_dir_sync(wal->env, wal->dir);
    }
    wal_receipts_path(wal, path);
    enum err e = env_file_write_whole(wal->env, path, r->slots, FILE_BYTES);
    return e == ERR_OK ? file_open(wal, path) : e;
}

void wal_receipts_close(struct wal_receipts *r)
{
    if (r->file != NULL) {
        env_file_close(r->file);
    }
    mem_free_aligned(r->slots);
}

/* ---- writing ------------------------------------------------------------- */
/* Moves to the next slot only after a successful write, so that a retry uses
 * the same slot. */
static enum err advance(struct wal *wal, uint64_t start_ns, enum err status)
{
    struct wal_receipts *r = &wal->receipts;
    if (status == ERR_OK) {
        r->write_ns = env_now_ns(wal->env) - start_ns;
        r->used[r->next_slot] = r->writing;
        r->next_slot = (r->next_slot + 1) % WAL_RECEIPT_SLOTS;
    }
    return status;
}

enum err wal_receipt_write_with(struct wal *wal, const struct wal_file *file,
                                uint64_t offset, uint8_t *flush)
{
    struct env_file_op writes[] = {
        {.file = file->file,
         .data = flush,
         .size = length_of(flush),
         .offset = offset,
         .durable = true},
        encode(&wal->receipts, file, offset, flush, true)};
    uint64_t start_ns = env_now_ns(wal->env);
    return advance(wal, start_ns, env_file_batch(wal->env, writes, 2));
}

enum err wal_receipt_write_after(struct wal *wal, const struct wal_file *file,
                                 uint64_t offset, const uint8_t *flush)
{
    struct env_file_op op = encode(&wal->receipts, file, offset, flush,
                                   length_of(flush) <= OPTIONAL_COPY_MAX);
    struct iovec iov = {op.data, op.size};
    uint64_t start_ns = env_now_ns(wal->env);
    return advance(wal, start_ns,
                   env_file_pwritev(op.file, &iov, 1, op.offset, op.durable));
}

/* ---- recovery ------------------------------------------------------------ */
static bool follows(const struct wal_flush_header *next,
                    const struct wal_flush_header *flush)
{
    return next->prev_position == flush->position &&
           next->prev_crc == flush->crc;
}

static enum write_receipt kind_of(const struct wal_receipt *one)
{
    return one->copy != NULL ? RECEIPT_COPY : RECEIPT_HEADER;
}

/* A receipt may have been lost unless each slot is valid or unused. */
static enum write_receipt kind_if_not_found(const struct wal_receipts *r)
{
    return r->n_found + r->n_unused == WAL_RECEIPT_SLOTS ? RECEIPT_NONE
                                                         : RECEIPT_UNKNOWN;
}

void wal_receipts_describe_valid(const struct wal_receipts *r,
                                 const struct wal_flush_header *flush,
                                 struct write_facts *facts)
{
    facts->receipt = kind_if_not_found(r);
    facts->has_next = false;
    for (unsigned k = 0; k < r->n_found; k++) {
        const struct wal_flush_header *h = &r->found[k].header;
        if (h->position == flush->position && h->crc == flush->crc) {
            facts->receipt = kind_of(&r->found[k]);
        }
        facts->has_next |= follows(h, flush);
    }
}

void wal_receipts_describe_own(const struct wal_receipts *r,
                               const struct wal_receipt *one,
                               struct write_facts *facts)
{
    ASSERT(one >= r->found && one < r->found + r->n_found);
    facts->receipt = kind_of(one);
    facts->has_next = one != &r->found[r->n_found - 1];
}

void wal_receipts_describe_end(const struct wal_receipts *r, uint64_t end,
                               struct write_facts *facts)
{
    facts->receipt = wal_receipts_position(r) > end ? RECEIPT_UNLINKED
                                                    : kind_if_not_found(r);
    facts->has_next = false;
}

uint64_t wal_receipts_position(const struct wal_receipts *r)
{
    return r->n_found == 0 ? 0 : r->found[r->n_found - 1].header.position;
}

/* Returns the WAL file that a receipt names, or NULL if the receipt points
 * outside the WAL's files. */
static struct wal_file *file_of(struct wal *wal, const struct wal_receipt *one)
{
    if (one->file_number > wal_files_count(&wal->files)) {
        return NULL;
    }
    struct wal_file *file = wal_files_at(&wal->files, one->file_number - 1);
    return one->offset <= file->bytes ? file : NULL;
}

const struct wal_receipt *wal_receipts_copy_before(
    struct wal *wal, const struct wal_flush_header *last)
{
    for (unsigned k = 0; k < wal->receipts.n_found; k++) {
        const struct wal_receipt *one = &wal->receipts.found[k];
        const struct wal_file *file = file_of(wal, one);
        if (one->copy != NULL && follows(last, &one->header) && file != NULL &&
            one->offset < file->bytes &&
            one->header.generation >= last->oldest) {
            return one;
        }
    }
    return NULL;
}

const struct wal_receipt *wal_receipts_after(
    struct wal *wal, const struct wal_flush_header *last)
{
    for (unsigned k = 0; k < wal->receipts.n_found; k++) {
        const struct wal_receipt *one = &wal->receipts.found[k];
        if (follows(&one->header, last) && file_of(wal, one) != NULL) {
            return one;
        }
    }
    return NULL;
}

/* Writes the blocks durably to a WAL file, and frees their memory. */
static enum err put_blocks(struct wal *wal, struct wal_file *file,
                           uint64_t offset, struct iovec blocks)
{
    enum err e = env_file_pwritev(file->file, &blocks, 1, offset, true);
    mem_free_aligned(blocks.iov_base);
    if (e != ERR_OK) {
        log_error("wal", "cannot repair WAL file %s/wal-%08u.log: %s", wal->dir,
                  file->number, err_text(e));
    } else if (offset + blocks.iov_len > file->bytes) {
        wal_file_extended(wal, file, offset + blocks.iov_len);
    }
    return e;
}

enum err wal_receipt_restore(struct wal *wal, const struct wal_receipt *one)
{
    ASSERT(one->copy != NULL);
    uint32_t length = one->header.length;
    uint8_t *flush = mem_alloc_aligned(WAL_BLOCK, length);
    memcpy(flush, one->copy, one->copy_bytes);
    memset(flush + one->copy_bytes, 0, length - one->copy_bytes);
    log_warn("wal",
             "a recent write to WAL file %s/wal-%08u.log is incomplete or "
             "corrupt; restoring it from its copy offset=%llu",
             wal->dir, one->file_number, (unsigned long long)one->offset);
    return put_blocks(wal, file_of(wal, one), one->offset,
                      (struct iovec){flush, length});
}

enum err wal_receipt_attest(struct wal *wal, const struct wal_receipt *one)
{
    const struct wal_flush_header *h = &one->header;
    struct wal_flush_header next = {.log_id = h->log_id,
                                    .generation = h->generation,
                                    .oldest = h->oldest,
                                    .checkpoint = h->checkpoint,
                                    .position = h->position + h->n_frames,
                                    .prev_position = h->position,
                                    .prev_crc = h->crc,
                                    .n_frames = 1,
                                    .length = WAL_BLOCK};
    uint8_t *block = mem_alloc_aligned(WAL_BLOCK, WAL_BLOCK);
    wal_attestation_write(block, &next);
    wal_flush_seal(block, &next);
    return put_blocks(wal, file_of(wal, one), one->offset + h->length + h->free,
                      (struct iovec){block, WAL_BLOCK});
}
