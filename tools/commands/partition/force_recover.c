#include "tools/commands/partition/force_recover.h"

#include <errno.h>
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

/* ---- partitions ---------------------------------------------------------- */
const struct cli_option partition_recover_options[] = {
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
    "  flotilla partition force-recover orders --dry-run\n"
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
        status = cli_fail(
            cli, EXIT_REFUSED,
            "The cluster rejected the unclean leader election (%s, %d).",
            kafka_error_name(out.error_code), out.error_code);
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
    size_t i;
    json_t *row;
    cli_output(cli);
    json_t *rows = partition_named(cli, &status);
    if (rows == NULL) {
        return status;
    }
    json_array_foreach(rows, i, row)
    {
        json_object_del(row, "whole");
        json_object_set_new(row, "dropped", json_null());
        json_object_set_new(row, "state", json_string("would be asked for"));
        json_object_set_new(row, "why", json_null());
    }
    survivors_add(cli, rows);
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
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};
const char cluster_recover_more[] =
    "Use this when a majority of the metadata voters have permanently lost\n"
    "their disks, so that no controller can be elected. Run it on the machine\n"
    "of a stopped broker that still has its disk. When restarted, that broker\n"
    "continues from its own copy of the metadata.\n"
    "Run it on one broker only, and never if the others can come back with\n"
    "their data: you would get two clusters. Afterwards, use `flotilla node\n"
    "replace-disk` to readmit the other brokers, and `flotilla partition\n"
    "force-recover` to recover the partitions.\n"
    "Example:\n"
    "  flotilla cluster force-recover --config "
    "/etc/flotilla/server.properties\n";

static void print_metadata_recovery(struct cli *cli, const char *data,
                                    bool alone)
{
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("[{s:o, s:b}]", "log_dir",
                                  output_bytes(data, strlen(data)), "alone",
                                  alone));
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

int cluster_recover_run(struct cli *cli)
{
    char running[LIMIT_PATH], path[LIMIT_PATH];
    char *data = local_data_directory(cli);
    int status = EXIT_DONE;
    cli_output(cli);
    if (data == NULL) {
        cli_usage(cli,
                  "Specify the data directory with --config FILE or -D "
                  "log.dirs=DIR.");
    }
    snprintf(path, sizeof path, "%s/meta.properties", data);
    if (local_find(cli, running) && strcmp(running, data) == 0) {
        status = cli_fail(
            cli, EXIT_REFUSED,
            "A broker is running on the data directory %s. Stop it first.",
            data);
    } else if (access(path, R_OK) != 0) {
        status = cli_fail(cli, EXIT_NOT_FOUND,
                          "Cannot read meta.properties in the data directory "
                          "%s: %s. Check --config or -D log.dirs.",
                          data, strerror(errno));
    } else if (cli_has(cli, "dry-run")) {
        print_metadata_recovery(cli, data, false);
    } else if (!cli_confirmed(
                   cli,
                   "Recover the metadata of cluster %s from %s alone? Confirm "
                   "only if a majority of the metadata voters have "
                   "permanently lost their disks.",
                   cluster_of(data), data)) {
        status = EXIT_REFUSED;
    } else {
        snprintf(path, sizeof path, "%s/" QUORUM_RECOVERY_FILE, data);
        if (file_write_atomic(path, "0\n")) {
            print_metadata_recovery(cli, data, true);
        } else {
            status = cli_fail(cli, EXIT_FAILED, "Cannot write %s: %s.", path,
                              strerror(errno));
        }
    }
    mem_free(data);
    return status;
}
