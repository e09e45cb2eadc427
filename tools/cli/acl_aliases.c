/* One call of kafka-acls.sh or rpk can change many ACLs, but each of our
 * commands changes one. So the equivalent commands are printed, and not run. */
#include <string.h>
#include <strings.h>

#include "base/arena.h"
#include "tools/cli/aliases.h"
#include "tools/cli/output.h"

#define ITEMS_MAX 32

enum part {
    ALLOWED,
    DENIED,
    OPERATIONS,
    TOPICS,
    GROUPS,
    IDS,
    PATTERN,
    ALLOWED_HOSTS,
    DENIED_HOSTS,
    PARTS
};
static const char *const part_options[PARTS] = {"--allow-principal",
                                                "--deny-principal",
                                                "--operation",
                                                "--topic",
                                                "--group",
                                                "--transactional-id",
                                                "--resource-pattern-type",
                                                "--allow-host",
                                                "--deny-host"};

struct acls {
    struct arena arena;
    const char *items[PARTS][ITEMS_MAX + 1]; /* each list ends with NULL */
    bool removes, cluster, producer, consumer, idempotent, too_many;
};

static void add_item(struct acls *a, enum part part, const char *item)
{
    int n = 0;
    while (a->items[part][n] != NULL) {
        n++;
    }
    a->too_many |= n == ITEMS_MAX;
    a->items[part][n] = n < ITEMS_MAX ? item : NULL;
}

static void add_value(struct acls *a, enum part part, const char *value)
{
    if (part == ALLOWED || part == DENIED) { /* a name may have commas */
        bool plain = strncmp(value, "User:", 5) == 0 &&
                     strncmp(value + 5, "Role:", 5) != 0;
        add_item(a, part, value + (plain ? 5 : 0));
        return;
    }
    for (char *rest = arena_strdup(&a->arena, value); rest != NULL;) {
        add_item(a, part, strsep(&rest, ","));
    }
}

static void read_options(struct acls *a, int argc, char **argv)
{
    for (int i = 1; i < argc; i++) {
        a->cluster |= strcmp(argv[i], "--cluster") == 0;
        a->producer |= strcmp(argv[i], "--producer") == 0;
        a->consumer |= strcmp(argv[i], "--consumer") == 0;
        a->idempotent |= strcmp(argv[i], "--idempotent") == 0;
        for (enum part part = 0; part < PARTS; part++) {
            size_t n = strlen(part_options[part]);
            if (strncmp(argv[i], part_options[part], n) != 0) {
                continue;
            }
            if (argv[i][n] == '=') {
                add_value(a, part, argv[i] + n + 1);
            } else if (argv[i][n] == '\0' && i + 1 < argc) {
                add_value(a, part, argv[i + 1]);
            }
        }
    }
}

static void print_acls(struct acls *a, const char *operation,
                       const char *resource)
{
    for (enum part side = ALLOWED; side <= DENIED; side++) {
        const char *const *hosts =
            a->items[side == ALLOWED ? ALLOWED_HOSTS : DENIED_HOSTS];
        const char *verb = a->removes        ? "remove"
                           : side == ALLOWED ? "allow"
                                             : "deny";
        for (const char *const *user = a->items[side]; *user != NULL; user++) {
            for (int i = 0; i == 0 || hosts[i] != NULL; i++) {
                cli_print(
                    stderr, "  flotilla acl %s %s %s %s%s%s", verb,
                    output_word(&a->arena, *user),
                    output_word(&a->arena, operation),
                    output_word(&a->arena, resource),
                    hosts[i] != NULL ? " --from " : "",
                    hosts[i] != NULL ? output_word(&a->arena, hosts[i]) : "");
                fputc('\n', stderr);
            }
        }
    }
}

/* `implied` is the list of operations that --producer and --consumer add. */
static void print_resource(struct acls *a, const char *resource,
                           const char *implied)
{
    const char *const *operations = a->items[OPERATIONS];
    if (!a->producer && !a->consumer && operations[0] == NULL) {
        implied = "all"; /* the default of kafka-acls.sh */
    }
    for (; *operations != NULL; operations++) {
        print_acls(a, *operations, resource);
    }
    char *rest = arena_strdup(&a->arena, implied);
    while (rest != NULL && *rest != '\0') {
        print_acls(a, strsep(&rest, "|"), resource);
    }
}

static void print_resources(struct acls *a, enum part part, const char *type,
                            const char *implied)
{
    const char *pattern = a->items[PATTERN][0];
    bool prefixed = pattern != NULL && strcasecmp(pattern, "prefixed") == 0;
    for (const char *const *name = a->items[part]; *name != NULL; name++) {
        print_resource(a,
                       arena_printf(&a->arena, "%s:%s%s", type, *name,
                                    prefixed ? "*" : ""),
                       implied);
    }
}

static void print_commands(struct acls *a)
{
    print_resources(a, TOPICS, "topic",
                    !a->producer  ? (a->consumer ? "read|describe" : "")
                    : a->consumer ? "read|write|describe|create"
                                  : "write|describe|create");
    print_resources(a, GROUPS, "group", a->consumer ? "read" : "");
    print_resources(a, IDS, "transactional-id",
                    a->producer ? "write|describe" : "");
    if (a->cluster) {
        print_resource(a, "cluster", "");
    }
    if (a->idempotent) {
        print_acls(a, "idempotent-write", "cluster");
    }
}

bool acl_aliases_suggest(const struct command *command, int argc, char **argv)
{
    struct acls a = {.removes = strcmp(command->name, "acl remove") == 0};
    if (!aliases_list_has("acl allow|acl deny|acl remove", command->name)) {
        return false;
    }
    read_options(&a, argc, argv);
    bool complete =
        !a.too_many &&
        (a.items[ALLOWED][0] != NULL || a.items[DENIED][0] != NULL) &&
        (a.cluster || a.items[TOPICS][0] != NULL ||
         a.items[GROUPS][0] != NULL || a.items[IDS][0] != NULL);
    if (complete) {
        fprintf(stderr,
                "flotilla %s: Nothing was changed. Write each ACL as USER "
                "OPERATION RESOURCE, with the same connection options:\n",
                command->name);
        print_commands(&a);
    }
    arena_free(&a.arena);
    return complete;
}
