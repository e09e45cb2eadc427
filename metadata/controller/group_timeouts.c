#include "metadata/controller/group_timeouts.h"

#include <stdlib.h>
#include <string.h>

struct timeout_keys {
    const char *of_group, *fallback, *min, *max;
};

static const struct {
    struct timeout_keys session, heartbeat;
} timeouts[] = {
    {{"consumer.session.timeout.ms", "group.consumer.session.timeout.ms",
      "group.consumer.min.session.timeout.ms",
      "group.consumer.max.session.timeout.ms"},
     {"consumer.heartbeat.interval.ms", "group.consumer.heartbeat.interval.ms",
      "group.consumer.min.heartbeat.interval.ms",
      "group.consumer.max.heartbeat.interval.ms"}},
    {{"share.session.timeout.ms", "group.share.session.timeout.ms",
      "group.share.min.session.timeout.ms",
      "group.share.max.session.timeout.ms"},
     {"share.heartbeat.interval.ms", "group.share.heartbeat.interval.ms",
      "group.share.min.heartbeat.interval.ms",
      "group.share.max.heartbeat.interval.ms"}},
    {{"streams.session.timeout.ms", "group.streams.session.timeout.ms",
      "group.streams.min.session.timeout.ms",
      "group.streams.max.session.timeout.ms"},
     {"streams.heartbeat.interval.ms", "group.streams.heartbeat.interval.ms",
      "group.streams.min.heartbeat.interval.ms",
      "group.streams.max.heartbeat.interval.ms"}},
};

/* More group settings whose range is limited by broker settings. The minimum is
 * 0 if no key is given for it. */
static const struct timeout_keys bounded[] = {
    {"share.assignment.interval.ms", "group.share.assignment.interval.ms",
     "group.share.min.assignment.interval.ms",
     "group.share.max.assignment.interval.ms"},
    {"share.delivery.count.limit", "group.share.delivery.count.limit",
     "group.share.min.delivery.count.limit",
     "group.share.max.delivery.count.limit"},
    {"share.partition.max.record.locks",
     "group.share.partition.max.record.locks",
     "group.share.min.partition.max.record.locks",
     "group.share.max.partition.max.record.locks"},
    {"share.record.lock.duration.ms", "group.share.record.lock.duration.ms",
     "group.share.min.record.lock.duration.ms",
     "group.share.max.record.lock.duration.ms"},
    {"streams.assignment.interval.ms", "group.streams.assignment.interval.ms",
     "group.streams.min.assignment.interval.ms",
     "group.streams.max.assignment.interval.ms"},
    {"streams.num.standby.replicas", "group.streams.num.standby.replicas", NULL,
     "group.streams.max.standby.replicas"},
};

static long long broker_ms(const struct decide *d, const char *key)
{
    return strtoll(d->config != NULL
                       ? broker_config_get(d->config, key)
                       : config_key_find(CONFIG_BROKER, key)->default_value,
                   NULL, 10);
}

/* Returns the value that a group setting has after the change. Sets *is_set if
 * the change supplies the value. */
static long long group_ms(const struct decide *d,
                          const struct metadata_config_change *c,
                          const struct timeout_keys *keys, bool *is_set)
{
    const char *value = image_resource_config(d->image, CONFIG_GROUP,
                                              c->resource, keys->of_group);
    for (int i = 0; i < c->n_configs; i++) {
        if (strcmp(c->configs[i].name, keys->of_group) == 0) {
            value = c->configs[i].value;
            *is_set = value != NULL;
        }
    }
    return value != NULL ? strtoll(value, NULL, 10)
                         : broker_ms(d, keys->fallback);
}

static bool is_in_range(const struct decide *d, const struct timeout_keys *keys,
                        long long ms, struct metadata_topic_result *result)
{
    long long min = keys->min == NULL ? 0 : broker_ms(d, keys->min);
    long long max = broker_ms(d, keys->max);
    if (ms >= min && ms <= max) {
        return true;
    }
    decide_refuse(result, KAFKA_INVALID_CONFIG,
                  "Invalid value %lld for configuration %s: it must be at %s "
                  "%lld (the broker's %s).",
                  ms, keys->of_group, ms < min ? "least" : "most",
                  ms < min ? min : max, ms < min ? keys->min : keys->max);
    return false;
}

static enum err check_timeouts(const struct decide *d,
                               const struct timeout_keys *session,
                               const struct timeout_keys *heartbeat,
                               const struct metadata_config_change *c,
                               struct metadata_topic_result *result)
{
    bool sets_session = false, sets_heartbeat = false;
    long long session_ms = group_ms(d, c, session, &sets_session);
    long long heartbeat_ms = group_ms(d, c, heartbeat, &sets_heartbeat);
    if ((sets_session && !is_in_range(d, session, session_ms, result)) ||
        (sets_heartbeat && !is_in_range(d, heartbeat, heartbeat_ms, result))) {
        return ERR_INVALID;
    }
    if ((sets_session || sets_heartbeat) && heartbeat_ms >= session_ms) {
        decide_refuse(result, KAFKA_INVALID_CONFIG,
                      "%s (%lld) must be less than %s (%lld), or members "
                      "would be removed between two heartbeats.",
                      heartbeat->of_group, heartbeat_ms, session->of_group,
                      session_ms);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err group_timeouts_check(const struct decide *d,
                              const struct metadata_config_change *c,
                              struct metadata_topic_result *result)
{
    for (size_t i = 0; i < sizeof timeouts / sizeof *timeouts; i++) {
        if (check_timeouts(d, &timeouts[i].session, &timeouts[i].heartbeat, c,
                           result) != ERR_OK) {
            return ERR_INVALID;
        }
    }
    for (size_t i = 0; i < sizeof bounded / sizeof *bounded; i++) {
        bool is_set = false;
        long long value = group_ms(d, c, &bounded[i], &is_set);
        if (is_set && !is_in_range(d, &bounded[i], value, result)) {
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}
