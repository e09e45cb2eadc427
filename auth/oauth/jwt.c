#include "auth/oauth/jwt.h"

#include <jansson.h>
#include <string.h>

#include "auth/oauth/jwt_groups.h"
#include "base/mem.h"

/* The header is parsed before the signature is checked, so it is limited. */
#define HEADER_MAX ((size_t)64 << 10)
/* The end of the year 9999. Later times are invalid, so that milliseconds
 * cannot overflow. */
#define SECONDS_MAX 253402300799.0

/* The parts of a token, HEADER.CLAIMS.SIGNATURE, each in base64url. */
struct parts {
    const char *header, *claims, *signature;
    size_t n_header, n_claims, n_signature, n_signed;
};

static bool parts_find(const char *token, size_t size, struct parts *p)
{
    const char *end = token + size;
    const char *first = memchr(token, '.', size);
    const char *second =
        first == NULL ? NULL
                      : memchr(first + 1, '.', (size_t)(end - first - 1));
    if (second == NULL ||
        memchr(second + 1, '.', (size_t)(end - second - 1)) != NULL) {
        return false;
    }
    *p = (struct parts){.header = token,
                        .n_header = (size_t)(first - token),
                        .claims = first + 1,
                        .n_claims = (size_t)(second - first - 1),
                        .signature = second + 1,
                        .n_signature = (size_t)(end - second - 1),
                        .n_signed = (size_t)(second - token)};
    return true;
}

/* Decodes a part into a JSON object. Returns a new reference, or NULL. */
static json_t *part_read(const char *text, size_t size)
{
    size_t n = 0;
    char *plain = mem_alloc(size + 1);
    json_t *value = base64url_read(text, size, plain, size, &n)
                        ? json_loadb(plain, n, JSON_REJECT_DUPLICATES, NULL)
                        : NULL;
    mem_free(plain);
    if (!json_is_object(value)) {
        json_decref(value);
        value = NULL;
    }
    return value;
}

/* ---- the signature ------------------------------------------------------- */
static const char *signature_check(const struct jws_keys *keys,
                                   const json_t *header, const char *token,
                                   const struct parts *p, bool *missed)
{
    uint8_t signature[2048]; /* fits OpenSSL's largest RSA key */
    size_t n = 0;
    const char *algorithm = json_string_value(json_object_get(header, "alg"));
    const json_t *id = json_object_get(header, "kid");
    if (algorithm == NULL || (id != NULL && !json_is_string(id)) ||
        json_object_get(header, "crit") != NULL) {
        return "the token's header is invalid or unsupported (alg, kid or "
               "crit)";
    }
    if (!base64url_read(p->signature, p->n_signature, signature,
                        sizeof signature, &n)) {
        return "the token's signature is malformed";
    }
    enum jws_result r = keys == NULL
                            ? JWS_NO_KEY
                            : jws_check(keys, algorithm, json_string_value(id),
                                        token, p->n_signed, signature, n);
    *missed = r == JWS_NO_KEY;
    return r == JWS_RIGHT   ? NULL
           : r == JWS_WRONG ? "the token's signature is invalid"
           : r == JWS_NO_KEY
               ? "the token is signed with a key that is not in the JWKS"
               : "the token's signature algorithm is not supported";
}

/* ---- claims -------------------------------------------------------------- */
/* Reads a claim in seconds since 1970, which may have a fraction. False if it
 * is missing or invalid. */
static bool time_of(const json_t *claims, const char *name, int64_t *ms)
{
    const json_t *value = json_object_get(claims, name);
    double s = json_number_value(value);
    if (!json_is_number(value) || !(s >= 0 && s <= SECONDS_MAX)) {
        return false;
    }
    *ms = (int64_t)(s * 1000);
    return true;
}

static const char *times_check(const struct jwt_rules *rules,
                               const json_t *claims, int64_t now_ms,
                               struct jwt *out)
{
    int64_t issued, begins;
    if (!time_of(claims, "exp", &out->expires_ms)) {
        return "the token has no valid expiration time (exp)";
    }
    if (!time_of(claims, "iat", &issued)) {
        return "the token has no valid issue time (iat)";
    }
    if (now_ms - rules->skew_ms >= out->expires_ms) {
        return "the token has expired";
    }
    if (out->expires_ms < issued) {
        return "the token expires (exp) before it was issued (iat)";
    }
    if (json_object_get(claims, "nbf") != NULL &&
        (!time_of(claims, "nbf", &begins) ||
         now_ms + rules->skew_ms < begins)) {
        return "the token is not valid yet (nbf)";
    }
    return NULL;
}

/* Whether the string `value` is in the comma-separated list. */
static bool is_listed(const char *list, const json_t *value)
{
    const char *text = json_string_value(value);
    size_t n = json_string_length(value);
    for (const char *at = list; text != NULL && *at != '\0';) {
        at += strspn(at, ", ");
        size_t size = strcspn(at, ",");
        size_t plain = size;
        while (plain > 0 && at[plain - 1] == ' ') {
            plain--;
        }
        if (plain > 0 && plain == n && memcmp(at, text, n) == 0) {
            return true;
        }
        at += size;
    }
    return false;
}

/* Checks that the token names an expected audience (RFC 7519, 4.1.3), because a
 * provider also issues tokens for other services. If no audience is configured,
 * the token must have no audience. */
static bool audience_matches(const struct jwt_rules *rules,
                             const json_t *audience)
{
    if (rules->audiences == NULL) {
        return audience == NULL || json_is_null(audience);
    }
    bool named = is_listed(rules->audiences, audience);
    for (size_t i = 0; !named && i < json_array_size(audience); i++) {
        named = is_listed(rules->audiences, json_array_get(audience, i));
    }
    return named;
}

static const char *user_check(const struct jwt_rules *rules,
                              const json_t *claims, struct jwt *out)
{
    const json_t *user = json_object_get(claims, rules->user_claim);
    const json_t *scope = json_object_get(claims, rules->scope_claim);
    const char *text = json_string_value(user);
    size_t n = json_string_length(user);
    if (text == NULL || n == 0 || n > SCRAM_USER_MAX || strlen(text) != n ||
        strspn(text, " \t\r\n") == n) {
        return "the token has no valid subject claim "
               "(sasl.oauthbearer.sub.claim.name)";
    }
    if (scope != NULL && !json_is_string(scope) && !json_is_array(scope) &&
        !json_is_null(scope)) {
        return "the token's scope claim is not a string or a list "
               "(sasl.oauthbearer.scope.claim.name)";
    }
    memcpy(out->user, text, n + 1);
    return NULL;
}

const char *jwt_claims_check(const struct jwt_rules *rules,
                             const json_t *claims, int64_t now_ms,
                             struct jwt *out)
{
    const char *issuer = json_string_value(json_object_get(claims, "iss"));
    const char *why = times_check(rules, claims, now_ms, out);
    if (why == NULL && rules->issuer != NULL &&
        (issuer == NULL || strcmp(issuer, rules->issuer) != 0)) {
        why =
            "the token's issuer does not match "
            "sasl.oauthbearer.expected.issuer";
    }
    if (why == NULL &&
        !audience_matches(rules, json_object_get(claims, "aud"))) {
        why =
            "the token's audience does not match "
            "sasl.oauthbearer.expected.audience";
    }
    why = why != NULL ? why : user_check(rules, claims, out);
    return why != NULL || rules->groups_claim == NULL
               ? why
               : jwt_groups_read(claims, rules->groups_claim, &out->groups);
}

/* The claims are not parsed until the signature is verified. */
json_t *jwt_open(const struct jws_keys *keys, const char *token, size_t size,
                 const char **why, bool *missed)
{
    struct parts p;
    json_t *header = NULL, *claims = NULL;
    *missed = false;
    *why = "the token is not a signed JWT";
    if (parts_find(token, size, &p) && p.n_header <= HEADER_MAX) {
        header = part_read(p.header, p.n_header);
    }
    if (header != NULL) {
        *why = signature_check(keys, header, token, &p, missed);
    }
    if (*why == NULL) {
        claims = part_read(p.claims, p.n_claims);
        *why = claims == NULL ? "the token's claims are not a valid JSON object"
                              : NULL;
    }
    json_decref(header);
    return claims;
}

bool jwt_check(const struct jwt_rules *rules, const struct jws_keys *keys,
               const char *token, size_t size, int64_t now_ms, struct jwt *out,
               const char **why, bool *missed)
{
    json_t *claims = jwt_open(keys, token, size, why, missed);
    buffer_init(&out->groups);
    if (claims != NULL) {
        *why = jwt_claims_check(rules, claims, now_ms, out);
    }
    json_decref(claims);
    if (*why != NULL) {
        buffer_free(&out->groups);
    }
    return *why == NULL;
}
