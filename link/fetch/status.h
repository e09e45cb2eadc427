/* What the leader of a mirror partition knows about its source. Faults are
 * stored in its log; offsets and lag start empty on a new leader. */
#ifndef LINK_FETCH_STATUS_H
#define LINK_FETCH_STATUS_H

#include "broker/shard/shard.h"

/* These values appear in responses: do not renumber them. */
enum fetcher_state {
    FETCHER_STARTING = 0, /* no response from the source yet */
    FETCHER_MIRRORING = 1,
    FETCHER_PAUSED = 2,
    FETCHER_UNAVAILABLE = 3, /* retrying: no connection, leader or permission */
    FETCHER_FAULTED = 4,     /* stopped until an operator acts */
    FETCHER_ENDING = 5,
    FETCHER_WRITABLE = 6, /* the end of mirroring is committed */
};

struct fetcher_status {
    enum fetcher_state state;
    /* Why the mirror is unavailable or faulted. Otherwise a notice, such as
     * records that the source deleted before they were copied, or "". Valid
     * until the caller returns to the event loop. */
    const char *reason;
    bool verified;    /* the source's log is known to continue the mirror's */
    bool lacks_start; /* the source has records before the mirror's start */
    /* The mirror may differ from the source, and no operator has accepted
     * that. */
    bool uncompared;
    /* The source's offsets as last seen, or -1. source_end is the high
     * watermark. */
    int64_t source_start, source_end, source_last_stable;
    int64_t source_age_ms;
    int64_t mirror_end;  /* the local high watermark */
    int64_t lag_records; /* source_end - mirror_end; -1: unknown */
    /* 0 if the mirror is caught up with a source that responds. Otherwise the
     * time since the mirror last had everything that the source had. A new
     * leader that cannot fetch gives the age of the newest record. -1:
     * unknown. */
    int64_t lag_ms;
    int64_t skipped_offsets; /* deleted on the source before they were copied */
    uint64_t bytes;          /* bytes that this leader has copied */
};

/* Returns false if this shard does not lead the partition, or the partition is
 * not a mirror. */
bool fetcher_status(const struct broker_shard *shard,
                    const struct partition_id *id, struct fetcher_status *out);
/* Visits every mirror partition that this shard leads. */
void fetcher_each_status(const struct broker_shard *shard,
                         void (*each)(void *arg, const struct partition_id *id,
                                      const struct fetcher_status *status),
                         void *arg);

#endif
