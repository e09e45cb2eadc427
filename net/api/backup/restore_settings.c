/* RestoreSettings: adds a backup's users, quotas and group settings. A resource
 * that exists is never changed, so an old password cannot replace a new one.
 * The controller audits the changes. */
#include "schema/restore_settings.h"

#include "auth/scram.h"
#include "metadata/image/quota.h"
#include "metadata/limits.h"
#include "net/api/api.h"
#include "net/api/backup/backup_api.h"
#include "net/api/security/credentials.h"

#define CHANGE_TIMEOUT_MS 10000

struct settings_call {
    struct api_metadata_step step;
    struct restore_settings_request in;
    struct restore_settings_response out;
    struct api_item *items;
    struct metadata_config_change *changes;
    int n_changes;
    bool adds_user;
};

static bool is_credential(const struct image_config *config)
{
    struct scram_credential c;
    for (enum scram_mechanism m = SCRAM_SHA_256; m <= SCRAM_SHA_512; m++) {
        if (strcmp(config->name, scram_name(m)) == 0) {
            return scram_credential_read(&c, m, config->value) &&
                   c.iterations >= SCRAM_ITERATIONS_MIN &&
                   c.iterations <= SCRAM_ITERATIONS_MAX;
        }
    }
    return false;
}

/* Checks a group's permission, a quota's entity or a user's credentials. The
 * controller validates the other values. */
static enum kafka_error check(struct request *rq,
                              const struct metadata_config_change *c)
{
    size_t size = strlen(c->resource);
    if (c->scope == CONFIG_GROUP) {
        return access_group(rq, ACCESS_ALTER_CONFIGS, wire_str_of(c->resource));
    }
    if (c->scope == CONFIG_CLIENT) {
        struct quota_entity entity;
        return size < QUOTA_ENTITY_TEXT &&
                       quota_entity_read(c->resource, &entity,
                                         api_alloc(rq, size + 1, 1))
                   ? KAFKA_NONE
                   : KAFKA_INVALID_REQUEST;
    }
    bool valid = size <= SCRAM_USER_MAX;
    for (int i = 0; valid && i < c->n_configs; i++) {
        valid = is_credential(&c->configs[i]);
    }
    return valid ? KAFKA_NONE : KAFKA_UNACCEPTABLE_CREDENTIAL;
}

static bool exists(const struct request *rq,
                   const struct metadata_config_change *c)
{
    const struct config_key *keys = NULL;
    int n = config_keys(c->scope, &keys);
    for (int i = 0; i < n; i++) {
        if (access_resource_config(rq, c->scope, c->resource, keys[i].name) !=
            NULL) {
            return true;
        }
    }
    return false;
}

static bool differs(const struct request *rq,
                    const struct metadata_config_change *c)
{
    for (int i = 0; i < c->n_configs; i++) {
        const char *value = access_resource_config(rq, c->scope, c->resource,
                                                   c->configs[i].name);
        if (value == NULL || strcmp(value, c->configs[i].value) != 0) {
            return true;
        }
    }
    return false;
}

static void take(struct request *rq, struct settings_call *call, int index)
{
    const struct restore_settings_request_resource *in =
        &call->in.resources[index];
    struct api_item *item = &call->items[index];
    item->sent = -1;
    if (in->section < CONFIG_GROUP || in->section > CONFIG_USER ||
        in->name.n <= 0 || in->n_configs > LIMIT_TOPIC_CONFIGS) {
        item->error = KAFKA_INVALID_REQUEST;
        return;
    }
    struct image_config *configs =
        api_alloc(rq, (size_t)in->n_configs, sizeof *configs);
    for (int i = 0; i < in->n_configs; i++) {
        configs[i].name = api_cstr(rq, in->configs[i].name);
        configs[i].value = api_cstr(rq, in->configs[i].value);
    }
    const struct metadata_config_change change = {
        .resource = api_cstr(rq, in->name),
        .scope = (enum config_scope)in->section,
        .n_configs = in->n_configs,
        .configs = configs};
    item->error = check(rq, &change);
    if (item->error != KAFKA_NONE) {
        return;
    }
    if (exists(rq, &change)) {
        call->out.resources[index].kept = differs(rq, &change);
        return;
    }
    item->sent = call->n_changes;
    call->changes[call->n_changes++] = change;
    call->adds_user = call->adds_user || change.scope == CONFIG_USER;
}

static void respond(struct api_metadata_step *step)
{
    struct settings_call *call = (struct settings_call *)step;
    for (int i = 0; i < call->out.n_resources; i++) {
        struct restore_settings_response_resource *out =
            &call->out.resources[i];
        out->error_code =
            api_item_result(step, &call->items[i], &out->error_message);
    }
    request_respond(step->rq, &restore_settings_response_message, &call->out);
}

static void change_start(struct api_metadata_step *step, struct metadata *m)
{
    struct settings_call *call = (struct settings_call *)step;
    metadata_alter_configs(m, call->changes, call->n_changes, false,
                           CHANGE_TIMEOUT_MS, &step->call);
}

static void take_all(struct request *rq, struct settings_call *call)
{
    size_t n = (size_t)call->in.n_resources;
    call->items = api_alloc(rq, n, sizeof *call->items);
    call->changes = api_alloc(rq, n + 1, sizeof *call->changes);
    call->out.resources = api_alloc(rq, n, sizeof *call->out.resources);
    call->out.n_resources = call->in.n_resources;
    for (int i = 0; i < call->in.n_resources; i++) {
        take(rq, call, i);
    }
    if (call->adds_user &&
        credentials_need_secret(rq, &call->changes[call->n_changes])) {
        call->n_changes++;
    }
}

void api_restore_settings(struct request *rq)
{
    struct settings_call *call = api_alloc(rq, 1, sizeof *call);
    if (!request_decode(rq, &restore_settings_request_message, &call->in)) {
        return;
    }
    enum kafka_error error = backup_api_admit(rq, ACCESS_ALTER);
    if (error == KAFKA_NONE) {
        error = call->in.n_resources > LIMIT_RESTORE_ITEMS
                    ? KAFKA_INVALID_REQUEST
                    : access_cluster(rq, ACCESS_ALTER_CONFIGS);
    }
    call->out.error_code = (int16_t)error;
    call->step = (struct api_metadata_step){
        .rq = rq, .then = change_start, .back = respond};
    if (error == KAFKA_NONE) {
        take_all(rq, call);
    }
    if (call->n_changes == 0) {
        respond(&call->step);
    } else {
        api_metadata_begin(rq, &call->step);
    }
}
