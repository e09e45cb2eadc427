#include <math.h>
#include <stdlib.h>

#include "http/console/message_json.h"
#include "http/limits.h"

#define NAME_SHOWN_MAX 64

struct reader {
    struct arena *arena;
    int version;
    int32_t elements; /* total elements in all arrays so far */
    const char *why;  /* the first error, which is the innermost */
};

static const char *const expected[] = {
    [CODEC_BOOL] = "true or false",
    [CODEC_I8] = "an 8-bit integer",
    [CODEC_I16] = "a 16-bit integer",
    [CODEC_U16] = "an unsigned 16-bit integer",
    [CODEC_I32] = "a 32-bit integer",
    [CODEC_I64] = "a 64-bit integer",
    [CODEC_F64] = "a finite number",
    [CODEC_UUID] = "an id of 22 characters",
    [CODEC_STRING] = "a string of at most 32767 bytes",
    [CODEC_BYTES] = "a base64 string",
    [CODEC_RECORDS] = "no value",
    [CODEC_STRUCT] = "an object",
};

static bool fail(struct reader *r, const char *name, const char *wanted)
{
    if (r->why == NULL) {
        r->why = arena_printf(r->arena, "expected %s in %s", wanted, name);
    }
    return false;
}

static bool read_integer(enum codec_kind kind, struct json_in json, void *out)
{
    int64_t n = 0;
    if (!json_in_int(json, INT64_MIN, INT64_MAX, &n)) {
        return false;
    }
    if (kind == CODEC_I8 && n >= INT8_MIN && n <= INT8_MAX) {
        *(int8_t *)out = (int8_t)n;
    } else if (kind == CODEC_I16 && n >= INT16_MIN && n <= INT16_MAX) {
        *(int16_t *)out = (int16_t)n;
    } else if (kind == CODEC_U16 && n >= 0 && n <= UINT16_MAX) {
        *(uint16_t *)out = (uint16_t)n;
    } else if (kind == CODEC_I32 && n >= INT32_MIN && n <= INT32_MAX) {
        *(int32_t *)out = (int32_t)n;
    } else if (kind == CODEC_I64) {
        *(int64_t *)out = n;
    } else {
        return false;
    }
    return true;
}

static bool read_double(struct reader *r, struct json_in json, double *out)
{
    if (json_in_type(json) != JSON_IN_NUMBER) {
        return false;
    }
    *out = strtod(arena_printf(r->arena, "%.*s", (int)json.n, json.p), NULL);
    return isfinite(*out);
}

static bool read_struct(struct reader *r, const struct codec_struct *type,
                        struct json_in json, void *out);

static bool read_value(struct reader *r, const struct codec_field *f,
                       struct json_in json, void *out)
{
    struct wire_str text;
    switch ((enum codec_kind)f->kind) {
        case CODEC_BOOL:
            return json_in_bool(json, out);
        case CODEC_I8:
        case CODEC_I16:
        case CODEC_U16:
        case CODEC_I32:
        case CODEC_I64:
            return read_integer((enum codec_kind)f->kind, json, out);
        case CODEC_F64:
            return read_double(r, json, out);
        case CODEC_UUID:
            return json_in_string(json, r->arena, &text) &&
                   text.n == UUID_TEXT_SIZE - 1 && uuid_parse(text.p, out);
        case CODEC_STRING:
            return json_in_string(json, r->arena, out) &&
                   ((struct wire_str *)out)->n <= INT16_MAX;
        case CODEC_BYTES:
            return json_in_base64(json, r->arena, out);
        case CODEC_STRUCT:
            return read_struct(r, f->type, json, out);
        case CODEC_RECORDS:
            break;
    }
    return false;
}

static bool read_array(struct reader *r, const struct codec_field *f,
                       struct json_in json, uint8_t *object)
{
    if (json_in_type(json) != JSON_IN_ARRAY) {
        return fail(r, f->name, "an array");
    }
    int32_t n = json_in_count(json);
    if (n > LIMIT_ADMIN_ELEMENTS - r->elements) {
        r->why = arena_printf(r->arena, "its arrays have more than %d elements",
                              LIMIT_ADMIN_ELEMENTS);
        return false;
    }
    r->elements += n;
    size_t size = codec_element_size(f);
    uint8_t *element = arena_array(r->arena, (size_t)n, size);
    memcpy(object + f->offset, &element, sizeof element);
    memcpy(object + f->count_offset, &n, sizeof n);
    for (struct json_in item = {0}; json_in_next(json, NULL, &item);
         element += size) {
        if (!read_value(r, f, item, element)) {
            return false;
        }
    }
    return true;
}

static bool set_null(const struct codec_field *f, uint8_t *object)
{
    void *value = object + f->offset;
    if (f->array) {
        memcpy(object + f->count_offset, &(int32_t){-1}, sizeof(int32_t));
    } else if (f->pointer) {
        memset(value, 0, sizeof(void *));
    } else if (f->kind == CODEC_STRING) {
        *(struct wire_str *)value = WIRE_NULL_STR;
    } else if (f->kind == CODEC_BYTES) {
        *(struct wire_bytes *)value = (struct wire_bytes){NULL, -1};
    } else {
        return false;
    }
    return true;
}

static bool read_field(struct reader *r, const struct codec_field *f,
                       struct json_in json, uint8_t *object)
{
    if (!json_in_is_set(json) && codec_in(f->nullable, r->version)) {
        return set_null(f, object);
    }
    if (f->array) {
        return read_array(r, f, json, object);
    }
    void *value = object + f->offset;
    if (f->pointer) {
        value = arena_alloc(r->arena, f->type->size);
        memcpy(object + f->offset, &value, sizeof value);
    }
    return read_value(r, f, json, value);
}

static const struct codec_field *find_field(const struct codec_struct *type,
                                            int version, struct json_in name)
{
    for (int i = 0; i < type->n_fields; i++) {
        const struct codec_field *f = &type->fields[i];
        if (codec_in(f->present, version) && json_in_is(name, f->name)) {
            return f;
        }
    }
    return NULL;
}

/* An unknown member is an error: a misspelled filter must not be ignored. */
static bool read_struct(struct reader *r, const struct codec_struct *type,
                        struct json_in json, void *out)
{
    if (json_in_type(json) != JSON_IN_OBJECT) {
        return false;
    }
    codec_init(&(struct codec_message){.body = type}, out);
    struct json_in name;
    for (struct json_in item = {0}; json_in_next(json, &name, &item);) {
        const struct codec_field *f = find_field(type, r->version, name);
        if (f == NULL) {
            int shown = name.n < NAME_SHOWN_MAX ? (int)name.n : NAME_SHOWN_MAX;
            r->why =
                arena_printf(r->arena, "unknown field %.*s", shown, name.p);
            return false;
        }
        if (!read_field(r, f, item, out)) {
            return fail(r, f->name, expected[f->kind]);
        }
    }
    return true;
}

void *message_from_json(const struct codec_message *m, int version,
                        struct json_in json, struct arena *arena,
                        const char **why)
{
    struct reader r = {.arena = arena, .version = version};
    void *message = arena_alloc(arena, m->body->size);
    bool valid = read_struct(&r, m->body, json, message) ||
                 fail(&r, "the body", expected[CODEC_STRUCT]);
    *why = r.why;
    return valid ? message : NULL;
}
