/* Transactions in one partition. Compares what read_committed consumers see
 * with a model, across flushes, segment rolls, restarts and deletion. Also
 * tests batches that wait for verification or an earlier marker. */
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "jepsen/support/random.h"
#include "partition/limits.h"
#include "partition/storage/dump.h"
#include "partition/partition_impl.h"
#include "partition/stall.h"
#include "tests/unit/support/partition_world.h"
#include "tests/unit/support/runner/test.h"

/* ---- writing ------------------------------------------------------------- */
struct ended {
    struct partition_end req;
    bool done;
};

static void ended_cb(struct partition_end *req)
{
    struct ended *e = req->arg;
    ck_assert(!e->done);
    e->done = true;
}

static void call_end(struct env *env, void *arg)
{
    struct ended *e = arg;
    (void)env;
    partition_end_transaction(w.p, &e->req);
}

/* Writes a marker, and returns the error code. */
static enum kafka_error end_as(int64_t pid, int16_t epoch, bool commits,
                               bool bumps, int32_t coordinator_epoch)
{
    struct ended e = {
        .req = {.producer_id = pid,
                .producer_epoch = epoch,
                .control = {commits ? CONTROL_COMMIT : CONTROL_ABORT,
                            coordinator_epoch},
                .bumps = bumps,
                .cb = ended_cb}};
    e.req.arg = &e;
    sim_node_call(w.node, 0, call_end, &e);
    run();
    ck_assert(e.done);
    return e.req.error;
}

static void end(int64_t pid, int16_t epoch, bool commits)
{
    ck_assert_int_eq(end_as(pid, epoch, commits, false, 1), KAFKA_NONE);
}

static struct produced *txn_batch(int64_t pid, int16_t epoch, int32_t sequence,
                                  int n)
{
    w.attributes = BATCH_TRANSACTIONAL;
    struct produced *d = batch_new(n, 1000, 20, pid, epoch, sequence);
    w.attributes = 0;
    return d;
}

static int64_t write(int64_t pid, int16_t epoch, int32_t sequence, int n)
{
    return produce(txn_batch(pid, epoch, sequence, n), KAFKA_NONE);
}

static void txn_world_begin(uint64_t seed)
{
    fake_level = LEVEL_NEWEST;
    world_begin(seed);
}

static void lookup_done(struct partition_timestamp *req)
{
    (void)req;
}

static void call_lookup(struct env *env, void *req)
{
    (void)env;
    if (partition_timestamp_at(w.p, req)) {
        lookup_done(req);
    }
}

TEST_CASE("seen", .timeout = 60);

/* ---- reading, as Kafka's consumer does ----------------------------------- */
#define READ_MAX 20000

struct seen {
    int64_t offsets[READ_MAX]; /* base offsets of the visible batches */
    int n;
    int64_t next;
};

static void filter(const struct fetched *f, struct seen *seen)
{
    int64_t gone[64]; /* producers whose batches are being skipped as aborted */
    int n_gone = 0, at = 0;
    for (int32_t left = f->bytes, from = 0; left > 0;) {
        struct batch_header h;
        const uint8_t *bytes = f->batches + from;
        ck_assert_int_eq(batch_header_read(bytes, (size_t)left, &h), ERR_OK);
        for (; at < f->n_aborted &&
               f->aborted[at].first.v <= batch_last_offset(&h).v;
             at++) {
            ck_assert(at == 0 ||
                      f->aborted[at].first.v >= f->aborted[at - 1].first.v);
            gone[n_gone++] = f->aborted[at].producer_id;
        }
        int i = 0;
        while (i < n_gone && gone[i] != h.producer_id) {
            i++;
        }
        struct control_batch control;
        ck_assert_int_eq(
            control_batch_read(bytes, batch_size(&h), &h, &control), ERR_OK);
        if (control.type == CONTROL_ABORT && i < n_gone) {
            gone[i] = gone[--n_gone];
        } else if (control.type == CONTROL_NONE && h.record_count > 0 &&
                   (i == n_gone || (h.attributes & BATCH_TRANSACTIONAL) == 0)) {
            ck_assert_int_lt(seen->n, READ_MAX);
            seen->offsets[seen->n++] = h.base_offset.v;
        }
        seen->next = batch_last_offset(&h).v + 1;
        from += (int32_t)batch_size(&h);
        left -= (int32_t)batch_size(&h);
    }
    /* Check that each aborted transaction in the fetched range came with its
     * marker. Otherwise a client would skip all later records of the
     * producer. */
    int open = 0;
    for (int i = 0; i < at; i++) {
        open += f->aborted[i].marker.v >= seen->next;
    }
    ck_assert_int_eq(n_gone, open);
}

/* Reads everything from `from` on. */
static void read_committed(int64_t from, int32_t max, struct seen *seen)
{
    seen->n = 0;
    seen->next = from;
    for (;;) {
        /* The read is retried if compaction runs meanwhile. */
        uint32_t era = w.p->segments.era;
        struct fetched f = fetch_committed(seen->next, max);
        ck_assert_int_eq(f.error, KAFKA_NONE);
        filter(&f, seen);
        free(f.batches);
        if (f.bytes == 0 && era == w.p->segments.era) {
            return;
        }
    }
}

static int count_committed(int64_t from)
{
    static struct seen seen;
    read_committed(from, 1 << 20, &seen);
    return seen.n;
}

/* ---- what is seen -------------------------------------------------------- */

TEST(test_transaction__open_one_holds_readers_back)
{
    txn_world_begin(1);
    ck_assert_int_eq(produce_plain(2, 1000, 10), 0);
    ck_assert_int_eq(write(7, 0, 0, 3), 2);
    ck_assert_int_eq(produce_plain(1, 1000, 10), 5);
    ck_assert_int_eq(partition_last_stable(w.p).v, 2);
    ck_assert_int_eq(partition_high_watermark(w.p).v, 6);
    ck_assert_int_eq(count_committed(0), 1);
    ck_assert_int_eq(fetch(0, 1 << 20).n_batches, 3);
    ck_assert_int_eq(partition_available(w.p, (kafka_offset){2}, 1, INT64_MAX),
                     0);
    settle_and_evict();
    ck_assert_int_eq(count_committed(0), 1);
    end(7, 0, true);
    ck_assert_int_eq(partition_last_stable(w.p).v, 7);
    ck_assert_int_eq(count_committed(0), 3);
    world_end();
}

TEST(test_transaction__aborted_one_is_named_redpanda_6630)
{
    txn_world_begin(2);
    write(7, 0, 0, 1);
    write(8, 0, 0, 1);
    end(7, 0, false);
    end(8, 0, true);
    write(7, 0, 1, 1);
    end(7, 0, true);
    for (int i = 0; i < 3; i++) {
        struct fetched f = fetch_committed(0, 1 << 20);
        ck_assert_int_eq(f.n_aborted, 1);
        ck_assert_int_eq(f.aborted[0].producer_id, 7);
        ck_assert_int_eq(f.aborted[0].first.v, 0);
        free(f.batches);
        ck_assert_int_eq(fetch(0, 1 << 20).n_aborted, 0);
        ck_assert_int_eq(count_committed(0), 2);
        if (i == 0) {
            settle_and_evict();
        } else {
            crash(SIM_KILL);
        }
    }
    world_end();
}

/* The marker is many segments after the records that it aborts. */
TEST(test_transaction__marker_is_found_segments_later)
{
    txn_world_begin(3);
    w.config.segment_bytes = 600;
    partition_configure(w.p, &w.config);
    write(7, 0, 0, 1);
    for (int i = 0; i < 30; i++) {
        produce_plain(1, 1000, 100);
        settle_and_evict();
    }
    end(7, 0, false);
    for (int i = 0; i < 30; i++) {
        produce_plain(1, 1000, 100);
        settle_and_evict();
    }
    struct fetched f = fetch_committed(0, 1);
    ck_assert_int_eq(f.n_batches, 1);
    ck_assert_int_eq(f.n_aborted, 1);
    ck_assert_int_eq(f.aborted[0].marker.v, 31);
    free(f.batches);
    ck_assert_int_eq(count_committed(0), 60);
    world_end();
}

/* Producers 1 to 3 overlap, and abort two transactions in three. Producer 9 has
 * one long transaction, which it aborts in the middle of the segment (variant
 * 0) or in the next one. */
TEST(test_transaction__later_aborts_cost_a_fetch_nothing, 0, 2)
{
    enum { ROUNDS = 400, MAX_BYTES = 4000 };
    static struct seen seen, expected;
    txn_world_begin(4);
    expected.n = 0;
    write(9, 0, 0, 1);
    for (int round = 0; round < ROUNDS; round++) {
        for (int pid = 1; pid <= 3; pid++) {
            int64_t offset = write(pid, 0, round, 1);
            if ((round + pid) % 3 == 0) {
                expected.offsets[expected.n++] = offset;
            }
        }
        for (int pid = 3; pid >= 1; pid--) {
            end(pid, 0, (round + pid) % 3 == 0);
        }
        if (_i == 0 && round == ROUNDS / 2) {
            end(9, 0, false);
        }
    }
    settle_and_evict();
    if (_i == 1) {
        w.config.segment_bytes = 1000;
        partition_configure(w.p, &w.config);
        end(9, 0, false);
        settle_and_evict();
    }
    uint64_t start = sim_disk_ops(w.node, SIM_DISK_READ);
    (void)read_all(0, partition_high_watermark(w.p).v, MAX_BYTES);
    uint64_t plain = sim_disk_ops(w.node, SIM_DISK_READ) - start;
    read_committed(0, MAX_BYTES, &seen);
    uint64_t committed = sim_disk_ops(w.node, SIM_DISK_READ) - start - plain;
    ck_assert_int_eq(seen.n, expected.n);
    ck_assert_mem_eq(seen.offsets, expected.offsets,
                     (size_t)seen.n * sizeof *seen.offsets);
    ck_assert_uint_lt(committed, 3 * plain);
    world_end();
}

/* From memory, and from a segment. */
TEST(test_fetch__small_batches_fill_one_response)
{
    enum { N = 5000 };
    txn_world_begin(5);
    for (int i = 0; i < N; i++) {
        produce_plain(1, 1000, 10);
    }
    ck_assert_int_eq(fetch(0, 1 << 20).n_batches, N);
    settle_and_evict();
    ck_assert_int_eq(fetch(0, 1 << 20).n_batches, N);
    world_end();
}

/* ---- markers ------------------------------------------------------------- */

TEST(test_transaction__marker_sent_again_is_done_kafka_19999)
{
    txn_world_begin(4);
    write(7, 3, 0, 1);
    ck_assert_int_eq(end_as(7, 4, true, true, 5), KAFKA_NONE);
    int64_t after = partition_end(w.p).v;
    /* The response was lost. The retry writes nothing. */
    ck_assert_int_eq(end_as(7, 4, true, true, 5), KAFKA_NONE);
    ck_assert_int_eq(partition_end(w.p).v, after);
    /* A late marker does not end the next transaction. */
    write(7, 4, 0, 1);
    ck_assert_int_eq(end_as(7, 4, true, true, 5), KAFKA_NONE);
    ck_assert_int_eq(partition_last_stable(w.p).v, after);
    ck_assert_int_eq(end_as(7, 3, false, true, 5),
                     KAFKA_INVALID_PRODUCER_EPOCH);
    ck_assert_int_eq(end_as(7, 5, false, true, 4),
                     KAFKA_TRANSACTION_COORDINATOR_FENCED);
    ck_assert_int_eq(partition_last_stable(w.p).v, after);
    /* A marker for an unknown producer fences its delayed batches. */
    ck_assert_int_eq(end_as(9, 2, false, false, 5), KAFKA_NONE);
    produce(txn_batch(9, 1, 0, 1), KAFKA_INVALID_PRODUCER_EPOCH);
    crash(SIM_RANDOM);
    settle_and_evict();
    crash(SIM_RANDOM);
    ck_assert_int_eq(partition_last_stable(w.p).v, after);
    produce(txn_batch(9, 1, 0, 1), KAFKA_INVALID_PRODUCER_EPOCH);
    world_end();
}

TEST(test_transaction__older_release_gets_none_kafka_16692)
{
    txn_world_begin(5);
    fake_level = LEVEL_TRANSACTIONS - 1;
    produce(txn_batch(7, 0, 0, 1), KAFKA_INVALID_TXN_STATE);
    ck_assert_int_eq(end_as(7, 0, false, false, 1), KAFKA_INVALID_TXN_STATE);
    ck_assert_int_eq(partition_end(w.p).v, 0);
    fake_level = LEVEL_TRANSACTIONS;
    write(7, 0, 0, 1);
    /* A non-transactional batch is rejected while the producer's transaction is
     * open. */
    produce_as(7, 0, 1, 1, KAFKA_INVALID_TXN_STATE);
    world_end();
}

/* ---- comparison with a model --------------------------------------------- */
#define PRODUCERS 5
#define BATCHES 6000

enum fate { OPEN, COMMITTED, ABORTED, MARKER };

struct model_batch {
    int64_t offset;
    enum fate fate;
    int producer; /* -1: none */
};

static struct {
    struct model_batch batches[BATCHES];
    int n;
    int64_t stable, log_start;
    struct {
        int16_t epoch;
        int32_t sequence;
        bool open;
    } producers[PRODUCERS];
} m;

static void on_dumped(void *arg, const struct dump_batch *b)
{
    int *n = arg;
    ck_assert(b->crc_ok && b->side_ok);
    n[0] += (b->header.attributes & BATCH_CONTROL) != 0;
    n[1] += (b->header.attributes & BATCH_TRANSACTIONAL) != 0;
}

/* Compaction removes aborted records, and committed records no longer need
 * their marker. */
TEST(test_transaction__compaction_forgets_it)
{
    static const struct dump_ops ops = {.batch = on_dumped};
    struct dump_summary sum;
    int n[2] = {0};
    txn_world_begin(10);
    w.config.segment_bytes = 1000;
    w.config.cleanup_compact = true;
    w.config.min_cleanable_dirty_ratio = 0.01;
    partition_configure(w.p, &w.config);
    for (int i = 0; i < 40; i++) {
        write(7, 0, i, 1);
        end(7, 0, i % 2 == 0);
    }
    write(8, 0, 0, 1); /* compaction stops at this open transaction */
    for (int i = 0; i < 20; i++) {
        produce_plain(1, 1000, 100);
    }
    settle_and_evict();
    ck_assert_int_eq(count_committed(0), 20);
    sim_run_for(w.sim, 20 * SIM_S);
    ck_assert_int_gt(w.p->segments.compacted.v, 40);
    ck_assert_int_le(w.p->segments.compacted.v, 80);
    ck_assert_int_eq(count_committed(0), 20);
    end(8, 0, true);
    ck_assert_int_eq(count_committed(0), 41);
    for (int i = 0; i < 20; i++) {
        produce_plain(1, 1000, 100);
    }
    settle_and_evict();
    sim_run_for(w.sim, 20 * SIM_S);
    ck_assert_int_eq(count_committed(0), 61);
    ck_assert_int_eq(partition_dump(w.p->env, w.p->dir, &ops, n, &sum), ERR_OK);
    ck_assert_int_eq(n[0], 0);
    ck_assert_int_eq(n[1], 0);
    world_end();
}

/* The compacted segments end right before an open transaction, with a commit
 * marker (_i = 0), an abort marker (1), or a record of a transaction that is
 * aborted later (2). */
TEST(test_transaction__reader_gets_to_the_open_one, 0, 3)
{
    static struct seen seen;
    txn_world_begin(11);
    w.config.segment_bytes = 150; /* one segment per batch */
    w.config.cleanup_compact = true;
    w.config.min_cleanable_dirty_ratio = 0.01;
    partition_configure(w.p, &w.config);
    produce_plain(1, 1000, 20);
    write(7, 0, 0, 1);
    if (_i < 2) {
        end(7, 0, _i == 0);
    }
    int64_t open = write(8, 0, 0, 1);
    if (_i == 2) {
        /* Compaction keeps the header of a producer's last batch. */
        write(7, 0, 1, 1);
        end(7, 0, false);
    }
    settle_and_evict();
    sim_run_for(w.sim, 20 * SIM_S);
    ck_assert_int_eq(w.p->segments.compacted.v, open);
    for (int64_t from = 0; from < open; from++) {
        read_committed(from, 1 << 20, &seen);
        ck_assert_int_eq(seen.next, open);
        ck_assert_int_eq(seen.n, (from == 0) + (from <= 1 && _i == 0));
    }
    /* A final marker must keep its record, because librdkafka commits past a
     * marker but not past an empty batch. */
    struct batch_header h;
    struct fetched f = fetch_committed(open - 1, 1 << 20);
    ck_assert_int_eq(batch_header_read(f.batches, (size_t)f.bytes, &h), ERR_OK);
    ck_assert_int_eq(h.record_count, _i < 2);
    ck_assert_int_eq(h.leader_epoch,
                     epochs_at(&w.p->log.epochs, h.base_offset));
    free(f.batches);
    end(8, 0, true);
    ck_assert_int_eq(count_committed(0), 2 + (_i == 0));
    world_end();
}

/* An abort marker that compaction removed from the files, but that is still in
 * memory, must not hide committed records. */
TEST(test_transaction__abort_that_is_gone_hides_nothing, 0, 2)
{
    static struct seen seen;
    txn_world_begin(12);
    w.config.segment_bytes = _i == 0 ? 150 : 400;
    w.config.cleanup_compact = true;
    w.config.min_cleanable_dirty_ratio = 0.01;
    partition_configure(w.p, &w.config);
    produce_plain(1, 1000, 20);
    for (int n = 1; n < 12; n++) {
        int32_t sequence = 3 * (n - 1);
        write(7, 0, sequence, 1);
        end(7, 0, false);
        write(7, 0, sequence + 1, 1);
        settle();
        end(7, 0, false);
        settle();
        int64_t last = write(7, 0, sequence + 2, 1);
        sim_run_for(w.sim, 20 * SIM_S);
        end(7, 0, true);
        for (int64_t from = 0; from <= last; from++) {
            read_committed(from, 1 << 20, &seen);
            ck_assert_int_gt(seen.n, 0);
            ck_assert_int_eq(seen.offsets[seen.n - 1], last);
        }
        ck_assert_int_eq(count_committed(0), 1 + n);
    }
    ck_assert_int_gt(w.p->segments.compacted.v, 40);
    world_end();
}

static void model_add(int64_t offset, int producer, enum fate fate)
{
    ck_assert_int_lt(m.n, BATCHES);
    m.batches[m.n++] = (struct model_batch){offset, fate, producer};
}

static void model_end(int producer, bool commits, bool bumps)
{
    int16_t epoch = (int16_t)(m.producers[producer].epoch + (bumps ? 1 : 0));
    int64_t at = partition_end(w.p).v;
    ck_assert_int_eq(end_as(producer, epoch, commits, bumps, 1), KAFKA_NONE);
    for (int i = 0; i < m.n; i++) {
        if (m.batches[i].producer == producer && m.batches[i].fate == OPEN) {
            m.batches[i].fate = commits ? COMMITTED : ABORTED;
        }
    }
    model_add(at, producer, MARKER);
    m.producers[producer].epoch = epoch;
    m.producers[producer].sequence = bumps ? 0 : m.producers[producer].sequence;
    m.producers[producer].open = false;
}

static void model_write(int producer, int n)
{
    int64_t offset = write(producer, m.producers[producer].epoch,
                           m.producers[producer].sequence, n);
    model_add(offset, producer, OPEN);
    m.producers[producer].sequence += n;
    m.producers[producer].open = true;
}

static void model_check(struct prng *r)
{
    static struct seen seen;
    int64_t stable = partition_high_watermark(w.p).v, from = -1;
    int at = 0;
    for (int i = m.n - 1; i >= 0; i--) {
        stable = m.batches[i].fate == OPEN ? m.batches[i].offset : stable;
    }
    stable = stable > m.log_start ? stable : m.log_start;
    ck_assert_int_eq(partition_last_stable(w.p).v, stable);
    ck_assert_int_ge(stable, m.stable);
    m.stable = stable;
    int first = (int)prng_below(r, (uint64_t)m.n);
    for (; first < m.n && from < m.log_start; first++) {
        from = m.batches[first].offset;
    }
    if (from < m.log_start) {
        return;
    }
    read_committed(from, (int32_t)prng_below(r, 3000), &seen);
    for (int i = first - 1; i < m.n && m.batches[i].offset < stable; i++) {
        if (m.batches[i].fate == COMMITTED) {
            ck_assert_int_lt(at, seen.n);
            ck_assert_int_eq(seen.offsets[at++], m.batches[i].offset);
        }
    }
    ck_assert_int_eq(at, seen.n);
    ck_assert_int_eq(seen.next, from > stable ? from : stable);
}

static void deleted_cb(struct partition_delete_records *req)
{
    ck_assert_int_eq(req->error, KAFKA_NONE);
    m.log_start = req->low_watermark.v;
}

static void call_delete(struct env *env, void *arg)
{
    (void)env;
    partition_delete_records(w.p, arg);
}

static void model_delete(struct prng *r)
{
    int64_t end = partition_high_watermark(w.p).v;
    int64_t more = (int64_t)prng_below(r, 40);
    struct partition_delete_records req = {
        .before = {m.log_start + more < end ? m.log_start + more : end},
        .cb = deleted_cb};
    sim_node_call(w.node, 0, call_delete, &req);
    run();
}

static void model_step(struct prng *r)
{
    int producer = (int)prng_below(r, PRODUCERS);
    switch (prng_below(r, 14)) {
        case 0:
        case 1:
            model_add(produce_plain(1 + (int)prng_below(r, 3), 1000, 30), -1,
                      COMMITTED);
            break;
        case 2:
            settle();
            /* Check compaction while the records are still in memory too. */
            if (w.config.cleanup_compact) {
                sim_run_for(w.sim, 6 * SIM_S);
                model_check(r);
            }
            break;
        case 3:
            if (!w.config.cleanup_compact || prng_below(r, 8) == 0) {
                settle_and_evict();
            }
            break;
        case 4:
            if (prng_below(r, 8) == 0) {
                crash(prng_below(r, 2) == 0 ? SIM_KILL : SIM_RANDOM);
                partition_configure(w.p, &w.config);
            }
            break;
        case 5:
            if (prng_below(r, 4) == 0) {
                model_delete(r);
            }
            break;
        case 6:
        case 7:
            model_check(r);
            break;
        case 8:
        case 9:
            if (m.producers[producer].open) {
                model_end(producer, prng_below(r, 2) == 0,
                          prng_below(r, 2) == 0);
            }
            break;
        default:
            model_write(producer, 1 + (int)prng_below(r, 3));
    }
}

TEST(test_transaction__random_beside_a_model, 1, 25)
{
    struct prng r;
    prng_seed(&r, (uint64_t)_i);
    memset(&m, 0, sizeof m);
    txn_world_begin((uint64_t)_i);
    w.config.segment_bytes = _i % 2 == 0 ? 700 : 3000;
    w.config.cleanup_compact = _i % 3 == 0;
    w.config.min_cleanable_dirty_ratio = 0.01;
    partition_configure(w.p, &w.config);
    model_add(produce_plain(1, 1000, 30), -1, COMMITTED);
    for (int i = 0; i < 1500; i++) {
        model_step(&r);
    }
    model_check(&r);
    world_end();
}

/* The records are in memory, in one segment, or spread across segments. */
TEST(test_transaction__lag_skips_markers, 0, 4)
{
    static const int64_t unread[] = {0, 1, 4, 4, 4, 5, 8, 8, 8};
    txn_world_begin(1);
    w.config.segment_bytes = 150 << _i;
    partition_configure(w.p, &w.config);
    for (int64_t pid = 1; pid <= 3; pid += 2) {
        (void)write(pid, 0, 0, 1);
        (void)write(pid + 1, 0, 0, 1);
        end(pid, 0, true);
        end(pid + 1, 0, false);
    }
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i <= 8; i++) {
            struct partition_timestamp req = {
                .offset = {i}, .skip_markers = 2, .cb = lookup_done};
            sim_node_call(w.node, 0, call_lookup, &req);
            run();
            ck_assert_int_eq(req.from.v, unread[i]);
            ck_assert_int_eq(req.timestamp_ms < 0, unread[i] == 8);
        }
        settle_and_evict();
    }
    world_end();
}

/* A coordinator misses its marker's response, is deposed, and retries after its
 * successor has completed that transaction. */
TEST(test_transaction__delayed_marker_jepsen_bufstream)
{
    txn_world_begin(20);
    write(7, 0, 0, 1);
    ck_assert_int_eq(end_as(7, 0, true, false, 1), KAFKA_NONE);
    ck_assert_int_eq(end_as(7, 0, true, false, 2), KAFKA_NONE);
    int64_t next = write(7, 0, 1, 1);
    crash(SIM_KILL);
    ck_assert_int_eq(end_as(7, 0, true, false, 1),
                     KAFKA_TRANSACTION_COORDINATOR_FENCED);
    ck_assert_int_eq(partition_last_stable(w.p).v, next);
    ck_assert_int_eq(end_as(7, 0, false, false, 2), KAFKA_NONE);
    ck_assert_int_eq(count_committed(0), 1);
    world_end();
}

static struct produced *sent(int16_t epoch, int32_t sequence)
{
    struct produced *d = txn_batch(7, epoch, sequence, 1);
    d->req.transactional_id = "pays";
    d->req.transactional_id_size = 4;
    send(d);
    run();
    return d;
}

static void answered(struct produced *d, enum kafka_error error, int64_t offset)
{
    ck_assert(d->done);
    ck_assert_int_eq(d->req.error, error);
    ck_assert_int_eq(d->req.base_offset.v, offset);
    batch_free(d);
}

/* The next epoch's batch must wait for the abort marker, because clients skip
 * aborted records by producer id, whatever the epoch. */
TEST(test_transaction__abort_spares_the_next_epoch_redpanda_3232)
{
    txn_world_begin(21);
    write(7, 0, 0, 1);
    struct produced *next = sent(1, 0);
    ck_assert(!next->done);
    ck_assert_int_eq(end_as(7, 1, false, true, 1), KAFKA_NONE);
    answered(next, KAFKA_NONE, 2);
    ck_assert_int_eq(end_as(7, 2, true, true, 1), KAFKA_NONE);
    ck_assert_int_eq(count_committed(0), 1);
    world_end();
}

static void call_role(struct env *env, void *arg)
{
    (void)env;
    fake_lead(w.host, *(bool *)arg);
}

/* Re-elects the leader, and leaves its first entry uncommitted. */
static void lead_unready(void)
{
    sim_node_call(w.node, 0, call_role, &(bool){false});
    run();
    w.host->hold_commit = true;
    sim_node_call(w.node, 0, call_role, &(bool){true});
    run();
}

static void call_ready(struct env *env, void *arg)
{
    (void)env, (void)arg;
    fake_release(w.host);
}

TEST(test_transaction__new_leader_guesses_nothing_redpanda_7544)
{
    txn_world_begin(22);
    produce_plain(1, 1000, 10);
    write(7, 0, 0, 1);
    lead_unready();
    struct fetched f = fetch_committed(1, 1 << 20);
    ck_assert_int_eq(f.bytes, 0);
    free(f.batches);
    sim_node_call(w.node, 0, call_ready, NULL);
    run();
    ck_assert_int_eq(partition_last_stable(w.p).v, 1);
    crash(SIM_KILL);
    ck_assert_int_eq(partition_last_stable(w.p).v, 1);
    ck_assert_int_eq(count_committed(0), 1);
    world_end();
}

TEST(test_transaction__new_leader_sees_no_gap_librdkafka_3575)
{
    txn_world_begin(23);
    write(7, 0, 0, 1);
    lead_unready();
    produce(txn_batch(7, 0, 1, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    sim_node_call(w.node, 0, call_ready, NULL);
    run();
    /* This batch was in flight behind the rejected batch. */
    produce(txn_batch(7, 0, 2, 1), KAFKA_NOT_LEADER_OR_FOLLOWER);
    write(7, 0, 1, 1);
    crash(SIM_KILL);
    write(7, 0, 2, 1);
    end(7, 0, true);
    ck_assert_int_eq(count_committed(0), 3);
    world_end();
}

TEST_CASE("waits");

/* ---- batches that wait --------------------------------------------------- */
static struct partition_begin *asked;
static int n_asked;
static const char *asked_id; /* the expected transactional id */

static void on_begins(void *arg, struct partition *p,
                      struct partition_begin *begin)
{
    (void)arg, (void)p;
    ck_assert_ptr_null(asked);
    ck_assert_uint_eq(begin->transactional_id_size, 4);
    ck_assert_mem_eq(begin->transactional_id, asked_id, 4);
    asked = begin;
    n_asked++;
}

static void call_agree(struct env *env, void *arg)
{
    struct partition_begin *begin = asked;
    (void)env;
    asked = NULL;
    partition_began(begin, *(enum kafka_error *)arg);
}

static void agree(enum kafka_error error)
{
    sim_node_call(w.node, 0, call_agree, &error);
    run();
}

static void asking_world_begin(uint64_t seed)
{
    asked = NULL;
    n_asked = 0;
    asked_id = "pays";
    fake_level = LEVEL_NEWEST;
    world_begin_with(seed, on_begins);
}

TEST(test_transaction__begins_when_the_coordinator_agrees)
{
    asking_world_begin(6);
    struct produced *a = sent(0, 0), *b = sent(0, 1), *c = sent(0, 2);
    ck_assert(!a->done && !b->done && !c->done);
    /* other producers are not blocked */
    ck_assert_int_eq(produce_plain(1, 1000, 10), 0);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 1);
    answered(b, KAFKA_NONE, 2);
    answered(c, KAFKA_NONE, 3);
    answered(sent(0, 3), KAFKA_NONE, 4);
    ck_assert_int_eq(n_asked, 1);
    end(7, 0, true);
    a = sent(0, 4);
    b = sent(0, 5);
    agree(KAFKA_TRANSACTION_ABORTABLE);
    answered(a, KAFKA_TRANSACTION_ABORTABLE, -1);
    answered(b, KAFKA_TRANSACTION_ABORTABLE, -1);
    ck_assert_int_eq(n_asked, 2);
    world_end();
}

/* A request uses the producer id of another transactional id. */
TEST(test_transaction__a_refusal_is_of_its_id_alone)
{
    asking_world_begin(6);
    struct produced *other = txn_batch(7, 0, 0, 1);
    other->req.transactional_id = asked_id = "robs";
    other->req.transactional_id_size = 4;
    send(other);
    run();
    struct produced *own = sent(0, 0);
    asked_id = "pays";
    agree(KAFKA_INVALID_PRODUCER_ID_MAPPING);
    answered(other, KAFKA_INVALID_PRODUCER_ID_MAPPING, -1);
    ck_assert(!own->done);
    agree(KAFKA_NONE);
    answered(own, KAFKA_NONE, 0);
    world_end();
}

/* KAFKA-18575: the next transaction comes before the marker of the last. */
TEST(test_transaction__next_one_waits_for_the_marker_kafka_18575)
{
    asking_world_begin(7);
    struct produced *a = sent(0, 0);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 0);
    a = sent(1, 0);
    struct produced *b = sent(1, 1);
    ck_assert(!a->done && !b->done);
    ck_assert_ptr_null(asked);
    ck_assert_int_eq(end_as(7, 1, true, true, 1), KAFKA_NONE);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 2);
    answered(b, KAFKA_NONE, 3);
    ck_assert_int_eq(partition_last_stable(w.p).v, 2);
    world_end();
}

/* KAFKA-14884: a verification from before an abort does not apply to the next
 * transaction. */
TEST(test_transaction__answer_from_before_a_marker_is_stale_kafka_14884)
{
    asking_world_begin(8);
    struct produced *a = sent(0, 0);
    end(7, 0, false);
    agree(KAFKA_NONE);
    ck_assert(!a->done);
    ck_assert_int_eq(n_asked, 2);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 1);
    end(7, 0, true);
    a = sent(0, 1);
    end(7, 1, false);
    agree(KAFKA_NONE);
    answered(a, KAFKA_INVALID_PRODUCER_EPOCH, -1);
    world_end();
}

/* An abort invalidates a pending verification, even if the transaction wrote
 * nothing and so gets no marker. */
TEST(test_transaction__answer_from_before_an_end_of_nothing_is_stale)
{
    asking_world_begin(10);
    struct produced *a = sent(0, 0);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 0);
    end(7, 0, true);
    a = sent(0, 1);
    end(7, 0, false);
    ck_assert_int_eq(partition_end(w.p).v, 2);
    agree(KAFKA_NONE);
    ck_assert(!a->done);
    ck_assert_int_eq(n_asked, 3);
    agree(KAFKA_INVALID_TXN_STATE);
    answered(a, KAFKA_INVALID_TXN_STATE, -1);
    ck_assert_int_eq(partition_last_stable(w.p).v, 2);
    world_end();
}

/* One epoch's verification result does not apply to the next epoch. */
TEST(test_transaction__answer_is_of_one_epoch)
{
    asking_world_begin(12);
    struct produced *a = sent(0, 0), *b = sent(1, 0);
    agree(KAFKA_INVALID_PRODUCER_EPOCH);
    answered(a, KAFKA_INVALID_PRODUCER_EPOCH, -1);
    ck_assert(!b->done);
    agree(KAFKA_NONE);
    answered(b, KAFKA_NONE, 0);
    world_end();
}

/* Unresponsive coordinators do not block the producers of other
 * coordinators. */
#define CROWD 600
static struct partition_begin *unanswered[CROWD + 1];
static int n_unanswered;

static void on_begins_silent(void *arg, struct partition *p,
                             struct partition_begin *begin)
{
    (void)arg, (void)p;
    unanswered[n_unanswered++] = begin;
}

static void call_respond_last(struct env *env, void *arg)
{
    (void)env, (void)arg;
    partition_began(unanswered[--n_unanswered], KAFKA_NONE);
}

static struct produced *waiting_of(int64_t producer)
{
    struct produced *d = txn_batch(producer, 0, 0, 1);
    d->req.transactional_id = "pays";
    d->req.transactional_id_size = 4;
    send(d);
    return d;
}

TEST(test_transaction__a_crowd_waits_for_its_coordinators)
{
    struct produced *d[CROWD];
    n_unanswered = 0;
    fake_level = LEVEL_NEWEST;
    world_begin_with(13, on_begins_silent);
    for (int i = 0; i < CROWD; i++) {
        d[i] = waiting_of(100 + i);
    }
    run();
    struct produced *one = waiting_of(7);
    run();
    ck_assert(!one->done);
    sim_node_call(w.node, 0, call_respond_last, NULL);
    run();
    answered(one, KAFKA_NONE, 0);
    while (n_unanswered > 0) {
        sim_node_call(w.node, 0, call_respond_last, NULL);
    }
    run();
    for (int i = 0; i < CROWD; i++) {
        ck_assert(d[i]->done);
        ck_assert_int_eq(d[i]->req.error, KAFKA_NONE);
        batch_free(d[i]);
    }
    world_end();
}

/* A group coordinator's batch is rejected and not delayed. The coordinator
 * writes one batch at a time, so a wait would block all its groups. */
TEST(test_transaction__coordinators_do_not_wait)
{
    asking_world_begin(11);
    for (int16_t epoch = 0; epoch < 2; epoch++) {
        struct produced *d = txn_batch(7, epoch, -1, 1);
        d->req.own = true;
        ck_assert_int_eq(
            produce(d, epoch == 0 ? KAFKA_NONE : KAFKA_CONCURRENT_TRANSACTIONS),
            epoch == 0 ? 0 : -1);
    }
    world_end();
}

/* Offsets that arrive after their transaction has ended are rejected, or they
 * would block readers forever. */
TEST(test_transaction__coordinators_come_late)
{
    txn_world_begin(13);
    for (int i = 0; i < 3; i++) {
        uint64_t asked_ms = env_now_ms(w.p->env);
        run();
        if (i != 1) { /* i == 2: the marker finds no open transaction */
            end(7, 0, false);
        }
        int64_t stable = partition_last_stable(w.p).v;
        struct produced *d = txn_batch(7, 0, -1, 1);
        d->req.own = true;
        d->req.asked_ms = asked_ms;
        produce(d, i == 1 ? KAFKA_NONE : KAFKA_CONCURRENT_TRANSACTIONS);
        ck_assert_int_eq(partition_last_stable(w.p).v, stable);
        if (i == 1) {
            end(7, 0, true);
            run();
        }
    }
    world_end();
}

static void call_cancel(struct env *env, void *arg)
{
    struct produced *d = arg;
    (void)env;
    ck_assert(partition_produce_cancel(&d->req));
}

static void call_depose(struct env *env, void *arg)
{
    (void)env;
    fake_lead(arg, false);
}

TEST(test_transaction__nobody_waits_any_more)
{
    asking_world_begin(9);
    struct produced *a = sent(0, 0), *b = sent(0, 1);
    sim_node_call(w.node, 0, call_cancel, a);
    sim_node_call(w.node, 0, call_cancel, b);
    batch_free(a);
    batch_free(b);
    agree(KAFKA_NONE);
    ck_assert_int_eq(partition_end(w.p).v, 0);
    a = sent(0, 0);
    sim_node_call(w.node, 0, call_depose, w.host);
    run();
    answered(a, KAFKA_NOT_LEADER_OR_FOLLOWER, -1);
    agree(KAFKA_NONE);
    ck_assert_int_eq(n_asked, 2);
    world_end();
}

static void call_stall(struct env *env, void *arg)
{
    (void)env;
    partition_fail_stalled(arg);
}

TEST(test_transaction__a_stalled_leader_fails_held_batches)
{
    asking_world_begin(9);
    struct produced *a = sent(0, 0);
    sim_node_call(w.node, 0, call_stall, w.p);
    run();
    answered(a, KAFKA_REQUEST_TIMED_OUT, -1);
    ck_assert(w.p->produces.turned_away); /* the gap is not the producer's */
    agree(KAFKA_NONE);
    ck_assert_int_eq(partition_end(w.p).v, 0);
    world_end();
}

/* The wait for a marker times out. A client with acks=0 has no timeout of its
 * own, so its requests would otherwise keep their memory. */
TEST(test_transaction__nobody_waits_for_ever)
{
    static struct produced *held[CROWD];
    asking_world_begin(14);
    struct produced *a = sent(0, 0);
    agree(KAFKA_NONE);
    answered(a, KAFKA_NONE, 0);
    for (int i = 0; i < CROWD; i++) {
        /* The batch waits for the previous epoch's marker, which never
         * comes. */
        held[i] = txn_batch(7, 1, i, 1);
        held[i]->req.acks = 0;
        send(held[i]);
    }
    run();
    ck_assert(!held[0]->done);
    sim_run_for(w.sim, LIMIT_PRODUCE_HELD_MS * SIM_MS);
    for (int i = 0; i < CROWD; i++) {
        answered(held[i], KAFKA_REQUEST_TIMED_OUT, -1);
    }
    struct produced *other = txn_batch(8, 0, 0, 1);
    other->req.transactional_id = "pays";
    other->req.transactional_id_size = 4;
    send(other);
    run();
    agree(KAFKA_NONE);
    answered(other, KAFKA_NONE, 1);
    world_end();
}

/* The log is full when the coordinator agrees, and the producer's next batch
 * is already waiting for space. */
TEST(test_transaction__a_held_batch_keeps_its_turn)
{
    asking_world_begin(15);
    struct produced *a = sent(0, 0);
    w.host->busy = true;
    struct produced *plain = batch_new(1, 1000, 20, -1, -1, -1);
    send(plain);
    struct produced *b = sent(0, 1);
    agree(KAFKA_NONE);
    ck_assert(!a->done && !plain->done && !b->done);
    sim_node_call(w.node, 0, call_free_space, w.host);
    run();
    answered(a, KAFKA_NONE, 0);
    answered(plain, KAFKA_NONE, 1);
    answered(b, KAFKA_NONE, 2);
    ck_assert_int_eq(n_asked, 1);
    world_end();
}

TEST(test_transaction__a_marker_passes_waiting_batches)
{
    struct ended e = {.req = {.producer_id = 7,
                              .control = {CONTROL_COMMIT, 1},
                              .cb = ended_cb,
                              .arg = &e}};
    txn_world_begin(16);
    (void)write(7, 0, 0, 1);
    w.host->busy = true;
    struct produced *plain = batch_new(1, 1000, 20, -1, -1, -1);
    send(plain);
    sim_node_call(w.node, 0, call_end, &e);
    sim_node_call(w.node, 0, call_free_space, w.host);
    run();
    ck_assert(e.done && e.req.error == KAFKA_NONE);
    answered(plain, KAFKA_NONE, 2);
    world_end();
}
