/* An AA tree. Invariants: a left child is one level below its parent, and a
 * right grandchild is below its grandparent. */
#include "registry/format/name_table.h"

#include "base/assert.h"
#include "registry/format/json_tree.h"

struct name_entry {
    struct wire_str name;
    void *value;
    struct name_entry *left, *right;
    int level;
};

void *name_table_get(const struct name_table *table, struct wire_str name)
{
    for (const struct name_entry *e = table->root; e != NULL;) {
        int order = json_name_compare(name, e->name);
        if (order == 0) {
            return e->value;
        }
        e = order < 0 ? e->left : e->right;
    }
    return NULL;
}

static struct name_entry *rebalance(struct name_entry *top)
{
    struct name_entry *left = top->left;
    if (left != NULL && left->level == top->level) {
        top->left = left->right;
        left->right = top;
        top = left;
    }
    struct name_entry *right = top->right;
    if (right != NULL && right->right != NULL &&
        right->right->level == top->level) {
        top->right = right->left;
        right->left = top;
        right->level++;
        top = right;
    }
    ASSERT(top->left == NULL || top->left->level < top->level);
    return top;
}

static struct name_entry *insert(struct name_entry *top,
                                 struct name_entry *entry)
{
    if (top == NULL) {
        return entry;
    }
    if (json_name_compare(entry->name, top->name) < 0) {
        top->left = insert(top->left, entry);
    } else {
        top->right = insert(top->right, entry);
    }
    return rebalance(top);
}

void *name_table_add(struct name_table *table, struct wire_str name,
                     void *value, struct arena *arena)
{
    void *existing = name_table_get(table, name);
    if (existing == NULL) {
        struct name_entry *entry = arena_alloc(arena, sizeof *entry);
        *entry = (struct name_entry){.name = name, .value = value};
        table->root = insert(table->root, entry);
    }
    return existing;
}
