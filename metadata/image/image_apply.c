/* Records of the metadata log, applied to the image one after the other. What
 * comes twice or late changes nothing, so that every broker holds the same. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/image/features.h"
#include "metadata/image/image_impl.h"
#include "metadata/limits.h"

/* Consecutive records that all add, or all remove, ACLs. They are applied
 * together, because each change of the set moves much of it. */
struct acl_run {
    bool adds;
    struct buffer acls; /* of struct acl, which own their strings */
};

/* What an apply works with. */
struct applying {
    struct image *image;
    log_index index;
    image_change_fn changed;
    void *arg;
    struct acl_run *acl_run;
};

static void changed(const struct applying *a, enum image_change_kind kind,
                    const struct image_broker *broker,
                    const struct image_topic *topic, int32_t partition)
{
    /* A dump reports these at its end, when they are complete. */
    bool early = (kind == IMAGE_MEMBERS || kind == IMAGE_BROKER_CONFIG) &&
                 a->image->loading;
    if (a->changed != NULL && !early) {
        const struct image_change change = {
            .kind = kind,
            .broker = broker,
            .node = broker != NULL ? broker->node : -1,
            .topic = topic,
            .partition = partition};
        a->changed(a->arg, &change);
    }
}

static void apply_broker(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    struct broker_node *node = image_find_broker(image, r->u.broker.node);
    if (node == NULL) {
        node = mem_zalloc(sizeof *node);
        node->broker.node = r->u.broker.node;
        HASH_ADD(hh, image->brokers_by_node, broker.node,
                 sizeof node->broker.node, node);
        if (image->n_brokers == image->brokers_capacity) {
            image->brokers_capacity = 2 * image->brokers_capacity + 4;
            image->brokers =
                mem_realloc(image->brokers, (size_t)image->brokers_capacity *
                                                sizeof *image->brokers);
        }
        int at = image->n_brokers++;
        while (at > 0 && image->brokers[at - 1]->node > node->broker.node) {
            image->brokers[at] = image->brokers[at - 1];
            at--;
        }
        image->brokers[at] = &node->broker;
    }
    image_broker_free_texts(&node->broker);
    node->stale = false;
    node->broker.directory = r->u.broker.directory;
    node->broker.host = text_copy(r->u.broker.host);
    node->broker.port = r->u.broker.port;
    node->broker.peer_address = text_copy(r->u.broker.peer_address);
    node->broker.rack = text_copy(r->u.broker.rack);
    node->broker.listeners = node->broker.dirs = NULL;
    node->broker.live = r->u.broker.live;
    node->broker.epoch =
        r->u.broker.epoch == 0 ? a->index.v : r->u.broker.epoch;
    changed(a, IMAGE_BROKER, &node->broker, NULL, -1);
}

static void apply_broker_live(const struct applying *a, const struct record *r)
{
    struct broker_node *node = image_find_broker(a->image, r->u.broker.node);
    if (node == NULL || node->broker.epoch != r->u.broker.epoch ||
        node->broker.live == r->u.broker.live) {
        return; /* meant another registration than the newest */
    }
    node->broker.live = r->u.broker.live;
    changed(a, IMAGE_BROKER, &node->broker, NULL, -1);
}

/* They follow the broker's registration. */
static void apply_broker_text(const struct applying *a, const struct record *r)
{
    struct broker_node *node = image_find_broker(a->image, r->u.listeners.node);
    if (node != NULL) {
        char **text = r->type == RECORD_BROKER_DIRS ? &node->broker.dirs
                                                    : &node->broker.listeners;
        mem_free(*text);
        *text = text_copy(r->u.listeners.listeners);
    }
}

static void broker_remove(const struct applying *a, struct broker_node *node)
{
    struct image *image = a->image;
    int at = 0;
    while (image->brokers[at] != &node->broker) {
        at++;
        ASSERT(at < image->n_brokers);
    }
    image->n_brokers--;
    memmove(&image->brokers[at], &image->brokers[at + 1],
            (size_t)(image->n_brokers - at) * sizeof *image->brokers);
    HASH_DEL(image->brokers_by_node, node);
    if (a->changed != NULL) {
        const struct image_change change = {
            .kind = IMAGE_BROKER, .node = node->broker.node, .partition = -1};
        a->changed(a->arg, &change);
    }
    image_broker_free_texts(&node->broker);
    mem_free(node);
}

static void apply_broker_gone(const struct applying *a, const struct record *r)
{
    struct broker_node *node = image_find_broker(a->image, r->u.broker.node);
    if (node != NULL && node->broker.epoch == r->u.broker.epoch) {
        broker_remove(a, node);
    }
}

/* Replica ids seen are given out. */
static void note_ids(struct image *image, const struct group_replica *replicas,
                     int n)
{
    for (int i = 0; i < n; i++) {
        replica_id id = replicas[i].id;
        if (id >= image->next_replica && id < UINT64_MAX) {
            image->next_replica = id + 1;
        }
    }
}

static void note_replicas(struct image *image, const struct image_partition *p,
                          int32_t n)
{
    for (int32_t i = 0; i < n; i++) {
        note_ids(image, p[i].replicas, p[i].n_replicas);
    }
}

static int config_order(const void *a, const void *b)
{
    const struct image_config *x = a;
    const struct image_config *y = b;
    return strcmp(x->name, y->name);
}

/* In its one spelling: earlier releases recorded values as they were written.
 */
static char *value_copy(enum config_scope scope, const char *name,
                        struct text value)
{
    char *written = text_copy(value);
    char *spelled = config_spell(scope, name, written);
    mem_free(written);
    return spelled;
}

/* Takes partitions and configs of the record over into the topic. */
static void topic_fill(struct image_topic *topic, struct record *r)
{
    ASSERT(r->u.topic.partitions != NULL && r->u.topic.n_partitions > 0);
    mem_free(topic->partitions);
    image_configs_free(topic->configs, topic->n_configs);
    topic->internal = r->u.topic.internal;
    topic->n_partitions = r->u.topic.n_partitions;
    topic->partitions = r->u.topic.partitions;
    r->u.topic.partitions = NULL;
    topic->configs = NULL;
    topic->n_configs = 0;
    if (r->u.topic.n_configs > 0) {
        topic->configs =
            mem_zalloc((size_t)r->u.topic.n_configs * sizeof *topic->configs);
    }
    for (int i = 0; i < r->u.topic.n_configs; i++) {
        topic->configs[i].name = text_copy(r->u.topic.configs[i].name);
        topic->configs[i].value = value_copy(
            CONFIG_TOPIC, topic->configs[i].name, r->u.topic.configs[i].value);
    }
    topic->n_configs = r->u.topic.n_configs;
    if (topic->n_configs > 1) {
        qsort(topic->configs, (size_t)topic->n_configs, sizeof *topic->configs,
              config_order);
    }
}

static void moves_end(struct image *image, const struct image_topic *topic)
{
    struct partition_id id = {.topic = topic->id};
    for (; image->moves.n > 0 && id.partition < topic->n_partitions;
         id.partition++) {
        struct reassignment_node *move = reassignments_find(&image->moves, &id);
        if (move != NULL) {
            reassignments_drop(&image->moves, move);
        }
    }
}

static void topic_remove(const struct applying *a, struct topic_node *node)
{
    struct image *image = a->image;
    image_unindex_topic(image, node);
    changed(a, IMAGE_TOPIC_DELETED, NULL, &node->topic, -1);
    moves_end(image, &node->topic);
    image_topic_free(node);
}

/* A topic named by a dump that is held already: only what differs is told. */
static void topic_replace(const struct applying *a, struct topic_node *node,
                          struct record *r)
{
    struct image_topic *topic = &node->topic;
    int32_t n_before = topic->n_partitions;
    struct image_partition *before = topic->partitions;
    topic->partitions = NULL;
    topic_fill(topic, r);
    topic->used_until_ms = 0; /* follows later in the dump */
    node->stale = false;
    if (topic->n_partitions > n_before) {
        changed(a, IMAGE_PARTITIONS_ADDED, NULL, topic, n_before);
    }
    changed(a, IMAGE_TOPIC_CONFIG, NULL, topic, -1);
    for (int32_t i = 0; i < n_before && i < topic->n_partitions; i++) {
        if (topic->partitions[i].leader != before[i].leader ||
            topic->partitions[i].leader_epoch != before[i].leader_epoch) {
            changed(a, IMAGE_LEADER, NULL, topic, i);
        }
        if (topic->partitions[i].members_term != before[i].members_term ||
            topic->partitions[i].members_index != before[i].members_index) {
            changed(a, IMAGE_MEMBERS, NULL, topic, i);
        }
    }
    mem_free(before);
}

/* False: another topic has the name, which the controller never proposes. */
static bool claim_name(const struct applying *a, const struct record_topic *t,
                       const struct topic_node *self)
{
    struct topic_node *other =
        image_find_topic(a->image, t->name.s, t->name.size);
    if (other == NULL || other == self ||
        (t->history != NULL && t->history->purge_ms != 0)) {
        return true;
    }
    if (!other->stale) {
        return false;
    }
    if (t->history == NULL) {
        topic_remove(a, other); /* a dump has renamed topics before this one */
    } else {                    /* the dump may still give it another name */
        const struct topic_history hidden = topic_history_next(
            &other->topic, t->history->changed_ms, INT64_MAX);
        image_rename_topic(a->image, other, t->name, &hidden);
    }
    return true;
}

static void apply_topic_history(const struct applying *a,
                                const struct record_topic *t)
{
    struct topic_node *node = image_find_topic_by_id(a->image, &t->id);
    if (node != NULL && claim_name(a, t, node)) {
        image_rename_topic(a->image, node, t->name, t->history);
        a->image->links.version += node->topic.mirror.state != MIRROR_NONE;
        changed(a, IMAGE_TOPIC_RENAMED, NULL, &node->topic, -1);
    }
}

static void apply_topic(const struct applying *a, struct record *r)
{
    struct image *image = a->image;
    note_replicas(image, r->u.topic.partitions, r->u.topic.n_partitions);
    struct topic_node *same = image_find_topic_by_id(image, &r->u.topic.id);
    if (same != NULL) {
        if (same->stale && r->u.topic.history != NULL) {
            apply_topic_history(a, &r->u.topic);
        }
        if (same->stale && text_is(r->u.topic.name, same->topic.name)) {
            topic_replace(a, same, r);
        }
        return;
    }
    if (!claim_name(a, &r->u.topic, NULL)) {
        return;
    }
    struct topic_node *node = mem_zalloc(sizeof *node);
    node->topic.id = r->u.topic.id;
    node->topic.name = text_copy(r->u.topic.name);
    node->topic.history = r->u.topic.history;
    r->u.topic.history = NULL;
    topic_fill(&node->topic, r);
    image_index_topic(image, node);
    changed(a, IMAGE_TOPIC_CREATED, NULL, &node->topic, -1);
    if (node->topic.history != NULL) {
        changed(a, IMAGE_TOPIC_RENAMED, NULL, &node->topic, -1);
    }
}

static void apply_partitions(const struct applying *a, const struct record *r)
{
    struct topic_node *node = image_find_topic_by_id(a->image, &r->u.topic.id);
    note_replicas(a->image, r->u.topic.partitions, r->u.topic.n_partitions);
    if (node == NULL || node->topic.n_partitions != r->u.topic.first ||
        r->u.topic.n_partitions > LIMIT_TOPIC_PARTITIONS - r->u.topic.first) {
        return;
    }
    struct image_topic *topic = &node->topic;
    size_t total = (size_t)(topic->n_partitions + r->u.topic.n_partitions);
    topic->partitions =
        mem_realloc(topic->partitions, total * sizeof *topic->partitions);
    memcpy(&topic->partitions[topic->n_partitions], r->u.topic.partitions,
           (size_t)r->u.topic.n_partitions * sizeof *topic->partitions);
    topic->n_partitions = (int32_t)total;
    changed(a, IMAGE_PARTITIONS_ADDED, NULL, topic, r->u.topic.first);
}

/* The partition; NULL: it is gone. */
static struct image_partition *partition_find(const struct image *image,
                                              const struct partition_id *id,
                                              struct topic_node **topic)
{
    *topic = image_find_topic_by_id(image, &id->topic);
    return *topic != NULL && id->partition < (*topic)->topic.n_partitions
               ? &(*topic)->topic.partitions[id->partition]
               : NULL;
}

static void apply_move(const struct applying *a, const struct record *r)
{
    struct topic_node *topic;
    struct image_move move = r->u.move;
    note_ids(a->image, move.target, move.n_target);
    note_ids(a->image, move.given, move.n_given);
    if (partition_find(a->image, &move.id, &topic) != NULL) {
        move.since = move.since == 0 ? a->index.v : move.since;
        reassignments_put(&a->image->moves, &move);
        if (move.alone != 0 && topic->topic.tier_version != 0 &&
            !a->image->loading) {
            const struct tier_recovery recovery = {move.id,
                                                   {(uint64_t)move.alone_term}};
            tier_state_recovered(&a->image->tier, recovery);
        }
        changed(a, IMAGE_MEMBERS, NULL, &topic->topic, move.id.partition);
    }
}

static bool has_id(const struct image_partition *p, replica_id id)
{
    for (int i = 0; i < p->n_replicas; i++) {
        if (p->replicas[i].id == id) {
            return true;
        }
    }
    return false;
}

/* What the group had and has given up is void. */
static void given_up(struct image_move *move, const struct image_partition *had,
                     const struct image_partition *has)
{
    int n = 0;
    for (int i = 0; i < move->n_given; i++) {
        replica_id id = move->given[i].id;
        if (!has_id(had, id) || has_id(has, id)) {
            move->given[n++] = move->given[i];
        }
    }
    move->n_given = n;
}

/* Nobody wants that: a leader went on with what had been taken back. */
static void move_back(const struct applying *a, const struct partition_id *id,
                      const struct image_partition *to)
{
    struct image_move back = {.id = *id,
                              .since = a->index.v,
                              .n_target = to->n_replicas,
                              .n_origin = to->n_replicas};
    memcpy(back.target, to->replicas, sizeof back.target);
    memcpy(back.origin, to->replicas, sizeof back.origin);
    reassignments_put(&a->image->moves, &back);
}

static void apply_joined(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    const struct group_replica replica = {r->u.joined.replica,
                                          r->u.joined.node};
    if (image_joined(image, r->u.joined.node) != NULL ||
        image->n_joined == LIMIT_JOINED) {
        return;
    }
    note_ids(image, &replica, 1);
    image->joined = mem_realloc(
        image->joined, (size_t)(image->n_joined + 1) * sizeof *image->joined);
    image->joined[image->n_joined++] =
        (struct image_joined){.node = r->u.joined.node,
                              .replaced = r->type == RECORD_REPLACED,
                              .directory = r->u.joined.directory,
                              .replica = r->u.joined.replica,
                              .address = text_copy(r->u.joined.address)};
    if (a->changed != NULL) {
        const struct image_change change = {
            .kind = IMAGE_JOINED, .node = r->u.joined.node, .partition = -1};
        a->changed(a->arg, &change);
    }
}

/* The entry of its new disk takes the place of the one it may have had. */
static void apply_replaced(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    for (int i = 0; i < image->n_joined; i++) {
        if (image->joined[i].node == r->u.joined.node) {
            mem_free(image->joined[i].address);
            image->n_joined--;
            memmove(&image->joined[i], &image->joined[i + 1],
                    (size_t)(image->n_joined - i) * sizeof *image->joined);
            break;
        }
    }
    apply_joined(a, r);
}

/* Leaders tell late or twice: a newer configuration counts. */
static void apply_members(const struct applying *a, const struct record *r)
{
    struct topic_node *topic;
    struct image_partition *p =
        partition_find(a->image, &r->u.members.id, &topic);
    if (p == NULL || r->u.members.term < p->members_term ||
        (r->u.members.term == p->members_term &&
         r->u.members.index < p->members_index)) {
        return;
    }
    const struct image_partition had = *p;
    note_ids(a->image, r->u.members.replicas, r->u.members.n);
    p->members_term = r->u.members.term;
    p->members_index = r->u.members.index;
    p->n_replicas = r->u.members.n;
    memcpy(p->replicas, r->u.members.replicas, sizeof p->replicas);
    struct reassignment_node *move =
        reassignments_find(&a->image->moves, &r->u.members.id);
    if (move != NULL) {
        given_up(&move->move, &had, p);
        if (replica_lists_equal(move->move.target, move->move.n_target,
                                p->replicas, p->n_replicas)) {
            reassignments_drop(&a->image->moves, move);
        }
    } else if (!replica_lists_equal(had.replicas, had.n_replicas, p->replicas,
                                    p->n_replicas)) {
        move_back(a, &r->u.members.id, &had);
    }
    changed(a, IMAGE_MEMBERS, NULL, &topic->topic, r->u.members.id.partition);
}

/* Sets or removes one override; bounded by LIMIT_TOPIC_CONFIGS. */
static void configs_change(enum config_scope scope,
                           struct image_config **configs, int *n,
                           struct text name, struct text value)
{
    bool found;
    int at = image_config_place(*configs, *n, name, &found);
    if (found && value.s != NULL) {
        mem_free((*configs)[at].value);
        (*configs)[at].value = value_copy(scope, (*configs)[at].name, value);
    } else if (found) {
        mem_free((*configs)[at].name);
        mem_free((*configs)[at].value);
        (*n)--;
        memmove(&(*configs)[at], &(*configs)[at + 1],
                (size_t)(*n - at) * sizeof **configs);
    } else if (value.s != NULL && *n < LIMIT_TOPIC_CONFIGS) {
        *configs = mem_realloc(*configs, (size_t)(*n + 1) * sizeof **configs);
        memmove(&(*configs)[at + 1], &(*configs)[at],
                (size_t)(*n - at) * sizeof **configs);
        (*configs)[at].name = text_copy(name);
        (*configs)[at].value = value_copy(scope, (*configs)[at].name, value);
        (*n)++;
    }
}

static void apply_topic_config(const struct applying *a, const struct record *r)
{
    struct topic_node *node =
        image_find_topic_by_id(a->image, &r->u.config.topic);
    if (node != NULL) {
        configs_change(CONFIG_TOPIC, &node->topic.configs,
                       &node->topic.n_configs, r->u.config.name,
                       r->u.config.value);
        changed(a, IMAGE_TOPIC_CONFIG, NULL, &node->topic, -1);
    }
}

static struct node_configs *node_configs_make(struct image *image, node_id node)
{
    struct node_configs *found = image_find_configs(image, node);
    if (found != NULL) {
        return found;
    }
    image->configs = mem_realloc(
        image->configs, (size_t)(image->n_configs + 1) * sizeof *found);
    int at = image->n_configs++;
    while (at > 0 && image->configs[at - 1].node > node) {
        image->configs[at] = image->configs[at - 1];
        at--;
    }
    image->configs[at] = (struct node_configs){.node = node};
    return &image->configs[at];
}

static void apply_broker_config(const struct applying *a,
                                const struct record *r)
{
    node_id node = r->u.config.node;
    struct node_configs *of = node_configs_make(a->image, node);
    configs_change(CONFIG_BROKER, &of->configs, &of->n_configs,
                   r->u.config.name, r->u.config.value);
    changed(a, IMAGE_BROKER_CONFIG, image_broker(a->image, node), NULL, -1);
}

/* One that nothing is set for any more is gone. */
static void apply_config(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    bool found;
    int at = image_resource_place(image, r->u.config.scope,
                                  r->u.config.resource, &found);
    if (!found && (r->u.config.value.s == NULL ||
                   image->n_resources >= LIMIT_CONFIG_RESOURCES)) {
        return;
    }
    if (!found) {
        image->resources =
            mem_realloc(image->resources, (size_t)(image->n_resources + 1) *
                                              sizeof *image->resources);
        memmove(&image->resources[at + 1], &image->resources[at],
                (size_t)(image->n_resources - at) * sizeof *image->resources);
        image->n_resources++;
        image->resources[at] =
            (struct image_resource){.scope = r->u.config.scope,
                                    .name = text_copy(r->u.config.resource)};
    }
    struct image_resource *of = &image->resources[at];
    configs_change(of->scope, &of->configs, &of->n_configs, r->u.config.name,
                   r->u.config.value);
    if (of->n_configs == 0) {
        image_configs_free(of->configs, 0);
        mem_free(of->name);
        image->n_resources--;
        memmove(&image->resources[at], &image->resources[at + 1],
                (size_t)(image->n_resources - at) * sizeof *image->resources);
    }
}

static void end_acl_run(const struct applying *a)
{
    struct acl_run *run = a->acl_run;
    struct acl *list = (void *)run->acls.data;
    int n = (int)(run->acls.size / sizeof *list);
    if (n == 0) {
        return;
    }
    (void)(run->adds ? acls_add_all : acls_remove_all)(&a->image->acls, list,
                                                       n);
    for (int i = 0; i < n; i++) {
        mem_free(list[i].name);
        mem_free(list[i].principal);
        mem_free(list[i].host);
    }
    buffer_free(&run->acls);
}

static void apply_acl(const struct applying *a, const struct record *r)
{
    const struct acl acl = {.resource = r->u.acl.resource,
                            .pattern = r->u.acl.pattern,
                            .operation = r->u.acl.operation,
                            .permission = r->u.acl.permission,
                            .name = text_copy(r->u.acl.name),
                            .principal = text_copy(r->u.acl.principal),
                            .host = text_copy(r->u.acl.host)};
    a->acl_run->adds = r->u.acl.there;
    buffer_append(&a->acl_run->acls, &acl, sizeof acl);
}

static void apply_audit(const struct applying *a, const struct record *r)
{
    char *texts[] = {text_copy(r->u.audit.user), text_copy(r->u.audit.address),
                     text_copy(r->u.audit.action),
                     text_copy(r->u.audit.resource),
                     text_copy(r->u.audit.detail)};
    const struct audit_texts t = {.user = texts[0],
                                  .address = texts[1],
                                  .action = texts[2],
                                  .resource = texts[3],
                                  .detail = texts[4]};
    audit_add(&a->image->audit,
              r->u.audit.index == 0 ? a->index.v : r->u.audit.index,
              r->u.audit.at_ms, &t);
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        mem_free(texts[i]);
    }
}

static void apply_leader(const struct applying *a, const struct record *r)
{
    struct topic_node *node =
        image_find_topic_by_id(a->image, &r->u.leader.topic);
    if (node == NULL || r->u.leader.partition >= node->topic.n_partitions) {
        return; /* deleted meanwhile */
    }
    struct image_partition *p = &node->topic.partitions[r->u.leader.partition];
    if (r->u.leader.epoch < p->leader_epoch ||
        (r->u.leader.epoch == p->leader_epoch && p->leader >= 0)) {
        return; /* a term has one leader, and terms never go back */
    }
    p->leader = r->u.leader.leader;
    p->leader_epoch = r->u.leader.epoch;
    changed(a, IMAGE_LEADER, NULL, &node->topic, r->u.leader.partition);
}

/* The level only rises, whatever comes twice or late. */
static void apply_feature(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    bool found;
    int at = image_feature_place(image, r->u.feature.name, &found);
    bool is_level = text_is(r->u.feature.name, FEATURE_LEVEL);
    if ((!found && image->n_features == LIMIT_FEATURES) ||
        (is_level && r->u.feature.version < image->level)) {
        return;
    }
    if (!found) {
        image->features =
            mem_realloc(image->features, (size_t)(image->n_features + 1) *
                                             sizeof *image->features);
        memmove(&image->features[at + 1], &image->features[at],
                (size_t)(image->n_features - at) * sizeof *image->features);
        image->n_features++;
        image->features[at].name = text_copy(r->u.feature.name);
    }
    image->features[at].version = r->u.feature.version;
    image->features[at].epoch =
        r->u.feature.epoch == 0 ? a->index.v : r->u.feature.epoch;
    if (is_level) {
        image->level = r->u.feature.version;
    }
    changed(a, IMAGE_FEATURE, NULL, NULL, -1);
}

static void apply_mirror(const struct applying *a, const struct record *r)
{
    struct topic_node *node =
        image_find_topic_by_id(a->image, &r->u.mirror.topic);
    if (node != NULL) {
        node->topic.mirror = r->u.mirror.mirror;
        a->image->links.version++;
        changed(a, IMAGE_TOPIC_CONFIG, NULL, &node->topic, -1);
    }
}

static void apply_tier(const struct applying *a, const struct tier_record *r)
{
    if (r->kind == TIER_RECORD_SOURCES) {
        struct topic_node *node =
            image_find_topic_by_id(a->image, &r->u.lineage.topic);
        if (node != NULL) {
            node->topic.tier_sources = r->u.lineage.sources;
        }
        return;
    }
    if (r->kind != TIER_RECORD_TOPIC) {
        if (tier_state_apply(&a->image->tier, r)) {
            changed(a, IMAGE_BROKER_CONFIG, NULL, NULL, -1);
        }
        return;
    }
    struct topic_node *node = image_find_topic_by_id(a->image, &r->u.topic.id);
    if (node != NULL) {
        node->topic.tiered = r->u.topic.tiered;
        node->topic.tier_version =
            r->u.topic.version == 0 ? a->index.v : r->u.topic.version;
        changed(a, IMAGE_TOPIC_CONFIG, NULL, &node->topic, -1);
    }
}

static void apply_cluster(const struct applying *a, const struct uuid *cluster)
{
    bool disowned = !uuid_equal(&a->image->cluster, cluster) &&
                    tier_state_forked(&a->image->tier);
    if (!uuid_equal(&a->image->cluster, cluster) &&
        !uuid_is_zero(&a->image->registry.topic)) {
        /* A fork lacks the schemas that its original has added since. */
        a->image->registry.lineage = *cluster;
    }
    a->image->cluster = *cluster;
    changed(a, IMAGE_CLUSTER, NULL, NULL, -1);
    if (disowned) {
        changed(a, IMAGE_BROKER_CONFIG, NULL, NULL, -1);
    }
}

static void apply_topic_deleted(const struct applying *a, const struct uuid *id)
{
    struct topic_node *node = image_find_topic_by_id(a->image, id);
    if (node != NULL) {
        tier_state_topic_purged(&a->image->tier, &node->topic);
        topic_remove(a, node);
    }
}

static void request_drop_oldest(struct image *image)
{
    struct image_answer *oldest = image->requests;
    ASSERT(oldest != NULL && image->request_bytes >= oldest->size);
    HASH_DEL(image->requests, oldest);
    image->request_bytes -= oldest->size;
    mem_free(oldest->answer);
    mem_free(oldest);
}

static void apply_request(const struct applying *a, const struct record *r)
{
    struct image *image = a->image;
    struct image_answer *request;
    HASH_FIND(hh, image->requests, &r->u.request.id, sizeof r->u.request.id,
              request);
    if (request != NULL) {
        return;
    }
    request = mem_zalloc(sizeof *request);
    request->id = r->u.request.id;
    request->index.v =
        r->u.request.index == 0 ? a->index.v : r->u.request.index;
    request->size = r->u.request.size;
    request->answer = mem_alloc(request->size);
    if (request->size > 0) {
        memcpy(request->answer, r->u.request.answer, request->size);
    }
    HASH_ADD(hh, image->requests, id, sizeof request->id, request);
    image->request_bytes += request->size;
    while (HASH_COUNT(image->requests) > LIMIT_METADATA_REQUESTS ||
           image->request_bytes > LIMIT_METADATA_ANSWERS) {
        request_drop_oldest(image);
    }
}

static void apply_dump_begin(struct image *image)
{
    image->loading = true;
    for (int i = 0; i < image->n_topics + image->n_deleted; i++) {
        image_find_topic_by_id(image, &image->topics[i]->id)->stale = true;
    }
    for (int i = 0; i < image->n_brokers; i++) {
        image_find_broker(image, image->brokers[i]->node)->stale = true;
    }
    for (int i = 0; i < image->moves.n; i++) {
        reassignments_find(&image->moves, &image->moves.list[i]->id)->stale =
            true;
    }
    image_clear_lists(image);
}

static void tell_members(const struct applying *a)
{
    for (int i = 0; i < a->image->n_topics + a->image->n_deleted; i++) {
        const struct image_topic *topic = a->image->topics[i];
        struct partition_id id = {.topic = topic->id};
        for (; id.partition < topic->n_partitions; id.partition++) {
            if (topic->partitions[id.partition].members_index > 0 ||
                reassignments_find(&a->image->moves, &id) != NULL) {
                changed(a, IMAGE_MEMBERS, NULL, topic, id.partition);
            }
        }
    }
}

/* What the dump did not name is gone. */
static void apply_dump_end(const struct applying *a)
{
    struct image *image = a->image;
    for (int i = image->n_topics + image->n_deleted; i-- > 0;) {
        struct topic_node *node =
            image_find_topic_by_id(image, &image->topics[i]->id);
        if (node->stale) {
            topic_remove(a, node);
        }
    }
    for (int i = image->n_brokers; i-- > 0;) {
        struct broker_node *node =
            image_find_broker(image, image->brokers[i]->node);
        if (node->stale) {
            broker_remove(a, node);
        }
    }
    for (int i = image->moves.n; i-- > 0;) {
        struct reassignment_node *node =
            reassignments_find(&image->moves, &image->moves.list[i]->id);
        if (node->stale) {
            reassignments_drop(&image->moves, node);
        }
    }
    image->loading = false;
    tell_members(a);
    changed(a, IMAGE_BROKER_CONFIG, NULL, NULL, -1);
}

static void apply_uses(struct image *image, const struct record_uses *r)
{
    image->uses = r->uses;
    for (uint32_t i = 0; i < r->n; i++) {
        const struct topic_use_bound *bound = &r->bounds[i];
        struct topic_node *node = image_find_topic_by_id(image, &bound->topic);
        if (node != NULL && node->topic.used_until_ms < bound->until_ms) {
            node->topic.used_until_ms = bound->until_ms;
        }
    }
}

static void apply_record(const struct applying *a, struct record *r)
{
    struct image *image = a->image;
    if (r->type != RECORD_ACL || r->u.acl.there != a->acl_run->adds) {
        end_acl_run(a);
    }
    switch (r->type) {
        case RECORD_CLUSTER:
            apply_cluster(a, &r->u.cluster);
            break;
        case RECORD_BROKER:
            apply_broker(a, r);
            break;
        case RECORD_BROKER_LIVE:
            apply_broker_live(a, r);
            break;
        case RECORD_BROKER_LISTENERS:
        case RECORD_BROKER_DIRS:
            apply_broker_text(a, r);
            break;
        case RECORD_BROKER_GONE:
            apply_broker_gone(a, r);
            break;
        case RECORD_TOPIC:
        case RECORD_TOPIC_MEMBERS:
        case RECORD_TOPIC_WITH_HISTORY:
            apply_topic(a, r);
            break;
        case RECORD_TOPIC_HISTORY:
            apply_topic_history(a, &r->u.topic);
            break;
        case RECORD_TOPIC_DELETED:
            apply_topic_deleted(a, &r->u.topic.id);
            break;
        case RECORD_PARTITIONS:
            apply_partitions(a, r);
            break;
        case RECORD_TOPIC_CONFIG:
            apply_topic_config(a, r);
            break;
        case RECORD_BROKER_CONFIG:
            apply_broker_config(a, r);
            break;
        case RECORD_CONFIG:
        case RECORD_CREDENTIAL:
            apply_config(a, r);
            break;
        case RECORD_ACL:
            apply_acl(a, r);
            break;
        case RECORD_AUDIT:
            apply_audit(a, r);
            break;
        case RECORD_TOKEN:
            (void)tokens_set(&image->tokens, &r->u.token);
            break;
        case RECORD_TOKEN_GONE:
            tokens_remove(&image->tokens, r->u.token.id);
            break;
        case RECORD_LEADER:
            apply_leader(a, r);
            break;
        case RECORD_COUNTERS:
            if (r->u.counters.next_replica > image->next_replica) {
                image->next_replica = r->u.counters.next_replica;
            }
            if (r->u.counters.next_producer > image->next_producer) {
                image->next_producer = r->u.counters.next_producer;
            }
            break;
        case RECORD_REQUEST:
            apply_request(a, r);
            break;
        case RECORD_FEATURE:
            apply_feature(a, r);
            break;
        case RECORD_MOVE:
        case RECORD_ALONE:
            apply_move(a, r);
            break;
        case RECORD_MEMBERS:
            apply_members(a, r);
            break;
        case RECORD_JOINED:
            apply_joined(a, r);
            break;
        case RECORD_REPLACED:
            apply_replaced(a, r);
            break;
        case RECORD_LINK:
            link_set_put(&image->links, &r->u.link);
            break;
        case RECORD_LINK_GONE:
            link_set_remove(&image->links, &r->u.link.id);
            break;
        case RECORD_MIRROR:
            apply_mirror(a, r);
            break;
        case RECORD_PRODUCER_RANGES:
            image->links.producers = r->u.producers;
            break;
        case RECORD_REGISTRY:
            image->registry = r->u.registry;
            break;
        case RECORD_TOPIC_USES:
            apply_uses(image, &r->u.uses);
            break;
        case RECORD_ERA_END:
            replica_eras_end(&image->eras, r->u.era_end);
            break;
        case RECORD_TIER:
            apply_tier(a, r->u.tier);
            break;
        case RECORD_DUMP_BEGIN:
            apply_dump_begin(image);
            break;
        case RECORD_DUMP_END:
            apply_dump_end(a);
            break;
    }
}

/* Whether this release may apply it: its type, and the level that it sets. */
static enum err record_check(const struct image *image, const struct record *r)
{
    bool known = record_level(r->type) <= image->levels.newest &&
                 (r->type != RECORD_FEATURE ||
                  !text_is(r->u.feature.name, FEATURE_LEVEL) ||
                  levels_include(image->levels, r->u.feature.version));
    return known ? ERR_OK : ERR_UNSUPPORTED;
}

/* All of a batch is decoded before any of it is applied: damaged bytes leave
 * the image as it was. */
static enum err batch_check(const struct image *image, const uint8_t *batch,
                            size_t size)
{
    struct reader r;
    enum err e = record_batch_open(&r, batch, size);
    while (e == ERR_OK && r.left > 0) {
        struct record record;
        e = record_next(&r, &record);
        if (e == ERR_OK) {
            e = record_check(image, &record);
            record_free(&record);
        }
    }
    return e;
}

/* The frequent records, which a restarted broker can do without until it has
 * caught up. Any other may replace a secret that the last snapshot holds, or be
 * needed to reach the other brokers. */
static bool may_stay_in_log(enum record_type type)
{
    switch ((int)type) {
        case RECORD_TOPIC:
        case RECORD_TOPIC_MEMBERS:
        case RECORD_TOPIC_DELETED:
        case RECORD_TOPIC_HISTORY:
        case RECORD_TOPIC_CONFIG:
        case RECORD_PARTITIONS:
        case RECORD_LEADER:
        case RECORD_MOVE:
        case RECORD_MEMBERS:
        case RECORD_BROKER_LIVE:
        case RECORD_COUNTERS:
        case RECORD_PRODUCER_RANGES:
        case RECORD_REQUEST:
        case RECORD_AUDIT:
        case RECORD_TOPIC_USES:
            return true;
        default:
            return false;
    }
}

enum err image_apply(struct image *image, log_index index,
                     const uint8_t *record, size_t size,
                     image_change_fn changed_fn, void *arg)
{
    ASSERT(index.v >= image->version.v);
    enum err e = batch_check(image, record, size);
    if (e != ERR_OK) {
        return e;
    }
    image->version = index;
    struct acl_run acl_run = {0};
    const struct applying a = {image, index, changed_fn, arg, &acl_run};
    struct reader r;
    e = record_batch_open(&r, record, size);
    while (e == ERR_OK && r.left > 0) {
        struct record one;
        e = record_next(&r, &one);
        ASSERT(e == ERR_OK);
        if (one.type != RECORD_TOPIC_USES) {
            image->content_version = index;
        }
        apply_record(&a, &one);
        if (!may_stay_in_log(one.type)) {
            image->urgent_version = index;
        }
        record_free(&one);
    }
    end_acl_run(&a);
    image_check(image);
    return e;
}
