/* The bounds of authentication, each with its reason. Every queue and buffer
 * has a named bound. */
#ifndef AUTH_LIMITS_H
#define AUTH_LIMITS_H

/* Bytes of a file with certificates or keys; a list of all authorities that a
 * system believes has a fifth of it. */
#define LIMIT_TLS_STORE ((size_t)1 << 20)
/* Keys that may sign tokens, in one set, and bytes of it: providers publish
 * some, of which each takes a kilobyte or, with its certificates, ten. */
#define LIMIT_JWS_KEYS 256
#define LIMIT_JWS_SET ((size_t)1 << 20)
/* Time for one document from another server, with its handshake: it takes a
 * second at most, or that server has trouble. After a failure, or when a token
 * names a key that nobody knows, it is asked again so much later. */
#define LIMIT_HTTPS_MS 10000
#define LIMIT_HTTPS_AGAIN_MS 10000

#endif
