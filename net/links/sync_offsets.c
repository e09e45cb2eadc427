/* Copies the committed offsets of groups. They are committed as an
 * administrator would, so a coordinator rejects them while a group has members.
 * Each is clamped to the mirror's committed log when it is written, which
 * leaves nothing to correct at a failover. */
#include "net/links/sync_offsets.h"

#include <stdlib.h>

#include "base/mem.h"
#include "schema/find_coordinator.h"
#include "schema/list_groups.h"
#include "schema/offset_commit.h"
#include "schema/offset_fetch.h"

#define BATCH_GROUPS 20
/* A source with this version of Metadata takes several groups per OffsetFetch.
 */
#define METADATA_WITH_BATCHES 12
/* An unchanged offset is committed again at this interval, so that it does not
 * expire as soon as its topic is promoted. */
#define REFRESH_MS 3600000

/* ---- what was synced before ---------------------------------------------- */
static uint64_t offset_key(const struct sync_group *g,
                           const struct sync_offset *o)
{
    return fingerprint_add(partition_fingerprint(o->partition), g->id.p,
                           (size_t)g->id.n);
}

void synced_offsets_clear(struct link_task *task)
{
    HASH_CLEAR(hh, task->offsets);
    arena_free(&task->offsets_arena);
}

static struct synced_offset *synced_offset(struct link_task *task, uint64_t key)
{
    struct synced_offset *found;
    HASH_FIND(hh, task->offsets, &key, sizeof key, found);
    if (found != NULL) {
        return found;
    }
    if (task->offsets_arena.used > 2 * LIMIT_LINK_GROUP_BYTES) {
        /* Clear the table, because at this size many of its entries belong to
         * deleted groups. */
        synced_offsets_clear(task);
    }
    found = arena_alloc(&task->offsets_arena, sizeof *found);
    *found = (struct synced_offset){.key = key, .offset = -1, .sent = -1};
    HASH_ADD(hh, task->offsets, key, sizeof key, found);
    return found;
}

/* ---- reading the source -------------------------------------------------- */
static bool reserve(struct survey *s, size_t bytes)
{
    bool had_room = s->group_bytes <= LIMIT_LINK_GROUP_BYTES;
    s->group_bytes += bytes;
    if (had_room && s->group_bytes > LIMIT_LINK_GROUP_BYTES) {
        s->incomplete = true;
        survey_notice(
            s, true, "groups", WIRE_NULL_STR,
            "Some groups are not synced: their offsets exceed %d MiB. "
            "Narrow the link's pattern of groups.",
            (int)(LIMIT_LINK_GROUP_BYTES >> 20));
    }
    return s->group_bytes <= LIMIT_LINK_GROUP_BYTES;
}

bool offsets_reserve(struct survey *s, const struct sync_group *g, int n)
{
    return reserve(s, (size_t)n * (sizeof *g->offsets + (size_t)g->id.n));
}

static void on_groups(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct list_groups_response *r = call->response;
    if (r == NULL || r->error_code != KAFKA_NONE) {
        s->incomplete = true;
        survey_notice(s, true, "groups", WIRE_NULL_STR,
                      "Cannot list the groups of source broker %d: %s",
                      call->source.node,
                      r == NULL ? call->why : kafka_error_name(r->error_code));
    }
    if (r == NULL || r->n_groups <= 0 ||
        !reserve(s, (size_t)r->n_groups * sizeof *s->groups +
                        call->source.response_size)) {
        return;
    }
    s->groups = mem_realloc(
        s->groups, (size_t)(s->n_groups + r->n_groups) * sizeof *s->groups);
    for (int i = 0; i < r->n_groups; i++) {
        struct wire_str state = r->groups[i].group_state;
        s->groups[s->n_groups++] = (struct sync_group){
            .id = survey_copy(s, r->groups[i].group_id),
            .coordinator = call->source.node,
            .is_share = wire_str_is(r->groups[i].protocol_type, "share"),
            .has_members = state.n > 0 && !wire_str_is(state, "Empty") &&
                           !wire_str_is(state, "Dead")};
    }
}

static void on_permissions(struct round_call *call)
{
    const struct metadata_response *r = call->response;
    if (r != NULL && r->cluster_authorized_operations >= 0 &&
        (r->cluster_authorized_operations & (1 << ACL_DESCRIBE)) == 0) {
        survey_notice(survey_of(call->round), false, "groups", WIRE_NULL_STR,
                      "Only groups that the link's user may describe are "
                      "synced. Allow it Describe on the source's cluster, so "
                      "that any others are reported.");
    }
}

/* Checks the link user's permissions on the source, because ListGroups silently
 * omits the groups that the user may not see. */
bool stage_check_permissions(struct round *round)
{
    static const struct metadata_request no_topics = {
        .include_cluster_authorized_operations = true};
    if (survey_of(round)->group_filter.include != NULL) {
        round_send_source(round_call_new(round, on_permissions, NULL),
                          KAFKA_ANY_BROKER, API_METADATA, 8, 10, &no_topics);
    }
    return false;
}

bool stage_list_groups(struct round *round)
{
    static const struct list_groups_request all;
    struct survey *s = survey_of(round);
    if (s->group_filter.include == NULL ||
        round->cursor == s->metadata->n_brokers) {
        return false;
    }
    node_id node = s->metadata->brokers[round->cursor++].node_id;
    if (node >= 0) {
        round_send_source(round_call_new(round, on_groups, NULL), node,
                          API_LIST_GROUPS, 0, 4, &all);
    }
    return true;
}

static int by_partition(const void *a, const void *b)
{
    const struct sync_partition *x = ((const struct sync_offset *)a)->partition;
    const struct sync_partition *y = ((const struct sync_offset *)b)->partition;
    return x->topic != y->topic ? x->topic->index - y->topic->index
                                : x->index - y->index;
}

void offsets_sort(struct sync_group *g)
{
    qsort(g->offsets, (size_t)g->n_offsets, sizeof *g->offsets, by_partition);
}

struct sync_offset *offsets_find(const struct sync_group *g,
                                 struct sync_topic *t, int32_t index)
{
    const struct sync_partition partition = {.topic = t, .index = index};
    const struct sync_offset key = {.partition = &partition};
    return t == NULL ? NULL
                     : bsearch(&key, g->offsets, (size_t)g->n_offsets,
                               sizeof key, by_partition);
}

static void group_failed(struct survey *s, const struct sync_group *g,
                         bool blocks, const char *what, const char *why)
{
    s->incomplete = true;
    survey_notice(s, blocks, "group", g->id, "Cannot %s: %s", what, why);
}

static void take_topic(struct survey *s, struct sync_group *g,
                       const struct offset_fetch_response_group_topic *source,
                       struct sync_offset *out)
{
    const struct sync_topic *t = survey_find(s, source->name);
    /* The cost of one offset is at least the length of the group id, because
     * the id is hashed, and may be reported, once per offset. */
    size_t cost = (size_t)g->id.n > sizeof *out ? (size_t)g->id.n : sizeof *out;
    for (int i = 0;
         t != NULL && t->role == TOPIC_MIRROR && i < source->n_partitions;
         i++) {
        const struct offset_fetch_response_group_topic_partition *p =
            &source->partitions[i];
        int32_t index = p->partition_index;
        if (p->error_code != KAFKA_NONE) {
            group_failed(s, g, topic_is_promoted(s, t),
                         "read its offsets on the source",
                         kafka_error_name(p->error_code));
            return;
        }
        if (index >= 0 && index < t->n_local && p->committed_offset >= 0 &&
            reserve(s, cost + (size_t)(p->metadata.n + 1))) {
            out[g->n_offsets++] = (struct sync_offset){
                .partition = &t->partitions[index],
                .source = {p->committed_offset, p->committed_leader_epoch},
                .metadata = survey_copy(s, p->metadata),
                .local = -1};
        }
    }
}

static void take_group(struct survey *s, struct sync_group *g,
                       const struct offset_fetch_response_group *source)
{
    size_t most = 0;
    for (int i = 0; i < source->n_topics; i++) {
        most += (size_t)source->topics[i].n_partitions;
    }
    struct sync_offset *all = mem_alloc((most + 1) * sizeof *all);
    for (int i = 0; i < source->n_topics; i++) {
        take_topic(s, g, &source->topics[i], all);
    }
    qsort(all, (size_t)g->n_offsets, sizeof *all, by_partition);
    g->offsets =
        arena_copy(&s->round.arena, all, (size_t)g->n_offsets * sizeof *all);
    mem_free(all);
}

/* Converts an OffsetFetch response from before version 8 to the current
 * form. */
static const struct offset_fetch_response_group *convert_old(
    struct arena *arena, const struct offset_fetch_response *r)
{
    struct offset_fetch_response_group *g = arena_zalloc(arena, sizeof *g);
    g->error_code = r->error_code;
    g->n_topics = r->n_topics;
    g->topics = arena_array(arena, (size_t)r->n_topics, sizeof *g->topics);
    for (int i = 0; i < r->n_topics; i++) {
        struct offset_fetch_response_group_topic *t = &g->topics[i];
        t->name = r->topics[i].name;
        t->n_partitions = r->topics[i].n_partitions;
        t->partitions =
            arena_array(arena, (size_t)t->n_partitions, sizeof *t->partitions);
        for (int k = 0; k < t->n_partitions; k++) {
            const struct offset_fetch_response_partition *p =
                &r->topics[i].partitions[k];
            t->partitions[k].partition_index = p->partition_index;
            t->partitions[k].committed_offset = p->committed_offset;
            t->partitions[k].committed_leader_epoch = p->committed_leader_epoch;
            t->partitions[k].metadata = p->metadata;
            t->partitions[k].error_code = p->error_code;
        }
    }
    return g;
}

/* Returns the group's part of an OffsetFetch response, or NULL with the reason
 * in *why. */
static const struct offset_fetch_response_group *find_group(
    struct round_call *call, int version, struct wire_str id, const char **why)
{
    const struct offset_fetch_response *r = call->response;
    const struct offset_fetch_response_group *found =
        r != NULL && version < 8 ? convert_old(&call->arena, r) : NULL;
    for (int i = 0; r != NULL && i < r->n_groups && i < BATCH_GROUPS; i++) {
        if (wire_str_equal(r->groups[i].group_id, id)) {
            found = &r->groups[i];
        }
    }
    *why = r == NULL       ? call->why
           : found == NULL ? "no result"
                           : kafka_error_name(found->error_code);
    return found != NULL && found->error_code == KAFKA_NONE ? found : NULL;
}

static void on_source_offsets(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_group **groups = call->item;
    for (int i = 0; i < call->n_items; i++) {
        const char *why;
        const struct offset_fetch_response_group *found =
            find_group(call, call->source.version, groups[i]->id, &why);
        if (found != NULL) {
            take_group(s, groups[i], found);
        } else {
            group_failed(s, groups[i], true, "read its offsets on the source",
                         why);
        }
    }
}

static struct offset_fetch_request *fetch_request(struct arena *arena,
                                                  struct sync_group **groups,
                                                  int n)
{
    struct offset_fetch_request *r = arena_zalloc(arena, sizeof *r);
    r->group_id = groups[0]->id;
    r->n_topics = -1;
    r->n_groups = n;
    r->groups = arena_array(arena, (size_t)n, sizeof *r->groups);
    for (int i = 0; i < n; i++) {
        r->groups[i].group_id = groups[i]->id;
        r->groups[i].n_topics = -1;
    }
    return r;
}

bool stage_read_offsets(struct round *round)
{
    struct survey *s = survey_of(round);
    bool batches = s->metadata_version >= METADATA_WITH_BATCHES;
    struct sync_group *groups[BATCH_GROUPS];
    int n = 0;
    for (int i = 0;
         i < (batches ? BATCH_GROUPS : 1) && round->cursor < s->n_groups; i++) {
        struct sync_group *g = &s->groups[round->cursor];
        if (n > 0 && g->coordinator != groups[0]->coordinator) {
            break;
        }
        round->cursor++;
        round->work++;
        if (!survey_selects(s, &s->group_filter, g->id)) {
            continue;
        }
        if (g->is_share) {
            group_configs_add_share_group(s, g->id);
            share_offsets_read_source(s, g);
            break;
        }
        groups[n++] = g;
    }
    if (n > 0) {
        struct round_call *call =
            round_call_new(round, on_source_offsets, NULL);
        struct offset_fetch_request *r = fetch_request(&call->arena, groups, n);
        call->item = arena_copy(&call->arena, groups, sizeof groups);
        call->n_items = n;
        r->require_stable = s->promotes;
        round_send_source(call, groups[0]->coordinator, API_OFFSET_FETCH,
                          batches ? 8 : 2, batches ? 8 : 7, r);
    }
    return round->cursor < s->n_groups;
}

/* ---- writing ------------------------------------------------------------- */
/* A local FindCoordinator creates __consumer_offsets if necessary. Its response
 * is not needed, because the router finds the coordinator of each commit. */
bool stage_create_offsets_topic(struct round *round)
{
    const struct find_coordinator_request any = {.key = WIRE_STR("link")};
    if (survey_of(round)->n_groups > 0) {
        round_send_local(round_call_new(round, NULL, NULL), -1,
                         API_FIND_COORDINATOR, 3, &any);
    }
    return false;
}

static int16_t commit_error(const struct offset_commit_response *r)
{
    for (int i = 0; i < r->n_topics; i++) {
        for (int k = 0; k < r->topics[i].n_partitions; k++) {
            if (r->topics[i].partitions[k].error_code != KAFKA_NONE) {
                return r->topics[i].partitions[k].error_code;
            }
        }
    }
    return KAFKA_NONE;
}

void offsets_note_written(struct survey *s, const struct sync_group *g,
                          const struct sync_offset *o)
{
    struct synced_offset *synced = synced_offset(s->task, offset_key(g, o));
    synced->offset = o->wanted.offset;
    synced->refresh_ms = g->is_share ? UINT64_MAX : survey_now(s) + REFRESH_MS;
}

static void on_committed(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct sync_group *g = call->item;
    int16_t error = call->response != NULL ? commit_error(call->response)
                                           : (int16_t)KAFKA_REQUEST_TIMED_OUT;
    if (error == KAFKA_NONE || !g->differs) {
        s->n_synced_groups++;
    } else if (error == KAFKA_UNKNOWN_MEMBER_ID) {
        survey_notice(s, g->blocks, "group", g->id,
                      "Its offsets are not synced while it has members in this "
                      "cluster. Stop them, or add it to groups.exclude.");
    } else {
        group_failed(s, g, g->blocks, "commit its offsets",
                     kafka_error_name(error));
    }
    for (int i = 0; i < g->n_offsets && error == KAFKA_NONE; i++) {
        if (g->offsets[i].commits) {
            offsets_note_written(s, g, &g->offsets[i]);
        }
    }
}

static void commit(struct survey *s, struct sync_group *g, int n)
{
    struct round_call *call = round_call_new(&s->round, on_committed, g);
    struct offset_commit_request r;
    struct offset_commit_request_partition *p =
        arena_array(&call->arena, (size_t)n, sizeof *p);
    const struct sync_topic *last = NULL;
    offset_commit_request_init(&r);
    r.group_id = g->id;
    r.topics = arena_array(&call->arena, (size_t)n, sizeof *r.topics);
    for (const struct sync_offset *o = g->offsets;
         o < g->offsets + g->n_offsets; o++) {
        if (!o->commits) {
            continue;
        }
        if (last == NULL || o->partition->topic != last) {
            last = o->partition->topic;
            r.topics[r.n_topics].topic_id = last->id;
            r.topics[r.n_topics++].partitions = p;
        }
        r.topics[r.n_topics - 1].n_partitions++;
        *p++ = (struct offset_commit_request_partition){
            .partition_index = o->partition->index,
            .committed_offset = o->wanted.offset,
            .committed_leader_epoch = o->wanted.epoch,
            .committed_metadata = o->metadata};
    }
    round_send_local(call, -1, API_OFFSET_COMMIT, 10, &r);
}

static void add_clamped(struct survey *s, uint64_t key,
                        struct describe_links_response_clamped_offset clamped)
{
    struct arena *arena = &s->round.arena;
    if (s->clamped == NULL) {
        s->clamped = arena_alloc(arena, LIMIT_LINK_CLAMPED * sizeof clamped);
        s->clamped_keys = arena_alloc(arena, LIMIT_LINK_CLAMPED * sizeof key);
    }
    if (s->n_clamped == LIMIT_LINK_CLAMPED) {
        return;
    }
    s->clamped_keys[s->n_clamped] = key;
    s->clamped[s->n_clamped++] = clamped;
    if (s->n_clamped == LIMIT_LINK_CLAMPED) {
        survey_notice(s, false, "groups", WIRE_NULL_STR,
                      "Only the first %d clamped offsets are listed.",
                      LIMIT_LINK_CLAMPED);
    }
}

static void report_clamped(struct survey *s, const struct sync_group *g,
                           const struct sync_offset *o)
{
    add_clamped(s, offset_key(g, o),
                (struct describe_links_response_clamped_offset){
                    .group_id = g->id,
                    .topic = wire_str_of(o->partition->topic->name),
                    .partition_index = o->partition->index,
                    .source_offset = o->source.offset,
                    .offset = o->wanted.offset});
}

void clamped_offsets_inherit(struct survey *s)
{
    const struct survey *old = s->task->report;
    struct wire_str group = WIRE_NULL_STR, group_copy = WIRE_NULL_STR;
    for (int i = 0; old != NULL && i < old->n_clamped; i++) {
        struct describe_links_response_clamped_offset clamped = old->clamped[i];
        uint64_t key = old->clamped_keys[i];
        if (synced_offset(s->task, key)->round == s->task->round) {
            continue;
        }
        if (clamped.group_id.p != group.p) { /* one copy for all its offsets */
            group = clamped.group_id;
            group_copy = survey_copy(s, group);
        }
        clamped.group_id = group_copy;
        clamped.topic = survey_copy(s, clamped.topic);
        add_clamped(s, key, clamped);
    }
}

static void check_promotion(struct survey *s, const struct sync_group *g,
                            const struct sync_offset *o)
{
    s->fingerprint += fingerprint_add(offset_key(g, o), &o->source.offset,
                                      sizeof o->source.offset);
    if (g->has_members && o->source.offset < o->partition->local->end_offset &&
        s->obstacle == NULL) {
        s->obstacle = survey_text(
            s,
            "Group %.*s has members on the source, and may still commit "
            "offsets "
            "of %s. Stop its consumers, or add it to groups.exclude.",
            g->id.n, g->id.p, o->partition->topic->name);
    }
}

static enum offset_plan decide_offset(struct survey *s, struct sync_group *g,
                                      struct sync_offset *o)
{
    struct synced_offset *synced = synced_offset(s->task, offset_key(g, o));
    bool promoted = topic_is_promoted(s, o->partition->topic);
    synced->round = s->task->round;
    o->wanted = plan_clamp(o->source, o->partition->local);
    if (o->local == synced->sent || o->local == o->wanted.offset) {
        synced->offset = o->local;
    }
    enum offset_plan plan =
        g->is_share ? share_offsets_plan(o, synced)
                    : plan_offset(o->wanted.offset, o->local, synced->offset);
    o->commits = plan == OFFSET_COMMIT || (plan == OFFSET_IN_SYNC &&
                                           survey_now(s) >= synced->refresh_ms);
    if (plan == OFFSET_COMMIT) {
        synced->sent = o->wanted.offset;
        g->differs = true;
        g->blocks = g->blocks || promoted;
    }
    if (plan != OFFSET_KEEP_LOCAL && o->wanted.offset != o->source.offset) {
        report_clamped(s, g, o);
    }
    /* Skip the promotion check for share groups: a record scheduled for later
     * delivery can hold their start offset back for years. */
    if (promoted && !g->is_share) {
        check_promotion(s, g, o);
    }
    return plan;
}

void offsets_write(struct survey *s, struct sync_group *g)
{
    int n_commits = 0;
    bool ahead = false;
    for (struct sync_offset *o = g->offsets; o < g->offsets + g->n_offsets;
         o++) {
        if (o->partition->local == NULL) {
            s->incomplete = true;
        } else if (survey_still_mirrors(s, o->partition->topic)) {
            ahead |= decide_offset(s, g, o) == OFFSET_KEEP_LOCAL;
            n_commits += o->commits;
        }
    }
    if (ahead) {
        survey_notice(
            s, false, "group", g->id,
            "It has committed offsets here that are ahead of the "
            "source's. They are kept; delete them to follow the source.");
    }
    if (n_commits > 0 && g->is_share) {
        share_offsets_reset(s, g, n_commits);
    } else if (n_commits > 0) {
        commit(s, g, n_commits);
    } else {
        s->n_synced_groups++;
    }
}

static void take_local(const struct survey *s, struct sync_group *g,
                       const struct offset_fetch_response_group_topic *local)
{
    struct sync_topic *t = survey_find(s, local->name);
    for (int i = 0; i < local->n_partitions; i++) {
        struct sync_offset *o =
            offsets_find(g, t, local->partitions[i].partition_index);
        if (o != NULL) {
            o->local = local->partitions[i].committed_offset;
        }
    }
}

static void on_local_offsets(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_group *g = call->item;
    const char *why;
    const struct offset_fetch_response_group *found =
        find_group(call, 8, g->id, &why);
    if (found == NULL) {
        group_failed(s, g, true, "read its offsets in this cluster", why);
        return;
    }
    for (int i = 0; i < found->n_topics; i++) {
        take_local(s, g, &found->topics[i]);
    }
    offsets_write(s, g);
}

bool stage_write_offsets(struct round *round)
{
    struct survey *s = survey_of(round);
    if (round->cursor == s->n_groups) {
        return false;
    }
    struct sync_group *g = &s->groups[round->cursor++];
    if (g->n_offsets > 0 && g->is_share) {
        share_offsets_read_local(s, g);
    } else if (g->n_offsets > 0) {
        struct round_call *call = round_call_new(round, on_local_offsets, g);
        round->work += g->n_offsets;
        round_send_local(call, -1, API_OFFSET_FETCH, 8,
                         fetch_request(&call->arena, &g, 1));
    }
    return true;
}
