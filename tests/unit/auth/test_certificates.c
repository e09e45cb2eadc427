/* A simulated broker with a TLS listener. Its certificate is replaced while it
 * runs, and an invalid one is rejected. */
#include <string.h>

#include "base/codec/codec.h"
#include "auth/certificates.h"
#include "net/front.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/header.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_client.h"
#include "tests/unit/support/unit_broker.h"

#define BASE                                                 \
    "node.id=1\nlisteners=PLAINTEXT://b:9092,SSL://b:9094\n" \
    "peer.listener=b:9093\nlog.dirs=/data\n"
#define PROPERTIES BASE "ssl.keystore.location=/own\n"

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker unit;
static struct tls_pair authority, first, second, old;

/* ---- files of the broker's machine --------------------------------------- */
struct file {
    const char *path;
    struct buffer bytes;
};

static void call_write(struct env *env, void *arg)
{
    const struct file *f = arg;
    ck_assert_int_eq(
        env_file_write_whole(env, f->path, f->bytes.data, f->bytes.size),
        ERR_OK);
}

static void write_file(const char *path, struct buffer bytes)
{
    struct file f = {path, bytes};
    sim_node_call(unit.node, 0, call_write, &f);
    buffer_free(&bytes);
}

static void call_make_directory(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_dir_make(env, "/own"), ERR_OK);
}

static struct buffer pem_of(const struct tls_pair *pair,
                            const struct tls_pair *key)
{
    struct buffer b = {0};
    tls_put_certificate(&b, pair);
    tls_put_key(&b, key, NULL);
    return b;
}

/* ---- the world ----------------------------------------------------------- */
static char refusal[1024];

static void on_rejected(struct unit_broker *b, const char *sentence)
{
    (void)b;
    snprintf(refusal, sizeof refusal, "%s", sentence);
}

static void begin(void)
{
    sim = sim_new(1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    unit = (struct unit_broker){.properties = PROPERTIES,
                                .n_shards = 2,
                                .failed = on_rejected,
                                .node = sim_node_add(sim, "b", 2)};
    sim_node_start(unit.node, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    int64_t now_ms = env_wall_ms(sim_env(host, 0));
    refusal[0] = '\0';
    authority = tls_pair_new("authority", NULL, now_ms, 90);
    first = tls_pair_new("first", &authority, now_ms, 40);
    second = tls_pair_new("second", &authority, now_ms, 50);
    old = tls_pair_new("old", &authority, now_ms - 9 * TLS_DAY_MS, 1);
}

static void start(void)
{
    sim_node_crash(unit.node, SIM_KILL);
    sim_node_start(unit.node, unit_broker_boot, &unit);
    (void)sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S);
}

static void finish(void)
{
    if (unit.ready) {
        unit_broker_stop(&unit);
        ck_assert(
            sim_run_while_not(sim, unit_broker_is_stopped, &unit, 20 * SIM_S));
    }
    if (unit.stopped) {
        unit_broker_free(&unit);
    }
    sim_free(sim);
    struct tls_pair *pairs[] = {&authority, &first, &second, &old};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        tls_pair_free(pairs[i]);
    }
}

/* ---- a client ------------------------------------------------------------ */
static void send_request(struct tls_client *c)
{
    const struct codec_api *api = codec_api_find(API_API_VERSIONS);
    struct api_versions_request body;
    struct request_header header = {API_API_VERSIONS, 0, 7, WIRE_STR("c")};
    uint8_t bytes[256];
    struct wire_writer w;
    if (!c->shaken || c->arg != NULL) {
        return;
    }
    c->arg = c; /* marks the request as sent */
    api_versions_request_init(&body);
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    request_header_encode(&w, &header, codec_request_header(api, 0));
    codec_encode(api->request, &w, &body, 0);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    ck_assert_uint_le(w.size, sizeof bytes);
    wire_writer_copy(&w, bytes);
    tls_client_send(c, bytes, w.size);
    wire_writer_free(&w);
}

static void call_connect(struct env *env, void *arg)
{
    tls_client_connect(arg, env, "b:9094");
}
static void call_close(struct env *env, void *arg)
{
    (void)env;
    tls_client_close(arg);
}

/* Expects a response from a server that presents this certificate. */
static void expect_shown(const struct tls_pair *pair)
{
    static struct tls_client c;
    c = (struct tls_client){.trusts = &authority, .news = send_request};
    sim_node_call(host, 0, call_connect, &c);
    sim_run_for(sim, SIM_S / 2);
    ck_assert(c.shaken);
    ck_assert_int_eq(
        X509_cmp(SSL_get0_peer_certificate(c.ssl), pair->certificate), 0);
    ck_assert_uint_gt(c.in.size, 100);
    ck_assert_uint_eq(c.in.data[7], 7); /* the correlation id */
    sim_node_call(host, 0, call_close, &c);
    sim_run_for(sim, SIM_S / 10);
    tls_client_free(&c);
}

TEST_CASE("certificates", .timeout = 60);

/* ---- tests --------------------------------------------------------------- */

TEST(test_file__is_read_again_when_it_changes)
{
    begin();
    write_file("/own", pem_of(&first, &first));
    start();
    ck_assert_msg(unit.ready, "%s", refusal);
    expect_shown(&first);
    write_file("/own", pem_of(&second, &second));
    sim_run_for(sim, 2 * SIM_S);
    expect_shown(&second);
    struct certificate_stats n =
        certificates_number(front_certificates(unit.broker), 0);
    ck_assert_str_eq(n.listener, "SSL");
    ck_assert_int_eq(
        (n.expires_ms - env_wall_ms(sim_env(host, 0)) + TLS_DAY_MS / 2) /
            TLS_DAY_MS,
        50);
    finish();
}

TEST(test_file__a_bad_one_is_refused)
{
    begin();
    write_file("/own", pem_of(&first, &first));
    start();
    ck_assert_msg(unit.ready, "%s", refusal);
    struct buffer nonsense = {0};
    buffer_append(&nonsense, "nonsense", 8);
    struct buffer bad[] = {pem_of(&second, &first), pem_of(&old, &old),
                           nonsense};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        write_file("/own", bad[i]);
        sim_run_for(sim, 3 * SIM_S);
        expect_shown(&first);
    }
    write_file("/own", pem_of(&second, &second));
    sim_run_for(sim, 2 * SIM_S);
    expect_shown(&second);
    finish();
}

TEST(test_directory__is_used_once_both_files_match)
{
    struct buffer chains[2] = {0}, keys[2] = {0};
    begin();
    tls_put_certificate(&chains[0], &first);
    tls_put_certificate(&chains[1], &second);
    tls_put_key(&keys[0], &first, NULL);
    tls_put_key(&keys[1], &second, NULL);
    chains[0].size--; /* The last line need not end with a newline. */
    sim_node_call(unit.node, 0, call_make_directory, NULL);
    write_file("/own/tls.crt", chains[0]);
    write_file("/own/tls.key", keys[0]);
    start();
    ck_assert_msg(unit.ready, "%s", refusal);
    write_file("/own/tls.crt", chains[1]);
    sim_run_for(sim, 2 * SIM_S);
    expect_shown(&first);
    write_file("/own/tls.key", keys[1]);
    sim_run_for(sim, 2 * SIM_S);
    expect_shown(&second);
    finish();
}

TEST(test_start__is_refused_without_a_good_one, 0, 2)
{
    begin();
    if (_i == 1) {
        write_file("/own", pem_of(&first, &second));
    }
    start();
    ck_assert(!unit.ready);
    ck_assert_msg(strstr(refusal, "Listener SSL") != NULL &&
                      strstr(refusal, "/own") != NULL,
                  "%s", refusal);
    finish();
}

/* Stops while handshakes and file polls are in progress. */
TEST(test_stop__at_any_time, 0, 30)
{
    static struct tls_client c[4];
    begin();
    write_file("/own", pem_of(&first, &first));
    start();
    ck_assert_msg(unit.ready, "%s", refusal);
    for (int i = 0; i < 4; i++) {
        c[i] = (struct tls_client){.news = send_request};
        sim_node_call(host, 0, call_connect, &c[i]);
    }
    sim_run_for(sim, (uint64_t)_i * SIM_MS / 4);
    unit_broker_stop(&unit);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &unit, 20 * SIM_S));
    sim_run_for(sim, SIM_S);
    for (int i = 0; i < 4; i++) {
        tls_client_free(&c[i]);
    }
    unit.ready = false;
    finish();
}
