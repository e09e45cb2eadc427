/* One sample of every live broker's DescribeStatistics. Commands take two
 * samples and compute rates from the difference. Blocks the calling thread. */
#ifndef TOOLS_QUERY_STATISTICS_H
#define TOOLS_QUERY_STATISTICS_H

#include "base/arena.h"
#include "schema/describe_statistics.h"
#include "tools/cli/cli.h"
#include "tools/query/nodes.h"

#define STATISTICS_INTERVAL_OPTION                                  \
    {                                                               \
        "interval", 0, "SECONDS", "how long to measure (default 2)" \
    }

struct statistics {
    /* The responses of the brokers that responded. */
    struct describe_statistics_response *brokers;
    int n;
    /* The number of brokers that are up but did not respond. A warning was
     * printed for each. */
    int n_silent;
    struct nodes nodes; /* all brokers */
    /* private */
    struct arena arena;
};

/* Returns an exit status, after printing the reason if it is not 0. With
 * `clients_optional`, a user who may not see clients gets a sample without
 * clients. Always call statistics_free afterwards. */
int statistics_take(const struct cli *cli,
                    struct describe_statistics_request request,
                    bool clients_optional, struct statistics *out);
void statistics_free(struct statistics *sample);
/* NULL: the broker did not respond. */
const struct describe_statistics_response *statistics_of(
    const struct statistics *sample, int32_t node);

/* One broker in two samples. */
struct statistics_span {
    const struct describe_statistics_response *before, *after;
    double seconds;
};
/* False: the broker is missing from a sample, or restarted between them. */
bool statistics_span(const struct statistics *before,
                     const struct statistics *after, int32_t node,
                     struct statistics_span *out);
/* The client row with this id in the earlier sample; all zero if the row is
 * new. */
struct describe_statistics_response_client statistics_client_before(
    const struct statistics_span *span, int64_t row_id);
/* The mean of the latencies added between two samples; -1: there were none. */
double statistics_mean_ms(
    const struct describe_statistics_response_histogram *before,
    const struct describe_statistics_response_histogram *after);

#endif
