/* Writes and loads a shard's checkpoint files; checkpoint.h has the rules. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/env/restore/file_pair.h"
#include "base/env/restore/file_restore.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "raft/limits.h"
#include "raft/log/checkpoint/delta.h"

#define SEQS_MAX 64
#define SEQ_DIGITS 20

enum kind { FULL, DELTA, KINDS };
static const char *const prefixes[KINDS] = {"checkpoint-", "checkpoint-delta-"};

/* ---- names --------------------------------------------------------------- */
/* The highest sequence numbers among the files of one kind, falling. */
struct seqs {
    uint64_t v[SEQS_MAX];
    int n;
};

static uint64_t highest(const struct seqs *seqs)
{
    return seqs->n > 0 ? seqs->v[0] : 0;
}

static void original_path(const char *dir, enum kind kind, uint64_t seq,
                          char out[LIMIT_PATH])
{
    snprintf(out, LIMIT_PATH, "%s/%s%0*llu", dir, prefixes[kind], SEQ_DIGITS,
             (unsigned long long)seq);
}

static void copy_path(const char *dir, enum kind kind, char out[LIMIT_PATH])
{
    snprintf(out, LIMIT_PATH, "%s/%scopy", dir, prefixes[kind]);
}

static bool has_original(struct env *env, const char *dir, enum kind kind,
                         uint64_t seq)
{
    char path[LIMIT_PATH];
    original_path(dir, kind, seq, path);
    return !env_path_is_missing(env, path);
}

static bool has_full_copy(struct env *env, const char *dir)
{
    char path[LIMIT_PATH];
    copy_path(dir, FULL, path);
    return !env_path_is_missing(env, path);
}

bool checkpoint_is_missing(struct env *env, const char *dir, uint64_t seq)
{
    return !has_original(env, dir, FULL, seq) &&
           !(has_original(env, dir, DELTA, seq) && has_full_copy(env, dir));
}

static bool parse_name(const char *name, enum kind kind, uint64_t *seq)
{
    size_t n = strlen(prefixes[kind]);
    if (strncmp(name, prefixes[kind], n) != 0 ||
        strlen(name) != n + SEQ_DIGITS) {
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

static void seqs_add(struct seqs *seqs, uint64_t seq)
{
    int at = seqs->n < SEQS_MAX ? seqs->n++ : SEQS_MAX - 1;
    for (; at > 0 && seqs->v[at - 1] < seq; at--) {
        seqs->v[at] = seqs->v[at - 1];
    }
    seqs->v[at] = seq;
}

/* `arg` is an array of one list per kind. */
static void note_name(void *arg, const char *name)
{
    struct seqs *seqs = arg;
    uint64_t seq;
    for (enum kind kind = FULL; kind < KINDS; kind++) {
        if (parse_name(name, kind, &seq)) {
            seqs_add(&seqs[kind], seq);
        }
    }
}

/* ---- a file and its copy ------------------------------------------------- */
struct reading {
    enum kind kind;
    uint64_t seq;        /* in the name of the original; 0: there is none */
    uint64_t newest_seq; /* of its kind, by name; an older copy is stale */
    /* results */
    uint64_t copy_seq; /* of a usable copy */
    unsigned level;    /* of an unsupported original */
    bool misnamed;     /* the original is another checkpoint */
    uint8_t *data;     /* of the file that is used; the caller frees it */
    size_t size;
    uint64_t data_seq;
};

static enum err verify(void *arg, enum pair_side side, const uint8_t *data,
                       size_t size)
{
    struct reading *r = arg;
    struct checkpoint c = {0};
    enum err e = r->kind == FULL
                     ? checkpoint_decode((void *)(uintptr_t)data, size, &c)
                     : checkpoint_delta_verify(
                           (struct checkpoint_bytes){data, size}, &c.seq);
    if (side == PAIR_ORIGINAL) {
        r->level = c.level;
        r->misnamed = e == ERR_OK && c.seq != r->seq;
        e = r->misnamed ? ERR_CORRUPT : e;
    } else if (e == ERR_OK && c.seq < r->newest_seq) {
        e = ERR_NOT_FOUND; /* older releases do not update the copy */
    } else {
        r->copy_seq = c.seq;
    }
    c.bytes = NULL; /* the pair owns them */
    checkpoint_free(&c);
    return e;
}

/* Loading repairs neither file, because commands load the checkpoints of a
 * running broker. The broker writes a full checkpoint when it starts. */
static const struct pair_kind checkpoint_kind = {
    .component = "wal",
    .mode = PAIR_IN_PLACE,
    .size_max = LIMIT_CHECKPOINT_BYTES,
    .bad_block_is_corrupt = true,
    .verify = verify};

static void pair_init(struct file_pair *pair, struct env *env, const char *dir,
                      enum kind kind, uint64_t seq)
{
    *pair = (struct file_pair){.kind = &checkpoint_kind, .env = env};
    original_path(dir, kind, seq, pair->paths[PAIR_ORIGINAL]);
    copy_path(dir, kind, pair->paths[PAIR_COPY]);
}

static void log_unusable(const char *path, enum err e, const struct reading *r)
{
    if (e == ERR_UNSUPPORTED) {
        log_error("wal",
                  "checkpoint %s was written at feature level %u, but this "
                  "release supports levels %d to %d; start the broker with a "
                  "release that supports it",
                  path, r->level, LEVEL_OLDEST, LEVEL_NEWEST);
    } else if (e == ERR_CORRUPT) {
        log_error("wal", "checkpoint %s is corrupt%s", path,
                  r->misnamed
                      ? ": its sequence number does not match its file name"
                      : "");
    } else {
        log_error("wal", "cannot read checkpoint %s: %s", path, err_text(e));
    }
}

/* Reads the original, or the copy if that replaces it. */
static enum err read_pair(struct env *env, const char *dir, struct reading *r)
{
    struct file_pair pair;
    pair_init(&pair, env, dir, r->kind, r->seq);
    pair.arg = r;
    (void)!file_pair_read(&pair);
    struct pair_file *file = &pair.files[PAIR_ORIGINAL];
    r->data_seq = r->seq;
    if (r->seq == 0) {
        file->status = ERR_NOT_FOUND;
    } else if (file->status != ERR_OK) {
        log_unusable(pair.paths[PAIR_ORIGINAL], file->status, r);
    }
    /* A newer copy means that its original is missing. */
    if (pair.files[PAIR_COPY].status == ERR_OK &&
        (r->copy_seq > r->newest_seq || file->status == ERR_CORRUPT ||
         file->status == ERR_IO || (r->seq > 0 && r->seq < r->newest_seq))) {
        log_warn("wal", "checkpoint %llu is missing or corrupt; using %s",
                 (unsigned long long)r->copy_seq, pair.paths[PAIR_COPY]);
        file = &pair.files[PAIR_COPY];
        r->data_seq = r->copy_seq;
    }
    enum err e = file->status;
    if (e == ERR_OK) {
        r->data = file->data;
        r->size = file->size;
        file->data = NULL;
    }
    file_pair_free(&pair);
    return e;
}

/* ---- loading ------------------------------------------------------------- */
/* Loads the newest readable full checkpoint, and raises *newest_seq to it. */
static enum err load_full(struct env *env, const char *dir,
                          const struct seqs *seqs, uint64_t *newest_seq,
                          struct checkpoint *out)
{
    enum err e = ERR_CORRUPT;
    *newest_seq = highest(seqs);
    for (int k = 0; (k == 0 || k < seqs->n) && e == ERR_CORRUPT; k++) {
        struct reading r = {.kind = FULL,
                            .seq = k < seqs->n ? seqs->v[k] : 0,
                            .newest_seq = *newest_seq};
        e = read_pair(env, dir, &r);
        if (e == ERR_OK) {
            e = checkpoint_decode(r.data, r.size, out);
            ASSERT(e == ERR_OK); /* it was verified */
            *newest_seq = out->seq > *newest_seq ? out->seq : *newest_seq;
        } else if (e == ERR_UNSUPPORTED) {
            out->level = r.level;
        }
    }
    return e;
}

/* Replaces the full checkpoint `c` with the result of a delta. If no full one
 * could be loaded, `c` is empty. Raises *newest_seq to the delta's. */
static enum err load_delta(struct env *env, const char *dir, uint64_t seq,
                           uint64_t *newest_seq, struct checkpoint *c)
{
    struct reading r = {.kind = DELTA, .seq = seq, .newest_seq = *newest_seq};
    struct checkpoint result = {0};
    enum err e = read_pair(env, dir, &r);
    if (e != ERR_OK) {
        return e;
    }
    *newest_seq = r.data_seq > *newest_seq ? r.data_seq : *newest_seq;
    e = c->bytes == NULL
            ? ERR_CORRUPT
            : checkpoint_delta_apply(
                  (struct checkpoint_bytes){c->bytes, c->size},
                  (struct checkpoint_bytes){r.data, r.size}, &result);
    mem_free(r.data);
    if (e == ERR_OK) {
        checkpoint_free(c);
        *c = result;
    } else {
        log_error("wal",
                  "checkpoint %llu in %s lists only changes, and the full "
                  "checkpoint before it is missing or corrupt",
                  (unsigned long long)r.data_seq, dir);
    }
    return e;
}

/* Applies the newest usable delta, if any is newer than `c`. */
static enum err load_deltas(struct env *env, const char *dir,
                            const struct seqs *seqs, uint64_t *newest_seq,
                            struct checkpoint *c)
{
    uint64_t first = highest(seqs) > c->seq ? highest(seqs) : 0;
    *newest_seq = first > *newest_seq ? first : *newest_seq;
    enum err e = load_delta(env, dir, first, newest_seq, c);
    for (int k = 1; k < seqs->n && seqs->v[k] > c->seq && e == ERR_CORRUPT;
         k++) {
        e = load_delta(env, dir, seqs->v[k], newest_seq, c);
    }
    return (e == ERR_NOT_FOUND && first == 0) ||
                   (e == ERR_CORRUPT && c->bytes != NULL)
               ? ERR_OK
               : e;
}

enum err checkpoint_load(struct env *env, const char *dir,
                         struct checkpoint *out)
{
    struct seqs seqs[KINDS] = {{.n = 0}, {.n = 0}};
    struct checkpoint c = {0};
    uint64_t newest_full = 0;
    enum err e = env_dir_list(env, dir, note_name, seqs);
    if (e != ERR_OK) {
        return e;
    }
    e = load_full(env, dir, &seqs[FULL], &newest_full, &c);
    uint64_t newest_seq = newest_full;
    if (e == ERR_OK || e == ERR_CORRUPT || e == ERR_NOT_FOUND) {
        enum err delta = load_deltas(env, dir, &seqs[DELTA], &newest_seq, &c);
        e = delta != ERR_OK ? delta : e;
    }
    /* The names may not be durable yet if only the process died. */
    e = e == ERR_OK ? env_dir_sync(env, dir) : e;
    /* After a failed write, a full checkpoint takes a delta's number. */
    bool is_newest =
        c.seq == newest_seq && (c.base_seq == 0 || c.seq > newest_full);
    unsigned level = c.level;
    if (e != ERR_OK) {
        checkpoint_free(&c);
    }
    *out = c;
    out->level = level;
    out->newest_seq = newest_seq;
    out->newest_lost = e == ERR_CORRUPT || (e == ERR_OK && !is_newest);
    return e;
}

/* ---- writing ------------------------------------------------------------- */
/* A new checkpoint, and the full one before it. A new delta is based on that,
 * and the checkpoint before a new full one may be. */
struct kept {
    enum kind kind;
    uint64_t seq, base_seq;
};

static bool is_kept(const struct kept *kept, enum kind kind, uint64_t seq)
{
    if (seq == kept->seq) {
        return kind == kept->kind;
    }
    return seq + 1 >= kept->seq || (kind == FULL && seq == kept->base_seq);
}

static enum err remove_older(struct env *env, const char *dir,
                             const struct kept *kept)
{
    char path[LIMIT_PATH];
    struct seqs seqs[KINDS] = {{.n = 0}, {.n = 0}};
    enum err e = env_dir_list(env, dir, note_name, seqs);
    for (enum kind kind = FULL; kind < KINDS; kind++) {
        for (int k = 0; k < seqs[kind].n && e == ERR_OK; k++) {
            if (!is_kept(kept, kind, seqs[kind].v[k])) {
                original_path(dir, kind, seqs[kind].v[k], path);
                e = env_file_unlink(env, path);
            }
        }
    }
    return err_is_shortage(e) ? ERR_OK : e; /* the next one does the rest */
}

static enum err write_pair(struct env *env, const char *dir,
                           const struct kept *kept, const void *bytes,
                           size_t size)
{
    struct file_pair pair;
    ASSERT(kept->seq > 0);
    pair_init(&pair, env, dir, kept->kind, kept->seq);
    enum err e =
        env_file_write_whole(env, pair.paths[PAIR_ORIGINAL], bytes, size);
    e = e == ERR_OK ? remove_older(env, dir, kept) : e;
    return e == ERR_OK ? file_pair_write_copy(&pair, bytes, size) : e;
}

enum err checkpoint_save(struct env *env, const char *dir, uint64_t seq,
                         const void *bytes, size_t size)
{
    return write_pair(env, dir, &(struct kept){FULL, seq, 0}, bytes, size);
}

/* Empty if a full checkpoint is due. */
static struct buffer next_delta(const struct checkpoint_writer *w,
                                struct env *env, const char *dir,
                                struct checkpoint_bytes checkpoint)
{
    struct checkpoint_bytes base = {w->base.data, w->base.size};
    struct buffer delta = {0};
    if (base.size == 0 || !checkpoint_delta_is_allowed(base, checkpoint)) {
        return delta;
    }
    delta = checkpoint_delta_make(base, checkpoint);
    if (w->delta_bytes + delta.size >= checkpoint.size ||
        !has_original(env, dir, FULL, w->base_seq) ||
        !has_full_copy(env, dir)) {
        buffer_free(&delta);
    }
    return delta;
}

enum err checkpoint_write(struct checkpoint_writer *w, struct env *env,
                          const char *dir, const void *bytes, size_t size)
{
    struct buffer delta =
        next_delta(w, env, dir, (struct checkpoint_bytes){bytes, size});
    struct kept kept = {.kind = delta.size > 0 ? DELTA : FULL,
                        .seq = checkpoint_header_read(bytes).seq,
                        .base_seq = w->base_seq};
    enum err e = kept.kind == DELTA
                     ? write_pair(env, dir, &kept, delta.data, delta.size)
                     : write_pair(env, dir, &kept, bytes, size);
    w->delta_bytes += delta.size;
    buffer_free(&delta);
    if (e != ERR_OK || kept.kind == FULL) {
        checkpoint_writer_free(w);
    }
    if (e == ERR_OK && kept.kind == FULL) {
        buffer_append(&w->base, bytes, size);
        w->base_seq = kept.seq;
        w->delta_bytes = 0;
    }
    return e;
}

void checkpoint_writer_free(struct checkpoint_writer *w)
{
    buffer_free(&w->base);
}
