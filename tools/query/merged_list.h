/* Merges the lists of consumer groups or transactional ids from all brokers. A
 * broker lists only the partitions of the internal topic that it leads, so the
 * result is complete only if the leader of each partition responded. */
#ifndef TOOLS_QUERY_MERGED_LIST_H
#define TOOLS_QUERY_MERGED_LIST_H

#include <jansson.h>

#include "tools/client/request.h"

struct gather {
    const char *topic;
    const char *what; /* the items' name in messages, such as "groups" */
    /* Sets the API and version in `call`, queries broker `node`, and stores
     * each row in the object `rows` under its name. Returns the response's
     * error, or KAFKA_NETWORK_EXCEPTION if there is no response. */
    int16_t (*ask)(const void *arg, struct client_request call, int32_t node,
                   json_t *rows);
    const void *arg;
    char lacks[400]; /* out: why the list is incomplete, or "" */
};

/* Returns the rows, unordered. Waits a few seconds for elections. On failure,
 * prints an error, sets *status and returns NULL. */
json_t *gather(const struct cli *cli, struct gather *g, int *status);
/* Call after printing the list. Returns the exit status, and warns if the list
 * is incomplete. */
int merged_list_status(const struct cli *cli, const struct gather *g);

#endif
