/* PreviewChanges, Flotilla's own API. It needs no permission itself, because
 * its queries run as the client. */
#include "net/api/api.h"
#include "net/api/preview/preview_call.h"

static bool is_permitted(const struct request *rq,
                         enum preview_operation operation, struct wire_str name)
{
    const struct preview_operation_info *info =
        preview_operation_info(operation);
    return info->resource == 0 ||
           access_allows(rq, (enum access)info->permission, info->resource,
                         name) ||
           (operation == PREVIEW_DELETE_TOPIC && access_deletes_any_topic(rq));
}

static bool lacks_partition(const struct image_topic *topic,
                            const struct preview_changes_request_change *change)
{
    for (int i = 0; i < change->n_partitions; i++) {
        int32_t index = change->partitions[i].partition_index;
        if (index < -1 || index >= topic->n_partitions) {
            return true;
        }
    }
    return false;
}

static void find_obstacle(struct preview_call *call,
                          const struct preview_changes_request_change *change,
                          struct preview_changes_response_result *result)
{
    struct request *rq = call->walk.rq;
    enum preview_operation operation =
        preview_operation_find(change->operation);
    if (operation == PREVIEW_UNKNOWN) {
        return;
    }
    const struct preview_operation_info *info =
        preview_operation_info(operation);
    bool of_cluster = info->resource == ACL_CLUSTER;
    const struct image_topic *topic = NULL;
    const struct image_broker *const *brokers;
    const char *message = NULL;
    if (!is_permitted(rq, operation,
                      of_cluster ? WIRE_STR(ACL_CLUSTER_NAME) : change->name)) {
        result->error_code = of_cluster ? KAFKA_CLUSTER_AUTHORIZATION_FAILED
                             : info->resource == ACL_TOPIC
                                 ? KAFKA_TOPIC_AUTHORIZATION_FAILED
                                 : KAFKA_GROUP_AUTHORIZATION_FAILED;
        message = arena_printf(&rq->arena,
                               "The user lacks the permission %s on the %s.",
                               acl_word(acl_operations, (int)info->permission),
                               acl_word(acl_resources, (int)info->resource));
    } else if (info->needs_topic &&
               access_topic(rq, ACCESS_DESCRIBE, change->name, NULL, &topic) ==
                   KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        result->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        message = "The topic does not exist.";
    } else if (topic != NULL && lacks_partition(topic, change)) {
        result->error_code = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        message = "The topic has no such partition.";
    } else if (operation == PREVIEW_SET_REPLICATION_FACTOR &&
               (change->count < 1 ||
                change->count > image_brokers(rq->shard->image, &brokers))) {
        result->error_code = KAFKA_INVALID_REPLICATION_FACTOR;
        message =
            "The replication factor must be between 1 and the number of "
            "brokers.";
    }
    result->error_message = wire_str_of(message);
}

static void respond(struct preview_call *call,
                    struct preview_changes_response *response)
{
    request_respond(call->walk.rq, &preview_changes_response_message, response);
}

void api_preview_changes(struct request *rq)
{
    struct preview_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &preview_changes_request_message, &call->in)) {
        return;
    }
    if (!preview_is_bounded(&call->in)) {
        struct preview_changes_response out;
        preview_changes_response_init(&out);
        out.error_code = KAFKA_INVALID_REQUEST;
        out.error_message = WIRE_STR(
            "The request has too many changes, settings or partitions. Split "
            "it into smaller requests.");
        request_respond(rq, &preview_changes_response_message, &out);
        return;
    }
    call->check = call->in.check_obstacles ? find_obstacle : NULL;
    call->done = respond;
    preview_call_begin(rq, call);
}
