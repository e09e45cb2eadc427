/* A file and its copy: reading, repair, and writing on a full disk. */
#include <string.h>

#include "base/env/restore/file_pair.h"
#include "base/mem.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define ORIGINAL "/d/file"
#define COPY "/d/file.copy"

static const char text[] = "the only bytes that pass the check";
static struct sim *sim;
static struct sim_node *node;
static struct pair_kind kind;
static struct file_pair pair;

static enum err verify(void *arg, enum pair_side side, const uint8_t *data,
                       size_t size)
{
    (void)arg;
    (void)side;
    return size == sizeof text && memcmp(data, text, size) == 0 ? ERR_OK
                                                                : ERR_CORRUPT;
}

static void setup(void)
{
    sim = sim_new(3);
    node = sim_node_add(sim, "one", 1);
    sim_node_start(node, NULL, NULL);
    kind = (struct pair_kind){
        .component = "test", .size_max = sizeof text, .verify = verify};
    pair = (struct file_pair){
        .kind = &kind, .env = sim_env(node, 0), .paths = {ORIGINAL, COPY}};
    ck_assert_int_eq(env_dir_make(pair.env, "/d"), ERR_OK);
    ck_assert_int_eq(file_pair_write(&pair, text, sizeof text), ERR_OK);
}

static void teardown(void)
{
    file_pair_free(&pair);
    sim_free(sim);
}

static bool is_durable(const char *path)
{
    void *data = NULL;
    int64_t size = sim_disk_durable(node, path, &data);
    bool intact =
        size > 0 && verify(NULL, PAIR_ORIGINAL, data, (size_t)size) == ERR_OK;
    mem_free(data);
    return intact;
}

static void read_and_repair(void)
{
    uint64_t writes = sim_disk_ops(node, SIM_DISK_WRITE);
    ck_assert_int_eq(file_pair_read(&pair), ERR_OK);
    ck_assert_mem_eq(pair.intact->data, text, sizeof text);
    ck_assert_uint_eq(sim_disk_ops(node, SIM_DISK_WRITE), writes);
    ck_assert_int_eq(file_pair_repair(&pair), ERR_OK);
    ck_assert(is_durable(ORIGINAL) && is_durable(COPY));
}

TEST_CASE("file_pair", .setup = setup, .teardown = teardown);

TEST(test_either_file_repairs_the_other, 0, 12)
{
    const char *path = pair.paths[_i % 2];
    kind.mode = _i / 2 % 2 == 0 ? PAIR_REQUIRED : PAIR_IF_SPACE;
    ck_assert(_i / 4 == 0   ? sim_disk_flip(node, path, 3, 1)
              : _i / 4 == 1 ? sim_disk_bad_block(node, path, 0)
                            : env_file_unlink(pair.env, path) == ERR_OK);
    read_and_repair();
}

TEST(test_a_wrong_read_is_repeated, 0, PAIR_SIDES)
{
    ck_assert(sim_disk_rot_read(node, pair.paths[_i], 1));
    ck_assert_int_eq(file_pair_read(&pair), ERR_OK);
    ck_assert_uint_eq(sim_disk_rotten(node), 1);
    ck_assert_int_eq(pair.files[_i].status, ERR_OK);
}

TEST(test_two_corrupt_files_are_merged)
{
    ck_assert(sim_disk_flip(node, ORIGINAL, 3, 1));
    ck_assert(sim_disk_flip(node, COPY, 9, 1));
    ck_assert_int_eq(file_pair_read(&pair), ERR_CORRUPT);
    file_pair_free(&pair);
    kind.merges = true;
    read_and_repair();
    file_pair_free(&pair);
    ck_assert(sim_disk_flip(node, ORIGINAL, 3, 1));
    ck_assert(sim_disk_flip(node, COPY, 3, 2));
    ck_assert_int_eq(file_pair_read(&pair), ERR_CORRUPT);
    ck_assert_ptr_null(pair.intact);
}

TEST(test_the_copy_is_durable_on_return, 0, 3)
{
    kind.mode = (enum pair_mode)_i;
    ck_assert_int_eq(env_file_unlink(pair.env, COPY), ERR_OK);
    ck_assert_int_eq(env_dir_sync(pair.env, "/d"), ERR_OK);
    ck_assert_int_eq(file_pair_write_copy(&pair, text, sizeof text), ERR_OK);
    ck_assert(is_durable(COPY));
}

TEST(test_a_full_disk_fails_only_a_required_copy, 0, 3)
{
    kind.mode = (enum pair_mode)_i;
    sim_disk_full(node, true);
    ck_assert_int_eq(file_pair_write_copy(&pair, "newer", 5),
                     kind.mode == PAIR_REQUIRED ? ERR_NOSPACE : ERR_OK);
    sim_disk_full(node, false);
    ck_assert_int_eq(file_pair_read(&pair), ERR_OK);
    ck_assert_int_eq(pair.files[PAIR_COPY].status,
                     kind.mode == PAIR_IN_PLACE ? ERR_NOT_FOUND : ERR_OK);
}

/* Otherwise a broker would take its directory for a new one. */
TEST(test_an_unusable_copy_is_not_a_missing_file, 0, 2)
{
    ck_assert_int_eq(env_file_unlink(pair.env, ORIGINAL), ERR_OK);
    ck_assert(_i == 0 ? sim_disk_flip(node, COPY, 3, 1)
                      : sim_disk_bad_block(node, COPY, 0));
    ck_assert_int_eq(file_pair_read(&pair), _i == 0 ? ERR_CORRUPT : ERR_IO);
}

TEST(test_an_intact_original_suffices_on_a_full_disk)
{
    ck_assert_int_eq(env_file_unlink(pair.env, COPY), ERR_OK);
    sim_disk_full(node, true);
    ck_assert_int_eq(file_pair_read(&pair), ERR_OK);
    ck_assert_int_eq(file_pair_repair(&pair), ERR_OK);
    ck_assert(is_durable(ORIGINAL));
}
