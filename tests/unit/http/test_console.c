/* The console's routes on simulated brokers. */
#include "schema/apis.h"
#include "schema/incremental_alter_configs.h"
#include "tests/unit/http/rest_world.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_client.h"

static struct client *admin(const char *api, const char *body)
{
    return send_to(0,
                   "POST /v1/admin/%s HTTP/1.0\r\nContent-Type: "
                   "application/json\r\nContent-Length: %zu\r\n\r\n%s",
                   api, strlen(body), body);
}

static void check_response(struct client *c, int status, const char *text)
{
    ck_assert_msg(status_of(c) == status && strstr(c->in, text) != NULL,
                  "%.900s", c->in);
}

TEST_CASE("routes", .timeout = 300);

TEST(test_console__admin_requests_with_a_dead_broker, 1, 3)
{
    begin(_i, 2, "");
    ck_assert_int_eq(status_of(produce(0, 1, 4)), 200);
    check_response(admin("describe_statistics?broker=3", "{}"), 200,
                   "\"node_id\":3,\"started_ms\"");
    sim_node_crash(brokers[2].node, SIM_KILL);
    ck_assert_int_eq(status_of(admin("describe_statistics?broker=3", "{}")),
                     503);
    check_response(admin("metadata", "{\"topics\":null}"), 200,
                   "\"name\":\"t\"");
    end();
}

TEST(test_console__lookups_are_bounded_and_do_not_delay_a_stop, 1, 3)
{
    begin(_i, 1, "console.schema.registry.url=http://registry:80\n");
    /* Without a sim_http_server, the registry never responds. */
    for (int i = 0; i < LIMIT_SCHEMA_LOOKUPS; i++) {
        send_to(0, "GET /v1/schemas/ids/1 HTTP/1.0\r\n\r\n");
    }
    sim_run_for(sim, 500 * SIM_MS);
    check_response(send_to(0, "GET /v1/schemas/ids/1 HTTP/1.0\r\n\r\n"), 503,
                   "Too many schema lookups");
    admin("list_groups", "{}");
    sim_run_for(sim, (uint64_t)below(3) * SIM_MS);
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                SIM_CONNECT_TIMEOUT_NS - SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    end();
}

#define SHORTER(topic)                                                      \
    "{\"changes\":[{\"operation\":\"alter-topic-config\",\"name\":\"" topic \
    "\",\"configs\":[{\"name\":\"retention.ms\",\"value\":\"1000\"}]}]}"
#define TRIM                                                          \
    "{\"topics\":[{\"name\":\"t\",\"partitions\":[{\"offset\":0}]}]," \
    "\"timeout_ms\":1000}"

static void create_offsets_topic(void)
{
    (void)status_of(send_to(0, "GET /v1/groups/g/offsets HTTP/1.0\r\n\r\n"));
}

TEST(test_previews__report_a_silent_broker_and_do_not_block_a_change, 1, 3)
{
    begin(_i, 2, "");
    create_offsets_topic();
    check_response(admin("preview_changes", SHORTER("t")), 200, "\"gaps\":[],");
    sim_node_pause(brokers[1 + _i % 2].node, sim_now_ns(sim) + 20 * SIM_S);
    struct client *c = admin("preview_changes", SHORTER("t"));
    struct client *change = admin(
        "incremental_alter_configs",
        "{\"resources\":[{\"resource_type\":2,\"resource_name\":\"t\","
        "\"configs\":[{\"name\":\"retention.ms\",\"value\":\"5000\"}]}]}");
    check_response(c, 200, "Records older than 1 second will be deleted");
    check_response(c, 200, "Not all share groups could be checked");
    check_response(change, 200, "\"error_code\":0");
    sim_run_for(sim, 30 * SIM_S);
    check_response(admin("describe_audit", "{}"), 200,
                   "Records older than 5 seconds will be deleted");
    ck_assert_int_eq(broker_shard(brokers[0].broker, 0)->clients->n_previews,
                     0);
    end();
}

TEST(test_previews__end_when_their_broker_stops, 1, 7)
{
    begin(_i, 1, "");
    create_offsets_topic();
    if (_i % 2 == 0) {
        sim_node_pause(brokers[2].node, sim_now_ns(sim) + 20 * SIM_S);
    }
    for (int i = 0; i < 20; i++) {
        admin("preview_changes", SHORTER("t"));
        admin("delete_records", TRIM);
    }
    sim_run_for(sim, (uint64_t)below(_i % 2 == 0 ? 500 : 5) * SIM_MS);
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                60 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    end();
}

/* Shortens the retention of t, after that of `n_missing` topics that do not
 * exist. Each of those has a value of `padding` bytes. */
static void send_shorter(struct unit_client *c, const char *ms, int n_missing,
                         int padding)
{
    struct incremental_alter_configs_request in = {
        .resources =
            arena_array(c->arena, (size_t)n_missing + 1, sizeof *in.resources),
        .n_resources = n_missing + 1};
    for (int i = 0; i <= n_missing; i++) {
        struct incremental_alter_configs_request_resource *r = &in.resources[i];
        r->resource_type = 2;
        r->resource_name = wire_str_of(
            i < n_missing ? arena_printf(c->arena, "missing%d", i) : "t");
        r->configs = arena_zalloc(c->arena, sizeof *r->configs);
        r->n_configs = 1;
        r->configs->name = WIRE_STR("retention.ms");
        r->configs->value = wire_str_of(
            arena_printf(c->arena, "%*s", i < n_missing ? padding : 0, ms));
    }
    unit_client_send(c, API_INCREMENTAL_ALTER_CONFIGS, 1, &in);
}

static void check_audit(const char *text)
{
    sim_run_for(sim, 3 * SIM_S);
    check_response(admin("describe_audit", "{}"), 200, text);
}

TEST(test_audit_warnings__say_what_they_leave_out)
{
    struct arena arena = {0};
    struct unit_client c;
    begin(1, 1, "");
    unit_client_connect(&c, sim, host, "b0:9092", &arena);
    send_shorter(&c, "9000", 200, 0);
    check_audit("The request has 1 more changes with warnings.");
    send_shorter(&c, "8000", 40, 30000);
    check_audit("the request is too large to be checked completely");
    create_offsets_topic();
    sim_node_pause(brokers[2].node, sim_now_ns(sim) + 2 * SIM_S);
    send_shorter(&c, "7000", 0, 0);
    check_audit("the change could not be checked completely");
    unit_client_close(&c);
    end();
    arena_free(&arena);
}

static bool is_previewing(void *arg)
{
    (void)arg;
    return broker_shard(brokers[0].broker, 0)->clients->n_previews > 0;
}

TEST(test_audit_warnings__do_not_drop_the_change_of_a_client_that_left, 1, 3)
{
    struct arena arena = {0};
    struct unit_client c;
    begin(_i, 1, "");
    create_offsets_topic();
    unit_client_connect(&c, sim, host, "b0:9092", &arena);
    if (_i == 2) {
        sim_node_pause(brokers[2].node, sim_now_ns(sim) + SIM_S / 4);
    }
    send_shorter(&c, "7000", 0, 0);
    ck_assert(sim_run_while_not(sim, is_previewing, NULL, SIM_S));
    unit_client_close(&c);
    check_audit("retention.ms=7000");
    check_audit("Records older than 7 seconds will be deleted");
    if (_i == 2) {
        check_audit("the change could not be checked completely");
    }
    end();
    arena_free(&arena);
}

#define USAGE "{\"include_clients\":true}"

TEST(test_topic_usage__reports_a_silent_broker_and_ends_at_a_stop, 1, 4)
{
    begin(_i, 2, "");
    sim_run_for(sim, 5 * SIM_S);
    check_response(admin("describe_topic_usage", USAGE), 200,
                   "\"silent_brokers\":[]");
    sim_node_pause(brokers[2].node, sim_now_ns(sim) + 20 * SIM_S);
    struct client *c = admin("describe_topic_usage", USAGE);
    check_response(c, 200, "\"silent_brokers\":[3]");
    check_response(c, 200, "\"idle_ms\":0");
    for (int i = 0; i < 20; i++) {
        admin("describe_topic_usage", USAGE);
    }
    sim_run_for(sim, (uint64_t)below(_i % 2 == 0 ? 500 : 5) * SIM_MS);
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                60 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    end();
}
