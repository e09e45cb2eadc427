/* A shard's checkpoint: for each group what is settled, and a second copy of
 * its creation, term and vote.
 *
 * A checkpoint is a full file, checkpoint-<seq>, or lists the changes since the
 * last full one, in checkpoint-delta-<seq> (delta.h). Either gets
 * its name only when it is durable, so an invalid file is corrupt and not torn.
 * The newest two checkpoints are kept, with the full ones that they need.
 * `checkpoint-copy` and `checkpoint-delta-copy` repeat the newest of each kind,
 * and replace it if it is missing or corrupt.
 *
 * The log says which checkpoint its recycling relied on (wal_checkpointed). So
 * when both are unusable the older one serves exactly as long as no
 * log file was given up because of the newest: wal_open refuses otherwise.
 *
 * File, little-endian:
 *    0  u32  magic "FLCP"     4  u16  version, 1     6  u16  zero; where the
 *                              cluster has a level    it is known to have one:
 *                              (base/feature_level.h): 2      the level
 *    8  u64  seq             16  u64  log id        24  u64  position
 *   32  u32  groups          36  u32  zero
 *   40  groups, each:
 *        16B topic, i32 partition, u32 bytes of creation (highest bit: the
 *        replica cannot prove its log, proof.h), u32 of configuration, u32 of
 * blob, u64 settled, u64 its term, u64 index of the configuration, u64 term,
 * u64 vote; creation (wal_format.h), configuration, blob at the end  u32
 * CRC-32C of everything before */
#ifndef RAFT_LOG_CHECKPOINT_CHECKPOINT_H
#define RAFT_LOG_CHECKPOINT_CHECKPOINT_H

#include "base/buffer.h"
#include "base/feature_level.h"
#include "raft/group.h"

#define CHECKPOINT_HEADER_BYTES 40

struct checkpoint_group {
    struct group_creation creation;
    log_index settled;
    raft_term_t settled_term;
    log_index config_index; /* newest configuration at or below settled; 0: the
                             * one of the creation */
    const uint8_t *config;
    uint32_t config_size;
    raft_term_t term; /* copies; the log's are newer or equal */
    replica_id vote;
    const uint8_t *blob;
    uint32_t blob_size;
    bool unproven;
};

struct checkpoint {
    uint64_t seq;      /* 1, 2, ... */
    uint64_t log_id;   /* wal_log_id */
    uint64_t position; /* wal_durable_position when it was made */
    unsigned level; /* the cluster's; who does not know it reads no further */
    uint32_t n_groups;
    struct checkpoint_group *groups;
    /* of a loaded one: what config and blob point into, and by partition */
    void *bytes;
    size_t size;
    const struct checkpoint_group **by_id;
    uint64_t base_seq; /* of one that was loaded from a delta; else 0 */
    /* Set by checkpoint_load, whatever it returns: the highest number that a
     * file has; and whether neither that file nor its copy can be read. */
    uint64_t newest_seq;
    bool newest_lost;
};

/* It has a group that cannot prove its log. */
bool checkpoint_has_unproven(const struct checkpoint *checkpoint);
/* The bytes of a checkpoint; mem_free(result) is the caller's. Pure. */
void *checkpoint_encode(const struct checkpoint *checkpoint, size_t *size);
/* The same without the array `groups`: the caller adds `n_groups` groups. */
struct buffer checkpoint_encode_begin(const struct checkpoint *checkpoint);
void checkpoint_encode_group(struct buffer *bytes,
                             const struct checkpoint_group *group);
void *checkpoint_encode_end(struct buffer *bytes, size_t *size);
/* Takes `bytes` over when it succeeds. ERR_CORRUPT; ERR_UNSUPPORTED: a newer
 * release wrote it, out->level is set. Pure. */
MUST_USE enum err checkpoint_decode(void *bytes, size_t size,
                                    struct checkpoint *out);
/* The fields of a header, unverified. */
struct checkpoint checkpoint_header_read(const uint8_t *header);
/* The length of the group that the bytes begin with; 0 if it is cut off. */
size_t checkpoint_group_bytes(const uint8_t *bytes, size_t size);
/* Frees what a loaded checkpoint holds. */
void checkpoint_free(struct checkpoint *checkpoint);

/* Writes checkpoint-<seq> in `dir` durably and removes those before the one
 * before it. `bytes` from checkpoint_encode. Blocking: on a worker, or before
 * serving. ERR_NOSPACE: nothing happened; ERR_IO. */
MUST_USE enum err checkpoint_save(struct env *env, const char *dir,
                                  uint64_t seq, const void *bytes, size_t size);

/* Writes a shard's checkpoints, one at a time. Starts zeroed. */
struct checkpoint_writer {
    /* The last full checkpoint; empty if the next must be full. */
    struct buffer base;
    uint64_t base_seq;
    uint64_t delta_bytes; /* written since then */
};
/* Like checkpoint_save, but writes a delta until the deltas since the last full
 * checkpoint would add up to a full one. */
MUST_USE enum err checkpoint_write(struct checkpoint_writer *writer,
                                   struct env *env, const char *dir,
                                   const void *bytes, size_t size);
void checkpoint_writer_free(struct checkpoint_writer *writer);

/* The newest readable checkpoint in `dir`; a damaged newer one is logged.
 * ERR_NOT_FOUND: there is none; ERR_CORRUPT: none can be read. */
MUST_USE enum err checkpoint_load(struct env *env, const char *dir,
                                  struct checkpoint *out);
/* By group, or NULL; of a loaded one. */
const struct checkpoint_group *checkpoint_find(
    const struct checkpoint *checkpoint, const struct partition_id *id);
bool checkpoint_is_missing(struct env *env, const char *dir, uint64_t seq);

#endif
