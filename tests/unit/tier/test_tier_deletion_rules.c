/* The pure parts of deletion: the rules, their state, and the inventory. */
#include "broker/tier/inventory.h"
#include "metadata/image/record.h"
#include "metadata/tier/owner_keys.h"
#include "tests/unit/support/runner/test.h"

#define ID(n) ((struct uuid){{n}})
#define COUNT(array) ((int)(sizeof(array) / sizeof *(array)))

static const struct tier_timing TIMING = {.interval_ms = 10, .delay_ms = 100};
static struct image *image;
static struct buffer batch;

static void apply_to(void *to, const uint8_t *data, size_t size)
{
    const log_index index = {image_version(to).v + 1};
    ck_assert_int_eq(image_apply(to, index, data, size, NULL, NULL), ERR_OK);
}

/* Applies the batch, and replaces the image with one loaded from its dump. */
static void commit(void)
{
    struct image *copy = image_new();
    apply_to(image, batch.data, batch.size);
    image_dump(image, apply_to, copy);
    image_free(image);
    image = copy;
    buffer_clear(&batch);
    record_batch_begin(&batch);
}

/* Generation 1 has the given tenure, and generation 2 is the current one. */
static void set_ownership(enum tier_tenure tenure, uint64_t clock_ms)
{
    const struct tier_record record = {
        .kind = TIER_RECORD_OWNERSHIP,
        .u.ownership = {clock_ms,
                        2,
                        {{.id = ID(1), .tenure = tenure},
                         {.id = ID(2), .tenure = TIER_CURRENT}}}};
    record_put_tier(&batch, &record);
    commit();
}

static void create(char id, const char *sources)
{
    struct image_partition partition = {.n_replicas = 1,
                                        .replicas = {{(replica_id)id, 1}}};
    struct image_topic topic = {.id = ID((uint8_t)id),
                                .name = (char[]){id, '\0'},
                                .n_partitions = 1,
                                .partitions = &partition};
    for (; *sources != '\0'; sources++) {
        tier_sources_add(&topic.tier_sources, &ID((uint8_t)*sources));
    }
    record_put_topic(&batch, &topic);
    record_put_topic_tiered(&batch, &topic.id, true);
    commit();
}

static void begin(void)
{
    image = image_new();
    record_batch_begin(&batch);
    record_put_cluster(&batch, &ID(9));
    set_ownership(TIER_SHARED, 1000);
    create('a', "");
}

static void end(void)
{
    buffer_free(&batch);
    image_free(image);
}

/* ---- objects ------------------------------------------------------------- */
static const struct {
    const char *what;
    int64_t end;
    uint64_t term, tombstone_ms;
    enum { UNLISTED, LISTED, GONE, ADOPTED } kind;
    enum tier_verdict verdict;
} OBJECTS[] = {
    {"live", 60, 5, 0, LISTED, TIER_KEEP},
    {"live, with a copy's tombstone", 60, 5, 800, LISTED,
     TIER_DELETE_TOMBSTONE},
    {"expired", 50, 5, 0, UNLISTED, TIER_PUT_TOMBSTONE},
    {"within the delay", 50, 5, 901, UNLISTED, TIER_KEEP},
    {"after the delay", 50, 5, 900, UNLISTED, TIER_DELETE_OBJECT},
    {"deleted", 50, 5, 900, GONE, TIER_DELETE_TOMBSTONE},
    {"a failed upload", 90, 3, 900, UNLISTED, TIER_DELETE_OBJECT},
    {"of a newer leader", 60, 6, 900, UNLISTED, TIER_KEEP},
    {"beyond the log's end", 91, 5, 0, UNLISTED, TIER_KEEP_UNLISTED},
    {"before a forced recovery", 51, 2, 0, UNLISTED, TIER_KEEP_UNLISTED},
    {"the same, expired", 50, 2, 0, UNLISTED, TIER_PUT_TOMBSTONE},
    {"adopted", 51, 5, 0, ADOPTED, TIER_KEEP_UNLISTED},
    {"adopted and expired", 50, 6, 900, ADOPTED, TIER_DELETE_OBJECT},
    {"the last owner's slower clock", 50, 5, 499, ADOPTED,
     TIER_DELETE_TOMBSTONE},
    {"the last owner's faster clock", 50, 5, 1001, ADOPTED,
     TIER_DELETE_TOMBSTONE},
};

TEST_CASE("rules", .timeout = 900, .setup = begin, .teardown = end);

TEST(test_rules__objects, 0, COUNT(OBJECTS))
{
    struct tier_sweep_facts sweep = {.generation.since_ms = 500,
                                     .timing = TIMING,
                                     .clock_ms = 1000,
                                     .term = {5},
                                     .recovery_term = {3},
                                     .log_start = 50,
                                     .committed_end = 90};
    sweep.generation.tenure =
        OBJECTS[_i].kind == ADOPTED ? TIER_ADOPTED : TIER_CURRENT;
    const struct tier_object_facts object = {
        .end = OBJECTS[_i].end,
        .term = {OBJECTS[_i].term},
        .stored = OBJECTS[_i].kind != GONE,
        .listed = OBJECTS[_i].kind == LISTED,
        .has_tombstone = OBJECTS[_i].tombstone_ms != 0,
        .tombstone_ms = OBJECTS[_i].tombstone_ms};
    ck_assert_msg(tier_judge_object(&sweep, &object) == OBJECTS[_i].verdict,
                  "%s", OBJECTS[_i].what);
}

TEST(test_rules__freeing_is_only_below_the_log_start)
{
    struct tier_sweep_facts sweep = {.term = {5}, .log_start = 50};
    ck_assert(tier_may_free_object(&sweep, 50, (raft_term_t){5}));
    ck_assert(!tier_may_free_object(&sweep, 50, (raft_term_t){6}));
    sweep.committed_end = 90; /* the sweep would delete a failed upload */
    ck_assert(!tier_may_free_object(&sweep, 51, (raft_term_t){5}));
    sweep.generation.tenure = TIER_ADOPTED;
    ck_assert(tier_may_free_object(&sweep, 50, (raft_term_t){6}));
    ck_assert(!tier_may_free_object(&sweep, 51, (raft_term_t){5}));
}

/* ---- folders ------------------------------------------------------------- */
/* The folders in which a topic may delete, as generation and topic: "1a 2a ".
 */
static const char *folders_of(const char *name)
{
    static char text[32];
    const struct tier_lineage user =
        tier_lineage_of(image_topic(image, name, 1));
    struct tier_folder folder;
    char *at = text;
    for (int cursor = 0; tier_next_folder(image, &user, &cursor, &folder);) {
        *at++ = (char)('0' + folder.generation.id.b[0]);
        *at++ = (char)folder.topic.b[0];
        *at++ = ' ';
    }
    *at = '\0';
    return text;
}

TEST(test_rules__only_owned_folders_with_one_user)
{
    create('b', "x");
    create('c', "y");
    ck_assert_str_eq(folders_of("b"), "2b ");
    set_ownership(TIER_ADOPTED, 1000);
    ck_assert_str_eq(folders_of("a"), "1a 2a ");
    ck_assert_str_eq(folders_of("b"), "1b 1x 2b ");
    create('d', "x");
    ck_assert_str_eq(folders_of("b"), "1b 2b ");
    create('e', "a");
    ck_assert_str_eq(folders_of("a"), "2a ");
    ck_assert_str_eq(folders_of("e"), "1e 2e ");
    ck_assert_str_eq(folders_of("c"), "1c 1y 2c ");
    create('f', "z");
    ck_assert_str_eq(folders_of("c"), "1c 1y 2c ");
    create('g', "vwy"); /* its source was itself attached */
    ck_assert_str_eq(folders_of("c"), "1c 2c ");
    ck_assert_str_eq(folders_of("g"), "1g 1v 1w 2g ");
}

TEST(test_rules__a_fork_owns_nothing)
{
    record_put_cluster(&batch, &ID(8));
    commit();
    ck_assert_ptr_null(image_tier_generation(image));
    ck_assert_str_eq(folders_of("a"), "");
}

TEST(test_rules__a_failback_does_not_forget_the_sources)
{
    create('b', "x");
    create('c', "x");
    record_put_mirror(&batch, &ID('b'),
                      &(struct image_mirror){.state = MIRROR_FAILED_OVER});
    set_ownership(TIER_ADOPTED, 1000);
    ck_assert_str_eq(folders_of("c"), "1c 2c ");
}

static bool purge_is_due(enum tier_tenure tenure, uint64_t clock_ms)
{
    set_ownership(tenure, clock_ms);
    ck_assert_int_eq(image_tier(image)->n_purges, 1);
    return tier_purge_is_due(image_tier(image), image_tier(image)->purges,
                             TIMING);
}

TEST(test_rules__a_purge_waits_again_after_an_adoption)
{
    record_put_topic_tiered(&batch, &ID('a'), false);
    record_put_topic_deleted(&batch, &ID('a'));
    ck_assert(!purge_is_due(TIER_SHARED, 1099));
    ck_assert(purge_is_due(TIER_SHARED, 1100));
    ck_assert(!purge_is_due(TIER_ADOPTED, 2000));
    ck_assert(purge_is_due(TIER_ADOPTED, 2100));
}

TEST(test_rules__a_forced_recovery_is_remembered)
{
    const struct image_move move = {.id = {ID('a'), 0},
                                    .n_target = 1,
                                    .n_origin = 1,
                                    .target = {{'a', 1}},
                                    .origin = {{'a', 1}},
                                    .alone = 'a',
                                    .alone_term = 7};
    record_put_move(&batch, &move);
    commit();
    ck_assert_uint_eq(tier_recovery_term(image_tier(image), &move.id).v, 7);
    record_put_topic_deleted(&batch, &ID('a'));
    commit();
    ck_assert_int_eq(image_tier(image)->n_recoveries, 0);
}

/* ---- the inventory ------------------------------------------------------- */
static struct tier_entry object_at(int64_t base, uint64_t nonce)
{
    return (struct tier_entry){.origin = {ID(9), ID(2), ID('a'), 0},
                               .base = {base},
                               .end = {base + 1},
                               .term = {1},
                               .nonce = nonce};
}

static void add(struct inventory *inventory, struct tier_entry entry,
                uint64_t tombstone_ms)
{
    char key[OBJECT_KEY_MAX];
    tier_entry_key(&entry, key);
    if (tombstone_ms != 0) {
        tier_tombstone_append(key, tombstone_ms);
    }
    inventory_add(inventory, key);
}

TEST(test_inventory__repeated_and_foreign_keys)
{
    struct tier_entry entry = object_at(0, 1), foreign = entry;
    struct inventory inventory = {.folders = {entry.origin}, .n_folders = 1};
    foreign.origin.partition = 1;
    add(&inventory, foreign, 0);
    inventory_add(&inventory, "notes.expired-0000000000000001");
    add(&inventory, entry, 5);
    add(&inventory, entry, 0);
    add(&inventory, entry, 7);
    add(&inventory, entry, 0);
    inventory_sort(&inventory);
    ck_assert(inventory_mark(&inventory, &entry));
    ck_assert_uint_eq(inventory.n_items, 2);
    ck_assert(inventory.items[0].facts.listed);
    ck_assert_uint_eq(inventory.items[0].facts.tombstone_ms, 7);
    ck_assert(!inventory.items[1].facts.stored);
    inventory_free(&inventory);
}

TEST(test_inventory__a_page_is_read_only_if_its_objects_differ, 0, 4)
{
    enum { EXACT, GAP, GAP_AND_ORPHAN, ORPHAN_PAGE };
    struct tier_entry page = object_at(0, 1);
    struct inventory inventory = {.folders = {page.origin}, .n_folders = 1};
    page.end.v = page.page_entries = TIER_PAGE_ENTRIES;
    add(&inventory, page, 0);
    for (int base = _i == GAP || _i == GAP_AND_ORPHAN; base < 20; base++) {
        add(&inventory, object_at(base, 1), 0);
    }
    if (_i >= GAP_AND_ORPHAN) {
        struct tier_entry orphan = _i == ORPHAN_PAGE ? page : object_at(3, 1);
        orphan.nonce++;
        add(&inventory, orphan, 0);
    }
    inventory_sort(&inventory);
    ck_assert(inventory_matches_page(&inventory, &page) == (_i == EXACT));
    inventory_free(&inventory);
}
