/* Converts a group and its members between the classic and the consumer
 * protocol. The conversion is one batch, so no coordinator ever loads a
 * half-converted group.
 *
 * After an upgrade, members keep their partitions, and their generation becomes
 * their epoch. After a downgrade, the group's record names no leader, so the
 * coordinator that replays it makes all members rejoin. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "coordinator/classic_assignment.h"
#include "coordinator/consumer/consumer.h"
#include "schema/consumer_protocol.h"

/* ---- classic subscriptions and assignments ------------------------------- */
/* Reads the version, capped at the newest known version. Newer versions only
 * append fields. */
static int version_of(struct wire_reader *r, const struct codec_message *m)
{
    int16_t version = wire_read_i16(r);
    return version > m->last ? m->last : version;
}

/* Adds a topic's partitions, unless the topic was deleted. Returns their
 * number. */
static int add_shares(const struct image *image, struct share *out,
                      struct wire_str topic, const int32_t *partitions, int n,
                      int32_t epoch)
{
    const struct image_topic *t =
        topic.n <= 0 ? NULL : image_topic(image, topic.p, (size_t)topic.n);
    for (int i = 0; i < n && t != NULL; i++) {
        out[i] = (struct share){
            .topic = t->id, .partition = partitions[i], .epoch = epoch};
    }
    return t == NULL ? 0 : n;
}

/* Sorts and removes duplicates. */
static struct shares sort_unique(struct share *list, int n)
{
    int kept = 0;
    if (n > 0) {
        qsort(list, (size_t)n, sizeof *list, share_compare);
    }
    for (int i = 0; i < n; i++) {
        if (kept == 0 || share_compare(&list[kept - 1], &list[i]) != 0) {
            list[kept++] = list[i];
        }
    }
    return (struct shares){kept, list};
}

bool migrate_read_subscription(struct arena *a, const struct image *image,
                               struct wire_bytes metadata,
                               struct classic_subscription *out)
{
    struct consumer_protocol_subscription s;
    struct wire_reader r;
    wire_reader_init(&r, metadata.p, metadata.n < 0 ? 0 : (size_t)metadata.n);
    int version = version_of(&r, &consumer_protocol_subscription_message);
    if (r.err != ERR_OK || version < 0) {
        return false;
    }
    consumer_protocol_subscription_decode(&r, version, a, &s);
    if (r.err != ERR_OK) {
        return false;
    }
    size_t n = 0;
    for (int i = 0; i < s.n_owned_partitions; i++) {
        n += (size_t)s.owned_partitions[i].n_partitions;
    }
    struct share *owned = arena_array(a, n + 1, sizeof *owned);
    int n_owned = 0;
    for (int i = 0; i < s.n_owned_partitions; i++) {
        n_owned +=
            add_shares(image, owned + n_owned, s.owned_partitions[i].topic,
                       s.owned_partitions[i].partitions,
                       s.owned_partitions[i].n_partitions, 0);
    }
    if (s.n_topics > 0) {
        qsort(s.topics, (size_t)s.n_topics, sizeof *s.topics, text_compare);
    }
    *out = (struct classic_subscription){.rack_id = s.rack_id,
                                         .n_topics = s.n_topics,
                                         .topics = s.topics,
                                         .owned = sort_unique(owned, n_owned)};
    return true;
}

static bool read_assignment(struct arena *a, const struct image *image,
                            struct wire_bytes b, struct shares *out)
{
    struct consumer_protocol_assignment s = {0};
    struct wire_reader r;
    *out = (struct shares){0};
    if (b.n <= 0) {
        return true; /* the member has no assignment yet */
    }
    wire_reader_init(&r, b.p, (size_t)b.n);
    int version = version_of(&r, &consumer_protocol_assignment_message);
    if (r.err != ERR_OK || version < 0) {
        return false;
    }
    consumer_protocol_assignment_decode(&r, version, a, &s);
    if (r.err != ERR_OK) {
        return false;
    }
    size_t n = 0;
    for (int i = 0; i < s.n_assigned_partitions; i++) {
        n += (size_t)s.assigned_partitions[i].n_partitions;
    }
    struct share *list = arena_array(a, n + 1, sizeof *list);
    int n_list = 0;
    for (int i = 0; i < s.n_assigned_partitions; i++) {
        n_list +=
            add_shares(image, list + n_list, s.assigned_partitions[i].topic,
                       s.assigned_partitions[i].partitions,
                       s.assigned_partitions[i].n_partitions, 0);
    }
    *out = sort_unique(list, n_list);
    return true;
}

struct wire_bytes migrate_assignment(struct arena *a, const struct image *image,
                                     const struct consumer_member *m)
{
    const struct shares *has = &m->current.assigned;
    struct consumer_protocol_assignment s = {
        .assigned_partitions =
            arena_array(a, (size_t)has->n + 1, sizeof *s.assigned_partitions),
        .user_data = {.n = -1}};
    int32_t *numbers = arena_array(a, (size_t)has->n + 1, sizeof *numbers);
    struct wire_reader r;
    struct wire_writer w;
    for (int i = 0; i < has->n; i++) {
        const struct share *one = &has->list[i];
        const struct image_topic *t = image_topic_by_id(image, &one->topic);
        if (t == NULL) {
            continue; /* the topic was deleted */
        }
        numbers[i] = one->partition;
        if (i > 0 && s.n_assigned_partitions > 0 &&
            uuid_equal(&one[-1].topic, &one->topic)) {
            s.assigned_partitions[s.n_assigned_partitions - 1].n_partitions++;
            continue;
        }
        s.assigned_partitions[s.n_assigned_partitions++] =
            (struct consumer_protocol_assignment_assigned_partition){
                .topic = wire_str_of(t->name),
                .partitions = &numbers[i],
                .n_partitions = 1};
    }
    ASSERT(consumer_is_classic(m));
    const struct wire_bytes *said = &m->subscription.protocols[0].metadata;
    wire_reader_init(&r, said->p, (size_t)said->n);
    int version = version_of(&r, &consumer_protocol_assignment_message);
    version = r.err != ERR_OK || version < 0 ? 0 : version;
    wire_writer_init(&w, 0);
    wire_write_i16(&w, (int16_t)version);
    consumer_protocol_assignment_encode(&w, &s, version);
    struct wire_bytes out = {.p = NULL, .n = (int32_t)w.size};
    uint8_t *bytes = arena_alloc(a, w.size);
    wire_writer_copy(&w, bytes);
    wire_writer_free(&w);
    out.p = bytes;
    return out;
}

/* ---- one write ----------------------------------------------------------- */
struct migration {
    struct replicated_write write;
    struct bytes group;
};

static void migrated(struct replicated_write *w, void *state)
{
    struct migration *m = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, bytes_text(&m->group));
    if (classic_members_handles(g)) {
        consumer_live(g->consumer);
    } else if (g != NULL) {
        g->stays = w->error == KAFKA_MESSAGE_TOO_LARGE ||
                   w->error == KAFKA_INCONSISTENT_GROUP_PROTOCOL;
    }
    if (w->error != KAFKA_NONE) {
        log_warn("coordinator",
                 "cannot migrate a consumer group between the classic and "
                 "consumer protocols; it keeps its protocol group=%s error=%s",
                 LOG_VALUE(m->group.p), kafka_error_name((int16_t)w->error));
    }
    bytes_free(&m->group);
    mem_free(m);
}

static void migrate(struct classic_group *g,
                    enum kafka_error (*decide)(struct replicated_write *w,
                                               const void *state))
{
    struct migration *m = mem_zalloc(sizeof *m);
    bytes_set(&m->group, g->id.p, g->id.n);
    m->write =
        (struct replicated_write){.decide = decide, .done = migrated, .arg = m};
    replicated_write(g->owner->c->log, g->owner->index, &m->write);
}

static const struct classic_group *group_of(const struct replicated_write *w,
                                            const void *state)
{
    const struct migration *m = w->arg;
    return classic_group_find(state, bytes_text(&m->group));
}

/* ---- upgrade ------------------------------------------------------------- */
/* Whether a custom assignor passes data to the members, which a consumer group
 * cannot do. Some clients' built-in assignors also attach data, but only to
 * repeat the member's subscription or previous assignment. */
static bool needs_user_data(const struct classic_group *g)
{
    if (bytes_is(&g->protocol, TEXT("sticky")) ||
        bytes_is(&g->protocol, TEXT("cooperative-sticky")) ||
        bytes_is(&g->protocol, TEXT("range")) ||
        bytes_is(&g->protocol, TEXT("roundrobin"))) {
        return false;
    }
    bool found = false;
    for (const struct group_member *m = g->members; m != NULL && !found;
         m = m->hh.next) {
        struct arena a;
        arena_init(&a, CLASSIC_ASSIGNMENT_BYTES_MAX);
        found =
            classic_assignment(bytes_blob(&m->assignment), &a).user_data.n > 0;
        arena_free(&a);
    }
    return found;
}

static bool may_upgrade(const struct classic_group *g)
{
    uint32_t most = consumer_size_max(g->owner->c);
    return g->owner->c->options.groups_upgrade && g->state != GROUP_EMPTY &&
           !g->stays && bytes_is(&g->protocol_type, TEXT("consumer")) &&
           HASH_COUNT(g->members) <= most && !needs_user_data(g);
}

/* The member's partitions: its last assignment, or those that it reported as
 * owned if it has rejoined since or that assignment was never delivered. */
static bool owned_partitions(struct arena *a, const struct group_member *m,
                             const struct classic_subscription *s,
                             struct shares *out)
{
    const struct classic_group *g = m->group;
    if (m->join != NULL || !g->told) {
        *out = s->owned;
        return true;
    }
    return read_assignment(a, g->owner->c->options.image,
                           bytes_blob(&m->assignment), out);
}

static bool put_member(struct arena *a, struct batch_builder *b, int64_t now,
                       const struct group_member *m)
{
    const struct classic_group *g = m->group;
    /* Use the epoch that the client knows. It differs from the group's
     * generation if the client has not rejoined since the last downgrade. */
    int32_t epoch = m->since > 0 ? m->since : g->generation;
    struct classic_subscription said;
    struct shares has;
    struct coordinator_protocol *protocols =
        arena_array(a, (size_t)m->n_protocols, sizeof *protocols);
    for (int i = 0; i < m->n_protocols; i++) {
        protocols[i].name = bytes_text(&m->protocols[i].name);
        protocols[i].metadata = bytes_blob(&m->protocols[i].metadata);
    }
    if (!migrate_read_subscription(a, g->owner->c->options.image,
                                   protocols[0].metadata, &said) ||
        !owned_partitions(a, m, &said, &has)) {
        return false;
    }
    for (int i = 0; i < has.n; i++) {
        ((struct share *)(uintptr_t)has.list)[i].epoch = epoch;
    }
    struct consumer_subscription s = {
        .instance_id = bytes_text(&m->instance_id),
        .rack_id = said.rack_id,
        .client_id = bytes_text(&m->client_id),
        .client_host = bytes_text(&m->client_host),
        .regex = WIRE_NULL_STR,
        .assignor = WIRE_NULL_STR,
        .rebalance_timeout_ms = m->rebalance_timeout_ms,
        .n_topics = said.n_topics,
        .topics = said.topics,
        .session_timeout_ms = m->session_timeout_ms,
        .n_protocols = m->n_protocols,
        .protocols = protocols,
    };
    struct consumer_current current = {.epoch = epoch,
                                       .previous_epoch = epoch,
                                       .phase = CONSUMER_STABLE,
                                       .assigned = has};
    struct wire_str group = bytes_text(&g->id), id = bytes_text(&m->id);
    consumer_put_subscription(b, now, group, id, &s);
    consumer_put_target(b, now, group, id, has);
    consumer_put_current(b, now, group, id, &current);
    return true;
}

static enum kafka_error upgrade_decide(struct replicated_write *w,
                                       const void *state)
{
    const struct classic_group *g = group_of(w, state);
    if (g == NULL || !may_upgrade(g)) {
        /* Skip the upgrade, because the group has changed since it was
         * requested. */
        return KAFKA_NONE;
    }
    struct arena a;
    struct group_record gone = {.group_id = bytes_text(&g->id)};
    struct batch_builder *b = replicated_records(w);
    int64_t now = env_wall_ms(classic_group_env(g));
    bool fine = true;
    arena_init(&a, 0);
    records_add_group(b, now, &gone, true);
    for (const struct group_member *m = g->members; m != NULL && fine;
         m = m->hh.next) {
        fine = put_member(&a, b, now, m);
    }
    consumer_put_target_epoch(b, now, gone.group_id, g->generation);
    /* Write the consumer group record last, because replaying it ends the
     * classic group. */
    consumer_put_group(b, now, gone.group_id, g->generation, 0);
    arena_free(&a);
    return fine ? KAFKA_NONE : KAFKA_INCONSISTENT_GROUP_PROTOCOL;
}

bool migrate_up(struct classic_group *g)
{
    if (!may_upgrade(g)) {
        return false;
    }
    log_info("coordinator",
             "upgrading a classic group to the consumer protocol group=%s "
             "members=%u",
             LOG_VALUE(g->id.p), HASH_COUNT(g->members));
    migrate(g, upgrade_decide);
    return true;
}

/* ---- downgrade ----------------------------------------------------------- */
static bool may_downgrade(const struct classic_group *g)
{
    return g->owner->c->options.groups_downgrade &&
           classic_members_handles(g) &&
           g->consumer->n_classic == HASH_COUNT(g->consumer->members);
}

/* A protocol that all members support. JoinGroup rejects a member that would
 * leave no common protocol. */
static struct wire_str common_protocol(const struct consumer_group *cg)
{
    const struct consumer_subscription *s = &cg->members->subscription;
    for (int i = 0; i < s->n_protocols; i++) {
        const struct coordinator_join as = {.n_protocols = 1,
                                            .protocols = &s->protocols[i]};
        if (classic_members_supports(cg, &as, NULL)) {
            return s->protocols[i].name;
        }
    }
    return WIRE_NULL_STR;
}

static struct wire_bytes metadata_of(const struct consumer_member *m,
                                     struct wire_str protocol)
{
    const struct consumer_subscription *s = &m->subscription;
    int i = 0;
    while (i < s->n_protocols - 1 &&
           !text_equal(s->protocols[i].name, protocol)) {
        i++;
    }
    return s->protocols[i].metadata;
}

static void put_classic(struct arena *a, struct batch_builder *b, int64_t now,
                        const struct classic_group *g, struct wire_str protocol)
{
    const struct consumer_group *cg = g->consumer;
    ASSERT(protocol.n >= 0 && cg->n_classic == HASH_COUNT(cg->members));
    struct group_record_member *members =
        arena_array(a, HASH_COUNT(cg->members), sizeof *members);
    int n = 0;
    for (const struct consumer_member *m = cg->members; m != NULL;
         m = m->hh.next) {
        const struct consumer_subscription *s = &m->subscription;
        members[n++] = (struct group_record_member){
            .member_id = bytes_text(&m->id),
            .instance_id = s->instance_id,
            .client_id = s->client_id,
            .client_host = s->client_host,
            .session_timeout_ms = s->session_timeout_ms,
            .rebalance_timeout_ms = s->rebalance_timeout_ms,
            .subscription = metadata_of(m, protocol),
            .assignment = migrate_assignment(a, g->owner->c->options.image, m),
        };
    }
    struct group_record r = {
        .group_id = bytes_text(&g->id),
        .protocol_type = TEXT("consumer"),
        .protocol = protocol,
        .leader = WIRE_NULL_STR,
        /* A new generation makes all members rejoin. */
        .generation = cg->epoch + 1,
        .timestamp_ms = now,
        .n_members = n,
        .members = members,
    };
    records_add_group(b, now, &r, false);
}

static enum kafka_error downgrade_decide(struct replicated_write *w,
                                         const void *state)
{
    const struct classic_group *g = group_of(w, state);
    struct wire_str protocol = g != NULL && may_downgrade(g)
                                   ? common_protocol(g->consumer)
                                   : WIRE_NULL_STR;
    if (protocol.n < 0) {
        return KAFKA_NONE;
    }
    struct arena a;
    struct batch_builder *b = replicated_records(w);
    int64_t now = env_wall_ms(classic_group_env(g));
    arena_init(&a, 0);
    put_classic(&a, b, now, g, protocol);
    for (const struct consumer_member *m = g->consumer->members; m != NULL;
         m = m->hh.next) {
        consumer_forget_member(b, now, bytes_text(&g->id), bytes_text(&m->id));
    }
    consumer_forget_group(b, now, bytes_text(&g->id));
    arena_free(&a);
    return KAFKA_NONE;
}

void migrate_down(struct classic_group *g)
{
    if (may_downgrade(g)) {
        log_info("coordinator",
                 "downgrading a consumer group to the classic protocol "
                 "group=%s members=%u",
                 LOG_VALUE(g->id.p), HASH_COUNT(g->consumer->members));
        migrate(g, downgrade_decide);
    }
}
