/* Prints a linked file as a .proto file.
 *
 * Invariant: parsing the text gives the nested messages in their original
 * order. A map or group declares a message too, so fields, extensions and
 * messages are interleaved as that order requires. With SCHEMA_ENTRIES_AS_SENT,
 * each message also keeps its index among the `message` statements. */
#include <stdio.h>

#include "registry/format/json_tree.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/schema.h"

struct printer {
    struct buffer *out;
    struct arena *scratch;
    /* Drops comments, qualifies names, and sorts what has no meaningful
     * order. */
    bool normalize;
    /* Drops `extend` blocks, extension ranges and custom options. */
    bool no_extensions;
    enum schema_entries entries;
    int depth;
    bool first;     /* nothing is printed in this block yet */
    bool needs_gap; /* a blank line precedes the next statement */
};

/* How far the declarations of one scope are printed. */
struct layout {
    const struct pb_scope *scope;
    int32_t next_message, next_extension;
    /* The entries before this index stay statements, if they were written as
     * such. */
    int32_t statements_end;
    bool ignore_entries;
};

static void print_message_body(struct printer *p,
                               const struct pb_message *message);

/* ---- lines --------------------------------------------------------------- */
static void put(struct printer *p, const char *text)
{
    json_put(p->out, text);
}

static void put_int(struct printer *p, int32_t number)
{
    char text[16];
    snprintf(text, sizeof text, "%d", number);
    put(p, text);
}

static void indent(struct printer *p)
{
    for (int i = 0; i < p->depth; i++) {
        put(p, "  ");
    }
}

/* `decl` has the comment, and may be NULL. */
static void begin(struct printer *p, const struct pb_decl *decl)
{
    put(p, p->needs_gap && !p->first ? "\n" : "");
    p->needs_gap = p->first = false;
    const char *line = decl != NULL && !p->normalize ? decl->comment : NULL;
    while (line != NULL && *line != '\0') {
        size_t size = strcspn(line, "\n") + 1;
        indent(p);
        put(p, "//");
        buffer_append(p->out, line, size);
        line += size;
    }
    indent(p);
}

static void open_block(struct printer *p)
{
    put(p, " {\n");
    p->depth++;
    p->first = true;
}

static void close_block(struct printer *p)
{
    p->depth--;
    indent(p);
    put(p, "}\n");
    p->first = false;
    p->needs_gap = true;
}

static void begin_block(struct printer *p, const char *keyword,
                        const struct pb_decl *decl)
{
    p->needs_gap = true;
    begin(p, decl);
    put(p, keyword);
    put(p, decl->name);
    open_block(p);
}

static struct pb_decls in_order(struct printer *p, void *items, int32_t n,
                                int (*compare)(const void *, const void *))
{
    return (struct pb_decls){
        .at = p->normalize ? pb_sorted(p->scratch, items, n, compare) : items,
        .n = n};
}

/* ---- options ------------------------------------------------------------- */
/* Confluent's own options do not count, because its clients act on them. */
static bool is_custom(const struct pb_option *option)
{
    const char *name = option->name;
    return name[0] == '(' &&
           strncmp(name + strspn(name, "(."), PB_CONFLUENT_PREFIX,
                   strlen(PB_CONFLUENT_PREFIX)) != 0;
}

static struct pb_option_list options_of(const struct printer *p,
                                        const struct pb_decl *decl)
{
    const struct pb_options *options = &decl->options;
    struct pb_option_list all = p->normalize || options->written.n == 0
                                    ? options->canonical
                                    : options->written;
    if (!p->no_extensions) {
        return all;
    }
    struct pb_option_list kept = {0};
    for (int32_t i = 0; i < all.n; i++) {
        if (!is_custom(all.at[i])) {
            PB_ADD(p->scratch, kept, all.at[i]);
        }
    }
    return kept;
}

static void print_option_statements(struct printer *p,
                                    const struct pb_decl *decl)
{
    struct pb_option_list options = options_of(p, decl);
    bool printed = false;
    for (int32_t i = 0; i < options.n; i++) {
        /* print_message_body prints it. */
        if (decl->kind == PB_MESSAGE &&
            strcmp(options.at[i]->name, "map_entry") == 0) {
            continue;
        }
        begin(p, NULL);
        put(p, "option ");
        put(p, options.at[i]->name);
        put(p, " = ");
        put(p, options.at[i]->value);
        put(p, ";\n");
        printed = true;
    }
    p->needs_gap |= printed;
}

/* Starts an item of a list in brackets. */
static void begin_option(struct printer *p, int32_t *count, const char *name)
{
    put(p, (*count)++ == 0 ? " [" : ", ");
    put(p, name);
    put(p, " = ");
}

/* `count` items are printed already. */
static void print_bracketed_options(struct printer *p,
                                    const struct pb_decl *decl, int32_t count)
{
    struct pb_option_list options = options_of(p, decl);
    for (int32_t i = 0; i < options.n; i++) {
        begin_option(p, &count, options.at[i]->name);
        put(p, options.at[i]->value);
    }
    put(p, count > 0 ? "]" : "");
}

static void print_field_options(struct printer *p, const struct pb_field *field)
{
    struct wire_str value = field->default_value;
    int32_t count = 0;
    if (value.p != NULL) {
        const char *quote = field->type == PB_TYPE_BYTES ? "\"" : "";
        begin_option(p, &count, "default");
        if (field->type == PB_TYPE_STRING) {
            pb_put_quoted(p->out, value);
        } else {
            put(p, arena_printf(p->scratch, "%s%s%s", quote, value.p, quote));
        }
    }
    if (field->has_json_name) {
        begin_option(p, &count, "json_name");
        pb_put_quoted(p->out, wire_str_of(field->json_name));
    }
    print_bracketed_options(p, &field->decl, count);
}

/* ---- fields -------------------------------------------------------------- */
static void put_type_name(struct printer *p, const char *written,
                          const struct pb_decl *type)
{
    put(p, p->normalize ? "." : "");
    put(p, p->normalize ? type->full_name : written);
}

static void put_type(struct printer *p, const struct pb_field *field)
{
    if (field->type_name != NULL) {
        put_type_name(p, field->type_name, pb_named_type(field));
    } else {
        put(p, pb_types[field->type].name);
    }
}

/* Whether `map<K, V>` says everything about the entry message. */
static bool is_plain_entry(const struct pb_message *entry)
{
    const struct pb_scope *scope = &entry->scope;
    for (int32_t i = 0; i < entry->fields.n; i++) {
        const struct pb_field *part = entry->fields.at[i];
        if (part->decl.options.canonical.n > 0 || part->has_json_name ||
            part->default_value.p != NULL) {
            return false;
        }
    }
    return entry->decl.options.canonical.n + entry->extension_ranges.n +
               entry->reserved.ranges.n + entry->reserved.names.n +
               scope->messages.n + scope->enums.n + scope->extensions.n ==
           0;
}

/* Whether the message is printed as a part of a field. */
static bool is_inline(const struct layout *l, const struct pb_message *message)
{
    return message->owner != NULL &&
           (message->implied || (message->decl.number >= l->statements_end &&
                                 is_plain_entry(message)));
}

static bool has_inline_type(const struct layout *l,
                            const struct pb_field *field)
{
    return field->message != NULL && field->message->owner == field &&
           is_inline(l, field->message);
}

/* Whether the field's place decides the index of a message. */
static bool places_message(const struct layout *l, const struct pb_field *field)
{
    return has_inline_type(l, field) && !(field->is_map && l->ignore_entries);
}

static void print_field(struct printer *p, struct layout *l,
                        const struct pb_field *field)
{
    bool has_inline = has_inline_type(l, field);
    bool map = has_inline && field->is_map, group = has_inline && !map;
    begin(p, &field->decl);
    if (map) {
        put(p, "map<");
        put_type(p, field->message->fields.at[0]);
        put(p, ", ");
        put_type(p, field->message->fields.at[1]);
        put(p, ">");
    } else {
        put(p, pb_label_names[field->label]);
        put(p, field->label != PB_NO_LABEL ? " " : "");
        if (group) {
            put(p, "group");
        } else {
            put_type(p, field);
        }
    }
    put(p, " ");
    put(p, group ? field->message->decl.name : field->decl.name);
    put(p, " = ");
    put_int(p, field->decl.number);
    print_field_options(p, field);
    if (group) {
        open_block(p);
        print_message_body(p, field->message);
        close_block(p);
    } else {
        put(p, ";\n");
    }
}

/* ---- scopes -------------------------------------------------------------- */
/* Prints the remaining extensions, or those up to and including `last`. */
static void print_extensions(struct printer *p, struct layout *l,
                             const struct pb_field *last)
{
    struct pb_fields extensions = l->scope->extensions;
    const struct pb_field *previous = NULL;
    while (!p->no_extensions && l->next_extension < extensions.n &&
           (last == NULL || previous != last)) {
        const struct pb_field *field = extensions.at[l->next_extension++];
        if (previous != NULL && previous->extendee != field->extendee) {
            close_block(p);
        }
        if (previous == NULL || previous->extendee != field->extendee) {
            p->needs_gap = true;
            begin(p, NULL);
            put(p, "extend ");
            put_type_name(p, field->extendee_name, &field->extendee->decl);
            open_block(p);
        }
        print_field(p, l, field);
        previous = field;
    }
    if (previous != NULL) {
        close_block(p);
    }
}

/* Prints the declarations of the scope's messages before index `end`. */
static void print_messages(struct printer *p, struct layout *l, int32_t end)
{
    while (l->next_message < end) {
        const struct pb_message *message =
            l->scope->messages.at[l->next_message++];
        /* The group of a dropped extension keeps its index as a message. */
        if (!is_inline(l, message) ||
            (p->no_extensions && message->owner->extendee != NULL)) {
            begin_block(p, "message ", &message->decl);
            print_message_body(p, message);
            close_block(p);
        } else if (message->owner->extendee != NULL) {
            print_extensions(p, l, message->owner);
        }
    }
}

static void print_ranges(struct printer *p, const char *keyword,
                         struct pb_decls ranges)
{
    ranges = in_order(p, ranges.at, ranges.n, pb_by_number);
    for (int32_t i = 0; i < ranges.n; i++) {
        const struct pb_decl *range = ranges.at[i];
        int32_t max =
            range->parent->kind == PB_ENUM ? INT32_MAX : PB_FIELD_NUMBER_MAX;
        begin(p, range);
        put(p, keyword);
        put_int(p, range->number);
        if (range->last != range->number && range->last == max) {
            put(p, " to max");
        } else if (range->last != range->number) {
            put(p, " to ");
            put_int(p, range->last);
        }
        print_bracketed_options(p, range, 0);
        put(p, ";\n");
    }
}

static void print_reserved(struct printer *p,
                           const struct pb_reserved *reserved)
{
    struct pb_decls names =
        in_order(p, reserved->names.at, reserved->names.n, pb_by_name);
    print_ranges(p, "reserved ", reserved->ranges);
    for (int32_t i = 0; i < names.n; i++) {
        begin(p, names.at[i]);
        put(p, "reserved ");
        pb_put_quoted(p->out, wire_str_of(names.at[i]->name));
        put(p, ";\n");
    }
}

static void print_enum_value(struct printer *p, const struct pb_decl *value)
{
    begin(p, value);
    put(p, value->name);
    put(p, " = ");
    put_int(p, value->number);
    print_bracketed_options(p, value, 0);
    put(p, ";\n");
}

static void print_enum(struct printer *p, const struct pb_enum *enumeration)
{
    struct pb_decls values = enumeration->values;
    begin_block(p, "enum ", &enumeration->decl);
    print_option_statements(p, &enumeration->decl);
    if (values.n > 0) {
        /* The first value is the default, so it stays first. */
        print_enum_value(p, values.at[0]);
        values = in_order(p, values.at + 1, values.n - 1, pb_by_number);
    }
    for (int32_t i = 0; i < values.n; i++) {
        print_enum_value(p, values.at[i]);
    }
    print_reserved(p, &enumeration->reserved);
    close_block(p);
}

static void finish_scope(struct printer *p, struct layout *l)
{
    print_messages(p, l, l->scope->messages.n);
    for (int32_t i = 0; i < l->scope->enums.n; i++) {
        print_enum(p, l->scope->enums.at[i]);
    }
    print_extensions(p, l, NULL);
}

/* ---- messages ------------------------------------------------------------ */
/* The fields in the order of `list`, except that the fields of a oneof follow
 * its first one. */
static struct pb_fields group_oneofs(struct printer *p,
                                     const struct pb_message *message,
                                     struct pb_decls list)
{
    struct pb_fields grouped = {0};
    struct pb_fields *members =
        arena_array(p->scratch, (size_t)message->oneofs.n, sizeof *members);
    for (int32_t i = 0; i < list.n; i++) {
        struct pb_field *field = (struct pb_field *)list.at[i];
        if (field->oneof != NULL) {
            PB_ADD(p->scratch, members[field->oneof->decl.number], field);
        }
    }
    for (int32_t i = 0; i < list.n; i++) {
        struct pb_field *field = (struct pb_field *)list.at[i];
        struct pb_fields run = field->oneof != NULL
                                   ? members[field->oneof->decl.number]
                                   : (struct pb_fields){.at = &field, .n = 1};
        for (int32_t k = 0; run.at[0] == field && k < run.n; k++) {
            PB_ADD(p->scratch, grouped, run.at[k]);
        }
    }
    return grouped;
}

/* Whether printing the fields in this order keeps the order of messages. */
static bool keeps_order(const struct layout *l, struct pb_fields fields)
{
    int32_t previous = -1;
    for (int32_t i = 0; i < fields.n; i++) {
        if (places_message(l, fields.at[i])) {
            if (fields.at[i]->message->decl.number < previous) {
                return false;
            }
            previous = fields.at[i]->message->decl.number;
        }
    }
    return true;
}

static struct pb_fields order_fields(struct printer *p, struct layout *l,
                                     const struct pb_message *message)
{
    struct pb_fields fields;
    if (p->normalize) {
        /* The text must be printable with map fields later. */
        struct layout as_fields = {.ignore_entries = l->ignore_entries};
        fields = group_oneofs(p, message, message->by_number);
        if (keeps_order(&as_fields, fields)) {
            return fields;
        }
    }
    fields = group_oneofs(p, message,
                          (struct pb_decls){.at = (void *)message->fields.at,
                                            .n = message->fields.n});
    if (!keeps_order(l, fields)) {
        l->statements_end = INT32_MAX;
    }
    return fields;
}

/* Prints one field, or the fields of one oneof. */
static void print_run(struct printer *p, struct layout *l, struct pb_fields run)
{
    const struct pb_oneof *oneof = run.at[0]->oneof;
    for (int32_t i = 0; i < run.n; i++) {
        if (places_message(l, run.at[i])) {
            print_messages(p, l, run.at[i]->message->decl.number);
        }
    }
    if (oneof != NULL) {
        begin_block(p, "oneof ", &oneof->decl);
        print_option_statements(p, &oneof->decl);
    }
    for (int32_t i = 0; i < run.n; i++) {
        print_field(p, l, run.at[i]);
    }
    if (oneof != NULL) {
        close_block(p);
    }
}

/* The index of the last message that a record can name in the text, or 0. */
static int32_t last_statement(const struct pb_scope *scope)
{
    int32_t i = scope->messages.n - 1;
    while (i > 0 && (scope->messages.at[i]->implied ||
                     scope->messages.at[i]->map_entry)) {
        i--;
    }
    return i > 0 ? i : 0;
}

static void print_message_body(struct printer *p,
                               const struct pb_message *message)
{
    struct layout l = {.scope = &message->scope,
                       .ignore_entries = p->entries == SCHEMA_ENTRIES_IGNORED};
    if (p->entries == SCHEMA_ENTRIES_AS_SENT) {
        l.statements_end = last_statement(l.scope);
    }
    struct pb_fields fields = order_fields(p, &l, message);
    if (message->map_entry) {
        begin(p, NULL);
        put(p, "option map_entry = true;\n");
    }
    print_option_statements(p, &message->decl);
    for (int32_t i = 0, n; i < fields.n; i += n) {
        const struct pb_oneof *oneof = fields.at[i]->oneof;
        n = oneof != NULL ? oneof->fields.n : 1;
        print_run(p, &l, (struct pb_fields){.at = fields.at + i, .n = n});
    }
    print_reserved(p, &message->reserved);
    if (!p->no_extensions) {
        print_ranges(p, "extensions ", message->extension_ranges);
    }
    finish_scope(p, &l);
}

/* ---- the file ------------------------------------------------------------ */
static void print_method(struct printer *p, const struct pb_method *method)
{
    begin(p, &method->decl);
    put(p, "rpc ");
    put(p, method->decl.name);
    for (int i = 0; i < 2; i++) {
        const struct pb_method_type *type = &method->types[i];
        put(p, i == 0 ? "(" : " returns (");
        put(p, type->stream ? "stream " : "");
        put_type_name(p, type->name, &type->message->decl);
        put(p, ")");
    }
    if (options_of(p, &method->decl).n == 0) {
        put(p, ";\n");
        return;
    }
    open_block(p);
    print_option_statements(p, &method->decl);
    close_block(p);
}

static void print_service(struct printer *p, const struct pb_service *service)
{
    begin_block(p, "service ", &service->decl);
    print_option_statements(p, &service->decl);
    for (int32_t i = 0; i < service->methods.n; i++) {
        print_method(p, service->methods.at[i]);
    }
    close_block(p);
}

static void print_header(struct printer *p, const struct pb_file *file)
{
    static const char *const keywords[] = {
        [PB_IMPORT_PLAIN] = "import ",
        [PB_IMPORT_PUBLIC] = "import public ",
        [PB_IMPORT_WEAK] = "import weak ",
    };
    struct pb_decls imports =
        in_order(p, file->imports.at, file->imports.n, pb_by_name);
    begin(p, &file->decl);
    put(p, file->proto3 ? "syntax = \"proto3\";\n" : "syntax = \"proto2\";\n");
    if (file->decl.name[0] != '\0') {
        put(p, arena_printf(p->scratch, "package %s;\n", file->decl.name));
    }
    p->needs_gap = true;
    for (int32_t i = 0; i < imports.n; i++) {
        begin(p, imports.at[i]);
        put(p, keywords[((const struct pb_import *)imports.at[i])->kind]);
        pb_put_quoted(p->out, wire_str_of(imports.at[i]->name));
        put(p, ";\n");
    }
    p->needs_gap = true;
    print_option_statements(p, &file->decl);
}

void pb_print(const struct pb_file *file, enum schema_style style,
              enum schema_entries entries, struct buffer *out)
{
    struct arena scratch;
    struct printer p = {.out = out,
                        .scratch = &scratch,
                        .normalize = style == SCHEMA_STYLE_NORMALIZED,
                        .no_extensions = style == SCHEMA_STYLE_NO_EXTENSIONS,
                        .entries = entries};
    arena_init(&scratch, 0);
    print_header(&p, file);
    finish_scope(&p, &(struct layout){.scope = &file->scope});
    for (int32_t i = 0; i < file->services.n; i++) {
        print_service(&p, file->services.at[i]);
    }
    arena_free(&scratch);
}
