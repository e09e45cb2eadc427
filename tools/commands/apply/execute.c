#include "tools/commands/apply/execute.h"

#include <stdlib.h>
#include <sys/param.h>

#include "auth/scram.h"
#include "base/assert.h"
#include "metadata/limits.h"
#include "net/api/security/acl_wire.h"
#include "schema/alter_client_quotas.h"
#include "schema/alter_partition_reassignments.h"
#include "schema/alter_user_scram_credentials.h"
#include "schema/create_partitions.h"
#include "schema/create_topics.h"
#include "schema/delete_acls.h"
#include "schema/delete_topics.h"
#include "schema/incremental_alter_configs.h"
#include "tools/client/request.h"
#include "tools/commands/apply/load.h"
#include "tools/commands/partition/partition_target.h"
#include "tools/commands/security/acl_command.h"
#include "tools/commands/security/user_command.h"
#include "tools/query/configs.h"
#include "tools/query/permissions.h"

#define BATCH_STEPS 500
#define BATCH_PARTITIONS 2000

/* Kafka's numbers in IncrementalAlterConfigs. */
enum { OPERATION_SET = 0, OPERATION_DELETE = 1 };

struct step_batch {
    const struct cli *cli;
    const struct diff_step *steps;
    int n;
    bool validate_only;
    struct arena arena;
    int status;
};

static void *allocate(struct step_batch *b, int n, size_t size)
{
    return arena_array(&b->arena, (size_t)n, size);
}

/* Leaves `out` unchanged if there is no response. */
static void send_batch(struct step_batch *b, int16_t api, int version,
                       const void *in, void *out)
{
    const struct client_request call = {
        .cli = b->cli, .api = api, .version = version, .patient = true};
    if (!client_request(&call, in, &b->arena, out)) {
        b->status = cli_fail(b->cli, DIFF_OUTDATED,
                             "A request got no response: %s.", client_why());
    }
}

static int index_of(const struct step_batch *b, struct wire_str name)
{
    int i = 0;
    while (i < b->n && !wire_str_is(name, b->steps[i].item->name)) {
        i++;
    }
    return i;
}

static bool is_outdated(int16_t code)
{
    return client_lost_response() || code == KAFKA_REQUEST_TIMED_OUT ||
           code == KAFKA_NOT_CONTROLLER || code == KAFKA_TOPIC_ALREADY_EXISTS ||
           code == KAFKA_UNKNOWN_TOPIC_ID ||
           code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* `index` is the step that the result is for. Any larger number means the whole
 * batch. */
static void check_result(struct step_batch *b, int index, int16_t code,
                         struct wire_str message)
{
    if (code == KAFKA_NONE || (is_outdated(code) && b->status != EXIT_DONE)) {
        return;
    }
    struct wire_str reason = admin_reason(code, message);
    const char *why = arena_printf(&b->arena, "%.*s (%s, %d).", (int)reason.n,
                                   reason.p, kafka_error_name(code), code);
    int status = is_outdated(code) ? DIFF_OUTDATED : EXIT_FAILED;
    b->status = index < b->n
                    ? spec_fail(b->cli, status, b->steps[index].item, why)
                    : cli_fail(b->cli, status, "%s", why);
}

/* ---- topics -------------------------------------------------------------- */
/* The topic requests use versions at which a mutation quota delays a request
 * instead of rejecting it, except that deleting by id needs a later one. */
static void create_topics(struct step_batch *b)
{
    const struct create_topics_request in = {
        allocate(b, b->n, sizeof *in.topics), b->n, client_timeout_ms(b->cli),
        b->validate_only};
    struct create_topics_response out = {0};
    for (int i = 0; i < b->n; i++) {
        const struct spec_item *item = b->steps[i].item;
        struct create_topics_request_topic *t = &in.topics[i];
        t->name = wire_str_of(item->name);
        t->num_partitions = item->partitions > 0 ? item->partitions : -1;
        t->replication_factor =
            (int16_t)(item->replicas > 0 ? item->replicas : -1);
        t->n_configs = item->n_settings;
        t->configs = allocate(b, t->n_configs, sizeof *t->configs);
        for (int k = 0; k < t->n_configs; k++) {
            t->configs[k].name = wire_str_of(item->settings[k].key);
            t->configs[k].value = wire_str_of(item->settings[k].value);
        }
    }
    send_batch(b, API_CREATE_TOPICS, 4, &in, &out);
    for (int i = 0; i < out.n_topics; i++) {
        check_result(b, index_of(b, out.topics[i].name),
                     out.topics[i].error_code, out.topics[i].error_message);
    }
}

static void add_partitions(struct step_batch *b)
{
    const struct create_partitions_request in = {
        allocate(b, b->n, sizeof *in.topics), b->n, client_timeout_ms(b->cli),
        b->validate_only};
    struct create_partitions_response out = {0};
    for (int i = 0; i < b->n; i++) {
        in.topics[i].name = wire_str_of(b->steps[i].item->name);
        in.topics[i].count = b->steps[i].item->partitions;
        in.topics[i].n_assignments = -1;
    }
    send_batch(b, API_CREATE_PARTITIONS, 2, &in, &out);
    for (int i = 0; i < out.n_results; i++) {
        check_result(b, index_of(b, out.results[i].name),
                     out.results[i].error_code, out.results[i].error_message);
    }
}

/* Deletes by id, so that a topic recreated since the confirmation survives. */
static void delete_topics(struct step_batch *b)
{
    const struct delete_topics_request in = {
        .topics = allocate(b, b->n, sizeof *in.topics),
        .n_topics = b->n,
        .timeout_ms = client_timeout_ms(b->cli)};
    struct delete_topics_response out = {0};
    for (int i = 0; i < b->n; i++) {
        const struct spec_item *item = b->steps[i].item;
        in.topics[i] =
            (struct delete_topics_request_topic){WIRE_NULL_STR, item->topic_id};
        if (b->validate_only &&
            !permissions_to_delete_topic(b->cli, item->name)) {
            b->status = permissions_lacking(b->cli, EXIT_FAILED, ACL_DELETE,
                                            ACL_TOPIC, item->name);
        }
    }
    if (!b->validate_only) {
        send_batch(b, API_DELETE_TOPICS, 6, &in, &out);
    }
    for (int i = 0; i < out.n_responses; i++) {
        check_result(b, index_of(b, out.responses[i].name),
                     out.responses[i].error_code,
                     out.responses[i].error_message);
    }
}

static void reassign(struct step_batch *b, const json_t *rows)
{
    const struct alter_partition_reassignments_request in = {
        client_timeout_ms(b->cli), true, allocate(b, b->n, sizeof *in.topics),
        b->n};
    struct alter_partition_reassignments_response out = {0};
    size_t next = 0;
    for (int i = 0; i < b->n; i++) {
        struct alter_partition_reassignments_request_topic *t = &in.topics[i];
        t->name = wire_str_of(b->steps[i].item->name);
        t->n_partitions = b->steps[i].current->partitions;
        t->partitions = allocate(b, t->n_partitions, sizeof *t->partitions);
        for (int k = 0; k < t->n_partitions; k++) {
            const json_t *to =
                json_object_get(json_array_get(rows, next++), "to");
            int n = (int)json_array_size(to);
            int32_t *replicas = allocate(b, n, sizeof *replicas);
            for (int r = 0; r < n; r++) {
                replicas[r] =
                    (int32_t)json_integer_value(json_array_get(to, (size_t)r));
            }
            t->partitions[k] =
                (struct alter_partition_reassignments_request_partition){
                    k, replicas, n};
        }
    }
    send_batch(b, API_ALTER_PARTITION_REASSIGNMENTS, 0, &in, &out);
    check_result(b, b->n, out.error_code, out.error_message);
    for (int i = 0; i < out.n_responses; i++) {
        const struct alter_partition_reassignments_response_topic *t =
            &out.responses[i];
        for (int k = 0; k < t->n_partitions; k++) {
            check_result(b, index_of(b, t->name), t->partitions[k].error_code,
                         t->partitions[k].error_message);
        }
    }
}

static void set_replicas(struct step_batch *b)
{
    json_t *rows = json_array();
    for (int i = 0; i < b->n; i++) {
        ASSERT(b->steps[i].item->replicas == b->steps->item->replicas);
        for (int k = 0; k < b->steps[i].current->partitions; k++) {
            json_array_append_new(
                rows, json_pack("{s:s, s:i}", "topic", b->steps[i].item->name,
                                "partition", k));
        }
    }
    b->status =
        partition_target_place(b->cli, rows, -1, b->steps->item->replicas);
    if (b->status == EXIT_DONE && b->validate_only) {
        b->status = permissions_to_alter(b->cli, EXIT_FAILED);
    } else if (b->status == EXIT_DONE) {
        reassign(b, rows);
    }
    json_decref(rows);
}

/* ---- settings and quotas ------------------------------------------------- */
static void configure(struct step_batch *b)
{
    const struct incremental_alter_configs_request in = {
        allocate(b, b->n, sizeof *in.resources), b->n, b->validate_only};
    struct incremental_alter_configs_response out = {0};
    for (int i = 0; i < b->n; i++) {
        const struct diff_step *step = &b->steps[i];
        struct incremental_alter_configs_request_resource *r = &in.resources[i];
        r->resource_type =
            step->item->kind == SPEC_TOPIC ? RESOURCE_TOPIC : RESOURCE_GROUP;
        r->resource_name = wire_str_of(step->item->name);
        r->n_configs = step->n_edits;
        r->configs = allocate(b, r->n_configs, sizeof *r->configs);
        for (int k = 0; k < r->n_configs; k++) {
            const struct diff_edit *e = &step->edits[k];
            r->configs[k].name = wire_str_of(e->key);
            r->configs[k].config_operation =
                e->to != NULL ? OPERATION_SET : OPERATION_DELETE;
            r->configs[k].value = wire_str_of(e->to);
        }
    }
    send_batch(b, API_INCREMENTAL_ALTER_CONFIGS, 1, &in, &out);
    for (int i = 0; i < out.n_responses; i++) {
        check_result(b, index_of(b, out.responses[i].resource_name),
                     out.responses[i].error_code,
                     out.responses[i].error_message);
    }
}

static struct alter_client_quotas_request_entry quota_entry(
    struct step_batch *b, const struct diff_step *step)
{
    const char *names[SPEC_QUOTA_PARTS];
    struct alter_client_quotas_request_entry q = {
        .entity = allocate(b, SPEC_QUOTA_PARTS, sizeof *q.entity),
        .ops = allocate(b, step->n_edits, sizeof *q.ops),
        .n_ops = step->n_edits};
    spec_quota_names(step->item, &b->arena, names);
    for (int i = 0; i < SPEC_QUOTA_PARTS; i++) {
        if (names[i] != NULL) {
            q.entity[q.n_entity].entity_type = wire_str_of(spec_quota_keys[i]);
            q.entity[q.n_entity++].entity_name =
                wire_str_of(names[i][0] != '\0' ? names[i] : NULL);
        }
    }
    for (int i = 0; i < q.n_ops; i++) {
        const struct diff_edit *e = &step->edits[i];
        q.ops[i].key = wire_str_of(e->key);
        q.ops[i].value = e->to != NULL ? strtod(e->to, NULL) : 0;
        q.ops[i].remove = e->to == NULL;
    }
    return q;
}

static void set_quotas(struct step_batch *b)
{
    const struct alter_client_quotas_request in = {
        allocate(b, b->n, sizeof *in.entries), b->n, b->validate_only};
    struct alter_client_quotas_response out = {0};
    for (int i = 0; i < b->n; i++) {
        in.entries[i] = quota_entry(b, &b->steps[i]);
    }
    send_batch(b, API_ALTER_CLIENT_QUOTAS, 1, &in, &out);
    for (int i = 0; i < out.n_entries; i++) {
        check_result(b, i, out.entries[i].error_code,
                     out.entries[i].error_message);
    }
}

/* ---- ACLs and users ------------------------------------------------------ */
static void create_acls(struct step_batch *b)
{
    const struct create_acls_request in = {
        allocate(b, b->n, sizeof *in.creations), b->n};
    struct create_acls_response out = {0};
    for (int i = 0; i < b->n; i++) {
        in.creations[i] = acl_to_wire(&b->steps[i].item->acl);
    }
    send_batch(b, API_CREATE_ACLS, ACL_API_VERSION, &in, &out);
    for (int i = 0; i < out.n_results; i++) {
        check_result(b, i, out.results[i].error_code,
                     out.results[i].error_message);
    }
}

static void delete_acls(struct step_batch *b)
{
    const struct delete_acls_request in = {
        allocate(b, b->n, sizeof *in.filters), b->n};
    struct delete_acls_response out = {0};
    for (int i = 0; i < b->n; i++) {
        in.filters[i] = acl_exact_filter(&b->steps[i].item->acl);
    }
    send_batch(b, API_DELETE_ACLS, ACL_API_VERSION, &in, &out);
    for (int i = 0; i < out.n_filter_results; i++) {
        const struct delete_acls_response_filter_result *r =
            &out.filter_results[i];
        check_result(b, i, r->error_code, r->error_message);
        for (int k = 0; k < r->n_matching_acls; k++) {
            check_result(b, i, r->matching_acls[k].error_code,
                         r->matching_acls[k].error_message);
        }
    }
}

static void set_users(struct step_batch *b)
{
    struct alter_user_scram_credentials_request in = {
        .deletions = allocate(b, 2 * b->n, sizeof *in.deletions),
        .upsertions = allocate(b, 2 * b->n, sizeof *in.upsertions)};
    struct alter_user_scram_credentials_response out = {0};
    for (int i = 0; i < b->n; i++) {
        const struct spec_item *user = b->steps[i].item;
        for (int k = 0; k < b->steps[i].n_edits; k++) {
            const struct diff_edit *e = &b->steps[i].edits[k];
            enum scram_mechanism m =
                strcmp(e->key, scram_name(SCRAM_SHA_256)) == 0 ? SCRAM_SHA_256
                                                               : SCRAM_SHA_512;
            if (e->to != NULL) {
                in.upsertions[in.n_upsertions++] =
                    user_upsertion(user->name, m, user->password, &b->arena);
            } else {
                in.deletions[in.n_deletions].name = wire_str_of(user->name);
                in.deletions[in.n_deletions++].mechanism = (int8_t)m;
            }
        }
    }
    client_restart_timeout(); /* hashing many passwords takes seconds */
    send_batch(b, API_ALTER_USER_SCRAM_CREDENTIALS, 0, &in, &out);
    for (int i = 0; i < out.n_results; i++) {
        check_result(b, index_of(b, out.results[i].user),
                     out.results[i].error_code, out.results[i].error_message);
    }
}

/* The requests for ACLs and users have no validate-only mode. */
static void check_permission(struct step_batch *b)
{
    b->status = permissions_to_alter(b->cli, EXIT_FAILED);
}

/* ---- batches ------------------------------------------------------------- */
static const struct {
    void (*validate)(struct step_batch *b);
    void (*execute)(struct step_batch *b);
} handlers[DIFF_ACTIONS] = {
    [DIFF_CREATE_TOPIC] = {create_topics, create_topics},
    [DIFF_CONFIGURE_TOPIC] = {configure, configure},
    [DIFF_ADD_PARTITIONS] = {add_partitions, add_partitions},
    [DIFF_SET_REPLICAS] = {set_replicas, set_replicas},
    [DIFF_CONFIGURE_GROUP] = {configure, configure},
    [DIFF_SET_QUOTA] = {set_quotas, set_quotas},
    [DIFF_DELETE_TOPIC] = {delete_topics, delete_topics},
    [DIFF_DELETE_ACL_FIRST] = {check_permission, delete_acls},
    [DIFF_CREATE_ACL] = {check_permission, create_acls},
    [DIFF_DELETE_ACL] = {check_permission, delete_acls},
    [DIFF_CREATE_ACL_LAST] = {check_permission, create_acls},
    [DIFF_SET_USER] = {check_permission, set_users}};

static int batch_size(const struct diff *d, enum diff_action action,
                      const struct diff_step *steps, size_t left)
{
    int n = 0, partitions = 0;
    /* One role's Deny may limit another's Allow. Brokers apply a request in
     * atomic parts of LIMIT_METADATA_PART, without waiting for the command. */
    if (d->changes_members && spec_is_acl(steps->item)) {
        return (int)MIN(left, LIMIT_METADATA_ITEMS);
    }
    for (; n < (int)MIN(left, BATCH_STEPS); n++) {
        const struct diff_step *step = &steps[n];
        partitions +=
            MAX(step->item->partitions,
                step->current != NULL ? step->current->partitions : 0);
        if (n > 0 && (partitions > BATCH_PARTITIONS ||
                      (action == DIFF_SET_REPLICAS &&
                       step->item->replicas != steps->item->replicas))) {
            break;
        }
    }
    return n;
}

static int run_batches(const struct cli *cli, const struct diff *d,
                       bool validate_only)
{
    struct step_batch b = {.cli = cli, .validate_only = validate_only};
    for (enum diff_action action = DIFF_CREATE_TOPIC; action < DIFF_ACTIONS;
         action++) {
        size_t n = diff_count(d, action);
        for (size_t i = 0; i < n && b.status == EXIT_DONE; i += (size_t)b.n) {
            b.steps = diff_at(d, action, i);
            b.n = batch_size(d, action, b.steps, n - i);
            client_restart_timeout();
            (validate_only ? handlers[action].validate
                           : handlers[action].execute)(&b);
            arena_free(&b.arena);
        }
    }
    return b.status;
}

int diff_validate(const struct cli *cli, const struct diff *d)
{
    return run_batches(cli, d, true);
}

int diff_execute(const struct cli *cli, const struct diff *d)
{
    return run_batches(cli, d, false);
}
