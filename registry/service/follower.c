/* Fetches the registry's topic from its leader, and applies the records on a
 * worker thread.
 *
 * Invariant: the state is that of a prefix of today's log. Whenever that is in
 * doubt, the follower drops the state and reads the topic again. */
#include <inttypes.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/registry/registry_topic.h"
#include "registry/service/service_impl.h"
#include "registry/store/log.h"
#include "schema/apis.h"
#include "schema/fetch.h"

#define FETCH_VERSION 13 /* the first with topic ids */
#define FETCH_BYTES (4 << 20)
#define FETCH_TIMEOUT_MS 10000
#define POLL_MS 5000
/* A poll that misses a committed record for so long is at a deposed leader. */
#define POLL_LATE_MS 300

/* One fetch response on its way through a worker. */
struct apply_job {
    struct env_work work;
    struct registry *registry;
    uint64_t reloads;
    struct arena arena; /* holds `records` */
    struct wire_records records;
    int64_t high_watermark;
    struct registry_log log;
};

/* ---- starting over ------------------------------------------------------- */
static void start_empty(struct follower *f)
{
    f->state = registry_state_new();
    f->snapshot = registry_state_snapshot(f->state);
    f->next = f->known_end = 0;
    f->last_epoch = -1;
    f->seeks_start = false;
}

static void reload(struct registry *r, const char *reason)
{
    struct follower *f = &r->follower;
    if (f->next > 0) {
        log_info("registry", "reading the schemas again topic=%s reason=%s",
                 r->topic_name, LOG_VALUE(reason));
    }
    atomic_store(&r->loaded, false);
    exchange_cancel(&f->fetch);
    follower_free(f);
    start_empty(f);
    f->reloads++;
    log_end_restart(r);
}

void follower_check_topic(struct registry *r)
{
    struct follower *f = &r->follower;
    if (!r->shard->caught_up) {
        return;
    }
    const struct image *image = r->shard->image;
    const struct image_topic *topic =
        image_topic(image, r->topic_name, strlen(r->topic_name));
    struct registry_ownership now = {0};
    if (topic != NULL && image_registry_owns(image, topic)) {
        now = image_registry(image);
    } else if (topic != NULL) {
        now.topic = topic->id;
    }
    if (!uuid_equal(&now.topic, &f->topic) ||
        !uuid_equal(&now.lineage, &f->lineage)) {
        f->topic = now.topic;
        f->lineage = now.lineage;
        reload(r, "the topic was replaced, adopted, released or recovered");
    }
    if (topic == NULL && !atomic_load(&r->loaded)) {
        registry_publish(r);
    }
}

/* ---- on the worker ------------------------------------------------------- */
static void apply(struct env_work *work)
{
    struct apply_job *job = work->arg;
    registry_log_apply(&job->log, job->records.p, (size_t)job->records.n);
}

/* ---- after a fetch ------------------------------------------------------- */
static void log_faults(const struct registry *r,
                       const struct registry_stats *before,
                       const struct registry_stats *now)
{
    if (now->id_conflicts > before->id_conflicts) {
        log_warn("registry",
                 "an id names several schemas, and only the first is served "
                 "topic=%s versions=%" PRId64,
                 r->topic_name, now->id_conflicts);
    }
    if (now->unreadable > before->unreadable) {
        log_warn(
            "registry",
            "unreadable records block changes of schemas; check them, then "
            "run `flotilla schema skip-unreadable` topic=%s "
            "first_offset=%" PRId64 " records=%" PRId64,
            r->topic_name, now->first_unreadable_offset, now->unreadable);
    }
}

static void update_snapshot(struct registry *r)
{
    struct follower *f = &r->follower;
    const struct registry_stats *before = registry_state_stats(f->snapshot);
    const struct registry_stats *now = registry_state_stats(f->state);
    ASSERT(now->last_offset >= before->last_offset);
    if (now->last_offset != before->last_offset) {
        log_faults(r, before, now);
        registry_state_release(f->snapshot);
        f->snapshot = registry_state_snapshot(f->state);
    }
}

/* Loading takes no snapshots, each of which would make the next records copy
 * most of the index of GUIDs. */
static void note_end(struct registry *r, int64_t high_watermark)
{
    struct follower *f = &r->follower;
    if (f->next >= high_watermark || atomic_load(&r->loaded)) {
        update_snapshot(r);
        registry_publish(r);
    }
}

static void take_state(struct registry *r, struct apply_job *job)
{
    struct follower *f = &r->follower;
    ASSERT(f->state == NULL && job->log.state != NULL);
    ASSERT(job->log.next >= f->next);
    f->state = job->log.state;
    job->log.state = NULL;
    if (job->log.next == f->next) {
        exchange_pause(&f->fetch, REGISTRY_RETRY_MS);
    }
    f->next = job->log.next;
    f->last_epoch = job->log.last_epoch;
    writer_observe(r, job->records.p, (size_t)job->records.n);
    note_end(r, job->high_watermark);
}

static void on_applied(struct env_work *work)
{
    struct apply_job *job = work->arg;
    struct registry *r = job->registry;
    ASSERT(r->n_works > 0);
    r->n_works--;
    if (r->closing || job->reloads != r->follower.reloads) {
        /* The records are not needed any more. */
    } else if (job->log.gap && atomic_load(&r->loaded)) {
        /* The gap may have held a tombstone. Its age is unknown, because the
         * last fetch may have gone to a deposed leader. */
        reload(r, "new records are already compacted, or unreadable");
    } else {
        take_state(r, job);
    }
    registry_state_release(job->log.state);
    arena_free(&job->arena);
    mem_free(job);
    registry_wake(r);
}

static void begin_apply(struct registry *r, struct arena *arena,
                        const struct fetch_response_partition *p)
{
    struct follower *f = &r->follower;
    /* One worker at a time has the state. */
    ASSERT(f->state != NULL && p->records.n > 0);
    struct apply_job *job = mem_alloc(sizeof *job);
    *job = (struct apply_job){
        .work = {.run = apply, .done = on_applied, .arg = job},
        .registry = r,
        .reloads = f->reloads,
        .records = p->records,
        .high_watermark = p->high_watermark,
        .log = {f->state, f->next, f->last_epoch, false}};
    f->state = NULL;
    arena_move(&job->arena, arena);
    r->n_works++;
    env_read_submit(r->shard->env, &job->work);
}

static void on_fetched(struct registry *r, struct route_response *response)
{
    struct follower *f = &r->follower;
    const struct fetch_response *body = response->body;
    const struct fetch_response_partition *p =
        body != NULL && body->n_responses == 1 &&
                body->responses->n_partitions == 1
            ? body->responses->partitions
            : NULL;
    ASSERT(f->state != NULL);
    f->polling = false;
    if (p == NULL) {
        exchange_failed(&f->fetch, response, KAFKA_UNKNOWN_SERVER_ERROR);
    } else if (p->error_code == KAFKA_OFFSET_OUT_OF_RANGE ||
               p->diverging_epoch.end_offset >= 0) {
        reload(r, "the topic has lost records");
        f->seeks_start = p->error_code == KAFKA_OFFSET_OUT_OF_RANGE;
        exchange_pause(&f->fetch, REGISTRY_RETRY_MS);
    } else if (p->error_code != KAFKA_NONE) {
        exchange_failed(&f->fetch, response, p->error_code);
    } else if (p->records.n > 0) {
        begin_apply(r, response->arena, p);
    } else {
        note_end(r, p->high_watermark);
        if (f->next < p->high_watermark || f->next < f->known_end) {
            exchange_pause(&f->fetch, REGISTRY_RETRY_MS);
        }
    }
}

static void on_start(struct registry *r, const struct route_response *response)
{
    struct follower *f = &r->follower;
    int16_t error;
    int64_t start = exchange_listed_offset(response, &error);
    if (start < 0) {
        exchange_failed(&f->fetch, response, error);
    } else {
        f->next = start;
        f->seeks_start = false;
    }
}

static void on_response(struct registry *r, struct route_response *response)
{
    if (r->follower.seeks_start) {
        on_start(r, response);
    } else {
        on_fetched(r, response);
    }
}

/* ---- fetching ------------------------------------------------------------ */
static void fetch(struct registry *r)
{
    struct follower *f = &r->follower;
    struct fetch_request_partition partition = {
        .current_leader_epoch = -1,
        .fetch_offset = f->next,
        .last_fetched_epoch = f->last_epoch,
        .log_start_offset = -1,
        .partition_max_bytes = FETCH_BYTES};
    struct fetch_request_topic topic = {
        .topic_id = f->topic, .partitions = &partition, .n_partitions = 1};
    struct fetch_request request;
    fetch_request_init(&request);
    f->polling = atomic_load(&r->loaded) && f->next >= f->known_end;
    request.max_wait_ms = f->polling ? POLL_MS : 0;
    request.min_bytes = 1;
    request.max_bytes = FETCH_BYTES;
    request.topics = &topic;
    request.n_topics = 1;
    exchange_send(&f->fetch, API_FETCH, FETCH_VERSION, &request,
                  FETCH_TIMEOUT_MS);
}

void follower_expect(struct registry *r, int64_t end)
{
    struct follower *f = &r->follower;
    if (f->known_end <= f->next) {
        f->known_end_ms = env_now_ms(r->shard->env);
    }
    f->known_end = end > f->known_end ? end : f->known_end;
}

void follower_step(struct registry *r)
{
    struct follower *f = &r->follower;
    if (f->polling && f->next < f->known_end &&
        env_now_ms(r->shard->env) >= f->known_end_ms + POLL_LATE_MS) {
        exchange_cancel(&f->fetch);
    }
    if (uuid_is_zero(&f->topic) || f->state == NULL ||
        !exchange_is_idle(&f->fetch)) {
        return;
    }
    if (f->seeks_start) {
        exchange_list_offset(&f->fetch, r->topic_name, TIMESTAMP_OF_START);
    } else {
        fetch(r);
    }
}

void follower_init(struct registry *r)
{
    start_empty(&r->follower);
    exchange_init(&r->follower.fetch, r, on_response);
}

void follower_free(struct follower *f)
{
    registry_state_release(f->snapshot);
    registry_state_release(f->state);
}
