/* The file: u8 format (1), bool rolled back, u32 lap, u64 forgotten, u32 count
 * and the runs, u32 count and the peers (i32 node, uuid directory, run), if
 * rolled back the filter of the replicas that are behind, then the CRC-32C of
 * all that. A run is u64 number, u64 id, u64 progress. */
#include "broker/disk/run_history.h"

#include <string.h>

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/crc32c.h"
#include "base/codec/le.h"

#define FORMAT 1

/* ---- own runs ------------------------------------------------------------ */
static int run_index(const struct history *h, uint64_t id)
{
    for (int i = 0; i < h->n_runs; i++) {
        if (h->runs[i].id == id) {
            return i;
        }
    }
    return -1;
}

static void add_run(struct history *h, struct run_mark run)
{
    if (h->n_runs == HISTORY_RUNS) {
        if (h->runs[0].number > h->forgotten) {
            h->forgotten = h->runs[0].number;
        }
        memmove(h->runs, h->runs + 1, (size_t)--h->n_runs * sizeof *h->runs);
    }
    h->runs[h->n_runs++] = run;
}

void history_begin_run(struct history *h, uint64_t id, uint32_t lap,
                       uint64_t found)
{
    uint64_t number = h->forgotten;
    for (int i = 0; i < h->n_runs; i++) {
        number = h->runs[i].number > number ? h->runs[i].number : number;
    }
    if (h->n_runs > 0) {
        /* If the shard count changed, the WALs are new, and their positions
         * cannot be compared with the previous run's. */
        h->runs[h->n_runs - 1].progress = lap == h->lap ? found : UINT64_MAX;
    }
    h->lap = lap;
    add_run(h, (struct run_mark){number + 1, id, UINT64_MAX});
}

bool history_covers(const struct history *h, const struct run_mark *mark)
{
    int i = run_index(h, mark->id);
    return i >= 0 ? mark->progress <= h->runs[i].progress
                  : mark->number <= h->forgotten;
}

void history_note_rollback(struct history *h, const struct run_mark *mark)
{
    ASSERT(h->n_runs > 0 && !history_covers(h, mark));
    int i = run_index(h, mark->id);
    h->rolled_back = true;
    partition_filter_fill(&h->behind);
    if (i >= 0) {
        h->runs[i].progress = mark->progress;
        return;
    }
    struct run_mark current = h->runs[h->n_runs - 1];
    h->runs[h->n_runs - 1] = *mark;
    add_run(h, current);
}

/* ---- peers --------------------------------------------------------------- */
static int peer_index(const struct history *h, node_id node)
{
    for (int i = 0; i < h->n_peers; i++) {
        if (h->peers[i].node == node) {
            return i;
        }
    }
    return -1;
}

struct run_mark history_peer_mark(const struct history *h, node_id node,
                                  const struct uuid *directory)
{
    int i = peer_index(h, node);
    return i >= 0 && uuid_equal(&h->peers[i].directory, directory)
               ? h->peers[i].mark
               : (struct run_mark){0};
}

bool history_peer_advanced(struct history *h, node_id node, uint64_t id,
                           uint64_t progress)
{
    int i = peer_index(h, node);
    if (i < 0 || h->peers[i].mark.id != id ||
        h->peers[i].mark.progress >= progress) {
        return false;
    }
    h->peers[i].mark.progress = progress;
    return true;
}

bool history_peer_runs(struct history *h, const struct history_peer *peer,
                       const struct run_mark *checked)
{
    struct run_mark known = history_peer_mark(h, peer->node, &peer->directory);
    if (known.number != 0 && known.id == peer->mark.id) {
        return history_peer_advanced(h, peer->node, known.id,
                                     peer->mark.progress);
    }
    if (known.number != 0 &&
        (known.id != checked->id || known.progress > checked->progress)) {
        return false;
    }
    /* Peers are listed in the order in which they started. A full list drops
     * its oldest entry. */
    int i = peer_index(h, peer->node);
    if (i >= 0 || h->n_peers == HISTORY_PEERS) {
        i = i < 0 ? 0 : i;
        memmove(h->peers + i, h->peers + i + 1,
                (size_t)(--h->n_peers - i) * sizeof *h->peers);
    }
    h->peers[h->n_peers++] = *peer;
    return true;
}

/* ---- the file ------------------------------------------------------------ */
void run_mark_put(struct buffer *out, const struct run_mark *mark)
{
    codec_put_u64(out, mark->number);
    codec_put_u64(out, mark->id);
    codec_put_u64(out, mark->progress);
}

struct run_mark run_mark_get(struct reader *r)
{
    struct run_mark mark;
    mark.number = codec_get_u64(r);
    mark.id = codec_get_u64(r);
    mark.progress = codec_get_u64(r);
    return mark;
}

void history_encode(const struct history *h, struct buffer *out)
{
    uint8_t crc[4];
    ASSERT(out->size == 0);
    codec_put_u8(out, FORMAT);
    codec_put_bool(out, h->rolled_back);
    codec_put_u32(out, h->lap);
    codec_put_u64(out, h->forgotten);
    codec_put_u32(out, (uint32_t)h->n_runs);
    for (int i = 0; i < h->n_runs; i++) {
        run_mark_put(out, &h->runs[i]);
    }
    codec_put_u32(out, (uint32_t)h->n_peers);
    for (int i = 0; i < h->n_peers; i++) {
        codec_put_i32(out, h->peers[i].node);
        codec_put_uuid(out, &h->peers[i].directory);
        run_mark_put(out, &h->peers[i].mark);
    }
    if (h->rolled_back) {
        buffer_append(out, h->behind.bits, sizeof h->behind.bits);
    }
    le_put32(crc, crc32c(0, out->data, out->size));
    buffer_append(out, crc, sizeof crc);
    ASSERT(out->size <= HISTORY_BYTES_MAX);
}

bool history_decode(const uint8_t *bytes, size_t size, struct history *out)
{
    memset(out, 0, sizeof *out);
    if (size < 4 || le_get32(bytes + size - 4) != crc32c(0, bytes, size - 4)) {
        return false;
    }
    struct reader r = codec_reader(bytes, size - 4);
    uint8_t format = codec_get_u8(&r);
    out->rolled_back = codec_get_bool(&r);
    out->lap = codec_get_u32(&r);
    out->forgotten = codec_get_u64(&r);
    out->n_runs = (int)codec_get_count(&r, 24, HISTORY_RUNS);
    for (int i = 0; i < out->n_runs; i++) {
        out->runs[i] = run_mark_get(&r);
    }
    out->n_peers = (int)codec_get_count(&r, 44, HISTORY_PEERS);
    for (int i = 0; i < out->n_peers; i++) {
        out->peers[i].node = codec_get_i32(&r);
        out->peers[i].directory = codec_get_uuid(&r);
        out->peers[i].mark = run_mark_get(&r);
    }
    for (size_t i = 0; out->rolled_back && i < sizeof out->behind.bits; i++) {
        out->behind.bits[i] = codec_get_u8(&r);
    }
    if (format != FORMAT || !codec_done(&r)) {
        memset(out, 0, sizeof *out);
        return false;
    }
    return true;
}
