/* Any record set is copied to a mirror, which is then flushed, compacted,
 * restarted and ended. Input: u8 flags (1: checksums made right), u8 log start
 * offset of the source, then the record set. */
#include <stdlib.h>
#include <zlib.h>

#include "base/codec/be.h"
#include "partition/limits.h"
#include "partition/mirror/mirror.h"
#include "partition/record/foreign_batch.h"
#include "tests/fuzz/fuzz.h"
#include "tests/unit/support/fake_group.h"
#include "tests/unit/support/foreign_records.h"

struct world {
    struct raft_host *host;
    struct partition *p;
    struct partition_config config;
    struct partition_copy copy;
    bool copied;
};

static void boot(struct env *env, void *arg)
{
    struct world *w = arg;
    struct raft_host_options raft = {.env = env, .dir = "/data/raft"};
    struct group_creation creation = {.id = {{{7}}, 3}, .self = 5};
    FUZZ_CHECK(raft_host_new(&raft, &w->host) == ERR_OK);
    struct partition_shard_options options = {.env = env,
                                              .host = w->host,
                                              .dir = "/data/topics",
                                              .open_files_max = 8,
                                              .read_bytes_max = 1 << 20};
    FUZZ_CHECK(partition_open(partition_shard_new(&options), NULL, &creation,
                              "t-3", &w->config, &(struct partition_ops){0}, w,
                              &w->p) == ERR_OK);
    fake_lead(w->host, true);
}

static void on_copied(struct partition_copy *copy)
{
    ((struct world *)copy->arg)->copied = true;
}

static void call_copy(struct env *env, void *arg)
{
    struct world *w = arg;
    (void)env;
    partition_copy(w->p, &w->copy);
}

static void call_flush(struct env *env, void *arg)
{
    (void)env;
    (void)fake_evict;
    (void)fake_settle(((struct world *)arg)->host);
}

/* False if the offsets need so many filler batches, which cover gaps in a
 * mirror, that the run would be slow. */
static bool prepare(uint8_t *data, size_t size, bool repairs)
{
    struct foreign_frame f;
    for (; foreign_frame_read(data, size, &f) == ERR_OK;
         data += f.size, size -= f.size) {
        int64_t offset = get_i64(data);
        if (offset > 16 * LIMIT_FILLER_OFFSETS &&
            offset < 2 * LIMIT_MIRROR_GAP) {
            return false;
        }
        if (repairs && f.magic < BATCH_MAGIC) {
            put_u32(data + 12,
                    (uint32_t)crc32(0, data + 16, (uInt)f.size - 16));
        } else if (repairs && f.size >= BATCH_HEADER_SIZE) {
            put_u32(data + 17, batch_crc(data, f.size));
        }
    }
    return true;
}

static void run(struct world *w)
{
    struct sim *sim = sim_new(1);
    struct sim_node *node = sim_node_add(sim, "a", 1);
    sim_node_start(node, boot, w);
    sim_run_for(sim, SIM_S);
    sim_node_call(node, 0, call_copy, w);
    sim_run_for(sim, 10 * SIM_S);
    FUZZ_CHECK(w->copied);
    sim_node_call(node, 0, call_flush, w);
    sim_run_for(sim, 12 * SIM_S);
    sim_node_crash(node, SIM_KILL);
    w->config.mirror.goal = MIRROR_GOAL_END;
    sim_node_restart(node);
    sim_run_for(sim, SIM_S);
    struct mirror_position at = partition_mirror_position(w->p);
    FUZZ_CHECK(at.phase == MIRROR_PHASE_ENDED && at.fork.v == w->copy.end.v);
    FUZZ_CHECK(partition_last_stable(w->p).v == at.end.v);
    sim_free(sim);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 3) {
        return 0;
    }
    uint8_t *records = fuzz_copy(data + 2, size - 2);
    struct world w = {
        .config = {.cleanup_compact = true,
                   .keeps_markers = true,
                   .segment_bytes = 300,
                   .segment_ms = INT64_MAX,
                   .producer_id_expiration_ms = 86400000,
                   .mirror = {MIRROR_GOAL_COPY, 1, PRODUCER_IDS_ALL}},
        .copy = {.records = records,
                 .size = size - 2,
                 .log_start = {data[1]},
                 .cb = on_copied,
                 .arg = &w}};
    fake_level = LEVEL_NEWEST;
    if (prepare(records, size - 2, (data[0] & 1) != 0)) {
        run(&w);
    }
    free(records);
    return 0;
}

static void seed(const char *name, enum batch_codec codec)
{
    struct buffer b = {0};
    buffer_append(&b, "\1\1", 2);
    for (int magic = 0; magic < 2 && codec != CODEC_ZSTD; magic++) {
        legacy_add(&b, (struct legacy){.offset = magic == 0 ? 0 : 4,
                                       .n = 2,
                                       .magic = magic,
                                       .codec = codec});
    }
    for (int64_t offset = 10; offset < 40; offset += 10) {
        foreign_add(&b, (struct foreign){.offset = offset,
                                         .n = 2,
                                         .producer = 1,
                                         .codec = codec,
                                         .attributes = BATCH_TRANSACTIONAL});
        foreign_add(
            &b, (struct foreign){
                    .offset = offset + 2,
                    .producer = 1,
                    .marker = offset == 20 ? CONTROL_ABORT : CONTROL_COMMIT});
    }
    fuzz_seed(name, b.data, b.size);
    buffer_free(&b);
}

void fuzz_seeds(void)
{
    for (int codec = CODEC_NONE; codec <= CODEC_ZSTD; codec++) {
        seed(compress_name(codec), (enum batch_codec)codec);
    }
}
