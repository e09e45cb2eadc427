/* Entries of this replica's own, as leader, and what bounds them. */
#include "raft/group/group_impl.h"

#include "base/assert.h"
#include "raft/log/wal_reserve.h"
#include "base/env/disk_space.h"
#include "raft/host/host_store.h"
#include "raft/group/rest.h"
#include "raft/limits.h"
#include "raft/group/long_link.h"
#include "raft/wait_cause.h"

static void apply_done(struct raft_apply *req, int status, void *result)
{
    (void)status, (void)result; /* commit and role are watched instead */
    mem_free(req);
}

void group_note_uncommitted(struct group *g)
{
    const struct raft *r = &g->raft;
    uint64_t bytes =
        g->life == GROUP_OPEN
            ? entry_table_bytes(&g->table, r->commit_index, group_last(g))
            : 0;

    if (bytes < g->uncommitted)
        wal_waiters_space_freed(g->host);
    ASSERT(g->host->uncommitted >= g->uncommitted);
    g->host->uncommitted += bytes - g->uncommitted;
    g->uncommitted = bytes;
}

/* What fills disks and logs; the rest is little, and may be what makes room. */
static bool is_records(const struct group *g, enum entry_type type)
{
    return type == ENTRY_DATA &&
           !partition_id_equal(&g->creation.id, &GROUP_METADATA);
}

/* Records that do not commit are bounded, for each group and for all of them: a
 * leader must leave room in its log for what it follows, or brokers that lead
 * different groups could wait for each other. One entry is always allowed.
 * Groups with a long link may exceed their own bound, but only within half of
 * the bound for all, so that they do not starve the others. */
static bool uncommitted_allowed(struct group *g, uint64_t size)
{
    uint64_t all = host_store_uncommitted_max(g->host);

    if (g->uncommitted > 0 &&
        g->uncommitted + size > LIMIT_RAFT_UNCOMMITTED_BYTES)
        return g->uncommitted + size <= long_link_bytes(g) &&
               g->host->uncommitted + size <= all / 2;
    return g->host->uncommitted == 0 || g->host->uncommitted + size <= all;
}

bool group_disk_is_full(const struct group *g, enum entry_type type)
{
    return is_records(g, type) &&
           (disk_space_level(g->host->options.space) == DISK_FULL ||
            disk_space_level(group_space(g)) == DISK_FULL);
}

uint32_t raft_host_entry_max(const struct raft_host *host, unsigned level)
{
    bool before =
        level < LEVEL_LARGE && host->entry_bytes_max > LIMIT_ENTRY_BYTES_BEFORE;
    return before ? LIMIT_ENTRY_BYTES_BEFORE : host->entry_bytes_max;
}

/* Entries kept for a slow follower must leave space for the partitions that the
 * follower leads, or the two brokers would wait for each other. If a broker is
 * demoted, it is the likely slow follower, and it leads nothing. */
static bool leaves_headroom(const struct raft_host *host, uint64_t size)
{
    return host->wal == NULL || raft_host_has_demoted(host) ||
           wal_has_headroom(host->wal) ||
           (size <= WAL_SMALL_ENTRY_BYTES &&
            !wal_buffer_is_nearly_full(host->wal));
}

static enum err propose_allowed(struct group *g, enum entry_type type,
                                uint64_t size)
{
    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return ERR_NOT_LEADER;
    if (!g->role.ready || g->role.term.v != g->raft.current_term ||
        leader_transfer_in_progress(&g->leader_transfer))
        return ERR_NOT_READY;
    if (size > raft_host_entry_max(g->host, g->host->level))
        return ERR_TOO_LARGE;
    if (size > raft_host_entry_max(g->host, g->host->level_saved))
        return ERR_BUSY; /* until the next checkpoint */
    if (group_disk_is_full(g, type))
        return ERR_NOSPACE;
    if (group_last(g) >= g->settled + LIMIT_RAFT_ENTRIES) {
        flush_for_window(g);
        return ERR_BUSY;
    }
    if (g->table.count >= LIMIT_RAFT_ENTRIES)
        return ERR_BUSY; /* held by a follower */
    if (is_records(g, type) &&
        (settle_is_late(g) || !uncommitted_allowed(g, size)))
        return ERR_BUSY;
    if (is_records(g, type) && !leaves_headroom(g->host, size))
        return ERR_BUSY;
    return wal_waiters_reserve(g, size, 1) ? ERR_OK : ERR_BUSY;
}

static bool wal_is_out_of_space(const struct raft_host *host)
{
    return host->wal != NULL && wal_waits_for_space(host->wal);
}

enum wait_cause group_commit_wait(const struct group *g, log_index index)
{
    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER)
        return WAIT_LEADER_CHANGE;
    if (wal_is_out_of_space(g->host))
        return WAIT_DISK_FULL;
    return group_durable_index(g).v < index.v ? WAIT_WAL_WRITE
                                              : WAIT_REPLICATION;
}

static bool waits_for_own_flush(const struct group *g)
{
    return group_last(g) >= g->settled + LIMIT_RAFT_ENTRIES ||
           settle_is_late(g);
}

enum wait_cause group_propose_wait(struct group *g, uint64_t size)
{
    if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER ||
        !g->role.ready || leader_transfer_in_progress(&g->leader_transfer))
        return WAIT_LEADER_CHANGE;
    if (wal_is_out_of_space(g->host) || group_disk_is_full(g, ENTRY_DATA))
        return WAIT_DISK_FULL;
    if (!uncommitted_allowed(g, size))
        return group_commit_wait(
            g, (log_index){g->raft.commit_index + (g->uncommitted > 0)});
    if (waits_for_own_flush(g))
        return WAIT_SEGMENT_FLUSH;
    if (g->host->waiters.heavy_waits)
        return WAIT_WAL_WRITE;
    return g->table.count >= LIMIT_RAFT_ENTRIES || follower_pace_is_late(g) ||
                   (g->host->wal != NULL && !wal_has_headroom(g->host->wal))
               ? WAIT_SLOW_FOLLOWER
               : WAIT_SEGMENT_FLUSH;
}

/* Whether the other voters are a majority that has no known fault. A relieved
 * broker may have a full disk. */
static bool others_could_commit(const struct group *g)
{
    int voters = 1, able = 0;

    for (int i = 0; i < g->n_peers; i++) {
        const struct group_peer *peer = &g->peers[i];

        if (!group_is_voter(&g->raft.configuration, peer->id))
            continue;
        voters++;
        able += !raft_host_is_down(g->host, peer->node) &&
                !group_is_relieved(g, peer->node) &&
                !catchup_is_behind(&peer->catchup) &&
                group_demotion(g, peer->node) < DEMOTION_DEGRADED;
    }
    return 2 * able > voters;
}

/* A long link may take this long to recover from lost packets. The transport
 * allows it a similar silence. */
#define RECOVERY_ROUND_TRIPS 17
#define RECOVERY_MS_MAX 2000

static uint32_t distance_ms(const struct group *g, enum wait_cause cause)
{
    uint32_t ms = RECOVERY_ROUND_TRIPS * long_link_farthest_ms(g);

    if (cause != WAIT_REPLICATION)
        return 0;
    return ms < RECOVERY_MS_MAX ? ms : RECOVERY_MS_MAX;
}

struct wait_blame group_wait_blame(const struct group *g, enum wait_cause cause)
{
    bool flushes = cause == WAIT_SEGMENT_FLUSH;

    if (flushes && g->disk != NULL && waits_for_own_flush(g))
        return (struct wait_blame){BLAME_DIRECTORY, 0};
    if ((flushes || cause == WAIT_WAL_WRITE || cause == WAIT_REPLICATION) &&
        others_could_commit(g))
        return (struct wait_blame){BLAME_BROKER, distance_ms(g, cause)};
    return (struct wait_blame){BLAME_NOBODY, 0};
}

enum err group_propose(struct group *g, enum entry_type type,
                       const struct iovec *payload, int n_payload,
                       log_index *out)
{
    struct raft_buffer buf = {.len = sizeof(struct handle)};
    struct raft_apply *req;
    struct handle *handle;
    uint64_t size = 0;
    enum err e;
    int rv;

    ASSERT(type == ENTRY_DATA || type == ENTRY_CONTROL);
    ASSERT(g->in_core == 0);
    for (int i = 0; i < n_payload; i++)
        size += payload[i].iov_len;
    e = propose_allowed(g, type, size);
    if (e != ERR_OK)
        return e;
    rest_wake(g);
    handle = raft_calloc(1, sizeof *handle);
    handle->size = (uint32_t)size;
    handle->type = (uint8_t)type;
    buf.base = handle;
    req = mem_alloc(sizeof *req);
    io_stage_proposal(&g->io, payload, n_payload);
    io_note_reservation(&g->io, size, 1);
    g->in_core++;
    rv = raft_apply(&g->raft, req, &buf, 1, apply_done);
    g->in_core--;
    ASSERT(rv == 0);
    io_unstage_proposal(&g->io);
    out->v = group_last(g);
    group_note_uncommitted(g);
    group_notify_log(g);
    group_run_later(g);
    return ERR_OK;
}
