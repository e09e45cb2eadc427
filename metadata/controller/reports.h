/* Collects the records that the controller writes without a request, such as
 * reported leaders, reported replicas and broker liveness, and proposes them
 * as one entry. A batch may be dropped, because brokers repeat a report
 * until it is recorded. The batch is empty unless this broker is the
 * controller. Runs on shard 0. */
#ifndef METADATA_CONTROLLER_REPORTS_H
#define METADATA_CONTROLLER_REPORTS_H

#include "base/buffer.h"
#include "metadata/member/leadership.h"
#include "metadata/member/replica_reports.h"

struct metadata;

struct reports {
    struct buffer batch; /* records that are not proposed yet */
    log_index proposed;  /* the log entry of the last batch */
};

/* The batch to append a record to. */
struct buffer *reports_batch(struct reports *r);
/* Callbacks for leadership_read and replica_reports_read; `arg` is the struct
 * metadata. */
void reports_add_leader(void *arg, const struct leadership_report *report);
void reports_add_replicas(void *arg, const struct replica_report *report);
void reports_propose(struct metadata *m);
/* Whether a batch has been proposed but not applied yet. */
bool reports_in_flight(const struct metadata *m);
void reports_clear(struct reports *r);
void reports_free(struct reports *r);
void reports_check(const struct metadata *m);

#endif
