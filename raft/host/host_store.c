#include "raft/host/host_store.h"

#include <string.h>

#include "base/assert.h"
#include "base/env/disk_space.h"
#include "base/log/log.h"
#include "raft/bypass_run.h"
#include "raft/recovery/catchup_impl.h"
#include "raft/core/io.h"
#include "raft/group/group_impl.h"
#include "raft/log/watch/wal_watch.h"
#include "raft/recovery/proof.h"

/* ---- the log and the transport as the groups see them -------------------- */

static bool log_reserve(void *arg, uint64_t bytes, uint32_t records)
{
    return wal_reserve(((struct raft_host *)arg)->wal, bytes, records);
}

static void log_unreserve(void *arg, uint64_t bytes, uint32_t records)
{
    wal_unreserve(((struct raft_host *)arg)->wal, bytes, records);
}

static uint64_t log_append_entry(void *arg, const struct partition_id *group,
                                 log_index index, raft_term_t term,
                                 enum entry_type type,
                                 const struct iovec *payload, int n_payload,
                                 uint32_t crc, struct wal_place *out)
{
    struct raft_host *host = arg;
    uint64_t position = wal_append_summed(host->wal, group, index, term, type,
                                          payload, n_payload, crc, out);
    const struct group *g =
        host->disks == NULL ? NULL : raft_host_find(host, group);

    wal_pacing_appended(&host->waiters.pacing, position, out->size,
                        env_now_ms(host->env));
    disk_space_take(g == NULL ? host->options.space : group_space(g),
                    host->options.shard, out->size + SETTLE_ENTRY_BYTES);
    return position;
}

static uint64_t log_append_truncate(void *arg, const struct partition_id *group,
                                    log_index first)
{
    struct raft_host *host = arg;
    const struct group *g = raft_host_find(host, group);

    if (g != NULL)
        group_protect_last_block(g, first.v);
    return wal_append_truncate(host->wal, group, first);
}

static uint64_t log_append_term(void *arg, const struct partition_id *group,
                                raft_term_t term, replica_id vote)
{
    return wal_append_term(((struct raft_host *)arg)->wal, group, term, vote);
}

static uint64_t log_append_create(void *arg,
                                  const struct group_creation *creation)
{
    return wal_append_create(((struct raft_host *)arg)->wal, creation);
}

static uint64_t log_append_delete(void *arg, const struct partition_id *group)
{
    return wal_append_delete(((struct raft_host *)arg)->wal, group);
}

static uint64_t log_durable(void *arg)
{
    return wal_durable_position(((struct raft_host *)arg)->wal);
}

static bool net_send(void *arg, node_id node, const struct partition_id *group,
                     const struct transport_piece *pieces, int n_pieces)
{
    return transport_send_raft(((struct raft_host *)arg)->options.transport,
                               node, group, pieces, n_pieces);
}

static const struct raft_backend real_backend = {
    .reserve = log_reserve,
    .unreserve = log_unreserve,
    .append_entry = log_append_entry,
    .append_truncate = log_append_truncate,
    .append_term = log_append_term,
    .append_create = log_append_create,
    .append_delete = log_append_delete,
    .durable = log_durable,
    .send = net_send,
};

/* ---- what the log asks --------------------------------------------------- */

static void on_durable(void *arg, uint64_t position)
{
    struct raft_host *host = arg;

    if (host->wal != NULL) { /* NULL while it closes */
        uint64_t progress = wal_progress(host->wal);

        transport_advance(host->options.transport,
                          progress - host->store.progress);
        host->store.progress = progress;
    }
    raft_host_durable(arg, position);
    settle_durable(arg);
    settle_poll(arg); /* a round may be waiting for the WAL bypass */
}

/* A group whose creation is damaged. */
struct unmade_group {
    struct wal_recovered_group logged;
    bool checkpoint_lost; /* which may have known it */
};

/* The beginning of a file says all that older files said of a group apart from
 * its entries. */
static void on_file_begins(void *arg)
{
    struct raft_host *host = arg;

    ASSERT(host->life < HOST_CLOSING); /* the file would know no group */
    for (uint32_t i = 0; i < host->store.n_deleted; i++)
        if (raft_host_find(host, &host->store.deleted[i]) == NULL)
            wal_append_delete(host->wal, &host->store.deleted[i]);
    for (uint32_t i = 0; i < host->store.n_unmade; i++) {
        const struct wal_recovered_group *w = &host->store.unmade[i].logged;

        wal_append_term(host->wal, &w->id, w->term, w->vote);
    }
    for (uint32_t i = 0; i < host->n_groups; i++) {
        const struct group *g = host->groups[i];
        struct group_config config;

        wal_append_create(host->wal, &g->creation);
        wal_append_term(host->wal, &g->creation.id, (raft_term_t){g->term},
                        g->vote);
        group_config_at(g, UINT64_MAX, &config);
        if (config.index > 1)
            wal_append_config(
                host->wal, &g->creation.id, (log_index){config.index},
                (raft_term_t){config.term}, config.data, config.size);
    }
}

static void on_wants_settled(void *arg, const struct partition_id *id,
                             log_index upto)
{
    struct group *g = raft_host_find(arg, id);

    (void)upto;
    if (g == NULL)
        return;
    flush_for_wal(g);
}

static bool on_evict(void *arg, const struct partition_id *id, log_index upto)
{
    struct group *g = raft_host_find(arg, id);

    if (g == NULL || upto.v < g->table.first)
        return true;
    if (g->in_core > 0 || upto.v > g->settled || group_is_held(g, upto.v))
        return false;
    if (g->life == GROUP_OPEN)
        group_evict(g, upto.v);
    else
        entry_table_evict(&g->table, upto.v);
    return true;
}

static void on_room(void *arg)
{
    raft_host_room(arg);
}

static void on_moved(void *arg, const struct partition_id *id, log_index index,
                     const struct wal_place *place)
{
    struct group *g = raft_host_find(arg, id);
    struct entry_slot *slot =
        g == NULL ? NULL : entry_table_at(&g->table, index.v);
    struct wal_place moved = *place;

    if (slot == NULL) {
        wal_place_drop(&moved);
        return;
    }
    moved.position = slot->place.position;
    wal_place_drop(&slot->place);
    slot->place = moved;
}

static bool on_served(void *arg, const struct partition_id *id)
{
    const struct group *g = raft_host_find(arg, id);

    return g != NULL && g->life != GROUP_FOUND;
}

static bool on_bypass(void *arg, const struct partition_id *id,
                      struct bypass_run *run)
{
    struct raft_host *host = arg;
    struct group *g = raft_host_find(host, id);

    /* Where the disk is short, room is made by cutting what is not settled. */
    if (g == NULL || g->disk != NULL || g->life != GROUP_OPEN ||
        g->ops->bypass == NULL || host->level_saved < LEVEL_WRITE_ONCE ||
        !disk_space_is_ample(host->options.space))
        return false;
    group_notify_log(g); /* this turn's entries may be new to it */
    if (g->life == GROUP_OPEN && g->ops->bypass(g->sm, run))
        return true;
    if (run->needs_flush)
        flush_for_wal(g);
    return false;
}

void raft_host_adapt_bypass(struct raft_host *host)
{
    wal_adapt_bypass(host->wal);
}

static void on_bypass_failed(void *arg, const struct partition_id *id,
                             const struct bypass_run *run)
{
    struct group *g = raft_host_find(arg, id);

    if (g != NULL && g->life == GROUP_OPEN)
        g->ops->bypass_failed(g->sm, run);
}

/* The WAL may have the last copy of what a corrupt replica lacks. Until there
 * is a checkpoint, it is also the only evidence of its own corruption. */
static bool on_may_erase(void *arg)
{
    const struct raft_host *host = arg;
    bool may = host->life == HOST_RUNNING && !host->held &&
               host->store.n_unmade == 0 &&
               (!host->store.damaged || flush_has_checkpoint(&host->flush));

    for (uint32_t i = 0; i < host->n_groups && may; i++)
        may = proof_log_is_intact(&host->groups[i]->proof);
    return may;
}

static void on_wants_checkpoint(void *arg)
{
    struct raft_host *host = arg;

    flush_request_checkpoint(host);
    flush_all_content(host);
}

static const struct wal_ops log_ops = {
    .may_erase = on_may_erase,
    .wants_checkpoint = on_wants_checkpoint,
    .bypass = on_bypass,
    .bypass_failed = on_bypass_failed,
    .durable = on_durable,
    .file_begins = on_file_begins,
    .wants_settled = on_wants_settled,
    .evict = on_evict,
    .room = on_room,
    .moved = on_moved,
    .served = on_served,
};

static void on_message(void *arg, node_id from,
                       const struct partition_id *group, const uint8_t *body,
                       size_t size)
{
    raft_host_receive(arg, from, group, body, size);
}

/* ---- recovery ------------------------------------------------------------ */

struct recovery {
    struct checkpoint checkpoint;
    bool has_checkpoint;
    bool checkpoint_lost; /* the newest one cannot be read */
    struct wal_recovered_group *groups;
    size_t n_groups;
};

/* wal_open asks this before the host knows any group; it is given the host,
 * which carries the recovery under way. */
static log_index settled_of(void *arg, const struct partition_id *id,
                            replica_id *self)
{
    const struct recovery *r = ((struct raft_host *)arg)->store.recovery;
    const struct checkpoint_group *c =
        r->has_checkpoint ? checkpoint_find(&r->checkpoint, id) : NULL;

    if (c == NULL)
        return (log_index){0};
    *self = c->creation.self;
    return c->settled;
}

static void say_lost(const struct partition_id *id, const char *why)
{
    char topic[UUID_TEXT_SIZE];

    uuid_format(&id->topic, topic);
    log_error("raft", "cannot recover a replica: %s group=%s-%d", why, topic,
              (int)id->partition);
}

/* The configuration at settled: the checkpoint's, else the creation's. */
static enum err found_config(const struct checkpoint_group *c,
                             struct group_found *found)
{
    struct raft_configuration config;

    if (c->config_size == 0)
        return ERR_OK;
    if (!members_decode(c->config, c->config_size, &config))
        return ERR_CORRUPT;
    raft_configuration_close(&config);
    found->config.index = c->config_index.v;
    found->config.data = (uint8_t *)(uintptr_t)c->config;
    found->config.size = c->config_size;
    return ERR_OK;
}

static enum err recover_entries(struct group *g, struct wal_recovered_group *w)
{
    for (uint64_t i = 0; i < w->n_entries; i++) {
        struct wal_recovered_entry *e = &w->entries[i];

        if (!group_recover_entry(g, e->index.v, e->term.v, e->type, &e->place))
            return ERR_CORRUPT;
        entry_table_at(&g->table, e->index.v)->logged = e->logged;
        e->place.chunk = NULL; /* the group's now */
    }
    return ERR_OK;
}

/* The metadata know its peers, and with them its creation. */
static void keep_unmade(struct raft_host *host, bool checkpoint_lost,
                        struct wal_recovered_group *w)
{
    size_t n = host->store.n_unmade + 1;

    say_lost(&w->id,
             "its creation record is corrupt; the replica will be recreated "
             "from the cluster metadata");
    host->store.unmade =
        mem_realloc(host->store.unmade, n * sizeof *host->store.unmade);
    host->store.unmade[host->store.n_unmade++] =
        (struct unmade_group){*w, checkpoint_lost};
    w->entries = NULL; /* ours now */
    w->n_entries = 0;
    w->config = NULL;
    buffer_init(&w->tail);
}

/* One group from what the checkpoint (may be NULL) and the log (may be NULL)
 * say of it. */
static enum err recover_group(struct raft_host *host, bool checkpoint_lost,
                              const struct checkpoint_group *c,
                              struct wal_recovered_group *w)
{
    struct group_found found = {.term = 1, .settled = 1, .settled_term = 1};
    const struct group_creation *creation = w != NULL && w->created
                                                ? &w->creation
                                            : c != NULL ? &c->creation
                                                        : NULL;
    struct group *g;

    if (creation == NULL && w != NULL && w->unmade) {
        keep_unmade(host, checkpoint_lost, w);
        return ERR_OK;
    }
    if (creation == NULL) {
        say_lost(
            &w->id,
            "its creation record is missing from the WAL and the checkpoint");
        /* with damage its record may be gone; raft_host_create refuses it */
        return wal_was_whole(host->wal) ? ERR_CORRUPT : ERR_OK;
    }
    if (c != NULL && c->creation.self != creation->self)
        c = NULL; /* of an earlier replica */
    if (c != NULL) {
        found.term = c->term.v;
        found.vote = c->vote;
        found.blob = c->blob;
        found.blob_size = c->blob_size;
        if (c->settled.v > 1) {
            found.settled = c->settled.v;
            found.settled_term = c->settled_term.v;
        }
        if (found_config(c, &found) != ERR_OK) {
            say_lost(&creation->id, "its stored Raft configuration is corrupt");
            return ERR_CORRUPT;
        }
    }
    if (w != NULL &&
        wal_recovered_vote_is_newer(w, (raft_term_t){found.term})) {
        found.term = w->term.v;
        found.vote = w->vote;
    }
    g = group_new(host, creation);
    group_recover(g, &found);
    raft_host_add(host, g);
    if (w != NULL && recover_entries(g, w) != ERR_OK) {
        say_lost(&creation->id,
                 "its WAL entries do not continue from the last checkpoint");
        return ERR_CORRUPT;
    }
    members_follow(g); /* others may have joined since its creation */
    if (w != NULL && w->lost_index > 0) {
        proof_withhold(g, w->lost_term.v, w->lost_index);
        proof_note_lost_config(&g->proof, w->lost_config);
        proof_take_tail(&g->proof, &w->tail);
    }
    if (checkpoint_lost || (c != NULL && c->unproven))
        proof_withhold(g, g->term, PROOF_UNKNOWN);
    return ERR_OK;
}

/* Groups in the order of the log, then those only the checkpoint knows. */
static enum err recover_groups(struct raft_host *host, struct recovery *r)
{
    enum err e = ERR_OK;
    uint32_t n = r->has_checkpoint ? r->checkpoint.n_groups : 0;
    bool *logged = mem_zalloc(n + 1); /* groups of the checkpoint */

    for (size_t i = 0; i < r->n_groups && e == ERR_OK; i++) {
        struct wal_recovered_group *w = &r->groups[i];
        const struct checkpoint_group *c =
            n > 0 ? checkpoint_find(&r->checkpoint, &w->id) : NULL;

        if (c != NULL)
            logged[c - r->checkpoint.groups] = true;
        if (w->deleted)
            host_store_deleted(host, &w->id);
        else
            e = recover_group(host, r->checkpoint_lost, c, w);
    }
    for (uint32_t i = 0; e == ERR_OK && i < n; i++)
        if (!logged[i])
            e = recover_group(host, r->checkpoint_lost,
                              &r->checkpoint.groups[i], NULL);
    mem_free(logged);
    return e;
}

static enum err open_log(struct raft_host *host, struct recovery *r)
{
    struct wal_options options = {
        .env = host->env,
        .dir = host->dir,
        .must_exist = host->options.log_must_exist,
        .file_bytes = host->options.wal_file_bytes,
        .bytes_max = host->options.wal_bytes_max,
        .space = host->options.space,
        .io = host->options.io,
        .shard = host->options.shard,
        .buffer_bytes_max = host->options.log_buffer_bytes,
        .bypass_bytes = host->options.bypass_bytes,
        .bypass_files_max = host->options.bypass_files_max,
        .erase_ms = host->options.erase_ms,
    };
    enum err e = checkpoint_load(host->env, host->dir, &r->checkpoint);

    if (e != ERR_OK && e != ERR_NOT_FOUND && e != ERR_CORRUPT)
        return e;
    r->has_checkpoint = e == ERR_OK;
    if (r->has_checkpoint &&
        !levels_include(host->levels, r->checkpoint.level)) {
        log_error(
            "raft",
            "%s was written at feature level %u, but this release supports "
            "levels %u to %u; start the broker with a release that supports it",
            host->dir, r->checkpoint.level, host->levels.oldest,
            host->levels.newest);
        return ERR_UNSUPPORTED;
    }
    r->checkpoint_lost = r->checkpoint.newest_lost;
    options.expect.lost = r->checkpoint_lost;
    if (r->checkpoint_lost)
        log_error("raft",
                  "cannot read the newest checkpoint in %s; recovering from "
                  "%s, and fetching missing data from other replicas",
                  host->dir,
                  r->has_checkpoint ? "an older checkpoint" : "the WAL");
    if (r->has_checkpoint) {
        options.expect.log_id = r->checkpoint.log_id;
        options.expect.checkpoint_seq = r->checkpoint.seq;
        options.expect.position = r->checkpoint.position;
        options.expect.unproven = checkpoint_has_unproven(&r->checkpoint);
        host->level = host->level_saved = r->checkpoint.level;
    }
    flush_found_checkpoint(host, &r->checkpoint);
    host->store.recovery = r;
    e = wal_open(&options, &log_ops, host, settled_of, &host->wal);
    host->store.recovery = NULL;
    if (e != ERR_OK)
        return e;
    r->groups = wal_recovered(host->wal, &r->n_groups);
    host->durable = wal_durable_position(host->wal);
    host->store.found_position = host->store.progress = wal_progress(host->wal);
    transport_advance(host->options.transport, host->store.progress);
    host->store.damaged = !wal_was_whole(host->wal);
    if (host->entry_bytes_max > wal_entry_bytes_max(host->wal))
        host->entry_bytes_max = wal_entry_bytes_max(host->wal);
    return ERR_OK;
}

uint64_t raft_host_found_position(const struct raft_host *host)
{
    return host->store.found_position;
}

/* Of the log as it is, which on a small disk never grows. */
uint64_t host_store_uncommitted_max(const struct raft_host *host)
{
    if (host->wal == NULL)
        return UINT64_MAX;
    uint64_t buffer = wal_buffer_bytes_max(host->wal) / 4;
    uint64_t files = wal_file_bytes(host->wal) / 4;

    return files < buffer ? files : buffer;
}

/* A broker that is alone, and has a checkpoint that it cannot read, does not
 * start. Then nothing is changed either: it may be read another time. */
static bool is_given_up(const struct raft_host *host)
{
    const struct group *g =
        raft_host_find((struct raft_host *)(uintptr_t)host, &GROUP_METADATA);

    return g != NULL && !proof_log_is_intact(&g->proof) && members_is_alone(g);
}

static void failed_closed(void *arg)
{
    raft_host_free(arg);
}

enum err raft_host_new(const struct raft_host_options *options,
                       struct raft_host **out)
{
    struct raft_host *host = raft_host_new_over(options, &real_backend, NULL);
    struct recovery r = {0};
    enum err e;

    if (host == NULL)
        return ERR_UNSUPPORTED;
    host->backend_arg = host;
    e = env_dir_make(host->env, host->dir);
    if (e == ERR_OK)
        e = open_log(host, &r);
    if (e == ERR_OK)
        e = recover_groups(host, &r);
    if (e == ERR_OK && r.has_checkpoint && !is_given_up(host))
        e = settle_checkpoint_again(host);
    wal_recovered_free(r.groups, r.n_groups);
    if (r.has_checkpoint)
        checkpoint_free(&r.checkpoint);
    if (e != ERR_OK) {
        struct wal *wal = host->wal;

        host->wal = NULL;
        if (wal != NULL)
            wal_close(wal, failed_closed, host);
        else
            raft_host_free(host);
        return e;
    }
    for (uint32_t i = 0; i < host->n_groups; i++)
        wal_settled(host->wal, &host->groups[i]->creation.id,
                    (log_index){host->groups[i]->settled});
    transport_set_raft_handler(options->transport, on_message, host);
    catchup_serve_begin(host);
    scheduler_start_ticks(host);
    *out = host;
    return ERR_OK;
}

/* ---- deleted groups ------------------------------------------------------ */

void host_store_deleted(struct raft_host *host, const struct partition_id *id)
{
    if (host->store.n_deleted == host->store.deleted_size) {
        host->store.deleted_size =
            host->store.deleted_size == 0 ? 16 : host->store.deleted_size * 2;
        host->store.deleted =
            mem_realloc(host->store.deleted,
                        host->store.deleted_size * sizeof *host->store.deleted);
    }
    host->store.deleted[host->store.n_deleted++] = *id;
    host_store_truncated(host);
}

void host_store_truncated(struct raft_host *host)
{
    host->store.deleted_position =
        host->wal == NULL ? 0 : wal_position(host->wal);
}

void host_store_forget_deleted(struct raft_host *host, uint32_t n)
{
    ASSERT(n <= host->store.n_deleted);
    host->store.n_deleted -= n;
    if (host->store.n_deleted == 0)
        return; /* there may never have been a list */
    memmove(host->store.deleted, host->store.deleted + n,
            host->store.n_deleted * sizeof *host->store.deleted);
}

/* ---- groups without a creation ------------------------------------------- */

static struct unmade_group *find_unmade(const struct raft_host *host,
                                        const struct partition_id *id)
{
    for (uint32_t i = 0; i < host->store.n_unmade; i++)
        if (partition_id_equal(&host->store.unmade[i].logged.id, id))
            return &host->store.unmade[i];
    return NULL;
}

bool host_store_is_unmade(const struct raft_host *host,
                          const struct partition_id *id)
{
    return find_unmade(host, id) != NULL;
}

static void drop_unmade(struct raft_host *host, struct unmade_group *u)
{
    struct wal_recovered_group *w = mem_alloc(sizeof *w);

    *w = u->logged;
    *u = host->store.unmade[--host->store.n_unmade];
    wal_recovered_free(w, 1);
}

enum err host_store_remake(struct raft_host *host,
                           const struct group_creation *creation)
{
    struct unmade_group *u = find_unmade(host, &creation->id);
    enum err e;

    ASSERT(u != NULL);
    u->logged.created = true;
    u->logged.creation = *creation;
    e = recover_group(host, u->checkpoint_lost, NULL, &u->logged);
    if (e == ERR_OK) {
        wal_append_create(host->wal, creation);
        wal_settled(host->wal, &creation->id, (log_index){1});
    } else if (raft_host_find(host, &creation->id) != NULL) {
        /* nobody is to open what was found in part */
        raft_host_remove(host, raft_host_find(host, &creation->id));
    }
    drop_unmade(host, u);
    return e;
}

void host_store_unmade_free(struct raft_host *host)
{
    while (host->store.n_unmade > 0)
        drop_unmade(host, host->store.unmade);
    mem_free(host->store.unmade);
    host->store.unmade = NULL;
}

/* ---- stopping ------------------------------------------------------------ */

static void stop_closed(void *arg)
{
    struct raft_host *host = arg;
    void (*stopped)(void *arg) = host->store.stopped;
    void *stopped_arg = host->store.stopped_arg;

    raft_host_free(host);
    stopped(stopped_arg);
}

/* All that was to be settled is, or the time is over. */
static void stop_close(struct raft_host *host)
{
    if (host->life >= HOST_CLOSING)
        return;
    ASSERT(host->life == HOST_STOPPING && !settle_busy(host));
    host->life = HOST_CLOSING;
    wal_last_append(host->wal);
    scheduler_stop_ticks(host);
    env_timer_stop(&host->store.stop_timer);
    transport_set_raft_handler(host->options.transport, NULL, NULL);
    transport_serve(host->options.transport, RPC_CATCHUP, NULL, NULL);
    raft_host_close_all(host);
    raft_host_want_turn(host);
}

static void stop_due(struct env_timer *timer)
{
    struct raft_host *host = timer->arg;

    if (!settle_busy(host))
        stop_close(host);
}

void raft_host_stop(struct raft_host *host, uint32_t ms,
                    void (*stopped)(void *arg), void *arg)
{
    ASSERT(host->life == HOST_RUNNING);
    host->life = HOST_STOPPING;
    host->store.stopped = stopped;
    host->store.stopped_arg = arg;
    env_timer_init(host->env, &host->store.stop_timer, stop_due, host);
    env_timer_start(&host->store.stop_timer, ms);
    wal_watch_tick(host->wal, true); /* before the descriptors are closed */
    settle_now(host);
    if (!settle_busy(host))
        stop_close(host);
}

void host_store_round_over(struct raft_host *host)
{
    if (host->life == HOST_STOPPING && !settle_busy(host))
        stop_close(host);
}

void host_store_turn(struct raft_host *host)
{
    struct wal *wal = host->wal;

    settle_poll(host);
    if (host->life < HOST_CLOSING || wal == NULL || host->dead != NULL ||
        settle_busy(host))
        return;
    host->wal = NULL;
    wal_close(wal, stop_closed, host);
}

void host_store_free(struct raft_host *host)
{
    mem_free(host->store.deleted);
}
