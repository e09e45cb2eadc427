/* An upper bound of each topic's last use, which outlives any broker.
 *
 * A broker that sees a topic used after its bound asks the controller to raise
 * the bound to the end of the current period. So a busy topic costs one record
 * for each period. The controller writes at least that often, and a longer
 * silence is a gap: the cluster was stopped or restored, or its clock jumped.
 *
 * Times are the controller's wall clock. From LEVEL_TOPIC_USES on. Pure. */
#ifndef METADATA_IMAGE_TOPIC_USES_H
#define METADATA_IMAGE_TOPIC_USES_H

#include "base/env/env_clock.h"
#include "metadata/image/image.h"

#define TOPIC_USES_PERIOD_MS ((int64_t)3600000)
/* A bound is raised this early, so that a busy topic never passes it. */
#define TOPIC_USES_MARGIN_MS ((int64_t)60000)
/* The most topics in one record or request. */
#define TOPIC_USES_MAX 10000

struct topic_uses {
    int64_t since_ms;   /* the end of the last gap; 0: nothing is recorded */
    int64_t written_ms; /* the time of the last record */
};

struct topic_use_bound {
    struct uuid topic;
    int64_t until_ms;
};

struct topic_uses image_topic_uses(const struct image *image);
bool topic_uses_have_gap(struct topic_uses uses, int64_t wall_ms);

/* Brokers write these topics without a Produce request. */
bool topic_is_written_by_brokers(const struct image_topic *topic);
/* Whether a use at this time needs no new record. */
bool topic_use_is_covered(const struct image_topic *topic, int64_t wall_ms);
/* For how long the bound shows the topic to be unused. May be 0. */
int64_t topic_unused_ms(const struct image_topic *topic,
                        struct expiry_time now);

#endif
