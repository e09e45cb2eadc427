#include "tools/commands/link/log_compare.h"

#include <string.h>

#include "base/digest.h"
#include "base/hash.h"

#define NO_VALUE (-1)
#define PASSES_FACTOR 4

struct key_entry {
    uint64_t hash[2];
    /* The offset of the key's latest value, or NO_VALUE. */
    int64_t latest[SIDE_COUNT];
    UT_hash_handle hh;
};

/* One reading of both logs, which tracks the keys whose hash is `index` modulo
 * `n_passes`. Only the first pass compares the records' contents. */
struct pass {
    const struct log_comparison *c;
    uint64_t index, n_passes;
    struct key_entry *keys;
    struct log_differences *out;
};

static void add_difference(struct log_differences *out, int64_t offset,
                           const char *reason)
{
    if (out->count++ == 0 || offset < out->first_offset) {
        out->first_offset = offset;
        out->first_reason = reason;
    }
}

static bool bytes_equal(struct compared_bytes a, struct compared_bytes b)
{
    if (a.data == NULL || b.data == NULL) {
        return a.data == b.data;
    }
    return a.size == b.size && memcmp(a.data, b.data, a.size) == 0;
}

static bool timestamps_equal(const struct compared_record *source,
                             const struct compared_record *mirror)
{
    return source->timestamp == mirror->timestamp ||
           (source->lacks_timestamp && mirror->timestamp == -1);
}

/* Describes how the records differ, or returns NULL if they do not conflict.
 * Either record may be NULL, but not both. */
static const char *difference_of(const struct compared_record *source,
                                 const struct compared_record *mirror,
                                 bool compacted)
{
    if (source == NULL || mirror == NULL) {
        return compacted        ? NULL
               : mirror == NULL ? "the mirror lacks the record"
                                : "the source lacks the record";
    }
    return !bytes_equal(source->key, mirror->key)       ? "the keys differ"
           : !bytes_equal(source->value, mirror->value) ? "the values differ"
           : !bytes_equal(source->headers, mirror->headers)
               ? "the headers differ"
           : !timestamps_equal(source, mirror) ? "the timestamps differ"
                                               : NULL;
}

static struct key_entry *find_key(struct pass *p,
                                  const struct compared_record *record,
                                  bool add)
{
    uint64_t hash[DIGEST_MAX / sizeof(uint64_t)];
    struct key_entry *entry = NULL;
    if (record->key.data == NULL) {
        return NULL;
    }
    digest_hash(DIGEST_SHA256, record->key.data, record->key.size,
                (uint8_t *)hash);
    HASH_FIND(hh, p->keys, hash, sizeof entry->hash, entry);
    if (entry == NULL && add && hash[0] % p->n_passes == p->index) {
        entry = mem_alloc(sizeof *entry);
        *entry = (struct key_entry){.hash = {hash[0], hash[1]},
                                    .latest = {NO_VALUE, NO_VALUE}};
        HASH_ADD(hh, p->keys, hash, sizeof entry->hash, entry);
    }
    return entry;
}

static void compare_offset(struct pass *p, int64_t offset,
                           const struct compared_record *const at[SIDE_COUNT])
{
    if (p->index == 0) {
        const char *reason =
            difference_of(at[SIDE_SOURCE], at[SIDE_MIRROR], p->c->compacted);
        p->out->records += at[SIDE_SOURCE] != NULL && at[SIDE_MIRROR] != NULL;
        if (reason != NULL) {
            add_difference(p->out, offset, reason);
        }
    }
    for (int side = 0; p->c->compacted && side < SIDE_COUNT; side++) {
        struct key_entry *entry =
            at[side] != NULL ? find_key(p, at[side], true) : NULL;
        if (entry != NULL) {
            entry->latest[side] =
                at[side]->value.data != NULL ? offset : NO_VALUE;
        }
    }
}

static int64_t offset_of(const struct compared_record *record)
{
    return record != NULL ? record->offset : INT64_MAX;
}

/* Compares both logs in offset order. Returns false if this pass has more than
 * keys_max keys. */
static bool merge_logs(struct pass *p)
{
    const struct log_comparison *c = p->c;
    const struct compared_record *head[SIDE_COUNT], *at[SIDE_COUNT];
    for (int side = 0; side < SIDE_COUNT; side++) {
        c->seek(c->readers[side], c->start, c->end);
        head[side] = c->next(c->readers[side]);
    }
    while (head[SIDE_SOURCE] != NULL || head[SIDE_MIRROR] != NULL) {
        int64_t source = offset_of(head[SIDE_SOURCE]),
                mirror = offset_of(head[SIDE_MIRROR]);
        at[SIDE_SOURCE] = source <= mirror ? head[SIDE_SOURCE] : NULL;
        at[SIDE_MIRROR] = mirror <= source ? head[SIDE_MIRROR] : NULL;
        compare_offset(p, source < mirror ? source : mirror, at);
        if (HASH_COUNT(p->keys) > c->keys_max) {
            return false;
        }
        for (int side = 0; side < SIDE_COUNT; side++) {
            if (at[side] != NULL) {
                head[side] = c->next(c->readers[side]);
            }
        }
    }
    return true;
}

static const struct key_entry *next_differing(const struct key_entry *entry)
{
    while (entry != NULL &&
           entry->latest[SIDE_SOURCE] == entry->latest[SIDE_MIRROR]) {
        entry = entry->hh.next;
    }
    return entry;
}

/* Treats a key as equal if `side` has a record for it beyond the compared
 * range. Compaction may then have removed the key's values within the range. */
static void excuse_superseded(struct pass *p, int side)
{
    const struct compared_record *record;
    p->c->seek(p->c->readers[side], p->c->end, COMPARE_TO_LOG_END);
    while ((record = p->c->next(p->c->readers[side])) != NULL) {
        struct key_entry *entry = find_key(p, record, false);
        if (entry != NULL) {
            entry->latest[SIDE_SOURCE] = entry->latest[SIDE_MIRROR];
        }
    }
}

static void compare_keys(struct pass *p)
{
    for (int side = 0; side < SIDE_COUNT && next_differing(p->keys) != NULL;
         side++) {
        excuse_superseded(p, side);
    }
    for (const struct key_entry *e = next_differing(p->keys); e != NULL;
         e = next_differing(e->hh.next)) {
        int64_t source = e->latest[SIDE_SOURCE],
                mirror = e->latest[SIDE_MIRROR];
        add_difference(p->out, source > mirror ? source : mirror,
                       "the key's latest values differ");
    }
}

static void free_keys(struct pass *p)
{
    struct key_entry *entry = p->keys;
    HASH_CLEAR(hh, p->keys);
    while (entry != NULL) {
        struct key_entry *next = entry->hh.next;
        mem_free(entry);
        entry = next;
    }
}

struct log_differences log_compare(const struct log_comparison *comparison)
{
    struct log_differences out = {0};
    struct pass p = {.c = comparison, .n_passes = 1, .out = &out};
    while (p.index < p.n_passes) {
        if (merge_logs(&p)) {
            compare_keys(&p);
            p.index++;
        } else {
            out = (struct log_differences){0};
            p.index = 0;
            p.n_passes *= PASSES_FACTOR;
        }
        free_keys(&p);
    }
    return out;
}
