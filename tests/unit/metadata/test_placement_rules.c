/* The rules of placement, as properties of the controller's decisions over
 * random racks, sizes and failures. The test stands in for the brokers: it
 * reports their disks, and decides when a move ends. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "jepsen/support/random.h"
#include "metadata/controller/decide.h"
#include "metadata/controller/voters.h"
#include "metadata/disks/disk_report.h"
#include "metadata/image/record.h"
#include "metadata/member/identity.h"
#include "metadata/placement/balance.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/move_space.h"
#include "tests/unit/support/runner/test.h"

#define BROKERS_MAX 16
#define TOPICS_MAX 64
#define PARTITIONS_MAX 24
#define SEEDS 60
#define DISK 1000000
#define PERCENT (DISK / 100)
#define MARGIN (3 * PERCENT)

static struct {
    struct image *image;
    struct prng prng;
    uint64_t version, now_ms;
    int n, n_topics;
    int rack[BROKERS_MAX]; /* brokers are numbered from 0 */
    bool dead[BROKERS_MAX];
    int64_t other_files[BROKERS_MAX];
    bool reports_disks;
    int64_t bytes[TOPICS_MAX][PARTITIONS_MAX];
    struct cluster_disks disks;
} w;

static int pick(int least, int most)
{
    return least + (int)prng_below(&w.prng, (uint64_t)(most - least) + 1);
}

static void apply(struct buffer *b)
{
    ck_assert_int_eq(image_apply(w.image, (log_index){++w.version}, b->data,
                                 b->size, NULL, NULL),
                     ERR_OK);
}

static void apply_and_free(struct buffer *b)
{
    apply(b);
    buffer_free(b);
}

static void end(void)
{
    for (int i = 0; i < w.disks.n; i++) {
        disk_report_free(&w.disks.brokers[i].report);
    }
    image_free(w.image);
}

static void begin(int seed)
{
    struct buffer b = {0};
    memset(&w, 0, sizeof w);
    w.image = image_new();
    prng_seed(&w.prng, (uint64_t)seed + 1);
    record_batch_begin(&b);
    record_put_feature(&b, FEATURE_LEVEL, LEVEL_MEMBERS, 0);
    apply_and_free(&b);
}

/* ---- the cluster --------------------------------------------------------- */
static void add_broker(int rack)
{
    char host[] = "localhost", peer[] = "localhost:9095";
    char name[] = {(char)('a' + rack), '\0'};
    struct image_broker broker = {.node = w.n,
                                  .directory = {{(uint8_t)(w.n + 1)}},
                                  .host = host,
                                  .port = 9092,
                                  .peer_address = peer,
                                  .rack = name,
                                  .live = true};
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_broker(&b, &broker);
    apply_and_free(&b);
    w.disks.brokers[w.disks.n++].node = w.n;
    w.rack[w.n++] = rack;
}

static void add_racks(int n_racks, int least, int most)
{
    for (int rack = 0; rack < n_racks; rack++) {
        for (int i = pick(least, most); i > 0; i--) {
            add_broker(rack);
        }
    }
}

static const struct image_topic *topic(int t)
{
    char name[16];
    return image_topic(w.image, name,
                       (size_t)snprintf(name, sizeof name, "t%d", t));
}

/* NOLINTBEGIN(bugprone-macro-parentheses): it declares names */
#define EACH_PARTITION(t, i)             \
    for (int t = 0; t < w.n_topics; t++) \
        for (int i = 0, n_ = topic(t)->n_partitions; i < n_; i++)
/* NOLINTEND(bugprone-macro-parentheses) */

static const struct image_partition *partition(int t, int i)
{
    return &topic(t)->partitions[i];
}

static int64_t used(node_id node)
{
    int64_t bytes = w.other_files[node];
    EACH_PARTITION(t, i)
    {
        bytes += placement_holds(partition(t, i), node) ? w.bytes[t][i] : 0;
    }
    return bytes;
}

static int replicas_on(node_id node)
{
    int n = 0;
    EACH_PARTITION(t, i)
    {
        n += placement_holds(partition(t, i), node);
    }
    return n;
}

static void fill_to(node_id node, int percent)
{
    w.other_files[node] += (int64_t)percent * PERCENT - used(node);
}

/* Passes each broker's report through its wire format. */
static void report_disks(void)
{
    static struct replica_size sizes[TOPICS_MAX * PARTITIONS_MAX];
    for (node_id node = 0; node < w.n && w.reports_disks; node++) {
        int64_t free = used(node) < DISK ? DISK - used(node) : 0;
        struct disk_report report = {
            {DISK, free, free > MARGIN ? free - MARGIN : 0, 85}, 0, sizes};
        struct buffer b = {0};
        EACH_PARTITION(t, i)
        {
            if (placement_holds(partition(t, i), node)) {
                sizes[report.n_replicas++] =
                    (struct replica_size){{topic(t)->id, i}, w.bytes[t][i]};
            }
        }
        disk_report_encode(&report, &b);
        disk_report_free(&w.disks.brokers[node].report);
        ck_assert_int_eq(
            disk_report_decode(b.data, b.size, &w.disks.brokers[node].report),
            ERR_OK);
        buffer_free(&b);
    }
}

static bool is_dead(void *arg, const struct image_broker *broker)
{
    (void)arg;
    return w.dead[broker->node];
}

static bool is_usable(void *arg, const struct image_broker *broker)
{
    return !is_dead(arg, broker);
}

static void decide_begin(struct decide *d)
{
    report_disks();
    decide_init(d, w.image, &w.prng);
    d->usable = is_usable;
    d->disks = &w.disks;
    d->now_ms = w.now_ms += 250;
}

/* Returns whether anything was decided. */
static bool decide_end(struct decide *d)
{
    bool any = d->records.size > 0;
    if (any) {
        apply(&d->records);
    }
    decide_free(d);
    return any;
}

static void create_topic(struct metadata_new_topic t)
{
    char name[16];
    const struct change change = {
        .kind = CHANGE_CREATE_TOPICS, .n = 1, .u.create = &t};
    struct decide d;
    snprintf(name, sizeof name, "t%d", w.n_topics);
    t.name = name;
    decide_begin(&d);
    decide_change(&d, &change);
    ck_assert(decide_end(&d));
    w.n_topics++;
}

static void create(int n_partitions, int factor, int most_bytes)
{
    create_topic((struct metadata_new_topic){
        .n_partitions = n_partitions, .replication_factor = (int16_t)factor});
    for (int i = 0; i < n_partitions; i++) {
        w.bytes[w.n_topics - 1][i] = pick(0, most_bytes);
    }
}

static void create_on(node_id a, node_id b, node_id c)
{
    const struct metadata_assignment one = {0, 3, (node_id[]){a, b, c}};
    create_topic((struct metadata_new_topic){.n_partitions = -1,
                                             .replication_factor = -1,
                                             .n_assignments = 1,
                                             .assignments = &one});
}

/* ---- the controller ------------------------------------------------------ */
enum upkeep { NONE, REPAIR, AUTO };

static bool round_of(enum upkeep upkeep)
{
    struct decide d;
    decide_begin(&d);
    d.dead = upkeep == NONE ? NULL : is_dead;
    d.evens = d.relieves = upkeep == AUTO;
    for (int i = 0; i < w.n; i++) {
        d.evens = d.evens && !w.dead[i];
    }
    decide_watch_space(&d);
    decide_drains(&d);
    if (d.records.size == 0 && upkeep != NONE) {
        decide_rack_repair(&d);
    }
    if (d.records.size == 0) {
        decide_balance(&d);
    }
    return decide_end(&d);
}

static int n_moves(void)
{
    const struct image_move *const *moves;
    return image_moves(w.image, &moves);
}

static const struct image_move *move_at(int i)
{
    const struct image_move *const *moves;
    ck_assert_int_lt(i, image_moves(w.image, &moves));
    return moves[i];
}

/* Returns the number of replicas that were copied. */
static int finish(const struct image_move *move)
{
    struct buffer b = {0};
    struct image_partition p = image_topic_by_id(w.image, &move->id.topic)
                                   ->partitions[move->id.partition];
    int copied = 0;
    for (int k = 0; k < move->n_target; k++) {
        copied += !placement_holds(&p, move->target[k].node);
    }
    p.n_replicas = move->n_target;
    memcpy(p.replicas, move->target, sizeof p.replicas);
    p.members_term = 1;
    p.members_index++;
    record_batch_begin(&b);
    record_put_members(&b, &move->id, &p);
    apply_and_free(&b);
    return copied;
}

/* Runs rounds until planning ends, and checks that a second run moves nothing.
 * Returns the number of replicas that were copied. */
static int run(enum upkeep upkeep)
{
    int copied = 0;
    for (int rounds = 0; round_of(upkeep) || n_moves() > 0; rounds++) {
        ck_assert_int_lt(rounds, 2000);
        for (int i = pick(0, n_moves()); i > 0; i--) {
            copied += finish(move_at(pick(0, n_moves() - 1)));
        }
    }
    ck_assert(!round_of(upkeep));
    return copied;
}

static void request_balance(void)
{
    struct buffer b = {0};
    record_batch_begin(&b);
    record_put_broker_config(&b, -1, BALANCE_KEY, "once");
    apply_and_free(&b);
}

static int balance(void)
{
    request_balance();
    int copied = run(NONE);
    request_balance();
    ck_assert(round_of(NONE));
    ck_assert(!image_is_balancing(w.image));
    ck_assert_int_eq(n_moves(), 0);
    return copied;
}

/* ---- no rack holds a majority -------------------------------------------- */
/* The replicas that must leave their rack, over all partitions. */
static int excess_replicas(void)
{
    int excess = 0;
    EACH_PARTITION(t, i)
    {
        const struct image_partition *p = partition(t, i);
        int in_rack[BROKERS_MAX] = {0};
        for (int k = 0; k < p->n_replicas; k++) {
            excess +=
                2 * ++in_rack[w.rack[p->replicas[k].node]] > p->n_replicas;
        }
    }
    return excess;
}

static void set_rack_dead(int rack, bool dead)
{
    for (int i = 0; i < w.n; i++) {
        w.dead[i] = dead && w.rack[i] == rack;
    }
}

TEST_CASE("placement_rules", .timeout = 60);

TEST(test_racks__repair_returns_to_a_rack, 0, SEEDS)
{
    begin(_i);
    int n_racks = pick(3, 4), least = pick(1, 2);
    add_racks(n_racks, least, 4);
    for (int t = pick(1, 5); t > 0; t--) {
        create(pick(1, 12), least == 2 && pick(0, 1) ? 5 : 3, 0);
    }
    ck_assert_int_eq(excess_replicas(), 0);
    ck_assert_int_eq(run(REPAIR), 0);
    for (int outage = 0; outage < 3; outage++) {
        set_rack_dead(pick(0, n_racks - 1), true);
        run(REPAIR);
        set_rack_dead(0, false);
        ck_assert_int_eq(run(NONE), 0);
        int excess = excess_replicas();
        ck_assert_int_eq(run(REPAIR), excess); /* and no other moves */
        ck_assert_int_eq(excess_replicas(), 0);
    }
    end();
}

TEST(test_racks__repair_leaves_two_racks_alone)
{
    begin(0);
    add_racks(2, 3, 3);
    create_on(0, 1, 2);
    ck_assert_int_eq(run(REPAIR), 0);
    end();
}

static bool voters_survive(const struct voter_candidate *list, int n)
{
    int in_rack[4] = {0}, voters = 0, most = 0;
    for (int i = 0; i < n; i++) {
        int count = in_rack[list[i].rack[0] - 'a'] += list[i].chosen;
        most = count > most ? count : most;
        voters += list[i].chosen;
    }
    return 2 * most < voters;
}

TEST(test_racks__voters_survive_any_rack, 0, SEEDS)
{
    static const char *const names[] = {"a", "b", "c", "d"};
    struct voter_candidate list[BROKERS_MAX] = {0};
    begin(_i);
    int n = pick(3, 9), n_racks = pick(3, 4), in_rack[4] = {0}, places = 0;
    for (int i = 0; i < n; i++) {
        int rack = i < 3 ? i : pick(0, 1) * pick(0, n_racks - 1);
        list[i].rack = names[rack];
        places += ++in_rack[rack] <= 2;
    }
    int count = voters_count(list, n);
    ck_assert_int_eq(count, places >= 5 ? 5 : 3);
    voters_choose(list, n, count);
    ck_assert(voters_survive(list, n));
    for (int i = 0; i < n; i++) {
        list[i].absent = pick(0, 1);
    }
    ck_assert_int_eq(voters_count(list, n), count);
    end();
}

/* ---- no replica goes where it does not fit ------------------------------- */
static void begin_with_disks(int seed)
{
    begin(seed);
    add_racks(pick(0, 1) ? 3 : 1, 4, 4);
    add_broker(0);
    for (int t = pick(1, 4); t > 0; t--) {
        create(pick(1, 8), 3, pick(1, 4) * PERCENT);
    }
    for (int i = 0; i < w.n; i++) {
        fill_to(i, pick(0, 2) == 0 ? pick(80, 99) : pick(40, 80));
    }
    w.reports_disks = true;
}

TEST(test_space__new_topics_avoid_full_brokers, 0, SEEDS)
{
    begin_with_disks(_i);
    int before[BROKERS_MAX], with_space = 0;
    for (int i = 0; i < w.n; i++) {
        before[i] = replicas_on(i);
        with_space += used(i) <= 85 * PERCENT;
    }
    create(PARTITIONS_MAX, 3, 0);
    for (int i = 0; i < w.n && with_space >= 3; i++) {
        ck_assert(used(i) <= 85 * PERCENT || replicas_on(i) == before[i]);
    }
    end();
}

/* A broker that is down reports nothing, but is no better than a full one. */
TEST(test_space__equally_full_brokers_are_used_as_usual)
{
    begin(0);
    add_racks(1, 5, 5);
    for (int i = 0; i < 3; i++) {
        fill_to(i, 90);
    }
    w.dead[3] = w.dead[4] = w.reports_disks = true;
    create(10, 3, PERCENT / 100);
    ck_assert_int_eq(replicas_on(3) + replicas_on(4), 0);
    w.dead[3] = w.dead[4] = false;
    fill_to(3, 90);
    fill_to(4, 90);
    ck_assert_int_eq(balance(), 12);
    w.dead[0] = true;
    ck_assert_int_eq(run(REPAIR), 6);
    end();
}

static bool fits_elsewhere(int t, int i, int rack, int percent)
{
    for (int to = 0; to < w.n; to++) {
        if (!w.dead[to] && (rack < 0 || w.rack[to] == rack) &&
            !placement_holds(partition(t, i), to) &&
            used(to) + w.bytes[t][i] <= (int64_t)percent * PERCENT) {
            return true;
        }
    }
    return false;
}

TEST(test_space__repair_ends_beside_full_brokers, 0, SEEDS)
{
    begin_with_disks(_i);
    int64_t before[BROKERS_MAX];
    node_id dead = pick(0, w.n - 1);
    for (int i = 0; i < w.n; i++) {
        before[i] = used(i);
    }
    w.dead[dead] = true;
    run(REPAIR);
    for (int i = 0; i < w.n; i++) { /* only tiny replicas pass the high mark */
        int64_t most = before[i] > 85 * PERCENT ? before[i] : 85 * PERCENT;
        ck_assert_int_le(used(i), most + PERCENT / 2);
    }
    EACH_PARTITION(t, i)
    {
        ck_assert(!placement_holds(partition(t, i), dead) ||
                  !fits_elsewhere(t, i, -1, 85));
    }
    end();
}

TEST(test_space__balance_relieves_full_brokers, 0, SEEDS)
{
    begin_with_disks(_i);
    int64_t before[BROKERS_MAX];
    for (int i = 0; i < w.n; i++) {
        before[i] = used(i);
    }
    if (_i % 2 == 0) {
        balance();
    } else {
        run(AUTO);
    }
    ck_assert_int_eq(excess_replicas() > 0, w.n == 5);
    for (node_id node = 0; node < w.n; node++) {
        bool high = used(node) > 85 * PERCENT;
        ck_assert(!high || before[node] > 85 * PERCENT);
        EACH_PARTITION(t, i)
        {
            ck_assert(!high || !placement_holds(partition(t, i), node) ||
                      w.bytes[t][i] == 0 ||
                      !fits_elsewhere(t, i, w.rack[node], 75));
        }
    }
    end();
}

/* Relief takes several rounds here, and must continue below the high mark. */
TEST(test_space__relief_ends_ten_points_below, 0, 2)
{
    begin(0);
    add_racks(1, 4, 4);
    for (int t = 0; t < 4; t++) {
        create(PARTITIONS_MAX, 2, 0);
    }
    EACH_PARTITION(t, i)
    {
        w.bytes[t][i] = PERCENT / 2;
    }
    fill_to(0, 90);
    add_broker(0);
    w.dead[4] = _i == 1; /* a dead broker stops balancing, but not relief */
    w.reports_disks = true;
    ck_assert_int_eq(run(REPAIR), 0);
    run(AUTO);
    ck_assert_int_eq(used(0), 75 * PERCENT);
    fill_to(0, 85);
    ck_assert_int_eq(run(AUTO), 0);
    end();
}

TEST(test_space__relief_waits_for_new_reports)
{
    struct decide d;
    begin(0);
    add_racks(1, 4, 4);
    create(8, 2, 5 * PERCENT);
    fill_to(0, 90);
    w.reports_disks = true;
    request_balance();
    for (int stale = 0; stale < 2; stale++) {
        decide_begin(&d);
        d.sizes_stale = stale;
        d.moves_recent = !stale;
        decide_balance(&d);
        ck_assert(stale ? d.needs_sizes : d.postponed);
        ck_assert(!decide_end(&d));
    }
    ck_assert(round_of(NONE) && n_moves() > 0);
    end();
}

/* Otherwise the controller would take the cluster for balanced, and check again
 * only after 30 seconds. */
TEST(test_balance__resumes_when_moves_end)
{
    struct decide d;
    begin(0);
    add_racks(1, 3, 3);
    create(PARTITIONS_MAX, 3, 100);
    create(PARTITIONS_MAX, 3, 100);
    add_broker(0);
    ck_assert(round_of(AUTO));
    decide_begin(&d);
    d.evens = true;
    decide_balance(&d);
    ck_assert(d.postponed);
    ck_assert(!decide_end(&d));
    end();
}

TEST(test_space__wins_over_racks)
{
    begin(0);
    add_racks(3, 2, 2);
    create_on(0, 1, 2);
    w.bytes[0][0] = 5 * PERCENT;
    fill_to(4, 82);
    fill_to(5, 97);
    w.reports_disks = true;
    ck_assert_int_eq(run(AUTO), 0);
    fill_to(4, 80);
    ck_assert_int_eq(run(AUTO), 1);
    ck_assert_int_eq(excess_replicas(), 0);
    end();
}

static bool goes_to(const struct image_move *move, node_id node)
{
    for (int k = 0; k < move->n_target; k++) {
        if (move->target[k].node == node) {
            return true;
        }
    }
    return false;
}

/* The destination fills up after the moves have started: of a repair, and of a
 * balance. */
TEST(test_space__a_stalled_move_gets_another_destination, 0, 2)
{
    enum upkeep upkeep = _i == 0 ? REPAIR : AUTO;
    begin(0);
    add_racks(1, 3, 3);
    create(PARTITIONS_MAX, 3, 100);
    create(PARTITIONS_MAX, 3, 100);
    add_broker(0);
    w.dead[0] = upkeep == REPAIR;
    w.reports_disks = true;
    ck_assert(round_of(upkeep));
    ck_assert_int_eq(n_moves(), LIMIT_LARGE_MOVES);
    fill_to(3, 99);
    add_broker(0);
    ck_assert(round_of(upkeep)); /* the stalled moves hold up no others */
    ck_assert_int_gt(n_moves(), LIMIT_LARGE_MOVES);
    for (int late = 0; late < 2; late++) {
        int waiting = 0;
        w.now_ms += LIMIT_SPACE_WAIT_MS / 2;
        round_of(upkeep);
        for (int i = 0; i < n_moves(); i++) {
            waiting += goes_to(move_at(i), 3);
        }
        ck_assert_int_eq(waiting, late ? 0 : LIMIT_LARGE_MOVES);
    }
    run(upkeep);
    ck_assert_int_eq(replicas_on(3), 0);
    ck_assert_int_eq(replicas_on(4), upkeep == REPAIR ? 48 : 36);
    end();
}

TEST(test_disk_report__rejects_truncated_input)
{
    struct replica_size size = {{{{1}}, 2}, 3};
    struct disk_report in = {{100, 50, 40, 85}, 1, &size}, out;
    struct buffer b = {0};
    disk_report_encode(&in, &b);
    for (size_t n = 0; n < b.size; n++) {
        ck_assert_int_eq(disk_report_decode(b.data, n, &out), ERR_INVALID);
    }
    buffer_append(&b, "later", 5);
    ck_assert_int_eq(disk_report_decode(b.data, b.size, &out), ERR_OK);
    ck_assert_int_eq(disk_report_size(&out, &size.id), 3);
    disk_report_free(&out);
    buffer_free(&b);
}

/* ---- many partners ------------------------------------------------------- */
/* No broker is the first follower in more than half of another's partitions,
 * rounded up. */
static void check_successors(void)
{
    int led[BROKERS_MAX] = {0}, inherited[BROKERS_MAX][BROKERS_MAX] = {{0}};
    EACH_PARTITION(t, i)
    {
        const struct group_replica *r = partition(t, i)->replicas;
        led[r[0].node]++;
        inherited[r[0].node][r[1].node]++;
    }
    for (int a = 0; a < w.n; a++) {
        for (int b = 0; b < w.n; b++) {
            ck_assert_int_le(inherited[a][b], (led[a] + 1) / 2);
        }
    }
}

TEST(test_partners__successors_are_spread, 0, SEEDS / 2)
{
    begin(_i);
    int size = pick(0, 6);
    if (pick(0, 1)) {
        add_racks(3, 1, 5);
    } else {
        add_racks(1, 3, BROKERS_MAX);
    }
    for (int t = 0; t < 60; t++) {
        create(size > 0 ? size : pick(1, 6), 3, 0);
    }
    check_successors();
    add_broker(0);
    balance();
    check_successors();
    end();
}

/* 60 small topics on 12 brokers, with and without racks. */
TEST(test_partners__small_topics_have_many, 0, 8)
{
    begin(0);
    add_racks(_i % 2 == 0 ? 1 : 3, _i % 2 == 0 ? 12 : 4, _i % 2 == 0 ? 12 : 4);
    for (int t = 0; t < 60; t++) {
        create((int[]){3, 4, 6, 12}[_i / 2], 3, 0);
    }
    for (node_id node = 0; node < w.n; node++) {
        int led = 0, most = 0, inherited[BROKERS_MAX] = {0};
        EACH_PARTITION(t, i)
        {
            const struct group_replica *r = partition(t, i)->replicas;
            int n = inherited[r[1].node] += r[0].node == node;
            led += r[0].node == node;
            most = n > most ? n : most;
        }
        ck_assert_int_le(3 * most, led);
    }
    end();
}

/* Earlier releases gave every small topic the leader's two neighbours. */
TEST(test_partners__an_upgrade_moves_nothing)
{
    begin(0);
    for (int i = 0; i < 12; i++) {
        add_broker(i % 3);
    }
    for (int t = 0; t < 48; t++) {
        create_on(t % 12, (t + 1) % 12, (t + 2) % 12);
        w.bytes[t][0] = pick(0, 5 * PERCENT);
    }
    ck_assert(!round_of(AUTO));
    w.reports_disks = true;
    ck_assert(!round_of(AUTO));
    ck_assert_int_eq(balance(), 0); /* it only reorders the followers */
    check_successors();
    end();
}

/* ---- the number of brokers ----------------------------------------------- */

TEST(test_join__sixty_brokers_with_any_number_of_seeds, 1, 8)
{
    static struct identity founders;
    char host[] = "", peer[] = "h:1";
    begin(0);
    founders.n_members = _i;
    for (int i = 0; i < _i; i++) {
        founders.members[i].node = i;
    }
    for (node_id node = _i; node <= LIMIT_BROKERS; node++) {
        const struct change join = {.kind = CHANGE_JOIN,
                                    .u.broker = {.node = node,
                                                 .directory = {{(uint8_t)node}},
                                                 .host = host,
                                                 .peer_address = peer}};
        struct decide d;
        decide_begin(&d);
        d.founders = &founders;
        decide_change(&d, &join);
        ck_assert_int_eq(decide_end(&d), node < LIMIT_BROKERS);
    }
    end();
}
