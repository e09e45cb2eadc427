/* The operations that brokers up to 0.5.0 accept only as dynamic settings. */
#include "metadata/placement/balance.h"
#include "metadata/placement/drain.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/tier/owner_keys.h"
#include "schema/adopt_tier.h"
#include "schema/balance_cluster.h"
#include "schema/drain_broker.h"
#include "schema/incremental_alter_configs.h"
#include "schema/replace_disk.h"
#include "tools/client/legacy/legacy.h"

#define ALTER_VERSION 1
#define ALL_BROKERS (-1)

enum { OP_SET = 0, OP_DELETE = 1, BROKER_RESOURCE = 4 };

struct settings {
    int32_t broker;
    bool validate_only;
    int n;
    struct incremental_alter_configs_request_config list[2];
};

/* A null value deletes the setting. */
static void add(struct settings *s, const char *key, struct wire_str value)
{
    s->list[s->n++] = (struct incremental_alter_configs_request_config){
        .name = wire_str_of(key),
        .config_operation = (int8_t)(value.n < 0 ? OP_DELETE : OP_SET),
        .value = value};
}

static bool send_settings(struct client_request call, struct settings *s,
                          struct arena *arena, int16_t *code,
                          struct wire_str *message)
{
    struct incremental_alter_configs_request_resource resource = {
        .resource_type = BROKER_RESOURCE,
        .resource_name =
            wire_str_of(s->broker == ALL_BROKERS
                            ? ""
                            : arena_printf(arena, "%d", (int)s->broker)),
        .configs = s->list,
        .n_configs = s->n};
    const struct incremental_alter_configs_request in = {
        .resources = &resource,
        .n_resources = 1,
        .validate_only = s->validate_only};
    struct incremental_alter_configs_response out;
    call.api = API_INCREMENTAL_ALTER_CONFIGS;
    call.version = ALTER_VERSION;
    if (!client_request(&call, &in, arena, &out)) {
        return false;
    }
    if (out.n_responses == 1) {
        *code = out.responses->error_code;
        *message = out.responses->error_message;
    } else {
        *code = KAFKA_UNKNOWN_SERVER_ERROR;
        *message = WIRE_STR(
            "the response is incomplete; check the result with `flotilla "
            "audit`");
    }
    return true;
}

bool legacy_send_drain_broker(struct client_request call, const void *request,
                              struct arena *arena, void *response)
{
    const struct drain_broker_request *in = request;
    struct drain_broker_response *out = response;
    struct settings s = {.broker = in->broker_id,
                         .validate_only = in->validate_only};
    bool ends = wire_str_is(in->mode, drain_name(DRAIN_NONE));
    add(&s, DRAIN_KEY, ends ? WIRE_NULL_STR : in->mode);
    if (!ends && in->until_ms > 0) {
        add(&s, DRAIN_UNTIL_KEY,
            wire_str_of(arena_printf(arena, "%lld", (long long)in->until_ms)));
    }
    *out = (struct drain_broker_response){0};
    return send_settings(call, &s, arena, &out->error_code,
                         &out->error_message);
}

/* These brokers ignore accept_data_loss, so only the command checks it. */
bool legacy_send_replace_disk(struct client_request call, const void *request,
                              struct arena *arena, void *response)
{
    const struct replace_disk_request *in = request;
    struct replace_disk_response *out = response;
    struct settings s = {.broker = in->broker_id,
                         .validate_only = in->validate_only};
    add(&s, REPLACE_KEY, WIRE_STR("once"));
    *out = (struct replace_disk_response){0};
    return send_settings(call, &s, arena, &out->error_code,
                         &out->error_message);
}

bool legacy_send_balance_cluster(struct client_request call,
                                 const void *request, struct arena *arena,
                                 void *response)
{
    const struct balance_cluster_request *in = request;
    struct balance_cluster_response *out = response;
    struct settings s = {.broker = ALL_BROKERS,
                         .validate_only = in->validate_only};
    add(&s, BALANCE_KEY, in->cancel ? WIRE_NULL_STR : WIRE_STR("once"));
    *out = (struct balance_cluster_response){0};
    return send_settings(call, &s, arena, &out->error_code,
                         &out->error_message);
}

bool legacy_send_adopt_tier(struct client_request call, const void *request,
                            struct arena *arena, void *response)
{
    const struct adopt_tier_request *in = request;
    struct adopt_tier_response *out = response;
    struct settings s = {.broker = ALL_BROKERS,
                         .validate_only = in->validate_only};
    add(&s, in->discard_unused ? TIER_DISCARD_KEY : TIER_ADOPT_KEY,
        in->generation);
    *out = (struct adopt_tier_response){0};
    return send_settings(call, &s, arena, &out->error_code,
                         &out->error_message);
}
