/* Reads the runs of the last round (wal_bypass.h), to find out whether one is
 * torn. receipt/verdict.h decides what that means for the round. */
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_internal.h"

#define READ_BYTES ((size_t)256 << 10)

/* Sets *torn if the run looks partly written, as after a crash. A file that is
 * unreadable or has lost durable bytes is corrupt rather than torn, and replay
 * reports the corruption. */
static enum err run_compare(struct env_file *file,
                            const struct wal_run_check *run, bool *torn)
{
    uint64_t size = 0, at = run->from;
    uint32_t crc = 0;
    uint8_t *data = mem_alloc_aligned(WAL_BLOCK, READ_BYTES);
    enum err e = env_file_size(file, &size);
    /* Read from the disk: after a failed fsync, the page cache has bytes that
     * the disk lacks. */
    env_file_evict(file, run->from, run->to - run->from);
    while (e == ERR_OK && at < run->to && run->to <= size) {
        size_t wanted = (size_t)wal_min(run->to - at, READ_BYTES), got = 0;
        e = env_file_pread(file, data, wanted, at, &got);
        crc = crc32c(crc, data, got);
        at += wanted;
    }
    mem_free_aligned(data);
    *torn = e == ERR_OK && size >= run->durable_size &&
            (size < run->to || crc != run->crc);
    return err_is_shortage(e) ? e : ERR_OK;
}

/* Fsyncs the run, and checks whether it is torn. After a process crash, the run
 * may be only in the page cache. */
static enum err run_recover(struct wal *wal, const struct wal_reference *r,
                            bool *torn)
{
    char path[LIMIT_PATH];
    struct env_file *file;
    if (!wal_bypass_path(wal, r, path)) {
        return ERR_OK;
    }
    enum err e =
        env_file_open(wal->env, path, ENV_FILE_READ | ENV_FILE_DIRECT, &file);
    if (e == ERR_OK) {
        e = env_file_sync(file);
        if (e == ERR_OK) {
            e = run_compare(file, &r->run, torn);
        }
        /* Compare again, so that a single bad read cannot discard a round. */
        if (e == ERR_OK && *torn) {
            e = run_compare(file, &r->run, torn);
        }
        env_file_close(file);
    } else if (!err_is_shortage(e)) {
        /* Skip the run, because its segment was deleted or is corrupt. */
        return ERR_OK;
    }
    if (e != ERR_OK) {
        log_error("wal",
                  "cannot recover the last write to segment %s: %s; check the "
                  "disk and its free space, and start the broker again",
                  path, err_text(e));
    }
    return e;
}

enum err wal_bypass_recover_last(struct wal *wal,
                                 const struct wal_flush_header *header,
                                 const uint8_t *flush, bool *torn)
{
    uint64_t at = WAL_FLUSH_HEADER;
    enum err e = ERR_OK;
    *torn = false;
    for (uint32_t k = 0; k < header->n_frames && e == ERR_OK; k++) {
        struct wal_frame frame;
        struct wal_reference r;
        bool run_is_torn = false;
        uint64_t length =
            wal_frame_read(flush + at, header->length - at, header->generation,
                           header->position + k, &frame);
        if (length == 0) {
            break; /* replay reports the invalid frame */
        }
        if (frame.type == WAL_FRAME_BYPASS &&
            wal_reference_decode(frame.payload, frame.size, &r) && r.has_run) {
            e = run_recover(wal, &r, &run_is_torn);
        }
        *torn = *torn || run_is_torn;
        at += length;
    }
    return e;
}
