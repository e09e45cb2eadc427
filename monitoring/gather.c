/* /metrics: one broker_stats is passed from shard to shard, and each adds its
 * own numbers. Groups and partitions are added a few per event loop iteration.
 * Concurrent requests share the result. */
#include "base/env/env_clock.h"
#include "base/mem.h"
#include "broker/disk/data_dirs.h"
#include "broker/disk/kept_count.h"
#include "broker/peers/peer_status.h"
#include "http/front.h"
#include "monitoring/cluster_groups.h"
#include "monitoring/impl.h"
#include "monitoring/page.h"
#include "net/front.h"
#include "raft/limits.h"

#define RESPONSE_TIMEOUT_MS 5000
#define ENDS_MS 1000
#define QUEUES_MS 1000
#define CLUSTER_GROUPS_MS 2500
#define DISK_MS 100

/* A measurement of the disk space. It runs on a worker thread, so that a hung
 * disk blocks no scrape. */
struct disk_look {
    struct env_work work;
    bool under_way;
    uint64_t bytes, available;
    uint64_t found_bytes, found_available; /* written by the worker thread */
};

/* How far the collection of statistics has got within the current shard. */
struct shard_place {
    enum {
        STAGE_GROUPS,
        STAGE_TOPICS,
        STAGE_HEALTH,
        STAGE_LINKS,
        STAGE_LAGS
    } stage;
    uint32_t group;
    struct topics_place topics, links;
};

struct gathering {
    struct admin_port *admin;
    bool whole_cluster; /* for /metrics/kafka_exporter?cluster */
    struct env_post post;
    struct disk_look disk;
    struct env_timer disk_late;
    bool under_way;
    bool counted; /* every shard has added its statistics */
    unsigned shard;
    struct shard_place at;
    struct end_offsets_query ends;
    struct broker_stats *n;
};

enum page_kind { PAGE_METRICS, PAGE_EXPORTER, PAGE_CLUSTER };

static struct gathering *gathering_of(const struct waiter *w)
{
    return w->kind == PAGE_CLUSTER ? w->admin->cluster_gathering
                                   : w->admin->gathering;
}

static void begin_round(struct gathering *g, bool detailed);

/* Responds with the /metrics page or the kafka_exporter page. Both use the same
 * statistics, but the kafka_exporter page also needs per-partition details. */
static void respond_with_metrics(struct waiter *w, bool in_time)
{
    const struct broker_stats *n = gathering_of(w)->n;
    struct page page = {0};
    bool exporter = w->kind != PAGE_METRICS;
    if (in_time &&
        (gathering_of(w)->under_way || (exporter && !n->topics.detailed))) {
        return; /* wait for a collection that has this page's details */
    }
    for (int i = 0; in_time && i < (exporter ? n_exporter_metrics : n_metrics);
         i++) {
        page_add(&page, exporter ? &exporter_metrics[i] : &metrics[i], n);
    }
    if (!in_time) {
        text_add(&page.text, "The broker's shards did not respond in time.\n");
    }
    http_response(w->exchange, in_time ? HTTP_OK : HTTP_UNAVAILABLE,
                  in_time ? "text/plain; version=0.0.4; charset=utf-8" : NULL,
                  &page.text);
    waiter_end(w);
}

/* ---- back on the admin thread -------------------------------------------- */
static void disk_run(struct env_work *work)
{
    struct gathering *g = work->arg;
    struct disk_look *d = &g->disk;
    struct data_dirs *dirs = broker_data_dirs(g->admin->options.broker);
    int n = dirs == NULL ? 0 : data_dirs_count(dirs);
    d->found_bytes = d->found_available = 0;
    for (int i = 0; i < n; i++) {
        uint64_t bytes, available;
        if (!atomic_load(&data_dir(dirs, i)->failed) &&
            env_fs_space(work->env, data_dir(dirs, i)->path, &bytes,
                         &available) == ERR_OK &&
            (i == 0 || available < d->found_available)) {
            d->found_bytes = bytes;
            d->found_available = available;
        }
    }
}

static void round_done(struct gathering *g)
{
    env_timer_stop(&g->disk_late);
    g->n->disk_bytes = g->disk.bytes;
    g->n->disk_available = g->disk.available;
    env_usage(g->admin->env, &g->n->process);
    g->under_way = g->counted = false;
    waiters_respond(g->admin, respond_with_metrics);
    for (struct waiter *w = g->admin->waiters; w != NULL; w = w->next) {
        if (w->respond == respond_with_metrics && gathering_of(w) == g) {
            begin_round(g, true);
            return;
        }
    }
}

static void disk_timed_out(struct env_timer *timer)
{
    round_done(timer->arg);
}

static void disk_done(struct env_work *work)
{
    struct gathering *g = work->arg;
    struct disk_look *d = &g->disk;
    d->under_way = false;
    d->bytes = d->found_bytes;
    d->available = d->found_available;
    if (g->counted) {
        round_done(g);
    }
}

static void disk_begin(struct gathering *g)
{
    if (!g->disk.under_way) {
        g->disk.under_way = true;
        g->disk.work =
            (struct env_work){.run = disk_run, .done = disk_done, .arg = g};
        env_work_submit(g->admin->env, ENV_POOL_IO, &g->disk.work);
    }
}

static void shards_done(struct env_post *post)
{
    struct gathering *g = post->arg;
    lags_count(&g->n->lags, env_wall_ms(g->admin->env));
    g->counted = true;
    if (g->disk.under_way) {
        env_timer_start(&g->disk_late, DISK_MS);
    } else {
        round_done(g);
    }
}

/* ---- on the shards ------------------------------------------------------- */
static void post_to(struct gathering *g, struct env *env,
                    void (*cb)(struct env_post *post))
{
    g->post = (struct env_post){.cb = cb, .arg = g};
    env_post(env, &g->post);
}

static int64_t clock_difference_ms(int64_t a, int64_t b)
{
    return clocks_agree(a, b) ? 0 : a - b;
}

static void add_cluster(struct gathering *g, struct broker_shard *s)
{
    const struct image_broker *const *brokers = NULL;
    struct broker_stats *n = g->n;
    n->brokers = (uint32_t)image_brokers(s->image, &brokers);
    for (uint32_t i = 0; i < n->brokers; i++) {
        struct fitness f =
            peer_status_fitness(s->peer_status, brokers[i]->node);
        if (f.cause != FITNESS_OK && n->n_unfit < LIMIT_BROKERS) {
            n->unfit[n->n_unfit++] = (struct unfit_broker){brokers[i]->node, f};
        }
        n->brokers_up += shard_broker_is_up(s, brokers[i]->node);
    }
    struct data_dirs *dirs = broker_data_dirs(s->broker);
    for (int i = 0; i < data_dirs_count(dirs); i++) {
        n->offline_dirs += atomic_load(&data_dir(dirs, i)->failed);
        if (data_dir(dirs, i)->owns_space) {
            disk_space_add_stats(data_dir(dirs, i)->space, &n->copies);
        }
    }
    device_stats_gather(dirs, &n->devices);
    n->kept = shard_disks_kept(s);
    n->erasure = broker_erasure_health(s->broker);
    n->node = broker_node(s->broker);
    if (broker_self_check(s->broker) != NULL) {
        n->self_check = self_check_copy(broker_self_check(s->broker));
    }
    n->is_controller = broker_controller(s->broker) == broker_node(s->broker);
    const struct audit_event *backup = image_audit(s->image)->last_backup;
    n->backup_ms = backup == NULL ? 0 : backup->at_ms;
    n->clock_offset_ms =
        clock_difference_ms(env_machine_ms(s->env), env_wall_ms(s->env));
    n->expiry_delay_ms = clock_difference_ms(
        0, expiry_age_ms(env_expiry_time(s->env), env_wall_ms(s->env)));
    link_stats_begin(&n->links, s);
    n->tier = tier_stats_of(s);
    if (n->topics.detailed) {
        exported_partitions_begin(&n->exported, s, g->whole_cluster,
                                  &n->cluster);
    }
    n->has_registry = s->clients != NULL && registry_is_started(s);
    if (n->has_registry) {
        n->registry = registry_status(s);
    }
}

static void add_shard(struct env_post *post);

static void queues_done(void *arg)
{
    struct gathering *g = arg;
    post_to(g, g->admin->env, shards_done);
}

static void query_ends(struct gathering *g, struct end *ends, size_t n,
                       void (*cb)(struct end_offsets_query *asked))
{
    g->ends = (struct end_offsets_query){
        .ends = ends, .n = n, .timeout_ms = ENDS_MS, .cb = cb, .arg = g};
    end_offsets_request(g->admin->options.broker, &g->ends);
}

static void request_queues(struct end_offsets_query *asked)
{
    struct gathering *g = asked->arg;
    queues_query(&g->n->lags.queues, broker_shard(g->admin->options.broker, 0),
                 QUEUES_MS, queues_done, g);
}

static void request_exported_ends(struct end_offsets_query *asked)
{
    struct gathering *g = asked->arg;
    query_ends(g, (void *)g->n->exported.ends.data, g->n->exported.n,
               request_queues);
}

/* The leaders report the end offsets for the lag, then those of the exported
 * partitions, and then the share group statistics. */
static void request_lag_ends(void *arg)
{
    struct gathering *g = arg;
    query_ends(g, g->n->lags.ends, g->n->lags.n, request_exported_ends);
}

static void request_ends(struct env_post *post)
{
    request_lag_ends(post->arg);
}

/* Runs a bounded part of the cluster health check. Returns true when the check
 * has finished. */
static bool check_health(struct broker_stats *n, struct broker_shard *s)
{
    int work = 1;
    n->cluster.health.arena = &n->arena;
    for (int left = LIMIT_TURN_STEPS; left > 0 && work > 0; left -= work) {
        work = shard_health_step(s, &n->cluster);
    }
    return work == 0;
}

/* Adds the next part of the shard's statistics. Returns false when no part is
 * left. */
static bool add_more(struct gathering *g, struct broker_shard *s)
{
    struct broker_stats *n = g->n;
    struct shard_place *at = &g->at;
    bool done = true;
    switch (at->stage) {
        case STAGE_GROUPS:
            at->group = s->host == NULL
                            ? 0
                            : raft_host_lag(s->host, at->group, &n->raft);
            done = at->group == 0;
            break;
        case STAGE_TOPICS:
            done = topics_add(&n->topics, s, &at->topics);
            break;
        case STAGE_HEALTH:
            done = g->shard != 0 || check_health(n, s);
            break;
        case STAGE_LINKS:
            done = link_stats_add(&n->links, s, &at->links);
            break;
        case STAGE_LAGS:
            return !lags_add(&n->lags, s);
    }
    at->stage += done;
    return true;
}

static void continue_shard(struct env_post *post)
{
    struct gathering *g = post->arg;
    struct admin_port *a = g->admin;
    struct broker_shard *s = broker_shard(a->options.broker, g->shard);
    if (add_more(g, s)) {
        post_to(g, s->env, continue_shard);
    } else if (++g->shard < a->options.n_shards) {
        /* The second pass stays in the last stage, STAGE_LAGS. */
        post_to(g, a->options.shards[g->shard],
                g->n->lags.second_pass ? continue_shard : add_shard);
    } else if (lags_next_pass(&g->n->lags)) {
        g->shard = 0;
        post_to(g, a->options.shards[0], continue_shard);
    } else {
        post_to(g, a->options.shards[0], request_ends);
    }
}

static void add_shard(struct env_post *post)
{
    struct gathering *g = post->arg;
    struct broker_shard *s = broker_shard(g->admin->options.broker, g->shard);
    g->at = (struct shard_place){0};
    if (s->clients != NULL) {
        net_stats_sum(g->n->net, front_stats(s));
        http_front_add_stats(s, &g->n->http);
        validator_add_stats(s, &g->n->validation);
        if (s->index == 0) {
            client_limit_stats_read(s, &g->n->client_limits);
        }
    }
    if (s->host != NULL) {
        raft_host_stats(s->host, &g->n->raft);
    }
    if (s->partitions_of != NULL) {
        partition_shard_add_stats(s->partitions_of, &g->n->partitions);
    }
    continue_shard(post);
}

/* The page of the whole cluster needs only shard 0. */
static void walk_cluster(struct env_post *post)
{
    struct gathering *g = post->arg;
    struct broker_shard *s = broker_shard(g->admin->options.broker, 0);
    if (check_health(g->n, s)) {
        cluster_groups_query(&g->n->lags, s, CLUSTER_GROUPS_MS,
                             request_lag_ends, g);
    } else {
        post_to(g, s->env, walk_cluster);
    }
}

static void begin(struct env_post *post)
{
    struct gathering *g = post->arg;
    struct broker *broker = g->admin->options.broker;
    broker_health(broker, &g->n->health);
    if (broker_is_open(broker)) {
        add_cluster(g, broker_shard(broker, 0));
        (g->whole_cluster ? walk_cluster : add_shard)(post);
    } else {
        post_to(g, g->admin->env, shards_done); /* no shards yet */
    }
}

static void begin_round(struct gathering *g, bool detailed)
{
    const struct admin_port *a = g->admin;
    broker_stats_free(g->n);
    g->n = broker_stats_new();
    g->n->version = a->options.version;
    g->n->commit = a->options.commit;
    g->n->started_ms = a->started_ms;
    g->n->topics.detailed = detailed;
    g->under_way = true;
    g->shard = 0;
    disk_begin(g);
    post_to(g, a->options.shards[0], begin);
}

static void serve_page(struct admin_port *a, struct http_exchange *exchange,
                       enum page_kind kind)
{
    struct waiter *w =
        waiter_new(a, exchange, RESPONSE_TIMEOUT_MS, respond_with_metrics);
    w->kind = (int)kind;
    if (!gathering_of(w)->under_way) {
        begin_round(gathering_of(w), kind != PAGE_METRICS);
    }
}

void serve_metrics(struct admin_port *a, struct http_exchange *exchange,
                   const struct http_request *request)
{
    (void)request;
    serve_page(a, exchange, PAGE_METRICS);
}

void serve_exporter(struct admin_port *a, struct http_exchange *exchange,
                    const struct http_request *request)
{
    bool whole_cluster = http_request_has_parameter(request, "cluster");
    serve_page(a, exchange, whole_cluster ? PAGE_CLUSTER : PAGE_EXPORTER);
}

struct gathering *gathering_new(struct admin_port *a, bool whole_cluster)
{
    struct gathering *g = mem_zalloc(sizeof *g);
    g->admin = a;
    g->whole_cluster = whole_cluster;
    env_timer_init(a->env, &g->disk_late, disk_timed_out, g);
    return g;
}

void gathering_free(struct gathering *g)
{
    env_timer_stop(&g->disk_late);
    broker_stats_free(g->n);
    mem_free(g);
}

struct broker_stats *broker_stats_new(void)
{
    struct broker_stats *n = mem_zalloc(sizeof *n);
    n->net = net_stats_new();
    return n;
}

void broker_stats_free(struct broker_stats *n)
{
    if (n != NULL) {
        net_stats_free(n->net);
        arena_free(&n->arena);
        self_check_free(n->self_check);
        lags_free(&n->lags);
        link_stats_free(&n->links);
        topics_free(&n->topics);
        exported_partitions_free(&n->exported);
        mem_free(n);
    }
}
