/* Copies of a broker's disk: restored in its place, or started beside it.
 *
 * Flotilla guarantees nothing if no reachable broker can detect the copy. So a
 * copy that passes its startup check undetected is stopped before its Raft
 * groups run, and the real disk is put back. The test fails if a broker that
 * could have detected the copy was up the whole time. */
#include <string.h>

#include "broker/broker_impl.h"
#include "jepsen/support/random.h"
#include "net/front.h"
#include "raft/group/group_impl.h"
#include "raft/peer/transport_impl.h"
#include "tests/sim/whole/impl.h"
#include "tests/sim/whole/tier/tier.h"

/* How long a network partition and a process pause can delay a rejection. */
#define REFUSAL_NS (SIM_TCP_TIMEOUT_NS + 10 * SIM_S)

static bool is_duplicate(const char *sentence)
{
    return strstr(sentence, "is already running") != NULL;
}

/* Whether the broker's disk may be copied. A Raft group's sole voter is
 * excluded, because no other broker could supply the entries that it loses. */
static bool may_be_copied(const struct whole_broker *b)
{
    if (!b->ready || b->stopping) {
        return false;
    }
    for (unsigned k = 0; k < broker_n_shards(b->broker); k++) {
        const struct raft_host *host = broker_shard(b->broker, k)->host;
        for (uint32_t i = 0; i < host->n_groups; i++) {
            if (members_only_self_votes(host->groups[i])) {
                return false;
            }
        }
    }
    return true;
}

/* ---- rollback ------------------------------------------------------------ */
static void restore(void *arg)
{
    struct world *w = arg;
    struct copies *c = &w->copies;
    struct whole_broker *b = &w->brokers[w->plan.rotten];
    if (w->phase == PHASE_CHAOS && may_be_copied(b)) {
        sim_note(w->sim, "b%d is restored from its backup", b->at);
        w->storm.struck_ns = sim_now_ns(w->sim);
        broker_crash(b, SIM_KILL);
        c->actual = sim_disk_copy(b->node);
        sim_disk_restore(b->node, c->backup);
        for (int i = 0; i < w->plan.n_brokers; i++) {
            c->ready_starts[i] =
                w->brokers[i].ready ? sim_node_starts(w->brokers[i].node) : 0;
        }
        uint64_t ns = prng_between(&w->prng, 10, 5000) * SIM_MS;
        broker_restart_later(b, ns);
        if (c->away != NULL) {
            broker_restart_later(c->away, ns);
        }
    } else if (c->away != NULL) {
        broker_restart_now(c->away);
    }
    sim_disk_copy_free(c->backup);
    c->backup = NULL;
}

/* Backs up a broker's disk and schedules the restore. Often crashes a second
 * broker too, so that the two form a majority that lacks the records written
 * after the backup. */
bool copies_roll_back(struct world *w)
{
    struct copies *c = &w->copies;
    struct whole_broker *b = &w->brokers[w->plan.rotten];
    if (c->backup != NULL || c->actual != NULL || !may_be_copied(b)) {
        return false;
    }
    /* Wait until an earlier rollback is over, or judge_restored would mistake
     * it for the new rollback. */
    if (peer_history_current(b->broker)->rolled_back ||
        peer_history_is_writing(b->broker)) {
        return false;
    }
    c->backup = sim_disk_copy(b->node);
    c->away = &w->brokers[broker_any(w, &w->prng)];
    if (c->away != b && sim_node_up(c->away->node)) {
        broker_crash(c->away, SIM_KILL);
    } else {
        c->away = NULL;
    }
    uint64_t ns = prng_between(&w->prng, 200, 15000) * SIM_MS;
    sim_at(w->sim, sim_now_ns(w->sim) + ns, restore, w);
    return true;
}

/* Fails if one of the initial brokers could have detected the rollback. They
 * are the seeds, so the restored broker knows their addresses. */
static void check_no_witness(struct world *w, const struct whole_broker *b)
{
    const struct broker *restored = b->broker;
    for (int i = 0; i < w->plan.n_founders; i++) {
        const struct whole_broker *other = &w->brokers[i];
        if (!other->ready || drainer_has(w, i) || drainer_has(w, b->at) ||
            sim_node_starts(other->node) != w->copies.ready_starts[i]) {
            continue;
        }
        struct run_mark mark = history_peer_mark(
            peer_history_current(other->broker), restored->identity.node,
            &restored->identity.directory);
        if (!history_covers(peer_history_current(restored), &mark)) {
            sim_fail(w->sim, "b%d votes, though b%d knows it was rolled back",
                     b->at, i);
        }
    }
}

static void judge_restored(struct world *w, struct whole_broker *b)
{
    struct copies *c = &w->copies;
    if (b->broker == NULL || !b->broker->start_check.passed) {
        return;
    }
    bool timed_out = b->broker->start_check.timed_out;
    if (!timed_out) {
        check_no_witness(w, b);
    }
    if (peer_history_current(b->broker)->rolled_back &&
        peer_history_is_on_disk(b->broker)) {
        probe_wiped(w, b->at);
        w->result.restored++;
    } else {
        sim_note(w->sim, "b%d gets its real disk back", b->at);
        broker_crash(b, SIM_KILL);
        sim_disk_restore(b->node, c->actual);
        broker_restart_later(b, 10 * SIM_MS);
    }
    sim_disk_copy_free(c->actual);
    c->actual = NULL;
}

/* ---- clones -------------------------------------------------------------- */
static void clone_end(struct world *w)
{
    w->copies.clone = NULL;
    w->copies.clone_ended_ns = sim_now_ns(w->sim);
    if (sim_node_up(w->copies.clone_node)) {
        sim_node_crash(w->copies.clone_node, SIM_KILL);
    }
}

static void clone_ready(void *arg, struct broker *broker)
{
    (void)broker;
    sim_fail(((struct world *)arg)->sim, "a clone serves clients");
}

static void clone_failed(void *arg, const char *sentence)
{
    struct world *w = arg;
    int at = w->copies.original->at;
    if (!is_duplicate(sentence) && !nemesis_rots(w, at) &&
        !drainer_has(w, at)) {
        sim_fail(w->sim, "the clone of b%d cannot run: %s", at, sentence);
    }
    w->result.cloned += is_duplicate(sentence);
    clone_end(w);
}

static void clone_boot(struct env *env, void *arg)
{
    struct world *w = arg;
    struct copies *c = &w->copies;
    struct broker_options options = {
        .front = &net_front,
        .n_shards = w->plan.n_shards,
        .config = broker_config_on(c->original, "clone"),
        .store = tier_world_store(w),
        .ready = clone_ready,
        .failed = clone_failed,
        .arg = w,
    };
    (void)env;
    for (unsigned i = 0; i < options.n_shards; i++) {
        options.envs[i] = sim_env(c->clone_node, i);
    }
    c->clone = broker_start(&options);
}

bool copies_clone(struct world *w, struct whole_broker *b)
{
    struct copies *c = &w->copies;
    if (c->clone_node == NULL) {
        c->clone_node = sim_node_add(w->sim, "clone", w->plan.n_shards);
        if (w->plan.spread) {
            sim_disk_mount(c->clone_node, SECOND_DISK);
        }
    }
    if (sim_node_up(c->clone_node) || !may_be_copied(b) ||
        (c->original != NULL && c->original != b &&
         sim_now_ns(w->sim) < c->clone_ended_ns + REFUSAL_NS)) {
        return false;
    }
    sim_note(w->sim, "b%d is cloned", b->at);
    struct sim_disk_copy *copy = sim_disk_copy(b->node);
    sim_disk_restore(c->clone_node, copy);
    sim_disk_copy_free(copy);
    c->original = b;
    c->original_starts = sim_node_starts(b->node);
    memset(c->heard_ms, 0, sizeof c->heard_ms);
    /* Sometimes cut the clone off from the original, so that only the peers can
     * detect the clone. */
    if (prng_chance(&w->prng, 1, 2)) {
        sim_net_cut_both(w->sim, c->clone_node, b->node);
    }
    sim_node_start(c->clone_node, clone_boot, w);
    return true;
}

static bool original_still_runs(const struct copies *c)
{
    return c->original->ready && !c->original->stopping &&
           sim_node_starts(c->original->node) == c->original_starts;
}

/* A clone waits in vain for a paused original, and then starts. One that was
 * copied before its first metadata snapshot has no address to wait for. */
static bool had_nothing_to_wait_for(const struct world *w)
{
    const struct copies *c = &w->copies;
    return sim_node_paused_until(c->original->node) > sim_now_ns(w->sim) &&
           image_broker(metadata_image(c->clone->metadata),
                        c->clone->identity.node) == NULL;
}

static void judge_clone(struct world *w)
{
    const struct copies *c = &w->copies;
    if (!c->clone->start_check.passed) {
        return;
    }
    if (!c->clone->start_check.timed_out && original_still_runs(c) &&
        !had_nothing_to_wait_for(w) && !drainer_has(w, c->original->at)) {
        sim_fail(w->sim, "the clone of b%d has not noticed its original",
                 c->original->at);
    }
    clone_end(w);
}

/* Fails if broker `b` accepted the clone although `b` was connected to the
 * original broker and had heard from it recently. */
static void check_not_displaced(struct world *w, const struct whole_broker *b)
{
    struct copies *c = &w->copies;
    if (!b->ready || b == c->original || c->clone->metadata == NULL ||
        !original_still_runs(c)) {
        c->heard_ms[b->at] = 0;
        return;
    }
    const struct transport *t = broker_shard(b->broker, 0)->transport;
    const struct peer *peer = peer_find(t, c->original->at + 1);
    uint64_t clone = c->clone->transports[0]->incarnation;
    uint64_t heard_ms = c->heard_ms[b->at];
    bool has_clone = false;
    for (const struct incoming *in = t->incoming; in != NULL;
         in = in->hh.next) {
        has_clone |= in->peer != NULL && in->incarnation == clone;
    }
    if (has_clone && heard_ms != 0 &&
        env_now_ms(t->env) - heard_ms < t->options.silence_ms / 2) {
        sim_fail(w->sim, "b%d takes a clone for b%d, which is connected", b->at,
                 c->original->at);
    }
    bool connected = peer != NULL && !has_clone &&
                     peer->links[LANE_MAIN].state == LINK_UP &&
                     peer->links[LANE_MAIN].incarnation ==
                         c->original->broker->transports[0]->incarnation;
    c->heard_ms[b->at] = connected ? peer->heard_ms : 0;
}

bool copies_excuse(const struct whole_broker *b, const char *sentence)
{
    const struct copies *c = &b->world->copies;
    return is_duplicate(sentence) && b == c->original &&
           (sim_node_up(c->clone_node) ||
            sim_now_ns(b->world->sim) < c->clone_ended_ns + REFUSAL_NS);
}

bool copies_event(struct world *w, struct sim_node *node)
{
    struct copies *c = &w->copies;
    struct whole_broker *restored = &w->brokers[w->plan.rotten];
    if (c->clone != NULL && !sim_node_up(c->clone_node)) {
        clone_end(w); /* the clone has exited after reading corrupt bytes */
    }
    if (c->clone != NULL && node == c->clone_node) {
        judge_clone(w);
    }
    for (int i = 0; c->clone != NULL && i < w->plan.n_brokers; i++) {
        if (node == w->brokers[i].node) {
            check_not_displaced(w, &w->brokers[i]);
        }
    }
    if (c->actual == NULL || node != restored->node) {
        return true;
    }
    judge_restored(w, restored);
    return false;
}

void copies_free(struct world *w)
{
    sim_disk_copy_free(w->copies.backup);
    sim_disk_copy_free(w->copies.actual);
}
