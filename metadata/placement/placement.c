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

#define N_KEYS 6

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
            brokers[i].rank, brokers[i].topic_leaders, brokers[i].leaders,
            brokers[i].topic_replicas, brokers[i].replicas};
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

static int choose_follower(const struct placement_broker *brokers,
                           int n_brokers, const struct image_partition *p,
                           int leader)
{
    int best = -1;
    int64_t best_keys[N_KEYS] = {0};
    int64_t turn = brokers[leader].topic_leaders - 1;
    for (int i = 0; i < n_brokers; i++) {
        if (brokers[i].cordoned || placement_holds(p, brokers[i].node)) {
            continue;
        }
        const int64_t keys[N_KEYS] = {rack_load(brokers, n_brokers, p, i),
                                      brokers[i].usable ? 0 : 1,
                                      brokers[i].rank,
                                      brokers[i].topic_replicas,
                                      brokers[i].replicas,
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

void placement_topic(struct placement_broker *brokers, int n_brokers,
                     const struct image_partition *held, int32_t n_held)
{
    for (int i = 0; i < n_brokers; i++) {
        brokers[i].topic_leaders = 0;
        brokers[i].topic_replicas = 0;
    }
    for (int32_t i = 0; i < n_held; i++) {
        for (int k = 0; k < held[i].n_replicas; k++) {
            int at = broker_at(brokers, n_brokers, held[i].replicas[k].node);
            if (at >= 0) {
                brokers[at].topic_replicas++;
                brokers[at].topic_leaders += k == 0;
            }
        }
    }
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
    for (int32_t i = 0; i < n; i++) {
        struct image_partition *p = &out[i];
        memset(p, 0, sizeof *p);
        p->leader = -1;
        int leader = choose_leader(brokers, n_brokers);
        ASSERT(leader >= 0); /* there was one before the first */
        give(&brokers[leader], p);
        while (p->n_replicas < n_replicas) {
            int follower = choose_follower(brokers, n_brokers, p, leader);
            ASSERT(follower >= 0); /* there are as many candidates */
            give(&brokers[follower], p);
        }
    }
    spread_over_shards(brokers, n_brokers, held, n_held, n, out);
    return ERR_OK;
}

/* ---- other brokers for replicas that exist ------------------------------- */
static int choose_heir(const struct placement_broker *brokers, int n_brokers,
                       const struct image_partition *p)
{
    int best = -1;
    int64_t best_keys[N_KEYS] = {0};
    for (int i = 0; i < n_brokers; i++) {
        const int64_t keys[N_KEYS] = {
            rack_load(brokers, n_brokers, p, i), brokers[i].rank,
            brokers[i].topic_replicas, brokers[i].replicas};
        bool can = brokers[i].usable && !brokers[i].cordoned &&
                   !placement_holds(p, brokers[i].node);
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
    struct group_replica first = p->replicas[place];
    p->replicas[place] = p->replicas[0];
    p->replicas[0] = first;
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
                      struct image_partition *p, unsigned lost)
{
    int n = 0;
    bool first_went = false;
    for (int k = 0; k < p->n_replicas; k++) {
        int from = broker_at(brokers, n_brokers, p->replicas[k].node);
        bool goes = (lost >> k & 1) != 0 || (from >= 0 && brokers[from].leaves);
        int to = goes ? choose_heir(brokers, n_brokers, p) : -1;
        if (to < 0) {
            continue;
        }
        ASSERT(to != from && !placement_holds(p, brokers[to].node));
        p->replicas[k].node = brokers[to].node;
        count_replica(&brokers[to], 1);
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
                      struct image_partition *p, int n_replicas)
{
    ASSERT(n_replicas > 0 && n_replicas <= GROUP_REPLICAS_MAX);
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
        int to = choose_heir(brokers, n_brokers, p);
        if (to < 0) {
            return false;
        }
        give(&brokers[to], p);
    }
    return true;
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

static int64_t others_in_rack(const struct placement_broker *brokers,
                              int n_brokers, const struct image_partition *p,
                              int place, int of)
{
    int at = broker_at(brokers, n_brokers, p->replicas[place].node);
    return rack_load(brokers, n_brokers, p, of) -
           (at >= 0 && !brokers[at].leaves &&
            same_rack(brokers[at].rack, brokers[of].rack));
}

struct better {
    int place, from, to; /* `to` -1: none */
    struct change_of change;
};

static struct better better_broker(const struct placement_broker *brokers,
                                   int n_brokers,
                                   const struct image_partition *p)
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
            if (!unpins && is_better(change, best.change)) {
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

bool placement_improve(struct placement_broker *brokers, int n_brokers,
                       struct image_partition *p)
{
    struct better best = better_broker(brokers, n_brokers, p);
    if (best.to >= 0) {
        ASSERT(best.to != best.from &&
               !placement_holds(p, brokers[best.to].node));
        p->replicas[best.place].node = brokers[best.to].node;
        count_replica(&brokers[best.from], -1);
        count_replica(&brokers[best.to], 1);
        if (best.place == 0) {
            count_leader(&brokers[best.from], -1);
            count_leader(&brokers[best.to], 1);
        }
        return true;
    }
    best = better_first(brokers, n_brokers, p);
    if (best.to >= 0) {
        struct group_replica first = p->replicas[best.place];
        p->replicas[best.place] = p->replicas[0];
        p->replicas[0] = first;
        count_leader(&brokers[best.from], -1);
        count_leader(&brokers[best.to], 1);
        return true;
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

bool placement_reach_best_rack(struct placement_broker *brokers, int n_brokers,
                               struct image_partition *p)
{
    int to = choose_leader(brokers, n_brokers), spare = 0;
    int64_t spare_keys[N_KEYS] = {0};
    for (int k = 0; k < p->n_replicas; k++) {
        int at = broker_at(brokers, n_brokers, p->replicas[k].node);
        if (to < 0 || at < 0 || brokers[at].rank <= brokers[to].rank) {
            return false;
        }
        const int64_t keys[N_KEYS] = {-rack_load(brokers, n_brokers, p, at),
                                      -brokers[at].rank,
                                      -brokers[at].topic_replicas};
        if (k == 0 || before(keys, spare_keys)) {
            spare = k;
            memcpy(spare_keys, keys, sizeof keys);
        }
    }
    count_partition(brokers, n_brokers, p, -1);
    p->replicas[spare].node = brokers[to].node;
    count_partition(brokers, n_brokers, p, 1);
    return true;
}
