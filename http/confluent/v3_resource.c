#include "http/confluent/v3_resource.h"

#include "broker/shard/shard.h"

bool v3_check_cluster(struct rest_call *call)
{
    char id[UUID_TEXT_SIZE];
    struct wire_str named = rest_path(call, "cluster");
    uuid_format(image_cluster_id(call->shard->image), id);
    if (named.n >= 0 && !wire_str_is(named, id)) {
        rest_fail(call, HTTP_NOT_FOUND,
                  "Cluster %.255s does not exist. This cluster's id is %s.",
                  named.p, id);
        return false;
    }
    return true;
}

struct v3_resource v3_cluster(struct rest_call *call, struct wire_str id)
{
    const char *text = proxy_escape(call, id);
    return (struct v3_resource){
        .url = arena_printf(&call->arena, "%s/v3/clusters/%s",
                            proxy_base_url(call), text),
        .crn = arena_printf(&call->arena, "crn:///kafka=%s", text),
        .cluster_id = text};
}

struct v3_resource v3_child(struct rest_call *call, struct v3_resource parent,
                            const char *noun, struct wire_str id)
{
    const char *text = proxy_escape(call, id);
    return (struct v3_resource){
        .url = arena_printf(&call->arena, "%s/%ss/%s", parent.url, noun, text),
        .crn = arena_printf(&call->arena, "%s/%s=%s", parent.crn, noun, text),
        .cluster_id = parent.cluster_id};
}

static void begin_metadata(struct json_out *o, const char *kind,
                           const char *url)
{
    json_out_object(o, NULL);
    json_out_text(o, "kind", kind);
    json_out_object(o, "metadata");
    json_out_text(o, "self", url);
}

void v3_begin(struct rest_call *call, const char *kind, struct v3_resource self)
{
    begin_metadata(&call->out, kind, self.url);
    json_out_text(&call->out, "resource_name", self.crn);
    json_out_end(&call->out);
    json_out_text(&call->out, "cluster_id", self.cluster_id);
}

void v3_begin_list(struct rest_call *call, const char *kind)
{
    struct http_text path = call->request.path;
    begin_metadata(&call->out, kind,
                   arena_printf(&call->arena, "%s%.*s", proxy_base_url(call),
                                (int)path.n, path.p));
    json_out_null(&call->out, "next");
    json_out_end(&call->out);
    json_out_array(&call->out, "data");
}

void v3_link(struct rest_call *call, const char *name, struct v3_resource from,
             const char *path)
{
    json_out_object(&call->out, name);
    json_out_text(&call->out, "related",
                  arena_printf(&call->arena, "%s/%s", from.url, path));
    json_out_end(&call->out);
}

struct v3_topic v3_topic_of(const struct metadata_response_topic *topic)
{
    return (struct v3_topic){
        .name = topic->name,
        .is_internal = topic->is_internal,
        .partitions = topic->n_partitions,
        .replication_factor =
            topic->n_partitions > 0 ? topic->partitions->n_replica_nodes : 0};
}

void v3_write_topic(struct rest_call *call, struct v3_resource cluster,
                    struct v3_topic topic)
{
    struct v3_resource self = v3_child(call, cluster, "topic", topic.name);
    struct json_out *o = &call->out;
    v3_begin(call, "KafkaTopic", self);
    json_out_str(o, "topic_name", topic.name);
    json_out_bool(o, "is_internal", topic.is_internal);
    json_out_int(o, "replication_factor", topic.replication_factor);
    json_out_int(o, "partitions_count", topic.partitions);
    v3_link(call, "partitions", self, "partitions");
    v3_link(call, "configs", self, "configs");
    v3_link(call, "partition_reassignments", self, "partitions/-/reassignment");
    json_out_ints(o, "authorized_operations", NULL, 0);
    json_out_end(o);
}
