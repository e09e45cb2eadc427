/* Reads the groups from a token's claims. Pure. */
#ifndef AUTH_OAUTH_JWT_GROUPS_H
#define AUTH_OAUTH_JWT_GROUPS_H

#include "base/buffer.h"

struct json_t;

/* Appends the groups to `out`, as a name_list. `claim` is a claim's name or, if
 * the token has none of that name, a path such as realm_access.roles. A token
 * without the claim has no groups. Returns NULL, or why the groups cannot be
 * known, in words that quote nothing from the token. */
const char *jwt_groups_read(const struct json_t *claims, const char *claim,
                            struct buffer *out);

#endif
