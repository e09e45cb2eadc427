/* Replica membership. Passes each partition's desired replicas from the
 * metadata to its local Raft group, and reports the group's actual members from
 * its leader back to the metadata. */
#include "base/assert.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/shard/copy_rate.h"
#include "broker/peers/peer_status.h"
#include "metadata/image/config_effective.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/placement/drain.h"
#include "metadata/member/replica_reports.h"
#include "metadata/image/pending_reassignments.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/placement/replica_policy.h"
#include "raft/membership/force_recover.h"
#include "metadata/image/topic_history.h"

/* The poll interval for Raft groups whose members are changing. */
#define LOOK_MS 200
/* The poll interval for Raft groups without a leader. */
#define LOOK_UNLED_MS 1000
/* If a Raft group has a live majority, its leader contacts every replica within
 * this time. */
#define LISTEN_MS 5000

/* The id of the listed replica on `node`, or 0. Ignores a replica on a lost
 * disk, which could vote twice if it were recreated empty. */
static replica_id replica_on(const struct broker_shard *s,
                             const struct group_replica *replicas, int n,
                             node_id node)
{
    for (int i = 0; i < n; i++) {
        if (replicas[i].node == node &&
            !image_is_lost(s->image, &replicas[i])) {
            return replicas[i].id;
        }
    }
    return 0;
}

/* Returns the replica that `node` must host although the move's target omits
 * it, or 0. An existing replica is kept. A missing replica is created in two
 * cases. First, a member from before the move, whose vote may be needed (it
 * cannot have been deleted here, unless a later replica displaced it). Second,
 * the target of a cancelled move, whose response other replicas may be waiting
 * for (raft/recovery/replica_poll.h). */
static replica_id unwanted_on(const struct broker_shard *s,
                              const struct partition_id *id,
                              const struct image_partition *p,
                              const struct image_move *move, node_id node)
{
    replica_id had = 0;
    replica_id member = replica_on(s, p->replicas, p->n_replicas, node);
    replica_id given = replica_on(s, move->given, move->n_given, node);
    (void)raft_host_has(s->host, id, &had);
    if (had == 0) {
        replica_id origin = replica_on(s, move->origin, move->n_origin, node);
        replica_id needed = given == 0 && member == origin ? member : given;
        return move->alone == 0 ? needed : 0;
    }
    return had == member || had == given ? had : 0;
}

/* A local replica that the metadata does not list may still be a member of the
 * Raft group, and hold the only copy of some data. So the replica is kept until
 * the metadata records a newer configuration without it. */
replica_id shard_own_replica(const struct broker_shard *s,
                             const struct partition_id *id,
                             const struct image_partition *p)
{
    const struct image_move *move = image_move(s->image, id);
    node_id self = broker_node(s->broker);
    replica_id own =
        raft_host_counts(s->host, id, (raft_term_t){(uint64_t)p->members_term},
                         (log_index){p->members_index});
    if (own == 0) {
        own = move == NULL ? replica_on(s, p->replicas, p->n_replicas, self)
                           : replica_on(s, move->target, move->n_target, self);
    }
    return own != 0 || move == NULL ? own : unwanted_on(s, id, p, move, self);
}

bool shard_has_replica(const struct broker_shard *s,
                       const struct partition_id *id, replica_id replica,
                       node_id *node)
{
    const struct image_topic *topic = image_stored_topic(s->image, &id->topic);
    const struct image_move *move = image_move(s->image, id);
    if (topic == NULL || id->partition >= topic->n_partitions) {
        return false;
    }
    const struct image_partition *p = &topic->partitions[id->partition];
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].id == replica) {
            *node = p->replicas[i].node;
            return true;
        }
    }
    for (int i = 0; move != NULL && i < move->n_target; i++) {
        if (move->target[i].id == replica) {
            *node = move->target[i].node;
            return true;
        }
    }
    return false;
}

/* ---- desired members ----------------------------------------------------- */
/* Whether the replica's log has a newer configuration than the metadata. */
static bool is_unrecorded(const struct broker_shard *s,
                          const struct partition_id *id,
                          const struct image_partition *p)
{
    return raft_host_counts(s->host, id,
                            (raft_term_t){(uint64_t)p->members_term},
                            (log_index){p->members_index}) != 0;
}

/* Whether the move's target has a replica that the Raft group has dropped,
 * which the local metadata does not show yet. */
static bool is_outdated(const struct group *group,
                        const struct image_move *move,
                        const struct image_partition *p)
{
    for (int i = 0; i < move->n_target; i++) {
        for (int k = 0; k < p->n_replicas; k++) {
            if (p->replicas[k].id == move->target[i].id &&
                group_has_dropped(group, move->target[i].id,
                                  (log_index){p->members_index})) {
                return true;
            }
        }
    }
    return false;
}

void shard_partition_want(struct broker_shard *s, struct partition *p,
                          const struct image_partition *ip,
                          const struct partition_id *id)
{
    const struct image_move *move = image_move(s->image, id);
    if (!s->caught_up || (move == NULL && ip->members_index == 0) ||
        partition_group(p) == NULL) {
        /* Leave the Raft group's members alone: the metadata is stale, the
         * members never changed, or the Raft group is closed. */
        return;
    }
    if (move == NULL ? is_unrecorded(s, id, ip)
                     : is_outdated(partition_group(p), move, ip)) {
        /* Change nothing until the leader has reported the current members. */
        return;
    }
    enum err e = move != NULL ? group_want(partition_group(p), move->target,
                                           move->n_target, move->n_target)
                              : group_want(partition_group(p), ip->replicas,
                                           ip->n_replicas, ip->n_replicas);
    ASSERT(e == ERR_OK); /* the metadata record was validated */
}

void shard_members_wish(struct shard_partition *sp)
{
    const struct image_topic *topic =
        image_stored_topic(sp->shard->image, &sp->id.topic);
    const struct group *g = partition_group(sp->partition);
    if (g != NULL && !group_has_wish(g) && topic != NULL &&
        sp->id.partition < topic->n_partitions) {
        shard_partition_want(sp->shard, sp->partition,
                             &topic->partitions[sp->id.partition], &sp->id);
    }
}

void shard_partition_members(struct broker_shard *s,
                             const struct image_topic *topic, int32_t partition)
{
    const struct partition_id id = {.topic = topic->id, .partition = partition};
    const struct image_partition *ip = &topic->partitions[partition];
    if (s->closing || shard_owner(s, &id) != s) {
        return;
    }
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, s->partitions, &id, sizeof id, sp);
    replica_id self = shard_own_replica(s, &id, ip);
    /* Whether the local replica is offline, and the partition has since been
     * reassigned away from this broker. */
    bool replaced = sp == NULL && self == 0 && shard_is_offline(s, &id);
    if (replaced || (sp != NULL && sp->replica != self)) {
        if (!s->caught_up) {
            return; /* never delete because of metadata that may be stale */
        }
        shard_partition_delete(s, &id);
        sp = NULL;
    }
    if (sp != NULL) {
        shard_partition_want(s, sp->partition, ip, &id);
    } else if (self != 0) {
        shard_partition_open(s, topic, partition);
    }
    const struct image_move *const *moves = NULL;
    if (image_moves(s->image, &moves) > 0 &&
        !env_timer_running(&s->members_timer)) {
        env_timer_start(&s->members_timer, LOOK_MS);
    }
}

void shard_members_caught_up(struct broker_shard *s)
{
    struct shard_partition *sp, *next;
    HASH_ITER(hh, s->partitions, sp, next)
    {
        const struct image_topic *topic =
            image_stored_topic(s->image, &sp->id.topic);
        if (topic != NULL && sp->id.partition < topic->n_partitions) {
            shard_partition_members(s, topic, sp->id.partition);
        }
    }
    HASH_ITER(hh, s->partitions, sp, next)
    {
        shard_members_report(sp);
    }
}

/* Applies the copy limit for new replicas: Kafka's leader and follower
 * throttles, the limit for all moves, or the adaptive rate. Shard 0 sets the
 * rates for all shards. */
void shard_limit_newcomers(struct broker_shard *s)
{
    const struct image_broker *const *brokers = NULL;
    const struct broker_config *config = broker_current_config(s->broker);
    node_id self = broker_node(s->broker);
    if (s->host == NULL || s->closing) {
        return;
    }
    bool paused = replica_policy_read(s->image, config, self).paused;
    raft_host_pause_newcomers(s->host, paused);
    if (s->index != 0) {
        return;
    }
    int n = image_brokers(s->image, &brokers);
    int64_t least = config_broker_effective_int(
        s->image, config, self, "follower.replication.throttled.rate");
    int64_t set = config_broker_effective_int(s->image, config, self,
                                              "moves.bytes.per.second");
    for (int i = 0; i < n; i++) {
        int64_t rate =
            config_broker_effective_int(s->image, config, brokers[i]->node,
                                        "leader.replication.throttled.rate");
        least = rate < least ? rate : least;
    }
    struct move_limits *limits = &s->broker->move_limits;
    uint64_t rate = set > 0 ? (uint64_t)set : copy_rate_current(s);
    limits->strict = paused || set > 0;
    rate_limit_set(limits->all, env_now_ms(s->env), paused ? 0 : rate);
    rate_limit_set(limits->throttled, env_now_ms(s->env), (uint64_t)least);
}

/* Tells the Raft groups which brokers should not lead: drained brokers,
 * dedicated controllers, brokers with a full disk, because another leader may
 * still accept records, and brokers that cannot read the tiered records. */
void shard_relieve(struct broker_shard *s)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(s->image, &brokers), n_relieved = 0;
    node_id *nodes = mem_alloc((size_t)(n + 1) * sizeof *nodes);
    for (int i = 0; i < n; i++) {
        if (image_drain(s->image, brokers[i]->node) != DRAIN_NONE ||
            is_dedicated_controller(brokers[i]) ||
            peer_status_is_all_full(s->peer_status, brokers[i]->node) ||
            peer_status_lacks_store(s->peer_status, brokers[i]->node)) {
            nodes[n_relieved++] = brokers[i]->node;
        }
    }
    raft_host_relieve(s->host, nodes, n_relieved);
    mem_free(nodes);
}

/* ---- reporting actual members -------------------------------------------- */
struct members_news {
    struct env_post post;
    struct broker *broker;
    struct replica_report report;
};

static void report_arrived(struct env_post *post)
{
    struct members_news *news = post->arg;
    if (news->broker->metadata != NULL) {
        metadata_report_members(news->broker->metadata, &news->report);
    }
    mem_free(news);
}

/* Whether to report the Raft group's members to the controller. A list that
 * equals the move's target is reported only when the membership change is done,
 * because until then some members may not vote yet. Any other list is reported
 * once. */
static bool should_report(const struct broker_shard *s,
                          const struct group *group,
                          const struct image_move *move,
                          const struct replica_report *report)
{
    const struct image_partition *p =
        &image_stored_topic(s->image, &report->id.topic)
             ->partitions[report->id.partition];
    if (move == NULL) {
        return is_unrecorded(s, &report->id, p);
    }
    if (replica_lists_equal(move->target, move->n_target, report->replicas,
                            report->n_replicas)) {
        return group_change(group).done;
    }
    /* Do not report the intermediate member lists of a move that replaces a
     * lost replica, so that clients see no change. */
    return (!image_is_restoring(s->image, move) ||
            is_outdated(group, move, p)) &&
           (report->term != p->members_term ||
            report->index != p->members_index);
}

static void send_report(const struct broker_shard *s,
                        const struct replica_report *report)
{
    struct members_news *news = mem_zalloc(sizeof *news);
    news->post = (struct env_post){.cb = report_arrived, .arg = news};
    news->broker = s->broker;
    news->report = *report;
    env_post(broker_shard(s->broker, 0)->env, &news->post);
}

/* Returns false if there is no member list to report. */
static bool read_members(const struct shard_partition *sp,
                         struct replica_report *out)
{
    struct group_seat seats[GROUP_MEMBERS_MAX];
    /* `g` is NULL if the Raft group is closed. */
    const struct group *g = partition_group(sp->partition);
    log_index index = {0};
    int n = g == NULL ? 0 : group_seats(g, &index, seats);
    if (n == 0 || n > GROUP_REPLICAS_MAX) {
        return false;
    }
    *out = (struct replica_report){
        .id = sp->id, .index = index.v, .n_replicas = n};
    for (int i = 0; i < n; i++) {
        out->replicas[i] = (struct group_replica){seats[i].id, seats[i].node};
    }
    return true;
}

static void report(struct broker_shard *s, const struct shard_partition *sp,
                   const struct image_move *move)
{
    struct group_role role = partition_role(sp->partition);
    struct replica_report now;
    if (!s->caught_up || !role.is_leader || !role.ready ||
        !read_members(sp, &now)) {
        return;
    }
    now.term = (int32_t)role.term.v;
    if (should_report(s, partition_group(sp->partition), move, &now)) {
        send_report(s, &now);
    }
}

/* ---- partitions without a leader ----------------------------------------- */
/* While the partition has no leader, periodically reports its members to the
 * controller, and returns true. Metadata that was force-recovered from an old
 * copy may not know the surviving replicas. */
static bool report_leaderless(const struct broker_shard *s,
                              struct shard_partition *sp)
{
    struct replica_report now;
    uint64_t now_ms = env_now_ms(s->env);
    if (image_move(s->image, &sp->id) != NULL) {
        return false; /* force_recover handles partitions with a move */
    }
    if (partition_role(sp->partition).leader >= 0) {
        sp->unled_ms = 0;
        return false;
    }
    sp->unled_ms = sp->unled_ms == 0 ? now_ms : sp->unled_ms;
    if (s->caught_up && now_ms - sp->unled_ms >= LISTEN_MS &&
        image_stored_topic(s->image, &sp->id.topic) != NULL &&
        read_members(sp, &now)) {
        sp->unled_ms = now_ms;
        now.term = (int32_t)group_seats_term(partition_group(sp->partition)).v;
        send_report(s, &now);
    }
    return true;
}

static bool report_all_leaderless(struct broker_shard *s)
{
    struct shard_partition *sp, *next;
    bool any = false;
    HASH_ITER(hh, s->partitions, sp, next)
    {
        any = (sp->partition != NULL && report_leaderless(s, sp)) || any;
    }
    return any;
}

/* Reports the members even without a move in the metadata, because metadata
 * that was force-recovered from an old copy lacks the latest moves. */
void shard_members_report(struct shard_partition *sp)
{
    struct broker_shard *s = sp->shard;
    if (image_stored_topic(s->image, &sp->id.topic) != NULL &&
        image_move(s->image, &sp->id) == NULL) {
        report(s, sp, NULL);
    }
    if (partition_role(sp->partition).leader < 0 && !s->closing &&
        !env_timer_running(&s->members_timer)) {
        env_timer_start(&s->members_timer, LOOK_UNLED_MS);
    }
}

/* Force-recovers the partition from this replica, after the metadata has
 * declared the majority lost. Waits while another replica leads: the Raft group
 * may have gained members since, and their acknowledged records must not be
 * lost. */
static void force_recover(const struct broker_shard *s,
                          struct shard_partition *sp,
                          const struct image_move *move)
{
    struct group_role role = partition_role(sp->partition);
    uint64_t now_ms = env_now_ms(s->env);
    if (partition_group(sp->partition) == NULL) {
        return;
    }
    if (role.leader >= 0 && !role.is_leader &&
        !image_has_lost(s->image, &sp->id, role.leader)) {
        sp->unled_ms = 0;
        return;
    }
    sp->unled_ms = sp->unled_ms == 0 ? now_ms : sp->unled_ms;
    if (now_ms - sp->unled_ms >= LISTEN_MS) {
        /* If the replica is not open yet, the next poll retries. */
        partition_force_recover(sp->partition,
                                (raft_term_t){(uint64_t)move->alone_term});
    }
}

static void on_tick(struct env_timer *timer)
{
    struct broker_shard *s = timer->arg;
    const struct image_move *const *moves = NULL;
    int n = image_moves(s->image, &moves);
    for (int i = 0; i < n; i++) {
        struct shard_partition *sp = NULL;
        HASH_FIND(hh, s->partitions, &moves[i]->id, sizeof moves[i]->id, sp);
        if (sp != NULL && sp->partition != NULL &&
            sp->replica == moves[i]->alone && s->caught_up) {
            force_recover(s, sp, moves[i]);
        }
        if (sp != NULL && sp->partition != NULL) {
            report(s, sp, moves[i]);
        }
    }
    if (report_all_leaderless(s) || n > 0) {
        env_timer_start(timer, n > 0 ? LOOK_MS : LOOK_UNLED_MS);
    }
}

void shard_members_init(struct broker_shard *s)
{
    env_timer_init(s->env, &s->members_timer, on_tick, s);
}

void shard_members_stop(struct broker_shard *s)
{
    env_timer_stop(&s->members_timer);
}
