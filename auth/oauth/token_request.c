#include "auth/oauth/token_request.h"

#include <jansson.h>
#include <stdio.h>
#include <string.h>

#include "base/digest.h"

const char *oauth_standard_error(const char *error, const char *otherwise)
{
    static const char *const codes[] = {
        "invalid_request",        "invalid_client",
        "invalid_grant",          "invalid_scope",
        "unauthorized_client",    "access_denied",
        "unsupported_grant_type", "unsupported_response_type",
        "server_error",           "temporarily_unavailable",
        "interaction_required",   "login_required",
        "consent_required"};
    for (size_t i = 0; error != NULL && i < sizeof codes / sizeof *codes; i++) {
        if (strcmp(error, codes[i]) == 0) {
            return codes[i];
        }
    }
    return otherwise;
}

const char *oauth_basic_header(const char *client_id, const char *secret,
                               struct arena *arena)
{
    const char *pair = arena_printf(arena, "%s:%s", client_id, secret);
    char *basic = arena_alloc(arena, BASE64_SIZE(strlen(pair)));
    base64_write(pair, strlen(pair), basic);
    return arena_printf(arena, "Basic %s", basic);
}

static void on_response(struct https_get *http, const void *data, size_t size,
                        const char *failure)
{
    struct token_request *request = http->arg;
    char why[400] = "";
    json_t *json = data != NULL ? json_loadb(data, size, 0, NULL) : NULL;
    const char *token =
        json_string_value(json_object_get(json, "access_token"));
    int64_t seconds = json_integer_value(json_object_get(json, "expires_in"));
    if (data == NULL) {
        snprintf(why, sizeof why,
                 "the request to the token endpoint failed: %s", failure);
    } else if (http->status != 200 || token == NULL || token[0] == '\0') {
        snprintf(why, sizeof why,
                 "the token endpoint returned no token: %s (HTTP %d); check "
                 "sasl.oauthbearer.client.id and the client secret",
                 oauth_standard_error(
                     json_string_value(json_object_get(json, "error")),
                     "the response has no access_token"),
                 http->status);
        token = NULL;
    }
    arena_free(&request->arena);
    request->cb(request, token,
                seconds > 0 && seconds <= INT32_MAX ? seconds * 1000 : 0, why);
    json_decref(json);
}

void token_request_begin(struct token_request *request,
                         const struct token_endpoint *endpoint, struct env *env,
                         struct tls_context *context)
{
    struct arena *a = &request->arena;
    request->http = (struct https_get){
        .cb = on_response,
        .arg = request,
        .env = env,
        .authorization =
            oauth_basic_header(endpoint->client_id, endpoint->secret, a),
        .form =
            arena_printf(a, "grant_type=client_credentials%s%s",
                         endpoint->scope[0] != '\0' ? "&scope=" : "",
                         https_url_escape(a, wire_str_of(endpoint->scope)))};
    https_get_begin(&request->http, context, endpoint->url, OAUTH_TOKEN_MAX);
}
