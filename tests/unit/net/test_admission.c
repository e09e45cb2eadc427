/* Connection limits, in total and per address. */
#include <stdio.h>
#include <string.h>

#include "base/log/log.h"
#include "broker/resources.h"
#include "net/wire/admission.h"
#include "tests/unit/support/runner/test.h"

static struct admission *a;
static struct admission_limits limits;
static int n_told;
static char told[1024];

static void sink(void *arg, enum log_level level, const char *component,
                 const char *line)
{
    (void)arg, (void)level, (void)component;
    n_told++;
    snprintf(told, sizeof told, "%s", line);
}

static void setup(void)
{
    log_set_sink(sink, NULL);
    a = admission_new();
    limits = (struct admission_limits){
        .all = INT32_MAX, .per_address = INT32_MAX, .overrides = ""};
}

static void teardown(void)
{
    admission_free(a);
}

static struct admission_place *enter(const char *host)
{
    return admission_enter(a, &limits, host, 1000);
}

TEST_CASE("admission", .setup = setup, .teardown = teardown);

TEST(test_admission__in_all_and_by_address)
{
    limits.all = 3;
    limits.per_address = 2;
    struct admission_place *one = enter("10.0.0.1");
    ck_assert_ptr_nonnull(one);
    ck_assert_ptr_nonnull(enter("10.0.0.1"));
    ck_assert_ptr_null(enter("10.0.0.1"));
    ck_assert_ptr_nonnull(strstr(told, "max.connections.per.ip=2"));
    struct admission_place *two = enter("10.0.0.2");
    ck_assert_ptr_nonnull(two);
    ck_assert_ptr_null(enter("10.0.0.3"));
    ck_assert_ptr_nonnull(strstr(told, "max.connections=3"));
    admission_leave(one);
    ck_assert_ptr_nonnull(enter("10.0.0.1"));
    ck_assert_ptr_null(enter("10.0.0.1"));
    /* a lowered limit closes no connection, but admits none */
    limits.all = 0;
    admission_leave(two);
    ck_assert_ptr_null(enter("10.0.0.2"));
}

TEST(test_admission__overrides)
{
    limits.per_address = 0;
    limits.overrides = "10.0.0.7:1, [::1]:2,2001:db8:0::5:1";
    ck_assert_ptr_null(enter("10.0.0.1"));
    ck_assert_ptr_nonnull(enter("10.0.0.7"));
    ck_assert_ptr_null(enter("10.0.0.7"));
    ck_assert_ptr_nonnull(enter("::1"));
    ck_assert_ptr_nonnull(enter("::1"));
    ck_assert_ptr_null(enter("::1"));
    /* The override matches although it spells this address differently. */
    ck_assert_ptr_nonnull(enter("2001:db8::5"));
}

static uint64_t n_rejected(enum client_limit limit)
{
    return client_rejections_count(admission_rejections(a), limit);
}

TEST(test_admission__only_the_admin_tool_keeps_a_reserved_place)
{
    struct admission_place *places[RESOURCES_ADMIN_STREAMS];
    limits.all = 0;
    limits.may_be_admin = true;
    for (int i = 0; i < RESOURCES_ADMIN_STREAMS; i++) {
        places[i] = enter("10.0.0.1");
        ck_assert_ptr_nonnull(places[i]);
    }
    ck_assert_ptr_null(enter("10.0.0.1"));
    ck_assert_uint_eq(n_rejected(CLIENT_LIMIT_CONNECTIONS), 1);
    ck_assert(!admission_allows(places[0], WIRE_STR("rdkafka")));
    ck_assert(!admission_allows(places[0], WIRE_NULL_STR));
    ck_assert(admission_is_overdue(places[0], 2000));
    ck_assert(admission_allows(places[1], WIRE_STR("flotilla")));
    ck_assert(!admission_is_overdue(places[1], 2000));
    admission_leave(places[0]);
    admission_leave(places[1]);
    ck_assert_uint_eq(n_rejected(CLIENT_LIMIT_CONNECTIONS), 2);
    ck_assert(!admission_allows(enter("10.0.0.1"), WIRE_STR("rdkafka")));
}

TEST(test_admission__recent_rejections_name_their_limits)
{
    char names[512];
    limits.per_address = 1;
    struct admission_place *place = enter("10.0.0.1");
    ck_assert_ptr_null(enter("10.0.0.1"));
    admission_count_close(place, client_limit_of_reason("unsupported API"), 0);
    admission_count_close(
        place, client_limit_of_reason("stalled (request.memory.bytes)"), 9000);
    client_rejections_recent(admission_rejections(a), 9000, names,
                             sizeof names);
    ck_assert_str_eq(names, "max.connections.per.ip, request.memory.bytes");
    client_rejections_recent(admission_rejections(a), 305000, names,
                             sizeof names);
    ck_assert_str_eq(names, "request.memory.bytes");
}

TEST(test_admission__told_now_and_then)
{
    limits.all = 0;
    for (uint64_t s = 0; s < 100; s++) {
        ck_assert_ptr_null(admission_enter(a, &limits, "h", s * 1000));
    }
    ck_assert_int_eq(n_told, 4);
    ck_assert_ptr_nonnull(strstr(told, "refused=30"));
}

/* One-time clients from distinct addresses leave no entries behind. */
TEST(test_admission__places_are_given_back)
{
    struct admission_place *stays = enter("stays");
    for (int i = 0; i < 100000; i++) {
        char host[32];
        snprintf(host, sizeof host, "10.%d.%d.%d", i >> 16, i >> 8 & 255,
                 i & 255);
        struct admission_place *place = enter(host);
        ck_assert_ptr_nonnull(place);
        admission_leave(place);
    }
    ck_assert_uint_lt(admission_places(a), 100);
    limits.per_address = 1;
    ck_assert_ptr_null(enter("stays"));
    admission_leave(stays);
    ck_assert_ptr_nonnull(enter("stays"));
}

TEST(test_admission__by_listener)
{
    limits.per_address = 2;
    limits.listener = 1;
    limits.per_listener = 1;
    struct admission_place *one = enter("10.0.0.1");
    ck_assert_ptr_nonnull(one);
    ck_assert_ptr_null(enter("10.0.0.2"));
    limits.listener = 2;
    limits.per_listener = 5;
    struct admission_place *other = enter("10.0.0.1");
    ck_assert_ptr_nonnull(other);
    /* an address's limit spans all listeners */
    ck_assert_ptr_null(enter("10.0.0.1"));
    limits.listener = 1;
    limits.per_listener = 1;
    admission_leave(other);
    ck_assert_ptr_null(enter("10.0.0.2"));
    admission_leave(one);
    ck_assert_ptr_nonnull(enter("10.0.0.2"));
}

TEST(test_admission__turns_by_a_rate)
{
    struct admission_pace pace = {0};
    /* An idle minute does not increase the allowed burst. */
    for (uint64_t now = 5000; now <= 65000; now += 60000) {
        for (uint64_t i = 1; i <= 10; i++) {
            ck_assert_uint_eq(admission_wait_ms(&pace, 4, now),
                              i <= 4 ? 0 : (i - 4) * 250);
            admission_count(&pace, 4, now);
        }
    }
    ck_assert_uint_eq(admission_wait_ms(&pace, 0, 65000), 0);
    ck_assert_uint_eq(admission_wait_ms(&pace, INT32_MAX, 65000), 0);
}
