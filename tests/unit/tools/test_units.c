/* Durations and sizes with units. */
#include "config/keys.h"
#include "tests/unit/support/runner/test.h"
#include "tools/cli/units.h"

#define REJECTED (-1)

static const struct {
    const char *key, *text;
    int64_t value;
} cases[] = {
    {"retention.ms", "7d", 604800000},
    {"retention.ms", "7 days", 604800000},
    {"retention.ms", "1h30m", 5400000},
    {"retention.ms", "1.5s", 1500},
    {"retention.ms", "5ms", 5},
    {"log.retention.hours", "1w", 168},
    {"offsets.retention.minutes", "2h", 120},
    {"retention.bytes", "10GiB", INT64_C(10737418240)},
    {"retention.bytes", "10GB", INT64_C(10000000000)},
    {"wal.bytes.max", "0.5Gi", 536870912},
    {"producer_byte_rate", "1MB", 1000000},
    {"log.retention.hours", "90m", REJECTED},
    {"retention.ms", "1000", REJECTED},
    {"retention.ms", "1h30", REJECTED},
    {"retention.ms", "", REJECTED},
    {"retention.ms", "d", REJECTED},
    {"retention.ms", "-1d", REJECTED},
    {"retention.ms", "1M", REJECTED},
    {"retention.ms", "1,5h", REJECTED},
    {"retention.ms", "1.2.3h", REJECTED},
    {"retention.ms", "1GiB", REJECTED},
    {"retention.ms", "999999999999999w", REJECTED},
    {"retention.ms", "99999999999999999999999ms", REJECTED},
    {"retention.ms", "1millisecondsandmore", REJECTED},
    {"retention.bytes", "10G", REJECTED},
    {"retention.bytes", "10Gb", REJECTED},
    {"retention.bytes", "7d", REJECTED},
    {"retention.bytes", "0.5B", REJECTED},
    {"min.insync.replicas", "2s", REJECTED},
};

TEST(test_convert__gives_exact_numbers_or_nothing, 0,
     sizeof cases / sizeof *cases)
{
    int64_t value = REJECTED;
    bool converted = units_convert(cases[_i].key, cases[_i].text, &value);
    ck_assert_int_eq(converted, cases[_i].value != REJECTED);
    ck_assert_int_eq(value, cases[_i].value);
}

/* Otherwise a valid text value, such as a name, could be rewritten. */
TEST(test_keys__only_numbers_have_units, CONFIG_TOPIC, CONFIG_USER)
{
    const struct config_key *keys;
    int n = config_keys((enum config_scope)_i, &keys);
    for (int i = 0; i < n; i++) {
        bool is_text =
            keys[i].type < CONFIG_INT || keys[i].type > CONFIG_DOUBLE;
        ck_assert_msg(
            !is_text || keys[i].no_op || units_of_key(keys[i].name) == NULL,
            "%s", keys[i].name);
    }
}
