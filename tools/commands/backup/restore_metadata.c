/* Restores topics, users, quotas, group settings and ACLs. */
#include "schema/create_acls.h"
#include "schema/restore_settings.h"
#include "schema/restore_topics.h"
#include "tools/commands/backup/restore.h"

/* The topics of one request have about this many partitions at most. */
#define PARTITIONS_PER_REQUEST 1000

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

/* A setting that this cluster rejects does not stop the others. */
static bool send_settings(struct restore *r,
                          const struct restore_settings_request *in)
{
    struct restore_settings_response out;
    const struct exchange x = {API_RESTORE_SETTINGS, 0, in, &out};
    (void)brokers_request(&r->brokers, WIRE_NULL_STR, &x);
    for (int32_t i = 0; i < out.n_resources && i < in->n_resources; i++) {
        const struct restore_settings_response_resource *result =
            &out.resources[i];
        const char *what = section_phrase(in->resources[i].section);
        struct wire_str name = in->resources[i].name;
        if (result->error_code != KAFKA_NONE) {
            r->incomplete = true;
            cli_fail(r->brokers.cli, EXIT_PARTLY,
                     "The %s %.*s were not restored (%s). %.*s", what,
                     STR_ARG(name), kafka_error_name(result->error_code),
                     STR_ARG(result->error_message));
        } else if (result->kept) {
            cli_fail(r->brokers.cli, EXIT_DONE,
                     "The cluster keeps its own %s %.*s, which differ from the "
                     "backup's.",
                     what, STR_ARG(name));
        } else {
            r->settings++;
        }
    }
    return brokers_check(&r->brokers, out.error_code, WIRE_NULL_STR,
                         "restore users and quotas") &&
           r->brokers.status == EXIT_DONE;
}

bool restore_settings(struct restore *r)
{
    struct restore_settings_request_resource resources[LIMIT_RESTORE_ITEMS];
    struct restore_settings_request in = {.resources = resources};
    bool ok = true;
    for (int32_t i = 0; ok && i < r->manifest.n_resources; i++) {
        const struct backup_manifest_resource *from = &r->manifest.resources[i];
        struct restore_settings_request_config *configs =
            arena_array(&r->arena, (size_t)from->n_configs, sizeof *configs);
        for (int32_t k = 0; k < from->n_configs; k++) {
            configs[k].name = from->configs[k].name;
            configs[k].value = from->configs[k].value;
        }
        resources[in.n_resources++] =
            (struct restore_settings_request_resource){
                .section = from->section,
                .name = from->name,
                .configs = configs,
                .n_configs = from->n_configs};
        if (in.n_resources == LIMIT_RESTORE_ITEMS) {
            ok = send_settings(r, &in);
            in.n_resources = 0;
        }
    }
    return ok && (in.n_resources == 0 || send_settings(r, &in));
}

/* ---- ACLs ---------------------------------------------------------------- */
/* Denials come before grants, so an interruption allows nothing extra. ACLs of
 * the cluster come last, because they may lock this command out. */
#define ACL_RANKS 4
static int rank(const struct backup_manifest_acl *acl)
{
    return (acl->resource_type == ACL_CLUSTER ? 2 : 0) +
           (acl->permission_type == ACL_ALLOW ? 1 : 0);
}

static struct create_acls_request_creation *ordered_acls(struct restore *r)
{
    const struct backup_manifest *m = &r->manifest;
    struct create_acls_request_creation *all =
        arena_array(&r->arena, (size_t)m->n_acls, sizeof *all);
    int32_t n = 0;
    for (int wanted = 0; wanted < ACL_RANKS; wanted++) {
        for (const struct backup_manifest_acl *a = m->acls;
             a < m->acls + m->n_acls; a++) {
            if (rank(a) == wanted) {
                all[n++] = (struct create_acls_request_creation){
                    .resource_type = a->resource_type,
                    .resource_name = a->resource_name,
                    .resource_pattern_type = a->pattern_type,
                    .principal = a->principal,
                    .host = a->host,
                    .operation = a->operation,
                    .permission_type = a->permission_type};
            }
        }
    }
    return all;
}

bool restore_acls(struct restore *r)
{
    int32_t left = r->manifest.n_acls;
    struct create_acls_request in = {.creations =
                                         left > 0 ? ordered_acls(r) : NULL};
    struct create_acls_response out;
    const struct exchange x = {API_CREATE_ACLS, 2, &in, &out};
    for (; left > 0; left -= in.n_creations) {
        in.creations += in.n_creations;
        in.n_creations = (left - 1) % LIMIT_METADATA_ITEMS +
                         1; /* only the first request may be short */
        int16_t error = brokers_request(&r->brokers, WIRE_NULL_STR, &x);
        if (error == KAFKA_SECURITY_DISABLED) {
            r->incomplete = true;
            cli_fail(r->brokers.cli, EXIT_PARTLY,
                     "The ACLs were not restored, because the cluster has no "
                     "authorizer (SECURITY_DISABLED). Set "
                     "authorizer.class.name, and run the command again.");
            return true;
        }
        if (!brokers_check(&r->brokers, error, WIRE_NULL_STR,
                           "restore the ACLs")) {
            return false;
        }
        r->acls += in.n_creations;
    }
    return true;
}
