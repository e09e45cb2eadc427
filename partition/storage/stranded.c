#include "partition/storage/stranded.h"

#include <stdio.h>

#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/storage/removal/removal.h"

#define PIECE ((size_t)1 << 20)
/* Slots at the end of an index that are searched for an intact entry. */
#define SEARCH_SLOTS 4096

/* Reads the last intact entry of a segment index. Returns ERR_NOT_FOUND if the
 * index is missing, or no such entry is found. */
static enum err read_last_entry(struct env *env, const char *path,
                                struct side_entry *out)
{
    struct env_file *file = NULL;
    uint64_t size = 0;
    bool found = false;
    enum err e = env_file_open(env, path, ENV_FILE_READ, &file);
    e = e == ERR_OK ? env_file_size(file, &size) : e;
    uint64_t n = side_slots_in(size);
    for (uint64_t i = 1; e == ERR_OK && !found && i < n && i <= SEARCH_SLOTS;
         i++) {
        uint8_t slot[SIDE_SLOT];
        size_t got = 0;
        e = stored_file_read(file, slot, sizeof slot, side_offset(n - i), &got);
        found = got == sizeof slot && side_entry_read(slot, out) == ERR_OK;
    }
    env_file_close(file);
    return e == ERR_OK && !found ? ERR_NOT_FOUND : e;
}

struct search {
    const struct partition *partition;
    kafka_offset end;
};

static void search_index(void *arg, const char *name)
{
    struct search *s = arg;
    char path[LIMIT_PATH];
    struct side_entry last = {0};
    snprintf(path, sizeof path, "%s/%s", s->partition->dir, name);
    if (strstr(name, ".side") != NULL &&
        strstr(name, REMOVAL_SAVED_SUFFIX) == NULL &&
        read_last_entry(s->partition->env, path, &last) == ERR_OK &&
        side_last_offset(&last).v >= s->end.v) {
        s->end.v = side_last_offset(&last).v + 1;
    }
}

kafka_offset stranded_find_end(const struct partition *p)
{
    struct search s = {.partition = p};
    (void)!env_dir_list(p->env, p->dir, search_index, &s);
    return s.end;
}

kafka_offset stranded_segment_end(const struct partition *p,
                                  const struct segment *segment)
{
    char path[LIMIT_PATH];
    struct side_entry last = {0};
    segment_file(path, p->dir, segment, "side");
    bool known = read_last_entry(p->env, path, &last) == ERR_OK;
    return (kafka_offset){known ? side_last_offset(&last).v + 1 : INT64_MAX};
}

/* Copies bytes [start, end) of `from`, resuming after the bytes that `to`
 * already has. */
static enum err copy_range(struct env_file *from, uint64_t start, uint64_t end,
                           struct env_file *to)
{
    uint64_t done = 0;
    struct iovec piece = {mem_alloc(PIECE), PIECE};
    enum err e = env_file_size(to, &done);
    while (e == ERR_OK && start + done < end && piece.iov_len > 0) {
        uint64_t left = end - start - done;
        e = stored_file_read(from, piece.iov_base,
                             left < PIECE ? (size_t)left : PIECE, start + done,
                             &piece.iov_len);
        if (e == ERR_OK && piece.iov_len > 0) {
            e = env_file_pwritev(to, &piece, 1, done, true);
        }
        done += piece.iov_len;
    }
    mem_free(piece.iov_base);
    return e;
}

static enum err save_up_to(const struct partition *p,
                           const struct side_entry *last)
{
    const struct log_state *state = flush_state(&p->flush);
    /* Derive the generation from the checksum chain, so that different
     * recoveries save to different file names. */
    struct segment saved = {.base = state->next,
                            .generation = (uint32_t)last->chain | 1};
    struct env_file *from = NULL, *to = NULL;
    char path[LIMIT_PATH];
    segment_path(path, p->dir, state->base.v, "log");
    enum err e = env_file_open(p->env, path, ENV_FILE_READ, &from);
    if (e == ERR_OK) {
        segment_file(path, p->dir, &saved, "log" REMOVAL_SAVED_SUFFIX);
        e = env_file_open(p->env, path, ENV_FILE_WRITE | ENV_FILE_CREATE, &to);
    }
    if (e == ERR_OK) {
        uint32_t size = last->type == ENTRY_DATA ? last->size : 0;
        e = copy_range(from, state->position, last->position + size, to);
    }
    env_file_close(from);
    env_file_close(to);
    return e == ERR_OK ? env_dir_sync(p->env, p->dir) : e;
}

enum err stranded_save(const struct partition *p)
{
    const struct log_state *state = flush_state(&p->flush);
    char path[LIMIT_PATH];
    struct side_entry last = {0};
    if (state->slots == 0) {
        return ERR_OK;
    }
    segment_path(path, p->dir, state->base.v, "side");
    enum err e = read_last_entry(p->env, path, &last);
    if (e == ERR_OK && side_last_offset(&last).v >= p->log.end.v) {
        e = save_up_to(p, &last);
    }
    if (e == ERR_OK || e == ERR_NOT_FOUND) {
        return ERR_OK;
    }
    log_error("partition",
              "%s: forced recovery cannot save the records after the "
              "checkpoint in %s: %s",
              p->name, p->dir, err_text(e));
    return e;
}
