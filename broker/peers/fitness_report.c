#include "broker/peers/fitness_report.h"

#include "base/assert.h"

#define ENTRY_BYTES 9

/* Reports have no number for FITNESS_CLOCK, because release 0.4.0 would reject
 * them. Each broker reports its own clock instead (clock_monitor.h). */
static uint8_t cause_number(enum fitness_cause cause)
{
    ASSERT(cause != FITNESS_CLOCK);
    return (uint8_t)(cause - (cause > FITNESS_CLOCK));
}

static enum fitness_cause cause_of(uint8_t number)
{
    return (enum fitness_cause)(number + (number >= FITNESS_CLOCK));
}

void fitness_report_encode(const struct fitness_report *report,
                           uint16_t padding, struct buffer *out)
{
    codec_put_u32(out, report->disk.pending_ms);
    codec_put_u32(out, report->disk.peak_ms);
    codec_put_u32(out, report->disk.best_ms);
    codec_put_u32(out, report->disk.typical_ms);
    codec_put_u32(out, (uint32_t)report->n);
    for (int i = 0; i < report->n; i++) {
        const struct fitness_entry *e = &report->entries[i];
        codec_put_i32(out, e->node);
        codec_put_u8(out, (uint8_t)e->link);
        codec_put_u8(out, e->lossy_seconds);
        codec_put_bool(out, e->unstable);
        codec_put_u8(out, cause_number(e->cause));
        codec_put_bool(out, e->recovering);
    }
    codec_put_u16(out, padding);
    for (unsigned i = 0; i < padding; i++) {
        codec_put_u8(out, 0);
    }
}

static uint8_t get_below(struct reader *r, unsigned limit)
{
    uint8_t value = codec_get_u8(r);
    r->bad = r->bad || value >= limit;
    return r->bad ? 0 : value;
}

bool fitness_report_decode(struct reader *r, struct fitness_report *out)
{
    out->disk.pending_ms = codec_get_u32(r);
    out->disk.peak_ms = codec_get_u32(r);
    out->disk.best_ms = codec_get_u32(r);
    out->disk.typical_ms = codec_get_u32(r);
    out->n = (int)codec_get_count(r, ENTRY_BYTES, LIMIT_BROKERS);
    for (int i = 0; i < out->n && codec_ok(r); i++) {
        struct fitness_entry *e = &out->entries[i];
        e->node = codec_get_i32(r);
        e->link = (enum link_quality)get_below(r, QUALITY_COUNT);
        e->lossy_seconds = get_below(r, FITNESS_LOSS_SECONDS + 1);
        e->unstable = codec_get_bool(r);
        e->cause = cause_of(get_below(r, FITNESS_CAUSES - 1));
        e->recovering = codec_get_bool(r);
    }
    return codec_ok(r);
}
