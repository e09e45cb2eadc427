/* The Protobuf format's entry points. */
#include "registry/protobuf/protobuf.h"

#include <ctype.h>

#include "base/digest.h"
#include "registry/limits.h"
#include "registry/protobuf/json.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/paths.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/symbols.h"
#include "registry/protobuf/wire.h"

/* The values of a record that its JSON may leave out, such as replaced ones. */
#define HIDDEN_VALUES 10000

static const struct pb_file *file_of(const struct parsed_schema *schema)
{
    return (const struct pb_file *)schema;
}

/* Frees the scratch arena. Returns whether the operation succeeded. */
static bool finish(struct pb_context *c, const char **error)
{
    arena_free(c->scratch);
    if (!pb_ok(c)) {
        *error = c->error;
    }
    return pb_ok(c);
}

/* ---- schemas ------------------------------------------------------------- */
/* No .proto file is valid base64, except for a comment. */
static bool decode_base64(struct pb_context *c, struct wire_str text,
                          struct wire_str *bytes)
{
    size_t size = (size_t)text.n, n;
    while (size > 0 && isspace((uint8_t)text.p[size - 1])) {
        size--;
    }
    char *decoded = arena_alloc(c->scratch, size);
    if (size == 0) {
        return pb_fail(c, 0, "The schema is empty.");
    }
    if (text.p[0] == '/' || !base64_read(text.p, size, decoded, size, &n)) {
        return false;
    }
    *bytes = (struct wire_str){decoded, (int32_t)n};
    return true;
}

static void link_and_validate(struct pb_context *c, struct pb_file *file,
                              const struct schema_source *source)
{
    c->values_left = LIMIT_PROTOBUF_OPTION_VALUES;
    if (pb_ok(c)) {
        pb_link(c, file, source);
    }
    if (pb_ok(c) && c->strict) {
        pb_validate(c, file);
    } else if (pb_ok(c) && c->is_new) {
        pb_validate_maps(c, file);
    }
}

static struct wire_str identity_of(struct pb_context *c,
                                   const struct pb_file *file)
{
    struct buffer identity = {0};
    pb_write_identity(file, false, &identity);
    return pb_take_buffer(c->scratch, &identity);
}

/* Schemas are stored as text, but a descriptor can say what text cannot, such
 * as a group whose message is declared elsewhere. */
static void check_printable(struct pb_context *c, const struct pb_file *file,
                            const struct schema_source *source)
{
    struct pb_context again = {.arena = c->scratch,
                               .scratch = c->scratch,
                               .strict = c->strict,
                               .values_left = LIMIT_PROTOBUF_OPTION_VALUES};
    struct buffer text = {0};
    pb_print(file, SCHEMA_STYLE_STORED, SCHEMA_ENTRIES_AS_SENT, &text);
    struct pb_file *copy = pb_parse(&again, pb_take_buffer(c->scratch, &text));
    link_and_validate(&again, copy, source);
    if (!pb_ok(&again) ||
        !wire_str_equal(identity_of(c, file), identity_of(c, copy))) {
        pb_fail(c, 0, "The schema cannot be written as a .proto file.%s%s",
                pb_ok(&again) ? "" : " ", pb_ok(&again) ? "" : again.error);
    }
}

/* The printed text is stored and parsed again, and can be the longer one. */
static void check_printed_size(struct pb_context *c, const struct pb_file *file,
                               enum schema_style style)
{
    struct buffer text = {0};
    pb_print(file, style, SCHEMA_ENTRIES_AS_SENT, &text);
    if (text.size > LIMIT_SCHEMA_BYTES) {
        pb_fail(c, 0, "The stored form of the schema exceeds %d bytes.",
                LIMIT_SCHEMA_BYTES);
    }
    buffer_free(&text);
}

static const struct parsed_schema *parse(const struct schema_source *source,
                                         struct arena *arena,
                                         const char **error)
{
    struct arena scratch = {0};
    struct pb_context c = {.arena = arena,
                           .scratch = &scratch,
                           .strict = source->strict && !source->lax,
                           .is_new = source->strict && source->lax,
                           .values_left = LIMIT_PROTOBUF_OPTION_VALUES};
    struct wire_str text = source->text.n > 0 ? source->text : WIRE_STR(""),
                    bytes;
    if (text.n > LIMIT_SCHEMA_BYTES) {
        *error = arena_printf(arena, "The schema is larger than %d bytes.",
                              LIMIT_SCHEMA_BYTES);
        return NULL;
    }
    int32_t mark = (int32_t)json_in_bom_size(text.p, (size_t)text.n);
    text = (struct wire_str){text.p + mark, text.n - mark};
    bool is_descriptor = decode_base64(&c, text, &bytes);
    struct pb_file *file =
        is_descriptor ? pb_read_descriptor(&c, bytes) : pb_parse(&c, text);
    link_and_validate(&c, file, source);
    if (source->strict && pb_ok(&c)) {
        check_printed_size(&c, file, SCHEMA_STYLE_STORED);
        check_printed_size(&c, file, SCHEMA_STYLE_NORMALIZED);
    }
    if ((is_descriptor || c.is_new) && pb_ok(&c)) {
        check_printable(&c, file, source);
    }
    return finish(&c, error) ? &file->base : NULL;
}

static bool is_standard_path(const char *path)
{
    static const char *const prefixes[] = {"google/protobuf/", "google/type/",
                                           "confluent/"};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        if (strncmp(path, prefixes[i], strlen(prefixes[i])) == 0) {
            return true;
        }
    }
    return false;
}

const char *protobuf_list_imports(struct wire_str text, struct arena *arena,
                                  struct protobuf_imports *out)
{
    struct arena scratch = {0};
    struct pb_context c = {.arena = arena,
                           .scratch = &scratch,
                           .values_left = LIMIT_PROTOBUF_OPTION_VALUES};
    const struct pb_file *file = pb_parse(&c, text);
    *out = (struct protobuf_imports){
        .paths = (const char **)arena_array(arena, (size_t)file->imports.n,
                                            sizeof *out->paths)};
    for (int32_t i = 0; i < file->imports.n; i++) {
        const char *path = file->imports.at[i]->decl.name;
        if (path[0] != '\0' && !is_standard_path(path)) {
            out->paths[out->n++] = path;
        }
    }
    arena_free(&scratch);
    return c.error;
}

static const char *nested_name(const struct pb_decl *decl, struct arena *arena)
{
    return decl->parent->kind == PB_FILE
               ? decl->name
               : arena_printf(arena, "%s.%s", nested_name(decl->parent, arena),
                              decl->name);
}

const char *protobuf_find_ambiguous(struct wire_str text, struct arena *arena,
                                    struct protobuf_ambiguity *out)
{
    struct arena scratch = {0};
    struct pb_context c = {.arena = &scratch,
                           .scratch = &scratch,
                           .values_left = LIMIT_PROTOBUF_OPTION_VALUES};
    const struct pb_file *file = pb_parse(&c, text);
    *out = (struct protobuf_ambiguity){
        .messages = (const char **)arena_array(arena, (size_t)file->decls.n,
                                               sizeof *out->messages)};
    for (int32_t i = 0; i < file->decls.n && pb_ok(&c); i++) {
        const struct pb_decl *decl = file->decls.at[i];
        const struct pb_message *message = (const struct pb_message *)decl;
        if (decl->kind == PB_MESSAGE && !message->implied &&
            pb_uncounted_before(message, false) != NULL) {
            out->messages[out->n++] =
                arena_strdup(arena, nested_name(decl, &scratch));
            out->after_map |= pb_uncounted_before(message, true) != NULL;
        }
    }
    const char *error = pb_ok(&c) ? NULL : arena_strdup(arena, c.error);
    arena_free(&scratch);
    return error;
}

static void print_serialized(const struct pb_file *file, struct buffer *out)
{
    struct buffer bytes = {0};
    pb_write_descriptor(file, &bytes);
    size_t size = BASE64_SIZE(bytes.size);
    base64_write(bytes.data, bytes.size, (char *)buffer_reserve(out, size));
    buffer_added(out, size - 1);
    buffer_free(&bytes);
}

static void print_with(const struct parsed_schema *schema,
                       enum schema_style style, enum schema_entries entries,
                       struct buffer *out)
{
    if (style == SCHEMA_STYLE_SERIALIZED) {
        print_serialized(file_of(schema), out);
    } else if (style == SCHEMA_STYLE_IDENTITY) {
        pb_write_identity(file_of(schema), entries == SCHEMA_ENTRIES_IGNORED,
                          out);
    } else {
        pb_print(file_of(schema), style, entries, out);
    }
}

static void print(const struct parsed_schema *schema, enum schema_style style,
                  struct buffer *out)
{
    print_with(schema, style, SCHEMA_ENTRIES_AS_SENT, out);
}

static enum schema_match compare(const struct parsed_schema *sent,
                                 bool skips_entries,
                                 const struct parsed_schema *stored)
{
    return pb_compare_paths(file_of(sent), skips_entries, file_of(stored));
}

static void check(const struct parsed_schema *reader,
                  const struct parsed_schema *writer,
                  struct schema_findings *findings)
{
    pb_check(file_of(reader), file_of(writer), findings);
}

/* As in Confluent's registry, the fields of a oneof do not count. */
static struct wire_str find_field(const struct parsed_schema *schema,
                                  const struct name_table *names)
{
    const struct pb_scope *scope = &file_of(schema)->scope;
    for (int32_t i = 0; i < scope->messages.n; i++) {
        struct pb_fields fields = scope->messages.at[i]->fields;
        for (int32_t k = 0; k < fields.n; k++) {
            struct wire_str name = wire_str_of(fields.at[k]->decl.name);
            if (fields.at[k]->oneof == NULL &&
                name_table_get(names, name) != NULL) {
                return name;
            }
        }
    }
    return WIRE_NULL_STR;
}

/* ---- records ------------------------------------------------------------- */
static struct pb_reader reader_of(struct wire_bytes payload)
{
    return pb_reader_of((struct wire_str){(const char *)payload.p, payload.n});
}

static bool decode(const struct parsed_schema *schema,
                   struct wire_bytes payload, size_t max_size,
                   struct buffer *out, struct arena *arena, const char **error)
{
    const struct pb_file *file = file_of(schema);
    struct pb_reader r = reader_of(payload);
    const struct pb_message *type = pb_read_path(file, &r).message;
    if (type == NULL) {
        *error = "The record's message path names no message of the schema.";
        return false;
    }
    struct arena scratch = {0};
    struct pb_context c = {.arena = arena,
                           .scratch = &scratch,
                           .values_left = LIMIT_PROTOBUF_RECORD_VALUES};
    /* A value that is shown takes at least one byte. */
    if (max_size < LIMIT_PROTOBUF_RECORD_VALUES - HIDDEN_VALUES) {
        c.values_left = (int32_t)max_size + HIDDEN_VALUES;
    }
    struct pb_value message = {0};
    struct wire_str bytes = {(const char *)r.p, (int32_t)(r.end - r.p)};
    pb_value_read(&c, &file->symbols, type, bytes, &message, 0);
    pb_value_merge(&c, type, &message, false, 0);
    pb_json_write(&c, &file->symbols, type, &message, max_size, out);
    return finish(&c, error);
}

/* `name` is a full name, a name within the package, or NULL for the first. */
static const struct pb_message *find_message(struct pb_context *c,
                                             const struct pb_file *file,
                                             const char *name)
{
    if (name == NULL) {
        if (file->scope.messages.n == 0) {
            pb_fail(c, 0, "The schema has no message.");
            return NULL;
        }
        return file->scope.messages.at[0];
    }
    const struct pb_decl *decl =
        pb_resolve(&file->symbols, &file->decl, name, true);
    if (decl == NULL || decl->kind != PB_MESSAGE || decl->file != file ||
        ((const struct pb_message *)decl)->map_entry) {
        pb_fail(c, 0, "The schema has no message %s.", name);
        return NULL;
    }
    const struct pb_message *message = (const struct pb_message *)decl;
    if (pb_uncounted_before(message, true) != NULL) {
        pb_fail(c, 0,
                "Message %s follows a map field in the schema's text, so "
                "clients disagree about its index, and some would read another "
                "message. Run `flotilla schema audit SUBJECT --fix`, and use "
                "the new version.",
                name);
        return NULL;
    }
    return message;
}

static bool encode(const struct parsed_schema *schema, const char *name,
                   struct json_in value, struct buffer *out,
                   struct arena *arena, const char **error)
{
    const struct pb_file *file = file_of(schema);
    struct arena scratch = {0};
    struct pb_context c = {.arena = arena,
                           .scratch = &scratch,
                           .values_left = LIMIT_PROTOBUF_RECORD_VALUES};
    struct pb_value message = {0};
    const struct pb_message *type = find_message(&c, file, name);
    if (type != NULL) {
        pb_json_read(&c, &file->symbols, type, json_tree_of(value, &scratch),
                     &message);
    }
    if (pb_ok(&c)) {
        pb_write_path(type, out);
        pb_value_write(&message, out);
    }
    return finish(&c, error);
}

static const char *record_name(const struct parsed_schema *schema,
                               struct wire_bytes payload, struct arena *arena)
{
    static const uint8_t first = 0;
    struct pb_reader r =
        reader_of(payload.n > 0 ? payload : (struct wire_bytes){&first, 1});
    const struct pb_message *message =
        pb_read_path(file_of(schema), &r).message;
    return message != NULL ? arena_strdup(arena, message->decl.full_name)
                           : NULL;
}

static struct record_notes notes(const struct parsed_schema *schema,
                                 struct wire_bytes payload, struct arena *arena)
{
    const struct pb_file *file = file_of(schema);
    struct pb_reader r = reader_of(payload);
    struct pb_path_reading read = pb_read_path(file, &r);
    struct record_notes out = {0};
    if (read.message != NULL && read.message != file->scope.messages.at[0]) {
        out.message = arena_strdup(arena, read.message->decl.full_name);
    }
    if (read.message != NULL && read.rival != NULL) {
        out.warning = arena_printf(
            arena,
            "It is shown as %s, but Java's deserializer reads it as %s, "
            "because clients count this schema's messages differently. See "
            "`flotilla schema audit`.",
            read.message->decl.full_name, read.rival->decl.full_name);
    }
    return out;
}

static const struct schema_paths paths = {
    .print = print_with, .compare = compare, .notes = notes};

const struct schema_format protobuf_format = {
    .name = "PROTOBUF",
    .parse = parse,
    .print = print,
    .check = check,
    .decode = decode,
    .encode = encode,
    .record_name = record_name,
    .find_field = find_field,
    .paths = &paths,
    .always_lax = true,
};
