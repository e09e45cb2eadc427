#include "metadata/image/topic_uses.h"

#include <string.h>
#include <sys/param.h>

#include "metadata/image/image_impl.h"

struct topic_uses image_topic_uses(const struct image *image)
{
    return image->uses;
}

bool topic_uses_have_gap(struct topic_uses uses, int64_t wall_ms)
{
    return uses.since_ms == 0 ||
           uses.written_ms < wall_ms - 2 * TOPIC_USES_PERIOD_MS ||
           uses.written_ms > wall_ms + TOPIC_USES_MARGIN_MS;
}

bool topic_is_written_by_brokers(const struct image_topic *topic)
{
    const char *dead_letters =
        image_topic_config(topic, "errors.deadletterqueue.group.enable");
    return topic->internal || mirror_is_read_only(topic->mirror.state) ||
           (dead_letters != NULL && strcmp(dead_letters, "false") != 0);
}

bool topic_use_is_covered(const struct image_topic *topic, int64_t wall_ms)
{
    return topic->internal ||
           wall_ms + TOPIC_USES_MARGIN_MS < topic->used_until_ms;
}

int64_t topic_unused_ms(const struct image_topic *topic, struct expiry_time now)
{
    int64_t changed_ms =
        topic->history != NULL ? topic->history->changed_ms : 0;
    int64_t age_ms = expiry_age_ms(now, MAX(topic->used_until_ms, changed_ms));
    return topic->used_until_ms == 0 ? 0 : MAX(0, age_ms);
}
