/* The pure parts of a backup: the copy of a partition against a model log that
 * changes between any two requests, and the manifest. */
#include "base/codec/be.h"
#include "base/crc32c.h"
#include "base/prng.h"
#include "partition/record/control_batch.h"
#include "tests/unit/support/runner/test.h"
#include "tools/commands/backup/log_copy.h"

#define OFFSETS 3000
#define FILES 4000
#define PRODUCERS 3
#define KEYS 12
#define OPEN INT64_MAX

/* One batch of one record. */
struct entry {
    int producer; /* -1: no transaction */
    enum control_type marker;
    /* The first offset of the batch's transaction, and the offset of that
     * transaction's marker. */
    int64_t first, decided;
    int key;
    bool tombstone, aborted, removed, cleaned;
};

static struct {
    struct prng prng;
    bool compacted;
    /* cleanup.policy is `delete` whenever the backup reads it. */
    bool policy_reverted;
    bool cannot_append;
    struct entry log[OFFSETS];
    int64_t start, end, generation, open[PRODUCERS];
    int64_t timestamp;
    struct log_copy copy;
    struct copy_sink sink;
    struct buffer files[FILES];
} w;

static int below(int64_t n)
{
    return (int)(prng_next(&w.prng) % (uint64_t)n);
}

/* ---- the model ----------------------------------------------------------- */
static int64_t last_stable(void)
{
    int64_t stable = w.end;
    for (int i = 0; i < PRODUCERS; i++) {
        stable = w.open[i] < stable ? w.open[i] : stable;
    }
    return stable;
}

static void append(int producer)
{
    struct entry *e = &w.log[w.end];
    *e = (struct entry){
        .producer = producer, .key = below(KEYS), .tombstone = below(3) == 0};
    if (producer >= 0) {
        e->first = w.open[producer] =
            w.open[producer] == OPEN ? w.end : w.open[producer];
        e->decided = OPEN;
    }
    if (producer >= 0 && e->first < w.end && below(3) == 0) {
        e->marker = below(3) == 0 ? CONTROL_ABORT : CONTROL_COMMIT;
        for (int64_t i = e->first; i <= w.end; i++) {
            if (w.log[i].producer == producer) {
                w.log[i].decided = w.end;
                w.log[i].aborted = e->marker == CONTROL_ABORT;
            }
        }
        w.open[producer] = OPEN;
    }
    w.end++;
}

static bool is_committed(const struct entry *e, int64_t cut)
{
    return e->marker == CONTROL_NONE && !e->aborted && e->decided < cut;
}

/* Compacts the model log as if delete.retention.ms were 0. */
static void compact(int64_t end)
{
    bool seen[KEYS] = {false};
    for (int64_t i = end - 1; i >= 0; i--) {
        struct entry *e = &w.log[i];
        e->removed = e->removed || !is_committed(e, OPEN) || seen[e->key] ||
                     e->tombstone;
        e->cleaned = true;
        seen[e->key] = seen[e->key] || is_committed(e, OPEN);
    }
    w.generation++;
}

static void change_log(void)
{
    for (int n = below(5); n > 0 && w.end < OFFSETS; n--) {
        append(below(PRODUCERS + 1) - 1);
    }
    int64_t to = last_stable() - below(10);
    if (below(12) == 0 && to > w.start) {
        if (w.compacted) {
            compact(to);
        } else {
            w.start = to;
        }
    }
}

static void put_batch(int64_t offset, struct buffer *out)
{
    const struct entry *e = &w.log[offset];
    struct batch_builder b;
    const uint8_t *batch = NULL;
    size_t size = 0;
    batch_builder_init(&b, CODEC_NONE);
    if (e->marker != CONTROL_NONE) {
        control_batch_make(&b, e->producer, 0,
                           &(struct control_batch){.type = e->marker}, 0,
                           &batch, &size);
    } else {
        b.producer_id = e->producer;
        b.attributes =
            e->producer >= 0 && !e->cleaned ? BATCH_TRANSACTIONAL : 0;
        batch_builder_add(&b, w.timestamp, "k", 1, "v", 1, NULL, 0);
        ck_assert_int_eq(batch_builder_finish(&b, &batch, &size), ERR_OK);
    }
    buffer_append(out, batch, size);
    put_i64(out->data + out->size - size, offset);
    batch_builder_free(&b);
}

static enum take_result fetch(void)
{
    static struct fetch_response_aborted_transaction aborted[OFFSETS];
    struct fetch_response_partition out = {.aborted_transactions = aborted};
    struct buffer records = {0};
    bool committed = w.copy.phase == PHASE_STABLE;
    int64_t limit = committed ? last_stable() : w.end;
    int left = 1 + below(16);
    for (int64_t i = log_copy_position(&w.copy); i < w.end; i++) {
        const struct entry *e = &w.log[i];
        if (!e->removed && i < limit && left-- > 0) {
            put_batch(i, &records);
        }
        if (committed && !e->removed && e->marker == CONTROL_ABORT) {
            aborted[out.n_aborted_transactions++] =
                (struct fetch_response_aborted_transaction){
                    .producer_id = e->producer, .first_offset = e->first};
        }
    }
    if (records.size == 0) {
        batch_write_empty((kafka_offset){limit - 1}, 0, 0,
                          buffer_reserve(&records, BATCH_HEADER_SIZE));
        buffer_added(&records, BATCH_HEADER_SIZE);
    }
    out.records =
        (struct wire_records){.p = records.data, .n = (int32_t)records.size};
    enum take_result result = log_copy_take(&w.copy, &out, &w.sink, 1);
    buffer_free(&records);
    return result;
}

static void aim(bool is_cut)
{
    struct backup_offsets_response_transaction open[PRODUCERS];
    struct backup_offsets_response_partition now = {
        .log_start_offset = w.start,
        .last_stable_offset = last_stable(),
        .high_watermark = w.end,
        .generation = w.generation,
        .open_transactions = open};
    for (int i = 0; i < PRODUCERS; i++) {
        if (w.open[i] != OPEN) {
            open[now.n_open_transactions++] =
                (struct backup_offsets_response_transaction){
                    .producer_id = i, .first_offset = w.open[i]};
        }
    }
    w.copy.compacted = w.compacted && !w.policy_reverted;
    log_copy_aim(&w.copy, &now, is_cut, 1);
}

/* ---- the command's side -------------------------------------------------- */
static enum write_result write_file(void *arg, int64_t file, int64_t position)
{
    ck_assert_int_lt(file, FILES);
    if (arg != NULL && below(30) == 0) {
        return WRITE_FAILED;
    }
    if (w.cannot_append && position > 0) {
        return WRITE_CANNOT_APPEND;
    }
    ck_assert_int_eq((int64_t)w.files[file].size, position);
    buffer_append(&w.files[file], w.sink.batches.data, w.sink.batches.size);
    return WRITE_DONE;
}

static void encode(struct buffer *out)
{
    struct backup_manifest_topic topic = {
        .name = WIRE_STR("t"), .partitions = &w.copy.saved, .n_partitions = 1};
    manifest_encode(&(struct backup_manifest){.number = 1,
                                              .next_file = w.sink.next_file,
                                              .topics = &topic,
                                              .n_topics = 1},
                    out);
}

static void restart_command(void)
{
    struct buffer bytes = {0};
    struct arena arena = {0};
    struct backup_manifest m;
    encode(&bytes);
    ck_assert_pstr_eq(manifest_decode(bytes.data, bytes.size, &arena, &m),
                      NULL);
    log_copy_inherit(&w.copy, m.topics->partitions);
    arena_free(&arena);
    buffer_free(&bytes);
}

static bool copy_under_load(bool is_cut)
{
    aim(is_cut);
    for (change_log(); w.copy.phase != PHASE_DONE; change_log()) {
        if (log_copy_position(&w.copy) < w.start) {
            return false;
        }
        enum take_result result = fetch();
        if (result == TAKE_WRITE_FAILED) {
            restart_command();
            return false;
        }
        ck_assert_int_eq(result, TAKE_ADVANCED);
    }
    return !w.copy.gap_after_cut || log_copy_confirm(&w.copy, w.generation);
}

static void check_snapshot(void)
{
    const struct backup_manifest_partition *p = &w.copy.saved;
    bool stored[OFFSETS] = {false};
    int64_t value[KEYS] = {0};
    int64_t expected[KEYS] = {0};
    ck_assert_int_eq(p->end_offset, w.copy.end_target);
    for (int32_t i = 0; i < p->n_files; i++) {
        const struct buffer *file = &w.files[p->files[i].number];
        ck_assert_uint_eq(crc32c(0, file->data, file->size),
                          (uint32_t)p->files[i].crc);
        for (size_t at = 0; at < file->size;
             at += BATCH_LOG_OVERHEAD + get_u32(file->data + at + 8)) {
            stored[get_i64(file->data + at)] = true;
        }
    }
    for (int64_t i = p->start_offset; i < w.end; i++) {
        const struct entry *e = &w.log[i];
        bool committed = i < p->end_offset && is_committed(e, p->end_offset);
        if (stored[i] != committed && (stored[i] || !w.compacted)) {
            ck_abort_msg("offset %d: stored %d", (int)i, stored[i]);
        }
        int64_t version = e->tombstone ? 0 : i + 1;
        expected[e->key] = committed ? version : expected[e->key];
        value[e->key] = stored[i] ? version : value[e->key];
    }
    ck_assert_mem_eq(value, expected, sizeof value);
}

static void begin(uint64_t seed)
{
    memset(&w, 0, sizeof w);
    prng_seed(&w.prng, seed);
    w.sink.write = write_file;
    for (int i = 0; i < PRODUCERS; i++) {
        w.open[i] = OPEN;
    }
}

static void end(void)
{
    for (int i = 0; i < FILES; i++) {
        buffer_free(&w.files[i]);
    }
    buffer_free(&w.sink.batches);
    log_copy_free(&w.copy);
}

static void copy_all(bool is_cut)
{
    for (aim(is_cut); w.copy.phase != PHASE_DONE;) {
        ck_assert_int_eq(fetch(), TAKE_ADVANCED);
    }
}

/* Returns the number of records copied. */
static int64_t append_and_back_up(int n)
{
    int64_t before = w.sink.records;
    for (int i = 0; i < n; i++) {
        append(-1);
    }
    restart_command();
    copy_all(true);
    check_snapshot();
    return w.sink.records - before;
}

TEST_CASE("backup", .timeout = 120);

/* ---- tests --------------------------------------------------------------- */

TEST(test_backup__each_snapshot_has_what_was_committed_at_its_cut, 0, 40)
{
    int snapshots = 0;
    begin((uint64_t)_i);
    w.compacted = _i % 2 == 0;
    w.policy_reverted = _i % 4 == 0;
    w.cannot_append = _i % 5 == 0;
    w.sink.arg = &w; /* makes some writes fail */
    while (w.end < OFFSETS) {
        if (copy_under_load(false) && copy_under_load(true)) {
            check_snapshot();
            snapshots++;
            restart_command();
        }
    }
    ck_assert_int_gt(snapshots, 20);
    end();
}

TEST(test_backup__only_new_records_are_copied_unless_the_log_went_back)
{
    begin(1);
    ck_assert_int_eq(append_and_back_up(100), 100);
    ck_assert_int_eq(append_and_back_up(0), 0);
    ck_assert_int_eq(append_and_back_up(10), 10);
    w.end = 50;
    ck_assert_int_eq(append_and_back_up(0), 50);
    w.timestamp++; /* Simulates different records at the same offsets. */
    ck_assert_int_eq(append_and_back_up(10), 60);
    end();
}

TEST(test_backup__tombstone_retention_is_lowered_during_the_copy)
{
    begin(1);
    w.compacted = true;
    w.copy.tombstone_ms = 1000;
    w.log[w.end++] = (struct entry){.producer = -1};
    copy_all(false);
    w.log[w.end++] = (struct entry){.producer = -1, .tombstone = true};
    compact(w.end);
    copy_all(false);
    w.copy.tombstone_ms = 0;
    copy_all(true);
    check_snapshot();
    end();
}

static const char *problem_of(const struct buffer *bytes, size_t size)
{
    struct arena arena = {0};
    struct backup_manifest m;
    const char *problem = manifest_decode(bytes->data, size, &arena, &m);
    arena_free(&arena);
    return problem;
}

TEST(test_backup__a_changed_manifest_is_rejected)
{
    struct buffer bytes = {0};
    begin(1);
    append_and_back_up(10);
    encode(&bytes);
    for (size_t i = 0; i < bytes.size; i++) {
        ck_assert_ptr_nonnull(problem_of(&bytes, i));
        bytes.data[i] ^= 1;
        ck_assert_ptr_nonnull(problem_of(&bytes, bytes.size));
        bytes.data[i] ^= 1;
    }
    ck_assert_ptr_null(problem_of(&bytes, bytes.size));
    put_i16(bytes.data + 8, MANIFEST_VERSION_ROLES + 1);
    put_u32(bytes.data + bytes.size - 4, crc32c(0, bytes.data, bytes.size - 4));
    ck_assert_ptr_nonnull(
        strstr(problem_of(&bytes, bytes.size), "newer release"));
    buffer_clear(&bytes);
    w.copy.saved.files->end_offset++;
    encode(&bytes);
    ck_assert_str_eq(problem_of(&bytes, bytes.size),
                     "its contents are invalid");
    buffer_free(&bytes);
    end();
}
