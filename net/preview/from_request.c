#include "net/preview/from_request.h"

#include "base/assert.h"
#include "base/buffer.h"
#include "net/preview/preview_impl.h"
#include "schema/adopt_tier.h"
#include "schema/alter_configs.h"
#include "schema/alter_partition_reassignments.h"
#include "schema/alter_share_group_offsets.h"
#include "schema/create_acls.h"
#include "schema/create_partitions.h"
#include "schema/delete_acls.h"
#include "schema/delete_groups.h"
#include "schema/delete_records.h"
#include "schema/delete_share_group_offsets.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"
#include "schema/policies.h"
#include "schema/purge_topic.h"
#include "schema/replace_disk.h"
#include "schema/restore_topics.h"
#include "schema/undelete_topic.h"

enum { CONFIG_OPERATION_DELETE = 1, CONFIG_OPERATION_SUBTRACT = 3 };
#define RESTORE_ACTION_CREATE 1

/* Builds the list. Each change is complete before the next one begins. */
struct builder {
    struct arena *arena;
    struct buffer changes, configs, partitions;
    struct preview_changes_request_change last;
    bool validates;
};

static void end_change(struct builder *b)
{
    struct preview_changes_request_change *c = &b->last;
    if (b->configs.size > 0) {
        c->configs = arena_copy(b->arena, b->configs.data, b->configs.size);
        c->n_configs = (int32_t)(b->configs.size / sizeof *c->configs);
    }
    if (b->partitions.size > 0) {
        c->partitions =
            arena_copy(b->arena, b->partitions.data, b->partitions.size);
        c->n_partitions = (int32_t)(b->partitions.size / sizeof *c->partitions);
    }
    if (c->operation.n > 0 &&
        b->changes.size / sizeof *c < PREVIEW_CHANGES_MAX) {
        buffer_append(&b->changes, c, sizeof *c);
    }
    b->configs.size = b->partitions.size = 0;
    *c = (struct preview_changes_request_change){0};
}

static struct preview_changes_request_change *begin_change(
    struct builder *b, enum preview_operation operation, struct wire_str name)
{
    end_change(b);
    b->last.operation = wire_str_of(preview_operation_info(operation)->name);
    b->last.name = name.n > 0 ? name : WIRE_STR("");
    return &b->last;
}

static void add_config(struct builder *b, struct wire_str name,
                       struct wire_str value)
{
    const struct preview_changes_request_setting setting = {name, value};
    buffer_append(&b->configs, &setting, sizeof setting);
}

static void add_partition(struct builder *b, struct wire_str topic,
                          int32_t index, int64_t offset)
{
    const struct preview_changes_request_partition p = {topic, index, offset};
    buffer_append(&b->partitions, &p, sizeof p);
}

/* ---- from_NAME, for each API with an audited preview --------------------- */
static bool begin_config_change(struct builder *b, int8_t type,
                                struct wire_str name)
{
    if (type != PREVIEW_TOPIC && type != PREVIEW_GROUP &&
        type != PREVIEW_BROKER) {
        return false;
    }
    begin_change(b,
                 type == PREVIEW_TOPIC   ? PREVIEW_ALTER_TOPIC_CONFIG
                 : type == PREVIEW_GROUP ? PREVIEW_ALTER_GROUP_CONFIG
                                         : PREVIEW_ALTER_BROKER_CONFIG,
                 name);
    return true;
}

/* Appending to a list has the risks of setting it to the new items. */
static void from_incremental_alter_configs(struct builder *b,
                                           const void *request)
{
    const struct incremental_alter_configs_request *in = request;
    b->validates = in->validate_only;
    for (int i = 0; i < in->n_resources; i++) {
        const struct incremental_alter_configs_request_resource *r =
            &in->resources[i];
        bool known = begin_config_change(b, r->resource_type, r->resource_name);
        for (int k = 0; known && k < r->n_configs; k++) {
            int8_t operation = r->configs[k].config_operation;
            if (operation != CONFIG_OPERATION_SUBTRACT) {
                add_config(b, r->configs[k].name,
                           operation == CONFIG_OPERATION_DELETE
                               ? WIRE_NULL_STR
                               : r->configs[k].value);
            }
        }
    }
}

/* The request removes every setting that it does not name. */
static void from_alter_configs(struct builder *b, const void *request)
{
    const struct alter_configs_request *in = request;
    struct wire_str keys[RISK_KEYS];
    for (int i = 0; i < RISK_KEYS; i++) {
        keys[i] = wire_str_of(risk_key(i)->name);
    }
    b->validates = in->validate_only;
    for (int i = 0; i < in->n_resources; i++) {
        const struct alter_configs_request_resource *r = &in->resources[i];
        bool known = begin_config_change(b, r->resource_type, r->resource_name);
        for (int k = 0; known && k < RISK_KEYS; k++) {
            add_config(b, keys[k], WIRE_NULL_STR);
        }
        for (int k = 0; known && k < r->n_configs; k++) {
            add_config(b, r->configs[k].name, r->configs[k].value);
        }
    }
}

static void from_create_partitions(struct builder *b, const void *request)
{
    const struct create_partitions_request *in = request;
    b->validates = in->validate_only;
    for (int i = 0; i < in->n_topics; i++) {
        begin_change(b, PREVIEW_ADD_PARTITIONS, in->topics[i].name)->count =
            in->topics[i].count;
    }
}

static void from_alter_partition_reassignments(struct builder *b,
                                               const void *request)
{
    const struct alter_partition_reassignments_request *in = request;
    for (int i = 0; i < in->n_topics; i++) {
        const struct alter_partition_reassignments_request_topic *t =
            &in->topics[i];
        int32_t count = 0;
        for (int k = 0; k < t->n_partitions; k++) {
            int32_t n = t->partitions[k].n_replicas;
            if (n > 0 && n != count) {
                count = n;
                begin_change(b, PREVIEW_SET_REPLICATION_FACTOR, t->name)
                    ->count = n;
            }
            if (n > 0) {
                add_partition(b, t->name, t->partitions[k].partition_index, -1);
            }
        }
    }
}

static void from_delete_records(struct builder *b, const void *request)
{
    const struct delete_records_request *in = request;
    for (int i = 0; i < in->n_topics; i++) {
        const struct delete_records_request_topic *t = &in->topics[i];
        bool begun = false;
        for (int k = 0; k < t->n_partitions; k++) {
            if (t->partitions[k].offset < -1) {
                continue; /* out of range, as in a dry run */
            }
            if (!begun) {
                begin_change(b, PREVIEW_TRIM_TOPIC, t->name);
                begun = true;
            }
            add_partition(b, t->name, t->partitions[k].partition_index,
                          t->partitions[k].offset);
        }
    }
}

static void from_delete_topics(struct builder *b, const void *request)
{
    const struct delete_topics_request *in = request;
    for (int i = 0; i < in->n_topics; i++) {
        begin_change(b, PREVIEW_DELETE_TOPIC, in->topics[i].name)->topic_id =
            in->topics[i].topic_id;
    }
    for (int i = 0; i < in->n_topic_names; i++) {
        begin_change(b, PREVIEW_DELETE_TOPIC, in->topic_names[i]);
    }
}

static void from_purge_topic(struct builder *b, const void *request)
{
    const struct purge_topic_request *in = request;
    b->validates = in->validate_only;
    begin_change(b, PREVIEW_DELETE_TOPIC, WIRE_NULL_STR)->topic_id =
        in->topic_id;
}

static void from_undelete_topic(struct builder *b, const void *request)
{
    const struct undelete_topic_request *in = request;
    b->validates = in->validate_only;
    begin_change(b, PREVIEW_UNDELETE_TOPIC, WIRE_NULL_STR)->topic_id =
        in->topic_id;
    b->last.new_name = in->new_name;
}

static void from_restore_topics(struct builder *b, const void *request)
{
    const struct restore_topics_request *in = request;
    for (int i = 0; in->action == RESTORE_ACTION_CREATE && i < in->n_topics;
         i++) {
        begin_change(b, PREVIEW_RESTORE_TOPIC, WIRE_NULL_STR)->topic_id =
            in->topics[i].source_topic_id;
        b->last.new_name = in->topics[i].name;
    }
}

static void from_delete_groups(struct builder *b, const void *request)
{
    const struct delete_groups_request *in = request;
    for (int i = 0; i < in->n_groups_names; i++) {
        begin_change(b, PREVIEW_DELETE_GROUP, in->groups_names[i]);
    }
}

static void from_alter_share_group_offsets(struct builder *b,
                                           const void *request)
{
    const struct alter_share_group_offsets_request *in = request;
    for (int i = 0; i < in->n_topics; i++) {
        const struct alter_share_group_offsets_request_topic *t =
            &in->topics[i];
        for (int k = 0; k < t->n_partitions; k++) {
            if (b->partitions.size == 0) {
                begin_change(b, PREVIEW_RESET_OFFSETS, in->group_id);
            }
            add_partition(b, t->topic_name, t->partitions[k].partition_index,
                          t->partitions[k].start_offset);
        }
    }
}

static void from_delete_share_group_offsets(struct builder *b,
                                            const void *request)
{
    const struct delete_share_group_offsets_request *in = request;
    for (int i = 0; i < in->n_topics; i++) {
        if (i == 0) {
            begin_change(b, PREVIEW_DELETE_OFFSETS, in->group_id);
        }
        add_partition(b, in->topics[i].topic_name, -1, -1);
    }
}

static void from_delete_acls(struct builder *b, const void *request)
{
    const struct delete_acls_request *in = request;
    for (int i = 0; i < in->n_filters; i++) {
        const struct delete_acls_request_filter *f = &in->filters[i];
        const struct preview_changes_request_acl acl = {
            .resource_type = f->resource_type_filter,
            .resource_name = f->resource_name_filter,
            .resource_pattern_type = f->pattern_type_filter,
            .principal = f->principal_filter,
            .host = f->host_filter,
            .operation = f->operation,
            .permission_type = f->permission_type};
        begin_change(b, PREVIEW_REMOVE_ACL, WIRE_NULL_STR)->acl =
            arena_copy(b->arena, &acl, sizeof acl);
    }
}

static void from_create_acls(struct builder *b, const void *request)
{
    const struct create_acls_request *in = request;
    for (int i = 0; i < in->n_creations; i++) {
        const struct create_acls_request_creation *c = &in->creations[i];
        const struct preview_changes_request_acl acl = {
            .resource_type = c->resource_type,
            .resource_name = c->resource_name,
            .resource_pattern_type = c->resource_pattern_type,
            .principal = c->principal,
            .host = c->host,
            .operation = c->operation,
            .permission_type = c->permission_type};
        begin_change(b, PREVIEW_ADD_ACL, WIRE_NULL_STR)->acl =
            arena_copy(b->arena, &acl, sizeof acl);
    }
}

/* Unless it accepts a loss, the request is rejected if there would be one. */
static void from_replace_disk(struct builder *b, const void *request)
{
    const struct replace_disk_request *in = request;
    b->validates = in->validate_only;
    if (in->accept_data_loss) {
        begin_change(
            b, PREVIEW_REPLACE_DISK,
            wire_str_of(arena_printf(b->arena, "%d", (int)in->broker_id)));
    }
}

static void from_adopt_tier(struct builder *b, const void *request)
{
    const struct adopt_tier_request *in = request;
    b->validates = in->validate_only;
    begin_change(b, PREVIEW_ALTER_BROKER_CONFIG, WIRE_NULL_STR);
    add_config(
        b,
        wire_str_of(in->discard_unused ? "tier.adopt.discard" : "tier.adopt"),
        in->generation);
}

#define ROW(key, name) {key, from_##name},
static const struct translation {
    int16_t api;
    void (*translate)(struct builder *b, const void *request);
} translations[] = {API_AUDITED(ROW)};

static const struct translation *translation_of(int16_t api)
{
    for (size_t i = 0; i < sizeof translations / sizeof *translations; i++) {
        if (translations[i].api == api) {
            return &translations[i];
        }
    }
    return NULL;
}

bool preview_covers_api(int16_t api)
{
    return translation_of(api) != NULL;
}

bool preview_from_request(int16_t api, const void *request, struct arena *arena,
                          struct preview_changes_request *out)
{
    ASSERT(preview_covers_api(api));
    struct builder b = {.arena = arena};
    translation_of(api)->translate(&b, request);
    end_change(&b);
    out->n_changes = (int32_t)(b.changes.size / sizeof *out->changes);
    out->changes = out->n_changes > 0
                       ? arena_copy(arena, b.changes.data, b.changes.size)
                       : NULL;
    buffer_free(&b.changes);
    buffer_free(&b.configs);
    buffer_free(&b.partitions);
    return !b.validates;
}

/* ---- responses ----------------------------------------------------------- */
static bool names_resource(const struct codec_field *f)
{
    return f->kind == CODEC_STRING && !f->array &&
           (strcmp(f->name, "name") == 0 ||
            strcmp(f->name, "resource_name") == 0 ||
            strcmp(f->name, "group_id") == 0);
}

/* Looks for a path to an innermost struct on which every error is NONE or
 * `allowed`, and every name is `name`. These responses all nest resources and
 * their partitions. */
static bool has_success(const struct codec_struct *type, const char *in,
                        struct wire_str name, enum kafka_error allowed)
{
    bool nests = false, found = false;
    for (int i = 0; i < type->n_fields; i++) {
        const struct codec_field *f = &type->fields[i];
        int16_t error = KAFKA_NONE;
        struct wire_str text = name;
        if (strcmp(f->name, "error_code") == 0) {
            memcpy(&error, in + f->offset, sizeof error);
        } else if (name.n > 0 && names_resource(f)) {
            memcpy(&text, in + f->offset, sizeof text);
        }
        if ((error != KAFKA_NONE && error != (int16_t)allowed) ||
            !wire_str_equal(text, name)) {
            return false;
        }
        if (f->kind == CODEC_STRUCT && f->array) {
            const char *items;
            int32_t n;
            memcpy((void *)&items, in + f->offset, sizeof items);
            memcpy(&n, in + f->count_offset, sizeof n);
            nests = true;
            for (int32_t k = 0; k < n && !found; k++) {
                found = has_success(f->type, items + (size_t)k * f->type->size,
                                    name, allowed);
            }
        }
    }
    return found || !nests;
}

enum preview_effect preview_effect_of(
    int16_t api, const void *response,
    const struct preview_changes_request *changes, int index)
{
    const struct codec_struct *type = codec_api_find(api)->response->body;
    struct wire_str name =
        index >= 0 ? changes->changes[index].name : WIRE_STR("");
    /* An ACL has no name, but its result has the position of its change. */
    struct delete_acls_response deleted;
    struct create_acls_response one;
    const struct create_acls_response *created = response;
    if (api == API_CREATE_ACLS && index >= 0) {
        if (index >= created->n_results) {
            return EFFECT_NONE;
        }
        one = (struct create_acls_response){.results = &created->results[index],
                                            .n_results = 1};
        response = &one;
    } else if (api == API_DELETE_ACLS && index >= 0) {
        deleted = *(const struct delete_acls_response *)response;
        if (index >= deleted.n_filter_results) {
            return EFFECT_NONE;
        }
        deleted.filter_results += index;
        deleted.n_filter_results = 1;
        response = &deleted;
    }
    if (has_success(type, response, name, KAFKA_NONE)) {
        return EFFECT_SOME;
    }
    return has_success(type, response, name, KAFKA_REQUEST_TIMED_OUT)
               ? EFFECT_UNKNOWN
               : EFFECT_NONE;
}
