/* Keeps mirrored records from naming other schemas than on their source.
 *
 * If both clusters have a registry, and the link does not mirror the schemas
 * topic, each round reads the new records of both, and compares their ids. If
 * they differ, no new topic is mirrored. An existing mirror continues, because
 * its records may be the only copy, but it cannot be promoted. */
#include <stdio.h>

#include "base/assert.h"
#include "base/env/env_thread.h"
#include "base/mem.h"
#include "client/leaders.h"
#include "metadata/registry/registry_topic.h"
#include "net/links/schema_comparer.h"
#include "net/links/sync_impl.h"
#include "schema/fetch.h"
#include "schema/list_offsets.h"

#define FETCH_VERSION_MIN 4
#define FETCH_VERSION_MAX 12 /* the last with topic names */
#define FETCH_BYTES (1 << 20)
#define LIST_OFFSETS_VERSION_MIN 2
#define LIST_OFFSETS_VERSION_MAX 7
#define EARLIEST_OFFSET (-2)
#define DIVERGED ".diverged-"

struct schemas_log {
    char name[TOPIC_NAME_MAX + 1];
    struct uuid id; /* zero for a local topic that does not exist yet */
    int64_t next;
    int64_t end; /* the high watermark in this round; -1 until it is known */
};

/* Lives from round to round. While `call` is set, a worker uses it. */
struct schema_sync {
    struct link_sync *sync;
    struct registry_pair *pair;
    struct schemas_log logs[REGISTRY_SIDES];
    enum registry_side side; /* being read; REGISTRY_SIDES: both are read */
    node_id source_leader;
    bool is_compared; /* no record has come since the last comparison */
    struct env_work work;
    struct buffer batches;
    int64_t applied; /* the worker's result */
    struct round_call *call;
    bool abandoned; /* the end of the work frees it */
};

/* ---- life cycle ---------------------------------------------------------- */
void link_sync_set_comparer(struct link_sync *sync,
                            const struct schema_comparer *comparer)
{
    sync->comparer = comparer;
}

static void schema_sync_free(struct schema_sync *c)
{
    c->sync->comparer->close(c->pair);
    buffer_free(&c->batches);
    mem_free(c);
}

void schemas_forget(struct link_task *task)
{
    struct schema_sync *c = task->schemas;
    task->schemas = NULL;
    if (c != NULL && c->call != NULL) {
        c->abandoned = true;
    } else if (c != NULL) {
        schema_sync_free(c);
    }
}

void schemas_cancel(struct survey *s)
{
    if (s->schemas.is_working) {
        schemas_forget(s->task);
    }
}

/* ---- on the worker ------------------------------------------------------- */
static void run_work(struct env_work *work)
{
    struct schema_sync *c = work->arg;
    const struct schema_comparer *comparer = c->sync->comparer;
    if (c->side == REGISTRY_SIDES) {
        comparer->compare(c->pair);
    } else {
        c->applied =
            comparer->apply(c->pair, c->side, c->batches.data, c->batches.size);
    }
}

static void on_work_ended(struct env_work *work)
{
    struct schema_sync *c = work->arg;
    struct link_sync *sync = c->sync;
    struct round_call *call = c->call;
    c->call = NULL;
    buffer_free(&c->batches);
    if (c->abandoned) {
        schema_sync_free(c);
    } else {
        survey_of(call->round)->schemas.is_working = false;
        round_end_work(call);
    }
    link_sync_work_ended(sync);
}

static void begin_work(struct survey *s, void (*done)(struct round_call *call))
{
    struct schema_sync *c = s->task->schemas;
    ASSERT(c->call == NULL);
    c->call = round_call_new(&s->round, done, NULL);
    c->work =
        (struct env_work){.run = run_work, .done = on_work_ended, .arg = c};
    s->schemas.is_working = true;
    s->sync->n_works++;
    round_begin_work(c->call);
    env_read_submit(s->round.shard->env, &c->work);
}

/* ---- reading both topics ------------------------------------------------- */
static void read_next(struct survey *s);

static void fail(struct survey *s, const char *why)
{
    const struct schema_sync *c = s->task->schemas;
    s->schemas.failure = survey_text(
        s, "the schemas in %s on %s cannot be read (%.100s)",
        c->logs[c->side].name,
        c->side == REGISTRY_OF_SOURCE ? "the source" : "this cluster", why);
}

static void on_compared(struct round_call *call)
{
    survey_of(call->round)->task->schemas->is_compared = true;
}

static void on_applied(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct schema_sync *c = s->task->schemas;
    struct schemas_log *log = &c->logs[c->side];
    if (c->applied <= log->next) {
        fail(s, c->applied < 0 ? "too large" : "invalid record batch");
        return;
    }
    log->next = c->applied;
    read_next(s);
}

static void send_to_leader(struct round_call *call, int16_t api,
                           int8_t min_version, int8_t max_version,
                           const void *request)
{
    const struct schema_sync *c = survey_of(call->round)->task->schemas;
    if (c->side == REGISTRY_OF_SOURCE) {
        round_send_source(call, c->source_leader, api, min_version, max_version,
                          request);
    } else {
        round_send_local(call, -1, api, max_version, request);
    }
}

static void on_start(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct schema_sync *c = s->task->schemas;
    const struct list_offsets_response *r = call->response;
    if (r != NULL && r->n_topics == 1 && r->topics->n_partitions == 1 &&
        r->topics->partitions->error_code == KAFKA_NONE &&
        r->topics->partitions->offset > 0) {
        c->logs[c->side].next = r->topics->partitions->offset;
        read_next(s);
    } else {
        fail(s, "its start offset is unknown");
    }
}

static void find_start(struct survey *s)
{
    const struct schema_sync *c = s->task->schemas;
    struct round_call *call = round_call_new(&s->round, on_start, NULL);
    const struct list_offsets_request_partition partition = {
        .current_leader_epoch = -1, .timestamp = EARLIEST_OFFSET};
    const struct list_offsets_request_topic topic = {
        .name = wire_str_of(arena_strdup(&call->arena, c->logs[c->side].name)),
        .partitions = arena_copy(&call->arena, &partition, sizeof partition),
        .n_partitions = 1};
    const struct list_offsets_request r = {
        .replica_id = -1,
        .topics = arena_copy(&call->arena, &topic, sizeof topic),
        .n_topics = 1};
    send_to_leader(call, API_LIST_OFFSETS, LIST_OFFSETS_VERSION_MIN,
                   LIST_OFFSETS_VERSION_MAX,
                   arena_copy(&call->arena, &r, sizeof r));
}

static void on_fetched(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct schema_sync *c = s->task->schemas;
    struct schemas_log *log = &c->logs[c->side];
    const struct fetch_response *r = call->response;
    const struct fetch_response_partition *p =
        r != NULL && r->n_responses == 1 && r->responses->n_partitions == 1
            ? r->responses->partitions
            : NULL;
    if (p == NULL) {
        fail(s, r == NULL ? call->why : kafka_error_name(r->error_code));
    } else if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE && log->next == 0) {
        find_start(s);
    } else if (p->error_code != KAFKA_NONE) {
        fail(s, kafka_error_name(p->error_code));
        s->schemas.is_denied =
            p->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED;
        if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE) {
            schemas_forget(s->task); /* the next round reads both again */
        }
    } else if (p->records.n > 0) {
        log->end = log->end < 0 ? p->high_watermark : log->end;
        c->is_compared = false;
        buffer_append(&c->batches, p->records.p, (size_t)p->records.n);
        begin_work(s, on_applied);
    } else if (log->next < p->high_watermark) {
        fail(s, "the response has no records");
    } else {
        log->end = log->next;
        read_next(s);
    }
}

static void fetch(struct survey *s)
{
    const struct schema_sync *c = s->task->schemas;
    const struct schemas_log *log = &c->logs[c->side];
    struct round_call *call = round_call_new(&s->round, on_fetched, NULL);
    const struct fetch_request_partition partition = {
        .current_leader_epoch = -1,
        .fetch_offset = log->next,
        .last_fetched_epoch = -1,
        .log_start_offset = -1,
        .partition_max_bytes = FETCH_BYTES};
    const struct fetch_request_topic topic = {
        .topic = wire_str_of(arena_strdup(&call->arena, log->name)),
        .partitions = arena_copy(&call->arena, &partition, sizeof partition),
        .n_partitions = 1};
    struct fetch_request *r = arena_alloc(&call->arena, sizeof *r);
    fetch_request_init(r);
    r->max_bytes = FETCH_BYTES;
    r->topics = arena_copy(&call->arena, &topic, sizeof topic);
    r->n_topics = 1;
    send_to_leader(call, API_FETCH, FETCH_VERSION_MIN, FETCH_VERSION_MAX, r);
}

static void read_next(struct survey *s)
{
    struct schema_sync *c = s->task->schemas;
    while (c->side < REGISTRY_SIDES && c->logs[c->side].end >= 0 &&
           c->logs[c->side].next >= c->logs[c->side].end) {
        c->side++;
    }
    if (c->side < REGISTRY_SIDES) {
        fetch(s);
    } else if (!c->is_compared) {
        begin_work(s, on_compared);
    }
}

static const char *registry_topic_name(const struct survey *s)
{
    return broker_config_get(broker_static_config(s->round.shard->broker),
                             REGISTRY_TOPIC_KEY);
}

/* A registry creates its topic with its first schema, and then issues the same
 * ids as the source. */
static bool runs_registry(const struct survey *s)
{
    return broker_config_get(broker_static_config(s->round.shard->broker),
                             "schema.registry.listener")[0] != '\0';
}

/* Whether the link copies the source's schemas into this cluster's topic, or
 * begins to in this round. */
static bool mirrors_schemas(const struct survey *s)
{
    const struct sync_topic *t =
        survey_find(s, wire_str_of(registry_topic_name(s)));
    return t != NULL && (t->role != TOPIC_IGNORED ||
                         (!mirror_is_read_only(t->mirror.state) &&
                          t->next.state == MIRROR_ACTIVE));
}

static bool is_log(const struct schemas_log *log, struct wire_str name,
                   const struct uuid *id)
{
    return wire_str_is(name, log->name) && uuid_equal(&log->id, id);
}

static struct schema_sync *schema_sync_new(
    struct link_sync *sync, const struct metadata_response_topic *source,
    const char *local_name, struct uuid local_id)
{
    struct schema_sync *c = mem_zalloc(sizeof *c);
    struct schemas_log *from = &c->logs[REGISTRY_OF_SOURCE],
                       *to = &c->logs[REGISTRY_OF_MIRROR];
    c->sync = sync;
    c->pair = sync->comparer->open();
    snprintf(from->name, sizeof from->name, "%.*s", source->name.n,
             source->name.p);
    snprintf(to->name, sizeof to->name, "%s", local_name);
    from->id = source->topic_id;
    to->id = local_id;
    return c;
}

void schemas_note_source_topic(struct survey *s,
                               const struct metadata_response_topic *source)
{
    if (wire_str_is(source->name, registry_topic_name(s)) ||
        (s->schemas.source == NULL &&
         wire_str_is(source->name, REGISTRY_TOPIC_DEFAULT))) {
        s->schemas.source = source;
    }
}

bool stage_compare_schemas(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    const char *name = registry_topic_name(s);
    const struct metadata_response_topic *source = s->schemas.source;
    const struct image_topic *local =
        image_topic(survey_image(s), name, strlen(name));
    const struct uuid local_id = local != NULL ? local->id : (struct uuid){0};
    const struct schema_sync *old = s->task->schemas;
    bool compares =
        link != NULL && s->sync->comparer != NULL && source != NULL &&
        (local != NULL || runs_registry(s)) && !mirrors_schemas(s) &&
        strcmp(link_setting(link, LINK_UNCHECKED_TOPICS), ".*") != 0;
    if (old != NULL && !(compares &&
                         is_log(&old->logs[REGISTRY_OF_SOURCE], source->name,
                                &source->topic_id) &&
                         is_log(&old->logs[REGISTRY_OF_MIRROR],
                                wire_str_of(name), &local_id))) {
        schemas_forget(s->task);
    }
    if (!compares) {
        return false;
    }
    if (s->task->schemas == NULL) {
        s->task->schemas = schema_sync_new(s->sync, source, name, local_id);
    }
    struct schema_sync *c = s->task->schemas;
    c->side = REGISTRY_OF_SOURCE;
    c->logs[REGISTRY_OF_SOURCE].end = -1;
    c->logs[REGISTRY_OF_MIRROR].end = local != NULL ? -1 : 0;
    c->source_leader = kafka_leader(s->metadata, kafka_partition(source, 0));
    if (c->source_leader < 0) {
        fail(s, kafka_error_name(KAFKA_LEADER_NOT_AVAILABLE));
    } else {
        read_next(s);
    }
    return false;
}

/* ---- the result ---------------------------------------------------------- */
static const char *find_problem(struct survey *s, const struct sync_topic *t)
{
    const struct schema_sync *c = s->task->schemas;
    if (s->schemas.failure != NULL) {
        s->incomplete = s->incomplete || !s->schemas.is_denied;
        return survey_text(s, "%s. The link needs Read and a leader for it",
                           s->schemas.failure);
    }
    ASSERT(c->is_compared);
    const struct schema_mismatch *m =
        s->sync->comparer->mismatch(c->pair, t->name);
    if (m == NULL) {
        return NULL;
    }
    const struct image_link *link = survey_link(s);
    const struct image_topic *own =
        image_topic_by_id(survey_image(s), &c->logs[REGISTRY_OF_MIRROR].id);
    if (link != NULL && link_setting_bool(link, "failback") && own != NULL &&
        image_registry_owns(survey_image(s), own)) {
        return survey_text(s,
                           "%s. Run `flotilla schema release`, so that the "
                           "link can fail back %s too",
                           m->text, own->name);
    }
    if (uuid_is_zero(&c->logs[REGISTRY_OF_MIRROR].id) &&
        strcmp(c->logs[REGISTRY_OF_SOURCE].name,
               c->logs[REGISTRY_OF_MIRROR].name) == 0) {
        return survey_text(s, "%s. Add %s with `flotilla link update --topics`",
                           m->text, c->logs[REGISTRY_OF_SOURCE].name);
    }
    if (m->is_missing) {
        return survey_text(s,
                           "%s. Run `flotilla schema import --from-topic %s "
                           "--from SOURCE`",
                           m->text, c->logs[REGISTRY_OF_SOURCE].name);
    }
    return survey_text(
        s,
        "%s. If no local record needs this registry, run "
        "`flotilla schema release`, add %s to the link, and rebuild it",
        m->text, c->logs[REGISTRY_OF_MIRROR].name);
}

bool stage_check_schemas(struct round *round)
{
    struct survey *s = survey_of(round);
    struct sync_topic *t =
        s->task->schemas != NULL || s->schemas.failure != NULL ? survey_next(s)
                                                               : NULL;
    if (t == NULL) {
        return false;
    }
    bool is_mirror = mirror_is_read_only(t->mirror.state);
    bool is_new =
        t->role == TOPIC_NEW || (!is_mirror && t->next.state == MIRROR_ACTIVE);
    if ((!is_new && t->role != TOPIC_MIRROR) ||
        topic_holds_schemas(broker_static_config(round->shard->broker),
                            t->name) ||
        !survey_selects(s, &s->schemas.checked, wire_str_of(t->name))) {
        return true;
    }
    const char *problem = find_problem(s, t);
    if (problem == NULL) {
        return true;
    }
    survey_notice(s, topic_is_promoted(s, t), "schemas", wire_str_of(t->name),
                  "%s: %s. Or%s " LINK_UNCHECKED_TOPICS ".",
                  is_new ? "Not mirrored" : "Records may be misread", problem,
                  s->schemas.failure == NULL
                      ? ", if the topic uses no such id, add it to"
                      : " set");
    if (is_new) {
        t->role = TOPIC_IGNORED;
        t->next = t->mirror;
    }
    return true;
}

/* The records that a failback has set aside may use schemas that only the
 * schemas topic that it has set aside still has. */
bool stage_report_diverged_schemas(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    const char *prefix = survey_text(s, "%s" DIVERGED, registry_topic_name(s));
    const struct image_topic *const *topics;
    int n = image_topics(survey_image(s), &topics);
    int at = image_topics_place(survey_image(s), prefix);
    if (link != NULL && link_setting_bool(link, "failback") && at < n &&
        strncmp(topics[at]->name, prefix, strlen(prefix)) == 0) {
        survey_notice(s, false, "topic", wire_str_of(topics[at]->name),
                      "Diverged records may use schemas that only this topic "
                      "has. Run `flotilla schema import --from-topic %s --from "
                      "THIS_CLUSTER -b SOURCE`, and then delete it.",
                      topics[at]->name);
    }
    return false;
}
