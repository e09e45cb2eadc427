/* Finds the schemas and settings of another registry that behave differently
 * in this one. Pure, but it parses every schema. */
#ifndef REGISTRY_STORE_DIFFERENCES_H
#define REGISTRY_STORE_DIFFERENCES_H

#include "registry/store/query.h"

enum difference_kind {
    DIFFERENCE_RECORDS,      /* of the topic that are not served */
    DIFFERENCE_UNPARSABLE,   /* a version is only served as text */
    DIFFERENCE_NOT_EVOLVING, /* the latest version is invalid as a new one */
    DIFFERENCE_IGNORED,      /* a setting is not implemented */
    DIFFERENCE_INHERITED,    /* a subject inherits another value */
};

struct registry_difference {
    enum difference_kind kind;
    struct wire_str scope; /* empty for the whole registry */
    int32_t version;       /* or 0 */
    const char *message;   /* sentences */
};

/* Without `with_settings`, it only finds the unparsable versions. A difference
 * is valid only during the call of `report`. */
void registry_find_differences(
    const struct registry_state *state, bool with_settings,
    void (*report)(void *arg, const struct registry_difference *difference),
    void *arg);

#endif
