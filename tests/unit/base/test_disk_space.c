/* Disk space accounting and the reserve, on a simulated disk. */
#include <stdlib.h>
#include <string.h>

#include "base/env/disk_space.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define MIB ((uint64_t)1 << 20)
#define DISK (320 * MIB) /* a margin of 10 MiB, and a reserve of 10 MiB */
#define PART (DISK / LIMIT_DISK_PART)

static struct sim *sim;
static struct sim_node *node;
static struct disk_space *space;
static struct env_file *file;

static void boot(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_dir_make(env, "/data"), ERR_OK);
    space = disk_space_new(env, "/data", 2);
}

static void do_fill(struct env *env, void *arg)
{
    const uint64_t *bytes = arg;
    if (file == NULL) {
        ck_assert_int_eq(env_file_open(env, "/other",
                                       ENV_FILE_WRITE | ENV_FILE_CREATE, &file),
                         ERR_OK);
    }
    ck_assert_int_eq(env_file_truncate(file, *bytes), ERR_OK);
}

/* Fills this much of the disk with other data. */
static void fill(uint64_t bytes)
{
    sim_node_call(node, 0, do_fill, &bytes);
    sim_run_for(sim, 1500 * SIM_MS);
}

static void setup(void)
{
    sim = sim_new(1);
    file = NULL;
    node = sim_node_add(sim, "a", 1);
    sim_disk_capacity(node, DISK);
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, 2 * SIM_S);
}

static void teardown(void)
{
    sim_free(sim);
}

TEST_CASE("disk_space", .setup = setup, .teardown = teardown);

TEST(test_disk_space__what_is_taken_needs_room)
{
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
    fill(DISK - 2 * PART - 5 * MIB);
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
    disk_space_take(space, 1, 4 * MIB);
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
    /* The level changes at once, without any time passing. */
    disk_space_take(space, 1, 1 * MIB);
    ck_assert_int_eq(disk_space_level(space), DISK_LOW);
    disk_space_take(space, 0, PART / 2);
    ck_assert_int_eq(disk_space_level(space), DISK_FULL);
    /* The disk stays full, because unflushed bytes still count as used. */
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(disk_space_level(space), DISK_FULL);
    disk_space_owed(space, 0, 0);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(disk_space_level(space), DISK_LOW);
    disk_space_owed(space, 1, 0);
    sim_run_for(sim, SIM_S); /* too little was freed to clear DISK_LOW */
    ck_assert_int_eq(disk_space_level(space), DISK_LOW);
    fill(DISK - 4 * PART - MIB);
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
}

static unsigned long long needed; /* a byte count parsed from the log message */

static void hear(void *arg, enum log_level level, const char *component,
                 const char *message)
{
    (void)arg;
    (void)level;
    (void)component;
    const char *at = strstr(message, "bytes_needed=");
    needed = at != NULL ? strtoull(at + 13, NULL, 10) : needed;
}

/* Freeing the space that the log message names is both necessary and
 * sufficient. */
TEST(test_disk_space__says_how_much_room_it_needs)
{
    log_set_sink(hear, NULL);
    fill(DISK - PART);
    ck_assert_int_ne(disk_space_level(space), DISK_ROOM);
    ck_assert_uint_gt(needed, 0);
    fill(DISK - PART - needed + MIB / 2);
    ck_assert_int_ne(disk_space_level(space), DISK_ROOM);
    fill(DISK - PART - needed - MIB / 2);
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
}

TEST(test_disk_space__others_do_not_get_what_is_held)
{
    fill(DISK - PART); /* uses up all free space */
    ck_assert_int_eq(disk_space_level(space), DISK_FULL);
    ck_assert_uint_eq(disk_space_spare(space, true), 0);
    disk_space_ran_out(space);
    sim_run_for(sim, 200 * SIM_MS);
    ck_assert_int_eq(disk_space_level(space), DISK_LOW);
    uint64_t spare = disk_space_spare(space, true);
    ck_assert_uint_gt(spare, PART / 2); /* the reserve was released */
    ck_assert_uint_lt(spare, PART);
    ck_assert_uint_eq(disk_space_spare(space, false), 0);
    ck_assert(disk_space_fits(space, MIB));
    ck_assert(!disk_space_fits(space, 2 * MIB));
    /* The same space is available after a restart on the full disk. */
    sim_node_crash(node, SIM_KILL);
    file = NULL;
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, SIM_MS);
    ck_assert_int_eq(disk_space_level(space), DISK_LOW);
    ck_assert_uint_eq(disk_space_spare(space, true), spare);
    fill(0); /* with free space, the reserve is restored */
    ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
    fill(DISK - PART);
    ck_assert_uint_eq(disk_space_spare(space, true), 0);
}

static void do_write(struct env *env, void *arg)
{
    struct env_file *some;
    ck_assert_int_eq(env_file_open(env, "/data/some",
                                   ENV_FILE_WRITE | ENV_FILE_CREATE, &some),
                     ERR_OK);
    *(enum err *)arg = env_file_truncate(some, 65536);
    env_file_close(some);
}

/* The result of writing a few blocks. */
static enum err write_some(void)
{
    enum err e = ERR_OK;
    sim_node_call(node, 0, do_write, &e);
    return e;
}

TEST(test_disk_space__some_blocks_are_for_a_start)
{
    fill(DISK - PART);
    disk_space_ran_out(space);
    sim_run_for(sim, 200 * SIM_MS);
    fill(DISK - PART / 16); /* other data also fills the released reserve */
    disk_space_ran_out(space);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(write_some(), ERR_NOSPACE);
    sim_node_crash(node, SIM_KILL);
    file = NULL;
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, SIM_MS);
    ck_assert_int_eq(write_some(), ERR_OK);
}

/* The start finds too much space to release the reserve, and too little to
 * create it again. */
TEST(test_disk_space__releases_the_reserve_of_an_earlier_run)
{
    fill(DISK - 2 * PART);
    sim_node_crash(node, SIM_KILL);
    file = NULL;
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, SIM_MS);
    fill(DISK - PART);
    ck_assert_int_eq(write_some(), ERR_NOSPACE);
    disk_space_ran_out(space);
    sim_run_for(sim, 500 * SIM_MS);
    ck_assert_uint_gt(disk_space_spare(space, true), PART / 2);
    fill(DISK - PART / 16); /* the blocks for a start are kept */
    ck_assert_int_eq(write_some(), ERR_NOSPACE);
}

TEST(test_disk_space__the_last_blocks_go_to_a_step_that_frees_more)
{
    fill(DISK - PART);
    disk_space_ran_out(space);
    sim_run_for(sim, 200 * SIM_MS);
    fill(DISK - PART / 16);
    disk_space_ran_out_freeing(space, PART / 16);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(write_some(), ERR_NOSPACE);
    disk_space_ran_out_freeing(space, PART);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(write_some(), ERR_OK);
}

TEST(test_disk_space__logs_leave_most_to_others)
{
    uint64_t share = DISK / LIMIT_DISK_LOGS_PART / 2;
    ck_assert(disk_space_for_log(space, 2 * share)); /* one shard gets all */
    disk_space_set_log(space, 0, share);
    disk_space_set_log(space, 1, share / 2);
    ck_assert(disk_space_for_log(space, share / 2));
    ck_assert(!disk_space_for_log(space, share / 2 + 1));
    disk_space_set_log(space, 0, 0);
    fill(DISK - 2 * PART - share);
    ck_assert(!disk_space_for_log(space, share));
    ck_assert(disk_space_for_log(space, share / 2));
}

TEST(test_disk_space__none_is_without_end)
{
    disk_space_take(NULL, 0, UINT64_MAX);
    ck_assert_int_eq(disk_space_level(NULL), DISK_ROOM);
    ck_assert(disk_space_fits(NULL, UINT64_MAX));
    ck_assert(disk_space_for_log(NULL, UINT64_MAX));
}

static int n_messages;

static void count_messages(void *arg, enum log_level level,
                           const char *component, const char *message)
{
    (void)arg;
    (void)level;
    (void)component;
    n_messages += strstr(message, "cannot determine the free") != NULL;
}

/* The linker routes env_fs_space here (--wrap). */
enum err real_fs_space(struct env *env, const char *path, uint64_t *total,
                       uint64_t *available) __asm__("__real_env_fs_space");
enum err failing_fs_space(struct env *env, const char *path, uint64_t *total,
                          uint64_t *available) __asm__("__wrap_env_fs_space");

static bool is_missing;

enum err failing_fs_space(struct env *env, const char *path, uint64_t *total,
                          uint64_t *available)
{
    return is_missing && strcmp(path, "/data") == 0
               ? ERR_NOT_FOUND
               : real_fs_space(env, path, total, available);
}

TEST(test_disk_space__a_failing_check_is_logged_once_per_outage)
{
    log_set_sink(count_messages, NULL);
    for (int outage = 1; outage <= 2; outage++) {
        is_missing = true;
        sim_run_for(sim, 10 * SIM_S);
        is_missing = false;
        sim_run_for(sim, 10 * SIM_S);
        ck_assert_int_eq(n_messages, outage);
    }
}

static void do_share(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_dir_make(env, "/second"), ERR_OK);
    disk_space_share(space, "/second");
}

TEST(test_disk_space__a_lost_directory_does_not_blind_the_others)
{
    sim_run_for(sim, 50 * SIM_MS); /* between two checks */
    sim_node_call(node, 0, do_share, NULL);
    is_missing = true;
    sim_run_for(sim, 2 * SIM_S);
    fill(DISK - PART - MIB);
    is_missing = false;
    ck_assert(disk_space_runs_low(space));
}

/* ---- copies -------------------------------------------------------------- */
/* The disk without its reserve file. */
#define USABLE (DISK - PART)

/* Leaves this much free, and waits for a check. */
static void leave(uint64_t bytes)
{
    fill(USABLE - bytes);
}

static bool fits(uint64_t bytes)
{
    return disk_copy_fits(space, DISK_OPTIONAL, bytes);
}

TEST(test_copies__share_the_space_and_count_once)
{
    struct disk_copy a = {0}, b = {0};
    leave(120 * MIB);
    ck_assert(fits(100 * MIB) && !fits(100 * MIB + 1));
    ck_assert(disk_copy_reserve(&a, space, DISK_OPTIONAL, 60 * MIB));
    ck_assert(!disk_copy_reserve(&b, space, DISK_OPTIONAL, 41 * MIB));
    for (uint64_t mib = 20; mib <= 60; mib += 20) {
        for (int reported = 0; reported < 2; reported++) {
            leave((120 - mib) * MIB);
            ck_assert(fits(40 * MIB) && !fits(40 * MIB + 1));
            ck_assert_uint_eq(disk_space_unclaimed(space), 120 * MIB);
            disk_copy_wrote(&a, mib * MIB);
        }
    }
    ck_assert(disk_copy_reserve(&b, space, DISK_OPTIONAL, 40 * MIB));
    ck_assert(!disk_copy_must_yield(&a) && !disk_copy_must_yield(&b));
    disk_copy_wrote(&b, 40 * MIB);
    leave(19 * MIB); /* another program has written too */
    ck_assert(disk_copy_must_yield(&a));
}

TEST(test_copies__give_way_before_clients_lack_space, 0, 2)
{
    struct disk_copy copy = {0};
    struct disk_disposable files = {0};
    leave(120 * MIB);
    ck_assert(disk_copy_reserve(&copy, space, DISK_OPTIONAL, 100 * MIB));
    disk_copy_wrote(&copy, 100 * MIB);
    leave(20 * MIB);
    ck_assert(!disk_space_runs_low(space) && !disk_space_is_tight(space));
    ck_assert(!disk_space_allows_cache(space) && !disk_space_is_ample(space));
    disk_space_take(space, 0, 15 * MIB);
    ck_assert(disk_copy_must_yield(&copy));
    disk_copy_end(&copy, &files, copy.written);
    leave(20 * MIB);
    ck_assert(!disk_space_runs_low(space) && !fits(MIB));
    disk_disposable_deleted(&files);
    leave(20 * MIB); /* the file system has not freed them yet */
    ck_assert(!disk_space_runs_low(space) && !fits(MIB));
    if (_i == 0) {
        leave(120 * MIB);
        ck_assert(!disk_space_is_returning(space) && fits(85 * MIB));
        leave(20 * MIB); /* and they no longer hide other files */
    } else {
        sim_run_for(sim, 10 * SIM_S); /* a snapshot keeps them */
    }
    ck_assert_int_ne(disk_space_level(space), DISK_ROOM);
}

TEST(test_copies__a_required_one_displaces_an_optional_one)
{
    struct disk_copy optional = {0}, repair = {0}, second = {0};
    leave(120 * MIB);
    ck_assert(disk_copy_reserve(&optional, space, DISK_OPTIONAL, 60 * MIB));
    ck_assert(disk_copy_reserve(&repair, space, DISK_REQUIRED, 60 * MIB));
    ck_assert(disk_copy_must_yield(&optional));
    ck_assert(!disk_copy_must_yield(&repair));
    ck_assert(!disk_copy_reserve(&second, space, DISK_REQUIRED, 60 * MIB));
}

TEST(test_copies__one_that_stays_is_used_space_at_once)
{
    struct disk_copy move = {0};
    leave(36 * MIB);
    ck_assert(disk_copy_reserve(&move, space, DISK_REQUIRED, 26 * MIB));
    ck_assert(disk_copy_may_stay(&move));
    ck_assert(disk_copy_reserve(&move, space, DISK_REQUIRED, 27 * MIB));
    ck_assert(!disk_copy_may_stay(&move));
    disk_copy_wrote(&move, 20 * MIB);
    disk_copy_end(&move, &(struct disk_disposable){0}, 0);
    ck_assert_uint_eq(disk_space_unclaimed(space), 16 * MIB);
}

/* A cache, or segments that a small copy has replaced. */
TEST(test_copies__disposable_files_prevent_a_purge, 0, 2)
{
    struct disk_copy copy = {0};
    struct disk_disposable files = {0};
    leave(25 * MIB);
    ck_assert(disk_space_needs_purge(space));
    if (_i == 0) {
        disk_disposable_set(&files, space, 10 * MIB);
    } else {
        ck_assert(disk_copy_reserve(&copy, space, DISK_OPTIONAL, MIB));
        disk_copy_wrote(&copy, MIB);
        disk_copy_end(&copy, &files, 11 * MIB);
    }
    sim_run_for(sim, 20 * SIM_S);
    ck_assert(disk_space_runs_low(space) && !disk_space_needs_purge(space));
    disk_disposable_deleted(&files);
    ck_assert(!disk_space_needs_purge(space));
    leave(36 * MIB);
    leave(25 * MIB);
    ck_assert(disk_space_needs_purge(space));
}

TEST(test_disk_space__wal_growth_does_not_make_it_low)
{
    leave(35 * MIB);
    ck_assert(disk_space_for_log(space, 5 * MIB));
    ck_assert(!disk_space_for_log(space, 6 * MIB));
}
