/* A worker thread polls a JWKS file every second, as auth/certificates.c does,
 * and parses it when its contents change. A provider's key set is fetched at
 * startup, at each refresh interval (about an hour), and when a token names an
 * unknown key.
 *
 * If a file is missing or invalid, the previous keys stay in use. The file may
 * be partly written, so the error is logged only if the next poll sees it too.
 * If a provider is unreachable at startup, the broker runs but is not ready,
 * logs the error, and retries every second.
 *
 * The console's key set has no listener, and readiness does not depend on it.
 * Its URL comes from the provider's discovery document. */
#include "auth/oauth/jwks.h"

#include <stdio.h>
#include <string.h>

#include "auth/limits.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "auth/settings/jaas.h"
#include "config/listeners.h"
#include "auth/settings/security.h"
#include "auth/oauth/https_get.h"
#include "auth/oauth/oidc_provider.h"

#define LOOK_MS 1000
/* The longest that startup waits for an identity provider's keys before opening
 * the listeners. */
#define AWAIT_MS 2000
#define CONSOLE_TRUST "console.oidc.ssl.truststore.location"

struct jwks;
struct set {
    struct jwks *all;
    char listener[CONFIG_LISTENER_NAME_MAX];
    const char *url;
    const char *file; /* the path of a file: URL; NULL for HTTP(S) */
    struct https_get get;
    struct tls_context *context; /* verifies the provider's certificate */
    const char *jaas;
    struct oidc_provider *console; /* NULL for a listener's keys */
    bool getting;
    bool tried; /* the first fetch has ended, with or without keys */
    bool has_keys;
    uint64_t refresh_ms, asked_ms; /* asked_ms is 0 before the first fetch */
    void *came; /* a fetched document that awaits parsing, or NULL */
    size_t n_came;
    struct jws_slot *slot;
    uint32_t crc;      /* CRC of the document that the current keys came from */
    uint32_t failed;   /* consecutive failed attempts to load the keys */
    bool unreached;    /* the last fetch from the provider failed */
    bool undiscovered; /* the last discovery failed */
    /* State of the poll in progress. */
    void *data; /* the document to parse */
    size_t size;
    bool looked; /* there was a file or document to parse */
    struct jws_keys *fresh;
    uint32_t fresh_crc;
    enum err status;
    char why[768];
};

struct jwks {
    const struct broker_config *config;
    struct oidc_provider *console; /* NULL: none */
    struct env *env;               /* NULL until polling starts */
    int n_getting;
    struct env_timer timer;
    struct env_work work;
    bool under_way, stopped;
    void (*closed)(void *arg);
    void *closed_arg;
    struct env_deferred finish;
    /* the callback of jwks_await; NULL: no caller waits */
    void (*tried)(void *arg);
    void *tried_arg;
    struct env_timer await_timer;
    int n;
    struct set list[CONFIG_LISTENERS_MAX + 1];
};

static void add_console(struct jwks *all)
{
    struct oidc_settings settings;
    if (!oidc_settings_read(all->config, &settings)) {
        return;
    }
    struct set *set = &all->list[all->n++];
    snprintf(set->listener, sizeof set->listener, "http.listener");
    set->all = all;
    set->url = settings.issuer;
    set->refresh_ms = (uint64_t)settings.refresh_ms;
    set->slot = jws_slot_new();
    set->tried = true;
    set->console = all->console = mem_zalloc(sizeof *all->console);
    all->console->settings = settings;
    all->console->keys = set->slot;
}

struct jwks *jwks_new(const struct broker_config *config)
{
    struct jwks *all = mem_zalloc(sizeof *all);
    struct config_listeners l;
    char why[512]; /* ignored: the startup checks report any error */
    all->config = config;
    if (config_listeners_read(config, &l, why, sizeof why) != ERR_OK) {
        return all;
    }
    for (int i = 0; i < l.n; i++) {
        struct config_sasl sasl;
        struct config_tokens tokens;
        config_sasl_read(config, l.listen[i].name, &sasl);
        config_tokens_read(config, l.listen[i].name, &tokens);
        if (l.listen[i].sasl && config_sasl_enables(&sasl, "OAUTHBEARER")) {
            struct set *set = &all->list[all->n++];
            snprintf(set->listener, sizeof set->listener, "%s",
                     l.listen[i].name);
            set->all = all;
            set->url = tokens.keys_url;
            set->file = config_url_file(set->url);
            set->jaas = tokens.jaas;
            set->refresh_ms = (uint64_t)tokens.refresh_ms;
            set->slot = jws_slot_new();
        }
    }
    add_console(all);
    return all;
}

void jwks_free(struct jwks *all)
{
    for (int i = 0; i < all->n; i++) {
        jws_keys_free(all->list[i].fresh);
        jws_slot_free(all->list[i].slot);
        tls_context_free(all->list[i].context);
        mem_free(all->list[i].came);
    }
    mem_free(all->console);
    mem_free(all);
}

struct oidc_provider *jwks_console_provider(const struct jwks *all)
{
    return all->console;
}

struct jws_slot *jwks_of(const struct jwks *all, const char *listener)
{
    for (int i = 0; i < all->n; i++) {
        if (strcmp(all->list[i].listener, listener) == 0) {
            return all->list[i].slot;
        }
    }
    return NULL;
}

bool jwks_trust_at(const struct jwks *all, int i, struct jwks_trust *out)
{
    if (i >= all->n) {
        return false;
    }
    const struct set *set = &all->list[i];
    *out =
        set->console != NULL
            ? (struct jwks_trust){NULL, CONSOLE_TRUST, set->context}
            : (struct jwks_trust){set->listener, "oauthbearer.sasl.jaas.config",
                                  set->context};
    return true;
}

/* ---- reading key sets (may run on a worker thread) ----------------------- */
/* Parses the document into set->fresh, unless it is unchanged. */
static void set_parse(struct set *set, const void *data, size_t size)
{
    char problem[200];
    set->fresh_crc = crc32c(0, data, size);
    if (set->fresh_crc != set->crc) {
        set->fresh = jws_keys_read(data, size, problem, sizeof problem);
        if (set->fresh == NULL) {
            set->status = ERR_INVALID;
            snprintf(set->why, sizeof set->why,
                     "Cannot load OAuth keys from %.300s: %s.", set->url,
                     problem);
        }
    }
}

static void set_read(struct env *env, struct set *set)
{
    void *data = set->data;
    size_t size = set->size;
    set->data = NULL;
    set->looked = set->file != NULL || data != NULL;
    if (set->file != NULL) {
        set->status =
            env_file_read_whole(env, set->file, LIMIT_JWS_SET, &data, &size);
        if (set->status != ERR_OK) {
            snprintf(set->why, sizeof set->why,
                     "The file %.300s cannot be read: %s.", set->file,
                     err_text(set->status));
            return;
        }
    }
    if (data != NULL) {
        set->status = ERR_OK;
        set_parse(set, data, size);
    }
    mem_free(data);
}

/* ---- the provider's truststore ------------------------------------------- */
struct truststore {
    char path[LIMIT_PATH], password[1024]; /* "": not set */
};

static void take_option(void *arg, const char *name, const char *value)
{
    struct truststore *store = arg;
    if (strcmp(name, "ssl.truststore.location") == 0) {
        snprintf(store->path, sizeof store->path, "%s", value);
    } else if (strcmp(name, "ssl.truststore.password") == 0) {
        snprintf(store->password, sizeof store->password, "%s", value);
    }
}

/* Loads the truststore that `jaas` names, or else the system's. */
static enum err trust_read(struct env *env, const char *jaas,
                           struct tls_context **out, char *why, size_t why_size)
{
    struct truststore store = {0};
    char module[256];
    if (jaas != NULL) {
        (void)jaas_read(jaas, module, sizeof module, take_option, &store);
    }
    const struct https_trust trust = {
        .path = store.path,
        .password = store.password,
        .server = "the JWKS endpoint",
        .setting = "ssl.truststore.location in oauthbearer.sasl.jaas.config"};
    return https_trust_read(env, &trust, out, why, why_size);
}

enum err jwks_truststore_check(struct env *env, const char *jaas, char *why,
                               size_t why_size)
{
    struct tls_context *context = NULL;
    enum err e = trust_read(env, jaas, &context, why, why_size);
    tls_context_free(context);
    return e;
}

/* Publishes the new keys to all threads. */
static void set_publish(struct set *set)
{
    jws_slot_put(set->slot, set->fresh);
    jws_keys_free(set->fresh);
    set->fresh = NULL;
    set->crc = set->fresh_crc;
    set->tried = set->has_keys = true;
}

static enum err console_trust_read(struct set *set, struct env *env, char *why,
                                   size_t why_size)
{
    const struct oidc_settings *s = &set->console->settings;
    const struct https_trust trust = {.path = s->truststore,
                                      .password = s->truststore_password,
                                      .server = "the identity provider",
                                      .setting = CONSOLE_TRUST};
    enum err e = https_trust_read(env, &trust, &set->context, why, why_size);
    set->console->context = set->context;
    return https_url_is_plain(s->issuer) && s->truststore[0] == '\0' ? ERR_OK
                                                                     : e;
}

enum err jwks_load(struct jwks *all, struct env *env, char *why,
                   size_t why_size)
{
    if (oidc_settings_check(all->config, why, why_size) != ERR_OK) {
        return ERR_INVALID;
    }
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        char address[LIMIT_ADDRESS], problem[600];
        const char *path;
        if (set->console != NULL) {
            if (console_trust_read(set, env, why, why_size) != ERR_OK) {
                return ERR_INVALID;
            }
            continue;
        }
        if (set->file == NULL &&
            !https_url_read(set->url, address, sizeof address, &path)) {
            snprintf(why, why_size,
                     "Listener %s: sasl.oauthbearer.jwks.endpoint.url must be "
                     "a file, http or https URL without credentials.",
                     set->listener);
            return ERR_INVALID;
        }
        if (set->file == NULL) {
            /* Ignore a truststore error for an http:// URL, which needs the
             * truststore only after a redirect to HTTPS. */
            if (trust_read(env, set->jaas, &set->context, problem,
                           sizeof problem) != ERR_OK &&
                !https_url_is_plain(set->url)) {
                snprintf(why, why_size, "Listener %s: %s", set->listener,
                         problem);
                return ERR_INVALID;
            }
            continue;
        }
        set_read(env, set);
        if (set->fresh == NULL) {
            snprintf(why, why_size, "Listener %s: %s", set->listener, set->why);
            return ERR_INVALID;
        }
        set_publish(set);
    }
    return ERR_OK;
}

/* ---- the first keys ------------------------------------------------------ */
static void notify(struct jwks *all)
{
    void (*tried)(void *arg) = all->tried;
    all->tried = NULL;
    if (tried != NULL) {
        tried(all->tried_arg);
    }
}

static void await_timed_out(struct env_timer *timer)
{
    notify(timer->arg);
}

static void notify_if_all_tried(struct jwks *all)
{
    for (int i = 0; i < all->n; i++) {
        if (!all->list[i].tried) {
            return;
        }
    }
    notify(all);
}

void jwks_await(struct jwks *all, void (*tried)(void *arg), void *arg)
{
    all->tried = tried;
    all->tried_arg = arg;
    if (all->n > 0 && !all->stopped) {
        env_timer_start(&all->await_timer, AWAIT_MS);
    }
    notify_if_all_tried(all);
}

bool jwks_is_missing(const struct jwks *all, char *why, size_t why_size)
{
    for (int i = 0; i < all->n; i++) {
        if (!all->list[i].has_keys && all->list[i].console == NULL) {
            snprintf(why, why_size,
                     "listener %s has no OAuth keys yet from "
                     "sasl.oauthbearer.jwks.endpoint.url",
                     all->list[i].listener);
            return true;
        }
    }
    return false;
}

/* ---- polling ------------------------------------------------------------- */
static void poll_run(struct env_work *work)
{
    struct jwks *all = work->arg;
    for (int i = 0; i < all->n; i++) {
        set_read(work->env, &all->list[i]);
    }
}

/* Finishes closing once no poll or fetch is in progress. */
static void continue_close(struct jwks *all);

static void poll_done(struct env_work *work)
{
    struct jwks *all = work->arg;
    all->under_way = false;
    if (all->stopped) {
        continue_close(all);
        return;
    }
    bool came = false; /* a document arrived during this poll */
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        came = came || set->came != NULL;
        if (set->looked) {
            set->tried = true;
            set->failed = set->status == ERR_OK ? 0 : set->failed + 1;
        }
        if (set->fresh != NULL) {
            log_info("net", "loaded new OAuth keys listener=%s keys=%d",
                     set->listener, jws_keys_count(set->fresh));
            set_publish(set);
        } else if (set->looked && set->failed == (set->file != NULL ? 2 : 1)) {
            /* Log the error only once. A file must fail twice first, because
             * the first poll may have seen it partly written. */
            log_error("net",
                      "cannot reload the OAuth keys, so any previous keys stay "
                      "in use: %s listener=%s",
                      set->why, set->listener);
        }
        if (set->looked) {
            jws_slot_load_ended(set->slot);
        }
    }
    env_timer_start(&all->timer, came ? 0 : LOOK_MS);
    notify_if_all_tried(all);
}

/* ---- fetching ------------------------------------------------------------ */
static void on_fetched(struct https_get *get, const void *data, size_t size,
                       const char *why)
{
    struct set *set = get->arg;
    struct jwks *all = set->all;
    set->getting = false;
    all->n_getting--;
    if (data == NULL) {
        jws_slot_load_ended(set->slot);
    }
    if (all->stopped) {
        continue_close(all);
    } else if (data != NULL) {
        set->came = mem_alloc(size + 1);
        memcpy(set->came, data, size);
        set->n_came = size;
        if (set->unreached) {
            /* The outage is over. Reset its state, so that the next failure is
             * logged. */
            set->failed = 0;
            set->unreached = false;
        }
        if (!all->under_way) {
            env_timer_start(&all->timer, 0);
        }
    } else if (!set->unreached) { /* Log only the first failure of an outage. */
        set->failed++;
        set->unreached = true;
        log_error("net",
                  "the OAuth keys cannot be fetched, so any previous keys stay "
                  "in use: %s url=%s listener=%s",
                  why, set->url, set->listener);
        set->tried = true;
        notify_if_all_tried(all);
    }
}

static void on_discovered(struct https_get *get, const void *data, size_t size,
                          const char *why)
{
    struct set *set = get->arg;
    struct jwks *all = set->all;
    if (!all->stopped &&
        oidc_provider_discovered(set->console, data, size, why)) {
        set->undiscovered = false;
        get->cb = on_fetched;
        https_get_begin(get, set->context, set->console->endpoints.keys,
                        LIMIT_JWS_SET);
        return;
    }
    set->getting = false;
    set->undiscovered = true;
    jws_slot_load_ended(set->slot);
    all->n_getting--;
    if (all->stopped) {
        continue_close(all);
    }
}

static void discover(struct set *set)
{
    struct arena arena = {0};
    set->get.cb = on_discovered;
    https_get_begin(&set->get, set->context,
                    oidc_discovery_url(&set->console->settings, &arena),
                    LIMIT_OIDC_DISCOVERY);
    arena_free(&arena);
}

static bool is_due(struct set *set, uint64_t now)
{
    uint64_t ago = now - set->asked_ms;
    if (set->file != NULL || set->getting || set->came != NULL) {
        return false;
    }
    return set->asked_ms == 0 || ago >= set->refresh_ms ||
           (!set->has_keys && ago >= LOOK_MS) ||
           (ago >= LIMIT_HTTPS_AGAIN_MS &&
            (set->failed > 0 || set->undiscovered ||
             jws_slot_missed(set->slot)));
}

static void fetch(struct jwks *all)
{
    uint64_t now = env_now_ms(all->env);
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        if (is_due(set, now)) {
            set->asked_ms = now == 0 ? 1 : now;
            set->getting = true;
            jws_slot_load_began(set->slot);
            all->n_getting++;
            set->get = (struct https_get){
                .cb = on_fetched, .arg = set, .env = all->env};
            if (set->console != NULL) {
                discover(set);
            } else {
                https_get_begin(&set->get, set->context, set->url,
                                LIMIT_JWS_SET);
            }
        }
    }
}

/* ---- lifecycle ----------------------------------------------------------- */
static void poll_begin(struct env_timer *timer)
{
    struct jwks *all = timer->arg;
    fetch(all);
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        set->data = set->came;
        set->size = set->n_came;
        set->came = NULL;
        if (set->file != NULL) {
            jws_slot_load_began(set->slot);
        }
    }
    all->under_way = true;
    all->work =
        (struct env_work){.run = poll_run, .done = poll_done, .arg = all};
    env_work_submit(all->env, ENV_POOL_IO, &all->work);
}

static void finish(struct env_deferred *d)
{
    struct jwks *all = d->arg;
    all->closed(all->closed_arg); /* may free `all` */
}

static void continue_close(struct jwks *all)
{
    if (all->under_way || all->n_getting > 0) {
        return;
    }
    env_defer(all->env, &all->finish);
}

void jwks_begin(struct jwks *all, struct env *env)
{
    all->env = env;
    all->finish = (struct env_deferred){.cb = finish, .arg = all};
    env_timer_init(env, &all->timer, poll_begin, all);
    env_timer_init(env, &all->await_timer, await_timed_out, all);
    if (all->n > 0) {
        env_timer_start(&all->timer, 0);
    }
}

void jwks_close(struct jwks *all, void (*closed)(void *arg), void *arg)
{
    all->stopped = true;
    all->closed = closed;
    all->closed_arg = arg;
    env_timer_stop(&all->timer);
    env_timer_stop(&all->await_timer);
    for (int i = 0; i < all->n; i++) {
        if (all->list[i].getting) {
            https_get_stop(&all->list[i].get);
        }
    }
    continue_close(all);
}
