/* Demotion in a cluster of three, as Metadata shows it. The liveness simulation
 * checks that clients make progress; these tests check where leadership goes,
 * that it returns, and when it must stay. */
#include <check.h>
#include <stdio.h>

#include "broker/peers/peer_status.h"
#include "broker/shard/shard.h"
#include "schema/apis.h"
#include "schema/create_topics.h"
#include "schema/metadata.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define SHARDS 2
#define SHARE 2 /* partitions that each broker leads */

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];
static struct arena arena;

static void ask(int at, int16_t api, int version, const void *q, void *a)
{
    static const char *const addresses[] = {"b0:9092", "b1:9092", "b2:9092"};
    static struct unit_client client;
    unit_client_connect(&client, sim, host, addresses[at], &arena);
    unit_client_ask(&client, api, version, q, a);
    unit_client_close(&client);
    sim_run_for(sim, 10 * SIM_MS);
}

static int16_t create(int at, const char *name, int16_t replicas)
{
    struct create_topics_request_topic t = {.name = wire_str_of(name),
                                            .num_partitions = BROKERS * SHARE,
                                            .replication_factor = replicas};
    struct create_topics_request q = {
        .topics = &t, .n_topics = 1, .timeout_ms = 5000};
    struct create_topics_response a;
    ask(at, API_CREATE_TOPICS, 4, &q, &a);
    return a.topics[0].error_code;
}

struct shown {
    int leads[BROKERS], controller;
    bool listed[BROKERS];
};

static struct shown show(int at, const char *name)
{
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    struct metadata_request q = {.topics = &topic, .n_topics = 1};
    struct metadata_response a;
    ask(at, API_METADATA, 9, &q, &a);
    struct shown s = {.controller = a.controller_id - 1};
    for (int i = 0; i < a.n_brokers; i++) {
        s.listed[a.brokers[i].node_id - 1] = true;
    }
    for (int i = 0; i < a.topics[0].n_partitions; i++) {
        int leader = a.topics[0].partitions[i].leader_id - 1;
        if (leader >= 0) {
            ck_assert(s.listed[leader]);
            s.leads[leader]++;
        }
    }
    return s;
}

static void begin(const char *setting)
{
    sim = sim_new(1);
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
                 "peer.listener=b%d:9093\nlog.dirs=/data\nshards=%d\n"
                 "seeds=b0:9093,b1:9093,b2:9093\n%s\n",
                 i + 1, i, i, SHARDS, setting);
        units[i] = (struct unit_broker){
            .properties = properties[i], .n_shards = SHARDS, .ends = true};
        unit_broker_start(sim, name, &units[i]);
    }
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(create(0, "t", 3), KAFKA_NONE);
    sim_run_for(sim, 10 * SIM_S); /* the partitions quiesce */
}

static void end(void)
{
    sim_free(sim);
    arena_free(&arena);
}

static struct fitness verdict(int at, int about)
{
    return peer_status_fitness(
        broker_shard(units[at].broker, SHARDS - 1)->peer_status, about + 1);
}

START_TEST(test_demotion__leadership_leaves_a_stalled_disk_and_returns)
{
    begin("");
    sim_disk_stall(units[0].node, sim_now_ns(sim) + 10 * SIM_S);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    for (int at = 0; at < BROKERS; at++) {
        struct shown s = show(at, "t");
        ck_assert(s.leads[0] == 0 && !s.listed[0] && s.controller > 0);
    }
    ck_assert_int_eq(create(0, "v", 3), KAFKA_NOT_CONTROLLER);
    sim_run_for(sim, 14 * SIM_S);
    struct shown s = show(1, "t");
    ck_assert(verdict(1, 0).recovering && s.listed[0] && s.leads[0] == 0);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(show(1, "t").leads[0], SHARE);
    end();
}
END_TEST

START_TEST(test_demotion__the_only_possible_leader_stays)
{
    begin("");
    ck_assert_int_eq(create(0, "one", 1), KAFKA_NONE);
    ck_assert_int_eq(create(0, "two", 2), KAFKA_NONE);
    sim_disk_stall(units[0].node, UINT64_MAX);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_NONE);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(verdict(1, 0).demoted);
    ck_assert_int_eq(show(1, "one").leads[0], SHARE);
    ck_assert_int_eq(show(1, "two").leads[0], SHARE);
    end();
}
END_TEST

START_TEST(test_demotion__can_be_turned_off)
{
    begin("leader.demotion.enable=false");
    sim_disk_stall(units[0].node, UINT64_MAX);
    ck_assert_int_eq(create(1, "u", 3), KAFKA_REQUEST_TIMED_OUT);
    ck_assert_int_eq(verdict(1, 0).cause, FITNESS_DISK_STALLED);
    ck_assert_int_eq(show(1, "t").leads[0], SHARE);
    end();
}
END_TEST

START_TEST(test_demotion__the_controller_moves_away_from_a_broken_link)
{
    begin("");
    sim_net_cut_both(sim, units[0].node, units[1].node);
    sim_run_for(sim, 4 * SIM_S);
    for (int i = 0; i < 30; i++) {
        struct shown s = show(i % BROKERS, "t");
        ck_assert(s.leads[0] + s.leads[2] == BROKERS * SHARE);
        ck_assert(s.controller == 2 && s.listed[1]);
        sim_run_for(sim, SIM_S);
    }
    end();
}
END_TEST

START_TEST(test_demotion__one_pause_and_clean_restarts_demote_nobody)
{
    begin("");
    sim_node_pause(units[0].node, sim_now_ns(sim) + 4 * SIM_S);
    for (int round = 0; round < 4; round++) {
        sim_run_for(sim, 10 * SIM_S);
        for (int i = 0; i < BROKERS; i++) {
            ck_assert_int_eq(verdict(1, i).cause, FITNESS_OK);
            ck_assert_int_eq(show(1, "t").leads[i], SHARE);
        }
        unit_broker_stop(&units[0]);
        sim_run_for(sim, 3 * SIM_S);
        sim_node_restart(units[0].node);
    }
    end();
}
END_TEST

/* An overloaded host delays pings as unevenly as a lossy network does. */
START_TEST(test_demotion__jitter_is_not_packet_loss)
{
    begin("peer.silence.ms=2000");
    for (int i = 1; i < BROKERS; i++) {
        sim_net_delay(sim, units[0].node, units[i].node, 0, 100 * SIM_MS);
    }
    for (int i = 0; i < 30; i++) {
        sim_run_for(sim, SIM_S);
        ck_assert_int_eq(verdict(1, 0).cause, FITNESS_OK);
    }
    sim_net_delay(sim, NULL, NULL, 0, SIM_MS);
    sim_net_drop(sim, units[0].node, NULL, 20, 0);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert_int_eq(verdict(1, 0).cause, FITNESS_PACKET_LOSS);
    end();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("demotion");
    TCase *c = tcase_create("demotion");
    tcase_set_timeout(c, 300);
    tcase_add_test(c,
                   test_demotion__leadership_leaves_a_stalled_disk_and_returns);
    tcase_add_test(c, test_demotion__the_only_possible_leader_stays);
    tcase_add_test(c, test_demotion__can_be_turned_off);
    tcase_add_test(c,
                   test_demotion__the_controller_moves_away_from_a_broken_link);
    tcase_add_test(c,
                   test_demotion__one_pause_and_clean_restarts_demote_nobody);
    tcase_add_test(c, test_demotion__jitter_is_not_packet_loss);
    suite_add_tcase(suite, c);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
