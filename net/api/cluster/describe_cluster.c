#include "broker/peers/fitness_text.h"
#include "broker/peers/peer_status.h"
#include "metadata/controller/dedicated_controllers.h"
#include "net/api/api.h"
#include "schema/describe_cluster.h"

static void add_fitness(struct request *rq, node_id node,
                        struct describe_cluster_response_broker *out)
{
    struct fitness f = peer_status_fitness(rq->shard->peer_status, node);
    char detail[FITNESS_TEXT_SIZE];
    if (f.cause != FITNESS_OK) {
        fitness_describe(f, detail, sizeof detail);
        out->unfit_cause = wire_str_of(fitness_cause_name(f.cause));
        out->unfit_detail = api_copy(rq, detail);
        out->is_faulty = fitness_is_faulty(f);
        out->is_demoted = f.demoted;
    }
}

void api_describe_cluster(struct request *rq)
{
    struct describe_cluster_request in;
    if (!request_decode(rq, &describe_cluster_request_message, &in)) {
        return;
    }
    struct broker_shard *s = rq->shard;
    struct describe_cluster_response out;
    describe_cluster_response_init(&out);
    if (rq->api_version >= 1 && in.endpoint_type != 1) {
        out.error_code = in.endpoint_type == 2
                             ? KAFKA_MISMATCHED_ENDPOINT_TYPE
                             : KAFKA_UNSUPPORTED_ENDPOINT_TYPE;
        out.error_message = WIRE_STR(
            "This is a broker endpoint: only the endpoint type for brokers is "
            "supported.");
        request_respond(rq, &describe_cluster_response_message, &out);
        return;
    }
    char id[UUID_TEXT_SIZE];
    uuid_format(image_cluster_id(s->image), id);
    out.cluster_id = api_copy(rq, id);
    out.controller_id = api_shown_id(rq, api_controller_id(s));
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(s->image, &brokers);
    out.brokers = api_alloc(rq, (size_t)n, sizeof *out.brokers);
    for (int i = 0; i < n; i++) {
        bool up = rq->client->view == VIEW_GATEWAY ||
                  shard_broker_is_up(s, brokers[i]->node);
        if (is_dedicated_controller(brokers[i]) ||
            api_hides_broker(rq, brokers[i]->node) ||
            (!up && !in.include_fenced_brokers)) {
            continue;
        }
        struct api_address address = api_address_of(rq, brokers[i]);
        out.brokers[out.n_brokers++] =
            (struct describe_cluster_response_broker){
                .broker_id = api_shown_id(rq, brokers[i]->node),
                .host = address.host,
                .port = address.port,
                .rack = api_shown_rack(rq, brokers[i]),
                .is_fenced = !up,
            };
        if (in.include_fenced_brokers && rq->client->view != VIEW_GATEWAY) {
            add_fitness(rq, brokers[i]->node, &out.brokers[out.n_brokers - 1]);
        }
    }
    if (in.include_cluster_authorized_operations) {
        out.cluster_authorized_operations = access_cluster_operations(rq);
    }
    request_respond(rq, &describe_cluster_response_message, &out);
}
