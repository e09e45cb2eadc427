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
    size_t n = strspn(key, NAME_CHARACTERS);
    return n > 0 && key[n] == '\0' && n + sizeof PREFIX <= CONFIG_NAME_MAX &&
           config_key_find(CONFIG_BROKER, key) == NULL &&
           !starts_with(key, "listener.name.") && !starts_with(key, "ssl.") &&
           !starts_with(key, "sasl.") && !starts_with(key, "console.oidc.");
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
