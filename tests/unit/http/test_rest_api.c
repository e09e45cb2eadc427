/* The REST API on simulated brokers: faults, timeouts and memory. */
#include "broker/memory.h"
#include "tests/unit/http/rest_world.h"
#include "tests/unit/support/runner/test.h"

/* ---- faults -------------------------------------------------------------- */
#define N_ROUNDS 8
#define PER_ROUND 12
#define N_RECORDS (N_ROUNDS * PER_ROUND)

static void inject_fault(void)
{
    int i = below(N_BROKERS);
    struct sim_node *victim = brokers[i].node,
                    *other = brokers[(i + 1) % N_BROKERS].node;
    switch (below(5)) {
        case 0:
            sim_net_reset(sim, victim, other);
            break;
        case 1:
            sim_net_reset(sim, host, victim);
            break;
        case 2: /* cut a link for longer than requests are retried */
            sim_net_cut(sim, other, victim);
            sim_net_cut(sim, brokers[(i + 2) % N_BROKERS].node, victim);
            sim_run_for(sim, 22 * SIM_S);
            sim_net_heal_all(sim);
            break;
        default:
            sim_node_crash(victim, below(2) == 0 ? SIM_KILL : SIM_RANDOM);
            brokers[i].ready = false;
            sim_run_for(sim, 2 * SIM_S);
            sim_node_restart(victim);
    }
    wait_until_ready();
    sim_run_for(sim, 3 * SIM_S);
}

struct pager {
    char cursor[128];
    int seen[N_RECORDS];
};

static struct client *request_page(const struct pager *r)
{
    return send_to(below(N_BROKERS),
                   "GET " RECORDS "?limit=7&cursor=%s HTTP/1.0\r\n\r\n",
                   r->cursor);
}

/* Reads a page of records, and returns whether it was the last page. */
static bool take_page(struct pager *r, struct client *c)
{
    const char *body = status_of(c) == 200 ? strchr(c->in, '{') : NULL;
    json_t *page = body != NULL ? json_loads(body, 0, NULL) : NULL;
    if (page == NULL) {
        return false;
    }
    const json_t *records = json_object_get(page, "records");
    for (size_t i = 0; i < json_array_size(records); i++) {
        r->seen[atoi(json_string_value(
            json_object_get(json_array_get(records, i), "value")))]++;
    }
    snprintf(r->cursor, sizeof r->cursor, "%s",
             json_string_value(json_object_get(page, "cursor")));
    bool at_end = json_is_true(json_object_get(page, "at_end"));
    json_decref(page);
    return at_end;
}

TEST_CASE("faults", .timeout = 300);

TEST(test_rest__request_waits_for_the_news_of_a_topic)
{
    begin(_i, 1, "");
    struct client *records =
        send_to(0, "GET /v1/topics/new/records HTTP/1.0\r\n\r\n");
    struct client *configs =
        send_to(0, "GET /v1/topics/new/configs HTTP/1.0\r\n\r\n");
    sim_run_for(sim, 100 * SIM_MS);
    unit_broker_create(sim, &brokers[1], "new", 1);
    ck_assert_int_eq(status_of(records), 200);
    ck_assert_int_eq(status_of(configs), 200);
    end();
}

TEST(test_rest__isolated_broker_ends_its_streams)
{
    begin(_i, 1, "");
    struct client *stream = send_to(0, FOLLOW "\r\n");
    ck_assert(status_of(stream) == 200 && !stream->ended);
    sim_net_cut_both(sim, brokers[0].node, brokers[1].node);
    sim_net_cut_both(sim, brokers[0].node, brokers[2].node);
    ck_assert(sim_run_while_not(sim, has_ended, stream, 30 * SIM_S));
    ck_assert_ptr_nonnull(strstr(stream->in, "event: error"));
    end();
}

TEST(test_rest__acknowledged_records_are_read_once_despite_faults, 1, 9)
{
    struct client *sent[N_RECORDS];
    struct pager reader = {.cursor = ""};
    int n_acknowledged = 0;
    begin(_i, 2, "");
    for (int i = 0; i < N_RECORDS; i++) {
        sent[i] = produce(below(N_BROKERS), i, 4);
        sim_run_for(sim, (uint64_t)below(400) * SIM_MS / 1000);
        if (i % PER_ROUND == PER_ROUND - 1) {
            struct client *page = request_page(&reader);
            inject_fault();
            (void)take_page(&reader, page);
        }
    }
    sim_run_for(sim, 30 * SIM_S);
    for (int n = 0; !take_page(&reader, request_page(&reader)); n++) {
        ck_assert_int_lt(n, N_RECORDS);
    }
    for (int i = 0; i < N_RECORDS; i++) {
        const char *response = sent[i]->in;
        bool acknowledged = strstr(response, " 200 OK") != NULL;
        bool rejected = !acknowledged && strstr(response, "}\n") != NULL &&
                        strstr(response, "REQUEST_TIMED_OUT") == NULL;
        ck_assert_msg(
            reader.seen[i] >= acknowledged && reader.seen[i] <= !rejected,
            "record %d was read %d times: %s", i, reader.seen[i], response);
        n_acknowledged += acknowledged;
    }
    ck_assert_int_gt(n_acknowledged, N_RECORDS / 2);
    end();
}

/* The broker must not reuse its producer after an unknown outcome, or the next
 * record would look like a retry. */
TEST(test_rest__record_after_an_unknown_outcome_is_written)
{
    static const char body[] = "{\"records\":[{\"partition\":0,\"value\":\"";
    struct pager reader = {.cursor = ""};
    begin(_i, 1, "");
    for (int n = 0; n < 3; n++) {
        for (int i = 0; n == 1 && i < N_BROKERS; i++) {
            sim_disk_stall(brokers[i].node, sim_now_ns(sim) + 2 * SIM_S);
        }
        struct client *c =
            send_to(0,
                    "POST " RECORDS
                    "?timeout_ms=%d HTTP/1.0\r\nContent-Type: "
                    "application/json\r\nContent-Length: %zu\r\n\r\n%s%d\"}]}",
                    n == 1 ? 1000 : 9000, strlen(body) + 5, body, n);
        ck_assert_int_eq(status_of(c), n == 1 ? 503 : 200);
        ck_assert((strstr(c->in, "REQUEST_TIMED_OUT") != NULL) == (n == 1));
        sim_run_for(sim, 5 * SIM_S);
    }
    ck_assert(take_page(&reader, request_page(&reader)));
    ck_assert_int_eq(reader.seen[2], 1);
    end();
}

TEST(test_rest__broker_stops_with_calls_in_flight, 1, 7)
{
    begin(_i, 2, "");
    send_to(0, FOLLOW "\r\n");
    send_to(0, "GET " RECORDS "?wait_ms=30000 HTTP/1.0\r\n\r\n");
    send_to(0, "GET /v1/groups/g/offsets HTTP/1.0\r\n\r\n");
    send_to(0, POST "Content-Length: 9\r\n\r\n{");
    for (int i = 0; i < 40 && !brokers[0].stopped; i++) {
        produce(0, i, i % 4 == 0 ? 100000 : 4);
        sim_run_for(sim, (uint64_t)below(3000) * SIM_MS / 1000);
        if (i == 10) {
            unit_broker_stop(&brokers[0]);
        }
    }
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                15 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    end();
}

TEST(test_rest__lagging_broker_never_denies_a_new_topic)
{
    static const char *const requests[] = {
        "GET /v1/topics/new", "GET /v1/topics/new/records",
        "GET /v1/topics/new/configs", "GET /topics/new/partitions/0/offsets"};
    struct client *waiting[4];
    begin(_i, 2, "");
    sim_net_cut_both(sim, brokers[0].node, brokers[1].node);
    sim_net_cut_both(sim, brokers[0].node, brokers[2].node);
    sim_run_for(sim, 10 * SIM_S);
    unit_broker_create(sim, &brokers[1], "new", 1);
    ck_assert_int_eq(
        status_of(send_to(0, "DELETE /v1/topics/new HTTP/1.0\r\n\r\n")), 503);
    for (int i = 0; i < 4; i++) {
        ck_assert_int_eq(
            status_of(send_to(0, "%s HTTP/1.0\r\n\r\n", requests[i])), 503);
    }
    for (int i = 0; i < 4; i++) {
        waiting[i] = send_to(0, "%s HTTP/1.0\r\n\r\n", requests[i]);
    }
    sim_run_for(sim, 5 * SIM_S);
    sim_net_heal_all(sim);
    for (int i = 0; i < 4; i++) {
        ck_assert_int_eq(status_of(waiting[i]), 200);
    }
    ck_assert_int_eq(
        status_of(send_to(0, "GET /v1/topics/absent HTTP/1.0\r\n\r\n")), 404);
    end();
}

TEST(test_rest__broker_stops_while_calls_wait_for_the_controller)
{
    begin(_i, 2, "");
    sim_net_cut_both(sim, brokers[0].node, brokers[1].node);
    sim_net_cut_both(sim, brokers[0].node, brokers[2].node);
    for (int i = 0; i < 4; i++) {
        send_to(0, "GET /v1/topics/absent/configs HTTP/1.0\r\n\r\n");
        sim_run_for(sim, SIM_S);
        if (i == 1) {
            sim_net_reset(sim, host, brokers[0].node);
        }
    }
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                15 * SIM_S));
    unit_broker_free(&brokers[0]);
    sim_node_crash(brokers[0].node, SIM_KILL);
    end();
}

TEST_CASE("limits", .timeout = 300);

/* ---- limits -------------------------------------------------------------- */

TEST(test_rest__slow_senders_time_out_and_free_their_connections)
{
    begin(_i, 1, "http.max.connections=3\n");
    struct client *head = send_to(0, POST);
    struct client *body = send_to(0, POST "Content-Length: 9\r\n\r\n{");
    struct client *idle = send_to(0, FOLLOW "\r\n");
    sim_run_for(sim, (LIMIT_HTTP_SLOW_MS - 5000) * SIM_MS);
    ck_assert_int_eq(status_of(produce(0, 1, 4)), 503);
    ck_assert_uint_eq(head->n_in + body->n_in, 0);
    ck_assert_int_eq(status_of(head), 408);
    ck_assert_int_eq(status_of(body), 408);
    size_t before = idle->n_in;
    sim_run_for(sim, (LIMIT_HTTP_IDLE_MS + 5000) * SIM_MS);
    /* The idle stream stays open, and receives heartbeats. */
    ck_assert(!idle->ended && idle->n_in > before);
    ck_assert_int_eq(status_of(produce(0, 4711, 4)), 200);
    sim_run_for(sim, 100 * SIM_MS);
    ck_assert_ptr_nonnull(strstr(idle->in, "\"4711\""));
    end();
}

TEST(test_rest__slow_reader_holds_one_page_and_stalled_one_is_closed)
{
    begin(_i, 1, "");
    for (int i = 0; i < 16; i++) {
        ck_assert_int_eq(status_of(produce(1, i, 500000)), 200);
    }
    struct client *slow = send_to(0, FOLLOW "\r\n");
    send_to(0, FOLLOW "\r\n")->allowance = 0;
    slow->allowance = 0;
    for (int i = 0; i < 8; i++) {
        sim_run_for(sim, 5 * SIM_S);
        ck_assert_uint_lt(http_server_unsent(first_shard()->server),
                          2 * LIMIT_REST_PAGE);
        slow->allowance += 300000;
        ck_assert(!slow->ended);
        sim_node_call(host, 0, call_resume, slow);
    }
    ck_assert_uint_eq(first_shard()->n_calls, 1);
    slow->allowance = SIZE_MAX;
    sim_node_call(host, 0, call_resume, slow);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_uint_eq(slow->n_in / 500000, 16);
    end();
}

TEST(test_rest__memory_of_bodies_and_pages_is_bounded)
{
    begin(_i, 1, "");
    ck_assert_int_eq(status_of(produce(0, 0, 1000000)), 200);
    /* Each body lacks its last byte, so its request stays incomplete. */
    for (int i = 0; i < 16; i++) {
        send_to(0, POST "Content-Length: %d\r\n\r\n%*s", 4 << 20, (4 << 20) - 1,
                "");
    }
    for (int i = 0; i < 80; i++) {
        send_to(0, FOLLOW "\r\n")->allowance = 0;
    }
    sim_run_for(sim, 10 * SIM_S);
    size_t unsent = http_server_unsent(first_shard()->server);
    ck_assert_uint_ge(unsent, LIMIT_REST_MEMORY);
    ck_assert_uint_le(unsent, LIMIT_REST_MEMORY + LIMIT_REST_PAGE);
    struct client *large = produce(0, 1, 200000);
    ck_assert_int_eq(status_of(produce(0, 2, 100)), 200);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_uint_eq(large->n_in, 0); /* until the slow senders time out */
    ck_assert_int_eq(status_of(large), 200);
    sim_run_for(sim, LIMIT_HTTP_SLOW_MS * SIM_MS);
    ck_assert_int_eq(status_of(produce(0, 3, 100000)), 200);
    ck_assert_int_eq(status_of(send_to(0, "GET " RECORDS " HTTP/1.0\r\n\r\n")),
                     200);
    end();
}

TEST(test_rest__stream_ends_with_its_session)
{
    begin(_i, 1,
          "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\nsasl."
          "enabled.mechanisms=PLAIN\n"
          "plain.sasl.jaas.config=org.apache.kafka.common.security.plain."
          "PlainLoginModule required user_a=\"b\";\n");
    struct client *login =
        send_to(1,
                "POST /v1/session HTTP/1.0\r\nContent-Type: "
                "application/json\r\nContent-Length: "
                "31\r\n\r\n{\"username\":\"a\",\"password\":\"b\"}");
    ck_assert_int_eq(status_of(login), 200);
    const char *cookie = strtok(strstr(login->in, "Cookie: "), ";");
    struct client *stream = send_to(0, FOLLOW "%s\r\n\r\n", cookie);
    ck_assert(status_of(stream) == 200 && !stream->ended);
    sim_node_set_wall_offset_ms(brokers[0].node, LIMIT_REST_SESSION_MS);
    ck_assert(sim_run_while_not(sim, has_ended, stream, 15 * SIM_S));
    ck_assert_ptr_nonnull(strstr(stream->in, "UNAUTHORIZED"));
    ck_assert_int_eq(
        status_of(send_to(0, "GET /v1/topics HTTP/1.0\r\n%s\r\n\r\n", cookie)),
        401);
    end();
}

/* All fetches complete, still compressed and small, before the first page is
 * decompressed. */
TEST(test_rest__memory_of_decompressed_pages_is_bounded)
{
    const int size = 4000000;
    begin(_i, 1, "");
    for (int i = 0; i < 60; i++) {
        send_to(0, FOLLOW "\r\n")->allowance = 0;
    }
    sim_run_for(sim, SIM_S);
    send_to(0,
            "POST " RECORDS
            "?compression=zstd HTTP/1.0\r\nContent-Type: "
            "application/json\r\nContent-Length: "
            "%d\r\n\r\n{\"records\":[{\"value\":\"%*s\"}]}",
            size + 26, size, "");
    sim_run_for(sim, 5 * SIM_S);
    size_t unsent = http_server_unsent(first_shard()->server);
    ck_assert_uint_ge(unsent, LIMIT_REST_MEMORY);
    ck_assert_uint_le(unsent, LIMIT_REST_MEMORY + 2 * (size_t)size);
    end();
}

/* Together the bodies are three times the limit. */
TEST(test_rest__large_bodies_wait_for_memory)
{
    struct client *crowd[12];
    begin(1, 1,
          "request.memory.bytes=2097152\nhttp.request.max.bytes=1048576\n");
    for (int i = 0; i < 12; i++) {
        crowd[i] = produce(0, i, 260000);
    }
    for (int i = 0; i < 12; i++) {
        ck_assert_int_eq(status_of(crowd[i]), 200);
    }
    end();
}

/* Long and short requests alternate, so in turns one shard would get all the
 * long ones. */
TEST(test_rest__connection_limit_is_the_brokers)
{
    begin(1, 2, "http.max.connections=4\n");
    for (int i = 0; i < 3; i++) {
        struct client *stream = send_to(0, FOLLOW "\r\n");
        sim_run_for(sim, SIM_S);
        ck_assert_ptr_nonnull(strstr(stream->in, " 200 "));
        ck_assert_int_eq(status_of(produce(0, i, 4)), 200);
        sim_run_for(sim, 3 * SIM_S);
    }
    end();
}

TEST(test_rest__memory_limits_follow_the_configuration)
{
    begin(_i, 1, "request.memory.bytes=16777216\n");
    /* Each body lacks its last byte, so its request stays incomplete. */
    for (int i = 0; i < 2; i++) {
        send_to(0, POST "Content-Length: %d\r\n\r\n%*s", 4 << 20, (4 << 20) - 1,
                "");
    }
    sim_run_for(sim, 2 * SIM_S);
    ck_assert_int_eq(status_of(produce(0, 1, 200000)), 503);
    end();

    char why[256];
    struct broker_config *c = broker_config_new();
    uint64_t without = memory_bound(c, 2, 0, 0, 0);
    ck_assert_int_eq(broker_config_set(c, "http.listener", "b:80", "test", NULL,
                                       why, sizeof why),
                     ERR_OK);
    ck_assert_uint_eq((memory_bound(c, 2, 0, 0, 0) - without) >> 20,
                      2 * 404 + 32); /* as docs/sizing.md says */
    broker_config_free(c);
}

TEST(test_rest__large_listing_is_rejected_while_memory_is_short)
{
    static const char list[] = "GET /v1/topics HTTP/1.0\r\n\r\n";
    begin(_i, 1, "request.memory.bytes=16777216\n");
    unit_broker_create(sim, &brokers[0], "wide", 600);
    ck_assert_int_eq(status_of(produce(0, 0, 1000000)), 200);
    ck_assert_int_eq(status_of(send_to(0, "%s", list)), 200);
    for (int i = 0; i < 20; i++) {
        send_to(0, FOLLOW "\r\n")->allowance = 0;
    }
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_int_eq(status_of(send_to(0, "%s", list)), 503);
    end();
}

static void send_empty_record(struct env *env, void *arg)
{
    static char chunk[] = "2\r\n{}\r\n";
    struct client *c = arg;
    (void)env;
    env_stream_write(c->stream, &c->write,
                     &(struct iovec){chunk, strlen(chunk)}, 1);
}

TEST(test_rest__stream_does_not_time_out_while_its_records_are_written)
{
    char cluster[UUID_TEXT_SIZE];
    begin(_i, 1, "");
    uuid_format(image_cluster_id(first_shard()->shard->image), cluster);
    struct client *c =
        send_to(0,
                "POST /v3/clusters/%s/topics/t/records HTTP/1.1\r\nHost: "
                "b0\r\nContent-Type: application/json\r\nTransfer-Encoding: "
                "chunked\r\n\r\n",
                cluster);
    sim_run_for(sim, (LIMIT_HTTP_SLOW_MS - 500) * SIM_MS);
    for (int i = 0; i < N_BROKERS; i++) {
        sim_disk_stall(brokers[i].node, sim_now_ns(sim) + 2 * SIM_S);
    }
    sim_node_call(host, 0, send_empty_record, c);
    ck_assert_int_eq(status_of(c), 200);
    ck_assert_ptr_nonnull(strstr(c->in, "\"error_code\":200"));
    end();
}
