/* Restores topics, users, quotas and group settings. */
#include "schema/restore_settings.h"
#include "schema/restore_topics.h"
#include "tools/commands/backup/restore.h"

/* The topics of one request have about this many partitions at most. */
#define PARTITIONS_PER_REQUEST 1000
/* The groups that one message names. */
#define GROUPS_SHOWN 10
#define DEAD_LETTER_KEY "errors.deadletterqueue.topic.name"

/* ---- topics -------------------------------------------------------------- */
static struct restore_topics_request_topic describe_topic(
    const struct target_topic *t, struct arena *arena)
{
    const struct backup_manifest_topic *s = &t->source;
    struct restore_topics_request_topic out = {
        .name = t->name,
        .source_topic_id = s->topic_id,
        .partition_count = s->n_partitions,
        .replication_factor = s->replication_factor,
        .n_configs = s->n_configs,
        .n_tier_topic_ids = t->tier.sources.n,
        .tier_topic_ids = arena_copy(arena, t->tier.sources.topics,
                                     sizeof t->tier.sources.topics)};
    out.configs = arena_array(arena, (size_t)s->n_configs, sizeof *out.configs);
    for (int32_t i = 0; i < s->n_configs; i++) {
        out.configs[i] = (struct restore_topics_request_config){
            .name = s->configs[i].name,
            .value = s->configs[i].value,
            .inherited = s->configs[i].inherited};
    }
    return out;
}

static bool take_topic(struct restore *r, enum restore_action action,
                       struct target_topic *t,
                       const struct restore_topics_response_topic *result)
{
    if (result->error_code == KAFKA_TOPIC_ALREADY_EXISTS &&
        result->error_message.n <= 0 && manifest_holds_schemas(&t->source) &&
        wire_str_equal(t->name, t->source.name)) {
        return brokers_fail(
            &r->brokers, EXIT_REFUSED,
            "Topic %.*s already exists (TOPIC_ALREADY_EXISTS), so this cluster "
            "has schemas of its own. If no record in it needs them, stop the "
            "applications, and run `flotilla schema release` and `flotilla "
            "topic delete %.*s`. Otherwise choose topics with --topic, which "
            "restores them only if their schema ids name the same schemas "
            "here.",
            STR_ARG(t->name), STR_ARG(t->name));
    }
    if (result->error_code == KAFKA_TOPIC_ALREADY_EXISTS) {
        struct wire_str advice =
            result->error_message.n > 0
                ? result->error_message
                : WIRE_STR(
                      "Delete it, choose other topics with --topic, or restore "
                      "it under another name with --topic and --as.");
        return brokers_fail(
            &r->brokers, EXIT_REFUSED,
            "Topic %.*s already exists (TOPIC_ALREADY_EXISTS). %.*s",
            STR_ARG(t->name), STR_ARG(advice));
    }
    if (r->attach && result->untiered_reason.n > 0) {
        return brokers_fail(&r->brokers, EXIT_REFUSED,
                            "Cannot restore topic %.*s with --attach, because "
                            "it cannot be tiered. %.*s",
                            STR_ARG(t->name), STR_ARG(result->untiered_reason));
    }
    if (action == RESTORE_VALIDATE && result->untiered_reason.n > 0) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Topic %.*s is restored without remote.storage.enable, so all "
                 "of its records need local disk space. %.*s",
                 STR_ARG(t->name), STR_ARG(result->untiered_reason));
    }
    if (action != RESTORE_FINISH) {
        t->id = result->topic_id;
        t->replicas = result->replication_factor;
        t->was_finished = result->finished;
    }
    return brokers_check(&r->brokers, result->error_code, result->error_message,
                         "restore topic %.*s", STR_ARG(t->name));
}

bool restore_topics(struct restore *r, enum restore_action action)
{
    struct restore_topics_request_topic topics[LIMIT_RESTORE_ITEMS];
    struct restore_topics_request in = {.snapshot_id = r->manifest.snapshot_id,
                                        .action = (int8_t)action,
                                        .topics = topics};
    struct restore_topics_response out;
    const struct exchange x = {API_RESTORE_TOPICS, 0, &in, &out};
    bool ok = true;
    for (int32_t first = 0; ok && first < r->n_topics; first += in.n_topics) {
        struct arena arena = {0};
        int32_t partitions = 0;
        for (in.n_topics = 0; first + in.n_topics < r->n_topics &&
                              in.n_topics < LIMIT_RESTORE_ITEMS &&
                              partitions < PARTITIONS_PER_REQUEST;
             in.n_topics++) {
            topics[in.n_topics] =
                describe_topic(&r->topics[first + in.n_topics], &arena);
            partitions += topics[in.n_topics].partition_count;
        }
        int16_t error = brokers_request(&r->brokers, WIRE_NULL_STR, &x);
        for (int32_t i = 0; ok && i < out.n_topics && i < in.n_topics; i++) {
            ok = take_topic(r, action, &r->topics[first + i], &out.topics[i]);
        }
        ok = ok &&
             brokers_check(&r->brokers, error, WIRE_NULL_STR, "restore topics");
        arena_free(&arena);
    }
    return ok;
}

bool restore_check_attach(struct restore *r)
{
    const struct restore_topics_request in = {
        .snapshot_id = r->manifest.snapshot_id,
        .action = RESTORE_VALIDATE,
        .attach_generations = r->tier.generations,
        .n_attach_generations = r->tier.n_generations};
    struct restore_topics_response out;
    const struct exchange x = {API_RESTORE_TOPICS, 0, &in, &out};
    if (r->manifest.tier_url.n <= 0) {
        return brokers_fail(&r->brokers, EXIT_REFUSED,
                            "The snapshot refers to no tiered objects. Restore "
                            "it without --attach.");
    }
    for (int32_t i = 0; i < r->n_topics; i++) {
        if (r->topics[i].tier.too_many) {
            return brokers_fail(&r->brokers, EXIT_REFUSED,
                                "The history of topic %.*s has already been "
                                "attached %d times in a row. Restore it "
                                "without --attach.",
                                STR_ARG(r->topics[i].name), TIER_SOURCES_MAX);
        }
    }
    int16_t error = brokers_request(&r->brokers, WIRE_NULL_STR, &x);
    if (error == KAFKA_POLICY_VIOLATION) {
        return brokers_fail(&r->brokers, EXIT_REFUSED,
                            "This cluster owns the snapshot's objects, and "
                            "would delete them with their original topics "
                            "(POLICY_VIOLATION). Restore without --attach.");
    }
    return brokers_check(&r->brokers, error, WIRE_NULL_STR, "attach objects");
}

/* ---- settings ------------------------------------------------------------ */
static const char *section_phrase(int8_t section)
{
    if (section == CONFIG_USER) {
        return "credentials of user";
    }
    return section == CONFIG_CLIENT ? "quotas of" : "settings of group";
}

/* For a group, a sentence with the command that sets the backup's values. */
static const char *how_to_set(
    struct restore *r, const struct restore_settings_request_resource *group)
{
    if (group->section != CONFIG_GROUP) {
        return "";
    }
    const char *settings = "";
    for (int32_t i = 0; i < group->n_configs; i++) {
        settings = arena_printf(&r->arena, "%s %.*s=%.*s", settings,
                                STR_ARG(group->configs[i].name),
                                STR_ARG(group->configs[i].value));
    }
    return arena_printf(&r->arena,
                        " To use the backup's, run `flotilla config set "
                        "--group %.*s%s` before its consumers start.",
                        STR_ARG(group->name), settings);
}

static void report_rejected(
    struct restore *r, const struct restore_settings_request_resource *resource,
    int16_t error, struct wire_str message)
{
    /* A group keeps its settings when a topic is deleted, so restoring that
     * topic needs no permission for them. */
    bool is_denied = error == KAFKA_CLUSTER_AUTHORIZATION_FAILED ||
                     error == KAFKA_GROUP_AUTHORIZATION_FAILED;
    if (!(is_denied && cli_has(r->brokers.cli, "topic") &&
          restore_is_in_origin(r))) {
        r->incomplete = true;
    }
    if (is_denied) {
        message =
            WIRE_STR("That needs AlterConfigs on the cluster and the group.");
    }
    cli_fail(r->brokers.cli, EXIT_PARTLY,
             "The %s %.*s were not restored (%s).%s%.*s%s",
             section_phrase(resource->section), STR_ARG(resource->name),
             kafka_error_name(error), message.n > 0 ? " " : "",
             STR_ARG(message), how_to_set(r, resource));
}

/* A setting that this cluster rejects does not stop the others. */
static bool send_settings(struct restore *r,
                          const struct restore_settings_request *in)
{
    struct restore_settings_response out;
    const struct exchange x = {API_RESTORE_SETTINGS, 0, in, &out};
    (void)brokers_request(&r->brokers, WIRE_NULL_STR, &x);
    if (out.error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED &&
        cli_has(r->brokers.cli, "topic")) {
        report_rejected(r, in->resources, out.error_code, WIRE_NULL_STR);
        return true;
    }
    for (int32_t i = 0; i < out.n_resources && i < in->n_resources; i++) {
        const struct restore_settings_response_resource *result =
            &out.resources[i];
        const struct restore_settings_request_resource *resource =
            &in->resources[i];
        if (result->error_code != KAFKA_NONE) {
            report_rejected(r, resource, result->error_code,
                            result->error_message);
        } else if (result->kept) {
            cli_fail(r->brokers.cli, EXIT_DONE,
                     "The cluster keeps its own %s %.*s, which differ from the "
                     "backup's.%s",
                     section_phrase(resource->section), STR_ARG(resource->name),
                     how_to_set(r, resource));
        } else {
            r->settings++;
        }
    }
    return brokers_check(&r->brokers, out.error_code, WIRE_NULL_STR,
                         "restore users, quotas and group settings") &&
           r->brokers.status == EXIT_DONE;
}

static struct restore_settings_request_resource describe_resource(
    struct restore *r, const struct backup_manifest_resource *from)
{
    struct restore_settings_request_config *configs =
        arena_array(&r->arena, (size_t)from->n_configs, sizeof *configs);
    for (int32_t k = 0; k < from->n_configs; k++) {
        configs[k].name = from->configs[k].name;
        configs[k].value = from->configs[k].value;
    }
    return (struct restore_settings_request_resource){
        .section = from->section,
        .name = from->name,
        .configs = configs,
        .n_configs = from->n_configs};
}

struct group_settings {
    const struct backup_manifest_resource *resource;
    bool is_sent;
    bool has_offset; /* in any topic of the snapshot */
};

void restore_index_groups(struct restore *r)
{
    for (int32_t i = 0; i < r->manifest.n_resources; i++) {
        const struct group_settings group = {.resource =
                                                 &r->manifest.resources[i]};
        if (group.resource->section == CONFIG_GROUP) {
            (void)name_table_add(&r->group_settings, group.resource->name,
                                 arena_copy(&r->arena, &group, sizeof group),
                                 &r->arena);
        }
    }
}

/* A queue retries a dead letter until its topic exists. */
static void check_dead_letter_topic(
    const struct restore *r, const struct backup_manifest_resource *group)
{
    const struct backup_manifest_topic settings = {
        .configs = group->configs, .n_configs = group->n_configs};
    const struct metadata_response *cluster = &r->brokers.routes.metadata;
    struct wire_str name = manifest_config(&settings, DEAD_LETTER_KEY);
    bool exists = name.n <= 0;
    for (int32_t i = 0; !exists && i < cluster->n_topics; i++) {
        exists = wire_str_equal(cluster->topics[i].name, name);
    }
    for (int32_t i = 0; !exists && i < r->n_topics; i++) {
        exists = wire_str_equal(r->topics[i].name, name);
    }
    if (!exists) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "Warning: Group %.*s sends dead letters to topic %.*s, which "
                 "this cluster lacks. Restore or create that topic too.",
                 STR_ARG(group->name), STR_ARG(name));
    }
}

bool restore_group_settings(struct restore *r, struct wire_str name)
{
    struct group_settings *group = name_table_get(&r->group_settings, name);
    if (group == NULL || group->is_sent) {
        return true;
    }
    struct restore_settings_request_resource resource =
        describe_resource(r, group->resource);
    group->is_sent = true;
    check_dead_letter_topic(r, group->resource);
    return send_settings(r, &(struct restore_settings_request){
                                .resources = &resource, .n_resources = 1});
}

void restore_note_group(const struct restore *r, struct wire_str name,
                        bool has_offset)
{
    struct group_settings *group = name_table_get(&r->group_settings, name);
    if (group != NULL) {
        group->has_offset = has_offset;
    }
}

void restore_report_other_groups(struct restore *r)
{
    const char *names = "";
    int32_t n_elsewhere = 0;
    if (restore_is_in_origin(r)) {
        return; /* a group keeps its settings when a topic is deleted */
    }
    for (int32_t i = 0; i < r->manifest.n_resources; i++) {
        const struct backup_manifest_resource *from = &r->manifest.resources[i];
        const struct group_settings *group =
            from->section == CONFIG_GROUP
                ? name_table_get(&r->group_settings, from->name)
                : NULL;
        if (group == NULL || group->is_sent) {
            continue;
        }
        if (!group->has_offset) {
            const struct restore_settings_request_resource resource =
                describe_resource(r, from);
            cli_fail(r->brokers.cli, EXIT_DONE,
                     "Warning: The settings of group %.*s were not restored, "
                     "because it has no offsets that tie it to a topic.%s",
                     STR_ARG(from->name), how_to_set(r, &resource));
        } else if (n_elsewhere++ < GROUPS_SHOWN) {
            names =
                arena_printf(&r->arena, "%s%s%.*s", names,
                             n_elsewhere > 1 ? ", " : "", STR_ARG(from->name));
        }
    }
    if (n_elsewhere > 0) {
        cli_fail(r->brokers.cli, EXIT_DONE,
                 "The settings of %d group(s) are restored only with the other "
                 "topics that they read: %s%s.",
                 (int)n_elsewhere, names,
                 n_elsewhere > GROUPS_SHOWN ? " and others" : "");
    }
}

bool restore_settings(struct restore *r)
{
    struct restore_settings_request_resource resources[LIMIT_RESTORE_ITEMS];
    struct restore_settings_request in = {.resources = resources};
    bool ok = true;
    for (int32_t i = 0; ok && i < r->manifest.n_resources; i++) {
        const struct backup_manifest_resource *from = &r->manifest.resources[i];
        const struct group_settings *group =
            from->section == CONFIG_GROUP
                ? name_table_get(&r->group_settings, from->name)
                : NULL;
        if (group == NULL || !group->is_sent) {
            resources[in.n_resources++] = describe_resource(r, from);
        }
        if (in.n_resources == LIMIT_RESTORE_ITEMS) {
            ok = send_settings(r, &in);
            in.n_resources = 0;
        }
    }
    return ok && (in.n_resources == 0 || send_settings(r, &in));
}
