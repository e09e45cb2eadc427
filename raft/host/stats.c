#include "raft/host/stats.h"

#include "base/env/disk_space.h"
#include "raft/group/group_impl.h"
#include "raft/log/watch/wal_watch.h"
#include "raft/limits.h"
#include "raft/peer/checksum_failures.h"

#define GROUPS_AT_ONCE 3000 /* a millisecond of work */

static struct raft_peer_stats *peer_get(struct raft_stats *sum, node_id node)
{
    for (int i = 0; i < sum->n_peers; i++) {
        if (sum->peers[i].node == node) {
            return &sum->peers[i];
        }
    }
    if (sum->n_peers == LIMIT_PEERS) {
        return NULL;
    }
    sum->peers[sum->n_peers] = (struct raft_peer_stats){.node = node};
    return &sum->peers[sum->n_peers++];
}

/* Sums the peer connections over shards. A peer is up if any shard reaches
 * it. */
static void add_peers(const struct transport *t, struct raft_stats *sum)
{
    struct transport_peer_stats *stats = mem_alloc(LIMIT_PEERS * sizeof *stats);
    size_t n = transport_stats(t, stats, LIMIT_PEERS);
    for (size_t i = 0; i < n && i < LIMIT_PEERS; i++) {
        struct raft_peer_stats *p =
            stats[i].node < 0 ? NULL : peer_get(sum, stats[i].node);
        if (p != NULL) {
            p->up = p->up || stats[i].up;
            p->sent += stats[i].bytes_sent;
            p->received += stats[i].bytes_received;
            p->checksum_failures += checksum_failures(t, p->node);
            p->rtt_us =
                stats[i].rtt_us > p->rtt_us ? stats[i].rtt_us : p->rtt_us;
        }
    }
    mem_free(stats);
}

/* The WAL's size limit: as configured, or less on a small disk, but at least
 * the size of its existing files. */
static uint64_t log_bytes_max(const struct raft_host *host, uint64_t has)
{
    uint64_t more = disk_space_log_headroom(host->options.space);
    uint64_t most = host->options.wal_bytes_max;
    return has > most ? has : more < most - has ? has + more : most;
}

/* Whether fewer replicas are in sync than desired. A new replica that is still
 * copying does not count as missing while the one that it replaces exists. */
static bool is_under_replicated(const struct group *g)
{
    int in_sync = g->members.n;
    for (uint64_t bits = in_sync_lagging(&g->in_sync); bits != 0;
         bits &= bits - 1)
        in_sync--;
    return in_sync_lagging(&g->in_sync) != 0 &&
           (!group_has_wish(g) ||
            in_sync < member_change_n_desired(&g->change));
}

uint64_t raft_host_erasure_due_ms(const struct raft_host *host)
{
    return host->life == HOST_RUNNING ? wal_erasure_due_ms(host->wal) : 0;
}

void raft_host_stats(const struct raft_host *host, struct raft_stats *sum)
{
    struct wal_stats log;
    wal_stats(host->wal, &log);
    sum->groups += host->n_groups;
    sum->elections += host->n_elections;
    sum->terms += host->n_terms;
    sum->isr_shrinks += host->in_sync.n_shrinks;
    sum->isr_expands += host->in_sync.n_expands;
    const struct group_list *lagging = &host->lists[LIST_LAGGING];
    for (uint32_t i = 0; i < lagging->n; i++) {
        const struct group *g = lagging->groups[i];
        sum->lagging += is_under_replicated(g) &&
                        g->raft.state == RAFT_LEADER &&
                        !partition_id_equal(&g->creation.id, &GROUP_METADATA);
    }
    histogram_sum(&sum->flush, &log.flush);
    sum->log_written += log.bytes_written;
    sum->log_bypassed += log.bytes_bypassed;
    sum->corrupt_logs +=
        !wal_was_whole(host->wal) + wal_watch_repairs(host->wal);
    sum->log_files += log.files;
    sum->log_bytes += log.file_bytes;
    sum->log_bytes_max += log_bytes_max(host, log.file_bytes);
    sum->buffer_bytes += log.bytes_buffered;
    sum->buffer_bytes_max += wal_buffer_bytes_max(host->wal);
    add_peers(host->options.transport, sum);
}

struct wal_sample raft_host_sample_wal(const struct raft_host *host)
{
    struct wal_stats log;
    if (host->life >= HOST_CLOSING) {
        return (struct wal_sample){0};
    }
    wal_stats(host->wal, &log);
    return (struct wal_sample){
        .writes = log.flushes,
        .write_ns = log.flush.sum_ns,
        .writing = wal_position(host->wal) > wal_durable_position(host->wal)};
}

uint64_t raft_host_sample_filled(const struct raft_host *host)
{
    struct wal_stats stats = {0};
    if (host->wal != NULL) {
        wal_stats(host->wal, &stats);
    }
    return stats.bytes_filled;
}

uint64_t raft_host_sample_wal_bytes(const struct raft_host *host)
{
    struct wal_stats stats = {0};

    if (host->wal != NULL) {
        wal_stats(host->wal, &stats);
    }
    return stats.bytes_written + stats.bytes_filled;
}

uint32_t raft_host_sample_held(const struct raft_host *host)
{
    return wal_pacing_held_ms(&host->waiters.pacing, env_now_ms(host->env));
}

void raft_host_sample_flushes(const struct raft_host *host,
                              struct flush_sample out[LIMIT_DATA_DIRS])
{
    for (int i = 0; i < LIMIT_DATA_DIRS; i++) {
        out[i] = (struct flush_sample){0};
    }
    if (host->life >= HOST_CLOSING) {
        return;
    }
    out[0] = settle_sample(host, NULL);
    for (const struct raft_disk *d = host->disks; d != NULL; d = d->next) {
        out[d->index] = settle_sample(host, d);
    }
}

uint32_t raft_host_sample_metadata(struct raft_host *host)
{
    return host->life >= HOST_CLOSING ? 0 : wal_waiters_metadata_ms(host);
}

uint32_t raft_host_lag(const struct raft_host *host, uint32_t at,
                       struct raft_stats *sum)
{
    uint32_t end = host->n_groups - at > GROUPS_AT_ONCE ? at + GROUPS_AT_ONCE
                                                        : host->n_groups;
    for (; at < end; at++) {
        const struct group *g = host->groups[at];
        if (g->life != GROUP_OPEN || g->raft.state != RAFT_LEADER) {
            continue;
        }
        uint64_t last = group_last(g);
        sum->leaders++;
        for (int i = 0; i < g->n_peers; i++) {
            const struct group_peer *peer = &g->peers[i];
            struct raft_peer_stats *p = peer_get(sum, peer->node);
            /* Until the peer responds, count only this term's entries as
             * lag. */
            uint64_t has = peer->heard_ms == 0 ? in_sync_target(&peer->in_sync)
                                               : peer->match;
            if (p != NULL && has < last) {
                p->lag += last - has;
            }
        }
    }
    return end < host->n_groups ? end : 0;
}
