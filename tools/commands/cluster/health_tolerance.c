#include "tools/commands/cluster/health_tolerance.h"

#include <stdio.h>

#include "broker/fault_tolerance.h"
#include "broker/self_check.h"
#include "schema/describe_cluster.h"
#include "tools/cli/output.h"
#include "tools/client/request.h"
#include "tools/commands/cluster/broker_self.h"

#define CLUSTER_VERSION 2
#define VERDICT_MS 2000 /* a hung broker must not hold up the command */

static json_t *verdict_json(struct wire_str verdict)
{
    return verdict.n > 0 ? json_boolean(wire_str_is(verdict, "yes"))
                         : json_null();
}

void tolerance_check_health(const struct health_check *check, json_t *report)
{
    struct describe_cluster_request in;
    struct describe_cluster_response out;
    char address[ADDRESS_TEXT_SIZE];
    if (!broker_self_find_checker(check, address)) {
        health_warn(check, "All brokers: " SELF_UNCHECKED);
    }
    const struct client_request call = {
        .cli = check->cli,
        .address = address[0] != '\0' ? address : NULL,
        .timeout_ms =
            check->timeout_ms < VERDICT_MS ? check->timeout_ms : VERDICT_MS,
        .api = API_DESCRIBE_CLUSTER,
        .version = CLUSTER_VERSION};
    describe_cluster_request_init(&in);
    in.include_health = true;
    if (!client_request(&call, &in, NULL, &out)) {
        describe_cluster_response_init(&out);
    }
    json_object_set_new(report, "survives_broker_loss",
                        verdict_json(out.survives_broker_loss));
    json_object_set_new(report, "survives_rack_loss",
                        verdict_json(out.survives_rack_loss));
    for (int i = 0; i < out.n_warnings; i++) {
        /* two_replicas.h warns of these, in clusters of any size. */
        if (!wire_str_is(out.warnings[i].kind,
                         tolerance_warning_names[TOLERANCE_TWO_REPLICAS])) {
            json_array_append_new(check->warnings,
                                  output_wire(out.warnings[i].reason));
        }
    }
}

void tolerance_print(const json_t *report)
{
    const json_t *broker = json_object_get(report, "survives_broker_loss");
    const json_t *rack = json_object_get(report, "survives_rack_loss");
    if (json_is_boolean(broker)) {
        printf("survives the loss of any one broker: %s%s\n",
               json_is_true(broker) ? "yes" : "no",
               !json_is_boolean(rack) ? ""
               : json_is_true(rack)   ? "; of any one rack: yes"
                                      : "; of any one rack: no");
    }
}
