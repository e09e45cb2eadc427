/* The metadata's files in the first data directory, for a broker that must
 * write them again. The functions run on shard 0, and block. */
#ifndef METADATA_MEMBER_STORED_FILES_H
#define METADATA_MEMBER_STORED_FILES_H

#include "base/err.h"
#include "base/types.h"

struct metadata;

/* The index of the snapshot that the checkpoint names; 0 if there is none. */
log_index metadata_snapshot_index(const struct metadata *m);
/* ERR_NOT_READY: the metadata has changed, and the next flush writes a newer
 * snapshot. */
MUST_USE enum err metadata_rewrite_snapshot(const struct metadata *m);
MUST_USE enum err metadata_rewrite_identity(const struct metadata *m);

#endif
