#include "net/route/tree.h"

#include "base/assert.h"
#include "base/hash.h"

/* ---- shapes -------------------------------------------------------------- */
static void read_level(const struct codec_struct *type, int version,
                       struct tree_level *level)
{
    level->type = type;
    for (int i = 0; i < type->n_plain; i++) {
        const struct codec_field *f = &type->fields[i];
        if (!codec_in(f->present, version)) {
            continue;
        }
        if (f->array) {
            if (level->children == NULL ||
                (level->children->kind != CODEC_STRUCT &&
                 f->kind == CODEC_STRUCT)) {
                level->children = f;
            }
        } else if (f->kind == CODEC_I16 &&
                   strstr(f->name, "error_code") != NULL) {
            level->error = f;
        } else if (level->key_size == 0 &&
                   strcmp(f->name, "error_message") != 0) {
            level->key_kind = (enum codec_kind)f->kind;
            level->key_offset = f->offset;
            level->key_size = codec_element_size(f);
        }
    }
}

void tree_shape_of(const struct codec_message *message, int version,
                   struct tree_shape *out)
{
    *out = (struct tree_shape){.version = version};
    read_level(message->body, version, &out->levels[0]);
    for (int depth = 1; depth <= TREE_DEPTH_MAX; depth++) {
        const struct codec_field *list = out->levels[depth - 1].children;
        struct tree_level *level = &out->levels[depth];
        if (list != NULL && list->kind == CODEC_STRUCT) {
            read_level(list->type, version, level);
        } else if (list != NULL) {
            level->key_kind = (enum codec_kind)list->kind;
            level->key_size = codec_element_size(list);
        }
    }
}

const void *tree_key(const struct tree_shape *shape, int depth,
                     const void *node)
{
    return (const uint8_t *)node + shape->levels[depth].key_offset;
}

const void *tree_field(const struct tree_shape *shape, const void *message,
                       const char *name)
{
    const struct codec_struct *type = shape->levels[0].type;
    for (int i = 0; i < type->n_fields; i++) {
        const struct codec_field *f = &type->fields[i];
        if (codec_in(f->present, shape->version) &&
            strcmp(f->name, name) == 0) {
            return (const uint8_t *)message + f->offset;
        }
    }
    return NULL;
}

/* ---- children ------------------------------------------------------------ */
static int32_t count_of(const struct codec_field *list, const void *node)
{
    int32_t n;
    memcpy(&n, (const uint8_t *)node + list->count_offset, sizeof n);
    return n;
}

static void *child_of(const struct codec_field *list, const void *node,
                      int32_t i)
{
    uint8_t *first;
    memcpy(&first, (const uint8_t *)node + list->offset, sizeof first);
    return first + (size_t)i * codec_element_size(list);
}

static void set_count(const struct codec_field *list, void *node, int32_t n)
{
    memcpy((uint8_t *)node + list->count_offset, &n, sizeof n);
}

/* Adds an uninitialized child, which may move the others. The array's capacity
 * is its count rounded up to a power of two. */
static void *append(const struct codec_field *list, void *node,
                    struct arena *arena)
{
    size_t n = (size_t)count_of(list, node), size = codec_element_size(list);
    if ((n & (n - 1)) == 0) {
        void *larger = arena_alloc(arena, (n == 0 ? 1 : 2 * n) * size);
        if (n > 0) {
            memcpy(larger, child_of(list, node, 0), n * size);
        }
        memcpy((uint8_t *)node + list->offset, &larger, sizeof larger);
    }
    set_count(list, node, (int32_t)n + 1);
    return child_of(list, node, (int32_t)n);
}

static void append_copy(const struct codec_field *list, void *node,
                        const void *child, struct arena *arena)
{
    memcpy(append(list, node, arena), child, codec_element_size(list));
}

/* Copies a node without its children. `parent` is unused at depth 0. */
static void *copy_childless(const struct tree_shape *shape, int depth,
                            void *parent, const void *node, struct arena *arena)
{
    const struct tree_level *level = &shape->levels[depth];
    void *copy = depth == 0
                     ? arena_alloc(arena, level->type->size)
                     : append(shape->levels[depth - 1].children, parent, arena);
    memcpy(copy, node, level->type->size);
    set_count(level->children, copy, 0);
    return copy;
}

bool tree_next(const struct tree_shape *shape, int depth,
               struct tree_path *path)
{
    ASSERT(depth > 0 && depth <= TREE_DEPTH_MAX);
    while (path->at >= 0) {
        int at = path->at;
        const struct codec_field *list = shape->levels[at].children;
        if (path->next[at] >= count_of(list, path->nodes[at])) {
            path->at--;
            continue;
        }
        path->nodes[at + 1] = child_of(list, path->nodes[at], path->next[at]++);
        if (at + 1 == depth) {
            return true;
        }
        path->next[++path->at] = 0;
    }
    return false;
}

void tree_subset_add(struct tree_subset *subset, const struct tree_shape *shape,
                     int depth, const struct tree_path *path,
                     struct arena *arena)
{
    ASSERT(depth > 0);
    for (int d = 0; d < depth; d++) {
        if (subset->sources[d] != path->nodes[d]) {
            subset->sources[d] = path->nodes[d];
            subset->nodes[d] =
                copy_childless(shape, d, d > 0 ? subset->nodes[d - 1] : NULL,
                               path->nodes[d], arena);
        }
    }
    append_copy(shape->levels[depth - 1].children, subset->nodes[depth - 1],
                path->nodes[depth], arena);
}

/* ---- unions -------------------------------------------------------------- */
/* A node of a union, found by its parent's number and its own key. */
struct tree_branch {
    UT_hash_handle hh;
    uint32_t number;
    int32_t index; /* position among the parent's children */
    uint8_t key[];
};

static int16_t error_of(const struct codec_field *error, const void *node)
{
    int16_t code;
    memcpy(&code, (const uint8_t *)node + error->offset, sizeof code);
    return code;
}

static void set_error(const struct codec_field *error, void *node, int16_t code)
{
    memcpy((uint8_t *)node + error->offset, &code, sizeof code);
}

void tree_union_begin(struct tree_union *u, const void *message)
{
    const struct codec_field *error = u->shape->levels[0].error;
    if (u->message == NULL) {
        u->message = copy_childless(u->shape, 0, NULL, message, u->arena);
    } else if (error != NULL && error_of(error, u->message) == 0) {
        set_error(error, u->message, error_of(error, message));
    }
    u->last = (struct tree_subset){.nodes = {u->message}};
}

static struct wire_str key_bytes(const struct tree_shape *shape, int depth,
                                 const void *node)
{
    const struct tree_level *level = &shape->levels[depth];
    const void *key = tree_key(shape, depth, node);
    if (level->key_kind != CODEC_STRING) {
        return (struct wire_str){key, (int32_t)level->key_size};
    }
    const struct wire_str *text = key;
    return text->n > 0 ? *text : WIRE_STR("");
}

/* Finds or adds the union's node that has this node's key. */
static void enter(struct tree_union *u, int depth, const void *node)
{
    const struct codec_field *list = u->shape->levels[depth - 1].children;
    void *parent = u->last.nodes[depth - 1];
    uint32_t above = depth > 1 ? u->last_branches[depth - 1]->number : 0;
    struct wire_str key = key_bytes(u->shape, depth, node);
    size_t size = sizeof above + (size_t)key.n;
    struct tree_branch *wanted = arena_zalloc(u->arena, sizeof *wanted + size);
    struct tree_branch *branch = NULL;
    memcpy(wanted->key, &above, sizeof above);
    memcpy(wanted->key + sizeof above, key.p, (size_t)key.n);
    HASH_FIND(hh, u->branches, wanted->key, size, branch);
    if (branch == NULL) {
        branch = wanted;
        branch->number = HASH_COUNT(u->branches) + 1;
        branch->index = count_of(list, parent);
        HASH_ADD_KEYPTR(hh, u->branches, branch->key, size, branch);
        (void)copy_childless(u->shape, depth, parent, node, u->arena);
    }
    u->last_branches[depth] = branch;
    u->last.sources[depth] = node;
    u->last.nodes[depth] = child_of(list, parent, branch->index);
}

void tree_union_add(struct tree_union *u, const struct tree_path *path)
{
    for (int d = 1; d < u->depth; d++) {
        if (u->last.sources[d] != path->nodes[d]) {
            enter(u, d, path->nodes[d]);
        }
    }
    append_copy(u->shape->levels[u->depth - 1].children,
                u->last.nodes[u->depth - 1], path->nodes[u->depth], u->arena);
}

void tree_union_end(struct tree_union *u)
{
    HASH_CLEAR(hh, u->branches);
}

/* ---- failures ------------------------------------------------------------ */
struct failure {
    const struct tree_shape *in, *out;
    int depth;
    int16_t error;
    struct arena *arena;
};

/* Sets the 64-bit fields to -1, as Kafka does for offsets, times and producer
 * ids after an error. */
static void clear_numbers(const struct codec_struct *type, void *node)
{
    static const int64_t unknown = -1;
    for (int i = 0; i < type->n_plain; i++) {
        const struct codec_field *f = &type->fields[i];
        if (f->kind == CODEC_I64 && !f->array) {
            memcpy((uint8_t *)node + f->offset, &unknown, sizeof unknown);
        }
    }
}

static void fail_node(const struct failure *f, int depth, const void *in,
                      void *out)
{
    ASSERT(depth <= TREE_DEPTH_MAX);
    const struct tree_level *from = &f->in->levels[depth];
    const struct tree_level *to = &f->out->levels[depth];
    codec_init_struct(to->type, out);
    if (depth > 0) {
        ASSERT(from->key_kind == to->key_kind);
        memcpy((uint8_t *)out + to->key_offset, tree_key(f->in, depth, in),
               to->key_size);
    }
    if (depth >= f->depth && to->error != NULL) {
        set_error(to->error, out, f->error);
        clear_numbers(to->type, out);
        return;
    }
    for (int32_t i = 0; i < count_of(from->children, in); i++) {
        fail_node(f, depth + 1, child_of(from->children, in, i),
                  append(to->children, out, f->arena));
    }
}

void *tree_failure(const struct tree_shape *request_shape,
                   const struct tree_shape *response_shape, int depth,
                   const void *request, int16_t error, struct arena *arena)
{
    struct failure f = {request_shape, response_shape, depth, error, arena};
    void *response = arena_alloc(arena, response_shape->levels[0].type->size);
    fail_node(&f, 0, request, response);
    return response;
}
