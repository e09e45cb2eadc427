/* Decides from measured writes whether the WAL bypass (wal_bypass.h) pays off
 * on this device.
 *
 * The bypass halves the bytes that are written, but a round waits for the
 * device about six times on a journalled file system, and a logged flush twice.
 * So a round bypasses the WAL only if:
 * - the device's latency is so low that the extra waits do not matter,
 * - the WAL has a backlog, which takes fewer waits as one round, or
 * - bandwidth is scarce: logged flushes spend more time on their bytes than the
 *   extra waits would take.
 *
 * Only logged flushes can make bandwidth count as scarce. Rounds take longer
 * and so grow larger, which would always justify the next round. That ends when
 * the write rate halves, and after a while in any case, so that it is measured
 * again. A measurement delays commits, so it is rare while the runs alone keep
 * the device busy.
 *
 * Pure: the caller supplies the times. A zeroed struct is ready for use. */
#ifndef RAFT_LOG_BYPASS_RULE_H
#define RAFT_LOG_BYPASS_RULE_H

#include <stdbool.h>
#include <stdint.h>

/* The latency is the lowest of this many windows, which excludes queueing. */
#define BYPASS_LATENCY_WINDOWS 6

/* One completed write of the WAL: a flush or a round. */
struct bypass_sample {
    uint64_t now_ns;
    uint64_t bytes;      /* including those that bypassed the WAL */
    uint64_t receipt_ns; /* the duration of one small durable write */
    /* The duration of a logged flush and of the receipt after it. 0 for a
     * round, and for a small flush that is written with its receipt. */
    uint64_t logged_ns;
    uint64_t runs_ns; /* how long a round wrote its runs, without the fsyncs */
};

/* The samples since the last decision. */
struct bypass_window {
    uint64_t start_ns, bytes;
    uint32_t n_writes, n_logged;
    uint64_t logged_ns, logged_max_ns;
    uint64_t transfer_ns; /* of runs, without the device's latency */
};

struct bypass_rule {
    struct bypass_window window;
    /* The fastest receipt of each window, newest first; 0: none. */
    uint64_t receipt_min_ns[BYPASS_LATENCY_WINDOWS];
    bool bandwidth_is_scarce;
    uint64_t scarce_bytes_per_s; /* the write rate at which it became scarce */
    uint64_t scarce_since_ns, scarce_until_ns;
    unsigned backoff; /* each step doubles the time until it is measured */
};

void bypass_rule_observe(struct bypass_rule *rule,
                         const struct bypass_sample *sample);
/* Whether a round that replaces `n_flushes` queued flushes should bypass the
 * WAL. */
bool bypass_rule_allows(const struct bypass_rule *rule, uint32_t n_flushes);
/* The least bytes of a run, if `configured` is that with spare bandwidth. */
uint64_t bypass_rule_run_bytes(const struct bypass_rule *rule,
                               uint64_t configured);

#endif
