#include "partition/tier/read/tier_spill.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "partition/partition_impl.h"

#define FILE_NAME "tier-cache.tmp"
/* The file's size, as a multiple of tier.cache.bytes. */
#define SIZE_FACTOR 64
/* Space is assigned in these units, which bounds the number of chunks. */
#define UNIT_BYTES ((uint64_t)256 << 10)
#define UNITS_MAX ((uint64_t)1 << 20)
#define KEEP_MS 3600000
#define KEEP_CROWDED_MS 60000
#define RETRY_MS 30000
#define OPEN_ATTEMPTS 4

struct tier_spill {
    struct env_file *file; /* NULL until the first write */
    uint64_t created_ms;
    struct disk_disposable size; /* of the file */
    struct env_work work;
    struct partition *partition; /* referenced by the work */
    /* The write in progress, and its results. */
    struct tier_block *block;
    struct buffer aborted;
    uint32_t crc;
    enum err status;

    uint32_t n_units, n_used;
    bool used[];
};

/* ---- space --------------------------------------------------------------- */
static struct tier_spill *spill_new(const struct partition_shard *shard)
{
    uint64_t units =
        shard->options.tier.cache_bytes / (UNIT_BYTES / SIZE_FACTOR);
    units = units < UNITS_MAX ? units : UNITS_MAX;
    struct tier_spill *s = mem_zalloc(sizeof *s + units * sizeof *s->used);
    s->n_units = (uint32_t)units;
    s->created_ms = env_now_ms(shard->options.env);
    return s;
}

static bool allocate(struct tier_spill *s, uint64_t bytes,
                     struct spill_place *place)
{
    uint32_t units = (uint32_t)((bytes + UNIT_BYTES - 1) / UNIT_BYTES);
    ASSERT(units > 0 && s->n_used <= s->n_units);
    for (uint32_t i = 0, run = 0; i < s->n_units; i++) {
        run = s->used[i] ? 0 : run + 1;
        if (run == units) {
            *place = (struct spill_place){.first = i + 1 - run, .units = run};
            memset(s->used + place->first, true, run);
            s->n_used += run;
            return true;
        }
    }
    return false;
}

/* Freeing a large file would delay the shard. */
static void close_run(struct env_work *work)
{
    struct tier_spill *s = work->arg;
    if (s->file != NULL) {
        env_file_close(s->file);
    }
}

static void close_done(struct env_work *work)
{
    struct tier_spill *s = work->arg;
    disk_disposable_deleted(&s->size);
    partition_unref(s->partition);
    mem_free(s);
}

static void close_if_empty(struct partition *p)
{
    struct tier_spill *s = p->shard->tier_cache.spill;
    if (s->n_used == 0) {
        ASSERT(s->block == NULL);
        p->shard->tier_cache.spill = NULL;
        s->partition = p;
        partition_ref(p);
        partition_work(p->env, &s->work, close_run, close_done, s);
    }
}

void tier_spill_release(struct tier_block *b)
{
    struct tier_spill *s = b->partition->shard->tier_cache.spill;
    if (b->place.units > 0) {
        ASSERT(s != NULL && s->n_used >= b->place.units);
        ASSERT(b->place.first + b->place.units <= s->n_units);
        memset(s->used + b->place.first, false, b->place.units);
        s->n_used -= b->place.units;
        b->place = (struct spill_place){0};
        close_if_empty(b->partition);
    }
}

/* Any place may hold deleted records, and only closing the file erases them. */
static bool is_too_old(const struct partition_shard *shard)
{
    const struct tier_spill *s = shard->tier_cache.spill;
    return s != NULL && shard->options.erase_ms > 0 &&
           env_now_ms(shard->options.env) >
               s->created_ms + 2 * shard->options.erase_ms;
}

uint64_t tier_spill_keep_ms(const struct partition_shard *shard)
{
    const struct tier_spill *s = shard->tier_cache.spill;
    if (disk_space_is_tight(shard->options.space) || is_too_old(shard)) {
        return 0;
    }
    return s != NULL && s->n_used > s->n_units / 8 * 7 ? KEEP_CROWDED_MS
                                                       : KEEP_MS;
}

/* ---- writing ------------------------------------------------------------- */
/* The name may be left by a crash, or be in use by another shard for a moment.
 * Whichever shard removes it, no two have the same file. */
static enum err open_unnamed(const struct partition_shard *shard,
                             struct env_file **out)
{
    char path[LIMIT_PATH];
    enum err status = ERR_EXISTS;
    snprintf(path, sizeof path, "%s/" FILE_NAME, shard->dir);
    for (int i = 0; i < OPEN_ATTEMPTS && status == ERR_EXISTS; i++) {
        status = env_file_open(shard->options.env, path,
                               ENV_FILE_READ | ENV_FILE_WRITE |
                                   ENV_FILE_CREATE | ENV_FILE_EXCLUSIVE,
                               out);
        (void)!env_file_unlink(shard->options.env, path);
    }
    return status;
}

static uint32_t checksum(const void *aborted, size_t aborted_size,
                         const struct tier_block *b)
{
    uint32_t crc = crc32c(0, b->data, b->size);
    return aborted_size > 0 ? crc32c(crc, aborted, aborted_size) : crc;
}

static void write_run(struct env_work *work)
{
    struct tier_spill *s = work->arg;
    const struct tier_block *b = s->block;
    const struct iovec iov[] = {{b->data, b->size},
                                {s->aborted.data, s->aborted.size}};
    struct env_file *file = s->file;
    s->status =
        file != NULL ? ERR_OK : open_unnamed(s->partition->shard, &file);
    if (s->status == ERR_OK) {
        s->file = file;
        s->crc = checksum(s->aborted.data, s->aborted.size, b);
        s->status = env_file_pwritev(file, iov, s->aborted.size > 0 ? 2 : 1,
                                     b->place.first * UNIT_BYTES, false);
    }
}

static void write_done(struct env_work *work)
{
    struct tier_spill *s = work->arg;
    struct tier_block *b = s->block;
    struct partition *p = s->partition;
    struct tier_cache *c = &p->shard->tier_cache;
    ASSERT(b != NULL && c->spill == s);
    b->place.file = s->file;
    b->place.crc = s->crc;
    b->place.n_aborted =
        (uint32_t)(s->aborted.size / sizeof(struct aborted_transaction));
    buffer_free(&s->aborted);
    s->block = NULL;
    if (s->status != ERR_OK) {
        log_warn("tier",
                 "cannot write the tier cache to %s, so slow consumers may "
                 "download records again: %s",
                 p->shard->dir, err_text(s->status));
        c->spill_after_ms = env_now_ms(p->env) + RETRY_MS;
        tier_spill_release(b);
    }
    tier_block_unpin(b);
    env_timer_start(&c->timer, 0);
    partition_unref(p);
}

static void collect_aborted(const struct tier_block *b, struct buffer *out)
{
    const struct tier_footer *f = &b->parent->footer;
    for (uint32_t i = 0; i < f->n_aborted; i++) {
        if (f->aborted[i].first.v < b->key.end.v &&
            f->aborted[i].marker.v >= b->key.base.v) {
            buffer_append(out, &f->aborted[i], sizeof f->aborted[i]);
        }
    }
}

bool tier_spill_write(struct tier_block *b)
{
    struct partition *p = b->partition;
    struct tier_cache *c = &p->shard->tier_cache;
    ASSERT(b->state == BLOCK_LOADED && b->size > 0 && b->place.units == 0);
    if (env_now_ms(p->env) < c->spill_after_ms || is_too_old(p->shard) ||
        !disk_space_allows_cache(p->shard->options.space)) {
        return false;
    }
    struct tier_spill *s = c->spill =
        c->spill != NULL ? c->spill : spill_new(p->shard);
    if (s->block != NULL) {
        return true;
    }
    collect_aborted(b, &s->aborted);
    if (!allocate(s, b->size + s->aborted.size, &b->place)) {
        buffer_free(&s->aborted);
        close_if_empty(p);
        return false;
    }
    uint64_t end = (uint64_t)(b->place.first + b->place.units) * UNIT_BYTES;
    if (end > s->size.bytes) {
        disk_disposable_set(&s->size, p->shard->options.space, end);
    }
    s->block = b;
    s->partition = p;
    partition_ref(p);
    tier_block_pin(b);
    partition_work(p->env, &s->work, write_run, write_done, s);
    return true;
}

/* ---- reading ------------------------------------------------------------- */
static bool read_all(const struct spill_place *place, uint64_t at, void *out,
                     size_t size)
{
    size_t got = 0;
    return size == 0 ||
           (env_file_pread(place->file, out, size,
                           place->first * UNIT_BYTES + at, &got) == ERR_OK &&
            got == size);
}

bool tier_spill_read(const struct tier_block *b, struct tier_block *out)
{
    size_t aborted_size = b->place.n_aborted * sizeof *out->footer.aborted;
    ASSERT(b->state == BLOCK_SPILLED);
    out->size = b->size;
    out->data = mem_alloc(b->size);
    out->footer.n_aborted = b->place.n_aborted;
    out->footer.aborted = mem_alloc(aborted_size);
    return read_all(&b->place, 0, out->data, b->size) &&
           read_all(&b->place, b->size, out->footer.aborted, aborted_size) &&
           checksum(out->footer.aborted, aborted_size, out) == b->place.crc;
}
