/* A record as `produce` reads it from a line of its input. */
#ifndef TOOLS_COMMANDS_RECORDS_LINE_RECORD_H
#define TOOLS_COMMANDS_RECORDS_LINE_RECORD_H

#include <librdkafka/rdkafka.h>
#include <stdbool.h>

struct line_record {
    void *key, *value; /* NULL: null */
    size_t key_n, value_n;
    rd_kafka_headers_t *headers; /* NULL: none */
    int32_t partition;           /* RD_KAFKA_PARTITION_UA: by key */
    bool keeps_timestamp;        /* set by the caller: read that JSON field */
    int64_t timestamp;           /* 0: none */
    bool owned;                  /* key and value are freed with it */
};

/* How a line of text is read. */
struct line_form {
    const char *separator; /* what ends the key; NULL: there are none */
    size_t separator_n;
    bool key_optional; /* a line without it has no key, else it is no record */
    bool null;         /* what is empty is null */
};

/* From a line of text, into which `r` points then. False: `why`. */
bool line_record_from_text(char *line, size_t n, const struct line_form *form,
                           struct line_record *r, char *why, size_t why_size);
/* From a line that `consume --json` could have written; the headers are added
 * to those that `r` has, its partition counts only where `r` has none. False:
 * `why` is a phrase. Either way line_record_free is the caller's. */
bool line_record_from_json(const char *line, size_t n, struct line_record *r,
                           char *why, size_t why_size);
/* All but the headers, which go with what is sent. */
void line_record_free(struct line_record *r);

#endif
