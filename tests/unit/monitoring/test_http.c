/* The admin port's HTTP: heads of requests, and a server in the simulated
 * world, whose network cuts what is sent into pieces of any size. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "http/limits.h"
#include "monitoring/impl.h"
#include "monitoring/limits.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

/* ---- heads --------------------------------------------------------------- */
static struct http_request rq;

static size_t read_text(const char *text)
{
    return http_request_read(text, strlen(text), HTTP_PROBES, &rq);
}

TEST_CASE("http", .timeout = 60);

TEST(test_http_request__reads_what_clients_send)
{
    static const char curl[] =
        "GET /healthz?verbose&x=1 HTTP/1.1\r\nHost: a:9644\r\n"
        "User-Agent: curl/7.88.1\r\nAccept: */*\r\n\r\nGET /next";
    size_t n = read_text(curl);
    ck_assert_uint_eq(n, sizeof curl - 1 - strlen("GET /next"));
    ck_assert_int_eq(rq.status, HTTP_OK);
    ck_assert(rq.keep && !rq.head);
    ck_assert(http_text_is(rq.path, "/healthz"));
    ck_assert(http_request_has_parameter(&rq, "verbose"));
    ck_assert(http_request_has_parameter(&rq, "x"));
    ck_assert(!http_request_has_parameter(&rq, "verb"));
    for (size_t i = 0; i < n; i++) {
        ck_assert_uint_eq(http_request_read(curl, i, HTTP_PROBES, &rq), 0);
    }
    ck_assert_uint_ne(read_text("HEAD http://b:1/metrics HTTP/1.0\n\n"), 0);
    ck_assert(rq.head && !rq.keep && rq.status == HTTP_OK);
    ck_assert(http_text_is(rq.path, "/metrics"));
    ck_assert_uint_ne(
        read_text("GET / HTTP/1.0\r\nconnection: Keep-Alive\r\n\r\n"), 0);
    ck_assert(rq.keep);
    ck_assert_uint_ne(read_text("GET / HTTP/1.1\r\nConnection: close\r\n\r\n"),
                      0);
    ck_assert(!rq.keep);
}

TEST(test_http_request__refuses_what_it_cannot_serve)
{
    static const struct {
        const char *text;
        enum http_status status;
    } wrong[] = {
        {"GET * HTTP/1.1\r\n\r\n", HTTP_BAD_REQUEST},
        {"GET\r\n\r\n", HTTP_BAD_REQUEST},
        {"GET / \r\n\r\n", HTTP_BAD_REQUEST},
        {"GET metrics HTTP/1.1\r\n\r\n", HTTP_BAD_REQUEST},
        {"GET http://host HTTP/1.1\r\n\r\n", HTTP_BAD_REQUEST},
        {"GET / HTTP/2.0\r\n\r\n", HTTP_VERSION_NOT_SUPPORTED},
        {"POST /x HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc",
         HTTP_METHOD_NOT_ALLOWED},
        {"GET / HTTP/1.1\r\nContent-Length: 3\r\n\r\nabc", HTTP_BAD_REQUEST},
        {"GET / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n",
         HTTP_BAD_REQUEST},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_uint_ne(read_text(wrong[i].text), 0);
        ck_assert_int_eq(rq.status, wrong[i].status);
        ck_assert(!rq.keep);
    }
}

/* ---- a server ------------------------------------------------------------ */
static struct sim *sim;
static struct sim_node *server, *host;
static struct http_exchange *kept; /* the request for /later */
static int n_asked;

static void answer(struct http_exchange *exchange, size_t size, char c)
{
    struct buffer body = {0};
    memset(buffer_reserve(&body, size), c, size);
    buffer_added(&body, size);
    http_response(exchange, HTTP_OK, NULL, &body);
}

static void handle(void *arg, struct http_exchange *exchange,
                   const struct http_request *request)
{
    (void)arg;
    n_asked++;
    if (http_text_is(request->path, "/later")) {
        kept = exchange;
    } else if (http_text_is(request->path, "/much")) {
        answer(exchange, 3 << 20, 'm');
    } else {
        answer(exchange, 5, request->path.p[1]);
    }
}

static void boot_server(struct env *env, void *arg)
{
    struct http_server *s = admin_port_server_new(env, handle, NULL);
    (void)arg;
    ck_assert_int_eq(http_server_listen(s, "server:80"), ERR_OK);
}

struct client {
    struct env_stream *stream;
    struct env_write write;
    const char *text;
    char in[4 << 20];
    size_t n_in;
    bool closed, deaf;
};
#define CLIENTS (LIMIT_HTTP_CONNECTIONS + 1)
static struct client *clients;

static void on_connected(struct env_stream *stream, enum err status)
{
    (void)stream;
    (void)status;
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct client *c = env_stream_arg(stream);
    return (struct iovec){c->in + c->n_in,
                          c->deaf ? 0 : sizeof c->in - 1 - c->n_in};
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct client *c = env_stream_arg(stream);
    c->n_in += size;
    c->in[c->n_in] = '\0';
    if (status != ERR_OK) {
        c->closed = true;
    }
}

static void on_closed(struct env_stream *stream)
{
    ((struct client *)env_stream_arg(stream))->closed = true;
}

static void on_written(struct env_write *write, enum err status)
{
    (void)write;
    (void)status;
}

static const struct env_stream_ops client_ops = {.connected = on_connected,
                                                 .alloc = on_alloc,
                                                 .read = on_read,
                                                 .closed = on_closed};

static void send_text(struct env *env, void *arg)
{
    struct client *c = arg;
    if (c->stream == NULL) {
        c->stream = env_stream_connect(env, "server:80", &client_ops, c);
    }
    union {
        const char *in;
        void *out;
    } text = {.in = c->text};
    struct iovec iov = {text.out, strlen(c->text)};
    c->write = (struct env_write){.cb = on_written, .arg = c};
    env_stream_write(c->stream, &c->write, &iov, 1);
}

static struct client *send_message(int i, const char *text)
{
    clients[i].text = text;
    sim_node_call(host, 0, send_text, &clients[i]);
    sim_run_for(sim, 200 * SIM_MS);
    return &clients[i];
}

static void begin(uint64_t seed)
{
    sim = sim_new(seed);
    server = sim_node_add(sim, "server", 1);
    host = sim_node_add(sim, "host", 1);
    clients = calloc(CLIENTS, sizeof *clients);
    kept = NULL;
    n_asked = 0;
    sim_node_start(server, boot_server, NULL);
    sim_node_start(host, NULL, NULL);
    sim_run_for(sim, SIM_MS);
}

static void end(void)
{
    sim_free(sim);
    free(clients);
}

/* The body of the first response. */
static const char *body_of(const struct client *c)
{
    const char *at = strstr(c->in, "\r\n\r\n");
    ck_assert_ptr_nonnull(at);
    return at + 4;
}

TEST(test_http_server__answers_one_after_the_other, 1, 21)
{
    begin((uint64_t)_i);
    struct client *c =
        send_message(0,
                     "GET /a HTTP/1.1\r\n\r\nHEAD /b HTTP/1.1\r\n\r\n"
                     "GET /later HTTP/1.1\r\n\r\nGET /c HTTP/1.1\r\n"
                     "Connection: close\r\n\r\nGET /no HTTP/1.1\r\n\r\n");
    ck_assert_int_eq(n_asked, 3);
    ck_assert_int_eq(strncmp(c->in, "HTTP/1.1 200 OK\r\n", 17), 0);
    ck_assert_ptr_nonnull(strstr(c->in, "Content-Length: 5\r\n"));
    ck_assert_int_eq(strncmp(body_of(c), "aaaaaHTTP/1.1 200", 17), 0);
    ck_assert_ptr_null(strstr(c->in, "bbbbb"));
    answer(kept, 4, 'l');
    sim_run_for(sim, 200 * SIM_MS);
    ck_assert_ptr_nonnull(strstr(c->in, "\r\n\r\nllllHTTP/1.1"));
    ck_assert_ptr_nonnull(strstr(c->in, "Connection: close\r\n\r\nccccc"));
    ck_assert(c->closed);
    ck_assert_int_eq(n_asked, 4);
    end();
}

TEST(test_http_server__refuses_a_head_without_end, 1, 5)
{
    begin((uint64_t)_i);
    static char text[LIMIT_HTTP_HEAD + 1000];
    memset(text, 'x', sizeof text - 1);
    memcpy(text, "GET /", 5);
    struct client *c = send_message(0, text);
    ck_assert_int_eq(n_asked, 0);
    ck_assert_int_eq(strncmp(c->in, "HTTP/1.1 431 ", 13), 0);
    ck_assert(!c->closed);
    sim_run_for(sim, 3000 * SIM_MS);
    ck_assert(c->closed);
    end();
}

TEST(test_http_server__closes_who_does_not_go_on, 1, 5)
{
    begin((uint64_t)_i);
    struct client *half = send_message(0, "GET /a HTTP/1.1\r\n");
    struct client *idle = send_message(1, "GET /a HTTP/1.1\r\n\r\n");
    struct client *gone = send_message(2, "GET /later HTTP/1.1\r\n\r\n");
    clients[3].deaf = true;
    struct client *deaf = send_message(3, "GET /much HTTP/1.1\r\n\r\n");
    sim_run_for(sim, (LIMIT_HTTP_SLOW_MS - 2000) * SIM_MS);
    ck_assert(!half->closed && !idle->closed && !gone->closed);
    ck_assert_int_eq(sim_net_connections(sim, host, server), 4);
    sim_run_for(sim, 4000 * SIM_MS);
    ck_assert(half->closed && !idle->closed && !gone->closed);
    ck_assert_uint_eq(deaf->n_in, 0);
    ck_assert_int_eq(sim_net_connections(sim, host, server), 2);
    sim_run_for(sim, LIMIT_HTTP_IDLE_MS * SIM_MS);
    ck_assert(idle->closed && !gone->closed);
    sim_net_reset(sim, host, server);
    sim_run_for(sim, 1000 * SIM_MS);
    answer(kept, 4, 'l'); /* the client has already disconnected */
    sim_run_for(sim, 1000 * SIM_MS);
    end();
}

TEST(test_http_server__gives_the_place_of_the_idle_to_the_next, 1, 3)
{
    begin((uint64_t)_i);
    for (int i = 0; i < CLIENTS - 1; i++) {
        send_message(
            i, i == 3 ? "GET /a HTTP/1.1\r\n\r\n" : "GET /later HTTP/1.1\r\n");
    }
    ck_assert(!clients[3].closed);
    struct client *last = send_message(CLIENTS - 1, "GET /b HTTP/1.1\r\n\r\n");
    ck_assert_str_eq(body_of(last), "bbbbb");
    ck_assert(clients[3].closed && !clients[0].closed);
    end();
}
