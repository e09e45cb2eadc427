#include "raft/log/checkpoint/checkpoint.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/mem.h"
#include "raft/log/wal_format.h"

#define MAGIC 0x50434c46u /* "FLCP" */
#define VERSION 1         /* as the releases write it that know no levels */
#define VERSION_LEVEL 2
#define HEADER CHECKPOINT_HEADER_BYTES
#define GROUP_HEADER 72
#define UNPROVEN 0x80000000u /* in the bytes of the creation */
/* Enough for three replicas and a few leader epochs. */
#define GROUP_BYTES_USUAL ((size_t)400)

static size_t group_bytes_max(const struct checkpoint_group *g)
{
    return GROUP_HEADER + WAL_CREATE_BYTES_MAX + (size_t)g->config_size +
           g->blob_size;
}

static uint8_t *group_encode(const struct checkpoint_group *g, uint8_t *p)
{
    ASSERT(g->creation.self != 0 && g->settled.v > 0);
    ASSERT(g->config_index.v <= g->settled.v);
    uint8_t *creation = p + GROUP_HEADER;
    uint32_t n = wal_create_encode(&g->creation, creation);
    memcpy(p, g->creation.id.topic.b, 16);
    le_put32(p + 16, (uint32_t)g->creation.id.partition);
    le_put32(p + 20, n | (g->unproven ? UNPROVEN : 0));
    le_put32(p + 24, g->config_size);
    le_put32(p + 28, g->blob_size);
    le_put64(p + 32, g->settled.v);
    le_put64(p + 40, g->settled_term.v);
    le_put64(p + 48, g->config_index.v);
    le_put64(p + 56, g->term.v);
    le_put64(p + 64, g->vote);
    p = creation + n;
    if (g->config_size > 0) {
        memcpy(p, g->config, g->config_size);
    }
    p += g->config_size;
    if (g->blob_size > 0) {
        memcpy(p, g->blob, g->blob_size);
    }
    return p + g->blob_size;
}

bool checkpoint_has_unproven(const struct checkpoint *checkpoint)
{
    for (uint32_t i = 0; i < checkpoint->n_groups; i++)
        if (checkpoint->groups[i].unproven)
            return true;
    return false;
}

struct buffer checkpoint_encode_begin(const struct checkpoint *checkpoint)
{
    struct buffer bytes = {0};
    uint8_t *out = buffer_reserve(
        &bytes, HEADER + checkpoint->n_groups * GROUP_BYTES_USUAL);
    le_put32(out, MAGIC);
    le_put16(out + 4,
             checkpoint->level == LEVEL_NONE ? VERSION : VERSION_LEVEL);
    le_put16(out + 6, (uint16_t)checkpoint->level);
    le_put64(out + 8, checkpoint->seq);
    le_put64(out + 16, checkpoint->log_id);
    le_put64(out + 24, checkpoint->position);
    le_put32(out + 32, checkpoint->n_groups);
    le_put32(out + 36, 0);
    buffer_added(&bytes, HEADER);
    return bytes;
}

void checkpoint_encode_group(struct buffer *bytes,
                             const struct checkpoint_group *group)
{
    uint8_t *out = buffer_reserve(bytes, group_bytes_max(group));
    buffer_added(bytes, (size_t)(group_encode(group, out) - out));
}

void *checkpoint_encode_end(struct buffer *bytes, size_t *size)
{
    uint8_t crc[4];
    le_put32(crc, crc32c(0, bytes->data, bytes->size));
    buffer_append(bytes, crc, sizeof crc);
    return buffer_take(bytes, size);
}

void *checkpoint_encode(const struct checkpoint *checkpoint, size_t *size)
{
    struct buffer bytes = checkpoint_encode_begin(checkpoint);
    for (uint32_t k = 0; k < checkpoint->n_groups; k++) {
        checkpoint_encode_group(&bytes, &checkpoint->groups[k]);
    }
    return checkpoint_encode_end(&bytes, size);
}

size_t checkpoint_group_bytes(const uint8_t *p, size_t size)
{
    if (size < GROUP_HEADER) {
        return 0;
    }
    uint64_t length = (uint64_t)GROUP_HEADER + (le_get32(p + 20) & ~UNPROVEN) +
                      le_get32(p + 24) + le_get32(p + 28);
    return length <= size ? (size_t)length : 0;
}

/* Gives the bytes used, 0 when they are no group. */
static size_t group_decode(const uint8_t *p, size_t size,
                           struct checkpoint_group *g)
{
    size_t length = checkpoint_group_bytes(p, size);
    if (length == 0) {
        return 0;
    }
    uint64_t n_creation = le_get32(p + 20) & ~UNPROVEN;
    g->unproven = (le_get32(p + 20) & UNPROVEN) != 0;
    g->config_size = le_get32(p + 24);
    g->blob_size = le_get32(p + 28);
    memcpy(g->creation.id.topic.b, p, 16);
    g->creation.id.partition = (int32_t)le_get32(p + 16);
    g->settled.v = le_get64(p + 32);
    g->settled_term.v = le_get64(p + 40);
    g->config_index.v = le_get64(p + 48);
    g->term.v = le_get64(p + 56);
    g->vote = le_get64(p + 64);
    p += GROUP_HEADER;
    if (!wal_create_decode(p, (uint32_t)n_creation, &g->creation) ||
        g->creation.self == 0 || g->settled.v == 0 ||
        g->config_index.v > g->settled.v) {
        return 0;
    }
    g->config = p + n_creation;
    g->blob = g->config + g->config_size;
    return length;
}

static int compare_ids(const void *a, const void *b)
{
    const struct checkpoint_group *x =
        *(const struct checkpoint_group *const *)a;
    const struct checkpoint_group *y =
        *(const struct checkpoint_group *const *)b;
    return memcmp(&x->creation.id, &y->creation.id, sizeof x->creation.id);
}

/* A start asks for each group of the log. */
static void index_groups(struct checkpoint *c)
{
    c->by_id = mem_zalloc((c->n_groups + 1) * sizeof c->by_id[0]);
    for (uint32_t k = 0; k < c->n_groups; k++) {
        c->by_id[k] = &c->groups[k];
    }
    qsort(c->by_id, c->n_groups, sizeof c->by_id[0], compare_ids);
}

struct checkpoint checkpoint_header_read(const uint8_t *p)
{
    return (struct checkpoint){.level = le_get16(p + 6),
                               .seq = le_get64(p + 8),
                               .log_id = le_get64(p + 16),
                               .position = le_get64(p + 24),
                               .n_groups = le_get32(p + 32)};
}

enum err checkpoint_decode(void *bytes, size_t size, struct checkpoint *out)
{
    const uint8_t *p = bytes;
    if (size < HEADER + 4 || le_get32(p) != MAGIC ||
        crc32c(0, p, size - 4) != le_get32(p + size - 4)) {
        return ERR_CORRUPT;
    }
    struct checkpoint c = checkpoint_header_read(p);
    if (le_get16(p + 4) != (c.level == LEVEL_NONE ? VERSION : VERSION_LEVEL) ||
        !levels_include(LEVELS_OURS, c.level)) {
        out->level = c.level;
        return ERR_UNSUPPORTED;
    }
    size_t at = HEADER, end = size - 4;
    if (c.n_groups > (end - at) / GROUP_HEADER) {
        return ERR_CORRUPT;
    }
    c.groups = mem_zalloc(c.n_groups * sizeof *c.groups);
    for (uint32_t k = 0; k < c.n_groups; k++) {
        size_t used = group_decode(p + at, end - at, &c.groups[k]);
        if (used == 0) {
            mem_free(c.groups);
            return ERR_CORRUPT;
        }
        at += used;
    }
    if (at != end) {
        mem_free(c.groups);
        return ERR_CORRUPT;
    }
    c.bytes = bytes;
    c.size = size;
    index_groups(&c);
    *out = c;
    return ERR_OK;
}

void checkpoint_free(struct checkpoint *checkpoint)
{
    mem_free(checkpoint->by_id);
    mem_free(checkpoint->groups);
    mem_free(checkpoint->bytes);
    memset(checkpoint, 0, sizeof *checkpoint);
}

const struct checkpoint_group *checkpoint_find(
    const struct checkpoint *checkpoint, const struct partition_id *id)
{
    struct checkpoint_group wanted = {.creation.id = *id};
    const struct checkpoint_group *key = &wanted;
    ASSERT(checkpoint->by_id != NULL);
    const struct checkpoint_group **found =
        bsearch(&key, checkpoint->by_id, checkpoint->n_groups,
                sizeof checkpoint->by_id[0], compare_ids);
    return found == NULL ? NULL : *found;
}
