#include "tools/commands/chaos/faults.h"

#include "schema/alter_partition_reassignments.h"
#include "tools/client/metadata.h"

#define ADMIN_MS 2000
#define RESET_INTERVAL_MS 250

/* ---- processes ----------------------------------------------------------- */

static bool has_stopped_broker(struct runner *r)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        if (r->cluster.brokers[i].pid == 0) {
            return true;
        }
    }
    return false;
}

static void await_recovery(struct runner *r, const struct chaos_broker *b)
{
    if (runner_await_health(r)) {
        timeline_add(&r->timeline, "", "broker %d is back in sync", b->id);
    }
}

static void restart(struct runner *r, struct chaos_broker *b, int signo,
                    int down_ms)
{
    chaos_broker_signal(b, signo);
    if (runner_await(r, has_stopped_broker, "a broker to stop")) {
        runner_sleep(r, down_ms);
        if (chaos_broker_start(&r->cluster, b)) {
            await_recovery(r, b);
        }
    }
}

static void kill_broker(struct runner *r, const struct fault *f)
{
    struct chaos_broker *b = &r->cluster.brokers[f->broker];
    timeline_add(&r->timeline, fault_name(f->kind), "broker %d for %d ms",
                 b->id, f->duration_ms);
    restart(r, b, SIGKILL, f->duration_ms);
}

static void pause_broker(struct runner *r, const struct fault *f)
{
    struct chaos_broker *b = &r->cluster.brokers[f->broker];
    chaos_broker_signal(b, SIGSTOP);
    timeline_add(&r->timeline, fault_name(f->kind), "broker %d for %d ms",
                 b->id, f->duration_ms);
    runner_sleep(r, f->duration_ms);
    chaos_broker_signal(b, SIGCONT);
    await_recovery(r, b);
}

static void restart_all(struct runner *r, const struct fault *f)
{
    timeline_add(&r->timeline, fault_name(f->kind), "starting with broker %d",
                 r->cluster.brokers[f->broker].id);
    for (int i = 0; i < CHAOS_BROKERS && runner_sleep(r, 0); i++) {
        restart(r, &r->cluster.brokers[(f->broker + i) % CHAOS_BROKERS],
                SIGTERM, f->duration_ms);
    }
}

/* ---- leaders and coordinators -------------------------------------------- */

/* Coordinators are the leaders of the internal topics. */
static bool is_target(const struct fault *f,
                      const struct metadata_response_topic *t)
{
    return t->is_internal == (f->kind == FAULT_COORDINATOR);
}

/* Rotates the replicas so that the one after the leader becomes the preferred
 * leader. */
static struct alter_partition_reassignments_request_partition rotated(
    const struct metadata_response_partition *p, struct arena *arena)
{
    int n = p->n_replica_nodes, leader = 0;
    int32_t *replicas = arena_array(arena, (size_t)n, sizeof *replicas);
    while (leader < n && p->replica_nodes[leader] != p->leader_id) {
        leader++;
    }
    for (int i = 0; i < n; i++) {
        replicas[i] = p->replica_nodes[(leader + 1 + i) % n];
    }
    return (struct alter_partition_reassignments_request_partition){
        .partition_index = p->partition_index,
        .replicas = replicas,
        .n_replicas = n};
}

/* The response is ignored, because the caller reports the leaders that did
 * change. */
static void request_new_leaders(const struct cli *cli, const struct fault *f,
                                const struct metadata_response *m)
{
    const struct client_request call = {
        .cli = cli,
        .timeout_ms = ADMIN_MS,
        .api = API_ALTER_PARTITION_REASSIGNMENTS,
        .patient = true};
    struct alter_partition_reassignments_request in;
    struct alter_partition_reassignments_response out;
    struct arena arena = {0};
    alter_partition_reassignments_request_init(&in);
    in.timeout_ms = ADMIN_MS;
    in.topics = arena_array(&arena, (size_t)m->n_topics, sizeof *in.topics);
    for (int i = 0; i < m->n_topics; i++) {
        const struct metadata_response_topic *t = &m->topics[i];
        if (!is_target(f, t)) {
            continue;
        }
        struct alter_partition_reassignments_request_topic *to =
            &in.topics[in.n_topics++];
        to->name = t->name;
        to->n_partitions = t->n_partitions;
        to->partitions = arena_array(&arena, (size_t)t->n_partitions,
                                     sizeof *to->partitions);
        for (int k = 0; k < t->n_partitions; k++) {
            to->partitions[k] = rotated(&t->partitions[k], &arena);
        }
    }
    (void)client_request(&call, &in, &arena, &out);
    arena_free(&arena);
}

static void report_new_leaders(struct runner *r, const struct fault *f,
                               const struct rd_kafka_metadata *before,
                               const struct rd_kafka_metadata *after)
{
    int changed = 0, total = 0;
    for (int i = 0; i < before->topic_cnt; i++) {
        const struct rd_kafka_metadata_topic *old = &before->topics[i];
        const struct rd_kafka_metadata_topic *now =
            client_find_topic(after, old->topic);
        if (now == NULL ||
            !is_target(f, &client_metadata_response(before)->topics[i])) {
            continue;
        }
        for (int k = 0; k < old->partition_cnt && k < now->partition_cnt; k++) {
            changed += old->partitions[k].leader != now->partitions[k].leader;
            total++;
        }
    }
    timeline_add(&r->timeline, "", "%ss changed: %d of %d", fault_name(f->kind),
                 changed, total);
}

static void move_leaders(struct runner *r, const struct fault *f)
{
    timeline_add(&r->timeline, fault_name(f->kind),
                 "moving each to another broker");
    const struct rd_kafka_metadata *after = NULL;
    const struct rd_kafka_metadata *before =
        client_try_metadata(r->cli, ADMIN_MS);
    if (before != NULL) {
        request_new_leaders(r->cli, f, client_metadata_response(before));
        runner_sleep(r, f->duration_ms);
        after = client_try_metadata(r->cli, ADMIN_MS);
    }
    if (after != NULL) {
        report_new_leaders(r, f, before, after);
    } else {
        timeline_add(&r->timeline, "", "the metadata request failed: %s",
                     client_why());
    }
    client_metadata_free(before);
    client_metadata_free(after);
}

/* ---- connections --------------------------------------------------------- */

static void slow_connections(struct runner *r, const struct fault *f)
{
    r->cluster.proxy.delay_ms = f->delay_ms;
    timeline_add(&r->timeline, fault_name(f->kind), "%d ms each way for %d ms",
                 f->delay_ms, f->duration_ms);
    runner_sleep(r, f->duration_ms);
    r->cluster.proxy.delay_ms = 0;
}

static void reset_connections(struct runner *r, const struct fault *f)
{
    struct fault_proxy *proxy = &r->cluster.proxy;
    int left_ms = f->duration_ms;
    timeline_add(&r->timeline, fault_name(f->kind), "all connections for %d ms",
                 f->duration_ms);
    do {
        proxy->reset = true;
        left_ms -= RESET_INTERVAL_MS;
    } while (runner_sleep(r, RESET_INTERVAL_MS) && left_ms > 0);
    timeline_add(&r->timeline, "", "connections reset: %ld",
                 atomic_exchange(&proxy->n_reset, 0));
}

static void lose_responses(struct runner *r, const struct fault *f)
{
    struct fault_proxy *proxy = &r->cluster.proxy;
    proxy->lose_responses = true;
    timeline_add(&r->timeline, fault_name(f->kind), "all writes for %d ms",
                 f->duration_ms);
    runner_sleep(r, f->duration_ms);
    proxy->lose_responses = false;
    timeline_add(&r->timeline, "", "responses lost: %ld",
                 atomic_exchange(&proxy->n_lost, 0));
}

void fault_inject(struct runner *r, const struct fault *f)
{
    static void (*const inject[FAULT_KINDS])(struct runner *,
                                             const struct fault *) = {
        [FAULT_KILL] = kill_broker,
        [FAULT_PAUSE] = pause_broker,
        [FAULT_ROLLING_RESTART] = restart_all,
        [FAULT_LEADER] = move_leaders,
        [FAULT_COORDINATOR] = move_leaders,
        [FAULT_SLOW] = slow_connections,
        [FAULT_RESET] = reset_connections,
        [FAULT_LOST_RESPONSE] = lose_responses,
    };
    r->n_faults++;
    inject[f->kind](r, f);
}
