/* The write-ahead log: its bytes, what it recovers, what it refuses. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/env/disk_space.h"
#include "base/mem.h"
#include "raft/limits.h"
#include "raft/log/wal_receipt.h"
#include "tests/unit/support/crash/wal_model.h"

/* By then an idle WAL has attested its last flush. */
#define ATTESTED_US ((LIMIT_WAL_ATTEST_MS + 16) * UINT64_C(1000))

static struct model m;

/* ---- bytes --------------------------------------------------------------- */
START_TEST(test_format__frame_is_bound_to_its_place)
{
    uint8_t bytes[128] = {0};
    struct wal_frame in = {.type = WAL_FRAME_ENTRY,
                           .entry_type = ENTRY_DATA,
                           .group = model_group_id(-3),
                           .size = 5,
                           .index = 7,
                           .term = UINT64_MAX,
                           .payload_crc = crc32c(0, "hello", 5)};
    struct wal_frame out;
    memcpy(bytes + WAL_FRAME_HEADER, "hello", 5);
    wal_frame_write(bytes, &in, 3, 99);
    ck_assert_uint_eq(wal_frame_read(bytes, 64, 3, 99, &out), 64);
    ck_assert_int_eq(out.type, WAL_FRAME_ENTRY);
    ck_assert_uint_eq(out.index, 7);
    ck_assert_uint_eq(out.term, UINT64_MAX);
    ck_assert_int_eq(out.group.partition, -3);
    ck_assert_mem_eq(out.payload, "hello", 5);
    ck_assert_uint_eq(wal_frame_read(bytes, 64, 4, 99, &out), 0);
    ck_assert_uint_eq(wal_frame_read(bytes, 64, 3, 98, &out), 0);
    ck_assert_uint_eq(wal_frame_read(bytes, 63, 3, 99, &out), 0);
    ck_assert_uint_eq(wal_frame_read(bytes, 20, 3, 99, &out), 0);
    bytes[WAL_FRAME_HEADER] ^= 1;
    ck_assert_uint_eq(wal_frame_read(bytes, 64, 3, 99, &out), 0);
}
END_TEST

START_TEST(test_format__every_byte_of_a_flush_counts)
{
    static uint8_t flush[WAL_BLOCK];
    struct wal_flush_header in = {.log_id = 1,
                                  .generation = 2,
                                  .oldest = 2,
                                  .checkpoint = 4,
                                  .position = 5,
                                  .prev_position = 4,
                                  .prev_crc = 6,
                                  .n_frames = 1,
                                  .length = WAL_BLOCK};
    struct wal_flush_header out;
    memset(flush, 0, sizeof flush);
    uint32_t crc = wal_flush_seal(flush, &in);
    ck_assert(wal_flush_read(flush, &out) && wal_flush_check(flush, &out));
    ck_assert_uint_eq(out.crc, crc);
    in.crc = crc;
    /* Not the padding behind the last field. */
    ck_assert_mem_eq(&in, &out,
                     offsetof(struct wal_flush_header, crc) + sizeof in.crc);
    for (size_t k = 0; k < sizeof flush; k++) {
        flush[k] ^= 4;
        ck_assert(!wal_flush_read(flush, &out) || out.length != WAL_BLOCK ||
                  !wal_flush_check(flush, &out));
        flush[k] ^= 4;
    }
}
END_TEST

START_TEST(test_format__creation_and_meta)
{
    uint8_t bytes[WAL_CREATE_BYTES_MAX];
    struct group_creation in = {.self = 12, .n_replicas = 2}, out = {.self = 0};
    in.directory.b[4] = 9;
    in.replicas[1] = (struct group_replica){13, 3};
    uint32_t size = wal_create_encode(&in, bytes);
    ck_assert(wal_create_decode(bytes, size, &out));
    ck_assert_mem_eq(&in, &out, sizeof in);
    ck_assert(!wal_create_decode(bytes, size - 1, &out));
    bytes[24] = 200;
    ck_assert(!wal_create_decode(bytes, size, &out));

    uint64_t sizes[3] = {4096, 8192, 4096};
    static uint64_t read[WAL_FILES_MAX];
    struct wal_meta meta = {.log_id = 5, .n_files = 3, .bytes = sizes}, got;
    uint8_t raw[256];
    wal_meta_encode(&meta, raw);
    ck_assert(wal_meta_decode(raw, wal_meta_bytes(3), &got, read));
    ck_assert_uint_eq(read[1], 8192);
    for (size_t k = 0; k < wal_meta_bytes(3); k++) {
        raw[k] ^= 0x20;
        ck_assert(!wal_meta_decode(raw, wal_meta_bytes(3), &got, read));
        raw[k] ^= 0x20;
    }
}
END_TEST

/* ---- a log --------------------------------------------------------------- */
static void setup(void)
{
    model_begin(&m, 11);
    m.calm = true;
    m.options.file_bytes = 128 << 10;
    m.options.bytes_max = 8 * 128 << 10;
    m.options.buffer_bytes_max = 48 << 10;
    ck_assert_int_eq(model_open(&m), ERR_OK);
}

static void teardown(void)
{
    model_end(&m);
}

static void in_node(void (*fn)(struct env *env, void *arg), void *arg)
{
    sim_node_call(m.node, 0, fn, arg);
}

/* In the node, so that a crash frees what it allocates. */
static void create_group(struct env *env, void *group)
{
    (void)env;
    model_create(&m, *(int *)group);
}

static void write_some(struct env *env, void *arg)
{
    (void)env, (void)arg;
    for (int g = 0; g < 3; g++) {
        if (!m.now.groups[g].exists) {
            model_create(&m, g);
            model_term(&m, g, 1, 1);
        }
        for (int k = 0; k < 3; k++) {
            model_entry(&m, g, 0);
        }
    }
}

static enum err reopen(void)
{
    model_crash(&m, SIM_DROP_ALL);
    return model_open(&m);
}

START_TEST(test_wal__recovers_what_was_written)
{
    in_node(write_some, NULL);
    ck_assert_uint_eq(m.n_ops, 15); /* nothing is durable before its time */
    model_run_us(&m, 3000);
    ck_assert_uint_eq(m.n_ops, 0);
    ck_assert_int_eq(reopen(), ERR_OK);
    ck_assert_uint_eq(m.base.groups[2].last, 4);
    in_node(write_some, NULL);
    model_restart(&m);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    ck_assert_uint_eq(m.base.groups[2].last, 7);
}
END_TEST

START_TEST(test_wal__is_attested_once_when_idle)
{
    struct wal_stats stats;
    in_node(write_some, NULL);
    model_run_us(&m, 3000);
    wal_stats(m.wal, &stats);
    uint64_t flushes = stats.flushes, position = wal_position(m.wal);
    model_run_us(&m, ATTESTED_US);
    wal_stats(m.wal, &stats);
    ck_assert_uint_eq(stats.flushes, flushes + 1);
    ck_assert_uint_eq(wal_position(m.wal), position + 1);
    model_run_us(&m, 10000000);
    wal_stats(m.wal, &stats);
    ck_assert_uint_eq(stats.flushes, flushes + 1);
}
END_TEST

static void wide_entries(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_entry(&m, 0, wal_entry_bytes_max(m.wal));
    model_entry(&m, 0, 4096);
    model_entry(&m, 0, wal_entry_bytes_max(m.wal));
    model_entry(&m, 0, 1);
}

START_TEST(test_wal__largest_entries)
{
    in_node(write_some, NULL);
    for (int k = 0; k < 20; k++) {
        in_node(wide_entries, NULL);
        model_run_us(&m, 5000);
        model_settle(&m, 0);
        model_run_us(&m, 50000);
        ck_assert_int_eq(m.wait_room, false);
    }
    ck_assert_uint_gt(m.now.groups[0].last, 50);
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

/* ---- backpressure -------------------------------------------------------- */
static void fill_up(struct env *env, void *arg)
{
    (void)env, (void)arg;
    while (!m.wait_room) {
        model_entry(&m, 0, 3000);
    }
}

static void settle_all(struct env *env, void *arg)
{
    (void)env, (void)arg;
    m.stuck[0] = false;
    model_settle(&m, 0);
}

static void terms_only(struct env *env, void *arg)
{
    (void)env, (void)arg;
    for (int k = 0; k < 20; k++) {
        model_term(&m, 1, m.now.groups[1].term + 1, 0);
    }
}

START_TEST(test_wal__refuses_until_settled_but_terms_always_go)
{
    struct wal_stats stats;
    in_node(write_some, NULL);
    m.stuck[0] = true;
    for (int k = 0; k < 50; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 5000);
    }
    ck_assert_uint_gt(m.refusals, 0);
    wal_stats(m.wal, &stats);
    ck_assert_uint_le(stats.bytes_buffered, m.options.buffer_bytes_max);
    uint64_t files = stats.files, begun = stats.files_begun;
    for (int k = 0; k < 600; k++) {
        in_node(terms_only, NULL);
        model_run_us(&m, 2000);
    }
    wal_stats(m.wal, &stats);
    ck_assert_uint_le(stats.bytes_buffered, m.options.buffer_bytes_max + 16384);
    ck_assert_uint_gt(stats.files_begun, begun + 10); /* several laps ... */
    ck_assert_uint_le(stats.file_bytes, m.options.bytes_max + 131072);
    ck_assert_uint_gt(stats.bytes_relogged, 0); /* ... past a stuck group */
    ck_assert_uint_ge(stats.files, files);
    uint64_t last = m.now.groups[0].last;
    in_node(fill_up, NULL);
    ck_assert_uint_le(m.now.groups[0].last, last + 1);
    in_node(settle_all, NULL);
    model_run_us(&m, 1000);
    ck_assert_int_eq(m.wait_room, false);
    in_node(write_some, NULL);
    model_run_us(&m, 3000);
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

static void quiet_entry(struct env *env, void *size)
{
    (void)env;
    model_entry(&m, 0, *(uint32_t *)size);
}

static void replace_last_quiet_entry(struct env *env, void *size)
{
    model_term(&m, 0, m.now.groups[0].term + 1, 0);
    model_truncate(&m, 0, m.now.groups[0].last);
    quiet_entry(env, size);
}

static void busy_entry(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_settle(&m, 1);
    model_entry(&m, 1, 2000);
}

static void keep_busy(int entries)
{
    for (int k = 0; k < entries; k++) {
        in_node(busy_entry, NULL);
        model_run_us(&m, 5000);
    }
}

static void two_groups(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_create(&m, 0);
    model_create(&m, 1);
}

/* The replacement is too large to move, but the entry after it does. */
START_TEST(test_wal__a_truncated_entry_in_a_tail_chunk_is_not_logged_again)
{
    struct wal_stats stats;
    uint32_t small = 50, large = 1500;
    in_node(two_groups, NULL);
    m.stuck[0] = true;
    in_node(quiet_entry, &small);
    in_node(quiet_entry, &small);
    keep_busy(10);
    ck_assert_uint_eq(m.moved, 2);
    in_node(replace_last_quiet_entry, &large);
    keep_busy(10);
    in_node(quiet_entry, &small);
    keep_busy(10);
    ck_assert_uint_eq(m.moved, 3);
    keep_busy(400);
    wal_stats(m.wal, &stats);
    ck_assert_uint_gt(stats.bytes_relogged, 0);
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

static void large_ones(struct env *env, void *arg)
{
    (void)env, (void)arg;
    for (int k = 0; k < 10; k++) {
        model_entry(&m, 0, 900000);
    }
}

static void one_stuck(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_settle(&m, 1);
    model_entry(&m, 1, 900000);
}

static void small_disk(struct env *env, void *arg)
{
    (void)arg;
    m.options.space = disk_space_new(env, "/", 1);
}

static void small_disk_over(struct env *env, void *arg)
{
    (void)env, (void)arg;
    disk_space_free(m.options.space);
}

/* On a small disk a log has a small file and a large one, and what does not
 * commit may not fit into the small one when that is begun. Others go on. */
START_TEST(test_wal__goes_on_past_what_does_not_settle)
{
    struct wal_stats stats;
    model_end(&m);
    model_begin(&m, 12);
    m.calm = true;
    m.options.file_bytes = 16 << 20;
    m.options.bytes_max = 1 << 30;
    m.options.buffer_bytes_max = 64 << 20;
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_run_us(&m, 5000000); /* two files, which take all that a WAL may */
    model_restart(&m);
    sim_disk_capacity(m.node, 64 << 20);
    in_node(small_disk, NULL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    in_node(write_some, NULL);
    m.stuck[1] = true;
    for (int k = 0; k < 100; k++) {
        uint64_t last = m.now.groups[0].last;
        m.stuck[0] = true;
        if (k % 7 == 0) {
            in_node(one_stuck, NULL);
        }
        in_node(large_ones, NULL);
        model_run_us(&m, ATTESTED_US);
        in_node(settle_all, NULL);
        for (int wait = 0; wait < 30 && m.now.groups[0].last == last; wait++) {
            model_run_us(&m, 100000);
            in_node(large_ones, NULL);
        }
        ck_assert_uint_gt(m.now.groups[0].last, last);
    }
    wal_stats(m.wal, &stats);
    ck_assert_uint_eq(stats.files, 2);
    in_node(small_disk_over, NULL);
}
END_TEST

START_TEST(test_wal__no_space_for_files_is_no_error)
{
    sim_disk_capacity(m.node, 408 << 10); /* two files and the receipts */
    in_node(write_some, NULL);
    for (int k = 0; k < 300; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 3000);
        in_node(settle_all, NULL);
        model_run_us(&m, 3000);
    }
    ck_assert_uint_gt(m.now.groups[0].last, 1000);
    m.options.buffer_bytes_max = m.options.bytes_max / 4;
    ck_assert_int_eq(reopen(), ERR_OK);
    sim_disk_capacity(m.node, 0);
    for (int k = 0; k < 100; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 50000);
        if (k % 10 == 9) { /* until then two files are held */
            in_node(settle_all, NULL);
        }
    }
    struct wal_stats stats;
    wal_stats(m.wal, &stats);
    ck_assert_uint_gt(stats.files, 2);
}
END_TEST

/* ---- files filled ahead -------------------------------------------------- */
static const uint64_t first = 4 << 20, full = 16 << 20;

static void log_with_large_files(uint64_t buffer)
{
    model_end(&m);
    model_begin(&m, 12);
    m.calm = true;
    m.options.file_bytes = full;
    m.options.bytes_max = 4 * full;
    m.options.buffer_bytes_max = buffer;
    ck_assert_int_eq(model_open(&m), ERR_OK);
    in_node(write_some, NULL);
}

static uint64_t bytes_of_files(void)
{
    struct wal_stats stats;
    wal_stats(m.wal, &stats);
    return stats.file_bytes;
}

/* Before anybody writes, and not at once. */
START_TEST(test_wal__the_next_file_is_filled_in_idle_time)
{
    log_with_large_files(4 << 20);
    model_run_us(&m, 900000);
    ck_assert_uint_eq(bytes_of_files(), first);
    model_run_us(&m, 400000);
    ck_assert_uint_eq(bytes_of_files(), first); /* gently */
    model_run_us(&m, 1000000);
    ck_assert_uint_eq(bytes_of_files(), first + full);
    model_run_us(&m, 5000000);
    ck_assert_uint_eq(bytes_of_files(), first + full);
    model_restart(&m); /* also in the middle of it */
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

static bool reserved;

static void reserve_large(struct env *env, void *arg)
{
    (void)env, (void)arg;
    reserved = wal_reserve(m.wal, 6 << 20, 1);
}

/* The idle time begins while a slow disk still takes a piece. */
START_TEST(test_wal__every_piece_is_written_once)
{
    log_with_large_files(8 << 20);
    model_run_us(&m, 900000);
    sim_disk_stall(m.node, sim_now_ns(m.sim) + 300 * SIM_MS);
    in_node(reserve_large, NULL);
    model_run_us(&m, 8000000);
    ck_assert_uint_eq(bytes_of_files(), first + full);
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

/* Who waits for room for a large entry gets a file that has it, and some time
 * to use it before it is made longer. */
START_TEST(test_wal__a_file_for_a_large_entry)
{
    log_with_large_files(8 << 20);
    in_node(reserve_large, NULL);
    ck_assert(!reserved);
    for (int k = 0; bytes_of_files() == first; k++) {
        ck_assert_int_lt(k, 500);
        model_run_us(&m, 1000);
    }
    ck_assert_uint_lt(bytes_of_files(), first + full);
    model_run_us(&m, 600000);
    in_node(reserve_large, NULL);
    ck_assert(reserved);
    wal_unreserve(m.wal, 6 << 20, 1);
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

/* Who writes at once need not wait for all of it; the rest follows. */
START_TEST(test_wal__a_file_needed_early_is_used_with_the_size_it_has)
{
    log_with_large_files(4 << 20);
    for (int k = 0; bytes_of_files() == first; k++) {
        ck_assert_int_lt(k, 1000);
        in_node(fill_up, NULL);
        model_run_us(&m, 1000);
        in_node(settle_all, NULL);
    }
    ck_assert_uint_lt(bytes_of_files(), first + full / 2);
    ck_assert_int_eq(reopen(), ERR_OK);
    for (int k = 0; bytes_of_files() % full != 0; k++) {
        ck_assert_int_lt(k, 40);
        in_node(fill_up, NULL);
        model_run_us(&m, 300000);
        in_node(settle_all, NULL);
    }
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

/* Records use up the disk while the second file is being extended. */
START_TEST(test_wal__zero_filling_leaves_the_last_space_to_segments)
{
    log_with_large_files(8 << 20);
    model_restart(&m);
    sim_disk_capacity(m.node, 1 << 30);
    in_node(small_disk, NULL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    in_node(reserve_large, NULL);
    model_run_us(&m, 500000);
    uint64_t before = bytes_of_files();
    model_run_us(&m, 600000);
    disk_space_take(m.options.space, 0, 1 << 30);
    model_run_us(&m, 5000000);
    ck_assert_uint_gt(bytes_of_files(), before);
    ck_assert_uint_lt(bytes_of_files(), first + full);
    in_node(small_disk_over, NULL);
    m.options.space = NULL;
    ck_assert_int_eq(reopen(), ERR_OK);
}
END_TEST

static void arg_closed(void *arg)
{
    *(bool *)arg = true;
}

static void close_wal(struct env *env, void *arg)
{
    (void)env;
    wal_close(m.wal, arg_closed, arg);
    m.wal = NULL;
}

/* Elections go on while the disk is full and nothing settles: the reserve for
 * terms runs out. The log stands still, refuses, and goes on with space. */
static void no_space_for_terms(bool close_it)
{
    sim_disk_capacity(m.node, 100 << 10); /* one file */
    in_node(create_group, &(int){1});
    in_node(write_some, NULL);
    in_node(fill_up, NULL);
    for (int k = 0; k < 200 && !wal_waits_for_space(m.wal); k++) {
        in_node(terms_only, NULL);
        model_run_us(&m, 2000);
        in_node(fill_up, NULL);
    }
    ck_assert(wal_waits_for_space(m.wal));
    uint64_t durable = m.durable;
    in_node(terms_only, NULL);
    model_run_us(&m, 5000000);
    ck_assert_uint_eq(m.durable, durable);
    ck_assert(!wal_reserve(m.wal, 1, 1));
    if (close_it) {
        bool closed = false;
        in_node(close_wal, &closed);
        model_run_us(&m, 10000);
        ck_assert(closed);
        model_crash(&m, SIM_DROP_ALL);
        sim_disk_capacity(m.node, 0);
        ck_assert_int_eq(model_open(&m), ERR_OK);
        return;
    }
    sim_disk_capacity(m.node, 0);
    model_run_us(&m, 300000);
    ck_assert(!wal_waits_for_space(m.wal));
    ck_assert_uint_eq(m.durable, wal_position(m.wal));
    for (int k = 0; k < 100; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 50000);
        in_node(settle_all, NULL);
    }
    ck_assert_uint_gt(m.now.groups[0].last, 500);
    ck_assert_int_eq(reopen(), ERR_OK);
}

START_TEST(test_wal__no_space_for_terms)
{
    no_space_for_terms(false);
}
END_TEST

START_TEST(test_wal__closes_without_space)
{
    no_space_for_terms(true);
}
END_TEST

static int fatals;
static void on_fatal(void *arg, struct sim_node *node, const char *line)
{
    (void)arg, (void)node, (void)line;
    fatals++;
}

START_TEST(test_wal__failed_write_ends_the_process)
{
    fatals = 0;
    sim_on_fatal(m.sim, on_fatal, NULL);
    in_node(write_some, NULL);
    model_run_us(&m, 3000);
    sim_disk_fail_nth(m.node, SIM_DISK_WRITE | SIM_DISK_SYNC, 1);
    uint64_t durable = m.durable;
    in_node(write_some, NULL);
    model_run_us(&m, 10000);
    ck_assert_int_eq(fatals, 1);
    ck_assert_uint_eq(m.durable, durable);
    sim_node_restart(m.node);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

/* Each sync and each operation on names fails once while the second file is
 * made. The process ends, and the next one has a whole log: also when wal.meta
 * was replaced, and only its directory could not be synced. */
START_TEST(test_wal__second_file_that_cannot_be_made)
{
    int failed = 0;
    for (uint64_t n = 1; n < 10; n++) {
        model_end(&m);
        setup();
        fatals = 0;
        sim_on_fatal(m.sim, on_fatal, NULL);
        in_node(write_some, NULL);
        model_run_us(&m, 3000);
        sim_disk_fail_nth(m.node, SIM_DISK_NAME | SIM_DISK_SYNC, n);
        model_run_us(&m, 2000000);
        sim_disk_fail_nth(m.node, SIM_DISK_NAME | SIM_DISK_SYNC, 0);
        failed += fatals;
        if (fatals > 0) {
            sim_node_restart(m.node);
        } else {
            model_crash(&m, SIM_KILL);
        }
        ck_assert_int_eq(model_open(&m), ERR_OK);
    }
    ck_assert_int_gt(failed, 2);
}
END_TEST

/* ---- damage -------------------------------------------------------------- */
#define FILE1 "/data/log/wal-00000001.log"
#define FILE2 "/data/log/wal-00000002.log"

static void *file_bytes(size_t *size)
{
    void *data;
    int64_t n = sim_disk_durable(m.node, FILE1, &data);
    ck_assert_int_gt(n, 0);
    *size = (size_t)n;
    return data;
}

/* End of the log in the first file, and where its last flush begins. */
static uint64_t log_end(uint64_t *last)
{
    size_t size;
    uint8_t *data = file_bytes(&size);
    uint64_t at = 0;
    struct wal_flush_header header;
    while (at < size && wal_flush_read(data + at, &header)) {
        *last = at;
        at += header.length + header.free;
    }
    mem_free(data);
    return at;
}

/* So that recovery has no copy of the last flushes. */
static void erase_receipts(void)
{
    for (unsigned k = 0; k < WAL_RECEIPT_SLOTS; k++) {
        ck_assert(sim_disk_zero(m.node, "/data/log/wal.receipts",
                                k * WAL_RECEIPT_SLOT_BYTES, WAL_BLOCK));
    }
}

static void flip(const char *path, uint64_t offset, unsigned bit)
{
    ck_assert_msg(sim_disk_flip(m.node, path, offset, bit), "%s %llu", path,
                  (unsigned long long)offset);
}

/* In a process of its own, since opening writes. */
static enum model_verdict open_damaged(void)
{
    int status = 0;
    fflush(stdout);
    pid_t child = fork();
    if (child == 0) {
        _exit((int)model_open_damaged(&m));
    }
    ck_assert(waitpid(child, &status, 0) == child);
    ck_assert(WIFEXITED(status));
    return (enum model_verdict)WEXITSTATUS(status);
}

/* Every byte of the log: what is behind its payloads' checksums is missed, all
 * else is there, or the log is refused. Attested, it is never cut. */
START_TEST(test_wal__every_flipped_byte_is_noticed)
{
    uint64_t last = 0, counts[4] = {0};
    in_node(write_some, NULL);
    model_run_us(&m, 3000);
    in_node(write_some, NULL);
    model_run_us(&m, 3000);
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    uint64_t end = log_end(&last);
    ck_assert_uint_eq(end, last + WAL_BLOCK);  /* the attestation */
    const char *every = getenv("FLIPS_EVERY"); /* byte; 1 in part `flips` */
    uint64_t step = every != NULL ? strtoull(every, NULL, 10) : 23;
    for (uint64_t at = 0; at < last; at += step) {
        unsigned bit = (unsigned)(at * 5 % 8);
        flip(FILE1, at, bit);
        enum model_verdict verdict = open_damaged();
        ck_assert_msg(verdict != MODEL_WRONG, "byte %llu",
                      (unsigned long long)at);
        counts[verdict]++;
        flip(FILE1, at, bit);
    }
    printf(
        "%llu bytes of a log, every %lluth flipped: %llu whole by other "
        "copies, %llu "
        "known to lack entries, %llu refused\n",
        (unsigned long long)last, (unsigned long long)step,
        (unsigned long long)counts[MODEL_WHOLE],
        (unsigned long long)counts[MODEL_LACKS],
        (unsigned long long)counts[MODEL_REFUSED]);
    ck_assert_uint_gt(counts[MODEL_LACKS], 0);
    for (uint64_t k = 0; k < 16; k++) {
        /* The attestation itself, or nothing: all else is there. */
        flip(FILE1, last + k * 1397 % (k < 6 ? 2 * WAL_BLOCK : WAL_BLOCK), 3);
        ck_assert_int_eq(model_open(&m), ERR_OK);
        model_crash(&m, SIM_DROP_ALL);
        ck_assert_uint_eq(log_end(&last), last + WAL_BLOCK);
    }
}
END_TEST

static void write_large(struct env *env, void *arg)
{
    int group = MODEL_GROUPS - 1;
    write_some(env, arg);
    model_create(&m, group);
    for (int k = 0; k < 12; k++) {
        model_entry(&m, group, 0);
    }
}

/* The same where entries lie apart: neither a damaged frame nor damaged blocks
 * in their file pass for a log that has them all. */
START_TEST(test_wal__every_flipped_byte_of_what_lies_apart)
{
    uint64_t last = 0, counts[4] = {0};
    m.options.bypass_bytes = 2 * WAL_BLOCK;
    ck_assert_int_eq(reopen(), ERR_OK);
    in_node(write_large, NULL);
    model_run_us(&m, ATTESTED_US);
    ck_assert_uint_gt(m.apart, 0);
    model_crash(&m, SIM_DROP_ALL);
    erase_receipts();
    log_end(&last);
    for (uint64_t at = 0; at < last; at += 23) {
        if (!sim_disk_flip(m.node, FILE1, at, 2)) {
            continue;
        }
        enum model_verdict verdict = open_damaged();
        ck_assert_msg(verdict != MODEL_WRONG, "byte %llu",
                      (unsigned long long)at);
        counts[verdict]++;
        flip(FILE1, at, 2);
    }
    ck_assert_uint_gt(counts[MODEL_LACKS], 0);
    counts[MODEL_LACKS] = 0;
    for (uint64_t at = 0; at < m.apart_at; at += 997) {
        if (sim_disk_flip(m.node, "/data/apart", at, 2)) {
            enum model_verdict verdict = open_damaged();
            ck_assert(verdict == MODEL_WHOLE || verdict == MODEL_LACKS);
            counts[verdict]++;
            flip("/data/apart", at, 2);
        }
    }
    ck_assert_uint_gt(counts[MODEL_LACKS], 0);
}
END_TEST

static void wide_entry(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_entry(&m, 0, 40000);
}

/* Files are smaller now than when an entry came that lies apart. */
START_TEST(test_wal__larger_than_the_files_of_now)
{
    uint64_t apart;
    m.options.bypass_bytes = 2 * WAL_BLOCK;
    ck_assert_int_eq(reopen(), ERR_OK);
    in_node(write_some, NULL);
    do {
        model_run_us(&m, 5000);
        model_settle(&m, 0);
        model_run_us(&m, 50000);
        apart = m.apart;
        in_node(wide_entry, NULL);
        model_run_us(&m, 5000);
    } while (m.apart == apart);
    m.options.file_bytes = 8 * WAL_BLOCK;
    ck_assert_int_eq(reopen(), ERR_OK);
    ck_assert_uint_lt(wal_entry_bytes_max(m.wal), 40000);
}
END_TEST

/* Where frames of this type lie in the first file; how many. */
static int frames_find(enum wal_frame_type type, uint64_t *at, int max)
{
    size_t size;
    int n = 0;
    uint8_t *data = file_bytes(&size);
    struct wal_flush_header header;
    for (uint64_t flush = 0;
         flush < size && wal_flush_read(data + flush, &header);
         flush += header.length + header.free) {
        uint64_t from = flush + WAL_FLUSH_HEADER;
        for (uint32_t k = 0; k < header.n_frames; k++) {
            struct wal_frame frame;
            uint64_t bytes = wal_frame_peek(data + from, &frame);
            if (frame.type == type && n < max) {
                at[n++] = from;
            }
            from += bytes;
        }
    }
    mem_free(data);
    return n;
}

/* Of a damaged frame it is known whose entry lies apart: others lack nothing.
 */
START_TEST(test_wal__damage_of_what_lies_apart_is_one_groups)
{
    uint64_t at[1];
    m.options.bypass_bytes = 2 * WAL_BLOCK;
    ck_assert_int_eq(reopen(), ERR_OK);
    in_node(write_large, NULL);
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    erase_receipts();
    ck_assert_int_eq(frames_find(WAL_FRAME_BYPASS, at, 1), 1);
    flip(FILE1, at[0] + WAL_FRAME_HEADER, 0);
    ck_assert_int_eq(model_open_damaged(&m), MODEL_LACKS);
    ck_assert_int_eq(m.lacking, 1);
}
END_TEST

/* Writes rounds until one has a run, and stops before its attestation. Returns
 * whether that round starts a file. */
static bool write_last_round(void)
{
    uint64_t apart, files;
    do {
        model_settle(&m, 0);
        model_run_us(&m, 50000);
        apart = m.apart;
        files = model_files_begun(&m);
        in_node(wide_entry, NULL);
        while (m.durable < wal_position(m.wal)) {
            ck_assert(sim_step(m.sim));
        }
    } while (m.apart == apart);
    return model_files_begun(&m) > files;
}

/* A checkpoint proves that the last round was durable, so its run may change.
 */
START_TEST(test_wal__a_checkpoint_attests_the_last_round)
{
    m.options.bypass_bytes = 2 * WAL_BLOCK;
    ck_assert_int_eq(reopen(), ERR_OK);
    in_node(write_some, NULL);
    while (write_last_round()) {
    }
    model_settle(&m, 0);
    model_crash(&m, SIM_DROP_ALL);
    erase_receipts();
    flip("/data/apart", m.apart_at - 1, 0);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

/* A group can do without its creation, unless a vote of it may be gone too. */
START_TEST(test_wal__creation_is_damaged)
{
    uint64_t creations[4], terms[40];
    int unmade = 0;
    for (int i = 0; i < 3; i++) {
        in_node(write_some, NULL);
        model_run_us(&m, i < 2 ? 3000 : 20000);
    }
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    erase_receipts();
    int n = frames_find(WAL_FRAME_CREATE, creations, 4);
    int n_terms = frames_find(WAL_FRAME_TERM, terms, 40);
    ck_assert_int_gt(n, 0);
    ck_assert_int_gt(n_terms, 0);
    for (int i = 0; i < n; i++) {
        flip(FILE1, creations[i] + WAL_FRAME_HEADER + 2, 1);
        enum model_verdict alone = open_damaged();
        ck_assert_int_ne(alone, MODEL_WRONG);
        unmade += alone == MODEL_WHOLE;
        for (int k = 0; k < n_terms; k++) {
            flip(FILE1, terms[k] + 5, 2);
            ck_assert_msg(open_damaged() != MODEL_WRONG, "creation %d, term %d",
                          i, k);
            flip(FILE1, terms[k] + 5, 2);
        }
        flip(FILE1, creations[i] + WAL_FRAME_HEADER + 2, 1);
    }
    ck_assert_int_gt(unmade, 0);
}
END_TEST

static void copy_block(uint64_t from, uint64_t to)
{
    struct env *env = sim_env(m.node, 0);
    struct env_file *file;
    size_t got;
    void *block = mem_alloc_aligned(WAL_BLOCK, WAL_BLOCK);
    struct iovec iov = {block, WAL_BLOCK};
    ck_assert_int_eq(
        env_file_open(env, FILE1, ENV_FILE_READ | ENV_FILE_WRITE, &file),
        ERR_OK);
    ck_assert_int_eq(env_file_pread(file, block, WAL_BLOCK, from, &got),
                     ERR_OK);
    ck_assert_int_eq(env_file_pwritev(file, &iov, 1, to, true), ERR_OK);
    env_file_close(file);
    mem_free_aligned(block);
}

START_TEST(test_wal__flush_in_the_wrong_place)
{
    uint64_t last = 0;
    for (int k = 0; k < 4; k++) { /* all of one block */
        in_node(create_group, &(int){k});
        model_run_us(&m, ATTESTED_US);
    }
    model_crash(&m, SIM_DROP_ALL);
    uint64_t end = log_end(&last);
    ck_assert_uint_eq(end, 9 * WAL_BLOCK);
    /* The receipts would reveal the missing flush too. */
    ck_assert_int_eq(
        env_file_unlink(sim_env(m.node, 0), "/data/log/wal.receipts"), ERR_OK);
    copy_block(2 * WAL_BLOCK, end); /* valid, and of this file and lap */
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
    copy_block(end + WAL_BLOCK, end);
    for (uint64_t at = 3 * WAL_BLOCK; at < end; at += WAL_BLOCK) {
        copy_block(at + WAL_BLOCK, at); /* one is missing */
    }
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
}
END_TEST

/* Entry 2 again, of another term, as if a truncation had been forgotten. */
static void append_twice(struct env *env, void *arg)
{
    struct partition_id id = model_group_id(0);
    struct iovec iov = {(char[]){"other"}, 5};
    struct wal_place place;
    (void)env, (void)arg;
    ck_assert(wal_reserve(m.wal, iov.iov_len, 1));
    wal_append_term(m.wal, &id, (raft_term_t){9}, 1);
    wal_append_entry(m.wal, &id, (log_index){2}, (raft_term_t){9}, ENTRY_DATA,
                     &iov, 1, &place);
    wal_place_drop(&place);
}

START_TEST(test_wal__two_terms_at_an_index)
{
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    ck_assert_int_eq(reopen(), ERR_OK);
    in_node(append_twice, NULL);
    model_run_us(&m, ATTESTED_US);
    ck_assert_int_eq(reopen(), ERR_CORRUPT);
}
END_TEST

static void begin_anew(struct env *env, void *arg)
{
    struct partition_id id = model_group_id(0);
    wal_unsettled(m.wal, &id);
    append_twice(env, arg);
}

static log_index none_settled(void *arg, const struct partition_id *id,
                              replica_id *self)
{
    (void)arg, (void)id, (void)self;
    return (log_index){0};
}

static void no_durable(void *arg, uint64_t position)
{
    (void)arg, (void)position;
}

static void no_event(void *arg)
{
    (void)arg;
}

static void no_wish(void *arg, const struct partition_id *id, log_index upto)
{
    (void)arg, (void)id, (void)upto;
}

static bool no_evict(void *arg, const struct partition_id *id, log_index upto)
{
    (void)arg, (void)id, (void)upto;
    return false;
}

static const struct wal_ops ignored = {.durable = no_durable,
                                       .file_begins = no_event,
                                       .wants_settled = no_wish,
                                       .evict = no_evict,
                                       .room = no_event};

/* Recovers by itself; *arg: how far the checkpoint knows the log. */
static void look_anew(struct env *env, void *arg)
{
    uint64_t known = *(uint64_t *)arg;
    struct partition_id id = model_group_id(0);
    struct wal_options options = m.options;
    struct wal *wal;
    size_t n;
    options.env = env;
    options.expect.position = known;
    ck_assert_int_eq(wal_open(&options, &ignored, NULL, none_settled, &wal),
                     ERR_OK);
    struct wal_recovered_group *groups = wal_recovered(wal, &n);
    size_t at = 0;
    while (at < n && !partition_id_equal(&groups[at].id, &id)) {
        at++;
    }
    ck_assert_uint_lt(at, n);
    ck_assert_uint_eq(groups[at].n_entries, 1);
    ck_assert_uint_eq(groups[at].entries[0].term.v, 9);
    ck_assert_uint_eq(groups[at].lost_index, known > 0 ? 0 : UINT64_MAX);
    wal_recovered_free(groups, n);
}

/* A group that began anew: what the log held of before counts no more, and it
 * is told that something is lost until a checkpoint knows. */
START_TEST(test_wal__begun_anew)
{
    for (int i = 0; i < 2; i++) {
        in_node(write_some, NULL);
        model_run_us(&m, ATTESTED_US);
        in_node(begin_anew, NULL);
        model_run_us(&m, ATTESTED_US);
        uint64_t known = i == 0 ? 0 : wal_durable_position(m.wal);
        model_crash(&m, SIM_DROP_ALL);
        in_node(look_anew, &known);
        model_end(&m);
        model_begin(&m, 13);
        ck_assert_int_eq(model_open(&m), ERR_OK);
    }
}
END_TEST

/* ---- entries before their creation --------------------------------------- */
static void entry_then_creation(struct env *env, void *arg)
{
    (void)env;
    const bool *deleted = arg;
    struct group_creation creation = {
        .id = model_group_id(9), .self = 7, .n_replicas = 1};
    creation.replicas[0] = (struct group_replica){7, 1};
    ck_assert(wal_reserve(m.wal, 0, 1));
    wal_append_entry(m.wal, &creation.id, (log_index){50}, (raft_term_t){1},
                     ENTRY_DATA, NULL, 0, NULL);
    wal_append_create(m.wal, &creation);
    if (*deleted) {
        wal_append_delete(m.wal, &creation.id);
    }
}

static void open_unsettled(struct env *env, void *arg)
{
    struct wal_options options = m.options;
    struct wal *wal;
    size_t n;
    options.env = env;
    options.expect.position = 0;
    enum err *e = arg;
    *e = wal_open(&options, &ignored, NULL, none_settled, &wal);
    if (*e == ERR_OK) {
        struct partition_id id = model_group_id(9);
        struct wal_recovered_group *groups = wal_recovered(wal, &n);
        for (size_t at = 0; at < n; at++) {
            if (partition_id_equal(&groups[at].id, &id)) {
                ck_assert(groups[at].deleted && groups[at].n_entries == 0);
            }
        }
        wal_recovered_free(groups, n);
    }
}

/* What the log says of a group may begin behind its creation: a checkpoint had
 * that. The one after the group's deletion has not: only if no deletion follows
 * is something wrong. */
START_TEST(test_wal__entries_of_a_deleted_group_without_creation)
{
    for (int i = 0; i < 2; i++) {
        bool deleted = i == 0;
        enum err e = ERR_OK;
        in_node(write_some, NULL);
        in_node(entry_then_creation, &deleted);
        model_run_us(&m, ATTESTED_US);
        model_crash(&m, SIM_DROP_ALL);
        in_node(open_unsettled, &e);
        ck_assert_int_eq(e, deleted ? ERR_OK : ERR_CORRUPT);
        model_end(&m);
        model_begin(&m, 13);
        ck_assert_int_eq(model_open(&m), ERR_OK);
    }
}
END_TEST

static uint64_t most_names; /* un-synced at one time */

static void note_names(void *arg, enum sim_disk_kind kind)
{
    uint64_t data, names;
    bool durable;
    (void)arg, (void)kind;
    sim_disk_journal(m.node, &data, &names, &durable);
    most_names = names > most_names ? names : most_names;
}

/* The name of a log file is durable before wal.meta tells of it: wal.meta is
 * made aside and renamed, and no other name is open then. */
START_TEST(test_wal__names_are_durable_before_meta)
{
    model_end(&m);
    model_begin(&m, 12);
    m.calm = true;
    most_names = 0;
    sim_disk_on_op(m.node, note_names, NULL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    ck_assert_uint_eq(most_names, 2);
    uint64_t one = bytes_of_files();
    model_run_us(&m, 3000000);
    ck_assert_uint_gt(bytes_of_files(), one); /* nor of one made later */
    sim_disk_on_op(m.node, NULL, NULL);
    ck_assert_uint_eq(most_names, 2);
}
END_TEST

START_TEST(test_wal__damaged_meta_or_lost_files)
{
    static const char *const lost[] = {"/data/log/wal.meta", FILE1, FILE2};
    in_node(write_some, NULL);
    for (int k = 0; k < 100; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 3000);
    }
    ck_assert_int_eq(reopen(), ERR_OK);
    model_crash(&m, SIM_DROP_ALL);
    for (int k = 0; k < 3; k++) {
        struct env *env = sim_env(m.node, 0);
        ck_assert_int_eq(env_file_rename(env, lost[k], "/data/aside"), ERR_OK);
        ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
        ck_assert_int_eq(env_file_rename(env, "/data/aside", lost[k]), ERR_OK);
    }
    for (uint64_t at = 0; at < 48; at++) {
        flip(lost[0], at, 1);
        ck_assert_int_eq(open_damaged(), MODEL_WHOLE);
        flip(lost[0], at, 1);
    }
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

static void copy_file(const char *from, const char *to)
{
    struct env *env = sim_env(m.node, 0);
    void *data;
    size_t size;
    ck_assert_int_eq(
        env_file_read_whole(env, from, (size_t)1 << 30, &data, &size), ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, to, data, size), ERR_OK);
    mem_free(data);
}

/* wal.meta as it was before the second file was made: the log is whole with the
 * files that are there. */
START_TEST(test_wal__meta_older_than_the_log)
{
    copy_file("/data/log/wal.meta", "/data/aside");
    in_node(write_some, NULL);
    for (int k = 0; k < 100 || m.begins == 0; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 3000);
        in_node(settle_all, NULL);
        model_run_us(&m, 3000);
    }
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    copy_file("/data/aside", "/data/log/wal.meta");
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_crash(&m, SIM_DROP_ALL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

static void empty_meta(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_file_write_whole(env, "/data/log/wal.meta", "", 0),
                     ERR_OK);
}

/* Whenever a crash comes while files are made, wal.meta is not empty; and were
 * it, by whatever means, it is made again from the files and nothing is lost.
 */
START_TEST(test_wal__empty_meta)
{
    static const enum sim_crash how[] = {SIM_KILL, SIM_DROP_ALL, SIM_KEEP_ALL,
                                         SIM_RANDOM, SIM_TORN};
    /* A log that never held anything, and nobody knows its id. */
    static const uint8_t zeros[16 * WAL_BLOCK];
    model_end(&m);
    model_begin(&m, 13);
    struct env *env = sim_env(m.node, 0);
    ck_assert_int_eq(env_dir_make(env, "/data/log"), ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, FILE1, zeros, sizeof zeros),
                     ERR_OK);
    empty_meta(env, NULL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    for (int i = 0; i < 30; i++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 100 + (uint64_t)i * 37 % 3000);
        model_crash(&m, how[i % 5]);
        ck_assert_int_ne(sim_disk_durable(m.node, "/data/log/wal.meta", NULL),
                         0);
        if (i % 3 == 0) {
            empty_meta(sim_env(m.node, 0), NULL);
        }
        ck_assert_int_eq(model_open(&m), ERR_OK);
        in_node(settle_all, NULL);
        model_run_us(&m, ATTESTED_US);
    }
}
END_TEST

/* Only the process died while a file was being made, and wal.meta cannot be
 * read: the new one names that file, of which nothing is durable yet. */
START_TEST(test_wal__meta_made_again_names_durable_files)
{
    static uint8_t zeros[16 * WAL_BLOCK];
    char path[64];
    struct env_file *file;
    enum err e = ERR_OK;
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_KILL);
    struct env *env = sim_env(m.node, 0);
    for (int k = 1; e == ERR_OK; k++) {
        snprintf(path, sizeof path, "/data/log/wal-%08d.log", k);
        e = env_file_open(env, path, ENV_FILE_READ, &file);
        if (e == ERR_OK) {
            env_file_close(file);
        }
    }
    ck_assert_int_eq(e, ERR_NOT_FOUND);
    ck_assert_int_eq(
        env_file_open(env, path, ENV_FILE_WRITE | ENV_FILE_CREATE, &file),
        ERR_OK);
    struct iovec iov = {zeros, sizeof zeros};
    ck_assert_int_eq(env_file_pwritev(file, &iov, 1, 0, false), ERR_OK);
    env_file_close(file);
    empty_meta(env, NULL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_crash(&m, SIM_DROP_ALL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

/* A file that wal.meta does not name, longer than files are, with flushes of
 * another log in it: it is made anew, and none of them ever counts. */
START_TEST(test_wal__file_that_was_there_before)
{
    in_node(create_group, &(int){0});
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    struct env *env = sim_env(m.node, 0);
    void *data;
    size_t size;
    ck_assert_int_eq(
        env_file_read_whole(env, FILE1, (size_t)1 << 30, &data, &size), ERR_OK);
    size_t at = m.options.file_bytes * 2, all = at + size;
    uint8_t *other = mem_zalloc(all);
    memcpy(other + at, data, size);
    uint64_t position = 0;
    for (uint8_t *p = other + at; p < other + all; p += WAL_BLOCK) {
        struct wal_flush_header header;
        if (wal_flush_read(p, &header)) {
            header.log_id++; /* what it held is not this log's */
            wal_flush_seal(p, &header);
            position = header.position;
        }
    }
    ck_assert_uint_gt(position, 0);
    ck_assert_int_eq(env_file_write_whole(env, FILE2, other, all), ERR_OK);
    mem_free(other);
    mem_free(data);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    for (int k = 0; k < 100 || m.begins == 0; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 3000);
        in_node(settle_all, NULL);
        model_run_us(&m, 3000);
    }
    model_crash(&m, SIM_DROP_ALL);
    int64_t made = sim_disk_durable(m.node, FILE2, &data);
    ck_assert_int_eq(made, (int64_t)m.options.file_bytes);
    mem_free(data);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

START_TEST(test_wal__knows_what_checkpoint_it_needs)
{
    in_node(write_some, NULL);
    for (int k = 0; k < 100; k++) {
        in_node(fill_up, NULL);
        model_run_us(&m, 3000);
        in_node(settle_all, NULL);
        model_run_us(&m, 3000);
    }
    ck_assert_uint_gt(m.seq, 10);
    model_crash(&m, SIM_DROP_ALL);
    uint64_t seq = m.seq, id = m.log_id, position = m.checkpoint_position;
    m.seq = 1;
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
    m.seq = 0; /* no checkpoint at all */
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
    m.seq = seq;
    m.log_id = id + 1;
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
    m.log_id = id;
    m.checkpoint_position = m.durable + WAL_POSITION_STEP;
    ck_assert_int_eq(model_open(&m), ERR_CORRUPT);
    m.checkpoint_position = position;
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

START_TEST(test_wal__damage_between_files)
{
    in_node(write_some, NULL);
    while (m.begins == 0) {
        in_node(fill_up, NULL);
        model_run_us(&m, 30000);
        if (m.begins == 0) {
            in_node(settle_all, NULL);
        }
        model_run_us(&m, 30000);
    }
    in_node(write_some, NULL);
    model_run_us(&m, ATTESTED_US);
    model_crash(&m, SIM_DROP_ALL);
    uint64_t last = 0;
    log_end(&last);
    flip(FILE2, 8, 0); /* the first flush of the newest file */
    ck_assert_int_ne(open_damaged(), MODEL_WRONG);
    flip(FILE2, 8, 0);
    flip(FILE1, last, 0); /* what the next file follows */
    ck_assert_int_ne(open_damaged(), MODEL_WRONG);
    flip(FILE1, last, 0);
    flip(FILE1, 8, 0); /* the first flush of a file */
    ck_assert_int_ne(open_damaged(), MODEL_WRONG);
    flip(FILE1, 8, 0);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("wal");
    TCase *format = tcase_create("format");
    tcase_add_test(format, test_format__frame_is_bound_to_its_place);
    tcase_add_test(format, test_format__every_byte_of_a_flush_counts);
    tcase_add_test(format, test_format__creation_and_meta);
    suite_add_tcase(suite, format);
    TCase *tcase = tcase_create("wal");
    tcase_set_timeout(tcase, 900);
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, test_wal__recovers_what_was_written);
    tcase_add_test(tcase, test_wal__is_attested_once_when_idle);
    tcase_add_test(tcase, test_wal__largest_entries);
    tcase_add_test(tcase, test_wal__refuses_until_settled_but_terms_always_go);
    tcase_add_test(
        tcase, test_wal__a_truncated_entry_in_a_tail_chunk_is_not_logged_again);
    tcase_add_test(tcase, test_wal__goes_on_past_what_does_not_settle);
    tcase_add_test(tcase,
                   test_wal__zero_filling_leaves_the_last_space_to_segments);
    tcase_add_test(tcase, test_wal__the_next_file_is_filled_in_idle_time);
    tcase_add_test(tcase, test_wal__every_piece_is_written_once);
    tcase_add_test(tcase, test_wal__a_file_for_a_large_entry);
    tcase_add_test(tcase,
                   test_wal__a_file_needed_early_is_used_with_the_size_it_has);
    tcase_add_test(tcase, test_wal__begun_anew);
    tcase_add_test(tcase,
                   test_wal__entries_of_a_deleted_group_without_creation);
    tcase_add_test(tcase, test_wal__no_space_for_files_is_no_error);
    tcase_add_test(tcase, test_wal__no_space_for_terms);
    tcase_add_test(tcase, test_wal__closes_without_space);
    tcase_add_test(tcase, test_wal__failed_write_ends_the_process);
    tcase_add_test(tcase, test_wal__second_file_that_cannot_be_made);
    tcase_add_test(tcase, test_wal__every_flipped_byte_is_noticed);
    tcase_add_test(tcase, test_wal__every_flipped_byte_of_what_lies_apart);
    tcase_add_test(tcase, test_wal__damage_of_what_lies_apart_is_one_groups);
    tcase_add_test(tcase, test_wal__larger_than_the_files_of_now);
    tcase_add_test(tcase, test_wal__a_checkpoint_attests_the_last_round);
    tcase_add_test(tcase, test_wal__creation_is_damaged);
    tcase_add_test(tcase, test_wal__flush_in_the_wrong_place);
    tcase_add_test(tcase, test_wal__two_terms_at_an_index);
    tcase_add_test(tcase, test_wal__names_are_durable_before_meta);
    tcase_add_test(tcase, test_wal__damaged_meta_or_lost_files);
    tcase_add_test(tcase, test_wal__empty_meta);
    tcase_add_test(tcase, test_wal__meta_made_again_names_durable_files);
    tcase_add_test(tcase, test_wal__meta_older_than_the_log);
    tcase_add_test(tcase, test_wal__file_that_was_there_before);
    tcase_add_test(tcase, test_wal__knows_what_checkpoint_it_needs);
    tcase_add_test(tcase, test_wal__damage_between_files);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
