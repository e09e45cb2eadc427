/* Random acquisitions, acknowledgements, timeouts, deletions, redrives and
 * failovers, against a model that keeps one state for each offset. Half of the
 * seeds have share.ordering=key, some without memory for keys, and some with
 * records that cannot be decoded. */
#include <string.h>

#include "base/prng.h"
#include "tests/unit/support/runner/test.h"
#include "tests/unit/support/share/delivery_world.h"

#define SEEDS 40
#define STEPS 2000
#define RECORDS 600
#define MEMBERS 3
#define ANY_KEY (-1) /* of a record that cannot be decoded */

struct record {
    enum delivery_state state;
    int count;
    uint64_t owner;
    int64_t until_ms;
};

/* The state as the leader sees it, as journaled, and as committed. */
static struct record live[RECORDS], journaled[RECORDS], committed[RECORDS];
static int keys[RECORDS]; /* 0: none, or the group is unordered */
static int64_t log_start;
static struct prng rng;

static int below(int n)
{
    return (int)(prng_next(&rng) % (uint64_t)n);
}

static bool is_finished(const struct record *r)
{
    return r->state >= DELIVERY_ACCEPTED;
}

static void store(int64_t i, enum delivery_state state, int count,
                  int64_t until)
{
    live[i] = journaled[i] = (struct record){state, count, 0, until};
}

static void model_fail(int64_t i, enum delivery_state cause)
{
    bool has_topic = d.policy.dead_letter_topic[0] != '\0';
    store(i, has_topic ? cause : DELIVERY_DISCARDED, live[i].count, 0);
}

static void model_release(int64_t i)
{
    static const int waits[] = {0, 1000, 2000, 4000, 5000, 5000};
    int count = live[i].count;
    if (count == d.policy.count_limit) {
        model_fail(i, DELIVERY_EXHAUSTED);
    } else if (d.policy.backoff_ms > 0) {
        store(i, DELIVERY_WAITING, count, d.wall_ms + waits[count]);
    } else {
        store(i, DELIVERY_AVAILABLE, count, 0);
    }
}

/* The promise: every earlier record with the key must be finished, and no
 * failover may be able to undo that. */
static bool is_blocked(int64_t i)
{
    for (int64_t k = 0; keys[i] != 0 && k < i; k++) {
        bool may_be_equal = keys[k] == keys[i] || keys[k] == ANY_KEY ||
                            (keys[i] == ANY_KEY && keys[k] != 0);
        if (may_be_equal &&
            !(is_finished(&live[k]) && is_finished(&committed[k]))) {
            return true;
        }
    }
    return false;
}

/* The lowest offset from `i` on that can be delivered. */
static int64_t next_available(int64_t i)
{
    while (i < RECORDS &&
           (live[i].state != DELIVERY_AVAILABLE || is_blocked(i))) {
        i++;
    }
    return i;
}

static void step_acquire(void)
{
    uint64_t member = 1 + (uint64_t)below(MEMBERS);
    struct share_demand demand = {.max_records = 1 + below(30),
                                  .max_bytes = 1 + below(5),
                                  .exact = below(2) == 0};
    int64_t free_locks = d.policy.max_locks, next = next_available(0);
    for (int i = 0; i < RECORDS; i++) {
        free_locks -= live[i].state == DELIVERY_ACQUIRED;
    }
    acquire_as(member, demand);
    bool waits = delivery_needs_keys(&d, next) && delivery_order_is_full(&d);
    ck_assert(!waits || d.order.keys.n_records > 0);
    ck_assert((grant.n_records > 0) ==
              (free_locks > 0 && next < RECORDS && !waits));
    ck_assert_int_le(grant.bytes, demand.max_bytes);
    ck_assert_int_le(grant.n_records,
                     share_max(0, share_min(demand.max_records, free_locks)) +
                         (demand.exact ? 0 : BATCH - 1));
    const struct share_acquired *got = (const void *)grant.ranges.data;
    for (size_t k = 0; k < grant.ranges.size / sizeof *got; k++) {
        for (int64_t i = got[k].first; i <= got[k].last; i++) {
            ck_assert(i == next && got[k].count == live[i].count + 1);
            live[i] = (struct record){DELIVERY_ACQUIRED, got[k].count, member,
                                      d.now_ms + LOCK_MS};
            next = next_available(i);
        }
    }
}

static void model_acknowledge(int64_t i, uint8_t type)
{
    if (type == SHARE_ACK_RELEASE) {
        model_release(i);
    } else if (type == SHARE_ACK_REJECT) {
        model_fail(i, DELIVERY_REJECTED);
    } else if (type == SHARE_ACK_RENEW) {
        live[i].until_ms = d.now_ms + LOCK_MS;
    } else {
        store(i, DELIVERY_ACCEPTED, 0, 0);
    }
}

/* Acknowledges ranges that start at an acquired record, and often extend past
 * the records that its owner holds. */
static void step_acknowledge(void)
{
    struct share_ack acks[3];
    /* An ordered group's members hold few adjacent records. */
    int most = d.policy.orders_keys && below(4) > 0 ? 1 : 3;
    uint32_t n = 1 + (uint32_t)below(most);
    int64_t at = below(RECORDS);
    while (at < RECORDS && live[at].state != DELIVERY_ACQUIRED) {
        at++;
    }
    uint64_t member = at < RECORDS && below(10) > 0 ? live[at].owner : 1;
    bool valid = true;
    for (uint32_t k = 0; k < n; k++, at += below(2)) {
        acks[k].first = at;
        acks[k].last = at + below(most);
        acks[k].type = (uint8_t)below(5);
        for (; at <= acks[k].last; at++) {
            valid &= at < RECORDS && live[at].owner == member;
        }
    }
    ck_assert((delivery_acknowledge(&d, member, acks, n) == KAFKA_NONE) ==
              valid);
    for (uint32_t k = 0; valid && k < n; k++) {
        for (int64_t i = acks[k].first; i <= acks[k].last; i++) {
            model_acknowledge(i, acks[k].type);
        }
    }
}

static void step_close(void)
{
    uint64_t member = 1 + (uint64_t)below(MEMBERS);
    delivery_release(&d, member);
    for (int i = 0; i < RECORDS; i++) {
        if (live[i].owner == member) {
            model_release(i);
        }
    }
}

static void step_time(void)
{
    int ms = below(8) * 1000;
    d.now_ms += ms;
    d.wall_ms += ms;
    log_start += below(4) == 0 ? below(4) : 0;
    delivery_advance(&d, log_start);
    for (int i = 0; i < RECORDS; i++) {
        struct record *r = &live[i];
        if (r->state == DELIVERY_ACQUIRED && r->until_ms <= d.now_ms) {
            model_release(i);
        }
        if (r->state == DELIVERY_WAITING && r->until_ms <= d.wall_ms) {
            *r = (struct record){.count = r->count};
        }
        if (i < log_start &&
            (r->state == DELIVERY_AVAILABLE || r->state == DELIVERY_WAITING)) {
            store(i, DELIVERY_EXPIRED, 0, 0);
        }
    }
}

static void commit_both(void)
{
    commit();
    memcpy(committed, journaled, sizeof committed);
}

static void step_redrive(void)
{
    struct share_span span = {.first = below(RECORDS)};
    span.last = span.first + below(40);
    struct share_call call = {.spans = &span,
                              .n_spans = 1,
                              .log_start = log_start,
                              .dry_run = below(3) == 0};
    bool done = delivery_redrive(&d, &call, RECORDS) == KAFKA_NONE;
    bool archiving = false;
    int64_t n = 0;
    for (int64_t i = share_max(span.first, log_start);
         i <= span.last && i < RECORDS; i++) {
        archiving |= live[i].state == DELIVERY_REJECTED ||
                     live[i].state == DELIVERY_EXHAUSTED;
        n += done && is_finished(&live[i]);
        if (done && !call.dry_run && is_finished(&live[i])) {
            store(i, DELIVERY_AVAILABLE, 0, 0);
        }
    }
    ck_assert(done != archiving && call.n_redriven == n);
    /* Until a redrive commits, its records may or may not block others. */
    if (d.policy.orders_keys && n > 0 && !call.dry_run) {
        commit_both();
    }
}

static void step_replicate(void)
{
    if (below(8) > 0) {
        commit_both();
    } else {
        fail_over();
        memcpy(live, committed, sizeof committed);
        memcpy(journaled, committed, sizeof committed);
    }
}

static bool same(const struct record *a, const struct record *b)
{
    return a->state == b->state && a->count == b->count &&
           a->owner == b->owner && a->until_ms == b->until_ms;
}

/* Checks that the map equals the model, with as few ranges as possible. */
static void compare(const struct share_map *map, const struct record *model)
{
    struct share_cursor c = {.map = map};
    /* The expected number of ranges includes the open-ended last range, unless
     * that range merges with the last record. */
    uint32_t n = !same(&model[RECORDS - 1], &(struct record){0});
    for (int i = 0; i < RECORDS; i++) {
        const struct share_range *r = &c.range;
        if (i == c.from) {
            (void)share_cursor_next(&c);
        }
        struct record got = {r->state, r->count, r->owner, r->until_ms};
        if (r->state == DELIVERY_BLOCKED && map == &d.map) {
            ck_assert(r->first > i || is_blocked(i));
            got.state = DELIVERY_AVAILABLE;
        }
        if (r->first > i ? !is_finished(&model[i]) : !same(&got, &model[i])) {
            ck_abort_msg("offset %d differs from the model", i);
        }
        n += !is_finished(&model[i]) &&
             (i == 0 || !same(&model[i - 1], &model[i]));
    }
    if (map != &d.map || d.summary.blocked == 0) {
        ck_assert_uint_eq(map->n, n);
    }
}

static void order_keys(bool has_memory, bool has_unknown)
{
    int n_keys = 2 + below(100);
    for (int i = 0; i < RECORDS; i++) {
        keys[i] = below(n_keys + 1);
        struct keyed_offset k = {i, (uint64_t)keys[i]};
        if (has_unknown && below(20) == 0) {
            keys[i] = ANY_KEY;
            k.hash = KEY_UNKNOWN;
        }
        if (keys[i] != 0) {
            buffer_append(&extent.keys, &k, sizeof k);
        }
    }
    d.key_bytes_max = has_memory ? SIZE_MAX : 0;
    d.policy.orders_keys = true;
    delivery_order_advance(&d);
}

static void setup(void)
{
    delivery_world_begin();
    extent.end = RECORDS;
    log_start = 0;
    memset(keys, 0, sizeof keys);
    memset(live, 0, sizeof live);
    memset(journaled, 0, sizeof journaled);
    memset(committed, 0, sizeof committed);
}

static void teardown(void)
{
    delivery_world_end();
}

TEST_CASE("delivery_model", .timeout = 300, .setup = setup,
          .teardown = teardown);

TEST(test_delivery__matches_the_model, 0, SEEDS)
{
    static void (*const steps[])(void) = {
        step_acquire,     step_acquire,     step_acquire,     step_acknowledge,
        step_acknowledge, step_acknowledge, step_acknowledge, step_acknowledge,
        step_time,        step_time,        step_replicate,   step_redrive,
        step_close};
    prng_seed(&rng, (uint64_t)_i);
    d.policy.count_limit = 2 + below(5);
    d.policy.max_locks = 20 + below(100);
    d.policy.backoff_ms = below(2) * 1000;
    d.policy.backoff_max_ms = 5000;
    d.policy.dead_letter_topic[0] = below(2) == 0 ? 'q' : '\0';
    if (_i % 2 == 1) {
        order_keys(_i % 8 != 3, _i % 8 == 5);
    }
    for (int i = 0; i < STEPS; i++) {
        steps[below(sizeof steps / sizeof *steps)]();
        delivery_order_advance(&d);
        compare(&d.map, live);
        compare(&table.states->map, committed);
    }
    ck_assert_uint_gt(table.states->totals.accepted, 0);
}
