/* TLS between simulated brokers: which peers are accepted, the errors that the
 * rest get, and enabling TLS or rotating certificates in a running cluster.
 * Each broker has two shards, so that half of the connections change shards. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "base/tls/tls.h"
#include "raft/peer/checksum_failures.h"
#include "raft/peer/transport.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/leaks.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_keys.h"
#include "tests/unit/support/raft/probe.h"

#define BROKERS 3
#define SHARDS 2
#define DAYS 30

struct broker {
    struct sim_node *node;
    char address[32];
    node_id id;
    enum transport_tls tls;
    struct tls_slot *shows;
    struct transport *t[SHARDS]; /* freed when the node is killed */
    int up[SHARDS];              /* how many peers each shard sees as up */
    int messages, answers;
    size_t answer_size;
    char why[600];
};

static struct sim *sim;
static struct broker brokers[BROKERS + 1]; /* the last one is an impostor */
static struct tls_pair authority, other_authority;
static int64_t now_ms;

/* ---- certificates -------------------------------------------------------- */
/* Broker i presents `own`, and trusts one or both CAs. */
static void show(int i, const struct tls_pair *own, const struct tls_pair *one,
                 const struct tls_pair *other)
{
    struct buffer chain = {0}, trust = {0};
    struct tls_context *context;
    char why[512] = "";
    tls_put_key(&chain, own, NULL);
    tls_put_certificate(&chain, own);
    tls_put_certificate(&trust, one);
    if (other != NULL) {
        tls_put_certificate(&trust, other);
    }
    struct tls_options o = {
        .chain = {.name = "a", .data = chain.data, .size = chain.size},
        .trust = {.name = "b", .data = trust.data, .size = trust.size},
        .client_auth = TLS_CLIENT_MUST,
        .v1_2 = true,
        .v1_3 = i != 2, /* broker 2 has only TLS 1.2 */
        .ciphers = ""};
    ck_assert_msg(tls_context_new(&o, &context, why, sizeof why) == ERR_OK,
                  "%s", why);
    tls_slot_put(brokers[i].shows, context);
    tls_context_free(context);
    buffer_free(&chain);
    buffer_free(&trust);
}

static void show_new(int i, const char *hosts, const char *usage,
                     const struct tls_pair *signer, const struct tls_pair *one,
                     const struct tls_pair *other, int days)
{
    char name[16];
    snprintf(name, sizeof name, "b%d", i); /* not used as a host name */
    struct tls_pair own =
        tls_pair_used(name, hosts, usage, signer, now_ms, days);
    show(i, &own, one, other);
    tls_pair_free(&own);
}

static void show_good(int i, const struct tls_pair *signer,
                      const struct tls_pair *one, const struct tls_pair *other)
{
    char host[16];
    snprintf(host, sizeof host, "DNS:b%d", i);
    show_new(i, host, NULL, signer, one, other, DAYS);
}

/* ---- a broker ------------------------------------------------------------ */
struct shard {
    struct broker *b;
    unsigned i;
};

static void on_up(void *arg, node_id node)
{
    struct shard *s = arg;
    (void)node;
    s->b->up[s->i]++;
}

static void on_down(void *arg, node_id node)
{
    struct shard *s = arg;
    (void)node;
    s->b->up[s->i]--;
}

static const struct transport_ops ops = {.peer_up = on_up,
                                         .peer_down = on_down};

/* One check for the whole body, because each ck_assert costs a write. */
static bool is_whole(const uint8_t *body, size_t size)
{
    size_t i = 0;
    while (i < size && body[i] == (uint8_t)(i * 7)) {
        i++;
    }
    return i == size;
}

static void on_raft(void *arg, node_id from, const struct partition_id *group,
                    const uint8_t *body, size_t size)
{
    (void)from, (void)group;
    ck_assert(is_whole(body, size));
    ((struct shard *)arg)->b->messages++;
}

static void on_echo(void *arg, struct rpc_request *request, node_id from,
                    const uint8_t *body, size_t size)
{
    (void)arg, (void)from;
    rpc_respond(request, ERR_OK, body, size);
}

static void boot(struct env *env, void *arg)
{
    struct broker *b = arg;
    char address[32];
    (void)env;
    struct transport **all = mem_zalloc(SHARDS * sizeof *all);
    for (unsigned i = 0; i < SHARDS; i++) {
        struct transport_options options = {
            .env = sim_env(b->node, i),
            .shard = i,
            .n_shards = SHARDS,
            .node = b->id,
            .directory = {{(uint8_t)(b->id + 1)}},
            .queue_bytes_max = 8 << 20,
            .address = b->address,
            .tls = b->tls,
            .certificate = b->tls == TRANSPORT_PLAIN ? NULL : b->shows,
        };
        struct shard *s = mem_alloc(sizeof *s);
        *s = (struct shard){b, i};
        b->up[i] = 0;
        all[i] = b->t[i] = transport_new(&options, &ops, s);
        transport_set_raft_handler(all[i], on_raft, s);
        transport_serve(all[i], RPC_PEER_STATUS, on_echo, s);
    }
    for (unsigned i = 0; i < SHARDS; i++) {
        transport_set_shards(all[i], all, SHARDS);
        for (int k = 0; k < BROKERS; k++) {
            snprintf(address, sizeof address, "b%d:9000", k);
            transport_set_peer(all[i], k, address);
        }
    }
    ck_assert_int_eq(transport_listen(all[0], b->address), ERR_OK);
}

static void restart(int i, enum transport_tls tls)
{
    struct broker *b = &brokers[i];
    sim_node_crash(b->node, SIM_KILL);
    b->tls = tls;
    sim_node_start(b->node, boot, b);
}

static void setup(void)
{
    leaks_ignore_in_this_test(); /* every test ends by killing its nodes */
    sim = sim_new(1);
    memset(brokers, 0, sizeof brokers);
    for (int i = 0; i <= BROKERS; i++) {
        struct broker *b = &brokers[i];
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        snprintf(b->address, sizeof b->address, "b%d:9000", i);
        b->id = i;
        b->node = sim_node_add(sim, name, SHARDS);
        b->shows = tls_slot_new();
    }
    struct sim_node *clock = sim_node_add(sim, "clock", 1);
    sim_node_start(clock, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    now_ms = env_wall_ms(sim_env(clock, 0));
    authority = tls_pair_new("authority", NULL, now_ms, DAYS);
    other_authority = tls_pair_new("other", NULL, now_ms, DAYS);
    for (int i = 0; i < BROKERS; i++) {
        show_good(i, &authority, &authority, NULL);
    }
}

static void teardown(void)
{
    sim_free(sim);
    for (int i = 0; i <= BROKERS; i++) {
        tls_slot_free(brokers[i].shows);
    }
    tls_pair_free(&authority);
    tls_pair_free(&other_authority);
}

static void start(enum transport_tls a, enum transport_tls b,
                  enum transport_tls c)
{
    enum transport_tls all[] = {a, b, c};
    for (int i = 0; i < BROKERS; i++) {
        brokers[i].tls = all[i];
        sim_node_start(brokers[i].node, boot, &brokers[i]);
    }
    sim_run_for(sim, 3 * SIM_S);
}

/* Checks that every shard of broker i sees `n` peers as up. */
static void expect_up(int i, int n)
{
    for (unsigned s = 0; s < SHARDS; s++) {
        ck_assert_msg(brokers[i].up[s] == n,
                      "broker %d shard %u: %d up, not %d", i, s,
                      brokers[i].up[s], n);
    }
}

static void expect_all_up(void)
{
    for (int i = 0; i < BROKERS; i++) {
        expect_up(i, BROKERS - 1);
    }
}

struct asking {
    struct broker *b;
    node_id to;
};

static void do_request(struct env *env, void *arg)
{
    struct asking *a = arg;
    (void)env;
    snprintf(a->b->why, sizeof a->b->why, "%s",
             transport_refusal(a->b->t[0], a->to));
}

/* Whether broker i's error about its connection to `to` contains `why`. */
static bool says(int i, node_id to, const char *why)
{
    struct asking a = {&brokers[i], to};
    sim_node_call(brokers[i].node, 0, do_request, &a);
    return strstr(brokers[i].why, why) != NULL;
}

/* Checks broker i's error about `to`. Waits for further attempts if the peer's
 * TLS alert was lost with the connection. */
static void expect_why(int i, node_id to, const char *why)
{
    for (int n = 0; n < 3 && says(i, to, "aborted"); n++) {
        sim_run_for(sim, SIM_S);
    }
    ck_assert_msg(says(i, to, why), "%s", brokers[i].why);
}

/* ---- traffic ------------------------------------------------------------- */
static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct broker *b = call->arg;
    ck_assert_int_eq(status, ERR_OK);
    ck_assert(is_whole(body, size));
    b->answers++;
    b->answer_size = size;
}

#define TIMES 40
#define MESSAGE ((size_t)70000)
#define BODY ((size_t)3 << 20)

/* Sends messages and a large call to the next broker, from one shard. */
static void do_talk(struct env *env, void *arg)
{
    struct shard *s = arg;
    node_id to = (s->b->id + 1) % BROKERS;
    uint8_t *body = mem_alloc(BODY);
    (void)env;
    for (size_t i = 0; i < BODY; i++) {
        body[i] = (uint8_t)(i * 7);
    }
    struct transport_piece piece = {.data = body, .size = MESSAGE};
    for (int i = 0; i < TIMES; i++) {
        struct partition_id group = {{{5}}, i};
        ck_assert(transport_send_raft(s->b->t[s->i], to, &group, &piece, 1));
    }
    struct rpc_call *call = mem_zalloc(sizeof *call);
    *call = (struct rpc_call){.cb = on_response, .arg = s->b};
    transport_call(s->b->t[s->i], to, RPC_PEER_STATUS, body, BODY, 5000, call);
    mem_free(body);
}

static void expect_talk(void)
{
    for (int i = 0; i < BROKERS; i++) {
        brokers[i].messages = brokers[i].answers = 0;
    }
    for (int i = 0; i < BROKERS; i++) {
        for (unsigned s = 0; s < SHARDS; s++) {
            struct shard who = {&brokers[i], s};
            sim_node_call(brokers[i].node, s, do_talk, &who);
        }
    }
    sim_run_for(sim, 5 * SIM_S);
    for (int i = 0; i < BROKERS; i++) {
        ck_assert_int_eq(brokers[i].messages, SHARDS * TIMES);
        ck_assert_int_eq(brokers[i].answers, SHARDS);
        ck_assert_uint_eq(brokers[i].answer_size, BODY);
    }
}

TEST_CASE("transport_tls", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_exchange__whatever_each_of_them_takes, 0, 4)
{
    static const enum transport_tls cases[][BROKERS] = {
        {TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
         TRANSPORT_TLS_REQUIRED},
        {TRANSPORT_TLS_ACCEPTED, TRANSPORT_TLS_REQUIRED,
         TRANSPORT_TLS_ACCEPTED},
        {TRANSPORT_PLAIN, TRANSPORT_TLS_ACCEPTED, TRANSPORT_PLAIN},
        {TRANSPORT_PLAIN, TRANSPORT_PLAIN, TRANSPORT_PLAIN},
    };
    start(cases[_i][0], cases[_i][1], cases[_i][2]);
    expect_all_up();
    expect_talk();
}

/* ---- getting there ------------------------------------------------------- */
static void restart_each(enum transport_tls tls)
{
    for (int i = 0; i < BROKERS; i++) {
        restart(i, tls);
        sim_run_for(sim, 2 * SIM_S);
        expect_all_up();
    }
}

TEST(test_rolling__from_plain_text_to_tls_and_back)
{
    start(TRANSPORT_PLAIN, TRANSPORT_PLAIN, TRANSPORT_PLAIN);
    expect_all_up();
    restart_each(TRANSPORT_TLS_ACCEPTED);
    restart_each(TRANSPORT_TLS_REQUIRED);
    expect_talk();
    restart_each(TRANSPORT_TLS_ACCEPTED);
    restart_each(TRANSPORT_PLAIN);
    expect_talk();
}

TEST(test_corruption__of_a_record_is_counted)
{
    uint64_t n = 0;
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
          TRANSPORT_TLS_REQUIRED);
    sim_net_flip(sim, brokers[0].node, brokers[1].node, 20);
    sim_run_for(sim, 3 * SIM_S);
    for (unsigned s = 0; s < SHARDS; s++) {
        n += checksum_failures(brokers[1].t[s], 0);
        ck_assert_uint_eq(checksum_failures(brokers[0].t[s], 1), 0);
    }
    ck_assert_uint_eq(n, 1);
    expect_all_up();
}

static void reconnect_all(void)
{
    for (int i = 0; i < BROKERS; i++) {
        sim_net_reset(sim, brokers[i].node, brokers[(i + 1) % BROKERS].node);
    }
    sim_run_for(sim, 2 * SIM_S);
    expect_all_up();
}

TEST(test_authority__is_exchanged_while_they_run)
{
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
          TRANSPORT_TLS_REQUIRED);
    for (int i = 0; i < BROKERS; i++) {
        show_good(i, &authority, &authority, &other_authority);
        reconnect_all();
    }
    for (int i = 0; i < BROKERS; i++) {
        show_good(i, &other_authority, &authority, &other_authority);
        reconnect_all();
    }
    for (int i = 0; i < BROKERS; i++) {
        show_good(i, &other_authority, &other_authority, NULL);
        reconnect_all();
    }
    expect_talk();
}

/* ---- rejected peers ------------------------------------------------------ */

TEST(test_refused__who_comes_in_plain_text)
{
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED, TRANSPORT_PLAIN);
    expect_up(0, 1);
    expect_up(1, 1);
    expect_up(2, 0);
    expect_why(0, 2, "set peer.tls=accept on that broker");
    expect_why(2, 0, "requires TLS (peer.tls=required)");
}

TEST(test_refused__whose_certificate_is_no_good, 0, 6)
{
    static const struct {
        const char *hosts, *usage;
        bool stranger;
        int days;
        /* The errors on the other brokers and on the rejected broker. */
        const char *here, *there;
    } cases[] = {
        {"DNS:b2", NULL, true, DAYS, "add its CA to this broker's truststore",
         "rejected the certificate of this broker"},
        {"DNS:b2", NULL, false, 0, "expired): renew it",
         "the certificate of this broker has expired"},
        {"DNS:b7", NULL, false, DAYS, "does not match the host of this address",
         "add the host to the certificate's subjectAltName"},
        {NULL, NULL, false, DAYS, "does not match the host of this address",
         "add the host to the certificate's subjectAltName"},
        {"DNS:b2", "clientAuth", false, DAYS, "extendedKeyUsage",
         "no server certificate"},
        {"DNS:b2", "serverAuth", false, DAYS, "", "extendedKeyUsage"},
    };
    show_new(2, cases[_i].hosts, cases[_i].usage,
             cases[_i].stranger ? &other_authority : &authority, &authority,
             NULL, cases[_i].days);
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
          TRANSPORT_TLS_REQUIRED);
    expect_up(0, 1);
    expect_up(1, 1);
    expect_up(2, 0);
    expect_why(0, 2, cases[_i].here);
    expect_why(2, 0, cases[_i].there);
}

/* The peer responded in TLS, so the error must not blame its peer.tls
 * setting. */
TEST(test_refused__in_the_middle_of_the_handshake)
{
    bool told = false;
    sim_net_delay(sim, NULL, NULL, 20 * SIM_MS, 20 * SIM_MS);
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
          TRANSPORT_TLS_REQUIRED);
    for (uint64_t ms = 10; ms < 300 && !told; ms += 10) {
        /* one of these times hits the handshake */
        restart(2, TRANSPORT_TLS_REQUIRED);
        sim_run_for(sim, ms * SIM_MS);
        sim_net_reset(sim, brokers[0].node, brokers[2].node);
        sim_run_for(sim, 25 * SIM_MS);
        told = says(2, 0, "the peer aborted the TLS handshake");
    }
    ck_assert(told);
}

/* The impostor has a valid certificate, but claims a running broker's node
 * id. */
TEST(test_refused__who_takes_the_place_of_another)
{
    struct broker *thief = &brokers[BROKERS];
    start(TRANSPORT_TLS_REQUIRED, TRANSPORT_TLS_REQUIRED,
          TRANSPORT_TLS_REQUIRED);
    show_good(BROKERS, &authority, &authority, NULL);
    thief->id = 1;
    thief->tls = TRANSPORT_TLS_REQUIRED;
    sim_node_start(thief->node, boot, thief);
    sim_run_for(sim, 3 * SIM_S);
    expect_all_up();
    expect_up(BROKERS, 0);
    expect_why(BROKERS, 0, "broker 1 is at b1:9000");
}

/* If TLS is optional, a bad certificate disconnects no broker. */
TEST(test_accepted__whose_certificate_is_no_good, 0, 2)
{
    show_new(2, "DNS:b7", NULL, _i == 0 ? &authority : &other_authority,
             &authority, NULL, DAYS);
    start(TRANSPORT_TLS_ACCEPTED, TRANSPORT_TLS_ACCEPTED,
          TRANSPORT_TLS_ACCEPTED);
    expect_all_up();
    expect_talk();
}

TEST_CASE("slow", .timeout = 60, .setup = setup, .teardown = teardown);

/* Round trips of 0.8 s stand for any reason why a handshake takes seconds, such
 * as many shards that connect at once with little CPU. */
TEST(test_slow_handshakes_succeed, 0, 2)
{
    const enum transport_tls tls =
        _i ? TRANSPORT_TLS_REQUIRED : TRANSPORT_PLAIN;
    sim_net_delay(sim, NULL, NULL, 400 * SIM_MS, SIM_MS);
    start(tls, tls, tls);
    sim_run_for(sim, 20 * SIM_S);
    expect_all_up();
}
