/* Fetching JWK sets over simulated HTTPS from a provider that is down, slow or
 * an impostor, and parsing HTTP responses. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/digest.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "auth/oauth/http_response.h"
#include "auth/oauth/https_get.h"
#include "auth/oauth/jwks.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/tls_keys.h"

#define URL "https://provider:8443/realms/a/keys?x=1"

static struct sim *sim;
static struct sim_node *provider, *broker;
static struct tls_pair authority, own;
static struct tls_context *context;
static struct env_tls *all;
static struct jwt_key key;

/* ---- a provider ---------------------------------------------------------- */
static char request[1000];
static char answer[4000]; /* "": no response */
static int n_asked;

struct visit {
    struct env_write write;
    size_t size;
};

static struct iovec visit_alloc(struct env_stream *stream)
{
    struct visit *v = env_stream_arg(stream);
    return (struct iovec){request + v->size, sizeof request - 1 - v->size};
}

static void written(struct env_write *write, enum err status)
{
    (void)status;
    env_stream_close(write->arg);
}

static void visit_read(struct env_stream *stream, size_t size, enum err status)
{
    struct visit *v = env_stream_arg(stream);
    if (status != ERR_OK) {
        env_stream_close(stream);
        return;
    }
    v->size += size;
    request[v->size] = '\0';
    if (strstr(request, "\r\n\r\n") != NULL) {
        n_asked++;
        const struct iovec iov = {answer, strlen(answer)};
        v->write = (struct env_write){.cb = written, .arg = stream};
        if (answer[0] != '\0') {
            env_stream_write(stream, &v->write, &iov, 1);
        }
    }
}

static void visit_closed(struct env_stream *stream)
{
    mem_free(env_stream_arg(stream));
}

static const struct env_stream_ops visit_ops = {
    .alloc = visit_alloc, .read = visit_read, .closed = visit_closed};

static void on_shaken(void *arg, struct env_stream *stream, const char *why)
{
    (void)arg, (void)why;
    if (stream != NULL) {
        env_stream_start(stream, &visit_ops, mem_zalloc(sizeof(struct visit)));
    }
}

static void on_accepted(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_tls_accept(all, stream, context, on_shaken, NULL);
}

static void boot_provider(struct env *env, void *arg)
{
    struct env_listener *listener;
    (void)arg;
    all = env_tls_new(env);
    ck_assert_int_eq(
        env_listen(env, "0.0.0.0:8443", on_accepted, NULL, &listener), ERR_OK);
}

static void publish(const struct jwt_key *k)
{
    struct buffer b = {0};
    jwt_put_keys(&b, k, 1);
    size_t half = b.size / 2;
    snprintf(answer, sizeof answer,
             "HTTP/1.1 200 OK\r\ntransfer-encoding: Chunked\r\n\r\n"
             "%zx;x=y\r\n%.*s\r\n%zX\r\n%s\r\n0\r\n\r\n",
             half, (int)half, (const char *)b.data, b.size - half,
             (const char *)b.data + half);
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

static void begin(const char *host)
{
    char why[300];
    struct buffer b = {0};
    n_asked = 0;
    closed = false;
    sim = sim_new(1);
    provider = sim_node_add(sim, "provider", 1);
    broker = sim_node_add(sim, "broker", 1);
    sim_node_start(provider, boot_provider, NULL);
    sim_run_for(sim, SIM_MS);
    int64_t now = env_wall_ms(sim_env(provider, 0));
    authority = tls_pair_new("authority", NULL, now, 9);
    own = tls_pair_used("provider", host, NULL, &authority, now, 9);
    tls_put_certificate(&b, &own);
    tls_put_key(&b, &own, NULL);
    const struct tls_options o = {
        .chain = {.name = "own", .data = b.data, .size = b.size},
        .v1_2 = true,
        .v1_3 = true,
        .ciphers = ""};
    ck_assert_int_eq(tls_context_new(&o, &context, why, sizeof why), ERR_OK);
    buffer_free(&b);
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

static void call_leave(struct env *env, void *arg)
{
    (void)env, (void)arg;
    env_tls_close(all, on_closed, NULL);
}

static void finish(void)
{
    sim_node_call(broker, 0, call_close, NULL);
    ck_assert(sim_run_while_not(sim, is_closed, NULL, 5 * SIM_S));
    jwks_free(jwks);
    closed = false;
    sim_node_call(provider, 0, call_leave, NULL);
    ck_assert(sim_run_while_not(sim, is_closed, NULL, 20 * SIM_S));
    env_tls_free(all);
    sim_free(sim);
    tls_context_free(context);
    broker_config_free(config);
    tls_pair_free(&authority);
    tls_pair_free(&own);
    jwt_key_free(&key);
}

START_TEST(test_fetched)
{
    begin("DNS:provider");
    sim_run_for(sim, 3 * SIM_S);
    ck_assert_int_eq(n_asked, 1);
    ck_assert_ptr_eq(strstr(request,
                            "GET /realms/a/keys?x=1 HTTP/1.1\r\n"
                            "Host: provider:8443\r\n"),
                     request);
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
END_TEST

/* A failing provider's responses leave the keys unchanged. */
START_TEST(test_fetched__in_vain)
{
    static const char *const answers[] = {
        "HTTP/1.1 503 No\r\n\r\n",
        "HTTP/1.1 302 X\r\nLocation: https://a/\r\n\r\n",
        "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}", "nonsense\r\n", ""};
    begin("DNS:provider");
    sim_run_for(sim, 3 * SIM_S);
    for (size_t i = 0; i < sizeof answers / sizeof *answers; i++) {
        snprintf(answer, sizeof answer, "%s", answers[i]);
        int before = n_asked;
        sim_run_for(sim, 80 * SIM_S);
        ck_assert_int_gt(n_asked, before);
        ck_assert_int_le(n_asked, before + 9);
        ck_assert(accepts(&key));
    }
    finish(); /* possibly with a fetch in flight */
}
END_TEST

static void count_errors(void *n, enum log_level level, const char *component,
                         const char *line)
{
    (void)component, (void)line;
    *(int *)n += level == LOG_ERROR;
}

START_TEST(test_fetched__trouble_is_told_once)
{
    static int n;
    begin("DNS:provider");
    log_set_sink(count_errors, &n);
    sim_run_for(sim, 3 * SIM_S);
    for (int k = 0; k < 2; k++) { /* two kinds of failure, in turn */
        snprintf(answer, sizeof answer, "%s",
                 _i == k ? "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n{}"
                         : "HTTP/1.1 503 No\r\n\r\n");
        sim_run_for(sim, 120 * SIM_S);
        ck_assert_int_eq(n, k + 1);
    }
    finish();
}
END_TEST

START_TEST(test_fetched__from_somebody_else)
{
    begin("DNS:other");
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_eq(n_asked, 0);
    ck_assert(!accepts(&key));
    finish();
}
END_TEST

/* ---- responses and URLs -------------------------------------------------- */
static const char *body(const char *text, bool ended)
{
    static char out[100];
    struct http_response a;
    size_t size = strlen(text);
    char *exact = mem_alloc(size + 1);
    memcpy(exact, text, size);
    enum http_progress p = http_response_read(exact, size, ended, &a);
    mem_free(exact);
    if (p != HTTP_WHOLE) {
        return p == HTTP_MORE ? "more" : "wrong";
    }
    snprintf(out, sizeof out, "%d %.*s", a.status, (int)a.body.size,
             a.body.size == 0 ? "" : (const char *)a.body.data);
    buffer_free(&a.body);
    return out;
}

#define OK "HTTP/1.1 200 OK\r\n"

START_TEST(test_answers)
{
    static const struct {
        const char *text;
        const char *open, *ended;
    } cases[] = {
        {"", "more", "wrong"},
        {"HTTP/1.1 200", "more", "wrong"},
        {OK, "more", "wrong"},
        {OK "\r\n", "more", "200 "},
        {OK "\r\nabc", "more", "200 abc"},
        {"HTTP/1.0 200 OK\n\nabc", "more", "200 abc"},
        {OK "content-length:  3 \r\n\r\nabc", "200 abc", "200 abc"},
        {OK "Content-Length: 3\r\n\r\nab", "more", "wrong"},
        {OK "Content-Length: 3\r\n\r\nabcd", "200 abc", "200 abc"},
        {OK "Content-Length: x\r\n\r\nabcd", "wrong", "wrong"},
        {OK "Content-Length: 3x\r\n\r\nabcd", "wrong", "wrong"},
        {OK "Content-Length: 99999999999999999999\r\n\r\n", "wrong", "wrong"},
        {OK "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1 ;x\r\nc\r\n0\r\n",
         "200 abc", "200 abc"},
        {OK "Transfer-Encoding: chunked\r\n\r\n2\r\nab\r\n", "more", "wrong"},
        {OK "Transfer-Encoding: chunked\r\n\r\n2\r\nabc\r\n0\r\n", "wrong",
         "wrong"},
        {OK "Transfer-Encoding: chunked\r\n\r\n\r\n", "wrong", "wrong"},
        {OK "Transfer-Encoding: gzip\r\n\r\nabc", "wrong", "wrong"},
        {"HTTP/1.1 100 Continue\r\n\r\n" OK "Content-Length: 1\r\n\r\na",
         "200 a", "200 a"},
        {"HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", "404 ", "404 "},
        {"HTTP/2 200\r\n\r\n", "wrong", "wrong"},
        {"SSH-2.0-OpenSSH_9.2\r\n", "wrong", "wrong"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_str_eq(body(cases[i].text, false), cases[i].open);
        ck_assert_str_eq(body(cases[i].text, true), cases[i].ended);
    }
}
END_TEST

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

START_TEST(test_urls)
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
END_TEST

int main(void)
{
    Suite *s = suite_create("jwks");
    TCase *t = tcase_create("jwks");
    tcase_set_timeout(t, 60);
    tcase_add_test(t, test_fetched);
    tcase_add_test(t, test_fetched__in_vain);
    tcase_add_loop_test(t, test_fetched__trouble_is_told_once, 0, 2);
    tcase_add_test(t, test_fetched__from_somebody_else);
    tcase_add_test(t, test_answers);
    tcase_add_test(t, test_urls);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
