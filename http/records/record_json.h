/* Records in the JSON form of the native API (http/v1/openapi.yaml). Pure.
 *
 * Invariant: reading a written record gives the same bytes. */
#ifndef HTTP_RECORDS_RECORD_JSON_H
#define HTTP_RECORDS_RECORD_JSON_H

#include "http/records/produce.h"
#include "http/records/read.h"

/* The preferred encoding. Bytes that it cannot hold exactly use the next. */
enum record_encoding { RECORD_JSON, RECORD_UTF8, RECORD_BASE64 };
#define RECORD_ENCODINGS "json|utf8|base64"

/* Writes the record's members into an open object. */
void record_json_write(struct json_out *o, const struct rest_read_record *r,
                       enum record_encoding encoding);
/* False: the call has ended with status 400. */
bool record_json_read(struct rest_call *call, struct json_in json,
                      struct rest_record *out);

#endif
