/* The envelope of v3's resources: kind, URL, resource name and links. Except
 * for v3_check_cluster, these functions may run inside rest_work. */
#ifndef HTTP_CONFLUENT_V3_RESOURCE_H
#define HTTP_CONFLUENT_V3_RESOURCE_H

#include "http/confluent/proxy.h"

struct v3_resource {
    const char *url;
    const char *crn; /* Confluent resource name */
    const char *cluster_id;
};

/* Fails the call and returns false if the URL path names another cluster. */
bool v3_check_cluster(struct rest_call *call);

struct v3_resource v3_cluster(struct rest_call *call, struct wire_str id);
/* Returns a child resource: PARENT/topics/ID if `noun` is "topic". */
struct v3_resource v3_child(struct rest_call *call, struct v3_resource parent,
                            const char *noun, struct wire_str id);
/* Opens the resource's object in call->out. */
void v3_begin(struct rest_call *call, const char *kind,
              struct v3_resource self);
/* Opens the list that the request's path names, and its array of items. */
void v3_begin_list(struct rest_call *call, const char *kind);
/* Writes a link member called `name`, whose URL is that of `from` followed by
 * "/" and `path`. */
void v3_link(struct rest_call *call, const char *name, struct v3_resource from,
             const char *path);

struct v3_topic {
    struct wire_str name;
    bool is_internal;
    int32_t partitions, replication_factor;
};
struct v3_topic v3_topic_of(const struct metadata_response_topic *topic);
void v3_write_topic(struct rest_call *call, struct v3_resource cluster,
                    struct v3_topic topic);

#endif
