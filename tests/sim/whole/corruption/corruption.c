/* Corrupts any file of one of three brokers at the worst moment: one follower
 * lags, all brokers crash just after a write, and the other broker that has
 * this write returns last. Every acknowledged record still has an intact copy,
 * so all other checks of the simulation must hold. */
#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "broker/shard/shard.h"
#include "jepsen/support/random.h"
#include "raft/group/group_impl.h"
#include "raft/log/wal_internal.h"
#include "tests/sim/whole/impl.h"

#define SECTOR 512
/* Up to this size, a WAL flush is always copied into its receipt
 * (raft/log/wal_receipt.h). */
#define ALWAYS_COPIED (16 << 10)

struct range {
    char path[LIMIT_PATH];
    uint64_t from, size;
};

/* Picks one of the ranges offered, each with the same probability. */
struct choice {
    struct world *w;
    struct whole_broker *b;
    bool (*accepts)(const char *path);
    unsigned n;
    struct range range;
};

static struct whole_broker *victim(struct world *w)
{
    return &w->brokers[w->plan.rotten];
}

static void after_ms(struct world *w, uint64_t low, uint64_t high,
                     void (*cb)(void *world))
{
    uint64_t ms = prng_between(&w->prng, low, high);
    sim_at(w->sim, sim_now_ns(w->sim) + ms * SIM_MS, cb, w);
}

/* ---- what is corrupted --------------------------------------------------- */
static void offer(struct choice *c, const char *path, uint64_t from,
                  uint64_t size)
{
    if (size > 0 && prng_below(&c->w->prng, ++c->n) == 0) {
        c->range = (struct range){.from = from, .size = size};
        snprintf(c->range.path, sizeof c->range.path, "%s", path);
    }
}

static void offer_file(void *arg, const char *path, uint64_t size)
{
    struct choice *c = arg;
    if (c->accepts(path)) {
        offer(c, path, 0, size);
    }
}

static bool is_partition_file(const char *path)
{
    return strstr(path, "/partitions/") != NULL;
}

static bool is_broker_file(const char *path)
{
    return !is_partition_file(path);
}

static bool is_derived_file(const char *path)
{
    return is_partition_file(path) && strstr(path, ".log") == NULL;
}

/* Adds the flush's frames, and the segment bytes that they refer to, to the
 * candidates for corruption. */
static void offer_flush(struct choice *c, const char *path, uint64_t offset,
                        const uint8_t *flush, uint32_t n_frames)
{
    uint64_t used = WAL_FLUSH_HEADER;
    for (uint32_t k = 0; k < n_frames; k++) {
        struct wal_frame frame;
        struct wal_reference r;
        char segment[LIMIT_PATH];
        used += wal_frame_peek(flush + used, &frame);
        if (frame.type == WAL_FRAME_BYPASS &&
            wal_reference_decode(frame.payload, frame.size, &r)) {
            snprintf(segment, sizeof segment, "/data/%.*s", (int)r.path_bytes,
                     r.path);
            offer(c, segment, r.offset + r.head_bytes,
                  r.size - r.head_bytes - r.tail_bytes);
        }
    }
    offer(c, path, offset, used);
}

static void offer_last_write(void *arg, const char *path, uint64_t size)
{
    struct choice *c = arg;
    const struct corruption *state = &c->w->corruption;
    struct wal_flush_header h;
    void *bytes = NULL;
    (void)size;
    int64_t end = strstr(path, "/wal-") == NULL
                      ? 0
                      : sim_disk_durable(c->b->node, path, &bytes);
    for (int64_t at = 0; at + WAL_BLOCK <= end; at += WAL_BLOCK) {
        const uint8_t *flush = (uint8_t *)bytes + at;
        if (wal_flush_read(flush, &h) && h.log_id == state->log_id &&
            h.position == state->last_flush) {
            offer_flush(c, path, (uint64_t)at, flush, h.n_frames);
        }
    }
    mem_free(bytes);
}

/* Flips a bit, zeroes a sector or a block, or makes a block unreadable. WAL
 * files are mostly unused, so half of the offsets are near the start. */
static void corrupt(const struct choice *c)
{
    static const size_t zeros[] = {0, 0, SECTOR, WAL_BLOCK};
    struct world *w = c->w;
    const struct range *r = &c->range;
    if (c->n == 0) {
        return;
    }
    uint64_t at = prng_below(&w->prng, r->size);
    at = r->from + (prng_chance(&w->prng, 1, 2) ? at : at / 16);
    if (prng_chance(&w->prng, 1, 4)) {
        sim_note(w->sim, "b%d: %s is unreadable at byte %llu", c->b->at,
                 r->path, (unsigned long long)at);
        w->result.rot += sim_disk_bad_block(c->b->node, r->path, at);
        return;
    }
    size_t size = zeros[prng_below(&w->prng, 4)];
    sim_note(w->sim, "b%d: corruption in %s at byte %llu, %zu zeros", c->b->at,
             r->path, (unsigned long long)at, size);
    w->result.rot +=
        size == 0 ? sim_disk_flip(c->b->node, r->path, at, at % 8)
                  : sim_disk_zero(c->b->node, r->path, at - at % size, size);
}

/* Whether corrupting this file may prevent startup, because a vote may be lost
 * or the WALs cannot be found. */
static bool can_prevent_start(const char *path)
{
    return strstr(path, "/wal-") != NULL || strcmp(path, "/data/shards") == 0;
}

static void corrupt_any_file(struct world *w)
{
    uint64_t kind = prng_below(&w->prng, 4);
    struct choice c = {
        .w = w,
        .b = victim(w),
        .accepts = kind == 0 ? is_partition_file : is_broker_file};
    sim_disk_list(c.b->node, kind < 2 ? offer_file : offer_last_write, &c);
    bool has_copy = kind >= 2 && c.range.size <= ALWAYS_COPIED;
    w->corruption.may_refuse = !has_copy && can_prevent_start(c.range.path);
    corrupt(&c);
}

void corruption_hit_survivor(struct whole_broker *b)
{
    for (int i = 0; i < 3; i++) {
        struct choice c = {.w = b->world, .b = b, .accepts = is_derived_file};
        sim_disk_list(b->node, offer_file, &c);
        corrupt(&c);
    }
}

/* ---- when ---------------------------------------------------------------- */
static void begin_lag(void *world);

/* The WAL that is watched; NULL if the victim is not serving. */
static const struct wal *watched_wal(struct world *w)
{
    const struct whole_broker *b = victim(w);
    if (!b->ready || b->stopping) {
        return NULL;
    }
    unsigned shard = w->corruption.shard % broker_n_shards(b->broker);
    return broker_shard(b->broker, shard)->host->wal;
}

static void crash_and_corrupt(void *world)
{
    struct world *w = world;
    struct corruption *state = &w->corruption;
    const struct wal *wal = watched_wal(w);
    sim_net_heal_all(w->sim);
    after_ms(w, 1000, 3000, begin_lag);
    if (wal == NULL || w->phase != PHASE_CHAOS) {
        return;
    }
    state->log_id = wal_log_id(wal);
    state->last_flush = wal_writer_last_flush(&wal->writer);
    for (int i = 0; i < w->plan.n_brokers; i++) {
        bool late = i != w->plan.rotten && i != state->lagging;
        broker_crash(&w->brokers[i], nemesis_any_crash(w));
        broker_restart_later(&w->brokers[i], (late ? 4000 : 10) * SIM_MS);
    }
    w->result.faults++;
    corrupt_any_file(w);
    bad_segment_plant(&state->segment, victim(w));
}

void corruption_event(struct world *w)
{
    const struct wal *wal = w->corruption.armed ? watched_wal(w) : NULL;
    if (wal != NULL && wal_progress(wal) != w->corruption.progress) {
        w->corruption.armed = false;
        after_ms(w, 0, 3, crash_and_corrupt);
    }
}

static void await_write(void *world)
{
    struct world *w = world;
    const struct wal *wal = watched_wal(w);
    w->corruption.progress = wal == NULL ? 0 : wal_progress(wal);
    w->corruption.armed = true;
}

/* Isolates a broker so that it lags. The crash comes before, during or after
 * the resulting elections. */
static void begin_lag(void *world)
{
    struct world *w = world;
    if (w->phase != PHASE_CHAOS) {
        return;
    }
    if (!brokers_ready(w) || !wiper_done(w->wiper)) {
        after_ms(w, 500, 2000, begin_lag);
        return;
    }
    w->corruption.shard++;
    w->corruption.lagging =
        (w->plan.rotten + (int)prng_between(&w->prng, 1, 2)) % 3;
    nemesis_isolate(w, &w->brokers[w->corruption.lagging]);
    after_ms(w, 0, 2000, await_write);
}

void corruption_start(struct world *w)
{
    if (w->options.corrupt && w->plan.wipes == 0) {
        after_ms(w, 500, 5000, begin_lag);
    }
}

/* ---- a broker that does not start ---------------------------------------- */
static void replace_disk(void *world)
{
    struct world *w = world;
    wiper_replace(w->wiper, 1u << w->plan.rotten);
}

bool corruption_excuses(struct whole_broker *b)
{
    struct world *w = b->world;
    if (!w->corruption.may_refuse || b != victim(w)) {
        return false;
    }
    w->corruption.may_refuse = false;
    after_ms(w, 0, 0, replace_disk);
    return true;
}
