/* Fetching JWK sets from a simulated provider that is down or slow. */
#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "auth/limits.h"
#include "auth/oauth/https_get.h"
#include "auth/oauth/jwks.h"
#include "tests/sim/sim_env.h"
#include "tests/sim/sim_http.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_keys.h"

#define URL "https://provider:8443/realms/a/keys?x=1"

static struct sim *sim;
static struct sim_node *broker;
static struct tls_pair authority;
static struct jwt_key key;

/* ---- a provider ---------------------------------------------------------- */
static struct env_http_response answer; /* zeroed: no response */
static int n_asked;

static const struct env_http_response *serve(const struct env_http *request)
{
    static const struct env_http_response unreachable = {.failure =
                                                             "no such host"};
    ck_assert(request->trust != NULL && request->form == NULL);
    if (strcmp(request->url, URL) != 0) {
        return &unreachable;
    }
    n_asked++;
    return answer.status != 0 || answer.failure != NULL ? &answer : NULL;
}

static const struct env_http_response failures[] = {
    {.status = 503},
    {.status = 200, .body = "{}", .size = 2},
    {.status = 302, .location = "https://a/"},
    {.failure = "not HTTP"},
    {0}};

static void publish(const struct jwt_key *k)
{
    static char body[4000];
    struct buffer b = {0};
    jwt_put_keys(&b, k, 1);
    memcpy(body, b.data, b.size);
    answer =
        (struct env_http_response){.status = 200, .body = body, .size = b.size};
    buffer_free(&b);
}

/* ---- a broker ------------------------------------------------------------ */
static struct broker_config *config;
static struct jwks *jwks;
static bool closed;

static void set(const char *name, const char *value)
{
    char why[512] = "";
    ck_assert_msg(broker_config_set(config, name, value, "test", NULL, why,
                                    sizeof why) == ERR_OK,
                  "%s", why);
}

static void boot_broker(struct env *env, void *arg)
{
    struct buffer b = {0};
    char why[700] = "";
    (void)arg;
    authority = tls_pair_new("authority", NULL, env_wall_ms(env), 9);
    tls_put_certificate(&b, &authority);
    ck_assert_int_eq(env_file_write_whole(env, "/trust", b.data, b.size),
                     ERR_OK);
    buffer_free(&b);
    jwks = jwks_new(config);
    ck_assert_msg(jwks_load(jwks, env, why, sizeof why) == ERR_OK, "%s", why);
    jwks_begin(jwks, env);
}

static void on_closed(void *arg)
{
    (void)arg;
    closed = true;
}

static void call_close(struct env *env, void *arg)
{
    (void)env, (void)arg;
    jwks_close(jwks, on_closed, NULL);
}

static bool is_closed(void *arg)
{
    (void)arg;
    return closed;
}

/* Whether a token signed with this key is accepted. */
static bool accepts(const struct jwt_key *k)
{
    struct jws_keys *keys = jws_slot_take(jwks_of(jwks, "SASL_PLAINTEXT"));
    struct buffer b = {0};
    bool right = false;
    jwt_put_token(&b, k, NULL, "{}");
    if (keys != NULL) {
        const char *text = (const char *)b.data;
        const char *dot = strrchr(text, '.');
        char signature[200];
        size_t n;
        ck_assert(base64url_read(dot + 1, strlen(dot + 1), signature,
                                 sizeof signature, &n));
        right = jws_check(keys, k->algorithm, k->id, text, (size_t)(dot - text),
                          signature, n) == JWS_RIGHT;
    }
    buffer_free(&b);
    jws_keys_free(keys);
    return right;
}

static void begin(void)
{
    n_asked = 0;
    closed = false;
    sim = sim_new(1);
    broker = sim_node_add(sim, "broker", 1);
    sim_http_server = serve;
    key = jwt_key_new("ES256", "one");
    publish(&key);
    config = broker_config_new();
    set("listeners", "SASL_PLAINTEXT://b:9094");
    set("sasl.enabled.mechanisms", "OAUTHBEARER");
    set("sasl.oauthbearer.jwks.endpoint.url", URL);
    set("sasl.oauthbearer.jwks.endpoint.refresh.ms", "60000");
    set("oauthbearer.sasl.jaas.config",
        "a.B required ssl.truststore.location=\"/trust\";");
    sim_node_start(broker, boot_broker, NULL);
}

static void finish(void)
{
    sim_node_call(broker, 0, call_close, NULL);
    ck_assert(sim_run_while_not(sim, is_closed, NULL, 5 * SIM_S));
    jwks_free(jwks);
    sim_free(sim);
    broker_config_free(config);
    tls_pair_free(&authority);
    jwt_key_free(&key);
}

TEST_CASE("jwks", .timeout = 60);

TEST(test_fetched)
{
    begin();
    sim_run_for(sim, 3 * SIM_S);
    ck_assert_int_eq(n_asked, 1);
    ck_assert(accepts(&key));
    /* A new key is accepted after the refresh interval. */
    struct jwt_key next = jwt_key_new("ES256", "two");
    publish(&next);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert(accepts(&key));
    sim_run_for(sim, 40 * SIM_S);
    ck_assert(!accepts(&key) && accepts(&next));
    /* A new key is also fetched when a token names it. */
    publish(&key);
    jws_slot_miss(jwks_of(jwks, "SASL_PLAINTEXT"));
    sim_run_for(sim, 15 * SIM_S);
    ck_assert(accepts(&key) && !accepts(&next));
    ck_assert_int_eq(n_asked, 3);
    jwt_key_free(&next);
    finish();
}

struct waiter {
    struct jws_wait wait;
    const struct jwt_key *key;
    uint64_t arrives_ms, ended_ms;
    bool accepted;
};

/* Runs logins as sasl.c does, until each has been accepted or rejected. */
static void run_logins(struct waiter *all, int n)
{
    struct jws_slot *slot = jwks_of(jwks, "SASL_PLAINTEXT");
    for (uint64_t now = 1; n > 0 && now < 60000; now += JWS_WAIT_POLL_MS) {
        for (struct waiter *w = all; w < all + n; w++) {
            if (w->ended_ms == 0 && now >= w->arrives_ms &&
                jws_wait_is_over(&w->wait, slot, now)) {
                jws_keys_free(jws_wait_take(&w->wait, slot));
                w->accepted = accepts(w->key);
                bool waits =
                    !w->accepted && jws_wait_missed(&w->wait, slot, now);
                w->ended_ms = waits ? 0 : now;
            }
        }
        sim_run_for(sim, JWS_WAIT_POLL_MS * SIM_MS);
    }
}

TEST(test_unknown_key__waits_for_one_fetch)
{
    struct jwt_key next = jwt_key_new("ES256", "two");
    struct jwt_key unknown = jwt_key_new("ES256", "three");
    struct waiter rotated[] = {{.key = &next},
                               {.key = &next, .arrives_ms = 500},
                               {.key = &unknown},
                               {.key = &unknown, .arrives_ms = 3000}};
    begin();
    sim_run_for(sim, 12 * SIM_S);
    publish(&next);
    run_logins(rotated, 4);
    for (int i = 0; i < 4; i++) {
        ck_assert(rotated[i].accepted == (i < 2) && rotated[i].ended_ms > 0);
        /* The last must wait for the pause between fetches. */
        ck_assert_uint_lt(rotated[i].ended_ms, i < 3 ? 1500 : 13000);
    }
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        struct waiter outage = {.key = &unknown};
        answer = failures[i];
        run_logins(&outage, 1);
        ck_assert(!outage.accepted && outage.ended_ms > 0);
        ck_assert_uint_le(outage.ended_ms, LIMIT_KEY_WAIT_MS + 100);
    }
    jwt_key_free(&next);
    jwt_key_free(&unknown);
    finish();
}

/* A failing provider's responses leave the keys unchanged. */
TEST(test_fetched__in_vain)
{
    begin();
    sim_run_for(sim, 3 * SIM_S);
    for (size_t i = 0; i < sizeof failures / sizeof *failures; i++) {
        answer = failures[i];
        int before = n_asked;
        sim_run_for(sim, 80 * SIM_S);
        ck_assert_int_gt(n_asked, before);
        ck_assert_int_le(n_asked, before + 9);
        ck_assert(accepts(&key));
    }
    finish(); /* possibly with a fetch in flight */
}

static void count_errors(void *n, enum log_level level, const char *component,
                         const char *line)
{
    (void)component, (void)line;
    *(int *)n += level == LOG_ERROR;
}

TEST(test_fetched__trouble_is_told_once, 0, 2)
{
    static int n;
    begin();
    log_set_sink(count_errors, &n);
    sim_run_for(sim, 3 * SIM_S);
    for (int k = 0; k < 2; k++) { /* two kinds of failure, in turn */
        answer = failures[_i == k];
        sim_run_for(sim, 120 * SIM_S);
        ck_assert_int_eq(n, k + 1);
    }
    finish();
}

/* ---- URLs ---------------------------------------------------------------- */
static const char *address(const char *url)
{
    static char out[LIMIT_ADDRESS + 100], host[LIMIT_ADDRESS];
    const char *path;
    if (!https_url_read(url, host, sizeof host, &path)) {
        return NULL;
    }
    snprintf(out, sizeof out, "%s %s", host, path);
    return out;
}

TEST(test_urls)
{
    ck_assert_str_eq(address("https://a.b"), "a.b:443 ");
    ck_assert_str_eq(address("https://a.b/c?d"), "a.b:443 /c?d");
    ck_assert_str_eq(address("https://a.b:1/c:2"), "a.b:1 /c:2");
    ck_assert_str_eq(address("https://[::1]/c"), "[::1]:443 /c");
    ck_assert_str_eq(address("https://[::1]:7/c"), "[::1]:7 /c");
    ck_assert_str_eq(address("http://a.b/c"), "a.b:80 /c");
    ck_assert_ptr_null(address("ftp://a.b/c"));
    ck_assert_ptr_null(address("https://"));
    ck_assert_ptr_null(address("https:///c"));
    ck_assert_ptr_null(address("https://:1/c"));
    ck_assert_ptr_null(address("https://me:secret@a/c"));
    ck_assert_ptr_null(address("https://a/c d"));
    ck_assert_ptr_null(address("https://a/c\r\nx: y"));
}
