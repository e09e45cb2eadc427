/* The console's OpenID Connect login on a simulated broker, with a provider
 * that is down, hangs or changes its key. */
#include "auth/limits.h"
#include "base/env/env_clock.h"
#include "http/auth/cookies.h"
#include "http/auth/oidc_session.h"
#include "tests/sim/sim_http.h"
#include "tests/unit/http/rest_world.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/runner/test.h"

#define ISSUER "http://127.0.0.1:1"

/* ---- the provider -------------------------------------------------------- */
static struct jwt_key key;
static bool is_down, hangs_on_tokens;
static int n_discoveries, n_token_requests;

/* The tests use the nonce as the code. */
static void put_token_response(struct buffer *b, const struct env_http *request)
{
    char claims[300];
    long long now = env_machine_ms(request->env) / 1000;
    snprintf(claims, sizeof claims,
             "{\"iss\":\"" ISSUER
             "\",\"aud\":\"c\",\"sub\":\"ann\","
             "\"nonce\":\"%.43s\",\"iat\":%lld,\"exp\":%lld}",
             strstr(request->form, "&code=") + 6, now, now + 300);
    buffer_append(b, "{\"id_token\":\"", 13);
    jwt_put_token(b, &key, NULL, claims);
    buffer_append(b, "\"}", 2);
}

static const struct env_http_response *serve(const struct env_http *request)
{
    static const char discovery[] =
        "{\"issuer\":\"" ISSUER "\",\"authorization_endpoint\":\"" ISSUER
        "/auth\",\"token_endpoint\":\"" ISSUER "/token\",\"jwks_uri\":\"" ISSUER
        "/keys\"}";
    static struct env_http_response response;
    static char body[2000];
    struct buffer b = {0};
    bool discovers = strstr(request->url, "/.well-known/") != NULL;
    n_discoveries += discovers;
    n_token_requests += request->form != NULL;
    if (is_down || (hangs_on_tokens && request->form != NULL)) {
        return NULL;
    }
    if (discovers) {
        buffer_append(&b, discovery, strlen(discovery));
    } else if (request->form != NULL) {
        put_token_response(&b, request);
    } else {
        jwt_put_keys(&b, &key, 1);
    }
    memcpy(body, b.data, b.size);
    response =
        (struct env_http_response){.status = 200, .body = body, .size = b.size};
    buffer_free(&b);
    return &response;
}

/* ---- a broker and a browser ---------------------------------------------- */
static void start(const struct levels *levels)
{
    static struct broker_front front;
    (void)begin, (void)produce, (void)below; /* unused parts of the fixture */
    front = http_front();
    sim = sim_new(1);
    sim_http_server = serve;
    key = jwt_key_new("ES256", "one");
    brokers[0] = (struct unit_broker){
        .properties =
            "node.id=1\nlisteners=SASL_PLAINTEXT://b0:9092\nshards=2\n"
            "peer.listener=b0:9093\nhttp.listener=b0:80\nlog.dirs=/data\n"
            "sasl.enabled.mechanisms=SCRAM-SHA-256\nauthorizer.class.name="
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
            "console.url=https://f\nconsole.oidc.client.id=c\n"
            "console.oidc.issuer=" ISSUER "\n",
        .n_shards = 2,
        .levels = levels,
        .front = &front};
    unit_broker_start(sim, "b0", &brokers[0]);
    host = sim_node_add(sim, "host", 1);
    sim_node_start(host, NULL, NULL);
    ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &brokers[0],
                                LIMIT_HTTPS_MS / 2 * SIM_MS));
    sim_run_for(sim, SIM_S);
}

static void finish(void)
{
    unit_broker_stop(&brokers[0]);
    ck_assert(sim_run_while_not(sim, unit_broker_is_stopped, &brokers[0],
                                60 * SIM_S));
    unit_broker_free(&brokers[0]);
    brokers[0].broker = NULL;
    end();
    jwt_key_free(&key);
}

static struct client *begin_login(int status)
{
    struct client *c = send_to(0,
                               "POST /v1/session/oidc HTTP/1.0\r\n"
                               "Content-Type: application/json\r\n"
                               "Content-Length: 2\r\n\r\n{}");
    ck_assert_msg(status_of(c) == status, "%s", c->in);
    return c;
}

static struct client *call_back_with(const struct client *login,
                                     const char *headers)
{
    const char *cookie = strstr(login->in, "flotilla_login_");
    return send_to(0,
                   "GET /v1/session/oidc/callback?state=%.43s&code=%.43s "
                   "HTTP/1.0\r\nCookie: %.*s\r\n%s\r\n",
                   strstr(login->in, "state=") + 6,
                   strstr(login->in, "nonce=") + 6, (int)strcspn(cookie, ";"),
                   cookie, headers);
}

static struct client *call_back(const struct client *login)
{
    return call_back_with(login, "");
}

static void assert_redirect(struct client *c, const char *location)
{
    ck_assert_msg(status_of(c) == 303 && strstr(c->in, location) != NULL, "%s",
                  c->in);
}

#define LOGGED_IN "Location: https://f/#/\r\n"
#define UNAVAILABLE "Location: https://f/?login_error=unavailable#/\r\n"

TEST_CASE("oidc_login", .timeout = 120);

/* ---- tests --------------------------------------------------------------- */

TEST(test_login__waits_for_the_feature_level)
{
    start(&(struct levels){LEVEL_OLDEST, LEVEL_ACL_ROLES - 1});
    ck_assert_ptr_nonnull(strstr(begin_login(409)->in, "cluster finalize"));
    finish();
}

TEST(test_broker__is_ready_while_the_provider_is_down)
{
    char why[300];
    is_down = true;
    start(NULL);
    ck_assert(!net_front.lacks_credentials(
        broker_front_shared(brokers[0].broker), why, sizeof why));
    begin_login(503);
    is_down = false;
    sim_run_for(sim, (LIMIT_HTTPS_MS + 2000) * SIM_MS);
    assert_redirect(call_back(begin_login(200)), LOGGED_IN);
    finish();
}

TEST(test_login__checks_the_provider_within_bounds)
{
    start(NULL);
    is_down = true;
    begin_login(503);
    is_down = false;
    begin_login(200);
    int before = n_discoveries;
    for (int i = 0; i < 3 * LIMIT_OIDC_CHECK_BURST; i++) {
        begin_login(200);
    }
    ck_assert_int_le(n_discoveries - before, LIMIT_OIDC_CHECK_BURST);
    finish();
}

TEST(test_callback__waits_for_a_rotated_key)
{
    start(NULL);
    jwt_key_free(&key);
    key = jwt_key_new("ES256", "two");
    struct client *a = begin_login(200), *b = begin_login(200);
    a = call_back(a), b = call_back(b);
    assert_redirect(a, LOGGED_IN);
    assert_redirect(b, LOGGED_IN);
    /* At the start, for each login's check, and for the new key. */
    ck_assert_int_eq(n_discoveries, 1 + 2 + 1);
    finish();
}

TEST(test_callbacks__are_bounded_while_the_provider_hangs)
{
    start(NULL);
    hangs_on_tokens = true;
    struct client *login = begin_login(200), *first = call_back(login);
    sim_run_for(sim, SIM_S);
    ck_assert(!first->ended);
    for (int i = 0; i < 3 * LIMIT_OIDC_BURST; i++) {
        call_back(login);
    }
    assert_redirect(first, UNAVAILABLE);
    ck_assert_int_ge(n_token_requests, LIMIT_OIDC_BURST);
    ck_assert_int_le(n_token_requests, LIMIT_OIDC_BURST + 2);
    /* A client leaves, and the broker stops, with requests in flight. */
    for (int leaves = 1; leaves >= 0; leaves--) {
        int before = n_token_requests;
        call_back(login), call_back(login);
        sim_run_for(sim, SIM_S);
        ck_assert_int_eq(n_token_requests, before + 2);
        if (leaves) {
            sim_net_reset(sim, host, brokers[0].node);
            sim_run_for(sim, SIM_S);
            ck_assert_uint_eq(first_shard()->n_calls, 0);
        }
    }
    finish();
}

TEST(test_callbacks__of_others_pass_a_sender_that_fails)
{
    start(NULL);
    struct client *login = begin_login(200), *last = NULL;
    hangs_on_tokens = true;
    for (int i = 0; i < 2 * LIMIT_OIDC_BURST; i++) {
        last = call_back_with(login, "X-Forwarded-For: 10.0.0.1\r\n");
    }
    assert_redirect(last, UNAVAILABLE);
    hangs_on_tokens = false;
    assert_redirect(call_back_with(login,
                                   "X-Forwarded-For: 10.0.0.1\r\n"
                                   "X-Forwarded-For: 10.0.0.2\r\n"),
                    LOGGED_IN);
    for (int i = 0; i < 2 * LIMIT_OIDC_BURST; i++) {
        assert_redirect(call_back_with(login, "X-Forwarded-For: 10.0.0.2\r\n"),
                        LOGGED_IN);
    }
    finish();
}

/* Even the holder of the key cannot act as another kind of user. */
TEST(test_session__names_only_a_user_of_single_sign_on)
{
    start(NULL);
    begin_login(200); /* creates the secret */
    struct call whole = {.home = first_shard()};
    struct rest_call *call = (struct rest_call *)&whole;
    call->shard = broker_shard(brokers[0].broker, 0);
    struct oidc_key session_key;
    ck_assert(rest_oidc_key(call, &session_key));
    for (int i = 0; i < 2; i++) {
        const struct oidc_person person = {
            .user = i == 0 ? "oidc:admin" : "admin", .display_name = ""};
        struct oidc_session session;
        oidc_session_init(&session, &person, (struct name_list){0});
        session.expires_ms = env_machine_ms(call->shard->env) + 60000;
        struct client *c =
            send_to(0,
                    "GET /v1/topics HTTP/1.0\r\n"
                    "Cookie: flotilla_session=" REST_COOKIE_OIDC ".%s\r\n\r\n",
                    oidc_session_write(&session_key, &session, &call->arena));
        ck_assert_int_eq(status_of(c), i == 0 ? 200 : 401);
    }
    arena_free(&call->arena);
    finish();
}
