/* The bounded table of traffic and throttle time per client. */
#include <stdio.h>

#include "net/usage/usage.h"
#include "tests/unit/support/runner/test.h"

static const struct usage_traffic one_byte = {.bytes_in = 1};

static struct usage_client client(const char *user, const char *id)
{
    return (struct usage_client){wire_str_of(user), wire_str_of(id),
                                 WIRE_STR("10.0.0.1")};
}

static int count_rows(const struct usage *usage, const struct usage_row **last)
{
    int n = 0;
    for (const struct usage_row *row = usage_next_row(usage, NULL); row != NULL;
         row = usage_next_row(usage, row)) {
        *last = row;
        n++;
    }
    return n;
}

TEST(test_active_client_survives_many_others)
{
    struct usage *usage = usage_new(0, 0, 0);
    const struct usage_row *last = NULL;
    const int n = 3 * LIMIT_USAGE_CLIENTS;
    for (int i = 0; i < n; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", i);
        usage_add_request(usage, client("u", id), one_byte);
        usage_add_request(usage, client("u", "steady"), one_byte);
    }
    ck_assert_int_eq(count_rows(usage, &last), LIMIT_USAGE_CLIENTS);
    ck_assert_int_eq(last->traffic.bytes_in, n);
    ck_assert_int_eq(usage_totals(usage)->traffic.bytes_in, n + n);
    usage_add_request(usage, client("u", "0"), one_byte);
    count_rows(usage, &last);
    ck_assert_int_eq(last->id, n + 1);
    usage_free(usage);
}

TEST(test_names_are_kept_apart_and_truncated)
{
    struct usage *usage = usage_new(0, 0, 0);
    const struct usage_row *last = NULL;
    char name[1000] = "";
    memset(name, 'x', sizeof name - 1);
    usage_add_request(usage, client("a", "b"), one_byte);
    usage_add_request(usage, client("ab", NULL), one_byte);
    usage_add_request(usage, client(name, name), one_byte);
    ck_assert_int_eq(count_rows(usage, &last), 3);
    ck_assert_int_eq(last->client.client_id.n, LIMIT_USAGE_NAME);
    ck_assert(wire_str_is(last->client.host, "10.0.0.1"));
    usage_free(usage);
}

TEST(test_overlapping_throttles_count_once)
{
    struct usage *usage = usage_new(0, 0, 0);
    usage_add_throttle(usage, client("u", "c"), "q", 1000, 500);
    usage_add_throttle(usage, client("u", "c"), "q", 1100, 100);
    usage_add_throttle(usage, client("u", "c"), "q", 1200, 500);
    const struct usage_row *row = usage_next_row(usage, NULL);
    ck_assert_uint_eq(usage_throttled_ms(row, 1300), 300);
    usage_add_throttle(usage, client("u", "c"), "q", 5000, 50);
    ck_assert_uint_eq(usage_throttled_ms(row, 9000), 750);
    usage_free(usage);
}
