/* Redacts secrets. They are recognized by the names of their settings, and then
 * hidden wherever they occur. */
#ifndef TOOLS_COMMANDS_DEBUG_SECRETS_H
#define TOOLS_COMMANDS_DEBUG_SECRETS_H

#include <stdbool.h>

#include "base/buffer.h"

#define SECRETS_HIDDEN "[hidden]"

/* A zeroed struct is empty. */
struct secrets {
    struct buffer texts; /* the secrets, each NUL-terminated */
};

/* Whether the name suggests a password, key, token or the like. Ignores
 * case. */
bool secrets_is_name(const char *name);
/* Collects the secrets of one setting. Returns true if the value must be
 * hidden, because of its name or because it embeds secrets (a JAAS line, a URL
 * with user:password@). */
bool secrets_collect(struct secrets *s, const char *name, const char *value);
/* Appends a redacted properties file without comments, and collects its
 * secrets. */
void secrets_properties(struct secrets *s, const char *text, size_t size,
                        struct buffer *out);
/* Appends the bytes with every collected secret replaced. Secrets of fewer than
 * four characters are not replaced, because they occur in any text. */
void secrets_hide(const struct secrets *s, const void *data, size_t size,
                  struct buffer *out);
void secrets_free(struct secrets *s);

#endif
