/* Plans a transfer on the receiving replica: parses the leader's manifest,
 * finds where the two logs join, and lists the parts of files to request. A
 * new manifest keeps what was received for the previous one. */
#include "base/assert.h"
#include "base/codec/be.h"
#include "base/env/disk_space.h"
#include "base/limits.h"
#include "base/mem.h"
#include "partition/repair/catchup_internal.h"
#include "partition/storage/removal/removal.h"
#include "raft/recovery/divergence.h"

void transfer_free(struct partition_transfer *t)
{
    if (t != NULL) {
        epochs_free(&t->epochs);
        tier_list_free(&t->tier);
        mem_free(t->segments);
        mem_free(t->here);
        for (size_t i = 0; i < t->n_parts; i++) {
            mem_free(t->parts[i].held);
        }
        mem_free(t->parts);
        transfer_close_files(t);
        mem_free(t->closed);
        load_copy_free(t->loaded);
        mem_free(t);
    }
}

static bool parse_segments(struct partition_transfer *t, const uint8_t *at,
                           size_t size)
{
    if (size < MANIFEST_COUNT ||
        (size - MANIFEST_COUNT) % MANIFEST_SEGMENT != 0 ||
        (size - MANIFEST_COUNT) / MANIFEST_SEGMENT != get_u32(at + 8)) {
        return false;
    }
    t->compacted.v = get_i64(at);
    t->n_segments = get_u32(at + 8);
    if (t->n_segments == 0) { /* all flushed records have been deleted */
        return t->state.slots == 0;
    }
    t->segments = mem_alloc(t->n_segments * sizeof *t->segments);
    at += MANIFEST_COUNT;
    for (size_t i = 0; i < t->n_segments; i++, at += MANIFEST_SEGMENT) {
        struct segment *s = &t->segments[i];
        *s = (struct segment){.base = {get_i64(at)},
                              .end = {get_i64(at + 8)},
                              .bytes = get_u64(at + 16),
                              .slots = get_u64(at + 24),
                              .max_timestamp = get_i64(at + 32),
                              .compaction = get_u64(at + 40),
                              .horizon = get_i64(at + 48)};
        if (s->base.v < 0 || s->base.v > INT64_MAX / 4 - 1 ||
            s->end.v < s->base.v || s->slots < 2 || s->bytes > INT64_MAX ||
            s->slots > INT64_MAX / SIDE_SLOT ||
            (i > 0 &&
             (s->base.v != s[-1].end.v || s[-1].base.v == s[-1].end.v))) {
            return false;
        }
    }
    const struct segment *last = &t->segments[t->n_segments - 1];
    return last->base.v == t->state.base.v && last->end.v == t->state.next.v &&
           last->compaction == 0 && last->bytes == t->state.position &&
           last->slots == t->state.slots &&
           t->segments[0].base.v <=
               tier_list_local_start(&t->tier, t->log_start).v;
}

static bool parse_manifest(struct partition_transfer *t, raft_term_t term,
                           const uint8_t *manifest, size_t size)
{
    if (size < MANIFEST_HEAD || get_u16(manifest) != MANIFEST_VERSION) {
        return false;
    }
    uint32_t blob = get_u32(manifest + 4);
    return blob <= size - MANIFEST_HEAD &&
           settled_decode(manifest + MANIFEST_HEAD, blob, term, &t->state,
                          &t->log_start, &t->epochs, &t->tier) == ERR_OK &&
           parse_segments(t, manifest + MANIFEST_HEAD + blob,
                          size - MANIFEST_HEAD - blob);
}

/* Whether the leader began an epoch within the entries that are committed here,
 * and so has replaced some of them. */
static bool has_diverged(struct partition *p, const struct epochs *theirs)
{
    for (uint32_t i = 0; i < theirs->count; i++) {
        const struct epoch_start *e = &theirs->starts[i];
        if (divergence_check_term(p->group, e->index,
                                  (raft_term_t){(uint64_t)e->epoch})) {
            return true;
        }
    }
    return false;
}

/* Whether the local log can end at `offset` and continue with the leader's.
 * Inside a compacted segment it cannot, because the entry may be gone. */
static bool can_cut_at(const struct partition *p, kafka_offset offset)
{
    size_t n = partition_segment_count(p);
    if (n == 0) {
        return true;
    }
    struct segment s =
        partition_segment_at(p, partition_segment_find(p, offset));
    return s.base.v >= offset.v || s.end.v <= offset.v || s.compaction == 0;
}

/* Whether the local segment is a prefix of the leader's and can be extended. */
static bool is_prefix(const struct segment *ours, const struct segment *theirs)
{
    return ours->compaction == theirs->compaction &&
           ours->bytes <= theirs->bytes && ours->slots <= theirs->slots;
}

/* Chooses the generation, and so the file name, of each received segment. It
 * must not collide with a local file, unless it extends that file. The last
 * (active) segment must have generation 0; a local segment of that name was
 * never compacted, and cannot be longer. */
static bool choose_names(const struct partition *p,
                         struct partition_transfer *t)
{
    size_t n = partition_segment_count(p);
    t->here = mem_zalloc(t->n_segments * sizeof *t->here);
    for (size_t i = t->joint; i < t->n_segments; i++) {
        struct segment *theirs = &t->segments[i];
        size_t same = transfer_segment_named(p, theirs->base.v);
        struct segment ours = {.generation = 1};
        bool last = i + 1 == t->n_segments;
        if (same < n) {
            ours = partition_segment_at(p, same);
        }
        theirs->generation = 0;
        if (same < n && is_prefix(&ours, theirs) &&
            (!last || ours.generation == 0)) {
            theirs->generation = ours.generation;
            t->here[i] = (struct here){ours.bytes, ours.slots};
        } else if (theirs->compaction != 0 || ours.generation == 0) {
            if (last) {
                /* The leader's active segment does not extend the local segment
                 * of the same name. */
                return false;
            }
            theirs->generation = t->generation;
        }
    }
    return true;
}

/* Whether the local log has the entry with which the leader's segment of this
 * name begins. That is a batch, or the roll entry that began the local active
 * segment. */
static bool has_first_entry(const struct partition *p, kafka_offset base)
{
    const struct log_state *ours = flush_state(&p->flush);
    return base.v < ours->next.v ||
           (base.v > 0 && base.v == ours->base.v && ours->slots > 0);
}

/* Finds the joint: the leader's last segment whose first entry is in the local
 * log. Starting with the next segment could skip trailing entries that are not
 * batches. Returns false if the logs cannot be joined. */
static bool find_joint(const struct partition *p, struct partition_transfer *t)
{
    t->joint = 0;
    if (t->n_segments == 0) {
        t->replaces_all = true;
        return true;
    }
    while (t->joint + 1 < t->n_segments &&
           has_first_entry(p, t->segments[t->joint + 1].base)) {
        t->joint++;
    }
    while (t->joint > 0 && !can_cut_at(p, t->segments[t->joint].base)) {
        t->joint--;
    }
    kafka_offset joint = t->segments[t->joint].base;
    t->replaces_all = !has_first_entry(p, joint) || !can_cut_at(p, joint);
    /* If the leader has compacted past the joint, it may have removed
     * tombstones for older local records. Replace the whole log. */
    if (t->compacted.v > joint.v &&
        t->compacted.v > segments_compacted(&p->segments).v) {
        t->joint = 0;
        t->replaces_all = true;
    }
    if (!t->replaces_all &&
        segments_compacted(&p->segments).v < t->compacted.v) {
        t->compacted = segments_compacted(&p->segments);
    }
    return choose_names(p, t);
}

static void add_part(struct partition_transfer *t, uint64_t number,
                     uint64_t from, uint64_t size, uint64_t slot)
{
    if (from < size) {
        t->parts[t->n_parts++] = (struct transfer_part){.number = number,
                                                        .from = from,
                                                        .size = size,
                                                        .asked = from,
                                                        .done = from,
                                                        .checked = from,
                                                        .checked_slot = slot};
    }
}

static void plan_parts(struct partition_transfer *t)
{
    size_t n = t->n_segments - t->joint;
    ASSERT(t->joint <= t->n_segments);
    t->parts = mem_zalloc((2 * n + 1) * sizeof *t->parts);
    for (size_t i = t->joint; i < t->n_segments; i++) {
        const struct segment *s = &t->segments[i];
        uint64_t bytes = t->here[i].bytes, slots = t->here[i].slots;
        /* Request the segment index first: it is needed to verify batches. */
        add_part(t, transfer_file_number(s->base.v, TRANSFER_SIDE),
                 slots == 0 ? 0 : side_offset(slots), side_offset(s->slots), 0);
        add_part(t, transfer_file_number(s->base.v, TRANSFER_LOG), bytes,
                 s->bytes, slots);
    }
    /* A local snapshot at the same index is equivalent. It must not be
     * overwritten, because a restart before the switch needs it. A corrupt one
     * is replaced: without new entries, the replica cannot write another. */
    const struct log_state *ours = flush_state(&t->partition->flush);
    bool have = t->state.snapshot_index.v == ours->snapshot_index.v &&
                t->partition->flush.bad_snapshot.v != ours->snapshot_index.v;
    if (t->state.snapshot_index.v != 0 && !have) {
        add_part(t,
                 transfer_file_number((int64_t)t->state.snapshot_index.v,
                                      TRANSFER_SNAPSHOT),
                 0, t->state.snapshot_bytes, 0);
    }
}

const struct segment *transfer_part_segment(const struct partition_transfer *t,
                                            const struct transfer_part *part)
{
    for (size_t i = t->joint;
         i < t->n_segments && (part->number & 3) != TRANSFER_SNAPSHOT; i++) {
        if (t->segments[i].base.v == (int64_t)(part->number >> 2)) {
            return &t->segments[i];
        }
    }
    return NULL;
}

struct transfer_part *transfer_part_numbered(const struct partition_transfer *t,
                                             uint64_t number)
{
    for (size_t i = 0; i < t->n_parts; i++) {
        if (t->parts[i].number == number) {
            return &t->parts[i];
        }
    }
    return NULL;
}

/* Whether both parts have the same source file and the same local file. */
static bool same_file(const struct partition_transfer *t,
                      const struct transfer_part *part,
                      const struct partition_transfer *old,
                      const struct transfer_part *was)
{
    const struct segment *a = transfer_part_segment(t, part);
    const struct segment *b = transfer_part_segment(old, was);
    return part->number == was->number &&
           (a == NULL || b == NULL ? a == b
                                   : a->generation == b->generation &&
                                         a->compaction == b->compaction);
}

/* Keeps the data received for the previous manifest. It is still valid, because
 * files only grow. */
static void reuse_received(struct partition_transfer *t,
                           const struct partition_transfer *old)
{
    for (size_t i = 0; i < t->n_parts; i++) {
        for (size_t k = 0; k < old->n_parts; k++) {
            struct transfer_part *part = &t->parts[i];
            const struct transfer_part *was = &old->parts[k];
            if (same_file(t, part, old, was) && was->from <= part->from &&
                was->done > part->from) {
                uint64_t done = was->done < part->size ? was->done : part->size;
                part->asked = part->done = done;
                if (was->checked > part->from && was->checked <= done) {
                    part->checked = was->checked;
                    part->checked_slot = was->checked_slot;
                }
            }
        }
    }
}

/* The names of these files may be used again, so neither the transfer nor a
 * flush continues until they are deleted. */
struct deletion {
    struct env_work work;
    struct partition *partition;
    struct buffer paths; /* each ends with a zero byte */
};

static void deletion_run(struct env_work *work)
{
    const struct deletion *d = work->arg;
    const char *paths = (const char *)d->paths.data;
    for (size_t at = 0; at < d->paths.size; at += strlen(paths + at) + 1) {
        removal_discard(work->env, paths + at, REMOVAL_UNFINISHED);
    }
}

static void deletion_done(struct env_work *work)
{
    struct deletion *d = work->arg;
    struct partition *p = d->partition;
    buffer_free(&d->paths);
    mem_free(d);
    p->catchup.n_deleting--;
    files_set_held(p, JOB_RECEIVE,
                   p->catchup.transfer != NULL || transfer_is_deleting(p));
    partition_unref(p);
}

/* Takes ownership of `paths`. */
static void deletion_start(struct partition *p, struct buffer paths)
{
    struct deletion *d = mem_zalloc(sizeof *d);
    ASSERT(files_holders(&p->files, JOB_RECEIVE) == 1);
    d->partition = p;
    d->paths = paths;
    p->catchup.n_deleting++;
    partition_ref(p);
    partition_work(p->env, &d->work, deletion_run, deletion_done, d);
}

bool transfer_is_deleting(const void *sm)
{
    return ((const struct partition *)sm)->catchup.n_deleting > 0;
}

/* Deletes the received files of segments that the leader has since replaced. No
 * segment list can name these files, because they have this transfer's
 * generation or follow the active segment. */
static void delete_outdated(const struct partition_transfer *t,
                            const struct partition_transfer *old)
{
    struct partition *p = t->partition;
    const struct log_state *ours = flush_state(&p->flush);
    struct buffer paths = {0};
    for (size_t i = 0; i < old->n_parts && old->closed == NULL; i++) {
        const struct transfer_part *was = &old->parts[i];
        const struct transfer_part *part =
            transfer_part_numbered(t, was->number);
        const struct segment *s = transfer_part_segment(old, was);
        char path[LIMIT_PATH];
        if (s == NULL || was->asked == 0 ||
            (part != NULL && same_file(t, part, old, was))) {
            continue;
        }
        if (s->generation == old->generation || ours->slots == 0 ||
            s->base.v > ours->base.v) {
            segment_file(
                path, p->dir, s,
                transfer_suffix((enum transfer_file)(was->number & 3)));
            buffer_append(&paths, path, strlen(path) + 1);
        }
    }
    if (paths.size > 0) {
        deletion_start(p, paths);
    }
}

void transfer_discard(const struct partition_transfer *t)
{
    delete_outdated(&(struct partition_transfer){.partition = t->partition}, t);
}

/* On a low disk the bytes are written as they arrive, because the host cancels
 * a transfer that is stuck there, but not one that waits for a round. */
static bool may_stay_in_memory(const struct partition_transfer *t)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < t->n_parts && bytes <= CATCHUP_SMALL_BYTES; i++) {
        bytes += t->parts[i].size - t->parts[i].from;
    }
    return bytes <= CATCHUP_SMALL_BYTES &&
           !disk_space_runs_low(partition_disk_space(t->partition));
}

enum err transfer_begin(void *sm, log_index index, raft_term_t term,
                        const uint8_t *manifest, size_t size)
{
    struct partition *p = sm;
    if (!files_available(p, JOB_RECEIVE) || transfer_is_deleting(p)) {
        return ERR_NOT_READY; /* the host asks again */
    }
    struct partition_transfer *t = mem_zalloc(sizeof *t);
    t->partition = p;
    t->damaged.v = -1;
    t->state.index = index;
    t->generation = p->catchup.transfer != NULL
                        ? p->catchup.transfer->generation
                        : segments_new_generation(&p->segments);
    if (!parse_manifest(t, term, manifest, size) ||
        has_diverged(p, &t->epochs) ||
        t->state.next.v < flush_state(&p->flush)->next.v || !find_joint(p, t)) {
        transfer_free(t);
        return ERR_CORRUPT;
    }
    plan_parts(t);
    if (p->catchup.transfer == NULL) {
        t->in_memory = may_stay_in_memory(t);
    } else if (!p->catchup.transfer->in_memory) {
        reuse_received(t, p->catchup.transfer);
        delete_outdated(t, p->catchup.transfer);
    }
    transfer_free(p->catchup.transfer);
    p->catchup.transfer = t;
    files_set_held(p, JOB_RECEIVE, true);
    bypass_invalidate(p);
    return ERR_OK;
}
