/* Lines of JSON whose values are taken as they are written: a number keeps all
 * its digits, which a tree of doubles and 64-bit integers would lose. */
#ifndef TOOLS_CLI_JSON_TEXT_H
#define TOOLS_CLI_JSON_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* A part of a line that json_text_check has found good. */
struct json_text {
    const char *p;
    size_t n;
};

/* What who has a list instead of lines can do. */
#define JSON_TEXT_NO_LIST                                                     \
    "a JSON array is not a record; use `jq -c '.[]'` to put each element on " \
    "its own line"

/* Whether the line is JSON; false: `why` is a phrase. */
bool json_text_check(const char *line, size_t n, char *why, size_t why_size);
/* Begins to go through an object or a list. False: `all` is neither. */
bool json_text_begin(struct json_text all, struct json_text *rest);
/* The next item, in an object with its name (a string); false: the end. */
bool json_text_next(struct json_text *rest, struct json_text *name,
                    struct json_text *value);
/* What a value stands for: null gives NULL, a string its bytes as output_bytes
 * tells them, another value its text without blanks. free(*data) is the
 * caller's. False: "base64:" with something else behind it. */
bool json_text_bytes(struct json_text value, void **data, size_t *size);

/* From now on, `fail` is called when a JSON text needs more memory than there
 * is; it must end the process. The JSON library would otherwise retry the
 * allocation for every remaining byte. */
void json_text_on_no_memory(void (*fail)(void *arg), void *arg);

#endif
