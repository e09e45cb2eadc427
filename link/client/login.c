/* Prepares a connection: ApiVersions, then SASL, which is repeated before the
 * session expires (KIP-368). The source's error messages are never quoted,
 * because they may repeat the credentials. */
#include "base/kafka_error.h"
#include "link/client/client_impl.h"
#include "schema/api_versions.h"
#include "schema/apis.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"

typedef void (*login_step)(struct source_call *call);

static void send_step(struct source_connection *c, int16_t api,
                      const void *request, login_step next)
{
    struct source_call *call = &c->login.call;
    source_call_release(call);
    *call =
        (struct source_call){.api = api,
                             .min_version = api == API_SASL_HANDSHAKE ? 1 : 0,
                             .request = request,
                             .cb = next,
                             .arg = c};
    c->login.sent_ms = env_now_ms(c->client->pool->env);
    if (!source_connection_send(c, call)) {
        source_connection_fail(
            c, ERR_UNSUPPORTED,
            "does not support SASL. Check the link's security.protocol.");
    }
    call->request = NULL;
}

static void send_message(struct source_connection *c, login_step next)
{
    struct buffer *message = &c->login.message;
    struct sasl_authenticate_request request = {
        {message->data, (int32_t)message->size}};
    send_step(c, API_SASL_AUTHENTICATE, &request, next);
    buffer_clear(message);
}

void source_login_free(struct source_login *login)
{
    source_call_release(&login->call);
    scram_client_free(&login->scram);
    buffer_free(&login->message);
}

static void finish(struct source_connection *c, int64_t lifetime_ms)
{
    struct source_login *login = &c->login;
    source_login_free(login);
    login->renew_ms =
        lifetime_ms > 0
            ? login->sent_ms + (uint64_t)(lifetime_ms - lifetime_ms / 5)
            : 0;
    login->fresh = true;
    c->ready = true;
    source_broker_ready(c->broker);
}

bool source_login_is_due(const struct source_connection *c)
{
    return c->login.renew_ms != 0 && !c->login.fresh &&
           env_now_ms(c->client->pool->env) >= c->login.renew_ms;
}

/* Fails the connection if the step was rejected. */
static bool was_accepted(struct source_connection *c)
{
    const struct sasl_authenticate_response *r = c->login.call.response;
    if (r->error_code != KAFKA_NONE) {
        source_connection_fail(
            c, ERR_REFUSED,
            "rejected the %s login (%s). Check the link's user name and "
            "password.",
            source_mechanism_name(c->client->settings->mechanism),
            kafka_error_name(r->error_code));
    }
    return r->error_code == KAFKA_NONE;
}

static void on_outcome(struct source_call *call)
{
    struct source_connection *c = call->arg;
    const struct sasl_authenticate_response *r = call->response;
    if (!was_accepted(c)) {
        return;
    }
    if (c->client->settings->mechanism != SOURCE_PLAIN &&
        !scram_client_end(&c->login.scram, (const char *)r->auth_bytes.p,
                          (size_t)r->auth_bytes.n)) {
        source_connection_fail(c, ERR_REFUSED,
                               "sent a wrong SCRAM signature, so it does not "
                               "know the password. Check the address.");
        return;
    }
    finish(c, r->session_lifetime_ms);
}

/* Hashing the password takes milliseconds. */
static void proof_run(struct env_work *work)
{
    struct source_login *login =
        &((struct source_connection *)work->arg)->login;
    const struct sasl_authenticate_response *r = login->call.response;
    login->challenge_valid =
        r->auth_bytes.n > 0 &&
        scram_client_final(&login->scram, (const char *)r->auth_bytes.p,
                           (size_t)r->auth_bytes.n, &login->message);
}

static void proof_done(struct env_work *work)
{
    struct source_connection *c = work->arg;
    if (c->broker != NULL && c->login.challenge_valid) {
        send_message(c, on_outcome);
    } else if (c->broker != NULL) {
        source_connection_fail(c, ERR_REFUSED,
                               "sent an invalid SCRAM challenge.");
    }
    source_connection_unref(c);
}

static void on_challenge(struct source_call *call)
{
    struct source_connection *c = call->arg;
    if (was_accepted(c)) {
        c->references++;
        c->login.work =
            (struct env_work){.run = proof_run, .done = proof_done, .arg = c};
        env_work_submit(c->client->pool->env, ENV_POOL_IO, &c->login.work);
    }
}

static void on_handshake(struct source_call *call)
{
    struct source_connection *c = call->arg;
    const struct source_settings *s = c->client->settings;
    const struct sasl_handshake_response *r = call->response;
    struct source_login *login = &c->login;
    if (r->error_code != KAFKA_NONE) {
        source_connection_fail(
            c, ERR_REFUSED,
            "does not accept SASL %s on this listener (%s). Check the link's "
            "security.protocol and sasl.mechanism.",
            source_mechanism_name(s->mechanism),
            kafka_error_name(r->error_code));
    } else if (s->mechanism == SOURCE_PLAIN) {
        buffer_append(&login->message, "", 1);
        buffer_append(&login->message, s->user, strlen(s->user) + 1);
        buffer_append(&login->message, s->password, strlen(s->password));
        send_message(c, on_outcome);
    } else {
        login->scram = (struct scram_client){
            .mechanism = s->mechanism == SOURCE_SCRAM_SHA_256 ? SCRAM_SHA_256
                                                              : SCRAM_SHA_512,
            .user = s->user,
            .password = s->password,
            .by_token = s->by_token,
            .iterations_max = LIMIT_SOURCE_SCRAM_ITERATIONS,
        };
        scram_client_first(&login->scram, &login->message);
        send_message(c, on_challenge);
    }
}

void source_login_renew(struct source_connection *c)
{
    struct sasl_handshake_request request = {
        wire_str_of(source_mechanism_name(c->client->settings->mechanism))};
    c->ready = false;
    send_step(c, API_SASL_HANDSHAKE, &request, on_handshake);
}

static int8_t narrow_version(int16_t version)
{
    return (int8_t)(version < 0                   ? -1
                    : version > CODEC_VERSION_MAX ? CODEC_VERSION_MAX
                                                  : version);
}

static void on_versions(struct source_call *call)
{
    struct source_connection *c = call->arg;
    const struct api_versions_response *r = call->response;
    if (r->error_code != KAFKA_NONE) {
        source_connection_fail(c, ERR_UNSUPPORTED,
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
    if (c->client->settings->mechanism == SOURCE_NO_SASL) {
        finish(c, 0);
    } else {
        source_login_renew(c);
    }
}

void source_login_begin(struct source_connection *c)
{
    struct api_versions_request request;
    api_versions_request_init(&request);
    send_step(c, API_API_VERSIONS, &request, on_versions);
}
