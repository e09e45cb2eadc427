/* Attaches a cursor (one partition's fetch state) to a source broker, detaches
 * it, and schedules its retries. */
#include <stdarg.h>
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "client/retry.h"
#include "link/fetch/fetcher_impl.h"

#define RETRY_FIRST_MS 50
#define RETRY_MAX_MS 1600
#define FAILURES_BEFORE_WARNING 5
#define LOG_WINDOW_MS 60000

struct partition *cursor_partition(const struct cursor *c)
{
    struct broker_shard *shard = c->upstream->shard;
    const struct image_topic *topic =
        image_topic_by_id(shard->image, &c->id.topic);
    if (topic == NULL || !uuid_equal(&topic->mirror.link, &c->upstream->link) ||
        mirror_fetches_from(shard->image, &topic->mirror) == NULL) {
        return NULL;
    }
    struct partition *p = shard_find_partition(shard, &c->id);
    return p != NULL && partition_role(p).ready ? p : NULL;
}

void cursor_attach(struct cursor *c, struct partition *p, node_id leader,
                   int32_t leader_epoch)
{
    ASSERT(c->at.feed == NULL && c->n_operations == 0 && !cursor_is_faulted(c));
    struct mirror_position position = partition_mirror_position(p);
    struct feed *feed = feed_of(c->upstream, leader);
    c->at = (struct attachment){
        .feed = feed,
        .step = STEP_RETENTION,
        .term = partition_role(p).term,
        .leader_epoch = leader_epoch,
        .offset = position.end.v,
        .last_epoch = position.last_epoch,
        .anchor = anchor_begin(p),
        .progress_ms = upstream_now(c->upstream),
    };
    DL_APPEND2(feed->cursors, c, at.prev, at.next);
    HASH_ADD(feed_hh, feed->by_source_id, source_id, sizeof c->source_id, c);
    feed->session_stale = true;
    feed_wake(feed);
}

void cursor_detach(struct cursor *c)
{
    struct feed *feed = c->at.feed;
    c->lookup_ms = 0;
    c->in_lookup = false;
    if (feed != NULL) {
        DL_DELETE2(feed->cursors, c, at.prev, at.next);
        HASH_DELETE(feed_hh, feed->by_source_id, c);
        feed->session_stale = true;
        c->at = (struct attachment){0};
        feed_wake(feed);
        fetcher_hurry(c->upstream->fetcher);
    }
}

void cursor_free_if_unused(struct cursor *c)
{
    if (c->upstream == NULL && c->n_operations == 0) {
        mem_free(c->topic);
        mem_free(c->problem);
        mem_free(c->fault_reason);
        mem_free(c);
    }
}

/* ---- problems ------------------------------------------------------------ */
static void advance_log_window(struct upstream *u)
{
    if (upstream_now(u) >= u->log_window_ms) {
        u->log_window_ms = upstream_now(u) + LOG_WINDOW_MS;
        u->n_logged = 0;
        u->logged_outage = false;
    }
}

void cursor_warn(struct cursor *c, const char *event, const char *reason)
{
    struct upstream *u = c->upstream;
    const struct image_link *link = image_link_by_id(u->shard->image, &u->link);
    advance_log_window(u);
    if (link != NULL && u->n_logged < LIMIT_LINK_LOG_LINES) {
        u->n_logged++;
        log_warn("link", "%s link=%s topic=%s partition=%d reason=%s", event,
                 link->name, c->topic, c->id.partition, LOG_VALUE(reason));
    }
}

void cursor_clear_problem(struct cursor *c)
{
    mem_free(c->problem);
    c->problem = NULL;
    c->n_failures = 0;
    c->regressed_ms = 0;
}

void cursor_retry(struct cursor *c, const char *format, ...)
{
    struct upstream *u = c->upstream;
    char text[LIMIT_FAILURE_REASON];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    mem_free(c->problem);
    c->problem = mem_strdup(text);
    cursor_detach(c);
    c->lookup_ms =
        upstream_now(u) +
        retry_backoff_ms(RETRY_FIRST_MS, RETRY_MAX_MS, c->n_failures);
    advance_log_window(u);
    if (c->n_failures < FAILURES_BEFORE_WARNING) {
        c->n_failures++;
    } else if (!u->logged_outage) {
        u->logged_outage = true;
        cursor_warn(c, "cannot mirror a partition; retrying", c->problem);
    }
}

void cursor_retry_error(struct cursor *c, int16_t error)
{
    const char *advice = "";
    if (error == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        advice = " Allow the link's user to read and describe the topic.";
    } else if (error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION ||
               error == KAFKA_UNKNOWN_TOPIC_ID) {
        advice = " The topic may have been deleted there.";
    }
    cursor_retry(c, "The source returned %s (error %d).%s",
                 kafka_error_name(error), error, advice);
}
