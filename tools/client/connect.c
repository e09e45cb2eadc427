#include "tools/client/connect.h"

#include <stdlib.h>
#include <strings.h>
#include <sys/socket.h>

#include "base/buffer.h"
#include "base/env/env_lookup.h"
#include "client/request.h"
#include "tools/client/address.h"
#include "tools/client/bearer.h"
#include "tools/client/client.h"
#include "tools/client/command_config.h"
#include "tools/client/loop.h"
#include "tools/client/properties.h"

void client_normalize(const char *address, char out[LIMIT_ADDRESS])
{
    struct address parts;
    char text[ADDRESS_TEXT_SIZE] = "";
    const char *name = NULL;
    if (address_next(&address, &parts) && parts.port >= 0) {
        name = strchr(parts.host, '@'); /* ID@HOST behind a gateway */
        name = name != NULL ? name + 1 : parts.host;
        address_write(name, parts.port, text);
    }
    if (name == NULL ||
        snprintf(out, LIMIT_ADDRESS, "%.*s%s", (int)(name - parts.host),
                 parts.host, text) >= LIMIT_ADDRESS) {
        out[0] = '\0';
    }
}

static void set_bootstrap(const struct cli *cli, struct kafka_settings *s)
{
    struct address address;
    const char *list = client_addresses(cli);
    s->bootstrap = arena_array(&s->arena, strlen(list), sizeof *s->bootstrap);
    while (address_next(&list, &address)) {
        char *text = arena_alloc(&s->arena, LIMIT_ADDRESS);
        client_normalize(address.text, text);
        s->bootstrap[s->n_bootstrap++] = text;
    }
}

/* Runs the user's own command to get a Kerberos ticket, with each %{property}
 * replaced, as librdkafka does. If the command fails, the login reports the
 * missing ticket. */
static void run_kinit(const struct cli *cli, const char *at)
{
    struct buffer line = {0};
    while (*at != '\0') {
        char key[128];
        int n = 0;
        bool named = sscanf(at, "%%{%127[^}]}%n", key, &n) == 1 && n > 0;
        const char *value = named ? client_property(cli, key, "") : at;
        buffer_append(&line, value, named ? strlen(value) : 1);
        at += named ? n : 1;
    }
    buffer_append(&line, "", 1);
    /* NOLINTNEXTLINE(cert-env33-c): the property is a shell command */
    if (system((const char *)line.data) != 0) {
        cli_fail(cli, EXIT_DONE, "Warning: " CLIENT_KINIT " failed.");
    }
    buffer_free(&line);
}

static void set_login(const struct cli *cli, struct kafka_settings *s)
{
    const char *kinit = client_property(cli, CLIENT_KINIT, NULL);
    s->mechanism = kafka_mechanism_find(client_mechanism(cli));
    s->user = client_property(cli, "sasl.username", NULL);
    s->password = client_property(cli, "sasl.password", NULL);
    s->service = client_property(cli, "sasl.kerberos.service.name", "kafka");
    s->principal = client_property(cli, "sasl.kerberos.principal", NULL);
    s->command.keytab_path = client_property(cli, "sasl.kerberos.keytab", NULL);
    if (s->mechanism == KAFKA_NO_SASL) {
        exit(cli_fail(cli, EXIT_FAILED,
                      "Unsupported sasl.mechanism=%.100s: expected PLAIN, "
                      "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI.",
                      client_mechanism(cli)));
    }
    if (s->mechanism < KAFKA_OAUTHBEARER &&
        (s->user == NULL || s->password == NULL)) {
        exit(cli_fail(cli, EXIT_FAILED,
                      "Cannot create the Kafka client: sasl.username and "
                      "sasl.password must be set."));
    }
    if (s->mechanism == KAFKA_GSSAPI && kinit != NULL) {
        run_kinit(cli, kinit);
    }
}

static struct kafka_client *client_open(const struct cli *cli,
                                        struct kafka_settings *s)
{
    /* Disable the client's timeouts, because each request has its own deadline
     * and backoff. */
    *s = (struct kafka_settings){.for_command = true,
                                 .request_timeout_ms = INT32_MAX,
                                 .connect_timeout_ms = INT32_MAX};
    set_bootstrap(cli, s);
    client_check_properties(cli);
    s->client_id = arena_printf(&s->arena, "%.*s", INT16_MAX,
                                client_property(cli, "client.id", "flotilla"));
    /* Brokers do not count a backup's reads as a use of its topics. Its other
     * requests keep the id, which lets it reach an unfit broker. */
    if (strcmp(cli_command_name(cli), "backup create") == 0 &&
        strcmp(s->client_id, "flotilla") == 0) {
        s->fetch_client_id = "flotilla-backup";
    }
    s->uses_tls = client_uses_tls(cli);
    s->command.tls = s->uses_tls ? client_broker_tls(cli) : NULL;
    if (client_uses_sasl(cli)) {
        set_login(cli, s);
    }
    return kafka_client_new(kafka_pool_new(loop_env()), s);
}

struct kafka_client *client_connect(const struct cli *cli)
{
    static struct cluster_client {
        struct kafka_settings settings;
        struct kafka_client *client;
    } clusters[2];
    struct cluster_client *c = &clusters[command_config_is_source(cli)];
    if (c->client == NULL) {
        c->client = client_open(cli, &c->settings);
    }
    if (c->settings.mechanism == KAFKA_OAUTHBEARER) {
        const struct bearer *bearer = bearer_take(cli);
        c->settings.command.token = bearer->token;
        c->settings.extensions = bearer->extensions;
    }
    const char *family = client_property(cli, "broker.address.family", "any");
    env_lookup_set_family(strcasecmp(family, "v4") == 0   ? AF_INET
                          : strcasecmp(family, "v6") == 0 ? AF_INET6
                                                          : AF_UNSPEC);
    return c->client;
}

void client_prefer(const struct cli *cli, const char *address)
{
    char text[LIMIT_ADDRESS];
    client_normalize(address, text);
    kafka_client_prefer(client_connect(cli), text);
}
