/* The last trusted time, which the next run compares with the machine's clock.
 * It is the modification time of the empty file `clock` in the first data
 * directory; 0 means none. The record is never fsynced, because an older
 * record is still a time that has passed. Runs on shard 0. */
#ifndef BROKER_CLOCK_TIME_RECORD_H
#define BROKER_CLOCK_TIME_RECORD_H

#include "base/env/env.h"
#include "base/limits.h"

struct time_record {
    char path[LIMIT_PATH];
    struct env *env;
    struct env_work work;
    bool is_writing;
    int64_t time_ms; /* the newest time that was read or written; 0: none */
};

/* Reads the record into `time_ms`, and creates a missing file. Blocks. */
void time_record_open(struct time_record *r, struct env *env, const char *dir);
/* Writes the record on a worker, if it differs from `time_ms` by a minute. */
void time_record_update(struct time_record *r, int64_t time_ms);

#endif
