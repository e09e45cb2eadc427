/* Looks into the brokers after each of their events: Raft's safety properties,
 * the rules of the store, watermarks. It only reads. For each group it keeps
 * what was ever committed, who led which term, and for each replica what it
 * claimed to be durable, so that a crash shows whether that was true.
 *
 * An entry is known by its term and its print (type, size, CRC). By the
 * induction of log matching it is enough to look at entries that are new since
 * the last event of the broker. */
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "broker/shard/shard.h"
#include "partition/partition_impl.h"
#include "raft/group/group_impl.h"
#include "tests/sim/seen_log.h"
#include "tests/sim/whole/background/background.h"
#include "tests/sim/whole/impl.h"

#define SHARDS_MAX 4

/* An entry that is appended, but not fsynced yet. */
struct seen_write {
    uint64_t position, term; /* position: in the WAL */
};

/* A replica as it was seen last; survives its broker's crashes. */
struct seen_replica {
    replica_id self;
    unsigned starts; /* of the broker, when it was seen last; 0: never */
    const struct group *group;
    uint64_t opened_ns;
    uint64_t term, last, last_term, commit, applied;
    uint64_t durable, durable_term; /* claimed, and its entry's term */
    uint64_t checked;               /* commits compared up to here */
    uint64_t led_term;              /* as leader: of this term */
    uint64_t voted_term, voted;     /* newest durable vote */
    bool ready;
    bool unusable; /* its files: it restarts empty once a leader contacts it */
    int64_t watermark, stable;
    bool closed; /* by a clean stop of its broker */
    unsigned shard;
};

/* While a broker stops: the entries after a replica's `durable`. */
struct seen_writes {
    struct seen_write *list;
    uint64_t first, n;
};

struct seen_entry {
    uint64_t term, print;
};

/* Replicas that vote, by a configuration of the group; their brokers count from
 * 0 as the world's do. */
struct seen_voters {
    uint64_t term, index; /* of its entry */
    int n;
    struct {
        replica_id id;
        int broker;
    } list[GROUP_MEMBERS_MAX];
};

struct seen_group {
    struct partition_id id;
    UT_hash_handle hh;
    int n_replicas, replicas[GROUP_MEMBERS_MAX]; /* brokers */
    struct seen_voters voters, voters_before; /* of the newest leader's log */
    uint64_t committed;                       /* by anybody */
    struct seen_entry *entries;               /* committed, by index */
    uint64_t size;
    struct seen_log log;           /* of anybody */
    int *leaders;                  /* by term: broker + 1 */
    uint64_t n_terms, newest_term; /* newest: that anybody led */
    int64_t watermark, stable;     /* the highest of any replica, ever */
    struct seen_replica seen[BROKERS_MAX];
    struct seen_writes writes[BROKERS_MAX];
    struct seen_disk lost[BROKERS_MAX]; /* as it was when it was taken away */
};

/* Whose a replica id is, for good. */
struct seen_id {
    replica_id id; /* key */
    struct partition_id of;
    int broker;
    UT_hash_handle hh;
};

struct probe {
    struct world *world;
    struct seen_group *groups;
    struct seen_id *ids;
    /* by slot of the host: what was found there last */
    struct seen_group **cache[BROKERS_MAX][SHARDS_MAX];
    uint32_t cache_size[BROKERS_MAX][SHARDS_MAX];
    uint64_t written[BROKERS_MAX][SHARDS_MAX]; /* the log's last position */
};

/* Of a topic that is being deleted nothing needs to hold: a broker that ends
 * while it deletes may find it in an older image again, and begins it empty. */
static void fail(struct probe *p, const struct seen_group *g, int b,
                 const char *format, ...) __attribute__((format(printf, 4, 5)));
static void fail(struct probe *p, const struct seen_group *g, int b,
                 const char *format, ...)
{
    char text[512], id[UUID_TEXT_SIZE];
    va_list args;
    if (admins_delete(p->world, &g->id.topic) ||
        eraser_deletes(p->world, &g->id.topic)) {
        return;
    }
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    uuid_format(&g->id.topic, id);
    sim_fail(p->world->sim, "b%d group %s-%d: %s", b, id, g->id.partition,
             text);
}

/* ---- finding ------------------------------------------------------------- */
static struct seen_group *group_make(struct probe *p, const struct group *group)
{
    struct seen_group *g = NULL;
    HASH_FIND(hh, p->groups, &group->creation.id, sizeof g->id, g);
    if (g != NULL) {
        return g;
    }
    g = calloc(1, sizeof *g);
    g->id = group->creation.id;
    g->n_replicas = group->creation.n_replicas;
    for (int i = 0; i < g->n_replicas; i++) {
        g->replicas[i] = group->creation.replicas[i].node - 1;
        g->voters.list[g->voters.n].id = group->creation.replicas[i].id;
        g->voters.list[g->voters.n++].broker = g->replicas[i];
    }
    g->voters_before = g->voters;
    HASH_ADD(hh, p->groups, id, sizeof g->id, g);
    return g;
}

static void *grown(void *p, size_t size)
{
    p = realloc(p, size);
    ASSERT(p != NULL);
    return p;
}

static struct seen_group *group_seen(struct probe *p, int b, unsigned shard,
                                     uint32_t slot, const struct group *group)
{
    uint32_t *size = &p->cache_size[b][shard];
    struct seen_group ***cache = &p->cache[b][shard];
    if (slot >= *size) {
        uint32_t n = slot + 32;
        *cache = grown(*cache, n * sizeof **cache);
        memset(*cache + *size, 0, (n - *size) * sizeof **cache);
        *size = n;
    }
    struct seen_group *g = (*cache)[slot];
    if (g == NULL || memcmp(&g->id, &group->creation.id, sizeof g->id) != 0) {
        g = (*cache)[slot] = group_make(p, group);
    }
    return g;
}

static void group_grow(struct seen_group *g, uint64_t index)
{
    uint64_t size = g->size == 0 ? 256 : g->size;
    while (size <= index) {
        size *= 2;
    }
    if (size == g->size) {
        return;
    }
    g->entries = grown(g->entries, size * sizeof *g->entries);
    memset(g->entries + g->size, 0, (size - g->size) * sizeof *g->entries);
    g->size = size;
}

static uint64_t print_of(const struct group_entry *e)
{
    return ((uint64_t)e->crc << 32 | e->size) * 8 + (uint64_t)e->type + 1;
}

/* ---- log matching -------------------------------------------------------- */
/* True: this entry was seen before, so what is before it was looked at. */
static bool log_entry_check(struct probe *p, struct seen_group *g, int b,
                            const struct group_entry *e, uint64_t before)
{
    group_grow(g, e->index.v);
    enum seen seen =
        seen_log_add(&g->log, e->index.v, e->term.v, before, print_of(e));
    if (seen == SEEN_OTHERWISE) {
        fail(p, g, b, "log matching: index %llu term %llu",
             (unsigned long long)e->index.v, (unsigned long long)e->term.v);
    }
    return seen != SEEN_NEW;
}

/* Back from the last entry to the one that was the last before. */
static void check_log(struct probe *p, struct seen_group *g, int b,
                      const struct group *group, uint64_t last, uint64_t known)
{
    struct group_entry e;
    /* one that joins has a first entry of its own until it has the others' */
    uint64_t first = group->creation.n_replicas == 0 ? 2 : 1;
    for (uint64_t i = last;
         i >= first && group_entry_at(group, (log_index){i}, &e); i--) {
        bool seen = log_entry_check(p, g, b, &e, group_term_at(group, i - 1));
        if (seen && i <= known) {
            break;
        }
    }
}

/* ---- elections ----------------------------------------------------------- */
static void check_leader(struct probe *p, struct seen_group *g, int b,
                         const struct group *group, struct seen_replica *s)
{
    uint64_t term = group->raft.current_term;
    if (s->led_term == term) {
        return;
    }
    s->led_term = term;
    while (g->n_terms <= term) {
        uint64_t n = g->n_terms == 0 ? 32 : g->n_terms * 2;
        g->leaders = grown(g->leaders, n * sizeof *g->leaders);
        memset(g->leaders + g->n_terms, 0,
               (n - g->n_terms) * sizeof *g->leaders);
        g->n_terms = n;
    }
    if (g->leaders[term] != 0 && g->leaders[term] != b + 1) {
        fail(p, g, b, "election safety: b%d led term %llu too",
             g->leaders[term] - 1, (unsigned long long)term);
    }
    if (term > g->newest_term) {
        g->newest_term = term;
    }
    if (g->leaders[term] == 0) {
        p->world->result.elections++;
    }
    g->leaders[term] = b + 1;
    if (term < g->newest_term) {
        return; /* elected, but told late: newer leaders committed meanwhile */
    }
    uint64_t at = g->committed;
    if (at > 0 && group_last_index(group).v < at) {
        fail(p, g, b, "leader completeness: committed %llu, last %llu",
             (unsigned long long)at,
             (unsigned long long)group_last_index(group).v);
    }
    if (at >= group->table.first && g->entries[at].term != 0 &&
        group_term_at(group, at) != g->entries[at].term) {
        fail(p, g, b, "leader completeness: index %llu of term %llu, not %llu",
             (unsigned long long)at,
             (unsigned long long)group_term_at(group, at),
             (unsigned long long)g->entries[at].term);
    }
}

/* A stopping broker can win an election and close the replica in one event. */
static bool closed_as_candidate(const struct seen_replica *s, uint64_t term)
{
    return s->closed && s->voted_term == term && s->voted == s->self;
}

/* Clients take the term for the leader's epoch, and one has one leader. */
static void check_named_leader(struct probe *p, struct seen_group *g, int b,
                               const struct group *group)
{
    uint64_t term = group->role.term.v;
    if (group->role.leader < 0 || term >= g->n_terms) {
        return;
    }
    if (g->leaders[term] == 0 &&
        closed_as_candidate(&g->seen[group->role.leader - 1], term)) {
        g->leaders[term] = group->role.leader;
    }
    if (g->leaders[term] != group->role.leader) {
        fail(p, g, b, "names b%d as leader of term %llu, not b%d",
             group->role.leader - 1, (unsigned long long)term,
             g->leaders[term] - 1);
    }
}

static void check_vote(struct probe *p, struct seen_group *g, int b,
                       const struct group *group, struct seen_replica *s)
{
    if (group->io.vote_position > group->host->durable || group->vote == 0) {
        return; /* nobody was told yet */
    }
    if (group->term == s->voted_term && group->vote != s->voted) {
        fail(p, g, b, "two votes in term %llu",
             (unsigned long long)group->term);
    }
    s->voted_term = group->term;
    s->voted = group->vote;
}

/* ---- commits ------------------------------------------------------------- */
/* How many voters say that they have this entry on disk, or said so of a disk
 * that was taken away since: their leader may hear that, or have the entry on
 * its own, only later. */
static int claimed_durable(const struct seen_group *g,
                           const struct seen_voters *voters, uint64_t index,
                           uint64_t term)
{
    int n = 0;
    for (int i = 0; i < voters->n; i++) {
        int broker = voters->list[i].broker;
        n += g->seen[broker].durable >= index ||
             seen_log_was_on(&g->log, &g->lost[broker], voters->list[i].id,
                             index, term);
    }
    return n;
}

/* The configuration may have become another one in the same event. */
static bool is_on_a_majority(const struct seen_group *g, uint64_t index,
                             uint64_t term)
{
    return claimed_durable(g, &g->voters, index, term) > g->voters.n / 2 ||
           claimed_durable(g, &g->voters_before, index, term) >
               g->voters_before.n / 2;
}

/* Members come and go: its newest leader knows who they are, also where
 * that takes back what was not committed. */
static void note_members(struct seen_group *g, const struct group *group)
{
    const struct raft_members *m = &group->members;
    if (m->n == 0 ||
        (m->index == g->voters.index && m->term == g->voters.term)) {
        return;
    }
    g->voters_before = g->voters;
    g->voters = (struct seen_voters){.term = m->term, .index = m->index};
    g->n_replicas = m->n;
    for (int i = 0; i < m->n; i++) {
        g->replicas[i] = m->list[i].node - 1;
        if (m->list[i].role == MEMBER_VOTER) {
            g->voters.list[g->voters.n].id = m->list[i].id;
            g->voters.list[g->voters.n++].broker = m->list[i].node - 1;
        }
    }
}

/* The entry is committed, and no other replica has shown that before. */
static void check_batch(struct probe *p, const struct seen_group *g,
                        const struct group *group, const struct group_entry *e)
{
    if (e->type == ENTRY_DATA && group->sm != NULL &&
        !partition_id_equal(&g->id, &GROUP_METADATA)) {
        client_offsets_committed(p->world, group->sm, e);
        deleted_values_committed(p->world, group->sm, e);
    }
}

static void check_commit(struct probe *p, struct seen_group *g, int b,
                         const struct group *group, struct seen_replica *s,
                         uint64_t commit)
{
    struct group_entry e;
    for (uint64_t i = s->checked + 1; i <= commit; i++) {
        if (!group_entry_at(group, (log_index){i}, &e)) {
            continue; /* it came settled */
        }
        struct seen_entry now = {e.term.v, print_of(&e)};
        group_grow(g, i);
        if (g->entries[i].term == 0) {
            g->entries[i] = now;
            check_batch(p, g, group, &e);
        } else if (g->entries[i].term != now.term ||
                   g->entries[i].print != now.print) {
            fail(p, g, b,
                 "state machine safety: index %llu of term %llu, not %llu",
                 (unsigned long long)i, (unsigned long long)now.term,
                 (unsigned long long)g->entries[i].term);
        }
    }
    s->checked = commit;
    if (commit > g->committed) {
        /* entry 1 is everybody's, by the creation record */
        uint64_t term = group_term_at(group, commit);
        if (commit > 1 && !is_on_a_majority(g, commit, term)) {
            fail(p, g, b, "index %llu is committed, but durable on %d of %d",
                 (unsigned long long)commit,
                 claimed_durable(g, &g->voters, commit, term), g->voters.n);
        }
        g->committed = commit;
    }
}

static void check_watermark(struct probe *p, struct seen_group *g, int b,
                            const struct group *group, struct seen_replica *s)
{
    if (partition_id_equal(&g->id, &GROUP_METADATA) || group->sm == NULL) {
        return;
    }
    const struct partition *partition = group->sm;
    int64_t watermark = partition_high_watermark(partition).v;
    if (watermark < s->watermark) {
        fail(p, g, b, "high watermark %lld after %lld", (long long)watermark,
             (long long)s->watermark);
    }
    s->watermark = watermark;
    int64_t stable = partition_last_stable(partition).v;
    if (stable < s->stable || stable > watermark) {
        fail(p, g, b, "last stable offset %lld after %lld", (long long)stable,
             (long long)s->stable);
    }
    s->stable = stable;
    /* One that was deposed meanwhile may hear late that it was ready. */
    if (group->role.ready && !s->ready && s->led_term == g->newest_term &&
        watermark < g->watermark) {
        fail(p, g, b, "a leader is ready at high watermark %lld of %lld",
             (long long)watermark, (long long)g->watermark);
    }
    if (group->role.ready && !s->ready && s->led_term == g->newest_term &&
        stable < g->stable) {
        fail(p, g, b, "a leader is ready at last stable offset %lld of %lld",
             (long long)stable, (long long)g->stable);
    }
    g->stable = stable > g->stable ? stable : g->stable;
    s->ready = group->role.ready;
    if (watermark > g->watermark) {
        g->watermark = watermark;
    }
}

/* ---- one replica --------------------------------------------------------- */
/* In its last event before it was closed a replica may have taken what a leader
 * of a later term has there: what it had was not committed. */
static bool was_replaced(const struct seen_group *g, const struct group *group,
                         const struct seen_replica *s)
{
    uint64_t at = s->durable;
    if (at <= g->committed && at < g->size && g->entries[at].term != 0) {
        return g->entries[at].term != s->durable_term;
    }
    return group_term_at(group, group_last_index(group).v) > s->durable_term;
}

/* The first look after a start: what was durable is there, or rot took it and
 * the replica knows. */
static void check_recovered(struct probe *p, struct seen_group *g, int b,
                            const struct group *group, struct seen_replica *s)
{
    bool withholds =
        nemesis_rots(p->world, b) && proof_lacks_entries(&group->proof);
    if (s->starts != 0) {
        uint64_t last = group_last_index(group).v;
        uint64_t at = s->durable;
        bool gone = last < at || (at >= group->table.first &&
                                  group_term_at(group, at) != s->durable_term);
        if (gone && !withholds && !was_replaced(g, group, s)) {
            fail(p, g, b,
                 "what was durable is gone: index %llu term %llu, last %llu",
                 (unsigned long long)at, (unsigned long long)s->durable_term,
                 (unsigned long long)last);
        }
        if (group->term < s->voted_term ||
            (group->term == s->voted_term && group->vote != s->voted)) {
            fail(p, g, b, "the vote of term %llu is gone",
                 (unsigned long long)s->voted_term);
        }
    }
    s->starts = sim_node_starts(p->world->brokers[b].node);
    s->group = group;
    s->opened_ns = sim_now_ns(p->world->sim);
    s->term = s->last = s->last_term = s->commit = s->applied = 0;
    s->led_term = 0;
    s->ready = false;
    s->watermark = s->stable = 0;
    s->checked = group->settled;
}

static void check_rules(struct probe *p, struct seen_group *g, int b,
                        const struct group *group, uint64_t last,
                        uint64_t commit)
{
    uint64_t durable = group->durable;
    if (last < durable || durable < commit || commit < group->applied ||
        group->applied < group->settled) {
        fail(p, g, b,
             "rules of the store: last %llu durable %llu commit %llu "
             "applied %llu settled %llu",
             (unsigned long long)last, (unsigned long long)durable,
             (unsigned long long)commit, (unsigned long long)group->applied,
             (unsigned long long)group->settled);
    }
}

/* `written`: the shard's log has new records. Without any no group's entries
 * are others than before; looking them up costs most of all of this. */
/* Whoever gets an id that another had could have promised something by it. */
static void check_id(struct probe *p, const struct seen_group *g, int b,
                     replica_id id)
{
    struct seen_id *seen = NULL;
    if (partition_id_equal(&g->id, &GROUP_METADATA)) {
        return; /* it has ids of its own */
    }
    HASH_FIND(hh, p->ids, &id, sizeof id, seen);
    if (seen == NULL) {
        seen = calloc(1, sizeof *seen);
        seen->id = id;
        seen->of = g->id;
        seen->broker = b;
        HASH_ADD(hh, p->ids, id, sizeof seen->id, seen);
    } else if (seen->broker != b || !partition_id_equal(&seen->of, &g->id)) {
        fail(p, g, b, "replica %llu was another one's, on b%d",
             (unsigned long long)id, seen->broker);
    }
}

static void check_replica(struct probe *p, struct seen_group *g, int b,
                          const struct group *group, bool written)
{
    struct seen_replica *s = &g->seen[b];
    unsigned starts = sim_node_starts(p->world->brokers[b].node);
    if (s->self != group->creation.self) { /* it left, and came back empty */
        *s = (struct seen_replica){.self = group->creation.self};
        check_id(p, g, b, s->self);
    }
    bool was_reset = s->unusable && proof_files_are_usable(&group->proof);
    if (s->starts != starts || s->group != group || was_reset) {
        check_recovered(p, g, b, group, s);
    }
    s->unusable = !proof_files_are_usable(&group->proof);
    s->closed = false;
    g->writes[b].n = 0;
    uint64_t last = group_last_index(group).v;
    uint64_t last_term =
        written || last != s->last ? group_term_at(group, last) : s->last_term;
    if (last != s->last || last_term != s->last_term) {
        check_log(p, g, b, group, last, s->last);
        s->last = last;
        s->last_term = last_term;
    }
    uint64_t commit = group_commit_index(group).v;
    check_rules(p, g, b, group, last, commit);
    if (group->durable != s->durable) {
        s->durable = group->durable;
        s->durable_term = group_term_at(group, s->durable);
    }
    if (group->term < s->term || commit < s->commit ||
        group->applied < s->applied) {
        fail(p, g, b, "term, commit or applied went back");
    }
    s->term = group->term;
    s->applied = group->applied;
    check_vote(p, g, b, group, s);
    if (group->raft.state == RAFT_LEADER) {
        check_leader(p, g, b, group, s);
        if (group->raft.current_term == g->newest_term) {
            note_members(g, group);
        }
    }
    check_named_leader(p, g, b, group);
    if (commit != s->commit) {
        s->commit = commit;
        check_commit(p, g, b, group, s, commit);
    }
    check_watermark(p, g, b, group, s);
}

/* ---- one broker ---------------------------------------------------------- */
static void check_memory(struct probe *p, struct whole_broker *b)
{
    size_t bytes = sim_node_bytes(b->node);
    if (bytes > p->world->result.broker_bytes_max) {
        p->world->result.broker_bytes_max = bytes;
    }
    if (bytes > p->world->plan.memory_max) {
        sim_fail(p->world->sim, "b%d holds %zu bytes", b->at, bytes);
    }
}

/* A broker that stops cleanly can fsync an entry, acknowledge it and close the
 * replica in one event. The probe therefore notes each entry's WAL position
 * while the replica is open. */
static void note_writes(struct seen_writes *w, const struct group *group)
{
    w->first = group->durable + 1;
    w->n = group_last(group) - group->durable;
    w->list = grown(w->list, (w->n + 1) * sizeof *w->list);
    for (uint64_t i = 0; i < w->n; i++) {
        const struct entry_slot *slot =
            entry_table_at(&group->table, w->first + i);
        w->list[i] = (struct seen_write){slot->place.position, slot->term};
    }
}

/* Counts the entries that the WAL fsynced in the event that closed their
 * replica. A later fsync cannot have been acknowledged. check_recovered looks
 * for these entries after the restart. */
static void note_closed(struct probe *p, const struct whole_broker *b)
{
    for (struct seen_group *g = p->groups; g != NULL; g = g->hh.next) {
        struct seen_replica *s = &g->seen[b->at];
        const struct seen_writes *w = &g->writes[b->at];
        if (s->starts != sim_node_starts(b->node) || s->closed) {
            continue;
        }
        struct raft_host *host = broker_shard(b->broker, s->shard)->host;
        const struct group *group =
            host == NULL ? NULL : raft_host_find(host, &g->id);
        s->closed = group == NULL || group->life != GROUP_OPEN;
        for (uint64_t i = 0; s->closed && host != NULL && i < w->n &&
                             w->list[i].position <= host->durable;
             i++) {
            s->durable = w->first + i;
            s->durable_term = w->list[i].term;
        }
    }
}

void probe_event(void *world, struct sim_node *node)
{
    struct world *w = world;
    struct whole_broker *b = NULL;
    for (int i = 0; i < w->plan.n_brokers; i++) {
        if (w->brokers[i].node == node) {
            b = &w->brokers[i];
        }
    }
    if (b == NULL || b->broker == NULL || !sim_node_up(node)) {
        return;
    }
    if (b->stopping) {
        note_closed(w->probe, b);
    }
    for (unsigned k = 0; k < broker_n_shards(b->broker); k++) {
        const struct broker_shard *shard = broker_shard(b->broker, k);
        if (shard == NULL || shard->host == NULL || shard->host->wal == NULL) {
            continue; /* not begun yet, or all its groups are closed */
        }
        if (image_is_loading(shard->image)) {
            sim_fail(w->sim, "shard %u of b%d runs with a part of the metadata",
                     k, b->at);
        }
        uint64_t position = wal_position(shard->host->wal);
        bool written = position != w->probe->written[b->at][k];
        w->probe->written[b->at][k] = position;
        for (uint32_t i = 0; i < shard->host->n_groups; i++) {
            const struct group *group = shard->host->groups[i];
            if (group->life != GROUP_OPEN) {
                continue; /* its core does not run */
            }
            struct seen_group *g = group_seen(w->probe, b->at, k, i, group);
            check_replica(w->probe, g, b->at, group, written);
            g->seen[b->at].shard = k;
            if (b->stopping) {
                note_writes(&g->writes[b->at], group);
            }
        }
    }
    check_memory(w->probe, b);
}

/* ---- the end ------------------------------------------------------------- */
static const struct group *find_replica(struct world *w, int b,
                                        const struct partition_id *id)
{
    struct broker *broker = w->brokers[b].broker;
    for (unsigned k = 0; broker != NULL && k < broker_n_shards(broker); k++) {
        const struct broker_shard *shard = broker_shard(broker, k);
        struct group *group = shard == NULL || shard->host == NULL
                                  ? NULL
                                  : raft_host_find(shard->host, id);
        if (group != NULL) {
            return group;
        }
    }
    return NULL;
}

static bool group_converged(struct world *w, const struct seen_group *g,
                            char *why, size_t why_size)
{
    int there = 0;
    for (int i = 0; i < g->n_replicas; i++) {
        int b = g->replicas[i];
        const struct group *group = find_replica(w, b, &g->id);
        if (group == NULL) {
            continue;
        }
        there++;
        if (group->life != GROUP_OPEN || group->applied < g->committed ||
            group_last_index(group).v != group->applied) {
            char id[UUID_TEXT_SIZE];
            uuid_format(&g->id.topic, id);
            snprintf(why, why_size,
                     "b%d %s-%d: term %llu last %llu applied %llu of %llu "
                     "settled %llu leader %d",
                     b, id, g->id.partition, (unsigned long long)group->term,
                     (unsigned long long)group_last_index(group).v,
                     (unsigned long long)group->applied,
                     (unsigned long long)g->committed,
                     (unsigned long long)group->settled,
                     (int)group->role.leader);
            return false;
        }
    }
    if (there != 0 && there != g->n_replicas) { /* 0: its topic is gone */
        snprintf(why, why_size, "%d of %d replicas", there, g->n_replicas);
        return false;
    }
    return true;
}

/* How many partitions with leaders it has in this image. */
static int partitions_led(const struct image *image, const char *name,
                          struct uuid *id)
{
    const struct image_topic *t = image_topic(image, name, strlen(name));
    int n = t == NULL ? 0 : t->n_partitions;
    for (int i = 0; i < n; i++) {
        n = t->partitions[i].leader < 0 ? i : n;
    }
    *id = t == NULL ? (struct uuid){{0}} : t->id;
    return n;
}

void probe_topic_everywhere(struct world *w, const char *topic, int partitions)
{
    struct uuid first = {{0}};
    struct uuid id;
    for (int b = 0; b < w->plan.n_brokers; b++) {
        const struct broker *broker = w->brokers[b].broker;
        for (unsigned k = 0; !w->brokers[b].held && k < broker_n_shards(broker);
             k++) {
            int n = partitions_led(broker_shard(broker, k)->image, topic, &id);
            first = uuid_is_zero(&first) ? id : first;
            if (n != partitions || !uuid_equal(&id, &first)) {
                sim_fail(w->sim,
                         "%s was made, but shard %u of b%d has %d of %d "
                         "partitions with leaders, or another topic",
                         topic, k, b, n, partitions);
            }
        }
    }
    w->result.everywhere++;
}

bool probe_moves_over(const struct world *w, char *why, size_t why_size)
{
    for (int b = 0; b < w->plan.n_brokers; b++) {
        const struct broker *broker = w->brokers[b].broker;
        for (unsigned k = 0; broker != NULL && k < broker_n_shards(broker);
             k++) {
            const struct broker_shard *shard = broker_shard(broker, k);
            const struct image_move *const *moves = NULL;
            int n = shard == NULL || shard->image == NULL
                        ? 0
                        : image_moves(shard->image, &moves);
            if (n > 0) {
                char id[UUID_TEXT_SIZE];
                uuid_format(&moves[0]->id.topic, id);
                snprintf(why, why_size, "b%d: %d partitions move, %s-%d", b, n,
                         id, (int)moves[0]->id.partition);
                return false;
            }
        }
    }
    return true;
}

void probe_explain(struct world *w)
{
    struct seen_group *g = NULL;
    struct seen_group *next = NULL;
    char why[256];
    HASH_ITER(hh, w->probe->groups, g, next)
    {
        for (int b = 0; b < w->plan.n_brokers; b++) {
            const struct group *r = find_replica(w, b, &g->id);
            if (r == NULL || group_converged(w, g, why, sizeof why)) {
                continue;
            }
            struct group_change change = group_change(r);
            fprintf(stderr,
                    "b%d replica %llu: state %d term %llu last %llu commit "
                    "%llu, waits %d for %llu, members:",
                    b, (unsigned long long)r->creation.self, (int)r->raft.state,
                    (unsigned long long)r->term,
                    (unsigned long long)group_last_index(r).v,
                    (unsigned long long)group_commit_index(r).v,
                    (int)change.wait, (unsigned long long)change.who);
            for (int i = 0; i < r->members.n; i++) {
                fprintf(stderr, " %llu@b%d/%d",
                        (unsigned long long)r->members.list[i].id,
                        (int)r->members.list[i].node - 1,
                        (int)r->members.list[i].role);
            }
            fprintf(stderr, "\n");
        }
    }
}

bool probe_converged(struct world *w, char *why, size_t why_size)
{
    struct seen_group *g = NULL;
    struct seen_group *next = NULL;
    HASH_ITER(hh, w->probe->groups, g, next)
    {
        if (!group_converged(w, g, why, why_size)) {
            return false;
        }
    }
    return true;
}

int64_t probe_watermark(const struct world *w, const struct uuid *topic,
                        int partition)
{
    struct partition_id id = {.topic = *topic, .partition = partition};
    struct seen_group *g = NULL;
    HASH_FIND(hh, w->probe->groups, &id, sizeof id, g);
    return g == NULL ? -1 : g->watermark;
}

uint64_t probe_opened_ns(const struct world *w, const char *topic,
                         int partition, int broker)
{
    const struct image *image = probe_image(w);
    const struct image_topic *t =
        image == NULL ? NULL : image_topic(image, topic, strlen(topic));
    if (t == NULL) {
        return sim_now_ns(w->sim); /* no broker runs that knows it */
    }
    struct partition_id id = {.topic = t->id, .partition = partition};
    struct seen_group *g = NULL;
    HASH_FIND(hh, w->probe->groups, &id, sizeof id, g);
    return g == NULL ? 0 : g->seen[broker].opened_ns;
}

uint64_t probe_leader(const struct world *w, const struct uuid *topic,
                      int partition, int *leader)
{
    struct partition_id id = {.topic = *topic, .partition = partition};
    struct seen_group *g = NULL;
    HASH_FIND(hh, w->probe->groups, &id, sizeof id, g);
    *leader =
        g == NULL || g->newest_term == 0 ? -1 : g->leaders[g->newest_term] - 1;
    if (*leader >= 0 && !(g->seen[*leader].ready &&
                          g->seen[*leader].led_term == g->newest_term)) {
        *leader = -1;
    }
    return g == NULL ? 0 : g->newest_term;
}

int probe_replicas(const struct world *w, const struct uuid *topic,
                   int partition, int out[BROKERS_MAX])
{
    struct partition_id id = {.topic = *topic, .partition = partition};
    struct seen_group *g = NULL;
    HASH_FIND(hh, w->probe->groups, &id, sizeof id, g);
    for (int i = 0; g != NULL && i < g->n_replicas; i++) {
        out[i] = g->replicas[i];
    }
    return g == NULL ? 0 : g->n_replicas;
}

const struct image *probe_image(const struct world *w)
{
    const struct image *newest = NULL;
    for (int b = 0; b < w->plan.n_brokers; b++) {
        if (!w->brokers[b].ready) {
            continue;
        }
        const struct image *image =
            broker_shard(w->brokers[b].broker, 0)->image;
        if (newest == NULL ||
            image_version(image).v > image_version(newest).v) {
            newest = image;
        }
    }
    return newest;
}

bool probe_is_empty(const struct whole_broker *b)
{
    for (unsigned k = 0; b->ready && k < broker_n_shards(b->broker); k++) {
        if (HASH_COUNT(broker_shard(b->broker, k)->partitions) > 0) {
            return false;
        }
    }
    return b->ready;
}

bool probe_compacts(const struct whole_broker *b)
{
    for (unsigned k = 0; b->broker != NULL && k < broker_n_shards(b->broker);
         k++) {
        const struct broker_shard *shard = broker_shard(b->broker, k);
        const struct partition_shard *of =
            shard == NULL ? NULL : shard->partitions_of;
        if (of != NULL &&
            (of->compaction.current != NULL || of->refetch.current != NULL)) {
            return true;
        }
    }
    return false;
}

void probe_wiped(struct world *w, int broker)
{
    struct seen_group *g = NULL;
    struct seen_group *next = NULL;
    HASH_ITER(hh, w->probe->groups, g, next)
    {
        struct seen_replica *s = &g->seen[broker];
        g->lost[broker] =
            (struct seen_disk){s->self, s->durable, s->durable_term};
        *s = (struct seen_replica){.self = 0};
    }
}

/* A voter that is left and has applied all that anybody has, if possible the
 * leader, whose log may grow still; -1: none. */
static int survivor_of(const struct seen_group *g, unsigned lost, int *n_left)
{
    int found = -1;
    *n_left = 0;
    for (int i = 0; i < g->voters.n; i++) {
        int b = g->voters.list[i].broker;
        const struct seen_replica *s = &g->seen[b];
        if ((lost & 1u << b) != 0) {
            continue;
        }
        ++*n_left;
        if (s->self == g->voters.list[i].id && s->applied >= g->committed &&
            (found < 0 || s->led_term == g->newest_term)) {
            found = b;
        }
    }
    return found;
}

bool probe_survives(const struct world *w, unsigned lost, int *alone)
{
    *alone = -1;
    for (const struct seen_group *g = w->probe->groups; g != NULL;
         g = g->hh.next) {
        int n_left = 0;
        int survivor = survivor_of(g, lost, &n_left);
        if (survivor < 0 && !eraser_deletes(w, &g->id.topic)) {
            return false;
        }
        if (!partition_id_equal(&g->id, &GROUP_METADATA)) {
            continue;
        }
        for (int b = 0; b < w->plan.n_brokers; b++) {
            if (g->seen[b].last > g->committed) {
                return false; /* its voters may be changing */
            }
        }
        *alone = n_left > g->voters.n / 2 ? -1 : survivor;
    }
    return true;
}

bool probe_lacks_majority(const struct world *w, unsigned lost)
{
    for (const struct seen_group *g = w->probe->groups; g != NULL;
         g = g->hh.next) {
        int n_left = 0;
        (void)survivor_of(g, lost, &n_left);
        if (n_left <= g->voters.n / 2) {
            return true;
        }
    }
    return false;
}

bool probe_misses_disks(const struct world *w)
{
    for (const struct seen_group *g = w->probe->groups; g != NULL;
         g = g->hh.next) {
        if (eraser_deletes(w, &g->id.topic)) {
            continue;
        }
        for (int i = 0; i < g->voters.n; i++) {
            if (g->voters.list[i].id !=
                g->seen[g->voters.list[i].broker].self) {
                return true;
            }
        }
    }
    return false;
}

struct probe *probe_new(struct world *w)
{
    struct probe *p = calloc(1, sizeof *p);
    p->world = w;
    return p;
}

static void group_free_seen(struct seen_group *g)
{
    seen_log_free(&g->log);
    free(g->entries);
    free(g->leaders);
    for (int b = 0; b < BROKERS_MAX; b++) {
        free(g->writes[b].list);
    }
    free(g);
}

void probe_free(struct probe *p)
{
    struct seen_group *g = NULL;
    struct seen_group *next = NULL;
    HASH_ITER(hh, p->groups, g, next)
    {
        HASH_DEL(p->groups, g);
        group_free_seen(g);
    }
    struct seen_id *id, *after;
    HASH_ITER(hh, p->ids, id, after)
    {
        HASH_DEL(p->ids, id);
        free(id);
    }
    for (int b = 0; b < BROKERS_MAX; b++) {
        for (int k = 0; k < SHARDS_MAX; k++) {
            free(p->cache[b][k]);
        }
    }
    free(p);
}
