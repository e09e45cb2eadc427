/* The log's beginning: moved by DeleteRecords and by retention, which the
 * leader decides and every replica applies as a control entry, so that all
 * agree; files go after it, each replica by itself. Expiry of producers takes
 * the same way.
 *
 * Control entries: u16 version 1, u16 kind, then
 *   kind 1, log start:       i64 offset
 *   kind 2, forget producers: u32 count, each i64 producer id, i64 last offset
 *   kind 3, share groups:    an entry of share/share_table.h
 *   kind 4, mirror:          an entry of mirror/mirror_log.h
 *   kind 5, tier:            a change of tier/tier_list.h
 *   kind 6, roll:            nothing; see erasure/roll.h
 * Big-endian. An entry that is not understood ends the process. A new kind
 * comes with a level (base/feature_level.h): no broker gets one that it does
 * not know.
 */
#include "partition/storage/retention.h"

#include "base/assert.h"
#include "base/codec/be.h"
#include "base/env/env_clock.h"
#include "base/limits.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/tier_leader.h"
#include "raft/limits.h"

#define CONTROL_VERSION 1
#define CONTROL_LOG_START 1
#define CONTROL_FORGET 2
#define CONTROL_SHARE 3
#define CONTROL_MIRROR 4
#define CONTROL_TIER 5
#define CONTROL_ROLL 6
#define CONTROL_HEAD 4
/* The most producers that one entry expires. The next entry follows when it is
 * applied, and no more producers than this can be added in between. */
#define FORGET_MAX LIMIT_RAFT_ENTRIES
/* At LIMIT_PRODUCERS, one entry makes space for this many new producers. */
#define FORGET_EXCESS_MIN 256
#define FORGET_SIZE 16

/* Even beyond LIMIT_PRODUCERS a producer is kept this long, so that its retries
 * are not appended twice. */
#define FORGET_AGE_MS 5000

/* How often retention and expiry are looked at: well below any time a user
 * would set, and cheap (no file is touched). */
#define MAINTENANCE_MS 5000
/* Erasure takes several passes, which must fit into its deadline. */
#define PASSES_PER_ERASE_INTERVAL 4
/* Leaves the loop and the disk to others between rounds that hurry. */
#define SOON_MS 50

/* ---- apply --------------------------------------------------------------- */
void control_apply_log_start(struct partition *p, kafka_offset offset)
{
    if (offset.v > p->log.high_watermark.v) {
        offset = p->log.high_watermark;
    }
    if (offset.v > p->log.start.v) {
        p->log.start = offset;
        epochs_trim(&p->log.epochs, offset);
        tier_list_trim(&p->tier.list, offset);
    }
    waiters_signal(&p->waiters);
}

static bool apply_forget(struct partition *p, const uint8_t *at, size_t size)
{
    if (size < 4 || (size - 4) / FORGET_SIZE < get_u32(at)) {
        return false;
    }
    uint32_t n = get_u32(at);
    at += 4;
    for (; n > 0; n--, at += FORGET_SIZE) {
        struct producer_expiry e = {get_i64(at), {get_i64(at + 8)}};
        producers_expire(p->producers, &e);
    }
    return true;
}

bool control_read_mirror(const uint8_t *payload, uint32_t size,
                         struct mirror_entry *out)
{
    return size >= CONTROL_HEAD && get_u16(payload) == CONTROL_VERSION &&
           get_u16(payload + 2) == CONTROL_MIRROR &&
           mirror_entry_read(payload + CONTROL_HEAD, size - CONTROL_HEAD, out);
}

kafka_offset control_log_start(const uint8_t *payload, uint32_t size)
{
    bool is_start = size == CONTROL_HEAD + 8 &&
                    get_u16(payload) == CONTROL_VERSION &&
                    get_u16(payload + 2) == CONTROL_LOG_START;
    return (kafka_offset){is_start ? get_i64(payload + CONTROL_HEAD) : -1};
}

bool control_is_roll(const uint8_t *payload, uint32_t size)
{
    return size == CONTROL_HEAD && get_u16(payload) == CONTROL_VERSION &&
           get_u16(payload + 2) == CONTROL_ROLL;
}

/* Only the effect on producers, which a restart replays. The mirror's own
 * state is in the checkpoint. */
static bool apply_mirror(struct partition *p, const uint8_t *at, size_t size)
{
    struct mirror_entry entry;
    if (!mirror_entry_read(at, size, &entry)) {
        return false;
    }
    if (entry.kind == MIRROR_ENTRY_SKIP || entry.kind == MIRROR_ENTRY_END) {
        producers_forget(p->producers, entry.forget);
    }
    return true;
}

static bool apply_tier(struct partition *p, const uint8_t *at, size_t size)
{
    struct tier_change change;
    if (!tier_change_read(at, size, &change)) {
        return false;
    }
    control_apply_log_start(
        p, tier_list_apply(&p->tier.list, &change, p->log.start,
                           p->log.high_watermark));
    if (change.kind == TIER_REWIND) {
        p->tier.rewinds++;
        p->tier.rewound_end = partition_tiered_end(p);
    }
    return true;
}

void control_apply(struct partition *p, const uint8_t *payload, uint32_t size)
{
    bool good = false;
    if (size >= CONTROL_HEAD && get_u16(payload) == CONTROL_VERSION) {
        const uint8_t *body = payload + CONTROL_HEAD;
        size_t rest = size - CONTROL_HEAD;
        switch (get_u16(payload + 2)) {
            case CONTROL_LOG_START:
                good = rest == 8;
                if (good) {
                    control_apply_log_start(p, (kafka_offset){get_i64(body)});
                }
                break;
            case CONTROL_FORGET:
                good = apply_forget(p, body, rest);
                break;
            case CONTROL_SHARE:
                good = share_table_apply(&p->shares.table, body, rest);
                break;
            case CONTROL_MIRROR:
                good = apply_mirror(p, body, rest);
                break;
            case CONTROL_TIER:
                good = apply_tier(p, body, rest);
                break;
            case CONTROL_ROLL: /* it takes effect in the flush */
                good = rest == 0;
                break;
            default:
                break;
        }
    }
    if (!good) {
        env_fatal(
            p->env,
            "%s: cannot parse a control entry of %u bytes in the Raft log",
            p->name, size);
    }
}

void control_replay(struct partition *p, const uint8_t *payload, uint32_t size)
{
    if (size < CONTROL_HEAD || get_u16(payload + 2) != CONTROL_TIER) {
        control_apply(p, payload, size);
    }
}

static enum err propose_control(struct partition *p, uint16_t kind,
                                const void *body, size_t size, log_index *index)
{
    uint8_t head[CONTROL_HEAD];
    put_u16(head, CONTROL_VERSION);
    put_u16(head + 2, kind);
    struct iovec payload[] = {{head, sizeof head},
                              {(void *)(uintptr_t)body, size}};
    enum err status = group_propose(p->group, ENTRY_CONTROL, payload,
                                    size > 0 ? 2 : 1, index);
    ASSERT(IMPLIES(status == ERR_OK, index->v == p->log.last.v));
    return status;
}

enum err control_propose_share(struct partition *p, const void *body,
                               size_t size, log_index *index)
{
    return propose_control(p, CONTROL_SHARE, body, size, index);
}

static enum err propose_log_start(struct partition *p, kafka_offset offset,
                                  log_index *index)
{
    uint8_t body[8];
    put_i64(body, offset.v);
    return propose_control(p, CONTROL_LOG_START, body, sizeof body, index);
}

enum err control_propose_log_start(struct partition *p, kafka_offset offset)
{
    log_index index;
    return propose_log_start(p, offset, &index);
}

enum err control_propose_mirror(struct partition *p,
                                const struct mirror_entry *entry)
{
    uint8_t body[MIRROR_ENTRY_BYTES];
    log_index index;
    if (group_level(p->group) < LEVEL_LINKS) {
        return ERR_NOT_READY;
    }
    mirror_entry_write(entry, body);
    return propose_control(p, CONTROL_MIRROR, body, sizeof body, &index);
}

enum err control_propose_tier(struct partition *p,
                              const struct tier_change *change)
{
    struct buffer body = {0};
    log_index index;
    if (group_level(p->group) < LEVEL_RECOVERY) {
        return ERR_NOT_READY;
    }
    tier_change_put(&body, change);
    enum err status =
        propose_control(p, CONTROL_TIER, body.data, body.size, &index);
    buffer_free(&body);
    return status;
}

enum err control_propose_roll(struct partition *p)
{
    log_index index;
    return roll_is_supported(p)
               ? propose_control(p, CONTROL_ROLL, NULL, 0, &index)
               : ERR_NOT_READY;
}

void retention_touch(struct partition *p)
{
    log_index index;
    if (partition_role(p).is_leader && partition_role(p).ready) {
        (void)!propose_log_start(p, p->log.start, &index);
    }
}

/* ---- DeleteRecords ------------------------------------------------------- */
static void delete_done(struct partition *p,
                        struct partition_delete_records *req,
                        enum kafka_error error)
{
    req->error = error;
    link_add(&p->retention.deletes_done, &req->link);
    partition_turn_later(p);
}

static enum kafka_error delete_records(struct partition *p,
                                       struct partition_delete_records *req)
{
    struct group_role role = partition_role(p);
    if (!role.is_leader || !role.ready) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (mirror_check_write(p) != KAFKA_NONE) {
        return mirror_check_write(p);
    }
    if (p->config.cleanup_compact && !p->config.cleanup_delete) {
        return KAFKA_POLICY_VIOLATION;
    }
    kafka_offset before =
        req->before.v == -1 ? p->log.high_watermark : req->before;
    if (before.v < 0 || before.v > p->log.high_watermark.v) {
        return KAFKA_OFFSET_OUT_OF_RANGE;
    }
    enum err status = propose_log_start(p, before, &req->index);
    if (status == ERR_BUSY || status == ERR_NOSPACE) {
        return KAFKA_REQUEST_TIMED_OUT;
    }
    if (status == ERR_OK && before.v > p->log.start.v) {
        req->proposed = before;
    }
    return status == ERR_OK ? KAFKA_NONE : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

static void delete_decided(struct partition *p,
                           struct partition_delete_records *req,
                           enum kafka_error error)
{
    if (error != KAFKA_NONE) {
        delete_done(p, req, error);
    } else {
        req->error = KAFKA_NONE;
        link_add(&p->retention.deletes, &req->link);
    }
}

static void end_confirmed(struct group_read *read, enum err status)
{
    struct partition_delete_records *req = read->arg;
    struct partition *p = req->partition;
    delete_decided(p, req,
                   status == ERR_OK && !partition_is_closed(p)
                       ? delete_records(p, req)
                       : KAFKA_NOT_LEADER_OR_FOLLOWER);
    partition_unref(p);
}

void partition_delete_records(struct partition *p,
                              struct partition_delete_records *req)
{
    req->low_watermark.v = req->proposed.v = -1;
    req->partition = p;
    enum kafka_error error = delete_records(p, req);
    /* An isolated leader may have missed the promotion of its mirror. */
    bool is_read_only =
        error == KAFKA_POLICY_VIOLATION && mirror_check_write(p) == error;
    if (is_read_only ||
        (error == KAFKA_OFFSET_OUT_OF_RANGE && req->before.v >= 0)) {
        partition_ref(p);
        req->barrier = (struct group_read){.cb = end_confirmed, .arg = req};
        group_read_barrier(p->group, &req->barrier);
        return;
    }
    delete_decided(p, req, error);
}

void delete_records_turn(struct partition *p)
{
    while (!list_empty(&p->retention.deletes)) {
        struct partition_delete_records *req = LINK_OF(
            struct partition_delete_records, link, p->retention.deletes.next);
        if (req->index.v > p->log.applied.v) {
            break;
        }
        link_remove(&req->link);
        link_add(&p->retention.deletes_done, &req->link);
    }
    while (!list_empty(&p->retention.deletes_done)) {
        struct partition_delete_records *req =
            LINK_OF(struct partition_delete_records, link,
                    p->retention.deletes_done.next);
        link_remove(&req->link);
        if (req->error == KAFKA_NONE) {
            req->low_watermark = p->log.start;
        }
        req->cb(req);
    }
}

void delete_records_init(struct partition *p)
{
    link_init(&p->retention.deletes);
    link_init(&p->retention.deletes_done);
}

bool delete_records_are_waiting(const struct partition *p)
{
    return !list_empty(&p->retention.deletes);
}

void delete_records_fail(struct partition *p, enum kafka_error error)
{
    for (struct partition_link *l = p->retention.deletes.next;
         l != &p->retention.deletes; l = l->next) {
        LINK_OF(struct partition_delete_records, link, l)->error = error;
    }
    list_move(&p->retention.deletes_done, &p->retention.deletes);
}

void delete_records_check(const struct partition *p)
{
    ASSERT(IMPLIES(!list_empty(&p->retention.deletes_done), p->turn.queued));
    ASSERT(IMPLIES(partition_is_closed(p), list_empty(&p->retention.deletes)));
}

/* ---- retention, decided by the leader ------------------------------------ */
/* A negative value is no limit. */
struct retention_limits {
    int64_t ms, bytes;
    bool local; /* the records stay in the object store */
};

static struct retention_limits total_limits(const struct partition *p)
{
    return (struct retention_limits){.ms = p->config.retention_ms,
                                     .bytes = p->config.retention_bytes};
}

/* A future timestamp must not keep uploaded segments on the disks, so a segment
 * is at least as old as its last write. Compaction and repair lose that time,
 * and such a segment counts as old. */
static int64_t local_time(const struct partition *p, const struct segment *s)
{
    int64_t time = segment_time(s);
    if (s->written_ms > 0 && s->written_ms < time) {
        time = s->written_ms;
    }
    return time > env_wall_ms(p->env) + CLOCK_TOLERANCE_MS ? 0 : time;
}

void retention_appended(struct partition *p, int64_t max_timestamp)
{
    if (p->config.retention_ms >= 0 && max_timestamp >= 0 &&
        p->config.timestamp_type != TIMESTAMP_APPEND &&
        expiry_age_ms(env_expiry_time(p->env), max_timestamp) >
            p->config.retention_ms) {
        p->retention.expired_batch_ms = env_now_ms(p->env);
    }
}

/* Records that are already too old when they arrive stay for one of Kafka's
 * check intervals, so that consumers can read them. */
static bool has_late_arrivals(const struct partition *p,
                              const struct segment *s, int64_t retention_ms)
{
    uint64_t arrived_ms = p->retention.expired_batch_ms;
    int64_t stay_ms = p->shard->options.retention_min_ms;
    stay_ms = stay_ms < retention_ms ? stay_ms : retention_ms;
    return arrived_ms > 0 &&
           env_now_ms(p->env) - arrived_ms < (uint64_t)stay_ms &&
           expiry_age_ms(env_expiry_time(p->env), s->written_ms) <= stay_ms;
}

static bool segment_expired(const struct partition *p, const struct segment *s,
                            struct retention_limits limits)
{
    int64_t time = limits.local ? local_time(p, s) : segment_time(s);
    return limits.ms >= 0 && time >= 0 &&
           expiry_age_ms(env_expiry_time(p->env), time) > limits.ms &&
           (limits.local || !has_late_arrivals(p, s, limits.ms));
}

bool retention_covers(const struct partition *p, const struct segment *s)
{
    return segment_expired(p, s, total_limits(p)) ||
           (p->config.retention_bytes >= 0 &&
            partition_size_bytes(p) >= p->config.retention_bytes);
}

/* Compaction left nothing in it. */
static bool segment_empty(const struct segment *s)
{
    return s->compaction != 0 && s->bytes == 0;
}

/* Everything there is lies in the active segment or before, and is old. */
static bool active_expired(const struct partition *p,
                           struct retention_limits limits)
{
    if (flush_state(&p->flush)->position == 0 ||
        flush_state(&p->flush)->next.v != p->log.end.v ||
        p->log.high_watermark.v != p->log.end.v) {
        return false;
    }
    struct segment s =
        partition_segment_at(p, segments_closed_count(&p->segments));
    return segment_expired(p, &s, limits);
}

/* Where the log shall start as time and size have it: at the beginning of a
 * segment, or behind all if all is old. */
static kafka_offset start_within(const struct partition *p,
                                 struct retention_limits limits)
{
    uint64_t size = (uint64_t)partition_size_bytes(p);
    kafka_offset start = p->log.start;
    bool all = true;
    for (size_t i = 0; i < segments_closed_count(&p->segments) && all; i++) {
        const struct segment *s = &segments_closed(&p->segments)[i];
        bool large =
            limits.bytes >= 0 && size - s->bytes >= (uint64_t)limits.bytes;
        kafka_offset behind = partition_segment_at(p, i + 1).base;
        all = large || segment_empty(s) || segment_expired(p, s, limits);
        if (all) {
            size -= s->bytes;
            start = behind.v > start.v ? behind : start;
        }
    }
    return all && active_expired(p, limits) ? p->log.end : start;
}

kafka_offset retention_start(const struct partition *p)
{
    return start_within(p, total_limits(p));
}

kafka_offset retention_local_start(const struct partition *p)
{
    const struct tier_config *c = &p->config.tier;
    return start_within(
        p, (struct retention_limits){.ms = c->local_retention_ms,
                                     .bytes = c->local_retention_bytes,
                                     .local = true});
}

static void retain(struct partition *p)
{
    log_index index;
    const bool *has_started = p->shard->options.has_started;
    if (has_started != NULL && !*has_started) {
        return; /* the topic's retention may have been raised since */
    }
    /* A mirror follows the log start of its source. */
    if (!p->config.cleanup_delete || mirror_check_write(p) != KAFKA_NONE) {
        return;
    }
    kafka_offset start = partition_tier_list(p)->count > 0
                             ? tier_leader_retention(p)
                             : retention_start(p);
    ASSERT(start.v >= p->log.start.v && start.v <= p->log.end.v);
    if (start.v > p->log.start.v &&
        propose_log_start(p, start, &index) == ERR_OK) {
        log_info("partition",
                 "%s: retention advances the log start offset to %lld", p->name,
                 (long long)start.v);
    }
}

/* Proposes to expire up to `max` producers that are idle since `before_ms`.
 * Returns ERR_NOT_FOUND if there are none. */
static enum err propose_forget(struct partition *p, uint64_t before_ms,
                               size_t max)
{
    struct producer_expiry first;
    if (producers_expired(p->producers, before_ms, &first, 1) == 0) {
        return ERR_NOT_FOUND;
    }
    ASSERT(max > 0 && max <= FORGET_MAX);
    struct producer_expiry *expired = mem_alloc(max * sizeof *expired);
    size_t n = producers_expired(p->producers, before_ms, expired, max);
    size_t size = 4 + n * FORGET_SIZE;
    uint8_t *body = mem_alloc(size);
    put_u32(body, (uint32_t)n);
    for (size_t i = 0; i < n; i++) {
        put_i64(body + 4 + i * FORGET_SIZE, expired[i].producer_id);
        put_i64(body + 4 + i * FORGET_SIZE + 8, expired[i].last_offset.v);
    }
    log_index index;
    enum err status = propose_control(p, CONTROL_FORGET, body, size, &index);
    if (status == ERR_OK) {
        p->retention.forget_index = index;
        p->retention.forget_term = p->leadership.led_term;
    }
    mem_free(body);
    mem_free(expired);
    return status;
}

enum err control_propose_forget(struct partition *p, uint64_t before_ms)
{
    return propose_forget(p, before_ms, FORGET_EXCESS_MIN);
}

static uint64_t ms_ago(const struct partition *p, uint64_t ms)
{
    uint64_t now = env_now_ms(p->env);
    return now > ms ? now - ms : 0;
}

/* Whether this leader's last entry is still in flight. The next entry would
 * name the same producers. */
static bool is_forgetting(const struct partition *p)
{
    return p->retention.forget_term.v == p->leadership.led_term.v &&
           p->retention.forget_index.v > p->log.applied.v;
}

void forget_producers_turn(struct partition *p)
{
    struct retention *r = &p->retention;
    size_t count = producers_count(p->producers);
    if ((r->forget_before_ms == 0 && count <= LIMIT_PRODUCERS) ||
        !partition_role(p).ready || is_forgetting(p)) {
        return;
    }
    /* A rejected proposal is repeated after the next commit or check. */
    if (propose_forget(p, r->forget_before_ms, FORGET_MAX) != ERR_NOT_FOUND) {
        return;
    }
    r->forget_before_ms = 0;
    if (count > LIMIT_PRODUCERS) {
        size_t n = count - LIMIT_PRODUCERS;
        n = n > FORGET_EXCESS_MIN ? n : FORGET_EXCESS_MIN;
        (void)!propose_forget(p, ms_ago(p, FORGET_AGE_MS),
                              n < FORGET_MAX ? n : FORGET_MAX);
    }
}

static void forget_producers(struct partition *p)
{
    p->retention.forget_before_ms =
        ms_ago(p, (uint64_t)p->config.producer_id_expiration_ms);
    forget_producers_turn(p);
}

/* The one behind it in the shard's list; NULL: none. */
static struct partition *behind(const struct partition_shard *shard,
                                const struct partition_link *l)
{
    return l->next == &shard->partitions
               ? NULL
               : LINK_OF(struct partition, link, l->next);
}

void retention_skip(struct partition *p)
{
    struct partition_shard *shard = p->shard;
    if (shard->retention.next == p) {
        shard->retention.next = behind(shard, &p->link);
    }
}

static void maintain(struct partition *p)
{
    struct group_role role = partition_role(p);
    if (role.is_leader && role.ready) {
        retain(p);
        forget_producers(p);
        tier_leader_wake(p);
    }
    files_poll(p);
    erasure_maintain(p);
    if (p->life == PARTITION_OPEN && !flush_is_unusable(&p->flush)) {
        flush_maintain(p);
        retention_remove(p);
        future_timestamps_check(p);
        leftovers_maintain(p);
        corruption_maintain(p);
        space_waits_maintain(p);
        compaction_look(p);
        recycle_maintain(p);
    }
}

/* All partitions, so many in a turn of the loop. */
static void retention_run(struct env_timer *timer)
{
    struct partition_shard *shard = timer->arg;
    if (shard->retention.next == NULL) {
        shard->retention.next = behind(shard, &shard->partitions);
        compaction_pass_begins(&shard->compaction);
    }
    for (int i = 0; i < LIMIT_TURN_STEPS && shard->retention.next != NULL;
         i++) {
        struct partition *p = shard->retention.next;
        shard->retention.next = behind(shard, &p->link);
        maintain(p);
    }
    if (shard->retention.next != NULL) {
        env_timer_start(timer, 0);
        return;
    }
    erasure_pass_ended(shard);
    compaction_consider(shard);
    env_timer_start(timer, shard->options.retention_check_ms);
}

void retention_start_shard(struct partition_shard *shard)
{
    struct partition_shard_options *o = &shard->options;
    env_timer_init(o->env, &shard->retention.timer, retention_run, shard);
    if (o->retention_check_ms == 0 || o->retention_check_ms > MAINTENANCE_MS) {
        o->retention_check_ms = MAINTENANCE_MS;
    }
    uint64_t erasure_ms = o->erase_ms / PASSES_PER_ERASE_INTERVAL;
    erasure_ms = erasure_ms > SOON_MS ? erasure_ms : SOON_MS;
    if (o->erase_ms > 0 && o->retention_check_ms > erasure_ms) {
        o->retention_check_ms = (uint32_t)erasure_ms;
    }
    env_timer_start(&shard->retention.timer, o->retention_check_ms);
}

void retention_stop_shard(struct partition_shard *shard)
{
    env_timer_stop(&shard->retention.timer);
}

void retention_soon(struct partition_shard *shard)
{
    if (shard->retention.next == NULL &&
        shard->options.retention_check_ms > SOON_MS) {
        env_timer_start(&shard->retention.timer, SOON_MS);
    }
}

/* ---- removal of files ---------------------------------------------------- */
size_t retention_expired_segments(const struct partition *p)
{
    size_t n = 0;
    while (n < segments_closed_count(&p->segments) &&
           partition_segment_at(p, n + 1).base.v <=
               flush_local_start(&p->flush).v) {
        n++;
    }
    return n;
}

void retention_remove(struct partition *p)
{
    size_t n = flush_is_unusable(&p->flush) ? 0 : retention_expired_segments(p);
    if (n == 0) {
        files_cancel(p, JOB_EXPIRE);
        return;
    }
    if (!files_request(p, JOB_EXPIRE, retention_remove)) {
        return;
    }
    struct segment *gone = mem_alloc(n * sizeof *gone);
    memcpy(gone, segments_closed(&p->segments), n * sizeof *gone);
    closed_segments_drop(p, n);
    segments_expire(p, gone, n);
    mem_free(gone);
}
