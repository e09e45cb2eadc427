/* Plans the rounds of the WAL bypass, and copies entries back into the WAL. */
#include "raft/log/wal_bypass.h"

#include <stdlib.h>

#include "base/assert.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

/* A round pays off only if its runs hold at least 1/ROUND_PART_MIN of its
 * bytes, because the round's fsync must wait for the runs' writes. */
#define ROUND_PART_MIN 4
/* Each run also costs an fsync of its file. With more Raft groups than this in
 * a round, the minimum run size grows in proportion, up to a size that always
 * pays off. */
#define ROUND_GROUPS_FEW 32
#define RUN_BYTES_ALWAYS ((uint64_t)128 << 10)

size_t wal_bypass_root_bytes(const struct wal *wal)
{
    const char *slash = strrchr(wal->dir, '/');
    return slash == NULL ? 0 : (size_t)(slash - wal->dir) + 1;
}

/* ---- candidates ---------------------------------------------------------- */
void wal_bypass_note(struct wal *wal, const struct wal_frame *frame)
{
    struct wal_bypass *b = &wal->bypass;
    if (frame->size < WAL_BYPASS_ENTRY_MIN || frame->entry_type != ENTRY_DATA ||
        wal->options.bypass_bytes == 0 || wal->ops.bypass == NULL) {
        return;
    }
    if (b->n_pending == b->capacity) {
        b->capacity = b->capacity * 2 + 16;
        b->pending = mem_realloc(b->pending, b->capacity * sizeof *b->pending);
    }
    b->pending[b->n_pending++] =
        (struct wal_candidate){.group = frame->group,
                               .size = frame->size,
                               .position = wal_position(wal),
                               .index = {frame->index},
                               .term = {frame->term}};
}

void wal_bypass_forget(struct wal *wal, const struct partition_id *group)
{
    struct wal_bypass *b = &wal->bypass;
    uint32_t kept = 0;
    for (uint32_t k = 0; k < b->n_pending; k++) {
        if (!partition_id_equal(&b->pending[k].group, group)) {
            b->pending[kept++] = b->pending[k];
        }
    }
    b->n_pending = kept;
}

static uint32_t pending_up_to(const struct wal_bypass *b, uint64_t position)
{
    uint32_t n = 0;
    while (n < b->n_pending && b->pending[n].position <= position) {
        n++;
    }
    return n;
}

/* ---- copies -------------------------------------------------------------- */
static bool may_have_bypassed(struct wal *wal, const struct partition_id *group,
                              log_index index, uint32_t size)
{
    const struct wal_group *known = wal_group_find(wal, group);
    return known != NULL && index.v <= known->bypassed.v &&
           size >= WAL_BYPASS_ENTRY_MIN;
}

static void append_copy(struct wal *wal, const struct partition_id *group,
                        log_index index, raft_term_t term,
                        const struct wal_place *place)
{
    struct wal_frame frame = {.type = WAL_FRAME_ENTRY,
                              .entry_type = ENTRY_DATA,
                              .group = *group,
                              .size = place->size,
                              .index = index.v,
                              .term = term.v,
                              .payload_crc = place->crc,
                              .payload = place->payload};
    wal_relog_frame(wal, wal_group_get(wal, group), &frame);
}

void wal_protect_entry(struct wal *wal, const struct partition_id *group,
                       log_index index, raft_term_t term,
                       const struct wal_place *place)
{
    if (place->size < WAL_BYPASS_LARGE &&
        may_have_bypassed(wal, group, index, place->size)) {
        append_copy(wal, group, index, term, place);
    }
}

uint64_t wal_copy_bypassed(struct wal *wal, const struct partition_id *group,
                           log_index index, raft_term_t term,
                           const struct wal_place *place)
{
    /* Copy *place first, because wal_reserve may evict other entries. */
    const struct wal_place kept = *place;
    if (!may_have_bypassed(wal, group, index, kept.size) ||
        !wal_reserve(wal, kept.size, 1)) {
        return 0;
    }
    append_copy(wal, group, index, term, &kept);
    wal_reserve_consume(wal, kept.size, 1);
    return wal_position(wal);
}

bool wal_runs_are_attested(struct wal *wal, const struct partition_id *group)
{
    const struct wal_group *known = wal_group_find(wal, group);
    return known == NULL ||
           known->bypassed_position < wal_writer_last_flush(&wal->writer);
}

/* ---- runs ---------------------------------------------------------------- */
static void run_free(struct wal_run *r)
{
    for (uint32_t k = 0; k < r->run.n_pieces; k++) {
        if (r->run.pieces[k].chunk != NULL) {
            log_chunk_unref(r->run.pieces[k].chunk);
        }
    }
    mem_free(r->run.pieces);
    mem_free(r->run.entries);
    mem_free(r);
}

static bool owner_places(struct wal *wal, struct wal_run *r)
{
    if (!wal->ops.bypass(wal->arg, &r->group, &r->run)) {
        return false;
    }
    ASSERT(r->run.from % WAL_BLOCK == 0 && r->run.to % WAL_BLOCK == 0);
    ASSERT(r->run.from < r->run.to);
    if (strncmp(r->run.path, wal->dir, wal_bypass_root_bytes(wal)) != 0) {
        /* The segment is not on the WAL's disk. */
        wal->ops.bypass_failed(wal->arg, &r->group, &r->run);
        return false;
    }
    return true;
}

/* Requests a run for the `n` entries of one Raft group. */
static void run_add(struct wal *wal, struct wal_candidate *entries, uint32_t n)
{
    struct wal_round *round = &wal->bypass.round;
    struct wal_run *r = mem_zalloc(sizeof *r);
    r->group = entries[0].group;
    r->run.entries = mem_zalloc(n * sizeof *r->run.entries);
    r->run.n_entries = n;
    for (uint32_t k = 0; k < n; k++) {
        r->run.entries[k].index = entries[k].index;
        r->run.entries[k].term = entries[k].term;
    }
    if (!owner_places(wal, r)) {
        run_free(r);
        return;
    }
    for (uint32_t k = 0; k < n; k++) {
        entries[k].run = r;
        entries[k].offset = r->run.entries[k].offset;
    }
    wal_group_bypassed(wal_group_get(wal, &r->group), entries[n - 1].index,
                       entries[n - 1].position);
    r->next = round->runs;
    round->runs = r;
    round->n_runs++;
}

/* ---- rounds -------------------------------------------------------------- */
static void round_free(struct wal_round *round)
{
    while (round->runs != NULL) {
        struct wal_run *r = round->runs;
        round->runs = r->next;
        run_free(r);
    }
    mem_free(round->entries);
    *round = (struct wal_round){0};
}

static int by_position(const void *a, const void *b)
{
    const struct wal_candidate *x = a, *y = b;
    return x->position < y->position ? -1 : x->position > y->position;
}

static int by_group(const void *a, const void *b)
{
    const struct wal_candidate *x = a, *y = b;
    int order = memcmp(&x->group, &y->group, sizeof x->group);
    return order != 0 ? order : by_position(a, b);
}

/* Adds the flush to the round, if it directly follows in the file and fits. */
static bool round_extend(struct wal *wal, const struct wal_flush *first,
                         const struct wal_flush *flush)
{
    struct wal_round *round = &wal->bypass.round;
    if (flush == NULL || flush->chunk == NULL || flush->file != first->file ||
        flush->file_offset != first->file_offset + round->length) {
        return false;
    }
    uint64_t length = round->length + wal_align(flush->length, WAL_BLOCK);
    if (flush != first && length > wal_min(LIMIT_WAL_ROUND_BYTES,
                                           wal->options.buffer_bytes_max / 4)) {
        return false;
    }
    round->n_flushes++;
    round->n_frames += flush->n_frames;
    round->length = (uint32_t)length;
    return true;
}

/* Counts the entries of the Raft group that begins at `at`; the entries must be
 * sorted by group. Sets *bytes to their size, or to 0 if they are too small for
 * a run. */
static uint32_t group_at(const struct wal *wal, uint32_t at, uint64_t *bytes)
{
    const struct wal_round *round = &wal->bypass.round;
    const struct wal_candidate *e = &round->entries[at];
    uint64_t sum = 0;
    uint32_t n = 0;
    while (at + n < round->n_entries &&
           partition_id_equal(&e[n].group, &e[0].group)) {
        sum += e[n++].size;
    }
    *bytes = sum >= round->run_bytes_min ? sum : 0;
    return n;
}

static uint64_t run_bytes_min(const struct wal *wal)
{
    uint64_t configured = wal->options.bypass_bytes, n_groups = 0, bytes;
    uint64_t least = wal->bypass.is_adaptive
                         ? bypass_rule_run_bytes(&wal->bypass.rule, configured)
                         : configured;
    for (uint32_t at = 0; at < wal->bypass.round.n_entries; n_groups++) {
        at += group_at(wal, at, &bytes);
    }
    bytes = wal_min(configured * n_groups / ROUND_GROUPS_FEW, RUN_BYTES_ALWAYS);
    return bytes > least ? bytes : least;
}

/* Copies the round's candidates, sorted by group. False: too few would bypass
 * the WAL. */
static bool round_collect(struct wal *wal, uint64_t last_position)
{
    struct wal_round *round = &wal->bypass.round;
    uint32_t n = pending_up_to(&wal->bypass, last_position);
    uint64_t sum = 0, bytes;
    if (n == 0 || round->length < wal->options.bypass_bytes) {
        return false;
    }
    round->n_entries = n;
    round->entries = mem_alloc(n * sizeof *round->entries);
    memcpy(round->entries, wal->bypass.pending, n * sizeof *round->entries);
    qsort(round->entries, n, sizeof *round->entries, by_group);
    round->run_bytes_min = run_bytes_min(wal);
    for (uint32_t at = 0; at < n; sum += bytes) {
        at += group_at(wal, at, &bytes);
    }
    return sum >= round->length / ROUND_PART_MIN;
}

static uint32_t runs_max(const struct wal *wal)
{
    uint32_t files = wal->options.bypass_files_max;
    return files > 0 && files < WAL_BYPASS_RUNS_MAX ? files
                                                    : WAL_BYPASS_RUNS_MAX;
}

static void round_add_runs(struct wal *wal)
{
    struct wal_round *round = &wal->bypass.round;
    for (uint32_t at = 0; at < round->n_entries;) {
        uint64_t bytes;
        uint32_t n = group_at(wal, at, &bytes);
        if (bytes > 0 && round->n_runs < runs_max(wal)) {
            run_add(wal, &round->entries[at], n);
        }
        at += n;
    }
    qsort(round->entries, round->n_entries, sizeof *round->entries,
          by_position);
}

void wal_bypass_plan(struct wal *wal, const struct wal_flush *first)
{
    struct wal_round *round = &wal->bypass.round;
    const struct wal_flush *flush = first;
    ASSERT(round->n_flushes == 0);
    while (round_extend(wal, first, flush)) {
        flush = flush->next;
    }
    bool takes_open =
        round_extend(wal, first, wal_writer_open_flush(&wal->writer));
    round->leaves_gap = first->file->reclaimed >= wal->options.buffer_bytes_max;
    /* The space that the round leaves unused must be inside the file, or
     * recovery would reject the flush. */
    bool fits = !round->leaves_gap ||
                first->file_offset + round->length <= first->file->made;
    bool pays_off = !wal->bypass.is_adaptive ||
                    bypass_rule_allows(&wal->bypass.rule, round->n_flushes);
    if (fits && pays_off &&
        round_collect(wal, first->position + round->n_frames - 1)) {
        if (takes_open) {
            /* Seal the open flush before the WAL's owner can append to it. */
            wal_open_end(wal);
        }
        /* If the round's WAL flush is the first in its file, make the segment
         * writes durable first, because recovery would not overwrite a torn
         * flush there. */
        round->runs_first = first->file_offset == 0;
        round_add_runs(wal);
    }
    if (round->runs == NULL) {
        round_free(round);
    }
}

void wal_adapt_bypass(struct wal *wal)
{
    wal->bypass.is_adaptive = true;
}

bool wal_bandwidth_is_scarce(const struct wal *wal)
{
    return wal->bypass.is_adaptive && wal->bypass.rule.bandwidth_is_scarce;
}

bool wal_bypass_saves_bytes(const struct wal_bypass *bypass)
{
    return bypass->is_adaptive && bypass_rule_allows(&bypass->rule, 1);
}

void wal_bypass_observe(struct wal_bypass *bypass,
                        const struct bypass_sample *sample)
{
    bypass_rule_observe(&bypass->rule, sample);
}

void wal_bypass_cancel(struct wal *wal)
{
    for (struct wal_run *r = wal->bypass.round.runs; r != NULL; r = r->next) {
        wal->ops.bypass_failed(wal->arg, &r->group, &r->run);
    }
    round_free(&wal->bypass.round);
    wal->bypass.n_pending = 0;
}

void wal_bypass_retire(struct wal *wal, uint64_t position)
{
    struct wal_bypass *b = &wal->bypass;
    uint32_t n = pending_up_to(b, position);
    b->used = b->used || b->round.n_flushes > 0;
    round_free(&b->round);
    if (n > 0) {
        b->n_pending -= n;
        memmove(b->pending, b->pending + n, b->n_pending * sizeof *b->pending);
    }
}

static void buffers_free(struct wal_bypass *b)
{
    mem_discard(b->image);
    mem_free_aligned(b->image);
    if (b->stage_is_huge) {
        mem_free_huge(b->stage, MEM_HUGE_PAGE);
    } else {
        mem_free_aligned(b->stage);
    }
    b->image = b->stage = NULL;
    b->image_capacity = 0;
    b->stage_is_huge = false;
}

void wal_bypass_trim(struct wal_bypass *bypass)
{
    if (!bypass->used && bypass->round.n_flushes == 0) {
        buffers_free(bypass);
    }
    bypass->used = false;
}

void wal_bypass_free(struct wal_bypass *bypass)
{
    round_free(&bypass->round);
    mem_free(bypass->pending);
    buffers_free(bypass);
    *bypass = (struct wal_bypass){0};
}
