/* What a broker has measured of its own disk and of its links, and which
 * brokers it considers unfit. From LEVEL_RECOVERY on, it is appended to each
 * peer status request. Pure.
 *
 * Bytes, in network order: the four u32 of struct disk_timing; u32 n; n times
 * i32 broker, u8 link, u8 lossy seconds, u8 unstable, u8 cause, u8 recovering.
 * u16 n, n bytes of padding. Release 0.4.0 ends here. Then struct wait_report:
 * u64 sequence, two u32 peaks, two u32 rates, u8 cause, u8 recovering, u8 wait
 * cause, u32 directories; and for each entry, u32 delay. Release 0.5.0 ends
 * here. Then struct load_report: u32 rate, u8 futile. Release 0.6.0 ends here.
 * Then u32 writes. Later versions may append. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_REPORT_H
#define BROKER_PEERS_FITNESS_FITNESS_REPORT_H

#include "base/codec/fields.h"
#include "base/types.h"
#include "broker/peers/fitness.h"
#include "metadata/limits.h"
#include "raft/wait_cause.h"

/* The durations of WAL writes, in milliseconds. */
struct disk_timing {
    uint32_t pending_ms; /* the age of the write in flight */
    uint32_t peak_ms;    /* the highest recent pending_ms */
    /* The lowest and the median of the per-second means, over the last seconds
     * that had writes; 0: too few writes. */
    uint32_t best_ms, typical_ms;
};

enum write_unit { WRITE_KIB, WRITE_BATCHES, WRITE_UNITS };

/* How long a broker's requests wait, and its own finding (fitness_waits.h). */
struct wait_report {
    bool known;        /* false: the broker runs release 0.4.0 */
    uint64_t sequence; /* orders the reports of one process */
    uint32_t peak_ms;  /* the longest recent wait, also of background work */
    /* The same, without flushes and the waits for one directory. */
    uint32_t broker_peak_ms;
    uint32_t per_s[WRITE_UNITS]; /* acknowledged writes */
    enum fitness_cause cause;
    bool recovering;
    enum wait_cause waits_for;
    uint32_t directories; /* as in struct fitness */
};

/* What tells a busy broker from a faulty one. Zero from an older release. */
struct load_report {
    uint32_t disk_kib_per_s;    /* what the WAL's device delivers */
    bool demotion_is_futile;    /* see fitness_outcome_step */
    uint32_t disk_writes_per_s; /* as MEASURE_DISK_WRITES */
    uint32_t written_kib_per_s; /* as MEASURE_WRITTEN_KIB */
    bool is_overloaded;         /* as MEASURE_OVERLOADED */
};

enum link_quality {
    QUALITY_UNKNOWN, /* the link has just come up or gone down */
    QUALITY_WORKS,
    QUALITY_STUCK,   /* the peer is up, but a connection delivers nothing */
    QUALITY_SILENT,  /* the peer is down, or the network is */
    QUALITY_REFUSED, /* the peer's host refuses connections */
    QUALITY_COUNT
};

#define FITNESS_LOSS_SECONDS 10
/* If a link loses packets in at least this many seconds, its occasional outages
 * are attributed to packet loss. */
#define FITNESS_SOME_LOSS 3

/* A report's entry for one broker, which may be the reporting broker. */
struct fitness_entry {
    node_id node;
    enum link_quality link;
    /* Seconds with packet loss, out of the last FITNESS_LOSS_SECONDS. */
    uint8_t lossy_seconds;
    bool unstable; /* the reporter has seen the broker fail repeatedly */
    /* The fault that the reporter itself detected. Stays set during the
     * back-off after the fault ends. */
    enum fitness_cause cause;
    bool recovering;
    uint32_t delay_ms; /* as in struct link_sample */
};

struct fitness_report {
    struct disk_timing disk;
    struct wait_report waits;
    struct load_report load;
    int n;
    struct fitness_entry entries[LIMIT_BROKERS];
};

void fitness_report_encode(const struct fitness_report *report,
                           uint16_t padding, struct buffer *out);
/* False: the bytes are malformed, and *out is undefined. */
bool fitness_report_decode(struct reader *r, struct fitness_report *out);

#endif
