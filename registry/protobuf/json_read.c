/* Reads a message from JSON. It accepts what json_write.c writes, and the other
 * spellings that Protobuf allows: original field names, numbers in strings,
 * enum numbers, URL-safe base64 and time zones. */
#include <ctype.h>
#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <time.h>

#include "base/digest.h"
#include "registry/protobuf/json.h"
#include "registry/protobuf/lexer.h"
#include "registry/protobuf/symbols.h"

/* Above this, a number with a fraction or an exponent may have been rounded. */
#define EXACT_DOUBLE_MAX 9007199254740992.0

/* The fields of google.protobuf.Value. */
enum {
    VALUE_NULL = 1,
    VALUE_NUMBER,
    VALUE_STRING,
    VALUE_BOOL,
    VALUE_STRUCT,
    VALUE_LIST
};

struct reader {
    struct pb_context *c;
    const struct name_table *symbols;
    /* The innermost field outside the well-known types, or the record's type.
     */
    const struct pb_decl *where;
    int depth;
};

static void read_message(struct reader *r, const struct pb_message *type,
                         const struct json_node *json,
                         struct pb_value *message);

static void expected(struct reader *r, const char *what)
{
    pb_fail(r->c, 0, "The value of %s must be %s.", r->where->full_name, what);
}

/* ---- scalars ------------------------------------------------------------- */
/* Whether the value is a number, perhaps in a string. */
static bool is_numeric(const struct json_node *json)
{
    struct json_in inner;
    return json->type == JSON_IN_NUMBER ||
           (json->type == JSON_IN_STRING &&
            json_in_parse(json->text.p, (size_t)json->text.n, &inner, NULL) &&
            json_in_type(inner) == JSON_IN_NUMBER &&
            inner.n == (size_t)json->text.n);
}

static bool parse_integer(const struct json_node *json,
                          const struct pb_type_info *type, uint64_t *bits)
{
    if (!is_numeric(json)) {
        return false;
    }
    bool negative = json->text.p[0] == '-';
    char *end;
    errno = 0;
    uint64_t magnitude = strtoull(json->text.p + negative, &end, 10);
    if (*end != '\0') {
        double real = strtod(json->text.p + negative, NULL);
        if (real >= EXACT_DOUBLE_MAX || real != floor(real)) {
            return false;
        }
        magnitude = (uint64_t)real;
    }
    uint64_t max = type->bits == 64 ? UINT64_MAX : UINT32_MAX;
    if (type->class != PB_CLASS_UNSIGNED) {
        max = max / 2 + negative;
    } else if (negative) {
        max = 0;
    }
    *bits = negative ? 0 - magnitude : magnitude;
    return errno == 0 && magnitude <= max;
}

static bool parse_real(const struct json_node *json, struct pb_value *value)
{
    bool special = json_tree_is(json, "NaN") ||
                   json_tree_is(json, "Infinity") ||
                   json_tree_is(json, "-Infinity");
    if (!special && !is_numeric(json)) {
        return false;
    }
    pb_value_set_real(value, value->field->type == PB_TYPE_FLOAT
                                 ? strtof(json->text.p, NULL)
                                 : strtod(json->text.p, NULL));
    return special || isfinite(pb_value_real(value));
}

static bool parse_enum(const struct json_node *json, struct pb_value *value)
{
    const struct pb_enum *enumeration = value->field->enumeration;
    const struct pb_decl *named = json->type == JSON_IN_STRING
                                      ? pb_enum_by_name(enumeration, json->text)
                                      : NULL;
    if (named != NULL) {
        value->bits = (uint64_t)named->number;
        return true;
    }
    if (json->type == JSON_IN_NULL) {
        return pb_is_null_value(value->field);
    }
    return parse_integer(json, &pb_types[PB_TYPE_ENUM], &value->bits) &&
           (!pb_enum_is_closed(enumeration) ||
            pb_enum_by_number(enumeration, (int32_t)value->bits) != NULL);
}

static bool parse_bytes(struct reader *r, const struct json_node *json,
                        struct pb_value *value)
{
    if (json->type != JSON_IN_STRING) {
        return false;
    }
    size_t size = (size_t)json->text.n, n;
    char *digits = pb_strdup(r->c->scratch, json->text);
    char *bytes = arena_alloc(r->c->scratch, size);
    for (size_t i = 0; i < size; i++) {
        digits[i] = digits[i] == '+' ? '-' : digits[i] == '/' ? '_' : digits[i];
    }
    while (size > 0 && digits[size - 1] == '=') {
        size--;
    }
    bool valid = base64url_read(digits, size, bytes, size, &n);
    value->bytes = (struct wire_str){bytes, valid ? (int32_t)n : 0};
    return valid;
}

static void read_element(struct reader *r, const struct json_node *json,
                         struct pb_value *value)
{
    const struct pb_field *field = value->field;
    const struct pb_type_info *type = &pb_types[field->type];
    bool valid = true;
    switch (type->class) {
        case PB_CLASS_MESSAGE:
            read_message(r, field->message, json, value);
            break;
        case PB_CLASS_SIGNED:
        case PB_CLASS_UNSIGNED:
            valid = parse_integer(json, type, &value->bits);
            break;
        case PB_CLASS_REAL:
            valid = parse_real(json, value);
            break;
        case PB_CLASS_BOOL:
            valid = json->type == JSON_IN_BOOL;
            value->bits = valid && json->text.p[0] == 't';
            break;
        case PB_CLASS_ENUM:
            valid = parse_enum(json, value);
            break;
        case PB_CLASS_STRING:
            valid = json->type == JSON_IN_STRING;
            value->bytes = json->text;
            break;
        case PB_CLASS_BYTES:
            valid = parse_bytes(r, json, value);
            break;
    }
    if (!valid) {
        expected(
            r,
            arena_printf(
                r->c->scratch, "a valid %s%s",
                field->enumeration != NULL ? field->enumeration->decl.full_name
                                           : type->name,
                field->type == PB_TYPE_BYTES ? " value in base64" : ""));
    }
}

/* ---- fields -------------------------------------------------------------- */
static struct pb_value *add(struct reader *r, const struct pb_message *type,
                            struct pb_value *message, int32_t number)
{
    return pb_value_add(r->c, message, pb_field_by_number(type, number));
}

static void read_entry(struct reader *r, const struct json_node *member,
                       struct pb_value *entry)
{
    const struct pb_message *type = entry->field->message;
    struct json_node key = {.type = JSON_IN_STRING, .text = member->name};
    if (type->fields.at[0]->type == PB_TYPE_BOOL &&
        (json_tree_is(&key, "true") || json_tree_is(&key, "false"))) {
        key.type = JSON_IN_BOOL;
    }
    (void)pb_check_depth(r->c, r->depth++);
    read_element(r, &key, add(r, type, entry, 1));
    read_element(r, member, add(r, type, entry, 2));
    r->depth--;
}

static void read_field(struct reader *r, const struct pb_field *field,
                       const struct json_node *json, struct pb_value *message)
{
    if (field->label != PB_REPEATED) {
        read_element(r, json, pb_value_add(r->c, message, field));
        return;
    }
    if (json->type != (field->is_map ? JSON_IN_OBJECT : JSON_IN_ARRAY)) {
        expected(r, field->is_map ? "an object" : "an array");
    }
    for (int32_t i = 0; i < json->n && pb_ok(r->c); i++) {
        struct pb_value *value = pb_value_add(r->c, message, field);
        if (field->is_map) {
            read_entry(r, &json->items[i], value);
        } else {
            read_element(r, &json->items[i], value);
        }
    }
}

static const struct pb_field *find_member(struct reader *r,
                                          const struct pb_message *type,
                                          struct wire_str name)
{
    const struct pb_field *field = pb_field_by_json_name(type, name);
    if (field == NULL || field->shares_json_name) {
        field = pb_field_by_name(type, name);
    }
    if (field != NULL || name.n < 2 || name.p[0] != '[' ||
        name.p[name.n - 1] != ']') {
        return field;
    }
    struct wire_str extension = {name.p + 1, name.n - 2};
    return pb_as_extension(r->symbols, name_table_get(r->symbols, extension),
                           type);
}

/* Elsewhere, null means that the field is not set. */
static bool takes_null(const struct pb_field *field)
{
    return field->label != PB_REPEATED &&
           (pb_is_null_value(field) ||
            (field->message != NULL && field->message->well_known == PB_VALUE));
}

/* `skipped` is a member that is not a field, or NULL. */
static void read_members(struct reader *r, const struct pb_message *type,
                         const struct json_node *json,
                         const struct json_node *skipped,
                         struct pb_value *message)
{
    const struct pb_decl *outer = r->where;
    if (json->type != JSON_IN_OBJECT) {
        expected(r, "an object");
    }
    for (int32_t i = 0; i < json->n && pb_ok(r->c); i++) {
        const struct json_node *member = &json->items[i];
        const struct pb_field *field = find_member(r, type, member->name);
        if (member == skipped) {
            continue;
        }
        if (field == NULL) {
            pb_fail(r->c, 0, "Message %s has no field \"%s\".",
                    type->decl.full_name, member->name.p);
        } else if (member->type != JSON_IN_NULL || takes_null(field)) {
            r->where = &field->decl;
            read_field(r, field, member, message);
        }
    }
    r->where = outer;
}

/* ---- well-known types ---------------------------------------------------- */
/* These advance `*text` past what they read. */
static bool scan_char(const char **text, const char *choices)
{
    bool found = **text != '\0' && strchr(choices, **text) != NULL;
    *text += found;
    return found;
}

static bool scan_digits(const char **text, size_t count, int max, int *out)
{
    int64_t value = 0;
    bool valid = strspn(*text, "0123456789") == count &&
                 decimal_read(*text, count, 0, max, &value);
    *text += valid ? count : 0;
    *out = (int)value;
    return valid;
}

static bool scan_fraction(const char **text, int *nanos)
{
    *nanos = 0;
    if (!scan_char(text, ".")) {
        return true;
    }
    size_t count = strspn(*text, "0123456789");
    bool valid = count <= 9 && scan_digits(text, count, PB_NANOS_MAX, nanos);
    for (; count < 9; count++) {
        *nanos *= 10;
    }
    return valid;
}

static bool scan_zone(const char **text, int *offset)
{
    int sign = **text == '-' ? -1 : 1, hours = 0, minutes = 0;
    bool valid = scan_char(text, "Z") ||
                 (scan_char(text, "+-") && scan_digits(text, 2, 23, &hours) &&
                  scan_char(text, ":") && scan_digits(text, 2, 59, &minutes));
    *offset = sign * (hours * 60 + minutes) * 60;
    return valid;
}

static bool scan_timestamp(const char **text, int64_t *seconds, int *nanos)
{
    struct tm t = {0};
    int offset;
    if (!(scan_digits(text, 4, 9999, &t.tm_year) && scan_char(text, "-") &&
          scan_digits(text, 2, 12, &t.tm_mon) && scan_char(text, "-") &&
          scan_digits(text, 2, 31, &t.tm_mday) && scan_char(text, "T") &&
          scan_digits(text, 2, 23, &t.tm_hour) && scan_char(text, ":") &&
          scan_digits(text, 2, 59, &t.tm_min) && scan_char(text, ":") &&
          scan_digits(text, 2, 59, &t.tm_sec) && scan_fraction(text, nanos) &&
          scan_zone(text, &offset))) {
        return false;
    }
    t.tm_year -= 1900;
    int month = --t.tm_mon; /* timegm changes it for a day that it lacks */
    *seconds = (int64_t)timegm(&t) - offset;
    return t.tm_mon == month && *seconds >= PB_TIMESTAMP_MIN &&
           *seconds <= PB_TIMESTAMP_MAX;
}

static bool scan_duration(const char **text, int64_t *seconds, int *nanos)
{
    int sign = scan_char(text, "-") ? -1 : 1;
    size_t count = strspn(*text, "0123456789");
    bool valid = decimal_read(*text, count, 0, PB_DURATION_MAX, seconds);
    *text += count;
    valid = valid && scan_fraction(text, nanos) && scan_char(text, "s");
    *seconds *= sign;
    *nanos *= sign;
    return valid;
}

static void read_times(struct reader *r, const struct pb_message *type,
                       const struct json_node *json, struct pb_value *message)
{
    bool timestamp = type->well_known == PB_TIMESTAMP;
    const char *text = json->text.p;
    int64_t seconds = 0;
    int nanos = 0;
    if (json->type != JSON_IN_STRING ||
        !(timestamp ? scan_timestamp : scan_duration)(&text, &seconds,
                                                      &nanos) ||
        text != json->text.p + json->text.n) {
        expected(r, timestamp ? "a time such as \"2030-01-31T12:00:00Z\""
                              : "a duration such as \"1.5s\"");
    }
    add(r, type, message, 1)->bits = (uint64_t)seconds;
    add(r, type, message, 2)->bits = (uint64_t)nanos;
}

static void read_field_mask(struct reader *r, const struct pb_message *type,
                            const struct json_node *json, struct pb_value *mask)
{
    struct buffer path = {0};
    if (json->type != JSON_IN_STRING || strchr(json->text.p, '_') != NULL) {
        expected(r, "paths in lowerCamelCase, separated by commas");
    }
    for (int32_t i = 0; json->text.n > 0 && i <= json->text.n && pb_ok(r->c);
         i++) {
        uint8_t c = i < json->text.n ? (uint8_t)json->text.p[i] : ',';
        if (c == ',') {
            add(r, type, mask, 1)->bytes = pb_take_buffer(r->c->scratch, &path);
        } else {
            json_put(&path, isupper(c) ? "_" : "");
            buffer_append(&path, &(char){(char)tolower(c)}, 1);
        }
    }
}

static void read_any(struct reader *r, const struct pb_message *any_type,
                     const struct json_node *json, struct pb_value *any)
{
    const struct json_node *url = json_tree_get(json, "@type");
    if (json_tree_type(url) != JSON_IN_STRING) {
        if (json->type != JSON_IN_OBJECT || json->n > 0) {
            expected(r, "an object with \"@type\"");
        }
        return;
    }
    const struct pb_message *type = pb_find_url(r->symbols, url->text);
    const struct json_node *raw = json_tree_get(json, "@value");
    const struct json_node *inner = json_tree_get(json, "value");
    struct pb_value content = {0};
    if (raw != NULL && json->n == 2) {
        read_element(r, url, add(r, any_type, any, 1));
        read_element(r, raw, add(r, any_type, any, 2));
        return;
    }
    if (type == NULL) {
        expected(r, "of a type that the schema defines or imports");
    } else if (type->well_known == PB_ORDINARY) {
        read_members(r, type, json, url, &content);
    } else if (inner != NULL && json->n == 2) {
        read_message(r, type, inner, &content);
    } else {
        expected(r, "an object with \"@type\" and \"value\"");
    }
    pb_value_merge(r->c, type, &content, true, 0);
    if (pb_ok(r->c)) {
        pb_value_pack(r->c, any_type, any, url->text, &content);
    }
}

static void read_message(struct reader *r, const struct pb_message *type,
                         const struct json_node *json, struct pb_value *message)
{
    static const int32_t value_fields[] = {
        [JSON_IN_NULL] = VALUE_NULL,     [JSON_IN_NUMBER] = VALUE_NUMBER,
        [JSON_IN_STRING] = VALUE_STRING, [JSON_IN_BOOL] = VALUE_BOOL,
        [JSON_IN_OBJECT] = VALUE_STRUCT, [JSON_IN_ARRAY] = VALUE_LIST,
    };
    if (!pb_ok(r->c) || !pb_check_depth(r->c, r->depth)) {
        return;
    }
    r->depth++;
    switch (type->well_known) {
        case PB_ORDINARY:
            read_members(r, type, json, NULL, message);
            break;
        case PB_ANY:
            read_any(r, type, json, message);
            break;
        case PB_TIMESTAMP:
        case PB_DURATION:
            read_times(r, type, json, message);
            break;
        case PB_FIELD_MASK:
            read_field_mask(r, type, json, message);
            break;
        case PB_VALUE:
            read_field(r, pb_field_by_number(type, value_fields[json->type]),
                       json, message);
            break;
        case PB_WRAPPER:
            read_field(r, type->fields.at[0], json, message);
            break;
    }
    r->depth--;
}

void pb_json_read(struct pb_context *c, const struct name_table *symbols,
                  const struct pb_message *type, const struct json_node *json,
                  struct pb_value *message)
{
    read_message(&(struct reader){c, symbols, &type->decl, 0}, type, json,
                 message);
    pb_value_merge(c, type, message, true, 0);
}
