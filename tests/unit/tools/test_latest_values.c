/* The passes of `consume --latest` against a table of all keys. */
#include <stdio.h>

#include "base/mem.h"
#include "client/latest_values.h"
#include "tests/unit/support/runner/test.h"

#define KEYS 300
#define PARTITIONS 3
#define RECORDS 4000
#define VALUE_MAX 200
#define ALL_KEYS ((struct wire_bytes){NULL, -1})

struct written {
    int key; /* -1: null */
    int32_t partition, value_size;
};

static uint8_t filler[RECORDS + VALUE_MAX];
static uint64_t state;

static int below(int n)
{
    state = state * 6364136223846793005U + 1442695040888963407U;
    return (int)((state >> 33) % (uint64_t)n);
}

/* Keys sort as their numbers. The first is empty, and each odd one is a prefix
 * of the next. */
static struct wire_bytes key_of(int key)
{
    static uint8_t keys[KEYS][2];
    if (key <= 0) {
        return (struct wire_bytes){key < 0 ? NULL : filler, key};
    }
    keys[key][0] = (uint8_t)((key + 1) / 2);
    return (struct wire_bytes){keys[key], 2 - key % 2};
}

static void read_log(struct latest_values *v, const struct written *log)
{
    for (int i = 0; i < RECORDS; i++) {
        struct wire_bytes key = key_of(log[i].key);
        latest_values_add(
            v, log[i].partition, i,
            &(struct batch_record){.key = key.p,
                                   .key_size = key.n,
                                   .value = filler + i,
                                   .value_size = log[i].value_size,
                                   .headers = filler + i,
                                   .headers_size = 3});
        if (latest_values_need_trim(v)) {
            latest_values_trim(v);
        }
        ck_assert_uint_le(v->bytes, 2 * v->budget + 2 * VALUE_MAX);
    }
    latest_values_trim(v);
}

TEST(passes_yield_the_last_value_of_each_key_in_order, 0, 24)
{
    static const size_t budgets[] = {500, 5000, 50000, 1 << 30};
    static struct written log[RECORDS];
    int last[KEYS * PARTITIONS], next = 0, n_passes = 0;
    state = (uint64_t)_i;
    int only = _i % 3 == 2 ? below(KEYS) : -1;
    memset(last, -1, sizeof last);
    for (int i = 0; i < RECORDS; i++) {
        filler[i] = (uint8_t)below(256);
        log[i] =
            (struct written){below(KEYS + 1) - 1, below(PARTITIONS),
                             below(4) == 0 ? below(2) - 1 : below(VALUE_MAX)};
        if (log[i].key >= 0 && (only < 0 || log[i].key == only)) {
            last[log[i].key * PARTITIONS + log[i].partition] =
                log[i].value_size < 0 ? -1 : i;
        }
    }
    struct latest_value *from = NULL;
    do {
        struct latest_values v = {
            .budget = budgets[_i % 4],
            .only = only < 0 ? ALL_KEYS : key_of(only),
            .from =
                from != NULL ? from->key : (struct latest_key){.partition = 0}};
        read_log(&v, log);
        for (size_t i = 0; i < v.n; i++, next++) {
            const struct batch_record *r = &v.items[i]->record;
            while (next < KEYS * PARTITIONS && last[next] < 0) {
                next++;
            }
            ck_assert_int_lt(next, KEYS * PARTITIONS);
            struct wire_bytes key = key_of(next / PARTITIONS);
            ck_assert_int_eq(v.items[i]->offset, last[next]);
            ck_assert_int_eq(v.items[i]->key.partition, next % PARTITIONS);
            ck_assert_int_eq(r->key_size, key.n);
            ck_assert_mem_eq(r->key, key.p, (size_t)key.n);
            ck_assert_int_eq(r->value_size, log[last[next]].value_size);
            ck_assert_mem_eq(r->value, filler + last[next],
                             (size_t)r->value_size);
            ck_assert_mem_eq(r->headers, filler + last[next], 3);
        }
        mem_free(from);
        from = v.cut;
        v.cut = NULL;
        latest_values_free(&v);
        ck_assert_int_le(++n_passes, KEYS * PARTITIONS);
    } while (from != NULL);
    for (; next < KEYS * PARTITIONS; next++) {
        ck_assert_int_eq(last[next], -1);
    }
    ck_assert(only >= 0 || (n_passes == 1) == (_i % 4 == 3));
}

TEST(only_missing_offsets_extend_a_scan)
{
    struct latest_scan scan = {.position = 5, .end = 20, .n_records = 5};
    latest_scan_advance(&scan, 10, 30);
    ck_assert_int_eq(scan.end, 20);
    scan.n_records += 9;
    latest_scan_advance(&scan, 20, 40);
    ck_assert_int_eq(scan.end, 40);
    /* A leader that lags behind does not shorten it. */
    latest_scan_advance(&scan, 25, 35);
    ck_assert_int_eq(scan.position, 25);
    ck_assert_int_eq(scan.end, 40);
}
