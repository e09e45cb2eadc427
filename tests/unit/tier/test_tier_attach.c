/* Attaching another cluster's objects to a mirror on three brokers. */
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wunused-function"
#include "tests/unit/support/cluster_world.h"
#pragma GCC diagnostic pop
#include "partition/tier/tier_object.h"
#include "tests/sim/sim_bucket.h"
#include "tests/unit/support/foreign_records.h"
#include "tests/unit/support/runner/test.h"

/* Each offset is a batch: of a committed (c) or aborted (a) transaction, its
 * marker (C, A), or without a transaction (p). */
static const char history[] =
    "ppccCaap"
    "aaaaaaaa"
    "pAcpcCaa";
static const struct aborted_transaction aborted[] = {
    {.producer_id = 7, .first = {5}, .marker = {17}},
    {.producer_id = 7, .first = {22}, .marker = {30}}};
enum { OBJECTS = 3, PER_OBJECT = 8, START = 1, END = OBJECTS * PER_OBJECT };

static struct sim_bucket *bucket;
static struct tier_entry entries[OBJECTS];
static struct partition_copy request;
static bool copied;

static void add_batch(struct buffer *out, int64_t offset)
{
    char kind = history[offset];
    struct foreign batch = {
        .offset = offset, .n = 1, .epoch = 900, .producer = 8};
    if (kind != 'p') {
        batch.producer = 7;
        batch.attributes = BATCH_TRANSACTIONAL;
    }
    if (kind == 'C' || kind == 'A') {
        batch.marker = kind == 'C' ? CONTROL_COMMIT : CONTROL_ABORT;
    }
    foreign_add(out, batch);
}

static struct tier_entry put_object(int64_t base)
{
    const struct tier_object_info info = {
        .name = "t-0", .aborted = aborted, .n_aborted = 2};
    struct tier_entry e = {.base = {base}, .end = {base + PER_OBJECT}};
    struct tier_builder builder = {.chunk_bytes = 160};
    struct buffer body = {0}, footer = {0};
    char key[OBJECT_KEY_MAX];
    for (int64_t offset = base; offset < e.end.v; offset++) {
        add_batch(&body, offset);
    }
    tier_builder_add(&builder, body.data, body.size);
    tier_builder_finish(&builder, &info, &e, &footer);
    buffer_append(&body, footer.data, footer.size);
    tier_entry_key(&e, key);
    sim_bucket_put(bucket, key, body.data, body.size);
    buffer_free(&body);
    buffer_free(&footer);
    return e;
}

/* Long enough for an election, a flush and an upload. */
static void rest(void)
{
    sim_run_for(sim, 25 * SIM_S);
}

static void setup(void)
{
    world_begin(1);
    bucket = sim_bucket_new(sim);
    bypass_level = LEVEL_RECOVERY;
    tier_options = (struct tier_options){.store = &bucket->store,
                                         .object_bytes = 8000,
                                         .upload_interval_ms = 1000,
                                         .cache_bytes = 1};
    config.tier = (struct tier_config){.enabled = true,
                                       .version = 5,
                                       .local_retention_ms = -1,
                                       .local_retention_bytes = -1,
                                       .generation = {{1}}};
    config.mirror.goal = MIRROR_GOAL_COPY;
    for (int64_t i = 0; i < OBJECTS; i++) {
        entries[i] = put_object(i * PER_OBJECT);
    }
    world_start();
    rest();
}

static void teardown(void)
{
    sim_free(sim);
    sim_bucket_free(bucket);
}

static void restart_all(enum sim_crash how)
{
    for (int i = 0; i < N; i++) {
        crash(&nodes[i], how);
        sim_node_restart(nodes[i].sim_node);
    }
    rest();
}

static bool is_set(void *flag)
{
    return *(bool *)flag;
}

static void on_copied(struct partition_copy *copy)
{
    (void)copy;
    copied = true;
}

static void call_copy(struct env *env, void *arg)
{
    (void)env;
    partition_copy(leader()->p, arg);
}

static void begin_copy(uint32_t objects, int64_t fill_to)
{
    copied = false;
    request = (struct partition_copy){.log_start = {START},
                                      .fill_to = {fill_to},
                                      .attach = entries,
                                      .n_attach = objects,
                                      .until_committed = true,
                                      .cb = on_copied};
    sim_node_call(leader()->sim_node, 0, call_copy, &request);
}

static enum copy_result copy(uint32_t objects, int64_t fill_to)
{
    begin_copy(objects, fill_to);
    ck_assert(sim_run_while_not(sim, is_set, &copied, 60 * SIM_S));
    return request.result;
}

struct fetched {
    struct partition_fetch req;
    struct partition *partition;
    struct batch_header header;
    bool done;
};

static void on_fetched(struct partition_fetch *req)
{
    struct fetched *f = req->arg;
    if (req->n_iov > 0) {
        ck_assert(batch_is_whole(req->iov->iov_base, req->iov->iov_len));
        ck_assert(batch_header_read(req->iov->iov_base, req->iov->iov_len,
                                    &f->header) == ERR_OK);
    }
    f->done = true;
    partition_fetch_release(req);
}

static void call_fetch_one(struct env *env, void *arg)
{
    struct fetched *f = arg;
    (void)env;
    if (partition_fetch(f->partition, &f->req)) {
        on_fetched(&f->req);
    }
}

static enum kafka_error fetch_one(struct node *n, int64_t offset,
                                  struct batch_header *header)
{
    struct fetched f = {.req = {.offset = {offset},
                                .max_bytes = 1,
                                .at_least_one = true,
                                .from_follower_ok = true,
                                .current_leader_epoch = -1,
                                .last_fetched_epoch = -1,
                                .cb = on_fetched,
                                .arg = &f},
                        .partition = n->p};
    sim_node_call(n->sim_node, 0, call_fetch_one, &f);
    ck_assert(sim_run_while_not(sim, is_set, &f.done, 60 * SIM_S));
    *header = f.header;
    return f.req.error;
}

static void check_history(struct node *n)
{
    char seen[] = "........................";
    struct batch_header h;
    for (int64_t at = START; at < END; at = batch_last_offset(&h).v + 1) {
        ck_assert_int_eq(fetch_one(n, at, &h), KAFKA_NONE);
        ck_assert_int_ge(batch_last_offset(&h).v, at);
        ck_assert(h.producer_id == -1 && h.leader_epoch <= 0 &&
                  h.attributes == 0);
        if (h.record_count > 0) {
            seen[h.base_offset.v] = history[h.base_offset.v];
        } else {
            ck_assert_int_eq(batch_last_offset(&h).v, END - 1);
        }
    }
    ck_assert_str_eq(seen, ".pcc...p........p.cpc...");
}

TEST_CASE("attach", .timeout = 300, .setup = setup, .teardown = teardown);

/* All brokers crash after _i / 2 Raft entries have reached the leader's log, or
 * after they were committed. */
TEST(test_attach__resumes_after_a_crash, 0, 12)
{
    const struct partition *p = leader()->p;
    const log_index *index = _i % 2 == 0 ? &p->log.last : &p->log.applied;
    uint64_t until = index->v + (uint64_t)_i / 2;
    begin_copy(OBJECTS, 0);
    while (index->v < until && !copied) {
        ck_assert(sim_step(sim));
    }
    restart_all(_i % 3 == 0 ? SIM_KILL : SIM_RANDOM);
    ck_assert_int_eq(copy(OBJECTS, 0), COPY_OK);
    check_history(leader());
    rest();
    restart_all(SIM_DROP_ALL);
    ck_assert_int_eq(copy(OBJECTS, 0), COPY_OK);
    for (int i = 0; i < N; i++) {
        check_history(&nodes[i]);
    }
}

static void call_append_filler(struct env *env, void *arg)
{
    const struct tier_change change = {
        .kind = TIER_ATTACH, .version = config.tier.version, .offset = {END}};
    struct partition *p = arg;
    uint8_t filler[BATCH_HEADER_SIZE];
    struct iovec payload = {filler, sizeof filler};
    log_index index;
    (void)env;
    batch_write_empty(p->log.end, END - START - 1, -1, filler);
    ck_assert(control_propose_tier(p, &change) == ERR_OK);
    ck_assert(group_propose(p->group, ENTRY_DATA, &payload, 1, &index) ==
              ERR_OK);
}

/* The leader failed between the filler and the first entry of the list. */
TEST(test_attach__a_filler_never_replaces_the_history)
{
    struct batch_header h;
    ck_assert_int_eq(copy(0, 0), COPY_OK);
    sim_node_call(leader()->sim_node, 0, call_append_filler, leader()->p);
    rest();
    restart_all(SIM_DROP_ALL);
    ck_assert_uint_eq(bucket->n_requests[OBJECT_PUT], 0);
    ck_assert_int_eq(fetch_one(leader(), START, &h),
                     KAFKA_OFFSET_NOT_AVAILABLE);
    ck_assert_int_eq(copy(0, END), COPY_INVALID);
    ck_assert_int_eq(copy(OBJECTS - 1, 0), COPY_INVALID);
    ck_assert_int_eq(copy(OBJECTS, 0), COPY_OK);
    check_history(leader());
}

TEST(test_attach__leaves_a_download_in_progress_alone)
{
    ck_assert_int_eq(copy(0, 4), COPY_OK);
    ck_assert_int_eq(copy(OBJECTS, 0), COPY_OK);
    ck_assert_int_eq(request.end.v, 4);
}

TEST(test_attach__needs_a_plausible_list_and_its_store, 0, 4)
{
    switch (_i) {
        case 0:
            bucket->faults.fail_percent = 100;
            break;
        case 1:
            entries[OBJECTS - 1].nonce++;
            break;
        case 2:
            entries[0].base.v = START + 1;
            break;
        default:
            entries[0].bytes = (uint64_t)1 << 55;
    }
    ck_assert_int_eq(copy(OBJECTS, 0), _i == 0 ? COPY_BUSY : COPY_INVALID);
    ck_assert_int_eq(request.end.v, START);
    ck_assert_int_eq(copy(0, END), COPY_OK);
}
