#include "partition/tier/tier_loss.h"

#include "base/log/log.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_fault.h"
#include "partition/tier/tier_leader.h"
#include "partition/tier/tier_local_check.h"
#include "partition/tier/tier_retention.h"

/* ---- uploading again ----------------------------------------------------- */
/* -1: nothing is to be uploaded again. */
static void set_lost(struct tier_loss *l, kafka_offset from)
{
    l->lost = from;
    local_check_free(l->local_check);
    l->local_check = NULL;
    tier_path_clear(&l->to_lost);
}

/* Where uploads must begin again to replace the records from this offset on.
 * One replica uploads all of a compacted range. */
static kafka_offset rewind_start(const struct partition *p, kafka_offset from)
{
    bool all = partition_local_start(p).v == p->log.start.v &&
               from.v < tier_compacted_end(p).v;
    return all ? p->log.start : tier_later(from, p->log.start);
}

void tier_loss_note(struct tier_loss *l, kafka_offset base, kafka_offset end)
{
    struct partition *p = l->partition;
    if (tier_later(base, p->log.start).v >= end.v) {
        return;
    }
    kafka_offset from = rewind_start(p, base);
    if (from.v >= tier_later(partition_local_start(p), l->rewind_limit).v &&
        (l->lost.v < 0 || from.v < l->lost.v)) {
        set_lost(l, from);
        tier_leader_wake(p);
    }
    if (end.v > partition_local_start(p).v) {
        l->unchecked_from = tier_earlier(l->unchecked_from, from);
        l->unchecked_end = tier_later(l->unchecked_end, end);
    }
}

/* One replica must upload all of a compacted range. This one may have dropped
 * the tombstones of records that are already in the store. */
static void avoid_mixed_sources(struct tier_loss *l)
{
    struct partition *p = l->partition;
    l->rewritten = partition_rewritten(p);
    if (partition_tiered_end(p).v < tier_compacted_end(p).v) {
        tier_loss_note(l, p->log.start, partition_tiered_end(p));
    }
}

/* Whether the local log can replace the objects from this offset on. */
static bool local_log_suffices(struct tier_loss *l, kafka_offset from)
{
    struct partition *p = l->partition;
    kafka_offset missing;
    if (from.v < l->rewind_limit.v) {
        l->rewind_limit =
            tier_later(l->rewind_limit, (kafka_offset){l->lost.v + 1});
        set_lost(l, (kafka_offset){-1});
        return false;
    }
    if (from.v < l->lost.v || l->local_check == NULL) {
        set_lost(l, from);
        l->local_check = local_check_start(p, from);
    }
    enum local_verdict verdict = local_check_verdict(l->local_check, &missing);
    if (verdict == LOCAL_INCOMPLETE) {
        log_warn("tier",
                 "%s: cannot upload the log again from offset %lld, because "
                 "only the store has the record at offset %lld",
                 p->name, (long long)l->lost.v, (long long)missing.v);
        l->rewind_limit.v = missing.v + 1;
        set_lost(l, (kafka_offset){-1});
    }
    return verdict == LOCAL_COMPLETE;
}

/* Takes the list back to a lost object, through one page at a time. */
bool tier_loss_next_rewind(struct tier_loss *l, bool can_upload,
                           struct tier_change *change)
{
    struct partition *p = l->partition;
    const struct tier_list *list = partition_tier_list(p);
    if (l->rewritten != partition_rewritten(p)) { /* by a repair */
        avoid_mixed_sources(l);
    }
    if (l->lost.v >= 0 && l->lost.v < p->log.start.v) {
        l->lost = p->log.start;
    }
    const struct tier_entry *e =
        tier_entries_find(list->entries, list->count, l->lost);
    bool is_local = e != NULL && tier_list_is_local(list, e, p->log.start);
    if (e == NULL || l->lost.v < partition_local_start(p).v ||
        !(is_local || tier_entry_is_page(e))) {
        set_lost(l, (kafka_offset){-1});
        return false;
    }
    if (!can_upload) {
        set_lost(l, l->lost); /* the local log may change in the meantime */
        return false;
    }
    if (!local_log_suffices(l, is_local ? rewind_start(p, e->base) : l->lost)) {
        return false;
    }
    *change = (struct tier_change){.kind = TIER_REWIND, .offset = l->lost};
    if (!is_local) {
        tier_path_follow(p, &l->to_lost, l->lost);
        const struct tier_page *page = tier_path_page(&l->to_lost, e);
        if (page == NULL ||
            (uint32_t)(e - list->entries) + page->count > TIER_LIST_MAX) {
            return false;
        }
        change->page = *page;
    }
    return true;
}

bool tier_loss_blocks_uploads(const struct tier_loss *l)
{
    return l->lost.v >= 0 && partition_tiered_end(l->partition).v <
                                 tier_compacted_end(l->partition).v;
}

/* ---- removing local records ---------------------------------------------- */
/* One chunk vouches for its object, unless a later chunk was once corrupt. */
static kafka_offset checked_end(const struct tier_find *find)
{
    struct tier_faults faults = tier_fault_ranges(find->partition);
    if (find->status != ERR_OK) {
        return find->entry.end;
    }
    tier_faults_clip(&faults, find->chunk->key.end, find->entry.end);
    return faults.count > 0 ? faults.ranges[0].base : find->entry.end;
}

/* After a failure, the next retention check tries again. A lost object that is
 * only partly local cannot be replaced, so a low disk sets that part aside. */
static void object_checked(struct tier_find *find)
{
    struct tier_loss *l = find->arg;
    struct partition *p = l->partition;
    bool may_remove = find->status == ERR_OK;
    l->checking = false;
    if (find->status == ERR_CORRUPT) {
        tier_loss_note(l, find->entry.base, find->entry.end);
        may_remove = l->lost.v < 0 && tier_needs_space(p);
    }
    if (may_remove && l->unchecked_from.v >= find->entry.base.v) {
        l->unchecked_from = checked_end(find);
        tier_leader_wake(p);
    }
}

kafka_offset tier_loss_limit_start(struct tier_loss *l, kafka_offset start)
{
    struct partition *p = l->partition;
    if (l->lost.v >= 0) {
        return partition_local_start(p);
    }
    l->unchecked_from = tier_later(l->unchecked_from, partition_local_start(p));
    if (l->unchecked_from.v >= tier_earlier(start, l->unchecked_end).v) {
        return start;
    }
    if (!l->checking) {
        l->checking = true;
        l->check = (struct tier_find){.offset = l->unchecked_from,
                                      .wants_chunk = true,
                                      .cb = object_checked,
                                      .arg = l};
        tier_find(p, &l->check);
    }
    return l->unchecked_from;
}

/* ---- life cycle ---------------------------------------------------------- */
void tier_loss_begin(struct partition *p, struct tier_loss *l)
{
    const struct tier_faults *faults = &partition_tier_list(p)->faults;
    /* An earlier leader may have found a loss that it could not commit. */
    *l = (struct tier_loss){
        .partition = p, .lost = {-1}, .unchecked_end = partition_tiered_end(p)};
    tier_fault_adopt(p, faults);
    for (uint32_t i = 0; i < faults->count; i++) {
        tier_loss_note(l, faults->ranges[i].base, faults->ranges[i].end);
    }
    avoid_mixed_sources(l);
}

void tier_loss_end(struct tier_loss *l)
{
    tier_find_cancel(&l->check);
    set_lost(l, (kafka_offset){-1});
}
