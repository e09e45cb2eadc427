/* An entry is found by the address of its stored schema, which it retains.
 * References are resolved again at every use, because a later snapshot may
 * resolve them differently. */
#include "registry/store/parsed.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/hash.h"
#include "registry/store/state_impl.h"

struct entry {
    const struct stored_schema *schema;
    struct arena arena;
    const struct parsed_schema *parsed;
    struct entry **imports; /* one for each reference */
    /* The table, the pins, and the entries that import this one. */
    unsigned users;
    uint64_t walk;             /* the last one that has resolved the entry */
    struct entry *prev, *next; /* least recently used first */
    UT_hash_handle hh;
};

struct registry_cache {
    struct entry *table, *by_use;
    size_t bytes, max_bytes;
    uint64_t walks;
    int64_t text_parsed;
    struct buffer pins; /* of struct entry * */
};

/* The resolution of one schema's direct and indirect references. */
struct walk {
    struct registry_cache *cache;
    const struct registry_state *state;
    struct arena *arena;
    int depth, n_schemas;
    size_t bytes;        /* of the references' texts */
    size_t parsed_bytes; /* of their entries */
    const char *error;
};

/* ---- entries ------------------------------------------------------------- */
static size_t entry_bytes(const struct entry *e)
{
    return sizeof *e + e->arena.held;
}

static void entry_release(struct registry_cache *cache, struct entry *e)
{
    ASSERT(e->users > 0);
    if (--e->users > 0) {
        return;
    }
    for (int32_t i = 0; i < e->schema->pub.n_references; i++) {
        entry_release(cache, e->imports[i]);
    }
    ASSERT(cache->bytes >= entry_bytes(e));
    cache->bytes -= entry_bytes(e);
    tree_item_release(e->schema);
    arena_free(&e->arena);
    mem_free(e);
}

static void evict(struct registry_cache *cache, struct entry *e)
{
    HASH_DEL(cache->table, e);
    DL_DELETE(cache->by_use, e);
    entry_release(cache, e);
}

static void pin(struct registry_cache *cache, struct entry *e)
{
    ASSERT(e->users > 0);
    e->users++;
    buffer_append(&cache->pins, &e, sizeof(struct entry *));
    DL_DELETE(cache->by_use, e);
    DL_APPEND(cache->by_use, e);
}

size_t registry_cache_mark(const struct registry_cache *cache)
{
    return cache->pins.size;
}

void registry_cache_unpin_to(struct registry_cache *cache, size_t mark)
{
    ASSERT(mark % sizeof(struct entry *) == 0);
    while (cache->pins.size > mark) {
        struct entry *e;
        cache->pins.size -= sizeof(struct entry *);
        memcpy(&e, cache->pins.data + cache->pins.size, sizeof(struct entry *));
        entry_release(cache, e);
    }
    while (cache->bytes > cache->max_bytes && cache->by_use != NULL) {
        evict(cache, cache->by_use);
    }
}

void registry_cache_unpin(struct registry_cache *cache)
{
    registry_cache_unpin_to(cache, 0);
}

struct registry_cache *registry_cache_new(size_t max_bytes)
{
    struct registry_cache *cache = mem_zalloc(sizeof *cache);
    cache->max_bytes = max_bytes;
    return cache;
}

size_t registry_cache_bytes(const struct registry_cache *cache)
{
    return cache->bytes;
}

int64_t registry_cache_text_parsed(const struct registry_cache *cache)
{
    return cache->text_parsed;
}

void registry_cache_free(struct registry_cache *cache)
{
    if (cache != NULL) {
        cache->max_bytes = 0;
        registry_cache_unpin(cache);
        ASSERT(cache->bytes == 0);
        buffer_free(&cache->pins);
        mem_free(cache);
    }
}

/* ---- resolving ----------------------------------------------------------- */
static struct entry *resolve(struct walk *w, const struct registry_version *v);

static struct entry *resolve_reference(struct walk *w, struct wire_str context,
                                       struct wire_str type,
                                       const struct registry_reference *r)
{
    const struct registry_version *target =
        registry_referenced(w->state, context, r, w->arena);
    if (target != NULL && wire_str_equal(target->schema->type, type)) {
        return resolve(w, target);
    }
    w->error = arena_printf(
        w->arena,
        "The reference '%.*s' names version %d of subject '%.*s', which %s.",
        REGISTRY_STR(r->name), (int)r->version, REGISTRY_STR(r->subject),
        target == NULL ? "does not exist" : "has another schema type");
    return NULL;
}

/* Returns the pinned entries of the schema's references, or NULL. */
static struct entry **resolve_references(struct walk *w,
                                         struct wire_str context,
                                         const struct registry_schema *schema)
{
    struct entry **imports = arena_array(w->arena, (size_t)schema->n_references,
                                         sizeof(struct entry *));
    if (++w->depth > LIMIT_SCHEMA_DEPTH) {
        w->error = arena_printf(w->arena,
                                "The references are circular, or nested more "
                                "than %d levels deep.",
                                LIMIT_SCHEMA_DEPTH);
        return NULL;
    }
    for (int32_t i = 0; i < schema->n_references; i++) {
        imports[i] =
            resolve_reference(w, context, schema->type, &schema->references[i]);
        if (imports[i] == NULL) {
            return NULL;
        }
    }
    w->depth--;
    return imports;
}

static struct schema_source source_of(const struct registry_schema *schema,
                                      struct entry *const *entries,
                                      struct arena *arena)
{
    int32_t n = schema->n_references;
    struct schema_import *imports =
        arena_array(arena, (size_t)n, sizeof *imports);
    for (int32_t i = 0; i < n; i++) {
        imports[i] = (struct schema_import){schema->references[i].name,
                                            entries[i]->parsed};
    }
    return (struct schema_source){
        .text = schema->text, .imports = imports, .n_imports = n};
}

static struct entry *parse(struct walk *w, const struct registry_version *v,
                           struct entry *const *imports)
{
    const struct schema_format *format = schema_format_find(v->schema->type);
    const char *why = "Its schema type is not supported.";
    struct entry *e = mem_zalloc(sizeof *e);
    struct schema_source source = source_of(v->schema, imports, &e->arena);
    w->cache->text_parsed += v->schema->text.n;
    e->parsed = format != NULL ? format->parse(&source, &e->arena, &why) : NULL;
    if (e->parsed == NULL) {
        w->error = arena_printf(
            w->arena, "Version %d of subject '%.*s' cannot be parsed. %s",
            (int)v->version, REGISTRY_STR(v->subject), why);
        arena_free(&e->arena);
        mem_free(e);
        return NULL;
    }
    e->imports = arena_copy(&e->arena, imports,
                            (size_t)source.n_imports * sizeof(struct entry *));
    for (int32_t i = 0; i < source.n_imports; i++) {
        imports[i]->users++;
    }
    e->schema = tree_item_retain(stored_schema_of(v));
    e->users = 1;
    w->cache->bytes += entry_bytes(e);
    HASH_ADD_PTR(w->cache->table, schema, e);
    DL_APPEND(w->cache->by_use, e);
    return e;
}

static bool within_limits(struct walk *w, const struct registry_schema *schema)
{
    if (w->depth == 0) {
        return true; /* the schema itself, and not a reference */
    }
    w->bytes += (size_t)schema->text.n;
    if (++w->n_schemas > LIMIT_SCHEMA_REFERENCES ||
        w->bytes > LIMIT_REGISTRY_REFERENCED_BYTES) {
        w->error = arena_printf(w->arena,
                                "The direct and indirect references exceed %d "
                                "schemas or %zu MiB.",
                                LIMIT_SCHEMA_REFERENCES,
                                LIMIT_REGISTRY_REFERENCED_BYTES >> 20);
    }
    return w->error == NULL;
}

/* A short text can take much memory, as with regular expressions. */
static bool fits_in_memory(struct walk *w, const struct entry *e)
{
    w->parsed_bytes += w->depth > 0 ? entry_bytes(e) : 0;
    if (w->parsed_bytes > LIMIT_REGISTRY_REFERENCED_MEMORY) {
        w->error = arena_printf(w->arena,
                                "The direct and indirect references need more "
                                "than %zu MiB of memory.",
                                LIMIT_REGISTRY_REFERENCED_MEMORY >> 20);
    }
    return w->error == NULL;
}

static struct entry *resolve(struct walk *w, const struct registry_version *v)
{
    const struct stored_schema *schema = stored_schema_of(v);
    struct entry *e;
    HASH_FIND_PTR(w->cache->table, &schema, e);
    if (e != NULL && e->walk == w->cache->walks) {
        return e;
    }
    struct entry **imports =
        within_limits(w, v->schema)
            ? resolve_references(w, subject_context(v->subject), v->schema)
            : NULL;
    if (imports == NULL) {
        return NULL;
    }
    size_t size = (size_t)v->schema->n_references * sizeof(struct entry *);
    if (e != NULL && memcmp(e->imports, imports, size) != 0) {
        evict(w->cache, e);
        e = NULL;
    }
    e = e != NULL ? e : parse(w, v, imports);
    if (e != NULL) {
        e->walk = w->cache->walks;
        pin(w->cache, e);
    }
    return e != NULL && fits_in_memory(w, e) ? e : NULL;
}

const struct parsed_schema *registry_cache_parse(
    struct registry_cache *cache, const struct registry_state *state,
    const struct registry_version *version, struct arena *arena,
    const char **error)
{
    struct arena scratch = {0};
    struct walk w = {.cache = cache, .state = state, .arena = &scratch};
    cache->walks++;
    const struct entry *e = resolve(&w, version);
    if (e == NULL) {
        *error = arena_strdup(arena, w.error);
    }
    arena_free(&scratch);
    return e != NULL ? e->parsed : NULL;
}

bool registry_cache_source(struct registry_cache *cache,
                           const struct registry_state *state,
                           struct wire_str context,
                           const struct registry_schema *schema,
                           struct arena *arena, struct schema_source *out,
                           const char **error)
{
    struct walk w = {.cache = cache, .state = state, .arena = arena};
    cache->walks++;
    struct entry **imports = resolve_references(&w, context, schema);
    if (imports == NULL) {
        *error = w.error;
        return false;
    }
    *out = source_of(schema, imports, arena);
    return true;
}
