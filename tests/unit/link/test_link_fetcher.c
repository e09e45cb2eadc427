/* A broker mirrors a scripted source that changes leaders, trims, truncates and
 * misbehaves. Loop tests run against a current source (0) and Kafka 2.1 (1). */
#include "jepsen/support/random.h"
#include "tests/unit/support/link/linked_broker.h"
#include "tests/unit/support/runner/test.h"

static struct linked_broker w;
static struct script_log *const log0 = &w.source.logs[0];
static struct script_log *const log1 = &w.source.logs[1];

static void setup(void)
{
    linked_start(&w, 1);
}

static void teardown(void)
{
    linked_finish(&w);
}

static void append(struct script_log *log, int n)
{
    while (n-- > 0) {
        script_append(log, 1);
    }
}

/* ---- expectations -------------------------------------------------------- */
static bool is_caught_up(void *arg)
{
    const struct script_log *log = arg;
    int32_t partition = (int32_t)(log - log0);
    struct fetcher_status s = linked_status(&w, partition);
    return s.state == FETCHER_MIRRORING && s.mirror_end == log->end &&
           s.lag_ms == 0 &&
           partition_log_start(linked_partition(&w, partition)).v == log->start;
}

struct comparison {
    struct partition *partition;
    const struct script_batch *batch;
    struct partition_fetch fetch;
    bool done;
};

static void compare(struct partition_fetch *fetch)
{
    struct comparison *c = fetch->arg;
    struct buffer expected = {0}, stored = {0};
    script_batch_write(c->batch, &expected);
    for (int i = 0; i < fetch->n_iov; i++) {
        buffer_append(&stored, fetch->iov[i].iov_base, fetch->iov[i].iov_len);
    }
    ck_assert_uint_eq(stored.size, expected.size);
    ck_assert_mem_eq(stored.data, expected.data, expected.size);
    buffer_free(&expected);
    buffer_free(&stored);
    partition_fetch_release(fetch);
    c->done = true;
}

static void call_compare(struct env *env, void *arg)
{
    struct comparison *c = arg;
    (void)env;
    c->fetch = (struct partition_fetch){.offset = {c->batch->end - 1},
                                        .max_bytes = 1,
                                        .at_least_one = true,
                                        .current_leader_epoch = -1,
                                        .last_fetched_epoch = -1,
                                        .from_follower_ok = true,
                                        .cb = compare,
                                        .arg = c};
    if (partition_fetch(c->partition, &c->fetch)) {
        compare(&c->fetch);
    }
}

/* Checks that the mirror has the same start, end and bytes as the source
 * log. */
static void expect_mirrored(struct script_log *log)
{
    int32_t partition = (int32_t)(log - log0);
    bool caught_up = sim_run_while_not(w.sim, is_caught_up, log, 60 * SIM_S);
    struct fetcher_status s = linked_status(&w, partition);
    ck_assert_msg(caught_up, "state %d at offset %ld: %s", s.state,
                  (long)s.mirror_end, s.reason);
    for (int i = 0; i < log->n_batches; i++) {
        struct comparison c = {linked_partition(&w, partition),
                               .batch = &log->batches[i]};
        if (c.batch->end > log->start) {
            sim_node_call(w.node, 0, call_compare, &c);
            while (!c.done && sim_step(w.sim)) {
            }
        }
    }
}

static bool has_status(void *arg)
{
    const struct fetcher_status *expected = arg;
    struct fetcher_status s = linked_status(&w, 0);
    return s.state == expected->state &&
           strstr(s.reason, expected->reason) != NULL;
}

/* Waits until partition 0 has this state and reason. */
static struct fetcher_status expect_status(enum fetcher_state state,
                                           const char *reason)
{
    struct fetcher_status s = {.state = state, .reason = reason};
    bool reached = sim_run_while_not(w.sim, has_status, &s, 120 * SIM_S);
    s = linked_status(&w, 0);
    ck_assert_msg(reached, "expected \"%s\"; state %d: %s", reason, s.state,
                  s.reason);
    return s;
}

/* Mirrors offsets 0 to 9 of both partitions. */
static void mirror_ten(bool old, const char *link_settings)
{
    w.source.old = old;
    append(log0, 10);
    append(log1, 10);
    linked_mirror(&w, link_settings, "");
    expect_mirrored(log0);
    expect_mirrored(log1);
    sim_run_for(w.sim, 2 * SIM_S);
}

static void pause_link(void)
{
    linked_change(&w, LINK_PAUSE, "");
    sim_run_for(w.sim, SIM_S);
}

static void pause_and_resume_topic(void)
{
    linked_pause_topic(&w);
    sim_run_for(w.sim, SIM_S);
    linked_change(&w, LINK_RESUME, "");
    sim_run_for(w.sim, 5 * SIM_S);
}

/* Checks that the fault survives restarts while the source is down: first from
 * the WAL, then from a checkpoint. */
static void expect_durable_fault(const char *reason)
{
    expect_status(FETCHER_FAULTED, reason);
    sim_node_crash(w.source.node, SIM_KILL);
    for (uint64_t ms = 100; ms <= 10000; ms *= 100) {
        sim_run_for(w.sim, ms * SIM_MS);
        linked_restart(&w, SIM_DROP_ALL);
        ck_assert_int_eq(expect_status(FETCHER_FAULTED, reason).mirror_end, 10);
    }
    sim_node_restart(w.source.node);
}

TEST_CASE("all", .timeout = 120, .setup = setup, .teardown = teardown);

/* ---- copying ------------------------------------------------------------- */

TEST(test_sparse_batches_and_gaps_keep_their_offsets, 0, 2)
{
    mirror_ten(_i, "max.partition.fetch.bytes=240");
    ck_assert_int_eq(w.source.fetch_version, _i ? 10 : 16);
    for (int i = 1; i < 50; i++) {
        log0->end += i % 3 == 0 ? INT64_C(3) << 30 : i % 3 - 1;
        script_append(log0, i);
    }
    expect_mirrored(log0);
}

TEST(test_follows_source_leaders, 0, 2)
{
    mirror_ten(_i, "");
    log0->leader = -1;
    expect_status(FETCHER_UNAVAILABLE, "no leader");
    for (int i = 0; i < 4; i++) {
        log0->leader = 2 - i % 2;
        log0->epoch += 700;
        append(log0, 3);
        expect_mirrored(log0);
    }
}

TEST(test_continues_after_power_loss, 0, 2)
{
    mirror_ten(_i, "max.partition.fetch.bytes=100");
    for (uint64_t i = 0; i < 5; i++) {
        append(log0, 40);
        sim_run_for(w.sim, (10 + 3 * i) * SIM_MS);
        linked_restart(&w, SIM_RANDOM);
        expect_mirrored(log0);
    }
}

TEST(test_fetches_ahead_of_a_stalled_disk_within_a_bound)
{
    mirror_ten(false, "max.partition.fetch.bytes=1");
    size_t before = sim_node_bytes(w.node);
    unsigned n_full = w.source.n_full_fetches;
    sim_disk_stall(w.node, sim_now_ns(w.sim) + 2 * SIM_S);
    for (int i = 0; i < 100; i++) {
        script_append(log0, 1)->value_size = 400000;
    }
    sim_run_for(w.sim, 1900 * SIM_MS);
    ck_assert_uint_lt(sim_node_bytes(w.node), before + (24 << 20));
    struct fetcher_status s = linked_status(&w, 0);
    ck_assert_int_eq(s.lag_records, 100);
    ck_assert_int_ge(s.lag_ms, 1800);
    expect_mirrored(log0);
    ck_assert_uint_eq(w.source.n_full_fetches, n_full);
}

TEST(test_sessions_are_used_lost_and_denied, 0, 2)
{
    mirror_ten(_i, "");
    w.source.n_fetches = w.source.n_full_fetches = 0;
    sim_run_for(w.sim, 30 * SIM_S);
    ck_assert_uint_eq(w.source.n_full_fetches, 0);
    ck_assert_uint_le(w.source.n_fetches, 61);
    ck_assert_int_le(linked_status(&w, 0).source_age_ms, 600);
    sim_net_delay(w.sim, NULL, NULL, 50 * SIM_MS, 51 * SIM_MS);
    for (int i = 0; i < 4; i++) {
        append(log0, 1);
        expect_mirrored(log0);
        /* Drops the session while a request is in flight. */
        w.source.session_id++;
        w.source.no_sessions = i > 1;
    }
    ck_assert_uint_ge(w.source.n_full_fetches, 3);
}

TEST(test_honors_throttling)
{
    mirror_ten(false, "");
    w.source.n_fetches = 0;
    w.source.throttle_ms = 2000;
    append(log0, 1);
    sim_run_for(w.sim, 10 * SIM_S);
    ck_assert_uint_le(w.source.n_fetches, 5);
    ck_assert_int_ge(linked_status(&w, 0).lag_ms, 10000);
    w.source.throttle_ms = 0;
    expect_mirrored(log0);
}

TEST(test_quota_below_the_fetch_size)
{
    w.source.old = true;
    w.source.throttle_ms = 6000;
    append(log0, 10);
    linked_mirror(&w, "", "");
    expect_status(FETCHER_UNAVAILABLE, "quota");
    w.source.quota_bytes = 50000;
    expect_mirrored(log0);
}

/* ---- trims --------------------------------------------------------------- */

TEST(test_starts_inside_the_first_batch, 0, 2)
{
    w.source.old = _i;
    log0->end = 5000;
    log0->start = 5003;
    script_append(log0, 10);
    log1->start = log1->end = 77;
    linked_mirror(&w, "", "");
    expect_mirrored(log0);
    expect_mirrored(log1);
    ck_assert_int_eq(linked_status(&w, 0).skipped_offsets, 0);
}

TEST(test_trim_of_an_idle_source_is_followed, 0, 2)
{
    mirror_ten(_i, "");
    log0->start = 4;
    expect_mirrored(log0);
    log0->start = 10;
    expect_mirrored(log0);
}

TEST(test_trim_after_leader_changes_is_exact, 0, 2)
{
    mirror_ten(_i, "");
    log0->leader = 2;
    log0->epoch++;
    log0->start = 6;
    linked_restart(&w, SIM_KILL);
    sim_run_for(w.sim, 20 * SIM_S);
    expect_mirrored(log0);
}

TEST(test_trim_past_the_mirror_is_reported, 0, 2)
{
    mirror_ten(_i, "");
    pause_link();
    append(log0, 15);
    log0->start = 25;
    linked_change(&w, LINK_RESUME, "");
    expect_mirrored(log0);
    ck_assert_int_eq(
        expect_status(FETCHER_MIRRORING, "deleted records").skipped_offsets,
        15);
    append(log0, 1);
    expect_mirrored(log0);
}

TEST(test_possibly_missed_tombstones_fault_the_partition)
{
    append(log0, 10);
    append(log1, 10);
    linked_mirror(&w, "", "cleanup.policy=compact delete.retention.ms=70000");
    sim_run_for(w.sim, 80 * SIM_S);
    script_append(log0, 5);
    expect_mirrored(log0);
    pause_link();
    sim_run_for(w.sim, 80 * SIM_S);
    script_append(log0, 5);
    append(log1, 5);
    linked_change(&w, LINK_RESUME, "");
    expect_status(FETCHER_FAULTED, "missed tombstones");
    expect_mirrored(log1);
    pause_link();
    linked_change(&w, LINK_RESUME, "");
    sim_run_for(w.sim, 5 * SIM_S);
    ck_assert_int_eq(linked_status(&w, 0).state, FETCHER_FAULTED);
    pause_and_resume_topic();
    expect_mirrored(log0);
    linked_restart(&w, SIM_KILL);
    expect_status(FETCHER_MIRRORING, "missed tombstones");
    pause_link();
    sim_run_for(w.sim, 80 * SIM_S);
    script_append(log0, 5);
    linked_change(&w, LINK_RESUME, "");
    expect_status(FETCHER_FAULTED, "tombstones from offset 20");
}

/* After an idle time, the broker is down while the source leaves a gap. */
static void miss_a_gap(uint64_t outage_s, const char *source_retention)
{
    expect_mirrored(log0);
    sim_run_for(w.sim, 100 * SIM_S);
    sim_node_pause(w.node, sim_now_ns(w.sim) + (outage_s + 1) * SIM_S);
    sim_run_for(w.sim, outage_s * SIM_S);
    w.source.delete_retention_ms = source_retention;
    log0->end++;
    append(log0, 1);
    linked_restart(&w, SIM_KILL);
}

/* ---- another log --------------------------------------------------------- */

TEST(test_unclean_election_faults_the_partition, 0, 2)
{
    mirror_ten(_i, "");
    script_truncate(log0, 7);
    log0->epoch++;
    append(log0, 20);
    expect_status(FETCHER_FAULTED, "truncated to offset 7");
    linked_restart(&w, SIM_KILL);
    ck_assert_int_eq(
        expect_status(FETCHER_FAULTED, "truncated to offset 7").mirror_end, 10);
    append(log1, 1);
    expect_mirrored(log1);
}

TEST(test_truncation_within_an_epoch_faults_the_partition, 0, 2)
{
    mirror_ten(_i, "");
    script_truncate(log0, 3);
    expect_status(FETCHER_FAULTED, "truncated to offset 3");
    append(log0, 20);
    sim_run_for(w.sim, 30 * SIM_S);
    ck_assert_int_eq(linked_status(&w, 0).mirror_end, 10);
}

TEST(test_recreated_topic_is_not_copied, 0, 2)
{
    mirror_ten(_i, "");
    w.source.topic_id.b[0]++;
    script_truncate(log0, 0);
    log0->epoch = _i ? 0 : log0->epoch;
    append(log0, 20);
    ck_assert_int_eq(
        expect_status(_i ? FETCHER_FAULTED : FETCHER_UNAVAILABLE, "recreated")
            .mirror_end,
        10);
}

/* Simulates a restored source: the same topic id, epoch and timestamps, but
 * different values from offset 5. */
static void restore_source(int64_t end)
{
    script_truncate(log0, 5);
    while (log0->end < end) {
        script_append(log0, 1)->value_size++;
    }
}

/* Appends two offsets, as one batch or two, with the same timestamp. */
static void append_pair(int n_batches)
{
    for (int i = 0; i < n_batches; i++) {
        script_append(log0, 2 / n_batches)->timestamp = 8;
    }
}

TEST(test_another_cluster_is_not_copied, 0, 2)
{
    mirror_ten(_i, "");
    sim_node_crash(w.source.node, SIM_KILL);
    expect_status(FETCHER_UNAVAILABLE, "cannot be reached");
    w.source.cluster_id = "other";
    append(log0, 1);
    sim_node_restart(w.source.node);
    ck_assert_int_eq(
        expect_status(FETCHER_UNAVAILABLE, "another cluster").mirror_end, 10);
}

/* ---- pause and failover -------------------------------------------------- */

TEST(test_response_after_a_pause_is_dropped, 0, 2)
{
    mirror_ten(_i, "");
    w.source.holds_fetches = true;
    append(log0, 5);
    log0->start = 2;
    linked_change(&w, LINK_PAUSE, "");
    w.source.holds_fetches = false;
    sim_run_for(w.sim, 5 * SIM_S);
    struct fetcher_status s = expect_status(FETCHER_PAUSED, "");
    ck_assert(s.mirror_end == 10 && s.source_end == 10 && s.source_start == 0);
    ck_assert_int_ge(s.lag_ms, 5000);
    ck_assert_uint_eq(sim_net_connections(w.sim, w.node, w.source.node), 0);
    linked_change(&w, LINK_RESUME, "");
    expect_mirrored(log0);
}

TEST(test_response_from_before_a_resume_is_dropped, 0, 2)
{
    mirror_ten(_i, "");
    sim_net_cut(w.sim, w.source.node, w.node);
    append(log0, 5);
    pause_link();
    script_truncate(log0, 10);
    linked_change(&w, LINK_RESUME, "");
    sim_run_for(w.sim, SIM_S);
    sim_net_heal_all(w.sim);
    sim_run_for(w.sim, 10 * SIM_S);
    expect_mirrored(log0);
}

TEST(test_failover_does_not_wait_for_a_silent_source)
{
    mirror_ten(false, "");
    w.source.holds_fetches = true;
    append(log0, 5);
    sim_run_for(w.sim, 10 * SIM_S);
    struct fetcher_status s = linked_status(&w, 0);
    ck_assert(s.source_end == 10 && s.source_age_ms >= 10000 &&
              s.lag_ms >= 10000);
    uint64_t begun = sim_now_ns(w.sim);
    linked_change(&w, LINK_FAILOVER, "");
    expect_status(FETCHER_WRITABLE, "");
    ck_assert_uint_lt(sim_now_ns(w.sim) - begun, SIM_S);
    w.source.holds_fetches = false;
    sim_run_for(w.sim, 5 * SIM_S);
    ck_assert_int_eq(linked_status(&w, 0).mirror_end, 10);
}

/* ---- misbehavior --------------------------------------------------------- */
static int misbehavior;
static const char *const symptoms[] = {"CRC",
                                       "omitted",
                                       "impossible offsets",
                                       "TOPIC_AUTHORIZATION_FAILED",
                                       "OFFSET_OUT_OF_RANGE",
                                       "UNKNOWN_SERVER_ERROR",
                                       "does not return them"};

static void misbehave(int16_t api, void *response)
{
    struct fetch_response *r = response;
    if (api != API_FETCH || r->n_responses == 0 ||
        r->responses->partitions->records.n <= 0) {
        return;
    }
    struct fetch_response_partition *p = r->responses->partitions;
    if (misbehavior == 0) {
        ((uint8_t *)(uintptr_t)p->records.p)[70] ^= 1;
    } else if (misbehavior == 1) {
        p->partition_index = -5;
        r->session_id = 0;
    } else if (misbehavior == 2) {
        p->log_start_offset = INT64_MAX;
    } else if (misbehavior == 3) {
        p->error_code = KAFKA_TOPIC_AUTHORIZATION_FAILED;
    } else if (misbehavior == 4) {
        p->error_code = KAFKA_OFFSET_OUT_OF_RANGE;
    } else if (misbehavior == 5) {
        r->error_code = KAFKA_UNKNOWN_SERVER_ERROR;
    } else {
        p->records.n = 65;
    }
}

TEST(test_bad_responses_are_reported_and_retried_slowly, 0, 7)
{
    mirror_ten(false, "max.partition.fetch.bytes=100");
    misbehavior = _i;
    w.source.edit = misbehave;
    append(log0, 5);
    expect_status(_i == 6 ? FETCHER_MIRRORING : FETCHER_UNAVAILABLE,
                  symptoms[_i]);
    w.source.n_fetches = 0;
    sim_run_for(w.sim, 10 * SIM_S);
    ck_assert_uint_lt(w.source.n_fetches, _i == 6 ? 1100 : 100);
    ck_assert_int_eq(linked_status(&w, 0).mirror_end, 10);
    w.source.edit = NULL;
    expect_mirrored(log0);
}

static void inflate_large_frames(int16_t api, struct buffer *frame)
{
    if (api == API_FETCH && frame->size > 50000) {
        frame->data[0] = 0x10;
    }
}

TEST(test_oversized_batch_faults_only_its_partition, 0, 2)
{
    mirror_ten(_i, "");
    w.source.tamper = inflate_large_frames;
    script_append(log0, 1)->value_size = 50000;
    append(log1, 5);
    expect_status(FETCHER_FAULTED, "offset 10 exceeds");
    expect_mirrored(log1);
    expect_durable_fault("offset 10 exceeds");
    w.source.tamper = NULL;
    pause_link();
    linked_change(&w, LINK_RESUME, "");
    expect_mirrored(log0);
}

static void corrupt_randomly(int16_t api, struct buffer *frame)
{
    struct prng *prng = sim_prng(w.sim);
    (void)api;
    if (prng_below(prng, 4) == 0) {
        frame->data[prng_below(prng, frame->size)] =
            (uint8_t)prng_below(prng, 256);
    }
}

/* The teardown checks that the broker still stops, and holds no responses. */
TEST(test_survives_random_bytes, 0, 10)
{
    mirror_ten(_i % 2, "request.timeout.ms=200");
    prng_seed(sim_prng(w.sim), (uint64_t)_i);
    w.source.tamper = corrupt_randomly;
    for (int i = 0; i < 200; i++) {
        append(i % 2 ? log0 : log1, 1);
        sim_run_for(w.sim, 100 * SIM_MS);
    }
}

TEST(test_new_password_takes_effect)
{
    w.source.needs_login = true;
    append(log0, 1);
    linked_mirror(&w,
                  "security.protocol=SASL_PLAINTEXT sasl.mechanism=PLAIN "
                  "sasl.username=link sasl.password=wrong",
                  "");
    expect_status(FETCHER_UNAVAILABLE, "SASL_AUTHENTICATION_FAILED");
    linked_change(&w, LINK_UPDATE, "sasl.password=" SCRIPT_PASSWORD);
    expect_mirrored(log0);
}

TEST(test_recreation_without_topic_ids_is_found_by_content)
{
    mirror_ten(true, "");
    pause_link();
    script_truncate(log0, 0);
    for (int i = 0; i < 20; i++) {
        script_append(log0, 1)->timestamp = 12345;
    }
    linked_restart(&w, SIM_KILL);
    linked_change(&w, LINK_RESUME, "");
    ck_assert_int_eq(
        expect_status(FETCHER_FAULTED, "other records at offset 9").mirror_end,
        10);
    expect_mirrored(log1);
}

TEST(test_lag_is_estimated_after_a_restart)
{
    script_append(log0, 1)->timestamp = env_wall_ms(sim_env(w.node, 0));
    linked_mirror(&w, "", "cleanup.policy=compact delete.retention.ms=70000");
    expect_mirrored(log0);
    sim_node_crash(w.source.node, SIM_KILL);
    sim_run_for(w.sim, 80 * SIM_S);
    linked_restart(&w, SIM_KILL);
    int64_t lag_ms =
        expect_status(FETCHER_UNAVAILABLE, "cannot be reached").lag_ms;
    ck_assert(lag_ms >= 80000 && lag_ms < 90000);
    script_append(log0, 5);
    sim_node_restart(w.source.node);
    expect_status(FETCHER_FAULTED, "missed tombstones");
}

TEST(test_gap_after_a_long_outage_faults_the_partition, 0, 5)
{
    static const struct {
        const char *settings, *source_retention;
        uint64_t outage_s;
    } cases[] = {
        {"cleanup.policy=compact delete.retention.ms=70000", NULL, 80},
        {"cleanup.policy=compact delete.retention.ms=1000", NULL, 3},
        /* The source's settings change during the outage. */
        {"cleanup.policy=compact", "1000", 3},
        {"cleanup.policy=compact delete.retention.ms=1000", "86400000", 3},
        {"cleanup.policy=delete delete.retention.ms=70000", NULL, 80}};
    append(log0, 9);
    script_append(log0, 1)->timestamp =
        env_wall_ms(sim_env(w.node, 0)) + 170000;
    linked_mirror(&w, "", cases[_i].settings);
    miss_a_gap(cases[_i].outage_s, cases[_i].source_retention);
    expect_durable_fault("missed tombstones from offset 10");
}

TEST(test_gap_after_a_short_outage_is_copied_despite_old_records)
{
    append(log0, 10);
    linked_mirror(&w, "", "cleanup.policy=compact delete.retention.ms=70000");
    miss_a_gap(50, "70000");
    expect_mirrored(log0);
    ck_assert_str_eq(linked_status(&w, 0).reason, "");
}

TEST(test_possibly_missed_marker_cannot_be_accepted)
{
    append(log0, 9);
    script_append(log0, 1)->transactional = true;
    linked_mirror(&w, "", "cleanup.policy=compact delete.retention.ms=70000");
    miss_a_gap(80, NULL);
    expect_status(FETCHER_FAULTED, "missed the marker");
    pause_and_resume_topic();
    expect_durable_fault("missed the marker");
}

TEST(test_first_copy_without_delete_retention_gives_a_notice)
{
    for (int i = 0; i < 10; i++) {
        script_append(log0, 2);
    }
    linked_mirror(&w, "max.partition.fetch.bytes=1",
                  "cleanup.policy=compact delete.retention.ms=0");
    expect_mirrored(log0);
    expect_status(FETCHER_MIRRORING, "missed tombstones");
}

TEST(test_earlier_start_of_the_source_is_reported, 0, 2)
{
    log0->start = 5;
    mirror_ten(_i, "");
    log0->start = 2;
    linked_restart(&w, SIM_KILL);
    ck_assert(expect_status(FETCHER_MIRRORING, "before the mirror's start")
                  .lacks_start);
    log0->start = 5;
    sim_run_for(w.sim, SIM_S);
    ck_assert(!linked_status(&w, 0).lacks_start);
}

/* The source (_i = 0) or the mirror (1) has a filler in place of the first
 * offset of the other's batch. */
TEST(test_batch_that_was_cut_is_no_fault, 0, 2)
{
    append(log0, 8);
    append_pair(1 + _i);
    log0->batches[8].empty = _i == 1;
    linked_mirror(&w, "", "");
    expect_mirrored(log0);
    pause_link();
    script_truncate(log0, 8);
    append_pair(2 - _i);
    log0->batches[8].empty = _i == 0;
    append(log0, 1);
    linked_change(&w, LINK_RESUME, "");
    ck_assert(sim_run_while_not(w.sim, is_caught_up, log0, 60 * SIM_S));
    ck_assert_int_eq(linked_status(&w, 0).uncompared, _i == 0);
}

TEST(test_restored_source_is_found_by_content, 0, 2)
{
    mirror_ten(false, "");
    pause_link();
    restore_source(10 + _i);
    linked_change(&w, LINK_RESUME, "");
    expect_status(FETCHER_FAULTED, "other records at offset 9");
    log0->start = log0->end; /* deletes the records that differ */
    pause_and_resume_topic();
    expect_durable_fault("other records at offset 9");
}

/* The last batches end at the same offset. The mirror's (_i = 0) or the
 * source's (1) begins earlier. */
TEST(test_restored_source_is_found_by_batch_boundaries, 0, 2)
{
    append(log0, 8);
    append_pair(1 + _i);
    linked_mirror(&w, "", "");
    expect_mirrored(log0);
    pause_link();
    script_truncate(log0, 8);
    append_pair(2 - _i);
    append(log0, 1);
    linked_change(&w, LINK_RESUME, "");
    expect_status(FETCHER_FAULTED, "other records at offset 8");
}

/* If _i is 0, the source has only compacted its log. Otherwise the source was
 * restored, and keeps _i of the records that differ. */
TEST(test_compacted_source_is_compared_at_its_newest_batch, 0, 5)
{
    mirror_ten(false, "");
    pause_link();
    restore_source(5 + _i);
    log0->end = 12;
    append(log0, 1);
    linked_change(&w, LINK_RESUME, "");
    if (_i == 0) {
        expect_mirrored(log0);
        linked_restart(&w, SIM_DROP_ALL);
        expect_status(FETCHER_MIRRORING, "link verify");
        pause_and_resume_topic();
        ck_assert_str_eq(linked_status(&w, 0).reason, "");
    } else {
        expect_status(FETCHER_FAULTED, "other records");
    }
}

/* The mirror's last batch is empty. The source still has that batch's record,
 * after a gap (_i = 0), or was restored (1). */
TEST(test_mirror_without_its_last_record_is_compared_earlier, 0, 2)
{
    append(log0, 8);
    log0->end = 9;
    struct script_batch *last = script_append(log0, 1);
    last->empty = true;
    linked_mirror(&w, "", "");
    expect_mirrored(log0);
    pause_link();
    last->empty = false;
    if (_i == 1) {
        restore_source(10);
    }
    append(log0, 1);
    linked_change(&w, LINK_RESUME, "");
    if (_i == 1) {
        expect_status(FETCHER_FAULTED, "other records");
    } else {
        ck_assert(sim_run_while_not(w.sim, is_caught_up, log0, 60 * SIM_S));
        ck_assert_str_eq(linked_status(&w, 0).reason, "");
    }
}

/* A source that was restored from a backup ends with empty batches in place of
 * markers and uncommitted records. It is unchanged (_i = 0; 1 with the policy
 * compact), has compacted the mirror's newest record (2), or has other records
 * (3). */
TEST(test_source_that_ends_with_a_gap_is_compared_before_it, 0, 4)
{
    append(log0, 8);
    for (int i = 1; i <= 3; i++) {
        struct script_batch *filler = script_append(log0, i);
        filler->empty = true;
        filler->epoch = -1;
    }
    linked_mirror(&w, "", _i == 1 ? "cleanup.policy=compact" : "");
    expect_mirrored(log0);
    pause_link();
    log0->batches[7].empty = _i == 2;
    log0->batches[7].value_size += _i == 3;
    append(log0, 1);
    linked_change(&w, LINK_RESUME, "");
    if (_i == 3) {
        expect_status(FETCHER_FAULTED, "other records at offset 7");
    } else {
        ck_assert(sim_run_while_not(w.sim, is_caught_up, log0, 60 * SIM_S));
        ck_assert_int_eq(linked_status(&w, 0).uncompared, _i == 2);
    }
}

TEST(test_restore_between_two_requests_is_found)
{
    mirror_ten(false, "");
    w.source.throttle_ms = 10000;
    sim_run_for(w.sim, SIM_S);
    sim_node_crash(w.source.node, SIM_KILL);
    restore_source(15);
    w.source.throttle_ms = 0;
    sim_node_restart(w.source.node);
    expect_durable_fault("other records at offset 9");
}

TEST(test_first_copy_stops_at_a_late_gap_in_a_transaction)
{
    script_append(log0, 1)->transactional = true;
    append(log0, 9);
    log0->end++;
    append(log0, 1);
    linked_mirror(&w, "max.partition.fetch.bytes=1",
                  "cleanup.policy=compact delete.retention.ms=0");
    expect_durable_fault("missed the marker");
}

/* The source compacts never (_i = 0), at first (1), or later (2). */
TEST(test_slow_copy_passes_old_gaps_unless_the_source_compacts, 0, 3)
{
    for (int i = 0; i < 200; i++) {
        script_append(log0, 2);
    }
    w.source.delete_retention_ms = "30000";
    w.source.cleanup_policy = _i == 1 ? "compact,delete" : "delete";
    sim_net_delay(w.sim, NULL, NULL, 250 * SIM_MS, 251 * SIM_MS);
    linked_mirror(&w, "max.partition.fetch.bytes=1",
                  "delete.retention.ms=30000");
    sim_run_for(w.sim, 20 * SIM_S);
    w.source.cleanup_policy = _i == 2 ? "compact" : "delete";
    sim_run_for(w.sim, 80 * SIM_S);
    sim_net_delay(w.sim, NULL, NULL, SIM_MS, 2 * SIM_MS);
    if (_i == 0) {
        expect_mirrored(log0);
        ck_assert_str_eq(linked_status(&w, 0).reason, "");
    } else {
        expect_status(FETCHER_FAULTED, "missed tombstones");
    }
}

/* The source's delete.retention.ms is shorter than the mirror's from the start
 * (_i = 0), becomes shorter (1), or is longer (2). */
TEST(test_excluded_delete_retention_follows_the_source, 0, 3)
{
    append(log0, 10);
    w.source.delete_retention_ms = _i == 0 ? "1000" : "86400000";
    linked_mirror(&w, "configs.exclude=delete.retention.ms",
                  _i == 2 ? "cleanup.policy=compact delete.retention.ms=1000"
                          : "cleanup.policy=compact");
    expect_mirrored(log0);
    w.source.delete_retention_ms = _i == 2 ? "86400000" : "1000";
    miss_a_gap(3, "86400000");
    if (_i == 2) {
        expect_mirrored(log0);
    } else {
        expect_status(FETCHER_FAULTED, "missed tombstones");
    }
}
