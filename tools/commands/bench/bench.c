#include "tools/commands/bench/bench.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "tools/client/client.h"
#include "tools/cli/progress.h"
#include "tools/commands/bench/pre_encoded.h"
#include "tools/commands/bench/produce_stats.h"

#define POLL_MS 100
#define LIBRARY_BYTES_MAX 1000000 /* its message.max.bytes */
#define RECORD_OVERHEAD 1000
#define TELLING_NS 100000000 /* reading that ends sooner has no rate */
#define DURATION_MAX_S (30 * 86400)
#define SILENCE_MS 10000 /* a consumer that gets nothing for so long ends */

const struct cli_option bench_produce_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_OUTPUT_OPTION,
    {"records", 'n', "COUNT",
     "number of records (default 100000, or unlimited with --duration)"},
    {"duration", 0, "SECONDS", "stop sending after this time"},
    {"size", 's', "BYTES", "size of each value (default 1024)"},
    {"rate", 'r', "PER-SECOND",
     "maximum records per second (default: unlimited)"},
    {"acks", 0, "0|1|all", "acknowledgements required (default all)"},
    {"pre-encoded", 0, NULL,
     "send one encoded batch repeatedly, using almost no CPU"},
    {"batch-size", 0, "BYTES",
     "with --pre-encoded: bytes of values per batch (default 16384)"},
    {"max-request-size", 0, "BYTES",
     "with --pre-encoded: bytes of batches per request (default 16777216)"},
    {"connections", 0, "COUNT",
     "with --pre-encoded: connections per broker (default 1)"},
    {"in-flight", 0, "COUNT",
     "with --pre-encoded: requests in flight per connection (default 5)"},
    CLI_WAIT_OPTION,
    {0}};

const struct cli_option bench_consume_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_OUTPUT_OPTION,
    {"records", 'n', "COUNT", "number of records to read (default 100000)"},
    CLI_WAIT_OPTION,
    {0}};

const char bench_produce_more[] =
    "Latency is measured from handing a record to the client until its\n"
    "acknowledgement. With --rate, it is measured from the time at which the\n"
    "record should have been sent.\n"
    "Tune the client with -X, as in -X batch.size=262144. With --pre-encoded,\n"
    "only the TLS and SASL properties apply.\n"
    "Examples:\n"
    "  flotilla bench produce load --rate 5000 --duration 60\n"
    "  flotilla bench produce load --pre-encoded --duration 60\n";

struct load {
    const struct cli *cli;
    struct schedule schedule;
    struct produce_stats *stats;
    rd_kafka_resp_err_t error;
    struct client_pace pace; /* of the records that are under way */
    struct progress progress;
};

int64_t bench_now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

void bench_progress_begin(struct progress *p, const struct cli *cli,
                          int64_t records)
{
    progress_begin(p, records == SCHEDULE_UNLIMITED ? -1 : records, true,
                   cli_output(cli) == OUTPUT_JSON);
}

static void on_acked(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    struct load *load = arg;
    (void)rk;
    client_came(&load->pace);
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        load->error = m->err;
        load->stats->failed++;
        return;
    }
    produce_stats_add(load->stats, m->partition, 1,
                      (int64_t)(intptr_t)m->_private, bench_now_ns());
}

static int by_size(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a;
    uint32_t y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

void bench_sort(uint32_t *latencies, int64_t n)
{
    qsort(latencies, (size_t)n, sizeof *latencies, by_size);
}

double bench_percentile(const uint32_t *sorted, int64_t n, double p)
{
    int64_t at = (int64_t)((double)n * p / 100.0);
    return sorted[at < n ? at : n - 1] / 1000.0;
}

char *bench_value(size_t size)
{
    char *value = malloc(size);
    for (size_t i = 0; i < size; i++) { /* not to be guessed by a disk */
        value[i] = (char)('!' + (i * 2654435761u >> 7) % 90);
    }
    return value;
}

void bench_allow_size(const struct cli *cli, rd_kafka_conf_t *conf, size_t size)
{
    char text[24];
    if (size + RECORD_OVERHEAD > LIBRARY_BYTES_MAX) {
        snprintf(text, sizeof text, "%zu", size + RECORD_OVERHEAD);
        client_set(cli, conf, "message.max.bytes", text);
    }
}

/* Also while the last records are on their way. */
static int flush(struct load *load, rd_kafka_t *rk)
{
    while (rd_kafka_flush(rk, POLL_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) {
        progress_step(&load->progress, load->stats->acked, load->stats->acked);
        if (client_stalled(load->cli, &load->pace)) {
            return produce_stats_stalled(load->stats, load->cli);
        }
    }
    return EXIT_DONE;
}

static int send_all(struct load *load, rd_kafka_t *rk, const char *value,
                    size_t size)
{
    const struct schedule *schedule = &load->schedule;
    for (int64_t i = 0; i < schedule->records;) {
        int64_t now = bench_now_ns();
        if (now - schedule->start_ns >= schedule->duration_ns) {
            break;
        }
        int64_t due_ns = schedule_due_ns(schedule, i, now);
        if (due_ns > now) {
            schedule_wait(due_ns);
            rd_kafka_poll(rk, 0);
            continue;
        }
        rd_kafka_resp_err_t err = rd_kafka_producev(
            rk, RD_KAFKA_V_TOPIC(cli_argument(load->cli, 0)),
            RD_KAFKA_V_VALUE((void *)(uintptr_t)value, size),
            RD_KAFKA_V_MSGFLAGS(0), RD_KAFKA_V_OPAQUE((void *)(intptr_t)due_ns),
            RD_KAFKA_V_END);
        if (err == RD_KAFKA_RESP_ERR__QUEUE_FULL) {
            rd_kafka_poll(rk, 10);
            if (client_stalled(load->cli, &load->pace)) {
                return produce_stats_stalled(load->stats, load->cli);
            }
            continue;
        }
        if (err != RD_KAFKA_RESP_ERR_NO_ERROR) {
            return client_fail_for(load->cli, client_cause(rk, err),
                                   "Cannot produce to topic",
                                   cli_argument(load->cli, 0), NULL);
        }
        i++;
        client_due(&load->pace);
        rd_kafka_poll(rk, 0);
        progress_step(&load->progress, load->stats->acked, load->stats->acked);
    }
    return EXIT_DONE;
}

static int produce(struct load *load, rd_kafka_t *rk, size_t size)
{
    const struct cli *cli = load->cli;
    char *value = bench_value(size);
    load->stats = calloc(1, sizeof *load->stats);
    if (load->schedule.rate > 0) {
        schedule_watch(rd_kafka_queue_get_main(rk));
    }
    bench_progress_begin(&load->progress, cli, load->schedule.records);
    load->schedule.start_ns = bench_now_ns();
    int status = send_all(load, rk, value, size);
    status = status == EXIT_DONE ? flush(load, rk) : status;
    double seconds = (double)(bench_now_ns() - load->schedule.start_ns) / 1e9;
    progress_end(&load->progress);
    produce_stats_print(load->stats, cli, size, seconds);
    if (status == EXIT_DONE && load->stats->failed > 0) {
        status = client_fail_for(cli, client_cause(rk, load->error),
                                 "Some records were not written to topic",
                                 cli_argument(cli, 0), NULL);
    }
    client_free(rk);
    free(load->stats);
    if (!client_is_given_up()) { /* else records that are not sent have it */
        free(value);
    }
    return status;
}

static struct schedule parse_schedule(const struct cli *cli)
{
    int64_t seconds = cli_number(cli, "duration", 0, 1, DURATION_MAX_S);
    int64_t records = seconds > 0 ? SCHEDULE_UNLIMITED : 100000;
    return (struct schedule){
        .records = cli_number(cli, "records", records, 1, 1000000000),
        .duration_ns =
            seconds > 0 ? seconds * BENCH_SECOND_NS : SCHEDULE_UNLIMITED,
        .rate = cli_number(cli, "rate", 0, 0, 100000000)};
}

int bench_produce_run(struct cli *cli)
{
    struct load load = {.cli = cli, .schedule = parse_schedule(cli)};
    size_t size = (size_t)cli_number(cli, "size", 1024, 1, 100000000);
    struct pre_encoded_options options = pre_encoded_parse(cli, size);
    rd_kafka_conf_t *conf = client_conf(cli);
    client_set_acks(cli, conf);
    bench_allow_size(cli, conf, size);
    rd_kafka_conf_set_dr_msg_cb(conf, on_acked);
    rd_kafka_conf_set_opaque(conf, &load);
    rd_kafka_t *rk = client_new(cli, RD_KAFKA_PRODUCER, conf);
    int status = EXIT_FAILED;
    rd_kafka_topic_t *topic =
        rk != NULL ? client_reach_topic(cli, rk, cli_argument(cli, 0), &status)
                   : NULL;
    if (topic == NULL) {
        return status;
    }
    rd_kafka_topic_destroy(topic);
    if (!cli_has(cli, "pre-encoded")) {
        return produce(&load, rk, size);
    }
    client_free(rk);
    return pre_encoded_run(cli, &options, &load.schedule);
}

int bench_assign(const struct cli *cli, rd_kafka_t *rk, int64_t offset, int *n)
{
    const struct rd_kafka_metadata *md = NULL;
    rd_kafka_topic_t *rkt = rd_kafka_topic_new(rk, cli_argument(cli, 0), NULL);
    rd_kafka_resp_err_t err =
        rd_kafka_metadata(rk, 0, rkt, &md, client_timeout_ms(cli));
    rd_kafka_topic_destroy(rkt);
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR || md->topic_cnt != 1 ||
        md->topics[0].err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return err != RD_KAFKA_RESP_ERR_NO_ERROR
                   ? client_fail_for(cli, err,
                                     "Cannot fetch the metadata of topic",
                                     cli_argument(cli, 0), NULL)
                   : client_no_topic(cli, cli_argument(cli, 0));
    }
    rd_kafka_topic_partition_list_t *list =
        rd_kafka_topic_partition_list_new(md->topics[0].partition_cnt);
    for (int i = 0; i < md->topics[0].partition_cnt; i++) {
        rd_kafka_topic_partition_list_add(list, cli_argument(cli, 0), i)
            ->offset = offset;
    }
    rd_kafka_assign(rk, list);
    *n = list->cnt;
    rd_kafka_topic_partition_list_destroy(list);
    rd_kafka_metadata_destroy(md);
    return EXIT_DONE;
}

int bench_may_read(const struct cli *cli, const rd_kafka_message_t *m)
{
    return m->err != RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED
               ? EXIT_DONE
               : client_fail_for(
                     cli, m->err, "Cannot read topic", cli_argument(cli, 0),
                     "permission denied. Grant it with `flotilla acl "
                     "allow USER read topic:NAME`");
}

static void report_consume(const struct cli *cli, int64_t n, int64_t bytes,
                           double seconds)
{
    double rate = (double)n / seconds;
    double mb = (double)bytes / seconds / 1e6;
    if (cli_output(cli) == OUTPUT_JSON) {
        printf(
            "{\"records\":%lld,\"seconds\":%.3f,"
            "\"records_per_second\":%.0f,\"mb_per_second\":%.2f}\n",
            (long long)n, seconds, rate, mb);
        return;
    }
    printf("%lld records in %.2f s: %.0f records/s, %.1f MB/s\n", (long long)n,
           seconds, rate, mb);
}

/* Reads until enough is there, or nothing more comes. */
struct reading {
    const struct cli *cli;
    rd_kafka_t *rk;
    int64_t wanted, n, bytes, begun_ns, last_ns;
    int partitions;
    int at_end; /* of them: where they end, not whether somebody writes on */
};

static void take(struct reading *r, const rd_kafka_message_t *m, bool *ended)
{
    if (m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF) {
        r->at_end += !ended[m->partition];
        ended[m->partition] = true;
    }
    if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        r->last_ns = bench_now_ns();
        r->begun_ns = r->n == 0 ? r->last_ns : r->begun_ns;
        r->n++;
        r->bytes += (int64_t)(m->len + m->key_len);
    }
}

static int read_all(struct reading *r)
{
    struct progress progress;
    struct client_pace pace = {0};
    bool *ended = calloc((size_t)r->partitions, sizeof *ended);
    progress_begin(&progress, r->wanted, true,
                   cli_output(r->cli) == OUTPUT_JSON);
    r->begun_ns = r->last_ns = bench_now_ns();
    client_due(&pace);
    int status = EXIT_DONE;
    while (status == EXIT_DONE && r->n < r->wanted &&
           !client_stalled(r->cli, &pace) &&
           (r->at_end < r->partitions ||
            bench_now_ns() - r->last_ns < (int64_t)SILENCE_MS * 1000000)) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(r->rk, POLL_MS);
        if (m != NULL) {
            pace.moved_ms = cli_now_ms();
            take(r, m, ended);
            status = bench_may_read(r->cli, m);
            rd_kafka_message_destroy(m);
            progress_step(&progress, r->n, r->n);
        }
    }
    progress_end(&progress);
    free(ended);
    return status == EXIT_DONE && r->n < r->wanted && r->at_end < r->partitions
               ? client_no_answer(r->cli, "Not all partitions could be read")
               : status;
}

int bench_consume_run(struct cli *cli)
{
    struct reading r = {
        .cli = cli,
        .wanted = cli_number(cli, "records", 100000, 1, 1000000000)};
    rd_kafka_conf_t *conf = client_conf(cli);
    client_set(cli, conf, "group.id", "flotilla-bench");
    client_set(cli, conf, "enable.auto.commit", "false");
    client_set(cli, conf, "enable.partition.eof", "true");
    client_set(cli, conf, "allow.auto.create.topics", "false");
    r.rk = client_new(cli, RD_KAFKA_CONSUMER, conf);
    int status = EXIT_FAILED;
    if (r.rk != NULL && client_reach(cli, r.rk, &status)) {
        rd_kafka_poll_set_consumer(r.rk);
        status =
            bench_assign(cli, r.rk, RD_KAFKA_OFFSET_BEGINNING, &r.partitions);
        status = status == EXIT_DONE ? read_all(&r) : status;
    }
    if (r.n > 0 || status == EXIT_DONE) {
        report_consume(cli, r.n, r.bytes,
                       (double)(r.last_ns - r.begun_ns + 1) / 1e9);
    }
    if (r.n > 0 && r.last_ns - r.begun_ns < TELLING_NS) {
        fflush(stdout);
        cli_fail(cli, EXIT_DONE,
                 "Too few records for a reliable rate: timing starts at the "
                 "first record, and most may have arrived in the same fetch. "
                 "Read more records.");
    }
    if (status == EXIT_DONE && r.n < r.wanted) {
        status = cli_fail(cli, EXIT_PARTLY,
                          "The topic has only %lld of the %lld records "
                          "requested. Produce more, or lower --records.",
                          (long long)r.n, (long long)r.wanted);
    }
    client_free(r.rk);
    return status;
}
