#include "http/auth/authenticate.h"

#include "auth/sasl.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "http/auth/cookies.h"
#include "http/auth/oidc_session.h"
#include "http/auth/password.h"
#include "net/api/security/credentials.h"
#include "net/front.h"
#include "net/limits.h"
#include "net/wire/connection.h"

#define TOKENS "OAUTHBEARER"
static const char invalid_session[] =
    "The session is no longer valid. Log in again.";
static const char wrong_password[] = "Invalid username or password.";

/* Credentials are turned into a SASL message, so that the same code checks them
 * as on a Kafka listener. */
struct login_attempt {
    struct sasl sasl;
    struct wire_str password, token;
    const struct oidc_session *session;
    rest_step next;
    const char *why; /* why the login failed */
};

static const struct sasl_rules *rules_of(struct rest_call *call)
{
    return front_sasl(call->shard->broker,
                      call_of(call)->home->settings.security.name);
}

bool rest_takes_passwords(struct rest_call *call)
{
    const struct sasl_rules *r = rules_of(call);
    return r != NULL && (sasl_rules_accept_password(r, SCRAM_SHA_256) ||
                         sasl_rules_accept_password(r, SCRAM_SHA_512));
}

bool rest_takes_tokens(struct rest_call *call)
{
    return rules_of(call) != NULL && sasl_rules_accept_tokens(rules_of(call));
}

static struct sasl_world world_of(struct rest_call *call)
{
    return (struct sasl_world){.find = credentials_find,
                               .arg = call->shard,
                               .now_ms = env_now_ms(call->shard->env),
                               .wall_ms = env_machine_ms(call->shard->env)};
}

static void attempt_free(void *arg)
{
    sasl_free(&((struct login_attempt *)arg)->sasl);
}

static void on_sasl_done(void *arg, const char *user)
{
    (void)arg;
    (void)user;
}

static void set_groups(void *arg, struct name_list groups)
{
    struct rest_call *call = arg;
    call->groups = name_list_copy(&call->arena, groups);
}

static struct login_attempt *attempt_new(struct rest_call *call, rest_step next)
{
    struct login_attempt *a = REST_NEW(call, struct login_attempt, 1);
    sasl_init(&a->sasl, rules_of(call), on_sasl_done, call);
    a->sasl.set_groups = set_groups;
    a->next = next;
    rest_on_free(call, attempt_free, a);
    call_of(call)->login = a;
    return a;
}

static bool is_still_valid(struct rest_call *call)
{
    const struct call *c = call_of(call);
    const struct rest_identity *id = &c->identity;
    uint8_t key[REST_KEY_SIZE];
    if (id->method == REST_BY_OIDC) {
        return rest_oidc_session_problem(call, c->login->session) == NULL;
    }
    if (id->expires_ms != 0 &&
        id->expires_ms <= env_machine_ms(call->shard->env)) {
        return false;
    }
    return id->method != REST_BY_PASSWORD ||
           (password_key(c->home, call->user, key) &&
            digest_equal(key, id->key, sizeof key));
}

static void admit(struct rest_call *call, const char *user,
                  enum rest_method method)
{
    struct call *c = call_of(call);
    call->user = user;
    c->identity.method = method;
    c->identity.is_valid = is_still_valid;
    c->login->next(call);
}

void rest_log_failed_login(struct rest_call *call, const char *why)
{
    connections_count_failed_login(call->shard->clients->connections);
    if (connections_may_complain(call->shard->clients->connections)) {
        const struct http_text sender =
            http_request_field(&call->request, "x-forwarded-for");
        const char *text = sender.n > 0 ? arena_printf(&call->arena, "%.*s",
                                                       (int)sender.n, sender.p)
                                        : NULL;
        log_warn("http", "authentication failed client=%s reason=%s%s%s",
                 call_of(call)->identity.host, LOG_VALUE(why),
                 text != NULL ? " forwarded_for=" : "",
                 text != NULL ? LOG_VALUE(text) : "");
    }
}

static void deny(struct rest_call *call, const char *why)
{
    struct call *c = call_of(call);
    const char *detail = c->login->sasl.refusal;
    c->login->why = why;
    rest_log_failed_login(call, detail != NULL ? detail : why);
    rest_after(call, LIMIT_REFUSAL_MS, c->login->next);
}

/* Joins the parts with `separator`, and passes the result to the SASL state
 * machine as one client message. */
static enum sasl_state step(struct rest_call *call,
                            const struct wire_str parts[3],
                            struct wire_str separator)
{
    struct sasl_world world = world_of(call);
    struct buffer message = {0}, reply = {0};
    for (int i = 0; i < 3; i++) {
        buffer_append(&message, separator.p, i > 0 ? (size_t)separator.n : 0);
        buffer_append(&message, parts[i].p, (size_t)parts[i].n);
    }
    enum sasl_state state = sasl_step(&call_of(call)->login->sasl, message.data,
                                      message.size, &world, &reply);
    digest_wipe(message.data, message.size);
    buffer_free(&message);
    buffer_free(&reply);
    return state;
}

/* ---- passwords ----------------------------------------------------------- */
static void finish_password(struct rest_call *call, enum sasl_state state)
{
    struct call *c = call_of(call);
    if (state != SASL_DONE) {
        deny(call, wrong_password);
        return;
    }
    password_cache(c->home, c->identity.key, c->login->password);
    admit(call, c->login->sasl.user, REST_BY_PASSWORD);
}

static void hash_password(struct rest_call *call)
{
    sasl_work(&call_of(call)->login->sasl, NULL, 0, NULL);
}

static void password_hashed(struct rest_call *call)
{
    struct sasl_world world = world_of(call);
    finish_password(call, sasl_work_done(&call_of(call)->login->sasl, &world));
}

void rest_authenticate_password(struct rest_call *call, struct wire_str user,
                                struct wire_str password, rest_step next)
{
    struct call *c = call_of(call);
    struct login_attempt *a = attempt_new(call, next);
    const char *name = arena_printf(&call->arena, "%.*s", user.n, user.p);
    if (!rest_takes_passwords(call)) {
        deny(call,
             "This listener does not accept passwords. Use another method, or "
             "check http.security.listener.");
        return;
    }
    /* Derive the cache key in the same event loop step that reads the
     * credentials, so that a password change cannot come between the two. */
    bool exists = password_key(c->home, name, c->identity.key);
    if (password_is_cached(c->home, c->identity.key, password) && exists &&
        wire_str_is(user, name)) {
        admit(call, name, REST_BY_PASSWORD);
        return;
    }
    a->password = password;
    sasl_choose_password(&a->sasl);
    enum sasl_state state =
        step(call, (struct wire_str[]){WIRE_STR(""), user, password},
             WIRE_STR("\0"));
    if (state == SASL_WORKS) {
        call_work(c, &c->home->logins, hash_password, password_hashed);
    } else {
        finish_password(call, state);
    }
}

static void by_basic(struct rest_call *call, struct http_text encoded,
                     rest_step next)
{
    char *plain = arena_alloc(&call->arena, encoded.n + 1);
    struct http_text rest = {plain, 0};
    if (!base64_read(encoded.p, encoded.n, plain, encoded.n, &rest.n)) {
        rest.n = 0;
    }
    struct http_text user = http_text_take(&rest, ':');
    rest_authenticate_password(call, (struct wire_str){user.p, (int32_t)user.n},
                               (struct wire_str){rest.p, (int32_t)rest.n},
                               next);
}

/* ---- tokens -------------------------------------------------------------- */
static void await_key(struct rest_call *call);

static void check_token(struct rest_call *call)
{
    struct login_attempt *a = call_of(call)->login;
    const struct wire_str parts[] = {WIRE_STR("n,,\001auth=Bearer "), a->token,
                                     WIRE_STR("\001\001")};
    enum sasl_state state =
        http_text_is_token((struct http_text){a->token.p, (size_t)a->token.n})
            ? step(call, parts, WIRE_STR(""))
            : SASL_REFUSED;
    if (state == SASL_AWAITS_KEY) {
        rest_after(call, JWS_WAIT_POLL_MS, await_key);
    } else if (state != SASL_DONE) {
        deny(call,
             "The token is invalid or has expired. The broker's log has the "
             "reason.");
    } else {
        call_of(call)->identity.expires_ms = a->sasl.expires_ms;
        admit(call, a->sasl.user, REST_BY_TOKEN);
    }
}

static void await_key(struct rest_call *call)
{
    if (sasl_key_wait_is_over(&call_of(call)->login->sasl,
                              env_now_ms(call->shard->env))) {
        check_token(call);
    } else {
        rest_after(call, JWS_WAIT_POLL_MS, await_key);
    }
}

void rest_authenticate_token(struct rest_call *call, struct wire_str token,
                             rest_step next)
{
    struct login_attempt *a = attempt_new(call, next);
    a->token = token;
    if (rules_of(call) == NULL ||
        !sasl_choose(&a->sasl, TOKENS, strlen(TOKENS))) {
        deny(call,
             "This listener does not accept bearer tokens. Use another method, "
             "or check http.security.listener.");
    } else if (sasl_lacks_keys(&a->sasl)) {
        rest_fail(call, HTTP_UNAVAILABLE,
                  "The broker has not loaded its OAuth keys yet. Try again.");
    } else {
        check_token(call);
    }
}

/* ---- OpenID Connect ------------------------------------------------------ */
static void by_oidc_cookie(struct rest_call *call, struct http_text cookie,
                           rest_step next)
{
    const struct oidc_session *session = rest_oidc_session_read(call, cookie);
    const char *problem = session == NULL
                              ? invalid_session
                              : rest_oidc_session_problem(call, session);
    attempt_new(call, next)->session = session;
    if (session == NULL) {
        deny(call, problem);
        return;
    }
    if (problem != NULL) {
        /* Every session ends, so this is not logged as a failed login. */
        call_of(call)->login->why = problem;
        rest_after(call, LIMIT_REFUSAL_MS, next);
        return;
    }
    call_of(call)->identity.expires_ms = session->expires_ms;
    call->groups = session->person.groups;
    admit(call, session->person.user, REST_BY_OIDC);
}

const struct oidc_session *rest_oidc_session(struct rest_call *call)
{
    const struct login_attempt *a = call_of(call)->login;
    return a != NULL ? a->session : NULL;
}

/* ---- requests ------------------------------------------------------------ */
static void by_cookie(struct rest_call *call, rest_step next)
{
    struct http_text proof = rest_cookie(call, REST_COOKIE);
    struct http_text kind = http_text_take(&proof, '.');
    if (http_text_is(kind, REST_COOKIE_TOKEN)) {
        rest_authenticate_token(
            call, (struct wire_str){proof.p, (int32_t)proof.n}, next);
        return;
    }
    if (http_text_is(kind, REST_COOKIE_OIDC)) {
        by_oidc_cookie(call, proof, next);
        return;
    }
    if (!http_text_is(kind, REST_COOKIE_PASSWORD)) {
        next(call);
        return;
    }
    (void)attempt_new(call, next);
    const char *user = password_cookie_read(call, proof);
    if (user != NULL) {
        admit(call, user, REST_BY_PASSWORD);
    } else {
        deny(call, invalid_session);
    }
}

void rest_authenticate(struct rest_call *call, rest_step next)
{
    struct call *c = call_of(call);
    struct http_text value =
        http_request_field(&call->request, "authorization");
    struct http_text scheme = http_text_take(&value, ' ');
    value = http_text_trim(value);
    if (!c->home->settings.security.sasl) {
        const char *user = c->identity.certificate_user;
        c->identity.method = user != NULL ? REST_BY_CERTIFICATE : REST_BY_NONE;
        call->user = user != NULL ? user : "ANONYMOUS";
        next(call);
    } else if (http_text_is_word(scheme, "basic")) {
        by_basic(call, value, next);
    } else if (http_text_is_word(scheme, "bearer")) {
        rest_authenticate_token(
            call, (struct wire_str){value.p, (int32_t)value.n}, next);
    } else {
        by_cookie(call, next);
    }
}

/* Whether a browser script sent the request. Such a request gets no Basic
 * challenge, which would open the browser's own login dialog. */
static bool is_from_script(const struct rest_call *call)
{
    struct http_text mode =
        http_request_field(&call->request, "sec-fetch-mode");
    return (mode.p != NULL && !http_text_is(mode, "navigate")) ||
           http_request_field(&call->request, "x-requested-with").p != NULL ||
           rest_cookie(call, REST_COOKIE).p != NULL;
}

void rest_fail_unauthenticated(struct rest_call *call)
{
    const struct login_attempt *a = call_of(call)->login;
    bool passwords = rest_takes_passwords(call),
         tokens = rest_takes_tokens(call);
    bool basic = passwords && !is_from_script(call);
    if (basic) {
        rest_header(call, "WWW-Authenticate",
                    "Basic realm=\"Flotilla\", charset=\"UTF-8\"");
    }
    if (tokens || !basic) {
        rest_header(call, "WWW-Authenticate", "Bearer realm=\"Flotilla\"");
    }
    if (a != NULL) {
        rest_fail(call, HTTP_UNAUTHORIZED, "%s", a->why);
        return;
    }
    rest_fail(call, HTTP_UNAUTHORIZED, "Authentication is required. %s",
              passwords ? "Send a username and password, as with `curl -u`."
              : tokens  ? "Send the header Authorization: Bearer TOKEN."
                        : "HTTP does not support Kerberos: name another "
                          "listener in http.security.listener.");
}
