/* Reads what a cluster has besides its records, with Kafka's requests, so that
 * a link's source can be compared with its destination. Prints nothing. */
#ifndef TOOLS_COMMANDS_LINK_INVENTORY_H
#define TOOLS_COMMANDS_LINK_INVENTORY_H

#include <jansson.h>

#include "base/arena.h"
#include "base/hash.h"
#include "schema/metadata.h"
#include "tools/cli/cli.h"

struct inventory_item {
    const char *name, *value;
    /* The command that gives a cluster this item, or advice after a "#". */
    const char *add;
    /* The command that removes it; NULL if an additional item is harmless. */
    const char *remove;
    bool is_default; /* nobody has set the value */
    UT_hash_handle hh;
};

struct inventory {
    const struct cli *cli; /* has the cluster's address and login */
    const json_t *link;
    struct arena *arena;
    struct metadata_response metadata;
    struct inventory_item *items; /* uthash, by name */
    const char *why;              /* why the last read failed */
};

/* Reads the metadata, which the other functions need. */
bool inventory_open(struct inventory *v);
void inventory_clear(struct inventory *v);
const struct inventory_item *inventory_find(const struct inventory *v,
                                            const char *name);

/* These functions add to v->items, or return false and set v->why. */
bool inventory_read_topics(struct inventory *v);
bool inventory_read_broker_settings(struct inventory *v);
bool inventory_read_topic_settings(struct inventory *v);
bool inventory_read_users(struct inventory *v);
bool inventory_read_tokens(struct inventory *v);
bool inventory_read_quotas(struct inventory *v);
bool inventory_read_acls(struct inventory *v);
/* Finds none in Kafka, or below the feature level of roles. */
bool inventory_read_role_members(struct inventory *v);
/* The values are producer ids. With `committed`, reads only the transactional
 * ids whose last transaction has committed. */
bool inventory_read_transactions(struct inventory *v, bool committed);
/* Whether the user may not describe an arbitrary transactional id. */
bool inventory_hides_transactions(struct inventory *v);

#endif
