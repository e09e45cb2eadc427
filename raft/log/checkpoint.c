#include "raft/log/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc32c.h"
#include "base/env/restore/file_pair.h"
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
/* Enough for three replicas and a few leader epochs. */
#define GROUP_BYTES_USUAL ((size_t)400)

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

/* The argument of `verify`. */
struct loading {
    uint64_t seq;        /* in the name of the original */
    uint64_t newest_seq; /* in any file name; an older copy is stale */
    uint64_t copy_seq;   /* of a usable copy */
    unsigned level;      /* of an unsupported original */
    bool misnamed;       /* the original is another checkpoint */
};

static enum err verify(void *arg, enum pair_side side, const uint8_t *data,
                       size_t size)
{
    struct loading *loading = arg;
    struct checkpoint c = {0};
    enum err e = checkpoint_decode((void *)(uintptr_t)data, size, &c);
    if (side == PAIR_ORIGINAL) {
        loading->level = c.level;
        loading->misnamed = e == ERR_OK && c.seq != loading->seq;
        e = loading->misnamed ? ERR_CORRUPT : e;
    } else if (e == ERR_OK && c.seq < loading->newest_seq) {
        e = ERR_NOT_FOUND; /* older releases do not update the copy */
    } else {
        loading->copy_seq = c.seq;
    }
    c.bytes = NULL; /* the pair owns them */
    checkpoint_free(&c);
    return e;
}

/* Loading repairs neither file, because commands load the checkpoints of a
 * running broker. The next checkpoint replaces both. */
static const struct pair_kind checkpoint_kind = {
    .component = "wal",
    .mode = PAIR_IN_PLACE,
    .size_max = LIMIT_CHECKPOINT_BYTES,
    .bad_block_is_corrupt = true,
    .verify = verify};

static void pair_init(struct file_pair *pair, struct env *env, const char *dir,
                      uint64_t seq)
{
    *pair = (struct file_pair){.kind = &checkpoint_kind, .env = env};
    checkpoint_path(dir, seq, pair->paths[PAIR_ORIGINAL]);
    snprintf(pair->paths[PAIR_COPY], LIMIT_PATH, "%s/checkpoint-copy", dir);
}

enum err checkpoint_save(struct env *env, const char *dir, uint64_t seq,
                         const void *bytes, size_t size)
{
    ASSERT(seq > 0);
    char path[LIMIT_PATH];
    struct seqs seqs = {.n = 0};
    struct file_pair pair;
    pair_init(&pair, env, dir, seq);
    enum err e =
        env_file_write_whole(env, pair.paths[PAIR_ORIGINAL], bytes, size);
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
    e = e == ERR_OK ? file_pair_write_copy(&pair, bytes, size) : e;
    return err_is_shortage(e) ? ERR_OK : e; /* the next one does the rest */
}

static void log_unusable(const char *path, enum err e,
                         const struct loading *loading)
{
    if (e == ERR_UNSUPPORTED) {
        log_error("wal",
                  "checkpoint %s was written at feature level %u, but this "
                  "release supports levels %d to %d; start the broker with a "
                  "release that supports it",
                  path, loading->level, LEVEL_OLDEST, LEVEL_NEWEST);
    } else if (e == ERR_CORRUPT) {
        log_error("wal", "checkpoint %s is corrupt%s", path,
                  loading->misnamed
                      ? ": its sequence number does not match its file name"
                      : "");
    } else {
        log_error("wal", "cannot read checkpoint %s: %s", path, err_text(e));
    }
}

/* Loads checkpoint `seq`, or the copy if that replaces it. `seq` is 0 if the
 * directory has no numbered file. */
static enum err load_one(struct env *env, const char *dir, uint64_t seq,
                         uint64_t newest_seq, struct checkpoint *out)
{
    struct loading loading = {.seq = seq, .newest_seq = newest_seq};
    struct file_pair pair;
    pair_init(&pair, env, dir, seq);
    pair.arg = &loading;
    (void)!file_pair_read(&pair);
    struct pair_file *file = &pair.files[PAIR_ORIGINAL];
    if (seq == 0) {
        file->status = ERR_NOT_FOUND;
    } else if (file->status != ERR_OK) {
        log_unusable(pair.paths[PAIR_ORIGINAL], file->status, &loading);
    }
    /* A newer copy means that its original is missing. */
    if (pair.files[PAIR_COPY].status == ERR_OK &&
        (loading.copy_seq > newest_seq || seq < newest_seq ||
         file->status == ERR_CORRUPT || file->status == ERR_IO)) {
        log_warn("wal", "checkpoint %llu is missing or corrupt; using %s",
                 (unsigned long long)loading.copy_seq, pair.paths[PAIR_COPY]);
        file = &pair.files[PAIR_COPY];
    }
    enum err e = file->status;
    if (e == ERR_OK) {
        e = checkpoint_decode(file->data, file->size, out);
        ASSERT(e == ERR_OK); /* it was verified */
        file->data = NULL;   /* `out` owns the bytes now */
    } else if (e == ERR_UNSUPPORTED) {
        out->level = loading.level;
    }
    file_pair_free(&pair);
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
    uint64_t newest_seq = seqs.n > 0 ? seqs.v[0] : 0;
    e = load_one(env, dir, newest_seq, newest_seq, out);
    bool lost = e == ERR_CORRUPT;
    for (int k = 1; k < seqs.n && e == ERR_CORRUPT; k++) {
        e = load_one(env, dir, seqs.v[k], newest_seq, out);
    }
    bool has_newest = e == ERR_OK && out->seq >= newest_seq;
    out->newest_seq = has_newest ? out->seq : newest_seq;
    out->newest_lost = lost && !has_newest;
    if (e == ERR_OK) {
        /* Its name may not be durable yet if only the process died. */
        e = env_dir_sync(env, dir);
        if (e != ERR_OK) {
            checkpoint_free(out);
        }
    }
    return e;
}
