/* What only the leader of the metadata group does: it decides changes one at a
 * time against what is applied, waits until a change is usable everywhere,
 * watches who is alive, and records leaderships.
 *
 * A change: QUEUED until the one before is applied; decided (decide.h) and
 * PROPOSED, or, when nothing is to be written, CONFIRMING that we still lead;
 * then WAITING until every live broker has applied it, and the partitions it
 * made have leaders that every live broker knows. A broker that is fenced or
 * cannot be reached now is not waited for. */
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/log/log.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/member/quorum_recovery.h"
#include "metadata/placement/balance.h"
#include "metadata/controller/decide.h"
#include "metadata/placement/drain.h"
#include "metadata/metadata_impl.h"
#include "metadata/image/record.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/placement/replica_policy.h"

#define TICK_MS 100
#define BEAT_FORMAT 1
/* A liveness record proposed and not seen applied is proposed again. */
#define REPEAT_MS 1000
/* Between two looks at what is to be elsewhere. */
#define RELOCATE_MS 250
/* The same, where all was even. */
#define EVEN_MS 30000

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
    struct controller *c = &w->m->controller;
    ASSERT(w->request == NULL && w != c->proposed);
    env_timer_stop(&w->timer);
    DL_DELETE(c->works, w);
    c->n_works--;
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
    if (w->state != WORK_CONFIRMING && w != w->m->controller.proposed) {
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
                              "Created, but not usable on every broker in "
                              "time; it may still become so.");
            }
        }
    } else {
        change_answer_free(&w->answer);
        w->answer.error = KAFKA_REQUEST_TIMED_OUT;
    }
    work_answer(w, ERR_OK);
}

/* ---- waiting ------------------------------------------------------------- */
static struct session *session_of(struct metadata *m, node_id node)
{
    struct controller *c = &m->controller;
    for (int i = 0; i < c->n_sessions; i++) {
        if (c->sessions[i].node == node) {
            return &c->sessions[i];
        }
    }
    c->sessions = mem_realloc(
        c->sessions, (size_t)(c->n_sessions + 1) * sizeof *c->sessions);
    c->sessions[c->n_sessions] =
        (struct session){.node = node, .heard_ms = env_now_ms(m->env)};
    return &c->sessions[c->n_sessions++];
}

static bool broker_usable(void *arg, const struct image_broker *broker)
{
    const struct metadata *m = arg;
    return broker->live &&
           transport_peer_is_up(m->options.transport, broker->node);
}

/* A connection does not tell: it may be that of another with the same id. */
static bool broker_silent(void *arg, const struct image_broker *broker)
{
    struct metadata *m = arg;
    return broker->node != m->options.node &&
           env_now_ms(m->env) - session_of(m, broker->node)->heard_ms >
               m->options.session_ms / 3;
}

/* ---- levels -------------------------------------------------------------- */
void controller_note_levels(struct metadata *m,
                            const struct image_broker *broker,
                            struct levels levels, uint64_t running_ms)
{
    ASSERT(m->controller.active && levels.oldest <= levels.newest);
    struct session *session = session_of(m, broker->node);
    uint64_t now = env_now_ms(m->env);
    session->told_epoch = broker->epoch;
    session->levels = levels;
    session->started_ms = now - (running_ms < now ? running_ms : now);
}

enum levels_told controller_levels(void *arg, const struct image_broker *broker,
                                   struct levels *out)
{
    struct metadata *m = arg;
    const struct session *session = session_of(m, broker->node);
    if (!broker_usable(m, broker)) {
        return LEVELS_DOWN;
    }
    *out = session->levels;
    return session->told_epoch == broker->epoch ? LEVELS_TOLD : LEVELS_NOT_TOLD;
}

uint64_t controller_running_ms(struct metadata *m,
                               const struct image_broker *broker)
{
    return env_now_ms(m->env) - session_of(m, broker->node)->started_ms;
}

static log_index applied_by_all(struct metadata *m)
{
    const struct image_broker *const *brokers;
    log_index least = m->applied;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (brokers[i]->node == m->options.node ||
            !broker_usable(m, brokers[i])) {
            continue;
        }
        log_index applied = session_of(m, brokers[i]->node)->applied;
        if (applied.v < least.v) {
            least = applied;
        }
    }
    return least;
}

/* A partition most of whose replicas are down cannot have a leader now. */
static bool leader_can_be(struct metadata *m, const struct image_partition *p)
{
    int n = 0;
    for (int k = 0; k < p->n_replicas; k++) {
        const struct image_broker *broker =
            image_broker(m->image, p->replicas[k].node);
        n += broker != NULL && broker_usable(m, broker);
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
        case CHANGE_DELETE_TOPICS:
        case CHANGE_ALTER_CONFIGS:
        case CHANGE_UNREGISTER:
        case CHANGE_FEATURES:
        case CHANGE_MOVE:
        case CHANGE_ACLS:
        case CHANGE_TOKENS:
            w->need = w->index;
            break;
    }
    return w->need.v != 0 && all.v >= w->need.v;
}

static void check_waiting(struct metadata *m)
{
    struct work *w, *next;
    if (m->controller.works == NULL) {
        return;
    }
    log_index all = applied_by_all(m);
    DL_FOREACH_SAFE(m->controller.works, w, next)
    {
        if (w->state == WORK_WAITING && is_done(w, all)) {
            work_answer(w, ERR_OK);
        }
    }
}

/* ---- the quorum ---------------------------------------------------------- */
static void fill_voter(struct metadata *m,
                       const struct group_replica_state *state,
                       struct metadata_voter *out)
{
    int64_t wall = env_wall_ms(m->env);
    const struct image_broker *broker = image_broker(m->image, state->node);
    bool self = state->node == m->options.node;
    const struct session *session = session_of(m, state->node);
    out->node = state->node;
    if (broker != NULL) {
        out->directory = broker->directory;
    }
    out->end = self ? group_last_index(m->group) : state->match;
    out->heard_ms =
        self ? wall : wall - (int64_t)(env_now_ms(m->env) - session->heard_ms);
    if (!self && broker != NULL && !broker->live) {
        out->heard_ms = -1; /* the session of a fenced node keeps no time */
    }
    out->caught_up_ms = self || state->caught_up ? out->heard_ms : -1;
}

static bool votes(const struct group_seat *seats, int n, replica_id id)
{
    for (int i = 0; i < n; i++) {
        if (seats[i].id == id) {
            return seats[i].votes;
        }
    }
    return false;
}

static void fill_quorum(struct metadata *m, bool observers,
                        struct metadata_quorum *out)
{
    struct group_replica_state states[GROUP_MEMBERS_MAX];
    struct group_seat seats[GROUP_MEMBERS_MAX];
    log_index index;
    int n = group_replicas(m->group, states);
    int n_seats = group_seats(m->group, &index, seats);
    out->leader = m->options.node;
    out->epoch = (int32_t)m->role.term.v;
    out->committed = group_commit_index(m->group);
    for (int i = 0; i < n; i++) {
        if (votes(seats, n_seats, states[i].id)) {
            fill_voter(m, &states[i], &out->voters[out->n_voters++]);
        }
    }
    for (int i = 0; i < n && observers; i++) {
        if (!votes(seats, n_seats, states[i].id)) {
            fill_voter(m, &states[i],
                       &out->voters[out->n_voters + out->n_observers++]);
        }
    }
}

/* ---- deciding ------------------------------------------------------------ */
static void work_wait(struct work *w)
{
    ASSERT(w->index.v != 0 && w->index.v <= w->m->applied.v);
    w->state = WORK_WAITING;
    w->answer.index = w->index;
    metadata_turn_later(w->m);
    w->m->check_wanted = true;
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
            fill_quorum(m, w->change.validate_only, &w->answer.quorum);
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

static enum err propose(struct metadata *m, const struct buffer *b,
                        log_index *index)
{
    struct iovec iov = {b->data, b->size};
    ASSERT(b->size > 0 && m->group != NULL);
    if (b->size > LIMIT_METADATA_ENTRY) {
        return ERR_TOO_LARGE;
    }
    enum err e = group_propose(m->group, ENTRY_DATA, &iov, 1, index);
    ASSERT(IMPLIES(e == ERR_OK, index->v > m->applied.v));
    return e;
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
    enum err e = propose(m, &d->records, &w->index);
    if (e == ERR_BUSY || e == ERR_NOT_LEADER || e == ERR_NOT_READY) {
        return false;
    }
    change_answer_free(&w->answer);
    w->answer = d->answer;
    memset(&d->answer, 0, sizeof d->answer);
    if (e != ERR_OK) {
        refuse_all(w, "The request asks for too much at once: divide it.");
        work_confirm(w);
        return true;
    }
    w->state = WORK_PROPOSED;
    m->controller.proposed = w;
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
    if (w->change.kind == CHANGE_MOVE &&
        m->applied.v < m->controller.reported.v) {
        return false;
    }
    decide_init(&d, m->image, &m->random);
    d.num_partitions = m->options.num_partitions;
    d.replication_factor = m->options.default_replication_factor;
    d.usable = broker_usable;
    d.levels = controller_levels;
    d.silent = broker_silent;
    d.usable_arg = m;
    d.sender_level = w->change.kind == CHANGE_REGISTER
                         ? transport_peer_level(m->options.transport,
                                                w->change.u.broker.node)
                         : LEVEL_NEWEST;
    d.replaces_disks = replaces_disks(m);
    d.config = m->ops->config != NULL ? m->ops->config(m->arg) : NULL;
    d.rises_ms = levels_rise_ms(m);
    d.wall_ms = env_wall_ms(m->env);
    decide_change(&d, &w->change);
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

/* A new leader waits as long again: it does not know since when. */
static bool broker_dead(void *arg, const struct image_broker *broker)
{
    struct metadata *m = arg;
    return !broker->live &&
           env_now_ms(m->env) - session_of(m, broker->node)->heard_ms >=
               m->controller.dead_after_ms;
}

bool controller_misses(struct metadata *m, node_id node, uint64_t ms)
{
    const struct controller *c = &m->controller;
    if (!c->active) {
        return false;
    }
    uint64_t silent = env_now_ms(m->env) - session_of(m, node)->heard_ms;
    return silent >= ms || (c->dead_after_ms > 0 && silent >= c->dead_after_ms);
}

static bool broker_awaited(void *arg, const struct image_broker *broker)
{
    return !controller_misses(arg, broker->node, LIMIT_DRAIN_AWAY_MS);
}

/* Replicas that a broker gets because another one is away would come back with
 * it. */
static bool all_usable(struct metadata *m)
{
    const struct image_broker *const *brokers;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        if (!broker_usable(m, brokers[i])) {
            return false;
        }
    }
    return true;
}

static void apply_replica_policy(struct metadata *m, struct decide *d)
{
    struct controller *c = &m->controller;
    const struct broker_config *config =
        m->ops->config != NULL ? m->ops->config(m->arg) : NULL;
    struct replica_policy policy =
        replica_policy_read(m->image, config, m->options.node);
    uint64_t now = env_now_ms(m->env);
    c->dead_after_ms = policy.dead_after_ms;
    d->dead = policy.upkeep != UPKEEP_NONE ? broker_dead : NULL;
    d->evens =
        policy.upkeep == UPKEEP_AUTO && now >= c->even_ms && all_usable(m);
    d->paused = policy.paused;
}

/* What is done about brokers that are to be empty, and about evenness, without
 * being asked each time. */
static void relocate(struct metadata *m)
{
    struct controller *c = &m->controller;
    struct decide d;
    /* What is reported may end moves, and replicas that no other move may name
     * again. */
    if (!c->relocate_wanted || c->proposed != NULL ||
        m->applied.v < c->reported.v) {
        return;
    }
    c->relocate_wanted = false;
    decide_init(&d, m->image, &m->random);
    d.usable = broker_usable;
    d.awaited = broker_awaited;
    d.usable_arg = m;
    d.wall_ms = env_wall_ms(m->env);
    apply_replica_policy(m, &d);
    decide_drains(&d);
    if (d.records.size == 0) {
        decide_restore(&d);
    }
    if (d.records.size == 0) {
        decide_old_tokens(&d);
    }
    if (d.records.size == 0) {
        decide_balance(&d);
        if (d.evens && d.records.size == 0) {
            c->even_ms = env_now_ms(m->env) + EVEN_MS;
        }
    }
    if (d.records.size > 0) {
        decide_audit(&d, NULL);
        (void)propose(m, &d.records, &c->relocated); /* else the next time */
    }
    decide_free(&d);
}

/* False: it is not known yet which ids are free. */
static bool may_decide(struct metadata *m)
{
    struct buffer records = {0};
    bool may = quorum_recovery_ids_are_safe(m, &records);
    if (!may) {
        (void)propose(m, &records, &m->controller.relocated); /* or later */
    }
    buffer_free(&records);
    return may;
}

/* Decides what is queued, in order, until something is in the log: the next
 * decision needs what this one has given out. */
static void pump(struct metadata *m)
{
    struct controller *c = &m->controller;
    struct work *w, *next;
    if (c->relocated.v > m->applied.v || !may_decide(m)) {
        return;
    }
    relocate(m);
    if (c->relocated.v > m->applied.v) {
        return;
    }
    DL_FOREACH_SAFE(c->works, w, next)
    {
        if (c->proposed != NULL) {
            return;
        }
        if (w->state == WORK_QUEUED && !work_decide(w)) {
            return; /* no room: the next tick tries again */
        }
    }
}

/* ---- what is reported ---------------------------------------------------- */
static struct buffer *reports(struct controller *c)
{
    if (c->reports.size == 0) {
        record_batch_begin(&c->reports);
    }
    return &c->reports;
}

static void flush_reports(struct metadata *m)
{
    struct controller *c = &m->controller;
    log_index index;
    if (c->reports.size == 0) {
        return;
    }
    enum err e = propose(m, &c->reports, &index);
    if (e == ERR_OK) {
        c->reported = index;
    }
    if (e != ERR_BUSY && e != ERR_NOT_READY) {
        buffer_clear(&c->reports); /* what is lost is reported again */
    }
}

/* Whoever decides on replicas must know all that is recorded of them: one that
 * was given up a moment ago must not get its id again. So no report goes before
 * such a change. */
static bool next_is_move(const struct controller *c)
{
    const struct work *w = c->works;
    while (w != NULL && w->state != WORK_QUEUED) {
        w = w->next;
    }
    return c->proposed == NULL && w != NULL && w->change.kind == CHANGE_MOVE;
}

void controller_check(struct metadata *m)
{
    if (!m->controller.active) {
        return;
    }
    if (!next_is_move(&m->controller)) {
        flush_reports(m);
    }
    pump(m);
    check_waiting(m);
}

static void wake(struct metadata *m)
{
    m->check_wanted = true;
    metadata_turn_later(m);
}

static void add_report(void *arg, const struct leadership_report *report)
{
    struct metadata *m = arg;
    if (m->controller.reports.size < LIMIT_METADATA_ENTRY / 2) {
        record_put_leader(reports(&m->controller), &report->group.topic,
                          report->group.partition, report->leader,
                          report->epoch);
        wake(m);
    }
}

/* A majority that is lost gave it other replicas than this metadata know of
 * (quorum_recovery.h): what its group has is what was wanted. Else a leader
 * went on with what had been taken back. */
static bool is_of_before(const struct metadata *m,
                         const struct replica_report *report)
{
    const struct image_partition *p =
        &image_topic_by_id(m->image, &report->id.topic)
             ->partitions[report->id.partition];
    replica_id next = image_next_replica(m->image);
    int n = 0; /* those that one has, and the other has not */
    for (int i = 0; i < report->n_replicas + p->n_replicas; i++) {
        bool ours = i >= report->n_replicas;
        const struct group_replica *r =
            ours ? &p->replicas[i - report->n_replicas] : &report->replicas[i];
        const struct group_replica *of = ours ? report->replicas : p->replicas;
        int n_of = ours ? report->n_replicas : p->n_replicas;
        bool both = false;
        for (int k = 0; k < n_of; k++) {
            both = both || of[k].id == r->id;
        }
        if (!both && replica_was_given(next, r->id)) {
            return false;
        }
        n += !both;
    }
    return n > 0 && image_move(m->image, &report->id) == NULL;
}

static void put_as_wanted(struct metadata *m,
                          const struct replica_report *report)
{
    struct image_move move = {.id = report->id,
                              .n_target = report->n_replicas,
                              .n_origin = report->n_replicas};
    memcpy(move.target, report->replicas, sizeof move.target);
    memcpy(move.origin, report->replicas, sizeof move.origin);
    record_put_move(reports(&m->controller), &move);
}

static void add_members(void *arg, const struct replica_report *report)
{
    struct metadata *m = arg;
    if (m->controller.reports.size < LIMIT_METADATA_ENTRY / 2) {
        struct image_partition p = {.n_replicas = report->n_replicas,
                                    .members_term = report->term,
                                    .members_index = report->index};
        memcpy(p.replicas, report->replicas, sizeof p.replicas);
        if (is_of_before(m, report)) {
            put_as_wanted(m, report);
        }
        record_put_members(reports(&m->controller), &report->id, &p);
        wake(m);
    }
}

static void beat_respond(struct rpc_request *request, enum heartbeat_code code,
                         const char *why)
{
    struct buffer b = {0};
    codec_put_u8(&b, BEAT_FORMAT);
    codec_put_u8(&b, (uint8_t)code);
    codec_put_text(&b, why);
    rpc_respond(request, ERR_OK, b.data, b.size);
    buffer_free(&b);
}

static void set_live(struct metadata *m, const struct image_broker *broker,
                     bool live)
{
    struct session *session = session_of(m, broker->node);
    uint64_t now = env_now_ms(m->env);
    ASSERT(m->controller.active && broker->live != live);
    if (session->proposed_ms != 0 && session->proposed_live == live &&
        now - session->proposed_ms < REPEAT_MS) {
        return;
    }
    log_info("metadata", "broker %s node=%d", live ? "back" : "fenced",
             broker->node);
    session->proposed_ms = now;
    session->proposed_live = live;
    record_put_broker_live(reports(&m->controller), broker->node, broker->epoch,
                           live);
    if (live) {
        replace_is_over(m->image, broker->node, reports(&m->controller));
    }
    wake(m);
}

void controller_serve_heartbeat(void *arg, struct rpc_request *request,
                                node_id from, const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct reader r = codec_reader(body, size);
    if (!m->controller.active) {
        rpc_respond(request, ERR_NOT_LEADER, NULL, 0);
        return;
    }
    uint8_t format = codec_get_u8(&r);
    node_id node = codec_get_i32(&r);
    struct uuid directory = codec_get_uuid(&r);
    log_index applied = {codec_get_u64(&r)};
    if (!codec_ok(&r) || format != BEAT_FORMAT || node != from) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    const struct image_broker *broker = image_broker(m->image, node);
    if (broker == NULL) {
        beat_respond(request, HEARTBEAT_UNKNOWN, "");
        return;
    }
    if (!uuid_equal(&broker->directory, &directory)) {
        char why[96];
        snprintf(why, sizeof why,
                 "node id %d belongs to another data directory", node);
        beat_respond(request, HEARTBEAT_REFUSED, why);
        return;
    }
    struct session *session = session_of(m, node);
    session->heard_ms = env_now_ms(m->env);
    session->applied = applied;
    if (broker->live) {
        session->proposed_ms = 0;
    } else {
        set_live(m, broker, true);
    }
    /* of a level that is not reached yet nothing may be recorded */
    if (!leadership_read(&r, m->image, add_report, m) ||
        (image_level(m->image) >= LEVEL_MEMBERS && r.left > 0 &&
         !replica_reports_read(&r, m->image, add_members, m))) {
        rpc_respond(request, ERR_INVALID, NULL, 0);
        return;
    }
    beat_respond(request, HEARTBEAT_OK, "");
    if (m->controller.works != NULL) {
        wake(m);
    }
}

/* ---- changes arrive ------------------------------------------------------ */
void controller_serve(void *arg, struct rpc_request *request, node_id from,
                      const uint8_t *body, size_t size)
{
    struct metadata *m = arg;
    struct controller *c = &m->controller;
    struct change change;
    enum err e = ERR_OK;
    if (!c->active) {
        e = m->role.is_leader ? ERR_NOT_READY : ERR_NOT_LEADER;
    } else if (c->n_works >= LIMIT_METADATA_CALLS) {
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
    DL_APPEND(c->works, w);
    c->n_works++;
    if (change.kind == CHANGE_SYNC) {
        work_confirm(w);
    } else {
        w->state = WORK_QUEUED;
        wake(m);
    }
}

/* ---- events of the group ------------------------------------------------- */
void controller_applied(struct metadata *m, const struct group_entry *entry)
{
    struct controller *c = &m->controller;
    struct work *w = c->proposed;
    ASSERT(w == NULL || w->state == WORK_PROPOSED);
    if (w != NULL && entry->index.v >= w->index.v) {
        bool ours = entry->index.v == w->index.v && entry->term.v == c->term.v;
        c->proposed = NULL;
        if (w->request == NULL) {
            work_free(w); /* its deadline passed */
        } else if (ours) {
            work_wait(w);
        } else {
            work_answer(w, ERR_NOT_LEADER);
        }
    }
    if (c->active) {
        audit_log(image_audit(m->image), entry->index.v);
        wake(m);
    }
}

static void deactivate(struct metadata *m)
{
    struct controller *c = &m->controller;
    struct work *w, *next;
    c->active = false;
    c->proposed = NULL;
    c->reported = (log_index){0};
    c->relocated.v = 0;
    buffer_clear(&c->reports);
    env_timer_stop(&c->tick);
    mem_free(c->sessions);
    c->sessions = NULL;
    c->n_sessions = 0;
    DL_FOREACH_SAFE(c->works, w, next)
    {
        work_answer(w, ERR_NOT_LEADER);
    }
}

static void put_bootstrap_users(const struct metadata *m, unsigned level,
                                struct buffer *b)
{
    const struct buffer *users = m->options.bootstrap_users;
    if (users == NULL || users->size == 0) {
        return;
    }
    if (level < LEVEL_SECURITY) {
        log_warn("metadata",
                 "the users of bootstrap.users.file are not made: a seed runs "
                 "a release that has no users");
        return;
    }
    record_batch_add(b, users);
}

/* The first records of a new cluster. */
static void begin_cluster(struct metadata *m)
{
    ASSERT(!uuid_is_zero(&m->identity.cluster));
    struct buffer *b = reports(&m->controller);
    unsigned level = levels_at_formation(m);
    if (level >= LEVEL_FEATURES) {
        record_put_feature(b, FEATURE_LEVEL, (uint16_t)level, 0);
    }
    record_put_cluster(b, &m->identity.cluster);
    put_bootstrap_users(m, level, b);
}

static void activate(struct metadata *m)
{
    struct controller *c = &m->controller;
    ASSERT(!c->active && c->proposed == NULL);
    c->active = true;
    c->term = m->role.term;
    c->ticked_ms = env_now_ms(m->env);
    env_timer_start(&c->tick, TICK_MS);
    log_info("metadata", "leads the metadata term=%llu",
             (unsigned long long)c->term.v);
    if (uuid_is_zero(image_cluster_id(m->image))) {
        begin_cluster(m);
    } else if (!uuid_equal(image_cluster_id(m->image), &m->identity.cluster)) {
        record_put_cluster(reports(c), &m->identity.cluster); /* a fork */
    }
    wake(m);
}

void controller_role_changed(struct metadata *m)
{
    struct controller *c = &m->controller;
    bool lead = metadata_is_ready_leader(m);
    if (c->active && (!lead || m->role.term.v != c->term.v)) {
        deactivate(m);
    }
    if (lead && !c->active) {
        activate(m);
    }
}

/* ---- time ---------------------------------------------------------------- */
static void tick(struct env_timer *timer)
{
    struct metadata *m = timer->arg;
    struct controller *c = &m->controller;
    ASSERT(c->active);
    const struct image_broker *const *brokers;
    uint64_t now = env_now_ms(m->env);
    uint64_t gap = now - c->ticked_ms;
    int n = image_brokers(m->image, &brokers);
    for (int i = 0; i < n; i++) {
        struct session *session = session_of(m, brokers[i]->node);
        if (gap > 5 * TICK_MS) {
            /* We were stopped, and heard nobody for that reason. */
            uint64_t heard_ms = session->heard_ms + gap;
            session->heard_ms = heard_ms < now ? heard_ms : now;
        }
        if (brokers[i]->live && session->epoch != brokers[i]->epoch) {
            /* it has registered: its first heartbeat may be on the way */
            session->epoch = brokers[i]->epoch;
            session->heard_ms = now;
        }
        if (brokers[i]->live &&
            now > session->heard_ms + m->options.session_ms) {
            set_live(m, brokers[i], false);
        }
    }
    c->ticked_ms = now;
    env_timer_start(timer, TICK_MS);
    levels_rise(m);
    if (now - c->relocate_ms >= RELOCATE_MS) {
        c->relocate_ms = now;
        c->relocate_wanted = true;
        quorum_review(m);
    }
    wake(m);
}

void controller_init(struct metadata *m)
{
    env_timer_init(m->env, &m->controller.tick, tick, m);
}

void controller_free(struct metadata *m)
{
    struct controller *c = &m->controller;
    struct work *w, *next;
    deactivate(m);
    DL_FOREACH_SAFE(c->works, w, next)
    {
        w->state = WORK_WAITING; /* the group is closed: no call back */
        work_free(w);
    }
    buffer_free(&c->reports);
}

static void check_work(const struct controller *c, const struct work *w)
{
    ASSERT((w->state == WORK_PROPOSED) == (w == c->proposed));
    /* who is answered is gone, unless something still points to it */
    ASSERT(w->request != NULL || w->state == WORK_CONFIRMING ||
           w->state == WORK_PROPOSED);
    ASSERT(c->active || w->state == WORK_CONFIRMING);
    ASSERT(w->at_result <= w->answer.n_results);
    ASSERT(IMPLIES(w->state == WORK_QUEUED, w->index.v == 0));
    ASSERT(IMPLIES(w->state == WORK_WAITING,
                   w->index.v != 0 && w->index.v <= w->m->applied.v));
    ASSERT(IMPLIES(w->request != NULL, env_timer_running(&w->timer)));
}

void controller_check_works(const struct metadata *m)
{
    const struct controller *c = &m->controller;
    const struct work *w;
    int n = 0;
    ASSERT(IMPLIES(!c->active, c->proposed == NULL));
    ASSERT(IMPLIES(!c->active, c->reports.size == 0));
    ASSERT((c->works == NULL) == (c->n_works == 0));
    if (assert_is_thorough()) {
        DL_FOREACH(c->works, w)
        {
            check_work(c, w);
            n++;
        }
        ASSERT(c->n_works == n);
    }
}
