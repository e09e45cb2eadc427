/* Key files that other users of the machine can read are reported. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "tests/unit/support/runner/test.h"
#include "tools/server/key_files.h"

static char closed[] = "/tmp/flotilla-key-XXXXXX";
static char open_one[] = "/tmp/flotilla-key-XXXXXX";
static char folder[] = "/tmp/flotilla-key-XXXXXX";

static void set(struct broker_config *c, const char *key, const char *value)
{
    char why[512] = "";
    ck_assert_msg(broker_config_set(c, key, value, "test", NULL, why,
                                    sizeof why) == ERR_OK,
                  "%s", why);
}

TEST(test_key_files__readable_by_others)
{
    char names[512], jaas[256], inside[64];
    struct broker_config *c = broker_config_new();
    close(mkstemp(closed));
    close(mkstemp(open_one));
    ck_assert_int_eq(chmod(closed, 0640), 0);
    ck_assert_int_eq(chmod(open_one, 0644), 0);
    set(c, "listeners", "SSL://h:1,SASL_SSL://h:2");
    set(c, "ssl.keystore.location", closed);
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 0);
    ck_assert_str_eq(names, "");
    /* Both listeners use the keystore, but it is reported once. */
    set(c, "ssl.keystore.location", open_one);
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 1);
    ck_assert_str_eq(names, open_one);
    /* inside a private directory, the file's own mode does not matter */
    ck_assert_ptr_nonnull(mkdtemp(folder));
    snprintf(inside, sizeof inside, "%s/tls.key", folder);
    ck_assert_int_eq(rename(open_one, inside), 0);
    set(c, "ssl.keystore.location", inside);
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 0);
    /* For a keystore that is a directory, its key file is reported. */
    ck_assert_int_eq(chmod(folder, 0755), 0);
    set(c, "ssl.keystore.location", folder);
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 1);
    ck_assert_str_eq(names, inside);
    ck_assert_int_eq(rename(inside, open_one), 0);
    rmdir(folder);
    set(c, "ssl.keystore.location", closed);
    snprintf(jaas, sizeof jaas,
             "com.sun.security.auth.module.Krb5LoginModule required "
             "keyTab=\"%s\";",
             open_one);
    set(c, "gssapi.sasl.jaas.config", jaas);
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 1);
    set(c, "sasl.enabled.mechanisms", "PLAIN"); /* the keytab is now unused */
    ck_assert_int_eq(key_files_open(c, NULL, names, sizeof names), 0);
    broker_config_free(c);
    unlink(closed);
    unlink(open_one);
}

TEST(test_key_files__the_configuration_may_be_one)
{
    static const struct {
        const char *text;
        bool secret;
    } cases[] = {
        {"node.id=1\n#ssl.key.password=a\nssl.key.password=\n", false},
        {"ssl.truststore.password=a\nssl.keystore.location=/a\n", false},
        {"ssl.key.password=${file:/a:b}\n", false},
        {"gssapi.sasl.jaas.config=a.B required keyTab=\"/a\";\n", false},
        {"plain.sasl.jaas.config=a.B required user_a=\"b\";\nnode.id=1\n",
         true},
        {"sasl.jaas.config=a.B required user_a=\"${env:A}\";\n", false},
        {"sasl.jaas.config=a.B required user_a=\"${env:A}\" user_b=\"b\";\n",
         true},
        {"listener.name.a.ssl.keystore.password=a\n", true},
        {"delegation.token.secret.key=a\n", true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *text = cases[i].text;
        ck_assert_msg(key_files_in_text(text, strlen(text)) == cases[i].secret,
                      "%s", text);
    }
}
