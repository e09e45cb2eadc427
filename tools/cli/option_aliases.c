/* The options of Kafka's tools and of rpk. The first entry that fits wins. */
#include <string.h>

#include "config/edit_distance.h"
#include "tools/cli/aliases.h"

#define TYPOS_MAX 2

#define ONE_TOPIC                                                           \
    "topic create|topic describe|topic alter|topic add-partitions|"         \
    "topic trim|topic delete|topic undelete|produce|consume|bench produce|" \
    "bench consume|bench latency|partition describe"
#define ONE_GROUP                                                            \
    "group describe|group explain|group reset-offsets|group delete-offsets|" \
    "group delete|group redrive"
#define CONFIGS "config get|config set"
#define QUOTAS "quota get|quota set"
#define OFFSETS "group reset-offsets|group delete-offsets"
#define RESET "group reset-offsets"

/* clang-format off */
static const struct option_alias aliases[] = {
    /* ---- all tools ---- */
    {NULL, "--brokers|--broker-list|--bootstrap-servers", ALIAS_RENAME,
     "bootstrap-server", NULL},
    {NULL, "--consumer.config|--producer.config|--consumer-config|"
     "--producer-config", ALIAS_RENAME, "command-config", NULL},
    {NULL, "--consumer-property|--producer-property|--command-property|"
     "--config-opt", ALIAS_RENAME, "property", NULL},
    {NULL, "--context", ALIAS_RENAME, "profile", NULL},
    {NULL, "--format", ALIAS_RENAME, "output", NULL},
    {NULL, "--no-confirm", ALIAS_RENAME, "yes", NULL},
    {NULL, "--validate-only", ALIAS_RENAME, "dry-run", NULL},
    {ONE_TOPIC, "--topic|-t", ALIAS_ARGUMENT, NULL, NULL},
    {ONE_GROUP, "--group|-g", ALIAS_ARGUMENT, NULL, NULL},
    {"txn describe|txn abort", "--transactional-id", ALIAS_ARGUMENT, NULL,
     NULL},

    /* ---- kafka-topics.sh, rpk topic ---- */
    {NULL, "--replication-factor", ALIAS_RENAME, "replicas", NULL},
    {"partition move", "--replication-factor", ALIAS_RENAME, "factor", NULL},
    {"topic create", "--topic-config", ALIAS_RENAME, "config", NULL},
    {"topic create", "-d", ALIAS_RENAME, "dry-run", NULL},
    {"topic create", "--replica-assignment", ALIAS_ADVICE,
     "Create the topic, and then place its replicas with `flotilla partition "
     "move TOPIC/N --to 1,2,3`", NULL},
    {"topic list", "--internal|-i", ALIAS_RENAME, "all", NULL},
    {"topic list", "--exclude-internal", ALIAS_IGNORED, NULL, NULL},
    {"topic list", "--detailed|-d", ALIAS_FIXED, "output", "wide"},
    {"topic list", "--topic|--regex|-r", ALIAS_ADVICE,
     "Filter the list with grep, or run `flotilla topic describe TOPIC`", NULL},
    {"topic describe", "--print-all|--print-configs|-c", ALIAS_RENAME, "all",
     NULL},
    {"topic describe", "--print-partitions|--print-summary|-p|-s",
     ALIAS_IGNORED, NULL, NULL},
    {"topic describe", "--under-replicated-partitions|--unavailable-partitions|"
     "--under-min-isr-partitions|--at-min-isr-partitions", ALIAS_ADVICE,
     "Run `flotilla cluster health`, or `flotilla topic list -o wide` for "
     "each topic's count", NULL},
    {"topic describe", "--topics-with-overrides", ALIAS_ADVICE,
     "Run `flotilla export` to see the settings of all topics", NULL},
    {"topic describe", "--topic-id|--exclude-internal|--regex|-r", ALIAS_ADVICE,
     "Name the topics, or use --every-topic", NULL},
    {"topic describe|topic alter|topic delete", "--if-exists", ALIAS_ADVICE,
     "Omit it, and accept the exit status 3, which means not found", NULL},
    {"topic delete", "--regex|-r", ALIAS_ADVICE,
     "Name each topic, as in `flotilla topic delete a b`", NULL},
    {"topic alter", "--set|-s", ALIAS_RENAME, "config", NULL},
    {"topic alter", "--add-config", ALIAS_LIST, "config", NULL},
    {"topic alter", "--delete|--delete-config", ALIAS_LIST, "unset", NULL},
    {"topic alter", "--append|--subtract", ALIAS_ADVICE,
     "Set the whole list, as in -c cleanup.policy=compact,delete", NULL},
    {"topic alter", "--partitions", ALIAS_ADVICE,
     "Run `flotilla topic add-partitions TOPIC --to COUNT`", NULL},
    {"topic alter", "--replication-factor|--replicas", ALIAS_ADVICE,
     "Run `flotilla partition move TOPIC --factor COUNT`", NULL},
    {"topic add-partitions", "--num|-n", ALIAS_RENAME, "by", NULL},
    {"topic add-partitions", "--partitions", ALIAS_RENAME, "to", NULL},
    {"topic trim", "--offset", ALIAS_RENAME, "before", NULL},
    {"topic trim|consume", "--partitions", ALIAS_LIST, "partition", NULL},

    /* ---- the console producer and consumer, rpk topic produce|consume ---- */
    {"consume", "--from-beginning", ALIAS_FIXED, "offset", "beginning"},
    {"consume", "--max-messages|--num", ALIAS_RENAME, "count", NULL},
    {"consume", "--read-committed", ALIAS_IGNORED, NULL, NULL},
    {"consume", "--use-schema-registry", ALIAS_RENAME, "decode", NULL},
    {"consume", "--isolation-level", ALIAS_ADVICE,
     "The default is read_committed. For the other level, use -X "
     "isolation.level=read_uncommitted", NULL},
    {"consume", "--timeout-ms", ALIAS_ADVICE,
     "Use --idle SECONDS, or --exit to stop at the end of the topic", NULL},
    {"consume", "--include|--whitelist", ALIAS_ADVICE,
     "Give the pattern in place of the topic, as in `flotilla consume "
     "'^PATTERN$'`", NULL},
    {"consume", "--formatter|--formatter-property|--formatter-config|"
     "--key-deserializer|--value-deserializer|--meta-only|--pretty-print",
     ALIAS_ADVICE, "Use --format, as in -f '%k\\t%v\\n', --json, or --decode "
     "for data with a schema", NULL},
    {"produce", "--compression-codec", ALIAS_RENAME, "compression", NULL},
    {"produce", "--request-required-acks", ALIAS_RENAME, "acks", NULL},
    {"produce", "--tombstone", ALIAS_RENAME, "null", NULL},
    {"produce", "--allow-auto-topic-creation", ALIAS_IGNORED, NULL, NULL},
    {"produce", "--line-reader|--reader-property|--reader-config|--format|-f",
     ALIAS_ADVICE, "Use --key-separator for lines with keys, or --json for "
     "keys, headers and partitions", NULL},
    {"produce", "--schema-id|--schema-key-id", ALIAS_ADVICE,
     "Use --subject SUBJECT or --key-subject SUBJECT", NULL},
    {"produce", "--sync", ALIAS_ADVICE,
     "Omit it: the command ends when every record is acknowledged", NULL},
    {"produce", "--timeout", ALIAS_ADVICE, "Use -X linger.ms=MILLISECONDS",
     NULL},
    {"produce", "--batch-size|--max-partition-memory-bytes", ALIAS_ADVICE,
     "Use -X batch.size=BYTES", NULL},
    {"produce", "--max-message-bytes", ALIAS_ADVICE,
     "Use -X message.max.bytes=BYTES", NULL},
    {"produce", "--message-send-max-retries|--retry-backoff-ms|"
     "--request-timeout-ms|--metadata-expiry-ms|--max-block-ms|"
     "--max-memory-bytes|--socket-buffer-size|--delivery-timeout", ALIAS_ADVICE,
     "Use --wait SECONDS to limit the retries, or -X with a librdkafka "
     "property", NULL},
    {"bench produce", "--num-records", ALIAS_RENAME, "records", NULL},
    {"bench produce", "--record-size", ALIAS_RENAME, "size", NULL},
    {"bench produce", "--throughput", ALIAS_ADVICE,
     "Use --rate, or omit it for no limit", NULL},
    {"bench consume", "--messages|--num-records", ALIAS_RENAME, "records",
     NULL},

    /* ---- kafka-consumer-groups.sh, rpk group ---- */
    {"group describe", "--all-groups", ALIAS_RENAME, "every-group", NULL},
    {"group describe", "--members|--offsets|--state|--verbose|--print-summary|"
     "--print-commits|-s|-c", ALIAS_IGNORED, NULL, NULL},
    {"group list", "--state|--states|--type", ALIAS_ADVICE,
     "Omit it: the list has each group's type and state", NULL},
    {ONE_GROUP, "--all-groups", ALIAS_ADVICE,
     "Name the group; `flotilla group list` shows all", NULL},
    {RESET, "--to-earliest", ALIAS_FIXED, "to", "beginning"},
    {RESET, "--to-latest", ALIAS_FIXED, "to", "end"},
    {RESET, "--to-offset", ALIAS_RENAME, "to", NULL},
    {RESET, "--to-datetime", ALIAS_TIME, "to", NULL},
    {RESET, "--to-current", ALIAS_FIXED, "shift-by", "0"},
    {RESET, "--execute", ALIAS_RENAME, "yes", NULL},
    {RESET, "--all-topics", ALIAS_IGNORED, NULL, NULL},
    {RESET, "--by-duration", ALIAS_ADVICE,
     "Use --to with an age, as in --to @-90m", NULL},
    {RESET, "--export", ALIAS_ADVICE, "Use --dry-run -o json", NULL},
    {RESET, "--from-file|--to-file|--to-group", ALIAS_ADVICE,
     "Set each offset with --topic TOPIC --partition N --to OFFSET", NULL},
    {OFFSETS, "--topics", ALIAS_LIST, "topic", NULL},

    /* ---- kafka-configs.sh, rpk cluster config and quotas ---- */
    {CONFIGS, "--entity-type", ALIAS_ENTITY, "entity-type", NULL},
    {CONFIGS, "--entity-name", ALIAS_ENTITY, "entity-name", NULL},
    {CONFIGS, "--entity-default", ALIAS_FIXED, "entity-name", ""},
    {CONFIGS, "--broker-defaults", ALIAS_IGNORED, NULL, NULL},
    {CONFIGS, "--broker", ALIAS_RENAME, "node", NULL},
    {"config set", "--add-config", ALIAS_LIST, NULL, NULL},
    {"quota set", "--add-config|--add", ALIAS_LIST, NULL, NULL},
    {"config set|quota set", "--delete-config|--delete", ALIAS_LIST, "unset",
     NULL},
    {"config set", "--add-config-file", ALIAS_ADVICE,
     "Give each KEY=VALUE as an argument, or use `flotilla apply`", NULL},
    {CONFIGS, "--user|--client|--ip|--user-defaults|--client-defaults|"
     "--ip-defaults", ALIAS_ADVICE, ALIASES_QUOTA_ADVICE, NULL},
    {QUOTAS, "--name|--default|--entity-type|--entity-name|--entity-default",
     ALIAS_ADVICE, "Use --user NAME, --client-id NAME or --ip ADDRESS, with "
     "the name '<default>' for the default", NULL},

    /* ---- kafka-acls.sh, rpk security; see also acl_aliases.c ---- */
    {"acl list", "--principal|--allow-principal|--deny-principal", ALIAS_ADVICE,
     "Use --user NAME", NULL},
    {"acl list", "--topic|--group|--cluster|--transactional-id|--operation|"
     "--resource-pattern-type", ALIAS_ADVICE,
     "Filter the list with grep, or run `flotilla acl test USER OPERATION "
     "RESOURCE`", NULL},
    {"user create", "--password|--new-password|-p", ALIAS_ADVICE,
     "The command prompts for the password, or reads it from standard input",
     NULL},
    {"user create", "--mechanism", ALIAS_ADVICE,
     "Omit it: the user gets both SCRAM mechanisms", NULL},
    {"profile create", "--set|-s", ALIAS_RENAME, "property", NULL},
    {"cluster health", "--exit-when-healthy|-e", ALIAS_RENAME, "until-healthy",
     NULL},
    {"cluster health", "--watch|-w", ALIAS_ADVICE,
     "Use --until-healthy, or `watch flotilla cluster health`", NULL},
    {"cluster force-recover|cluster fork", "--command-config|"
     "--bootstrap-server|-b", ALIAS_ADVICE, "This command does not connect to a "
     "cluster. Run it on a stopped broker's machine, or in a container with "
     "that broker's volume", NULL},
    {"server", "--override", ALIAS_RENAME, "define", NULL},
};

/* Advice for every command that connects to a cluster. */
static const struct option_alias client_aliases[] = {
    {NULL, "--zookeeper|--bootstrap-controller", ALIAS_ADVICE,
     "Connect to a broker, with -b HOST:PORT", NULL},
    {NULL, "--timeout", ALIAS_ADVICE, "Use --wait SECONDS", NULL},
    {NULL, "--user|--password|--sasl-mechanism|--tls-enabled|--tls-truststore|"
     "--tls-cert|--tls-key", ALIAS_ADVICE,
     "Use -X with security.protocol, sasl.mechanism, sasl.username, "
     "sasl.password and ssl.ca.location, or save them with `flotilla profile "
     "create`", NULL},
};

static const struct {
    const char *keys, *advice;
} properties[] = {
    {"print.key|print.value|print.partition|print.offset|print.timestamp|"
     "print.headers|line.separator|key.deserializer|value.deserializer",
     "To print more than values, use --format, as in -f '%k\\t%v\\n', or --json"},
    {"parse.key", "To write keys, use --key-separator, as in -K '\\t'"},
    {"key.separator",
     "Use --key-separator for `produce`, or --format for `consume`"},
    {"parse.headers", "Use --header NAME=VALUE, or --json"},
    {"null.marker", "Use --null to write empty keys and values as null"},
    {"brokers", "Use -b HOST:PORT"},
    {"user", "Use -X sasl.username=NAME"},
    {"pass", "Use -X sasl.password=PASSWORD"},
    {"tls.enabled", "Use -X security.protocol=SSL, or SASL_SSL with a login"},
    {"tls.ca", "Use -X ssl.ca.location=FILE"},
    {"tls.cert", "Use -X ssl.certificate.location=FILE"},
    {"tls.key", "Use -X ssl.key.location=FILE"},
    {"registry.hosts", "Use -X schema.registry.url=URL"},
    {"sasl.jaas.config|ssl.truststore.location",
     "Put Java's properties in a file, and use --command-config FILE"},
};
/* clang-format on */

const struct option_alias *option_aliases_find(const struct command *command,
                                               const char *name)
{
    for (size_t i = 0; i < sizeof aliases / sizeof *aliases; i++) {
        const struct option_alias *a = &aliases[i];
        if (aliases_list_has(a->names, name) &&
            (a->commands != NULL ? aliases_list_has(a->commands, command->name)
                                 : cli_find_option(command, a->text) != NULL)) {
            return a;
        }
    }
    for (size_t i = 0; i < sizeof client_aliases / sizeof *client_aliases;
         i++) {
        if (aliases_list_has(client_aliases[i].names, name) &&
            cli_find_option(command, "bootstrap-server") != NULL) {
            return &client_aliases[i];
        }
    }
    return NULL;
}

const char *option_aliases_nearest(const struct command *command,
                                   const char *name)
{
    const char *nearest = NULL;
    unsigned least = TYPOS_MAX + 1;
    name += strspn(name, "-");
    for (const struct cli_option *o = command->options; o->name != NULL; o++) {
        unsigned distance = edit_distance(name, o->name);
        if (distance < least && 2 * (size_t)distance < strlen(o->name)) {
            least = distance;
            nearest = o->name;
        }
    }
    return nearest;
}

const char *option_aliases_property_advice(const char *key)
{
    for (size_t i = 0; i < sizeof properties / sizeof *properties; i++) {
        if (aliases_list_has(properties[i].keys, key)) {
            return properties[i].advice;
        }
    }
    return NULL;
}
