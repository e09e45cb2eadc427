/* The bounds of authentication, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef AUTH_LIMITS_H
#define AUTH_LIMITS_H

/* The maximum size of a keystore or truststore: about five times a system's
 * whole CA bundle. */
#define LIMIT_TLS_STORE ((size_t)1 << 20)
/* The maximum number of keys in a JWK set, and its maximum size. Providers
 * publish a few keys, each of about 1 KB, or 10 KB with its certificates. */
#define LIMIT_JWS_KEYS 256
#define LIMIT_JWS_SET ((size_t)1 << 20)
/* The timeout of one HTTPS request, including the handshake; a healthy server
 * needs at most a second. LIMIT_HTTPS_AGAIN_MS is the delay before fetching
 * again, after a failure or when a token names an unknown key. */
#define LIMIT_HTTPS_MS 10000
#define LIMIT_HTTPS_AGAIN_MS 10000
/* The longest that a login waits for a key set with its token's key. It covers
 * LIMIT_HTTPS_AGAIN_MS, and a slow fetch. */
#define LIMIT_KEY_WAIT_MS 15000

/* The size of a URL of the console's identity provider, and of console.url. */
#define LIMIT_OIDC_URL 1024
/* The longest return address of a login, which is stored in a cookie. */
#define LIMIT_OIDC_PAGE 1024
/* The largest discovery document, which is parsed on the event loop. Providers
 * send less than 10 KB. */
#define LIMIT_OIDC_DISCOVERY ((size_t)48 << 10)
/* The largest response of the token endpoint: three tokens, each with more than
 * a thousand groups. */
#define LIMIT_OIDC_RESPONSE ((size_t)256 << 10)
/* One sender's logins may fail in a burst, and then once per interval
 * (auth/oauth/login_budget.h). */
#define LIMIT_OIDC_BURST 50
#define LIMIT_OIDC_INTERVAL_MS 200
/* The token requests of all senders that may be in flight. Each has a thread.
 */
#define LIMIT_OIDC_REQUESTS 200
/* A broker checks that the provider is up for a burst of logins, and then once
 * per interval. At most 15 checks are in flight. */
#define LIMIT_OIDC_CHECK_BURST 10
#define LIMIT_OIDC_CHECK_INTERVAL_MS 2000

#endif
