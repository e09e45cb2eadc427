/* Certificates of the listeners that speak TLS: read from their files at the
 * start, and again while the broker runs, when one has changed or it is told
 * to. A new one that is no good is refused, and the one before stays.
 * Everything on shard 0. */
#ifndef AUTH_CERTIFICATES_H
#define AUTH_CERTIFICATES_H

#include "base/env/env.h"
#include "base/tls/tls.h"
#include "config/keys.h"

struct certificates;
/* `config` lives as long. Knows none as yet. */
struct certificates *certificates_new(const struct broker_config *config);
void certificates_free(struct certificates *all);

/* Reads all of them, blocking: for a start, or a check of one. ERR_INVALID with
 * a sentence. */
MUST_USE enum err certificates_load(struct certificates *all, struct env *env,
                                    char *why, size_t why_size);
/* From now on they are looked after, until `close`, which calls back later,
 * once, when no worker has anything of them any more. */
void certificates_begin(struct certificates *all, struct env *env);
void certificates_close(struct certificates *all, void (*closed)(void *arg),
                        void *arg);
/* Reads them again now. */
void certificates_reload(struct certificates *all);

/* Reads the stores that `config` names from now on, and takes it; NULL: those
 * of the first configuration again. Its listeners are the same. */
void certificates_override(struct certificates *all,
                           struct broker_config *config);
/* Calls back once, at once if possible, when the latest override was tried.
 * Never calls back after `close`. */
void certificates_await(struct certificates *all, void (*tried)(void *arg),
                        void *arg);

/* What a connection to this listener begins with, one reference; NULL: it
 * speaks no TLS. */
struct tls_context *certificates_take(const struct certificates *all,
                                      const char *listener);

/* The same of what brokers show each other, for all threads; lives as long.
 * NULL: they talk in plain text. */
struct tls_slot *certificates_of_peers(const struct certificates *all);

/* For who watches the broker. */
struct certificate_stats {
    const char *listener; /* NULL: there is none */
    int64_t expires_ms;   /* since 1970 */
};
struct certificate_stats certificates_number(const struct certificates *all,
                                             int i);

#endif
