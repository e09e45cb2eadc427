#include "broker/fault_tolerance.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

const char *const tolerance_warning_names[TOLERANCE_WARNINGS] = {
    "internal-topic", "one-replica", "two-replicas", "crowded-rack",
    "few-racks",      "voters",      "min-insync"};

/* ---- majorities ---------------------------------------------------------- */
/* -1 for a broker that is not registered. */
static int rack_of(const struct fault_tolerance *t, node_id node)
{
    for (int i = 0; i < t->n_members; i++) {
        if (t->members[i].node == node) {
            return t->members[i].rack;
        }
    }
    return -1;
}

/* How many of `nodes` remain without the rack that has most of them. */
static int left_without_a_rack(const struct fault_tolerance *t,
                               const node_id *nodes, int n)
{
    uint8_t in_rack[LIMIT_BROKERS + 1] = {0};
    int most = 0;
    for (int i = 0; i < n; i++) {
        int count = ++in_rack[rack_of(t, nodes[i]) + 1];
        most = count > most ? count : most;
    }
    return n - most;
}

/* Judges a Raft group of `size` voters, of which `working` are in sync. */
static void add_group(struct fault_tolerance *t, int size, int min_isr,
                      const node_id *working, int n)
{
    int left = left_without_a_rack(t, working, n);
    t->survives_broker &= !stop_loses_majority(size, n - 1) && n > min_isr;
    t->survives_rack &= !stop_loses_majority(size, left) && left >= min_isr;
}

static bool is_crowded(const struct fault_tolerance *t, const node_id *nodes,
                       int n)
{
    return t->n_racks > 1 && n >= 3 &&
           stop_loses_majority(n, left_without_a_rack(t, nodes, n));
}

/* ---- brokers ------------------------------------------------------------- */
static bool same_rack(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static void add_members(struct fault_tolerance *t,
                        const struct tolerance_broker *brokers, int n)
{
    bool counted[LIMIT_BROKERS] = {false};
    for (int i = 0; i < n; i++) {
        int rack = 0;
        while (!same_rack(brokers[rack].rack, brokers[i].rack)) {
            rack++;
        }
        t->members[t->n_members++] =
            (struct tolerance_member){brokers[i].node, rack};
        if (!brokers[i].dedicated) {
            t->n_brokers++;
            t->lacks_rack |= brokers[i].rack == NULL;
            t->n_racks += !counted[rack];
            counted[rack] = true;
        }
    }
}

static void find_possible_factors(struct fault_tolerance *t,
                                  const struct tolerance_broker *brokers, int n)
{
    struct placement_broker *list = mem_zalloc(((size_t)n + 1) * sizeof *list);
    for (int i = 0; i < n; i++) {
        list[i].rack = brokers[i].rack;
        list[i].cordoned = brokers[i].cordoned || brokers[i].dedicated;
    }
    for (int factor = 1; factor <= GROUP_REPLICAS_MAX; factor++) {
        t->racks_suffice[factor] = placement_racks_suffice(list, n, factor);
    }
    mem_free(list);
}

void fault_tolerance_begin(struct fault_tolerance *t,
                           const struct tolerance_broker *brokers, int n)
{
    node_id voters[LIMIT_BROKERS], working[LIMIT_BROKERS];
    int n_working = 0;
    ASSERT(n <= LIMIT_BROKERS);
    *t = (struct fault_tolerance){.survives_broker = true,
                                  .survives_rack = true};
    add_members(t, brokers, n);
    find_possible_factors(t, brokers, n);
    for (int i = 0; i < n; i++) {
        if (brokers[i].cannot_restart) {
            t->survives_broker = t->survives_rack = false;
        }
        if (brokers[i].votes) {
            voters[t->n_voters++] = brokers[i].node;
        }
        if (brokers[i].votes && brokers[i].up) {
            working[n_working++] = brokers[i].node;
        }
    }
    add_group(t, t->n_voters, 1, working, n_working);
    t->voters_crowded = is_crowded(t, voters, t->n_voters);
}

/* ---- partitions ---------------------------------------------------------- */
void fault_tolerance_add_partition(struct fault_tolerance *t, const char *topic,
                                   bool internal, int32_t partition,
                                   const struct partition_facts *p, int min_isr)
{
    node_id working[GROUP_REPLICAS_MAX] = {0};
    int n = 0;
    ASSERT(p->n_replicas <= GROUP_REPLICAS_MAX);
    for (int i = 0; i < p->n_replicas; i++) {
        for (int k = 0; k < p->n_isr; k++) {
            if (p->isr[k] == p->replicas[i]) {
                working[n++] = p->replicas[i];
                break;
            }
        }
    }
    add_group(t, p->n_replicas, min_isr, working, n);
    if (p->n_replicas >= 3 && !is_crowded(t, p->replicas, p->n_replicas)) {
        int left = t->n_racks > 1
                       ? left_without_a_rack(t, p->replicas, p->n_replicas)
                       : p->n_replicas - 1;
        if (left < min_isr) {
            partition_examples_add(&t->found[TOLERANCE_MIN_ISR], topic,
                                   partition);
        }
        return;
    }
    enum tolerance_warning kind =
        p->n_replicas >= 3
            ? (t->racks_suffice[p->n_replicas] ? TOLERANCE_CROWDED
                                               : TOLERANCE_FEW_RACKS)
        : p->n_replicas == 2 ? TOLERANCE_TWO_REPLICAS
        : internal           ? TOLERANCE_INTERNAL_TOPIC
                             : TOLERANCE_ONE_REPLICA;
    if (kind == TOLERANCE_INTERNAL_TOPIC && t->found[kind].n == 0) {
        snprintf(t->internal_topic, sizeof t->internal_topic, "%s", topic);
    }
    partition_examples_add(&t->found[kind], topic, partition);
}

/* ---- warnings ------------------------------------------------------------ */
static void warn(struct fault_tolerance *t, struct arena *arena,
                 enum tolerance_warning kind, const char *lost,
                 const char *cause, const char *remedy)
{
    const struct partition_examples *e = &t->found[kind];
    if (e->n > 0) {
        t->warnings[kind] = arena_printf(
            arena, "The loss of one %s can stop %d partition%s %s%s%s %s", lost,
            e->n, e->n == 1 ? "" : "s", cause, e->names,
            e->n > PARTITION_EXAMPLES_MAX ? "" : ".", remedy);
    }
}

static const char *voters_warning(const struct fault_tolerance *t)
{
    if (t->n_voters > 0 && t->n_voters < 3) {
        return "The loss of one broker can stop the controller, because there "
               "are fewer than three metadata voters. See `flotilla node "
               "list`, and run `flotilla config set --node ID "
               "metadata.voter=auto`.";
    }
    if (!t->voters_crowded) {
        return NULL;
    }
    if (t->n_racks < 3 && t->lacks_rack) {
        return "The loss of one rack can stop the controller, because brokers "
               "without a rack count as one rack. Set broker.rack on every "
               "broker.";
    }
    return t->n_racks < 3
               ? "The loss of one rack can stop the controller, because the "
                 "metadata voters are in two racks. Add a broker in a third "
                 "rack."
               : "The loss of one rack can stop the controller, because half "
                 "or more of the metadata voters are in it. Start or undrain "
                 "the brokers of the other racks, and check metadata.voter and "
                 "the controllers' broker.rack. `flotilla node list` shows the "
                 "voters.";
}

void fault_tolerance_finish(struct fault_tolerance *t, struct arena *arena)
{
    if (t->n_brokers < 3) {
        return;
    }
    warn(t, arena, TOLERANCE_INTERNAL_TOPIC, "broker",
         "of internal topics with one replica",
         arena_printf(arena, "Run `flotilla partition move %s --factor 3`.",
                      t->internal_topic));
    warn(t, arena, TOLERANCE_ONE_REPLICA, "broker", "with one replica",
         "Run `flotilla partition move TOPIC --factor 3`.");
    warn(t, arena, TOLERANCE_TWO_REPLICAS, "broker", "with two replicas",
         "Run `flotilla partition move TOPIC --factor 3`.");
    warn(t, arena, TOLERANCE_CROWDED, "rack",
         "with half or more of the replicas in one rack",
         "Run `flotilla cluster balance` when every rack has a broker that is "
         "up and has disk space.");
    warn(t, arena, TOLERANCE_FEW_RACKS, "rack",
         "with half or more of the replicas in one rack",
         t->racks_suffice[3]
             ? "The racks do not allow that replication factor. Run `flotilla "
               "partition move TOPIC --factor 3`."
         : t->lacks_rack
             ? "Set broker.rack on every broker, then run `flotilla cluster "
               "balance`."
             : "Add or undrain a broker in a third rack, then run `flotilla "
               "cluster balance`.");
    warn(t, arena, TOLERANCE_MIN_ISR,
         t->n_racks > 1 ? "broker or rack" : "broker",
         "whose min.insync.replicas is above the majority",
         "That adds no durability. For three replicas, "
         "run `flotilla config set --topic TOPIC min.insync.replicas=2`.");
    t->warnings[TOLERANCE_VOTERS] = voters_warning(t);
}
