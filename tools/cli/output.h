/* What the commands print: rows are JSON objects, a table is a view of them,
 * so that both forms always say the same. */
#ifndef TOOLS_CLI_OUTPUT_H
#define TOOLS_CLI_OUTPUT_H

#include <jansson.h>

#include "base/arena.h"
#include "base/codec/wire.h"
#include "tools/cli/cli.h"

struct output_column {
    const char *header; /* "PARTITIONS"; NULL ends the list */
    const char *key;    /* of the row's object */
    bool number;        /* aligned to the right */
    bool wide;          /* only with -o wide */
};

/* Prints an array of objects as an aligned table without borders. Lists are
 * shown as "1,2,3", null as "-". */
void output_table(const struct cli *cli, json_t *rows,
                  const struct output_column *columns);
/* Prints the rows as JSON or as a table, according to -o. */
void output_rows(const struct cli *cli, json_t *rows,
                 const struct output_column *columns);
/* As output_rows, but prints the text `empty` in place of an empty table. */
void output_rows_or(const struct cli *cli, json_t *rows,
                    const struct output_column *columns, const char *empty);
/* Prints a blank line and a table, or nothing if there are no rows. */
void output_section(const struct cli *cli, json_t *rows,
                    const struct output_column *columns);
/* Adds what was deleted, or (done is false) would be, to `rows`; then prints
 * all of them: a line each, or the list as JSON. `kind` is "topic", "group". */
void output_deleted(json_t *rows, const char *kind, const char *name,
                    bool done);
void output_deletions(const struct cli *cli, json_t *rows, const char *kind);
/* The rows in order of a text that each has; takes the list, gives another. */
json_t *output_sorted(json_t *rows, const char *key);
/* One value, pretty on a terminal. */
void output_json(json_t *value);
/* Writes text with its control characters beyond ASCII escaped as in JSON.
 * Jansson and libsmartcols escape the others. A json_dump_callback_t. */
int output_escaped(const char *text, size_t size, void *file);
/* Prints JSON and a newline, with Jansson's flags. */
void output_json_to(FILE *to, const json_t *value, size_t flags);
/* As output_json, and releases the value. */
void output_json_new(json_t *value);
/* A JSON string of bytes: as text when they are UTF-8 (and do not begin with
 * "base64:"), else "base64:..."; NULL gives null. */
json_t *output_bytes(const void *data, size_t size);
/* The same of a name that the cluster tells, which may be any bytes too. Tables
 * show its text, and what is none as \xff. */
json_t *output_text(const char *text);
/* The way back: null gives NULL, what is no string its JSON text. free(*data)
 * is the caller's. False: "base64:" with something else behind it. */
bool output_bytes_read(const json_t *value, void **data, size_t *size);
/* As output_bytes, for a string in a response. */
json_t *output_wire(struct wire_str s);
/* A JSON array of broker ids. */
json_t *output_ids(const int32_t *ids, int n);
/* A time such as "2026-11-21T13:30:00Z"; null if `ms` is negative. */
json_t *output_time(int64_t ms);
/* Quotes a word for the shell, if it needs that. */
const char *output_word(struct arena *arena, const char *word);
/* For a table: replaces a list in each row with such words, separated by
 * spaces. Use it for names that may contain commas. */
void output_lists_as_words(json_t *rows, const char *key);

#endif
