/* The WAL's entry points: opening and closing, the records that the owner
 * appends, and the work at the end of an event loop iteration.
 * wal_internal.h lists the modules that do the rest. */
#include "raft/log/wal.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/log/wal_internal.h"

static void close_step_due(struct env_deferred *d);

/* ---- appending ----------------------------------------------------------- */
uint64_t wal_append_entry(struct wal *wal, const struct partition_id *group,
                          log_index index, raft_term_t term,
                          enum entry_type type, const struct iovec *payload,
                          int n_payload, struct wal_place *out)
{
    return wal_append_summed(wal, group, index, term, type, payload, n_payload,
                             0, out);
}

uint64_t wal_append_summed(struct wal *wal, const struct partition_id *group,
                           log_index index, raft_term_t term,
                           enum entry_type type, const struct iovec *payload,
                           int n_payload, uint32_t crc, struct wal_place *out)
{
    size_t size = 0;
    for (int k = 0; k < n_payload; k++) {
        size += payload[k].iov_len;
    }
    ASSERT(size <= wal->entry_bytes_max);
    ASSERT(index.v > 0 && term.v > 0);
    struct wal_frame frame = {.type = WAL_FRAME_ENTRY,
                              .entry_type = (uint8_t)type,
                              .group = *group,
                              .size = (uint32_t)size,
                              .index = index.v,
                              .term = term.v,
                              .payload_crc = crc};
    struct log_chunk *chunk;
    const uint8_t *at =
        wal_append_frame(wal, &frame, payload, n_payload, &chunk);
    wal_reserve_consume(wal, size, 1);
    wal_pin(wal_group_get(wal, group), chunk, wal_file_current(wal), index);
    wal_bypass_note(wal, &frame);
    if (out != NULL) {
        log_chunk_ref(chunk);
        *out =
            (struct wal_place){.payload = at + WAL_FRAME_HEADER,
                               .size = frame.size,
                               .crc = le_get32(at + WAL_FRAME_AT_PAYLOAD_CRC),
                               .chunk = chunk,
                               .position = wal_writer_position(&wal->writer)};
    }
    return wal_writer_position(&wal->writer);
}

static uint64_t append_simple(struct wal *wal, struct wal_frame frame,
                              const void *payload)
{
    union {
        const void *in;
        void *out;
    } p = {payload};
    struct iovec iov = {p.out, frame.size};
    wal_append_frame(wal, &frame, &iov, 1, NULL);
    return wal_writer_position(&wal->writer);
}

static uint64_t append_truncate(struct wal *wal,
                                const struct partition_id *group,
                                log_index first, bool lost)
{
    ASSERT(first.v > 1); /* that is wal_unsettled */
    wal_bypass_forget(wal, group);
    uint64_t position =
        append_simple(wal,
                      (struct wal_frame){.type = WAL_FRAME_TRUNCATE,
                                         .group = *group,
                                         .index = first.v,
                                         .term = lost},
                      NULL);
    struct wal_group *known = wal_group_find(wal, group);
    if (known != NULL) {
        ASSERT(first.v > known->settled.v);
        wal_group_truncate(wal, known, first);
    }
    return position;
}

uint64_t wal_append_truncate(struct wal *wal, const struct partition_id *group,
                             log_index first)
{
    return append_truncate(wal, group, first, false);
}

uint64_t wal_truncate_lost(struct wal *wal, const struct partition_id *group,
                           log_index first)
{
    return append_truncate(wal, group, first, true);
}

uint64_t wal_append_term(struct wal *wal, const struct partition_id *group,
                         raft_term_t term, replica_id vote)
{
    return append_simple(wal,
                         (struct wal_frame){.type = WAL_FRAME_TERM,
                                            .group = *group,
                                            .index = vote,
                                            .term = term.v},
                         NULL);
}

uint64_t wal_append_create(struct wal *wal,
                           const struct group_creation *creation)
{
    uint8_t bytes[WAL_CREATE_BYTES_MAX];
    ASSERT(creation->self != 0);
    return append_simple(
        wal,
        (struct wal_frame){.type = WAL_FRAME_CREATE,
                           .group = creation->id,
                           .size = wal_create_encode(creation, bytes)},
        bytes);
}

uint64_t wal_append_delete(struct wal *wal, const struct partition_id *group)
{
    wal_bypass_forget(wal, group);
    uint64_t position = append_simple(
        wal, (struct wal_frame){.type = WAL_FRAME_DELETE, .group = *group},
        NULL);
    struct wal_group *known = wal_group_find(wal, group);
    if (known != NULL) {
        wal_group_forget(wal, known);
    }
    return position;
}

uint64_t wal_append_config(struct wal *wal, const struct partition_id *group,
                           log_index index, raft_term_t term,
                           const void *config, uint32_t size)
{
    ASSERT(size > 0);
    return append_simple(wal,
                         (struct wal_frame){.type = WAL_FRAME_CONFIG,
                                            .group = *group,
                                            .size = size,
                                            .index = index.v,
                                            .term = term.v},
                         config);
}

void wal_place_drop(struct wal_place *place)
{
    if (place->chunk != NULL) {
        log_chunk_unref(place->chunk);
        place->chunk = NULL;
    }
}

/* ---- the end of a turn --------------------------------------------------- */
void wal_turn_defer(struct wal *wal)
{
    if (wal->life != WAL_CLOSING) {
        env_defer(wal->env, &wal->turn);
    }
}

static void check_invariants(const struct wal *wal)
{
    ASSERT(!wal_relog_is_appending(&wal->relog));
    wal_writer_check(wal);
    wal_files_check(wal);
    if (assert_is_thorough()) {
        wal_buffer_check(wal);
    }
}

static void turn_end(struct env_deferred *d)
{
    struct wal *wal = d->arg;
    if (wal->life == WAL_CLOSING) {
        return;
    }
    wal_groups_collect(wal);
    wal_files_retire(wal);
    wal_watch_turn(wal);
    wal_files_request_flush(wal);
    wal_relog_turn(wal);
    wal_fill_maybe(wal);
    wal_buffer_turn(wal);
    wal_writer_turn(wal);
    check_invariants(wal);
    wal_space_notify(wal);
}

/* ---- what the owner tells ------------------------------------------------ */
void wal_settled(struct wal *wal, const struct partition_id *group,
                 log_index index)
{
    struct wal_group *known = wal_group_find(wal, group);
    if (known == NULL || index.v <= known->settled.v) {
        return;
    }
    known->settled = index;
    wal_buffer_unpinned(&wal->buffer);
    wal_turn_defer(wal);
    wal_room_changed(wal);
}

void wal_unsettled(struct wal *wal, const struct partition_id *group)
{
    struct wal_group *known = wal_group_find(wal, group);
    wal_bypass_forget(wal, group);
    append_simple(wal,
                  (struct wal_frame){
                      .type = WAL_FRAME_TRUNCATE, .group = *group, .index = 1},
                  NULL);
    if (known != NULL) {
        known->settled.v = 1;
        wal_group_truncate(wal, known, (log_index){1});
    }
}

uint64_t wal_log_id(const struct wal *wal)
{
    return wal->log_id;
}

bool wal_is_new(const struct wal *wal)
{
    return wal->is_new;
}

bool wal_was_whole(const struct wal *wal)
{
    return !wal->lacks;
}

uint64_t wal_buffer_bytes_max(const struct wal *wal)
{
    return wal->options.buffer_bytes_max;
}

uint32_t wal_entry_bytes_max(const struct wal *wal)
{
    return wal->entry_bytes_max;
}

void wal_stats(const struct wal *wal, struct wal_stats *out)
{
    *out = (struct wal_stats){
        .bytes_buffered = wal_buffer_chunks(&wal->buffer)->bytes_live,
        .files = wal_files_count(&wal->files),
        .file_bytes = wal_file_bytes(wal),
        .files_begun = wal_files_begun(&wal->files),
        .bytes_filled = wal->zero_fill.urgent_bytes,
        .bytes_erased = wal_erase_bytes(&wal->erase),
        .bytes_relogged = wal_relog_bytes(&wal->relog),
        .entries_moved = wal_tails_entries_moved(&wal->tails)};
    wal_writer_stats(wal, out);
}

/* ---- opening and closing ------------------------------------------------- */
/* Sizes that fit each other, whatever the owner asks for. */
static void sizes_settle(struct wal *wal)
{
    struct wal_options *o = &wal->options;
    uint64_t least = 8 * WAL_BLOCK;
    o->bytes_max = o->bytes_max < 4 * least ? 4 * least : o->bytes_max;
    o->file_bytes = wal_min(o->file_bytes, o->bytes_max / 4);
    o->file_bytes = o->file_bytes < least ? least : o->file_bytes;
    o->file_bytes -= o->file_bytes % WAL_BLOCK;
    o->buffer_bytes_max = wal_min(o->buffer_bytes_max, o->bytes_max / 4);
    o->buffer_bytes_max =
        o->buffer_bytes_max < least ? least : o->buffer_bytes_max;
    wal->files_max = (uint32_t)(o->bytes_max / o->file_bytes);
    wal->entry_bytes_max =
        (uint32_t)wal_min(o->file_bytes / 2, LIMIT_ENTRY_BYTES);
}

static struct wal *wal_new(const struct wal_options *options,
                           const struct wal_ops *ops, void *arg)
{
    struct wal *wal = mem_zalloc(sizeof *wal);
    wal->env = options->env;
    wal->options = *options;
    wal->ops = *ops;
    wal->arg = arg;
    int n = snprintf(wal->dir, sizeof wal->dir, "%s", options->dir);
    ASSERT(n > 0 && (size_t)n < sizeof wal->dir - 32);
    wal->options.dir = wal->dir;
    sizes_settle(wal);
    ASSERT(options->bypass_bytes == 0 ||
           options->bypass_bytes >= 2 * WAL_BLOCK);
    wal_buffer_init(wal);
    wal_writer_init(wal);
    wal_fill_init(wal);
    wal_erase_init(wal);
    wal->turn = (struct env_deferred){.cb = turn_end, .arg = wal};
    wal->close_step = (struct env_deferred){.cb = close_step_due, .arg = wal};
    return wal;
}

enum err wal_open(const struct wal_options *options, const struct wal_ops *ops,
                  void *arg, wal_settled_fn settled, struct wal **out)
{
    struct wal *wal = wal_new(options, ops, arg);
    enum err e = wal_recover(wal, settled);
    if (e == ERR_OK) {
        wal_erase_start(wal);
        /* Names the last flush found, so that what was read is durable and
         * what was discarded never comes back. */
        e = wal_receipts_prepare(wal);
        e = e == ERR_OK ? wal_attest_blocking(wal) : e;
        if (e != ERR_OK) {
            log_error("wal", "cannot write the WAL in %s: %s", wal->dir,
                      err_text(e));
        }
    }
    if (e != ERR_OK) {
        wal_free(wal);
        return e;
    }
    wal_fill_start(wal);
    *out = wal;
    return ERR_OK;
}

struct wal_recovered_group *wal_recovered(struct wal *wal, size_t *n)
{
    struct wal_recovered_group *groups = wal->recovered;
    *n = wal->n_recovered;
    wal->recovered = NULL;
    wal->n_recovered = 0;
    return groups;
}

bool wal_recovered_vote_is_newer(const struct wal_recovered_group *group,
                                 raft_term_t term)
{
    return group->term.v > term.v ||
           (group->term.v == term.v && group->vote != 0);
}

void wal_recovered_free(struct wal_recovered_group *groups, size_t n)
{
    for (size_t k = 0; k < n; k++) {
        for (uint64_t i = 0; i < groups[k].n_entries; i++) {
            wal_place_drop(&groups[k].entries[i].place);
        }
        mem_free(groups[k].entries);
        mem_free(groups[k].config);
        buffer_free(&groups[k].tail);
    }
    mem_free(groups);
}

static void timers_stop(struct wal *wal)
{
    wal_writer_stop(wal);
    wal_fill_stop(wal);
    wal_erase_stop(wal);
    wal_buffer_stop(wal);
}

void wal_free(struct wal *wal)
{
    ASSERT(!wal_fill_in_progress(wal));
    timers_stop(wal);
    wal_recovered_free(wal->recovered, wal->n_recovered);
    wal->life = WAL_CLOSING;
    wal_forgotten_drop(wal);
    wal_bypass_free(&wal->bypass);
    log_buffer_close(wal_buffer_chunks(&wal->buffer));
    wal_files_close(wal);
    wal_receipts_close(&wal->receipts);
    wal_groups_free(wal);
    wal_writer_free(wal);
    mem_free(wal);
}

/* Goes on with closing whenever something ended. */
static void close_step_due(struct env_deferred *d)
{
    struct wal *wal = d->arg;
    if (!wal_writer_drain(wal)) {
        return;
    }
    void (*closed)(void *arg) = wal->closed;
    void *arg = wal->closed_arg;
    wal_free(wal);
    closed(arg);
}

void wal_close_step(struct wal *wal)
{
    env_defer(wal->env, &wal->close_step);
}

void wal_last_append(struct wal *wal)
{
    if (wal->life == WAL_OPEN) {
        wal->life = WAL_ENDED;
    }
}

void wal_close(struct wal *wal, void (*closed)(void *arg), void *arg)
{
    ASSERT(wal->life != WAL_CLOSING);
    wal->life = WAL_CLOSING;
    wal->closed = closed;
    wal->closed_arg = arg;
    timers_stop(wal);
    wal_fill_drop(wal);
    wal_close_step(wal);
}
