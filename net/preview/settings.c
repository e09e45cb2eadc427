/* The stage of settings. One pass handles all changes of topics, all changes of
 * groups, or one change of brokers. It reads every broker's defaults, and then
 * the settings of the affected resources in batches. */
#include <stdlib.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/buffer.h"
#include "net/preview/preview_impl.h"
#include "schema/list_deleted_topics.h"

#define UNREAD                                                                 \
    "Some settings could not be read, so this change may delete more than is " \
    "reported"

struct settings_stage {
    struct preview_change *first; /* of the pass */
    int8_t type;
    /* The next broker, then the next change or topic, then the next deleted
     * topic. */
    int at;
    /* The distinct sets of defaults that brokers have. Any broker can become a
     * partition's leader, and then applies its own. */
    struct buffer defaults;
    bool lacks_defaults; /* those of some broker could not be read */
    struct arena defaults_arena;
    struct preview_change *changes[PREVIEW_BATCH];
    struct wire_str names[PREVIEW_BATCH];
    int n_batch, batch_at;
};

/* ---- changes ------------------------------------------------------------- */
static int8_t type_of(const struct preview_change *c)
{
    return (int8_t)(c->operation == PREVIEW_ALTER_TOPIC_CONFIG   ? PREVIEW_TOPIC
                    : c->operation == PREVIEW_ALTER_GROUP_CONFIG ? PREVIEW_GROUP
                    : c->operation == PREVIEW_ALTER_BROKER_CONFIG
                        ? PREVIEW_BROKER
                        : 0);
}

void preview_classify_settings(struct preview_change *c)
{
    for (int i = 0; type_of(c) != 0 && i < c->in->n_configs; i++) {
        int index = risk_key_find(c->in->configs[i].name);
        c->has_risky_key |= index >= 0;
        c->changes_default |= index >= 0 && type_of(c) == PREVIEW_BROKER &&
                              risk_key(index)->scope != CONFIG_BROKER;
    }
}

static void set_all(struct risk_settings *s, enum risk_source source,
                    const struct preview_changes_request_setting *list, int n,
                    struct arena *arena)
{
    for (int i = 0; i < n; i++) {
        if (risk_key_find(list[i].name) >= 0) {
            risk_settings_set(
                s, source, preview_text(arena, list[i].name),
                list[i].value.n < 0 ? NULL : preview_text(arena, list[i].value),
                arena);
        }
    }
}

static enum risk_source source_of(const struct preview_change *c)
{
    return type_of(c) != PREVIEW_BROKER ? RISK_OWN
           : c->name[0] != '\0'         ? RISK_BROKER
                                        : RISK_CLUSTER;
}

/* ---- reading settings ---------------------------------------------------- */
/* Kafka reports a retention time in the unit in which it was set. */
static const char *synonym_value(
    const struct describe_configs_response_synonym *s, struct arena *arena)
{
    const char *value = preview_text(arena, s->value);
    long long unit = wire_str_is(s->name, "log.retention.hours")     ? 3600000
                     : wire_str_is(s->name, "log.retention.minutes") ? 60000
                                                                     : 0;
    if (unit == 0) {
        return value;
    }
    long long n = strtoll(value, NULL, 10);
    return arena_printf(arena, "%lld", n < 0 ? -1 : MIN(n, INT32_MAX) * unit);
}

static struct risk_settings settings_of(
    const struct describe_configs_response_result *result, struct arena *arena)
{
    struct risk_settings s = {0};
    for (int i = 0; i < result->n_configs; i++) {
        const struct describe_configs_response_config *c = &result->configs[i];
        const char *name = preview_text(arena, c->name);
        /* Of two synonyms from one source, the first counts. */
        for (int k = c->n_synonyms - 1; k >= 0; k--) {
            enum risk_source source = risk_source_of(c->synonyms[k].source);
            if (source != RISK_SOURCES && c->synonyms[k].value.n >= 0) {
                risk_settings_set(&s, source, name,
                                  synonym_value(&c->synonyms[k], arena), arena);
            }
        }
    }
    return s;
}

static void ask_for_settings(struct preview *p,
                             const struct metadata_response_broker *broker,
                             int8_t type, int n, preview_step_fn next)
{
    const char *keys[RISK_KEYS + 1] = {0};
    for (int i = 0; i < RISK_KEYS; i++) {
        const struct config_key *key = risk_key(i);
        keys[i] = type == PREVIEW_BROKER && key->synonym != NULL ? key->synonym
                                                                 : key->name;
    }
    preview_ask_configs(p, broker, type, p->settings->names, n, keys, next);
}

static bool same_settings(const struct risk_settings *a,
                          const struct risk_settings *b)
{
    bool same = a->unknown_defaults == b->unknown_defaults;
    for (int i = 0; i < RISK_KEYS; i++) {
        for (enum risk_source k = 0; k < RISK_SOURCES; k++) {
            same &= wire_str_is(wire_str_of(a->values[i][k]), b->values[i][k]);
        }
    }
    return same;
}

static void add_defaults(struct settings_stage *s, struct risk_settings more)
{
    const struct risk_settings *known = (const void *)s->defaults.data;
    for (int i = 0; i < RISK_KEYS; i++) {
        more.values[i][RISK_OWN] = NULL;
    }
    for (size_t i = 0; i < s->defaults.size / sizeof more; i++) {
        if (same_settings(&known[i], &more)) {
            return;
        }
    }
    for (int i = 0; i < RISK_KEYS; i++) {
        for (enum risk_source k = 0; k < RISK_SOURCES; k++) {
            if (more.values[i][k] != NULL) {
                more.values[i][k] =
                    arena_strdup(&s->defaults_arena, more.values[i][k]);
            }
        }
    }
    buffer_append(&s->defaults, &more, sizeof more);
}

/* ---- assessing one resource ---------------------------------------------- */
static bool has_message(const struct risk *r, const char *message)
{
    while (r != NULL && strcmp(r->message, message) != 0) {
        r = r->next;
    }
    return r != NULL;
}

static bool has_key(const struct preview_change *c, const char *key)
{
    for (int i = 0; i < c->out->n_risks; i++) {
        if (wire_str_is(c->out->risks[i].key, key)) {
            return true;
        }
    }
    return false;
}

static void assess_with(struct risks *out, const struct preview_change *c,
                        const struct risk_settings *own,
                        const struct risk_settings *defaults)
{
    struct risk_settings before = *defaults;
    before.any_topic = own->any_topic;
    for (int k = 0; k < RISK_KEYS; k++) {
        before.values[k][RISK_OWN] = own->values[k][RISK_OWN];
    }
    struct risk_settings after = before;
    set_all(&after, source_of(c), c->in->configs, c->in->n_configs, out->arena);
    risk_of_settings(out, &before, &after);
}

static void mark_unread(struct preview *p, struct preview_change *c)
{
    c->out->incomplete = true;
    preview_add_gap(p, UNREAD, KAFKA_NONE);
}

/* Applies the rule to a resource's own settings, with each set of defaults. The
 * cluster has an empty name. */
static void assess(struct preview *p, struct preview_change *c,
                   const char *resource, const char *name,
                   const struct risk_settings *own)
{
    static const struct risk_settings unknown = {.unknown_defaults = true};
    const struct buffer *known = &p->settings->defaults;
    bool guess = known->size == 0 || own->unknown_defaults;
    const struct risk_settings *defaults =
        guess ? &unknown : (const void *)known->data;
    struct arena arena = {0};
    struct risks all = {.arena = &arena}, distinct = {.arena = &arena};
    for (size_t i = 0; i < (guess ? 1 : known->size / sizeof *defaults); i++) {
        assess_with(&all, c, own, &defaults[i]);
    }
    if (p->settings->lacks_defaults && all.first == NULL) {
        struct risks worst = {.arena = &arena};
        assess_with(&worst, c, own, &unknown);
        if (worst.first != NULL) {
            mark_unread(p, c);
        }
    }
    for (const struct risk *r = all.first; r != NULL; r = r->next) {
        /* Only the cluster has the risks of broker keys. It has those of topic
         * keys unless a topic is named, since topics may be hidden. */
        bool of_broker = config_key_find(CONFIG_BROKER, r->key) != NULL;
        if (!has_message(distinct.first, r->message) &&
            (name[0] == '\0' ? !has_key(c, r->key) : !of_broker)) {
            risk_add(&distinct, r->kind, r->key, r->message);
        }
    }
    preview_add_risks(p, c, resource, name, distinct.first);
    if (all.jobs_key != NULL && !own->any_topic) {
        preview_watch_jobs(p, c, type_of(c) == PREVIEW_GROUP, name,
                           all.jobs_key);
    }
    arena_free(&arena);
}

static void assess_restore(struct preview *p, struct preview_change *c)
{
    const struct preview_changes_request_change *in = c->in;
    struct arena arena = {0};
    struct risks risks = {.arena = &arena};
    struct risk_settings before = {.unknown_defaults = true};
    set_all(&before, RISK_OWN, in->previous_configs, in->n_previous_configs,
            &arena);
    struct risk_settings after = before;
    set_all(&after, RISK_OWN, in->configs, in->n_configs, &arena);
    risk_of_settings(&risks, &before, &after);
    preview_add_risks(
        p, c, "topic",
        in->new_name.n > 0 ? preview_text(&arena, in->new_name) : c->name,
        risks.first);
    arena_free(&arena);
}

/* ---- a pass, from its last step to its first ----------------------------- */
static const struct risk_settings any_topic = {.any_topic = true};

/* Retention and compaction continue in a topic that can still be undeleted. Its
 * own settings cannot be read. */
static void assess_deleted_topic(struct preview *p)
{
    struct settings_stage *s = p->settings;
    const struct list_deleted_topics_response *list = p->response;
    if (list == NULL || s->at == list->n_topics) {
        p->next = preview_check_settings;
        return;
    }
    assess(p, s->first, "deleted topic",
           preview_text(&p->response_arena, list->topics[s->at++].name),
           &any_topic);
}

static void assess_cluster(struct preview *p)
{
    struct settings_stage *s = p->settings;
    const struct list_deleted_topics_request in = {WIRE_NULL_STR};
    assess(p, s->first, "cluster", "", &any_topic);
    s->at = 0;
    p->next = preview_check_settings;
    if (s->first->changes_default) {
        preview_ask(p,
                    (struct preview_query){.api = API_LIST_DELETED_TOPICS,
                                           .request = &in},
                    assess_deleted_topic);
    }
}

static void ask_for_batch(struct preview *p);

static void assess_next_of_batch(struct preview *p)
{
    struct settings_stage *s = p->settings;
    if (s->batch_at == s->n_batch) {
        p->next = ask_for_batch;
        return;
    }
    struct preview_change *c = s->changes[s->batch_at];
    struct wire_str name = s->names[s->batch_at++];
    const struct describe_configs_response_result *r =
        preview_configs_of(p->response, name);
    bool readable = r != NULL && r->error_code == KAFKA_NONE;
    if (r != NULL && (r->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
                      r->error_code == KAFKA_INVALID_TOPIC_EXCEPTION)) {
        /* The broker may be behind. No gap is reported, because the usual
         * reason is that the topic does not exist. */
        c->out->incomplete |= s->type != PREVIEW_BROKER;
        return;
    }
    struct arena arena = {0};
    struct risk_settings own = {.unknown_defaults = true};
    if (readable) {
        own = settings_of(r, &arena);
        /* The defaults of the responding broker count too, unless the change
         * is for another broker. */
        if (s->type != PREVIEW_BROKER || s->defaults.size == 0) {
            add_defaults(s, own);
        }
    } else {
        mark_unread(p, c);
    }
    if (name.n > 0 && (readable || s->type != PREVIEW_BROKER)) {
        assess(p, c, s->type == PREVIEW_GROUP ? "group" : "topic",
               preview_text(&arena, name), &own);
    }
    arena_free(&arena);
}

static void add_to_batch(struct settings_stage *s, struct preview_change *c,
                         struct wire_str name)
{
    ASSERT(s->n_batch < PREVIEW_BATCH);
    s->changes[s->n_batch] = c;
    s->names[s->n_batch++] = name;
}

static void ask_for_batch(struct preview *p)
{
    struct settings_stage *s = p->settings;
    bool of_brokers = s->type == PREVIEW_BROKER;
    int n = !of_brokers                 ? p->in->n_changes
            : s->first->changes_default ? p->cluster.n_topics
                                        : 0;
    s->n_batch = s->batch_at = 0;
    for (; s->at < n && s->n_batch < PREVIEW_BATCH; s->at++) {
        if (of_brokers && !p->cluster.topics[s->at].is_internal) {
            add_to_batch(s, s->first, p->cluster.topics[s->at].name);
        }
        struct preview_change *c = of_brokers ? NULL : &p->changes[s->at];
        if (c != NULL && type_of(c) == s->type) {
            c->settings_assessed = true;
            if (c->has_risky_key) {
                add_to_batch(s, c, c->in->name);
            }
        }
    }
    if (s->n_batch > 0) {
        ask_for_settings(p, NULL, of_brokers ? (int8_t)PREVIEW_TOPIC : s->type,
                         s->n_batch, assess_next_of_batch);
    } else {
        p->next = of_brokers ? assess_cluster : preview_check_settings;
    }
}

static void ask_for_defaults(struct preview *p);

static void keep_defaults(struct preview *p)
{
    const struct describe_configs_response_result *r =
        preview_configs_of(p->response, p->settings->names[0]);
    if (r != NULL && r->error_code == KAFKA_NONE) {
        add_defaults(p->settings, settings_of(r, &p->response_arena));
    } else {
        p->settings->lacks_defaults = true;
    }
    p->next = ask_for_defaults;
}

/* A topic or group shows the defaults that it could inherit, without any
 * permission on the cluster. */
static void ask_for_defaults(struct preview *p)
{
    struct settings_stage *s = p->settings;
    bool of_brokers = s->type == PREVIEW_BROKER;
    if (s->at == p->cluster.n_brokers ||
        (p->options.same_defaults && !of_brokers)) {
        s->at = 0;
        p->next = ask_for_batch;
        return;
    }
    const struct metadata_response_broker *b = &p->cluster.brokers[s->at++];
    const char *name =
        of_brokers ? arena_printf(&s->defaults_arena, "%d", (int)b->node_id)
                   : s->first->name;
    if (s->first->name[0] == '\0' || strcmp(name, s->first->name) == 0) {
        s->names[0] = wire_str_of(name);
        ask_for_settings(p, b, s->type, 1, keep_defaults);
    }
}

void preview_check_settings(struct preview *p)
{
    struct preview_change *c = NULL;
    while (p->at < p->in->n_changes && c == NULL) {
        struct preview_change *next = &p->changes[p->at++];
        if (next->operation == PREVIEW_RESTORE_TOPIC ||
            (!next->settings_assessed && type_of(next) != 0)) {
            c = next;
        }
    }
    if (c == NULL) {
        preview_end_stage(p);
    } else if (c->operation == PREVIEW_RESTORE_TOPIC) {
        assess_restore(p, c);
    } else if (c->has_risky_key) {
        if (p->settings == NULL) {
            p->settings = arena_alloc(&p->arena, sizeof *p->settings);
        } else {
            preview_free_settings(p);
        }
        *p->settings = (struct settings_stage){.first = c, .type = type_of(c)};
        if (p->cluster_error != KAFKA_NONE) {
            p->settings->lacks_defaults = true;
            c->out->incomplete |= c->changes_default;
            preview_add_gap(p, UNREAD, KAFKA_NONE);
        }
        p->next = ask_for_defaults;
    }
}

void preview_free_settings(struct preview *p)
{
    if (p->settings != NULL) {
        buffer_free(&p->settings->defaults);
        arena_free(&p->settings->defaults_arena);
    }
}
