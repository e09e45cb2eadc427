/* SCRAM and PLAIN without a network: the RFCs' example exchanges, and
 * rejections. */
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "auth/settings/jaas.h"
#include "auth/sasl.h"
#include "tests/unit/support/runner/test.h"

static struct buffer out;

static void expect_out(const char *text)
{
    ck_assert_uint_eq(out.size, strlen(text));
    ck_assert(memcmp(out.data, text, out.size) == 0);
    buffer_clear(&out);
}

/* ---- RFC 7677, section 3 ------------------------------------------------- */
#define FIRST "n,,n=user,r=rOprNGfwEbeRWgbNEkqO"
#define NONCE "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define FINAL                             \
    "c=biws,r=rOprNGfwEbeRWgbNEkqO" NONCE \
    ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="

static void pencil(struct scram_credential *c)
{
    uint8_t salted[DIGEST_MAX];
    *c = (struct scram_credential){.iterations = 4096};
    ck_assert(base64_read("W22ZaJ0SNY7soEsUEjb6gQ==", 24, c->salt,
                          sizeof c->salt, &c->salt_size));
    digest_password(DIGEST_SHA256, "pencil", 6, c->salt, c->salt_size, 4096,
                    salted);
    scram_credential_make(c, SCRAM_SHA_256, salted);
}

static bool exchange(const char *final)
{
    struct scram_exchange e;
    ck_assert(scram_first(&e, SCRAM_SHA_256, FIRST, strlen(FIRST)));
    ck_assert_str_eq(e.user, "user");
    pencil(&e.credential);
    scram_first_response(&e, NONCE, &out);
    expect_out("r=rOprNGfwEbeRWgbNEkqO" NONCE
               ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096");
    bool in = scram_final(&e, final, strlen(final), &out);
    scram_free(&e);
    return in;
}

TEST_CASE("scram", .timeout = 30);

TEST(test_scram__as_the_rfc_has_it)
{
    char bad[sizeof FINAL];
    ck_assert(exchange(FINAL));
    expect_out("v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    for (size_t i = 0; i < sizeof bad - 1; i++) {
        memcpy(bad, FINAL, sizeof bad);
        bad[i] ^= 1;
        ck_assert_msg(!exchange(bad), "%s", bad);
        ck_assert_uint_eq(out.size, 0);
        memcpy(bad, FINAL, sizeof bad);
        bad[i] = '\0';
        ck_assert(!exchange(bad));
    }
    buffer_free(&out);
}

/* Old librdkafka versions send the client nonce twice in the final message, and
 * compute the proof over that message. */
TEST(test_scram__as_old_librdkafka_has_it)
{
    static const char without_proof[] =
        "c=biws,r=rOprNGfwEbeRWgbNEkqOrOprNGfwEbeRWgbNEkqO" NONCE;
    struct scram_credential c;
    struct buffer text = {0};
    uint8_t salted[DIGEST_MAX], key[DIGEST_MAX], signature[DIGEST_MAX];
    static const char server_first[] =
        "r=rOprNGfwEbeRWgbNEkqO" NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096";
    char proof[BASE64_SIZE(32)], final[512];
    pencil(&c);
    buffer_append(&text, &FIRST[3], strlen(FIRST) - 3);
    buffer_append(&text, ",", 1);
    buffer_append(&text, server_first, strlen(server_first));
    buffer_append(&text, ",", 1);
    buffer_append(&text, without_proof, strlen(without_proof));
    digest_password(DIGEST_SHA256, "pencil", 6, c.salt, c.salt_size, 4096,
                    salted);
    digest_hmac(DIGEST_SHA256, salted, 32, "Client Key", 10, key);
    digest_hmac(DIGEST_SHA256, c.stored_key, 32, text.data, text.size,
                signature);
    for (int i = 0; i < 32; i++) {
        key[i] ^= signature[i];
    }
    base64_write(key, 32, proof);
    snprintf(final, sizeof final, "%s,p=%s", without_proof, proof);
    ck_assert(exchange(final));
    buffer_free(&text);
    buffer_free(&out);
}

TEST(test_scram__first_messages, 0, 19)
{
    static const struct {
        const char *text, *user; /* NULL user: rejected */
    } cases[] = {
        {"n,,n=a=2Cb=3Dc,r=x", "a,b=c"},
        {"y,,n=a,r=x", "a"},
        {"n,a=a,n=a,r=x", "a"},
        {"n,a=b,n=a,r=x", NULL},
        {"p=tls-unique,,n=a,r=x", NULL},
        {"n,,n=a=2c,r=x", NULL},
        {"n,,n=a=,r=x", NULL},
        {"n,,n=,r=x", NULL},
        {"n,,n=a,r=", NULL},
        {"n,,n=a,r=x,tokenauth=true", "a"},
        {"n,,n=a,r=x,b=c,tokenauth=true", "a"},
        {"n,,n=a,r=x,tokenauth=false", "a"},
        {"n,,n=a,r=x,tokenauth=", NULL},
        {"n,,n=a,r=x,1=x", NULL},
        {"n,,n=a,r=x,", NULL},
        {"n,,m=1,n=a,r=x", NULL},
        {"n,,n=a", NULL},
        {"n,", NULL},
        {"", NULL},
    };
    struct scram_exchange e;
    bool taken =
        scram_first(&e, SCRAM_SHA_512, cases[_i].text, strlen(cases[_i].text));
    ck_assert(taken == (cases[_i].user != NULL));
    if (taken) {
        ck_assert_str_eq(e.user, cases[_i].user);
        ck_assert(e.by_token ==
                  (strstr(cases[_i].text, "tokenauth=true") != NULL));
    }
    scram_free(&e);
}

TEST(test_credential__there_and_back)
{
    struct scram_credential c, read;
    char text[SCRAM_TEXT_MAX];
    pencil(&c);
    scram_credential_write(&c, SCRAM_SHA_256, text);
    memset(&read, 0, sizeof read);
    ck_assert(scram_credential_read(&read, SCRAM_SHA_256, text));
    ck_assert_int_eq(memcmp(&c, &read, sizeof c), 0);
    ck_assert(!scram_credential_read(&read, SCRAM_SHA_512, text));
    text[strlen(text) - 1] = 'x';
    ck_assert(!scram_credential_read(&read, SCRAM_SHA_256, text));
    ck_assert(!scram_credential_read(&read, SCRAM_SHA_256, ""));
}

/* An unknown user's fake credential looks real, and is stable. */
TEST(test_credential__of_nobody)
{
    struct scram_credential a, b;
    scram_credential_fake(&a, SCRAM_SHA_256, "x", 4096, "secret", 6);
    scram_credential_fake(&b, SCRAM_SHA_256, "x", 4096, "secret", 6);
    ck_assert_uint_ge(a.salt_size, 20);
    ck_assert_uint_le(a.salt_size, 26);
    ck_assert_uint_eq(a.salt_size, b.salt_size);
    ck_assert_int_eq(memcmp(a.salt, b.salt, a.salt_size), 0);
    for (size_t i = 0; i < a.salt_size; i++) {
        ck_assert_ptr_nonnull(
            strchr("0123456789abcdefghijklmnopqrstuvwxyz", a.salt[i]));
    }
    ck_assert_int_ne(memcmp(a.stored_key, b.stored_key, 32), 0);
    scram_credential_fake(&b, SCRAM_SHA_256, "y", 4096, "secret", 6);
    ck_assert_int_ne(memcmp(a.salt, b.salt, 20), 0);
    scram_credential_fake(&b, SCRAM_SHA_256, "x", 4096, "sesame", 6);
    ck_assert_int_ne(memcmp(a.salt, b.salt, 20), 0);
    scram_credential_fake(&b, SCRAM_SHA_256, "x", 8192, "secret", 6);
    ck_assert_int_eq(b.iterations, 8192);
    ck_assert_int_ne(memcmp(a.salt, b.salt, 20), 0);
}

TEST(test_base64__there_and_back)
{
    uint8_t data[40], back[40];
    char text[BASE64_SIZE(sizeof data)];
    size_t n;
    for (size_t size = 0; size <= sizeof data; size++) {
        digest_random(data, sizeof data);
        base64_write(data, size, text);
        ck_assert(base64_read(text, strlen(text), back, size, &n));
        ck_assert_uint_eq(n, size);
        ck_assert_int_eq(memcmp(data, back, size), 0);
        ck_assert(size == 0 ||
                  !base64_read(text, strlen(text), back, size - 1, &n));
    }
    ck_assert(!base64_read("ab c", 4, back, sizeof back, &n));
    ck_assert(!base64_read("abc", 3, back, sizeof back, &n));
    ck_assert(!base64_read("a===", 4, back, sizeof back, &n));
}

/* ---- PLAIN and a listener's mechanisms ----------------------------------- */
#define JAAS                                                            \
    "org.apache.kafka.common.security.plain.PlainLoginModule required " \
    "username=\"admin\" password=\"none\" user_alice=\"a \\\"b\\\"\" "  \
    "user_bob=plain;"

static struct broker_config *config;
static struct sasl_rules *rules;
static char told[64];

static void done(void *arg, const char *user)
{
    ck_assert_ptr_eq(arg, told);
    snprintf(told, sizeof told, "%s", user);
}

static void set(const char *key, const char *value)
{
    char why[512] = "";
    ck_assert_msg(broker_config_set(config, key, value, "test", NULL, why,
                                    sizeof why) == ERR_OK,
                  "%s", why);
}

static void make_rules(void)
{
    config = broker_config_new();
    set("listener.name.in.plain.sasl.jaas.config", JAAS);
    set("listener.name.in.sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256");
    rules = sasl_rules_new(config, "IN", NULL, NULL);
    told[0] = '\0';
}

static void nobody(void *arg, enum scram_mechanism m, const char *user,
                   struct scram_credential *to)
{
    (void)arg;
    scram_credential_fake(to, m, user, 4096, "s", 1);
    if (strcmp(user, "carol") == 0 && m == SCRAM_SHA_512) {
        uint8_t salted[DIGEST_MAX];
        digest_password(DIGEST_SHA512, "later", 5, to->salt, to->salt_size,
                        to->iterations, salted);
        scram_credential_make(to, m, salted);
    }
}

static const struct sasl_world world = {.find = nobody};

static enum sasl_state plain(const char *message, size_t size)
{
    struct sasl s;
    sasl_init(&s, rules, done, told);
    ck_assert(sasl_allows(&s, 18, 0) && !sasl_allows(&s, 3, 0));
    ck_assert(sasl_choose(&s, "PLAIN", 5));
    enum sasl_state state = sasl_step(&s, message, size, &world, &out);
    if (state == SASL_WORKS) {
        ck_assert(!sasl_allows(&s, 3, 0));
        sasl_work(&s, message, size, &out);
        state = sasl_work_done(&s, &world);
    }
    ck_assert(sasl_allows(&s, 3, 0) == (state == SASL_DONE));
    ck_assert_uint_eq(out.size, 0);
    sasl_free(&s);
    return state;
}
#define PLAIN(text) plain(text, sizeof(text) - 1)

TEST(test_plain__passwords)
{
    make_rules();
    ck_assert_int_eq(PLAIN("\0alice\0a \"b\""), SASL_DONE);
    ck_assert_str_eq(told, "alice");
    ck_assert_int_eq(PLAIN("bob\0bob\0plain"), SASL_DONE);
    ck_assert_str_eq(told, "bob");
    told[0] = '\0';
    ck_assert_int_eq(PLAIN("alice\0bob\0plain"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0bob\0plai"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0bob\0plain2"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0alice\0plain"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0admin\0none"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0bob\0plain\0"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0bob\0"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0\0plain"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0bob"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN(""), SASL_REFUSED);
    ck_assert_str_eq(told, "");
    /* Carol's password is checked against her SCRAM credential. */
    ck_assert_int_eq(PLAIN("\0carol\0later"), SASL_DONE);
    ck_assert_int_eq(PLAIN("\0carol\0late"), SASL_REFUSED);
    ck_assert_int_eq(PLAIN("\0dave\0later"), SASL_REFUSED);
    sasl_rules_free(rules);
    broker_config_free(config);
}

TEST(test_sasl__order_of_messages)
{
    struct sasl s;
    make_rules();
    sasl_init(&s, rules, done, told);
    ck_assert_int_eq(sasl_step(&s, "x", 1, &world, &out), SASL_REFUSED);
    ck_assert(!sasl_choose(&s, "PLAIN", 5));
    sasl_init(&s, rules, done, told);
    ck_assert(!sasl_choose(&s, "SCRAM-SHA-512", 13));
    sasl_init(&s, rules, done, told);
    ck_assert(sasl_choose(&s, "SCRAM-SHA-256", 13));
    ck_assert_int_eq(sasl_step(&s, FIRST, strlen(FIRST), &world, &out),
                     SASL_GOES_ON);
    ck_assert_uint_gt(out.size, 60);
    buffer_free(&out);
    ck_assert_int_eq(sasl_step(&s, FINAL, strlen(FINAL), &world, &out),
                     SASL_REFUSED);
    ck_assert_int_eq(sasl_step(&s, FINAL, strlen(FINAL), &world, &out),
                     SASL_REFUSED);
    ck_assert_str_eq(told, "");
    sasl_free(&s);
    sasl_rules_free(rules);
    broker_config_free(config);
}

/* ---- Java's lines -------------------------------------------------------- */
static char options[256];

static void add_option(void *arg, const char *name, const char *value)
{
    size_t n = strlen(options);
    (void)arg;
    snprintf(options + n, sizeof options - n, "%s=%s|", name, value);
}

TEST(test_jaas__lines, 0, 9)
{
    static const struct {
        const char *text, *options; /* NULL: malformed */
    } cases[] = {
        {"a.B required;", ""},
        {" a.B\trequired x=1 y = \"2 ;\" z='3';\n", "x=1|y=2 ;|z=3|"},
        {"a.B required x=\"\\\"\\\\\";", "x=\"\\|"},
        {"a.B required x=1", NULL},
        {"a.B required x;", NULL},
        {"a.B required x=\"1;", NULL},
        {"a.B required x=1; a.C required;", NULL},
        {"a.B", NULL},
        {"", NULL},
    };
    char module[16];
    options[0] = '\0';
    ck_assert(jaas_read(cases[_i].text, module, sizeof module, add_option,
                        NULL) == (cases[_i].options != NULL));
    if (cases[_i].options != NULL) {
        ck_assert_str_eq(module, "a.B");
        ck_assert_str_eq(options, cases[_i].options);
    }
}
