/* Whether a reader's schema can read a writer's data, by Confluent's rules and
 * with its names for them. Messages are matched by name, and fields by number.
 * A change that those rules allow, but that can lose data, is a warning. */
#include "registry/limits.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/symbols.h"

struct pair {
    const struct pb_message *reader, *writer;
};

struct check {
    struct schema_findings *findings;
    struct arena *scratch;
    /* "new" and "old", or the reverse. */
    const char *reader_age, *writer_age;
    /* Each pair is compared once. A queue keeps long chains off the stack. */
    PB_LIST(struct pair) queue;
    struct name_table queued;
    int64_t steps;
};

/* Findings beyond the list's size are dropped, and so need no texts. */
#define REPORT(k, is_warning, rule_name, decl, remedy_text, ...)             \
    do {                                                                     \
        struct schema_findings *list = (k)->findings;                        \
        if (list->n < SCHEMA_FINDINGS_MAX ||                                 \
            (!(is_warning) && !list->incompatible)) {                        \
            schema_findings_add(                                             \
                list,                                                        \
                (struct schema_finding){                                     \
                    rule_name, arena_strdup(list->arena, (decl)->full_name), \
                    arena_printf(list->arena, __VA_ARGS__), remedy_text,     \
                    is_warning});                                            \
        }                                                                    \
    } while (0)
#define REJECT(k, ...) REPORT(k, false, __VA_ARGS__)

#define NEW_NUMBER \
    "Keep the field as it was, and add a field with a new number."

static void enqueue(struct check *k, const struct pb_message *reader,
                    const struct pb_message *writer)
{
    struct pair key = {reader, writer};
    struct wire_str name = {(const char *)&key, sizeof key};
    if (reader == writer || name_table_get(&k->queued, name) != NULL) {
        return;
    }
    struct pair *pair = arena_copy(k->scratch, &key, sizeof key);
    name.p = (const char *)pair;
    (void)name_table_add(&k->queued, name, pair, k->scratch);
    PB_ADD(k->scratch, k->queue, pair);
}

/* ---- fields -------------------------------------------------------------- */
/* Types with one representative can read each other's encoding. */
static enum pb_type representative(enum pb_type type)
{
    static const enum pb_type others[PB_TYPE_COUNT] = {
        [PB_TYPE_INT64] = PB_TYPE_INT32,
        [PB_TYPE_UINT32] = PB_TYPE_INT32,
        [PB_TYPE_UINT64] = PB_TYPE_INT32,
        [PB_TYPE_BOOL] = PB_TYPE_INT32,
        [PB_TYPE_ENUM] = PB_TYPE_INT32,
        [PB_TYPE_SINT64] = PB_TYPE_SINT32,
        [PB_TYPE_SFIXED32] = PB_TYPE_FIXED32,
        [PB_TYPE_SFIXED64] = PB_TYPE_FIXED64,
        [PB_TYPE_BYTES] = PB_TYPE_STRING,
    };
    return others[type] != PB_TYPE_NAMED ? others[type] : type;
}

static const char *type_text(const struct pb_field *field)
{
    if (field->is_map || field->type == PB_TYPE_GROUP) {
        return field->is_map ? "a map" : "a group";
    }
    return field->type_name != NULL ? pb_named_type(field)->full_name
                                    : pb_types[field->type].name;
}

/* Records do not name a field's type, so it may move to another package. */
static const char *name_in_package(const struct pb_message *message)
{
    size_t package = strlen(message->decl.file->decl.name);
    return message->decl.full_name + (package > 0 ? package + 1 : 0);
}

/* The rule that the two fields' types break, or NULL. */
static const char *type_rule(const struct pb_field *reader,
                             const struct pb_field *writer)
{
    if (representative(reader->type) != representative(writer->type)) {
        return reader->message == NULL && writer->message == NULL
                   ? "FIELD_SCALAR_KIND_CHANGED"
                   : "FIELD_KIND_CHANGED";
    }
    /* Renaming a map renames its entry message. */
    if (reader->message == NULL || (reader->is_map && writer->is_map) ||
        strcmp(name_in_package(reader->message),
               name_in_package(writer->message)) == 0) {
        return NULL;
    }
    return "FIELD_NAMED_TYPE_CHANGED";
}

static const char *label_text(const struct pb_field *field)
{
    return field->label == PB_NO_LABEL ? "singular"
                                       : pb_label_names[field->label];
}

static void check_label(struct check *k, const struct pb_field *reader,
                        const struct pb_field *writer)
{
    bool numeric_change = reader->label != PB_NO_LABEL &&
                          writer->label != PB_NO_LABEL &&
                          pb_types[reader->type].bits > 0;
    bool lossy = reader->label == PB_REQUIRED || writer->label == PB_REPEATED;
    if (reader->label != writer->label && (numeric_change || lossy)) {
        REPORT(k, !numeric_change,
               numeric_change ? "FIELD_NUMERIC_LABEL_CHANGED"
                              : "FIELD_LABEL_CHANGED",
               &reader->decl, NEW_NUMBER,
               "Field %d is %s in the %s schema, and %s in the %s schema.",
               reader->decl.number, label_text(writer), k->writer_age,
               label_text(reader), k->reader_age);
    }
}

static void check_field(struct check *k, const struct pb_field *reader,
                        const struct pb_field *writer)
{
    const char *rule = type_rule(reader, writer);
    if (rule != NULL) {
        REJECT(k, rule, &reader->decl, NEW_NUMBER,
               "The type of field %d is %s in the %s schema, and %s in the %s "
               "schema.",
               reader->decl.number, type_text(writer), k->writer_age,
               type_text(reader), k->reader_age);
        return;
    }
    check_label(k, reader, writer);
    if (reader->message != NULL) {
        enqueue(k, reader->message, writer->message);
    }
}

/* For a field that only one of the schemas has. */
static void check_required(struct check *k, const struct pb_field *field,
                           bool of_reader)
{
    bool is_new = of_reader != k->findings->writer_is_new;
    if (field->label == PB_REQUIRED) {
        REJECT(k, of_reader ? "REQUIRED_FIELD_ADDED" : "REQUIRED_FIELD_REMOVED",
               &field->decl,
               is_new ? "Make the new field optional." : "Keep the field.",
               "The required field %d is only in the %s schema.",
               field->decl.number, is_new ? "new" : "old");
    }
}

/* ---- oneofs -------------------------------------------------------------- */
/* Fields that the writer can set together must not exclude each other. */
static void check_joined(struct check *k, const struct pb_oneof *oneof,
                         const struct pb_message *writer, bool existed)
{
    const struct pb_field *first = NULL;
    for (int32_t i = 0; i < oneof->fields.n; i++) {
        const struct pb_field *field =
            pb_field_by_number(writer, oneof->fields.at[i]->decl.number);
        if (first != NULL && field != NULL &&
            (field->oneof == NULL || field->oneof != first->oneof)) {
            REJECT(k,
                   existed ? "FIELD_MOVED_TO_EXISTING_ONEOF"
                           : "MULTIPLE_FIELDS_MOVED_TO_ONEOF",
                   &oneof->decl,
                   k->findings->writer_is_new
                       ? "Keep the fields in the oneof."
                       : "Keep the fields where they were, and give the oneof "
                         "fields with new numbers.",
                   "Fields %s and %s can both be set in the %s schema, but are "
                   "in one oneof in the %s schema.",
                   first->decl.name, field->decl.name, k->writer_age,
                   k->reader_age);
            return;
        }
        first = first != NULL ? first : field;
    }
}

static bool has_any_case(const struct pb_message *reader,
                         const struct pb_oneof *oneof)
{
    for (int32_t i = 0; i < oneof->fields.n; i++) {
        if (pb_field_by_number(reader, oneof->fields.at[i]->decl.number) !=
            NULL) {
            return true;
        }
    }
    return false;
}

/* `oneof` is the writer's. Confluent 8.3.1 accepts the loss of a field if the
 * reader has no oneof of that name, so that is only a warning. */
static void check_cases(struct check *k, const struct pb_message *reader,
                        const struct pb_oneof *oneof, bool has_namesake)
{
    if (!has_namesake && !has_any_case(reader, oneof)) {
        return;
    }
    for (int32_t i = 0; i < oneof->fields.n; i++) {
        const struct pb_decl *field = &oneof->fields.at[i]->decl;
        if (pb_field_by_number(reader, field->number) == NULL) {
            REPORT(k, !has_namesake, "ONEOF_FIELD_REMOVED", field,
                   k->findings->writer_is_new
                       ? "Add the field outside the oneof."
                       : "Keep the field, and mark it as deprecated.",
                   "Field %d of oneof %s is only in the %s schema.",
                   field->number, oneof->decl.name, k->writer_age);
        }
    }
}

static void check_oneofs(struct check *k, const struct pb_message *reader,
                         const struct pb_message *writer)
{
    struct name_table written = {0}, read = {0};
    for (int32_t i = 0; i < writer->oneofs.n; i++) {
        struct pb_oneof *oneof = writer->oneofs.at[i];
        (void)name_table_add(&written, wire_str_of(oneof->decl.name), oneof,
                             k->scratch);
    }
    for (int32_t i = 0; i < reader->oneofs.n; i++) {
        struct pb_oneof *oneof = reader->oneofs.at[i];
        const struct pb_oneof *namesake =
            name_table_get(&written, wire_str_of(oneof->decl.name));
        check_joined(k, oneof, writer, namesake != NULL);
        (void)name_table_add(&read, wire_str_of(oneof->decl.name), oneof,
                             k->scratch);
    }
    for (int32_t i = 0; i < writer->oneofs.n; i++) {
        const struct pb_oneof *oneof = writer->oneofs.at[i];
        check_cases(
            k, reader, oneof,
            name_table_get(&read, wire_str_of(oneof->decl.name)) != NULL);
    }
}

/* ---- messages ------------------------------------------------------------ */
static void check_message(struct check *k, const struct pb_message *reader,
                          const struct pb_message *writer)
{
    k->steps += 1 + reader->fields.n + writer->fields.n;
    for (int32_t i = 0; i < reader->fields.n; i++) {
        const struct pb_field *field = reader->fields.at[i];
        const struct pb_field *written =
            pb_field_by_number(writer, field->decl.number);
        if (written != NULL) {
            check_field(k, field, written);
        } else {
            check_required(k, field, true);
        }
    }
    for (int32_t i = 0; i < writer->fields.n; i++) {
        const struct pb_field *field = writer->fields.at[i];
        if (pb_field_by_number(reader, field->decl.number) == NULL) {
            check_required(k, field, false);
        }
    }
    check_oneofs(k, reader, writer);
}

/* Map entries and groups are compared with their fields. */
static void match_messages(struct check *k, const struct pb_file *reader,
                           const struct pb_scope *scope)
{
    for (int32_t i = 0; i < scope->messages.n; i++) {
        const struct pb_message *written = scope->messages.at[i];
        const struct pb_message *read = pb_find_message(
            &reader->symbols, wire_str_of(written->decl.full_name));
        if (written->owner != NULL) {
            continue;
        }
        if (read == NULL || read->decl.file != reader) {
            REJECT(k, "MESSAGE_REMOVED", &written->decl,
                   k->findings->writer_is_new
                       ? "Declare the new message in an imported file, or use "
                         "BACKWARD compatibility."
                       : "Keep the message, even if no field uses it.",
                   "The message is only in the %s schema.", k->writer_age);
        } else {
            enqueue(k, read, written);
            match_messages(k, reader, &written->scope);
        }
    }
}

void pb_check(const struct pb_file *reader, const struct pb_file *writer,
              struct schema_findings *findings)
{
    struct arena scratch;
    struct check k = {
        .findings = findings,
        .scratch = &scratch,
        .reader_age = findings->writer_is_new ? "old" : "new",
        .writer_age = findings->writer_is_new ? "new" : "old",
    };
    if (strcmp(reader->decl.name, writer->decl.name) != 0) {
        REJECT(&k, "PACKAGE_CHANGED", &reader->decl,
               "Keep the package, or use a new subject.",
               "The package is \"%s\" in the %s schema, and \"%s\" in the %s "
               "schema.",
               writer->decl.name, k.writer_age, reader->decl.name,
               k.reader_age);
        return;
    }
    arena_init(&scratch, 0);
    match_messages(&k, reader, &writer->scope);
    for (int32_t i = 0; i < k.queue.n; i++) {
        const struct pair *pair = k.queue.at[i];
        if (k.steps > LIMIT_SCHEMA_CHECK_STEPS) {
            REJECT(&k, "TOO_COMPLEX", &pair->reader->decl,
                   "Split the schema, or use compatibility NONE.",
                   "Comparing the schemas takes more than %d steps.",
                   LIMIT_SCHEMA_CHECK_STEPS);
            break;
        }
        check_message(&k, pair->reader, pair->writer);
    }
    findings->steps += k.steps;
    arena_free(&scratch);
}
