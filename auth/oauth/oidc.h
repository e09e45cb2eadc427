/* The messages of OpenID Connect's authorization code flow with PKCE, as a
 * client sends and checks them. Pure.
 *
 * A check returns NULL, or a reason that contains no code, token or secret, and
 * no free text from the provider. */
#ifndef AUTH_OAUTH_OIDC_H
#define AUTH_OAUTH_OIDC_H

#include "auth/limits.h"
#include "auth/oauth/jws.h"
#include "auth/oauth/oidc_settings.h"
#include "base/digest.h"
#include "base/name_list.h"

/* ---- discovery ----------------------------------------------------------- */
struct oidc_endpoints {
    char authorization[LIMIT_OIDC_URL], token[LIMIT_OIDC_URL];
    char keys[LIMIT_OIDC_URL];
    /* Empty unless it is on the token endpoint's server. Providers with it
     * elsewhere serve no groups there, and a firewall may block that host. */
    char user_info[LIMIT_OIDC_URL];
    bool sends_issuer; /* every callback has the parameter iss (RFC 9207) */
};
const char *oidc_discovery_url(const struct oidc_settings *s,
                               struct arena *arena);
/* Leaves `out` unchanged if the document is rejected. If it has another issuer,
 * the reason quotes that issuer. */
const char *oidc_discovery_read(const struct oidc_settings *s, const void *json,
                                size_t size, struct oidc_endpoints *out,
                                struct arena *arena);

/* ---- one login ----------------------------------------------------------- */
#define OIDC_SECRET_SIZE 32
/* Unguessable values, in base64url. */
struct oidc_login {
    char state[BASE64_SIZE(OIDC_SECRET_SIZE)];
    char nonce[BASE64_SIZE(OIDC_SECRET_SIZE)];
    char verifier[BASE64_SIZE(OIDC_SECRET_SIZE)];
    const char *return_to; /* oidc_is_console_page accepts it */
    /* Asks the provider to ignore its own session. Not in the cookie. */
    bool reauthenticate;
};
/* Whether `page` is a URL fragment such as "#/topics". Appended to console.url,
 * a fragment cannot lead to another site or route. */
bool oidc_is_console_page(const char *page);
const char *oidc_authorization_url(const struct oidc_settings *s,
                                   const struct oidc_endpoints *endpoints,
                                   const struct oidc_login *login,
                                   struct arena *arena);

/* The parameters of the callback besides the state. NULL: absent. */
struct oidc_callback {
    const char *code, *issuer, *error;
};
const char *oidc_callback_check(const struct oidc_settings *s,
                                const struct oidc_endpoints *endpoints,
                                const struct oidc_callback *callback,
                                struct arena *arena);

struct oidc_token_request {
    const char *form;
    const char *authorization; /* the header, or NULL */
};
struct oidc_token_request oidc_token_request(const struct oidc_settings *s,
                                             const struct oidc_login *login,
                                             const char *code,
                                             struct arena *arena);
/* Takes the ID token from the token endpoint's response, and the access token
 * if it has a valid one. */
const char *oidc_token_response_read(int status, const void *json, size_t size,
                                     const char **id_token,
                                     const char **access_token,
                                     struct arena *arena);

struct oidc_person {
    const char *user;         /* with console.oidc.user.prefix */
    const char *display_name; /* "": none */
    const char *subject;      /* not in the session */
    struct name_list groups;
};
enum oidc_verdict {
    OIDC_ACCEPTED,
    OIDC_UNKNOWN_KEY,   /* a newer key set may have the token's key */
    OIDC_BAD_SIGNATURE, /* or the token is malformed */
    OIDC_BAD_CLAIMS
};
struct oidc_id_token {
    const char *text;
    const char *nonce; /* of the login */
    int64_t now_ms;
};
/* Validates an ID token (OpenID Connect Core, 3.1.3.7). `keys` may be NULL. */
enum oidc_verdict oidc_id_token_check(const struct oidc_settings *s,
                                      const struct jws_keys *keys,
                                      const struct oidc_id_token *token,
                                      struct oidc_person *out, const char **why,
                                      struct arena *arena);
/* Adds the groups of a UserInfo response to a person without any, and a missing
 * display name. A signed response, which is no JSON, adds nothing. */
const char *oidc_user_info_read(const struct oidc_settings *s, const void *json,
                                size_t size, struct oidc_person *person,
                                struct arena *arena);

#endif
