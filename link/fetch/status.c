#include "link/fetch/status.h"

#include "link/fetch/fetcher_impl.h"
#include "link/link.h"

/* A source counts as responding until a Fetch response is overdue by this
 * long. */
#define RESPONSE_GRACE_MS 2000
#define SILENCE_MS 10000
#define STALL_MS 30000

void sighting_confirm(struct sighting *s, int64_t end, uint64_t now_ms)
{
    s->seen_ms = now_ms;
    s->measured |= end >= s->end || (s->goal >= 0 && end >= s->goal);
    if (end >= s->end) {
        s->complete_ms = now_ms;
        s->goal = -1;
    } else if (end >= s->goal) {
        s->complete_ms = s->goal >= 0 ? s->goal_ms : s->complete_ms;
        s->goal = s->end;
        s->goal_ms = now_ms;
    }
}

int64_t cursor_inherited_lag_ms(const struct cursor *c)
{
    struct broker_shard *shard = c->upstream->shard;
    if (c->source.measured || c->empty_ms != 0) {
        return 0;
    }
    int64_t newest =
        partition_newest_timestamp(shard_find_partition(shard, &c->id));
    return newest < 0 ? 0 : env_wall_ms(shard->env) - newest;
}

static bool source_is_responding(const struct cursor *c, uint64_t now)
{
    return c->at.responded &&
           now - c->source.seen_ms <=
               kafka_client_settings(c->upstream->client)->fetch_wait_ms +
                   RESPONSE_GRACE_MS;
}

static void describe_cursor(const struct cursor *c, struct fetcher_status *out)
{
    const struct sighting *s = &c->source;
    uint64_t now = upstream_now(c->upstream);
    bool responding = source_is_responding(c, now);
    if (s->end >= 0) {
        out->state = FETCHER_MIRRORING;
        out->source_start = s->start;
        out->source_end = s->end;
        out->source_last_stable = s->last_stable;
        out->source_age_ms = (int64_t)(now - s->seen_ms);
        out->lag_records =
            s->end > out->mirror_end ? s->end - out->mirror_end : 0;
    }
    out->lag_ms = responding && out->lag_records == 0
                      ? 0
                      : (int64_t)(now - s->complete_ms);
    out->bytes = c->bytes;
    out->verified = c->at.responded;
    /* Do not report a single recent failure, which is normal when the source
     * changes its leader. */
    if (c->n_failures > 1 ||
        (c->n_failures == 1 && out->source_age_ms > SILENCE_MS)) {
        out->state = FETCHER_UNAVAILABLE;
        out->reason = c->problem;
    } else if (c->at.feed != NULL && c->at.feed->withheld_ms > 0 &&
               now - c->at.feed->withheld_ms > STALL_MS) {
        out->state = FETCHER_UNAVAILABLE;
        out->reason =
            "The source's quota lets no records through. Raise "
            "consumer_byte_rate for the link's user.";
    } else if (c->wanted && !responding && c->at.responded &&
               out->source_age_ms > SILENCE_MS) {
        out->state = FETCHER_UNAVAILABLE;
        out->reason =
            "The source's leader has stopped responding, or throttles the "
            "link.";
    } else if (responding && s->end > c->at.offset && c->n_operations == 0 &&
               now - c->at.progress_ms > STALL_MS) {
        out->reason =
            "The source reports more records, but does not return them.";
    } else if (c->notice != NULL) {
        out->reason = c->notice;
    }
}

/* `c` may be NULL, or not have loaded the stored health yet. */
static void describe_health(const struct cursor *c, const struct partition *p,
                            struct fetcher_status *out)
{
    bool loaded = c != NULL && c->health_term.v == partition_role(p).term.v;
    struct mirror_health h = loaded ? c->health : partition_mirror_health(p);
    out->lacks_start = h.lacks_start;
    out->uncompared = h.uncompared;
    if (h.fault != MIRROR_FAULT_NONE) {
        out->state = FETCHER_FAULTED;
        out->reason =
            loaded ? c->fault_reason : "The previous leader stopped copying.";
    } else if (out->state != FETCHER_UNAVAILABLE && health_notice(&h) != NULL) {
        out->reason = health_notice(&h);
    }
}

/* Returns the warning for a former mirror that may differ from its source, or
 * "". The warning outlasts mirroring, because it may first arise during the
 * promotion. */
static const char *released_notice(const struct partition *p)
{
    struct mirror_health h = partition_mirror_health(p);
    return h.uncompared || h.keeps_deleted_keys
               ? "It may differ from the source, which compacted records "
                 "before they were copied or compared. Run `flotilla link "
                 "verify` while the source is available."
               : "";
}

static void describe_topic(const struct image *image,
                           const struct image_mirror *mirror,
                           const struct partition *p,
                           struct fetcher_status *out)
{
    if (mirror_is_released(mirror->state)) {
        enum mirror_phase phase = partition_mirror_position(p).phase;
        bool ending =
            phase == MIRROR_PHASE_COPYING || phase == MIRROR_PHASE_ENDING;
        out->state = ending ? FETCHER_ENDING : FETCHER_WRITABLE;
        out->reason = released_notice(p);
    } else if (mirror_is_faulted(mirror)) {
        out->state = FETCHER_FAULTED;
        out->reason = mirror->fault == SOURCE_FAULT_DELETED
                          ? "The topic was deleted on the source."
                          : "The topic was recreated on the source.";
    } else if (mirror_fetches_from(image, mirror) == NULL &&
               out->state != FETCHER_FAULTED) {
        out->state = FETCHER_PAUSED;
    }
}

bool fetcher_status(const struct broker_shard *shard,
                    const struct partition_id *id, struct fetcher_status *out)
{
    const struct fetcher *f = shard->links->fetcher;
    const struct image_topic *topic =
        image_topic_by_id(shard->image, &id->topic);
    const struct partition *p =
        f == NULL ? NULL : shard_find_partition(f->shard, id);
    if (topic == NULL || topic->mirror.state == MIRROR_NONE || p == NULL ||
        !partition_role(p).ready) {
        return false;
    }
    struct mirror_position position = partition_mirror_position(p);
    *out = (struct fetcher_status){
        .state = FETCHER_STARTING,
        .reason = position.skipped > 0
                      ? "The source deleted records before they were copied."
                      : "",
        .source_start = -1,
        .source_end = -1,
        .source_last_stable = -1,
        .source_age_ms = -1,
        .mirror_end = partition_high_watermark(p).v,
        .lag_records = -1,
        .lag_ms = -1,
        .skipped_offsets = position.skipped,
    };
    const struct cursor *c = fetcher_find(f, id);
    if (c != NULL) {
        describe_cursor(c, out);
    }
    describe_health(c, p, out);
    describe_topic(shard->image, &topic->mirror, p, out);
    if (c != NULL &&
        (out->state == FETCHER_PAUSED || out->state == FETCHER_UNAVAILABLE ||
         out->state == FETCHER_FAULTED)) {
        int64_t inherited_ms = cursor_inherited_lag_ms(c);
        out->lag_ms = inherited_ms > out->lag_ms ? inherited_ms : out->lag_ms;
    }
    return true;
}

void fetcher_each_status(const struct broker_shard *shard,
                         void (*each)(void *arg, const struct partition_id *id,
                                      const struct fetcher_status *status),
                         void *arg)
{
    const struct fetcher *f = shard->links->fetcher;
    for (const struct cursor *c = f == NULL ? NULL : f->cursors; c != NULL;
         c = c->hh.next) {
        struct fetcher_status status;
        if (fetcher_status(shard, &c->id, &status)) {
            each(arg, &c->id, &status);
        }
    }
}
