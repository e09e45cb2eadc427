/* Allocates the state's items, each in one block with its strings, and defines
 * their order in each index. */
#include "base/codec/be.h"
#include "registry/format/json_tree.h"
#include "registry/store/state_impl.h"

/* The memory of an item and its places in the indexes, without its text. */
#define VERSION_OVERHEAD 400
#define REFERENCE_OVERHEAD 150

/* ---- order --------------------------------------------------------------- */
static int compare_numbers(int32_t a, int32_t b)
{
    return (a > b) - (a < b);
}

static int compare_pairs(struct wire_str a, int32_t a_number, struct wire_str b,
                         int32_t b_number)
{
    int order = json_name_compare(a, b);
    return order != 0 ? order : compare_numbers(a_number, b_number);
}

static int by_subject(const void *x, const void *y)
{
    const struct stored_version *a = x, *b = y;
    return compare_pairs(a->pub.subject, a->pub.version, b->pub.subject,
                         b->pub.version);
}

static int by_id(const void *x, const void *y)
{
    const struct stored_version *a = x, *b = y;
    int order = compare_pairs(a->context, a->pub.id, b->context, b->pub.id);
    return order != 0 ? order : by_subject(a, b);
}

static int by_name_and_id(const void *x, const void *y)
{
    const struct stored_version *a = x, *b = y;
    int order = compare_pairs(subject_name(a->pub.subject), a->pub.id,
                              subject_name(b->pub.subject), b->pub.id);
    return order != 0 ? order
                      : compare_pairs(a->context, a->pub.version, b->context,
                                      b->pub.version);
}

static int by_guid(const void *x, const void *y)
{
    const struct stored_version *a = x, *b = y;
    uint64_t first = get_u64(a->guid.b), second = get_u64(b->guid.b);
    if (first != second) {
        return first < second ? -1 : 1;
    }
    int order = memcmp(&a->guid, &b->guid, sizeof a->guid);
    if (order == 0) {
        order = json_name_compare(a->context, b->context);
    }
    return order != 0 ? order : by_subject(a, b);
}

static int by_key(const void *x, const void *y)
{
    const struct stored_text *a = x, *b = y;
    int order = compare_numbers((int32_t)a->key.type, (int32_t)b->key.type);
    return order != 0 ? order
                      : compare_pairs(a->key.subject, a->key.version,
                                      b->key.subject, b->key.version);
}

static int by_key_and_text(const void *x, const void *y)
{
    const struct stored_text *a = x, *b = y;
    int order = by_key(a, b);
    return order != 0 ? order : json_name_compare(a->text, b->text);
}

static int by_name(const void *x, const void *y)
{
    const struct stored_context *a = x, *b = y;
    return json_name_compare(a->name, b->name);
}

static int by_target(const void *x, const void *y)
{
    const struct stored_reference *a = x, *b = y;
    int order = compare_pairs(a->target, a->target_version, b->target,
                              b->target_version);
    return order != 0 ? order
                      : compare_pairs(a->source, a->source_version, b->source,
                                      b->source_version);
}

void indexes_init(struct tree indexes[N_INDEXES])
{
    indexes[INDEX_ALL].compare = by_subject;
    indexes[INDEX_LIVE].compare = by_subject;
    indexes[INDEX_ID].compare = by_id;
    indexes[INDEX_GUID].compare = by_guid;
    indexes[INDEX_NAME].compare = by_name_and_id;
    indexes[INDEX_CONFLICTS].compare = by_subject;
    indexes[INDEX_CLEARED].compare = by_subject;
    indexes[INDEX_SETTINGS].compare = by_key;
    indexes[INDEX_SPELLINGS].compare = by_key_and_text;
    indexes[INDEX_CONTEXTS].compare = by_name;
    indexes[INDEX_REFERENCES].compare = by_target;
}

struct stored_version version_key(struct wire_str subject, int32_t version)
{
    return (struct stored_version){
        .pub = {.subject = subject, .version = version},
        .context = subject_context(subject)};
}

/* ---- allocation ---------------------------------------------------------- */
/* Copies the bytes to `*space`, and advances it. */
static const char *place(char **space, const char *bytes, size_t size)
{
    char *copy = *space;
    if (size > 0) {
        memcpy(copy, bytes, size);
    }
    *space += size;
    return copy;
}

static struct wire_str place_str(char **space, struct wire_str text)
{
    return (struct wire_str){place(space, text.p, (size_t)text.n), text.n};
}

static struct json_in place_json(char **space, struct json_in json)
{
    return json.p == NULL
               ? json
               : (struct json_in){place(space, json.p, json.n), json.n};
}

const struct stored_schema *stored_schema_new(
    const struct registry_schema *from)
{
    size_t size = (size_t)from->type.n + (size_t)from->text.n +
                  from->metadata.n + from->rule_set.n;
    for (int32_t i = 0; i < from->n_references; i++) {
        const struct registry_reference *r = &from->references[i];
        size += sizeof *r + (size_t)r->name.n + (size_t)r->subject.n;
    }
    struct stored_schema *s = tree_item_new(sizeof *s + size);
    struct registry_reference *references = (void *)(s + 1);
    char *space = (char *)(references + from->n_references);
    for (int32_t i = 0; i < from->n_references; i++) {
        references[i].name = place_str(&space, from->references[i].name);
        references[i].subject = place_str(&space, from->references[i].subject);
        references[i].version = from->references[i].version;
    }
    s->pub = *from;
    s->pub.references = references;
    s->pub.type = place_str(&space, from->type);
    s->pub.text = place_str(&space, from->text);
    s->pub.metadata = place_json(&space, from->metadata);
    s->pub.rule_set = place_json(&space, from->rule_set);
    return s;
}

const struct stored_version *stored_version_new(
    const struct stored_version *from)
{
    size_t unknown_size = strlen(from->unknown) + 1;
    struct stored_version *v =
        tree_item_new(sizeof *v + (size_t)from->pub.subject.n + unknown_size);
    const struct stored_schema *schema = tree_item_retain(from->item.holds);
    char *space = (char *)(v + 1);
    v->item.holds = &schema->item;
    v->pub = from->pub;
    v->pub.schema = &schema->pub;
    v->guid = schema->pub.guid;
    v->pub.subject = place_str(&space, from->pub.subject);
    v->unknown = place(&space, from->unknown, unknown_size);
    v->context = subject_context(v->pub.subject);
    v->record_size = from->record_size;
    return v;
}

int64_t stored_version_bytes(const struct stored_version *v)
{
    /* A reference's item also has its own subject and the target's context. */
    int64_t reference = REFERENCE_OVERHEAD + v->pub.subject.n + v->context.n;
    int64_t bytes = VERSION_OVERHEAD + v->record_size;
    for (int32_t i = 0; i < v->pub.schema->n_references; i++) {
        bytes += reference + v->pub.schema->references[i].subject.n;
    }
    return bytes;
}

const struct stored_text *stored_text_new(const struct record_key *key,
                                          struct wire_str text)
{
    struct stored_text *t =
        tree_item_new(sizeof *t + (size_t)key->subject.n + (size_t)text.n);
    char *space = (char *)(t + 1);
    t->key = *key;
    t->key.subject = place_str(&space, key->subject);
    t->text = place_str(&space, text);
    return t;
}

const struct stored_context *stored_context_new(struct wire_str name,
                                                int32_t highest_id)
{
    struct stored_context *c = tree_item_new(sizeof *c + (size_t)name.n);
    char *space = (char *)(c + 1);
    c->name = place_str(&space, name);
    c->highest_id = highest_id;
    return c;
}

const struct stored_reference *stored_reference_new(
    const struct stored_reference *from)
{
    struct stored_reference *r = tree_item_new(
        sizeof *r + (size_t)from->target.n + (size_t)from->source.n);
    char *space = (char *)(r + 1);
    r->target = place_str(&space, from->target);
    r->source = place_str(&space, from->source);
    r->target_version = from->target_version;
    r->source_version = from->source_version;
    return r;
}
