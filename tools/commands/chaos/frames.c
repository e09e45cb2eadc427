#include "tools/commands/chaos/frames.h"

#include <sys/param.h>

#include "base/codec/wire.h"
#include "schema/apis.h"

#define SIZE_FIELD 4
#define RESPONSE_HEADER 8 /* the size and the correlation id */

/* Consumes `in` up to the end of the next header of `size` bytes, and points
 * `header` at the fields after the size. Returns false if `in` ends first. */
static bool next_header(struct frame_cursor *c, struct wire_reader *in,
                        size_t size, struct wire_reader *header)
{
    size_t skipped = MIN(c->body_left, wire_left(in));
    c->body_left -= skipped;
    in->p += skipped;
    while (c->header_size < size && wire_left(in) > 0) {
        c->header[c->header_size++] = *in->p++;
    }
    if (c->header_size < size) {
        return false;
    }
    wire_reader_init(header, c->header, size);
    size_t length = (uint32_t)wire_read_i32(header);
    c->body_left = length - MIN(length, size - SIZE_FIELD);
    c->header_size = 0;
    return true;
}

static bool is_write(int16_t api)
{
    return api == API_PRODUCE || api == API_OFFSET_COMMIT ||
           api == API_TXN_OFFSET_COMMIT || api == API_END_TXN ||
           api == API_SHARE_ACKNOWLEDGE;
}

void frames_scan_requests(struct frames *f, const uint8_t *data, size_t size)
{
    struct wire_reader in, header;
    wire_reader_init(&in, data, size);
    while (next_header(&f->request, &in, FRAMES_REQUEST_HEADER, &header)) {
        if (is_write(wire_read_i16(&header))) {
            (void)wire_read_i16(&header);
            f->writes[f->n_writes++ % FRAMES_WRITES] =
                (uint32_t)wire_read_i32(&header);
        }
    }
}

/* Responses are matched by id and not by order, because a Produce request with
 * acks=0 has none. */
static bool responds_to_write(const struct frames *f, uint32_t id)
{
    for (size_t i = 0; i < MIN(f->n_writes, FRAMES_WRITES); i++) {
        if (f->writes[i] == id) {
            return true;
        }
    }
    return false;
}

size_t frames_scan_responses(struct frames *f, const uint8_t *data, size_t size)
{
    struct wire_reader in, header;
    size_t first = size;
    wire_reader_init(&in, data, size);
    while (next_header(&f->response, &in, RESPONSE_HEADER, &header)) {
        if (first == size &&
            responds_to_write(f, (uint32_t)wire_read_i32(&header))) {
            size_t consumed = size - wire_left(&in);
            first = consumed - MIN(consumed, RESPONSE_HEADER);
        }
    }
    return first;
}
