/* Searches a simulated disk for bytes. */
#ifndef TESTS_UNIT_SUPPORT_DISK_SEARCH_H
#define TESTS_UNIT_SUPPORT_DISK_SEARCH_H

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "tests/sim/sim_env.h"

struct disk_search {
    struct sim_node *node;
    const uint8_t *bytes;
    size_t size;
    char path[256];
};

static inline void disk_search_file(void *arg, const char *path, uint64_t size)
{
    struct disk_search *s = arg;
    void *data = NULL;
    int64_t n = sim_disk_durable(s->node, path, &data);
    (void)size;
    if (n > 0 && memmem(data, (size_t)n, s->bytes, s->size) != NULL) {
        snprintf(s->path, sizeof s->path, "%s", path);
    }
    mem_free(data);
}

/* The path of a file that durably holds the bytes, or "". It is valid until the
 * next call. */
static inline const char *disk_search(struct sim_node *node, const void *bytes,
                                      size_t size)
{
    static struct disk_search s;
    s = (struct disk_search){.node = node, .bytes = bytes, .size = size};
    sim_disk_list(node, disk_search_file, &s);
    return s.path;
}

#endif
