/* Erasure of old records from the WAL's files (raft/log/erase/wal_erase.h). */
#include "raft/log/wal_internal.h"
#include "tests/unit/support/crash/wal_model.h"
#include "tests/unit/support/disk_search.h"
#include "tests/unit/support/runner/test.h"

#define ERASE_MS 100000
#define DEADLINE_US (UINT64_C(3000) * ERASE_MS)
#define SAMPLE 32

static struct model m;

struct append {
    int group;
    uint32_t size;
};

struct sample {
    uint8_t bytes[SAMPLE];
};

static void call_create(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_create(&m, 0);
    model_create(&m, 1);
}

static void call_append(struct env *env, void *arg)
{
    const struct append *a = arg;
    (void)env;
    model_entry(&m, a->group, a->size);
}

static void call_settle(struct env *env, void *arg)
{
    (void)env;
    model_settle(&m, *(int *)arg);
}

static void call_delete(struct env *env, void *arg)
{
    (void)env, (void)arg;
    model_delete(&m, 0);
    model_delete(&m, 1);
}

static void begin(uint64_t erase_ms)
{
    model_begin(&m, 1);
    m.calm = true;
    m.options = (struct wal_options){.dir = m.options.dir,
                                     .file_bytes = 1 << 20,
                                     .bytes_max = 8 << 20,
                                     .buffer_bytes_max = 1 << 20,
                                     .erase_ms = erase_ms};
    ck_assert_int_eq(model_open(&m), ERR_OK);
    sim_node_call(m.node, 0, call_create, NULL);
    model_run_us(&m, 5000000);
}

static const char *holder(const struct sample *s)
{
    return disk_search(m.node, s->bytes, SAMPLE);
}

/* Returns the entry's last bytes. */
static struct sample append(int group, uint32_t size)
{
    static uint8_t payload[1 << 20];
    struct sample s;
    sim_node_call(m.node, 0, call_append, &(struct append){group, size});
    ck_assert(!m.wait_room);
    model_run_us(&m, 20000);
    model_last_payload(&m, group, payload, size);
    memcpy(s.bytes, payload + size - SAMPLE, SAMPLE);
    return s;
}

static struct wal_stats stats(void)
{
    struct wal_stats out;
    wal_stats(m.wal, &out);
    return out;
}

static void expect_no_more_writes(void)
{
    uint64_t before = sim_disk_ops(m.node, SIM_DISK_WRITE | SIM_DISK_SYNC);
    model_run_us(&m, 3 * DEADLINE_US);
    ck_assert_uint_eq(sim_disk_ops(m.node, SIM_DISK_WRITE | SIM_DISK_SYNC),
                      before);
}

static void end(void)
{
    model_crash(&m, SIM_DROP_ALL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_end(&m);
}

TEST_CASE("wal_erase", .timeout = 120);

/* Both entries are small enough to be copied into the receipts. */
TEST(test_wal_erase__idle, 0, 2)
{
    begin(ERASE_MS);
    struct sample first = append(0, 30000), second = append(0, 30000);
    ck_assert_str_ne(holder(&first), "");
    if (_i == 1) {
        model_crash(&m, SIM_KILL);
        ck_assert_int_eq(model_open(&m), ERR_OK);
    }
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_eq(holder(&first), "");
    ck_assert_str_eq(holder(&second), "");
    expect_no_more_writes();

    model_restart(&m);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_run_us(&m, DEADLINE_US);
    ck_assert_uint_le(stats().bytes_erased, 256 << 10); /* one new file */
    expect_no_more_writes();
    end();
}

static void call_write_zeros(struct env *env, void *path)
{
    size_t size = 1 << 20;
    struct iovec zeros = {mem_zalloc(size), size - 4096};
    struct env_file *file;
    ck_assert_int_eq(env_file_open(env, path, ENV_FILE_WRITE, &file), ERR_OK);
    ck_assert_int_eq(env_file_pwritev(file, &zeros, 1, 4096, false), ERR_OK);
    env_file_close(file);
    mem_free(zeros.iov_base);
}

static bool is_erasing(void *arg)
{
    (void)arg;
    return m.wal->erase.piece != NULL;
}

/* The process dies between writing zeros and their fsync. The next one reads
 * zeros, but a power loss would bring the records back. */
static void kill_while_erasing(const struct sample *sample)
{
    char path[256];
    snprintf(path, sizeof path, "%s", holder(sample));
    ck_assert_ptr_nonnull(strstr(path, ".log"));
    ck_assert(sim_run_while_not(m.sim, is_erasing, NULL, 1000 * DEADLINE_US));
    sim_node_call(m.node, 0, call_write_zeros, path);
    model_crash(&m, SIM_KILL);
    ck_assert_int_eq(model_open(&m), ERR_OK);
}

TEST(test_wal_erase__killed_while_erasing)
{
    begin(ERASE_MS);
    struct sample sample = append(0, 400000);
    kill_while_erasing(&sample);
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_eq(holder(&sample), "");
    end();
}

static void on_fatal(void *died, struct sim_node *node, const char *line)
{
    (void)node, (void)line;
    *(bool *)died = true;
}

/* Each fsync fails in turn. Its zeros stay readable, but are not durable. */
TEST(test_wal_erase__after_a_failed_fsync, 0, 2)
{
    bool died = true;
    for (uint64_t n = 1; died; n++) {
        begin(ERASE_MS);
        struct sample sample = append(0, 400000);
        if (_i == 1) {
            kill_while_erasing(&sample);
        }
        died = false;
        sim_on_fatal(m.sim, on_fatal, &died);
        sim_disk_fail_nth(m.node, SIM_DISK_SYNC, n);
        model_run_us(&m, DEADLINE_US);
        sim_disk_fail_nth(m.node, SIM_DISK_SYNC, 0);
        ck_assert(died || n > 2);
        if (died) {
            sim_node_restart(m.node);
            ck_assert_int_eq(model_open(&m), ERR_OK);
            model_run_us(&m, DEADLINE_US);
        }
        ck_assert_str_eq(holder(&sample), "");
        end();
    }
}

/* Later generations never reach the end of the files that a burst has used. */
TEST(test_wal_erase__light_traffic_after_a_burst)
{
    struct sample burst[40];
    int group = 0;
    begin(ERASE_MS);
    for (int i = 0; i < 40; i++) {
        burst[i] = append(0, 100000);
        sim_node_call(m.node, 0, call_settle, &group);
        model_run_us(&m, 200000);
    }
    struct sample light = append(0, 100);
    for (int i = 0; i < 60; i++) {
        append(1, 100);
        model_run_us(&m, DEADLINE_US / 60);
    }
    for (int i = 0; i < 40; i++) {
        ck_assert_str_eq(holder(&burst[i]), "");
    }
    ck_assert_str_eq(holder(&light), "");
    end();
}

TEST(test_wal_erase__busy_wal_writes_few_zeros)
{
    int group = 0;
    begin(ERASE_MS);
    for (int i = 0; i < 1500; i++) {
        append(0, 40000);
        sim_node_call(m.node, 0, call_settle, &group);
        model_run_us(&m, DEADLINE_US / 1500);
    }
    ck_assert_uint_lt(stats().bytes_erased, stats().bytes_written / 25);
    end();
}

TEST(test_wal_erase__beside_a_stuck_group, 0, 2)
{
    int group = 1;
    begin(ERASE_MS);
    m.stuck[1] = true;
    struct sample needed = append(1, 5000), flushed = append(0, 5000);
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_eq(holder(&flushed), "");
    ck_assert_str_ne(holder(&needed), "");
    expect_no_more_writes();
    if (_i == 1) {
        model_crash(&m, SIM_DROP_ALL);
        ck_assert_int_eq(model_open(&m), ERR_OK);
        ck_assert_uint_eq(m.now.groups[1].last, 2);
    }
    sim_node_call(m.node, 0, call_settle, &group);
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_eq(holder(&needed), "");
    end();
}

/* Peers take a broker whose progress has decreased for a restored copy. */
TEST(test_wal_erase__keeps_the_progress_without_groups)
{
    begin(ERASE_MS);
    struct sample deleted = append(0, 30000);
    sim_node_call(m.node, 0, call_delete, NULL);
    model_run_us(&m, 20000);
    m.now.groups[0].deleted = m.now.groups[1].deleted = false;
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_eq(holder(&deleted), "");
    uint64_t progress = wal_progress(m.wal);
    model_restart(&m);
    ck_assert_int_eq(model_open(&m), ERR_OK);
    ck_assert_uint_eq(wal_progress(m.wal), progress);
    model_end(&m);
}

static void zero_file(void *arg, const char *path, uint64_t size)
{
    for (uint64_t at = 0; strstr(path, arg) != NULL && at < size; at += 4096) {
        sim_disk_zero(m.node, path, at, 4096);
    }
}

/* Neither a receipt nor a checkpoint shows that the second file was in use. */
TEST(test_wal_erase__erased_file_is_no_wal)
{
    begin(ERASE_MS);
    append(0, 100);
    model_run_us(&m, DEADLINE_US);
    ck_assert_uint_eq(model_files_begun(&m), 1);
    model_crash(&m, SIM_DROP_ALL);
    sim_disk_list(m.node, zero_file, (char[]){"wal-00000002"});
    sim_disk_list(m.node, zero_file, (char[]){"wal.receipts"});
    m.seq = 0;
    ck_assert_int_eq(model_open_damaged(&m), MODEL_REFUSED);
    model_end(&m);
}

TEST(test_wal_erase__disabled)
{
    begin(0);
    struct sample kept = append(0, 100);
    model_run_us(&m, DEADLINE_US);
    ck_assert_str_ne(holder(&kept), "");
    model_end(&m);
}
