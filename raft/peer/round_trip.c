#include "raft/peer/round_trip.h"

/* Ten seconds of pings on both lanes, by default. */
#define PERIOD_SAMPLES 200
/* Zones of one region are closer than this. */
#define LOCAL_MS 5
/* Half way round the world and back takes less. */
#define LONGEST_MS 400
/* TCP resends after 200 ms and a round trip, and then after twice that. At
 * 60 ms this covers two losses in a row, with time to spare for queues. */
#define SILENT_ROUND_TRIPS 15
/* With the default silence, still below Raft's own election timeout. */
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
