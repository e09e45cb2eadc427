/* Config providers: values that refer to files or the environment. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/mem.h"
#include "config/keys.h"
#include "tests/unit/support/runner/test.h"
#include "tools/cli/config_providers.h"

static char folder[] = "/tmp/flotilla-providers-XXXXXX";
static struct providers *p;
static char why[512];

static void save(const char *name, const char *text)
{
    char path[100];
    snprintf(path, sizeof path, "%s/%s", folder, name);
    FILE *f = fopen(path, "w");
    ck_assert(f != NULL);
    fputs(text, f);
    fclose(f);
}

static void setup(void)
{
    static const char *const keys[][2] = {
        {"config.providers", "env, file,dir, vault"},
        {"config.providers.env.class",
         "org.apache.kafka.common.config.provider.EnvVarConfigProvider"},
        {"config.providers.env.param.allowlist.pattern", "^FLOTILLA_\\w+"},
        {"config.providers.file.class",
         "org.apache.kafka.common.config.provider.FileConfigProvider"},
        {"config.providers.dir.class",
         "org.apache.kafka.common.config.provider.DirectoryConfigProvider"},
        {"config.providers.dir.param.allowed.paths", folder},
        {"config.providers.vault.class", "com.example.VaultConfigProvider"},
    };
    ck_assert(mkdtemp(folder) != NULL);
    setenv("FLOTILLA_TEST_WORD", "open ${env:x} sesame", 1);
    setenv("OTHER_WORD", "x", 1);
    save("secret", "first\r\nsecond\r\n");
    save("all.properties", "a = 1\nuser.b: \\u00fc \n");
    p = providers_new();
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        ck_assert(providers_take(p, keys[i][0], keys[i][1]));
    }
    ck_assert(!providers_take(p, "config.providersx", "y"));
    ck_assert(!providers_take(p, "log.dirs", "y"));
}

static void teardown(void)
{
    char path[100];
    snprintf(path, sizeof path, "%s/secret", folder);
    unlink(path);
    snprintf(path, sizeof path, "%s/all.properties", folder);
    unlink(path);
    rmdir(folder);
    providers_free(p);
}

/* A %s in `value` stands for the test's directory. */
static char *fill(const char *value)
{
    char text[300];
    const char *at = strstr(value, "%s");
    snprintf(text, sizeof text, "%.*s%s%s",
             at != NULL ? (int)(at - value) : (int)strlen(value), value,
             at != NULL ? folder : "", at != NULL ? at + 2 : "");
    return providers_fill(p, text, why, sizeof why);
}

TEST_CASE("providers", .setup = setup, .teardown = teardown);

TEST(test_providers__give_what_is_referred_to)
{
    static const struct {
        const char *value, *filled;
    } cases[] = {
        {"user_a=\"${env:FLOTILLA_TEST_WORD}\";",
         "user_a=\"open ${env:x} sesame\";"},
        {"${file:%s/all.properties:user.b}-${env:FLOTILLA_TEST_WORD}",
         "\xc3\xbc -open ${env:x} sesame"},
        {"${directory}${dir:%s/:secret}", "${directory}first\nsecond"},
        {"plain", "plain"},
        {"$1 ${HOME} ${", "$1 ${HOME} ${"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char *filled = fill(cases[i].value);
        ck_assert_msg(filled != NULL, "%s: %s", cases[i].value, why);
        ck_assert_str_eq(filled, cases[i].filled);
        ck_assert_str_eq(why, "");
        mem_free(filled);
    }
}

/* An unresolved reference is rejected, or its readable text would become the
 * password. */
TEST(test_providers__else_it_is_refused)
{
    static const struct {
        const char *value, *told;
    } cases[] = {
        {"${env:FLOTILLA_NO_SUCH}", "variable is not set"},
        {"${env:OTHER_WORD}", "does not allow this"},
        {"${env:a:FLOTILLA_TEST_WORD}", "takes no path"},
        {"${file:a}", "requires a path"},
        {"${file:%s/all.properties:c}", "no such key"},
        {"${file:%s/none:a}", "No such file"},
        {"${dir:%s:none}", "No such file"},
        {"${dir:/etc:passwd}", "does not allow this"},
        {"${dir:%s/..:passwd}", "does not allow this"},
        {"${dir:%s:../passwd}", "must not contain a slash"},
        {"${vault:a:b}", "EnvVarConfigProvider"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert_ptr_null(fill(cases[i].value));
        ck_assert_msg(strstr(why, cases[i].told) != NULL, "%s: %s",
                      cases[i].value, why);
    }
    /* A reference to an unlisted provider is kept, as in Kafka, but with a
     * warning. */
    char *same = fill("${secrets:a}");
    ck_assert_str_eq(same, "${secrets:a}");
    ck_assert_ptr_nonnull(strstr(why, "does not list secrets"));
    mem_free(same);
}

static bool takes(void *arg, const char *key, const char *value)
{
    return providers_take(arg, key, value);
}

static char *fills(void *arg, const char *value, char *text, size_t size)
{
    return providers_fill(arg, value, text, size);
}

TEST(test_providers__give_a_broker_its_values)
{
    struct broker_config *c = broker_config_new();
    const struct config_elsewhere elsewhere = {takes, fills, p};
    const char *jaas = "listener.name.a.plain.sasl.jaas.config";
    char text[300];
    broker_config_strict(c, true);
    broker_config_elsewhere(c, &elsewhere);
    snprintf(text, sizeof text,
             "config.providers=env\nnum.partitions=${file:%s/all.properties:a}",
             folder);
    ck_assert_int_eq(broker_config_parse(c, text, strlen(text), "file", NULL,
                                         why, sizeof why),
                     ERR_OK);
    ck_assert_int_eq(broker_config_int(c, "num.partitions"), 1);
    ck_assert_int_eq(
        broker_config_set(c, jaas, "${env:NONE}", "-D", NULL, why, sizeof why),
        ERR_INVALID);
    ck_assert_ptr_nonnull(strstr(why, jaas));
    ck_assert_ptr_nonnull(strstr(why, "-D"));
    /* This key's value is never used, so its reference need not resolve. */
    const char *other = "create.topic.policy.class.name", *of = "${vault:a:b}";
    enum err e = broker_config_set(c, other, of, "-D", NULL, why, sizeof why);
    ck_assert_int_eq(e, ERR_OK);
    broker_config_free(c);
}

static const char *const once_ignored[] = {
    "zookeeper.connect",
    "group.consumer.assignors",
    "ssl.endpoint.identification.algorithm",
    "listener.name.a.ssl.endpoint.identification.algorithm",
    "sasl.mechanism.controller.protocol",
    "sasl.mechanism.inter.broker.protocol",
    "listener.name.a.scram-sha-256.sasl.jaas.config",
    "listener.name.a.scram-sha-512.sasl.jaas.config",
};

TEST(test_providers__may_fail_for_keys_that_releases_ignored, 0,
     sizeof once_ignored / sizeof *once_ignored)
{
    struct broker_config *c = broker_config_new();
    const struct config_elsewhere elsewhere = {takes, fills, p};
    broker_config_elsewhere(c, &elsewhere);
    enum err e = broker_config_set(c, once_ignored[_i], "${file:/gone:a}", "-D",
                                   NULL, why, sizeof why);
    ck_assert_msg(e == ERR_OK, "%s", why);
    broker_config_free(c);
}
