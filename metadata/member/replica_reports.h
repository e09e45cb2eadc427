/* Who has the replicas of partitions led here, on the way to the metadata
 * leader: kept until the image has recorded it, or something newer. */
#ifndef METADATA_MEMBER_REPLICA_REPORTS_H
#define METADATA_MEMBER_REPLICA_REPORTS_H

#include "base/buffer.h"
#include "base/codec/fields.h"
#include "metadata/image/image.h"

/* A committed configuration of a partition's group. */
struct membership_report {
    struct partition_id id;
    int32_t term;
    uint64_t index;
    int n_replicas;
    struct group_replica replicas[GROUP_REPLICAS_MAX];
};

struct membership;
struct membership *membership_new(void);
void membership_free(struct membership *m);
/* True when it has to be sent. */
bool membership_add(struct membership *m, const struct image *image,
                    const struct membership_report *report);
/* Appends the reports that are due (never sent, or sent before `now_ms` - 1000
 * and still not recorded) as one blob; forgets what is recorded. */
void membership_write(struct membership *m, const struct image *image,
                      uint64_t now_ms, struct buffer *out);
/* Another metadata leader: all are due again. */
void membership_repeat(struct membership *m);

/* The other side: calls `each` for what the image does not have. False:
 * malformed. */
bool membership_read(struct reader *r, const struct image *image,
                     void (*each)(void *arg,
                                  const struct membership_report *report),
                     void *arg);

#endif
