#include "tools/commands/cluster/cluster_fork.h"

#include <stdio.h>
#include <string.h>

#include "base/env/env_uv.h"
#include "base/mem.h"
#include "metadata/member/identity.h"
#include "tools/commands/cluster/local_health.h"
#include "tools/cli/output.h"

const struct cli_option cluster_fork_options[] = {
    {"config", 0, "FILE", "server.properties of the copied broker"},
    {"define", 'D', "KEY=VALUE", "log.dirs=DIR, instead of a file"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    {0}};

const char cluster_fork_more[] =
    "Gives a copy of a broker's data directory a new cluster id, so that it "
    "can run\nbeside the original cluster. Run it on the copy of every broker, "
    "with the same\nNAME, before the copies start. Then start them with their "
    "own listeners and\nseeds. A forked directory cannot rejoin the original "
    "cluster.\nExample:\n  flotilla cluster fork staging -D "
    "log.dirs=/restore/broker-1/data\n";

static void print_result(struct cli *cli, const char *data,
                         const struct identity *identity, bool forked)
{
    char cluster[UUID_TEXT_SIZE];
    uuid_format(&identity->cluster, cluster);
    if (cli_output(cli) == OUTPUT_JSON) {
        output_json_new(json_pack("[{s:o, s:i, s:s, s:b}]", "log_dir",
                                  output_bytes(data, strlen(data)), "node",
                                  (int)identity->node, "cluster", cluster,
                                  "forked", forked));
    } else {
        printf("Broker %d in %s %s to cluster %s.\n", (int)identity->node, data,
               forked ? "now belongs" : "would belong", cluster);
    }
}

static int fork_directory(struct cli *cli, struct env *env, const char *data)
{
    struct identity identity;
    char why[1024];
    enum err e =
        identity_look(env, data, IDENTITY_ANY_NODE, &identity, why, sizeof why);
    if (e == ERR_NOT_FOUND ||
        (e == ERR_OK && identity.state == IDENTITY_EMPTY)) {
        return cli_fail(cli, EXIT_NOT_FOUND,
                        "%s is not the first data directory of a broker that "
                        "has joined a cluster.",
                        data);
    }
    if (e != ERR_OK) {
        return cli_fail(cli, EXIT_FAILED, "%s.", why);
    }
    e = env_dir_lock(env, data);
    if (e == ERR_BUSY) {
        return cli_fail(cli, EXIT_REFUSED,
                        "A broker is running on %s. Fork a copy, not the "
                        "directory of a running broker.",
                        data);
    }
    if (e != ERR_OK) {
        return cli_fail(cli, EXIT_FAILED, "Cannot lock %s: %s.", data,
                        err_text(e));
    }
    char original[UUID_TEXT_SIZE];
    uuid_format(&identity.cluster, original);
    identity.cluster =
        identity_cluster_of_fork(&identity, cli_argument(cli, 0));
    if (cli_has(cli, "dry-run")) {
        print_result(cli, data, &identity, false);
        return EXIT_DONE;
    }
    if (!cli_confirmed(cli, "Permanently separate %s from cluster %s?", data,
                       original)) {
        return EXIT_REFUSED;
    }
    e = identity_save(env, data, &identity);
    if (e != ERR_OK) {
        return cli_fail(cli, EXIT_FAILED,
                        "Cannot write %s/meta.properties: %s.", data,
                        err_text(e));
    }
    print_result(cli, data, &identity, true);
    return EXIT_DONE;
}

int cluster_fork_run(struct cli *cli)
{
    cli_output(cli);
    if (cli_argument(cli, 0)[0] == '\0') {
        cli_usage(cli, "NAME must not be empty.");
    }
    char *data = local_data_directory(cli);
    if (data == NULL) {
        cli_usage(cli,
                  "Specify the copied data directory with --config FILE or -D "
                  "log.dirs=DIR.");
    }
    struct env *env = env_uv_new(NULL);
    int status = fork_directory(cli, env, data);
    env_uv_free(env);
    mem_free(data);
    return status;
}
