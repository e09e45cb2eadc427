/* Fuzzes what is parsed before a client is authenticated. The input begins with
 * a u8 target: 0 a TLS connection, 1 SASL messages, 2 a keystore, 3 a JAAS
 * line, 4 a token's claims, 5 or 6 a key set, 7 OpenID Connect's messages and
 * cookies. Then comes a u8 kind of mechanism or store, and for targets 0 and 1,
 * pieces of a u16 size and bytes. */
#include <openssl/ssl.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/tls/tls_session.h"
#include "auth/settings/jaas.h"
#include "auth/oauth/jwt.h"
#include "auth/oauth/oidc_cookie.h"
#include "auth/sasl.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/support/jks_maker.h"
#include "tests/unit/support/jwt_maker.h"
#include "tests/unit/support/tls_keys.h"

#define NOW_MS INT64_C(1900000000000)

/* ---- TLS ----------------------------------------------------------------- */
static struct tls_context *context;

static void make_context(void)
{
    struct tls_pair own = tls_pair_new("own", NULL, NOW_MS, 9);
    struct buffer pem = {0};
    char why[512];
    tls_put_certificate(&pem, &own);
    tls_put_key(&pem, &own, NULL);
    struct tls_options o = {
        .chain = {.name = "own", .data = pem.data, .size = pem.size},
        .trust = {.name = "own", .data = pem.data, .size = pem.size},
        .client_auth = TLS_CLIENT_REQUESTED,
        .v1_2 = true,
        .v1_3 = true,
        .ciphers = ""};
    FUZZ_CHECK(tls_context_new(&o, &context, why, sizeof why) == ERR_OK);
    buffer_free(&pem);
    tls_pair_free(&own);
}

static void read_tls(struct fuzz_in *in)
{
    char why[256];
    uint8_t plain[64];
    size_t got;
    struct tls_session *s = tls_session_new(context, NOW_MS);
    enum tls_result r = TLS_WANTS_MORE;
    bool shaken = false;
    while (in->left > 0 && r != TLS_FAILED && r != TLS_ENDED) {
        size_t n = (size_t)fuzz_uint(in, 2);
        n = n < in->left ? n : in->left;
        uint8_t *exact = fuzz_copy(in->p, n);
        tls_session_feed(s, exact, n);
        in->p += n;
        in->left -= n;
        r = shaken ? tls_session_read(s, plain, sizeof plain, &got)
                   : tls_session_handshake(s);
        shaken = shaken || r == TLS_DONE;
        tls_session_keep(s);
        free(exact);
        buffer_clear(tls_session_out(s));
    }
    tls_session_why(s, why, sizeof why);
    FUZZ_CHECK(r != TLS_FAILED || strlen(why) > 0);
    char *names;
    FUZZ_CHECK(tls_session_subject(s, &names) || names == NULL);
    mem_free(names);
    tls_session_free(s);
}

/* ---- SASL ---------------------------------------------------------------- */
static struct sasl_rules *rules;
static struct jwt_key issuer;
static struct jws_keys *keys;
static struct jws_slot *slot;
static bool let_in;

static void make_rules(void)
{
    char why[512];
    struct broker_config *c = broker_config_new();
    FUZZ_CHECK(broker_config_set(c, "sasl.enabled.mechanisms",
                                 "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,"
                                 "OAUTHBEARER",
                                 "-D", NULL, why, sizeof why) == ERR_OK);
    FUZZ_CHECK(broker_config_set(c, "plain.sasl.jaas.config",
                                 "a.B required user_a=b;", "-D", NULL, why,
                                 sizeof why) == ERR_OK);
    struct buffer set = {0};
    issuer = jwt_key_new("EdDSA", NULL);
    jwt_put_keys(&set, &issuer, 1);
    keys = jws_keys_read((const char *)set.data, set.size, why, sizeof why);
    FUZZ_CHECK(keys != NULL);
    slot = jws_slot_new();
    jws_slot_put(slot, keys);
    buffer_free(&set);
    rules = sasl_rules_new(c, "X", slot, NULL);
    broker_config_free(c);
}

static void done(void *arg, const char *user)
{
    (void)arg;
    FUZZ_CHECK(strcmp(user, "a") == 0); /* the only user with a password */
    let_in = true;
}

static void find(void *arg, enum scram_mechanism m, const char *user,
                 struct scram_credential *to)
{
    (void)arg;
    scram_credential_fake(to, m, user, 4096, "secret", 6);
}

static const struct sasl_world world = {.find = find, .wall_ms = NOW_MS};

static void read_sasl(struct fuzz_in *in, uint64_t kind)
{
    const char *names[SASL_MECHANISMS];
    int n_names = sasl_rules_mechanisms(rules, names);
    struct buffer out = {0};
    struct sasl s;
    let_in = false;
    sasl_init(&s, rules, done, NULL);
    FUZZ_CHECK(n_names == SASL_MECHANISMS - 1); /* all except GSSAPI */
    const char *name = names[kind % (SASL_MECHANISMS - 1)];
    FUZZ_CHECK(sasl_choose(&s, name, strlen(name)));
    while (in->left > 0 && s.state != SASL_REFUSED) {
        size_t n = (size_t)fuzz_uint(in, 2);
        n = n < in->left ? n : in->left;
        uint8_t *exact = fuzz_copy(in->p, n);
        if (sasl_step(&s, exact, n, &world, &out) == SASL_WORKS) {
            sasl_work(&s, exact, n, &out);
            (void)sasl_work_done(&s, &world);
        }
        in->p += n;
        in->left -= n;
        free(exact);
        FUZZ_CHECK(let_in == (s.state == SASL_DONE) || s.state == SASL_REFUSED);
    }
    buffer_free(&out);
    sasl_free(&s);
}

/* ---- tokens -------------------------------------------------------------- */
/* Signs the claims correctly, so that they are parsed. */
static void read_claims(const struct fuzz_in *in, uint64_t kind)
{
    static char sub[] = "sub", scope[] = "scope", one[] = "a, b",
                path[] = "a.b";
    const struct jwt_rules r = {.audiences = (kind & 1) != 0 ? one : NULL,
                                .issuer = (kind & 2) != 0 ? one : NULL,
                                .user_claim = sub,
                                .scope_claim = scope,
                                .groups_claim = (kind & 1) != 0 ? path : NULL,
                                .skew_ms = 30000};
    struct jwt token;
    struct buffer b = {0};
    const char *why;
    bool missed;
    char *text = malloc(in->left + 1);
    FUZZ_CHECK(text != NULL);
    memcpy(text, in->p, in->left);
    text[in->left] = '\0';
    jwt_put_token(&b, &issuer, NULL, text);
    uint8_t *exact = fuzz_copy(b.data, b.size);
    bool right = jwt_check(&r, keys, (const char *)exact, b.size, NOW_MS,
                           &token, &why, &missed);
    FUZZ_CHECK(right == (why == NULL) && !missed);
    FUZZ_CHECK(!right || (token.user[0] != '\0' &&
                          token.expires_ms > NOW_MS - r.skew_ms));
    FUZZ_CHECK(name_list_is_valid(name_list_of(&token.groups)));
    buffer_free(&token.groups);
    free(exact);
    free(text);
    buffer_free(&b);
}

static void read_keys(const struct fuzz_in *in)
{
    char why[100] = "";
    uint8_t *exact = fuzz_copy(in->p, in->left);
    struct jws_keys *read =
        jws_keys_read((const char *)exact, in->left, why, sizeof why);
    FUZZ_CHECK((read == NULL) == (why[0] != '\0'));
    jws_keys_free(read);
    free(exact);
}

/* ---- OpenID Connect ------------------------------------------------------ */
static void read_oidc(const struct fuzz_in *in)
{
    const struct oidc_settings s = {.issuer = "https://id",
                                    .client_id = "c",
                                    .user_claim = "sub",
                                    .user_prefix = "oidc:",
                                    .groups_claim = "groups"};
    const struct oidc_key key = oidc_key_derive(&s, "secret");
    struct arena arena = {0};
    struct buffer b = {0};
    struct oidc_endpoints endpoints;
    struct oidc_login login;
    struct oidc_session session, back;
    struct oidc_person person;
    const char *text =
        arena_printf(&arena, "%.*s", (int)in->left, (const char *)in->p);
    const char *why;
    if (oidc_discovery_read(&s, in->p, in->left, &endpoints, &arena) == NULL) {
        FUZZ_CHECK(strncmp(endpoints.token, "https://", 8) == 0);
    }
    (void)oidc_token_response_read(200, in->p, in->left, &why, &why, &arena);
    person = (struct oidc_person){.display_name = "", .subject = "a"};
    (void)oidc_user_info_read(&s, in->p, in->left, &person, &arena);
    FUZZ_CHECK(name_list_is_valid(person.groups));
    FUZZ_CHECK(!oidc_login_read(&key, text, "", NOW_MS, &login, &arena));
    FUZZ_CHECK(!oidc_session_read(&key, text, &session, &arena));
    jwt_put_token(&b, &issuer, NULL, text);
    const struct oidc_id_token token = {(const char *)b.data, "n", NOW_MS};
    if (oidc_id_token_check(&s, keys, &token, &person, &why, &arena) ==
        OIDC_ACCEPTED) {
        oidc_session_init(&session, &person, person.groups);
        text = oidc_session_write(&key, &session, &arena);
        FUZZ_CHECK(oidc_session_read(&key, text, &back, &arena));
        FUZZ_CHECK(strcmp(back.person.user, person.user) == 0 &&
                   name_list_equal(back.person.groups, person.groups));
    }
    buffer_free(&b);
    arena_free(&arena);
}

/* ---- files --------------------------------------------------------------- */
static void read_store(const struct fuzz_in *in, uint64_t kind)
{
    char why[512] = "";
    struct tls_context *made = NULL;
    uint8_t *exact = fuzz_copy(in->p, in->left);
    struct tls_options o = {.chain = {.name = "file",
                                      .format = (enum tls_format)(kind % 3),
                                      .data = exact,
                                      .size = in->left,
                                      .password = kind & 4 ? "sesame" : NULL,
                                      .key_password = "sesame"},
                            .v1_3 = true,
                            .ciphers = ""};
    if (tls_context_new(&o, &made, why, sizeof why) == ERR_OK) {
        tls_context_free(made);
    } else {
        FUZZ_CHECK(strlen(why) > 0);
    }
    free(exact);
}

static void option(void *arg, const char *name, const char *value)
{
    *(size_t *)arg += strlen(name) + strlen(value);
}

static void read_jaas(const struct fuzz_in *in)
{
    char module[64];
    size_t heard = 0;
    char *text = malloc(in->left + 1);
    FUZZ_CHECK(text != NULL);
    memcpy(text, in->p, in->left);
    text[in->left] = '\0';
    (void)jaas_read(text, module, sizeof module, option, &heard);
    FUZZ_CHECK(heard <= in->left);
    free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    uint64_t what = fuzz_uint(&in, 1) % 8, kind = fuzz_uint(&in, 1);
    if (context == NULL) {
        make_context();
        make_rules();
    }
    switch (what) {
        case 0:
            read_tls(&in);
            break;
        case 1:
            read_sasl(&in, kind);
            break;
        case 2:
            read_store(&in, kind);
            break;
        case 3:
            read_jaas(&in);
            break;
        case 4:
            read_claims(&in, kind);
            break;
        case 7:
            read_oidc(&in);
            break;
        default:
            read_keys(&in);
            break;
    }
    return 0;
}

/* ---- samples ------------------------------------------------------------- */
static void begin(struct buffer *b, uint8_t what, uint8_t kind)
{
    uint8_t head[2] = {what, kind};
    buffer_clear(b);
    buffer_append(b, head, 2);
}

static void piece(struct buffer *b, const void *p, size_t size)
{
    uint8_t head[2] = {(uint8_t)(size >> 8), (uint8_t)size};
    buffer_append(b, head, 2);
    buffer_append(b, p, size);
}

/* Writes a seed with a TLS ClientHello. */
static void seed_hello(struct buffer *b, const char *name, int version)
{
    char *data;
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    SSL_CTX_set_max_proto_version(ctx, version);
    SSL *ssl = SSL_new(ctx);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
    SSL_set_connect_state(ssl);
    (void)SSL_do_handshake(ssl);
    long n = BIO_get_mem_data(SSL_get_wbio(ssl), &data);
    begin(b, 0, 0);
    piece(b, data, (size_t)n);
    piece(b, "\x15\x03\x03\0\x02\x02\x30", 7); /* an alert */
    fuzz_seed(name, b->data, b->size);
    SSL_free(ssl);
    SSL_CTX_free(ctx);
}

void fuzz_seeds(void)
{
    static const char first[] = "n,,n=user,r=rOprNGfwEbeRWgbNEkqO";
    static const char final[] =
        "c=biws,r=rOprNGfwEbeRWgbNEkqO,"
        "p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=";
    static const char jaas[] = "a.B required x=\"1\\\"2\" user_a='b';";
    static const char token[] =
        "n,a=alice,\x01"
        "auth=Bearer e30.e30.AAAA\x01"
        "x=1\x01\x01";
    static const char claims[] =
        "{\"sub\":\"alice\",\"iat\":1800000000,\"exp\":1900000600,"
        "\"nbf\":1,\"aud\":[\"a\"],\"iss\":\"a, b\",\"scope\":\"x\"}";
    struct buffer b = {0}, store = {0};
    struct tls_pair own = tls_pair_new("own", NULL, NOW_MS, 9);
    seed_hello(&b, "hello-1.2", TLS1_2_VERSION);
    seed_hello(&b, "hello-1.3", TLS1_3_VERSION);
    begin(&b, 1, 0);
    piece(&b, "\0a\0b", 4);
    fuzz_seed("plain", b.data, b.size);
    begin(&b, 1, 1);
    piece(&b, first, sizeof first - 1);
    piece(&b, final, sizeof final - 1);
    fuzz_seed("scram", b.data, b.size);
    begin(&b, 2, 0);
    tls_put_certificate(&store, &own);
    tls_put_key(&store, &own, NULL);
    buffer_append(&b, store.data, store.size);
    fuzz_seed("pem", b.data, b.size);
    buffer_clear(&store);
    begin(&b, 2, 4);
    tls_put_pkcs12(&store, &own, &own, "sesame");
    buffer_append(&b, store.data, store.size);
    fuzz_seed("pkcs12", b.data, b.size);
    /* Give no store password, so that mutated bytes get past the integrity
     * check and reach the key. */
    begin(&b, 2, 0);
    jks_put(&b, &own, &own, "sesame", "sesame");
    fuzz_seed("jks", b.data, b.size);
    begin(&b, 3, 0);
    buffer_append(&b, jaas, sizeof jaas - 1);
    fuzz_seed("jaas", b.data, b.size);
    begin(&b, 1, 3);
    piece(&b, token, sizeof token - 1);
    piece(&b, "\x01", 1);
    fuzz_seed("token", b.data, b.size);
    begin(&b, 4, 3);
    buffer_append(&b, claims, sizeof claims - 1);
    fuzz_seed("claims", b.data, b.size);
    static const char oidc[] =
        "{\"issuer\":\"https://id\",\"authorization_endpoint\":\"https://id/"
        "a\","
        "\"token_endpoint\":\"https://id/t\",\"jwks_uri\":\"https://id/k\","
        "\"id_token\":\"x\",\"iss\":\"https://id\",\"aud\":\"c\",\"sub\":\"a\","
        "\"nonce\":\"n\",\"iat\":1,\"exp\":1900000600,\"groups\":[\"g\"]}";
    begin(&b, 7, 0);
    buffer_append(&b, oidc, sizeof oidc - 1);
    fuzz_seed("oidc", b.data, b.size);
    begin(&b, 5, 0);
    buffer_clear(&store);
    static const char *const algorithms[] = {"RS256", "ES512", "EdDSA"};
    struct jwt_key some[3];
    for (int i = 0; i < 3; i++) {
        some[i] = jwt_key_new(algorithms[i], "one");
    }
    jwt_put_keys(&store, some, 3);
    buffer_append(&b, store.data, store.size);
    fuzz_seed("keys", b.data, b.size);
    for (int i = 0; i < 3; i++) {
        jwt_key_free(&some[i]);
    }
    buffer_free(&b);
    buffer_free(&store);
    tls_pair_free(&own);
}
