/* The log's files: begun, retired, free, written again and again. */
#include <stdio.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "raft/log/wal_internal.h"

void wal_file_path(const char *dir, uint32_t number, char out[512])
{
    int n = snprintf(out, 512, "%s/wal-%08u.log", dir, number);
    ASSERT(n > 0 && n < 512);
}

struct wal_file *wal_file_add(struct wal *wal, struct env_file *file,
                              uint64_t bytes)
{
    ASSERT(wal->n_files < WAL_FILES_MAX && bytes % WAL_BLOCK == 0);
    struct wal_file *added = mem_zalloc(sizeof *added);
    size_t n = wal->n_files + (size_t)1;
    added->number = wal->n_files + 1;
    added->bytes = bytes;
    added->made = bytes;
    added->file = file;
    added->state = WAL_FILE_FREE;
    wal->files = mem_realloc(wal->files, n * sizeof(struct wal_file *));
    wal->used = mem_realloc(wal->used, n * sizeof(struct wal_file *));
    wal->files[wal->n_files++] = added;
    wal->bytes_total += bytes;
    return added;
}

void wal_file_drop_last(struct wal *wal)
{
    ASSERT(wal->n_files > 0);
    struct wal_file *file = wal->files[--wal->n_files];
    ASSERT(file->state == WAL_FILE_FREE);
    wal->bytes_total -= file->bytes;
    env_file_close(file->file);
    mem_free(file->pins.v);
    mem_free(file);
}

void wal_files_close(struct wal *wal)
{
    for (uint32_t k = 0; k < wal->n_files; k++) {
        struct wal_file *file = wal->files[k];
        env_file_close(file->file);
        mem_free(file->pins.v);
        mem_free(file);
    }
    mem_free(wal->files);
    mem_free(wal->used);
    wal->files = wal->used = NULL;
    wal->n_files = wal->n_used = 0;
    wal->bytes_total = 0;
}

struct wal_file *wal_file_current(const struct wal *wal)
{
    ASSERT(wal->n_used > 0);
    return wal->used[wal->n_used - 1];
}

uint64_t wal_file_limit(const struct wal_file *file)
{
    return file->bytes > 2 * WAL_BLOCK ? file->bytes - 2 * WAL_BLOCK : 0;
}

uint32_t wal_files_free(const struct wal *wal)
{
    uint32_t n = 0;
    for (uint32_t k = 0; k < wal->n_files; k++) {
        n += wal->files[k]->state == WAL_FILE_FREE;
    }
    return n;
}

void wal_file_use(struct wal *wal, struct wal_file *file, uint64_t generation)
{
    ASSERT(file->state == WAL_FILE_FREE);
    ASSERT(generation > wal->generation);
    file->state = WAL_FILE_USED;
    file->generation = generation;
    wal_pins_clear(&file->pins);
    wal->used[wal->n_used++] = file;
    wal->generation = generation;
    wal->file_at = 0;
}

/* The free file with the lowest number that has room for `bytes`. */
static struct wal_file *free_file(const struct wal *wal, uint64_t bytes)
{
    struct wal_file *best = NULL;
    for (uint32_t k = 0; k < wal->n_files; k++) {
        struct wal_file *file = wal->files[k];
        if (file->state != WAL_FILE_FREE) {
            continue;
        }
        if (bytes <= wal_file_limit(file)) {
            return file;
        }
        best = best == NULL || best->bytes < file->bytes ? file : best;
    }
    return best;
}

bool wal_file_switch(struct wal *wal, uint64_t bytes)
{
    struct wal_file *file = free_file(wal, wal->begin_bytes + bytes);
    ASSERT(!wal->beginning && wal->open == NULL);
    if (file == NULL) {
        return false;
    }
    /* Overwriting it must be safe whatever of it tears. */
    ASSERT(file->generation < wal->oldest_durable);
    if (file->bytes > wal->options.file_bytes) { /* it had grown */
        wal->bytes_total -= file->bytes - wal->options.file_bytes;
        file->bytes = wal->options.file_bytes;
    }
    wal_file_use(wal, file, wal->generation + 1);
    wal->fill_asked = 0; /* who does not fit will ask again */
    wal->files_begun++;
    wal->beginning = true;
    wal->ops.file_begins(wal->arg);
    wal->beginning = false;
    wal->begin_bytes = wal_file_end(wal);
    wal->relog_wanted = wal_files_free(wal) == 0 && !wal_fill_possible(wal);
    wal_turn_defer(wal);
    return true;
}

bool wal_file_is_settled(struct wal_file *file)
{
    struct wal_pins *pins = &file->pins;
    for (; pins->done < pins->n; pins->done++) {
        const struct wal_pin *pin = &pins->v[pins->done];
        if (pin->group != NULL && pin->group->settled.v < pin->upto.v) {
            return false;
        }
    }
    return true;
}

void wal_files_retire(struct wal *wal)
{
    bool any = false;
    while (wal->n_used > 1 && wal_file_is_settled(wal->used[0])) {
        wal->used[0]->state = WAL_FILE_RETIRED;
        wal_pins_clear(&wal->used[0]->pins);
        wal->n_used--;
        memmove(wal->used, wal->used + 1, wal->n_used * sizeof *wal->used);
        any = true;
    }
    if (any) {
        /* A header may say so only when all that was logged meanwhile
         * (repeated entries, truncations, the newer copies of terms) is
         * durable. */
        wal->oldest_wanted = wal->used[0]->generation;
        wal->oldest_after = wal->next_position - 1;
        wal->checkpoint_wanted = wal->checkpoint_seq;
    }
}

void wal_files_free_below(struct wal *wal, uint64_t oldest)
{
    ASSERT(oldest <= wal->used[0]->generation);
    for (uint32_t k = 0; k < wal->n_files; k++) {
        struct wal_file *file = wal->files[k];
        if (file->state == WAL_FILE_RETIRED && file->generation < oldest) {
            file->state = WAL_FILE_FREE;
            wal_room_changed(wal);
        }
    }
}

/* ---- wal.meta ------------------------------------------------------------ */
uint8_t *wal_meta_make(const struct wal *wal, uint32_t number, uint64_t bytes,
                       size_t *size)
{
    uint32_t n = wal->n_files + (number > wal->n_files);
    ASSERT(n > 0 && n <= WAL_FILES_MAX);
    uint64_t *sizes = mem_alloc(sizeof *sizes * (n + (size_t)1));
    for (uint32_t k = 0; k < n; k++) {
        sizes[k] = k + 1 == number ? bytes : wal->files[k]->made;
    }
    struct wal_meta meta = {.log_id = wal->log_id,
                            .made_ms = wal->made_ms,
                            .n_files = n,
                            .bytes = sizes};
    *size = wal_meta_bytes(n);
    uint8_t *out = mem_alloc(*size);
    wal_meta_encode(&meta, out);
    mem_free(sizes);
    return out;
}

void wal_meta_path(const char *dir, char out[512])
{
    int n = snprintf(out, 512, "%s/wal.meta", dir);
    ASSERT(n > 0 && n < 512);
}

enum err wal_meta_write(struct wal *wal)
{
    char path[512];
    size_t size;
    uint8_t *bytes = wal_meta_make(wal, 0, 0, &size);
    wal_meta_path(wal->dir, path);
    enum err e = env_file_write_whole(wal->env, path, bytes, size);
    mem_free(bytes);
    return e;
}
