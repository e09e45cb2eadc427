/* link promote and failover: show what is missing, start the operation, and
 * show its progress. The cluster completes the operation even if this command
 * is stopped. */
#include "tools/cli/row.h"
#include "tools/cli/status_line.h"
#include "tools/client/client.h"
#include "tools/commands/link/differences.h"
#include "tools/commands/link/link_call.h"
#include "tools/commands/link/link_command.h"
#include "tools/commands/link/link_report.h"
#include "tools/commands/link/source_config.h"
#include "tools/query/links.h"
#include "tools/query/schemas_topic.h"

#define CUTOVER_OPTIONS                                                        \
    LINK_TOPIC_OPTION, CLI_CONFIRM_OPTIONS,                                    \
        {"no-wait", 0, NULL, "do not wait for completion"}, CLI_OUTPUT_OPTION, \
    {                                                                          \
        "wait", 0, "SECONDS", "timeout without progress (default 30)"          \
    }

const struct cli_option link_failover_options[] = {
    CLI_CLIENT_OPTIONS, CUTOVER_OPTIONS, {0}};
const struct cli_option link_promote_options[] = {
    CLI_CLIENT_OPTIONS, SOURCE_CONFIG_OPTIONS, CUTOVER_OPTIONS, {0}};
const char link_promote_more[] =
    "Stop the source's producers and consumers first. A mirror becomes\n"
    "writable when the source topic has stopped growing, and all its records\n"
    "and group offsets are copied. Until then, `link resume` cancels it.\n"
    "Partitions that the brokers could not compare with the source are "
    "verified\n"
    "first, and a difference exits with 1. A secured source needs "
    "--source-config.\n"
    "--dry-run also lists the settings, users, quotas and ACLs that would\n"
    "differ from the source's, with the commands that align them.\n"
    "Examples:\n"
    "  flotilla link promote old --dry-run\n"
    "  flotilla link promote old\n"
    "  flotilla link promote old --topic orders --yes\n";
const char link_failover_more[] =
    "Use this when the source is lost. Records that were not copied stay\n"
    "missing, and open transactions are aborted. --dry-run lists the last\n"
    "source offsets seen and their age, the open transactions, and the group\n"
    "offsets that are clamped to the mirror.\n"
    "Examples:\n"
    "  flotilla link failover east --dry-run\n"
    "  flotilla link failover east --yes\n";

/* Totals of the topics that are still read-only. */
struct remainder {
    size_t topics;
    long long lag, open_transactions;
    long long unknown_partitions; /* not included in `lag` */
    long long schemas_lag; /* the part of `lag` in the registry's topic */
};

static struct remainder remainder_of(const json_t *link)
{
    size_t i, k;
    json_t *topic, *partition;
    struct remainder r = {0};
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        if (links_topic_is_writable(topic)) {
            continue;
        }
        r.topics++;
        json_array_foreach(json_object_get(topic, "partitions"), k, partition)
        {
            int64_t lag = row_number(partition, "lag");
            int64_t open = row_number(partition, "open_transactions");
            bool known = lag >= 0 && lag <= INT64_MAX - r.lag;
            r.lag += known ? lag : 0;
            r.unknown_partitions += !known;
            if (known && row_is(topic, "topic", REGISTRY_TOPIC_DEFAULT)) {
                r.schemas_lag += lag;
            }
            r.open_transactions += open > 0 ? open : 0;
        }
    }
    return r;
}

static void print_loss(const struct cli *cli, const json_t *link)
{
    static const struct output_column columns[] = {
        {"GROUP", "group", false, false},
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"SOURCE-OFFSET", "source_offset", true, false},
        {"CLAMPED-TO", "offset", true, false},
        {0}};
    struct remainder r = remainder_of(link);
    json_t *clamped = json_object_get(link, "clamped_offsets");
    output_section(cli, clamped, columns);
    printf(
        "\nMissing: %lld offset(s), plus any that the source wrote after it "
        "was last seen\n",
        r.lag);
    if (r.unknown_partitions > 0) {
        printf("Unknown: the lag of %lld partition(s)\n", r.unknown_partitions);
    }
    if (r.schemas_lag > 0) {
        printf("Schemas: %lld of those offsets are in " REGISTRY_TOPIC_DEFAULT
               ", so some records may lack their schema\n",
               r.schemas_lag);
    }
    printf("Aborted: %lld open transaction(s), counted per partition\n",
           r.open_transactions);
    printf("Clamped: %zu group offset(s)\n", json_array_size(clamped));
    if (row_number(link, "sync_age_ms") < 0) {
        printf(
            "Unknown: how far group offsets are behind, because the current "
            "controller has not completed a sync\n");
    }
    if (row_is(link, "state", "active")) {
        printf(
            "The source responded at the last sync. If it is still up, "
            "`flotilla link promote` loses nothing.\n");
    }
}

static void print_plan(const struct cli *cli, enum link_action action,
                       const json_t *link)
{
    link_report_heading(link);
    if (action == LINK_FAILOVER || cli_has(cli, "dry-run")) {
        putchar('\n');
        link_report_partitions(cli, link);
    }
    link_report_notices(link);
    if (action == LINK_FAILOVER) {
        print_loss(cli, link);
    }
    putchar('\n');
}

static void show_progress(struct status_line *line, const json_t *link,
                          struct remainder r)
{
    char text[sizeof line->last];
    size_t total = json_array_size(json_object_get(link, "topics"));
    int n = snprintf(text, sizeof text, "Waiting for %zu of %zu topic(s)",
                     r.topics, total);
    if (r.lag > 0) {
        snprintf(text + n, sizeof text - (size_t)n, ", %lld offset(s) behind",
                 r.lag);
    }
    status_line_show(
        line, text,
        json_pack("{s:I, s:I, s:O}", "done", (json_int_t)(total - r.topics),
                  "total", (json_int_t)total, "lag",
                  json_object_get(link, "lag")));
}

/* A read-only topic, preferably one that is not going to become writable. */
static const json_t *blocking_topic(const json_t *link, bool *stopped)
{
    size_t i;
    json_t *topic, *found = NULL;
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        if (links_topic_is_writable(topic)) {
            continue;
        }
        *stopped = !row_is(topic, "state", "promoting") &&
                   !row_is(topic, "state", "failing-over");
        if (*stopped) {
            return topic;
        }
        found = found != NULL ? found : topic;
    }
    return found;
}

static int report_unfinished(const struct cli *cli, const json_t *link)
{
    bool stopped = false;
    const json_t *topic = blocking_topic(link, &stopped);
    const char *name = cli_argument(cli, 0);
    if (!row_is(link, "error", "")) {
        cli_fail(cli, EXIT_DONE, "The last sync failed: %s",
                 row_text(link, "error"));
    }
    size_t i;
    json_t *notice;
    json_array_foreach(json_object_get(link, "notices"), i, notice)
    {
        if (topic == NULL && row_is(notice, "resource", "promotion")) {
            cli_fail(cli, EXIT_DONE, "%s", row_text(notice, "message"));
        }
    }
    if (topic != NULL) {
        cli_fail(cli, EXIT_DONE,
                 "%zu topic(s) are still read-only. Topic %s is %s. %s",
                 remainder_of(link).topics, row_text(topic, "topic"),
                 row_text(topic, "state"), row_text(topic, "detail"));
    }
    if (stopped) {
        return cli_fail(cli, EXIT_FAILED,
                        "The operation was cancelled or cannot finish. Run "
                        "`flotilla link status %s`.",
                        name);
    }
    return cli_fail(cli, EXIT_TIMED_OUT,
                    "No progress for %d s (--wait). The operation continues: "
                    "follow it with `flotilla link status %s`%s.",
                    client_patience_ms(cli) / 1000, name,
                    row_is(topic, "state", "promoting")
                        ? ", or cancel it with `flotilla link resume`"
                        : "");
}

/* Prints at most one notice per topic, because new notices may have arisen
 * since the plan was printed. */
static void print_remaining_notices(const struct cli *cli, const json_t *link)
{
    size_t i, k;
    json_t *topic, *partition, *notice;
    json_array_foreach(json_object_get(link, "notices"), i, notice)
    {
        if (row_is(notice, "resource", "transactions")) {
            cli_fail(cli, EXIT_DONE, "Warning: %s",
                     row_text(notice, "message"));
        }
    }
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        if (row_is(topic, "topic", REGISTRY_TOPIC_DEFAULT) &&
            links_topic_is_writable(topic)) {
            cli_fail(cli, EXIT_DONE, ADOPT_SCHEMAS_HINT);
        }
        json_array_foreach(json_object_get(topic, "partitions"), k, partition)
        {
            if (!row_is(partition, "detail", "")) {
                cli_fail(cli, EXIT_DONE, "Topic %s: %s",
                         row_text(topic, "topic"),
                         row_text(partition, "detail"));
                break;
            }
        }
    }
}

/* ---- partitions that the brokers could not compare ----------------------- */
/* Returns the topic's uncompared partitions that are not yet in `seen`, and
 * adds them to `seen`. */
static json_t *take_uncompared(const json_t *topic, json_t *seen)
{
    size_t i;
    json_t *partition, *found = json_array();
    json_array_foreach(json_object_get(topic, "partitions"), i, partition)
    {
        char key[TOPIC_NAME_MAX + 32];
        snprintf(key, sizeof key, "%s/%zu", row_text(topic, "topic"), i);
        if (json_is_true(json_object_get(partition, "uncompared")) &&
            json_object_get(seen, key) == NULL) {
            json_object_set_new(seen, key, json_true());
            json_array_append(found, partition);
        }
    }
    return found;
}

/* Compares the partitions that the brokers could not compare with the source,
 * and returns whether any differ. A healthy mirror that was behind is also
 * reported as uncompared, so that flag alone does not stop a promotion. */
static bool uncompared_differ(const struct cli *cli, const json_t *link,
                              bool writable, json_t *seen)
{
    size_t i;
    json_t *topic, *topics = json_array();
    json_array_foreach(json_object_get(link, "topics"), i, topic)
    {
        json_t *partitions = take_uncompared(topic, seen);
        if (json_array_size(partitions) > 0 &&
            links_topic_is_writable(topic) == writable &&
            !row_is(topic, "state", "faulted")) {
            json_array_append_new(topics, json_pack("{s:s, s:O}", "topic",
                                                    row_text(topic, "topic"),
                                                    "partitions", partitions));
        }
        json_decref(partitions);
    }
    bool differ =
        json_array_size(topics) > 0 && link_keys_differ(cli, link, topics);
    json_decref(topics);
    return differ;
}

/* ---- the operation ------------------------------------------------------- */
/* Promoting a whole link also promotes the topics that its last sync finds, so
 * the operation is pending until the link has stopped. */
static bool is_pending(const struct cli *cli, const json_t *link)
{
    return link != NULL &&
           (remainder_of(link).topics > 0 ||
            (!cli_has(cli, "topic") && !row_is(link, "state", "stopped")));
}

/* Waits for the operation to finish. Only a new minimum of the remaining work
 * counts as progress, because the lag behind a source that is still being
 * written rises and falls. `after` gets the last status. */
static int follow(const struct cli *cli, json_t **after)
{
    int status;
    int64_t end_ms = 0;
    json_t *link = NULL;
    struct status_line line;
    struct remainder r, least = {.topics = SIZE_MAX};
    status_line_begin(&line, cli);
    do {
        json_decref(link);
        link = link_poll(cli, &status);
        r = remainder_of(link);
        if (r.topics < least.topics ||
            r.unknown_partitions < least.unknown_partitions ||
            (r.unknown_partitions == least.unknown_partitions &&
             r.lag < least.lag)) {
            least = r;
            end_ms = cli_now_ms() + client_patience_ms(cli);
        }
        if (r.topics > 0) {
            show_progress(&line, link, r);
        }
    } while (is_pending(cli, link) && cli_now_ms() < end_ms);
    status_line_end(&line, true);
    if (is_pending(cli, link)) {
        status = report_unfinished(cli, link);
    } else {
        print_remaining_notices(cli, link);
    }
    *after = link;
    return status;
}

/* `before` is the link's status before the operation, which shows any loss. */
static void print_result(const struct cli *cli, enum link_action action,
                         json_t *before, bool finished)
{
    json_t *report = action == LINK_PROMOTE && cli_has(cli, "dry-run")
                         ? differences_find(cli, before)
                         : NULL;
    if (cli_output(cli) == OUTPUT_JSON) {
        json_t *result = json_pack(
            "{s:s, s:b, s:b, s:O}", "link", row_text(before, "link"), "started",
            !cli_has(cli, "dry-run"), "writable", finished, "before", before);
        json_object_update_new(result, report);
        output_json_new(result);
        return;
    }
    if (report != NULL) {
        differences_print(report);
        json_decref(report);
    }
    const char *verb = cli_has(cli, "dry-run") ? "would be"
                       : finished              ? "were"
                                               : "are being";
    printf("%zu topic(s) of link %s %s %s%s.\n", remainder_of(before).topics,
           row_text(before, "link"), verb,
           action == LINK_PROMOTE ? "promoted" : "failed over",
           finished ? ", and accept writes" : "");
}

static int cut_over(const struct cli *cli, enum link_action action,
                    json_t *link, json_t *seen)
{
    bool dry_run = cli_has(cli, "dry-run");
    size_t n = remainder_of(link).topics;
    if (cli_output(cli) != OUTPUT_JSON && n > 0) {
        print_plan(cli, action, link);
        fflush(stdout);
    }
    link_report_defaults(cli, link, NULL);
    (void)link_report_schemas(cli, link);
    if (action == LINK_PROMOTE && uncompared_differ(cli, link, false, seen)) {
        return cli_fail(
            cli, EXIT_FAILED,
            "The promotion was not started, because these mirrors differ from "
            "the source. Copy them again with `flotilla link rebuild`. To keep "
            "them as they are, pause and resume them with --topic.");
    }
    if (!cli_confirmed(
            cli,
            "Permanently stop mirroring %zu topic(s), and make them writable?",
            n)) {
        return EXIT_REFUSED;
    }
    int status = link_alter(cli, action, NULL);
    if (status != EXIT_DONE) {
        return status;
    }
    bool waits = !dry_run && !cli_has(cli, "no-wait");
    json_t *after = NULL;
    status = waits ? follow(cli, &after) : EXIT_DONE;
    link_report_defaults(cli, after, link);
    if (status == EXIT_DONE || cli_output(cli) == OUTPUT_JSON) {
        print_result(cli, action, link, waits && status == EXIT_DONE);
    }
    if (status == EXIT_DONE && action == LINK_PROMOTE &&
        uncompared_differ(cli, after, true, seen)) {
        status = cli_fail(cli, EXIT_FAILED,
                          "These topics were promoted, but differ from the "
                          "source. Keep the source. To copy them again, create "
                          "a new link and run `flotilla link rebuild`.");
    }
    json_decref(after);
    return status;
}

static int run(const struct cli *cli, enum link_action action)
{
    int status;
    link_check_usage(cli);
    json_t *link = links_selected(cli, &status);
    if (link != NULL) {
        json_t *seen = json_object();
        status = cut_over(cli, action, link, seen);
        json_decref(seen);
    }
    json_decref(link);
    return status;
}

int link_promote_run(struct cli *cli)
{
    return run(cli, LINK_PROMOTE);
}

int link_failover_run(struct cli *cli)
{
    return run(cli, LINK_FAILOVER);
}
