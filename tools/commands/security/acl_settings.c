#include "tools/commands/security/acl_settings.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "metadata/security/roles.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/query/configs.h"

#define SSO_ISSUER "console.oidc.issuer"
#define SSO_PREFIX "console.oidc.user.prefix"

static const char *take_settings(const struct cli *cli,
                                 const struct metadata_response_broker *broker,
                                 int timeout_ms, struct arena *a,
                                 struct acl_settings *out)
{
    char address[ADDRESS_TEXT_SIZE];
    struct wire_str keys[] = {WIRE_STR(ACL_SUPER_KEY), WIRE_STR(ACL_OPEN_KEY),
                              WIRE_STR(SSO_ISSUER), WIRE_STR(SSO_PREFIX)};
    struct describe_configs_request_resource resource = {
        RESOURCE_BROKER, wire_str_of(arena_printf(a, "%d", broker->node_id)),
        keys, sizeof keys / sizeof *keys};
    const struct describe_configs_request in = {.resources = &resource,
                                                .n_resources = 1};
    struct describe_configs_response r;
    const struct client_request call = {.cli = cli,
                                        .address = address,
                                        .timeout_ms = timeout_ms,
                                        .api = API_DESCRIBE_CONFIGS,
                                        .version = 1};
    address_write_wire(broker->host, broker->port, address);
    if (!client_request(&call, &in, a, &r)) {
        return client_why();
    }
    if (r.n_results != 1 || r.results->error_code != KAFKA_NONE) {
        return r.n_results != 1 ? "the response is incomplete"
                                : rd_kafka_err2str(r.results->error_code);
    }
    struct wire_str super = configs_value(r.results, ACL_SUPER_KEY);
    out->super_users = super.n < 0 ? NULL : mem_strdup(client_text(a, super));
    out->allow_without =
        wire_str_is(configs_value(r.results, ACL_OPEN_KEY), "true");
    if (configs_value(r.results, SSO_ISSUER).n > 0) {
        snprintf(out->sso_prefix, sizeof out->sso_prefix, "%s",
                 client_text(a, configs_value(r.results, SSO_PREFIX)));
    }
    return NULL;
}

/* Reads the settings from the first broker that returns them. All brokers
 * should have the same values. */
static bool read_settings(const struct cli *cli, struct acl_settings *out,
                          bool optional, int *status)
{
    const struct metadata_response *m =
        optional ? client_try_metadata(cli, client_lookup_ms(cli))
                 : client_metadata(cli, status);
    const char *problem = "no broker is listed";
    struct arena arena = {0};
    memset(out, 0, sizeof *out);
    for (int i = 0; m != NULL && problem != NULL && i < m->n_brokers; i++) {
        problem =
            take_settings(cli, &m->brokers[i],
                          optional ? client_lookup_ms(cli) : 0, &arena, out);
    }
    if (m != NULL && problem != NULL && !optional) {
        *status = cli_fail(
            cli, client_timeout_ms(cli) > 1 ? EXIT_FAILED : EXIT_TIMED_OUT,
            "Cannot read " ACL_SUPER_KEY
            " from the broker's configuration: %s.",
            problem);
    }
    arena_free(&arena);
    client_metadata_free(m);
    return problem == NULL;
}

bool acl_read_settings(const struct cli *cli, struct acl_settings *out,
                       int *status)
{
    return read_settings(cli, out, false, status);
}

bool acl_try_settings(const struct cli *cli, struct acl_settings *out)
{
    int status;
    return read_settings(cli, out, true, &status);
}

const char *acl_other_identity(const struct acl_settings *settings,
                               const char *principal, struct arena *arena)
{
    const char *user = principal_name(principal, PRINCIPAL_USER);
    const size_t n = strlen(settings->sso_prefix);
    if (n == 0 || user == NULL || strcmp(user, "*") == 0 ||
        principal_name(user, PRINCIPAL_GROUP) != NULL) {
        return NULL;
    }
    return strncmp(user, settings->sso_prefix, n) == 0 && user[n] != '\0'
               ? user + n
               : arena_printf(arena, "%s%s", settings->sso_prefix, user);
}
