/* A record as `consume` prints it: by a format, or as a line of JSON. */
#ifndef TOOLS_COMMANDS_RECORDS_RECORD_PRINT_H
#define TOOLS_COMMANDS_RECORDS_RECORD_PRINT_H

#include <librdkafka/rdkafka.h>

#include "partition/record/batch.h"
#include "tools/cli/cli.h"

/* Exits with EXIT_USAGE if the format is invalid. */
void record_print_check(const struct cli *cli, const char *format);

struct record_style {
    const char *format;             /* NULL: JSON */
    struct record_schemas *schemas; /* NULL: nothing is decoded */
};
/* Whether the style shows the position of `consume --latest`. */
bool record_style_has_position(const struct record_style *style);
void record_print(FILE *to, const struct record_style *style,
                  const rd_kafka_message_t *m);

/* A record to print that librdkafka did not fetch. */
struct printed_record {
    const char *topic;
    int32_t partition;
    int delivery_count;        /* 0 outside a share group */
    int64_t offset, timestamp; /* offset -1: a key without a value */
    bool has_position;
    int64_t position;
    const void *key, *payload; /* NULL for a null key or value */
    size_t key_len, len;
    rd_kafka_headers_t *headers; /* NULL: none */
};
/* Prints `m` with the timestamp, key, value and headers of `r`. */
void record_print_fetched(FILE *to, const struct record_style *style,
                          struct printed_record m,
                          const struct batch_record *r);

#endif
