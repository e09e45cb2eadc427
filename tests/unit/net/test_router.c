/* In-process sessions on the first of three simulated brokers. */
#include <stdio.h>

#include "metadata/security/roles.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/route/envelope.h"
#include "net/route/session.h"
#include "net/wire/stats.h"
#include "raft/limits.h"
#include "raft/peer/transport.h"
#include "schema/apis.h"
#include "schema/create_acls.h"
#include "schema/fetch.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 3 /* each leads one partition */
#define HOUR_MS 3600000

static struct sim *sim;
static struct unit_broker units[BROKERS];
static const char *more_properties = "";

/* `last`: the feature levels of the last broker, or NULL. */
static void begin(const struct levels *last)
{
    static char properties[BROKERS][512];
    sim = sim_new(1);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(properties[i], sizeof properties[i],
                 "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\nlog.dirs=/data\n"
                 "peer.listener=b%d:9093\nseeds=b0:9093,b1:9093,b2:9093\n%s",
                 i + 1, i, i, more_properties);
        units[i] =
            (struct unit_broker){.properties = properties[i],
                                 .levels = i == BROKERS - 1 ? last : NULL};
        unit_broker_start(sim, name, &units[i]);
    }
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
    }
    sim_run_for(sim, 5 * SIM_S);
    unit_broker_create(sim, &units[0], "t", BROKERS);
}

static void teardown(void)
{
    sim_free(sim);
    more_properties = "";
}

static uint64_t request_memory(int unit)
{
    return front_stats(broker_shard(units[unit].broker, 0))->memory;
}

/* Fetches all partitions, which are empty. */
struct reader {
    struct route_session *session;
    struct route_call call;
    const char *user;
    struct name_list groups;
    node_id broker; /* 0: route to the partition leaders */
    int32_t wait_ms;
    bool done;
    enum err status;
    int n_served, n_denied;
};

static void on_fetched(struct route_call *call, struct route_response *response)
{
    struct reader *r = call->arg;
    const struct fetch_response *body = response->body;
    r->done = true;
    r->status = response->status;
    r->n_served = r->n_denied = 0;
    for (int i = 0; body != NULL && i < BROKERS; i++) {
        ck_assert_int_eq(body->responses->n_partitions, BROKERS);
        int16_t error = body->responses->partitions[i].error_code;
        bool denied =
            r->user != NULL && error == KAFKA_TOPIC_AUTHORIZATION_FAILED;
        ck_assert(error == KAFKA_NONE ||
                  error == KAFKA_NOT_LEADER_OR_FOLLOWER || denied);
        r->n_denied += denied;
        r->n_served += error == KAFKA_NONE;
    }
}

static void call_fetch(struct env *env, void *arg)
{
    struct reader *r = arg;
    struct route_identity identity = {
        .principal = r->user, .groups = r->groups, .host = "192.0.2.7"};
    struct fetch_request_partition parts[BROKERS] = {
        {.partition = 0}, {.partition = 1}, {.partition = 2}};
    struct fetch_request_topic topic = {
        .topic = WIRE_STR("t"), .partitions = parts, .n_partitions = BROKERS};
    struct fetch_request request = {.replica_id = -1,
                                    .max_wait_ms = r->wait_ms,
                                    .min_bytes = 1,
                                    .max_bytes = 1,
                                    .topics = &topic,
                                    .n_topics = 1};
    (void)env;
    if (r->session == NULL) {
        r->session =
            route_session_open(broker_shard(units[0].broker, 0), &identity);
    }
    r->done = false;
    r->call = (struct route_call){
        .api_key = API_FETCH, .version = 4, .done = on_fetched, .arg = r};
    if (r->broker > 0) {
        route_submit_to(r->session, r->broker, &r->call, &request);
    } else {
        route_submit(r->session, &r->call, &request);
    }
}

static void call_close(struct env *env, void *arg)
{
    (void)env;
    route_session_close(((struct reader *)arg)->session);
}

static void fetch(struct reader *r)
{
    sim_node_call(units[0].node, 0, call_fetch, r);
    sim_run_for(sim, 50 * SIM_MS);
}

static void expect(const struct reader *r, enum err status, int n_served)
{
    ck_assert(r->done);
    ck_assert_int_eq(r->status, status);
    ck_assert_int_eq(r->n_served, n_served);
}

TEST_CASE("all", .timeout = 120, .teardown = teardown);

TEST(test_forgotten_channel__starts_again_unnoticed)
{
    struct reader r = {0};
    begin(NULL);
    fetch(&r);
    expect(&r, ERR_OK, BROKERS);
    sim_run_for(sim, SIM_MS * 2 * LIMIT_ROUTE_IDLE_MS);
    fetch(&r);
    expect(&r, ERR_OK, BROKERS);
}

static void on_acl_created(struct route_call *call,
                           struct route_response *response)
{
    const struct create_acls_response *body = response->body;
    ck_assert_int_eq(body->results[0].error_code, KAFKA_NONE);
    route_session_close(call->arg);
}

static void call_create_acl(struct env *env, void *creation)
{
    static struct route_call call;
    const struct route_identity admin = {.host = "192.0.2.1"};
    const struct create_acls_request request = {.creations = creation,
                                                .n_creations = 1};
    (void)env;
    call = (struct route_call){
        .api_key = API_CREATE_ACLS,
        .version = 3,
        .done = on_acl_created,
        .arg = route_session_open(broker_shard(units[0].broker, 0), &admin)};
    route_submit(call.arg, &call, &request);
}

static void create_acl(enum acl_permission permission, const char *principal,
                       const char *name)
{
    struct create_acls_request_creation creation = {
        .resource_type =
            principal_name(name, PRINCIPAL_ROLE) != NULL ? ACL_USER : ACL_TOPIC,
        .resource_name = wire_str_of(name),
        .resource_pattern_type = ACL_LITERAL,
        .principal = wire_str_of(principal),
        .host = WIRE_STR("*"),
        .operation = ACL_ALL,
        .permission_type = (int8_t)permission};
    sim_node_call(units[0].node, 0, call_create_acl, &creation);
    sim_run_for(sim, SIM_S);
}

/* The groups are sent once per channel, and resolved by the leader. */
TEST(test_groups__reach_every_leader_after_a_channel_starts_again)
{
    struct reader r = {.user = "bob",
                       .groups = {"dev\0ext", sizeof "dev\0ext"}};
    more_properties =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer."
        "StandardAuthorizer\nsuper.users=User:ANONYMOUS\n";
    begin(NULL);
    create_acl(ACL_ALLOW, "Role:readers", "t");
    create_acl(ACL_DENY, "Role:guests", "t");
    create_acl(ACL_ALLOW, "Group:dev", "Role:readers");
    for (unsigned i = 0; i < 4; i++) {
        fetch(&r);
        expect(&r, ERR_OK, BROKERS);
        sim_run_for(sim, i % 2 * SIM_MS * 2 * LIMIT_ROUTE_IDLE_MS);
    }
    create_acl(ACL_ALLOW, "Group:ext", "Role:guests");
    fetch(&r);
    ck_assert_int_eq(r.n_denied, BROKERS);
}

TEST(test_named_broker__responds_alone_or_is_unreachable)
{
    struct reader r = {.broker = 2};
    begin(NULL);
    fetch(&r);
    expect(&r, ERR_OK, 1);
    sim_node_crash(units[1].node, SIM_KILL);
    fetch(&r);
    expect(&r, ERR_UNREACHABLE, 0);
}

TEST(test_many_long_polls__block_nothing_and_end_with_their_clients)
{
    static struct reader polls[LIMIT_RPC_PENDING + 10];
    struct reader quick = {0};
    begin(NULL);
    for (size_t i = 0; i < sizeof polls / sizeof *polls; i++) {
        polls[i] = (struct reader){.wait_ms = HOUR_MS};
        sim_node_call(units[0].node, 0, call_fetch, &polls[i]);
    }
    sim_run_for(sim, SIM_S);
    fetch(&quick);
    expect(&quick, ERR_OK, BROKERS);
    ck_assert_uint_gt(request_memory(1), 0);
    for (size_t i = 0; i < sizeof polls / sizeof *polls; i++) {
        ck_assert(!polls[i].done);
        sim_node_call(units[0].node, 0, call_close, &polls[i]);
    }
    sim_run_for(sim, SIM_S);
    ck_assert_uint_eq(request_memory(0) + request_memory(1), 0);
}

TEST(test_cut_link__ends_a_long_poll_on_both_sides)
{
    struct reader r = {.wait_ms = HOUR_MS};
    begin(NULL);
    fetch(&r);
    sim_net_cut_both(sim, units[0].node, units[1].node);
    sim_run_for(sim, 2 * SIM_S);
    expect(&r, ERR_OK, BROKERS - 1);
    ck_assert_uint_eq(request_memory(1), 0);
}

TEST(test_older_release__is_sent_nothing)
{
    static const struct levels older = {LEVEL_OLDEST, LEVEL_ROUTING - 1};
    struct reader r = {0};
    begin(&older);
    fetch(&r);
    expect(&r, ERR_OK, BROKERS - 1);
}

TEST(test_stopped_broker__fails_calls_and_can_be_freed)
{
    struct reader r = {.wait_ms = HOUR_MS};
    begin(NULL);
    fetch(&r);
    unit_broker_stop(&units[0]);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &units[0], 60 * SIM_S));
    ck_assert(r.done);
    fetch(&r);
    expect(&r, ERR_CLOSED, 0);
    sim_node_call(units[0].node, 0, call_close, &r);
    sim_run_for(sim, SIM_S);
    unit_broker_free(&units[0]);
}

static void on_status(struct rpc_call *call, enum err status,
                      const uint8_t *body, size_t size)
{
    (void)body;
    (void)size;
    ((int *)call->arg)[status]++;
}

/* Sends an envelope cut short at each byte, and with each byte inverted. */
static void call_malformed(struct env *env, void *statuses)
{
    static struct rpc_call calls[128][2];
    struct transport *t = broker_shard(units[0].broker, 0)->transport;
    (void)env;
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        struct envelope e = {.connection = 1000 + i,
                             .has_groups = i % 2,
                             .client = {.listener = "A", .groups = {"g", 2}}};
        struct wire_writer w = {0};
        envelope_write(&w, &e);
        envelope_begin_request(&w, codec_api_find(API_API_VERSIONS), 0,
                               WIRE_STR("x"));
        calls[i][0] = calls[i][1] =
            (struct rpc_call){.cb = on_status, .arg = statuses};
        transport_call(t, 2, RPC_CLIENT_REQUEST, w.own, i % w.size, 500,
                       &calls[i][0]);
        w.own[i % w.size] ^= 0xff;
        transport_call(t, 3, RPC_CLIENT_REQUEST, w.own, w.size, 500,
                       &calls[i][1]);
        wire_writer_free(&w);
    }
}

TEST(test_malformed_envelopes__are_rejected)
{
    int statuses[ERR_COUNT] = {0};
    begin(NULL);
    sim_node_call(units[0].node, 0, call_malformed, statuses);
    sim_run_for(sim, SIM_S);
    ck_assert(statuses[ERR_INVALID] > 0 && statuses[ERR_CLOSED] > 0);
    ck_assert_int_eq(statuses[ERR_TIMEOUT], 0);
    ck_assert_uint_eq(request_memory(1) + request_memory(2), 0);
}
