/* Records in the JSON forms of REST Proxy v2 and v3. Pure. */
#ifndef HTTP_CONFLUENT_RECORD_FORMAT_H
#define HTTP_CONFLUENT_RECORD_FORMAT_H

#include "http/records/produce.h"
#include "http/records/read.h"

/* These values are stored in encoded consumer instances. */
enum record_format { FORMAT_BINARY, FORMAT_JSON, FORMAT_TEXT, N_FORMATS };
struct format_names {
    const char *v2, *v3, *media_type;
};
extern const struct format_names format_names[N_FORMATS];

/* record_parse_v2 and record_parse_v3 return NULL on success, or else a static
 * error message. */
const char *record_parse_v2(struct arena *arena, struct json_in json,
                            enum record_format format, struct rest_record *out);
/* Sets types[0] to the key's format, and types[1] to the value's. */
const char *record_parse_v3(struct arena *arena, struct json_in json,
                            enum record_format types[2],
                            struct rest_record *out);
/* `details` adds the timestamp and the headers. False: the key or value is not
 * in this format, and nothing was written. */
bool record_write_v2(struct json_out *o, struct wire_str topic,
                     const struct rest_read_record *r,
                     enum record_format format, bool details);

#endif
