/* Sizes and measured values in rows of output (tools/cli/output.h). */
#ifndef TOOLS_CLI_QUANTITY_H
#define TOOLS_CLI_QUANTITY_H

#include <jansson.h>
#include <stdint.h>

/* Rounded to one decimal place; null if it is negative, which means unknown. */
json_t *quantity_rounded(double value);
/* For a table: replaces the number under `key` in every row by text like "1.5
 * GiB". */
void quantity_show_as_size(json_t *rows, const char *key);

#define QUANTITY_AGE_SIZE 32
/* Writes an age such as "now" or "3 h ago", rounded down, and returns it. */
const char *quantity_ago(int64_t ms, char text[QUANTITY_AGE_SIZE]);

#endif
