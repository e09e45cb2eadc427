/* Corruption of the last WAL write, which was reported as durable: recovery
 * restores it, reports what is missing, or fails. Recovery never silently
 * discards the write. */
#include "raft/log/wal_internal.h"
#include "tests/unit/support/crash/wal_model.h"
#include "tests/unit/support/in_child.h"
#include "tests/unit/support/runner/test.h"

#define RECEIPTS "/data/log/wal.receipts"
enum { SMALL = 900, LARGE = 70000, SECTOR = 512, NO_SUCH_READ = 50 };

static struct model m;

struct written {
    char path[512];
    uint64_t from, to;
};

static void setup(void)
{
    model_begin(&m, 5);
    m.calm = true;
    m.options.file_bytes = 1 << 20;
    m.options.bytes_max = 32 << 20;
    m.options.buffer_bytes_max = 8 << 20;
    m.options.bypass_bytes = 0;
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_run_us(&m, 3000000); /* the second file is ready by then */
}

static void teardown(void)
{
    model_end(&m);
}

/* Appends a vote and an entry in each of two Raft groups. */
static void append(struct env *env, void *size)
{
    (void)env;
    for (int g = 0; g < 2; g++) {
        if (!m.now.groups[g].exists) {
            model_create(&m, g);
        }
        model_term(&m, g, m.now.groups[g].term + 1, 1);
        model_entry(&m, g, g == 0 ? *(uint32_t *)size : 100);
    }
}

/* Returns as soon as the flush is durable, before any later WAL write confirms
 * it. */
static struct written write_flush(uint32_t size)
{
    uint64_t files = model_files_begun(&m);
    struct written w = {.from = wal_file_end(m.wal)};
    sim_node_call(m.node, 0, append, &size);
    while (m.durable < wal_position(m.wal)) {
        ck_assert(sim_step(m.sim));
    }
    w.from = model_files_begun(&m) > files ? 0 : w.from;
    w.to = wal_file_end(m.wal);
    wal_file_path(m.wal->dir, wal_file_current(m.wal)->number, w.path);
    return w;
}

/* Recovers three times, because each recovery replaces one of the receipts. */
static enum model_verdict recover(void)
{
    enum model_verdict first = model_open_damaged(&m);
    for (int again = 0; again < 2; again++) {
        model_crash(&m, SIM_DROP_ALL);
        if (model_open_damaged(&m) != first) {
            return MODEL_WRONG;
        }
    }
    return first;
}

static void erase(const struct written *w)
{
    for (uint64_t at = w->from; at < w->to; at += WAL_BLOCK) {
        (void)sim_disk_zero(m.node, w->path, at, WAL_BLOCK);
    }
}

struct corruption {
    const char *path;
    uint64_t at;
    size_t zeros; /* bytes to zero; 0: flip a bit instead */
};

static int corrupt_and_recover(void *arg)
{
    const struct corruption *c = arg;
    (void)(c->zeros > 0 ? sim_disk_zero(m.node, c->path, c->at, c->zeros)
                        : sim_disk_flip(m.node, c->path, c->at, c->at % 8));
    return (int)recover();
}

/* Corrupts the file and recovers in a child process, so the parent's disk is
 * unchanged. */
static int verdict_after(const char *path, uint64_t at, size_t zeros)
{
    int verdict =
        in_child(corrupt_and_recover, &(struct corruption){path, at, zeros});
    ck_assert_int_ge(verdict, 0);
    return verdict;
}

/* Writes flushes of this size, the last of which may start a file. */
static struct written write_and_crash(uint32_t size, bool starts_file)
{
    struct written w = write_flush(SMALL);
    for (int n = 0; n == 0 || (starts_file && w.from > 0); n++) {
        ck_assert_int_lt(n, 1000);
        w = write_flush(size);
    }
    model_crash(&m, SIM_DROP_ALL);
    return w;
}

TEST_CASE("wal_receipt", .timeout = 120, .setup = setup, .teardown = teardown);

TEST(test_receipt__a_small_flush_is_restored, 0, 2)
{
    struct written w = write_and_crash(SMALL, _i == 1);
    for (uint64_t at = w.from; at < w.from + 1500; at += 37) {
        ck_assert_int_eq(verdict_after(w.path, at, 0), MODEL_WHOLE);
    }
    erase(&w);
    ck_assert_int_eq(recover(), MODEL_WHOLE);
}

TEST(test_receipt__a_large_flush_is_salvaged, 0, 2)
{
    struct written w = write_and_crash(LARGE, _i == 1);
    ck_assert(!wal_receipt_goes_with_flush((uint32_t)(w.to - w.from), false));
    for (uint64_t at = w.from; at < w.from + 400; at += 17) {
        ck_assert_int_ne(verdict_after(w.path, at, 0), MODEL_WRONG);
    }
    for (uint64_t at = w.from; at < w.to; at += WAL_BLOCK) {
        ck_assert_int_ne(verdict_after(w.path, at, WAL_BLOCK), MODEL_WRONG);
    }
    ck_assert(sim_disk_flip(m.node, w.path, w.from + LARGE / 2, 0));
    ck_assert_int_eq(model_open_damaged(&m), MODEL_LACKS);
    ck_assert_int_eq(m.lacking, 1);
}

TEST(test_receipt__several_flushes_are_lost, 0, 3)
{
    write_flush(SMALL);
    struct written w = write_flush(_i == 1 ? LARGE : SMALL);
    for (int n = _i == 2 ? 2 : 1; n > 0; n--) {
        w.to = write_flush(SMALL).to;
    }
    model_crash(&m, SIM_DROP_ALL);
    erase(&w);
    const enum model_verdict expected[] = {MODEL_WHOLE, MODEL_LACKS,
                                           MODEL_REFUSED};
    ck_assert_int_eq(recover(), expected[_i]);
}

/* The next write and its receipt are torn. */
TEST(test_receipt__survives_a_power_failure_in_the_next_write)
{
    for (int round = 0; round < 40; round++) {
        struct written w = write_flush(SMALL);
        uint64_t last = m.now.groups[0].last;
        sim_node_call(m.node, 0, append, &(uint32_t){SMALL});
        model_run_us(&m, 30 + (uint64_t)round);
        model_crash(&m, SIM_TORN);
        w.to += WAL_BLOCK;
        erase(&w);
        ck_assert_int_eq(model_open(&m), ERR_OK);
        ck_assert_uint_ge(m.now.groups[0].last, last);
    }
}

TEST(test_receipt__is_not_needed_for_an_intact_flush, 0, 2)
{
    write_and_crash(_i == 0 ? SMALL : LARGE, false);
    for (uint64_t at = 0; at < 120; at += 9) {
        for (unsigned slot = 0; slot < WAL_RECEIPT_SLOTS; slot++) {
            ck_assert_int_eq(
                verdict_after(RECEIPTS, slot * WAL_RECEIPT_SLOT_BYTES + at, 0),
                MODEL_WHOLE);
        }
    }
    ck_assert_int_eq(env_file_unlink(sim_env(m.node, 0), RECEIPTS), ERR_OK);
    ck_assert_int_eq(recover(), MODEL_WHOLE);
}

/* Recovery must fail if the last flush before a restart is zeroed. WAL
 * positions jump at a restart, so the number of lost records is unknown. */
TEST(test_recovery__zeros_before_a_restart_are_corruption)
{
    struct written w = write_and_crash(SMALL, false);
    /* Each recovery replaces a receipt, until none has a copy of the flush. */
    for (unsigned k = 0; k < WAL_RECEIPT_SLOTS; k++) {
        ck_assert_int_eq(model_open(&m), ERR_OK);
        model_crash(&m, SIM_DROP_ALL);
    }
    ck_assert_int_eq(verdict_after(w.path, w.from, WAL_BLOCK), MODEL_REFUSED);
    ck_assert_int_eq(verdict_after(w.path, w.from + 2 * SECTOR, SECTOR),
                     MODEL_REFUSED);
}

/* Recovery reads the newest file more than once. */
TEST(test_recovery__one_bad_read_discards_nothing, 0, 24)
{
    struct written w = write_flush(SMALL);
    while (w.from > 0) {
        w = write_flush(400000);
    }
    model_crash(&m, SIM_DROP_ALL);
    for (int draw = 0; draw < _i / 3; draw++) {
        (void)prng_next(sim_prng(m.sim));
    }
    ck_assert(sim_disk_rot_read(m.node, w.path, 1 + (uint64_t)_i % 3));
    ck_assert_int_ne(model_open_damaged(&m), MODEL_WRONG);
}

static int fail_read_and_recover(void *nth)
{
    uint64_t before = sim_disk_ops(m.node, SIM_DISK_READ);
    sim_disk_fail_nth(m.node, SIM_DISK_READ, *(uint64_t *)nth);
    (void)model_open_damaged(&m);
    if (sim_disk_ops(m.node, SIM_DISK_READ) - before < *(uint64_t *)nth) {
        return NO_SUCH_READ;
    }
    model_crash(&m, SIM_DROP_ALL);
    return (int)recover();
}

/* Each read of a recovery fails in turn, those of the receipts included. */
TEST(test_recovery__one_read_error_discards_nothing, 0, 2)
{
    write_and_crash(_i == 0 ? SMALL : LARGE, false);
    uint64_t nth = 1;
    for (int verdict;
         (verdict = in_child(fail_read_and_recover, &nth)) != NO_SUCH_READ;
         nth++) {
        ck_assert_int_eq(verdict, MODEL_WHOLE);
    }
    ck_assert_uint_gt(nth, WAL_RECEIPT_SLOTS);
}

TEST(test_receipt__restores_an_attested_flush)
{
    struct written w = write_flush(SMALL);
    model_run_us(&m, 1000000);
    model_crash(&m, SIM_DROP_ALL);
    erase(&w);
    ck_assert_int_eq(recover(), MODEL_WHOLE);
}

/* The second vote is at each offset around a block boundary. */
TEST(test_recovery__a_corrupt_vote_is_never_taken_for_an_entry, 0, 20)
{
    uint32_t vote_at = 20 * WAL_BLOCK - 64 + WAL_FRAME_ALIGN * (uint32_t)_i;
    write_flush(LARGE); /* moves past the small first file */
    struct written w = write_and_crash(
        vote_at - WAL_FLUSH_HEADER - 2 * WAL_FRAME_HEADER, false);
    ck_assert_int_eq(verdict_after(w.path, w.from + vote_at + 9, 0),
                     MODEL_REFUSED);
}

static int recover_without_block(void *arg)
{
    const struct corruption *c = arg;
    ck_assert(sim_disk_bad_block(m.node, c->path, c->at));
    return (int)recover();
}

static int verdict_without_block(const char *path, uint64_t at)
{
    return in_child(recover_without_block, &(struct corruption){path, at, 0});
}

TEST(test_recovery__an_unreadable_block_is_corruption, 0, 4)
{
    struct written w = write_and_crash(_i < 2 ? SMALL : LARGE, _i % 2 == 1);
    for (uint64_t at = w.from; at < w.to; at += WAL_BLOCK) {
        int verdict = verdict_without_block(w.path, at);
        ck_assert_int_ne(verdict, MODEL_WRONG);
        ck_assert_int_eq(verdict, verdict_after(w.path, at, WAL_BLOCK));
    }
    ck_assert_int_eq(verdict_without_block(w.path, w.to), MODEL_WHOLE);
    ck_assert_int_eq(verdict_without_block(w.path, w.to + 3 * WAL_BLOCK),
                     MODEL_WHOLE);
    ck_assert_int_eq(verdict_without_block("/data/log/wal.meta", 0),
                     MODEL_WHOLE);
    /* Bad blocks in a row, in a file that has only zeros. */
    const char *spare = "/data/log/wal-00000002.log";
    if (_i % 2 == 0) { /* otherwise the last write has begun that file */
        ck_assert(sim_disk_bad_block(m.node, spare, 2 * (uint64_t)WAL_BLOCK));
        ck_assert_int_eq(verdict_without_block(spare, WAL_BLOCK), MODEL_WHOLE);
    }
}

/* Without its receipt, nothing shows that the write was not acknowledged. */
TEST(test_recovery__an_unreadable_write_is_never_taken_for_torn, 0, 8)
{
    struct written w = write_and_crash(_i % 2 == 0 ? SMALL : LARGE, _i / 2 % 2);
    for (unsigned slot = 0; slot < WAL_RECEIPT_SLOTS; slot++) {
        uint64_t at = slot * WAL_RECEIPT_SLOT_BYTES;
        ck_assert(_i < 4 ? sim_disk_bad_block(m.node, RECEIPTS, at)
                         : sim_disk_flip(m.node, RECEIPTS, at + 30, 0));
    }
    ck_assert_int_eq(verdict_without_block(w.path, w.from), MODEL_REFUSED);
    ck_assert_int_eq(verdict_without_block(w.path, w.to - 1), MODEL_REFUSED);
    ck_assert_int_eq(verdict_without_block(w.path, w.to + 3 * WAL_BLOCK),
                     MODEL_WHOLE);
}

static void write_other_meta(struct env *env, void *arg)
{
    uint8_t bytes[WAL_META_HEADER + 12];
    struct wal_meta meta = {
        .log_id = 1, .n_files = 1, .bytes = &(uint64_t){WAL_BLOCK}};
    (void)arg;
    wal_meta_encode(&meta, bytes);
    ck_assert_int_eq(
        env_file_write_whole(env, "/data/log/wal.meta", bytes, sizeof bytes),
        ERR_OK);
}

/* There is no checkpoint that would name the WAL. */
TEST(test_recovery__the_file_list_of_another_wal_discards_nothing)
{
    write_and_crash(SMALL, false);
    sim_node_call(m.node, 0, write_other_meta, NULL);
    ck_assert_int_eq(recover(), MODEL_REFUSED);
}
