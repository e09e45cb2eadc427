/* Finds the offset of the Nth record before the end. Transaction markers and
 * aborted records take offsets too, so it counts the records in the last N
 * offsets, and then in ever wider windows before them, from batch headers. */
#include "broker/shard/shard.h"
#include "http/limits.h"
#include "http/records/read_impl.h"
#include "schema/fetch.h"

#define WINDOW_GROWTH 4

/* Called when the offsets from p->offset to window_end have been counted. With
 * too few records, continues with a wider, earlier window. With too many, reads
 * the window again to skip the excess. */
static void end_window(struct lookback *l, struct rest_position *p)
{
    if (l->missing > 0 && p->offset > l->log_start) {
        int64_t width = l->window_end - p->offset;
        l->window_end = p->offset;
        p->offset = (p->offset - l->log_start) / WINDOW_GROWTH > width
                        ? p->offset - WINDOW_GROWTH * width
                        : l->log_start;
    } else if (l->missing < 0 && !l->skips) {
        l->skips = true;
    } else {
        l->active = false;
    }
    l->at = p->offset;
}

static void count_records(struct lookback *l, struct rest_position *p,
                          const struct fetch_response_partition *result)
{
    struct batch_header h;
    for (size_t at = 0; reading_batch_at(result, at, &h);
         at += batch_size(&h)) {
        int64_t from = h.base_offset.v > l->at ? h.base_offset.v : l->at;
        int64_t to = batch_last_offset(&h).v + 1;
        to = to < l->window_end ? to : l->window_end;
        int64_t n = reading_is_hidden(result, &h) || to < from ? 0 : to - from;
        n = n < h.record_count ? n : h.record_count;
        if (l->skips && n > -l->missing) {
            p->offset = from - l->missing;
            l->active = false;
            return;
        }
        l->missing += l->skips ? n : -n;
        l->at = to > l->at ? to : l->at;
        if (l->at == l->window_end) {
            end_window(l, p);
            return;
        }
    }
}

static void count_all(struct rest_call *call)
{
    struct reading *g = call_of(call)->reading;
    for (int32_t i = 0; i < g->read->n_positions; i++) {
        count_records(&g->lookbacks[i], &g->read->positions[i], g->results[i]);
    }
}

static void on_fetched(struct rest_call *call, const void *response)
{
    const struct fetch_response *r = response;
    struct reading *g = call_of(call)->reading;
    size_t before = g->lookback_bytes;
    g->results =
        arena_array(&g->round, (size_t)g->read->n_positions, sizeof(void *));
    for (int32_t t = 0; r != NULL && t < r->n_responses; t++) {
        for (int32_t i = 0; i < r->responses[t].n_partitions; i++) {
            const struct fetch_response_partition *result =
                &r->responses[t].partitions[i];
            struct rest_position *p =
                rest_read_position(g->read, result->partition_index);
            if (p != NULL && result->records.n > 0) {
                g->lookback_bytes += (size_t)result->records.n;
                g->results[p - g->read->positions] = result;
            }
        }
    }
    /* Fetch errors are ignored here: reading the page reports them later. */
    bool repeats =
        g->lookback_bytes > before || (r != NULL && r->throttle_time_ms > 0);
    g->fetched_bytes = g->lookback_bytes - before;
    g->home->fetched_bytes += g->fetched_bytes;
    rest_work(call, g->fetched_bytes, count_all,
              repeats ? reading_look_back : g->resolved);
}

void reading_look_back(struct rest_call *call)
{
    struct reading *g = call_of(call)->reading;
    const struct rest_read *read = g->read;
    bool any = false;
    reading_drop_round(g);
    int64_t *offsets =
        arena_array(&g->round, (size_t)read->n_positions, sizeof *offsets);
    for (int32_t i = 0; i < read->n_positions; i++) {
        offsets[i] = g->lookbacks[i].active ? g->lookbacks[i].at : -1;
        any |= g->lookbacks[i].active;
    }
    if (any && g->lookback_bytes < LIMIT_REST_LOOKBACK &&
        env_now_ms(call->shard->env) - g->begun_ms < LIMIT_REST_TIMEOUT_MS) {
        reading_fetch(call, offsets, (int32_t)LIMIT_REST_PAGE, 0, on_fetched);
    } else {
        g->resolved(call);
    }
}
