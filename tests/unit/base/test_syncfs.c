/* Where env_fs_sync may use syncfs. The kernel's responses are replaced, so the
 * results do not depend on the machine. */
#include <errno.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/env/env.h"
#include "base/env/env_uv.h"
#include "base/limits.h"
#include "tests/unit/support/runner/test.h"

static const struct system {
    const char *kernel;
    long type;
    bool trusted;
} systems[] = {
    {"6.1.0-13-amd64", EXT4_SUPER_MAGIC, true},
    {"5.17.0", XFS_SUPER_MAGIC, true},
    {"10.0", BTRFS_SUPER_MAGIC, true},
    {"5.16.20", EXT4_SUPER_MAGIC, false},
    {"5.4.0", XFS_SUPER_MAGIC, false},
    {"4.19.0", EXT4_SUPER_MAGIC, false},
    {"6.1.0", FUSE_SUPER_MAGIC, false},
    {"6.1.0", NFS_SUPER_MAGIC, false},
    {"6.1.0", OVERLAYFS_SUPER_MAGIC, false},
    {"6.1.0", V9FS_MAGIC, false},
};

static const struct system *current = systems;
static int synced = -1, next_error;
static char dir[] = "/tmp/flotilla-test-XXXXXX";
static struct env *env;

static atomic_int n_syncs;
static atomic_bool holds; /* a sync does not return */
static int failing_sync;  /* its number, from 1 */

int syncfs(int fd)
{
    synced = fd;
    n_syncs++;
    while (holds) {
        usleep(1000);
    }
    errno = n_syncs == failing_sync ? EIO : next_error;
    next_error = 0;
    return errno == 0 ? 0 : -1;
}

int uname(struct utsname *name)
{
    snprintf(name->release, sizeof name->release, "%s", current->kernel);
    return 0;
}

int fstatfs(int fd, struct statfs *buf)
{
    (void)fd;
    *buf = (struct statfs){.f_type = current->type};
    return 0;
}

static void setup(void)
{
    env = env_uv_new(NULL);
    ck_assert_ptr_nonnull(mkdtemp(dir));
}

static void teardown(void)
{
    ck_assert_int_eq(env_dir_remove(env, dir), ERR_OK);
    env_uv_free(env);
}

static bool covers(const char *path)
{
    struct env_file *file;
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_READ, &file), ERR_OK);
    bool result = env_fs_sync_covers(dir, file);
    env_file_close(file);
    return result;
}

TEST_CASE("syncfs", .timeout = 60, .setup = setup, .teardown = teardown);

TEST(test_syncfs__is_used_only_where_it_is_reliable, 0,
     sizeof systems / sizeof *systems)
{
    char lock[LIMIT_PATH];
    current = &systems[_i];
    snprintf(lock, sizeof lock, "%s/lock", dir);
    ck_assert_int_eq(env_dir_lock(env, dir), ERR_OK);
    ck_assert_int_eq(env_fs_sync(env, dir),
                     current->trusted ? ERR_OK : ERR_UNSUPPORTED);
    ck_assert_int_eq(synced >= 0, current->trusted);
    ck_assert_int_eq(covers(lock), current->trusted);
    ck_assert(!covers("/proc/self/stat"));
}

/* A descriptor opened later would not report write-back errors from before it
 * was opened. */
TEST(test_syncfs__uses_a_descriptor_opened_with_the_lock)
{
    int next = dup(0);
    close(next);
    ck_assert_int_eq(env_fs_sync(env, dir), ERR_UNSUPPORTED);
    ck_assert_int_eq(env_dir_lock(env, dir), ERR_OK);
    int later = dup(0);
    ck_assert_int_eq(env_fs_sync(env, dir), ERR_OK);
    ck_assert(synced >= next && synced < later);
    int first = synced;
    ck_assert_int_eq(env_fs_sync(env, dir), ERR_OK);
    ck_assert_int_eq(synced, first);
}

TEST(test_syncfs__does_not_succeed_after_another_caller_got_the_error, 0, 2)
{
    ck_assert_int_eq(env_dir_lock(env, dir), ERR_OK);
    next_error = _i == 0 ? ENOSPC : EIO;
    ck_assert_int_eq(env_fs_sync(env, dir), _i == 0 ? ERR_NOSPACE : ERR_IO);
    ck_assert_int_eq(env_fs_sync(env, dir), ERR_UNSUPPORTED);
}

struct caller {
    pthread_t thread;
    atomic_int tid;
    enum err status;
};

static void *call_sync(void *arg)
{
    struct caller *c = arg;
    c->tid = gettid();
    c->status = env_fs_sync(env, dir);
    return NULL;
}

static bool is_asleep(const struct caller *c)
{
    char path[64], line[256] = "";
    snprintf(path, sizeof path, "/proc/self/task/%d/stat", c->tid);
    FILE *f = fopen(path, "r");
    ck_assert(f != NULL && fgets(line, sizeof line, f) != NULL);
    fclose(f);
    return strstr(line, ") S ") != NULL;
}

/* The sync in progress may have missed their writes, so they need a second one.
 * If that fails (_i = 1), none of them succeeds. */
TEST(test_syncfs__is_shared_by_callers_that_wait, 0, 2)
{
    enum { CALLERS = 8 };
    static struct caller callers[CALLERS];
    ck_assert_int_eq(env_dir_lock(env, dir), ERR_OK);
    holds = true;
    failing_sync = 2 * _i;
    for (int i = 0; i < CALLERS; i++) {
        struct caller *c = &callers[i];
        ck_assert_int_eq(pthread_create(&c->thread, NULL, call_sync, c), 0);
        for (int seen = 0; seen < 3; usleep(1000)) {
            seen = c->tid != 0 && n_syncs > 0 && is_asleep(c) ? seen + 1 : 0;
        }
    }
    holds = false;
    for (int i = 0; i < CALLERS; i++) {
        pthread_join(callers[i].thread, NULL);
        ck_assert_int_eq(callers[i].status == ERR_OK, i == 0 || _i == 0);
    }
    ck_assert_int_eq(n_syncs, 2);
}
