/* AddRaftVoter and RemoveRaftVoter. Both store the choice in the broker's
 * VOTER_KEY, and respond when the metadata group has committed the resulting
 * change (metadata/controller/voters.h). */
#include "metadata/placement/drain.h"
#include "metadata/controller/voters.h"
#include "net/api/api.h"
#include "schema/add_raft_voter.h"
#include "schema/remove_raft_voter.h"

#define POLL_MS 50
/* The timeout for removing a voter, because that request has no timeout
 * field. */
#define REMOVE_WAIT_MS 25000

struct voter_call {
    struct request *rq;
    bool adds;
    bool waits; /* respond only once the change is committed */
    node_id node;
    struct uuid directory;
    enum { VOTER_CHECKING, VOTER_SETTING, VOTER_WAITING } state;
    uint64_t deadline_ms;
    uint32_t left_ms; /* the timeout of the step in progress */
    struct image_config setting;
    struct metadata_config_change change;
    struct env_timer timer;
    struct api_metadata_step step;
};

static void respond_with(struct voter_call *call, int16_t error,
                         struct wire_str message)
{
    if (call->adds) {
        struct add_raft_voter_response out = {.error_code = error,
                                              .error_message = message};
        request_respond(call->rq, &add_raft_voter_response_message, &out);
    } else {
        struct remove_raft_voter_response out = {.error_code = error,
                                                 .error_message = message};
        request_respond(call->rq, &remove_raft_voter_response_message, &out);
    }
}

static void respond(struct voter_call *call, enum kafka_error error,
                    const char *message)
{
    respond_with(call, (int16_t)error, wire_str_of(message));
}

/* ---- validation ---------------------------------------------------------- */
/* Returns the broker's index in the last quorum description, or -1 if the
 * broker is absent or has another directory id. */
static int place_of(const struct voter_call *call)
{
    const struct metadata_quorum *q = &call->step.call.quorum;
    for (int i = 0; i < q->n_voters + q->n_observers; i++) {
        if (q->voters[i].node == call->node &&
            uuid_equal(&q->voters[i].directory, &call->directory)) {
            return i;
        }
    }
    return -1;
}

static bool votes(const struct voter_call *call)
{
    int place = place_of(call);
    return place >= 0 && place < call->step.call.quorum.n_voters;
}

static enum kafka_error check_add(const struct voter_call *call,
                                  const char **why)
{
    const struct image *image = call->rq->shard->image;
    const struct image_broker *broker = image_broker(image, call->node);
    if (votes(call)) {
        *why = "The broker is already a metadata voter.";
        return KAFKA_DUPLICATE_VOTER;
    }
    *why =
        broker == NULL || place_of(call) < 0
            ? "No broker with this id and directory id has joined the cluster."
        : !broker->live ? "The broker is down: start it first."
        : image_drain(image, call->node) >= DRAIN_REPLICAS
            ? "The broker is drained: run `flotilla node undrain` first."
            : NULL;
    return *why == NULL ? KAFKA_NONE : KAFKA_INVALID_REQUEST;
}

/* Checks a RemoveRaftVoter request. It may name a broker that is no longer a
 * voter: Kafka operators add the new voter before they remove the old one, and
 * adding a voter may already have replaced the old one. */
static enum kafka_error check_remove(const struct voter_call *call,
                                     const char **why)
{
    const struct image *image = call->rq->shard->image;
    const struct image_broker *const *brokers;
    int n = image_brokers(image, &brokers);
    if (place_of(call) < 0 ||
        (!votes(call) &&
         image_voter_setting(image, call->node) == VOTER_NEVER)) {
        *why = "No metadata voter has this id and directory id.";
        return KAFKA_VOTER_NOT_FOUND;
    }
    for (int i = 0; i < n; i++) {
        if (brokers[i]->node != call->node && brokers[i]->live &&
            image_voter_setting(image, brokers[i]->node) != VOTER_NEVER) {
            return KAFKA_NONE;
        }
    }
    *why =
        "Cannot remove the voter: no other running broker is allowed to vote.";
    return KAFKA_INVALID_REQUEST;
}

/* ---- the steps ----------------------------------------------------------- */
static void checked(struct voter_call *call)
{
    const char *why = NULL;
    enum kafka_error e = call->step.call.error;
    if (e == KAFKA_NONE) {
        e = call->adds ? check_add(call, &why) : check_remove(call, &why);
    }
    if (e != KAFKA_NONE) {
        respond(call, e, why);
        return;
    }
    struct arena *arena = &call->rq->arena;
    call->setting = (struct image_config){
        arena_strdup(arena, VOTER_KEY),
        arena_strdup(arena, call->adds ? "always" : "never")};
    call->change = (struct metadata_config_change){
        .node = call->node, .n_configs = 1, .configs = &call->setting};
    call->state = VOTER_SETTING;
    env_timer_start(&call->timer, 0);
}

static void was_set(struct voter_call *call)
{
    struct wire_str message;
    int16_t error = api_metadata_result(&call->step, 0, &message);
    if (error != KAFKA_NONE || !call->waits) {
        respond_with(call, error, message);
        return;
    }
    call->state = VOTER_WAITING;
    env_timer_start(&call->timer, POLL_MS);
}

static void step_back(struct api_metadata_step *step)
{
    struct voter_call *call = step->rq->handler_data;
    if (call->state == VOTER_CHECKING) {
        checked(call);
    } else if (call->state == VOTER_SETTING) {
        was_set(call);
    } else if (step->call.error == KAFKA_NONE && votes(call) == call->adds) {
        respond(call, KAFKA_NONE, NULL);
    } else {
        env_timer_start(&call->timer, POLL_MS);
    }
}

static void step_start(struct api_metadata_step *step, struct metadata *m)
{
    struct voter_call *call = step->rq->handler_data;
    if (m == NULL) { /* the broker is shutting down */
        step->call.error = KAFKA_REQUEST_TIMED_OUT;
        api_metadata_done(&step->call);
    } else if (call->state == VOTER_SETTING) {
        metadata_alter_configs(m, &call->change, 1, false, call->left_ms,
                               &step->call);
    } else {
        metadata_sync(m, call->left_ms, &step->call);
    }
}

static void step_next(struct env_timer *timer)
{
    struct voter_call *call = timer->arg;
    uint64_t now = env_now_ms(call->rq->shard->env);
    if (now >= call->deadline_ms) {
        respond(call, KAFKA_REQUEST_TIMED_OUT,
                call->state == VOTER_WAITING
                    ? "The voter change is recorded, but not yet complete. It "
                      "completes once a majority of both the old and the new "
                      "voters are up and have caught up."
                    : NULL);
        return;
    }
    call->left_ms = (uint32_t)(call->deadline_ms - now);
    call->step =
        (struct api_metadata_step){.then = step_start, .back = step_back};
    api_metadata_begin(call->rq, &call->step);
}

static void abandoned(struct request *rq)
{
    struct voter_call *call = rq->handler_data;
    call->deadline_ms = 0;
}

static void begin(struct request *rq, struct voter_call *call,
                  struct wire_str cluster, uint32_t timeout_ms)
{
    char ours[UUID_TEXT_SIZE];
    enum kafka_error e = access_cluster(rq, ACCESS_ALTER);
    call->rq = rq;
    uuid_format(image_cluster_id(rq->shard->image), ours);
    if (e == KAFKA_NONE && cluster.n >= 0 && !wire_str_is(cluster, ours)) {
        e = KAFKA_INCONSISTENT_CLUSTER_ID;
    } else if (e == KAFKA_NONE && call->node < 0) {
        e = KAFKA_INVALID_REQUEST;
    }
    if (e != KAFKA_NONE) {
        respond(call, e, NULL);
        return;
    }
    rq->handler_data = call;
    rq->abandoned = abandoned;
    call->deadline_ms = env_now_ms(rq->shard->env) + timeout_ms;
    env_timer_init(rq->shard->env, &call->timer, step_next, call);
    step_next(&call->timer);
}

void api_add_raft_voter(struct request *rq)
{
    struct add_raft_voter_request in;
    if (!request_decode(rq, &add_raft_voter_request_message, &in)) {
        return;
    }
    struct voter_call *call = api_alloc(rq, 1, sizeof *call);
    call->adds = true;
    call->waits = in.ack_when_committed;
    call->node = in.voter_id;
    call->directory = in.voter_directory_id;
    begin(rq, call, in.cluster_id, api_timeout_ms(in.timeout_ms));
}

void api_remove_raft_voter(struct request *rq)
{
    struct remove_raft_voter_request in;
    if (!request_decode(rq, &remove_raft_voter_request_message, &in)) {
        return;
    }
    struct voter_call *call = api_alloc(rq, 1, sizeof *call);
    call->waits = true;
    call->node = in.voter_id;
    call->directory = in.voter_directory_id;
    begin(rq, call, in.cluster_id, REMOVE_WAIT_MS);
}
