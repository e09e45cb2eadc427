#include "broker/health.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "broker/broker_impl.h"
#include "broker/cluster_health.h"
#include "broker/peers/fitness_text.h"
#include "broker/peers/peer_status.h"
#include "broker/tier/store_monitor.h"
#include "metadata/placement/replace_disk.h"

static bool has_local_replica(const struct broker *b,
                              const struct image_partition *p)
{
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == b->identity.node) {
            return true;
        }
    }
    return false;
}

/* Whether a leader seen since startup reports the local replica as in sync. */
static bool is_in_sync(const struct broker *b, const struct partition_id *id)
{
    const struct broker_shard *s = b->shards[0];
    const struct shard_leader *known = shard_leader_find(s, id);
    return known != NULL && known->leader >= 0 && s->peer_status != NULL &&
           shard_replica_is_in_sync(s, id, known->leader, b->identity.node);
}

/* Whether a local replica delays readiness. As in the cluster's health, one
 * that a move is adding does not: its copy may be throttled for hours. */
static bool is_behind(const struct broker *b, const struct image_topic *topic,
                      int32_t partition)
{
    const struct partition_id id = {.topic = topic->id, .partition = partition};
    return has_local_replica(b, &topic->partitions[partition]) &&
           !image_move_adds(image_move(b->shards[0]->image, &id),
                            b->identity.node) &&
           !is_in_sync(b, &id);
}

/* A position in the list of all partitions. */
struct partition_cursor {
    int topic;
    int32_t partition;
};

/* Advances to the next local replica that is not in sync; false if none. */
static bool next_behind(const struct broker *b, struct partition_cursor *at)
{
    const struct image_topic *const *topics = NULL;
    int n = image_topics(b->shards[0]->image, &topics);
    for (; at->topic < n; at->topic++, at->partition = 0) {
        const struct image_topic *t = topics[at->topic];
        for (; at->partition < t->n_partitions; at->partition++) {
            if (is_behind(b, t, at->partition)) {
                return true;
            }
        }
    }
    return false;
}

/* The disk is still busy for a while after the replicas have joined the ISR.
 * If another broker stopped then, every commit would wait for this disk. */
static bool is_recovering(const struct broker *b)
{
    const struct peer_status_view *view = b->shards[0]->peer_status;
    return view != NULL && !b->stopping &&
           peer_status_nodes_have(peer_status_recovering(view),
                                  b->identity.node);
}

void health_update_in_sync(struct broker *b)
{
    struct partition_cursor at = {0, 0};
    const struct image_topic *const *topics = NULL;
    if (b->was_in_sync || !b->ready || is_recovering(b)) {
        return;
    }
    /* Check the last lagging replica first, to avoid scanning all of them. */
    const struct image_topic *last =
        image_topic_by_id(b->shards[0]->image, &b->behind.topic);
    if (last != NULL && b->behind.partition < last->n_partitions &&
        is_behind(b, last, b->behind.partition)) {
        return;
    }
    if (next_behind(b, &at)) {
        image_topics(b->shards[0]->image, &topics);
        b->behind = (struct partition_id){.topic = topics[at.topic]->id,
                                          .partition = at.partition};
    } else {
        b->was_in_sync = true;
    }
}

/* Lists the lagging local replicas: "orders/3, orders/9, ...". */
static void name_behind(const struct broker *b, char *out, size_t size)
{
    struct partition_cursor at = {0, 0};
    struct partition_examples e = {0};
    const struct image_topic *const *topics = NULL;
    image_topics(b->shards[0]->image, &topics);
    for (; e.n <= PARTITION_EXAMPLES_MAX && next_behind(b, &at);
         at.partition++) {
        partition_examples_add(&e, topics[at.topic]->name, at.partition);
    }
    snprintf(out, size, "%s", e.names + strlen(": "));
}

static void check_service(const struct broker *b, struct health_check *c)
{
    struct fitness f = peer_status_fitness(
        b->ready ? b->shards[0]->peer_status : NULL, b->identity.node);
    /* An isolated broker passes the check, because it may be the only survivor,
     * and clients must still reach it. */
    c->ok = !(f.demoted && f.out_of_service && fitness_is_faulty(f)) ||
            f.cause == FITNESS_ISOLATED;
    if (!c->ok) {
        fitness_describe(f, c->why, sizeof c->why);
    }
}

static enum store_gate store_gate_of(struct broker *b)
{
    return store_monitor_gate(
        b, b->ready && peer_status_any_uses_store(b->shards[0]->peer_status));
}

bool health_lacks_store(struct broker *b)
{
    return store_gate_is_blocked(store_gate_of(b));
}

static void check_store(struct broker *b, struct health_check *c)
{
    enum store_gate gate = store_gate_of(b);
    /* Before the broker serves, HEALTH_STARTED says why it is not ready. */
    c->ok = !b->ready || gate == STORE_GATE_OPEN;
    if (!c->ok) {
        snprintf(c->why, sizeof c->why, "%s", store_gate_reason(gate));
    }
}

struct erasure_health broker_erasure_health(const struct broker *b)
{
    struct erasure_health health = {
        .deadline_ms =
            ERASURE_DEADLINE_INTERVALS *
            (uint64_t)broker_config_int(b->config, "log.erase.interval.ms")};
    for (unsigned i = 0; i < BROKER_SHARDS_MAX; i++) {
        erasure_status_add(&health.status, erasure_status_read(&b->erasure[i]));
    }
    return health;
}

void broker_health(struct broker *b, struct health *out)
{
    static const char *const names[] = {
        [HEALTH_STARTED] = "started",
        [HEALTH_REGISTERED] = "registered",
        [HEALTH_IN_SYNC] = "replicas-were-in-sync",
        [HEALTH_CREDENTIALS] = "oauth-keys",
        [HEALTH_IN_SERVICE] = "in-service",
        [HEALTH_STORE] = "tier-store",
    };
    struct health_check *c = out->checks;
    ASSERT(env_is_current(b->env));
    memset(out, 0, sizeof *out);
    out->corrupt_replicas = atomic_load(&b->corrupt_replicas);
    out->has_diverged_files = atomic_load(&b->has_diverged_files);
    health_update_in_sync(b);
    for (int i = 0; i < HEALTH_CHECKS; i++) {
        c[i].name = names[i];
    }
    c[HEALTH_STARTED].ok = b->ready && !b->stopping;
    c[HEALTH_REGISTERED].ok =
        b->metadata != NULL && metadata_is_heard(b->metadata);
    c[HEALTH_IN_SYNC].ok = b->was_in_sync;
    c[HEALTH_CREDENTIALS].ok = !b->options.front->lacks_credentials(
        b->front_shared, c[HEALTH_CREDENTIALS].why, sizeof c->why);
    check_service(b, &c[HEALTH_IN_SERVICE]);
    check_store(b, &c[HEALTH_STORE]);
    if (!c[HEALTH_STARTED].ok) {
        const char *what = b->stopping ? "" : broker_waiting_for(b);
        snprintf(c[HEALTH_STARTED].why, sizeof c->why, "%s",
                 b->stopping ? "the broker is shutting down"
                 : what[0] != '\0'
                     ? what
                     : "waiting for a majority of the metadata voters");
    }
    if (!c[HEALTH_REGISTERED].ok) {
        snprintf(c[HEALTH_REGISTERED].why, sizeof c->why,
                 "the controller is not responding");
    }
    if (!c[HEALTH_IN_SYNC].ok && b->ready) {
        name_behind(b, c[HEALTH_IN_SYNC].why, sizeof c->why);
    }
    if (!c[HEALTH_IN_SYNC].ok && c[HEALTH_IN_SYNC].why[0] == '\0') {
        snprintf(c[HEALTH_IN_SYNC].why, sizeof c->why,
                 b->ready && is_recovering(b)
                     ? "the last replicas have only just caught up"
                     : "not checked yet");
    }
}
