/* Finds the command that the first words name, in any known spelling. */
#include <string.h>

#include "config/edit_distance.h"
#include "tools/cli/aliases.h"

#define WORDS_MAX 4 /* in the longest spelling of a command */
#define TYPOS_MAX 2

struct spelling {
    const char *theirs; /* a list; NULL ends the table */
    const char *ours;
};

/* Kafka's scripts also match without "kafka-" and ".sh". */
static const struct spelling nouns[] = {
    {"topics", "topic"},
    {"groups|consumer-group|consumer-groups|share-groups|streams-groups",
     "group"},
    {"configs", "config"},
    {"acls", "acl"},
    {"users", "user"},
    {"roles", "role"},
    {"quotas", "quota"},
    {"nodes|broker|brokers", "node"},
    {"partitions", "partition"},
    {"transaction|transactions", "txn"},
    {"schemas|subject|subjects", "schema"},
    {"links", "link"},
    {"plans", "plan"},
    {"backups", "backup"},
    {"profiles|context", "profile"},
    {"console-producer", "produce"},
    {"console-consumer", "consume"},
    {0}};

/* For every noun that has our subcommand. */
static const struct spelling verbs[] = {{"ls", "list"},
                                        {"rm|remove", "delete"},
                                        {"rm|delete", "remove"},
                                        {"get|show|info", "describe"},
                                        {"get|describe|print", "show"},
                                        {"describe|list|show", "get"},
                                        {"describe", "status"},
                                        {"alter|update", "set"},
                                        {"alter-config|update", "alter"},
                                        {0}};

static const struct spelling phrases[] = {
    {"topic produce", "produce"},
    {"topic consume", "consume"},
    {"topic trim-prefix", "topic trim"},
    {"group seek", "group reset-offsets"},
    {"group offset-delete", "group delete-offsets"},
    {"cluster info|cluster metadata", "cluster status"},
    {"cluster config get", "config get"},
    {"cluster config set", "config set"},
    {"cluster quotas describe", "quota get"},
    {"cluster quotas alter", "quota set"},
    {"cluster txn list", "txn list"},
    {"cluster txn describe", "txn describe"},
    {"acl add|acl create|security acl create", "acl allow"},
    {"security acl delete", "acl remove"},
    {"security acl list", "acl list"},
    {"security user create|acl user create|security user update|user update",
     "user create"},
    {"user add", "user create"},
    {"security user delete|acl user delete", "user delete"},
    {"security user list|acl user list", "user list"},
    {"security role list", "role list"},
    {"security role describe", "role describe"},
    {"security role delete", "role delete"},
    {"registry subject list|registry schema list", "schema list"},
    {"registry schema get", "schema show"},
    {"redpanda admin brokers list", "node list"},
    {"config use-context", "profile use"},
    {"config get-contexts", "profile list"},
    {"config current-context|profile current", "profile show"},
    {0}};

/* Commands whose arguments or effect differ too much for an alias. */
static const struct spelling advice[] = {
    {"cluster maintenance enable", "node drain ID"},
    {"cluster maintenance disable", "node undrain ID"},
    {"cluster maintenance status", "node list"},
    {"cluster logdirs|log-dirs|topic describe-storage",
     "partition describe TOPIC"},
    {"cluster partitions move|reassign-partitions",
     "partition move TOPIC/N --to IDS"},
    {"cluster partitions move-status", "partition moves"},
    {"cluster partitions balance", "cluster balance"},
    {"cluster partitions|get-offsets", "topic describe TOPIC"},
    {"cluster config export|cluster config edit", "config get --node ID"},
    {"cluster self-test|producer-perf-test", "bench produce TOPIC"},
    {"consumer-perf-test", "bench consume TOPIC"},
    {"redpanda admin brokers decommission|node decommission", "node remove ID"},
    {"redpanda start|server-start|start", "server --config FILE"},
    {"container start", "dev"},
    {"registry schema create", "schema register SUBJECT FILE"},
    {"registry schema check-compatibility", "schema check SUBJECT FILE"},
    {"registry schema delete|registry subject delete", "schema delete SUBJECT"},
    {"registry compatibility-level", "schema compatibility"},
    {"registry mode", "schema mode"},
    {"profile set|profile edit", "profile create NAME --replace"},
    {"profile clear", "profile use none"},
    {"console-share-consumer", "consume TOPIC --share --group GROUP"},
    {"delete-records", "topic trim TOPIC --before OFFSET"},
    {"leader-election", "partition transfer-leader TOPIC/N"},
    {"metadata-quorum|broker-api-versions", "node list"},
    {"dump-log", "log dump PATH"},
    {0}};

bool aliases_list_has(const char *list, const char *word)
{
    size_t size = strlen(word);
    for (size_t n; *list != '\0'; list += n + (list[n] == '|')) {
        n = strcspn(list, "|");
        if (n == size && memcmp(list, word, n) == 0) {
            return true;
        }
    }
    return false;
}

static const char *translate(const struct spelling *table, const char *words)
{
    while (table->theirs != NULL && !aliases_list_has(table->theirs, words)) {
        table++;
    }
    return table->ours;
}

static const struct command *named(const struct command *commands,
                                   const char *name)
{
    for (; name != NULL && commands->name != NULL; commands++) {
        if (strcmp(commands->name, name) == 0) {
            return commands;
        }
    }
    return NULL;
}

static void read_noun(const char *word, char noun[ALIAS_NAME_SIZE])
{
    word += strncmp(word, "kafka-", 6) == 0 ? 6 : 0;
    snprintf(noun, ALIAS_NAME_SIZE, "%s", word);
    char *dot = strrchr(noun, '.');
    if (dot != NULL && strcmp(dot, ".sh") == 0) {
        *dot = '\0';
    }
    const char *ours = translate(nouns, noun);
    if (ours != NULL) {
        snprintf(noun, ALIAS_NAME_SIZE, "%s", ours);
    }
}

static void append_word(char name[ALIAS_NAME_SIZE], const char *word)
{
    size_t n = strlen(name);
    snprintf(name + n, ALIAS_NAME_SIZE - n, " %s", word);
}

static const struct command *by_phrase(const struct command *commands,
                                       const char *phrase)
{
    const struct command *c = named(commands, phrase);
    return c != NULL ? c : named(commands, translate(phrases, phrase));
}

static const struct command *by_verb(const struct command *commands,
                                     const char *noun, const char *verb)
{
    char name[ALIAS_NAME_SIZE];
    snprintf(name, sizeof name, "%s", noun);
    append_word(name, verb);
    const struct command *c = by_phrase(commands, name);
    for (const struct spelling *v = verbs; c == NULL && v->ours != NULL; v++) {
        if (aliases_list_has(v->theirs, verb)) {
            name[strlen(noun)] = '\0';
            append_word(name, v->ours);
            c = named(commands, name);
        }
    }
    return c;
}

/* Kafka's tools take the subcommand as a flag, anywhere among the options. Two
 * such flags select nothing. */
static void find_action(const struct command *commands, int argc, char **argv,
                        struct command_match *m)
{
    static const char actions[] =
        "--create|--list|--describe|--alter|--delete|--add|--remove|"
        "--reset-offsets|--delete-offsets";
    int n = 0;
    for (int i = 2; i < argc && strcmp(argv[i], "--") != 0; i++) {
        if (aliases_list_has(actions, argv[i])) {
            m->action = i;
            n++;
        }
    }
    m->command =
        n == 1 ? by_verb(commands, m->noun, argv[m->action] + 2) : NULL;
    m->n_words = 1;
}

struct command_match command_aliases_find(const struct command *commands,
                                          int argc, char **argv)
{
    struct command_match m = {0};
    char phrase[ALIAS_NAME_SIZE];
    read_noun(argv[1], m.noun);
    memcpy(phrase, m.noun, sizeof phrase);
    for (int n = 1; m.command == NULL && n < argc && n <= WORDS_MAX; n++) {
        if (n > 1) {
            append_word(phrase, argv[n]);
        }
        const char *instead = translate(advice, phrase);
        m.advice = instead != NULL ? instead : m.advice;
        m.command = n == 2 ? by_verb(commands, m.noun, argv[2])
                           : by_phrase(commands, phrase);
        m.n_words = n;
    }
    if (m.command == NULL && argc > 2 && argv[2][0] == '-') {
        find_action(commands, argc, argv, &m);
    }
    return m;
}

const struct command *command_aliases_nearest(const struct command *commands,
                                              int argc, char **argv)
{
    char one[ALIAS_NAME_SIZE], two[ALIAS_NAME_SIZE];
    const struct command *nearest = NULL;
    unsigned least = TYPOS_MAX + 1;
    read_noun(argv[1], one);
    memcpy(two, one, sizeof two);
    append_word(two, argc > 2 ? argv[2] : "");
    for (const struct command *c = commands; c->name != NULL; c++) {
        unsigned distance =
            edit_distance(strchr(c->name, ' ') != NULL ? two : one, c->name);
        if (distance < least && 3 * (size_t)distance < strlen(c->name)) {
            least = distance;
            nearest = c;
        }
    }
    return nearest;
}
