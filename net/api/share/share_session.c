#include "net/api/share/share_session.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/share/share_route.h"
#include "net/front.h"
#include "net/limits.h"
#include "partition/limits.h"

#define KEY_MAX (sizeof(uint64_t) + LIMIT_SHARE_GROUP_ID)
/* Partitions that a closed session releases at a time. */
#define RELEASES_AT_ONCE 16

struct share_session {
    UT_hash_handle hh;
    struct broker_shard *shard;
    uint64_t connection, member;
    uint64_t version; /* of `partitions` */
    bool forward;
    int32_t epoch; /* the epoch that the next request must have */
    uint32_t rotation;
    uint32_t n_releasing;
    struct share_partitions partitions;
    struct wire_str group;
    char key[]; /* member and group */
};

struct share_sessions {
    struct share_session *by_key;
    size_t n_partitions;
    uint64_t n_versions;
    atomic_int n_broker; /* sessions of all shards; used only in shard 0 */
};

uint64_t share_owner_of(struct wire_str member_id)
{
    uint64_t hash = 0xcbf29ce484222325u; /* FNV-1a */
    for (int32_t i = 0; i < member_id.n; i++) {
        hash = (hash ^ (uint8_t)member_id.p[i]) * 0x100000001b3u;
    }
    return hash;
}

int share_partition_compare(const void *a, const void *b)
{
    const struct partition_id *x = a, *y = b;
    int order = memcmp(x->topic.b, y->topic.b, sizeof x->topic.b);
    return order != 0
               ? order
               : (x->partition > y->partition) - (x->partition < y->partition);
}

/* ---- the table ----------------------------------------------------------- */
static atomic_int *broker_count(const struct broker_shard *s)
{
    return &broker_shard(s->broker, 0)->clients->share_sessions->n_broker;
}

static unsigned key_write(const struct share_session_step *step, char *to)
{
    uint64_t member = share_owner_of(step->member_id);
    memcpy(to, &member, sizeof member);
    memcpy(to + sizeof member, step->group.p, (size_t)step->group.n);
    return (unsigned)(sizeof member + (size_t)step->group.n);
}

static uint64_t new_version(const struct broker_shard *s)
{
    return ++s->clients->share_sessions->n_versions * BROKER_SHARDS_MAX +
           s->index;
}

/* Returns NULL if the broker has too many share sessions. */
static struct share_session *session_new(struct broker_shard *s,
                                         const struct share_session_step *step)
{
    int64_t most = broker_config_int(broker_static_config(s->broker),
                                     "group.share.max.share.sessions");
    if (atomic_fetch_add(broker_count(s), 1) >= most) {
        atomic_fetch_sub(broker_count(s), 1);
        return NULL;
    }
    struct share_session *n =
        mem_zalloc(sizeof *n + sizeof n->member + (size_t)step->group.n);
    unsigned size = key_write(step, n->key);
    n->shard = s;
    n->version = new_version(s);
    n->connection = step->rq->client->connection;
    n->forward = step->rq->client->routed;
    n->member = share_owner_of(step->member_id);
    n->group = (struct wire_str){n->key + sizeof n->member, step->group.n};
    HASH_ADD_KEYPTR(hh, s->clients->share_sessions->by_key, n->key, size, n);
    return n;
}

static struct share_session *session_unlink(struct share_session *session)
{
    struct share_sessions *all = session->shard->clients->share_sessions;
    HASH_DEL(all->by_key, session);
    all->n_partitions -= session->partitions.n;
    atomic_fetch_sub(broker_count(session->shard), 1);
    return session;
}

static void session_free(struct share_session *session)
{
    mem_free(session->partitions.ids);
    mem_free(session);
}

struct share_sessions *share_sessions_new(void)
{
    return mem_zalloc(sizeof(struct share_sessions));
}

void share_sessions_free(struct share_sessions *sessions)
{
    struct share_session *s = sessions->by_key, *next;
    HASH_CLEAR(hh, sessions->by_key);
    for (; s != NULL; s = next) {
        next = s->hh.next;
        session_free(s);
    }
    mem_free(sessions);
}

/* ---- a request ----------------------------------------------------------- */
static bool contains(const struct share_partitions *set,
                     const struct partition_id *id)
{
    return set->n > 0 && bsearch(id, set->ids, set->n, sizeof *id,
                                 share_partition_compare) != NULL;
}

/* A client names a partition with each acknowledgement, so most requests add
 * only partitions that the session has. */
static bool changes_partitions(const struct share_session *session,
                               const struct share_session_step *step)
{
    for (uint32_t i = 0; i < step->added.n; i++) {
        if (!contains(&session->partitions, &step->added.ids[i])) {
            return true;
        }
    }
    return step->forgotten.n > 0;
}

/* Adds and removes the request's partitions. Returns false if the session would
 * exceed a limit. */
static bool update_partitions(struct share_session *session,
                              const struct share_session_step *step)
{
    struct share_sessions *all = session->shard->clients->share_sessions;
    const struct share_partitions *old = &session->partitions,
                                  *add = &step->added;
    if (!changes_partitions(session, step)) {
        return true;
    }
    struct share_partitions merged = {
        .ids = mem_alloc(((size_t)old->n + add->n) * sizeof *merged.ids)};
    for (uint32_t i = 0, k = 0; i < old->n || k < add->n;) {
        int order = i == old->n ? 1
                    : k == add->n
                        ? -1
                        : share_partition_compare(&old->ids[i], &add->ids[k]);
        const struct partition_id *id =
            order <= 0 ? &old->ids[i] : &add->ids[k];
        if (!contains(&step->forgotten, id)) {
            merged.ids[merged.n++] = *id;
        }
        i += order <= 0;
        k += order >= 0;
    }
    size_t total = all->n_partitions - old->n + merged.n;
    if (merged.n > LIMIT_SHARE_SESSION_PARTITIONS ||
        total > LIMIT_SHARE_SHARD_PARTITIONS) {
        mem_free(merged.ids);
        return false;
    }
    merged.ids = mem_realloc(merged.ids, merged.n * sizeof *merged.ids);
    all->n_partitions = total;
    mem_free(old->ids);
    session->partitions = merged;
    session->version = new_version(session->shard);
    return true;
}

static enum kafka_error advance(struct share_session *session,
                                struct share_session_step *step)
{
    bool closes = step->epoch == SHARE_EPOCH_CLOSE;
    if (!closes && step->epoch != session->epoch) {
        return KAFKA_INVALID_SHARE_SESSION_EPOCH;
    }
    if (!closes && !update_partitions(session, step)) {
        step->message =
            "The share sessions of this broker have too many "
            "partitions. Subscribe to fewer topics.";
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    }
    session->epoch = session->epoch == INT32_MAX ? 1 : session->epoch + 1;
    step->version = session->version;
    if (step->lists && session->partitions.n > 0 &&
        step->known_version != session->version) {
        size_t size = session->partitions.n * sizeof(struct partition_id);
        step->partitions.ids =
            memcpy(mem_alloc(size), session->partitions.ids, size);
        step->partitions.n = session->partitions.n;
    }
    if (step->lists) {
        step->rotation = session->rotation++;
    }
    if (closes) {
        session_free(session_unlink(session));
    }
    return KAFKA_NONE;
}

static enum kafka_error use(struct broker_shard *s,
                            struct share_session_step *step)
{
    char key[KEY_MAX];
    unsigned size = key_write(step, key);
    struct share_session *session;
    HASH_FIND(hh, s->clients->share_sessions->by_key, key, size, session);
    if (step->epoch != SHARE_EPOCH_OPEN) {
        return session != NULL ? advance(session, step)
                               : KAFKA_SHARE_SESSION_NOT_FOUND;
    }
    /* Replace the old session, without releasing the member's records. */
    if (session != NULL) {
        session_free(session_unlink(session));
    }
    session = session_new(s, step);
    if (session == NULL) {
        step->message =
            "This broker has too many share sessions. Close unused "
            "consumers, or raise group.share.max.share.sessions.";
        return KAFKA_SHARE_SESSION_LIMIT_REACHED;
    }
    return advance(session, step);
}

static void step_start(struct shard_task *task)
{
    struct share_session_step *step = task->arg;
    step->error = use(task->to, step);
    shard_task_end(task);
}

static void step_finish(struct shard_task *task)
{
    struct share_session_step *step = task->arg;
    struct partition_id *ids = step->partitions.ids;
    if (ids != NULL) {
        step->partitions.ids =
            arena_copy(&step->rq->arena, ids, step->partitions.n * sizeof *ids);
        mem_free(ids);
    }
    step->done(step->rq);
}

void share_session_use(struct share_session_step *step)
{
    struct broker *b = step->rq->shard->broker;
    uint64_t hash =
        share_owner_of(step->member_id) ^ share_owner_of(step->group);
    step->task = (struct shard_task){
        .start = step_start, .finish = step_finish, .arg = step};
    request_task_begin(step->rq, &step->task,
                       broker_shard(b, (unsigned)(hash % broker_n_shards(b))));
}

/* ---- a closed connection ------------------------------------------------- */
static void release_more(struct share_session *session);

/* A failed release is not retried: the locks expire, or were lost with their
 * leader. */
static void released(struct share_op *op)
{
    struct share_session *session = op->arg;
    mem_free(op);
    session->n_releasing--;
    release_more(session);
}

static void release_more(struct share_session *session)
{
    struct share_partitions *left = &session->partitions;
    bool stopped = session->shard->host == NULL;
    while (!stopped && left->n > 0 && session->n_releasing < RELEASES_AT_ONCE) {
        struct share_op *op = mem_alloc(sizeof *op);
        *op = (struct share_op){.kind = SHARE_OP_RELEASE,
                                .partition = left->ids[--left->n],
                                .group = session->group,
                                .member = session->member,
                                .cb = released,
                                .arg = session};
        session->n_releasing++;
        share_send(session->shard, op, session->forward);
    }
    if (session->n_releasing == 0) {
        session_free(session);
    }
}

struct disconnect {
    struct shard_task task;
    uint64_t connection;
};

static void disconnect_start(struct shard_task *task)
{
    const struct disconnect *d = task->arg;
    struct share_session *s = task->to->clients->share_sessions->by_key, *next;
    for (; s != NULL; s = next) {
        next = s->hh.next;
        if (s->connection == d->connection) {
            release_more(session_unlink(s));
        }
    }
    shard_task_end(task);
}

static void disconnect_finish(struct shard_task *task)
{
    mem_free(task->arg);
}

void share_sessions_disconnect(struct broker_shard *s, uint64_t connection)
{
    for (unsigned i = 0; i < broker_n_shards(s->broker); i++) {
        struct disconnect *d = mem_alloc(sizeof *d);
        d->connection = connection;
        d->task = (struct shard_task){.start = disconnect_start,
                                      .finish = disconnect_finish,
                                      .arg = d,
                                      .in_flight = &s->shares->n_busy};
        shard_task_begin(&d->task, s, broker_shard(s->broker, i));
    }
}
