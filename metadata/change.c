#include "metadata/change.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/placement/force_recover.h"

/* Flags of a change. Older releases read them as a boolean. */
#define FLAG_VALIDATE_ONLY 1
#define FLAG_LINK 2 /* the link's id follows; LEVEL_LINK_COPIES */

/* Flags of a new topic. Older releases read them as a boolean. */
#define CREATE_INTERNAL 1
#define CREATE_MIRROR 2
#define CREATE_SOURCES 4

/* ---- writing ------------------------------------------------------------- */
static void put_assignments(struct buffer *b, int n,
                            const struct metadata_assignment *assignments)
{
    codec_put_i32(b, n);
    for (int i = 0; i < n; i++) {
        codec_put_i32(b, assignments[i].partition);
        codec_put_i32(b, assignments[i].n_nodes);
        for (int k = 0; k < assignments[i].n_nodes; k++) {
            codec_put_i32(b, assignments[i].nodes[k]);
        }
    }
}

static void put_configs(struct buffer *b, int n,
                        const struct image_config *configs)
{
    codec_put_i32(b, n);
    for (int i = 0; i < n; i++) {
        codec_put_text(b, configs[i].name);
        codec_put_text(b, configs[i].value);
    }
}

static void put_create(struct buffer *b, const struct metadata_new_topic *t)
{
    codec_put_text(b, t->name);
    codec_put_i32(b, t->n_partitions);
    codec_put_i32(b, t->replication_factor);
    bool mirror = t->mirror.state != MIRROR_NONE;
    codec_put_u8(b, (t->internal ? CREATE_INTERNAL : 0) |
                        (mirror ? CREATE_MIRROR : 0) |
                        (t->tier_sources.n > 0 ? CREATE_SOURCES : 0));
    if (mirror) {
        image_mirror_put(b, &t->mirror);
        codec_put_uuid(b, &t->replaces);
    }
    if (t->tier_sources.n > 0) {
        tier_sources_put(b, &t->tier_sources);
    }
    put_assignments(b, t->n_assignments, t->assignments);
    put_configs(b, t->n_configs, t->configs);
}

static void put_move(struct buffer *b, const struct metadata_move *move)
{
    codec_put_text(b, move->topic);
    codec_put_i32(b, move->partition);
    codec_put_bool(b, move->same_factor);
    codec_put_bool(b, move->n_nodes < 0);
    if (move->n_nodes == METADATA_RECOVER) { /* back, and yet a broker */
        codec_put_u32(b, 1 + (uint32_t)move->n_told);
        codec_put_i32(b, (int32_t)move->majority);
        for (int i = 0; i < move->n_told; i++) {
            codec_put_i32(b, move->nodes[i]);
        }
        return;
    }
    codec_put_u32(b, move->n_nodes < 0 ? 0 : (uint32_t)move->n_nodes);
    for (int i = 0; i < move->n_nodes; i++) {
        codec_put_i32(b, move->nodes[i]);
    }
}

static void put_acl(struct buffer *b, const struct metadata_acl_change *change)
{
    codec_put_bool(b, change->there);
    codec_put_u8(b, change->acl.resource);
    codec_put_u8(b, change->acl.pattern);
    codec_put_u8(b, change->acl.operation);
    codec_put_u8(b, change->acl.permission);
    codec_put_text(b, change->acl.name);
    codec_put_text(b, change->acl.principal);
    codec_put_text(b, change->acl.host);
}

static void put_audit_event(struct buffer *b,
                            const struct metadata_audit_event *event)
{
    codec_put_u64(b, (uint64_t)event->at_ms);
    codec_put_text(b, event->texts.user);
    codec_put_text(b, event->texts.address);
    codec_put_text(b, event->texts.action);
    codec_put_text(b, event->texts.resource);
    codec_put_text(b, event->texts.detail);
}

static void put_items(struct buffer *b, const struct change *c)
{
    for (int i = 0; i < c->n; i++) {
        switch (c->kind) {
            case CHANGE_CREATE_TOPICS:
                put_create(b, &c->u.create[i]);
                break;
            case CHANGE_UNDELETE:
            case CHANGE_PURGE:
            case CHANGE_DELETE_TOPICS:
                codec_put_text(b, c->u.delete[i].name);
                codec_put_uuid(b, &c->u.delete[i].id);
                break;
            case CHANGE_CREATE_PARTITIONS:
                codec_put_text(b, c->u.more[i].name);
                codec_put_i32(b, c->u.more[i].count);
                put_assignments(b, c->u.more[i].n_assignments,
                                c->u.more[i].assignments);
                break;
            case CHANGE_ALTER_CONFIGS:
                codec_put_text(b, c->u.configs[i].topic);
                codec_put_text(b, c->u.configs[i].resource);
                codec_put_u8(b, (uint8_t)c->u.configs[i].scope);
                codec_put_i32(b, c->u.configs[i].node);
                put_configs(b, c->u.configs[i].n_configs,
                            c->u.configs[i].configs);
                break;
            case CHANGE_FEATURES:
                codec_put_text(b, c->u.features[i].name);
                codec_put_u16(b, c->u.features[i].version);
                codec_put_u8(b, (uint8_t)c->u.features[i].how);
                break;
            case CHANGE_MOVE:
                put_move(b, &c->u.moves[i]);
                break;
            case CHANGE_ACLS:
                put_acl(b, &c->u.acls[i]);
                break;
            case CHANGE_TOKENS:
                codec_put_u8(b, (uint8_t)c->u.tokens[i].wish);
                token_put(b, &c->u.tokens[i].token);
                break;
            case CHANGE_AUDIT_EVENTS:
                put_audit_event(b, &c->u.events[i]);
                break;
            case CHANGE_PRODUCER_IDS:
            case CHANGE_REGISTER:
            case CHANGE_SYNC:
            case CHANGE_UNREGISTER:
            case CHANGE_JOIN:
            case CHANGE_LINK:
            case CHANGE_REGISTRY:
                UNREACHABLE("these kinds of change have no items");
        }
    }
}

unsigned change_level(enum change_kind kind)
{
    return kind >= CHANGE_REGISTRY   ? LEVEL_SCHEMAS
           : kind >= CHANGE_LINK     ? LEVEL_LINKS
           : kind >= CHANGE_TOKENS   ? LEVEL_AUDIT
           : kind >= CHANGE_ACLS     ? LEVEL_ACLS
           : kind >= CHANGE_MOVE     ? LEVEL_MEMBERS
           : kind >= CHANGE_FEATURES ? LEVEL_FEATURES
                                     : LEVEL_NONE;
}

void change_encode(struct buffer *b, const struct change *c)
{
    ASSERT(c->n >= 0 && c->n <= LIMIT_METADATA_ITEMS); /* can be read */
    codec_put_u8(b, CHANGE_FORMAT);
    codec_put_u8(b, (uint8_t)c->kind);
    codec_put_uuid(b, &c->request);
    codec_put_u32(b, c->timeout_ms);
    bool has_link = !uuid_is_zero(&c->by.link);
    codec_put_u8(b, (c->validate_only ? FLAG_VALIDATE_ONLY : 0) |
                        (has_link ? FLAG_LINK : 0));
    if (has_link) {
        codec_put_uuid(b, &c->by.link);
    }
    codec_put_u32(b, (uint32_t)c->n);
    put_items(b, c);
    if (c->kind == CHANGE_PRODUCER_IDS) {
        codec_put_u64(b, (uint64_t)c->u.producer_ids);
    }
    if (c->kind == CHANGE_REGISTER || c->kind == CHANGE_JOIN) {
        codec_put_i32(b, c->u.broker.node);
        codec_put_uuid(b, &c->u.broker.directory);
        codec_put_text(b, c->u.broker.host);
        codec_put_i32(b, c->u.broker.port);
        codec_put_text(b, c->u.broker.peer_address);
        codec_put_text(b, c->u.broker.rack);
        codec_put_text(b, c->u.broker.listeners);
        if (c->u.broker.dirs != NULL) { /* releases of level 9 read on */
            codec_put_text(b, c->u.broker.dirs);
        }
    }
    if (c->kind == CHANGE_UNREGISTER) {
        codec_put_i32(b, c->u.unregister);
    }
    if (c->kind == CHANGE_LINK) {
        link_change_put(b, &c->u.link);
    }
    if (c->kind == CHANGE_REGISTRY) {
        codec_put_u8(b, (uint8_t)c->u.registry.action);
        codec_put_text(b, c->u.registry.topic);
    }
    if (c->by.user != NULL) {
        codec_put_text(b, c->by.user);
        codec_put_text(b, c->by.address);
    }
}

/* ---- reading ------------------------------------------------------------- */
static node_id *get_nodes(struct reader *r, int *n)
{
    uint32_t count = codec_get_count(r, 4, LIMIT_METADATA_ITEMS);
    node_id *nodes = mem_alloc(count * sizeof *nodes);
    for (uint32_t i = 0; i < count; i++) {
        nodes[i] = codec_get_i32(r);
    }
    *n = (int)count;
    return nodes;
}

static void get_move(struct reader *r, struct metadata_move *move)
{
    move->topic = text_copy(codec_get_text(r));
    move->partition = codec_get_i32(r);
    move->same_factor = codec_get_bool(r);
    bool back = codec_get_bool(r);
    node_id *nodes = get_nodes(r, &move->n_nodes);
    move->nodes = nodes;
    if (back && move->n_nodes > 0) {
        move->n_told = move->n_nodes - 1;
        move->majority = majority_read(nodes[0]);
        memmove(nodes, nodes + 1, (size_t)move->n_told * sizeof *nodes);
        move->n_nodes = METADATA_RECOVER;
    } else if (back) {
        move->n_nodes = -1;
    }
}

static void get_acl(struct reader *r, struct metadata_acl_change *change)
{
    change->there = codec_get_bool(r);
    change->acl.resource = codec_get_u8(r);
    change->acl.pattern = codec_get_u8(r);
    change->acl.operation = codec_get_u8(r);
    change->acl.permission = codec_get_u8(r);
    change->acl.name = text_copy(codec_get_text(r));
    change->acl.principal = text_copy(codec_get_text(r));
    change->acl.host = text_copy(codec_get_text(r));
    r->bad = r->bad || !acl_is_whole(&change->acl);
}

static struct metadata_audit_event *get_audit_events(struct reader *r, size_t n)
{
    struct metadata_audit_event *events = mem_zalloc(n * sizeof *events);
    for (size_t i = 0; i < n; i++) {
        struct audit_texts *t = &events[i].texts;
        events[i].at_ms = (int64_t)codec_get_u64(r);
        t->user = text_copy(codec_get_text(r));
        t->address = text_copy(codec_get_text(r));
        t->action = text_copy(codec_get_text(r));
        t->resource = text_copy(codec_get_text(r));
        t->detail = text_copy(codec_get_text(r));
    }
    return events;
}

static struct metadata_assignment *get_assignments(struct reader *r, int *n)
{
    uint32_t count = codec_get_count(r, 8, LIMIT_TOPIC_PARTITIONS);
    if (count == 0) {
        *n = 0;
        return NULL;
    }
    struct metadata_assignment *out = mem_zalloc(count * sizeof *out);
    for (uint32_t i = 0; i < count; i++) {
        out[i].partition = codec_get_i32(r);
        out[i].nodes = get_nodes(r, &out[i].n_nodes);
    }
    *n = (int)count;
    return out;
}

static struct image_config *get_configs(struct reader *r, int *n)
{
    uint32_t count = codec_get_count(r, 4, LIMIT_METADATA_ITEMS);
    if (count == 0) {
        *n = 0;
        return NULL;
    }
    struct image_config *out = mem_zalloc(count * sizeof *out);
    for (uint32_t i = 0; i < count; i++) {
        out[i].name = text_copy(codec_get_text(r));
        out[i].value = text_copy(codec_get_text_or_null(r));
    }
    *n = (int)count;
    return out;
}

static void get_create(struct reader *r, struct metadata_new_topic *t)
{
    t->name = text_copy(codec_get_text(r));
    t->n_partitions = codec_get_i32(r);
    int32_t factor = codec_get_i32(r);
    if (factor < INT16_MIN || factor > INT16_MAX) {
        r->bad = true;
    }
    t->replication_factor = (int16_t)factor;
    uint8_t flags = codec_get_u8(r);
    r->bad =
        r->bad || flags > (CREATE_INTERNAL | CREATE_MIRROR | CREATE_SOURCES);
    t->internal = (flags & CREATE_INTERNAL) != 0;
    if ((flags & CREATE_MIRROR) != 0) {
        t->mirror = image_mirror_get(r);
        t->replaces = codec_get_uuid(r);
    }
    if ((flags & CREATE_SOURCES) != 0) {
        t->tier_sources = tier_sources_get(r);
        r->bad = r->bad || t->tier_sources.n == 0;
    }
    t->assignments = get_assignments(r, &t->n_assignments);
    t->configs = get_configs(r, &t->n_configs);
}

/* Bytes an item takes at least and in memory, by kind; 0: has no items. */
static size_t item_bytes_min(enum change_kind kind)
{
    switch (kind) {
        case CHANGE_CREATE_TOPICS:
            return 19;
        case CHANGE_UNDELETE:
        case CHANGE_PURGE:
        case CHANGE_DELETE_TOPICS:
            return 18;
        case CHANGE_CREATE_PARTITIONS:
            return 10;
        case CHANGE_ALTER_CONFIGS:
            return 13;
        case CHANGE_FEATURES:
            return 5;
        case CHANGE_MOVE:
            return 12;
        case CHANGE_ACLS:
            return 11;
        case CHANGE_TOKENS:
            return 39;
        case CHANGE_AUDIT_EVENTS:
            return 18;
        case CHANGE_PRODUCER_IDS:
        case CHANGE_REGISTER:
        case CHANGE_SYNC:
        case CHANGE_UNREGISTER:
        case CHANGE_JOIN:
        case CHANGE_LINK:
        case CHANGE_REGISTRY:
            break;
    }
    return 0;
}

static enum config_scope get_scope(struct reader *r)
{
    uint8_t scope = codec_get_u8(r);
    if (scope > CONFIG_USER) {
        r->bad = true;
        scope = CONFIG_TOPIC;
    }
    return (enum config_scope)scope;
}

static enum feature_how get_how(struct reader *r)
{
    uint8_t how = codec_get_u8(r);
    if (how < FEATURE_UPGRADE || how > FEATURE_UNSAFE_DOWNGRADE) {
        r->bad = true;
        how = FEATURE_UPGRADE;
    }
    return (enum feature_how)how;
}

static void get_items(struct reader *r, struct change *c)
{
    size_t n = (size_t)c->n;
    switch (c->kind) {
        case CHANGE_CREATE_TOPICS: {
            struct metadata_new_topic *items = mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                get_create(r, &items[i]);
            }
            c->u.create = items;
            break;
        }
        case CHANGE_UNDELETE:
        case CHANGE_PURGE:
        case CHANGE_DELETE_TOPICS: {
            struct metadata_topic_ref *items = mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                items[i].name = text_copy(codec_get_text_or_null(r));
                items[i].id = codec_get_uuid(r);
            }
            c->u.delete = items;
            break;
        }
        case CHANGE_CREATE_PARTITIONS: {
            struct metadata_more_partitions *items =
                mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                items[i].name = text_copy(codec_get_text(r));
                items[i].count = codec_get_i32(r);
                items[i].assignments =
                    get_assignments(r, &items[i].n_assignments);
            }
            c->u.more = items;
            break;
        }
        case CHANGE_ALTER_CONFIGS: {
            struct metadata_config_change *items =
                mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                items[i].topic = text_copy(codec_get_text_or_null(r));
                items[i].resource = text_copy(codec_get_text_or_null(r));
                items[i].scope = get_scope(r);
                items[i].node = codec_get_i32(r);
                items[i].configs = get_configs(r, &items[i].n_configs);
            }
            c->u.configs = items;
            break;
        }
        case CHANGE_FEATURES: {
            struct metadata_feature_change *items =
                mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                items[i].name = text_copy(codec_get_text(r));
                items[i].version = codec_get_u16(r);
                items[i].how = get_how(r);
            }
            c->u.features = items;
            break;
        }
        case CHANGE_MOVE: {
            struct metadata_move *items = mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                get_move(r, &items[i]);
            }
            c->u.moves = items;
            break;
        }
        case CHANGE_ACLS: {
            struct metadata_acl_change *items = mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                get_acl(r, &items[i]);
            }
            c->u.acls = items;
            break;
        }
        case CHANGE_TOKENS: {
            struct metadata_token_change *items = mem_zalloc(n * sizeof *items);
            for (size_t i = 0; i < n; i++) {
                uint8_t wish = codec_get_u8(r);
                r->bad = r->bad || wish > TOKEN_EXPIRE;
                items[i].wish = r->bad ? TOKEN_RENEW : (enum token_wish)wish;
                token_get(r, &items[i].token);
            }
            c->u.tokens = items;
            break;
        }
        case CHANGE_AUDIT_EVENTS:
            c->u.events = get_audit_events(r, n);
            break;
        case CHANGE_PRODUCER_IDS:
        case CHANGE_REGISTER:
        case CHANGE_SYNC:
        case CHANGE_UNREGISTER:
        case CHANGE_JOIN:
        case CHANGE_LINK:
        case CHANGE_REGISTRY:
            break;
    }
}

static void get_broker(struct reader *r, struct image_broker *b)
{
    b->node = codec_get_i32(r);
    b->directory = codec_get_uuid(r);
    b->host = text_copy(codec_get_text(r));
    b->port = codec_get_i32(r);
    b->peer_address = text_copy(codec_get_text(r));
    b->rack = text_copy(codec_get_text_or_null(r));
    b->listeners = text_copy(codec_get_text_or_null(r));
    b->dirs = r->left > 0 ? text_copy(codec_get_text(r)) : NULL;
    if (b->node < 0 || b->port < 0 || b->port > 65535) {
        r->bad = true;
    }
}

static void get_tail(struct reader *r, struct change *c)
{
    if (c->kind == CHANGE_PRODUCER_IDS) {
        c->u.producer_ids = (int64_t)codec_get_u64(r);
        if (c->u.producer_ids < 1 || c->u.producer_ids > INT32_MAX) {
            r->bad = true;
        }
    } else if (c->kind == CHANGE_REGISTER || c->kind == CHANGE_JOIN) {
        get_broker(r, &c->u.broker);
    } else if (c->kind == CHANGE_UNREGISTER) {
        c->u.unregister = codec_get_i32(r);
    } else if (c->kind == CHANGE_LINK) {
        link_change_get(r, &c->u.link);
    } else if (c->kind == CHANGE_REGISTRY) {
        c->u.registry.action = link_get_enum(r, REGISTRY_TOPIC_ACTIONS);
        c->u.registry.topic = text_copy(codec_get_text(r));
    }
}

enum err change_decode(const uint8_t *body, size_t size, struct change *out)
{
    memset(out, 0, sizeof *out);
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    uint8_t kind = codec_get_u8(&r);
    out->request = codec_get_uuid(&r);
    out->timeout_ms = codec_get_u32(&r);
    uint8_t flags = codec_get_u8(&r);
    out->validate_only = (flags & FLAG_VALIDATE_ONLY) != 0;
    if ((flags & FLAG_LINK) != 0) {
        out->by.link = codec_get_uuid(&r);
        r.bad = r.bad || uuid_is_zero(&out->by.link);
    }
    r.bad = r.bad || flags > (FLAG_VALIDATE_ONLY | FLAG_LINK);
    if (!codec_ok(&r) || format != CHANGE_FORMAT ||
        kind < CHANGE_CREATE_TOPICS || kind > CHANGE_REGISTRY) {
        return ERR_INVALID;
    }
    out->kind = (enum change_kind)kind;
    size_t least = item_bytes_min(out->kind);
    out->n = (int)codec_get_count(&r, least == 0 ? SIZE_MAX : least,
                                  LIMIT_METADATA_ITEMS);
    get_items(&r, out);
    get_tail(&r, out);
    if (codec_ok(&r) && r.left > 0) {
        out->by.user = text_copy(codec_get_text(&r));
        out->by.address = text_copy(codec_get_text(&r));
    }
    if (!codec_done(&r)) {
        change_free(out);
        return ERR_INVALID;
    }
    return ERR_OK;
}

/* What is owned is const to those who decide; here it ends. */
static void drop(const void *p)
{
    union {
        const void *const_p;
        void *p;
    } owned = {.const_p = p};
    mem_free(owned.p);
}

static void drop_assignments(int n,
                             const struct metadata_assignment *assignments)
{
    for (int i = 0; i < n; i++) {
        drop(assignments[i].nodes);
    }
    drop(assignments);
}

static void drop_configs(int n, const struct image_config *configs)
{
    for (int i = 0; i < n; i++) {
        mem_free(configs[i].name);
        mem_free(configs[i].value);
    }
    drop(configs);
}

void change_free(struct change *c)
{
    for (int i = 0; i < c->n; i++) {
        switch (c->kind) {
            case CHANGE_CREATE_TOPICS:
                drop(c->u.create[i].name);
                drop_assignments(c->u.create[i].n_assignments,
                                 c->u.create[i].assignments);
                drop_configs(c->u.create[i].n_configs, c->u.create[i].configs);
                break;
            case CHANGE_UNDELETE:
            case CHANGE_PURGE:
            case CHANGE_DELETE_TOPICS:
                drop(c->u.delete[i].name);
                break;
            case CHANGE_CREATE_PARTITIONS:
                drop(c->u.more[i].name);
                drop_assignments(c->u.more[i].n_assignments,
                                 c->u.more[i].assignments);
                break;
            case CHANGE_ALTER_CONFIGS:
                drop(c->u.configs[i].topic);
                drop(c->u.configs[i].resource);
                drop_configs(c->u.configs[i].n_configs,
                             c->u.configs[i].configs);
                break;
            case CHANGE_FEATURES:
                drop(c->u.features[i].name);
                break;
            case CHANGE_MOVE:
                drop(c->u.moves[i].topic);
                drop(c->u.moves[i].nodes);
                break;
            case CHANGE_ACLS:
                drop(c->u.acls[i].acl.name);
                drop(c->u.acls[i].acl.principal);
                drop(c->u.acls[i].acl.host);
                break;
            case CHANGE_TOKENS: {
                struct token owned = c->u.tokens[i].token;
                token_clear(&owned);
                break;
            }
            case CHANGE_AUDIT_EVENTS:
                drop(c->u.events[i].texts.user);
                drop(c->u.events[i].texts.address);
                drop(c->u.events[i].texts.action);
                drop(c->u.events[i].texts.resource);
                drop(c->u.events[i].texts.detail);
                break;
            case CHANGE_PRODUCER_IDS:
            case CHANGE_REGISTER:
            case CHANGE_SYNC:
            case CHANGE_UNREGISTER:
            case CHANGE_JOIN:
            case CHANGE_LINK:
            case CHANGE_REGISTRY:
                break;
        }
    }
    if (item_bytes_min(c->kind) > 0) {
        drop(c->u.create); /* the item arrays share their place */
    } else if (c->kind == CHANGE_REGISTER || c->kind == CHANGE_JOIN) {
        mem_free(c->u.broker.host);
        mem_free(c->u.broker.peer_address);
        mem_free(c->u.broker.rack);
        mem_free(c->u.broker.listeners);
        mem_free(c->u.broker.dirs);
    } else if (c->kind == CHANGE_LINK) {
        link_change_clear(&c->u.link);
    } else if (c->kind == CHANGE_REGISTRY) {
        drop(c->u.registry.topic);
    }
    drop(c->by.user);
    drop(c->by.address);
    memset(c, 0, sizeof *c);
}

/* ---- answers ------------------------------------------------------------- */
#define VOTER_BYTES 44 /* of one voter, at least and at most */

static void put_voters(struct buffer *b, const struct metadata_voter *list,
                       int n)
{
    codec_put_u32(b, (uint32_t)n);
    for (int i = 0; i < n; i++) {
        codec_put_i32(b, list[i].node);
        codec_put_uuid(b, &list[i].directory);
        codec_put_u64(b, list[i].end.v);
        codec_put_u64(b, (uint64_t)list[i].heard_ms);
        codec_put_u64(b, (uint64_t)list[i].caught_up_ms);
    }
}

static int get_voters(struct reader *r, struct metadata_voter *list, int most)
{
    int n = (int)codec_get_count(r, VOTER_BYTES, (uint32_t)most);
    for (int i = 0; i < n; i++) {
        list[i].node = codec_get_i32(r);
        list[i].directory = codec_get_uuid(r);
        list[i].end.v = codec_get_u64(r);
        list[i].heard_ms = (int64_t)codec_get_u64(r);
        list[i].caught_up_ms = (int64_t)codec_get_u64(r);
    }
    return n;
}

static void put_quorum(struct buffer *b, const struct metadata_quorum *q)
{
    ASSERT(q->n_voters + q->n_observers <= GROUP_MEMBERS_MAX);
    codec_put_i32(b, q->leader);
    codec_put_i32(b, q->epoch);
    codec_put_u64(b, q->committed.v);
    put_voters(b, q->voters, q->n_voters);
    if (q->n_observers > 0) {
        put_voters(b, q->voters + q->n_voters, q->n_observers);
    }
}

static void get_quorum(struct reader *r, struct metadata_quorum *q)
{
    q->leader = codec_get_i32(r);
    q->epoch = codec_get_i32(r);
    q->committed.v = codec_get_u64(r);
    q->n_voters = get_voters(r, q->voters, GROUP_MEMBERS_MAX);
    if (codec_ok(r) && r->left > 0) {
        q->n_observers = get_voters(r, q->voters + q->n_voters,
                                    GROUP_MEMBERS_MAX - q->n_voters);
    }
}

void change_answer_encode(struct buffer *b, const struct change_answer *a)
{
    ASSERT(a->n_results >= 0 && a->n_results <= LIMIT_METADATA_ITEMS);
    codec_put_u8(b, CHANGE_FORMAT);
    codec_put_u64(b, a->index.v);
    codec_put_u16(b, (uint16_t)a->error);
    codec_put_text(b, a->sentence);
    codec_put_u64(b, (uint64_t)a->first_id);
    codec_put_u32(b, (uint32_t)a->n_results);
    for (int i = 0; i < a->n_results; i++) {
        const struct metadata_topic_result *r = &a->results[i];
        codec_put_u16(b, (uint16_t)r->error);
        codec_put_text(b, r->message);
        codec_put_uuid(b, &r->id);
        codec_put_i32(b, r->n_partitions);
        codec_put_u16(b, (uint16_t)r->replication_factor);
    }
    if (a->quorum.n_voters > 0) {
        put_quorum(b, &a->quorum);
    }
}

static void get_sentence(struct reader *r, char *out, size_t size)
{
    struct text t = codec_get_text(r);
    snprintf(out, size, "%.*s", (int)t.size, t.s == NULL ? "" : t.s);
}

enum err change_answer_decode(const uint8_t *body, size_t size,
                              struct change_answer *out)
{
    memset(out, 0, sizeof *out);
    struct reader r = codec_reader(body, size);
    uint8_t format = codec_get_u8(&r);
    out->index.v = codec_get_u64(&r);
    out->error = (enum kafka_error)(int16_t)codec_get_u16(&r);
    get_sentence(&r, out->sentence, sizeof out->sentence);
    out->first_id = (int64_t)codec_get_u64(&r);
    uint32_t n = codec_get_count(&r, 26, LIMIT_METADATA_ITEMS);
    out->results = n == 0 ? NULL : mem_zalloc(n * sizeof *out->results);
    out->n_results = (int)n;
    for (uint32_t i = 0; i < n; i++) {
        struct metadata_topic_result *result = &out->results[i];
        result->error = (enum kafka_error)(int16_t)codec_get_u16(&r);
        get_sentence(&r, result->message, sizeof result->message);
        result->id = codec_get_uuid(&r);
        result->n_partitions = codec_get_i32(&r);
        result->replication_factor = (int16_t)codec_get_u16(&r);
    }
    if (codec_ok(&r) && r.left > 0) {
        get_quorum(&r, &out->quorum);
    }
    if (!codec_done(&r) || format != CHANGE_FORMAT) {
        change_answer_free(out);
        return ERR_INVALID;
    }
    return ERR_OK;
}

void change_answer_free(struct change_answer *answer)
{
    mem_free(answer->results);
    memset(answer, 0, sizeof *answer);
}
