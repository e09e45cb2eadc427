/* Finds records that read_committed consumers cannot read yet. For them, a
 * partition ends where its oldest open transaction begins. */
#ifndef TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H
#define TOOLS_COMMANDS_RECORDS_UNCOMMITTED_RECORDS_H

#include "tools/cli/cli.h"
#include "tools/cli/offset_list.h"

struct uncommitted {
    /* The number of affected partitions. The other fields describe one of
     * them. */
    int n;
    char topic[256];
    int32_t partition;
    int64_t offset;
};

/* Finds the partitions in `ends` whose offset is the start of an open
 * transaction and below `wanted`. The list must be sorted by topic. Slow
 * leaders are skipped. */
struct uncommitted uncommitted_find(const struct cli *cli,
                                    const struct offset_list *ends,
                                    int64_t wanted);
/* A partition's high watermark and last stable offset; -1 if its leader did not
 * respond in time. */
struct uncommitted_end {
    int64_t written, stable;
};
/* Returns one entry per partition; the caller frees the array. The list must be
 * sorted by topic. */
struct uncommitted_end *uncommitted_ends(const struct cli *cli,
                                         const struct offset_list *list);
/* Prints a warning on standard error if any partition is affected. */
void uncommitted_report(const struct cli *cli, const struct uncommitted *held);

#endif
