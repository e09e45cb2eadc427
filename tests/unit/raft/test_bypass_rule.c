/* The rule of the WAL bypass, in a loop with a model of a device. Slower writes
 * collect more bytes for the next one, as in a broker. */
#include "raft/log/bypass/rule.h"
#include "tests/unit/support/runner/test.h"

#define MS 1e6
#define MIB 1048576.0

static struct model {
    struct bypass_rule rule;
    double latency_ms, device_mb_per_s, load_mb_per_s;
    double shards;   /* they share the device, and each has this load */
    double stall_ms; /* delays the next write */
    double now_ms, queued;
} m;

static void begin(double latency_ms, double device_mb_per_s,
                  double load_mb_per_s)
{
    m = (struct model){.latency_ms = latency_ms,
                       .device_mb_per_s = device_mb_per_s,
                       .load_mb_per_s = load_mb_per_s,
                       .shards = 1,
                       .now_ms = 1000,
                       .queued = 65536};
}

/* Returns the bytes written, and adds them to *bypassed if they were. */
static double write_once(double *bypassed)
{
    uint32_t n_flushes = (uint32_t)(m.queued / MIB) + 1;
    bool bypasses = bypass_rule_allows(&m.rule, n_flushes);
    double limit = bypasses ? 8 * MIB : MIB;
    double bytes = m.queued < limit ? m.queued : limit;
    double device_bytes = bytes * m.shards * (bypasses ? 1 : 2);
    double ms = (bypasses ? 6 : 2) * m.latency_ms + m.stall_ms +
                device_bytes / (m.device_mb_per_s * 1000);
    double runs_ms = m.latency_ms + device_bytes / (m.device_mb_per_s * 1000);
    m.stall_ms = 0;
    m.now_ms += ms;
    m.queued += m.load_mb_per_s * 1000 * ms - bytes;
    struct bypass_sample sample = {
        .now_ns = (uint64_t)(m.now_ms * MS),
        .bytes = (uint64_t)bytes,
        .receipt_ns = (uint64_t)(m.latency_ms * MS),
        .logged_ns = bypasses ? 0 : (uint64_t)(ms * MS),
        .runs_ns = bypasses ? (uint64_t)(runs_ms * MS) : 0};
    bypass_rule_observe(&m.rule, &sample);
    *bypassed += bypasses ? bytes : 0;
    return bytes;
}

/* Returns the percentage of bytes that bypassed the WAL. */
static int run_s(double seconds)
{
    double end_ms = m.now_ms + seconds * 1000, bytes = 0, bypassed = 0;
    while (m.now_ms < end_ms) {
        bytes += write_once(&bypassed);
    }
    return (int)(100 * (bypassed / bytes) + 0.5);
}

TEST_CASE("bypass_rule", .timeout = 60);

TEST(test_rule__a_fast_device_always_bypasses, 0, 2)
{
    begin(0.1, 2000, _i == 0 ? 1 : 1500);
    ck_assert_int_eq(run_s(60), 100);
}

TEST(test_rule__a_slow_device_with_spare_bandwidth_never_bypasses, 0, 2)
{
    begin(_i == 0 ? 1 : 20, 125, _i == 0 ? 30 : 10);
    ck_assert_int_eq(run_s(60), 0);
}

TEST(test_rule__scarce_bandwidth_bypasses, 0, 2)
{
    begin(1, 125, _i == 0 ? 80 : 10);
    m.shards = _i == 0 ? 1 : 8;
    run_s(40);
    ck_assert_int_ge(run_s(300), 97);
    ck_assert(m.queued < 4 * MIB);
}

/* A window lasts seconds here, because it needs several writes. */
TEST(test_rule__a_very_slow_device_is_measured_less_often)
{
    begin(50, 2.5, 1.6);
    run_s(100);
    ck_assert_int_ge(run_s(1000), 92);
}

/* Each measurement would overload the device, and delay the commits. */
TEST(test_rule__a_half_loaded_device_is_rarely_measured)
{
    begin(1, 125, 62.5);
    run_s(2);
    for (int s = 0; s < 590; s++) {
        ck_assert_int_eq(run_s(1), 100);
    }
    ck_assert_uint_eq(bypass_rule_run_bytes(&m.rule, 48 << 10), 16 << 10);
    ck_assert_int_lt(run_s(30), 100);
}

/* The load is uneven, and falls well below the rate that filled the device. */
TEST(test_rule__an_uneven_load_keeps_bypassing)
{
    begin(1, 125, 80);
    run_s(40);
    for (int i = 0; i < 10; i++) {
        m.load_mb_per_s = i % 2 == 0 ? 40 : 80;
        ck_assert_int_eq(run_s(1), 100);
    }
}

/* One flush at a time cannot carry this load, whatever the bandwidth. */
TEST(test_rule__a_backlog_bypasses)
{
    begin(20, 10000, 50);
    ck_assert_int_ge(run_s(60), 90);
    ck_assert(m.queued < 8 * MIB);
    m.load_mb_per_s = 20;
    run_s(2);
    ck_assert_int_eq(run_s(60), 0);
}

TEST(test_rule__follows_the_load)
{
    begin(1, 125, 30);
    for (int i = 0; i < 3; i++) {
        m.load_mb_per_s = 80;
        run_s(1.5);
        ck_assert_int_ge(run_s(100), 95);
        m.load_mb_per_s = 20;
        run_s(1.5);
        ck_assert_int_eq(run_s(100), 0);
    }
}

TEST(test_rule__follows_the_bandwidth)
{
    begin(1, 1000, 80);
    for (int i = 0; i < 3; i++) {
        m.device_mb_per_s = 125;
        run_s(1.5);
        ck_assert_int_ge(run_s(100), 95);
        m.device_mb_per_s = 1000;
        run_s(33);
        ck_assert_int_eq(run_s(100), 0);
    }
}

TEST(test_rule__follows_the_latency)
{
    begin(0.1, 1000, 5);
    for (int i = 0; i < 3; i++) {
        m.latency_ms = 0.1;
        run_s(0.01);
        ck_assert_int_eq(run_s(20), 100);
        m.latency_ms = 2;
        run_s(4);
        ck_assert_int_eq(run_s(20), 0);
    }
}

TEST(test_rule__one_stall_changes_nothing)
{
    begin(1, 125, 1);
    for (int i = 0; i < 20; i++) {
        m.stall_ms = 2000;
        ck_assert_int_eq(run_s(3 + i * 0.03), 0);
    }
}
