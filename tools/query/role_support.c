#include "tools/query/role_support.h"

#include "metadata/image/features.h"
#include "schema/api_versions.h"
#include "tools/client/request.h"

#define VERSION 3 /* the first that reports features */

static const char *why_no_roles(const struct api_versions_response *r)
{
    for (int i = 0; i < r->n_finalized_features; i++) {
        if (wire_str_is(r->finalized_features[i].name, FEATURE_LEVEL) &&
            r->finalized_features[i].max_version_level >= LEVEL_ACL_ROLES) {
            return NULL;
        }
    }
    for (int i = 0; i < r->n_supported_features; i++) {
        if (wire_str_is(r->supported_features[i].name, FEATURE_LEVEL) &&
            r->supported_features[i].max_version >= LEVEL_ACL_ROLES) {
            return "Roles are not available until the cluster upgrade is "
                   "finalized (flotilla cluster finalize).";
        }
    }
    return "Roles are not available: the broker runs Kafka, or Flotilla 0.5.0 "
           "or earlier.";
}

int role_support_query(const struct cli *cli, const char **why_not)
{
    const struct client_request call = {.cli = cli,
                                        .api = API_API_VERSIONS,
                                        .version = VERSION,
                                        .patient = true};
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1")};
    struct api_versions_response out = {0};
    int status;
    if (client_meet(cli, &status) && !client_request(&call, &in, NULL, &out)) {
        status = client_no_answer(cli, "The feature level could not be read");
        out = (struct api_versions_response){0};
    }
    *why_not = why_no_roles(&out);
    return status;
}
