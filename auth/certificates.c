/* A worker thread polls the keystores and truststores, which is cheap, and
 * builds a new TLS context when their contents change. New connections then use
 * it. Modification times are not used, because they can stay the same when a
 * secret is remounted.
 *
 * If a file is missing or invalid, the previous context stays in use. The file
 * may be partly written, so the error is logged only if the next poll sees it
 * too. */
#include "auth/certificates.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "auth/limits.h"
#include "base/crc32c.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "auth/settings/security.h"

#define LOOK_MS 500
#define DAY_MS ((int64_t)86400000)
#define WARN_MS (30 * DAY_MS) /* warn this long before expiry */

/* The raw contents of one listener's keystore and truststore. */
struct read {
    void *keys, *trust;
    size_t n_keys, n_trust;
    uint32_t crc; /* CRC of `keys` and `trust` */
    enum err status;
    char why[768];
};

struct certificate {
    struct config_listener listener;
    struct config_tls tls;
    struct tls_context *context;
    uint32_t crc;         /* CRC of the stores that `context` was built from */
    uint32_t refused_crc; /* CRC of the stores that were last rejected */
    /* `refused`: the last poll rejected the stores. `told`: the rejection has
     * been logged. */
    bool refused, told;
    char refusal[768]; /* the reason that was logged */
    int64_t warned_ms; /* time of the last expiry warning */
    /* Results of the poll in progress. */
    struct tls_context *fresh;
    struct read read;
};

struct certificates {
    const struct broker_config *config;
    /* The configuration from certificates_override, which is used instead of
     * `config`; or NULL. */
    struct broker_config *override;
    /* If `switching` is set, the next poll of the certificate files makes this
     * configuration the `override`. */
    struct broker_config *next;
    bool switching;
    void (*tried)(void *arg); /* the callback of certificates_await */
    void *tried_arg;
    void (*changed)(void *arg); /* may be NULL */
    void *changed_arg;
    struct env *env; /* NULL until polling starts */
    struct env_timer timer;
    struct env_work work;
    bool under_way, again, stopped;
    /* A reload requested the current poll, so a rejected certificate is logged
     * at once. */
    bool asked;
    void (*closed)(void *arg);
    void *closed_arg;
    struct env_deferred finish;
    struct tls_slot *peers; /* the context for peer connections, or NULL */
    int n;
    /* The peer listener's entry, if any, is last. */
    struct certificate list[CONFIG_LISTENERS_MAX + 1];
};

/* ---- reading stores (may run on a worker thread) ------------------------- */
static void set_read_error(struct read *r, const char *path, enum err e)
{
    r->status = ERR_INVALID;
    snprintf(r->why, sizeof r->why, "The file %.400s cannot be read: %s.", path,
             err_text(e));
}

/* Reads a directory in the layout of a Kubernetes TLS Secret as one PEM text.
 * If the Secret changes between the two reads, the key does not match the
 * certificate, and the next poll tries again. Returns false if `directory` has
 * no certificate file. */
static bool read_key_directory(struct env *env, const char *directory,
                               struct read *r)
{
    char path[PATH_MAX];
    void *chain, *key;
    size_t n_chain, n_key;
    snprintf(path, sizeof path, "%s/tls.crt", directory);
    if (env_file_read_whole(env, path, LIMIT_TLS_STORE, &chain, &n_chain) !=
        ERR_OK) {
        return false;
    }
    snprintf(path, sizeof path, "%s/tls.key", directory);
    enum err e = env_file_read_whole(env, path, LIMIT_TLS_STORE, &key, &n_key);
    if (e == ERR_OK) {
        r->n_keys = n_chain + 1 + n_key;
        char *text = mem_zalloc(r->n_keys + 1);
        memcpy(text, chain, n_chain);
        text[n_chain] = '\n';
        memcpy(text + n_chain + 1, key, n_key);
        r->keys = text;
        r->crc = crc32c(r->crc, text, r->n_keys);
        mem_free(key);
    } else {
        set_read_error(r, path, e);
    }
    mem_free(chain);
    return true;
}

/* Reads a store from its file or its inline text. The caller frees *data. */
static void store_read(struct env *env, const struct config_store *s,
                       struct read *r, void **data, size_t *size)
{
    if (r->status == ERR_OK && s->location != NULL) {
        enum err e =
            env_file_read_whole(env, s->location, LIMIT_TLS_STORE, data, size);
        if (e != ERR_OK) {
            *data = NULL;
            set_read_error(r, s->location, e);
        }
    } else if (r->status == ERR_OK && s->text != NULL) {
        *size = strlen(s->text);
        *data = mem_strdup(s->text);
    }
    if (*data != NULL) {
        r->crc = crc32c(r->crc, *data, *size);
    }
}

static void read_stores(struct env *env, const struct config_tls *tls,
                        struct read *r)
{
    *r = (struct read){.status = ERR_OK};
    if (tls->keys.location == NULL ||
        !read_key_directory(env, tls->keys.location, r)) {
        store_read(env, &tls->keys, r, &r->keys, &r->n_keys);
    }
    store_read(env, &tls->trust, r, &r->trust, &r->n_trust);
}

static void read_free(struct read *r)
{
    mem_free(r->keys);
    mem_free(r->trust);
    r->keys = r->trust = NULL;
}

/* Any type but PEM and PKCS12 maps to TLS_ANY: JKS is Java's default type, and
 * Java accepts a PKCS12 file that is declared as JKS. */
static enum tls_format format_of(const struct config_store *s)
{
    return strcasecmp(s->type, "PEM") == 0      ? TLS_PEM
           : strcasecmp(s->type, "PKCS12") == 0 ? TLS_PKCS12
                                                : TLS_ANY;
}

static const char *name_of(const struct config_store *s, const char *key)
{
    return s->location != NULL ? s->location : key;
}

/* Returns the keystore password if set, else the key password. PEM files always
 * use the key password. */
static const char *password_of(const struct config_tls *tls)
{
    return tls->keys.password != NULL && strcasecmp(tls->keys.type, "PEM") != 0
               ? tls->keys.password
               : tls->key_password;
}

static struct tls_context *context_make(const struct config_tls *tls,
                                        struct read *r)
{
    struct tls_context *context = NULL;
    struct tls_options o = {
        .chain = {.name = name_of(&tls->keys, "ssl.keystore.certificate.chain"),
                  .format = format_of(&tls->keys),
                  .data = r->keys,
                  .size = r->n_keys,
                  .password = password_of(tls),
                  .key_password = tls->key_password},
        .trust = {.name = name_of(&tls->trust, "ssl.truststore.certificates"),
                  .format = format_of(&tls->trust),
                  .data = r->trust,
                  .size = r->n_trust,
                  .password = tls->trust.password},
        .client_auth =
            strcmp(tls->client_auth, "required") == 0    ? TLS_CLIENT_MUST
            : strcmp(tls->client_auth, "requested") == 0 ? TLS_CLIENT_REQUESTED
                                                         : TLS_CLIENT_NONE,
        .v1_2 = strstr(tls->protocols, "TLSv1.2") != NULL,
        .v1_3 = strstr(tls->protocols, "TLSv1.3") != NULL,
        .server_certificates = tls->server_certificates,
        .any_host = tls->any_host,
        .ciphers = tls->ciphers};
    if (tls->keys.location == NULL) {
        o.chain.format = TLS_PEM;
        o.key = (struct tls_store){.name = "ssl.keystore.key",
                                   .format = TLS_PEM,
                                   .data = tls->keys.key,
                                   .size = strlen(tls->keys.key),
                                   .password = tls->key_password};
    }
    if (tls->trust.location == NULL) {
        o.trust.format = TLS_PEM;
    }
    r->status = tls_context_new(&o, &context, r->why, sizeof r->why);
    return r->status == ERR_OK ? context : NULL;
}

/* ---- startup ------------------------------------------------------------- */
static void add_client_listeners(struct certificates *all)
{
    struct config_listeners l;
    char why[512]; /* ignored: the startup checks report any error */
    if (config_listeners_read(all->config, &l, why, sizeof why) != ERR_OK) {
        return;
    }
    for (int i = 0; i < l.n; i++) {
        if (l.listen[i].tls) {
            struct certificate *c = &all->list[all->n++];
            c->listener = l.listen[i];
            config_tls_read(all->config, &c->listener, &c->tls);
        }
    }
}

static void add_peer_listener(struct certificates *all)
{
    if (config_peer_tls(all->config) == PEER_TLS_OFF) {
        return;
    }
    struct certificate *c = &all->list[all->n++];
    snprintf(c->listener.name, sizeof c->listener.name, CONFIG_PEER_LISTENER);
    config_peer_tls_read(all->config, &c->tls);
    all->peers = tls_slot_new();
}

struct certificates *certificates_new(const struct broker_config *config)
{
    struct certificates *all = mem_zalloc(sizeof *all);
    all->config = config;
    add_client_listeners(all);
    add_peer_listener(all);
    return all;
}

void certificates_free(struct certificates *all)
{
    for (int i = 0; i < all->n; i++) {
        tls_context_free(all->list[i].context);
        tls_context_free(all->list[i].fresh);
        read_free(&all->list[i].read);
    }
    if (all->peers != NULL) {
        tls_slot_free(all->peers);
    }
    broker_config_free(all->override);
    broker_config_free(all->next);
    mem_free(all);
}

static void publish_peer_context(const struct certificates *all)
{
    if (all->peers != NULL) {
        tls_slot_put(all->peers, all->list[all->n - 1].context);
    }
}

enum err certificates_load(struct certificates *all, struct env *env, char *why,
                           size_t why_size)
{
    for (int i = 0; i < all->n; i++) {
        struct certificate *c = &all->list[i];
        struct read r;
        read_stores(env, &c->tls, &r);
        if (r.status == ERR_OK) {
            c->context = context_make(&c->tls, &r);
        }
        read_free(&r);
        c->crc = r.crc;
        if (r.status != ERR_OK) {
            snprintf(why, why_size, "Listener %s: %s", c->listener.name, r.why);
            return ERR_INVALID;
        }
    }
    publish_peer_context(all);
    return ERR_OK;
}

/* ---- expiry -------------------------------------------------------------- */
/* Logs that the certificate has expired or soon will, at most once a day. */
static void warn_of_expiry(struct certificate *c, int64_t now_ms)
{
    int64_t left = tls_context_expires_ms(c->context) - now_ms;
    if (left >= WARN_MS || (c->warned_ms != 0 && now_ms >= c->warned_ms &&
                            now_ms - c->warned_ms < DAY_MS)) {
        return;
    }
    c->warned_ms = now_ms;
    if (left <= 0) {
        log_error("net",
                  "the listener's certificate has expired, and clients will "
                  "reject it: replace it listener=%s subject=\"%s\"",
                  c->listener.name, tls_context_subject(c->context));
    } else {
        log_warn("net",
                 "the listener's certificate expires soon: replace it "
                 "listener=%s subject=\"%s\" days_left=%" PRId64,
                 c->listener.name, tls_context_subject(c->context),
                 left / DAY_MS);
    }
}

/* ---- reloading ----------------------------------------------------------- */
static void poll_run(struct env_work *work)
{
    struct certificates *all = work->arg;
    for (int i = 0; i < all->n; i++) {
        struct certificate *c = &all->list[i];
        read_stores(work->env, &c->tls, &c->read);
        if (c->read.status == ERR_OK && c->read.crc != c->crc) {
            c->fresh = context_make(&c->tls, &c->read);
        }
        read_free(&c->read);
    }
}

/* Rejects a new certificate that has expired or is not valid yet. */
static void check_validity_period(struct certificate *c, int64_t now_ms)
{
    bool early = tls_context_begins_ms(c->fresh) > now_ms;
    if (early || tls_context_expires_ms(c->fresh) <= now_ms) {
        c->read.status = ERR_INVALID;
        snprintf(c->read.why, sizeof c->read.why,
                 "The certificate in %.400s %s.",
                 name_of(&c->tls.keys, "ssl.keystore.certificate.chain"),
                 early ? "is not valid yet" : "has expired");
        tls_context_free(c->fresh);
        c->fresh = NULL;
    }
}

static void install_context(struct certificate *c)
{
    tls_context_free(c->context);
    c->context = c->fresh;
    c->fresh = NULL;
    c->crc = c->read.crc;
    c->warned_ms = 0;
    log_info("net",
             "loaded a new certificate listener=%s subject=\"%s\" "
             "expires_ms=%" PRId64,
             c->listener.name, tls_context_subject(c->context),
             tls_context_expires_ms(c->context));
}

static void report_rejection(struct certificate *c, bool asked)
{
    bool again = c->refused && c->refused_crc == c->read.crc;
    c->told = again && c->told;
    c->refused = true;
    c->refused_crc = c->read.crc;
    if ((again || asked) && !c->told) {
        c->told = true;
        memcpy(c->refusal, c->read.why, sizeof c->refusal);
        log_error("net",
                  "cannot reload the certificate, so the previous one stays in "
                  "use: %s listener=%s",
                  c->read.why, c->listener.name);
    }
}

static void poll_begin(struct certificates *all);

static void poll_done(struct env_work *work)
{
    struct certificates *all = work->arg;
    int64_t now_ms = env_machine_ms(all->env);
    all->under_way = false;
    if (all->stopped) {
        env_defer(all->env, &all->finish);
        return;
    }
    bool changed = false;
    for (int i = 0; i < all->n; i++) {
        struct certificate *c = &all->list[i];
        bool was_rejected = c->refused && c->told;
        if (c->fresh != NULL) {
            check_validity_period(c, now_ms);
        }
        if (c->fresh != NULL) {
            install_context(c);
            changed = true;
        }
        if (c->read.status != ERR_OK) {
            report_rejection(c, all->asked);
        } else {
            c->refused = false;
        }
        changed |= was_rejected != (c->refused && c->told);
        warn_of_expiry(c, now_ms);
    }
    publish_peer_context(all);
    if (changed && all->changed != NULL) {
        all->changed(all->changed_arg);
    }
    all->asked = all->again;
    if (all->again) {
        poll_begin(all);
    } else {
        env_timer_start(&all->timer, LOOK_MS);
        certificates_await(all, all->tried, all->tried_arg);
    }
}

/* Applies the settings passed to certificates_override. Called between polls,
 * when no worker reads the settings. */
static void switch_settings(struct certificates *all)
{
    const struct broker_config *config =
        all->next != NULL ? all->next : all->config;
    for (int i = 0; i < all->n; i++) {
        struct certificate *c = &all->list[i];
        if (all->peers != NULL && i == all->n - 1) {
            config_peer_tls_read(config, &c->tls);
        } else {
            config_tls_read(config, &c->listener, &c->tls);
        }
    }
    broker_config_free(all->override);
    all->override = all->next;
    all->next = NULL;
    all->switching = false;
}

static void poll_begin(struct certificates *all)
{
    if (all->switching) {
        switch_settings(all);
    }
    all->again = false;
    all->under_way = true;
    all->work =
        (struct env_work){.run = poll_run, .done = poll_done, .arg = all};
    env_work_submit(all->env, ENV_POOL_IO, &all->work);
}

static void on_timer(struct env_timer *timer)
{
    poll_begin(timer->arg);
}

static void finish(struct env_deferred *d)
{
    struct certificates *all = d->arg;
    all->closed(all->closed_arg); /* may free `all` */
}

void certificates_on_change(struct certificates *all,
                            void (*changed)(void *arg), void *arg)
{
    all->changed = changed;
    all->changed_arg = arg;
}

void certificates_begin(struct certificates *all, struct env *env)
{
    all->env = env;
    all->finish = (struct env_deferred){.cb = finish, .arg = all};
    env_timer_init(env, &all->timer, on_timer, all);
    if (all->n > 0) {
        env_timer_start(&all->timer, 0);
    }
}

void certificates_close(struct certificates *all, void (*closed)(void *arg),
                        void *arg)
{
    all->stopped = true;
    all->closed = closed;
    all->closed_arg = arg;
    env_timer_stop(&all->timer);
    if (!all->under_way) {
        env_defer(all->env, &all->finish);
    }
}

void certificates_reload(struct certificates *all)
{
    if (all->env == NULL || all->stopped || all->n == 0) {
        return;
    }
    if (all->under_way) {
        /* Poll again: the running poll may have read the old files. */
        all->again = true;
        return;
    }
    env_timer_stop(&all->timer);
    all->asked = true;
    poll_begin(all);
}

void certificates_override(struct certificates *all,
                           struct broker_config *config)
{
    if (config != NULL || all->override != NULL || all->switching) {
        broker_config_free(all->next);
        all->next = config;
        all->switching = true;
        certificates_reload(all);
    }
}

void certificates_await(struct certificates *all, void (*tried)(void *arg),
                        void *arg)
{
    bool waits = all->under_way && (all->switching || all->override != NULL);
    all->tried = waits ? tried : NULL;
    all->tried_arg = arg;
    if (!waits && tried != NULL) {
        tried(arg);
    }
}

/* ---- accessors ----------------------------------------------------------- */
struct tls_context *certificates_take(const struct certificates *all,
                                      const char *listener)
{
    for (int i = 0; i < all->n; i++) {
        if (strcmp(all->list[i].listener.name, listener) == 0) {
            return tls_context_ref(all->list[i].context);
        }
    }
    return NULL;
}

struct tls_slot *certificates_of_peers(const struct certificates *all)
{
    return all->peers;
}

struct certificate_stats certificates_number(const struct certificates *all,
                                             int i)
{
    if (i >= all->n || all->list[i].context == NULL) {
        return (struct certificate_stats){0};
    }
    const struct certificate *c = &all->list[i];
    return (struct certificate_stats){c->listener.name,
                                      tls_context_expires_ms(c->context),
                                      c->refused && c->told ? c->refusal : ""};
}
