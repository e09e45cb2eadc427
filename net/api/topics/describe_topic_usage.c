/* DescribeTopicUsage. The request's shard lists the topics that the client may
 * see. The call then visits one shard after the other, and finally asks all
 * other brokers at once, as the client. */
#include "schema/describe_topic_usage.h"

#include <stdio.h>
#include <sys/param.h>

#include "net/api/api.h"
#include "net/api/walk.h"
#include "net/front.h"
#include "net/route/session.h"
#include "net/usage/client_merge.h"
#include "net/usage/last_use.h"
#include "net/usage/topic_clients.h"
#include "raft/limits.h"
#include "schema/apis.h"

#define TIMEOUT_MAX_MS 30000
#define LIMIT_MORE_GROUPS 100
/* Estimated bytes of a topic, and of all clients, in the response. */
#define TOPIC_BYTES 256
#define CLIENTS_BYTES ((size_t)1 << 20)

struct listed_topic {
    struct describe_topic_usage_response_topic *out;
    int n_reports; /* by other brokers */
    UT_hash_handle hh;
};

/* The listed groups of a token, on the shard that is being visited. */
struct listed_groups {
    const char *all; /* the key */
    struct wire_str *names;
    int n;
    UT_hash_handle hh;
};

struct peer {
    struct usage_call *call;
    node_id node;
    struct route_session *session;
    struct route_call query;
    bool responded;
};

struct usage_call {
    struct request *rq;
    struct describe_topic_usage_request in;
    struct describe_topic_usage_response out;
    struct api_walk walk;
    int topics_max, n_named;
    bool has_cluster_access, has_topic_access;
    char last_name[TOPIC_NAME_MAX + 1]; /* of a walk over all topics */
    struct listed_topic *listed;        /* by id */

    /* Used by the shard that is being visited. */
    struct shard_task task;
    struct env_timer timer;
    struct arena arena;
    struct client_merge merge;
    struct listed_groups *groups;
    int topic_at;

    struct peer *peers;
    int n_peers, n_pending;
};

static struct listed_topic *find_listed(const struct usage_call *call,
                                        const struct uuid *id)
{
    struct listed_topic *topic = NULL;
    HASH_FIND(hh, call->listed, id, sizeof *id, topic);
    return topic;
}

static void limit_coverage(struct usage_call *call,
                           struct describe_topic_usage_response_coverage *to,
                           int64_t complete_ms, struct wire_str reason)
{
    if (complete_ms < to->complete_ms) {
        to->complete_ms = MAX(0, complete_ms);
        to->reason = wire_str_of(
            arena_printf(&call->arena, "%.*s", (int)reason.n, reason.p));
    }
}

static void limit_by_event(struct usage_call *call,
                           struct describe_topic_usage_response_coverage *to,
                           node_id node, struct usage_coverage by)
{
    limit_coverage(call, to, by.complete_ms,
                   wire_str_of(arena_printf(&call->arena, "broker %d %s",
                                            (int)node, by.event)));
}

/* ---- the response -------------------------------------------------------- */
static void note_silent_peers(struct usage_call *call)
{
    static const struct usage_coverage none = {
        -1, "did not respond, or runs an older release"};
    struct describe_topic_usage_response *out = &call->out;
    out->silent_brokers =
        api_alloc(call->rq, (size_t)call->n_peers, sizeof *out->silent_brokers);
    for (int i = 0; i < call->n_peers; i++) {
        const struct peer *peer = &call->peers[i];
        route_session_close(peer->session);
        if (!peer->responded) {
            out->silent_brokers[out->n_silent_brokers++] = peer->node;
            limit_by_event(call, &out->topics_coverage, peer->node, none);
            limit_by_event(call, &out->clients_coverage, peer->node, none);
        }
    }
}

static void respond(struct usage_call *call)
{
    struct describe_topic_usage_response *out = &call->out;
    call->rq->abandoned = NULL;
    note_silent_peers(call);
    for (struct listed_topic *t = call->listed; t != NULL; t = t->hh.next) {
        t->out->idle_ms =
            t->n_reports < call->n_peers
                ? 0
                : MIN(t->out->idle_ms, out->topics_coverage.complete_ms);
    }
    HASH_CLEAR(hh, call->listed);
    client_merge_finish(&call->merge, out);
    if (call->merge.truncated) {
        limit_coverage(call, &out->clients_coverage, -1,
                       WIRE_STR("there were too many clients to list"));
    }
    arena_move(&call->rq->arena, &call->arena);
    request_respond(call->rq, &describe_topic_usage_response_message, out);
}

/* ---- the other brokers --------------------------------------------------- */
static void merge_peer(struct usage_call *call,
                       const struct describe_topic_usage_response *r)
{
    limit_coverage(call, &call->out.topics_coverage,
                   r->topics_coverage.complete_ms, r->topics_coverage.reason);
    limit_coverage(call, &call->out.clients_coverage,
                   r->clients_coverage.complete_ms, r->clients_coverage.reason);
    for (int i = 0; i < r->n_topics; i++) {
        struct listed_topic *t = find_listed(call, &r->topics[i].topic_id);
        if (t != NULL) {
            t->n_reports++;
            t->out->idle_ms = MIN(t->out->idle_ms, r->topics[i].idle_ms);
        }
    }
    for (int i = 0; i < r->n_clients; i++) {
        client_merge_add(&call->merge, &r->clients[i]);
    }
}

static void on_response(struct route_call *query,
                        struct route_response *response)
{
    struct peer *peer = query->arg;
    const struct describe_topic_usage_response *r = response->body;
    peer->responded = r != NULL && r->error_code == KAFKA_NONE;
    if (peer->responded) {
        merge_peer(peer->call, r);
    }
    if (--peer->call->n_pending == 0) {
        env_timer_start(&peer->call->timer, 0);
    }
}

static void on_done(struct env_timer *timer)
{
    respond(timer->arg);
}

/* Also called to hurry the long polls of a forwarded connection. */
static void on_abandoned(struct request *rq)
{
    struct usage_call *call = rq->handler_data;
    if (atomic_load(&rq->client_gone)) {
        env_timer_start(&call->timer, 0);
    }
}

/* Brokers that are down are asked too, so that they count as silent. One of an
 * older release closes the session. */
static void ask_peers(struct usage_call *call)
{
    struct request *rq = call->rq;
    const struct image_broker *const *brokers = NULL, *known;
    int n = image_brokers(rq->shard->image, &brokers);
    const struct route_identity identity = {
        .principal = api_cstr(rq, rq->client->principal),
        .groups = rq->client->groups,
        .host = rq->client->host,
        .listener = rq->client->listener,
        .client_id = api_cstr(rq, rq->client_id),
        .internal = rq->client->internal};
    call->in.local = true;
    call->peers = api_alloc(rq, (size_t)n, sizeof *call->peers);
    for (int i = 0; i < n; i++) {
        node_id node = brokers[i]->node;
        if (node != broker_node(rq->shard->broker) &&
            api_endpoint(rq->shard, node, &known)) {
            struct peer *peer = &call->peers[call->n_peers++];
            *peer = (struct peer){
                .call = call,
                .node = node,
                .session = route_session_open(rq->shard, &identity),
                .query = {.api_key = API_DESCRIBE_TOPIC_USAGE,
                          .done = on_response,
                          .arg = peer}};
            route_submit_to(peer->session, node, &peer->query, &call->in);
        }
    }
    call->n_pending = call->n_peers;
    rq->abandoned = on_abandoned;
    int32_t wait_ms = call->n_peers == 0 || atomic_load(&rq->client_gone)
                          ? 0
                          : MAX(0, MIN(call->in.timeout_ms, TIMEOUT_MAX_MS));
    env_timer_init(rq->env, &call->timer, on_done, call);
    env_timer_start(&call->timer, (uint64_t)wait_ms);
}

/* ---- on each shard ------------------------------------------------------- */
static bool is_requested(const struct usage_call *call, const char *group)
{
    for (int i = 0; i < call->in.n_more_groups; i++) {
        if (wire_str_is(call->in.more_groups[i], group)) {
            return true;
        }
    }
    return false;
}

static const struct listed_groups *list_groups(struct usage_call *call,
                                               struct name_list all)
{
    struct listed_groups *listed = NULL;
    HASH_FIND_PTR(call->groups, &all.p, listed);
    if (listed != NULL) {
        return listed;
    }
    struct arena arena = {0};
    struct buffer names = {0};
    const struct name_list named =
        access_named_groups(call->task.to, all, &arena);
    for (const char *g = NULL; (g = name_list_next(all, g)) != NULL;) {
        if (name_list_has(named, g) || is_requested(call, g)) {
            const struct wire_str name =
                wire_str_of(arena_strdup(&call->arena, g));
            buffer_append(&names, &name, sizeof name);
        }
    }
    listed = arena_zalloc(&call->arena, sizeof *listed);
    listed->all = all.p;
    listed->n = (int)(names.size / sizeof *listed->names);
    listed->names =
        listed->n > 0 ? arena_copy(&call->arena, names.data, names.size) : NULL;
    HASH_ADD_PTR(call->groups, all, listed);
    buffer_free(&names);
    arena_free(&arena);
    return listed;
}

static void add_row(void *arg, const struct client_row *row)
{
    struct usage_call *call = arg;
    const struct listed_topic *topic = find_listed(call, row->topic);
    if (topic == NULL ||
        (call->in.user.n >= 0 &&
         !wire_str_equal(call->in.user, row->client.user)) ||
        (call->in.max_idle_ms > 0 && row->idle_ms > call->in.max_idle_ms)) {
        return;
    }
    struct describe_topic_usage_response_client out = {
        .topic = topic->out->name,
        .role = wire_str_of(client_role_name(row->role)),
        .user = row->client.user,
        .client_id = row->client.client_id,
        .host = row->client.host,
        .library = row->library,
        .super_user = access_is_super_user(call->task.to, row->client.user),
        .bytes = row->total.bytes,
        .records = row->total.records,
        .bytes_per_second = row->bytes_per_second,
        .idle_ms = row->idle_ms,
        .flags = row->total.flags};
    if (call->in.include_groups && row->groups_are_known) {
        const struct listed_groups *groups = list_groups(call, row->groups);
        out.groups_are_known = true;
        out.groups = groups->names;
        out.n_groups = groups->n;
    }
    client_merge_add(&call->merge, &out);
}

static void add_clients(struct usage_call *call, const struct broker_shard *s)
{
    const struct topic_clients *table = s->clients->topic_clients;
    int64_t now_ms = (int64_t)env_now_ms(s->env);
    int64_t dropped_ms = topic_clients_dropped_ms(table);
    topic_clients_each_row(table, now_ms, add_row, call);
    HASH_CLEAR(hh, call->groups);
    if (dropped_ms != USAGE_NEVER) {
        limit_by_event(
            call, &call->out.clients_coverage, broker_node(s->broker),
            (struct usage_coverage){now_ms - dropped_ms,
                                    "saw a client that it had no space for"});
    }
}

static void visit_continue(struct env_timer *timer)
{
    struct usage_call *call = timer->arg;
    int end = MIN(call->out.n_topics, call->topic_at + LIMIT_TURN_STEPS);
    for (; call->topic_at < end; call->topic_at++) {
        struct describe_topic_usage_response_topic *t =
            &call->out.topics[call->topic_at];
        int64_t idle_ms = last_use_idle_ms(call->task.to, &t->topic_id);
        t->idle_ms = MIN(t->idle_ms, idle_ms);
    }
    if (end < call->out.n_topics) {
        env_timer_start(timer, 0);
        return;
    }
    if (call->in.include_clients) {
        add_clients(call, call->task.to);
    }
    shard_task_end(&call->task);
}

static void visit_start(struct shard_task *task)
{
    struct usage_call *call = task->arg;
    if (task->to->index == 0) {
        struct usage_coverage topics, clients;
        node_id node = broker_node(task->to->broker);
        last_use_coverage(task->to, &topics, &clients);
        limit_by_event(call, &call->out.topics_coverage, node, topics);
        limit_by_event(call, &call->out.clients_coverage, node, clients);
    }
    call->topic_at = 0;
    env_timer_init(task->to->env, &call->timer, visit_continue, call);
    env_timer_start(&call->timer, 0);
}

static void visit(struct usage_call *call, unsigned shard);

static void visit_finish(struct shard_task *task)
{
    struct usage_call *call = task->arg;
    if (task->to->index + 1 < broker_n_shards(task->to->broker)) {
        visit(call, task->to->index + 1);
    } else if (call->in.local) {
        respond(call);
    } else {
        ask_peers(call);
    }
}

static void visit(struct usage_call *call, unsigned shard)
{
    call->task = (struct shard_task){
        .start = visit_start, .finish = visit_finish, .arg = call};
    request_task_begin(call->rq, &call->task,
                       broker_shard(call->rq->shard->broker, shard));
}

/* ---- the request --------------------------------------------------------- */
static void list_topic(struct usage_call *call, struct wire_str name,
                       bool is_named)
{
    const struct image_topic *topic = NULL;
    enum kafka_error error =
        access_topic(call->rq, ACCESS_DESCRIBE, name, NULL, &topic);
    if (call->has_cluster_access ||
        (error != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
         access_allows(call->rq, ACCESS_DESCRIBE_CONFIGS, ACL_TOPIC, name))) {
        call->has_topic_access = true;
    } else {
        topic = NULL;
        error = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    }
    if (topic != NULL ? find_listed(call, &topic->id) != NULL : !is_named) {
        return;
    }
    struct describe_topic_usage_response_topic *out =
        &call->out.topics[call->out.n_topics++];
    *out = (struct describe_topic_usage_response_topic){
        .name = name, .error_code = (int16_t)error};
    if (topic != NULL) {
        struct listed_topic *listed = api_alloc(call->rq, 1, sizeof *listed);
        out->name = api_copy(call->rq, topic->name);
        out->topic_id = topic->id;
        out->idle_ms = INT64_MAX;
        listed->out = out;
        HASH_ADD_KEYPTR(hh, call->listed, &out->topic_id, sizeof out->topic_id,
                        listed);
    }
}

static int allocate(struct usage_call *call)
{
    size_t n = (size_t)call->topics_max;
    size_t clients = call->in.include_clients ? CLIENTS_BYTES : 0;
    if (!api_walk_may_gather(&call->walk, n * TOPIC_BYTES + clients)) {
        return API_WALK_PAUSED;
    }
    if (request_is_outgrown(call->rq)) {
        return 0;
    }
    call->out.topics = api_alloc(call->rq, n + 1, sizeof *call->out.topics);
    return 1;
}

/* The position among all topics is kept as a name, because topics may be
 * created or deleted between steps. */
static int list_next_topic(struct api_walk *walk)
{
    struct usage_call *call = walk->rq->handler_data;
    if (call->out.topics == NULL) {
        return allocate(call);
    }
    if (call->in.n_topics >= 0) {
        if (call->n_named == call->in.n_topics) {
            return 0;
        }
        list_topic(call, call->in.topics[call->n_named++], true);
        return 1;
    }
    const struct image_topic *const *topics = NULL;
    int n = access_topics(walk->rq, ACCESS_GRANTED, &topics);
    int at = image_topics_place(walk->rq->shard->image, call->last_name);
    at += at < n && strcmp(topics[at]->name, call->last_name) == 0;
    if (at == n || call->out.n_topics == call->topics_max) {
        return 0;
    }
    snprintf(call->last_name, sizeof call->last_name, "%s", topics[at]->name);
    list_topic(call, wire_str_of(call->last_name), false);
    return 1;
}

static enum kafka_error check_cluster(struct usage_call *call)
{
    enum kafka_error error = access_cluster(call->rq, ACCESS_DESCRIBE);
    return error == KAFKA_NONE && call->in.include_clients
               ? access_cluster(call->rq, ACCESS_DESCRIBE_CONFIGS)
               : error;
}

static bool may(const struct request *rq, enum access op)
{
    return access_allows(rq, op, ACL_CLUSTER, WIRE_STR(ACL_CLUSTER_NAME));
}

static void deny(struct usage_call *call)
{
    call->out.n_topics = 0;
    call->out.hides_topics = false;
    call->out.error_code = KAFKA_CLUSTER_AUTHORIZATION_FAILED;
    call->out.error_message = WIRE_STR(
        "The user may see the usage of neither these topics nor the cluster.");
    request_respond(call->rq, &describe_topic_usage_response_message,
                    &call->out);
}

static void topics_listed(struct api_walk *walk)
{
    struct usage_call *call = walk->rq->handler_data;
    if (request_is_outgrown(walk->rq)) {
        HASH_CLEAR(hh, call->listed);
        request_close_outgrown(walk->rq);
        return;
    }
    /* The check is repeated, because only this one reports a denial. */
    if (!call->has_cluster_access && !call->has_topic_access &&
        check_cluster(call) != KAFKA_NONE) {
        deny(call);
        return;
    }
    call->out.topics_coverage.complete_ms = INT64_MAX;
    call->out.clients_coverage.complete_ms = INT64_MAX;
    visit(call, 0);
}

void api_describe_topic_usage(struct request *rq)
{
    struct usage_call *call = api_alloc(rq, 1, sizeof *call);
    const struct image_topic *const *topics = NULL;
    if (!request_decode(rq, &describe_topic_usage_request_message, &call->in)) {
        return;
    }
    describe_topic_usage_response_init(&call->out);
    call->out.error_message = WIRE_NULL_STR;
    call->has_cluster_access =
        may(rq, ACCESS_DESCRIBE) &&
        (!call->in.include_clients || may(rq, ACCESS_DESCRIBE_CONFIGS));
    call->in.include_groups &=
        may(rq, ACCESS_DESCRIBE) && call->in.n_more_groups <= LIMIT_MORE_GROUPS;
    call->out.hides_topics =
        call->in.n_topics < 0 &&
        (!call->has_cluster_access || !access_describes_every(rq, ACL_TOPIC));
    call->rq = rq;
    call->merge.arena = &call->arena;
    call->topics_max = call->in.n_topics >= 0
                           ? call->in.n_topics
                           : access_topics(rq, ACCESS_GRANTED, &topics);
    rq->handler_data = call;
    api_walk_begin(&call->walk, rq, list_next_topic, topics_listed);
}
