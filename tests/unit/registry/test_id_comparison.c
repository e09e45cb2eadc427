/* Which schema ids keep their meaning between two registries. */
#include "registry/copy/id_comparison.h"
#include "tests/unit/registry/store_world.h"
#include "tests/unit/support/runner/test.h"

#define CENTS "{`type`:`fixed`,`name`:`Cents`,`size`:1}"
#define SHELF "{`type`:`fixed`,`name`:`Cents`,`size`:2}"
#define ORDER "{`type`:`array`,`items`:`Cents`}"

static struct registry_state *source, *target;

static void setup(void)
{
    world_open();
    source = registry_state_new();
    target = registry_state_new();
}

static void teardown(void)
{
    registry_state_release(source);
    registry_state_release(target);
    world_close();
}

/* Adds version 1 of the subject. `more` is empty, or members and a comma. */
static void put(struct registry_state *state, const char *subject, int id,
                const char *more, const char *schema)
{
    registry_state_apply(
        state, world.end++,
        quoted(TEXT("{'keytype':'SCHEMA','subject':'%s','version':1,'magic':1}",
                    subject)),
        quoted(TEXT("{'id':%d,%s'schema':'%s'}", id, more, schema)));
    ck_assert_int_eq(registry_state_stats(state)->unreadable, 0);
}

static const char *refers_to(const char *subject)
{
    return TEXT("'references':[{'name':'Cents','subject':'%s','version':1}],",
                subject);
}

/* Also checks that the records are read whenever they could be refused. */
static enum id_verdict verdict_as(const char *name, int id)
{
    struct id_comparison *c = id_comparison_new(source, target);
    const struct copied_topic topic = {WIRE_STR("t"), wire_str_of(name)};
    enum id_verdict verdict =
        id_compare_in_topic(c, topic, SIDE_VALUE,
                            &(struct schema_id){.number = id})
            .verdict;
    ck_assert(verdict < ID_MISSING || !id_comparison_covers_source(c));
    id_comparison_free(c);
    return verdict;
}

static enum id_verdict verdict(int id)
{
    return verdict_as("t", id);
}

TEST_CASE("id_comparison", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_ids__are_compared_by_schema)
{
    put(source, "a", 1, "", CENTS);
    put(target, "other", 1, "'deleted':true,", CENTS);
    put(source, "b", 2, "", CENTS);
    put(target, "b", 2, "", SHELF);
    put(source, "c", 3, "", CENTS);
    put(target, "c", 4, "", CENTS);
    ck_assert_int_eq(verdict(1), ID_SAME);
    ck_assert_int_eq(verdict(2), ID_DIFFERENT);
    ck_assert_int_eq(verdict(3), ID_MISSING);
    ck_assert_int_eq(verdict(4), ID_UNKNOWN);
    ck_assert_int_eq(verdict(5), ID_SAME);
}

TEST(test_formatting__is_the_only_difference_allowed)
{
    const char *proto = "'schemaType':'PROTOBUF',";
    put(source, "a", 1, "", CENTS);
    put(target, "a", 1, "", "{ `size`: 1, `name`: `Cents`, `type`: `fixed` }");
    put(source, "b", 2, proto, "syntax=`proto3`;message A{}message B{}");
    put(target, "b", 2, proto, "syntax = `proto3`; message A {} message B {}");
    put(source, "c", 3, proto, "syntax=`proto3`;message A{}message B{}");
    put(target, "c", 3, proto, "syntax=`proto3`;message B{}message A{}");
    put(source, "d", 4, "", "{`type`:`string`}");
    put(target, "d", 4, "'schemaType':'JSON',", "{`type`:`string`}");
    put(source, "e", 5, "", "invalid");
    put(target, "e", 5, "", "also invalid");
    /* A map's entry message takes a number among the nested messages. */
    put(source, "f", 6, proto,
        "syntax=`proto3`;message A{map<int32,bool> m=1;message N{}}");
    put(target, "f", 6, proto,
        "syntax=`proto3`;message A{message N{}map<int32,bool> m=1;}");
    ck_assert_int_eq(verdict(1), ID_SAME);
    ck_assert_int_eq(verdict(2), ID_SAME);
    for (int id = 3; id <= 6; id++) {
        ck_assert_int_eq(verdict(id), ID_DIFFERENT);
    }
}

TEST(test_references__count_by_what_they_lead_to)
{
    put(source, "money", 1, "", CENTS);
    put(target, "money", 1, "", SHELF);
    put(target, "moved", 9, "", CENTS);
    const char *const targets[] = {"moved", "money", "absent", "s5"};
    for (int id = 2; id <= 5; id++) {
        put(source, TEXT("s%d", id), id, refers_to("money"), ORDER);
        put(target, TEXT("s%d", id), id, refers_to(targets[id - 2]), ORDER);
        ck_assert_int_eq(verdict(id), id == 2 ? ID_SAME : ID_DIFFERENT);
    }
    put(source, "cycle", 6, refers_to("cycle"), ORDER);
    put(target, "cycle", 6, refers_to("cycle"), ORDER);
    ck_assert_int_eq(verdict(6), ID_SAME);
}

TEST(test_contexts__are_those_of_the_topics_subjects)
{
    put(source, "other-value", 1, "", SHELF);
    put(target, "other-value", 1, "", SHELF);
    put(source, ":.team:t-value", 1, "", CENTS);
    ck_assert_int_eq(verdict(1), ID_MISSING);
    put(target, ":.team:t-value", 1, "", CENTS);
    put(source, ":.far:other-value", 1, "", CENTS);
    ck_assert_int_eq(verdict(1), ID_SAME);
    ck_assert_int_eq(verdict_as("copy", 1), ID_OTHER_CONTEXT);
    put(target, "t-key", 1, "", SHELF);
    ck_assert_int_eq(verdict(1), ID_SAME);
    put(target, "t-value", 1, "", SHELF);
    ck_assert_int_eq(verdict(1), ID_OTHER_CONTEXT);

    put(source, "com.acme.A", 2, "", CENTS);
    put(target, "com.acme.A", 2, "", CENTS);
    ck_assert_int_eq(verdict(2), ID_SAME);
    put(source, ":.team:com.acme.B", 2, "", CENTS);
    put(target, ":.team:com.acme.B", 2, "", SHELF);
    ck_assert_int_eq(verdict(2), ID_DIFFERENT);
}
