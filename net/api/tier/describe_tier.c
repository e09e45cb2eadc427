/* This broker's store and tiered replicas, for `flotilla tier status`, `cluster
 * health` and the console. */
#include "net/api/tier/describe_tier.h"

#include <stdio.h>

#include "broker/cluster_health.h"
#include "broker/tier/store_monitor.h"
#include "broker/tier/tier_report.h"
#include "metadata/tier/tier_state.h"
#include "net/route/partition_api.h"

typedef struct describe_tier_response_tiered_topic tiered_topic;
typedef struct describe_tier_response_tiered_replica tiered_replica;
typedef struct describe_tier_response_generation generation_row;

enum finding {
    FAULTED,
    UNREADABLE,
    STALLED,
    UNLISTED,
    UNUSED,
    BORROWED,
    FINDINGS
};
static const struct {
    const char *what, *advice;
} finding_texts[FINDINGS] = {
    {"with a missing or corrupt object", "Run `flotilla tier verify`."},
    {"with an object that the store does not serve",
     "Consumers stop there. Run `flotilla tier verify`."},
    {"whose uploads are stalled", "The records stay on the local disks."},
    {"with unlisted objects from before a forced recovery",
     "These may hold lost records, so they are not deleted."},
    {"with unused objects in an adopted generation",
     "These may hold records from after the snapshot or copy that this cluster "
     "began with, so they are not deleted. `flotilla backup restore "
     "--after-snapshot` recovers them, and `flotilla tier adopt "
     "--discard-unused` deletes them."},
    {"with objects that another cluster may delete",
     "See `flotilla tier adopt --help`."}};

#define GENERATION_ROWS_MAX (2 * TIER_GENERATIONS_MAX)

struct tier_call {
    struct partition_fan fan;
    struct store_step {
        struct api_metadata_step step;
        struct tier_call *call;
        struct store_health health;
        char failure[OBJECT_MESSAGE_MAX];
    } store;
    struct describe_tier_response out;
    describe_tier_done *done;
    struct partition_examples found[FINDINGS];
    struct wire_str first_detail[FINDINGS];
    struct wire_str broker_warnings[1 + FINDINGS], cluster_warning;
    generation_row generations[GENERATION_ROWS_MAX];
};

struct tier_part {
    struct partition_step step;
    tiered_topic *topic;
    enum tier_verdict state;
    struct sweep_report sweep;
    tiered_replica replica;
};

/* ---- the response -------------------------------------------------------- */
static void add_generation(struct tier_call *call, struct tier_generation g)
{
    for (int i = 0; i < call->out.n_generations; i++) {
        if (uuid_equal(&call->generations[i].generation_id, &g.id)) {
            return;
        }
    }
    if (call->out.n_generations < GENERATION_ROWS_MAX) {
        call->generations[call->out.n_generations++] =
            (generation_row){.cluster_id = g.cluster,
                             .generation_id = g.id,
                             .state = wire_str_of(tier_tenure_name(g.tenure))};
    }
}

static void warn(struct tier_call *call, const char *text)
{
    call->broker_warnings[call->out.n_broker_warnings++] = wire_str_of(text);
}

static void finish(struct partition_fan *fan)
{
    struct tier_call *call = (struct tier_call *)fan;
    struct arena *arena = &fan->rq->arena;
    for (int i = 0; i < FINDINGS; i++) {
        const struct partition_examples *e = &call->found[i];
        struct wire_str detail = call->first_detail[i];
        if (e->n > 0) {
            const char *cause =
                detail.n > 0 ? arena_printf(arena, " (%s)", detail.p) : "";
            warn(call,
                 arena_printf(arena, "has %d tiered partition%s %s%s%s. %s",
                              e->n, e->n == 1 ? "" : "s", finding_texts[i].what,
                              e->names, cause, finding_texts[i].advice));
        }
    }
    call->done(fan->rq, &call->out);
}

/* ---- the replicas -------------------------------------------------------- */
static void describe_replica(struct tier_part *part, const struct partition *p)
{
    struct tier_report r;
    tier_report_replica(part->step.task.to, &part->step.id, &r);
    part->state = r.state;
    part->sweep = r.sweep;
    part->replica =
        (tiered_replica){.partition_index = part->step.id.partition,
                         .is_leader = r.is_leader,
                         .state = wire_str_of(tier_state_names[r.state]),
                         .log_start_offset = partition_log_start(p).v,
                         .local_start_offset = r.status.local_start.v,
                         .tiered_end_offset = r.status.tiered_end.v,
                         .end_offset = partition_high_watermark(p).v,
                         .local_bytes = partition_size_bytes(p),
                         .remote_bytes = (int64_t)r.status.remote_bytes,
                         .pending_bytes = (int64_t)r.status.pending_bytes,
                         .objects = (int64_t)r.status.remote_objects};
    if (r.detail[0] != '\0') {
        part->replica.detail =
            wire_str_of(arena_strdup(&part->step.arena, r.detail));
    }
}

static void part_start(struct partition_step *step, struct partition *p)
{
    if (p != NULL) {
        describe_replica((struct tier_part *)step, p);
    }
    shard_task_end(&step->task);
}

static void part_back(struct partition_step *step)
{
    const struct tier_part *part = (struct tier_part *)step;
    struct tier_call *call = (struct tier_call *)step->fan;
    const bool has[FINDINGS] = {
        [FAULTED] = part->state == TIER_STATE_FAULTED,
        [UNREADABLE] = part->state == TIER_STATE_UNREADABLE,
        [STALLED] = part->state == TIER_STATE_STALLED,
        [UNLISTED] = part->sweep.unlisted > part->sweep.unlisted_adopted,
        [UNUSED] = part->sweep.unlisted_adopted > 0,
        [BORROWED] = part->sweep.borrowed > 0};
    /* As in DescribeLogDirs, the topic's name needs no permission on it. Its
     * offsets do, and a finding's detail may have some. */
    bool visible = access_topic_name(step->fan->rq, ACCESS_DESCRIBE,
                                     part->topic->name) == KAFKA_NONE;
    if (visible &&
        (part->replica.is_leader || has[FAULTED] || has[UNREADABLE])) {
        part->topic->replicas[part->topic->n_replicas++] = part->replica;
    }
    for (int i = 0; i < FINDINGS; i++) {
        if (!has[i]) {
            continue;
        }
        if (visible && call->found[i].n == 0 && i <= STALLED) {
            call->first_detail[i] = part->replica.detail;
        }
        partition_examples_add(&call->found[i], part->topic->name.p,
                               step->id.partition);
    }
    if (has[BORROWED]) {
        add_generation(call, (struct tier_generation){
                                 .cluster = part->sweep.borrowed_cluster,
                                 .id = part->sweep.borrowed_generation,
                                 .tenure = TIER_BORROWED});
    }
}

static void next_partition(struct partition_fan *fan, int t, int p)
{
    struct tier_part *part = api_alloc(fan->rq, 1, sizeof *part);
    part->topic = &((struct tier_call *)fan)->out.topics[t];
    const struct partition_id id = {part->topic->topic_id, p};
    partition_step_begin(fan, &part->step, &id, part_start, part_back);
}

static int next_topic(struct partition_fan *fan, int t)
{
    tiered_topic *topic = &((struct tier_call *)fan)->out.topics[t];
    if (topic->replicas == NULL) {
        topic->replicas = api_alloc(fan->rq, (size_t)topic->partition_count,
                                    sizeof *topic->replicas);
    }
    return topic->partition_count;
}

/* ---- the store and the metadata ------------------------------------------ */
static void list_topics(struct tier_call *call, struct request *rq)
{
    const struct image_topic *const *topics = NULL;
    int n = access_topics(rq, ACCESS_GRANTED, &topics);
    call->out.topics = api_alloc(rq, (size_t)n, sizeof *call->out.topics);
    for (int i = 0; i < n; i++) {
        if (topics[i]->tiered) {
            call->out.topics[call->out.n_topics++] = (tiered_topic){
                .name = wire_str_of(arena_strdup(&rq->arena, topics[i]->name)),
                .topic_id = topics[i]->id,
                .partition_count = topics[i]->n_partitions};
        }
    }
}

static void describe_store(struct tier_call *call, struct request *rq)
{
    const struct store_health *h = &call->store.health;
    call->out.store_url = wire_str_of(h->store != NULL ? h->store->url : "");
    call->out.store_usable = h->usable;
    if (h->failure != NULL) {
        warn(call, arena_printf(&rq->arena, "cannot use the object store. %s",
                                h->failure));
    } else if (h->store == NULL && call->out.n_topics > 0) {
        warn(call,
             "has no tier.url, so it cannot upload or read the remote "
             "records of tiered topics.");
    }
}

static void describe_ownership(struct tier_call *call,
                               const struct image *image)
{
    const struct tier_ownership *o = &image_tier(image)->ownership;
    for (int i = 0; i < o->n; i++) {
        add_generation(call, o->generations[i]);
    }
    if (tier_shared_generations(image) > 0) {
        call->out.n_cluster_warnings = 1;
        call->cluster_warning = WIRE_STR(
            "This cluster was copied or restored from older disks, so it no "
            "longer deletes its earlier tiered objects. See `flotilla tier "
            "adopt --help`.");
    }
}

/* Runs on shard 0. */
static void read_store_health(struct api_metadata_step *step,
                              struct metadata *m)
{
    struct store_step *s = (struct store_step *)step;
    (void)m;
    s->health = store_monitor_health(step->task.to->broker);
    if (s->health.failure != NULL) {
        snprintf(s->failure, sizeof s->failure, "%s", s->health.failure);
        s->health.failure = s->failure;
    }
    api_metadata_done(&step->call);
}

static void store_health_back(struct api_metadata_step *step)
{
    static const struct partition_list list = {next_topic, next_partition};
    struct tier_call *call = ((struct store_step *)step)->call;
    list_topics(call, step->rq);
    describe_store(call, step->rq);
    describe_ownership(call, step->rq->shard->image);
    partition_fan_begin(&call->fan, step->rq, &list, call->out.n_topics,
                        finish);
}

void describe_tier_begin(struct request *rq, describe_tier_done *done)
{
    struct tier_call *call = api_alloc(rq, 1, sizeof *call);
    call->out.error_code = (int16_t)access_cluster(rq, ACCESS_DESCRIBE);
    if (call->out.error_code != KAFKA_NONE) {
        done(rq, &call->out);
        return;
    }
    call->done = done;
    call->out.broker_warnings = call->broker_warnings;
    call->out.cluster_warnings = &call->cluster_warning;
    call->out.generations = call->generations;
    call->out.can_free = true;
    call->store.call = call;
    call->store.step.then = read_store_health;
    call->store.step.back = store_health_back;
    api_metadata_begin(rq, &call->store.step);
}

static void send_response(struct request *rq,
                          const struct describe_tier_response *out)
{
    request_respond(rq, &describe_tier_response_message, out);
}

void api_describe_tier(struct request *rq)
{
    struct describe_tier_request *in = api_alloc(rq, 1, sizeof *in);
    if (request_decode(rq, &describe_tier_request_message, in)) {
        describe_tier_begin(rq, send_response);
    }
}
