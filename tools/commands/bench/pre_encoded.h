/* `bench produce --pre-encoded`: a producer that encodes one batch and sends it
 * repeatedly, so that the brokers are measured and not the client.
 *
 * A request has at most one batch for each partition that its broker leads.
 * With a rate, the batches are assigned to the partitions in turn; without one,
 * each connection sends as many as it can. Every batch that was started is in
 * one request or in its partition's retry list, and keeps its due time.
 *
 * Main thread only. Metadata requests and new connections block it. */
#ifndef TOOLS_COMMANDS_BENCH_PRE_ENCODED_H
#define TOOLS_COMMANDS_BENCH_PRE_ENCODED_H

#include "tools/cli/cli.h"
#include "tools/commands/bench/schedule.h"

struct pre_encoded_options {
    size_t value_size;
    int64_t batch_records;
    int32_t request_bytes;
    uint32_t connections, in_flight;
    int16_t acks;
};

/* Exits with EXIT_USAGE for invalid options, which includes options of this
 * mode without --pre-encoded. */
struct pre_encoded_options pre_encoded_parse(const struct cli *cli,
                                             size_t value_size);
/* The topic must exist. Prints the result and returns the exit status. */
int pre_encoded_run(const struct cli *cli,
                    const struct pre_encoded_options *options,
                    const struct schedule *schedule);

#endif
