#include "tools/commands/cluster/min_isr.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "tools/client/client_call.h"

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

static int read_value(const rd_kafka_ConfigResource_t *resource)
{
    size_t n;
    const rd_kafka_ConfigEntry_t **entries =
        rd_kafka_ConfigResource_configs(resource, &n);
    for (size_t i = 0; i < n; i++) {
        const char *value = rd_kafka_ConfigEntry_value(entries[i]);
        if (strcmp(rd_kafka_ConfigEntry_name(entries[i]), KEY) == 0 &&
            value != NULL) {
            return atoi(value);
        }
    }
    return 0;
}

struct wanted {
    rd_kafka_ConfigResource_t **list;
    size_t n;
};

static void send_describe(const struct cli *cli, rd_kafka_t *rk,
                          const void *wanted, const struct client_call *call)
{
    const struct wanted *w = wanted;
    (void)cli;
    rd_kafka_DescribeConfigs(rk, w->list, w->n, call->options, call->queue);
}

/* `topics` has each resource's index in the metadata. */
static void describe_topics(const struct cli *cli, rd_kafka_t *rk,
                            const struct wanted *wanted, const int *topics,
                            int *found)
{
    struct client_call call;
    int status;
    size_t n;
    if (client_call(cli, rk, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS, send_describe,
                    wanted, &call, &status) != NULL) {
        const rd_kafka_ConfigResource_t **told =
            rd_kafka_DescribeConfigs_result_resources(
                rd_kafka_event_DescribeConfigs_result(call.event), &n);
        for (size_t i = 0; i < n; i++) { /* in request order */
            found[topics[i]] = read_value(told[i]);
        }
    }
    client_call_end(&call);
}

int *min_isr_find(const struct cli *cli, rd_kafka_t *rk,
                  const struct rd_kafka_metadata *m)
{
    size_t room = (size_t)m->topic_cnt + 1;
    int *found = mem_zalloc(room * sizeof *found);
    int *topics = mem_zalloc(room * sizeof *topics);
    rd_kafka_ConfigResource_t **wanted = mem_zalloc(room * sizeof *wanted);
    size_t n = 0;
    for (int t = 0; t < m->topic_cnt; t++) {
        if (!all_in_sync(&m->topics[t])) {
            topics[n] = t;
            wanted[n] = rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC,
                                                    m->topics[t].topic);
            /* selects only this key; the value is ignored */
            rd_kafka_ConfigResource_set_config(wanted[n++], KEY, "1");
        }
    }
    if (n > 0) {
        describe_topics(cli, rk, &(struct wanted){wanted, n}, topics, found);
    }
    rd_kafka_ConfigResource_destroy_array(wanted, n);
    mem_free(wanted);
    mem_free(topics);
    return found;
}
