/* The routes of Confluent REST Proxy v2 and v3 (docs/rest-proxy.md), and the
 * helpers that they share. Routes follow the rules of http/call/call.h. */
#ifndef HTTP_CONFLUENT_PROXY_H
#define HTTP_CONFLUENT_PROXY_H

#include "http/call/kafka.h"
#include "schema/describe_configs.h"
#include "schema/metadata.h"

extern const struct rest_api confluent_v2_api, confluent_v3_api;

/* Confluent's error codes. The first three digits are the HTTP status. */
enum proxy_error {
    PROXY_REJECTED = 40002,
    PROXY_UNAUTHENTICATED = 40101,
    PROXY_UNAUTHORIZED = 40301,
    PROXY_NO_TOPIC = 40401,
    PROXY_NO_PARTITION = 40402,
    PROXY_NO_INSTANCE = 40403,
    PROXY_V3_NO_TOPIC = 40403,
    PROXY_WRONG_FORMAT = 40601,
    PROXY_NAME_TAKEN = 40902,
    PROXY_ILLEGAL_STATE = 40903,
    PROXY_INVALID_CONFIG = 42204,
    PROXY_KAFKA_ERROR = 50002,
    PROXY_RETRIABLE = 50003, /* sent with status 503 */
};
/* Ends the call. Unlike rest_fail, it must not be used inside rest_work. */
void proxy_fail(struct rest_call *call, enum proxy_error code,
                const char *format, ...) __attribute__((format(printf, 3, 4)));
void proxy_respond_no_content(struct rest_call *call);
/* The code for a record, or a request, that Kafka has rejected. */
enum proxy_error proxy_code_of(int16_t kafka_error);
/* Implementations of rest_api.write_error. */
void proxy_write_v2_error(struct rest_call *call, struct rest_error *error);
void proxy_write_v3_error(struct rest_call *call, struct rest_error *error);

/* Returns the base URL by which the client reached the API: everything before a
 * route's path (base_url.c). */
const char *proxy_base_url(struct rest_call *call);
/* Percent-encodes `text` for use as one URL path segment. */
const char *proxy_escape(struct rest_call *call, struct wire_str text);
/* Returns a path parameter as a non-negative number, or -1 if it is absent or
 * invalid. */
int32_t proxy_path_number(struct rest_call *call, const char *name);
/* rest_field for an array in the body that has at most `limit` items. */
bool proxy_field_list(struct rest_call *call, const char *name,
                      enum rest_need need, int32_t limit, struct json_in *out);

/* ---- metadata (lookup.c) ------------------------------------------------- */
#define PROXY_METADATA_VERSION 12
#define PROXY_RESOURCE_TOPIC 2

struct proxy_lookup {
    /* The cluster's metadata; NULL if the URL path names a topic. */
    const struct metadata_response *cluster;
    /* The topic and partition that the path names, or NULL. */
    const struct metadata_response_topic *topic;
    const struct metadata_response_partition *partition;
    const struct describe_configs_response_result *configs;
    /* private */
    unsigned wanted;
    rest_step next;
};
enum proxy_wanted {
    PROXY_ALL_TOPICS = 1, /* list all topics, unless the path names a topic */
    PROXY_CONFIGS = 2,    /* also fetch the topic's configuration */
    /* Run the `next` step inside rest_work, and then respond with status 200.
     * That step must only write call->out. */
    PROXY_THEN_RESPOND = 4,
};
/* Sets call->state to a struct proxy_lookup and runs `next`. Ends the call if
 * the path's {topic} or {partition} does not exist. */
void proxy_look_up(struct rest_call *call, unsigned wanted, rest_step next);
bool proxy_is_in_sync(const struct metadata_response_partition *p,
                      int32_t node);

#endif
