#include "tools/server/certificate_survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "auth/certificates.h"
#include "auth/oauth/https_get.h"
#include "auth/oauth/jwks.h"
#include "auth/settings/security.h"
#include "base/assert.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/tls/tls_expiry.h"
#include "client/settings.h"
#include "config/listeners.h"
#include "metadata/links/link_settings.h"
#include "net/front.h"
#include "tools/server/tier_store.h"

#define DAY_MS ((int64_t)86400000)
#define WARN_MS (14 * DAY_MS) /* as the alert FlotillaCertificateExpires */
#define WARNINGS_MAX 6
#define PLACES_MAX 4 /* that one warning names */
#define LISTENERS_MAX (CONFIG_LISTENERS_MAX + 1)
#define ENTRIES_MAX (3 * LISTENERS_MAX + 3 * LIMIT_LINKS + 2)
#define REGISTRY_TRUST "console.schema.registry.ssl.truststore.location"

struct entry {
    const char *listener, *store; /* as in certificate_expiry */
    bool is_trust;
    struct tls_expiry expiry;
};

struct certificate_survey {
    struct arena arena;
    const struct broker_config *config;
    int n_listeners, n_providers, n_links;
    struct context_in_use {
        const char *listener, *store;
        struct tls_context *context;
        const char *refusal; /* as in certificate_stats */
    } listeners[LISTENERS_MAX], providers[LISTENERS_MAX];
    struct link_in_use {
        const char *name;
        struct kafka_settings *settings;
    } links[LIMIT_LINKS];
    /* Set by the run. */
    struct env *env;
    int64_t now_ms;
    int n_entries, n_warnings;
    struct entry *entries;
    struct buffer warnings;
};

/* ---- on shard 0 ---------------------------------------------------------- */
static void take_listeners(struct certificate_survey *s, const struct broker *b)
{
    const struct certificates *all = front_certificates(b);
    struct certificate_stats c;
    while ((c = certificates_number(all, s->n_listeners)).listener != NULL) {
        s->listeners[s->n_listeners++] = (struct context_in_use){
            .listener = arena_strdup(&s->arena, c.listener),
            .context = certificates_take(all, c.listener),
            .refusal = arena_strdup(&s->arena, c.refusal)};
    }
}

static void take_providers(struct certificate_survey *s, const struct broker *b)
{
    struct jwks_trust t;
    for (int i = 0; jwks_trust_at(front_jwks(b), i, &t); i++) {
        if (t.context != NULL) {
            s->providers[s->n_providers++] = (struct context_in_use){
                .listener = t.listener == NULL
                                ? NULL
                                : arena_strdup(&s->arena, t.listener),
                .store = t.setting,
                .context = tls_context_ref(t.context)};
        }
    }
}

static void take_links(struct certificate_survey *s, const struct broker *b)
{
    const struct image_link *links;
    char why[512]; /* ignored: the link's status shows it */
    int n = image_links(broker_shard(b, 0)->image, &links);
    for (int i = 0; i < n && i < LIMIT_LINKS; i++) {
        struct kafka_settings *settings =
            kafka_settings_new(link_property, &links[i], why, sizeof why);
        if (settings != NULL) {
            s->links[s->n_links++] = (struct link_in_use){
                arena_strdup(&s->arena, links[i].name), settings};
        }
    }
}

struct certificate_survey *certificate_survey_new(
    struct broker *broker, const struct broker_config *config)
{
    struct certificate_survey *s = mem_zalloc(sizeof *s);
    s->config = config;
    take_listeners(s, broker);
    take_providers(s, broker);
    take_links(s, broker);
    return s;
}

void certificate_survey_free(struct certificate_survey *s)
{
    for (int i = 0; i < s->n_listeners; i++) {
        tls_context_free(s->listeners[i].context);
    }
    for (int i = 0; i < s->n_providers; i++) {
        tls_context_free(s->providers[i].context);
    }
    for (int i = 0; i < s->n_links; i++) {
        kafka_settings_free(s->links[i].settings);
    }
    buffer_free(&s->warnings);
    arena_free(&s->arena);
    mem_free(s);
}

/* ---- expiry times -------------------------------------------------------- */
static void warn(struct certificate_survey *s, const char *text)
{
    if (++s->n_warnings > WARNINGS_MAX + 1) {
        return;
    }
    if (s->n_warnings > WARNINGS_MAX) {
        text =
            "More certificates need attention. See the metric "
            "flotilla_certificate_expiry_timestamp_seconds.";
    }
    buffer_append(&s->warnings, text, strcspn(text, "\n"));
    buffer_append(&s->warnings, "\n", 1);
}

static void add(struct certificate_survey *s, struct entry entry)
{
    ASSERT(s->n_entries < ENTRIES_MAX);
    s->entries[s->n_entries++] = entry;
}

static void add_trust(struct certificate_survey *s, const char *listener,
                      const char *store, const struct tls_context *context)
{
    struct entry entry = {listener, store, .is_trust = true};
    if (tls_trust_expiry(context, s->now_ms, &entry.expiry)) {
        add(s, entry);
    }
}

/* Returns NULL if the file is no truststore. */
static struct tls_context *read_authorities(const struct certificate_survey *s,
                                            const char *path,
                                            const char *password)
{
    const struct https_trust trust = {path, password == NULL ? "" : password,
                                      "", ""};
    struct tls_context *context;
    char why[512];
    return https_trust_read(s->env, &trust, &context, why, sizeof why) == ERR_OK
               ? context
               : NULL;
}

/* The broker cannot see its clients' truststores. It looks for their CA in the
 * files that it has, even if the listener does not load them. */
static void add_client_listener(struct certificate_survey *s,
                                const struct context_in_use *l)
{
    struct config_listener listener = {.tls = true};
    struct config_tls tls;
    struct tls_context *known[3];
    int n = 0;
    snprintf(listener.name, sizeof listener.name, "%s", l->listener);
    config_tls_read(s->config, &listener, &tls);
    if (tls.keys.location != NULL) { /* a Kubernetes TLS Secret has ca.crt */
        known[n] = read_authorities(
            s, arena_printf(&s->arena, "%s/ca.crt", tls.keys.location), NULL);
        n += known[n] != NULL;
    }
    if (tls.trust.location != NULL) {
        known[n] = read_authorities(s, tls.trust.location, tls.trust.password);
        n += known[n] != NULL;
    }
    const struct context_in_use *last = &s->listeners[s->n_listeners - 1];
    if (strcmp(last->listener, CONFIG_PEER_LISTENER) == 0) {
        known[n++] = tls_context_ref(last->context);
    }
    add(s, (struct entry){.listener = l->listener,
                          .expiry = tls_chain_expiry(l->context, known, n)});
    while (n > 0) {
        tls_context_free(known[--n]);
    }
    add_trust(s, l->listener, "ssl.truststore", l->context);
}

/* Each broker reports the CA of its own peer certificate, so the other CAs in
 * the peer truststore do not count. */
static void add_listeners(struct certificate_survey *s)
{
    for (int i = 0; i < s->n_listeners; i++) {
        const struct context_in_use *l = &s->listeners[i];
        if (strcmp(l->listener, CONFIG_PEER_LISTENER) == 0) {
            add(s, (struct entry){.listener = l->listener,
                                  .expiry = tls_peer_expiry(l->context)});
        } else {
            add_client_listener(s, l);
        }
    }
}

/* For a truststore that is read whenever a connection is opened. */
static void add_file(struct certificate_survey *s, const char *setting,
                     const char *path, const char *server)
{
    const struct https_trust trust = {path, "", server, setting};
    struct tls_context *context;
    char why[768];
    if (path == NULL || path[0] == '\0') {
        return;
    }
    if (https_trust_read(s->env, &trust, &context, why, sizeof why) != ERR_OK) {
        warn(s, why);
        return;
    }
    add_trust(s, NULL, setting, context);
    tls_context_free(context);
}

static void add_link_stores(struct certificate_survey *s, const char *link,
                            struct tls_options options)
{
    struct tls_context *context;
    char why[512];                    /* ignored: the link's status shows it */
    if (options.trust.data == NULL) { /* the system's CAs */
        options.client_auth = TLS_CLIENT_NONE;
    }
    if (tls_context_new(&options, &context, why, sizeof why) != ERR_OK) {
        return;
    }
    if (options.chain.name != NULL) {
        add(s, (struct entry){.store = arena_printf(&s->arena, "%s of link %s",
                                                    options.chain.name, link),
                              .expiry = tls_chain_expiry(context, NULL, 0)});
    }
    if (options.trust.data != NULL) {
        add_trust(
            s, NULL,
            arena_printf(&s->arena, "%s of link %s", options.trust.name, link),
            context);
    }
    tls_context_free(context);
}

static void add_outgoing(struct certificate_survey *s)
{
    for (int i = 0; i < s->n_providers; i++) {
        const struct context_in_use *p = &s->providers[i];
        add_trust(s, p->listener, p->store, p->context);
    }
    add_file(s, "tier.s3.ca.file", tier_store_ca_file(s->config),
             "the object store");
    add_file(s, REGISTRY_TRUST, broker_config_get(s->config, REGISTRY_TRUST),
             "the schema registry");
    for (int i = 0; i < s->n_links; i++) {
        const struct link_in_use *link = &s->links[i];
        if (link->settings->uses_tls) {
            add_link_stores(s, link->name, link->settings->tls);
        }
        if (link->settings->mechanism == KAFKA_OAUTHBEARER) {
            add_link_stores(s, link->name, link->settings->token_tls);
        }
    }
}

/* ---- warnings ------------------------------------------------------------ */
static const char *place_of(struct certificate_survey *s, const struct entry *e)
{
    return e->listener == NULL ? e->store
           : e->store == NULL
               ? arena_printf(&s->arena, "listener %s", e->listener)
               : arena_printf(&s->arena, "%s of listener %s", e->store,
                              e->listener);
}

static bool is_same_certificate(const struct entry *a, const struct entry *b)
{
    return a->expiry.ms == b->expiry.ms &&
           strcmp(a->expiry.subject, b->expiry.subject) == 0;
}

static const char *expiry_phrase(struct certificate_survey *s, int64_t ms)
{
    char date[40];
    struct tm utc = {0};
    (void)gmtime_r(&(time_t){ms / 1000}, &utc);
    strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", &utc);
    int days = (int)((ms - s->now_ms + DAY_MS / 2) / DAY_MS);
    return ms <= s->now_ms ? arena_printf(&s->arena, "expired on %s", date)
           : days < 2      ? arena_printf(&s->arena, "expires on %s", date)
                      : arena_printf(&s->arena, "expires in %d days, on %s",
                                     days, date);
}

/* Warns of the `n` entries of one certificate. */
static void warn_of_expiry(struct certificate_survey *s, const struct entry *e,
                           int n)
{
    const char *places = place_of(s, e);
    bool only_trusted = e->is_trust;
    for (int i = 1; i < n; i++) {
        only_trusted = only_trusted && e[i].is_trust;
        if (i <= PLACES_MAX) {
            places = arena_printf(&s->arena, "%s, %s", places,
                                  i < PLACES_MAX ? place_of(s, &e[i]) : "...");
        }
    }
    warn(s, arena_printf(
                &s->arena, "The %scertificate \"%s\" (%s) %s. Renew it%s.",
                e->expiry.is_authority ? "CA " : "", e->expiry.subject, places,
                expiry_phrase(s, e->expiry.ms),
                only_trusted ? ", or remove it if it is no longer used" : ""));
}

static int compare_entries(const void *a, const void *b)
{
    const struct entry *x = a, *y = b;
    if (x->expiry.ms != y->expiry.ms) {
        return x->expiry.ms < y->expiry.ms ? -1 : 1;
    }
    return strcmp(x->expiry.subject, y->expiry.subject);
}

static void warn_of_expiries(struct certificate_survey *s)
{
    const struct entry *e = s->entries, *end = e + s->n_entries;
    qsort(s->entries, (size_t)s->n_entries, sizeof *e, compare_entries);
    while (e < end && e->expiry.ms - s->now_ms < WARN_MS) {
        int n = 1;
        while (e + n < end && is_same_certificate(e, e + n)) {
            n++;
        }
        warn_of_expiry(s, e, n);
        e += n;
    }
}

static void warn_of_refusals(struct certificate_survey *s,
                             const char *restart_problem)
{
    for (int i = 0; i < s->n_listeners; i++) {
        const struct context_in_use *l = &s->listeners[i];
        if (l->refusal[0] != '\0' &&
            strstr(restart_problem, l->refusal) == NULL) {
            warn(s, arena_printf(&s->arena,
                                 "Listener %s keeps its previous certificate "
                                 "only until the next restart. %s",
                                 l->listener, l->refusal));
        }
    }
}

struct self_check *certificate_survey_run(struct certificate_survey *s,
                                          struct env *env, int64_t now_ms,
                                          const char *restart_problem)
{
    s->env = env;
    s->now_ms = now_ms;
    s->entries = arena_array(&s->arena, ENTRIES_MAX, sizeof *s->entries);
    add_listeners(s);
    add_outgoing(s);
    struct certificate_expiry *list =
        arena_array(&s->arena, (size_t)s->n_entries, sizeof *list);
    for (int i = 0; i < s->n_entries; i++) {
        const struct entry *e = &s->entries[i];
        list[i] =
            (struct certificate_expiry){e->listener, e->store, e->expiry.ms};
    }
    warn_of_expiries(s);
    warn_of_refusals(s, restart_problem);
    buffer_append(&s->warnings, "", 1);
    return self_check_copy(&(struct self_check){
        .findings = {restart_problem, (const char *)s->warnings.data},
        .n_certificates = s->n_entries,
        .certificates = list});
}
