#include "raft/log/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/stored_file.h"
#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "raft/limits.h"
#include "raft/log/wal_format.h"

#define MAGIC 0x50434c46u /* "FLCP" */
#define VERSION 1         /* as the releases write it that know no levels */
#define VERSION_LEVEL 2
#define HEADER 40
#define GROUP_HEADER 72
#define UNPROVEN 0x80000000u /* in the bytes of the creation */

/* ---- bytes --------------------------------------------------------------- */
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

void *checkpoint_encode(const struct checkpoint *checkpoint, size_t *size)
{
    size_t most = HEADER + 4;
    for (uint32_t k = 0; k < checkpoint->n_groups; k++) {
        most += group_bytes_max(&checkpoint->groups[k]);
    }
    uint8_t *out = mem_alloc(most), *p = out + HEADER;
    le_put32(out, MAGIC);
    le_put16(out + 4,
             checkpoint->level == LEVEL_NONE ? VERSION : VERSION_LEVEL);
    le_put16(out + 6, (uint16_t)checkpoint->level);
    le_put64(out + 8, checkpoint->seq);
    le_put64(out + 16, checkpoint->log_id);
    le_put64(out + 24, checkpoint->position);
    le_put32(out + 32, checkpoint->n_groups);
    le_put32(out + 36, 0);
    for (uint32_t k = 0; k < checkpoint->n_groups; k++) {
        p = group_encode(&checkpoint->groups[k], p);
    }
    le_put32(p, crc32c(0, out, (size_t)(p - out)));
    *size = (size_t)(p - out) + 4;
    ASSERT(*size <= most);
    return out;
}

/* Gives the bytes used, 0 when they are no group. */
static size_t group_decode(const uint8_t *p, size_t size,
                           struct checkpoint_group *g)
{
    if (size < GROUP_HEADER) {
        return 0;
    }
    uint64_t n_creation = le_get32(p + 20) & ~UNPROVEN;
    g->unproven = (le_get32(p + 20) & UNPROVEN) != 0;
    g->config_size = le_get32(p + 24);
    g->blob_size = le_get32(p + 28);
    uint64_t length = GROUP_HEADER + n_creation + g->config_size + g->blob_size;
    if (length > size) {
        return 0;
    }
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
    return (size_t)length;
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

enum err checkpoint_decode(void *bytes, size_t size, struct checkpoint *out)
{
    const uint8_t *p = bytes;
    if (size < HEADER + 4 || le_get32(p) != MAGIC ||
        crc32c(0, p, size - 4) != le_get32(p + size - 4)) {
        return ERR_CORRUPT;
    }
    unsigned level = le_get16(p + 6);
    if (le_get16(p + 4) != (level == LEVEL_NONE ? VERSION : VERSION_LEVEL) ||
        !levels_include(LEVELS_OURS, level)) {
        out->level = level;
        return ERR_UNSUPPORTED;
    }
    struct checkpoint c = {.seq = le_get64(p + 8),
                           .level = level,
                           .log_id = le_get64(p + 16),
                           .position = le_get64(p + 24),
                           .n_groups = le_get32(p + 32)};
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

/* ---- files --------------------------------------------------------------- */
#define SEQS_MAX 64
#define COPY_PATH "%s/checkpoint-copy"

/* Sequence numbers of the files found, the highest ones. */
struct seqs {
    uint64_t v[SEQS_MAX]; /* falling */
    int n;
};

static void checkpoint_path(const char *dir, uint64_t seq, char out[LIMIT_PATH])
{
    snprintf(out, LIMIT_PATH, "%s/checkpoint-%020llu", dir,
             (unsigned long long)seq);
}

bool checkpoint_is_missing(struct env *env, const char *dir, uint64_t seq)
{
    char path[LIMIT_PATH];
    checkpoint_path(dir, seq, path);
    return env_path_is_missing(env, path);
}

static bool name_seq(const char *name, uint64_t *seq)
{
    static const char prefix[] = "checkpoint-";
    size_t n = sizeof prefix - 1;
    if (strncmp(name, prefix, n) != 0 || strlen(name) != n + 20) {
        return false;
    }
    *seq = 0;
    for (const char *c = name + n; *c != '\0'; c++) {
        if (*c < '0' || *c > '9') {
            return false;
        }
        *seq = *seq * 10 + (uint64_t)(*c - '0');
    }
    return true;
}

static void note_name(void *arg, const char *name)
{
    struct seqs *seqs = arg;
    uint64_t seq;
    if (!name_seq(name, &seq)) {
        return;
    }
    int at = seqs->n < SEQS_MAX ? seqs->n++ : SEQS_MAX - 1;
    for (; at > 0 && seqs->v[at - 1] < seq; at--) {
        seqs->v[at] = seqs->v[at - 1];
    }
    if (at < seqs->n) {
        seqs->v[at] = seq;
    }
}

/* Overwrites in place, which takes one fsync and no new space. A torn copy is
 * harmless, because the original is already durable. */
static enum err save_copy(struct env *env, const char *dir, const void *bytes,
                          size_t size)
{
    char path[LIMIT_PATH];
    struct env_file *file = NULL;
    struct iovec iov = {(void *)(uintptr_t)bytes, size};
    uint64_t old_size = 0;
    snprintf(path, sizeof path, COPY_PATH, dir);
    enum err e = env_file_open(
        env, path, ENV_FILE_READ | ENV_FILE_WRITE | ENV_FILE_CREATE, &file);
    e = e == ERR_OK ? stored_file_clear_unreadable(file, size - 1, 1, NULL) : e;
    e = e == ERR_OK ? env_file_size(file, &old_size) : e;
    e = e == ERR_OK ? env_file_pwritev(file, &iov, 1, 0, false) : e;
    e = e == ERR_OK && old_size > size ? env_file_truncate(file, size) : e;
    e = e == ERR_OK ? env_file_sync(file) : e;
    env_file_close(file);
    if (err_is_shortage(e)) { /* the broker continues: leave no stale copy */
        (void)!env_file_unlink(env, path);
    }
    return e == ERR_OK && old_size == 0 ? env_dir_sync(env, dir) : e;
}

/* False: the copy is unusable, or older than `least`. */
static bool load_copy(struct env *env, const char *dir, uint64_t least,
                      struct checkpoint *out)
{
    char path[LIMIT_PATH];
    void *bytes = NULL;
    size_t size = 0;
    snprintf(path, sizeof path, COPY_PATH, dir);
    enum err e = stored_file_read_whole(env, path, LIMIT_CHECKPOINT_BYTES,
                                        &bytes, &size);
    if (e != ERR_OK || checkpoint_decode(bytes, size, out) != ERR_OK) {
        mem_free(bytes);
        return false;
    }
    if (out->seq < least) {
        checkpoint_free(out);
        return false;
    }
    log_warn("wal", "checkpoint %llu is missing or corrupt; using %s",
             (unsigned long long)out->seq, path);
    out->newest_seq = out->seq;
    return true;
}

enum err checkpoint_save(struct env *env, const char *dir, uint64_t seq,
                         const void *bytes, size_t size)
{
    ASSERT(seq > 0);
    char path[LIMIT_PATH];
    struct seqs seqs = {.n = 0};
    checkpoint_path(dir, seq, path);
    enum err e = env_file_write_whole(env, path, bytes, size);
    if (e != ERR_OK) {
        return e;
    }
    e = env_dir_list(env, dir, note_name, &seqs);
    for (int k = 0; k < seqs.n && e == ERR_OK; k++) {
        if (seqs.v[k] + 1 < seq) {
            checkpoint_path(dir, seqs.v[k], path);
            e = env_file_unlink(env, path);
        }
    }
    e = e == ERR_OK ? save_copy(env, dir, bytes, size) : e;
    return err_is_shortage(e) ? ERR_OK : e; /* the next one does the rest */
}

static enum err load_one(struct env *env, const char *dir, uint64_t seq,
                         struct checkpoint *out)
{
    char path[LIMIT_PATH];
    void *bytes = NULL;
    size_t size = 0;
    checkpoint_path(dir, seq, path);
    enum err e = stored_file_read_whole(env, path, LIMIT_CHECKPOINT_BYTES,
                                        &bytes, &size);
    if (e != ERR_OK) {
        log_error("wal", "cannot read checkpoint %s: %s", path, err_text(e));
        return e == ERR_TOO_LARGE ? ERR_CORRUPT : e;
    }
    e = checkpoint_decode(bytes, size, out);
    if (e == ERR_OK && out->seq != seq) {
        checkpoint_free(out);
        log_error("wal",
                  "checkpoint %s is corrupt: its sequence number does not "
                  "match its file name",
                  path);
        return ERR_CORRUPT;
    }
    if (e != ERR_OK) {
        mem_free(bytes);
    }
    if (e == ERR_UNSUPPORTED) {
        log_error("wal",
                  "checkpoint %s was written at feature level %u, but this "
                  "release supports levels %d to %d; start the broker with a "
                  "release that supports it",
                  path, out->level, LEVEL_OLDEST, LEVEL_NEWEST);
    } else if (e != ERR_OK) {
        log_error("wal", "checkpoint %s is corrupt", path);
    }
    return e;
}

enum err checkpoint_load(struct env *env, const char *dir,
                         struct checkpoint *out)
{
    struct seqs seqs = {.n = 0};
    enum err e = env_dir_list(env, dir, note_name, &seqs);
    if (e != ERR_OK) {
        return e;
    }
    e = ERR_NOT_FOUND;
    bool lost = false;
    for (int k = 0; k < seqs.n; k++) {
        e = load_one(env, dir, seqs.v[k], out);
        if (e == ERR_CORRUPT) { /* read wrong, perhaps, not written wrong */
            e = load_one(env, dir, seqs.v[k], out);
        }
        if (e != ERR_CORRUPT) {
            break;
        }
        lost = true;
    }
    out->newest_seq = seqs.n > 0 ? seqs.v[0] : 0;
    out->newest_lost = lost;
    struct checkpoint copy;
    bool unreadable = lost || e == ERR_IO;
    if (load_copy(env, dir, out->newest_seq + (unreadable ? 0 : 1), &copy)) {
        if (e == ERR_OK) {
            checkpoint_free(out);
        }
        *out = copy;
        e = ERR_OK;
    }
    if (e == ERR_OK) {
        /* Its name may not be durable yet if only the process died. */
        e = env_dir_sync(env, dir);
        if (e != ERR_OK) {
            checkpoint_free(out);
        }
    }
    return e;
}
