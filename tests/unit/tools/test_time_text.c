/* Parsing the times that users type. */
#include <string.h>

#include "tests/unit/support/runner/test.h"
#include "tools/cli/time_text.h"

#define NOW 1798001713343

TEST(test_time__is_read_as_it_is_written)
{
    static const struct {
        const char *text;
        int64_t ms;
    } cases[] = {
        {"0", 0},
        {"1798001713343", NOW},
        {"1798001713", 1798001713000},
        {"0000000007", 7},
        {"-90m", NOW - 5400000},
        {"-2d", NOW - 2 * 86400000},
        {"-1000000000d", 0},
        {"2026-12-23", 1797984000000},
        {"2026-12-23T04:55", 1798001700000},
        {"2026-12-23 04:55", 1798001700000},
        {"2026-12-23T04:55:13", 1798001713000},
        /* the formats of our own log, `date -Is`, Java and Python */
        {"2026-12-23T04:55:13.343Z", NOW},
        {"2026-12-23T04:55:13+00:00", 1798001713000},
        {"2026-12-23T05:55:13,343+01:00", NOW},
        {"2026-12-23 04:55:13.343999", NOW},
        {"2026-12-22T21:25:13.343-0730", NOW},
        {"2026-12-23T05:55+01", 1798001700000},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int64_t ms = -1;
        ck_assert_msg(time_text_read(cases[i].text, NOW, &ms), "%s",
                      cases[i].text);
        ck_assert_msg(ms == cases[i].ms, "%s: %lld", cases[i].text,
                      (long long)ms);
    }
}

TEST(test_time__else_is_refused)
{
    static const char *const cases[] = {
        "",
        "soon",
        "-",
        "-5",
        "-5w",
        "--5m",
        "-5mm",
        "5m",
        "1e9",
        "99999999999999999999",
        "2026-12",
        "2026-13-01",
        "2026-02-29",
        "2026-04-31T12:00",
        "2026-12-23T",
        "2026-12-23T04",
        "2026-12-23T25:00",
        "2026-12-23T04:55:",
        "2026-12-23T04:55:13.",
        "2026-12-23T04:55.5",
        "2026-12-23T04:55:13 UTC",
        "2026-12-23T04:55+1",
        "2026-12-23T04:55+01:0",
        "2026-12-23T04:55+01:",
        "2026-12-23T04:55+24:00",
        "2026-12-23T04:55ZZ",
        "2026-12-23+01:00",
        "1969-12-31T23:59",
        "23.12.2026",
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int64_t ms;
        ck_assert_msg(!time_text_read(cases[i], NOW, &ms), "%s", cases[i]);
    }
}

TEST(test_time__a_number_that_is_meant_otherwise_is_doubted)
{
    static const struct {
        const char *text, *like;
    } cases[] = {
        {"20261121", "date"},
        {"2026112113", "date"},
        {"202611211330", "date"},
        {"20261121133059", "date"},
        {"1798001713343000", "microseconds"},
        {"1798001713343000000", "nanoseconds"},
        {"0", NULL},
        {"20261321", NULL},
        {"1798001713", NULL},
        {"1798001713343", NULL},
        {"9999999999999", NULL},
        {"9223372036854775807", NULL},
        {"2026-11-21", NULL},
        {"-20261121", NULL},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const char *doubt = time_text_doubt(cases[i].text, NOW);
        ck_assert_msg(
            cases[i].like == NULL
                ? doubt == NULL
                : doubt != NULL && strstr(doubt, cases[i].like) != NULL,
            "%s", cases[i].text);
    }
    /* in 2034, this number is the current Unix time in seconds */
    ck_assert_ptr_null(time_text_doubt("2026112113", 2026112113000));
}
