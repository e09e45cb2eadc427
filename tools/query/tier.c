#include "tools/query/tier.h"

#include "tools/client/address.h"

static void add_broker(struct tier_overview *o, int32_t node,
                       const struct describe_tier_response *tier)
{
    for (int i = 0; o->n_brokers == 0 && i < tier->n_cluster_warnings; i++) {
        json_array_append_new(
            o->warnings,
            output_text(client_text(&o->arena, tier->cluster_warnings[i])));
    }
    for (int i = 0; i < tier->n_broker_warnings; i++) {
        const char *text = client_text(&o->arena, tier->broker_warnings[i]);
        json_array_append_new(
            o->warnings,
            output_text(arena_printf(&o->arena, "Broker %d %s", node, text)));
    }
    o->brokers[o->n_brokers++] = (struct tier_broker){node, tier};
}

void tier_overview_query(const struct cli *cli,
                         const struct metadata_response *cluster,
                         int timeout_ms, struct tier_overview *out)
{
    char address[ADDRESS_TEXT_SIZE];
    const struct describe_tier_request request = {0};
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_TIER};
    *out = (struct tier_overview){.warnings = json_array()};
    out->brokers = arena_array(&out->arena, (size_t)cluster->n_brokers,
                               sizeof *out->brokers);
    for (int i = 0; i < cluster->n_brokers; i++) {
        const struct metadata_response_broker *b = &cluster->brokers[i];
        struct describe_tier_response *response =
            arena_zalloc(&out->arena, sizeof *response);
        address_write_wire(b->host, b->port, address);
        if (!client_request(&call, &request, &out->arena, response)) {
            out->error = client_error();
        } else if (response->error_code != KAFKA_NONE) {
            out->error = response->error_code;
        } else {
            add_broker(out, b->node_id, response);
        }
    }
}

void tier_overview_free(struct tier_overview *overview)
{
    json_decref(overview->warnings);
    arena_free(&overview->arena);
}
