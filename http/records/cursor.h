/* The text form of a read's positions, which any broker can continue. Pure.
 * A cursor grants nothing: every page is authorized again.
 *
 * base64url of: i8 version, i8 flags, uuid topic, uvarint first, uvarint count;
 * for each position the uvarints of the partitions skipped before it and of the
 * offset's high and low 32 bits; i32 CRC-32C. */
#ifndef HTTP_RECORDS_CURSOR_H
#define HTTP_RECORDS_CURSOR_H

#include "http/records/read.h"

/* Replaces the contents of `out` with a C string. */
void cursor_write(const struct rest_read *read, struct buffer *out);
/* Sets topic_id, positions, all_partitions, uncommitted and first. */
bool cursor_read(struct wire_str text, struct arena *a, struct rest_read *read);

#endif
