/* Parses the text of a .proto file. Names stay as written, and options stay
 * text until their types are known. */
#include <ctype.h>

#include "base/assert.h"
#include "registry/format/json_tree.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/schema.h"

struct parser {
    struct pb_context *c;
    struct pb_lexer *l;
    struct pb_file *file;
};

static void parse_message_body(struct parser *p, struct pb_message *message);

/* Starts a declaration at the current token. */
static void *declare(struct parser *p, enum pb_kind kind,
                     struct pb_decl *parent)
{
    struct pb_decl *decl = pb_declare(p->c, p->file, kind, parent, p->l->line);
    pb_keep_leading_comment(p->l, decl);
    return decl;
}

/* Starts a declaration of the form `KEYWORD NAME`. */
static void *declare_named(struct parser *p, enum pb_kind kind,
                           struct pb_decl *parent)
{
    struct pb_decl *decl = declare(p, kind, parent);
    pb_next(p->l);
    decl->name = pb_take_name(p->l, "a name");
    return decl;
}

/* Takes the ";" or "{" that ends the head of a declaration. */
static void end_head(struct parser *p, const char *symbol, struct pb_decl *decl)
{
    pb_expect(p->l, symbol);
    pb_keep_trailing_comment(p->l, decl);
}

/* Whether the block has another statement. If not, takes its "}". */
static bool in_block(struct parser *p)
{
    while (pb_eat(p->l, ";")) {
    }
    if (pb_at_kind(p->l, PB_TOKEN_END)) {
        return pb_expected(p->l, "\"}\"");
    }
    return !pb_eat(p->l, "}");
}

/* A string that is used as a name or a path. */
static const char *take_text(struct parser *p, const char *what)
{
    struct wire_str text = pb_take_string(p->l, what);
    if (strlen(text.p) != (size_t)text.n) {
        pb_fail(p->c, p->l->line, "Expected %s without a NUL byte.", what);
    }
    return pb_strdup(p->c->arena, text);
}

/* ---- options ------------------------------------------------------------- */
static const char *parse_option_name(struct parser *p)
{
    struct buffer name = {0};
    do {
        json_put(&name, name.size > 0 ? "." : "");
        if (pb_eat(p->l, "(")) {
            json_put(&name, "(");
            json_put(&name, pb_take_dotted_name(p->l, "an option name"));
            json_put(&name, ")");
            pb_expect(p->l, ")");
        } else {
            json_put(&name, pb_take_name(p->l, "an option name"));
        }
    } while (pb_eat(p->l, "."));
    return pb_take_buffer(p->c->arena, &name).p;
}

/* Whether the current token is printed apart from the text so far. */
static bool needs_space(const struct pb_lexer *l, const struct buffer *text,
                        enum pb_token_kind previous)
{
    char last = text->size > 0 ? (char)text->data[text->size - 1] : '[';
    bool after_name = previous == PB_TOKEN_NAME;
    if (last == '[' || last == '-' || pb_at(l, ",") || pb_at(l, ":") ||
        pb_at(l, ";") || pb_at(l, "]") || (last == '{' && pb_at(l, "}"))) {
        return false;
    }
    if (previous == PB_TOKEN_SYMBOL && (last == '.' || last == '/')) {
        return l->kind != PB_TOKEN_NAME;
    }
    return !after_name || !(pb_at(l, ".") || pb_at(l, "/"));
}

/* Copies a scalar or a value in braces, on one line and without comments. */
static const char *parse_option_value(struct parser *p)
{
    struct pb_lexer *l = p->l;
    struct buffer text = {0};
    enum pb_token_kind previous = PB_TOKEN_END;
    json_put(&text, pb_eat(l, "-") ? "-" : "");
    for (int32_t depth = 0; previous == PB_TOKEN_END || depth > 0;) {
        if (pb_at_kind(l, PB_TOKEN_END) || l->kind == PB_TOKEN_BAD_NUMBER ||
            (depth == 0 && l->kind == PB_TOKEN_SYMBOL && !pb_at(l, "{"))) {
            pb_expected(l, depth > 0 ? "\"}\"" : "a value");
            break;
        }
        json_put(&text, needs_space(l, &text, previous) ? " " : "");
        previous = l->kind;
        depth += pb_at(l, "{") - pb_at(l, "}");
        if (l->kind == PB_TOKEN_STRING) {
            pb_put_quoted(&text, pb_take_string(l, "a string"));
        } else {
            buffer_append(&text, l->text.p, (size_t)l->text.n);
            pb_next(l);
        }
    }
    return pb_take_buffer(p->c->arena, &text).p;
}

static void parse_option(struct parser *p, struct pb_decl *decl)
{
    struct pb_option *option = arena_zalloc(p->c->arena, sizeof *option);
    pb_count_values(p->c, 1, p->l->line);
    option->name = parse_option_name(p);
    pb_expect(p->l, "=");
    option->value = parse_option_value(p);
    PB_ADD(p->c->arena, decl->options.written, option);
}

/* Parses `option NAME = VALUE;`, if that is next. */
static bool try_option(struct parser *p, struct pb_decl *decl)
{
    if (!pb_eat(p->l, "option")) {
        return false;
    }
    parse_option(p, decl);
    pb_expect(p->l, ";");
    return true;
}

/* Parses `default` or `json_name`, which only look like options. */
static bool try_field_property(struct parser *p, struct pb_field *field)
{
    bool is_default = pb_at(p->l, "default");
    if (!is_default && !pb_at(p->l, "json_name")) {
        return false;
    }
    const char **value = is_default ? &field->default_text : &field->json_name;
    if (*value != NULL) {
        pb_fail(p->c, p->l->line, "Option %.*s is already set.", p->l->text.n,
                p->l->text.p);
    }
    pb_next(p->l);
    pb_expect(p->l, "=");
    *value = is_default ? parse_option_value(p) : take_text(p, "a JSON name");
    return true;
}

static void parse_bracketed_options(struct parser *p, struct pb_decl *decl)
{
    if (!pb_eat(p->l, "[")) {
        return;
    }
    do {
        if (decl->kind != PB_FIELD ||
            !try_field_property(p, (struct pb_field *)decl)) {
            parse_option(p, decl);
        }
    } while (pb_eat(p->l, ","));
    pb_expect(p->l, "]");
}

/* ---- fields -------------------------------------------------------------- */
static enum pb_label parse_label(struct parser *p)
{
    for (enum pb_label label = PB_OPTIONAL; label <= PB_REPEATED; label++) {
        if (pb_eat(p->l, pb_label_names[label])) {
            return label;
        }
    }
    return PB_NO_LABEL;
}

/* Parses `NAME = NUMBER [OPTIONS]`. */
static void parse_field_tail(struct parser *p, struct pb_field *field)
{
    field->decl.name = pb_take_name(p->l, "a field name");
    pb_expect(p->l, "=");
    field->decl.number =
        (int32_t)pb_take_unsigned(p->l, INT32_MAX, "a field number");
    parse_bracketed_options(p, &field->decl);
}

/* Parses what follows `map<`. */
static void parse_map(struct parser *p, struct pb_field *field)
{
    if (field->label != PB_NO_LABEL || field->oneof != NULL ||
        field->extendee_name != NULL) {
        pb_fail(p->c, field->decl.line,
                "A map cannot have a label, be in a oneof or be an extension.");
    }
    const char *key = pb_take_dotted_name(p->l, "a key type");
    pb_expect(p->l, ",");
    const char *value = pb_take_dotted_name(p->l, "a value type");
    pb_expect(p->l, ">");
    parse_field_tail(p, field);
    end_head(p, ";", &field->decl);
    struct pb_message *entry = pb_declare_map_entry(p->c, p->file, field);
    ASSERT(entry->map_entry && entry->fields.n == 2);
    pb_set_type(entry->fields.at[0], key);
    pb_set_type(entry->fields.at[1], value);
}

/* A group declares a message, and a field with its name in lower case. */
static void parse_group(struct parser *p, struct pb_field *field)
{
    parse_field_tail(p, field);
    struct pb_message *message = pb_declare(
        p->c, p->file, PB_MESSAGE, field->decl.parent, field->decl.line);
    message->implied = true;
    field->type = PB_TYPE_GROUP;
    field->type_name = message->decl.name = field->decl.name;
    if (!isupper((uint8_t)message->decl.name[0])) {
        pb_fail(p->c, field->decl.line,
                "The name of group %s must start with a capital letter.",
                message->decl.name);
    }
    field->decl.name = pb_lower_case(p->c->arena, message->decl.name);
    end_head(p, "{", &field->decl);
    parse_message_body(p, message);
}

static void check_label(struct parser *p, struct pb_field *field)
{
    if (field->oneof != NULL && field->label != PB_NO_LABEL) {
        pb_fail(p->c, field->decl.line,
                "A field in a oneof cannot have a label.");
    }
    if (p->c->is_new && p->file->proto3 && field->label == PB_REQUIRED) {
        pb_fail(p->c, field->decl.line, "A proto3 field cannot be required.");
    }
    if (field->oneof != NULL || field->label != PB_NO_LABEL ||
        p->file->proto3) {
        return;
    }
    if (p->c->strict || p->c->is_new) {
        pb_fail(p->c, field->decl.line,
                "A proto2 field must be optional, required or repeated. Add a "
                "label, or start the file with syntax = \"proto3\";.");
    }
    field->label = PB_OPTIONAL;
}

static void parse_field(struct parser *p, struct pb_decl *parent,
                        struct pb_oneof *oneof, const char *extendee)
{
    struct pb_field *field = declare(p, PB_FIELD, parent);
    field->oneof = oneof;
    field->extendee_name = extendee;
    pb_add_field(p->c, p->file, field);
    field->label = parse_label(p);
    const char *type = pb_take_dotted_name(p->l, "a type");
    if (strcmp(type, "map") == 0 && pb_eat(p->l, "<")) {
        parse_map(p, field);
        return;
    }
    check_label(p, field);
    if (strcmp(type, "group") == 0) {
        parse_group(p, field);
        return;
    }
    pb_set_type(field, type);
    parse_field_tail(p, field);
    end_head(p, ";", &field->decl);
}

static void parse_oneof(struct parser *p, struct pb_message *message)
{
    struct pb_oneof *oneof = declare_named(p, PB_ONEOF, &message->decl);
    end_head(p, "{", &oneof->decl);
    while (in_block(p)) {
        if (!try_option(p, &oneof->decl)) {
            parse_field(p, &message->decl, oneof, NULL);
        }
    }
    if (oneof->fields.n == 0 && p->c->strict) {
        pb_fail(p->c, oneof->decl.line, "Oneof %s has no fields.",
                oneof->decl.name);
    }
}

static void parse_extend(struct parser *p, struct pb_decl *parent)
{
    const char *extendee = pb_take_dotted_name(p->l, "a message name");
    pb_expect(p->l, "{");
    do {
        parse_field(p, parent, NULL, extendee);
    } while (in_block(p));
}

/* ---- ranges -------------------------------------------------------------- */
static int32_t parse_range_bound(struct parser *p, const struct pb_decl *owner)
{
    return owner->kind == PB_ENUM
               ? (int32_t)pb_take_signed(p->l, INT32_MAX, "a number")
               : (int32_t)pb_take_unsigned(p->l, INT32_MAX - 1,
                                           "a field number");
}

static void parse_ranges(struct parser *p, enum pb_kind kind,
                         struct pb_decl *owner, struct pb_decls *ranges)
{
    int32_t max = owner->kind == PB_ENUM ? INT32_MAX : PB_FIELD_NUMBER_MAX;
    do {
        struct pb_decl *range = declare(p, kind, owner);
        range->number = range->last = parse_range_bound(p, owner);
        if (pb_eat(p->l, "to")) {
            range->last =
                pb_eat(p->l, "max") ? max : parse_range_bound(p, owner);
        }
        PB_ADD(p->c->arena, *ranges, range);
    } while (pb_eat(p->l, ","));
}

static void parse_extension_ranges(struct parser *p, struct pb_message *message)
{
    struct pb_decls *ranges = &message->extension_ranges;
    int32_t first = ranges->n;
    parse_ranges(p, PB_EXTENSION_RANGE, &message->decl, ranges);
    ASSERT(ranges->n > first);
    parse_bracketed_options(p, ranges->at[first]);
    pb_expect(p->l, ";");
    for (int32_t i = first + 1; i < ranges->n; i++) {
        ranges->at[i]->options = ranges->at[first]->options;
    }
}

static void parse_reserved(struct parser *p, struct pb_decl *owner,
                           struct pb_reserved *reserved)
{
    if (pb_at_kind(p->l, PB_TOKEN_STRING)) {
        do {
            struct pb_decl *name = declare(p, PB_RESERVED_NAME, owner);
            name->name = take_text(p, "a quoted name");
            PB_ADD(p->c->arena, reserved->names, name);
        } while (pb_eat(p->l, ","));
    } else {
        parse_ranges(p, PB_RESERVED_RANGE, owner, &reserved->ranges);
    }
    pb_expect(p->l, ";");
}

/* ---- types --------------------------------------------------------------- */
static void parse_enum(struct parser *p, struct pb_decl *parent)
{
    struct pb_enum *enumeration = declare_named(p, PB_ENUM, parent);
    end_head(p, "{", &enumeration->decl);
    while (in_block(p)) {
        if (pb_eat(p->l, "reserved")) {
            parse_reserved(p, &enumeration->decl, &enumeration->reserved);
        } else if (!try_option(p, &enumeration->decl)) {
            struct pb_decl *value =
                declare(p, PB_ENUM_VALUE, &enumeration->decl);
            value->name = pb_take_name(p->l, "the name of an enum value");
            pb_expect(p->l, "=");
            value->number =
                (int32_t)pb_take_signed(p->l, INT32_MAX, "an enum value");
            parse_bracketed_options(p, value);
            end_head(p, ";", value);
            PB_ADD(p->c->arena, enumeration->values, value);
        }
    }
}

/* Parses a statement that both a file and a message allow, if one is next. */
static bool try_scope_statement(struct parser *p, struct pb_decl *scope)
{
    if (pb_at(p->l, "message")) {
        struct pb_message *message = declare_named(p, PB_MESSAGE, scope);
        end_head(p, "{", &message->decl);
        parse_message_body(p, message);
    } else if (pb_at(p->l, "enum")) {
        parse_enum(p, scope);
    } else if (pb_eat(p->l, "extend")) {
        parse_extend(p, scope);
    } else {
        return try_option(p, scope);
    }
    return true;
}

/* pb_declare bounds the recursion. */
static void parse_message_body(struct parser *p, struct pb_message *message)
{
    while (in_block(p)) {
        if (pb_at(p->l, "oneof")) {
            parse_oneof(p, message);
        } else if (pb_eat(p->l, "extensions")) {
            parse_extension_ranges(p, message);
        } else if (pb_eat(p->l, "reserved")) {
            parse_reserved(p, &message->decl, &message->reserved);
        } else if (!try_scope_statement(p, &message->decl)) {
            parse_field(p, &message->decl, NULL, NULL);
        }
    }
}

/* ---- services ------------------------------------------------------------ */
static void parse_method_type(struct parser *p, struct pb_method_type *type)
{
    pb_expect(p->l, "(");
    type->stream = pb_eat(p->l, "stream");
    type->name = pb_take_dotted_name(p->l, "a message name");
    pb_expect(p->l, ")");
}

static void parse_method(struct parser *p, struct pb_service *service)
{
    struct pb_method *method = declare_named(p, PB_METHOD, &service->decl);
    PB_ADD(p->c->arena, service->methods, method);
    parse_method_type(p, &method->types[0]);
    pb_expect(p->l, "returns");
    parse_method_type(p, &method->types[1]);
    bool has_body = pb_at(p->l, "{");
    end_head(p, has_body ? "{" : ";", &method->decl);
    while (has_body && in_block(p)) {
        if (!try_option(p, &method->decl)) {
            pb_expected(p->l, "an option");
        }
    }
}

static void parse_service(struct parser *p)
{
    struct pb_service *service = declare_named(p, PB_SERVICE, &p->file->decl);
    PB_ADD(p->c->arena, p->file->services, service);
    end_head(p, "{", &service->decl);
    while (in_block(p)) {
        if (pb_at(p->l, "rpc")) {
            parse_method(p, service);
        } else if (!try_option(p, &service->decl)) {
            pb_expected(p->l, "\"rpc\" or an option");
        }
    }
}

/* ---- the file ------------------------------------------------------------ */
static void parse_syntax(struct parser *p)
{
    int32_t line = p->l->line;
    if (pb_at(p->l, "edition")) {
        pb_fail(p->c, line, PB_NO_EDITIONS);
    }
    if (!pb_at(p->l, "syntax")) {
        return;
    }
    pb_keep_leading_comment(p->l, &p->file->decl);
    pb_next(p->l);
    pb_expect(p->l, "=");
    struct wire_str syntax = pb_take_string(p->l, "\"proto2\" or \"proto3\"");
    p->file->proto3 = wire_str_is(syntax, "proto3");
    if (!p->file->proto3 && !wire_str_is(syntax, "proto2")) {
        pb_fail(p->c, line, "The syntax must be \"proto2\" or \"proto3\".");
    }
    end_head(p, ";", &p->file->decl);
}

static void parse_import(struct parser *p)
{
    struct pb_import *import = declare(p, PB_IMPORT, &p->file->decl);
    PB_ADD(p->c->arena, p->file->imports, import);
    pb_next(p->l);
    import->kind = pb_eat(p->l, "public") ? PB_IMPORT_PUBLIC
                   : pb_eat(p->l, "weak") ? PB_IMPORT_WEAK
                                          : PB_IMPORT_PLAIN;
    import->decl.name = take_text(p, "a quoted path");
    end_head(p, ";", &import->decl);
}

static void parse_package(struct parser *p)
{
    if (p->file->decl.name[0] != '\0') {
        pb_fail(p->c, p->l->line, "The file has more than one package.");
    }
    p->file->decl.name = pb_take_dotted_name(p->l, "a package name");
    pb_expect(p->l, ";");
}

struct pb_file *pb_parse(struct pb_context *c, struct wire_str text)
{
    struct pb_lexer lexer;
    struct parser p = {c, &lexer, pb_file_new(c)};
    pb_lexer_open_file(&lexer, c, text);
    parse_syntax(&p);
    while (!pb_at_kind(&lexer, PB_TOKEN_END)) {
        if (pb_at(&lexer, "import")) {
            parse_import(&p);
        } else if (pb_eat(&lexer, "package")) {
            parse_package(&p);
        } else if (pb_at(&lexer, "service")) {
            parse_service(&p);
        } else if (!pb_eat(&lexer, ";") &&
                   !try_scope_statement(&p, &p.file->decl)) {
            pb_expected(&lexer, "a declaration such as \"message\"");
        }
    }
    ASSERT(!pb_ok(c) || lexer.p == lexer.end);
    return p.file;
}
