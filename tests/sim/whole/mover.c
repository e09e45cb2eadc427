/* A client that reassigns partitions, changes their replica counts, and
 * sometimes cancels a move, regardless of faults. The other clients check the
 * invariants meanwhile. The final check verifies that every move finished. */
#include <stdio.h>

#include "jepsen/support/random.h"
#include "schema/alter_partition_reassignments.h"
#include "tests/sim/whole/background/background.h"
#include "tests/sim/whole/impl.h"
#include "tests/sim/whole/registers/registers.h"

#define MOVE_MS 5000

struct mover {
    struct client client;
    struct env_timer timer;
    bool asked;
    char topic[16]; /* of the last move */
    int32_t partition;
    bool same; /* move the same partition again soon */
};

/* Schedules the next request. A move usually gets time to finish, but is
 * sometimes changed before or just as it finishes. */
static void again(struct mover *m)
{
    struct prng *rng = &m->client.prng;
    m->same = prng_chance(rng, 1, 3);
    env_timer_start(
        &m->timer,
        m->same ? prng_between(rng, 1, 1000)
                : prng_between(rng, 500, m->client.world->plan.change_ms_max));
}

static void done(void *arg, const struct answer *answer)
{
    struct mover *m = arg;
    const struct alter_partition_reassignments_response *in = answer->response;
    struct world *w = m->client.world;
    m->asked = false;
    if (answer->fate == FATE_ANSWERED) {
        int16_t e = in->error_code;
        if (e == KAFKA_NONE && in->n_responses == 1 &&
            in->responses[0].n_partitions == 1) {
            e = in->responses[0].partitions[0].error_code;
        }
        if (e == KAFKA_NONE) {
            w->result.moves++;
        } else if (e == KAFKA_INVALID_REPLICA_ASSIGNMENT &&
                   w->drainer != NULL) {
            /* Tolerate this error: the move may have named a drained broker. */
        } else if (e != KAFKA_REQUEST_TIMED_OUT && e != KAFKA_NOT_CONTROLLER &&
                   e != KAFKA_NO_REASSIGNMENT_IN_PROGRESS) {
            sim_fail(w->sim, "%s: a move: %s, %d", m->client.name,
                     kafka_error_name(e), e);
        }
    }
    again(m);
}

/* Picks random brokers: at least three if a disk may be corrupted or lost, and
 * not all of them if brokers are drained. */
static int draw_nodes(struct mover *m, int32_t out[BROKERS_MAX])
{
    const struct plan *p = &m->client.world->plan;
    struct prng *rng = &m->client.prng;
    bool rots = plan_loses_data(p);
    int joined[BROKERS_MAX];
    int n_joined = brokers_joined(m->client.world, joined);
    int most = n_joined - (p->drains && n_joined > 3);
    most = most < 5 ? most : 5;
    int least = rots || p->wipes > 0 || prng_chance(rng, 2, 3) ? 3 : 1;
    int n = (int)prng_between(rng, (uint64_t)least, (uint64_t)most);
    for (int i = 0; i < n_joined; i++) {
        out[i] = joined[i] + 1;
    }
    for (int i = 0; i < n; i++) {
        int k = i + (int)prng_below(rng, (uint64_t)(n_joined - i));
        int32_t node = out[k];
        out[k] = out[i];
        out[i] = node;
    }
    return n;
}

static void draw_partition(struct mover *m)
{
    const struct plan *p = &m->client.world->plan;
    struct prng *rng = &m->client.prng;
    if (m->client.world->registers != NULL && prng_chance(rng, 3, 4)) {
        registers_draw_partition(rng, m->topic, &m->partition);
        return;
    }
    if (p->erases && prng_chance(rng, 1, 2)) {
        eraser_draw_partition(rng, m->topic, &m->partition);
        return;
    }
    int topic = (int)prng_below(rng, (uint64_t)p->n_topics);
    topic_name(topic, m->topic);
    m->partition = (int32_t)prng_below(rng, (uint64_t)p->n_partitions[topic]);
}

static void tick(struct env_timer *timer)
{
    struct mover *m = timer->arg;
    struct world *w = m->client.world;
    struct prng *rng = &m->client.prng;
    int32_t nodes[BROKERS_MAX];
    if (w->phase != PHASE_CHAOS) {
        return;
    }
    if (!m->same || m->topic[0] == '\0') {
        draw_partition(m);
    }
    struct alter_partition_reassignments_request q;
    struct alter_partition_reassignments_request_partition p = {
        .partition_index = m->partition,
        .replicas = nodes,
        .n_replicas = draw_nodes(m, nodes)};
    if (prng_chance(rng, 1, m->same ? 2 : 5)) {
        p.replicas = NULL; /* cancels the reassignment */
        p.n_replicas = -1;
    }
    struct alter_partition_reassignments_request_topic t = {
        .name = wire_str_of(m->topic), .partitions = &p, .n_partitions = 1};
    alter_partition_reassignments_request_init(&q);
    q.timeout_ms = MOVE_MS;
    q.topics = &t;
    q.n_topics = 1;
    m->asked = true;
    client_ask(&m->client, client_any_broker(&m->client),
               API_ALTER_PARTITION_REASSIGNMENTS, &q, done, m);
}

static void boot(struct env *env, void *arg)
{
    struct client *c = arg;
    struct mover *m = c->actor;
    env_timer_init(env, &m->timer, tick, m);
    again(m);
}

void mover_add(struct world *w)
{
    w->mover = calloc(1, sizeof *w->mover);
    client_add(w, &w->mover->client, "mover", boot, w->mover);
}

struct sim_node *mover_node(const struct mover *m)
{
    return m->client.node;
}

bool mover_done(const struct mover *m, char *why, size_t why_size)
{
    if (m->asked) {
        snprintf(why, why_size, "a move was asked for");
        return false;
    }
    return probe_moves_over(m->client.world, why, why_size);
}

void mover_free(struct mover *m)
{
    client_drop(&m->client);
    free(m);
}
