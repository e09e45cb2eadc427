/* Compares the schema registry of a link's source with this cluster's. The
 * registry, a higher layer, supplies the functions. A comparison has one user
 * at a time. */
#ifndef NET_LINKS_SCHEMA_COMPARER_H
#define NET_LINKS_SCHEMA_COMPARER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum registry_side { REGISTRY_OF_SOURCE, REGISTRY_OF_MIRROR, REGISTRY_SIDES };

struct schema_mismatch {
    const char *text; /* a phrase that begins with "schema id" */
    bool is_missing;  /* so that an import resolves it */
};

struct registry_pair;

struct schema_comparer {
    struct registry_pair *(*open)(void);
    void (*close)(struct registry_pair *pair);
    /* On a worker. Applies batches of a schemas topic, and returns the offset
     * after them, or -1 if the registry has become too large. */
    int64_t (*apply)(struct registry_pair *pair, enum registry_side side,
                     const uint8_t *batches, size_t size);
    /* On a worker. */
    void (*compare)(struct registry_pair *pair);
    /* After `compare`. Why the topic's records may change their meaning, or
     * NULL. Valid until the next `compare`. */
    const struct schema_mismatch *(*mismatch)(const struct registry_pair *pair,
                                              const char *topic);
};

struct link_sync;
/* Call before the first round. Without it, no schemas are compared. */
void link_sync_set_comparer(struct link_sync *sync,
                            const struct schema_comparer *comparer);

#endif
