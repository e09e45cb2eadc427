#include "tools/commands/cluster/min_isr.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"

#define KEY "min.insync.replicas"

static bool all_in_sync(const struct metadata_response_topic *t)
{
    for (int i = 0; i < t->n_partitions; i++) {
        if (t->partitions[i].n_isr_nodes < t->partitions[i].n_replica_nodes) {
            return false;
        }
    }
    return true;
}

int *min_isr_find(const struct cli *cli, const struct metadata_response *m)
{
    size_t room = (size_t)m->n_topics + 1;
    int *found = mem_zalloc(room * sizeof *found), n = 0, status;
    const char **names = mem_zalloc(room * sizeof *names);
    struct arena a = {0};
    struct describe_configs_response out = {0};
    for (int t = 0; t < m->n_topics; t++) {
        if (!all_in_sync(&m->topics[t])) {
            names[n++] = m->topics[t].name.p;
        }
    }
    if (n > 0) {
        (void)configs_of_topics(cli, names, n, KEY, &a, &out, &status);
    }
    for (int i = 0; i < out.n_results; i++) {
        const struct describe_configs_response_result *r = &out.results[i];
        const struct metadata_response_topic *t =
            client_find_topic(m, client_text(&a, r->resource_name));
        if (t != NULL && r->n_configs == 1) {
            found[t - m->topics] = atoi(client_text(&a, r->configs->value));
        }
    }
    arena_free(&a);
    mem_free(names);
    return found;
}
