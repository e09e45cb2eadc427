/* A broker whose disk returns what was written neither counts nor logs
 * corruption, whatever else happens to it. */
#include <string.h>

#include "broker/shard/shard.h"
#include "partition/partition_impl.h"
#include "tests/sim/whole/background/background.h"

/* Returns NULL for other nodes, and for a broker whose reads are wrong or fail.
 */
static const struct whole_broker *healthy_broker(const struct world *w,
                                                 const struct sim_node *node)
{
    for (int i = 0; i < w->plan.n_brokers; i++) {
        const struct whole_broker *b = &w->brokers[i];
        if (b->node == node) {
            return nemesis_rots(w, i) || b->second_fails ? NULL : b;
        }
    }
    return NULL;
}

/* These lines name corruption as one of several causes that the broker cannot
 * tell apart. They count nothing. */
static bool has_other_cause(const struct whole_broker *b, const char *line)
{
    bool restarted = sim_node_starts(b->node) > 1;
    return strstr(line, "is corrupt or the disk is full or slow") != NULL ||
           ((b->lacks_disk || b->may_fail) &&
            strstr(line, "their data directories are missing") != NULL) ||
           (restarted && strstr(line, "is incomplete or corrupt") != NULL) ||
           (restarted && strstr(line, "was truncated or deleted, or") != NULL);
}

/* A broker also reports the injected corruption of a leader that it copies
 * from, and of the bucket. */
static bool may_be_elsewhere(const struct world *w, const char *line)
{
    bool has_bad_source = false;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        has_bad_source |= nemesis_rots(w, i) || w->brokers[i].second_fails;
    }
    return (has_bad_source &&
            strstr(line, "state transfer cancelled") != NULL) ||
           (w->options.tier && strstr(line, "object") != NULL);
}

static void on_log(void *arg, struct sim_node *node, const char *line)
{
    const struct world *w = arg;
    const struct whole_broker *b = healthy_broker(w, node);
    if (b != NULL && strcasestr(line, "corrupt") != NULL &&
        !has_other_cause(b, line) && !may_be_elsewhere(w, line)) {
        sim_fail(w->sim, "b%d logs corruption that does not exist: %s", b->at,
                 line);
    }
}

void false_corruption_start(struct world *w)
{
    sim_on_log(w->sim, on_log, w);
}

void false_corruption_event(struct world *w, struct sim_node *node)
{
    const struct whole_broker *b = healthy_broker(w, node);
    if (b == NULL || b->broker == NULL || !sim_node_up(node)) {
        return;
    }
    for (unsigned k = 0; k < broker_n_shards(b->broker); k++) {
        const struct broker_shard *s = broker_shard(b->broker, k);
        if (s != NULL && s->partitions_of != NULL &&
            s->partitions_of->scrub.n_found > 0) {
            sim_fail(w->sim, "b%d counts corruption that does not exist",
                     b->at);
        }
    }
}
