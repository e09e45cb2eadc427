#include "net/wire/produce_window.h"

#include "base/assert.h"
#include "base/env/scheduler/flow_limit.h"

bool produce_window_admits(const struct produce_window *w, size_t size)
{
    return w->bytes == 0 || w->bytes + size <= PRODUCE_WINDOW_BYTES_MIN ||
           w->bytes + size <= w->limit;
}

struct produce_ticket produce_window_begin(struct produce_window *w,
                                           size_t size, uint64_t now_ms)
{
    uint64_t seconds = now_ms / 1000 - w->recent_second;
    ASSERT(produce_window_admits(w, size));
    w->recent_bytes = (seconds < 64 ? w->recent_bytes >> seconds : 0) + size;
    w->recent_second = now_ms / 1000;
    w->bytes += size;
    bool is_light = w->n_heavy == 0 && w->recent_bytes < PRODUCE_LIGHT_BYTES;
    w->n_heavy += !is_light;
    return (struct produce_ticket){.size = size,
                                   .begun_ms = now_ms,
                                   .window_bytes = w->bytes,
                                   .is_light = is_light};
}

void produce_window_end(struct produce_window *w,
                        const struct produce_ticket *ticket, uint64_t now_ms)
{
    ASSERT(w->bytes >= ticket->size && (ticket->is_light || w->n_heavy > 0));
    w->bytes -= ticket->size;
    w->n_heavy -= !ticket->is_light;
    w->limit = flow_limit_next(w->limit, ticket->window_bytes,
                               now_ms - ticket->begun_ms, PRODUCE_WINDOW_MS);
}
