/* One seed: faults, perhaps a forced recovery, more faults, and a quiet end. */
#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/registry/impl.h"
#include "tests/sim/registry/registry.h"

#define ROUNDS 4 /* of faults, before and after the middle */

static void run_faults(struct trial *t)
{
    for (int round = 0; round < ROUNDS; round++) {
        for (int n = 1 + draw(t, 3); n > 0; n--) {
            /* Just after a burst of the clients has begun. */
            uint64_t into_burst_ms = sim_now_ns(t->sim) / SIM_MS % BURST_MS;
            clients_run(t, BURST_MS - into_burst_ms + (uint64_t)draw(t, 20));
            cluster_fault(t);
        }
        clients_run(t, (uint64_t)draw(t, 6000));
        cluster_heal(t);
    }
}

static bool all_have_registered(struct trial *t)
{
    for (int i = 0; i < BROKERS; i++) {
        if (t->registered[i] == 0) {
            return false;
        }
    }
    return true;
}

static void await_writes(struct trial *t)
{
    memset(t->registered, 0, sizeof t->registered);
    clients_run_until(t, all_have_registered, "a write through each broker");
}

static void run_seed(uint64_t seed)
{
    struct trial *t = calloc(1, sizeof *t);
    t->sim = sim_new(seed);
    sim_set_verbose(t->sim, getenv("SIM_VERBOSE") != NULL);
    t->tombstone_ms = draw(t, 3) > 0 ? 500 : 86400000;
    cluster_boot(t);
    run_faults(t);
    if (seed % 2 == 0) {
        await_writes(t);
        cluster_lose_majority(t);
    }
    run_faults(t);
    await_writes(t);
    clients_lose_delete_response(t);
    await_writes(t);
    clients_check_brokers_agree(t);
    clients_run(t, 10);
    cluster_stop(t);
    printf("seed %llu: ids=%d deletes=%u reads=%u faults=%u\n",
           (unsigned long long)seed, t->n_seen, t->deleted, t->reads,
           t->faults);
    sim_free(t->sim);
    free(t);
}

int registry_run(uint64_t first_seed, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        run_seed(first_seed + i);
    }
    return 0;
}
