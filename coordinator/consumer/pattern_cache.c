#include "coordinator/consumer/pattern_cache.h"

#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "coordinator/consumer/topic_pattern.h"
#include "coordinator/limits.h"

/* Matching steps per event loop iteration: a few milliseconds. */
#define SLICE_WORK (LIMIT_PATTERN_WORK / 10)
#define COMPILE_WORK_PER_BYTE 50
/* Names of deleted topics are dropped when they outnumber the names of existing
 * topics by this many. */
#define STALE_NAMES_MAX 1024

struct topic_name {
    UT_hash_handle hh;
    size_t size;
    char text[];
};

struct cached_pattern {
    uint32_t references;
    size_t n_tested;   /* how many of the cache's names were tested, in order */
    uint64_t *matches; /* a bit for each tested name */
    /* Links in the `pending` list, or NULL. */
    struct cached_pattern *prev, *next;
    UT_hash_handle hh;
    int32_t size;
    char regex[];
};

struct pattern_cache {
    const struct image *image;
    struct cached_pattern *patterns; /* uthash */
    struct cached_pattern *pending;  /* patterns with names left to test */
    struct topic_name *known;        /* uthash */
    /* the entries of `known`, in order of discovery */
    struct topic_name **names;
    size_t n_names, names_room;
    bool has_names; /* the cache has the names of the image at `version` */
    uint64_t version;
    struct env_timer timer;
};

/* ---- names --------------------------------------------------------------- */
static void forget_names(struct pattern_cache *cache)
{
    HASH_CLEAR(hh, cache->known);
    for (size_t i = 0; i < cache->n_names; i++) {
        mem_free(cache->names[i]);
    }
    mem_free(cache->names);
    cache->names = NULL;
    cache->n_names = cache->names_room = 0;
    cache->has_names = false;
    for (struct cached_pattern *p = cache->patterns; p != NULL;
         p = p->hh.next) {
        p->n_tested = 0;
    }
}

static void note_name(struct pattern_cache *cache, const char *text)
{
    size_t size = strlen(text);
    struct topic_name *name = NULL;
    HASH_FIND(hh, cache->known, text, size, name);
    if (name != NULL) {
        return;
    }
    if (cache->n_names == cache->names_room) {
        cache->names_room = cache->names_room == 0 ? 64 : cache->names_room * 2;
        cache->names = mem_realloc(
            cache->names, cache->names_room * sizeof(struct topic_name *));
    }
    name = mem_zalloc(sizeof *name + size);
    name->size = size;
    memcpy(name->text, text, size);
    HASH_ADD_KEYPTR(hh, cache->known, name->text, size, name);
    cache->names[cache->n_names++] = name;
}

static bool is_current(const struct pattern_cache *cache)
{
    return cache->has_names &&
           cache->version == image_content_version(cache->image).v;
}

static void set_pending(struct pattern_cache *cache, struct cached_pattern *p,
                        bool pending)
{
    if (pending && p->prev == NULL) {
        DL_APPEND(cache->pending, p);
        env_timer_start(&cache->timer, 0);
    } else if (!pending && p->prev != NULL) {
        DL_DELETE(cache->pending, p);
        p->prev = p->next = NULL;
    }
}

bool pattern_cache_refresh(struct pattern_cache *cache)
{
    if (cache->patterns == NULL || is_current(cache)) {
        return cache->pending != NULL;
    }
    const struct image_topic *const *topics;
    int n = image_topics(cache->image, &topics);
    if (cache->n_names > 2 * (size_t)n + STALE_NAMES_MAX) {
        forget_names(cache);
    }
    for (int i = 0; i < n; i++) {
        note_name(cache, topics[i]->name);
    }
    cache->has_names = true;
    cache->version = image_content_version(cache->image).v;
    for (struct cached_pattern *p = cache->patterns; p != NULL;
         p = p->hh.next) {
        set_pending(cache, p, p->n_tested < cache->n_names);
    }
    return cache->pending != NULL;
}

/* ---- matching ------------------------------------------------------------ */
static void test_names(const struct pattern_cache *cache,
                       struct cached_pattern *p, uint64_t *work)
{
    /* `compiled` is NULL if the stored regex is invalid in this release. */
    struct topic_pattern *compiled =
        topic_pattern_new((struct wire_str){.p = p->regex, .n = p->size});
    p->matches =
        mem_realloc(p->matches, (cache->n_names / 64 + 1) * sizeof *p->matches);
    do {
        size_t i = p->n_tested++;
        const struct topic_name *name = cache->names[i];
        if (i % 64 == 0) {
            p->matches[i / 64] = 0;
        }
        if (compiled != NULL &&
            topic_pattern_matches(compiled, name->text, name->size, work)) {
            p->matches[i / 64] |= UINT64_C(1) << i % 64;
        }
    } while (p->n_tested < cache->n_names && *work < SLICE_WORK);
    *work += COMPILE_WORK_PER_BYTE * (uint64_t)p->size;
    topic_pattern_free(compiled);
}

void pattern_cache_advance(struct pattern_cache *cache,
                           struct cached_pattern *p, uint64_t *work)
{
    if (p->n_tested < cache->n_names && *work < SLICE_WORK) {
        test_names(cache, p, work);
    }
    if (p->n_tested == cache->n_names) {
        set_pending(cache, p, false);
    }
}

/* Matches the pending patterns round-robin, so that an expensive pattern does
 * not delay the others. */
static void run_slice(struct env_timer *timer)
{
    struct pattern_cache *cache = timer->arg;
    uint64_t work = 0;
    (void)pattern_cache_refresh(cache);
    while (cache->pending != NULL && work < SLICE_WORK) {
        struct cached_pattern *p = cache->pending;
        set_pending(cache, p, false);
        pattern_cache_advance(cache, p, &work);
        set_pending(cache, p, p->n_tested < cache->n_names);
    }
    if (cache->pending != NULL) {
        env_timer_start(timer, 0);
    }
}

bool pattern_cache_is_ready(const struct pattern_cache *cache,
                            const struct cached_pattern *p)
{
    return is_current(cache) && p->n_tested == cache->n_names;
}

const struct image_topic *pattern_cache_next(const struct pattern_cache *cache,
                                             const struct cached_pattern *p,
                                             size_t *cursor)
{
    const struct image_topic *topic = NULL;
    while (topic == NULL && *cursor < p->n_tested) {
        size_t i = *cursor;
        uint64_t rest = p->matches[i / 64] >> i % 64;
        *cursor += rest == 0 ? 64 - i % 64 : 1;
        if ((rest & 1) != 0) {
            /* Name i matches. If its topic was since deleted, the lookup
             * returns NULL and the loop continues. */
            topic = image_topic(cache->image, cache->names[i]->text,
                                cache->names[i]->size);
        }
    }
    return topic;
}

/* ---- patterns ------------------------------------------------------------ */
static struct cached_pattern *find(const struct pattern_cache *cache,
                                   struct wire_str regex)
{
    struct cached_pattern *p = NULL;
    ASSERT(regex.n > 0);
    HASH_FIND(hh, cache->patterns, regex.p, (size_t)regex.n, p);
    return p;
}

const struct cached_pattern *pattern_cache_find(
    const struct pattern_cache *cache, struct wire_str regex)
{
    return find(cache, regex);
}

struct cached_pattern *pattern_cache_acquire(struct pattern_cache *cache,
                                             struct wire_str regex)
{
    struct cached_pattern *p = find(cache, regex);
    if (p == NULL) {
        p = mem_zalloc(sizeof *p + (size_t)regex.n);
        p->size = regex.n;
        memcpy(p->regex, regex.p, (size_t)regex.n);
        HASH_ADD_KEYPTR(hh, cache->patterns, p->regex, (size_t)p->size, p);
        set_pending(cache, p, true);
    }
    p->references++;
    return p;
}

void pattern_cache_release(struct pattern_cache *cache,
                           struct cached_pattern *p)
{
    if (p == NULL || --p->references > 0) {
        return;
    }
    set_pending(cache, p, false);
    HASH_DEL(cache->patterns, p);
    mem_free(p->matches);
    mem_free(p);
    if (cache->patterns == NULL) {
        env_timer_stop(&cache->timer);
        forget_names(cache);
    }
}

struct pattern_cache *pattern_cache_new(struct env *env,
                                        const struct image *image)
{
    struct pattern_cache *cache = mem_zalloc(sizeof *cache);
    cache->image = image;
    env_timer_init(env, &cache->timer, run_slice, cache);
    return cache;
}

void pattern_cache_free(struct pattern_cache *cache)
{
    ASSERT(cache->patterns == NULL);
    mem_free(cache);
}
