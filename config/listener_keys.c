#include "config/listener_keys.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/mem.h"
#include "config/listeners.h"

static const char prefix[] = "listener.name.";
static const char of_tokens[] = LISTENER_TOKENS ".sasl.oauthbearer.";

static bool is_for_listeners(const char *key)
{
    return strncmp(key, "ssl.", 4) == 0 || strncmp(key, "sasl.", 5) == 0 ||
           strstr(key, ".sasl.") != NULL ||
           strcmp(key, "connections.max.reauth.ms") == 0 ||
           strcmp(key, "max.connection.creation.rate") == 0 ||
           strcmp(key, "max.connections") == 0 ||
           strcmp(key, "principal.builder.class") == 0;
}

const struct config_key *listener_key_parse(const char *text,
                                            char name[CONFIG_NAME_MAX])
{
    size_t n = strlen(prefix);
    if (strncmp(text, prefix, n) != 0) {
        return NULL;
    }
    text += n;
    n = strcspn(text, ".");
    if (strncmp(text + n, of_tokens, sizeof of_tokens - 1) == 0) {
        n += strlen(LISTENER_TOKENS);
    }
    if (n == 0 || n >= CONFIG_NAME_MAX || text[n] != '.' ||
        !is_for_listeners(text + n + 1)) {
        return NULL;
    }
    memcpy(name, text, n);
    name[n] = '\0';
    return config_key_find(CONFIG_BROKER, text + n + 1);
}

const struct listener_setting *listener_setting_find(
    const struct listener_setting *list, const char *name,
    const struct config_key *key)
{
    while (list != NULL &&
           (list->key != key || strcasecmp(list->name, name) != 0)) {
        list = list->next;
    }
    return list;
}

static void setting_free(struct listener_setting *s)
{
    mem_free(s->value);
    mem_free(s->source);
    mem_free(s);
}

void listener_setting_put(struct listener_setting **list, const char *name,
                          const struct config_key *key, char *value,
                          const char *source)
{
    struct listener_setting **at = list;
    while (*at != NULL &&
           ((*at)->key != key || strcasecmp((*at)->name, name) != 0)) {
        at = &(*at)->next;
    }
    if (*at != NULL) {
        struct listener_setting *before = *at;
        *at = before->next;
        setting_free(before);
    }
    if (value == NULL) {
        return;
    }
    struct listener_setting *s = mem_zalloc(sizeof *s);
    s->key = key;
    s->value = value;
    s->source = mem_strdup(source);
    snprintf(s->name, sizeof s->name, "%s", name);
    s->next = *at;
    *at = s;
}

struct listener_setting *listener_settings_copy(
    const struct listener_setting *list)
{
    struct listener_setting *copy = NULL;
    for (; list != NULL; list = list->next) {
        listener_setting_put(&copy, list->name, list->key,
                             mem_strdup(list->value), list->source);
    }
    return copy;
}

void listener_settings_free(struct listener_setting *list)
{
    while (list != NULL) {
        struct listener_setting *next = list->next;
        setting_free(list);
        list = next;
    }
}

/* Whether `name`, without any ".MECHANISM" suffix, equals `listener`. */
static bool is_named(const char *name, const char *listener)
{
    size_t n = strcspn(name, ".");
    return strlen(listener) == n && strncasecmp(name, listener, n) == 0;
}

static bool has_effect(const struct listener_setting *s,
                       const struct broker_config *c,
                       const struct config_listeners *all)
{
    char name[CONFIG_LISTENER_NAME_MAX];
    bool tls = strncmp(s->key->name, "ssl.", 4) == 0;
    bool sasl = strstr(s->key->name, "sasl.") != NULL;
    /* Always count these keys as used, so that --strict-config keeps accepting
     * them. Earlier releases ignored them. */
    bool for_peers = strncmp(s->key->name, "scram-", 6) == 0 ||
                     strncmp(s->key->name, "sasl.mechanism.", 15) == 0 ||
                     strncmp(s->key->name, "ssl.endpoint.", 13) == 0;
    bool heard = !(tls || sasl) || s->key->no_op || for_peers ||
                 is_named(s->name, CONFIG_PEER_LISTENER);
    for (int i = 0; config_controller_name(c, i, name); i++) {
        /* controller listeners are checked separately */
        heard = heard || is_named(s->name, name);
    }
    for (int i = 0; i < all->n; i++) {
        const struct config_listener *l = &all->listen[i];
        heard =
            heard || (is_named(s->name, l->name) && (tls ? l->tls : l->sasl));
    }
    return heard;
}

void listener_settings_unheard(const struct listener_setting *list,
                               const struct broker_config *c,
                               void (*each)(void *arg, const char *key),
                               void *arg)
{
    struct config_listeners all;
    char text[512];
    if (config_listeners_read(c, &all, text, sizeof text) != ERR_OK) {
        return; /* another check reports invalid listeners */
    }
    for (const struct listener_setting *s = list; s != NULL; s = s->next) {
        if (!has_effect(s, c, &all)) {
            snprintf(text, sizeof text, "%s%s.%s", prefix, s->name,
                     s->key->name);
            each(arg, text);
        }
    }
}

static void report_difference(const struct listener_setting *s,
                              void (*differs)(void *arg, const char *key,
                                              bool taken),
                              void *arg)
{
    char whole[3 * CONFIG_NAME_MAX];
    snprintf(whole, sizeof whole, "%s%s.%s", prefix, s->name, s->key->name);
    differs(arg, whole, false);
}

void listener_settings_differ(
    const struct listener_setting *a, const struct listener_setting *b,
    void (*differs)(void *arg, const char *key, bool taken), void *arg)
{
    for (const struct listener_setting *s = a; s != NULL; s = s->next) {
        const struct listener_setting *other =
            listener_setting_find(b, s->name, s->key);
        if (other == NULL || strcmp(other->value, s->value) != 0) {
            report_difference(s, differs, arg);
        }
    }
    for (const struct listener_setting *s = b; s != NULL; s = s->next) {
        if (listener_setting_find(a, s->name, s->key) == NULL) {
            report_difference(s, differs, arg);
        }
    }
}
