#include "tests/sim/whole/corruption/bad_segment.h"

#include <stdio.h>
#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "jepsen/support/random.h"
#include "partition/storage/side.h"
#include "partition/tier/tier.h"
#include "tests/sim/whole/impl.h"

#define FETCH_EVERY_NS (50 * SIM_MS)

/* ---- reading the segment ------------------------------------------------- */
static void fetched(struct partition_fetch *req)
{
    struct bad_segment *s = req->arg;
    s->fetch_start = 0;
    s->served = req->error == KAFKA_NONE;
    if (s->served && req->n_iov > 0 &&
        req->iov[0].iov_len >= sizeof s->foreign &&
        memcmp(req->iov[0].iov_base, s->foreign, sizeof s->foreign) == 0) {
        sim_fail(s->broker->world->sim,
                 "b%d serves another partition's batch at offset %lld",
                 s->broker->at, (long long)s->base.v);
    }
    partition_fetch_release(req);
}

static unsigned shard_of(const struct bad_segment *s)
{
    return partition_id_shard(&s->id, broker_n_shards(s->broker->broker));
}

static void fetch(struct env *env, void *arg)
{
    struct bad_segment *s = arg;
    const struct shard_partition *sp;
    HASH_FIND(hh, broker_shard(s->broker->broker, shard_of(s))->partitions,
              &s->id, sizeof s->id, sp);
    struct partition *p = sp == NULL ? NULL : sp->partition;
    if (p == NULL || partition_local_start(p).v > s->base.v) {
        s->served = true; /* the replica or the records have been deleted */
        return;
    }
    if (partition_is_unusable(p) ||
        partition_high_watermark(p).v <= s->base.v) {
        return;
    }
    s->fetch = (struct partition_fetch){.offset = s->base,
                                        .max_bytes = 1,
                                        .at_least_one = true,
                                        .current_leader_epoch = -1,
                                        .last_fetched_epoch = -1,
                                        .from_follower_ok = true,
                                        .cb = fetched,
                                        .arg = s};
    s->fetch_start = sim_node_starts(sim_node_of(env));
    if (partition_fetch(p, &s->fetch)) {
        fetched(&s->fetch);
    }
}

static void poll_segment(void *arg)
{
    struct bad_segment *s = arg;
    struct whole_broker *b = s->broker;
    if (s->served || b->held) {
        s->broker = NULL;
        return;
    }
    if (b->ready && !b->stopping &&
        s->fetch_start != sim_node_starts(b->node)) {
        sim_node_call(b->node, shard_of(s), fetch, s);
    }
    sim_at(b->world->sim, sim_now_ns(b->world->sim) + FETCH_EVERY_NS,
           poll_segment, s);
}

/* ---- planting the fault -------------------------------------------------- */
/* A segment with at least one batch. */
struct candidate {
    char index[LIMIT_PATH], log[LIMIT_PATH];
    struct side_head head;
    uint8_t first[BATCH_HEADER_SIZE];
};

struct search {
    struct whole_broker *b;
    const struct candidate *twin_of; /* NULL: any segment */
    unsigned n;
    struct candidate found;
};

static bool read_start(struct sim_node *node, const char *path, void *to,
                       size_t size)
{
    void *bytes;
    bool enough = sim_disk_durable(node, path, &bytes) >= (int64_t)size;
    if (enough) {
        memcpy(to, bytes, size);
    }
    mem_free(bytes);
    return enough;
}

static void offer(void *arg, const char *path, uint64_t size)
{
    struct search *s = arg;
    const struct candidate *twin = s->twin_of;
    const char *suffix = strrchr(path, '.');
    struct candidate c;
    struct batch_header batch;
    uint8_t head[SIDE_SLOT];
    if (size <= SIDE_SLOTS_AT || suffix == NULL ||
        strcmp(suffix, ".side") != 0 ||
        (twin != NULL &&
         strcmp(strrchr(path, '/'), strrchr(twin->index, '/')) != 0)) {
        return;
    }
    snprintf(c.index, sizeof c.index, "%s", path);
    snprintf(c.log, sizeof c.log, "%.*s.log", (int)(suffix - path), path);
    if (read_start(s->b->node, c.index, head, sizeof head) &&
        side_head_read(head, &c.head) == ERR_OK &&
        read_start(s->b->node, c.log, c.first, sizeof c.first) &&
        batch_header_read(c.first, sizeof c.first, &batch) == ERR_OK &&
        (twin == NULL ||
         (!partition_id_equal(&c.head.group, &twin->head.group) &&
          memcmp(c.first, twin->first, sizeof c.first) != 0)) &&
        prng_below(&s->b->world->prng, ++s->n) == 0) {
        s->found = c;
    }
}

static void replace_list(struct sim_node *node, const struct candidate *own,
                         const struct candidate *other)
{
    char to[LIMIT_PATH], from[LIMIT_PATH];
    snprintf(to, sizeof to, "%.*s/segments",
             (int)(strrchr(own->log, '/') - own->log), own->log);
    snprintf(from, sizeof from, "%.*s/segments",
             (int)(strrchr(other->log, '/') - other->log), other->log);
    (void)sim_disk_replace(node, to, node, from);
}

static void replace_files(struct bad_segment *s, const struct candidate *own,
                          const struct candidate *other)
{
    struct sim_node *node = s->broker->node;
    enum { INDEX, LOG, LIST, KINDS = 8 }; /* otherwise the index and the log */
    uint64_t kind = prng_below(&s->broker->world->prng, KINDS);
    sim_note(s->broker->world->sim, "b%d: %s is mistaken for %s, kind %d",
             s->broker->at, other->log, own->log, (int)kind);
    memcpy(s->foreign, other->first, sizeof s->foreign);
    if (kind == LIST) {
        replace_list(node, own, other);
        return;
    }
    if (kind != LOG) {
        (void)sim_disk_replace(node, own->index, node, other->index);
    }
    if (kind != INDEX) {
        (void)sim_disk_replace(node, own->log, node, other->log);
    }
}

void bad_segment_plant(struct bad_segment *s, struct whole_broker *b)
{
    struct world *w = b->world;
    struct search own = {.b = b}, other = {.b = b, .twin_of = &own.found};
    if (s->broker == NULL) {
        sim_disk_list(b->node, offer, &own);
    }
    if (own.n == 0) {
        return;
    }
    *s = (struct bad_segment){
        .broker = b, .id = own.found.head.group, .base = own.found.head.base};
    sim_disk_list(b->node, offer, &other);
    if (other.n > 0 && prng_chance(&w->prng, 2, 3)) {
        replace_files(s, &own.found, &other.found);
    } else {
        bool log = prng_chance(&w->prng, 1, 2);
        const char *path = log ? own.found.log : own.found.index;
        sim_note(w->sim, "b%d: the first entry of %s is unreadable", b->at,
                 path);
        (void)sim_disk_bad_block(b->node, path, log ? 0 : SIDE_SLOTS_AT);
    }
    w->result.rot++;
    poll_segment(s);
}
