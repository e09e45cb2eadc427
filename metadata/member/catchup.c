/* Transfer of the metadata snapshot to a broker that was away longer than the
 * leader's window (raft/recovery/catchup.h). The manifest is the reference of
 * one snapshot file; its bytes are fetched into `metadata.received`, checked as
 * a whole, and renamed.
 *
 * manifest: u8 version (1), u64 index, u64 size of the body, u32 CRC of the
 * body: the same as the checkpoint's blob. */
#include <stdio.h>

#include "base/assert.h"
#include "base/env/stored_file.h"
#include "base/limits.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"
#include "raft/recovery/catchup.h"

#define RECEIVED_NAME "metadata.received"

/* What a worker needs; owned by the job. */
struct transfer {
    struct env *env;
    char path[LIMIT_PATH];
    /* The snapshot to verify before the read; index 0: none. */
    struct snapshot_ref verify;
    char dir[LIMIT_PATH];
    bool is_last; /* the write ends the snapshot */
};

struct finishing {
    struct env *env;
    char *dir;
    struct snapshot_ref ref;
    struct levels levels;
    struct env_file *file; /* when it has its name; NULL before */
    void *data;            /* the file's contents */
};

static struct transfer *transfer_new(struct metadata *m)
{
    struct transfer *t = mem_zalloc(sizeof *t);
    t->env = m->env;
    return t;
}

static uint64_t file_size(const struct snapshot_ref *ref)
{
    return ref->index.v == 0 ? 0 : ref->size + SNAPSHOT_HEAD;
}

/* ---- leader -------------------------------------------------------------- */
static enum err manifest_make(void *sm, log_index settled, struct buffer *out)
{
    struct metadata *m = sm;
    uint8_t bytes[SNAPSHOT_BLOB];
    ASSERT(m->snapshot.index.v <= settled.v);
    snapshot_blob_write(&m->snapshot, bytes);
    buffer_append(out, bytes, sizeof bytes);
    return ERR_OK;
}

static void lease(void *sm, bool held)
{
    struct metadata *m = sm;
    m->transfer.leased = held;
}

static enum err read_run(struct catchup_job *job)
{
    struct transfer *t = job->arg;
    struct env_file *file;
    size_t got = 0;
    if (t->verify.index.v != 0) {
        /* This repairs the file from its copy. The receiver reports the rest.
         */
        (void)!snapshot_read(t->env, t->dir, &t->verify, NULL);
    }
    enum err e = env_file_open(t->env, t->path, ENV_FILE_READ, &file);
    if (e != ERR_OK) {
        return e;
    }
    e = stored_file_read(file, job->data, job->range.size, job->range.offset,
                         &got);
    env_file_close(file);
    return e == ERR_OK && got != job->range.size ? ERR_NOT_FOUND : e;
}

static enum err read_begin(void *sm, struct catchup_job *job)
{
    struct metadata *m = sm;
    if (job->range.file == 0 || job->range.file > m->applied.v) {
        return ERR_NOT_FOUND;
    }
    struct transfer *t = transfer_new(m);
    snapshot_path(m->options.dir, (log_index){job->range.file}, t->path);
    if (job->range.offset == 0 && job->range.file == m->snapshot.index.v) {
        t->verify = m->snapshot;
        snprintf(t->dir, sizeof t->dir, "%s", m->options.dir);
    }
    job->arg = t;
    job->run = read_run;
    return ERR_OK;
}

static void job_end(void *sm, struct catchup_job *job)
{
    (void)sm;
    mem_free(job->arg);
    job->arg = NULL;
}

/* ---- follower ------------------------------------------------------------ */
static enum err receive_begin(void *sm, log_index index, raft_term_t term,
                              const uint8_t *manifest, size_t size)
{
    struct metadata *m = sm;
    struct snapshot_ref ref;
    (void)term;
    if (snapshot_blob_read(manifest, size, &ref) != ERR_OK ||
        ref.index.v > index.v) {
        return ERR_INVALID;
    }
    /* A range that the previous leader did not deliver has left a gap. */
    if (m->transfer.received != m->transfer.receive_next ||
        ref.index.v != m->transfer.receiving.index.v ||
        ref.crc != m->transfer.receiving.crc ||
        ref.size != m->transfer.receiving.size) {
        m->transfer.receiving = ref;
        m->transfer.received = 0;
        m->transfer.receive_next = 0;
    }
    return ERR_OK;
}

static bool receive_next(void *sm, struct catchup_range *out)
{
    struct metadata *m = sm;
    ASSERT(m->transfer.receive_next <= file_size(&m->transfer.receiving));
    uint64_t left =
        file_size(&m->transfer.receiving) - m->transfer.receive_next;
    if (left == 0) {
        return false;
    }
    out->file = m->transfer.receiving.index.v;
    out->offset = m->transfer.receive_next;
    out->size = left < CATCHUP_RANGE_MAX ? (uint32_t)left : CATCHUP_RANGE_MAX;
    m->transfer.receive_next += out->size;
    return true;
}

static void receive_progress(const void *sm, uint64_t *left, uint64_t *all)
{
    const struct metadata *m = sm;
    *all = file_size(&m->transfer.receiving);
    *left = *all - m->transfer.received;
}

/* Drops what an earlier transfer has left from `offset` on. An unreadable block
 * there would fail the last, partial write, or the read of the whole file. */
static enum err drop_leftover(struct env_file *file, uint64_t offset)
{
    uint64_t size;
    enum err e = env_file_size(file, &size);
    return e == ERR_OK && size > offset ? env_file_truncate(file, offset) : e;
}

static enum err write_run(struct catchup_job *job)
{
    struct transfer *t = job->arg;
    struct env_file *file;
    struct iovec iov = {job->data, job->range.size};
    enum err e =
        env_file_open(t->env, t->path, ENV_FILE_WRITE | ENV_FILE_CREATE, &file);
    if (e != ERR_OK) {
        return e;
    }
    if (t->is_last) {
        e = drop_leftover(file, job->range.offset);
    }
    if (e == ERR_OK) {
        e = env_file_pwritev(file, &iov, 1, job->range.offset, false);
    }
    env_file_close(file);
    return e;
}

static void received_path(const char *dir, char path[LIMIT_PATH])
{
    snprintf(path, LIMIT_PATH, "%s/%s", dir, RECEIVED_NAME);
}

static enum err write_begin(void *sm, struct catchup_job *job)
{
    struct metadata *m = sm;
    struct transfer *t = transfer_new(m);
    received_path(m->options.dir, t->path);
    t->is_last = job->range.offset + job->range.size ==
                 file_size(&m->transfer.receiving);
    job->arg = t;
    job->run = write_run;
    return ERR_OK;
}

static void write_end(void *sm, struct catchup_job *job)
{
    struct metadata *m = sm;
    if (m != NULL && job->status == ERR_OK &&
        job->range.file == m->transfer.receiving.index.v) {
        m->transfer.received += job->range.size;
    }
    job_end(sm, job);
}

static enum err check_batch(void *arg, const uint8_t *batch, size_t size)
{
    return image_apply(arg, (log_index){1}, batch, size, NULL, NULL);
}

/* Reads what was received, checks all of it, and gives it its name. A file of
 * an earlier transfer may have been longer: it is cut. */
static enum err finish_run(struct settle_job *job)
{
    struct finishing *f = job->arg;
    char from[LIMIT_PATH], to[LIMIT_PATH];
    void *data = NULL;
    size_t size = 0;
    ASSERT(f->file == NULL);
    if (f->ref.index.v == 0) {
        return ERR_OK;
    }
    received_path(f->dir, from);
    snapshot_path(f->dir, f->ref.index, to);
    enum err e = env_file_read_whole(
        f->env, from, LIMIT_METADATA_SNAPSHOT + SNAPSHOT_HEAD, &data, &size);
    if (e != ERR_OK) {
        return e;
    }
    struct image *image = image_new();
    image_set_levels(image, f->levels);
    e = size < file_size(&f->ref)
            ? ERR_CORRUPT
            : snapshot_parse(data, (size_t)file_size(&f->ref), &f->ref,
                             check_batch, image);
    image_free(image);
    if (e == ERR_OK) {
        e = snapshot_write_copy(f->env, f->dir, &f->ref, data);
    }
    f->data = data;
    struct env_file *file = NULL;
    if (e == ERR_OK) {
        e = env_file_open(f->env, from, ENV_FILE_WRITE, &file);
    }
    if (e == ERR_OK) {
        e = env_file_truncate(file, file_size(&f->ref));
    }
    if (e == ERR_OK) {
        e = env_file_rename(f->env, from, to);
    }
    if (e == ERR_OK) {
        job->files[0] = f->file = file;
        job->n_files = 1;
        job->dirs[0] = f->dir;
        job->n_dirs = 1;
    } else if (file != NULL) {
        env_file_close(file);
    }
    return e;
}

static void finishing_free(struct metadata *m)
{
    struct finishing *f = m->transfer.finishing;
    if (f == NULL) {
        return;
    }
    if (f->file != NULL) {
        env_file_close(f->file);
    }
    mem_free(f->data);
    mem_free(f->dir);
    mem_free(f);
    m->transfer.finishing = NULL;
}

static void receive_finish(void *sm, struct settle_job *job)
{
    struct metadata *m = sm;
    ASSERT(m->transfer.receive_next ==
           file_size(&m->transfer.receiving)); /* all was asked for */
    finishing_free(m); /* of a try that lacked space or descriptors */
    struct finishing *f = mem_zalloc(sizeof *f);
    f->env = m->env;
    f->dir = mem_strdup(m->options.dir);
    f->ref = m->transfer.receiving;
    f->levels = m->levels;
    m->transfer.finishing = f;
    uint8_t blob[SNAPSHOT_BLOB];
    snapshot_blob_write(&f->ref, blob);
    settle_job_set_blob(job, blob, sizeof blob);
    job->run = finish_run;
    job->arg = f;
}

static void receive_end(void *sm, bool switched)
{
    struct metadata *m = sm;
    if (switched) {
        m->transfer.switched = m->transfer.finishing->data;
        m->transfer.finishing->data = NULL;
    }
    finishing_free(m);
    memset(&m->transfer.receiving, 0, sizeof m->transfer.receiving);
    m->transfer.received = 0;
    m->transfer.receive_next = 0;
}

static bool is_urgent(const void *sm)
{
    (void)sm;
    return true;
}

const struct catchup_ops metadata_catchup_ops = {
    .is_urgent = is_urgent,
    .manifest_make = manifest_make,
    .lease = lease,
    .read_begin = read_begin,
    .read_end = job_end,
    .receive_begin = receive_begin,
    .receive_next = receive_next,
    .receive_progress = receive_progress,
    .write_begin = write_begin,
    .write_end = write_end,
    .receive_finish = receive_finish,
    .receive_end = receive_end,
};
