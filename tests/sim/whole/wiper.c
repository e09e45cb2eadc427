/* Erases the disks of one or two brokers, once, under load, and then follows
 * the documented procedure: the brokers return with empty disks, and groups
 * that lost their majority are force-recovered. Two disks are erased only when
 * the survivors hold all committed data, so no record may be lost and all other
 * checks apply unchanged. */
#include <stdio.h>
#include <string.h>

#include "broker/broker_impl.h"
#include "jepsen/support/random.h"
#include "metadata/metadata.h"
#include "metadata/placement/replace_disk.h"
#include "raft/group/group_impl.h"
#include "schema/elect_leaders.h"
#include "schema/replace_disk.h"
#include "tests/sim/whole/impl.h"

enum { ELECT_UNCLEAN = 1 }; /* Kafka's value */

struct wiper {
    struct client client;
    struct env_timer timer;
    enum { WIPER_WAITS, WIPER_REPLACES, WIPER_RECOVERS, WIPER_DONE } state;
    /* Bit mask of the brokers whose disk loss has not been reported yet. */
    unsigned untold;
    uint64_t wiped_ns, told_ns;
    bool forced; /* by recover_last_voter */
};

/* Time after which no earlier report is still in flight. */
#define AGAIN_NS (30 * SIM_S)
/* Time after which a report that still fails suggests a lost majority. */
#define STUCK_NS (70 * SIM_S)

static void again(struct wiper *w)
{
    env_timer_start(&w->timer, prng_between(&w->client.prng, 100, 2000));
}

static void replaced(void *arg, const struct answer *answer)
{
    struct wiper *w = arg;
    const struct replace_disk_response *in = answer->response;
    int16_t e = KAFKA_REQUEST_TIMED_OUT;
    if (answer->fate == FATE_ANSWERED) {
        e = in->error_code;
    }
    if (e == KAFKA_NONE) {
        w->untold &= w->untold - 1;
        w->told_ns = sim_now_ns(w->client.world->sim);
        w->state = w->untold == 0 ? WIPER_RECOVERS : WIPER_REPLACES;
    } else if (e != KAFKA_REQUEST_TIMED_OUT && e != KAFKA_NOT_CONTROLLER) {
        sim_fail(w->client.world->sim, "the disk of b%d: %s",
                 __builtin_ctz(w->untold), kafka_error_name(e));
    }
    again(w);
}

static void replace(struct wiper *w)
{
    const struct replace_disk_request q = {
        .broker_id = __builtin_ctz(w->untold) + 1, .accept_data_loss = true};
    client_ask(&w->client, client_any_broker(&w->client), API_REPLACE_DISK, &q,
               replaced, w);
}

static void recovered(void *arg, const struct answer *answer)
{
    /* The response is ignored, because the Raft groups' state shows the
     * result. */
    (void)answer;
    again(arg);
}

/* Requests forced recovery of all partitions. The cluster must reject it where
 * a majority is only temporarily down. */
static void recover(struct wiper *w)
{
    struct elect_leaders_request q;
    elect_leaders_request_init(&q);
    q.election_type = ELECT_UNCLEAN;
    q.n_topic_partitions = -1;
    q.timeout_ms = (int32_t)(w->client.request_ms * 3 / 4);
    client_ask(&w->client, client_any_broker(&w->client), API_ELECT_LEADERS, &q,
               recovered, w);
}

/* Picks the brokers that lose their disks. Spares one seed broker: if all seeds
 * were empty, they would form a new cluster. */
static unsigned draw_lost(struct wiper *w)
{
    const struct plan *p = &w->client.world->plan;
    struct prng *rng = &w->client.prng;
    unsigned stays = 1u << prng_below(rng, (uint64_t)p->n_founders), lost = 0;
    int joined[BROKERS_MAX];
    int n = brokers_joined(w->client.world, joined);
    while (__builtin_popcount(lost) < p->wipes) {
        lost |= 1u << joined[prng_below(rng, (uint64_t)n)] & ~stays;
    }
    return lost;
}

static void restart(struct whole_broker *b)
{
    broker_crash(b, SIM_KILL);
    broker_restart_later(b, prng_between(&b->world->prng, 10, 8000) * SIM_MS);
}

void wiper_replace(struct wiper *w, unsigned lost)
{
    struct world *world = w->client.world;
    for (int i = 0; i < world->plan.n_brokers; i++) {
        if ((lost & 1u << i) != 0) {
            sim_note(world->sim, "b%d loses its disk", i);
            restart(&world->brokers[i]);
            sim_disk_wipe(world->brokers[i].node);
            probe_wiped(world, i);
            world->result.faults++;
            world->result.wiped++;
        }
    }
    w->untold = lost;
    w->wiped_ns = sim_now_ns(world->sim);
    w->state = WIPER_REPLACES;
}

/* Runs as a separate event, because one node cannot be stopped from within
 * another. */
static void wipe(void *arg)
{
    struct wiper *w = arg;
    struct world *world = w->client.world;
    unsigned lost = draw_lost(w);
    int alone = -1;
    if (world->plan.wipes > 1 && !probe_survives(world, lost, &alone)) {
        return;
    }
    world->result.forced += probe_lacks_majority(world, lost);
    wiper_replace(w, lost);
    if (alone >= 0) {
        restart(&world->brokers[alone]);
        world->brokers[alone].goes_alone = true;
    }
    if (alone >= 0 && world->options.corrupt) {
        world->plan.rotten = alone;
        corruption_hit_survivor(&world->brokers[alone]);
    }
}

/* Returns the replacement brokers that still wait for permission to join. A
 * delayed heartbeat from the old broker revokes that permission. */
static unsigned still_waiting(const struct wiper *w)
{
    const struct world *world = w->client.world;
    unsigned waiting = 0;
    if (sim_now_ns(world->sim) < w->told_ns + AGAIN_NS) {
        return 0;
    }
    for (int i = 0; i < world->plan.n_brokers; i++) {
        const struct whole_broker *b = &world->brokers[i];
        const struct metadata *m =
            b->broker == NULL ? NULL : b->broker->metadata;
        if (m != NULL && metadata_group(m) == NULL &&
            strstr(metadata_waiting_for(m), "node replace-disk") != NULL) {
            waiting |= 1u << i;
        }
    }
    return waiting;
}

/* Whether the metadata voters are only this broker and those in `lost`. */
static bool is_last_voter(const struct whole_broker *b, unsigned lost)
{
    const struct metadata *m = b->broker == NULL ? NULL : b->broker->metadata;
    const struct group *g = m == NULL ? NULL : metadata_group(m);
    unsigned voters = 0;
    for (int i = 0; g != NULL && i < g->members.n; i++) {
        if (g->members.list[i].role == MEMBER_VOTER) {
            voters |= 1u << (g->members.list[i].node - 1);
        }
    }
    return (lost & 1u << b->at) == 0 && voters == (lost | 1u << b->at);
}

/* While a dead metadata voter is being replaced, only two vote. Losing one of
 * their disks is the second failure of three, and needs a forced recovery. */
static void recover_last_voter(void *arg)
{
    struct wiper *w = arg;
    struct world *world = w->client.world;
    for (int i = 0; i < world->plan.n_brokers && !w->forced; i++) {
        if (w->untold != 0 && is_last_voter(&world->brokers[i], w->untold)) {
            restart(&world->brokers[i]);
            world->brokers[i].goes_alone = w->forced = true;
        }
    }
}

static void tick(struct env_timer *timer)
{
    struct wiper *w = timer->arg;
    struct world *world = w->client.world;
    if (w->state == WIPER_RECOVERS) {
        w->untold = still_waiting(w);
        w->state = w->untold == 0 ? WIPER_RECOVERS : WIPER_REPLACES;
    }
    if (w->state == WIPER_WAITS) {
        sim_at(world->sim, sim_now_ns(world->sim), wipe, w);
        env_timer_start(
            timer, prng_between(&w->client.prng, 1, world->plan.change_ms_max));
    } else if (w->state == WIPER_REPLACES) {
        if (world->plan.wipes == 1 &&
            sim_now_ns(world->sim) > w->wiped_ns + STUCK_NS &&
            world->phase != PHASE_CHAOS) {
            sim_at(world->sim, sim_now_ns(world->sim), recover_last_voter, w);
        }
        replace(w);
    } else if (w->state == WIPER_RECOVERS && probe_misses_disks(world)) {
        recover(w);
    } else {
        w->state = WIPER_DONE;
        /* Keep the timer running, because wiper_replace may add work. */
        again(w);
    }
}

/* ---- lifecycle ----------------------------------------------------------- */
static void boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct wiper *w = c->actor;
    uint64_t ms = c->world->plan.stop_ns / SIM_MS;
    env_timer_init(env, &w->timer, tick, w);
    if (c->world->plan.wipes == 0) {
        w->state = WIPER_DONE;
        ms = 0;
    }
    env_timer_start(&w->timer, prng_between(&c->prng, ms / 10, ms));
}

void wiper_add(struct world *w)
{
    w->wiper = calloc(1, sizeof *w->wiper);
    client_add(w, &w->wiper->client, "wiper", boot, w->wiper);
    w->wiper->client.version[API_ELECT_LEADERS] = 2;
}

struct sim_node *wiper_node(const struct wiper *w)
{
    return w->client.node;
}

bool wiper_done(const struct wiper *w)
{
    return w->state == WIPER_DONE;
}

void wiper_free(struct wiper *w)
{
    client_drop(&w->client);
    free(w);
}
