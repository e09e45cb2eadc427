/* The console's routes on simulated brokers. */
#include "tests/unit/http/rest_world.h"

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

START_TEST(test_console__admin_requests_with_a_dead_broker)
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
END_TEST

START_TEST(test_console__lookups_are_bounded_and_do_not_delay_a_stop)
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
END_TEST

int main(void)
{
    Suite *s = suite_create("console");
    TCase *routes = tcase_create("routes");
    tcase_set_timeout(routes, 300);
    tcase_add_loop_test(routes, test_console__admin_requests_with_a_dead_broker,
                        1, 3);
    tcase_add_loop_test(
        routes, test_console__lookups_are_bounded_and_do_not_delay_a_stop, 1,
        3);
    suite_add_tcase(s, routes);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
