/* SASL logins to a simulated broker over TLS: the requests that are allowed
 * before and after, and creating and deleting users. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "net/limits.h"
#include "schema/alter_user_scram_credentials.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/create_delegation_token.h"
#include "schema/describe_configs.h"
#include "schema/describe_delegation_token.h"
#include "schema/describe_user_scram_credentials.h"
#include "schema/expire_delegation_token.h"
#include "schema/header.h"
#include "schema/metadata.h"
#include "schema/renew_delegation_token.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/leaks.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_client.h"
#include "tests/unit/support/unit_broker.h"
#include "auth/scram_client.h"

#define PROPERTIES                                                   \
    "node.id=1\nlisteners=SASL_SSL://b:9094\npeer.listener=b:9093\n" \
    "log.dirs=/data\nssl.keystore.location=/own\n"                   \
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,"     \
    "OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:///keys\n" \
    "plain.sasl.jaas.config=org.apache.kafka.common.security.plain." \
    "PlainLoginModule required user_admin=\"sesame\";\n"

static struct sim *sim;
static struct sim_node *host;
static struct unit_broker unit;
static struct tls_pair own;
static struct jwt_key issuer;
static int again_ms; /* connections.max.reauth.ms */
static struct tls_client client;
static struct arena arena;

/* ---- the world ----------------------------------------------------------- */
static void call_write(struct env *env, void *arg)
{
    struct buffer *b = arg;
    ck_assert_int_eq(env_file_write_whole(env, "/own", b->data, b->size),
                     ERR_OK);
}

static void call_publish(struct env *env, void *arg)
{
    struct buffer b = {0};
    jwt_put_keys(&b, arg, 1);
    ck_assert_int_eq(env_file_write_whole(env, "/keys", b.data, b.size),
                     ERR_OK);
    buffer_free(&b);
}

static void call_connect(struct env *env, void *arg)
{
    (void)arg;
    client = (struct tls_client){.trusts = NULL};
    tls_client_connect(&client, env, "b:9094");
}

static void connect_client(void)
{
    sim_node_call(host, 0, call_connect, NULL);
    sim_run_for(sim, SIM_S / 10);
    ck_assert(client.shaken);
}

static void call_close(struct env *env, void *arg)
{
    (void)env, (void)arg;
    if (!client.ended) {
        tls_client_close(&client);
    }
}

static void leave(void)
{
    sim_node_call(host, 0, call_close, NULL);
    sim_run_for(sim, SIM_S / 10);
    tls_client_free(&client);
}

static void begin(void)
{
    struct buffer file = {0};
    sim = sim_new(1);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    static char properties[2048];
    snprintf(properties, sizeof properties,
             PROPERTIES
             "connections.max.reauth.ms=%d\ndelegation.token.secret.key=hush\n",
             again_ms);
    issuer = jwt_key_new("ES256", "one");
    unit = (struct unit_broker){.properties = properties,
                                .node = sim_node_add(sim, "b", 1)};
    sim_node_start(unit.node, NULL, NULL);
    sim_run_for(sim, SIM_MS);
    own = tls_pair_new("own", NULL, env_wall_ms(sim_env(host, 0)), 9);
    tls_put_certificate(&file, &own);
    tls_put_key(&file, &own, NULL);
    sim_node_call(unit.node, 0, call_write, &file);
    sim_node_call(unit.node, 0, call_publish, &issuer);
    buffer_free(&file);
    sim_node_crash(unit.node, SIM_KILL);
    sim_node_start(unit.node, unit_broker_boot, &unit);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 5 * SIM_S));
    arena_init(&arena, 1 << 20);
    connect_client();
}

static void finish(void)
{
    leave();
    unit_broker_stop(&unit);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &unit, 20 * SIM_S));
    unit_broker_free(&unit);
    sim_free(sim);
    tls_pair_free(&own);
    jwt_key_free(&issuer);
    arena_free(&arena);
    again_ms = 0;
}

/* ---- requests ------------------------------------------------------------ */
struct sending {
    const void *p;
    size_t size;
};

static void call_send(struct env *env, void *arg)
{
    const struct sending *s = arg;
    (void)env;
    tls_client_send(&client, s->p, s->size);
}

static bool has_response(void *arg)
{
    (void)arg;
    struct wire_reader r;
    wire_reader_init(&r, client.in.data, client.in.size);
    int32_t size = wire_read_i32(&r);
    return client.ended || (r.err == ERR_OK && wire_left(&r) >= (size_t)size);
}

/* Waits for a response. Returns false if the connection was closed instead. */
static bool await(struct wire_reader *r)
{
    ck_assert(sim_run_while_not(sim, has_response, NULL, 20 * SIM_S));
    if (client.in.size == 0) {
        return false;
    }
    size_t n = client.in.size;
    uint8_t *bytes = arena_alloc(&arena, n);
    memcpy(bytes, client.in.data, n);
    buffer_clear(&client.in);
    wire_reader_init(r, bytes, n);
    ck_assert_uint_eq((size_t)wire_read_i32(r) + 4, n);
    return true;
}

static bool send_request(int16_t key, int version, const void *body,
                         void *response)
{
    const struct codec_api *api = codec_api_find(key);
    struct request_header header = {key, (int16_t)version, 7, WIRE_STR("c")};
    struct response_header answered;
    struct wire_reader r;
    struct wire_writer w;
    wire_writer_init(&w, 0);
    wire_write_i32(&w, 0);
    request_header_encode(&w, &header, codec_request_header(api, version));
    codec_encode(api->request, &w, body, version);
    wire_patch_i32(&w, 0, (int32_t)w.size - 4);
    uint8_t *bytes = arena_alloc(&arena, w.size);
    wire_writer_copy(&w, bytes);
    struct sending s = {bytes, w.size};
    wire_writer_free(&w);
    sim_node_call(host, 0, call_send, &s);
    if (!await(&r)) {
        return false;
    }
    response_header_decode(&r, codec_response_header(api, version), &arena,
                           &answered);
    ck_assert_int_eq(answered.correlation_id, 7);
    codec_decode(api->response, &r, version, &arena, response);
    ck_assert_int_eq(r.err, ERR_OK);
    return true;
}

static int16_t choose(const char *mechanism, int version)
{
    struct sasl_handshake_request q = {wire_str_of(mechanism)};
    struct sasl_handshake_response a;
    ck_assert(send_request(API_SASL_HANDSHAKE, version, &q, &a));
    ck_assert(a.error_code == KAFKA_ILLEGAL_SASL_STATE || a.n_mechanisms == 4);
    return a.error_code;
}

static struct sasl_authenticate_response send_message(const void *p,
                                                      size_t size)
{
    struct sasl_authenticate_request q = {{p, (int32_t)size}};
    struct sasl_authenticate_response a;
    ck_assert(send_request(API_SASL_AUTHENTICATE, 2, &q, &a));
    return a;
}

/* Whether a request that needs authentication succeeds. */
static bool is_in(void)
{
    struct metadata_request q;
    struct metadata_response a;
    metadata_request_init(&q);
    return send_request(API_METADATA, 12, &q, &a) && a.n_brokers == 1;
}

/* Logs in, and returns the error code. */
static int16_t scram(enum scram_mechanism m, const char *user,
                     const char *password)
{
    struct scram_client c = {
        .mechanism = m, .user = user, .password = password};
    struct buffer out = {0};
    ck_assert_int_eq(choose(scram_name(m), 1), KAFKA_NONE);
    scram_client_first(&c, &out);
    struct sasl_authenticate_response a = send_message(out.data, out.size);
    ck_assert_int_eq(a.error_code, KAFKA_NONE); /* even for an unknown user */
    buffer_clear(&out);
    ck_assert(scram_client_final(&c, (const char *)a.auth_bytes.p,
                                 (size_t)a.auth_bytes.n, &out));
    a = send_message(out.data, out.size);
    ck_assert(a.error_code != KAFKA_NONE ||
              scram_client_end(&c, (const char *)a.auth_bytes.p,
                               (size_t)a.auth_bytes.n));
    scram_client_free(&c);
    buffer_free(&out);
    return a.error_code;
}

/* ---- tests --------------------------------------------------------------- */
#define ADMIN "\0admin\0sesame"

static void log_in_admin(void)
{
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    ck_assert_int_eq(send_message(ADMIN, sizeof ADMIN - 1).error_code,
                     KAFKA_NONE);
}

TEST_CASE("sasl", .timeout = 60);

/* ---- delegation tokens --------------------------------------------------- */
/* Logs in by SCRAM, with a delegation token's id and secret. */
static int16_t by_delegation(struct wire_str id, struct wire_bytes secret)
{
    char password[BASE64_SIZE(64)], user[64];
    base64_write(secret.p, (size_t)secret.n, password);
    snprintf(user, sizeof user, "%.*s", (int)id.n, id.p);
    struct scram_client c = {.mechanism = SCRAM_SHA_512,
                             .user = user,
                             .password = password,
                             .by_token = true};
    struct buffer out = {0};
    leave();
    connect_client();
    ck_assert_int_eq(choose("SCRAM-SHA-512", 1), KAFKA_NONE);
    scram_client_first(&c, &out);
    struct sasl_authenticate_response a = send_message(out.data, out.size);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    buffer_clear(&out);
    ck_assert(scram_client_final(&c, (const char *)a.auth_bytes.p,
                                 (size_t)a.auth_bytes.n, &out));
    a = send_message(out.data, out.size);
    ck_assert(a.error_code != KAFKA_NONE || a.session_lifetime_ms > 0);
    scram_client_free(&c);
    buffer_free(&out);
    return a.error_code;
}

static struct create_delegation_token_response delegate(int64_t ms)
{
    struct create_delegation_token_request_renewer bob = {WIRE_STR("User"),
                                                          WIRE_STR("bob")};
    struct create_delegation_token_request q;
    struct create_delegation_token_response a;
    create_delegation_token_request_init(&q);
    q.renewers = &bob;
    q.n_renewers = 1;
    q.max_lifetime_ms = ms;
    ck_assert(send_request(API_CREATE_DELEGATION_TOKEN, 3, &q, &a));
    return a;
}

static struct renew_delegation_token_response renew(struct wire_bytes secret,
                                                    int64_t ms)
{
    struct renew_delegation_token_request q = {secret, ms};
    struct renew_delegation_token_response a;
    ck_assert(send_request(API_RENEW_DELEGATION_TOKEN, 2, &q, &a));
    return a;
}

static int delegated(void)
{
    struct describe_delegation_token_request q;
    struct describe_delegation_token_response a;
    describe_delegation_token_request_init(&q);
    q.n_owners = -1;
    ck_assert(send_request(API_DESCRIBE_DELEGATION_TOKEN, 3, &q, &a));
    return a.error_code == KAFKA_NONE ? a.n_tokens : -a.error_code;
}

TEST(test_delegation)
{
    begin();
    log_in_admin();
    struct create_delegation_token_response a = delegate(60000);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert(wire_str_is(a.principal_name, "admin"));
    ck_assert_int_eq(a.max_timestamp_ms - a.issue_timestamp_ms, 60000);
    ck_assert_int_eq(a.expiry_timestamp_ms, a.max_timestamp_ms);
    ck_assert_int_eq(a.hmac.n, 64);
    ck_assert_int_eq(delegated(), 1);
    ck_assert_int_eq(by_delegation(a.token_id, a.hmac), KAFKA_NONE);
    ck_assert(is_in());
    /* a token login can neither create nor describe tokens */
    ck_assert_int_eq(delegate(-1).error_code,
                     KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    ck_assert_int_eq(delegated(), -KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED);
    struct wire_bytes wrong = {a.hmac.p, 63};
    ck_assert_int_eq(by_delegation(a.token_id, wrong),
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert_int_eq(by_delegation(WIRE_STR("admin"), a.hmac),
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    /* Shorten the token's lifetime. The token then fails to authenticate, and
     * is finally deleted. */
    log_in_admin();
    ck_assert_int_eq(renew(wrong, 5000).error_code,
                     KAFKA_DELEGATION_TOKEN_NOT_FOUND);
    struct renew_delegation_token_response r = renew(a.hmac, 5000);
    ck_assert_int_eq(r.error_code, KAFKA_NONE);
    ck_assert_int_lt(r.expiry_timestamp_ms, a.max_timestamp_ms);
    sim_run_for(sim, 6 * SIM_S);
    ck_assert_int_eq(renew(a.hmac, 5000).error_code,
                     KAFKA_DELEGATION_TOKEN_EXPIRED);
    ck_assert_int_eq(by_delegation(a.token_id, a.hmac),
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    log_in_admin();
    ck_assert_int_eq(delegated(), 1);
    struct expire_delegation_token_request now = {a.hmac, -1};
    struct expire_delegation_token_response e;
    ck_assert(send_request(API_EXPIRE_DELEGATION_TOKEN, 2, &now, &e));
    ck_assert_int_eq(e.error_code, KAFKA_NONE);
    ck_assert_int_eq(delegated(), 0);
    ck_assert_int_eq(delegate(1000).error_code, KAFKA_NONE);
    leave();
    sim_run_for(sim, 3700 * SIM_S);
    connect_client();
    log_in_admin();
    ck_assert_int_eq(delegated(), 0);
    finish();
}

static void restart_with(const char *properties)
{
    leave();
    sim_node_crash(unit.node, SIM_KILL);
    unit.properties = properties;
    unit.ready = false;
    sim_node_restart(unit.node);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
    connect_client();
}

/* Changing the secret key invalidates all tokens, because a leaked key reveals
 * every token's password. */
TEST(test_delegation__ends_with_its_key)
{
    leaks_ignore_in_this_test();
    begin();
    log_in_admin();
    struct create_delegation_token_response a = delegate(600000);
    restart_with(PROPERTIES "delegation.token.secret.key=another\n");
    ck_assert_int_eq(by_delegation(a.token_id, a.hmac),
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    restart_with(PROPERTIES);
    ck_assert_int_eq(by_delegation(a.token_id, a.hmac),
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    restart_with(PROPERTIES "delegation.token.secret.key=hush\n");
    ck_assert_int_eq(by_delegation(a.token_id, a.hmac), KAFKA_NONE);
    finish();
}

/* ---- tokens and session expiry ------------------------------------------- */
/* Authenticates with a token for `user`, signed by `by` and valid for
 * `seconds`. */
static struct sasl_authenticate_response show(const struct jwt_key *by,
                                              const char *user, int seconds)
{
    char claims[200];
    struct buffer b = {0};
    long long now = env_wall_ms(sim_env(host, 0)) / 1000;
    snprintf(claims, sizeof claims,
             "{\"sub\":\"%s\",\"iat\":%lld,\"exp\":%lld}", user, now - 1,
             now + seconds);
    buffer_append(&b,
                  "n,,\x01"
                  "auth=Bearer ",
                  16);
    jwt_put_token(&b, by, NULL, claims);
    buffer_append(&b, "\x01\x01", 2);
    struct sasl_authenticate_response a = send_message(b.data, b.size);
    buffer_free(&b);
    return a;
}

TEST(test_login__by_token)
{
    begin();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    struct sasl_authenticate_response a = show(&issuer, "alice", 600);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert_int_eq(a.auth_bytes.n, 0);
    ck_assert_int_gt(a.session_lifetime_ms, 598000);
    ck_assert_int_le(a.session_lifetime_ms, 600000);
    ck_assert(is_in());
    /* an invalid token gets an error challenge, and is then rejected */
    struct jwt_key other = jwt_key_new("ES256", "one");
    leave();
    connect_client();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    a = show(&other, "alice", 600);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    ck_assert(a.auth_bytes.n > 0 &&
              memmem(a.auth_bytes.p, (size_t)a.auth_bytes.n, "invalid_token",
                     13) != NULL);
    a = send_message("\x01", 1);
    ck_assert_int_eq(a.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert(wire_str_is(a.error_message, "{\"status\":\"invalid_token\"}"));
    /* a newly published key is accepted without a restart */
    sim_node_call(unit.node, 0, call_publish, &other);
    sim_run_for(sim, 3 * SIM_S);
    leave();
    connect_client();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&other, "bob", 600).error_code, KAFKA_NONE);
    ck_assert(is_in());
    jwt_key_free(&other);
    finish();
}

/* Keycloak signs with a new key from the moment that it publishes it. */
TEST(test_login__waits_for_a_new_key)
{
    struct jwt_key next = jwt_key_new("ES256", "next");
    begin();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_gt(show(&next, "alice", 600).auth_bytes.n, 0);
    leave();
    connect_client();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    sim_node_call(unit.node, 0, call_publish, &next);
    ck_assert_int_eq(show(&next, "alice", 600).auth_bytes.n, 0);
    ck_assert(is_in());
    jwt_key_free(&next);
    finish();
}

/* A client must reauthenticate before its token expires, or is no longer
 * served. */
TEST(test_login__ends_with_its_token)
{
    begin();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&issuer, "alice", 20).error_code, KAFKA_NONE);
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&issuer, "alice", 20).error_code, KAFKA_NONE);
    /* A client may not reauthenticate twice within a second. */
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_ILLEGAL_SASL_STATE);
    sim_run_for(sim, 15 * SIM_S);
    ck_assert(is_in());
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&issuer, "alice", 40).error_code, KAFKA_NONE);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert(is_in());
    sim_run_for(sim, 15 * SIM_S);
    ck_assert(!is_in());
    /* reauthentication cannot change the user */
    leave();
    connect_client();
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&issuer, "alice", 20).error_code, KAFKA_NONE);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_int_eq(choose("OAUTHBEARER", 1), KAFKA_NONE);
    ck_assert_int_eq(show(&issuer, "bob", 20).error_code,
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert(!is_in());
    finish();
}

TEST(test_login__has_to_come_again)
{
    again_ms = 10000;
    begin();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    struct sasl_authenticate_response a = send_message(ADMIN, sizeof ADMIN - 1);
    ck_assert_int_eq(a.session_lifetime_ms, 10000);
    sim_run_for(sim, 8 * SIM_S);
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    a = send_message(ADMIN, sizeof ADMIN - 1);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    sim_run_for(sim, 8 * SIM_S);
    ck_assert(is_in());
    sim_run_for(sim, 4 * SIM_S);
    ck_assert(!is_in());
    finish();
}

TEST(test_login__comes_before_anything_else)
{
    struct api_versions_request q;
    struct api_versions_response a;
    begin();
    api_versions_request_init(&q);
    ck_assert(send_request(API_API_VERSIONS, 0, &q, &a));
    ck_assert(!is_in());
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    ck_assert(!is_in());
    leave();
    connect_client();
    ck_assert_int_eq(choose("GSSAPI", 1), KAFKA_UNSUPPORTED_SASL_MECHANISM);
    sim_run_for(sim, SIM_S);
    ck_assert(client.ended);
    finish();
}

/* A client cannot stay connected forever by sending only pre-login requests. */
TEST(test_login__has_its_time)
{
    struct api_versions_request q;
    struct api_versions_response a;
    int asked = 0;
    begin();
    api_versions_request_init(&q);
    while (!client.ended && asked < 20) {
        ck_assert(send_request(API_API_VERSIONS, 0, &q, &a));
        sim_run_for(sim, 5 * SIM_S);
        asked++;
    }
    ck_assert_int_eq(asked, LIMIT_LOGIN_MS / 5000 + 1);
    log_in_admin();
    sim_run_for(sim, 2 * LIMIT_LOGIN_MS * SIM_MS);
    ck_assert(is_in());
    finish();
}

static int16_t alter(const char *user, const char *password, int iterations)
{
    struct alter_user_scram_credentials_request q;
    struct alter_user_scram_credentials_response a;
    uint8_t salted[DIGEST_MAX];
    struct alter_user_scram_credentials_request_upsertion set = {
        .name = wire_str_of(user),
        .mechanism = SCRAM_SHA_512,
        .iterations = iterations,
        .salt = {(const uint8_t *)"salt", 4},
        .salted_password = {salted, 64}};
    struct alter_user_scram_credentials_request_deletion delete = {
        .name = wire_str_of(user), .mechanism = SCRAM_SHA_512};
    alter_user_scram_credentials_request_init(&q);
    if (password != NULL) {
        digest_password(DIGEST_SHA512, password, strlen(password), "salt", 4,
                        iterations, salted);
        q.upsertions = &set;
        q.n_upsertions = 1;
    } else {
        q.deletions = &delete;
        q.n_deletions = 1;
    }
    ck_assert(send_request(API_ALTER_USER_SCRAM_CREDENTIALS, 0, &q, &a));
    ck_assert_int_eq(a.n_results, 1);
    return a.results[0].error_code;
}

/* The password arrives in time, and its check ends after the deadline. */
TEST(test_login__may_wait_for_a_busy_worker)
{
    struct api_versions_request q;
    struct api_versions_response a;
    static const char bob[] = "\0bob\0one";
    begin();
    log_in_admin();
    ck_assert_int_eq(alter("bob", "one", 4096), KAFKA_NONE);
    leave();
    connect_client();
    api_versions_request_init(&q);
    for (int i = 0; i < 4; i++) {
        ck_assert(send_request(API_API_VERSIONS, 0, &q, &a));
        sim_run_for(sim, (LIMIT_LOGIN_MS - 2000) / 4 * SIM_MS);
    }
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    sim_disk_stall(unit.node, sim_now_ns(sim) + 4 * SIM_S);
    ck_assert_int_eq(send_message(bob, sizeof bob - 1).error_code, KAFKA_NONE);
    finish();
}

TEST(test_login__by_plain)
{
    begin();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    ck_assert_int_eq(send_message(ADMIN, sizeof ADMIN - 1).error_code,
                     KAFKA_NONE);
    ck_assert(is_in());
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_ILLEGAL_SASL_STATE);
    ck_assert(is_in());
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    ck_assert_int_eq(send_message("\0other\0sesame", 13).error_code,
                     KAFKA_SASL_AUTHENTICATION_FAILED);
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    struct sasl_authenticate_response a = send_message("\0admin\0other", 12);
    ck_assert_int_eq(a.error_code, KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert_int_gt(a.error_message.n, 20);
    sim_run_for(sim, SIM_S);
    ck_assert(client.ended);
    finish();
}

/* SASL messages without request headers, as sent by clients before Kafka 1.0
 * and by kafka-python 2.0. */
TEST(test_login__without_headers)
{
    static const uint8_t right[] = "\0\0\0\x0d" ADMIN;
    static const uint8_t wrong[] = "\0\0\0\x0d\0admin\0sesamE";
    /* The login, followed by ApiVersions v0 with correlation id 7. */
    static const uint8_t both[] =
        "\0\0\0\x0d" ADMIN "\0\0\0\x0a\0\x12\0\0\0\0\0\x07\xff\xff";
    struct wire_reader r;
    begin();
    ck_assert_int_eq(choose("PLAIN", 0), KAFKA_NONE);
    struct sending s = {right, sizeof right - 1};
    sim_node_call(host, 0, call_send, &s);
    ck_assert(await(&r));
    ck_assert_uint_eq(wire_left(&r), 0);
    ck_assert(is_in());
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 0), KAFKA_NONE);
    s = (struct sending){wrong, sizeof wrong - 1};
    sim_node_call(host, 0, call_send, &s);
    ck_assert(!await(&r));
    /* The request after the last SASL message has a header again. */
    leave();
    connect_client();
    ck_assert_int_eq(choose("PLAIN", 0), KAFKA_NONE);
    s = (struct sending){both, sizeof both - 1};
    sim_node_call(host, 0, call_send, &s);
    sim_run_for(sim, SIM_S);
    wire_reader_init(&r, client.in.data, client.in.size);
    ck_assert_int_eq(wire_read_i32(&r), 0);
    ck_assert_int_eq(wire_read_i32(&r), (int32_t)client.in.size - 8);
    ck_assert_int_eq(wire_read_i32(&r), 7);
    buffer_clear(&client.in);
    ck_assert(is_in());
    finish();
}

static int described(void)
{
    struct describe_user_scram_credentials_request q;
    struct describe_user_scram_credentials_response a;
    describe_user_scram_credentials_request_init(&q);
    q.n_users = -1;
    ck_assert(send_request(API_DESCRIBE_USER_SCRAM_CREDENTIALS, 0, &q, &a));
    ck_assert_int_le(a.n_results, 1);
    return a.n_results == 0 ? 0 : a.results[0].credential_infos[0].iterations;
}

static int16_t try_scram(const char *user, const char *password)
{
    leave();
    connect_client();
    int16_t e = scram(SCRAM_SHA_512, user, password);
    ck_assert(is_in() == (e == KAFKA_NONE));
    return e;
}

TEST(test_login__by_scram)
{
    leaks_ignore_in_this_test();
    static const char name[] = "bob, the =st";
    begin();
    log_in_admin();
    ck_assert_int_eq(described(), 0);
    ck_assert_int_eq(alter(name, "one", 4095), KAFKA_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(alter(name, "one", 16385), KAFKA_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(alter("", "one", 4096), KAFKA_UNACCEPTABLE_CREDENTIAL);
    ck_assert_int_eq(alter(name, NULL, 0), KAFKA_RESOURCE_NOT_FOUND);
    ck_assert_int_eq(alter(name, "one", 4097), KAFKA_NONE);
    ck_assert_int_eq(described(), 4097);
    ck_assert_int_eq(try_scram(name, "one"), KAFKA_NONE);
    ck_assert_int_eq(try_scram(name, "two"), KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert_int_eq(try_scram("x", "one"), KAFKA_SASL_AUTHENTICATION_FAILED);
    log_in_admin();
    ck_assert_int_eq(alter(name, "two", 4096), KAFKA_NONE);
    ck_assert_int_eq(try_scram(name, "one"), KAFKA_SASL_AUTHENTICATION_FAILED);
    ck_assert_int_eq(try_scram(name, "two"), KAFKA_NONE);
    /* stored credentials survive a restart */
    leave();
    sim_node_crash(unit.node, SIM_DROP_ALL);
    unit.ready = false;
    sim_node_restart(unit.node);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &unit, 20 * SIM_S));
    connect_client();
    ck_assert_int_eq(try_scram(name, "two"), KAFKA_NONE);
    log_in_admin();
    ck_assert_int_eq(alter(name, NULL, 0), KAFKA_NONE);
    ck_assert_int_eq(described(), 0);
    ck_assert_int_eq(try_scram(name, "two"), KAFKA_SASL_AUTHENTICATION_FAILED);
    finish();
}

/* The salt and iterations in the broker's challenge for `user`. */
static void expect_salt(const char *user, char *out, size_t size)
{
    char first[64];
    leave();
    connect_client();
    ck_assert_int_eq(choose("SCRAM-SHA-512", 1), KAFKA_NONE);
    int n = snprintf(first, sizeof first, "n,,n=%s,r=x", user);
    struct sasl_authenticate_response a = send_message(first, (size_t)n);
    ck_assert_int_eq(a.error_code, KAFKA_NONE);
    const char *salt = memmem(a.auth_bytes.p, (size_t)a.auth_bytes.n, ",s=", 3);
    ck_assert_ptr_nonnull(salt);
    snprintf(out, size, "%.*s",
             (int)((const char *)a.auth_bytes.p + a.auth_bytes.n - salt), salt);
}

/* Fake salts are stable and depend on a secret. Their iteration counts are
 * those of real users. */
TEST(test_login__unknown_users_look_like_others)
{
    char salt[512], again[512], guess[512], text[BASE64_SIZE(SCRAM_SALT_MAX)];
    begin();
    log_in_admin();
    ck_assert_int_eq(alter("bob", "one", 8192), KAFKA_NONE);
    expect_salt("eve", salt, sizeof salt);
    ck_assert_ptr_nonnull(strstr(salt, ",i=8192"));
    const struct image *image = broker_shard(unit.broker, 0)->image;
    const struct image_broker *const *brokers;
    ck_assert_int_eq(image_brokers(image, &brokers), 1);
    const struct uuid *const told[] = {&brokers[0]->directory,
                                       image_cluster_id(image)};
    for (int i = 0; i < 2; i++) {
        struct scram_credential c;
        scram_credential_fake(&c, SCRAM_SHA_512, "eve", 8192, told[i],
                              sizeof *told[i]);
        base64_write(c.salt, c.salt_size, text);
        snprintf(guess, sizeof guess, ",s=%s,i=8192", text);
        ck_assert_str_ne(guess, salt);
    }
    log_in_admin();
    ck_assert_int_eq(alter("carol", "one", 8192), KAFKA_NONE);
    expect_salt("eve", again, sizeof again);
    ck_assert_str_eq(salt, again);
    log_in_admin();
    ck_assert_int_eq(alter("bob", NULL, 0), KAFKA_NONE);
    ck_assert_int_eq(described(), 8192); /* only carol remains */
    ck_assert_int_eq(alter("", NULL, 0), KAFKA_UNACCEPTABLE_CREDENTIAL);
    expect_salt("eve", again, sizeof again);
    ck_assert_str_eq(salt, again);
    finish();
}

/* DescribeConfigs reveals no password. */
TEST(test_config__tells_no_password)
{
    struct describe_configs_request q;
    struct describe_configs_response a;
    struct describe_configs_request_resource broker = {
        .resource_type = 4,
        .resource_name = WIRE_STR("1"),
        .n_configuration_keys = -1};
    begin();
    log_in_admin();
    describe_configs_request_init(&q);
    q.resources = &broker;
    q.n_resources = 1;
    q.include_synonyms = true;
    ck_assert(send_request(API_DESCRIBE_CONFIGS, 4, &q, &a));
    ck_assert_int_eq(a.results[0].error_code, KAFKA_NONE);
    int n_sensitive = 0;
    for (int i = 0; i < a.results[0].n_configs; i++) {
        const struct describe_configs_response_config *c =
            &a.results[0].configs[i];
        for (int k = 0; k < c->n_synonyms && c->is_sensitive; k++) {
            ck_assert_int_eq(c->synonyms[k].value.n, -1);
            n_sensitive++;
        }
        ck_assert(!c->is_sensitive || c->value.n == -1);
    }
    ck_assert_int_gt(n_sensitive, 0);
    finish();
}

/* An unfinished exchange times out. */
TEST(test_login__silence_has_an_end)
{
    begin();
    ck_assert_int_eq(choose("PLAIN", 1), KAFKA_NONE);
    sim_run_for(sim, 12 * SIM_S);
    ck_assert(client.ended);
    finish();
}
