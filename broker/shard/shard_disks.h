/* A shard's view of the data directories: which directory stores each replica,
 * and which replicas are offline. When a directory fails, the broker transfers
 * the leadership of the replicas in it and closes them, without deleting any
 * data. All functions run on the thread of the given shard. */
#ifndef BROKER_SHARD_SHARD_DISKS_H
#define BROKER_SHARD_SHARD_DISKS_H

#include "broker/disk/data_dirs.h"
#include "partition/partition.h"

struct broker;
struct broker_shard;
struct shard_partition;
struct peer_report;

void shard_disks_start(struct broker_shard *s);
/* Stops checking directories and closing the replicas of failed directories. */
void shard_disks_stop(struct broker_shard *s);
/* After shard_disks_stop: whether a worker is still using directories. */
bool shard_disks_busy(const struct broker_shard *s);
void shard_disks_free(struct broker_shard *s);

/* Finds the replica's directory, or chooses one for a new replica, and returns
 * its index. If the directory is unusable, marks the replica offline and
 * returns -1. */
int shard_place(struct broker_shard *s, const struct partition_id *id,
                replica_id replica, struct partition_place *out);
/* Records that the replica is now stored in directory `dir`. */
void shard_place_changed(struct broker_shard *s, const struct partition_id *id,
                         replica_id replica, int dir);
/* Drops that record, once the partition is purged. */
void shard_place_forget(struct broker_shard *s, const struct partition_id *id);
/* The number of such records. */
unsigned shard_places_changed(const struct broker_shard *s);
/* Whether the replica must stay closed, because its files are being moved. */
bool shard_holds_closed(const struct broker_shard *s,
                        const struct partition_id *id);
/* The index of the replica's directory, or -1 if the replica is not open. */
int shard_replica_dir(const struct broker_shard *s,
                      const struct partition_id *id);
/* The error for a partition that is not open here: KAFKA_STORAGE_ERROR if it is
 * offline and no other broker leads it, else NOT_LEADER_OR_FOLLOWER. */
enum kafka_error shard_absent_error(const struct broker_shard *s,
                                    const struct partition_id *id);
bool shard_is_offline(const struct broker_shard *s,
                      const struct partition_id *id);
/* Adds the offline replicas to a peer report. The version increases whenever
 * that set changes. */
void shard_offline_report(const struct broker_shard *s,
                          struct peer_report *report);
uint64_t shard_offline_version(const struct broker_shard *s);
/* Adds the replicas in full directories other than the first to `report`, which
 * may be NULL. Returns a checksum of that set. */
uint64_t shard_full_report(const struct broker_shard *s,
                           struct peer_report *report);
/* Marks the replica as offline because it could not be opened. */
void shard_open_failed(struct broker_shard *s, const struct partition_id *id,
                       enum err why);
/* Clears the offline mark. Returns false if the replica was not offline. */
bool shard_offline_forget(struct broker_shard *s,
                          const struct partition_id *id);
/* Closes a replica and keeps its data. A leader first tries to transfer
 * leadership, until `until_ms`. Returns true if the caller must retry. */
bool shard_try_close_replica(struct broker_shard *s, struct shard_partition *sp,
                             uint64_t until_ms);
/* Marks the directory as failed and notifies all shards. */
void shard_disks_fail(struct broker_shard *s, int dir, enum err status);

#endif
