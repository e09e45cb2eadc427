/* Finds the local broker from its configuration or data directory, and collects
 * its files, admin endpoints and log. Then queries the cluster by running
 * flotilla subcommands as child processes. Anything that is missing, unreadable
 * or too slow is noted in the summary, and the rest is still written. */
#include "tools/commands/debug/debug.h"

#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "base/env/env_uv.h"
#include "base/limits.h"
#include "base/mem.h"
#include "config/listeners.h"
#include "tools/cli/row.h"
#include "tools/commands/debug/archive.h"
#include "tools/commands/debug/capture.h"
#include "tools/client/client.h"
#include "tools/client/command_config.h"
#include "tools/server/config_load.h"
#include "tools/commands/cluster/local_health.h"
#include "tools/commands/debug/secrets.h"
#include "tools/version.h"

#define LOG_BYTES ((off_t)16 << 20) /* how much of the log's end is kept */
#define LOG_LINES "100000"
#define ARGUMENTS_MAX 300
#define FILES_MAX 16 /* the maximum number of --command-config files */

const struct cli_option debug_bundle_options[] = {
    CLI_CLIENT_OPTIONS,
    {"file", 'o', "FILE",
     "archive to write or overwrite (default flotilla-debug-TIME.tar.gz)"},
    {"config", 0, "FILE",
     "server.properties of this machine's broker (default " CONFIG_INSTALLED
     ")"},
    {"define", 'D', "KEY=VALUE", "log.dirs=DIR, if no file sets it"},
    {"log", 0, "FILE",
     "the broker's log file, if it is not found automatically"},
    CLI_WAIT_OPTION,
    {0}};
const char debug_bundle_more[] =
    "The archive has the cluster's brokers, topics and groups, and this\n"
    "machine's broker's configuration, metrics, health, log and limits. It\n"
    "has no records, passwords or keys, but does name topics, groups and\n"
    "hosts. summary.txt lists anything that could not be collected.\n"
    "Examples:\n"
    "  flotilla debug bundle\n"
    "  flotilla debug bundle --config "
    "flotilla-data/broker-1/server.properties\n";

struct bundle {
    struct cli *cli;
    struct archive *archive;
    struct secrets secrets;
    struct buffer summary;
    int n_missing;
    char data[LIMIT_PATH]; /* the local broker's data directory */
    long pid;              /* 0: no local broker is running */
    /* The paths at which child processes find the --command-config files. */
    char files[FILES_MAX][32];
    int n_files;
};

/* ---- adding files -------------------------------------------------------- */
static void add(struct bundle *b, const char *name, const void *data,
                size_t size)
{
    char path[100];
    struct buffer shown = {0};
    snprintf(path, sizeof path, "flotilla-debug/%s", name);
    secrets_hide(&b->secrets, data, size, &shown);
    archive_add(b->archive, path, shown.data, shown.size);
    buffer_free(&shown);
}

__attribute__((format(printf, 2, 3))) static void missing(struct bundle *b,
                                                          const char *format,
                                                          ...)
{
    char line[2 * LIMIT_PATH] = "missing: ";
    size_t n = strlen(line);
    va_list args;
    va_start(args, format);
    vsnprintf(line + n, sizeof line - n - 1, format, args);
    va_end(args);
    line[strcspn(line, "\n")] = '\0';
    n = strlen(line);
    line[n] = '\n';
    buffer_append(&b->summary, line, n + 1);
    b->n_missing++;
}

/* Reads at most the last LOG_BYTES of a file. On failure, returns false with
 * errno set. */
static bool read_file(const char *path, struct buffer *out)
{
    struct stat st;
    ssize_t n = -1;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &st) == 0 &&
        (st.st_size <= LOG_BYTES ||
         lseek(fd, st.st_size - LOG_BYTES, SEEK_SET) >= 0)) {
        do {
            n = read(fd, buffer_reserve(out, 65536), 65536);
            buffer_added(out, n > 0 ? (size_t)n : 0);
        } while (n > 0 && out->size < 2 * (size_t)LOG_BYTES);
    }
    if (fd >= 0) {
        int why = errno;
        close(fd);
        errno = why;
    }
    return n >= 0;
}

static void add_file(struct bundle *b, const char *name, const char *path)
{
    struct buffer text = {0};
    if (read_file(path, &text)) {
        add(b, name, text.data, text.size);
    } else {
        missing(b, "%s: %s: %s", name, path, strerror(errno));
    }
    buffer_free(&text);
}

/* ---- this machine -------------------------------------------------------- */
static void add_machine(struct bundle *b)
{
    char text[2048];
    struct utsname u;
    struct env_uv_machine has = env_uv_machine("");
    uname(&u);
    int n = snprintf(text, sizeof text,
                     "flotilla %s, commit %s\n%s %s %s %s\nprocessors %u\n"
                     "memory %llu\nopen files %llu\n",
                     FLOTILLA_VERSION, cli_commit(), u.sysname, u.release,
                     u.version, u.machine, has.processors,
                     (unsigned long long)has.memory,
                     (unsigned long long)has.descriptors);
    struct statvfs disk;
    if (statvfs(b->data, &disk) == 0) {
        n += snprintf(text + n, sizeof text - (size_t)n,
                      "data disk: bytes %llu, available %llu\n",
                      (unsigned long long)disk.f_blocks * disk.f_frsize,
                      (unsigned long long)disk.f_bavail * disk.f_frsize);
    }
    add(b, "machine/version.txt", text, strlen(text));
    add_file(b, "machine/os-release.txt", "/etc/os-release");
    add_file(b, "machine/meminfo.txt", "/proc/meminfo");
    add_file(b, "machine/mounts.txt", "/proc/self/mounts");
}

/* ---- this machine's broker ----------------------------------------------- */
static const char *config_path(const struct cli *cli)
{
    return cli_value(cli, "config", CONFIG_INSTALLED);
}

/* Runs first, so that the secrets in the configuration are redacted
 * everywhere. */
static void add_config(struct bundle *b)
{
    struct buffer text = {0}, shown = {0};
    const char *path = config_path(b->cli);
    if (read_file(path, &text)) {
        secrets_properties(&b->secrets, (const char *)text.data, text.size,
                           &shown);
        add(b, "broker/server.properties", shown.data, shown.size);
    } else {
        missing(b,
                "the broker's configuration: cannot read %s: %s (specify it "
                "with --config)",
                path, strerror(errno));
    }
    buffer_free(&text);
    buffer_free(&shown);
}

static void add_process(struct bundle *b)
{
    static const char *const files[] = {"limits", "status", "cgroup"};
    char path[LIMIT_PATH + 8], name[64];
    char *parent = path_parent(b->data);
    snprintf(path, sizeof path, "%s/pid", parent);
    mem_free(parent);
    b->pid = pid_file_read(path);
    if (b->pid == 0) {
        missing(b, "the broker's process limits: no broker is running on %s",
                b->data);
    }
    for (size_t i = 0; b->pid != 0 && i < sizeof files / sizeof *files; i++) {
        snprintf(path, sizeof path, "/proc/%ld/%s", b->pid, files[i]);
        snprintf(name, sizeof name, "broker/%s.txt", files[i]);
        add_file(b, name, path);
    }
}

static void add_admin_responses(struct bundle *b, bool found)
{
    static const char *const paths[][2] = {
        {"/metrics", "broker/metrics.txt"},
        {"/livez?verbose", "broker/livez.txt"},
        {"/readyz?verbose", "broker/readyz.txt"},
        {"/healthz?verbose", "broker/healthz.txt"}};
    if (!found) {
        missing(b,
                "metrics and health: no broker responds for the data directory "
                "%s: %s",
                b->data, strerror(errno));
        return;
    }
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct buffer answer = {0};
        if (local_get(b->data, paths[i][0], &answer)) {
            add(b, paths[i][1], answer.data, answer.size - 1);
        } else {
            missing(b, "%s: the broker did not respond", paths[i][1]);
        }
        buffer_free(&answer);
    }
}

/* Finds the log file: the process's standard error, or the file that `flotilla
 * dev` keeps beside the data. */
static bool log_path(const struct bundle *b, char path[LIMIT_PATH])
{
    struct stat st;
    snprintf(path, LIMIT_PATH, "/proc/%ld/fd/2", b->pid);
    if (b->pid != 0 && stat(path, &st) == 0 && S_ISREG(st.st_mode)) {
        return true;
    }
    char *parent = path_parent(b->data);
    snprintf(path, LIMIT_PATH, "%.4000s/broker.log", parent);
    mem_free(parent);
    return access(path, R_OK) == 0;
}

static void add_log(struct bundle *b)
{
    char path[LIMIT_PATH];
    const char *told = cli_value(b->cli, "log", NULL);
    if (told != NULL || log_path(b, path)) {
        add_file(b, "broker/log.txt", told != NULL ? told : path);
        return;
    }
    char *argv[] = {"journalctl", "--quiet",  "--no-pager", "--unit",
                    "flotilla",   "--output", "short-iso",  "--lines",
                    LOG_LINES,    NULL};
    struct buffer out = {0}, err = {0};
    int status = capture(argv[0], argv,
                         cli_now_ms() + client_timeout_ms(b->cli), &out, &err);
    if (status == 0 && out.size > 0) {
        add(b, "broker/log.txt", out.data, out.size);
    } else {
        buffer_append(&err, "", 1);
        missing(
            b,
            "the broker's log: found no log file, and no journal entries for "
            "the unit flotilla (specify the file with --log): %s",
            status == CAPTURE_NONE ? strerror(errno) : (const char *)err.data);
    }
    buffer_free(&out);
    buffer_free(&err);
}

/* ---- the cluster --------------------------------------------------------- */

/* Runs a flotilla subcommand with -o json. On failure, notes the reason in the
 * summary and returns false. */
static bool run_subcommand(struct bundle *b, const char *name,
                           const char *const words[], struct buffer *out)
{
    char wait[16];
    char *argv[ARGUMENTS_MAX + 17];
    int n = 0;
    const char *value;
    argv[n++] = "flotilla";
    for (int i = 0; words[i] != NULL; i++) {
        argv[n++] = (char *)(uintptr_t)words[i];
    }
    int ms = client_timeout_ms(b->cli);
    snprintf(wait, sizeof wait, "%d", ms < 1000 ? 1 : ms / 1000);
    char *more[] = {"--profile=none",
                    "-o",
                    "json",
                    "--wait",
                    wait,
                    "-b",
                    (char *)(uintptr_t)client_addresses(b->cli)};
    for (size_t i = 0; i < sizeof more / sizeof *more; i++) {
        argv[n++] = more[i];
    }
    for (int i = 0; i < b->n_files; i++) {
        argv[n++] = "--command-config";
        argv[n++] = b->files[i];
    }
    for (int i = command_config_properties();
         (value = cli_value_at(b->cli, "property", i)) != NULL &&
         n < ARGUMENTS_MAX;
         i++) {
        argv[n++] = "-X";
        argv[n++] = (char *)(uintptr_t)value;
    }
    argv[n] = NULL;
    struct buffer err = {0};
    int status =
        capture("/proc/self/exe", argv, cli_now_ms() + ms + 2000, out, &err);
    /* Accept a failure with output: `cluster health` exits with EXIT_FAILED
     * when it finds problems. */
    bool ok = status == EXIT_DONE || (status == EXIT_FAILED && out->size > 0);
    if (!ok) {
        buffer_append(&err, "", 1);
        const char *last = (const char *)err.data;
        for (const char *at = last; (at = strchr(at, '\n')) != NULL;) {
            at++;
            last = *at != '\0' ? at : last;
        }
        missing(b, "%s: %s", name,
                status == CAPTURE_NONE   ? strerror(errno)
                : status == CAPTURE_LATE ? "the command timed out"
                                         : last);
    }
    buffer_free(&err);
    return ok;
}

static json_t *run_and_add(struct bundle *b, const char *name,
                           const char *const words[])
{
    struct buffer out = {0};
    json_t *told = NULL;
    if (run_subcommand(b, name, words, &out)) {
        add(b, name, out.data, out.size);
        told = json_loadb((const char *)out.data, out.size, 0, NULL);
    }
    buffer_free(&out);
    return told;
}

/* Adds the output of `NOUN describe`, one JSON object per line. If the
 * subcommand fails, its partial output is kept. */
static void add_described(struct bundle *b, const char *name, const char *noun,
                          const char *all)
{
    struct buffer out = {0};
    (void)run_subcommand(b, name, (const char *[]){noun, "describe", all, NULL},
                         &out);
    add(b, name, out.data, out.size);
    buffer_free(&out);
}

static void add_brokers(struct bundle *b, const json_t *status)
{
    size_t i;
    json_t *broker;
    json_array_foreach(json_object_get(status, "brokers"), i, broker)
    {
        char node[32], name[64];
        snprintf(node, sizeof node, "%lld",
                 (long long)row_integer(broker, "node"));
        snprintf(name, sizeof name, "cluster/config-broker-%s.json", node);
        const char *words[] = {"config", "get", "--node", node, NULL};
        json_decref(run_and_add(b, name, words));
    }
}

static void add_cluster(struct bundle *b)
{
    json_t *status = run_and_add(b, "cluster/status.json",
                                 (const char *[]){"cluster", "status", NULL});
    if (status == NULL) {
        return; /* the other queries would fail too */
    }
    json_decref(run_and_add(b, "cluster/health.json",
                            (const char *[]){"cluster", "health", NULL}));
    json_decref(run_and_add(b, "cluster/config.json",
                            (const char *[]){"config", "get", NULL}));
    json_decref(run_and_add(b, "cluster/quotas.json",
                            (const char *[]){"quota", "get", NULL}));
    add_brokers(b, status);
    json_decref(run_and_add(b, "cluster/topics.json",
                            (const char *[]){"topic", "list", "--all", NULL}));
    json_decref(run_and_add(b, "cluster/groups.json",
                            (const char *[]){"group", "list", NULL}));
    json_decref(run_and_add(b, "cluster/links.json",
                            (const char *[]){"link", "list", NULL}));
    add_described(b, "cluster/topics-described.json", "topic", "--every-topic");
    add_described(b, "cluster/groups-described.json", "group", "--every-group");
    json_decref(status);
}

/* ---- the command --------------------------------------------------------- */
static void collect_option_secrets(struct bundle *b)
{
    static const char *const options[] = {"property", "define"};
    const char *text;
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        for (int k = 0; (text = cli_value_at(b->cli, options[i], k)) != NULL;
             k++) {
            char key[CONFIG_NAME_MAX];
            const char *value =
                cli_key_value(b->cli, options[i], text, key, sizeof key);
            (void)secrets_collect(&b->secrets, key, value);
        }
    }
    for (char **e = environ; *e != NULL; e++) {
        char name[CONFIG_NAME_MAX];
        const char *equals = strchr(*e, '=');
        bool ours =
            strncmp(*e, "KAFKA_", 6) == 0 || strncmp(*e, "FLOTILLA_", 9) == 0;
        if (ours && equals != NULL) {
            snprintf(name, sizeof name, "%.*s", (int)(equals - *e), *e);
            (void)secrets_collect(&b->secrets, name, equals + 1);
        }
    }
}

static void copy_client_files(struct bundle *b)
{
    int fd;
    while (b->n_files < FILES_MAX &&
           (fd = command_config_copy(b->n_files)) >= 0) {
        snprintf(b->files[b->n_files++], sizeof b->files[0], "/proc/self/fd/%d",
                 fd);
    }
}

static void add_all(struct bundle *b)
{
    collect_option_secrets(b);
    copy_client_files(b);
    add_config(b);
    bool found = local_find(b->cli, b->data);
    add_admin_responses(b, found);
    add_process(b);
    add_machine(b);
    add_log(b);
    add_cluster(b);
    if (b->n_missing == 0) {
        buffer_append(&b->summary, "nothing is missing\n", 19);
    }
    add(b, "summary.txt", b->summary.data, b->summary.size);
}

int debug_bundle_run(struct cli *cli)
{
    char path[64];
    time_t now = time(NULL);
    struct tm utc;
    gmtime_r(&now, &utc);
    strftime(path, sizeof path, "flotilla-debug-%Y%m%dT%H%M%SZ.tar.gz", &utc);
    cli_once(cli, "file");
    const char *file = cli_value(cli, "file", path);
    struct bundle b = {.cli = cli};
    (void)client_addresses(cli); /* reports an invalid address first */
    b.archive = archive_new(file);
    if (b.archive == NULL) {
        return cli_fail(cli, EXIT_FAILED, "Cannot write %s: %s.", file,
                        strerror(errno));
    }
    add_all(&b);
    bool written = archive_end(b.archive);
    int why = errno;
    buffer_append(&b.summary, "", 1);
    if (written) {
        fputs((const char *)b.summary.data, stderr);
        printf("%s\n", file);
    }
    secrets_free(&b.secrets);
    buffer_free(&b.summary);
    return written ? EXIT_DONE
                   : cli_fail(cli, EXIT_FAILED, "Cannot write %s: %s.", file,
                              strerror(why));
}
