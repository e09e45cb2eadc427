/* A latency histogram, with buckets in a 1-2-5 series from 0.1 ms to 10 s. */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stdint.h>

#define HISTOGRAM_STEPS 16
extern const uint64_t histogram_steps_ns[HISTOGRAM_STEPS];

struct histogram {
    uint64_t counts[HISTOGRAM_STEPS + 1]; /* the last bucket is unbounded */
    uint64_t sum_ns;
};
void histogram_add(struct histogram *h, uint64_t ns);
/* Adds the samples of `more` to `h`. */
void histogram_sum(struct histogram *h, const struct histogram *more);

#endif
