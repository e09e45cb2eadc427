/* Parses JSON lines while preserving the text of their values. A number keeps
 * all its digits, which doubles and 64-bit integers would lose. */
#ifndef TOOLS_CLI_JSON_TEXT_H
#define TOOLS_CLI_JSON_TEXT_H

#include <stdbool.h>
#include <stddef.h>

/* A slice of a line that json_text_check has accepted. */
struct json_text {
    const char *p;
    size_t n;
};

/* Advice for input that is one JSON array instead of JSON lines. */
#define JSON_TEXT_NO_LIST                                                     \
    "a JSON array is not a record; use `jq -c '.[]'` to put each element on " \
    "its own line"

/* Whether the line is valid JSON. If not, `why` has the reason. */
bool json_text_check(const char *line, size_t n, char *why, size_t why_size);
/* Starts iterating over an object or an array. False if `all` is neither. */
bool json_text_begin(struct json_text all, struct json_text *rest);
/* Returns the next element, and in an object its name (a JSON string). False at
 * the end. */
bool json_text_next(struct json_text *rest, struct json_text *name,
                    struct json_text *value);
/* Converts a value to bytes, which the caller frees with free(). null becomes
 * NULL, a string is decoded as output_bytes encodes it, and any other value
 * becomes its compact text. False if "base64:" is followed by invalid
 * base64. */
bool json_text_bytes(struct json_text value, void **data, size_t *size);

/* From now on, `fail` is called when a JSON text needs more memory than there
 * is; it must end the process. The JSON library would otherwise retry the
 * allocation for every remaining byte. */
void json_text_on_no_memory(void (*fail)(void *arg), void *arg);

#endif
