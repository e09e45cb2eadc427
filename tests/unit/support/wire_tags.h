/* For tests that read Kafka messages by hand. */
#ifndef TESTS_UNIT_SUPPORT_WIRE_TAGS_H
#define TESTS_UNIT_SUPPORT_WIRE_TAGS_H

#include "base/codec/wire.h"

/* Skips a section of tagged fields. */
static inline void wire_skip_tags(struct wire_reader *r)
{
    uint32_t n = wire_read_uvarint(r);
    for (uint32_t i = 0; i < n && r->err == ERR_OK; i++) {
        wire_read_uvarint(r);
        wire_read_raw(r, wire_read_uvarint(r));
    }
}

#endif
