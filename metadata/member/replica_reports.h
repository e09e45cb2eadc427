/* Reports of the committed Raft configurations of partitions led by this
 * broker. Heartbeats carry each report to the controller until the image has
 * recorded that configuration or a newer one. Runs on shard 0. */
#ifndef METADATA_MEMBER_REPLICA_REPORTS_H
#define METADATA_MEMBER_REPLICA_REPORTS_H

#include "base/buffer.h"
#include "base/codec/fields.h"
#include "metadata/image/image.h"

/* A committed configuration of a partition's group. */
struct replica_report {
    struct partition_id id;
    int32_t term;
    uint64_t index;
    int n_replicas;
    struct group_replica replicas[GROUP_REPLICAS_MAX];
};

struct replica_reports;
struct replica_reports *replica_reports_new(void);
void replica_reports_free(struct replica_reports *m);
/* Returns true if the report has to be sent to the controller. */
bool replica_reports_add(struct replica_reports *m, const struct image *image,
                         const struct replica_report *report);
/* Appends, as one blob, the reports that were never sent or were last sent over
 * a second ago. Drops the reports that the image has recorded. */
void replica_reports_write(struct replica_reports *m, const struct image *image,
                           uint64_t now_ms, struct buffer *out);
/* After a controller change, all reports are due again. */
void replica_reports_repeat(struct replica_reports *m);

/* On the controller: calls `each` for every report that the image lacks. False
 * if the input is malformed. */
bool replica_reports_read(struct reader *r, const struct image *image,
                          void (*each)(void *arg,
                                       const struct replica_report *report),
                          void *arg);

#endif
