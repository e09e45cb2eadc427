/* For how long a broker knows each topic to be unused, and since when it has
 * missed nothing.
 *
 * All of it is kept as ages on the monotonic clock. They stand still while the
 * broker is stopped, so no wall clock can make them too high. A clean stop
 * writes them to the file `last-use` in the first data directory, and the next
 * start reads and deletes that file. Nothing is written in between.
 *
 * The file counts only if it is from the run that directly precedes this one in
 * the run history (broker/disk/run_history.h). That excludes a crash, a run of
 * an older release, and a directory that peers know to be restored. It must
 * also be less than an hour old, because the whole cluster may have been
 * restored. A change in the set of brokers is a gap too: a removed broker takes
 * its knowledge with it. The creation or undeletion of a topic counts as a use.
 *
 * A gap is filled from the coarser bounds in the metadata
 * (metadata/image/topic_uses.h), if the feature level has them.
 *
 * The file is big-endian:
 *   u32 version, u64 run id, i64 machine time, u32 checksum of the brokers,
 *   i64 complete_ms, u32 count, count x (uuid, i64 stamp, i64 idle_ms),
 *   u32 CRC-32C of all that
 *
 * Each shard has an instance, which removes deleted topics from the shard's
 * table. Shard 0's does the rest. */
#ifndef NET_USAGE_LAST_USE_H
#define NET_USAGE_LAST_USE_H

#include "broker/shard/shard.h"

/* Call once the shard has its topic_clients. On shard 0, it blocks. */
struct last_use *last_use_open(struct broker_shard *s);
void last_use_stop(struct last_use *l);
void last_use_free(struct last_use *l);
/* Writes the file, after all shards have stopped. Blocks. */
void last_use_save(struct broker *b);

/* The broker's value is the lowest of its shards'. INT64_MAX: this shard knows
 * of no use. Runs on the shard. */
int64_t last_use_idle_ms(const struct broker_shard *s, const struct uuid *id);

struct usage_coverage {
    int64_t complete_ms; /* 0: something is missing even now */
    /* What happened then, to follow "broker N". Static. */
    const char *event;
};
/* Runs on shard 0. */
void last_use_coverage(struct broker_shard *first,
                       struct usage_coverage *topics,
                       struct usage_coverage *clients);

#endif
