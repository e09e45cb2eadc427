/* Prints parts of a link (tools/query/links.h) as text and tables. Messages may
 * come from the source cluster, so their control characters are escaped. */
#ifndef TOOLS_COMMANDS_LINK_LINK_REPORT_H
#define TOOLS_COMMANDS_LINK_LINK_REPORT_H

#include "tools/cli/output.h"

/* As output_table, but shows the fields named "*_ms" as durations. */
void link_report_table(const struct cli *cli, json_t *rows,
                       const struct output_column *columns);
/* Prints the link's state, its source and its last sync. */
void link_report_heading(const json_t *link);
/* Prints a row for each partition of the link. */
void link_report_partitions(const struct cli *cli, const json_t *link);
/* Warns on standard error of each default that differs from the source's.
 * `shown` is an earlier status whose warnings were printed, or NULL. */
void link_report_defaults(const struct cli *cli, const json_t *link,
                          const json_t *shown);
/* Prints the link's faults and whatever is not synced, if anything. */
void link_report_notices(const json_t *link);
/* Reports on standard error the topics, of those in --topic, whose schema ids
 * may name other schemas than on the source. Returns their number. */
size_t link_report_schemas(const struct cli *cli, const json_t *link);

#endif
