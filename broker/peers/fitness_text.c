#include "broker/peers/fitness_text.h"

#include <stdio.h>

#include "base/assert.h"
#include "partition/slow_requests.h"

/* Names what the requests wait for, with the label of their metric. */
static void describe_waits(struct fitness f, char *out, size_t size)
{
    const char *label = wait_cause_label((enum wait_cause)f.waits_for);
    if (f.cause == FITNESS_REQUESTS_SLOW || f.directories == 0) {
        snprintf(out, size, "its requests wait far longer than its peers' (%s)",
                 label);
    } else {
        snprintf(
            out, size,
            "requests wait far too long for directory %d of its "
            "log.dirs%s (%s)",
            __builtin_ctz(f.directories) + 1,
            (f.directories & (f.directories - 1)) != 0 ? " and others" : "",
            label);
    }
}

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
    char waits[FITNESS_TEXT_SIZE / 2];
    ASSERT(f.cause > FITNESS_OK && f.cause < FITNESS_CAUSES);
    describe_waits(f, waits, sizeof waits);
    const char *cause = causes[f.cause] != NULL ? causes[f.cause] : waits;
    snprintf(out, size, "%s; %s",
             f.recovering ? "the fault has ended recently" : cause,
             !f.demoted ? "it is not demoted, and keeps its leaderships"
             : !fitness_is_faulty(f) ? "leadership returns after a backoff"
             : f.effect == DEMOTION_DIRECTORY
                 ? "other brokers lead the partitions there, where they can"
                 : "other brokers lead where they can");
}
