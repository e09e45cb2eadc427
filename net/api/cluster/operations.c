/* DrainBroker, ReplaceDisk, BalanceCluster and AdoptTier. Each starts an
 * operation that the controller carries out. The metadata stores it as a
 * dynamic broker setting, so that controllers of all releases understand it,
 * and the audit log shows it as a change of that setting. */
#include "broker/cluster_health.h"
#include "metadata/placement/balance.h"
#include "metadata/placement/broker_impact.h"
#include "metadata/tier/owner_keys.h"
#include "net/api/api.h"
#include "net/api/walk.h"
#include "schema/adopt_tier.h"
#include "schema/apis.h"
#include "schema/balance_cluster.h"
#include "schema/drain_broker.h"
#include "schema/replace_disk.h"

#define TIMEOUT_MS 30000
#define ALL_BROKERS (-1)

struct operation {
    struct api_metadata_step step;
    struct metadata_config_change change;
    struct image_config settings[2];
    bool validate_only;
};

/* ---- shared steps -------------------------------------------------------- */
static void respond(struct request *rq, int16_t code, struct wire_str message)
{
    switch (rq->api_key) {
        case API_DRAIN_BROKER:
            request_respond(rq, &drain_broker_response_message,
                            &(struct drain_broker_response){
                                .error_code = code, .error_message = message});
            break;
        case API_REPLACE_DISK:
            request_respond(rq, &replace_disk_response_message,
                            &(struct replace_disk_response){
                                .error_code = code, .error_message = message});
            break;
        case API_BALANCE_CLUSTER:
            request_respond(rq, &balance_cluster_response_message,
                            &(struct balance_cluster_response){
                                .error_code = code, .error_message = message});
            break;
        default:
            request_respond(rq, &adopt_tier_response_message,
                            &(struct adopt_tier_response){
                                .error_code = code, .error_message = message});
    }
}

/* Returns NULL after rejecting the request. `invalid` says what is wrong with
 * the request, or is NULL. */
static struct operation *operation_new(struct request *rq, const char *invalid,
                                       node_id node, bool validate_only)
{
    enum kafka_error e = access_cluster(rq, ACCESS_ALTER_CONFIGS);
    if (e != KAFKA_NONE) {
        respond(rq, (int16_t)e, WIRE_NULL_STR);
        return NULL;
    }
    if (invalid != NULL) {
        respond(rq, KAFKA_INVALID_REQUEST, wire_str_of(invalid));
        return NULL;
    }
    struct operation *op = api_alloc(rq, 1, sizeof *op);
    op->step.rq = rq;
    op->change =
        (struct metadata_config_change){.node = node, .configs = op->settings};
    op->validate_only = validate_only;
    return op;
}

/* A NULL value deletes the setting. */
static void operation_set(struct operation *op, const char *key,
                          const char *value)
{
    struct arena *arena = &op->step.rq->arena;
    op->settings[op->change.n_configs++] = (struct image_config){
        .name = arena_strdup(arena, key),
        .value = value == NULL ? NULL : arena_strdup(arena, value)};
}

static void change_start(struct api_metadata_step *step, struct metadata *m)
{
    struct operation *op = (struct operation *)step;
    metadata_alter_configs(m, &op->change, 1, op->validate_only, TIMEOUT_MS,
                           &step->call);
}

static void change_back(struct api_metadata_step *step)
{
    struct wire_str message;
    int16_t code = api_metadata_result(step, 0, &message);
    respond(step->rq, code, message);
}

static void operation_submit(struct operation *op)
{
    op->step.then = change_start;
    op->step.back = change_back;
    api_metadata_begin(op->step.rq, &op->step);
}

static const char *check_broker_id(int32_t id)
{
    return id < 0 ? "The broker id must not be negative." : NULL;
}

/* ---- DrainBroker --------------------------------------------------------- */
void api_drain_broker(struct request *rq)
{
    struct drain_broker_request in;
    if (!request_decode(rq, &drain_broker_request_message, &in)) {
        return;
    }
    enum drain drain = drain_read(api_cstr(rq, in.mode));
    const char *invalid =
        !wire_str_is(in.mode, drain_name(drain))
            ? "The drain mode must be none, leaders, replicas or remove."
        : in.until_ms < 0 ? "The end of the drain must not be negative."
                          : check_broker_id(in.broker_id);
    struct operation *op =
        operation_new(rq, invalid, in.broker_id, in.validate_only);
    if (op == NULL) {
        return;
    }
    operation_set(op, DRAIN_KEY,
                  drain == DRAIN_NONE ? NULL : drain_name(drain));
    if (drain != DRAIN_NONE && in.until_ms > 0) {
        operation_set(op, DRAIN_UNTIL_KEY,
                      arena_printf(&rq->arena, "%lld", (long long)in.until_ms));
    }
    operation_submit(op);
}

/* ---- ReplaceDisk --------------------------------------------------------- */
struct loss_check {
    struct api_walk walk;
    struct impact_walk impact;
    struct operation *op;
    int n_partitions; /* that need the disk */
};

static void count_loss(void *arg, const struct partition_impact *p)
{
    ((struct loss_check *)arg)->n_partitions += p->disk_loss != DISK_LOSS_NONE;
}

static int check_step(struct api_walk *walk)
{
    return shard_impact_step(walk->rq->shard,
                             &((struct loss_check *)walk)->impact);
}

static void check_done(struct api_walk *walk)
{
    const struct loss_check *check = (struct loss_check *)walk;
    if (check->n_partitions == 0) {
        operation_submit(check->op);
        return;
    }
    respond(walk->rq, KAFKA_POLICY_VIOLATION,
            wire_str_of(arena_printf(
                &walk->rq->arena,
                "Without this disk, %d partition%s would be left without a "
                "leader. Restore the disk, restart the other brokers, or "
                "accept the loss (--lose-data).",
                check->n_partitions, check->n_partitions == 1 ? "" : "s")));
}

void api_replace_disk(struct request *rq)
{
    struct replace_disk_request in;
    if (!request_decode(rq, &replace_disk_request_message, &in)) {
        return;
    }
    struct operation *op = operation_new(rq, check_broker_id(in.broker_id),
                                         in.broker_id, in.validate_only);
    if (op == NULL) {
        return;
    }
    operation_set(op, REPLACE_KEY, "once");
    if (in.accept_data_loss) {
        operation_submit(op);
        return;
    }
    struct loss_check *check = api_alloc(rq, 1, sizeof *check);
    check->op = op;
    check->impact = (struct impact_walk){
        .node = in.broker_id, .visit = count_loss, .arg = check};
    api_walk_begin(&check->walk, rq, check_step, check_done);
}

/* ---- BalanceCluster and AdoptTier ---------------------------------------- */
void api_balance_cluster(struct request *rq)
{
    struct balance_cluster_request in;
    if (!request_decode(rq, &balance_cluster_request_message, &in)) {
        return;
    }
    struct operation *op =
        operation_new(rq, NULL, ALL_BROKERS, in.validate_only);
    if (op != NULL) {
        operation_set(op, BALANCE_KEY, in.cancel ? NULL : "once");
        operation_submit(op);
    }
}

void api_adopt_tier(struct request *rq)
{
    struct adopt_tier_request in;
    struct tier_generation generation;
    if (!request_decode(rq, &adopt_tier_request_message, &in)) {
        return;
    }
    const char *name = api_cstr(rq, in.generation);
    const char *invalid =
        tier_generation_parse(name, &generation)
            ? NULL
            : "The generation must be two ids with a slash between them.";
    struct operation *op =
        operation_new(rq, invalid, ALL_BROKERS, in.validate_only);
    if (op != NULL) {
        operation_set(op, in.discard_unused ? TIER_DISCARD_KEY : TIER_ADOPT_KEY,
                      name);
        operation_submit(op);
    }
}
