/* Rolling migrations between the classic and the consumer protocol, with
 * coordinator failovers. Each member restarts in turn with the other protocol.
 * A client uses either protocol, is static or dynamic, and is eager or
 * cooperative. No two clients may ever own the same partition, and each must be
 * able to commit its partitions when it stops or rejoins. */
#include <stdio.h>

#include "coordinator/consumer/consumer.h"
#include "jepsen/support/random.h"
#include "metadata/image/record.h"
#include "schema/consumer_protocol.h"
#include "tests/unit/support/coordinator_world.h"
#include "tests/unit/support/runner/test.h"

#define N_CLIENTS 3
#define N_PARTITIONS 6
#define TOPIC "tea"
#define BEAT_MS 300
#define CONSUMER_SESSION_MS 10000

static struct image *image;
static const struct uuid topic = {{1}};

enum at {
    OUT,
    JOINS,
    SYNCS,
    IN,
};
struct client {
    int at;
    bool newer, cooperative, is_static;
    enum at step;
    unsigned starts;
    unsigned lost; /* times the client was fenced while owning partitions */
    char id[NAME_MAX_BYTES], instance[16];
    int32_t generation;
    bool has[N_PARTITIONS];
    struct ask *ask; /* the classic request in flight */
    bool asking;     /* a consumer protocol heartbeat is in flight */
    struct coordinator_consumer_heartbeat beat;
    struct share said[N_PARTITIONS];
};
static struct client clients[N_CLIENTS];
static int64_t commits[N_PARTITIONS]; /* each partition's newest offset */

/* ---- metadata ------------------------------------------------------------ */
static void make_topic(void)
{
    struct buffer b = {0};
    struct image_partition parts[N_PARTITIONS];
    memset(parts, 0, sizeof parts);
    for (int i = 0; i < N_PARTITIONS; i++) {
        parts[i] = (struct image_partition){
            .n_replicas = 1, .replicas = {{(uint64_t)i + 1, 1}}, .leader = -1};
    }
    struct image_topic t = {.id = topic,
                            .name = (char[]){TOPIC},
                            .n_partitions = N_PARTITIONS,
                            .partitions = parts};
    record_batch_begin(&b);
    record_put_topic(&b, &t);
    ck_assert_int_eq(
        image_apply(image, (log_index){1}, b.data, b.size, NULL, NULL), ERR_OK);
    buffer_free(&b);
}

static void begin(uint64_t seed, bool up, bool down)
{
    world_begin(seed, 0);
    memset(clients, 0, sizeof clients);
    memset(commits, 0, sizeof commits);
    image = image_new();
    make_topic();
    w.options.image = image;
    w.options.groups_upgrade = up;
    w.options.groups_downgrade = down;
    w.options.consumer_session_ms = CONSUMER_SESSION_MS;
    w.options.consumer_heartbeat_ms = BEAT_MS;
    restart(SIM_KILL);
    for (int i = 0; i < N_CLIENTS; i++) {
        clients[i].at = i;
        snprintf(clients[i].instance, sizeof clients[i].instance, "i%d", i);
    }
}

static void end(void)
{
    world_end();
    for (int i = 0; i < N_CLIENTS; i++) {
        free(clients[i].ask);
    }
    image_free(image);
}

/* ---- what a client has --------------------------------------------------- */
static int count(const struct client *c)
{
    int n = 0;
    for (int i = 0; i < N_PARTITIONS; i++) {
        n += c->has[i];
    }
    return n;
}

static void take(struct client *c, const bool *has)
{
    memcpy(c->has, has, sizeof c->has);
    for (int i = 0; i < N_CLIENTS; i++) {
        for (int p = 0; p < N_PARTITIONS && i != c->at; p++) {
            ck_assert_msg(!c->has[p] || !clients[i].has[p],
                          "clients %d and %d both have partition %d", c->at, i,
                          p);
        }
    }
}

static void give_up(struct client *c)
{
    memset(c->has, 0, sizeof c->has);
}

/* The owner must be able to commit, whatever has happened to the group. */
static void commit_all(struct client *c)
{
    for (int p = 0; p < N_PARTITIONS; p++) {
        if (!c->has[p]) {
            continue;
        }
        struct ask *a =
            commit_new("g", c->id, c->generation, TOPIC, p, commits[p] + 1);
        a->commit.api_version = 9;
        a->commits[0].topic_id = topic;
        ask_send(a);
        enum kafka_error e = outcome(a);
        ck_assert_msg(e == KAFKA_NONE, "client %d may not commit: %s", c->at,
                      kafka_error_name((int16_t)e));
        commits[p]++;
    }
}

/* ---- a classic client ---------------------------------------------------- */
/* Encodes the client's subscription in version 1: the topic, and the partitions
 * that the client still owns. */
static int subscription(const struct client *c, uint8_t *out)
{
    int32_t numbers[N_PARTITIONS], n = 0;
    for (int i = 0; i < N_PARTITIONS; i++) {
        if (c->has[i]) {
            numbers[n++] = i;
        }
    }
    struct wire_str name = WIRE_STR(TOPIC);
    struct consumer_protocol_subscription_owned_partition owned = {
        .topic = name, .partitions = numbers, .n_partitions = n};
    struct consumer_protocol_subscription s;
    consumer_protocol_subscription_init(&s);
    s.topics = &name;
    s.n_topics = 1;
    s.owned_partitions = &owned;
    s.n_owned_partitions = n > 0;
    struct wire_writer writer;
    wire_writer_init(&writer, 0);
    wire_write_i16(&writer, 1);
    consumer_protocol_subscription_encode(&writer, &s, 1);
    int size = (int)writer.size;
    ck_assert_int_le(size, 64);
    wire_writer_copy(&writer, out);
    wire_writer_free(&writer);
    return size;
}

static void send_join(struct client *c)
{
    if (!c->cooperative) {
        commit_all(c);
        give_up(c); /* revokes its partitions before joining */
    }
    struct ask *a =
        join_new("g", c->id, c->is_static ? c->instance : NULL, 5, "range", "");
    a->protocols[0].metadata =
        (struct wire_bytes){.p = (const uint8_t *)a->text,
                            .n = subscription(c, (uint8_t *)a->text)};
    c->ask = a;
    c->step = JOINS;
    ask_send(a);
}

static void assign(const bool *has, struct ask *a, int to, const char *id)
{
    struct consumer_protocol_assignment s = {0};
    int32_t numbers[N_PARTITIONS], n = 0;
    for (int i = 0; i < N_PARTITIONS; i++) {
        if (has[i]) {
            numbers[n++] = i;
        }
    }
    struct consumer_protocol_assignment_assigned_partition p = {
        .topic = WIRE_STR(TOPIC), .partitions = numbers, .n_partitions = n};
    s.assigned_partitions = &p;
    s.n_assigned_partitions = n > 0;
    struct wire_writer writer;
    wire_writer_init(&writer, 0);
    wire_write_i16(&writer, 1);
    consumer_protocol_assignment_encode(&writer, &s, 1);
    ck_assert_uint_le(writer.size, sizeof a->to[to].assignment);
    wire_writer_copy(&writer, a->to[to].assignment);
    set(a->to[to].id, sizeof a->to[to].id, id);
    a->assignments[to] = (struct coordinator_assignment){
        .member_id = txt(a->to[to].id),
        .assignment = {.p = (const uint8_t *)a->to[to].assignment,
                       .n = (int32_t)writer.size}};
    a->sync.n_assignments = to + 1;
    wire_writer_free(&writer);
}

/* The partitions that a member in the leader's JoinGroup response owns. */
static void owned_of(const struct ask_member *m, bool *has)
{
    for (int i = 0; i < N_CLIENTS; i++) {
        if (strcmp(clients[i].id, m->id) == 0 && clients[i].cooperative) {
            memcpy(has, clients[i].has, sizeof clients[i].has);
        }
    }
}

/* As leader, assigns each member its share, except partitions that another
 * member still owns. */
static void plan(struct ask *a, const struct ask *joined)
{
    bool owned[MEMBERS_MAX][N_PARTITIONS] = {{false}};
    for (int k = 0; k < joined->n_members; k++) {
        owned_of(&joined->members[k], owned[k]);
    }
    for (int k = 0; k < joined->n_members; k++) {
        bool has[N_PARTITIONS] = {false};
        for (int p = 0; p < N_PARTITIONS; p++) {
            has[p] = p % joined->n_members == k;
            for (int o = 0; o < joined->n_members; o++) {
                has[p] = has[p] && (o == k || !owned[o][p]);
            }
        }
        assign(has, a, k, joined->members[k].id);
    }
}

static void send_sync(struct client *c, const struct ask *joined)
{
    struct ask *a = sync_new(joined);
    set(c->id, sizeof c->id, joined->out_member);
    c->generation = joined->generation;
    if (joined->n_members > 0 && !joined->skip) {
        plan(a, joined);
    }
    c->ask = a;
    c->step = SYNCS;
    ask_send(a);
}

/* Handles a rejection. Like the Java client, keeps the member id unless the
 * error is UNKNOWN_MEMBER_ID. */
static void rejected_by(struct client *c, enum kafka_error e)
{
    bool syncs = c->step == SYNCS;
    c->step = OUT;
    if (e == KAFKA_UNKNOWN_MEMBER_ID) {
        c->lost += count(c) > 0;
        c->id[0] = '\0';
        give_up(c);
    } else if (e == KAFKA_ILLEGAL_GENERATION) {
        /* Do not count a rejected SyncGroup as a loss: a coordinator failover
         * can discard a classic rebalance. */
        c->lost += count(c) > 0 && !syncs;
        give_up(c);
    } else {
        ck_assert_msg(e == KAFKA_REBALANCE_IN_PROGRESS ||
                          e == KAFKA_NOT_COORDINATOR ||
                          e == KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                      "client %d: %s", c->at, kafka_error_name((int16_t)e));
    }
}

static void synced(struct client *c, const struct ask *a)
{
    struct consumer_protocol_assignment s = {0};
    bool had[N_PARTITIONS], has[N_PARTITIONS] = {false}, gives = false;
    struct arena memory;
    struct wire_reader r;
    arena_init(&memory, 0);
    memcpy(had, c->has, sizeof had);
    wire_reader_init(&r, a->assignment, sizeof a->assignment);
    int version = wire_read_i16(&r);
    ck_assert_int_le(version, 1);
    consumer_protocol_assignment_decode(&r, version, &memory, &s);
    ck_assert_int_eq(r.err, ERR_OK);
    for (int i = 0; i < s.n_assigned_partitions; i++) {
        for (int k = 0; k < s.assigned_partitions[i].n_partitions; k++) {
            has[s.assigned_partitions[i].partitions[k]] = true;
        }
    }
    arena_free(&memory);
    take(c, has);
    c->step = IN;
    for (int i = 0; i < N_PARTITIONS; i++) {
        gives = gives || (had[i] && !has[i]);
    }
    if (gives) {
        send_join(c); /* so that other members can get the revoked partitions */
    }
}

static void classic_turn(struct client *c)
{
    struct ask *a = c->ask;
    if (a != NULL && a->done == 0) {
        if (a->starts == sim_node_starts(w.node)) {
            return;
        }
        /* The coordinator died with the request in flight. */
        a->error = KAFKA_NOT_COORDINATOR;
    }
    c->ask = NULL;
    if (a != NULL && a->error == KAFKA_MEMBER_ID_REQUIRED) {
        set(c->id, sizeof c->id, a->out_member);
        send_join(c);
    } else if (a != NULL && a->error != KAFKA_NONE) {
        rejected_by(c, a->error);
    } else if (a != NULL && a->kind == JOIN) {
        send_sync(c, a);
    } else if (a != NULL && a->kind == SYNC) {
        synced(c, a);
    } else if (c->step == IN) {
        struct ask as = {.generation = c->generation};
        set(as.group, sizeof as.group, "g");
        set(as.out_member, sizeof as.out_member, c->id);
        set(as.instance, sizeof as.instance, c->is_static ? c->instance : "");
        enum kafka_error e = heartbeat(&as);
        if (e == KAFKA_REBALANCE_IN_PROGRESS) {
            send_join(c);
        } else if (e != KAFKA_NONE && e != KAFKA_NOT_COORDINATOR) {
            rejected_by(c, e);
        }
    } else {
        send_join(c);
    }
    free(a);
}

/* ---- a consumer protocol client ------------------------------------------ */
static void heard(struct coordinator_consumer_heartbeat *beat)
{
    struct client *c = beat->arg;
    bool has[N_PARTITIONS] = {false};
    n_answers++;
    c->asking = false;
    if (beat->error == KAFKA_NONE && beat->member_epoch < 0) {
        return;
    }
    if (beat->error == KAFKA_NONE) {
        c->generation = beat->out_epoch;
        c->step = IN;
        for (int i = 0; i < beat->n_assigned; i++) {
            has[beat->assigned[i].partition] = true;
        }
        if (beat->assigns) {
            take(c, has);
        }
    } else if (beat->error == KAFKA_UNKNOWN_MEMBER_ID ||
               beat->error == KAFKA_FENCED_MEMBER_EPOCH) {
        c->lost += count(c) > 0;
        c->step = OUT;
        give_up(c);
    } else {
        ck_assert_msg(beat->error == KAFKA_NOT_COORDINATOR ||
                          beat->error == KAFKA_COORDINATOR_LOAD_IN_PROGRESS,
                      "client %d: %s", c->at,
                      kafka_error_name((int16_t)beat->error));
    }
}

static void call_heartbeat(struct env *env, void *arg)
{
    struct client *c = arg;
    (void)env;
    coordinator_consumer_heartbeat(w.c, &c->beat);
}

static void send_beat(struct client *c, int32_t epoch)
{
    static const struct wire_str tea = {TOPIC, sizeof TOPIC - 1};
    int n = 0;
    for (int i = 0; i < N_PARTITIONS; i++) {
        if (c->has[i]) {
            c->said[n++] = (struct share){.topic = topic, .partition = i};
        }
    }
    c->asking = true;
    c->beat = (struct coordinator_consumer_heartbeat){
        .index = INDEX,
        .api_version = 1,
        .group_id = WIRE_STR("g"),
        .member_id = wire_str_of(c->id),
        .instance_id = c->is_static ? wire_str_of(c->instance) : WIRE_NULL_STR,
        .rack_id = WIRE_NULL_STR,
        .client_id = WIRE_STR("c"),
        .client_host = WIRE_STR("/h"),
        .regex = WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
        .member_epoch = epoch,
        .rebalance_timeout_ms = 60000,
        .n_topics = 1,
        .topics = &tea,
        .n_owned = n,
        .owned = c->said,
        .cb = heard,
        .arg = c,
    };
    sim_node_call(w.node, 0, call_heartbeat, c);
}

static void turn(struct client *c)
{
    if (!c->newer) {
        classic_turn(c);
    } else if (!c->asking) {
        send_beat(c, c->step == IN ? c->generation : 0);
    }
}

/* ---- restarts ------------------------------------------------------------ */
static void turns(int n)
{
    for (int i = 0; i < n * N_CLIENTS; i++) {
        turn(&clients[i % N_CLIENTS]);
        run_ms(BEAT_MS / N_CLIENTS);
    }
}

/* Checks that all clients are members, and every partition has an owner. */
static void check_settled(void)
{
    int total = 0;
    /* Wait out the session of any member whose leave request was lost. */
    turns(60);
    for (int i = 0; i < N_CLIENTS; i++) {
        ck_assert_int_eq(clients[i].step, IN);
        ck_assert_int_eq(count(&clients[i]), N_PARTITIONS / N_CLIENTS);
        total += count(&clients[i]);
    }
    ck_assert_int_eq(total, N_PARTITIONS);
}

/* Makes the client finish its request, commit and leave, so that it can restart
 * with the other protocol. */
static void stop(struct client *c)
{
    for (int i = 0; i < 100 && (c->asking || c->ask != NULL || c->step != IN);
         i++) {
        turns(1);
    }
    ck_assert_int_eq(c->step, IN);
    commit_all(c);
    if (c->newer) {
        send_beat(c, c->is_static ? CONSUMER_AWAY : CONSUMER_LEAVES);
        run_ms(50);
        ck_assert(!c->asking);
        ck_assert_int_eq(c->beat.error, KAFKA_NONE);
    } else if (!c->is_static) {
        ck_assert_int_eq(outcome(leave_as("g", c->id, NULL)), KAFKA_NONE);
    }
    give_up(c);
    c->step = OUT;
    c->id[0] = '\0';
}

static void start(struct client *c, bool newer)
{
    c->newer = newer;
    if (newer) {
        snprintf(c->id, sizeof c->id, "member-%d-%u", c->at, ++c->starts);
    }
}

static void all_begin(bool cooperative, bool is_static)
{
    for (int i = 0; i < N_CLIENTS; i++) {
        clients[i].cooperative = cooperative;
        clients[i].is_static = is_static;
    }
    check_settled();
}

static bool has_newer_protocol(void)
{
    /* DescribeGroups does not show consumer groups */
    return state_of("g")[0] == '\0';
}

TEST_CASE("all", .timeout = 120);

/* The bits of _i select cooperative clients, static membership and coordinator
 * failovers. */
TEST(test_rolling_restart__there_and_back, 0, 80)
{
    bool changes = (_i & 4) != 0;
    struct prng rng;
    prng_seed(&rng, (uint64_t)_i + 1);
    begin((uint64_t)_i + 1, true, true);
    all_begin(_i & 1, _i & 2);
    for (int round = 0; round < 4; round++) {
        for (int i = 0; i < N_CLIENTS; i++) {
            stop(&clients[i]);
            start(&clients[i], round % 2 == 0);
            for (int k = 0; k < (changes ? 3 : 0); k++) {
                for (uint64_t n = prng_below(&rng, 4 * N_CLIENTS); n > 0; n--) {
                    turn(&clients[n % N_CLIENTS]);
                    run_ms(prng_below(&rng, BEAT_MS));
                }
                lose_leadership();
                run_ms(prng_below(&rng, 100));
                gain_leadership();
            }
            check_settled();
            ck_assert_int_eq(has_newer_protocol(),
                             round % 2 == 0 || i < N_CLIENTS - 1);
        }
    }
    for (int i = 0; i < N_CLIENTS; i++) {
        ck_assert_msg(clients[i].lost == 0, "client %d was fenced %u times", i,
                      clients[i].lost);
    }
    for (int p = 0; p < N_PARTITIONS; p++) {
        ck_assert_int_eq(committed("g", TOPIC, p),
                         commits[p] == 0 ? -1 : commits[p]);
    }
    end();
}

static void call_join(struct env *env, void *arg)
{
    (void)env;
    coordinator_consumer_heartbeat(w.c, arg);
}

static void told(struct coordinator_consumer_heartbeat *beat)
{
    *(bool *)beat->arg = true;
}

/* Joins with the consumer protocol, and returns the error. */
static enum kafka_error come(const char *id)
{
    static const struct wire_str tea = {TOPIC, sizeof TOPIC - 1};
    bool done = false;
    struct coordinator_consumer_heartbeat b = {
        .index = INDEX,
        .api_version = 1,
        .group_id = WIRE_STR("g"),
        .member_id = wire_str_of(id),
        .instance_id = WIRE_NULL_STR,
        .rack_id = WIRE_NULL_STR,
        .client_id = WIRE_STR("c"),
        .client_host = WIRE_STR("/h"),
        .regex = WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
        .rebalance_timeout_ms = 60000,
        .n_topics = 1,
        .topics = &tea,
        .cb = told,
        .arg = &done,
    };
    sim_node_call(w.node, 0, call_join, &b);
    run_ms(50);
    ck_assert(done);
    return b.error;
}

TEST(test_policy__is_kept)
{
    begin(1, false, true);
    all_begin(false, false);
    ck_assert_int_eq(come("m"), KAFKA_GROUP_ID_NOT_FOUND);
    check_settled();
    ck_assert(!has_newer_protocol());
    end();
    begin(1, true, false);
    all_begin(false, false);
    ck_assert_int_eq(come("m"), KAFKA_NONE);
    turns(60); /* member "m" falls silent, and is removed */
    check_settled();
    ck_assert(has_newer_protocol());
    end();
}

/* The write that downgrades a group may be lost in a failover. The next
 * coordinator then finds a consumer group with only classic members. */
TEST(test_way_back__is_gone_by_the_next_coordinator)
{
    begin(1, true, false);
    all_begin(false, false);
    ck_assert_int_eq(come("m"), KAFKA_NONE);
    turns(60); /* member "m" falls silent, and is removed */
    check_settled();
    ck_assert(has_newer_protocol());
    w.options.groups_downgrade = true;
    restart(SIM_KILL);
    run_ms(100); /* the downgrade needs no request */
    ck_assert(!has_newer_protocol());
    check_settled();
    end();
}

/* A group of another protocol type, such as Kafka Connect's workers, assigns no
 * partitions and is never migrated. */
TEST(test_other_type__stays_classic)
{
    begin(1, true, true);
    struct ask *a = join_new("g", "", NULL, 3, "range", "topics");
    a->join.protocol_type = txt("connect");
    ask_send(a);
    run_ms(50);
    ck_assert_int_eq(a->error, KAFKA_NONE);
    ck_assert_int_eq(come("m"), KAFKA_GROUP_ID_NOT_FOUND);
    free(a);
    end();
}

TEST(test_classic_join__gets_a_member_id_first_unless_migration_is_disabled)
{
    for (int enabled = 0; enabled <= 1; enabled++) {
        begin(1, enabled, false);
        ck_assert_int_eq(come("m"), KAFKA_NONE);
        struct ask *a = join_new("g", "", NULL, 5, "range", "");
        ask_send(a);
        ck_assert_int_eq(outcome(a), enabled
                                         ? KAFKA_MEMBER_ID_REQUIRED
                                         : KAFKA_INCONSISTENT_GROUP_PROTOCOL);
        end();
    }
}

/* Rejects an invalid subscription, or a member without a common protocol. */
TEST(test_join__is_refused_as_in_a_classic_group)
{
    begin(1, true, true);
    all_begin(false, false);
    ck_assert_int_eq(come("m"), KAFKA_NONE);
    ck_assert(has_newer_protocol());
    uint8_t bytes[64];
    int size = subscription(&clients[0], bytes);
    static const struct {
        const char *protocol, *type;
        int cut;
        enum kafka_error error;
    } cases[] = {
        {"range", "consumer", 0, KAFKA_NONE},
        {"range", "connect", 0, KAFKA_INCONSISTENT_GROUP_PROTOCOL},
        {"other", "consumer", 0, KAFKA_INCONSISTENT_GROUP_PROTOCOL},
        {"range", "consumer", 8, KAFKA_INCONSISTENT_GROUP_PROTOCOL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct ask *a = join_new("g", "", NULL, 3, cases[i].protocol, "");
        a->join.protocol_type = txt(cases[i].type);
        a->protocols[0].metadata =
            (struct wire_bytes){.p = bytes, .n = size - cases[i].cut};
        ask_send(a);
        ck_assert_int_eq(outcome(a), cases[i].error);
    }
    end();
}
