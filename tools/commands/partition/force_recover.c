#include "tools/commands/partition/force_recover.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "metadata/member/identity.h"
#include "tools/client/loop.h"
#include "base/arena.h"
#include "base/kafka_error.h"
#include "base/limits.h"
#include "base/mem.h"
#include "metadata/member/quorum_recovery.h"
#include "schema/elect_leaders.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/server/config_load.h"
#include "tools/commands/cluster/local_health.h"
#include "tools/cli/output.h"
#include "tools/commands/partition/partition_command.h"
#include "tools/commands/partition/salvage.h"

#define ELECT_VERSION 2
#define ELECT_UNCLEAN 1
/* At the default timeouts, a broker reports a lost majority by then. */
#define LOSS_WAIT_MS 10000
#define LOSS_POLL_MS 250

/* ---- partitions ---------------------------------------------------------- */
const struct cli_option partition_recover_options[] = {
    {"all", 0, NULL,
     "every partition that needs it, also of the internal topics"},
    {"drop-corrupt", 0, NULL, "give up data that no replica has intact"},
    CLI_CLIENT_OPTIONS,
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char partition_recover_more[] =
    "Use this for partitions that have permanently lost a majority of their\n"
    "replicas. The surviving replica with the latest term, then the longest\n"
    "log, becomes the leader, and new replicas are copied from it. Records\n"
    "from its END offset on are lost, even if they were acknowledged. First\n"
    "declare each lost disk with `flotilla node replace-disk`.\n"
    "The leader then verifies its segments. If it has corrupt data that no\n"
    "replica can replace, the command names the offsets and fails, unless\n"
    "--drop-corrupt is given. This also works at replication factor 1.\n"
    "Examples:\n"
    "  flotilla partition force-recover --all --dry-run\n"
    "  flotilla partition force-recover orders payments/3 --yes\n";

static void set_election_result(
    json_t *row, const struct elect_leaders_response_partition_result *p,
    int *status)
{
    bool idle = p->error_code == KAFKA_ELECTION_NOT_NEEDED;
    if (idle && json_is_integer(json_object_get(row, "goes_on"))) {
        /* The replicas report no leader, so the metadata is stale. */
        *status = EXIT_REFUSED;
        json_object_set_new(row, "state", json_string("refused"));
        json_object_set_new(
            row, "why",
            json_string("The partition has no leader, but the controller has "
                        "not detected that yet. Retry in ten seconds."));
        return;
    }
    if (idle && json_array_size(json_object_get(row, "left")) == 0) {
        /* The last leader is up, but its replica is offline. */
        *status = EXIT_REFUSED;
        json_object_set_new(row, "state", json_string("refused"));
        json_object_set_new(
            row, "why",
            json_string("No broker that responded has a usable replica of this "
                        "partition. `flotilla cluster health` shows why."));
        return;
    }
    if (p->error_code == KAFKA_REQUEST_TIMED_OUT) {
        *status = EXIT_TIMED_OUT;
        json_object_set_new(row, "state", json_string("unknown"));
        json_object_set_new(
            row, "why",
            json_string("The request timed out, and may still take effect."));
        return;
    }
    if (p->error_code != KAFKA_NONE && !idle) {
        *status = EXIT_REFUSED;
    }
    json_object_set_new(row, "state",
                        json_string(p->error_code == KAFKA_NONE ? "recovered"
                                    : idle                      ? "has a leader"
                                                                : "refused"));
    json_object_set_new(
        row, "why",
        p->error_code == KAFKA_NONE || idle || p->error_message.n <= 0
            ? json_null()
            : output_wire(p->error_message));
}

/* Requests an unclean election. Each row is a separate topic entry, so the
 * response is in row order. */
static int recover(const struct cli *cli, json_t *rows)
{
    size_t n = json_array_size(rows);
    struct elect_leaders_request in;
    struct elect_leaders_response out;
    struct elect_leaders_request_topic_partition *topics =
        mem_zalloc((n + 1) * sizeof *topics);
    int32_t *partitions = mem_zalloc((n + 1) * sizeof *partitions);
    const struct client_request call = {
        .cli = cli, .api = API_ELECT_LEADERS, .version = ELECT_VERSION};
    int status = EXIT_DONE;

    elect_leaders_request_init(&in);
    in.election_type = ELECT_UNCLEAN;
    in.topic_partitions = topics;
    in.n_topic_partitions = (int32_t)n;
    in.timeout_ms = client_timeout_ms(cli);
    for (size_t i = 0; i < n; i++) {
        const json_t *row = json_array_get(rows, i);
        partitions[i] = (int32_t)row_integer(row, "partition");
        topics[i] = (struct elect_leaders_request_topic_partition){
            .topic = wire_str_of(row_text(row, "topic")),
            .partitions = &partitions[i],
            .n_partitions = 1};
    }
    bool answered = client_change(&call, &in, NULL, &out, &status);
    if (answered && out.error_code != 0) {
        struct wire_str reason = admin_reason(out.error_code, WIRE_NULL_STR);
        status = cli_fail(cli, EXIT_REFUSED,
                          "The unclean leader election failed: %.*s (%s, %d).",
                          reason.n, reason.p, kafka_error_name(out.error_code),
                          out.error_code);
    } else if (answered) {
        for (int i = 0; i < out.n_replica_election_results && (size_t)i < n;
             i++) {
            if (out.replica_election_results[i].n_partition_result == 1) {
                set_election_result(
                    json_array_get(rows, (size_t)i),
                    out.replica_election_results[i].partition_result, &status);
            }
        }
    }
    mem_free(topics);
    mem_free(partitions);
    return status;
}

/* Adds the outcome of the other steps to the status of the election. */
static int final_status(const json_t *rows, int status)
{
    bool some = false;

    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        some = some || salvage_state_is(row, "recovered");
        if (salvage_state_is(row, "corrupt")) {
            status = EXIT_REFUSED;
        } else if (status == EXIT_DONE && (salvage_state_is(row, "verifying") ||
                                           salvage_state_is(row, "unknown"))) {
            status = EXIT_TIMED_OUT;
        }
    }
    return some && status != EXIT_DONE ? EXIT_PARTLY : status;
}

static int recover_all(const struct cli *cli, json_t *rows)
{
    json_t *to_elect = salvage_unusable(cli, rows);
    int status =
        json_array_size(to_elect) > 0 ? recover(cli, to_elect) : EXIT_DONE;
    json_decref(to_elect);
    salvage_verify(cli, rows);
    return final_status(rows, status);
}

/* The replicas decide this, because after `cluster force-recover` the metadata
 * can name leaders that are gone. A partition with a leader still counts while
 * it is being verified or is corrupt, so that the command can be repeated. */
static bool needs_recovery(const json_t *row)
{
    const json_t *replica;
    size_t i;
    json_array_foreach(json_object_get(row, "left"), i, replica)
    {
        if (survivor_is(replica, REPLICA_VERIFYING) ||
            survivor_is(replica, REPLICA_CORRUPT) ||
            survivor_is(replica, REPLICA_UNUSABLE)) {
            return true;
        }
    }
    return !salvage_state_is(row, "has a leader");
}

/* The chosen partitions, with their surviving replicas. NULL after an error. */
static json_t *choose_partitions(const struct cli *cli, int *status)
{
    bool all = cli_has(cli, "all");
    size_t i;
    json_t *row;
    json_t *rows =
        all ? partition_all(cli, status) : partition_named(cli, status);
    if (rows == NULL) {
        return NULL;
    }
    json_array_foreach(rows, i, row)
    {
        json_object_del(row, "whole");
        json_object_set_new(row, "dropped", json_null());
        json_object_set_new(row, "state", json_string("would be asked for"));
        json_object_set_new(row, "why", json_null());
    }
    survivors_add(cli, rows);
    json_t *chosen = json_array();
    json_array_foreach(rows, i, row)
    {
        if (!all || needs_recovery(row)) {
            json_array_append(chosen, row);
        }
    }
    json_decref(rows);
    return chosen;
}

int partition_recover_run(struct cli *cli)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"REPLICAS", "from", false, false},
        {"NEW-LEADER", "goes_on", true, false},
        {"LOST-FROM", "lost_from", true, false},
        {"LOST-SINCE", "lost_since", false, false},
        {"STATE", "state", false, false},
        {"REASON", "why", false, false},
        {"DROPPED", "dropped", false, false},
        {0}};
    int status = EXIT_DONE;
    cli_output(cli);
    cli_arguments_or(cli, "all");
    json_t *rows = choose_partitions(cli, &status);
    if (rows == NULL) {
        return status;
    }
    if (json_array_size(rows) == 0) {
        output_rows_or(cli, rows, columns, "Every partition has a leader.\n");
        json_decref(rows);
        return status;
    }
    if (cli_output(cli) != OUTPUT_JSON) {
        survivors_print(cli, rows);
        printf("\n");
    }
    if (!cli_has(cli, "dry-run")) {
        if (!cli_confirmed(
                cli,
                "Recover %zu partitions from their surviving replicas? Records "
                "that were only on the lost disks%s are permanently lost.",
                json_array_size(rows),
                cli_has(cli, "drop-corrupt") ? ", or are corrupt," : "")) {
            json_decref(rows);
            return EXIT_REFUSED;
        }
        status = recover_all(cli, rows);
    } else {
        salvage_verify(cli, rows);
    }
    output_rows(cli, rows, columns);
    json_decref(rows);
    return status;
}

/* ---- the metadata -------------------------------------------------------- */
const struct cli_option cluster_recover_options[] = {
    {"config", 0, "FILE", "server.properties of this machine's broker"},
    {"define", 'D', "KEY=VALUE", "log.dirs=DIR, if no file sets it"},
    {"stop-broker", 0, NULL,
     "stop the broker if it is running; Kubernetes restarts it"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const char cluster_recover_more[] =
    "Use this when a majority of the metadata voters have permanently lost\n"
    "their disks, so that no controller can be elected. Run it on the machine\n"
    "of a stopped broker that still has its disk. When restarted, that broker\n"
    "continues from its own copy of the metadata. In a broker's pod, the\n"
    "command offers to stop the broker; with --yes, add --stop-broker.\n"
    "Run it on one broker only, and never if the others can come back with\n"
    "their data: you would get two clusters. Afterwards, use `flotilla node\n"
    "replace-disk` to readmit the other brokers, and `flotilla partition\n"
    "force-recover --all` to recover the partitions.\n"
    "Example:\n"
    "  flotilla cluster force-recover --config "
    "/etc/flotilla/server.properties\n";

static void print_metadata_recovery(struct cli *cli, const char *data,
                                    bool alone, bool stopping)
{
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("[{s:o, s:b}]", "log_dir",
                                  output_bytes(data, strlen(data)), "alone",
                                  alone));
    } else if (alone && stopping) {
        printf(
            "The broker is stopping. Start it again, unless Kubernetes does. "
            "It will recover the metadata as the only voter.\n");
    } else if (alone) {
        printf(
            "Start the broker. It will recover the metadata as the only "
            "voter.\n");
    } else {
        printf(
            "The broker with the data directory %s would recover the metadata "
            "as the only voter.\n",
            data);
    }
}

static const char *cluster_of(const char *data)
{
    static char id[UUID_TEXT_SIZE];
    struct identity identity;
    char why[256];
    if (identity_look(loop_env(), data, IDENTITY_ANY_NODE, &identity, why,
                      sizeof why) != ERR_OK) {
        return "(unknown id)";
    }
    uuid_format(&identity.cluster, id);
    return id;
}

/* A marker there would stay until a later start, and force a recovery then. */
static bool waits_to_join(const char *data)
{
    struct identity identity;
    char why[256];
    return identity_look(loop_env(), data, IDENTITY_ANY_NODE, &identity, why,
                         sizeof why) == ERR_OK &&
           uuid_is_zero(&identity.cluster);
}

static bool is_running(const struct cli *cli, const char *data)
{
    char running[LIMIT_PATH];
    return local_find(cli, running) && strcmp(running, data) == 0;
}

/* A container ends with its first process, so a broker in that place cannot be
 * stopped beforehand. A person is then asked, but a script needs the option. */
static bool may_stop(const struct cli *cli, const char *data)
{
    return cli_has(cli, "stop-broker") ||
           (local_process(data) == 1 && !cli_has(cli, "yes") &&
            isatty(STDIN_FILENO));
}

/* `cluster health` advises a recovery as soon as no controller is known, but
 * the broker reports the loss only when its session has expired. */
static bool await_controller_loss(const char *data)
{
    int64_t end_ms = cli_now_ms() + LOSS_WAIT_MS;
    while (!local_lacks_controller(data)) {
        if (cli_now_ms() >= end_ms) {
            return false;
        }
        loop_sleep(LOSS_POLL_MS);
    }
    return true;
}

/* Sets `broker` to the process to stop, or to 0 if none is running. */
static int check_broker(const struct cli *cli, const char *data, pid_t *broker)
{
    *broker = 0;
    if (!is_running(cli, data)) {
        return EXIT_DONE;
    }
    if (!may_stop(cli, data)) {
        return cli_fail(cli, EXIT_REFUSED,
                        "A broker is running on the data directory %s. Stop it "
                        "first, or in its pod run `flotilla cluster "
                        "force-recover --stop-broker`.",
                        data);
    }
    if (!await_controller_loss(data)) {
        return cli_fail(cli, EXIT_REFUSED,
                        "The broker on the data directory %s does not report "
                        "the loss of the controller, so it was not stopped. "
                        "Run `flotilla cluster health` for the next step.",
                        data);
    }
    *broker = local_process(data);
    return *broker > 0
               ? EXIT_DONE
               : cli_fail(cli, EXIT_REFUSED,
                          "The broker on the data directory %s runs in another "
                          "container. Run the command there, or stop it first.",
                          data);
}

/* The marker must not stay beside a broker that keeps running: it would force a
 * recovery at some later start, when the other voters may be back. */
static int begin_recovery(struct cli *cli, const char *data)
{
    char marker[LIMIT_PATH];
    pid_t broker;
    int status = check_broker(cli, data, &broker); /* a prompt can take long */
    if (status != EXIT_DONE) {
        return status;
    }
    snprintf(marker, sizeof marker, "%s/" QUORUM_RECOVERY_FILE, data);
    if (broker > 0 && access(marker, F_OK) == 0) {
        return cli_fail(cli, EXIT_REFUSED,
                        "The broker on the data directory %s is already "
                        "recovering the metadata. Its log shows the progress.",
                        data);
    }
    if (!file_write_atomic(marker, "0\n")) {
        return cli_fail(cli, EXIT_FAILED, "Cannot write %s: %s.", marker,
                        strerror(errno));
    }
    if (broker > 0 && kill(broker, SIGTERM) != 0) {
        status = cli_fail(cli, EXIT_FAILED,
                          "Cannot stop the broker (process %ld): %s. Run the "
                          "command as its user.",
                          (long)broker, strerror(errno));
        unlink(marker);
        return status;
    }
    print_metadata_recovery(cli, data, true, broker > 0);
    return EXIT_DONE;
}

int cluster_recover_run(struct cli *cli)
{
    char path[LIMIT_PATH];
    char *data = local_data_directory(cli);
    pid_t broker;
    cli_output(cli);
    if (data == NULL) {
        cli_usage(cli,
                  "Specify the data directory with --config FILE or -D "
                  "log.dirs=DIR.");
    }
    snprintf(path, sizeof path, "%s/meta.properties", data);
    int status = check_broker(cli, data, &broker);
    if (status != EXIT_DONE) {
        mem_free(data);
        return status;
    }
    if (access(path, R_OK) != 0) {
        status = cli_fail(cli, EXIT_NOT_FOUND,
                          "Cannot read meta.properties in the data directory "
                          "%s: %s. Check --config or -D log.dirs.",
                          data, strerror(errno));
    } else if (waits_to_join(data)) {
        status = cli_fail(cli, EXIT_REFUSED,
                          "The data directory %s is empty, so it has no "
                          "metadata to recover. Run the command on a broker "
                          "that still has its disk.",
                          data);
    } else if (cli_has(cli, "dry-run")) {
        print_metadata_recovery(cli, data, false, false);
    } else if (!cli_confirmed(
                   cli,
                   "%s the metadata of cluster %s from %s alone? Confirm "
                   "only if a majority of the metadata voters have "
                   "permanently lost their disks.",
                   broker > 0 ? "Stop the broker, and recover" : "Recover",
                   cluster_of(data), data)) {
        status = EXIT_REFUSED;
    } else {
        status = begin_recovery(cli, data);
    }
    mem_free(data);
    return status;
}
