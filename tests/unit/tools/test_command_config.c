/* --command-config: client properties files as users write them. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tests/unit/support/runner/test.h"
#include "tools/cli/cli.h"
#include "tools/client/command_config.h"

static char path[] = "/tmp/flotilla-client-XXXXXX";
static char taken[1024]; /* "[key=value][key=value]" */

static int show(struct cli *cli)
{
    const char *text;
    taken[0] = '\0';
    for (int i = 0; (text = cli_value_at(cli, "property", i)) != NULL; i++) {
        size_t n = strlen(taken);
        snprintf(taken + n, sizeof taken - n, "[%s]", text);
    }
    return EXIT_DONE;
}

static void read_file(const char *text)
{
    static const struct cli_option options[] = {
        CLI_CLIENT_OPTIONS, {"compression", 'z', "CODEC", ""}, {0}};
    static const struct command commands[] = {
        {"show", "", 0, "", NULL, options, show}, {0}};
    char *argv[] = {"flotilla", "show",  "--command-config",
                    path,       "-zlz4", NULL};
    FILE *f = fopen(path, "w");
    fputs(text, f);
    fclose(f);
    const struct cli_client client = {.configure = command_config_read};
    ck_assert_int_eq(cli_main(commands, client, 5, argv), EXIT_DONE);
}

static void setup(void)
{
    close(mkstemp(path));
}
static void teardown(void)
{
    unlink(path);
}

TEST_CASE("client_file", .setup = setup, .teardown = teardown);

TEST(test_client_file__as_it_is_saved)
{
    static const char *const files[] = {
        "security.protocol=SASL_SSL\nsasl.password=a b\n",
        "security.protocol = SASL_SSL \r\nsasl.password=a b\t \r\n",
        "\xef\xbb\xbfsecurity.protocol: SASL_SSL\rsasl.password: a b \r",
    };
    for (size_t i = 0; i < sizeof files / sizeof *files; i++) {
        read_file(files[i]);
        ck_assert_str_eq(taken,
                         "[security.protocol=SASL_SSL][sasl.password=a b]");
    }
}

TEST(test_client_file__passwords_lie_elsewhere)
{
    setenv("FLOTILLA_TEST_WORD", "open sesame", 1);
    read_file(
        "sasl.jaas.config=org.apache.kafka.common.security.plain."
        "PlainLoginModule required username=\"a\" "
        "password=\"${env:FLOTILLA_TEST_WORD}\";\n"
        "key.serializer=org.example.Serializer\n"
        "schema.registry.password=${vault:a:b}\n"
        "config.providers=env,vault\n"
        "config.providers.vault.class=com.example.VaultConfigProvider\n"
        "config.providers.env.class=org.apache.kafka.common.config.provider."
        "EnvVarConfigProvider\n");
    ck_assert_str_eq(taken, "[sasl.username=a][sasl.password=open sesame]");
}

TEST(test_client_file__of_an_application)
{
    read_file(
        "group.id=a\ngroup.instance.id=b\ntransactional.id=c\n"
        "enable.auto.commit=true\nacks=1\ncompression.type=none\n"
        "auto.offset.reset=none\npartition.assignment.strategy="
        "x.Own,x.RoundRobinAssignor,x.CooperativeStickyAssignor\n");
    ck_assert_str_eq(taken,
                     "[acks=1][auto.offset.reset=error]"
                     "[partition.assignment.strategy=roundrobin]");
}
