/* Copies the settings of groups. A share group's settings decide which records
 * it delivers, when, and what becomes of those that fail.
 *
 * A value from the source replaces the local one. Any other local value is
 * removed only if this broker has seen the source set that key, because a group
 * of the same name may be in use here. Otherwise it stays, with a notice. */
#include "base/assert.h"
#include "base/mem.h"
#include "net/api/api.h"
#include "net/links/sync_impl.h"
#include "schema/describe_configs.h"
#include "schema/list_config_resources.h"

/* Groups per call. Each group of each call in flight may cause one metadata
 * change, and those must stay within LIMIT_METADATA_REQUESTS. */
#define BATCH_GROUPS (LIMIT_METADATA_REQUESTS / 2 / LIMIT_LINK_CALLS)
#define SOURCE_GROUP_OVERRIDE 8 /* config_source in DescribeConfigs */
#define GROUP_ID_MAX 1024
#define VALUE_MAX 256
#define KEYS_MAX 64
#define DEAD_LETTER_KEY "errors.deadletterqueue.topic.name"

struct configured_group {
    char *id;
    bool is_share;
    uint64_t copied; /* a bit for each key whose value came from the source */
    UT_hash_handle hh;
};

/* The changes to one group. */
struct comparison {
    struct survey *s;
    struct configured_group *group;
    struct arena *scratch;
    struct image_config changes[KEYS_MAX];
    int n;
};

#define group_notice(s, g, blocks, ...) \
    survey_notice(s, blocks, "group", wire_str_of((g)->id), __VA_ARGS__)

/* ---- which groups -------------------------------------------------------- */
void group_configs_free(struct survey *s)
{
    HASH_CLEAR(hh, s->group_configs.groups);
}

/* Returns NULL, and adds a notice, if the group exceeds a limit. */
static struct configured_group *find_or_add(struct survey *s,
                                            struct wire_str id)
{
    struct configured_group *g;
    ASSERT(id.n > 0);
    HASH_FIND(hh, s->group_configs.groups, id.p, (size_t)id.n, g);
    if (g != NULL) {
        return g;
    }
    char *copy = HASH_COUNT(s->group_configs.groups) < LIMIT_CONFIG_RESOURCES
                     ? checked_cstr(&s->round.arena, id, GROUP_ID_MAX)
                     : NULL;
    if (copy == NULL) {
        survey_notice(s, true, "group", id,
                      "Its settings are not copied: the limits are %d groups "
                      "and ids of %d bytes. Add it to groups.exclude.",
                      LIMIT_CONFIG_RESOURCES, GROUP_ID_MAX);
        return NULL;
    }
    g = arena_zalloc(&s->round.arena, sizeof *g);
    g->id = copy;
    HASH_ADD_KEYPTR(hh, s->group_configs.groups, g->id, (size_t)id.n, g);
    return g;
}

void group_configs_add_share_group(struct survey *s, struct wire_str id)
{
    struct configured_group *g = find_or_add(s, id);
    if (g != NULL) {
        g->is_share = true;
    }
}

static void on_listed(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct list_config_resources_response *r = call->response;
    if (r != NULL && r->error_code == KAFKA_NONE) {
        s->group_configs.listed = r;
    } else if (r != NULL &&
               r->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED) {
        survey_notice(s, false, "groups", WIRE_NULL_STR,
                      "Group settings may be missing. To copy them all, allow "
                      "the link's user DescribeConfigs on the source's cluster "
                      "and groups.");
    } else if (call->source.status != ERR_UNSUPPORTED) {
        /* Report the failure. ERR_UNSUPPORTED is ignored, because it only means
         * that the source is older than Kafka 4.1. */
        s->incomplete = true;
        survey_notice(s, true, "groups", WIRE_NULL_STR,
                      "Cannot list the source's group settings: %s",
                      r == NULL ? call->why : kafka_error_name(r->error_code));
    }
}

/* Lists the source's groups that have settings, including groups that no member
 * has joined yet. */
bool stage_list_group_configs(struct round *round)
{
    static int8_t type = API_RESOURCE_GROUP;
    static const struct list_config_resources_request groups = {
        .resource_types = &type, .n_resource_types = 1};
    if (survey_of(round)->group_filter.include != NULL) {
        struct round_call *call = round_call_new(round, on_listed, NULL);
        call->keep = true;
        round_send_source(call, KAFKA_ANY_BROKER, API_LIST_CONFIG_RESOURCES, 1,
                          1, &groups);
    }
    return false;
}

bool stage_select_group_configs(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct list_config_resources_response *r = s->group_configs.listed;
    if (r == NULL || round->cursor >= r->n_config_resources) {
        return false;
    }
    struct wire_str id = r->config_resources[round->cursor++].resource_name;
    if (survey_selects(s, &s->group_filter, id)) {
        (void)find_or_add(s, id);
    }
    return true;
}

/* Returns the next group of the survey `of`, or NULL at the end. The position
 * is kept in `s`, and restarts with each stage. */
static struct configured_group *next_group(struct survey *s,
                                           const struct survey *of)
{
    struct configured_group *g = s->round.cursor++ == 0 && of != NULL
                                     ? of->group_configs.groups
                                     : s->group_configs.next;
    s->group_configs.next = g != NULL ? g->hh.next : NULL;
    return g;
}

/* Adds the groups whose settings were copied earlier, because the source no
 * longer lists a group whose last setting was removed. */
bool stage_recall_group_configs(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct configured_group *old = next_group(s, s->task->report);
    if (old != NULL && old->copied != 0 &&
        survey_selects(s, &s->group_filter, wire_str_of(old->id))) {
        struct configured_group *g = find_or_add(s, wire_str_of(old->id));
        if (g != NULL) {
            g->copied = old->copied;
            /* If this round is incomplete, keep the group type from the last
             * round, because the coordinator may have failed to list the
             * group. */
            g->is_share |= old->is_share && s->incomplete;
        }
    }
    return old != NULL;
}

/* ---- comparing ----------------------------------------------------------- */
static uint64_t key_bit(const struct config_key *key)
{
    const struct config_key *keys;
    int n = config_keys(CONFIG_GROUP, &keys);
    ASSERT(n <= KEYS_MAX && key >= keys && key < keys + n);
    return (uint64_t)1 << (key - keys);
}

/* Whether to copy a value that is only a default on the source. A share group
 * needs the value if this cluster's default differs. */
static bool needs_source_default(const struct comparison *c,
                                 const struct config_key *key,
                                 const char *value)
{
    const struct broker_config *local =
        broker_static_config(c->s->round.shard->broker);
    return c->group->is_share && key->synonym != NULL &&
           strncmp(key->name, "share.", strlen("share.")) == 0 &&
           strcmp(value, broker_config_get(local, key->synonym)) != 0;
}

static void compare_value(struct comparison *c, const struct config_key *key,
                          const char *value, bool overrides)
{
    struct configured_group *g = c->group;
    const char *local = image_resource_config(survey_image(c->s), CONFIG_GROUP,
                                              g->id, key->name);
    bool same = local != NULL && strcmp(local, value) == 0;
    bool wanted = overrides || needs_source_default(c, key, value);
    if (wanted) {
        g->copied |= key_bit(key);
    } else if (local == NULL) {
        g->copied &= ~key_bit(key);
    }
    if (wanted ? !same : (g->copied & key_bit(key)) != 0) {
        c->changes[c->n++] = (struct image_config){
            arena_strdup(c->scratch, key->name),
            wanted ? arena_strdup(c->scratch, value) : NULL};
    } else if (local != NULL && !same) {
        group_notice(c->s, g, false,
                     "The setting %s is set only in this cluster. Delete it to "
                     "follow the source, or add it to configs.exclude.",
                     key->name);
    }
    if (strcmp(key->name, DEAD_LETTER_KEY) == 0 && value[0] != '\0' &&
        image_topic(survey_image(c->s), value, strlen(value)) == NULL) {
        group_notice(c->s, g, false,
                     "Its dead-letter topic %s does not exist in this cluster. "
                     "Add it to the link's topics, or create it.",
                     value);
    }
}

static void compare_one(struct comparison *c,
                        const struct describe_configs_response_config *source)
{
    char why[LIMIT_FAILURE_REASON];
    const char *name = checked_cstr(c->scratch, source->name, CONFIG_NAME_MAX);
    const char *value = checked_cstr(c->scratch, source->value, VALUE_MAX);
    bool overrides = source->config_source == SOURCE_GROUP_OVERRIDE;
    if (name == NULL ||
        !survey_selects(c->s, &c->s->config_filter, source->name)) {
        return;
    }
    const struct config_key *key = config_key_find(CONFIG_GROUP, name);
    if (key != NULL && value != NULL &&
        config_value_check(key, value, why, sizeof why) == ERR_OK) {
        char *spelled = config_value_spell(key, value);
        compare_value(c, key, spelled, overrides);
        mem_free(spelled);
    } else if (overrides) {
        group_notice(c->s, c->group, key != NULL, UNSUPPORTED_SETTING, name,
                     key == NULL ? "it" : "its value");
    }
}

/* ---- reading and writing ------------------------------------------------- */
static void on_written(struct round_call *call)
{
    const struct configured_group *g = call->item;
    for (int i = 0; i < call->n_items; i++) {
        const char *why = round_change_error(call, i);
        if (why != NULL) {
            group_notice(survey_of(call->round), g, true,
                         "Cannot copy a setting: %s", why);
        }
    }
}

/* Sends the group's changed settings to the controller. Each key is a separate
 * item, so that one rejected value does not block the other keys. */
static void write_changes(const struct comparison *c)
{
    struct metadata_config_change items[KEYS_MAX];
    struct round_call *call =
        round_call_new(&c->s->round, on_written, c->group);
    call->n_items = c->n;
    for (int i = 0; i < c->n; i++) {
        items[i] = (struct metadata_config_change){.resource = c->group->id,
                                                   .scope = CONFIG_GROUP,
                                                   .n_configs = 1,
                                                   .configs = &c->changes[i]};
    }
    metadata_alter_configs(survey_metadata(c->s), items, c->n, false,
                           ROUND_CHANGE_TIMEOUT_MS, survey_copy_change(call));
}

static void sync_group(struct round_call *call, struct configured_group *g)
{
    struct comparison c = {
        .s = survey_of(call->round), .group = g, .scratch = &call->arena};
    const struct describe_configs_response_result *source =
        find_config_result(call, g->id);
    if (source == NULL || source->error_code != KAFKA_NONE) {
        /* A link whose user never had DescribeConfigs on the cluster or on
         * groups must still be promotable, because earlier releases did not
         * need that permission. */
        bool never_allowed =
            c.s->group_configs.listed == NULL && source != NULL &&
            source->error_code == KAFKA_GROUP_AUTHORIZATION_FAILED;
        group_notice(c.s, g, !never_allowed,
                     "Its settings are not copied (%s), so it may deliver "
                     "other records here. The link's user needs "
                     "DescribeConfigs on it.",
                     source != NULL ? kafka_error_name(source->error_code)
                                    : "no result");
        return;
    }
    for (int i = 0;
         i < source->n_configs && i < LIMIT_TOPIC_CONFIGS && c.n < KEYS_MAX;
         i++) {
        compare_one(&c, &source->configs[i]);
    }
    if (c.n > 0) {
        write_changes(&c);
    }
}

static void on_described(struct round_call *call)
{
    struct configured_group **groups = call->item;
    if (call->why != NULL) {
        survey_fail(survey_of(call->round), "%s", call->why);
        return;
    }
    for (int i = 0; i < call->n_items; i++) {
        sync_group(call, groups[i]);
    }
}

/* Copies the settings of a batch of groups. Copying stops once the link's last
 * mirror is promoted. */
bool stage_sync_group_configs(struct round *round)
{
    struct survey *s = survey_of(round);
    struct configured_group *groups[BATCH_GROUPS] = {0};
    const char *ids[BATCH_GROUPS];
    int n = 0;
    while (s->n_mirrored > 0 && n < BATCH_GROUPS &&
           (groups[n] = next_group(s, s)) != NULL) {
        ids[n] = groups[n]->id;
        n++;
    }
    if (n > 0) {
        struct round_call *call = round_call_new(round, on_described, NULL);
        call->item = arena_copy(&call->arena, groups, sizeof groups);
        call->n_items = n;
        request_source_configs(call, API_RESOURCE_GROUP, ids);
    }
    return n > 0;
}
