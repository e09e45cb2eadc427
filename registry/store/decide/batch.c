/* Builds the records of a decision. Each function keeps this invariant: a state
 * that is loaded from the compacted topic equals one that saw every record. */
#include "base/codec/be.h"
#include "registry/store/decide/decide_impl.h"
#include "registry/store/schema.h"

/* What a batch needs for each record besides its key and value. */
#define RECORD_OVERHEAD 24

/* A skip is random, so that two restores of one backup are unlikely to give out
 * the same ids. About 400 skips exhaust the ids. */
#define SKIP_MIN 100000
#define SKIP_SPREAD 10000000

static void add(struct decider *d, struct wire_bytes key,
                struct wire_bytes value)
{
    buffer_append(&d->records, &(struct registry_record){key, value},
                  sizeof(struct registry_record));
    d->bytes +=
        RECORD_OVERHEAD + (size_t)key.n + (size_t)(value.n > 0 ? value.n : 0);
}

static void put(struct decider *d, const struct record_key *key,
                struct json_out *value)
{
    json_out_end_all(value);
    add(d, record_key_write(key, d->arena),
        (struct wire_bytes){
            arena_copy(d->arena, value->text.data, value->text.size),
            (int32_t)value->text.size});
    json_out_reset(value);
}

void batch_put(struct decider *d, enum key_type type, struct wire_str subject,
               struct json_out *value)
{
    put(d, &(struct record_key){.type = type, .subject = subject}, value);
}

void batch_delete(struct decider *d, enum key_type type,
                  struct wire_str subject, int32_t version)
{
    static const struct wire_bytes tombstone = {NULL, -1};
    struct stored_text first = {
        .key = {.type = type, .subject = subject, .version = version},
        .text = WIRE_STR("")};
    add(d, record_key_write(&first.key, d->arena), tombstone);
    const struct stored_text *t = &first;
    while ((t = tree_after(&d->state->indexes[INDEX_SPELLINGS], t)) != NULL &&
           t->key.type == type && t->key.version == version &&
           wire_str_equal(t->key.subject, subject)) {
        add(d,
            (struct wire_bytes){
                arena_copy(d->arena, t->text.p, (size_t)t->text.n), t->text.n},
            tombstone);
    }
}

/* ---- versions ------------------------------------------------------------ */
void batch_put_version(struct decider *d,
                       const struct registry_version *version,
                       const char *unknown)
{
    const struct registry_schema *schema = version->schema;
    struct json_out value = {0};
    json_out_object(&value, NULL);
    json_out_str(&value, "subject", version->subject);
    json_out_int(&value, "version", version->version);
    json_out_int(&value, "id", version->id);
    struct uuid computed = registry_guid(schema, d->arena);
    /* Release 0.5.0 computes a GUID without `enableAt`. */
    if (!uuid_equal(&computed, &schema->guid) ||
        json_in_is_set(json_in_get(schema->rule_set, "enableAt"))) {
        json_out_base64(&value, "md5",
                        (struct wire_bytes){schema->guid.b, sizeof computed});
    }
    registry_schema_write_stored(&value, schema);
    buffer_append(&value.text, unknown, strlen(unknown));
    json_out_bool(&value, "deleted", version->deleted);
    put(d,
        &(struct record_key){.type = KEY_SCHEMA,
                             .subject = version->subject,
                             .version = version->version},
        &value);
}

void batch_delete_conflicts(struct decider *d,
                            const struct registry_version *version)
{
    struct stored_version first = version_key(WIRE_STR(""), 0);
    const struct stored_version *v = &first;
    while ((v = tree_after(&d->state->indexes[INDEX_CONFLICTS], v)) != NULL) {
        if (v->pub.id == version->id &&
            wire_str_equal(v->context, stored_version_of(version)->context)) {
            batch_delete(d, KEY_SCHEMA, v->pub.subject, v->pub.version);
        }
    }
}

/* ---- ids ----------------------------------------------------------------- */
void batch_keep_highest_id(struct decider *d)
{
    if (!d->keeps_highest_id) {
        struct wire_str context = subject_context(d->write->subject);
        struct json_out value = {0};
        json_out_object(&value, NULL);
        json_out_int(&value, "id", registry_highest_id(d->state, context));
        batch_put(d, KEY_HIGHEST_ID, context, &value);
        d->keeps_highest_id = true;
    }
}

void batch_delete_version(struct decider *d,
                          const struct registry_version *version)
{
    batch_keep_highest_id(d);
    batch_delete_conflicts(d, version);
    batch_delete(d, KEY_SCHEMA, version->subject, version->version);
}

int32_t registry_skip_ids(int32_t highest, uint32_t random)
{
    int64_t floor = (int64_t)highest + SKIP_MIN + random % SKIP_SPREAD;
    return floor < INT32_MAX ? (int32_t)floor : INT32_MAX;
}

int32_t batch_skip_ids(struct decider *d)
{
    const struct registry_state *state = d->state;
    int32_t floor = registry_skip_ids(state->highest_id > state->id_floor
                                          ? state->highest_id
                                          : state->id_floor,
                                      get_u32(d->lineage->b));
    struct json_out value = {0};
    json_out_object(&value, NULL);
    json_out_int(&value, "id", floor);
    json_out_uuid(&value, "lineage", d->lineage);
    batch_put(d, KEY_ID_FLOOR, WIRE_STR(""), &value);
    return floor;
}

void batch_reserve_id(struct decider *d, int32_t id,
                      const struct registry_schema *schema)
{
    struct decider first = {
        .state = d->state, .lineage = d->lineage, .arena = d->arena};
    if (!uuid_equal(d->lineage, &d->state->lineage)) {
        (void)batch_skip_ids(&first);
    }
    /* A broker recognizes its batch by the bytes, so they name the schema. */
    struct json_out value = {0};
    json_out_object(&value, NULL);
    json_out_int(&value, "id", id);
    json_out_str(&value, "schemaType", schema->type);
    registry_guid_write(&value, &schema->guid);
    batch_put(&first, KEY_HIGHEST_ID, subject_context(d->write->subject),
              &value);

    struct registry_decision *out = d->out;
    out->reservation = (struct registry_reservation){id, schema->guid};
    out->reserving_records =
        arena_copy(d->arena, first.records.data, first.records.size);
    out->n_reserving_records =
        (int32_t)(first.records.size / sizeof *out->records);
    buffer_free(&first.records);
}
