/* Passwords between brokers, and the restricted connections of dedicated
 * controllers, in the simulated network. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "raft/peer/transport_impl.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define SHARDS 2 /* so that half of the accepted connections change shards */

static const struct peer_secret right = {true, {1}}, wrong = {true, {2}};

TEST_CASE("peer_security", .timeout = 60);

/* ---- the login alone ----------------------------------------------------- */

TEST(test_login__fails_if_any_byte_changes, 0, 4)
{
    const struct peer_secret secrets[PEER_CLASSES] = {right};
    struct peer_keys keys;
    peer_keys_init(&keys, secrets);
    for (size_t byte = 0; byte <= PEER_LOGIN_MAX; byte += 5) {
        struct peer_login dialer = {0}, acceptor = {0};
        struct peer_login_step step = peer_login_begin(&dialer);
        bool changed = false;
        for (int i = 0; i < 4 && step.result != LOGIN_FAILED; i++) {
            if (i == _i && byte < step.size) {
                step.message[byte] ^= 1;
                changed = true;
            }
            step = i % 2 == 0 ? peer_login_acceptor(&acceptor, &keys,
                                                    step.message, step.size)
                              : peer_login_dialer(&dialer, &right, step.message,
                                                  step.size);
        }
        ck_assert_int_eq(step.result, changed ? LOGIN_FAILED : LOGIN_DONE);
    }
}

TEST(test_login__a_relay_cannot_replace_the_address)
{
    const struct peer_secret secrets[PEER_CLASSES] = {right};
    struct peer_keys keys;
    struct peer_login dialer = {.address = "relay:1"},
                      acceptor = {.address = "broker:1"};
    peer_keys_init(&keys, secrets);
    struct peer_login_step step = peer_login_begin(&dialer);
    step = peer_login_acceptor(&acceptor, &keys, step.message, step.size);
    memcpy(step.message + step.size - sizeof dialer.address, dialer.address,
           sizeof dialer.address);
    step = peer_login_dialer(&dialer, &right, step.message, step.size);
    ck_assert_int_eq(step.result, LOGIN_CONTINUES);

    step = peer_login_acceptor(&acceptor, &keys, step.message, step.size);
    ck_assert_int_eq(step.result, LOGIN_FAILED);
}

TEST(test_login__a_recorded_proof_is_rejected)
{
    const struct peer_secret secrets[PEER_CLASSES] = {right};
    struct peer_keys keys;
    struct peer_login dialer = {0}, first = {0}, second = {0};
    peer_keys_init(&keys, secrets);
    struct peer_login_step begin = peer_login_begin(&dialer);
    struct peer_login_step step =
        peer_login_acceptor(&first, &keys, begin.message, begin.size);
    struct peer_login_step proof =
        peer_login_dialer(&dialer, &right, step.message, step.size);

    (void)peer_login_acceptor(&second, &keys, begin.message, begin.size);
    step = peer_login_acceptor(&second, &keys, proof.message, proof.size);
    ck_assert_int_eq(step.result, LOGIN_FAILED);
    ck_assert(!second.proved[PEER_BROKERS]);
}

/* ---- two nodes ----------------------------------------------------------- */
struct node {
    struct sim_node *sim;
    node_id id;
    struct peer_security security;
    struct transport *t[SHARDS];
    int up, metadata_messages, partition_messages, requests;
    const char *address;    /* the listen address */
    const char *advertised; /* NULL: the same as `address` */
    const char *alias;      /* a second address of the node */
    const char *seed;       /* NULL: the node is given its peer's address */
    bool passive;           /* dials only nodes that have dialled this node */
    /* The incarnation for which the node reports impossible WAL progress. */
    uint64_t claims_seen;
    _Atomic uint64_t progress;
};
static struct sim *sim;
static struct node nodes[3];

static void on_up(void *arg, node_id node)
{
    (void)node;
    ((struct node *)arg)->up++;
}

static void on_raft(void *arg, node_id from, const struct partition_id *group,
                    const uint8_t *body, size_t size)
{
    struct node *n = arg;
    (void)from, (void)body, (void)size;
    bool metadata = uuid_equal(&group->topic, &GROUP_METADATA.topic);
    n->metadata_messages += metadata;
    n->partition_messages += !metadata;
}

static void on_request(void *arg, struct rpc_request *request, node_id from,
                       const uint8_t *body, size_t size)
{
    (void)from, (void)body, (void)size;
    ((struct node *)arg)->requests++;
    rpc_respond(request, ERR_OK, NULL, 0);
}

static void boot(struct env *env, void *arg)
{
    static const struct transport_ops ops = {.peer_up = on_up};
    static const char *const addresses[] = {"n0:9000", "n1:9000"};
    struct node *n = arg;
    (void)env;
    for (unsigned i = 0; i < SHARDS; i++) {
        struct transport_options options = {
            .env = sim_env(n->sim, i),
            .shard = i,
            .n_shards = SHARDS,
            .node = n->id,
            .directory = {{(uint8_t)(n - nodes + 1)}},
            .queue_bytes_max = 1 << 20,
            .address = n->advertised != NULL ? n->advertised : n->address,
            .progress = &n->progress,
            .security = n->security};
        n->t[i] = transport_new(&options, &ops, n);
        transport_set_raft_handler(n->t[i], on_raft, n);
        transport_serve(n->t[i], RPC_CATCHUP, on_request, n);
        transport_serve(n->t[i], RPC_CLIENT_REQUEST, on_request, n);
    }
    for (unsigned i = 0; i < SHARDS; i++) {
        transport_set_shards(n->t[i], n->t, SHARDS);
        if (n->seed != NULL) {
            transport_add_seed(n->t[i], n->seed);
        } else if (!n->passive) {
            transport_set_peer(n->t[i], 1 - n->id, addresses[1 - n->id]);
        }
        if (n->claims_seen != 0) {
            struct peer *peer = peer_find(n->t[i], 1 - n->id);
            peer->seen.incarnation = n->claims_seen;
            peer->seen.progress = UINT64_MAX;
        }
    }
    if (n->alias != NULL) {
        ck_assert_int_eq(transport_listen(n->t[0], n->alias), ERR_OK);
        n->t[0]->listener = NULL;
    }
    ck_assert_int_eq(transport_listen(n->t[0], n->address), ERR_OK);
}

static void add(int i, struct node node)
{
    static const char *const hosts[] = {"n0", "n1", "n2"};
    static const char *const addresses[] = {"n0:9000", "n1:9000", "n2:9000"};
    nodes[i] = node;
    nodes[i].sim = sim_node_add(sim, hosts[i], SHARDS);
    nodes[i].address = addresses[i];
    sim_node_start(nodes[i].sim, boot, &nodes[i]);
}

static void start(struct peer_security a, struct peer_security b)
{
    sim = sim_new(1);
    add(0, (struct node){.id = 0, .security = a});
    add(1, (struct node){.id = 1, .security = b});
    sim_run_for(sim, 3 * SIM_S);
}

static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    (void)status, (void)body, (void)size;
    mem_free(call);
}

static void send_everything(struct env *env, void *arg)
{
    static const struct partition_id partition = {.topic = {{9}}};
    static const enum rpc_kind kinds[] = {RPC_CATCHUP, RPC_CLIENT_REQUEST};
    static const uint8_t body[20] = {9};
    const struct transport_piece piece = {.data = body, .size = sizeof body};
    struct node *n = arg;
    (void)env;
    (void)transport_send_raft(n->t[0], 1 - n->id, &partition, &piece, 1);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct rpc_call *call = mem_zalloc(sizeof *call);
        call->cb = on_response;
        transport_call(n->t[0], 1 - n->id, kinds[i], body, sizeof body, 500,
                       call);
    }
    /* Sent last, to show that the rejected messages did not close the
     * connection. */
    (void)transport_send_raft(n->t[0], 1 - n->id, &GROUP_METADATA, &piece, 1);
}

/* Checks which kinds of message are delivered, in both directions. */
static void expect_delivery(bool metadata, bool records)
{
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(nodes[i].up, metadata ? SHARDS : 0);
    }
    for (int i = 0; i < 2; i++) {
        sim_node_call(nodes[i].sim, 0, send_everything, &nodes[i]);
        sim_run_for(sim, SIM_S);
        ck_assert_int_eq(nodes[1 - i].metadata_messages, metadata);
        ck_assert_int_eq(nodes[1 - i].partition_messages, records);
        ck_assert_int_eq(nodes[1 - i].requests, records ? 2 : 0);
    }
    sim_free(sim);
}

TEST(test_brokers__need_the_same_password, 0, 6)
{
    const struct peer_secret others[] = {right, wrong, {0}};
    /* From _i = 3 on, controllers need no password. A broker must not be able
     * to log in that way. */
    bool isolated = _i >= 3;
    start(
        (struct peer_security){.secrets = {right}, .has_controllers = isolated},
        (struct peer_security){.secrets = {others[_i % 3]},
                               .has_controllers = isolated});
    expect_delivery(_i % 3 == 0, _i % 3 == 0);
}

TEST(test_controller__exchanges_only_metadata, 0, 2)
{
    const struct peer_secret its = _i == 0 ? (struct peer_secret){0} : wrong;
    start((struct peer_security){.secrets = {right, its},
                                 .has_controllers = true},
          (struct peer_security){.secrets = {its}, .is_controller = true});
    expect_delivery(true, false);
}

TEST(test_controller__is_rejected_without_its_protection, 0, 2)
{
    start(
        (struct peer_security){
            .secrets = {right, _i == 0 ? wrong : (struct peer_secret){0}},
            .has_controllers = _i == 0},
        (struct peer_security){.is_controller = true});
    expect_delivery(false, false);
}

/* ---- with a PLAINTEXT controller listener -------------------------------- */
static const struct peer_security broker = {.secrets = {{true, {1}}},
                                            .has_controllers = true};
static const struct peer_security controller = {.is_controller = true};

/* Simulates a relay: the dialled address is not the address that the acceptor
 * advertises. */
TEST(test_brokers__do_not_log_in_through_a_relay)
{
    sim = sim_new(1);
    add(0, (struct node){.id = 0, .security = broker});
    add(1, (struct node){.id = 1,
                         .security = broker,
                         .advertised = "n1:1",
                         .passive = true});
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_ptr_null(peer_find(nodes[1].t[0], 0));
    sim_free(sim);
}

TEST(test_brokers__follow_a_seed_to_its_advertised_address)
{
    sim = sim_new(1);
    add(0, (struct node){.id = 0, .security = broker, .seed = "n1:9001"});
    add(1,
        (struct node){
            .id = 1, .security = broker, .alias = "n1:9001", .passive = true});
    sim_run_for(sim, 3 * SIM_S);
    ck_assert_int_eq(transport_seed_node(nodes[0].t[0], "n1:9001"), 1);
    expect_delivery(true, true);
}

static void report_rollback(struct env *env, void *arg)
{
    const struct transport *t = arg;
    (void)env;
    transport_check_seen(t, 1, transport_incarnation(t), UINT64_MAX);
}

/* The controller reports impossible progress in its hello, in its response to a
 * hello, and in a response to a request. */
TEST(test_controller__cannot_stop_a_broker_by_reporting_progress)
{
    sim = sim_new(1);
    add(0, (struct node){.id = 0, .security = broker});
    sim_run_for(sim, SIM_S);
    add(1, (struct node){.id = 1,
                         .security = controller,
                         .claims_seen = transport_incarnation(nodes[0].t[0])});
    sim_run_for(sim, 3 * SIM_S);
    sim_node_call(nodes[0].sim, 0, report_rollback, nodes[0].t[0]);
    expect_delivery(true, false);
}

TEST(test_controller__has_no_progress_recorded)
{
    start(broker, controller);
    nodes[1].progress = 7;
    sim_node_call(nodes[1].sim, 0, send_everything, &nodes[1]);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(nodes[0].metadata_messages, 1);
    ck_assert_uint_eq(peer_find(nodes[0].t[0], 1)->seen.progress, 0);
    sim_free(sim);
}

TEST(test_controller__gets_a_brokers_id_only_after_it_has_stopped)
{
    start(broker, broker);
    add(2, (struct node){.id = 1, .security = controller});
    sim_run_for(sim, 3 * SIM_S);
    for (int i = 0; i < SHARDS; i++) {
        const struct peer *peer = peer_find(nodes[0].t[i], 1);
        ck_assert(!peer->is_controller);
        ck_assert_str_eq(peer->spare, "");
    }
    sim_node_crash(nodes[1].sim, SIM_KILL);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_int_eq(nodes[2].up, SHARDS);
    sim_free(sim);
}
