/* The policy of a device's scheduler, against a model of a cloud volume: it
 * moves bytes in order at a fixed rate, and each operation has a latency. */
#include <stdlib.h>
#include <string.h>

#include "base/env/scheduler/io_policy.h"
#include "base/env/scheduler/rate_limit.h"
#include "tests/unit/support/runner/test.h"

#define MS UINT64_C(1000000)
#define SECOND (1000 * MS)
#define MB UINT64_C(1000000)
#define STEP_BYTES (UINT64_C(1) << 20)
#define STEPS_MAX 512
#define COMMITS_MAX 400000
#define NEVER UINT64_MAX

struct step {
    struct io_grant grant;
    uint64_t left, next_ns; /* NEVER: the step hangs */
};

static struct model {
    struct io_policy policy;
    uint64_t now, bandwidth, latency, busy_until;
    /* Producers send `rate`, with at most `window` bytes in one commit. */
    uint64_t rate, window, commit_began, commit_ends, commit_bytes;
    uint64_t latencies[COMMITS_MAX];
    size_t n_commits;
    struct step steps[STEPS_MAX];
    int n_steps;
    uint64_t bytes[IO_CLASSES];
} m;

static void begin(uint64_t bandwidth, uint64_t latency, uint64_t rate)
{
    memset(&m, 0, sizeof m);
    io_policy_init(&m.policy);
    m.now = m.commit_began = 100 * SECOND;
    m.bandwidth = bandwidth;
    m.latency = latency;
    m.rate = rate;
    m.window = 8 * STEP_BYTES;
    m.commit_ends = rate == 0 ? NEVER : m.now + MS;
}

static uint64_t device_time(uint64_t bytes)
{
    m.busy_until = (m.busy_until > m.now ? m.busy_until : m.now) +
                   bytes * SECOND / m.bandwidth;
    return m.busy_until + m.latency;
}

/* Each commit takes what producers sent during the one before. */
static void next_commit(void)
{
    uint64_t ns = m.now - m.commit_began, sent = m.rate / 1000 * ns / MS;
    io_policy_commit(&m.policy, m.now, ns, m.commit_bytes);
    m.bytes[IO_COMMIT] += m.commit_bytes;
    ck_assert_uint_lt(m.n_commits, COMMITS_MAX);
    m.latencies[m.n_commits++] = ns;
    m.commit_bytes = sent < m.window ? sent : m.window;
    m.commit_began = m.now;
    m.commit_ends = device_time(m.commit_bytes) + m.latency;
}

static void add_jobs(enum io_class io_class, int n)
{
    while (n-- > 0) {
        io_policy_add(&m.policy, io_class, m.now);
    }
}

/* A job follows each step with another. */
static void next_slice(struct step *s)
{
    uint64_t bytes =
        s->left < s->grant.slice_bytes ? s->left : s->grant.slice_bytes;
    if (bytes > 0) {
        s->left -= bytes;
        s->next_ns = device_time(bytes);
        return;
    }
    m.bytes[s->grant.io_class] += STEP_BYTES;
    add_jobs(s->grant.io_class, 1);
    io_policy_done(&m.policy, &s->grant, m.now, m.now - s->grant.start_ns,
                   STEP_BYTES);
    *s = m.steps[--m.n_steps];
}

static void run(uint64_t ns)
{
    uint64_t end = m.now + ns;
    memset(m.bytes, 0, sizeof m.bytes);
    m.n_commits = 0;
    while (m.now < end) {
        struct io_grant grant;
        struct step *first = NULL;
        uint64_t next = m.now + 100 * MS;
        while (io_policy_next(&m.policy, m.now, &grant)) {
            m.steps[m.n_steps++] =
                (struct step){grant, STEP_BYTES, grant.start_ns};
        }
        for (int i = 0; i < m.n_steps; i++) {
            if (m.steps[i].next_ns < next) {
                first = &m.steps[i];
                next = first->next_ns;
            }
        }
        m.now = m.commit_ends <= next ? m.commit_ends : next;
        if (m.commit_ends <= next) {
            next_commit();
        } else if (first != NULL) {
            next_slice(first);
        }
    }
}

static int compare(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static uint64_t commit_p99(void)
{
    qsort(m.latencies, m.n_commits, sizeof *m.latencies, compare);
    return m.latencies[m.n_commits * 99 / 100];
}

static const struct {
    uint64_t bandwidth, latency;
} devices[] = {{25 * MB, 4 * MS}, {125 * MB, MS}, {1000 * MB, MS}};

TEST_CASE("io_policy", .timeout = 120);

TEST(test_io_policy__a_copy_takes_what_commits_leave, 0, 3)
{
    uint64_t bandwidth = devices[_i].bandwidth;
    begin(bandwidth, devices[_i].latency, bandwidth / 2);
    run(5 * SECOND);
    uint64_t undisturbed = commit_p99();
    add_jobs(IO_COPY, 200);
    run(30 * SECOND);
    ck_assert_uint_le(commit_p99(), 3 * undisturbed);
    ck_assert_uint_ge(m.bytes[IO_COPY] / 30, bandwidth / 2 * 70 / 100);
}

TEST(test_io_policy__one_job_gets_an_idle_device, 0, 3)
{
    begin(devices[_i].bandwidth, devices[_i].latency / 10, 0);
    add_jobs(IO_SCRUB, 1);
    run(10 * SECOND);
    ck_assert_uint_ge(m.bytes[IO_SCRUB] / 10, devices[_i].bandwidth * 8 / 10);
}

TEST(test_io_policy__commits_come_first_but_starve_no_class)
{
    begin(125 * MB, MS, 1000 * MB);
    run(5 * SECOND);
    for (enum io_class c = IO_CONSUME; c < IO_CLASSES; c++) {
        add_jobs(c, 50);
    }
    run(120 * SECOND);
    uint64_t all = 125 * MB * 120;
    ck_assert_uint_ge(m.bytes[IO_COMMIT], all * 70 / 100);
    ck_assert_uint_ge(m.bytes[IO_CONSUME], all * 7 / 100);
    ck_assert_uint_gt(m.bytes[IO_CONSUME], m.bytes[IO_COPY] * 3 / 2);
    ck_assert_uint_gt(m.bytes[IO_COPY], m.bytes[IO_COMPACT] * 3 / 2);
    ck_assert_uint_gt(m.bytes[IO_UPLOAD], 2 * m.bytes[IO_SCRUB]);
    ck_assert_uint_ge(m.bytes[IO_SCRUB], all / 400);
}

/* Each committed byte may have to be flushed. */
TEST(test_io_policy__flushes_keep_pace_with_saturating_commits)
{
    begin(25 * MB, MS, 1000 * MB);
    run(5 * SECOND);
    add_jobs(IO_FLUSH, 32);
    run(10 * SECOND);
    ck_assert_uint_ge(m.bytes[IO_FLUSH], m.bytes[IO_COMMIT]);
}

TEST(test_io_policy__an_idle_class_saves_no_share)
{
    begin(125 * MB, MS, 0);
    add_jobs(IO_CONSUME, 200);
    run(60 * SECOND);
    add_jobs(IO_COMPACT, 200);
    run(10 * SECOND);
    ck_assert_uint_gt(m.bytes[IO_CONSUME], 2 * m.bytes[IO_COMPACT]);
}

/* The load changes while the copy never stops. */
TEST(test_io_policy__the_baseline_follows_the_load)
{
    begin(125 * MB, MS, 1000 * MB);
    run(5 * SECOND);
    add_jobs(IO_COPY, 200);
    run(20 * SECOND);
    m.rate = 10 * MB;
    run(30 * SECOND);
    run(10 * SECOND);
    ck_assert_uint_le(commit_p99(), 10 * MS);
    ck_assert_uint_ge(m.bytes[IO_COPY] / 10, 115 * MB * 70 / 100);
}

TEST(test_io_policy__hanging_steps_stop_no_others)
{
    begin(125 * MB, MS, 60 * MB);
    add_jobs(IO_SCRUB, 200);
    run(5 * SECOND);
    ck_assert_int_gt(m.n_steps, 0);
    for (int i = 0; i < m.n_steps; i++) {
        m.steps[i].next_ns = NEVER;
    }
    add_jobs(IO_CONSUME, 1);
    run(2 * SECOND);
    ck_assert_uint_gt(m.bytes[IO_CONSUME], 10 * MB);
}

/* ---- rate limits --------------------------------------------------------- */
/* Each user polls every 50 ms, in the same order. */
static void use(struct rate_limit *l, uint64_t *now_ms, int seconds, int users,
                uint64_t tickets[16], uint64_t bytes[16])
{
    memset(bytes, 0, 16 * sizeof *bytes);
    for (int tick = 0; tick < 20 * seconds; tick++, *now_ms += 50) {
        for (int i = 0; i < users; i++) {
            while (rate_limit_is_paid(l, *now_ms, tickets[i])) {
                tickets[i] = rate_limit_charge(l, *now_ms, MB);
                bytes[i] += MB;
            }
        }
    }
}

TEST(test_rate_limit__is_shared_by_its_active_users)
{
    uint64_t now_ms = 1000000, tickets[16] = {0}, bytes[16];
    struct rate_limit *l = rate_limit_new(16 * MB, 250);
    use(l, &now_ms, 1, 1, tickets, bytes);
    use(l, &now_ms, 10, 1, tickets, bytes);
    ck_assert_uint_eq(bytes[0], 160 * MB);
    use(l, &now_ms, 2, 16, tickets, bytes);
    use(l, &now_ms, 10, 16, tickets, bytes);
    for (int i = 0; i < 16; i++) {
        ck_assert_uint_eq(bytes[i], 10 * MB);
    }
    rate_limit_set(l, now_ms, 0);
    use(l, &now_ms, 10, 1, tickets, bytes);
    ck_assert_uint_eq(bytes[0], 0);
    rate_limit_set(l, now_ms, 1000 * MB);
    use(l, &now_ms, 1, 1, tickets, bytes);
    ck_assert_uint_gt(bytes[0], 900 * MB);
    ck_assert_uint_le(bytes[0], 1000 * MB);
    rate_limit_free(l);
}
