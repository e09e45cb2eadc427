/* What nobody else may read: found by the names that it is set by, and hidden
 * wherever it stands. */
#ifndef TOOLS_COMMANDS_DEBUG_SECRETS_H
#define TOOLS_COMMANDS_DEBUG_SECRETS_H

#include <stdbool.h>

#include "base/buffer.h"

#define SECRETS_HIDDEN "[hidden]"

/* All zero has none. */
struct secrets {
    struct buffer texts; /* each ended by \0 */
};

/* Is what has this name a password, a key, a token or the like? However it is
 * written. */
bool secrets_is_name(const char *name);
/* Learns them from one setting; true: its value is not to be shown, because of
 * its name or since it has such settings in itself (a JAAS line, an address
 * with user:password@). */
bool secrets_collect(struct secrets *s, const char *name, const char *value);
/* A properties file as it can be shown: its keys without comments. Learns. */
void secrets_properties(struct secrets *s, const char *text, size_t size,
                        struct buffer *out);
/* Appends the bytes with every secret that was learned replaced; those shorter
 * than four characters are in every text. */
void secrets_hide(const struct secrets *s, const void *data, size_t size,
                  struct buffer *out);
void secrets_free(struct secrets *s);

#endif
