/* What is secret in a configuration is found, and hidden everywhere. */
#include <string.h>

#include "tests/unit/support/runner/test.h"
#include "tools/commands/debug/secrets.h"

static struct secrets secrets;

static void expect_hidden(const char *text, const char *shown)
{
    struct buffer out = {0};
    secrets_hide(&secrets, text, strlen(text), &out);
    buffer_append(&out, "", 1);
    ck_assert_str_eq((const char *)out.data, shown);
    buffer_free(&out);
}

TEST(test_secrets__names)
{
    static const char *const secret[] = {
        "ssl.keystore.password",
        "SSL_KEY_PASSWORD",
        "sasl.jaas.config",
        "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config",
        "delegation.token.secret.key",
        "ssl.keystore.key",
        "password.encoder.secret",
        "sasl.oauthbearer.client.credentials.id"};
    static const char *const open[] = {"log.dirs", "listeners", "node.id",
                                       "num.partitions", "broker.rack"};
    for (size_t i = 0; i < sizeof secret / sizeof *secret; i++) {
        ck_assert_msg(secrets_is_name(secret[i]), "%s", secret[i]);
    }
    for (size_t i = 0; i < sizeof open / sizeof *open; i++) {
        ck_assert_msg(!secrets_is_name(open[i]), "%s", open[i]);
    }
}

TEST(test_secrets__within_values)
{
    ck_assert(!secrets_collect(&secrets, "log.dirs", "/var/lib/flotilla"));
    ck_assert(secrets_collect(&secrets, "x.config",
                              "a.b.C required username=\"adam\" "
                              "password=\"open sesame\";"));
    ck_assert(secrets_collect(&secrets, "plain.sasl.jaas.config",
                              "a.B required user_adam=\"wonderland\";"));
    expect_hidden("wonderland", "[hidden]");
    ck_assert(secrets_collect(&secrets, "proxy", "http://eve:apple@host/a"));
    ck_assert(!secrets_collect(&secrets, "proxy", "http://host/a@b"));
    /* This may be a port and a path, or a password with a slash. */
    ck_assert(secrets_collect(&secrets, "proxy", "http://host:80/a@b"));
    /* This password is too short to be redacted from text. */
    ck_assert(secrets_collect(&secrets, "a.password", "abc"));
    expect_hidden("adam said open sesame, eve apple; abc",
                  "adam said [hidden], eve [hidden]; abc");
    expect_hidden("", "");
    expect_hidden("applepie apple", "[hidden]pie [hidden]");
    secrets_free(&secrets);
    expect_hidden("apple", "apple");
}

TEST(test_secrets__leave_harmless_text)
{
    ck_assert(!secrets_collect(&secrets, "tier.s3.credentials", "file"));
    ck_assert(!secrets_collect(&secrets, "KAFKA_SSL_KEYSTORE_TYPE", "PKCS12"));
    ck_assert(!secrets_collect(&secrets, "ssl.keystore.location", "/a/store"));
    ck_assert(
        !secrets_collect(&secrets, "delegation.token.expiry.time.ms", "1000"));
    ck_assert(secrets_collect(&secrets, "sasl.jaas.config",
                              "a.B required useKeyTab=true;"));
    expect_hidden("flotilla_wal_files 10000 true PKCS12 /a/store",
                  "flotilla_wal_files 10000 true PKCS12 /a/store");
    secrets_free(&secrets);
}

TEST(test_secrets__properties)
{
    static const char file[] =
        "# ssl.key.password=in-a-comment\n"
        "node.id = 7\n"
        "ssl.keystore.password: long-secret\n"
        "ssl.truststore.password=long-secret-too\n"
        "sasl.jaas.config=a.B required \\\n  username=\"me\" \\\n"
        "  password=\"two-lines\";\n"
        "seeds=a:1,b:1\n"
        "lost-continuation\n"
        "bad=\\u00zz-secret\n";
    struct buffer out = {0};
    secrets_properties(&secrets, file, strlen(file), &out);
    buffer_append(&out, "", 1);
    ck_assert_str_eq((const char *)out.data,
                     "node.id=7\n"
                     "ssl.keystore.password=[hidden]\n"
                     "ssl.truststore.password=[hidden]\n"
                     "sasl.jaas.config=[hidden]\n"
                     "seeds=a:1,b:1\n"
                     "# not shown: the file line 9\n"
                     "# not shown: the file line 10\n");
    /* the longest matching secret is replaced */
    expect_hidden("long-secret-too, two-lines", "[hidden], [hidden]");
    buffer_free(&out);
    secrets_free(&secrets);
}
