/* The Protobuf format: what protoc and Python cannot judge, such as
 * compatibility, limits, error messages and other registries' schemas. */
#include "base/mem.h"
#include "registry/format/json_tree.h"
#include "registry/limits.h"
#include "registry/protobuf/protobuf.h"
#include "tests/unit/support/runner/test.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define P3 "syntax = 'proto3';"
#define BYTES(literal) \
    ((struct wire_bytes){(const uint8_t *)(literal), sizeof(literal) - 1})
#define ASSERT_CONTAINS(text, part) \
    ck_assert_msg(strstr(text, part) != NULL, "\"%s\" lacks \"%s\"", text, part)

typedef const struct parsed_schema *schema;

static struct arena arena;
static const char *error;

static void free_arena(void)
{
    arena_free(&arena);
}

static const char *take(struct buffer *buffer)
{
    const char *text =
        arena_printf(&arena, "%.*s", (int)buffer->size,
                     buffer->size > 0 ? (char *)buffer->data : "");
    buffer_free(buffer);
    return text;
}

/* `import` is the file "lib.proto", or NULL. */
static schema try_parse(const char *text, schema import, bool strict)
{
    /* Confluent's Go serializer lists a public import twice. */
    struct schema_import twice[] = {{WIRE_STR("lib.proto"), import},
                                    {WIRE_STR("lib.proto"), import}};
    struct schema_source source = {wire_str_of(text), twice,
                                   import != NULL ? 2 : 0, strict, false};
    error = "no error";
    /* cppcheck-suppress returnDanglingLifetime ; it is in the arena */
    return protobuf_format.parse(&source, &arena, &error);
}

static schema parse_with(const char *text, schema import)
{
    schema parsed = try_parse(text, import, true);
    ck_assert_msg(parsed != NULL, "%s: %s", text, error);
    return parsed;
}

static schema parse(const char *text)
{
    return parse_with(text, NULL);
}

static const char *print(schema parsed, enum schema_style style)
{
    struct buffer out = {0};
    protobuf_format.print(parsed, style, &out);
    return take(&out);
}

static bool same_identity(schema a, schema b)
{
    struct buffer x = {0}, y = {0};
    protobuf_format.print(a, SCHEMA_STYLE_IDENTITY, &x);
    protobuf_format.print(b, SCHEMA_STYLE_IDENTITY, &y);
    bool same = x.size == y.size && memcmp(x.data, y.data, x.size) == 0;
    buffer_free(&x);
    buffer_free(&y);
    return same;
}

/* A # in the item stands for its index. */
static const char *repeat(const char *before, const char *item, int count)
{
    struct buffer text = {0};
    const char *slot = strchr(item, '#');
    json_put(&text, before);
    for (int i = 0; i < count; i++) {
        json_put(&text, slot == NULL ? item
                                     : arena_printf(&arena, "%.*s%d%s",
                                                    (int)(slot - item), item, i,
                                                    slot + 1));
    }
    return take(&text);
}

TEST_CASE("protobuf", .timeout = 120, .teardown = free_arena);

/* ---- parsing and printing ------------------------------------------------ */

TEST(test_protobuf__stores_a_file_as_people_save_it)
{
    schema saved = parse(JSON_IN_BOM
                         "// Orders.\r\nsyntax = 'proto3';\r\npackage shop;\r\n"
                         "/**\r\n * An order.\r\n */\r\nmessage Order {\r\n"
                         "\tmessage Line {}\r\n"
                         "\tmap<string,Line> lines=2; // by product\r\n"
                         "\t// caf\xe9\r\n\tint64 id=0x1[deprecated=true];}");
    ck_assert_str_eq(print(saved, SCHEMA_STYLE_STORED),
                     "// Orders.\nsyntax = \"proto3\";\npackage shop;\n\n"
                     "// An order.\nmessage Order {\n  message Line {\n  }\n\n"
                     "  // by product\n  map<string, Line> lines = 2;\n"
                     "  int64 id = 1 [deprecated = true];\n}\n");
    ck_assert_str_eq(print(saved, SCHEMA_STYLE_NORMALIZED),
                     "syntax = \"proto3\";\npackage shop;\n\nmessage Order {\n"
                     "  int64 id = 1 [deprecated = true];\n\n"
                     "  message Line {\n  }\n\n"
                     "  map<string, .shop.Order.Line> lines = 2;\n}\n");
}

/* Apicurio #2440 and #5790. */
TEST(test_protobuf__text_and_descriptor_share_an_identity)
{
    schema money = parse(P3 "package lib; message Money { int64 cents = 1; }");
    schema text = parse_with(
        P3
        "import public 'lib.proto'; import 'google/type/date.proto';"
        "message Order { lib.Money total = 1; google.type.Date day = 2; }",
        money);
    schema descriptor =
        parse_with(print(text, SCHEMA_STYLE_SERIALIZED),
                   parse(print(money, SCHEMA_STYLE_SERIALIZED)));
    ck_assert(same_identity(text, descriptor));
    ck_assert(same_identity(
        text, parse_with(print(descriptor, SCHEMA_STYLE_STORED), money)));
}

static const struct {
    const char *a, *b;
    bool same;
} identities[] = {
    /* As Confluent's registry and its Java serializer print them. */
    {"message M { oneof o { int32 a = 1; } int32 b = 2; }",
     "message M { int32 b = 2; oneof o { int32 a = 1; } }", true},
    {"message M { map<string, M> by_id = 1; }",
     "message M { repeated .M.ByIdEntry by_id = 1; message ByIdEntry {"
     "option map_entry = true; optional string key = 1; .M value = 2; } }",
     true},
    {"import public 'google/type/date.proto'; import "
     "'google/type/money.proto';",
     "import 'google/type/money.proto'; import public "
     "'google/type/date.proto';",
     true},
    {"option (confluent.file_meta) = { tags: 'a' doc: 'b' };",
     "option (confluent.file_meta).doc = 'b';"
     "option (confluent.file_meta).tags = 'a';",
     true},
    /* Records name their messages by position. */
    {"message A {} message B {}", "message B {} message A {}", false},
    {"message M { map<int32, M> m = 1; message N {} }",
     "message M { message N {} map<int32, M> m = 1; }", false},
    {"message M { map<int32, M> m = 1; message N {} }",
     "message M { repeated MEntry m = 1; message MEntry {"
     "option map_entry = true; int32 key = 1; M value = 2; } message N {} }",
     false},
    {"message M { int32 a = 1; }", "message M { optional int32 a = 1; }",
     false},
    {"option (confluent.file_meta).doc = 'a';",
     "option (confluent.file_meta).doc = 'b';", false},
};

TEST(test_protobuf__identity, 0, COUNT(identities))
{
    schema a = parse(arena_printf(&arena, P3 "%s", identities[_i].a));
    schema b = parse(arena_printf(&arena, P3 "%s", identities[_i].b));
    ck_assert(same_identity(a, b) == identities[_i].same);
}

TEST(test_protobuf__accepts_the_schemas_of_kafka_connect)
{
    schema text = parse(P3
                        "package io.confluent.ksql; message M {"
                        "int32 a = 1 [(confluent.field_meta) = { params: [{"
                        "value: 'int8', key: 'connect.type' }] }]; }");
    ASSERT_CONTAINS(print(text, SCHEMA_STYLE_STORED),
                    "[(confluent.field_meta) = { params: [{ value: \"int8\"");
    ck_assert(same_identity(text, parse(print(text, SCHEMA_STYLE_SERIALIZED))));
}

TEST(test_protobuf__keeps_the_order_of_map_entries)
{
    schema text = parse(
        P3
        "message M { repeated AEntry a = 1; repeated BEntry b = 2;"
        "message BEntry { option map_entry = true; bool key = 1; M value = 2; }"
        "message AEntry { option map_entry = true; bool key = 1; M value = 2; }"
        "}");
    ck_assert(same_identity(text, parse(print(text, SCHEMA_STYLE_STORED))));
    ck_assert(same_identity(text, parse(print(text, SCHEMA_STYLE_NORMALIZED))));
}

static const char *const only_stored[] = {
    "import 'gogo.proto'; option (gogoproto.all) = { a: [1] };",
    "message M { int32 no_label = 1; }",
    "message M { optional int32 a = 1 [default = 'x']; }",
    P3 "message M { int32 a_b = 1; int32 aB = 2; reserved 1; }",
    P3 "enum A { X = 1; } enum B { X = 0; }",
};

TEST(test_protobuf__loads_what_other_registries_accepted, 0, COUNT(only_stored))
{
    ck_assert_ptr_null(try_parse(only_stored[_i], NULL, true));
    schema stored = try_parse(only_stored[_i], NULL, false);
    ck_assert_msg(stored != NULL, "%s", error);
    ck_assert(same_identity(
        stored, try_parse(print(stored, SCHEMA_STYLE_STORED), NULL, false)));
}

static const char *const rejections[][2] = {
    {" \n", "The schema is empty."},
    {"\nedition = '2023';", "Line 2: Protobuf editions are not supported."},
    {"YghlZGl0aW9ucw==", "Protobuf editions are not supported."},
    {"Cv8B", "not a valid FileDescriptorProto"},
    /* A group g of the top-level message M, in M. */
    {"IhIKAU0SDQoBZxgBIAEoCjICLk0=", "cannot be written as a .proto file"},
    {"{\"type\": \"record\"}", "Line 1: Expected a declaration"},
    {P3 "message M {\n int32 a = 1\n}",
     "Line 3: Expected \";\", but found \"}\"."},
    {P3 "\nimport 'a/b.proto';", "Line 2: Import \"a/b.proto\" is unknown."},
    {P3 "message M {\n\n N n = 1; }", "Line 3: Type N of M.n is not defined."},
    {P3 "import 'google/type/interval.proto';"
        "message M { google.protobuf.Timestamp t = 1; }",
     "not imported directly"},
    {P3 "message M { int32 a = 1; bool b = 1; }",
     "Fields M.a and b both have the number 1."},
    {"message M { int32 a = 1; }", "start the file with syntax = \"proto3\""},
};

TEST(test_protobuf__says_what_is_wrong, 0, COUNT(rejections))
{
    ck_assert_ptr_null(try_parse(rejections[_i][0], NULL, true));
    ASSERT_CONTAINS(error, rejections[_i][1]);
}

static const struct {
    const char *before, *item;
    int count;
    const char *after, *error;
} excesses[] = {
    {"", " ", LIMIT_SCHEMA_BYTES, ";", "larger than"},
    {"", "message M{", 50000, "", "nested more than 31"},
    {"message M{", "optional group G=1{", 40000, "", "nested more than 31"},
    {"enum E{", "V#=0;", 60000, "}", "more than 50000 declarations"},
    {"package a", ".a", 100, ";", "more than 32 parts"},
    {"message ", "M", 600, "{}", "longer than 512"},
    {"option(confluent.file_meta)={", "tags:''", 120000, "};", "too many"},
    {"message M{extensions 1", ",#", 20000, "[a=1,b=1,c=1,d=1,e=1,f=1];}",
     "too many"},
};

TEST(test_protobuf__limits, 0, COUNT(excesses))
{
    const char *text = arena_printf(
        &arena, "%s%s",
        repeat(excesses[_i].before, excesses[_i].item, excesses[_i].count),
        excesses[_i].after);
    ck_assert_ptr_null(try_parse(text, NULL, false));
    ASSERT_CONTAINS(error, excesses[_i].error);
}

TEST(test_protobuf__rejects_what_is_too_large_once_printed)
{
    const char *text = repeat(repeat("message M {", "\n//", 200000),
                              "\noptional bool b = 1; }", 1);
    ck_assert_uint_lt(strlen(text), LIMIT_SCHEMA_BYTES);
    ck_assert_ptr_null(try_parse(text, NULL, true));
    ASSERT_CONTAINS(error, "stored form");
}

/* ---- compatibility ------------------------------------------------------- */
static struct schema_findings check(schema reader, schema writer, bool forward)
{
    struct schema_findings findings = {.arena = &arena,
                                       .writer_is_new = forward};
    protobuf_format.check(reader, writer, &findings);
    return findings;
}

#define M2(body) "enum E { X = 0; } message N {} message M {" body "}"
#define M3(body) P3 M2(body)

/* The old schema, the new one, and the rule that the change breaks. */
static const char *const changes[][3] = {
    {M3("int32 a = 1; bool b = 2;"), M3("int32 renamed = 1; bytes c = 3;")},
    {P3 "message A {} message B {}",
     P3 "message C {} message B {} message A {}"},
    {P3 "enum E { A = 0; B = 1; } enum F { C = 0; }", P3 "enum E { D = 0; }"},
    {M3("int32 a = 1; uint64 b = 2; E c = 3;"),
     M3("E a = 1; bool b = 2; int64 c = 3;")},
    {M3("sint32 a = 1; fixed32 b = 2; fixed64 c = 3; string d = 4;"),
     M3("sint64 a = 1; sfixed32 b = 2; sfixed64 c = 3; bytes d = 4;")},
    {M3("oneof o { bool a = 1; bool b = 2; }"), M3("oneof p { bool c = 3; }")},
    {M3("oneof o { bool a = 1; bool b = 2; }"),
     M3("oneof o { bool a = 1; bool c = 3; } bool b = 2;")},
    {M3("bool a = 1;"), M3("oneof o { bool a = 1; bool b = 2; }")},
    {M3("int32 a = 1; optional string b = 2;"),
     M3("optional int32 a = 1; repeated string b = 2;")},
    {M3("map<int32, N> a = 1; map<bool, N> b = 2;"),
     M3("map<int64, N> c = 1;")},
    {M3("map<int32, N> a = 1;"), M3("repeated AEntry a = 1; message AEntry { "
                                    "int32 key = 1; N value = 2; }")},
    {P3 "package a;", P3 "package b;", "PACKAGE_CHANGED"},
    {M3("message Inner {}"), M3(""), "MESSAGE_REMOVED"},
    {M3("int32 a = 1;"), M3("sint32 a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("float a = 1;"), M3("double a = 1;"), "FIELD_SCALAR_KIND_CHANGED"},
    {M3("map<bool, bool> a = 1;"), M3("map<bool, string> b = 1;"),
     "FIELD_SCALAR_KIND_CHANGED"},
    {M3("N a = 1;"), M3("bytes a = 1;"), "FIELD_KIND_CHANGED"},
    {M3("N a = 1;"), M3("M a = 1;"), "FIELD_NAMED_TYPE_CHANGED"},
    {M2("optional group G = 1 { optional bool a = 2; }"),
     M2("optional group G = 1 { optional bytes a = 2; }"),
     "FIELD_SCALAR_KIND_CHANGED"},
    {M3("optional int32 a = 1;"), M3("repeated int32 a = 1;"),
     "FIELD_NUMERIC_LABEL_CHANGED"},
    {M2(""), M2("required bool a = 1;"), "REQUIRED_FIELD_ADDED"},
    {M2("required bool a = 1;"), M2(""), "REQUIRED_FIELD_REMOVED"},
    {M3("oneof o { bool a = 1; bool b = 2; }"), M3("oneof o { bool a = 1; }"),
     "ONEOF_FIELD_REMOVED"},
    {M3("bool a = 1; bool b = 2;"), M3("oneof o { bool a = 1; bool b = 2; }"),
     "MULTIPLE_FIELDS_MOVED_TO_ONEOF"},
    {M3("oneof o { bool a = 1; } bool b = 2;"),
     M3("oneof o { bool a = 1; bool b = 2; }"),
     "FIELD_MOVED_TO_EXISTING_ONEOF"},
};

TEST(test_protobuf__compatibility, 0, COUNT(changes))
{
    const char *rule = changes[_i][2];
    struct schema_findings findings =
        check(parse(changes[_i][1]), parse(changes[_i][0]), false);
    ck_assert_str_eq(findings.n > 0 ? findings.items[0].rule : "",
                     rule != NULL ? rule : "");
    ck_assert_int_eq(findings.n, rule != NULL);
    ck_assert(findings.incompatible == (rule != NULL));
}

TEST(test_protobuf__findings_follow_the_direction)
{
    schema old = parse(M2("")), new = parse(M2("required bool a = 1;"));
    struct schema_finding backward = check(new, old, false).items[0];
    struct schema_finding forward = check(old, new, true).items[0];
    ck_assert_str_eq(backward.path, "M.a");
    ck_assert_str_eq(backward.message,
                     "The required field 1 is only in the new schema.");
    ck_assert_str_eq(backward.remedy, "Make the new field optional.");
    ck_assert_str_eq(forward.message, backward.message);
    ck_assert_str_eq(forward.remedy, backward.remedy);

    struct schema_findings lossy = check(
        parse(M3("string a = 1;")), parse(M3("repeated string a = 1;")), false);
    ck_assert(!lossy.incompatible && lossy.n == 1 && lossy.items[0].warning);
}

TEST(test_protobuf__compares_referenced_messages)
{
    const char *text = P3 "import 'lib.proto'; message M { Node n = 1; }";
    schema old = parse_with(
        text, parse(P3 "message Node { Node next = 1; int32 id = 2; }"
                       "message Unused {}"));
    schema good = parse_with(text, parse(P3 "message Node { Node next = 1; }"));
    schema bad = parse_with(
        text, parse(P3 "message Node { Node next = 1; string id = 2; }"));
    ck_assert_int_eq(check(good, old, false).n, 0);
    struct schema_findings findings = check(bad, old, false);
    ck_assert(findings.incompatible);
    ck_assert_int_eq(findings.n, 1);
    ck_assert_str_eq(findings.items[0].path, "Node.id");
}

/* A file that imports the message Money from `package`. */
static schema order_with(const char *package, const char *money)
{
    const char *statement =
        package[0] != '\0' ? arena_printf(&arena, "package %s;", package) : "";
    return parse_with(
        arena_printf(&arena,
                     P3 "package shop; import 'lib.proto'; message Order {"
                        "%s.Money total = 1; map<int32, %s.Money> tax = 2; }",
                     package, package),
        parse(arena_printf(&arena, P3 "%s message Money { %s }", statement,
                           money)));
}

TEST(test_protobuf__a_message_may_move_to_another_package)
{
    const char *money = "int64 cents = 1; Unit unit = 2; message Unit {}";
    schema old = order_with("common.v1", money);
    ck_assert_int_eq(check(order_with("shared", money), old, false).n, 0);
    ck_assert_int_eq(check(order_with("", money), old, false).n, 0);

    struct schema_findings findings =
        check(order_with("shared", "string cents = 1;"), old, false);
    ck_assert_int_eq(findings.n, 1);
    ck_assert_str_eq(findings.items[0].path, "shared.Money.cents");
    findings = check(order_with("shared", "Unit unit = 2; } message Unit {"),
                     old, false);
    ck_assert_str_eq(findings.items[0].rule, "FIELD_NAMED_TYPE_CHANGED");
}

TEST(test_protobuf__warns_if_a_renamed_oneof_loses_a_field)
{
    struct schema_findings findings =
        check(parse(M3("oneof p { bool a = 1; }")),
              parse(M3("oneof o { bool a = 1; bool b = 2; }")), false);
    ck_assert(!findings.incompatible && findings.n == 1);
    ck_assert_str_eq(findings.items[0].path, "M.b");
}

TEST(test_protobuf__prints_without_extensions)
{
    schema with = parse(
        "import 'google/protobuf/descriptor.proto';"
        "option (mine) = 1; option java_package = 'p';"
        "extend google.protobuf.FileOptions { optional int32 mine = 5000; }"
        "extend google.protobuf.FieldOptions { optional int32 max = 5000; }"
        "message M { extensions 9;"
        "optional int32 a = 1 [(max) = 3, (confluent.field_meta).doc = 'd'];"
        "optional int32 b = 2 [(max) = 3];"
        "extend M { optional group G = 9 {} } message After {} }");
    schema without = parse(
        "import 'google/protobuf/descriptor.proto'; option java_package = 'p';"
        "message M { optional int32 a = 1 [(confluent.field_meta).doc = 'd'];"
        "optional int32 b = 2; message G {} message After {} }");
    ck_assert_str_eq(print(with, SCHEMA_STYLE_NO_EXTENSIONS),
                     print(without, SCHEMA_STYLE_STORED));
    schema descriptor = parse(print(with, SCHEMA_STYLE_SERIALIZED));
    ck_assert(same_identity(
        parse(print(descriptor, SCHEMA_STYLE_NO_EXTENSIONS)), without));
}

/* ---- records ------------------------------------------------------------- */
static const char *const record_schema = P3
    "package shop; import 'google/protobuf/any.proto';"
    "import 'google/protobuf/timestamp.proto';"
    "import 'google/protobuf/duration.proto';"
    "message M { M m = 1; repeated sint64 n = 2; google.protobuf.Any any = 3;"
    "google.protobuf.Timestamp at = 4; bytes b = 5; uint32 u = 6; float f = 7;"
    "oneof o { string s = 8; bool t = 9; } google.protobuf.Duration d = 10; }"
    "message Outer { map<int32, int32> m = 1; message Inner { bool b = 1; } }";

/* These return the error if they fail. */
static const char *decode(struct wire_bytes payload, size_t max_size)
{
    struct buffer out = {0};
    bool ok = protobuf_format.decode(parse(record_schema), payload, max_size,
                                     &out, &arena, &error);
    const char *text = take(&out);
    return ok ? text : error;
}

static const char *encode_and_decode(const char *message, const char *json)
{
    struct buffer out = {0};
    struct json_in value;
    ck_assert(
        json_in_parse_with(json, strlen(json), 1000, false, &value, NULL));
    const char *result =
        protobuf_format.encode(parse(record_schema), message, value, &out,
                               &arena, &error)
            ? decode((struct wire_bytes){out.data, (int32_t)out.size}, 10000)
            : error;
    buffer_free(&out);
    return result;
}

TEST(test_protobuf__message_paths)
{
    schema parsed = parse(record_schema);
    ck_assert_str_eq(protobuf_format.record_name(parsed, BYTES(""), &arena),
                     "shop.M");
    ck_assert_str_eq(
        protobuf_format.record_name(parsed, BYTES("\4\2\2"), &arena),
        "shop.Outer.Inner");
    ck_assert_str_eq(decode(BYTES("\2\0\x30\7"), 100), "{\"u\":7}");
    ck_assert_str_eq(decode(BYTES("\4\2\2\x08\1"), 100), "{\"b\":true}");
    /* As JavaScript counts: without the map's entry. */
    ck_assert_str_eq(decode(BYTES("\4\2\0\x08\1"), 100), "{\"b\":true}");
    ASSERT_CONTAINS(decode(BYTES(""), 100), "names no message");
    ASSERT_CONTAINS(decode(BYTES("\2\4"), 100), "names no message");
    ASSERT_CONTAINS(decode(BYTES("\1"), 100), "names no message");
    ck_assert_str_eq(encode_and_decode("Outer", "{}"), "{}");
    ASSERT_CONTAINS(encode_and_decode("Outer.Inner", "{}"),
                    "follows a map field");
    ASSERT_CONTAINS(encode_and_decode("google.protobuf.Any", "{}"),
                    "has no message");
}

static const char *const values[][2] = {
    {"{\"n\":[1e3,\"-2\",3.0],\"u\":0,\"m\":null}",
     "{\"n\":[\"1000\",\"-2\",\"3\"]}"},
    {"{\"at\":\"2024-02-29T01:00:00.5+02:30\"}",
     "{\"at\":\"2024-02-28T22:30:00.500Z\"}"},
    {"{\"d\":\"-0.000001s\"}", "{\"d\":\"-0.000001s\"}"},
    {"{\"b\":\"-_8\",\"f\":0.1}", "{\"b\":\"+/8=\",\"f\":0.1}"},
    {"{\"any\":{\"@type\":\"x/Unknown\",\"@value\":\"CAE=\"}}",
     "{\"any\":{\"@type\":\"x/Unknown\",\"@value\":\"CAE=\"}}"},
    {"{\"any\":{\"@type\":\"x/Unknown\"}}", "defines or imports"},
    {"{\"at\":\"2023-02-29T00:00:00Z\"}", "shop.M.at must be a time such as"},
    {"{\"u\":-1}", "The value of shop.M.u must be a valid uint32."},
    {"{\"u\":4294967296}", "valid uint32"},
    {"{\"n\":[1.5]}", "valid sint64"},
    {"{\"n\":[9223372036854775808]}", "valid sint64"},
    {"{\"f\":1e39}", "valid float"},
    {"{\"n\":1}", "must be an array"},
    {"{\"m\":{\"typo\":1}}", "Message shop.M has no field \"typo\"."},
    {"{\"s\":\"\",\"t\":true}", "are in one oneof"},
    {"[]", "The value of shop.M must be an object."},
};

TEST(test_protobuf__encodes_json, 0, COUNT(values))
{
    const char *result = encode_and_decode(NULL, values[_i][0]);
    ASSERT_CONTAINS(result, values[_i][1]);
}

TEST(test_protobuf__records_are_bounded)
{
    static uint8_t payload[3000000];
    ck_assert_str_eq(decode(BYTES("\0\x30\7"), 7), "{\"u\":7}");
    ASSERT_CONTAINS(decode(BYTES("\0\x30\7"), 6), "too large");
    ASSERT_CONTAINS(decode(BYTES("\0\x0a\7"), 100), "truncated or invalid");

    /* The starts of unknown groups. */
    memset(payload + 1, 0x7b, sizeof payload - 1);
    const char *result = decode((struct wire_bytes){payload, 100000}, 100);
    ASSERT_CONTAINS(result, "nested more than 128");

    /* A packed field of 2^21 bytes. */
    memcpy(payload + 1, "\x12\x80\x80\x80\x01", 5);
    result = decode((struct wire_bytes){payload, 6 + (1 << 21)}, SIZE_MAX);
    ASSERT_CONTAINS(result, "too many values");

    result = encode_and_decode(
        NULL, repeat(repeat(repeat("", "{\"m\":", 200), "{}", 1), "}", 200));
    ASSERT_CONTAINS(result, "nested more than 128");
}

/* An entry with an unknown enum value is added to the map, and dropped again.
 */
TEST(test_protobuf__dropped_map_entries_take_little_memory)
{
    enum { KEPT = 1 << 14, DROPPED = 4000 };
    static uint8_t payload[1 + 2 * KEPT + 4 * DROPPED];
    uint8_t *at = payload + 1;
    for (int i = 0; i < KEPT; i++, at += 2) {
        memcpy(at, (uint8_t[]){0x0a, 0}, 2);
    }
    for (int i = 0; i < DROPPED; i++, at += 4) {
        memcpy(at, (uint8_t[]){0x0a, 2, 0x10, 99}, 4);
    }
    schema parsed =
        parse("enum E { A = 0; } message M { map<int32, E> m = 1; }");
    struct buffer out = {0};
    struct mem_arena *memory = mem_arena_new(),
                     *before = mem_arena_enter(memory);
    bool decoded = protobuf_format.decode(
        parsed, (struct wire_bytes){payload, sizeof payload}, 1 << 20, &out,
        &arena, &error);
    buffer_free(&out);
    mem_arena_enter(before);
    ck_assert(decoded);
    ck_assert_uint_lt(mem_arena_allocations(memory), DROPPED / 4);
    free_arena();
    mem_arena_drop(memory);
}
