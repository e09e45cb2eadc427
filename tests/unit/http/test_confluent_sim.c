/* REST Proxy consumer instances on simulated brokers: faults and timeouts. */
#include "net/api/rest/instance_copies.h"
#include "tests/unit/http/rest_world.h"
#include "tests/unit/support/runner/test.h"

#define N_SEEDS 4
#define N_RECORDS 90
#define PER_POLL 2 /* records of 4 bytes */
#define N_FAULTS 16
#define POST_JSON                                                     \
    " HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length: " \
    "%zu\r\n\r\n%s"

static int seen[N_RECORDS];

static void create_instance(char name)
{
    static const char topics[] = "{\"topics\":[\"t\"]}";
    char settings[100];
    snprintf(settings, sizeof settings,
             "{\"name\":\"%c\",\"format\":\"json\",\"auto.offset.reset\":"
             "\"earliest\"}",
             name);
    ck_assert_int_eq(status_of(send_to(0, "POST /consumers/g" POST_JSON,
                                       strlen(settings), settings)),
                     200);
    ck_assert_int_eq(
        status_of(
            send_to(1, "POST /consumers/g/instances/%c/subscription" POST_JSON,
                    name, strlen(topics), topics)),
        204);
}

static void begin_with_records(int seed, int n)
{
    begin(seed, 2, "offsets.topic.num.partitions=2\n");
    memset(seen, 0, sizeof seen);
    for (int i = 0; i < n; i++) {
        ck_assert_int_eq(status_of(produce(below(N_BROKERS), i, 4)), 200);
    }
    create_instance('a');
    create_instance('b');
}

static struct client *start_poll(int broker, char name)
{
    return send_to(
        broker,
        "GET /consumers/g/instances/%c/records?max_bytes=%d HTTP/1.0\r\n\r\n",
        name, 4 * PER_POLL);
}

/* Returns the number of records, or -1 if the poll failed. */
static int finish_poll(struct client *c)
{
    int status = status_of(c);
    const char *body = status == 200 ? strchr(c->in, '[') : NULL;
    json_t *records = body != NULL ? json_loads(body, 0, NULL) : NULL;
    int n = records != NULL ? (int)json_array_size(records) : -1;
    ck_assert_msg(status == 0 || status == 200 || status == 503, "%s", c->in);
    for (size_t i = 0; i < json_array_size(records); i++) {
        seen[json_integer_value(
            json_object_get(json_array_get(records, i), "value"))]++;
    }
    json_decref(records);
    return n;
}

static int poll_once(char name)
{
    return finish_poll(start_poll(below(N_BROKERS), name));
}

static void disturb(int i)
{
    struct sim_node *victim = brokers[i].node;
    if (below(2) == 0) {
        sim_node_crash(victim, SIM_KILL);
        brokers[i].ready = false;
        sim_run_for(sim, 2 * SIM_S);
        sim_node_restart(victim);
    } else {
        sim_net_cut(sim, brokers[(i + 1) % N_BROKERS].node, victim);
        sim_net_cut(sim, brokers[(i + 2) % N_BROKERS].node, victim);
        sim_run_for(sim, 4 * SIM_S);
        sim_net_heal_all(sim);
    }
    wait_until_ready();
    sim_run_for(sim, 3 * SIM_S);
}

/* The highest version of the consumer instance's state on any broker. An
 * increase shows that a poll is saving its positions. */
static int64_t newest_version;

static void read_version(struct env *env, void *broker)
{
    const struct rest_instance_request request = {.group_id = WIRE_STR("g"),
                                                  .name = WIRE_STR("a")};
    struct rest_instance_response copy =
        instance_copies_apply(broker_shard(broker, 0)->clients->instances,
                              WIRE_STR("ANONYMOUS"), &request, env_now_ms(env));
    newest_version =
        copy.version > newest_version ? copy.version : newest_version;
}

static void run_until_save(const struct client *poll)
{
    for (int64_t before = newest_version;
         newest_version == before && !poll->ended;) {
        sim_run_for(sim, SIM_MS / 20);
        for (int i = 0; i < N_BROKERS; i++) {
            sim_node_call(brokers[i].node, 0, read_version, brokers[i].broker);
        }
    }
}

TEST_CASE("confluent_sim", .timeout = 300);

TEST(test_faults_during_polls_skip_no_record, 1, 1 + N_SEEDS)
{
    int n_failed = 0, n_delivered = 0;
    begin_with_records(_i, N_RECORDS);
    newest_version = 0;
    for (int i = 0; i < N_FAULTS; i++) {
        struct client *poll = start_poll(below(N_BROKERS), 'a');
        for (int saves = below(4); saves > 0; saves--) {
            run_until_save(poll);
        }
        disturb(below(2) == 0 ? poll->broker : below(N_BROKERS));
        n_failed += finish_poll(poll) < 0;
        poll_once('a');
        poll_once('b');
    }
    for (int i = 0, idle = 0; idle < 4; i++) {
        ck_assert_int_lt(i, 4 * N_RECORDS);
        idle = poll_once(i % 2 == 0 ? 'a' : 'b') == 0 ? idle + 1 : 0;
    }
    for (int i = 0; i < N_RECORDS; i++) {
        ck_assert_msg(seen[i] > 0, "record %d was skipped", i);
        n_delivered += seen[i];
    }
    ck_assert_int_gt(n_failed, 0);
    ck_assert_int_le(n_delivered, N_RECORDS + 2 * PER_POLL * N_FAULTS);
    end();
}

TEST(test_idle_instance_rejoins_then_yields_then_expires)
{
    begin_with_records(_i, 2 * PER_POLL);
    ck_assert_int_eq(poll_once('a'), PER_POLL);
    sim_run_for(sim, 60 * SIM_S);
    ck_assert_int_eq(poll_once('a'), PER_POLL);
    for (int i = 0; i < 2 * PER_POLL; i++) {
        ck_assert_int_eq(seen[i], 1);
    }
    ck_assert_int_eq(poll_once('b'), 0);
    sim_run_for(sim, 60 * SIM_S);
    /* Instance b gets the records that instance a did not commit. */
    ck_assert_int_eq(poll_once('b'), PER_POLL);
    sim_run_for(sim, LIMIT_INSTANCE_IDLE_MS * SIM_MS - 30 * SIM_S);
    ck_assert_int_eq(status_of(start_poll(0, 'a')), 404);
    ck_assert_int_eq(poll_once('b'), 0);
    end();
}

TEST(test_broker_stops_while_polls_wait, 1, 1 + N_SEEDS)
{
    begin_with_records(_i, 0);
    for (int name = 'a'; name <= 'b'; name++) {
        send_to(0,
                "GET /consumers/g/instances/%c/records?timeout=30000 "
                "HTTP/1.0\r\n\r\n",
                name);
    }
    sim_run_for(sim, (uint64_t)below(2000) * SIM_MS);
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                15 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    ck_assert_int_eq(finish_poll(start_poll(1, 'a')), 0);
    end();
}
