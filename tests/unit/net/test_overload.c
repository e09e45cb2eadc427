/* Heavy producers offer three simulated brokers more than their equal disks can
 * take. Like librdkafka, each has many requests in flight on each connection.
 */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "broker/broker_impl.h"
#include "broker/shard/shard.h"
#include "partition/partition_impl.h"
#include "partition/record/batch.h"
#include "raft/host/stats.h"
#include "schema/apis.h"
#include "schema/produce.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"
#include "tests/unit/support/unit_client.h"

#define BROKERS 3
#define PARTITIONS 12
#define IN_FLIGHT_MAX 512
#define LIGHT_BYTES 200
#define LIGHT_PAUSE_MS 100

struct load {
    unsigned n_shards;
    int disk_mb_s, producers, batch_bytes;
    int in_flight, timeout_ms, seconds;
};

/* One connection of a producer. It writes to the partitions that its broker
 * leads, in turns. */
struct producer {
    int broker, in_flight;
    bool is_light;
    int32_t partition;
    struct env *env;
    struct env_stream *stream;
    struct env_timer pause;
    struct buffer in;
    uint8_t piece[4096];
    uint64_t sent, answered, sent_ms[IN_FLIGHT_MAX];
    struct env_write writes[IN_FLIGHT_MAX];
};

static struct sim *sim;
static struct arena arena;
static struct unit_broker units[BROKERS];
static int leaders[PARTITIONS];
static struct iovec frames[2][PARTITIONS]; /* heavy and light */
static uint64_t seed = 1;
static bool is_over, leaders_may_move;
static size_t socket_bytes = 256 << 10;
static unsigned first_disk_percent = 100; /* of the others' rate */
static struct {
    uint64_t acknowledged, heavy_bytes, timed_out, unanswered;
    uint64_t light_ms, any_ms; /* the longest waits */
    int transfers, warnings;
} seen;

static struct partition *replica(int at, int32_t index)
{
    struct broker_shard *first = broker_shard(units[at].broker, 0);
    struct partition_id id = {image_topic(first->image, "t", 1)->id, index};
    return shard_find_partition(shard_owner(first, &id), &id);
}

static struct iovec frame_of(int32_t index, int32_t bytes, int32_t timeout_ms)
{
    struct batch_builder b;
    struct produce_request_partition p = {.index = index};
    struct produce_request_topic t = {
        .name = WIRE_STR("t"), .partition_data = &p, .n_partition_data = 1};
    struct produce_request q = {.transactional_id = WIRE_NULL_STR,
                                .acks = -1,
                                .timeout_ms = timeout_ms,
                                .topic_data = &t,
                                .n_topic_data = 1};
    size_t size;
    batch_builder_init(&b, CODEC_NONE);
    batch_builder_add(&b, env_wall_ms(units[0].broker->env), NULL, -1,
                      arena_zalloc(&arena, (size_t)bytes), bytes, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&b, &p.records.p, &size), ERR_OK);
    p.records.n = (int32_t)size;
    struct iovec frame = unit_client_frame(&arena, API_PRODUCE, 8, &q);
    batch_builder_free(&b);
    return frame;
}

/* ---- the producers ------------------------------------------------------- */
static void on_written(struct env_write *write, enum err status)
{
    (void)write;
    ck_assert_int_eq(status, ERR_OK);
}

static void send_more(struct producer *p)
{
    while (!is_over && p->sent - p->answered < (uint64_t)p->in_flight) {
        uint64_t at = p->sent++ % IN_FLIGHT_MAX;
        do {
            p->partition = (p->partition + 1) % PARTITIONS;
        } while (leaders[p->partition] != p->broker);
        seen.unanswered++;
        p->sent_ms[at] = env_now_ms(p->env);
        p->writes[at] = (struct env_write){.cb = on_written};
        env_stream_write(p->stream, &p->writes[at],
                         &frames[p->is_light][p->partition], 1);
    }
}

static void pause_over(struct env_timer *timer)
{
    send_more(timer->arg);
}

static void count_response(struct producer *p, const uint8_t *body, size_t size)
{
    struct produce_response a;
    struct wire_reader r;
    wire_reader_init(&r, body, size);
    codec_decode(&produce_response_message, &r, 8, &arena, &a);
    ck_assert_int_eq(r.err, ERR_OK);
    int16_t error = a.responses[0].partition_responses[0].error_code;
    uint64_t ms =
        env_now_ms(p->env) - p->sent_ms[p->answered++ % IN_FLIGHT_MAX];
    seen.light_ms = p->is_light && ms > seen.light_ms ? ms : seen.light_ms;
    seen.any_ms = ms > seen.any_ms ? ms : seen.any_ms;
    seen.unanswered--;
    seen.acknowledged += error == KAFKA_NONE;
    seen.timed_out += error == KAFKA_REQUEST_TIMED_OUT;
    ck_assert_msg(error == KAFKA_NONE || error == KAFKA_REQUEST_TIMED_OUT ||
                      leaders_may_move,
                  "error %d", error);
    if (error == KAFKA_NONE && !p->is_light && !is_over) {
        seen.heavy_bytes += frames[0][0].iov_len;
    }
}

static void on_read(struct env_stream *stream, size_t size, enum err status)
{
    struct producer *p = env_stream_arg(stream);
    ck_assert_msg(status == ERR_OK, "the broker has closed a connection");
    buffer_append(&p->in, p->piece, size);
    for (;;) {
        struct wire_reader r;
        wire_reader_init(&r, p->in.data, p->in.size);
        size_t n = (size_t)wire_read_i32(&r);
        if (r.err != ERR_OK || wire_left(&r) < n) {
            break;
        }
        count_response(p, p->in.data + 8, n - 4);
        buffer_consume(&p->in, 4 + n);
    }
    env_timer_start(&p->pause, p->is_light ? LIGHT_PAUSE_MS : 0);
}

static struct iovec on_alloc(struct env_stream *stream)
{
    struct producer *p = env_stream_arg(stream);
    return (struct iovec){p->piece, sizeof p->piece};
}

static void on_connected(struct env_stream *stream, enum err status)
{
    ck_assert_int_eq(status, ERR_OK);
    send_more(env_stream_arg(stream));
}

static void producer_connect(struct env *env, void *arg)
{
    static const struct env_stream_ops ops = {
        .connected = on_connected, .alloc = on_alloc, .read = on_read};
    struct producer *p = arg;
    p->env = env;
    env_timer_init(env, &p->pause, pause_over, p);
    p->stream = env_stream_connect(
        env, arena_printf(&arena, "b%d:9092", p->broker), &ops, p);
}

static void producer_start(struct sim_node *host, int in_flight, bool is_light)
{
    static int32_t first_partition;
    for (int i = 0; i < BROKERS; i++) {
        struct producer *p = arena_zalloc(&arena, sizeof *p);
        p->broker = i;
        p->in_flight = in_flight;
        p->is_light = is_light;
        p->partition = first_partition;
        sim_node_call(host, 0, producer_connect, p);
    }
    first_partition++;
}

/* ---- a run --------------------------------------------------------------- */
static void on_log(void *arg, struct sim_node *node, const char *line)
{
    (void)arg, (void)node;
    seen.transfers += strstr(line, "caught up by state transfer") != NULL;
    seen.warnings += strstr(line, "unfit to lead") != NULL ||
                     strstr(line, "peer down") != NULL;
}

static void begin(const struct load *load, const char *settings)
{
    sim = sim_new(seed);
    sim_set_verbose(sim, getenv("SIM_VERBOSE") != NULL);
    assert_set_thorough(false);
    sim_net_window(sim, socket_bytes);
    arena_init(&arena, 0);
    for (int i = 0; i < BROKERS; i++) {
        units[i] = (struct unit_broker){
            .n_shards = load->n_shards,
            .properties = arena_printf(
                &arena,
                "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\nlog.dirs=/data\n"
                "peer.listener=b%d:9093\nseeds=b0:9093,b1:9093,b2:9093\n"
                "shards=%u\nmin.insync.replicas=2\n%s",
                i + 1, i, i, load->n_shards, settings)};
        unit_broker_start(sim, arena_printf(&arena, "b%d", i), &units[i]);
    }
    for (int i = 0; i < BROKERS; i++) {
        ck_assert(sim_run_while_not(sim, unit_broker_is_ready, &units[i],
                                    60 * SIM_S));
    }
    sim_run_for(sim, 5 * SIM_S); /* waits for the feature level to rise */
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
    sim_run_for(sim, 5 * SIM_S);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        leaders[i] = partition_role(replica(0, i)).leader - 1;
        frames[0][i] = frame_of(i, load->batch_bytes, load->timeout_ms);
        frames[1][i] = frame_of(i, LIGHT_BYTES, load->timeout_ms);
    }
}

static uint64_t sum_of_terms(void)
{
    uint64_t sum = 0;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        sum += partition_role(replica(0, i)).term.v;
    }
    return sum;
}

static bool all_are_answered(void *arg)
{
    (void)arg;
    return seen.unanswered == 0;
}

static void start_load(const struct load *load)
{
    uint64_t rate = (uint64_t)load->disk_mb_s << 20;
    static struct sim_node *host;
    if (host == NULL) {
        host = sim_node_add(sim, "clients", 1);
        sim_node_start(host, NULL, NULL);
    }
    sim_on_log(sim, on_log, NULL);
    for (int i = 0; i < BROKERS; i++) {
        sim_disk_bandwidth(units[i].node,
                           i > 0 ? rate : rate / 100 * first_disk_percent);
    }
    for (int i = 0; i < load->producers; i++) {
        producer_start(host, load->in_flight, false);
    }
    producer_start(host, 1, true);
}

/* Returns the heavy producers' throughput, in percent of a disk's rate. */
static int overload(const struct load *load, const char *settings)
{
    uint64_t rate = (uint64_t)load->disk_mb_s << 20, written = 0;
    begin(load, settings);
    uint64_t terms = sum_of_terms();
    start_load(load);
    sim_run_for(sim, (uint64_t)load->seconds * SIM_S);
    is_over = true;
    ck_assert(sim_run_while_not(sim, all_are_answered, NULL, 300 * SIM_S));
    sim_run_for(sim, 10 * SIM_S);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        written += (uint64_t)partition_high_watermark(replica(0, i)).v;
    }
    /* A client repeats every batch that is not acknowledged. */
    ck_assert_uint_eq(written, seen.acknowledged);
    ck_assert_uint_eq(sum_of_terms(), terms);
    ck_assert_int_eq(seen.transfers, 0);
    ck_assert_int_eq(seen.warnings, 0);
    /* A past overload must not excuse a later fault. */
    for (int i = 0; i < BROKERS; i++) {
        const struct broker_shard *s = broker_shard(units[i].broker, 0);
        ck_assert_uint_eq(raft_host_sample_held(s->host), 0);
    }
    return (int)(100 * seen.heavy_bytes / rate / (unsigned)load->seconds);
}

TEST_CASE("overload", .timeout = 600);

/* The light producer writes to the same partitions. */
TEST(test_overload__only_slows_the_heavy_producers, 0, 2)
{
    const struct load loads[] = {{1, 8, 12, 1000000, 4, 30000, 20},
                                 {1, 10, 12, 16000, 40, 30000, 20}};
    ck_assert_int_ge(overload(&loads[_i], ""), 65);
    ck_assert_uint_eq(seen.timed_out, 0);
    ck_assert_uint_le(seen.light_ms, 2000);
}

/* Even one batch for each connection takes longer than the timeout. */
TEST(test_overload__a_batch_that_times_out_is_not_written)
{
    const struct load load = {1, 8, 40, 500000, 1, 4000, 15};
    ck_assert_int_ge(overload(&load, ""), 65);
    ck_assert_uint_gt(seen.timed_out, 0);
}

/* Small batches are written twice, and all followers run out of space. */
TEST(test_overload__full_followers_cause_no_election, 0, 3)
{
    const struct load loads[] = {{2, 10, 12, 4000, 100, 30000, 25},
                                 {1, 15, 12, 4000, 100, 30000, 30},
                                 {4, 20, 12, 4000, 100, 30000, 30}};
    ck_assert_int_ge(
        overload(&loads[_i], _i != 1 ? "log.buffer.bytes=33554432\n" : ""), 35);
    ck_assert_uint_le(seen.light_ms, 2000);
}

/* The sockets hold a minute of each connection's requests. librdkafka gives up
 * after twice the timeout, and its retry could be a duplicate. */
TEST(test_overload__the_wait_in_the_sockets_counts_for_the_timeout)
{
    const struct load load = {1, 4, 20, 500000, 8, 15000, 40};
    socket_bytes = 8 << 20;
    ck_assert_int_ge(overload(&load, ""), 65);
    ck_assert_uint_lt(seen.any_ms, 2 * (unsigned)load.timeout_ms);
    ck_assert_uint_le(seen.light_ms, 5000); /* it passes batches of any age */
}

/* Commits do not need the slowest disk, so its queue could grow without end. */
TEST(test_overload__a_slightly_slower_follower_keeps_up, 1, 4)
{
    const struct load load = {2, 20, 12, 200000, 8, 30000, 50};
    first_disk_percent = 93;
    seed = (uint64_t)_i;
    ck_assert_int_ge(overload(&load, ""), 75);
    ck_assert_uint_le(seen.light_ms, 2000);
}

static bool first_leads_nothing(void *arg)
{
    (void)arg;
    for (int32_t i = 0; i < PARTITIONS; i++) {
        if (partition_role(replica(1, i)).leader <= 1) {
            return false;
        }
    }
    return true;
}

/* During the overload, a write may take seconds without a fault. */
TEST(test_overload__does_not_hide_a_hung_disk, 0, 2)
{
    const struct load load = {2, 20, 12, 200000, 8, 30000, 15};
    const bool is_later = _i == 1;
    begin(&load, "");
    start_load(&load);
    sim_run_for(sim, (uint64_t)load.seconds * SIM_S);
    if (is_later) {
        is_over = true;
        ck_assert(sim_run_while_not(sim, all_are_answered, NULL, 60 * SIM_S));
        sim_run_for(sim, 20 * SIM_S);
        is_over = false;
        start_load(&(struct load){.disk_mb_s = load.disk_mb_s});
    }
    leaders_may_move = true;
    uint64_t hung_ns = sim_now_ns(sim);
    sim_disk_stall(units[0].node, hung_ns + 600 * SIM_S);
    ck_assert(sim_run_while_not(sim, first_leads_nothing, NULL, 60 * SIM_S));
    ck_assert_uint_le((sim_now_ns(sim) - hung_ns) / SIM_MS,
                      is_later ? 3000 : 15000);
}

/* Responses wait behind earlier ones, and half-read requests for the window. */
TEST(test_overload__scarce_memory_closes_no_connection)
{
    const struct load load = {1, 2, 12, 200000, 8, 60000, 10};
    overload(&load, "request.memory.bytes=4194304\n");
}

/* The leader's view of broker 1's replica, in a partition that it follows. */
static struct group_replica_state first_as_follower(int32_t index)
{
    struct group_replica_state states[GROUP_MEMBERS_MAX];
    int n = group_replicas(replica(leaders[index], index)->group, states);
    for (int i = 0; i < n; i++) {
        if (states[i].node == 1) {
            return states[i];
        }
    }
    ck_abort_msg("broker 1 has no replica");
}

TEST(test_overload__a_follower_that_waits_for_its_disk_is_in_sync)
{
    const struct load light = {
        .n_shards = 1, .disk_mb_s = 20, .batch_bytes = 1, .timeout_ms = 30000};
    int32_t index = 0;
    begin(&light, "");
    while (leaders[index] == 0) {
        index++;
    }
    leaders_may_move = true;
    start_load(&light);
    sim_run_for(sim, 2 * SIM_S);
    sim_disk_stall(units[0].node, sim_now_ns(sim) + 600 * SIM_S);
    sim_run_for(sim, 6 * SIM_S);
    ck_assert(!first_as_follower(index).reachable);
    ck_assert(first_as_follower(index).caught_up);
    sim_run_for(sim, 10 * SIM_S);
    ck_assert(!first_as_follower(index).caught_up);
}
