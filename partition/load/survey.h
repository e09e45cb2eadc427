/* Examines the files of a replica that needs a forced recovery, so that the
 * operator can see what it would lose. */
#ifndef PARTITION_LOAD_SURVEY_H
#define PARTITION_LOAD_SURVEY_H

#include "partition/partition.h"

struct partition_survey {
    void (*cb)(struct partition_survey *survey);
    void *arg;
    /* As partition_size_bytes, but of an unusable replica only what is left. */
    int64_t stored_bytes;
    /* The end offset of the stranded records (stranded.h), or 0 if there are
     * none beyond the end of the log. */
    kafka_offset stranded_end;
    /* private */
    struct env_work work;
    struct partition *partition;
    kafka_offset log_end;
    bool measures, searches;
};

/* Returns true if the results are ready. Otherwise `cb` is called later. */
MUST_USE bool partition_survey(struct partition *p,
                               struct partition_survey *survey);

#endif
