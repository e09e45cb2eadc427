/* The commits that a promotion copies from the simulated cluster `a` to `b`. */
#include <stdio.h>

#include "schema/add_partitions_to_txn.h"
#include "schema/end_txn.h"
#include "schema/find_coordinator.h"
#include "schema/init_producer_id.h"
#include "schema/produce.h"
#include "tests/unit/support/link_world.h"
#include "tests/unit/support/runner/test.h"

#define SETTINGS "transaction.state.log.num.partitions=3\n"
#define N_IDS 6

struct sink {
    char name[16];
    int64_t id;
    int16_t epoch;
};

static struct site a, b;

static void begin(void)
{
    site_start(&a, "a", 3, SETTINGS);
    site_start(&b, "b", 3, SETTINGS);
    site_create(&a, "t", 20);
    site_link(&b, LINK_CREATE, "bootstrap.servers=a0:9092");
    EVENTUALLY(site_mirror_is(&b, "t", "mirroring", ""));
}

static void find_coordinator(struct site *site, const struct sink *s)
{
    const struct find_coordinator_request q = {.key = wire_str_of(s->name),
                                               .key_type = 1};
    const struct find_coordinator_response *r;
    EVENTUALLY(
        (r = site_request(site, API_FIND_COORDINATOR, 3, &q))->error_code ==
        KAFKA_NONE);
}

static struct sink sink_start(int number)
{
    struct sink s;
    struct init_producer_id_request q;
    const struct init_producer_id_response *r;
    snprintf(s.name, sizeof s.name, "sink-%d", number);
    find_coordinator(&a, &s);
    init_producer_id_request_init(&q);
    q.transactional_id = wire_str_of(s.name);
    q.transaction_timeout_ms = 600000;
    EVENTUALLY(
        (r = site_request(&a, API_INIT_PRODUCER_ID, 4, &q))->error_code ==
        KAFKA_NONE);
    s.id = r->producer_id;
    s.epoch = r->producer_epoch;
    return s;
}

/* Produce version 12 adds the partition to the transaction. */
static int16_t sink_write(const struct sink *s, const char *topic,
                          int32_t partition)
{
    struct batch_builder batch;
    struct produce_request_partition p = {.index = partition};
    struct produce_request_topic t = {.name = wire_str_of(topic),
                                      .partition_data = &p,
                                      .n_partition_data = 1};
    const struct produce_request q = {.transactional_id = wire_str_of(s->name),
                                      .acks = -1,
                                      .timeout_ms = 10000,
                                      .topic_data = &t,
                                      .n_topic_data = 1};
    size_t size;
    batch_builder_init(&batch, CODEC_NONE);
    batch.producer_id = s->id;
    batch.producer_epoch = s->epoch;
    batch.base_sequence = 0;
    batch.attributes = BATCH_TRANSACTIONAL;
    batch_builder_add(&batch, env_wall_ms(sim_env(a.units->node, 0)), "k", 1,
                      "v", 1, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&batch, &p.records.p, &size), ERR_OK);
    p.records.n = (int32_t)size;
    const struct produce_response *r = site_request(&a, API_PRODUCE, 12, &q);
    batch_builder_free(&batch);
    return r->responses->partition_responses->error_code;
}

/* Version 5 is that of KIP-890. */
static int16_t sink_end(struct site *site, const struct sink *s,
                        int16_t version, bool commits)
{
    const struct end_txn_request q = {.transactional_id = wire_str_of(s->name),
                                      .producer_id = s->id,
                                      .producer_epoch = s->epoch,
                                      .committed = commits};
    const struct end_txn_response *r;
    find_coordinator(site, s);
    EVENTUALLY((r = site_request(site, API_END_TXN, version, &q))->error_code !=
               KAFKA_COORDINATOR_LOAD_IN_PROGRESS);
    return r->error_code;
}

static int16_t sink_commit(struct site *site, const struct sink *s)
{
    return sink_end(site, s, 5, true);
}

/* Adds partition 0 to the transaction, as a client without KIP-890 does. */
static void sink_add(const struct sink *s, const char *topic)
{
    int32_t partition = 0;
    struct add_partitions_to_txn_request_add_partitions_to_txn_topic t = {
        .name = wire_str_of(topic),
        .partitions = &partition,
        .n_partitions = 1};
    const struct add_partitions_to_txn_request q = {
        .v3_and_below_transactional_id = wire_str_of(s->name),
        .v3_and_below_producer_id = s->id,
        .v3_and_below_producer_epoch = s->epoch,
        .v3_and_below_topics = &t,
        .n_v3_and_below_topics = 1};
    const struct add_partitions_to_txn_response *r;
    EVENTUALLY((r = site_request(&a, API_ADD_PARTITIONS_TO_TXN, 3, &q))
                   ->results_by_topic_v3_and_below->results_by_partition
                   ->partition_error_code == KAFKA_NONE);
}

static void promote(const char *topic)
{
    site_link(&b, LINK_PROMOTE, topic);
    EVENTUALLY(site_mirror_is(&b, topic, "promoted", ""));
}

static struct sink committed_sink(int number)
{
    struct sink s = sink_start(number);
    EVENTUALLY(sink_write(&s, "t", 19 - 3 * number) == KAFKA_NONE);
    ck_assert_int_eq(sink_commit(&a, &s), KAFKA_NONE);
    return s;
}

TEST_CASE("all", .timeout = 120, .setup = link_world_begin,
          .teardown = link_world_end);

TEST(test_promotion__copies_commits_between_all_coordinators)
{
    struct sink sinks[N_IDS];
    begin();
    for (int i = 0; i < N_IDS; i++) {
        sinks[i] = committed_sink(i);
    }
    site_link(&b, LINK_PROMOTE, "");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    for (int i = 0; i < N_IDS; i++) {
        ck_assert_int_eq(sink_commit(&b, &sinks[i]), KAFKA_NONE);
        sinks[i].epoch++;
        ck_assert_int_eq(sink_commit(&b, &sinks[i]),
                         KAFKA_INVALID_PRODUCER_ID_MAPPING);
    }
}

TEST(test_producer_of_two_topics__is_copied_with_the_last)
{
    struct sink sinks[2];
    begin();
    site_create(&a, "u", 1);
    EVENTUALLY(site_mirror_is(&b, "u", "mirroring", ""));
    for (int i = 0; i < 2; i++) {
        sinks[i] = sink_start(i);
        EVENTUALLY(sink_write(&sinks[i], "t", 0) == KAFKA_NONE);
        EVENTUALLY(sink_write(&sinks[i], "u", 0) == KAFKA_NONE);
        EVENTUALLY(sink_end(&a, &sinks[i], 4, true) == KAFKA_NONE);
    }
    promote("t");
    sink_add(&sinks[0], "u");
    (void)sink_start(0); /* aborts the open transaction */
    promote("u");
    ck_assert_int_ne(sink_end(&b, &sinks[0], 4, true), KAFKA_NONE);
    ck_assert_int_eq(sink_end(&b, &sinks[1], 4, true), KAFKA_NONE);
}

TEST(test_marker_without_records__commits_no_aborted_epoch)
{
    begin();
    struct sink aborted = sink_start(0);
    EVENTUALLY(sink_write(&aborted, "t", 0) == KAFKA_NONE);
    EVENTUALLY(sink_end(&a, &aborted, 4, false) == KAFKA_NONE);
    struct sink next = sink_start(0);
    ck_assert_int_eq(next.epoch, aborted.epoch + 1);
    sink_add(&next, "t");
    EVENTUALLY(sink_end(&a, &next, 4, true) == KAFKA_NONE);
    promote("t");
    ck_assert_int_eq(sink_end(&b, &aborted, 4, true), KAFKA_PRODUCER_FENCED);
}

TEST(test_cancelled_promotion__copies_nothing)
{
    begin();
    struct sink s = committed_sink(0);
    site_link(&b, LINK_PROMOTE, "");
    EVENTUALLY(site_mirror_is(&b, "t", "promoting", "Nothing is missing"));
    sim_run_for(link_sim, SIM_S);
    site_link(&b, LINK_RESUME, "");
    site_link(&b, LINK_FAILOVER, "");
    EVENTUALLY(site_mirror_is(&b, "t", "failed-over", ""));
    ck_assert_int_eq(sink_commit(&b, &s), KAFKA_INVALID_PRODUCER_ID_MAPPING);
}

/* An earlier release would continue a copy with the source's producer id. */
TEST(test_lower_feature_level__copies_nothing)
{
    static const struct levels release = {LEVEL_OLDEST, LEVEL_SCHEMAS - 1};
    b.levels = &release;
    begin();
    b.levels = NULL;
    struct sink s = committed_sink(0);
    site_link(&b, LINK_PROMOTE, "");
    EVENTUALLY(site_mirror_is(&b, "t", "promoted", ""));
    ck_assert_int_eq(sink_commit(&b, &s), KAFKA_INVALID_PRODUCER_ID_MAPPING);
}
