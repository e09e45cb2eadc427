#include "tools/commands/cluster/cluster_level.h"

#include <stdio.h>
#include <string.h>

#include "base/kafka_error.h"
#include "base/mem.h"
#include "metadata/image/features.h"
#include "metadata/metadata.h"
#include "schema/api_versions.h"
#include "schema/update_features.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/version.h"

#define ASK_MS 2000 /* a broker that responds more slowly is skipped */
/* The first ApiVersions version that reports features with minimum version
 * 0. */
#define VERSIONS_VERSION 4
#define UPDATE_VERSION 2

/* ---- querying one broker ------------------------------------------------- */
static void take_features(const struct api_versions_response *r,
                          struct cluster_level *out)
{
    for (int i = 0; i < r->n_supported_features; i++) {
        unsigned newest = (unsigned)r->supported_features[i].max_version;
        if (wire_str_is(r->supported_features[i].name, FEATURE_LEVEL) &&
            newest > out->newest) {
            out->newest = newest;
        }
    }
    for (int i = 0; i < r->n_finalized_features; i++) {
        unsigned now = (unsigned)r->finalized_features[i].max_version_level;
        if (wire_str_is(r->finalized_features[i].name, FEATURE_LEVEL) &&
            now > out->now) {
            out->now = now;
        }
    }
}

/* Leaves `out` unchanged if the broker does not respond or predates feature
 * levels. */
static void query_broker(const struct cli *cli, const char *address,
                         int timeout_ms, struct cluster_level *out)
{
    struct api_versions_response response;
    struct api_versions_request request;
    struct client_request call = {.cli = cli,
                                  .address = address,
                                  .timeout_ms = timeout_ms,
                                  .api = API_API_VERSIONS,
                                  .version = VERSIONS_VERSION};
    api_versions_request_init(&request);
    request.client_software_name = WIRE_STR("flotilla");
    request.client_software_version = WIRE_STR(FLOTILLA_RELEASE);
    if (client_request(&call, &request, NULL, &response)) {
        take_features(&response, out);
    }
}

/* ---- raising the feature level ------------------------------------------- */
/* Sends UpdateFeatures, and returns its error with a message in `why`. A
 * validate-only request (`only_ask`) also gets a message on success. */
static enum kafka_error raise_level(const struct cli *cli,
                                    const char *addresses, int timeout_ms,
                                    unsigned level, bool only_ask, char *why,
                                    size_t why_size)
{
    char text[400] = "";
    struct update_features_response response;
    struct update_features_request_feature_update update = {
        .feature = WIRE_STR(FEATURE_LEVEL),
        .max_version_level = (int16_t)level,
        .upgrade_type = FEATURE_UPGRADE};
    struct update_features_request request = {.timeout_ms = timeout_ms,
                                              .feature_updates = &update,
                                              .n_feature_updates = 1,
                                              .validate_only = only_ask};
    struct client_request call = {.cli = cli,
                                  .address = addresses,
                                  .timeout_ms = timeout_ms,
                                  .api = API_UPDATE_FEATURES,
                                  .version = UPDATE_VERSION};
    enum kafka_error error = KAFKA_REQUEST_TIMED_OUT;
    if (client_request(&call, &request, NULL, &response)) {
        error = (enum kafka_error)response.error_code;
        struct wire_str message = response.error_message;
        if (error == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
            message = admin_denial(call.api, response.error_code, message);
        }
        snprintf(text, sizeof text, "%.*s", message.n > 0 ? message.n : 0,
                 message.p);
    } else {
        snprintf(text, sizeof text, "%s", client_why());
    }
    /* A controller that does not know the level rejects it as out of range. */
    if (strstr(text, "The cluster only supports versions") != NULL) {
        snprintf(text, sizeof text,
                 "The cluster cannot be upgraded to feature level %u yet: the "
                 "controller runs an older release.",
                 level);
    }
    size_t begin = strlen(FEATURES_REFUSED);
    snprintf(why, why_size, "%s",
             strncmp(text, FEATURES_REFUSED, begin) == 0 ? text + begin : text);
    return error;
}

void cluster_level_query(const struct cli *cli,
                         const struct metadata_response *metadata,
                         struct cluster_level *out)
{
    *out = (struct cluster_level){0};
    for (int i = 0; i < metadata->n_brokers; i++) {
        const struct metadata_response_broker *b = &metadata->brokers[i];
        char address[ADDRESS_TEXT_SIZE];
        unsigned before = out->newest;
        int left = client_timeout_ms(cli);
        address_write_wire(b->host, b->port, address);
        query_broker(cli, address, left < ASK_MS ? left : ASK_MS, out);
        if (out->newest > before) {
            memcpy(out->address, address, sizeof out->address);
        }
    }
    if (out->newest > out->now) {
        /* Limit the timeout: without a quorum, this request would use up all
         * the remaining time. */
        int left = client_timeout_ms(cli);
        (void)raise_level(cli, out->address, left < ASK_MS ? left : ASK_MS,
                          out->newest, true, out->note, sizeof out->note);
    }
}

/* ---- cluster finalize ---------------------------------------------------- */
const char cluster_finalize_more[] =
    "Raises the feature level after all brokers have been upgraded. They then\n"
    "write formats that older releases cannot read, so a rollback is no\n"
    "longer possible. By default the cluster finalizes automatically one day\n"
    "after the last broker started (cluster.finalize.after.ms).\n";

static int print_level(const struct cli *cli, unsigned now, unsigned newest,
                       const char *text)
{
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("{s:i, s:i, s:s}", "level", (int)now,
                                  "newest", (int)newest, "text", text));
    } else {
        printf("%s\n", text);
    }
    return EXIT_DONE;
}

static int finalize(const struct cli *cli, const struct cluster_level *level)
{
    char why[400];
    if (!cli_confirmed(
            cli,
            "Raise the cluster's feature level from %u to %u? Brokers cannot "
            "be rolled back to an older release afterwards.",
            level->now, level->newest)) {
        return EXIT_REFUSED;
    }
    int status;
    if (!quorum_require(cli, &status)) {
        return status;
    }
    bool dry = cli_has(cli, "dry-run");
    enum kafka_error e =
        raise_level(cli, level->address, client_timeout_ms(cli), level->newest,
                    dry, why, sizeof why);
    if (e == KAFKA_REQUEST_TIMED_OUT) {
        return change_timed_out(cli, NULL);
    }
    if (e != KAFKA_NONE) {
        return cli_fail(cli, EXIT_REFUSED, "%s", why);
    }
    if (!dry) {
        snprintf(why, sizeof why, "The cluster is at feature level %u.",
                 level->newest);
    }
    return print_level(cli, dry ? level->now : level->newest, level->newest,
                       why);
}

int cluster_finalize_run(struct cli *cli)
{
    int status = EXIT_FAILED;
    struct cluster_level level;
    cli_output(cli);
    const struct metadata_response *m = client_metadata(cli, &status);
    if (m != NULL) {
        cluster_level_query(cli, m, &level);
        client_metadata_free(m);
    }
    if (m == NULL) {
        return status;
    }
    if (level.now == level.newest) {
        char text[128];
        snprintf(text, sizeof text,
                 "The cluster is at feature level %u, the newest that its "
                 "brokers support.",
                 level.now);
        return print_level(cli, level.now, level.newest, text);
    }
    return finalize(cli, &level);
}
