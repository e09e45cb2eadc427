/* A list of names in one block of memory, each followed by a NUL. The list is a
 * view: it does not own the block. No name is empty. */
#ifndef BASE_NAME_LIST_H
#define BASE_NAME_LIST_H

#include <string.h>

#include "base/arena.h"
#include "base/buffer.h"

/* All zero is the empty list. */
struct name_list {
    const char *p;
    size_t size; /* in bytes, with the NULs */
};

/* Returns the name after `name`, or the first if `name` is NULL. Returns NULL
 * at the end. */
static inline const char *name_list_next(struct name_list list,
                                         const char *name)
{
    size_t at = name == NULL ? 0 : (size_t)(name - list.p) + strlen(name) + 1;
    return at < list.size ? list.p + at : NULL;
}

static inline bool name_list_has(struct name_list list, const char *name)
{
    const char *at = name_list_next(list, NULL);
    while (at != NULL && strcmp(at, name) != 0) {
        at = name_list_next(list, at);
    }
    return at != NULL;
}

static inline bool name_list_equal(struct name_list a, struct name_list b)
{
    return a.size == b.size && (a.size == 0 || memcmp(a.p, b.p, a.size) == 0);
}

/* Checks bytes that came from outside the process. */
static inline bool name_list_is_valid(struct name_list list)
{
    for (size_t i = 0; i < list.size; i++) {
        if (list.p[i] == '\0' && (i == 0 || list.p[i - 1] == '\0')) {
            return false;
        }
    }
    return list.size == 0 || list.p[list.size - 1] == '\0';
}

/* Appends a name to a list that is built in `b`. Skips an empty name. */
static inline void name_list_append(struct buffer *b, const char *name)
{
    if (name[0] != '\0') {
        buffer_append(b, name, strlen(name) + 1);
    }
}

static inline struct name_list name_list_of(const struct buffer *b)
{
    return (struct name_list){(const char *)b->data, b->size};
}

static inline struct name_list name_list_copy(struct arena *arena,
                                              struct name_list list)
{
    return (struct name_list){
        list.size == 0 ? NULL : arena_copy(arena, list.p, list.size),
        list.size};
}

#endif
