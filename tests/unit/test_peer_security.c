/* Passwords between brokers, and the restricted connections of dedicated
 * controllers, in the simulated network. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "raft/peer/transport.h"
#include "tests/sim/sim_env.h"

#define SHARDS 2 /* so that half of the accepted connections move */

static const struct peer_secret right = {true, {1}}, wrong = {true, {2}};

/* ---- the login alone ----------------------------------------------------- */
START_TEST(test_login__fails_if_any_byte_changes)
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
END_TEST

START_TEST(test_login__a_recorded_proof_is_rejected)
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
END_TEST

/* ---- two nodes ----------------------------------------------------------- */
struct node {
    struct sim_node *sim;
    node_id id;
    struct peer_security security;
    struct transport *t[SHARDS];
    int up, metadata_messages, partition_messages, requests;
};
static struct sim *sim;
static struct node nodes[2];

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
            .directory = {{(uint8_t)(n->id + 1)}},
            .queue_bytes_max = 1 << 20,
            .address = addresses[n->id],
            .security = n->security};
        n->t[i] = transport_new(&options, &ops, n);
        transport_set_raft_handler(n->t[i], on_raft, n);
        transport_serve(n->t[i], RPC_CATCHUP, on_request, n);
        transport_serve(n->t[i], RPC_CLIENT_REQUEST, on_request, n);
    }
    for (unsigned i = 0; i < SHARDS; i++) {
        transport_set_shards(n->t[i], n->t, SHARDS);
        transport_set_peer(n->t[i], 1 - n->id, addresses[1 - n->id]);
    }
    ck_assert_int_eq(transport_listen(n->t[0], addresses[n->id]), ERR_OK);
}

static void start(struct peer_security a, struct peer_security b)
{
    sim = sim_new(1);
    nodes[0] =
        (struct node){sim_node_add(sim, "n0", SHARDS), 0, a, {0}, 0, 0, 0, 0};
    nodes[1] =
        (struct node){sim_node_add(sim, "n1", SHARDS), 1, b, {0}, 0, 0, 0, 0};
    sim_node_start(nodes[0].sim, boot, &nodes[0]);
    sim_node_start(nodes[1].sim, boot, &nodes[1]);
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
    (void)transport_send_raft(n->t[0], 1 - n->id, &GROUP_METADATA, &piece, 1);
    (void)transport_send_raft(n->t[0], 1 - n->id, &partition, &piece, 1);
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        struct rpc_call *call = mem_zalloc(sizeof *call);
        call->cb = on_response;
        transport_call(n->t[0], 1 - n->id, kinds[i], body, sizeof body, 500,
                       call);
    }
}

/* In both directions. */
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

START_TEST(test_brokers__need_the_same_password)
{
    const struct peer_secret others[] = {right, wrong, {0}};
    bool isolated = _i >= 3; /* no broker falls back to a controller's class */
    start(
        (struct peer_security){.secrets = {right}, .has_controllers = isolated},
        (struct peer_security){.secrets = {others[_i % 3]},
                               .has_controllers = isolated});
    expect_delivery(_i % 3 == 0, _i % 3 == 0);
}
END_TEST

START_TEST(test_controller__exchanges_only_metadata)
{
    const struct peer_secret its = _i == 0 ? (struct peer_secret){0} : wrong;
    start((struct peer_security){.secrets = {right, its},
                                 .has_controllers = true},
          (struct peer_security){.secrets = {its}, .is_controller = true});
    expect_delivery(true, false);
}
END_TEST

START_TEST(test_controller__is_rejected_without_its_protection)
{
    start(
        (struct peer_security){
            .secrets = {right, _i == 0 ? wrong : (struct peer_secret){0}},
            .has_controllers = _i == 0},
        (struct peer_security){.is_controller = true});
    expect_delivery(false, false);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("peer_security");
    TCase *t = tcase_create("peer_security");
    tcase_set_timeout(t, 60);
    tcase_add_loop_test(t, test_login__fails_if_any_byte_changes, 0, 4);
    tcase_add_test(t, test_login__a_recorded_proof_is_rejected);
    tcase_add_loop_test(t, test_brokers__need_the_same_password, 0, 6);
    tcase_add_loop_test(t, test_controller__exchanges_only_metadata, 0, 2);
    tcase_add_loop_test(t, test_controller__is_rejected_without_its_protection,
                        0, 2);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
