#include "net/links/plan.h"

const partition_report unknown_partition = {
    .detail = {NULL, -1},
    .leader_id = -1,
    .log_start_offset = -1,
    .last_stable_offset = -1,
    .end_offset = -1,
    .end_epoch = -1,
    .source_end_offset = -1,
    .source_age_ms = -1,
    .lag_ms = -1,
    .fork_offset = -1,
    .compacted = -1,
};

static enum source_fault find_fault(const struct image_mirror *mirror,
                                    const struct uuid *source_id)
{
    if (source_id == NULL) {
        return SOURCE_FAULT_DELETED;
    }
    bool has_ids =
        !uuid_is_zero(source_id) && !uuid_is_zero(&mirror->source_topic);
    bool same = has_ids ? uuid_equal(source_id, &mirror->source_topic)
                        : !mirror_is_faulted(mirror);
    return same ? SOURCE_FAULT_NONE : SOURCE_FAULT_RECREATED;
}

/* Clears the mirror's fault if the source lists the topic again with the same
 * id: the source's metadata was stale, or a permission was missing for a
 * while. */
struct image_mirror plan_mirror(struct image_mirror mirror,
                                const struct uuid *source_id)
{
    if (!mirror_follows_link(mirror.state) || mirror.state == MIRROR_PAUSED) {
        return mirror;
    }
    mirror.fault = find_fault(&mirror, source_id);
    if (mirror.state != MIRROR_DRAINING) {
        mirror.state =
            mirror.fault != SOURCE_FAULT_NONE ? MIRROR_FAULTED : MIRROR_ACTIVE;
    }
    return mirror;
}

static bool has_prefix(const char *name, const char *const *prefixes)
{
    for (; *prefixes != NULL; prefixes++) {
        if (strncmp(name, *prefixes, strlen(*prefixes)) == 0) {
            return true;
        }
    }
    return false;
}

bool plan_config_is_local(const char *name)
{
    static const char *const local[] = {"min.insync.replicas",
                                        "leader.",
                                        "follower.",
                                        "unclean.leader.",
                                        "remote.",
                                        "local.retention.",
                                        NULL};
    return has_prefix(name, local);
}

const char *plan_config(const char *name, const char *source_value,
                        bool source_overrides, const char *local_default)
{
    /* Settings that decide which records a topic accepts and keeps. They are
     * copied even if the source's topic only inherits them from its brokers. */
    static const char *const essential[] = {"cleanup.policy",
                                            "retention.",
                                            "delete.retention.ms",
                                            "min.compaction.lag.ms",
                                            "max.compaction.lag.ms",
                                            "max.message.bytes",
                                            "message.timestamp.type",
                                            "message.timestamp.before.max.ms",
                                            "message.timestamp.after.max.ms",
                                            "compression.",
                                            NULL};
    bool differs =
        local_default == NULL || strcmp(source_value, local_default) != 0;
    return source_overrides || (differs && has_prefix(name, essential))
               ? source_value
               : NULL;
}

/* Also adjusts the leader epoch. A consumer assumes a truncation if its
 * committed epoch ends below its offset, and ignores leaders whose epoch is
 * below the committed epoch. */
struct group_position plan_clamp(struct group_position source,
                                 const partition_report *mirror)
{
    if (source.offset > mirror->end_offset) {
        return (struct group_position){mirror->end_offset, mirror->end_epoch};
    }
    if (source.offset < mirror->log_start_offset) {
        return (struct group_position){mirror->log_start_offset, -1};
    }
    if (source.epoch > mirror->end_epoch) {
        source.epoch = mirror->end_epoch;
    }
    return source;
}

/* Moves an offset backwards only if the link itself set the local offset. So a
 * reset on the source is followed, but a group that now consumes from the
 * mirror is not rewound. */
enum offset_plan plan_offset(int64_t wanted, int64_t local, int64_t synced)
{
    if (local == wanted) {
        return OFFSET_IN_SYNC;
    }
    return local < wanted || local == synced ? OFFSET_COMMIT
                                             : OFFSET_KEEP_LOCAL;
}

const char *plan_promotion(const partition_report *mirror, int64_t source_end)
{
    if (mirror == NULL) {
        return "has no leader in this cluster";
    }
    if (mirror->faulted) {
        return "is faulted. Rebuild the topic, or fail it over";
    }
    if (source_end < 0) {
        return "has no leader on the source that responds";
    }
    if (!mirror->fetching) {
        return "cannot fetch from the source yet";
    }
    if (mirror->lacks_start) {
        return "lacks the source's oldest records. Rebuild the topic, or fail "
               "it over";
    }
    if (mirror->end_offset < source_end) {
        return "is behind the source. Stop the producers on the source";
    }
    if (mirror->end_offset > source_end) {
        return "has records that the source has lost. Rebuild the topic, or "
               "fail it over";
    }
    if (mirror->last_stable_offset < mirror->end_offset) {
        return "has an open transaction, which must end on the source";
    }
    return NULL;
}

/* Whether the logs may differ before the failover point, which rules out a
 * failback in place. A mirror only appends, so it would never regain records
 * that the local log has deleted. It also adopts the source's log start, which
 * must not delete records that the source never had. */
static bool differs_before_fork(const partition_report *local,
                                const partition_report *source)
{
    return local->log_start_offset > source->log_start_offset ||
           (local->compacted == 1 && source->compacted == 0) ||
           source->lacks_start || source->ended_faulted;
}

enum failback_plan plan_failback(const partition_report *local,
                                 const partition_report *source)
{
    if (local == NULL || source == NULL) {
        return FAILBACK_WAIT;
    }
    if (!uuid_equal(&source->source_topic_id, &local->topic_id)) {
        return FAILBACK_UNRELATED;
    }
    if (!source->writable) {
        return FAILBACK_WAIT;
    }
    if (differs_before_fork(local, source)) {
        return FAILBACK_REPLACE;
    }
    int64_t fork = source->fork_offset < 0 ? 0 : source->fork_offset;
    /* The local log must have no open transaction: the local coordinator could
     * still commit a transaction that the source has aborted. The last stable
     * offset does not show one whose records were all deleted. If the source
     * never copied them, no marker would end it in the mirror. */
    bool is_stable =
        local->last_stable_offset == fork && local->open_transactions <= 0;
    return local->end_offset == fork && is_stable ? FAILBACK_IN_PLACE
                                                  : FAILBACK_REPLACE;
}

/* Whether the pattern of `a` matches the name of `b`. */
static bool covers(const struct acl *a, const struct acl *b)
{
    return a->pattern == ACL_PREFIXED
               ? strncmp(a->name, b->name, strlen(a->name)) == 0
               : strcmp(a->name, "*") == 0 || strcmp(a->name, b->name) == 0;
}

bool plan_denial_limits(const struct acl *denial, const struct acl *grant)
{
    int denied = denial->operation, allowed = grant->operation;
    bool is_implied =
        denied == ACL_DESCRIBE
            ? allowed == ACL_READ || allowed == ACL_WRITE ||
                  allowed == ACL_DELETE || allowed == ACL_ALTER
            : denied == ACL_DESCRIBE_CONFIGS && allowed == ACL_ALTER_CONFIGS;
    return denial->resource == grant->resource &&
           (denied == ACL_ALL || allowed == ACL_ALL || denied == allowed ||
            is_implied) &&
           (covers(denial, grant) || covers(grant, denial));
}
