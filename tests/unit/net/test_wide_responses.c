/* Requests about many partitions that all wait for the same commit. */
#include "net/front.h"
#include "net/wire/stats.h"
#include "schema/delete_records.h"
#include "tests/unit/support/load/produced_topic.h"
#include "tests/unit/support/runner/test.h"

#define PARTITIONS 400
#define CLIENTS 60

/* Each response has one error, for a partition that does not exist. */
static uint64_t responses(void)
{
    const struct net_stats *stats = front_stats(broker_shard(broker.broker, 0));
    const struct api_stats *api =
        stats->apis[codec_api_find(API_DELETE_RECORDS) - codec_apis];
    return api->n_errors;
}

TEST(test_delete_records__responses_take_turns_after_a_stall)
{
    static struct unit_client clients[CLIENTS];
    static struct delete_records_request_partition all[PARTITIONS + 1];
    struct delete_records_request_topic topic = {
        .name = WIRE_STR("t"),
        .partitions = all,
        .n_partitions = PARTITIONS + 1};
    struct delete_records_request request = {&topic, 1, 30000};
    for (int i = 0; i <= PARTITIONS; i++) {
        all[i] = (struct delete_records_request_partition){i, -1};
    }
    begin(PARTITIONS, "");
    struct sim_node *node = sim_node_add(sim, "clients", 1);
    sim_node_start(node, NULL, NULL);
    for (int i = 0; i < CLIENTS; i++) {
        unit_client_connect(&clients[i], sim, node, "b:9092", &arena);
    }

    sim_disk_stall(broker.node, sim_now_ns(sim) + SIM_S);
    for (int i = 0; i < CLIENTS; i++) {
        unit_client_send(&clients[i], API_DELETE_RECORDS, 2, &request);
    }
    sim_run_for(sim, SIM_S / 2);
    ck_assert_uint_eq(responses(), 0);

    uint64_t deadline = sim_now_ns(sim) + 5 * SIM_S;
    for (uint64_t before = 0; before < CLIENTS; before = responses()) {
        ck_assert(sim_step(sim) && sim_now_ns(sim) < deadline);
        ck_assert_uint_le(responses() - before, CLIENTS / 2);
    }
    for (int i = 0; i < CLIENTS; i++) {
        struct delete_records_response out;
        unit_client_receive(&clients[i], API_DELETE_RECORDS, 2, &out);
        ck_assert_int_eq(out.topics[0].partitions[0].low_watermark, 1);
    }
    end();
}
