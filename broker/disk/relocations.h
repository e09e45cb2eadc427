/* Moves replicas between this broker's data directories (AlterReplicaLogDirs).
 * Most data is copied while the replica stays online. It then transfers its
 * leadership and closes briefly, the rest is copied, and it reopens in the new
 * place as after a restart. Each shard moves one replica at a time; queued
 * moves are reported as in progress.
 *
 * A stop or a crash cancels a move: the old directory is valid until the new
 * one is complete (partition/storage/relocate.h). Runs on the shard's
 * thread. */
#ifndef BROKER_DISK_RELOCATIONS_H
#define BROKER_DISK_RELOCATIONS_H

#include "broker/shard/shard.h"

/* How often a move checks what it waits for. */
#define RELOCATION_POLL_MS 10

/* Moves the replica to directory `dir`. Naming its current directory cancels a
 * move. Errors include REPLICA_NOT_AVAILABLE and KAFKA_STORAGE_ERROR. */
enum kafka_error relocation_request(struct broker_shard *s,
                                    const struct partition_id *id, int dir);
/* Whether the replica is switching directories, and so must not be opened. */
bool relocation_holds(const struct broker_shard *s,
                      const struct partition_id *id);
/* Returns the destination directory, or -1 if there is no move. Sets the bytes
 * copied and the offsets still missing. */
int relocation_progress(const struct broker_shard *s,
                        const struct partition_id *id, int64_t *bytes,
                        int64_t *lag);
/* The broker's current copy limit, in bytes per second. */
uint64_t relocation_rate(const struct broker_shard *s);
/* Reports that this partition's replica has closed. */
void relocation_closed(struct broker_shard *s, const struct partition_id *id,
                       struct partition *p);
/* Ends all moves. A move with a running worker job ends after that job. */
void relocations_stop(struct broker_shard *s);
/* After relocations_stop: whether a worker is still copying or deleting
 * files. */
bool relocations_busy(const struct broker_shard *s);
void relocations_free(struct broker_shard *s);

#endif
