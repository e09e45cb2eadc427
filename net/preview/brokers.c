/* The stage of brokers: what a drain or a new disk does to a broker's
 * partitions. */
#include <stdlib.h>

#include "net/preview/preview_impl.h"
#include "schema/describe_broker_impact.h"

#define PARTITIONS_SHOWN 5

static bool replaces_disk(const struct preview_change *c)
{
    bool replaces = c->operation == PREVIEW_REPLACE_DISK;
    for (int i = 0;
         c->operation == PREVIEW_ALTER_BROKER_CONFIG && i < c->in->n_configs;
         i++) {
        const struct preview_changes_request_setting *s = &c->in->configs[i];
        if (wire_str_is(s->name, "broker.disk.replace")) {
            replaces = wire_str_is(s->value, "once");
        }
    }
    return replaces;
}

static void assess_disk(struct preview *p, struct preview_change *c,
                        const struct describe_broker_impact_response *impact)
{
    struct risks risks = {.arena = &p->response_arena};
    const char *list = "";
    int n = 0;
    for (int i = 0; i < impact->n_topics; i++) {
        const struct describe_broker_impact_response_topic *t =
            &impact->topics[i];
        for (int k = 0; k < t->n_partitions; k++) {
            if (t->partitions[k].disk_loss.n >= 0 && ++n <= PARTITIONS_SHOWN) {
                list =
                    arena_printf(risks.arena, "%s%s%.*s/%d", list,
                                 n > 1 ? ", " : "", (int)t->name.n, t->name.p,
                                 (int)t->partitions[k].partition_index);
            }
        }
    }
    if (n > PARTITIONS_SHOWN) {
        list = arena_printf(risks.arena, "%s and %d more", list,
                            n - PARTITIONS_SHOWN);
    }
    if (n > 0) {
        risk_of_disk_replacement(&risks, list);
    }
    preview_add_risks(p, c, "broker", c->name, risks.first);
}

static void assess_drain(struct preview *p, struct preview_change *c,
                         const struct describe_broker_impact_response *impact)
{
    bool all = c->in->permanent;
    const struct wire_str *obstacles =
        all ? impact->replica_obstacles : impact->leader_obstacles;
    int n = all ? impact->n_replica_obstacles : impact->n_leader_obstacles;
    if (n > 0 && c->out->error_code == KAFKA_NONE) {
        c->out->error_code = KAFKA_POLICY_VIOLATION;
        c->out->error_message =
            wire_str_of(preview_text(p->results, *obstacles));
    }
}

static void assess(struct preview *p)
{
    struct preview_change *c = &p->changes[p->at - 1];
    const struct describe_broker_impact_response *impact = p->response;
    enum kafka_error error =
        impact != NULL ? (enum kafka_error)impact->error_code : p->error;
    p->next = preview_check_brokers;
    if (error == KAFKA_UNSUPPORTED_VERSION) {
        return;
    }
    if (impact == NULL || error != KAFKA_NONE) {
        c->out->incomplete = true;
        preview_add_gap(p, "The broker's partitions could not be checked",
                        error);
    } else if (c->operation == PREVIEW_DRAIN_BROKER) {
        assess_drain(p, c, impact);
    } else {
        assess_disk(p, c, impact);
    }
    if (p->options.hides_topics) {
        preview_add_gap(p, "Topics that you may not describe were not checked",
                        KAFKA_NONE);
    }
}

void preview_check_brokers(struct preview *p)
{
    for (int n = 0; n < PREVIEW_BATCH && p->at < p->in->n_changes; n++) {
        const struct preview_change *c = &p->changes[p->at++];
        bool disk = replaces_disk(c);
        bool drain =
            c->operation == PREVIEW_DRAIN_BROKER && p->in->check_obstacles;
        char *end;
        long id = strtol(c->name, &end, 10);
        if ((disk || drain) && end != c->name && *end == '\0' && id >= 0 &&
            id <= INT32_MAX) {
            const struct describe_broker_impact_request in = {
                .broker_id = (int32_t)id, .include_partitions = disk};
            preview_ask(p,
                        (struct preview_query){
                            .api = API_DESCRIBE_BROKER_IMPACT, .request = &in},
                        assess);
            return;
        }
    }
    if (p->at == p->in->n_changes) {
        preview_end_stage(p);
    }
}
