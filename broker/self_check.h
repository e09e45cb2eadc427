/* What a broker has found out about its own files: whether it could restart,
 * and when its certificates expire. The process that runs the broker checks
 * this (tools/server/self_monitor.h), and peer status tells the other brokers.
 */
#ifndef BROKER_SELF_CHECK_H
#define BROKER_SELF_CHECK_H

#include "base/arena.h"
#include "base/types.h"

struct broker;

struct certificate_expiry {
    const char *listener; /* NULL: the store is for outgoing connections */
    const char *store;    /* NULL: the listener's certificate and its CAs */
    int64_t expires_ms;   /* since 1970 */
};

/* Complete sentences. Both are NULL if the broker does not check itself. */
struct self_findings {
    const char *restart_problem; /* "": it could restart and rejoin */
    const char *warnings;        /* about certificates; one per line */
};

struct self_check {
    struct self_findings findings;
    int n_certificates;
    struct certificate_expiry *certificates;
    struct arena arena; /* holds all of the above */
};
/* Returns a result without findings. */
struct self_check *self_check_new(void);
struct self_check *self_check_copy(const struct self_check *check);
void self_check_free(struct self_check *check); /* accepts NULL */

/* Both run on shard 0. The broker takes ownership of `check`. The result of
 * broker_self_check is valid until the next one is set, and NULL before the
 * first. */
void broker_set_self_check(struct broker *b, struct self_check *check);
const struct self_check *broker_self_check(const struct broker *b);

static inline bool self_findings_block_restart(struct self_findings f)
{
    return f.restart_problem != NULL && f.restart_problem[0] != '\0';
}

/* ---- the warnings of cluster health -------------------------------------- */
#define SELF_UNCHECKED                                                    \
    "Certificates, and whether a restart would succeed, are not checked " \
    "until the upgrade to 0.7.0 or later."
struct broker_findings {
    node_id node;
    struct self_findings findings;
};
struct self_warning {
    const char *kind; /* "restart", "certificate" or "unchecked" */
    const char *reason;
    struct self_warning *next;
};
/* Returns one warning for each finding, with all the brokers that have it.
 * Without `detailed`, the warnings name no files or settings. Pure. */
struct self_warning *self_warnings_of(const struct broker_findings *brokers,
                                      int n, bool detailed,
                                      struct arena *arena);

#endif
