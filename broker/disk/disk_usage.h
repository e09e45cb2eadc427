/* Responds to the controller's requests for this broker's free space and the
 * sizes of its replicas (metadata/disks/disk_report.h). */
#ifndef BROKER_DISK_DISK_USAGE_H
#define BROKER_DISK_DISK_USAGE_H

struct broker_shard;

/* Call on shard 0. */
void disk_usage_serve(struct broker_shard *first);
/* This broker's disk.high.percent. */
int disk_usage_high_percent(const struct broker_shard *s);

#endif
