#include "raft/log/wal_file.h"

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
    ASSERT(wal->files.count < WAL_FILES_MAX && bytes % WAL_BLOCK == 0);
    struct wal_file *added = mem_zalloc(sizeof *added);
    size_t n = wal->files.count + (size_t)1;
    added->number = wal->files.count + 1;
    added->bytes = bytes;
    added->made = bytes;
    added->file = file;
    added->state = WAL_FILE_FREE;
    wal->files.all = mem_realloc(wal->files.all, n * sizeof(struct wal_file *));
    wal->files.used =
        mem_realloc(wal->files.used, n * sizeof(struct wal_file *));
    wal->files.all[wal->files.count++] = added;
    wal->files.bytes_total += bytes;
    return added;
}

void wal_file_drop_last(struct wal *wal)
{
    ASSERT(wal->files.count > 0);
    struct wal_file *file = wal->files.all[--wal->files.count];
    ASSERT(file->state == WAL_FILE_FREE);
    wal->files.bytes_total -= file->bytes;
    env_file_close(file->file);
    mem_free(file->pins.v);
    mem_free(file);
}

void wal_files_close(struct wal *wal)
{
    for (uint32_t k = 0; k < wal->files.count; k++) {
        struct wal_file *file = wal->files.all[k];
        env_file_close(file->file);
        mem_free(file->pins.v);
        mem_free(file);
    }
    mem_free(wal->files.all);
    mem_free(wal->files.used);
    wal->files.all = wal->files.used = NULL;
    wal->files.count = wal->files.n_used = 0;
    wal->files.bytes_total = 0;
}

struct wal_file *wal_file_current(const struct wal *wal)
{
    ASSERT(wal->files.n_used > 0);
    return wal->files.used[wal->files.n_used - 1];
}

uint64_t wal_file_limit(const struct wal_file *file)
{
    return file->bytes > 2 * WAL_BLOCK ? file->bytes - 2 * WAL_BLOCK : 0;
}

uint32_t wal_files_free(const struct wal *wal)
{
    uint32_t n = 0;
    for (uint32_t k = 0; k < wal->files.count; k++) {
        n += wal->files.all[k]->state == WAL_FILE_FREE;
    }
    return n;
}

void wal_file_use(struct wal *wal, struct wal_file *file, uint64_t generation)
{
    ASSERT(file->state == WAL_FILE_FREE);
    ASSERT(generation > wal->files.generation);
    file->state = WAL_FILE_USED;
    file->generation = generation;
    file->reclaimed = 0;
    wal_erase_file_reused(wal, file);
    wal_pins_clear(&file->pins);
    wal->files.used[wal->files.n_used++] = file;
    wal->files.generation = generation;
    wal->files.offset = 0;
}

/* The free file with the lowest number that has room for `bytes`. */
static struct wal_file *free_file(const struct wal *wal, uint64_t bytes)
{
    struct wal_file *best = NULL;
    for (uint32_t k = 0; k < wal->files.count; k++) {
        struct wal_file *file = wal->files.all[k];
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
    struct wal_file *file = free_file(wal, wal->files.begin_bytes + bytes);
    ASSERT(!wal->files.beginning &&
           wal_writer_open_flush(&wal->writer) == NULL);
    if (file == NULL) {
        return false;
    }
    /* Overwriting it must be safe whatever of it tears. */
    ASSERT(file->generation < wal->files.oldest_durable);
    if (file->bytes > wal->options.file_bytes) { /* it had grown */
        wal->files.bytes_total -= file->bytes - wal->options.file_bytes;
        file->bytes = wal->options.file_bytes;
    }
    wal_fill_file_left(
        wal, wal->files.offset + bytes > wal_file_limit(wal_file_current(wal)));
    wal_file_use(wal, file, wal->files.generation + 1);
    wal_fill_clear_request(wal); /* who does not fit will ask again */
    wal->files.n_begun++;
    wal->files.beginning = true;
    wal->ops.file_begins(wal->arg);
    wal->files.beginning = false;
    wal->files.begin_bytes = wal_file_end(wal);
    wal_relog_set_wanted(&wal->relog,
                         wal_files_free(wal) == 0 && !wal_fill_possible(wal));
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
    while (wal->files.n_used > 1 && wal_file_is_settled(wal->files.used[0])) {
        wal->files.used[0]->state = WAL_FILE_RETIRED;
        wal_pins_clear(&wal->files.used[0]->pins);
        wal->files.n_used--;
        memmove(wal->files.used, wal->files.used + 1,
                wal->files.n_used * sizeof *wal->files.used);
        any = true;
    }
    if (any) {
        /* A header may say so only when all that was logged meanwhile
         * (repeated entries, truncations, the newer copies of terms) is
         * durable. */
        wal->files.oldest_wanted = wal->files.used[0]->generation;
        wal->files.oldest_after = wal_position(wal);
        wal->files.checkpoint_wanted = wal->files.checkpoint_seq;
    }
}

void wal_files_free_below(struct wal *wal, uint64_t oldest)
{
    ASSERT(oldest <= wal->files.used[0]->generation);
    wal->files.oldest_durable = oldest;
    for (uint32_t k = 0; k < wal->files.count; k++) {
        struct wal_file *file = wal->files.all[k];
        if (file->state == WAL_FILE_RETIRED && file->generation < oldest) {
            file->state = WAL_FILE_FREE;
            wal_room_changed(wal);
        }
    }
}

void wal_file_extended(struct wal *wal, struct wal_file *file, uint64_t bytes)
{
    wal->files.bytes_total += bytes - file->bytes;
    file->bytes = bytes;
    file->made = bytes;
}

void wal_file_grow(struct wal *wal, struct wal_file *file, uint64_t bytes)
{
    ASSERT(file == wal_file_current(wal) && bytes % WAL_BLOCK == 0);
    if (!wal_relog_is_appending(&wal->relog)) {
        log_warn("wal",
                 "a WAL file is growing beyond wal.file.bytes, because no "
                 "other file is free file=%u bytes=%llu",
                 file->number, (unsigned long long)(file->bytes + bytes));
    }
    file->bytes += bytes;
    wal->files.bytes_total += bytes;
    wal_relog_file_grew(&wal->relog);
}

uint64_t wal_file_bytes(const struct wal *wal)
{
    return wal->files.bytes_total;
}

/* ---- recycling ----------------------------------------------------------- */
/* Milliseconds between two requests to settle the same file. */
#define ASK_AGAIN_MS 200

void wal_files_request_flush(struct wal *wal)
{
    uint32_t most = wal_fill_possible(wal) ? wal->files_max : wal->files.count;
    uint32_t half = most / 2 > 2 ? most / 2 : 2;
    bool scarce = wal->files.n_used >= half;
    if (wal->files.n_used < 2 ||
        (!wal->files.urgent &&
         (wal_relog_quiet_groups(wal, scarce) || !scarce))) {
        return;
    }
    struct wal_file *oldest = wal->files.used[0];
    uint64_t now = env_now_ms(wal->env);
    bool again = wal->files.requested_generation == oldest->generation;
    if (again && now < wal->files.requested_ms + ASK_AGAIN_MS) {
        return;
    }
    wal->files.n_repeats = again ? wal->files.n_repeats + 1 : 0;
    if (again && wal_files_free(wal) == 0 && !wal_fill_possible(wal)) {
        wal_relog_set_wanted(&wal->relog, true);
    }
    wal->files.requested_generation = oldest->generation;
    wal->files.requested_ms = now;
    wal->files.urgent = false;
    for (uint32_t k = oldest->pins.done; k < oldest->pins.n; k++) {
        struct wal_pin pin = oldest->pins.v[k];
        if (pin.group != NULL && pin.group->settled.v < pin.upto.v) {
            struct partition_id id = pin.group->id;
            wal->ops.wants_settled(wal->arg, &id, pin.upto);
        }
    }
}

void wal_checkpointed(struct wal *wal, uint64_t seq)
{
    ASSERT(seq >= wal->files.checkpoint_seq);
    wal->files.checkpoint_seq = seq;
}

void wal_relies_on(struct wal *wal, uint64_t seq)
{
    ASSERT(wal->is_new);
    wal->files.checkpoint_seq = wal->files.checkpoint_wanted =
        wal->files.checkpoint = seq;
}

void wal_files_advance(struct wal *wal)
{
    if (wal->files.oldest_wanted > wal->files.oldest &&
        wal_durable_position(wal) >= wal->files.oldest_after) {
        wal->files.oldest = wal->files.oldest_wanted;
        wal->files.checkpoint = wal->files.checkpoint_wanted;
    }
}

void wal_files_start(struct wal *wal)
{
    wal_file_use(wal, wal->files.all[0], 1);
    wal->files.oldest = wal->files.oldest_wanted = 1;
}

void wal_files_resume(struct wal *wal, const struct wal_flush_header *last,
                      uint64_t end, uint64_t begin_bytes)
{
    wal->files.offset = end;
    wal->files.oldest = wal->files.oldest_wanted = last->oldest;
    wal->files.checkpoint = wal->files.checkpoint_wanted = last->checkpoint;
    wal->files.checkpoint_seq = wal->options.expect.checkpoint_seq;
    wal->files.begin_bytes = begin_bytes;
}

/* ---- wal.meta ------------------------------------------------------------ */
uint8_t *wal_meta_make(const struct wal *wal, uint32_t number, uint64_t bytes,
                       size_t *size)
{
    uint32_t n = wal->files.count + (number > wal->files.count);
    ASSERT(n > 0 && n <= WAL_FILES_MAX);
    uint64_t *sizes = mem_alloc(sizeof *sizes * (n + (size_t)1));
    for (uint32_t k = 0; k < n; k++) {
        sizes[k] = k + 1 == number ? bytes : wal->files.all[k]->made;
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

/* ---- invariants ---------------------------------------------------------- */
/* Headers say of files and checkpoints no more than is so. */
static void check_headers(const struct wal *wal)
{
    ASSERT(wal->files.oldest_durable <= wal->files.oldest);
    ASSERT(wal->files.oldest <= wal->files.used[0]->generation);
    ASSERT(wal->files.oldest_wanted <= wal->files.used[0]->generation);
    ASSERT(wal->files.checkpoint <= wal->files.checkpoint_seq);
    ASSERT(wal->files.checkpoint_wanted <= wal->files.checkpoint_seq);
}

static void check_newest_file(const struct wal *wal)
{
    const struct wal_file *newest = wal_file_current(wal);
    ASSERT(wal->files.n_used <= wal->files.count &&
           wal->files.count <= WAL_FILES_MAX);
    ASSERT(newest->state == WAL_FILE_USED);
    ASSERT(newest->generation == wal->files.generation);
    ASSERT(wal->files.offset % WAL_BLOCK == 0 &&
           wal->files.offset <= newest->bytes);
}

static void check_files(const struct wal *wal)
{
    uint64_t bytes = 0;
    uint32_t used = 0;
    for (uint32_t k = 0; k < wal->files.count; k++) {
        const struct wal_file *file = wal->files.all[k];
        bytes += file->bytes;
        used += file->state == WAL_FILE_USED;
        ASSERT(file->number == k + 1 && file->bytes % WAL_BLOCK == 0);
        ASSERT(IMPLIES(file->state == WAL_FILE_FREE,
                       file->generation < wal->files.oldest_durable));
        ASSERT(IMPLIES(file->state == WAL_FILE_RETIRED,
                       file->generation < wal->files.used[0]->generation));
        ASSERT(IMPLIES(file->state == WAL_FILE_FILLING,
                       wal_fill_is_extending(wal, file)));
    }
    ASSERT(bytes == wal->files.bytes_total && used == wal->files.n_used);
    for (uint32_t k = 1; k < wal->files.n_used; k++) {
        ASSERT(wal->files.used[k - 1]->generation <
               wal->files.used[k]->generation);
    }
}

void wal_files_check(const struct wal *wal)
{
    ASSERT(!wal->files.beginning);
    ASSERT(wal->files.oldest_after <= wal_position(wal));
    check_headers(wal);
    check_newest_file(wal);
    if (assert_is_thorough()) {
        check_files(wal);
    }
}
