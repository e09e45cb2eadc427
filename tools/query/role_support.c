#include "tools/query/role_support.h"

#include "base/buffer.h"
#include "metadata/image/features.h"
#include "net/api/security/acl_wire.h"
#include "schema/api_versions.h"
#include "tools/client/address.h"
#include "tools/client/metadata.h"
#include "tools/query/configs.h"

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

static bool read_features(const struct cli *cli, int timeout_ms,
                          struct api_versions_response *out)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = timeout_ms,
                                        .api = API_API_VERSIONS,
                                        .version = VERSION,
                                        .patient = true};
    const struct api_versions_request in = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("1")};
    return client_request(&call, &in, NULL, out);
}

int role_support_query(const struct cli *cli, const char **why_not)
{
    struct api_versions_response out = {0};
    int status;
    if (client_meet(cli, &status) && !read_features(cli, 0, &out)) {
        status = client_no_answer(cli, "The feature level could not be read");
        out = (struct api_versions_response){0};
    }
    *why_not = why_no_roles(&out);
    return status;
}

bool role_support_try(const struct cli *cli)
{
    struct api_versions_response out;
    return read_features(cli, client_lookup_ms(cli), &out) &&
           why_no_roles(&out) == NULL;
}

static void add_acl(void *acls, const struct acl *acl)
{
    acls_add(acls, acl);
}

bool role_try_acls(const struct cli *cli, struct describe_acls_request filter,
                   struct acls *out)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = client_lookup_ms(cli),
                                        .api = API_DESCRIBE_ACLS,
                                        .version = ACL_API_VERSION};
    struct describe_acls_response r;
    struct arena arena = {0};
    bool read = client_request(&call, &filter, &arena, &r) &&
                r.error_code == KAFKA_NONE;
    if (read) {
        acl_each_described(&r, &arena, add_acl, out);
    }
    arena_free(&arena);
    return read;
}

struct describe_acls_request role_memberships_filter(const char *role,
                                                     const char *member)
{
    struct describe_acls_request filter = acl_describe_request(member);
    filter.resource_type_filter = ACL_USER;
    filter.resource_name_filter = wire_str_of(role);
    filter.pattern_type_filter = ACL_LITERAL;
    filter.operation = ACL_ALL;
    filter.permission_type = ACL_ALLOW;
    return filter;
}

/* ---- the groups in tokens ------------------------------------------------ */
#define CLAIM "sasl.oauthbearer.groups.claim.name"
#define OF_LISTENER "listener.name."

/* A broker reports the claim of each listener that accepts OAUTHBEARER. */
struct claim {
    int32_t broker;
    const char *listener;
    const char *name; /* "": the listener reads no groups */
};

struct survey {
    struct arena arena;
    struct buffer claims;
    bool is_known; /* some broker has returned its settings */
    bool console_has_groups;
};

/* The listener for which the key sets the claim, or NULL. */
static const char *listener_of(struct arena *arena, struct wire_str key)
{
    char *text = client_text(arena, key);
    if (strncmp(text, OF_LISTENER, strlen(OF_LISTENER)) != 0) {
        return NULL;
    }
    text += strlen(OF_LISTENER);
    const char *listener = strsep(&text, ".");
    return text != NULL && strcmp(text, CLAIM) == 0 ? listener : NULL;
}

static void add_broker(struct survey *s, int32_t broker,
                       const struct describe_configs_response_result *r)
{
    s->console_has_groups |=
        configs_value(r, "console.oidc.issuer").n > 0 &&
        configs_value(r, "console.oidc.groups.claim.name").n > 0;
    for (int i = 0; i < r->n_configs; i++) {
        const char *listener = listener_of(&s->arena, r->configs[i].name);
        s->is_known |= wire_str_is(r->configs[i].name, CLAIM);
        if (listener != NULL) {
            const struct claim claim = {
                broker, listener, client_text(&s->arena, r->configs[i].value)};
            buffer_append(&s->claims, &claim, sizeof claim);
        }
    }
}

static struct client_pending *begin_request(
    struct client_request call, const struct metadata_response_broker *broker,
    struct arena *arena)
{
    char *address = arena_alloc(arena, ADDRESS_TEXT_SIZE);
    struct describe_configs_request *in = arena_zalloc(arena, sizeof *in);
    address_write_wire(broker->host, broker->port, address);
    in->resources = arena_alloc(arena, sizeof *in->resources);
    in->n_resources = 1;
    *in->resources = (struct describe_configs_request_resource){
        RESOURCE_BROKER,
        wire_str_of(arena_printf(arena, "%d", (int)broker->node_id)), NULL, -1};
    call.address = address;
    call.api = API_DESCRIBE_CONFIGS;
    call.version = 1;
    return client_request_begin(&call, in);
}

static void read_brokers(const struct cli *cli, struct survey *s)
{
    const struct client_request call = {.cli = cli,
                                        .timeout_ms = client_lookup_ms(cli)};
    struct metadata_response m;
    if (client_brokers(call, false, &s->arena, &m) == NULL) {
        return;
    }
    struct client_pending **pending =
        arena_array(&s->arena, (size_t)m.n_brokers, sizeof *pending);
    for (int i = 0; i < m.n_brokers; i++) {
        pending[i] = begin_request(call, &m.brokers[i], &s->arena);
    }
    for (int i = 0; i < m.n_brokers; i++) {
        struct describe_configs_response r;
        if (client_request_end(pending[i], &s->arena, &r) && r.n_results == 1) {
            add_broker(s, m.brokers[i].node_id, r.results);
        }
    }
}

static const char *shown(const struct claim *claim)
{
    return claim->name[0] != '\0' ? claim->name : "no value";
}

/* Listeners with different names may serve different providers. */
static bool warn_of_difference(const struct cli *cli, const struct claim *all,
                               size_t n)
{
    for (const struct claim *a = all; a < all + n; a++) {
        for (const struct claim *b = a + 1; b < all + n; b++) {
            if (strcmp(a->listener, b->listener) == 0 &&
                strcmp(a->name, b->name) != 0) {
                cli_fail(cli, EXIT_DONE,
                         "Warning: The brokers disagree about " CLAIM
                         ": on the listener %s, broker %d has %s, and broker "
                         "%d has %s. A client's roles, and their deny ACLs, "
                         "depend on the broker that it connects to.",
                         a->listener, (int)a->broker, shown(a), (int)b->broker,
                         shown(b));
                return true;
            }
        }
    }
    return false;
}

static void warn(const struct cli *cli, const struct survey *s)
{
    const struct claim *all = (const void *)s->claims.data, *unset = NULL;
    size_t n = s->claims.size / sizeof *all;
    bool some_read = false;
    for (size_t i = 0; i < n; i++) {
        some_read |= all[i].name[0] != '\0';
        unset = all[i].name[0] == '\0' ? &all[i] : unset;
    }
    if (!some_read) {
        cli_fail(
            cli, EXIT_DONE,
            "Warning: The brokers read no groups from clients' tokens, "
            "because %s. No client gets a role, or its deny ACLs, through "
            "a group.%s",
            n == 0 ? "no listener accepts OAUTHBEARER" : CLAIM " is not set",
            s->console_has_groups ? " Only console logins have groups." : "");
    } else if (!warn_of_difference(cli, all, n) && unset != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: The listener %s reads no groups from clients' "
                 "tokens, because " CLAIM
                 " is not set for it. Its clients get no role, and none of a "
                 "role's deny ACLs, through a group.",
                 unset->listener);
    }
}

void role_warn_of_groups(const struct cli *cli)
{
    struct survey s = {0};
    read_brokers(cli, &s);
    if (s.is_known) {
        warn(cli, &s);
    }
    buffer_free(&s.claims);
    arena_free(&s.arena);
}
