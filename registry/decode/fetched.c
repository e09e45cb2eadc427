/* Each response becomes a record of the schemas topic, applied to a private
 * state. The store then resolves references, with its limits and its cache. */
#include "registry/decode/fetched.h"

#include <stdio.h>

#include "auth/oauth/https_get.h"
#include "base/mem.h"
#include "registry/format/name_table.h"
#include "registry/store/key.h"
#include "registry/store/limits.h"
#include "registry/store/schema.h"

/* The copy stores a response by id under this, the id and the reader's subject.
 * No reference reaches it, because it has a control character. */
#define ID_SUBJECT_PREFIX "id\t"
/* Enough to fetch all references again after the copy has been dropped. */
#define REQUESTS_MAX (2 * (LIMIT_SCHEMA_REFERENCES + 1))

struct fetched_schemas {
    struct registry_state *state;
    const struct registry_state *snapshot;
    int32_t n_records; /* also the last id; the registry's ids are not kept */
    uint64_t since_ms;
};

static void start_empty(struct fetched_schemas *f)
{
    registry_state_release(f->snapshot);
    registry_state_release(f->state);
    f->state = registry_state_new();
    f->snapshot = registry_state_snapshot(f->state);
    f->n_records = 0;
}

struct fetched_schemas *fetched_schemas_new(void)
{
    struct fetched_schemas *f = mem_zalloc(sizeof *f);
    start_empty(f);
    return f;
}

void fetched_schemas_free(struct fetched_schemas *f)
{
    if (f != NULL) {
        registry_state_release(f->snapshot);
        registry_state_release(f->state);
        mem_free(f);
    }
}

/* ---- the next request ---------------------------------------------------- */
static void fail(struct schema_lookup *l, const char *why)
{
    l->found = (struct found_schema){.error = why};
    l->path = NULL;
}

static void request(struct schema_lookup *l, const char *path,
                    struct wire_str subject, int32_t version)
{
    l->path = path;
    l->wanted_subject = (struct wire_str){
        arena_copy(l->arena, subject.p, (size_t)subject.n), subject.n};
    l->wanted_version = version;
    if (++l->n_requests > REQUESTS_MAX) {
        fail(l, "The schema has too many references.");
    }
}

/* A proxy in front of the registry may resolve ".." after unescaping. */
static bool is_safe_subject(struct wire_str subject)
{
    for (int32_t i = 0; i < subject.n; i++) {
        if ((uint8_t)subject.p[i] < ' ') {
            return false;
        }
    }
    return subject.n > 0 && subject.n <= LIMIT_REGISTRY_SUBJECT &&
           memmem(subject.p, (size_t)subject.n, "..", 2) == NULL;
}

/* Includes soft-deleted versions, which old records still need. */
static void request_version(struct schema_lookup *l, struct wire_str subject,
                            int32_t version)
{
    const char *which =
        version == REGISTRY_LATEST
            ? "latest"
            : arena_printf(l->arena, "%d?deleted=true", version);
    request(l,
            arena_printf(l->arena, "/subjects/%s/versions/%s",
                         https_url_escape(l->arena, subject), which),
            subject, version);
}

/* A schema whose references are yet to be checked. */
struct visit {
    const struct registry_version *version;
    struct visit *next;
};

/* Returns the referenced version, or NULL after a request or a failure. */
static const struct registry_version *find_reference(
    const struct fetched_schemas *f, struct schema_lookup *l,
    const struct registry_version *from, int32_t index, struct arena *scratch)
{
    const struct registry_reference *r = &from->schema->references[index];
    struct wire_str context = subject_context(from->subject);
    if (!is_safe_subject(r->subject)) {
        fail(l, "A reference of the schema has an invalid subject.");
        return NULL;
    }
    const struct registry_version *target =
        registry_referenced(f->snapshot, context, r, scratch);
    if (target == NULL) {
        request_version(l, subject_qualify(context, r->subject, scratch),
                        r->version);
    }
    return target;
}

/* Whether the copy has all direct and indirect references of `root`. */
static bool has_references(const struct fetched_schemas *f,
                           struct schema_lookup *l,
                           const struct registry_version *root,
                           struct arena *scratch)
{
    struct name_table seen = {0};
    struct visit first = {root, NULL}, *last = &first;
    for (const struct visit *v = &first; v != NULL; v = v->next) {
        for (int32_t i = 0; i < v->version->schema->n_references; i++) {
            const struct registry_version *target =
                find_reference(f, l, v->version, i, scratch);
            if (target == NULL) {
                return false;
            }
            struct wire_str id = {(const char *)&target->id, sizeof target->id};
            if (name_table_add(&seen, id, l, scratch) == NULL) {
                last = last->next = arena_zalloc(scratch, sizeof *last);
                last->version = target;
            }
        }
    }
    return true;
}

static const struct registry_version *find_root(const struct fetched_schemas *f,
                                                struct schema_lookup *l)
{
    const struct registry_version *root;
    if (l->subject.n > 0) {
        root = registry_find(f->snapshot, l->subject, l->version, true);
        if (root == NULL) {
            request_version(l, l->subject, l->version);
        }
        return root;
    }
    struct wire_str reader =
        l->id.number > 0 && l->reader.n > 0 ? l->reader : WIRE_STR("");
    char id[SCHEMA_ID_TEXT_SIZE], name[LIMIT_REGISTRY_SUBJECT];
    schema_id_format(&l->id, id);
    snprintf(name, sizeof name, ID_SUBJECT_PREFIX "%s\t%.*s", id,
             REGISTRY_STR(reader));
    root = registry_find(f->snapshot, wire_str_of(name), 1, true);
    if (root == NULL) {
        request(l,
                arena_printf(
                    l->arena, "/schemas/%s/%s%s%s",
                    l->id.number > 0 ? "ids" : "guids", id,
                    reader.n > 0 ? "?subject=" : "",
                    reader.n > 0 ? https_url_escape(l->arena, reader) : ""),
                wire_str_of(name), 1);
    }
    return root;
}

static bool find(const struct fetched_schemas *f, struct schema_lookup *l)
{
    struct arena scratch = {0};
    l->path = NULL;
    const struct registry_version *root = find_root(f, l);
    if (root != NULL && has_references(f, l, root, &scratch)) {
        l->found = (struct found_schema){f->snapshot, root, NULL};
    }
    arena_free(&scratch);
    return l->path == NULL;
}

bool fetched_schemas_find(struct fetched_schemas *f, struct schema_lookup *l,
                          uint64_t now_ms)
{
    if (now_ms > f->since_ms + LIMIT_FETCHED_MS) {
        start_empty(f);
        f->since_ms = now_ms;
    }
    return find(f, l);
}

/* ---- responses ----------------------------------------------------------- */
static void apply(struct fetched_schemas *f, struct registry_version version,
                  struct arena *scratch)
{
    struct record_key key = {KEY_SCHEMA, version.subject, version.version, -1};
    struct json_out value = {0};
    if (registry_state_stats(f->state)->bytes > LIMIT_FETCHED_BYTES) {
        start_empty(f);
    }
    version.id = ++f->n_records;
    json_out_object(&value, NULL);
    registry_version_write(&value, &version, version.schema);
    json_out_end(&value);
    registry_state_apply(
        f->state, f->n_records, record_key_write(&key, scratch),
        (struct wire_bytes){value.text.data, (int32_t)value.text.size});
    json_out_reset(&value);
    registry_state_release(f->snapshot);
    f->snapshot = registry_state_snapshot(f->state);
}

/* The copy may store a schema outside the context of the response's subject,
 * which is that of its references. */
static void qualify_references(struct registry_schema *schema,
                               struct json_in subject, struct arena *scratch)
{
    struct wire_str name;
    if (schema->n_references == 0 || !json_in_string(subject, scratch, &name)) {
        return;
    }
    struct registry_reference *references =
        arena_copy(scratch, schema->references,
                   (size_t)schema->n_references * sizeof *references);
    for (int32_t i = 0; i < schema->n_references; i++) {
        if (subject_context(name).n > 0 &&
            subject_name(references[i].subject).n == references[i].subject.n) {
            references[i].subject = subject_qualify(
                subject_context(name), references[i].subject, scratch);
        }
    }
    schema->references = references;
}

static bool store(struct fetched_schemas *f, const struct schema_lookup *l,
                  struct json_in response, struct arena *scratch)
{
    struct version_fields all;
    struct registry_schema schema;
    struct buffer unknown = {0};
    int64_t number = l->wanted_version;
    version_fields_read(response, &all, &unknown);
    buffer_free(&unknown);
    struct version_fields needed = {
        .type = all.type, .references = all.references, .schema = all.schema};
    if (registry_schema_read(&needed, scratch, &schema) != NULL ||
        (number == REGISTRY_LATEST &&
         !json_in_int(all.version, 1, INT32_MAX, &number))) {
        return false;
    }
    qualify_references(&schema, all.subject, scratch);
    apply(f,
          (struct registry_version){.subject = l->wanted_subject,
                                    .version = (int32_t)number,
                                    .schema = &schema},
          scratch);
    return registry_find(f->snapshot, l->wanted_subject, (int32_t)number,
                         true) != NULL;
}

bool fetched_schemas_add(struct fetched_schemas *f, struct schema_lookup *l,
                         struct json_in response)
{
    struct arena scratch = {0};
    bool stored = store(f, l, response, &scratch);
    arena_free(&scratch);
    if (!stored) {
        fail(l, arena_printf(l->arena,
                             "The schema registry's response to %s is not a "
                             "schema.",
                             l->path));
    }
    return !stored || find(f, l);
}
