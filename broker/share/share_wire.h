/* A share_op as an RPC_SHARE request and response. Pure; LEVEL_QUEUES.
 *
 * Big-endian; a blob or a list starts with its u32 size. A request has the
 * partition's id (transport.h), u8 format 1, u8 kind, blob group, u64 member:
 *   ACQUIRE      i32 max records, max bytes, batch size and min bytes,
 *                bool exact, bool has records
 *   ACKNOWLEDGE  list of i64 first, i64 last, u8 type
 *   ADMIN        u8 kind, i64 state epoch, i64 start offset, bool dry run,
 *                list of i64 first, i64 last
 *   APPEND       blob batch
 * A response has Kafka's u16 error:
 *   ACQUIRE      bool drained, i32 declined bytes, bool alone, list of
 *                i64 first, i64 last, u8 count; blob batches
 *   ADMIN        i32 leader epoch, then the i64 outputs of struct share_call;
 *                the last three only between brokers with LEVEL_RECOVERY */
#ifndef BROKER_SHARE_SHARE_WIRE_H
#define BROKER_SHARE_SHARE_WIRE_H

#include "base/arena.h"
#include "partition/share/share_op.h"

void share_request_encode(const struct share_op *op, struct buffer *out);
/* Fills a zeroed operation, with copies in the arena. False if malformed. */
MUST_USE bool share_request_decode(const uint8_t *data, size_t size,
                                   struct arena *arena, struct share_op *op);
/* Encodes the response for a peer that supports feature level `level`. */
void share_response_encode(const struct share_op *op, unsigned level,
                           struct buffer *out);
/* Sets the output of the operation that was sent. Returns false, and leaves the
 * operation without records, if the response is malformed. */
MUST_USE bool share_response_decode(const uint8_t *data, size_t size,
                                    struct share_op *op);

#endif
