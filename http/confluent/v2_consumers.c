/* v2: creates and deletes consumer instances, and sets their subscriptions. */
#include <inttypes.h>

#include "broker/shard/shard.h"
#include "http/confluent/membership.h"
#include "http/confluent/routes.h"
#include "net/api/api.h"

#define DEFAULT_TIMEOUT_MS 1000

/* ---- create -------------------------------------------------------------- */
/* Reads the setting `name`, and sets `out` to the index of its value in
 * `choices`, ignoring case. A boolean may be quoted. */
static bool read_setting(struct rest_call *call, const char *name,
                         const char *choices, int *out)
{
    struct json_in json = json_in_get(call->json, name);
    struct http_text rest = {choices, strlen(choices)};
    struct wire_str text = WIRE_STR("");
    bool flag = false;
    if (!json_in_is_set(json)) {
        return true;
    }
    if (!json_in_string(json, &call->arena, &text) &&
        json_in_bool(json, &flag)) {
        text = wire_str_of(flag ? "true" : "false");
    }
    for (*out = 0; rest.n > 0; ++*out) {
        if (http_text_is_word(http_text_take(&rest, '|'), text.p)) {
            return true;
        }
    }
    proxy_fail(call, PROXY_INVALID_CONFIG, "The field `%s` must be one of %s.",
               name, choices);
    return false;
}

static bool read_settings(struct rest_call *call, struct instance *out)
{
    static const int64_t resets[] = {REST_LATEST, REST_EARLIEST, NO_POSITION};
    int format = FORMAT_BINARY, reset = 0, auto_commit = 1, isolation = 0;
    int64_t timeout_ms = DEFAULT_TIMEOUT_MS;
    if (!read_setting(call, "format", "binary|json|text", &format) ||
        !read_setting(call, "auto.offset.reset", "latest|earliest|none",
                      &reset) ||
        !read_setting(call, "auto.commit.enable", "false|true", &auto_commit) ||
        !read_setting(call, "enable.auto.commit", "false|true", &auto_commit) ||
        !read_setting(call, "isolation.level",
                      "read_uncommitted|read_committed", &isolation) ||
        !rest_field_int(call, call->json, "consumer.request.timeout.ms",
                        REST_OPTIONAL, 0, INT32_MAX, &timeout_ms)) {
        return false;
    }
    *out = (struct instance){.format = (enum record_format)format,
                             .reset = resets[reset],
                             .auto_commit = auto_commit == 1,
                             .read_committed = isolation == 1,
                             .timeout_ms = (int32_t)timeout_ms,
                             .witness = -1};
    return true;
}

static void on_created(struct rest_call *call)
{
    const struct consumer *c = call->state;
    json_out_object(&call->out, NULL);
    json_out_str(&call->out, "instance_id", c->name);
    json_out_text(
        &call->out, "base_uri",
        arena_printf(&call->arena, "%s/consumers/%s/instances/%s",
                     proxy_base_url(call), proxy_escape(call, c->group),
                     proxy_escape(call, c->name)));
    rest_respond(call, HTTP_OK);
}

static void create(struct rest_call *call)
{
    struct consumer *c = call->state;
    if (c->exists) {
        proxy_fail(call, PROXY_NAME_TAKEN,
                   "Consumer instance %s already exists in group %s. Use it, "
                   "or delete it first.",
                   c->name.p, c->group.p);
        return;
    }
    c->instance = *(const struct instance *)c->route;
    c->exists = true;
    consumer_save(call, on_created);
}

static struct wire_str unique(struct rest_call *call, const char *prefix)
{
    return wire_str_of(arena_printf(&call->arena, "%s-%016" PRIx64, prefix,
                                    env_random(call->shard->env)));
}

void v2_create_instance(struct rest_call *call)
{
    static const char fields[] =
        "name|id|format|auto.offset.reset|auto.commit.enable|enable.auto."
        "commit|isolation.level|consumer.request.timeout.ms|fetch.min.bytes";
    struct instance *instance = REST_NEW(call, struct instance, 1);
    struct wire_str name = unique(call, "rest-consumer");
    if ((!json_in_is_set(call->json) ||
         rest_fields_are(call, call->json, fields)) &&
        rest_field_str(call, call->json, "name", REST_OPTIONAL, &name) &&
        rest_field_str(call, call->json, "id", REST_OPTIONAL, &name) &&
        read_settings(call, instance)) {
        instance->member_id = unique(call, name.p);
        consumer_load_named(call, name, instance, create);
    }
}

/* ---- unsubscribe and delete ---------------------------------------------- */
static void leave_and_respond(struct rest_call *call)
{
    consumer_leave(call, proxy_respond_no_content);
}

/* Drops the subscription and the assignment. Saves the instance before leaving
 * the group, so that a waiting poll does not rejoin. */
static void release_all(struct rest_call *call)
{
    struct consumer *c = call->state;
    bool subscribed = instance_is_subscribed(&c->instance);
    c->instance.n_subscribed = 0;
    c->instance.pattern = WIRE_STR("");
    c->instance.member_epoch = 0;
    instance_assign(&c->instance, &c->arena, NULL, 0);
    consumer_save(call,
                  subscribed ? leave_and_respond : proxy_respond_no_content);
}

static void unsubscribe(struct rest_call *call)
{
    consumer_update(call, UPDATE_FOR_RELEASE, release_all);
}

void v2_unsubscribe(struct rest_call *call)
{
    consumer_load(call, NULL, unsubscribe);
}

static void delete_instance(struct rest_call *call)
{
    struct consumer *c = call->state;
    c->exists = false;
    unsubscribe(call);
}

void v2_delete_instance(struct rest_call *call)
{
    consumer_load(call, NULL, delete_instance);
}

/* ---- subscribe ----------------------------------------------------------- */
static void subscribe(struct rest_call *call)
{
    struct consumer *c = call->state;
    const struct instance *wanted = c->route;
    if (!instance_is_subscribed(&c->instance) && c->instance.n_partitions > 0) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "Instance %s has manually assigned partitions. DELETE its "
                   "subscription first.",
                   c->name.p);
        return;
    }
    c->instance.subscribed = wanted->subscribed;
    c->instance.n_subscribed = wanted->n_subscribed;
    c->instance.pattern = wanted->pattern;
    consumer_save_and_respond(call);
}

static bool read_topics(struct rest_call *call, struct instance *wanted)
{
    struct json_in list, item = {0};
    enum rest_need need = wanted->pattern.n > 0 ? REST_OPTIONAL : REST_REQUIRED;
    if (!proxy_field_list(call, "topics", need, LIMIT_INSTANCE_TOPICS, &list)) {
        return false;
    }
    wanted->subscribed = REST_NEW(call, struct wire_str, json_in_count(list));
    while (json_in_next(list, NULL, &item)) {
        struct wire_str *name = &wanted->subscribed[wanted->n_subscribed++];
        if (!json_in_string(item, &call->arena, name) ||
            !api_topic_name_valid(*name)) {
            rest_fail(call, HTTP_UNPROCESSABLE,
                      "Item %d of `topics` is not a valid topic name.",
                      wanted->n_subscribed);
            return false;
        }
    }
    return true;
}

void v2_subscribe(struct rest_call *call)
{
    struct instance *wanted = REST_NEW(call, struct instance, 1);
    rest_warn_of_fields(call, call->json, "topics|topic_pattern");
    if (!rest_field_str(call, call->json, "topic_pattern", REST_OPTIONAL,
                        &wanted->pattern) ||
        !read_topics(call, wanted)) {
        return;
    }
    if (wanted->pattern.n > LIMIT_INSTANCE_PATTERN) {
        rest_fail(call, HTTP_UNPROCESSABLE,
                  "The field `topic_pattern` may have at most %d bytes.",
                  LIMIT_INSTANCE_PATTERN);
    } else if (wanted->pattern.n > 0 && wanted->n_subscribed > 0) {
        proxy_fail(call, PROXY_ILLEGAL_STATE,
                   "A subscription has `topics` or `topic_pattern`, not both.");
    } else {
        consumer_load(call, wanted,
                      instance_is_subscribed(wanted) ? subscribe : unsubscribe);
    }
}

static void write_subscription(struct rest_call *call)
{
    const struct instance *instance =
        &((const struct consumer *)call->state)->instance;
    json_out_object(&call->out, NULL);
    json_out_array(&call->out, "topics");
    for (int i = 0; i < instance->n_subscribed; i++) {
        json_out_str(&call->out, NULL, instance->subscribed[i]);
    }
    for (int i = 0; instance->pattern.n > 0 && i < instance->n_topics; i++) {
        json_out_str(&call->out, NULL, instance->topics[i].name);
    }
    rest_respond(call, HTTP_OK);
}

void v2_subscription(struct rest_call *call)
{
    consumer_load(call, NULL, write_subscription);
}
