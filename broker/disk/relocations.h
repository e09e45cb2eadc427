/* Replicas that go from one data directory of this broker to another, as
 * AlterReplicaLogDirs asks for. Most of the files are copied while the replica
 * works. Then it hands over what it leads, is closed for a moment, the rest is
 * copied, and it is opened again in its new place, as after a restart. One at a
 * time on each shard; who waits is told of as on its way.
 *
 * A stop or a crash ends a move: the old directory counts until the new one has
 * everything (partition/storage/relocate.h). On the shard's thread. */
#ifndef BROKER_DISK_RELOCATIONS_H
#define BROKER_DISK_RELOCATIONS_H

#include "broker/shard/shard.h"

/* To the directory of this number; back to where it is ends a move that is
 * under way. REPLICA_NOT_AVAILABLE, KAFKA_STORAGE_ERROR. */
enum kafka_error relocation_ask(struct broker_shard *s,
                                const struct partition_id *id, int dir);
/* Its files are about to change hands: it must not be opened now. */
bool relocation_holds(const struct broker_shard *s,
                      const struct partition_id *id);
/* What is on its way: the directory, bytes that are there and offsets that are
 * not. -1: nothing. */
int relocation_progress(const struct broker_shard *s,
                        const struct partition_id *id, int64_t *bytes,
                        int64_t *lag);
/* Bytes a second that this shard may copy, as is configured now. */
uint64_t relocation_rate(const struct broker_shard *s);
/* The replica of this partition is closed. */
void relocation_closed(struct broker_shard *s, const struct partition_id *id);
/* Nothing is begun any more. */
void relocations_stop(struct broker_shard *s);
/* After that: a worker still copies or removes files. */
bool relocations_busy(const struct broker_shard *s);
void relocations_free(struct broker_shard *s);

#endif
