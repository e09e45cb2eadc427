/* link pause, resume, rebuild and delete: one request each. */
#include "tools/commands/link/link_call.h"
#include "tools/commands/link/link_command.h"

const struct cli_option link_pause_options[] = {
    CLI_CLIENT_OPTIONS, LINK_TOPIC_OPTION, CLI_UNASKED_OPTIONS,
    CLI_OUTPUT_OPTION,  CLI_WAIT_OPTION,   {0}};
const char link_pause_more[] =
    "Paused mirrors stay readable and read-only. Records that the source\n"
    "deletes during the pause are never copied.\n";

const struct cli_option link_rebuild_options[] = {
    CLI_CLIENT_OPTIONS,
    {"topic", 't', "TOPIC", "topic to rebuild (required; may be repeated)"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char link_rebuild_more[] =
    "Repairs a faulted mirror, or replaces a local topic that has the name of\n"
    "a source topic. The topic is renamed and keeps its records. The link\n"
    "then copies the source topic from its beginning.\n";

const char link_delete_more[] =
    "No topic is deleted. The link must have no mirrors left: promote them,\n"
    "fail them over, or pause the link and delete them.\n";

static int run(const struct cli *cli, enum link_action action)
{
    int status = link_alter(cli, action, NULL);
    if (status == EXIT_DONE) {
        link_print_done(cli, action);
    }
    return status;
}

int link_pause_run(struct cli *cli)
{
    link_check_usage(cli);
    return run(cli, LINK_PAUSE);
}

int link_resume_run(struct cli *cli)
{
    link_check_usage(cli);
    return run(cli, LINK_RESUME);
}

int link_rebuild_run(struct cli *cli)
{
    link_check_usage(cli);
    if (!cli_has(cli, "topic")) {
        cli_usage(cli, "Name the topics to rebuild with --topic.");
    }
    if (!cli_confirmed(
            cli, "Rename these topics, and copy them from the source again?")) {
        return EXIT_REFUSED;
    }
    return run(cli, LINK_REBUILD);
}

int link_delete_run(struct cli *cli)
{
    link_check_usage(cli);
    if (!cli_confirmed(cli, "Delete link %s?", cli_argument(cli, 0))) {
        return EXIT_REFUSED;
    }
    return run(cli, LINK_DELETE);
}
