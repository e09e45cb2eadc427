/* Removes the records that a member did not acquire from the batches that it
 * is sent. The result looks like a compacted batch. Pure; it decompresses, so
 * it runs on a worker. */
#ifndef PARTITION_SHARE_SHARE_EXTRACT_H
#define PARTITION_SHARE_SHARE_EXTRACT_H

#include "partition/share/delivery.h"

/* Replaces the grant's pieces with one, which `bytes` then holds. If `bytes` is
 * not empty, it is the result of an earlier call, and the grant begins with it.
 * A batch that cannot be made smaller is copied. */
void share_extract(struct share_grant *grant, struct buffer *bytes);

#endif
