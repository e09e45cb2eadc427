/* The client for source clusters, against a scripted source. TLS is tested
 * with real brokers, in tests/integration/links. */
#include <stdio.h>

#include "base/kafka_error.h"
#include "client/request.h"
#include "schema/create_topics.h"
#include "schema/metadata.h"
#include "schema/sasl_authenticate.h"
#include "tests/unit/support/link/scripted_source.h"
#include "tests/unit/support/runner/test.h"

#define PROPERTIES(...) \
    ((const char *const[]){__VA_ARGS__, "bootstrap.servers=source:9001", NULL})
#define SASL "security.protocol=SASL_PLAINTEXT", "sasl.username=link"

static const char *const mechanisms[] = {"sasl.mechanism=PLAIN",
                                         "sasl.mechanism=SCRAM-SHA-256",
                                         "sasl.mechanism=SCRAM-SHA-512"};
static const char *const password = "sasl.password=" SCRIPT_PASSWORD;

static struct sim *sim;
static struct sim_node *node;
static struct scripted_source source;
static struct kafka_pool *pool;
static struct kafka_client *client;
static struct kafka_call calls[3];
static bool done;

static const char *property(const void *arg, const char *key)
{
    size_t n = strlen(key);
    for (const char *const *at = arg; *at != NULL; at++) {
        if (strncmp(*at, key, n) == 0 && (*at)[n] == '=') {
            return *at + n + 1;
        }
    }
    return NULL;
}

static bool is_done(void *arg)
{
    (void)arg;
    return done;
}

static void set_done(void *arg)
{
    (void)arg;
    done = true;
}

static void on_response(struct kafka_call *call)
{
    set_done(call);
}

static void call_open(struct env *env, void *settings)
{
    pool = kafka_pool_new(env);
    client = kafka_client_new(pool, settings);
}

static void open_client(const char *const *properties)
{
    char why[LIMIT_FAILURE_REASON];
    struct kafka_settings *settings =
        kafka_settings_new(property, properties, why, sizeof why);
    ck_assert_msg(settings != NULL, "%s", why);
    sim_node_call(node, 0, call_open, settings);
}

static void call_release(struct env *env, void *call)
{
    (void)env;
    kafka_call_release(call);
}

static void call_send(struct env *env, void *call)
{
    call_release(env, call);
    kafka_call_send(client, call);
}

static void send_metadata(struct kafka_call *call, node_id to)
{
    static const struct metadata_request request;
    call->api = API_METADATA;
    call->node = to;
    call->request = &request;
    call->cb = on_response;
    done = false;
    sim_node_call(node, 0, call_send, call);
}

static void expect_call(node_id to, enum err status, const char *why)
{
    send_metadata(calls, to);
    ck_assert(sim_run_while_not(sim, is_done, NULL, 60 * SIM_S));
    ck_assert_msg(calls->status == status && strstr(calls->why, why) != NULL,
                  "%s: %s", err_text(calls->status), calls->why);
}

static void setup(void)
{
    sim = sim_new(1);
    scripted_source_start(&source, sim);
    source.lists_topics = true;
    node = sim_node_add(sim, "client", 1);
    sim_node_start(node, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    memset(calls, 0, sizeof calls);
    client = NULL;
}

static void call_close(struct env *env, void *arg)
{
    kafka_client_free(client);
    for (int i = 0; i < 3; i++) {
        call_release(env, &calls[i]);
    }
    kafka_pool_close(pool, set_done, arg);
}

static void close_client(void)
{
    done = false;
    sim_node_call(node, 0, call_close, NULL);
    ck_assert(done || sim_run_while_not(sim, is_done, NULL, SIM_S));
    kafka_pool_free(pool);
    client = NULL;
}

static void teardown(void)
{
    if (client != NULL) {
        close_client();
    }
    sim_free(sim);
}

TEST_CASE("all", .timeout = 120, .setup = setup, .teardown = teardown);

TEST(test_invalid_settings_are_named_but_not_quoted)
{
    static const char *const invalid[] = {
        "bootstrap.servers=secret",
        "bootstrap.servers=secret:70000",
        "bootstrap.servers=",
        "security.protocol=secret",
        "sasl.mechanism=secret",
        "sasl.jaas.config=M required password=\"secret",
        "sasl.password=",
        "ssl.keystore.key=secret",
        "ssl.enabled.protocols=secret",
        "ssl.endpoint.identification.algorithm=secret",
        "request.timeout.ms=0",
        "fetch.max.bytes=1secret"};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        char why[LIMIT_FAILURE_REASON], key[64];
        snprintf(key, sizeof key, "%.*s", (int)strcspn(invalid[i], "="),
                 invalid[i]);
        ck_assert_ptr_null(kafka_settings_new(
            property,
            PROPERTIES(invalid[i], "security.protocol=SASL_SSL", SASL,
                       mechanisms[0], password),
            why, sizeof why));
        ck_assert_msg(strstr(why, key) != NULL && strstr(why, "secret") == NULL,
                      "%s", why);
    }
}

TEST(test_negotiates_versions_and_learns_brokers, 0, 2)
{
    source.old = _i;
    open_client(
        PROPERTIES("bootstrap.servers=source:1, PLAINTEXT://source:9001"));
    expect_call(2, ERR_NOT_FOUND, "no valid address");
    expect_call(KAFKA_ANY_BROKER, ERR_OK, "");
    ck_assert_int_eq(calls->version, _i ? 7 : 13);
    calls->min_version = 8;
    expect_call(2, _i ? ERR_UNSUPPORTED : ERR_OK, "");
}

static void advertise_bad_host(int16_t api, void *response)
{
    if (api == API_METADATA) {
        ((struct metadata_response *)response)->brokers[1].host =
            WIRE_STR("source\nERROR");
    }
}

TEST(test_ignores_an_invalid_broker_address)
{
    source.edit = advertise_bad_host;
    open_client(PROPERTIES(""));
    expect_call(KAFKA_ANY_BROKER, ERR_OK, "");
    expect_call(2, ERR_NOT_FOUND, "no valid address");
}

TEST(test_backs_off_and_recovers)
{
    open_client(PROPERTIES(""));
    sim_node_crash(source.node, SIM_KILL);
    uint64_t begun = sim_now_ns(sim);
    for (int i = 0; i < 16; i++) {
        expect_call(KAFKA_ANY_BROKER, ERR_UNREACHABLE,
                    "source:9001 cannot be reached");
    }
    ck_assert_uint_gt(sim_now_ns(sim) - begun, 11 * SIM_S);
    ck_assert_uint_lt(sim_now_ns(sim) - begun, 15 * SIM_S);
    sim_node_restart(source.node);
    expect_call(KAFKA_ANY_BROKER, ERR_OK, "");
}

TEST(test_reauthenticates_on_the_same_connection, 0, 3)
{
    source.needs_login = true;
    source.login_lifetime_ms = 5000;
    open_client(PROPERTIES(
        "security.protocol=SASL_PLAINTEXT", mechanisms[_i],
        "sasl.jaas.config=M required username=link password='correct-horse';"));
    for (int i = 0; i < 10; i++) {
        expect_call(KAFKA_ANY_BROKER, ERR_OK, "");
        sim_run_for(sim, 1100 * SIM_MS);
    }
    ck_assert_uint_eq(source.n_connections, 1);
    ck_assert_uint_eq(source.n_logins, 3);
}

TEST(test_wrong_password_is_not_repeated, 0, 3)
{
    open_client(PROPERTIES(SASL, mechanisms[_i], "sasl.password=secret"));
    expect_call(KAFKA_ANY_BROKER, ERR_REFUSED, "SASL_AUTHENTICATION_FAILED");
    ck_assert_ptr_null(strstr(calls->why, "secret"));
}

static void accept_any_proof(int16_t api, void *response)
{
    if (api == API_SASL_AUTHENTICATE) {
        ((struct sasl_authenticate_response *)response)->error_code = 0;
    }
}

TEST(test_scram_checks_the_source)
{
    source.edit = accept_any_proof;
    open_client(PROPERTIES(SASL, mechanisms[1], "sasl.password=unknown"));
    expect_call(KAFKA_ANY_BROKER, ERR_REFUSED, "wrong SCRAM signature");
    source.scram_iterations = LIMIT_CLIENT_SCRAM_ITERATIONS + 1;
    expect_call(KAFKA_ANY_BROKER, ERR_REFUSED, "invalid SCRAM challenge");
}

static const struct damage {
    int16_t api;
    uint8_t at, value;
    enum err status;
    const char *why;
} damages[] = {
    {API_API_VERSIONS, 0, 0x15, ERR_INVALID, "security.protocol"},
    {API_METADATA, 0, 0xff, ERR_TOO_LARGE, "the limit"},
    {API_METADATA, 1, 1, ERR_TIMEOUT, "request.timeout.ms"},
    /* The next rows corrupt the frame's length, the correlation id and the
     * number of brokers. */
    {API_METADATA, 3, 20, ERR_INVALID, "unusable"},
    {API_METADATA, 7, 99, ERR_INVALID, "unusable"},
    {API_METADATA, 13, 127, ERR_INVALID, "unusable"},
};
static const struct damage *damage;

static void apply_corruption(int16_t api, struct buffer *frame)
{
    if (api == damage->api) {
        frame->data[damage->at] = damage->value;
    }
}

TEST(test_bad_frame_fails_one_call, 0, 6)
{
    damage = &damages[_i];
    source.tamper = apply_corruption;
    open_client(PROPERTIES(""));
    expect_call(KAFKA_ANY_BROKER, damage->status, damage->why);
    source.tamper = NULL;
    expect_call(KAFKA_ANY_BROKER, ERR_OK, "");
}

static void pad_to_24_mib(int16_t api, struct buffer *frame)
{
    size_t more = (24 << 20) + 4 - frame->size;
    if (api == API_METADATA) {
        memset(buffer_reserve(frame, more), 0, more);
        buffer_added(frame, more);
        memcpy(frame->data, (uint8_t[]){1, 0x80, 0, 0}, 4);
    }
}

TEST(test_responses_wait_for_memory)
{
    source.tamper = pad_to_24_mib;
    open_client(PROPERTIES(""));
    for (int i = 0; i < 3; i++) {
        send_metadata(&calls[i], KAFKA_ANY_BROKER);
        ck_assert(sim_run_while_not(sim, is_done, NULL, 20 * SIM_S) == (i < 2));
    }
    ck_assert_uint_lt(sim_node_bytes(node), LIMIT_CLIENT_MEMORY);
    sim_node_call(node, 0, call_release, &calls[0]);
    ck_assert(sim_run_while_not(sim, is_done, NULL, 20 * SIM_S));
    ck_assert_int_eq(calls[2].status, ERR_OK);
}

TEST(test_can_be_freed_at_every_step_of_a_login)
{
    bool completed = false;
    size_t bytes = 0;
    /* A whole login lets the event loop allocate what it keeps. */
    open_client(PROPERTIES(SASL, mechanisms[1], password));
    send_metadata(calls, KAFKA_ANY_BROKER);
    ck_assert(sim_run_while_not(sim, is_done, NULL, 20 * SIM_S));
    close_client();
    for (int n = 0; !completed; n++) {
        open_client(PROPERTIES(SASL, mechanisms[1], password));
        send_metadata(calls, KAFKA_ANY_BROKER);
        for (int i = 0; i < n && !done; i++) {
            sim_step(sim);
        }
        completed = done;
        close_client();
        sim_run_for(sim, SIM_S);
        bytes = n == 0 ? sim_node_bytes(node) : bytes;
        ck_assert_uint_eq(sim_node_bytes(node), bytes);
    }
}

/* ---- requests ------------------------------------------------------------ */
static struct kafka_request routed;
static unsigned n_received, n_lookups;

static void on_request(struct kafka_request *r)
{
    kafka_call_release(&r->call);
    set_done(r);
}

static void request_send(struct env *env, void *arg)
{
    (void)env;
    kafka_request_send(client, arg);
}

/* Sends an empty request of this API. */
static void run_request(int16_t api, struct kafka_request route)
{
    static const uint64_t empty[32];
    routed = route;
    routed.call = (struct kafka_call){.api = api, .request = empty};
    routed.timeout_ms = 30000;
    routed.patient = true;
    routed.cb = on_request;
    n_received = n_lookups = 0;
    done = false;
    sim_node_call(node, 0, request_send, &routed);
    ck_assert(sim_run_while_not(sim, is_done, NULL, 31 * SIM_S));
}

static void lose_five_responses(int16_t api, struct buffer *frame)
{
    if (api == routed.call.api && ++n_received <= 5) {
        frame->data[4] ^= 1; /* corrupts the correlation id */
    }
}

TEST(test_only_harmless_requests_are_repeated, 0, 4)
{
    static const struct {
        int16_t api;
        unsigned attempts;
        enum err status;
    } rows[] = {{API_LIST_GROUPS, 6, ERR_OK},
                {API_CREATE_ACLS, 3, ERR_INVALID},
                {API_DELETE_ACLS, 1, ERR_INVALID},
                {API_INIT_PRODUCER_ID, 1, ERR_INVALID}};
    open_client(PROPERTIES("bootstrap.servers=source:9001,source:9002"));
    source.tamper = lose_five_responses;
    run_request(rows[_i].api, (struct kafka_request){0});
    ck_assert_uint_eq(n_received, rows[_i].attempts);
    ck_assert_int_eq(routed.status, rows[_i].status);
    ck_assert_uint_eq(routed.n_lost, n_received - (routed.status == ERR_OK));
}

TEST(test_a_hung_broker_gets_no_change)
{
    open_client(PROPERTIES("bootstrap.servers=source:9009,source:9001"));
    run_request(API_DELETE_ACLS, (struct kafka_request){0});
    ck_assert_int_eq(routed.error, KAFKA_NONE);
    sim_node_pause(source.node, sim_now_ns(sim) + 100 * SIM_S);
    sim_run_for(sim, SIM_S);
    run_request(API_DELETE_ACLS, (struct kafka_request){0});
    ck_assert_int_eq(routed.error, KAFKA_NETWORK_EXCEPTION);
    ck_assert_uint_eq(routed.n_lost, 0);
}

/* Broker 2 is the controller, and becomes the coordinator. */
static void redirect(int16_t api, void *response)
{
    static struct create_topics_response_topic rejected = {
        .error_code = KAFKA_NOT_CONTROLLER};
    if (api == API_FIND_COORDINATOR) {
        int id = ++n_lookups == 1 ? 1 : 2;
        *(struct find_coordinator_response *)response =
            (struct find_coordinator_response){
                .node_id = id, .host = WIRE_STR("source"), .port = 9000 + id};
    } else if (api == API_METADATA) {
        ((struct metadata_response *)response)->controller_id = 2;
    } else if (api == routed.call.api && ++n_received == 1 &&
               api == API_CREATE_TOPICS) {
        *(struct create_topics_response *)response =
            (struct create_topics_response){.topics = &rejected, .n_topics = 1};
    }
}

static const struct wire_str group_key = {"g", 1};

static int16_t moved_at_first(const void *response)
{
    (void)response;
    return n_received == 1 ? KAFKA_NOT_COORDINATOR : KAFKA_NONE;
}

TEST(test_follows_the_controller_and_a_coordinator, 0, 2)
{
    const struct kafka_request routes[] = {
        {.coordinator = NULL},
        {.coordinator = &group_key, .error_of = moved_at_first}};
    open_client(PROPERTIES("client.id=test"));
    source.edit = redirect;
    run_request(_i == 0 ? API_CREATE_TOPICS : API_DELETE_GROUPS, routes[_i]);
    ck_assert_int_eq(routed.error, KAFKA_NONE);
    ck_assert_uint_eq(n_received, 2);
    ck_assert_str_eq(routed.call.address, "source:9002");
}
