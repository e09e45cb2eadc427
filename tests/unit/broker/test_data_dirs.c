/* Brokers with two directories on separate disks. Replicas are spread over them
 * and found after a restart. A failed or unmounted disk takes only its own
 * replicas offline. */
#include <stdio.h>

#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/disk/kept_count.h"
#include "broker/disk/relocations.h"
#include "broker/shard/shard_loads.h"
#include "jepsen/support/random.h"
#include "metadata/placement/drain.h"
#include "partition/partition_impl.h"
#include "partition/files/owner.h"
#include "partition/repair/repair.h"
#include "raft/group/group_impl.h"
#include "raft/limits.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/unit_broker.h"

#define BROKERS 3
/* Enough partitions that a flush syncs whole file systems instead of files. */
#define PARTITIONS 40

static struct sim *sim;
static struct unit_broker units[BROKERS];
static char properties[BROKERS][256];
static const char *more = ""; /* extra properties for every broker */

static bool all_ready(void *arg)
{
    bool ready = true;
    (void)arg;
    for (int i = 0; i < BROKERS; i++) {
        ready = ready && units[i].ready;
    }
    return ready;
}

static void configure(int i, const char *dirs)
{
    snprintf(properties[i], sizeof properties[i],
             "node.id=%d\nlisteners=PLAINTEXT://b%d:9092\n"
             "peer.listener=b%d:9093\nlog.dirs=%s\nshards=1\n"
             "seeds=b0:9093,b1:9093,b2:9093\n%s",
             i + 1, i, i, dirs, more);
}

static struct broker_shard *shard(int i)
{
    return broker_shard(units[i].broker, 0);
}

static struct partition_id id_of(int i, int32_t partition)
{
    const struct image_topic *t = image_topic(shard(i)->image, "t", 1);
    struct partition_id id;
    ck_assert(t != NULL);
    memset(&id, 0, sizeof id);
    id.topic = t->id;
    id.partition = partition;
    return id;
}

static struct shard_partition *replica(int i, int32_t partition)
{
    struct partition_id id = id_of(i, partition);
    struct shard_partition *sp = NULL;
    HASH_FIND(hh, shard(i)->partitions, &id, sizeof id, sp);
    return sp;
}

/* ---- records ------------------------------------------------------------- */
struct produce {
    struct partition *partition;
    struct partition_produce req;
    struct batch_builder builder;
    bool done;
};

static int n_records;
static int32_t value_bytes = 900;
static int64_t producer = -1; /* the producer id of the records */

static void on_produced(struct partition_produce *req)
{
    struct produce *p = req->arg;
    p->done = true;
}

static void call_produce(struct env *env, void *arg)
{
    struct produce *p = arg;
    static uint8_t value[1000000];
    const uint8_t *batch;
    size_t size;
    batch_builder_init(&p->builder, CODEC_NONE);
    if (producer >= 0) {
        p->builder.producer_id = producer;
        p->builder.producer_epoch = 0;
        p->builder.base_sequence = n_records;
    }
    batch_builder_add(&p->builder, env_wall_ms(env), NULL, -1, value,
                      value_bytes, NULL, 0);
    ck_assert_int_eq(batch_builder_finish(&p->builder, &batch, &size), ERR_OK);
    p->req = (struct partition_produce){.batch = batch,
                                        .size = (uint32_t)size,
                                        .acks = -1,
                                        .api_version = 9,
                                        .cb = on_produced,
                                        .arg = p};
    partition_produce(p->partition, &p->req);
}

static bool is_produced(void *arg)
{
    return ((struct produce *)arg)->done;
}

/* The index of the partition's ready leader, or -1. */
static int leader_of(int32_t partition)
{
    for (int i = 0; i < BROKERS; i++) {
        const struct shard_partition *sp =
            units[i].ready ? replica(i, partition) : NULL;
        if (sp != NULL && partition_role(sp->partition).is_leader &&
            partition_role(sp->partition).ready &&
            !group_is_handing_over(partition_group(sp->partition))) {
            return i;
        }
    }
    return -1;
}

static bool all_led(void *arg)
{
    (void)arg;
    for (int32_t p = 0; p < PARTITIONS; p++) {
        if (leader_of(p) < 0) {
            return false;
        }
    }
    return true;
}

static void produce_to(int32_t p)
{
    struct produce one = {0};
    ck_assert(sim_run_while_not(sim, all_led, NULL, 20 * SIM_S));
    int leader = leader_of(p);
    one.partition = replica(leader, p)->partition;
    sim_node_call(units[leader].node, 0, call_produce, &one);
    ck_assert(sim_run_while_not(sim, is_produced, &one, 20 * SIM_S));
    ck_assert_int_eq(one.req.error, KAFKA_NONE);
    batch_builder_free(&one.builder);
}

/* Produces one record to each partition. */
static void produce_all(void)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        produce_to(p);
    }
}

/* Whether all replicas are open again and have all records. */
static bool all_have_all(void *arg)
{
    (void)arg;
    for (int i = 0; i < BROKERS; i++) {
        for (int32_t p = 0; p < PARTITIONS; p++) {
            const struct shard_partition *sp =
                units[i].ready ? replica(i, p) : NULL;
            if (sp == NULL ||
                partition_high_watermark(sp->partition).v != n_records) {
                return false;
            }
        }
    }
    return true;
}

/* Fails on a corrupt replica, which would otherwise be repaired from the others
 * unnoticed. */
static void watch_log(void *arg, enum log_level level, const char *component,
                      const char *line)
{
    (void)arg, (void)level, (void)component;
    if (strstr(line, "cannot be used: corrupt") != NULL) {
        ck_abort_msg("%s", line);
    }
}

/* ---- the world ----------------------------------------------------------- */
static void begin_without_records(uint64_t seed)
{
    sim = sim_new(seed);
    log_set_sink(watch_log, NULL);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        configure(i, "/data,/b");
        units[i] = (struct unit_broker){.properties = properties[i]};
        units[i].node = sim_node_add(sim, name, 1);
        sim_disk_mount(units[i].node, "/b");
        sim_node_start(units[i].node, unit_broker_boot, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    unit_broker_create(sim, &units[0], "t", PARTITIONS);
}

static void begin(uint64_t seed)
{
    begin_without_records(seed);
    produce_all();
    n_records = 1;
    sim_run_for(sim, 5 * SIM_S); /* the WAL is flushed to segments */
    ck_assert(all_have_all(NULL));
}

static void stop_at_once(int i, enum sim_crash how)
{
    sim_node_crash(units[i].node, how);
    units[i].ready = false;
}

static void start(int i)
{
    sim_node_start(units[i].node, unit_broker_boot, &units[i]);
}

TEST_CASE("stalls", .timeout = 60);

/* The same disk hangs at every broker, so no leader has a successor: that of
 * the WAL (_i = 0), or the second one. */
TEST(test_data_dirs__a_write_to_one_that_hangs_fails, 0, 2)
{
    struct produce one = {0};
    int32_t p = 0;
    more = "log.buffer.bytes=2097152\nmessage.max.bytes=200000\n";
    begin(12);
    while (replica(leader_of(p), p)->dir != _i) {
        ck_assert_int_lt(++p, PARTITIONS);
    }
    int leader = leader_of(p);
    uint64_t until = sim_now_ns(sim) + 10 * SIM_S;
    for (int i = 0; i < BROKERS; i++) {
        (_i == 0 ? sim_disk_stall : sim_disk_hang)(units[i].node, UINT64_MAX);
    }
    value_bytes = 100000;
    while (one.req.error == KAFKA_NONE) {
        ck_assert_uint_lt(sim_now_ns(sim), until);
        one = (struct produce){.partition = replica(leader, p)->partition};
        sim_node_call(units[leader].node, 0, call_produce, &one);
        ck_assert(sim_run_while_not(sim, is_produced, &one, 7 * SIM_S));
        batch_builder_free(&one.builder);
    }
    ck_assert_int_eq(one.req.error, KAFKA_REQUEST_TIMED_OUT);
    sim_free(sim);
    more = "";
    value_bytes = 900;
}

TEST_CASE("missing", .timeout = 60);

/* Counts the replicas of the first broker that are open in this directory. */
static int n_open(int dir)
{
    int n = 0;
    for (int32_t p = 0; p < PARTITIONS; p++) {
        n += replica(0, p) != NULL && replica(0, p)->dir == dir;
    }
    return n;
}

static void call_remove_replicas(struct env *env, void *arg)
{
    (void)arg;
    ck_assert_int_eq(env_dir_remove(env, "/b/partitions"), ERR_OK);
}

static void call_expect_no_replicas(struct env *env, void *arg)
{
    (void)arg;
    ck_assert(env_path_is_missing(env, "/b/partitions"));
}

/* The first flush of a replica must not write below a bare mount point. */
TEST(test_data_dirs__a_flush_does_not_recreate_a_missing_one)
{
    begin_without_records(2);
    sim_node_call(units[0].node, 0, call_remove_replicas, NULL);
    produce_all();
    sim_run_for(sim, 5 * SIM_S);
    sim_node_call(units[0].node, 0, call_expect_no_replicas, NULL);
    ck_assert_int_eq(n_open(1), 0);
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    sim_free(sim);
}

TEST_CASE("loads", .timeout = 60);

/* ---- a directory hangs while its replicas load --------------------------- */
static int dirs_before[PARTITIONS];

static bool is_loading(int32_t partition)
{
    struct partition_id id = id_of(0, partition);
    return shard_is_loading(shard(0), &id);
}

/* Restarts broker 0, whose second disk then completes nothing. */
static void restart_with_hung_loads(uint64_t seed)
{
    begin(seed);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        dirs_before[p] = replica(0, p)->dir;
    }
    stop_at_once(0, SIM_KILL);
    sim_disk_hang(units[0].node, UINT64_MAX);
    start(0);
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 20 * SIM_S));
    sim_run_for(sim, 5 * SIM_S);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        ck_assert(is_loading(p) == (dirs_before[p] == 1));
        ck_assert((replica(0, p) != NULL) == (dirs_before[p] == 0));
    }
}

TEST(test_loads__delay_only_their_own_replicas)
{
    restart_with_hung_loads(40);
    produce_all();
    n_records++;
    sim_run_for(sim, SIM_S);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        struct partition_id id = id_of(0, p);
        const struct group *g = raft_host_find(shard(0)->host, &id);
        /* A replica that is loading neither votes nor acknowledges. */
        ck_assert(dirs_before[p] == 1
                      ? g->life == GROUP_FOUND
                      : partition_end(replica(0, p)->partition).v == n_records);
    }
    sim_disk_hang(units[0].node, 0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

static void on_deleted(struct metadata_call *call)
{
    ck_assert_int_eq(call->error, KAFKA_NONE);
}

static void call_delete(struct env *env, void *call)
{
    static const struct metadata_topic_ref topic = {.name = "t"};
    (void)env;
    metadata_delete_topics(broker_metadata(units[0].broker), &topic, 1, 5000,
                           call);
}

static void count_replica_file(void *arg, const char *path, uint64_t size)
{
    (void)size;
    *(int *)arg += strstr(path, "/b/partitions/t-") != NULL;
}

static int files_on_second_disk(void)
{
    int n = 0;
    sim_disk_list(units[0].node, count_replica_file, &n);
    return n;
}

TEST(test_loads__a_deletion_follows_them)
{
    struct metadata_call call = {.cb = on_deleted};
    restart_with_hung_loads(41);
    struct partition_id id = id_of(0, 0);
    sim_node_call(units[0].node, 0, call_delete, &call);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_ptr_null(shard(0)->partitions);
    ck_assert_uint_eq(HASH_COUNT(shard(1)->partitions), 0);
    ck_assert_int_gt(files_on_second_disk(), 0);
    sim_disk_hang(units[0].node, 0);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(shard(0)->partitions == NULL && shard(0)->loads == NULL);
    for (id.partition = 0; id.partition < PARTITIONS; id.partition++) {
        ck_assert_ptr_null(raft_host_find(shard(0)->host, &id));
    }
    ck_assert_int_eq(files_on_second_disk(), 0);
    sim_free(sim);
}

TEST(test_loads__a_stop_waits_for_them_and_keeps_the_files)
{
    restart_with_hung_loads(42);
    unit_broker_stop(&units[0]);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert(!units[0].stopped);
    sim_disk_hang(units[0].node, 0);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &units[0], 20 * SIM_S));
    ck_assert_int_gt(files_on_second_disk(), 0);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

static void call_fail_second_disk(struct env *env, void *arg)
{
    (void)env, (void)arg;
    shard_disks_fail(shard(0), 1, ERR_IO);
}

TEST(test_loads__a_failed_directory_takes_them_offline)
{
    restart_with_hung_loads(43);
    sim_node_call(units[0].node, 0, call_fail_second_disk, NULL);
    for (int returned = 0; returned < 2; returned++) {
        sim_run_for(sim, SIM_S);
        for (int32_t p = 0; p < PARTITIONS; p++) {
            struct partition_id id = id_of(0, p);
            ck_assert(!is_loading(p));
            ck_assert(shard_is_offline(shard(0), &id) == (dirs_before[p] == 1));
            ck_assert((replica(0, p) != NULL) == (dirs_before[p] == 0));
        }
        sim_disk_hang(units[0].node, 0);
    }
    ck_assert_uint_eq(shard(0)->n_load_jobs, 0);
    ck_assert_int_gt(files_on_second_disk(), 0);
    sim_free(sim);
}

TEST_CASE("data_dirs", .timeout = 120);

TEST(test_data_dirs__replicas_are_spread_and_found_again)
{
    int places[BROKERS][PARTITIONS], n[2] = {0};
    begin(1);
    for (int i = 0; i < BROKERS; i++) {
        for (int32_t p = 0; p < PARTITIONS; p++) {
            places[i][p] = replica(i, p)->dir;
            n[places[i][p]]++;
        }
        ck_assert_int_eq(n[0], n[1]); /* the replicas are split evenly */
    }
    for (int i = 0; i < BROKERS; i++) {
        stop_at_once(i, SIM_DROP_ALL);
    }
    for (int i = 0; i < BROKERS; i++) {
        start(i);
    }
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    for (int i = 0; i < BROKERS; i++) {
        for (int32_t p = 0; p < PARTITIONS; p++) {
            ck_assert_int_eq(replica(i, p)->dir, places[i][p]);
        }
    }
    sim_free(sim);
}

static bool is_out(void *arg)
{
    (void)arg;
    return n_open(1) == 0;
}

TEST(test_data_dirs__a_disk_that_fails_costs_its_replicas)
{
    begin(2);
    sim_disk_break(units[0].node, true);
    produce_all();
    ck_assert(sim_run_while_not(sim, is_out, NULL, 20 * SIM_S));
    ck_assert(sim_node_up(units[0].node));
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    produce_all(); /* other brokers now lead the failed disk's partitions */
    n_records = 3;
    /* The broker can start while the disk is still broken. */
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_ready, &units[0], 60 * SIM_S));
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(n_open(1), 0);
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    /* Once the disk works again, the broker has all records. */
    sim_disk_break(units[0].node, false);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

/* Creates (`arg` is set) or deletes a .saved file in each replica. */
static void call_change_kept(struct env *env, void *arg)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        char path[LIMIT_PATH];
        const char *dir = partition_dir(replica(0, p)->partition);
        snprintf(path, sizeof path, "%s/1.log.saved", dir);
        ck_assert_int_eq(env_dir_make(env, dir), ERR_OK);
        ck_assert_int_eq(arg != NULL ? env_file_write_whole(env, path, "abc", 3)
                                     : env_file_unlink(env, path),
                         ERR_OK);
    }
}

static bool kept_is_known(void *arg)
{
    (void)arg;
    return units[0].ready && shard_disks_kept(shard(0)).known;
}

static void expect_kept(uint64_t files)
{
    struct kept_size size = shard_disks_kept(shard(0)).of[KEPT_SAVED];
    ck_assert_uint_eq(size.files, files);
    ck_assert_uint_eq(size.bytes, 3 * files);
}

static char sentence[1024];

static void on_failed(struct unit_broker *b, const char *text)
{
    (void)b;
    snprintf(sentence, sizeof sentence, "%s", text);
}

static bool is_reported(void *arg)
{
    (void)arg;
    return sentence[0] != '\0';
}

TEST(test_data_dirs__one_is_not_named_any_more)
{
    begin(3);
    stop_at_once(0, SIM_KILL);
    configure(0, "/data");
    start(0);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_ready, &units[0], 60 * SIM_S));
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    produce_all();
    n_records++;
    stop_at_once(0, SIM_KILL);
    configure(0, "/data,/b");
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

static void call_leave_first_file(struct env *env, void *arg)
{
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "/b%s", (const char *)arg + strlen("/data"));
    ck_assert_int_eq(env_dir_make(env, path), ERR_OK);
    size_t n = strlen(path);
    snprintf(path + n, sizeof path - n, "/00000000000000000000.log");
    ck_assert_int_eq(env_file_write_whole(env, path, "", 0), ERR_OK);
}

/* A disk that was missing has a stale copy of a replica that was recreated
 * elsewhere. */
TEST(test_data_dirs__a_stale_copy_does_not_count)
{
    char dir[LIMIT_PATH / 2];
    int32_t p = 0;
    begin(13);
    while (replica(0, p)->dir != 0) {
        p++;
    }
    snprintf(dir, sizeof dir, "%s", partition_dir(replica(0, p)->partition));
    sim_node_call(units[0].node, 0, call_leave_first_file, dir);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    ck_assert_int_eq(replica(0, p)->dir, 0);
    sim_free(sim);
}

/* A partition without a majority must be reported as leaderless, although the
 * metadata still names its last leader. */
TEST(test_data_dirs__what_is_mostly_offline_has_no_leader)
{
    int n_unled = 0;
    begin(14);
    for (int i = 0; i < BROKERS; i++) {
        stop_at_once(i, SIM_KILL);
        configure(i, i == 0 ? "/data,/b" : "/data");
        start(i);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 10 * SIM_S);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        for (int i = 0; i < BROKERS; i++) {
            node_id leader;
            int32_t epoch;
            shard_leader_of(shard(i), image_topic(shard(i)->image, "t", 1), p,
                            &leader, &epoch);
            ck_assert_int_eq(leader < 0, leader_of(p) < 0);
        }
        n_unled += leader_of(p) < 0;
    }
    ck_assert_int_gt(n_unled, 0);
    sim_free(sim);
}

/* Followers lose their leaders and then go offline, all within one term. */
TEST(test_data_dirs__an_offline_follower_names_the_leader)
{
    begin(14);
    for (int i = 1; i < BROKERS; i++) {
        sim_net_cut_both(sim, units[0].node, units[i].node);
    }
    sim_run_for(sim, 10 * SIM_S);
    sim_disk_break(units[0].node, true);
    sim_run_for(sim, 30 * SIM_S);
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    sim_net_heal_all(sim);
    sim_run_for(sim, 30 * SIM_S);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        node_id leader;
        int32_t epoch;
        shard_leader_of(shard(0), image_topic(shard(0)->image, "t", 1), p,
                        &leader, &epoch);
        ck_assert_int_eq(leader, leader_of(p) + 1);
    }
    sim_free(sim);
}

TEST(test_data_dirs__unflushed_replicas_are_recreated_from_the_wal)
{
    more = "settle.interval.ms=600000\n";
    begin(2);
    for (int i = 0; i < BROKERS; i++) {
        stop_at_once(i, SIM_DROP_ALL);
    }
    sim_disk_break(units[0].node, true);
    for (int i = 0; i < BROKERS; i++) {
        start(i);
    }
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    ck_assert_int_eq(n_open(0), PARTITIONS);
    /* Nothing is lost when the disk is back. */
    stop_at_once(0, SIM_KILL);
    sim_disk_break(units[0].node, false);
    start(0);
    produce_all();
    n_records = 2;
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

TEST(test_data_dirs__the_first_is_another_one)
{
    static const char *const wrong[] = {"/b,/data", "/b", "/new,/b",
                                        "/new,/data"};
    begin(4);
    units[0].failed = on_failed;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        stop_at_once(0, SIM_KILL);
        configure(0, wrong[i]);
        sentence[0] = '\0';
        start(0);
        ck_assert(sim_run_while_not(sim, is_reported, NULL, 10 * SIM_S));
        ck_assert_ptr_nonnull(strstr(sentence, "nothing was changed"));
    }
    units[0].failed = NULL;
    stop_at_once(0, SIM_KILL);
    configure(0, "/data,/b");
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

/* ---- a disk that is lost ------------------------------------------------- */
struct wish {
    int32_t partition;
    int n;
    const node_id *nodes;
    struct metadata_call call;
    enum kafka_error error;
    bool done;
};

static void on_wished(struct metadata_call *call)
{
    struct wish *w = call->arg;
    w->error = call->n_results == 1 ? call->results[0].error : call->error;
    w->done = true;
}

static void call_wish(struct env *env, void *arg)
{
    struct wish *w = arg;
    const struct metadata_move move = {.topic = "t",
                                       .partition = w->partition,
                                       .n_nodes = w->n,
                                       .nodes = w->nodes};
    (void)env;
    w->call = (struct metadata_call){.cb = on_wished, .arg = w};
    metadata_move(broker_metadata(units[1].broker), &move, 1, 20000, &w->call);
}

static bool is_wished(void *arg)
{
    return ((struct wish *)arg)->done;
}

static bool no_moves(void *arg)
{
    const struct image_move *const *moves = NULL;
    (void)arg;
    return image_moves(shard(1)->image, &moves) == 0;
}

static void move_to(int32_t partition, int n, const node_id *nodes)
{
    struct wish w = {.partition = partition, .n = n, .nodes = nodes};
    sim_node_call(units[1].node, 0, call_wish, &w);
    ck_assert(sim_run_while_not(sim, is_wished, &w, 20 * SIM_S));
    ck_assert_int_eq(w.error, KAFKA_NONE);
    sim_run_for(sim, SIM_S);
    ck_assert(sim_run_while_not(sim, no_moves, NULL, 60 * SIM_S));
}

/* Moving the lost replicas off the broker and back recreates them on its
 * working disk. */
TEST(test_data_dirs__lost_replicas_are_made_anew)
{
    static const node_id others[] = {2, 3}, all[] = {2, 3, 1};
    begin(9);
    sim_disk_break(units[0].node, true);
    ck_assert(sim_run_while_not(sim, is_out, NULL, 20 * SIM_S));
    for (int32_t p = 0; p < PARTITIONS; p++) {
        if (replica(0, p) == NULL) {
            struct partition_id id = id_of(0, p);
            ck_assert(shard_is_offline(shard(0), &id));
            move_to(p, 2, others);
            sim_run_for(sim, SIM_S);
            ck_assert(!shard_is_offline(shard(0), &id));
            move_to(p, 3, all);
        }
    }
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    ck_assert_int_eq(n_open(0), PARTITIONS);
    sim_free(sim);
}

static bool is_forgotten(void *arg)
{
    void *list = NULL;
    (void)arg;
    int64_t size = sim_disk_durable(units[0].node, "/data/directories", &list);
    bool named = size > 0 && memmem(list, (size_t)size, "/b\n", 3) != NULL;
    mem_free(list);
    return size > 0 && !named;
}

TEST(test_data_dirs__an_empty_one_is_taken_out)
{
    sim = sim_new(7);
    for (int i = 0; i < BROKERS; i++) {
        char name[8];
        snprintf(name, sizeof name, "b%d", i);
        configure(i, "/data,/b");
        units[i] = (struct unit_broker){.properties = properties[i]};
        unit_broker_start(sim, name, &units[i]);
    }
    ck_assert(sim_run_while_not(sim, all_ready, NULL, 60 * SIM_S));
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(!is_forgotten(NULL));
    stop_at_once(0, SIM_KILL);
    configure(0, "/data");
    start(0);
    ck_assert(sim_run_while_not(sim, is_forgotten, NULL, 60 * SIM_S));
    sim_free(sim);
}

/* ---- cordons ------------------------------------------------------------- */
struct cordon {
    char name[32], dirs[32];
    struct image_config config;
    struct metadata_config_change what;
    struct metadata_call call;
    bool done;
};

static void on_cordoned(struct metadata_call *call)
{
    struct cordon *c = call->arg;
    c->done = true;
}

static void call_cordon(struct env *env, void *arg)
{
    struct cordon *c = arg;
    (void)env;
    c->config = (struct image_config){c->name, c->dirs};
    c->what = (struct metadata_config_change){
        .node = 1, .n_configs = 1, .configs = &c->config};
    c->call = (struct metadata_call){.cb = on_cordoned, .arg = c};
    metadata_alter_configs(broker_metadata(units[0].broker), &c->what, 1, false,
                           10000, &c->call);
}

static bool is_cordoned(void *arg)
{
    return ((struct cordon *)arg)->done;
}

static void cordon(const char *dirs)
{
    struct cordon c = {.name = "cordoned.log.dirs"};
    snprintf(c.dirs, sizeof c.dirs, "%s", dirs);
    sim_node_call(units[0].node, 0, call_cordon, &c);
    ck_assert(sim_run_while_not(sim, is_cordoned, &c, 20 * SIM_S));
    sim_run_for(sim, SIM_S);
}

TEST(test_data_dirs__cordoned_ones_get_nothing)
{
    begin(8);
    int before[2] = {data_dir(units[0].broker->dirs, 0)->n_replicas,
                     data_dir(units[0].broker->dirs, 1)->n_replicas};
    ck_assert_int_eq(before[0], before[1]);
    cordon("/b");
    ck_assert(!image_is_cordoned(shard(1)->image, 1));
    unit_broker_create(sim, &units[0], "u", 10);
    sim_run_for(sim, SIM_S);
    ck_assert_int_eq(data_dir(units[0].broker->dirs, 0)->n_replicas,
                     before[0] + 10);
    ck_assert_int_eq(data_dir(units[0].broker->dirs, 1)->n_replicas, before[1]);
    cordon("/b,/data");
    ck_assert(image_is_cordoned(shard(1)->image, 1));
    sim_free(sim);
}

TEST(test_data_dirs__kept_files_are_counted)
{
    begin(1);
    sim_node_call(units[0].node, 0, call_change_kept, "create");
    sim_run_for(sim, 15 * SIM_S);
    expect_kept(PARTITIONS);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, kept_is_known, NULL, 60 * SIM_S));
    expect_kept(PARTITIONS);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_node_call(units[0].node, 0, call_change_kept, NULL);
    sim_run_for(sim, 15 * SIM_S);
    expect_kept(0);
    /* A failed directory does not stop the count of the other. */
    sim_node_call(units[0].node, 0, call_change_kept, "create");
    sim_disk_break(units[0].node, true);
    sim_run_for(sim, 30 * SIM_S);
    expect_kept(PARTITIONS / 2);
    sim_free(sim);
}

static void call_scan(struct env *env, void *count)
{
    for (int dir = 0; dir < 2; dir++) {
        kept_count_step(count, env, units[0].broker->dirs);
    }
}

TEST(test_data_dirs__one_failed_scan_does_not_lower_the_count)
{
    struct kept_count count = {0};
    begin(1);
    sim_node_call(units[0].node, 0, call_change_kept, "create");
    sim_node_call(units[0].node, 0, call_scan, &count);
    sim_disk_break(units[0].node, true);
    sim_node_call(units[0].node, 0, call_scan, &count);
    ck_assert_uint_eq(count.totals.of[KEPT_SAVED].files, PARTITIONS);
    sim_node_call(units[0].node, 0, call_scan, &count);
    ck_assert_uint_eq(count.totals.of[KEPT_SAVED].files, PARTITIONS / 2);
    sim_free(sim);
}

/* ---- moves --------------------------------------------------------------- */
static void call_move(struct env *env, void *arg)
{
    int32_t p = *(int32_t *)arg;
    const struct shard_partition *sp = replica(0, p);
    struct partition_id id = sp->id;
    int to = 1 - sp->dir;
    (void)env;
    ck_assert_int_eq(relocation_request(shard(0), &id, to), KAFKA_NONE);
    ck_assert_int_eq(relocation_request(shard(0), &id, to), KAFKA_NONE);
}

/* Sends all replicas of the first broker to the other directory. */
static void move_all(void)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        sim_node_call(units[0].node, 0, call_move, &p);
    }
}

static int was[PARTITIONS];

static void remember(void)
{
    for (int32_t p = 0; p < PARTITIONS; p++) {
        was[p] = replica(0, p)->dir;
    }
}

static bool all_moved(void *arg)
{
    (void)arg;
    for (int32_t p = 0; p < PARTITIONS; p++) {
        if (replica(0, p) == NULL || replica(0, p)->dir == was[p]) {
            return false;
        }
    }
    return shard(0)->relocating == NULL;
}

TEST(test_data_dirs__replicas_move)
{
    begin(5);
    remember();
    move_all();
    produce_all();
    n_records++;
    ck_assert(sim_run_while_not(sim, all_moved, NULL, 120 * SIM_S));
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 20 * SIM_S));
    produce_all();
    n_records++;
    sim_run_for(sim, 5 * SIM_S);
    stop_at_once(0, SIM_DROP_ALL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    ck_assert(all_moved(NULL));
    sim_free(sim);
}

static void count_moved_away(void *count, const char *path, uint64_t size)
{
    (void)size;
    *(int *)count += strstr(path, "/~moved") != NULL;
}

TEST(test_data_dirs__a_power_loss_brings_no_old_copy_back)
{
    int old_copies = 0;
    begin(5);
    sim_run_for(sim, 150 * SIM_S); /* until every replica has files */
    remember();
    move_all();
    ck_assert(sim_run_while_not(sim, all_moved, NULL, 120 * SIM_S));
    stop_at_once(0, SIM_DROP_ALL);
    sim_disk_list(units[0].node, count_moved_away, &old_copies);
    ck_assert_int_eq(old_copies, 0);
    sim_free(sim);
}

TEST(test_data_dirs__moves_are_forgotten_with_their_topic)
{
    struct metadata_call call = {.cb = on_deleted};
    begin(5);
    remember();
    move_all();
    ck_assert(sim_run_while_not(sim, all_moved, NULL, 120 * SIM_S));
    ck_assert_uint_eq(shard_places_changed(shard(0)), PARTITIONS);
    sim_node_call(units[0].node, 0, call_delete, &call);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert_uint_eq(shard_places_changed(shard(0)), 0);
    sim_free(sim);
}

/* A small replica is copied while it is closed, a large one while online. */
TEST(test_data_dirs__a_wrong_copy_does_not_replace_the_original, 0, 2)
{
    int32_t first = 0;
    char path[LIMIT_PATH];
    more = "log.scrub.max.bytes.per.second=0\n";
    begin(5);
    value_bytes = _i == 0 ? 10 : 100000;
    produce_to(first);
    sim_run_for(sim, 5 * SIM_S);
    remember();
    snprintf(path, sizeof path, "%s/%020d.log",
             partition_dir(replica(0, first)->partition), 0);
    ck_assert(sim_disk_rot_read(units[0].node, path, 1));
    sim_node_call(units[0].node, 0, call_move, &first);
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(shard(0)->relocating == NULL);
    ck_assert_uint_eq(sim_disk_rotten(units[0].node), 1);
    ck_assert_int_eq(replica(0, first)->dir, was[first]);
    ck_assert(files_available(replica(0, first)->partition, JOB_KEEP_SPARES));
    sim_free(sim);
}

static void call_repair(struct env *env, void *arg)
{
    (void)env;
    repair_found(arg, (kafka_offset){0});
}

/* Returns a byte of the first segment of partition 0. With `flip`, then
 * corrupts that byte on disk. */
static uint8_t stored_byte(bool flip)
{
    enum { AT = 50000 };
    char path[LIMIT_PATH];
    void *data;
    snprintf(path, sizeof path, "%s/%020d.log",
             partition_dir(replica(0, 0)->partition), 0);
    ck_assert_int_gt(sim_disk_durable(units[0].node, path, &data), AT);
    uint8_t byte = ((uint8_t *)data)[AT];
    mem_free(data);
    ck_assert(!flip || sim_disk_flip(units[0].node, path, AT, 1));
    return byte;
}

TEST(test_data_dirs__a_repair_during_a_move_reaches_the_copy)
{
    int32_t first = 0;
    more =
        "log.scrub.max.bytes.per.second=0\n"
        "replica.alter.log.dirs.io.max.bytes.per.second=2000000\n";
    begin(5);
    value_bytes = 1000000;
    for (int i = 0; i < 10; i++) {
        produce_to(first);
    }
    sim_run_for(sim, 5 * SIM_S);
    remember();
    uint8_t intact = stored_byte(true);
    sim_node_call(units[0].node, 0, call_move, &first);
    sim_run_for(sim, SIM_S);
    ck_assert(!files_available(replica(0, first)->partition, JOB_KEEP_SPARES));
    sim_node_call(units[0].node, 0, call_repair, replica(0, first)->partition);
    sim_run_for(sim, 2 * SIM_S);
    ck_assert_int_eq(replica(0, first)->dir, was[first]);
    ck_assert_uint_eq(stored_byte(false), intact);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_int_ne(replica(0, first)->dir, was[first]);
    ck_assert_uint_eq(stored_byte(false), intact);
    sim_free(sim);
}

/* A directory has the name that the restore needs. */
static void delete_segment_for_good(struct env *env, void *arg)
{
    const struct partition *p = arg;
    char path[LIMIT_PATH];
    segment_path(path, partition_dir(p), 0, "log.tmp");
    ck_assert_int_eq(env_dir_make(env, path), ERR_OK);
    segment_path(path, partition_dir(p), 0, "log");
    ck_assert_int_eq(env_file_unlink(env, path), ERR_OK);
}

/* Closing the replica would drop the last descriptor of that file. */
TEST(test_data_dirs__a_replica_with_an_unrestored_file_does_not_move)
{
    int32_t first = 0;
    begin(5);
    sim_run_for(sim, 5 * SIM_S);
    remember();
    struct partition *p = replica(0, first)->partition;
    sim_node_call(units[0].node, 0, delete_segment_for_good, p);
    sim_run_for(sim, 3 * SIM_S);
    ck_assert(files_in_use(&p->files, FILES_MISSING));
    sim_node_call(units[0].node, 0, call_move, &first);
    sim_run_for(sim, 20 * SIM_S);
    ck_assert_ptr_null(shard(0)->relocating);
    ck_assert_int_eq(replica(0, first)->dir, was[first]);
    ck_assert(
        files_in_use(&replica(0, first)->partition->files, FILES_MISSING));
    sim_free(sim);
}

TEST(test_data_dirs__a_high_rate_limit_is_enforced)
{
    int32_t first = 0;
    more = "replica.alter.log.dirs.io.max.bytes.per.second=40000000\n";
    begin(5);
    value_bytes = 1000000;
    for (int i = 0; i < 24; i++) {
        produce_to(first);
    }
    sim_run_for(sim, 5 * SIM_S);
    remember();
    sim_node_call(units[0].node, 0, call_move, &first);
    sim_run_for(sim, 500 * SIM_MS);
    ck_assert(replica(0, first) != NULL &&
              replica(0, first)->dir == was[first]);
    sim_run_for(sim, SIM_S);
    ck_assert(replica(0, first) != NULL &&
              replica(0, first)->dir != was[first]);
    sim_free(sim);
}

static bool one_file_system;

/* The linker sends every call of env_same_space here. */
bool same_space(struct env *env, const char *a,
                const char *b) __asm__("__wrap_env_same_space");

bool same_space(struct env *env, const char *a, const char *b)
{
    (void)env, (void)a, (void)b;
    return one_file_system;
}

struct change {
    struct metadata_call call;
    bool done;
};

static void on_changed(struct metadata_call *call)
{
    struct change *change = call->arg;
    ck_assert_int_eq(call->n_results, 1);
    ck_assert_int_eq(call->results[0].error, KAFKA_NONE);
    change->done = true;
}

static bool is_changed(void *arg)
{
    return ((struct change *)arg)->done;
}

/* Reassigns the first partition to the other brokers. */
static void call_give_away(struct env *env, void *arg)
{
    static const node_id others[] = {2, 3};
    const struct metadata_move move = {
        .topic = "t", .n_nodes = 2, .nodes = others};
    struct change *change = arg;
    (void)env;
    change->call = (struct metadata_call){.cb = on_changed, .arg = change};
    metadata_move(broker_metadata(units[0].broker), &move, 1, 20000,
                  &change->call);
}

static bool is_held(void *arg)
{
    return relocation_holds(shard(0), arg);
}

static int n_files;

static void count_file(void *arg, const char *path, uint64_t size)
{
    (void)size;
    n_files += strstr(path, arg) != NULL;
}

static bool is_all_gone(void *arg)
{
    struct partition_id id = id_of(0, 0);
    n_files = 0;
    sim_disk_list(units[0].node, count_file, arg);
    return n_files == 0 && raft_host_find(shard(0)->host, &id) == NULL &&
           shard(0)->relocating == NULL;
}

/* The replica is reassigned while it is closed for the last part of the
 * copy. */
TEST(test_data_dirs__one_that_moves_is_given_away)
{
    struct change change = {0};
    char name[64];
    int32_t first = 0;
    begin(11);
    struct partition_id id = id_of(0, 0);
    snprintf(name, sizeof name, ".%llu/",
             (unsigned long long)replica(0, 0)->replica);
    ck_assert(!is_all_gone(name));
    sim_node_call(units[0].node, 0, call_move, &first);
    ck_assert(sim_run_while_not(sim, is_held, &id, 20 * SIM_S));
    sim_disk_hang(units[0].node, sim_now_ns(sim) + 15 * SIM_S);
    sim_node_call(units[0].node, 0, call_give_away, &change);
    ck_assert(sim_run_while_not(sim, is_changed, &change, 20 * SIM_S));
    sim_run_for(sim, 5 * SIM_S);
    ck_assert(is_held(&id));
    ck_assert(sim_run_while_not(sim, is_all_gone, name, 30 * SIM_S));
    sim_free(sim);
}

/* One directory hangs. Replicas in the other directory keep flushing, and those
 * in the hung directory go offline after a while. Writes that complete there
 * later (new segments, producer snapshots) destroy nothing that the next start
 * needs. */
TEST(test_data_dirs__one_that_hangs_holds_nobody_else)
{
    more = "log.roll.ms=1000\n";
    producer = 77;
    n_records = 0;
    begin(12);
    sim_disk_hang(units[0].node, sim_now_ns(sim) + 120 * SIM_S);
    for (int i = 0; i < 4; i++) {
        produce_all();
        n_records++;
        sim_run_for(sim, 5 * SIM_S);
    }
    for (int32_t p = 0; p < PARTITIONS; p++) {
        const struct shard_partition *sp = replica(0, p);
        struct group *g = partition_group(sp->partition);
        bool all = g->settled == group_commit_index(g).v;
        ck_assert_int_eq(all, sp->dir == 0);
    }
    sim_run_for(sim, 2 * LIMIT_DISK_HANGS_MS * SIM_MS);
    for (int32_t p = 0; p < PARTITIONS; p++) {
        ck_assert(replica(0, p) == NULL || replica(0, p)->dir == 0);
    }
    ck_assert_int_eq(n_open(0), PARTITIONS / 2);
    produce_all();
    n_records++;
    sim_disk_hang(units[0].node, 0);
    sim_run_for(sim, 5 * SIM_S);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
    more = "";
    producer = -1;
}

/* No worker uses a broker's files after it reports that it has stopped. */
TEST(test_data_dirs__a_broker_stops_while_they_move)
{
    begin(10);
    move_all();
    sim_run_for(sim, 50 * SIM_MS);
    unit_broker_stop(&units[0]);
    ck_assert(
        sim_run_while_not(sim, unit_broker_is_stopped, &units[0], 60 * SIM_S));
    ck_assert(shard(0)->relocating == NULL);
    stop_at_once(0, SIM_KILL);
    start(0);
    ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    sim_free(sim);
}

static struct disk_copy_stats copies_in(int dir)
{
    struct disk_copy_stats sum = {0};
    disk_space_add_stats(data_dir(units[0].broker->dirs, dir)->space, &sum);
    return sum;
}

/* The simulator gives both directories the same free space. In the second
 * round, the space is gone only after the move has begun. */
TEST(test_data_dirs__a_move_does_not_fill_its_destination, 0, 2)
{
    int32_t first = 0;
    uint64_t total, available;
    more = "replica.alter.log.dirs.io.max.bytes.per.second=4000000\n";
    begin(5);
    value_bytes = 1000000;
    for (int i = 0; i < 24; i++) {
        produce_to(first);
    }
    sim_run_for(sim, 5 * SIM_S);
    remember();
    int to = 1 - was[first];
    struct disk_space *space = data_dir(units[0].broker->dirs, to)->space;
    ck_assert(disk_space_measured(space, &total, &available));
    if (_i == 1) {
        sim_node_call(units[0].node, 0, call_move, &first);
        sim_run_for(sim, SIM_S);
        ck_assert_uint_ge(copies_in(to).reserved_bytes, 23000000);
    }
    sim_disk_capacity(units[0].node, total - available + (26 << 20));
    sim_run_for(sim, 2 * SIM_S);
    if (_i == 0) {
        sim_node_call(units[0].node, 0, call_move, &first);
    }
    for (int i = 0; i < 100; i++) {
        sim_run_for(sim, 100 * SIM_MS);
        ck_assert_int_eq(disk_space_level(space), DISK_ROOM);
    }
    ck_assert(shard(0)->relocating == NULL);
    ck_assert_int_eq(replica(0, first)->dir, was[first]);
    ck_assert_uint_eq(copies_in(to).reserved_bytes, 0);
    sim_free(sim);
}

/* After a power failure at any point, each replica is complete in one
 * directory. */
TEST(test_data_dirs__power_fails_while_they_move)
{
    begin(6);
    for (int round = 0; round < 25; round++) {
        move_all();
        produce_all();
        n_records++;
        sim_run_for(sim, prng_below(sim_prng(sim), 400) * SIM_MS);
        stop_at_once(0, round % 2 == 0 ? SIM_RANDOM : SIM_DROP_ALL);
        start(0);
        ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
        ck_assert_int_eq(n_open(0) + n_open(1), PARTITIONS);
    }
    sim_free(sim);
}

TEST(test_data_dirs__one_file_system_owes_the_records_of_both)
{
    uint64_t total, available;
    one_file_system = true;
    more = "settle.interval.ms=60000\nwal.apart.bytes=100000000\n";
    begin(5);
    int32_t other = 1;
    while (replica(0, other)->dir == replica(0, 0)->dir) {
        other++;
    }
    value_bytes = 300000;
    produce_to(0);
    produce_to(other);
    sim_run_for(sim, 3 * SIM_S);
    for (int i = 0; i < 2; i++) {
        struct disk_space *space = data_dir(units[0].broker->dirs, i)->space;
        ck_assert(disk_space_measured(space, &total, &available));
        ck_assert_uint_gt(available - disk_space_unclaimed(space), 600000);
        ck_assert_uint_lt(available - disk_space_unclaimed(space), 900000);
    }
    sim_free(sim);
}

TEST(test_data_dirs__a_corrupt_identity_is_rewritten)
{
    static const char *const paths[] = {"/b/meta.properties",
                                        "/b/meta.properties.copy"};
    begin(1);
    for (int k = 0; k < 3; k++) {
        stop_at_once(0, SIM_KILL);
        ck_assert(sim_disk_zero(units[0].node, paths[k % 2], 0, 4096));
        start(0);
        ck_assert(sim_run_while_not(sim, all_have_all, NULL, 60 * SIM_S));
    }
    sim_free(sim);
}
