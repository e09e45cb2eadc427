/* A broker's free space and the sizes of its replicas, which the controller
 * requests with RPC_DISKS. An older release rejects the request. Pure.
 *
 * Request, in network byte order: u8 format (1); u8 whether to list replicas.
 *
 * Response: u8 format (1); u64 total, free and writable bytes; u8
 * disk.high.percent; u32 count of replicas, each with a 16-byte topic id, i32
 * partition and u64 bytes. Later releases may append to both messages. */
#ifndef METADATA_DISKS_DISK_REPORT_H
#define METADATA_DISKS_DISK_REPORT_H

#include "base/buffer.h"
#include "metadata/limits.h"
#include "metadata/placement/space.h"
#include "raft/group.h"

#define DISK_REPORT_FORMAT 1

struct replica_size {
    struct partition_id id;
    int64_t bytes;
};
/* For qsort: the largest first. */
int replica_size_compare(const void *a, const void *b);

struct disk_report {
    struct placement_disk disk;
    int n_replicas; /* at most LIMIT_REPORTED_SIZES, the largest ones */
    struct replica_size *replicas;
};
void disk_report_encode(const struct disk_report *report, struct buffer *out);
/* Returns ERR_INVALID for malformed input, and leaves *out empty. */
MUST_USE enum err disk_report_decode(const uint8_t *in, size_t size,
                                     struct disk_report *out);
/* Frees the contents, and leaves the report empty. */
void disk_report_free(struct disk_report *report);
/* A replica's size in a decoded report, or 0 if it is not listed. */
int64_t disk_report_size(const struct disk_report *report,
                         const struct partition_id *id);

/* What the controller knows of one broker's disks. None of it is stored. */
struct broker_disks {
    node_id node;
    struct disk_report report; /* empty if the broker has sent none */
    /* The report lists replicas, and one that it omits has at most
     * `unlisted_bytes`. */
    bool has_sizes;
    int64_t unlisted_bytes;
    bool filling; /* as in placement_broker */
    /* Since when moves to the broker have lacked space without making progress
     * (0: none does), and how much they had copied by then. */
    uint64_t stalled_ms;
    int64_t stalled_bytes;
};

/* Takes ownership of the report's contents. `has_sizes`: they were requested.
 */
void broker_disks_set_report(struct broker_disks *disks,
                             const struct disk_report *report, bool has_sizes);

struct cluster_disks {
    int n;
    struct broker_disks brokers[LIMIT_BROKERS];
};
/* NULL if `disks` is NULL or does not have the broker. */
struct broker_disks *cluster_disks_find(struct cluster_disks *disks,
                                        node_id node);

#endif
