/* How far behind the groups are that this broker coordinates: for each group
 * and topic in records and by the oldest one that is not read, whoever leads
 * the partitions. */
#ifndef ADMIN_LAG_H
#define ADMIN_LAG_H

#include "admin/queues.h"
#include "base/hash.h"
#include "broker/peers/end_offsets.h"
#include "broker/shard/shard.h"

struct lag_row { /* a group's topic */
    char *key;   /* group, NUL, topic */
    const char *group, *topic;
    bool known; /* the leader of some partition has answered */
    uint64_t records;
    int64_t oldest_ms; /* timestamp of the oldest unread record; -1: none */
    UT_hash_handle hh;
};
struct lag_group {
    char *name;
    uint32_t n_members;
};
struct lags {
    struct lag_row *rows; /* uthash, by key */
    struct lag_group *groups;
    size_t n_groups;
    struct end *ends; /* committed offsets */
    struct lag_row **row_of;
    size_t n;
    uint64_t left_out; /* beyond the limits */
    int64_t now_ms;    /* wall clock when the leaders had answered */
    struct queues queues;
    /* where lags_add goes on */
    int32_t index; /* partition of __consumer_offsets */
    struct group_stats_cursor place;
};
void lags_free(struct lags *lags); /* what it points to */
/* Adds the next groups and offsets of those that the shard coordinates. True
 * when that was all: then it is another shard's turn. On its thread. */
bool lags_add(struct lags *lags, struct broker_shard *s);
/* What the leaders said of `ends` is counted in the rows. */
void lags_count(struct lags *lags, int64_t now_ms);

#endif
