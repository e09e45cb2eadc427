/* One handler per API, and the few things they share. A handler decodes the
 * request, works on the shards that own what it names, and answers once. */
#ifndef NET_API_API_H
#define NET_API_API_H

#include "broker/shard/shard.h"
#include "broker/shard/shard_disks.h"
#include "net/api/access.h"
#include "net/wire/request.h"
#include "schema/handlers.h"

/* The credential in what the metadata keeps of a token for one mechanism; NULL:
 * delegation.token.secret.key has been changed or removed since. */
const char *api_token_credential(const struct request *rq, const char *id,
                                 const char *kept);

/* A producer id that nobody has; `then` comes at once or later. */
void api_producer_id(struct request *rq,
                     void (*then)(struct request *rq, enum kafka_error error,
                                  int64_t id));

/* Kinds of resources that have a configuration. */
enum api_resource {
    API_RESOURCE_TOPIC = 2,
    API_RESOURCE_BROKER = 4,
    API_RESOURCE_BROKER_LOGGER = 8,
    API_RESOURCE_CLIENT_METRICS = 16,
    API_RESOURCE_GROUP = 32
};

/* Zeroed memory that lives as long as the request. */
void *api_alloc(struct request *rq, size_t count, size_t size);
/* Closes the connection if request_is_outgrown. Nothing of the request may be
 * in flight. */
bool api_ends_outgrown(struct request *rq);
/* A NUL-terminated copy of a text of the wire, and the other way round. A NUL
 * within it becomes another control character: cut there, it would be the name
 * of something else than what the client's rights were asked for. */
char *api_cstr(struct request *rq, struct wire_str s);
struct wire_str api_copy(struct request *rq, const char *s);
static inline struct wire_str api_text(struct wire_str s)
{
    return (struct wire_str){.p = s.p, .n = s.n};
}
static inline struct wire_str api_wire(struct wire_str s)
{
    return (struct wire_str){.p = s.p, .n = s.n};
}

/* Kafka's rule for topic names. */
bool api_topic_name_valid(struct wire_str name);
/* A topic that has a configuration: as access_topic, or
 * INVALID_TOPIC_EXCEPTION. */
enum kafka_error api_topic_resource(const struct request *rq, enum access op,
                                    struct wire_str name,
                                    const struct image_topic **topic);
/* A partition as Metadata and DescribeTopicPartitions tell of it; the lists
 * live as long as the request. */
struct api_partition_state {
    enum kafka_error error; /* LEADER_NOT_AVAILABLE, or NONE */
    node_id leader;         /* -1: none */
    int32_t leader_epoch;
    int32_t *replicas, *isr, *offline;
    int n_replicas, n_isr, n_offline;
};
void api_partition_state(struct request *rq, const struct image_topic *topic,
                         int32_t index, struct api_partition_state *out);
/* A gateway's clients see only the broker that they are connected to, under
 * another id and without a rack. */
node_id api_shown_id(const struct request *rq, node_id node);
bool api_hides_broker(const struct request *rq, node_id node);
struct wire_str api_shown_rack(struct request *rq,
                               const struct image_broker *broker);
/* Where the client of this request reaches a broker: its address for the
 * listener that the client came by. The text lives as long as the request. */
struct api_address {
    struct wire_str host;
    int32_t port;
};
struct api_address api_address_of(struct request *rq,
                                  const struct image_broker *broker);
/* The broker by its number; false when unknown. */
bool api_endpoint(const struct broker_shard *s, node_id node,
                  const struct image_broker **out);
/* Where clients send admin requests: the metadata leader or, if that is a
 * dedicated controller, a broker that forwards them. -1: there is no leader. */
node_id api_controller_id(const struct broker_shard *s);

/* Who leads a partition instead, for answers that say so (KIP-951). */
struct api_leader {
    node_id node;
    int32_t epoch;
    const struct image_broker *broker; /* of the shard's image */
};
/* False when no leader is known, or not how clients reach it. */
bool api_leader_hint(const struct request *rq, const struct partition_id *id,
                     struct api_leader *out);
/* A timeout as a client gave it; below zero is none at all. */
uint32_t api_timeout_ms(int32_t given);

/* Calls `then` on shard 0's thread, later `back` at home: for everything that
 * goes through the metadata. */
struct api_metadata_step {
    struct shard_task task;
    struct request *rq;
    void (*then)(struct api_metadata_step *step, struct metadata *m);
    void (*back)(struct api_metadata_step *step);
    struct metadata_call call;
    struct arena arena; /* what shard 0 adds to the request's */
    /* copied at the end of the call, so that they outlive it */
    struct metadata_topic_result *results;
    int n_results;
};
void api_metadata_begin(struct request *rq, struct api_metadata_step *step);
/* Back at home: what came of item i, as clients are told; *message: null when
 * there is nothing to say. */
int16_t api_metadata_result(const struct api_metadata_step *step, int i,
                            struct wire_str *message);
/* One item of a request for changes: decided here, or sent to the controller.
 */
struct api_item {
    enum kafka_error error; /* decided here */
    const char *message;    /* NULL: nothing to say */
    int sent;               /* place among those sent; -1: none */
};
/* Back at home: what came of it. */
int16_t api_item_result(const struct api_metadata_step *step,
                        const struct api_item *item, struct wire_str *message);
/* To be given as call->cb: copies the results and goes home. */
void api_metadata_done(struct metadata_call *call);

#endif
