/* The lag of a group in one partition, and its reason. The metrics, the REST
 * API, the console and the command line all show these results. Pure. */
#ifndef BROKER_LAG_H
#define BROKER_LAG_H

#include <stdbool.h>
#include <stdint.h>

#include "base/arena.h"

/* The age at which unread records suggest a stuck consumer. Younger lag is
 * normal, because consumers commit only every few seconds. */
#define LAG_STUCK_MS 30000

enum lag_state {
    LAG_READ,
    LAG_CURRENT,
    LAG_SLOW,
    LAG_UNKNOWN,
    LAG_GONE,
    LAG_WAITS,
    LAG_STUCK,
    LAG_DELAYED,
    LAG_ARCHIVING,
    LAG_STATES
};
extern const char *const lag_state_names[LAG_STATES];

/* The *_ms fields are ages. A field is -1 if its value does not exist or is
 * unknown. */
struct lag_facts {
    int64_t committed;
    /* Time since the last commit, and since the committed offset last
     * changed. */
    int64_t committed_ms, moved_ms;
    int64_t silent_ms; /* time since the assigned member's last heartbeat */
    int64_t start, stable, end; /* log start, last stable, high watermark */
    /* Offset and age of the first unread record, ignoring transaction
     * markers. */
    int64_t unread, unread_ms;
};

struct lag {
    enum lag_state state;
    /* 0 if the state is unknown; negative for a commit beyond the end. */
    int64_t records;
    const char *why; /* points into `text`; NULL if `text` is NULL */
};
struct lag lag_of_consumer(const struct lag_facts *f, int64_t stuck_ms,
                           struct arena *text);
struct share_stats;
struct lag lag_of_share(const struct share_stats *s, int64_t age_ms,
                        bool assigned, int64_t stuck_ms, struct arena *text);
/* The age of a timestamp: -1 if there is no timestamp, and 0 if it is in the
 * future. */
int64_t lag_age_ms(int64_t timestamp_ms, int64_t now_ms);

#endif
