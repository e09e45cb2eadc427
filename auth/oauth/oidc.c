#include "auth/oauth/oidc.h"

#include <jansson.h>
#include <stdio.h>

#include "auth/oauth/jwt.h"
#include "auth/oauth/jwt_groups.h"
#include "auth/oauth/token_request.h"
#include "base/assert.h"

#define DISPLAY_NAME_MAX 128

static const char *text_at(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

static bool is_text(const json_t *value, const char *text)
{
    return json_is_string(value) && strcmp(json_string_value(value), text) == 0;
}

static bool is_header_word(const char *text)
{
    size_t n = 0;
    while (text != NULL && text[n] > ' ' && text[n] <= '~') {
        n++;
    }
    return n > 0 && text[n] == '\0';
}

static const char *escape(struct arena *arena, const char *text)
{
    return https_url_escape(arena, wire_str_of(text));
}

/* ---- discovery ----------------------------------------------------------- */
const char *oidc_discovery_url(const struct oidc_settings *s,
                               struct arena *arena)
{
    return arena_printf(arena, "%.*s/.well-known/openid-configuration",
                        oidc_url_base_size(s->issuer), s->issuer);
}

static bool endpoint_read(const struct oidc_settings *s, const char *url,
                          char out[LIMIT_OIDC_URL])
{
    if (url == NULL || !oidc_url_is_secure(url) ||
        (https_url_is_plain(url) && !https_url_is_plain(s->issuer))) {
        return false;
    }
    snprintf(out, LIMIT_OIDC_URL, "%s", url);
    return true;
}

/* Entra supports PKCE without announcing it, so an absent list passes. */
static bool supports_pkce(const json_t *methods)
{
    bool found = methods == NULL;
    for (size_t i = 0; i < json_array_size(methods); i++) {
        found |= is_text(json_array_get(methods, i), "S256");
    }
    return found;
}

static const char *discovery_check(const struct oidc_settings *s,
                                   const json_t *json,
                                   struct oidc_endpoints *out,
                                   struct arena *arena)
{
    const char *issuer = text_at(json, "issuer");
    if (issuer == NULL) {
        return "the response is not a discovery document";
    }
    if (strcmp(issuer, s->issuer) != 0) {
        return arena_printf(arena,
                            "console.oidc.issuer must be exactly the "
                            "provider's issuer, which is %.200s",
                            issuer);
    }
    if (!endpoint_read(s, text_at(json, "authorization_endpoint"),
                       out->authorization) ||
        !endpoint_read(s, text_at(json, "token_endpoint"), out->token) ||
        !endpoint_read(s, text_at(json, "jwks_uri"), out->keys)) {
        return "authorization_endpoint, token_endpoint or jwks_uri is missing "
               "or is not an https URL";
    }
    if (!supports_pkce(
            json_object_get(json, "code_challenge_methods_supported"))) {
        return "the provider does not support PKCE with S256";
    }
    if (!endpoint_read(s, text_at(json, "userinfo_endpoint"), out->user_info) ||
        !oidc_is_same_origin(out->token, out->user_info)) {
        out->user_info[0] = '\0';
    }
    out->sends_issuer = json_is_true(json_object_get(
        json, "authorization_response_iss_parameter_supported"));
    return NULL;
}

const char *oidc_discovery_read(const struct oidc_settings *s, const void *json,
                                size_t size, struct oidc_endpoints *out,
                                struct arena *arena)
{
    struct oidc_endpoints found = {0};
    json_t *document = json_loadb(json, size, JSON_REJECT_DUPLICATES, NULL);
    const char *why = discovery_check(s, document, &found, arena);
    json_decref(document);
    if (why == NULL) {
        *out = found;
    }
    return why;
}

/* ---- the authorization request and its response -------------------------- */
bool oidc_is_console_page(const char *page)
{
    return is_header_word(page) && strlen(page) <= LIMIT_OIDC_PAGE &&
           strncmp(page, "#/", 2) == 0;
}

static const char *redirect_uri(const struct oidc_settings *s,
                                struct arena *arena)
{
    return escape(arena, arena_printf(arena, "%.*s" OIDC_CALLBACK_PATH,
                                      oidc_url_base_size(s->console_url),
                                      s->console_url));
}

/* "openid", then the other configured scopes. */
static const char *scope_of(const struct oidc_settings *s, struct arena *arena)
{
    const char *scope = "openid";
    for (const char *at = s->scopes; *(at += strspn(at, ", ")) != '\0';) {
        size_t n = strcspn(at, ", ");
        const char *item = arena_printf(arena, "%.*s", (int)n, at);
        if (strcmp(item, "openid") != 0) {
            scope = arena_printf(arena, "%s %s", scope, item);
        }
        at += n;
    }
    return escape(arena, scope);
}

const char *oidc_authorization_url(const struct oidc_settings *s,
                                   const struct oidc_endpoints *endpoints,
                                   const struct oidc_login *login,
                                   struct arena *arena)
{
    uint8_t hash[DIGEST_MAX];
    char challenge[BASE64_SIZE(DIGEST_MAX)];
    digest_hash(DIGEST_SHA256, login->verifier, strlen(login->verifier), hash);
    base64url_write(hash, digest_size(DIGEST_SHA256), challenge);
    return arena_printf(
        arena,
        "%s%cresponse_type=code&client_id=%s&redirect_uri=%s&scope=%s&state=%s"
        "&nonce=%s&code_challenge=%s&code_challenge_method=S256%s",
        endpoints->authorization,
        strchr(endpoints->authorization, '?') != NULL ? '&' : '?',
        escape(arena, s->client_id), redirect_uri(s, arena), scope_of(s, arena),
        login->state, login->nonce, challenge,
        login->reauthenticate ? "&prompt=login" : "");
}

const char *oidc_callback_check(const struct oidc_settings *s,
                                const struct oidc_endpoints *endpoints,
                                const struct oidc_callback *callback,
                                struct arena *arena)
{
    if (callback->issuer != NULL ? strcmp(callback->issuer, s->issuer) != 0
                                 : endpoints->sends_issuer) {
        return "the callback's iss is missing or is not console.oidc.issuer";
    }
    if (callback->error != NULL) {
        return arena_printf(
            arena, "the identity provider returned %s",
            oauth_standard_error(callback->error, "a nonstandard error"));
    }
    if (callback->code == NULL || callback->code[0] == '\0') {
        return "the callback has no code";
    }
    return NULL;
}

/* ---- the token request and its response ---------------------------------- */
struct oidc_token_request oidc_token_request(const struct oidc_settings *s,
                                             const struct oidc_login *login,
                                             const char *code,
                                             struct arena *arena)
{
    /* Both are escaped in the header too (RFC 6749, 2.3.1). */
    const char *id = escape(arena, s->client_id);
    const char *secret = escape(arena, s->client_secret);
    struct oidc_token_request r = {
        .form = arena_printf(arena,
                             "grant_type=authorization_code&code=%s"
                             "&redirect_uri=%s&code_verifier=%s",
                             escape(arena, code), redirect_uri(s, arena),
                             login->verifier)};
    if (secret[0] == '\0') {
        r.form = arena_printf(arena, "%s&client_id=%s", r.form, id);
    } else if (s->secret_in_form) {
        r.form = arena_printf(arena, "%s&client_id=%s&client_secret=%s", r.form,
                              id, secret);
    } else {
        r.authorization = oauth_basic_header(id, secret, arena);
    }
    return r;
}

const char *oidc_token_response_read(int status, const void *json, size_t size,
                                     const char **id_token,
                                     const char **access_token,
                                     struct arena *arena)
{
    json_t *response = json_loadb(json, size, JSON_REJECT_DUPLICATES, NULL);
    const char *token = text_at(response, "id_token");
    const char *error =
        oauth_standard_error(text_at(response, "error"), "no ID token");
    const char *why = NULL;
    if (status == 200 && token != NULL) {
        const char *access = text_at(response, "access_token");
        *id_token = arena_strdup(arena, token);
        *access_token =
            is_header_word(access) ? arena_strdup(arena, access) : NULL;
    } else {
        why = arena_printf(arena, "the token endpoint returned %s (HTTP %d)%s",
                           error, status,
                           strstr(error, "_client") != NULL
                               ? "; check the console.oidc.client.* settings"
                               : "");
    }
    json_decref(response);
    return why;
}

/* ---- the ID token -------------------------------------------------------- */
static bool has_audience(const json_t *audience, const char *client_id)
{
    bool found = is_text(audience, client_id);
    for (size_t i = 0; i < json_array_size(audience); i++) {
        found |= is_text(json_array_get(audience, i), client_id);
    }
    return found;
}

static const char *binding_check(const struct oidc_settings *s,
                                 const struct oidc_id_token *token,
                                 const json_t *claims)
{
    const json_t *audience = json_object_get(claims, "aud");
    const json_t *party = json_object_get(claims, "azp");
    double issued_ms = json_number_value(json_object_get(claims, "iat")) * 1000;
    if (!is_text(json_object_get(claims, "iss"), s->issuer)) {
        return "the token's issuer is not console.oidc.issuer";
    }
    if (!has_audience(audience, s->client_id)) {
        return "the token's audience is not console.oidc.client.id";
    }
    if (party == NULL && json_array_size(audience) > 1) {
        return "the token has several audiences, but no azp";
    }
    if (party != NULL && !is_text(party, s->client_id)) {
        return "the token's azp is not console.oidc.client.id";
    }
    if (!is_text(json_object_get(claims, "nonce"), token->nonce)) {
        return "the token's nonce is not that of this login";
    }
    if (issued_ms > (double)(token->now_ms + s->skew_ms)) {
        return "the token was issued in the future (iat); check the clocks of "
               "the broker and the identity provider";
    }
    return NULL;
}

static bool is_name(const char *text, size_t max)
{
    size_t n = 0;
    while (text != NULL && (unsigned char)text[n] >= ' ' && text[n] != 0x7f) {
        n++;
    }
    return n > 0 && n <= max && text[n] == '\0';
}

static const char *display_name_of(const json_t *claims)
{
    static const char *const names[] = {"name", "preferred_username", "email"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (is_name(text_at(claims, names[i]), DISPLAY_NAME_MAX)) {
            return text_at(claims, names[i]);
        }
    }
    return "";
}

static const char *user_check(const struct oidc_settings *s,
                              const json_t *claims)
{
    const json_t *verified = json_object_get(claims, "email_verified");
    if (!is_name(text_at(claims, "sub"), SCRAM_USER_MAX)) {
        return "the token has no valid subject (sub)";
    }
    if (!is_name(text_at(claims, s->user_claim),
                 SCRAM_USER_MAX - strlen(s->user_prefix))) {
        return "the token has no valid user name in the claim that "
               "console.oidc.user.claim.name names";
    }
    if (strcmp(s->user_claim, "email") == 0 && verified != NULL &&
        !json_is_true(verified) && !is_text(verified, "true")) {
        return "the token's email address is not verified";
    }
    return NULL;
}

static const char *person_read(const struct oidc_settings *s,
                               const json_t *claims, int64_t now_ms,
                               struct oidc_person *out, struct arena *arena)
{
    const struct jwt_rules rules = {
        .audiences = arena_strdup(arena, s->client_id),
        .user_claim = arena_strdup(arena, s->user_claim),
        .scope_claim = arena_strdup(arena, "scope"),
        .groups_claim = s->groups_claim[0] != '\0'
                            ? arena_strdup(arena, s->groups_claim)
                            : NULL,
        .skew_ms = s->skew_ms};
    struct jwt jwt = {0};
    const char *why = jwt_claims_check(&rules, claims, now_ms, &jwt);
    if (why == NULL) {
        *out = (struct oidc_person){
            .user = arena_printf(arena, "%s%s", s->user_prefix, jwt.user),
            .display_name = arena_strdup(arena, display_name_of(claims)),
            .subject = arena_strdup(arena, text_at(claims, "sub")),
            .groups = name_list_copy(arena, name_list_of(&jwt.groups))};
    }
    buffer_free(&jwt.groups);
    return why;
}

enum oidc_verdict oidc_id_token_check(const struct oidc_settings *s,
                                      const struct jws_keys *keys,
                                      const struct oidc_id_token *token,
                                      struct oidc_person *out, const char **why,
                                      struct arena *arena)
{
    bool missed;
    json_t *claims =
        jwt_open(keys, token->text, strlen(token->text), why, &missed);
    if (claims == NULL) {
        return missed ? OIDC_UNKNOWN_KEY : OIDC_BAD_SIGNATURE;
    }
    *why = binding_check(s, token, claims);
    if (*why == NULL) {
        *why = user_check(s, claims);
    }
    if (*why == NULL) {
        *why = person_read(s, claims, token->now_ms, out, arena);
    }
    json_decref(claims);
    return *why == NULL ? OIDC_ACCEPTED : OIDC_BAD_CLAIMS;
}

/* ---- UserInfo ------------------------------------------------------------ */
const char *oidc_user_info_read(const struct oidc_settings *s, const void *json,
                                size_t size, struct oidc_person *person,
                                struct arena *arena)
{
    ASSERT(person->groups.size == 0);
    json_t *claims = json_loadb(json, size, JSON_REJECT_DUPLICATES, NULL);
    struct buffer groups = {0};
    if (claims == NULL) {
        return NULL;
    }
    const char *why =
        is_text(json_object_get(claims, "sub"), person->subject)
            ? jwt_groups_read(claims, s->groups_claim, &groups)
            : "the UserInfo response is about another subject (sub)";
    if (why == NULL) {
        person->groups = name_list_copy(arena, name_list_of(&groups));
    }
    if (why == NULL && person->display_name[0] == '\0') {
        person->display_name = arena_strdup(arena, display_name_of(claims));
    }
    buffer_free(&groups);
    json_decref(claims);
    return why;
}
