/* What all stages use: the round's table of topics, name filters and notices.
 */
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "coordinator/consumer/topic_pattern.h"
#include "net/links/sync_impl.h"
#include "schema/api_versions.h"

/* Steps of a regular expression: for one name, and per unit of round.work. */
#define PATTERN_STEPS_MAX 1000000
#define PATTERN_STEPS_PER_WORK 500

struct survey *survey_begin(struct link_sync *sync, struct link_task *task,
                            const round_stage *stages,
                            void (*done)(struct round *round))
{
    struct survey *s = mem_zalloc(sizeof *s);
    s->sync = sync;
    s->task = task;
    s->round = (struct round){.shard = sync->shard,
                              .stages = stages,
                              .done = done,
                              .source = task != NULL ? &task->client : NULL,
                              .orphans = &sync->orphans};
    round_begin(&s->round);
    return s;
}

static void name_filter_free(struct name_filter *filter)
{
    if (filter->include != NULL) {
        topic_pattern_free(filter->include);
    }
    if (filter->exclude != NULL) {
        topic_pattern_free(filter->exclude);
    }
}

void survey_free(struct survey *s)
{
    if (s == NULL) {
        return;
    }
    round_cancel(&s->round);
    schemas_cancel(s);
    name_filter_free(&s->schemas.checked);
    name_filter_free(&s->topic_filter);
    name_filter_free(&s->group_filter);
    name_filter_free(&s->config_filter);
    acl_sync_free(s->acls);
    group_configs_free(s);
    commits_free(s);
    HASH_CLEAR(hh, s->by_name);
    arena_free(&s->round.arena);
    mem_free(s->topics);
    mem_free(s->groups);
    mem_free(s);
}

const struct image *survey_image(const struct survey *s)
{
    return s->round.shard->image;
}

struct metadata *survey_metadata(const struct survey *s)
{
    return broker_metadata(s->round.shard->broker);
}

uint64_t survey_now(const struct survey *s)
{
    return env_now_ms(s->round.shard->env);
}

const struct image_link *survey_link(struct survey *s)
{
    const struct image_link *link =
        image_link_by_id(survey_image(s), &s->task->id);
    if (link == NULL) {
        survey_fail(s, "The link was deleted.");
    }
    return link;
}

/* ---- texts --------------------------------------------------------------- */
struct wire_str survey_copy(struct survey *s, struct wire_str text)
{
    if (text.n <= 0) {
        return text.n < 0 ? WIRE_NULL_STR : WIRE_STR("");
    }
    text.p = arena_copy(&s->round.arena, text.p, (size_t)text.n);
    return text;
}

char *checked_cstr(struct arena *arena, struct wire_str text, int32_t max)
{
    if (text.n < 0 || text.n > max ||
        (text.n > 0 && memchr(text.p, '\0', (size_t)text.n) != NULL)) {
        return NULL;
    }
    char *copy = arena_zalloc(arena, (size_t)text.n + 1);
    if (text.n > 0) {
        memcpy(copy, text.p, (size_t)text.n);
    }
    return copy;
}

__attribute__((format(printf, 2, 0))) static const char *format_text(
    struct survey *s, const char *format, va_list args)
{
    char text[LIMIT_FAILURE_REASON];
    vsnprintf(text, sizeof text, format, args);
    for (char *c = text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?';
        }
    }
    return arena_strdup(&s->round.arena, text);
}

const char *survey_text(struct survey *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    const char *text = format_text(s, format, args);
    va_end(args);
    return text;
}

void survey_fail(struct survey *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    s->error = format_text(s, format, args);
    va_end(args);
    s->round.finished = true;
}

void survey_notice(struct survey *s, bool blocks, const char *kind,
                   struct wire_str name, const char *format, ...)
{
    /* Notices about single topics or groups can be many. They leave space for
     * those about the whole link, such as its ACLs. */
    int most = name.n > 0 ? LIMIT_LINK_NOTICES * 3 / 4 : LIMIT_LINK_NOTICES;
    bool fits = s->n_notices < most;
    bool is_obstacle = blocks && s->obstacle == NULL;
    s->n_dropped_notices += !fits;
    if (!fits && !is_obstacle) {
        return;
    }
    va_list args;
    va_start(args, format);
    const struct sync_notice notice = {
        name.n > 0 ? survey_text(s, "%s:%.*s", kind, name.n, name.p) : kind,
        format_text(s, format, args)};
    va_end(args);
    if (fits) {
        s->notices[s->n_notices++] = notice;
    }
    if (is_obstacle) {
        s->obstacle = survey_text(s, "%s: %s", notice.resource, notice.message);
    }
}

/* ---- filters ------------------------------------------------------------- */
static struct topic_pattern *compile(const char *pattern)
{
    return pattern[0] == '\0' ? NULL : topic_pattern_new(wire_str_of(pattern));
}

void name_filter_init(struct name_filter *filter, const char *include,
                      const char *exclude)
{
    *filter = (struct name_filter){compile(include), compile(exclude)};
}

static bool matches(struct survey *s, const struct topic_pattern *pattern,
                    struct wire_str name)
{
    uint64_t steps = 0;
    if (pattern == NULL || name.n <= 0) {
        return false;
    }
    enum pattern_verdict verdict = topic_pattern_test(
        pattern, name.p, (size_t)name.n, &steps, PATTERN_STEPS_MAX);
    s->round.work += (int)(steps / PATTERN_STEPS_PER_WORK);
    if (verdict != PATTERN_MATCHES && verdict != PATTERN_DIFFERS) {
        survey_notice(s, true, "name", name,
                      "A pattern of the link is too complex for this name, and "
                      "counts as not matching. Simplify the pattern.");
    }
    return verdict == PATTERN_MATCHES;
}

bool survey_selects(struct survey *s, const struct name_filter *filter,
                    struct wire_str name)
{
    return matches(s, filter->include, name) &&
           !matches(s, filter->exclude, name);
}

/* ---- topics -------------------------------------------------------------- */
bool topic_is_promoted(const struct survey *s, const struct sync_topic *t)
{
    return s->promotes_link || (t->mirror.state == MIRROR_DRAINING &&
                                uuid_equal(&t->mirror.link, &s->task->id));
}

struct sync_topic *survey_add(struct survey *s, const char *name,
                              const struct image_topic *local, int32_t n_source)
{
    struct arena *arena = &s->round.arena;
    struct sync_topic *t = arena_zalloc(arena, sizeof *t);
    ASSERT(n_source >= 0 && n_source <= LIMIT_TOPIC_PARTITIONS);
    t->name = arena_strdup(arena, name);
    t->index = s->n_topics;
    t->n_source = n_source;
    if (local != NULL) {
        t->id = local->id;
        t->mirror = t->next = local->mirror;
        t->n_local = local->n_partitions;
    }
    int32_t n = t->n_local > n_source ? t->n_local : n_source;
    t->partitions = arena_array(arena, (size_t)n, sizeof *t->partitions);
    for (int32_t i = 0; i < n; i++) {
        t->partitions[i] = (struct sync_partition){
            .topic = t, .index = i, .source_leader = -1, .source_end = -1};
    }
    s->round.work += n / 64;
    /* Grow the array if it is full. Capacities are 0, 1, 3, 7, ...: one less
     * than a power of two. */
    if ((s->n_topics & (s->n_topics + 1)) == 0) {
        s->topics = mem_realloc(s->topics, (2 * (size_t)s->n_topics + 1) *
                                               sizeof(struct sync_topic *));
    }
    s->topics[s->n_topics++] = t;
    HASH_ADD_KEYPTR(hh, s->by_name, t->name, strlen(t->name), t);
    return t;
}

struct sync_topic *survey_find(const struct survey *s, struct wire_str name)
{
    struct sync_topic *t = NULL;
    if (s != NULL && name.n > 0) {
        HASH_FIND(hh, s->by_name, name.p, (size_t)name.n, t);
    }
    return t;
}

struct sync_topic *survey_next(struct survey *s)
{
    return s->round.cursor < s->n_topics ? s->topics[s->round.cursor++] : NULL;
}

/* The position is kept as a name, because topics may be created or deleted
 * between steps. */
const struct image_topic *survey_next_local(struct survey *s)
{
    const struct image_topic *const *topics;
    int n = image_topics(survey_image(s), &topics);
    if (s->round.cursor++ == 0) {
        s->last_name[0] = '\0';
    }
    int at = image_topics_place(survey_image(s), s->last_name);
    at += at < n && strcmp(topics[at]->name, s->last_name) == 0;
    if (at == n) {
        return NULL;
    }
    snprintf(s->last_name, sizeof s->last_name, "%s", topics[at]->name);
    return topics[at];
}

struct round_call *survey_batch(struct survey *s,
                                int (*size)(const struct survey *s,
                                            const struct sync_topic *t),
                                int total,
                                void (*done)(struct round_call *call))
{
    struct sync_topic *topics[LIMIT_METADATA_PART], *t;
    int n = 0;
    while (n < LIMIT_METADATA_PART && total > 0 &&
           (t = survey_next(s)) != NULL) {
        int one = size(s, t);
        if (one > 0) {
            topics[n++] = t;
            total -= one;
        }
    }
    if (n == 0) {
        return NULL;
    }
    struct round_call *call = round_call_new(&s->round, done, NULL);
    call->item = arena_copy(&call->arena, topics,
                            (size_t)n * sizeof(struct sync_topic *));
    call->n_items = n;
    return call;
}

bool survey_still_mirrors(const struct survey *s, const struct sync_topic *t)
{
    const struct image_topic *local =
        image_topic_by_id(survey_image(s), &t->id);
    return t->role == TOPIC_MIRROR && local != NULL &&
           mirror_fetches_from(survey_image(s), &local->mirror) != NULL;
}

void survey_request_features(struct survey *s,
                             void (*done)(struct round_call *call))
{
    struct round_call *call = round_call_new(&s->round, done, NULL);
    const struct api_versions_request r = {
        .client_software_name = WIRE_STR("flotilla"),
        .client_software_version = WIRE_STR("link")};
    round_send_source(call, KAFKA_ANY_BROKER, API_API_VERSIONS, 0, 3,
                      arena_copy(&call->arena, &r, sizeof r));
}

/* FNV-1a, with a shift so that sums of fingerprints do not cancel out. */
uint64_t fingerprint_add(uint64_t hash, const void *data, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        hash = (hash ^ ((const uint8_t *)data)[i]) * 0x100000001b3;
        hash ^= hash >> 29;
    }
    return hash;
}

uint64_t partition_fingerprint(const struct sync_partition *p)
{
    uint64_t hash = fingerprint_add(1, &p->topic->id, sizeof p->topic->id);
    return fingerprint_add(hash, &p->index, sizeof p->index);
}

/* ---- changes ------------------------------------------------------------- */
static void on_changed(struct round_call *call)
{
    if (call->why != NULL) {
        survey_fail(survey_of(call->round), "%s", call->why);
    }
}

struct metadata_call *survey_copy_change(struct round_call *call)
{
    struct metadata_call *change = round_change(call);
    change->by.link = survey_of(call->round)->task->id;
    ASSERT(!uuid_is_zero(&change->by.link));
    return change;
}

void survey_change_link(struct survey *s, struct link_change change)
{
    struct round_call *call = round_call_new(&s->round, on_changed, NULL);
    change.id = s->task->id;
    metadata_change_link(survey_metadata(s), &change, false,
                         ROUND_CHANGE_TIMEOUT_MS, round_change(call));
}

bool stage_catch_up(struct round *round)
{
    metadata_sync(survey_metadata(survey_of(round)), ROUND_CHANGE_TIMEOUT_MS,
                  round_change(round_call_new(round, on_changed, NULL)));
    return false;
}

/* The transitions that a sync may make. Only a user pauses a mirror, or starts
 * a promotion or a failover. */
static bool may_advance(enum mirror_state from, enum mirror_state to)
{
    if (from == MIRROR_ACTIVE || from == MIRROR_FAULTED) {
        return to == MIRROR_ACTIVE || to == MIRROR_FAULTED;
    }
    if (from == MIRROR_DRAINING) {
        return to == MIRROR_DRAINING || to == MIRROR_PROMOTING;
    }
    if (mirror_is_ending(from)) {
        return to == (from == MIRROR_PROMOTING ? MIRROR_PROMOTED
                                               : MIRROR_FAILED_OVER);
    }
    /* A failback turns a writable topic into a mirror again. */
    return !mirror_is_read_only(from) && to == MIRROR_ACTIVE;
}

bool stage_record_states(struct round *round)
{
    struct survey *s = survey_of(round);
    struct mirror_step steps[LIMIT_METADATA_PART];
    struct link_change change = {.action = LINK_ADVANCE, .steps = steps};
    struct sync_topic *t;
    while (change.n_steps < LIMIT_METADATA_PART &&
           (t = survey_next(s)) != NULL) {
        if (t->next.state != t->mirror.state ||
            t->next.fault != t->mirror.fault) {
            ASSERT(may_advance(t->mirror.state, t->next.state));
            ASSERT(uuid_equal(&t->next.link, &s->task->id));
            steps[change.n_steps++] =
                (struct mirror_step){t->id, t->mirror.state, t->next};
            t->mirror = t->next;
        }
    }
    if (change.n_steps > 0) {
        survey_change_link(s, change);
    }
    return change.n_steps > 0;
}
