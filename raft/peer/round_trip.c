#include "raft/peer/round_trip.h"

/* The samples in one period: by default, ten seconds of pings on both lanes. */
#define PERIOD_SAMPLES 200
/* Round trips between the zones of one region are shorter than this. */
#define LOCAL_MS 5
/* A round trip to the other side of the world is shorter than this. */
#define LONGEST_MS 400
/* How many round trips of extra silence a distant peer is allowed. TCP resends
 * after 200 ms plus a round trip, and then after twice that time. At a round
 * trip of 60 ms, the allowance covers two losses in a row and some queueing. */
#define SILENT_ROUND_TRIPS 15
/* Added to the default silence limit, this maximum is still below Raft's
 * election timeout. */
#define EXTRA_SILENCE_MAX_MS 1400

void round_trip_add(struct round_trip *rt, uint32_t us)
{
    if (rt->n_samples == PERIOD_SAMPLES) {
        *rt = (struct round_trip){.min_us = {0, rt->min_us[0]}};
    }
    if (rt->n_samples++ == 0 || us < rt->min_us[0]) {
        rt->min_us[0] = us > 0 ? us : 1;
    }
}

uint32_t round_trip_long_ms(const struct round_trip *rt)
{
    uint32_t now = rt->min_us[0], before = rt->min_us[1];
    uint32_t ms = (before != 0 && before < now ? before : now) / 1000;
    return ms < LOCAL_MS ? 0 : ms < LONGEST_MS ? ms : LONGEST_MS;
}

uint32_t round_trip_extra_silence_ms(const struct round_trip *rt)
{
    uint32_t ms = SILENT_ROUND_TRIPS * round_trip_long_ms(rt);
    return ms < EXTRA_SILENCE_MAX_MS ? ms : EXTRA_SILENCE_MAX_MS;
}
