#include "metadata/controller/change_queue.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/mem.h"
#include "metadata/controller/decide.h"
#include "metadata/image/record.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"
#include "metadata/placement/replace_disk.h"

enum work_state { WORK_QUEUED, WORK_PROPOSED, WORK_CONFIRMING, WORK_WAITING };

struct work {
    struct work *prev, *next;
    struct metadata *m;
    struct rpc_request *request; /* NULL: answered */
    struct change change;
    enum work_state state;
    struct env_timer timer;
    struct change_answer answer;
    log_index index; /* of its entry */
    log_index need;  /* WAITING: applied by all; 0: leaders missing */
    int at_result;   /* up to here all partitions have leaders */
    int32_t at_partition;
    bool made_nothing;
    struct group_read read;
};

/* ---- answering ----------------------------------------------------------- */
static void work_free(struct work *w)
{
    struct change_queue *q = &w->m->controller.changes;
    ASSERT(w->request == NULL && w != q->proposed);
    env_timer_stop(&w->timer);
    DL_DELETE(q->works, w);
    q->n_works--;
    change_free(&w->change);
    change_answer_free(&w->answer);
    mem_free(w);
}

/* Frees the change too, unless something under way still points to it. */
static void work_answer(struct work *w, enum err status)
{
    struct buffer b = {0};
    if (w->request != NULL) {
        change_answer_encode(&b, &w->answer);
        rpc_respond(w->request, status, status == ERR_OK ? b.data : NULL,
                    status == ERR_OK ? b.size : 0);
        w->request = NULL;
        buffer_free(&b);
    }
    if (w->state != WORK_CONFIRMING && w != w->m->controller.changes.proposed) {
        work_free(w);
    }
}

static bool creates(const struct work *w)
{
    return w->change.kind == CHANGE_CREATE_TOPICS ||
           w->change.kind == CHANGE_CREATE_PARTITIONS;
}

static void work_deadline(struct env_timer *timer)
{
    struct work *w = timer->arg;
    if (w->state == WORK_WAITING) {
        for (int i = 0; creates(w) && i < w->answer.n_results; i++) {
            if (w->answer.results[i].error == KAFKA_NONE) {
                decide_refuse(&w->answer.results[i], KAFKA_REQUEST_TIMED_OUT,
                              "The topic or partitions were created, but the "
                              "request timed out before all brokers had them "
                              "ready. They may still become available.");
            }
        }
    } else {
        change_answer_free(&w->answer);
        w->answer.error = KAFKA_REQUEST_TIMED_OUT;
    }
    work_answer(w, ERR_OK);
}

/* ---- waiting ------------------------------------------------------------- */
/* A partition most of whose replicas are down cannot have a leader now. */
static bool leader_can_be(struct metadata *m, const struct image_partition *p)
{
    int n = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        const struct image_broker *broker =
            image_broker(m->image, p->replicas[k].node);
        n += broker != NULL && sessions_broker_serves(m, broker);
    }
    return n > p->n_replicas / 2;
}

/* What an item made. Of a change that made nothing: what it found there, since
 * somebody else may just have made that. */
static const struct image_topic *topic_of(const struct work *w, int item)
{
    const struct metadata_topic_result *r = &w->answer.results[item];
    if (r->error == KAFKA_TOPIC_ALREADY_EXISTS && w->made_nothing &&
        w->change.kind == CHANGE_CREATE_TOPICS && item < w->change.n) {
        const char *name = w->change.u.create[item].name;
        return image_topic(w->m->image, name, strlen(name));
    }
    return r->error == KAFKA_NONE ? image_topic_by_id(w->m->image, &r->id)
                                  : NULL;
}

/* Have all partitions made by this change leaders? Goes on from where it was
 * left, for a partition never loses its recorded leader. */
static bool leaders_known(struct work *w)
{
    struct metadata *m = w->m;
    for (; w->at_result < w->answer.n_results; w->at_result++) {
        const struct image_topic *topic = topic_of(w, w->at_result);
        while (topic != NULL && w->at_partition < topic->n_partitions) {
            const struct image_partition *p =
                &topic->partitions[w->at_partition];
            if (p->leader < 0 && leader_can_be(m, p)) {
                return false;
            }
            w->at_partition++;
        }
        w->at_partition = 0;
    }
    return true;
}

static bool is_done(struct work *w, log_index all)
{
    struct metadata *m = w->m;
    switch (w->change.kind) {
        case CHANGE_REGISTER:
        case CHANGE_PRODUCER_IDS:
        case CHANGE_SYNC:
        case CHANGE_JOIN:
        case CHANGE_AUDIT_EVENTS:
            return true;
        case CHANGE_CREATE_TOPICS:
        case CHANGE_CREATE_PARTITIONS:
            if (w->need.v == 0 && leaders_known(w)) {
                w->need = m->applied; /* the records of all these leaders */
            }
            break;
        case CHANGE_UNDELETE:
        case CHANGE_PURGE:
        case CHANGE_DELETE_TOPICS:
        case CHANGE_ALTER_CONFIGS:
        case CHANGE_UNREGISTER:
        case CHANGE_FEATURES:
        case CHANGE_MOVE:
        case CHANGE_ACLS:
        case CHANGE_TOKENS:
        case CHANGE_LINK:
        case CHANGE_REGISTRY:
            w->need = w->index;
            break;
    }
    return w->need.v != 0 && all.v >= w->need.v;
}

void change_queue_respond(struct metadata *m)
{
    struct work *w, *next;
    if (m->controller.changes.works == NULL) {
        return;
    }
    log_index all = sessions_applied_by_all(m);
    DL_FOREACH_SAFE(m->controller.changes.works, w, next)
    {
        if (w->state == WORK_WAITING && is_done(w, all)) {
            work_answer(w, ERR_OK);
        }
    }
}

/* ---- deciding ------------------------------------------------------------ */
static void work_wait(struct work *w)
{
    ASSERT(w->index.v != 0 && w->index.v <= w->m->applied.v);
    w->state = WORK_WAITING;
    w->answer.index = w->index;
    controller_wake(w->m);
}

/* Of two who make the same topic at once, the second is answered no sooner. */
static bool lacks_leaders(struct work *w)
{
    return w->request != NULL && w->change.kind == CHANGE_CREATE_TOPICS &&
           !w->change.validate_only && !leaders_known(w);
}

static void confirmed(struct group_read *read, enum err status)
{
    struct work *w = read->arg;
    struct metadata *m = w->m;
    ASSERT(w->state == WORK_CONFIRMING);
    w->state = WORK_WAITING; /* nothing points to it any more */
    w->made_nothing = true;
    if (status == ERR_OK && lacks_leaders(w)) {
        w->index = m->applied;
        work_wait(w);
        return;
    }
    if (status == ERR_OK) {
        w->answer.index = m->applied;
        if (w->change.kind == CHANGE_SYNC) {
            quorum_describe(m, w->change.validate_only, &w->answer.quorum);
        }
    }
    work_answer(w, status == ERR_OK ? ERR_OK : ERR_NOT_LEADER);
}

static void work_confirm(struct work *w)
{
    ASSERT(w->state == WORK_QUEUED);
    w->state = WORK_CONFIRMING;
    w->read.cb = confirmed;
    w->read.arg = w;
    group_read_barrier(w->m->group, &w->read);
}

static void refuse_all(struct work *w, const char *why)
{
    for (int i = 0; i < w->answer.n_results; i++) {
        if (w->answer.results[i].error == KAFKA_NONE) {
            decide_refuse(&w->answer.results[i], KAFKA_INVALID_REQUEST, "%s",
                          why);
        }
    }
}

/* Takes what was decided over and proposes it. False: try again later. */
static bool work_propose(struct work *w, struct decide *d)
{
    struct metadata *m = w->m;
    struct buffer answer = {0};
    change_answer_encode(&answer, &d->answer);
    if (answer.size <= LIMIT_METADATA_ANSWER) {
        record_put_request(&d->records, &w->change.request, 0, answer.data,
                           (uint32_t)answer.size);
    }
    buffer_free(&answer);
    enum err e = controller_propose(m, &d->records, &w->index);
    if (e == ERR_BUSY || e == ERR_NOT_LEADER || e == ERR_NOT_READY) {
        return false;
    }
    change_answer_free(&w->answer);
    w->answer = d->answer;
    memset(&d->answer, 0, sizeof d->answer);
    if (e != ERR_OK) {
        refuse_all(w,
                   "The request contains too many changes. Split it into "
                   "smaller requests.");
        work_confirm(w);
        return true;
    }
    w->state = WORK_PROPOSED;
    m->controller.changes.proposed = w;
    return true;
}

/* Done before, by a leader whose answer was lost? */
static bool work_known(struct work *w)
{
    const uint8_t *bytes;
    uint32_t size;
    log_index index =
        image_request(w->m->image, &w->change.request, &bytes, &size);
    if (index.v == 0 ||
        change_answer_decode(bytes, size, &w->answer) != ERR_OK) {
        return false;
    }
    w->index = index;
    work_wait(w);
    return true;
}

static bool replaces_disks(const struct metadata *m)
{
    const struct broker_config *config =
        m->ops->config != NULL ? m->ops->config(m->arg) : NULL;
    return config != NULL &&
           strcmp(broker_config_get(config, REPLACE_KEY), "auto") == 0;
}

/* False: it has to wait. */
static bool work_decide(struct work *w)
{
    struct metadata *m = w->m;
    struct decide d;
    if (work_known(w)) {
        return true;
    }
    if (w->change.kind == CHANGE_MOVE && reports_in_flight(m)) {
        return false;
    }
    decide_init(&d, m->image, &m->random);
    d.num_partitions = m->options.num_partitions;
    d.replication_factor = m->options.default_replication_factor;
    d.usable = creates(w) ? sessions_broker_serves : sessions_broker_usable;
    d.levels = sessions_levels;
    d.silent = sessions_broker_silent;
    d.shards = sessions_broker_shards;
    d.usable_arg = m;
    d.founders = &m->identity;
    d.disks = &m->controller.disk_poll.disks;
    d.sender_level = w->change.kind == CHANGE_REGISTER
                         ? transport_peer_level(m->options.transport,
                                                w->change.u.broker.node)
                         : LEVEL_NEWEST;
    d.replaces_disks = replaces_disks(m);
    d.config = m->ops->config != NULL ? m->ops->config(m->arg) : NULL;
    d.rises_ms = auto_finalize_due_in_ms(m);
    d.wall_ms = env_wall_ms(m->env);
    int64_t *ids_end = &m->controller.changes.producer_ids_end;
    d.skips_producer_ids =
        *ids_end == 0 || *ids_end != image_next_producer_id(m->image);
    decide_change(&d, &w->change);
    if (w->change.kind == CHANGE_PRODUCER_IDS && d.records.size > 0) {
        *ids_end = d.answer.first_id + w->change.u.producer_ids;
    }
    decide_audit(&d, &w->change);
    bool done = true;
    if (d.records.size == 0) {
        w->answer = d.answer;
        memset(&d.answer, 0, sizeof d.answer);
        work_confirm(w);
    } else {
        done = work_propose(w, &d);
    }
    decide_free(&d);
    return done;
}

/* Decides what is queued, in order, until something is in the log: the next
 * decision needs what this one has given out. */
void change_queue_decide(struct metadata *m)
{
    struct change_queue *q = &m->controller.changes;
    struct work *w, *next;
    DL_FOREACH_SAFE(q->works, w, next)
    {
        if (q->proposed != NULL) {
            return;
        }
        if (w->state == WORK_QUEUED && !work_decide(w)) {
            return; /* no room: the next tick tries again */
        }
    }
}

/* Whoever decides on replicas must know all that is recorded of them: one that
 * was given up a moment ago must not get its id again. So no report goes before
 * such a change. */
bool change_queue_next_is_move(const struct change_queue *q)
{
    const struct work *w = q->works;
    while (w != NULL && w->state != WORK_QUEUED) {
        w = w->next;
    }
    return q->proposed == NULL && w != NULL && w->change.kind == CHANGE_MOVE;
}

/* ---- changes arrive ------------------------------------------------------ */
void change_queue_serve(void *arg, struct rpc_request *request, node_id from,
                        const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct change_queue *q = &m->controller.changes;
    struct change change;
    enum err e = ERR_OK;
    if (!controller_is_active(&m->controller)) {
        e = m->role.is_leader ? ERR_NOT_READY : ERR_NOT_LEADER;
    } else if (q->n_works >= LIMIT_METADATA_CALLS) {
        e = ERR_BUSY;
    } else {
        e = change_decode(body, size, &change);
    }
    if (e == ERR_OK && change.kind == CHANGE_REGISTER &&
        change.u.broker.node != from) {
        change_free(&change);
        e = ERR_INVALID;
    }
    if (e != ERR_OK) {
        rpc_respond(request, e, NULL, 0);
        return;
    }
    struct work *w = mem_zalloc(sizeof *w);
    w->m = m;
    w->request = request;
    w->change = change;
    env_timer_init(m->env, &w->timer, work_deadline, w);
    env_timer_start(&w->timer, change.timeout_ms);
    DL_APPEND(q->works, w);
    q->n_works++;
    if (change.kind == CHANGE_SYNC) {
        work_confirm(w);
    } else {
        w->state = WORK_QUEUED;
        controller_wake(m);
    }
}

void change_queue_applied(struct metadata *m, const struct group_entry *entry)
{
    struct change_queue *q = &m->controller.changes;
    struct work *w = q->proposed;
    ASSERT(w == NULL || w->state == WORK_PROPOSED);
    if (w != NULL && entry->index.v >= w->index.v) {
        bool ours = entry->index.v == w->index.v &&
                    entry->term.v == controller_term(&m->controller).v;
        q->proposed = NULL;
        if (w->request == NULL) {
            work_free(w); /* its deadline passed */
        } else if (ours) {
            work_wait(w);
        } else {
            work_answer(w, ERR_NOT_LEADER);
        }
    }
}

void change_queue_reject_all(struct change_queue *q)
{
    struct work *w, *next;
    q->proposed = NULL;
    DL_FOREACH_SAFE(q->works, w, next)
    {
        work_answer(w, ERR_NOT_LEADER);
    }
}

void change_queue_free(struct change_queue *q)
{
    struct work *w, *next;
    DL_FOREACH_SAFE(q->works, w, next)
    {
        w->state = WORK_WAITING; /* the group is closed: no callback comes */
        work_free(w);
    }
}

/* ---- invariants ---------------------------------------------------------- */
static void check_work(const struct change_queue *q, const struct work *w)
{
    ASSERT((w->state == WORK_PROPOSED) == (w == q->proposed));
    /* who is answered is gone, unless something still points to it */
    ASSERT(w->request != NULL || w->state == WORK_CONFIRMING ||
           w->state == WORK_PROPOSED);
    ASSERT(controller_is_active(&w->m->controller) ||
           w->state == WORK_CONFIRMING);
    ASSERT(w->at_result <= w->answer.n_results);
    ASSERT(IMPLIES(w->state == WORK_QUEUED, w->index.v == 0));
    ASSERT(IMPLIES(w->state == WORK_WAITING,
                   w->index.v != 0 && w->index.v <= w->m->applied.v));
    ASSERT(IMPLIES(w->request != NULL, env_timer_running(&w->timer)));
}

void change_queue_check(const struct metadata *m)
{
    const struct change_queue *q = &m->controller.changes;
    const struct work *w;
    int n = 0;
    ASSERT(IMPLIES(!controller_is_active(&m->controller), q->proposed == NULL));
    ASSERT((q->works == NULL) == (q->n_works == 0));
    if (assert_is_thorough()) {
        DL_FOREACH(q->works, w)
        {
            check_work(q, w);
            n++;
        }
        ASSERT(q->n_works == n);
    }
}
