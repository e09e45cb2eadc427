/* ApiVersions: what we offer. A version that we do not know never reaches
 * this: the connection answers it in the form of version 0. */
#include <stdio.h>

#include "metadata/image/features.h"
#include "net/api/api.h"
#include "net/wire/connection.h"
#include "schema/api_versions.h"
#include "schema/apis.h"

static bool is_word(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           (c >= '0' && c <= '9');
}

/* Words with dots and dashes inside, as the name and version of a client's
 * software must be. */
static bool software_valid(struct wire_str s)
{
    for (int32_t i = 0; i < s.n; i++) {
        bool inside = i > 0 && i < s.n - 1;
        if (!is_word(s.p[i]) && !(inside && (s.p[i] == '.' || s.p[i] == '-'))) {
            return false;
        }
    }
    return s.n > 0;
}

/* Confluent's bindings replace librdkafka's name with their own. */
static bool is_librdkafka(struct wire_str name)
{
    static const char prefix[] = "confluent-kafka-";
    struct wire_str start = {.p = name.p, .n = sizeof prefix - 1};
    return wire_str_is(name, "librdkafka") ||
           (name.n >= start.n && wire_str_is(start, prefix));
}

/* The client believes that it talks to another broker or cluster. */
static bool is_another(const struct request *rq,
                       const struct api_versions_request *in)
{
    char cluster[UUID_TEXT_SIZE];
    uuid_format(image_cluster_id(rq->shard->image), cluster);
    return (in->node_id >= 0 &&
            in->node_id != api_shown_id(rq, broker_node(rq->shard->broker))) ||
           (in->cluster_id.n >= 0 && !wire_str_is(in->cluster_id, cluster));
}

/* Clients that do not know version 4 cannot read that a feature begins at 0:
 * they are told of those that are more than that, from 1 on. */
static void tell_supported(const struct request *rq, const struct feature *f,
                           struct api_versions_response *out)
{
    uint16_t min = f->min == 0 && rq->api_version < 4 ? 1 : f->min;
    if (min <= f->max) {
        out->supported_features[out->n_supported_features++] =
            (struct api_versions_response_supported_feature){
                .name = wire_str_of(f->name),
                .min_version = (int16_t)min,
                .max_version = (int16_t)f->max,
            };
    }
}

/* One at version 0 is not there. The epoch grows with each change: clients
 * believe the newest they have heard. */
static void tell_finalized(const struct image *image, const struct feature *f,
                           struct api_versions_response *out)
{
    uint64_t epoch;
    uint16_t version = feature_version(image, f, &epoch);
    if (version > 0) {
        out->finalized_features[out->n_finalized_features++] =
            (struct api_versions_response_finalized_feature){
                .name = wire_str_of(f->name),
                .max_version_level = (int16_t)version,
                .min_version_level = (int16_t)version,
            };
    }
    if ((int64_t)epoch > out->finalized_features_epoch) {
        out->finalized_features_epoch = (int64_t)epoch;
    }
}

static void tell_features(struct request *rq, struct api_versions_response *out)
{
    const struct feature *features;
    int n = features_known(&features);
    out->supported_features =
        api_alloc(rq, (size_t)n, sizeof *out->supported_features);
    out->finalized_features =
        api_alloc(rq, (size_t)n, sizeof *out->finalized_features);
    out->finalized_features_epoch = 1;
    for (int i = 0; i < n; i++) {
        tell_supported(rq, &features[i], out);
        tell_finalized(rq->shard->image, &features[i], out);
    }
}

/* The newest version to advertise, or -1. A gateway may forward a request to
 * any broker, so a routed API waits for the level at which all serve it. */
static int16_t newest_offered(const struct image *image,
                              const struct codec_api *api)
{
    if (api->offer_min < 0 || !api->now || !request_has_handler(api->key)) {
        return -1;
    }
    if (image_level(image) >= LEVEL_SCHEMAS) {
        return api->offer_max;
    }
    switch (api->key) {
        case API_STREAMS_GROUP_HEARTBEAT:
        case API_STREAMS_GROUP_DESCRIBE:
            return 0;
        case API_STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE:
            return -1;
        default:
            return api->offer_max;
    }
}

static void add_private_apis(struct request *rq,
                             struct api_versions_response *out)
{
    out->private_apis =
        api_alloc(rq, (size_t)codec_n_apis, sizeof *out->private_apis);
    for (int i = 0; i < codec_n_apis; i++) {
        const struct codec_api *api = &codec_apis[i];
        if (api->offer_min < 0 && api->now && request_has_handler(api->key)) {
            out->private_apis[out->n_private_apis++] =
                (struct api_versions_response_private_api){
                    .api_key = api->key,
                    .min_version = api->serve_min,
                    .max_version = api->offer_max};
        }
    }
}

void api_api_versions(struct request *rq)
{
    struct api_versions_request in;
    if (!request_decode(rq, &api_versions_request_message, &in)) {
        return;
    }
    struct api_versions_response out;
    api_versions_response_init(&out);
    if (rq->api_version >= 5 && is_another(rq, &in)) {
        out.error_code = KAFKA_REBOOTSTRAP_REQUIRED;
    }
    if (rq->api_version >= 3 && !(software_valid(in.client_software_name) &&
                                  software_valid(in.client_software_version))) {
        out.error_code = KAFKA_INVALID_REQUEST;
        request_respond(rq, &api_versions_response_message, &out);
        return;
    }
    if (rq->api_version >= 3) {
        connection_client(rq)->librdkafka =
            is_librdkafka(in.client_software_name);
        snprintf(connection_client(rq)->library, sizeof rq->client->library,
                 "%.*s %.*s", (int)in.client_software_name.n,
                 in.client_software_name.p, (int)in.client_software_version.n,
                 in.client_software_version.p);
    }
    tell_features(rq, &out);
    if (in.include_private_apis) {
        add_private_apis(rq, &out);
    }
    out.api_keys = api_alloc(rq, (size_t)codec_n_apis, sizeof *out.api_keys);
    for (int i = 0; i < codec_n_apis; i++) {
        const struct codec_api *api = &codec_apis[i];
        int16_t newest = newest_offered(rq->shard->image, api);
        if (newest < 0) {
            continue;
        }
        out.api_keys[out.n_api_keys++] = (struct api_versions_response_api_key){
            .api_key = api->key,
            .min_version = api->offer_min,
            .max_version = newest,
        };
    }
    request_respond(rq, &api_versions_response_message, &out);
}
