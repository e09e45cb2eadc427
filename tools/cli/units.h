/* Durations and sizes as people write them, such as 7d or 10GiB. Brokers take
 * plain numbers, as Kafka does, so the command line converts them. */
#ifndef TOOLS_CLI_UNITS_H
#define TOOLS_CLI_UNITS_H

#include <stdbool.h>
#include <stdint.h>

/* Converts `text` to the unit that the name of `key` implies: 7d is 604800000
 * for retention.ms, and 168 for log.retention.hours. False if the key or the
 * text has no unit, or if the result is not a whole number. */
bool units_convert(const char *key, const char *text, int64_t *out);
/* Converts a size to bytes. It must have a unit. */
bool units_bytes(const char *text, int64_t *out);
/* A phrase that lists the units of this key, or NULL if it has none. */
const char *units_of_key(const char *key);

#endif
