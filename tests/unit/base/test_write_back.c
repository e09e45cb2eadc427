/* Errors of the write-back that follows each slice of a scheduled write. The
 * kernel's response is replaced. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/env/env.h"
#include "base/env/env_uv.h"
#include "base/env/scheduler/io_slice.h"
#include "tests/unit/support/runner/test.h"

static int next_error;
static char path[] = "/tmp/flotilla-test-XXXXXX";
static struct env *env;
static struct env_file *file;
static char block[ENV_BLOCK_SIZE];
static const struct iovec one_block = {block, sizeof block};

int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    (void)fd, (void)offset, (void)count, (void)flags;
    errno = next_error;
    next_error = 0;
    return errno == 0 ? 0 : -1;
}

static void setup(void)
{
    env = env_uv_new(NULL);
    ck_assert_int_eq(close(mkstemp(path)), 0);
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_WRITE, &file), ERR_OK);
}

static void teardown(void)
{
    env_file_close(file);
    ck_assert_int_eq(unlink(path), 0);
    env_uv_free(env);
}

static enum err write_scheduled(int error)
{
    next_error = error;
    io_slices_begin(ENV_BLOCK_SIZE);
    enum err e = env_file_pwritev(file, &one_block, 1, 0, false);
    (void)io_slices_end();
    return e;
}

static enum err make_durable(bool by_writing)
{
    return by_writing ? env_file_pwritev(file, &one_block, 1, 0, true)
                      : env_file_sync(file);
}

TEST_CASE("write_back", .timeout = 60, .setup = setup, .teardown = teardown);

/* Copy-on-write file systems find out only then that they are full. */
TEST(test_write_back__a_full_disk_fails_the_next_fsync_only, 0, 2)
{
    ck_assert_int_eq(write_scheduled(ENOSPC), ERR_NOSPACE);
    ck_assert_int_eq(write_scheduled(0), ERR_OK);
    ck_assert_int_eq(make_durable(_i), ERR_NOSPACE);
    ck_assert_int_eq(write_scheduled(0), ERR_OK);
    ck_assert_int_eq(make_durable(_i), ERR_OK);
}

TEST(test_write_back__an_io_error_is_permanent, 0, 2)
{
    ck_assert_int_eq(write_scheduled(EIO), ERR_IO);
    ck_assert_int_eq(make_durable(_i), ERR_IO);
    ck_assert_int_eq(write_scheduled(0), ERR_IO);
    ck_assert_int_eq(make_durable(_i), ERR_IO);
}
