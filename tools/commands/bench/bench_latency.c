/* One process produces at a steady rate and consumes the same records: the
 * time each is under way, and until it is acknowledged. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tools/commands/bench/bench.h"
#include "tools/commands/bench/schedule.h"
#include "tools/client/client.h"
#include "tools/cli/progress.h"

const struct cli_option bench_latency_options[] = {
    CLI_CLIENT_OPTIONS,
    CLI_OUTPUT_OPTION,
    {"records", 'n', "COUNT", "number of records (default 10000)"},
    {"size", 's', "BYTES", "size of each value (default 1024)"},
    {"rate", 'r', "PER-SECOND", "records per second (default 1000)"},
    {"acks", 0, "0|1|all", "acknowledgements required (default all)"},
    CLI_WAIT_OPTION,
    {0}};
const char bench_latency_more[] =
    "Latency is measured from the time at which a record should have been\n"
    "sent. The producer does not linger (-X linger.ms=N changes that).\n";

/* What every record begins with. */
struct stamp {
    uint64_t run; /* tells ours from what else is in the topic */
    int64_t number;
};

struct series {
    int64_t n;
    uint32_t *us;
};

struct run {
    const struct cli *cli;
    rd_kafka_t *producer, *consumer;
    uint64_t id;
    int64_t wanted, failed;
    struct schedule schedule;
    struct series acked, consumed;
    rd_kafka_resp_err_t error;
    struct client_pace pace; /* each record is due twice */
};

static void note(struct run *run, struct series *series, int64_t number)
{
    int64_t now = bench_now_ns();
    int64_t us = (now - schedule_due_ns(&run->schedule, number, now)) / 1000;
    client_came(&run->pace);
    if (series->n < run->wanted) {
        series->us[series->n++] = us > UINT32_MAX ? UINT32_MAX : (uint32_t)us;
    }
}

static void on_acked(rd_kafka_t *rk, const rd_kafka_message_t *m, void *arg)
{
    struct run *run = arg;
    (void)rk;
    if (m->err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        run->error = m->err;
        run->failed++;
        client_came(&run->pace);
        client_came(&run->pace);
        return;
    }
    int64_t number = (int64_t)(intptr_t)m->_private;
    if (number >= 0) {
        note(run, &run->acked, number);
    }
}

static bool take(struct run *run)
{
    rd_kafka_message_t *m = rd_kafka_consumer_poll(run->consumer, 0);
    struct stamp stamp;
    if (m == NULL) {
        return false;
    }
    if (m->err == RD_KAFKA_RESP_ERR_NO_ERROR && m->len >= sizeof stamp) {
        memcpy(&stamp, m->payload, sizeof stamp);
        if (stamp.run == run->id && stamp.number >= 0 &&
            stamp.number < run->wanted) {
            note(run, &run->consumed, stamp.number);
        }
    }
    rd_kafka_message_destroy(m);
    return true;
}

static int send_one(struct run *run, int64_t number, char *value, size_t size)
{
    struct stamp stamp = {.run = run->id, .number = number};
    memcpy(value, &stamp, sizeof stamp);
    rd_kafka_resp_err_t err = rd_kafka_producev(
        run->producer, RD_KAFKA_V_TOPIC(cli_argument(run->cli, 0)),
        RD_KAFKA_V_VALUE(value, size), RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
        RD_KAFKA_V_OPAQUE((void *)(intptr_t)number), RD_KAFKA_V_END);
    if (err != RD_KAFKA_RESP_ERR_NO_ERROR) {
        return client_fail_for(run->cli, client_cause(run->producer, err),
                               "Cannot produce to topic",
                               cli_argument(run->cli, 0), NULL);
    }
    client_due(&run->pace);
    client_due(&run->pace);
    return EXIT_DONE;
}

/* One record to every partition: the client finds its leaders first. */
static int warm_up(struct run *run)
{
    rd_kafka_topic_partition_list_t *list = NULL;
    rd_kafka_resp_err_t err = rd_kafka_assignment(run->consumer, &list);
    for (int i = 0; err == RD_KAFKA_RESP_ERR_NO_ERROR && i < list->cnt; i++) {
        struct stamp stamp = {.run = 0};
        err = rd_kafka_producev(
            run->producer, RD_KAFKA_V_TOPIC(list->elems[i].topic),
            RD_KAFKA_V_PARTITION(list->elems[i].partition),
            RD_KAFKA_V_VALUE(&stamp, sizeof stamp),
            RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY),
            RD_KAFKA_V_OPAQUE((void *)(intptr_t)-1), RD_KAFKA_V_END);
    }
    if (list != NULL) {
        rd_kafka_topic_partition_list_destroy(list);
    }
    if (err == RD_KAFKA_RESP_ERR_NO_ERROR) {
        err = rd_kafka_flush(run->producer, client_timeout_ms(run->cli));
    }
    return err == RD_KAFKA_RESP_ERR_NO_ERROR
               ? EXIT_DONE
               : client_fail_for(run->cli, client_cause(run->producer, err),
                                 "Cannot produce to topic",
                                 cli_argument(run->cli, 0), NULL);
}

static int wait_on(struct run *run, int64_t until_ns)
{
    char what[128];
    int acks = rd_kafka_poll(run->producer, 0);
    if (!take(run) && acks == 0) {
        schedule_wait(until_ns);
    }
    if (!client_stalled(run->cli, &run->pace)) {
        return EXIT_DONE;
    }
    snprintf(what, sizeof what,
             "%lld records were acknowledged and %lld consumed, but no more",
             (long long)run->acked.n, (long long)run->consumed.n);
    return client_no_answer(run->cli, what);
}

static int drive(struct run *run, size_t size, int64_t rate)
{
    char *value = bench_value(size);
    struct progress progress;
    progress_begin(&progress, run->wanted, true,
                   cli_output(run->cli) == OUTPUT_JSON);
    schedule_watch(rd_kafka_queue_get_main(run->producer));
    schedule_watch(rd_kafka_queue_get_consumer(run->consumer));
    run->schedule = (struct schedule){.rate = rate, .start_ns = bench_now_ns()};
    int status = EXIT_DONE;
    for (int64_t i = 0; i < run->wanted && status == EXIT_DONE;) {
        int64_t now = bench_now_ns();
        int64_t due_ns = schedule_due_ns(&run->schedule, i, now);
        if (due_ns > now) {
            status = wait_on(run, due_ns);
            progress_step(&progress, run->consumed.n, run->consumed.n);
            continue;
        }
        status = send_one(run, i++, value, size);
    }
    while (status == EXIT_DONE && run->pace.pending > 0) {
        status = wait_on(run, SCHEDULE_UNLIMITED);
    }
    progress_end(&progress);
    free(value);
    return status;
}

static void report_one(const struct run *run, const char *what,
                       struct series *s, bool last)
{
    static const double marks[] = {50, 95, 99, 99.9, 100};
    static const char *const names[] = {"p50", "p95", "p99", "p99.9", "max"};
    static const char *const keys[] = {"p50", "p95", "p99", "p99_9", "max"};
    bool json = cli_output(run->cli) == OUTPUT_JSON;
    bench_sort(s->us, s->n);
    if (json) {
        printf("\"%s\":{\"records\":%lld", what, (long long)s->n);
    } else {
        printf("%-12s %8lld records", what, (long long)s->n);
    }
    for (size_t i = 0; i < sizeof marks / sizeof *marks && s->n > 0; i++) {
        printf(json ? ",\"%s_ms\":%.3f" : ", %s %.2f ms",
               json ? keys[i] : names[i],
               bench_percentile(s->us, s->n, marks[i]));
    }
    printf(json ? "}%s" : "\n%s", json && !last ? "," : "");
}

static int report(struct run *run)
{
    bool json = cli_output(run->cli) == OUTPUT_JSON;
    printf("%s", json ? "{" : "");
    report_one(run, "acknowledged", &run->acked, false);
    report_one(run, "consumed", &run->consumed, true);
    printf("%s", json ? "}\n" : "");
    if (run->failed > 0) {
        return client_fail_for(run->cli,
                               client_cause(run->producer, run->error),
                               "Some records were not written to topic",
                               cli_argument(run->cli, 0), NULL);
    }
    if (run->consumed.n < run->wanted) {
        return cli_fail(
            run->cli, EXIT_PARTLY,
            "%lld of %lld records were not consumed before the timeout.",
            (long long)(run->wanted - run->consumed.n), (long long)run->wanted);
    }
    return EXIT_DONE;
}

static rd_kafka_t *make_producer(struct run *run, size_t size)
{
    const struct cli *cli = run->cli;
    rd_kafka_conf_t *conf = client_conf(cli);
    client_set(cli, conf, "linger.ms", "0");
    client_set_acks(cli, conf);
    bench_allow_size(cli, conf, size);
    rd_kafka_conf_set_dr_msg_cb(conf, on_acked);
    rd_kafka_conf_set_opaque(conf, run);
    return client_new(cli, RD_KAFKA_PRODUCER, conf);
}

/* At the ends of all partitions, and reading there. */
static int begin_reading(struct run *run)
{
    rd_kafka_conf_t *conf = client_conf(run->cli);
    client_set(run->cli, conf, "group.id", "flotilla-bench");
    client_set(run->cli, conf, "enable.auto.commit", "false");
    client_set(run->cli, conf, "enable.partition.eof", "true");
    /* else its records would wait for transactions of others */
    client_set(run->cli, conf, "isolation.level", "read_uncommitted");
    client_set(run->cli, conf, "allow.auto.create.topics", "false");
    client_set(run->cli, conf, "fetch.wait.max.ms", "500");
    run->consumer = client_new(run->cli, RD_KAFKA_CONSUMER, conf);
    int status = EXIT_FAILED;
    if (run->consumer == NULL ||
        !client_reach(run->cli, run->consumer, &status)) {
        return status;
    }
    rd_kafka_poll_set_consumer(run->consumer);
    int left;
    status = bench_assign(run->cli, run->consumer, RD_KAFKA_OFFSET_END, &left);
    if (status != EXIT_DONE) {
        return status;
    }
    int64_t end =
        bench_now_ns() + (int64_t)client_timeout_ms(run->cli) * 1000000;
    while (status == EXIT_DONE && left > 0 && bench_now_ns() < end) {
        rd_kafka_message_t *m = rd_kafka_consumer_poll(run->consumer, 100);
        if (m != NULL) {
            left -= m->err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
            status = bench_may_read(run->cli, m);
            rd_kafka_message_destroy(m);
        }
    }
    char what[64];
    snprintf(what, sizeof what, "%d partitions could not be read", left);
    return status != EXIT_DONE || left == 0 ? status
                                            : client_no_answer(run->cli, what);
}

int bench_latency_run(struct cli *cli)
{
    struct run run = {.cli = cli,
                      .id = (uint64_t)bench_now_ns(),
                      .wanted = cli_number(cli, "records", 10000, 1, 10000000)};
    size_t size =
        (size_t)cli_number(cli, "size", 1024, sizeof(struct stamp), 100000000);
    int64_t rate = cli_number(cli, "rate", 1000, 1, 1000000);
    cli_output(cli);
    int status = begin_reading(&run);
    run.producer = status == EXIT_DONE ? make_producer(&run, size) : NULL;
    if (run.producer != NULL) {
        size_t n = (size_t)run.wanted;
        run.acked.us = calloc(n, sizeof(uint32_t));
        run.consumed.us = calloc(n, sizeof(uint32_t));
        status = warm_up(&run);
        if (status == EXIT_DONE) {
            status = drive(&run, size, rate);
        }
        if (status == EXIT_DONE) {
            status = report(&run);
        }
        client_free(run.producer);
        free(run.acked.us);
        free(run.consumed.us);
    }
    if (run.consumer != NULL) {
        client_free(run.consumer);
    }
    return status;
}
