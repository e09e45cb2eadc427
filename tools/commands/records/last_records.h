/* Finds where a partition's last N records begin. Subtracting offsets is not
 * enough, because of transaction markers, aborted records and compaction. */
#ifndef TOOLS_COMMANDS_RECORDS_LAST_RECORDS_H
#define TOOLS_COMMANDS_RECORDS_LAST_RECORDS_H

#include "tools/cli/cli.h"
#include "tools/cli/offset_list.h"
#include "tools/commands/records/key_filter.h"

/* Moves each offset in the sorted list back by `n` matching records, at most to
 * the log start. Reads the records with its own consumer. Returns the exit
 * status, and prints any error. */
int last_records_find(const struct cli *cli, const struct key_filter *filter,
                      int64_t n, struct offset_list *list);

#endif
