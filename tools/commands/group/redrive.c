#include "tools/commands/group/redrive.h"

#include "base/kafka_error.h"
#include "base/mem.h"
#include "tools/client/request.h"
#include "tools/commands/group/group_call.h"
#include "tools/commands/group/group_dry_run.h"
#include "tools/commands/group/membership.h"
#include "tools/commands/group/redrive_batch.h"
#include "tools/query/configs.h"
#include "tools/query/risks.h"
#include "tools/query/where.h"

const struct cli_option redrive_options[] = {
    CLI_CLIENT_OPTIONS,
    {"dead-letter-topic", 0, "TOPIC",
     "read the dead letters here (default: the group's setting)"},
    {"from", 0, "WHERE",
     "start at beginning, end or @TIME (default: after the last redrive)"},
    {"no-verify", 0, NULL,
     "redrive an offset even if its record does not match the letter"},
    CLI_CONFIRM_OPTIONS,
    CLI_OUTPUT_OPTION,
    CLI_WAIT_OPTION,
    {0}};
const char redrive_more[] =
    "Makes the original records available to this group alone, with a new\n"
    "delivery count. The group may be running. The consumer group\n"
    "GROUP.redrive stores how far the dead letters were read.\n"
    "SKIPPED counts duplicate letters and records that are already queued.\n"
    "GONE counts records that were deleted; the exit status is then "
    "5.\n" WHERE_TIMES
    "Examples:\n"
    "  flotilla group redrive workers --dry-run\n"
    "  flotilla group redrive workers --from @-2h --yes\n";

struct run {
    const struct cli *cli;
    rd_kafka_t *rk;
    struct arena names;
    const char *group, *progress_group, *topic;
    struct redrive_batch batch;
};

/* ---- what to read -------------------------------------------------------- */
static int check_group(const struct run *r)
{
    bool share = false;
    int status = membership_check_support(r->cli, r->group);
    if (status == EXIT_DONE) {
        status = membership_is_share(r->cli, r->group, &share);
    }
    if (status == EXIT_DONE && !share) {
        return cli_fail(
            r->cli, EXIT_NOT_FOUND,
            "There is no share group %s at %s (GROUP_ID_NOT_FOUND). Run "
            "`flotilla group list -o wide` to see the groups and their types.",
            r->group, client_addresses(r->cli));
    }
    return status;
}

static int find_topic(struct run *r)
{
    struct wire_str value;
    const char *failed = arena_printf(
        &r->names, "The configuration of group %s could not be read", r->group);
    int status = configs_read_key(r->cli, RESOURCE_GROUP, r->group,
                                  REDRIVE_TOPIC_KEY, failed, &value);
    r->topic = value.n > 0 ? client_text(&r->names, value) : NULL;
    if (status == EXIT_DONE && r->topic == NULL) {
        return cli_fail(r->cli, EXIT_NOT_FOUND,
                        "Group %s has no dead-letter topic: %s is not set. If "
                        "it had one, name it with --dead-letter-topic.",
                        r->group, REDRIVE_TOPIC_KEY);
    }
    return status;
}

static void warn_of_order(const struct run *r)
{
    struct risk_preview preview = {0};
    risks_add(&preview, PREVIEW_REDRIVE, r->group);
    risks_show(r->cli, &preview);
    risks_free(&preview);
}

static int find_starts(const struct run *r, struct offset_list *starts,
                       const struct offset_list *ends)
{
    int status =
        where_resolve(r->cli, WHERE_COMMITTED,
                      where_option(r->cli, "from", "beginning"), starts);
    if (status != EXIT_DONE || cli_has(r->cli, "from")) {
        return status;
    }
    struct offset_list *stored =
        group_committed(r->cli, r->progress_group, &status);
    if (stored == NULL) {
        return status;
    }
    for (int i = 0; i < starts->n; i++) {
        struct partition_offset *p = &starts->items[i];
        const struct partition_offset *s =
            offset_list_find(stored, p->topic, p->partition);
        p->offset = redrive_resume_offset(p->offset, s != NULL ? s->offset : -1,
                                          ends->items[i].offset);
    }
    offset_list_free(stored);
    return EXIT_DONE;
}

/* ---- redriving ----------------------------------------------------------- */
static int store_progress(const struct run *r, const struct offset_list *list)
{
    client_restart_timeout();
    if (cli_has(r->cli, "dry-run")) {
        return EXIT_DONE;
    }
    struct offset_list *done = offset_list_copy(list);
    int status = group_commit(r->cli, r->progress_group, done);
    for (int i = 0; i < done->n && status == EXIT_DONE; i++) {
        if (done->items[i].error != KAFKA_NONE) {
            status =
                client_fail_for(r->cli, done->items[i].error,
                                "Cannot store the progress in consumer group",
                                r->progress_group, NULL);
        }
    }
    offset_list_free(done);
    return status;
}

static int read_failed(const struct run *r, rd_kafka_resp_err_t err)
{
    return client_fail_for(r->cli, err, "Cannot read the dead-letter topic",
                           r->topic, NULL);
}

/* Advances p->offset until the batch is full or `end` is reached. */
static int fill_batch(struct run *r, rd_kafka_topic_t *topic,
                      struct partition_offset *p, int64_t end)
{
    int status = EXIT_DONE;
    while (status == EXIT_DONE && p->offset < end &&
           !redrive_is_full(&r->batch.letters)) {
        rd_kafka_poll(r->rk, 0); /* renews an OAuth token */
        rd_kafka_message_t *m =
            rd_kafka_consume(topic, p->partition, client_patience_ms(r->cli));
        if (m == NULL) {
            return read_failed(r, rd_kafka_last_error());
        }
        bool eof = m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
        if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR && !eof) {
            status = read_failed(r, m->err);
        } else if (m->offset >= end) {
            p->offset = end;
        } else if (!eof) {
            redrive_batch_add(&r->batch, m);
            p->offset = m->offset + 1;
        }
        rd_kafka_message_destroy(m);
    }
    return status;
}

/* Redrives the dead letters of `p` up to `end`. `p` is an element of
 * `positions`, which is stored after each batch. */
static int redrive_partition(struct run *r, const struct offset_list *positions,
                             struct partition_offset *p, int64_t end)
{
    rd_kafka_topic_t *topic = rd_kafka_topic_new(r->rk, r->topic, NULL);
    bool started = rd_kafka_consume_start(topic, p->partition, p->offset) == 0;
    int status = started ? EXIT_DONE : read_failed(r, rd_kafka_last_error());
    while (status == EXIT_DONE && p->offset < end) {
        status = fill_batch(r, topic, p, end);
        if (status == EXIT_DONE) {
            status = redrive_batch_send(&r->batch);
        }
        if (status == EXIT_DONE) {
            status = store_progress(r, positions);
        }
    }
    if (started && !client_is_given_up()) {
        rd_kafka_consume_stop(topic, p->partition);
    }
    rd_kafka_topic_destroy(topic);
    return status;
}

static int redrive_topic(struct run *r)
{
    int status;
    struct offset_list *at = where_partitions(r->cli, r->topic, &status);
    if (at == NULL) {
        return status;
    }
    struct offset_list *ends = offset_list_copy(at);
    status = where_resolve(r->cli, WHERE_COMMITTED,
                           (struct where){.kind = WHERE_END}, ends);
    if (status == EXIT_DONE) {
        status = find_starts(r, at, ends);
    }
    /* Check that the progress can be stored before redriving anything. */
    if (status == EXIT_DONE) {
        status =
            cli_has(r->cli, "dry-run")
                ? group_dry_run_offsets(r->cli, r->progress_group, true, at)
                : store_progress(r, at);
    }
    for (int i = 0; status == EXIT_DONE && i < at->n; i++) {
        if (at->items[i].offset < ends->items[i].offset) {
            status =
                redrive_partition(r, at, &at->items[i], ends->items[i].offset);
        }
    }
    offset_list_free(at);
    offset_list_free(ends);
    return status;
}

/* ---- the command --------------------------------------------------------- */
static json_t *sorted_rows(json_t *by_key)
{
    const char *key;
    json_t *row, *rows = json_array();
    json_object_foreach(by_key, key, row)
    {
        json_object_set_new(row, "key", json_string(key));
        json_array_append(rows, row);
    }
    rows = output_sorted(rows, "key");
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_object_del(json_array_get(rows, i), "key");
    }
    return rows;
}

static void print_rows(const struct run *r)
{
    const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"LETTERS", "letters", true, false},
        {cli_has(r->cli, "dry-run") ? "WOULD-REDRIVE" : "REDRIVEN", "redriven",
         true, false},
        {"SKIPPED", "skipped", true, false},
        {"GONE", "gone", true, false},
        {0}};
    json_t *rows = sorted_rows(r->batch.rows);
    if (cli_output(r->cli) == OUTPUT_JSON) {
        output_json(rows);
    } else if (json_array_size(rows) > 0) {
        output_table(r->cli, rows, columns);
    } else {
        cli_print(stdout, "%s has no new dead letters of group %s.", r->topic,
                  r->group);
        putchar('\n');
    }
    json_decref(rows);
}

static int report(const struct run *r, int status)
{
    if (status != EXIT_DONE && json_object_size(r->batch.rows) == 0) {
        return status;
    }
    print_rows(r);
    if (r->batch.letters.n_malformed > 0) {
        cli_fail(
            r->cli, EXIT_DONE,
            "Ignored %lld record(s) in %s without valid dead-letter headers. "
            "Check whether another producer writes to that topic.",
            (long long)r->batch.letters.n_malformed, r->topic);
    }
    if (status != EXIT_DONE) {
        status = cli_fail(r->cli, EXIT_PARTLY,
                          "The redrive stopped early. To continue, run it "
                          "again without --from.");
    }
    if (r->batch.n_gone > 0) {
        status = cli_fail(r->cli, EXIT_PARTLY,
                          "%lld dead letter(s) cannot be redriven: the "
                          "original records, or the group's offsets in their "
                          "topic, were deleted. The letters remain in %s. Read "
                          "them with `flotilla consume`.",
                          (long long)r->batch.n_gone, r->topic);
    }
    if (r->batch.n_other_topic > 0) {
        cli_fail(r->cli, EXIT_PARTLY,
                 "%lld of them do not match the record at their offset, so "
                 "the topic was probably recreated. To redrive those offsets "
                 "anyway, run the command again with --no-verify and --from.",
                 (long long)r->batch.n_other_topic);
    }
    return status;
}

static int connect_and_redrive(struct run *r)
{
    int status = EXIT_FAILED;
    rd_kafka_conf_t *conf = client_conf(r->cli);
    client_set(r->cli, conf, "auto.offset.reset", "earliest");
    client_set(r->cli, conf, "enable.partition.eof", "true");
    client_set(r->cli, conf, "allow.auto.create.topics", "false");
    /* Keep the wait short, because a waiting fetch delays the other requests on
     * its connection. */
    client_set(r->cli, conf, "fetch.wait.max.ms", "10");
    r->rk = client_new(r->cli, RD_KAFKA_CONSUMER, conf);
    if (r->rk != NULL && client_reach(r->cli, r->rk, &status)) {
        status = check_group(r);
    }
    if (status == EXIT_DONE && r->topic == NULL) {
        status = find_topic(r);
    }
    if (status == EXIT_DONE) {
        warn_of_order(r);
        status = report(r, redrive_topic(r));
    }
    log_reader_close(&r->batch.reader);
    client_free(r->rk);
    return status;
}

int redrive_run(struct cli *cli)
{
    const char *group = cli_argument(cli, 0);
    cli_once(cli, "dead-letter-topic");
    cli_once(cli, "from");
    (void)where_option(cli, "from", "beginning");
    (void)cli_output(cli);
    if (!cli_confirmed(cli, "Deliver the dead letters of group %s again?",
                       group)) {
        return EXIT_REFUSED;
    }
    struct run *r = mem_zalloc(sizeof *r);
    r->cli = r->batch.cli = cli;
    r->group = group;
    r->progress_group = arena_printf(&r->names, REDRIVE_PROGRESS_GROUP, group);
    r->topic = cli_value(cli, "dead-letter-topic", NULL);
    r->batch.letters.group = wire_str_of(group);
    r->batch.letters.dry_run = cli_has(cli, "dry-run");
    r->batch.letters.unverified = cli_has(cli, "no-verify");
    r->batch.rows = json_object();
    int status = connect_and_redrive(r);
    json_decref(r->batch.rows);
    arena_free(&r->names);
    mem_free(r);
    return status;
}
