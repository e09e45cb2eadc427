/* Records as JSON, for the native API (http/v1/openapi.yaml), the console and
 * `produce --json`. Pure.
 *
 * There are two formats, and the reader accepts both. The API marks binary data
 * with "value_encoding", and a header is an object. `consume --json` marks it
 * with the prefix "base64:", and a header is [name, value].
 *
 * Invariant: reading a written record gives the same bytes. */
#ifndef HTTP_RECORDS_RECORD_JSON_H
#define HTTP_RECORDS_RECORD_JSON_H

#include "http/records/produce.h"
#include "http/records/read.h"
#include "registry/decode/framing.h"

/* The preferred encoding of keys and values. Bytes that an encoding cannot
 * represent exactly fall back to the next encoding. */
enum record_encoding { RECORD_JSON, RECORD_UTF8, RECORD_BASE64 };
#define RECORD_ENCODINGS "json|utf8|base64"

/* Writes the record's members into an open object. */
void record_json_write(struct json_out *o, const struct rest_read_record *r,
                       enum record_encoding encoding);

/* Replaces the record's condition headers, which may be a copy of an earlier
 * record's. `headers` must have space for one more. */
void record_set_condition(struct rest_record *r, const char *header,
                          int64_t offset, struct arena *arena);

struct record_reader {
    /* Parsed records point into the arena and the JSON text. */
    struct arena *arena;
    /* The defaults of `produce --json` for hand-written records: "base64:"
     * marks binary data, JSON values are compacted, and `value` is optional. */
    bool command_line;
    bool ignores_timestamp;
    /* A side that a schema will encode is read as JSON text, even if it is a
     * string, and loses the header with its former schema id. */
    bool to_encode[RECORD_SIDES];
    bool has_timestamp; /* after a success: the record gave one, even -1 */
    const char *why;    /* after a failure: the reason, as a clause */
};
bool record_json_read(struct record_reader *r, struct json_in json,
                      struct rest_record *out);

#endif
