#include "broker/peers/fitness_text.h"

#include <stdio.h>

#include "base/assert.h"

void fitness_describe(struct fitness f, char *out, size_t size)
{
    static const char *const causes[FITNESS_CAUSES] = {
        [FITNESS_CLOCK] = "its clock disagrees with most brokers' clocks",
        [FITNESS_UNSTABLE] = "it has crashed or paused repeatedly",
        [FITNESS_DISK_SLOW] = "its fsyncs take far longer than its peers'",
        [FITNESS_PACKET_LOSS] = "its links to other brokers lose packets",
        [FITNESS_LINK_DOWN] = "its link to another running broker is broken",
        [FITNESS_ISOLATED] = "it cannot reach a majority of the brokers",
        [FITNESS_DISK_STALLED] = "a write to its WAL does not complete",
    };
    ASSERT(f.cause < FITNESS_CAUSES && causes[f.cause] != NULL);
    snprintf(out, size, "%s; %s",
             f.recovering ? "the fault has ended recently" : causes[f.cause],
             !f.demoted ? "it is not demoted, and keeps its leaderships"
             : fitness_is_faulty(f) ? "other brokers lead where they can"
                                    : "leadership returns after a backoff");
}
