#include "partition/tier/tier_leader.h"

#include <stdio.h>

#include "base/feature_level.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_fault.h"
#include "partition/tier/rebuild/tier_rebuild.h"
#include "partition/tier/tier_compacted.h"
#include "partition/tier/tier_loss.h"
#include "partition/tier/tier_retention.h"
#include "partition/tier/tier_schedule.h"
#include "partition/tier/tier_upload.h"

#define PROPOSE_RETRY_MS 20
#define BACKOFF_MIN_MS 100
#define BACKOFF_MAX_MS 10000

struct tier_leader {
    struct partition *partition;
    raft_term_t term;
    bool woken;
    struct env_timer timer;
    log_index proposed; /* of the last change */
    struct tier_path oldest;
    struct compacted_poll compacted;
    struct tier_loss loss;
    struct tier_rebuild *rebuild; /* NULL until a page is lost */

    /* An upload waits in the shard's queue, runs, and then has a result. */
    struct partition_link waiting;
    struct tier_upload *upload;
    uint64_t nonce, reserved_bytes;
    struct tier_backlog started;
    kafka_offset limit;
    bool has_result;
    struct tier_change result;

    struct tier_schedule schedule;
    uint64_t backoff_ms; /* 0: the last upload did not fail */
    uint64_t retry_at_ms;
    bool store_failed;
    char error[OBJECT_MESSAGE_MAX];
};

static bool propose(struct tier_leader *l, struct tier_change *change)
{
    struct partition *p = l->partition;
    change->version = p->config.tier.version;
    l->woken = true; /* the next step follows the commit */
    if (control_propose_tier(p, change) != ERR_OK) {
        env_timer_start(&l->timer, PROPOSE_RETRY_MS);
        return false;
    }
    l->proposed = p->log.last;
    return true;
}

/* ---- when to upload ------------------------------------------------------ */
bool tier_store_works(const struct partition *p)
{
    const struct tier_options *o = &p->shard->options.tier;
    return o->store != NULL &&
           (o->store_works == NULL || atomic_load(o->store_works));
}

/* A deleted topic is not purged early, so it must be able to leave a low disk.
 */
static bool is_frozen(const struct tier_leader *l)
{
    struct partition *p = l->partition;
    return p->config.tier.frozen && !(p->config.deleted && tier_needs_space(p));
}

static enum tier_wait wait_reason(const struct tier_leader *l)
{
    const struct partition *p = l->partition;
    const struct tier_config *c = &p->config.tier;
    const struct tier_list *list = partition_tier_list(p);
    if (is_frozen(l)) {
        return TIER_WAIT_FROZEN;
    }
    if (!tier_store_works(p)) {
        return TIER_WAIT_STORE;
    }
    if (!c->enabled || uuid_is_zero(&c->generation) ||
        (list->count == 0 && c->version < list->version) ||
        group_level(p->group) < LEVEL_RECOVERY) {
        return TIER_WAIT_METADATA;
    }
    return TIER_WAIT_NONE;
}

static kafka_offset upload_limit(const struct partition *p)
{
    return tier_earlier(flush_state(&p->flush)->next, partition_last_stable(p));
}

/* A successor must be able to upload all of a compacted range again, so the
 * range stays local until it is completely in the store. */
static bool keeps_compacted(const struct partition *p)
{
    return partition_tiered_end(p).v < partition_tier_list(p)->compacted_end.v;
}

static struct tier_backlog backlog(const struct partition *p)
{
    uint64_t flushed = flush_state(&p->flush)->bytes;
    uint64_t unflushed = p->log.applied_bytes - flushed;
    uint64_t pending = tier_pending_bytes(p);
    return (struct tier_backlog){
        .now_ms = env_now_ms(p->env),
        .flushed_bytes = flushed,
        .pending_bytes = pending > unflushed ? pending - unflushed : 0};
}

static bool upload_is_due(struct tier_leader *l)
{
    struct partition *p = l->partition;
    if (tier_list_foldable(partition_tier_list(p)) != NULL) {
        return true;
    }
    bool low = tier_needs_space(p);
    return partition_tiered_end(p).v < upload_limit(p).v &&
           ((low && keeps_compacted(p)) ||
            tier_schedule_is_due(&l->schedule, &p->shard->options.tier,
                                 backlog(p), low));
}

/* ---- the shard's queue --------------------------------------------------- */
static void wake_first(struct shard_tier *shard)
{
    if (!list_empty(&shard->waiting)) {
        tier_leader_wake(
            LINK_OF(struct tier_leader, waiting, shard->waiting.next)
                ->partition);
    }
}

static void leave_queue(struct tier_leader *l)
{
    if (l->waiting.next != NULL) {
        link_remove(&l->waiting);
        wake_first(&l->partition->shard->tier);
    }
}

/* Reserves memory for an upload, or waits in the queue. */
static bool reserve(struct tier_leader *l)
{
    struct partition *p = l->partition;
    struct shard_tier *shard = &p->shard->tier;
    uint64_t full = p->shard->options.tier.object_bytes;
    uint64_t bytes =
        tier_pending_bytes(p) < full ? tier_pending_bytes(p) : full;
    if (l->waiting.next == NULL) {
        link_add(&shard->waiting, &l->waiting);
    }
    if (shard->waiting.next != &l->waiting ||
        shard->uploads == LIMIT_TIER_UPLOADS ||
        shard->upload_bytes + bytes > LIMIT_TIER_UPLOAD_OBJECTS * full) {
        return false;
    }
    shard->uploads++;
    shard->upload_bytes += bytes;
    l->reserved_bytes = bytes;
    leave_queue(l);
    return true;
}

/* ---- uploads ------------------------------------------------------------- */
static void upload_succeeded(struct tier_leader *l,
                             const struct tier_change *change)
{
    const struct partition *p = l->partition;
    if (l->backoff_ms > 0) {
        log_info("tier", "%s: uploads work again", p->name);
    }
    l->backoff_ms = 0;
    l->result = *change;
    l->has_result = true;
    if (change->kind == TIER_ADD) {
        tier_schedule_uploaded(&l->schedule, &p->shard->options.tier,
                               l->started, change->entry.bytes,
                               change->entry.end.v == l->limit.v);
    }
}

static void upload_failed(struct tier_leader *l,
                          const struct tier_upload_result *result)
{
    const struct partition *p = l->partition;
    if (l->backoff_ms == 0) {
        log_warn("tier", "%s: cannot upload, will retry: %s", p->name,
                 result->error);
    }
    snprintf(l->error, sizeof l->error, "%s", result->error);
    l->store_failed = result->outcome == TIER_UPLOAD_STORE_FAILED;
    l->backoff_ms = 2 * l->backoff_ms + BACKOFF_MIN_MS;
    if (l->backoff_ms > BACKOFF_MAX_MS) {
        l->backoff_ms = BACKOFF_MAX_MS;
    }
    uint64_t pause = l->backoff_ms - env_random(p->env) % (l->backoff_ms / 2);
    l->retry_at_ms = env_now_ms(p->env) + pause;
    env_timer_start(&l->timer, pause);
}

static void upload_ended(struct partition *p,
                         const struct tier_upload_result *result)
{
    struct tier_leader *l = p->tier.leader;
    l->upload = NULL;
    p->shard->tier.uploads--;
    p->shard->tier.upload_bytes -= l->reserved_bytes;
    wake_first(&p->shard->tier);
    if (result->outcome == TIER_UPLOAD_DONE) {
        upload_succeeded(l, &result->change);
    } else if (result->outcome != TIER_UPLOAD_OBSOLETE) {
        upload_failed(l, result);
    }
    tier_leader_wake(p);
}

static void consider_upload(struct tier_leader *l)
{
    struct partition *p = l->partition;
    uint64_t now = env_now_ms(p->env);
    if (is_frozen(l)) {
        l->backoff_ms = 0; /* no retry will clear the failure */
    }
    if (l->upload != NULL || now < l->retry_at_ms ||
        partition_is_attaching(p) || wait_reason(l) != TIER_WAIT_NONE ||
        !files_available(p, JOB_UPLOAD) || tier_loss_blocks_uploads(&l->loss)) {
        leave_queue(l);
    } else if (!upload_is_due(l)) {
        l->backoff_ms = 0;
        leave_queue(l);
    } else if (reserve(l)) {
        l->nonce = env_random(p->env);
        l->started = backlog(p);
        l->limit = upload_limit(p);
        l->upload = tier_upload_start(
            p, &(struct tier_upload_options){
                   .nonce = l->nonce,
                   .fold = tier_list_foldable(partition_tier_list(p)),
                   .limit = l->limit,
                   .cb = upload_ended});
    }
}

static void abandon_upload(struct tier_leader *l)
{
    l->has_result = false;
    if (l->upload != NULL) {
        tier_upload_cancel(l->upload);
    }
}

/* ---- changes to the list ------------------------------------------------- */
/* The functions that return a bool return true if they end the step. */
static bool switch_off(struct tier_leader *l)
{
    const struct partition *p = l->partition;
    if (p->config.tier.enabled) {
        return false;
    }
    abandon_upload(l);
    /* This broker's metadata may be older than the list. */
    if (p->config.tier.version > partition_tier_list(p)->version &&
        propose(l, &(struct tier_change){.kind = TIER_CLEAR})) {
        log_info("tier",
                 "%s: tiered storage is off; the log now starts at offset %lld",
                 p->name, (long long)partition_local_start(p).v);
    }
    return true;
}

void partition_tier_object_lost(struct partition *p, kafka_offset base,
                                kafka_offset end)
{
    if (p->tier.leader != NULL) {
        tier_loss_note(&p->tier.leader->loss, base, end);
    }
}

static bool rewind_list(struct tier_leader *l)
{
    struct partition *p = l->partition;
    struct tier_change change;
    if (!tier_loss_next_rewind(&l->loss, wait_reason(l) == TIER_WAIT_NONE,
                               &change)) {
        return false;
    }
    abandon_upload(l);
    l->schedule.offered_bytes = 0;
    if (propose(l, &change) && change.page.count == 0) {
        log_info("tier", "%s: uploading the log again from offset %lld",
                 p->name, (long long)change.offset.v);
    }
    return true;
}

static bool commit_upload(struct tier_leader *l)
{
    if (!l->has_result) {
        return false;
    }
    l->has_result = !propose(l, &l->result);
    return true;
}

void partition_tier_page_lost(struct partition *p,
                              const struct tier_entry *page,
                              const struct uuid *sources, int n_sources)
{
    struct tier_leader *l = p->tier.leader;
    if (l == NULL || l->term.v == 0) {
        return;
    }
    l->rebuild = l->rebuild != NULL ? l->rebuild : tier_rebuild_new(p);
    tier_rebuild_note(l->rebuild, page, sources, n_sources);
}

static bool replace_page(struct tier_leader *l)
{
    struct partition *p = l->partition;
    struct tier_change change;
    if (l->rebuild == NULL || !tier_store_works(p) ||
        uuid_is_zero(&p->config.tier.generation) ||
        !tier_rebuild_step(l->rebuild, &change)) {
        return false;
    }
    abandon_upload(l); /* it may be a page that lists the replaced entry */
    if (propose(l, &change)) {
        tier_rebuild_proposed(l->rebuild);
    }
    return true;
}

static bool lower_compacted_end(struct tier_leader *l)
{
    struct partition *p = l->partition;
    const struct tier_list *list = partition_tier_list(p);
    struct tier_change change = {.kind = TIER_COMPACTED};
    if (list->compacted_end.v <= partition_local_start(p).v) {
        compacted_poll_cancel(&l->compacted);
        return false;
    }
    return compacted_poll_step(p, &l->compacted, &change.offset) &&
           change.offset.v < list->compacted_end.v && propose(l, &change);
}

static bool commit_faults(struct tier_leader *l)
{
    struct partition *p = l->partition;
    struct tier_change change = {.kind = TIER_FAULTS,
                                 .faults = tier_fault_ranges(p)};
    return !tier_faults_equal(&change.faults,
                              &partition_tier_list(p)->faults) &&
           propose(l, &change);
}

static void advance_local_start(struct tier_leader *l)
{
    struct partition *p = l->partition;
    const struct tier_list *list = partition_tier_list(p);
    if (!tier_store_works(p) || (l->backoff_ms > 0 && l->store_failed)) {
        return;
    }
    kafka_offset start =
        tier_earlier(tier_local_retention(p), partition_tiered_end(p));
    if (start.v <= partition_local_start(p).v) {
        return;
    }
    start = tier_loss_limit_start(&l->loss, start);
    /* A consumer must read a compacted range from a single source. */
    if (start.v > partition_local_start(p).v &&
        start.v >= list->compacted_end.v) {
        propose(l, &(struct tier_change){.kind = TIER_LOCAL_START,
                                         .offset = start});
    }
}

static void step(struct tier_leader *l)
{
    struct partition *p = l->partition;
    tier_schedule_observe(&l->schedule,
                          partition_tiered_end(p).v < p->log.high_watermark.v,
                          env_now_ms(p->env));
    if (p->config.retention_ms >= 0 || p->config.retention_bytes >= 0 ||
        p->log.start.v > 0) {
        tier_path_follow(p, &l->oldest, p->log.start);
    }
    tier_fault_forget_unlisted(p);
    if (switch_off(l) || rewind_list(l) || commit_upload(l) ||
        replace_page(l) || lower_compacted_end(l) || commit_faults(l)) {
        leave_queue(l);
        return;
    }
    consider_upload(l);
    advance_local_start(l);
}

/* ---- life cycle ---------------------------------------------------------- */
static bool should_lead(const struct partition *p)
{
    const struct tier_leader *l = p->tier.leader;
    return (p->config.tier.enabled || partition_tier_list(p)->count > 0 ||
            (l != NULL && p->log.applied.v < l->proposed.v)) &&
           p->life == PARTITION_OPEN && partition_role(p).ready;
}

static void timer_fired(struct env_timer *timer)
{
    tier_leader_wake(timer->arg);
}

static void leader_begin(struct partition *p)
{
    struct tier_leader *l = p->tier.leader = mem_zalloc(sizeof *l);
    l->partition = p;
    l->term = p->leadership.led_term;
    l->woken = true;
    env_timer_init(p->env, &l->timer, timer_fired, p);
    tier_loss_begin(p, &l->loss);
}

/* The state stays until its upload has called back. */
static void leader_end(struct tier_leader *l)
{
    l->term.v = 0;
    abandon_upload(l);
    leave_queue(l);
    env_timer_stop(&l->timer);
    tier_path_clear(&l->oldest);
    tier_loss_end(&l->loss);
    tier_rebuild_free(l->rebuild);
    l->rebuild = NULL;
    compacted_poll_cancel(&l->compacted);
    if (l->upload == NULL) {
        l->partition->tier.leader = NULL;
        mem_free(l);
    }
}

/* The leader's state, unless it is that of an earlier leadership. */
static struct tier_leader *current(const struct partition *p)
{
    struct tier_leader *l = p->tier.leader;
    return l != NULL && should_lead(p) && l->term.v == p->leadership.led_term.v
               ? l
               : NULL;
}

void tier_leader_wake(struct partition *p)
{
    if (p->tier.leader != NULL) {
        p->tier.leader->woken = true;
    }
    if (p->tier.leader != NULL || should_lead(p)) {
        partition_turn_later(p);
    }
}

void tier_leader_turn(struct partition *p)
{
    if (p->tier.leader != NULL && current(p) == NULL) {
        leader_end(p->tier.leader);
    }
    if (p->tier.leader == NULL && should_lead(p)) {
        leader_begin(p);
    }
    struct tier_leader *l = current(p);
    if (l == NULL || !l->woken) {
        return;
    }
    if (p->log.applied.v >= l->proposed.v) {
        l->woken = false;
        step(l);
    } else if (p->shard->tier.waiting.next == &l->waiting) {
        leave_queue(l); /* a slow commit must not hold up other partitions */
    }
}

/* ---- queries ------------------------------------------------------------- */
static const struct tier_path *oldest_path(const struct partition *p)
{
    static const struct tier_path none;
    return p->tier.leader != NULL ? &p->tier.leader->oldest : &none;
}

kafka_offset tier_leader_retention(const struct partition *p)
{
    return tier_total_retention(p, oldest_path(p));
}

void tier_leader_each_retention_time(const struct partition *p,
                                     void (*cb)(void *arg, int64_t time_ms,
                                                kafka_offset end),
                                     void *arg)
{
    tier_each_retention_time(p, oldest_path(p), cb, arg);
}

bool partition_tier_is_pending(const struct partition *p, uint64_t nonce)
{
    const struct tier_leader *l = p->tier.leader;
    if (l == NULL) {
        return false;
    }
    bool proposing = p->log.applied.v < l->proposed.v;
    return (l->nonce == nonce &&
            (l->upload != NULL || l->has_result || proposing)) ||
           tier_rebuild_is_pending(l->rebuild, nonce, proposing);
}

struct tier_status partition_tier_status(const struct partition *p)
{
    const struct tier_leader *l = current(p);
    struct producer_view open;
    struct tier_status s = {.local_start = partition_local_start(p),
                            .tiered_end = partition_tiered_end(p),
                            .pending_bytes = tier_pending_bytes(p),
                            .producer_id = -1};
    tier_measure(p, oldest_path(p), &s);
    if (l == NULL) {
        return s;
    }
    s.pending_ms =
        l->schedule.waiting ? env_now_ms(p->env) - l->schedule.since_ms : 0;
    s.error = l->backoff_ms > 0 ? l->error : NULL;
    s.wait = wait_reason(l);
    if (s.wait == TIER_WAIT_NONE && s.error != NULL) {
        s.wait = TIER_WAIT_RETRY;
    } else if (s.wait == TIER_WAIT_NONE &&
               producers_list_open(p->producers, &open, 1) == 1 &&
               open.transaction.v <= s.tiered_end.v) {
        s.wait = TIER_WAIT_TRANSACTION;
        s.producer_id = open.id;
    }
    return s;
}
