/* registry/json/. The schemas here are written with ' for ". */
#include <stdio.h>

#include "registry/json/json_schema.h"
#include "registry/json/regex.h"
#include "registry/json/uri.h"
#include "registry/json/value.h"
#include "registry/limits.h"
#include "tests/unit/support/runner/test.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define DRAFT_4 "'$schema':'http://json-schema.org/draft-04/schema#',"
#define DRAFT_7 "'$schema':'http://json-schema.org/draft-07/schema#',"
#define CLOSED "'additionalProperties':false"

static const struct schema_format *const json = &json_schema_format;
static struct arena arena;
static const char *error;

static void free_arena(void)
{
    arena_free(&arena);
}

static char *quoted(const char *text)
{
    char *copy = arena_strdup(&arena, text);
    for (char *at = copy; (at = strchr(at, '\'')) != NULL;) {
        *at = '"';
    }
    return copy;
}

static const char *taken(struct buffer *text)
{
    const char *copy = arena_printf(&arena, "%.*s", (int)text->size,
                                    text->size > 0 ? (char *)text->data : "");
    buffer_free(text);
    return copy;
}

static const struct parsed_schema *try_parse(const char *text, bool strict,
                                             const struct schema_import *import)
{
    const struct schema_source source = {wire_str_of(quoted(text)), import,
                                         import != NULL, strict, false};
    /* cppcheck-suppress returnDanglingLifetime ; it is in the arena */
    return json->parse(&source, &arena, &error);
}

static const struct parsed_schema *parse_with(const char *text,
                                              const char *name,
                                              const char *imported)
{
    struct schema_import import = {wire_str_of(name), NULL};
    if (name != NULL) {
        import.schema = parse_with(imported, NULL, NULL);
    }
    const struct parsed_schema *schema =
        try_parse(text, true, name != NULL ? &import : NULL);
    ck_assert_msg(schema != NULL, "%.300s: %s", text, error);
    return schema;
}

static const struct parsed_schema *parse(const char *text)
{
    return parse_with(text, NULL, NULL);
}

static const char *print(const char *text, enum schema_style style)
{
    struct buffer out = {0};
    json->print(parse(text), style, &out);
    return taken(&out);
}

/* "RULE at PATH; ...", with a "?" before warnings. */
static const char *compare(const struct parsed_schema *old,
                           const struct parsed_schema *new)
{
    struct schema_findings found = {.arena = &arena};
    const char *text = "";
    bool errors = false;
    json->check(new, old, &found);
    for (int32_t i = 0; i < found.n; i++) {
        const struct schema_finding *f = &found.items[i];
        ck_assert(f->message[0] != '\0' && f->remedy[0] != '\0');
        errors |= !f->warning;
        text = arena_printf(&arena, "%s%s%s%s at %s", text, i > 0 ? "; " : "",
                            f->warning ? "?" : "", f->rule, f->path);
    }
    ck_assert(errors == found.incompatible);
    return text;
}

TEST_CASE("json_schema", .timeout = 60, .teardown = free_arena);

/* ---- parsing and printing ------------------------------------------------ */

TEST(test_json_schema__prints_files_as_people_save_them)
{
    const char *file = JSON_IN_BOM
        "// An order\r\n{\r\n 'type': 'object',\r\n"
        " /* at most */ 'maxProperties': 1.0e1}\r\n";
    ck_assert_str_eq(print(file, SCHEMA_STYLE_STORED),
                     quoted("{'type':'object','maxProperties':1.0e1}"));
    ck_assert_str_eq(print(file, SCHEMA_STYLE_NORMALIZED),
                     quoted("{'maxProperties':1.0e1,'type':'object'}"));
}

/* Redpanda #7609 */
TEST(test_json_schema__identity_ignores_key_order_and_spelling)
{
    const char *one =
        print("{'title':'A','maximum':100}", SCHEMA_STYLE_IDENTITY);
    ck_assert_str_eq(one, print("{'maximum':1.0E+2, 'title':'\\u0041'}",
                                SCHEMA_STYLE_IDENTITY));
    ck_assert_str_ne(
        one, print("{'title':'B','maximum':100}", SCHEMA_STYLE_IDENTITY));
}

static const struct {
    const char *schema, *error;
} invalid[] = {
    {"{\n'type':'text'}", "line 2: the value of type must be"},
    {"{'properties':{'a':{'required':true}}}", "required must be an array"},
    {"{'properties':{'a':'string'}}", "properties must be an object of"},
    {"{'minLength':-1}", "minLength must be"},
    {"{'multipleOf':0}", "a positive number"},
    {"{'pattern':'(a'}", "missing closing parenthesis"},
    {"{'$ref':'#/definitions/none'}", "names no schema"},
    {"{'$ref':'http://127.0.0.1:1/a.json'}", "never downloaded"},
    {"{'$ref':'file:///a.json'}", "never downloaded"},
    {"{'allOf':[{'$ref':'#'}]}", "refers to itself"},
    {"{'not':{'$ref':'#/not'}}", "refers to itself"},
};

TEST(test_json_schema__invalid_schemas_load_only_if_stored, 0, COUNT(invalid))
{
    ck_assert_ptr_null(try_parse(invalid[_i].schema, true, NULL));
    ck_assert_msg(strstr(error, invalid[_i].error) != NULL, "%s", error);
    const struct parsed_schema *stored =
        try_parse(invalid[_i].schema, false, NULL);
    ck_assert_ptr_nonnull(stored);
    ck_assert_str_eq(
        compare(stored, try_parse(invalid[_i].schema, false, NULL)), "");
    ck_assert_str_ne(compare(parse("{}"), stored), "");
}

TEST(test_json_schema__resolves_uris_as_rfc_3986)
{
    static const char *const cases[][3] = {
        {"http://a/b/c/d?q", "g", "http://a/b/c/g"},
        {"http://a/b/c/d", "./../g/", "http://a/b/g/"},
        {"http://a/b/c/d", "../../../g", "http://a/g"},
        {"http://a/b/c/d", "/g", "http://a/g"},
        {"http://a/b/c/d", "//g/h", "http://g/h"},
        {"http://a/b/c/d", "urn:x:y", "urn:x:y"},
        {"http://a", "g", "http://a/g"},
        {"", "../../g", "../../g"},
        {"a/b.json", "../c.json", "c.json"}};
    for (int i = 0; i < COUNT(cases); i++) {
        struct wire_str uri = json_uri_resolve(
            wire_str_of(cases[i][0]), wire_str_of(cases[i][1]), &arena);
        ck_assert_msg(wire_str_is(uri, cases[i][2]), "%.*s", uri.n, uri.p);
    }
}

TEST(test_json_schema__numbers_are_exact)
{
    static const char *const ascending[] = {"-1e400",
                                            "-10",
                                            "-9.99",
                                            "-0.001",
                                            "0",
                                            "1e-400",
                                            "0.10",
                                            "0.11",
                                            "1",
                                            "10.01",
                                            "1E2",
                                            "18446744073709551615",
                                            "18446744073709551616",
                                            "1e99999999999999999999"};
    for (int i = 0; i < COUNT(ascending); i++) {
        for (int k = 0; k < COUNT(ascending); k++) {
            ck_assert_int_eq(json_number_compare(ascending[i], ascending[k]),
                             (i > k) - (i < k));
        }
    }
    ck_assert_int_eq(json_number_compare("-0.0", "0e5"), 0);
    ck_assert_int_eq(json_number_compare("120.0", "0.012e4"), 0);
    ck_assert_int_eq(json_number_is_multiple("19.99", "0.01"), JSON_YES);
    ck_assert_int_eq(json_number_is_multiple("19.999", "0.01"), JSON_NO);
    ck_assert_int_eq(json_number_is_multiple("1e300", "1024"), JSON_YES);
    ck_assert_int_eq(json_number_is_multiple("1e300", "3"), JSON_NO);
}

/* ---- compatibility ------------------------------------------------------- */
/* From `loose` to `tight` breaks `rule`, and the way back is compatible. */
static const struct {
    const char *loose, *tight, *rule;
} tightenings[] = {
    {"{'type':'number'}", "{'type':'integer'}", "TYPE_NARROWED at $"},
    {"{'type':['string','null']}", "{'type':'string'}", "TYPE_NARROWED at $"},
    {"true", "false", "TYPE_CHANGED at $"},
    {"{}", "{'maximum':5}", "MAXIMUM_ADDED at $"},
    {"{'minimum':1}", "{'minimum':1.5}", "MINIMUM_INCREASED at $"},
    {"{'maximum':5}", "{'exclusiveMaximum':5}",
     "EXCLUSIVE_MAXIMUM_DECREASED at $"},
    {"{'maximum':5}", "{" DRAFT_4 "'maximum':5,'exclusiveMaximum':true}",
     "MAXIMUM_DECREASED at $"},
    {"{'multipleOf':0.1}", "{'multipleOf':0.3}", "MULTIPLE_OF_CHANGED at $"},
    {"{'maxLength':5}", "{'maxLength':4}", "MAX_LENGTH_DECREASED at $"},
    {"{'minItems':0}", "{'minItems':1}", "MIN_ITEMS_INCREASED at $"},
    {"{}", "{'maxProperties':1}", "MAX_PROPERTIES_ADDED at $"},
    {"{}", "{'pattern':'^[\\\\w-.]+$'}", "PATTERN_ADDED at $"},
    {"{'uniqueItems':false}", "{'uniqueItems':true}",
     "UNIQUE_ITEMS_ADDED at $"},
    {"{'enum':['a',1,null]}", "{'enum':[1.0,'a']}", "ENUM_ARRAY_NARROWED at $"},
    {"{'type':'string','pattern':'^a'}", "{'const':'ab'}", "CONST_ADDED at $"},
    {"{'required':['a']}", "{'required':['b','a']}",
     "REQUIRED_ATTRIBUTE_ADDED at $.b"},
    {"{}", "{" CLOSED "}", "ADDITIONAL_PROPERTIES_REMOVED at $.*"},
    {"{}", "{'unevaluatedProperties':false}",
     "ADDITIONAL_PROPERTIES_REMOVED at $.*"},
    {"{}", "{'additionalProperties':{'type':'string'}}",
     "ADDITIONAL_PROPERTIES_NARROWED at $.*"},
    {"{'properties':{'a':{}}," CLOSED "}", "{" CLOSED "}",
     "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at $.a"},
    {"{'properties':{'b':{}}}", "{'properties':{'a':{'type':'string'}}}",
     "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at $.a"},
    {"{'additionalProperties':{'type':'number'}}",
     "{'properties':{'a':{'type':'integer'}},"
     "'additionalProperties':{'type':'number'}}",
     "TYPE_NARROWED at $.a"},
    {"{'patternProperties':{'^x':{'maxLength':9}}," CLOSED "}",
     "{'properties':{'x1':{'maxLength':3}},"
     "'patternProperties':{'^x':{'maxLength':9}}," CLOSED "}",
     "MAX_LENGTH_DECREASED at $.x1"},
    {"{}", "{'patternProperties':{'^x':{'type':'null'}}}",
     "PATTERN_PROPERTIES_NARROWED at $.^x"},
    {"{'propertyNames':{'type':'string'}}", "{'propertyNames':{'maxLength':2}}",
     "PROPERTY_NAMES_NARROWED at $"},
    {"{'dependentRequired':{'a':['b']}}", "{'dependencies':{'a':['b','c']}}",
     "REQUIRED_ATTRIBUTE_ADDED at $.c"},
    {"{'items':{'type':'number'}}", "{'items':{'type':'integer'}}",
     "TYPE_NARROWED at $[]"},
    {"{'prefixItems':[{},{}],'items':false}",
     "{'items':[{}],'additionalItems':false}",
     "ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL at $[1]"},
    {"{'contains':{'const':1}}", "{'contains':{'const':1},'maxContains':2}",
     "CONTAINS_NARROWED at $"},
    {"{'anyOf':[{'type':'null'},{'type':'string'}]}",
     "{'anyOf':[{'type':'string'}]}", "SUM_TYPE_NARROWED at $"},
    {"{'oneOf':[{'const':1},{'const':2},{'const':3}]}",
     "{'oneOf':[{'const':3},{'const':1}]}", "SUM_TYPE_NARROWED at $"},
    {"{'anyOf':[{'minimum':1},{'maximum':2}]}",
     "{'oneOf':[{'minimum':1},{'maximum':2}]}", "COMBINED_TYPE_CHANGED at $"},
    {"{'oneOf':[{'type':'null'},{'type':'number'}]}", "{'type':'number'}",
     "TYPE_CHANGED at $"},
    {"{'oneOf':[{'type':'null'},{'type':'number'}]}",
     "{'type':['integer','null']}", "TYPE_NARROWED at $"},
    {"{'oneOf':[{'type':'null'},{'type':'object','properties':{'a':{}}}]}",
     "{'oneOf':[{'type':'null'},"
     "{'type':'object','properties':{'a':{}},'required':['a']}]}",
     "REQUIRED_ATTRIBUTE_ADDED at $.a"},
    {"{'allOf':[{'minimum':1}]}", "{'allOf':[{'maximum':9},{'minimum':1}]}",
     "MAXIMUM_ADDED at $"},
    {"{'not':{'type':'integer'}}", "{'not':{'type':'number'}}",
     "NOT_TYPE_EXTENDED at $"},
    {"{'if':{'minimum':1},'then':{'maximum':9}}",
     "{'if':{'minimum':1},'then':{'maximum':8}}", "MAXIMUM_DECREASED at $"},
    {"{}", "{'if':{'minimum':1},'then':{'maximum':8}}", "IF_ADDED at $"},
    {"{'allOf':[{'properties':{'a':{}}}]}",
     "{'allOf':[{'properties':{'a':{}}}],'unevaluatedProperties':false}",
     "KEYWORD_NOT_ANALYZED at $"},
    {"{" DRAFT_7 "'$ref':'#/$defs/a','maximum':1,'$defs':{'a':{}}}",
     "{'$ref':'#/$defs/a','maximum':1,'$defs':{'a':{}}}", "MAXIMUM_ADDED at $"},
    {"{'items':{'$ref':'#/x/a~1b%20c'},'x':{'a/b c':{}}}",
     "{'items':{'$ref':'#a'},'$defs':{'b':{'$anchor':'a','minimum':0}}}",
     "MINIMUM_ADDED at $[]"},
    {"{}", "{'items':{'$ref':'urn:a'},'then':{'$id':'urn:a','minimum':0}}",
     "MINIMUM_ADDED at $[]"},
    /* Karapace #1329 */
    {"{'properties':{'next':{'$ref':'#'},'v':{'type':'number'}}}",
     "{'properties':{'next':{'$ref':'#'},'v':{'type':'integer'}}}",
     "TYPE_NARROWED at $.v"},
};

TEST(test_json_schema__relaxing_is_compatible_and_tightening_is_not, 0,
     COUNT(tightenings))
{
    const struct parsed_schema *loose = parse(tightenings[_i].loose);
    const struct parsed_schema *tight = parse(tightenings[_i].tight);
    ck_assert_str_eq(compare(loose, tight), tightenings[_i].rule);
    ck_assert_str_eq(compare(tight, loose), "");
}

static const struct {
    const char *old, *new, *findings;
} changes[] = {
    {"{'pattern':'a'}", "{'pattern':'a|b'}", "PATTERN_CHANGED at $"},
    {"{'type':'string'}", "{'type':'number','minimum':0}", "TYPE_CHANGED at $"},
    {"{'title':'a','x':1}", "{'title':'b','default':1}", ""},
    {"{'format':'date'}", "{'format':'time'}", "?FORMAT_CHANGED at $"},
    {"{'properties':{'a':{}}}",
     "{'properties':{'a':{'default':1}},'required':['a']}",
     "?REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED at $.a"},
    {"{'not':{'properties':{'a':{'default':1}},'required':['a']}}",
     "{'not':{}}", "NOT_TYPE_EXTENDED at $"},
    {"{'oneOf':[{'minimum':1}]}", "{'oneOf':[{'minimum':1},{'maximum':2}]}",
     ""},
    {"{'title':'a','$ref':'#/$defs/"
     "a','unevaluatedItems':false,'$defs':{'a':{}}}",
     "{'title':'b','$ref':'#/$defs/"
     "b','unevaluatedItems':false,'$defs':{'b':{}}}",
     ""},
    {"{'items':{'$dynamicRef':'#a'},'$defs':{'a':{'$dynamicAnchor':'a'}}}",
     "{'items':{'$dynamicRef':'#a'},'$dynamicAnchor':'a','type':'array'}",
     "TYPE_NARROWED at $; KEYWORD_NOT_ANALYZED at $[]"},
    {"{'items':{'$ref':'http://json-schema.org/draft-07/"
     "schema#'},'minItems':1}",
     "{'items':{'$ref':'http://json-schema.org/draft-07/schema#'}}", ""},
    {"{'properties':{'a':{'type':'null'},'b':{'type':'null'}}}",
     "{'properties':{'a':false,'b':{'type':'array'}},'required':['c']}",
     "REQUIRED_ATTRIBUTE_ADDED at $.c; "
     "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at $.a; TYPE_CHANGED at $.b"},
    /* B fits only while A is assumed to, and A then fails as an alternative. */
    {"{'properties':{'p':{'items':{'$ref':'#/$defs/A'}},"
     "'q':{'items':{'$ref':'#/$defs/A/properties/a'}}},'$defs':{"
     "'A':{'properties':{'a':{'items':{'$ref':'#/$defs/B'}},'z':{}}},"
     "'B':{'items':{'$ref':'#/properties/p'}}}}",
     "{'properties':{'p':{'anyOf':[{'items':{'$ref':'#/$defs/A'}},{}]},"
     "'q':{'items':{'$ref':'#/$defs/A/properties/a'}}},'$defs':{"
     "'A':{'properties':{'a':{'items':{'$ref':'#/$defs/B'}},'z':false}},"
     "'B':{'items':{'$ref':'#/properties/p/anyOf/0'}}}}",
     "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL at $.q[][][][].z"},
};

TEST(test_json_schema__other_changes, 0, COUNT(changes))
{
    ck_assert_str_eq(compare(parse(changes[_i].old), parse(changes[_i].new)),
                     changes[_i].findings);
}

TEST(test_json_schema__wording_follows_the_direction)
{
    const struct parsed_schema *five = parse("{'maxLength':5}");
    const struct parsed_schema *nine = parse("{'maxLength':9}");
    struct schema_findings found = {.arena = &arena, .writer_is_new = true};
    json->check(five, nine, &found);
    ck_assert_str_eq(found.items[0].message,
                     quoted("The old schema has 'maxLength': 5, but the new "
                            "schema has 'maxLength': 9."));
    ck_assert_str_eq(found.items[0].remedy, quoted("Keep 'maxLength': 5."));
}

TEST(test_json_schema__follows_references_to_imports, 0, 3)
{
    static const char *const cases[][2] = {
        {"{'items':{'$ref':'money.json#/x/amount'}}", "money.json"},
        {"{'$id':'http://a/b/c','items':{'$ref':'../m#/x/amount'}}",
         "http://a/m"},
        {"{'items':{'$ref':'urn:money#/x/amount'}}", "another name"}};
    const struct parsed_schema *versions[2];
    for (int i = 0; i < 2; i++) {
        versions[i] = parse_with(
            cases[_i][0], cases[_i][1],
            arena_printf(&arena,
                         "{'$id':'urn:money','$defs':{'n':{'type':'%s'}},"
                         "'x':{'amount':{'$ref':'#/$defs/n'}}}",
                         i == 0 ? "number" : "integer"));
    }
    ck_assert_str_eq(compare(versions[0], versions[1]), "TYPE_NARROWED at $[]");
    ck_assert_str_eq(compare(versions[1], versions[0]), "");
}

/* ---- limits -------------------------------------------------------------- */
/* `n` definitions that each refer to the next one: twice, if there is a text
 * `between` the references. */
static const char *chain(int n, const char *before, const char *between,
                         const char *after, const char *last)
{
    struct buffer text = {0};
    json_put(&text, "{'$ref':'#/$defs/0','$defs':{");
    for (int i = 0; i < n; i++) {
        const char *next = arena_printf(&arena, "{'$ref':'#/$defs/%d'}", i + 1);
        json_put(&text,
                 arena_printf(&arena, "'%d':%s%s%s%s%s,", i, before, next,
                              between, between[0] != '\0' ? next : "", after));
    }
    json_put(&text, arena_printf(&arena, "'%d':%s}}", n, last));
    return taken(&text);
}

static const char *compare_chains(int n, const char *before,
                                  const char *between, const char *after)
{
    return compare(parse(chain(n, before, between, after, "{'minimum':2}")),
                   parse(chain(n, before, between, after, "{'minimum':1}")));
}

TEST(test_json_schema__comparisons_are_bounded)
{
    const char *too_complex = "SCHEMA_TOO_COMPLEX at $";
    ck_assert_str_eq(compare_chains(400, "{'properties':{'a':", ",'b':", "}}"),
                     "");
    ck_assert_str_eq(compare_chains(5000, "{'items':", "", "}"), too_complex);
    ck_assert_str_eq(compare_chains(50, "{'allOf':[", ",", "]}"), too_complex);
    ck_assert_ptr_null(
        try_parse(chain(5000, "{'not':", "", "}", "{}"), true, NULL));
}

TEST(test_json_schema__regular_expressions_are_bounded)
{
    struct buffer text = {0};
    ck_assert_str_ne(
        compare(parse("{'const':'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaab'}"),
                parse("{'pattern':'^(a+)+$'}")),
        "");
    json_put(&text, "{'allOf':[{}");
    for (int i = 0; i < 2000; i++) {
        json_put(&text, ",{'pattern':'(abc){999}'}");
    }
    json_put(&text, "]}");
    ck_assert_ptr_null(try_parse(taken(&text), false, NULL));
    ck_assert_ptr_nonnull(strstr(error, "regular expressions"));
}

/* No callout sees the characters that a failed repeat has read. */
TEST(test_json_schema__failed_repeats_are_counted)
{
    const char *run = arena_printf(&arena, "%059999dx", 0);
    const struct json_regex *regex =
        json_regex_compile(WIRE_STR("[0-9]{60000}"), &arena, &error);
    struct json_budget budget = {.steps = LIMIT_SCHEMA_CHECK_STEPS};
    struct wire_str text = wire_str_of(arena_printf(&arena, "%s%s", run, run));
    ck_assert_int_eq(json_regex_search(regex, text, &budget), JSON_MAYBE);
    ck_assert(json_exhausted(&budget));
}

/* ---- records ------------------------------------------------------------- */
/* The payload, or the error. */
static const char *encode(const char *schema, const char *text)
{
    struct buffer out = {0};
    struct json_in value;
    ck_assert(json_in_parse(quoted(text), strlen(text), &value, NULL));
    bool ok = json->encode(parse(schema), NULL, value, &out, &arena, &error);
    const char *payload = taken(&out);
    return ok ? payload : error;
}

static const char *decode(const char *text, size_t max_size)
{
    struct buffer out = {0};
    const struct wire_bytes payload = {(const uint8_t *)text,
                                       (int32_t)strlen(text)};
    bool ok =
        json->decode(parse("false"), payload, max_size, &out, &arena, &error);
    const char *value = taken(&out);
    return ok ? value : error;
}

TEST(test_json_schema__encodes_only_valid_documents)
{
    const char *order = "{'required':['id']," CLOSED
                        ",'properties':{'id':{},"
                        "'tags':{'items':{'maxLength':2}}}}";
    ck_assert_str_eq(
        encode(order, "{ 'id': 1.50, 'tags': ['\\u00e9\\u00e9'] }"),
        quoted("{'id':1.50,'tags':['\xc3\xa9\xc3\xa9']}"));
    ck_assert_str_eq(
        encode(order, "{}"),
        quoted("The object at $ lacks the required property 'id'."));
    ck_assert_str_eq(encode(order, "{'id':1,'x':2}"),
                     "The schema allows no value at $.x.");
    ck_assert_str_eq(
        encode(order, "{'id':1,'tags':['a','abc']}"),
        quoted("The value 'abc' at $.tags[1] violates 'maxLength': 2."));
    ck_assert_str_eq(
        encode("{'not':{'pattern':'\\\\p{javaLowerCase}'}}", "'a'"), "\"a\"");
}

/* Each reference parses a deeper part of one large constant as a schema. */
TEST(test_json_schema__references_into_values_are_bounded)
{
    struct buffer text = {0};
    const char *pointer = "#";
    json_put(&text, "{'allOf':[{}");
    for (int i = 0; i < 100; i++) {
        pointer = arena_printf(&arena, "%s/const", pointer);
        json_put(&text, arena_printf(&arena, ",{'$ref':'%s'}", pointer));
    }
    json_put(&text, "],'const':");
    for (int i = 0; i < 100; i++) {
        json_put(&text, "{'const':");
    }
    json_put(&text, arena_printf(&arena, "'%0500000d'", 0));
    for (int i = 0; i <= 100; i++) {
        json_put(&text, "}");
    }
    ck_assert_ptr_null(try_parse(taken(&text), true, NULL));
    ck_assert_ptr_nonnull(strstr(error, "MiB"));
}

/* The pattern and the text are written as in JSON. */
static const struct {
    const char *pattern, *text;
    bool matches;
} ecma_patterns[] = {
    {"^\\\\s+$", "\\u00a0\\ufeff\\u2003\\u000b", true},
    {"\\\\s", "\\u0085\\u180e", false},
    {"\\\\S", "\\u3000 ", false},
    {"^[\\\\s,]+$", "\\u00a0,", true},
    {"[\\\\S]", "\\u2028\\u00a0", false},
    {"^[\\\\S]+$", "a\\u0085\\ud83d\\ude00", true},
    {".", "\\r\\n\\u2028\\u2029", false},
    {"^..$", "\\u0085\\u000b", true},
    {"^[.]\\\\.$", "ab", false},
    {"^[\\\\w-.]+$", "a-b.c", true},
    {"^[\\\\w-.]+$", "a b", false},
    {"^[+-\\\\d]+$", ",", false},
    {"\\\\v", "\\n", false},
    {"^[[:x:]]$", ":]", true},
    {"^[[:x:]]$", "a]", false},
};

TEST(test_json_schema__patterns_follow_ecma_262, 0, COUNT(ecma_patterns))
{
    const char *result = encode(
        arena_printf(&arena, "{'pattern':'%s'}", ecma_patterns[_i].pattern),
        arena_printf(&arena, "'%s'", ecma_patterns[_i].text));
    ck_assert_msg((result[0] == '"') == ecma_patterns[_i].matches, "%s",
                  result);
}

TEST(test_json_schema__decodes_any_json)
{
    ck_assert_str_eq(decode("[1,\n 2]", 5), "[1,2]");
    ck_assert_ptr_nonnull(strstr(decode("[1,2]", 4), "larger than 4 bytes"));
    ck_assert_ptr_nonnull(strstr(decode("[1,", 9), "not JSON"));
    ck_assert_ptr_nonnull(strstr(decode("", 9), "not JSON"));
    ck_assert_str_eq(json->record_name(parse("{'title':'Order'}"),
                                       (struct wire_bytes){0}, &arena),
                     "Order");
}
