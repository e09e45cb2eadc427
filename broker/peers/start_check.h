/* The check that a broker makes before it takes part in Raft: is another
 * process already running with its identity, and was its directory rolled back
 * (peer_history.h)?
 *
 * The Raft groups of a restarted broker are held until every known broker has
 * answered or is known to be absent, for two seconds at most. A duplicate ends
 * with an error. A broker that already serves clients never ends for this
 * reason. */
#ifndef BROKER_PEERS_START_CHECK_H
#define BROKER_PEERS_START_CHECK_H

#include "base/env/env.h"

struct broker;

struct start_check {
    struct env_timer timer;
    unsigned polls;
    bool begun;
    bool passed;    /* the check has passed, so the Raft groups may run */
    bool timed_out; /* the wait ended before every broker had responded */
};

/* Call on shard 0, once the metadata is loaded. */
void start_check_begin(struct broker *b);
void start_check_stop(struct broker *b);

#endif
