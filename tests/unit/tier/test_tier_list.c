/* The replicated list, its pages and their formats. */
#include <stdlib.h>

#include "base/limits.h"
#include "partition/tier/tier_list.h"
#include "partition/tier/tier_object.h"
#include "tests/unit/support/runner/test.h"

#define OFFSETS 10 /* in each object */

static struct tier_list list;
static kafka_offset log_start;
static struct buffer *pages; /* by nonce */
static size_t n_pages;

static void teardown(void)
{
    while (n_pages > 0) {
        buffer_free(&pages[--n_pages]);
    }
    free(pages);
    pages = NULL;
    log_start.v = 0;
    tier_list_free(&list);
}

static struct tier_entry object(int64_t number)
{
    /* Different origins make the encoded list as large as it can be. */
    return (struct tier_entry){.origin.partition = (int32_t)number,
                               .base = {number * OFFSETS},
                               .end = {(number + 1) * OFFSETS},
                               .bytes = 100};
}

static void apply(struct tier_change change)
{
    struct buffer b = {0};
    tier_change_put(&b, &change);
    if (tier_change_read(b.data, b.size - 1, &change) ||
        !tier_change_read(b.data, b.size, &change)) {
        ck_abort();
    }
    log_start =
        tier_list_apply(&list, &change, log_start, (kafka_offset){INT64_MAX});
    buffer_free(&b);
}

static void add(int64_t number, uint64_t version)
{
    apply((struct tier_change){
        .kind = TIER_ADD, .entry = object(number), .version = version});
}

static struct tier_change write_page(void)
{
    struct tier_change change = {.kind = TIER_FOLD, .entry.nonce = n_pages};
    if (n_pages % 1024 == 0) {
        void *grown = realloc(pages, (n_pages + 1024) * sizeof *pages);
        ck_assert_ptr_nonnull(grown);
        pages = grown;
    }
    pages[n_pages] = (struct buffer){0};
    tier_page_build(tier_list_foldable(&list), TIER_PAGE_ENTRIES, &change.entry,
                    &pages[n_pages++]);
    return change;
}

/* Returns the number of pages on the way to the object. */
static int find(int64_t number)
{
    kafka_offset offset = {number * OFFSETS};
    struct tier_entry e = *tier_entries_find(list.entries, list.count, offset);
    struct tier_page page;
    int depth = 0;
    for (; tier_entry_is_page(&e); depth++) {
        ck_assert_int_eq(tier_page_parse(&e, pages[e.nonce].data, &page),
                         ERR_OK);
        e = *tier_entries_find(page.entries, page.count, offset);
    }
    ck_assert_int_eq(e.origin.partition, number);
    return depth;
}

TEST_CASE("list", .timeout = 300, .teardown = teardown);

TEST(test_list__stays_small_with_100000_objects)
{
    uint32_t most = 0;
    for (int i = 0; i < 100000; i++) {
        add(i, 0);
        most = list.count > most ? list.count : most;
        while (tier_list_foldable(&list) != NULL) {
            apply(write_page());
        }
    }
    struct buffer b = {0};
    tier_list_put(&b, &list);
    struct reader r = codec_reader(b.data, b.size);
    tier_list_get(&r, &list);
    ck_assert(codec_done(&r));
    ck_assert_uint_eq(most, 61);
    ck_assert_uint_lt(b.size, 2100);
    for (int i = 0; i < 100000; i += 271) {
        ck_assert_int_le(find(i), 4);
    }
    buffer_free(&b);
}

TEST(test_list__a_full_list_can_be_stored_and_folded)
{
    struct buffer b = {0};
    for (uint32_t i = 0; i <= TIER_LIST_MAX; i++) {
        struct tier_change change = {.kind = TIER_ADD, .entry = object(i)};
        change.entry.page_entries = 2 + i;
        apply(change);
    }
    for (int64_t i = 0; i < TIER_FAULTS_MAX; i++) {
        tier_faults_add(&list.faults,
                        (struct tier_range){{2 * i}, {2 * i + 1}});
    }
    tier_list_put(&b, &list);
    ck_assert_uint_eq(b.size, TIER_LIST_BYTES_MAX);
    apply(write_page());
    ck_assert_uint_eq(list.count, TIER_LIST_MAX - TIER_PAGE_ENTRIES + 1);
    buffer_free(&b);
}

TEST(test_list__ignores_changes_that_do_not_fit)
{
    add(1, 5);
    ck_assert_uint_eq(list.count, 0);
    add(0, 5);
    add(0, 5);
    add(2, 5);
    ck_assert_uint_eq(list.count, 1);
    apply((struct tier_change){.kind = TIER_LOCAL_START, .offset = {7}});
    apply((struct tier_change){.kind = TIER_LOCAL_START, .offset = {11}});
    apply((struct tier_change){.kind = TIER_LOCAL_START, .offset = {3}});
    apply((struct tier_change){.kind = TIER_REWIND, .offset = {8}});
    apply((struct tier_change){.kind = TIER_CLEAR, .version = 4});
    ck_assert(list.count == 1 && list.local_start.v == 7 && log_start.v == 0);
    apply((struct tier_change){.kind = TIER_CLEAR, .version = 6});
    add(0, 5);
    ck_assert(list.count == 0 && log_start.v == 7);
    add(0, 7);
    ck_assert_uint_eq(list.count, 1);
}

TEST(test_list__entries_expire_while_their_page_is_written, 0,
     TIER_PAGE_ENTRIES + 1)
{
    for (int i = 0; i <= TIER_PAGE_ENTRIES; i++) {
        add(i, 0);
    }
    struct tier_change fold = write_page();
    log_start.v = (int64_t)_i * OFFSETS;
    tier_list_trim(&list, log_start);
    apply(fold);
    for (int i = _i; i <= TIER_PAGE_ENTRIES; i++) {
        ck_assert_int_eq(find(i), i < TIER_PAGE_ENTRIES);
    }
}

TEST(test_key__only_exact_keys_are_parsed, 0, 2)
{
    struct tier_entry e = object(3), parsed;
    char key[OBJECT_KEY_MAX] = "";
    e.nonce = UINT64_MAX;
    e.page_entries = (uint32_t)_i;
    tier_entry_key(&e, key);
    ck_assert(tier_key_parse(key, &parsed));
    ck_assert(parsed.nonce == e.nonce && parsed.end.v == e.end.v &&
              parsed.page_entries == e.page_entries);
    size_t size = strlen(key);
    key[size] = '.';
    ck_assert(!tier_key_parse(key, &parsed));
    while (size-- > 0) {
        key[size] = '\0';
        ck_assert(!tier_key_parse(key, &parsed));
    }
}

/* The largest sizes that an upload can have are valid (_i = 0). */
TEST(test_page__rejects_an_oversized_object_or_footer, 0, 3)
{
    struct tier_entry entries[] = {object(0), object(1)}, e = {0};
    struct tier_page page;
    struct buffer b = {0};
    entries[1].bytes = _i == 1 ? 1u << 30 : (256u << 20) + LIMIT_ENTRY_BYTES;
    entries[1].footer_size = _i == 2 ? 1u << 30 : 256u << 20;
    tier_page_build(entries, 2, &e, &b);
    ck_assert_int_eq(tier_page_parse(&e, b.data, &page),
                     _i == 0 ? ERR_OK : ERR_CORRUPT);
    buffer_free(&b);
}

TEST(test_footer__rejects_a_chunk_larger_than_any_batch, 0, 2)
{
    struct tier_builder builder = {.open.size =
                                       LIMIT_ENTRY_BYTES + (uint32_t)_i};
    struct tier_entry e = object(0);
    struct tier_footer footer;
    struct buffer b = {0};
    tier_builder_finish(&builder, &(struct tier_object_info){.name = "t-0"}, &e,
                        &b);
    ck_assert_int_eq(tier_footer_parse(&e, b.data, &footer),
                     _i == 0 ? ERR_OK : ERR_CORRUPT);
    tier_footer_free(&footer);
    buffer_free(&b);
}
