#include "tools/commands/shell/completion_names.h"

#include <stdio.h>
#include <string.h>

#include "base/arena.h"
#include "base/mem.h"
#include "schema/list_groups.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

#define METADATA_VERSION 12
#define GROUPS_VERSION 3

struct answer {
    struct arena arena;
    struct metadata_response metadata;
};

/* Does not retry, because the user is waiting at a prompt. */
static bool fetch_metadata(const struct cli *cli, bool topics, struct answer *a,
                           int *status)
{
    struct metadata_request request;
    const struct client_request call = {
        .cli = cli, .api = API_METADATA, .version = METADATA_VERSION};
    metadata_request_init(&request);
    request.n_topics = topics ? -1 : 0; /* -1: all topics */
    request.allow_auto_topic_creation = false;
    arena_init(&a->arena, 0);
    *status = EXIT_DONE;
    if (client_request(&call, &request, &a->arena, &a->metadata)) {
        return true;
    }
    *status = cli_fail(
        cli, EXIT_FAILED,
        "No broker responds (%s). Check -b or FLOTILLA_BOOTSTRAP_SERVER.",
        client_why());
    arena_free(&a->arena);
    return false;
}

/* Skips a name with control characters, which a shell would print unescaped. */
static void print_name(struct wire_str name)
{
    int32_t n = 0;
    while (n < name.n && (unsigned char)name.p[n] >= ' ' && name.p[n] != 0x7f) {
        n++;
    }
    if (n > 0 && n == name.n) {
        fwrite(name.p, 1, (size_t)name.n, stdout);
        putchar('\n');
    }
}

int names_of_topics(const struct cli *cli)
{
    struct answer a;
    int status;
    if (!fetch_metadata(cli, true, &a, &status)) {
        return status;
    }
    for (int32_t i = 0; i < a.metadata.n_topics; i++) {
        if (!a.metadata.topics[i].is_internal) {
            print_name(a.metadata.topics[i].name);
        }
    }
    arena_free(&a.arena);
    return EXIT_DONE;
}

/* Prints the groups that broker `b` coordinates. */
static void print_groups(const struct cli *cli,
                         const struct metadata_response_broker *b)
{
    char address[300];
    struct arena arena = {0};
    struct list_groups_request request;
    struct list_groups_response response;
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .api = API_LIST_GROUPS,
                                        .version = GROUPS_VERSION};
    bool v6 = memchr(b->host.p, ':', (size_t)b->host.n) != NULL;
    snprintf(address, sizeof address, "%s%.*s%s:%d", v6 ? "[" : "",
             (int)b->host.n, b->host.p, v6 ? "]" : "", (int)b->port);
    list_groups_request_init(&request);
    if (client_request(&call, &request, &arena, &response)) {
        for (int32_t i = 0; i < response.n_groups; i++) {
            print_name(response.groups[i].group_id);
        }
    }
    arena_free(&arena);
}

int names_of_groups(const struct cli *cli)
{
    struct answer a;
    int status;
    if (!fetch_metadata(cli, false, &a, &status)) {
        return status;
    }
    for (int32_t i = 0; i < a.metadata.n_brokers; i++) {
        print_groups(cli, &a.metadata.brokers[i]);
    }
    arena_free(&a.arena);
    return EXIT_DONE;
}
