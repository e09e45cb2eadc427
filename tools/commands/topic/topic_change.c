#include "tools/commands/topic/topic_change.h"

#include <stdio.h>

#include "schema/create_partitions.h"
#include "schema/delete_records.h"
#include "tools/client/metadata.h"
#include "tools/client/request.h"
#include "tools/cli/output.h"
#include "tools/client/quorum_check.h"
#include "tools/query/risks.h"
#include "tools/query/where.h"

/* ---- add-partitions ------------------------------------------------------ */
const struct cli_option topic_add_partitions_options[] = {
    CLI_CLIENT_OPTIONS,
    {"by", 0, "COUNT", "number of partitions to add"},
    {"to", 0, "COUNT", "new total number of partitions"},
    {"dry-run", 0, NULL, "validate without adding partitions"},
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char topic_add_partitions_more[] =
    "Existing keys may map to different partitions afterwards.\n"
    "Example:\n"
    "  flotilla topic add-partitions orders --to 12\n";

static int partitions_of(const struct cli *cli, int *status)
{
    const struct metadata_response *m = client_metadata(cli, status);
    const struct metadata_response_topic *t =
        m == NULL ? NULL : client_find_topic(m, cli_argument(cli, 0));
    int n = t == NULL ? 0 : t->n_partitions;
    if (m != NULL && t == NULL) {
        *status = client_no_topic(cli, cli_argument(cli, 0));
    }
    client_metadata_free(m);
    return n;
}

static json_t *show_risks_of_adding(const struct cli *cli, const char *name,
                                    int count)
{
    struct risk_preview preview = {0};
    risks_add(&preview, PREVIEW_ADD_PARTITIONS, name)->count = count;
    risks_show(cli, &preview);
    json_t *rows = risks_of_change(&preview, 0);
    risks_free(&preview);
    return rows;
}

static int print_added(const struct cli *cli, int before, int after)
{
    const char *name = cli_argument(cli, 0);
    bool dry = cli_has(cli, "dry-run");
    json_t *risks = show_risks_of_adding(cli, name, after);
    if (cli_output(cli) == OUTPUT_JSON) {
        json_t *result =
            json_pack("{s:s, s:i, s:i, s:b}", "topic", name, "before", before,
                      "after", after, "done", !dry);
        risks_attach(result, json_incref(risks));
        output_json_new(result);
    } else {
        printf("%s: the partition count %s from %d to %d\n", name,
               dry ? "would increase" : "increased", before, after);
    }
    json_decref(risks);
    return EXIT_DONE;
}

static int add_partitions(const struct cli *cli, int before, int after)
{
    const struct client_request call = {.cli = cli,
                                        .api = API_CREATE_PARTITIONS,
                                        .version = 1,
                                        .or_older = true,
                                        .patient = true};
    struct create_partitions_request_topic topic = {
        .name = wire_str_of(cli_argument(cli, 0)),
        .count = after,
        .n_assignments = -1};
    const struct create_partitions_request in = {
        .topics = &topic,
        .n_topics = 1,
        .timeout_ms = client_timeout_ms(cli),
        .validate_only = cli_has(cli, "dry-run")};
    struct create_partitions_response out;
    struct arena arena = {0};
    int status;
    if (client_change(&call, &in, &arena, &out, &status)) {
        struct create_partitions_response_result r = {
            .error_code = KAFKA_REQUEST_TIMED_OUT};
        r = out.n_results == 1 ? *out.results : r;
        bool done = r.error_code == KAFKA_NONE ||
                    (r.error_code == KAFKA_INVALID_PARTITIONS &&
                     client_lost_response() && before < after &&
                     partitions_of(cli, &status) == after);
        status = done
                     ? print_added(cli, before, after)
                     : change_fail(cli, r.error_code, cli_argument(cli, 0),
                                   "No partitions were added", r.error_message);
    }
    arena_free(&arena);
    return status;
}

int topic_add_partitions_run(struct cli *cli)
{
    int64_t by = cli_number(cli, "by", 0, 1, 100000);
    int64_t to = cli_number(cli, "to", 0, 1, 100000);
    int status = EXIT_FAILED;
    if ((by == 0) == (to == 0)) {
        cli_usage(cli, "Specify exactly one of --by and --to.");
    }
    cli_output(cli);
    int before = partitions_of(cli, &status);
    if (before > 0) {
        status =
            add_partitions(cli, before, to > 0 ? (int)to : before + (int)by);
    }
    return status;
}

/* ---- trim ---------------------------------------------------------------- */
const struct cli_option topic_trim_options[] = {
    CLI_CLIENT_OPTIONS,
    {"before", 0, "WHERE", "delete the records before: " WHERE_WORDS},
    {"partition", 'p', "NUMBER", "only this partition (may be repeated)"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char topic_trim_more[] = WHERE_TIMES WHERE_OFFSETS
    "In the output, BEFORE is the old start offset, START is the new one, and\n"
    "OFFSETS is their difference.\n"
    "Examples:\n"
    "  flotilla topic trim orders --before @-1d --dry-run\n"
    "  flotilla topic trim orders --before @2026-11-21T13:30 --yes\n";

#define NO_LEADER KAFKA_LEADER_NOT_AVAILABLE

/* What is asked for: from where to where each partition's start goes. */
static json_t *trim_row(const struct partition_offset *p, int64_t before,
                        bool done)
{
    json_int_t removed = p->offset > before ? p->offset - before : 0;
    return json_pack("{s:s, s:i, s:I, s:I, s:I, s:b}", "topic", p->topic,
                     "partition", (int)p->partition, "before",
                     (json_int_t)before, "start", (json_int_t)p->offset,
                     "offsets", removed, "trimmed", (int)done);
}

/* Whether a request went out for a partition that has no result. */
static bool was_sent(const struct offset_list *starts,
                     const struct offset_list *list)
{
    for (int i = 0; i < list->n; i++) {
        if (list->items[i].error == NO_LEADER &&
            starts->items[i].error == KAFKA_NONE) {
            return true;
        }
    }
    return false;
}

/* One sentence however many partitions fail: they mostly do so alike. */
static int tell_failed(const struct cli *cli, const struct offset_list *starts,
                       const struct offset_list *list, int failed)
{
    char what[300];
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        if (p->error == KAFKA_NONE) {
            continue;
        }
        if (p->error == KAFKA_INVALID_TOPIC_EXCEPTION ||
            p->error == KAFKA_POLICY_VIOLATION) {
            return cli_fail(cli, EXIT_REFUSED,
                            "Topic %s cannot be trimmed: it is an internal "
                            "topic, a mirror (trim its source), or its "
                            "cleanup.policy does not include "
                            "delete (%s, %d; bootstrap server %s).",
                            p->topic, rd_kafka_err2name(p->error),
                            (int)p->error, client_addresses(cli));
        }
        if (p->error == NO_LEADER && was_sent(starts, list)) {
            snprintf(what, sizeof what, "%d of %d partitions", failed, list->n);
            return change_timed_out(cli, what);
        }
        snprintf(what, sizeof what,
                 failed == 1 ? "Partition %d was not trimmed"
                             : "Partition %d and %d more of %d were not "
                               "trimmed",
                 (int)p->partition, failed - 1, list->n);
        return p->error == NO_LEADER ? client_no_answer(cli, what)
                                     : client_fail(cli, p->error, what, NULL);
    }
    return EXIT_DONE;
}

static int print_trimmed(const struct cli *cli,
                         const struct risk_preview *preview,
                         const struct offset_list *starts,
                         const struct offset_list *list)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"BEFORE", "before", true, false},
        {"START", "start", true, false},
        {"OFFSETS", "offsets", true, false},
        {"TRIMMED", "trimmed", false, false},
        {0}};
    json_t *rows = json_array();
    int failed = 0;
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &list->items[i];
        if (p->error != KAFKA_NONE) {
            failed++;
            continue;
        }
        json_t *row =
            trim_row(p, starts->items[i].offset, !cli_has(cli, "dry-run"));
        risks_attach(row,
                     risks_of_partition(preview, 0, p->topic, p->partition));
        json_array_append_new(rows, row);
    }
    output_rows_or(cli, rows, columns, "");
    json_decref(rows);
    int status = tell_failed(cli, starts, list, failed);
    return failed > 0 && failed < list->n ? EXIT_PARTLY : status;
}

/* Where each partition that is not placed yet begins, and how far it is to be
 * trimmed. That is found once: asked again after a first try that was done, but
 * not answered, +N would be N more. */
static void place(const struct cli *cli, struct offset_list *starts,
                  struct offset_list *list)
{
    const struct where beginning = {.kind = WHERE_BEGINNING};
    struct offset_list *begins = offset_list_new();
    for (int i = 0; i < list->n; i++) {
        const struct partition_offset *p = &starts->items[i];
        if (p->error != KAFKA_NONE) {
            offset_list_add(begins, p->topic, p->partition);
        }
    }
    struct offset_list *ends = offset_list_copy(begins);
    if (begins->n > 0) {
        where_place(cli, WHERE_UNCOMMITTED, beginning, begins, false);
        where_place(cli, WHERE_UNCOMMITTED, where_option(cli, "before", ""),
                    ends, false);
    }
    for (int i = 0, k = 0; k < ends->n; i++) {
        if (starts->items[i].error == KAFKA_NONE) {
            continue;
        }
        if (begins->items[k].error == KAFKA_NONE &&
            ends->items[k].error == KAFKA_NONE) {
            starts->items[i].offset = begins->items[k].offset;
            starts->items[i].error = KAFKA_NONE;
            list->items[i].offset = ends->items[k].offset;
        }
        k++;
    }
    offset_list_free(begins);
    offset_list_free(ends);
}

#define LEADER_MS 5000 /* one that needs longer is not well */

/* What a dry run asks for. Nothing lies before it, and a leader says that it is
 * out of range only when it has no other reason to refuse. */
#define NO_OFFSET (-2)

/* Those that have their place and are not trimmed yet. */
static void trim(struct where_batch *b, void *arg)
{
    bool dry = cli_has(b->to.cli, "dry-run");
    int left = client_timeout_ms(b->to.cli);
    struct delete_records_request_topic topic = {
        .name = wire_str_of(b->of[0]->topic),
        .partitions =
            arena_array(&b->arena, (size_t)b->n, sizeof *topic.partitions)};
    const struct delete_records_request in = {&topic, 1, left};
    struct delete_records_response out;
    (void)arg;
    for (int i = 0; i < b->n; i++) {
        const struct partition_offset *p = b->of[i];
        if (p->error == NO_LEADER && p->offset != OFFSET_UNSET) {
            topic.partitions[topic.n_partitions++] =
                (struct delete_records_request_partition){
                    p->partition, dry ? NO_OFFSET : p->offset};
        }
    }
    b->to.api = API_DELETE_RECORDS;
    b->to.timeout_ms = left < LEADER_MS ? left : LEADER_MS;
    if (topic.n_partitions == 0 ||
        !client_request(&b->to, &in, &b->arena, &out) || out.n_topics != 1) {
        return;
    }
    for (int i = 0; i < out.topics->n_partitions; i++) {
        const struct delete_records_response_partition *d =
            &out.topics->partitions[i];
        struct partition_offset *p =
            where_batch_find(b, topic.name, d->partition_index);
        if (p != NULL && dry && d->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
            p->error = KAFKA_NONE;
        } else if (p != NULL && !client_leader_moved(d->error_code)) {
            p->offset = d->low_watermark;
            p->error = d->error_code;
        }
    }
}

static bool lacks_leader(const struct offset_list *list)
{
    for (int i = 0; i < list->n; i++) {
        if (list->items[i].error == NO_LEADER) {
            return true;
        }
    }
    return false;
}

/* One partition without a leader keeps no other from being trimmed: it may be
 * the full disk that has it so. It is asked for again until it has one. */
static int trim_topic(const struct cli *cli, const struct risk_preview *preview)
{
    int status;
    struct offset_list *list =
        where_partitions(cli, cli_argument(cli, 0), &status);
    if (list == NULL) {
        return status;
    }
    offset_list_sort(list);
    for (int i = 0; i < list->n; i++) {
        list->items[i].error = NO_LEADER;
        list->items[i].offset = OFFSET_UNSET;
    }
    struct offset_list *starts = offset_list_copy(list);
    do {
        place(cli, starts, list);
        where_each_leader(cli, list, trim, NULL);
    } while (lacks_leader(list) && client_pause(cli));
    status = print_trimmed(cli, preview, starts, list);
    offset_list_free(starts);
    offset_list_free(list);
    return status;
}

/* Finding the new starts can wait for a leader, so it is done only if deleting
 * all records has a risk. */
static int show_risks_of_trim(const struct cli *cli,
                              struct risk_preview *preview)
{
    int status = EXIT_DONE;
    risks_add(preview, PREVIEW_TRIM_TOPIC, cli_argument(cli, 0));
    risks_preview(cli, preview);
    if (preview->results->n_risks == 0) {
        return EXIT_DONE;
    }
    risks_free(preview);
    struct offset_list *list =
        where_partitions(cli, cli_argument(cli, 0), &status);
    if (list == NULL) {
        return status;
    }
    where_place(cli, WHERE_UNCOMMITTED, where_option(cli, "before", ""), list,
                false);
    risks_limit(preview,
                risks_add(preview, PREVIEW_TRIM_TOPIC, cli_argument(cli, 0)),
                list);
    offset_list_free(list);
    risks_show(cli, preview);
    return EXIT_DONE;
}

int topic_trim_run(struct cli *cli)
{
    if (!cli_has(cli, "before")) {
        cli_usage(cli, "--before is required: " WHERE_WORDS ".");
    }
    cli_tell_twice(cli, "before");
    const char *before = cli_value(cli, "before", "");
    if (where_option(cli, "before", "").kind == WHERE_END && before[0] == '-') {
        cli_usage(cli,
                  "--before %s would delete all records. If that is intended, "
                  "use --before end.",
                  before);
    }
    cli_output(cli);
    struct risk_preview preview = {0};
    int status;
    if (risks_are_needed(cli, &status)) {
        status = show_risks_of_trim(cli, &preview);
    }
    if (status != EXIT_DONE) {
        return status;
    }
    status = EXIT_REFUSED;
    if (cli_confirmed(cli, "Delete the records of %s before %s?",
                      cli_argument(cli, 0), before)) {
        quorum_shorten_wait(cli);
        status = trim_topic(cli, &preview);
    }
    risks_free(&preview);
    return status;
}
