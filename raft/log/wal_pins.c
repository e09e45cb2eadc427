#include "raft/log/wal_pins.h"

#include "base/assert.h"
#include "base/mem.h"
#include "raft/log/wal_internal.h"

/* A list that grew larger is given back when it is cleared. */
#define KEEP 64

void wal_pins_note(struct wal_pins *pins, struct wal_group *group,
                   log_index index, bool known, uint32_t *slot)
{
    ASSERT(group != NULL && index.v > 0);
    if (known && *slot < pins->n && pins->v[*slot].group == group) {
        struct wal_pin *pin = &pins->v[*slot];
        pin->first.v = index.v < pin->first.v ? index.v : pin->first.v;
        pin->upto.v = index.v > pin->upto.v ? index.v : pin->upto.v;
        return;
    }
    if (pins->n == pins->capacity) {
        pins->capacity = pins->capacity * 2 + 4;
        pins->v = mem_realloc(pins->v, pins->capacity * sizeof *pins->v);
    }
    *slot = pins->n;
    pins->v[pins->n++] = (struct wal_pin){group, index, index};
}

void wal_pins_truncate(struct wal_pins *pins, const struct wal_group *group,
                       log_index first)
{
    /* A group may have two pins when the first was given up meanwhile. */
    for (uint32_t k = 0; k < pins->n; k++) {
        struct wal_pin *pin = &pins->v[k];
        if (pin->group != group || pin->upto.v < first.v) {
            continue;
        }
        if (first.v <= pin->first.v) {
            pin->group = NULL;
        } else {
            pin->upto.v = first.v - 1;
        }
    }
}

void wal_pins_drop_forgotten(struct wal_pins *pins)
{
    for (uint32_t k = 0; k < pins->n; k++) {
        struct wal_pin *pin = &pins->v[k];
        if (pin->group != NULL && pin->group->forgotten) {
            pin->group = NULL;
        }
    }
}

void wal_pins_clear(struct wal_pins *pins)
{
    if (pins->capacity > KEEP) {
        mem_free(pins->v);
        pins->v = NULL;
        pins->capacity = 0;
    }
    pins->n = 0;
    pins->done = 0;
}

/* ---- groups -------------------------------------------------------------- */
/* So many deleted groups are taken out of what names them at a time. */
#define FORGOTTEN_MAX 1000

struct wal_group *wal_group_find(struct wal *wal, const struct partition_id *id)
{
    struct wal_group *group = NULL;
    HASH_FIND(hh, wal->groups.by_id, id, sizeof *id, group);
    return group;
}

struct wal_group *wal_group_get(struct wal *wal, const struct partition_id *id)
{
    struct wal_group *group = wal_group_find(wal, id);
    if (group == NULL) {
        group = mem_zalloc(sizeof *group);
        group->id = *id;
        HASH_ADD(hh, wal->groups.by_id, id, sizeof group->id, group);
    }
    return group;
}

void wal_group_truncate(struct wal *wal, struct wal_group *group,
                        log_index first)
{
    wal_buffer_unpinned(&wal->buffer);
    wal_tails_truncated(&wal->tails, group);
    for (uint32_t k = 0; k < wal_files_used_count(&wal->files); k++) {
        wal_pins_truncate(&wal_files_used_at(&wal->files, k)->pins, group,
                          first);
    }
    for (struct log_chunk *c = wal_buffer_chunks(&wal->buffer)->oldest;
         c != NULL; c = c->next) {
        wal_pins_truncate(&c->pins, group, first);
    }
}

void wal_group_forget(struct wal *wal, struct wal_group *group)
{
    HASH_DEL(wal->groups.by_id, group);
    group->settled.v = UINT64_MAX; /* it holds nothing */
    group->forgotten = true;
    group->next = wal->groups.forgotten;
    wal->groups.forgotten = group;
    wal->groups.n_forgotten++;
    wal_buffer_unpinned(&wal->buffer);
}

void wal_forgotten_drop(struct wal *wal)
{
    for (uint32_t k = 0; k < wal_files_used_count(&wal->files); k++) {
        wal_pins_drop_forgotten(&wal_files_used_at(&wal->files, k)->pins);
    }
    for (struct log_chunk *c = wal_buffer_chunks(&wal->buffer)->oldest;
         c != NULL; c = c->next) {
        wal_pins_drop_forgotten(&c->pins);
    }
    while (wal->groups.forgotten != NULL) {
        struct wal_group *group = wal->groups.forgotten;
        wal->groups.forgotten = group->next;
        mem_free(group);
    }
    wal->groups.n_forgotten = 0;
}

void wal_pin(struct wal_group *group, struct log_chunk *chunk,
             struct wal_file *file, log_index index)
{
    ASSERT(index.v > group->settled.v);
    if (file != NULL) {
        wal_pins_note(&file->pins, group, index,
                      group->file_generation == file->generation,
                      &group->file_slot);
        group->file_generation = file->generation;
    }
    if (chunk != NULL) {
        wal_pins_note(&chunk->pins, group, index, group->chunk_id == chunk->id,
                      &group->chunk_slot);
        group->chunk_id = chunk->id;
    }
}

void wal_groups_collect(struct wal *wal)
{
    if (wal->groups.n_forgotten >= FORGOTTEN_MAX) {
        wal_forgotten_drop(wal);
    }
}

void wal_groups_free(struct wal *wal)
{
    struct wal_group *group, *next;
    HASH_ITER(hh, wal->groups.by_id, group, next)
    {
        HASH_DEL(wal->groups.by_id, group);
        mem_free(group);
    }
}
