/* The schemas and settings that Confluent's registry accepts, and what a
 * cluster with brokers of release 0.5.0 may store of them. */
#include "registry/store/annotations.h"
#include "registry/store/differences.h"
#include "tests/unit/registry/store_world.h"
#include "tests/unit/support/runner/test.h"

#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))
#define GLOBAL ":.__GLOBAL:"
#define EXPECT(actual, expected)                                               \
    do {                                                                       \
        int got = (int)(actual);                                               \
        ck_assert_msg(                                                         \
            got == (int)(expected), "got %d: %s", got,                         \
            world.last.error.message ? world.last.error.message : "no error"); \
    } while (0)
#define CONTAINS(text, part) \
    ck_assert_msg(strstr(text, part) != NULL, "%s", text)

static void adopt_setting(const char *type, const char *scope,
                          const char *value)
{
    if (value != NULL) {
        append(TEXT("{'keytype':'%s','subject':'%s','magic':0}", type, scope),
               value);
    }
}

static void configure(const char *scope, const char *settings)
{
    EXPECT(send_body(REGISTRY_SET_CONFIG, scope, settings), REGISTRY_OK);
}

static struct registry_config config_of(const char *subject)
{
    return registry_config_of(world.state, wire_str_of(subject), &world.arena);
}

static const char *proto(const char *text)
{
    return TEXT("{'schemaType':'PROTOBUF','schema':'syntax = `proto3`; %s'}",
                text);
}

static const struct parsed_schema *parsed(const char *subject)
{
    const char *why = NULL;
    const struct parsed_schema *schema = registry_cache_parse(
        world.cache, world.state, version_of(subject, REGISTRY_LATEST),
        &world.arena, &why);
    ck_assert_msg(schema != NULL, "%s", why);
    return schema;
}

static void expect_json(struct json_in actual, const char *expected)
{
    ck_assert_str_eq(json_in_compact(actual, &world.arena).p,
                     (const char *)quoted(expected).p);
}

/* ---- inheritance --------------------------------------------------------- */
#define LEVEL(name) "{'compatibilityLevel':'" name "'}"

/* The configurations of GLOBAL, the top level and the subject. */
static const struct {
    const char *subject, *global, *top, *own, *level;
} levels[] = {
    {"a", LEVEL("FULL"), NULL, NULL, "FULL"},
    {":.x:a", LEVEL("FULL"), LEVEL("NONE"), NULL, "FULL"},
    {"a", LEVEL("FULL"), LEVEL("NONE"), NULL, "NONE"},
    {"a", LEVEL("FULL"), NULL, LEVEL("FORWARD"), "FORWARD"},
    /* Confluent's registry is the stricter one. */
    {":.x:a", NULL, LEVEL("NONE"), NULL, "BACKWARD"},
    {"a", NULL, LEVEL("NONE"), "{'normalize':true}", "BACKWARD"},
    /* Release 0.5.0 is. */
    {"a", LEVEL("NONE"), NULL, NULL, "BACKWARD"},
    {":.x:a", LEVEL("NONE"), LEVEL("FULL"), NULL, "FULL"},
    {"a", NULL, LEVEL("FULL"), "{'normalize':true}", "FULL"},
    {"a", LEVEL("FORWARD_TRANSITIVE"), NULL, NULL, "FULL_TRANSITIVE"},
};

TEST_CASE("store_migration", .timeout = 120, .setup = world_open,
          .teardown = world_close);

TEST(test_level__is_as_strict_as_confluents_and_the_last_releases, 0,
     COUNT(levels))
{
    adopt_setting("CONFIG", GLOBAL, levels[_i].global);
    adopt_setting("CONFIG", "", levels[_i].top);
    adopt_setting("CONFIG", levels[_i].subject, levels[_i].own);
    ck_assert_str_eq(config_of(levels[_i].subject).level.p, levels[_i].level);
}

TEST(test_level__of_the_global_context_loosens_once_it_is_set_here)
{
    adopt_setting("CONFIG", GLOBAL,
                  "{'compatibilityLevel':'NONE','compatibilityGroup':'major'}");
    configure(GLOBAL, "{'normalize':true}");
    ck_assert(config_of("a").backward && config_of("a").group.n < 0);
    configure(GLOBAL, "{'compatibility':'NONE'}");
    configure(GLOBAL, "{'normalize':false}");
    compact();
    ck_assert(!config_of(":.x:a").backward && config_of("a").group.n > 0);
    EXPECT(post(GLOBAL "a", body(1)), -42208);
}

TEST(test_mode__of_the_global_context_is_inherited)
{
    adopt_setting("MODE", GLOBAL, "{'mode':'READONLY'}");
    EXPECT(post("a", body(1)), -42205);
    adopt_setting("MODE", "", "{'mode':'READWRITE'}");
    EXPECT(post("a", body(1)), 1);
    EXPECT(post(":.x:a", body(1)), -42205);
    adopt_setting("MODE", GLOBAL, "{'mode':'READWRITE'}");
    adopt_setting("MODE", "", "{'mode':'READONLY'}");
    EXPECT(post(":.x:a", body(1)), -42205);
}

TEST(test_config__null_removes_a_setting)
{
    configure("", "{'compatibility':'NONE'}");
    configure("a", "{'compatibility':'FULL','compatibilityGroup':'major'}");
    configure("a", "{'compatibilityGroup':null}");
    ck_assert(config_of("a").forward && config_of("a").group.n < 0);
    configure("a", "{'compatibility':null}");
    ck_assert_str_eq(config_of("a").level.p, "NONE");
}

/* ---- metadata and rules -------------------------------------------------- */

TEST(test_annotations__of_the_configuration_are_merged)
{
    const char *sent = TEXT(
        "{%s,'metadata':{'properties':{'team':'own','tier':'own'}},"
        "'ruleSet':{'domainRules':[{'name':'r','expr':'own'}],"
        "'enableAt':'CLIENT'}}",
        schema(2));
    EXPECT(post("a", body(1)), 1);
    configure("a",
              "{'defaultMetadata':{'properties':{'team':'d','zone':'d'}},"
              "'overrideMetadata':{'properties':{'tier':'o'}},"
              "'defaultRuleSet':{'domainRules':[{'name':'r'},{'name':'s'}]}}");
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", sent), 2);
    const struct registry_schema *stored = version_of("a", 2)->schema;
    expect_json(stored->metadata,
                "{'properties':{'zone':'d','team':'own','tier':'o'}}");
    expect_json(stored->rule_set,
                "{'domainRules':[{'name':'s'},{'name':'r','expr':'own'}],"
                "'enableAt':'CLIENT'}");
    EXPECT(post("a", sent), 2);
    EXPECT(world.last.n_records, 0);
    EXPECT(send_body(REGISTRY_SET_CONFIG, "a", "{'defaultMetadata':[]}"),
           REGISTRY_INVALID_CONFIG);
}

/* ---- metadata ------------------------------------------------------------ */
static const char *with_property(const char *members, const char *name,
                                 const char *value)
{
    return TEXT("{%s,'metadata':{'properties':{'team':'db','%s':'%s'}}}",
                members, name, value);
}

/* Registers the n-th schema with a confluent:version, and returns its version.
 */
static int post_as(const char *subject, int n, const char *version)
{
    int id =
        post(subject, with_property(schema(n), "confluent:version", version));
    return id < 0 ? id : world.last.version;
}

TEST(test_version_property__a_fetched_schema_can_be_edited)
{
    EXPECT(post_as("a", 1, "1"), 1);
    EXPECT(post_as("a", 2, "1"), 2);
    ck_assert_int_eq(metadata_version(version_of("a", 2)->schema->metadata), 2);
    /* A repeated request, and an unedited schema, add nothing. */
    EXPECT(post_as("a", 2, "1"), 2);
    EXPECT(post_as("a", 1, "1"), 1);
    EXPECT(post_as("a", 1, "none"), 1);
    /* An edit that restores version 1, and a request for the next version. */
    EXPECT(post_as("a", 1, "2"), 3);
    EXPECT(post_as("a", 1, "4"), 4);
    EXPECT(post_as("copy", 1, "4"), 1);
    EXPECT(send_body(REGISTRY_SET_MODE, "imported", "{'mode':'IMPORT'}"),
           REGISTRY_OK);
    EXPECT(post("imported", with_property(TEXT("'id':90,%s", schema(1)),
                                          "confluent:version", "7")),
           90);
    EXPECT(world.last.version, 7);
}

TEST(test_version_property__may_be_on_one_side_only)
{
    const char *plain =
        TEXT("{%s,'metadata':{'properties':{'team':'db'}}}", schema(1));
    EXPECT(post_as("a", 1, "0"), 1);
    EXPECT(post("a", plain), 1);
    EXPECT(post("b", plain), 2);
    EXPECT(post_as("b", 1, "1"), 1);
    EXPECT(post_as("b", 1, "0"), 2);
}

/* Schemas with the top-level field `id`, and the nested field `inner`. */
static const char *const with_id[] = {
    "'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`id`,`type`:"
    "{`type`:`record`,`name`:`N`,`fields`:[{`name`:`inner`,`type`:`int`}]}}]}'",
    "'schemaType':'JSON','schema':'{`properties`:{`id`:{`properties`:"
    "{`inner`:{}}}}}'",
    "'schemaType':'PROTOBUF','schema':'syntax = `proto3`; message First {} "
    "message R { N id = 1; message N { bool inner = 1; } }'",
};

static int post_reserving(const char *subject, const char *members,
                          const char *names)
{
    return post(subject, with_property(members, "confluent:reserved", names));
}

TEST(test_reserved_fields__are_checked_at_any_level, 0, COUNT(with_id))
{
    EXPECT(post_reserving("unchecked", with_id[_i], "id"), 1);
    configure("", "{'validateFields':true}");
    configure("a", "{'compatibility':'NONE'}");
    EXPECT(post_reserving("unchecked", with_id[_i], "id"), 1);
    EXPECT(post_reserving("a", with_id[_i], "old,, id "), -409);
    CONTAINS(world.last.error.message, "id: The name is listed");
    EXPECT(post_reserving("a", with_id[_i], "inner, old"), 2);
    EXPECT(post_reserving("a", with_id[_i], "inner"), -409);
    CONTAINS(world.last.error.message, "old: The name is no longer reserved");
    EXPECT(post_reserving("a", with_id[_i], "old,f1,inner"), 3);
    /* A serializer sends no metadata, and inherits the names. */
    EXPECT(post("a", body(1)), -409);
    configure("a", "{'validateFields':false}");
    EXPECT(post("a", body(1)), 4);
}

/* ---- schemas ------------------------------------------------------------- */
static const char *old_avro(const char *more_fields)
{
    return TEXT(
        "{'schema':'{`type`:`record`,`name`:`Trip`,`namespace`:`ride-app`,"
        "`fields`:[{`name`:`note`,`type`:`string`,`default`:null}%s]}'}",
        more_fields);
}

TEST(test_avro__evolves_without_validation)
{
    EXPECT(post("a", old_avro("")), -42201);
    CONTAINS(world.last.error.message, "validateNewSchemas");
    adopt_setting("CONFIG", "", "{'validateNewSchemas':false}");
    EXPECT(post("a", old_avro("")), 1);
    EXPECT(post("a", old_avro(",{`name`:`km`,`type`:`int`}")), -409);
    EXPECT(post("a", old_avro(",{`name`:`note`,`type`:`int`}")), -42201);
    EXPECT(post("a", old_avro(",{`name`:`k-m`,`type`:`int`,`default`:0}")), 2);
}

TEST(test_avro__a_name_may_be_in_an_object)
{
    static const char pair[] =
        "{'schema':'[{`type`:`fixed`,`name`:`Tag`,`size`:2},"
        "{`type`:`array`,`items`:%s}]'}";
    EXPECT(post("a", TEXT(pair, "{`type`:`Tag`}")), 1);
    EXPECT(post("a", TEXT(pair, "`Tag`")), 1);
}

static const char *const lax_protobuf[] = {
    "package pg-west.sales; message Row { .pg-west.sales.Row next = 1; }",
    "package 9lives.2024.q1; message Row { 2024.q1.Row next = 1; }",
    "package message-bus; message Row { message-bus.Row next = 1; }",
    "message Row { string 2fa = 1; map<string, Row> by-name = 2; }",
    "message Row { string zip4 = 1; string zip_4 = 2; }",
    "import `check.proto`; message Row { int32 n = 1 [(check.min) = 1]; }",
    "message Row { enum A { NONE = 1; } enum B { NONE = 1; } }",
};

TEST(test_protobuf__accepts_what_confluent_accepts, 0, COUNT(lax_protobuf))
{
    const char *request = proto(lax_protobuf[_i]);
    EXPECT(post("a", request), 1);
    CONTAINS(world.last.warning, "Some tools will reject");
    EXPECT(post("a", request), 1);
    struct wire_str descriptor =
        registry_print(parsed("a"), SCHEMA_STYLE_SERIALIZED, &world.arena);
    ck_assert_int_gt(post("b", TEXT("{'schemaType':'PROTOBUF','schema':'%.*s'}",
                                    REGISTRY_STR(descriptor))),
                     0);
    struct wire_str stored = version_of("b", 1)->schema->text;
    ck_assert_ptr_null(strstr(TEXT("%.*s", REGISTRY_STR(stored)), "import"));
    configure("a", "{'normalize':true}");
    EXPECT(post("a", proto(TEXT("%s message More {}", lax_protobuf[_i]))),
           version_of("b", 1)->id + 1);
    (void)parsed("a");
}

static const char *const bad_protobuf[][2] = {
    {"import `cash.proto`; message Row { Cash c = 1; }", "cash.proto"},
    {"message Row { int32 a = 1; int32 a = 2; }", "already defined"},
    {"message Row { required int32 a = 1; }", "cannot be required"},
    {"message Row { map<float, Row> m = 1; }", "not a valid map"},
    {"package a-b..c;", "not a valid name"},
    {"message Row { int32 a = 1x; }", "a field number"},
};

TEST(test_protobuf__rejects_what_no_client_can_use, 0, COUNT(bad_protobuf))
{
    EXPECT(post("a", proto(bad_protobuf[_i][0])), -42201);
    CONTAINS(world.last.error.message, bad_protobuf[_i][1]);
}

TEST(test_protobuf__fields_with_one_json_name_stay_apart)
{
    static const char text[] = "{'zip_4':'a','zip4':'b'}";
    EXPECT(post("a", proto("message R { string zip_4 = 1; string zip4 = 2; }")),
           1);
    const struct parsed_schema *row = parsed("a");
    struct buffer bytes = {0}, json = {0};
    const char *why;
    ck_assert(row->format->encode(row, NULL, json_of(text), &bytes,
                                  &world.arena, &why));
    ck_assert(row->format->decode(
        row, (struct wire_bytes){bytes.data, (int32_t)bytes.size}, 100, &json,
        &world.arena, &why));
    expect_json((struct json_in){(const char *)json.data, json.size}, text);
    buffer_free(&bytes);
    buffer_free(&json);
}

TEST(test_import__stores_an_unparsable_schema_only_by_force)
{
    struct registry_write write = {
        .operation = REGISTRY_REGISTER,
        .subject = WIRE_STR("a"),
        .body = json_of(
            "{'id':7,'schemaType':'PROTOBUF','schema':'edition = `2023`;'}")};
    EXPECT(send_body(REGISTRY_SET_MODE, "", "{'mode':'IMPORT'}"), REGISTRY_OK);
    EXPECT(submit(write), REGISTRY_INVALID_SCHEMA);
    write.force = true;
    EXPECT(submit(write), REGISTRY_OK);
    struct wire_str stored = version_of("a", 1)->schema->text;
    ck_assert(wire_str_is(stored, "edition = \"2023\";"));
    EXPECT(post("b", "{'id':7,'schema':'{'}"), -42205);
}

/* ---- upgrades ------------------------------------------------------------ */
static enum registry_code send_mixed(enum registry_operation operation,
                                     const char *subject, const char *text)
{
    return submit((struct registry_write){.operation = operation,
                                          .subject = wire_str_of(subject),
                                          .body = json_of(text),
                                          .may_have_0_5 = true});
}

TEST(test_upgrade__stores_nothing_that_the_last_release_mishandles)
{
    const struct {
        enum registry_operation operation;
        const char *subject, *body;
    } writes[] = {{REGISTRY_SET_CONFIG, "a", "{'validateNewSchemas':true}"},
                  {REGISTRY_SET_CONFIG, "", "{'overrideRuleSet':{}}"},
                  {REGISTRY_SET_CONFIG, GLOBAL, "{'compatibility':'FULL'}"},
                  {REGISTRY_SET_MODE, GLOBAL, "{'mode':'READONLY'}"},
                  {REGISTRY_REGISTER, "a", proto(lax_protobuf[0])},
                  {REGISTRY_REGISTER, "a", proto("option (a-b.c) = 1;")}};
    for (int i = 0; i < COUNT(writes); i++) {
        EXPECT(
            send_mixed(writes[i].operation, writes[i].subject, writes[i].body),
            REGISTRY_NOT_PERMITTED);
        CONTAINS(world.last.error.message, "cluster finalize");
    }
    EXPECT(send_mixed(REGISTRY_REGISTER, "a", proto(lax_protobuf[4])),
           REGISTRY_OK);
}

/* ---- the report ---------------------------------------------------------- */
static void note(void *arg, const struct registry_difference *d)
{
    const char **list = arg;
    *list = TEXT("%s %d:%.*s", *list, (int)d->kind, REGISTRY_STR(d->scope));
}

TEST(test_differences__are_listed)
{
    const char *const versions[][2] = {{"fine", body(1)},
                                       {"old", old_avro("")},
                                       {"text", "{'schema':'?'}"},
                                       {":.x:a", body(1)}};
    const char *list = "";
    for (int i = 0; i < COUNT(versions); i++) {
        append(TEXT("{'keytype':'SCHEMA','subject':'%s','version':1}",
                    versions[i][0]),
               TEXT("{'id':%d,%s", i + 1, versions[i][1] + 1));
    }
    adopt_setting("CONFIG", "",
                  "{'compatibilityLevel':'FULL','validateRules':true}");
    registry_find_differences(world.state, true, note, (void *)&list);
    ck_assert_str_eq(list,
                     TEXT(" %d: %d::.x:a %d:old %d:text", DIFFERENCE_IGNORED,
                          DIFFERENCE_INHERITED, DIFFERENCE_NOT_EVOLVING,
                          DIFFERENCE_UNPARSABLE));
    EXPECT(post("fine", body(2)), 4);
}
