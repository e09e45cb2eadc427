#include "config/sensitive_keys.h"

#include <string.h>

#include "config/keys.h"

bool config_is_secret_key(const char *name)
{
    static const char *const ends[] = {
        "console.oidc.client.secret", "delegation.token.secret.key",
        "sasl.jaas.config",           "ssl.key.password",
        "ssl.keystore.key",           "ssl.keystore.password",
        "tier.s3.secret.access.key",  "http.session.secret"};
    size_t size = strlen(name);
    for (size_t i = 0; i < sizeof ends / sizeof *ends; i++) {
        size_t n = strlen(ends[i]);
        if (size >= n && strcmp(name + size - n, ends[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* Whether `name` looks like a misspelt SASL key. sasl.mechanism.* is exempt,
 * because earlier releases started with any spelling of it, and a broker that
 * needs the key fails to start without it anyway. */
static bool is_misspelt_sasl_key(const char *name)
{
    return config_key_is_slip(name) &&
           strncmp(config_key_nearest(CONFIG_BROKER, name), "sasl.mechanism.",
                   15) != 0;
}

bool config_is_security_key(const char *name)
{
    /* Not every sasl.* key counts, because most are client settings that have
     * no effect on a broker. */
    const char *sasl = strstr(name, "sasl.");
    return strncmp(name, "ssl.", 4) == 0 ||
           strncmp(name, "console.oidc.", 13) == 0 ||
           (sasl != NULL && is_misspelt_sasl_key(sasl)) ||
           strstr(name, "sasl.server.callback.handler.class") != NULL ||
           strstr(name, ".max.reauth.ms") != NULL ||
           (strncmp(name, "listener.name.", 14) == 0 &&
            strstr(name + 14, ".ssl.") != NULL);
}

const char *config_url_password(const char *value, size_t *size)
{
    for (const char *at = strstr(value, "://"), *next; at != NULL; at = next) {
        at += 3;
        next = strstr(at, "://");
        const char *colon = at + strcspn(at, ":/?#,[");
        if (*colon != ':' || colon == next) {
            continue;
        }
        /* A password may have unescaped delimiters. So in host:1/a@b, what may
         * be a port and a path counts as a password too. */
        const char *first = colon + 1;
        size_t n = next != NULL ? (size_t)(next - first) : strlen(first);
        const char *end = memrchr(first, '@', n);
        if (end != NULL) {
            *size = (size_t)(end - first);
            return first;
        }
    }
    return NULL;
}

const char *config_hide_url_passwords(const char *value, struct arena *arena)
{
    const char *shown = "", *rest = value, *password;
    size_t size;
    while (rest != NULL &&
           (password = config_url_password(rest, &size)) != NULL) {
        shown = arena_printf(arena, "%s%.*s[hidden]", shown,
                             (int)(password - rest), rest);
        rest = password + size;
    }
    return rest == value ? value : arena_printf(arena, "%s%s", shown, rest);
}
