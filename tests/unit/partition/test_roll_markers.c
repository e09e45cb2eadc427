/* Fetches from a log with the roll markers of release 0.6.0
 * (partition/record/roll_marker.h), in the log buffer, in segments and in the
 * object store. */
#include "partition/partition_impl.h"
#include "partition/record/roll_marker.h"
#include "schema/fetch.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/share_world.h"

/* One letter per offset: a record or a marker. */
static const char offsets[] = "rMrrrMMrrrMrM";
#define END ((int64_t)sizeof offsets - 1)
#define WAIT_MS 300

enum place { IN_MEMORY, IN_SEGMENTS, IN_STORE, N_PLACES };

static struct unit_client *client;

static struct partition *leader(void)
{
    return world_replica(world_leader("t", 0), "t", 0);
}

static void call_append_marker(struct env *env, void *arg)
{
    struct partition *p = arg;
    struct batch_builder builder;
    uint8_t header[BATCH_HEADER_SIZE];
    const uint8_t *batch;
    size_t size;
    log_index index;
    if (env != p->env) {
        return;
    }
    control_batch_make(&builder, ROLL_MARKER_PRODUCER_ID, 0,
                       &(struct control_batch){.type = CONTROL_COMMIT}, -1,
                       &batch, &size);
    batch_stamp(batch, size, p->log.end, (int32_t)partition_role(p).term.v, -1,
                -1, header);
    struct iovec payload[] = {
        {header, sizeof header},
        {(void *)(uintptr_t)(batch + sizeof header), size - sizeof header}};
    ck_assert(group_propose(p->group, ENTRY_DATA, payload, 2, &index) ==
              ERR_OK);
    batch_builder_free(&builder);
}

static void append_marker(void)
{
    struct partition *p = leader();
    struct sim_node *node = world.brokers[world_leader("t", 0)].node;
    for (unsigned shard = 0; shard < 2; shard++) {
        sim_node_call(node, shard, call_append_marker, p);
    }
    WORLD_AWAIT(p->log.high_watermark.v == p->log.end.v);
}

static void restart_all(void)
{
    world_run_ms(1000);
    for (int i = 0; i < WORLD_BROKERS; i++) {
        world_kill(i);
        world_restart(i);
    }
    WORLD_AWAIT(world_leader("t", 0) == 0);
    world_run_ms(1000);
}

static void begin(enum place place)
{
    world_begin_with_store(
        "tier.url=s3://simulated\ntier.upload.interval.ms=500\n"
        "tier.object.bytes=65536\nlog.retention.check.interval.ms=100\n"
        "settle.interval.ms=100\n");
    world.value_bytes = 16300; /* a record fills a chunk of an object */
    for (const char *kind = offsets; *kind != '\0'; kind++) {
        if (*kind == 'M') {
            append_marker();
        } else {
            world_produce(0, 1, 1);
        }
    }
    if (place == IN_STORE) {
        world_set_topic("t", "remote.storage.enable", "true");
        world_set_topic("t", "local.retention.ms", "1");
        WORLD_AWAIT(partition_local_start(leader()).v == END);
        world_set_topic("t", "local.retention.ms", "-2");
    }
    if (place != IN_MEMORY) {
        restart_all();
    }
    ck_assert_int_eq(ring_find_offset(&leader()->log.ring, (kafka_offset){0}) <
                         ring_count(&leader()->log.ring),
                     place == IN_MEMORY);
    client = &member_new("consumer")->client;
}

struct reader_model {
    int version;
    int32_t max_bytes;
    bool copies; /* like a link */
    int64_t position;
    char seen[sizeof offsets + 1]; /* at each offset; ' ': nothing */
};

/* Returns whether the position has advanced. */
static bool fetch(struct reader_model *r)
{
    struct fetch_request_partition part = {.current_leader_epoch = -1,
                                           .fetch_offset = r->position,
                                           .last_fetched_epoch = -1,
                                           .partition_max_bytes = r->max_bytes};
    struct fetch_request_topic topic = {
        .topic = WIRE_STR("t"), .partitions = &part, .n_partitions = 1};
    struct fetch_request in;
    struct fetch_response out;
    struct batch_header h;
    fetch_request_init(&in);
    in.max_wait_ms = WAIT_MS;
    in.min_bytes = 1;
    in.topics = &topic;
    in.n_topics = 1;
    in.include_roll_markers = r->copies;
    uint64_t sent_ns = sim_now_ns(world.sim);
    unit_client_call(client, API_FETCH, r->version, &in, &out);
    const struct fetch_response_partition *got = out.responses[0].partitions;
    ck_assert_int_eq(got->error_code, KAFKA_NONE);
    /* The consumer must not spin, even if it ignores an empty batch. */
    if (got->records.n <= BATCH_HEADER_SIZE) {
        ck_assert_uint_ge(sim_now_ns(world.sim) - sent_ns, WAIT_MS * SIM_MS);
    }
    for (int32_t at = 0; at < got->records.n; at += (int32_t)batch_size(&h)) {
        const uint8_t *batch = got->records.p + at;
        ck_assert(batch_header_read(batch, BATCH_HEADER_SIZE, &h) == ERR_OK);
        ck_assert(batch_is_whole(batch, batch_size(&h)));
        ck_assert_int_ge(h.base_offset.v, r->position);
        if (h.record_count > 0) {
            r->seen[h.base_offset.v] = h.attributes & BATCH_CONTROL ? 'M' : 'r';
        } else {
            ck_assert_int_ge(r->version, 11);
            ck_assert_int_eq(batch_last_offset(&h).v + 1, got->high_watermark);
        }
        r->position = batch_last_offset(&h).v + 1;
    }
    return got->records.n > 0;
}

/* Reads from each offset, and returns where the reader from 0 has stopped. */
static int64_t expect_records(struct reader_model model)
{
    struct reader_model r;
    for (int64_t from = END - 1; from >= 0; from--) {
        char expected[sizeof offsets + 1] = "";
        r = model;
        r.position = from;
        for (int64_t i = 0; i < END; i++) {
            bool is_hidden = i < from || (offsets[i] == 'M' && !r.copies);
            expected[i] = is_hidden ? ' ' : offsets[i];
            r.seen[i] = ' ';
        }
        while (r.position < END && fetch(&r)) {
        }
        ck_assert_str_eq(r.seen, expected);
    }
    return r.position;
}

TEST_CASE("roll_markers", .timeout = 120);

TEST(test_roll_markers__consumers_get_only_records, 0, N_PLACES)
{
    begin((enum place)_i);
    for (int32_t bytes = 1; bytes <= 1 << 20; bytes *= 1024) {
        ck_assert_int_eq(expect_records((struct reader_model){
                             .version = 11, .max_bytes = bytes}),
                         END);
        ck_assert_int_eq(expect_records((struct reader_model){
                             .version = 4, .max_bytes = bytes}),
                         END - 1);
    }
    struct reader_model old = {
        .version = 4, .max_bytes = 1, .position = END - 1};
    world_produce(0, 1, 1);
    ck_assert(fetch(&old));
    ck_assert_int_eq(old.position, END + 1);
    world_end();
}

TEST(test_roll_markers__a_link_gets_every_offset, 0, N_PLACES)
{
    begin((enum place)_i);
    expect_records((struct reader_model){
        .version = 12, .max_bytes = 1 << 20, .copies = true});
    world_end();
}

TEST(test_roll_markers__a_last_one_is_not_due_for_compaction)
{
    begin(IN_SEGMENTS);
    world_set_topic("t", "cleanup.policy", "compact");
    world_set_topic("t", "max.compaction.lag.ms", "1000");
    WORLD_AWAIT(segments_compacted(&leader()->segments).v > 0);
    world_run_ms(10000);
    ck_assert_int_eq(flush_state(&leader()->flush)->base.v, END - 1);
    ck_assert_uint_eq(leader()->erasure.compaction_due_ms, 0);
    world_end();
}
