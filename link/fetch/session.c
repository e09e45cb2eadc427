/* A feed's Fetch requests. In a fetch session (KIP-227), requests and responses
 * name only the partitions that have changed. */
#include <utlist.h>

#include "link/fetch/fetcher_impl.h"
#include "schema/apis.h"
#include "schema/fetch.h"

#define FETCH_WITH_EPOCHS 9
#define FETCH_LAST_BY_NAME 12
#define FETCH_LAST_FOR_CONSUMERS 16
/* The maximum wait of a Fetch that leaves out some of the feed's partitions,
 * and the minimum interval between Fetch requests that return nothing. */
#define SHORT_WAIT_MS 10
#define THROTTLE_MAX_MS 30000
#define QUOTA_WINDOW_MS 10000 /* the default length of Kafka's quota window */
#define QUOTA_BYTES_MIN 1024

/* ---- the request --------------------------------------------------------- */
struct plan {
    const struct cursor *isolated; /* the only cursor to fetch, or NULL */
    size_t n_ready, n_left_out, n_changed;
    bool by_name;
};

static bool is_ready(const struct cursor *c)
{
    return c->n_operations < LIMIT_PARTITION_COPIES && !c->at.offset_unknown;
}

static bool has_changed(const struct cursor *c)
{
    return !c->at.in_session || c->at.session_offset != c->at.offset;
}

static struct plan plan_request(struct feed *feed)
{
    struct plan plan = {0};
    if (feed->session_stale) {
        feed->session_stale = false;
        /* Epoch 0 closes the old fetch session and opens a new session. */
        feed->session_epoch = 0;
    }
    for (struct cursor *c = feed->cursors; c != NULL; c = c->at.next) {
        c->at.in_session &= feed->session_epoch != 0;
        plan.by_name |= uuid_is_zero(&c->source_id.topic);
        plan.n_ready += is_ready(c);
        plan.n_left_out += !is_ready(c);
        plan.n_changed += has_changed(c);
        if (c->isolated && is_ready(c)) {
            plan.isolated = c;
        }
    }
    if (plan.isolated != NULL) {
        plan.n_left_out += plan.n_ready - 1;
        plan.n_ready = 1;
    }
    return plan;
}

static void add_partition(struct fetch_request *r, struct arena *a,
                          const struct cursor *c,
                          struct fetch_request_partition *slot)
{
    const struct kafka_settings *s = kafka_client_settings(c->upstream->client);
    if (r->n_topics == 0 ||
        !wire_str_is(r->topics[r->n_topics - 1].topic, c->topic)) {
        r->topics[r->n_topics++] = (struct fetch_request_topic){
            .topic = wire_str_of(arena_strdup(a, c->topic)),
            .topic_id = c->source_id.topic,
            .partitions = slot,
        };
    }
    r->topics[r->n_topics - 1].n_partitions++;
    bool probes = anchor_is_pending(&c->at.anchor);
    *slot = (struct fetch_request_partition){
        .partition = c->id.partition,
        .current_leader_epoch = c->at.leader_epoch,
        .fetch_offset = probes ? c->at.anchor.probe : c->at.offset,
        .last_fetched_epoch =
            c->at.leader_epoch < 0 || probes ? -1 : c->at.last_epoch,
        .log_start_offset = -1,
        .partition_max_bytes = (int32_t)s->fetch_partition_bytes,
    };
}

static void forget_partition(struct fetch_request *r, struct arena *a,
                             const struct cursor *c)
{
    r->forgotten_topics_data[r->n_forgotten_topics_data++] =
        (struct fetch_request_forgotten_topic){
            .topic = wire_str_of(arena_strdup(a, c->topic)),
            .topic_id = c->source_id.topic,
            .partitions =
                arena_copy(a, &c->id.partition, sizeof c->id.partition),
            .n_partitions = 1,
        };
}

static void add_cursors(struct fetch_request *r, struct arena *a,
                        struct feed *feed, const struct plan *plan)
{
    struct fetch_request_partition *slot =
        arena_array(a, plan->n_changed, sizeof *slot);
    r->topics = arena_array(a, plan->n_changed, sizeof *r->topics);
    r->forgotten_topics_data =
        arena_array(a, plan->n_left_out, sizeof *r->forgotten_topics_data);
    for (struct cursor *c = feed->cursors; c != NULL; c = c->at.next) {
        bool included =
            plan->isolated != NULL ? c == plan->isolated : is_ready(c);
        if (included && has_changed(c)) {
            add_partition(r, a, c, slot++);
        } else if (!included && c->at.in_session) {
            forget_partition(r, a, c);
        }
        if (included && !c->at.responded) {
            r->max_wait_ms = 0; /* get the cursor's first status promptly */
        }
        c->at.requested = c->at.in_session = included;
        c->at.session_offset = c->at.offset;
    }
}

void session_build(struct feed *feed, struct exchange *x)
{
    const struct kafka_settings *s =
        kafka_client_settings(feed->upstream->client);
    struct plan plan = plan_request(feed);
    if (plan.n_ready == 0) {
        return;
    }
    struct fetch_request *r = arena_alloc(&x->call.arena, sizeof *r);
    fetch_request_init(r);
    r->max_wait_ms =
        plan.n_left_out > 0 ? SHORT_WAIT_MS : (int32_t)s->fetch_wait_ms;
    r->min_bytes = 1;
    r->include_roll_markers = true;
    r->max_bytes =
        (int32_t)(feed->quota_bytes > 0 ? feed->quota_bytes : s->fetch_bytes);
    r->session_id = feed->session_id;
    r->session_epoch = feed->session_epoch;
    add_cursors(r, &x->call.arena, feed, &plan);
    x->n_cursors = (int32_t)plan.n_ready;
    x->call.api = API_FETCH;
    x->call.min_version = FETCH_WITH_EPOCHS;
    x->call.max_version =
        plan.by_name ? FETCH_LAST_BY_NAME : FETCH_LAST_FOR_CONSUMERS;
    x->call.wait_ms = (uint32_t)r->max_wait_ms;
    x->call.request = r;
}

/* ---- the response -------------------------------------------------------- */
static bool apply_topic(struct feed *feed, struct exchange *x,
                        const struct fetch_response_topic *t)
{
    bool advanced = false;
    for (int32_t i = 0; i < t->n_partitions; i++) {
        struct partition_id id = {t->topic_id,
                                  t->partitions[i].partition_index};
        struct cursor *c;
        if (x->call.version <= FETCH_LAST_BY_NAME) {
            c = upstream_find(feed->upstream, t->topic, id.partition);
        } else {
            HASH_FIND(feed_hh, feed->by_source_id, &id, sizeof id, c);
        }
        if (feed_claim(feed, c) != NULL &&
            records_apply(c, x, &t->partitions[i])) {
            advanced = true;
            DL_DELETE2(feed->cursors, c, at.prev, at.next);
            DL_APPEND2(feed->cursors, c, at.prev, at.next);
        }
    }
    return advanced;
}

/* Handles the partitions that the response omits. An incremental response omits
 * what is unchanged, and a throttled one omits everything. The feed treats
 * other omissions as errors. */
static void apply_omissions(struct feed *feed, bool throttled)
{
    uint64_t now = upstream_now(feed->upstream);
    for (struct cursor *c = feed->cursors; c != NULL; c = c->at.next) {
        if (throttled) {
            c->at.requested = false;
        } else if (c->at.requested && c->at.responded &&
                   feed->session_epoch != 0) {
            c->at.requested = c->isolated = false;
            sighting_confirm(&c->source,
                             c->n_operations == 0 ? c->at.offset : -1, now);
            health_observe(c, feed->exchange);
        }
    }
}

/* Handles a top-level Fetch error by resetting the session. If the failed
 * request was already a full fetch, the session is not the cause, so the
 * cursors back off. */
static void apply_error(struct feed *feed, int16_t error)
{
    struct cursor *c, *next;
    DL_FOREACH_SAFE2(feed->cursors, c, next, at.next)
    {
        c->at.requested = false;
        if (feed->session_epoch == 0) {
            cursor_retry_error(c, error);
        }
    }
    feed->session_id = feed->session_epoch = 0;
}

/* Kafka withholds a response that would exceed the quota, and old releases do
 * not limit its size to what one quota window allows. The same request would
 * fail forever, so the size shrinks by the excess and then recovers slowly. */
static void adapt_to_quota(struct feed *feed, const struct exchange *x,
                           bool withheld)
{
    const struct fetch_request *request = x->call.request;
    const struct fetch_response *r = x->call.response;
    uint64_t bytes = (uint64_t)request->max_bytes;
    if (withheld) {
        bytes = bytes / 2 * QUOTA_WINDOW_MS /
                (QUOTA_WINDOW_MS + (uint64_t)r->throttle_time_ms);
        bytes = bytes > QUOTA_BYTES_MIN ? bytes : QUOTA_BYTES_MIN;
        feed->withheld_ms =
            feed->withheld_ms > 0 ? feed->withheld_ms : x->sent_ms;
    } else {
        bytes += bytes / 4;
        feed->withheld_ms = 0;
    }
    feed->quota_bytes =
        bytes < kafka_client_settings(feed->upstream->client)->fetch_bytes
            ? (uint32_t)bytes
            : 0;
}

uint64_t session_apply(struct feed *feed, struct exchange *x)
{
    const struct fetch_response *r = x->call.response;
    if (r->error_code != KAFKA_NONE) {
        apply_error(feed, r->error_code);
        return SHORT_WAIT_MS;
    }
    bool advanced = false;
    for (int32_t i = 0; i < r->n_responses; i++) {
        advanced |= apply_topic(feed, x, &r->responses[i]);
    }
    bool withheld = r->throttle_time_ms > 0 && r->n_responses == 0;
    apply_omissions(feed, withheld);
    adapt_to_quota(feed, x, withheld);
    feed->session_id = r->session_id;
    feed->session_epoch =
        r->session_id == 0 ? 0 : feed->session_epoch % INT32_MAX + 1;
    if (r->throttle_time_ms > 0) {
        return r->throttle_time_ms < THROTTLE_MAX_MS
                   ? (uint64_t)r->throttle_time_ms
                   : THROTTLE_MAX_MS;
    }
    uint64_t elapsed = upstream_now(feed->upstream) - x->sent_ms;
    return advanced || elapsed >= SHORT_WAIT_MS ? 0 : SHORT_WAIT_MS - elapsed;
}
