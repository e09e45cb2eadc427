/* The leaders of partitions that this broker knows by itself. A role change is
 * told to every shard, so that each answers Metadata by the newest the broker
 * knows. */
#include "base/assert.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/limits.h"
#include "broker/peers/peer_status.h"
#include "metadata/placement/force_recover.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/image/topic_history.h"

struct shard_leader *shard_leader_find(const struct broker_shard *s,
                                       const struct partition_id *id)
{
    struct shard_leader *known = NULL;
    HASH_FIND(hh, s->leaders, id, sizeof *id, known);
    return known;
}

/* Its broker may be up again, but the group has not had a leader since. */
static bool led_on_lost_disk(const struct broker_shard *s,
                             const struct image_partition *recorded,
                             const struct partition_id *id)
{
    const struct image_move *move = image_move(s->image, id);
    return image_has_lost(s->image, id, recorded->leader) &&
           (move == NULL || recorded->leader_epoch < move->alone_term);
}

/* The leader's replica, or most of them, though their brokers are up. */
static bool is_offline(const struct broker_shard *s,
                       const struct image_partition *recorded,
                       const struct partition_id *id)
{
    int n = 0;
    for (int i = 0; i < recorded->n_replicas; i++) {
        n += peer_status_is_offline(s->peer_status, id,
                                    recorded->replicas[i].node);
    }
    return 2 * n >= recorded->n_replicas ||
           peer_status_is_offline(s->peer_status, id, recorded->leader);
}

/* A broker that is fenced may vote all the same: it is back while no controller
 * is there to say so. */
static int n_may_vote(const struct broker_shard *s,
                      const struct partition_id *id,
                      const struct group_replica *replicas, int n)
{
    int count = 0;
    for (int i = 0; i < n; i++) {
        node_id node = replicas[i].node;
        count += (shard_broker_is_up(s, node) ||
                  peer_status_is_reached(s->peer_status, node)) &&
                 !image_is_lost(s->image, &replicas[i]) &&
                 !peer_status_is_offline(s->peer_status, id, node);
    }
    return count;
}

/* Nobody records that a leader has stepped down for want of followers. Who
 * votes during a move only the group knows: then too few must be left for any
 * list of voters on the way. */
static bool lacks_majority(const struct broker_shard *s,
                           const struct image_partition *recorded,
                           const struct partition_id *id)
{
    const struct image_move *move = image_move(s->image, id);
    if (move == NULL) {
        return 2 * n_may_vote(s, id, recorded->replicas,
                              recorded->n_replicas) <=
               recorded->n_replicas;
    }
    struct group_replica left[SURVIVORS_MAX];
    int n = n_may_vote(s, id, left, image_survivors(s->image, id, left));
    return move->alone == 0 && 2 * n < move->n_origin && 2 * n < move->n_target;
}

/* The replica here cannot hear this broker, although other brokers can. */
static bool is_behind_broken_link(const struct broker_shard *s, node_id node)
{
    return node != broker_node(s->broker) &&
           peer_status_fitness(s->peer_status, node).partly_connected &&
           peer_status_fitness(s->peer_status, broker_node(s->broker))
               .partly_connected;
}

/* Whether a local replica would hear from the recorded leader if it still led.
 * A follower that was removed or went offline never reports a leader again, so
 * its last report of no leader must not override the metadata. */
static bool would_hear_leader(const struct broker_shard *s,
                              const struct image_partition *recorded,
                              const struct partition_id *id)
{
    node_id self = broker_node(s->broker);
    if (recorded->leader == self) {
        return true;
    }
    for (int i = 0; i < recorded->n_replicas; i++) {
        if (recorded->replicas[i].node == self) {
            return !peer_status_is_offline(s->peer_status, id, self) &&
                   !is_behind_broken_link(s, recorded->leader);
        }
    }
    return false;
}

/* A demoted broker may be fenced because it has lost track of the controller,
 * and still lead the partitions that no other broker can. */
static bool may_lead(const struct broker_shard *s, node_id node)
{
    struct fitness f = peer_status_fitness(s->peer_status, node);
    return shard_broker_is_up(s, node) ||
           (f.demoted && !f.recovering && f.cause > FITNESS_UNSTABLE &&
            peer_status_is_reached(s->peer_status, node));
}

void shard_leader_of(const struct broker_shard *s,
                     const struct image_topic *topic, int32_t partition,
                     node_id *leader, int32_t *epoch)
{
    ASSERT(partition >= 0 && partition < topic->n_partitions);
    const struct image_partition *recorded = &topic->partitions[partition];
    *leader = recorded->leader;
    *epoch = recorded->leader_epoch;
    struct partition_id id = {.topic = topic->id, .partition = partition};
    const struct shard_leader *known = shard_leader_find(s, &id);
    if (known != NULL && known->epoch >= recorded->leader_epoch &&
        !(known->leader < 0 && known->epoch == recorded->leader_epoch &&
          !would_hear_leader(s, recorded, &id))) {
        /* a group at rest takes many seconds to miss its followers */
        bool lost = s->caught_up && lacks_majority(s, recorded, &id);
        *leader = lost ? -1 : known->leader;
        *epoch = known->epoch;
        return;
    }
    if (!may_lead(s, *leader) || led_on_lost_disk(s, recorded, &id) ||
        is_offline(s, recorded, &id) || lacks_majority(s, recorded, &id)) {
        *leader = -1; /* clients ask again until another leads */
    }
}

bool shard_expects_leader(const struct broker_shard *s,
                          const struct image_topic *topic, int32_t partition,
                          uint64_t longer_ms)
{
    struct partition_id id = {.topic = topic->id, .partition = partition};
    const struct shard_leader *known = shard_leader_find(s, &id);
    uint64_t now_ms = env_now_ms(s->env);
    bool affected =
        known != NULL && now_ms < known->expected_until_ms + longer_ms;
    if (!affected && now_ms >= s->failover.until_ms + longer_ms) {
        return false;
    }
    const struct image_partition *recorded = &topic->partitions[partition];
    int reached = 0;
    node_id leader;
    int32_t epoch;
    for (int i = 0; i < recorded->n_replicas; i++) {
        node_id node = recorded->replicas[i].node;
        affected = affected || node == s->failover.node;
        reached += node == s->broker->identity.node ||
                   peer_status_is_reached(s->peer_status, node);
    }
    shard_leader_of(s, topic, partition, &leader, &epoch);
    return affected && leader < 0 && 2 * reached > recorded->n_replicas;
}

/* ---- learning ------------------------------------------------------------ */
struct leader_news {
    struct env_post post;
    struct broker_shard *shard;
    struct partition_id id;
    node_id leader;
    int32_t epoch;
    log_index version; /* of the image in which the topic was there */
};

static void leader_learn(struct broker_shard *s, const struct partition_id *id,
                         node_id leader, int32_t epoch)
{
    struct shard_leader *known = shard_leader_find(s, id);
    if (known == NULL) {
        if (leader < 0) {
            return;
        }
        known = mem_zalloc(sizeof *known);
        known->id = *id;
        known->leader = leader;
        known->epoch = epoch;
        HASH_ADD(hh, s->leaders, id, sizeof known->id, known);
    } else if (leader < 0) {
        if (known->leader >= 0) {
            known->expected_until_ms = env_now_ms(s->env) + LIMIT_FAILOVER_MS;
        }
        known->leader = -1; /* the epoch stays: it never goes back */
        return;
    } else if (epoch >= known->epoch) {
        known->leader = leader;
        known->epoch = epoch;
    }
    /* told by the leader alone, and when it is ready: a follower hears of it
     * a moment before it can append */
    if (s->index == 0 && s->broker->metadata != NULL &&
        leader == s->broker->identity.node) {
        metadata_report_leader(s->broker->metadata, id, leader, epoch);
    }
}

void shard_leader_forget(struct broker_shard *s, const struct partition_id *id)
{
    struct shard_leader *known = shard_leader_find(s, id);
    if (known != NULL) {
        HASH_DEL(s->leaders, known);
        mem_free(known);
    }
}

static void leader_news_arrived(struct env_post *post)
{
    struct leader_news *news = post->arg;
    const struct image *image = news->shard->image;
    bool deleted = image_version(image).v > news->version.v &&
                   image_stored_topic(image, &news->id.topic) == NULL;
    if (!deleted) { /* else nobody would forget it any more */
        leader_learn(news->shard, &news->id, news->leader, news->epoch);
    }
    mem_free(news);
}

void shard_leader_tell(struct broker_shard *from, const struct partition_id *id,
                       node_id leader, int32_t epoch)
{
    struct broker *b = from->broker;
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        if (i == from->index) {
            leader_learn(from, id, leader, epoch);
            continue;
        }
        struct leader_news *news = mem_zalloc(sizeof *news);
        news->post = (struct env_post){.cb = leader_news_arrived, .arg = news};
        news->shard = b->shards[i];
        news->id = *id;
        news->leader = leader;
        news->epoch = epoch;
        news->version = image_version(from->image);
        env_post(b->shards[i]->env, &news->post);
    }
}

void shard_leaders_free(struct broker_shard *s)
{
    struct shard_leader *known = NULL;
    struct shard_leader *next = NULL;
    HASH_ITER(hh, s->leaders, known, next)
    {
        HASH_DEL(s->leaders, known);
        mem_free(known);
    }
}
