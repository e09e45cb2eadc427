#include "broker/peers/fitness/fitness_report.h"

#include "base/assert.h"

#define ENTRY_BYTES 9

/* The causes by their numbers. Entries have only the first ENTRY_CAUSES,
 * because release 0.4.0 would reject the others. FITNESS_CLOCK has no number:
 * each broker reports its own clock instead (clock_monitor.h). */
static const enum fitness_cause causes[] = {
    FITNESS_OK,           FITNESS_UNSTABLE,       FITNESS_DISK_SLOW,
    FITNESS_PACKET_LOSS,  FITNESS_LINK_DOWN,      FITNESS_ISOLATED,
    FITNESS_DISK_STALLED, FITNESS_DIRECTORY_SLOW, FITNESS_REQUESTS_SLOW};
#define ENTRY_CAUSES 7
#define ALL_CAUSES (sizeof causes / sizeof *causes)

static uint8_t cause_number(enum fitness_cause cause, unsigned limit)
{
    uint8_t number = 0;
    while (number < limit && causes[number] != cause) {
        number++;
    }
    ASSERT(number < limit);
    return number;
}

static void encode_waits(const struct fitness_report *report,
                         struct buffer *out)
{
    const struct wait_report *w = &report->waits;
    codec_put_u64(out, w->sequence);
    codec_put_u32(out, w->peak_ms);
    codec_put_u32(out, w->broker_peak_ms);
    codec_put_u32(out, w->per_s[WRITE_KIB]);
    codec_put_u32(out, w->per_s[WRITE_BATCHES]);
    codec_put_u8(out, cause_number(w->cause, ALL_CAUSES));
    codec_put_bool(out, w->recovering);
    codec_put_u8(out, (uint8_t)w->waits_for);
    codec_put_u32(out, w->directories);
    for (int i = 0; i < report->n; i++) {
        codec_put_u32(out, report->entries[i].delay_ms);
    }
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
        codec_put_u8(out, cause_number(e->cause, ENTRY_CAUSES));
        codec_put_bool(out, e->recovering);
    }
    codec_put_u16(out, padding);
    for (unsigned i = 0; i < padding; i++) {
        codec_put_u8(out, 0);
    }
    encode_waits(report, out);
    codec_put_u32(out, report->load.disk_kib_per_s);
    codec_put_bool(out, report->load.demotion_is_futile);
    codec_put_u32(out, report->load.disk_writes_per_s);
    codec_put_u32(out, report->load.written_kib_per_s);
    codec_put_bool(out, report->load.is_overloaded);
}

static uint8_t get_below(struct reader *r, unsigned limit)
{
    uint8_t value = codec_get_u8(r);
    r->bad = r->bad || value >= limit;
    return r->bad ? 0 : value;
}

static void decode_waits(struct reader *r, struct fitness_report *out)
{
    struct wait_report *w = &out->waits;
    w->known = true;
    w->sequence = codec_get_u64(r);
    w->peak_ms = codec_get_u32(r);
    w->broker_peak_ms = codec_get_u32(r);
    w->per_s[WRITE_KIB] = codec_get_u32(r);
    w->per_s[WRITE_BATCHES] = codec_get_u32(r);
    w->cause = causes[get_below(r, ALL_CAUSES)];
    w->recovering = codec_get_bool(r);
    w->waits_for = (enum wait_cause)get_below(r, N_WAIT_CAUSES);
    w->directories = codec_get_u32(r);
    for (int i = 0; i < out->n; i++) {
        out->entries[i].delay_ms = codec_get_u32(r);
    }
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
        e->cause = causes[get_below(r, ENTRY_CAUSES)];
        e->recovering = codec_get_bool(r);
        e->delay_ms = 0;
    }
    (void)codec_take(r, codec_get_u16(r));
    out->waits = (struct wait_report){0};
    if (codec_ok(r) && !codec_done(r)) {
        decode_waits(r, out);
    }
    out->load = (struct load_report){0};
    if (codec_ok(r) && !codec_done(r)) {
        out->load.disk_kib_per_s = codec_get_u32(r);
        out->load.demotion_is_futile = codec_get_bool(r);
    }
    if (codec_ok(r) && !codec_done(r)) {
        out->load.disk_writes_per_s = codec_get_u32(r);
        out->load.written_kib_per_s = codec_get_u32(r);
        out->load.is_overloaded = codec_get_bool(r);
    }
    return codec_ok(r);
}
