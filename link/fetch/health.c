/* A cursor's mirror_health: faults, and how far behind the mirror may be. The
 * leader loads it from the partition's log in each term, and writes changes
 * back. Below LEVEL_RECOVERY it exists only in the cursor. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "link/fetch/fetcher_impl.h"
#include "metadata/links/link_settings.h"

/* health.window is stored this many times per delete.retention.ms. An outdated
 * value makes a new leader overestimate the lag, which is safe. */
#define STORES_PER_RETENTION 16
#define STORE_INTERVAL_MIN_MS 5000
/* The initial copy into an empty mirror may skip offset gaps for this long,
 * regardless of delete.retention.ms. Otherwise a topic with a very short
 * setting could never be mirrored. Exceeding the setting within this time only
 * gives a notice, unless a transaction is open. */
#define FIRST_COPY_MS 60000

/* ---- faults -------------------------------------------------------------- */
#define REBUILD "Rebuild the mirror (`flotilla link rebuild`), or fail over."
#define TOO_FAR_BEHIND                                                         \
    ": the source compacted its log while the mirror was behind by more than " \
    "delete.retention.ms. "

/* A fault's message is the first text, an offset, and the second text. */
static const char *const fault_texts[MIRROR_FAULT_COUNT][2] = {
    [MIRROR_FAULT_TRUNCATED] = {"The source's log was truncated to offset",
                                " or earlier, and has diverged from the "
                                "mirror. " REBUILD},
    [MIRROR_FAULT_DIVERGED] = {"The source has other records at offset",
                               " than the mirror, so it was restored or the "
                               "topic was recreated. " REBUILD},
    [MIRROR_FAULT_TOMBSTONES] = {"The mirror may have missed tombstones from "
                                 "offset",
                                 TOO_FAR_BEHIND REBUILD
                                 " To accept that deleted keys may remain, "
                                 "pause and resume the topic with --topic."},
    [MIRROR_FAULT_MARKERS] =
        {"The mirror may have missed the marker of an "
         "open transaction from offset",
         TOO_FAR_BEHIND REBUILD
         " If this recurs, raise that setting on the source."},
    [MIRROR_FAULT_INVALID] = {"The record batch at offset",
                              " cannot be copied. Remove the cause, then pause "
                              "and resume the mirror."},
    [MIRROR_FAULT_TOO_LARGE] = {"The record batch at offset",
                                " exceeds half of wal.file.bytes, or 32 MiB. "
                                "Raise that setting or delete the batch on the "
                                "source, then pause and resume the mirror."},
};

static void describe_fault(struct cursor *c, const char *cause)
{
    const char *const *parts = fault_texts[c->health.fault];
    char text[LIMIT_FAILURE_REASON];
    int n = snprintf(text, sizeof text, "%s %" PRId64 "%s", parts[0],
                     c->health.fault_offset.v, parts[1]);
    ASSERT(n < (int)sizeof text);
    if (cause != NULL) {
        snprintf(text + n, sizeof text - (size_t)n, " Cause: %s.", cause);
    }
    mem_free(c->fault_reason);
    c->fault_reason = mem_strdup(text);
}

static void advance_version(struct cursor *c)
{
    uint64_t version = image_version(c->upstream->shard->image).v;
    c->health.version =
        version > c->health.version ? version : c->health.version + 1;
}

static void set_fault(struct cursor *c, enum mirror_fault fault)
{
    c->health.fault = fault;
    advance_version(c);
}

void cursor_fault(struct cursor *c, enum mirror_fault fault, int64_t offset,
                  const char *cause)
{
    ASSERT(fault != MIRROR_FAULT_NONE && !cursor_is_faulted(c));
    set_fault(c, fault);
    c->health.fault_offset.v = offset;
    describe_fault(c, cause);
    cursor_detach(c);
    cursor_warn(c, "stopped mirroring a partition", c->fault_reason);
    health_update(c);
}

static const char uncompared_text[] =
    "The source compacted records before they could be compared with the "
    "mirror's. If it was restored, run `flotilla link verify`. To dismiss "
    "this, pause and resume the topic with --topic.";

void health_note_uncompared(struct cursor *c)
{
    if (!c->health.uncompared && !c->health.accepts_gaps) {
        c->health.uncompared = true;
        advance_version(c);
        cursor_warn(c, "cannot compare the end of a mirror", uncompared_text);
        health_update(c);
    }
}

const char *health_notice(const struct mirror_health *h)
{
    if (h->lacks_start) {
        return "The source has records from before the mirror's start. Rebuild "
               "the mirror to copy them.";
    }
    if (h->keeps_deleted_keys) {
        return "The mirror was behind by more than delete.retention.ms, and "
               "may have missed tombstones. Run `flotilla link verify`.";
    }
    return h->uncompared ? uncompared_text : NULL;
}

/* Clears faults when the operator pauses the link or the topic. Any pause
 * retries a batch that could not be copied, but only a pause of the topic
 * accepts missed tombstones or uncompared records. The version check ignores an
 * old pause that a starting broker replays. */
static void apply_pause(struct cursor *c, const struct image_mirror *mirror)
{
    const struct image *image = c->upstream->shard->image;
    const struct image_link *link = image_link_by_id(image, &mirror->link);
    struct mirror_health *h = &c->health;
    bool by_topic = mirror->state == MIRROR_PAUSED;
    if (image_version(image).v <= h->version ||
        !(by_topic || (link != NULL && link->paused))) {
        return;
    }
    c->first_copy_ms = 0;
    h->uncompared &= !by_topic;
    if (h->fault == MIRROR_FAULT_TOMBSTONES && by_topic) {
        h->accepts_gaps = h->keeps_deleted_keys = true;
        set_fault(c, MIRROR_FAULT_NONE);
    } else if (h->fault == MIRROR_FAULT_INVALID ||
               h->fault == MIRROR_FAULT_TOO_LARGE) {
        set_fault(c, MIRROR_FAULT_NONE);
    }
}

/* ---- compaction on the source -------------------------------------------- */
static int64_t wall_ms(const struct cursor *c)
{
    return env_wall_ms(c->upstream->shard->env);
}

static bool has_local_settings(const struct cursor *c)
{
    const struct image_link *link =
        image_link_by_id(c->upstream->shard->image, &c->upstream->link);
    return link != NULL && link_setting(link, "configs.exclude")[0] != '\0';
}

/* The source's delete.retention.ms, which the link normally copies. A cursor
 * reads the setting before it fetches any record. */
static int64_t current_retention(const struct cursor *c,
                                 const struct partition *p)
{
    if (!has_local_settings(c)) {
        return partition_delete_retention_ms(p);
    }
    return c->has_source_retention ? c->source_retention_ms : INT64_MAX;
}

static bool window_covers(const struct mirror_window *window, int64_t time_ms)
{
    return llabs(time_ms - window->since_ms) <= window->retention_ms;
}

static void extend_window(struct mirror_window *window, int64_t to_ms)
{
    if (window->since_ms != 0 && window_covers(window, to_ms)) {
        window->since_ms = to_ms;
    }
}

static void limit_retention(struct cursor *c, int64_t retention_ms)
{
    if (retention_ms < c->health.window.retention_ms) {
        c->health.window.retention_ms = retention_ms;
    }
    if (retention_ms < c->next_window.retention_ms) {
        c->next_window.retention_ms = retention_ms;
    }
}

/* Extends the windows if the source does not compact, because no tombstone
 * expires then. So even a slow copy may skip the offset gaps left by an earlier
 * cleanup.policy. */
void health_apply_cleanup(struct cursor *c, const struct exchange *x,
                          struct source_cleanup source)
{
    const struct partition *p = cursor_partition(c);
    if (source.retention_ms >= 0) {
        c->source_retention_ms = source.retention_ms;
        c->saw_compaction |= source.may_compact;
    } else if (!c->has_source_retention || !has_local_settings(c)) {
        c->source_retention_ms = partition_delete_retention_ms(p);
    }
    c->has_source_retention = true;
    limit_retention(c, c->source_retention_ms);
    if (!source.may_compact && !c->saw_compaction &&
        !partition_is_compacted(p)) {
        extend_window(&c->health.window, x->sent_wall_ms);
        extend_window(&c->next_window, x->sent_wall_ms);
    }
}

bool health_watches_cleanup(const struct cursor *c)
{
    const struct mirror_window *window = &c->health.window;
    return has_local_settings(c) ||
           (!c->saw_compaction && c->at.offset < c->source.end &&
            wall_ms(c) - window->since_ms >
                window->retention_ms / STORES_PER_RETENTION);
}

static void advance_window(struct cursor *c, const struct partition *p)
{
    if (c->next_window.since_ms != 0 &&
        partition_high_watermark(p).v >= c->next_window_offset) {
        c->health.window = c->next_window;
        c->health.accepts_gaps = false;
        c->next_window.since_ms = 0;
        c->first_copy_ms = 0;
    }
}

void health_observe(struct cursor *c, const struct exchange *x)
{
    const struct partition *p = cursor_partition(c);
    ASSERT(c->at.responded && !anchor_is_pending(&c->at.anchor));
    if (p == NULL) {
        return;
    }
    /* Start the window when the request was sent. The response may have waited
     * in a socket, so its arrival time could be much later than the state that
     * it describes. */
    struct mirror_window now = {x->sent_wall_ms, current_retention(c, p)};
    advance_window(c, p);
    bool empty = c->at.offset <= c->at.log_start;
    if (empty) { /* The mirror is empty, so earlier tombstones do not matter. */
        c->health.window = now;
        c->first_copy_ms = x->sent_ms;
    }
    if (empty || c->next_window.since_ms == 0) {
        c->next_window = now;
        c->next_window_offset = c->source.end;
        advance_window(c, p);
    }
    if (empty) {
        health_update(c);
    }
}

/* Does not depend on the source's cleanup.policy, because the policy may have
 * changed since it was last read. */
enum copy_gaps health_check_gaps(struct cursor *c, bool has_gaps)
{
    struct mirror_health *h = &c->health;
    if (c->at.offset <= c->at.log_start ||
        window_covers(&h->window, wall_ms(c))) {
        return COPY_GAPS_ANY;
    }
    if (c->first_copy_ms != 0 &&
        upstream_now(c->upstream) - c->first_copy_ms < FIRST_COPY_MS) {
        if (has_gaps && !h->keeps_deleted_keys) {
            h->keeps_deleted_keys = h->uncompared = true;
            advance_version(c);
            /* Write the two flags to the log before appending the records that
             * have gaps. */
            health_update(c);
        }
        return COPY_GAPS_STABLE;
    }
    return h->accepts_gaps ? COPY_GAPS_STABLE : COPY_GAPS_NONE;
}

/* Estimates how long the source keeps the tombstones that the mirror needs.
 * Used when no window is stored, as after a failback or an upgrade. Everything
 * that the mirror lacks was written after the mirror's newest record. */
static struct mirror_window estimate_window(const struct cursor *c,
                                            const struct partition *p)
{
    int64_t newest = partition_newest_timestamp(p);
    return (struct mirror_window){
        newest > 0 && newest <= wall_ms(c) ? newest : 0,
        current_retention(c, p)};
}

/* ---- the stored state ---------------------------------------------------- */
/* Merges the stored health into the cursor's. The cursor's may be newer, if it
 * could not be written to the log. */
static void load(struct cursor *c, const struct partition *p)
{
    struct mirror_health own = c->health, stored = partition_mirror_health(p);
    if (!cursor_is_faulted(c) || own.version <= stored.version) {
        c->health = stored;
    }
    c->health.window = own.window.since_ms > stored.window.since_ms
                           ? own.window
                           : stored.window;
    if (c->health.window.since_ms == 0) {
        c->health.window = estimate_window(c, p);
    }
    c->next_window.since_ms = 0;
    c->health_term = partition_role(p).term;
    if (cursor_is_faulted(c)) {
        describe_fault(c, NULL);
        cursor_detach(c);
    }
}

static bool needs_storing(const struct mirror_health *h,
                          const struct mirror_health *stored)
{
    int64_t moved_ms = llabs(h->window.since_ms - stored->window.since_ms);
    return h->version != stored->version ||
           h->accepts_gaps != stored->accepts_gaps ||
           h->keeps_deleted_keys != stored->keeps_deleted_keys ||
           h->uncompared != stored->uncompared ||
           h->lacks_start != stored->lacks_start ||
           (h->window.since_ms != 0 &&
            h->window.retention_ms != stored->window.retention_ms) ||
           (moved_ms >= STORE_INTERVAL_MIN_MS &&
            moved_ms >= h->window.retention_ms / STORES_PER_RETENTION);
}

void health_update(struct cursor *c)
{
    struct broker_shard *shard = c->upstream->shard;
    struct partition *p = shard_find_partition(shard, &c->id);
    const struct image_topic *topic =
        image_topic_by_id(shard->image, &c->id.topic);
    bool leads = p != NULL && partition_role(p).ready &&
                 partition_mirror_position(p).phase == MIRROR_PHASE_COPYING;
    if (leads && c->health_term.v != partition_role(p).term.v) {
        load(c, p);
    }
    if (topic != NULL) {
        apply_pause(c, &topic->mirror);
    }
    if (!leads) {
        return;
    }
    advance_window(c, p);
    limit_retention(c, current_retention(c, p));
    struct mirror_health stored = partition_mirror_health(p);
    if (needs_storing(&c->health, &stored)) {
        partition_store_mirror_health(p, &c->health);
    }
}
