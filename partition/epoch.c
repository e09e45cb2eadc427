#include "partition/epoch.h"

#include "base/assert.h"
#include "base/mem.h"
#include "partition/limits.h"

void epochs_free(struct epochs *es)
{
    mem_free(es->starts);
    memset(es, 0, sizeof *es);
}

static void epochs_drop(struct epochs *es, uint32_t at, uint32_t n)
{
    ASSERT(at + n <= es->count);
    es->count -= n;
    memmove(es->starts + at, es->starts + at + n,
            (es->count - at) * sizeof *es->starts);
}

/* The first epoch without a record while the next offset is `next`; 0: all have
 * some. */
static uint32_t epochs_find_empty(const struct epochs *es, kafka_offset next)
{
    for (uint32_t i = 0; i < es->count; i++) {
        kafka_offset end = i + 1 < es->count ? es->starts[i + 1].offset : next;
        if (es->starts[i].offset.v == end.v) {
            return i;
        }
    }
    return 0;
}

void epochs_append(struct epochs *es, int32_t epoch, log_index index,
                   kafka_offset offset)
{
    if (es->count > 0 && es->starts[es->count - 1].epoch >= epoch) {
        ASSERT(es->starts[es->count - 1].epoch == epoch);
        return;
    }
    if (es->count == LIMIT_EPOCHS) {
        epochs_drop(es, epochs_find_empty(es, offset), 1);
    }
    if (es->count == es->capacity) {
        es->capacity = es->capacity == 0 ? 4 : es->capacity * 2;
        es->starts = mem_realloc(es->starts, es->capacity * sizeof *es->starts);
    }
    es->starts[es->count++] = (struct epoch_start){epoch, index, offset};
}

void epochs_append_all(struct epochs *es, const struct epochs *from)
{
    for (uint32_t i = 0; i < from->count; i++) {
        const struct epoch_start *start = &from->starts[i];
        epochs_append(es, start->epoch, start->index, start->offset);
    }
}

void epochs_truncate(struct epochs *es, log_index first)
{
    while (es->count > 0 && es->starts[es->count - 1].index.v >= first.v) {
        es->count--;
    }
}

void epochs_drop_empty_tail(struct epochs *es, kafka_offset end)
{
    while (es->count > 0 && es->starts[es->count - 1].offset.v == end.v) {
        es->count--;
    }
}

int32_t epochs_newest(const struct epochs *es)
{
    return es->count > 0 ? es->starts[es->count - 1].epoch : -1;
}

void epochs_trim(struct epochs *es, kafka_offset offset)
{
    uint32_t n = 0;
    while (n + 1 < es->count && es->starts[n + 1].offset.v <= offset.v) {
        n++;
    }
    if (n > 0) {
        epochs_drop(es, 0, n);
    }
}

bool epochs_end(const struct epochs *es, int32_t epoch, kafka_offset start,
                kafka_offset end, int32_t *found, kafka_offset *found_end)
{
    uint32_t i = es->count;
    if (epoch < 0 || i == 0 || epoch > es->starts[i - 1].epoch) {
        return false;
    }
    while (i > 0 && es->starts[i - 1].epoch > epoch) {
        i--;
    }
    *found = i == 0 ? epoch : es->starts[i - 1].epoch;
    *found_end = i == es->count ? end : es->starts[i].offset;
    if (found_end->v < start.v) {
        *found_end = start;
    }
    return true;
}

int32_t epochs_at(const struct epochs *es, kafka_offset offset)
{
    for (uint32_t i = es->count; i > 0; i--) {
        if (es->starts[i - 1].offset.v <= offset.v) {
            return es->starts[i - 1].epoch;
        }
    }
    return -1;
}

void epochs_check_invariants(const struct epochs *es, log_index last,
                             kafka_offset end)
{
    ASSERT(es->count <= LIMIT_EPOCHS && es->count <= es->capacity);
    ASSERT(es->count == 0 || es->starts[es->count - 1].index.v <= last.v);
    ASSERT(es->count == 0 || es->starts[es->count - 1].offset.v <= end.v);
    for (uint32_t i = 1; i < es->count; i++) {
        ASSERT(es->starts[i - 1].epoch < es->starts[i].epoch);
        ASSERT(es->starts[i - 1].index.v < es->starts[i].index.v);
        ASSERT(es->starts[i - 1].offset.v <= es->starts[i].offset.v);
    }
}
