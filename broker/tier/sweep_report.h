/* What the latest sweep of a partition found. Only its leader has a report. */
#ifndef BROKER_TIER_SWEEP_REPORT_H
#define BROKER_TIER_SWEEP_REPORT_H

#include "base/types.h"

/* Numbers of objects. */
struct sweep_report {
    uint32_t missing; /* listed, but absent from the store; or a corrupt page */
    uint32_t unlisted; /* kept because they may hold lost records */
    uint32_t
        borrowed; /* listed, in generations that the cluster does not own */
    struct uuid borrowed_cluster, borrowed_generation; /* one of those */
};

#endif
