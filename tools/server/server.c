#include "tools/server/server.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/env/env_uv.h"
#include "base/env/loop/watchdog.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker.h"
#include "broker/disk/layout.h"
#include "broker/resources.h"
#include "broker/shard/shard.h"
#include "config/listeners.h"
#include "config/log_dirs.h"
#include "http/front.h"
#include "metadata/member/identity.h"
#include "monitoring/admin_port.h"
#include "tools/server/config_load.h"
#include "tools/server/known_hosts.h"
#include "tools/server/notify.h"
#include "tools/server/reload.h"
#include "tools/server/self_monitor.h"
#include "tools/server/server_check.h"
#include "tools/server/tier_store.h"
#include "tools/version.h"

/* People want to know what a start waits for, soon and then now and then. */
#define WAIT_FIRST_MS 2000
#define WAIT_AGAIN_MS 10000

const struct cli_option server_options[] = {
    {"config", 0, "FILE",
     "configuration file, in Kafka's server.properties format"},
    {"seeds", 0, "HOST:PORT,...",
     "peer addresses of the brokers that form the cluster, or of members of "
     "the cluster to join"},
    {"define", 'D', "KEY=VALUE",
     "set a configuration key; the last value wins"},
    {"strict-config", 0, NULL, "treat unknown keys as errors"},
    {"check", 0, NULL,
     "validate the configuration and print it, without starting the broker"},
    CLI_OUTPUT_OPTION,
    {0}};

struct server {
    const struct cli *cli;
    struct broker_config *config;
    struct broker_config *asked; /* the reload's, once there is one */
    struct broker_front front;
    struct broker *broker;
    struct object_store *store;
    struct reload *reload;
    struct self_monitor *self_monitor;
    bool read_a_stream; /* as in config_loaded */
    unsigned n_shards;
    struct env *envs[BROKER_SHARDS_MAX];
    struct env *admin_env;
    struct admin_port *admin;
    struct watchdog *watchdog; /* in admin_env */
    struct env_deferred started;
    struct env_timer waiting;
    bool ready, manager_knows; /* that it runs */
    int n_signals;
    char pid_path[LIMIT_PATH];
};

/* ---- its log ------------------------------------------------------------- */
static bool log_is_json;

static void log_as(const char *format, const char *level)
{
    log_is_json = strcmp(format, "json") == 0;
    env_uv_log_json(log_is_json);
    bool known = log_set_level_named(level);
    ASSERT(known); /* the table of keys has these names */
}

/* Where the log is for programs, so is this. */
static void complain(const char *line)
{
    static const char prefix[] = "flotilla server: ";
    if (log_is_json) {
        bool has = strncmp(line, prefix, strlen(prefix)) == 0;
        log_error("server", "%s", has ? line + strlen(prefix) : line);
    } else {
        env_uv_print(STDERR_FILENO, line);
    }
}

/* ---- what the broker tells ----------------------------------------------- */

static void on_configured(void *arg, struct broker *broker)
{
    (void)arg;
    log_as(broker_setting(broker, "log.format"),
           broker_setting(broker, "log.level"));
}

static void on_ready(void *arg, struct broker *broker)
{
    struct server *s = arg;
    s->ready = true;
    self_monitor_check(s->self_monitor); /* the metadata is current now */
    env_timer_stop(&s->waiting);
    admin_port_serving(s->admin);
    /* tools that start Kafka in containers wait for this wording */
    log_info("server", "Transitioning from RECOVERY to RUNNING");
    log_info("server",
             "ready, committed records are fsynced on a majority of replicas "
             "address=%s",
             broker_address(broker));
    /* In one write: `flotilla dev` reads the URL as soon as it sees "ready". */
    char url[LIMIT_ADDRESS + 20] = "", registry[sizeof url] = "";
    char line[3 * sizeof url + 64];
    bool has_console = http_front_url(broker, url, sizeof url);
    bool has_registry =
        http_front_registry_url(broker, registry, sizeof registry);
    snprintf(line, sizeof line, "ready: %s%s%s%s%s", broker_address(broker),
             has_console ? "\nconsole: " : "", url,
             has_registry ? "\nregistry: " : "", registry);
    env_uv_print(STDOUT_FILENO, line);
    notify("READY=1\nSTATUS=Serving clients at %s", broker_address(broker));
    s->manager_knows = true;
    if (strncmp(broker_config_source(s->config, "listeners"), "KAFKA_", 6) ==
        0) {
        /* or for one of these: the environment is that of Kafka's images */
        snprintf(line, sizeof line,
                 "[KafkaServer id=%s] started; Kafka Server started",
                 broker_config_get(s->config, "node.id"));
        env_uv_print(STDOUT_FILENO, line);
    }
}

/* Other threads may run, so nothing is torn down: the log is made for that. */
static void on_failed(void *arg, const char *sentence)
{
    struct server *s = arg;
    notify("STATUS=%s", sentence);
    int status = cli_fail(s->cli, EXIT_FAILED, "%s", sentence);
    env_uv_log_flush();
    _exit(status);
}

static void on_stopped(void *arg)
{
    struct server *s = arg;
    for (unsigned i = 0; i < s->n_shards; i++) {
        env_uv_stop(s->envs[i]);
    }
}

static void on_waiting(struct env_timer *timer)
{
    struct server *s = timer->arg;
    const char *what = broker_waiting_for(s->broker);
    if (what[0] == '\0') {
        what =
            "waiting for a majority of the metadata voters; they must be "
            "running at their previous addresses";
    }
    log_info("server", "not ready yet: %s", what);
    /* It does its part: who starts one machine after the other need not wait
     * for the last. */
    bool runs = broker_is_open(s->broker);
    notify("%sSTATUS=Not ready yet: %s",
           runs && !s->manager_knows ? "READY=1\n" : "", what);
    s->manager_knows = s->manager_knows || runs;
    env_timer_start(timer, WAIT_AGAIN_MS);
}

/* Where everything of this broker is, for whoever has only the log. */
static void tell_where(const struct server *s)
{
    char *data = path_absolute(broker_data_dir(s->broker));
    char cluster[UUID_TEXT_SIZE] = "none-yet", why[1024];
    struct identity identity;
    if (identity_look(s->envs[0], data,
                      (node_id)broker_config_int(s->config, "node.id"),
                      &identity, why, sizeof why) == ERR_OK &&
        identity.state == IDENTITY_FORMED) {
        uuid_format(&identity.cluster, cluster);
    }
    log_info("server",
             "starting node=%s cluster=%s shards=%u listeners=%s "
             "peer_listener=%s data=%s",
             broker_config_get(s->config, "node.id"), cluster, s->n_shards,
             LOG_VALUE(broker_config_get(s->config, "listeners")),
             broker_config_get(s->config, "peer.listener"), LOG_VALUE(data));
    mem_free(data);
}

static void start_admin(struct server *s)
{
    struct config_listeners l;
    char why[512];
    if (config_listeners_read(s->config, &l, why, sizeof why) != ERR_OK) {
        return; /* the broker tells it */
    }
    char socket[LIMIT_PATH];
    snprintf(socket, sizeof socket, "%s/" ADMIN_SOCKET,
             broker_data_dir(s->broker));
    const struct env_uv_options loop = {.no_shard = true};
    struct admin_port_options options = {.env = env_uv_new(&loop),
                                         .broker = s->broker,
                                         .n_shards = s->n_shards,
                                         .shards = s->envs,
                                         .address = l.admin_listen,
                                         .socket = socket,
                                         .version = FLOTILLA_RELEASE,
                                         .commit = cli_commit()};
    s->admin_env = options.env;
    s->admin = admin_port_new(&options);
    s->watchdog = watchdog_start(s->admin_env, s->envs, s->n_shards);
    env_uv_thread_start(s->admin_env);
}

static void stop_admin(struct server *s)
{
    if (s->admin != NULL) {
        env_uv_stop(s->admin_env);
        env_uv_thread_join(s->admin_env);
    }
}

/* After the broker's first step: the data directory is ours. */
static void on_started(struct env_deferred *d)
{
    struct server *s = d->arg;
    char text[32];
    tell_where(s);
    snprintf(text, sizeof text, "%ld\n", (long)getpid());
    /* A container with read-only files needs none: its process is known. */
    if (!file_write_atomic(s->pid_path, text) && errno != EROFS) {
        log_warn("server", "cannot write the pid file %s: %s", s->pid_path,
                 strerror(errno));
    }
    start_admin(s);
    known_hosts_keep();
}

static void on_signal(void *arg, int signo)
{
    struct server *s = arg;
    if (signo == SIGHUP) {
        if (s->n_signals == 0) {
            reload_begin(s->reload);
            self_monitor_check(s->self_monitor);
        }
        return;
    }
    s->n_signals++;
    reload_stop(s->reload);
    self_monitor_stop(s->self_monitor);
    notify("STOPPING=1\nSTATUS=Transferring leadership");
    log_info("server", s->n_signals == 1 ? "stopping" : "stopping now");
    if (s->n_signals > 2) {
        env_uv_log_flush();
        _exit(EXIT_FAILED);
    }
    env_timer_stop(&s->waiting);
    broker_stop(s->broker);
}

/* ---- running ------------------------------------------------------------- */

/* A layout that cannot be read is for the broker to complain about. */
unsigned server_fit(struct env *env, struct broker_config *config)
{
    struct layout layout = {0};
    struct env_uv_machine has = env_uv_machine("");
    struct machine m = {has.processors, has.memory, has.descriptors,
                        has.page_bytes};
    char first[LIMIT_PATH];
    if (!config_log_dir(config, 0, first) ||
        layout_read(env, first, &layout) != ERR_OK) {
        layout.n_shards = 0;
    }
    unsigned n_shards = resources_shards(&m, config, layout.n_shards);
    resources_fit(&m, config, n_shards);
    struct stream_limit streams = resources_streams(&m, config, n_shards);
    stream_limit_set(streams);
    log_info("server",
             "detected resource limits processors=%u memory=%" PRIu64
             " open_files=%" PRIu64 " connections_max=%" PRIu64,
             m.processors, m.memory, m.descriptors, streams.max);
    if (has.file_bytes != UINT64_MAX) {
        log_warn("server",
                 "a file size limit is set, and the broker is killed if a file "
                 "exceeds it; remove the limit (ulimit -f, or LimitFSIZE in "
                 "systemd) bytes=%" PRIu64,
                 has.file_bytes);
    }
    return n_shards;
}

/* What the system says here, the broker can no longer tell. The first directory
 * must be there; the broker can do without the others. */
static bool prepare_directory(struct server *s)
{
    char data[LIMIT_PATH] = "";
    (void)config_log_dir(s->config, 0, data);
    char *parent = path_parent(data);
    const char *used = parent;
    bool ok = path_make_directory(parent);
    if (ok) {
        used = data;
        ok = path_make_directory(data) && path_is_directory(data) &&
             access(data, R_OK | W_OK | X_OK) == 0;
    }
    if (!ok) {
        cli_fail(
            s->cli, EXIT_FAILED,
            "The data directory %s cannot be used: %s. Make it a directory "
            "that this user (uid %ld) can read and write, or change log.dirs.",
            used, strerror(errno), (long)geteuid());
    }
    snprintf(s->pid_path, sizeof s->pid_path, "%s/pid", parent);
    mem_free(parent);
    return ok;
}

static bool open_store(struct server *s)
{
    char why[OBJECT_MESSAGE_MAX];
    bool ok = tier_store_open(s->config, &s->store, why, sizeof why);
    if (!ok) {
        cli_fail(s->cli, EXIT_FAILED, "Cannot use tier.url. %s", why);
    }
    return ok;
}

/* Before anybody could wait for it. */
static void know_own_names(const struct broker_config *config)
{
    struct config_listeners l;
    char why[1024], host[LIMIT_ADDRESS];
    int32_t port;
    if (config_listeners_read(config, &l, why, sizeof why) != ERR_OK) {
        return; /* the broker says it */
    }
    for (int i = 0; i < l.n; i++) {
        env_uv_know(l.listen[i].host);
    }
    if (config_address_split(l.peer_listen, host, sizeof host, &port)) {
        env_uv_know(host);
    }
}

/* Where they are missing later, nobody could say why the process ended. */
static bool threads_are_there(const struct server *s)
{
    unsigned n = 2 * s->n_shards + 4 * ENV_UV_THREADS;
    if (!env_uv_threads_possible(n)) {
        cli_fail(s->cli, EXIT_FAILED,
                 "Cannot start the %u threads that the broker needs. Raise the "
                 "process limit (ulimit -u, TasksMax in systemd, or the "
                 "container's pids limit).",
                 n);
        return false;
    }
    return true;
}

/* Under a tight process limit the pools stay small, because they could take the
 * threads that the shards need. */
static void size_pools(const struct server *s)
{
    unsigned each = env_uv_pool_threads(s->n_shards);
    unsigned all = 2 * s->n_shards + 4 * each;
    if (each == ENV_UV_THREADS || env_uv_threads_possible(all)) {
        env_uv_pools_resize(each);
        return;
    }
    log_warn("broker",
             "the process limit does not allow %u threads, so all shards share "
             "%d for reads and %d for other file I/O. Raise the limit",
             all, ENV_UV_THREADS, ENV_UV_THREADS);
}

static void serve(struct server *s)
{
    bool io_uring = broker_config_bool(s->config, "io.uring.enable");
    struct env_uv_options shard0 = {
        .on_signal = on_signal, .arg = s, .io_uring = io_uring};
    if (getenv("ABORT_ON_EVENT_LOOP_FILE_IO") != NULL) { /* tests set it */
        env_make_file_rule_fatal();
    }
    known_hosts_load(s->config);
    know_own_names(s->config);
    s->envs[0] = env_uv_new(&shard0);
    s->n_shards = server_fit(s->envs[0], s->config);
    if (!threads_are_there(s)) {
        env_uv_free(s->envs[0]);
        return;
    }
    size_pools(s);
    uint32_t strangers = resources_strangers(env_uv_machine("").descriptors);
    s->front = http_front();
    struct broker_options options = {.front = &s->front,
                                     .strangers_max = strangers,
                                     .n_shards = s->n_shards,
                                     .config = s->config,
                                     .store = s->store,
                                     .ready = on_ready,
                                     .failed = on_failed,
                                     .stopped = on_stopped,
                                     .configured = on_configured,
                                     .arg = s};
    for (unsigned i = 0; i < s->n_shards; i++) {
        struct env_uv_options others = {.shard = i, .io_uring = io_uring};
        s->envs[i] = i == 0 ? s->envs[0] : env_uv_new(&others);
        options.envs[i] = s->envs[i];
    }
    s->broker = broker_start(&options);
    s->reload = reload_new(s->cli, s->envs[0], s->broker, s->asked);
    s->asked = NULL;
    s->self_monitor = self_monitor_new(s->read_a_stream ? NULL : s->cli,
                                       s->envs[0], s->broker);
    s->started = (struct env_deferred){.cb = on_started, .arg = s};
    env_defer(s->envs[0], &s->started);
    env_timer_init(s->envs[0], &s->waiting, on_waiting, s);
    env_timer_start(&s->waiting, WAIT_FIRST_MS);
    for (unsigned i = 1; i < s->n_shards; i++) {
        env_uv_thread_start(s->envs[i]);
    }
    env_uv_run(s->envs[0]);
    for (unsigned i = 1; i < s->n_shards; i++) {
        env_uv_thread_join(s->envs[i]);
    }
    env_timer_stop(&s->waiting);
    self_monitor_stop(s->self_monitor);
    stop_admin(s);
    watchdog_free(s->watchdog);
    broker_free(s->broker);
    if (s->admin != NULL) {
        admin_port_free(s->admin);
        env_uv_free(s->admin_env);
    }
    for (unsigned i = 0; i < s->n_shards; i++) {
        env_uv_free(s->envs[i]);
    }
    reload_free(s->reload);
    self_monitor_free(s->self_monitor);
}

/* False: it is refused, and why was told. */
static bool configure(struct server *s)
{
    struct config_loaded loaded;
    config_load(s->cli, false, &loaded);
    log_as(broker_config_get(loaded.asked, "log.format"),
           broker_config_get(loaded.asked, "log.level"));
    config_loaded_tell(&loaded);
    if (loaded.config == NULL) {
        notify("STATUS=%s", loaded.refusal);
        cli_fail(s->cli, EXIT_FAILED, "%s", loaded.refusal);
        config_loaded_free(&loaded);
        return false;
    }
    s->config = loaded.config;
    s->asked = loaded.asked;
    s->read_a_stream = loaded.read_a_stream;
    buffer_free(&loaded.told);
    return true;
}

int server_run(struct cli *cli)
{
    struct server s = {.cli = cli};
    if (cli_has(cli, "check")) {
        return server_check(cli);
    }
    /* for `top` and `pgrep`, also where `flotilla dev` started it as "exe" */
    prctl(PR_SET_NAME, "flotilla");
    log_set_sink(env_uv_log_sink, NULL);
    env_uv_log_begin();
    cli_complaints_to(complain);
    /* tools that turn logs over send them; they shall not end a broker */
    signal(SIGUSR1, SIG_IGN);
    signal(SIGUSR2, SIG_IGN);
    if (!configure(&s)) {
        return EXIT_FAILED;
    }
    if (prepare_directory(&s) && open_store(&s)) {
        serve(&s);
        object_store_close(s.store);
        if (pid_file_read(s.pid_path) == (long)getpid()) {
            unlink(s.pid_path);
        }
        log_info("server", "stopped");
    }
    broker_config_free(s.config);
    broker_config_free(s.asked);
    return s.n_signals > 0 ? EXIT_DONE : EXIT_FAILED;
}
