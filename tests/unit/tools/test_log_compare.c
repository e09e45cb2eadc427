/* The comparison of `link verify`. A log is a string with three characters for
 * each offset: key, value, and a blank. The key '.' is a gap, and the value '-'
 * a tombstone. In place of the blank, 't' changes the timestamp and 'h' adds a
 * header. */
#include <string.h>

#include "tests/unit/support/runner/test.h"
#include "tools/commands/link/log_compare.h"

struct text_log {
    const char *text;
    int64_t position, end;
    struct compared_record record;
};

static void seek(void *reader, int64_t start, int64_t end)
{
    struct text_log *log = reader;
    log->position = start;
    log->end =
        end == COMPARE_TO_LOG_END ? (int64_t)(strlen(log->text) + 1) / 3 : end;
}

static const struct compared_record *next(void *reader)
{
    struct text_log *log = reader;
    while (log->position < log->end) {
        const char *at = log->text + 3 * log->position;
        log->record =
            (struct compared_record){.offset = log->position++,
                                     .timestamp = at[2] == 't',
                                     .key = {at, 1},
                                     .value = {at[1] == '-' ? NULL : at + 1, 1},
                                     .headers = {at[2] == 'h' ? at : NULL, 1}};
        if (at[0] != '.') {
            return &log->record;
        }
    }
    return NULL;
}

/* Offsets 0 to 3 are compared. */
static const struct {
    const char *source, *mirror;
    bool compacted;
    int records, count, offset;
    const char *reason;
} cases[] = {
    {"a1 .. b2 c-", "a1 .. b2 c-", false, 3, 0, 0, NULL},
    {"a1 b2 c3 d4 e5", "a1 b2 c3 d4 x9", false, 4, 0, 0, NULL},
    {"a1 b2 c3 d4", "a1 b9 c3 d9", false, 4, 2, 1, "values"},
    {"a1 b2 c3 d4", "a1 b2 c- d4", false, 4, 1, 2, "values"},
    {"a1 b2 c3 d4", "x1 b2 c3 d4", false, 4, 1, 0, "keys"},
    {"a1 b2 c3 d4", "a1 b2tc3 d4", false, 4, 1, 1, "timestamps"},
    {"a1 b2hc3 d4", "a1 b2 c3 d4", false, 4, 1, 1, "headers"},
    {"a1 b2 c3 d4", "a1 b2 c3 ..", false, 3, 1, 3, "mirror lacks"},
    {".. a2 c3 d4", "a1 a2 c3 d4", false, 3, 1, 0, "source lacks"},
    /* Compaction has removed different records on each side. */
    {".. b1 a2 b2", "a1 .. a2 b2", true, 2, 0, 0, NULL},
    {".. b1 .. c1", "a1 b1 a- c1", true, 2, 0, 0, NULL},
    /* The record that superseded the missing one is beyond the compared
     * offsets. */
    {".. b1 c1 d1 a2", "a1 b1 c1 d1", true, 3, 0, 0, NULL},
    {"a1 b1 c1 d1", ".. b1 c1 d1 a2", true, 3, 0, 0, NULL},
    /* The mirror missed a value, or a tombstone that may be gone since. */
    {"a1 b1 a2 d1", "a1 b1 .. d1", true, 3, 1, 2, "latest"},
    {"a1 b1 a- d1", "a1 b1 .. d1", true, 3, 1, 0, "latest"},
    {".. b1 .. d1 b2", "a1 b1 .. d1", true, 2, 1, 0, "latest"},
    {"a1 b1 c1 d1", ".. .. .. ..", true, 0, 4, 0, "latest"},
    {"a1 b1 c1 a2", "a9 b1 c1 a2", true, 4, 1, 0, "values"},
};

static void check_case(int i, size_t keys_max)
{
    struct text_log source = {.text = cases[i].source},
                    mirror = {.text = cases[i].mirror};
    struct log_differences found =
        log_compare(&(struct log_comparison){.end = 4,
                                             .compacted = cases[i].compacted,
                                             .keys_max = keys_max,
                                             .seek = seek,
                                             .next = next,
                                             .readers = {&source, &mirror}});
    ck_assert_int_eq(found.records, cases[i].records);
    ck_assert_int_eq(found.count, cases[i].count);
    if (found.count > 0) {
        ck_assert_int_eq(found.first_offset, cases[i].offset);
        ck_assert_ptr_nonnull(strstr(found.first_reason, cases[i].reason));
    }
}

TEST(test_log_compare__finds_exactly_the_differences, 0,
     sizeof cases / sizeof *cases)
{
    check_case(_i, LIMIT_COMPARED_KEYS);
}

TEST(test_log_compare__several_passes_give_the_same_result, 0,
     sizeof cases / sizeof *cases)
{
    check_case(_i, 1);
}
