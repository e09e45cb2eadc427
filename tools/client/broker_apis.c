#include "tools/client/broker_apis.h"

#include "schema/api_versions.h"

#define FIRST_TAGGED_VERSION 3

enum api_support broker_api_support(const struct client_request *call)
{
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1"),
        .include_private_apis = true};
    struct client_request versions = *call;
    struct api_versions_response out;
    struct arena arena = {0};
    versions.api = API_API_VERSIONS;
    versions.version = FIRST_TAGGED_VERSION;
    versions.or_older = true;
    if (!client_request(&versions, &in, &arena, &out)) {
        return API_IS_UNKNOWN;
    }
    enum api_support support = API_IS_MISSING;
    for (int i = 0; i < out.n_private_apis; i++) {
        const struct api_versions_response_private_api *api =
            &out.private_apis[i];
        if (api->api_key == call->api && api->min_version <= call->version &&
            call->version <= api->max_version) {
            support = API_IS_SERVED;
        }
    }
    arena_free(&arena);
    return support;
}

bool broker_has_api(const struct cli *cli, const char *address, int16_t api)
{
    const struct client_request call = {
        .cli = cli, .address = address, .api = api, .patient = true};
    return broker_api_support(&call) == API_IS_SERVED;
}
