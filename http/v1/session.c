/* /v1/session: a login for browsers. The cookie is self-contained, so the
 * brokers store nothing. */
#include "base/env/env_clock.h"
#include "broker/shard/shard.h"
#include "http/auth/authenticate.h"
#include "http/auth/cookies.h"
#include "http/auth/oidc_session.h"
#include "http/auth/password.h"
#include "http/call/controller.h"
#include "http/call/kafka.h"
#include "http/limits.h"
#include "http/v1/v1.h"

static void describe(struct rest_call *call)
{
    static const char *const methods[] = {"none", "password", "token",
                                          "certificate", "oidc"};
    const struct rest_identity *id = &call_of(call)->identity;
    const struct oidc_session *session = rest_oidc_session(call);
    struct json_out *o = &call->out;
    json_out_object(o, NULL);
    json_out_text(o, "user", call->user);
    json_out_text(o, "method", methods[id->method]);
    if (id->expires_ms > 0) {
        json_out_int(o, "expires_ms", id->expires_ms);
    } else {
        json_out_null(o, "expires_ms");
    }
    bool named = call->user != NULL && session != NULL &&
                 session->person.display_name[0] != '\0';
    json_out_text(o, "display_name",
                  named ? session->person.display_name : NULL);
    json_out_bool(o, "oidc_enabled", rest_oidc_settings(call) != NULL);
    json_out_bool(o, "oidc_session_ended",
                  call->user == NULL && session != NULL);
    json_out_bool(o, "oidc_groups_missing",
                  call->user != NULL && session != NULL &&
                      !oidc_session_had_groups(session));
    json_out_array(o, "roles");
    if (call->user != NULL) {
        struct name_list roles = rest_roles(call);
        for (const char *r = NULL; (r = name_list_next(roles, r)) != NULL;) {
            json_out_text(o, NULL, r);
        }
    }
    json_out_end(o);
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

static void begin_password_session(struct rest_call *call)
{
    call_of(call)->identity.expires_ms =
        env_machine_ms(call->shard->env) + LIMIT_REST_SESSION_MS;
    rest_set_session_cookie(
        call,
        arena_printf(&call->arena, REST_COOKIE_PASSWORD ".%s",
                     password_cookie_write(call)),
        false);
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
        rest_set_session_cookie(
            call, arena_printf(&call->arena, REST_COOKIE_TOKEN ".%s", token->p),
            false);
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
    rest_set_session_cookie(call, "", false);
    rest_respond(call, HTTP_NO_CONTENT);
}
