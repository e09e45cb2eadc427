/* Delegation tokens (KIP-48). A token's secret is the HMAC of its id with
 * delegation.token.secret.key, which all brokers share. It is returned only to
 * the token's creator and to users that may describe it. A client that logged
 * in with a token cannot create tokens. */
#include <stdio.h>
#include <stdlib.h>

#include "metadata/limits.h"
#include "net/api/api.h"
#include "auth/sasl.h"
#include "schema/create_delegation_token.h"
#include "schema/describe_delegation_token.h"
#include "schema/expire_delegation_token.h"
#include "schema/renew_delegation_token.h"

#define WAIT_MS 30000
#define TYPE "User"
#define SECRET_SIZE 64 /* the size of an HMAC-SHA-512 */
#define ITERATIONS SCRAM_ITERATIONS_MIN

/* NULL if delegation tokens are disabled. */
static const char *secret_key(const struct request *rq)
{
    const char *key = broker_config_get(broker_static_config(rq->shard->broker),
                                        "delegation.token.secret.key");
    return key == NULL || key[0] == '\0' ? NULL : key;
}

static void secret_of(const char *key, const char *id, uint8_t *out)
{
    digest_hmac(DIGEST_SHA512, key, strlen(key), id, strlen(id), out);
}

/* A token's credentials are prefixed with a hash of its secret. That shows
 * whether the brokers' key has changed since the token was created. */
#define STAMP "key="
#define STAMP_HASH 32
#define STAMP_SIZE (sizeof STAMP + BASE64_SIZE(STAMP_HASH))
static void stamp_of(const char *key, const char *id, char out[STAMP_SIZE])
{
    uint8_t secret[SECRET_SIZE], hash[STAMP_HASH];
    char text[BASE64_SIZE(STAMP_HASH)];
    secret_of(key, id, secret);
    digest_hash(DIGEST_SHA256, secret, sizeof secret, hash);
    base64_write(hash, sizeof hash, text);
    snprintf(out, STAMP_SIZE, STAMP "%s,", text);
}

const char *api_token_credential(const struct request *rq, const char *id,
                                 const char *kept)
{
    char stamp[STAMP_SIZE];
    const char *key = secret_key(rq);
    if (key == NULL) {
        return NULL;
    }
    if (strncmp(kept, STAMP, strlen(STAMP)) != 0) {
        return kept; /* an old credential without the hash prefix */
    }
    stamp_of(key, id, stamp);
    size_t n = strlen(stamp);
    return strncmp(kept, stamp, n) == 0 ? kept + n : NULL;
}

/* Whether the client authenticated, and not with a delegation token. */
static bool may_manage_tokens(const struct request *rq)
{
    const struct sasl *sasl = rq->client->sasl;
    if (rq->client->forwarded) {
        /* Deny a forwarded request: the client may have used a token to log in
         * to the forwarding broker. */
        return false;
    }
    return sasl != NULL
               ? !sasl->by_token
               : !wire_str_equal(rq->client->principal, CLIENT_ANONYMOUS);
}

/* The id of the token with this secret, or NULL. */
static const char *find_id(struct request *rq, struct wire_bytes shown)
{
    const struct tokens *tokens = access_tokens(rq);
    const char *key = secret_key(rq);
    uint8_t secret[SECRET_SIZE];
    for (int i = 0; shown.n == SECRET_SIZE && i < tokens->n; i++) {
        secret_of(key, tokens->list[i].id, secret);
        if (digest_equal(secret, shown.p, SECRET_SIZE)) {
            return arena_strdup(&rq->arena, tokens->list[i].id);
        }
    }
    return NULL;
}

struct token_call {
    struct api_metadata_step step;
    struct metadata_token_change change;
    void (*respond)(struct request *rq, enum kafka_error error);
};

static void change_back(struct api_metadata_step *step)
{
    struct token_call *call = step->rq->handler_data;
    struct wire_str unused;
    call->respond(step->rq,
                  (enum kafka_error)api_metadata_result(step, 0, &unused));
}

static void change_start(struct api_metadata_step *step, struct metadata *m)
{
    struct token_call *call = step->rq->handler_data;
    metadata_change_token(m, &call->change, WAIT_MS, &step->call);
}

static void change_begin(struct request *rq, struct token_call *call)
{
    call->step.then = change_start;
    call->step.back = change_back;
    api_metadata_begin(rq, &call->step);
}

/* Returns the period `wanted`, capped by the broker setting whose name is
 * `most`. Zero or less selects that maximum. */
static int64_t period(const struct request *rq, int64_t wanted,
                      const char *most)
{
    int64_t ms =
        broker_config_int(broker_static_config(rq->shard->broker), most);
    return wanted > 0 && wanted < ms ? wanted : ms;
}

/* ---- create -------------------------------------------------------------- */
struct create_call {
    struct token_call token; /* must be the first field */
    struct create_delegation_token_request in;
    struct wire_str owner;
};

static void create_respond(struct request *rq, enum kafka_error error)
{
    struct create_call *call = rq->handler_data;
    struct create_delegation_token_response out;
    create_delegation_token_response_init(&out);
    out.error_code = (int16_t)error;
    out.principal_type = out.token_requester_principal_type = WIRE_STR(TYPE);
    out.principal_name = call->owner;
    out.token_requester_principal_name = rq->client->principal;
    const char *id = call->token.change.token.id;
    const struct token *made =
        error == KAFKA_NONE ? tokens_find(access_tokens(rq), id) : NULL;
    if (made != NULL) {
        uint8_t *secret = api_alloc(rq, SECRET_SIZE, 1);
        secret_of(secret_key(rq), id, secret);
        out.issue_timestamp_ms = made->issued_ms;
        out.expiry_timestamp_ms = made->expires_ms;
        out.max_timestamp_ms = made->max_ms;
        out.token_id = wire_str_of(id);
        out.hmac = (struct wire_bytes){secret, SECRET_SIZE};
    } else if (error == KAFKA_NONE) {
        /* The token has already been deleted. */
        out.error_code = KAFKA_DELEGATION_TOKEN_NOT_FOUND;
    }
    request_respond(rq, &create_delegation_token_response_message, &out);
}

static bool is_name(struct wire_str name)
{
    return name.n > 0 && name.n <= SCRAM_USER_MAX &&
           memchr(name.p, '\0', (size_t)name.n) == NULL;
}

static enum kafka_error create_check(struct request *rq,
                                     const struct create_call *call)
{
    const struct create_delegation_token_request *in = &call->in;
    bool own = wire_str_equal(call->owner, rq->client->principal);
    if (!may_manage_tokens(rq)) {
        return KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED;
    }
    if (own ? access_is_limited_by_groups(rq)
            : access_tokens_of(rq, ACCESS_CREATE_TOKENS, call->owner) !=
                  KAFKA_NONE) {
        return KAFKA_DELEGATION_TOKEN_AUTHORIZATION_FAILED;
    }
    bool users = own || wire_str_is(in->owner_principal_type, TYPE);
    for (int i = 0; i < in->n_renewers; i++) {
        users = users && wire_str_is(in->renewers[i].principal_type, TYPE);
    }
    if (!users) {
        return KAFKA_INVALID_PRINCIPAL_TYPE;
    }
    bool fits = is_name(call->owner) && in->n_renewers <= LIMIT_TOKEN_RENEWERS;
    for (int i = 0; fits && i < in->n_renewers; i++) {
        fits = is_name(in->renewers[i].principal_name);
    }
    return !fits                    ? KAFKA_INVALID_REQUEST
           : secret_key(rq) == NULL ? KAFKA_DELEGATION_TOKEN_AUTH_DISABLED
                                    : KAFKA_NONE;
}

/* The token's SCRAM credential. The password is its secret in base64. */
static char *credential_text(struct request *rq, const char *id,
                             enum scram_mechanism m)
{
    uint8_t secret[SECRET_SIZE], salted[DIGEST_MAX];
    char password[BASE64_SIZE(SECRET_SIZE)], text[SCRAM_TEXT_MAX];
    char stamp[STAMP_SIZE];
    struct scram_credential c = {.iterations = ITERATIONS};
    secret_of(secret_key(rq), id, secret);
    base64_write(secret, sizeof secret, password);
    c.salt_size = scram_salt_new(c.salt);
    digest_password(scram_digest(m), password, strlen(password), c.salt,
                    c.salt_size, c.iterations, salted);
    scram_credential_make(&c, m, salted);
    scram_credential_write(&c, m, text);
    stamp_of(secret_key(rq), id, stamp);
    return arena_printf(&rq->arena, "%s%s", stamp, text);
}

void api_create_delegation_token(struct request *rq)
{
    struct create_call *call = api_alloc(rq, 1, sizeof *call);
    struct token *t = &call->token.change.token;
    struct uuid id;
    rq->handler_data = call;
    if (!request_decode(rq, &create_delegation_token_request_message,
                        &call->in)) {
        return;
    }
    call->owner = call->in.owner_principal_name.n > 0
                      ? call->in.owner_principal_name
                      : rq->client->principal;
    enum kafka_error e = create_check(rq, call);
    if (e != KAFKA_NONE) {
        create_respond(rq, e);
        return;
    }
    digest_random(&id, sizeof id);
    t->id = api_alloc(rq, UUID_TEXT_SIZE, 1);
    uuid_format(&id, t->id);
    t->owner = api_cstr(rq, call->owner);
    t->requester = api_cstr(rq, rq->client->principal);
    t->n_renewers = call->in.n_renewers;
    t->renewers = api_alloc(rq, (size_t)t->n_renewers + 1, sizeof *t->renewers);
    for (int i = 0; i < t->n_renewers; i++) {
        t->renewers[i] = api_cstr(rq, call->in.renewers[i].principal_name);
    }
    t->max_ms = period(rq, call->in.max_lifetime_ms,
                       "delegation.token.max.lifetime.ms");
    t->expires_ms = period(rq, 0, "delegation.token.expiry.time.ms");
    t->scram[0] = credential_text(rq, t->id, SCRAM_SHA_256);
    t->scram[1] = credential_text(rq, t->id, SCRAM_SHA_512);
    call->token.change.wish = TOKEN_CREATE;
    call->token.respond = create_respond;
    change_begin(rq, &call->token);
}

/* ---- renew, expire ------------------------------------------------------- */
/* Responds to RenewDelegationToken or ExpireDelegationToken, which have the
 * same fields. */
static void end_respond(struct request *rq, enum kafka_error error)
{
    struct token_call *call = rq->handler_data;
    struct renew_delegation_token_response renewed;
    struct expire_delegation_token_response expired;
    int64_t end = error == KAFKA_NONE ? call->step.call.first_id : -1;
    if (call->change.wish == TOKEN_RENEW) {
        renew_delegation_token_response_init(&renewed);
        renewed.error_code = (int16_t)error;
        renewed.expiry_timestamp_ms = end;
        request_respond(rq, &renew_delegation_token_response_message, &renewed);
    } else {
        expire_delegation_token_response_init(&expired);
        expired.error_code = (int16_t)error;
        expired.expiry_timestamp_ms = end;
        request_respond(rq, &expire_delegation_token_response_message,
                        &expired);
    }
}

static void end_change(struct request *rq, struct token_call *call,
                       struct wire_bytes secret, int64_t ms)
{
    static char none[] = "";
    struct token *t = &call->change.token;
    enum kafka_error e =
        !may_manage_tokens(rq)   ? KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        : secret_key(rq) == NULL ? KAFKA_DELEGATION_TOKEN_AUTH_DISABLED
                                 : KAFKA_NONE;
    const char *id = e == KAFKA_NONE ? find_id(rq, secret) : NULL;
    if (id == NULL) {
        end_respond(rq, e != KAFKA_NONE ? e : KAFKA_DELEGATION_TOKEN_NOT_FOUND);
        return;
    }
    t->id = arena_strdup(&rq->arena, id);
    t->owner = t->requester = t->scram[0] = t->scram[1] = none;
    t->expires_ms = ms;
    call->respond = end_respond;
    change_begin(rq, call);
}

void api_renew_delegation_token(struct request *rq)
{
    struct renew_delegation_token_request in;
    struct token_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    call->change.wish = TOKEN_RENEW;
    if (request_decode(rq, &renew_delegation_token_request_message, &in)) {
        end_change(
            rq, call, in.hmac,
            period(rq, in.renew_period_ms, "delegation.token.expiry.time.ms"));
    }
}

void api_expire_delegation_token(struct request *rq)
{
    struct expire_delegation_token_request in;
    struct token_call *call = api_alloc(rq, 1, sizeof *call);
    rq->handler_data = call;
    call->change.wish = TOKEN_EXPIRE;
    if (request_decode(rq, &expire_delegation_token_request_message, &in)) {
        int64_t ms = in.expiry_time_period_ms;
        end_change(
            rq, call, in.hmac,
            ms <= 0 ? ms : period(rq, ms, "delegation.token.max.lifetime.ms"));
    }
}

/* ---- describe ------------------------------------------------------------ */
/* The owners in the request, sorted. A negative `n` selects all. */
struct asked_for {
    const char **names;
    int n;
};

static int name_order(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static struct asked_for read_owners(
    struct request *rq, const struct describe_delegation_token_request *in)
{
    if (in->n_owners < 0) {
        return (struct asked_for){.n = -1};
    }
    struct asked_for of = {
        .names = api_alloc(rq, (size_t)in->n_owners + 1, sizeof *of.names)};
    for (int i = 0; i < in->n_owners; i++) {
        if (wire_str_is(in->owners[i].principal_type, TYPE)) {
            of.names[of.n++] = api_cstr(rq, in->owners[i].principal_name);
        }
    }
    qsort(of.names, (size_t)of.n, sizeof *of.names, name_order);
    return of;
}

static bool is_named(const struct asked_for *of, const char *user)
{
    return bsearch(&user, of->names, (size_t)of->n, sizeof *of->names,
                   name_order) != NULL;
}

/* Whether any of the requested users owns, created or may renew the token. */
static bool is_wanted(const struct asked_for *of, const struct token *t)
{
    bool wanted =
        of->n < 0 || is_named(of, t->owner) || is_named(of, t->requester);
    for (int i = 0; i < t->n_renewers && !wanted; i++) {
        wanted = is_named(of, t->renewers[i]);
    }
    return wanted;
}

static void describe_token(struct request *rq, const struct token *t,
                           struct describe_delegation_token_response_token *to)
{
    uint8_t *secret = api_alloc(rq, SECRET_SIZE, 1);
    secret_of(secret_key(rq), t->id, secret);
    *to = (struct describe_delegation_token_response_token){
        .principal_type = WIRE_STR(TYPE),
        .principal_name = api_copy(rq, t->owner),
        .token_requester_principal_type = WIRE_STR(TYPE),
        .token_requester_principal_name = api_copy(rq, t->requester),
        .issue_timestamp = t->issued_ms,
        .expiry_timestamp = t->expires_ms,
        .max_timestamp = t->max_ms,
        .token_id = api_copy(rq, t->id),
        .hmac = {secret, SECRET_SIZE},
        .renewers = api_alloc(rq, (size_t)t->n_renewers, sizeof *to->renewers),
        .n_renewers = t->n_renewers};
    for (int i = 0; i < t->n_renewers; i++) {
        to->renewers[i].principal_type = WIRE_STR(TYPE);
        to->renewers[i].principal_name = api_copy(rq, t->renewers[i]);
    }
}

void api_describe_delegation_token(struct request *rq)
{
    struct describe_delegation_token_request in;
    struct describe_delegation_token_response out;
    if (!request_decode(rq, &describe_delegation_token_request_message, &in)) {
        return;
    }
    describe_delegation_token_response_init(&out);
    const struct tokens *tokens = access_tokens(rq);
    const char *user = api_cstr(rq, rq->client->principal);
    const struct asked_for of = read_owners(rq, &in);
    out.error_code =
        !may_manage_tokens(rq)   ? KAFKA_DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        : secret_key(rq) == NULL ? KAFKA_DELEGATION_TOKEN_AUTH_DISABLED
                                 : KAFKA_NONE;
    int n = out.error_code == KAFKA_NONE ? tokens->n : 0;
    out.tokens = api_alloc(rq, (size_t)n, sizeof *out.tokens);
    for (int i = 0; i < n; i++) {
        const struct token *t = &tokens->list[i];
        if (is_wanted(&of, t) &&
            (token_is_for(t, user) ||
             access_token(rq, wire_str_of(t->id)) == KAFKA_NONE ||
             access_tokens_of(rq, ACCESS_DESCRIBE_TOKENS,
                              wire_str_of(t->owner)) == KAFKA_NONE)) {
            describe_token(rq, t, &out.tokens[out.n_tokens++]);
        }
    }
    request_respond(rq, &describe_delegation_token_response_message, &out);
}
