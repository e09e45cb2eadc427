/* The native REST API. openapi.yaml describes each route, and a test compares
 * the two. The handlers follow the rules of http/call/call.h. */
#ifndef HTTP_V1_V1_H
#define HTTP_V1_V1_H

#include "http/call/kafka.h"

extern const struct rest_api v1_api;

/* records.c */
void v1_produce(struct rest_call *call);
void v1_consume(struct rest_call *call);

/* latest.c */
void v1_latest(struct rest_call *call);

/* topics.c */
void v1_topic_list(struct rest_call *call);
void v1_topic_create(struct rest_call *call);
void v1_topic_describe(struct rest_call *call);
void v1_topic_grow(struct rest_call *call);
void v1_topic_delete(struct rest_call *call);
void v1_config_describe(struct rest_call *call);
void v1_config_alter(struct rest_call *call);

/* topic_clients.c */
void v1_topic_clients(struct rest_call *call);

/* groups.c */
void v1_group_list(struct rest_call *call);
void v1_group_describe(struct rest_call *call);
void v1_group_delete(struct rest_call *call);

/* offsets.c */
void v1_offset_list(struct rest_call *call);
void v1_offset_commit(struct rest_call *call);
void v1_offset_delete(struct rest_call *call);

/* share_offsets.c */
struct share_group_describe_response_group;
void v1_share_offset_list(
    struct rest_call *call,
    const struct share_group_describe_response_group *group);

/* session.c */
void v1_session_describe(struct rest_call *call);
void v1_session_create(struct rest_call *call);
void v1_session_delete(struct rest_call *call);
/* session_oidc.c */
void v1_oidc_begin(struct rest_call *call);
void v1_oidc_callback(struct rest_call *call);

/* ---- shared by the handlers ---------------------------------------------- */
/* Writes the response with `write`, off the event loop if it has many rows. */
void v1_respond_rows(struct rest_call *call, size_t n_rows, rest_step write);
/* Writes the offset, or null if the offset is negative. */
void v1_write_offset(struct json_out *o, const char *name, int64_t offset);

struct list_offsets_request_topic;
struct list_offsets_response;
/* Sends ListOffsets. Partitions without a leader are retried only for
 * LIMIT_REST_PARTIAL_MS. */
void v1_list_offsets(struct rest_call *call,
                     struct list_offsets_request_topic *topics,
                     int32_t n_topics, rest_kafka_done done);
/* Sorts the response for v1_offset_of. */
void v1_sort_offsets(const struct list_offsets_response *r);
/* The partition's offset in a sorted response, or -1 if it is unknown. */
int64_t v1_offset_of(const struct list_offsets_response *r,
                     struct wire_str topic, int32_t partition);

#endif
