/* The registry's rules: ids, versions, references, deletes, settings, and the
 * records of other registries. */
#include "base/mem.h"
#include "registry/store/settings.h"
#include "registry/store/state_impl.h"
#include "registry/store/limits.h"
#include "tests/unit/registry/store_world.h"
#include "tests/unit/support/runner/test.h"

#define EXPECT(actual, expected)                                               \
    do {                                                                       \
        int got = (int)(actual);                                               \
        ck_assert_msg(                                                         \
            got == (int)(expected), "got %d: %s", got,                         \
            world.last.error.message ? world.last.error.message : "no error"); \
    } while (0)

#define MONEY "'schema':'{`type`:`fixed`,`name`:`Money`,`size`:8}'"
#define PRICE                                                              \
    "'schema':'{`type`:`record`,`name`:`P`,`fields`:[{`name`:`m`,`type`:`" \
    "Money`}]}'"
#define BREAKING                                                               \
    "'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`x`,`type`:`int`" \
    "}]}'"

static const char *price(int money_version)
{
    return TEXT(
        "{" PRICE
        ",'references':[{'name':'Money','subject':'money','version':%d}]}",
        money_version);
}

static void configure(const char *scope, const char *settings)
{
    EXPECT(send_body(REGISTRY_SET_CONFIG, scope, settings), REGISTRY_OK);
}

static void set_mode(const char *scope, const char *mode)
{
    EXPECT(send_body(REGISTRY_SET_MODE, scope, TEXT("{'mode':'%s'}", mode)),
           REGISTRY_OK);
}

static const char *key(const char *subject, int version)
{
    return TEXT("{'keytype':'SCHEMA','subject':'%s','version':%d,'magic':1}",
                subject, version);
}

static const char *value(int id, const char *members)
{
    return TEXT("{'id':%d,%s}", id, members);
}

static void expect_bytes(struct wire_bytes actual, const char *expected)
{
    ck_assert_str_eq(TEXT("%.*s", actual.n, (const char *)actual.p),
                     (const char *)quoted(expected).p);
}

static const struct registry_stats *stats(void)
{
    return registry_state_stats(world.state);
}

TEST_CASE("store_rules", .timeout = 120, .setup = world_open,
          .teardown = world_close);

/* ---- ids and versions ---------------------------------------------------- */

TEST(test_register__writes_confluents_record)
{
    EXPECT(post("a", "{'schema':'{ `type`: `string` }'}"), 1);
    expect_bytes(world.last.records[0].key, key("a", 1));
    expect_bytes(world.last.records[0].value,
                 "{'subject':'a','version':1,'id':1,'schema':'`string`',"
                 "'deleted':false}");
    /* printf '"string"' | md5sum */
    ck_assert_ptr_nonnull(
        strstr(TEXT("%.*s", REGISTRY_STR(world.last.response)),
               "095d71cf-1255-6b9d-5e33-0ad575b3df5d"));
}

TEST(test_register__shares_ids_within_a_context)
{
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), 2);
    EXPECT(post("b", body(2)), 2);
    EXPECT(post(":.other:a", body(2)), 1);
    EXPECT(post("a", body(1)), 1);
    ck_assert(world.last.n_records == 0 && world.last.version == 1);
}

/* Redpanda #7609 */
TEST(test_register__finds_json_with_reordered_keys)
{
    EXPECT(
        post("a",
             "{'schemaType':'JSON','schema':'{`type`:`string`,`title`:`T`}'}"),
        1);
    EXPECT(
        post("a",
             "{'schemaType':'JSON','schema':'{`title`:`T`,`type`:`string`}'}"),
        1);
}

TEST(test_register__never_gives_one_guid_to_two_schemas)
{
    static const char text[] =
        "'schema':'{`type`:`array`,`items`:{`type`:`array`,`items`:[]}}'";
    EXPECT(post("a", TEXT("{%s}", text)), 1);
    EXPECT(post("b", TEXT("{'schemaType':'JSON',%s}", text)), -42201);
    ck_assert_ptr_nonnull(strstr(world.last.error.message, "GUID"));
}

TEST(test_register__rejects_bad_input)
{
    EXPECT(post("a", NULL), -42201);
    EXPECT(post("a", "{'schema':'{'}"), -42201);
    EXPECT(post("a", TEXT("{%s,'schemaType':'XML'}", schema(1))), -42201);
    EXPECT(post("a", TEXT("{%s,'schemaTagsToAdd':[1]}", schema(1))), -42201);
    EXPECT(post("a", TEXT("{%s,'metadata':{'tags':1}}", schema(1))), -42201);
    EXPECT(post("a", TEXT("{%s,'id':7}", schema(1))), -42205);
    EXPECT(post("a", TEXT("{'schema':'%*s'}", LIMIT_SCHEMA_BYTES + 1, "")),
           -42209);
    /* Redpanda #4297: an enum that is defined twice. */
    EXPECT(post("a",
                "{'schema':'[{`type`:`enum`,`name`:`E`,`symbols`:[`A`]},"
                "{`type`:`enum`,`name`:`E`,`symbols`:[`A`]}]'}"),
           -42201);
    static const char *const subjects[] = {"", ":.x:", "a\n", "__GLOBAL",
                                           "\xff"};
    for (size_t i = 0; i < sizeof subjects / sizeof *subjects; i++) {
        EXPECT(post(subjects[i], body(1)), -42208);
    }
    ck_assert_int_eq(world.end, 0);
}

/* Apicurio #2440 and #5790 */
TEST(test_references__of_protobuf_text_and_descriptors)
{
    static const char request[] =
        "{'schemaType':'PROTOBUF','schema':'%.*s','references':[%s%s]}";
    static const char import[] = "{'name':'m.proto','subject':'m','version':1}";
    struct wire_str text = WIRE_STR(
        "syntax = `proto3`; import public `m.proto`; message P { M m = 1; }");
    const char *why;
    EXPECT(post("m", "{'schemaType':'PROTOBUF','schema':'message M {}'}"), 1);
    EXPECT(post("p", TEXT(request, REGISTRY_STR(text), import, "")), 2);
    text = registry_print(
        registry_cache_parse(world.cache, world.state, version_of("p", 1),
                             &world.arena, &why),
        SCHEMA_STYLE_SERIALIZED, &world.arena);
    /* Confluent's Go client names a public import twice. */
    EXPECT(post("p",
                TEXT(request, REGISTRY_STR(text), import, TEXT(",%s", import))),
           2);
    EXPECT(post("p", body(1)), -409);
}

TEST(test_compatibility__follows_the_level)
{
    static const char optional[] =
        "{'schema':'{`type`:`record`,`name`:`R`,`fields`:[{`name`:`x`,"
        "`type`:`int`,`default`:0}]}'}";
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", "{" BREAKING "}"), -409);
    ck_assert_ptr_nonnull(strstr(world.last.error.message, "with version 1"));
    EXPECT(post("a", optional), 2);
    configure("", "{'compatibility':'backward_transitive'}");
    EXPECT(post("a", "{" BREAKING "}"), -409);
    configure("a", "{'compatibility':'FULL'}");
    EXPECT(post("a", "{" BREAKING "}"), 3);
    EXPECT(post("a", body(2)), -409);
    ck_assert_ptr_nonnull(strstr(world.last.error.message, "with version 3"));
    EXPECT(drop("a", 3, false), REGISTRY_OK);
    EXPECT(post("a", body(2)), 4);
}

TEST(test_metadata__is_inherited_and_groups_versions)
{
    configure("a", "{'compatibilityGroup':'major'}");
    EXPECT(post("a", TEXT("{%s,'metadata':{'properties':{'major':'1',"
                          "'confluent:version':'1'}},'ruleSet':{}}",
                          schema(1))),
           1);
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), 2);
    const struct registry_schema *second = version_of("a", 2)->schema;
    ck_assert(
        json_in_is(json_in_get(json_in_get(second->metadata, "properties"),
                               "confluent:version"),
                   "2"));
    ck_assert_ptr_nonnull(second->rule_set.p);
    EXPECT(post("a", "{" BREAKING "}"), -409);
    EXPECT(post("a", "{" BREAKING ",'version':9}"), -42201);
    EXPECT(post("a", "{" BREAKING ",'metadata':{'properties':{'major':'2'}}}"),
           3);
}

TEST(test_guid__covers_references_metadata_and_rules)
{
    append(key("a", 1),
           "{'id':1,'schema':'T','references':[{'name':'n','subject':'s',"
           "'version':1}],'metadata':{'sensitive':['z','y'],'properties':"
           "{'q':'2','p':'1'},'tags':{'f':['B','A']}},'ruleSet':{'domainRules':"
           "[{'expr':'e','name':'r','disabled':true}]}}");
    /* printf 'Tns\0\0\0\1\1fABp1q2yz\1re\1' | md5sum */
    struct uuid guid;
    ck_assert(registry_guid_read(
        WIRE_STR("b8430de8-2b67-2b80-535b-4dd557efbd98"), &guid));
    ck_assert_ptr_nonnull(registry_next_of_guid(world.state, &guid, NULL));
}

/* ---- references ---------------------------------------------------------- */

/* Apicurio #3203 */
TEST(test_references__are_part_of_the_identity)
{
    configure("", "{'compatibility':'NONE'}");
    EXPECT(post("money", "{" MONEY "}"), 1);
    EXPECT(
        post("money", "{'schema':'{`type`:`fixed`,`name`:`Money`,`size`:9}'}"),
        2);
    EXPECT(post("p", price(1)), 3);
    EXPECT(post("p", price(2)), 4);
    EXPECT(post("p", price(-1)), 4);
    EXPECT(post("p", price(3)), -42201);
    EXPECT(post("p",
                "{'schema':'{`type`:`record`,`name`:`P`,`fields`:[{`name`:`m`,"
                "`type`:{`type`:`fixed`,`name`:`Money`,`size`:8}}]}'}"),
           3);
}

TEST(test_references__block_deletes)
{
    EXPECT(post("money", "{" MONEY "}"), 1);
    EXPECT(post("p", price(1)), 2);
    EXPECT(drop("money", 1, false), REGISTRY_REFERENCED);
    EXPECT(drop("money", 0, false), REGISTRY_REFERENCED);
    EXPECT(drop("p", 0, false), REGISTRY_OK);
    EXPECT(drop("money", 0, false), REGISTRY_OK);
    EXPECT(drop("money", 0, true), REGISTRY_REFERENCED);
    EXPECT(post("money", "{" MONEY "}"), 1);
    ck_assert_ptr_nonnull(version_of("money", 1));
    EXPECT(drop("p", 0, true), REGISTRY_OK);
    EXPECT(drop("money", 1, true), REGISTRY_OK);
}

TEST(test_references__in_a_circle_are_an_error)
{
    append(key("money", 1),
           value(1, MONEY
                 ",'references':[{'name':'M','subject':'money','version':1}]"));
    EXPECT(post("p", price(1)), -42201);
    ck_assert_ptr_nonnull(strstr(world.last.error.message, "circular"));
}

TEST(test_cache__notices_a_replaced_reference)
{
    const char *why;
    EXPECT(post("money", "{" MONEY "}"), 1);
    EXPECT(post("p", price(1)), 2);
    for (int size = 8; size < 10; size++) {
        append(key("money", 1),
               value(size, TEXT("'schema':'{`type`:`fixed`,`name`:`Money`,"
                                "`size`:%d}'",
                                size)));
        const struct parsed_schema *parsed = registry_cache_parse(
            world.cache, world.state, version_of("p", 1), &world.arena, &why);
        struct wire_str text =
            registry_print(parsed, SCHEMA_STYLE_RESOLVED, &world.arena);
        ck_assert_ptr_nonnull(
            strstr(TEXT("%.*s", REGISTRY_STR(text)), TEXT(":%d}", size)));
        registry_cache_unpin(world.cache);
    }
}

/* ---- deletes ------------------------------------------------------------- */

TEST(test_delete__is_soft_and_then_permanent)
{
    EXPECT(drop("a", 0, false), REGISTRY_NO_SUBJECT);
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), 2);
    configure("a", "{'compatibility':'NONE'}");
    EXPECT(drop("a", 3, false), REGISTRY_NO_VERSION);
    EXPECT(drop("a", 1, true), REGISTRY_VERSION_NOT_SOFT_DELETED);
    EXPECT(drop("a", 0, true), REGISTRY_SUBJECT_NOT_SOFT_DELETED);
    EXPECT(drop("a", 1, false), REGISTRY_OK);
    EXPECT(drop("a", 1, false), REGISTRY_VERSION_SOFT_DELETED);
    EXPECT(post("a", body(1)), 1);
    ck_assert(world.last.version == 3 && version_of("a", 1) == NULL);
    EXPECT(drop("a", 0, false), REGISTRY_OK);
    ck_assert(wire_str_is(world.last.response, "[2,3]"));
    EXPECT(drop("a", 0, false), REGISTRY_SUBJECT_SOFT_DELETED);
    EXPECT(drop("a", 2, true), REGISTRY_OK);
    ck_assert(
        !registry_config_of(world.state, WIRE_STR("a"), &world.arena).backward);
    EXPECT(drop("a", REGISTRY_LATEST, true), REGISTRY_OK);
    ck_assert(
        registry_config_of(world.state, WIRE_STR("a"), &world.arena).backward);
    compact();
    ck_assert_int_eq(stats()->bytes, 0);
    EXPECT(post("a", body(2)), 3);
}

TEST(test_delete__of_a_large_subject_takes_several_batches)
{
    const char *subject = TEXT("%0900d", 0);
    for (int i = 1; i <= 1500; i++) {
        append(key(subject, i), value(i, "'schema':'x','deleted':true"));
    }
    int batches = 0;
    do {
        EXPECT(drop(subject, 0, true), REGISTRY_OK);
        batches++;
    } while (world.last.partial);
    ck_assert(batches > 1 && stats()->versions == 0);
}

/* ---- settings ------------------------------------------------------------ */

TEST(test_config__rejects_what_is_not_implemented)
{
    static const char *const invalid[] = {"{'compatibility':'SOME'}",
                                          "{'validateRules':true}",
                                          "{'validateFields':1}",
                                          "{'defaultRuleSet':{'rules':[]}}",
                                          "{'compatibilityPolicy':'LENIENT'}",
                                          "{'normalize':'yes'}",
                                          "{'alias':'b'}",
                                          "[]"};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) {
        EXPECT(send_body(REGISTRY_SET_CONFIG, "", invalid[i]),
               REGISTRY_INVALID_CONFIG);
    }
    append("{'keytype':'CONFIG','subject':null,'magic':0}",
           "{'compatibilityLevel':'NONE','validateRules':true}");
    configure("", "{'normalize':true,'validateFields':false}");
    ck_assert(
        !registry_config_of(world.state, WIRE_STR("a"), &world.arena).backward);
    EXPECT(post("a", body(1)), 1);
}

TEST(test_mode__read_only_still_finds_versions)
{
    EXPECT(post("a", body(1)), 1);
    set_mode("", "READONLY");
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), -42205);
    EXPECT(drop("a", 0, false), REGISTRY_NOT_PERMITTED);
    set_mode("a", "READWRITE");
    EXPECT(post("a", body(2)), 2);
    set_mode("", "READONLY_OVERRIDE");
    EXPECT(post("a", body(3)), -42205);
    EXPECT(
        submit((struct registry_write){.operation = REGISTRY_SET_MODE,
                                       .subject = WIRE_STR("a"),
                                       .body = json_of("{'mode':'IMPORT'}")}),
        REGISTRY_NOT_PERMITTED);
}

TEST(test_import__keeps_ids_versions_and_text)
{
    set_mode("", "IMPORT");
    EXPECT(post("a", body(1)), -42205);
    EXPECT(post("a", "{'id':50,'version':7,'schema':'{`type`: `int`}'}"), 50);
    ck_assert(
        wire_str_is(version_of("a", 7)->schema->text, "{\"type\": \"int\"}"));
    EXPECT(post("b", "{'id':50,'schema':'`int`'}"), 50);
    EXPECT(post("c", TEXT("{'id':50,%s}", schema(1))), -42205);
    EXPECT(post("a", TEXT("{'id':51,'version':7,%s}", schema(1))), -42207);
    EXPECT(post("d", "{'id':50,'schema':'`int`','deleted':true}"), 50);
    ck_assert(version_of("d", 1)->deleted);
    /* Redpanda #24782 */
    EXPECT(post("a", TEXT("{'id':2147483648,%s}", schema(1))), -42201);
    EXPECT(post("a", TEXT("{'id':9,'version':2147483647,%s}", schema(1))), 9);
    EXPECT(post(":.full:a", TEXT("{'id':2147483647,%s}", schema(1))),
           INT32_MAX);
    set_mode("", "READWRITE");
    EXPECT(post("a", body(2)), -42202);
    EXPECT(post(":.full:a", body(2)), -42205);
    EXPECT(post("c", body(2)), 51);
}

static enum registry_code post_as(const char *user, int n)
{
    return submit((struct registry_write){.operation = REGISTRY_REGISTER,
                                          .subject = WIRE_STR("shared"),
                                          .body = json_of(body(n)),
                                          .creator = user});
}

TEST(test_creator__alone_adds_versions)
{
    EXPECT(post_as("ann", 1), REGISTRY_OK);
    EXPECT(post_as("bob", 1), REGISTRY_OK);
    EXPECT(post_as("bob", 2), REGISTRY_DENIED);
    EXPECT(post_as("ann", 2), REGISTRY_OK);
    EXPECT(drop("shared", 0, false), REGISTRY_OK);
    EXPECT(post_as("bob", 1), REGISTRY_DENIED);
    EXPECT(drop("shared", 0, true), REGISTRY_OK);
    EXPECT(post_as(NULL, 1), REGISTRY_OK);
    EXPECT(post_as("ann", 2), REGISTRY_DENIED);
}

TEST(test_subject__names_its_topic)
{
    static const char *const cases[][2] = {
        {"a-b-value", "a-b"},      {":.x:t-key", "t"},
        {"t-com.acme.Order", "t"}, {"-value", NULL},
        {"com.acme.Order", NULL},  {"my-types.proto", NULL},
        {"a/b-value", NULL},       {"shared-money", NULL}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        ck_assert(
            wire_str_is(subject_topic(wire_str_of(cases[i][0])), cases[i][1]));
    }
}

/* ---- other registries' records ------------------------------------------- */

/* Karapace #89 */
TEST(test_adopted__schemas_are_found_however_they_are_printed)
{
    append(key("a", 1),
           value(40,
                 "'schema':'{`fields`: [{`default`: 0, `name`: `f1`, `type`: "
                 "{`type`: `int`}}], `name`: `R`, `type`: `record`}','ts':5"));
    append(key("a", 2), value(41, "'schema':'not Avro'"));
    EXPECT(post("a", body(1)), 40);
    EXPECT(post("a", "{'schema':'not Avro'}"), 41);
    EXPECT(post("a", body(2)), -409);
    EXPECT(drop("a", 1, false), REGISTRY_OK);
    ck_assert_ptr_nonnull(strstr(TEXT("%.*s", world.last.records[0].value.n,
                                      world.last.records[0].value.p),
                                 ",\"ts\":5,"));
}

/* Karapace #462, Redpanda #17091 */
TEST(test_adopted__tombstone_needs_no_soft_delete)
{
    append(key("a", 1), value(1, schema(1)));
    append(key("a", 1), NULL);
    append(key("b", 1), NULL);
    ck_assert(stats()->versions == 0 && stats()->unreadable == 0);
    EXPECT(post("a", body(1)), 2);
}

/* Confluent #2961 and #4420 */
TEST(test_adopted__old_spellings_stay_deleted)
{
    append("{'subject':'a','version':1,'magic':0,'keytype':'SCHEMA'}",
           value(1, schema(1)));
    append(
        "{'keytype':'SCHEMA','subject':'a','version':1,'magic':1,'seq':1,'node'"
        ":0}",
        value(1, schema(1)));
    EXPECT(drop("a", 1, false), REGISTRY_OK);
    EXPECT(drop("a", 1, true), REGISTRY_OK);
    compact();
    ck_assert_int_eq(stats()->versions, 0);
}

TEST(test_adopted__lost_races_and_unknown_keys_are_skipped)
{
    append("{'keytype':'SCHEMA','subject':'a','version':1,'seq':7}",
           value(1, schema(1)));
    append("{'keytype':'NOOP','magic':0}", "");
    append("{'keytype':'CONTEXT','context':'.x'}", "{}");
    append("{'keytype':'ASSOC'}", "?");
    ck_assert(stats()->versions == 0 && stats()->unreadable == 0 &&
              stats()->unknown_records == 1);
}

TEST(test_adopted__cleared_versions_do_not_return)
{
    append(key("a", 5), value(9, schema(1)));
    append("{'keytype':'DELETE_SUBJECT','subject':'a','magic':0}",
           "{'version':5}");
    append("{'keytype':'CLEAR_SUBJECT','subject':'a','magic':0}", "{}");
    ck_assert_int_eq(stats()->versions, 0);
    EXPECT(post("a", body(2)), 10);
    EXPECT(drop("a", 0, false), REGISTRY_OK);
    compact();
    ck_assert_ptr_null(version_of("a", 5));
}

TEST(test_ids__the_first_of_two_schemas_keeps_the_id)
{
    append(key("a", 1), value(1, schema(1)));
    append(key("b", 1), value(1, schema(2)));
    ck_assert(stats()->id_conflicts == 1 && version_of("b", 1) == NULL);
    /* This moves the first schema's record behind the second's. */
    EXPECT(drop("a", 1, false), REGISTRY_OK);
    compact();
    ck_assert(version_of("a", 1) != NULL && version_of("b", 1) == NULL);
    ck_assert_int_eq(stats()->id_conflicts, 0);
}

TEST(test_ids__an_unreadable_record_blocks_writes)
{
    EXPECT(post("a", body(1)), 1);
    const int64_t next = stats()->last_offset + 1;
    append(key("a", 2), "{'id':2,'sch");
    append("garbage", NULL);
    ck_assert(stats()->unreadable == 2 &&
              stats()->first_unreadable_offset == next);
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), -50001);
    EXPECT(send_body(REGISTRY_SKIP_UNREADABLE, "", NULL), REGISTRY_OK);
    compact();
    ck_assert_int_gt(post("a", body(2)), 100000);
}

TEST(test_ids__a_new_lineage_skips_a_range_once)
{
    EXPECT(post(":.x:a", body(1)), 1);
    world.lineage = (struct uuid){{1, 2, 3}};
    int first = post("a", body(2));
    ck_assert_int_gt(first, 100000);
    compact();
    EXPECT(post("a", body(3)), first + 1);
    EXPECT(post(":.lost:a", body(3)), first);
    world.lineage.b[0]++;
    ck_assert_int_gt(post(":.x:a", body(4)), first + 100000);
}

/* ---- size ---------------------------------------------------------------- */

TEST(test_memory__is_within_three_times_the_schemas)
{
    enum { N = 20000, SIZE = 250 };
    struct registry_record *records =
        arena_array(&world.arena, N, sizeof *records);
    for (int i = 0; i < N; i++) {
        records[i] = (struct registry_record){
            quoted(key(TEXT("some-topic-%d-value", i / 10), i % 10 + 1)),
            quoted(value(i + 1, TEXT("'schema':'%0*d'", SIZE, i)))};
    }
    struct mem_arena *memory = mem_arena_new(),
                     *before = mem_arena_enter(memory);
    for (int i = 0; i < N; i++) {
        registry_state_apply(world.state, i, records[i].key, records[i].value);
    }
    mem_arena_enter(before);
    ck_assert_int_eq(stats()->versions, N);
    ck_assert_uint_le(mem_arena_bytes(memory), (size_t)3 * N * SIZE);
    registry_state_release(world.state);
    world.state = NULL;
    ck_assert_uint_eq(mem_arena_bytes(memory), 0);
    mem_arena_drop(memory);
}

TEST(test_memory__a_full_registry_takes_no_version)
{
    EXPECT(post("a", body(1)), 1);
    world.bytes_max = world.state->stats.bytes - 1;
    EXPECT(post("a", body(1)), 1);
    EXPECT(post("a", body(2)), -42209);
    EXPECT(drop("a", 0, false), REGISTRY_OK);
}

TEST(test_memory__a_full_subject_stops_no_other)
{
    enum { SIZE = 800000 };
    int n = 0;
    configure("a", "{'compatibility':'NONE'}");
    while (n < 100 && post("a", TEXT("{'schema':'{`type`:`int`,`p`:`%0*d`}'}",
                                     SIZE, n)) > 0) {
        n++;
    }
    EXPECT(world.last.error.code, REGISTRY_TOO_LARGE);
    EXPECT(n, LIMIT_REGISTRY_SUBJECT_BYTES / SIZE + 1);
    EXPECT(post("b", body(1)), n + 1);
}

TEST(test_memory__counts_references_in_a_long_context)
{
    const char *references = "{'name':'r','subject':'s','version':1}";
    for (int i = 2; i <= 200; i++) {
        references =
            TEXT("%s,{'name':'r','subject':'s','version':%d}", references, i);
    }
    const struct registry_record record = {
        quoted(key(TEXT(":.%01000d:a", 0), 1)),
        quoted(value(1, TEXT("%s,'references':[%s]", schema(1), references)))};
    struct mem_arena *memory = mem_arena_new(),
                     *before = mem_arena_enter(memory);
    registry_state_apply(world.state, 0, record.key, record.value);
    mem_arena_enter(before);
    ck_assert_uint_le(mem_arena_bytes(memory),
                      (size_t)stats()->bytes * 11 / 10);
    registry_state_release(world.state);
    world.state = NULL;
    mem_arena_drop(memory);
}

TEST(test_memory__limits_parsed_references)
{
    const char *patterns = "{}", *references = "";
    for (int i = 0; i < 200; i++) {
        patterns = TEXT("%s,{`pattern`:`(abc){999}`}", patterns);
    }
    for (int i = 1; i <= 100; i++) {
        append(key("part", i), value(i, TEXT("'schemaType':'JSON','schema':'{`"
                                             "title`:`%d`,`allOf`:[%s]}'",
                                             i, patterns)));
        references = TEXT("%s%s{'name':'%d','subject':'part','version':%d}",
                          references, i > 1 ? "," : "", i, i);
    }
    int id = post("all",
                  TEXT("{'schemaType':'JSON','schema':'{}','references':[%s]}",
                       references));
    EXPECT(id, -42201);
    ck_assert_ptr_nonnull(strstr(world.last.error.message, "MiB of memory"));
}

/* The cache is too small for the reference, so each version parses it again. */
TEST(test_compatibility__limits_the_work_for_all_versions)
{
    enum { SIZE = 800000, N = LIMIT_REGISTRY_CHECK_WORK / SIZE + 2 };
    append(
        key("part", 1),
        value(1,
              TEXT("'schema':'{`type`:`fixed`,`name`:`F`,`size`:1,`p`:`%0*d`}'",
                   SIZE, 0)));
    for (int i = 1; i <= N; i++) {
        append(key("a", i), value(i + 1, TEXT("%s,'references':[{'name':'F','"
                                              "subject':'part','version':1}]",
                                              schema(i))));
    }
    configure("a", "{'compatibility':'BACKWARD_TRANSITIVE'}");
    struct registry_error error = {0};
    struct registry_verdict verdict;
    struct registry_proposal p = {.state = world.state,
                                  .cache = world.cache,
                                  .arena = &world.arena,
                                  .error = &error,
                                  .subject = WIRE_STR("a")};
    ck_assert(proposal_read(&p, json_of(body(0))) && proposal_prepare(&p));
    proposal_check(&p, NULL, &verdict);
    ck_assert(!verdict.compatible);
    ck_assert_ptr_nonnull(strstr(verdict.messages[0], "TOO_MANY_VERSIONS"));
}

TEST(test_adopted__a_value_of_any_json_type_is_only_unreadable)
{
    static const char *const values[] = {"[3,1]", "7", "'text'", "null"};
    for (int i = 0; i < 4; i++) {
        append(key("a", 1), values[i]);
        EXPECT(stats()->unreadable, i + 1);
    }
}
