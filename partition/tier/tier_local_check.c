#include "partition/tier/tier_local_check.h"

#include "base/codec/be.h"
#include "base/mem.h"
#include "partition/partition_impl.h"
#include "partition/read/read_source.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_find.h"
#include "partition/tier/tier_leader.h"

#define READ_BYTES ((size_t)1 << 20)
#define RETRY_MS 1000

struct local_check {
    struct partition *partition;
    kafka_offset at, end;
    kafka_offset gap_end; /* the local log lacks the offsets [at, gap_end) */
    enum local_verdict verdict;
    struct env_timer timer;
    struct source_read read;
    struct tier_find find;
    bool reading, cancelled;
};

static void conclude(struct local_check *c, enum local_verdict verdict)
{
    c->verdict = verdict;
    tier_leader_wake(c->partition);
}

static void gap_searched(struct tier_find *f)
{
    struct local_check *c = f->arg;
    struct batch_header head;
    if (f->status == ERR_OK &&
        tier_chunk_seek(f->chunk, c->at, &head) < f->chunk->size &&
        head.base_offset.v < c->gap_end.v) {
        c->at = head.base_offset.v > c->at.v ? head.base_offset : c->at;
        conclude(c, LOCAL_INCOMPLETE);
    } else if (f->status == ERR_UNREACHABLE) {
        env_timer_start(&c->timer, RETRY_MS);
    } else if (f->status != ERR_CLOSED) {
        kafka_offset next = f->status == ERR_NOT_FOUND ? c->gap_end
                            : f->chunk != NULL         ? f->chunk->key.end
                                                       : f->entry.end;
        c->at = next.v < c->gap_end.v ? next : c->gap_end;
        env_timer_start(&c->timer, 0);
    }
}

static void read_done(struct source_read *r)
{
    struct local_check *c = r->arg;
    struct partition *p = c->partition;
    bool succeeded = r->status == ERR_OK || r->status == ERR_NOT_FOUND;
    kafka_offset first =
        r->size > 0 ? (kafka_offset){get_i64(r->data)} : r->end;
    read_buffers_release(p->shard, r->memory, r->reusable);
    c->reading = false;
    if (c->cancelled) {
        mem_free(c);
    } else if (succeeded && r->skips_dropped && first.v > c->at.v) {
        c->gap_end = first;
        env_timer_start(&c->timer, 0);
    } else if (succeeded) {
        c->at = r->end;
        env_timer_start(&c->timer, 0);
    } else {
        if (r->status == ERR_CORRUPT && !partition_is_closed(p)) {
            repair_found(p, r->bad);
        }
        env_timer_start(&c->timer, RETRY_MS);
    }
    partition_unref(p);
}

static void step(struct env_timer *timer)
{
    struct local_check *c = timer->arg;
    struct partition *p = c->partition;
    if (partition_is_closed(p)) {
        return;
    }
    if (c->at.v < partition_local_start(p).v) {
        c->at = partition_local_start(p);
    }
    /* Batches that are not flushed yet are in memory. */
    if (c->at.v >= c->end.v || c->at.v >= flush_state(&p->flush)->next.v) {
        conclude(c, LOCAL_COMPLETE);
    } else if (c->at.v < c->gap_end.v) {
        c->find = (struct tier_find){
            .offset = c->at, .wants_chunk = true, .cb = gap_searched, .arg = c};
        tier_find(p, &c->find);
    } else {
        c->read = (struct source_read){.partition = p,
                                       .offset = c->at,
                                       .max_bytes = READ_BYTES,
                                       .at_least_one = true,
                                       .done = read_done,
                                       .arg = c};
        c->reading = true;
        partition_ref(p);
        segment_source.read(&c->read);
    }
}

struct local_check *local_check_start(struct partition *p, kafka_offset from)
{
    struct local_check *c = mem_alloc(sizeof *c);
    *c = (struct local_check){
        .partition = p, .at = from, .end = partition_tiered_end(p)};
    env_timer_init(p->env, &c->timer, step, c);
    env_timer_start(&c->timer, 0);
    return c;
}

enum local_verdict local_check_verdict(const struct local_check *c,
                                       kafka_offset *missing)
{
    *missing = c->at;
    return c->verdict;
}

void local_check_free(struct local_check *c)
{
    if (c == NULL) {
        return;
    }
    env_timer_stop(&c->timer);
    tier_find_cancel(&c->find);
    c->cancelled = true;
    if (!c->reading) {
        mem_free(c);
    }
}
