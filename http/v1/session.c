/* /v1/session: a login for browsers. The cookie is self-contained, so the
 * brokers store nothing. */
#include "base/env/env_clock.h"
#include "broker/shard/shard.h"
#include "http/auth/authenticate.h"
#include "http/auth/password.h"
#include "http/call/controller.h"
#include "http/limits.h"
#include "http/v1/v1.h"

static void describe(struct rest_call *call)
{
    static const char *const methods[] = {"none", "password", "token",
                                          "certificate"};
    const struct rest_identity *id = &call_of(call)->identity;
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_text(o, "user", call->user);
    json_out_text(o, "method", methods[id->method]);
    if (id->expires_ms > 0) {
        json_out_int(o, "expires_ms", id->expires_ms);
    } else {
        json_out_null(o, "expires_ms");
    }
    json_out_array(o, "login_methods");
    if (rest_takes_passwords(call)) {
        json_out_text(o, NULL, "password");
    }
    if (rest_takes_tokens(call)) {
        json_out_text(o, NULL, "token");
    }
    rest_respond(call, HTTP_OK);
}

void v1_session_describe(struct rest_call *call)
{
    rest_authenticate(call, describe);
}

/* Sets the session cookie. It is marked Secure with TLS, or if the Origin
 * header shows that a proxy has terminated TLS. */
static void set_cookie(struct rest_call *call, const char *value)
{
    struct http_text origin = http_request_field(&call->request, "origin");
    bool secure =
        call->tls || http_text_is(http_text_take(&origin, ':'), "https");
    rest_header(
        call, "Set-Cookie",
        arena_printf(&call->arena,
                     REST_COOKIE "=%s; Path=/; HttpOnly; SameSite=Strict%s%s",
                     value, secure ? "; Secure" : "",
                     value[0] == '\0' ? "; Max-Age=0" : ""));
}

static void begin_password_session(struct rest_call *call)
{
    call_of(call)->identity.expires_ms =
        env_machine_ms(call->shard->env) + LIMIT_REST_SESSION_MS;
    set_cookie(call, arena_printf(&call->arena, REST_COOKIE_PASSWORD ".%s",
                                  password_cookie_write(call)));
    describe(call);
}

static void logged_in(struct rest_call *call)
{
    struct rest_identity *id = &call_of(call)->identity;
    const struct wire_str *token = call->state;
    if (call->user == NULL) {
        rest_fail_unauthenticated(call);
        return;
    }
    if (id->method == REST_BY_TOKEN) {
        set_cookie(call, arena_printf(&call->arena, REST_COOKIE_TOKEN ".%s",
                                      token->p));
        describe(call);
    } else {
        rest_secret_ensure(call, begin_password_session);
    }
}

void v1_session_create(struct rest_call *call)
{
    struct wire_str *token = call->state = REST_NEW(call, struct wire_str, 1);
    struct wire_str user, password;
    if (!rest_field_str(call, call->json, "token", REST_OPTIONAL, token)) {
        return;
    }
    if (token->n > LIMIT_REST_COOKIE) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The token has more than %d bytes, which is too long for a "
                  "cookie. Send it in the Authorization header.",
                  LIMIT_REST_COOKIE);
    } else if (token->p != NULL) {
        rest_authenticate_token(call, *token, logged_in);
    } else if (rest_field_str(call, call->json, "username", REST_REQUIRED,
                              &user) &&
               rest_field_str(call, call->json, "password", REST_REQUIRED,
                              &password)) {
        rest_authenticate_password(call, user, password, logged_in);
    }
}

void v1_session_delete(struct rest_call *call)
{
    set_cookie(call, "");
    rest_respond(call, HTTP_NO_CONTENT);
}
