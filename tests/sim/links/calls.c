/* Kafka requests, one at a time. The client keeps no metadata: it finds
 * leaders and coordinators by trying the next broker. */
#include "tests/sim/links/impl.h"

void keep_waiting(struct linked *w, uint64_t since_ns, const char *what)
{
    uint64_t waited = sim_now_ns(w->sim) - since_ns;
    EXPECT(w, waited < PATIENCE_NS, "timed out waiting for %s", what);
    w->faults_paused = waited > PATIENCE_NS / 2;
    sim_run_for(w->sim, 20 * SIM_MS + waited / 8);
    w->faults_paused = false;
}

static bool may_retry(const struct site *s, int16_t error)
{
    return error == KAFKA_KAFKA_STORAGE_ERROR
               ? sim_now_ns(s->region->world->sim) < s->storage_errors_until_ns
               : call_is_retriable(error);
}

const void *region_call(struct region *r, struct call call)
{
    struct linked *w = r->world;
    const char *name = codec_api_find(call.api)->name;
    for (uint64_t since = sim_now_ns(w->sim);; keep_waiting(w, since, name)) {
        for (int i = 0; i < REGION_BROKERS; i++) {
            const void *response =
                sim_connection_call(&r->sites[r->next_site].connection, &call);
            if (response != NULL) {
                int16_t error = call.error_of(response);
                if (error == KAFKA_NONE || error == call.allowed) {
                    return response;
                }
                EXPECT(w, may_retry(&r->sites[r->next_site], error),
                       "%s on %c%d failed: %s", name, r->name, r->next_site,
                       kafka_error_name(error));
            }
            r->next_site = (r->next_site + 1) % REGION_BROKERS;
        }
    }
}
