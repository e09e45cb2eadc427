#include "raft/log/bypass/rule.h"

#include <string.h>

#include "base/assert.h"

#define NS_PER_MS ((uint64_t)1000000)

/* How often a write waits for the device. A round waits for its runs, the file
 * system's journal and its receipt. */
#define LOGGED_WAITS 2
#define ROUND_WAITS 6
/* Below this latency, a round's extra waits take less than 2 ms. */
#define FAST_LATENCY_NS (NS_PER_MS / 2)
/* The first and the last queued flush can be nearly empty, so a backlog needs
 * more flushes than the ratio of the waits. */
#define BACKLOG_FLUSHES (ROUND_WAITS / LOGGED_WAITS + 2)

/* A window ends when it has reached both limits. */
#define WINDOW_NS (500 * NS_PER_MS)
#define WINDOW_WRITES 8
/* Bandwidth is not scarce if logged flushes take less of a window's time. */
#define WINDOW_LOGGED_PART 4

/* Measuring scarce bandwidth overloads the device for one window. It is
 * repeated after four times that long, and less often if it stays scarce. */
#define SCARCE_WINDOWS 4
#define BACKOFF_MAX 4
#define SCARCE_NS_MAX (60000 * NS_PER_MS)
/* Writing everything twice would not fit if the runs take this part of a
 * window's time. That postpones the next measurement, up to a limit. */
#define WINDOW_TRANSFER_PART 3
#define POSTPONED_NS (10000 * NS_PER_MS)
#define POSTPONED_NS_MAX (600000 * NS_PER_MS)
/* Scarce bandwidth is worth more requests. */
#define SCARCE_RUN_PART 3

/* Returns UINT64_MAX before the first sample. */
static uint64_t latency_ns(const struct bypass_rule *rule)
{
    uint64_t lowest = UINT64_MAX;
    for (unsigned k = 0; k < BYPASS_LATENCY_WINDOWS; k++) {
        uint64_t ns = rule->receipt_min_ns[k];
        lowest = ns > 0 && ns < lowest ? ns : lowest;
    }
    return lowest;
}

/* Whether the window's logged flushes took longer than a round's waits. They
 * then held over four times the product of the latency and the bandwidth that
 * other writers left. The slowest flush is ignored, as it may be a stall. */
static bool logging_is_slow(const struct bypass_rule *rule, uint64_t window_ns)
{
    const struct bypass_window *w = &rule->window;
    uint64_t ns = w->logged_ns - w->logged_max_ns;
    return ns >= window_ns / WINDOW_LOGGED_PART &&
           ns / (w->n_logged - 1) / ROUND_WAITS > latency_ns(rule);
}

static void postpone_measurement(struct bypass_rule *rule, uint64_t now_ns)
{
    const struct bypass_window *w = &rule->window;
    if (w->transfer_ns >= (now_ns - w->start_ns) / WINDOW_TRANSFER_PART &&
        now_ns < rule->scarce_since_ns + POSTPONED_NS_MAX &&
        rule->scarce_until_ns < now_ns + POSTPONED_NS) {
        rule->scarce_until_ns = now_ns + POSTPONED_NS;
    }
}

static void decide(struct bypass_rule *rule, uint64_t now_ns)
{
    uint64_t window_ns = now_ns - rule->window.start_ns;
    uint64_t bytes_per_s = rule->window.bytes * 1000 / (window_ns / NS_PER_MS);
    if (rule->bandwidth_is_scarce) {
        postpone_measurement(rule, now_ns);
        rule->bandwidth_is_scarce = now_ns < rule->scarce_until_ns &&
                                    bytes_per_s >= rule->scarce_bytes_per_s / 2;
    } else if (logging_is_slow(rule, window_ns)) {
        uint64_t ns = (SCARCE_WINDOWS * window_ns) << rule->backoff;
        rule->bandwidth_is_scarce = true;
        rule->scarce_bytes_per_s = bytes_per_s;
        rule->scarce_since_ns = now_ns;
        rule->scarce_until_ns =
            now_ns + (ns < SCARCE_NS_MAX ? ns : SCARCE_NS_MAX);
        rule->backoff += rule->backoff < BACKOFF_MAX;
    } else {
        rule->backoff -= rule->backoff > 0;
    }
}

static void window_begin(struct bypass_rule *rule, uint64_t now_ns)
{
    uint64_t *minima = rule->receipt_min_ns;
    rule->window = (struct bypass_window){.start_ns = now_ns};
    memmove(minima + 1, minima, sizeof rule->receipt_min_ns - sizeof *minima);
    minima[0] = 0;
}

static void window_add(struct bypass_window *w, const struct bypass_sample *s)
{
    w->n_writes++;
    w->bytes += s->bytes;
    w->n_logged += s->logged_ns > 0;
    w->logged_ns += s->logged_ns;
    if (s->logged_ns > w->logged_max_ns) {
        w->logged_max_ns = s->logged_ns;
    }
}

void bypass_rule_observe(struct bypass_rule *rule,
                         const struct bypass_sample *sample)
{
    struct bypass_window *w = &rule->window;
    uint64_t *lowest = &rule->receipt_min_ns[0];
    uint64_t receipt_ns = sample->receipt_ns > 0 ? sample->receipt_ns : 1;
    ASSERT(sample->now_ns >= w->start_ns);
    if (w->start_ns == 0) {
        w->start_ns = sample->now_ns;
    }
    if (*lowest == 0 || receipt_ns < *lowest) {
        *lowest = receipt_ns;
    }
    window_add(w, sample);
    if (sample->runs_ns > latency_ns(rule)) {
        w->transfer_ns += sample->runs_ns - latency_ns(rule);
    }
    if (w->n_writes >= WINDOW_WRITES &&
        sample->now_ns - w->start_ns >= WINDOW_NS) {
        decide(rule, sample->now_ns);
        window_begin(rule, sample->now_ns);
    }
}

bool bypass_rule_allows(const struct bypass_rule *rule, uint32_t n_flushes)
{
    return rule->bandwidth_is_scarce || n_flushes >= BACKLOG_FLUSHES ||
           latency_ns(rule) < FAST_LATENCY_NS;
}

uint64_t bypass_rule_run_bytes(const struct bypass_rule *rule,
                               uint64_t configured)
{
    return rule->bandwidth_is_scarce ? configured / SCARCE_RUN_PART
                                     : configured;
}
