#include "auth/kerberos/kerberos.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "auth/settings/security.h"

struct kerberos {
    const struct broker_config *config;
    struct config_listeners listeners;
    struct gss *services[CONFIG_LISTENERS_MAX]; /* per listener, or NULL */
    struct kerberos_names *names[CONFIG_LISTENERS_MAX];
    struct kerberos_listener of[CONFIG_LISTENERS_MAX];
};

struct kerberos *kerberos_new(const struct broker_config *config)
{
    struct kerberos *k = mem_zalloc(sizeof *k);
    char why[512]; /* ignored: config_security_check validated the settings */
    k->config = config;
    if (config_listeners_read(config, &k->listeners, why, sizeof why) !=
        ERR_OK) {
        k->listeners.n = 0;
    }
    for (int i = 0; i < k->listeners.n; i++) {
        const struct config_listener *l = &k->listeners.listen[i];
        struct config_sasl sasl;
        struct config_kerberos read;
        config_sasl_read(config, l->name, &sasl);
        if (l->sasl && config_sasl_enables(&sasl, "GSSAPI")) {
            config_kerberos_read(config, l->name, &read);
            k->names[i] = kerberos_names_new(read.rules, why, sizeof why);
            k->of[i].names = k->names[i];
        }
    }
    return k;
}

void kerberos_free(struct kerberos *k)
{
    if (k == NULL) {
        return;
    }
    for (int i = 0; i < k->listeners.n; i++) {
        gss_free(k->services[i]);
        kerberos_names_free(k->names[i]);
    }
    mem_free(k);
}

static enum err service_open(const struct broker_config *config,
                             const char *listener, const char *replays,
                             struct gss **out, char *why, size_t why_size)
{
    struct config_kerberos read;
    config_kerberos_read(config, listener, &read);
    struct gss_service service = {
        .keytab = read.keytab[0] == '\0' ? NULL : read.keytab,
        .principal = read.principal[0] == '\0' ? NULL : read.principal,
        .service = read.service,
        .replays = replays};
    return gss_service_new(&service, out, why, why_size);
}

enum err kerberos_keytab_check(const struct broker_config *config,
                               const char *listener, char *why, size_t why_size)
{
    struct gss *service = NULL;
    enum err e =
        service_open(config, listener, "none:", &service, why, why_size);
    gss_free(service);
    return e;
}

enum err kerberos_load(struct kerberos *k, char *why, size_t why_size)
{
    char dir[LIMIT_PATH], replays[LIMIT_PATH + 32], problem[600];
    for (int i = 0; i < k->listeners.n; i++) {
        const char *listener = k->listeners.listen[i].name;
        if (k->names[i] == NULL) {
            continue;
        }
        bool any = config_log_dir(k->config, 0, dir);
        ASSERT(any);
        snprintf(replays, sizeof replays, "file2:%s/kerberos.replays", dir);
        if (service_open(k->config, listener, replays, &k->services[i], problem,
                         sizeof problem) != ERR_OK) {
            snprintf(why, why_size,
                     "Listener %s enables GSSAPI (sasl.enabled.mechanisms): %s",
                     listener, problem);
            return ERR_INVALID;
        }
        k->of[i].service = k->services[i];
    }
    return ERR_OK;
}

const struct kerberos_listener *kerberos_of(const struct kerberos *k,
                                            const char *listener)
{
    for (int i = 0; i < k->listeners.n; i++) {
        if (strcmp(k->listeners.listen[i].name, listener) == 0) {
            return k->names[i] == NULL ? NULL : &k->of[i];
        }
    }
    return NULL;
}
