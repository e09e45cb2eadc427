/* The lag of the consumer groups that this broker coordinates, per group and
 * topic: in records, and as the age of the oldest unread record. The partitions
 * may be led by any broker. */
#ifndef MONITORING_LAG_H
#define MONITORING_LAG_H

#include "base/hash.h"
#include "broker/lag.h"
#include "broker/peers/end_offsets.h"
#include "broker/shard/shard.h"
#include "monitoring/queues.h"

struct lag_row { /* the lag of one consumer group in one topic */
    char *key;   /* group, NUL, topic */
    const char *group, *topic;
    bool known; /* the lag is known in at least one partition */
    uint64_t records;
    int64_t age_ms;       /* age of the oldest unread record */
    uint64_t offset_sum;  /* of the committed offsets */
    uint64_t deleted;     /* offsets between them and the logs' starts */
    int64_t committed_ms; /* age of the newest commit; -1: none */
    int32_t partitions[LAG_STATES];
    UT_hash_handle hh;
};
struct lag_partition {
    struct lag_row *row;
    int64_t committed_ms, moved_ms, silent_ms;
    int64_t records; /* -1: unknown */
};
struct lag_group {
    char *name;
    uint32_t n_members;
};
struct lags {
    struct lag_row *rows; /* uthash, by key */
    struct lag_group *groups;
    size_t n_groups;
    struct end *ends; /* the end offset of each entry in `partitions` */
    struct lag_partition *partitions;
    size_t n, n_uncommitted;
    /* Groups and offsets omitted because of monitoring/limits.h. */
    uint64_t left_out;
    int64_t now_ms; /* wall clock when the leaders had responded */
    struct queues queues;
    /* The first pass adds the active groups, and the second pass the rest. */
    bool second_pass;
    struct lag_added *added; /* uthash: the groups of the first pass */
    bool too_many_active;    /* `added` lacks some of them */
    /* Where lags_add resumes. */
    int32_t index; /* the __consumer_offsets partition to read next */
    struct group_stats_cursor place;
};
/* Frees the contents of `lags`, but not the struct itself. */
void lags_free(struct lags *lags);
/* Adds the next slice of the shard's groups and offsets. Returns true when the
 * shard is done. Runs on the shard's thread. */
bool lags_add(struct lags *lags, struct broker_shard *s);
/* Add one group or offset, for a caller that has its own source of them. */
void lags_add_group(struct lags *lags, struct wire_str name,
                    uint32_t n_members);
void lags_add_offset(struct lags *lags, const struct broker_shard *s,
                     const struct coordinator_position *position);
/* Call when every shard is done. Returns true if the shards must be added once
 * more, for the idle groups, which only get the space that is left. */
bool lags_next_pass(struct lags *lags);
/* Sums the leaders' responses in `ends` into the rows. */
void lags_count(struct lags *lags, int64_t now_ms);

#endif
