#include "partition/record/roll_marker.h"

#include <string.h>

#include "base/assert.h"

static bool starts_with_marker(const uint8_t *batches, size_t size,
                               size_t *first_size)
{
    struct batch_header h;
    enum err status = batch_header_read(batches, size, &h);
    ASSERT(status == ERR_OK && batch_size(&h) <= size);
    *first_size = batch_size(&h);
    return is_roll_marker(h.attributes, h.producer_id);
}

size_t roll_markers_remove(uint8_t *batches, size_t size)
{
    size_t kept = 0;
    for (size_t at = 0, n; at < size; at += n) {
        if (!starts_with_marker(batches + at, size - at, &n)) {
            memmove(batches + kept, batches + at, n);
            kept += n;
        }
    }
    return kept;
}

bool roll_markers_exist(const uint8_t *batches, size_t size)
{
    for (size_t at = 0, n; at < size; at += n) {
        if (starts_with_marker(batches + at, size - at, &n)) {
            return true;
        }
    }
    return false;
}
