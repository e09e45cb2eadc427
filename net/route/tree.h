/* Splits requests and merges responses of any API, using the codec's tables.
 *
 * A message is seen as a tree, such as request, topics, partitions. A struct's
 * children are the elements of its first array of structs or, if it has none,
 * of its first array. Its key is its first field that is not about an error.
 * The message has depth 0. test_route_tree checks that every routed API fits
 * this.
 *
 * Pure. Results point into their inputs and the arena. */
#ifndef NET_ROUTE_TREE_H
#define NET_ROUTE_TREE_H

#include "base/codec/codec.h"

#define TREE_DEPTH_MAX 3

/* The fields that make the tree of one version of a message. */
struct tree_shape {
    int version;
    struct tree_level {
        const struct codec_struct *type; /* NULL: plain strings or numbers */
        const struct codec_field *children, *error; /* NULL if absent */
        enum codec_kind key_kind;
        size_t key_offset, key_size;
    } levels[TREE_DEPTH_MAX + 1];
};
void tree_shape_of(const struct codec_message *message, int version,
                   struct tree_shape *out);
const void *tree_key(const struct tree_shape *shape, int depth,
                     const void *node);
/* Returns a top-level field of the message, or NULL if this version has no
 * field of that name. */
const void *tree_field(const struct tree_shape *shape, const void *message,
                       const char *name);

/* The nodes from the message down to an item. */
struct tree_path {
    const void *nodes[TREE_DEPTH_MAX + 1];
    int32_t next[TREE_DEPTH_MAX + 1]; /* private */
    int at;                           /* private */
};
/* Moves a path, which starts as {{message}}, to the next item of this depth.
 * Returns false after the last item. */
bool tree_next(const struct tree_shape *shape, int depth,
               struct tree_path *path);

/* A copy of a message with some of its items. Starts zeroed. */
struct tree_subset {
    void *nodes[TREE_DEPTH_MAX]; /* indexed by depth; [0] is the message */
    const void *sources[TREE_DEPTH_MAX]; /* private */
};
void tree_subset_add(struct tree_subset *subset, const struct tree_shape *shape,
                     int depth, const struct tree_path *path,
                     struct arena *arena);

/* Merges messages. Nodes above `depth` with the same key become one node. Other
 * fields come from the first message, and the first non-zero error wins. The
 * caller sets the first three fields. */
struct tree_union {
    const struct tree_shape *shape;
    struct arena *arena;
    int depth;
    void *message;
    /* private */
    struct tree_branch *branches; /* uthash */
    struct tree_subset last;
    struct tree_branch *last_branches[TREE_DEPTH_MAX];
};
/* Begins the next message, whose items are then added one by one. */
void tree_union_begin(struct tree_union *u, const void *message);
void tree_union_add(struct tree_union *u, const struct tree_path *path);
/* Frees the union's memory outside the arena. */
void tree_union_end(struct tree_union *u);

/* Builds a response that fails every item of the request. The error is set at
 * `depth`, or at the first deeper level that has an error code. */
void *tree_failure(const struct tree_shape *request_shape,
                   const struct tree_shape *response_shape, int depth,
                   const void *request, int16_t error, struct arena *arena);

#endif
