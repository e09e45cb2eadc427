#include "tools/commands/cluster/health_packets.h"

#include <string.h>

#include "schema/list_transactions.h"
#include "tools/client/request.h"

/* More than two jumbo frames. */
#define LARGE_BYTES 20000

/* ListTransactions returns an unknown state filter unchanged. It needs no
 * permission for that, and Kafka does the same. */
static bool echoes(const struct cli *cli, const char *address, int timeout_ms,
                   int32_t size)
{
    static char text[LARGE_BYTES];
    struct wire_str filter = {.p = memset(text, 'x', sizeof text), .n = size};
    struct list_transactions_request request;
    struct list_transactions_response response;
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_LIST_TRANSACTIONS};
    list_transactions_request_init(&request);
    request.state_filters = &filter;
    request.n_state_filters = 1;
    return client_request(&call, &request, NULL, &response);
}

/* The second large request rules out a broker that was only paused. */
bool large_packets_are_lost(const struct cli *cli, const char *address,
                            int timeout_ms)
{
    int ms = timeout_ms / 3 + 1;
    return !echoes(cli, address, ms, LARGE_BYTES) &&
           echoes(cli, address, ms, 1) &&
           !echoes(cli, address, ms, LARGE_BYTES);
}
