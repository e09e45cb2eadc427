#include "tools/server/restart_check.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "auth/certificates.h"
#include "auth/kerberos/kerberos.h"
#include "auth/oauth/jwks.h"
#include "auth/settings/security.h"
#include "base/limits.h"
#include "base/tls/tls_expiry.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "metadata/member/identity.h"
#include "tools/server/config_load.h"
#include "tools/server/tier_store.h"

/* Each step returns false after it has written the problem. */
struct attempt {
    struct restart_check *check;
    struct env *env;
    const struct broker_config *config; /* that a start would use */
};

static bool fail(const struct attempt *a, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
static bool fail(const struct attempt *a, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(a->check->problem, sizeof a->check->problem, format, args);
    va_end(args);
    return false;
}

static bool differ(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a != b : strcmp(a, b) != 0;
}

/* Reads the disk only if node.id or the first directory has changed. */
static bool check_identity(const struct attempt *a)
{
    char path[LIMIT_PATH] = "", before[LIMIT_PATH] = "", why[1024];
    struct identity identity;
    node_id node = (node_id)broker_config_int(a->config, "node.id");
    (void)config_log_dir(a->config, 0, path);
    (void)config_log_dir(a->check->running, 0, before);
    if (node == broker_config_int(a->check->running, "node.id") &&
        !differ(path, before)) {
        return true;
    }
    enum err e = identity_look(a->env, path, node, &identity, why, sizeof why);
    if (e == ERR_NOT_FOUND || (e == ERR_OK && !uuid_is_zero(&identity.first))) {
        return fail(a,
                    "log.dirs now begins with %.400s, but the broker's "
                    "metadata is in %.400s.",
                    path, before);
    }
    return e == ERR_OK || fail(a, "%s", why);
}

/* ---- TLS between brokers ------------------------------------------------- */
static bool check_peer_protocol(const struct attempt *a)
{
    enum config_peer_tls before = config_peer_tls(a->check->running);
    enum config_peer_tls after = config_peer_tls(a->config);
    return !a->check->has_peers || before == after ||
           before == PEER_TLS_ACCEPT || after == PEER_TLS_ACCEPT ||
           fail(a,
                "TLS between brokers is now %s, unlike on the running broker. "
                "Restart every broker with peer.tls=accept first.",
                after == PEER_TLS_OFF ? "off" : "required");
}

/* False if the configuration leaves the host to the machine's name. */
static bool peer_host(const struct broker_config *config,
                      char host[LIMIT_ADDRESS])
{
    struct config_listeners l;
    char why[512]; /* ignored: the configuration was validated */
    int32_t port;
    return config_listeners_read(config, &l, why, sizeof why) == ERR_OK &&
           config_address_split(l.peer_advertised, host, LIMIT_ADDRESS,
                                &port) &&
           host[0] != '\0';
}

static bool check_peer_context(const struct attempt *a,
                               const struct tls_context *context)
{
    struct restart_check *c = a->check;
    char host[LIMIT_ADDRESS] = "";
    if (!peer_host(a->config, host)) {
        (void)peer_host(c->running, host);
    }
    const char *rejection = tls_self_rejection(context, host, c->now_ms);
    c->trusts_itself |= rejection == NULL;
    /* With peer.tls=accept, brokers fall back to plaintext. */
    if (rejection == NULL || !c->has_peers ||
        config_peer_tls(a->config) != PEER_TLS_REQUIRED) {
        return true;
    }
    struct tls_expiry expiry = tls_peer_expiry(context);
    if (expiry.ms <= c->now_ms) {
        return fail(a,
                    "The %scertificate of the peer listener has expired, so "
                    "brokers cannot open new connections to each other. "
                    "Replace it; no restart is needed.",
                    expiry.is_authority ? "CA " : "");
    }
    return !c->trusts_itself ||
           fail(a,
                "The truststore of the peer listener rejects that listener's "
                "certificate for %s: %s.",
                host, rejection);
}

static bool stores_differ(const struct config_store *a,
                          const struct config_store *b)
{
    return differ(a->location, b->location) || differ(a->text, b->text);
}

static bool has_dynamic_peer_stores(const struct restart_check *c)
{
    struct config_tls own, dynamic;
    if (c->dynamic == NULL || config_peer_tls(c->dynamic) == PEER_TLS_OFF) {
        return false;
    }
    config_peer_tls_read(c->running, &own);
    config_peer_tls_read(c->dynamic, &dynamic);
    return stores_differ(&own.keys, &dynamic.keys) ||
           stores_differ(&own.trust, &dynamic.trust);
}

/* A start loads the stores of the file, and then switches to those of the
 * dynamic configuration if they load. */
static bool check_certificates(const struct attempt *a)
{
    char why[1024];
    struct certificates *all = certificates_new(a->config);
    bool ok = certificates_load(all, a->env, why, sizeof why) == ERR_OK ||
              fail(a, "%s", why);
    struct tls_context *peer =
        ok ? certificates_take(all, CONFIG_PEER_LISTENER) : NULL;
    certificates_free(all);
    if (peer != NULL && has_dynamic_peer_stores(a->check)) {
        all = certificates_new(a->check->dynamic);
        if (certificates_load(all, a->env, why, sizeof why) == ERR_OK) {
            tls_context_free(peer);
            peer = certificates_take(all, CONFIG_PEER_LISTENER);
        }
        certificates_free(all);
    }
    ok = ok && (peer == NULL || check_peer_context(a, peer));
    tls_context_free(peer);
    return ok;
}

/* ---- other credentials --------------------------------------------------- */
static bool check_logins(const struct attempt *a)
{
    char why[1024];
    struct jwks *keys = jwks_new(a->config);
    struct kerberos *kerberos = kerberos_new(a->config);
    bool ok = jwks_load(keys, a->env, why, sizeof why) == ERR_OK &&
              kerberos_load(kerberos, why, sizeof why) == ERR_OK;
    jwks_free(keys);
    kerberos_free(kerberos);
    return ok || fail(a, "%s", why);
}

static bool tier_settings_changed(const struct attempt *a)
{
    const struct config_key *keys;
    for (int i = config_keys(CONFIG_BROKER, &keys) - 1; i >= 0; i--) {
        if (strncmp(keys[i].name, "tier.", strlen("tier.")) == 0 &&
            differ(broker_config_get(a->config, keys[i].name),
                   broker_config_get(a->check->running, keys[i].name))) {
            return true;
        }
    }
    return false;
}

/* Opening a store reads no file, so unchanged settings still work. */
static bool check_store(const struct attempt *a)
{
    char why[OBJECT_MESSAGE_MAX];
    struct object_store *store = NULL;
    bool ok = !tier_settings_changed(a) ||
              tier_store_open(a->config, &store, why, sizeof why);
    object_store_close(store);
    return ok || fail(a, "Cannot use tier.url. %s", why);
}

void restart_check_run(struct restart_check *check, struct env *env)
{
    struct config_loaded loaded = {0};
    struct attempt a = {check, env, check->running};
    check->problem[0] = '\0';
    if (check->cli != NULL) {
        config_load(check->cli, true, &loaded);
        a.config = loaded.config;
    }
    if (a.config == NULL) {
        fail(&a, "%s", loaded.refusal);
    } else if (check_identity(&a) && check_peer_protocol(&a) &&
               check_certificates(&a) && check_logins(&a)) {
        check_store(&a);
    }
    config_loaded_free(&loaded);
}
