/* Derives a change's audit events from its records. So a request without effect
 * has no event, and no change is missed. */
#include <stdio.h>

#include "base/assert.h"
#include "metadata/controller/decide.h"
#include "metadata/image/quota.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/security/audit_acl.h"

struct telling {
    const struct decide *d;
    const struct change *change; /* NULL: an automatic change */
    struct buffer out;
    /* The current event. */
    const char *action;
    char resource[LIMIT_AUDIT_TEXT + 1], detail[LIMIT_AUDIT_TEXT + 1];
};

static void put(struct telling *t)
{
    const struct change *c = t->change;
    bool broker = c != NULL && c->by.user == NULL &&
                  (c->kind == CHANGE_REGISTER || c->kind == CHANGE_JOIN);
    const struct audit_texts texts = {.user = c == NULL ? NULL : c->by.user,
                                      .address = c == NULL ? NULL
                                                 : broker
                                                     ? c->u.broker.peer_address
                                                     : c->by.address,
                                      .action = t->action,
                                      .resource = t->resource,
                                      .detail = t->detail};
    audit_trim_partial_character(t->resource);
    audit_trim_partial_character(t->detail);
    record_put_audit(&t->out, 0, t->d->wall_ms, &texts);
}

#define RESOURCE(t, ...) \
    snprintf((t)->resource, sizeof(t)->resource, __VA_ARGS__)
#define DETAIL(t, ...) snprintf((t)->detail, sizeof(t)->detail, __VA_ARGS__)
#define TEXT(text) (int)(text).size, (text).s

/* Appends to the detail, and truncates what does not fit. */
static void append_detail(struct telling *t, const char *text, size_t size)
{
    size_t n = strlen(t->detail), room = sizeof t->detail - 1 - n;
    memcpy(t->detail + n, text, size < room ? size : room);
    t->detail[n + (size < room ? size : room)] = '\0';
}

/* ---- settings ------------------------------------------------------------ */
/* Whether the value may be shown. An unknown key could be a password. */
static bool is_public(enum config_scope scope, struct text name)
{
    char key[256];
    snprintf(key, sizeof key, "%.*s", TEXT(name));
    const struct config_key *known = config_key_find(scope, key);
    return known != NULL && known->type != CONFIG_PASSWORD;
}

/* The value before the change of the setting that `r` writes, or NULL. */
static const char *value_before(const struct image *image,
                                const struct record *r)
{
    char key[256], resource[LIMIT_AUDIT_TEXT + 1];
    snprintf(key, sizeof key, "%.*s", TEXT(r->u.config.name));
    if (r->type == RECORD_TOPIC_CONFIG) {
        const struct image_topic *topic =
            image_topic_by_id(image, &r->u.config.topic);
        return topic == NULL ? NULL : image_topic_config(topic, key);
    }
    if (r->type == RECORD_BROKER_CONFIG) {
        return image_broker_config(image, r->u.config.node, key);
    }
    snprintf(resource, sizeof resource, "%.*s", TEXT(r->u.config.resource));
    return image_resource_config(image, r->u.config.scope, resource, key);
}

/* Whether the record leaves the setting unchanged, as when a client retries
 * after a lost response. */
static bool repeats_setting(const struct image *image, const struct record *r)
{
    bool comparable = r->type == RECORD_TOPIC_CONFIG ||
                      r->type == RECORD_BROKER_CONFIG ||
                      (r->type == RECORD_CONFIG &&
                       r->u.config.resource.size <= LIMIT_AUDIT_TEXT);
    if (!comparable) {
        return false;
    }
    const char *before = value_before(image, r);
    struct text value = r->u.config.value;
    if (before == NULL || value.s == NULL) {
        return before == NULL && value.s == NULL;
    }
    return strlen(before) == value.size &&
           memcmp(before, value.s, value.size) == 0;
}

static void describe_setting(struct telling *t, enum config_scope scope,
                             struct text name, struct text value)
{
    t->action = value.s == NULL ? "unset" : "set";
    DETAIL(t, "%.*s", TEXT(name));
    if (value.s != NULL) {
        bool open = is_public(scope, name);
        append_detail(t, "=", 1);
        append_detail(t, open ? value.s : "[hidden]", open ? value.size : 8);
    }
    put(t);
}

static void describe_resource(struct telling *t, const struct record *r)
{
    enum config_scope scope = r->u.config.scope;
    if (scope != CONFIG_USER) {
        RESOURCE(t, "%s:%.*s", scope == CONFIG_GROUP ? "group" : "quota",
                 TEXT(r->u.config.resource));
        describe_setting(t, scope, r->u.config.name, r->u.config.value);
    } else if (r->u.config.resource.size > 0) {
        /* The entry with an empty name is CONFIG_SECRET, not a user. */
        t->action = r->u.config.value.s == NULL ? "unset" : "set";
        RESOURCE(t, "user:%.*s", TEXT(r->u.config.resource));
        DETAIL(t, "%.*s", TEXT(r->u.config.name));
        put(t);
    }
}

/* ---- topics -------------------------------------------------------------- */
static bool name_topic(struct telling *t, const struct uuid *id)
{
    const struct image_topic *topic = image_stored_topic(t->d->image, id);
    RESOURCE(t, "topic:%s", topic == NULL ? "" : topic->name);
    return topic != NULL;
}

static void describe_topic(struct telling *t, const struct record *r)
{
    t->action = "create";
    RESOURCE(t, "topic:%.*s", TEXT(r->u.topic.name));
    DETAIL(t, "partitions=%d replicas=%d", (int)r->u.topic.n_partitions,
           r->u.topic.partitions[0].n_replicas);
    for (int i = 0; i < r->u.topic.n_configs; i++) {
        const struct record_config *c = &r->u.topic.configs[i];
        append_detail(t, " ", 1);
        append_detail(t, c->name.s, c->name.size);
        append_detail(t, "=", 1);
        append_detail(t, c->value.s, c->value.size);
    }
    put(t);
}

static void describe_removal(struct telling *t, const struct uuid *id)
{
    const struct image_topic *topic = image_stored_topic(t->d->image, id);
    t->action = topic != NULL && topic_is_deleted(topic) ? "purge" : "delete";
    (void)name_topic(t, id);
    put(t);
}

static void describe_history(struct telling *t, const struct record_topic *r)
{
    bool was_live = image_topic_by_id(t->d->image, &r->id) != NULL;
    (void)name_topic(t, &r->id);
    t->action = "delete";
    if (r->history->purge_ms == 0) {
        t->action = was_live ? "rename" : "undelete";
        DETAIL(t, "name=%.*s", TEXT(r->name));
    }
    put(t);
}

static void describe_replicas(struct telling *t, const struct record *r)
{
    const struct image_move *move = &r->u.move;
    if (t->change == NULL || !name_topic(t, &move->id.topic)) {
        return; /* automatic moves are not audited */
    }
    size_t n = strlen(t->resource);
    snprintf(t->resource + n, sizeof t->resource - n, "/%d",
             (int)move->id.partition);
    t->action = move->alone != 0 ? "force-recover" : "move";
    DETAIL(t, "brokers=");
    for (int i = 0; i < move->n_target; i++) {
        char node[16];
        int size = snprintf(node, sizeof node, "%s%d", i == 0 ? "" : ",",
                            move->target[i].node);
        append_detail(t, node, (size_t)size);
    }
    put(t);
}

/* ---- the rest ------------------------------------------------------------ */
static void describe_acl(struct telling *t, const struct record *r)
{
    bool cluster = r->u.acl.resource == ACL_CLUSTER;
    t->action = r->u.acl.there ? AUDIT_ACL_ADDED : AUDIT_ACL_REMOVED;
    RESOURCE(t, AUDIT_ACL_RESOURCE, acl_word(acl_resources, r->u.acl.resource),
             cluster ? "" : ":", cluster ? 0 : (int)r->u.acl.name.size,
             r->u.acl.name.s, r->u.acl.pattern == ACL_PREFIXED ? "*" : "");
    DETAIL(t, AUDIT_ACL_DETAIL,
           r->u.acl.permission == ACL_DENY ? "deny" : "allow",
           TEXT(r->u.acl.principal),
           acl_word(acl_operations, r->u.acl.operation), TEXT(r->u.acl.host));
    put(t);
}

static void describe_token(struct telling *t, const struct token *token)
{
    bool known = tokens_find(image_tokens(t->d->image), token->id) != NULL;
    t->action = known ? "renew" : "create";
    RESOURCE(t, "token:%s", token->id);
    DETAIL(t, "owner=%s", token->owner);
    put(t);
}

static void describe_broker(struct telling *t, node_id node, const char *action)
{
    t->action = action;
    RESOURCE(t, "broker:%d", node);
    t->detail[0] = '\0';
    put(t);
}

/* The creation of the topic and its forced recovery have their own events. */
static void describe_registry(struct telling *t,
                              const struct registry_ownership *next)
{
    const struct registry_ownership before = image_registry(t->d->image);
    if (t->change == NULL || t->change->kind != CHANGE_REGISTRY ||
        t->change->u.registry.action == REGISTRY_TOPIC_CREATE) {
        return;
    }
    bool released = uuid_is_zero(&next->topic);
    t->action = released ? "release-schemas" : "adopt-schemas";
    (void)name_topic(t, released ? &before.topic : &next->topic);
    put(t);
}

static void describe_record(struct telling *t, const struct record *r)
{
    t->detail[0] = '\0';
    switch (r->type) {
        case RECORD_TOPIC:
        case RECORD_TOPIC_MEMBERS:
            describe_topic(t, r);
            break;
        case RECORD_TOPIC_DELETED:
            describe_removal(t, &r->u.topic.id);
            break;
        case RECORD_TOPIC_HISTORY:
            describe_history(t, &r->u.topic);
            break;
        case RECORD_PARTITIONS:
            t->action = "add-partitions";
            (void)name_topic(t, &r->u.topic.id);
            DETAIL(t, "partitions=%d",
                   (int)(r->u.topic.first + r->u.topic.n_partitions));
            put(t);
            break;
        case RECORD_TOPIC_CONFIG:
            (void)name_topic(t, &r->u.config.topic);
            describe_setting(t, CONFIG_TOPIC, r->u.config.name,
                             r->u.config.value);
            break;
        case RECORD_BROKER_CONFIG:
            RESOURCE(t, r->u.config.node < 0 ? "brokers" : "broker:%d",
                     r->u.config.node);
            describe_setting(t, CONFIG_BROKER, r->u.config.name,
                             r->u.config.value);
            break;
        case RECORD_CONFIG:
        case RECORD_CREDENTIAL:
            describe_resource(t, r);
            break;
        case RECORD_ACL:
            describe_acl(t, r);
            break;
        case RECORD_FEATURE:
            t->action = "set";
            RESOURCE(t, "feature:%.*s", TEXT(r->u.feature.name));
            DETAIL(t, "version=%d", r->u.feature.version);
            put(t);
            break;
        case RECORD_MOVE:
        case RECORD_ALONE:
            describe_replicas(t, r);
            break;
        case RECORD_BROKER: /* the restart of a known broker is not a change */
            if (image_broker(t->d->image, r->u.broker.node) == NULL) {
                describe_broker(t, r->u.broker.node, "register");
            }
            break;
        case RECORD_BROKER_GONE:
            describe_broker(t, r->u.broker.node, "unregister");
            break;
        case RECORD_JOINED:
            describe_broker(t, r->u.joined.node, "join");
            break;
        case RECORD_REPLACED:
            describe_broker(t, r->u.joined.node, "replace-disk");
            break;
        case RECORD_TOKEN:
            describe_token(t, &r->u.token);
            break;
        case RECORD_TOKEN_GONE:
            if (t->change != NULL) { /* automatic expiry is not audited */
                t->action = "expire";
                RESOURCE(t, "token:%s", r->u.token.id);
                put(t);
            }
            break;
        case RECORD_REGISTRY:
            describe_registry(t, &r->u.registry);
            break;
        case RECORD_LINK: /* decide_link writes its own event */
        case RECORD_LINK_GONE:
        case RECORD_MIRROR:
        case RECORD_PRODUCER_RANGES:
        case RECORD_CLUSTER:
        case RECORD_BROKER_LIVE:
        case RECORD_BROKER_LISTENERS:
        case RECORD_BROKER_DIRS:
        case RECORD_LEADER:
        case RECORD_COUNTERS:
        case RECORD_MEMBERS:
        case RECORD_REQUEST:
        case RECORD_AUDIT:
        case RECORD_TOPIC_WITH_HISTORY:
        case RECORD_TIER:
        case RECORD_TOPIC_USES:
        case RECORD_ERA_END:
        case RECORD_DUMP_BEGIN:
        case RECORD_DUMP_END:
            break; /* not an administrative change */
    }
}

void decide_audit(struct decide *d, const struct change *change)
{
    struct telling t = {.d = d, .change = change};
    struct reader r;
    struct record record;
    if (d->records.size == 0 || image_level(d->image) < LEVEL_AUDIT) {
        return;
    }
    enum err e = record_batch_open(&r, d->records.data, d->records.size);
    record_batch_begin(&t.out);
    size_t begin = t.out.size;
    while (e == ERR_OK && r.left > 0) {
        e = record_next(&r, &record);
        ASSERT(e == ERR_OK); /* the controller has just encoded the records */
        if (!repeats_setting(d->image, &record)) {
            describe_record(&t, &record);
        }
        record_free(&record);
    }
    buffer_append(&d->records, t.out.data + begin, t.out.size - begin);
    buffer_free(&t.out);
}

void decide_audit_events(struct decide *d, const struct change *change)
{
    for (int i = 0; i < change->n && image_level(d->image) >= LEVEL_AUDIT;
         i++) {
        const struct metadata_audit_event *event = &change->u.events[i];
        record_put_audit(decide_records(d), 0, event->at_ms, &event->texts);
    }
}
