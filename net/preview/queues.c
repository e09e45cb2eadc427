/* The stage of queues: what the changes do to share groups. A change of a topic
 * can affect any share group, so then all brokers list theirs. For each batch
 * of groups, the stage reads their settings and topics, and then their state in
 * the affected topics. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/hash.h"
#include "net/preview/preview_impl.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/describe_share_state.h"
#include "schema/list_groups.h"

#define LIST_GROUPS_VERSION 5 /* the first with a filter for types */
#define OFFSETS_VERSION 1     /* the first with the lag */
#define DEAD_LETTER_TOPIC "errors.deadletterqueue.topic.name"
#define ORDERING "share.ordering"
#define UNCHECKED \
    "Not all share groups could be checked for the effects of this change"

/* One change that affects a topic or group. */
struct watch {
    struct watch *next;
    struct preview_change *change;
    const char *key;
};

struct watched {
    UT_hash_handle hh;
    struct wire_str name; /* NUL-terminated */
    struct watch *watches;
};

struct queues_stage {
    struct watched *topics, *groups;
    bool incomplete; /* some group could not be checked */
    /* Where the next groups come from: a broker's list, or else `groups`. */
    int broker_at;
    struct watched *group_at;
    /* The groups of one coordinator. `broker` is NULL for a named group. */
    const struct metadata_response_broker *broker;
    const struct list_groups_response *listed;
    int listed_at;
    struct arena list_arena;

    struct wire_str names[PREVIEW_BATCH];
    int n_names;
    const struct describe_configs_response *configs;
    const struct describe_share_group_offsets_response *offsets;
    int offsets_at; /* the next group */
    int topic_at;   /* in the response to DescribeShareState */
    /* The changes that are yet to be assessed for the topic before it. */
    const struct watch *of_topic, *of_group;
    struct arena batch_arena;
};

/* One group's state in one topic. */
struct queue {
    const char *group, *topic;
    const struct describe_share_state_response_topic *state;
};

static struct watched *find(struct watched *all, struct wire_str name)
{
    struct watched *w = NULL;
    if (name.n > 0) {
        HASH_FIND(hh, all, name.p, (size_t)name.n, w);
    }
    return w;
}

static struct watch *watches_of(struct watched *all, struct wire_str name)
{
    struct watched *w = find(all, name);
    return w != NULL ? w->watches : NULL;
}

void preview_watch_jobs(struct preview *p, struct preview_change *c,
                        bool of_group, const char *name, const char *key)
{
    if (name[0] == '\0' || p->options.no_groups) {
        return;
    }
    if (p->queues == NULL) {
        p->queues = arena_zalloc(&p->arena, sizeof *p->queues);
    }
    c->watches_jobs = true;
    struct watched **all = of_group ? &p->queues->groups : &p->queues->topics;
    struct watched *w = find(*all, wire_str_of(name));
    if (w == NULL) {
        w = arena_zalloc(&p->arena, sizeof *w);
        w->name = wire_str_of(arena_strdup(&p->arena, name));
        HASH_ADD_KEYPTR(hh, *all, w->name.p, (size_t)w->name.n, w);
    }
    const struct watch watch = {w->watches, c, key};
    w->watches = arena_copy(&p->arena, &watch, sizeof watch);
}

/* Some errors say that the object is gone, is not the user's concern, or cannot
 * exist in this cluster. They leave no gap. */
static bool succeeded(struct preview *p, int error)
{
    if (error != KAFKA_NONE && error != KAFKA_GROUP_ID_NOT_FOUND &&
        error != KAFKA_INVALID_GROUP_ID &&
        error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION &&
        error != KAFKA_TOPIC_AUTHORIZATION_FAILED &&
        error != KAFKA_GROUP_AUTHORIZATION_FAILED &&
        error != KAFKA_UNSUPPORTED_VERSION) {
        p->queues->incomplete = true;
        preview_add_gap(p, UNCHECKED, (enum kafka_error)error);
    }
    return error == KAFKA_NONE;
}

/* ---- the offsets that a change affects ----------------------------------- */
static int compare_partitions(const void *a, const void *b)
{
    const struct preview_changes_request_partition *x = a, *y = b;
    int names = x->topic.n != y->topic.n || x->topic.n <= 0
                    ? x->topic.n - y->topic.n
                    : memcmp(x->topic.p, y->topic.p, (size_t)x->topic.n);
    return names != 0 ? names
                      : (x->partition_index > y->partition_index) -
                            (x->partition_index < y->partition_index);
}

/* The change affects the offsets below the result. */
static int64_t cut_of(struct preview *p, struct preview_change *c,
                      const char *topic, int32_t partition)
{
    size_t n = (size_t)c->in->n_partitions;
    if (n == 0) {
        return INT64_MAX;
    }
    if (c->sorted == NULL) {
        c->sorted =
            arena_copy(&p->arena, c->in->partitions, n * sizeof *c->sorted);
        for (size_t i = 0; i < n && c->operation == PREVIEW_TRIM_TOPIC; i++) {
            c->sorted[i].topic = c->in->name;
        }
        qsort(c->sorted, n, sizeof *c->sorted, compare_partitions);
    }
    struct preview_changes_request_partition key = {
        .topic = wire_str_of(topic), .partition_index = partition};
    const struct preview_changes_request_partition *found =
        bsearch(&key, c->sorted, n, sizeof key, compare_partitions);
    if (found == NULL) {
        key.partition_index = -1;
        found = bsearch(&key, c->sorted, n, sizeof key, compare_partitions);
    }
    return found == NULL ? 0 : found->offset == -1 ? INT64_MAX : found->offset;
}

/* ---- assessing ----------------------------------------------------------- */
static void assess_order(struct risks *risks, const struct queue *q)
{
    bool ordered = false;
    for (int i = 0; i < q->state->n_partitions; i++) {
        ordered |= q->state->partitions[i].ordered;
    }
    if (ordered) {
        risk_of_new_partitions(risks, q->group);
    }
}

static void assess_queue(struct preview *p, const struct watch *w,
                         const struct queue *q, bool of_group)
{
    struct preview_change *c = w->change;
    const char *resource = of_group ? "group" : "topic";
    const char *name = of_group ? q->group : q->topic;
    struct arena arena = {0};
    struct risks risks = {.arena = &arena, .jobs_key = w->key};
    size_t n = c->operation == PREVIEW_ADD_PARTITIONS
                   ? 0
                   : (size_t)q->state->n_partitions;
    struct risk_jobs *jobs = arena_array(&arena, n, sizeof *jobs);
    for (size_t i = 0; i < n; i++) {
        const struct describe_share_state_response_partition *s =
            &q->state->partitions[i];
        /* A setting of the group drops only the jobs that wait for a retry. */
        bool only_waiting = c->operation == PREVIEW_ALTER_GROUP_CONFIG;
        jobs[i] = (struct risk_jobs){
            .group = q->group,
            .topic = q->topic,
            .partition = s->partition_index,
            .start_offset = s->start_offset,
            .pending = only_waiting ? s->waiting : MAX(s->lag, s->waiting),
            .dead_letters = s->dead_letters,
            .cut = cut_of(p, c, q->topic, s->partition_index)};
        struct risks one = {.arena = &arena, .jobs_key = w->key};
        risk_of_jobs(&one, &jobs[i], 1);
        if (w->key == NULL && c->operation != PREVIEW_DELETE_TOPIC &&
            c->operation != PREVIEW_DELETE_GROUP) {
            preview_add_partition_risk(p, c, resource, name, &jobs[i],
                                       one.first);
        }
    }
    if (c->operation == PREVIEW_ADD_PARTITIONS) {
        assess_order(&risks, q);
    }
    risk_of_jobs(&risks, jobs, n);
    if (!of_group) {
        risk_of_dead_letter_originals(&risks, jobs, n);
    }
    preview_add_risks(p, c, resource, name, risks.first);
    arena_free(&arena);
}

static void assess_dead_letter_topic(struct preview *p, struct wire_str group)
{
    struct queues_stage *s = p->queues;
    struct wire_str topic = preview_config_value(
        preview_configs_of(s->configs, group), DEAD_LETTER_TOPIC);
    for (struct watch *w = watches_of(s->topics, topic); w != NULL;
         w = w->next) {
        if (w->change->operation != PREVIEW_ADD_PARTITIONS) {
            struct risks risks = {.arena = &s->batch_arena, .jobs_key = w->key};
            risk_of_dead_letter_topic(
                &risks, preview_text(&s->batch_arena, group),
                w->change->operation == PREVIEW_DELETE_TOPIC);
            preview_add_risks(p, w->change, "topic", w->change->name,
                              risks.first);
        }
    }
}

/* ---- a batch of groups, from its last step to its first ------------------ */
static void ask_for_state(struct preview *p);
static void begin_batch(struct preview *p);

static struct wire_str current_group(const struct queues_stage *s)
{
    ASSERT(s->offsets_at > 0);
    return s->offsets->groups[s->offsets_at - 1].group_id;
}

static void assess_next_watch(
    struct preview *p, const struct describe_share_state_response_topic *t)
{
    struct queues_stage *s = p->queues;
    bool of_group = s->of_topic == NULL;
    const struct watch **w = of_group ? &s->of_group : &s->of_topic;
    struct arena arena = {0};
    const struct queue q = {preview_text(&arena, current_group(s)),
                            preview_text(&arena, t->name), t};
    assess_queue(p, *w, &q, of_group);
    *w = (*w)->next;
    arena_free(&arena);
}

static void assess_state(struct preview *p)
{
    struct queues_stage *s = p->queues;
    const struct describe_share_state_response *r = p->response;
    if (s->of_topic != NULL || s->of_group != NULL) {
        assess_next_watch(p, &r->topics[s->topic_at - 1]);
        return;
    }
    if (!succeeded(p, (int)p->error) || !succeeded(p, r->error_code) ||
        s->topic_at == r->n_topics) {
        p->next = ask_for_state;
        return;
    }
    const struct describe_share_state_response_topic *t =
        &r->topics[s->topic_at++];
    for (int i = 0; succeeded(p, t->error_code) && i < t->n_partitions; i++) {
        (void)succeeded(p, t->partitions[i].error_code);
    }
    s->of_topic = watches_of(s->topics, t->name);
    s->of_group = watches_of(s->groups, current_group(s));
}

/* Kafka has no DescribeShareState, but its offsets give the unfinished jobs. */
static void read_state(struct preview *p)
{
    struct queues_stage *s = p->queues;
    struct arena *arena = &p->response_arena;
    p->next = assess_state;
    if (p->error != KAFKA_UNSUPPORTED_VERSION) {
        return;
    }
    const struct describe_share_group_offsets_response_group *g =
        &s->offsets->groups[s->offsets_at - 1];
    struct describe_share_state_response *r = arena_zalloc(arena, sizeof *r);
    r->topics = arena_array(arena, (size_t)g->n_topics, sizeof *r->topics);
    for (; r->n_topics < g->n_topics; r->n_topics++) {
        const struct describe_share_group_offsets_response_topic *from =
            &g->topics[r->n_topics];
        struct describe_share_state_response_topic *t = &r->topics[r->n_topics];
        t->name = from->topic_name;
        t->n_partitions = from->n_partitions;
        t->partitions =
            arena_array(arena, (size_t)t->n_partitions, sizeof *t->partitions);
        for (int i = 0; i < t->n_partitions; i++) {
            t->partitions[i] = (struct describe_share_state_response_partition){
                .partition_index = from->partitions[i].partition_index,
                .error_code = from->partitions[i].error_code,
                .start_offset = from->partitions[i].start_offset,
                .lag = from->partitions[i].lag};
        }
    }
    p->error = KAFKA_NONE;
    p->response = r;
}

static void ask_for_state(struct preview *p)
{
    struct queues_stage *s = p->queues;
    if (s->offsets == NULL || s->offsets_at == s->offsets->n_groups) {
        p->next = begin_batch;
        return;
    }
    const struct describe_share_group_offsets_response_group *g =
        &s->offsets->groups[s->offsets_at++];
    assess_dead_letter_topic(p, g->group_id);
    struct describe_share_state_request in;
    describe_share_state_request_init(&in);
    in.group_id = g->group_id;
    in.topics =
        arena_array(&s->batch_arena, (size_t)g->n_topics, sizeof *in.topics);
    bool whole = find(s->groups, g->group_id) != NULL;
    for (int i = 0; succeeded(p, g->error_code) && i < g->n_topics; i++) {
        if (whole || find(s->topics, g->topics[i].topic_name) != NULL) {
            in.topics[in.n_topics++] = g->topics[i].topic_name;
        }
    }
    s->topic_at = 0;
    if (in.n_topics > 0) {
        preview_ask(p,
                    (struct preview_query){.api = API_DESCRIBE_SHARE_STATE,
                                           .request = &in},
                    read_state);
    }
}

static void keep_offsets(struct preview *p)
{
    (void)succeeded(p, (int)p->error);
    p->queues->offsets = p->response;
    p->queues->offsets_at = 0;
    arena_move(&p->queues->batch_arena, &p->response_arena);
    p->next = ask_for_state;
}

static void ask_for_offsets(struct preview *p)
{
    struct queues_stage *s = p->queues;
    const struct describe_share_group_offsets_request in = {
        .groups =
            arena_array(&p->query_arena, (size_t)s->n_names, sizeof *in.groups),
        .n_groups = s->n_names};
    for (int i = 0; i < s->n_names; i++) {
        in.groups[i].group_id = s->names[i];
        in.groups[i].n_topics = -1;
    }
    preview_ask(
        p,
        (struct preview_query){.api = API_DESCRIBE_SHARE_GROUP_OFFSETS,
                               .version = OFFSETS_VERSION,
                               .request = &in,
                               .broker = s->broker,
                               .group = s->broker == NULL ? s->names : NULL},
        keep_offsets);
}

static void keep_configs(struct preview *p)
{
    (void)succeeded(p, (int)p->error);
    p->queues->configs = p->response;
    arena_move(&p->queues->batch_arena, &p->response_arena);
    p->next = ask_for_offsets;
}

static void keep_list(struct preview *p)
{
    struct queues_stage *s = p->queues;
    s->listed = p->response;
    s->listed_at = 0;
    (void)succeeded(p,
                    s->listed != NULL ? s->listed->error_code : (int)p->error);
    arena_free(&s->list_arena);
    arena_move(&s->list_arena, &p->response_arena);
    p->next = begin_batch;
}

static void end_queues(struct preview *p)
{
    for (int i = 0; p->queues->incomplete && i < p->in->n_changes; i++) {
        p->changes[i].out->incomplete |= p->changes[i].watches_jobs;
    }
    preview_end_stage(p);
}

static void begin_batch(struct preview *p)
{
    static const char *const keys[] = {DEAD_LETTER_TOPIC, NULL};
    struct queues_stage *s = p->queues;
    arena_free(&s->batch_arena);
    s->configs = NULL;
    s->n_names = 0;
    while (s->listed != NULL && s->listed_at < s->listed->n_groups &&
           s->n_names < PREVIEW_BATCH) {
        s->names[s->n_names++] = s->listed->groups[s->listed_at++].group_id;
    }
    if (s->n_names > 0) {
        preview_ask_configs(p, NULL, PREVIEW_GROUP, s->names, s->n_names, keys,
                            keep_configs);
    } else if (s->topics != NULL && s->broker_at < p->cluster.n_brokers) {
        const struct wire_str share = WIRE_STR("share");
        const struct list_groups_request in = {
            .types_filter = arena_copy(&p->query_arena, &share, sizeof share),
            .n_types_filter = 1};
        s->broker = &p->cluster.brokers[s->broker_at++];
        preview_ask(p,
                    (struct preview_query){.api = API_LIST_GROUPS,
                                           .version = LIST_GROUPS_VERSION,
                                           .request = &in,
                                           .broker = s->broker},
                    keep_list);
    } else if (s->group_at != NULL) {
        s->names[s->n_names++] = s->group_at->name;
        s->group_at = s->group_at->hh.next;
        p->next = ask_for_offsets;
    } else {
        end_queues(p);
    }
}

void preview_check_queues(struct preview *p)
{
    for (int n = 0; n < 10 * PREVIEW_BATCH && p->at < p->in->n_changes; n++) {
        struct preview_change *c = &p->changes[p->at++];
        bool of_group = c->operation == PREVIEW_DELETE_GROUP ||
                        c->operation == PREVIEW_RESET_OFFSETS ||
                        c->operation == PREVIEW_DELETE_OFFSETS;
        if (of_group || c->operation == PREVIEW_TRIM_TOPIC ||
            c->operation == PREVIEW_DELETE_TOPIC ||
            c->operation == PREVIEW_ADD_PARTITIONS) {
            preview_watch_jobs(p, c, of_group, c->name, NULL);
        }
    }
    if (p->at < p->in->n_changes) {
        return;
    }
    if (p->queues == NULL) {
        preview_end_stage(p);
        return;
    }
    if (p->queues->topics == NULL) {
        p->queues->group_at = p->queues->groups;
    } else {
        (void)succeeded(p, (int)p->cluster_error);
    }
    if (p->queues->topics != NULL && p->options.hides_groups) {
        preview_add_gap(
            p, "Share groups that you may not describe were not checked",
            KAFKA_NONE);
    }
    p->next = begin_batch;
}

void preview_free_queues(struct preview *p)
{
    if (p->queues != NULL) {
        HASH_CLEAR(hh, p->queues->topics);
        HASH_CLEAR(hh, p->queues->groups);
        arena_free(&p->queues->list_arena);
        arena_free(&p->queues->batch_arena);
    }
}

/* ---- the stage of redrives ----------------------------------------------- */
/* Says nothing if the setting cannot be read, because a redrive needs no
 * permission for that. */
static void assess_redrive(struct preview *p)
{
    struct preview_change *c = &p->changes[p->at - 1];
    struct wire_str ordering = preview_config_value(
        preview_configs_of(p->response, c->in->name), ORDERING);
    if (wire_str_is(ordering, "key")) {
        struct risks risks = {.arena = &p->response_arena};
        risk_of_redrive(&risks, c->name);
        preview_add_risks(p, c, "group", c->name, risks.first);
    }
    p->next = preview_check_redrives;
}

void preview_check_redrives(struct preview *p)
{
    static const char *const keys[] = {ORDERING, NULL};
    const struct preview_change *c = preview_next_change(p, PREVIEW_REDRIVE);
    if (c == NULL) {
        preview_end_stage(p);
    } else {
        preview_ask_configs(p, NULL, PREVIEW_GROUP, &c->in->name, 1, keys,
                            assess_redrive);
    }
}
