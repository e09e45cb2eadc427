/* Finds a version's parsed schema, and calls its format. A schema that is too
 * large for the cache, or invalid, is not parsed again for each record. */
#include "registry/decode/decoder.h"

#include "base/mem.h"
#include "registry/store/parsed.h"

#define HELD_MAX 16
#define HELD_BYTES_MAX ((size_t)32 << 20)

struct held_schema {
    const struct registry_state *state; /* retained */
    const struct registry_version *version;
    const struct parsed_schema *parsed; /* pinned; NULL: see `error` */
    const char *error;
};

struct record_decoder {
    struct registry_cache *cache;
    int n_held;
    struct held_schema held[HELD_MAX];
    struct arena errors;  /* of `held` */
    struct arena scratch; /* of the last record */
};

const char *found_schema_type(const struct found_schema *schema)
{
    const struct schema_format *format =
        schema->version != NULL
            ? schema_format_find(schema->version->schema->type)
            : NULL;
    return format != NULL ? format->name : NULL;
}

struct record_decoder *record_decoder_new(void)
{
    struct record_decoder *d = mem_zalloc(sizeof *d);
    d->cache = registry_cache_new(LIMIT_REGISTRY_CACHE);
    return d;
}

void record_decoder_free(struct record_decoder *d)
{
    if (d != NULL) {
        record_decoder_release(d);
        registry_cache_free(d->cache);
        mem_free(d);
    }
}

bool record_decoder_is_full(const struct record_decoder *d)
{
    /* A key's and a value's schema always fit. */
    return d->n_held == HELD_MAX ||
           (d->n_held > 2 && registry_cache_bytes(d->cache) > HELD_BYTES_MAX);
}

void record_decoder_release(struct record_decoder *d)
{
    while (d->n_held > 0) {
        registry_state_release(d->held[--d->n_held].state);
    }
    registry_cache_unpin(d->cache);
    arena_free(&d->errors);
    arena_free(&d->scratch);
}

static const struct held_schema *hold(struct record_decoder *d,
                                      const struct found_schema *schema)
{
    for (struct held_schema *h = d->held; h < d->held + d->n_held; h++) {
        if (h->version == schema->version && h->state == schema->state) {
            return h;
        }
    }
    if (record_decoder_is_full(d)) {
        record_decoder_release(d);
    }
    struct held_schema *h = &d->held[d->n_held++];
    *h = (struct held_schema){.state = registry_state_retain(schema->state),
                              .version = schema->version};
    h->parsed = registry_cache_parse(d->cache, h->state, h->version, &d->errors,
                                     &h->error);
    return h;
}

/* Returns NULL, and sets `*error`, if the schema cannot be used. */
static const struct parsed_schema *begin_record(
    struct record_decoder *d, const struct found_schema *schema,
    const char **error)
{
    arena_free(&d->scratch);
    if (schema->version == NULL) {
        *error = schema->error;
        return NULL;
    }
    const struct held_schema *h = hold(d, schema);
    *error = h->error;
    return h->parsed;
}

const char *record_decode(struct record_decoder *d,
                          const struct found_schema *schema,
                          struct wire_bytes payload, size_t max_size,
                          struct buffer *out)
{
    const char *error;
    size_t start = out->size;
    const struct parsed_schema *parsed = begin_record(d, schema, &error);
    if (parsed == NULL || !parsed->format->decode(parsed, payload, max_size,
                                                  out, &d->scratch, &error)) {
        return error;
    }
    /* A JSON Schema payload may have line breaks between its tokens. */
    for (size_t i = start; i < out->size; i++) {
        if (out->data[i] == '\n' || out->data[i] == '\r') {
            out->data[i] = ' ';
        }
    }
    return NULL;
}

struct record_notes record_notes_of(struct record_decoder *d,
                                    const struct found_schema *schema,
                                    struct wire_bytes payload)
{
    const char *error;
    const struct parsed_schema *parsed = begin_record(d, schema, &error);
    return parsed != NULL && parsed->format->paths != NULL
               ? parsed->format->paths->notes(parsed, payload, &d->scratch)
               : (struct record_notes){0};
}

const char *record_encode(struct record_decoder *d,
                          const struct found_schema *schema,
                          const char *message, struct json_in value,
                          struct buffer *out)
{
    const char *error;
    const struct parsed_schema *parsed = begin_record(d, schema, &error);
    return parsed != NULL && parsed->format->encode(parsed, message, value, out,
                                                    &d->scratch, &error)
               ? NULL
               : error;
}
