/* Happy path: a worker reads the file every second, as those of certificates
 * (auth/certificates.c), and makes a set of it where its bytes are others than
 * before. From a provider the set is fetched at the start, then every hour or
 * so, and when a token names a key that is not in it. Failure modes: a file is
 * gone, or makes no sense, perhaps since it is just being written: told when it
 * is still so at the next look, and the keys stay. A provider is not there: the
 * broker runs but is not ready, tries again every second, and logs it. */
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

#define LOOK_MS 1000
/* The longest that a silent provider keeps all listeners closed. */
#define AWAIT_MS 2000

struct jwks;
struct set {
    struct jwks *all;
    char listener[CONFIG_LISTENER_NAME_MAX];
    const char *url;
    const char *file; /* that it names; NULL: */
    struct https_get get;
    struct tls_context *context; /* by which who has it is believed */
    const char *jaas;
    bool getting;
    bool tried; /* the first fetch has ended, with or without keys */
    bool has_keys;
    uint64_t refresh_ms, asked_ms; /* 0: not yet */
    void *came; /* that was fetched and is to be looked at, or NULL */
    size_t n_came;
    struct jws_slot *slot;
    uint32_t crc;    /* of what the keys were made from */
    uint32_t failed; /* looks in a row without a set */
    bool unreached;  /* the last of them: its provider did not answer */
    /* of a look that is under way */
    void *data; /* as `came` */
    size_t size;
    bool looked; /* there was something to look at */
    struct jws_keys *fresh;
    uint32_t fresh_crc;
    enum err status;
    char why[768];
};

struct jwks {
    struct env *env;     /* NULL: not looked after */
    struct env_tls *tls; /* NULL: no set is fetched */
    bool tls_closing;
    int n_getting;
    struct env_timer timer;
    struct env_work work;
    bool under_way, stopped;
    void (*closed)(void *arg);
    void *closed_arg;
    struct env_deferred finish;
    void (*tried)(void *arg); /* of jwks_await; NULL: no caller waits */
    void *tried_arg;
    struct env_timer await_timer;
    int n;
    struct set list[CONFIG_LISTENERS_MAX];
};

struct jwks *jwks_new(const struct broker_config *config)
{
    struct jwks *all = mem_zalloc(sizeof *all);
    struct config_listeners l;
    char why[512]; /* told by who starts the broker */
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
    if (all->tls != NULL) {
        env_tls_free(all->tls);
    }
    mem_free(all);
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

/* ---- reading, also on a worker ------------------------------------------- */
/* Makes set->fresh of these bytes, unless they are those of before. */
static void set_make(struct set *set, const void *data, size_t size)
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
        set_make(set, data, size);
    }
    mem_free(data);
}

/* ---- whom a set is fetched from ------------------------------------------ */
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

/* Believes the file that the configuration names, or the system's own. */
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

/* The keys count from now on. */
static void set_take(struct set *set)
{
    jws_slot_put(set->slot, set->fresh);
    jws_keys_free(set->fresh);
    set->fresh = NULL;
    set->crc = set->fresh_crc;
    set->tried = set->has_keys = true;
}

enum err jwks_load(struct jwks *all, struct env *env, char *why,
                   size_t why_size)
{
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        char address[LIMIT_ADDRESS], problem[600];
        const char *path;
        if (set->file == NULL &&
            !https_url_read(set->url, address, sizeof address, &path)) {
            snprintf(why, why_size,
                     "Listener %s: %.300s in "
                     "sasl.oauthbearer.jwks.endpoint.url is not a valid URL.",
                     set->listener, set->url);
            return ERR_INVALID;
        }
        if (set->file == NULL) {
            /* http:// needs a truststore only if it redirects to HTTPS */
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
        set_take(set);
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
        if (!all->list[i].has_keys) {
            snprintf(why, why_size,
                     "listener %s has no OAuth keys yet from "
                     "sasl.oauthbearer.jwks.endpoint.url",
                     all->list[i].listener);
            return true;
        }
    }
    return false;
}

/* ---- looking after them -------------------------------------------------- */
static void look_run(struct env_work *work)
{
    struct jwks *all = work->arg;
    for (int i = 0; i < all->n; i++) {
        set_read(work->env, &all->list[i]);
    }
}

/* Closed once nothing is under way. */
static void close_on(struct jwks *all);

static void look_done(struct env_work *work)
{
    struct jwks *all = work->arg;
    all->under_way = false;
    if (all->stopped) {
        close_on(all);
        return;
    }
    bool came = false; /* during this look */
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
            set_take(set);
        } else if (set->looked && set->failed == (set->file != NULL ? 2 : 1)) {
            /* once; a file may have been half written at the first look */
            log_error("net",
                      "cannot reload the OAuth keys, so any previous keys stay "
                      "in use: %s listener=%s",
                      set->why, set->listener);
        }
    }
    env_timer_start(&all->timer, came ? 0 : LOOK_MS);
    notify_if_all_tried(all);
}

/* ---- fetching ------------------------------------------------------------ */
static void on_got(struct https_get *get, const void *data, size_t size,
                   const char *why)
{
    struct set *set = get->arg;
    struct jwks *all = set->all;
    set->getting = false;
    all->n_getting--;
    if (all->stopped) {
        close_on(all);
    } else if (data != NULL) {
        set->came = mem_alloc(size + 1);
        memcpy(set->came, data, size);
        set->n_came = size;
        if (set->unreached) { /* what is wrong from now on is news */
            set->failed = 0;
            set->unreached = false;
        }
        if (!all->under_way) {
            env_timer_start(&all->timer, 0);
        }
    } else if (!set->unreached) { /* told once, until it answers again */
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

static bool is_due(struct set *set, uint64_t now)
{
    uint64_t ago = now - set->asked_ms;
    if (set->file != NULL || set->getting || set->came != NULL) {
        return false;
    }
    return set->asked_ms == 0 || ago >= set->refresh_ms ||
           (!set->has_keys && ago >= LOOK_MS) ||
           (ago >= LIMIT_HTTPS_AGAIN_MS &&
            (set->failed > 0 || jws_slot_missed(set->slot)));
}

static void fetch(struct jwks *all)
{
    uint64_t now = env_now_ms(all->env);
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        if (is_due(set, now)) {
            set->asked_ms = now == 0 ? 1 : now;
            set->getting = true;
            all->n_getting++;
            set->get =
                (struct https_get){.cb = on_got, .arg = set, .env = all->env};
            https_get_begin(&set->get, all->tls, set->context, set->url,
                            LIMIT_JWS_SET);
        }
    }
}

/* ---- the whole ----------------------------------------------------------- */
static void look_begin(struct env_timer *timer)
{
    struct jwks *all = timer->arg;
    fetch(all);
    for (int i = 0; i < all->n; i++) {
        struct set *set = &all->list[i];
        set->data = set->came;
        set->size = set->n_came;
        set->came = NULL;
    }
    all->under_way = true;
    all->work =
        (struct env_work){.run = look_run, .done = look_done, .arg = all};
    env_work_submit(all->env, ENV_POOL_IO, &all->work);
}

static void finish(struct env_deferred *d)
{
    struct jwks *all = d->arg;
    all->closed(all->closed_arg); /* may free `all` */
}

static void tls_closed(void *arg)
{
    struct jwks *all = arg;
    env_defer(all->env, &all->finish);
}

static void close_on(struct jwks *all)
{
    if (all->under_way || all->n_getting > 0) {
        return;
    }
    if (all->tls == NULL) {
        env_defer(all->env, &all->finish);
    } else if (!all->tls_closing) {
        all->tls_closing = true;
        env_tls_close(all->tls, tls_closed, all);
    }
}

void jwks_begin(struct jwks *all, struct env *env)
{
    all->env = env;
    all->finish = (struct env_deferred){.cb = finish, .arg = all};
    env_timer_init(env, &all->timer, look_begin, all);
    env_timer_init(env, &all->await_timer, await_timed_out, all);
    for (int i = 0; i < all->n; i++) {
        if (all->list[i].file == NULL && all->tls == NULL) {
            all->tls = env_tls_new(env);
        }
    }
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
    close_on(all);
}
