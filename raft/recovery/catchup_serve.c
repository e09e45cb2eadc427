/* The leader's side of catch-up: offers, manifests, ranges. */
#include <utlist.h>

#include "base/assert.h"
#include "base/env/scheduler/io_scheduler.h"
#include "base/log/log.h"
#include "raft/limits.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/core/io.h"
#include "raft/group/group_impl.h"
#include "raft/peer/peer_frame.h"
#include "raft/recovery/proof.h"
#include "raft/recovery/replica_poll.h"
#include "raft/log/wal_format.h"

/* A follower that reads asks again within this time. */
#define LEASE_MS 30000
/* What follows the state that is complete there is kept so long for it. */
#define HOLD_MS 5000
#define READ_WAIT_MAX_NS (CATCHUP_READ_TIMEOUT_MS / 2 * UINT64_C(1000000))

/* ---- leases -------------------------------------------------------------- */

static bool is_leased(const struct group *g)
{
    return g->catchup.lease_until_ms != 0;
}

static void lease(struct group *g)
{
    bool renewed = is_leased(g);

    g->catchup.lease_until_ms = group_now(g) + LEASE_MS;
    if (renewed)
        return;
    group_list_add(g, LIST_SERVING);
    if (g->ops->catchup->lease != NULL)
        g->ops->catchup->lease(g->sm, true);
}

static void catchup_lease_check(struct group *g)
{
    if (!is_leased(g) || group_now(g) < g->catchup.lease_until_ms)
        return;
    g->catchup.lease_until_ms = 0;
    if (g->ops->catchup->lease != NULL)
        g->ops->catchup->lease(g->sm, false);
}

/* ---- offers -------------------------------------------------------------- */

/* Also by a leader that cannot commit yet: what is settled was committed, and
 * its first commit may need the very follower that is behind. */
static void offer_to(struct group *g, struct group_peer *peer)
{
    if (g->life == GROUP_OPEN && g->raft.state == RAFT_LEADER &&
        g->ops->catchup != NULL && g->table.first > 1 &&
        !raft_host_is_down(g->host, peer->node))
        io_send_offer(g, peer, g->settled, g->settled_term);
}

void catchup_mark_behind(struct group *g, struct group_peer *peer)
{
    bool was_behind = peer->catchup.behind;

    peer->catchup.behind = true;
    group_list_add(g, LIST_SERVING);
    if (!was_behind)
        offer_to(g, peer);
}

void catchup_on_match(struct group *g, struct group_peer *peer)
{
    if (!peer->catchup.behind || peer->match < g->raft.log.offset)
        return;
    peer->catchup.behind = false;
    peer->catchup.since_ms = group_now(g);
}

static bool stays_serving(struct group *g)
{
    bool behind = false;

    for (int i = 0; i < g->n_peers; i++) {
        if (g->peers[i].catchup.behind)
            offer_to(g, &g->peers[i]);
        behind = behind || g->peers[i].catchup.behind;
    }
    catchup_lease_check(g);
    return is_leased(g) || (behind && g->raft.state == RAFT_LEADER);
}

void catchup_serve_tick(struct raft_host *host)
{
    group_list_sift(host, LIST_SERVING, stays_serving);
}

/* ---- manifests ----------------------------------------------------------- */

bool group_manifests_outdated(struct group *g)
{
    bool any = false;

    for (int i = 0; i < g->n_peers; i++) {
        g->peers[i].catchup.outdated = g->peers[i].catchup.behind;
        any = any || g->peers[i].catchup.behind;
    }
    return any;
}

static bool is_outdated(const struct group *g, node_id node)
{
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == node && g->peers[i].catchup.behind &&
            g->peers[i].catchup.outdated)
            return g->raft.state == RAFT_LEADER;
    return false;
}

/* After a restart or in another term, the files may differ from the manifest's.
 * Repairs and older releases send no term. */
static bool is_of_another_term(const struct group *g, const uint8_t *read,
                               size_t size)
{
    return size >= 29 && (g->raft.state != RAFT_LEADER ||
                          g->raft.current_term != le_get64(read + 21));
}

static void answer_go(struct group *g, struct rpc_request *request,
                      node_id from, uint64_t index)
{
    uint8_t body[CATCHUP_ANSWER_GO];

    lease(g);
    for (int i = 0; i < g->n_peers; i++) {
        if (g->peers[i].node != from)
            continue;
        g->peers[i].catchup.hold_index = index;
        g->peers[i].catchup.hold_until_ms = group_now(g) + HOLD_MS;
    }
    le_put64(body, index);
    le_put64(body + 8, index <= g->settled ? g->settled_term : 0);
    rpc_respond(request, ERR_OK, body, sizeof body);
}

static void answer_manifest(struct group *g, struct rpc_request *request)
{
    struct buffer out;
    uint8_t *head;
    enum err e;

    ASSERT(g->raft.state == RAFT_LEADER);
    buffer_init(&out);
    head = buffer_reserve(&out, CATCHUP_ANSWER_HEAD);
    le_put64(head, g->settled);
    le_put64(head + 8, g->settled_term);
    le_put64(head + 16, g->config.index);
    le_put64(head + 24, g->config.term);
    le_put32(head + 32, g->config.size);
    buffer_added(&out, CATCHUP_ANSWER_HEAD);
    buffer_append(&out, g->config.data, g->config.size);
    e = g->ops->catchup->manifest_make(g->sm, (log_index){g->settled}, &out);
    if (e == ERR_OK && out.size > CATCHUP_MANIFEST_MAX + CATCHUP_ANSWER_HEAD +
                                      (size_t)g->config.size)
        e = ERR_TOO_LARGE;
    if (e == ERR_OK) /* else it may wait for the end of the lease */
        lease(g);
    rpc_respond(request, e, out.data, e == ERR_OK ? out.size : 0);
    buffer_free(&out);
}

static void serve_manifest(struct group *g, struct rpc_request *request,
                           node_id from, const uint8_t *body, size_t size)
{
    uint64_t have = le_get64(body);

    if (g->raft.state != RAFT_LEADER) {
        rpc_respond(request, ERR_NOT_LEADER, NULL, 0);
        return;
    }
    for (int i = 0; i < g->n_peers; i++)
        if (g->peers[i].node == from)
            g->peers[i].catchup.outdated = false;
    if (size >= 16 && g->ops->catchup->suspect != NULL)
        g->ops->catchup->suspect(g->sm, le_get64(body + 8));
    if (have != 0 && have <= g->settled && have + 1 >= g->table.first)
        answer_go(g, request, from, have);
    else
        answer_manifest(g, request);
}

/* ---- ranges -------------------------------------------------------------- */

struct serving {
    struct env_work work;
    struct group *group;
    struct rpc_request *request;
    struct catchup_job job;
    /* A read that has not begun by then might come too late, and is skipped. */
    uint64_t deadline_ns;
    bool skipped;
};

static void serving_run(struct env_work *work)
{
    struct serving *s = work->arg;

    s->skipped = env_now_ns(work->env) > s->deadline_ns;
    if (!s->skipped)
        s->job.status = s->job.run(&s->job);
}

static void serving_done(struct env_work *work)
{
    struct serving *s = work->arg;
    struct group *g = s->group;
    struct raft_host *host = g->host;
    uint32_t cost = catchup_range_cost(&s->job.range);

    ASSERT(host->catchup.read_bytes >= cost && g->catchup.jobs > 0);
    g->ops->catchup->read_end(g->sm, &s->job);
    enum err status = s->skipped ? ERR_BUSY : s->job.status;
    rpc_respond(s->request, status, s->job.data,
                status == ERR_OK ? s->job.range.size : 0);
    host->catchup.read_bytes -= cost;
    if (--g->catchup.jobs == 0 && g->life == GROUP_CLOSING)
        raft_host_want_turn(host);
    mem_free_aligned(s->job.data);
    mem_free(s);
}

static void serve_read(struct group *g, struct rpc_request *request,
                       const struct catchup_range *range, bool scheduled)
{
    struct raft_host *host = g->host;
    struct serving *s;
    enum err e;

    if (range->size == 0 || range->size > CATCHUP_RANGE_MAX ||
        range->offset > INT64_MAX) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    if (host->catchup.read_bytes + catchup_range_cost(range) >
        LIMIT_CATCHUP_READ_BYTES - (scheduled ? CATCHUP_URGENT_BYTES : 0)) {
        rpc_respond(request, ERR_BUSY, NULL, 0);
        return;
    }
    if (range->file != CATCHUP_FILE_QUERY &&
        range->file != CATCHUP_FILE_REQUEST)
        lease(g);
    s = mem_zalloc(sizeof *s);
    s->group = g;
    s->request = request;
    s->job.range = *range;
    e = g->ops->catchup->read_begin(g->sm, &s->job);
    if (e != ERR_OK) {
        rpc_respond(request, e, NULL, 0);
        mem_free(s);
        return;
    }
    s->job.data = mem_alloc_aligned(ENV_BLOCK_SIZE, range->size);
    s->work =
        (struct env_work){.run = serving_run, .done = serving_done, .arg = s};
    host->catchup.read_bytes += catchup_range_cost(range);
    g->catchup.jobs++;
    s->deadline_ns =
        scheduled ? env_now_ns(host->env) + READ_WAIT_MAX_NS : UINT64_MAX;
    io_submit(scheduled ? group_io(g) : NULL, IO_COPY, host->env, &s->work);
}

/* ---- requests ------------------------------------------------------------ */

static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct raft_host *host = arg;
    const uint8_t *p = body + CATCHUP_REQUEST_HEAD;
    struct partition_id id;
    struct group *g;

    if (size < CATCHUP_REQUEST_HEAD) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    peer_group_id_read(body, &id);
    g = raft_host_find(host, &id);
    size -= CATCHUP_REQUEST_HEAD;
    if (g == NULL || g->life != GROUP_OPEN ||
        (body[20] == CATCHUP_READ &&
         (is_outdated(g, from) || is_of_another_term(g, p, size))))
        rpc_respond(request, ERR_NOT_FOUND, NULL, 0);
    else if (body[20] == CATCHUP_LAST)
        proof_serve(g, request);
    else if (body[20] == CATCHUP_POLL)
        replica_poll_serve(g, request);
    else if (g->ops->catchup == NULL)
        rpc_respond(request, ERR_UNSUPPORTED, NULL, 0);
    else if (body[20] == CATCHUP_MANIFEST && size >= 8)
        serve_manifest(g, request, from, p, size);
    else if (body[20] == CATCHUP_READ && size >= 20)
        serve_read(g, request,
                   &(struct catchup_range){.file = le_get64(p),
                                           .offset = le_get64(p + 8),
                                           .size = le_get32(p + 16)},
                   size > 20 && p[20] == 1);
    else
        rpc_respond(request, ERR_INVALID, NULL, 0);
}

void catchup_serve_begin(struct raft_host *host)
{
    transport_serve(host->options.transport, RPC_CATCHUP, serve, host);
}
