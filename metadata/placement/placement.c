#include "metadata/placement/placement.h"

#include "base/assert.h"
#include "base/mem.h"

static int broker_at(const struct placement_broker *brokers, int n_brokers,
                     node_id node)
{
    for (int i = 0; i < n_brokers; i++) {
        if (brokers[i].node == node) {
            return i;
        }
    }
    return -1;
}

/* Counts the partition's followers for its leader, `by` times. */
static void count_partners(struct placement_broker *brokers, int n_brokers,
                           const struct image_partition *p, int by)
{
    int leader = p->n_replicas > 0
                     ? broker_at(brokers, n_brokers, p->replicas[0].node)
                     : -1;
    for (int k = 1; k < p->n_replicas && leader >= 0; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (at >= 0 && at < LIMIT_BROKERS) {
            brokers[leader].followers[at] += by;
            brokers[leader].successors[at] += k == 1 ? by : 0;
        }
    }
}

static int32_t times_follower(const struct placement_broker *leader, int at)
{
    return at >= 0 && at < LIMIT_BROKERS ? leader->followers[at] : 0;
}

static int32_t times_successor(const struct placement_broker *leader, int at)
{
    return at >= 0 && at < LIMIT_BROKERS ? leader->successors[at] : 0;
}

/* How often the pairs of leader and follower exist already that broker `of`
 * would form at `place` in the partition. */
static int64_t shared(const struct placement_broker *brokers, int n_brokers,
                      const struct image_partition *p, int place, int of)
{
    int64_t n = 0;
    if (place > 0) {
        int leader = broker_at(brokers, n_brokers, p->replicas[0].node);
        return leader < 0 ? 0 : times_follower(&brokers[leader], of);
    }
    for (int k = 1; k < p->n_replicas; k++) {
        n += times_follower(&brokers[of],
                            broker_at(brokers, n_brokers, p->replicas[k].node));
    }
    return n;
}

static void swap_replicas(struct image_partition *p, int a, int b)
{
    struct group_replica replica = p->replicas[a];
    p->replicas[a] = p->replicas[b];
    p->replicas[b] = replica;
}

/* The first follower campaigns first when the leader stops. Gives that place to
 * the follower of the same rank that has it least often, and then counts the
 * partition's partners, which must not be counted yet. */
static void choose_successor(struct placement_broker *brokers, int n_brokers,
                             struct image_partition *p)
{
    int leader = broker_at(brokers, n_brokers, p->replicas[0].node);
    for (int k = 2; k < p->n_replicas && leader >= 0; k++) {
        int now = broker_at(brokers, n_brokers, p->replicas[1].node);
        int other = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (now >= 0 && other >= 0 &&
            brokers[other].rank == brokers[now].rank &&
            times_successor(&brokers[leader], other) <
                times_successor(&brokers[leader], now)) {
            swap_replicas(p, 1, k);
        }
    }
    count_partners(brokers, n_brokers, p, 1);
}

void placement_count(struct placement_broker *brokers, int n_brokers,
                     const struct image_partition *partition)
{
    ASSERT(partition->n_replicas <= GROUP_REPLICAS_MAX);
    for (int k = 0; k < partition->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, partition->replicas[k].node);
        if (at >= 0) {
            brokers[at].replicas++;
            brokers[at].leaders += k == 0;
        }
    }
    count_partners(brokers, n_brokers, partition, 1);
}

static bool same_rack(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

bool placement_holds(const struct image_partition *p, node_id node)
{
    for (int k = 0; k < p->n_replicas; k++) {
        if (p->replicas[k].node == node) {
            return true;
        }
    }
    return false;
}

/* Replicas of the partition in the rack of this broker, but for those that
 * leave. */
static int64_t rack_load(const struct placement_broker *brokers, int n_brokers,
                         const struct image_partition *p, int of)
{
    int64_t n = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        n += at >= 0 && !brokers[at].leaves &&
             same_rack(brokers[at].rack, brokers[of].rack);
    }
    return n;
}

int placement_candidates(const struct placement_broker *brokers, int n_brokers)
{
    int n = 0;
    for (int i = 0; i < n_brokers; i++) {
        n += !brokers[i].cordoned;
    }
    return n;
}

#define N_KEYS 8

/* True when `a` comes before `b`: the smaller number in the first key that
 * differs. */
static bool before(const int64_t a[N_KEYS], const int64_t b[N_KEYS])
{
    for (int i = 0; i < N_KEYS; i++) {
        if (a[i] != b[i]) {
            return a[i] < b[i];
        }
    }
    return false;
}

static int choose_leader(const struct placement_broker *brokers, int n_brokers)
{
    int best = -1;
    int64_t best_keys[N_KEYS] = {0};
    for (int i = 0; i < n_brokers; i++) {
        const int64_t keys[N_KEYS] = {
            space_for(&brokers[i].disk, 0), brokers[i].rank,
            brokers[i].topic_leaders,       brokers[i].leaders,
            brokers[i].topic_replicas,      brokers[i].replicas};
        if (brokers[i].usable && !brokers[i].cordoned &&
            (best < 0 || before(keys, best_keys))) {
            best = i;
            memcpy(best_keys, keys, sizeof keys);
        }
    }
    return best;
}

/* Distance of a broker from the leader around the ring of all others, begun
 * one further with each partition the leader leads: so its followers, and with
 * them who takes over when it dies, differ from one of its partitions to the
 * next. */
static int64_t ring_place(int n_brokers, int leader, int64_t turn, int of)
{
    ASSERT(n_brokers > 1 && of != leader);
    int64_t others = n_brokers - 1;
    int64_t distance = (of - leader - 1 + n_brokers) % n_brokers;
    return (distance + others - turn % others) % others;
}

/* A broker that is down reports no disks. It counts as having as much space as
 * the fullest usable broker that a partition needs, so that it is never
 * preferred to that broker for its space. */
static enum space space_if_down(const struct placement_broker *brokers,
                                int n_brokers, int n_replicas)
{
    enum space worst = SPACE_ENOUGH;
    for (int space = SPACE_ENOUGH; space <= SPACE_NONE; space++) {
        for (int i = 0; i < n_brokers && n_replicas > 0; i++) {
            if (brokers[i].usable && !brokers[i].cordoned &&
                space_for(&brokers[i].disk, 0) == (enum space)space) {
                worst = (enum space)space;
                n_replicas--;
            }
        }
    }
    return worst;
}

static int choose_follower(const struct placement_broker *brokers,
                           int n_brokers, const struct image_partition *p,
                           int leader, enum space if_down)
{
    int best = -1;
    int64_t best_keys[N_KEYS] = {0};
    int64_t turn = brokers[leader].topic_leaders - 1;
    for (int i = 0; i < n_brokers; i++) {
        if (brokers[i].cordoned || placement_holds(p, brokers[i].node)) {
            continue;
        }
        const int64_t keys[N_KEYS] = {
            brokers[i].usable ? space_for(&brokers[i].disk, 0) : if_down,
            rack_load(brokers, n_brokers, p, i),
            brokers[i].usable ? 0 : 1,
            brokers[i].rank,
            brokers[i].topic_replicas,
            brokers[i].replicas,
            times_follower(&brokers[leader], i),
            ring_place(n_brokers, leader, turn, i)};
        if (best < 0 || before(keys, best_keys)) {
            best = i;
            memcpy(best_keys, keys, sizeof keys);
        }
    }
    return best;
}

static void give(struct placement_broker *broker, struct image_partition *p)
{
    bool leads = p->n_replicas == 0;
    ASSERT(p->n_replicas < GROUP_REPLICAS_MAX);
    ASSERT(!broker->cordoned && !placement_holds(p, broker->node));
    p->replicas[p->n_replicas++].node = broker->node;
    broker->replicas++;
    broker->topic_replicas++;
    broker->leaders += leads;
    broker->topic_leaders += leads;
}

void placement_topic_add(struct placement_broker *brokers, int n_brokers,
                         const struct image_partition *partition)
{
    for (int k = 0; k < partition->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, partition->replicas[k].node);
        if (at >= 0) {
            brokers[at].topic_replicas++;
            brokers[at].topic_leaders += k == 0;
        }
    }
}

void placement_topic(struct placement_broker *brokers, int n_brokers,
                     const struct image_partition *held, int32_t n_held)
{
    for (int i = 0; i < n_brokers; i++) {
        brokers[i].topic_leaders = 0;
        brokers[i].topic_replicas = 0;
    }
    for (int32_t i = 0; i < n_held; i++) {
        placement_topic_add(brokers, n_brokers, &held[i]);
    }
}

bool placement_is_counted(const struct placement_broker *brokers, int n_brokers,
                          const struct image_partition *partition)
{
    for (int k = 0; k < partition->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, partition->replicas[k].node);
        const struct placement_broker *b = at < 0 ? NULL : &brokers[at];
        if (b != NULL &&
            (b->replicas == 0 || b->topic_replicas == 0 ||
             (k == 0 && (b->leaders == 0 || b->topic_leaders == 0)))) {
            return false;
        }
    }
    return true;
}

/* ---- leaders per shard --------------------------------------------------- */
/* Consecutive partitions are on consecutive shards (partition_id_shard). If the
 * brokers simply led in turn, and their number had a factor in common with the
 * number of shards, each broker's leaders would use only some shards. */

/* Brokers with more shards are treated as having one. */
#define SHARDS_MAX 256
/* How far ahead to look for a leader, which bounds the work per partition. */
#define LOOK_AHEAD 128

/* A topic's leaders on one broker, by partition number modulo its shards. */
struct shard_leaders {
    int32_t n_shards, total;
    int32_t of[SHARDS_MAX];
};

static bool shard_has_fewest(const struct shard_leaders *s, int32_t partition)
{
    return s->of[partition % s->n_shards] <= s->total / s->n_shards;
}

/* Reorders the `n` new partitions, so that each leader gets a shard on which it
 * leads the fewest, where possible. The brokers' totals stay the same. */
static void spread_over_shards(const struct placement_broker *brokers,
                               int n_brokers,
                               const struct image_partition *held,
                               int32_t n_held, int32_t n,
                               struct image_partition *out)
{
    struct shard_leaders *all = mem_zalloc((size_t)n_brokers * sizeof *all);
    int *leader = mem_alloc((size_t)(n_held + n + 1) * sizeof *leader);
    for (int i = 0; i < n_brokers; i++) {
        unsigned shards = brokers[i].n_shards;
        all[i].n_shards =
            shards > 0 && shards <= SHARDS_MAX ? (int32_t)shards : 1;
    }
    for (int32_t i = 0; i < n_held + n; i++) {
        const struct image_partition *p =
            i < n_held ? &held[i] : &out[i - n_held];
        leader[i] = broker_at(brokers, n_brokers, p->replicas[0].node);
    }
    for (int32_t i = 0; i < n_held + n; i++) {
        for (int32_t k = i; i >= n_held && k < n_held + n && k < i + LOOK_AHEAD;
             k++) {
            if (shard_has_fewest(&all[leader[k]], i)) {
                struct image_partition p = out[k - n_held];
                int at = leader[k];
                out[k - n_held] = out[i - n_held];
                leader[k] = leader[i];
                out[i - n_held] = p;
                leader[i] = at;
                break;
            }
        }
        if (leader[i] >= 0) {
            struct shard_leaders *s = &all[leader[i]];
            s->of[i % s->n_shards]++;
            s->total++;
        }
    }
    mem_free(leader);
    mem_free(all);
}

enum err placement_make(struct placement_broker *brokers, int n_brokers,
                        const struct image_partition *held, int32_t n_held,
                        int n_replicas, int32_t n, struct image_partition *out)
{
    ASSERT(n_replicas > 0 && n_replicas <= GROUP_REPLICAS_MAX);
    placement_topic(brokers, n_brokers, held, n_held);
    if (n_replicas > placement_candidates(brokers, n_brokers) ||
        choose_leader(brokers, n_brokers) < 0) {
        return ERR_REFUSED;
    }
    enum space if_down = space_if_down(brokers, n_brokers, n_replicas);
    for (int32_t i = 0; i < n; i++) {
        struct image_partition *p = &out[i];
        memset(p, 0, sizeof *p);
        p->leader = -1;
        int leader = choose_leader(brokers, n_brokers);
        ASSERT(leader >= 0); /* there was one before the first */
        give(&brokers[leader], p);
        while (p->n_replicas < n_replicas) {
            int follower =
                choose_follower(brokers, n_brokers, p, leader, if_down);
            ASSERT(follower >= 0); /* there are as many candidates */
            give(&brokers[follower], p);
        }
        choose_successor(brokers, n_brokers, p);
    }
    spread_over_shards(brokers, n_brokers, held, n_held, n, out);
    return ERR_OK;
}

/* ---- other brokers for replicas that exist ------------------------------- */
/* As rack_load, without the replica at `place`, which may be past the last. */
static int64_t others_in_rack(const struct placement_broker *brokers,
                              int n_brokers, const struct image_partition *p,
                              int place, int of)
{
    int at = place < p->n_replicas
                 ? broker_at(brokers, n_brokers, p->replicas[place].node)
                 : -1;
    return rack_load(brokers, n_brokers, p, of) -
           (at >= 0 && !brokers[at].leaves &&
            same_rack(brokers[at].rack, brokers[of].rack));
}

static int choose_heir(const struct placement_broker *brokers, int n_brokers,
                       const struct image_partition *p, int place,
                       int64_t bytes)
{
    int best = -1;
    int64_t best_keys[N_KEYS] = {0};
    for (int i = 0; i < n_brokers; i++) {
        enum space space = space_for(&brokers[i].disk, bytes);
        const int64_t keys[N_KEYS] = {
            space,
            others_in_rack(brokers, n_brokers, p, place, i),
            brokers[i].rank,
            brokers[i].topic_replicas,
            brokers[i].replicas,
            shared(brokers, n_brokers, p, place, i)};
        bool can = brokers[i].usable && !brokers[i].cordoned &&
                   space != SPACE_NONE && !placement_holds(p, brokers[i].node);
        if (can && (best < 0 || before(keys, best_keys))) {
            best = i;
            memcpy(best_keys, keys, sizeof keys);
        }
    }
    return best;
}

static void count_leader(struct placement_broker *broker, int by)
{
    broker->leaders += by;
    broker->topic_leaders += by;
    ASSERT(broker->leaders >= 0 && broker->topic_leaders >= 0);
}

/* The first one went: whoever leads least is preferred now. */
static void choose_first(struct placement_broker *brokers, int n_brokers,
                         struct image_partition *p)
{
    ASSERT(p->n_replicas > 0);
    int best = -1, place = 0;
    int64_t best_keys[N_KEYS] = {0};
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        const int64_t keys[N_KEYS] = {at < 0 || brokers[at].leaves,
                                      at < 0 ? 0 : brokers[at].rank,
                                      at < 0 ? 0 : brokers[at].topic_leaders,
                                      at < 0 ? 0 : brokers[at].leaders};
        if (k == 0 || before(keys, best_keys)) {
            best = at;
            place = k;
            memcpy(best_keys, keys, sizeof keys);
        }
    }
    swap_replicas(p, 0, place);
    if (best >= 0) {
        count_leader(&brokers[best], 1);
    }
}

static void count_replica(struct placement_broker *broker, int by)
{
    broker->replicas += by;
    broker->topic_replicas += by;
    ASSERT(broker->replicas >= 0 && broker->topic_replicas >= 0);
}

int placement_replace(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *p, unsigned lost, int64_t bytes)
{
    int n = 0;
    bool first_went = false;
    count_partners(brokers, n_brokers, p, -1);
    for (int k = 0; k < p->n_replicas; k++) {
        int from = broker_at(brokers, n_brokers, p->replicas[k].node);
        bool goes = (lost >> k & 1) != 0 || (from >= 0 && brokers[from].leaves);
        int to = goes ? choose_heir(brokers, n_brokers, p, k, bytes) : -1;
        if (to < 0) {
            continue;
        }
        ASSERT(to != from && !placement_holds(p, brokers[to].node));
        p->replicas[k].node = brokers[to].node;
        count_replica(&brokers[to], 1);
        space_take(&brokers[to].disk, bytes);
        if (from >= 0) {
            count_replica(&brokers[from], -1);
        }
        if (from >= 0 && k == 0) {
            count_leader(&brokers[from], -1);
        }
        first_went = first_went || k == 0;
        n++;
    }
    if (first_went) {
        choose_first(brokers, n_brokers, p);
    }
    if (n > 0) {
        choose_successor(brokers, n_brokers, p);
    } else {
        count_partners(brokers, n_brokers, p, 1);
    }
    return n;
}

/* The place of the replica that is missed least: on a broker that leaves or is
 * down, else in the fullest rack, and rather not the preferred leader's. */
static int choose_spare(const struct placement_broker *brokers, int n_brokers,
                        const struct image_partition *p)
{
    int best = 0;
    int64_t best_keys[N_KEYS] = {0};
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (at < 0) {
            return k;
        }
        const struct placement_broker *b = &brokers[at];
        const int64_t keys[N_KEYS] = {!b->leaves,
                                      b->usable,
                                      -rack_load(brokers, n_brokers, p, at),
                                      k == 0,
                                      -b->topic_replicas,
                                      -b->replicas};
        if (k == 0 || before(keys, best_keys)) {
            best = k;
            memcpy(best_keys, keys, sizeof keys);
        }
    }
    return best;
}

bool placement_resize(struct placement_broker *brokers, int n_brokers,
                      struct image_partition *p, int n_replicas, int64_t bytes)
{
    ASSERT(n_replicas > 0 && n_replicas <= GROUP_REPLICAS_MAX);
    if (p->n_replicas == n_replicas) {
        return true;
    }
    count_partners(brokers, n_brokers, p, -1);
    while (p->n_replicas > n_replicas) {
        int k = choose_spare(brokers, n_brokers, p);
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        p->n_replicas--;
        memmove(&p->replicas[k], &p->replicas[k + 1],
                (size_t)(p->n_replicas - k) * sizeof *p->replicas);
        if (at >= 0) {
            count_replica(&brokers[at], -1);
            count_leader(&brokers[at], k == 0 ? -1 : 0);
        }
        if (k == 0) {
            choose_first(brokers, n_brokers, p);
        }
    }
    while (p->n_replicas < n_replicas) {
        int to = choose_heir(brokers, n_brokers, p, p->n_replicas, bytes);
        if (to < 0) {
            break;
        }
        give(&brokers[to], p);
        space_take(&brokers[to].disk, bytes);
    }
    choose_successor(brokers, n_brokers, p);
    return p->n_replicas == n_replicas;
}

/* ---- evenness ------------------------------------------------------------ */
/* What a change does to racks, then to the topic, then to all: sums of squares
 * grow by twice these numbers. The first that is not 0 decides. */
struct change_of {
    int64_t by[3];
};

static bool is_better(struct change_of a, struct change_of b)
{
    for (int i = 0; i < 3; i++) {
        if (a.by[i] != b.by[i]) {
            return a.by[i] < b.by[i];
        }
    }
    return false;
}

static bool takes_part(const struct placement_broker *broker)
{
    return broker->usable && !broker->cordoned;
}

struct better {
    int place, from, to; /* `to` -1: none */
    struct change_of change;
};

/* Partners only decide between changes that are equally good. They are never a
 * reason to move a replica. */
static struct better better_broker(const struct placement_broker *brokers,
                                   int n_brokers,
                                   const struct image_partition *p,
                                   int64_t bytes)
{
    struct better best = {.to = -1};
    for (int k = 0; k < p->n_replicas; k++) {
        int from = broker_at(brokers, n_brokers, p->replicas[k].node);
        for (int to = 0; from >= 0 && to < n_brokers; to++) {
            const struct placement_broker *a = &brokers[from],
                                          *b = &brokers[to];
            if (!takes_part(a) || !takes_part(b) ||
                placement_holds(p, b->node)) {
                continue;
            }
            const struct change_of change = {
                {others_in_rack(brokers, n_brokers, p, k, to) -
                     others_in_rack(brokers, n_brokers, p, k, from),
                 b->topic_replicas - a->topic_replicas + 1,
                 b->replicas - a->replicas + 1}};
            bool unpins = b->rank > a->rank && change.by[0] >= 0;
            bool ties = best.to >= 0 && !is_better(best.change, change) &&
                        shared(brokers, n_brokers, p, k, to) <
                            shared(brokers, n_brokers, p, best.place, best.to);
            enum space_mark mark =
                change.by[0] < 0 ? SPACE_HIGH_MARK : SPACE_LOW_MARK;
            if (!unpins && (ties || is_better(change, best.change)) &&
                space_allows_move(&a->disk, &b->disk, mark, bytes)) {
                best = (struct better){k, from, to, change};
            }
        }
    }
    return best;
}

static struct better better_first(const struct placement_broker *brokers,
                                  int n_brokers,
                                  const struct image_partition *p)
{
    ASSERT(p->n_replicas > 0);
    struct better best = {.to = -1};
    int from = broker_at(brokers, n_brokers, p->replicas[0].node);
    for (int k = 1; k < p->n_replicas && from >= 0; k++) {
        int to = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (to < 0 || !takes_part(&brokers[from]) ||
            !takes_part(&brokers[to]) ||
            brokers[to].rank > brokers[from].rank) {
            continue;
        }
        const struct change_of change = {
            {0, brokers[to].topic_leaders - brokers[from].topic_leaders + 1,
             brokers[to].leaders - brokers[from].leaders + 1}};
        if (is_better(change, best.change)) {
            best = (struct better){k, from, to, change};
        }
    }
    return best;
}

static void move_replica(struct placement_broker *brokers, int n_brokers,
                         struct image_partition *p, struct better move,
                         int64_t bytes)
{
    struct placement_broker *from = &brokers[move.from],
                            *to = &brokers[move.to];
    ASSERT(from != to && !placement_holds(p, to->node));
    count_partners(brokers, n_brokers, p, -1);
    p->replicas[move.place].node = to->node;
    count_replica(from, -1);
    count_replica(to, 1);
    if (move.place == 0) {
        count_leader(from, -1);
        count_leader(to, 1);
    }
    space_release(&from->disk, bytes);
    space_take(&to->disk, bytes);
    choose_successor(brokers, n_brokers, p);
}

bool placement_improve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *p, int64_t bytes)
{
    struct better best = better_broker(brokers, n_brokers, p, bytes);
    if (best.to >= 0) {
        move_replica(brokers, n_brokers, p, best, bytes);
        return true;
    }
    best = better_first(brokers, n_brokers, p);
    if (best.to >= 0) {
        count_partners(brokers, n_brokers, p, -1);
        swap_replicas(p, 0, best.place);
        count_leader(&brokers[best.from], -1);
        count_leader(&brokers[best.to], 1);
        choose_successor(brokers, n_brokers, p);
        return true;
    }
    return false;
}

bool placement_spread_successors(struct placement_broker *brokers,
                                 int n_brokers, struct image_partition *p)
{
    if (p->n_replicas < 3) {
        return false;
    }
    node_id successor = p->replicas[1].node;
    int leader = broker_at(brokers, n_brokers, p->replicas[0].node);
    int at = broker_at(brokers, n_brokers, successor);
    if (leader < 0 || 2 * (int64_t)times_successor(&brokers[leader], at) <=
                          brokers[leader].leaders) {
        return false;
    }
    count_partners(brokers, n_brokers, p, -1);
    choose_successor(brokers, n_brokers, p);
    return p->replicas[1].node != successor;
}

/* ---- the loss of a rack -------------------------------------------------- */
bool placement_needs_one_rack(const struct placement_broker *brokers,
                              int n_brokers, const struct image_partition *p)
{
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (at >= 0 &&
            2 * rack_load(brokers, n_brokers, p, at) >= p->n_replicas) {
            return true;
        }
    }
    return false;
}

bool placement_racks_suffice(const struct placement_broker *brokers,
                             int n_brokers, int n_replicas)
{
    int per_rack = (n_replicas - 1) / 2, places = 0;
    for (int i = 0; i < n_brokers && places < n_replicas; i++) {
        int earlier = 0;
        for (int k = 0; k < i && earlier < per_rack; k++) {
            earlier += !brokers[k].cordoned &&
                       same_rack(brokers[k].rack, brokers[i].rack);
        }
        places += !brokers[i].cordoned && earlier < per_rack;
    }
    return places >= n_replicas;
}

bool placement_spread_racks(struct placement_broker *brokers, int n_brokers,
                            struct image_partition *p, int64_t bytes)
{
    if (!placement_needs_one_rack(brokers, n_brokers, p) ||
        !placement_racks_suffice(brokers, n_brokers, p->n_replicas)) {
        return false;
    }
    struct better best = better_broker(brokers, n_brokers, p, bytes);
    if (best.to < 0 || best.change.by[0] >= 0) {
        return false;
    }
    move_replica(brokers, n_brokers, p, best, bytes);
    return true;
}

/* ---- disks that fill up -------------------------------------------------- */
bool placement_mark_filling(struct placement_broker *brokers, int n_brokers)
{
    bool any = false;
    for (int i = 0; i < n_brokers; i++) {
        struct placement_broker *b = &brokers[i];
        b->filling =
            b->usable && !b->leaves &&
            space_is_above(&b->disk,
                           b->filling ? SPACE_LOW_MARK : SPACE_HIGH_MARK, 0);
        any = any || b->filling;
    }
    return any;
}

static int emptiest_in_rack(const struct placement_broker *brokers,
                            int n_brokers, const struct image_partition *p,
                            const char *rack, int64_t bytes)
{
    int best = -1;
    for (int i = 0; i < n_brokers; i++) {
        const struct placement_broker *b = &brokers[i];
        if (takes_part(b) && same_rack(b->rack, rack) &&
            !placement_holds(p, b->node) &&
            space_for(&b->disk, bytes) == SPACE_ENOUGH &&
            !space_is_above(&b->disk, SPACE_LOW_MARK, bytes) &&
            (best < 0 || space_used_percent(&b->disk, bytes) <
                             space_used_percent(&brokers[best].disk, bytes))) {
            best = i;
        }
    }
    return best;
}

bool placement_relieve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *p, int64_t bytes)
{
    for (int k = 0; k < p->n_replicas && bytes > 0; k++) {
        int from = broker_at(brokers, n_brokers, p->replicas[k].node);
        int to = from < 0 || !brokers[from].filling
                     ? -1
                     : emptiest_in_rack(brokers, n_brokers, p,
                                        brokers[from].rack, bytes);
        if (to >= 0) {
            placement_topic(brokers, n_brokers, p, 1);
            move_replica(brokers, n_brokers, p,
                         (struct better){.place = k, .from = from, .to = to},
                         bytes);
            brokers[from].filling =
                space_is_above(&brokers[from].disk, SPACE_LOW_MARK, 0);
            return true;
        }
    }
    return false;
}

/* ---- pinned leaders ------------------------------------------------------ */
static int32_t rank_of(const struct placement_broker *brokers, int n_brokers,
                       node_id node)
{
    int at = broker_at(brokers, n_brokers, node);
    return at < 0 ? INT32_MAX : brokers[at].rank;
}

static void count_partition(struct placement_broker *brokers, int n_brokers,
                            const struct image_partition *p, int by)
{
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (at >= 0) {
            count_replica(&brokers[at], by);
            count_leader(&brokers[at], k == 0 ? by : 0);
        }
    }
    count_partners(brokers, n_brokers, p, by);
}

bool placement_sort(struct placement_broker *brokers, int n_brokers,
                    struct image_partition *p)
{
    bool changed = false;
    count_partition(brokers, n_brokers, p, -1);
    for (int i = 1; i < p->n_replicas; i++) {
        struct group_replica replica = p->replicas[i];
        int32_t rank = rank_of(brokers, n_brokers, replica.node);
        int k = i;
        for (; k > 0 &&
               rank_of(brokers, n_brokers, p->replicas[k - 1].node) > rank;
             k--) {
            p->replicas[k] = p->replicas[k - 1];
            changed = true;
        }
        p->replicas[k] = replica;
    }
    count_partition(brokers, n_brokers, p, 1);
    return changed;
}

bool placement_lacks_best_rack(const struct placement_broker *brokers,
                               int n_brokers, const struct image_partition *p)
{
    int to = choose_leader(brokers, n_brokers);
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (to < 0 || at < 0 || brokers[at].rank <= brokers[to].rank) {
            return false;
        }
    }
    return true;
}

bool placement_reach_best_rack(struct placement_broker *brokers, int n_brokers,
                               struct image_partition *p, int64_t bytes)
{
    if (!placement_lacks_best_rack(brokers, n_brokers, p)) {
        return false;
    }
    struct better move = {.to = choose_leader(brokers, n_brokers)};
    int64_t spare_keys[N_KEYS] = {0};
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        const int64_t keys[N_KEYS] = {-rack_load(brokers, n_brokers, p, at),
                                      -brokers[at].rank,
                                      -brokers[at].topic_replicas};
        if (k == 0 || before(keys, spare_keys)) {
            move.place = k;
            move.from = at;
            memcpy(spare_keys, keys, sizeof keys);
        }
    }
    if (!space_allows_move(&brokers[move.from].disk, &brokers[move.to].disk,
                           SPACE_HIGH_MARK, bytes)) {
        return false;
    }
    move_replica(brokers, n_brokers, p, move, bytes);
    return true;
}
