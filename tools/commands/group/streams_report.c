#include "tools/commands/group/streams_report.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/cli/row.h"
#include "tools/client/metadata.h"

/* Returns the "topic/partition" names that exist. An input topic may have fewer
 * partitions than there are tasks. */
static json_t *existing_partitions(const json_t *names,
                                   const struct metadata_response *m)
{
    json_t *existing = json_array();
    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *name = json_array_get(names, i);
        char *topic = mem_strdup(json_string_value(name));
        char *slash = strrchr(topic, '/');
        int32_t partition = (int32_t)strtol(slash + 1, NULL, 10);
        *slash = '\0';
        const struct metadata_response_topic *t = client_find_topic(m, topic);
        if (t != NULL && partition < t->n_partitions) {
            json_array_append(existing, name);
        }
        mem_free(topic);
    }
    return existing;
}

bool streams_report_add(const struct cli *cli, json_t *group, int *status)
{
    const struct metadata_response *m = client_metadata(cli, status);
    if (m == NULL) {
        return false;
    }
    size_t i;
    json_t *item, *missing = json_array();
    json_array_foreach(json_object_get(group, "members"), i, item)
    {
        json_object_set_new(
            item, "partitions",
            existing_partitions(json_object_get(item, "partitions"), m));
    }
    json_array_foreach(json_object_get(group, "topics"), i, item)
    {
        if (client_find_topic(m, json_string_value(item)) == NULL) {
            json_array_append(missing, item);
        }
    }
    json_object_set_new(group, "missing_topics", missing);
    client_metadata_free(m);
    return true;
}

void streams_report_print_problem(const json_t *group)
{
    const json_t *missing = json_object_get(group, "missing_topics");
    if (strcmp(row_text(group, "state"), "NotReady") != 0) {
        return;
    }
    if (json_array_size(missing) == 0) {
        puts(
            "No tasks are assigned: a changelog topic is missing, or partition "
            "counts do not match. The application's log has the details.");
        return;
    }
    printf("No tasks are assigned until these topics exist:");
    for (size_t i = 0; i < json_array_size(missing); i++) {
        cli_print(stdout, " %s", json_string_value(json_array_get(missing, i)));
    }
    putchar('\n');
}

void streams_report_print(const struct cli *cli, json_t *group)
{
    static const struct output_column columns[] = {
        {"MEMBER", "member", false, false},
        {"PROCESS", "process", false, true},
        {"CLIENT", "client", false, false},
        {"HOST", "host", false, false},
        {"ENDPOINT", "endpoint", false, true},
        {"ACTIVE", "active_tasks", false, false},
        {"STANDBY", "standby_tasks", false, false},
        {"PARTITIONS", "partitions", false, true},
        {0}};
    json_t *members = json_object_get(group, "members");
    streams_report_print_problem(group);
    output_section(cli, members, columns);
}
