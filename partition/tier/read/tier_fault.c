#include "partition/tier/read/tier_fault.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_find.h"
#include "partition/tier/tier_leader.h"

#define RECHECK_MS 3000

struct tier_fault {
    struct tier_faults faults; /* never empty */
    struct tier_range named;   /* the object in `text`; empty: none */
    char text[OBJECT_KEY_MAX];
    struct env_timer timer;
    struct tier_find find;
};

void tier_fault_clear(struct partition *p)
{
    struct tier_fault *f = p->tier_reads.fault;
    if (f != NULL) {
        env_timer_stop(&f->timer);
        tier_find_cancel(&f->find);
        mem_free(f);
        p->tier_reads.fault = NULL;
    }
}

static void describe_unchecked(struct tier_fault *f)
{
    f->named = (struct tier_range){0};
    (void)snprintf(f->text, sizeof f->text,
                   "an object for offsets %" PRId64 " to %" PRId64
                   " was missing or corrupt, and is being read again",
                   f->faults.ranges[0].base.v, f->faults.ranges[0].end.v - 1);
}

/* Forgets the faults outside of these offsets. */
static void clip(struct partition *p, kafka_offset base, kafka_offset end)
{
    struct tier_fault *f = p->tier_reads.fault;
    tier_faults_clip(&f->faults, base, end);
    bool resolved = f->faults.count == 0 ||
                    (f->named.end.v > 0 &&
                     (f->named.end.v <= base.v || f->named.base.v >= end.v));
    if (resolved) {
        log_info("tier", "%s: resolved: %s", p->name, f->text);
    }
    if (f->faults.count == 0) {
        tier_fault_clear(p);
    } else if (resolved || f->named.end.v == 0) {
        describe_unchecked(f);
    }
}

void tier_fault_forget_unlisted(struct partition *p)
{
    if (p->tier_reads.fault != NULL) {
        clip(p, p->log.start, partition_tiered_end(p));
    }
}

static void rechecked(struct tier_find *find)
{
    struct partition *p = find->arg;
    bool intact = find->status == ERR_OK;
    env_timer_start(&p->tier_reads.fault->timer, intact ? 0 : RECHECK_MS);
    if (intact) {
        clip(p, find->chunk->key.end, partition_tiered_end(p));
    } else {
        tier_fault_forget_unlisted(p);
    }
    tier_leader_wake(p);
}

static void recheck(struct env_timer *timer)
{
    struct partition *p = timer->arg;
    struct tier_fault *f = p->tier_reads.fault;
    f->find = (struct tier_find){.offset = f->faults.ranges[0].base,
                                 .wants_chunk = true,
                                 .cb = rechecked,
                                 .arg = p};
    tier_find(p, &f->find);
}

static void add(struct partition *p, struct tier_range range, uint64_t wait_ms)
{
    struct tier_fault *f = p->tier_reads.fault;
    if (f == NULL) {
        f = p->tier_reads.fault = mem_zalloc(sizeof *f);
        env_timer_init(p->env, &f->timer, recheck, p);
    }
    if (range.base.v < p->log.start.v) {
        range.base = p->log.start;
    }
    bool is_first =
        f->faults.count == 0 || range.base.v < f->faults.ranges[0].base.v;
    tier_faults_add(&f->faults, range);
    if (is_first) {
        tier_find_cancel(&f->find);
        env_timer_start(&f->timer, wait_ms);
    }
    tier_leader_wake(p);
}

void tier_fault_note(struct partition *p, kafka_offset base, kafka_offset end,
                     const char *key, const char *condition)
{
    if (end.v <= p->log.start.v || partition_is_closed(p)) {
        return;
    }
    add(p, (struct tier_range){base, end}, RECHECK_MS);
    struct tier_fault *f = p->tier_reads.fault;
    if (f->named.end.v > 0 && f->named.base.v <= base.v) {
        return;
    }
    f->named = (struct tier_range){base, end};
    (void)snprintf(
        f->text, sizeof f->text,
        "the object for offsets %" PRId64 " to %" PRId64 " is %s%s%s", base.v,
        end.v - 1, condition, key != NULL ? ": " : "", key != NULL ? key : "");
    log_error("tier",
              "%s: %s; consumers get KAFKA_STORAGE_ERROR there until the "
              "object is restored or the records are deleted",
              p->name, f->text);
}

void tier_fault_adopt(struct partition *p, const struct tier_faults *faults)
{
    for (uint32_t i = 0; i < faults->count; i++) {
        if (faults->ranges[i].end.v > p->log.start.v) {
            add(p, faults->ranges[i], 0);
        }
    }
    if (p->tier_reads.fault != NULL && p->tier_reads.fault->named.end.v == 0) {
        describe_unchecked(p->tier_reads.fault);
    }
}

struct tier_faults tier_fault_ranges(const struct partition *p)
{
    const struct tier_fault *f = p->tier_reads.fault;
    return f != NULL ? f->faults : (struct tier_faults){0};
}

const char *tier_read_fault(const struct partition *p)
{
    return p->tier_reads.fault != NULL ? p->tier_reads.fault->text : NULL;
}
