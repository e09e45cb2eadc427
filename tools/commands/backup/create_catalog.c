/* Reads everything of a backup but records: topics, users, quotas, group
 * settings, ACLs, and the start offsets of share groups. */
#include "coordinator/coordinator.h"
#include "coordinator/txn/transactions.h"
#include "metadata/image/image.h"
#include "metadata/registry/registry_topic.h"
#include "schema/backup_catalog.h"
#include "metadata/security/roles.h"
#include "schema/describe_acls.h"
#include "schema/describe_share_group_offsets.h"
#include "schema/describe_share_state.h"
#include "schema/list_groups.h"
#include "tools/commands/backup/create.h"
#include "tools/query/share_state.h"

static struct wire_str keep(struct arena *arena, struct wire_str s)
{
    return s.n <= 0
               ? WIRE_STR("")
               : (struct wire_str){arena_copy(arena, s.p, (size_t)s.n), s.n};
}

static bool check_cluster(struct backup *b, const struct uuid *id)
{
    char ours[UUID_TEXT_SIZE];
    char theirs[UUID_TEXT_SIZE];
    if (uuid_is_zero(&b->manifest.cluster_id)) {
        b->manifest.cluster_id = *id;
    }
    uuid_format(&b->manifest.cluster_id, ours);
    uuid_format(id, theirs);
    return uuid_equal(id, &b->manifest.cluster_id) ||
           brokers_fail(&b->brokers, EXIT_REFUSED,
                        "%s is a backup of cluster %s, but this is cluster %s. "
                        "Use another directory.",
                        b->directory.path, ours, theirs);
}

static bool note_tier_url(struct backup *b,
                          const struct backup_catalog_response *from)
{
    if (!b->refers_to_tier || b->manifest.tier_url.n > 0) {
        return true;
    }
    b->manifest.tier_url = keep(&b->arena, from->tier_url);
    b->manifest.tier_endpoint = keep(&b->arena, from->tier_endpoint);
    return from->tier_url.n > 0 ||
           brokers_fail(&b->brokers, EXIT_FAILED,
                        "This cluster has no tiered storage. Set tier.url on "
                        "the brokers, or leave out --tier.");
}

/* Earlier releases do not mark such topics. */
static void note_schema_topic(struct backup *b, enum config_scope section,
                              const struct backup_catalog_response_entry *e)
{
    if (section == CONFIG_TOPIC &&
        (e->holds_schemas || wire_str_is(e->name, REGISTRY_TOPIC_DEFAULT))) {
        buffer_append(&b->schema_topics, &e->topic_id, sizeof e->topic_id);
    }
}

/* Reads a section of the catalog, and appends each entry to `list` as a topic
 * struct. Entries that are not topics have only a name and settings. The name
 * of a topic that is being restored goes to `restoring`. */
static bool read_section(struct backup *b, enum config_scope section,
                         struct arena *arena, struct buffer *list,
                         struct buffer *restoring)
{
    struct backup_catalog_request in = {.snapshot_id = b->manifest.snapshot_id,
                                        .section = (int8_t)section};
    struct backup_catalog_response out;
    const struct exchange x = {API_BACKUP_CATALOG, 0, &in, &out};
    do {
        int16_t error = brokers_request(&b->brokers, WIRE_NULL_STR, &x);
        if (!brokers_check(&b->brokers, error, WIRE_NULL_STR,
                           "read the cluster's metadata") ||
            !check_cluster(b, &out.cluster_id) || !note_tier_url(b, &out)) {
            return false;
        }
        for (int32_t i = 0; i < out.n_entries; i++) {
            const struct backup_catalog_response_entry *e = &out.entries[i];
            struct backup_manifest_topic t = {
                .name = keep(arena, e->name),
                .topic_id = e->topic_id,
                .internal = e->internal,
                .holds_schemas = e->holds_schemas,
                .replication_factor = e->replication_factor,
                .n_configs = e->n_configs,
                .n_partitions = e->partition_count};
            if (t.n_partitions < 0 || t.n_partitions > LIMIT_TOPIC_PARTITIONS) {
                return brokers_check(&b->brokers, KAFKA_INVALID_PARTITIONS,
                                     WIRE_NULL_STR, "back up %.*s",
                                     STR_ARG(t.name));
            }
            t.configs =
                arena_array(arena, (size_t)t.n_configs, sizeof *t.configs);
            for (int32_t k = 0; k < t.n_configs; k++) {
                t.configs[k] = (struct backup_manifest_config){
                    .name = keep(arena, e->configs[k].name),
                    .value = keep(arena, e->configs[k].value),
                    .inherited = e->configs[k].inherited};
            }
            if (restoring != NULL && e->restoring) {
                buffer_append(restoring, &t.name, sizeof t.name);
            } else {
                buffer_append(list, &t, sizeof t);
                note_schema_topic(b, section, e);
            }
            in.after = t.name;
        }
    } while (out.more && out.n_entries > 0);
    return true;
}

void backup_report_finished(struct backup *b)
{
    const struct backup_catalog_request in = {
        .snapshot_id = b->manifest.snapshot_id, .finished = true};
    struct backup_catalog_response out;
    const struct exchange x = {API_BACKUP_CATALOG, 0, &in, &out};
    if (brokers_request(&b->brokers, WIRE_NULL_STR, &x) != KAFKA_NONE) {
        b->brokers.status =
            cli_fail(b->brokers.cli, EXIT_DONE,
                     "The snapshot is complete, but the cluster was not "
                     "notified, so its metrics show an older backup.");
    }
}

/* ---- topics -------------------------------------------------------------- */
struct source_partition *backup_partition(struct backup *b,
                                          const struct uuid *topic,
                                          int32_t index)
{
    const struct partition_id id = {.topic = *topic, .partition = index};
    struct source_partition *p = NULL;
    HASH_FIND(hh, b->known, &id, sizeof id, p);
    if (p == NULL) {
        p = arena_zalloc(&b->arena, sizeof *p);
        p->item.id = id;
        HASH_ADD(hh, b->known, item.id, sizeof id, p);
    }
    return p;
}

static void list_topic(struct backup *b,
                       const struct backup_manifest_topic *entry)
{
    struct backup_manifest_topic *t =
        &b->manifest.topics[b->manifest.n_topics++];
    bool compacted = config_text_contains(
        manifest_config(entry, "cleanup.policy"), "compact");
    int64_t tombstone_ms =
        config_text_number(manifest_config(entry, "delete.retention.ms"));
    *t = *entry;
    t->partitions = arena_array(&b->topics_arena, (size_t)t->n_partitions,
                                sizeof *t->partitions);
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct source_partition *p = backup_partition(b, &t->topic_id, i);
        p->topic = t;
        p->gone = false;
        p->copy.compacted = compacted;
        p->copy.tombstone_ms = tombstone_ms;
        b->listed[b->n_listed++] = &p->item;
    }
}

/* Moves the partitions of the registries' topics to the end of `listed`. */
static void list_schemas_last(struct backup *b)
{
    const struct uuid *ids = (void *)b->schema_topics.data;
    size_t end = b->n_listed;
    for (size_t k = 0; k < b->schema_topics.size / sizeof *ids; k++) {
        for (size_t i = end; i-- > b->n_group_partitions;) {
            struct leader_item *item = b->listed[i];
            if (uuid_equal(&item->id.topic, &ids[k])) {
                b->listed[i] = b->listed[--end];
                b->listed[end] = item;
            }
        }
    }
    b->n_schema_partitions = b->n_listed - end;
}

static void list_topics(struct backup *b,
                        const struct backup_manifest_topic *all, size_t n)
{
    size_t partitions = 0;
    for (size_t i = 0; i < n; i++) {
        partitions += (size_t)all[i].n_partitions;
    }
    b->manifest.topics = arena_array(&b->topics_arena, n, sizeof *all);
    b->listed = arena_array(&b->topics_arena, partitions, sizeof *b->listed);
    b->manifest.n_topics = 0;
    b->n_listed = 0;
    for (size_t i = 0; i < n; i++) {
        if (all[i].internal && wire_str_is(all[i].name, OFFSETS_TOPIC)) {
            list_topic(b, &all[i]);
        }
    }
    b->n_group_partitions = b->n_listed;
    for (size_t i = 0; i < n; i++) {
        if (!all[i].internal) {
            list_topic(b, &all[i]);
        }
    }
    list_schemas_last(b);
}

static bool read_topics(struct backup *b, bool lists)
{
    struct arena arena = {0};
    struct buffer list = {0};
    struct buffer restoring = {0};
    buffer_clear(&b->schema_topics);
    bool ok = read_section(b, CONFIG_TOPIC, &arena, &list, &restoring);
    const struct backup_manifest_topic *all = (void *)list.data;
    size_t n = list.size / sizeof *all;
    for (size_t i = 0; i < n; i++) {
        if (wire_str_is(all[i].name, TRANSACTIONS_TOPIC)) {
            b->transactions_topic = all[i].topic_id;
            b->n_coordinators = all[i].n_partitions;
        }
    }
    if (ok && lists) {
        arena_free(&b->topics_arena);
        arena_move(&b->topics_arena, &arena);
        list_topics(b, all, n);
        buffer_clear(&b->restoring);
        buffer_append(&b->restoring, restoring.data, restoring.size);
    }
    buffer_free(&restoring);
    arena_free(&arena);
    buffer_free(&list);
    return ok;
}

bool backup_read_topics(struct backup *b)
{
    return read_topics(b, true);
}

bool backup_find_special_topics(struct backup *b)
{
    return read_topics(b, false);
}

/* ---- settings ------------------------------------------------------------ */
static bool read_resources(struct backup *b, enum config_scope section)
{
    struct buffer list = {0};
    bool ok = read_section(b, section, &b->arena, &list, NULL);
    const struct backup_manifest_topic *entries = (void *)list.data;
    for (size_t i = 0; i < list.size / sizeof *entries; i++) {
        const struct backup_manifest_resource r = {
            .section = (int8_t)section,
            .name = entries[i].name,
            .configs = entries[i].configs,
            .n_configs = entries[i].n_configs};
        buffer_append(&b->resources, &r, sizeof r);
    }
    buffer_free(&list);
    return ok;
}

static bool read_acls(struct backup *b)
{
    const int8_t any = 1;
    const struct describe_acls_request in = {
        .resource_type_filter = any,
        .resource_name_filter = WIRE_NULL_STR,
        .pattern_type_filter = any,
        .principal_filter = WIRE_NULL_STR,
        .host_filter = WIRE_NULL_STR,
        .operation = any,
        .permission_type = any};
    struct describe_acls_response out;
    const struct exchange x = {API_DESCRIBE_ACLS, 3, &in, &out};
    struct backup_manifest *m = &b->manifest;
    bool has_roles = brokers_level(&b->brokers) >= LEVEL_ACL_ROLES;
    int16_t error = brokers_request(&b->brokers, WIRE_NULL_STR, &x);
    size_t n = 0;
    for (int32_t i = 0; i < out.n_resources; i++) {
        n += (size_t)out.resources[i].n_acls;
    }
    m->acls = arena_array(&b->arena, n, sizeof *m->acls);
    m->n_acls = 0;
    for (int32_t i = 0; i < out.n_resources; i++) {
        const struct describe_acls_response_resource *r = &out.resources[i];
        for (int32_t k = 0; k < r->n_acls; k++) {
            m->acls[m->n_acls++] = (struct backup_manifest_acl){
                .resource_type = r->resource_type,
                .resource_name = keep(&b->arena, r->resource_name),
                .pattern_type = r->pattern_type,
                .principal = keep(&b->arena, r->acls[k].principal),
                .host = keep(&b->arena, r->acls[k].host),
                .operation = r->acls[k].operation,
                .permission_type = r->acls[k].permission_type};
        }
    }
    m->has_members = false;
    for (int32_t i = 0; has_roles && !m->has_members && i < m->n_acls; i++) {
        struct arena texts = {0};
        const struct acl acl = manifest_acl(&m->acls[i], &texts);
        m->has_members = acl_is_membership(&acl);
        arena_free(&texts);
    }
    return error == KAFKA_SECURITY_DISABLED ||
           brokers_check(&b->brokers, error, out.error_message,
                         "read the ACLs");
}

bool backup_read_settings(struct backup *b)
{
    buffer_clear(&b->resources);
    return read_resources(b, CONFIG_USER) && read_resources(b, CONFIG_CLIENT) &&
           read_resources(b, CONFIG_GROUP) && read_acls(b);
}

/* ---- share groups -------------------------------------------------------- */
struct group_listing {
    struct backup *backup;
    struct buffer names;
};

static void list_share_groups(void *arg, struct leader_batch *batch)
{
    struct group_listing *listing = arg;
    struct backup *b = listing->backup;
    struct wire_str type = WIRE_STR("share");
    const struct list_groups_request in = {.types_filter = &type,
                                           .n_types_filter = 1};
    struct list_groups_response out;
    const struct exchange x = {API_LIST_GROUPS, 5, &in, &out};
    if (!brokers_call(&b->brokers, batch->leader, &x) ||
        !brokers_check(&b->brokers, out.error_code, WIRE_NULL_STR,
                       "list the share groups")) {
        return;
    }
    for (int32_t i = 0; i < out.n_groups; i++) {
        struct wire_str name = keep(&b->arena, out.groups[i].group_id);
        buffer_append(&listing->names, &name, sizeof name);
    }
    for (int i = 0; i < batch->n; i++) {
        batch->items[i]->pending = false;
    }
    brokers_advanced(&b->brokers);
}

/* Counts the finished records that a restore would deliver again. The count is
 * only informational, so unresponsive partitions are skipped. */
static void count_repeats(struct backup *b,
                          const struct describe_share_state_request *in)
{
    struct describe_share_state_response out;
    struct arena arena = {0};
    const struct client_request call = {
        .cli = b->brokers.cli,
        .api = API_DESCRIBE_SHARE_STATE,
        .timeout_ms = client_patience_ms(b->brokers.cli)};
    bool ok = in->n_topics > 0 && client_request(&call, in, &arena, &out);
    for (int32_t t = 0; ok && t < out.n_topics; t++) {
        for (int32_t i = 0; i < out.topics[t].n_partitions; i++) {
            b->repeated_share_records +=
                share_state_finished_ahead(&out.topics[t].partitions[i]);
        }
    }
    arena_free(&arena);
    brokers_advanced(&b->brokers);
}

static bool read_share_group(struct backup *b, struct wire_str name)
{
    struct describe_share_group_offsets_request_group group = {.group_id = name,
                                                               .n_topics = -1};
    const struct describe_share_group_offsets_request in = {.groups = &group,
                                                            .n_groups = 1};
    struct describe_share_group_offsets_response out;
    const struct exchange x = {API_DESCRIBE_SHARE_GROUP_OFFSETS, 0, &in, &out};
    int16_t error = brokers_request(&b->brokers, name, &x);
    struct buffer topics = {0};
    for (int32_t t = 0; out.n_groups == 1 && t < out.groups->n_topics; t++) {
        const struct describe_share_group_offsets_response_topic *topic =
            &out.groups->topics[t];
        buffer_append(&topics, &topic->topic_name, sizeof topic->topic_name);
        for (int32_t p = 0; p < topic->n_partitions; p++) {
            const struct backup_manifest_share_offset offset = {
                .group_id = name,
                .topic_id = topic->topic_id,
                .partition_index = topic->partitions[p].partition_index,
                .start_offset = topic->partitions[p].start_offset};
            if (offset.start_offset >= 0) {
                buffer_append(&b->share_offsets, &offset, sizeof offset);
            }
        }
    }
    const struct describe_share_state_request state = {
        .group_id = name,
        .topics = (void *)topics.data,
        .n_topics = (int32_t)(topics.size / sizeof *state.topics)};
    count_repeats(b, &state);
    buffer_free(&topics);
    return error == KAFKA_GROUP_ID_NOT_FOUND ||
           brokers_check(&b->brokers, error, WIRE_NULL_STR,
                         "read the offsets of share group %.*s", STR_ARG(name));
}

bool backup_read_share_offsets(struct backup *b)
{
    struct group_listing listing = {.backup = b};
    for (size_t i = 0; i < b->n_group_partitions; i++) {
        b->listed[i]->pending = true;
    }
    bool ok = brokers_each_leader(&b->brokers, b->listed, b->n_group_partitions,
                                  LIMIT_TOPIC_PARTITIONS, list_share_groups,
                                  &listing);
    const struct wire_str *names = (void *)listing.names.data;
    buffer_clear(&b->share_offsets);
    b->repeated_share_records = 0;
    for (size_t i = 0; ok && i < listing.names.size / sizeof *names; i++) {
        ok = read_share_group(b, names[i]);
    }
    buffer_free(&listing.names);
    return ok;
}
