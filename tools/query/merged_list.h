/* Merges the lists of consumer groups or transactional ids from all brokers. A
 * broker lists only the partitions of the internal topic that it leads, so the
 * result is complete only if the leader of each partition responded. */
#ifndef TOOLS_QUERY_MERGED_LIST_H
#define TOOLS_QUERY_MERGED_LIST_H

#include <jansson.h>

#include "tools/client/wire_call.h"

struct gather {
    const char *topic;
    const char *what; /* "groups" */
    /* Asks broker `node` by `call`, in which api and version are to be set, and
     * puts each row into the object `rows`, by its name. Gives the answer's
     * error; KAFKA_NETWORK_EXCEPTION: none came. */
    int16_t (*ask)(const void *arg, struct wire_call call, int32_t node,
                   json_t *rows);
    const void *arg;
    char lacks[400]; /* out: why the list is partial; "": it is whole */
};

/* The rows, in no order; elections are waited for some seconds. NULL: *status,
 * and a sentence was printed. */
json_t *gather(const struct cli *cli, struct gather *g, int *status);
/* The exit status of who has printed the list; says so if it is partial. */
int merged_list_status(const struct cli *cli, const struct gather *g);

#endif
