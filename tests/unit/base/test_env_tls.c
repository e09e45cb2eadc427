/* Simulated TLS streams: randomly split bytes, owners that pause, and clients
 * that are silent, slow or untrusted. */
#include <string.h>

#include "base/tls/env_tls.h"
#include "base/tls/tls_inputs.h"
#include "base/limits.h"
#include "base/mem.h"
#include "jepsen/support/random.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_client.h"

#define CLIENTS 40

static struct sim *sim;
static struct sim_node *server, *host;
static struct tls_pair authority, own, alice, stranger, expired;
static struct tls_context *context;
static struct env_tls *all;
static struct tls_client clients[CLIENTS];

/* Handshake results. */
static int n_given, n_refused, n_went;
static char why_refused[256], subject[4096];
static bool is_somebody;
static bool all_closed;

/* ---- an echo server ------------------------------------------------------ */
struct echo {
    struct env_stream *stream;
    struct env_timer resume;
    uint8_t piece[3000];
    size_t received;
};
struct answer {
    struct env_write write;
    uint8_t bytes[];
};
static int n_echoes;
/* The budget's tests treat every REQUEST bytes as one request. */
#define REQUEST ((size_t)100000)
static int n_in_request, most_in_request;

static bool is_in_request(struct env_stream *stream)
{
    return ((struct echo *)env_stream_arg(stream))->received % REQUEST != 0;
}

static void on_resume(struct env_timer *timer)
{
    env_stream_resume(((struct echo *)timer->arg)->stream);
}

static struct iovec echo_alloc(struct env_stream *stream)
{
    struct echo *e = env_stream_arg(stream);
    if (prng_chance(sim_prng(sim), 1, 8)) {
        env_timer_start(&e->resume, prng_below(sim_prng(sim), 5));
        return (struct iovec){NULL, 0};
    }
    return (struct iovec){e->piece,
                          prng_between(sim_prng(sim), 1, sizeof e->piece)};
}

static void answered(struct env_write *write, enum err status)
{
    (void)status;
    mem_free(write->arg);
}

/* Writes the bytes as two randomly split pieces around an empty piece. */
static void echo_send(struct env_stream *stream, const void *p, size_t size)
{
    struct answer *a = mem_alloc(sizeof *a + size);
    a->write = (struct env_write){.cb = answered, .arg = a};
    memcpy(a->bytes, p, size);
    size_t at = prng_below(sim_prng(sim), size + 1);
    struct iovec iov[] = {
        {a->bytes, at}, {a->bytes, 0}, {a->bytes + at, size - at}};
    env_stream_write(stream, &a->write, iov, 3);
}

static void echo_read(struct env_stream *stream, size_t size, enum err status)
{
    struct echo *e = env_stream_arg(stream);
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    n_in_request -= is_in_request(stream);
    e->received += size;
    n_in_request += is_in_request(stream);
    if (n_in_request > most_in_request) {
        most_in_request = n_in_request;
    }
    echo_send(stream, e->piece, size);
}

static void echo_closed(struct env_stream *stream)
{
    struct echo *e = env_stream_arg(stream);
    env_timer_stop(&e->resume);
    mem_free(e);
    n_echoes--;
}

static const struct env_stream_ops echo_ops = {
    .alloc = echo_alloc, .read = echo_read, .closed = echo_closed};

static void begin_echo(struct env_stream *stream)
{
    struct echo *e = mem_zalloc(sizeof *e);
    e->stream = stream;
    env_timer_init(sim_env(server, 0), &e->resume, on_resume, e);
    n_echoes++;
    env_stream_start(stream, &echo_ops, e);
}

static void (*given)(struct env_stream *stream);

static void on_shaken(void *arg, struct env_stream *stream, const char *why)
{
    ck_assert_ptr_eq(arg, &all);
    if (stream != NULL) {
        n_given++;
        char *names;
        is_somebody = env_tls_subject(stream, &names);
        snprintf(subject, sizeof subject, "%s", names == NULL ? "-" : names);
        mem_free(names);
        given(stream);
    } else if (why[0] != '\0') {
        n_refused++;
        snprintf(why_refused, sizeof why_refused, "%s", why);
    } else {
        n_went++;
    }
}

static void on_accepted(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_tls_accept(all, stream, context, on_shaken, &all);
}

static void boot_server(struct env *env, void *arg)
{
    struct env_listener *listener;
    (void)arg;
    all = env_tls_new(env);
    ck_assert_int_eq(
        env_listen(env, "0.0.0.0:9092", on_accepted, NULL, &listener), ERR_OK);
}

/* ---- the world ----------------------------------------------------------- */
static void make_context(enum tls_client_auth auth)
{
    struct buffer chain = {0}, trust = {0};
    char why[512] = "";
    tls_put_key(&chain, &own, NULL);
    tls_put_certificate(&chain, &own);
    tls_put_certificate(&trust, &authority);
    struct tls_options options = {
        .chain = {.name = "a", .data = chain.data, .size = chain.size},
        .trust = {.name = "b", .data = trust.data, .size = trust.size},
        .client_auth = auth,
        .v1_2 = true,
        .v1_3 = true,
        .ciphers = ""};
    ck_assert_msg(
        tls_context_new(&options, &context, why, sizeof why) == ERR_OK, "%s",
        why);
    buffer_free(&chain);
    buffer_free(&trust);
}

static void make_pairs(int64_t now_ms)
{
    authority = tls_pair_new("authority", NULL, now_ms, 30);
    own = tls_pair_new("broker", &authority, now_ms, 30);
    alice = tls_pair_new("alice", &authority, now_ms, 30);
    expired = tls_pair_new("old", &authority, now_ms - 5 * TLS_DAY_MS, 1);
    stranger = tls_pair_new("stranger", NULL, now_ms, 30);
}

static void begin(uint64_t seed, enum tls_client_auth auth)
{
    n_given = n_refused = n_went = n_echoes = 0;
    why_refused[0] = subject[0] = '\0';
    all_closed = false;
    given = begin_echo;
    memset(clients, 0, sizeof clients);
    sim = sim_new(seed);
    server = sim_node_add(sim, "server", 1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(server, boot_server, NULL);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    make_pairs(env_wall_ms(sim_env(host, 0)));
    make_context(auth);
}

static void on_all_closed(void *arg)
{
    *(bool *)arg = true;
}

static void call_close(struct env *env, void *arg)
{
    (void)env, (void)arg;
    env_tls_close(all, on_all_closed, &all_closed);
    ck_assert(!all_closed);
}

static void call_free(struct env *env, void *arg)
{
    (void)env, (void)arg;
    env_tls_free(all);
}

/* Checks that all connections are closed. */
static void finish(void)
{
    sim_run_for(sim, 30 * SIM_S);
    if (!all_closed) {
        sim_node_call(server, 0, call_close, NULL);
        sim_run_for(sim, SIM_S);
    }
    ck_assert(all_closed);
    ck_assert_int_eq(n_echoes, 0);
    sim_node_call(server, 0, call_free, NULL);
    tls_context_free(context);
    sim_free(sim);
    struct tls_pair *pairs[] = {&authority, &own, &alice, &expired, &stranger};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        tls_pair_free(pairs[i]);
    }
}

static void call_connect(struct env *env, void *arg)
{
    tls_client_connect(arg, env, "server:9092");
}
static void connect_client(struct tls_client *c)
{
    sim_node_call(host, 0, call_connect, c);
}
static void call_end(struct env *env, void *arg)
{
    struct tls_client *c = arg;
    (void)env;
    if (!c->ended) {
        tls_client_close(c);
    }
}
static void end_client(struct tls_client *c)
{
    sim_node_call(host, 0, call_end, c);
    sim_run_for(sim, SIM_S);
    tls_client_free(c);
}

/* ---- bytes --------------------------------------------------------------- */
#define SENDS 30
struct talk {
    int n_sends;
    size_t n_sent;
};
static struct talk talks[CLIENTS];

static uint8_t pattern(size_t i)
{
    return (uint8_t)(i * 7 + i / 251);
}

static void send_more(struct tls_client *c)
{
    struct talk *t = c->arg;
    static uint8_t bytes[40000];
    if (!c->shaken || c->ended || c->in.size < t->n_sent ||
        t->n_sends == SENDS) {
        return;
    }
    size_t n =
        prng_between(sim_prng(sim), 1,
                     prng_chance(sim_prng(sim), 1, 4) ? sizeof bytes : 300);
    for (size_t i = 0; i < n; i++) {
        bytes[i] = pattern(t->n_sent + i);
    }
    t->n_sends++;
    t->n_sent += n;
    tls_client_send(c, bytes, n);
}

TEST_CASE("env_tls", .timeout = 60);

TEST(test_streams__bytes_come_back, 0, 20)
{
    begin((uint64_t)_i + 1, TLS_CLIENT_NONE);
    memset(talks, 0, sizeof talks);
    for (int i = 0; i < 6; i++) {
        clients[i].trusts = &authority;
        clients[i].version = i % 2 == 0 ? TLS1_2_VERSION : TLS1_3_VERSION;
        clients[i].news = send_more;
        clients[i].arg = &talks[i];
        connect_client(&clients[i]);
    }
    sim_run_for(sim, 30 * SIM_S);
    for (int i = 0; i < 6; i++) {
        ck_assert_int_eq(talks[i].n_sends, SENDS);
        ck_assert_uint_eq(clients[i].in.size, talks[i].n_sent);
        size_t n_right = 0;
        while (n_right < talks[i].n_sent &&
               clients[i].in.data[n_right] == pattern(n_right)) {
            n_right++;
        }
        ck_assert_uint_eq(n_right, talks[i].n_sent);
        end_client(&clients[i]);
    }
    ck_assert_int_eq(n_given, 6);
    finish();
}

TEST(test_streams__ends_at_any_time, 0, 40)
{
    begin((uint64_t)_i + 100, TLS_CLIENT_NONE);
    memset(talks, 0, sizeof talks);
    for (int i = 0; i < 6; i++) {
        clients[i].news = send_more;
        clients[i].arg = &talks[i];
        connect_client(&clients[i]);
    }
    sim_run_for(sim, prng_below(sim_prng(sim), 40) * SIM_MS / 4);
    if (_i % 2 == 0) {
        sim_net_reset(sim, server, host);
    } else {
        sim_node_call(server, 0, call_close, NULL);
    }
    for (int i = 0; i < 6; i++) {
        end_client(&clients[i]);
    }
    finish();
}

/* ---- memory -------------------------------------------------------------- */
#define LONG_ANSWER ((size_t)8 << 20)
static uint8_t long_answer[LONG_ANSWER];
static struct env_write long_write;
static enum err long_status;
static bool long_ended;

static void on_long(struct env_write *write, enum err status)
{
    (void)write;
    long_ended = true;
    long_status = status;
}

static void begin_long(struct env_stream *stream)
{
    begin_echo(stream);
    long_ended = false;
    long_write = (struct env_write){.cb = on_long};
    struct iovec iov = {long_answer, sizeof long_answer};
    env_stream_write(stream, &long_write, &iov, 1);
    ck_assert_uint_gt(env_stream_unsent(stream), LONG_ANSWER / 2);
}

/* Only a few records of an unread response are encrypted. */
TEST(test_memory__of_a_client_that_takes_nothing)
{
    begin(1, TLS_CLIENT_NONE);
    given = begin_long;
    connect_client(&clients[0]);
    while (n_given == 0) {
        ck_assert(sim_step(sim));
    }
    sim_net_cut(sim, server, host);
    size_t before = sim_node_bytes(server);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(!long_ended);
    ck_assert_uint_le(sim_node_bytes(server), before + 2 * LIMIT_TLS_PIECE);
    sim_net_heal(sim, server, host);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert(long_ended);
    ck_assert_int_eq(long_status, ERR_OK);
    ck_assert_uint_eq(clients[0].in.size, LONG_ANSWER);
    end_client(&clients[0]);
    finish();
}

static void call_resume(struct env *env, void *arg)
{
    struct tls_client *c = arg;
    (void)env;
    env_stream_resume(c->stream);
}

static void call_send(struct env *env, void *arg)
{
    (void)env;
    tls_client_send(arg, "hello", 5);
}

static void call_renew(struct env *env, void *arg)
{
    (void)env;
    tls_client_renew_keys(arg, 4000);
}

/* Each key update gets a reply, whether or not the client reads it. */
TEST(test_memory__of_a_client_that_renews_its_keys)
{
    begin(1, TLS_CLIENT_NONE);
    clients[0].version = TLS1_3_VERSION;
    connect_client(&clients[0]);
    sim_run_for(sim, SIM_S);
    ck_assert(clients[0].shaken);
    size_t before = sim_node_bytes(server);
    clients[0].deaf = true;
    for (int i = 0; i < 8; i++) {
        sim_node_call(host, 0, call_renew, &clients[0]);
        sim_run_for(sim, SIM_S);
    }
    ck_assert_uint_le(sim_node_bytes(server), before + 5 * LIMIT_TLS_PIECE);
    clients[0].deaf = false;
    sim_node_call(host, 0, call_resume, &clients[0]);
    sim_run_for(sim, 30 * SIM_S);
    sim_node_call(host, 0, call_send, &clients[0]);
    sim_run_for(sim, SIM_S);
    ck_assert_uint_eq(clients[0].in.size, 5);
    end_client(&clients[0]);
    finish();
}

/* ---- handshakes ---------------------------------------------------------- */
static bool plain_ended;
static uint8_t plain_piece[64];

static void plain_connected(struct env_stream *stream, enum err status)
{
    const char *bytes = env_stream_arg(stream);
    static struct env_write write;
    struct iovec iov = {(void *)(uintptr_t)bytes, strlen(bytes)};
    ck_assert_int_eq(status, ERR_OK);
    write.cb = on_long;
    env_stream_write(stream, &write, &iov, 1);
}
static struct iovec plain_alloc(struct env_stream *stream)
{
    (void)stream;
    return (struct iovec){plain_piece, sizeof plain_piece};
}
static void plain_read(struct env_stream *stream, size_t size, enum err status)
{
    (void)size;
    if (status != ERR_OK) {
        env_stream_close(stream);
    }
}
static void plain_closed(struct env_stream *stream)
{
    (void)stream;
    plain_ended = true;
}
static const struct env_stream_ops plain_ops = {.connected = plain_connected,
                                                .alloc = plain_alloc,
                                                .read = plain_read,
                                                .closed = plain_closed};
static void call_plain(struct env *env, void *arg)
{
    plain_ended = false;
    env_stream_connect(env, "server:9092", &plain_ops, arg);
}

static void expect_rejected(const char *why)
{
    ck_assert_int_eq(n_given, 0);
    ck_assert_int_eq(n_refused, 1);
    ck_assert_msg(strstr(why_refused, why) != NULL, "%s", why_refused);
}

TEST(test_handshake__silence_has_an_end, 0, 2)
{
    static char some[] = "\x16\x03\x01";
    begin(1, TLS_CLIENT_NONE);
    sim_node_call(host, 0, call_plain, _i == 0 ? some + 3 : some);
    sim_run_for(sim, (LIMIT_HANDSHAKE_MS - 100) * SIM_MS);
    ck_assert_uint_eq(env_tls_handshake_count(all), 1);
    ck_assert(!plain_ended);
    sim_run_for(sim, 200 * SIM_MS);
    ck_assert_uint_eq(env_tls_handshake_count(all), 0);
    ck_assert(plain_ended);
    expect_rejected("timed out");
    finish();
}

TEST(test_handshake__bytes_that_are_no_tls)
{
    static char request[] = "GET / HTTP/1.1\r\n\r\n";
    begin(1, TLS_CLIENT_NONE);
    sim_node_call(host, 0, call_plain, request);
    sim_run_for(sim, SIM_S);
    ck_assert(plain_ended);
    expect_rejected("this listener is SSL");
    finish();
}

static void try_client(const struct tls_pair *shows,
                       const struct tls_pair *trusts)
{
    clients[0].shows = shows;
    clients[0].trusts = trusts;
    connect_client(&clients[0]);
    sim_run_for(sim, SIM_S);
    end_client(&clients[0]);
}

TEST(test_handshake__certificates_of_clients, 0, 8)
{
    static const struct {
        enum tls_client_auth auth;
        const struct tls_pair *shows;
        const char *subject, *refused;
    } cases[] = {
        {TLS_CLIENT_MUST, &alice, "CN=alice,O=Example", NULL},
        {TLS_CLIENT_MUST, NULL, "", "presented no certificate"},
        {TLS_CLIENT_MUST, &expired, "", "expired"},
        {TLS_CLIENT_MUST, &stranger, "", "certificate failed verification"},
        {TLS_CLIENT_REQUESTED, NULL, "-", NULL},
        {TLS_CLIENT_REQUESTED, &alice, "CN=alice,O=Example", NULL},
        {TLS_CLIENT_REQUESTED, &stranger, "",
         "certificate failed verification"},
        {TLS_CLIENT_NONE, &alice, "-", NULL},
    };
    begin(1, cases[_i].auth);
    try_client(cases[_i].shows, &authority);
    if (cases[_i].refused != NULL) {
        expect_rejected(cases[_i].refused);
    } else {
        ck_assert_int_eq(n_given, 1);
        ck_assert_str_eq(subject, cases[_i].subject);
    }
    finish();
}

/* A subject may have any number of names. If the subject is empty, Java
 * requires a critical subjectAltName. */
TEST(test_handshake__unusual_names, 0, 4)
{
    static const struct {
        int names;
        const char *others;
        bool is_somebody;
    } cases[] = {{50, NULL, true},
                 {0, "critical,DNS:a", true},
                 {0, "DNS:a", false},
                 {0, NULL, false}};
    char text[4096] = "", unit[61];
    begin(1, TLS_CLIENT_MUST);
    X509_NAME *name = X509_NAME_new();
    for (int i = 0; i < cases[_i].names; i++) {
        snprintf(unit, sizeof unit, "%060d", i);
        X509_NAME_add_entry_by_txt(name, "OU", MBSTRING_ASC,
                                   (const unsigned char *)unit, -1, 0, 0);
        snprintf(text + strlen(text), sizeof text - strlen(text), "%sOU=%s",
                 i == 0 ? "" : ",", unit);
    }
    struct tls_pair shown = tls_pair_of(name, cases[_i].others, &authority,
                                        env_wall_ms(sim_env(host, 0)), 30);
    try_client(&shown, &authority);
    ck_assert_int_eq(n_given, 1);
    ck_assert(is_somebody == cases[_i].is_somebody);
    ck_assert_str_eq(subject, is_somebody ? text : "-");
    X509_NAME_free(name);
    tls_pair_free(&shown);
    finish();
}

TEST(test_handshake__the_client_does_not_believe)
{
    begin(1, TLS_CLIENT_NONE);
    try_client(NULL, &stranger);
    expect_rejected("rejected this broker's certificate");
    finish();
}

/* More handshakes than one event loop iteration allows. */
TEST(test_handshake__many_at_once)
{
    begin(1, TLS_CLIENT_NONE);
    for (int i = 0; i < CLIENTS; i++) {
        connect_client(&clients[i]);
    }
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(n_given, CLIENTS);
    for (int i = 0; i < CLIENTS; i++) {
        end_client(&clients[i]);
    }
    finish();
}

/* ---- a storm of handshakes ----------------------------------------------- */
static void call_ping(struct env *env, void *client)
{
    (void)env;
    tls_client_send(client, "ping", 4);
}

static void connect_clients(int from, int to)
{
    for (int i = from; i < to; i++) {
        connect_client(&clients[i]);
        sim_run_for(sim, 10 * SIM_MS);
    }
}

static void end_clients(void)
{
    for (int i = 0; i < CLIENTS; i++) {
        end_client(&clients[i]);
    }
    finish();
}

/* The worker takes longer than a handshake may. */
TEST(test_storm__clients_wait_and_the_connected_are_served)
{
    begin(1, TLS_CLIENT_NONE);
    connect_clients(0, 1);
    sim_run_for(sim, SIM_S);
    sim_disk_stall(server, sim_now_ns(sim) + 3 * LIMIT_HANDSHAKE_MS * SIM_MS);
    connect_clients(1, CLIENTS);
    sim_node_call(host, 0, call_ping, &clients[0]);
    sim_run_for(sim, 2 * LIMIT_HANDSHAKE_MS * SIM_MS);
    ck_assert_uint_eq(clients[0].in.size, 4);
    ck_assert_int_eq(n_given, 1);
    sim_run_for(sim, 2 * LIMIT_HANDSHAKE_MS * SIM_MS);
    ck_assert_int_eq(n_given, CLIENTS);
    ck_assert_int_eq(n_refused + n_went, 0);
    end_clients();
}

TEST(test_storm__a_client_that_is_gone_leaves_the_queue)
{
    begin(1, TLS_CLIENT_NONE);
    sim_disk_stall(server, sim_now_ns(sim) + 5 * SIM_S);
    connect_clients(0, CLIENTS);
    for (int i = 0; i < CLIENTS - 1; i++) {
        sim_node_call(host, 0, call_end, &clients[i]);
    }
    sim_run_for(sim, SIM_S);
    /* The first is with the worker, and the last is still there. */
    ck_assert_uint_le(env_tls_handshake_count(all), 2);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_int_eq(n_went, CLIENTS - 1);
    ck_assert_int_eq(n_given, 1);
    end_clients();
}

static bool is_accepted(void *arg)
{
    (void)arg;
    return env_tls_handshake_count(all) == 1;
}

/* The hello arrives just in time, and the client is slow to finish too. */
TEST(test_storm__a_signature_gives_a_client_its_time_again)
{
    const uint64_t nearly = (LIMIT_HANDSHAKE_MS - 1000) * SIM_MS;
    begin(1, TLS_CLIENT_NONE);
    connect_client(&clients[0]);
    ck_assert(sim_run_while_not(sim, is_accepted, NULL, SIM_S));
    sim_disk_stall(server, sim_now_ns(sim) + nearly + SIM_S);
    sim_node_pause(host, sim_now_ns(sim) + nearly);
    sim_run_for(sim, nearly + SIM_S / 2);
    sim_node_pause(host, sim_now_ns(sim) + nearly);
    sim_run_for(sim, nearly + SIM_S);
    ck_assert_int_eq(n_given, 1);
    end_client(&clients[0]);
    finish();
}

static int order[CLIENTS], n_ordered;

static void note_order(struct tls_client *c)
{
    if (c->shaken && c->arg == NULL) {
        c->arg = c;
        order[n_ordered++] = (int)(c - clients);
    }
}

/* After a short wait (0) the oldest go first, and after a long one (1) the
 * newest. */
TEST(test_storm__order, 0, 2)
{
    begin(1, TLS_CLIENT_NONE);
    for (int i = 0; i < CLIENTS; i++) {
        clients[i].news = note_order;
    }
    uint64_t wait_ms =
        _i == 0 ? LIMIT_HELLO_FRESH_MS / 2 : LIMIT_HELLO_FRESH_MS * 2;
    sim_disk_stall(server, sim_now_ns(sim) + wait_ms * SIM_MS);
    connect_clients(0, CLIENTS);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert_int_eq(n_ordered, CLIENTS);
    ck_assert_int_eq(order[CLIENTS - 1] < CLIENTS / 2, _i);
    end_clients();
}

TEST(test_storm__the_server_stops_during_a_job)
{
    begin(1, TLS_CLIENT_NONE);
    sim_disk_stall(server, sim_now_ns(sim) + 5 * SIM_S);
    connect_clients(0, CLIENTS);
    sim_node_call(server, 0, call_close, NULL);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(n_went, CLIENTS);
    ck_assert(!all_closed);
    end_clients();
}

/* ---- the shard's budget -------------------------------------------------- */
/* A third is one handshake, or INPUTS input buffers. */
#define THIRD ((size_t)64 << 10)
#define INPUTS 3
static int n_stalled;

static void count_stalled(struct env_stream *stream)
{
    (void)stream;
    n_stalled++;
}

static void begin_shared_echo(struct env_stream *stream)
{
    env_tls_share(stream);
    begin_echo(stream);
}

static void begin_with_budget(uint64_t seed)
{
    begin(seed, TLS_CLIENT_NONE);
    n_stalled = n_in_request = most_in_request = 0;
    given = begin_shared_echo;
    env_tls_set_budget(all,
                       &(struct env_tls_budget){.bytes = 3 * THIRD,
                                                .is_in_request = is_in_request,
                                                .stalled = count_stalled});
}

static void call_send_half(struct env *env, void *arg)
{
    (void)env;
    tls_client_send(arg, long_answer, REQUEST / 2);
}

static void send_request(struct tls_client *c)
{
    sim_node_call(host, 0, call_send_half, c);
    sim_node_call(host, 0, call_send_half, c);
}

/* The first request follows the handshake's last message at once. */
static void send_once_connected(struct tls_client *c)
{
    if (c->shaken && c->arg == NULL) {
        c->arg = c;
        tls_client_send(c, long_answer, REQUEST);
    }
}

TEST(test_budget__a_crowd_takes_turns_and_stays_connected, 0, 2)
{
    begin_with_budget((uint64_t)_i + 1);
    for (int i = 0; i < CLIENTS; i++) {
        clients[i].version = i % 2 == 0 ? TLS1_2_VERSION : TLS1_3_VERSION;
        clients[i].news = send_once_connected;
    }
    connect_clients(0, CLIENTS);
    sim_run_for(sim, 60 * SIM_S);
    for (int i = 0; i < CLIENTS; i++) {
        send_request(&clients[i]);
    }
    sim_run_for(sim, 60 * SIM_S);
    for (int i = 0; i < CLIENTS; i++) {
        ck_assert(!clients[i].ended);
        ck_assert_uint_eq(clients[i].in.size, 2 * REQUEST);
    }
    ck_assert_int_eq(most_in_request, INPUTS);
    end_clients();
}

TEST(test_budget__a_stalled_client_is_closed_only_if_another_waits)
{
    begin_with_budget(1);
    connect_clients(0, CLIENTS);
    sim_run_for(sim, 10 * SIM_S);
    for (int i = 0; i < INPUTS; i++) {
        sim_node_call(host, 0, call_send_half, &clients[i]);
    }
    sim_run_for(sim, 3 * TLS_INPUT_STALL_MS * SIM_MS);
    ck_assert_int_eq(n_stalled, 0);
    send_request(&clients[INPUTS]);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_uint_eq(clients[INPUTS].in.size, REQUEST);
    ck_assert_int_eq(n_stalled, INPUTS);
    for (int i = 0; i < CLIENTS; i++) {
        ck_assert_int_eq(clients[i].ended, i < INPUTS);
    }
    end_clients();
}

#define UNREAD ((size_t)512 << 10)

static void send_unread(struct env_stream *stream)
{
    static struct env_write writes[CLIENTS];
    struct iovec iov = {long_answer, UNREAD};
    begin_shared_echo(stream);
    writes[n_given - 1] = (struct env_write){.cb = on_long};
    env_stream_write(stream, &writes[n_given - 1], &iov, 1);
}

static void stop_reading(struct tls_client *c)
{
    c->deaf = c->in.size > 0;
}

TEST(test_budget__unread_responses_share_it)
{
    begin_with_budget(1);
    given = send_unread;
    for (int i = 0; i < CLIENTS; i++) {
        clients[i].news = stop_reading;
    }
    connect_clients(0, CLIENTS);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_int_eq(n_given, CLIENTS);
    size_t blocked = sim_node_bytes(server);
    for (int i = 0; i < CLIENTS; i++) {
        clients[i].news = NULL;
        clients[i].deaf = false;
        sim_node_call(host, 0, call_resume, &clients[i]);
    }
    sim_run_for(sim, 60 * SIM_S);
    for (int i = 0; i < CLIENTS; i++) {
        ck_assert_uint_eq(clients[i].in.size, UNREAD);
    }
    ck_assert_uint_gt(blocked, sim_node_bytes(server) + THIRD / 2);
    ck_assert_uint_le(blocked, sim_node_bytes(server) + THIRD + CLIENTS * 2048);
    end_clients();
}

TEST(test_budget__a_handshake_waits_for_memory_without_timing_out)
{
    begin_with_budget(1);
    clients[0].deaf = clients[1].deaf = true;
    connect_clients(0, 2);
    sim_run_for(sim, SIM_S);
    connect_clients(2, 3);
    sim_run_for(sim, LIMIT_HANDSHAKE_MS / 2 * SIM_MS);
    ck_assert_int_eq(n_given, 0);
    sim_run_for(sim, 2 * LIMIT_HANDSHAKE_MS * SIM_MS);
    ck_assert_int_eq(n_given, 1);
    ck_assert_int_eq(n_refused, 2);
    connect_clients(3, CLIENTS);
    end_clients();
}
