/* The text form of a read's positions, which any broker can continue. Pure.
 * A cursor grants nothing: every page is authorized again.
 *
 * base64url of: i8 version, i8 flags, uuid topic, uvarint first, uvarint count;
 * for each position the uvarints of the partitions skipped before it and of the
 * offset's high and low 32 bits; i32 CRC-32C.
 *
 * Version 2 is written only while a start offset is unresolved. It has i64
 * time_ms and i64 last after the topic, and offsets may be negative. The i32
 * leader epoch follows the offset REST_LATEST. */
#ifndef HTTP_RECORDS_CURSOR_H
#define HTTP_RECORDS_CURSOR_H

#include "http/records/read.h"

/* Replaces the contents of `out` with the read's cursor, as a C string. */
void cursor_write(const struct rest_read *read, struct buffer *out);
/* Sets topic_id, positions, all_partitions, uncommitted and first; with version
 * 2 also time_ms and last. */
bool cursor_read(struct wire_str text, struct arena *a, struct rest_read *read);

#endif
