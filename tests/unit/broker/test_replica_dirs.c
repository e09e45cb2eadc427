/* Which data directory holds a replica after the broker was killed. A kill
 * leaves name changes that are visible but not durable, and a later power
 * failure must not reverse what the start concluded from them. */
#include <stdio.h>

#include "base/limits.h"
#include "broker/disk/data_dirs.h"
#include "partition/partition.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define REPLICA "t-0.gtgDHJTKKMosK05oEK8Zcw.4"
#define SEGMENT "00000000000000000000.log"
#define MOVED_AWAY "~moved-away"
#define INCOMPLETE "~incomplete"

static const char *const disks[] = {"/data", "/b"};
static struct sim *sim;
static struct sim_node *node;
static struct env *env;
static int found; /* the replica's directory at the latest start */

static const char *path_of(int disk, const char *name)
{
    static char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/partitions/" REPLICA "/%s", disks[disk],
             name);
    return path;
}

static void make_folder(int disk)
{
    ck_assert_int_eq(env_dir_make(env, path_of(disk, "")), ERR_OK);
}

static void create_durable(int disk, const char *name)
{
    make_folder(disk);
    ck_assert_int_eq(env_file_write_whole(env, path_of(disk, name), "", 0),
                     ERR_OK);
}

static void create_volatile(int disk, const char *name)
{
    struct env_file *file;
    ck_assert_int_eq(env_file_open(env, path_of(disk, name),
                                   ENV_FILE_WRITE | ENV_FILE_CREATE, &file),
                     ERR_OK);
    env_file_close(file);
}

static void unlink_volatile(int disk, const char *name)
{
    ck_assert_int_eq(env_file_unlink(env, path_of(disk, name)), ERR_OK);
}

/* ---- what a kill can leave ----------------------------------------------- */
/* Each returns the directory that must hold the replica, or -1 for either. */
static int all_segments_removed(int from, int to)
{
    (void)to;
    create_durable(from, SEGMENT);
    unlink_volatile(from, SEGMENT);
    return from;
}

static int move_of_an_empty_replica_begun(int from, int to)
{
    all_segments_removed(from, to);
    make_folder(to);
    return -1;
}

static int move_copied(int from, int to)
{
    create_durable(from, SEGMENT);
    create_durable(to, INCOMPLETE);
    create_durable(to, SEGMENT);
    return from;
}

static int move_committed(int from, int to)
{
    move_copied(from, to);
    create_volatile(from, MOVED_AWAY);
    return to;
}

static int move_reverted(int from, int to)
{
    move_copied(from, to);
    create_durable(from, MOVED_AWAY);
    unlink_volatile(from, MOVED_AWAY);
    return from;
}

static int move_completed(int from, int to)
{
    move_copied(from, to);
    create_durable(from, MOVED_AWAY);
    unlink_volatile(to, INCOMPLETE);
    return to;
}

static int (*const states[])(int from, int to) = {
    all_segments_removed, move_of_an_empty_replica_begun,
    move_copied,          move_committed,
    move_reverted,        move_completed};
#define N_STATES ((int)(sizeof states / sizeof *states))

/* ---- the test ------------------------------------------------------------ */
static void boot(struct env *of_node, void *arg)
{
    const struct identity first = {.node = 1, .directory = {{1}}};
    const char *properties = "node.id=1\nlog.dirs=/data,/b\n";
    struct broker_config *config = broker_config_new();
    struct data_dirs *dirs;
    struct uuid topic;
    replica_id replica;
    char why[1024];
    (void)arg;
    env = of_node;
    ck_assert_int_eq(broker_config_parse(config, properties, strlen(properties),
                                         "test", NULL, why, sizeof why),
                     ERR_OK);
    ck_assert_int_eq(env_dir_make(env, "/data/partitions"), ERR_OK);
    ck_assert_int_eq(
        data_dirs_open(env, config, &first, 1, &dirs, why, sizeof why), ERR_OK);
    ck_assert(partition_dir_read(REPLICA, &topic, &replica));
    found = data_dirs_of_replica(dirs, &topic, replica);
}

static void restart(enum sim_crash how)
{
    sim_node_crash(node, how);
    sim_node_restart(node);
    sim_run_for(sim, SIM_S);
}

struct scenario {
    int state, from;
    bool other_disk_syncs; /* before the power fails */
    int expected;
};

static void call_prepare(struct env *of_node, void *arg)
{
    struct scenario *s = arg;
    (void)of_node;
    s->expected = states[s->state](s->from, 1 - s->from);
}

static void call_sync_other_disk(struct env *of_node, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_fs_sync(of_node, disks[1 - found]), ERR_OK);
}

TEST(test_replica_dirs__a_power_failure_does_not_move_a_replica, 0,
     4 * N_STATES)
{
    struct scenario s = {
        .state = _i / 4, .from = _i % 2, .other_disk_syncs = _i % 4 >= 2};
    sim = sim_new(1);
    node = sim_node_add(sim, "b0", 1);
    sim_disk_mount(node, disks[1]);
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, SIM_S);
    sim_node_call(node, 0, call_prepare, &s);

    restart(SIM_KILL);
    int chosen = found;
    ck_assert_int_ge(chosen, 0);
    ck_assert(s.expected < 0 || chosen == s.expected);
    if (s.other_disk_syncs) {
        sim_node_call(node, 0, call_sync_other_disk, NULL);
    }
    restart(SIM_DROP_ALL);
    ck_assert_int_eq(found, chosen);
    sim_free(sim);
}
