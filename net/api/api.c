#include "net/api/api.h"

#include "broker/peers/peer_status.h"
#include "base/assert.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "metadata/controller/dedicated_controllers.h"
#include "net/limits.h"

void *api_alloc(struct request *rq, size_t count, size_t size)
{
    ASSERT(request_is_active(rq)); /* other shards use a step's arena */
    return arena_array(&rq->arena, count, size);
}

bool api_ends_outgrown(struct request *rq)
{
    if (!request_is_outgrown(rq)) {
        return false;
    }
    request_close_outgrown(rq);
    return true;
}

#define SUBSTITUTE '\x1a' /* ASCII's */

char *api_cstr(struct request *rq, struct wire_str s)
{
    ASSERT(request_is_active(rq));
    size_t n = s.n < 0 ? 0 : (size_t)s.n;
    char *out = arena_alloc(&rq->arena, n + 1);
    memcpy(out, n == 0 ? "" : s.p, n);
    for (char *at = out; (at = memchr(at, '\0', (size_t)(out + n - at)));) {
        *at = SUBSTITUTE;
    }
    out[n] = '\0';
    return out;
}

struct wire_str api_copy(struct request *rq, const char *s)
{
    ASSERT(request_is_active(rq));
    return wire_str_of(s == NULL ? NULL : arena_strdup(&rq->arena, s));
}

bool api_topic_name_valid(struct wire_str name)
{
    return name.n > 0 && topic_name_is_valid(name.p, (size_t)name.n);
}

enum kafka_error api_topic_resource(const struct request *rq, enum access op,
                                    struct wire_str name,
                                    const struct image_topic **topic)
{
    *topic = NULL;
    return api_topic_name_valid(name) ? access_topic(rq, op, name, NULL, topic)
                                      : KAFKA_INVALID_TOPIC_EXCEPTION;
}

/* Those that have a replica, the preferred leader first; while they change, as
 * Kafka has it, those that shall have one and then those that lose theirs. */
static int replica_nodes(const struct image *image,
                         const struct partition_id *id,
                         const struct image_partition *p,
                         node_id out[2 * GROUP_REPLICAS_MAX])
{
    const struct image_move *move = image_move(image, id);
    int n = 0;
    for (int i = 0; move != NULL && i < move->n_target; i++) {
        out[n++] = move->target[i].node;
    }
    int n_wanted = n;
    for (int i = 0; i < p->n_replicas; i++) {
        bool named = false;
        for (int k = 0; k < n_wanted; k++) {
            named = named || out[k] == p->replicas[i].node;
        }
        if (!named) {
            out[n++] = p->replicas[i].node;
        }
    }
    return n;
}

static bool has_replica(const struct image_partition *p, node_id node)
{
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].node == node) {
            return true;
        }
    }
    return false;
}

void api_partition_state(struct request *rq, const struct image_topic *topic,
                         int32_t index, struct api_partition_state *out)
{
    const struct image_partition *ip = &topic->partitions[index];
    struct partition_id id = {.topic = topic->id, .partition = index};
    node_id nodes[2 * GROUP_REPLICAS_MAX];
    int n = replica_nodes(rq->shard->image, &id, ip, nodes);
    memset(out, 0, sizeof *out);
    shard_leader_of(rq->shard, topic, index, &out->leader, &out->leader_epoch);
    if (is_dedicated_controller(image_broker(rq->shard->image, out->leader))) {
        out->leader = -1; /* it kept a replica, and is handing over */
    }
    out->error = out->leader < 0 ? KAFKA_LEADER_NOT_AVAILABLE : KAFKA_NONE;
    out->replicas = api_alloc(rq, (size_t)n, sizeof(int32_t));
    out->isr = api_alloc(rq, (size_t)n, sizeof(int32_t));
    out->offline = api_alloc(rq, (size_t)n, sizeof(int32_t));
    for (int i = 0; i < n; i++) {
        out->replicas[out->n_replicas++] = nodes[i];
        if (!shard_broker_is_up(rq->shard, nodes[i]) ||
            peer_status_is_offline(rq->shard->peer_status, &id, nodes[i])) {
            out->offline[out->n_offline++] = nodes[i];
        } else if (has_replica(ip, nodes[i]) &&
                   shard_replica_is_in_sync(rq->shard, &id, out->leader,
                                            nodes[i])) {
            out->isr[out->n_isr++] = nodes[i];
        }
    }
    out->leader = api_shown_id(rq, out->leader);
}

node_id api_shown_id(const struct request *rq, node_id node)
{
    return rq->client->view == VIEW_GATEWAY && node >= 0 ? GATEWAY_NODE_ID
                                                         : node;
}

bool api_hides_broker(const struct request *rq, node_id node)
{
    return rq->client->view == VIEW_GATEWAY &&
           node != broker_node(rq->shard->broker);
}

struct wire_str api_shown_rack(struct request *rq,
                               const struct image_broker *broker)
{
    return api_copy(rq, rq->client->view == VIEW_GATEWAY ? NULL : broker->rack);
}

struct api_address api_address_of(struct request *rq,
                                  const struct image_broker *broker)
{
    const char *host = NULL;
    int32_t n = 0;
    struct api_address out;
    /* Other brokers need not have the gateway listener. */
    const struct image_broker *entry =
        rq->client->view == VIEW_DIRECT
            ? NULL
            : image_broker(rq->shard->image,
                           rq->client->forwarded
                               ? rq->client->entry
                               : broker_node(rq->shard->broker));
    image_broker_address(entry != NULL ? entry : broker, rq->client->listener,
                         &host, &n, &out.port);
    if (rq->client->view == VIEW_TAGGED) {
        out.host = wire_str_of(arena_printf(&rq->arena, "%d@%.*s",
                                            (int)broker->node, (int)n, host));
        return out;
    }
    out.host =
        (struct wire_str){.p = arena_copy(&rq->arena, host, (size_t)n), .n = n};
    return out;
}

bool api_endpoint(const struct broker_shard *s, node_id node,
                  const struct image_broker **out)
{
    *out = image_broker(s->image, node);
    return *out != NULL && !is_dedicated_controller(*out);
}

node_id api_controller_id(const struct broker_shard *s)
{
    node_id controller = broker_controller(s->broker);
    if (!is_dedicated_controller(image_broker(s->image, controller))) {
        return controller;
    }
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(s->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (!is_dedicated_controller(brokers[i]) &&
            shard_broker_is_up(s, brokers[i]->node)) {
            return brokers[i]->node;
        }
    }
    return broker_node(s->broker);
}

bool api_leader_hint(const struct request *rq, const struct partition_id *id,
                     struct api_leader *out)
{
    const struct broker_shard *s = rq->shard;
    const struct image_topic *topic = NULL;
    (void)access_topic(rq, ACCESS_GRANTED, WIRE_NULL_STR, &id->topic, &topic);
    *out = (struct api_leader){.node = -1, .epoch = -1};
    if (topic == NULL || id->partition >= topic->n_partitions ||
        rq->client->routed || rq->client->forwarded) {
        return false;
    }
    shard_leader_of(s, topic, id->partition, &out->node, &out->epoch);
    return out->node >= 0 && api_endpoint(s, out->node, &out->broker);
}

uint32_t api_timeout_ms(int32_t given)
{
    return given < 0 ? 0 : (uint32_t)given;
}

static void step_start(struct shard_task *task)
{
    struct api_metadata_step *step = task->arg;
    step->call.cb = api_metadata_done;
    step->call.arg = step;
    step->call.arena = &step->arena;
    step->call.kept = false;
    step->then(step, broker_metadata(task->to->broker));
}

static void step_finish(struct shard_task *task)
{
    struct api_metadata_step *step = task->arg;
    arena_move(&step->rq->arena, &step->arena);
    step->back(step);
    /* the request, and with it the step's memory, is gone from here on */
}

void api_metadata_done(struct metadata_call *call)
{
    struct api_metadata_step *step = call->arg;
    ASSERT(call == &step->call && step->task.to->index == 0);
    step->n_results = call->n_results;
    if (call->kept) {
        step->results = call->results;
    } else if (call->n_results > 0) {
        size_t bytes = (size_t)call->n_results * sizeof *call->results;
        step->results = arena_copy(&step->arena, call->results, bytes);
    }
    shard_task_end(&step->task);
}

void api_metadata_begin(struct request *rq, struct api_metadata_step *step)
{
    struct wire_str user = rq->client->principal;
    user.n = user.n < ACL_TEXT_MAX ? user.n : ACL_TEXT_MAX;
    step->rq = rq;
    step->call.by = (struct metadata_by){.user = api_cstr(rq, user),
                                         .address = rq->client->host,
                                         .connection = rq->client,
                                         .gone = &rq->client_gone};
    arena_init(&step->arena, 0);
    step->task.start = step_start;
    step->task.finish = step_finish;
    step->task.arg = step;
    request_task_begin(rq, &step->task, broker_shard(rq->shard->broker, 0));
}

int16_t api_metadata_result(const struct api_metadata_step *step, int i,
                            struct wire_str *message)
{
    ASSERT(step->task.state == SHARD_TASK_IDLE);
    *message = WIRE_NULL_STR;
    if (i >= step->n_results) {
        if (step->call.sentence[0] != '\0') {
            *message = api_copy(step->rq, step->call.sentence);
        }
        return (int16_t)(step->call.error != KAFKA_NONE
                             ? step->call.error
                             : KAFKA_REQUEST_TIMED_OUT);
    }
    const struct metadata_topic_result *r = &step->results[i];
    if (r->message[0] != '\0') {
        *message = api_copy(step->rq, r->message);
    }
    return (int16_t)r->error;
}

int16_t api_item_result(const struct api_metadata_step *step,
                        const struct api_item *item, struct wire_str *message)
{
    if (item->sent >= 0) {
        return api_metadata_result(step, item->sent, message);
    }
    *message = wire_str_of(item->message);
    return (int16_t)item->error;
}
