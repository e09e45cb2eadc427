/* Events after which a mirror cannot simply continue. The mirror must stay
 * faulted until it is rebuilt. */
#include "tests/sim/links/impl.h"

#define DELETED_KEY 200 /* a key that the regular load never uses */
#define UNDONE_RECORDS 3

/* Checks that the fault survives a restart. The source is unreachable
 * meanwhile, so the standby cannot simply detect the fault again. */
static void check_fault_lasts(struct linked *w, const struct model_log *log)
{
    region_await_stored_fault(w->standby, log);
    regions_separate(w, true);
    region_crash(w->standby);
    EXPECT(w, link_is_faulted(w, log), "a restart has cleared a fault");
    regions_separate(w, false);
    link_alter(w, LINK_PAUSE);
    link_alter(w, LINK_RESUME);
    link_alter(w, LINK_PROMOTE);
    sim_run_for(w->sim, 6 * SIM_S);
    EXPECT(w, link_is_faulted(w, log), "a faulted mirror has continued");
    link_alter(w, LINK_RESUME);
}

/* Waits until the mirror is faulted. Returns false if the mirror reaches the
 * end of the log instead. */
static bool await_fault(struct linked *w, const struct model_log *log)
{
    uint64_t since = sim_now_ns(w->sim);
    while (!link_is_faulted(w, log)) {
        if (log_bounds(w->standby, log).end == log->end) {
            return false;
        }
        keep_waiting(w, since, "a fault");
    }
    return true;
}

static bool is_readable(struct region *r, struct model_log *log, int64_t offset)
{
    log->cells[offset].read = false;
    check_log(r, log);
    return log->cells[offset].read;
}

/* During an outage, the primary deletes a key and removes its tombstone. */
void fault_expired_tombstone(struct linked *w)
{
    struct model_log *log =
        &w->logs[(ptrdiff_t)COMPACTED_TOPIC * TOPIC_PARTITIONS];
    int64_t value = log->end;
    load_write(w, log, DELETED_KEY, false);
    await_convergence(w);
    regions_separate(w, true);
    sim_run_for(w->sim, SIM_S);
    region_crash(w->standby);
    load_end_transactions(w);
    int64_t tombstone = log->end;
    load_write(w, log, DELETED_KEY, true);
    model_expire_tombstones(w);
    load_set_delete_retention(w, "1000");
    for (uint64_t since = sim_now_ns(w->sim);
         is_readable(w->primary, log, tombstone);) {
        load_write(w, log, 0, false);
        sim_run_for(w->sim, SIM_S);
        keep_waiting(w, since, "the removal of a tombstone");
    }
    regions_separate(w, false);
    bool faulted = await_fault(w, log);
    /* The mirror need not be faulted: it may have copied the tombstone from a
     * replica that had compacted less. */
    EXPECT(w,
           faulted || is_readable(w->standby, log, tombstone) ||
               !is_readable(w->standby, log, value),
           "a deleted key has come back");
    if (faulted) {
        check_fault_lasts(w, log);
        w->tallies[TALLY_EXPIRED]++;
    }
    load_set_delete_retention(w, "86400000");
    link_rebuild(w, log->topic);
}

static void write_records(struct linked *w, struct model_log *log, int n)
{
    while (n-- > 0) {
        load_write(w, log, 0, false);
    }
}

/* The primary is restored from copies of its disks, and takes new writes. */
void fault_restored_source(struct linked *w)
{
    struct model_log *log = &w->logs[0];
    struct site *sites = w->primary->sites;
    struct sim_disk_copy *disks[REGION_BROKERS];
    struct writer writer = w->writers[0];
    int64_t end = log->end;
    region_crash(w->primary);
    for (int i = 0; i < REGION_BROKERS; i++) {
        disks[i] = sim_disk_copy(sites[i].node);
    }
    write_records(w, log, UNDONE_RECORDS);
    await_convergence(w);
    regions_separate(w, true);
    region_crash(w->primary);
    for (int i = 0; i < REGION_BROKERS; i++) {
        sim_disk_restore(sites[i].node, disks[i]);
        sim_disk_copy_free(disks[i]);
    }
    w->writers[0] = writer;
    log->end = end;
    write_records(w, log, UNDONE_RECORDS + 1);
    regions_separate(w, false);
    EXPECT(w, await_fault(w, log), "a mirror follows a restored source");
    check_fault_lasts(w, log);
    link_rebuild(w, log->topic);
    w->tallies[TALLY_RESTORES]++;
}
