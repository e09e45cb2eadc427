/* The controller's decisions on cluster links and mirror states. Pure, as all
 * of decide.h. A user's change applies completely or not at all, and has one
 * audit event, however many topics it changes. */
#include <stdarg.h>
#include <stdio.h>

#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/links/link_settings.h"
#include "metadata/tier/tier_settings.h"

#define NOT_FINALIZED                                                         \
    "Cluster links and restores are not available until the cluster upgrade " \
    "is finalized (flotilla cluster finalize)."
#define NOT_SYNCING "The link was paused, stopped or deleted."

__attribute__((format(printf, 3, 4))) static void reject(struct decide *d,
                                                         enum kafka_error error,
                                                         const char *format,
                                                         ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(d->answer.sentence, sizeof d->answer.sentence, format, args);
    va_end(args);
    d->answer.error = error;
}

static bool takes_topics(const struct image_link *link)
{
    return link != NULL && link->phase != LINK_PHASE_CLOSED && !link->paused;
}

enum err decide_check_new_mirror(const struct decide *d,
                                 const struct image_mirror *mirror,
                                 bool internal,
                                 struct metadata_topic_result *result)
{
    if (mirror->state == MIRROR_NONE) {
        return ERR_OK;
    }
    if (image_level(d->image) < LEVEL_LINKS) {
        decide_refuse(result, KAFKA_UNSUPPORTED_VERSION, NOT_FINALIZED);
        return ERR_INVALID;
    }
    if (internal) {
        decide_refuse(result, KAFKA_INVALID_TOPIC_EXCEPTION,
                      "An internal topic cannot be mirrored or restored.");
        return ERR_INVALID;
    }
    if (mirror->state != MIRROR_RESTORING &&
        !takes_topics(image_link_by_id(d->image, &mirror->link))) {
        decide_refuse(result, KAFKA_INVALID_REQUEST, NOT_SYNCING);
        return ERR_INVALID;
    }
    return ERR_OK;
}

struct image_mirror decide_new_mirror(const struct decide *d,
                                      struct image_mirror mirror)
{
    const struct image_link *link = image_link_by_id(d->image, &mirror.link);
    if (mirror.state == MIRROR_ACTIVE && link != NULL &&
        link->phase == LINK_PHASE_DRAINING) {
        mirror.state = MIRROR_DRAINING;
    }
    return mirror;
}

/* ---- the link and its settings ------------------------------------------- */
/* The index of the last setting called `name`, which overrides earlier
 * duplicates; `n` if there is none. */
static int find_config(const struct image_config *configs, int n,
                       const char *name)
{
    for (int at = n; at-- > 0;) {
        if (strcmp(configs[at].name, name) == 0) {
            return at;
        }
    }
    return n;
}

/* Whether the link has OAuth or Kerberos settings, which need
 * LEVEL_RECOVERY. */
static bool uses_oauth_or_kerberos(const struct image_link *link)
{
    for (int i = 0; i < link->n_configs; i++) {
        const char *name = link->configs[i].name;
        if (strstr(name, ".oauthbearer.") != NULL ||
            strstr(name, ".kerberos.") != NULL ||
            strcmp(name, "https.ca.pem") == 0) {
            return true;
        }
    }
    return false;
}

/* Why new mirrors cannot be tiered, if the change asks for that; else NULL. */
static const char *tiering_obstacle(const struct decide *d,
                                    const struct link_change *c)
{
    int at = find_config(c->configs, c->n_configs, TIER_ENABLE_KEY);
    return at < c->n_configs && c->configs[at].value != NULL &&
                   (strcmp(c->configs[at].value, "true") == 0 ||
                    image_level(d->image) < LEVEL_RECOVERY)
               ? tier_cluster_obstacle(d->image, d->config)
               : NULL;
}

static void put_with_settings(struct decide *d, struct image_link link,
                              const struct link_change *c)
{
    struct image_config merged[2 * LIMIT_LINK_SETTINGS];
    int n = 0;
    for (; n < link.n_configs; n++) {
        merged[n] = link.configs[n];
    }
    for (int i = 0; i < c->n_configs; i++) {
        int at = find_config(merged, n, c->configs[i].name);
        if (c->configs[i].value != NULL) {
            merged[at] = c->configs[i];
            n += at == n;
        } else if (at < n) {
            merged[at] = merged[--n];
        }
    }
    link.configs = merged;
    link.n_configs = n;
    link.version++;
    if (!link_settings_check(&link, d->answer.sentence,
                             sizeof d->answer.sentence)) {
        d->answer.error = KAFKA_INVALID_CONFIG;
        return;
    }
    const char *obstacle = tiering_obstacle(d, c);
    if (obstacle != NULL) {
        reject(d, KAFKA_INVALID_CONFIG, "%s", obstacle);
        return;
    }
    if (image_level(d->image) < LEVEL_RECOVERY &&
        uses_oauth_or_kerberos(&link)) {
        reject(d, KAFKA_UNSUPPORTED_VERSION,
               "Links with OAuth or Kerberos need feature level %d. Upgrade "
               "all brokers, then run `flotilla cluster finalize`.",
               (int)LEVEL_RECOVERY);
        return;
    }
    record_put_link(decide_records(d), &link);
}

static void create_link(struct decide *d, const struct link_change *c)
{
    const struct image_link *all;
    size_t size = strlen(c->name);
    if (size > LIMIT_LINK_NAME || !topic_name_is_valid(c->name, size)) {
        reject(d, KAFKA_INVALID_REQUEST,
               "Link name '%.100s' is illegal: it must have 1 to %d characters "
               "from a-z, A-Z, 0-9, '.', '_' and '-'.",
               c->name, LIMIT_LINK_NAME);
    } else if (image_link(d->image, c->name) != NULL) {
        reject(d, KAFKA_DUPLICATE_RESOURCE, "Link '%s' already exists.",
               c->name);
    } else if (image_links(d->image, &all) == LIMIT_LINKS) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "The cluster has reached its limit of %d links. Delete one.",
               LIMIT_LINKS);
    } else {
        char unknown[] = "";
        struct image_link link = {.name = c->name, .source_cluster = unknown};
        put_u64(&link.id.b[0], prng_next(d->random) | 1);
        put_u64(&link.id.b[8], prng_next(d->random));
        put_with_settings(d, link, c);
        (void)decide_producer_range(d);
    }
}

/* Returns a changed setting that affects where or how the link's passwords are
 * sent, or NULL. */
static const char *changed_recipient(const struct image_link *link,
                                     const struct link_change *c)
{
    static const char *const keys[] = {"bootstrap.servers",
                                       "security.protocol",
                                       "sasl.mechanism",
                                       "ssl.truststore.certificates",
                                       "ssl.endpoint.identification.algorithm",
                                       "sasl.oauthbearer.token.endpoint.url",
                                       "https.ca.pem",
                                       "sasl.kerberos.service.name"};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        int at = find_config(c->configs, c->n_configs, keys[i]);
        if (at < c->n_configs &&
            (c->configs[at].value == NULL ||
             strcmp(c->configs[at].value, link_setting(link, keys[i])) != 0)) {
            return keys[i];
        }
    }
    return NULL;
}

/* A change of where passwords are sent must also supply the passwords again.
 * Otherwise a user could steal a stored password by redirecting the link. */
static void update_link(struct decide *d, const struct image_link *link,
                        const struct link_change *c)
{
    static const char *const passwords[] = {"sasl.password", "sasl.jaas.config",
                                            "sasl.oauthbearer.client.secret",
                                            "sasl.kerberos.keytab.base64"};
    const char *recipient = changed_recipient(link, c);
    for (size_t i = 0; i < sizeof passwords / sizeof *passwords; i++) {
        if (recipient != NULL && link_property(link, passwords[i]) != NULL &&
            find_config(c->configs, c->n_configs, passwords[i]) ==
                c->n_configs) {
            reject(d, KAFKA_INVALID_CONFIG,
                   "Changing %s could reveal the stored password of link '%s'. "
                   "Set %s again in the same change.",
                   recipient, link->name, passwords[i]);
            return;
        }
    }
    put_with_settings(d, *link, c);
}

static bool belongs_to(const struct image_topic *topic,
                       const struct image_link *link)
{
    return uuid_equal(&topic->mirror.link, &link->id);
}

/* Finds a read-only topic of the link. With `or_ending`, also finds a topic
 * whose mirroring is ending. */
static const struct image_topic *find_mirror(const struct image *image,
                                             const struct image_link *link,
                                             bool or_ending)
{
    const struct image_topic *const *topics;
    int n = image_topics(image, &topics);
    for (int i = 0; i < n; i++) {
        enum mirror_state state = topics[i]->mirror.state;
        if (belongs_to(topics[i], link) &&
            (mirror_follows_link(state) ||
             (or_ending && mirror_is_ending(state)))) {
            return topics[i];
        }
    }
    return NULL;
}

static void delete_link(struct decide *d, const struct image_link *link)
{
    const struct image_topic *mirror = find_mirror(d->image, link, true);
    if (mirror != NULL) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Link '%s' still has mirrors, such as '%.60s'. Promote them, "
               "fail them over, or pause the link and delete them.",
               link->name, mirror->name);
        return;
    }
    record_put_link_gone(decide_records(d), &link->id);
}

/* ---- pause, resume, promote and failover --------------------------------- */
static void put_mirror(struct decide *d, const struct image_topic *topic,
                       struct image_mirror mirror)
{
    record_put_mirror(decide_records(d), &topic->id, &mirror);
    d->answer.first_id++;
}

static enum mirror_state state_after(enum link_action action,
                                     enum mirror_state state)
{
    if (!mirror_follows_link(state)) {
        return state;
    }
    if (action == LINK_FAILOVER) {
        return MIRROR_FAILING_OVER;
    }
    if (state == MIRROR_FAULTED) {
        return state;
    }
    return action == LINK_PROMOTE ? MIRROR_DRAINING
           : action == LINK_PAUSE ? MIRROR_PAUSED
                                  : MIRROR_ACTIVE;
}

static void steer_topic(struct decide *d, const struct image_topic *topic,
                        enum link_action action)
{
    struct image_mirror mirror = topic->mirror;
    if (action == LINK_PROMOTE && mirror_is_faulted(&mirror)) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Topic '%.100s' cannot be promoted, because its source topic "
               "was deleted. Fail it over, rebuild it or delete it first.",
               topic->name);
        return;
    }
    mirror.state = state_after(action, mirror_effective_state(&mirror));
    if (mirror.state != topic->mirror.state) {
        put_mirror(d, topic, mirror);
    }
}

static void steer_link(struct decide *d, const struct image_link *link,
                       enum link_action action)
{
    struct image_link next = *link;
    next.paused = action == LINK_PAUSE;
    if (action == LINK_FAILOVER) {
        next.phase = LINK_PHASE_CLOSED;
    } else if (action != LINK_PAUSE && link->phase != LINK_PHASE_CLOSED) {
        next.phase =
            action == LINK_PROMOTE ? LINK_PHASE_DRAINING : LINK_PHASE_OPEN;
    }
    if (next.paused != link->paused || next.phase != link->phase) {
        record_put_link(decide_records(d), &next);
    }
    const struct image_topic *const *topics;
    int n = action == LINK_PAUSE ? 0 : image_topics(d->image, &topics);
    for (int i = 0; i < n; i++) {
        if (belongs_to(topics[i], link)) {
            steer_topic(d, topics[i], action);
        }
    }
}

static void steer(struct decide *d, const struct image_link *link,
                  const struct link_change *c)
{
    bool whole = c->n_topics == 0;
    bool releases = c->action == LINK_PROMOTE || c->action == LINK_FAILOVER;
    if (link->paused &&
        (c->action == LINK_PROMOTE || (c->action == LINK_RESUME && !whole))) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Link '%s' is paused. Resume it first.", link->name);
    } else if (link->phase == LINK_PHASE_CLOSED && !releases) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Link '%s' has stopped, because it was promoted or failed over. "
               "Create a new link to mirror more topics.",
               link->name);
    } else if (whole) {
        steer_link(d, link, c->action);
    }
    for (int i = 0; i < c->n_topics && d->answer.error == KAFKA_NONE; i++) {
        const struct image_topic *topic =
            image_topic(d->image, c->topics[i], strlen(c->topics[i]));
        if (topic == NULL || !belongs_to(topic, link)) {
            reject(d, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                   "Topic '%.100s' is not a mirror of link '%s'.", c->topics[i],
                   link->name);
        } else if (!releases && !mirror_follows_link(topic->mirror.state)) {
            reject(d, KAFKA_POLICY_VIOLATION,
                   "Topic '%.100s' is no longer a mirror: it was promoted or "
                   "failed over.",
                   topic->name);
        } else if (c->action == LINK_RESUME &&
                   mirror_is_faulted(&topic->mirror)) {
            /* A resume clears the fault, because without topic ids only the
             * user can know that the source's topic is still the same. */
            put_mirror(
                d, topic,
                (struct image_mirror){MIRROR_ACTIVE, SOURCE_FAULT_NONE,
                                      link->id, topic->mirror.source_topic});
        } else {
            steer_topic(d, topic, c->action);
        }
    }
}

/* ---- rebuild ------------------------------------------------------------- */
bool decide_set_aside(struct decide *d, const struct image_topic *topic,
                      struct metadata_topic_result *result)
{
    char name[TOPIC_NAME_MAX + 1];
    const int room = DIVERGED_STEM_MAX;
    _Static_assert(
        DIVERGED_STEM_MAX + sizeof DIVERGED_INFIX "4294967295" == sizeof name,
        "the longest name fits");
    /* Choose the N of NAME.diverged-N. If NAME must be truncated, derive N from
     * the topic id, so that two topics renamed in one log entry do not
     * collide. */
    uint32_t number =
        strlen(topic->name) > (size_t)room ? get_u32(topic->id.b) : 1;
    do {
        snprintf(name, sizeof name, "%.*s" DIVERGED_INFIX "%u", room,
                 topic->name, number++);
    } while (image_topic(d->image, name, strlen(name)) != NULL);
    if (!decide_rename_topic(d, topic, name, result)) {
        return false;
    }
    /* Disable retention: the renamed topic may hold the only copy of some
     * records. */
    record_put_topic_config(decide_records(d), &topic->id, "retention.ms",
                            "-1");
    record_put_topic_config(decide_records(d), &topic->id, "retention.bytes",
                            "-1");
    if (topic->mirror.state != MIRROR_NONE) {
        const struct image_mirror detached = {.state = MIRROR_FAILED_OVER};
        record_put_mirror(decide_records(d), &topic->id, &detached);
    }
    return true;
}

static bool is_repeated(const struct link_change *c, int at)
{
    for (int i = 0; i < at; i++) {
        if (strcmp(c->topics[i], c->topics[at]) == 0) {
            return true;
        }
    }
    return false;
}

static void rebuild_topic(struct decide *d, const struct image_link *link,
                          const char *name)
{
    struct metadata_topic_result result = {0};
    const struct image_topic *topic = image_topic(d->image, name, strlen(name));
    if (topic == NULL) {
        reject(d, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
               "Topic '%.100s' does not exist.", name);
    } else if (topic->internal || (mirror_is_read_only(topic->mirror.state) &&
                                   !belongs_to(topic, link))) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Topic '%.100s' cannot be rebuilt: it is internal, or belongs "
               "to another link or a restore.",
               name);
    } else if (link_topic_was_deleted(link, name)) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Topic '%.100s' would not be mirrored again. Remove it from the "
               "link's %s first.",
               name, LINK_DELETED_TOPICS);
    } else if (!decide_set_aside(d, topic, &result)) {
        reject(d, result.error, "%s", result.message);
    } else {
        d->answer.first_id++;
    }
}

static void rebuild(struct decide *d, const struct image_link *link,
                    const struct link_change *c)
{
    if (c->n_topics < 1 || c->n_topics > LIMIT_METADATA_PART) {
        reject(d, KAFKA_INVALID_REQUEST, "Name 1 to %d topics to rebuild.",
               LIMIT_METADATA_PART);
    } else if (!takes_topics(link)) {
        reject(d, KAFKA_POLICY_VIOLATION,
               "Link '%s' is paused or stopped, and would not mirror the "
               "topics again.",
               link->name);
    }
    for (int i = 0; i < c->n_topics && d->answer.error == KAFKA_NONE; i++) {
        if (!is_repeated(c, i)) {
            rebuild_topic(d, link, c->topics[i]);
        }
    }
}

/* ---- brokers' actions ---------------------------------------------------- */
static void advance(struct decide *d, const struct mirror_step *step)
{
    const struct image_topic *topic = image_topic_by_id(d->image, &step->topic);
    if (topic == NULL || topic->mirror.state != step->from ||
        image_registry_owns(d->image, topic)) {
        return;
    }
    if (step->to.state != MIRROR_ACTIVE) {
        put_mirror(d, topic, step->to);
    } else if (takes_topics(image_link_by_id(d->image, &step->to.link))) {
        put_mirror(d, topic, decide_new_mirror(d, step->to));
    }
}

static void pin_source(struct decide *d, struct image_link link,
                       const struct link_change *c)
{
    if (link.source_cluster[0] == '\0') {
        link.source_cluster = c->source_cluster;
        record_put_link(decide_records(d), &link);
    }
}

static void close_link(struct decide *d, struct image_link link)
{
    if (link.phase == LINK_PHASE_DRAINING &&
        find_mirror(d->image, &link, false) == NULL) {
        link.phase = LINK_PHASE_CLOSED;
        record_put_link(decide_records(d), &link);
    }
}

/* ---- the audit event ----------------------------------------------------- */
static const char *audited_value(const struct image_config *config)
{
    const struct link_key *key = link_key_find(config->name);
    if (config->value == NULL) {
        return "[unset]";
    }
    return key == NULL || key->kind == LINK_KEY_SECRET ||
                   key->kind == LINK_KEY_PEM
               ? "[hidden]"
               : config->value;
}

static void audit(struct decide *d, const struct change *change)
{
    static const char *const actions[] = {"create",   "set",    "delete",
                                          "pause",    "resume", "promote",
                                          "failover", "rebuild"};
    const struct link_change *c = &change->u.link;
    char resource[LIMIT_AUDIT_TEXT + 1], detail[LIMIT_AUDIT_TEXT + 1] = "";
    size_t n = 0;
    snprintf(resource, sizeof resource, "link:%s", c->name);
    for (int i = 0; i < c->n_configs && n < sizeof detail; i++) {
        n += (size_t)snprintf(detail + n, sizeof detail - n, "%s%s=%s",
                              i == 0 ? "" : " ", c->configs[i].name,
                              audited_value(&c->configs[i]));
    }
    for (int i = 0; i < c->n_topics && n < sizeof detail; i++) {
        n += (size_t)snprintf(detail + n, sizeof detail - n, "%s%s",
                              i == 0 ? "topics=" : ",", c->topics[i]);
    }
    audit_trim_partial_character(detail);
    const struct audit_texts texts = {.user = change->by.user,
                                      .address = change->by.address,
                                      .action = actions[c->action],
                                      .resource = resource,
                                      .detail = detail};
    record_put_audit(decide_records(d), 0, d->wall_ms, &texts);
}

/* ---- dispatch ------------------------------------------------------------ */
static void change_link(struct decide *d, const struct link_change *c)
{
    const struct image_link *link = c->action < LINK_PIN
                                        ? image_link(d->image, c->name)
                                        : image_link_by_id(d->image, &c->id);
    if (link == NULL) {
        reject(d, KAFKA_RESOURCE_NOT_FOUND, "Link '%.100s' does not exist.",
               c->name);
    } else if (c->action == LINK_UPDATE) {
        update_link(d, link, c);
    } else if (c->action == LINK_DELETE) {
        delete_link(d, link);
    } else if (c->action == LINK_PIN) {
        pin_source(d, *link, c);
    } else if (c->action == LINK_CLOSE) {
        close_link(d, *link);
    } else if (c->action <= LINK_FAILOVER) {
        steer(d, link, c);
    } else {
        rebuild(d, link, c);
    }
}

void decide_link(struct decide *d, const struct change *change)
{
    const struct link_change *c = &change->u.link;
    if (image_level(d->image) < LEVEL_LINKS) {
        reject(d, KAFKA_UNSUPPORTED_VERSION, NOT_FINALIZED);
    } else if (c->action == LINK_CREATE) {
        create_link(d, c);
    } else if (c->action == LINK_ADVANCE) {
        for (int i = 0; i < c->n_steps; i++) {
            advance(d, &c->steps[i]);
        }
    } else {
        change_link(d, c);
    }
    if (d->records.size > LIMIT_METADATA_ENTRY / 2) {
        reject(d, KAFKA_INVALID_REQUEST,
               "The change has too many topics. Name at most %d at a time.",
               LIMIT_METADATA_ITEMS);
    }
    if (d->answer.error != KAFKA_NONE || change->validate_only) {
        buffer_clear(&d->records);
    } else if (d->records.size > 0 && c->action < LINK_PIN) {
        audit(d, change);
    }
}

/* ---- copies from the source ---------------------------------------------- */
/* The existing topic that an item of the change alters, or NULL. */
static const char *altered_topic(const struct change *change, int item)
{
    return change->kind == CHANGE_ALTER_CONFIGS ? change->u.configs[item].topic
           : change->kind == CHANGE_CREATE_PARTITIONS
               ? change->u.more[item].name
               : NULL;
}

/* The broker that syncs a link can be paused for any time between reading the
 * source and writing, so only the controller knows whether a copy is late. */
bool decide_reject_late_copy(struct decide *d, const struct change *change)
{
    if (uuid_is_zero(&change->by.link)) {
        return false;
    }
    const struct image_link *link =
        image_link_by_id(d->image, &change->by.link);
    if (!takes_topics(link)) {
        reject(d, KAFKA_INVALID_REQUEST, NOT_SYNCING);
        return true;
    }
    /* Group settings are copied only while the link has a mirror. */
    if (change->kind == CHANGE_ALTER_CONFIGS &&
        find_mirror(d->image, link, false) == NULL) {
        reject(d, KAFKA_INVALID_REQUEST, "The link no longer mirrors a topic.");
        return true;
    }
    for (int i = 0; i < change->n; i++) {
        const char *name = altered_topic(change, i);
        const struct image_topic *topic =
            name != NULL ? image_topic(d->image, name, strlen(name)) : NULL;
        if (topic != NULL && !(belongs_to(topic, link) &&
                               mirror_follows_link(topic->mirror.state))) {
            reject(d, KAFKA_INVALID_REQUEST,
                   "The link no longer mirrors the topic %s.", name);
            return true;
        }
    }
    return false;
}
