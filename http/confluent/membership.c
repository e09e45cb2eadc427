/* An update runs a list of stages. Each ends with next_stage, or fails the
 * call. */
#include "http/confluent/membership.h"

#include "broker/shard/shard.h"
#include "http/call/controller.h"
#include "http/confluent/group_offsets.h"
#include "http/confluent/proxy.h"
#include "http/limits.h"
#include "net/api/rest/instance_copies.h"
#include "schema/consumer_group_heartbeat.h"

#define HEARTBEAT_VERSION 1
#define LEAVE_EPOCH (-1)
#define RETRY_MS 50

struct membership {
    const rest_step *stage; /* the next stage to run */
    rest_step done;
    bool best_effort;
    uint64_t deadline_ms;
    /* The assignment in the last heartbeat response, or NULL. */
    const struct consumer_group_heartbeat_response_assignment *assignment;
    /* Partitions were released, and the coordinator does not know yet. */
    bool released;
    /* There are new REST_LATEST or REST_EARLIEST positions to resolve, besides
     * those that earlier polls left. */
    bool has_new_ends;
};

static void next_stage(struct rest_call *call)
{
    struct membership *m = ((struct consumer *)call->state)->membership;
    rest_step stage = *m->stage != NULL ? *m->stage++ : m->done;
    stage(call);
}

/* If `code` is an error, ends the update and returns true. */
static bool failed(struct rest_call *call, int16_t code, struct wire_str detail,
                   const char *action)
{
    const struct consumer *c = call->state;
    if (code != KAFKA_NONE && c->membership->best_effort) {
        c->membership->done(call);
        return true;
    }
    return rest_failed(call, code, detail, "%s group %s", action, c->group.p);
}

/* ---- heartbeats ---------------------------------------------------------- */
static void list_owned(struct consumer *c,
                       struct consumer_group_heartbeat_request *request)
{
    request->n_topic_partitions = c->instance.n_topics;
    request->topic_partitions =
        arena_array(&c->arena, (size_t)c->instance.n_topics,
                    sizeof *request->topic_partitions);
    for (int t = 0; t < c->instance.n_topics; t++) {
        const struct instance_topic *topic = &c->instance.topics[t];
        int32_t *indexes = arena_array(&c->arena, (size_t)topic->n_partitions,
                                       sizeof *indexes);
        for (int i = 0; i < topic->n_partitions; i++) {
            indexes[i] = topic->partitions[i].index;
        }
        request->topic_partitions[t] =
            (struct consumer_group_heartbeat_request_topic_partition){
                topic->id, indexes, topic->n_partitions};
    }
}

/* Always sends a full heartbeat, so that every response has the assignment. */
static void send_heartbeat(struct rest_call *call, int32_t epoch,
                           rest_kafka_done done)
{
    struct consumer *c = call->state;
    struct consumer_group_heartbeat_request request;
    consumer_group_heartbeat_request_init(&request);
    request.group_id = c->group;
    request.member_id = c->instance.member_id;
    request.member_epoch = epoch;
    request.rebalance_timeout_ms = LIMIT_INSTANCE_IDLE_MS;
    request.subscribed_topic_names = c->instance.subscribed;
    request.n_subscribed_topic_names = c->instance.n_subscribed;
    request.subscribed_topic_regex = c->instance.pattern;
    request.n_topic_partitions = 0;
    if (epoch > 0) {
        list_owned(c, &request);
    }
    consumer_request(call, (struct rest_kafka_options){
                               .api_key = API_CONSUMER_GROUP_HEARTBEAT,
                               .version = HEARTBEAT_VERSION,
                               .request = &request,
                               .done = done});
}

static void heartbeat(struct rest_call *call);

/* Joins the group again. Other members may have consumed the instance's
 * partitions in the meantime, so their commits may move its positions
 * forward. */
static void rejoin(struct rest_call *call)
{
    struct consumer *c = call->state;
    c->instance.member_epoch = 0;
    for (int i = 0; i < c->instance.n_partitions; i++) {
        c->instance.partitions[i].skip_limit = INT64_MAX;
    }
    heartbeat(call);
}

static void on_heartbeat(struct rest_call *call, const void *response)
{
    const struct consumer_group_heartbeat_response *r = response;
    struct consumer *c = call->state;
    bool removed = r->error_code == KAFKA_UNKNOWN_MEMBER_ID ||
                   r->error_code == KAFKA_FENCED_MEMBER_EPOCH ||
                   r->error_code == KAFKA_GROUP_ID_NOT_FOUND;
    if (removed && c->instance.member_epoch > 0) {
        rejoin(call);
    } else if (error_is_retriable(r->error_code) &&
               env_now_ms(call->shard->env) < c->membership->deadline_ms) {
        rest_after(call, RETRY_MS, heartbeat);
    } else if (removed && !c->membership->best_effort) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Cannot join group %s: it does not accept members with "
                   "group.protocol=consumer. Use another group.",
                   c->group.p);
    } else if (!failed(call, r->error_code, r->error_message, "join")) {
        c->instance.member_epoch = r->member_epoch;
        c->membership->assignment = r->assignment;
        next_stage(call);
    }
}

static void heartbeat(struct rest_call *call)
{
    const struct consumer *c = call->state;
    if (instance_is_subscribed(&c->instance)) {
        send_heartbeat(call, c->instance.member_epoch, on_heartbeat);
    } else {
        next_stage(call);
    }
}

static void report_released(struct rest_call *call)
{
    const struct consumer *c = call->state;
    (c->membership->released ? heartbeat : next_stage)(call);
}

/* ---- the assignment ------------------------------------------------------ */
/* The topic's name, or null if this broker does not know the topic yet. */
static struct wire_str name_of(struct rest_call *call, const struct uuid *id)
{
    struct consumer *c = call->state;
    const struct image_topic *topic = image_topic_by_id(call->shard->image, id);
    for (int i = 0; topic == NULL && i < c->instance.n_topics; i++) {
        if (uuid_equal(&c->instance.topics[i].id, id)) {
            return c->instance.topics[i].name;
        }
    }
    return wire_str_of(topic != NULL ? arena_strdup(&c->arena, topic->name)
                                     : NULL);
}

static void take_assignment(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct consumer_group_heartbeat_response_assignment *a =
        c->membership->assignment;
    int32_t total = 0, n = 0;
    if (a == NULL) {
        next_stage(call);
        return;
    }
    for (int t = 0; t < a->n_topic_partitions; t++) {
        total += a->topic_partitions[t].n_partitions;
    }
    if (total > LIMIT_REST_PARTITIONS) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Group %s assigned %d partitions to this instance, and the "
                   "limit is %d. Add instances, or subscribe to fewer topics.",
                   c->group.p, total, LIMIT_REST_PARTITIONS);
        return;
    }
    struct named_partition *list =
        arena_array(&c->arena, (size_t)total, sizeof *list);
    for (int t = 0; t < a->n_topic_partitions; t++) {
        const struct consumer_group_heartbeat_response_topic_partitions *topic =
            &a->topic_partitions[t];
        struct wire_str name = name_of(call, &topic->topic_id);
        for (int i = 0; name.n > 0 && i < topic->n_partitions; i++) {
            list[n++] =
                (struct named_partition){.topic = name,
                                         .topic_id = topic->topic_id,
                                         .partition = topic->partitions[i]};
        }
    }
    c->membership->released = instance_assign(&c->instance, &c->arena, list, n);
    c->membership->assignment = NULL;
    next_stage(call);
}

/* Marks deleted topics, so that their offsets are not committed to a new topic
 * with the same name. A manual assignment switches to the new topic. A
 * subscribed instance waits for the group to assign the new topic. */
static void mark_deleted(struct rest_call *call)
{
    struct instance *instance = &((struct consumer *)call->state)->instance;
    const struct image *image = call->shard->image;
    for (int i = 0; i < instance->n_topics; i++) {
        struct instance_topic *t = &instance->topics[i];
        const struct image_topic *named =
            image_topic(image, t->name.p, (size_t)t->name.n);
        t->deleted = image_topic_by_id(image, &t->id) == NULL;
        if (t->deleted && named != NULL && !instance_is_subscribed(instance)) {
            instance_restart_topic(t, &named->id);
        }
    }
    next_stage(call);
}

static void check_topics(struct rest_call *call)
{
    const struct consumer *c = call->state;
    for (int i = 0; i < c->instance.n_topics; i++) {
        if (image_topic_by_id(call->shard->image, &c->instance.topics[i].id) ==
            NULL) {
            /* Refresh the metadata, to tell a deleted topic from stale
             * metadata. */
            rest_metadata_sync(call, mark_deleted);
            return;
        }
    }
    next_stage(call);
}

/* Clears skip_limit: this member owns its remaining partitions again, so
 * commits by other members no longer move its positions. */
static void stop_skipping(struct rest_call *call)
{
    struct consumer *c = call->state;
    for (int i = 0; i < c->instance.n_partitions; i++) {
        c->instance.partitions[i].skip_limit = 0;
    }
    next_stage(call);
}

/* ---- offsets ------------------------------------------------------------- */
/* A stage that sends a request for the wanted partitions, if there are any. */
static void request_for(struct rest_call *call,
                        bool (*wanted)(const struct instance_partition *p),
                        void (*send)(struct rest_call *,
                                     struct partition_selection,
                                     rest_kafka_done),
                        rest_kafka_done done)
{
    struct partition_selection selected = consumer_select(call->state, wanted);
    if (selected.n > 0) {
        send(call, selected, done);
    } else {
        next_stage(call);
    }
}

static void on_committed_read(struct rest_call *call, const void *response)
{
    const struct offset_fetch_response *r = response;
    struct consumer *c = call->state;
    if (failed(call, offset_fetch_error(r), WIRE_NULL_STR,
               "read the offsets of")) {
        return;
    }
    for (int t = 0; t < r->n_topics; t++) {
        for (int i = 0; i < r->topics[t].n_partitions; i++) {
            const struct offset_fetch_response_partition *result =
                &r->topics[t].partitions[i];
            struct instance_partition *p = instance_find(
                &c->instance, r->topics[t].name, result->partition_index);
            if (p != NULL) {
                c->membership->has_new_ends |= p->offset == NO_POSITION;
                instance_see_committed(&c->instance, p,
                                       result->committed_offset);
            }
        }
    }
    next_stage(call);
}

static bool may_skip(const struct instance_partition *p)
{
    return p->skip_limit > 0;
}

static void skip_processed(struct rest_call *call)
{
    request_for(call, may_skip, consumer_fetch_offsets, on_committed_read);
}

static bool needs_committed(const struct instance_partition *p)
{
    return p->offset == NO_POSITION || may_skip(p);
}

static void start_at_committed(struct rest_call *call)
{
    request_for(call, needs_committed, consumer_fetch_offsets,
                on_committed_read);
}

static bool any(const struct instance_partition *p)
{
    return p != NULL;
}

/* Reads the committed offsets of all assigned partitions, so that a commit from
 * before a seek does not look new afterwards. */
static void read_all_committed(struct rest_call *call)
{
    request_for(call, any, consumer_fetch_offsets, on_committed_read);
}

/* As in Kafka's clients, a failed auto-commit is not retried; the next
 * auto-commit covers its offsets. */
static void on_auto_committed(struct rest_call *call, const void *response)
{
    struct consumer *c = call->state;
    bool succeeded = offset_commit_error(response) == KAFKA_NONE;
    for (int i = 0; succeeded && i < c->instance.n_partitions; i++) {
        struct instance_partition *p = &c->instance.partitions[i];
        p->committed = p->offset >= 0 ? p->offset : p->committed;
    }
    next_stage(call);
}

static bool has_moved(const struct instance_partition *p)
{
    return p->offset >= 0 && p->offset != p->committed;
}

static void auto_commit(struct rest_call *call)
{
    const struct consumer *c = call->state;
    if (c->instance.auto_commit) {
        request_for(call, has_moved, consumer_commit_offsets,
                    on_auto_committed);
    } else {
        next_stage(call);
    }
}

static void on_ends_listed(struct rest_call *call, const void *response)
{
    const struct list_offsets_response *r = response;
    struct consumer *c = call->state;
    for (int t = 0; t < r->n_topics; t++) {
        for (int i = 0; i < r->topics[t].n_partitions; i++) {
            const struct list_offsets_response_partition *result =
                &r->topics[t].partitions[i];
            struct instance_partition *p = instance_find(
                &c->instance, r->topics[t].name, result->partition_index);
            if (p != NULL && result->error_code == KAFKA_NONE) {
                p->offset = result->offset;
            }
        }
    }
    next_stage(call);
}

static bool is_at_an_end(const struct instance_partition *p)
{
    return p->offset == REST_LATEST || p->offset == REST_EARLIEST;
}

static void resolve_ends(struct rest_call *call)
{
    struct consumer *c = call->state;
    struct partition_selection selected = consumer_select(c, is_at_an_end);
    if (selected.n > 0) {
        consumer_list_offsets(call, selected, c->membership->has_new_ends,
                              on_ends_listed);
    } else {
        next_stage(call);
    }
}

static void resolve_new_ends(struct rest_call *call)
{
    ((struct consumer *)call->state)->membership->has_new_ends = true;
    resolve_ends(call);
}

/* ---- updates ------------------------------------------------------------- */
static void end_unless_uncommitted(struct rest_call *call)
{
    struct consumer *c = call->state;
    bool commits =
        c->instance.auto_commit && consumer_select(c, has_moved).n > 0;
    (commits ? next_stage : c->membership->done)(call);
}

static void run_stages(struct rest_call *call, const rest_step *stages,
                       bool best_effort, rest_step done)
{
    struct consumer *c = call->state;
    c->membership = arena_alloc(&c->arena, sizeof *c->membership);
    *c->membership = (struct membership){
        .stage = stages,
        .done = done,
        .best_effort = best_effort,
        .deadline_ms = env_now_ms(call->shard->env) + LIMIT_REST_TIMEOUT_MS};
    next_stage(call);
}

#define REBALANCE                                                          \
    heartbeat, check_topics, skip_processed, auto_commit, take_assignment, \
        report_released, take_assignment

void consumer_update(struct rest_call *call, enum consumer_update purpose,
                     rest_step done)
{
    static const rest_step stages[][11] = {
        [UPDATE_FOR_POLL] = {REBALANCE, start_at_committed, stop_skipping,
                             resolve_ends, NULL},
        [UPDATE_FOR_SEEK] = {REBALANCE, read_all_committed, stop_skipping,
                             NULL},
        [UPDATE_AFTER_SEEK] = {resolve_new_ends, NULL},
        [UPDATE_FOR_COMMIT] = {heartbeat, check_topics, skip_processed, NULL},
        [UPDATE_FOR_RELEASE] = {end_unless_uncommitted, heartbeat, check_topics,
                                skip_processed, auto_commit, NULL}};
    run_stages(call, stages[purpose], purpose == UPDATE_FOR_RELEASE, done);
}

static void on_left(struct rest_call *call, const void *response)
{
    (void)response;
    next_stage(call);
}

static void leave(struct rest_call *call)
{
    send_heartbeat(call, LEAVE_EPOCH, on_left);
}

void consumer_leave(struct rest_call *call, rest_step done)
{
    static const rest_step stages[] = {leave, NULL};
    run_stages(call, stages, true, done);
}
