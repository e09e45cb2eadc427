/* OffsetCommit and TxnOffsetCommit. */
#include "coordinator/consumer/consumer.h"
#include "coordinator/limits.h"
#include "coordinator/offsets.h"
#include "coordinator/roster/roster.h"
#include "coordinator/streams/streams_group.h"

/* The length in UTF-16 code units, in which Kafka measures its limit. */
static int32_t utf16_units(struct wire_str text)
{
    int32_t n = 0;
    for (int32_t i = 0; i < text.n; i++) {
        uint8_t byte = (uint8_t)text.p[i];
        /* skip continuation bytes; U+10000 and above take two units */
        n += ((byte & 0xc0) != 0x80) + (byte >= 0xf0);
    }
    return n;
}

/* The expiry time that the request sets, or 0 for the default retention. */
static int64_t expiry_of(const struct coordinator_commit *req, int64_t now)
{
    int64_t at;
    if (req->retention_ms == -1) {
        return 0;
    }
    return __builtin_add_overflow(now, req->retention_ms, &at) ? INT64_MAX
           : at < 1                                            ? 1
                                                               : at;
}

/* Adds one offset to the batch, or sets its error. */
static void commit_add(const struct coordinator *c, struct replicated_write *w,
                       const struct coordinator_commit *req,
                       struct coordinator_commit_offset *o, int64_t now)
{
    if (o->error != KAFKA_NONE) {
        return;
    }
    if (o->metadata.n > INT16_MAX || /* the record format's limit */
        utf16_units(o->metadata) > c->options.offset_metadata_max) {
        o->error = KAFKA_OFFSET_METADATA_TOO_LARGE;
        return;
    }
    struct offset_record r = {
        .group_id = req->group_id,
        .topic = o->topic,
        .topic_id = offset_topic_id(c, o->topic),
        .partition = o->partition,
        .offset = o->offset,
        .leader_epoch = o->leader_epoch,
        .metadata = o->metadata.n < 0 ? TEXT("") : o->metadata,
        .commit_timestamp_ms = now,
        .expire_timestamp_ms = expiry_of(req, now),
    };
    records_add_offset(replicated_records(w), now, &r, false);
}

/* Makes the batch part of the producer's transaction. */
static enum kafka_error commit_in_transaction(
    const struct group_partition *gp, struct replicated_write *w,
    const struct coordinator_commit *req)
{
    struct batch_builder *b = replicated_records(w);
    b->producer_id = req->producer_id;
    b->producer_epoch = req->producer_epoch;
    b->base_sequence = -1;
    b->attributes = BATCH_TRANSACTIONAL;
    enum kafka_error e =
        replicated_transaction_check(gp->log, req->producer_id);
    return e == KAFKA_TRANSACTION_ABORTABLE && !req->aborts
               ? KAFKA_INVALID_COMMIT_OFFSET_SIZE
               : e;
}

static enum kafka_error check_committer(const struct classic_group *g,
                                        const struct coordinator_commit *req)
{
    struct group_member *who = NULL;
    if (roster_is_share_group(g)) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (roster_of(g) != NULL) {
        return streams_check_commit(roster_of(g), req);
    }
    return g != NULL && g->consumer != NULL
               ? consumer_check_commit(g->consumer, req)
               : classic_group_check_commit(g, req, &who);
}

static enum kafka_error commit_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    struct coordinator_commit *req = w->arg;
    int64_t now = env_wall_ms(gp->c->options.env);
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    enum kafka_error e = check_committer(g, req);
    if (e == KAFKA_NONE &&
        offsets_exceed_key_limit(req->group_id, req->n_offsets)) {
        e = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    }
    for (int i = 0; i < req->n_offsets && e == KAFKA_NONE; i++) {
        commit_add(gp->c, w, req, &req->offsets[i], now);
    }
    if (req->transactional && e == KAFKA_NONE && w->batches != NULL) {
        e = commit_in_transaction(gp, w, req);
    }
    return e;
}

static void commit_done(struct replicated_write *w, void *state)
{
    struct coordinator_commit *req = w->arg;
    enum kafka_error error = w->error;
    (void)state;
    if (error == KAFKA_NONE) {
        req->cb(req);
        return;
    }
    if (error == KAFKA_MESSAGE_TOO_LARGE) {
        error = KAFKA_INVALID_COMMIT_OFFSET_SIZE;
    }
    if (w->bytes == 0) {
        req->error = error; /* the write had no records */
    }
    for (int i = 0; i < req->n_offsets; i++) {
        if (req->offsets[i].error == KAFKA_NONE) {
            req->offsets[i].error = error;
        }
    }
    req->cb(req);
}

/* Restarts the member's session timer, because a commit also counts as a
 * heartbeat. */
static void refresh_session(struct coordinator *c,
                            const struct coordinator_commit *req)
{
    struct group_partition *gp = NULL;
    struct group_member *who = NULL;
    if (partition_live(c, req->index, &gp) == KAFKA_NONE &&
        classic_group_check_commit(classic_group_find(gp, req->group_id), req,
                                   &who) == KAFKA_NONE &&
        who != NULL) {
        group_member_touch(who);
    }
}

void coordinator_commit(struct coordinator *c, struct coordinator_commit *req)
{
    struct group_partition *gp = NULL;
    if (partition_live(c, req->index, &gp) == KAFKA_NONE) {
        offset_moves_start(gp);
    }
    refresh_session(c, req);
    req->error = KAFKA_NONE;
    req->write = (struct replicated_write){.decide = commit_decide,
                                           .done = commit_done,
                                           .arg = req,
                                           .asked_ms = req->asked_ms};
    replicated_write(c->log, req->index, &req->write);
}
