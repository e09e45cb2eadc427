/* OAUTHBEARER tokens: their signatures, their claims, and the SASL message. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "auth/oauth/jwt.h"
#include "auth/oauth/oauthbearer.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/runner/test.h"

#define NOW_S INT64_C(1800000000)

static const char *const algorithms[] = {"RS256", "RS384", "RS512", "PS256",
                                         "PS384", "PS512", "ES256", "ES384",
                                         "ES512", "EdDSA"};
#define N_ALGORITHMS (int)(sizeof algorithms / sizeof *algorithms)

static char user_claim[] = "sub", scope_claim[] = "scope";
static struct jwt_rules rules;
static struct jwt_key key; /* an ES256 key with the id "one" */
static struct jws_keys *published;

static struct jws_keys *publish(const struct jwt_key *keys, int n)
{
    struct buffer b = {0};
    char why[100] = "";
    jwt_put_keys(&b, keys, n);
    struct jws_keys *read =
        jws_keys_read((const char *)b.data, b.size, why, sizeof why);
    ck_assert_msg(read != NULL, "%s", why);
    buffer_free(&b);
    return read;
}

static void setup(void)
{
    rules = (struct jwt_rules){
        .user_claim = user_claim, .scope_claim = scope_claim, .skew_ms = 30000};
    key = jwt_key_new("ES256", "one");
    published = publish(&key, 1);
}

static void teardown(void)
{
    jwt_key_free(&key);
    jws_keys_free(published);
}

static struct jwt token;
static bool missed;

/* Returns NULL if the token is accepted. */
static const char *check(const struct jws_keys *keys, const char *text,
                         size_t size)
{
    const char *why;
    char *exact = mem_alloc(size + 1);
    memcpy(exact, text, size);
    bool right = jwt_check(&rules, keys, exact, size, NOW_S * 1000, &token,
                           &why, &missed);
    mem_free(exact);
    ck_assert(right == (why == NULL));
    return why;
}

/* The reason for a rejection, or "" if the token is accepted. */
static const char *says(const char *header, const char *claims)
{
    struct buffer b = {0};
    jwt_put_token(&b, &key, header, claims);
    const char *why = check(published, (const char *)b.data, b.size);
    buffer_free(&b);
    return why == NULL ? "" : why;
}

#define TIMES "\"iat\":1799999990,\"exp\":1800000600"
#define GOOD "{\"sub\":\"alice\"," TIMES "}"

TEST_CASE("jwt", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_algorithms)
{
    struct jwt_key keys[N_ALGORITHMS];
    char ids[N_ALGORITHMS][8];
    for (int i = 0; i < N_ALGORITHMS; i++) {
        snprintf(ids[i], sizeof ids[i], "k%d", i);
        keys[i] = jwt_key_new(algorithms[i], ids[i]);
    }
    struct jws_keys *all = publish(keys, N_ALGORITHMS);
    ck_assert_int_eq(jws_keys_count(all), N_ALGORITHMS);
    for (int i = 0; i < N_ALGORITHMS; i++) {
        struct buffer b = {0};
        jwt_put_token(&b, &keys[i], NULL, GOOD);
        const char *why = check(all, (const char *)b.data, b.size);
        ck_assert_msg(why == NULL, "%s: %s", algorithms[i], why);
        ck_assert_str_eq(token.user, "alice");
        ck_assert_int_eq(token.expires_ms, INT64_C(1800000600000));
        /* change a character of the signature or the signed text */
        for (size_t at = 0; at < b.size; at += 1 + b.size / 41) {
            uint8_t before = b.data[at];
            b.data[at] = before == 'A' ? 'B' : 'A';
            why = check(all, (const char *)b.data, b.size);
            ck_assert_msg(why != NULL, "%s: changed at %zu", algorithms[i], at);
            b.data[at] = before;
        }
        buffer_free(&b);
    }
    jws_keys_free(all);
    for (int i = 0; i < N_ALGORITHMS; i++) {
        jwt_key_free(&keys[i]);
    }
}

/* No header makes a token valid without the private key. */
TEST(test_headers)
{
    ck_assert_str_eq(says(NULL, GOOD), "");
    ck_assert_str_eq(says("{\"alg\":\"ES256\"}", GOOD), "");
    ck_assert_str_eq(says("{\"alg\":\"none\"}", GOOD),
                     "the token's signature algorithm is not supported");
    ck_assert_str_eq(says("{\"alg\":\"HS256\",\"kid\":\"one\"}", GOOD),
                     "the token's signature algorithm is not supported");
    ck_assert(!missed);
    ck_assert_str_eq(says("{\"alg\":\"ES256\",\"kid\":\"two\"}", GOOD),
                     "the token is signed with a key that is not in the JWKS");
    ck_assert(missed);
    ck_assert_str_eq(says("{\"alg\":\"RS256\",\"kid\":\"one\"}", GOOD),
                     "the token is signed with a key that is not in the JWKS");
    ck_assert_str_eq(
        says("{\"alg\":\"ES256\",\"crit\":[\"b64\"]}", GOOD),
        "the token's header is invalid or unsupported (alg, kid or crit)");
    ck_assert_str_eq(
        says("{}", GOOD),
        "the token's header is invalid or unsupported (alg, kid or crit)");
    ck_assert_str_eq(says("[]", GOOD), "the token is not a signed JWT");
}

TEST(test_claims)
{
    static const struct {
        const char *claims, *why; /* part of the reason; "": accepted */
    } cases[] = {
        {"{\"sub\":\"alice\",\"iat\":1.5,\"exp\":1799999970.5}", ""},
        {"{\"sub\":\"alice\",\"iat\":1,\"exp\":1799999970}", "expired"},
        {"{\"sub\":\"alice\",\"iat\":1}", "(exp)"},
        {"{\"sub\":\"alice\",\"exp\":1800000600}", "(iat)"},
        {"{\"sub\":\"alice\",\"iat\":1,\"exp\":\"1800000600\"}", "(exp)"},
        {"{\"sub\":\"alice\",\"iat\":1,\"exp\":1e300}", "(exp)"},
        {"{\"sub\":\"alice\",\"iat\":1,\"exp\":-1}", "(exp)"},
        {"{\"sub\":\"alice\",\"iat\":1800000700,\"exp\":1800000600}", "before"},
        {"{\"sub\":\"alice\",\"nbf\":1800000030," TIMES "}", ""},
        {"{\"sub\":\"alice\",\"nbf\":1800000031," TIMES "}", "(nbf)"},
        {"{\"sub\":\"alice\",\"nbf\":\"x\"," TIMES "}", "(nbf)"},
        {"{" TIMES "}", "no valid subject"},
        {"{\"sub\":\"\"," TIMES "}", "no valid subject"},
        {"{\"sub\":\" \"," TIMES "}", "no valid subject"},
        {"{\"sub\":7," TIMES "}", "no valid subject"},
        {"{\"sub\":\"a\\u0000b\"," TIMES "}", "not a valid JSON object"},
        {"{\"sub\":\"a\",\"sub\":\"b\"," TIMES "}", "not a valid JSON object"},
        {"{\"sub\":\"a\",\"scope\":\"x y\"," TIMES "}", ""},
        {"{\"sub\":\"a\",\"scope\":[\"x\"]," TIMES "}", ""},
        {"{\"sub\":\"a\",\"scope\":7," TIMES "}", "scope claim"},
        {"\"alice\"", "not a valid JSON object"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *why = says(NULL, cases[i].claims);
        ck_assert_msg(cases[i].why[0] == '\0'
                          ? why[0] == '\0'
                          : strstr(why, cases[i].why) != NULL,
                      "%s: %s", cases[i].claims, why);
    }
}

TEST(test_expected)
{
    char audiences[] = "kafka, other", issuer[] = "https://id.example";
    char name[] = "preferred_username";
    rules.audiences = audiences;
    ck_assert_str_eq(says(NULL, "{\"sub\":\"a\",\"aud\":\"kafka\"," TIMES "}"),
                     "");
    ck_assert_str_eq(
        says(NULL, "{\"sub\":\"a\",\"aud\":[\"x\",\"other\"]," TIMES "}"), "");
    ck_assert_ptr_nonnull(
        strstr(says(NULL, "{\"sub\":\"a\",\"aud\":\"kafk\"," TIMES "}"),
               "expected.audience"));
    ck_assert_ptr_nonnull(strstr(says(NULL, GOOD), "expected.audience"));
    rules.audiences = NULL;
    ck_assert_str_eq(says(NULL, GOOD), "");
    ck_assert_ptr_nonnull(
        strstr(says(NULL, "{\"sub\":\"a\",\"aud\":\"shop\"," TIMES "}"),
               "expected.audience"));
    rules.issuer = issuer;
    ck_assert_str_eq(
        says(NULL, "{\"sub\":\"a\",\"iss\":\"https://id.example\"," TIMES "}"),
        "");
    ck_assert_ptr_nonnull(
        strstr(says(NULL, "{\"sub\":\"a\",\"iss\":\"eve\"," TIMES "}"),
               "expected.issuer"));
    ck_assert_ptr_nonnull(strstr(says(NULL, GOOD), "expected.issuer"));
    rules.issuer = NULL;
    rules.user_claim = name;
    ck_assert_str_eq(says(NULL, "{\"preferred_username\":\"bob\"," TIMES "}"),
                     "");
    ck_assert_str_eq(token.user, "bob");
}

/* The groups of a token with these further claims, with "|" after each, or the
 * reason for its rejection. */
static const char *groups_of(const char *claim, const char *more)
{
    static char name[64], text[512];
    snprintf(name, sizeof name, "%s", claim);
    rules.groups_claim = name[0] == '\0' ? NULL : name;
    snprintf(text, sizeof text, "{\"sub\":\"a\",%s," TIMES "}", more);
    const char *why = says(NULL, text);
    for (size_t i = 0; i < token.groups.size; i++) {
        text[i] =
            (char)(token.groups.data[i] == 0 ? '|' : token.groups.data[i]);
    }
    text[token.groups.size] = '\0';
    ck_assert(why[0] == '\0' || token.groups.data == NULL);
    buffer_free(&token.groups);
    return why[0] == '\0' ? text : why;
}

TEST(test_groups)
{
    static const struct {
        const char *claim, *more, *groups;
    } accepted[] =
        {{"groups", "\"groups\":[\"a b\",\"\",\"/c/d\"]", "a b|/c/d|"},
         {"groups", "\"groups\":\"a b\"", "a b|"},
         {"groups", "\"groups\":null", ""},
         {"groups", "\"roles\":[\"a\"]", ""},
         {"", "\"groups\":[1],\"_claim_names\":{\"groups\":\"s\"}", ""},
         {"roles", "\"roles\":[\"a\"],\"_claim_names\":{\"groups\":\"s\"}",
          "a|"},
         {"realm.roles", "\"realm\":{\"roles\":[\"a\"]}", "a|"},
         {"realm.roles", "\"other\":{}", ""},
         {"https://x.example/g", "\"https://x.example/g\":[\"a\"]", "a|"},
         {"access.my.app.roles", "\"access\":{\"my.app\":{\"roles\":[\"a\"]}}",
          "a|"}},
      rejected[] = {
          {"groups", "\"groups\":[\"a\",1]", "not a string"},
          {"groups", "\"groups\":{\"a\":true}", "not a string"},
          {"realm.roles", "\"realm\":[\"a\"]", "not a string"},
          {"groups", "\"groups\":[\"a\\u0000b\"]", "not a valid JSON"},
          {"groups", "\"_claim_names\":{\"groups\":\"s\"}", "left the groups"},
          {"realm.roles", "\"_claim_names\":{\"realm\":\"s\"}",
           "left the groups"},
          {"groups", "\"hasgroups\":true", "left the groups"}};
    for (size_t i = 0; i < sizeof accepted / sizeof *accepted; i++) {
        const char *got = groups_of(accepted[i].claim, accepted[i].more);
        ck_assert_str_eq(got, accepted[i].groups);
    }
    for (size_t i = 0; i < sizeof rejected / sizeof *rejected; i++) {
        const char *got = groups_of(rejected[i].claim, rejected[i].more);
        ck_assert_msg(strstr(got, rejected[i].groups) != NULL, "%zu: %s", i,
                      got);
    }
}

/* Rejects tokens while there are no keys, and rejects malformed tokens. */
TEST(test_no_tokens)
{
    static const char *const texts[] = {"",    ".",    "..",     "...",
                                        "a.b", "a.b.", "{}.{}.", "e30.e30.e30"};
    struct buffer b = {0};
    jwt_put_token(&b, &key, NULL, GOOD);
    ck_assert_ptr_nonnull(check(NULL, (const char *)b.data, b.size));
    ck_assert(missed);
    for (size_t n = 0; n < b.size; n++) {
        ck_assert_ptr_nonnull(check(published, (const char *)b.data, n));
    }
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        ck_assert_ptr_nonnull(check(published, texts[i], strlen(texts[i])));
    }
    buffer_free(&b);
}

static const char *unread(const char *json)
{
    static char why[100];
    why[0] = '\0';
    struct jws_keys *keys = jws_keys_read(json, strlen(json), why, sizeof why);
    jws_keys_free(keys);
    return keys == NULL ? why : NULL;
}

TEST(test_keys__that_are_none)
{
    ck_assert_str_eq(unread("nonsense"), "the content is not JSON");
    ck_assert_str_eq(unread("{}"),
                     "the content is not a JSON Web Key Set (JWKS)");
    ck_assert_str_eq(unread("{\"keys\":[]}"),
                     "the key set has no supported signing key");
    /* a symmetric key */
    ck_assert_str_eq(unread("{\"keys\":[{\"kty\":\"oct\",\"k\":\"YWJj\"}]}"),
                     "the key set has no supported signing key");
    /* a point that is not on the curve; a modulus of 8 bits */
    ck_assert_str_eq(
        unread("{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\","
               "\"x\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\","
               "\"y\":\"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\"}"
               "]}"),
        "the key set has no supported signing key");
    ck_assert_str_eq(
        unread("{\"keys\":[{\"kty\":\"RSA\",\"n\":\"_w\",\"e\":\"AQAB\"}]}"),
        "the key set has no supported signing key");
    struct buffer b = {0};
    jwt_put_key(&b, &key);
    char *text = strstr((char *)b.data, "\"sig\"");
    memcpy(text, "\"enc\"", 5);
    char whole[1000];
    snprintf(whole, sizeof whole, "{\"keys\":[%s]}", (const char *)b.data);
    ck_assert_str_eq(unread(whole), "the key set has no supported signing key");
    buffer_free(&b);
}

/* ---- the message --------------------------------------------------------- */
static struct oauthbearer shown;

static bool reads(const char *message)
{
    return oauthbearer_read(message, strlen(message), &shown);
}

TEST(test_message)
{
    ck_assert(
        reads("n,,\x01"
              "auth=Bearer a.b-c_D\x01\x01"));
    ck_assert_int_eq((int)shown.n_token, 7);
    ck_assert_int_eq(memcmp(shown.token, "a.b-c_D", 7), 0);
    ck_assert(oauthbearer_is_user(&shown, "anybody"));
    ck_assert(
        reads("n,a=al=2Cice=3D,\x01"
              "x=1 2\x01"
              "auth=bearer  t\x01\x01"));
    ck_assert(oauthbearer_is_user(&shown, "al,ice="));
    ck_assert(!oauthbearer_is_user(&shown, "al,ice"));
    ck_assert(!oauthbearer_is_user(&shown, "al,ice=="));
    ck_assert(!oauthbearer_is_user(&shown, ""));
    static const char *const wrong[] = {
        "",
        "n",
        "n,,",
        "n,,\x01",
        "n,,\x01\x01",
        "n,,\x01"
        "auth=Bearer t\x01",
        "n,,\x01"
        "auth=Bearer t",
        "n,,\x01"
        "auth=Bearer t\x01\x01\x01",
        "n,,\x01"
        "auth=Bearer \x01\x01",
        "n,,\x01"
        "auth=Basic t\x01\x01",
        "n,,\x01"
        "auth=Bearer t!\x01\x01",
        "n,,\x01"
        "auth=Bearer t\x01"
        "auth=Bearer u\x01\x01",
        "n,,\x01"
        "=x\x01"
        "auth=Bearer t\x01\x01",
        "n,,\x01"
        "a1=x\x01"
        "auth=Bearer t\x01\x01",
        "n,,\x01"
        "a=\x01"
        "auth=Bearer t\x01\x01",
        "p=x,,\x01"
        "auth=Bearer t\x01\x01",
        "n,a=,\x01"
        "auth=Bearer t\x01\x01",
        "n,x,\x01"
        "auth=Bearer t\x01\x01",
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        ck_assert_msg(!reads(wrong[i]), "%zu: %s", i, wrong[i]);
    }
}
