/* The data directories as one shard has them: where a replica's files are, and
 * which replicas are offline because theirs cannot be used. A directory that
 * fails costs those that it has: this broker hands over what it leads of them,
 * and closes them without giving anything up.
 *
 * All on the shard's thread, but for shard_disks_fail. */
#ifndef BROKER_SHARD_SHARD_DISKS_H
#define BROKER_SHARD_SHARD_DISKS_H

#include "broker/disk/data_dirs.h"
#include "partition/partition.h"

struct broker;
struct broker_shard;
struct shard_partition;
struct peer_report;

void shard_disks_start(struct broker_shard *s);
/* Nothing is taken out any more. */
void shard_disks_stop(struct broker_shard *s);
/* After that: a worker still looks at them. */
bool shard_disks_busy(const struct broker_shard *s);
void shard_disks_free(struct broker_shard *s);

/* Where the files of this replica are, or shall be: gives the number of the
 * directory. -1: in one that cannot be used, and so it is offline. */
int shard_place(struct broker_shard *s, const struct partition_id *id,
                replica_id replica, struct partition_place *out);
/* It was moved there since the start. */
void shard_place_changed(struct broker_shard *s, const struct partition_id *id,
                         replica_id replica, int dir);
/* In which directory the replica is; -1: there is none here that is open. */
int shard_replica_dir(const struct broker_shard *s,
                      const struct partition_id *id);
/* What is told of a partition that is not open here: who else leads it is the
 * better answer. */
enum kafka_error shard_absent_error(const struct broker_shard *s,
                                    const struct partition_id *id);
bool shard_is_offline(const struct broker_shard *s,
                      const struct partition_id *id);
/* Adds those that are; the version rises whenever they change. */
void shard_offline_tell(const struct broker_shard *s, struct peer_report *word);
uint64_t shard_offline_version(const struct broker_shard *s);
/* The replica is offline, because it could not be opened. */
void shard_open_failed(struct broker_shard *s, const struct partition_id *id,
                       enum err why);
/* False: it was not offline. */
bool shard_offline_forget(struct broker_shard *s,
                          const struct partition_id *id);
/* Closes a replica and keeps all that it has, after its leadership was handed
 * over, or at `until_ms` at the latest. True: it is not yet, ask again. */
bool shard_take_out(struct broker_shard *s, struct shard_partition *sp,
                    uint64_t until_ms);
/* On any shard: the directory cannot be written any more. */
void shard_disks_fail(struct broker_shard *s, int dir, enum err status);

#endif
