/* Encodes and decodes the TIER records that tier_state.h specifies. */
#include "base/mem.h"
#include "metadata/tier/tier_state.h"

static void put_ownership(struct buffer *b, const struct tier_ownership *o)
{
    ASSERT(o->n <= TIER_GENERATIONS_MAX);
    codec_put_u64(b, o->clock_ms);
    codec_put_u32(b, (uint32_t)o->n);
    for (int i = 0; i < o->n; i++) {
        codec_put_uuid(b, &o->generations[i].cluster);
        codec_put_uuid(b, &o->generations[i].id);
        codec_put_u8(b, (uint8_t)o->generations[i].tenure);
        codec_put_u64(b, o->generations[i].since_ms);
    }
}

static void get_ownership(struct reader *r, struct tier_ownership *o)
{
    o->clock_ms = codec_get_u64(r);
    o->n = (int)codec_get_count(r, 1, TIER_GENERATIONS_MAX);
    for (int i = 0; i < o->n; i++) {
        o->generations[i].cluster = codec_get_uuid(r);
        o->generations[i].id = codec_get_uuid(r);
        uint8_t tenure = codec_get_u8(r);
        o->generations[i].tenure = (enum tier_tenure)tenure;
        o->generations[i].since_ms = codec_get_u64(r);
        r->bad = r->bad || tenure > TIER_BORROWED;
    }
}

void tier_record_put(struct buffer *b, const struct tier_record *record)
{
    codec_put_u8(b, (uint8_t)record->kind);
    switch (record->kind) {
        case TIER_RECORD_TOPIC:
            codec_put_uuid(b, &record->u.topic.id);
            codec_put_bool(b, record->u.topic.tiered);
            codec_put_u64(b, record->u.topic.version);
            break;
        case TIER_RECORD_OWNERSHIP:
            put_ownership(b, &record->u.ownership);
            break;
        case TIER_RECORD_CLAIM:
            codec_put_u64(b, record->u.claim);
            break;
        case TIER_RECORD_PURGE:
            codec_put_uuid(b, &record->u.purge.lineage.topic);
            tier_sources_put(b, &record->u.purge.lineage.sources);
            codec_put_u64(b, record->u.purge.since_ms);
            codec_put_bool(b, record->u.purge.parked);
            break;
        case TIER_RECORD_PURGED:
            codec_put_uuid(b, &record->u.purge.lineage.topic);
            break;
        case TIER_RECORD_RECOVERY:
            codec_put_uuid(b, &record->u.recovery.partition.topic);
            codec_put_i32(b, record->u.recovery.partition.partition);
            codec_put_u64(b, record->u.recovery.term.v);
            break;
        case TIER_RECORD_SOURCES:
            codec_put_uuid(b, &record->u.lineage.topic);
            tier_sources_put(b, &record->u.lineage.sources);
            break;
    }
}

struct tier_record *tier_record_get(struct reader *r)
{
    struct tier_record *record = mem_zalloc(sizeof *record);
    record->kind = (enum tier_record_kind)codec_get_u8(r);
    switch (record->kind) {
        case TIER_RECORD_TOPIC:
            record->u.topic.id = codec_get_uuid(r);
            record->u.topic.tiered = codec_get_bool(r);
            record->u.topic.version = codec_get_u64(r);
            break;
        case TIER_RECORD_OWNERSHIP:
            get_ownership(r, &record->u.ownership);
            break;
        case TIER_RECORD_CLAIM:
            record->u.claim = codec_get_u64(r);
            break;
        case TIER_RECORD_PURGE:
            record->u.purge.lineage.topic = codec_get_uuid(r);
            record->u.purge.lineage.sources = tier_sources_get(r);
            record->u.purge.since_ms = codec_get_u64(r);
            record->u.purge.parked = codec_get_bool(r);
            break;
        case TIER_RECORD_PURGED:
            record->u.purge.lineage.topic = codec_get_uuid(r);
            break;
        case TIER_RECORD_RECOVERY:
            record->u.recovery.partition.topic = codec_get_uuid(r);
            record->u.recovery.partition.partition = codec_get_i32(r);
            record->u.recovery.term.v = codec_get_u64(r);
            break;
        case TIER_RECORD_SOURCES:
            record->u.lineage.topic = codec_get_uuid(r);
            record->u.lineage.sources = tier_sources_get(r);
            break;
        default:
            r->bad = true;
            break;
    }
    return record;
}
