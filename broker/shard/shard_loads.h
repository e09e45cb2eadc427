/* Replicas that are opening. A worker of the replica's data directory loads its
 * files, so a slow or hung directory delays only its own replicas.
 *
 * Until then the replica is not in the shard's table of partitions, and its
 * Raft group is not running. What the metadata asks of it meanwhile is done
 * when the load ends. Runs on the shard's thread. */
#ifndef BROKER_SHARD_SHARD_LOADS_H
#define BROKER_SHARD_SHARD_LOADS_H

#include "broker/shard/shard.h"

/* Opens the replica that partition_new has made for `sp`: at once if it has no
 * files, otherwise later. Takes ownership of both. */
void shard_load_begin(struct shard_partition *sp, struct partition *p,
                      const struct group_creation *creation, const char *name,
                      const struct partition_config *config);
bool shard_is_loading(const struct broker_shard *s,
                      const struct partition_id *id);
/* Deletes the replica when it has loaded. False: it is not loading. */
bool shard_load_delete(struct broker_shard *s, const struct partition_id *id);
/* Takes the replicas offline that are loading from a failed directory. */
void shard_loads_fail(struct broker_shard *s, int dir);
/* Cancels all loads. Their workers may continue: see s->n_load_jobs. */
void shard_loads_stop(struct broker_shard *s);

#endif
