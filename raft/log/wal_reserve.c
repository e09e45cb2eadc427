#include "raft/log/wal_reserve.h"

#include "base/assert.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* The part of a file that is reserved for terms, votes and no-ops. */
static uint64_t reserve_of(uint64_t file_bytes)
{
    return wal_min(file_bytes / 8, LIMIT_LOG_CHUNK_BYTES);
}

static bool file_has_space(const struct wal *wal, uint64_t need)
{
    const struct wal_file *file = wal_file_current(wal);
    uint64_t kept = reserve_of(file->bytes);
    if (wal_file_end(wal) + need + kept <= wal_file_limit(file)) {
        return true;
    }
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        if (wal_files_at(&wal->files, k)->state == WAL_FILE_FREE &&
            wal_files_begin_bytes(&wal->files) + need + kept <=
                wal_file_limit(wal_files_at(&wal->files, k))) {
            return true;
        }
    }
    return false;
}

bool wal_reserve(struct wal *wal, uint64_t bytes, uint32_t records)
{
    ASSERT(wal->life != WAL_CLOSING);
    if (wal_writer_no_space(&wal->writer)) {
        wal->reserved.room_wanted = true;
        return false;
    }
    uint64_t need = wal_record_bytes(wal, wal->reserved.bytes + bytes,
                                     wal->reserved.records + records);
    if (!wal_buffer_has_space(wal, need, bytes <= WAL_SMALL_ENTRY_BYTES)) {
        wal->reserved.room_wanted = true;
        wal_turn_defer(wal);
        return false;
    }
    if (!file_has_space(wal, need)) {
        wal->reserved.room_wanted = true;
        wal_files_need_oldest(&wal->files);
        need += wal_files_begin_bytes(&wal->files) +
                reserve_of(wal->options.file_bytes) + 2 * WAL_BLOCK;
        wal_fill_request(wal, need);
        wal_turn_defer(wal);
        return false;
    }
    wal->reserved.bytes += bytes;
    wal->reserved.records += records;
    return true;
}

bool wal_has_spare_buffer(const struct wal *wal)
{
    return wal_buffer_chunks(&wal->buffer)->bytes_count <=
           wal->options.buffer_bytes_max / 2;
}

bool wal_has_headroom(struct wal *wal)
{
    bool held = wal_buffer_is_held(wal);
    wal->reserved.room_wanted |= held;
    return !held;
}

void wal_reserve_consume(struct wal *wal, uint64_t bytes, uint64_t records)
{
    wal->reserved.bytes -=
        bytes < wal->reserved.bytes ? bytes : wal->reserved.bytes;
    wal->reserved.records -=
        records < wal->reserved.records ? records : wal->reserved.records;
}

void wal_unreserve(struct wal *wal, uint64_t bytes, uint32_t records)
{
    wal_reserve_consume(wal, bytes, records);
    wal_room_changed(wal);
}

void wal_room_changed(struct wal *wal)
{
    if (wal->reserved.room_wanted && wal->life != WAL_CLOSING) {
        wal->reserved.room_changed = true;
        wal_turn_defer(wal);
    }
}

void wal_space_notify(struct wal *wal)
{
    if (wal->reserved.room_wanted && wal->reserved.room_changed) {
        wal->reserved.room_wanted = false;
        wal->reserved.room_changed = false;
        wal->ops.room(wal->arg);
    }
}
