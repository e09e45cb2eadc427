/* Which topic names match the regular expressions that members subscribe to.
 *
 * Each expression is matched against each name once, whichever members and
 * groups use it. The work is done in slices between which the event loop serves
 * other requests; an assignment that needs an unfinished result is put off. */
#ifndef COORDINATOR_CONSUMER_PATTERN_CACHE_H
#define COORDINATOR_CONSUMER_PATTERN_CACHE_H

#include "base/env/env.h"
#include "base/codec/wire.h"
#include "metadata/image/image.h"

struct pattern_cache;
struct cached_pattern;

struct pattern_cache *pattern_cache_new(struct env *env,
                                        const struct image *image);
/* Call only after every pattern has been released. */
void pattern_cache_free(struct pattern_cache *cache);

/* Returns a reference to the cache entry of a non-empty regex, and starts
 * matching the regex against topic names. */
struct cached_pattern *pattern_cache_acquire(struct pattern_cache *cache,
                                             struct wire_str regex);
/* `pattern` may be NULL. */
void pattern_cache_release(struct pattern_cache *cache,
                           struct cached_pattern *pattern);
/* Returns NULL if no member uses the expression. */
const struct cached_pattern *pattern_cache_find(
    const struct pattern_cache *cache, struct wire_str regex);

/* Adds new topic names to the cache. Returns true if any pattern has names left
 * to match. */
bool pattern_cache_refresh(struct pattern_cache *cache);
/* Matches `pattern` now instead of in the background, until `*work` reaches the
 * budget of one event loop iteration. */
void pattern_cache_advance(struct pattern_cache *cache,
                           struct cached_pattern *pattern, uint64_t *work);

/* Whether the pattern has been matched against every topic of the current
 * image. */
bool pattern_cache_is_ready(const struct pattern_cache *cache,
                            const struct cached_pattern *pattern);
/* Iterates over the matching topics of a pattern that is ready. `*cursor`
 * starts at 0. NULL at the end. */
const struct image_topic *pattern_cache_next(
    const struct pattern_cache *cache, const struct cached_pattern *pattern,
    size_t *cursor);

#endif
