/* What `bench produce` measures and prints, with either client: records,
 * latency percentiles and gaps between acknowledgements.
 *
 * Memory does not grow with the length of a run. Latencies are exact to the
 * microsecond up to 2 ms, and at most 0.1% too low above. Main thread only. */
#ifndef TOOLS_COMMANDS_BENCH_PRODUCE_STATS_H
#define TOOLS_COMMANDS_BENCH_PRODUCE_STATS_H

#include "tools/cli/cli.h"

/* Acknowledgement gaps are tracked for at most this many partitions. */
#define STATS_PARTITIONS_MAX 4096
#define STATS_STEPS 1024 /* buckets for each doubling of the latency */
#define STATS_BUCKETS (23 * STATS_STEPS) /* up to 2^32 microseconds */

/* Starts as all zero. */
struct produce_stats {
    int64_t acked, failed, longest_ns;
    int64_t last_ack_ns, longest_gap_ns, partition_gap_ns;
    int64_t partition_ack_ns[STATS_PARTITIONS_MAX];
    int64_t buckets[STATS_BUCKETS];
};

/* Counts records that were due at `due_ns` and acknowledged at `now_ns`. */
void produce_stats_add(struct produce_stats *s, int32_t partition,
                       int64_t records, int64_t due_ns, int64_t now_ns);
/* Returns a latency percentile in milliseconds. Requires `percent` below 100
 * and at least one record. */
double produce_stats_percentile(const struct produce_stats *s, double percent);
/* Prints nothing if no record was acknowledged. */
void produce_stats_print(const struct produce_stats *s, const struct cli *cli,
                         size_t value_size, double seconds);
/* Reports that acknowledgements have stopped, and returns the exit status. */
int produce_stats_stalled(const struct produce_stats *s, const struct cli *cli);

#endif
