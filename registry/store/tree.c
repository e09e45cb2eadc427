/* Nodes are split when full and dropped when empty, but never merged. The
 * height is still logarithmic in the number of insertions. */
#include "registry/store/tree.h"

#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

#define FANOUT 32

struct tree_node {
    atomic_uint owners;
    short n;
    bool leaf;
    /* A leaf owns its items. An inner node borrows each child's lowest. */
    const void *items[FANOUT];
    struct tree_node *children[]; /* only in inner nodes */
};

/* ---- ownership ----------------------------------------------------------- */
void *tree_item_new(size_t size)
{
    struct tree_item *item = mem_zalloc(size);
    atomic_init(&item->owners, 1);
    return item;
}

const void *tree_item_retain(const void *item)
{
    struct tree_item *shared = shared_object(item);
    unsigned owners = atomic_fetch_add(&shared->owners, 1);
    ASSERT(owners > 0);
    return item;
}

void tree_item_release(const void *item)
{
    struct tree_item *at = shared_object(item);
    if (at != NULL && atomic_fetch_sub(&at->owners, 1) == 1) {
        tree_item_release(at->holds);
        mem_free(at);
    }
}

static struct tree_node *node_new(bool leaf)
{
    size_t children = leaf ? 0 : FANOUT * sizeof(struct tree_node *);
    struct tree_node *node = mem_zalloc(sizeof *node + children);
    atomic_init(&node->owners, 1);
    node->leaf = leaf;
    return node;
}

static void node_release(struct tree_node *node)
{
    if (node == NULL || atomic_fetch_sub(&node->owners, 1) > 1) {
        return;
    }
    for (int i = 0; i < node->n; i++) {
        if (node->leaf) {
            tree_item_release(node->items[i]);
        } else {
            node_release(node->children[i]);
        }
    }
    mem_free(node);
}

/* Returns the node in `slot`, after replacing it by a copy if it is shared. */
static struct tree_node *node_unshare(struct tree_node **slot)
{
    struct tree_node *node = *slot;
    if (atomic_load(&node->owners) == 1) {
        return node;
    }
    struct tree_node *copy = *slot = node_new(node->leaf);
    copy->n = node->n;
    for (int i = 0; i < node->n; i++) {
        copy->items[i] = node->items[i];
        if (node->leaf) {
            tree_item_retain(node->items[i]);
        } else {
            copy->children[i] = node->children[i];
            atomic_fetch_add(&node->children[i]->owners, 1);
        }
    }
    node_release(node);
    return copy;
}

struct tree tree_copy(const struct tree *tree)
{
    if (tree->root != NULL) {
        atomic_fetch_add(&tree->root->owners, 1);
    }
    return *tree;
}

void tree_free(struct tree *tree)
{
    node_release(tree->root);
    tree->root = NULL;
}

/* ---- reading ------------------------------------------------------------- */
/* The index of the node's last item that is at most `key`, or -1. */
static int position(const struct tree *tree, const struct tree_node *node,
                    const void *key)
{
    int low = 0, high = node->n;
    while (low < high) {
        int middle = (low + high) / 2;
        if (tree->compare(node->items[middle], key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low - 1;
}

const void *tree_at_or_before(const struct tree *tree, const void *key)
{
    for (const struct tree_node *node = tree->root; node != NULL;) {
        int i = position(tree, node, key);
        if (i < 0 || node->leaf) {
            return i < 0 ? NULL : node->items[i];
        }
        node = node->children[i];
    }
    return NULL;
}

const void *tree_find(const struct tree *tree, const void *key)
{
    const void *item = tree_at_or_before(tree, key);
    return item != NULL && tree->compare(item, key) == 0 ? item : NULL;
}

const void *tree_after(const struct tree *tree, const void *key)
{
    const void *after = NULL;
    for (const struct tree_node *node = tree->root; node != NULL;) {
        int i = position(tree, node, key);
        after = i + 1 < node->n ? node->items[i + 1] : after;
        node = i < 0 || node->leaf ? NULL : node->children[i];
    }
    return after;
}

/* A NULL key means all items. */
static bool visit_down(const struct tree *tree, const struct tree_node *node,
                       const void *key, bool (*visit)(void *, const void *),
                       void *arg)
{
    int last = key != NULL ? position(tree, node, key) : node->n - 1;
    for (int i = last; i >= 0; i--) {
        if (!(node->leaf ? visit(arg, node->items[i])
                         : visit_down(tree, node->children[i],
                                      i == last ? key : NULL, visit, arg))) {
            return false;
        }
    }
    return true;
}

void tree_visit_down(const struct tree *tree, const void *key,
                     bool (*visit)(void *arg, const void *item), void *arg)
{
    if (tree->root != NULL) {
        (void)visit_down(tree, tree->root, key, visit, arg);
    }
}

/* ---- changing ------------------------------------------------------------ */
static void move_slots(struct tree_node *to, int to_index,
                       const struct tree_node *from, int from_index, int n)
{
    size_t size = (size_t)n * sizeof(void *);
    ASSERT(to->leaf == from->leaf && n >= 0);
    ASSERT(to_index + n <= FANOUT && from_index + n <= FANOUT);
    memmove(to->items + to_index, from->items + from_index, size);
    if (!from->leaf) {
        memmove(to->children + to_index, from->children + from_index, size);
    }
}

/* Returns the node's new right sibling if it had to be split. */
static struct tree_node *insert_slot(struct tree_node *node, int i,
                                     const void *item, struct tree_node *child)
{
    struct tree_node *right = NULL;
    ASSERT(i >= 0 && i <= node->n && (child == NULL) == node->leaf);
    if (node->n == FANOUT) {
        right = node_new(node->leaf);
        node->n = right->n = FANOUT / 2;
        move_slots(right, 0, node, node->n, right->n);
        if (i > node->n) {
            i -= node->n;
            node = right;
        }
    }
    move_slots(node, i + 1, node, i, node->n - i);
    node->n++;
    node->items[i] = item;
    if (child != NULL) {
        node->children[i] = child;
    }
    return right;
}

/* Returns like insert_slot. */
static struct tree_node *put(const struct tree *tree, struct tree_node **slot,
                             const void *item)
{
    struct tree_node *node = node_unshare(slot);
    int i = position(tree, node, item);
    if (node->leaf) {
        if (i < 0 || tree->compare(node->items[i], item) != 0) {
            return insert_slot(node, i + 1, item, NULL);
        }
        tree_item_release(node->items[i]);
        node->items[i] = item;
        return NULL;
    }
    i = i < 0 ? 0 : i;
    struct tree_node *split = put(tree, &node->children[i], item);
    node->items[i] = node->children[i]->items[0];
    return split != NULL ? insert_slot(node, i + 1, split->items[0], split)
                         : NULL;
}

void tree_put(struct tree *tree, const void *item)
{
    if (tree->root == NULL) {
        tree->root = node_new(true);
    }
    struct tree_node *right = put(tree, &tree->root, tree_item_retain(item));
    if (right != NULL) {
        struct tree_node *left = tree->root;
        tree->root = node_new(false);
        (void)insert_slot(tree->root, 0, left->items[0], left);
        (void)insert_slot(tree->root, 1, right->items[0], right);
    }
}

/* Takes the item out without releasing it. An empty node's slot becomes NULL.
 */
static void take(const struct tree *tree, struct tree_node **slot,
                 const void *item)
{
    struct tree_node *node = node_unshare(slot);
    int i = position(tree, node, item);
    ASSERT(i >= 0);
    if (!node->leaf) {
        take(tree, &node->children[i], item);
        if (node->children[i] != NULL) {
            node->items[i] = node->children[i]->items[0];
            return;
        }
    }
    node->n--;
    move_slots(node, i, node, i + 1, node->n - i);
    if (node->n == 0) {
        node_release(node);
        *slot = NULL;
    }
}

void tree_remove(struct tree *tree, const void *key)
{
    const void *item = tree_find(tree, key);
    if (item != NULL) {
        take(tree, &tree->root, item);
        tree_item_release(item);
    }
}
