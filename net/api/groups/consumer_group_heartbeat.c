/* ConsumerGroupHeartbeat (KIP-848). */
#include "coordinator/consumer/assign.h"
#include "coordinator/consumer/topic_pattern.h"
#include "metadata/image/features.h"
#include "net/route/group_api.h"
#include "net/front.h"
#include "schema/consumer_group_heartbeat.h"

struct heartbeat_call {
    struct group_step step;
    struct consumer_group_heartbeat_request in;
    struct consumer_group_heartbeat_response out;
    struct coordinator_consumer_heartbeat beat;
};

/* The most bytes of a regular expression that an error message quotes. */
#define QUOTED_MAX 200

static const char *regex_message(struct request *rq, struct wire_str regex)
{
    char why[128] = "matching it against all topic names takes too long";
    struct topic_pattern *p = topic_pattern_new(regex);
    if (p == NULL) {
        topic_pattern_explain(regex, why, sizeof why);
    }
    topic_pattern_free(p);
    if (regex.n > QUOTED_MAX) {
        return arena_printf(
            &rq->arena,
            "SubscribedTopicRegex is not a valid regular expression: %s.", why);
    }
    return arena_printf(
        &rq->arena,
        "SubscribedTopicRegex `%.*s` is not a valid regular expression: %s.",
        (int)regex.n, regex.p, why);
}

/* The message that a client shows its user when the error stops the
 * consumer. */
static const char *error_message(struct request *rq,
                                 const struct heartbeat_call *call)
{
    switch ((int)call->beat.error) {
        case KAFKA_INVALID_REGULAR_EXPRESSION:
            return regex_message(rq, call->in.subscribed_topic_regex);
        case KAFKA_UNSUPPORTED_ASSIGNOR:
            return "The assignor is not supported. Set group.remote.assignor "
                   "to uniform or range.";
        case KAFKA_GROUP_MAX_SIZE_REACHED:
            return "The consumer group is full (group.consumer.max.size).";
        case KAFKA_UNRELEASED_INSTANCE_ID:
            return "Another member with this group.instance.id is still in the "
                   "consumer group.";
        case KAFKA_FENCED_INSTANCE_ID:
            return "Another member has taken over this group.instance.id.";
        case KAFKA_GROUP_ID_NOT_FOUND:
            return "The consumer group does not exist, or it is a classic "
                   "group that cannot be upgraded because of its custom "
                   "assignor or group.consumer.migration.policy.";
        case KAFKA_INVALID_REQUEST:
            return "An id is blank, the member epoch is invalid, or a joining "
                   "member did not send a subscription, a rebalance timeout "
                   "and an empty list of partitions.";
        case KAFKA_UNSUPPORTED_VERSION:
            return "The consumer group protocol is not enabled in this "
                   "cluster. Finalize the upgrade, or set "
                   "group.protocol=classic.";
        default:
            return NULL;
    }
}

static void respond(struct group_step *step)
{
    struct heartbeat_call *call = (struct heartbeat_call *)step;
    call->out.error_message = wire_str_of(error_message(step->rq, call));
    call->out.error_code = (int16_t)call->beat.error;
    request_respond(step->rq, &consumer_group_heartbeat_response_message,
                    &call->out);
}

/* Fills in the assignment, grouped by topic. */
static void fill_assignment(struct heartbeat_call *call)
{
    typedef struct consumer_group_heartbeat_response_topic_partitions topic;
    const struct coordinator_consumer_heartbeat *beat = &call->beat;
    size_t n = (size_t)beat->n_assigned;
    struct consumer_group_heartbeat_response_assignment *out =
        group_api_alloc(&call->step, 1, sizeof *out);
    topic *topics = group_api_alloc(&call->step, n, sizeof *topics);
    int32_t *numbers = group_api_alloc(&call->step, n, sizeof *numbers);
    out->topic_partitions = topics;
    for (size_t i = 0; i < n; i++) {
        const struct share *s = &beat->assigned[i];
        numbers[i] = s->partition;
        if (i > 0 && uuid_equal(&s[-1].topic, &s->topic)) {
            topics[out->n_topic_partitions - 1].n_partitions++;
        } else {
            topics[out->n_topic_partitions++] =
                (topic){.topic_id = s->topic,
                        .partitions = &numbers[i],
                        .n_partitions = 1};
        }
    }
    call->out.assignment = out;
}

static void heartbeat_done(struct coordinator_consumer_heartbeat *beat)
{
    struct heartbeat_call *call = beat->arg;
    if (beat->error == KAFKA_NONE) {
        call->out.member_id = group_api_keep(&call->step, beat->out_member_id);
        call->out.member_epoch = beat->out_epoch;
        call->out.heartbeat_interval_ms = beat->heartbeat_ms;
        if (beat->assigns) {
            fill_assignment(call);
        }
    }
    shard_task_end(&call->step.task);
}

static void start(struct group_step *step, struct coordinator *c)
{
    struct heartbeat_call *call = (struct heartbeat_call *)step;
    coordinator_consumer_heartbeat(c, &call->beat);
}

static void take_owned(struct request *rq, struct heartbeat_call *call)
{
    const struct consumer_group_heartbeat_request *in = &call->in;
    size_t n = 0;
    for (int t = 0; t < in->n_topic_partitions; t++) {
        n += (size_t)in->topic_partitions[t].n_partitions;
    }
    struct share *owned = api_alloc(rq, n, sizeof *owned);
    call->beat.owned = owned;
    call->beat.n_owned = in->n_topic_partitions < 0 ? -1 : (int)n;
    for (int t = 0; t < in->n_topic_partitions; t++) {
        for (int p = 0; p < in->topic_partitions[t].n_partitions; p++) {
            *owned++ = (struct share){
                .topic = in->topic_partitions[t].topic_id,
                .partition = in->topic_partitions[t].partitions[p]};
        }
    }
}

/* Checks the group first, as Kafka does, and then Describe on each subscribed
 * topic. */
static enum kafka_error check_access(
    const struct request *rq, const struct consumer_group_heartbeat_request *in)
{
    enum kafka_error e = features_have_groups(rq->shard->image)
                             ? access_group(rq, ACCESS_READ, in->group_id)
                             : KAFKA_UNSUPPORTED_VERSION;
    for (int i = 0; i < in->n_subscribed_topic_names && e == KAFKA_NONE; i++) {
        e = access_topic_name(rq, ACCESS_DESCRIBE,
                              in->subscribed_topic_names[i]);
    }
    return e;
}

void api_consumer_group_heartbeat(struct request *rq)
{
    struct heartbeat_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &consumer_group_heartbeat_request_message,
                        &call->in)) {
        return;
    }
    const struct consumer_group_heartbeat_request *in = &call->in;
    if (in->member_epoch < 0) {
        group_api_note_leave(rq);
    } else {
        group_api_note_member(rq);
    }
    consumer_group_heartbeat_response_init(&call->out);
    call->beat = (struct coordinator_consumer_heartbeat){
        .api_version = rq->api_version,
        .group_id = in->group_id,
        .member_id = in->member_id,
        .instance_id = in->instance_id,
        .rack_id = in->rack_id,
        .client_id = rq->client_id,
        .client_host =
            wire_str_of(arena_printf(&rq->arena, "/%s", rq->client->host)),
        .regex = in->subscribed_topic_regex,
        .user = wire_str_of(api_cstr(rq, rq->client->principal)),
        .roles = name_list_copy(&rq->arena, access_roles(rq)),
        .assignor = in->server_assignor,
        .member_epoch = in->member_epoch,
        .rebalance_timeout_ms = in->rebalance_timeout_ms,
        .n_topics = in->n_subscribed_topic_names,
        .topics = in->subscribed_topic_names,
        .cb = heartbeat_done,
        .arg = call,
    };
    if (front_authorizer(rq->shard->broker) != NULL) {
        call->beat.sees = access_sees_topic;
        call->beat.sees_arg = front_authorizer(rq->shard->broker);
    }
    take_owned(rq, call);
    call->step.start = start;
    call->step.back = respond;
    call->step.rq = rq;
    call->beat.error = check_access(rq, in);
    if (call->beat.error != KAFKA_NONE) {
        respond(&call->step);
        return;
    }
    group_api_run(rq, &call->step, ACCESS_GRANTED, in->group_id,
                  &call->beat.index, &call->beat.error);
}
