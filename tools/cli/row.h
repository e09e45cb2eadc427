/* Reads the fields of a row of output (tools/cli/output.h). */
#ifndef TOOLS_CLI_ROW_H
#define TOOLS_CLI_ROW_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

/* "" if the field is null or missing. */
static inline const char *row_text(const json_t *row, const char *key)
{
    const char *text = json_string_value(json_object_get(row, key));
    return text != NULL ? text : "";
}

static inline bool row_is(const json_t *row, const char *key, const char *text)
{
    return strcmp(row_text(row, key), text) == 0;
}

/* -1 if the field is null or missing. */
static inline int64_t row_number(const json_t *row, const char *key)
{
    const json_t *value = json_object_get(row, key);
    return json_is_integer(value) ? json_integer_value(value) : -1;
}

/* Sets the field to null for a negative number, which means unknown. */
static inline void row_set_number(json_t *row, const char *key, int64_t n)
{
    json_object_set_new(row, key, n < 0 ? json_null() : json_integer(n));
}

/* 0 if the field is null or missing. */
static inline json_int_t row_integer(const json_t *row, const char *key)
{
    return json_integer_value(json_object_get(row, key));
}

/* The sum of a field over an array of rows. */
static inline json_int_t row_sum(const json_t *rows, const char *key)
{
    json_int_t sum = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        sum += row_integer(json_array_get(rows, i), key);
    }
    return sum;
}

#endif
