/* /v1/session/oidc: the console's login with OpenID Connect. The page posts to
 * it, and opens the returned URL at the identity provider. That sends the
 * browser to the callback, perhaps on another broker, which sets the session
 * cookie and redirects to the console.
 *
 * Invariant: the callback contacts the provider only for a state that matches a
 * login cookie, and redirects only to console.url. */
#include "auth/oauth/https_get.h"
#include "auth/oauth/oidc_provider.h"
#include "base/env/env_clock.h"
#include "base/log/log.h"
#include "http/auth/authenticate.h"
#include "http/auth/cookies.h"
#include "http/auth/oidc_session.h"
#include "http/call/call_impl.h"
#include "http/call/controller.h"
#include "http/v1/v1.h"
#include "metadata/image/image.h"
#include "metadata/security/roles.h"
#include "net/front.h"

/* The cookie's name ends with the start of the state, so that each tab has its
 * own. */
#define LOGIN_COOKIE "flotilla_login_"
#define HOME_PAGE "#/"

/* The values of ?login_error=, which console/src/app/Login.tsx explains. */
#define FAILED_STATE "state"
#define FAILED_DENIED "denied"
#define FAILED_UNAVAILABLE "unavailable"
#define FAILED_REJECTED "rejected"
#define FAILED_GROUPS "groups"

struct flow {
    struct rest_call *call;
    struct oidc_provider *provider;
    const struct oidc_settings *settings;
    struct oidc_key key;
    bool begins; /* false in the callback */
    struct oidc_login login;
    struct oidc_callback callback;
    /* The visit to shard 0, and its results. */
    struct shard_task task;
    rest_step after_task;
    struct oidc_endpoints endpoints;
    bool may_check; /* the rate limit allows checking the provider */
    struct login_sender sender;
    /* A request to the provider, and the results of a token request. */
    struct https_get get;
    struct wire_str response;
    struct jws_wait key_wait;
    struct oidc_id_token token;
    const char *access_token; /* NULL: none that a header can carry */
    enum oidc_verdict verdict;
    struct oidc_person person;
    const char *why;
};

/* Returns NULL if the call has failed. */
static struct flow *flow_new(struct rest_call *call)
{
    struct oidc_provider *provider = front_oidc(call->shard->broker);
    if (provider == NULL) {
        rest_fail(call, HTTP_NOT_FOUND,
                  "Single sign-on is not configured on this broker. Set "
                  "console.oidc.issuer.");
        return NULL;
    }
    struct flow *f = call->state = REST_NEW(call, struct flow, 1);
    f->call = call;
    f->provider = provider;
    f->settings = &provider->settings;
    f->login.return_to = HOME_PAGE;
    return f;
}

/* ---- the provider's endpoints, from shard 0, and requests to them -------- */
static bool has_endpoints(const struct flow *f)
{
    return f->endpoints.token[0] != '\0';
}

static void on_first_shard(struct shard_task *task)
{
    struct flow *f = task->arg;
    uint64_t now_ms = env_now_ms(task->to->env);
    f->endpoints = f->provider->endpoints;
    f->may_check = f->begins && has_endpoints(f) &&
                   oidc_provider_admit_check(f->provider, now_ms);
    shard_task_end(task);
}

static void on_own_shard(struct shard_task *task)
{
    struct flow *f = task->arg;
    if (rest_release(f->call)) {
        f->after_task(f->call);
    }
}

static void load_endpoints(struct flow *f, rest_step next)
{
    struct rest_call *call = f->call;
    if (call_of(call)->home->closing) {
        next(call);
        return;
    }
    f->after_task = next;
    f->task = (struct shard_task){
        .start = on_first_shard, .finish = on_own_shard, .arg = f};
    rest_hold(call);
    shard_task_begin(&f->task, call->shard,
                     broker_shard(call->shard->broker, 0));
}

static void cancel_request(struct rest_call *call)
{
    https_get_stop(&((struct flow *)call->state)->get);
}

/* Sends f->get, whose callback must begin with request_ended. */
static void request_begin(struct flow *f, const char *url, size_t limit)
{
    f->get.arg = f;
    f->get.env = f->call->shard->env;
    rest_hold(f->call);
    call_of(f->call)->cancel = cancel_request;
    https_get_begin(&f->get, f->provider->context, url, limit);
}

/* Returns false if the call has ended too. */
static bool request_ended(struct flow *f)
{
    call_of(f->call)->cancel = NULL;
    return rest_release(f->call);
}

/* ---- login cookies ------------------------------------------------------- */
static const char *login_cookie_name(struct rest_call *call, const char *state)
{
    return arena_printf(&call->arena, LOGIN_COOKIE "%.8s", state);
}

/* An empty value removes the cookie. It is Lax, because the browser comes to
 * the callback from another site. */
static void set_login_cookie(struct flow *f, const char *name,
                             const char *value)
{
    const char *url = f->settings->console_url;
    rest_header(f->call, "Set-Cookie",
                arena_printf(&f->call->arena,
                             "%s=%s; Path=%s" OIDC_PATH
                             "; Max-Age=%d; HttpOnly; SameSite=Lax%s",
                             name, value, rest_console_path(f->call),
                             value[0] != '\0' ? LIMIT_REST_LOGIN_MS / 1000 : 0,
                             https_url_is_plain(url) ? "" : "; Secure"));
}

/* Keeps abandoned logins from filling the request head. Browsers send the
 * oldest cookie first. */
static void remove_oldest_login(struct flow *f)
{
    struct http_text all = http_request_field(&f->call->request, "cookie");
    struct http_text oldest = {0};
    int n = 0;
    while (all.n > 0) {
        struct http_text item = http_text_trim(http_text_take(&all, ';'));
        struct http_text name = http_text_take(&item, '=');
        if (name.n > strlen(LOGIN_COOKIE) && http_text_is_token(name) &&
            memcmp(name.p, LOGIN_COOKIE, strlen(LOGIN_COOKIE)) == 0 &&
            n++ == 0) {
            oldest = name;
        }
    }
    if (n >= LIMIT_REST_LOGINS) {
        set_login_cookie(
            f, arena_printf(&f->call->arena, "%.*s", (int)oldest.n, oldest.p),
            "");
    }
}

/* ---- the start ----------------------------------------------------------- */
static void fail_unavailable(struct rest_call *call)
{
    rest_fail(call, HTTP_UNAVAILABLE,
              "The identity provider is unavailable. The broker's log has "
              "the reason.");
}

static void respond_with_url(struct rest_call *call)
{
    struct flow *f = call->state;
    uint8_t random[OIDC_SECRET_SIZE];
    if (!has_endpoints(f) || !rest_oidc_key(call, &f->key)) {
        fail_unavailable(call);
        return;
    }
    digest_random(random, sizeof random);
    const char *cookie = oidc_login_write(
        &f->key, random, env_machine_ms(call->shard->env) + LIMIT_REST_LOGIN_MS,
        &f->login, &call->arena);
    remove_oldest_login(f);
    set_login_cookie(f, login_cookie_name(call, f->login.state), cookie);
    json_out_object(&call->out, NULL);
    json_out_text(&call->out, "url",
                  oidc_authorization_url(f->settings, &f->endpoints, &f->login,
                                         &call->arena));
    rest_respond_ok(call);
}

static void on_checked(struct https_get *get, const void *data, size_t size,
                       const char *why)
{
    struct flow *f = get->arg;
    struct rest_call *call = f->call;
    (void)size;
    if (!request_ended(f)) {
        return;
    }
    if (data == NULL) {
        rest_log_failed_login(
            call,
            arena_printf(&call->arena,
                         "the identity provider is unavailable: %s", why));
        fail_unavailable(call);
    } else {
        respond_with_url(call);
    }
}

/* A browser that is sent to a provider that is down shows only its own error
 * page. Above the rate limit, the login begins without this check. */
static void check_provider(struct rest_call *call)
{
    struct flow *f = call->state;
    if (f->may_check) {
        f->get = (struct https_get){.cb = on_checked};
        request_begin(f, oidc_discovery_url(f->settings, &call->arena),
                      LIMIT_OIDC_DISCOVERY);
    } else {
        respond_with_url(call);
    }
}

static void secret_exists(struct rest_call *call)
{
    load_endpoints(call->state, check_provider);
}

/* A page elsewhere would get a cookie that the callback never receives. */
static bool is_from_console_url(struct flow *f)
{
    struct http_text origin = http_request_field(&f->call->request, "origin");
    return origin.p == NULL ||
           oidc_is_same_origin(
               f->settings->console_url,
               arena_printf(&f->call->arena, "%.*s", (int)origin.n, origin.p));
}

void v1_oidc_begin(struct rest_call *call)
{
    struct flow *f = flow_new(call);
    struct wire_str page = WIRE_STR(HOME_PAGE);
    if (f == NULL ||
        !rest_field_str(call, call->json, "return_to", REST_OPTIONAL, &page) ||
        !rest_field_bool(call, call->json, "reauthenticate",
                         &f->login.reauthenticate)) {
        return;
    }
    f->begins = true;
    f->login.return_to = arena_printf(&call->arena, "%.*s", page.n, page.p);
    if (!oidc_is_console_page(f->login.return_to)) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "`return_to` must be a page of the console, such as "
                  "#/topics, in at most %d printable ASCII characters.",
                  LIMIT_OIDC_PAGE);
    } else if (!is_from_console_url(f)) {
        rest_fail(
            call, HTTP_BAD_REQUEST,
            "To use single sign-on, open the console at %s (console.url).",
            f->settings->console_url);
    } else if (image_level(call->shard->image) < LEVEL_ACL_ROLES) {
        rest_fail(call, HTTP_CONFLICT,
                  "Single sign-on needs feature level %d. Upgrade every "
                  "broker, then run `flotilla cluster finalize`.",
                  LEVEL_ACL_ROLES);
    } else {
        rest_secret_ensure(call, secret_exists);
    }
}

/* ---- the callback -------------------------------------------------------- */
static void redirect_to_console(struct flow *f, const char *query)
{
    const char *url = f->settings->console_url;
    rest_header(
        f->call, "Location",
        arena_printf(&f->call->arena, "%.*s/%s%s", oidc_url_base_size(url), url,
                     query, f->login.return_to));
    rest_header(f->call, "Referrer-Policy", "no-referrer");
    rest_respond(f->call, HTTP_SEE_OTHER);
}

static void fail(struct flow *f, const char *kind, const char *why)
{
    rest_log_failed_login(f->call, why);
    redirect_to_console(f,
                        arena_printf(&f->call->arena, "?login_error=%s", kind));
}

/* May run on a worker thread. */
static void check_token(struct rest_call *call)
{
    struct flow *f = call->state;
    if (f->token.text == NULL) {
        f->why = oidc_token_response_read(f->get.status, f->response.p,
                                          (size_t)f->response.n, &f->token.text,
                                          &f->access_token, &call->arena);
    }
    if (f->token.text != NULL) {
        struct jws_keys *keys = jws_wait_take(&f->key_wait, f->provider->keys);
        f->verdict = oidc_id_token_check(f->settings, keys, &f->token,
                                         &f->person, &f->why, &call->arena);
        jws_keys_free(keys);
    }
}

static void log_login(struct flow *f)
{
    struct rest_call *call = f->call;
    struct name_list groups = f->person.groups;
    struct name_list roles =
        roles_resolve(image_acls(call->shard->image),
                      wire_str_of(f->person.user), groups, &call->arena);
    const char *names = "";
    int n_groups = 0;
    for (const char *g = NULL; (g = name_list_next(groups, g)) != NULL;) {
        n_groups++;
    }
    for (const char *r = NULL; strlen(names) < LOG_VALUE_MAX &&
                               (r = name_list_next(roles, r)) != NULL;) {
        names = arena_printf(&call->arena, "%s%s%s", names,
                             names[0] != '\0' ? "," : "", r);
    }
    log_info(
        "http",
        "logged in with single sign-on user=%s client=%s groups=%d roles=%s",
        LOG_VALUE(f->person.user), call_of(call)->identity.host, n_groups,
        LOG_VALUE(names));
}

static void begin_session(struct rest_call *call)
{
    struct flow *f = call->state;
    if (f->why != NULL) {
        fail(f, f->get.status >= 500 ? FAILED_UNAVAILABLE : FAILED_REJECTED,
             f->why);
    } else if (!rest_oidc_session_begin(call, &f->key, &f->person)) {
        fail(f, FAILED_GROUPS,
             arena_printf(&call->arena,
                          "roles name more groups of %.200s than fit into the "
                          "session cookie",
                          f->person.user));
    } else {
        login_budget_return(&f->provider->budget, &f->sender);
        log_login(f);
        redirect_to_console(f, "");
    }
}

static void keep_response(struct flow *f, const void *data, size_t size)
{
    f->response = (struct wire_str){
        size > 0 ? arena_copy(&f->call->arena, data, size) : "", (int32_t)size};
}

/* May run on a worker thread. */
static void read_user_info(struct rest_call *call)
{
    struct flow *f = call->state;
    f->why =
        oidc_user_info_read(f->settings, f->response.p, (size_t)f->response.n,
                            &f->person, &call->arena);
}

/* A login without the groups would skip the denials of their roles. So it goes
 * on only if the provider does not serve UserInfo to this client at all. */
static void on_user_info(struct https_get *get, const void *data, size_t size,
                         const char *why)
{
    struct flow *f = get->arg;
    struct rest_call *call = f->call;
    if (!request_ended(f)) {
        return;
    }
    if (data != NULL) {
        keep_response(f, data, size);
        rest_work(call, size, read_user_info, begin_session);
    } else if (get->status >= HTTP_BAD_REQUEST &&
               get->status <= HTTP_NOT_FOUND) {
        begin_session(call);
    } else {
        fail(f, FAILED_UNAVAILABLE,
             arena_printf(&call->arena,
                          "the request to the UserInfo endpoint failed: %s",
                          why));
    }
}

static bool needs_user_info(const struct flow *f)
{
    return f->why == NULL && f->person.groups.size == 0 &&
           f->settings->groups_claim[0] != '\0' &&
           f->endpoints.user_info[0] != '\0' && f->access_token != NULL;
}

static void request_user_info(struct flow *f)
{
    f->get =
        (struct https_get){.cb = on_user_info,
                           .authorization = arena_printf(
                               &f->call->arena, "Bearer %s", f->access_token)};
    request_begin(f, f->endpoints.user_info, LIMIT_OIDC_RESPONSE);
}

static void begin_check(struct rest_call *call);

static void await_key(struct rest_call *call)
{
    const struct flow *f = call->state;
    bool over = jws_wait_is_over(&f->key_wait, f->provider->keys,
                                 env_now_ms(call->shard->env));
    rest_after(call, over ? 0 : JWS_WAIT_POLL_MS,
               over ? begin_check : await_key);
}

static void token_checked(struct rest_call *call)
{
    struct flow *f = call->state;
    /* A provider that rotates its key need not change the key's id. */
    if (f->verdict == OIDC_BAD_SIGNATURE) {
        jws_slot_miss(f->provider->keys);
    }
    if (f->verdict == OIDC_UNKNOWN_KEY &&
        jws_wait_missed(&f->key_wait, f->provider->keys,
                        env_now_ms(call->shard->env))) {
        await_key(call);
    } else if (needs_user_info(f)) {
        request_user_info(f);
    } else {
        begin_session(call);
    }
}

static void begin_check(struct rest_call *call)
{
    struct flow *f = call->state;
    f->token.nonce = f->login.nonce;
    f->token.now_ms = env_machine_ms(call->shard->env);
    rest_work(call, (size_t)f->response.n, check_token, token_checked);
}

static void on_token_response(struct https_get *get, const void *data,
                              size_t size, const char *why)
{
    struct flow *f = get->arg;
    struct rest_call *call = f->call;
    f->provider->n_token_requests--;
    if (!request_ended(f)) {
        return;
    }
    if (data == NULL) {
        fail(f, FAILED_UNAVAILABLE,
             arena_printf(&call->arena,
                          "the request to the token endpoint failed: %s", why));
        return;
    }
    keep_response(f, data, size);
    begin_check(call);
}

static void request_token(struct flow *f)
{
    struct rest_call *call = f->call;
    struct oidc_token_request r = oidc_token_request(
        f->settings, &f->login, f->callback.code, &call->arena);
    f->get = (struct https_get){.cb = on_token_response,
                                .authorization = r.authorization,
                                .form = r.form};
    f->provider->n_token_requests++;
    request_begin(f, f->endpoints.token, LIMIT_OIDC_RESPONSE);
}

/* Each proxy appends an address, to the last header or in one of its own. */
static struct login_sender sender_of(const struct flow *f)
{
    struct wire_str hops[LOGIN_HOPS_MAX] = {
        wire_str_of(call_of(f->call)->identity.host)};
    int n = 1;
    for (struct http_text rest = f->call->request.fields; rest.n > 0;) {
        struct http_text line = http_text_take(&rest, '\n');
        if (!http_text_is_word(http_text_take(&line, ':'), "x-forwarded-for")) {
            continue;
        }
        while (line.n > 0) {
            struct http_text hop = http_text_trim(http_text_take(&line, ','));
            memmove(hops + 2, hops + 1, sizeof hops - 2 * sizeof *hops);
            hops[1] = (struct wire_str){hop.p, (int32_t)hop.n};
            n += n < LOGIN_HOPS_MAX;
        }
    }
    return login_sender_of(&f->key, hops, n);
}

static void check_callback(struct rest_call *call)
{
    struct flow *f = call->state;
    const char *why = oidc_callback_check(f->settings, &f->endpoints,
                                          &f->callback, &call->arena);
    if (!has_endpoints(f)) {
        fail(f, FAILED_UNAVAILABLE,
             "the broker is stopping, or has not loaded the identity "
             "provider's discovery document");
    } else if (why != NULL) {
        fail(f, f->callback.error != NULL ? FAILED_DENIED : FAILED_REJECTED,
             why);
    } else if (f->provider->n_token_requests >= LIMIT_OIDC_REQUESTS) {
        fail(f, FAILED_UNAVAILABLE,
             "too many requests are waiting for the token endpoint");
    } else if (!login_budget_take(&f->provider->budget, &f->sender,
                                  env_now_ms(call->shard->env))) {
        fail(f, FAILED_UNAVAILABLE,
             "too many logins from this address have failed");
    } else {
        request_token(f);
    }
}

static bool read_login(struct flow *f)
{
    struct rest_call *call = f->call;
    const char *state = rest_query(call, "state").p;
    if (state == NULL || !rest_oidc_key(call, &f->key)) {
        return false;
    }
    struct http_text cookie = rest_cookie(call, login_cookie_name(call, state));
    return cookie.n > 0 &&
           oidc_login_read(
               &f->key,
               arena_printf(&call->arena, "%.*s", (int)cookie.n, cookie.p),
               state, env_machine_ms(call->shard->env), &f->login,
               &call->arena);
}

void v1_oidc_callback(struct rest_call *call)
{
    struct flow *f = flow_new(call);
    if (f == NULL) {
        return;
    }
    if (!read_login(f)) {
        fail(f, FAILED_STATE,
             "the callback's state matches no valid login cookie; the login "
             "has expired, was already used, or began in another browser");
        return;
    }
    set_login_cookie(f, login_cookie_name(call, f->login.state), "");
    f->callback = (struct oidc_callback){.code = rest_query(call, "code").p,
                                         .issuer = rest_query(call, "iss").p,
                                         .error = rest_query(call, "error").p};
    f->sender = sender_of(f);
    load_endpoints(f, check_callback);
}
