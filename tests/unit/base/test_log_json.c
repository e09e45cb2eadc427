/* JSON log lines, checked with a JSON parser. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/log/log_json.h"
#include "base/prng.h"
#include "jepsen/support/random.h"
#include "tests/unit/support/runner/test.h"

#define TIME "2026-01-02T03:04:05.678Z"

static json_t *read_line(const char *line)
{
    char out[LOG_JSON_MAX];
    json_error_t error;
    size_t n = log_json(out, TIME, LOG_WARN, "test", line);
    ck_assert_uint_eq(n, strlen(out));
    ck_assert_uint_gt(n, 0);
    ck_assert_ptr_eq(strchr(out, '\n'), out + n - 1);
    json_t *o = json_loads(out, JSON_REJECT_DUPLICATES, &error);
    ck_assert_msg(o != NULL, "%s: %s", error.text, out);
    return o;
}

/* `fields` is the object without the fixed members, with its keys in order. */
static void expect(const char *line, const char *message, const char *fields)
{
    json_t *o = read_line(line);
    ck_assert_str_eq(json_string_value(json_object_get(o, "time")), TIME);
    ck_assert_str_eq(json_string_value(json_object_get(o, "level")), "warn");
    ck_assert_str_eq(json_string_value(json_object_get(o, "component")),
                     "test");
    ck_assert_str_eq(json_string_value(json_object_get(o, "message")), message);
    json_object_del(o, "time");
    json_object_del(o, "level");
    json_object_del(o, "component");
    json_object_del(o, "message");
    char *text = json_dumps(o, JSON_COMPACT);
    ck_assert_str_eq(text, fields);
    free(text);
    json_decref(o);
}

TEST(test_log_json__fields)
{
    expect("stopped", "stopped", "{}");
    expect("", "", "{}");
    expect("peer down node=2 address=b:9093 reason=\"no route to b\"",
           "peer down",
           "{\"node\":2,\"address\":\"b:9093\",\"reason\":\"no route to b\"}");
    expect("a=1 b= c=-5", "", "{\"a\":1,\"b\":\"\",\"c\":-5}");
    /* key=value inside a sentence is not a field */
    expect("node.id=1 and broker.id=2 differ",
           "node.id=1 and broker.id=2 differ", "{}");
    expect("x=1 is in the way n=2", "x=1 is in the way", "{\"n\":2}");
    expect("refused reason=\"it said \"no\"\" n=1", "refused",
           "{\"reason\":\"it said \\\"no\\\"\",\"n\":1}");
    expect("half a quote reason=\"no", "half a quote reason=\"no", "{}");
}

TEST(test_log_json__values_that_people_chose)
{
    static const char *const each[][2] = {
        {"/var/lib/data", "/var/lib/data"},
        {"/my data", "/my data"},
        {"", ""},
        {"a \"b\" c=1\nd", "a \\\"b\\\" c=1\\nd"},
        {"\"", "\\\""},
        {"a\" n=2 \\", "a\\\" n=2 \\\\"},
        {"a\\u0041 \x1b[31m", "a\\\\u0041 \\u001B[31m"},
        {"back\\\\slash", "back\\\\\\\\slash"},
    };
    for (size_t i = 0; i < sizeof each / sizeof each[0]; i++) {
        char line[LOG_VALUE_MAX + 64], fields[LOG_VALUE_MAX + 64];
        snprintf(line, sizeof line, "starts data=%s n=1",
                 LOG_VALUE(each[i][0]));
        snprintf(fields, sizeof fields, "{\"data\":\"%s\",\"n\":1}",
                 each[i][1]);
        expect(line, "starts", fields);
    }
    char longest[2 * LOG_VALUE_MAX];
    memset(longest, ' ', sizeof longest);
    longest[sizeof longest - 1] = '\0';
    ck_assert_uint_eq(strlen(LOG_VALUE(longest)), LOG_VALUE_MAX - 1);
}

TEST(test_log_json__types)
{
    expect("n=007 m=1.5 k=123456789012345 l=1234567890123456", "",
           "{\"n\":\"007\",\"m\":\"1.5\",\"k\":123456789012345,"
           "\"l\":\"1234567890123456\"}");
    /* names are text, whatever they look like */
    expect("topic=7 group=8 partition=9", "",
           "{\"topic\":\"7\",\"group\":\"8\",\"partition\":9}");
}

TEST(test_log_json__names_are_there_once)
{
    expect("risen level=3 node=1 node=2 node=3", "risen",
           "{\"level_\":3,\"node\":1,\"node_\":2,\"node__\":3}");
}

TEST(test_log_json__bytes_that_are_no_text)
{
    expect("a\tb\"c\\d\x01", "a\tb\"c\\d\x01", "{}");
    expect("\xc3\xa4\xff\xc3 x", "\xc3\xa4\xef\xbf\xbd\xef\xbf\xbd x", "{}");
    expect("\xed\xa0\x80", "\xef\xbf\xbd\xef\xbf\xbd\xef\xbf\xbd", "{}");
}

TEST(test_log_json__any_line_is_an_object)
{
    static const char some[] = " ==\"\\ab1_.\n\x01\xc3\xa4\xf0\x9f\x98\x80\xff";
    struct prng prng;
    prng_seed(&prng, 1);
    for (int i = 0; i < 20000; i++) {
        char line[LIMIT_LOG_LINE];
        size_t n = prng_between(&prng, 0, i % 8 == 0 ? sizeof line - 1 : 40);
        size_t kinds = prng_between(&prng, 1, sizeof some - 1);
        for (size_t k = 0; k < n; k++) {
            line[k] = some[prng_between(&prng, 0, kinds - 1)];
        }
        line[n] = '\0';
        json_decref(read_line(line));
    }
    char line[LIMIT_LOG_LINE];
    memset(line, 1, sizeof line); /* this byte has the longest JSON escape */
    line[sizeof line - 1] = '\0';
    json_decref(read_line(line));
}
