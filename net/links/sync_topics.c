/* Compares the source's topics with the local ones: creates and grows mirrors,
 * finds deleted and recreated sources and name collisions, and fails back. */
#include <stdio.h>

#include "base/assert.h"
#include "client/leaders.h"
#include "metadata/controller/dedicated_controllers.h"
#include "metadata/registry/registry_topic.h"
#include "net/links/sync_impl.h"

#define CLUSTER_ID_MAX 200
/* No further topic is added to a change that has this many new partitions. */
#define BATCH_PARTITIONS 1000
#define SAFE_REPLICAS 3
/* Bytes of a list of names that count as one unit of round.work. */
#define NAME_BYTES_PER_WORK 1024

#define REBUILD_OR_EXCLUDE                                                   \
    "Exclude the topic from the link, or rebuild it, which keeps the local " \
    "topic under another name."

/* ---- the source ---------------------------------------------------------- */
static void on_metadata(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    s->metadata = call->response;
    s->metadata_version = call->source.version;
    if (s->metadata == NULL) {
        survey_fail(s, "%s", call->why);
    } else if (s->metadata->n_brokers < 1 ||
               s->metadata->n_brokers > LIMIT_CLIENT_BROKERS) {
        survey_fail(s, "The source lists %d brokers. It may still be starting.",
                    s->metadata->n_brokers);
    }
}

bool stage_read_metadata(struct round *round)
{
    static const struct metadata_request all = {.n_topics = -1};
    struct round_call *call = round_call_new(round, on_metadata, NULL);
    call->keep = true;
    round_send_source(call, KAFKA_ANY_BROKER, API_METADATA, 4, 12, &all);
    return false;
}

/* Records the source's cluster id in the link. Repeats until the image has an
 * id, because another broker may record a different id first. */
bool stage_pin_source(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    char *id =
        checked_cstr(&round->arena, s->metadata->cluster_id, CLUSTER_ID_MAX);
    char own[UUID_TEXT_SIZE];
    uuid_format(image_cluster_id(survey_image(s)), own);
    if (link == NULL) {
        return false;
    }
    if (id == NULL || id[0] == '\0' ||
        strcmp(survey_text(s, "%s", id), id) != 0) {
        survey_fail(s, "The source reports no valid cluster id.");
    } else if (strcmp(id, own) == 0) {
        survey_fail(s,
                    "The source is this cluster itself. Correct the link's "
                    "bootstrap.servers.");
    } else if (link->source_cluster[0] == '\0') {
        survey_change_link(
            s, (struct link_change){.action = LINK_PIN, .source_cluster = id});
        return true;
    } else if (strcmp(id, link->source_cluster) != 0) {
        survey_fail(
            s,
            "The source has the cluster id %s, but the link was created for "
            "%s. Correct its bootstrap.servers, or fail over.",
            id, link->source_cluster);
    }
    return false;
}

/* ---- selection ----------------------------------------------------------- */
static bool is_of_link(const struct survey *s, const struct image_topic *local)
{
    return local != NULL && uuid_equal(&local->mirror.link, &s->task->id);
}

static void take_leaders(struct survey *s, struct sync_topic *t,
                         const struct metadata_response_topic *source)
{
    for (int i = 0; i < t->n_source; i++) {
        const struct metadata_response_partition *p = &source->partitions[i];
        if (p->partition_index >= 0 && p->partition_index < t->n_source) {
            t->partitions[p->partition_index].source_leader =
                kafka_leader(s->metadata, p);
            /* Ignore the leader epoch before Metadata v9 (Kafka 2.4), because
             * older brokers may report stale epochs. */
            t->partitions[p->partition_index].source_epoch =
                s->metadata_version >= 9 ? p->leader_epoch : -1;
        }
    }
}

static void recall_source_ends(const struct survey *s, struct sync_topic *t)
{
    const struct sync_topic *old =
        survey_find(s->task->report, wire_str_of(t->name));
    if (old == NULL || !uuid_equal(&old->id, &t->id)) {
        return;
    }
    for (int i = 0; i < old->n_local && i < t->n_local; i++) {
        t->partitions[i].source_end = old->partitions[i].source_end;
        t->partitions[i].source_seen_ms = old->partitions[i].source_seen_ms;
    }
}

static void follow_source(struct survey *s, struct sync_topic *t,
                          const struct uuid *source_id)
{
    t->next = plan_mirror(t->mirror, source_id);
    s->promotes = s->promotes || t->mirror.state == MIRROR_DRAINING;
    recall_source_ends(s, t);
    if (mirror_is_faulted(&t->next)) {
        topic_notice(s, t, "%s", link_fault_text(&t->next));
    } else if (t->next.state != MIRROR_PAUSED) {
        t->role = TOPIC_MIRROR;
    }
}

static void assign_role(struct survey *s, const struct image_link *link,
                        struct sync_topic *t, const struct image_topic *local)
{
    if (local == NULL) {
        t->role = TOPIC_NEW;
    } else if (is_of_link(s, local)) {
        follow_source(s, t, &t->source_id);
    } else if (mirror_is_read_only(local->mirror.state) ||
               mirror_is_ending(local->mirror.state)) {
        topic_notice(
            s, t,
            "Not mirrored: another link or a restore is writing a topic "
            "of this name. Exclude the topic from this link.");
    } else if (image_registry_owns(survey_image(s), local)) {
        topic_notice(s, t,
                     "Not mirrored: this cluster's schema registry owns the "
                     "topic, so mirrored records may name other schemas than "
                     "its own. To mirror it, run `flotilla schema release`.");
    } else if (link_setting_bool(link, "failback") && !local->internal) {
        t->role = TOPIC_FAILBACK;
    } else {
        topic_notice(s, t,
                     "Not mirrored: a topic of this name already "
                     "exists. " REBUILD_OR_EXCLUDE);
    }
}

static bool is_deleted(struct survey *s, const struct image_link *link,
                       const char *name)
{
    s->round.work += (int)(strlen(link_setting(link, LINK_DELETED_TOPICS)) /
                           NAME_BYTES_PER_WORK);
    return link_topic_was_deleted(link, name);
}

static void note_missing_schemas(struct survey *s,
                                 const struct image_topic *local,
                                 const char *name)
{
    if ((local == NULL || local->mirror.state == MIRROR_NONE) &&
        topic_holds_schemas(broker_static_config(s->round.shard->broker),
                            name)) {
        survey_notice(
            s, false, "topic", wire_str_of(name),
            "Not mirrored: the link leaves out the schemas of the source's "
            "registry. "
            "Records that use them cannot be decoded without that registry. "
            "Add the topic with `flotilla link update --topics`.");
    }
}

static void select_topic(struct survey *s, const struct image_link *link,
                         const struct metadata_response_topic *source)
{
    char name[TOPIC_NAME_MAX + 1];
    snprintf(name, sizeof name, "%.*s", source->name.n, source->name.p);
    const struct image_topic *local =
        image_topic(survey_image(s), name, strlen(name));
    if (is_of_link(s, local)
            ? !mirror_follows_link(local->mirror.state)
            : !survey_selects(s, &s->topic_filter, source->name) ||
                  is_deleted(s, link, name)) {
        note_missing_schemas(s, local, name);
        return;
    }
    bool usable = source->error_code == KAFKA_NONE &&
                  source->n_partitions > 0 &&
                  source->n_partitions <= LIMIT_TOPIC_PARTITIONS;
    struct sync_topic *t =
        survey_add(s, name, local, usable ? source->n_partitions : 0);
    t->source_id = source->topic_id;
    if (!usable) {
        topic_notice(s, t,
                     "Not synced: the source reports the error %s and %d "
                     "partitions. A mirror has 1 to %d.",
                     kafka_error_name(source->error_code), source->n_partitions,
                     LIMIT_TOPIC_PARTITIONS);
        return;
    }
    take_leaders(s, t, source);
    assign_role(s, link, t, local);
}

/* Adds a notice if a partition of the source's __consumer_offsets is offline,
 * because no broker lists that partition's groups. */
static void check_coordinators(struct survey *s,
                               const struct metadata_response_topic *offsets)
{
    for (int i = 0; i < offsets->n_partitions; i++) {
        if (kafka_leader(s->metadata, &offsets->partitions[i]) < 0) {
            s->incomplete = true;
            survey_notice(s, true, "groups", WIRE_NULL_STR,
                          "Some groups have no coordinator on the source.");
            return;
        }
    }
}

bool stage_select_topics(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    if (link == NULL || round->cursor >= s->metadata->n_topics) {
        return false;
    }
    const struct metadata_response_topic *source =
        &s->metadata->topics[round->cursor++];
    struct wire_str name = source->name;
    if (wire_str_is(name, "__consumer_offsets")) {
        check_coordinators(s, source);
    } else if (!source->is_internal && name.n > 0 &&
               topic_name_is_valid(name.p, (size_t)name.n) &&
               survey_find(s, name) == NULL) {
        schemas_note_source_topic(s, source);
        select_topic(s, link, source);
    }
    return true;
}

static void on_unlisted(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_topic *t = call->item;
    const struct metadata_response *r = call->response;
    if (r == NULL || r->n_topics != 1) {
        survey_fail(s, "%s",
                    r == NULL
                        ? call->why
                        : "The source's Metadata response omitted a topic.");
    } else if (r->topics->error_code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION) {
        follow_source(s, t, NULL);
    } else {
        follow_source(s, t, &t->mirror.source_topic);
        t->role = TOPIC_IGNORED;
        s->incomplete = true;
        topic_notice(s, t,
                     "Not synced: the source does not list it (%s). The link's "
                     "user needs Describe on it.",
                     kafka_error_name(r->topics->error_code));
    }
}

/* Handles a mirror whose topic the source did not list: the topic is deleted,
 * or the link's user may not describe it. Without topic ids, a hidden topic
 * would later look recreated, so a request by name tells the two cases
 * apart. */
static void follow_unlisted(struct survey *s, struct sync_topic *t)
{
    if (!uuid_is_zero(&t->mirror.source_topic) ||
        mirror_is_faulted(&t->mirror)) {
        follow_source(s, t, NULL);
        return;
    }
    struct round_call *call = round_call_new(&s->round, on_unlisted, t);
    struct metadata_request *r = arena_zalloc(&call->arena, sizeof *r);
    r->n_topics = 1;
    r->topics = arena_zalloc(&call->arena, sizeof *r->topics);
    r->topics->name = wire_str_of(t->name);
    round_send_source(call, KAFKA_ANY_BROKER, API_METADATA, 4, 12, r);
}

bool stage_find_deleted(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_topic *local = survey_next_local(s);
    if (local == NULL || !is_of_link(s, local) ||
        !mirror_follows_link(local->mirror.state)) {
        return local != NULL;
    }
    s->n_mirrored += local->n_partitions;
    if (survey_find(s, wire_str_of(local->name)) == NULL) {
        follow_unlisted(s, survey_add(s, local->name, local, 0));
    }
    return true;
}

/* ---- failback ------------------------------------------------------------ */
static struct image_mirror new_mirror(const struct survey *s,
                                      const struct sync_topic *t)
{
    return (struct image_mirror){.state = MIRROR_ACTIVE,
                                 .link = s->task->id,
                                 .source_topic = t->source_id};
}

bool stage_plan_failback(struct round *round)
{
    struct survey *s = survey_of(round);
    struct sync_topic *t = survey_next(s);
    if (t == NULL || t->role != TOPIC_FAILBACK) {
        return t != NULL;
    }
    ASSERT(!uuid_is_zero(&t->id) && t->n_local > 0 && t->n_source > 0);
    enum failback_plan plan =
        t->n_local > t->n_source ? FAILBACK_REPLACE : FAILBACK_IN_PLACE;
    for (int i = 0; i < t->n_local && i < t->n_source; i++) {
        enum failback_plan one =
            plan_failback(t->partitions[i].local, t->partitions[i].remote);
        plan = one > plan ? one : plan;
    }
    t->role = plan == FAILBACK_REPLACE ? TOPIC_NEW : TOPIC_IGNORED;
    if (plan == FAILBACK_IN_PLACE) {
        t->next = new_mirror(s, t);
    } else if (plan == FAILBACK_WAIT) {
        topic_notice(s, t,
                     "Cannot fail back yet. The source must be a Flotilla "
                     "cluster on which the topic was promoted or failed over, "
                     "and its partitions need leaders in both clusters.");
    } else if (plan == FAILBACK_UNRELATED) {
        topic_notice(
            s, t,
            "Cannot fail back: the source's topic was not mirrored from "
            "the local topic of this name. " REBUILD_OR_EXCLUDE);
    }
    return true;
}

/* ---- new topics and partitions ------------------------------------------- */
/* Limits the link's partitions, so that a source cannot exhaust the brokers'
 * memory. */
bool stage_limit_partitions(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    struct sync_topic *t = survey_next(s);
    if (link == NULL || t == NULL) {
        return false;
    }
    int32_t more =
        t->role == TOPIC_NEW ? t->n_source : t->n_source - t->n_local;
    if (t->role == TOPIC_IGNORED || more <= 0) {
        return true;
    }
    if (s->n_mirrored + more <= link_setting_int(link, "max.partitions")) {
        s->n_mirrored += more;
        return true;
    }
    topic_notice(s, t,
                 "%d partition(s) are not mirrored: the link would exceed "
                 "max.partitions. Raise that setting, or exclude topics.",
                 more);
    t->role = t->role == TOPIC_NEW ? TOPIC_IGNORED : t->role;
    t->n_source = t->n_local;
    return true;
}

/* Uses SAFE_REPLICAS if no factor is configured and there are enough brokers.
 * Kafka's default of one replica is unsafe for a mirror. */
static int16_t replication_factor(const struct survey *s,
                                  const struct image_link *link)
{
    const struct image_broker *const *all;
    int brokers = image_brokers(survey_image(s), &all) -
                  image_count_controllers(survey_image(s));
    int64_t factor = link_setting_int(link, "replication.factor");
    if (factor < 0 && brokers >= SAFE_REPLICAS &&
        !broker_config_is_set(broker_static_config(s->round.shard->broker),
                              "default.replication.factor")) {
        return SAFE_REPLICAS;
    }
    return (int16_t)factor;
}

static void on_grown(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    struct sync_topic **topics = call->item;
    for (int i = 0; i < call->n_items; i++) {
        struct sync_topic *t = topics[i];
        const char *why = round_change_error(call, i);
        if (why != NULL) {
            topic_notice(s, t, "Cannot create its partitions: %s", why);
            continue;
        }
        if (t->role == TOPIC_NEW) {
            t->role = TOPIC_MIRROR;
            t->id = call->change.results[i].id;
            t->mirror = t->next = new_mirror(s, t);
            t->n_configs = 0;
        }
        t->n_local = t->n_source;
        for (int k = 0; k < t->n_local; k++) {
            /* Discard the leader's report, which describes the replaced
             * topic. */
            t->partitions[k].local = NULL;
        }
    }
}

static int new_topic_size(const struct survey *s, const struct sync_topic *t)
{
    (void)s;
    return t->role == TOPIC_NEW ? t->n_source : 0;
}

bool stage_create_topics(struct round *round)
{
    struct survey *s = survey_of(round);
    const struct image_link *link = survey_link(s);
    struct round_call *call =
        link == NULL
            ? NULL
            : survey_batch(s, new_topic_size, BATCH_PARTITIONS, on_grown);
    if (call == NULL) {
        return false;
    }
    struct sync_topic **topics = call->item;
    struct metadata_new_topic *items =
        arena_array(&call->arena, (size_t)call->n_items, sizeof *items);
    int16_t factor = replication_factor(s, link);
    for (int i = 0; i < call->n_items; i++) {
        const struct sync_topic *t = topics[i];
        /* A new mirror replaces a topic only in a failback, and never replaces
         * another mirror. */
        ASSERT(t->role == TOPIC_NEW && !mirror_is_read_only(t->mirror.state));
        items[i] = (struct metadata_new_topic){.name = t->name,
                                               .n_partitions = t->n_source,
                                               .replication_factor = factor,
                                               .n_configs = t->n_configs,
                                               .configs = t->configs,
                                               .mirror = new_mirror(s, t),
                                               .replaces = t->id};
    }
    metadata_create_topics(survey_metadata(s), items, call->n_items, false,
                           ROUND_CHANGE_TIMEOUT_MS, round_change(call));
    return true;
}

static int missing_partitions(const struct survey *s,
                              const struct sync_topic *t)
{
    return t->n_source > t->n_local && survey_still_mirrors(s, t)
               ? t->n_source - t->n_local
               : 0;
}

bool stage_add_partitions(struct round *round)
{
    struct survey *s = survey_of(round);
    struct round_call *call =
        survey_batch(s, missing_partitions, BATCH_PARTITIONS, on_grown);
    if (call == NULL) {
        return false;
    }
    struct sync_topic **topics = call->item;
    struct metadata_more_partitions *items =
        arena_array(&call->arena, (size_t)call->n_items, sizeof *items);
    for (int i = 0; i < call->n_items; i++) {
        items[i].name = topics[i]->name;
        items[i].count = topics[i]->n_source;
    }
    metadata_create_partitions(survey_metadata(s), items, call->n_items, false,
                               ROUND_CHANGE_TIMEOUT_MS,
                               survey_copy_change(call));
    return true;
}
