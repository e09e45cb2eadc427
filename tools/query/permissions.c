#include "tools/query/permissions.h"

#include "schema/describe_transactions.h"
#include "schema/metadata.h"
#include "tools/client/request.h"

#define METADATA_VERSION                                 \
    8 /* reports authorized topic and cluster operations \
       */
#define UNTOLD INT32_MIN
/* The bits of all cluster operations that brokers report. */
#define ALL_ON_CLUSTER 8096

bool permissions_allow(int32_t operations, enum acl_operation operation)
{
    return operations == UNTOLD || (operations & (1 << operation)) != 0;
}

/* The authorized operations on a topic, or on the cluster if `name` is NULL. */
static int32_t authorized_operations(const struct cli *cli, const char *name)
{
    struct metadata_response out;
    struct metadata_request_topic topic = {.name = wire_str_of(name)};
    const struct metadata_request in = {
        .topics = &topic,
        .n_topics = name != NULL,
        .include_topic_authorized_operations = name != NULL,
        .include_cluster_authorized_operations = name == NULL};
    const struct client_request call = {
        .cli = cli, .api = API_METADATA, .version = METADATA_VERSION};
    if (!client_request(&call, &in, NULL, &out)) {
        return UNTOLD;
    }
    return name == NULL        ? out.cluster_authorized_operations
           : out.n_topics == 1 ? out.topics->topic_authorized_operations
                               : UNTOLD;
}

bool permissions_on_topic(const struct cli *cli, const char *topic,
                          enum acl_operation operation)
{
    return permissions_allow(authorized_operations(cli, topic), operation);
}

bool permissions_on_cluster(const struct cli *cli, enum acl_operation operation)
{
    return permissions_allow(authorized_operations(cli, NULL), operation);
}

bool permissions_hide_transactions(const struct cli *cli)
{
    struct wire_str any = WIRE_STR("flotilla-permission-check");
    const struct describe_transactions_request in = {&any, 1};
    struct describe_transactions_response out;
    const struct client_request call = {.cli = cli,
                                        .api = API_DESCRIBE_TRANSACTIONS,
                                        .timeout_ms = client_lookup_ms(cli)};
    return client_request(&call, &in, NULL, &out) &&
           out.n_transaction_states == 1 &&
           out.transaction_states->error_code ==
               KAFKA_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
}

bool permissions_to_delete_topic(const struct cli *cli, const char *topic)
{
    return permissions_on_topic(cli, topic, ACL_DELETE) ||
           (authorized_operations(cli, NULL) & ALL_ON_CLUSTER) ==
               ALL_ON_CLUSTER;
}

int permissions_lacking(const struct cli *cli, int status,
                        enum acl_operation operation, enum acl_resource kind,
                        const char *name)
{
    return cli_fail(
        cli, status,
        "The operation would be denied: this user lacks the permission. Grant "
        "it with: flotilla acl allow USER %s %s%s%s",
        acl_word(acl_operations, (int)operation),
        acl_word(acl_resources, (int)kind), name != NULL ? ":" : "",
        name != NULL ? name : "");
}

int permissions_to_alter(const struct cli *cli, int status)
{
    return permissions_on_cluster(cli, ACL_ALTER)
               ? EXIT_DONE
               : permissions_lacking(cli, status, ACL_ALTER, ACL_CLUSTER, NULL);
}
