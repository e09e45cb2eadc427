/* AlterLink. The controller decides the change. This handler checks what the
 * metadata cannot: regular expressions and the client's properties. */
#include "client/client.h"
#include "coordinator/consumer/topic_pattern.h"
#include "metadata/limits.h"
#include "metadata/links/link_change.h"
#include "metadata/links/link_settings.h"
#include "net/api/api.h"
#include "schema/alter_link.h"

struct alter_call {
    struct api_metadata_step step;
    struct alter_link_request in;
    struct link_change change;
    /* The existing link, or NULL. Valid only while the request is being
     * validated. */
    const struct image_link *link;
};

static void respond(struct request *rq, enum kafka_error error,
                    const char *message, int64_t topics)
{
    const struct alter_link_response out = {
        .error_code = (int16_t)error,
        .error_message =
            message[0] == '\0' ? WIRE_NULL_STR : api_copy(rq, message),
        .topics_changed = error == KAFKA_NONE ? (int32_t)topics : 0};
    request_respond(rq, &alter_link_response_message, &out);
}

static void on_decided(struct api_metadata_step *step)
{
    respond(step->rq, step->call.error, step->call.sentence,
            step->call.first_id);
}

static void submit(struct api_metadata_step *step, struct metadata *m)
{
    const struct alter_call *call = (struct alter_call *)step;
    metadata_change_link(m, &call->change, call->in.validate_only,
                         api_timeout_ms(call->in.timeout_ms), &step->call);
}

static const char *check_request(const struct alter_link_request *in)
{
    if (in->action < LINK_CREATE || in->action > LINK_REBUILD) {
        return "Unknown action. Use the flotilla tool of the brokers' release.";
    }
    if (in->n_configs > 0 && in->action > LINK_UPDATE) {
        return "Only create and update take settings.";
    }
    if (in->n_topics > 0 && in->action <= LINK_DELETE) {
        return "Create, update and delete take no list of topics.";
    }
    if (in->n_configs > LIMIT_LINK_SETTINGS ||
        in->n_topics > LIMIT_METADATA_ITEMS) {
        return "The request has too many settings or topics. Split it.";
    }
    return NULL;
}

static void read_change(struct request *rq, struct alter_call *call)
{
    const struct alter_link_request *in = &call->in;
    struct link_change *c = &call->change;
    c->action = (enum link_action)in->action;
    c->name = api_cstr(rq, in->name);
    c->n_configs = in->n_configs;
    c->configs = api_alloc(rq, (size_t)in->n_configs, sizeof *c->configs);
    for (int i = 0; i < in->n_configs; i++) {
        struct wire_str value = in->configs[i].value;
        c->configs[i].name = api_cstr(rq, in->configs[i].name);
        c->configs[i].value = value.n < 0 ? NULL : api_cstr(rq, value);
    }
    c->n_topics = in->n_topics;
    c->topics = api_alloc(rq, (size_t)in->n_topics, sizeof *c->topics);
    for (int i = 0; i < in->n_topics; i++) {
        c->topics[i] = api_cstr(rq, in->topics[i]);
    }
    call->link =
        c->action == LINK_CREATE ? NULL : image_link(rq->shard->image, c->name);
}

static const char *property_after(const void *arg, const char *name)
{
    const struct alter_call *call = arg;
    for (int i = call->change.n_configs; i-- > 0;) {
        if (strcmp(call->change.configs[i].name, name) == 0) {
            return call->change.configs[i].value;
        }
    }
    return call->link != NULL ? link_property(call->link, name) : NULL;
}

static const char *check_pattern(struct request *rq,
                                 const struct image_config *config)
{
    char why[LIMIT_FAILURE_REASON];
    const struct link_key *key = link_key_find(config->name);
    struct wire_str text = wire_str_of(config->value);
    if (key == NULL || key->kind != LINK_KEY_PATTERN || text.n <= 0) {
        return NULL;
    }
    struct topic_pattern *pattern = topic_pattern_new(text);
    if (pattern != NULL) {
        topic_pattern_free(pattern);
        return NULL;
    }
    topic_pattern_explain(text, why, sizeof why);
    return arena_printf(&rq->arena, "%s is not a valid regular expression: %s.",
                        key->name, why);
}

static const char *check_settings(struct request *rq,
                                  const struct alter_call *call)
{
    char why[LIMIT_FAILURE_REASON];
    for (int i = 0; i < call->change.n_configs; i++) {
        const char *problem = check_pattern(rq, &call->change.configs[i]);
        if (problem != NULL) {
            return problem;
        }
    }
    if (call->change.action != LINK_CREATE &&
        (call->change.action != LINK_UPDATE || call->link == NULL)) {
        return NULL;
    }
    struct kafka_settings *settings =
        kafka_settings_new(property_after, call, why, sizeof why);
    if (settings == NULL) {
        return arena_strdup(&rq->arena, why);
    }
    kafka_settings_free(settings);
    return NULL;
}

/* Returns the request's first topic that matches (`verdict` true) or does not
 * match (false) the link's pattern `key`, or NULL. */
static const char *find_topic(const struct alter_call *call, const char *key,
                              bool verdict)
{
    struct topic_pattern *pattern =
        topic_pattern_new(wire_str_of(link_setting(call->link, key)));
    const char *found = NULL;
    uint64_t work = 0;
    if (pattern == NULL) {
        return NULL;
    }
    for (int i = 0;
         i < call->change.n_topics && i < LIMIT_METADATA_PART && found == NULL;
         i++) {
        const char *name = call->change.topics[i];
        if (topic_name_is_valid(name, strlen(name)) &&
            topic_pattern_matches(pattern, name, strlen(name), &work) ==
                verdict) {
            found = name;
        }
    }
    topic_pattern_free(pattern);
    return found;
}

/* Rejects a rebuild of a topic outside the link's patterns, so that a typo
 * cannot rename an unrelated topic. */
static const char *check_rebuild(struct request *rq,
                                 const struct alter_call *call)
{
    if (call->change.action != LINK_REBUILD || call->link == NULL) {
        return NULL;
    }
    const char *name = find_topic(call, "topics", false);
    name = name != NULL ? name : find_topic(call, "topics.exclude", true);
    return name == NULL
               ? NULL
               : arena_printf(&rq->arena,
                              "Topic '%s' cannot be rebuilt: the patterns of "
                              "link '%s' do not select it.",
                              name, call->link->name);
}

void api_alter_link(struct request *rq)
{
    struct alter_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &alter_link_request_message, &call->in)) {
        return;
    }
    if (access_cluster(rq, ACCESS_ALTER) != KAFKA_NONE ||
        access_cluster(rq, ACCESS_ALTER_CONFIGS) != KAFKA_NONE) {
        respond(rq, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                "Changing a link needs Alter and AlterConfigs on the cluster.",
                0);
        return;
    }
    const char *problem = check_request(&call->in);
    if (problem == NULL) {
        read_change(rq, call);
        problem = check_rebuild(rq, call);
    }
    if (problem != NULL) {
        respond(rq, KAFKA_INVALID_REQUEST, problem, 0);
        return;
    }
    problem = check_settings(rq, call);
    if (problem != NULL) {
        respond(rq, KAFKA_INVALID_CONFIG, problem, 0);
        return;
    }
    call->step.then = submit;
    call->step.back = on_decided;
    api_metadata_begin(rq, &call->step);
}
