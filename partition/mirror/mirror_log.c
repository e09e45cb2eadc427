#include "partition/mirror/mirror_log.h"

#include <string.h>

#include "base/codec/be.h"

#define FLAG_ACCEPTS_GAPS 1
#define FLAG_KEEPS_DELETED_KEYS 2
#define FLAG_LACKS_START 4
#define FLAG_UNCOMPARED 8
#define FLAGS_ALL 15

/* Counts the offsets that a skip to `to` misses. The first skip of a new, empty
 * mirror does not count. */
static void count_skipped(struct mirror_log *log, kafka_offset end,
                          kafka_offset to)
{
    int64_t from = end.v > log->skipped_to.v ? end.v : log->skipped_to.v;
    bool is_new = end.v == 0 && log->skipped_to.v < 0;
    if (to.v >= from) {
        log->skipped += is_new ? 0 : to.v - from;
        log->skipped_to = to;
    }
    log->last_epoch = -1;
}

void mirror_log_step(struct mirror_log *log, const struct mirror_entry *entry,
                     kafka_offset end)
{
    switch (entry->kind) {
        case MIRROR_ENTRY_BEGIN:
            *log = (struct mirror_log){.phase = MIRROR_PHASE_COPYING,
                                       .last_epoch = entry->epoch,
                                       .version = entry->version,
                                       .skipped_to = {-1}};
            break;
        case MIRROR_ENTRY_SKIP:
            count_skipped(log, end, entry->offset);
            break;
        case MIRROR_ENTRY_FORK:
            log->phase = MIRROR_PHASE_ENDING;
            log->last_epoch = entry->epoch;
            log->version = entry->version;
            log->fork = end;
            break;
        case MIRROR_ENTRY_END:
            log->phase = MIRROR_PHASE_ENDED;
            break;
        case MIRROR_ENTRY_HEALTH:
            log->has_health = true;
            log->health = entry->health;
            break;
    }
}

void mirror_entry_write(const struct mirror_entry *entry,
                        uint8_t out[MIRROR_ENTRY_BYTES])
{
    out[0] = (uint8_t)entry->kind;
    if (entry->kind == MIRROR_ENTRY_HEALTH) {
        memset(out + 1, 0, MIRROR_ENTRY_BYTES - 1);
        mirror_health_write(&entry->health, out + 1);
        return;
    }
    put_u64(out + 1, entry->version);
    put_i32(out + 9, entry->epoch);
    put_i64(out + 13, entry->offset.v);
    put_i64(out + 21, entry->forget.below);
    put_i64(out + 29, entry->forget.from);
    put_i64(out + 37, entry->forget.to);
}

bool mirror_entry_read(const uint8_t *data, size_t size,
                       struct mirror_entry *out)
{
    if (size != MIRROR_ENTRY_BYTES || data[0] < MIRROR_ENTRY_BEGIN ||
        data[0] > MIRROR_ENTRY_HEALTH) {
        return false;
    }
    if (data[0] == MIRROR_ENTRY_HEALTH) {
        *out = (struct mirror_entry){.kind = MIRROR_ENTRY_HEALTH};
        return mirror_health_read(data + 1, &out->health);
    }
    *out = (struct mirror_entry){
        .kind = (enum mirror_entry_kind)data[0],
        .version = get_u64(data + 1),
        .epoch = get_i32(data + 9),
        .offset = {get_i64(data + 13)},
        .forget = {get_i64(data + 21), get_i64(data + 29), get_i64(data + 37)},
    };
    return true;
}

void mirror_log_write(const struct mirror_log *log,
                      uint8_t out[MIRROR_LOG_BYTES])
{
    out[0] = (uint8_t)log->phase;
    put_u64(out + 1, log->version);
    put_i32(out + 9, log->last_epoch);
    put_i64(out + 13, log->fork.v);
    put_i64(out + 21, log->skipped);
    put_i64(out + 29, log->skipped_to.v);
}

bool mirror_log_read(const uint8_t data[MIRROR_LOG_BYTES],
                     struct mirror_log *out)
{
    if (data[0] == MIRROR_PHASE_NONE || data[0] > MIRROR_PHASE_ENDED) {
        return false;
    }
    *out = (struct mirror_log){
        .phase = (enum mirror_phase)data[0],
        .version = get_u64(data + 1),
        .last_epoch = get_i32(data + 9),
        .fork = {get_i64(data + 13)},
        .skipped = get_i64(data + 21),
        .skipped_to = {get_i64(data + 29)},
    };
    return true;
}

void mirror_health_write(const struct mirror_health *health,
                         uint8_t out[MIRROR_HEALTH_BYTES])
{
    out[0] = (uint8_t)health->fault;
    out[1] =
        (uint8_t)((health->accepts_gaps ? FLAG_ACCEPTS_GAPS : 0) |
                  (health->keeps_deleted_keys ? FLAG_KEEPS_DELETED_KEYS : 0) |
                  (health->lacks_start ? FLAG_LACKS_START : 0) |
                  (health->uncompared ? FLAG_UNCOMPARED : 0));
    put_i64(out + 2, health->fault_offset.v);
    put_u64(out + 10, health->version);
    put_i64(out + 18, health->window.since_ms);
    put_i64(out + 26, health->window.retention_ms);
}

bool mirror_health_read(const uint8_t data[MIRROR_HEALTH_BYTES],
                        struct mirror_health *out)
{
    if (data[0] >= MIRROR_FAULT_COUNT || data[1] > FLAGS_ALL) {
        return false;
    }
    *out = (struct mirror_health){
        .fault = (enum mirror_fault)data[0],
        .accepts_gaps = (data[1] & FLAG_ACCEPTS_GAPS) != 0,
        .keeps_deleted_keys = (data[1] & FLAG_KEEPS_DELETED_KEYS) != 0,
        .lacks_start = (data[1] & FLAG_LACKS_START) != 0,
        .uncompared = (data[1] & FLAG_UNCOMPARED) != 0,
        .fault_offset = {get_i64(data + 2)},
        .version = get_u64(data + 10),
        .window = {get_i64(data + 18), get_i64(data + 26)},
    };
    return true;
}
