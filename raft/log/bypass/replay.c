/* Recovery of entries that bypassed the WAL (wal_bypass.h). */
#include <stdio.h>

#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_replay.h"

/* Reassembles the payload from the reference and the segment. Returns
 * ERR_CORRUPT if the segment no longer has the payload. */
static enum err payload_read(struct env *env, const char *path,
                             const struct wal_reference *r, uint8_t *to)
{
    struct env_file *file;
    size_t got = 0, in_file = r->size - r->head_bytes - r->tail_bytes;
    enum err status = env_file_open(env, path, ENV_FILE_READ, &file);
    if (status == ERR_OK) {
        status = env_file_pread(file, to + r->head_bytes, in_file,
                                r->offset + r->head_bytes, &got);
        env_file_close(file);
    }
    memcpy(to, r->head, r->head_bytes);
    memcpy(to + r->head_bytes + in_file, r->tail, r->tail_bytes);
    if (status == ERR_OK && got == in_file &&
        crc32c(0, to, r->size) == r->crc) {
        return ERR_OK;
    }
    return err_is_shortage(status) ? status : ERR_CORRUPT;
}

bool wal_bypass_path(const struct wal *wal, const struct wal_reference *r,
                     char path[LIMIT_PATH])
{
    return snprintf(path, LIMIT_PATH, "%.*s%.*s",
                    (int)wal_bypass_root_bytes(wal), wal->dir,
                    (int)r->path_bytes, r->path) < LIMIT_PATH;
}

enum err wal_bypass_replay(struct replay *replay, struct wal_file *file,
                           const struct wal_frame *frame, const uint8_t *bytes,
                           uint64_t position)
{
    struct wal_reference entry;
    char path[LIMIT_PATH];
    struct wal_frame whole = *frame;
    if (frame->type != WAL_FRAME_BYPASS) {
        return replay_frame(replay, file, frame, bytes, position);
    }
    if (!replay_wants(replay, frame)) {
        return ERR_OK;
    }
    whole.type = WAL_FRAME_ENTRY;
    if (!wal_reference_decode(frame->payload, frame->size, &entry) ||
        !wal_bypass_path(replay->wal, &entry, path)) {
        snprintf(replay->why, sizeof replay->why,
                 "a malformed reference to an entry that bypassed the WAL");
        return ERR_CORRUPT;
    }
    whole.size = entry.size;
    whole.payload_crc = entry.crc;
    uint8_t *data = mem_alloc(wal_frame_bytes(entry.size));
    enum err e =
        payload_read(replay->wal->env, path, &entry, data + WAL_FRAME_HEADER);
    if (e == ERR_OK) {
        whole.payload = data + WAL_FRAME_HEADER;
        wal_frame_write(data, &whole, file->generation, position);
        e = replay_entry(replay, file, &whole, data, position,
                         (struct logged_part){.head_bytes = entry.head_bytes,
                                              .tail_bytes = entry.tail_bytes});
        wal_group_bypassed(wal_group_get(replay->wal, &frame->group),
                           (log_index){frame->index}, position);
    } else if (e == ERR_CORRUPT) {
        log_info("wal",
                 "WAL recovery skips entry %llu, which is no longer in %s: it "
                 "was truncated or deleted, or is corrupt",
                 (unsigned long long)frame->index, path);
        replay->damaged = true;
        e = replay_faulty(replay, file, &whole, position);
    }
    mem_free(data);
    return e;
}
