#include "tools/commands/cluster/min_isr.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"

#define KEY "min.insync.replicas"

static bool all_in_sync(const struct rd_kafka_metadata_topic *t)
{
    for (int i = 0; i < t->partition_cnt; i++) {
        if (t->partitions[i].isr_cnt < t->partitions[i].replica_cnt) {
            return false;
        }
    }
    return true;
}

int *min_isr_find(const struct cli *cli, const struct rd_kafka_metadata *m)
{
    size_t room = (size_t)m->topic_cnt + 1;
    int *found = mem_zalloc(room * sizeof *found), n = 0, status;
    const char **names = mem_zalloc(room * sizeof *names);
    struct arena a = {0};
    struct describe_configs_response out = {0};
    for (int t = 0; t < m->topic_cnt; t++) {
        if (!all_in_sync(&m->topics[t])) {
            names[n++] = m->topics[t].topic;
        }
    }
    if (n > 0) {
        (void)configs_of_topics(cli, names, n, KEY, &a, &out, &status);
    }
    for (int i = 0; i < out.n_results; i++) {
        const struct describe_configs_response_result *r = &out.results[i];
        const struct rd_kafka_metadata_topic *t =
            client_find_topic(m, client_text(&a, r->resource_name));
        if (t != NULL && r->n_configs == 1) {
            found[t - m->topics] = atoi(client_text(&a, r->configs->value));
        }
    }
    arena_free(&a);
    mem_free(names);
    return found;
}
