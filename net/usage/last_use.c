#include "net/usage/last_use.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/crc32c.h"
#include "base/env/env_clock.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "broker/peers/peer_history.h"
#include "metadata/image/topic_history.h"
#include "metadata/image/topic_uses.h"
#include "metadata/usage/use_records.h"
#include "net/front.h"
#include "net/usage/topic_clients.h"
#include "net/usage/use_reports.h"

#define FILE_NAME "last-use"
#define FILE_VERSION 1
#define FILE_BYTES_MAX ((size_t)64 << 20)
#define TOPIC_BYTES 32
#define DOWNTIME_MAX_MS 3600000
#define AGE_MAX_MS ((int64_t)1 << 50)
#define TICK_MS 1000
#define MAINTAIN_MS 30000
#define BROKERS_CHANGED "saw a broker join, leave or change its disk"

struct last_use {
    struct broker_shard *shard;
    struct env_timer timer;
    log_index synced; /* the image that the table reflects */
    struct use_reports *reports;

    /* Only on shard 0. */
    int64_t started_ms, maintained_ms;
    bool has_brokers;
    uint32_t brokers;   /* a checksum of their ids and directories */
    int64_t changed_ms; /* when they last changed, or USAGE_NEVER */
    /* The table's last uses are complete since then, or USAGE_NEVER. */
    int64_t since_ms;
    const char *since_event;
    bool has_filled_start; /* fill_gap has replaced the earlier runs' uses */
    /* From the file, if `has_saved`. */
    bool has_saved;
    uint64_t saved_run;
};

static int64_t now_of(const struct broker_shard *s)
{
    return (int64_t)env_now_ms(s->env);
}

/* Changes with an undeletion, a rename, and the end of a mirror or restore. */
static int64_t stamp_of(const struct image_topic *topic)
{
    int64_t ms = topic->history != NULL ? topic->history->changed_ms : 0;
    return 2 * ms + topic_is_written_by_brokers(topic);
}

/* ---- following the metadata ---------------------------------------------- */
static bool has_whole_image(const struct broker_shard *s)
{
    return s->caught_up && !image_is_loading(s->image);
}

/* Some uses are missing, so each topic counts as used as late as the metadata
 * allows. Without that knowledge, the gap stays, and `event` is its reason. */
static void fill_gap(struct last_use *l, const char *event)
{
    const struct broker_shard *s = l->shard;
    const struct topic_uses uses = image_topic_uses(s->image);
    const struct expiry_time now = env_expiry_time(s->env);
    const bool is_known = !topic_uses_have_gap(uses, env_wall_ms(s->env));
    const int64_t since_ms =
        now_of(s) - (is_known ? MAX(0, expiry_age_ms(now, uses.since_ms)) : 0);
    if (since_ms > l->since_ms) {
        l->since_ms = since_ms;
        l->since_event = is_known ? "began to track topics" : event;
    }
    const struct image_topic *const *topics = NULL;
    int n = is_known ? image_topics(s->image, &topics) : 0;
    for (int i = 0; i < n; i++) {
        struct topic_use *use =
            topic_clients_topic(s->clients->topic_clients, &topics[i]->id);
        int64_t used_ms = now_of(s) - topic_unused_ms(topics[i], now);
        use->used_ms = MAX(use->used_ms, used_ms);
        use->stamp = use->stamp < 0 ? stamp_of(topics[i]) : use->stamp;
    }
}

static bool continues_saved_run(const struct last_use *l)
{
    const struct history *h = peer_history_current(l->shard->broker);
    return l->has_saved && h != NULL && h->n_runs >= 2 &&
           h->runs[h->n_runs - 2].id == l->saved_run;
}

/* Checked on every query, because peers report a restored directory later. */
static bool lacks_earlier_runs(const struct last_use *l)
{
    return !l->has_filled_start && !continues_saved_run(l);
}

static void sync_brokers(struct last_use *l)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(l->shard->image, &brokers);
    uint32_t sum = 0;
    for (int i = 0; i < n; i++) {
        uint8_t node[4];
        put_u32(node, (uint32_t)brokers[i]->node);
        sum = crc32c(crc32c(sum, node, sizeof node), brokers[i]->directory.b,
                     sizeof brokers[i]->directory.b);
    }
    if (lacks_earlier_runs(l)) {
        l->has_filled_start = true;
        fill_gap(l, "started without its earlier knowledge");
    }
    if (!l->has_brokers) {
        l->started_ms = now_of(l->shard);
    } else if (sum != l->brokers) {
        l->changed_ms = now_of(l->shard);
        fill_gap(l, BROKERS_CHANGED);
    }
    l->has_brokers = true;
    l->brokers = sum;
}

static void sync_topics(const struct broker_shard *s)
{
    const struct image_topic *const *topics = NULL;
    int n = image_topics(s->image, &topics);
    for (int i = 0; i < n; i++) {
        struct topic_use *use =
            topic_clients_topic(s->clients->topic_clients, &topics[i]->id);
        if (use->stamp != stamp_of(topics[i])) {
            use->stamp = stamp_of(topics[i]);
            use->used_ms = now_of(s);
        }
    }
}

static bool is_stored(const void *image, const struct uuid *id)
{
    return image_stored_topic(image, id) != NULL;
}

static void tick(struct env_timer *timer)
{
    struct last_use *l = timer->arg;
    const struct broker_shard *s = l->shard;
    env_timer_start(timer, TICK_MS);
    if (!has_whole_image(s)) {
        return;
    }
    const bool has_changed = l->synced.v != image_content_version(s->image).v;
    if (s->index == 0 &&
        (has_changed || now_of(s) - l->maintained_ms >= MAINTAIN_MS)) {
        l->maintained_ms = now_of(s);
        use_records_maintain(broker_metadata(s->broker));
    }
    if (!has_changed) {
        return;
    }
    l->synced = image_content_version(s->image);
    topic_clients_prune(s->clients->topic_clients, is_stored, s->image);
    if (s->index == 0) {
        sync_brokers(l);
        sync_topics(s);
    }
}

/* ---- queries ------------------------------------------------------------- */
static int64_t idle_of(const struct broker_shard *s,
                       const struct topic_use *use)
{
    return use == NULL || use->used_ms == USAGE_NEVER
               ? INT64_MAX
               : MAX(0, now_of(s) - use->used_ms);
}

int64_t last_use_idle_ms(const struct broker_shard *s, const struct uuid *id)
{
    const struct topic_use *use =
        topic_clients_find(s->clients->topic_clients, id);
    if (s->index == 0) {
        const struct image_topic *topic = image_topic_by_id(s->image, id);
        if (topic == NULL || use == NULL || use->stamp != stamp_of(topic) ||
            topic_is_written_by_brokers(topic)) {
            return 0;
        }
    }
    return idle_of(s, use);
}

static struct usage_coverage coverage_since(const struct last_use *l,
                                            int64_t since_ms, const char *event)
{
    return (struct usage_coverage){MAX(1, now_of(l->shard) - since_ms), event};
}

static struct usage_coverage topics_coverage(const struct last_use *l)
{
    return coverage_since(l, l->since_ms, l->since_event);
}

void last_use_coverage(struct broker_shard *first,
                       struct usage_coverage *topics,
                       struct usage_coverage *clients)
{
    struct last_use *l = first->clients->last_use;
    /* Only its peers can tell that the data directory was restored. */
    if (!has_whole_image(first) || !peer_history_is_checked(first->broker)) {
        *topics = *clients = (struct usage_coverage){0, "was catching up"};
        return;
    }
    sync_brokers(l);
    *topics = topics_coverage(l);
    *clients = l->changed_ms > l->started_ms
                   ? coverage_since(l, l->changed_ms, BROKERS_CHANGED)
                   : coverage_since(l, l->started_ms, "started");
}

/* ---- the file ------------------------------------------------------------ */
static void path_of(const struct broker *b, char path[LIMIT_PATH])
{
    snprintf(path, LIMIT_PATH, "%s/" FILE_NAME, broker_data_dir(b));
}

static int64_t get_time(struct reader *r, int64_t now_ms)
{
    uint64_t age_ms = codec_get_u64(r);
    return age_ms <= AGE_MAX_MS ? now_ms - (int64_t)age_ms : now_ms;
}

static void decode(struct last_use *l, const uint8_t *bytes, size_t size)
{
    const struct broker_shard *s = l->shard;
    if (size < sizeof(uint32_t)) {
        return;
    }
    size -= sizeof(uint32_t);
    struct reader r = codec_reader(bytes, size);
    if (get_u32(bytes + size) != crc32c(0, bytes, size) ||
        codec_get_u32(&r) != FILE_VERSION) {
        return;
    }
    uint64_t run = codec_get_u64(&r);
    int64_t stopped_ms = (int64_t)codec_get_u64(&r);
    int64_t machine_ms = env_machine_ms(s->env);
    uint32_t brokers = codec_get_u32(&r);
    int64_t since_ms = get_time(&r, now_of(s));
    uint32_t n = codec_get_count(&r, TOPIC_BYTES, UINT32_MAX);
    if (!codec_ok(&r) || stopped_ms < machine_ms - DOWNTIME_MAX_MS ||
        stopped_ms > machine_ms + CLOCK_TOLERANCE_MS) {
        return;
    }
    l->has_saved = l->has_brokers = true;
    l->saved_run = run;
    l->since_ms = since_ms;
    l->since_event = "began to track topics";
    l->brokers = brokers;
    for (uint32_t i = 0; i < n; i++) {
        const struct uuid id = codec_get_uuid(&r);
        struct topic_use *use =
            topic_clients_topic(s->clients->topic_clients, &id);
        use->stamp = (int64_t)codec_get_u64(&r);
        use->used_ms = get_time(&r, now_of(s));
    }
}

static void load(struct last_use *l)
{
    struct env *env = l->shard->env;
    char path[LIMIT_PATH];
    void *bytes;
    size_t size;
    path_of(l->shard->broker, path);
    if (env_file_read_whole(env, path, FILE_BYTES_MAX, &bytes, &size) ==
        ERR_OK) {
        if (env_file_unlink(env, path) == ERR_OK) {
            decode(l, bytes, size);
        }
        mem_free(bytes);
    }
}

struct saving {
    const struct broker *broker;
    struct buffer topics;
};

static void put_topic(void *arg, const struct topic_use *topic)
{
    struct saving *saving = arg;
    int64_t idle_ms = INT64_MAX;
    for (unsigned i = 0; i < broker_n_shards(saving->broker); i++) {
        const struct broker_shard *s = broker_shard(saving->broker, i);
        int64_t here_ms = idle_of(
            s, topic_clients_find(s->clients->topic_clients, &topic->id));
        idle_ms = MIN(idle_ms, here_ms);
    }
    codec_put_uuid(&saving->topics, &topic->id);
    codec_put_u64(&saving->topics, (uint64_t)topic->stamp);
    codec_put_u64(&saving->topics, (uint64_t)idle_ms);
}

void last_use_save(struct broker *b)
{
    /* The history is opened after all shards. */
    const struct history *h = peer_history_current(b);
    const struct broker_shard *first = broker_shard(b, 0);
    if (h == NULL || lacks_earlier_runs(first->clients->last_use)) {
        return;
    }
    const struct last_use *l = first->clients->last_use;
    struct saving saving = {.broker = b};
    struct buffer out = {0};
    char path[LIMIT_PATH];
    topic_clients_each_topic(first->clients->topic_clients, put_topic, &saving);
    codec_put_u32(&out, FILE_VERSION);
    codec_put_u64(&out, h->runs[h->n_runs - 1].id);
    codec_put_u64(&out, (uint64_t)env_machine_ms(first->env));
    codec_put_u32(&out, l->brokers);
    codec_put_u64(&out, (uint64_t)topics_coverage(l).complete_ms);
    codec_put_u32(&out, (uint32_t)(saving.topics.size / TOPIC_BYTES));
    if (saving.topics.size > 0) {
        buffer_append(&out, saving.topics.data, saving.topics.size);
    }
    codec_put_u32(&out, crc32c(0, out.data, out.size));
    path_of(b, path);
    enum err status =
        env_file_write_whole(first->env, path, out.data, out.size);
    if (status != ERR_OK) {
        log_warn("broker",
                 "cannot write %s, so `topic list --unused` starts over: %s",
                 path, err_text(status));
    }
    buffer_free(&saving.topics);
    buffer_free(&out);
}

/* ---- the life cycle ------------------------------------------------------ */
struct last_use *last_use_open(struct broker_shard *s)
{
    struct last_use *l = mem_zalloc(sizeof *l);
    l->shard = s;
    l->started_ms = now_of(s);
    l->changed_ms = l->since_ms = USAGE_NEVER;
    l->reports = use_reports_new(s);
    if (s->index == 0) {
        load(l);
    }
    env_timer_init(s->env, &l->timer, tick, l);
    env_timer_start(&l->timer, TICK_MS);
    return l;
}

void last_use_stop(struct last_use *l)
{
    env_timer_stop(&l->timer);
    use_reports_stop(l->reports);
}

void last_use_free(struct last_use *l)
{
    last_use_stop(l);
    use_reports_free(l->reports);
    mem_free(l);
}
