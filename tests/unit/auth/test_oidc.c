/* The messages, cookies and settings of the console's OpenID Connect login. */
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "auth/oauth/oidc_cookie.h"
#include "auth/oauth/oidc_provider.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/runner/test.h"

#define NOW_MS INT64_C(1900000000000)
#define ISSUER "https://id.example/realm"
#define N(array) ((int)(sizeof(array) / sizeof *(array)))

static struct arena arena;
static struct oidc_settings settings;
static struct oidc_key key;

static void set_up(void)
{
    settings = (struct oidc_settings){.issuer = ISSUER,
                                      .client_id = "console",
                                      .client_secret = "s e:c",
                                      .scopes = "profile, openid,a:b",
                                      .user_claim = "sub",
                                      .user_prefix = "oidc:",
                                      .groups_claim = "groups",
                                      .console_url = "https://f.example/k/",
                                      .skew_ms = 30000};
    key = oidc_key_derive(&settings, "cluster secret");
}

static void tear_down(void)
{
    arena_free(&arena);
}

/* `expected` is a part of the reason, or NULL for success. */
static void assert_reason(const char *why, const char *expected)
{
    ck_assert_msg(expected == NULL
                      ? why == NULL
                      : why != NULL && strstr(why, expected) != NULL,
                  "%s", why != NULL ? why : "accepted");
}

/* Merges two JSON objects that are written with single quotes. A null in
 * `changes` removes the member. */
static const char *merged(const char *base, const char *changes)
{
    char *text = arena_printf(&arena, "[%s,%s]", base, changes);
    for (char *c = text; (c = strchr(c, '\'')) != NULL;) {
        *c = '"';
    }
    json_t *both = json_loads(text, 0, NULL), *value;
    json_t *object = json_array_get(both, 0);
    const char *name;
    ck_assert_ptr_nonnull(both);
    json_object_foreach(json_array_get(both, 1), name, value)
    {
        if (json_is_null(value)) {
            json_object_del(object, name);
        } else {
            json_object_set(object, name, value);
        }
    }
    size_t size = json_dumpb(object, NULL, 0, 0);
    text = arena_zalloc(&arena, size + 1);
    json_dumpb(object, text, size, 0);
    json_decref(both);
    return text;
}

struct change {
    const char *text, *reason;
};

/* ---- settings ------------------------------------------------------------ */
static const struct change configurations[] = {
    {"", NULL},
    {"console.oidc.issuer=http://127.0.0.1:1/x", NULL},
    {"console.oidc.issuer=http://[::1]:1", NULL},
    {"console.url=http://localhost:8082/", NULL},
    {"http.listener=", NULL},
    {"console.oidc.issuer=http://id.example", "must be an https URL"},
    {"console.oidc.issuer=http://127.example", "must be an https URL"},
    {"console.oidc.issuer=https://id.example?a", "must be an https URL"},
    {"console.oidc.issuer=https://a:b@id.example", "must be an https URL"},
    {"console.oidc.issuer=", "needs console.oidc.issuer"},
    {"console.url=", "needs console.url"},
    {"console.url=http://f.example", "needs console.url"},
    {"console.url=https://f.example/#/", "needs console.url"},
    {"console.url=https://f.example/a;Domain=example", "needs console.url"},
    {"console.oidc.client.id=", "needs console.oidc.client.id"},
    {"console.oidc.user.claim.name=", "must not be empty"},
    {"listeners=PLAINTEXT://b:1", "would not require a login"},
    {"http.security.listener=PLAINTEXT", "would not require a login"},
    {"authorizer.class.name=", "without an authorizer"},
    {"console.oidc.group.claim.name=x", "Unknown key"},
};

TEST_CASE("oidc", .timeout = 60, .setup = set_up, .teardown = tear_down);

TEST(test_settings__are_checked, 0, N(configurations))
{
    char why[1024] = "";
    struct broker_config *c = broker_config_new();
    const char *const texts[] = {
        "listeners=PLAINTEXT://b:1,SASL_PLAINTEXT://b:2\nhttp.listener=b:80\n"
        "authorizer.class.name="
        "org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
        "console.url=https://f.example\nconsole.oidc.client.id=console\n"
        "console.oidc.issuer=" ISSUER,
        configurations[_i].text};
    bool valid = true;
    for (int i = 0; i < N(texts) && texts[i][0] != '\0'; i++) {
        valid =
            valid && broker_config_parse(c, texts[i], strlen(texts[i]), "test",
                                         NULL, why, sizeof why) == ERR_OK;
    }
    valid = valid && oidc_settings_check(c, why, sizeof why) == ERR_OK;
    assert_reason(valid ? NULL : why, configurations[_i].reason);
    broker_config_free(c);
}

TEST(test_origin__needs_scheme_host_and_port)
{
    ck_assert(oidc_is_same_origin(settings.console_url, "https://F.example"));
    ck_assert(
        oidc_is_same_origin(settings.console_url, "https://f.example:443"));
    ck_assert(
        !oidc_is_same_origin(settings.console_url, "http://f.example:443"));
    ck_assert(
        !oidc_is_same_origin(settings.console_url, "https://f.example:444"));
    ck_assert(!oidc_is_same_origin(settings.console_url,
                                   "https://f.example.example"));
    ck_assert(!oidc_is_same_origin(settings.console_url, "null"));
}

/* ---- messages ------------------------------------------------------------ */
static const struct change documents[] = {
    {"{}", NULL},
    {"{'code_challenge_methods_supported':['plain','S256']}", NULL},
    {"{'code_challenge_methods_supported':['plain']}", "PKCE"},
    {"{'issuer':'" ISSUER "/'}", "must be exactly"},
    {"{'issuer':null}", "not a discovery document"},
    {"{'jwks_uri':null}", "is missing"},
    {"{'token_endpoint':'http://id.example/t'}", "https"},
    {"{'token_endpoint':'http://127.0.0.1/t'}", "https"},
    {"{'authorization_endpoint':'javascript:void(0)'}", "https"},
    {"{'authorization_endpoint':'https://id.example/\\r\\n'}", "https"},
};

TEST(test_discovery__is_checked, 0, N(documents))
{
    struct oidc_endpoints e = {0};
    const char *json =
        merged("{'issuer':'" ISSUER
               "','authorization_endpoint':'https://id.example/a',"
               "'token_endpoint':'https://id.example/t','jwks_uri':'https://"
               "k.example'}",
               documents[_i].text);
    const char *why =
        oidc_discovery_read(&settings, json, strlen(json), &e, &arena);
    assert_reason(why, documents[_i].reason);
    ck_assert_str_eq(e.token, why == NULL ? "https://id.example/t" : "");
}

/* The verifier and its challenge are the test vector of RFC 7636. */
static const struct oidc_login known_login = {
    .state = "S",
    .nonce = "N",
    .verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"};
#define REDIRECT_URI                                                  \
    "redirect_uri=https%3A%2F%2Ff.example%2Fk%2Fv1%2Fsession%2Foidc%" \
    "2Fcallback"

TEST(test_authorization_url__has_pkce_and_keeps_the_query)
{
    const struct oidc_endpoints e = {.authorization = "https://id/a?p=1"};
    ck_assert_str_eq(
        oidc_authorization_url(&settings, &e, &known_login, &arena),
        "https://id/a?p=1&response_type=code&client_id=console&" REDIRECT_URI
        "&scope=openid%20profile%20a%3Ab&state=S&nonce=N&code_challenge="
        "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM&code_challenge_method="
        "S256");
    settings.issuer = "https://id/";
    ck_assert_str_eq(oidc_discovery_url(&settings, &arena),
                     "https://id/.well-known/openid-configuration");
}

static const char *callback(bool sends_issuer, struct oidc_callback c)
{
    const struct oidc_endpoints e = {.sends_issuer = sends_issuer};
    return oidc_callback_check(&settings, &e, &c, &arena);
}

TEST(test_callback__is_checked)
{
    typedef struct oidc_callback cb;
    assert_reason(callback(false, (cb){.code = "c"}), NULL);
    assert_reason(callback(true, (cb){.code = "c", .issuer = ISSUER}), NULL);
    assert_reason(callback(true, (cb){.code = "c"}), "iss");
    assert_reason(callback(false, (cb){.code = "c", .issuer = ""}), "iss");
    assert_reason(callback(false, (cb){.code = ""}), "no code");
    assert_reason(callback(false, (cb){.code = "c", .error = "access_denied"}),
                  "access_denied");
    assert_reason(callback(false, (cb){.error = "text"}), "nonstandard");
}

TEST(test_token_request__authenticates_in_one_way)
{
    const char *form = arena_printf(
        &arena, "grant_type=authorization_code&code=a%%26b&%s&code_verifier=%s",
        REDIRECT_URI, known_login.verifier);
    struct oidc_token_request r =
        oidc_token_request(&settings, &known_login, "a&b", &arena);
    ck_assert_str_eq(r.form, form);
    /* console:s%20e%3Ac */
    ck_assert_str_eq(r.authorization, "Basic Y29uc29sZTpzJTIwZSUzQWM=");
    settings.secret_in_form = true;
    r = oidc_token_request(&settings, &known_login, "a&b", &arena);
    ck_assert_str_eq(r.form + strlen(form),
                     "&client_id=console&client_secret=s%20e%3Ac");
    ck_assert_ptr_null(r.authorization);
    settings.client_secret = "";
    r = oidc_token_request(&settings, &known_login, "a&b", &arena);
    ck_assert_str_eq(r.form + strlen(form), "&client_id=console");
    ck_assert_ptr_null(r.authorization);
}

static const struct change tokens[] = {
    {"{}", NULL},
    {"{'aud':['console'],'azp':'console'}", NULL},
    {"{'iat':1900000029}", NULL},
    {"{'iat':1900000031}", "clocks"},
    {"{'iat':null}", "iat"},
    {"{'iat':1,'exp':1899999970}", "expired"},
    {"{'iss':'" ISSUER "/'}", "issuer"},
    {"{'iss':null}", "issuer"},
    {"{'aud':'other'}", "audience"},
    {"{'aud':null}", "audience"},
    {"{'aud':['other','console'],'azp':'console'}", NULL},
    {"{'aud':['console','other']}", "no azp"},
    {"{'aud':['console','other'],'azp':'other'}", "azp is not"},
    {"{'aud':['one','other'],'azp':'console'}", "audience"},
    {"{'azp':'other'}", "azp"},
    {"{'nonce':'M'}", "nonce"},
    {"{'nonce':null}", "nonce"},
    {"{'sub':null}", "subject"},
    {"{'email':null}", "console.oidc.user.claim.name"},
    {"{'email':'a\\nb'}", "console.oidc.user.claim.name"},
    {"{'email_verified':false}", "not verified"},
    {"{'groups':null,'_claim_names':{'groups':'src1'}}", "groups"},
};

TEST(test_id_token__is_checked, 0, N(tokens))
{
    struct jwt_key signer = jwt_key_new("ES256", "one");
    struct buffer set = {0}, text = {0};
    struct oidc_person person;
    char problem[200];
    const char *why;
    jwt_put_keys(&set, &signer, 1);
    struct jws_keys *keys =
        jws_keys_read((char *)set.data, set.size, problem, sizeof problem);
    jwt_put_token(
        &text, &signer, NULL,
        merged("{'iss':'" ISSUER "','aud':'console','sub':'1','nonce':'N',"
               "'iat':1900000000,'exp':1900000300,'email':'a@b','name':'Ann',"
               "'groups':['g']}",
               tokens[_i].text));
    const struct oidc_id_token token = {(char *)text.data, "N", NOW_MS};
    settings.user_claim = "email";
    ck_assert_int_eq(
        oidc_id_token_check(&settings, NULL, &token, &person, &why, &arena),
        OIDC_UNKNOWN_KEY);
    enum oidc_verdict verdict =
        oidc_id_token_check(&settings, keys, &token, &person, &why, &arena);
    assert_reason(why, tokens[_i].reason);
    ck_assert_int_eq(verdict, why == NULL ? OIDC_ACCEPTED : OIDC_BAD_CLAIMS);
    if (why == NULL) {
        ck_assert_str_eq(person.user, "oidc:a@b");
        ck_assert_str_eq(person.display_name, "Ann");
        ck_assert(name_list_equal(person.groups, (struct name_list){"g", 2}));
    }
    jws_keys_free(keys);
    jwt_key_free(&signer);
    buffer_free(&set);
    buffer_free(&text);
}

/* ---- cookies ------------------------------------------------------------- */

TEST(test_login_cookie__binds_state_time_and_settings)
{
    const uint8_t random[OIDC_SECRET_SIZE] = {1};
    struct oidc_login a = {.return_to = "#/topics"}, b;
    struct oidc_session session;
    const char *cookie = oidc_login_write(&key, random, NOW_MS + 1, &a, &arena);
    ck_assert(oidc_login_read(&key, cookie, a.state, NOW_MS, &b, &arena));
    ck_assert_str_eq(b.verifier, a.verifier);
    ck_assert_str_eq(b.nonce, a.nonce);
    ck_assert_str_eq(b.return_to, "#/topics");
    ck_assert_str_ne(a.verifier, a.state);
    ck_assert_str_ne(a.verifier, a.nonce);
    ck_assert(!oidc_login_read(&key, cookie, a.nonce, NOW_MS, &b, &arena));
    ck_assert(!oidc_login_read(&key, cookie, "", NOW_MS, &b, &arena));
    ck_assert(!oidc_login_read(&key, cookie, a.state, NOW_MS + 1, &b, &arena));
    ck_assert(!oidc_session_read(&key, cookie, &session, &arena));
    struct oidc_key other = oidc_key_derive(&settings, "another cluster");
    ck_assert(!oidc_login_read(&other, cookie, a.state, NOW_MS, &b, &arena));
    settings.groups_claim = "roles";
    other = oidc_key_derive(&settings, "cluster secret");
    ck_assert(!oidc_login_read(&other, cookie, a.state, NOW_MS, &b, &arena));
}

static const char *group(int i)
{
    return arena_printf(&arena, "team-%d", i);
}

TEST(test_session_cookie__notices_dropped_groups_and_changes)
{
    struct buffer all = {0};
    struct oidc_session written, read;
    for (int i = 0; i < 300; i++) {
        name_list_append(&all, group(i));
    }
    const struct oidc_person person = {"oidc:a", "Ann", "a",
                                       name_list_of(&all)};
    oidc_session_init(&written, &person, (struct name_list){"team-7", 7});
    written.digest = 5;
    char *cookie =
        arena_strdup(&arena, oidc_session_write(&key, &written, &arena));
    ck_assert_uint_lt(strlen(cookie), 500);
    ck_assert(oidc_session_read(&key, cookie, &read, &arena));
    ck_assert_str_eq(read.person.user, "oidc:a");
    ck_assert_uint_eq(read.digest, 5);
    ck_assert(name_list_equal(read.person.groups, written.person.groups));
    int false_positives = 0;
    for (int i = 0; i < 300; i++) {
        ck_assert((oidc_session_group_digest(&read, group(i)) == 0) ==
                  (i == 7));
        false_positives +=
            oidc_session_group_digest(&read, group(1000 + i)) != 0;
    }
    ck_assert_int_lt(false_positives, 45);
    /* The last character may have unused bits. */
    for (char *c = cookie; c[1] != '\0'; c++) {
        char right = *c;
        *c = right == 'A' ? 'B' : 'A';
        ck_assert(!oidc_session_read(&key, cookie, &read, &arena));
        *c = '\0';
        ck_assert(!oidc_session_read(&key, cookie, &read, &arena));
        *c = right;
    }
    buffer_free(&all);
}

static struct login_budget budget;

/* `path` is addresses with spaces between them, the peer's first. */
static bool try_login(const char *path, uint64_t ms, bool succeeds)
{
    static const struct oidc_key budget_key = {{1}};
    struct wire_str hops[LOGIN_HOPS_MAX];
    int n = 0;
    for (; *path != '\0'; path += *path == ' ') {
        hops[n] = (struct wire_str){path, (int32_t)strcspn(path, " ")};
        path += hops[n++].n;
    }
    struct login_sender sender = login_sender_of(&budget_key, hops, n);
    bool admitted = login_budget_take(&budget, &sender, 3600000 + ms);
    if (admitted && succeeds) {
        login_budget_return(&budget, &sender);
    }
    return admitted;
}

/* A sender fails every millisecond, and varies what it can. */
TEST(test_failed_logins__cost_only_their_sender, 0, 6)
{
    static const struct {
        const char *before, *after, *other;
        int budgets;
    } cases[] = {{"10.0.0.1:", "", "10.0.0.2", 1},
                 {"[2001:db8::", "]:80", "2001:db8:0:1::1", 1},
                 {"10.0.0.1 10.1.0.1:", "", "10.0.0.1 10.1.0.2", 1},
                 {"10.0.0.1 2001:db8:", "::1", "10.0.0.2", 8},
                 {"10.0.0.1 10.1.0.1 2001:db8:", "::1", "10.0.0.1 10.1.0.2", 4},
                 {"10.0.0.1 10.1.0.1 10.2.0.1 2001:db8:", "::1",
                  "10.0.0.1 10.1.0.1 10.2.0.2", 2}};
    const int each = LIMIT_OIDC_BURST + 9000 / LIMIT_OIDC_INTERVAL_MS;
    int n = 0;
    memset(&budget, 0, sizeof budget);
    for (unsigned ms = 0; ms <= 9000; ms++) {
        char path[100];
        snprintf(path, sizeof path, "%s%u%s", cases[_i].before, ms,
                 cases[_i].after);
        n += try_login(path, ms, false);
        ck_assert(try_login(cases[_i].other, ms, true));
    }
    ck_assert_int_eq(n, cases[_i].budgets * each);
}
