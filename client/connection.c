/* One socket to a broker: frames, the deadline of the request in flight,
 * and the memory of responses. */
#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "client/client_impl.h"
#include "schema/apis.h"
#include "schema/header.h"

/* ---- memory -------------------------------------------------------------- */
static void frame_allocate(struct kafka_connection *c)
{
    c->client->pool->frame_bytes += c->frame_size;
    c->frame = mem_alloc(c->frame_size);
}

static bool frame_fits(const struct kafka_connection *c)
{
    return c->client->pool->frame_bytes + c->frame_size <= LIMIT_CLIENT_MEMORY;
}

static void resume_starved(struct kafka_pool *pool)
{
    while (pool->starved != NULL && frame_fits(pool->starved)) {
        struct kafka_connection *c = pool->starved;
        DL_DELETE(pool->starved, c);
        frame_allocate(c);
        env_timer_start(&c->deadline, c->client->settings->request_timeout_ms);
        env_stream_resume(c->stream);
    }
}

static void frame_free(struct kafka_pool *pool, uint8_t *frame, size_t size)
{
    if (frame != NULL) {
        mem_free(frame);
        pool->frame_bytes -= size;
        resume_starved(pool);
    }
}

static bool is_starved(const struct kafka_connection *c)
{
    return c->frame_size > 0 && c->frame == NULL;
}

void kafka_call_release(struct kafka_call *call)
{
    frame_free(call->pool, call->frame, call->response_size);
    arena_free(&call->arena);
    call->frame = NULL;
    call->response = NULL;
    call->response_size = 0;
}

/* ---- closing ------------------------------------------------------------- */
void kafka_connection_unref(struct kafka_connection *c)
{
    if (--c->references == 0) {
        struct kafka_client *client = c->client;
        frame_free(client->pool, c->frame, c->frame_size);
        kafka_login_free(&c->login);
        mem_free(c->versions);
        mem_free(c);
        kafka_client_unref(client);
    }
}

void kafka_connection_close(struct kafka_connection *c)
{
    if (is_starved(c)) {
        DL_DELETE(c->client->pool->starved, c);
        resume_starved(c->client->pool);
    }
    c->broker = NULL;
    c->call = NULL;
    env_timer_stop(&c->deadline);
    kafka_login_stop(&c->login);
    env_stream_close(c->stream);
}

void kafka_connection_fail(struct kafka_connection *c, enum err status,
                           const char *format, ...)
{
    char why[LIMIT_FAILURE_REASON];
    int n = snprintf(why, sizeof why, "%s%.100s ",
                     c->client->settings->for_command ? "" : "Source broker ",
                     c->address);
    va_list args;
    va_start(args, format);
    vsnprintf(why + n, sizeof why - (size_t)n, format, args);
    va_end(args);
    kafka_broker_failed(c->broker, status, why);
}

static void on_closed(struct env_stream *stream)
{
    kafka_connection_unref(env_stream_arg(stream));
}

static const char *api_name(const struct kafka_connection *c)
{
    return codec_api_find(c->call->api)->name;
}

static void on_deadline(struct env_timer *timer)
{
    struct kafka_connection *c = timer->arg;
    if (c->call == NULL) {
        kafka_connection_fail(c, ERR_TIMEOUT,
                              "cannot be reached: the connection timed out.");
    } else if (is_starved(c)) {
        kafka_connection_fail(c, ERR_TIMEOUT,
                              "responded, but earlier responses still fill "
                              "this broker's memory for links.");
    } else {
        kafka_connection_fail(
            c, ERR_TIMEOUT,
            "did not respond to a %s request within request.timeout.ms.",
            api_name(c));
    }
}

/* Fails the connection and returns true if a TLS error ended the stream. */
static bool fail_by_tls(struct kafka_connection *c)
{
    char why[200] = "";
    if (c->client->settings->uses_tls && !c->ready) {
        env_tls_why(c->stream, why, sizeof why);
    }
    if (why[0] != '\0' && c->client->settings->for_command) {
        /* Remove the advice at the end of the TLS error message, because that
         * advice applies only to brokers. */
        char *advice = strstr(why, "): add its CA");
        bool ours = strstr(why, "certificate of this broker") != NULL;
        if (advice != NULL) {
            advice[1] = '\0';
        }
        kafka_connection_fail(
            c, strstr(why, "certificate") != NULL ? ERR_REFUSED : ERR_CLOSED,
            "failed the TLS handshake: %s.",
            ours ? "it rejected the client's certificate" : why);
    } else if (why[0] != '\0') {
        kafka_connection_fail(
            c, ERR_REFUSED,
            "failed the TLS handshake: %s. A link's certificates and "
            "truststore are in its own ssl.* properties.",
            why);
    }
    return why[0] != '\0';
}

/* ---- responses ----------------------------------------------------------- */
static enum err decode(const struct kafka_connection *c,
                       struct kafka_call *call)
{
    const struct codec_api *api = codec_api_find(call->api);
    struct arena arena;
    struct wire_reader reader;
    struct response_header header;
    /* For a command, copy the frame into the arena, which the command keeps
     * after releasing the call. */
    bool command = c->client->settings->for_command;
    arena_init(&arena, command ? LIMIT_COMMAND_DECODED : LIMIT_CLIENT_DECODED);
    wire_reader_init(
        &reader,
        command ? arena_copy(&arena, c->frame, c->frame_size) : c->frame,
        c->frame_size);
    response_header_decode(&reader, codec_response_header(api, call->version),
                           &arena, &header);
    if (header.correlation_id != c->correlation) {
        wire_fail(&reader, ERR_INVALID);
    }
    void *response = arena_zalloc(&arena, api->response->body->size);
    codec_decode(api->response, &reader, call->version, &arena, response);
    if (reader.err == ERR_OK) {
        call->response = response;
        arena_move(&call->arena, &arena);
    }
    arena_free(&arena);
    return reader.err;
}

static void frame_complete(struct kafka_connection *c)
{
    struct kafka_call *call = c->call;
    enum err e = decode(c, call);
    if (e != ERR_OK) {
        kafka_connection_fail(c, e, "sent an unusable %s response: %s.",
                              api_name(c), err_text(e));
        return;
    }
    call->frame = c->frame;
    call->response_size = c->frame_size;
    call->pool = c->client->pool;
    c->call = NULL;
    c->frame = NULL;
    c->frame_size = c->received = 0;
    c->used_ms = env_now_ms(call->pool->env);
    env_timer_stop(&c->deadline);
    if (c->ready) {
        kafka_broker_responded(c->broker);
    } else {
        call->cb(call); /* the next step of the login */
    }
}

static void prefix_complete(struct kafka_connection *c)
{
    struct kafka_pool *pool = c->client->pool;
    struct wire_reader reader;
    wire_reader_init(&reader, c->prefix, sizeof c->prefix);
    size_t size = (uint32_t)wire_read_i32(&reader);
    if (size == 0 || (!c->ready && size > LIMIT_CLIENT_LOGIN_RESPONSE)) {
        kafka_connection_fail(
            c, ERR_INVALID,
            "did not respond in the Kafka protocol. Check "
            "the port, and whether it requires TLS (security.protocol).");
        return;
    }
    size_t limit = c->client->settings->for_command ? LIMIT_COMMAND_RESPONSE
                                                    : LIMIT_CLIENT_RESPONSE;
    if (size > limit) {
        kafka_connection_fail(
            c, ERR_TOO_LARGE,
            "sent a %s response of %zu bytes; the limit is %zu.", api_name(c),
            size, limit);
        return;
    }
    c->frame_size = size;
    c->received = 0;
    if ((size <= LIMIT_CLIENT_LOGIN_RESPONSE && c->call->api != API_FETCH) ||
        (pool->starved == NULL && frame_fits(c))) {
        frame_allocate(c);
    } else {
        DL_APPEND(pool->starved, c);
    }
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct kafka_connection *c = env_stream_arg(stream);
    if (c->broker == NULL || is_starved(c)) {
        return (struct iovec){NULL, 0};
    }
    if (c->frame == NULL) {
        return (struct iovec){c->prefix + c->received,
                              sizeof c->prefix - c->received};
    }
    return (struct iovec){c->frame + c->received, c->frame_size - c->received};
}

static void stream_ended(struct kafka_connection *c)
{
    /* An early close suggests wrong security settings: a listener that requires
     * SASL closes at the first request after ApiVersions. */
    bool early = !c->ready || c->correlation <= 2;
    if (!fail_by_tls(c)) {
        kafka_connection_fail(
            c, ERR_CLOSED, "closed the connection.%s",
            early ? " If this persists, check whether the listener requires "
                    "TLS or SASL (security.protocol), the credentials, the "
                    "broker's connection limits, and a container's port "
                    "mapping."
                  : "");
    }
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct kafka_connection *c = env_stream_arg(stream);
    if (c->broker == NULL) {
        return;
    }
    c->received += size;
    if (status != ERR_OK) {
        stream_ended(c);
    } else if (c->call == NULL || c->n_writes > LIMIT_CLIENT_WRITES) {
        kafka_connection_fail(c, ERR_INVALID,
                              "sent data that was not requested.");
    } else if (c->frame == NULL && c->received == sizeof c->prefix) {
        prefix_complete(c);
    } else if (c->frame != NULL && c->received == c->frame_size) {
        frame_complete(c);
    }
}

/* ---- requests ------------------------------------------------------------ */
struct outgoing {
    struct env_write write;
    struct kafka_connection *connection;
    uint8_t bytes[];
};

static void on_written(struct env_write *write, enum err status)
{
    struct outgoing *out = write->arg;
    (void)status; /* on_read reports a broken connection */
    out->connection->n_writes--;
    mem_free(out);
}

/* Returns -1 if the two sides have no version in common. */
static int choose_version(const struct kafka_connection *c,
                          const struct codec_api *api,
                          const struct kafka_call *call)
{
    if (c->versions == NULL) {
        /* This is the ApiVersions request; every broker accepts version 0. */
        return 0;
    }
    if (api->offer_min < 0) {
        /* Version 0 of ApiVersions does not list Flotilla's own APIs, so the
         * caller chooses the version. */
        return (uint8_t)call->min_version;
    }
    int version = call->pinned ? call->min_version : api->offer_max;
    if (call->max_version > 0 && call->max_version < version) {
        version = (uint8_t)call->max_version;
    }
    for (; version >= api->serve_min && version >= call->min_version;
         version--) {
        if (codec_in(c->versions[api - codec_apis], version)) {
            return version;
        }
    }
    return -1;
}

static void write_request(struct kafka_connection *c,
                          const struct codec_api *api,
                          const struct kafka_call *call)
{
    const struct kafka_settings *s = c->client->settings;
    bool has_own_id = call->api == API_FETCH && s->fetch_client_id != NULL;
    struct request_header header = {
        .request_api_key = call->api,
        .request_api_version = (int16_t)call->version,
        .correlation_id = c->correlation,
        .client_id =
            wire_str_of(has_own_id ? s->fetch_client_id : s->client_id),
    };
    struct wire_writer writer;
    wire_writer_init(&writer, 0);
    wire_write_i32(&writer, 0);
    request_header_encode(&writer, &header,
                          codec_request_header(api, call->version));
    codec_encode(api->request, &writer, call->request, call->version);
    wire_patch_i32(&writer, 0, (int32_t)writer.size - 4);

    struct outgoing *out = mem_alloc(sizeof *out + writer.size);
    struct iovec iov = {out->bytes, writer.size};
    out->write = (struct env_write){.cb = on_written, .arg = out};
    out->connection = c;
    wire_writer_copy(&writer, out->bytes);
    wire_writer_free(&writer);
    c->n_writes++;
    env_stream_write(c->stream, &out->write, &iov, 1);
}

bool kafka_connection_send(struct kafka_connection *c, struct kafka_call *call)
{
    const struct codec_api *api = codec_api_find(call->api);
    ASSERT(api != NULL && c->call == NULL);
    call->version = choose_version(c, api, call);
    if (call->version < 0) {
        return false;
    }
    c->call = call;
    call->connection = c->id;
    call->sent = true;
    c->correlation = c->correlation % INT32_MAX + 1;
    c->login.fresh = false;
    write_request(c, api, call);
    env_timer_start(
        &c->deadline,
        (uint64_t)c->client->settings->request_timeout_ms + call->wait_ms);
    return true;
}

/* ---- connecting ---------------------------------------------------------- */
static void on_connected(struct env_stream *stream, enum err status)
{
    struct kafka_connection *c = env_stream_arg(stream);
    if (c->broker == NULL) {
        return;
    }
    if (status == ERR_OK) {
        kafka_login_begin(c);
    } else if (status == ERR_CLOSED) {
        stream_ended(c);
    } else if (!fail_by_tls(c)) {
        kafka_connection_fail(
            c, ERR_UNREACHABLE, "cannot be reached: %s.",
            status == ERR_NOT_FOUND ? "the host name cannot be resolved"
            : status != ERR_REFUSED ? err_text(status)
            : c->client->settings->for_command ? "Connection refused"
                                               : "connection refused");
    }
}

struct kafka_connection *kafka_connection_open(struct kafka_broker *broker)
{
    static const struct env_stream_ops ops = {.connected = on_connected,
                                              .alloc = on_alloc,
                                              .read = on_read,
                                              .closed = on_closed};
    struct kafka_client *client = broker->client;
    struct kafka_pool *pool = client->pool;
    struct kafka_connection *c = mem_zalloc(sizeof *c);
    c->client = client;
    c->broker = broker;
    c->id = ++pool->n_opened;
    c->references = 1;
    client->references++;
    memcpy(c->address, broker->address, sizeof c->address);
    env_timer_init(pool->env, &c->deadline, on_deadline, c);
    env_timer_start(&c->deadline, client->settings->connect_timeout_ms);
    const char *address = kafka_address_dialed(c->address);
    c->stream =
        client->settings->uses_tls
            ? env_tls_connect(pool->tls, address, client->tls.context, &ops, c)
            : env_stream_connect(pool->env, address, &ops, c);
    return c;
}
