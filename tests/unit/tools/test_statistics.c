/* What `top` and `partition explain` conclude from two samples. */
#include "base/mem.h"
#include "tests/unit/support/runner/test.h"
#include "tools/commands/partition/diagnosis.h"
#include "tools/commands/top/top_rows.h"

/* Three idle brokers, two seconds apart. Broker 1 leads both partitions. */
static struct sample {
    struct statistics all;
    struct describe_statistics_response brokers[3];
    struct describe_statistics_response_partition partitions[2];
    struct describe_statistics_response_replica replicas[3];
    struct describe_statistics_response_peer peers[3];
    int64_t fsyncs;
} then, now;

static void fill(struct sample *s, int64_t seconds)
{
    *s = (struct sample){.all = {.brokers = s->brokers, .n = 3},
                         .fsyncs = seconds};
    for (int i = 0; i < 3; i++) {
        s->brokers[i] = (struct describe_statistics_response){
            .node_id = i + 1,
            .shards = 1,
            .uptime_ms = 1000 * seconds,
            .fsync_latency = {&s->fsyncs, 1, 0},
            .peers = s->peers,
            .n_peers = 3,
            .partitions = s->partitions,
            .n_partitions = i == 0 ? 2 : 0};
        s->replicas[i] = (struct describe_statistics_response_replica){
            i + 1, true, true, true, 0};
        s->peers[i] =
            (struct describe_statistics_response_peer){i + 1, true, 100};
    }
    for (int i = 0; i < 2; i++) {
        s->partitions[i] = (struct describe_statistics_response_partition){
            .index = i,
            .is_leader = true,
            .wal_space_wait_ms = -1,
            .replicas = s->replicas,
            .n_replicas = 3};
    }
}

static void reset(void)
{
    fill(&then, 10);
    fill(&now, 12);
}

/* The causes found for partition 0, each followed by a space. */
static const char *causes(void)
{
    static char text[256];
    struct diagnosis *d = diagnosis_new(&then.all, &now.all);
    json_t *row = diagnosis_of(d, 0);
    const json_t *findings = json_object_get(row, "findings");
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(findings); i++) {
        size_t n = strlen(text);
        snprintf(text + n, sizeof text - n, "%s ",
                 json_string_value(
                     json_object_get(json_array_get(findings, i), "cause")));
    }
    json_decref(row);
    mem_free(d);
    return text;
}

#define EXPECT_CAUSE(change, expected) \
    reset();                           \
    (change);                          \
    ck_assert_str_eq(causes(), expected)

TEST(test_each_symptom_has_its_cause)
{
    struct describe_statistics_response_partition *p = now.partitions;
    EXPECT_CAUSE(p->commit_wait_ms = 5, "");
    EXPECT_CAUSE(p->commit_wait_ms = 1500, "stalled ");
    EXPECT_CAUSE(p->is_leader = false, "no_leader ");
    EXPECT_CAUSE(p->leader_epoch = 1, "election ");
    EXPECT_CAUSE(now.brokers[0].started_ms = 1, "election ");
    EXPECT_CAUSE(p->rejected_batches = 1, "rejected ");
    EXPECT_CAUSE(p->wal_space_wait_ms = 3, "backpressure ");
    EXPECT_CAUSE(now.replicas[1].reachable = false, "replica_down ");
    EXPECT_CAUSE(now.replicas[1].in_sync = false, "replica_behind ");
    EXPECT_CAUSE(now.replicas[1].votes = false, "moving ");
    EXPECT_CAUSE(now.brokers[0].cpu_us = 1900000, "cpu ");
    EXPECT_CAUSE(now.brokers[0].request_memory_bytes = 1, "memory ");
    EXPECT_CAUSE(p->traffic.bytes_in = 1000000, "skew ");
    EXPECT_CAUSE(p->traffic.bytes_in = p[1].traffic.bytes_in = 1000000, "");
    EXPECT_CAUSE(p->open_transaction_ms = 9000, "open_transaction ");
    EXPECT_CAUSE(p->segment_bytes_out = 1000000, "old_reads ");
}

TEST(test_a_slow_minority_is_not_blamed)
{
    EXPECT_CAUSE(now.brokers[1].fsync_latency.sum_us = 100000, "");
    now.peers[2].round_trip_us = 50000;
    ck_assert_str_eq(causes(), "");
    then.peers[2].round_trip_us = 50000;
    ck_assert_str_eq(causes(), "slow_disk slow_network ");
}

TEST(test_rates_survive_evictions_and_restarts)
{
    struct describe_statistics_response_client rows[] = {
        {.row_id = 1, .traffic.bytes_in = 1000},
        {.row_id = 1, .traffic.bytes_in = 1200, .throttled_ms = 500},
        {.row_id = 2, .traffic.bytes_in = 40}};
    reset();
    for (int i = 0; i < 3; i++) {
        then.brokers[i].clients = &rows[0];
        now.brokers[i].clients = &rows[i == 1 ? 2 : 1];
        then.brokers[i].n_clients = now.brokers[i].n_clients = 1;
    }
    now.brokers[2].started_ms = 1;
    json_t *top = top_rows(&then.all, &now.all, TOP_CLIENTS, TOP_BYTES, 10);
    const json_t *row = json_array_get(top, 0);
    ck_assert_uint_eq(json_array_size(top), 1);
    ck_assert_int_eq(json_integer_value(json_object_get(row, "bytes_in")),
                     (200 + 40) / 2);
    ck_assert_int_eq(
        json_integer_value(json_object_get(row, "throttled_percent")), 25);
    json_decref(top);
}
