/* Copies the last commit of each transactional id that wrote to the topics of a
 * promotion (coordinator/txn/copied_commit.h).
 *
 * A commit is copied only if the source's coordinator reports CompleteCommit
 * with the producer id and epoch of the producer's last marker in the mirrors.
 * The rounds before a promotion read the commits. They are written only once
 * the promotion cannot be cancelled, because a producer that resumed on the
 * source could open another transaction with the same epoch. For the same
 * reason, the commit of a producer without KIP-890 waits for the promotion of
 * its last topic. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "client/request.h"
#include "coordinator/txn/transaction_state.h"
#include "net/links/sync_impl.h"
#include "schema/api_versions.h"
#include "schema/describe_producers.h"
#include "schema/describe_transactions.h"
#include "schema/end_txn.h"
#include "schema/list_transactions.h"

/* Flink can use a new transactional id for each checkpoint, and repeats only
 * the last commits. So each partition contributes its highest producer ids. */
#define PARTITION_PRODUCERS_MAX 1024
#define PRODUCERS_MAX 10000
#define BATCH_PARTITIONS 16
#define BATCH_IDS 200
#define WRITES_PER_ROUND 500
/* After so many failed attempts, a promotion proceeds with a notice. */
#define READ_ATTEMPTS 20
/* The transaction.version and the EndTxn version of KIP-890. */
#define BUMPS_FEATURE_LEVEL 2
#define BUMPS_END_TXN 5

typedef struct describe_producers_response_active_producer active_producer;
typedef struct describe_transactions_response_transaction_state source_state;

/* A transactional producer, with its highest epoch in the mirrors. */
struct mirrored_producer {
    int64_t id;
    int32_t epoch;
    bool has_records;       /* that epoch has records, and not only markers */
    bool is_still_mirrored; /* it is also in a topic that is not promoted */
    const struct sync_topic *topic;
    /* The transactional id and its coordinator, once the source lists them. */
    struct wire_str name;
    node_id coordinator;
    bool committed;
    UT_hash_handle hh;
};

struct pending_commit {
    struct uuid topic; /* the commit is written once this topic is promoted */
    struct producer_identity producer;
    bool bumps; /* the commit is valid only under KIP-890 */
    bool written;
    struct pending_commit *next;
    int32_t name_size;
    char name[];
};

/* ---- reading ------------------------------------------------------------- */
/* Whether this round may be the one that promotes. */
static bool reads_commits(const struct survey *s)
{
    return s->promotes && s->task->standstill.holds && s->obstacle == NULL &&
           image_level(survey_image(s)) >= LEVEL_SCHEMAS;
}

static void read_failed(struct survey *s, const char *what, const char *why)
{
    if (!s->commits.failed) {
        s->commits.failed = true;
        survey_notice(s, s->task->commits.n_failures++ < READ_ATTEMPTS,
                      "transactions", WIRE_NULL_STR,
                      "Some commits are not copied. Cannot %s: %s", what, why);
    }
}

static struct mirrored_producer *find_producer(const struct survey *s,
                                               int64_t id)
{
    struct mirrored_producer *p;
    HASH_FIND(hh, s->commits.producers, &id, sizeof id, p);
    return p;
}

static void add_producer(struct survey *s, const struct sync_topic *t,
                         const active_producer *seen)
{
    struct mirrored_producer *p = find_producer(s, seen->producer_id);
    if (p == NULL && HASH_COUNT(s->commits.producers) == PRODUCERS_MAX) {
        if (!s->commits.overflows) {
            survey_notice(s, false, "transactions", WIRE_NULL_STR,
                          "The commits of only %d producers are copied.",
                          PRODUCERS_MAX);
        }
        s->commits.overflows = true;
        return;
    }
    if (p == NULL) {
        p = arena_zalloc(&s->round.arena, sizeof *p);
        p->id = seen->producer_id;
        p->epoch = -1;
        HASH_ADD(hh, s->commits.producers, id, sizeof p->id, p);
    }
    if (seen->producer_epoch > p->epoch) {
        p->epoch = seen->producer_epoch;
        p->has_records = false;
        p->topic = t;
    }
    p->has_records |=
        seen->producer_epoch == p->epoch && seen->last_sequence >= 0;
}

static int by_id_descending(const void *a, const void *b)
{
    const active_producer *x = a, *y = b;
    return (x->producer_id < y->producer_id) -
           (x->producer_id > y->producer_id);
}

static void add_partition(struct survey *s, const struct sync_topic *t,
                          struct describe_producers_response_partition *p)
{
    int n = 0;
    if (p->n_active_producers > 0) {
        qsort(p->active_producers, (size_t)p->n_active_producers,
              sizeof *p->active_producers, by_id_descending);
    }
    for (int i = 0; i < p->n_active_producers && n < PARTITION_PRODUCERS_MAX;
         i++) {
        if (p->active_producers[i].coordinator_epoch >= 0) { /* has a marker */
            add_producer(s, t, &p->active_producers[i]);
            n++;
        }
    }
}

static void mark_still_mirrored(
    struct survey *s,
    const struct describe_producers_response_partition *partition)
{
    for (int i = 0; i < partition->n_active_producers; i++) {
        struct mirrored_producer *p =
            find_producer(s, partition->active_producers[i].producer_id);
        if (p != NULL) {
            p->is_still_mirrored = true;
        }
    }
}

static void producers_failed(struct survey *s, const struct sync_topic *t,
                             const char *why)
{
    read_failed(s, "list the producers of a mirror", why);
    s->commits.has_unread_mirror |= !topic_is_promoted(s, t);
}

static void on_producers(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct sync_topic *t = call->item;
    const struct describe_producers_response *r = call->response;
    if (r == NULL) {
        producers_failed(s, t, call->why);
    }
    for (int i = 0; r != NULL && i < r->n_topics; i++) {
        for (int k = 0; k < r->topics[i].n_partitions; k++) {
            struct describe_producers_response_partition *p =
                &r->topics[i].partitions[k];
            if (p->error_code != KAFKA_NONE) {
                producers_failed(s, t, kafka_error_name(p->error_code));
            } else if (topic_is_promoted(s, t)) {
                add_partition(s, t, p);
            } else {
                mark_still_mirrored(s, p);
            }
        }
    }
}

/* Whether the topic is a mirror whose promotion has not been decided. */
static bool follows_source(const struct sync_topic *t)
{
    return t->role == TOPIC_MIRROR && (t->mirror.state == MIRROR_ACTIVE ||
                                       t->mirror.state == MIRROR_PAUSED ||
                                       t->mirror.state == MIRROR_FAULTED ||
                                       t->mirror.state == MIRROR_DRAINING);
}

/* Reads the next partitions of the promoted topics, or of the other mirrors. */
static bool read_producers(struct survey *s, bool promoted)
{
    struct round *round = &s->round;
    if (round->cursor == s->n_topics) {
        return false;
    }
    struct sync_topic *t = s->topics[round->cursor];
    int32_t indexes[BATCH_PARTITIONS], n = 0;
    bool wanted = follows_source(t) && topic_is_promoted(s, t) == promoted;
    while (wanted && n < BATCH_PARTITIONS &&
           s->commits.next_partition < t->n_local) {
        indexes[n++] = s->commits.next_partition++;
    }
    if (n == 0) {
        s->commits.next_partition = 0;
        round->cursor++;
        return true;
    }
    struct describe_producers_request_topic topic = {
        .name = wire_str_of(t->name),
        .partition_indexes = indexes,
        .n_partition_indexes = n};
    const struct describe_producers_request r = {.topics = &topic,
                                                 .n_topics = 1};
    round_send_local(round_call_new(round, on_producers, t), -1,
                     API_DESCRIBE_PRODUCERS, 0, &r);
    return true;
}

bool stage_read_producers(struct round *round)
{
    struct survey *s = survey_of(round);
    if (!s->promotes) {
        s->task->commits.n_failures = 0;
    }
    return reads_commits(s) && read_producers(s, true);
}

bool stage_read_other_producers(struct round *round)
{
    struct survey *s = survey_of(round);
    return s->commits.producers != NULL && read_producers(s, false);
}

static void on_features(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct api_versions_response *r = call->response;
    if (r == NULL || r->error_code != KAFKA_NONE) {
        read_failed(s, "read the source's features",
                    r == NULL ? call->why : kafka_error_name(r->error_code));
        return;
    }
    s->commits.has_features = true;
    for (int i = 0; i < r->n_finalized_features; i++) {
        s->commits.source_bumps |=
            wire_str_is(r->finalized_features[i].name, "transaction.version") &&
            r->finalized_features[i].max_version_level >= BUMPS_FEATURE_LEVEL;
    }
}

bool stage_read_features(struct round *round)
{
    if (survey_of(round)->commits.producers != NULL) {
        survey_request_features(survey_of(round), on_features);
    }
    return false;
}

static void on_listed(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct list_transactions_response *r = call->response;
    if (r == NULL || r->error_code != KAFKA_NONE) {
        if (call->source.status == ERR_UNSUPPORTED) { /* before Kafka 3.0 */
            s->task->commits.n_failures = READ_ATTEMPTS;
        }
        read_failed(s, "list the source's transactions",
                    r == NULL ? call->why : kafka_error_name(r->error_code));
        return;
    }
    for (int i = 0; i < r->n_transaction_states; i++) {
        struct wire_str name = r->transaction_states[i].transactional_id;
        struct mirrored_producer *p =
            find_producer(s, r->transaction_states[i].producer_id);
        if (p != NULL && p->name.n == 0 && name.n > 0 && name.n <= INT16_MAX) {
            p->name = survey_copy(s, name);
            p->coordinator = call->source.node;
        }
    }
}

bool stage_list_commits(struct round *round)
{
    struct survey *s = survey_of(round);
    if (s->commits.producers == NULL ||
        round->cursor == s->metadata->n_brokers) {
        return false;
    }
    node_id node = s->metadata->brokers[round->cursor++].node_id;
    if (node < 0) {
        return true;
    }
    struct round_call *call = round_call_new(round, on_listed, NULL);
    struct list_transactions_request *r = arena_zalloc(&call->arena, sizeof *r);
    list_transactions_request_init(r);
    r->producer_id_filters = arena_array(
        &call->arena, HASH_COUNT(s->commits.producers), sizeof(int64_t));
    for (const struct mirrored_producer *p = s->commits.producers; p != NULL;
         p = p->hh.next) {
        r->producer_id_filters[r->n_producer_id_filters++] = p->id;
    }
    round->work += r->n_producer_id_filters / 64;
    round_send_source(call, node, API_LIST_TRANSACTIONS, 0, 2, r);
    return true;
}

static void take_state(struct survey *s, const source_state *state)
{
    struct mirrored_producer *p = find_producer(s, state->producer_id);
    if (state->error_code == KAFKA_NONE && p != NULL &&
        wire_str_equal(p->name, state->transactional_id)) {
        p->committed =
            wire_str_is(state->transaction_state,
                        transaction_phase_name(TRANSACTION_COMPLETE_COMMIT)) &&
            state->producer_epoch == p->epoch;
    } else if (state->error_code != KAFKA_NONE &&
               state->error_code != KAFKA_TRANSACTIONAL_ID_NOT_FOUND) {
        read_failed(s, "describe the source's transactions",
                    kafka_error_name(state->error_code));
    }
}

static void on_described(struct round_call *call)
{
    struct survey *s = survey_of(call->round);
    const struct describe_transactions_response *r = call->response;
    if (r == NULL) {
        read_failed(s, "describe the source's transactions", call->why);
    }
    for (int i = 0; r != NULL && i < r->n_transaction_states; i++) {
        take_state(s, &r->transaction_states[i]);
    }
}

static int by_coordinator(const struct mirrored_producer *a,
                          const struct mirrored_producer *b)
{
    return (a->coordinator > b->coordinator) -
           (a->coordinator < b->coordinator);
}

bool stage_describe_commits(struct round *round)
{
    struct survey *s = survey_of(round);
    if (round->cursor++ == 0) {
        HASH_SORT(s->commits.producers, by_coordinator);
        s->commits.next = s->commits.producers;
    }
    struct wire_str names[BATCH_IDS];
    struct mirrored_producer *p = s->commits.next;
    node_id node = p != NULL ? p->coordinator : -1;
    int n = 0;
    for (; p != NULL && p->coordinator == node && n < BATCH_IDS;
         p = p->hh.next) {
        if (p->name.n > 0) {
            names[n++] = p->name;
        }
    }
    s->commits.next = p;
    if (n > 0) {
        struct round_call *call = round_call_new(round, on_described, NULL);
        const struct describe_transactions_request r = {
            arena_copy(&call->arena, names, (size_t)n * sizeof *names), n};
        round_send_source(call, node, API_DESCRIBE_TRANSACTIONS, 0, 0,
                          arena_copy(&call->arena, &r, sizeof r));
    }
    return p != NULL;
}

void commits_free(struct survey *s)
{
    HASH_CLEAR(hh, s->commits.producers);
}

/* ---- from the promotion to its completion -------------------------------- */
/* Under KIP-890, a marker has the epoch after that of its records. A marker
 * without records can also come from a client without KIP-890, so such a copy
 * accepts only the EndTxn version that the source would take for a retry. */
static bool has_bumped(const struct survey *s,
                       const struct mirrored_producer *p)
{
    return s->commits.source_bumps && !p->has_records && p->epoch > 0;
}

/* Without KIP-890, the producer's next transaction has the same epoch. */
static bool may_copy(const struct survey *s, const struct mirrored_producer *p)
{
    bool may_continue = p->is_still_mirrored || s->commits.has_unread_mirror;
    return p->committed && (p->has_records || s->commits.has_features) &&
           (has_bumped(s, p) || !may_continue);
}

static struct producer_identity committer(const struct survey *s,
                                          const struct mirrored_producer *p)
{
    ASSERT(p->committed && p->epoch <= INT16_MAX);
    return (struct producer_identity){p->id,
                                      (int16_t)(p->epoch - has_bumped(s, p))};
}

static bool is_due(const struct survey *s, const struct pending_commit *c)
{
    const struct image_topic *topic =
        image_topic_by_id(survey_image(s), &c->topic);
    return !c->written && topic != NULL &&
           topic->mirror.state == MIRROR_PROMOTING;
}

void commits_remember(struct survey *s)
{
    struct link_task *task = s->task;
    /* Commits that an earlier attempt at this promotion read may be stale. */
    for (struct pending_commit *c = task->commits.pending; c != NULL;
         c = c->next) {
        c->written = !is_due(s, c);
    }
    for (const struct mirrored_producer *p = s->commits.producers; p != NULL;
         p = p->hh.next) {
        if (may_copy(s, p)) {
            struct pending_commit *c = mem_alloc(sizeof *c + (size_t)p->name.n);
            *c = (struct pending_commit){.topic = p->topic->id,
                                         .producer = committer(s, p),
                                         .bumps = has_bumped(s, p),
                                         .next = task->commits.pending,
                                         .name_size = p->name.n};
            memcpy(c->name, p->name.p, (size_t)p->name.n);
            task->commits.pending = c;
        }
    }
}

void commits_forget(struct link_task *task, bool all)
{
    for (struct pending_commit **at = &task->commits.pending; *at != NULL;) {
        struct pending_commit *c = *at;
        if (all || c->written) {
            *at = c->next;
            mem_free(c);
        } else {
            at = &c->next;
        }
    }
}

bool commits_are_due(struct survey *s, const struct sync_topic *t)
{
    int n = 0;
    for (const struct pending_commit *c = s->task->commits.pending; c != NULL;
         c = c->next) {
        if (uuid_equal(&c->topic, &t->id) && is_due(s, c)) {
            return true;
        }
        s->round.work += ++n % 256 == 0;
    }
    return false;
}

/* ---- writing ------------------------------------------------------------- */
static void on_written(struct round_call *call)
{
    struct pending_commit *c = call->item;
    const struct end_txn_response *r = call->response;
    if (r != NULL && r->error_code == KAFKA_PRODUCER_FENCED) {
        log_warn("link",
                 "did not copy a commit, because this cluster already has its "
                 "transactional id transactional_id=%s",
                 LOG_VALUE(survey_text(survey_of(call->round), "%.*s",
                                       c->name_size, c->name)));
        c->written = true;
    }
    c->written |= r != NULL && r->error_code == KAFKA_NONE;
}

static void write_commit(struct survey *s, struct pending_commit *c)
{
    const struct end_txn_request r = {
        .transactional_id = {c->name, c->name_size},
        .producer_id = c->producer.id,
        .producer_epoch = c->producer.epoch,
        .committed = true,
        .is_copy = true};
    round_send_local(round_call_new(&s->round, on_written, c), -1, API_END_TXN,
                     c->bumps ? BUMPS_END_TXN : BUMPS_END_TXN - 1, &r);
}

/* Only this stage removes commits from the list, so its calls and its position
 * stay valid while a sync round adds others. */
bool stage_write_commits(struct round *round)
{
    struct survey *s = survey_of(round);
    if (round->cursor == 0) {
        commits_forget(s->task, false);
        s->commits.next_write = s->task->commits.pending;
    }
    struct pending_commit *c = s->commits.next_write;
    while (c != NULL && !is_due(s, c)) {
        c = c->next;
    }
    if (c == NULL || round->cursor == WRITES_PER_ROUND) {
        return false;
    }
    if (round->cursor++ == 0) { /* creates __transaction_state */
        const struct find_coordinator_request any = {
            .key = WIRE_STR("link"), .key_type = KAFKA_KEY_TRANSACTION};
        round_send_local(round_call_new(round, NULL, NULL), -1,
                         API_FIND_COORDINATOR, 3, &any);
    }
    write_commit(s, c);
    s->commits.next_write = c->next;
    return true;
}
