#include "metadata/tier/tier_sources.h"

#include "base/assert.h"
#include "base/codec/fields.h"

bool tier_sources_contain(const struct tier_sources *sources,
                          const struct uuid *topic)
{
    for (int i = 0; i < sources->n; i++) {
        if (uuid_equal(&sources->topics[i], topic)) {
            return true;
        }
    }
    return false;
}

bool tier_sources_add(struct tier_sources *sources, const struct uuid *topic)
{
    if (tier_sources_contain(sources, topic)) {
        return true;
    }
    if (sources->n == TIER_SOURCES_MAX) {
        return false;
    }
    sources->topics[sources->n++] = *topic;
    return true;
}

void tier_sources_put(struct buffer *b, const struct tier_sources *sources)
{
    ASSERT(sources->n >= 0 && sources->n <= TIER_SOURCES_MAX);
    codec_put_u32(b, (uint32_t)sources->n);
    for (int i = 0; i < sources->n; i++) {
        codec_put_uuid(b, &sources->topics[i]);
    }
}

struct tier_sources tier_sources_get(struct reader *r)
{
    struct tier_sources sources = {
        .n = (int)codec_get_count(r, sizeof(struct uuid), TIER_SOURCES_MAX)};
    for (int i = 0; i < sources.n; i++) {
        sources.topics[i] = codec_get_uuid(r);
    }
    return sources;
}
