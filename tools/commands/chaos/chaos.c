#include "tools/commands/chaos/chaos.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "tools/cli/time_text.h"
#include "tools/client/profile/profile.h"
#include "tools/commands/chaos/faults.h"
#include "tools/commands/chaos/topics_file.h"
#include "tools/commands/dev/local_broker.h"

#define FAULT_NAMES                                                    \
    "kill, pause, rolling-restart, leader, coordinator, slow, reset, " \
    "lost-response, rebalance, expire-session, abort-txn, expire-lock"
#define PARTITIONS_MAX 1000

const struct cli_option chaos_options[] = {
    {"seed", 0, "N", "seed of the fault schedule (default: random)"},
    {"faults", 0, "NAME[,...]",
     "all (the default), none, or some of: " FAULT_NAMES},
    {"repeat-for", 0, "TIME",
     "run COMMAND again until it fails or TIME, such as 90s or 5m, has passed"},
    {"min-faults", 0, "N", "fail unless at least N faults reached a client"},
    {"partitions", 0, "N",
     "partitions of a topic that is created on first use (default 1)"},
    {"apply", 0, "FILE",
     "first create the topics of this `flotilla apply` file"},
    {"junit", 0, "FILE", "write a JUnit XML report"},
    {"timestamps", 0, NULL,
     "begin each line of the timeline with the time in UTC"},
    {"keep-data", 0, NULL,
     "keep the brokers' data and logs, and print their directory"},
    {"port", 0, "PORT",
     "first of six ports: three for the brokers, then three for the registry "
     "(default: any free ports)"},
    {"advertise", 0, "HOST",
     "listen on all interfaces, and tell clients to connect to HOST"},
    {0}};

const char chaos_more[] =
    "Starts a temporary cluster of three brokers, and runs COMMAND with its\n"
    "address in FLOTILLA_BOOTSTRAP_SERVER and KAFKA_BOOTSTRAP_SERVERS. "
    "Injects\n"
    "one fault at a time while a client is connected, and prints a timeline "
    "on\n"
    "standard error.\n"
    "Without COMMAND, prints \"ready: HOST:PORT,...\" and runs until stopped.\n"
    "The schema registry's URLs are in SCHEMA_REGISTRY_URL, or without\n"
    "COMMAND in the line \"registry: URL,...\".\n"
    "CHAOS_RUN numbers the runs of COMMAND, which share the cluster.\n"
    "The exit status is that of COMMAND, 1 if --min-faults is not met, or 125\n"
    "if the cluster failed.\n"
    "Examples:\n"
    "  flotilla chaos --repeat-for 2m --min-faults 10 -- pytest\n"
    "  flotilla chaos --seed 7 --faults kill,lost-response -- pytest\n";

static bool has_command(const struct runner *r)
{
    return cli_n_arguments(r->cli) > 0;
}

/* ---- the phases of a run ------------------------------------------------- */

static bool has_formed(struct runner *r)
{
    return chaos_cluster_is_healthy(&r->cluster, NULL) &&
           canary_create_topic(&r->canary) &&
           canary_fetch_id(&r->canary, &r->cluster.proxy.canary_id);
}

static bool start_cluster(struct runner *r)
{
    if (!chaos_cluster_start(&r->cluster)) {
        return false;
    }
    /* The environment must be changed before the first thread starts. */
    unsetenv(PROFILE_VARIABLE); /* it would override the address */
    setenv("FLOTILLA_BOOTSTRAP_SERVER", r->cluster.bootstrap, 1);
    setenv("KAFKA_BOOTSTRAP_SERVERS", r->cluster.bootstrap, 1);
    setenv("SCHEMA_REGISTRY_URL", r->cluster.registry, 1);
    r->ready = runner_await(r, has_formed, "the cluster to start") &&
               runner_await_health(r) && canary_start_writing(&r->canary);
    return r->ready;
}

static bool apply_file(struct runner *r)
{
    const char *file = cli_value(r->cli, "apply", NULL);
    r->apply_failed = file != NULL && !topics_file_apply(&r->cluster, file);
    return !r->apply_failed;
}

static bool start_application(struct runner *r)
{
    timeline_add(&r->timeline, "cluster", "%s", r->cluster.bootstrap);
    if (has_command(r)) {
        r->repeat_until_ms = cli_now_ms() + r->repeat_ms;
        if (!runner_start_command(r)) {
            return false;
        }
    } else {
        dprintf(STDOUT_FILENO, "ready: %s\nregistry: %s\n",
                r->cluster.bootstrap, r->cluster.registry);
    }
    /* Early connections wait in the backlog. */
    int error = fault_proxy_start(&r->cluster.proxy);
    return error == 0 ||
           timeline_fail(&r->timeline, "cannot start the proxy: %s",
                         strerror(error));
}

static bool all_acknowledged(struct runner *r)
{
    return *r->canary.deleted || canary_is_acknowledged(&r->canary);
}

static bool all_read(struct runner *r)
{
    return *r->canary.deleted || canary_read(&r->canary);
}

static void check_canary(struct runner *r)
{
    canary_stop_writing(&r->canary);
    r->verified =
        runner_await(r, all_acknowledged,
                     "the canary records to be acknowledged") &&
        canary_start_reading(&r->canary) &&
        runner_await(r, all_read,
                     "the acknowledged canary records to be readable");
    if (*r->canary.deleted) {
        r->verified = false;
        timeline_add(
            &r->timeline, "warning",
            "no canary check, because the application deleted " CANARY_TOPIC);
    } else if (r->verified) {
        timeline_add(&r->timeline, "canary",
                     "all %" PRId64 " records are stored once and in order",
                     r->canary.n_acknowledged);
    }
}

static bool all_stopped(struct runner *r)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        if (r->cluster.brokers[i].pid != 0) {
            return false;
        }
    }
    return true;
}

/* A clean shutdown flushes the records to segments, where `flotilla log dump`
 * finds them. */
static void keep_data(struct runner *r)
{
    for (int i = 0; i < CHAOS_BROKERS; i++) {
        chaos_broker_signal(&r->cluster.brokers[i], SIGTERM);
    }
    runner_await(r, all_stopped, "the brokers to shut down");
    timeline_add(&r->timeline, "data", "%s", r->cluster.dir);
}

static void remove_data(const struct runner *r)
{
    if (!cli_has(r->cli, "keep-data")) {
        local_directory_remove(r->cluster.dir);
    }
}

static void clean_up(struct runner *r)
{
    fault_proxy_stop(&r->cluster.proxy);
    if (cli_has(r->cli, "keep-data")) {
        keep_data(r);
    }
    processes_kill_descendants();
    if (timeline_has_failure(&r->timeline)) {
        chaos_cluster_print_logs(&r->cluster);
    }
    remove_data(r);
    canary_close(&r->canary);
}

/* ---- the result ---------------------------------------------------------- */

static long n_reached(const struct runner *r)
{
    long n = 0;
    for (int kind = 0; kind < FAULT_KINDS; kind++) {
        n += r->n_reached[kind];
    }
    return n;
}

/* Why a run without a failure proves nothing, or NULL. */
static const char *shortfall(const struct runner *r)
{
    static char text[128];
    if (n_reached(r) < r->min_faults) {
        snprintf(text, sizeof text,
                 "faults that reached a client: %ld, but --min-faults is %ld",
                 n_reached(r), r->min_faults);
        return text;
    }
    return r->wants_faults && n_reached(r) == 0 ? "no fault reached a client"
                                                : NULL;
}

static int report_result(struct runner *r)
{
    int status = has_command(r) ? r->command_status : EXIT_DONE;
    const char *verdict = status == EXIT_DONE ? "passed" : "command failed";
    if (timeline_has_failure(&r->timeline)) {
        status = EXIT_CHAOS_FAILED;
        verdict = "cluster failed";
    } else if (r->aborted || r->cluster.interrupted) {
        status = 128 + (r->stop_signal != 0 ? r->stop_signal : SIGTERM);
        verdict = "interrupted";
    } else if (r->apply_failed) {
        status = EXIT_FAILED;
        verdict = "apply failed";
    } else if (status == EXIT_CHAOS_FAILED) {
        status = EXIT_FAILED; /* `docker run` also fails with 125. */
    } else if (status == EXIT_DONE && shortfall(r) != NULL) {
        status = r->min_faults > 0 ? EXIT_FAILED : EXIT_DONE;
        verdict = r->min_faults > 0 ? "too few faults" : "not tested";
        timeline_add(&r->timeline, "warning", "%s; %s", shortfall(r),
                     has_command(r)
                         ? "keep the application running longer with "
                           "--repeat-for"
                         : "keep a client connected for longer");
    }
    timeline_add(&r->timeline, verdict,
                 "after %ld fault%s; repeat with --seed %" PRId64
                 " --faults %s",
                 r->n_faults, r->n_faults == 1 ? "" : "s", r->timeline.seed,
                 cli_value(r->cli, "faults", "all"));
    return status;
}

static bool write_junit(const struct runner *r, FILE *f)
{
    char exited[64];
    struct junit_case cluster = {"cluster", r->verified ? NULL : "skipped",
                                 "the canary was not checked"};
    struct junit_case command = {cli_argument(r->cli, 0), "skipped",
                                 "the run was interrupted"};
    if (timeline_has_failure(&r->timeline)) {
        cluster.outcome = "error";
        cluster.message = r->timeline.cluster_failure;
        command.message = "the cluster failed";
    } else if (r->apply_failed) {
        cluster.outcome = "error";
        cluster.message = command.message =
            "the file of --apply could not be applied";
    } else if (r->command_status >= 0) {
        snprintf(exited, sizeof exited, "exit status %d with seed %" PRId64,
                 r->command_status, r->timeline.seed);
        command.outcome = r->command_status != 0 ? "failure" : NULL;
        command.message = exited;
    }
    struct junit_case *tested = has_command(r) ? &command : &cluster;
    if (tested->outcome == NULL && shortfall(r) != NULL) {
        tested->outcome = r->min_faults > 0 ? "failure" : "skipped";
        tested->message = shortfall(r);
    }
    timeline_write_junit(&r->timeline, f,
                         (struct junit_case[]){cluster, command},
                         has_command(r) ? 2 : 1);
    return fflush(f) == 0 && ferror(f) == 0;
}

static int junit_failed(const struct cli *cli)
{
    return cli_fail(cli, EXIT_FAILED, "Cannot write the report %s: %s.",
                    cli_value(cli, "junit", ""), strerror(errno));
}

static int run(struct runner *r, struct fault_schedule *schedule, FILE *junit)
{
    timeline_add(&r->timeline, "seed", "%" PRId64, r->timeline.seed);
    if (start_cluster(r) && apply_file(r) && start_application(r)) {
        faults_run(r, schedule);
        runner_stop_command(r);
        check_canary(r);
    }
    clean_up(r);
    int status = report_result(r);
    if (junit != NULL && !write_junit(r, junit)) {
        int failed = junit_failed(r->cli);
        status = status == EXIT_DONE ? failed : status;
    }
    buffer_free(&r->timeline.text);
    return status;
}

/* ---- options ------------------------------------------------------------- */

static int64_t random_seed(void)
{
    uint32_t seed;
    return getentropy(&seed, sizeof seed) == 0 ? seed : cli_now_ms();
}

static const char *advertised_host(const struct cli *cli)
{
    const char *host = cli_value(cli, "advertise", NULL);
    if (host == NULL) {
        return NULL;
    }
    bool valid = host[0] != '\0' && strlen(host) <= CHAOS_HOST_MAX &&
                 strcmp(host, "0.0.0.0") != 0;
    for (const char *c = host; valid && *c != '\0'; c++) {
        valid = isalnum((unsigned char)*c) || strchr("._-", *c) != NULL;
    }
    if (!valid) {
        cli_usage(cli,
                  "--advertise %s: expected a host name or IPv4 address that "
                  "clients can reach, without a port.",
                  host);
    }
    return host;
}

/* A number without a unit is in seconds, as in other commands. */
static int64_t repeat_ms(const struct runner *r)
{
    const char *text = cli_value(r->cli, "repeat-for", NULL);
    int64_t ms = 0;
    if (text != NULL && !has_command(r)) {
        cli_usage(r->cli, "--repeat-for requires a COMMAND.");
    }
    if (text == NULL || text[strspn(text, "0123456789")] == '\0') {
        return 1000 * cli_number(r->cli, "repeat-for", 0, 0, INT32_MAX);
    }
    if (!time_text_span(text, &ms)) {
        cli_usage(r->cli, "--repeat-for %s: expected a time such as 90s or 5m.",
                  text);
    }
    return ms;
}

static void read_options(struct runner *r, struct fault_schedule *schedule)
{
    const struct cli *cli = r->cli;
    const char *faults = cli_value(cli, "faults", "all");
    cli_once(cli, "faults");
    cli_once(cli, "apply");
    r->timeline.timestamps = cli_has(cli, "timestamps");
    r->cluster.partitions =
        (int)cli_number(cli, "partitions", 1, 1, PARTITIONS_MAX);
    r->timeline.seed = cli_number(cli, "seed", random_seed(), 0, INT64_MAX);
    r->cluster.host = advertised_host(cli);
    r->cluster.first_port =
        (int)cli_number(cli, "port", 0, 1, 65536 - CHAOS_BROKERS);
    if (!fault_schedule_init(schedule, (uint64_t)r->timeline.seed, faults)) {
        cli_usage(cli,
                  "--faults %s: expected all, none, or a comma-separated list "
                  "of: " FAULT_NAMES ".",
                  faults);
    }
    r->repeat_ms = repeat_ms(r);
    r->wants_faults = schedule->enabled != 0;
    r->min_faults = (long)cli_number(cli, "min-faults", 0, 0, INT32_MAX);
    if (r->min_faults > 0 && !r->wants_faults) {
        cli_usage(cli, "--min-faults cannot be met with --faults none.");
    }
}

int chaos_run(struct cli *cli)
{
    struct fault_schedule schedule;
    struct runner r = {.cli = cli,
                       .timeline = {.start_ms = cli_now_ms()},
                       .cluster = {.cli = cli, .timeline = &r.timeline},
                       .canary = {.cli = cli,
                                  .timeline = &r.timeline,
                                  .deleted = &r.cluster.proxy.canary_deleted},
                       .command_status = -1};
    read_options(&r, &schedule);
    const char *report = cli_value(cli, "junit", NULL);
    FILE *junit = report != NULL ? fopen(report, "we") : NULL;
    if (report != NULL && junit == NULL) {
        return junit_failed(cli);
    }
    int status = EXIT_CHAOS_FAILED;
    processes_init(&r.processes);
    if (local_directory_create(cli, r.cluster.dir, sizeof r.cluster.dir)) {
        if (processes_fork_runner(&r.processes, cli, &status)) {
            status = run(&r, &schedule, junit);
        } else {
            /* The directory still exists if the runner was killed. */
            remove_data(&r);
        }
    }
    if (junit != NULL) {
        fclose(junit);
    }
    return status;
}
