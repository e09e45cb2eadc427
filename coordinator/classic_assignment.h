/* Decodes the assignment of a member of a classic consumer group. Pure. */
#ifndef COORDINATOR_CLASSIC_ASSIGNMENT_H
#define COORDINATOR_CLASSIC_ASSIGNMENT_H

#include "schema/consumer_protocol.h"

/* The most memory that decoding one member's assignment may use. */
#define CLASSIC_ASSIGNMENT_BYTES_MAX ((size_t)16 << 20)

/* Decodes the bytes as version 0, which is a prefix of every later version.
 * Clients write the bytes, so invalid input just gives an empty assignment. */
static inline struct consumer_protocol_assignment classic_assignment(
    struct wire_bytes bytes, struct arena *arena)
{
    struct consumer_protocol_assignment a = {0};
    struct wire_reader r;
    if (bytes.n > 0) {
        wire_reader_init(&r, bytes.p, (size_t)bytes.n);
        (void)wire_read_i16(&r);
        consumer_protocol_assignment_decode(&r, 0, arena, &a);
        a.n_assigned_partitions = r.err == ERR_OK ? a.n_assigned_partitions : 0;
    }
    return a;
}

#endif
