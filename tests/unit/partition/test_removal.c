/* What happens to a file that a replica no longer needs, on a simulated disk.
 */
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "partition/storage/removal/kept_files.h"
#include "partition/storage/removal/removal.h"
#include "partition/storage/segment.h"
#include "tests/sim/sim_env.h"
#include "tests/unit/support/runner/test.h"

#define DIR "/data/partitions/orders-0.AAAAAAAAAAAAAAAAAAAAAQ.7"
#define BASE "00000000000000000005"

static struct sim *sim;
static struct sim_node *node;
static struct env *env;

static void boot(struct env *booted, void *arg)
{
    (void)arg;
    env = booted;
}

static void setup(void)
{
    sim = sim_new(1);
    node = sim_node_add(sim, "a", 1);
    sim_node_start(node, boot, NULL);
    sim_run_for(sim, SIM_S);
}

static void teardown(void)
{
    sim_free(sim);
}

static void put(const char *dir, const char *name, size_t size)
{
    static const char zeros[100];
    char path[LIMIT_PATH];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    ck_assert_int_eq(env_dir_make(env, dir), ERR_OK);
    ck_assert_int_eq(env_file_write_whole(env, path, zeros, size), ERR_OK);
}

static char text[2000];

static void add_name(void *arg, const char *name)
{
    size_t n = strlen(text);
    (void)arg;
    snprintf(text + n, sizeof text - n, "%s ", name);
}

static const char *names(const char *dir)
{
    text[0] = '\0';
    return env_dir_list(env, dir, add_name, NULL) == ERR_OK ? text : "missing";
}

/* ---- the decision -------------------------------------------------------- */
static enum removal_action expected(enum removal_reason reason, unsigned facts)
{
    bool failed = facts & REMOVAL_DISK_FAILED, last = facts & REMOVAL_LAST_COPY;
    bool lost = facts & REMOVAL_RECORDS_LOST;
    bool doubt = facts & REMOVAL_LOG_IN_DOUBT;
    switch (reason) {
        case REMOVAL_EXPIRED:
        case REMOVAL_UNLISTED:
            if (failed || last) {
                return failed ? REMOVAL_LEAVE : REMOVAL_SAVE;
            }
            return reason == REMOVAL_EXPIRED && (facts & REMOVAL_RECYCLABLE)
                       ? REMOVAL_RECYCLE
                       : REMOVAL_DELETE;
        case REMOVAL_LEFTOVER:
            return last || lost ? REMOVAL_SAVE
                   : doubt      ? REMOVAL_SET_ASIDE
                                : REMOVAL_DELETE;
        case REMOVAL_UNUSABLE:
            return REMOVAL_SET_ASIDE;
        case REMOVAL_WAS_ASIDE:
            return lost ? REMOVAL_SAVE : doubt ? REMOVAL_LEAVE : REMOVAL_DELETE;
        case REMOVAL_FOREIGN:
            return REMOVAL_SAVE;
        case REMOVAL_DIRECTORY:
            return REMOVAL_DELETE_UNSAVED;
        case REMOVAL_COPY:
            return last ? REMOVAL_SAVE : REMOVAL_DELETE;
        case REMOVAL_UNFINISHED:
        case REMOVAL_OBSOLETE:
        case REMOVAL_REASONS:
            break;
    }
    return REMOVAL_DELETE;
}

TEST_CASE("removal", .setup = setup, .teardown = teardown);

TEST(test_removal__decides_for_every_reason_and_state, 0, REMOVAL_REASONS)
{
    for (unsigned facts = 0; facts <= REMOVAL_ALL_FACTS; facts++) {
        struct removal_cause cause = {.reason = (enum removal_reason)_i,
                                      .facts = facts};
        ck_assert_msg(removal_decide(cause) == expected(cause.reason, facts),
                      "reason %d, facts %u", _i, facts);
    }
}

/* ---- the names, which other releases must understand --------------------- */
static const struct outcome {
    struct removal_cause cause;
    const char *names;
} outcomes[] = {
    {{REMOVAL_EXPIRED, 0, 0}, ""},
    {{REMOVAL_EXPIRED, REMOVAL_DISK_FAILED, 0}, BASE ".log " BASE ".side "},
    {{REMOVAL_EXPIRED, REMOVAL_RECYCLABLE, 0}, BASE ".spare "},
    {{REMOVAL_EXPIRED, REMOVAL_RECYCLABLE | REMOVAL_LAST_COPY, 0},
     BASE ".log.saved " BASE ".side.saved "},
    {{REMOVAL_UNUSABLE, 0, 0}, BASE ".log.aside " BASE ".side.aside "},
    {{REMOVAL_FOREIGN, 0, 0xabc},
     BASE ".log.00000abc.saved " BASE ".side.00000abc.saved "},
};

static void remove_segment(struct env *e, void *arg)
{
    const struct outcome *o = &outcomes[*(int *)arg];
    put(DIR, BASE ".log", 10);
    put(DIR, BASE ".side", 10);
    ck_assert_int_eq(
        removal_apply_segment(e, DIR, &(struct segment){.base = {5}}, o->cause),
        ERR_OK);
    ck_assert_str_eq(names(DIR), o->names);
}

TEST(test_removal__names_of_a_removed_segment, 0,
     sizeof outcomes / sizeof outcomes[0])
{
    sim_node_call(node, 0, remove_segment, &_i);
}

static void fail_to_remove(struct env *e, void *nth)
{
    put(DIR, BASE ".log", 10);
    put(DIR, BASE ".side", 10);
    sim_disk_fail_nth(node, SIM_DISK_NAME, (uint64_t) * (int *)nth);
    ck_assert_int_eq(removal_apply_segment(
                         e, DIR, &(struct segment){.base = {5}},
                         (struct removal_cause){.reason = REMOVAL_EXPIRED}),
                     ERR_IO);
    ck_assert_str_eq(names(DIR),
                     *(int *)nth == 1 ? BASE ".log " : BASE ".side ");
}

TEST(test_removal__reports_either_file_that_stays, 1, 3)
{
    sim_node_call(node, 0, fail_to_remove, &_i);
}

static void keep_twice(struct env *e, void *arg)
{
    struct removal_cause unusable = {.reason = REMOVAL_UNUSABLE};
    struct removal_cause lost = {.reason = REMOVAL_WAS_ASIDE,
                                 .facts = REMOVAL_RECORDS_LOST};
    (void)arg;
    put(DIR, "a.log.saved", 1);
    for (int i = 0; i < 2; i++) {
        put(DIR, "a.log", 1);
        ck_assert_int_eq(removal_apply(e, DIR "/a.log", unusable), ERR_OK);
    }
    ck_assert_int_eq(removal_apply(e, DIR "/a.log.aside", lost), ERR_OK);
    ck_assert_str_eq(names(DIR), "a.log.1.aside a.log.1.saved a.log.saved ");
}

TEST(test_removal__keeps_earlier_copies)
{
    sim_node_call(node, 0, keep_twice, NULL);
}

static void remove_directories(struct env *e, void *arg)
{
    struct removal_cause last = {.reason = REMOVAL_COPY,
                                 .facts = REMOVAL_LAST_COPY};
    (void)arg;
    put(DIR, "a.log", 1);
    put(DIR, "~incomplete", 0);
    ck_assert_int_eq(removal_apply(e, DIR, last), ERR_OK);
    ck_assert_str_eq(names(DIR), "missing");
    put(DIR, "b.log", 1);
    for (int i = 0; i < 2; i++) {
        ck_assert_int_eq(removal_discard(e, DIR, REMOVAL_DIRECTORY), ERR_OK);
    }
    ck_assert_str_eq(names(DIR), "missing");
    ck_assert_str_eq(names(DIR ".saved"), "a.log ");
}

TEST(test_removal__directories)
{
    sim_node_call(node, 0, remove_directories, NULL);
}

static void save_many_times(struct env *e, void *arg)
{
    static const struct removal_cause causes[] = {
        {REMOVAL_LEFTOVER, REMOVAL_RECORDS_LOST, 0},
        {REMOVAL_FOREIGN, 0, 0xabc},
        {REMOVAL_COPY, REMOVAL_LAST_COPY, 0}};
    struct removal_cause cause = causes[*(int *)arg];
    bool whole = cause.reason == REMOVAL_COPY;
    int n = 0;
    for (int i = 0; i < 6; i++) {
        put(DIR, "a.log", 1);
        ck_assert_int_eq(removal_apply(e, whole ? DIR : DIR "/a.log", cause),
                         ERR_OK);
    }
    for (const char *c = names(whole ? DIR ".saved" : DIR); *c != '\0'; c++) {
        n += *c == ' ';
    }
    ck_assert_int_eq(n, 6);
}

TEST(test_removal__never_replaces_a_saved_file, 0, 3)
{
    sim_node_call(node, 0, save_many_times, &_i);
}

static void remove_with_saved_files(struct env *e, void *arg)
{
    (void)arg;
    for (int i = 0; i < 2; i++) {
        put(DIR, "a.corrupt", 0);
        put(DIR, "a.log", 1);
        put(DIR, "a.log.aside", 1);
        put(DIR, i == 0 ? "a.log.saved" : "a.log.00000abc.saved", 1);
        ck_assert_int_eq(removal_discard(e, DIR, REMOVAL_DIRECTORY), ERR_OK);
        ck_assert_str_eq(names(DIR), "missing");
    }
    ck_assert_str_eq(names(DIR ".kept"), "a.log.saved ");
    ck_assert_str_eq(names(DIR ".1.kept"), "a.log.00000abc.saved ");
}

TEST(test_removal__saved_files_outlive_their_directory)
{
    sim_node_call(node, 0, remove_with_saved_files, NULL);
}

/* ---- finding kept files -------------------------------------------------- */
static void add_kept(void *arg, const char *path, enum kept_reason reason,
                     struct kept_size size)
{
    size_t n = strlen(text);
    (void)arg;
    snprintf(text + n, sizeof text - n, "%s %d %d %s\n",
             kept_text(reason)->name, (int)size.files, (int)size.bytes,
             strrchr(path, '/') + 1);
}

static void add_error(void *arg, const char *path, enum err status)
{
    (void)status;
    add_name(arg, path);
}

static const struct kept_ops ops = {.found = add_kept, .unreadable = add_error};

static void find_all(struct env *e, void *arg)
{
    static const char *const in_replica[] = {
        "1.corrupt", "1.log",        "1.log.1.saved", "1.log.00000abc.saved",
        "1.side",    "1.side.aside", "1.spare",       "2.12345679.log.saved",
        "segments"};
    (void)arg;
    for (size_t i = 0; i < sizeof in_replica / sizeof in_replica[0]; i++) {
        put(DIR, in_replica[i], i);
    }
    put(DIR ".kept", "3.log.saved", 9);
    put(DIR ".saved", "1.log", 10);
    put(DIR ".saved", "1.log.aside", 20);
    put("/data/partitions/a.saved-0.AAAAAAAAAAAAAAAAAAAAAg.8", "1.log", 1);
    put("/data/partitions/lost+found", "1.log.saved", 1);
    put("/data", "notes.saved", 1);
    put("/data", "wal-id-0.00000abc.saved", 40);
    put("/data/shard-0", "wal-1", 1);
    put("/data/shard-0", "wal-1.saved", 50);
    put("/data/diverged/metadata.1", "metadata-1", 60);
    struct kept_scan *scan = kept_scan_new("/data", &ops, NULL);
    text[0] = '\0';
    ck_assert(!kept_scan_step(scan, e));
    kept_scan_free(scan);
    ck_assert_str_eq(
        text,
        "wal 1 40 wal-id-0.00000abc.saved\n"
        "replaced 1 50 wal-1.saved\n"
        "diverged 1 60 metadata.1\n"
        "corrupt 1 0 1.corrupt\n"
        "foreign 1 3 1.log.00000abc.saved\n"
        "saved 1 2 1.log.1.saved\n"
        "aside 1 5 1.side.aside\n"
        "saved 1 7 2.12345679.log.saved\n"
        "saved 1 9 3.log.saved\n"
        "duplicate 2 30 orders-0.AAAAAAAAAAAAAAAAAAAAAQ.7.saved\n");
}

TEST(test_kept__finds_every_kind_and_nothing_else)
{
    sim_node_call(node, 0, find_all, NULL);
}

static void find_in_steps(struct env *e, void *arg)
{
    char dir[LIMIT_PATH];
    (void)arg;
    for (int i = 100; i < 400; i++) {
        snprintf(dir, sizeof dir, DIR "%d", i);
        ck_assert_int_eq(env_dir_make(e, dir), ERR_OK);
    }
    put(DIR "398", "1.log.saved", 1);
    put(DIR "399", "2.log.saved", 2);
    struct kept_scan *scan = kept_scan_new("/data", &ops, NULL);
    text[0] = '\0';
    ck_assert(kept_scan_step(scan, e));
    ck_assert_str_eq(text, "");
    /* A replica that is deleted during the scan is no error. */
    ck_assert_int_eq(env_dir_remove(e, DIR "398"), ERR_OK);
    ck_assert(!kept_scan_step(scan, e));
    ck_assert_str_eq(text, "saved 1 2 2.log.saved\n");
    kept_scan_free(scan);
}

TEST(test_kept__a_step_is_bounded)
{
    sim_node_call(node, 0, find_in_steps, NULL);
}
