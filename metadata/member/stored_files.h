/* The metadata's files in the first data directory, for a broker that must
 * write them again. */
#ifndef METADATA_MEMBER_STORED_FILES_H
#define METADATA_MEMBER_STORED_FILES_H

#include "base/buffer.h"
#include "metadata/image/snapshot.h"
#include "metadata/member/identity.h"

struct metadata;

/* These run on shard 0. */
/* The index of the snapshot that the checkpoint names; 0 if there is none. */
log_index metadata_snapshot_index(const struct metadata *m);
/* Copies that snapshot from memory. False if it could not be loaded. */
MUST_USE bool metadata_copy_snapshot(const struct metadata *m,
                                     struct buffer *bytes,
                                     struct snapshot_ref *ref);
const struct identity *metadata_stored_identity(const struct metadata *m);

/* Writes the snapshot and its copy. Runs on a worker. */
MUST_USE enum err metadata_rewrite_snapshot(struct env *env, const char *dir,
                                            const struct buffer *bytes,
                                            const struct snapshot_ref *ref);

#endif
