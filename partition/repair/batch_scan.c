#include "partition/repair/batch_scan.h"

#include "base/crc32c.h"

/* Checks that the magic, size and offsets are plausible. A valid CRC is not
 * enough, because it does not cover the whole header. */
static bool header_fits(const struct batch_scan *s,
                        const struct batch_header *h, bool may_jump)
{
    return h->magic == BATCH_MAGIC &&
           batch_size(h) <= s->end_position - s->position &&
           (may_jump ? h->base_offset.v >= s->next.v
                     : h->base_offset.v == s->next.v) &&
           h->last_offset_delta >= 0 &&
           h->last_offset_delta < s->end.v - h->base_offset.v;
}

static enum err read_batch(struct batch_scan *s, bool may_jump,
                           struct side_entry *out)
{
    const uint8_t *bytes;
    size_t got;
    struct batch_header h;
    struct control_batch control;
    enum err e =
        read_window_get(s->log, s->position, BATCH_HEADER_SIZE, &bytes, &got);
    if (e != ERR_OK) {
        return e;
    }
    if (got < BATCH_HEADER_SIZE) {
        /* The file ends early, so skip the rest of the range. */
        s->position = s->end_position - 1;
        return ERR_CORRUPT;
    }
    if (batch_header_read(bytes, got, &h) != ERR_OK ||
        !header_fits(s, &h, may_jump)) {
        return ERR_CORRUPT;
    }
    e = read_window_get(s->log, s->position, batch_size(&h), &bytes, &got);
    if (e != ERR_OK) {
        return e;
    }
    if (!batch_is_whole(bytes, got) ||
        control_batch_read(bytes, got, &h, &control) != ERR_OK) {
        return ERR_CORRUPT;
    }
    *out = (struct side_entry){.type = ENTRY_DATA,
                               .size = (uint32_t)got,
                               .term = {(uint32_t)h.leader_epoch},
                               .position = s->position,
                               .payload_crc = crc32c(0, bytes, got)};
    segment_describe_batch(
        &(struct settle_entry){
            .payload = bytes, .size = out->size, .aborted_from = {-1}},
        out);
    return ERR_OK;
}

enum err batch_scan_next(struct batch_scan *s, struct side_entry *out)
{
    for (uint64_t from = s->position; s->position < s->end_position;
         s->position++) {
        enum err e = read_batch(s, s->compacted || s->position > from, out);
        if (e == ERR_OK) {
            s->position += out->size;
            s->next.v = side_last_offset(out).v + 1;
        }
        if (e != ERR_CORRUPT || !s->skips) {
            return e;
        }
    }
    return ERR_NOT_FOUND;
}
