/* Interprets options and default values. A descriptor has options as bytes and
 * a .proto file has them as text, so each is converted to the other form. */
#include "registry/format/json_tree.h"
#include "registry/protobuf/descriptor.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/schema.h"
#include "registry/protobuf/symbols.h"
#include "registry/protobuf/text_format.h"
#include "registry/protobuf/wire.h"

/* Kafka Connect's schemas use the options of this file without importing it. */
#define IMPLICIT_FILE "confluent/meta.proto"

/* What an option's text counts towards the limit of values. */
#define BYTES_PER_VALUE 64

static const char *const option_types[PB_RESERVED_NAME + 1] = {
    [PB_FILE] = "google.protobuf.FileOptions",
    [PB_MESSAGE] = "google.protobuf.MessageOptions",
    [PB_ENUM] = "google.protobuf.EnumOptions",
    [PB_SERVICE] = "google.protobuf.ServiceOptions",
    [PB_FIELD] = "google.protobuf.FieldOptions",
    [PB_ONEOF] = "google.protobuf.OneofOptions",
    [PB_ENUM_VALUE] = "google.protobuf.EnumValueOptions",
    [PB_METHOD] = "google.protobuf.MethodOptions",
    [PB_EXTENSION_RANGE] = "google.protobuf.ExtensionRangeOptions",
};

struct pb_interpreter {
    struct pb_context *c;
    struct name_table *visible;
    /* IMPLICIT_FILE and descriptor.proto, in the scratch arena. */
    const struct pb_file *built_in;
    struct pb_value *trees; /* by the position of the declaration */
};

static const struct pb_message *option_type(struct pb_interpreter *in,
                                            const struct pb_decl *decl)
{
    if (in->built_in == NULL) {
        struct arena *scratch = in->c->scratch;
        struct pb_context loader = {.arena = scratch, .scratch = scratch};
        in->built_in = pb_standard_file(&loader, IMPLICIT_FILE);
        struct pb_fields extensions = in->built_in->scope.extensions;
        for (int32_t i = 0; i < extensions.n; i++) {
            (void)pb_add_symbol(in->visible, scratch, &extensions.at[i]->decl);
            (void)pb_add_extension(in->visible, scratch, extensions.at[i]);
        }
    }
    return pb_find_message(&in->built_in->symbols,
                           wire_str_of(option_types[decl->kind]));
}

/* ---- from text ----------------------------------------------------------- */
static const struct pb_field *take_name_part(const struct pb_text_scope *s,
                                             struct pb_lexer *l,
                                             const struct pb_message *type)
{
    if (!pb_eat(l, "(")) {
        return pb_field_by_name(type, wire_str_of(pb_take_name(l, "a name")));
    }
    const char *name = pb_take_dotted_name(l, "a name");
    pb_expect(l, ")");
    const struct pb_decl *found = pb_resolve(s->symbols, s->decl, name, false);
    /* A package such as io.confluent.example hides the outer `confluent`. */
    if (found == NULL &&
        strncmp(name, PB_CONFLUENT_PREFIX, strlen(PB_CONFLUENT_PREFIX)) == 0) {
        found = name_table_get(s->symbols, wire_str_of(name));
    }
    return pb_as_extension(s->symbols, found, type);
}

static void read_option(const struct pb_text_scope *s,
                        const struct pb_message *type, struct pb_value *value,
                        const struct pb_option *option)
{
    struct pb_lexer l;
    pb_lexer_open(&l, s->c, option->name, s->decl->line);
    if (pb_at(&l, "features")) {
        pb_fail(s->c, s->decl->line, "Option %s needs an edition. %s",
                option->name, PB_NO_EDITIONS);
    }
    for (int depth = 1; pb_check_depth(s->c, depth); depth++) {
        const struct pb_field *field =
            type != NULL && !pb_at(&l, "uninterpreted_option")
                ? take_name_part(s, &l, type)
                : NULL;
        if (field == NULL) {
            pb_fail(s->c, s->decl->line,
                    "Option %s is unknown here. Import the file that defines "
                    "it.",
                    option->name);
            return;
        }
        value = pb_value_add(s->c, value, field);
        if (!pb_eat(&l, ".")) {
            pb_text_read(s, option->value, value, depth);
            return;
        }
        value->partial = true;
        type = field->label == PB_REPEATED ? NULL : field->message;
    }
}

/* Clears an error that a stored schema may have. */
static bool tolerate(struct pb_context *c)
{
    bool tolerated = !pb_ok(c) && !c->strict && c->values_left >= 0;
    c->error = tolerated ? NULL : c->error;
    return tolerated;
}

static void read_options(struct pb_interpreter *in, struct pb_decl *decl,
                         struct pb_value *tree)
{
    struct pb_text_scope scope = {in->c, in->visible, decl};
    const struct pb_message *type = option_type(in, decl);
    pb_value_read(in->c, in->visible, type, decl->options.encoded, tree, 0);
    for (int32_t i = 0; i < decl->options.written.n && pb_ok(in->c); i++) {
        struct pb_option *option = decl->options.written.at[i];
        int32_t before = tree->members.n;
        /* Many extension ranges can share one long option. */
        pb_count_values(
            in->c,
            1 + (int32_t)(strlen(option->name) + strlen(option->value)) /
                    BYTES_PER_VALUE,
            decl->line);
        read_option(&scope, type, tree, option);
        option->unresolved = tolerate(in->c);
        tree->members.n = option->unresolved ? before : tree->members.n;
    }
    bool unique = in->c->strict && decl->options.written.n > 0;
    pb_value_merge(in->c, type, tree, unique, decl->line);
}

/* ---- the canonical forms ------------------------------------------------- */
static void apply_built_in(struct pb_decl *decl, const struct pb_value *tree)
{
    if (decl->kind == PB_MESSAGE) {
        ((struct pb_message *)decl)->map_entry |=
            pb_value_get(tree, PB_O_MESSAGE_MAP_ENTRY)->bits != 0;
    } else if (decl->kind == PB_FIELD) {
        struct pb_field *field = (struct pb_field *)decl;
        const struct pb_value *packed = pb_value_get(tree, PB_O_FIELD_PACKED);
        if (packed->field != NULL) {
            field->packed = packed->bits != 0 && pb_is_packable(field);
        }
        field->source_only = pb_value_get(tree, PB_O_FIELD_RETENTION)->bits ==
                             PB_RETENTION_SOURCE;
    }
}

/* Whether a member of the options message is left out of descriptors, has no
 * form as text, or is a member of the model. */
static bool is_left_out(const struct pb_decl *decl,
                        const struct pb_value *value)
{
    const struct pb_field *field = value->field;
    if (field->enumeration != NULL &&
        pb_enum_by_number(field->enumeration, (int32_t)value->bits) == NULL) {
        return true;
    }
    return field->extendee == NULL &&
           (decl->kind == PB_EXTENSION_RANGE ||
            strcmp(field->decl.name, "map_entry") == 0 ||
            strcmp(field->decl.name, "features") == 0 ||
            strcmp(field->decl.name, "uninterpreted_option") == 0);
}

/* `decl` is NULL below the top. */
static void strip(const struct pb_decl *decl, struct pb_value *message)
{
    int32_t kept = 0;
    for (int32_t i = 0; i < message->members.n; i++) {
        struct pb_value *member = message->members.at[i];
        if (member->field->source_only ||
            (decl != NULL && is_left_out(decl, member))) {
            continue;
        }
        if (member->field->message != NULL) {
            strip(NULL, member);
        }
        message->members.at[kept++] = member;
    }
    message->members.n = kept;
}

static struct pb_option *option_of(struct pb_interpreter *in,
                                   const struct pb_decl *decl,
                                   const struct pb_value *value)
{
    struct arena *arena = in->c->arena;
    struct pb_option *option = arena_zalloc(arena, sizeof *option);
    const struct pb_decl *field = &value->field->decl;
    struct buffer text = {0};
    if (value->field->extendee == NULL) {
        option->name = arena_strdup(arena, field->name);
    } else {
        bool hidden =
            pb_resolve(in->visible, decl, field->full_name, false) != field;
        option->name =
            arena_printf(arena, "(%s%s)", hidden ? "." : "", field->full_name);
    }
    pb_text_write(value, &text);
    option->value = pb_take_buffer(arena, &text).p;
    return option;
}

static void store_options(struct pb_interpreter *in, struct pb_decl *decl,
                          struct pb_value *tree)
{
    struct pb_options *options = &decl->options;
    struct buffer encoded = {0};
    strip(decl, tree);
    pb_value_write(tree, &encoded);
    options->encoded = pb_take_buffer(in->c->arena, &encoded);
    for (int32_t i = 0; i < tree->members.n; i++) {
        struct pb_option *option = option_of(in, decl, tree->members.at[i]);
        PB_ADD(in->c->arena, options->canonical, option);
    }
    for (int32_t i = 0; i < options->written.n; i++) {
        if (options->written.at[i]->unresolved) {
            PB_ADD(in->c->arena, options->canonical, options->written.at[i]);
        }
    }
}

/* ---- defaults ------------------------------------------------------------ */
static void link_default(struct pb_interpreter *in, struct pb_field *field)
{
    struct pb_text_scope scope = {in->c, in->visible, &field->decl};
    struct pb_value value = {.field = field, .bytes = {NULL, 0}};
    struct buffer text = {0};
    if (field->message != NULL || field->label == PB_REPEATED ||
        field->decl.file->proto3) {
        pb_fail(in->c, field->decl.line,
                "Field %s cannot have a default value: only singular scalars "
                "and enums of proto2 can.",
                field->decl.full_name);
    } else {
        pb_text_read(&scope, field->default_text, &value, 0);
    }
    if (!pb_ok(in->c)) {
        (void)tolerate(in->c);
        return;
    }
    if (field->type == PB_TYPE_STRING) {
        buffer_append(&text, value.bytes.p, (size_t)value.bytes.n);
    } else if (field->type == PB_TYPE_BYTES) {
        pb_put_escaped(&text, value.bytes, false);
    } else {
        pb_text_write(&value, &text);
    }
    field->default_value = pb_take_buffer(in->c->arena, &text);
}

static bool has_options(const struct pb_decl *decl)
{
    return decl->options.written.n > 0 || decl->options.encoded.n > 0;
}

struct pb_interpreter *pb_read_options(struct pb_context *c,
                                       struct pb_file *file,
                                       struct name_table *visible)
{
    struct pb_interpreter *in = arena_alloc(c->scratch, sizeof *in);
    *in = (struct pb_interpreter){
        c, visible, NULL,
        arena_array(c->scratch, (size_t)file->decls.n, sizeof *in->trees)};
    for (int32_t i = 0; i < file->decls.n && pb_ok(c); i++) {
        struct pb_decl *decl = file->decls.at[i];
        if (decl->kind == PB_FIELD &&
            ((struct pb_field *)decl)->default_text != NULL) {
            link_default(in, (struct pb_field *)decl);
        }
        if (has_options(decl) && pb_ok(c)) {
            read_options(in, decl, &in->trees[i]);
            apply_built_in(decl, &in->trees[i]);
        }
    }
    return in;
}

void pb_store_options(struct pb_interpreter *in, struct pb_file *file)
{
    for (int32_t i = 0; i < file->decls.n && pb_ok(in->c); i++) {
        struct pb_decl *decl = file->decls.at[i];
        if (has_options(decl)) {
            pb_value_merge(in->c, option_type(in, decl), &in->trees[i], false,
                           0);
            store_options(in, decl, &in->trees[i]);
        }
    }
}

bool pb_find_option(const struct pb_decl *decl, int32_t number, uint64_t *value)
{
    struct pb_reader r = pb_reader_of(decl->options.encoded);
    struct pb_item item;
    /* Built-in options come first, and none of them is a group. */
    while (pb_read_item(&r, &item) && item.number <= number) {
        if (item.number == number) {
            *value = item.bits;
            return true;
        }
    }
    return false;
}
