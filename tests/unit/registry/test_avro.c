/* registry/avro. tests/integration/registry/test_avro_oracle.py compares it
 * with other implementations; this covers references, messages and limits. */
#include <stdio.h>
#include <stdlib.h>

#include "registry/avro/avro.h"
#include "registry/format/json_tree.h"
#include "registry/limits.h"
#include "tests/unit/support/runner/test.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))

/* Texts in this file have ' in place of ". */
#define RECORD(name, fields) \
    "{'type':'record','name':'" name "','fields':[" fields "]}"
#define FIELD(name, type) "{'name':'" name "','type':" type "}"
#define ENUM(name, symbols) \
    "{'type':'enum','name':'" name "','symbols':[" symbols "]}"
#define LOGICAL(type, name) "{'type':'" type "','logicalType':'" name "'}"
#define DECIMAL \
    "{'type':'bytes','logicalType':'decimal','precision':4,'scale':2}"
#define LIST RECORD("L", FIELD("next", "['null','L']"))
#define CONTAINS(text, part) \
    ck_assert_msg(strstr(text, part) != NULL, "%s", text)

static struct arena arena;
static struct buffer out;
static const char *error;

static void clean_up(void)
{
    arena_free(&arena);
    buffer_free(&out);
}

static char *swap_quotes(const char *text)
{
    char *copy = arena_strdup(&arena, text);
    for (char *p = copy; (p = strpbrk(p, "'\"")) != NULL; p++) {
        *p = *p == '"' ? '\'' : '"';
    }
    return copy;
}

static const char *take_text(void)
{
    buffer_append(&out, "", 1);
    const char *text = arena_strdup(&arena, (const char *)out.data);
    buffer_clear(&out);
    return text;
}

/* `imports` ends with NULL. */
static const struct parsed_schema *parse_with(
    const char *text, bool strict, const struct parsed_schema *const *imports)
{
    struct schema_import list[4];
    struct schema_source source = {wire_str_of(swap_quotes(text)), list, 0,
                                   strict, false};
    while (imports != NULL && *imports != NULL) {
        list[source.n_imports++] = (struct schema_import){.schema = *imports++};
    }
    return avro_format.parse(&source, &arena, &error);
}

#define IMPORTS(...) ((const struct parsed_schema *[]){__VA_ARGS__, NULL})

static const struct parsed_schema *parse(const char *text)
{
    const struct parsed_schema *schema = parse_with(text, true, NULL);
    ck_assert_msg(schema != NULL, "%s", error);
    return schema;
}

static const char *rejection(const char *text)
{
    ck_assert_ptr_null(parse_with(text, true, NULL));
    return error;
}

static const char *print(const struct parsed_schema *schema,
                         enum schema_style style)
{
    ck_assert_msg(schema != NULL, "%s", error);
    avro_format.print(schema, style, &out);
    return swap_quotes(take_text());
}

/* Joins `n` copies of `item`, in which each # is the copy's number and each +
 * the next number. */
static const char *repeat(const char *before, const char *item, int n,
                          const char *after)
{
    json_put(&out, before);
    for (int i = 0; i < n; i++) {
        for (const char *p = item; *p != '\0'; p++) {
            char text[16] = {*p};
            if (*p == '#' || *p == '+') {
                snprintf(text, sizeof text, "%d", i + (*p == '+'));
            }
            json_put(&out, text);
        }
    }
    json_put(&out, after);
    return take_text();
}

TEST_CASE("avro", .teardown = clean_up);

/* ---- parsing and printing ------------------------------------------------ */

TEST(test_avro__reads_files_as_people_save_them)
{
    ck_assert_str_eq(
        print(parse(JSON_IN_BOM "/* a\r\n b */\r\n{'type': // c\r\n"
                                "'string'}\r\n"),
              SCHEMA_STYLE_STORED),
        "'string'");
    ck_assert_str_eq(rejection(RECORD("R", "\n\n" FIELD("a", "'Strin'"))),
                     "Line 3: the type \"Strin\" is not defined. Define it, or "
                     "add a reference to a schema that defines it.");
}

/* Redpanda #4297 */
TEST(test_avro__rejects_an_enum_that_is_defined_twice)
{
    const char *text = RECORD(
        "R", FIELD("a", ENUM("E", "'A'")) ",\n" FIELD("b", ENUM("E", "'A'")));
    CONTAINS(rejection(text),
             "Line 2: the type E is already defined in line 1");
    CONTAINS(print(parse_with(text, false, NULL), SCHEMA_STYLE_STORED),
             FIELD("b", "'E'"));
}

/* Redpanda #7609, and the sorted keys that Karapace stores. */
TEST(test_avro__identity_ignores_only_the_spelling)
{
    const char *stored =
        "{'type':'enum','name':'E','namespace':'n','symbols':"
        "['A'],'p':{'z':1.0,'a':2},'o':1,'aliases':['Y','X']}";
    const char *sorted =
        "{'type':'enum','name':'E','namespace':'n','symbols':"
        "['A'],'o':1,'p':{'z':1.0,'a':2},'aliases':['X','Y']}";
    const char *other =
        "{'aliases':['n.X','Y'],'name':'n.E','o':1,'p':{'a':2,"
        "'z':1},'symbols':['A'],'type':'enum'}";
    ck_assert_str_eq(print(parse(stored), SCHEMA_STYLE_STORED), stored);
    ck_assert_str_eq(print(parse(stored), SCHEMA_STYLE_NORMALIZED), sorted);
    ck_assert_str_eq(print(parse(stored), SCHEMA_STYLE_IDENTITY),
                     print(parse(other), SCHEMA_STYLE_IDENTITY));
    ck_assert_str_ne(
        print(parse(RECORD("R", FIELD("a", "'int'"))), SCHEMA_STYLE_IDENTITY),
        print(parse(RECORD("R", FIELD("a", "'int','doc':''"))),
              SCHEMA_STYLE_IDENTITY));
}

TEST(test_avro__loads_stored_schemas_that_are_invalid, 0, 5)
{
    static const char *const texts[] = {
        RECORD("a-b", FIELD("1", "'int'")),
        RECORD("R", FIELD("a", "'int','default':null")),
        RECORD("R", FIELD("a", "{'type':{'type':'R'}}")),
        RECORD("R", FIELD("a", "{'type':['int','int']},'order':1")),
        "{'type':'enum','name':'E','symbols':['A','A'],'default':'B'}",
    };
    (void)rejection(texts[_i]);
    const char *stored =
        print(parse_with(texts[_i], false, NULL), SCHEMA_STYLE_STORED);
    ck_assert_ptr_nonnull(parse_with(stored, false, NULL));
}

TEST(test_avro__resolves_references)
{
    const char *user = RECORD("U", FIELD("m", "'M'") "," FIELD("e", "'E'"));
    const char *inlined = RECORD(
        "U", FIELD("m", RECORD("M", FIELD("e", ENUM("E", "'A'")))) "," FIELD(
                 "e", "'E'"));
    const struct parsed_schema *e = parse(ENUM("E", "'A'"));
    const struct parsed_schema *m =
        parse_with(RECORD("M", FIELD("e", "'E'")), true, IMPORTS(e));
    const struct parsed_schema *u = parse_with(user, true, IMPORTS(m, m));
    ck_assert_str_eq(print(u, SCHEMA_STYLE_STORED), user);
    ck_assert_str_eq(print(u, SCHEMA_STYLE_RESOLVED), inlined);
    ck_assert_str_eq(print(u, SCHEMA_STYLE_IDENTITY),
                     print(parse(inlined), SCHEMA_STYLE_IDENTITY));
    ck_assert_str_eq(
        print(parse_with(inlined, true, IMPORTS(m)), SCHEMA_STYLE_STORED),
        user);
    ck_assert_ptr_nonnull(
        parse_with(user, true, IMPORTS(m, parse(ENUM("E", "'A'")))));

    ck_assert_ptr_null(
        parse_with(user, true, IMPORTS(m, parse(ENUM("E", "'B'")))));
    CONTAINS(error, "Two references define the type E differently");
    ck_assert_ptr_null(parse_with(ENUM("E", "'B'"), true, IMPORTS(m)));
    CONTAINS(error, "a reference defines the type E differently");
}

TEST(test_avro__bounds_schemas)
{
    const char *link = RECORD("R#", FIELD("a", "['null','R+']")) ",";
    (void)parse(repeat("[", link, 127, RECORD("R127", "") "]"));
    CONTAINS(rejection(repeat("[", link, 5000, RECORD("R5000", "") "]")),
             "nested more than 128 levels");
    CONTAINS(rejection(repeat("", "[", 100000, "")), "more than 512 levels");
    CONTAINS(rejection(repeat("'", "x", LIMIT_SCHEMA_BYTES, "'")),
             "larger than");
    CONTAINS(
        rejection(repeat("{'type':'fixed','size':1,'name':'", "x", 600, "'}")),
        "longer than 512 bytes");
    /* Each default needs the next record's twice. */
    CONTAINS(
        rejection(repeat("[",
                         RECORD("R#", FIELD("a", "'R+','default':{}") "," FIELD(
                                          "b", "'R+','default':{}")) ",",
                         60, RECORD("R60", "") "]")),
        "too complex");
    CONTAINS(rejection(RECORD("R", FIELD("a", "'R','default':{}"))),
             "not a valid record R");
}

/* The enum hides the record X, inside which the chain would be shallow. */
TEST(test_avro__bounds_stored_schemas_whose_references_conflict)
{
    const char *chain =
        repeat("{'type':'record','name':'X','fields':[",
               FIELD("f#", RECORD("R+", FIELD("a", "['null','R#']"))) ",", 200,
               FIELD("first", RECORD("R0", "")) "]}");
    const struct parsed_schema *x = parse(chain);
    const struct parsed_schema *y =
        parse_with(RECORD("Y", FIELD("x", "'X'")), true, IMPORTS(x));
    ck_assert_ptr_null(parse_with("['X','Y','R200']", false,
                                  IMPORTS(parse(ENUM("X", "'A'")), y)));
    CONTAINS(error, "nested more than 128 levels");
}

/* ---- comparing ----------------------------------------------------------- */
static const struct schema_findings *check(const char *reader,
                                           const char *writer, bool forward)
{
    struct schema_findings *findings = arena_alloc(&arena, sizeof *findings);
    *findings =
        (struct schema_findings){.arena = &arena, .writer_is_new = forward};
    avro_format.check(parse(reader), parse(writer), findings);
    return findings;
}

TEST(test_avro__a_finding_names_the_field_the_rule_and_the_remedy)
{
#define ORDER(fields) \
    RECORD("Order", FIELD("to", "['null'," RECORD("C", fields) "]"))
    const char *larger = ORDER(FIELD("name", "['null','string']"));
    const struct schema_findings *f = check(larger, ORDER(""), false);
    ck_assert(f->incompatible && f->n == 1);
    ck_assert_str_eq(f->items->rule, "READER_FIELD_MISSING_DEFAULT_VALUE");
    ck_assert_str_eq(f->items->path, "Order.to.name");
    ck_assert_str_eq(f->items->message,
                     "The field name has no default in the new schema, and is "
                     "missing from the old schema.");
    CONTAINS(f->items->remedy, "Give the field a default");
    f = check(larger, ORDER(""), true);
    CONTAINS(f->items->message, "no default in the old schema");
    CONTAINS(f->items->remedy, "Keep the field");
}

static const struct {
    const char *reader, *writer, *rule, *path;
} rules[] = {
    {"{'type':'array','items':'int'}", "{'type':'array','items':'long'}",
     "TYPE_MISMATCH", "array[]"},
    {"['null','int']", "['null','string']", "MISSING_UNION_BRANCH", "union"},
    {RECORD("A", ""), RECORD("B", ""), "NAME_MISMATCH", "A"},
    {ENUM("E", "'A'"), ENUM("E", "'A','B'"), "MISSING_ENUM_SYMBOLS", "E"},
    {"{'type':'fixed','name':'F','size':1}",
     "{'type':'fixed','name':'F','size':2}", "FIXED_SIZE_MISMATCH", "F"},
    {RECORD("R", FIELD("a", "'int','aliases':['b']")),
     RECORD("R", FIELD("a", "'int'") "," FIELD("b", "'int'")),
     "AMBIGUOUS_FIELD_ALIAS", "R.a"},
    {"['null'," LOGICAL("long", "timestamp-micros") "]",
     LOGICAL("long", "timestamp-millis"), "LOGICAL_TYPE_CHANGED", "union"},
    {DECIMAL, "{'type':'bytes','logicalType':'decimal','precision':4}",
     "LOGICAL_TYPE_CHANGED", "bytes"},
};

TEST(test_avro__rules, 0, COUNT(rules))
{
    const struct schema_findings *f =
        check(rules[_i].reader, rules[_i].writer, false);
    ck_assert_int_eq(f->n, 1);
    ck_assert_str_eq(f->items->rule, rules[_i].rule);
    ck_assert_str_eq(f->items->path, rules[_i].path);
    ck_assert(f->incompatible ==
              (strcmp(rules[_i].rule, "LOGICAL_TYPE_CHANGED") != 0));
}

TEST(test_avro__bounds_comparisons)
{
    const char *event = RECORD("R#", FIELD("a", "'int'")) ",";
    const char *events = repeat("[", event, 1000, "'null']");
    ck_assert_int_eq(check(events, events, false)->n, 0);
    const char *renamed =
        repeat("[", RECORD("R#", FIELD("b", "'int','aliases':['a']")) ",", 1000,
               "'null']");
    ck_assert_int_eq(check(renamed, events, false)->n, 0);
    events = repeat("[", event, 5000, "'null']");
    const struct schema_findings *f = check(events, events, false);
    ck_assert(f->incompatible && f->n == 1);
    ck_assert_str_eq(f->items->rule, "COMPARISON_TOO_COMPLEX");

    f = check(repeat("{'type':'record','name':'R','fields':[",
                     FIELD("f#", "'int'") ",", 100, FIELD("z", "'int'") "]}"),
              RECORD("R", ""), false);
    ck_assert(f->incompatible && f->n == SCHEMA_FINDINGS_MAX);
}

/* ---- records ------------------------------------------------------------- */
/* These return the result, or the error. */
static const char *decode(const char *schema, const char *hex)
{
    uint8_t *bytes = arena_alloc(&arena, strlen(hex));
    int32_t n = 0;
    for (char *end; *hex != '\0'; hex = end) {
        bytes[n++] = (uint8_t)strtol(hex, &end, 16);
    }
    bool decoded =
        avro_format.decode(parse(schema), (struct wire_bytes){bytes, n}, 4096,
                           &out, &arena, &error);
    const char *json = swap_quotes(take_text());
    return decoded ? json : error;
}

static const char *encode(const char *schema, const char *json)
{
    struct json_in value;
    ck_assert(json_in_parse(swap_quotes(json), strlen(json), &value, NULL));
    bool encoded =
        avro_format.encode(parse(schema), NULL, value, &out, &arena, &error);
    const char *hex = "";
    for (size_t i = 0; encoded && i < out.size; i++) {
        hex = arena_printf(&arena, "%s%s%02x", hex, i > 0 ? " " : "",
                           out.data[i]);
    }
    buffer_clear(&out);
    return encoded ? hex : error;
}

struct example {
    const char *schema, *hex, *json;
};

static const struct example both_ways[] = {
    {"'long'", "ff ff ff ff ff ff ff ff ff 01", "-9223372036854775808"},
    {"'float'", "cd cc cc 3d", "0.1"},
    {"'float'", "00 00 80 ff", "'-Infinity'"},
    {"'double'", "01 00 00 00 00 00 00 00", "5e-324"},
    {"'bytes'", "ca fe", "'ca fe'"},
    {"'bytes'", "", "''"},
    {"['bytes','string']", "02 08 63 61 66 65", "'cafe'"},
    {"['float','double']", "02 00 00 00 10 00 00 70 41", "16777217"},
    {"['double','long']", "02 02", "1"},
    {DECIMAL, "ff", "-0.01"},
    {DECIMAL, "00 80", "1.28"},
    {"{'type':'fixed','name':'F','size':3,'logicalType':'decimal'}", "ff ff 80",
     "-128"},
    {LIST, "02 00", "{'next':{'next':null}}"},
    {"['int',{'type':'map','values':'int'}]", "02 02 06 69 6e 74 02 00",
     "{'int':1}"},
};

TEST(test_avro__decodes_and_encodes, 0, COUNT(both_ways))
{
    struct example e = both_ways[_i];
    ck_assert_str_eq(decode(e.schema, e.hex), e.json);
    ck_assert_str_eq(encode(e.schema, e.json), e.hex);
}

static const struct example only_encoded[] = {
    {LIST, "02 00", "{'next':{'L':{'next':null}}}"},
    {"['int','long']", "02 02", "{'long':1}"},
    {DECIMAL, "03 e8", "1.000e1"},
    {LOGICAL("int", "date"), "01", "'1969-12-31'"},
    {LOGICAL("long", "timestamp-millis"), "e8 07",
     "'1970-01-01T01:00:00.5+01:00'"},
    {LOGICAL("long", "local-timestamp-micros"), "02",
     "'1970-01-01T00:00:00.000001'"},
    {RECORD("R", FIELD("a", "['bytes','string'],'default':'\\u00ff'")),
     "00 02 ff", "{}"},
    {DECIMAL,
     "Cannot encode bytes: the decimal has more decimal places than its scale "
     "allows.",
     "0.001"},
    {DECIMAL,
     "Cannot encode bytes: the decimal has more digits than its precision "
     "allows.",
     "100"},
    {LOGICAL("int", "date"), "Cannot encode int: the value is not a valid int.",
     "'2026-02-30'"},
    {"'int'", "Cannot encode int: the value is not a valid int.", "2147483648"},
    {LIST, "Cannot encode L.next.nxet: the record L has no such field.",
     "{'next':{'nxet':null}}"},
    {LIST, "Cannot encode L.next: the field is missing, and has no default.",
     "{}"},
    {"['int','string']",
     "Cannot encode union: the value matches no branch of the union.", "true"},
};

TEST(test_avro__encodes, 0, COUNT(only_encoded))
{
    struct example e = only_encoded[_i];
    ck_assert_str_eq(encode(e.schema, e.json), e.hex);
}

static const struct example only_decoded[] = {
    {"{'type':'map','values':'int'}", "01 06 02 61 02 00", "{'a':1}"},
    {"{'type':'array','items':'null'}", "fe ff ff ff ff ff ff ff ff 01",
     "the decoded record is too large"},
    {RECORD("R", FIELD("a", "'R'")), "", "nested too deeply"},
    {RECORD("R", FIELD("a", "{'type':'array','items':'string'}")),
     "04 00 02 ff", "Cannot decode R.a[1]: a string is not valid UTF-8."},
    {"'string'", "01", "the record ends too early"},
    {"'int'", "00 00", "there are bytes after the record"},
    {"'int'", "80 80 80 80 10", "longer than 32 bits"},
    {"'long'", "80 80 80 80 80 80 80 80 80 02", "longer than 64 bits"},
    {"['null']", "02", "a union's index is out of range"},
    {ENUM("E", "'A'"), "01", "an enum's index is out of range"},
};

TEST(test_avro__decodes, 0, COUNT(only_decoded))
{
    const char *result = decode(only_decoded[_i].schema, only_decoded[_i].hex);
    CONTAINS(result, only_decoded[_i].json);
}

TEST(test_avro__bounds_the_search_for_branches)
{
    const char *schema = RECORD(
        "A", FIELD("a", "['A'," RECORD("B", FIELD("a", "['A','B']")) "]"));
    const char *value = repeat(repeat("", "{'a':", 100, "1"), "}", 100, "");
    ck_assert_str_eq(encode(schema, value),
                     "The value takes too many steps to encode.");
}
