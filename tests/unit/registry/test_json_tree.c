/* registry/format/json_tree.h. */
#include "registry/format/json_tree.h"
#include "registry/limits.h"
#include "tests/unit/support/runner/test.h"

static struct arena arena;

static void free_arena(void)
{
    arena_free(&arena);
}

static const struct json_node *parse(const char *text)
{
    const char *error = NULL;
    const struct json_node *root =
        json_tree_parse(wire_str_of(text), &arena, &error);
    ck_assert_msg(root != NULL, "%s", error);
    return root;
}

static const char *error_of(const char *text)
{
    const char *error = NULL;
    ck_assert_ptr_null(json_tree_parse(wire_str_of(text), &arena, &error));
    return error;
}

static const char *reprint(const char *text, bool sorted)
{
    struct buffer out = {0};
    json_tree_print(parse(text), sorted, &out);
    const char *printed = arena_printf(&arena, "%.*s", (int)out.size, out.data);
    buffer_free(&out);
    return printed;
}

TEST_CASE("json_tree", .teardown = free_arena);

TEST(test_json_tree__accepts_files_as_people_save_them)
{
    const char *text = JSON_IN_BOM
        "\r\n// a \"comment\r\n{/* b\r\n */\"k\": "
        "[1.50, \"/*\\\"//\", {}, []]}//";
    ck_assert_str_eq(reprint(text, false), "{\"k\":[1.50,\"/*\\\"//\",{},[]]}");
    ck_assert_int_eq(json_tree_get(parse(text), "k")->line, 4);
    ck_assert_str_eq(reprint(" 18446744073709551615", false),
                     "18446744073709551615");
    ck_assert_str_eq(reprint("\"\\u0041\\/\\t\\u001f\\u0000\"", false),
                     "\"A/\\t\\u001F\\u0000\"");
}

TEST(test_json_tree__keeps_the_last_of_equal_names)
{
    const char *text = "{\"b\":1,\"c\":2,\"b\":3,\"a\":null,\"b\":[4]}";
    ck_assert_str_eq(reprint(text, false), "{\"b\":[4],\"c\":2,\"a\":null}");
    ck_assert_str_eq(reprint(text, true), "{\"a\":null,\"b\":[4],\"c\":2}");
    ck_assert_str_eq(json_tree_get(parse(text), "c")->text.p, "2");
    ck_assert_ptr_null(json_tree_get(parse(text), "bb"));
    ck_assert_ptr_null(json_tree_get(parse("[1]"), ""));
}

TEST(test_json_tree__errors_name_the_line)
{
    char deep[LIMIT_SCHEMA_JSON_DEPTH + 2] = {0};
    memset(deep, '[', sizeof deep - 1);
    ck_assert_str_eq(error_of("{\n /* open"),
                     "Invalid JSON at line 2, column 2: expected a string.");
    ck_assert_str_eq(error_of(""),
                     "Invalid JSON at line 1, column 1: unexpected end.");
    ck_assert_ptr_nonnull(strstr(error_of("\"a\\"), "unexpected end"));
    ck_assert_ptr_nonnull(strstr(error_of(deep), "more than 512 levels"));
}
