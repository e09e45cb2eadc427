#include "broker/share/share_host.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/share/share_route.h"
#include "config/iso_duration.h"
#include "metadata/registry/registry_topic.h"
#include "partition/limits.h"

#define CREATE_MS 5000

/* ---- settings ------------------------------------------------------------ */
/* Returns a setting: the share group's override, else the broker's value, else
 * the default. */
static const char *setting(const struct broker_shard *s, struct wire_str group,
                           const char *name)
{
    char id[LIMIT_SHARE_GROUP_ID + 1];
    memcpy(id, group.p, (size_t)group.n);
    id[group.n] = '\0';
    /* Skip the lookup for a group id that contains a NUL. As a C string, the id
     * would name another group. */
    const char *own =
        strlen(id) == (size_t)group.n
            ? image_resource_config(s->image, CONFIG_GROUP, id, name)
            : NULL;
    if (own != NULL) {
        return own;
    }
    const struct config_key *key = config_key_find(CONFIG_GROUP, name);
    return key->synonym != NULL
               ? broker_config_get(broker_static_config(s->broker),
                                   key->synonym)
               : key->default_value;
}

static int64_t long_number(const struct broker_shard *s, struct wire_str group,
                           const char *name)
{
    return strtoll(setting(s, group, name), NULL, 10);
}

static int32_t number(const struct broker_shard *s, struct wire_str group,
                      const char *name)
{
    return (int32_t)long_number(s, group, name);
}

static bool is(const struct broker_shard *s, struct wire_str group,
               const char *name, const char *value)
{
    return strcmp(setting(s, group, name), value) == 0;
}

int32_t share_lock_ms(const struct broker_shard *s, struct wire_str group)
{
    return number(s, group, "share.record.lock.duration.ms");
}

static int64_t reset_of(const char *value)
{
    const char *colon = strchr(value, ':');
    int64_t ms;
    if (colon != NULL && iso_duration_parse(colon + 1, &ms)) {
        return ms;
    }
    return strcmp(value, "latest") == 0 ? SHARE_RESET_LATEST
                                        : SHARE_RESET_EARLIEST;
}

static void read_policy(void *shard, struct wire_str group,
                        struct share_policy *policy)
{
    const struct broker_shard *s = shard;
    uint64_t version = image_content_version(s->image).v + 1;
    if (policy->version == version) {
        return;
    }
    *policy = (struct share_policy){
        .version = version,
        .lock_ms = share_lock_ms(s, group),
        .count_limit = number(s, group, "share.delivery.count.limit"),
        .max_locks = number(s, group, "share.partition.max.record.locks"),
        .backoff_ms = long_number(s, group, "share.retry.backoff.ms"),
        .backoff_max_ms = long_number(s, group, "share.retry.backoff.max.ms"),
        .delay_ms = long_number(s, group, "share.delivery.delay.ms"),
        .reset = reset_of(setting(s, group, "share.auto.offset.reset")),
        .read_committed =
            is(s, group, "share.isolation.level", "read_committed"),
        .may_renew = is(s, group, "share.renew.acknowledge.enable", "true"),
        .orders_keys = is(s, group, "share.ordering", "key"),
        .copies_records =
            is(s, group, "errors.deadletterqueue.copy.record.enable", "true"),
    };
    snprintf(policy->dead_letter_topic, SHARE_NAME_SIZE, "%s",
             setting(s, group, "errors.deadletterqueue.topic.name"));
    snprintf(policy->time_header, SHARE_NAME_SIZE, "%s",
             setting(s, group, "share.delivery.time.header"));
}

/* ---- creating a dead-letter topic ---------------------------------------- */
struct topic_creation {
    struct shard_task task;
    struct metadata_call call;
    struct metadata_new_topic topic;
    struct image_config config;
    char name[SHARE_NAME_SIZE];
};

static void creation_done(struct metadata_call *call)
{
    shard_task_end(call->arg);
}

static void creation_start(struct shard_task *task)
{
    struct topic_creation *c = task->arg;
    if (task->to->closing) {
        shard_task_end(task);
        return;
    }
    c->config =
        (struct image_config){"errors.deadletterqueue.group.enable", "true"};
    c->topic = (struct metadata_new_topic){.name = c->name,
                                           .n_partitions = -1,
                                           .replication_factor = -1,
                                           .n_configs = 1,
                                           .configs = &c->config};
    c->call = (struct metadata_call){.cb = creation_done, .arg = task};
    metadata_create_topics(broker_metadata(task->to->broker), &c->topic, 1,
                           false, CREATE_MS, &c->call);
}

static void creation_finish(struct shard_task *task)
{
    task->home->shares->creating_topic = false;
    mem_free(task->arg);
}

/* Starts creating a dead-letter topic, unless this shard is already creating
 * such a topic. The partition retries until its topic exists. */
static void create_topic(struct broker_shard *s, const char *name)
{
    if (s->shares->creating_topic) {
        return;
    }
    struct topic_creation *c = mem_zalloc(sizeof *c);
    snprintf(c->name, sizeof c->name, "%s", name);
    c->task = (struct shard_task){.start = creation_start,
                                  .finish = creation_finish,
                                  .arg = c,
                                  .in_flight = &s->shares->n_busy};
    s->shares->creating_topic = true;
    shard_task_begin(&c->task, s, broker_shard(s->broker, 0));
}

/* ---- finding it ---------------------------------------------------------- */
/* Returns why the topic cannot receive dead letters, or NULL. A topic must opt
 * in, because brokers write dead letters without an ACL check. */
static const char *check_target(struct broker_shard *s, const char *name,
                                const struct image_topic *topic)
{
    const struct broker_config *c = broker_static_config(s->broker);
    const char *prefix =
        broker_config_get(c, "errors.deadletterqueue.topic.name.prefix");
    if (name[0] == '\0') {
        return "the group no longer has one; set "
               "errors.deadletterqueue.topic.name";
    }
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return "its name must start with "
               "errors.deadletterqueue.topic.name.prefix";
    }
    if (topic == NULL &&
        broker_config_bool(
            c, "errors.deadletterqueue.auto.create.topics.enable")) {
        create_topic(s, name);
        return "it could not be created yet; if this lasts, create it with "
               "errors.deadletterqueue.group.enable=true";
    }
    if (topic == NULL) {
        return "it does not exist; create it with "
               "errors.deadletterqueue.group.enable=true";
    }
    if (image_registry_owns(s->image, topic)) {
        return "the schema registry owns it; choose another topic";
    }
    struct partition_config config = shard_topic_settings(s, topic);
    if (topic->internal || !config.takes_dead_letters) {
        return "it needs the setting errors.deadletterqueue.group.enable=true";
    }
    return NULL;
}

static const char *find_target(void *shard, const struct partition_id *source,
                               const char *name, struct dead_letter_target *out)
{
    struct broker_shard *s = shard;
    const struct image_topic *from =
        image_topic_by_id(s->image, &source->topic);
    const struct image_topic *to = image_topic(s->image, name, strlen(name));
    if (from == NULL) {
        return "the source topic was deleted";
    }
    if (from == to) {
        return "the group consumes that topic itself; choose another";
    }
    const char *why = check_target(s, name, to);
    if (why == NULL) {
        struct partition_config config = shard_topic_settings(s, to);
        snprintf(out->source_topic, SHARE_NAME_SIZE, "%s", from->name);
        out->partition.topic = to->id;
        out->partition.partition = source->partition % to->n_partitions;
        out->max_bytes =
            (int32_t)share_min(config.max_message_bytes, config.segment_bytes);
    }
    return why;
}

static void send_to_leader(void *shard, struct share_op *op)
{
    share_send(shard, op, true);
}

const struct share_host broker_share_host = {
    .read_policy = read_policy,
    .find_target = find_target,
    .send = send_to_leader,
};
