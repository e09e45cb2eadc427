/* Invariants of an image, which hold whatever records were applied. */
#include "base/assert.h"
#include "metadata/image/features.h"
#include "metadata/image/image_impl.h"
#include "metadata/limits.h"

/* Whether the replica id was issued. Also accepts UINT64_MAX, which corrupt
 * input can produce. */
static bool is_issued(const struct image *image, replica_id id)
{
    return id < image->next_replica || id == UINT64_MAX;
}

static void check_configs(const struct image_config *configs, int n)
{
    for (int i = 0; i < n; i++) {
        ASSERT(configs[i].name != NULL && configs[i].value != NULL);
        ASSERT(i == 0 || strcmp(configs[i - 1].name, configs[i].name) <= 0);
    }
}

static void check_partition(const struct image *image,
                            const struct image_partition *p)
{
    ASSERT(p->n_replicas > 0 && p->n_replicas <= GROUP_REPLICAS_MAX);
    ASSERT(p->leader >= -1 && p->leader_epoch >= 0);
    ASSERT(p->members_term >= 0);
    for (int i = 0; i < p->n_replicas; i++) {
        ASSERT(is_issued(image, p->replicas[i].id));
        for (int k = 0; k < i; k++) {
            ASSERT(p->replicas[k].node != p->replicas[i].node);
            ASSERT(p->replicas[k].id != p->replicas[i].id);
        }
    }
}

static void check_topics(const struct image *image)
{
    for (int i = 0; i < image->n_topics + image->n_deleted; i++) {
        const struct image_topic *t = image->topics[i];
        const struct topic_node *node = image_find_topic_by_id(image, &t->id);
        ASSERT(node != NULL && &node->topic == t);
        bool live = i < image->n_topics;
        ASSERT(live != topic_is_deleted(t));
        ASSERT(live ==
               (image_find_topic(image, t->name, strlen(t->name)) == node));
        ASSERT(i == 0 || !live ||
               strcmp(image->topics[i - 1]->name, t->name) < 0);
        ASSERT(!node->stale || image->loading);
        ASSERT(t->n_partitions > 0 &&
               t->n_partitions <= LIMIT_TOPIC_PARTITIONS);
        ASSERT(t->n_configs <= LIMIT_TOPIC_CONFIGS);
        check_configs(t->configs, t->n_configs);
        for (int32_t k = 0; k < t->n_partitions; k++) {
            check_partition(image, &t->partitions[k]);
        }
    }
}

static void check_brokers(const struct image *image)
{
    for (int i = 0; i < image->n_brokers; i++) {
        const struct image_broker *b = image->brokers[i];
        const struct broker_node *node = image_find_broker(image, b->node);
        ASSERT(node != NULL && &node->broker == b);
        ASSERT(i == 0 || image->brokers[i - 1]->node < b->node);
        ASSERT(!node->stale || image->loading);
        ASSERT(b->node >= 0 && b->host != NULL && b->peer_address != NULL);
    }
    for (int i = 0; i < image->n_joined; i++) {
        ASSERT(is_issued(image, image->joined[i].replica));
        ASSERT(image_joined(image, image->joined[i].node) == &image->joined[i]);
    }
}

/* Checks the reassignments, each of which must belong to a stored topic. */
static void check_moves(const struct image *image)
{
    for (int i = 0; i < image->moves.n; i++) {
        const struct image_move *move = image->moves.list[i];
        const struct reassignment_node *node =
            reassignments_find(&image->moves, &move->id);
        const struct image_topic *topic =
            image_stored_topic(image, &move->id.topic);
        ASSERT(node != NULL && &node->move == move && node->at == i);
        ASSERT(!node->stale || image->loading);
        ASSERT(topic != NULL && move->id.partition < topic->n_partitions);
        ASSERT(move->n_given >= 0 && move->n_given <= GROUP_REPLICAS_MAX);
        ASSERT(IMPLIES(move->alone == 0, move->alone_term == 0));
    }
}

static void check_settings(const struct image *image)
{
    for (int i = 0; i < image->n_configs; i++) {
        const struct node_configs *of = &image->configs[i];
        ASSERT(i == 0 || of[-1].node < of->node);
        check_configs(of->configs, of->n_configs);
    }
    for (int i = 0; i < image->n_resources; i++) {
        const struct image_resource *r = &image->resources[i];
        ASSERT(r->n_configs > 0); /* an empty resource is removed */
        ASSERT(i == 0 || r[-1].scope < r->scope ||
               (r[-1].scope == r->scope && strcmp(r[-1].name, r->name) < 0));
        check_configs(r->configs, r->n_configs);
    }
}

/* Asserts that the features are sorted, and that FEATURE_LEVEL matches
 * image->level. */
static void check_features(const struct image *image)
{
    unsigned level = 0;
    for (int i = 0; i < image->n_features; i++) {
        const struct image_feature *f = &image->features[i];
        ASSERT(i == 0 || strcmp(f[-1].name, f->name) < 0);
        level = strcmp(f->name, FEATURE_LEVEL) == 0 ? f->version : level;
    }
    ASSERT(image->loading || level == image->level);
}

static void check_requests(const struct image *image)
{
    size_t bytes = 0;
    const struct image_answer *next;
    for (const struct image_answer *a = image->requests; a != NULL; a = next) {
        next = a->hh.next;
        bytes += a->size;
    }
    ASSERT(image->request_bytes == bytes);
}

static void check_tokens(const struct tokens *tokens)
{
    size_t bytes = 0;
    ASSERT(tokens->n <= tokens->capacity);
    for (int i = 0; i < tokens->n; i++) {
        const struct token *t = &tokens->list[i];
        ASSERT(t->id != NULL && t->owner != NULL && t->requester != NULL);
        ASSERT(t->scram[0] != NULL && t->scram[1] != NULL);
        ASSERT(t->n_renewers <= LIMIT_TOKEN_RENEWERS);
        ASSERT(i == 0 || strcmp(t[-1].id, t->id) < 0);
        bytes += token_bytes(t);
    }
    ASSERT(tokens->bytes == bytes);
}

static void check_audit(const struct audit *audit)
{
    size_t n = 0, bytes = 0;
    for (const struct audit_event *e = audit->list; e != NULL; e = e->next) {
        n++;
        bytes += e->bytes;
    }
    ASSERT((size_t)audit->n == n);
    ASSERT(audit->bytes == bytes);
    for (int i = 0; i < AUDIT_CLASS_COUNT; i++) {
        n -= (size_t)audit->classes[i].n;
    }
    ASSERT(n == 0);
    /* The newest event is kept even if it exceeds the limit. */
    ASSERT(bytes <= LIMIT_AUDIT_BYTES || audit->n == 1);
}

void image_check(const struct image *image)
{
    ASSERT(HASH_CNT(by_name, image->by_name) == (unsigned)image->n_topics);
    ASSERT(HASH_CNT(by_id, image->by_id) ==
           (unsigned)(image->n_topics + image->n_deleted));
    ASSERT(HASH_COUNT(image->brokers_by_node) == (unsigned)image->n_brokers);
    ASSERT(HASH_COUNT(image->requests) <= LIMIT_METADATA_REQUESTS);
    ASSERT(image->request_bytes <= LIMIT_METADATA_ANSWERS);
    ASSERT(image->n_topics + image->n_deleted <= image->topics_capacity);
    ASSERT(image->n_brokers <= image->brokers_capacity);
    ASSERT(image->moves.n <= image->moves.capacity);
    ASSERT(image->n_features <= LIMIT_FEATURES);
    ASSERT(image->n_joined <= LIMIT_JOINED);
    ASSERT(image->n_resources <= LIMIT_CONFIG_RESOURCES);
    ASSERT(image->audit.n <= LIMIT_AUDIT_EVENTS);
    ASSERT(image->audit.classes[AUDIT_CLASS_REPORTED].n <=
           LIMIT_AUDIT_REPORTED);
    ASSERT(image->tokens.n <= LIMIT_TOKENS);
    ASSERT((image->audit.n == 0) == (image->audit.list == NULL));
    ASSERT(image->acls.n <= LIMIT_ACLS);
    ASSERT(image->next_replica > 0);
    ASSERT(image->next_producer <= INT64_MAX);
    ASSERT(image->level <= image->levels.newest);
    if (assert_is_thorough()) {
        check_topics(image);
        check_brokers(image);
        check_moves(image);
        check_settings(image);
        check_features(image);
        check_requests(image);
        check_tokens(&image->tokens);
        check_audit(&image->audit);
        acls_check(&image->acls);
    }
}
