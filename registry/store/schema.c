#include "registry/store/schema.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/codec/be.h"
#include "base/md5.h"
#include "registry/store/annotations.h"

/* ---- GUIDs --------------------------------------------------------------- */
static void append_text(struct buffer *out, struct wire_str text)
{
    buffer_append(out, text.p, (size_t)text.n);
}

struct uuid registry_guid(const struct registry_schema *schema,
                          struct arena *arena)
{
    struct buffer input = {0};
    append_text(&input, schema->text);
    for (int32_t i = 0; i < schema->n_references; i++) {
        const struct registry_reference *r = &schema->references[i];
        append_text(&input, r->name);
        append_text(&input, r->subject);
        put_i32(buffer_reserve(&input, 4), r->version);
        buffer_added(&input, 4);
    }
    annotations_hash_input(schema, arena, &input);
    struct uuid guid;
    md5_hash(input.data, input.size, guid.b);
    buffer_free(&input);
    return guid;
}

static bool dash_precedes(size_t byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

bool registry_guid_read(struct wire_str text, struct uuid *out)
{
    const char *p = text.p;
    for (size_t i = 0; text.n == 36 && i < sizeof out->b; i++, p += 2) {
        if ((dash_precedes(i) && *p++ != '-') || !isxdigit((uint8_t)p[0]) ||
            !isxdigit((uint8_t)p[1])) {
            return false;
        }
        out->b[i] = (uint8_t)strtoul((char[]){p[0], p[1], '\0'}, NULL, 16);
    }
    return text.n == 36;
}

void registry_guid_format(const struct uuid *guid, char out[REGISTRY_GUID_SIZE])
{
    static const char hex[] = "0123456789abcdef";
    char *p = out;
    for (size_t i = 0; i < sizeof guid->b; i++) {
        if (dash_precedes(i)) {
            *p++ = '-';
        }
        *p++ = hex[guid->b[i] >> 4];
        *p++ = hex[guid->b[i] & 15];
    }
    *p = '\0';
}

void registry_guid_write(struct json_out *out, const struct uuid *guid)
{
    char text[REGISTRY_GUID_SIZE];
    registry_guid_format(guid, text);
    json_out_text(out, "guid", text);
}

/* ---- reading ------------------------------------------------------------- */
void version_fields_read(struct json_in object, struct version_fields *fields,
                         struct buffer *unknown)
{
    static const char names[] =
        "subject|version|id|schema|deleted|schemaType|references|metadata|"
        "ruleSet|guid|md5";
    struct json_in *const slots[] = {
        &fields->subject,    &fields->version,  &fields->id,
        &fields->schema,     &fields->deleted,  &fields->type,
        &fields->references, &fields->metadata, &fields->rule_set,
        &fields->guid,       &fields->md5};
    *fields = (struct version_fields){0};
    struct json_in name, value = {0};
    while (json_in_type(object) == JSON_IN_OBJECT &&
           json_in_next(object, &name, &value)) {
        int i = json_in_choice(name, names);
        if (!json_in_is_set(value)) {
            continue;
        }
        if (i >= 0) {
            *slots[i] = value;
        } else if (unknown != NULL) {
            buffer_append(unknown, ",", 1);
            buffer_append(unknown, name.p,
                          (size_t)(value.p - name.p) + value.n);
        }
    }
}

bool registry_references_read(struct json_in list, struct arena *arena,
                              struct registry_schema *out)
{
    int32_t n = json_in_count(list);
    if (n == 0) {
        return list.p == NULL || json_in_type(list) == JSON_IN_ARRAY;
    }
    struct registry_reference *r = arena_array(arena, (size_t)n, sizeof *r);
    out->references = r;
    out->n_references = n;
    for (struct json_in item = {0}; json_in_next(list, NULL, &item); r++) {
        int64_t version;
        if (!json_in_string(json_in_get(item, "name"), arena, &r->name) ||
            !json_in_string(json_in_get(item, "subject"), arena, &r->subject) ||
            !json_in_int(json_in_get(item, "version"), REGISTRY_LATEST,
                         INT32_MAX, &version)) {
            return false;
        }
        r->version = (int32_t)version;
    }
    return json_in_type(list) == JSON_IN_ARRAY;
}

static bool read_guid(const struct version_fields *fields, struct arena *arena,
                      struct uuid *out)
{
    struct wire_bytes md5;
    struct wire_str text;
    if (json_in_base64(fields->md5, arena, &md5) && md5.n == MD5_SIZE) {
        memcpy(out->b, md5.p, MD5_SIZE);
        return true;
    }
    return json_in_string(fields->guid, arena, &text) &&
           registry_guid_read(text, out);
}

static bool is_object_or_absent(struct json_in value)
{
    return value.p == NULL || json_in_type(value) == JSON_IN_OBJECT;
}

const char *registry_schema_read(const struct version_fields *fields,
                                 struct arena *arena,
                                 struct registry_schema *out)
{
    *out = (struct registry_schema){.metadata = fields->metadata,
                                    .rule_set = fields->rule_set};
    if (!json_in_string(fields->schema, arena, &out->text)) {
        return "`schema` must be a string";
    }
    if (fields->type.p != NULL &&
        !json_in_string(fields->type, arena, &out->type)) {
        return "`schemaType` must be a string";
    }
    if (out->type.n == 0) {
        out->type = WIRE_STR("AVRO");
    }
    if (!registry_references_read(fields->references, arena, out)) {
        return "`references` must be a list of objects with a name, a subject "
               "and a version";
    }
    if (!is_object_or_absent(out->metadata) ||
        !is_object_or_absent(out->rule_set)) {
        return "`metadata` and `ruleSet` must be objects";
    }
    if (!read_guid(fields, arena, &out->guid)) {
        out->guid = registry_guid(out, arena);
    }
    return NULL;
}

bool registry_schema_equal(const struct registry_schema *a,
                           const struct registry_schema *b, struct arena *arena)
{
    if (!wire_str_equal(a->type, b->type) ||
        !wire_str_equal(a->text, b->text) ||
        a->n_references != b->n_references) {
        return false;
    }
    for (int32_t i = 0; i < a->n_references; i++) {
        const struct registry_reference *x = &a->references[i];
        const struct registry_reference *y = &b->references[i];
        if (x->version != y->version || !wire_str_equal(x->name, y->name) ||
            !wire_str_equal(x->subject, y->subject)) {
            return false;
        }
    }
    return annotations_equal(a, b, arena);
}

/* ---- writing ------------------------------------------------------------- */
static void write_contents(struct json_out *out,
                           const struct registry_schema *schema)
{
    if (schema->n_references > 0) {
        json_out_array(out, "references");
        for (int32_t i = 0; i < schema->n_references; i++) {
            json_out_object(out, NULL);
            json_out_str(out, "name", schema->references[i].name);
            json_out_str(out, "subject", schema->references[i].subject);
            json_out_int(out, "version", schema->references[i].version);
            json_out_end(out);
        }
        json_out_end(out);
    }
    if (schema->metadata.p != NULL) {
        json_out_value(out, "metadata", schema->metadata);
    }
    if (schema->rule_set.p != NULL) {
        json_out_value(out, "ruleSet", schema->rule_set);
    }
    json_out_str(out, "schema", schema->text);
}

void registry_schema_write(struct json_out *out,
                           const struct registry_schema *schema)
{
    json_out_str(out, "schemaType", schema->type);
    write_contents(out, schema);
}

void registry_schema_write_stored(struct json_out *out,
                                  const struct registry_schema *schema)
{
    if (!wire_str_is(schema->type, "AVRO")) {
        json_out_str(out, "schemaType", schema->type);
    }
    write_contents(out, schema);
}

void registry_version_write(struct json_out *out,
                            const struct registry_version *version,
                            const struct registry_schema *schema)
{
    json_out_str(out, "subject", version->subject);
    json_out_int(out, "version", version->version);
    json_out_int(out, "id", version->id);
    registry_guid_write(out, &schema->guid);
    registry_schema_write(out, schema);
    if (version->deleted) {
        json_out_bool(out, "deleted", true);
    }
}
