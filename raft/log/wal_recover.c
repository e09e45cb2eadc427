/* Finds out what the log's files hold. Apart from repairs in step 4, nothing is
 * changed unless all of it is understood.
 *
 *   1. wal.meta says which files there must be.
 *   2. The first flush of each file gives its generation.
 *   3. A scan of the newest file finds the last valid flush.
 *   4. The table in receipt/verdict.c decides about that flush, the one before
 *      it and whatever follows it. This file gathers the facts and acts.
 *   5. The last flush says how far back recovery must go. From there on, each
 *      flush must name the one before it. Invalid data before a valid flush is
 *      salvaged.
 *
 * An unreadable block counts as a corrupt one (stored_file.h). */
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/log/wal_bypass.h"
#include "raft/log/wal_replay.h"
#include "raft/log/wal_salvage.h"

#define READ_STEP ((size_t)1 << 20)
/* A flush is at most this long, so no flush hides in a longer run of zeros. */
#define FLUSH_BYTES_MAX ((size_t)LIMIT_ENTRY_BYTES + LIMIT_LOG_CHUNK_BYTES)

/* Damage is looked through as far as that. */
#define SALVAGE_BYTES_MAX (4 * FLUSH_BYTES_MAX)

#define READS_DIFFER "two reads of the same write returned different bytes"

/* A window of one file. */
struct reader {
    struct wal_file *file;
    uint64_t from;
    size_t have;
    size_t capacity;
    uint8_t *data;
};

struct last_flush {
    bool any;
    struct wal_flush_header header;
    uint64_t end; /* of it in its file */
};

struct recover {
    struct wal *wal;
    struct reader reader;
    struct replay replay;
    struct last_flush last, before_last;
    uint64_t torn_position; /* of a valid flush with torn runs; or 0 */
    uint32_t n_names;
    bool meta_found;
    bool meta_lost; /* it is there and cannot be read */
    bool unmade;    /* then: the last file is too short to hold anything */
    /* No valid flush lies at or behind it. */
    const struct wal_file *end_file;
    uint64_t end_at;
    /* The last call of flush_at has failed on an unreadable block. */
    bool hit_unreadable;
    /* Such a place, where a flush may follow the last valid one: the number of
     * its file, or 0, and its offset. */
    uint32_t doubted_number;
    uint64_t doubted_at;
    bool any_unreadable;
    bool other_log; /* a file has a flush of another WAL */
};

static enum err damaged(const struct recover *r, const struct wal_file *file,
                        uint64_t at, const char *why)
{
    log_error("wal",
              "WAL file %s/wal-%08u.log is corrupt at byte %llu (after "
              "position %llu): %s; no data was discarded",
              r->wal->dir, file->number, (unsigned long long)at,
              (unsigned long long)(r->last.any ? r->last.header.position +
                                                     r->last.header.n_frames - 1
                                               : 0),
              why);
    return ERR_CORRUPT;
}

/* ---- reading ------------------------------------------------------------- */
/* Bytes [at, at + size) of the file, whole blocks within it; valid until the
 * next call. */
static enum err read_at(struct recover *r, struct wal_file *file, uint64_t at,
                        size_t size, const uint8_t **out)
{
    struct reader *reader = &r->reader;
    ASSERT(at + size <= file->bytes);
    if (reader->file != file || at < reader->from ||
        at + size > reader->from + reader->have) {
        uint64_t rest = file->bytes - at;
        size_t want = size > READ_STEP ? size : READ_STEP;
        want = want > rest ? (size_t)rest : want;
        if (reader->capacity < want) {
            mem_free_aligned(reader->data);
            reader->data = mem_alloc_aligned(WAL_BLOCK, want);
            reader->capacity = want;
        }
        reader->file = NULL;
        size_t got = 0;
        enum err e = stored_file_read(file->file, reader->data, want, at, &got);
        if (e != ERR_OK || got < size) {
            log_error("wal",
                      "cannot read WAL file %s/wal-%08u.log at byte %llu: %s",
                      r->wal->dir, file->number, (unsigned long long)at,
                      e == ERR_OK ? "unexpected end of file" : err_text(e));
            return e == ERR_OK ? ERR_CORRUPT : e;
        }
        if (!r->any_unreadable &&
            stored_file_has_filler(reader->data, got - got % WAL_BLOCK)) {
            r->any_unreadable = true;
            log_warn("wal",
                     "WAL file %s/wal-%08u.log has an unreadable block, which "
                     "is treated as corrupt; check the health of the disk",
                     r->wal->dir, file->number);
        }
        reader->file = file;
        reader->from = at;
        reader->have = got;
    }
    *out = reader->data + (at - reader->from);
    return ERR_OK;
}

/* A valid flush of this log at `at`? `*why` says why not. */
static enum err flush_at(struct recover *r, struct wal_file *file, uint64_t at,
                         struct wal_flush_header *header, const uint8_t **data,
                         const char **why)
{
    *why = NULL;
    enum err e = read_at(r, file, at, WAL_BLOCK, data);
    if (e != ERR_OK) {
        return e;
    }
    r->hit_unreadable = stored_file_has_filler(*data, WAL_BLOCK);
    if (!wal_flush_read(*data, header)) {
        *why = "a write has no valid header";
    } else if (header->log_id != r->wal->log_id) {
        *why = "a write belongs to a different WAL";
        r->other_log = true;
    } else if ((uint64_t)header->length + header->free > file->bytes - at ||
               header->length > FLUSH_BYTES_MAX) {
        *why = "a write has an invalid length";
    }
    if (*why != NULL) {
        return ERR_OK;
    }
    e = read_at(r, file, at, header->length, data);
    if (e == ERR_OK && !wal_flush_check(*data, header)) {
        *why = "a write fails its checksum";
        r->hit_unreadable = stored_file_has_filler(*data, header->length);
    }
    return e;
}

static void doubt(struct recover *r, const struct wal_file *file, uint64_t at)
{
    r->doubted_number = file->number;
    r->doubted_at = at;
}

static bool is_zero(const uint8_t *block)
{
    return block[0] == 0 && memcmp(block, block + 1, WAL_BLOCK - 1) == 0;
}

/* Looks for a valid flush of at least this generation; *found is its offset
 * or UINT64_MAX. */
static enum err find_later(struct recover *r, struct wal_file *file,
                           uint64_t at, uint64_t generation, uint64_t *found)
{
    uint64_t zeros = 0;
    *found = UINT64_MAX;
    for (; at + WAL_BLOCK <= file->bytes && zeros <= FLUSH_BYTES_MAX;
         at += WAL_BLOCK) {
        struct wal_flush_header header;
        const uint8_t *data;
        const char *why;
        enum err e = read_at(r, file, at, WAL_BLOCK, &data);
        if (e != ERR_OK) {
            return e;
        }
        zeros = is_zero(data) ? zeros + WAL_BLOCK : 0;
        if (!wal_flush_read(data, &header) || header.log_id != r->wal->log_id ||
            header.generation < generation) {
            continue;
        }
        e = flush_at(r, file, at, &header, &data, &why);
        if (e != ERR_OK) {
            return e;
        }
        if (why == NULL) {
            *found = at;
            return ERR_OK;
        }
    }
    return ERR_OK;
}

/* ---- flushes ------------------------------------------------------------- */
static enum err replay_flush(struct recover *r, struct wal_file *file,
                             uint64_t at, const struct wal_flush_header *header,
                             const uint8_t *data)
{
    uint64_t from = WAL_FLUSH_HEADER;
    for (uint32_t k = 0; k < header->n_frames; k++) {
        struct wal_frame frame;
        uint64_t position = header->position + k;
        uint64_t length = wal_frame_read(data + from, header->length - from,
                                         header->generation, position, &frame);
        if (length == 0) {
            return damaged(r, file, at + from,
                           "a frame is invalid or fails its checksum");
        }
        enum err e =
            wal_bypass_replay(&r->replay, file, &frame, data + from, position);
        if (e != ERR_OK && e != ERR_CORRUPT) {
            return e;
        }
        if (e != ERR_OK) {
            return damaged(r, file, at + from, r->replay.why);
        }
        if (frame.type != WAL_FRAME_ATTEST) {
            wal_writer_replayed(r->wal, position);
        }
        from += length;
    }
    return ERR_OK;
}

static const char *chain_fault(const struct last_flush *last,
                               const struct wal_flush_header *header)
{
    if (!last->any) {
        return NULL;
    }
    if (header->prev_position != last->header.position ||
        header->prev_crc != last->header.crc) {
        return "a write does not follow the previous write";
    }
    if (header->position < last->header.position + last->header.n_frames ||
        header->generation < last->header.generation ||
        header->oldest < last->header.oldest ||
        header->checkpoint < last->header.checkpoint) {
        return "a write has lower sequence numbers than the previous write";
    }
    return NULL;
}

/* What is damaged between here and a valid flush behind it, `end` bytes from
 * the file's beginning. */
static enum err salvage_region(struct recover *r, struct wal_file *file,
                               uint64_t at, uint64_t end,
                               const struct wal_flush_header *next, bool replay)
{
    ASSERT(at <= end && end <= file->bytes);
    const struct last_flush *last = &r->last;
    struct salvage s = {
        .replay = replay ? &r->replay : NULL,
        .file = file,
        .log_id = r->wal->log_id,
        .size = end - at,
        .position =
            last->any ? last->header.position + last->header.n_frames : 0,
        .next = next,
    };
    if (s.size > SALVAGE_BYTES_MAX) {
        return damaged(r, file, at,
                       "the corrupt region is too large to salvage");
    }
    r->replay.damaged = true;
    enum err e = read_at(r, file, at, s.size, &s.data);
    if (e == ERR_OK) {
        e = wal_salvage(&s);
    }
    if (e == ERR_CORRUPT) {
        return damaged(r, file, at, r->replay.why);
    }
    if (e == ERR_OK && replay) {
        wal_writer_replayed(r->wal,
                            next->position - 1); /* damage is not a rollback */
        log_error(
            "wal",
            "WAL file %s/wal-%08u.log is corrupt at bytes %llu to %llu: %llu "
            "records are intact, %llu have a corrupt payload and %llu are "
            "lost; missing data will be fetched from other replicas",
            r->wal->dir, file->number, (unsigned long long)at,
            (unsigned long long)end, (unsigned long long)s.kept,
            (unsigned long long)s.faulty, (unsigned long long)s.unknown);
    }
    return e;
}

/* The flush that file begins with does not follow the last valid one of the
 * file before: that one has a damaged end. */
static enum err salvage_end(struct recover *r, struct wal_file *before,
                            const struct wal_flush_header *next, bool replay)
{
    uint64_t end = r->last.end;
    if (before == NULL || !replay) {
        return ERR_OK;
    }
    while (end < before->bytes && end - r->last.end < SALVAGE_BYTES_MAX) {
        const uint8_t *block;
        enum err e = read_at(r, before, end, WAL_BLOCK, &block);
        if (e != ERR_OK) {
            return e;
        }
        if (end > r->last.end && is_zero(block)) {
            break;
        }
        end += WAL_BLOCK;
    }
    return salvage_region(r, before, r->last.end, end, next, replay);
}

/* Does the flush follow the last valid one, over damage in between? */
static bool follows_damage(const struct last_flush *last,
                           const struct wal_flush_header *header)
{
    return !last->any ||
           (header->prev_position >= last->header.position &&
            header->position >= last->header.position + last->header.n_frames &&
            header->generation >= last->header.generation &&
            header->oldest >= last->header.oldest);
}

/* flush_at has found no valid flush at `at`: is there one behind it? Remembers
 * where there was none. */
static enum err find_behind(struct recover *r, struct wal_file *file,
                            uint64_t at, uint64_t *found)
{
    *found = UINT64_MAX;
    if (r->end_file == file && r->end_at == at) {
        return ERR_OK;
    }
    bool unreadable = r->hit_unreadable;
    enum err e = find_later(r, file, at, file->generation, found);
    if (e == ERR_OK && *found == UINT64_MAX) {
        if (unreadable) {
            doubt(r, file, at);
        }
        r->end_file = file;
        r->end_at = at;
    }
    return e;
}

static enum write_verdict decide(const struct recover *r,
                                 const struct write_facts *facts,
                                 uint64_t position)
{
    struct write_decision decision = write_decide(facts);
    log_debug(
        "wal", "WAL recovery checked a write rule=%d position=%llu dir=%s",
        decision.rule, (unsigned long long)position, LOG_VALUE(r->wal->dir));
    return decision.verdict;
}

/* Handles bad bytes at `at` that the valid flush `next` follows at `next_at`.
 */
static enum err check_gap(struct recover *r, struct wal_file *file, uint64_t at,
                          uint64_t next_at, const struct wal_flush_header *next,
                          bool replay)
{
    struct write_facts facts = {.bytes = BYTES_INVALID, .has_next = true};
    enum write_verdict verdict = decide(r, &facts, next->prev_position);
    ASSERT(verdict == WRITE_SALVAGE);
    return salvage_region(r, file, at, next_at, next, replay);
}

/* Follows the flushes of one file from its beginning. */
static enum err walk_file(struct recover *r, struct wal_file *before,
                          struct wal_file *file, bool replay)
{
    uint64_t at = 0;
    bool gap = false; /* damage lies before `at` */
    while (at + WAL_BLOCK <= file->bytes) {
        struct wal_flush_header header;
        const uint8_t *data;
        const char *why;
        enum err e = flush_at(r, file, at, &header, &data, &why);
        if (e != ERR_OK) {
            return e;
        }
        if (why != NULL || header.generation != file->generation) {
            uint64_t found;
            e = find_behind(r, file, at, &found);
            if (e != ERR_OK || found == UINT64_MAX) {
                return e;
            }
            e = flush_at(r, file, found, &header, &data, &why);
            if (e == ERR_OK && header.generation != file->generation) {
                /* A lap begins at the file's beginning, so later ones lie in
                 * front of older ones: what it began with was never written. */
                return damaged(
                    r, file, found,
                    "a write belongs to a later generation of the file");
            }
            if (e == ERR_OK) {
                e = check_gap(r, file, at, found, &header, replay);
            }
            if (e != ERR_OK) {
                return e;
            }
            at = found;
            gap = true;
            continue;
        }
        if (r->torn_position != 0 && header.position == r->torn_position) {
            break;
        }
        why = chain_fault(&r->last, &header);
        if (why != NULL && at == 0 && follows_damage(&r->last, &header)) {
            e = salvage_end(r, before, &header, replay);
            if (e != ERR_OK) {
                return e;
            }
            gap = true;
            e = flush_at(r, file, at, &header, &data, &why);
            if (e != ERR_OK || why != NULL) {
                return e == ERR_OK ? ERR_CORRUPT : e;
            }
        }
        if (gap && follows_damage(&r->last, &header)) {
            why = NULL;
        }
        gap = false;
        if (why != NULL) {
            return damaged(r, file, at, why);
        }
        if (replay) {
            e = replay_flush(r, file, at, &header, data);
            if (e != ERR_OK) {
                return e;
            }
        }
        at += (uint64_t)header.length + header.free;
        r->before_last = r->last;
        r->last = (struct last_flush){true, header, at};
    }
    return ERR_OK;
}

/* ---- files --------------------------------------------------------------- */
static void note_name(void *arg, const char *name)
{
    struct recover *r = arg;
    size_t n = strlen(name);
    if (strcmp(name, "wal.meta") == 0) {
        r->meta_found = true;
    } else if (n > 8 && strncmp(name, "wal-", 4) == 0 &&
               strcmp(name + n - 4, ".log") == 0) {
        r->n_names++;
    }
}

/* One that wal.meta does not name may be missing: ERR_NOT_FOUND. */
static enum err file_open(struct recover *r, uint32_t number, uint64_t bytes,
                          bool named)
{
    char path[512];
    struct env_file *file;
    uint64_t size = 0;
    wal_file_path(r->wal->dir, number, path);
    enum err e =
        env_file_open(r->wal->env, path,
                      ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_DIRECT, &file);
    if (e == ERR_NOT_FOUND && !named) {
        return e;
    }
    if (e != ERR_OK) {
        log_error("wal", "cannot open WAL file %s: %s", path,
                  e == ERR_NOT_FOUND
                      ? "the file is missing, so the WAL is incomplete"
                      : err_text(e));
        return e == ERR_NOT_FOUND ? ERR_CORRUPT : e;
    }
    e = env_file_size(file, &size);
    if (e == ERR_OK && r->meta_lost && size < WAL_BLOCK) {
        r->unmade = true; /* it was being made: as if it were not there */
        env_file_close(file);
        return ERR_OK;
    }
    if (e == ERR_OK && (size < bytes || r->unmade)) {
        log_error("wal",
                  "WAL file %s has the wrong size: %llu bytes instead of %llu",
                  path, (unsigned long long)size, (unsigned long long)bytes);
        e = ERR_CORRUPT;
    }
    if (e != ERR_OK) {
        env_file_close(file);
        return e;
    }
    /* What is beyond wal.meta's size may not be durable. */
    wal_file_add(r->wal, file, size - size % WAL_BLOCK)->made = bytes;
    return ERR_OK;
}

static enum err meta_read(struct recover *r, uint32_t *n, uint64_t *bytes)
{
    char path[512];
    void *data = NULL;
    size_t size = 0;
    struct wal_meta meta;
    wal_meta_path(r->wal->dir, path);
    enum err e = stored_file_read_whole(
        r->wal->env, path, wal_meta_bytes(WAL_FILES_MAX), &data, &size);
    if (e != ERR_OK) {
        log_error("wal", "cannot read the WAL's file list %s: %s", path,
                  err_text(e));
        return e == ERR_TOO_LARGE ? ERR_CORRUPT : e;
    }
    if (!wal_meta_decode(data, size, &meta, bytes) || meta.n_files == 0) {
        log_error("wal", "%s is corrupt; rebuilding it from the WAL files",
                  path);
        mem_free(data);
        *n = r->n_names;
        r->meta_lost = true;
        memset(bytes, 0, sizeof *bytes * WAL_FILES_MAX);
        return *n > 0 && *n <= WAL_FILES_MAX ? ERR_OK : ERR_CORRUPT;
    }
    mem_free(data);
    r->wal->log_id = meta.log_id;
    r->wal->made_ms = meta.made_ms;
    *n = meta.n_files;
    return ERR_OK;
}

/* The files from index `from` on are about to be named by a new wal.meta. If
 * only the process died while one was being made, its length and its name may
 * not be durable yet: a power loss would leave a name with nothing behind. */
static enum err files_make_durable(struct wal *wal, uint32_t from)
{
    for (uint32_t k = from; k < wal_files_count(&wal->files); k++) {
        enum err e = env_file_sync(wal_files_at(&wal->files, k)->file);
        if (e != ERR_OK) {
            return e;
        }
        wal_files_at(&wal->files, k)->made =
            wal_files_at(&wal->files, k)->bytes;
    }
    return env_dir_sync(wal->env, wal->dir);
}

/* The log's id as the first flushes of its files have it, or else the
 * checkpoint. A flush of another log counts as damage later. */
static enum err log_id_find(struct recover *r)
{
    struct wal *wal = r->wal;
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        struct wal_flush_header header;
        struct wal_file *file = wal_files_at(&wal->files, k);
        const uint8_t *data;
        if (wal->log_id != 0 || file->bytes < WAL_BLOCK) {
            continue;
        }
        enum err e = read_at(r, file, 0, WAL_BLOCK, &data);
        if (e == ERR_OK && wal_flush_read(data, &header) &&
            header.length <= file->bytes && header.length <= FLUSH_BYTES_MAX) {
            e = read_at(r, file, 0, header.length, &data);
            if (e == ERR_OK && wal_flush_check(data, &header)) {
                wal->log_id = header.log_id;
            }
        }
        if (e != ERR_OK) {
            return e;
        }
    }
    wal->made_ms = (uint64_t)env_wall_ms(wal->env);
    if (wal->log_id == 0) {
        wal->log_id = wal->options.expect.log_id;
    }
    if (wal->log_id != 0) {
        return files_make_durable(wal, 0);
    }
    log_error("wal",
              "the WAL in %s is corrupt: none of its files begins with a "
              "complete write",
              wal->dir);
    return ERR_CORRUPT;
}

/* The generation of a file: in its first flush, or, where that one is damaged
 * (or torn, with the content of earlier generations behind it), in the next
 * valid one. 0: none. */
static enum err generation_read(struct recover *r, struct wal_file *file)
{
    struct wal_flush_header header;
    const uint8_t *data;
    const char *why;
    uint64_t found = UINT64_MAX;
    file->generation = 0;
    if (file->bytes < WAL_BLOCK) {
        return ERR_OK;
    }
    enum err e = flush_at(r, file, 0, &header, &data, &why);
    if (e == ERR_OK && why != NULL) {
        if (r->hit_unreadable) {
            doubt(r, file, 0);
        }
        e = find_later(r, file, WAL_BLOCK, 1, &found);
        if (e == ERR_OK && found != UINT64_MAX) {
            e = flush_at(r, file, found, &header, &data, &why);
        }
    }
    file->generation = e == ERR_OK && why == NULL ? header.generation : 0;
    return e;
}

/* Files that wal.meta does not name: one that was being made when the process
 * ended holds nothing of this log. Where one does, wal.meta is older than the
 * log, and all files count. */
static enum err extras_open(struct recover *r, uint32_t n)
{
    struct wal *wal = r->wal;
    uint32_t used = n;
    enum err e = ERR_OK;
    for (uint32_t k = n; k < r->n_names && e == ERR_OK; k++) {
        e = file_open(r, k + 1, 0, false);
        if (e == ERR_NOT_FOUND) {
            e = ERR_OK;
            break;
        }
        if (e == ERR_OK) {
            e = generation_read(r, wal_files_at(&wal->files, k));
        }
        if (e == ERR_OK && wal_files_at(&wal->files, k)->generation != 0) {
            used = k + 1;
        }
    }
    if (e != ERR_OK) {
        return e;
    }
    r->reader.file = NULL;
    while (wal_files_count(&wal->files) > used) {
        wal_file_drop_last(wal);
    }
    if (used > n) {
        log_error("wal",
                  "%s/wal.meta is out of date: it lists %u of the %u WAL "
                  "files; rebuilding it from the WAL files",
                  wal->dir, n, used);
        e = files_make_durable(wal, n);
    }
    return e;
}

static enum err files_open(struct recover *r)
{
    uint64_t *bytes = mem_alloc(sizeof *bytes * WAL_FILES_MAX);
    uint32_t n = 0;
    enum err e = meta_read(r, &n, bytes);
    for (uint32_t k = 0; k < n && e == ERR_OK; k++) {
        e = file_open(r, k + 1, bytes[k], true);
    }
    mem_free(bytes);
    if (e == ERR_OK) {
        e = r->meta_lost ? log_id_find(r) : extras_open(r, n);
    }
    return e;
}

static int by_generation(const void *a, const void *b)
{
    const struct wal_file *const *x = a, *const *y = b;
    if ((*x)->generation != (*y)->generation) {
        return (*x)->generation < (*y)->generation ? -1 : 1;
    }
    return (*x)->number < (*y)->number ? -1 : 1;
}

/* Files with a generation, in its order. */
static enum err files_order(struct recover *r, struct wal_file **v, uint32_t *n)
{
    struct wal *wal = r->wal;
    *n = 0;
    for (uint32_t k = 0; k < wal_files_count(&wal->files); k++) {
        enum err e = generation_read(r, wal_files_at(&wal->files, k));
        if (e != ERR_OK) {
            return e;
        }
        if (wal_files_at(&wal->files, k)->generation != 0) {
            v[(*n)++] = wal_files_at(&wal->files, k);
        }
    }
    qsort(v, *n, sizeof(struct wal_file *), by_generation);
    for (uint32_t k = 1; k < *n; k++) {
        if (v[k]->generation == v[k - 1]->generation) {
            return damaged(r, v[k], 0,
                           "two WAL files have the same generation");
        }
    }
    return ERR_OK;
}

/* ---- the end of the log -------------------------------------------------- */
static enum write_checkpoint checkpoint_fact(const struct recover *r,
                                             bool covers)
{
    return covers                        ? CHECKPOINT_COVERS
           : r->wal->options.expect.lost ? CHECKPOINT_LOST
                                         : CHECKPOINT_BEFORE;
}

/* The facts about a known flush, apart from its receipt. */
static struct write_facts facts_of(const struct recover *r,
                                   const struct wal_flush_header *flush,
                                   enum write_bytes bytes)
{
    bool covered = flush->position <= r->wal->options.expect.position;
    return (struct write_facts){.bytes = bytes,
                                .checkpoint = checkpoint_fact(r, covered),
                                .runs = RUNS_UNREAD};
}

/* Keeps or discards the last valid flush. If it is discarded, the attestation
 * at startup overwrites it. */
static enum err check_last(struct recover *r, struct wal_file *file)
{
    const struct wal_flush_header *last = &r->last.header;
    uint64_t at = r->last.end - last->free - last->length;
    struct write_facts facts = facts_of(r, last, BYTES_VALID);
    ASSERT(r->last.any);
    facts.has_previous = r->before_last.any && r->before_last.end == at;
    wal_receipts_describe_valid(&r->wal->receipts, last, &facts);

    enum write_verdict verdict = decide(r, &facts, last->position);
    if (verdict == WRITE_READ_RUNS) {
        const uint8_t *data;
        bool torn = false;
        enum err e = read_at(r, file, at, last->length, &data);
        if (e == ERR_OK) {
            e = wal_bypass_recover_last(r->wal, last, data, &torn);
        }
        if (e != ERR_OK) {
            return e;
        }
        facts.runs = torn ? RUNS_TORN : RUNS_INTACT;
        verdict = decide(r, &facts, last->position);
    }
    ASSERT(verdict == WRITE_KEEP || verdict == WRITE_DISCARD);
    if (verdict == WRITE_DISCARD) {
        ASSERT(r->before_last.any);
        log_info("wal",
                 "WAL recovery discards the last write, because its batches "
                 "are incomplete in their segments position=%llu dir=%s",
                 (unsigned long long)last->position, LOG_VALUE(r->wal->dir));
        r->torn_position = last->position;
        r->last = r->before_last;
    }
    return ERR_OK;
}

/* Checks the flush before the last one, if its receipt has a copy. The last
 * flush is often only an attestation of the one that matters. */
static enum err check_previous(struct recover *r, bool *restored)
{
    const struct wal_receipt *one =
        wal_receipts_copy_before(r->wal, &r->last.header);
    struct wal_flush_header header;
    const uint8_t *data;
    const char *why;
    if (one == NULL) {
        return ERR_OK;
    }
    enum err e = flush_at(r, wal_files_at(&r->wal->files, one->file_number - 1),
                          one->offset, &header, &data, &why);
    if (e != ERR_OK) {
        return e;
    }
    bool valid = why == NULL && header.crc == one->header.crc;
    struct write_facts facts =
        facts_of(r, &one->header, valid ? BYTES_VALID : BYTES_INVALID);
    wal_receipts_describe_own(&r->wal->receipts, one, &facts);
    facts.has_next = true;

    enum write_verdict verdict = decide(r, &facts, one->header.position);
    ASSERT(verdict == WRITE_KEEP || verdict == WRITE_RESTORE);
    *restored = verdict == WRITE_RESTORE;
    return *restored ? wal_receipt_restore(r->wal, one) : ERR_OK;
}

/* Checks the flushes after the last valid one that have receipts. */
static enum err check_following(struct recover *r)
{
    const struct wal_flush_header *last = &r->last.header;
    const struct wal_receipt *one;
    enum err e = ERR_OK;
    while (e == ERR_OK && (one = wal_receipts_after(r->wal, last)) != NULL) {
        ASSERT(one->header.position > last->position);
        struct write_facts facts = facts_of(r, &one->header, BYTES_INVALID);
        wal_receipts_describe_own(&r->wal->receipts, one, &facts);

        enum write_verdict verdict = decide(r, &facts, one->header.position);
        if (verdict == WRITE_RESTORE) {
            e = wal_receipt_restore(r->wal, one);
        } else if (verdict == WRITE_ATTEST) {
            e = wal_receipt_attest(r->wal, one);
        } else {
            ASSERT(verdict == WRITE_SALVAGE); /* walk_file does that */
        }
        last = &one->header;
    }
    return e;
}

/* Checks that the WAL may end after its last valid flush. Call after the
 * repairs. */
static enum err check_end(struct recover *r)
{
    const struct wal_flush_header *last = &r->last.header;
    uint64_t end = r->last.any ? last->position + last->n_frames - 1 : 0;
    uint64_t checkpointed = r->wal->options.expect.position;
    struct write_facts facts = {
        .bytes = r->doubted_number != 0 ? BYTES_UNREADABLE : BYTES_INVALID,
        .checkpoint = checkpoint_fact(r, checkpointed > end),
        .runs = RUNS_UNREAD};
    wal_receipts_describe_end(&r->wal->receipts, end, &facts);

    enum write_verdict verdict = decide(r, &facts, end + 1);
    if (verdict == WRITE_FAIL_LOST) {
        uint64_t synced = wal_receipts_position(&r->wal->receipts);
        synced = synced > checkpointed ? synced : checkpointed;
        log_error("wal",
                  "the WAL in %s is truncated: it ends at position %llu, but "
                  "position %llu had been fsynced",
                  r->wal->dir, (unsigned long long)end,
                  (unsigned long long)synced);
        return ERR_CORRUPT;
    }
    if (verdict == WRITE_FAIL_UNSURE) {
        log_error("wal",
                  "WAL file %s/wal-%08u.log is unreadable at or after byte "
                  "%llu, and wal.receipts is missing or corrupt, so an "
                  "acknowledged write may be there; no data was discarded",
                  r->wal->dir, r->doubted_number,
                  (unsigned long long)r->doubted_at);
        return ERR_CORRUPT;
    }
    ASSERT(verdict == WRITE_DISCARD);
    return ERR_OK;
}

static enum err check_expected(struct recover *r)
{
    const struct wal_expect *expect = &r->wal->options.expect;
    const struct wal_flush_header *last = &r->last.header;
    if (expect->log_id != 0 && expect->log_id != r->wal->log_id) {
        log_error("wal", "the checkpoint in %s belongs to a different WAL",
                  r->wal->dir);
        return ERR_CORRUPT;
    }
    enum err e = check_end(r);
    if (e != ERR_OK) {
        return e;
    }
    if (!r->last.any && r->other_log) {
        log_error("wal",
                  "%s/wal.meta and the WAL files belong to different WALs",
                  r->wal->dir);
        return ERR_CORRUPT;
    }
    if (r->last.any && last->checkpoint > expect->checkpoint_seq &&
        !expect->lost) {
        log_error("wal",
                  "the WAL in %s requires checkpoint %llu, but the newest "
                  "readable checkpoint is %llu",
                  r->wal->dir, (unsigned long long)last->checkpoint,
                  (unsigned long long)expect->checkpoint_seq);
        return ERR_CORRUPT;
    }
    return ERR_OK;
}

/* Orders the files, and finds the last valid flush. */
static enum err scan_end(struct recover *r, struct wal_file **v, uint32_t *n)
{
    r->last = (struct last_flush){.any = false};
    r->torn_position = 0;
    r->end_file = r->reader.file = NULL;
    enum err e = files_order(r, v, n);
    if (e != ERR_OK || *n == 0) {
        return e;
    }
    e = walk_file(r, NULL, v[*n - 1], false);
    if (e == ERR_OK && !r->last.any) {
        e = damaged(r, v[*n - 1], 0, READS_DIFFER);
    }
    return e == ERR_OK ? check_last(r, v[*n - 1]) : e;
}

/* Like scan_end, after restoring what the receipts show to be missing. */
static enum err find_end(struct recover *r, struct wal_file **v, uint32_t *n)
{
    bool restored = false;
    uint32_t doubted_number = r->doubted_number;
    uint64_t doubted_at = r->doubted_at;
    enum err e = scan_end(r, v, n);
    if (e == ERR_OK) {
        e = check_previous(r, &restored);
    }
    if (e == ERR_OK &&
        wal_receipts_position(&r->wal->receipts) > r->last.header.position) {
        /* Scan again even if nothing is restored, in case of a bad read. */
        restored = true;
        e = check_following(r);
    }
    if (e != ERR_OK || !restored) {
        return e;
    }
    /* A restored flush is readable again. The scan finds any other doubt. */
    r->doubted_number = doubted_number;
    r->doubted_at = doubted_at;
    return scan_end(r, v, n);
}

/* ---- the chain ----------------------------------------------------------- */
/* The files recovery needs: v[*from] .. v[n - 1]. */
static enum err find_oldest(struct recover *r, struct wal_file **v, uint32_t n,
                            uint32_t *from)
{
    uint64_t oldest = r->last.header.oldest;
    enum err e = check_expected(r);
    for (*from = 0; *from < n && v[*from]->generation < oldest;) {
        (*from)++;
    }
    if (e == ERR_OK && (*from == n || v[*from]->generation != oldest)) {
        log_error("wal",
                  "the WAL in %s is incomplete: the file of generation %llu is "
                  "missing",
                  r->wal->dir, (unsigned long long)oldest);
        e = ERR_CORRUPT;
    }
    return e;
}

static enum err walk_chain(struct recover *r, struct wal_file **v, uint32_t n)
{
    struct wal *wal = r->wal;
    uint64_t expected = r->last.header.position;
    r->last = (struct last_flush){.any = false};
    for (uint32_t k = 0; k < n; k++) {
        wal_file_use(wal, v[k], v[k]->generation);
        r->replay.entries_max += v[k]->bytes / WAL_FRAME_HEADER;
    }
    for (uint32_t k = 0; k < n; k++) {
        enum err e = walk_file(r, k > 0 ? v[k - 1] : NULL, v[k], true);
        if (e != ERR_OK) {
            return e;
        }
    }
    if (r->last.header.position != expected) {
        return damaged(r, v[n - 1], r->last.end, READS_DIFFER);
    }
    return ERR_OK;
}

/* After a failed fsync, a disk can return blocks that it will never store. So
 * the last flush is written again, if that may have happened to it and if a
 * torn write would lose nothing. */
static enum err rewrite_last(struct recover *r, struct wal_file *file)
{
    const struct wal_flush_header *last = &r->last.header;
    uint64_t at = r->last.end - last->free - last->length;
    struct write_facts facts = facts_of(r, last, BYTES_VALID);
    struct wal_flush_header header;
    const uint8_t *data;
    const char *why;
    wal_receipts_describe_valid(&r->wal->receipts, last, &facts);
    if ((facts.receipt != RECEIPT_NONE && facts.receipt != RECEIPT_COPY) ||
        facts.has_next || facts.checkpoint != CHECKPOINT_BEFORE) {
        return ERR_OK;
    }
    enum err e = flush_at(r, file, at, &header, &data, &why);
    if (e != ERR_OK || why != NULL || header.crc != last->crc) {
        return e == ERR_OK ? damaged(r, file, at, READS_DIFFER) : e;
    }
    struct iovec iov = {(void *)(uintptr_t)data, last->length};
    return env_file_pwritev(file->file, &iov, 1, at, false);
}

/* Goes on behind the last valid flush. */
static enum err continue_log(struct recover *r)
{
    struct wal *wal = r->wal;
    const struct wal_flush_header *last = &r->last.header;
    ASSERT(r->last.any);
    wal_writer_resume(wal, last);
    wal_files_resume(wal, last, r->last.end,
                     512 * (uint64_t)HASH_COUNT(r->replay.groups));
    /* The last flush, and the name of wal.meta, may not be durable yet if only
     * the process died. */
    enum err e = rewrite_last(r, wal_file_current(wal));
    e = e == ERR_OK ? env_file_sync(wal_file_current(wal)->file) : e;
    return e == ERR_OK ? wal_meta_write(wal) : e;
}

static enum err recover_files(struct recover *r)
{
    struct wal *wal = r->wal;
    uint32_t n = 0, from = 0;
    struct wal_file **v = mem_alloc(sizeof(struct wal_file *) *
                                    (wal_files_count(&wal->files) + (size_t)1));
    /* What was made just now holds nothing that could be found. */
    enum err e = wal->is_new ? ERR_OK : find_end(r, v, &n);
    if (e == ERR_OK && n == 0) {
        e = check_expected(r);
        if (e == ERR_OK) {
            wal_files_start(wal);
            wal_writer_start(wal);
        }
    } else if (e == ERR_OK) {
        e = find_oldest(r, v, n, &from);
        if (e == ERR_OK) {
            e = walk_chain(r, v + from, n - from);
        }
        if (e == ERR_OK) {
            e = replay_finish(&r->replay);
            if (e != ERR_OK) {
                e = damaged(r, v[n - 1], r->last.end, r->replay.why);
            }
        }
        if (e == ERR_OK) {
            e = continue_log(r);
        }
    }
    mem_free(v);
    return e;
}

/* ---- a new log ----------------------------------------------------------- */
/* Does the file hold anything that looks like a flush? */
static enum err file_is_blank(struct recover *r, struct wal_file *file,
                              bool *blank)
{
    *blank = true;
    for (uint64_t at = 0; at + WAL_BLOCK <= file->bytes && *blank;
         at += WAL_BLOCK) {
        struct wal_flush_header header;
        const uint8_t *data;
        enum err e = read_at(r, file, at, WAL_BLOCK, &data);
        if (e != ERR_OK) {
            return e;
        }
        *blank = !wal_flush_read(data, &header) && !r->any_unreadable;
    }
    return ERR_OK;
}

/* A first start that was cut off leaves a first file, of zeros at most, and no
 * wal.meta. */
static enum err check_unmade(struct recover *r)
{
    struct wal *wal = r->wal;
    bool blank = r->n_names <= 1;
    enum err e = ERR_OK;
    if (r->n_names == 1) {
        e = file_open(r, 1, 0, true);
        if (e == ERR_OK) {
            e = file_is_blank(r, wal_files_at(&wal->files, 0), &blank);
        }
        if (e == ERR_OK) {
            wal_files_close(wal);
        }
    }
    if (e == ERR_OK && (!blank || wal->options.expect.log_id != 0 ||
                        wal->options.expect.checkpoint_seq != 0)) {
        log_error("wal", "%s/wal.meta is missing, so the WAL is incomplete",
                  wal->dir);
        e = ERR_CORRUPT;
    }
    return e;
}

static enum err make_log(struct recover *r)
{
    struct wal *wal = r->wal;
    enum err e = check_unmade(r);
    if (e == ERR_OK && wal->options.must_exist) {
        log_error("wal",
                  "the WAL in %s is missing although this shard had one; its "
                  "contents are lost",
                  wal->dir);
        e = ERR_LOST;
    }
    if (e != ERR_OK) {
        return e;
    }
    r->reader.file = NULL;
    while (wal->log_id == 0) {
        wal->log_id = env_random(wal->env);
    }
    wal->made_ms = (uint64_t)env_wall_ms(wal->env);
    wal->is_new = true;
    return wal_file_make_first(wal);
}

enum err wal_recover(struct wal *wal, wal_settled_fn settled)
{
    struct recover r = {.wal = wal};
    r.replay.wal = wal;
    r.replay.damaged = wal->options.expect.lost;
    r.replay.settled = settled;
    enum err e = env_dir_make(wal->env, wal->dir);
    if (e == ERR_OK) {
        e = env_dir_list(wal->env, wal->dir, note_name, &r);
    }
    if (e == ERR_OK) {
        e = r.meta_found ? files_open(&r) : make_log(&r);
    }
    if (e == ERR_CORRUPT && r.meta_lost && wal->log_id == 0) {
        /* Nothing says which log it is: it may never have held anything. */
        wal_files_close(wal);
        r.meta_lost = r.unmade = false;
        e = make_log(&r);
    }
    if (e == ERR_OK) {
        e = wal_receipts_load(wal);
    }
    if (e == ERR_OK) {
        e = recover_files(&r);
    }
    wal_forgotten_drop(wal);
    replay_free(&r.replay);
    mem_free_aligned(r.reader.data);
    return e;
}
