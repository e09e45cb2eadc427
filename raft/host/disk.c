#include "raft/host/disk.h"

#include "base/assert.h"
#include "raft/group/group_impl.h"
#include "raft/recovery/rollback.h"

void raft_disk_fail(struct raft_disk *disk, enum err status)
{
    if (disk->is_dead)
        return;
    disk->is_dead = true;
    disk->failed(disk, status);
}

void group_set_disk(struct group *group, struct raft_disk *disk)
{
    struct raft_host *host = group->host;
    struct raft_disk *known = host->disks;

    ASSERT(!flush_in_progress(&group->flush));
    group->disk = disk;
    while (known != NULL && known != disk)
        known = known->next;
    if (disk != NULL && known == NULL) {
        settle_lane_add(disk);
        disk->next = host->disks;
        host->disks = disk;
    }
}

struct io_scheduler *group_io(const struct group *group)
{
    return group->disk != NULL ? group->disk->io : group->host->options.io;
}

struct disk_space *group_space(const struct group *group)
{
    return group->disk != NULL ? group->disk->space
                               : group->host->options.space;
}

/* Copies a Raft group into the state in which recovery would find it. */
static struct group *as_found(struct group *g)
{
    struct group *found = group_new(g->host, &g->creation);
    const struct group_found state = {.term = g->term,
                                      .vote = g->vote,
                                      .settled = g->settled,
                                      .settled_term = g->settled_term,
                                      .config = g->config,
                                      .blob = g->blob,
                                      .blob_size = g->blob_size};

    group_recover(found, &state);
    for (uint64_t i = g->settled + 1; i <= group_last(g); i++) {
        const struct entry_slot *slot = entry_table_at(&g->table, i);
        struct wal_place place = slot->place;
        bool fits;

        if (place.chunk != NULL)
            log_chunk_ref(place.chunk);
        fits = group_recover_entry(found, i, slot->term,
                                   (enum entry_type)slot->type, &place);
        ASSERT(fits);
    }
    members_follow(found);
    found->found_position =
        g->host->wal == NULL ? 0 : wal_position(g->host->wal);
    proof_inherit(found, g);
    if (rollback_is_marked(g->rollback))
        rollback_mark(found);
    return found;
}

bool raft_host_may_open(struct raft_host *host, const struct partition_id *id)
{
    const struct group *g = raft_host_find(host, id);

    return g != NULL && g->life == GROUP_FOUND &&
           g->found_position <= host->durable;
}

/* Logs in full the entries that may have bypassed the WAL, because their
 * segment files may be moved away. Only replicas on the WAL's disk use the
 * bypass. Returns false if the WAL has no space now. */
static bool log_whole(struct group *g)
{
    struct wal *wal = g->host->wal;
    uint64_t bytes = 0;
    uint32_t n = 0;

    if (wal == NULL || g->disk != NULL)
        return true;
    for (uint64_t i = g->settled + 1; i <= group_last(g); i++) {
        const struct entry_slot *slot = entry_table_at(&g->table, i);

        if (slot->type == ENTRY_DATA &&
            slot->place.size >= WAL_BYPASS_ENTRY_MIN) {
            bytes += slot->place.size;
            n++;
        }
    }
    if (n > 0 && !wal_reserve(wal, bytes, n))
        return false;
    for (uint64_t i = g->settled + 1; n > 0 && i <= group_last(g); i++) {
        const struct entry_slot *slot = entry_table_at(&g->table, i);
        union {
            const void *in;
            void *out;
        } p = {slot->place.payload};
        struct iovec iov = {p.out, slot->place.size};

        if (slot->type == ENTRY_DATA &&
            slot->place.size >= WAL_BYPASS_ENTRY_MIN)
            (void)wal_append_entry(wal, &g->creation.id, (log_index){i},
                                   (raft_term_t){slot->term}, ENTRY_DATA, &iov,
                                   1, NULL);
    }
    return true;
}

bool raft_host_shelve(struct raft_host *host, struct group *g)
{
    ASSERT(g->host == host && g->in_core == 0);
    /* The Raft group or its host is already being closed. */
    if (g->life != GROUP_OPEN || host->life >= HOST_CLOSING)
        return true;
    /* Wait for a running flush, unless it is stuck on a dead disk. A stuck
     * flush keeps the old Raft group alive, and its result is ignored. */
    if ((flush_in_progress(&g->flush) && !settle_is_held(g)) || !log_whole(g))
        return false;
    struct group *found = as_found(g);

    raft_host_close_group(host, g);
    raft_host_add(host, found);
    return true;
}
