/* Finds the type of a group and describes its members. Blocking. Functions that
 * return an int print any error and return the exit status. */
#ifndef TOOLS_COMMANDS_GROUP_MEMBERSHIP_H
#define TOOLS_COMMANDS_GROUP_MEMBERSHIP_H

#include "tools/cli/output.h"

struct membership {
    /* A share or streams group as {group, type, state, assignor, coordinator,
     * members}; a streams group also has its input `topics`. NULL if the group
     * has another type or is missing, or the user may not describe it. The
     * caller releases the object. */
    json_t *group;
    int32_t operations; /* the user's authorized operations */
};
int membership_describe(const struct cli *cli, const char *name,
                        struct membership *out);
/* Whether a group of any type is known to exist. Prints nothing. */
bool membership_exists(const struct cli *cli, const char *name);
int membership_is_share(const struct cli *cli, const char *name, bool *share);
/* Fails unless the cluster supports share groups. */
int membership_check_support(const struct cli *cli, const char *name);
/* As membership_check_support, and also fails if a group has this name. */
int membership_check_new_share(const struct cli *cli, const char *name);
/* Returns the same object as `group` above, for a group of any type. A missing
 * group has the state Dead. On failure, sets *status and returns NULL. */
json_t *membership_describe_any(const struct cli *cli, const char *name,
                                int *status);

/* `group` is a row of `group list` or the result of `group describe`. */
bool group_has_type(const json_t *group, const char *type);
bool group_is_dead(const json_t *group);

#endif
