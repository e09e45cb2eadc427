/* Reads, writes and compares message paths. */
#include "registry/protobuf/paths.h"

#include "base/assert.h"

enum counting { COUNT_ALL, COUNT_STATEMENTS, COUNT_NO_ENTRIES };

static bool is_counted(const struct pb_message *message, enum counting counting)
{
    return counting == COUNT_STATEMENTS   ? !message->implied
           : counting == COUNT_NO_ENTRIES ? !message->map_entry
                                          : true;
}

/* ---- reading ------------------------------------------------------------- */
static const struct pb_message *message_at(const struct pb_scope *scope,
                                           int64_t index,
                                           enum counting counting)
{
    for (int32_t i = 0;
         counting != COUNT_ALL && i <= index && i < scope->messages.n; i++) {
        index += !is_counted(scope->messages.at[i], counting);
    }
    return index >= 0 && index < scope->messages.n ? scope->messages.at[index]
                                                   : NULL;
}

/* A path is a count and as many indexes, as zigzag varints. A count of 0 means
 * the first message. No record is a map entry. */
static const struct pb_message *follow(const struct pb_file *file,
                                       struct pb_reader *r,
                                       enum counting counting)
{
    const struct pb_scope *scope = &file->scope;
    const struct pb_message *message = NULL;
    int64_t count = pb_unzigzag(pb_read_number(r, PB_WIRE_VARINT));
    for (int64_t i = 0; i < count + (count == 0); i++) {
        int64_t index =
            count == 0 ? 0 : pb_unzigzag(pb_read_number(r, PB_WIRE_VARINT));
        message = index < INT32_MAX ? message_at(scope, index, counting) : NULL;
        if (r->failed || message == NULL || message->map_entry) {
            return NULL;
        }
        scope = &message->scope;
    }
    return message;
}

static bool declares(const struct pb_message *message,
                     const struct pb_item *item)
{
    const struct pb_field *field = pb_field_by_number(message, item->number);
    if (field == NULL) {
        return pb_range_of(message->sorted_extension_ranges, item->number) !=
               NULL;
    }
    return item->wire == pb_types[field->type].wire ||
           (item->wire == PB_WIRE_BYTES && pb_is_packable(field));
}

/* Whether the message declares each outermost field of the record. */
static bool fits(const struct pb_message *message, struct pb_reader r)
{
    struct pb_item item;
    for (int64_t depth = 0; pb_read_item(&r, &item);) {
        if (depth == 0 && !declares(message, &item)) {
            return false;
        }
        depth +=
            (item.wire == PB_WIRE_GROUP) - (item.wire == PB_WIRE_GROUP_END);
    }
    return !r.failed;
}

struct pb_path_reading pb_read_path(const struct pb_file *file,
                                    struct pb_reader *r)
{
    struct pb_reader start = *r, again = *r;
    const struct pb_message *first = follow(file, r, COUNT_ALL);
    const struct pb_message *second = follow(file, &again, COUNT_STATEMENTS);
    if (first == NULL && second == NULL) {
        *r = start;
        return (struct pb_path_reading){follow(file, r, COUNT_NO_ENTRIES),
                                        NULL};
    }
    if (first == NULL) {
        *r = again;
        return (struct pb_path_reading){second, NULL};
    }
    if (second == NULL || second == first) {
        return (struct pb_path_reading){first, NULL};
    }
    ASSERT(r->p == again.p);
    bool first_fits = fits(first, *r), second_fits = fits(second, *r);
    return first_fits == second_fits
               ? (struct pb_path_reading){first, second}
               : (struct pb_path_reading){first_fits ? first : second, NULL};
}

/* ---- writing ------------------------------------------------------------- */
void pb_write_path(const struct pb_message *message, struct buffer *out)
{
    int32_t indexes[LIMIT_PROTOBUF_NESTING], count = 0;
    for (const struct pb_decl *decl = &message->decl; decl->kind == PB_MESSAGE;
         decl = decl->parent) {
        ASSERT(count < LIMIT_PROTOBUF_NESTING);
        indexes[count++] = decl->number;
    }
    count -= count == 1 && indexes[0] == 0;
    pb_put_number(out, PB_WIRE_VARINT, pb_zigzag(count));
    while (count > 0) {
        pb_put_number(out, PB_WIRE_VARINT, pb_zigzag(indexes[--count]));
    }
}

const struct pb_message *pb_uncounted_before(const struct pb_message *message,
                                             bool maps_only)
{
    for (const struct pb_decl *decl = &message->decl; decl->kind == PB_MESSAGE;
         decl = decl->parent) {
        const struct pb_scope *scope =
            decl->parent->kind == PB_FILE
                ? &decl->file->scope
                : &((const struct pb_message *)decl->parent)->scope;
        for (int32_t i = 0; i < decl->number; i++) {
            const struct pb_message *before = scope->messages.at[i];
            if (before->implied && (before->map_entry || !maps_only)) {
                return before;
            }
        }
    }
    return NULL;
}

/* ---- comparing ----------------------------------------------------------- */
/* Steps through the messages of a scope that are not map entries. */
struct cursor {
    const struct pb_scope *scope;
    int32_t next;
    int32_t entries, written_entries; /* that it has passed */
};

static const struct pb_message *advance(struct cursor *c)
{
    while (c->next < c->scope->messages.n) {
        const struct pb_message *message = c->scope->messages.at[c->next++];
        if (!message->map_entry) {
            return message;
        }
        c->entries++;
        c->written_entries += !message->implied;
    }
    return NULL;
}

/* Confluent's registry prints all fields before the nested messages. */
static bool has_entries_first(const struct pb_scope *scope)
{
    bool passed_message = false;
    for (int32_t i = 0; i < scope->messages.n; i++) {
        const struct pb_message *message = scope->messages.at[i];
        if (message->map_entry && passed_message) {
            return false;
        }
        passed_message |= !message->implied;
    }
    return true;
}

struct comparison {
    bool skips_entries;
    bool statements_differ, positions_differ;
    bool reordered; /* other than by Confluent's registry */
};

static void compare_scopes(struct comparison *c, const struct pb_scope *sent,
                           const struct pb_scope *stored)
{
    struct cursor a = {.scope = sent}, b = {.scope = stored};
    bool moved = false;
    for (const struct pb_message *x; (x = advance(&a)) != NULL;) {
        const struct pb_message *y = advance(&b);
        if (y == NULL) {
            c->statements_differ = c->positions_differ = true;
            return;
        }
        int32_t written = c->skips_entries ? 0 : a.written_entries;
        c->statements_differ |= !x->implied && written != b.written_entries;
        moved |= a.entries != b.entries;
        compare_scopes(c, &x->scope, &y->scope);
    }
    c->positions_differ |= moved;
    c->reordered |= moved && (!has_entries_first(stored) ||
                              (a.written_entries > 0 && !c->skips_entries));
}

enum schema_match pb_compare_paths(const struct pb_file *sent,
                                   bool skips_entries,
                                   const struct pb_file *stored)
{
    struct comparison c = {.skips_entries = skips_entries};
    compare_scopes(&c, &sent->scope, &stored->scope);
    if (!c.statements_differ && !c.reordered) {
        return SCHEMA_SAME;
    }
    return c.positions_differ || skips_entries ? SCHEMA_DIFFERENT
                                               : SCHEMA_SIMILAR;
}
