/* The keys of the console's OpenID Connect login. Pure. */
#ifndef AUTH_OAUTH_OIDC_SETTINGS_H
#define AUTH_OAUTH_OIDC_SETTINGS_H

#include "config/keys.h"

/* Below console.url. */
#define OIDC_PATH "/v1/session/oidc"
#define OIDC_CALLBACK_PATH OIDC_PATH "/callback"

/* The strings live as long as the configuration. A key that is not set is "".
 */
struct oidc_settings {
    const char *issuer, *client_id, *client_secret, *scopes;
    bool secret_in_form; /* client_secret_post, not client_secret_basic */
    const char *user_claim, *user_prefix, *groups_claim;
    const char *truststore, *truststore_password;
    const char *console_url;
    int64_t session_ms, skew_ms, refresh_ms;
};

/* Returns false if the login is off, or the broker has no http.listener. */
bool oidc_settings_read(const struct broker_config *c,
                        struct oidc_settings *out);
/* Returns ERR_INVALID with a message if the keys are incomplete or invalid, or
 * if the console would be open to people who do not log in. */
MUST_USE enum err oidc_settings_check(const struct broker_config *c, char *why,
                                      size_t why_size);

/* Whether a URL is HTTPS, or HTTP to a loopback address, has no credentials and
 * no fragment, and is shorter than LIMIT_OIDC_URL. */
bool oidc_url_is_secure(const char *url);
/* The length of a URL without its final slashes. */
int oidc_url_base_size(const char *url);
/* Whether two URLs, or Origin headers, have one scheme, host and port. */
bool oidc_is_same_origin(const char *url, const char *other);
bool oidc_is_console_host(const struct oidc_settings *s, const char *host);

#endif
