/* The calendar, and the checks that usage levels off and returns. */
#include "tests/sim/year/year.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "tests/sim/year/impl.h"

#define MONTH_DAYS 30
#define QUARTER_DAYS 90
#define SAMPLE_DAYS 6
#define SAMPLES (QUARTER_DAYS / SAMPLE_DAYS)
/* Longer than the life of anything that the churn leaves behind. */
#define REST_NS (420 * SIM_S)
#define KIB INT64_C(1024)

/* The increase that is not growth. It covers chance, and the bounded remains
 * that README.md lists. */
static const struct {
    const char *name;
    int64_t allowed, allowed_per_scale;
} resources[RESOURCE_COUNT] = {
    [RESOURCE_MEMORY] = {"memory", 250 * KIB, 50 * KIB},
    /* Each shard may have one more chunk of 128 KiB. */
    [RESOURCE_LOG_BUFFER] = {"log buffer", 128 * KIB *SHARDS *LONG_RUNNING, 0},
    [RESOURCE_DESCRIPTORS] = {"descriptors", 80, 0},
    [RESOURCE_FILES] = {"files", 80, 0},
    [RESOURCE_DISK] = {"disk, without the WAL", 700 * KIB, 20 * KIB},
    [RESOURCE_WAL] = {"WAL", 4096 * KIB, 0},
    [RESOURCE_METADATA_SNAPSHOT] = {"metadata snapshot", 8 * KIB, 0},
    [RESOURCE_PARTITION_SNAPSHOTS] = {"partition snapshots", 4 * KIB, KIB},
    [RESOURCE_CHECKPOINTS] = {"full checkpoints", 14 * KIB / 3, 0},
    [RESOURCE_START] = {"read at a start", 1536 * KIB, 0},
};

static int ascending(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Returns the median of each resource. `days` is at most a quarter. */
static struct usage run_days(struct year *y, int days)
{
    int64_t samples[RESOURCE_COUNT][SAMPLES];
    int64_t start_bytes = usage_of_restart(y);
    size_t n = 0;
    for (int day = 0; day < days; day++) {
        uint64_t end_ns = sim_now_ns(y->sim) + DAY_MS * SIM_MS;
        if (day % MONTH_DAYS == 0) {
            cluster_add_broker(y);
        } else if (day % MONTH_DAYS == 10) {
            cluster_remove_broker(y);
        } else if (day % MONTH_DAYS == 20) {
            start_bytes = usage_of_restart(y);
        }
        churn_day(y, day);
        if (end_ns > sim_now_ns(y->sim)) {
            sim_run_until(y->sim, end_ns);
        }
        if (day % SAMPLE_DAYS == SAMPLE_DAYS - 1) {
            struct usage u = usage_measure(y);
            u.of[RESOURCE_START] = start_bytes;
            for (int r = 0; r < RESOURCE_COUNT; r++) {
                samples[r][n] = u.of[r];
            }
            n++;
        }
    }
    struct usage median;
    for (int r = 0; r < RESOURCE_COUNT; r++) {
        qsort(samples[r], n, sizeof samples[r][0], ascending);
        median.of[r] = samples[r][n / 2];
    }
    return median;
}

static struct usage rest(struct year *y)
{
    sim_run_for(y->sim, REST_NS);
    struct usage u = usage_measure(y);
    u.of[RESOURCE_START] = usage_of_restart(y);
    return u;
}

enum period { BEFORE, Q1, Q2, Q3, Q4, AFTER, PERIODS };

/* Prints the table, and returns the number of resources that have grown. */
static int judge(const struct usage usage[PERIODS], int scale)
{
    int n_grown = 0;
    printf("%-22s%10s%10s%10s%10s%10s%10s\n", "", "before", "Q1", "Q2", "Q3",
           "Q4", "after");
    for (int r = 0; r < RESOURCE_COUNT; r++) {
        int64_t allowed =
            resources[r].allowed + resources[r].allowed_per_scale * scale;
        bool grows = usage[Q4].of[r] - usage[Q2].of[r] > allowed;
        bool stays = usage[AFTER].of[r] - usage[BEFORE].of[r] > allowed;
        printf("%-22s", resources[r].name);
        for (int period = 0; period < PERIODS; period++) {
            printf("%10" PRId64, usage[period].of[r]);
        }
        printf("%s%s\n", grows ? "  does not level off" : "",
               stays ? "  does not return" : "");
        n_grown += grows || stays;
    }
    return n_grown;
}

int year_run(uint64_t seed, int scale)
{
    struct year *y = mem_zalloc(sizeof *y);
    struct usage usage[PERIODS];
    y->sim = sim_new(seed);
    y->scale = scale;
    assert_set_thorough(false);
    sim_set_verbose(y->sim, getenv("SIM_VERBOSE") != NULL);
    cluster_start(y);
    churn_prepare(y);
    (void)run_days(y, MONTH_DAYS); /* lets reused arrays reach their size */
    usage[BEFORE] = rest(y);
    for (int quarter = Q1; quarter <= Q4; quarter++) {
        usage[quarter] = run_days(y, QUARTER_DAYS);
    }
    usage[AFTER] = rest(y);
    int n_grown = judge(usage, scale);
    printf("%d passed, %d failed\n", RESOURCE_COUNT - n_grown, n_grown);
    arena_free(&y->arena);
    sim_free(y->sim);
    mem_free(y);
    return n_grown > 0;
}
