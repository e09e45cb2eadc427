/* The last uses of topics over hours, with crashes of a whole cluster. */
#include "base/assert.h"
#include "schema/describe_topic_usage.h"
#include "tests/unit/support/link_world.h"
#include "tests/unit/support/runner/test.h"

#define MINUTE_MS ((int64_t)60000)
#define HOUR_MS (60 * MINUTE_MS)

static struct site a;

static void run_ms(int64_t ms)
{
    sim_run_for(link_sim, (uint64_t)ms * SIM_MS);
}

static int64_t idle_ms(const char *topic)
{
    struct wire_str name = wire_str_of(topic);
    const struct describe_topic_usage_request q = {.timeout_ms = 1000,
                                                   .topics = &name,
                                                   .n_topics = 1,
                                                   .user = WIRE_NULL_STR};
    const struct describe_topic_usage_response *r =
        site_request(&a, API_DESCRIBE_TOPIC_USAGE, 0, &q);
    return r->topics[0].idle_ms;
}

static void crash_for(int64_t ms)
{
    site_kill(&a);
    run_ms(ms);
    site_restart(&a);
    run_ms(5000);
}

static void begin(void)
{
    link_world_begin();
    assert_set_thorough(false);
    site_start(&a, "a", 1, "");
    site_create(&a, "never", 1);
    site_create(&a, "early", 1);
    site_create(&a, "busy", 1);
    site_create(&a, "dead-letters", 1);
    site_configure(&a, "dead-letters", "errors.deadletterqueue.group.enable",
                   "true");
    run_ms(5000);
}

TEST_CASE("all", .timeout = 120, .setup = begin, .teardown = link_world_end);

TEST(test_crash__forgets_at_most_an_hour)
{
    ck_assert_int_eq(site_produce(&a, "early", 1), KAFKA_NONE);
    const log_index first = image_version(site_image(&a));
    const log_index content = image_content_version(site_image(&a));
    for (int minute = 0; minute < 180; minute += 5) {
        run_ms(5 * MINUTE_MS);
        ck_assert_int_eq(site_produce(&a, "busy", 1), KAFKA_NONE);
    }
    /* The hours cost few entries, which invalidate no cache. */
    ck_assert_uint_le(image_version(site_image(&a)).v - first.v, 3 * 4);
    ck_assert_uint_eq(image_content_version(site_image(&a)).v, content.v);
    site_configure(&a, "dead-letters", "errors.deadletterqueue.group.enable",
                   "false");

    crash_for(1000);
    ck_assert_int_ge(idle_ms("never"), 3 * HOUR_MS);
    ck_assert_int_ge(idle_ms("early"), 2 * HOUR_MS - 2 * MINUTE_MS);
    ck_assert_int_le(idle_ms("early"), 3 * HOUR_MS);
    ck_assert_int_le(idle_ms("busy"), MINUTE_MS);
    ck_assert_int_le(idle_ms("dead-letters"), MINUTE_MS);
}

/* The cluster may have been restored from old snapshots. */
TEST(test_long_outage__is_a_gap)
{
    run_ms(2 * MINUTE_MS);
    crash_for(2 * HOUR_MS + MINUTE_MS);
    ck_assert_int_le(idle_ms("never"), MINUTE_MS);
    run_ms(3 * HOUR_MS);
    crash_for(1000);
    /* The expiry time may still lag by the outage. */
    ck_assert_int_ge(idle_ms("never"), HOUR_MS - 5 * MINUTE_MS);
    ck_assert_int_le(idle_ms("never"), 3 * HOUR_MS + MINUTE_MS);
}
