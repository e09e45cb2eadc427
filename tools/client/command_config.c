#include "tools/client/command_config.h"

#include <ctype.h>
#include <errno.h>
#include <librdkafka/rdkafka.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/mem.h"
#include "auth/oauth/extensions.h"
#include "auth/settings/jaas.h"
#include "config/properties.h"
#include "tools/client/bearer.h"
#include "tools/client/properties.h"
#include "tools/client/command_config_keys.h"
#include "tools/client/command_config_stores.h"
#include "tools/cli/config_providers.h"

#define FILE_MAX ((size_t)1 << 20)

/* The files' contents, kept until the process exits. */
static struct buffer *texts;
static int n_texts, n_properties;
static const struct cli *source_options;

struct reading {
    struct cli *cli;
    rd_kafka_conf_t *known; /* to check which properties librdkafka knows */
    int n;                  /* properties added so far */
    bool pem;               /* ssl.keystore is PEM: certificate and key */
    const char *keystore;
    char *truststore_password, *provider_password; /* NULL: not set */
    struct providers *providers;
    /* Twice the allowed size, so that a truncated value is still rejected as
     * too long. */
    char extensions[2 * OAUTH_EXTENSIONS_SIZE];
};

static void add_property(struct reading *r, const char *key, const char *value)
{
    size_t size = strlen(key) + strlen(value) + 2;
    char *text = mem_alloc(size);
    snprintf(text, size, "%s=%s", key, value);
    cli_insert(r->cli, r->n++, "property", text);
    mem_free(text);
}

/* JAAS options and their newer Java property names, mapped to librdkafka's. */
static const struct {
    const char *java, *property;
} logins[] = {
    {"username", "sasl.username"},
    {"password", "sasl.password"},
    {"keyTab", "sasl.kerberos.keytab"},
    {"principal", "sasl.kerberos.principal"},
    {"serviceName", "sasl.kerberos.service.name"},
    {"clientId", "sasl.oauthbearer.client.id"},
    {"clientSecret", "sasl.oauthbearer.client.secret"},
    {"scope", "sasl.oauthbearer.scope"},
    {"ssl.truststore.location", "https.ca.location"},
    {"sasl.oauthbearer.client.credentials.client.id",
     "sasl.oauthbearer.client.id"},
    {"sasl.oauthbearer.client.credentials.client.secret",
     "sasl.oauthbearer.client.secret"},
};

static bool take_named(struct reading *r, const char *java, const char *value)
{
    size_t i = 0, n = sizeof logins / sizeof *logins;
    while (i < n && strcmp(logins[i].java, java) != 0) {
        i++;
    }
    if (i < n) {
        add_property(r, logins[i].property, value);
    }
    return i < n;
}

static void keep_password(char **place, const char *value)
{
    mem_free(*place);
    *place = value[0] == '\0' ? NULL : mem_strdup(value);
}

static void take_login(void *arg, const char *option, const char *value)
{
    struct reading *r = arg;
    if (strcmp(option, "ssl.truststore.password") == 0) {
        keep_password(&r->provider_password, value);
    } else if (strncmp(option, "extension_", 10) == 0) {
        size_t n = strlen(r->extensions);
        snprintf(r->extensions + n, sizeof r->extensions - n, "%s%s=%s",
                 n > 0 ? "," : "", option + 10, value);
        add_property(r, "sasl.oauthbearer.extensions", r->extensions);
    }
    (void)take_named(r, option, value);
}

static void check_type(const struct reading *r, const char *key,
                       const char *value)
{
    if (strcasecmp(value, "PEM") != 0 && strcasecmp(value, "PKCS12") != 0 &&
        strcasecmp(value, "JKS") != 0) {
        cli_usage(r->cli,
                  "--%s: %s=%s is not supported. Convert the store "
                  "to PEM, PKCS12 or JKS.",
                  command_config_option(r->cli), key, value);
    }
}

/* Trims trailing whitespace, as Java clients do for every value. */
static void trim_end(char *value)
{
    size_t n = strlen(value);
    while (n > 0 && isspace((unsigned char)value[n - 1])) {
        n--;
    }
    value[n] = '\0';
}

/* First pass: collects the config providers, before any value refers to
 * them. */
static bool collect_providers(void *arg, const struct properties_line *line)
{
    struct reading *r = arg;
    if (line->problem == NULL) {
        (void)providers_take(r->providers, line->key, line->value);
    }
    return true;
}

/* Restores the line breaks of PEM text. Java accepts PEM that a properties file
 * has joined into one line, but other parsers do not. */
static void take_pem(struct reading *r, const char *key, const char *value)
{
    static const char mark[] = "-----";
    struct buffer pem = {0};
    int n_marks = 0, column = 0;
    for (const char *at = value; *at != '\0';) {
        bool inside = n_marks % 2 == 1; /* within a label such as "BEGIN X" */
        if (strncmp(at, mark, strlen(mark)) == 0) {
            buffer_append(&pem, "\n", n_marks % 2 == 0 && column > 0);
            buffer_append(&pem, mark, strlen(mark));
            buffer_append(&pem, "\n", n_marks % 2 == 1);
            n_marks++;
            column = 0;
            at += strlen(mark);
        } else {
            if (inside || (unsigned char)*at > ' ') {
                buffer_append(&pem, at, 1);
                column++;
            }
            if (!inside && column == 64) {
                buffer_append(&pem, "\n", 1);
                column = 0;
            }
            at++;
        }
    }
    buffer_append(&pem, "", 1);
    add_property(r, key, (const char *)pem.data);
    buffer_free(&pem);
}

/* Uses the first Java assignor that librdkafka supports. librdkafka rejects a
 * list that mixes eager and cooperative assignors, as Java's default does. */
static void take_assignor(struct reading *r, const char *key, const char *value)
{
    static const struct {
        const char *java, *name;
    } assignors[] = {{".RangeAssignor", "range"},
                     {".RoundRobinAssignor", "roundrobin"},
                     {".CooperativeStickyAssignor", "cooperative-sticky"}};
    for (const char *at = value; *at != '\0'; at++) {
        for (size_t i = 0; i < sizeof assignors / sizeof *assignors; i++) {
            const char *java = assignors[i].java;
            if (strncmp(at, java, strlen(java)) == 0) {
                add_property(r, key, assignors[i].name);
                return;
            }
        }
    }
}

/* Translates Java properties that librdkafka lacks or interprets
 * differently. */
static bool translate_java_property(struct reading *r, const char *key,
                                    const char *value)
{
    char module[256];
    if (strcmp(key, "sasl.jaas.config") == 0) {
        if (!jaas_read(value, module, sizeof module, take_login, r)) {
            cli_usage(r->cli,
                      "--%s: cannot parse %s. Expected: "
                      "LoginModule required name=\"value\" ...;",
                      command_config_option(r->cli), key);
        }
    } else if (strcmp(key, "ssl.truststore.location") == 0) {
        add_property(r, "ssl.ca.location", value);
    } else if (strcmp(key, "ssl.truststore.certificates") == 0) {
        take_pem(r, "ssl.ca.pem", value);
    } else if (strcmp(key, "ssl.keystore.certificate.chain") == 0) {
        take_pem(r, "ssl.certificate.pem", value);
    } else if (strcmp(key, "ssl.keystore.key") == 0) {
        take_pem(r, "ssl.key.pem", value);
    } else if (strcmp(key, "ssl.truststore.type") == 0) {
        check_type(r, key, value);
    } else if (strcmp(key, "ssl.truststore.password") == 0) {
        keep_password(&r->truststore_password, value);
    } else if (strcmp(key, "ssl.keystore.type") == 0) {
        check_type(r, key, value);
        r->pem = strcasecmp(value, "PEM") == 0;
    } else if (strcmp(key, "ssl.keystore.location") == 0) {
        r->keystore = mem_strdup(value);
    } else if (strcmp(key, "ssl.endpoint.identification.algorithm") == 0) {
        add_property(r, key, value[0] == '\0' ? "none" : value);
    } else if (strcmp(key, "partition.assignment.strategy") == 0 &&
               strchr(value, '.') != NULL) {
        take_assignor(r, key, value);
    } else if (strcmp(key, "auto.offset.reset") == 0) {
        add_property(r, key, strcmp(value, "none") == 0 ? "error" : value);
    } else {
        return strncmp(key, "sasl.", 5) == 0 && take_named(r, key, value);
    }
    return true;
}

/* Java-only properties, mostly class names, are ignored. */
static bool has_effect(const struct reading *r, const char *key)
{
    size_t n = 0;
    return strncmp(key, "ssl.", 4) == 0 || strncmp(key, "sasl.", 5) == 0 ||
           rd_kafka_conf_get(r->known, key, NULL, &n) != RD_KAFKA_CONF_UNKNOWN;
}

/* Whether this key of the file is ignored. The file is often an application's,
 * and a command must not commit for that application's group or fence its
 * producer. Command-line options also override the file. */
static bool is_overridden(const struct cli *cli, const char *key)
{
    static const struct {
        const char *key, *option; /* NULL option: always ignored */
    } overridden[] = {
        {"group.id", NULL},
        {"group.instance.id", NULL},
        {"transactional.id", NULL},
        {"enable.auto.commit", NULL},
        {"enable.auto.offset.store", NULL},
        {"enable.partition.eof", NULL},
        {"auto.offset.reset", "offset"},
        {"acks", "acks"},
        {"request.required.acks", "acks"},
        {"enable.idempotence", "acks"},
        {"compression.type", "compression"},
        {"compression.codec", "compression"},
    };
    for (size_t i = 0; i < sizeof overridden / sizeof *overridden; i++) {
        if (strcmp(key, overridden[i].key) == 0) {
            return overridden[i].option == NULL ||
                   cli_has(cli, overridden[i].option);
        }
    }
    return false;
}

static bool take_line(void *arg, const struct properties_line *line)
{
    struct reading *r = arg;
    char why[512];
    if (line->problem != NULL) {
        cli_usage(r->cli, "--%s: %s: %s", command_config_option(r->cli),
                  line->where, line->problem);
    }
    if (is_overridden(r->cli, line->key)) {
        return true;
    }
    char *value = providers_fill(r->providers, line->value, why, sizeof why);
    if (value == NULL && has_effect(r, line->key)) {
        cli_usage(r->cli, "--%s: %s: %s", command_config_option(r->cli),
                  line->where, why);
    }
    if (value == NULL) {
        return true;
    }
    trim_end(value);
    bool used = translate_java_property(r, line->key, value);
    if (!used && (client_is_registry_property(line->key) ||
                  rd_kafka_conf_set(r->known, line->key, value, why,
                                    sizeof why) != RD_KAFKA_CONF_UNKNOWN)) {
        add_property(r, line->key, value);
        used = true;
    }
    if (!used) {
        command_config_warn_ignored(r->cli, line);
    } else if (line->doubt != NULL &&
               strcmp(line->key, "sasl.jaas.config") != 0) {
        cli_fail(r->cli, EXIT_DONE, "Warning: --%s: %s: %s",
                 command_config_option(r->cli), line->where, line->doubt);
    }
    mem_free(value);
    return true;
}

void command_config_read_file(const struct cli *cli, const char *path,
                              struct buffer *out)
{
    char piece[4096];
    size_t n;
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        cli_usage(cli, "--%s: cannot read %s: %s.", command_config_option(cli),
                  path, strerror(errno));
    }
    while ((n = fread(piece, 1, sizeof piece, f)) > 0 && out->size < FILE_MAX) {
        buffer_append(out, piece, n);
    }
    if (ferror(f)) {
        cli_usage(cli, "--%s: cannot read %s: %s.", command_config_option(cli),
                  path, strerror(errno));
    }
    if (n > 0) {
        cli_usage(cli,
                  "--%s: cannot read %s: the file is larger than "
                  "%zu bytes.",
                  command_config_option(cli), path, (size_t)FILE_MAX);
    }
    fclose(f);
}

static void take_keystore(struct reading *r)
{
    const struct cli *cli = r->cli;
    const char *pem = r->pem ? r->keystore : NULL;
    if (pem == NULL && client_uses_tls(cli) &&
        client_property(cli, "ssl.keystore.location", NULL) == NULL) {
        pem = command_config_store_as_pem(
            cli, (struct tls_store){.name = r->keystore,
                                    .password = client_property(
                                        cli, "ssl.keystore.password", NULL),
                                    .key_password = client_property(
                                        cli, "ssl.key.password", NULL)});
    }
    if (pem != NULL) {
        add_property(r, "ssl.certificate.location", pem);
        add_property(r, "ssl.key.location", pem);
    } else {
        add_property(r, "ssl.keystore.location", r->keystore);
    }
}

/* Points `property` to a PEM copy, unless -X overrides the files. */
static void convert_truststore(struct reading *r, const char *property,
                               const char *password)
{
    const char *path = client_property(r->cli, property, NULL), *text;
    for (int i = r->n; (text = cli_value_at(r->cli, "property", i)) != NULL;
         i++) {
        if (strncmp(text, property, strlen(property)) == 0) {
            return;
        }
    }
    const char *pem = path == NULL
                          ? NULL
                          : command_config_store_as_pem(
                                r->cli, (struct tls_store){.name = path,
                                                           .password = password,
                                                           .truststore = true});
    if (pem != NULL) {
        add_property(r, property, pem);
    }
}

static void convert_truststores(struct reading *r)
{
    if (client_uses_tls(r->cli)) {
        convert_truststore(r, "ssl.ca.location", r->truststore_password);
    }
    if (bearer_is_configured(r->cli)) {
        convert_truststore(r, "https.ca.location", r->provider_password);
    }
    mem_free(r->truststore_password);
    mem_free(r->provider_password);
}

const char *command_config_option(const struct cli *cli)
{
    return cli_has(cli, "source-config") && !cli_has(cli, "command-config")
               ? "source-config"
               : "command-config";
}

bool command_config_is_source(const struct cli *cli)
{
    return cli == source_options;
}

void command_config_read(struct cli *cli)
{
    struct reading r = {.cli = cli, .known = rd_kafka_conf_new()};
    const char *option = command_config_option(cli), *path;
    for (int i = 0; (path = cli_value_at(cli, option, i)) != NULL; i++) {
        struct buffer text = {0};
        command_config_read_file(cli, path, &text);
        r.keystore = NULL;
        r.pem = false;
        r.providers = providers_new();
        properties_read((const char *)text.data, text.size, path,
                        collect_providers, &r);
        properties_read((const char *)text.data, text.size, path, take_line,
                        &r);
        if (r.keystore != NULL) {
            take_keystore(&r);
        }
        providers_free(r.providers);
        texts = mem_realloc(texts, (size_t)(n_texts + 1) * sizeof *texts);
        texts[n_texts++] = text;
    }
    convert_truststores(&r);
    n_properties = r.n;
    source_options = cli_has(cli, "command-config") ? source_options : cli;
    rd_kafka_conf_destroy(r.known);
}

int command_config_properties(void)
{
    return n_properties;
}

const struct buffer *command_config_text(int i)
{
    return i < n_texts ? &texts[i] : NULL;
}

int command_config_copy(int i)
{
    int fd = i < n_texts ? memfd_create("command-config", 0) : -1;
    if (fd >= 0 &&
        write(fd, texts[i].data, texts[i].size) != (ssize_t)texts[i].size) {
        close(fd);
        return -1;
    }
    return fd;
}
