/* Copies the settings of topics. New and existing mirrors take the same path,
 * so the same filters apply to both. */
#include "base/mem.h"
#include "metadata/image/config_effective.h"
#include "metadata/risk/risk.h"
#include "metadata/tier/tier_settings.h"
#include "net/api/api.h"
#include "net/api/schema_check.h"
#include "net/links/sync_impl.h"
#include "schema/describe_configs.h"

#define BATCH_TOPICS 50
/* Topics whose settings are compared per round. Settings rarely change, so a
 * large link spreads its topics over several rounds. */
#define TOPICS_PER_ROUND 500
#define SOURCE_TOPIC_OVERRIDE 1 /* config_source in DescribeConfigs */
/* The longest value of a synced setting, which is a number or a keyword. */
#define VALUE_MAX 256
#define BEFORE_KEY "message.timestamp.before.max.ms"
#define AFTER_KEY "message.timestamp.after.max.ms"
#define UNLIMITED "9223372036854775807"

/* The changes to one topic. */
struct comparison {
    struct survey *s;
    struct sync_topic *topic;
    /* The local topic or, for a mirror that does not exist yet, a stand-in
     * without overrides. */
    const struct image_topic *local;
    struct arena *scratch;
    struct image_config changes[LIMIT_TOPIC_CONFIGS];
    int n;
};

static const char *local_default(const struct survey *s,
                                 const struct config_key *key)
{
    static const struct image_topic plain;
    const struct broker *broker = s->round.shard->broker;
    int source;
    return config_topic_effective(survey_image(s), &plain,
                                  broker_current_config(broker),
                                  broker_node(broker), key, &source);
}

static void add_change(struct comparison *c, const char *name,
                       const char *wanted)
{
    const char *current = image_topic_config(c->local, name);
    struct arena *arena = &c->s->round.arena;
    bool same = wanted == NULL || current == NULL
                    ? wanted == current
                    : strcmp(wanted, current) == 0;
    for (int i = 0; i < c->n && !same; i++) {
        same = strcmp(c->changes[i].name, name) == 0;
    }
    if (!same &&
        survey_selects(c->s, &c->s->config_filter, wire_str_of(name))) {
        c->changes[c->n++] = (struct image_config){
            arena_strdup(arena, name),
            wanted != NULL ? arena_strdup(arena, wanted) : NULL};
    }
}

/* The first value that a round sees counts. */
static void remember_default(struct survey *s, const struct config_key *key,
                             const char *value)
{
    struct source_default **at = &s->defaults;
    while (*at != NULL && (*at)->key != key) {
        at = &(*at)->next;
    }
    if (*at == NULL) {
        const struct source_default found = {
            key, arena_strdup(&s->round.arena, value), NULL};
        *at = arena_copy(&s->round.arena, &found, sizeof found);
    }
}

/* Reports a setting that would make the promoted topic reject all records. */
static bool is_unusable(struct comparison *c, const struct image_config *config)
{
    const char *name = config->name;
    const char *obstacle = schema_check_obstacle(c->s->round.shard, config, 1);
    if (obstacle != NULL &&
        survey_selects(c->s, &c->s->config_filter, wire_str_of(name))) {
        c->topic->configs_unsettled = true;
        topic_notice(c->s, c->topic,
                     "The setting %s is not copied. %s Or add the setting to "
                     "configs.exclude.",
                     name, obstacle);
    }
    return obstacle != NULL;
}

static void compare_one(struct comparison *c,
                        const struct describe_configs_response_config *source)
{
    char why[LIMIT_FAILURE_REASON];
    char *name = checked_cstr(c->scratch, source->name, CONFIG_NAME_MAX);
    char *value = checked_cstr(c->scratch, source->value, VALUE_MAX);
    bool overrides = source->config_source == SOURCE_TOPIC_OVERRIDE;
    if (name == NULL || plan_config_is_local(name) ||
        (overrides && is_unusable(c, &(struct image_config){name, value}))) {
        return;
    }
    const struct config_key *key = config_key_find(CONFIG_TOPIC, name);
    if (key != NULL && value != NULL &&
        config_value_check(key, value, why, sizeof why) == ERR_OK) {
        char *spelled = config_value_spell(key, value);
        add_change(
            c, name,
            plan_config(name, spelled, overrides, local_default(c->s, key)));
        if (!overrides && key->synonym != NULL) {
            remember_default(c->s, key, spelled);
        }
        mem_free(spelled);
    } else if (overrides &&
               survey_selects(c->s, &c->s->config_filter, source->name)) {
        c->topic->configs_unsettled = true;
        survey_notice(c->s, false, "topic", wire_str_of(c->topic->name),
                      UNSUPPORTED_SETTING, name,
                      key == NULL ? "it" : "its value");
    }
}

static const struct describe_configs_response_config *find_config(
    const struct describe_configs_response_result *source, const char *name)
{
    for (int i = 0; i < source->n_configs && i < LIMIT_TOPIC_CONFIGS; i++) {
        if (wire_str_is(source->configs[i].name, name)) {
            return &source->configs[i];
        }
    }
    return NULL;
}

/* Compares the timestamp limit `name`. Before Kafka 4, the source uses
 * message.timestamp.difference.max.ms if that limit is missing (before 3.6) or
 * unlimited, so the old key's value is compared instead. Such a source is
 * recognized by listing keys that Kafka 4 removed. Flotilla ignores the old
 * key, and lists removed keys only where a topic sets them. */
static void compare_timestamp_limit(
    struct comparison *c, const struct describe_configs_response_result *source,
    const char *name)
{
    const struct describe_configs_response_config *limit =
        find_config(source, name);
    const struct describe_configs_response_config *old =
        find_config(source, "message.timestamp.difference.max.ms");
    bool is_old_kafka =
        old != NULL && find_config(source, "message.format.version") != NULL &&
        find_config(source, "message.downconversion.enable") != NULL;
    if (is_old_kafka &&
        (limit == NULL || wire_str_is(limit->value, UNLIMITED))) {
        struct describe_configs_response_config renamed = *old;
        renamed.name = wire_str_of(name);
        compare_one(c, &renamed);
    } else if (limit != NULL) {
        compare_one(c, limit);
    }
}

/* Tiers a new mirror if the link says so, and keeps compaction away from a
 * tiered mirror. That blocks a promotion, after which retention would delete
 * records that the source keeps. */
static void apply_tiering(struct comparison *c)
{
    const struct image_link *link = survey_link(c->s);
    const char *obstacle = tier_settings_obstacle(
        survey_image(c->s), broker_current_config(c->s->round.shard->broker),
        &(struct tier_settings){c->local, c->changes, c->n});
    if (obstacle == NULL && c->topic->role == TOPIC_NEW && link != NULL &&
        link_setting_bool(link, TIER_ENABLE_KEY)) {
        struct arena *arena = &c->s->round.arena;
        c->changes[c->n++] = (struct image_config){
            arena_strdup(arena, TIER_ENABLE_KEY), arena_strdup(arena, "true")};
    }
    for (int i = 0; obstacle != NULL && c->local->tiered && i < c->n; i++) {
        if (strcmp(c->changes[i].name, "cleanup.policy") == 0) {
            c->changes[i] = c->changes[--c->n];
            c->topic->configs_unsettled = true;
            topic_notice(c->s, c->topic,
                         "The source is compacted, but a tiered mirror cannot "
                         "be. Delete the mirror to copy it again, or add "
                         "cleanup.policy to configs.exclude.");
        }
    }
}

static void compare(struct round_call *call, struct sync_topic *t,
                    const struct describe_configs_response_result *source)
{
    static const struct image_topic plain;
    struct survey *s = survey_of(call->round);
    struct comparison c = {.s = s, .topic = t, .scratch = &call->arena};
    c.local = t->role == TOPIC_NEW ? &plain
                                   : image_topic_by_id(survey_image(s), &t->id);
    if (c.local == NULL) {
        return;
    }
    compare_timestamp_limit(&c, source, BEFORE_KEY);
    compare_timestamp_limit(&c, source, AFTER_KEY);
    for (int i = 0; i < source->n_configs && i < LIMIT_TOPIC_CONFIGS; i++) {
        struct wire_str name = source->configs[i].name;
        if (!wire_str_is(name, BEFORE_KEY) && !wire_str_is(name, AFTER_KEY)) {
            compare_one(&c, &source->configs[i]);
        }
    }
    apply_tiering(&c);
    t->n_configs = c.n;
    t->configs =
        arena_copy(&s->round.arena, c.changes, (size_t)c.n * sizeof *c.changes);
}

const struct describe_configs_response_result *find_config_result(
    const struct round_call *call, const char *name)
{
    const struct describe_configs_response *r = call->response;
    for (int i = 0; r != NULL && i < r->n_results && i < call->n_items; i++) {
        if (wire_str_is(r->results[i].resource_name, name)) {
            return &r->results[i];
        }
    }
    return NULL;
}

static void on_configs(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_topic **topics = call->item;
    if (call->why != NULL) {
        survey_fail(s, "%s", call->why);
        return;
    }
    for (int i = 0; i < call->n_items; i++) {
        struct sync_topic *t = topics[i];
        const struct describe_configs_response_result *result =
            find_config_result(call, t->name);
        if (result != NULL && result->error_code == KAFKA_NONE) {
            compare(call, t, result);
            continue;
        }
        t->configs_unsettled = true;
        /* Do not guess the settings: with the wrong cleanup policy, a mirror
         * would lose records. */
        topic_notice(s, t,
                     "%s read its settings on the source (%s). The link's user "
                     "needs DescribeConfigs on it.",
                     t->role == TOPIC_NEW ? "Not mirrored: cannot" : "Cannot",
                     result != NULL ? kafka_error_name(result->error_code)
                                    : "no result");
        t->role = t->role == TOPIC_NEW ? TOPIC_IGNORED : t->role;
    }
}

static int needs_configs(const struct survey *s, const struct sync_topic *t)
{
    if (t->role != TOPIC_MIRROR) {
        return t->role == TOPIC_NEW;
    }
    const struct sync_topic *before =
        survey_find(s->task->report, wire_str_of(t->name));
    uint64_t turns = 1 + (uint64_t)s->n_topics / TOPICS_PER_ROUND;
    return before == NULL || before->configs_unsettled ||
           topic_is_promoted(s, t) ||
           fingerprint_add(1, &t->id, sizeof t->id) % turns ==
               s->task->n_rounds % turns;
}

void request_source_configs(struct round_call *call, int8_t resource_type,
                            const char *const *names)
{
    struct describe_configs_request *r = arena_zalloc(&call->arena, sizeof *r);
    r->n_resources = call->n_items;
    r->resources =
        arena_array(&call->arena, (size_t)r->n_resources, sizeof *r->resources);
    for (int i = 0; i < call->n_items; i++) {
        r->resources[i].resource_type = resource_type;
        r->resources[i].resource_name = wire_str_of(names[i]);
        r->resources[i].n_configuration_keys = -1;
    }
    round_send_source(call, KAFKA_ANY_BROKER, API_DESCRIBE_CONFIGS, 1, 4, r);
}

bool stage_read_configs(struct round *round)
{
    struct round_call *call =
        survey_batch(survey_of(round), needs_configs, BATCH_TOPICS, on_configs);
    if (call == NULL) {
        return false;
    }
    struct sync_topic **topics = call->item;
    const char *names[BATCH_TOPICS];
    for (int i = 0; i < call->n_items; i++) {
        names[i] = topics[i]->name;
    }
    request_source_configs(call, API_RESOURCE_TOPIC, names);
    return true;
}

static void report_default(struct survey *s, const struct source_default *d)
{
    const char *name = d->key->name, *local = local_default(s, d->key);
    struct risks risks = {.arena = &s->round.arena};
    struct risk_settings before = {.any_topic = true}, after = before;
    if (local == NULL || plan_config(name, d->value, false, local) == NULL ||
        !survey_selects(s, &s->config_filter, wire_str_of(name))) {
        return;
    }
    risk_settings_set(&before, RISK_CLUSTER, name, d->value, risks.arena);
    risk_settings_set(&after, RISK_CLUSTER, name, local, risks.arena);
    risk_of_settings(&risks, &before, &after);
    survey_notice(
        s, false, "defaults", wire_str_of(name),
        "The default is %s on the source, and %s here. To align them, "
        "run `flotilla config set %s=%s`. Until then, mirrors have an "
        "override, which tools such as Terraform remove.%s%s",
        d->value, local, d->key->synonym, d->value,
        risks.first != NULL ? " " : "",
        risks.first != NULL ? risks.first->message : "");
}

/* A round may read the settings of only some topics, so it keeps the defaults
 * that earlier rounds have seen. */
bool stage_report_defaults(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct survey *last = s->task->report;
    for (const struct source_default *d = last != NULL ? last->defaults : NULL;
         d != NULL; d = d->next) {
        remember_default(s, d->key, d->value);
    }
    for (const struct source_default *d = s->defaults; d != NULL; d = d->next) {
        report_default(s, d);
    }
    return false;
}

static void on_written(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_topic **topics = call->item;
    for (int i = 0; i < call->n_items; i++) {
        const char *why = round_change_error(call, i);
        if (why != NULL) {
            topics[i]->configs_unsettled = true;
            topic_notice(s, topics[i], "Cannot copy its settings: %s", why);
        }
    }
}

static int has_changes(const struct survey *s, const struct sync_topic *t)
{
    return t->n_configs > 0 && survey_still_mirrors(s, t);
}

bool stage_write_configs(struct round *round)
{
    struct survey *s = survey_of(round);
    struct round_call *call =
        survey_batch(s, has_changes, BATCH_TOPICS, on_written);
    if (call == NULL) {
        return false;
    }
    struct sync_topic **topics = call->item;
    struct metadata_config_change *items =
        arena_array(&call->arena, (size_t)call->n_items, sizeof *items);
    for (int i = 0; i < call->n_items; i++) {
        items[i].topic = topics[i]->name;
        items[i].n_configs = topics[i]->n_configs;
        items[i].configs = topics[i]->configs;
    }
    metadata_alter_configs(survey_metadata(s), items, call->n_items, false,
                           ROUND_CHANGE_TIMEOUT_MS, survey_copy_change(call));
    return true;
}
