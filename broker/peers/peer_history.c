/* RPC_HISTORY, sent only to peers that support LEVEL_HISTORY.
 * request: u8 format (1), uuid directory, the sender's run (all zero while it
 *          must not be stored), the mark that the sender has checked
 * response: u8 format (1), the mark of the sender's directory */
#include "broker/peers/peer_history.h"

#include <stdio.h>
#include <utlist.h>

#include "base/codec/fields.h"
#include "base/env/stored_file.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "broker/broker_impl.h"

#define FORMAT 1
#define TICK_MS 500
#define CALL_TIMEOUT_MS 2000
/* The interval between file writes that only record progress. */
#define SAVE_MS 2000
#define REPORT_MS 30000

/* A connected peer. */
struct contact {
    struct contact *prev, *next;
    struct peer_history *h;
    node_id node;
    struct rpc_call call;
    bool asking, answered;
    /* The request in flight tells the peer this broker's current run
     * (run_history.h). */
    bool announced;
    struct run_mark checked;
};

struct peer_history {
    struct broker *b;
    struct history now;
    struct contact *contacts;
    struct env_timer timer;
    bool stopped;
    char path[BROKER_PATH_SIZE];

    /* Version numbers of `now`: the current version, the version on disk, the
     * version being written, and the last version that changed this broker's
     * own runs. */
    uint64_t version, saved, saving, own;
    bool may_save; /* the cluster is known to be at LEVEL_HISTORY */
    bool urgent;   /* the next write does not wait for SAVE_MS */
    uint64_t saved_ms;
    struct env_work work;
    struct buffer bytes;
    enum err status, last_status;

    /* State after a rollback, when shard 0 polls every shard for replicas that
     * have not caught up. */
    uint64_t rollbacks;
    unsigned n_visiting;
    uint64_t n_behind, reported_ms;
    struct partition_filter behind;
    bool incomplete;
};

static const struct run_mark *current_run(const struct peer_history *h)
{
    return &h->now.runs[h->now.n_runs - 1];
}

static struct transport *transport_of(const struct peer_history *h)
{
    return h->b->shards[0]->transport;
}

/* ---- the file ------------------------------------------------------------ */
static void save_if_due(struct peer_history *h);

static void save_run(struct env_work *work)
{
    struct peer_history *h = work->arg;
    h->status =
        env_file_write_whole(work->env, h->path, h->bytes.data, h->bytes.size);
}

static void save_done(struct env_work *work)
{
    struct peer_history *h = work->arg;
    bool announces = h->saved < h->own;
    if (h->status == ERR_OK) {
        h->saved = h->saving;
    } else if (h->last_status == ERR_OK) {
        log_warn("broker", "cannot write %s, will retry: %s", h->path,
                 err_text(h->status));
    }
    h->last_status = h->status;
    h->saving = 0;
    h->saved_ms = env_now_ms(h->b->env);
    save_if_due(h);
    if (announces && h->saved >= h->own) {
        peer_history_request(h->b);
    }
}

static void save_if_due(struct peer_history *h)
{
    h->may_save =
        h->may_save || image_level(h->b->shards[0]->image) >= LEVEL_HISTORY;
    if (!h->may_save || h->saving != 0 || h->saved == h->version ||
        (!h->urgent &&
         (h->stopped || env_now_ms(h->b->env) - h->saved_ms < SAVE_MS))) {
        return;
    }
    h->urgent = false;
    h->saving = h->version;
    buffer_clear(&h->bytes);
    history_encode(&h->now, &h->bytes);
    h->work = (struct env_work){.run = save_run, .done = save_done, .arg = h};
    env_work_submit(h->b->env, ENV_POOL_IO, &h->work);
}

static void save_now(struct peer_history *h)
{
    if (!h->stopped) {
        h->urgent = true;
        save_if_due(h);
    }
}

/* Writes the history file synchronously, so that the previous run's end is on
 * disk before this run writes to a WAL. Otherwise the next start would count
 * those writes for the previous run. */
static void save_at_start(struct peer_history *h)
{
    if (h->may_save) {
        history_encode(&h->now, &h->bytes);
        if (env_file_write_whole(h->b->env, h->path, h->bytes.data,
                                 h->bytes.size) == ERR_OK) {
            h->saved = h->version;
        }
    }
    save_now(h); /* retries a failed write, and reports the error */
}

/* ---- after a rollback ---------------------------------------------------- */
struct visit {
    struct env_post post;
    struct broker_shard *shard;
    uint64_t rollbacks;
    uint32_t n_behind;
    struct partition_filter behind;
    bool all_open;
};

static void visit_shards(struct peer_history *h,
                         void (*on_shard)(struct env_post *post))
{
    for (unsigned i = 0; i < h->b->options.n_shards; i++) {
        struct visit *v = mem_zalloc(sizeof *v);
        v->post = (struct env_post){.cb = on_shard, .arg = v};
        v->shard = h->b->shards[i];
        v->rollbacks = h->rollbacks;
        v->behind = h->now.behind;
        env_post(v->shard->env, &v->post);
    }
}

static void mark_shard(struct env_post *post)
{
    struct visit *v = post->arg;
    if (v->shard->host != NULL) {
        raft_host_rolled_back(v->shard->host, &v->behind);
    }
    mem_free(v);
}

static void withhold_votes(struct peer_history *h)
{
    h->rollbacks++;
    h->reported_ms = env_now_ms(h->b->env);
    visit_shards(h, mark_shard);
}

static void round_over(struct peer_history *h)
{
    uint64_t now = env_now_ms(h->b->env);
    if (!h->incomplete && h->n_behind == 0) {
        log_info("broker", "all replicas have caught up after the rollback");
        h->now.rolled_back = false;
        h->version++;
        save_now(h);
        return;
    }
    /* Save the progress, so that the replicas that have caught up can still
     * vote after a restart. */
    if (!h->incomplete && partition_filter_narrow(&h->now.behind, &h->behind)) {
        h->version++;
        save_now(h);
    }
    if (now - h->reported_ms >= REPORT_MS) {
        h->reported_ms = now;
        log_warn(
            "broker",
            "replicas have not caught up after the rollback; each needs "
            "a leader, or all other brokers of its partition replicas=%llu",
            (unsigned long long)h->n_behind);
    }
}

static void shard_counted(struct env_post *post)
{
    struct visit *v = post->arg;
    struct peer_history *h = v->shard->broker->history;
    h->n_behind += v->n_behind;
    partition_filter_merge(&h->behind, &v->behind);
    h->incomplete |= !v->all_open || v->rollbacks != h->rollbacks;
    mem_free(v);
    if (--h->n_visiting == 0 && !h->stopped) {
        round_over(h);
    }
}

static void count_on_shard(struct env_post *post)
{
    struct visit *v = post->arg;
    struct broker_shard *s = v->shard;
    v->all_open = s->host != NULL && !s->closing && s->caught_up &&
                  s->opening == NULL && s->loads == NULL;
    if (v->all_open) {
        raft_host_trust_new_groups(s->host);
    }
    v->behind = (struct partition_filter){0};
    v->n_behind =
        s->host != NULL ? raft_host_n_rolled_back(s->host, &v->behind) : 0;
    v->post = (struct env_post){.cb = shard_counted, .arg = v};
    env_post(s->broker->env, &v->post);
}

static void begin_round(struct peer_history *h)
{
    h->n_visiting = h->b->options.n_shards;
    h->n_behind = 0;
    h->behind = (struct partition_filter){0};
    h->incomplete = false;
    visit_shards(h, count_on_shard);
}

static void found_rollback(struct peer_history *h, node_id witness,
                           const struct run_mark *mark)
{
    log_error("broker",
              "the data directory %s was rolled back: broker %d has seen it "
              "in a later state, so it was probably restored from a backup or "
              "snapshot. Its replicas do not vote until they have caught up. "
              "Partitions with no other replica have lost their newer records",
              h->b->dir, (int)witness);
    history_note_rollback(&h->now, mark);
    h->own = ++h->version;
    withhold_votes(h);
}

/* ---- asking -------------------------------------------------------------- */
static bool may_announce(const struct peer_history *h)
{
    /* Announce this run only after the start check has passed, so that peers
     * never record the run of a duplicate broker process. */
    return peer_history_is_on_disk(h->b) && h->b->start_check.passed;
}

static void send_request(struct contact *c)
{
    struct peer_history *h = c->h;
    struct buffer b = {0};
    struct run_mark run = {0};
    c->announced = may_announce(h);
    if (c->announced) {
        run = *current_run(h);
        run.progress = atomic_load(&h->b->progress);
    }
    codec_put_u8(&b, FORMAT);
    codec_put_uuid(&b, &h->b->identity.directory);
    run_mark_put(&b, &run);
    run_mark_put(&b, &c->checked);
    c->asking = true;
    transport_call(transport_of(h), c->node, RPC_HISTORY, b.data, b.size,
                   CALL_TIMEOUT_MS, &c->call);
    buffer_free(&b);
}

static void on_response(struct rpc_call *call, enum err status,
                        const uint8_t *body, size_t size)
{
    struct contact *c = call->arg;
    struct peer_history *h = c->h;
    c->asking = false;
    if (status != ERR_OK) {
        return;
    }
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    struct run_mark mark = run_mark_get(&r);
    if (format != FORMAT || !codec_done(&r)) {
        return;
    }
    transport_check_seen(transport_of(h), c->node, mark.id, mark.progress);
    h->may_save = h->may_save || mark.number != 0;
    if (!history_covers(&h->now, &mark)) {
        found_rollback(h, c->node, &mark);
        save_now(h);
    }
    bool is_news = !c->announced || mark.id != c->checked.id ||
                   mark.progress != c->checked.progress;
    c->checked = mark;
    c->answered = true;
    if (is_news && mark.id != current_run(h)->id && may_announce(h)) {
        send_request(c);
    }
}

static struct contact *contact_of(const struct peer_history *h, node_id node)
{
    struct contact *c;
    DL_SEARCH_SCALAR(h->contacts, c, node, node);
    return c;
}

static bool takes_part(const struct peer_history *h, node_id node)
{
    return transport_peer_is_connected(transport_of(h), node) &&
           transport_peer_level(transport_of(h), node) >= LEVEL_HISTORY &&
           levels_include(levels_or_ours(h->b->options.levels), LEVEL_HISTORY);
}

static void update_contacts(struct peer_history *h)
{
    struct contact *c, *next;
    DL_FOREACH_SAFE(h->contacts, c, next)
    {
        if (!c->asking && !takes_part(h, c->node)) {
            DL_DELETE(h->contacts, c);
            mem_free(c);
        }
    }
    size_t n = transport_stats(transport_of(h), NULL, 0);
    struct transport_peer_stats *peers = mem_zalloc((n + 1) * sizeof *peers);
    (void)transport_stats(transport_of(h), peers, n);
    for (size_t i = 0; i < n; i++) {
        node_id node = peers[i].node;
        if (takes_part(h, node) && contact_of(h, node) == NULL) {
            c = mem_zalloc(sizeof *c);
            c->h = h;
            c->node = node;
            c->call = (struct rpc_call){.cb = on_response, .arg = c};
            DL_APPEND(h->contacts, c);
        }
    }
    mem_free(peers);
}

void peer_history_request(struct broker *b)
{
    struct peer_history *h = b->history;
    struct contact *c;
    if (h->stopped) {
        return;
    }
    update_contacts(h);
    DL_FOREACH(h->contacts, c)
    {
        if (!c->asking) {
            send_request(c);
        }
    }
}

bool peer_history_is_on_disk(const struct broker *b)
{
    return b->history->saved >= b->history->own;
}

bool peer_history_is_checked(const struct broker *b)
{
    const struct peer_history *h = b->history;
    const struct contact *c;
    DL_FOREACH(h->contacts, c)
    {
        if (!c->answered) {
            return false;
        }
    }
    return !h->now.rolled_back || peer_history_is_on_disk(b);
}

static void tick(struct env_timer *timer)
{
    struct peer_history *h = timer->arg;
    env_timer_start(timer, TICK_MS);
    save_if_due(h);
    peer_history_request(h->b);
    if (h->now.rolled_back && h->n_visiting == 0) {
        begin_round(h);
    }
}

/* ---- what peers report --------------------------------------------------- */
static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct peer_history *h = arg;
    struct reader r = codec_reader(body, size);
    struct history_peer peer = {.node = from};
    uint8_t format = codec_get_u8(&r);
    peer.directory = codec_get_uuid(&r);
    peer.mark = run_mark_get(&r);
    struct run_mark checked = run_mark_get(&r);
    if (format != FORMAT || !codec_done(&r)) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    uint64_t before = history_peer_mark(&h->now, from, &peer.directory).id;
    if (peer.mark.number != 0 && history_peer_runs(&h->now, &peer, &checked)) {
        h->version++;
        if (before != peer.mark.id) {
            save_now(h);
        }
    }
    struct run_mark mark = history_peer_mark(&h->now, from, &peer.directory);
    struct buffer b = {0};
    codec_put_u8(&b, FORMAT);
    run_mark_put(&b, &mark);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

struct advance {
    struct env_post post;
    struct broker *b;
    node_id node;
    uint64_t id, progress;
};

static void advance_arrived(struct env_post *post)
{
    struct advance *a = post->arg;
    struct peer_history *h = a->b->history;
    if (h != NULL &&
        history_peer_advanced(&h->now, a->node, a->id, a->progress)) {
        h->version++;
    }
    mem_free(a);
}

void peer_history_advanced(struct broker *b, node_id node, uint64_t id,
                           uint64_t progress)
{
    struct advance *a = mem_alloc(sizeof *a);
    *a = (struct advance){.post = {.cb = advance_arrived, .arg = a},
                          .b = b,
                          .node = node,
                          .id = id,
                          .progress = progress};
    env_post(b->env, &a->post);
}

void peer_history_peer_changed(struct broker *b, bool up)
{
    if (b->history != NULL && up) {
        peer_history_request(b);
    } else if (b->history != NULL) {
        save_now(b->history);
    }
}

/* ---- lifecycle ----------------------------------------------------------- */
static enum err load(struct peer_history *h)
{
    void *bytes;
    size_t size;
    enum err e = stored_file_read_whole(h->b->env, h->path, HISTORY_BYTES_MAX,
                                        &bytes, &size);
    if (e != ERR_OK && e != ERR_TOO_LARGE) {
        return e == ERR_NOT_FOUND ? ERR_OK : e;
    }
    h->may_save = true;
    if (e != ERR_OK || !history_decode(bytes, size, &h->now)) {
        log_error("broker",
                  "%s is corrupt; the directory is treated as rolled back",
                  h->path);
        h->now.rolled_back = true;
        partition_filter_fill(&h->now.behind);
    }
    mem_free(bytes);
    return ERR_OK;
}

bool peer_history_open(struct broker *b)
{
    struct peer_history *h = mem_zalloc(sizeof *h);
    uint64_t found = 0;
    h->b = b;
    snprintf(h->path, sizeof h->path, "%s/" HISTORY_FILE, b->dir);
    enum err e = load(h);
    if (e != ERR_OK) {
        mem_free(h);
        broker_fail(b, "Cannot read %s/" HISTORY_FILE ": %s.", b->dir,
                    err_text(e));
        return false;
    }
    b->history = h;
    for (unsigned i = 0; i < b->options.n_shards; i++) {
        found += raft_host_found_position(b->shards[i]->host);
    }
    history_begin_run(&h->now, transport_incarnation(transport_of(h)),
                      b->layout.lap, found);
    h->own = h->version = 1;
    save_at_start(h);
    if (h->now.rolled_back) {
        log_warn("broker", "replicas are still catching up after a rollback");
        withhold_votes(h);
    }
    transport_serve(transport_of(h), RPC_HISTORY, serve, h);
    env_timer_init(b->env, &h->timer, tick, h);
    env_timer_start(&h->timer, TICK_MS);
    return true;
}

static void stop_querying(struct peer_history *h)
{
    h->stopped = true;
    env_timer_stop(&h->timer);
    while (h->contacts != NULL) {
        struct contact *c = h->contacts;
        if (c->asking) {
            transport_cancel(transport_of(h), &c->call);
        }
        DL_DELETE(h->contacts, c);
        mem_free(c);
    }
}

void peer_history_stop(struct broker *b)
{
    if (b->history != NULL) {
        save_now(b->history);
        stop_querying(b->history);
    }
}

bool peer_history_is_writing(const struct broker *b)
{
    return b->history != NULL && b->history->saving != 0;
}

void peer_history_free(struct broker *b)
{
    if (b->history != NULL) {
        stop_querying(b->history);
        buffer_free(&b->history->bytes);
        mem_free(b->history);
        b->history = NULL;
    }
}

const struct history *peer_history_current(const struct broker *b)
{
    return b->history != NULL ? &b->history->now : NULL;
}
