#include "partition/request_waits.h"

#include "base/assert.h"
#include "partition/partition_impl.h"

void request_waits_init(struct partition_shard *shard)
{
    link_init(&shard->waits.writes);
}

static void note_wait(struct wait_sample *s, uint64_t ms, enum wait_cause cause)
{
    if (ms > s->ms) {
        s->ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
        s->cause = cause;
    }
}

static void note_stuck(struct wait_sample *s, uint64_t ms)
{
    if (ms > s->stuck_ms) {
        s->stuck_ms = ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
    }
}

/* ---- writes -------------------------------------------------------------- */
void write_wait_begin(struct partition *p)
{
    ASSERT(!partition_is_closed(p));
    if (p->write_wait.link.next == NULL) {
        p->write_wait.since_ms = 0;
        link_add(&p->shard->waits.writes, &p->write_wait.link);
    }
}

void write_wait_count(struct partition *p, uint64_t bytes)
{
    p->shard->waits.written_bytes += bytes;
    p->shard->waits.written_batches++;
}

void write_wait_closed(struct partition *p)
{
    link_remove(&p->write_wait.link);
}

/* Times one entry after another: the newest, or the next if all are applied. */
static void sample_write(struct partition *p, struct wait_samples *out)
{
    struct write_wait *w = &p->write_wait;
    uint64_t now = env_now_ms(p->env);
    enum wait_cause cause;
    if (!produce_oldest_wait(p, &cause)) {
        link_remove(&w->link);
        return;
    }
    struct wait_blame blame = group_wait_blame(p->group, cause);
    if (w->since_ms == 0 || p->log.applied.v >= w->index.v ||
        blame.scope == BLAME_NOBODY) {
        w->index.v = p->log.last.v + (p->log.last.v == p->log.applied.v);
        w->since_ms = now;
    }
    if (w->since_ms == now || p->log.applied.v != w->applied.v ||
        cause == WAIT_SEGMENT_FLUSH) {
        w->applied = p->log.applied;
        w->applied_ms = now;
    }
    note_stuck(&out->broker, now - w->applied_ms);
    if (now - w->since_ms > blame.distance_ms) {
        note_wait(blame.scope == BLAME_BROKER
                      ? &out->broker
                      : &out->directories[raft_disk_index(p->disk)],
                  now - w->since_ms - blame.distance_ms, cause);
    }
}

/* ---- reads --------------------------------------------------------------- */
void read_wait_count(struct partition *p, uint64_t device_bytes)
{
    p->shard->waits.read_bytes[raft_disk_index(p->disk)] += device_bytes;
}

void request_waits_sample(struct partition_shard *shard,
                          struct wait_samples *out)
{
    struct shard_waits *w = &shard->waits;
    uint64_t read_ms[LIMIT_DATA_DIRS] = {0};
    disk_reads_sample(shard, read_ms);
    *out = (struct wait_samples){
        .broker = {.batches = w->written_batches, .bytes = w->written_bytes}};
    w->written_bytes = w->written_batches = 0;
    for (int i = 0; i < LIMIT_DATA_DIRS; i++) {
        out->directories[i].bytes = w->read_bytes[i];
        w->read_bytes[i] = 0;
        note_wait(&out->directories[i], read_ms[i], WAIT_DISK_READ);
        note_stuck(&out->directories[i], read_ms[i]);
    }
    for (struct partition_link *l = w->writes.next, *next; l != &w->writes;
         l = next) {
        next = l->next;
        sample_write(LINK_OF(struct partition, write_wait.link, l), out);
    }
}
