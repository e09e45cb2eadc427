/* link verify: reads both clusters as a consumer, and compares the partitions
 * one after another. It shares no code with the brokers' mirroring. */
#include "base/kafka_error.h"

#include <sys/param.h>
#include "tools/cli/progress.h"
#include "tools/cli/row.h"
#include "tools/client/request.h"
#include "tools/commands/link/link_call.h"
#include "tools/commands/link/link_command.h"
#include "tools/commands/link/link_report.h"
#include "tools/commands/link/log_reader.h"
#include "tools/commands/link/source_config.h"
#include "tools/query/configs.h"
#include "tools/query/links.h"

/* A comparison is retried, because retention may delete the records that are
 * being compared. */
#define ATTEMPTS_MAX 3

const struct cli_option link_verify_options[] = {
    CLI_CLIENT_OPTIONS,
    SOURCE_CONFIG_OPTIONS,
    LINK_TOPIC_OPTION,
    {"last", 0, "NUMBER", "compare only so many offsets of each partition"},
    CLI_OUTPUT_OPTION,
    {"wait", 0, "SECONDS", "timeout without progress (default 30)"},
    {0}};
const char link_verify_more[] =
    "Reads the committed records of both clusters, and compares keys, values,\n"
    "headers and timestamps by offset. Compacted topics must have the same\n"
    "latest value for each key. Exits with 1 if a partition differs or cannot\n"
    "be read. Lag counts as a difference only after a promotion or failover.\n"
    "Brokers never return a link's credentials, so a secured source needs\n"
    "--source-config.\n";

struct verification;
struct side {
    struct log_reader reader;
    struct verification *v;
    int64_t start, end; /* the offset range of the current partition */
};

struct verification {
    const struct cli *cli;
    struct side sides[SIDE_COUNT];
    int64_t last; /* the value of --last */
    struct progress progress;
    int64_t offsets_done, records_read;
    struct log_comparison comparison; /* of the current partition */
    json_t *rows;
    /* Compare as a compacted topic, whatever its cleanup.policy is now. */
    bool by_key;
    /* A read timed out. Reading further partitions would only time out too. */
    bool timed_out;
};

/* The first side with an error, or NULL. */
static const struct side *failed_side(const struct verification *v)
{
    for (int i = 0; i < SIDE_COUNT; i++) {
        if (v->sides[i].reader.error != RD_KAFKA_RESP_ERR_NO_ERROR) {
            return &v->sides[i];
        }
    }
    return NULL;
}

static void seek(void *arg, int64_t start, int64_t end)
{
    struct side *side = arg;
    log_reader_seek(&side->reader, start, end);
}

static const struct compared_record *next(void *arg)
{
    struct side *side = arg;
    struct verification *v = side->v;
    const struct compared_record *record =
        failed_side(v) == NULL ? log_reader_next(&side->reader) : NULL;
    if (record != NULL && side == &v->sides[SIDE_MIRROR]) {
        progress_step(&v->progress,
                      v->offsets_done + record->offset - v->comparison.start,
                      ++v->records_read);
    }
    return record;
}

/* Queries the mirror before the source, so that the mirror's offsets cannot
 * exceed the source's. */
static struct log_differences compare_partition(struct verification *v,
                                                const char *topic,
                                                const json_t *partition)
{
    struct side *source = &v->sides[SIDE_SOURCE],
                *mirror = &v->sides[SIDE_MIRROR];
    struct log_comparison *c = &v->comparison;
    int32_t index = (int32_t)row_number(partition, "partition");
    log_reader_select(&mirror->reader, topic, index, &mirror->start,
                      &mirror->end);
    log_reader_select(&source->reader, topic, index, &source->start,
                      &source->end);
    if (failed_side(v) != NULL) {
        return (struct log_differences){0};
    }
    if (json_is_true(json_object_get(partition, "writable")) &&
        row_number(partition, "fork_offset") >= 0) {
        mirror->end = MIN(mirror->end, row_number(partition, "fork_offset"));
    }
    c->end = MIN(source->end, mirror->end);
    c->start = MAX(source->start, mirror->start);
    c->start = MIN(c->end, MAX(c->start, c->end - v->last));
    return log_compare(c);
}

/* Why the two logs differ, or NULL. */
static json_t *difference_text(const struct verification *v,
                               const struct log_differences *found,
                               bool writable)
{
    const struct side *source = &v->sides[SIDE_SOURCE],
                      *mirror = &v->sides[SIDE_MIRROR];
    if (found->count > 0) {
        return json_sprintf("offset %lld: %s (%lld difference(s) in all)",
                            (long long)found->first_offset, found->first_reason,
                            (long long)found->count);
    }
    if (mirror->end > source->end || (writable && mirror->end < source->end)) {
        return json_sprintf(
            "the mirrored records end at offset %lld, and the source's at %lld",
            (long long)mirror->end, (long long)source->end);
    }
    if (!writable && mirror->start > source->start) {
        return json_sprintf(
            "the mirror starts at offset %lld, and the source at %lld",
            (long long)mirror->start, (long long)source->start);
    }
    return NULL;
}

static void verify_partition(struct verification *v, const char *topic,
                             const json_t *partition)
{
    struct log_differences found;
    const struct side *failed;
    int attempts = 0;
    do {
        found = compare_partition(v, topic, partition);
        failed = failed_side(v);
    } while (failed != NULL &&
             failed->reader.error == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET &&
             ++attempts < ATTEMPTS_MAX);
    const struct log_comparison *c = &v->comparison;
    bool read = failed == NULL;
    json_t *detail =
        read ? difference_text(
                   v, &found,
                   json_is_true(json_object_get(partition, "writable")))
             : json_sprintf(
                   "cannot read the %s: %s",
                   failed == &v->sides[SIDE_SOURCE] ? "source" : "mirror",
                   rd_kafka_err2str(failed->reader.error));
    const char *result = !read            ? "unreadable"
                         : detail != NULL ? "different"
                                          : "identical";
    json_t *row =
        json_pack("{s:s, s:O, s:s, s:o?, s:b}", "topic", topic, "partition",
                  json_object_get(partition, "partition"), "result", result,
                  "detail", detail, "compacted", c->compacted);
    row_set_number(row, "start", read ? c->start : -1);
    row_set_number(row, "end", read ? c->end : -1);
    row_set_number(row, "records", read ? found.records : -1);
    row_set_number(row, "lag", read ? v->sides[SIDE_SOURCE].end - c->end : -1);
    json_array_append_new(v->rows, row);
    v->offsets_done += read ? c->end - c->start : 0;
    v->timed_out = !read && client_is_timeout(failed->reader.error);
}

static int read_cleanup_policy(const struct cli *cli, const char *topic,
                               bool *compacted)
{
    char failed[320];
    struct wire_str value;
    snprintf(failed, sizeof failed,
             "The cleanup.policy of topic %s could not be read", topic);
    client_restart_timeout();
    int status = configs_read_key(cli, RESOURCE_TOPIC, topic, "cleanup.policy",
                                  failed, &value);
    *compacted = value.n > 0 && memmem(value.p, (size_t)value.n, "compact",
                                       strlen("compact")) != NULL;
    return status;
}

static int verify_topic(struct verification *v, const json_t *topic)
{
    const char *name = row_text(topic, "topic");
    const json_t *partitions = json_object_get(topic, "partitions");
    v->comparison.compacted = v->by_key;
    int status =
        v->by_key ? EXIT_DONE
                  : read_cleanup_policy(v->cli, name, &v->comparison.compacted);
    for (size_t i = 0; status == EXIT_DONE && i < json_array_size(partitions);
         i++) {
        verify_partition(v, name, json_array_get(partitions, i));
        if (v->timed_out) {
            progress_end(&v->progress);
            status = cli_fail(v->cli, EXIT_TIMED_OUT,
                              "Stopped at %s/%zu, whose leader did not respond "
                              "in time (--wait). Check both clusters.",
                              name, i);
        }
    }
    return status;
}

static int64_t total_offsets(const json_t *topics, int64_t last)
{
    size_t i, k;
    json_t *topic, *p;
    int64_t total = 0;
    json_array_foreach(topics, i, topic)
    {
        json_array_foreach(json_object_get(topic, "partitions"), k, p)
        {
            int64_t n = MAX(0, row_number(p, "end") - row_number(p, "start"));
            total += MIN(MIN(n, last), INT64_MAX - total);
        }
    }
    return total;
}

static int report(const struct cli *cli, json_t *rows, int status)
{
    static const struct output_column columns[] = {
        {"TOPIC", "topic", false, false},
        {"PARTITION", "partition", true, false},
        {"START", "start", true, false},
        {"END", "end", true, false},
        {"RECORDS", "records", true, false},
        {"LAG", "lag", true, false},
        {"COMPACTED", "compacted", false, true},
        {"RESULT", "result", false, false},
        {"DETAIL", "detail", false, false},
        {0}};
    size_t i, bad = 0, lagging = 0;
    json_t *row;
    json_array_foreach(rows, i, row)
    {
        bad += !row_is(row, "result", "identical");
        lagging += row_number(row, "lag") > 0;
    }
    output_rows(cli, rows, columns);
    fflush(stdout);
    if (status == EXIT_DONE && bad > 0) {
        return cli_fail(cli, EXIT_FAILED,
                        "%zu of %zu partition(s) differ or could not be read. "
                        "`flotilla link status %s` may show why.",
                        bad, json_array_size(rows), cli_argument(cli, 0));
    }
    if (status == EXIT_DONE && cli_output(cli) != OUTPUT_JSON) {
        printf("\n%zu partition(s) match the source%s.\n",
               json_array_size(rows),
               lagging > 0 ? " as far as they have been copied" : "");
    }
    return status;
}

static int verify_topics(struct verification *v, const json_t *topics)
{
    int status = EXIT_DONE;
    v->comparison = (struct log_comparison){
        .keys_max = LIMIT_COMPARED_KEYS, .seek = seek, .next = next};
    for (int i = 0; i < SIDE_COUNT; i++) {
        v->sides[i].v = v;
        v->comparison.readers[i] = &v->sides[i];
    }
    v->rows = json_array();
    progress_begin(&v->progress, total_offsets(topics, v->last), true,
                   cli_output(v->cli) == OUTPUT_JSON);
    for (size_t i = 0; status == EXIT_DONE && i < json_array_size(topics);
         i++) {
        status = verify_topic(v, json_array_get(topics, i));
    }
    progress_end(&v->progress);
    return status;
}

/* Checks that `rk` is connected to the link's source. A cluster that is
 * compared with itself by mistake would always match. */
static int check_cluster_id(const struct cli *cli, rd_kafka_t *rk,
                            const json_t *link)
{
    int status = EXIT_DONE;
    char *id = rd_kafka_clusterid(rk, client_patience_ms(cli));
    if (id != NULL && !row_is(link, "source_cluster_id", id)) {
        status = cli_fail(cli, EXIT_FAILED,
                          "The source of link %s is cluster %s, but the "
                          "address belongs to cluster %s. Check --from.",
                          row_text(link, "link"),
                          row_text(link, "source_cluster_id"), id);
    }
    rd_kafka_mem_free(rk, id);
    return status;
}

static int open_source(struct log_reader *reader, const struct cli *cli,
                       const json_t *link)
{
    if (source_config_lacks_login(cli, link)) {
        cli_usage(cli,
                  "The source of link %s uses TLS or SASL, and brokers do not "
                  "return credentials. Add --source-config FILE.",
                  row_text(link, "link"));
    }
    int status = log_reader_open(reader, cli, source_config_login(cli, link));
    return status == EXIT_DONE ? check_cluster_id(cli, reader->rk, link)
                               : status;
}

/* Compares the topics into v->rows, which stays NULL if a cluster cannot be
 * reached. */
static int verify_link(struct verification *v, const json_t *link,
                       const json_t *topics)
{
    int status = open_source(&v->sides[SIDE_SOURCE].reader, v->cli, link);
    if (status == EXIT_DONE) {
        status = log_reader_open(&v->sides[SIDE_MIRROR].reader, v->cli, NULL);
    }
    if (status == EXIT_DONE) {
        status = verify_topics(v, topics);
    }
    for (int i = 0; i < SIDE_COUNT; i++) {
        log_reader_close(&v->sides[i].reader);
    }
    return status;
}

bool link_keys_differ(const struct cli *cli, const json_t *link,
                      const json_t *topics)
{
    struct verification v = {.cli = cli, .last = INT64_MAX, .by_key = true};
    bool differs = false;
    size_t i;
    json_t *row;
    if (source_config_lacks_login(cli, link) ||
        verify_link(&v, link, topics) != EXIT_DONE) {
        cli_fail(cli, EXIT_DONE,
                 "%zu topic(s) may differ from the source, and could not be "
                 "compared with it. Run `flotilla link verify`%s.",
                 json_array_size(topics),
                 source_config_lacks_login(cli, link) ? " with --source-config"
                                                      : "");
    }
    json_array_foreach(v.rows, i, row)
    {
        differs |= row_is(row, "result", "different");
        if (!row_is(row, "result", "identical")) {
            cli_fail(cli, EXIT_DONE, "Partition %s-%lld: %s.",
                     row_text(row, "topic"),
                     (long long)row_number(row, "partition"),
                     row_text(row, "detail"));
        }
    }
    json_decref(v.rows);
    client_restart_timeout();
    return differs;
}

int link_verify_run(struct cli *cli)
{
    int status;
    struct verification v = {
        .cli = cli, .last = cli_number(cli, "last", INT64_MAX, 1, INT64_MAX)};
    link_check_usage(cli);
    json_t *link = links_selected(cli, &status);
    if (link == NULL) {
        return status;
    }
    const json_t *topics = json_object_get(link, "topics");
    status = json_array_size(topics) > 0
                 ? verify_link(&v, link, topics)
                 : cli_fail(cli, EXIT_FAILED,
                            "Link %s has no topics to compare. Run `flotilla "
                            "link status` to see why.",
                            row_text(link, "link"));
    if (v.rows != NULL) {
        status = report(cli, v.rows, status);
    }
    if (link_report_schemas(cli, link) > 0 && status == EXIT_DONE) {
        status = EXIT_FAILED;
    }
    json_decref(v.rows);
    json_decref(link);
    return status;
}
