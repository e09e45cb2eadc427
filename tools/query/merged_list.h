/* Lists of which each broker has a part: groups, transactional ids. A broker
 * lists what is in the partitions of an internal topic that it leads, and says
 * nothing of the others: the list is whole when each had a leader that told. */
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
int gather_status(const struct cli *cli, const struct gather *g);

#endif
