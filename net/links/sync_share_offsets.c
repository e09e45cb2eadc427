/* Copies the start offsets of share groups. Writing one resets the delivery
 * state of its partition, so every record from there on is pending. A
 * coordinator rejects that while the group has members. */
#include "base/assert.h"
#include "net/links/sync_offsets.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/describe_share_group_offsets.h"

typedef struct describe_share_group_offsets_response_group group_result;
typedef struct describe_share_group_offsets_response_topic topic_result;
typedef struct describe_share_group_offsets_response_partition partition_result;

#define READ_SOURCE "read its start offsets on the source"
#define READ_LOCAL "read its start offsets in this cluster"
#define WRITE_LOCAL "write its start offsets"

static bool is_permanent(int16_t error)
{
    return error == KAFKA_UNSUPPORTED_VERSION ||
           error == KAFKA_GROUP_AUTHORIZATION_FAILED ||
           error == KAFKA_TOPIC_AUTHORIZATION_FAILED ||
           error == KAFKA_GROUP_ID_NOT_FOUND ||
           error == KAFKA_GROUP_MAX_SIZE_REACHED ||
           error == KAFKA_INVALID_GROUP_ID || error == KAFKA_INVALID_REQUEST;
}

/* A promotion waits only for errors that a retry can fix. */
static void report(struct survey *s, const struct sync_group *g, bool blocks,
                   const char *what, int16_t error)
{
    if (error == KAFKA_NON_EMPTY_GROUP) {
        survey_notice(
            s, false, "group", g->id,
            "Its start offsets are not synced while it has members "
            "in this cluster. Stop them, or add it to groups.exclude.");
    } else if (is_permanent(error)) {
        survey_notice(s, false, "group", g->id,
                      "Cannot %s: %s. Reset its offsets before its consumers "
                      "move, or its pending records may be skipped.",
                      what, kafka_error_name(error));
    } else {
        s->incomplete = true;
        survey_notice(s, blocks, "group", g->id,
                      "Cannot %s: %s. Wait, or add it to groups.exclude.", what,
                      kafka_error_name(error));
    }
}

/* ---- reading ------------------------------------------------------------- */
static const void *describe_request(struct round_call *call)
{
    const struct sync_group *g = call->item;
    struct describe_share_group_offsets_request *r =
        arena_zalloc(&call->arena, sizeof *r);
    r->n_groups = 1;
    r->groups = arena_zalloc(&call->arena, sizeof *r->groups);
    r->groups->group_id = g->id;
    r->groups->n_topics = -1;
    return r;
}

/* NULL, with a notice, if the call failed. */
static const group_result *described_group(const struct round_call *call,
                                           const char *what)
{
    const struct describe_share_group_offsets_response *r = call->response;
    int16_t error = KAFKA_NETWORK_EXCEPTION;
    if (r != NULL && r->n_groups == 1) {
        error = r->groups->error_code;
    } else if (call->source.status == ERR_UNSUPPORTED) {
        error = KAFKA_UNSUPPORTED_VERSION;
    }
    if (error != KAFKA_NONE) {
        report(survey_of(call->round), call->item, true, what, error);
        return NULL;
    }
    return r->groups;
}

static struct sync_topic *find_mirror(const struct survey *s,
                                      const topic_result *result)
{
    struct sync_topic *t = survey_find(s, result->topic_name);
    return t != NULL && t->role == TOPIC_MIRROR ? t : NULL;
}

/* The source does not list a partition that was added while the group had no
 * members. All of its records are pending. */
static void take_source(struct survey *s, struct sync_group *g,
                        const struct sync_topic *t, const topic_result *source)
{
    struct sync_offset *all = g->offsets + g->n_offsets;
    int16_t error = KAFKA_NONE;
    for (int i = 0; i < t->n_local; i++) {
        all[i] = (struct sync_offset){
            .partition = &t->partitions[i], .local = -1, .assumed = true};
    }
    for (int i = 0; i < source->n_partitions; i++) {
        const partition_result *p = &source->partitions[i];
        if (p->partition_index >= 0 && p->partition_index < t->n_local) {
            all[p->partition_index].assumed = false;
            all[p->partition_index].source.offset =
                p->error_code == KAFKA_NONE ? p->start_offset : -1;
        }
        if (p->error_code != KAFKA_NONE) {
            error = p->error_code;
        }
    }
    for (int i = 0; i < t->n_local; i++) {
        if (all[i].source.offset >= 0) {
            g->offsets[g->n_offsets++] = all[i];
        }
    }
    if (error != KAFKA_NONE) {
        report(s, g, topic_is_promoted(s, t), READ_SOURCE, error);
    }
}

static void on_source_offsets(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_group *g = call->item;
    const group_result *found = described_group(call, READ_SOURCE);
    int most = 0;
    for (int i = 0; found != NULL && i < found->n_topics; i++) {
        const struct sync_topic *t = find_mirror(s, &found->topics[i]);
        int n = t != NULL ? t->n_local : 0;
        if (!offsets_reserve(s, g, n)) {
            return;
        }
        most += n;
    }
    if (most == 0) {
        return;
    }
    g->offsets = arena_array(&s->round.arena, (size_t)most, sizeof *g->offsets);
    for (int i = 0; i < found->n_topics; i++) {
        const struct sync_topic *t = find_mirror(s, &found->topics[i]);
        if (t != NULL) {
            take_source(s, g, t, &found->topics[i]);
        }
    }
    ASSERT(g->n_offsets <= most);
    offsets_sort(g);
}

void share_offsets_read_source(struct survey *s, struct sync_group *g)
{
    struct round_call *call = round_call_new(&s->round, on_source_offsets, g);
    round_send_source(call, g->coordinator, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
                      1, describe_request(call));
}

/* False, with a notice, if an offset that the round needs is unknown. */
static bool take_local(struct survey *s, struct sync_group *g,
                       const topic_result *local)
{
    struct sync_topic *t = find_mirror(s, local);
    for (int i = 0; i < local->n_partitions; i++) {
        const partition_result *p = &local->partitions[i];
        struct sync_offset *o = offsets_find(g, t, p->partition_index);
        if (o == NULL || o->partition->local == NULL) {
            continue;
        }
        if (p->error_code != KAFKA_NONE) {
            report(s, g, true, READ_LOCAL, p->error_code);
            return false;
        }
        o->local = p->start_offset;
        /* A partition is also unlisted during a reset on the source. */
        if (o->assumed && o->local >= 0) {
            o->source.offset = o->local;
        }
    }
    return true;
}

static void on_local_offsets(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const group_result *found = described_group(call, READ_LOCAL);
    bool known = found != NULL;
    for (int i = 0; known && i < found->n_topics; i++) {
        known = take_local(s, call->item, &found->topics[i]);
    }
    if (known) {
        offsets_write(s, call->item);
    }
}

void share_offsets_read_local(struct survey *s, struct sync_group *g)
{
    struct round_call *call = round_call_new(&s->round, on_local_offsets, g);
    s->round.work += g->n_offsets;
    round_send_local(call, -1, API_DESCRIBE_SHARE_GROUP_OFFSETS, 0,
                     describe_request(call));
}

/* ---- writing ------------------------------------------------------------- */
/* State that this broker did not write may date from before a failover or a
 * redrive, and hide pending records even if its start offset is right. */
enum offset_plan share_offsets_plan(const struct sync_offset *o,
                                    const struct synced_offset *synced)
{
    return synced->refresh_ms == 0
               ? OFFSET_COMMIT
               : plan_offset(o->wanted.offset, o->local, synced->offset);
}

static void on_reset(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct sync_group *g = call->item;
    const struct alter_share_group_offsets_response *r = call->response;
    if (r == NULL) {
        report(s, g, g->blocks, WRITE_LOCAL, KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    int16_t error = r->error_code;
    for (int i = 0; i < r->n_responses; i++) {
        struct sync_topic *t = survey_find(s, r->responses[i].topic_name);
        for (int k = 0; k < r->responses[i].n_partitions; k++) {
            const struct alter_share_group_offsets_response_partition *p =
                &r->responses[i].partitions[k];
            const struct sync_offset *o =
                offsets_find(g, t, p->partition_index);
            if (p->error_code == KAFKA_NONE && o != NULL) {
                offsets_note_written(s, g, o);
            } else if (error == KAFKA_NONE || is_permanent(error)) {
                error = p->error_code;
            }
        }
    }
    if (error == KAFKA_NONE) {
        s->n_synced_groups++;
    } else {
        report(s, g, g->blocks, WRITE_LOCAL, error);
    }
}

void share_offsets_reset(struct survey *s, struct sync_group *g, int n)
{
    struct round_call *call = round_call_new(&s->round, on_reset, g);
    struct alter_share_group_offsets_request r = {.group_id = g->id};
    struct alter_share_group_offsets_request_partition *p =
        arena_array(&call->arena, (size_t)n, sizeof *p);
    const struct sync_topic *last = NULL;
    r.topics = arena_array(&call->arena, (size_t)n, sizeof *r.topics);
    for (const struct sync_offset *o = g->offsets;
         o < g->offsets + g->n_offsets; o++) {
        if (!o->commits) {
            continue;
        }
        if (last == NULL || o->partition->topic != last) {
            last = o->partition->topic;
            r.topics[r.n_topics].topic_name = wire_str_of(last->name);
            r.topics[r.n_topics++].partitions = p;
        }
        r.topics[r.n_topics - 1].n_partitions++;
        *p++ = (struct alter_share_group_offsets_request_partition){
            .partition_index = o->partition->index,
            .start_offset = o->wanted.offset};
    }
    round_send_local(call, -1, API_ALTER_SHARE_GROUP_OFFSETS, 0, &r);
}
