/* How a key or a value names its schema, in Confluent's wire format. Pure.
 *
 * A schema id is byte 0 and a big-endian 32-bit number, or byte 1 and a GUID.
 * It is in a header of the record, or else it precedes the payload. Protobuf's
 * message path follows the id in either place. */
#ifndef REGISTRY_DECODE_FRAMING_H
#define REGISTRY_DECODE_FRAMING_H

#include "partition/record/batch.h"
#include "registry/format/format.h"
#include "registry/store/schema.h"

enum record_side { SIDE_KEY, SIDE_VALUE, RECORD_SIDES };
/* "key" and "value". */
extern const char *const record_side_names[RECORD_SIDES];
/* The names of their headers. Of several such headers, the last one counts. */
extern const char *const schema_id_headers[RECORD_SIDES];

/* It has no padding, so equal ids have equal bytes. */
struct schema_id {
    int32_t number;   /* 0 for a GUID */
    struct uuid guid; /* zero for a number */
};

/* What follows the id, in two parts. */
struct framed_payload {
    struct wire_bytes in_header, in_data;
};
/* The payload as a format reads it. It is copied only if it has both parts. */
struct wire_bytes framing_join(struct framed_payload payload,
                               struct arena *arena);

/* Returns false if the data is null or names no schema. `header` is the value
 * of the side's header, or null. */
bool framing_read(struct wire_bytes data, struct wire_bytes header,
                  struct schema_id *id, struct framed_payload *payload);
/* Likewise, for a side of a record in a batch. */
bool framing_of_record(const struct batch_record *record, enum record_side side,
                       struct schema_id *id, struct framed_payload *payload);
/* Appends the prefix of a payload. */
void framing_write(int32_t id, struct buffer *out);
void framing_write_id(const struct schema_id *id, struct buffer *out);

/* The subject TOPIC-key or TOPIC-value. */
struct wire_str side_subject(struct wire_str topic, enum record_side side,
                             struct arena *arena);

/* The id as the registry's API writes it. */
#define SCHEMA_ID_TEXT_SIZE REGISTRY_GUID_SIZE
void schema_id_format(const struct schema_id *id,
                      char out[SCHEMA_ID_TEXT_SIZE]);
/* Writes the member SIDE_schema: {"id" or "guid", "type", "error", "message",
 * "warning"}, without those that are NULL. */
void schema_id_write(struct json_out *out, enum record_side side,
                     const struct schema_id *id, const char *type,
                     const char *error, struct record_notes notes);

#endif
