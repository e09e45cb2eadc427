/* SaslHandshake and SaslAuthenticate: the messages of auth/sasl.h on the wire.
 */
#include "auth/sasl.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "net/api/api.h"
#include "net/api/security/credentials.h"
#include "net/limits.h"
#include "net/wire/connection.h"
#include "net/front.h"
#include "schema/sasl_authenticate.h"
#include "schema/sasl_handshake.h"

static const char refused[] = "SASL authentication failed";

void api_sasl_handshake(struct request *rq)
{
    struct sasl *sasl = rq->client->sasl;
    struct sasl_handshake_request in;
    struct sasl_handshake_response out;
    const char *names[SASL_MECHANISMS];
    if (!request_decode(rq, &sasl_handshake_request_message, &in)) {
        return;
    }
    sasl_handshake_response_init(&out);
    if (sasl == NULL ||
        (sasl->state == SASL_DONE &&
         !sasl_begin_reauthentication(sasl, env_now_ms(rq->shard->env)))) {
        out.error_code = KAFKA_ILLEGAL_SASL_STATE;
        request_respond(rq, &sasl_handshake_response_message, &out);
        return;
    }
    out.n_mechanisms = sasl_rules_mechanisms(sasl->rules, names);
    out.mechanisms = api_alloc(rq, SASL_MECHANISMS, sizeof *out.mechanisms);
    for (int i = 0; i < out.n_mechanisms; i++) {
        out.mechanisms[i] = wire_str_of(names[i]);
    }
    if (!sasl_choose(sasl, in.mechanism.p, (size_t)in.mechanism.n)) {
        out.error_code = KAFKA_UNSUPPORTED_SASL_MECHANISM;
        rq->closes = refused;
        connections_count_failed_login(rq->shard->clients->connections);
    }
    sasl->raw = rq->api_version == 0;
    request_respond(rq, &sasl_handshake_response_message, &out);
}

/* ---- authentication ------------------------------------------------------ */
/* The fake credential for an unknown user. It is computed for every user, so
 * that the timing is the same. */
static void fake_credential(const struct request *rq, enum scram_mechanism m,
                            const char *user, struct scram_credential *out)
{
    struct wire_str secret = access_secret(rq);
    struct scram_credential real;
    const char *like = access_credential_like(
        rq, scram_name(m),
        scram_fake_seed(m, user, secret.p, (size_t)secret.n));
    bool any = like != NULL && scram_credential_read(&real, m, like);
    scram_credential_fake(out, m, user,
                          any ? real.iterations : SCRAM_ITERATIONS_MIN,
                          secret.p, (size_t)secret.n);
}

static void find(void *arg, enum scram_mechanism m, const char *user,
                 struct scram_credential *out)
{
    const struct request *rq = arg;
    const char *text = access_credential(rq, user, scram_name(m));
    struct scram_credential real;
    fake_credential(rq, m, user, out);
    if (text != NULL && scram_credential_read(&real, m, text)) {
        *out = real;
    }
}

/* Passes a dummy request, because the lookup uses only the request's shard. */
void credentials_find(void *shard, enum scram_mechanism m, const char *user,
                      struct scram_credential *out)
{
    find(&(struct request){.shard = shard}, m, user, out);
}

bool credentials_key(struct broker_shard *shard, const struct sasl_rules *rules,
                     const char *user, uint8_t key[32])
{
    const struct request rq = {.shard = shard};
    const struct uuid *cluster = image_cluster_id(shard->image);
    struct buffer all = {0};
    sasl_rules_passwords(rules, user, &all);
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        const char *text = access_credential(&rq, user, scram_name(m));
        if (text != NULL && sasl_rules_accept_password(rules, m)) {
            buffer_append(&all, text, strlen(text) + 1);
        }
    }
    bool exists = all.size > 0;
    buffer_append(&all, user, strlen(user) + 1);
    digest_hmac(DIGEST_SHA256, cluster->b, sizeof cluster->b, all.data,
                all.size, key);
    digest_wipe(all.data, all.size);
    buffer_free(&all);
    return exists;
}

static bool is_token(void *arg, enum scram_mechanism m, const char *name)
{
    const struct request *rq = arg;
    return access_credential(rq, name, scram_name(m)) == NULL &&
           tokens_find(access_tokens(rq), name) != NULL;
}

/* Finds a token's credential. An unknown or expired token gets a fake
 * credential, so the login fails. */
static void find_token(void *arg, enum scram_mechanism m, const char *id,
                       struct scram_credential *out,
                       char owner[SCRAM_USER_MAX + 1], int64_t *expires_ms)
{
    const struct request *rq = arg;
    const struct token *t = tokens_find(access_tokens(rq), id);
    struct scram_credential real;
    fake_credential(rq, m, id, out);
    owner[0] = '\0';
    if (t == NULL || t->expires_ms <= env_machine_ms(rq->shard->env)) {
        return;
    }
    const char *text =
        api_token_credential(rq, id, t->scram[m - SCRAM_SHA_256]);
    if (text != NULL && scram_credential_read(&real, m, text)) {
        *out = real;
        *expires_ms = t->expires_ms;
        snprintf(owner, SCRAM_USER_MAX + 1, "%s", t->owner);
    }
}

static struct sasl_world world_of(struct request *rq)
{
    return (struct sasl_world){.find = find,
                               .is_token = is_token,
                               .find_token = find_token,
                               .arg = rq,
                               .now_ms = env_now_ms(rq->shard->env),
                               .wall_ms = env_machine_ms(rq->shard->env)};
}

/* A failure response is delayed, to slow down password guessing. */
struct refusal {
    struct request *rq;
    struct env_timer timer;
    struct sasl_authenticate_response out;
};

static void reject_now(struct env_timer *timer)
{
    struct refusal *r = timer->arg;
    if (r->rq->raw) {
        request_close(r->rq, refused);
        return;
    }
    r->rq->closes = refused;
    request_respond(r->rq, &sasl_authenticate_response_message, &r->out);
}

static void reject(struct request *rq, enum kafka_error error, const char *why)
{
    struct refusal *r = api_alloc(rq, 1, sizeof *r);
    connections_count_failed_login(rq->shard->clients->connections);
    r->rq = rq;
    sasl_authenticate_response_init(&r->out);
    r->out.error_code = (int16_t)error;
    r->out.error_message = api_copy(rq, why);
    env_timer_init(rq->shard->env, &r->timer, reject_now, r);
    env_timer_start(&r->timer, LIMIT_REFUSAL_MS);
}

/* Responds without Kafka headers. Like Kafka, sends nothing after the last
 * GSSAPI message, because clients would read it as the response to their next
 * request. */
static void respond_raw(struct request *rq, enum sasl_state state,
                        const struct buffer *answer)
{
    struct wire_writer w;
    if (state == SASL_DONE &&
        strcmp(rq->client->sasl->mechanism, "GSSAPI") == 0) {
        request_respond_raw(rq, NULL);
        return;
    }
    wire_writer_init(&w, 0);
    wire_write_i32(&w, (int32_t)answer->size);
    wire_write_raw(&w, answer->data, answer->size);
    request_respond_raw(rq, &w);
}

/* Sends the result of one step of the exchange. */
static void respond(struct request *rq, enum sasl_state state,
                    const struct buffer *said)
{
    const struct sasl *sasl = rq->client->sasl;
    struct sasl_authenticate_response out;
    char why[160];
    if (state != SASL_DONE && sasl->refusal != NULL &&
        connections_may_complain(rq->shard->clients->connections)) {
        log_warn("net", "rejected %s client=%s reason=%s",
                 sasl->kerberos != NULL ? "a Kerberos ticket" : "a token",
                 rq->client->host, LOG_VALUE(sasl->refusal));
    }
    if (state == SASL_REFUSED) {
        sasl_error_message(sasl, why, sizeof why);
        reject(rq,
               sasl->mechanism == NULL ? KAFKA_ILLEGAL_SASL_STATE
                                       : KAFKA_SASL_AUTHENTICATION_FAILED,
               why);
        return;
    }
    if (rq->raw) {
        respond_raw(rq, state, said);
        return;
    }
    sasl_authenticate_response_init(&out);
    uint8_t *bytes = api_alloc(rq, said->size + 1, 1);
    if (said->size > 0) {
        memcpy(bytes, said->data, said->size);
    }
    out.auth_bytes = (struct wire_bytes){bytes, (int32_t)said->size};
    if (state == SASL_DONE) {
        out.session_lifetime_ms = (int64_t)sasl->lifetime_ms;
    }
    request_respond(rq, &sasl_authenticate_response_message, &out);
}

/* ---- slow steps ---------------------------------------------------------- */
/* Each shard runs one slow login at a time, so that a flood leaves worker
 * threads for other requests. Addresses are served round-robin, so that one
 * address cannot starve the others. */
struct login {
    struct env_work work;
    struct request *rq;
    const void *message;
    size_t size;
    struct buffer answer;
    bool gone; /* the client disconnected */
    /* The queue is sorted by this round number. Each round has at most one
     * login per client address. */
    uint64_t turn;
    struct login *next;
};

static void begin_next(struct broker_shard *shard);

static void work(struct env_work *w)
{
    struct login *l = w->arg;
    if (!l->gone) {
        sasl_work(l->rq->client->sasl, l->message, l->size, &l->answer);
    }
}

static void work_done(struct env_work *w)
{
    struct login *l = w->arg;
    struct request *rq = l->rq;
    struct broker_shard *shard = rq->shard;
    struct buffer said = l->answer;
    struct sasl_world world = world_of(rq);
    ASSERT(request_is_active(rq) && shard->clients->logins == l);
    shard->clients->logins = l->next;
    rq->abandoned = NULL;
    request_in_pieces(rq, false);
    if (l->gone) {
        request_close(rq, refused);
    } else {
        respond(rq, sasl_work_done(rq->client->sasl, &world), &said);
    }
    buffer_free(&said);
    begin_next(shard);
}

static void begin_next(struct broker_shard *shard)
{
    if (shard->clients->logins != NULL) {
        env_read_submit(shard->env, &shard->clients->logins->work);
    }
}

static void abandoned(struct request *rq)
{
    struct login *l = rq->handler_data;
    /* The first login in the queue must stay, because a worker is using it. */
    l->gone = l != rq->shard->clients->logins;
}

/* Queues a login behind the running login and all logins from the same
 * address. */
static void enqueue_login(struct login **at, struct login *l)
{
    l->turn = *at == NULL ? 0 : (*at)->turn + 1;
    for (const struct login *other = *at; other != NULL; other = other->next) {
        if (strcmp(other->rq->client->host, l->rq->client->host) == 0) {
            l->turn = other->turn + 1;
        }
    }
    while (*at != NULL && (*at)->turn <= l->turn) {
        at = &(*at)->next;
    }
    l->next = *at;
    *at = l;
}

static void work_later(struct request *rq, const void *message, size_t size)
{
    struct login **first = &rq->shard->clients->logins;
    struct login *l = api_alloc(rq, 1, sizeof *l);
    *l = (struct login){.work = {.run = work, .done = work_done, .arg = l},
                        .rq = rq,
                        .message = message,
                        .size = size};
    rq->handler_data = l;
    rq->abandoned = abandoned;
    request_in_pieces(rq, true); /* hold back the client's later requests */
    enqueue_login(first, l);
    if (*first == l) {
        begin_next(rq->shard);
    }
}

/* ---- a token with an unknown key ----------------------------------------- */
struct key_wait {
    struct request *rq;
    struct env_timer timer;
    const void *message;
    size_t size;
};

static void step(struct request *rq, const void *message, size_t size);

static void poll_keys(struct env_timer *timer)
{
    struct key_wait *w = timer->arg;
    struct request *rq = w->rq;
    if (rq->client_gone) {
        request_in_pieces(rq, false);
        request_close(rq, refused);
    } else if (sasl_key_wait_is_over(rq->client->sasl, env_now_ms(rq->env))) {
        request_in_pieces(rq, false);
        step(rq, w->message, w->size);
    } else {
        env_timer_start(timer, JWS_WAIT_POLL_MS);
    }
}

static void await_key(struct request *rq, const void *message, size_t size)
{
    struct key_wait *w = api_alloc(rq, 1, sizeof *w);
    *w = (struct key_wait){.rq = rq, .message = message, .size = size};
    request_in_pieces(rq, true); /* hold back the client's later requests */
    env_timer_init(rq->env, &w->timer, poll_keys, w);
    env_timer_start(&w->timer, JWS_WAIT_POLL_MS);
}

/* ---- all mechanisms ------------------------------------------------------ */
static void step(struct request *rq, const void *message, size_t size)
{
    struct buffer said = {0};
    struct sasl_world world = world_of(rq);
    enum sasl_state state =
        sasl_step(rq->client->sasl, message, size, &world, &said);
    if (state == SASL_WORKS) {
        work_later(rq, message, size);
    } else if (state == SASL_AWAITS_KEY) {
        await_key(rq, message, size);
    } else {
        respond(rq, state, &said);
    }
    buffer_free(&said);
}

void api_sasl_authenticate(struct request *rq)
{
    struct sasl *sasl = rq->client->sasl;
    struct sasl_authenticate_request in = {
        .auth_bytes = {rq->body, (int32_t)rq->body_size}};
    struct sasl_authenticate_response out;
    if (!rq->raw &&
        !request_decode(rq, &sasl_authenticate_request_message, &in)) {
        return;
    }
    if (sasl == NULL || sasl->state == SASL_DONE) {
        sasl_authenticate_response_init(&out);
        out.error_code = KAFKA_ILLEGAL_SASL_STATE;
        out.error_message = WIRE_STR(
            "SaslAuthenticate request received after successful "
            "authentication");
        request_respond(rq, &sasl_authenticate_response_message, &out);
        return;
    }
    if (sasl_lacks_keys(sasl)) {
        /* Disconnect instead of failing the login, because the Java client
         * retries only after a disconnect. */
        request_close(rq, "the listener has no OAuth keys yet");
        return;
    }
    step(rq, in.auth_bytes.p, (size_t)in.auth_bytes.n);
}
