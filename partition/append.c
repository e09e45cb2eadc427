/* Produce: decide, stamp, propose; answer when durable or committed.
 *
 * Happy path: the batch is validated (batch_validate.c), judged by the
 * producer's state, its header copied and stamped, and proposed: the group
 * copies header and rest once into the log buffer and calls `appended`, which
 * moves the log's end. The request then waits in a list ordered by index until
 * the entry is durable (acks 1) or applied (acks -1).
 *
 * Failure modes: no room in the log (waits, in order, and
 * so does everything behind it); leadership lost or the entry truncated
 * (NOT_LEADER_OR_FOLLOWER; the entry may still commit); too few replicas. */
#include "partition/append.h"

#include "base/assert.h"
#include "base/feature_level.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "raft/host/wal_pacing.h"

/* A batch that has waited this long is not passed by a crowd of light clients.
 */
#define PASSING_MS 10000

/* A partition in the host's queue for room; outlives it if it must. */
struct produce_room {
    struct group_room_wait wait;
    struct partition *partition; /* NULL: closed meanwhile */
};

/* ---- slow requests ------------------------------------------------------- */
static void report_if_slow(struct partition_produce *req, enum wait_cause cause)
{
    req->slow = req->slow || slow_request_check(req->partition, "Produce",
                                                cause, req->came_ms);
}

/* Makes the timer fire no later than when this queued request becomes slow. */
static void watch_request(const struct partition_produce *req)
{
    struct produce_queues *q = &req->partition->produces;
    uint64_t now = env_now_ms(req->partition->env);
    uint64_t due = req->came_ms + SLOW_REQUEST_MS;
    write_wait_begin(req->partition);
    if (!req->slow &&
        (!env_timer_running(&q->slow_timer) || due < q->slow_due_ms)) {
        q->slow_due_ms = due > now ? due : now;
        env_timer_start(&q->slow_timer, q->slow_due_ms - now);
    }
}

/* A late timer shows that the event loop itself did not run. */
static bool was_paused(const struct partition *p)
{
    return env_now_ms(p->env) > p->produces.slow_due_ms + SLOW_REQUEST_MS / 10;
}

static enum wait_cause cause_of(struct partition *p,
                                const struct partition_produce *req)
{
    if (req->index.v > 0) {
        return group_commit_wait(p->group, req->index);
    }
    return conditions_are_scanning(&p->conditions)
               ? WAIT_DISK_READ
               : group_propose_wait(p->group, req->size);
}

bool produce_oldest_wait(struct partition *p, enum wait_cause *cause)
{
    struct produce_queues *q = &p->produces;
    struct partition_link *list = !list_empty(&q->wait_commit) ? &q->wait_commit
                                  : !list_empty(&q->wait_durable)
                                      ? &q->wait_durable
                                      : &q->wait_room;
    /* A client causes a scan, so it must not make this broker look slow. */
    if (list_empty(list) ||
        (list == &q->wait_room && conditions_are_scanning(&p->conditions))) {
        return false;
    }
    *cause = cause_of(p, LINK_OF(struct partition_produce, link, list->next));
    return true;
}

static void check_queue(struct partition *p, struct partition_link *list,
                        bool paused)
{
    for (struct partition_link *l = list->next; l != list; l = l->next) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        if (req->slow) {
            continue;
        }
        if (env_now_ms(p->env) < req->came_ms + SLOW_REQUEST_MS) {
            watch_request(req);
            return;
        }
        report_if_slow(req, paused ? WAIT_EVENT_LOOP : cause_of(p, req));
    }
}

static void check_queues(struct env_timer *timer)
{
    struct partition *p = timer->arg;
    bool paused = was_paused(p);
    check_queue(p, &p->produces.wait_commit, paused);
    check_queue(p, &p->produces.wait_durable, paused);
    check_queue(p, &p->produces.wait_room, paused);
}

/* ---- answers ------------------------------------------------------------- */
static void produce_done(struct partition_produce *req)
{
    ASSERT(req->link.next == NULL); /* it waits nowhere any more */
    validate_release(req);
    link_add(&req->partition->produces.done, &req->link);
    partition_turn_later(req->partition);
}

void produce_fail(struct partition_produce *req, enum kafka_error error,
                  const char *message)
{
    ASSERT(error != KAFKA_NONE);
    req->error = error;
    req->message = message;
    req->partition->activity.rejected_batches++;
    req->partition->activity.last_rejection = error;
    req->base_offset.v = -1;
    req->log_append_time_ms = -1;
    req->log_start = req->partition->log.start;
    produce_done(req);
}

static void note_turned_away(struct partition *p)
{
    p->produces.turned_away = true;
    p->produces.turned_away_ms = env_now_ms(p->env);
}

void produce_turn_away(struct partition_produce *req, enum kafka_error error,
                       const char *message)
{
    note_turned_away(req->partition);
    produce_fail(req, error, message);
}

/* A conflict is routine for its writer, so it is not a rejected batch. */
static void report_conflict(struct partition_produce *req)
{
    struct batch_verdict *verdict = &req->verdict;
    ASSERT(verdict->bad_records == NULL);
    verdict->bad_records = mem_alloc(sizeof *verdict->bad_records);
    verdict->bad_records[0] = req->conflict.record;
    verdict->n_bad_records = 1;
    req->error = verdict->error = KAFKA_INVALID_RECORD;
    req->message = req->conflict.message;
    req->log_start = req->partition->log.start;
    req->partition->shard->conditions.conflicts++;
    produce_done(req);
}

static void produce_succeed(struct partition_produce *req)
{
    struct partition *p = req->partition;
    if (req->conflict.message != NULL) {
        report_conflict(req);
        return;
    }
    if (was_paused(p)) { /* the commit came before the overdue timer */
        report_if_slow(req, WAIT_EVENT_LOOP);
    }
    write_wait_count(p, req->size);
    p->activity.batches++;
    p->activity.batches_ms += env_now_ms(p->env) - req->came_ms;
    req->error = KAFKA_NONE;
    req->log_start = req->partition->log.start;
    produce_done(req);
}

static void finish_upto(struct partition_link *list, log_index upto)
{
    while (!list_empty(list)) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, list->next);
        if (req->index.v > upto.v) {
            return;
        }
        link_remove(&req->link);
        produce_succeed(req);
    }
}

void produce_finish_turn(struct partition *p)
{
    finish_upto(&p->produces.wait_commit, p->log.applied);
    if (p->group != NULL && !list_empty(&p->produces.wait_durable)) {
        finish_upto(&p->produces.wait_durable, group_durable_index(p->group));
    }
    while (!list_empty(&p->produces.done)) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, p->produces.done.next);
        link_remove(&req->link);
        req->cb(req);
    }
}

static void fail_from(struct partition_link *list, log_index first)
{
    for (struct partition_link *l = list->next, *next; l != list; l = next) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        next = l->next;
        if (req->index.v >= first.v) {
            link_remove(l);
            produce_turn_away(req, KAFKA_NOT_LEADER_OR_FOLLOWER, NULL);
        }
    }
}

static void fail_all(struct partition_link *list, enum kafka_error error)
{
    while (!list_empty(list)) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, list->next);
        link_remove(&req->link);
        produce_turn_away(req, error, NULL);
    }
}

void produce_truncated(struct partition *p, log_index first)
{
    fail_from(&p->produces.wait_commit, first);
    fail_from(&p->produces.wait_durable, first);
}

void produce_fail_waiting(struct partition *p, enum kafka_error error)
{
    fail_all(&p->produces.wait_commit, error);
    fail_all(&p->produces.wait_durable, error);
    fail_all(&p->produces.wait_room, error);
    validate_fail_waiting(p);
}

/* A request with acks=0 stays, because it is never retried. */
static void fail_acknowledged(struct partition_link *list)
{
    for (struct partition_link *l = list->next, *next; l != list; l = next) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        next = l->next;
        if (req->acks != 0) {
            link_remove(l);
            produce_turn_away(req, KAFKA_REQUEST_TIMED_OUT,
                              "The broker's disk does not complete writes; the "
                              "record batch may still be committed");
        }
    }
}

void produce_fail_stalled(struct partition *p)
{
    fail_acknowledged(&p->produces.wait_commit);
    fail_acknowledged(&p->produces.wait_durable);
    fail_acknowledged(&p->produces.wait_room);
}

/* Puts a request among those that wait, by index; nearly always last. */
static void wait_for(struct partition_link *list, struct partition_produce *req)
{
    ASSERT(req->link.next == NULL && req->index.v > 0);
    struct partition_link *at = list->prev;
    while (at != list && LINK_OF(struct partition_produce, link, at)->index.v >
                             req->index.v) {
        at = at->prev;
    }
    link_add(at->next, &req->link);
    watch_request(req);
}

static void wait_for_entry(struct partition *p, struct partition_produce *req)
{
    ASSERT(req->index.v <=
           p->log.last.v); /* in the log, or it waits for ever */
    if (req->acks == -1) {
        if (req->index.v <= p->log.applied.v) {
            produce_succeed(req);
        } else {
            wait_for(&p->produces.wait_commit, req);
        }
    } else if (req->index.v <= group_durable_index(p->group).v) {
        produce_succeed(req);
    } else {
        wait_for(&p->produces.wait_durable, req);
    }
}

/* ---- decide -------------------------------------------------------------- */
/* A client has several requests under way. When the first is turned away, those
 * behind it may arrive when this broker takes records again: their gap is ours,
 * and the client sends all of them again, in order, when the answer to each is
 * one to be repeated. Told that its sequence is wrong, librdkafka would begin a
 * new epoch for all partitions and write what was under way to them twice. */
static bool gap_is_ours(const struct partition *p,
                        const struct partition_produce *req)
{
    return p->produces.turned_away &&
           req->came_ms < p->produces.turned_away_ms + LIMIT_PRODUCE_GAP_MS;
}

/* More than there are replicas cannot be in sync: as in Kafka such a setting
 * asks for all of them. One that is to come, and has no vote before it has
 * everything, is not waited for. */
static bool enough_replicas(struct partition *p)
{
    struct group_replica_state replicas[GROUP_MEMBERS_MAX];
    int in_sync = 0;
    bool all = true;
    if (p->config.min_insync_replicas <= 1) {
        return true;
    }
    int n = group_replicas(p->group, replicas);
    for (int i = 0; i < n; i++) {
        in_sync += replicas[i].caught_up ? 1 : 0;
        all = all && (replicas[i].caught_up || !replicas[i].votes);
    }
    return all || in_sync >= p->config.min_insync_replicas;
}

static bool reaches_majority(const struct partition *p)
{
    struct group_replica_state replicas[GROUP_MEMBERS_MAX];
    int n = group_replicas(p->group, replicas), voters = 0, reached = 0;
    for (int i = 0; i < n; i++) {
        voters += replicas[i].votes;
        reached += replicas[i].votes && replicas[i].reachable;
    }
    return 2 * reached > voters;
}

static bool is_writable(struct partition *p, struct partition_produce *req)
{
    enum kafka_error error = mirror_check_write(p);
    /* An isolated leader may have missed a failover, so its error is retriable.
     */
    if (error == KAFKA_POLICY_VIOLATION && !reaches_majority(p)) {
        error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (error == KAFKA_POLICY_VIOLATION) {
        produce_fail(req, error,
                     "The topic is read-only, because it is a mirror or is "
                     "being restored from a backup. Promote the mirror "
                     "(flotilla link promote), or finish the restore");
    } else if (error != KAFKA_NONE) {
        produce_turn_away(req, error, NULL);
    }
    return error == KAFKA_NONE;
}

bool produce_may_append(struct partition *p, struct partition_produce *req)
{
    const struct partition_shard_options *o = &p->shard->options;
    struct group_role role = partition_role(p);
    const char *why = NULL;
    if (!role.is_leader || !role.ready) {
        produce_turn_away(req, KAFKA_NOT_LEADER_OR_FOLLOWER, NULL);
        return false;
    }
    if (!is_writable(p, req)) {
        return false;
    }
    if (req->acks == -1 && !enough_replicas(p)) {
        produce_turn_away(req, KAFKA_NOT_ENOUGH_REPLICAS,
                          "The partition has fewer in-sync replicas than "
                          "min.insync.replicas requires");
        return false;
    }
    if (!req->own && o->refuses != NULL) {
        why = o->refuses(o->refuses_arg, &p->id, req->acks);
    }
    if (why != NULL) {
        produce_turn_away(req, KAFKA_KAFKA_STORAGE_ERROR, why);
        return false;
    }
    return true;
}

/* The batch is in the log already: the original's answer, when it is as safe
 * as this request wants it. */
static void answer_duplicate(struct partition *p, struct partition_produce *req,
                             const struct producer_batch *original)
{
    uint32_t at = ring_find_offset(&p->log.ring, original->last_offset);
    req->base_offset.v = original->last_offset.v - original->offset_delta;
    req->log_append_time_ms =
        p->config.timestamp_type == TIMESTAMP_APPEND ? original->timestamp : -1;
    if (at == ring_count(&p->log.ring) ||
        ring_at(&p->log.ring, at)->base_offset.v != req->base_offset.v) {
        ASSERT(original->last_offset.v < p->log.high_watermark.v);
        produce_succeed(req);
        return;
    }
    req->index.v = ring_index(&p->log.ring, at).v;
    wait_for_entry(p, req);
}

/* Its transaction has ended since its coordinator was asked: it would open
 * another one, which nobody ends. */
static bool comes_late(const struct partition *p,
                       const struct partition_produce *req, int64_t producer_id)
{
    return req->asked_ms > 0 &&
           !producers_in_transaction(p->producers, producer_id) &&
           producers_marked_ms(p->producers, producer_id) > req->asked_ms;
}

static const char *producer_message(enum kafka_error error)
{
    return error == KAFKA_INVALID_PRODUCER_EPOCH
               ? "The producer is fenced: a newer epoch of its producer id has "
                 "written to this partition"
           : error == KAFKA_INVALID_TXN_STATE
               ? "The producer has an open transaction in this partition, but "
                 "the record batch is not part of it"
           : error == KAFKA_CONCURRENT_TRANSACTIONS
               ? "The producer's previous transaction has not yet completed in "
                 "this partition"
               : "Out of order sequence number";
}

/* ---- doubts -------------------------------------------------------------- */
/* A leader that was stopped for a while may not know yet that others went on,
 * and with them this producer. An idempotent producer gives up for good when
 * its sequence is refused, so that is said only by a leader that a majority has
 * confirmed since. So is a conflict, which also waits until the records that
 * caused it are committed: the writer must find them when it reads again. */
struct produce_doubt {
    struct group_read read;
    struct partition *partition;
    struct partition_produce *req; /* NULL: cancelled */
    log_index last;                /* of the log that the batch was judged by */
};

static void doubt_resolved(struct group_read *read, enum err status)
{
    struct produce_doubt *doubt = read->arg;
    struct partition *p = doubt->partition;
    struct partition_produce *req = doubt->req;
    if (req != NULL) {
        ASSERT(req->doubt == doubt && req->link.next == NULL);
        req->doubt = NULL;
        if (status != ERR_OK || partition_is_closed(p)) {
            produce_fail(req, KAFKA_NOT_LEADER_OR_FOLLOWER, NULL);
        } else if (req->conflict.message != NULL) {
            req->index = doubt->last;
            wait_for_entry(p, req);
        } else {
            produce_fail(req, KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER,
                         producer_message(KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER));
        }
    }
    mem_free(doubt);
    partition_unref(p);
}

static void confirm_rejection(struct partition *p,
                              struct partition_produce *req)
{
    ASSERT(req->doubt == NULL);
    struct produce_doubt *doubt = mem_zalloc(sizeof *doubt);
    *doubt =
        (struct produce_doubt){.partition = p, .req = req, .last = p->log.last};
    doubt->read = (struct group_read){.cb = doubt_resolved, .arg = doubt};
    req->doubt = doubt;
    partition_ref(p);
    group_read_barrier(p->group, &doubt->read);
}

/* ---- propose ------------------------------------------------------------- */
static enum err propose(struct partition *p, struct partition_produce *req)
{
    uint8_t header[BATCH_HEADER_SIZE];
    bool packed = req->packed.size > 0;
    const uint8_t *batch = packed ? req->packed.data : req->batch;
    size_t size = packed ? req->packed.size : req->size;
    int64_t append_time =
        p->config.timestamp_type == TIMESTAMP_APPEND ? env_wall_ms(p->env) : -1;
    kafka_offset base = p->log.end;
    raft_term_t term = group_role(p->group).term;
    batch_stamp(batch, size, base, (int32_t)term.v, append_time,
                req->verdict.max_timestamp, header);
    struct iovec payload[] = {
        {header, sizeof header},
        {(void *)(uintptr_t)(batch + sizeof header), size - sizeof header},
    };
    enum err status =
        group_propose(p->group, ENTRY_DATA, payload, 2, &req->index);
    if (status == ERR_OK) {
        ASSERT(p->log.end.v > base.v);
        ASSERT(p->log.last.v == req->index.v);
        req->base_offset = base;
        req->log_append_time_ms = append_time;
        p->traffic.records_in += (uint64_t)(p->log.end.v - base.v);
        p->traffic.bytes_in += size;
        retention_appended(p, req->verdict.max_timestamp);
        conditions_appended(p, req);
        validate_release(req); /* the log has a copy */
    }
    return status;
}

static enum err propose_paced(struct partition *p,
                              struct partition_produce *req)
{
    bool is_heavy = !req->own && req->ends == NULL &&
                    (!req->is_light || group_wal_is_crowded(p->group));
    if (is_heavy && !group_admits_heavy(p->group, req->size)) {
        return ERR_BUSY;
    }
    enum err status = propose(p, req);
    if (is_heavy && status == ERR_OK) {
        group_note_heavy(p->group, req->size);
    }
    return status;
}

static void refuse(struct partition_produce *req, enum err status)
{
    if (status == ERR_TOO_LARGE) {
        produce_fail(
            req, KAFKA_MESSAGE_TOO_LARGE,
            "Record batch exceeds the broker's limit: half of wal.file.bytes, "
            "and 8 MiB until the cluster upgrade is finalized");
    } else if (status == ERR_NOSPACE) {
        produce_turn_away(req, KAFKA_KAFKA_STORAGE_ERROR,
                          "The broker's disk is full");
    } else { /* ERR_NOT_LEADER, ERR_NOT_READY */
        produce_turn_away(req, KAFKA_NOT_LEADER_OR_FOLLOWER, NULL);
    }
}

/* False: it is answered, or will be when all is committed that there is: the
 * same marker may be among it. */
static bool judge_marker(struct partition *p, struct partition_produce *req)
{
    const struct partition_end *end = req->ends;
    enum kafka_error error =
        group_level(p->group) < LEVEL_TRANSACTIONS
            ? KAFKA_INVALID_TXN_STATE /* an older release could not read it */
            : producers_check_marker(
                  p->producers, end->producer_id, end->producer_epoch,
                  end->control.coordinator_epoch, end->bumps);
    if (error == KAFKA_DUPLICATE_SEQUENCE_NUMBER) {
        hold_marker(p, end->producer_id);
        req->index = p->log.last;
        wait_for_entry(p, req);
    } else if (error != KAFKA_NONE) {
        produce_fail(req, error, NULL);
    }
    return error == KAFKA_NONE;
}

/* The log does not end where a conditional batch expects it to. That is routine
 * for its writer, so it does not count as a rejected batch. */
static void lose_race(struct partition_produce *req)
{
    req->error = KAFKA_OFFSET_OUT_OF_RANGE;
    req->log_start = req->partition->log.start;
    produce_done(req);
}

/* Judges and proposes a validated batch. False: it must wait for room or for a
 * scan. Whether this broker may append was asked when the batch came: again
 * only if it has waited. */
static bool append(struct partition *p, struct partition_produce *req)
{
    const struct batch_header *h = &req->verdict.header;
    struct producer_batch original;
    if (req->keeps && !produce_may_append(p, req)) {
        return true;
    }
    if (conditions_are_scanning(&p->conditions)) {
        return false;
    }
    if (req->expected_offset != NULL && *req->expected_offset != p->log.end.v) {
        lose_race(req);
        return true;
    }
    if (req->ends != NULL && !judge_marker(p, req)) {
        return true;
    }
    ASSERT(req->ends != NULL || batch_size(h) == req->size);
    if (req->ends == NULL && h->producer_id >= 0) {
        enum kafka_error error = producers_check(p->producers, h, &original);
        if (hold_batch(p, req, error)) {
            return true;
        }
        if (error == KAFKA_NONE && comes_late(p, req, h->producer_id)) {
            error = KAFKA_CONCURRENT_TRANSACTIONS;
        }
        bool gap = error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER ||
                   (h->base_sequence > 0 &&
                    !producers_known(p->producers, h->producer_id));
        if (gap && gap_is_ours(p, req)) {
            produce_fail(req, KAFKA_NOT_LEADER_OR_FOLLOWER, NULL);
            return true;
        }
        if (error == KAFKA_DUPLICATE_SEQUENCE_NUMBER) {
            answer_duplicate(p, req, &original);
            return true;
        }
        if (error == KAFKA_OUT_OF_ORDER_SEQUENCE_NUMBER) {
            confirm_rejection(p, req);
            return true;
        }
        if (error != KAFKA_NONE) {
            produce_fail(req, error, producer_message(error));
            return true;
        }
    }
    if (!conditions_check(p, req, &req->conflict)) {
        return false;
    }
    if (req->conflict.message != NULL) {
        confirm_rejection(p, req);
        return true;
    }
    enum err status = propose_paced(p, req);
    bool hands_over = status == ERR_NOT_READY && group_role(p->group).is_leader;
    if (status == ERR_BUSY || hands_over) {
        return false; /* handing over: the next leader's name comes soon */
    }
    if (status == ERR_OK) {
        wait_for_entry(p, req);
    } else {
        refuse(req, status);
    }
    return true;
}

static void room_made(struct group_room_wait *wait);

static void ask_for_room(struct partition *p)
{
    if (p->produces.room == NULL && !conditions_are_scanning(&p->conditions)) {
        p->produces.room = mem_zalloc(sizeof *p->produces.room);
        p->produces.room->partition = p;
        p->produces.room->wait.room = room_made;
        p->produces.room->wait.arg = p->produces.room;
        raft_host_on_room(p->shard->options.host, &p->produces.room->wait);
    }
}

/* A marker passes the clients' batches. It completes work that has begun, and
 * its coordinator sends it again if it waits for long. A light client's batch
 * passes those of heavy ones, unless so many do that those starve. To the
 * batches, that is the same as a delay in the network. */
static bool passes(const struct partition_produce *req,
                   const struct partition_produce *other)
{
    return !other->own && (req->ends != NULL ||
                           (!other->is_light &&
                            (other->came_ms + PASSING_MS > req->came_ms ||
                             !group_wal_is_crowded(req->partition->group))));
}

static struct partition_link *place_in_queue(
    struct partition *p, const struct partition_produce *req)
{
    struct partition_link *queue = &p->produces.wait_room;
    struct partition_link *at =
        req->ends != NULL || req->is_light ? queue->next : queue;
    while (at != queue &&
           !passes(req, LINK_OF(struct partition_produce, link, at))) {
        at = at->next;
    }
    return at;
}

static bool is_first(struct partition *p, const struct partition_produce *req)
{
    const struct partition_link *queue = &p->produces.wait_room;
    return list_empty(queue) ||
           (req->is_light && place_in_queue(p, req) == queue->next);
}

static void wait_for_room(struct partition *p, struct partition_produce *req)
{
    ASSERT(req->link.next == NULL);
    req->keeps = true;
    link_add(place_in_queue(p, req), &req->link);
    watch_request(req);
    ask_for_room(p);
}

void produce_unblock(struct partition *p)
{
    hold_room_made(p);
    while (!hold_needs_room(&p->holds) && !list_empty(&p->produces.wait_room)) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, p->produces.wait_room.next);
        link_remove(&req->link);
        if (req->gone != NULL && atomic_load(req->gone)) {
            /* The client sends the batch again on its next connection. */
            produce_turn_away(req, KAFKA_REQUEST_TIMED_OUT, NULL);
        } else if (!append(p, req)) {
            link_add(p->produces.wait_room.next, &req->link);
            ask_for_room(p);
            return;
        }
    }
}

static void room_made(struct group_room_wait *wait)
{
    struct produce_room *room = wait->arg;
    struct partition *p = room->partition;
    if (p == NULL) {
        mem_free(room);
        return;
    }
    ASSERT(p->produces.room == room && !partition_is_closed(p));
    mem_free(room);
    p->produces.room = NULL;
    produce_unblock(p);
}

bool produce_resume(struct partition *p, struct partition_produce *req)
{
    report_if_slow(req, WAIT_TRANSACTION);
    if (append(p, req)) {
        return true;
    }
    ask_for_room(p);
    return false;
}

void produce_checked(struct partition *p, struct partition_produce *req)
{
    report_if_slow(req, WAIT_VALIDATION);
    if (req->given_up) {
        produce_turn_away(req, KAFKA_REQUEST_TIMED_OUT,
                          "The request timed out before the record batch was "
                          "validated; the batch was not written");
    } else if (req->verdict.error == KAFKA_NOT_LEADER_OR_FOLLOWER) {
        produce_turn_away(req, req->verdict.error, req->verdict.message);
    } else if (req->verdict.error != KAFKA_NONE) {
        produce_fail(req, req->verdict.error, req->verdict.message);
    } else if (!is_first(p, req) || hold_needs_room(&p->holds) ||
               !append(p, req)) {
        wait_for_room(p, req);
    }
}

void produce_begin(struct partition *p, struct partition_produce *req)
{
    req->partition = p;
    req->keeps = req->slow = false;
    req->doubt = NULL;
    req->conflict.message = NULL;
    req->index.v = 0;
    req->came_ms = env_now_ms(p->env);
    req->held_ms = 0;
    req->message = NULL;
    req->checked = req->on_worker = req->given_up = req->held = false;
    req->lane = NULL;
    req->probing = req->validated = false;
    req->pack_prev = req->pack_next = NULL;
    memset(&req->packed, 0, sizeof req->packed);
    memset(&req->verdict, 0, sizeof req->verdict);
    req->link.next = req->link.prev = NULL;
    req->base_offset.v = -1;
    req->log_append_time_ms = -1;
}

void partition_produce(struct partition *p, struct partition_produce *req)
{
    produce_begin(p, req);
    req->ends = NULL;
    if (req->acks < -1 || req->acks > 1) {
        produce_fail(req, KAFKA_INVALID_REQUIRED_ACKS, NULL);
    } else if (produce_may_append(p, req)) {
        validate_begin(p, req);
    }
}

bool partition_produce_is_appended(const struct partition_produce *req)
{
    return req->index.v > 0 && req->conflict.message == NULL;
}

bool partition_produce_cancel(struct partition_produce *req)
{
    struct partition *p = req->partition;
    if (req->on_worker) {
        req->given_up = true;
        validate_withdraw(req);
        return false;
    }
    if (req->index.v == 0 && req->doubt == NULL) { /* it leaves a gap */
        note_turned_away(p);
    }
    validate_release(req);
    hold_cancel(req);
    if (req->doubt != NULL) {
        req->doubt->req = NULL;
        req->doubt = NULL;
    }
    link_remove(&req->link);
    return true;
}

static int64_t oldest_wait_ms(const struct partition *p,
                              const struct partition_link *list)
{
    if (list_empty(list)) {
        return -1;
    }
    const struct partition_produce *oldest =
        LINK_OF(struct partition_produce, link, list->next);
    return (int64_t)(env_now_ms(p->env) - oldest->came_ms);
}

struct partition_waits partition_waits(const struct partition *p)
{
    int64_t commit = oldest_wait_ms(p, &p->produces.wait_commit);
    int64_t durable = oldest_wait_ms(p, &p->produces.wait_durable);
    return (struct partition_waits){
        .commit_ms = commit > durable ? commit : durable,
        .wal_space_ms = conditions_are_scanning(&p->conditions)
                            ? -1
                            : oldest_wait_ms(p, &p->produces.wait_room)};
}

/* ---- life cycle ---------------------------------------------------------- */
void produce_init(struct partition *p)
{
    link_init(&p->produces.wait_commit);
    link_init(&p->produces.wait_durable);
    link_init(&p->produces.wait_room);
    link_init(&p->produces.done);
    env_timer_init(p->env, &p->produces.slow_timer, check_queues, p);
}

void produce_closed(struct partition *p)
{
    env_timer_stop(&p->produces.slow_timer);
    write_wait_closed(p);
    if (p->produces.room != NULL) {
        p->produces.room->partition = NULL; /* the host may still call it */
        p->produces.room = NULL;
    }
}

bool produce_is_idle(const struct partition *p)
{
    return list_empty(&p->produces.done) && p->produces.room == NULL;
}

/* ---- invariants ---------------------------------------------------------- */
static const struct partition_produce *first_of(
    const struct partition_link *list)
{
    return LINK_OF(struct partition_produce, link, list->next);
}

static void check_order(const struct partition *p,
                        const struct partition_link *list)
{
    uint64_t before = 0;
    for (struct partition_link *l = list->next; l != list; l = l->next) {
        const struct partition_produce *req =
            LINK_OF(struct partition_produce, link, l);
        ASSERT(req->partition == p && !req->on_worker);
        ASSERT(before <= req->index.v);
        before = req->index.v;
    }
}

void produce_check(const struct partition *p)
{
    bool closed = partition_is_closed(p);
    ASSERT(IMPLIES(
        !list_empty(&p->produces.wait_commit),
        first_of(&p->produces.wait_commit)->index.v > p->log.applied.v));
    ASSERT(IMPLIES(
        !list_empty(&p->produces.wait_room) || hold_needs_room(&p->holds),
        p->produces.room != NULL || conditions_are_scanning(&p->conditions)));
    ASSERT(p->produces.room == NULL || p->produces.room->partition == p);
    ASSERT(IMPLIES(!list_empty(&p->produces.done), p->turn.queued));
    ASSERT(IMPLIES(closed, p->produces.room == NULL));
    ASSERT(IMPLIES(closed, list_empty(&p->produces.wait_commit)));
    ASSERT(IMPLIES(closed, list_empty(&p->produces.wait_durable)));
    if (assert_is_thorough()) {
        check_order(p, &p->produces.wait_commit);
        check_order(p, &p->produces.wait_durable);
        check_order(p, &p->produces.wait_room);
    }
}
