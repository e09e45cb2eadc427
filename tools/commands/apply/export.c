/* `flotilla export`. */
#include "tools/commands/apply/apply.h"
#include "tools/commands/apply/load.h"

const struct cli_option export_options[] = {
    CLI_CLIENT_OPTIONS, CLI_WAIT_OPTION, {0}};
const char export_more[] =
    "Prints topics, group settings, quotas, ACLs and users for `flotilla\n"
    "apply`. It omits passwords, internal topics and mirrors.\n"
    "Example:\n"
    "  flotilla export > cluster.yaml\n";

static int report_omitted(const struct cli *cli, struct spec *s, int status)
{
    if (s->filtered) {
        cli_fail(cli, status,
                 "Only the topics and groups that this user may describe were "
                 "exported.");
    }
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        for (size_t i = 0; i < spec_count(s, kind); i++) {
            if (!spec_is_writable(spec_at(s, kind, i), &s->arena)) {
                status = spec_fail(cli, EXIT_PARTLY, spec_at(s, kind, i),
                                   "Not exported: a name or value is reserved, "
                                   "empty or not UTF-8.");
            }
        }
    }
    return status;
}

int export_run(struct cli *cli)
{
    struct spec s = {0};
    struct buffer text = {0};
    for (enum spec_kind kind = 0; kind < SPEC_KINDS; kind++) {
        s.has_section[kind] = true;
    }
    int status = spec_load_cluster(cli, NULL, &s);
    if (status == EXIT_DONE || status == EXIT_PARTLY) {
        spec_write(&s, &text);
        fwrite(text.data, 1, text.size, stdout);
        status = report_omitted(cli, &s, status);
    }
    buffer_free(&text);
    spec_free(&s);
    return status;
}
