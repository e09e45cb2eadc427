/* A shard's checkpoint: bytes, the two files kept, damage. */
#include <check.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "raft/log/checkpoint/checkpoint.h"
#include "tests/sim/sim_env.h"

static struct sim *sim;
static struct sim_node *node;
static struct env *env;

static void setup(void)
{
    sim = sim_new(3);
    node = sim_node_add(sim, "one", 1);
    sim_node_start(node, NULL, NULL);
    env = sim_env(node, 0);
    ck_assert_int_eq(env_dir_make(env, "/d"), ERR_OK);
}

static void teardown(void)
{
    sim_free(sim);
}

static struct partition_id id_of(int k)
{
    struct partition_id id = {.partition = k};
    id.topic.b[15] = 1;
    return id;
}

static unsigned level; /* of the examples */

static void *example(uint64_t seq, size_t *size)
{
    struct checkpoint_group groups[3] = {{.settled = {0}}};
    struct checkpoint c = {.seq = seq,
                           .log_id = 77,
                           .position = 1000 + seq,
                           .level = level,
                           .n_groups = 3,
                           .groups = groups};
    for (int k = 0; k < 3; k++) {
        groups[k].creation =
            (struct group_creation){.id = id_of(k), .self = 5, .n_replicas = k};
        groups[k].settled.v = 10 * seq + (uint64_t)k;
        groups[k].settled_term.v = 3;
        groups[k].term.v = 4;
        groups[k].vote = 5;
        groups[k].config_index.v = 2;
        groups[k].config = (const uint8_t *)"config";
        groups[k].config_size = 6;
        groups[k].blob = (const uint8_t *)"blobblob";
        groups[k].blob_size = (uint32_t)k * 4;
    }
    return checkpoint_encode(&c, size);
}

static void save(uint64_t seq)
{
    size_t size;
    void *bytes = example(seq, &size);
    ck_assert_int_eq(checkpoint_save(env, "/d", seq, bytes, size), ERR_OK);
    mem_free(bytes);
}

START_TEST(test_checkpoint__round_trip)
{
    size_t size;
    struct checkpoint c;
    void *bytes = example(9, &size);
    ck_assert_int_eq(checkpoint_decode(bytes, size, &c), ERR_OK);
    ck_assert_uint_eq(c.seq, 9);
    ck_assert_uint_eq(c.log_id, 77);
    ck_assert_uint_eq(c.position, 1009);
    ck_assert_uint_eq(c.n_groups, 3);
    struct partition_id id = id_of(2), none = id_of(4);
    const struct checkpoint_group *g = checkpoint_find(&c, &id);
    ck_assert_ptr_nonnull(g);
    ck_assert_uint_eq(g->settled.v, 92);
    ck_assert_uint_eq(g->blob_size, 8);
    ck_assert_mem_eq(g->blob, "blobblob", 8);
    ck_assert_mem_eq(g->config, "config", 6);
    ck_assert_int_eq(g->creation.n_replicas, 2);
    ck_assert_ptr_null(checkpoint_find(&c, &none));
    checkpoint_free(&c);
}
END_TEST

START_TEST(test_checkpoint__every_byte_counts_and_every_cut)
{
    size_t size;
    struct checkpoint c;
    uint8_t *bytes = example(9, &size);
    for (size_t k = 0; k < size; k++) {
        bytes[k] ^= 0x40;
        ck_assert_int_ne(checkpoint_decode(bytes, size, &c), ERR_OK);
        bytes[k] ^= 0x40;
        ck_assert_int_eq(checkpoint_decode(bytes, k, &c), ERR_CORRUPT);
    }
    mem_free(bytes);
}
END_TEST

/* Releases that know no levels read version 1, and refuse any other in words
 * that say why. So does this one what is newer. */
START_TEST(test_checkpoint__names_the_level)
{
    size_t size;
    struct checkpoint c;
    for (level = LEVEL_NONE; level <= LEVEL_END; level++) {
        uint8_t *bytes = example(9, &size);
        ck_assert_uint_eq(bytes[4], level == LEVEL_NONE ? 1 : 2);
        ck_assert_uint_eq(bytes[6], level);
        enum err e = checkpoint_decode(bytes, size, &c);
        ck_assert_int_eq(e, level < LEVEL_END ? ERR_OK : ERR_UNSUPPORTED);
        ck_assert_uint_eq(c.level, level);
        if (e == ERR_OK) {
            checkpoint_free(&c);
        } else {
            mem_free(bytes);
        }
    }
    save(1); /* of the last, which nobody knows yet */
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_UNSUPPORTED);
    level = LEVEL_NONE;
}
END_TEST

static void count_name(void *arg, const char *name)
{
    (void)name;
    ++*(int *)arg;
}

START_TEST(test_checkpoint__two_are_kept_and_the_newest_readable_is_used)
{
    struct checkpoint c;
    int n = 0;
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_NOT_FOUND);
    for (uint64_t seq = 1; seq <= 12; seq++) {
        save(seq);
    }
    ck_assert_int_eq(env_dir_list(env, "/d", count_name, &n), ERR_OK);
    ck_assert_int_eq(n, 3); /* with the copy */
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert_uint_eq(c.seq, 12);
    checkpoint_free(&c);
    ck_assert(sim_disk_flip(node, "/d/checkpoint-00000000000000000012", 99, 1));
    ck_assert(sim_disk_flip(node, "/d/checkpoint-copy", 99, 1));
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert_uint_eq(c.seq, 11);
    checkpoint_free(&c);
    ck_assert(sim_disk_flip(node, "/d/checkpoint-00000000000000000011", 50, 1));
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_CORRUPT);
}
END_TEST

/* What is on the disk is fine: a broker without peers has nothing else. */
START_TEST(test_checkpoint__is_read_again_when_a_read_was_wrong)
{
    struct checkpoint c;
    save(1);
    save(2);
    ck_assert_int_eq(env_file_unlink(env, "/d/checkpoint-copy"), ERR_OK);
    ck_assert(sim_disk_rot_read(node, "/d/checkpoint-00000000000000000002", 1));
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert_uint_eq(sim_disk_rotten(node), 1);
    ck_assert_uint_eq(c.seq, 2);
    ck_assert(!c.newest_lost);
    checkpoint_free(&c);
}
END_TEST

START_TEST(test_checkpoint__the_copy_replaces_the_newest)
{
    const char *path = "/d/checkpoint-00000000000000000002";
    struct checkpoint c;
    save(1);
    ck_assert_int_eq(env_dir_sync(env, "/"), ERR_OK);
    save(2);
    sim_node_crash(node, SIM_DROP_ALL);
    sim_node_restart(node);
    env = sim_env(node, 0);
    ck_assert(_i == 0 ? sim_disk_flip(node, path, 99, 1)
                      : env_file_unlink(env, path) == ERR_OK);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert(c.seq == 2 && c.newest_seq == 2 && !c.newest_lost);
    checkpoint_free(&c);
}
END_TEST

/* An older release writes checkpoints without updating the copy. */
START_TEST(test_checkpoint__a_stale_copy_hides_no_loss)
{
    struct checkpoint c;
    save(1);
    ck_assert_int_eq(
        env_file_write_whole(env, "/d/checkpoint-00000000000000000002", "x", 1),
        ERR_OK);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert(c.seq == 1 && c.newest_seq == 2 && c.newest_lost);
    checkpoint_free(&c);
}
END_TEST

START_TEST(test_checkpoint__survives_power_loss)
{
    struct checkpoint c;
    save(1);
    ck_assert_int_eq(env_dir_sync(env, "/"), ERR_OK);
    save(2);
    sim_node_crash(node, SIM_DROP_ALL);
    sim_node_restart(node);
    env = sim_env(node, 0);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert_uint_eq(c.seq, 2);
    checkpoint_free(&c);
}
END_TEST

START_TEST(test_checkpoint__no_space_leaves_the_old_ones)
{
    struct checkpoint c;
    size_t size;
    save(1);
    save(2);
    sim_disk_capacity(node, 1);
    void *bytes = example(3, &size);
    ck_assert_int_eq(checkpoint_save(env, "/d", 3, bytes, size), ERR_NOSPACE);
    mem_free(bytes);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert_uint_eq(c.seq, 2);
    checkpoint_free(&c);
}
END_TEST

/* ---- deltas -------------------------------------------------------------- */
#define GROUPS_MAX 1000

/* A shard whose Raft groups the test changes. */
static struct {
    struct checkpoint_writer writer;
    struct checkpoint_group groups[GROUPS_MAX];
    struct checkpoint now;
} shard;

static void shard_begin(uint32_t n, unsigned at_level)
{
    shard.now = (struct checkpoint){
        .log_id = 77, .level = at_level, .n_groups = n, .groups = shard.groups};
    for (int k = 0; k < GROUPS_MAX; k++) {
        shard.groups[k] = (struct checkpoint_group){
            .creation = {.id = id_of(k), .self = 5},
            .settled = {1},
            .blob = (const uint8_t *)"a blob of varying length"};
    }
    ck_assert_int_eq(env_dir_sync(env, "/"), ERR_OK);
}

static enum err shard_try_flush(uint32_t position)
{
    size_t size;
    shard.groups[position].settled.v++;
    shard.groups[position].blob_size = (uint32_t)(shard.now.seq % 20);
    shard.now.seq++;
    void *bytes = checkpoint_encode(&shard.now, &size);
    enum err e = checkpoint_write(&shard.writer, env, "/d", bytes, size);
    mem_free(bytes);
    return e;
}

static void shard_flush(uint32_t position)
{
    ck_assert_int_eq(shard_try_flush(position), ERR_OK);
}

/* Returns the number of its base, if the checkpoint is a delta. */
static uint64_t shard_is_loaded(void)
{
    struct checkpoint c;
    size_t size;
    void *bytes = checkpoint_encode(&shard.now, &size);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert(!c.newest_lost && c.newest_seq == shard.now.seq);
    ck_assert(c.size == size && memcmp(c.bytes, bytes, size) == 0);
    uint64_t base_seq = c.base_seq;
    checkpoint_free(&c);
    mem_free(bytes);
    return base_seq;
}

static void lose_power(void)
{
    sim_node_crash(node, SIM_DROP_ALL);
    sim_node_restart(node);
    env = sim_env(node, 0);
}

START_TEST(test_delta__follows_changed_added_and_removed_groups)
{
    int n_deltas = 0;
    shard_begin(50, LEVEL_NEWEST);
    for (uint32_t i = 0; i < 200; i++) {
        int n_files = 0;
        if (i % 7 == 0) {
            shard.groups[i % 40] = shard.groups[--shard.now.n_groups];
        } else if (i % 5 == 0) {
            shard.groups[shard.now.n_groups++].creation.id = id_of((int)i + 99);
        }
        shard_flush(i * 13 % 40);
        ck_assert_int_eq(env_dir_list(env, "/d", count_name, &n_files), ERR_OK);
        ck_assert_int_le(n_files, 5);
        if (i % 2 == 0) {
            lose_power();
        }
        n_deltas += shard_is_loaded() > 0;
    }
    ck_assert(n_deltas > 100 && n_deltas < 190);
}
END_TEST

/* With 100 Raft groups and with 1,000, also counting the full checkpoints. */
START_TEST(test_delta__bytes_do_not_depend_on_idle_groups)
{
    shard_begin(_i == 0 ? 100 : 1000, LEVEL_NEWEST);
    shard_flush(0);
    uint64_t before = sim_disk_bytes_written(node);
    for (int i = 0; i < 1000; i++) {
        shard_flush(0);
    }
    ck_assert_uint_le((sim_disk_bytes_written(node) - before) / 1000, 1000);
}
END_TEST

START_TEST(test_delta__needs_the_level_in_its_base)
{
    shard_begin(50, LEVEL_CHECKPOINT_DELTAS - 1);
    for (int i = 0; i < 4; i++) {
        shard.now.level += i == 2;
        shard_flush(0);
        ck_assert_uint_eq(shard_is_loaded(), i == 3 ? 3 : 0);
    }
}
END_TEST

#define BASE_FILE "/d/checkpoint-00000000000000000001"
#define BASE_COPY "/d/checkpoint-copy"
#define OLDER_DELTA "/d/checkpoint-delta-00000000000000000003"
#define NEWEST_DELTA "/d/checkpoint-delta-00000000000000000004"
#define DELTA_COPY "/d/checkpoint-delta-copy"

static void write_three_deltas(void)
{
    shard_begin(50, LEVEL_NEWEST);
    for (uint32_t i = 0; i < 4; i++) {
        shard_flush(i);
    }
    ck_assert_uint_eq(shard_is_loaded(), 1);
}

/* Every byte is flipped in turn, and then the file is deleted. */
START_TEST(test_delta__survives_the_loss_of_any_one_file)
{
    static const char *const files[] = {BASE_FILE, BASE_COPY, OLDER_DELTA,
                                        NEWEST_DELTA, DELTA_COPY};
    write_three_deltas();
    int64_t size = sim_disk_durable(node, files[_i], NULL);
    ck_assert_int_gt(size, 0);
    for (int64_t at = 0; at < size; at += _i < 2 ? 37 : 1) {
        ck_assert(sim_disk_flip(node, files[_i], (uint64_t)at, 1));
        shard_is_loaded();
        ck_assert(sim_disk_flip(node, files[_i], (uint64_t)at, 1));
    }
    ck_assert_int_eq(env_file_unlink(env, files[_i]), ERR_OK);
    shard_is_loaded();
    shard_flush(0);
    ck_assert_uint_eq(shard_is_loaded(), _i < 2 ? 0 : 1);
}
END_TEST

START_TEST(test_delta__a_loss_is_never_hidden)
{
    static const struct {
        const char *files[3];
        bool deleted;
        uint64_t seq; /* that is loaded; 0: none */
    } losses[] = {{{NEWEST_DELTA, DELTA_COPY}, false, 3},
                  {{NEWEST_DELTA, DELTA_COPY, OLDER_DELTA}, false, 1},
                  {{BASE_FILE, BASE_COPY}, false, 0},
                  {{BASE_FILE, BASE_COPY}, true, 0}};
    struct checkpoint c;
    write_three_deltas();
    for (int k = 0; k < 3 && losses[_i].files[k] != NULL; k++) {
        const char *path = losses[_i].files[k];
        ck_assert(losses[_i].deleted ? env_file_unlink(env, path) == ERR_OK
                                     : sim_disk_flip(node, path, 70, 1));
    }
    ck_assert(checkpoint_is_missing(env, "/d", 4) == losses[_i].deleted);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c),
                     losses[_i].seq > 0 ? ERR_OK : ERR_CORRUPT);
    ck_assert(c.newest_lost && c.newest_seq == 4);
    ck_assert_uint_eq(c.seq, losses[_i].seq);
    checkpoint_free(&c);
}
END_TEST

START_TEST(test_delta__replaces_a_corrupt_full_checkpoint_after_it)
{
    char path[64];
    struct checkpoint c;
    write_three_deltas();
    do {
        shard_flush(9);
    } while (shard_is_loaded() > 0);
    snprintf(path, sizeof path, "/d/checkpoint-%020llu",
             (unsigned long long)shard.now.seq);
    ck_assert(sim_disk_flip(node, path, 70, 1));
    ck_assert(sim_disk_flip(node, BASE_COPY, 70, 1));
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert(c.newest_lost && c.seq + 1 == shard.now.seq);
    checkpoint_free(&c);
}
END_TEST

/* The nth operation of a delta fails, and the power goes. */
START_TEST(test_delta__an_interrupted_write_is_no_loss)
{
    struct checkpoint c;
    write_three_deltas();
    sim_disk_fail_nth(node, SIM_DISK_WRITE | SIM_DISK_SYNC | SIM_DISK_NAME,
                      (uint64_t)_i);
    enum err e = shard_try_flush(7);
    lose_power();
    sim_disk_fail_nth(node, SIM_DISK_WRITE, 0);
    ck_assert_int_eq(checkpoint_load(env, "/d", &c), ERR_OK);
    ck_assert(!c.newest_lost && (c.seq == 5 || (c.seq == 4 && e != ERR_OK)));
    checkpoint_free(&c);
    shard.now.seq -= e != ERR_OK; /* a retry takes the same number */
    shard_flush(8);
    shard_is_loaded();
}
END_TEST

static void delta_teardown(void)
{
    checkpoint_writer_free(&shard.writer);
    teardown();
}

static TCase *delta_cases(void)
{
    TCase *c = tcase_create("delta");
    tcase_set_timeout(c, 120);
    tcase_add_checked_fixture(c, setup, delta_teardown);
    tcase_add_test(c, test_delta__follows_changed_added_and_removed_groups);
    tcase_add_loop_test(c, test_delta__bytes_do_not_depend_on_idle_groups, 0,
                        2);
    tcase_add_test(c, test_delta__needs_the_level_in_its_base);
    tcase_add_loop_test(c, test_delta__survives_the_loss_of_any_one_file, 0, 5);
    tcase_add_loop_test(c, test_delta__a_loss_is_never_hidden, 0, 4);
    tcase_add_test(c, test_delta__replaces_a_corrupt_full_checkpoint_after_it);
    tcase_add_loop_test(c, test_delta__an_interrupted_write_is_no_loss, 1, 11);
    return c;
}

int main(void)
{
    Suite *suite = suite_create("checkpoint");
    TCase *tcase = tcase_create("checkpoint");
    tcase_add_checked_fixture(tcase, setup, teardown);
    tcase_add_test(tcase, test_checkpoint__round_trip);
    tcase_add_test(tcase, test_checkpoint__every_byte_counts_and_every_cut);
    tcase_add_test(tcase, test_checkpoint__names_the_level);
    tcase_add_test(
        tcase, test_checkpoint__two_are_kept_and_the_newest_readable_is_used);
    tcase_add_test(tcase, test_checkpoint__is_read_again_when_a_read_was_wrong);
    tcase_add_test(tcase, test_checkpoint__survives_power_loss);
    tcase_add_test(tcase, test_checkpoint__no_space_leaves_the_old_ones);
    tcase_add_loop_test(tcase, test_checkpoint__the_copy_replaces_the_newest, 0,
                        2);
    tcase_add_test(tcase, test_checkpoint__a_stale_copy_hides_no_loss);
    suite_add_tcase(suite, tcase);
    suite_add_tcase(suite, delta_cases());
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_NORMAL);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? 0 : 1;
}
