/* Records as `produce --json` reads them from lines, and JSON text as it is
 * written. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/unit/support/runner/test.h"
#include "tools/cli/output.h"
#include "tools/commands/records/line_record.h"

static char why[300];

static bool read_line(const char *line, struct line_record *r)
{
    *r = (struct line_record){.partition = RD_KAFKA_PARTITION_UA,
                              .headers = rd_kafka_headers_new(4)};
    why[0] = '\0';
    return line_record_from_json(line, strlen(line), r, why, sizeof why);
}

static void done(struct line_record *r)
{
    rd_kafka_headers_destroy(r->headers);
    line_record_free(r);
}

#define ck_assert_bytes(data, size, expected)                   \
    do {                                                        \
        ck_assert_uint_eq(size, sizeof(expected) - 1);          \
        ck_assert_mem_eq(data, expected, sizeof(expected) - 1); \
    } while (0)

/* Maps JSON values to record values. No value has a zero byte, so strlen gives
 * its size. */
TEST(test_value__goes_through_untouched)
{
    static const struct {
        const char *json, *value;
    } cases[] = {
        {"19.99", "19.99"},
        {"1e5", "1e5"},
        {"1E+400", "1E+400"},
        {"-0.10", "-0.10"},
        {"9223372036854775808", "9223372036854775808"},
        {"123456789012345678901234567890", "123456789012345678901234567890"},
        {"{ \"n\" : [ 19.99, 1e5 , null ], \"t\": \"a, \\\"b\\\" ]\" }",
         "{\"n\":[19.99,1e5,null],\"t\":\"a, \\\"b\\\" ]\"}"},
        {"{\"\\u00fc\":\"\\u00fc 1.50\"}", "{\"\xc3\xbc\":\"\xc3\xbc 1.50\"}"},
        {"[\"\\/\\u000a\\u001f\\u0000\\u0022 \\\\\" ]",
         "[\"/\\n\\u001F\\u0000\\\" \\\\\"]"},
        {"true", "true"},
        {"[]", "[]"},
        {"\"19.99\"", "19.99"},
        {"\"\\ud83d\\ude00\"", "\xf0\x9f\x98\x80"},
        {"\"\"", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        char line[200];
        struct line_record r;
        snprintf(line, sizeof line, " { \"key\" :%s , \"value\": %s}\t",
                 cases[i].json, cases[i].json);
        ck_assert_msg(read_line(line, &r), "%s: %s", line, why);
        ck_assert_uint_eq(r.value_n, strlen(cases[i].value));
        ck_assert_mem_eq(r.value, cases[i].value, r.value_n);
        ck_assert_uint_eq(r.key_n, r.value_n);
        ck_assert_mem_eq(r.key, cases[i].value, r.key_n);
        done(&r);
    }
}

TEST(test_value__null_missing_and_bytes)
{
    struct line_record r;
    ck_assert(read_line("{\"value\":null}", &r));
    ck_assert(r.value == NULL && r.key == NULL);
    done(&r);
    ck_assert(
        read_line("{\"value\":\"a\\u0000b\",\"key\":\"base64:AP8=\"}", &r));
    ck_assert_bytes(r.value, r.value_n, "a\0b");
    ck_assert_bytes(r.key, r.key_n, "\0\xff");
    done(&r);
}

static void check_header(const struct line_record *r, size_t i,
                         const char *name, const char *value)
{
    const char *n;
    const void *v;
    size_t size;
    ck_assert_int_eq(rd_kafka_header_get_all(r->headers, i, &n, &v, &size), 0);
    ck_assert_str_eq(n, name);
    ck_assert(value == NULL
                  ? v == NULL
                  : size == strlen(value) && memcmp(v, value, size) == 0);
}

TEST(test_headers__any_name_and_value)
{
    struct line_record r;
    ck_assert(
        read_line("{\"headers\":[[\"a\",1.10],[\"base64:/w==\",null],"
                  "[\"a\",\"b\"]],\"partition\": 7}",
                  &r));
    check_header(&r, 0, "a", "1.10");
    check_header(&r, 1, "\xff", NULL);
    check_header(&r, 2, "a", "b");
    ck_assert_int_eq(r.partition, 7);
    done(&r);
    ck_assert(read_line("{\"headers\":{\"a\":\"b\",\"n\":[1 ]}}", &r));
    check_header(&r, 0, "a", "b");
    check_header(&r, 1, "n", "[1]");
    done(&r);
}

TEST(test_line__is_no_record)
{
    static const struct {
        const char *line, *word;
    } cases[] = {
        {"{\"value\":", "jq -c"},
        {"{\"value\":1 2}", "at byte"},
        {"{\"value\":01}", "at byte"},
        {"{\"value\":1.}", "at byte"},
        {"{\"value\":-}", "at byte"},
        {"{\"value\":1-2}", "at byte"},
        {"{\"value\":NaN}", "NaN"},
        {"{\"value\":\"\xfc\"}", "decode"},
        {"{\"value\":\"a\\ud83d\"}", "unpaired UTF-16 surrogate"},
        {"{\"key\":\"\\ude00\\ud83d\"}", "unpaired UTF-16 surrogate"},
        {"7", "not a JSON object"},
        {"[{\"value\":1}]", "`jq -c '.[]'`"},
        {" [", "`jq -c '.[]'`"},
        {" {", "`jq -c .`"},
        {"{\"values\":1}", "unknown field values"},
        {"{\"value\":1,\"value\":2}", "duplicate field value"},
        {"{\"value\":\"base64:!\"}", "field value has an invalid"},
        {"{\"partition\":1.5}", "field partition has an invalid"},
        {"{\"partition\":-1}", "field partition has an invalid"},
        {"{\"partition\":\"0\"}", "field partition has an invalid"},
        {"{\"partition\":99999999999}", "field partition has an invalid"},
        {"{\"headers\":7}", "field headers has an invalid"},
        {"{\"headers\":[[\"a\"]]}", "field headers has an invalid"},
        {"{\"headers\":[[\"a\",1,2]]}", "field headers has an invalid"},
        {"{\"headers\":[[1,2]]}", "field headers has an invalid"},
        {"{\"headers\":[{\"a\":1,\"b\":2}]}", "field headers has an invalid"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct line_record r;
        ck_assert_msg(!read_line(cases[i].line, &r), "%s", cases[i].line);
        ck_assert_msg(strstr(why, cases[i].word) != NULL, "%s: %s",
                      cases[i].line, why);
        done(&r);
    }
}

/* Any bytes survive `consume --json` followed by `produce --json`. */
TEST(test_bytes__there_and_back)
{
    unsigned seed = 1;
    for (int i = 0; i < 2000; i++) {
        unsigned char data[40];
        size_t n = (size_t)(rand_r(&seed) % (int)sizeof data);
        for (size_t k = 0; k < n; k++) {
            data[k] = (unsigned char)rand_r(&seed) &
                      (unsigned char)(i % 2 == 0 ? 0x7f : 0xff);
        }
        json_t *row = json_pack("{s:o, s:o}", "value", output_bytes(data, n),
                                "key", output_bytes(data, n));
        char *line = json_dumps(row, JSON_COMPACT);
        struct line_record r;
        ck_assert_msg(read_line(line, &r), "%s: %s", line, why);
        ck_assert_uint_eq(r.value_n, n);
        ck_assert_mem_eq(r.value, data, n);
        done(&r);
        free(line);
        json_decref(row);
    }
}

static bool read_text(const char *text, struct line_form form,
                      struct line_record *r)
{
    static char line[100];
    *r = (struct line_record){.partition = RD_KAFKA_PARTITION_UA};
    form.separator_n = form.separator != NULL ? strlen(form.separator) : 0;
    strcpy(line, text);
    return line_record_from_text(line, strlen(line), &form, r, why, sizeof why);
}

TEST(test_text__keys_and_nulls)
{
    struct line_record r;
    ck_assert(read_text("a:b", (struct line_form){.null = true}, &r));
    ck_assert(r.key == NULL);
    ck_assert_bytes(r.value, r.value_n, "a:b");
    ck_assert(read_text("a=>b=>c", (struct line_form){.separator = "=>"}, &r));
    ck_assert_bytes(r.key, r.key_n, "a");
    ck_assert_bytes(r.value, r.value_n, "b=>c");
    ck_assert(read_text(":", (struct line_form){.separator = ":"}, &r));
    ck_assert(r.key != NULL && r.key_n == 0 && r.value != NULL);
    ck_assert(
        read_text(":", (struct line_form){.separator = ":", .null = true}, &r));
    ck_assert(r.key == NULL && r.value == NULL);
    ck_assert(read_text(
        "b", (struct line_form){.separator = ":", .key_optional = true}, &r));
    ck_assert(r.key == NULL && r.value_n == 1);
    ck_assert(!read_text("M\xc3\xbcller; 1",
                         (struct line_form){.separator = ":"}, &r));
    ck_assert_ptr_nonnull(strstr(why, "\"M\xc3\xbcller; 1\" has no key sep"));
    ck_assert_ptr_nonnull(strstr(why, "--key-optional"));
}
