#include "registry/store/state.h"

#include "base/assert.h"
#include "base/mem.h"
#include "registry/store/schema.h"
#include "registry/store/settings.h"
#include "registry/store/state_impl.h"

/* ---- life cycle ---------------------------------------------------------- */
struct registry_state *registry_state_new(void)
{
    struct registry_state *state = mem_zalloc(sizeof *state);
    atomic_init(&state->owners, 1);
    indexes_init(state->indexes);
    state->stats.last_offset = state->stats.first_unreadable_offset = -1;
    return state;
}

const struct registry_state *registry_state_snapshot(
    const struct registry_state *state)
{
    struct registry_state *copy = mem_alloc(sizeof *copy);
    memcpy(copy, state, sizeof *copy);
    atomic_init(&copy->owners, 1);
    for (int i = 0; i < N_INDEXES; i++) {
        copy->indexes[i] = tree_copy(&state->indexes[i]);
    }
    return copy;
}

const struct registry_state *registry_state_retain(
    const struct registry_state *snapshot)
{
    struct registry_state *shared = shared_object(snapshot);
    unsigned owners = atomic_fetch_add(&shared->owners, 1);
    ASSERT(owners > 0);
    return snapshot;
}

void registry_state_release(const struct registry_state *state)
{
    struct registry_state *s = shared_object(state);
    if (s != NULL && atomic_fetch_sub(&s->owners, 1) == 1) {
        for (int i = 0; i < N_INDEXES; i++) {
            tree_free(&s->indexes[i]);
        }
        mem_free(s);
    }
}

const struct registry_stats *registry_state_stats(
    const struct registry_state *state)
{
    return &state->stats;
}

/* ---- indexes ------------------------------------------------------------- */
static void put_new(struct registry_state *state, enum index index,
                    const void *item)
{
    tree_put(&state->indexes[index], item);
    tree_item_release(item);
}

static void raise_highest_id(struct registry_state *state,
                             struct wire_str context, int32_t id)
{
    if (id > registry_highest_id(state, context)) {
        put_new(state, INDEX_CONTEXTS, stored_context_new(context, id));
    }
    if (id > state->highest_id) {
        state->highest_id = id;
    }
}

static void index_references(struct registry_state *state,
                             const struct stored_version *v, bool add)
{
    struct arena arena = {0};
    for (int32_t i = 0; i < v->pub.schema->n_references; i++) {
        const struct registry_reference *r = &v->pub.schema->references[i];
        struct stored_reference key = {
            .target = subject_qualify(v->context, r->subject, &arena),
            .target_version = r->version,
            .source = v->pub.subject,
            .source_version = v->pub.version};
        if (add) {
            put_new(state, INDEX_REFERENCES, stored_reference_new(&key));
        } else {
            tree_remove(&state->indexes[INDEX_REFERENCES], &key);
        }
    }
    arena_free(&arena);
}

static void add_version(struct registry_state *state,
                        const struct stored_version *from)
{
    const struct stored_version *v = stored_version_new(from);
    if (!v->pub.deleted) {
        tree_put(&state->indexes[INDEX_LIVE], v);
    }
    tree_put(&state->indexes[INDEX_ID], v);
    tree_put(&state->indexes[INDEX_GUID], v);
    if (v->context.n > 0) {
        tree_put(&state->indexes[INDEX_NAME], v);
    }
    index_references(state, v, true);
    state->stats.versions++;
    state->stats.bytes += stored_version_bytes(v);
    put_new(state, INDEX_ALL, v);
}

static void remove_version(struct registry_state *state,
                           const struct stored_version *v)
{
    ASSERT(state->stats.versions > 0);
    state->stats.versions--;
    state->stats.bytes -= stored_version_bytes(v);
    index_references(state, v, false);
    tree_remove(&state->indexes[INDEX_NAME], v);
    tree_remove(&state->indexes[INDEX_GUID], v);
    tree_remove(&state->indexes[INDEX_ID], v);
    tree_remove(&state->indexes[INDEX_LIVE], v);
    tree_remove(&state->indexes[INDEX_ALL], v); /* may free it */
}

/* Removes what earlier records with this key have added. */
static void forget_version(struct registry_state *state,
                           const struct record_key *record)
{
    struct stored_version key = version_key(record->subject, record->version);
    const struct stored_version *v =
        tree_find(&state->indexes[INDEX_ALL], &key);
    if (v != NULL) {
        remove_version(state, v);
    }
    if (tree_find(&state->indexes[INDEX_CONFLICTS], &key) != NULL) {
        tree_remove(&state->indexes[INDEX_CONFLICTS], &key);
        ASSERT(state->stats.id_conflicts > 0);
        state->stats.id_conflicts--;
    }
    tree_remove(&state->indexes[INDEX_CLEARED], &key);
}

/* ---- records ------------------------------------------------------------- */
/* The apply_* functions return false, and change nothing, if the value is
 * unreadable. An absent value is a tombstone. */
struct record {
    struct record_key key;
    struct json_in value;
    struct arena arena;
};

/* Of two schemas with one id, the first stays. */
static void place_version(struct registry_state *state,
                          struct stored_version *v,
                          const struct registry_schema *schema,
                          struct arena *arena)
{
    const struct registry_version *first =
        registry_next_of_id(state, v->context, v->pub.id, NULL);
    bool shared =
        first != NULL && registry_schema_equal(first->schema, schema, arena);
    v->item.holds = shared ? tree_item_retain(stored_schema_of(first))
                           : stored_schema_new(schema);
    if (first == NULL || shared) {
        add_version(state, v);
    } else {
        put_new(state, INDEX_CONFLICTS, stored_version_new(v));
        state->stats.id_conflicts++;
    }
    tree_item_release(v->item.holds);
    raise_highest_id(state, v->context, v->pub.id);
}

static bool apply_schema(struct registry_state *state, struct record *r)
{
    if (r->value.p == NULL) {
        forget_version(state, &r->key);
        return true;
    }
    struct stored_version v = version_key(r->key.subject, r->key.version);
    struct version_fields fields;
    struct registry_schema schema;
    struct buffer unknown = {0};
    int64_t id;
    version_fields_read(r->value, &fields, &unknown);
    bool readable = json_in_int(fields.id, 0, INT32_MAX, &id) &&
                    (fields.deleted.p == NULL ||
                     json_in_bool(fields.deleted, &v.pub.deleted)) &&
                    registry_schema_read(&fields, &r->arena, &schema) == NULL;
    if (readable) {
        buffer_append(&unknown, "", 1);
        v.unknown = (const char *)unknown.data;
        v.pub.id = (int32_t)id;
        v.record_size = (int32_t)r->value.n;
        forget_version(state, &r->key);
        place_version(state, &v, &schema, &r->arena);
    }
    buffer_free(&unknown);
    return readable;
}

static bool apply_delete_subject(struct registry_state *state, struct record *r)
{
    int64_t last = 0;
    if (r->value.p != NULL &&
        !json_in_int(json_in_get(r->value, "version"), -1, INT32_MAX, &last)) {
        return false;
    }
    const struct registry_version *live;
    while ((live = state_next_in(state, INDEX_LIVE, r->key.subject, 0)) !=
               NULL &&
           live->version <= last) {
        const struct stored_version *old =
            tree_item_retain(stored_version_of(live));
        struct stored_version deleted = {.item.holds = old->item.holds,
                                         .pub = old->pub,
                                         .unknown = old->unknown,
                                         .record_size = old->record_size};
        deleted.pub.deleted = true;
        remove_version(state, old);
        add_version(state, &deleted);
        tree_item_release(old);
    }
    return true;
}

/* The key names one subject, or else all subjects of a context. */
static void apply_clear_subject(struct registry_state *state, struct record *r)
{
    struct wire_str scope = r->key.subject;
    bool whole_context = subject_name(scope).n == 0;
    const struct registry_version *v = registry_next(state, scope, 0, true);
    while (v != NULL && v->subject.n >= scope.n &&
           memcmp(v->subject.p, scope.p, (size_t)scope.n) == 0 &&
           (whole_context || v->subject.n == scope.n)) {
        const struct registry_version *next =
            registry_next(state, v->subject, v->version, true);
        const struct stored_version *stored = stored_version_of(v);
        if (v->deleted &&
            wire_str_equal(stored->context, subject_context(scope))) {
            tree_put(&state->indexes[INDEX_CLEARED], stored);
            remove_version(state, stored);
        }
        v = next;
    }
}

static bool apply_setting(struct registry_state *state, struct record *r)
{
    if (r->value.p != NULL && !setting_is_readable(r->key.type, r->value)) {
        return false;
    }
    state->stats.bytes +=
        (int64_t)r->value.n -
        (int64_t)state_setting(state, r->key.type, r->key.subject).n;
    if (r->value.p == NULL) {
        tree_remove(&state->indexes[INDEX_SETTINGS],
                    &(struct stored_text){.key = r->key});
        return true;
    }
    struct wire_str text = {r->value.p, (int32_t)r->value.n};
    put_new(state, INDEX_SETTINGS, stored_text_new(&r->key, text));
    return true;
}

static bool apply_id_marker(struct registry_state *state, struct record *r)
{
    int64_t id;
    struct wire_str lineage;
    if (!json_in_int(json_in_get(r->value, "id"), 0, INT32_MAX, &id)) {
        return r->value.p == NULL;
    }
    if (r->key.type == KEY_HIGHEST_ID) {
        raise_highest_id(state, r->key.subject, (int32_t)id);
        return true;
    }
    struct uuid parsed;
    if (!json_in_string(json_in_get(r->value, "lineage"), &r->arena,
                        &lineage) ||
        !uuid_parse(lineage.p, &parsed)) {
        return false;
    }
    state->lineage = parsed;
    state->id_floor = id > state->id_floor ? (int32_t)id : state->id_floor;
    return true;
}

static bool apply_value(struct registry_state *state, struct record *r)
{
    switch (r->key.type) {
        case KEY_SCHEMA:
            return apply_schema(state, r);
        case KEY_CONFIG:
        case KEY_MODE:
        case KEY_CREATOR:
            return apply_setting(state, r);
        case KEY_DELETE_SUBJECT:
            return apply_delete_subject(state, r);
        case KEY_HIGHEST_ID:
        case KEY_ID_FLOOR:
            return apply_id_marker(state, r);
        case KEY_CLEAR_SUBJECT:
            if (r->value.p != NULL) {
                apply_clear_subject(state, r);
            }
            return true;
        case KEY_SKIP:
            state->stats.unreadable = 0;
            state->stats.first_unreadable_offset = -1;
            return true;
        case KEY_NOOP:
        case KEY_CONTEXT:
        case KEY_UNKNOWN:
            break;
    }
    UNREACHABLE("a key type without a value");
}

/* Compaction compares keys byte for byte, so a delete must name each spelling
 * that has a value in the topic. */
static void track_spelling(struct registry_state *state, struct record *r,
                           struct wire_bytes bytes, bool tombstone)
{
    if (r->key.type > KEY_MODE) {
        return;
    }
    struct wire_bytes usual = record_key_write(&r->key, &r->arena);
    struct wire_str text = {(const char *)bytes.p, bytes.n};
    if (tombstone) {
        tree_remove(&state->indexes[INDEX_SPELLINGS],
                    &(struct stored_text){.key = r->key, .text = text});
    } else if (!wire_str_equal(
                   text, (struct wire_str){(const char *)usual.p, usual.n})) {
        put_new(state, INDEX_SPELLINGS, stored_text_new(&r->key, text));
    }
}

static bool apply_record(struct registry_state *state, struct record *r,
                         int64_t offset, struct wire_bytes key,
                         struct wire_bytes value)
{
    if (!record_key_read(key, &r->arena, &r->key)) {
        return false;
    }
    enum key_type type = r->key.type;
    bool tombstone = value.n < 0;
    /* Such a write lost a race in Redpanda, which never acknowledged it. */
    bool lost = !tombstone && r->key.seq >= 0 && r->key.seq != offset;
    state->stats.unknown_records += type == KEY_UNKNOWN;
    if (lost || type == KEY_NOOP || type == KEY_CONTEXT ||
        type == KEY_UNKNOWN) {
        return true;
    }
    track_spelling(state, r, key, tombstone);
    return (tombstone ||
            json_in_parse(value.p, (size_t)value.n, &r->value, NULL)) &&
           apply_value(state, r);
}

void registry_state_apply(struct registry_state *state, int64_t offset,
                          struct wire_bytes key, struct wire_bytes value)
{
    ASSERT(offset > state->stats.last_offset);
    struct record r = {0};
    if (!apply_record(state, &r, offset, key, value) &&
        state->stats.unreadable++ == 0) {
        state->stats.first_unreadable_offset = offset;
    }
    state->stats.last_offset = offset;
    arena_free(&r.arena);
}
