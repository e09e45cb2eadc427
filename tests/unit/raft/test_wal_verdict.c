/* The decision table of WAL recovery: its properties for all facts, and one
 * scenario for each row, on a real WAL in the simulated disk. */
#include <stdio.h>
#include <string.h>

#include "base/log/log.h"
#include "raft/log/wal_internal.h"
#include "tests/unit/support/crash/wal_model.h"
#include "tests/unit/support/runner/test.h"

#define RECEIPTS "/data/log/wal.receipts"
#define SEGMENT "/data/apart"

/* ---- all combinations of facts ------------------------------------------- */
static unsigned take(unsigned *n, unsigned last_value)
{
    unsigned value = *n % (last_value + 1);
    *n /= last_value + 1;
    return value;
}

/* The n-th combination; false after the last one. */
static bool combination(unsigned n, struct write_facts *f)
{
    f->bytes = take(&n, BYTES_UNREADABLE);
    f->receipt = take(&n, RECEIPT_UNLINKED);
    f->has_next = take(&n, true);
    f->checkpoint = take(&n, CHECKPOINT_LOST);
    f->runs = take(&n, RUNS_TORN);
    f->has_previous = take(&n, true);
    return n == 0;
}

TEST_CASE("wal_verdict", .timeout = 120);

/* write_decide asserts that exactly one row matches. */
TEST(test_verdict__all_facts_match_exactly_one_row)
{
    bool used[WRITE_RULES + 1] = {false};
    struct write_facts f;
    unsigned n = 0;
    for (; combination(n, &f); n++) {
        int rule = write_decide(&f).rule;
        ck_assert(rule >= 1 && rule <= WRITE_RULES);
        used[rule] = true;
    }
    ck_assert_uint_eq(n, 540);
    for (int rule = 1; rule <= WRITE_RULES; rule++) {
        ck_assert_msg(used[rule], "row %d matches nothing", rule);
    }
}

TEST(test_verdict__no_durable_write_is_discarded)
{
    struct write_facts f;
    for (unsigned n = 0; combination(n, &f); n++) {
        enum write_verdict verdict = write_decide(&f).verdict;
        bool durable = f.receipt == RECEIPT_HEADER ||
                       f.receipt == RECEIPT_COPY || f.has_next ||
                       f.checkpoint == CHECKPOINT_COVERS;
        if (verdict == WRITE_DISCARD) {
            ck_assert(!durable);
            ck_assert(f.bytes != BYTES_VALID || f.runs == RUNS_TORN);
        }
        if (verdict == WRITE_KEEP) {
            ck_assert(f.bytes == BYTES_VALID);
            ck_assert(durable || f.runs != RUNS_UNREAD);
        }
    }
}

/* ---- writing and corrupting a WAL ---------------------------------------- */
/* The receipt of a small flush has a copy, and that of a large one has none. */
enum { SMALL = 900, LARGE = 70000, RUN = 40000 };

static struct model m;
static bool rule_used[WRITE_RULES + 1];

struct written {
    char path[512];
    uint64_t from, to;
    unsigned slot; /* of its receipt */
};

static void append(struct env *env, void *size)
{
    (void)env;
    if (!m.now.groups[0].exists) {
        model_create(&m, 0);
    }
    model_entry(&m, 0, *(uint32_t *)size);
}

/* Writes one entry, and returns before the flush is attested. */
static struct written write_flush(uint32_t size)
{
    struct written w = {.from = wal_file_end(m.wal),
                        .slot = m.wal->receipts.next_slot};
    sim_node_call(m.node, 0, append, &size);
    while (m.durable < wal_position(m.wal)) {
        ck_assert(sim_step(m.sim));
    }
    w.to = wal_file_end(m.wal);
    wal_file_path(m.wal->dir, wal_file_current(m.wal)->number, w.path);
    return w;
}

/* Writes a flush whose entry bypasses the WAL. The model declines some runs. */
static struct written write_round(void)
{
    uint64_t bypassed = m.apart;
    struct written w;
    do {
        write_flush(SMALL);
        w = write_flush(RUN);
    } while (m.apart == bypassed);
    return w;
}

static void crash(void)
{
    model_crash(&m, SIM_DROP_ALL);
}

static void erase_flush(const struct written *w)
{
    for (uint64_t at = w->from; at < w->to; at += WAL_BLOCK) {
        (void)sim_disk_zero(m.node, w->path, at, WAL_BLOCK);
    }
}

static void corrupt_payload(const struct written *w)
{
    ck_assert(sim_disk_flip(m.node, w->path, w->from + SMALL / 2, 0));
}

static void corrupt_run(void)
{
    ck_assert(sim_disk_flip(m.node, SEGMENT, m.apart_at - 1, 0));
}

static void erase_receipt(const struct written *w)
{
    ck_assert(sim_disk_zero(m.node, RECEIPTS, w->slot * WAL_RECEIPT_SLOT_BYTES,
                            WAL_BLOCK));
}

static void corrupt_receipt(const struct written *w)
{
    ck_assert(sim_disk_flip(m.node, RECEIPTS,
                            w->slot * WAL_RECEIPT_SLOT_BYTES + 30, 0));
}

/* ---- one scenario for each row ------------------------------------------- */
static void round_with_a_receipt(void)
{
    write_round();
    crash();
    corrupt_run();
}

static void round_before_a_receipt(void)
{
    struct written round = write_round(), next = write_flush(SMALL);
    crash();
    corrupt_run();
    erase_receipt(&round);
    erase_flush(&next);
}

static void round_in_a_checkpoint(void)
{
    struct written round = write_round();
    model_settle(&m, 0);
    crash();
    corrupt_run();
    erase_receipt(&round);
}

static void intact_round(void)
{
    struct written round = write_round();
    crash();
    erase_receipt(&round);
}

static void torn_round(void)
{
    intact_round();
    corrupt_run();
}

static void torn_round_after_corruption(void)
{
    struct written before, round;
    for (uint64_t bypassed = m.apart; m.apart == bypassed;) {
        before = write_flush(SMALL);
        round = write_flush(RUN);
    }
    crash();
    corrupt_run();
    erase_receipt(&round);
    erase_receipt(&before);
    corrupt_payload(&before);
}

static void torn_round_without_checkpoint(void)
{
    torn_round();
    m.checkpoint_lost = true;
}

static void lost_flush_with_a_copy(void)
{
    struct written w = write_flush(SMALL);
    crash();
    erase_flush(&w);
}

static void corrupt_flush_before_a_receipt(void)
{
    struct written w = write_flush(LARGE), next = write_flush(SMALL);
    crash();
    corrupt_payload(&w);
    erase_flush(&next);
}

static void corrupt_flush_before_a_valid_one(void)
{
    struct written w = write_flush(LARGE);
    write_flush(SMALL);
    crash();
    corrupt_payload(&w);
    erase_receipt(&w);
}

static void corrupt_flush_with_a_receipt(void)
{
    struct written w = write_flush(LARGE);
    crash();
    corrupt_payload(&w);
}

static void more_lost_flushes_than_receipts(void)
{
    struct written w = write_flush(SMALL);
    for (unsigned k = 0; k < WAL_RECEIPT_SLOTS; k++) {
        w.to = write_flush(SMALL).to;
    }
    crash();
    erase_flush(&w);
}

static void lost_flush_in_a_checkpoint(void)
{
    struct written w = write_flush(SMALL);
    model_settle(&m, 0);
    crash();
    erase_flush(&w);
    erase_receipt(&w);
}

static void torn_flush(void)
{
    struct written w = write_flush(LARGE);
    crash();
    corrupt_payload(&w);
    erase_receipt(&w);
}

static void torn_flush_and_receipt(void)
{
    struct written w = write_flush(SMALL);
    crash();
    corrupt_payload(&w);
    corrupt_receipt(&w);
}

static void unreadable_flush_and_corrupt_receipt(void)
{
    struct written w = write_flush(SMALL);
    crash();
    ck_assert(sim_disk_bad_block(m.node, w.path, w.from));
    corrupt_receipt(&w);
}

enum outcome {
    KEPT,      /* every entry is recovered */
    DISCARDED, /* all but the last entry are, and no loss is reported */
    REPORTED,  /* entries are missing, and recovery reports how many */
    FAILED
};

static const struct scenario {
    void (*prepare)(void);
    bool bypass;
    enum outcome outcome;
} scenarios[WRITE_RULES + 1] = {
    [1] = {round_with_a_receipt, true, REPORTED},
    [2] = {round_before_a_receipt, true, REPORTED},
    [3] = {round_in_a_checkpoint, true, KEPT},
    [4] = {intact_round, true, KEPT},
    [5] = {intact_round, true, KEPT},
    [6] = {torn_round, true, DISCARDED},
    [7] = {torn_round_after_corruption, true, REPORTED},
    [8] = {torn_round_without_checkpoint, true, REPORTED},
    [9] = {lost_flush_with_a_copy, false, KEPT},
    [10] = {corrupt_flush_before_a_receipt, false, REPORTED},
    [11] = {corrupt_flush_with_a_receipt, false, REPORTED},
    [12] = {more_lost_flushes_than_receipts, false, FAILED},
    [13] = {lost_flush_in_a_checkpoint, false, FAILED},
    [14] = {torn_flush, false, DISCARDED},
    [15] = {torn_flush_and_receipt, false, DISCARDED},
    [16] = {unreadable_flush_and_corrupt_receipt, false, FAILED},
};

static void note_rule(void *arg, enum log_level level, const char *component,
                      const char *line)
{
    (void)arg, (void)level, (void)component;
    for (int rule = 1; rule <= WRITE_RULES; rule++) {
        char field[32];
        snprintf(field, sizeof field, " rule=%d ", rule);
        rule_used[rule] |= strstr(line, field) != NULL;
    }
}

/* Opens a WAL whose current file has space for the whole scenario. */
static void open_wal(bool bypass)
{
    model_begin(&m, 5);
    m.calm = true;
    m.options.file_bytes = 1 << 20;
    m.options.bytes_max = 32 << 20;
    m.options.buffer_bytes_max = 8 << 20;
    m.options.bypass_bytes = bypass ? 2 * WAL_BLOCK : 0;
    ck_assert_int_eq(model_open(&m), ERR_OK);
    model_run_us(&m, 3000000); /* the second file is ready by then */
    for (uint64_t files = model_files_begun(&m);
         model_files_begun(&m) == files;) {
        write_flush(LARGE);
    }
    write_flush(SMALL);
}

static void check_scenario(const struct scenario *s, int row)
{
    static const enum model_verdict expected[] = {[KEPT] = MODEL_WHOLE,
                                                  [DISCARDED] = MODEL_WHOLE,
                                                  [REPORTED] = MODEL_LACKS,
                                                  [FAILED] = MODEL_REFUSED};
    ck_assert_msg(s->prepare != NULL, "row %d has no scenario", row);
    open_wal(s->bypass);
    s->prepare();
    if (s->outcome == DISCARDED) {
        m.base.groups[0].last--; /* as if it had never been acknowledged */
    }
    memset(rule_used, 0, sizeof rule_used);
    log_set_sink(note_rule, NULL);
    log_set_level(LOG_DEBUG);
    ck_assert_int_eq(model_open_damaged(&m), expected[s->outcome]);
    ck_assert_msg(rule_used[row], "recovery did not use row %d", row);

    /* The first recovery has replaced a receipt, which must not matter. */
    crash();
    ck_assert_int_eq(model_open_damaged(&m), expected[s->outcome]);
    model_end(&m);
}

TEST(test_verdict__row, 1, WRITE_RULES + 1)
{
    check_scenario(&scenarios[_i], _i);
}

TEST(test_verdict__a_valid_write_proves_the_one_before_it)
{
    struct scenario s = {corrupt_flush_before_a_valid_one, false, REPORTED};
    check_scenario(&s, 10);
}
