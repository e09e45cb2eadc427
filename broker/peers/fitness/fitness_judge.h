/* Decides which brokers are unfit to lead. Pure. There are three steps:
 *
 * 1. fitness_find applies fitness_rules.h to each broker's WAL and links. Each
 *    broker also judges the waits of its own requests (fitness_waits.h).
 * 2. fitness_backoff_step keeps a finding for a while after the fault has
 *    ended. The result goes into this broker's report.
 * 3. fitness_decide merges the findings in all reports, so that brokers with
 *    different measurements still agree, and demotes at most a minority.
 *
 * A report never repeats another broker's finding, so findings cannot keep each
 * other alive. */
#ifndef BROKER_PEERS_FITNESS_FITNESS_JUDGE_H
#define BROKER_PEERS_FITNESS_FITNESS_JUDGE_H

#include "broker/peers/fitness/fitness_report.h"
#include "broker/peers/fitness/fitness_rules.h"

/* All registered brokers. Results are indexed like `brokers`. */
struct fitness_cluster {
    int n, self;
    struct fitness_broker {
        node_id node;
        const struct fitness_report *report; /* NULL: no recent report */
        bool controller_only;                /* the node stores no partitions */
        bool has_wrong_clock;
    } brokers[LIMIT_BROKERS];
};

void fitness_find(const struct fitness_cluster *c, enum fitness_cause *out);
void fitness_decide(const struct fitness_cluster *c, bool may_demote,
                    struct fitness *out);

/* Sets the measures that the reports give, for every broker. */
void fitness_measure(const struct fitness_cluster *c,
                     struct fitness_measures *all);
/* The entry for broker `about` in the report of broker `by`; all zero if there
 * is no entry. */
const struct fitness_entry *fitness_entry_of(const struct fitness_cluster *c,
                                             int by, int about);
/* The brokers that broker x is compared with. */
uint64_t fitness_peers_of(const struct fitness_cluster *c, int x);

_Static_assert(LIMIT_BROKERS <= 64, "a set of brokers is a uint64_t");
static inline uint64_t broker_bit(int i)
{
    return UINT64_C(1) << i;
}

/* Keeps a broker marked unfit for a while after its fault has ended. Starts
 * zeroed. */
struct fitness_backoff {
    enum fitness_cause cause;
    bool recovering;
    uint32_t hold_ms;
    uint64_t until_ms;
    /* When FITNESS_LINK_DOWN was first detected; 0 if that is not the current
     * fault. */
    uint64_t link_down_ms;
};
void fitness_backoff_step(struct fitness_backoff *b, enum fitness_cause found,
                          uint64_t now_ms);

/* Watches the result of the local broker's demotions. Starts zeroed. */
struct fitness_outcome {
    bool was_demoted;
    uint64_t watch_until_ms, futile_until_ms;
};
/* Returns true for a while after a demotion has ended the local broker's
 * trouble, and another broker has then had it instead. That trouble is load. */
bool fitness_outcome_step(struct fitness_outcome *o,
                          const struct fitness *verdicts, int n, int self,
                          uint64_t now_ms);

#endif
