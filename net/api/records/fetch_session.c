#include "net/api/records/fetch_session.h"

#include <string.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"

/* Sessions unused, or there, for this long may be evicted (as in Kafka). */
#define EVICTION_MS 120000
/* Topic ids came with this version of Fetch. */
#define VERSION_IDS 13
/* Smaller requests gain nothing from an implicit session. */
#define IMPLICIT_PARTS_MIN 4
/* A session, or an implicit one, is closed after being unused for this long. */
#define EXPIRY_MS 300000
#define IMPLICIT_EXPIRY_MS 30000

struct fetch_sessions {
    struct env *env;
    atomic_uint *n_slots; /* the sessions of all shards */
    uint32_t slots_max;
    size_t n_parts, parts_max; /* of all sessions */
    struct fetch_session *by_id;
    struct fetch_session *by_connection; /* implicit; longest unused first */
    struct env_timer expiry, implicit_expiry;
    struct fetch_watches watches;
    uint64_t n_reads;
};

static void part_changed(void *arg);
static void expire(struct env_timer *timer);

struct fetch_sessions *fetch_sessions_new(struct env *env, atomic_uint *n_slots,
                                          uint32_t slots_max, size_t parts_max)
{
    struct fetch_sessions *cache = mem_zalloc(sizeof *cache);
    cache->env = env;
    cache->n_slots = n_slots;
    cache->slots_max = slots_max;
    cache->parts_max = parts_max;
    cache->watches = (struct fetch_watches){.env = env, .fired = part_changed};
    env_timer_init(env, &cache->expiry, expire, cache);
    env_timer_init(env, &cache->implicit_expiry, expire, cache);
    return cache;
}

uint32_t fetch_sessions_count(const struct fetch_sessions *cache)
{
    return HASH_COUNT(cache->by_id);
}

uint64_t fetch_sessions_add_reads(struct fetch_sessions *cache, uint64_t n)
{
    return cache->n_reads += n;
}

/* ---- partitions of a session --------------------------------------------- */
static void part_make_ready(struct fetch_session_part *p)
{
    if (p->prev == NULL && p->taken == NULL) {
        DL_APPEND(p->session->ready, p);
    }
}

static void part_changed(void *arg)
{
    struct fetch_session_part *p = arg;
    const struct fetch_context *reader = p->session->reader;
    part_make_ready(p);
    if (p->taken == NULL && reader != NULL && reader->on_ready != NULL) {
        reader->on_ready(reader->arg);
    }
}

static void part_remove(struct fetch_session *s, struct fetch_session_part *p)
{
    if (p->prev != NULL) {
        DL_DELETE(s->ready, p);
    }
    if (p->watch != NULL && s->watcher != NULL) {
        p->watch->arg = NULL;
        LL_PREPEND(s->retired, p->watch);
    } else if (p->watch != NULL) {
        fetch_watch_drop(p->watch);
    }
    HASH_DEL(s->parts, p);
    s->cache->n_parts--;
    mem_free(p);
}

/* Writes the key; its size. `key` has room for 4 + 16 or 4 + the name. */
static size_t key_make(const struct fetch_session *s,
                       const struct wire_str *topic,
                       const struct uuid *topic_id, int32_t partition,
                       uint8_t *key)
{
    size_t n = topic->n > 0 ? (size_t)topic->n : 0;
    memcpy(key, &partition, sizeof partition);
    if (s->with_ids) {
        memcpy(key + 4, topic_id->b, sizeof topic_id->b);
        return 4 + sizeof topic_id->b;
    }
    if (n > 0) {
        memcpy(key + 4, topic->p, n);
    }
    return 4 + n;
}

/* Longer names are no topics: their partitions are not kept. */
#define KEY_MAX (4 + 255)

static bool key_fits(const struct fetch_session *s,
                     const struct wire_str *topic)
{
    return s->with_ids || topic->n <= KEY_MAX - 4;
}

struct fetch_session_part *fetch_session_find(struct fetch_session *s,
                                              const struct wire_str *topic,
                                              const struct uuid *topic_id,
                                              int32_t partition)
{
    uint8_t key[KEY_MAX];
    struct fetch_session_part *p = NULL;
    if (key_fits(s, topic)) {
        size_t n = key_make(s, topic, topic_id, partition, key);
        HASH_FIND(hh, s->parts, key, n, p);
    }
    return p;
}

/* Returns NULL if the cache is full. */
static struct fetch_session_part *part_add(
    struct fetch_session *s, const struct fetch_request_topic *topic,
    const struct fetch_request_partition *in)
{
    if (!key_fits(s, &topic->topic) ||
        s->cache->n_parts >= s->cache->parts_max) {
        return NULL;
    }
    uint8_t key[KEY_MAX];
    size_t n = key_make(s, &topic->topic, &topic->topic_id, in->partition, key);
    struct fetch_session_part *p = mem_zalloc(sizeof *p + n);
    p->session = s;
    p->order = s->next_order++;
    p->in = *in;
    p->topic_id = topic->topic_id;
    p->high_watermark = p->last_stable = p->log_start = -1;
    p->key_size = n;
    memcpy(p->key, key, n);
    if (!s->with_ids) {
        p->topic = (struct wire_str){.p = (const char *)p->key + 4,
                                     .n = (int32_t)(p->key_size - 4)};
    }
    HASH_ADD(hh, s->parts, key, p->key_size, p);
    s->cache->n_parts++;
    part_make_ready(p);
    return p;
}

/* False: there is no room for more. */
static bool part_set(struct fetch_session *s,
                     const struct fetch_request_topic *topic,
                     const struct fetch_request_partition *in)
{
    struct fetch_session_part *p =
        fetch_session_find(s, &topic->topic, &topic->topic_id, in->partition);
    if (p == NULL) {
        return part_add(s, topic, in) != NULL;
    }
    p->in = *in;
    part_make_ready(p);
    return true;
}

static bool parts_set(struct fetch_session *s, const struct fetch_request *in)
{
    for (int t = 0; t < in->n_topics; t++) {
        const struct fetch_request_topic *topic = &in->topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            if (!part_set(s, topic, &topic->partitions[i])) {
                return false;
            }
        }
    }
    return true;
}

static void parts_forget(struct fetch_session *s,
                         const struct fetch_request *in)
{
    for (int t = 0; t < in->n_forgotten_topics_data; t++) {
        const struct fetch_request_forgotten_topic *topic =
            &in->forgotten_topics_data[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            struct fetch_session_part *p = fetch_session_find(
                s, &topic->topic, &topic->topic_id, topic->partitions[i]);
            if (p != NULL) {
                part_remove(s, p);
            }
        }
    }
}

/* ---- sessions ------------------------------------------------------------ */
static void session_unref(struct fetch_session *s)
{
    ASSERT(s->refs > 0);
    if (--s->refs > 0) {
        return;
    }
    struct fetch_session_part *p = NULL;
    struct fetch_session_part *next = NULL;
    HASH_ITER(hh, s->parts, p, next)
    {
        part_remove(s, p);
    }
    mem_free(s);
}

static void session_close(struct fetch_session *s)
{
    if (s->cached) {
        s->cached = false;
        if (s->implicit) {
            HASH_DEL(s->cache->by_connection, s);
        } else {
            HASH_DEL(s->cache->by_id, s);
            atomic_fetch_sub(s->cache->n_slots, 1);
        }
        session_unref(s);
    }
}

static struct fetch_session *session_find(const struct fetch_sessions *cache,
                                          int32_t id)
{
    struct fetch_session *s = NULL;
    HASH_FIND(hh, cache->by_id, &id, sizeof id, s);
    return s;
}

static void close_all(struct fetch_sessions *cache)
{
    struct fetch_session *s = NULL;
    struct fetch_session *next = NULL;
    HASH_ITER(hh, cache->by_id, s, next)
    {
        session_close(s);
    }
    HASH_ITER(hh, cache->by_connection, s, next)
    {
        session_close(s);
    }
    if (env_timer_running(&cache->expiry)) {
        env_timer_stop(&cache->expiry);
    }
    if (env_timer_running(&cache->implicit_expiry)) {
        env_timer_stop(&cache->implicit_expiry);
    }
    ASSERT(cache->n_parts == 0);
}

void fetch_sessions_close(struct fetch_sessions *cache, void (*cb)(void *arg),
                          void *arg)
{
    close_all(cache);
    cache->parts_max = 0;
    if (cache->watches.count == 0) {
        cb(arg);
        return;
    }
    cache->watches.emptied = cb;
    cache->watches.emptied_arg = arg;
}

void fetch_sessions_free(struct fetch_sessions *cache)
{
    if (cache == NULL) {
        return;
    }
    close_all(cache);
    ASSERT(cache->watches.count == 0);
    mem_free(cache);
}

/* Closes one unused session in each event loop iteration. */
static void expire(struct env_timer *timer)
{
    struct fetch_sessions *cache = timer->arg;
    bool implicit = timer == &cache->implicit_expiry;
    struct fetch_session *s = implicit ? cache->by_connection : cache->by_id;
    uint64_t limit_ms = implicit ? IMPLICIT_EXPIRY_MS : EXPIRY_MS;
    uint64_t now = env_now_ms(cache->env);
    if (s != NULL && now - s->used_ms >= limit_ms) {
        session_close(s);
        env_timer_start(timer, 0);
    } else if (s != NULL) {
        env_timer_start(timer, s->used_ms + limit_ms - now);
    }
}

/* Makes room for a session of `size` partitions. */
static bool evict(struct fetch_sessions *cache, size_t size)
{
    uint64_t now = env_now_ms(cache->env);
    struct fetch_session *oldest = cache->by_id;
    struct fetch_session *least = NULL;
    if (oldest == NULL) {
        return false;
    }
    if (now - oldest->used_ms > EVICTION_MS) {
        session_close(oldest);
        return true;
    }
    for (struct fetch_session *s = cache->by_id; s != NULL; s = s->hh.next) {
        if (now - s->created_ms > EVICTION_MS &&
            (least == NULL || s->size < least->size)) {
            least = s;
        }
    }
    if (least == NULL || least->size >= size) {
        return false;
    }
    session_close(least);
    return true;
}

static size_t request_size(const struct fetch_request *in)
{
    size_t n = 0;
    for (int t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partitions;
    }
    return n;
}

static int32_t id_new(struct fetch_sessions *cache)
{
    int32_t id = 0;
    do {
        id = (int32_t)(env_random(cache->env) & INT32_MAX);
    } while (id == FETCH_SESSION_NONE || session_find(cache, id) != NULL);
    return id;
}

static int32_t epoch_next(int32_t epoch)
{
    return epoch == INT32_MAX ? 1 : epoch + 1;
}

/* ---- requests ------------------------------------------------------------ */
static void refuse(struct fetch_context *out, enum kafka_error error)
{
    out->kind = FETCH_REFUSED;
    out->error = error;
}

static void reader_begin(struct fetch_session *s, enum fetch_kind kind,
                         struct fetch_context *ctx)
{
    ASSERT(s->reader == NULL);
    s->used_ms = env_now_ms(s->cache->env);
    s->refs++;
    s->reader = ctx;
    s->watcher = s->watcher == NULL ? ctx : s->watcher;
    ctx->kind = kind;
    ctx->session = s;
    ctx->epoch = s->epoch;
}

/* Takes the partitions back from a request that is still in progress. The next
 * request gets no watches, so it has to read all partitions. */
static void supersede(struct fetch_session *s)
{
    s->reader = NULL;
    for (struct fetch_session_part *p = s->parts; p != NULL; p = p->hh.next) {
        p->taken = NULL;
        part_make_ready(p);
    }
}

static void incremental(struct fetch_sessions *cache,
                        const struct fetch_request *in, int16_t version,
                        struct fetch_context *out)
{
    struct fetch_session *s = session_find(cache, in->session_id);
    if (s == NULL) {
        refuse(out, KAFKA_FETCH_SESSION_ID_NOT_FOUND);
        return;
    }
    if (s->epoch != in->session_epoch) {
        refuse(out, KAFKA_INVALID_FETCH_SESSION_EPOCH);
        return;
    }
    if (s->with_ids != (version >= VERSION_IDS)) {
        refuse(out, KAFKA_FETCH_SESSION_TOPIC_ID_ERROR);
        return;
    }
    /* first of all: by it a request that still waits knows that its parts may
     * be gone */
    s->epoch = epoch_next(s->epoch);
    if (s->reader != NULL) {
        supersede(s);
    }
    if (!parts_set(s, in)) {
        session_close(s); /* too much: it begins anew */
        refuse(out, KAFKA_FETCH_SESSION_ID_NOT_FOUND);
        return;
    }
    parts_forget(s, in);
    if (s->parts == NULL) {
        session_close(s);
        out->kind = FETCH_PLAIN;
        return;
    }
    HASH_DEL(cache->by_id, s); /* to the end: used last */
    HASH_ADD(hh, cache->by_id, id, sizeof s->id, s);
    reader_begin(s, FETCH_INCREMENTAL, out);
}

void fetch_context_begin(struct fetch_sessions *cache,
                         const struct fetch_request *in, int16_t version,
                         struct fetch_context *out)
{
    *out = (struct fetch_context){.kind = FETCH_PLAIN, .error = KAFKA_NONE};
    if (in->session_epoch != FETCH_EPOCH_NONE &&
        in->session_epoch != FETCH_EPOCH_FIRST) {
        incremental(cache, in, version, out);
        return;
    }
    if (in->session_id != FETCH_SESSION_NONE) {
        struct fetch_session *s = session_find(cache, in->session_id);
        if (s != NULL) {
            session_close(s);
        }
    }
    if (in->session_epoch == FETCH_EPOCH_FIRST) {
        out->kind = FETCH_FULL;
    }
}

int32_t fetch_context_open(struct fetch_sessions *cache,
                           const struct fetch_request *in, int16_t version,
                           struct fetch_context *ctx)
{
    size_t size = request_size(in);
    if (size == 0 || (atomic_load(cache->n_slots) >= cache->slots_max &&
                      (cache->by_id == NULL || !evict(cache, size)))) {
        return FETCH_SESSION_NONE;
    }
    struct fetch_session *s = mem_zalloc(sizeof *s);
    s->cache = cache;
    s->refs = 1;
    s->id = id_new(cache);
    s->epoch = epoch_next(FETCH_EPOCH_FIRST);
    s->with_ids = version >= VERSION_IDS;
    s->size = size;
    s->created_ms = s->used_ms = env_now_ms(cache->env);
    if (!parts_set(s, in)) {
        session_unref(s);
        return FETCH_SESSION_NONE;
    }
    s->cached = true;
    HASH_ADD(hh, cache->by_id, id, sizeof s->id, s);
    atomic_fetch_add(cache->n_slots, 1);
    s->refs++;
    ctx->session = s;
    if (!env_timer_running(&cache->expiry)) {
        env_timer_start(&cache->expiry, EXPIRY_MS);
    }
    return s->id;
}

void fetch_context_end(struct fetch_context *ctx)
{
    struct fetch_session *s = ctx->session;
    if (s == NULL) {
        return;
    }
    if (s->reader == ctx) {
        s->reader = NULL;
    }
    if (s->watcher == ctx) {
        s->watcher = NULL;
        while (s->retired != NULL) {
            struct fetch_watch *w = s->retired;
            s->retired = w->next;
            fetch_watch_drop(w);
        }
    }
    ctx->session = NULL;
    session_unref(s);
}

/* ---- implicit sessions --------------------------------------------------- */
static bool part_is(const struct fetch_session_part *p,
                    const struct fetch_request_topic *topic, int32_t partition)
{
    if (p == NULL || p->in.partition != partition) {
        return false;
    }
    return p->session->with_ids
               ? memcmp(&p->topic_id, &topic->topic_id, sizeof p->topic_id) == 0
               : p->topic.n == topic->topic.n && p->topic.n > 0 &&
                     memcmp(p->topic.p, topic->topic.p, (size_t)p->topic.n) ==
                         0;
}

/* Brings one partition up to date. `guess` saves the lookup while the client
 * keeps its order. Returns NULL if the cache is full, or for a duplicate. */
static struct fetch_session_part *part_name(
    struct fetch_session *s, struct fetch_session_part *guess,
    const struct fetch_request_topic *topic,
    const struct fetch_request_partition *in)
{
    struct fetch_session_part *p =
        part_is(guess, topic, in->partition)
            ? guess
            : fetch_session_find(s, &topic->topic, &topic->topic_id,
                                 in->partition);
    p = p != NULL ? p : part_add(s, topic, in);
    if (p == NULL || p->named_epoch == s->epoch) {
        return NULL;
    }
    p->named_epoch = s->epoch;
    if (p->in.fetch_offset != in->fetch_offset ||
        p->in.current_leader_epoch != in->current_leader_epoch ||
        p->in.last_fetched_epoch != in->last_fetched_epoch) {
        part_make_ready(p);
    }
    p->in = *in;
    return p;
}

/* Makes the session's partitions those of the request. */
static bool parts_replace(struct fetch_session *s,
                          const struct fetch_request *in)
{
    struct fetch_session_part *p = NULL;
    struct fetch_session_part *next = s->parts;
    uint64_t n = 0;
    s->epoch = epoch_next(s->epoch);
    for (int t = 0; t < in->n_topics; t++) {
        const struct fetch_request_topic *topic = &in->topics[t];
        for (int i = 0; i < topic->n_partitions; i++) {
            p = part_name(s, next, topic, &topic->partitions[i]);
            if (p == NULL) {
                return false;
            }
            p->order = n++;
            next = p->hh.next;
        }
    }
    for (p = s->parts; HASH_COUNT(s->parts) > n; p = next) {
        next = p->hh.next;
        if (p->named_epoch != s->epoch) {
            part_remove(s, p);
        }
    }
    return true;
}

void fetch_context_imply(struct fetch_sessions *cache,
                         const struct fetch_request *in, int16_t version,
                         uint64_t connection, struct fetch_context *ctx)
{
    struct fetch_session *s = NULL;
    size_t size = request_size(in);
    ASSERT(ctx->kind == FETCH_PLAIN);
    if (size < IMPLICIT_PARTS_MIN) {
        return;
    }
    HASH_FIND(hh, cache->by_connection, &connection, sizeof connection, s);
    if (s != NULL &&
        (s->reader != NULL || s->with_ids != (version >= VERSION_IDS))) {
        return;
    }
    /* Half of the cache is left to the sessions that clients ask for. */
    size_t held = s == NULL ? 0 : HASH_COUNT(s->parts);
    if (size > held && cache->n_parts + size - held > cache->parts_max / 2) {
        return;
    }
    if (s == NULL) {
        s = mem_alloc(sizeof *s);
        *s = (struct fetch_session){.cache = cache,
                                    .refs = 1,
                                    .cached = true,
                                    .implicit = true,
                                    .connection = connection,
                                    .with_ids = version >= VERSION_IDS};
    } else {
        HASH_DEL(cache->by_connection, s);
    }
    HASH_ADD(hh, cache->by_connection, connection, sizeof connection, s);
    if (!parts_replace(s, in)) {
        session_close(s);
        return;
    }
    reader_begin(s, FETCH_IMPLICIT, ctx);
    if (!env_timer_running(&cache->implicit_expiry)) {
        env_timer_start(&cache->implicit_expiry, IMPLICIT_EXPIRY_MS);
    }
}

/* ---- reading ------------------------------------------------------------- */
bool fetch_context_is_reader(const struct fetch_context *ctx)
{
    return ctx->session != NULL && ctx->session->reader == ctx;
}

void fetch_context_refresh(struct fetch_context *ctx,
                           const struct fetch_conditions *now,
                           uint64_t max_age_ms)
{
    struct fetch_session *s = ctx->session;
    const struct fetch_conditions *then = &s->conditions;
    uint64_t now_ms = env_now_ms(s->cache->env);
    ASSERT(fetch_context_is_reader(ctx));
    if (now_ms - s->refreshed_ms < max_age_ms &&
        now->metadata.v == then->metadata.v &&
        now->connection == then->connection &&
        now->isolation == then->isolation && now->by_rack == then->by_rack) {
        return;
    }
    s->conditions = *now;
    s->refreshed_ms = now_ms;
    for (struct fetch_session_part *p = s->parts; p != NULL; p = p->hh.next) {
        part_make_ready(p);
    }
}

static int by_order(const struct fetch_session_part *a,
                    const struct fetch_session_part *b)
{
    return (a->order > b->order) - (a->order < b->order);
}

void fetch_context_take(
    struct fetch_context *ctx,
    struct fetch_part *(*take)(void *arg, struct fetch_session_part *part))
{
    struct fetch_session *s = ctx->session;
    ASSERT(fetch_context_is_reader(ctx));
    DL_SORT(s->ready, by_order);
    while (s->ready != NULL) {
        struct fetch_session_part *p = s->ready;
        DL_DELETE(s->ready, p);
        p->prev = NULL;
        p->taken = take(ctx->arg, p);
    }
}

struct fetch_watch *fetch_context_watch(struct fetch_context *ctx,
                                        struct fetch_session_part *part,
                                        const struct partition_id *id,
                                        struct env *owner)
{
    struct fetch_session *s = ctx->session;
    if (s->watcher != ctx) {
        return NULL;
    }
    if (part->watch != NULL && memcmp(&part->watch->id, id, sizeof *id) != 0) {
        fetch_watch_drop(part->watch); /* the name has a new topic */
        part->watch = NULL;
    }
    if (part->watch == NULL) {
        part->watch = fetch_watch_new(&s->cache->watches, id, owner, part);
    }
    return part->watch;
}

void fetch_context_return(struct fetch_context *ctx,
                          struct fetch_session_part *part, bool caught_up)
{
    ASSERT(fetch_context_is_reader(ctx) && part->taken != NULL);
    ASSERT(IMPLIES(caught_up, ctx->session->watcher == ctx));
    part->taken = NULL;
    if (!caught_up || !part->watch->lent) {
        part_make_ready(part);
    }
}

bool fetch_session_told(struct fetch_session *s,
                        struct fetch_session_part *part,
                        const struct fetch_response_partition *out)
{
    bool news = out->error_code != KAFKA_NONE || out->records.n > 0 ||
                out->high_watermark != part->high_watermark ||
                out->last_stable_offset != part->last_stable ||
                out->log_start_offset != part->log_start ||
                out->preferred_read_replica >= 0 ||
                out->diverging_epoch.epoch >= 0;
    part->high_watermark =
        out->error_code != KAFKA_NONE ? -1 : out->high_watermark;
    part->last_stable = out->last_stable_offset;
    part->log_start = out->log_start_offset;
    if (out->records.n > 0 && !s->implicit) {
        part->order = s->next_order++;
        HASH_DEL(s->parts, part);
        HASH_ADD(hh, s->parts, key, part->key_size, part);
    }
    return news;
}
