#include "partition/tier/read/tier_fault.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_find.h"

#define RECHECK_MS 3000

struct tier_fault {
    kafka_offset base, end;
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

static void rechecked(struct tier_find *find)
{
    struct partition *p = find->arg;
    struct tier_fault *f = p->tier_reads.fault;
    if (find->status == ERR_OK || find->status == ERR_NOT_FOUND ||
        f->end.v <= p->log_start.v) {
        log_info("tier", "%s: resolved: %s", p->name, f->text);
        tier_fault_clear(p);
    } else {
        env_timer_start(&f->timer, RECHECK_MS);
    }
}

static void recheck(struct env_timer *timer)
{
    struct partition *p = timer->arg;
    struct tier_fault *f = p->tier_reads.fault;
    f->find = (struct tier_find){
        .offset = f->base, .wants_chunk = true, .cb = rechecked, .arg = p};
    tier_find(p, &f->find);
}

void tier_fault_note(struct partition *p, kafka_offset base, kafka_offset end,
                     const char *key, const char *condition)
{
    if (p->tier_reads.fault != NULL || end.v <= p->log_start.v) {
        return;
    }
    struct tier_fault *f = mem_zalloc(sizeof *f);
    p->tier_reads.fault = f;
    f->base = base;
    f->end = end;
    (void)snprintf(
        f->text, sizeof f->text,
        "the object for offsets %" PRId64 " to %" PRId64 " is %s%s%s", base.v,
        end.v - 1, condition, key != NULL ? ": " : "", key != NULL ? key : "");
    log_error("tier",
              "%s: %s; consumers get KAFKA_STORAGE_ERROR there until the "
              "object is restored or the records are deleted",
              p->name, f->text);
    env_timer_init(p->env, &f->timer, recheck, p);
    env_timer_start(&f->timer, RECHECK_MS);
}

const char *tier_read_fault(const struct partition *p)
{
    return p->tier_reads.fault != NULL ? p->tier_reads.fault->text : NULL;
}
