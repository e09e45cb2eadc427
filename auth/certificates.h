/* The certificates of the TLS listeners. They are loaded at startup, and
 * reloaded when their files change or on request. An invalid new certificate is
 * rejected, and the previous one stays in use. Runs on shard 0. */
#ifndef AUTH_CERTIFICATES_H
#define AUTH_CERTIFICATES_H

#include "base/env/env.h"
#include "base/tls/tls.h"
#include "config/keys.h"

struct certificates;
/* Loads nothing yet. `config` must outlive the result. */
struct certificates *certificates_new(const struct broker_config *config);
void certificates_free(struct certificates *all);

/* Loads all certificates, for startup or a configuration check. Blocks. On
 * failure, returns ERR_INVALID with a message in `why`. */
MUST_USE enum err certificates_load(struct certificates *all, struct env *env,
                                    char *why, size_t why_size);
/* Starts polling the certificate files. certificates_close stops the polling,
 * and calls `closed` once, asynchronously, when no worker uses `all` any
 * more. */
void certificates_begin(struct certificates *all, struct env *env);
void certificates_close(struct certificates *all, void (*closed)(void *arg),
                        void *arg);
/* Reloads the certificates now. */
void certificates_reload(struct certificates *all);
/* Calls `changed` whenever a poll has loaded a new certificate, or has begun or
 * ceased to reject one. Replaces the previous callback. */
void certificates_on_change(struct certificates *all,
                            void (*changed)(void *arg), void *arg);

/* Switches to the keystores and truststores named in `config`, and takes
 * ownership of `config`. The listeners must be unchanged. NULL restores the
 * original configuration. */
void certificates_override(struct certificates *all,
                           struct broker_config *config);
/* Calls `tried` once, perhaps immediately, when loading the stores of the
 * latest certificates_override has succeeded or failed. Never calls back after
 * certificates_close. */
void certificates_await(struct certificates *all, void (*tried)(void *arg),
                        void *arg);

/* Returns a new reference to the listener's current TLS context, or NULL if the
 * listener does not use TLS. */
struct tls_context *certificates_take(const struct certificates *all,
                                      const char *listener);

/* The slot with the TLS context for peer connections. It is thread-safe, and
 * lives as long as `all`. NULL if peers use plaintext. */
struct tls_slot *certificates_of_peers(const struct certificates *all);

/* A listener's certificate, for monitoring. */
struct certificate_stats {
    const char *listener; /* NULL: no certificate at this index */
    int64_t expires_ms;   /* milliseconds since 1970 */
    /* Why the changed files were not loaded, or "". */
    const char *refusal;
};
struct certificate_stats certificates_number(const struct certificates *all,
                                             int i);

#endif
