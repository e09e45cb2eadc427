/* The brokers, with the registry but without its HTTP listener, and their
 * faults. */
#include <stdio.h>

#include "broker/config_validate.h"
#include "metadata/registry/registry_topic.h"
#include "net/front.h"
#include "tests/sim/registry/impl.h"

/* ---- the front ----------------------------------------------------------- */
struct closing {
    struct broker_shard *shard;
    struct env_timer timer;
    uint32_t ms;
    bool waits; /* for the registry */
    void (*closed)(void *arg);
    void *arg;
};

static struct trial *trial;
static struct closing closings[BROKERS][SHARDS];

static void shard_open(struct broker_shard *s)
{
    net_front.shard_open(s);
    if (s->index == 0) {
        registry_start(s);
    }
}

/* As on the HTTP listener, a shard stays open until its calls are done. */
static void close_when_done(struct env_timer *timer)
{
    struct closing *c = timer->arg;
    bool waits = c->waits;
    for (int i = 0; i < CLIENTS; i++) {
        const struct client *client = &trial->clients[i];
        waits = waits || (client->site != NULL &&
                          client->site->broker == c->shard->broker &&
                          client->shard == c->shard->index);
    }
    if (waits) {
        env_timer_start(timer, 1);
    } else {
        net_front.shard_close(c->shard, c->ms, c->closed, c->arg);
    }
}

static void on_registry_stopped(void *arg)
{
    ((struct closing *)arg)->waits = false;
}

static void shard_close(struct broker_shard *s, uint32_t ms,
                        void (*closed)(void *arg), void *arg)
{
    struct closing *c = &closings[broker_node(s->broker) - 1][s->index];
    *c = (struct closing){.shard = s,
                          .ms = ms,
                          .waits = s->index == 0,
                          .closed = closed,
                          .arg = arg};
    if (s->index == 0) {
        registry_stop(s, on_registry_stopped, c);
    }
    env_timer_init(s->env, &c->timer, close_when_done, c);
    env_timer_start(&c->timer, 0);
}

/* ---- processes ----------------------------------------------------------- */
static void on_ready(void *arg, struct broker *broker)
{
    struct site *s = arg;
    s->broker = broker;
    s->ready = !s->stopping;
}

static void on_failed(void *arg, const char *sentence)
{
    const struct site *s = arg;
    sim_fail(s->trial->sim, "broker %d cannot run: %s", s->id, sentence);
}

static void crash(struct site *s, enum sim_crash how)
{
    s->broker = NULL;
    s->ready = s->stopping = false;
    if (sim_node_up(s->node)) {
        sim_node_crash(s->node, how);
    }
}

static void on_stopped(void *arg)
{
    crash(arg, SIM_KILL);
}

static void boot(struct env *env, void *arg)
{
    static struct broker_front front;
    struct site *s = arg;
    struct broker_config *config = broker_config_new();
    const char *host = sim_node_name(s->node);
    char text[1024], why[512] = "";
    int size = snprintf(
        text, sizeof text,
        "node.id=%d\nlisteners=PLAINTEXT://%s:9092\npeer.listener=%s:9093\n"
        "seeds=b1:9093,b2:9093,b3:9093,b4:9093,b5:9093\nlog.dirs=/data\n"
        "log.roll.ms=500\nlog.retention.check.interval.ms=300\n"
        "settle.interval.ms=200\n"
        "log.cleaner.min.cleanable.ratio=0\n"
        "log.cleaner.delete.retention.ms=%d\nwal.file.bytes=1048576\n"
        "wal.bytes.max=4194304\nlog.buffer.bytes=1048576\n"
        "message.max.bytes=65536\n",
        s->id, host, host, s->trial->tombstone_ms);
    EXPECT(s->trial,
           broker_config_parse(config, text, (size_t)size, "simulator", NULL,
                               why, sizeof why) == ERR_OK &&
               broker_config_validate(config, NULL, why, sizeof why) == ERR_OK,
           "configuration: %s", why);
    front = net_front;
    front.shard_open = shard_open;
    front.shard_close = shard_close;
    const struct broker_options options = {.front = &front,
                                           .config = config,
                                           .envs = {env, sim_env(s->node, 1)},
                                           .n_shards = SHARDS,
                                           .ready = on_ready,
                                           .failed = on_failed,
                                           .stopped = on_stopped,
                                           .arg = s};
    s->broker = broker_start(&options);
}

static void call_stop(struct env *env, void *arg)
{
    (void)env;
    broker_stop(((struct site *)arg)->broker);
}

static void stop(struct site *s)
{
    if (s->ready) {
        s->ready = false;
        s->stopping = true;
        sim_node_call(s->node, 0, call_stop, s);
    }
}

static bool none_is_stopping(struct trial *t)
{
    for (int i = 0; i < BROKERS; i++) {
        if (t->sites[i].stopping) {
            return false;
        }
    }
    return true;
}

static bool all_are_ready(struct trial *t)
{
    for (int i = 0; i < BROKERS; i++) {
        if (!t->sites[i].ready) {
            return false;
        }
    }
    return true;
}

void cluster_boot(struct trial *t)
{
    trial = t;
    for (int i = 0; i < BROKERS; i++) {
        struct site *s = &t->sites[i];
        s->trial = t;
        s->id = i + 1;
        s->node =
            sim_node_add(t->sim, (char[]){'b', (char)('1' + i), '\0'}, SHARDS);
        sim_node_start(s->node, boot, s);
    }
    clients_run_until(t, all_are_ready, "the brokers to start");
}

void cluster_stop(struct trial *t)
{
    for (int i = 0; i < BROKERS; i++) {
        stop(&t->sites[i]);
    }
    clients_run_until(t, none_is_stopping, "the brokers to stop");
}

void cluster_heal(struct trial *t)
{
    sim_net_heal_all(t->sim);
    clients_run_until(t, none_is_stopping, "a broker to stop");
    for (int i = 0; i < BROKERS; i++) {
        if (!sim_node_up(t->sites[i].node)) {
            sim_node_restart(t->sites[i].node);
        }
    }
    clients_run_until(t, all_are_ready, "the brokers to restart");
}

/* ---- faults -------------------------------------------------------------- */
/* The registry's partition as a broker sees it, or NULL. */
static const struct image_partition *partition_at(const struct site *s)
{
    if (!s->ready) {
        return NULL;
    }
    const struct image *image = broker_shard(s->broker, 0)->image;
    const struct uuid id = image_registry(image).topic;
    const struct image_topic *topic = image_topic_by_id(image, &id);
    return topic != NULL ? topic->partitions : NULL;
}

struct site *cluster_site_without_replica(struct trial *t)
{
    const struct image_partition *p = partition_at(&t->sites[0]);
    unsigned replicas = 0;
    for (int i = 0; i < p->n_replicas; i++) {
        replicas |= 1U << (p->replicas[i].node - 1);
    }
    EXPECT(t, p->n_replicas < BROKERS, "every broker has a replica");
    return &t->sites[__builtin_ctz(~replicas)];
}

/* Mostly the partition's leader. */
static struct site *draw_victim(struct trial *t)
{
    struct site *any = &t->sites[draw(t, BROKERS)];
    const struct image_partition *p = partition_at(any);
    return p != NULL && p->leader > 0 && draw(t, 3) > 0
               ? &t->sites[p->leader - 1]
               : any;
}

void cluster_fault(struct trial *t)
{
    struct site *s = draw_victim(t);
    struct site *other = &t->sites[(s->id + draw(t, BROKERS - 1)) % BROKERS];
    int kind = draw(t, 7);
    sim_note(t->sim, "fault %d at broker %d", kind, s->id);
    t->faults++;
    if (kind == 0) {
        crash(s, draw(t, 2) ? SIM_KILL : SIM_RANDOM);
    } else if (kind == 1) {
        stop(s);
    } else if (kind == 2 && s->ready) {
        sim_node_pause(s->node,
                       sim_now_ns(t->sim) + (uint64_t)draw(t, 5000) * SIM_MS);
    } else if (kind == 3) {
        sim_net_cut(t->sim, s->node, other->node); /* loses responses */
    } else if (kind == 4) {
        sim_net_reset(t->sim, s->node, other->node);
    } else {
        for (int i = 0; i < BROKERS; i++) {
            if (&t->sites[i] != s) {
                sim_net_cut_both(t->sim, s->node, t->sites[i].node);
            }
        }
    }
}

/* ---- forced recovery ----------------------------------------------------- */
/* A change of the metadata through the surviving replica's broker. */
static struct {
    const struct site *at;
    void (*send)(struct env *env, void *metadata);
    node_id lost;
    struct metadata_call call;
    bool in_flight, done;
} change;

static void on_changed(struct metadata_call *call)
{
    change.in_flight = false;
    change.done =
        call->error == KAFKA_NONE && call->results->error == KAFKA_NONE;
}

static void send_replace_disk(struct env *env, void *metadata)
{
    static char key[] = "broker.disk.replace", value[] = "once";
    static const struct image_config config = {key, value};
    static struct metadata_config_change set = {.n_configs = 1,
                                                .configs = &config};
    (void)env;
    set.node = change.lost;
    metadata_alter_configs(metadata, &set, 1, false, 5000, &change.call);
}

/* The survivor first. The others may have new, empty replicas already. */
static node_id by_log_end[3];

static void send_recover(struct env *env, void *metadata)
{
    static const struct metadata_move move = {.topic = REGISTRY_TOPIC_DEFAULT,
                                              .n_nodes = METADATA_RECOVER,
                                              .nodes = by_log_end,
                                              .n_told = 3};
    (void)env;
    metadata_move(metadata, &move, 1, 5000, &change.call);
}

static bool is_changed(struct trial *t)
{
    (void)t;
    if (!change.in_flight && !change.done) {
        change.in_flight = true;
        change.call = (struct metadata_call){.cb = on_changed};
        sim_node_call(change.at->node, 0, change.send,
                      broker_metadata(change.at->broker));
    }
    return change.done;
}

static void make_change(struct trial *t, void (*send)(struct env *, void *),
                        const char *what)
{
    change.send = send;
    change.done = false;
    clients_run_until(t, is_changed, what);
}

static bool has_all_replicas(struct trial *t)
{
    const struct image_move *const *moves;
    return partition_at(&t->sites[0]) != NULL &&
           image_moves(broker_shard(t->sites[0].broker, 0)->image, &moves) == 0;
}

/* Lets one replica fall behind, and destroys the other two. The survivor is
 * mostly the leader, and then often has a batch that was never committed. */
void cluster_lose_majority(struct trial *t)
{
    clients_run_until(t, has_all_replicas, "the topic");
    const struct image_partition p = *partition_at(&t->sites[0]);
    EXPECT(t, p.n_replicas == 3, "the topic has %d replicas", p.n_replicas);
    int at = draw(t, 3);
    for (int i = 0; i < 3; i++) {
        at = p.replicas[i].node == p.leader && draw(t, 3) > 0 ? i : at;
    }
    struct site *survivor = &t->sites[p.replicas[at].node - 1];
    struct site *lost[] = {&t->sites[p.replicas[(at + 1) % 3].node - 1],
                           &t->sites[p.replicas[(at + 2) % 3].node - 1]};
    clients_begin_registration(t, survivor);
    t->era++;
    for (int i = 0; i < 2; i++) {
        sim_net_cut_both(t->sim, survivor->node, lost[i]->node);
    }
    clients_run(t, 5000);
    for (int i = 0; i < 2; i++) {
        crash(lost[i], SIM_DROP_ALL);
        sim_disk_wipe(lost[i]->node);
    }
    change.at = survivor;
    by_log_end[0] = survivor->id;
    for (int i = 0; i < 2; i++) {
        by_log_end[i + 1] = change.lost = lost[i]->id;
        make_change(t, send_replace_disk, "a disk to be given up");
    }
    cluster_heal(t);
    make_change(t, send_recover, "the forced recovery");
    clients_run_until(t, has_all_replicas, "the new replicas");
    t->era++;
}
