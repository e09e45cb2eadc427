#include "auth/oauth/oidc_settings.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "auth/limits.h"
#include "auth/oauth/https_get.h"
#include "auth/settings/security.h"
#include "base/limits.h"
#include "config/listeners.h"

#define USER_PREFIX_MAX 64

/* ---- URLs ---------------------------------------------------------------- */
static bool host_of(const char *url, char host[LIMIT_ADDRESS], int32_t *port)
{
    char address[LIMIT_ADDRESS];
    const char *path;
    return https_url_read(url, address, sizeof address, &path) &&
           config_address_split(address, host, LIMIT_ADDRESS, port);
}

bool oidc_url_is_secure(const char *url)
{
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (strlen(url) >= LIMIT_OIDC_URL || strpbrk(url, "#\\") != NULL ||
        !host_of(url, host, &port)) {
        return false;
    }
    return !https_url_is_plain(url) || strcasecmp(host, "localhost") == 0 ||
           (config_is_address(host) && config_is_loopback(host));
}

int oidc_url_base_size(const char *url)
{
    size_t n = strlen(url);
    while (n > 0 && url[n - 1] == '/') {
        n--;
    }
    return (int)n;
}

bool oidc_is_same_origin(const char *url, const char *other)
{
    char own[LIMIT_ADDRESS], host[LIMIT_ADDRESS];
    int32_t own_port, port;
    return host_of(url, own, &own_port) && host_of(other, host, &port) &&
           strcasecmp(host, own) == 0 && port == own_port &&
           https_url_is_plain(other) == https_url_is_plain(url);
}

bool oidc_is_console_host(const struct oidc_settings *s, const char *host)
{
    char own[LIMIT_ADDRESS];
    int32_t port;
    return host_of(s->console_url, own, &port) && strcasecmp(host, own) == 0;
}

/* ---- keys ---------------------------------------------------------------- */
static const char *text_of(const struct broker_config *c, const char *key)
{
    const char *value = broker_config_get(c, key);
    return value != NULL ? value : "";
}

bool oidc_settings_read(const struct broker_config *c,
                        struct oidc_settings *out)
{
    struct config_listeners all;
    char why[512]; /* ignored: the startup checks report any error */
    *out = (struct oidc_settings){
        .issuer = text_of(c, "console.oidc.issuer"),
        .client_id = text_of(c, "console.oidc.client.id"),
        .client_secret = text_of(c, "console.oidc.client.secret"),
        .scopes = text_of(c, "console.oidc.scopes"),
        .secret_in_form = strcmp(text_of(c, "console.oidc.client.auth.method"),
                                 "client_secret_post") == 0,
        .user_claim = text_of(c, "console.oidc.user.claim.name"),
        .user_prefix = text_of(c, "console.oidc.user.prefix"),
        .groups_claim = text_of(c, "console.oidc.groups.claim.name"),
        .truststore = text_of(c, "console.oidc.ssl.truststore.location"),
        .truststore_password =
            text_of(c, "console.oidc.ssl.truststore.password"),
        .console_url = text_of(c, "console.url"),
        .session_ms = broker_config_int(c, "console.oidc.session.lifetime.ms"),
        .skew_ms =
            broker_config_int(c, "sasl.oauthbearer.clock.skew.seconds") * 1000,
        .refresh_ms =
            broker_config_int(c, "sasl.oauthbearer.jwks.endpoint.refresh.ms")};
    return out->issuer[0] != '\0' && text_of(c, "http.listener")[0] != '\0' &&
           config_listeners_read(c, &all, why, sizeof why) == ERR_OK &&
           all.n > 0;
}

static const char *values_problem(const struct oidc_settings *s)
{
    if (!oidc_url_is_secure(s->issuer) || strchr(s->issuer, '?') != NULL) {
        return "console.oidc.issuer must be an https URL without credentials, "
               "query or fragment. http is allowed only on a loopback address.";
    }
    /* The path becomes an attribute of a cookie. */
    if (!oidc_url_is_secure(s->console_url) ||
        strpbrk(s->console_url, "?;") != NULL) {
        return "console.oidc.issuer needs console.url, the https URL at which "
               "people open the console, without credentials, query or "
               "fragment. http is allowed only on a loopback address.";
    }
    if (s->client_id[0] == '\0' || strchr(s->client_id, ',') != NULL) {
        return "console.oidc.issuer needs console.oidc.client.id, which must "
               "not contain a comma.";
    }
    if (s->user_claim[0] == '\0') {
        return "console.oidc.user.claim.name must not be empty.";
    }
    if (strlen(s->user_prefix) > USER_PREFIX_MAX) {
        return "console.oidc.user.prefix must have at most 64 bytes.";
    }
    return NULL;
}

static const char *access_problem(const struct broker_config *c)
{
    struct config_listeners all;
    char why[512];
    const struct config_listener *l =
        config_listeners_read(c, &all, why, sizeof why) == ERR_OK
            ? config_http_listener(c, &all)
            : NULL;
    if (l == NULL || !l->sasl) {
        return "console.oidc.issuer is set, but the console would not require "
               "a login. Add a SASL listener, and name it in "
               "http.security.listener.";
    }
    if (text_of(c, "authorizer.class.name")[0] == '\0') {
        return "console.oidc.issuer is set without an authorizer, so everyone "
               "with an account at the identity provider would have every "
               "permission. Set authorizer.class.name.";
    }
    return NULL;
}

enum err oidc_settings_check(const struct broker_config *c, char *why,
                             size_t why_size)
{
    struct oidc_settings s;
    const char *problem = NULL;
    if (oidc_settings_read(c, &s)) {
        problem = values_problem(&s);
        problem = problem != NULL ? problem : access_problem(c);
    } else if (s.issuer[0] == '\0' && s.client_id[0] != '\0') {
        problem = "console.oidc.client.id needs console.oidc.issuer.";
    }
    if (problem != NULL) {
        snprintf(why, why_size, "%s", problem);
    }
    return problem == NULL ? ERR_OK : ERR_INVALID;
}
