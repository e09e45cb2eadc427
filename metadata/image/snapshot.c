#include "metadata/image/snapshot.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/crc32c.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/limits.h"

#define COPY_SUFFIX ".copy"

static const char magic[8] = {'F', 'L', 'M', 'D', 'S', 'N', 'A', 'P'};

static void add_batch(void *arg, const uint8_t *batch, size_t size)
{
    codec_put_blob(arg, batch, (uint32_t)size);
}

void snapshot_make(const struct image *image, struct buffer *out,
                   struct snapshot_ref *ref)
{
    struct buffer head = {0};
    uint8_t room[SNAPSHOT_HEAD] = {0};
    ASSERT(out->size == 0);
    buffer_append(out, room, sizeof room);
    image_dump(image, add_batch, out);
    ref->index = image_version(image);
    ref->size = out->size - SNAPSHOT_HEAD;
    ref->crc = crc32c(0, out->data + SNAPSHOT_HEAD, (size_t)ref->size);
    buffer_append(&head, magic, sizeof magic);
    codec_put_u64(&head, ref->index.v);
    codec_put_u64(&head, ref->size);
    codec_put_u32(&head, ref->crc);
    codec_put_u32(&head, crc32c(0, head.data, head.size));
    ASSERT(head.size == SNAPSHOT_HEAD);
    memcpy(out->data, head.data, SNAPSHOT_HEAD);
    buffer_free(&head);
}

void snapshot_path(const char *dir, log_index index, char path[4096])
{
    snprintf(path, LIMIT_PATH, "%s/metadata-%llu.snapshot", dir,
             (unsigned long long)index.v);
}

void snapshot_blob_write(const struct snapshot_ref *ref,
                         uint8_t blob[SNAPSHOT_BLOB])
{
    struct buffer b = {0};
    codec_put_u8(&b, 1);
    codec_put_u64(&b, ref->index.v);
    codec_put_u64(&b, ref->size);
    codec_put_u32(&b, ref->crc);
    ASSERT(b.size == SNAPSHOT_BLOB);
    memcpy(blob, b.data, SNAPSHOT_BLOB);
    buffer_free(&b);
}

enum err snapshot_blob_read(const uint8_t *blob, size_t size,
                            struct snapshot_ref *out)
{
    struct reader r = codec_reader(blob, size);
    uint8_t version = codec_get_u8(&r);
    out->index.v = codec_get_u64(&r);
    out->size = codec_get_u64(&r);
    out->crc = codec_get_u32(&r);
    return codec_done(&r) && version == 1 &&
                   out->size <= LIMIT_METADATA_SNAPSHOT
               ? ERR_OK
               : ERR_CORRUPT;
}

/* ---- files --------------------------------------------------------------- */
struct removing {
    struct env *env;
    const char *dir;
    uint64_t keep[3];
};

/* Index in the name of a snapshot, its copy or their temporary files; 0:
 * another file. */
static uint64_t index_of_name(const char *name)
{
    static const char prefix[] = "metadata-";
    static const char *const suffixes[] = {
        ".snapshot", ".snapshot.tmp", ".snapshot.copy", ".snapshot.copy.tmp"};
    char *end;
    if (strncmp(name, prefix, sizeof prefix - 1) != 0) {
        return 0;
    }
    uint64_t index = strtoull(name + sizeof prefix - 1, &end, 10);
    for (size_t i = 0; i < sizeof suffixes / sizeof *suffixes; i++) {
        if (strcmp(end, suffixes[i]) == 0) {
            return index;
        }
    }
    return 0;
}

static void remove_old(void *arg, const char *name)
{
    const struct removing *r = arg;
    char path[LIMIT_PATH];
    uint64_t index = index_of_name(name);
    if (index == 0) {
        return;
    }
    for (int i = 0; i < 3; i++) {
        /* keep[1] is only a fallback, and needs no copy */
        if (r->keep[i] == index &&
            (i != 1 || strstr(name, COPY_SUFFIX) == NULL)) {
            return;
        }
    }
    snprintf(path, sizeof path, "%s/%s", r->dir, name);
    (void)!env_file_unlink(r->env, path); /* tried again next time */
}

static void copy_path(const char *dir, log_index index, char path[LIMIT_PATH])
{
    snapshot_path(dir, index, path);
    size_t n = strlen(path);
    snprintf(path + n, LIMIT_PATH - n, COPY_SUFFIX);
}

/* A full disk must not stop the metadata, which is needed to free space. */
static enum err write_if_space(struct env *env, const char *path,
                               const struct snapshot_ref *ref, const void *data)
{
    char temporary[LIMIT_PATH + sizeof ".tmp"];
    enum err e = env_file_write_whole(env, path, data,
                                      (size_t)ref->size + SNAPSHOT_HEAD);
    if (!err_is_shortage(e)) {
        return e;
    }
    snprintf(temporary, sizeof temporary, "%s.tmp", path);
    (void)!env_file_unlink(env, temporary);
    return ERR_OK;
}

enum err snapshot_write_copy(struct env *env, const char *dir,
                             const struct snapshot_ref *ref, const void *data)
{
    char path[LIMIT_PATH];
    copy_path(dir, ref->index, path);
    return write_if_space(env, path, ref, data);
}

enum err snapshot_write(struct env *env, const char *dir,
                        const struct buffer *bytes,
                        const struct snapshot_ref *ref, const log_index *keep,
                        struct env_file **file)
{
    ASSERT(bytes->size == ref->size + SNAPSHOT_HEAD);
    ASSERT(ref->index.v != 0); /* that would say that there is none */
    char path[LIMIT_PATH];
    enum err e = ERR_OK;
    *file = NULL;
    if (keep != NULL) {
        struct removing removing = {
            env, dir, {keep[0].v, keep[1].v, ref->index.v}};
        e = env_dir_list(env, dir, remove_old, &removing);
    }
    if (e != ERR_OK) {
        return e;
    }
    snapshot_path(dir, ref->index, path);
    e = env_file_open(env, path, ENV_FILE_WRITE | ENV_FILE_CREATE, file);
    if (e != ERR_OK) {
        return e;
    }
    /* What an attempt before left behind. */
    e = env_file_truncate(*file, 0);
    if (e == ERR_OK) {
        struct iovec iov = {bytes->data, bytes->size};
        e = env_file_pwritev(*file, &iov, 1, 0, false);
    }
    if (e == ERR_OK) {
        e = snapshot_write_copy(env, dir, ref, bytes->data);
    }
    if (e != ERR_OK) {
        env_file_close(*file);
        *file = NULL;
    }
    return e;
}

enum err snapshot_parse(const uint8_t *data, size_t size,
                        const struct snapshot_ref *ref,
                        enum err (*each)(void *arg, const uint8_t *batch,
                                         size_t batch_size),
                        void *arg)
{
    struct reader r = codec_reader(data, size);
    const uint8_t *begin = codec_take(&r, sizeof magic);
    uint64_t index = codec_get_u64(&r);
    uint64_t body = codec_get_u64(&r);
    uint32_t crc = codec_get_u32(&r);
    uint32_t head_crc = codec_get_u32(&r);
    if (!codec_ok(&r) || memcmp(begin, magic, sizeof magic) != 0 ||
        crc32c(0, data, SNAPSHOT_HEAD - 4) != head_crc ||
        index != ref->index.v || body != ref->size || body != r.left ||
        crc != ref->crc || crc32c(0, r.at, r.left) != crc) {
        return ERR_CORRUPT;
    }
    enum err e = ERR_OK;
    while (e == ERR_OK && each != NULL && r.left > 0) {
        uint32_t n;
        const uint8_t *batch = codec_get_blob(&r, &n);
        e = batch == NULL ? ERR_CORRUPT : each(arg, batch, n);
    }
    return e;
}

/* *data is the caller's to free, whatever is returned. */
static enum err read_verified(struct env *env, const char *path,
                              const struct snapshot_ref *ref, void **data)
{
    size_t size;
    enum err e = env_file_read_whole(
        env, path, LIMIT_METADATA_SNAPSHOT + SNAPSHOT_HEAD, data, &size);
    return e == ERR_OK ? snapshot_parse(*data, size, ref, NULL, NULL) : e;
}

enum err snapshot_read(
    struct env *env, const char *dir, const struct snapshot_ref *ref,
    enum err (*each)(void *arg, const uint8_t *batch, size_t size), void *arg)
{
    char paths[2][LIMIT_PATH];
    void *data[2];
    enum err status[2];
    snapshot_path(dir, ref->index, paths[0]);
    copy_path(dir, ref->index, paths[1]);
    for (int i = 0; i < 2; i++) {
        status[i] = read_verified(env, paths[i], ref, &data[i]);
    }
    int used = status[0] == ERR_OK || err_is_shortage(status[0]) ? 0 : 1;
    if (used == 1) {
        log_warn("metadata", "cannot read %s: %s; trying its copy", paths[0],
                 err_text(status[0]));
    }
    enum err e = status[used] == ERR_NOT_FOUND ? status[0] : status[used];
    if (e == ERR_OK) {
        e = snapshot_parse(data[used], (size_t)ref->size + SNAPSHOT_HEAD, ref,
                           each, arg);
    }
    if (e == ERR_OK && status[1 - used] != ERR_OK) {
        enum err written =
            write_if_space(env, paths[1 - used], ref, data[used]);
        if (written != ERR_OK) {
            log_warn("metadata", "cannot rewrite %s: %s", paths[1 - used],
                     err_text(written));
        }
    }
    mem_free(data[0]);
    mem_free(data[1]);
    return e;
}
