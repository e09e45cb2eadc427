#include "tools/commands/dev/dev.h"

#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "base/limits.h"
#include "base/mem.h"
#include "config/limits.h"
#include "config/listeners.h"
#include "config/path.h"
#include "http/registry/routes.h"
#include "tools/server/config_load.h"
#include "tools/commands/dev/dev_secure.h"
#include "tools/commands/dev/local_broker.h"
#include "tools/client/probe.h"
#include "tools/client/profile/profile.h"

#define TELL_WAITING_S 10
#define BROKERS_MAX LIMIT_SEEDS /* all of them form the cluster */
/* Between two looks at the brokers: while they start, and later. */
#define POLL_STARTING_MS 10
#define POLL_MS 500
/* A broker that does not stop in this time is killed. */
#define STOP_MS 30000
#define PROBE_MS 1000
#define LOG_LINE 1024
#define FULL_BYTES (1 << 20) /* a disk that has less is full */
#define ADMIN_KEY "admin.listener"
#define TIER_FOLDER "tier" /* the object store that the brokers share */
#define HTTP_KEY "http.listener"
#define HTTP_PORT 8082
#define REGISTRY_KEY "schema.registry.listener"

const struct cli_option dev_options[] = {
    {"brokers", 'n', "COUNT", "number of brokers (default 3)"},
    {"port", 0, "PORT", "port of the first broker (default 9092)"},
    {"data", 0, "DIR", "directory for data and logs (default ./flotilla-data)"},
    {"ephemeral", 0, NULL, "use a temporary directory, removed at the end"},
    {"secure", 0, NULL,
     "require TLS and a password; clients use DIR/client.properties"},
    {"define", 'D', "KEY=VALUE", "set a configuration key on every broker"},
    {0}};

const char dev_more[] =
    "Broker N listens on PORT+N-1 and serves metrics on port 9643+N (with -D\n"
    "admin.listener=HOST:PORT, on PORT+N-1). Its data, server.properties, pid\n"
    "and broker.log are in DIR/broker-N. The line \"ready: HOST:PORT,...\" is\n"
    "printed when all brokers accept requests. Ctrl-C stops them.\n"
    "The console and the REST API are on port 8081+N (with -D\n"
    "http.listener=HOST:PORT, on PORT+N-1; an empty value disables them).\n"
    "The line \"registry: URL\" names the schema registry, which is under the\n"
    "REST API and on a free port (or -D schema.registry.listener=HOST:PORT).\n"
    "A broker that exits is reported, but not restarted. To restart it:\n"
    "  flotilla server --config DIR/broker-N/server.properties\n"
    "{n} in a -D value stands for the broker's id, as in -D\n"
    "broker.rack=rack-{n}.\n"
    "--secure generates certificates at the first start, and the super user\n"
    "admin with the password in DIR/password. Connect with --command-config\n"
    "DIR/client.properties, also from Kafka's tools, or kcat -F\n"
    "DIR/kcat.conf.\n";

struct dev_broker {
    int number;
    pid_t child;       /* 0: it ended */
    long adopted;      /* process that was started by hand; 0: none */
    bool by_hand;      /* it was, once */
    bool dead;         /* reported as such */
    int status;        /* of the child, once it ended */
    int registry_port; /* reserved for it, or 0 */
    long log_was;      /* size of broker.log when the child was started */
    char dir[LIMIT_PATH - 64];
};

struct dev {
    struct cli *cli;
    bool secure;
    int n, port;
    bool ready;
    char dir[LIMIT_PATH - 128];
    struct dev_broker brokers[BROKERS_MAX];
    sigset_t signals;
};

/* ---- server.properties --------------------------------------------------- */

/* `{n}` in a value stands for the broker's number. */
static void put(FILE *f, const char *key, const char *value, int number)
{
    fprintf(f, "%s=", key);
    for (; *value != '\0'; value++) {
        if (strncmp(value, "{n}", 3) == 0) {
            fprintf(f, "%d", number);
            value += 2;
        } else if (*value == '\n') {
            fputs("\\n", f);
        } else {
            fprintf(f, *value == '\\' ? "\\%c" : "%c", *value);
        }
    }
    fputc('\n', f);
}

/* Brokers on one machine cannot share a port: number N gets N - 1 more. */
static void put_address(FILE *f, const char *key, const char *address,
                        int number)
{
    char host[LIMIT_ADDRESS];
    int32_t port;
    if (!config_address_split(address, host, sizeof host, &port) || port == 0 ||
        strstr(address, "{n}") != NULL) {
        put(f, key, address, number);
        return;
    }
    bool v6 = strchr(host, ':') != NULL;
    fprintf(f, "%s=%s%s%s:%d\n", key, v6 ? "[" : "", host, v6 ? "]" : "",
            (int)port + number - 1);
}

static void put_number(FILE *f, const char *key, int value)
{
    fprintf(f, "%s=%d\n", key, value);
}

/* The last value that -D gives the key, or NULL. */
static const char *defined(const struct dev *dev, const char *wanted)
{
    const char *text, *last = NULL;
    for (int i = 0; (text = cli_value_at(dev->cli, "define", i)) != NULL; i++) {
        char key[CONFIG_NAME_MAX];
        const char *value =
            cli_key_value(dev->cli, "define", text, key, sizeof key);
        last = strcmp(key, wanted) == 0 ? value : last;
    }
    return last;
}

static void put_registry(FILE *f, const struct dev *dev,
                         const struct dev_broker *b)
{
    const char *address = defined(dev, REGISTRY_KEY);
    if (address != NULL && address[0] != '\0') {
        put_address(f, REGISTRY_KEY, address, b->number);
    } else if (b->registry_port != 0) {
        fprintf(f, REGISTRY_KEY "=127.0.0.1:%d\n", b->registry_port);
    }
}

static void put_properties(FILE *f, const struct dev *dev,
                           const struct dev_broker *b)
{
    int replicas = dev->n < 3 ? dev->n : 3;
    fputs("# Written by `flotilla dev` at every start.\n", f);
    put_number(f, "node.id", b->number);
    fprintf(f, "listeners=%s://127.0.0.1:%d\n",
            dev->secure ? "SASL_SSL" : "PLAINTEXT", dev->port + b->number - 1);
    if (dev->secure) {
        dev_secure_put(f, dev->cli, dev->dir);
    }
    fprintf(f, "peer.listener=127.0.0.1:%d\n",
            dev->port + dev->n + b->number - 1);
    fputs("seeds=", f);
    for (int i = 0; dev->n > 1 && i < dev->n; i++) {
        fprintf(f, "%s127.0.0.1:%d", i > 0 ? "," : "", dev->port + dev->n + i);
    }
    fputc('\n', f);
    dev_put_path(f, "log.dirs", b->dir, "data");
    fputs("auto.create.topics.enable=true\nshards=1\n", f);
    /* who tries something out does not wait for members that may still come */
    put_number(f, "group.initial.rebalance.delay.ms", 0);
    put_number(f, "topic.delete.grace.ms", 3600000);
    char url[LIMIT_PATH];
    snprintf(url, sizeof url, "file://%s", dev->dir);
    dev_put_path(f, "tier.url", url, TIER_FOLDER);
    put_number(f, "tier.upload.interval.ms", 10000);
    put_number(f, "default.replication.factor", replicas);
    put_number(f, "offsets.topic.replication.factor", replicas);
    fputs(HTTP_KEY ".required=false\n", f);
    /* unless --port has taken these ports */
    if (dev->port >= HTTP_PORT + dev->n ||
        dev->port + 2 * dev->n <= HTTP_PORT) {
        fprintf(f, HTTP_KEY "=127.0.0.1:%d\n", HTTP_PORT + b->number - 1);
    }
    put_registry(f, dev, b);
    put_address(f, ADMIN_KEY,
                config_key_find(CONFIG_BROKER, ADMIN_KEY)->default_value,
                b->number);
    const char *text;
    for (int i = 0; (text = cli_value_at(dev->cli, "define", i)) != NULL; i++) {
        char key[CONFIG_NAME_MAX];
        const char *value =
            cli_key_value(dev->cli, "define", text, key, sizeof key);
        if (strcmp(key, ADMIN_KEY) == 0 || strcmp(key, HTTP_KEY) == 0) {
            put_address(f, key, value, b->number);
        } else if (strcmp(key, REGISTRY_KEY) != 0) {
            put(f, key, value, b->number);
        }
    }
}

static bool write_properties(const struct dev *dev, const struct dev_broker *b)
{
    char *text = NULL;
    size_t size = 0;
    FILE *f = open_memstream(&text, &size);
    if (f == NULL) {
        return false;
    }
    put_properties(f, dev, b);
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/server.properties", b->dir);
    /* on a full disk the one that is there may do */
    bool ok = fclose(f) == 0 &&
              (file_write_atomic(path, text) || file_has(path, text));
    free(text);
    return ok;
}

/* ---- processes ----------------------------------------------------------- */

static bool start_broker(struct dev *dev, struct dev_broker *b)
{
    char store[LIMIT_PATH];
    snprintf(store, sizeof store, "%s/" TIER_FOLDER, dev->dir);
    (void)path_make_directory(store); /* the broker reports a missing store */
    /* The socket stays open, so that a restarted broker gets the port again. */
    if (defined(dev, REGISTRY_KEY) == NULL) {
        (void)local_port_bind(INADDR_LOOPBACK, &b->registry_port);
    }
    if (!path_make_directory(b->dir) || !write_properties(dev, b)) {
        cli_fail(dev->cli, EXIT_FAILED, "Cannot write to the directory %s: %s.",
                 b->dir, strerror(errno));
        return false;
    }
    char log[LIMIT_PATH];
    struct stat st;
    snprintf(log, sizeof log, "%s/broker.log", b->dir);
    b->log_was = stat(log, &st) == 0 ? (long)st.st_size : 0;
    pid_t pid = local_broker_start(dev->cli, b->dir, environ);
    if (pid < 0) {
        cli_fail(dev->cli, EXIT_FAILED,
                 "Cannot start the process of broker %d: %s.", b->number,
                 strerror(errno));
        return false;
    }
    b->child = pid;
    return true;
}

/* Whether one of a process' arguments is this broker's server.properties. */
static bool has_config(long pid, const struct dev_broker *b)
{
    char path[LIMIT_PATH], args[LIMIT_PATH], cwd[LIMIT_PATH];
    char wanted[PATH_MAX], found[PATH_MAX], named[2 * LIMIT_PATH];
    snprintf(path, sizeof path, "%s/server.properties", b->dir);
    if (realpath(path, wanted) == NULL) {
        return false;
    }
    snprintf(path, sizeof path, "/proc/%ld/cwd", pid);
    ssize_t n_cwd = readlink(path, cwd, sizeof cwd - 1);
    cwd[n_cwd < 0 ? 0 : n_cwd] = '\0';
    snprintf(path, sizeof path, "/proc/%ld/cmdline", pid);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return false;
    }
    size_t n = fread(args, 1, sizeof args - 1, f);
    args[n] = '\0';
    fclose(f);
    for (const char *arg = args; arg < args + n; arg += strlen(arg) + 1) {
        const char *value = strncmp(arg, "--config=", 9) == 0 ? arg + 9 : arg;
        snprintf(named, sizeof named, "%s%s%s", *value == '/' ? "" : cwd,
                 *value == '/' ? "" : "/", value);
        if (realpath(named, found) != NULL && strcmp(found, wanted) == 0) {
            return true;
        }
    }
    return false;
}

/* A process that was started by hand for this broker; 0: none. The pid file
 * may be stale and its number another's, so the command line is looked at. */
static long process_by_hand(const struct dev_broker *b)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/pid", b->dir);
    long pid = pid_file_read(path);
    if (pid == 0 || pid == (long)b->child || kill((pid_t)pid, 0) != 0) {
        return 0;
    }
    return has_config(pid, b) ? pid : 0;
}

/* The last line a broker wrote since its start, usually why it ended. */
static void last_line(const struct dev_broker *b, char *out, size_t size)
{
    char path[LIMIT_PATH], tail[1024];
    out[0] = '\0';
    snprintf(path, sizeof path, "%s/broker.log", b->dir);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return;
    }
    if (fseek(f, -(long)(sizeof tail - 1), SEEK_END) != 0) {
        rewind(f);
    }
    if (ftell(f) < b->log_was) {
        (void)fseek(f, b->log_was, SEEK_SET);
    }
    size_t n = fread(tail, 1, sizeof tail - 1, f);
    fclose(f);
    while (n > 0 && tail[n - 1] == '\n') {
        n--;
    }
    tail[n] = '\0';
    const char *line = strrchr(tail, '\n');
    snprintf(out, size, "%s", line != NULL ? line + 1 : tail);
}

static void report_death(struct dev *dev, struct dev_broker *b)
{
    char how[64] = "", line[1024];
    if (b->by_hand) {
        /* no child: how it ended is not ours to know */
        snprintf(how, sizeof how, "again");
        b->status = 0;
    } else if (WIFSIGNALED(b->status)) {
        snprintf(how, sizeof how, "on signal %d", WTERMSIG(b->status));
    } else {
        snprintf(how, sizeof how, "with status %d", WEXITSTATUS(b->status));
    }
    cli_fail(dev->cli, EXIT_FAILED, "Broker %d exited %s.", b->number, how);
    last_line(b, line, sizeof line);
    if (WIFEXITED(b->status) && b->status != 0 && line[0] != '\0') {
        fprintf(stderr, "  %s/broker.log: %s\n", b->dir, line);
    }
    if (dev->ready) {
        fprintf(
            stderr,
            "  To restart it: flotilla server --config %s/server.properties\n",
            b->dir);
    }
}

/* Neither an exit of the broker's own, nor a signal that is sent to stop it. */
static bool is_crash(int status)
{
    if (!WIFSIGNALED(status)) {
        return WEXITSTATUS(status) > EXIT_USAGE;
    }
    int signo = WTERMSIG(status);
    return signo != SIGKILL && signo != SIGTERM && signo != SIGINT &&
           signo != SIGHUP;
}

/* Reports a crash at once, so that one during shutdown is not missed. */
static void reap(struct dev *dev)
{
    int status;
    pid_t pid;
    while ((pid = waitpid(-1, &status, WNOHANG)) > 0) {
        for (int i = 0; i < dev->n; i++) {
            struct dev_broker *b = &dev->brokers[i];
            if (b->child != pid) {
                continue;
            }
            b->child = 0;
            b->status = status;
            if (is_crash(status)) {
                report_death(dev, b);
                b->dead = true;
            }
        }
    }
}

/* Looks at every broker, tells what changed. Gives how many run. */
static int look(struct dev *dev)
{
    int running = 0;
    reap(dev);
    for (int i = 0; i < dev->n; i++) {
        struct dev_broker *b = &dev->brokers[i];
        b->adopted = b->child == 0 ? process_by_hand(b) : 0;
        bool runs = b->child != 0 || b->adopted != 0;
        b->by_hand = b->by_hand || b->adopted != 0;
        if (!runs && !b->dead) {
            report_death(dev, b);
        } else if (runs && b->dead) {
            fprintf(stderr, "Broker %d is running again as process %ld.\n",
                    b->number, b->adopted);
        }
        b->dead = !runs;
        running += runs;
    }
    return running;
}

/* Finds `text` in the broker's output since its start, and returns where it is
 * in `line`. NULL: it is not there. */
static const char *find_in_log(const struct dev_broker *b, const char *text,
                               char line[LOG_LINE])
{
    char path[LIMIT_PATH];
    const char *found = NULL;
    snprintf(path, sizeof path, "%s/broker.log", b->dir);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return NULL;
    }
    (void)fseek(f, b->log_was, SEEK_SET);
    line[0] = '\n'; /* so that `text` can match the start of a line */
    while (found == NULL && fgets(line + 1, LOG_LINE - 1, f) != NULL) {
        found = strstr(line, text);
    }
    fclose(f);
    return found;
}

/* The broker that we started says that it listens: on its port another's may
 * answer. */
static bool says_ready(const struct dev_broker *b)
{
    char line[LOG_LINE];
    return find_in_log(b, "\nready: ", line) != NULL;
}

/* ---- the whole ----------------------------------------------------------- */

static bool all_ready(const struct dev *dev)
{
    for (int i = 0; i < dev->n; i++) {
        struct probe p;
        char address[32];
        snprintf(address, sizeof address, "127.0.0.1:%d", dev->port + i);
        if (!says_ready(&dev->brokers[i]) ||
            !probe_broker(dev->cli, address, PROBE_MS, &p) ||
            p.n_brokers != dev->n || p.controller < 0) {
            return false;
        }
    }
    return true;
}

static void addresses_of(const struct dev *dev, char *out, size_t size)
{
    size_t n = 0;
    for (int i = 0; i < dev->n; i++) {
        n += (size_t)snprintf(out + n, size - n, "%s127.0.0.1:%d",
                              i > 0 ? "," : "", dev->port + i);
    }
}

/* The URL of the first broker that got its HTTP port. */
static void print_console(const struct dev *dev)
{
    char line[LOG_LINE];
    for (int i = 0; i < dev->n; i++) {
        const char *url = find_in_log(&dev->brokers[i], "\nconsole: ", line);
        if (url != NULL) {
            fputs(url + 1, stdout);
            return;
        }
    }
    if (find_in_log(&dev->brokers[0], "change `" HTTP_KEY "`", line) != NULL) {
        puts(
            "console: not available, because its ports cannot be opened. "
            "Choose others with -D " HTTP_KEY "=127.0.0.1:PORT.");
    }
}

/* Prefers the URL under the REST API to one with a free port, because it is the
 * same at every start. */
static void print_registry(const struct dev *dev)
{
    static const char console[] = "\nconsole: ";
    char line[LOG_LINE], rest_line[LOG_LINE];
    for (int i = 0; i < dev->n; i++) {
        const struct dev_broker *b = &dev->brokers[i];
        const char *own = find_in_log(b, "\nregistry: ", line);
        const char *rest = find_in_log(b, console, rest_line);
        if (own != NULL && rest != NULL && b->registry_port != 0) {
            rest += sizeof console - 1;
            printf("registry: %.*s" REGISTRY_PREFIX "\n",
                   (int)(strrchr(rest, '/') - rest), rest);
            return;
        }
        if (own != NULL) {
            fputs(own + 1, stdout);
            return;
        }
    }
}

static void print_ready(const struct dev *dev)
{
    char addresses[BROKERS_MAX * 24];
    addresses_of(dev, addresses, sizeof addresses);
    printf("ready: %s\n", addresses);
    print_console(dev);
    print_registry(dev);
    fflush(stdout);
}

/* False: a sentence was printed. */
static bool secure(struct dev *dev)
{
    char addresses[BROKERS_MAX * 24];
    dev->secure = cli_has(dev->cli, "secure");
    if (!dev->secure) {
        return true;
    }
    umask(077); /* passwords are in server.properties, too */
    if (!path_make_directory(dev->dir)) {
        cli_fail(dev->cli, EXIT_FAILED, "Cannot create the directory %s: %s.",
                 dev->dir, strerror(errno));
        return false;
    }
    addresses_of(dev, addresses, sizeof addresses);
    return dev_secure_prepare(dev->cli, dev->dir, addresses);
}

/* Waits for a signal; 0: none came. */
static int wait_signal(const struct dev *dev, long ms)
{
    struct timespec limit = {ms / 1000, ms % 1000 * 1000000};
    int signo = sigtimedwait(&dev->signals, NULL, &limit);
    return signo < 0 ? 0 : signo;
}

static void signal_all(const struct dev *dev, int signo)
{
    for (int i = 0; i < dev->n; i++) {
        const struct dev_broker *b = &dev->brokers[i];
        if (b->child != 0) {
            kill(b->child, signo);
        } else if (b->adopted != 0) {
            kill((pid_t)b->adopted, signo);
        }
    }
}

static int n_running(struct dev *dev)
{
    int running = 0;
    reap(dev);
    for (int i = 0; i < dev->n; i++) {
        struct dev_broker *b = &dev->brokers[i];
        if (b->adopted != 0 && kill((pid_t)b->adopted, 0) != 0) {
            b->adopted = 0;
        }
        running += b->child != 0 || b->adopted != 0;
    }
    return running;
}

static void stop_all(struct dev *dev)
{
    signal_all(dev, SIGTERM);
    for (long waited = 0; n_running(dev) > 0; waited += 20) {
        int signo = wait_signal(dev, 20);
        if (signo == SIGINT || signo == SIGTERM) {
            signal_all(dev, SIGTERM); /* the second one hurries */
        }
        if (waited >= STOP_MS) {
            signal_all(dev, SIGKILL);
        }
    }
}

/* Once, when it takes long: what the brokers say. */
static void tell_waiting(const struct dev *dev)
{
    fprintf(stderr,
            "flotilla dev: The cluster is not ready yet. The last log line of "
            "each broker:\n");
    for (int i = 0; i < dev->n; i++) {
        const struct dev_broker *b = &dev->brokers[i];
        char line[1024];
        last_line(b, line, sizeof line);
        fprintf(stderr, "  %s/broker.log: %s\n", b->dir, line);
    }
}

/* Until a signal or the end of all brokers. */
static int attend(struct dev *dev)
{
    time_t begun = time(NULL);
    bool told = false;
    for (;;) {
        int signo = wait_signal(dev, dev->ready ? POLL_MS : POLL_STARTING_MS);
        if (!dev->ready && !told && time(NULL) - begun > TELL_WAITING_S) {
            told = true;
            tell_waiting(dev);
        }
        if (signo == SIGINT || signo == SIGTERM || signo == SIGHUP) {
            return EXIT_DONE;
        }
        int running = look(dev);
        if (running == 0) {
            return cli_fail(dev->cli, EXIT_FAILED,
                            "All brokers have exited. See broker.log in each "
                            "broker's directory.");
        }
        if (!dev->ready && running < dev->n) {
            return cli_fail(dev->cli, EXIT_FAILED,
                            "A broker failed to start, so the other brokers "
                            "are being stopped.");
        }
        if (!dev->ready && all_ready(dev)) {
            dev->ready = true;
            print_ready(dev);
        }
    }
}

/* Brokers could not tell of that: their logs lie there, too. */
static void tell_full(const struct dev *dev)
{
    struct statvfs disk;
    if (statvfs(dev->dir, &disk) == 0 && disk.f_blocks > 0 &&
        (uint64_t)disk.f_bavail * disk.f_frsize < FULL_BYTES) {
        cli_fail(dev->cli, EXIT_FAILED,
                 "The disk that holds %s is full. Free some space, or choose "
                 "another directory with --data.",
                 dev->dir);
    }
}

static bool choose_directory(struct dev *dev, bool ephemeral)
{
    if (ephemeral) {
        return local_directory_create(dev->cli, dev->dir, sizeof dev->dir);
    }
    const char *given = cli_value(dev->cli, "data", "flotilla-data");
    if (config_path_is_for_shell(given) && access(given, F_OK) != 0) {
        cli_usage(dev->cli, "--data %s: " CONFIG_PATH_FOR_SHELL ".", given);
    }
    char *path = path_absolute(given);
    bool fits = strlen(path) < sizeof dev->dir - 64;
    snprintf(dev->dir, sizeof dev->dir, "%s", path);
    mem_free(path);
    if (strchr(dev->dir, ',') != NULL) {
        cli_usage(dev->cli,
                  "The path %s contains a comma, which separates directories "
                  "in log.dirs. Choose another directory with --data.",
                  dev->dir);
    }
    if (!fits) {
        cli_fail(dev->cli, EXIT_FAILED,
                 "--data: the path is too long. Choose a shorter one.");
    }
    return fits;
}

static void warn_define(void *arg, const char *sentence)
{
    (void)arg;
    fprintf(stderr, "flotilla dev: %s\n", sentence);
}

/* A wrong -D is told here, once, rather than by every broker's log. */
static bool check_defines(const struct cli *cli)
{
    const struct config_problem_fn warn = {.warn = warn_define};
    struct broker_config *c = broker_config_new();
    bool ok = true;
    const char *text;
    for (int i = 0; ok && (text = cli_value_at(cli, "define", i)) != NULL;
         i++) {
        char key[CONFIG_NAME_MAX], why[1024];
        const char *value = cli_key_value(cli, "define", text, key, sizeof key);
        if (broker_config_set(c, key, value, "-D", &warn, why, sizeof why) !=
            ERR_OK) {
            cli_fail(cli, EXIT_FAILED, "%s", why);
            ok = false;
        }
    }
    broker_config_free(c);
    return ok;
}

/* Names the brokers. False: one runs already, and is not ours to stop. */
static bool name_brokers(struct dev *dev)
{
    for (int i = 0; i < dev->n; i++) {
        struct dev_broker *b = &dev->brokers[i];
        b->number = i + 1;
        snprintf(b->dir, sizeof b->dir, "%s/broker-%d", dev->dir, b->number);
        long pid = process_by_hand(b);
        if (pid != 0) {
            cli_fail(dev->cli, EXIT_FAILED,
                     "%s is in use: broker %d is already running as process "
                     "%ld. Stop it first, or choose another --data and --port.",
                     dev->dir, b->number, pid);
            return false;
        }
    }
    return true;
}

/* Brokers keep their numbers and, when there are several, the addresses of each
 * other: another -n or --port would wait for ever. */
static bool same_cluster(const struct dev *dev)
{
    char path[LIMIT_PATH], line[512];
    int n = 0;
    int first_port = 0;
    bool same = true;
    snprintf(path, sizeof path, "%s/broker-1/data/meta.properties", dev->dir);
    FILE *f = fopen(path, "r");
    if (f == NULL) {
        return true; /* a new one */
    }
    while (fgets(line, sizeof line, f) != NULL) {
        const char *colon = strrchr(line, ':');
        if (strncmp(line, "member=", 7) != 0 || colon == NULL) {
            continue;
        }
        int port = atoi(colon + 1);
        same = same && port == dev->port + dev->n + n;
        first_port = n++ == 0 ? port : first_port;
    }
    fclose(f);
    if (n == 0 || (n == dev->n && (same || n == 1))) {
        return true;
    }
    cli_fail(dev->cli, EXIT_FAILED,
             "%s holds the data of %d broker%s created by `flotilla dev -n %d "
             "--port %d`. Start %s with the same options, or choose another "
             "directory with --data.",
             dev->dir, n, n == 1 ? "" : "s", n, first_port - n,
             n == 1 ? "it" : "them");
    return false;
}

static void catch_signals(struct dev *dev)
{
    static const int wanted[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD};
    sigemptyset(&dev->signals);
    for (size_t i = 0; i < sizeof wanted / sizeof wanted[0]; i++) {
        sigaddset(&dev->signals, wanted[i]);
    }
    sigprocmask(SIG_BLOCK, &dev->signals, NULL);
}

int dev_run(struct cli *cli)
{
    const char *profile = profile_default();
    if (profile != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "Warning: Other commands connect to the cluster of profile "
                 "%s. To reach this cluster, give them -b.",
                 profile);
    }
    unsetenv("FLOTILLA_BOOTSTRAP_SERVER"); /* it probes only its own brokers */
    struct dev *dev = mem_zalloc(sizeof *dev);
    dev->cli = cli;
    dev->n = (int)cli_number(cli, "brokers", 3, 1, BROKERS_MAX);
    dev->port = (int)cli_number(cli, "port", 9092, 1, 65536 - 2 * BROKERS_MAX);
    bool ephemeral = cli_has(cli, "ephemeral");
    int status = EXIT_FAILED;
    if (check_defines(cli) && choose_directory(dev, ephemeral) &&
        name_brokers(dev) && same_cluster(dev)) {
        bool started = secure(dev);
        catch_signals(dev);
        for (int i = 0; started && i < dev->n; i++) {
            started = start_broker(dev, &dev->brokers[i]);
        }
        status = started ? attend(dev) : EXIT_FAILED;
        if (status != EXIT_DONE) {
            tell_full(dev);
        }
        stop_all(dev);
        if (ephemeral) {
            local_directory_remove(dev->dir);
        }
    }
    mem_free(dev);
    return status;
}
