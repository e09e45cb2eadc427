/* A change of many items on a broker that leads the metadata alone. */
#include <stdio.h>

#include "broker/shard/shard.h"
#include "metadata/limits.h"
#include "raft/limits.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define N (3 * LIMIT_TURN_STEPS)

static struct unit_broker unit;
static char names[N][16];
static struct metadata_topic_ref topics[N];
static enum kafka_error errors[N];
static struct metadata_call call;
static struct env_timer each_turn;
static int turns;
static bool done;

static void on_turn(struct env_timer *timer)
{
    turns++;
    env_timer_start(timer, 0);
}

static void on_done(struct metadata_call *answer)
{
    ck_assert_int_eq(answer->error, KAFKA_NONE);
    ck_assert_int_eq(answer->n_results, N);
    for (int i = 0; i < N; i++) {
        errors[i] = answer->results[i].error;
    }
    env_timer_stop(&each_turn);
    done = true;
}

static void call_delete(struct env *env, void *arg)
{
    (void)arg;
    call = (struct metadata_call){.cb = on_done};
    env_timer_init(env, &each_turn, on_turn, NULL);
    env_timer_start(&each_turn, 0);
    metadata_delete_topics(broker_metadata(unit.broker), topics, N, 20000,
                           &call);
}

static bool is_done(void *arg)
{
    (void)arg;
    return done;
}

/* Runs a change of N topics that do not exist. The final topic gets the name
 * for index `last`, which can make it a duplicate. */
static void run_with_names(int last, void (*begin)(struct env *env, void *arg))
{
    struct sim *sim = sim_new(1);
    for (int i = 0; i < N; i++) {
        snprintf(names[i], sizeof names[i], "t%d", i < N - 1 ? i : last);
        topics[i].name = names[i];
    }
    turns = 0;
    done = false;
    unit = (struct unit_broker){.properties =
                                    "node.id=1\nlisteners=PLAINTEXT://b:9092\n"
                                    "peer.listener=b:9093\nlog.dirs=/data\n"};
    unit_broker_start(sim, "b", &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    sim_run_for(sim, SIM_S);
    sim_node_call(unit.node, 0, begin, NULL);
    ck_assert(sim_run_while_not(sim, is_done, NULL, 20 * SIM_S));
    sim_free(sim);
}

TEST_CASE("parts", .timeout = 60);

TEST(test_parts__the_loop_turns_between_them)
{
    run_with_names(N - 1, call_delete);
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(errors[i], KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    ck_assert_int_ge(turns, N / LIMIT_METADATA_PART - 1);
}

TEST(test_parts__a_name_comes_again_turns_later)
{
    run_with_names(0, call_delete);
    for (int i = 0; i < N; i++) {
        ck_assert_int_eq(errors[i], i == 0 || i == N - 1
                                        ? KAFKA_INVALID_REQUEST
                                        : KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    }
    ck_assert_int_ge(turns, N / LIMIT_TURN_STEPS - 1);
}

static struct metadata_call later;
static bool deleted;

static void on_deleted(struct metadata_call *answer)
{
    ck_assert_int_eq(answer->n_results, N);
    ck_assert_int_eq(answer->results[N - 1].error,
                     KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    deleted = true;
}

static void on_created(struct metadata_call *answer)
{
    ck_assert_int_eq(answer->error, KAFKA_NONE);
    ck_assert(deleted);
    done = true;
}

static void delete_then_create(struct env *env, void *arg)
{
    static const int connection;
    static const struct metadata_new_topic last = {
        .name = names[N - 1], .n_partitions = 1, .replication_factor = 1};
    struct metadata *m = broker_metadata(unit.broker);
    (void)env;
    (void)arg;
    call =
        (struct metadata_call){.cb = on_deleted, .by.connection = &connection};
    later =
        (struct metadata_call){.cb = on_created, .by.connection = &connection};
    metadata_delete_topics(m, topics, N, 20000, &call);
    metadata_create_topics(m, &last, 1, false, 20000, &later);
}

TEST(test_parts__a_later_change_waits_for_the_last_part)
{
    run_with_names(N - 1, delete_then_create);
}

static void on_abandoned(struct metadata_call *answer)
{
    ck_assert_int_eq(answer->error, KAFKA_REQUEST_TIMED_OUT);
    ck_assert_int_eq(answer->n_results, LIMIT_METADATA_PART);
    done = true;
}

static void delete_and_disconnect(struct env *env, void *arg)
{
    static atomic_bool gone;
    (void)env;
    (void)arg;
    call = (struct metadata_call){.cb = on_abandoned, .by.gone = &gone};
    metadata_delete_topics(broker_metadata(unit.broker), topics, N, 20000,
                           &call);
    gone = true;
}

TEST(test_parts__stop_when_the_client_is_gone)
{
    run_with_names(N - 1, delete_and_disconnect);
}
