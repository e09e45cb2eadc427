#include "tools/commands/chaos/faults.h"

#include <limits.h>

#include "schema/alter_partition_reassignments.h"
#include "tools/client/metadata.h"
#include "tools/commands/chaos/group_faults.h"

#define ADMIN_MS 2000
#define RESET_INTERVAL_MS 250
#define CLIENT_POLL_MS 25
#define ANY_BROKER (-1)

/* ---- clients ------------------------------------------------------------- */

/* Tells whether a client was connected at any time since the watch began. */
struct client_watch {
    const struct fault_proxy *proxy;
    int broker; /* an index, or ANY_BROKER */
    long n_closed[CHAOS_BROKERS];
};

static struct client_watch watch_clients(const struct runner *r, int broker)
{
    struct client_watch w = {.proxy = &r->cluster.proxy, .broker = broker};
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        w.n_closed[i] = w.proxy->n_closed[i];
    }
    return w;
}

static bool saw_client(const struct client_watch *w)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        if ((w->broker == ANY_BROKER || w->broker == i) &&
            w->proxy->n_accepted[i] > w->n_closed[i]) {
            return true;
        }
    }
    return false;
}

/* Each function that injects a fault returns whether it reached a client. */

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

static bool kill_broker(struct runner *r, const struct fault *f)
{
    const struct client_watch w = watch_clients(r, f->broker);
    struct chaos_broker *b = &r->cluster.brokers[f->broker];
    timeline_add(&r->timeline, fault_name(f->kind), "broker %d for %d ms",
                 b->id, f->duration_ms);
    restart(r, b, SIGKILL, f->duration_ms);
    return saw_client(&w);
}

static bool pause_broker(struct runner *r, const struct fault *f)
{
    const struct client_watch w = watch_clients(r, f->broker);
    struct chaos_broker *b = &r->cluster.brokers[f->broker];
    chaos_broker_signal(b, SIGSTOP);
    timeline_add(&r->timeline, fault_name(f->kind), "broker %d for %d ms",
                 b->id, f->duration_ms);
    runner_sleep(r, f->duration_ms);
    chaos_broker_signal(b, SIGCONT);
    bool reached = saw_client(&w);
    await_recovery(r, b);
    return reached;
}

static bool restart_all(struct runner *r, const struct fault *f)
{
    const struct client_watch w = watch_clients(r, ANY_BROKER);
    timeline_add(&r->timeline, fault_name(f->kind), "starting with broker %d",
                 r->cluster.brokers[f->broker].id);
    for (int i = 0; i < CHAOS_BROKERS && runner_sleep(r, 0); i++) {
        restart(r, &r->cluster.brokers[(f->broker + i) % CHAOS_BROKERS],
                SIGTERM, f->duration_ms);
    }
    return saw_client(&w);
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

/* Returns whether a partition other than the canary's has a new leader. */
static bool report_new_leaders(struct runner *r, const struct fault *f,
                               const struct metadata_response *before,
                               const struct metadata_response *after)
{
    int changed = 0, total = 0;
    bool any = false;
    for (int i = 0; i < before->n_topics; i++) {
        const struct metadata_response_topic *old = &before->topics[i];
        const struct metadata_response_topic *now =
            client_find_topic(after, old->name.p);
        if (now == NULL || !is_target(f, old)) {
            continue;
        }
        for (int k = 0; k < old->n_partitions && k < now->n_partitions; k++) {
            bool moved =
                old->partitions[k].leader_id != now->partitions[k].leader_id;
            any |= moved && strcmp(old->name.p, CANARY_TOPIC) != 0;
            changed += moved;
            total++;
        }
    }
    timeline_add(&r->timeline, "", "%ss changed: %d of %d", fault_name(f->kind),
                 changed, total);
    return any;
}

static bool move_leaders(struct runner *r, const struct fault *f)
{
    const struct client_watch w = watch_clients(r, ANY_BROKER);
    bool moved = false;
    timeline_add(&r->timeline, fault_name(f->kind),
                 "moving each to another broker");
    const struct metadata_response *after = NULL;
    const struct metadata_response *before =
        client_try_metadata(r->cli, ADMIN_MS);
    if (before != NULL) {
        request_new_leaders(r->cli, f, before);
        runner_sleep(r, f->duration_ms);
        after = client_try_metadata(r->cli, ADMIN_MS);
    }
    if (after != NULL) {
        moved = report_new_leaders(r, f, before, after);
    } else {
        timeline_add(&r->timeline, "", "the metadata request failed: %s",
                     client_why());
    }
    client_metadata_free(before);
    client_metadata_free(after);
    return moved && saw_client(&w);
}

/* ---- connections --------------------------------------------------------- */

/* Prints one of the proxy's counters and resets it. Returns whether it had
 * counted anything. */
static bool report_count(struct runner *r, const char *label,
                         atomic_long *counter)
{
    long n = atomic_exchange(counter, 0);
    timeline_add(&r->timeline, "", "%s: %ld", label, n);
    return n > 0;
}

static bool slow_connections(struct runner *r, const struct fault *f)
{
    r->cluster.proxy.n_delayed = 0;
    r->cluster.proxy.delay_ms = f->delay_ms;
    timeline_add(&r->timeline, fault_name(f->kind), "%d ms each way for %d ms",
                 f->delay_ms, f->duration_ms);
    runner_sleep(r, f->duration_ms);
    r->cluster.proxy.delay_ms = 0;
    return r->cluster.proxy.n_delayed > 0;
}

static bool reset_connections(struct runner *r, const struct fault *f)
{
    struct fault_proxy *proxy = &r->cluster.proxy;
    int left_ms = f->duration_ms;
    timeline_add(&r->timeline, fault_name(f->kind), "all connections for %d ms",
                 f->duration_ms);
    do {
        proxy->reset = true;
        left_ms -= RESET_INTERVAL_MS;
    } while (runner_sleep(r, RESET_INTERVAL_MS) && left_ms > 0);
    return report_count(r, "connections reset", &proxy->n_reset);
}

static bool lose_responses(struct runner *r, const struct fault *f)
{
    struct fault_proxy *proxy = &r->cluster.proxy;
    proxy->lose_responses = true;
    timeline_add(&r->timeline, fault_name(f->kind), "all writes for %d ms",
                 f->duration_ms);
    runner_sleep(r, f->duration_ms);
    proxy->lose_responses = false;
    return report_count(r, "responses lost", &proxy->n_lost);
}

/* ---- transactions and locks ---------------------------------------------- */

static void set_rewrite(struct runner *r, enum rewrite_kind kind)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        r->cluster.proxy.rewrite[i] = kind;
    }
}

static bool rewrite_requests(struct runner *r, const struct fault *f)
{
    bool aborts = f->kind == FAULT_ABORT_TRANSACTION;
    r->cluster.proxy.n_rewritten = 0;
    set_rewrite(r, aborts ? REWRITE_COMMIT : REWRITE_ACKNOWLEDGEMENTS);
    timeline_add(&r->timeline, fault_name(f->kind),
                 "each broker's next %s within %d ms",
                 aborts ? "commit" : "acknowledgement", f->duration_ms);
    runner_sleep(r, f->duration_ms);
    set_rewrite(r, REWRITE_NONE);
    return report_count(
        r, aborts ? "transactions aborted" : "acknowledgements failed",
        &r->cluster.proxy.n_rewritten);
}

/* ---- following the schedule ---------------------------------------------- */

static void inject(struct runner *r, const struct fault *f)
{
    static bool (*const table[FAULT_KINDS])(struct runner *,
                                            const struct fault *) = {
        [FAULT_KILL] = kill_broker,
        [FAULT_PAUSE] = pause_broker,
        [FAULT_ROLLING_RESTART] = restart_all,
        [FAULT_LEADER] = move_leaders,
        [FAULT_COORDINATOR] = move_leaders,
        [FAULT_SLOW] = slow_connections,
        [FAULT_RESET] = reset_connections,
        [FAULT_LOST_RESPONSE] = lose_responses,
        [FAULT_REBALANCE] = group_faults_rebalance,
        [FAULT_EXPIRE_SESSION] = group_faults_expire_sessions,
        [FAULT_ABORT_TRANSACTION] = rewrite_requests,
        [FAULT_EXPIRE_LOCK] = rewrite_requests,
    };
    r->n_faults++;
    r->n_injected[f->kind]++;
    if (table[f->kind](r, f)) {
        r->n_reached[f->kind]++;
    } else {
        timeline_add(&r->timeline, "", "this fault reached no client");
    }
}

static unsigned applicable(const struct runner *r)
{
    return FAULTS_GENERAL | r->cluster.proxy.applicable;
}

/* Waits until a client is connected, and one of the kinds applies. */
static bool await_client(struct runner *r, unsigned kinds)
{
    const struct client_watch w = watch_clients(r, ANY_BROKER);
    while (runner_sleep(r, CLIENT_POLL_MS)) {
        if (saw_client(&w) && (applicable(r) & kinds) != 0) {
            return true;
        }
    }
    return false;
}

static void report_reach(struct runner *r, const struct client_watch *whole_run)
{
    for (enum fault_kind kind = 0; kind < FAULT_KINDS; kind++) {
        if (r->n_injected[kind] > 0) {
            timeline_add(&r->timeline, "reached clients", "%ld of %ld %s",
                         r->n_reached[kind], r->n_injected[kind],
                         fault_name(kind));
        }
    }
    if (!saw_client(whole_run)) {
        timeline_add(&r->timeline, "warning",
                     "no client connected; check that the application uses "
                     "KAFKA_BOOTSTRAP_SERVERS");
    } else if (r->n_faults == 0) {
        timeline_add(
            &r->timeline, "warning",
            "the run ended before the first fault that applies to its clients");
    }
}

void faults_run(struct runner *r, struct fault_schedule *schedule)
{
    const struct client_watch whole_run = {.proxy = &r->cluster.proxy,
                                           .broker = ANY_BROKER};
    if (schedule->enabled == 0) {
        while (runner_sleep(r, INT_MAX)) {
        }
        return;
    }
    while (await_client(r, schedule->enabled)) {
        const struct fault f = fault_schedule_take(schedule, applicable(r));
        if (runner_sleep(r, f.calm_ms)) {
            inject(r, &f);
        }
    }
    report_reach(r, &whole_run);
}
