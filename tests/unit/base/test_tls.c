/* Certificates and keys in the forms that users have, and the errors for
 * invalid ones. */
#include <openssl/ssl.h>
#include <string.h>

#include "base/mem.h"
#include "base/tls/tls.h"
#include "base/tls/tls_generate.h"
#include "base/tls/tls_session.h"
#include "tests/unit/support/jks_maker.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/tls_keys.h"

#define NOW_MS INT64_C(1900000000000)

static struct tls_pair authority, own, other;
static struct buffer chain, key;
static struct tls_options options;
static struct tls_context *context;
static char why[1024];

static void setup(void)
{
    authority = tls_pair_new("authority", NULL, NOW_MS, 30);
    own = tls_pair_new("own, and \"quoted\"", &authority, NOW_MS, 20);
    other = tls_pair_new("other", &authority, NOW_MS, 20);
    options = (struct tls_options){.v1_2 = true, .v1_3 = true, .ciphers = ""};
}

static void teardown(void)
{
    tls_pair_free(&authority);
    tls_pair_free(&own);
    tls_pair_free(&other);
    buffer_free(&chain);
    buffer_free(&key);
}

/* Checks the error message, which must not contain the password. */
static void expect(const char *refusal)
{
    options.chain.name = "FILE";
    options.chain.data = chain.data;
    options.chain.size = chain.size;
    context = NULL;
    enum err e = tls_context_new(&options, &context, why, sizeof why);
    if (refusal == NULL) {
        ck_assert_msg(e == ERR_OK, "%s", why);
        return;
    }
    ck_assert_int_eq(e, ERR_INVALID);
    ck_assert_msg(strstr(why, refusal) != NULL, "%s", why);
    ck_assert_ptr_null(strstr(why, "sesame"));
    ck_assert_int_eq(why[strlen(why) - 1], '.');
}

TEST_CASE("tls", .setup = setup, .teardown = teardown);

TEST(test_pem__in_any_order, 0, 2)
{
    if (_i == 0) {
        tls_put_key(&chain, &own, NULL);
    }
    tls_put_certificate(&chain, &authority);
    tls_put_certificate(&chain, &own);
    if (_i == 1) {
        tls_put_key(&chain, &own, NULL);
    }
    expect(NULL);
    ck_assert_str_eq(tls_context_subject(context),
                     "CN=own\\, and \\\"quoted\\\",O=Example");
    ck_assert_int_eq(tls_context_begins_ms(context), NOW_MS - TLS_DAY_MS);
    ck_assert_int_eq(tls_context_expires_ms(context), NOW_MS + 20 * TLS_DAY_MS);
    struct tls_context *second = tls_context_ref(context);
    tls_context_free(context);
    tls_context_free(second);
    options.chain.format = TLS_PKCS12;
    expect("not a PKCS12 store");
}

/* The chain has an expired CA certificate, and clients have its renewed
 * version. */
TEST(test_pem__behind_an_old_authority)
{
    struct tls_pair old =
        tls_pair_new("authority", NULL, NOW_MS - 9 * TLS_DAY_MS, 1);
    struct tls_pair new = tls_pair_new("new", &old, NOW_MS, 20);
    tls_put_certificate(&chain, &new);
    tls_put_certificate(&chain, &old);
    tls_put_key(&chain, &new, NULL);
    expect(NULL);
    ck_assert_int_eq(tls_context_expires_ms(context), NOW_MS + 20 * TLS_DAY_MS);
    tls_context_free(context);
    tls_pair_free(&old);
    tls_pair_free(&new);
}

/* PEM text as it appears in a setting, with spaces instead of line breaks. */
TEST(test_pem__in_one_line)
{
    tls_put_certificate(&chain, &own);
    tls_put_certificate(&chain, &authority);
    tls_put_key(&key, &own, NULL);
    for (size_t i = 0; i < chain.size; i++) {
        chain.data[i] = chain.data[i] == '\n' ? ' ' : chain.data[i];
    }
    for (size_t i = 0; i < key.size; i++) {
        key.data[i] = key.data[i] == '\n' ? ' ' : key.data[i];
    }
    options.key =
        (struct tls_store){.name = "KEY", .data = key.data, .size = key.size};
    expect(NULL);
    tls_context_free(context);
}

TEST(test_pem__with_a_password)
{
    tls_put_certificate(&chain, &own);
    tls_put_key(&chain, &own, "open sesame");
    options.chain.password = "open sesame";
    expect(NULL);
    tls_context_free(context);
    options.chain.password = "another";
    expect("ssl.key.password does not decrypt it");
    options.chain.password = NULL;
    expect("ssl.key.password is not set");
}

TEST(test_pem__that_is_no_good)
{
    expect("no certificate");
    tls_put_certificate(&chain, &own);
    expect("no private key");
    tls_put_key(&chain, &other, NULL);
    expect("does not match any certificate");
    buffer_clear(&chain);
    tls_put_key(&chain, &own, NULL);
    expect("no certificate");
    buffer_clear(&chain);
    buffer_append(&chain, "-----BEGIN CERTIFICATE-----", 27);
    expect("no certificate");
}

/* PEM text that was copied from a YAML file, or saved on Windows. */
TEST(test_pem__behind_blanks)
{
    struct buffer plain = {0};
    tls_put_certificate(&plain, &own);
    tls_put_key(&plain, &own, NULL);
    buffer_append(&chain, "\xef\xbb\xbf    ", 7);
    for (size_t i = 0; i < plain.size; i++) {
        if (plain.data[i] == '\n') {
            buffer_append(&chain, "\r\n    ", 6);
        } else {
            buffer_append(&chain, &plain.data[i], 1);
        }
    }
    buffer_free(&plain);
    expect(NULL);
    tls_context_free(context);
}

/* A partly written file is rejected too, or certificates would silently be
 * missing. */
TEST(test_pem__of_which_some_is_damaged)
{
    tls_put_key(&chain, &own, NULL);
    tls_put_certificate(&chain, &own);
    size_t whole = chain.size;
    tls_put_certificate(&chain, &authority);
    chain.size -= 100;
    expect("corrupt or truncated");
    chain.size += 100;
    chain.data[whole + 100] = '!';
    expect("corrupt or truncated");
}

TEST(test_pkcs12__with_a_password)
{
    tls_put_pkcs12(&chain, &own, &authority, "open sesame");
    options.chain.password = "open sesame";
    expect(NULL);
    ck_assert_int_eq(tls_context_expires_ms(context), NOW_MS + 20 * TLS_DAY_MS);
    tls_context_free(context);
    options.chain.password = "another";
    expect("FILE: the configured password is wrong");
    options.chain.password = NULL;
    expect("no password is configured");
    options.chain.format = TLS_PEM;
    expect("not a PEM store");
    options.chain.format = TLS_ANY;
    options.chain.password = "open sesame";
    chain.size /= 2;
    expect("cannot be read");
}

/* A truststore without encryption or a MAC loads with or without a password. */
TEST(test_pkcs12__without_a_seal)
{
    struct buffer trust = {0};
    tls_put_certificate(&chain, &own);
    tls_put_key(&chain, &own, NULL);
    tls_put_open_pkcs12(&trust, &authority);
    options.client_auth = TLS_CLIENT_MUST;
    options.trust = (struct tls_store){
        .name = "TRUST", .data = trust.data, .size = trust.size};
    expect(NULL);
    tls_context_free(context);
    options.trust.password = "open sesame";
    expect(NULL);
    tls_context_free(context);
    buffer_free(&trust);
}

TEST(test_jks__passwords)
{
    jks_put(&chain, &authority, &own, "open sesame", "key sesame");
    options.chain.password = "wrong sesame";
    expect("check ssl.keystore.password");
    options.chain.password = "open sesame";
    expect("check ssl.key.password");
    options.chain.key_password = "key sesame";
    /* a truststore needs neither its key nor a password */
    options.client_auth = TLS_CLIENT_MUST;
    options.trust = (struct tls_store){
        .name = "TRUST", .data = chain.data, .size = chain.size};
    expect(NULL);
    ck_assert_int_eq(tls_context_expires_ms(context), NOW_MS + 20 * TLS_DAY_MS);
    tls_context_free(context);
}

TEST(test_jks__rejects_truncation_and_corruption)
{
    jks_put(&chain, &authority, &own, "sesame", "sesame");
    options.chain.password = "sesame";
    size_t size = chain.size;
    for (size_t at = 4; at < size; at += 7) {
        chain.size = at;
        expect("truncated");
        chain.size = size;
        chain.data[at] ^= 0x40;
        expect("corrupt");
        chain.data[at] ^= 0x40;
    }
    expect(NULL);
    tls_context_free(context);
}

TEST(test_jceks__is_to_be_converted)
{
    static const uint8_t jceks[] = {0xce, 0xce, 0xce, 0xce, 0, 0, 0, 2};
    buffer_append(&chain, jceks, sizeof jceks);
    expect("-deststoretype PKCS12");
}

TEST(test_trust__of_clients)
{
    struct buffer trust = {0};
    tls_put_certificate(&chain, &own);
    tls_put_key(&chain, &own, NULL);
    options.client_auth = TLS_CLIENT_MUST;
    expect("no truststore is configured");
    tls_put_pkcs12(&trust, NULL, &authority, "open sesame");
    options.trust = (struct tls_store){.name = "TRUST",
                                       .data = trust.data,
                                       .size = trust.size,
                                       .password = "open sesame"};
    expect(NULL);
    tls_context_free(context);
    buffer_clear(&trust);
    tls_put_key(&trust, &own, NULL);
    options.trust.data = trust.data;
    options.trust.size = trust.size;
    expect("no certificate in TRUST");
    buffer_free(&trust);
}

TEST(test_ciphers__by_their_names_at_iana, 0, 6)
{
    static const struct {
        const char *names;
        bool v1_2, v1_3;
        const char *refusal;
    } cases[] = {
        {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_AES_256_GCM_SHA384", true,
         true, NULL},
        {"TLS_AES_256_GCM_SHA384", true, true, NULL},
        {"TLS_AES_256_GCM_SHA384", true, false, "ssl.enabled.protocols"},
        {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", false, true,
         "ssl.enabled.protocols"},
        {"TLS_ECDHE_RSA_WITH_NOTHING", true, true, "WITH_NOTHING"},
        {"TLS_AES_1_GCM", true, true, "TLS_AES_1_GCM"},
    };
    tls_put_certificate(&chain, &own);
    tls_put_key(&chain, &own, NULL);
    options.ciphers = cases[_i].names;
    options.v1_2 = cases[_i].v1_2;
    options.v1_3 = cases[_i].v1_3;
    expect(cases[_i].refusal);
    tls_context_free(context);
}

/* Java writes attribute types outside RFC 2253 as an OID and the encoded
 * value. */
TEST(test_name__as_java_writes_it)
{
    static const unsigned char utf8[] = "J\xc3\xbcrgen + Co";
    X509_NAME *name = X509_NAME_new();
    X509_NAME_add_entry_by_txt(name, "C", MBSTRING_ASC,
                               (const unsigned char *)"DE", -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "ST", MBSTRING_UTF8, utf8, -1, -1, 0);
    X509_NAME_add_entry_by_txt(name, "emailAddress", MBSTRING_ASC,
                               (const unsigned char *)"a@b", -1, -1, 0);
    char *text = tls_name_text(name);
    ck_assert_str_eq(text,
                     "1.2.840.113549.1.9.1=#1603614062,"
                     "ST=J\xc3\xbcrgen \\+ Co,C=DE");
    mem_free(text);
    X509_NAME_free(name);
}

static void add_name(X509_NAME *name, const char *kind, const char *value,
                     int set)
{
    X509_NAME_add_entry_by_txt(name, kind, MBSTRING_UTF8,
                               (const unsigned char *)value, -1, -1, set);
}

/* The expected text is what Java 17's X500Principal.getName returns for the
 * same certificate. */
TEST(test_name__escaped_as_java_does)
{
    X509_NAME *name = X509_NAME_new();
    add_name(name, "O", "a=b #c", 0);
    add_name(name, "CN", "  bob ", 0);
    add_name(name, "OU", "<dev>;\"\\", -1);
    char *text = tls_name_text(name);
    ck_assert_str_eq(text,
                     "CN=\\ \\ bob\\ +OU=\\<dev\\>\\;\\\"\\\\,"
                     "O=a\\=b \\#c");
    mem_free(text);
    X509_NAME_free(name);
}

/* ---- generated certificates ---------------------------------------------- */
/* Passes one side's output to the other. */
static enum tls_result deliver(struct tls_session *from, struct tls_session *to)
{
    struct buffer *out = tls_session_out(from);
    tls_session_feed(to, out->data, out->size);
    enum tls_result r = tls_session_handshake(to);
    tls_session_keep(to);
    buffer_free(out);
    return r;
}

TEST(test_made__is_believed_at_its_hosts, 0, 5)
{
    static const struct {
        const char *host;
        enum tls_result result;
    } cases[] = {{"localhost", TLS_DONE},
                 {"127.0.0.1", TLS_DONE},
                 {"::1", TLS_DONE},
                 {"elsewhere", TLS_FAILED},
                 {"127.0.0.2", TLS_FAILED}};
    struct buffer ca = {0};
    ck_assert_int_eq(
        tls_generate("people's", "DNS:localhost,IP:127.0.0.1,IP:::1", NOW_MS,
                     3650, &ca, &chain),
        ERR_OK);
    options.client_auth = TLS_CLIENT_MUST;
    options.trust =
        (struct tls_store){.name = "TRUST", .data = ca.data, .size = ca.size};
    expect(NULL);
    ck_assert_int_eq(tls_context_expires_ms(context),
                     NOW_MS + 3650 * TLS_DAY_MS);
    struct tls_session *called =
        tls_session_accept_peer(context, NOW_MS + 1000);
    struct tls_session *caller =
        tls_session_connect(context, cases[_i].host, NOW_MS + 1000);
    ck_assert_int_eq(tls_session_handshake(caller), TLS_WANTS_MORE);
    ck_assert_int_eq(deliver(caller, called), TLS_WANTS_MORE);
    ck_assert_int_eq(deliver(called, caller), cases[_i].result);
    if (cases[_i].result == TLS_DONE) {
        ck_assert_int_eq(deliver(caller, called), TLS_DONE);
        ck_assert(tls_session_is_host(called, "localhost"));
        ck_assert(!tls_session_is_host(called, "elsewhere"));
        ck_assert(!tls_session_is_plain(called));
    }
    tls_session_free(called);
    tls_session_free(caller);
    tls_context_free(context);
    buffer_free(&ca);
}
