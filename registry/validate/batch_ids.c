/* One pass over the records. Each key and value must name a schema that is a
 * live version of the subject which the topic's strategy gives it. */
#include "registry/validate/batch_ids.h"

#include <stdio.h>

#include "partition/limits.h"
#include "registry/decode/framing.h"
#include "registry/store/settings.h"

/* The records that repeat the long message in a response. */
#define DESCRIBED_MAX 100
/* The versions in other contexts that are searched for one GUID. */
#define NAMESAKES_MAX 256

enum fault { FAULT_NONE, FAULT_NO_ID, FAULT_NO_NAME, FAULT_UNREGISTERED };

/* What was found out about one key or value. */
struct finding {
    enum fault fault;
    enum record_side side;
    struct schema_id id;
    struct wire_str subject; /* null: the id is unknown, or the name is */
};

struct named_schema {
    struct schema_id id;
    const struct parsed_schema *parsed; /* NULL: it cannot be parsed */
};

struct scan {
    const struct batch_ids *ids;
    const struct registry_state *state;
    struct registry_cache *cache;
    struct arena arena;                /* for one record */
    struct finding last[RECORD_SIDES]; /* with SUBJECT_OF_TOPIC */
    char subjects[RECORD_SIDES][LIMIT_REGISTRY_SUBJECT];
    struct named_schema schemas[LIMIT_VALIDATE_SCHEMAS];
    int n_schemas;
    bool too_many_schemas, is_final;
    struct buffer bad_records; /* of int32_t */
    struct schema_verdict *out;
};

/* ---- one key or value ---------------------------------------------------- */
static bool same_id(const struct schema_id *a, const struct schema_id *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

static bool has_id(const struct registry_state *state, struct wire_str subject,
                   const struct schema_id *id)
{
    return id->number > 0
               ? registry_subject_has_id(state, subject, id->number)
               : registry_subject_has_guid(state, subject, &id->guid);
}

/* A subject that exists only in other contexts has the ids that a consumer
 * would find there. */
static bool namesake_has_id(const struct registry_state *state,
                            struct wire_str subject, const struct schema_id *id)
{
    const struct registry_version *v = NULL;
    if (subject_context(subject).n > 0 ||
        registry_find(state, subject, REGISTRY_LATEST, false) != NULL) {
        return false;
    }
    if (id->number > 0) {
        v = registry_find_id(state, subject, id->number);
        return v != NULL && has_id(state, v->subject, id);
    }
    for (int i = 0; i < NAMESAKES_MAX &&
                    (v = registry_next_namesake(state, subject, v)) != NULL;
         i++) {
        if (!v->deleted && uuid_equal(&v->schema->guid, &id->guid)) {
            return true;
        }
    }
    return false;
}

static enum fault look_up(struct scan *s, const struct finding *f)
{
    struct wire_str subject =
        registry_resolve_alias(s->state, f->subject, &s->arena);
    bool found = has_id(s->state, subject, &f->id) ||
                 namesake_has_id(s->state, subject, &f->id);
    return found ? FAULT_NONE : FAULT_UNREGISTERED;
}

static struct finding find_by_topic(struct scan *s, struct finding f)
{
    struct finding *last = &s->last[f.side];
    if (last->subject.p == NULL) {
        snprintf(s->subjects[f.side], sizeof s->subjects[f.side], "%s-%s",
                 s->ids->topic, record_side_names[f.side]);
        last->subject = wire_str_of(s->subjects[f.side]);
    } else if (same_id(&last->id, &f.id)) {
        return *last;
    }
    f.subject = last->subject;
    f.fault = look_up(s, &f);
    return *last = f;
}

/* Returns NULL if the id is unknown. */
static const struct named_schema *schema_of(struct scan *s,
                                            const struct schema_id *id)
{
    for (int i = 0; i < s->n_schemas; i++) {
        if (same_id(&s->schemas[i].id, id)) {
            return &s->schemas[i];
        }
    }
    const struct registry_version *v =
        id->number > 0
            ? registry_next_of_id(s->state, WIRE_STR(""), id->number, NULL)
            : registry_next_of_guid(s->state, &id->guid, NULL);
    s->too_many_schemas |= v != NULL && s->n_schemas == LIMIT_VALIDATE_SCHEMAS;
    if (v == NULL || s->too_many_schemas) {
        return NULL;
    }
    const char *error;
    s->schemas[s->n_schemas] = (struct named_schema){
        *id, registry_cache_parse(s->cache, s->state, v, &s->arena, &error)};
    return &s->schemas[s->n_schemas++];
}

static struct finding find_by_record(struct scan *s, struct finding f,
                                     enum subject_strategy strategy,
                                     struct wire_bytes payload)
{
    const struct named_schema *schema = schema_of(s, &f.id);
    const struct parsed_schema *parsed = schema != NULL ? schema->parsed : NULL;
    const char *name =
        parsed != NULL ? parsed->format->record_name(parsed, payload, &s->arena)
                       : NULL;
    if (name == NULL) {
        f.fault = schema != NULL ? FAULT_NO_NAME : FAULT_UNREGISTERED;
        return f;
    }
    f.subject = wire_str_of(
        strategy == SUBJECT_OF_RECORD
            ? name
            : arena_printf(&s->arena, "%s-%s", s->ids->topic, name));
    f.fault = look_up(s, &f);
    return f;
}

static struct finding find(struct scan *s, const struct batch_record *record,
                           enum record_side side)
{
    enum subject_strategy strategy =
        side == SIDE_KEY ? s->ids->rules.key : s->ids->rules.value;
    int32_t size = side == SIDE_KEY ? record->key_size : record->value_size;
    struct finding f = {.side = side, .subject = WIRE_NULL_STR};
    struct framed_payload payload;
    if (strategy == SUBJECT_UNCHECKED || size < 0) {
        return f;
    }
    if (!framing_of_record(record, side, &f.id, &payload)) {
        f.fault = FAULT_NO_ID;
        return f;
    }
    return strategy == SUBJECT_OF_TOPIC
               ? find_by_topic(s, f)
               : find_by_record(s, f, strategy,
                                framing_join(payload, &s->arena));
}

/* ---- the verdict --------------------------------------------------------- */
static void describe(const struct finding *f, char *out, size_t size)
{
    const char *side = record_side_names[f->side];
    char id[SCHEMA_ID_TEXT_SIZE];
    schema_id_format(&f->id, id);
    if (f->fault == FAULT_NO_ID) {
        snprintf(out, size,
                 "The record's %s has no schema id, which the topic requires. "
                 "Use a schema registry serializer",
                 side);
    } else if (f->fault == FAULT_NO_NAME) {
        snprintf(out, size,
                 "The schema id %s of the record's %s gives no record name, "
                 "which the topic's subject name strategy requires",
                 id, side);
    } else if (f->subject.n < 0) {
        snprintf(out, size,
                 "The schema id %s of the record's %s is not registered", id,
                 side);
    } else {
        /* A name that is cut could end within a character. */
        snprintf(out, size,
                 "The schema id %s of the record's %s is not registered under "
                 "the subject '%.*s'",
                 id, side, f->subject.n < 400 ? (int)f->subject.n : 0,
                 f->subject.p);
    }
}

static void reject_record(struct scan *s, int32_t index,
                          const struct finding *f)
{
    struct schema_verdict *v = s->out;
    char message[sizeof v->message];
    s->is_final &= f->fault == FAULT_NO_ID;
    if (v->n_bad_records == 0) {
        v->error = KAFKA_INVALID_RECORD;
        describe(f, v->message, sizeof v->message);
    }
    if (v->n_described == v->n_bad_records && v->n_described < DESCRIBED_MAX) {
        describe(f, message, sizeof message);
        v->n_described += strcmp(message, v->message) == 0;
    }
    buffer_append(&s->bad_records, &index, sizeof index);
    v->n_bad_records++;
}

static enum err scan_records(struct scan *s, struct batch_records *records)
{
    struct batch_record record;
    for (int32_t i = 0; batch_records_next(records, &record); i++) {
        struct finding f = find(s, &record, SIDE_KEY);
        if (f.fault == FAULT_NONE) {
            f = find(s, &record, SIDE_VALUE);
        }
        if (f.fault != FAULT_NONE) {
            reject_record(s, i, &f);
        }
        arena_free(&s->arena);
        if (s->too_many_schemas) {
            return ERR_TOO_LARGE;
        }
        if (s->out->n_bad_records == LIMIT_RECORD_ERRORS) {
            break;
        }
    }
    return records->status;
}

static void reject_batch(struct scan *s, enum kafka_error error,
                         const char *message)
{
    buffer_free(&s->bad_records);
    s->is_final = true;
    *s->out = (struct schema_verdict){.error = error};
    snprintf(s->out->message, sizeof s->out->message, "%s", message);
}

/* Bytes that the partition is certain to reject pass, so that they get the same
 * error as on any other topic. */
static void finish(struct scan *s, enum err status)
{
    struct wire_bytes batch = s->ids->batch;
    bool failed = status != ERR_OK || s->out->error != KAFKA_NONE;
    if (failed && !batch_is_whole(batch.p, (size_t)batch.n)) {
        reject_batch(s, KAFKA_NONE, "");
    } else if (status == ERR_TOO_LARGE) {
        reject_batch(s, KAFKA_MESSAGE_TOO_LARGE,
                     "The batch has too many bytes or schemas for schema "
                     "validation; send smaller batches");
    } else if (status != ERR_OK) {
        reject_batch(s, KAFKA_INVALID_RECORD,
                     "Records are malformed, or cannot be decompressed");
    }
    s->out->bad_records = (void *)s->bad_records.data;
}

bool batch_ids_are_cheap(const struct batch_ids *ids)
{
    struct batch_header h;
    return batch_header_read(ids->batch.p, (size_t)ids->batch.n, &h) !=
               ERR_OK ||
           (batch_codec(&h) == CODEC_NONE &&
            (size_t)ids->batch.n <= LIMIT_CHECK_TURN_BYTES &&
            h.record_count <= LIMIT_VALIDATE_INLINE_RECORDS &&
            ids->rules.key <= SUBJECT_OF_TOPIC &&
            ids->rules.value <= SUBJECT_OF_TOPIC);
}

bool batch_ids_check(const struct batch_ids *ids,
                     const struct registry_state *state,
                     struct registry_cache *cache, struct schema_verdict *out)
{
    struct scan s = {.ids = ids,
                     .state = state,
                     .cache = cache,
                     .is_final = true,
                     .out = out};
    struct batch_records records;
    *out = (struct schema_verdict){0};
    enum err status = batch_records_open(
        &records, ids->batch.p, (size_t)ids->batch.n, LIMIT_BATCH_PLAIN);
    finish(&s, status == ERR_OK ? scan_records(&s, &records) : status);
    batch_records_close(&records);
    if (s.n_schemas > 0) {
        registry_cache_unpin(cache);
    }
    return s.is_final;
}
