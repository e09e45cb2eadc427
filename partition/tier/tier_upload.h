/* One attempt to write an object or a page to the store. It succeeds once the
 * store has checked the body, and has returned the same footer. Each attempt
 * has a key of its own. Runs on the shard's thread; workers read segments. */
#ifndef PARTITION_TIER_TIER_UPLOAD_H
#define PARTITION_TIER_TIER_UPLOAD_H

#include "partition/tier/tier.h"

enum tier_upload_outcome {
    TIER_UPLOAD_DONE,
    TIER_UPLOAD_OBSOLETE, /* cancelled, or the log has changed */
    TIER_UPLOAD_READ_FAILED,
    TIER_UPLOAD_STORE_FAILED
};

struct tier_upload_result {
    enum tier_upload_outcome outcome;
    struct tier_change change; /* to propose after TIER_UPLOAD_DONE */
    char error[OBJECT_MESSAGE_MAX];
};

struct tier_upload_options {
    uint64_t nonce;
    /* TIER_PAGE_ENTRIES entries to write as a page; NULL: an object. */
    const struct tier_entry *fold;
    /* An object begins at the end of the list. It ends at `limit`, which is
     * flushed and stable, or earlier at the size of an object. */
    kafka_offset limit;
    /* Called once, never inside tier_upload_start. The upload is then gone. */
    void (*cb)(struct partition *p, const struct tier_upload_result *result);
};

struct tier_upload *tier_upload_start(
    struct partition *p, const struct tier_upload_options *options);
/* Makes the callback come soon, with TIER_UPLOAD_OBSOLETE. */
void tier_upload_cancel(struct tier_upload *u);

#endif
