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

#endif
