/* The mirror state of a partition as a function of its log, and the formats
 * of that state and of the control entries that change it. Both need
 * LEVEL_LINKS, and the health needs LEVEL_RECOVERY. Pure.
 *
 *   entry: u8 kind, u64 version, i32 epoch, i64 offset,
 *          i64 below, i64 from, i64 to (producer ids)
 *      or: u8 kind (HEALTH), health, zeros up to the same size
 *   state: u8 phase, u64 version, i32 last epoch, i64 fork, i64 skipped,
 *          i64 skipped to
 *   health: u8 fault, u8 flags (1 accepts gaps, 2 keeps deleted keys, 4 lacks
 *          start, 8 uncompared), i64 fault offset, u64 version,
 *          i64 since, i64 retention */
#ifndef PARTITION_MIRROR_MIRROR_LOG_H
#define PARTITION_MIRROR_MIRROR_LOG_H

#include "partition/mirror/mirror.h"

#define MIRROR_ENTRY_BYTES 45
#define MIRROR_LOG_BYTES 37
#define MIRROR_HEALTH_BYTES 34

/* These values are stored on disk: add new ones only at the end. */
enum mirror_entry_kind {
    MIRROR_ENTRY_BEGIN = 1,
    /* The source's log starts beyond the mirror's end. Markers may have been
     * missed, so all producers are forgotten, with their transactions. */
    MIRROR_ENTRY_SKIP,
    MIRROR_ENTRY_FORK,
    MIRROR_ENTRY_END,
    MIRROR_ENTRY_HEALTH
};

struct mirror_entry {
    enum mirror_entry_kind kind;
    uint64_t version;            /* BEGIN, FORK: the metadata version */
    int32_t epoch;               /* BEGIN, FORK: last batch's leader epoch */
    kafka_offset offset;         /* SKIP: the source's log start */
    struct producer_ids forget;  /* SKIP, END: the producers to forget */
    struct mirror_health health; /* HEALTH: the new health */
};

/* All zero if the partition has never been a mirror. */
struct mirror_log {
    enum mirror_phase phase;
    int32_t last_epoch;
    /* The metadata version that set the phase. Older metadata cannot change the
     * phase. */
    uint64_t version;
    kafka_offset fork;
    int64_t skipped;
    kafka_offset skipped_to; /* offset of the last SKIP entry, or -1 */
    bool has_health;
    struct mirror_health health;
};

/* Applies `entry` to the state. `end` is the log end offset before the
 * entry. */
void mirror_log_step(struct mirror_log *log, const struct mirror_entry *entry,
                     kafka_offset end);

void mirror_entry_write(const struct mirror_entry *entry,
                        uint8_t out[MIRROR_ENTRY_BYTES]);
MUST_USE bool mirror_entry_read(const uint8_t *data, size_t size,
                                struct mirror_entry *out);
void mirror_log_write(const struct mirror_log *log,
                      uint8_t out[MIRROR_LOG_BYTES]);
MUST_USE bool mirror_log_read(const uint8_t data[MIRROR_LOG_BYTES],
                              struct mirror_log *out);
void mirror_health_write(const struct mirror_health *health,
                         uint8_t out[MIRROR_HEALTH_BYTES]);
MUST_USE bool mirror_health_read(const uint8_t data[MIRROR_HEALTH_BYTES],
                                 struct mirror_health *out);

#endif
