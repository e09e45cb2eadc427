/* Prepares a connection: ApiVersions, then SASL, which is repeated before the
 * session expires (KIP-368). The broker's error messages are not quoted for
 * links, because they may repeat the credentials. */
#include <stdio.h>
#include <stdlib.h>

#include "base/env/env_thread.h"
#include "base/kafka_error.h"
#include "client/client_impl.h"
#include "config/listeners.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"
#include "schema/select_broker.h"

#define KERBEROS_TURN_MS 10

typedef void (*login_step)(struct kafka_call *call);

static void send_step(struct kafka_connection *c, int16_t api,
                      const void *request, login_step next)
{
    struct kafka_call *call = &c->login.call;
    kafka_call_release(call);
    *call =
        (struct kafka_call){.api = api,
                            .min_version = api == API_SASL_HANDSHAKE ? 1 : 0,
                            .request = request,
                            .cb = next,
                            .arg = c};
    c->login.sent_ms = env_now_ms(c->client->pool->env);
    if (!kafka_connection_send(c, call)) {
        kafka_connection_fail(
            c, ERR_UNSUPPORTED,
            "does not support SASL. Check security.protocol.");
    }
    call->request = NULL;
}

static void send_message(struct kafka_connection *c, login_step next)
{
    struct buffer *message = &c->login.message;
    struct sasl_authenticate_request request = {
        {message->data, (int32_t)message->size}};
    send_step(c, API_SASL_AUTHENTICATE, &request, next);
    buffer_clear(message);
}

void kafka_login_free(struct kafka_login *login)
{
    kafka_call_release(&login->call);
    scram_client_free(&login->scram);
    buffer_free(&login->message);
    gss_talk_free(login->kerberos.exchange.talk);
    gss_free(login->kerberos.credentials);
    memset(&login->kerberos, 0, sizeof login->kerberos);
}

void kafka_login_stop(struct kafka_login *login)
{
    if (login->awaits_token) {
        https_get_stop(&login->token.http);
    }
}

static void on_selected(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    int16_t error =
        ((const struct select_broker_response *)call->response)->error_code;
    kafka_call_release(call);
    /* Ignore a SelectBroker error if the address has no "ID@" prefix. The error
     * then means that a real broker, whose id equals the gateway's, was
     * mistaken for a gateway. */
    if (error == KAFKA_NONE || kafka_address_dialed(c->address) == c->address) {
        c->ready = true;
        kafka_broker_ready(c->broker);
    } else {
        kafka_connection_fail(c, ERR_UNREACHABLE, "cannot be reached: %s.",
                              error == KAFKA_BROKER_NOT_AVAILABLE
                                  ? "the gateway cannot reach this broker"
                                  : "this is not a gateway listener");
    }
}

void kafka_login_select(struct kafka_connection *c)
{
    bool named = kafka_address_dialed(c->address) != c->address;
    struct select_broker_request request = {
        .broker_id = named ? (int32_t)strtol(c->address, NULL, 10) : -1};
    c->ready = false;
    c->selected = true;
    send_step(c, API_SELECT_BROKER, &request, on_selected);
}

static void finish(struct kafka_connection *c, int64_t lifetime_ms)
{
    struct kafka_login *login = &c->login;
    kafka_login_free(login);
    login->renew_ms =
        lifetime_ms > 0
            ? login->sent_ms + (uint64_t)(lifetime_ms - lifetime_ms / 5)
            : 0;
    if (!c->selected && kafka_address_dialed(c->address) != c->address) {
        kafka_login_select(c);
        return;
    }
    login->fresh = true;
    c->ready = true;
    kafka_broker_ready(c->broker);
}

bool kafka_login_is_due(const struct kafka_connection *c)
{
    return c->login.renew_ms != 0 && !c->login.fresh &&
           env_now_ms(c->client->pool->env) >= c->login.renew_ms;
}

/* Fails the connection if the step was rejected. */
static bool was_accepted(struct kafka_connection *c)
{
    const struct kafka_settings *s = c->client->settings;
    const struct sasl_authenticate_response *r = c->login.call.response;
    if (r->error_code == KAFKA_NONE) {
        return true;
    }
    struct wire_str advice =
        s->for_command
            ? r->error_message
            : wire_str_of(s->mechanism < KAFKA_OAUTHBEARER
                              ? "Check the link's user name and password."
                              : "The source's log has the reason.");
    /* The message is then only the status of RFC 7628, in JSON. */
    if (s->mechanism == KAFKA_OAUTHBEARER && advice.n > 0 &&
        advice.p[0] == '{') {
        advice = WIRE_STR(
            "The broker rejected the token, and the broker's log has the "
            "reason");
    }
    c->client->token_until_ms = 0;
    kafka_connection_fail(
        c, ERR_REFUSED, "rejected the %s login (%s). %.*s",
        kafka_mechanism_name(s->mechanism), kafka_error_name(r->error_code),
        advice.n > 0 ? advice.n : 0, advice.n > 0 ? advice.p : "");
    return false;
}

static void on_outcome(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    const struct sasl_authenticate_response *r = call->response;
    if (!was_accepted(c)) {
        return;
    }
    enum kafka_mechanism m = c->client->settings->mechanism;
    if ((m == KAFKA_SCRAM_SHA_256 || m == KAFKA_SCRAM_SHA_512) &&
        !scram_client_end(&c->login.scram, (const char *)r->auth_bytes.p,
                          (size_t)r->auth_bytes.n)) {
        kafka_connection_fail(c, ERR_REFUSED,
                              "sent a wrong SCRAM signature, so it does not "
                              "know the password. Check the address.");
        return;
    }
    finish(c, r->session_lifetime_ms);
}

/* Computes the SCRAM proof on a worker, because hashing the password takes
 * milliseconds. */
static void proof_run(struct env_work *work)
{
    struct kafka_login *login = &((struct kafka_connection *)work->arg)->login;
    const struct sasl_authenticate_response *r = login->call.response;
    login->challenge_valid =
        r->auth_bytes.n > 0 &&
        scram_client_final(&login->scram, (const char *)r->auth_bytes.p,
                           (size_t)r->auth_bytes.n, &login->message);
}

static void proof_done(struct env_work *work)
{
    struct kafka_connection *c = work->arg;
    if (c->broker != NULL && c->login.challenge_valid) {
        send_message(c, on_outcome);
    } else if (c->broker != NULL) {
        kafka_connection_fail(c, ERR_REFUSED,
                              "sent an invalid SCRAM challenge.");
    }
    kafka_connection_unref(c);
}

static void on_challenge(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    if (was_accepted(c)) {
        c->references++;
        c->login.work =
            (struct env_work){.run = proof_run, .done = proof_done, .arg = c};
        env_work_submit(c->client->pool->env, ENV_POOL_IO, &c->login.work);
    }
}

/* ---- OAUTHBEARER (RFC 7628) ---------------------------------------------- */
static void on_token_verdict(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    const struct sasl_authenticate_response *r = call->response;
    if (r->error_code == KAFKA_NONE && r->auth_bytes.n > 0) {
        /* The server rejected the token, and expects this byte as an
         * acknowledgement. */
        buffer_append(&c->login.message, "\1", 1);
        send_message(c, on_outcome);
    } else {
        on_outcome(call);
    }
}

static void send_token(struct kafka_connection *c, const char *token)
{
    char *extensions =
        arena_strdup(&c->login.call.arena, c->client->settings->extensions);
    for (char *at = extensions; (at = strchr(at, ',')) != NULL;) {
        *at = '\1';
    }
    const char *text = arena_printf(
        &c->login.call.arena, "n,,\1auth=Bearer %s\1%s\1", token, extensions);
    buffer_append(&c->login.message, text, strlen(text));
    send_message(c, on_token_verdict);
}

static void on_token(struct token_request *request, const char *token,
                     int64_t lifetime_ms, const char *why)
{
    struct kafka_connection *c = request->arg;
    struct kafka_client *client = c->client;
    c->login.awaits_token = false;
    if (c->broker != NULL && token == NULL) {
        kafka_connection_fail(c, ERR_REFUSED, "needs an OAuth token, but %s.",
                              why);
    } else if (c->broker != NULL) {
        mem_free(client->token);
        client->token = mem_strdup(token);
        client->token_until_ms =
            env_now_ms(client->pool->env) + (uint64_t)lifetime_ms / 2;
        send_token(c, token);
    }
    kafka_connection_unref(c);
}

static void begin_oauth(struct kafka_connection *c)
{
    struct kafka_client *client = c->client;
    struct kafka_pool *pool = client->pool;
    if (client->settings->for_command) {
        send_token(c, client->settings->command.token);
    } else if (env_now_ms(pool->env) < client->token_until_ms) {
        send_token(c, client->token);
    } else {
        c->references++;
        c->login.awaits_token = true;
        c->login.token = (struct token_request){.cb = on_token, .arg = c};
        token_request_begin(&c->login.token, &client->settings->oauth,
                            pool->env, client->tls.token_context);
    }
}

/* ---- GSSAPI (RFC 4752) --------------------------------------------------- */
static bool kerberos_open(struct kafka_connection *c)
{
    const struct kafka_settings *s = c->client->settings;
    struct kafka_kerberos *k = &c->login.kerberos;
    char host[LIMIT_ADDRESS], service[2 * LIMIT_ADDRESS];
    int32_t port;
    /* Leave the worker pool, because this first step may block on the KDC. */
    env_worker_leave_pool();
    enum err e =
        s->for_command
            ? gss_client_new(s->principal, s->command.keytab_path,
                             &k->credentials, k->why, sizeof k->why)
            : gss_client_from_keytab(s->principal, s->keytab, s->keytab_size,
                                     &k->credentials, k->why, sizeof k->why);
    if (e != ERR_OK || !config_address_split(kafka_address_dialed(c->address),
                                             host, sizeof host, &port)) {
        return false;
    }
    snprintf(service, sizeof service, "%.200s@%s", s->service, host);
    k->exchange.talk = gss_talk_new(k->credentials, service);
    return true;
}

static void kerberos_run(struct env_work *work)
{
    struct kafka_connection *c = work->arg;
    struct kafka_kerberos *k = &c->login.kerberos;
    struct wire_bytes in = {0};
    if (k->exchange.talk != NULL) {
        in = ((const struct sasl_authenticate_response *)c->login.call.response)
                 ->auth_bytes;
    } else if (!kerberos_open(c)) {
        k->result = GSS_FAILED;
        return;
    }
    k->result = gssapi_client_step(
        &k->exchange, in.p, in.n > 0 ? (size_t)in.n : 0, &c->login.message);
    snprintf(k->why, sizeof k->why, "%s", gss_why(k->exchange.talk));
}

static void kerberos_step(struct kafka_call *call);

static void kerberos_done(struct env_work *work)
{
    struct kafka_connection *c = work->arg;
    const struct kafka_kerberos *k = &c->login.kerberos;
    c->client->pool->kerberos_busy = false;
    if (c->broker != NULL && k->result == GSS_FAILED) {
        kafka_connection_fail(c, ERR_REFUSED,
                              "needs a Kerberos login, which failed: %s.",
                              k->why);
    } else if (c->broker != NULL) {
        send_message(c, k->result == GSS_DONE ? on_outcome : kerberos_step);
    }
    kafka_connection_unref(c);
}

/* Runs one Kerberos step at a time, so that a dead KDC blocks only one thread
 * per shard. */
static void kerberos_turn(struct env_timer *timer)
{
    struct kafka_connection *c = timer->arg;
    struct kafka_pool *pool = c->client->pool;
    if (c->broker == NULL) {
        kafka_connection_unref(c);
    } else if (pool->kerberos_busy) {
        env_timer_start(timer, KERBEROS_TURN_MS);
    } else {
        pool->kerberos_busy = true;
        c->login.work = (struct env_work){
            .run = kerberos_run, .done = kerberos_done, .arg = c};
        env_work_submit(pool->env, ENV_POOL_IO, &c->login.work);
    }
}

static void kerberos_step(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    struct env_timer *turn = &c->login.kerberos.turn;
    if (call->api == API_SASL_HANDSHAKE || was_accepted(c)) {
        c->references++;
        env_timer_init(c->client->pool->env, turn, kerberos_turn, c);
        env_timer_start(turn, 0);
    }
}

/* ---- the first steps ----------------------------------------------------- */

static void on_handshake(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    const struct kafka_settings *s = c->client->settings;
    const struct sasl_handshake_response *r = call->response;
    struct kafka_login *login = &c->login;
    if (r->error_code != KAFKA_NONE) {
        kafka_connection_fail(c, ERR_REFUSED,
                              "does not accept SASL %s on this listener (%s). "
                              "Check security.protocol and sasl.mechanism.",
                              kafka_mechanism_name(s->mechanism),
                              kafka_error_name(r->error_code));
    } else if (s->mechanism == KAFKA_OAUTHBEARER) {
        begin_oauth(c);
    } else if (s->mechanism == KAFKA_GSSAPI) {
        kerberos_step(call);
    } else if (s->mechanism == KAFKA_PLAIN) {
        buffer_append(&login->message, "", 1);
        buffer_append(&login->message, s->user, strlen(s->user) + 1);
        buffer_append(&login->message, s->password, strlen(s->password));
        send_message(c, on_outcome);
    } else {
        login->scram = (struct scram_client){
            .mechanism = s->mechanism == KAFKA_SCRAM_SHA_256 ? SCRAM_SHA_256
                                                             : SCRAM_SHA_512,
            .user = s->user,
            .password = s->password,
            .by_token = s->by_token,
            .iterations_max = LIMIT_CLIENT_SCRAM_ITERATIONS,
        };
        scram_client_first(&login->scram, &login->message);
        send_message(c, on_challenge);
    }
}

void kafka_login_renew(struct kafka_connection *c)
{
    struct sasl_handshake_request request = {
        wire_str_of(kafka_mechanism_name(c->client->settings->mechanism))};
    c->ready = false;
    send_step(c, API_SASL_HANDSHAKE, &request, on_handshake);
}

static int8_t narrow_version(int16_t version)
{
    return (int8_t)(version < 0                   ? -1
                    : version > CODEC_VERSION_MAX ? CODEC_VERSION_MAX
                                                  : version);
}

static void on_versions(struct kafka_call *call)
{
    struct kafka_connection *c = call->arg;
    const struct api_versions_response *r = call->response;
    if (r->error_code != KAFKA_NONE) {
        kafka_connection_fail(c, ERR_UNSUPPORTED,
                              "rejected the ApiVersions request (%s).",
                              kafka_error_name(r->error_code));
        return;
    }
    c->versions = mem_alloc((size_t)codec_n_apis * sizeof *c->versions);
    for (int i = 0; i < codec_n_apis; i++) {
        c->versions[i] = (struct codec_range){0, -1};
    }
    for (int32_t i = 0; i < r->n_api_keys; i++) {
        const struct codec_api *api = codec_api_find(r->api_keys[i].api_key);
        if (api != NULL) {
            c->versions[api - codec_apis] = (struct codec_range){
                narrow_version(r->api_keys[i].min_version),
                narrow_version(r->api_keys[i].max_version)};
        }
    }
    if (c->client->settings->mechanism == KAFKA_NO_SASL) {
        finish(c, 0);
    } else {
        kafka_login_renew(c);
    }
}

void kafka_login_begin(struct kafka_connection *c)
{
    struct api_versions_request request;
    api_versions_request_init(&request);
    send_step(c, API_API_VERSIONS, &request, on_versions);
}
