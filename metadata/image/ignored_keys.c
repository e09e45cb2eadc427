#include "metadata/image/ignored_keys.h"

#include <string.h>

#include "config/keys.h"

#define PREFIX "ignored:"
#define NAME_CHARACTERS \
    "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-$"

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool may_ignore(const char *key)
{
    static const char *const never[] = {
        "console.oidc.", "listener.name.",     "queued.", "remote.log.",
        "sasl.",         "share.coordinator.", "ssl."};
    for (size_t i = 0; i < sizeof never / sizeof *never; i++) {
        if (starts_with(key, never[i])) {
            return false;
        }
    }
    size_t n = strspn(key, NAME_CHARACTERS);
    return n > 0 && key[n] == '\0' && n + sizeof PREFIX <= CONFIG_NAME_MAX &&
           config_key_find(CONFIG_BROKER, key) == NULL;
}

char *config_ignored_key_stored(const char *key, struct arena *arena)
{
    return may_ignore(key) ? arena_printf(arena, PREFIX "%s", key) : NULL;
}

const char *config_ignored_key(const char *stored)
{
    return starts_with(stored, PREFIX) && strlen(stored) < CONFIG_NAME_MAX
               ? stored + strlen(PREFIX)
               : NULL;
}
