/* The composition root. Start, in order: identity of the data directory;
 * every shard recovers its log on its own thread; the peer listener opens;
 * the metadata group forms or is found; partitions are opened as the metadata
 * image names them; registered, the client listener opens and the broker is
 * ready. Any failure before that is one sentence through options->failed. */
#include "broker/broker.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/relocations.h"
#include "broker/shard/copy_rate.h"
#include "broker/clock/clock_monitor.h"
#include "broker/tier/store_monitor.h"
#include "broker/memory.h"
#include "broker/self_check.h"
#include "broker/disk/orphans.h"
#include "broker/peers/peer_status.h"

unsigned broker_n_shards(const struct broker *b)
{
    return b->options.n_shards;
}

struct broker_shard *broker_shard(const struct broker *b, unsigned index)
{
    ASSERT(index < b->options.n_shards);
    return b->shards[index];
}

const struct broker_config *broker_static_config(const struct broker *b)
{
    return b->config;
}

struct metadata *broker_metadata(const struct broker *b)
{
    ASSERT(env_is_current(b->env));
    return b->metadata;
}

void *broker_front_shared(const struct broker *b)
{
    return b->front_shared;
}

node_id broker_node(const struct broker *b)
{
    return b->identity.node;
}

node_id broker_controller(const struct broker *b)
{
    return atomic_load_explicit(&b->controller, memory_order_relaxed);
}

struct data_dirs *broker_data_dirs(const struct broker *b)
{
    return b->dirs;
}

const char *broker_data_dir(const struct broker *b)
{
    return b->dir;
}

const char *broker_address(const struct broker *b)
{
    return b->address;
}

bool broker_is_open(const struct broker *b)
{
    return b->n_up == b->options.n_shards;
}

const char *broker_waiting_for(const struct broker *b)
{
    if (b->awaits_credentials) {
        return "loading OAuth keys or certificates";
    }
    return b->metadata == NULL ? b->waiting : metadata_waiting_for(b->metadata);
}

void broker_fail(struct broker *b, const char *format, ...)
{
    if (b->failed) {
        return;
    }
    b->failed = true;
    char sentence[1024];
    va_list args;
    va_start(args, format);
    vsnprintf(sentence, sizeof sentence, format, args);
    va_end(args);
    broker_check(b);
    b->options.failed(b->options.arg, sentence);
}

/* ---- clients are let in -------------------------------------------------- */
static void address_of(const char *host, int32_t port, char *out, size_t size)
{
    snprintf(out, size, strchr(host, ':') != NULL ? "[%s]:%d" : "%s:%d", host,
             (int)port);
}

const char *broker_listen_why(enum err e)
{
    switch ((int)e) {
        case ERR_BUSY:
            return "the port is in use (stop the process that uses it)";
        case ERR_UNREACHABLE:
            return "this machine has no such address";
        case ERR_REFUSED:
            return "permission denied for a port below 1024 (grant this "
                   "process CAP_NET_BIND_SERVICE)";
        default:
            return err_text(e);
    }
}

static void fail_to_listen(struct broker *b, const char *address, enum err e)
{
    broker_fail(
        b,
        "Cannot listen on %s: %s. To use another address, change `listeners`.",
        address, broker_listen_why(e));
}

static bool client_listen_one(struct broker *b, int i)
{
    const struct config_listener *l = &b->addresses.listen[i];
    char address[LIMIT_ADDRESS + 16];
    address_of(l->host, l->port, address, sizeof address);
    enum err e = b->options.front->listen(b->shards[0], address, l->name,
                                          &b->listeners[i]);
    if (e != ERR_OK) {
        fail_to_listen(b, address, e);
        return false;
    }
    return true;
}

static void client_listen(struct broker *b)
{
    for (int i = 0; i < b->addresses.n; i++) {
        if (!client_listen_one(b, i)) {
            return;
        }
    }
    char why[1024];
    if (b->options.front->listening != NULL &&
        !b->options.front->listening(b->shards[0], why, sizeof why)) {
        broker_fail(b, "%s", why);
        return;
    }
    const struct config_listener *a = &b->addresses.advertised[0];
    if (b->addresses.n > 0) {
        address_of(a->host, a->port, b->address, sizeof b->address);
    } else { /* a dedicated controller */
        snprintf(b->address, sizeof b->address, "%s",
                 b->addresses.peer_advertised);
    }
    b->ready = true;
    broker_check(b);
    b->options.ready(b->options.arg, b);
}

/* A client that finds a replica still loading backs off and retries, which
 * takes longer than most loads. A slow directory delays the start only this
 * long. */
#define LOADS_WAIT_MS 1000
#define LOADS_POLL_MS 2

static void listen_when_loaded(struct env_timer *timer)
{
    struct broker *b = timer->arg;
    if (b->failed || b->stopping) {
        return;
    }
    if (atomic_load(&b->n_loading) > 0 &&
        env_now_ms(b->env) < b->loads_until_ms) {
        env_timer_start(timer, LOADS_POLL_MS);
    } else {
        client_listen(b);
    }
}

static void credentials_loaded(void *arg)
{
    struct broker *b = arg;
    b->awaits_credentials = false;
    b->loads_until_ms = env_now_ms(b->env) + LOADS_WAIT_MS;
    listen_when_loaded(&b->loads_timer);
}

static void metadata_elected(void *arg, node_id controller)
{
    struct broker *b = arg;
    ASSERT(controller >= 0);
    atomic_store(&b->controller, controller);
}

static void metadata_ready(void *arg)
{
    struct broker *b = arg;
    if (!b->ready && !b->failed && !b->stopping &&
        !env_timer_running(&b->loads_timer) &&
        clock_monitor_await(b, metadata_ready)) {
        shard_partitions_caught_up(b);
        orphans_sweep(b->shards[0]);
        peer_status_meet(b); /* clients may ask at once who is in sync */
        b->awaits_credentials = true;
        b->options.front->settings_changed(b->shards[0]);
        b->options.front->await_credentials(b->front_shared, credentials_loaded,
                                            b);
    }
}

static void metadata_refused(void *arg, const char *sentence)
{
    broker_fail(arg, "%s", sentence);
}

static const struct broker_config *metadata_config(void *arg)
{
    return broker_current_config(arg);
}

static bool metadata_out_of_service(void *arg, node_id node)
{
    const struct broker *b = arg;
    struct fitness f = peer_status_fitness(b->shards[0]->peer_status, node);
    return f.demoted && f.out_of_service;
}

static bool metadata_loses_packets(void *arg)
{
    const struct broker *b = arg;
    return peer_status_fitness(b->shards[0]->peer_status, b->identity.node)
               .cause == FITNESS_PACKET_LOSS;
}

static bool metadata_has_producers(void *arg)
{
    const struct broker *b = arg;
    return peer_status_any_busy(b->shards[0]->peer_status);
}

static const struct metadata_ops metadata_callbacks = {
    .applied = broker_image_apply,
    .elected = metadata_elected,
    .ready = metadata_ready,
    .refused = metadata_refused,
    .config = metadata_config,
    .out_of_service = metadata_out_of_service,
    .loses_packets = metadata_loses_packets,
    .has_producers = metadata_has_producers,
};

#define LISTENER_TEXT (CONFIG_LISTENER_NAME_MAX + LIMIT_ADDRESS + 16)

/* Every advertised address with the name of its listener. */
static const char *listeners_text(const struct broker *b, char *out,
                                  size_t size)
{
    size_t n = 0;
    out[0] = '\0';
    for (int i = 0; i < b->addresses.n; i++) {
        char address[LIMIT_ADDRESS + 16];
        const struct config_listener *a = &b->addresses.advertised[i];
        address_of(a->host, a->port, address, sizeof address);
        n += (size_t)snprintf(out + n, size - n, "%s%s://%s", i > 0 ? "," : "",
                              b->addresses.listen[i].name, address);
        ASSERT(n < size);
    }
    return out;
}

static void not_now(void *arg, struct env_stream *stream)
{
    (void)arg;
    env_stream_close(stream);
}

/* Clients are let in when the cluster knows the broker; that it has no port for
 * them is told before. */
static bool ports_are_there(struct broker *b)
{
    for (int i = 0; i < b->addresses.n; i++) {
        struct env_listener *listener;
        const struct config_listener *l = &b->addresses.listen[i];
        char address[LIMIT_ADDRESS + 16];
        address_of(l->host, l->port, address, sizeof address);
        enum err e = env_listen(b->env, address, not_now, NULL, &listener);
        if (e != ERR_OK) {
            fail_to_listen(b, address, e);
            return false;
        }
        env_listener_close(listener);
    }
    return true;
}

static enum err read_bootstrap_users(struct broker *b, char *why,
                                     size_t why_size)
{
    return b->options.front->bootstrap_users(
        b->config, b->env, &b->bootstrap_users, why, why_size);
}

/* A cluster may have been cut off between its first election and its first
 * records. More likely these are in the log, and the file is gone for that
 * reason: so nothing is refused. */
static void read_bootstrap_users_again(struct broker *b)
{
    char why[1024];
    if (b->identity.state == IDENTITY_FORMED &&
        uuid_is_zero(image_cluster_id(metadata_image(b->metadata))) &&
        read_bootstrap_users(b, why, sizeof why) != ERR_OK) {
        log_debug("broker", "%s", why);
    }
}

static void start_metadata(struct broker *b)
{
    struct broker_shard *s = b->shards[0];
    const struct broker_config *c = b->config;
    if (!ports_are_there(b)) {
        return;
    }
    enum err e = transport_listen(s->transport, b->addresses.peer_listen);
    if (e != ERR_OK) {
        broker_fail(b,
                    "Cannot listen for other brokers on %s: %s. To use another "
                    "address, change `peer.listener`.",
                    b->addresses.peer_listen, broker_listen_why(e));
        return;
    }
    char listeners[CONFIG_LISTENERS_MAX * LISTENER_TEXT];
    struct metadata_options options = {
        .listeners = b->addresses.n < 2
                         ? NULL
                         : listeners_text(b, listeners, sizeof listeners),
        .env = b->env,
        .host = s->host,
        .transport = s->transport,
        .store = b->options.store,
        .dir = b->dir,
        .node = b->identity.node,
        .directory = b->identity.directory,
        .seeds = broker_config_get(c, "seeds"),
        .peer_address = b->addresses.peer_advertised,
        .advertised_host = b->addresses.advertised[0].host,
        .advertised_port = b->addresses.advertised[0].port,
        .dirs = data_dirs_count(b->dirs) == 1
                    ? NULL
                    : broker_config_get(c, "log.dirs"),
        .rack = broker_config_get(c, "broker.rack"),
        .heartbeat_ms = 200,
        .session_ms = 3000,
        .erase_ms = (uint64_t)broker_config_int(c, "log.erase.interval.ms"),
        .num_partitions = (int32_t)broker_config_int(c, "num.partitions"),
        .default_replication_factor =
            (int16_t)broker_config_int(c, "default.replication.factor"),
        .producer_id_block = 1000,
        .finalize_after_ms = broker_config_int(broker_current_config(b),
                                               "cluster.finalize.after.ms"),
        .levels = b->options.levels,
        .bootstrap_users = &b->bootstrap_users,
    };
    e = metadata_new(&options, &metadata_callbacks, b, &b->metadata);
    if (e != ERR_OK) {
        broker_fail(b, "the cluster's metadata in %s cannot be used: %s",
                    b->dir, err_text(e));
        return;
    }
    read_bootstrap_users_again(b);
    start_check_begin(b);
    broker_check(b);
}

struct shard_start {
    struct env_post post;
    struct broker_shard *shard;
    enum err status;
};

static void shard_is_up(struct env_post *post)
{
    struct shard_start *start = post->arg;
    struct broker *b = start->shard->broker;
    enum err e = start->status;
    mem_free(start);
    if (e == ERR_NOSPACE) {
        broker_fail(b,
                    "cannot start, because the disk of %s is full: %s. The "
                    "broker must write a few blocks at startup. No data is "
                    "lost: free some space (remove files that are not the "
                    "broker's, or enlarge the disk) and start it again",
                    b->dir, err_text(e));
        return;
    }
    if (e == ERR_UNSUPPORTED) {
        broker_fail(b,
                    "the data in %s was written by a newer release of Flotilla "
                    "(see the errors above): start the broker with that "
                    "release; nothing was changed",
                    b->dir);
        return;
    }
    if (e != ERR_OK) {
        broker_fail(
            b,
            "the data in %s cannot be used: %s (see the errors above); nothing "
            "was changed%s",
            b->dir, err_text(e),
            e == ERR_CORRUPT || e == ERR_LOST ? ". " HOT_COPY_HINT : "");
        return;
    }
    if (++b->n_up == b->options.n_shards) {
        e = b->layout.recorded ? ERR_OK
                               : layout_record(b->env, b->dir, &b->layout);
        if (e != ERR_OK) {
            broker_fail(b, "the data directory %s cannot be written: %s",
                        b->dir, err_text(e));
            return;
        }
        for (unsigned i = 0; i < b->n_up; i++) {
            b->transports[i] = b->shards[i]->transport;
        }
        for (unsigned i = 0; i < b->n_up; i++) {
            transport_set_shards(b->transports[i], b->transports, b->n_up);
        }
        clock_monitor_start(b);
        store_monitor_start(b);
        if (peer_history_open(b)) {
            struct env *env = b->env;
            start_metadata(b);
            env_forbid_files(env, true);
        }
    }
}

/* With a foreign WAL, the broker would vote as another replica, or without the
 * votes and records that it has acknowledged. */
static void check_owner(void *arg, const struct group_creation *creation)
{
    struct shard_start *start = arg;
    const struct broker_shard *s = start->shard;
    const struct broker *b = s->broker;
    char dir[BROKER_PATH_SIZE];
    /* The metadata reports a missing meta.properties. */
    bool other_broker =
        b->identity.state != IDENTITY_EMPTY &&
        !uuid_equal(&creation->directory, &b->identity.directory);
    bool other_shard =
        partition_id_shard(&creation->id, b->options.n_shards) != s->index;
    if (start->status == ERR_OK && (other_broker || other_shard)) {
        layout_shard_dir(&b->layout, b->dir, s->index, dir);
        log_error("broker",
                  "the WAL in %s was written %s; restore the files that belong "
                  "together, or replace the disk",
                  dir,
                  other_broker
                      ? "in a different data directory than meta.properties"
                      : "by another shard");
        start->status = ERR_CORRUPT;
    }
}

static void shard_begin(struct env_post *post)
{
    struct shard_start *start = post->arg;
    struct broker_shard *s = start->shard;
    start->status = shard_open(s);
    if (start->status == ERR_OK) {
        raft_host_recovered(s->host, check_owner, start);
    }
    env_forbid_files(s->env, s->index > 0); /* shard 0: see shard_is_up */
    start->post = (struct env_post){.cb = shard_is_up, .arg = start};
    env_post(s->broker->env, &start->post);
}

/* Reads the listeners. Who starts the broker wrote the machine's name where one
 * is told to others; without it (tests) it is localhost. False after fail. */
static bool read_listeners(struct broker *b)
{
    struct config_listeners *l = &b->addresses;
    char why[512];
    if (config_listeners_read(b->config, l, why, sizeof why) != ERR_OK) {
        broker_fail(b, "%s", why);
        return false;
    }
    for (int i = 0; i < l->n; i++) {
        if (l->advertised[i].host[0] == '\0') {
            snprintf(l->advertised[i].host, sizeof l->advertised[i].host,
                     "localhost");
        }
    }
    if (l->peer_advertised[0] == ':') {
        char port[16];
        snprintf(port, sizeof port, "%.15s", l->peer_advertised);
        snprintf(l->peer_advertised, sizeof l->peer_advertised, "localhost%s",
                 port);
    }
    return true;
}

/* The first of log.dirs, which says who the broker is, then the others. */
static bool open_data_dirs(struct broker *b)
{
    char why[1024], first[LIMIT_PATH];
    if (config_log_dirs_check(b->config, why, sizeof why) != ERR_OK ||
        data_dirs_check_first(b->env, b->config, why, sizeof why) != ERR_OK) {
        broker_fail(b, "%s", why);
        return false;
    }
    (void)config_log_dir(b->config, 0, first);
    snprintf(b->dir, sizeof b->dir, "%.*s", (int)sizeof b->dir - 1, first);
    enum err e = env_dir_make(b->env, b->dir);
    if (e != ERR_OK) {
        broker_fail(b, "cannot create the data directory %s: %s", b->dir,
                    err_text(e));
        return false;
    }
    e = env_dir_lock(b->env, b->dir);
    if (e != ERR_OK) {
        if (e == ERR_BUSY) {
            broker_fail(b,
                        "the data directory %s is in use by another running "
                        "broker; stop that broker or change log.dirs",
                        b->dir);
        } else {
            broker_fail(b, "cannot lock the data directory %s: %s", b->dir,
                        err_text(e));
        }
        return false;
    }
    node_id node = (node_id)broker_config_int(b->config, "node.id");
    e = identity_load(b->env, b->dir, node, NULL, &b->identity, why,
                      sizeof why);
    if (e == ERR_OK) {
        e = data_dirs_open(b->env, b->config, &b->identity, b->options.n_shards,
                           &b->dirs, why, sizeof why);
    }
    if (e != ERR_OK) {
        broker_fail(b, "%s", why);
        return false;
    }
    return true;
}

/* The shards' directories are known: each begins on its own thread. */
static void layout_known(void *arg, const struct layout *layout,
                         const char *sentence)
{
    struct broker *b = arg;
    if (layout == NULL) {
        broker_fail(b, "%s", sentence);
        return;
    }
    b->layout = *layout;
    if (!layout->recorded && b->identity.state == IDENTITY_FORMED) {
        broker_fail(b,
                    "The file `shards` is missing from the data directory %s, "
                    "and other files may be missing too. Restore the directory "
                    "from a backup, or start with an empty directory and run "
                    "`flotilla node replace-disk`.",
                    b->dir);
        return;
    }
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        struct broker_shard *s = mem_zalloc(sizeof *s);
        s->broker = b;
        s->index = i;
        s->env = b->options.envs[i];
        s->own_image = image_new();
        if (b->options.levels != NULL) {
            image_set_levels(s->own_image, *b->options.levels);
        }
        s->image = s->own_image;
        b->shards[i] = s;
    }
    broker_check(b);
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        struct shard_start *start = mem_zalloc(sizeof *start);
        start->shard = b->shards[i];
        start->post = (struct env_post){.cb = shard_begin, .arg = start};
        env_post(b->shards[i]->env, &start->post);
    }
}

static void begin(struct env_deferred *d)
{
    struct broker *b = d->arg;
    const struct broker_config *c = b->config;
    char why[1024];
    if (!read_listeners(b) || !open_data_dirs(b)) {
        return;
    }
    if ((b->identity.state != IDENTITY_FORMED &&
         read_bootstrap_users(b, why, sizeof why) != ERR_OK) ||
        b->options.front->prepare(b->front_shared, b->env, why, sizeof why) !=
            ERR_OK) {
        broker_fail(b, "%s", why);
        return;
    }
    struct layout_options options = {
        .env = b->env,
        .dir = b->dir,
        .n_shards = b->options.n_shards,
        .log_buffer_bytes = (uint64_t)broker_config_int(c, "log.buffer.bytes"),
        .wal_file_bytes = (uint64_t)broker_config_int(c, "wal.file.bytes"),
        .wal_bytes_max = (uint64_t)broker_config_int(c, "wal.bytes.max"),
    };
    layout_adopt(&options, layout_known, b);
}

/* For people who size a machine, and for the test of it. */
static void tell_memory(const struct broker *b)
{
    log_info("net",
             "memory limit computed from the configuration bytes_max=%llu "
             "bytes_for_each_connection=%llu bytes_for_each_partition=%llu",
             (unsigned long long)memory_bound(b->config, b->options.n_shards,
                                              memory_peers(b->config), 0, 0),
             (unsigned long long)memory_connection(b->config),
             (unsigned long long)MEMORY_PARTITION);
}

struct broker *broker_start(const struct broker_options *options)
{
    ASSERT(options->n_shards >= 1 && options->n_shards <= BROKER_SHARDS_MAX);
    struct broker *b = mem_zalloc(sizeof *b);
    b->options = *options;
    b->config = options->config;
    b->compaction_memory.n_shards = options->n_shards;
    b->front_shared = options->front->new_shared(b->config);
    b->env = options->envs[0];
    atomic_init(&b->controller, -1);
    atomic_init(&b->hurry, false);
    b->move_limits.all = rate_limit_new(COPY_RATE_INITIAL, MOVE_LIMIT_SAVED_MS);
    b->move_limits.throttled = rate_limit_new(UINT64_MAX, MOVE_LIMIT_SAVED_MS);
    b->relocation_limit = rate_limit_new(UINT64_MAX, RELOCATION_POLL_MS);
    snprintf(b->waiting, sizeof b->waiting, "recovering the write-ahead log");
    tell_memory(b);
    env_timer_init(b->env, &b->loads_timer, listen_when_loaded, b);
    b->begin = (struct env_deferred){.cb = begin, .arg = b};
    env_defer(b->env, &b->begin);
    return b;
}

void broker_free(struct broker *b)
{
    start_check_stop(b);
    env_timer_stop(&b->loads_timer);
    peer_history_free(b);
    store_monitor_free(b);
    clock_monitor_free(b);
    if (b->metadata != NULL) {
        metadata_free(b->metadata);
    }
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        if (b->shards[i] != NULL) {
            shard_free(b->shards[i]);
        }
    }
    broker_reconfigure_free(b);
    self_check_free(b->self_check);
    b->options.front->free_shared(b->front_shared);
    buffer_free(&b->bootstrap_users);
    buffer_free(&b->image_batches);
    data_dirs_free(b->dirs);
    rate_limit_free(b->move_limits.all);
    rate_limit_free(b->move_limits.throttled);
    rate_limit_free(b->relocation_limit);
    mem_free(b);
}
