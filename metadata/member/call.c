/* A change on its way from any broker to the metadata leader and back. It
 * carries a request id and is sent again, after whatever loss, until its
 * deadline or until its client disconnects: the leader does it once and
 * remembers the answer. */
#include <stdio.h>
#include <utlist.h>

#include "base/assert.h"
#include "base/env/loop/work_budget.h"
#include "base/codec/be.h"
#include "base/mem.h"
#include "metadata/limits.h"
#include "metadata/metadata_impl.h"

/* Between two attempts, when nothing tells that the next may succeed. */
#define RETRY_MS 20
/* How much later than its deadline the leader may answer: with what became of
 * each item. */
#define GRACE_MS 250
/* How long a change in flight may take over links that lose packets. */
#define LOSSY_MS 10000
#define KIND_AT 1
/* Place of the time left in the body: format, kind, request. */
#define TIMEOUT_AT 18

/* A step of the event loop's budget, for deciding and answering a change. */
#define STEP_BYTES 16
#define LARGE_BYTES 4096

static void call_send(struct call *call);
static void calls_start_queued(struct calls *calls);

static enum change_kind kind_of(const struct call *call)
{
    return (enum change_kind)call->body.data[KIND_AT];
}

/* Moves a call from the queue to the calls in flight. */
static void call_enter(struct call *call)
{
    struct calls *calls = &call->m->calls;
    if (call->state == CALL_QUEUED) {
        DL_DELETE(calls->queue, call);
        call->state = CALL_PAUSED;
    }
    DL_APPEND(calls->list, call);
    calls->n++;
}

/* Twice is fine: a request without any time may be refused as well. */
static void call_finish(struct call *call, enum kafka_error error)
{
    if (call->state == CALL_QUEUED) {
        call_enter(call);
    }
    if (call->state == CALL_SENDING && call->asked >= 0) {
        transport_cancel(call->m->options.transport, &call->rpc);
    }
    env_timer_stop(&call->timer);
    call->state = CALL_DONE;
    if (error != KAFKA_NONE) {
        change_answer_free(&call->answer);
        call->answer.error = error;
    }
    metadata_turn_later(call->m);
}

static uint64_t time_left(const struct call *call)
{
    uint64_t now = env_now_ms(call->m->env);
    return now >= call->deadline_ms ? 0 : call->deadline_ms - now;
}

/* Waits a little, or for what calls_kick is called for. */
static void call_pause(struct call *call)
{
    ASSERT(call->state != CALL_APPLYING && call->state != CALL_DONE);
    uint64_t left = time_left(call);
    call->asked = -1;
    if (left == 0) {
        call_finish(call, KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    call->state = CALL_PAUSED;
    env_timer_start(&call->timer, left < RETRY_MS ? left : RETRY_MS);
}

static void call_apply(struct call *call)
{
    ASSERT(call->state == CALL_SENDING && call->asked < 0);
    if (call->m->applied.v >= call->answer.index.v) {
        call_finish(call, KAFKA_NONE);
        return;
    }
    call->state = CALL_APPLYING;
    env_timer_start(&call->timer, time_left(call) + GRACE_MS);
}

static void call_answered(struct rpc_call *rpc, enum err status,
                          const uint8_t *body, size_t size)
{
    struct call *call = rpc->arg;
    ASSERT(call->state == CALL_SENDING);
    call->asked = -1;
    if (status == ERR_OK) {
        status = change_answer_decode(body, size, &call->answer);
    }
    if (status == ERR_INVALID || status == ERR_TOO_LARGE) {
        call_finish(call, KAFKA_INVALID_REQUEST);
    } else if (status != ERR_OK) {
        call_pause(call);
    } else {
        call_apply(call);
    }
}

static void call_timer(struct env_timer *timer)
{
    struct call *call = timer->arg;
    ASSERT(call->state != CALL_SENDING && call->state != CALL_DONE);
    if (call->state == CALL_PAUSED) {
        call_send(call);
    } else if (call->state == CALL_QUEUED && time_left(call) > 0) {
        env_timer_start(timer, time_left(call));
        calls_start_queued(&call->m->calls);
    } else {
        call_finish(call, KAFKA_REQUEST_TIMED_OUT);
    }
}

/* A leader of an older release would not understand it: there is an answer
 * that says so. */
static bool call_is_too_new(struct call *call)
{
    const struct transport *t = call->m->options.transport;
    node_id leader = call->m->role.leader;
    unsigned level = change_level(kind_of(call));
    if (!transport_peer_is_up(t, leader) ||
        transport_peer_level(t, leader) >= level) {
        return false;
    }
    call_finish(call, KAFKA_UNSUPPORTED_VERSION);
    snprintf(call->answer.sentence, sizeof call->answer.sentence,
             "The controller, broker %d, runs an older release that does not "
             "support this request: upgrade all brokers first.",
             leader);
    return true;
}

static bool is_abandoned(const struct call *call)
{
    return call->user != NULL && call->user->by.gone != NULL &&
           atomic_load(call->user->by.gone);
}

/* Topics may be created in any order: producers that create them automatically
 * should not wait for each other. */
bool changes_may_conflict(enum change_kind a, enum change_kind b)
{
    return a != CHANGE_SYNC && b != CHANGE_SYNC &&
           (a != CHANGE_CREATE_TOPICS || b != CHANGE_CREATE_TOPICS);
}

/* An earlier change of the same connection may still be retried, and would then
 * overwrite this one. */
static bool waits_for_earlier(const struct call *call)
{
    if (call->user == NULL || call->user->by.connection == NULL) {
        return false;
    }
    for (const struct call *c = call->m->calls.list; c != NULL; c = c->next) {
        if (c->order < call->order && c->state <= CALL_PAUSED &&
            c->user != NULL &&
            c->user->by.connection == call->user->by.connection &&
            changes_may_conflict(kind_of(c), kind_of(call))) {
            return true;
        }
    }
    return split_change_precedes(call, kind_of(call));
}

static bool cannot_complete(const struct call *call)
{
    const struct metadata *m = call->m;
    if (!call->writes || !metadata_is_out_of_service(m, m->options.node)) {
        return false;
    }
    /* Only this broker can retry a sent change without applying it twice. */
    return !(call->sent && m->ops->loses_packets(m->arg) &&
             env_now_ms(m->env) - call->begun_ms < LOSSY_MS);
}

static void call_send(struct call *call)
{
    struct metadata *m = call->m;
    uint64_t left = time_left(call);
    ASSERT(call->state <= CALL_PAUSED && call->asked < 0);
    if (call->state == CALL_PAUSED && is_abandoned(call)) {
        call_finish(call, KAFKA_REQUEST_TIMED_OUT);
        return;
    }
    if (left == 0 || m->role.leader < 0 || waits_for_earlier(call) ||
        cannot_complete(call)) {
        call_pause(call);
        return;
    }
    if (call_is_too_new(call)) {
        return;
    }
    put_u32(call->body.data + TIMEOUT_AT, (uint32_t)left);
    env_timer_stop(&call->timer);
    call->state = CALL_SENDING;
    call->asked = m->role.leader;
    call->sent = true;
    transport_call(m->options.transport, call->asked, RPC_METADATA_PROPOSE,
                   call->body.data, call->body.size, (uint32_t)left + GRACE_MS,
                   &call->rpc);
}

static void call_start(struct call *call)
{
    struct calls *calls = &call->m->calls;
    call_enter(call);
    if (call->user != NULL && call->order > calls->entered_order) {
        calls->entered_order = call->order;
    }
    work_budget_spend(call->m->env, call->body.size / STEP_BYTES);
    call_send(call);
}

/* All shards' changes come to this one, so their own budgets do not protect it.
 */
static bool waits_for_budget(const struct call *call)
{
    return call->body.size > LARGE_BYTES && work_budget_is_spent(call->m->env);
}

/* The next part of a split change is not queued if a later change has entered,
 * because that one may be waiting for it. */
static bool must_queue(const struct call *call)
{
    const struct calls *calls = &call->m->calls;
    return call->user != NULL && call->order > calls->entered_order &&
           (calls_are_full(calls) || calls->queue != NULL ||
            waits_for_budget(call));
}

static void call_queue(struct call *call)
{
    struct calls *calls = &call->m->calls;
    struct call *after = calls->queue != NULL ? calls->queue->prev : NULL;
    while (after != NULL && after->order > call->order) {
        after = after == calls->queue ? NULL : after->prev;
    }
    DL_APPEND_ELEM(calls->queue, after, call);
    call->state = CALL_QUEUED;
    bool is_next = call == calls->queue && !calls_are_full(calls);
    env_timer_start(&call->timer, is_next ? 0 : time_left(call));
}

static void calls_start_queued(struct calls *calls)
{
    while (calls->queue != NULL && !calls_are_full(calls)) {
        if (waits_for_budget(calls->queue)) {
            env_timer_start(&calls->queue->timer, 0);
            return;
        }
        call_start(calls->queue);
    }
}

static struct call *call_begin(struct metadata *m, const struct change *change,
                               const struct uuid *request, uint32_t timeout_ms,
                               struct metadata_call *user)
{
    struct call *call = mem_zalloc(sizeof *call);
    struct change full = *change;
    call->m = m;
    call->user = user;
    call->writes =
        user != NULL && change->kind != CHANGE_SYNC && !change->validate_only;
    call->order = split_change_order(m, user);
    call->begun_ms = env_now_ms(m->env);
    call->deadline_ms = call->begun_ms + timeout_ms;
    call->asked = -1;
    call->rpc.cb = call_answered;
    call->rpc.arg = call;
    env_timer_init(m->env, &call->timer, call_timer, call);
    full.request = *request;
    full.timeout_ms = timeout_ms;
    change_encode(&call->body, &full);
    if (timeout_ms == 0) {
        call_enter(call);
        call_finish(call, KAFKA_REQUEST_TIMED_OUT);
    } else if (must_queue(call)) {
        call_queue(call);
    } else {
        call_start(call);
    }
    return call;
}

struct call *call_new(struct metadata *m, const struct change *change,
                      const struct uuid *request, uint32_t timeout_ms)
{
    return call_begin(m, change, request, timeout_ms, NULL);
}

void call_drop(struct call *call)
{
    struct metadata *m = call->m;
    if (call->state == CALL_SENDING && call->asked >= 0) {
        transport_cancel(m->options.transport, &call->rpc);
    }
    env_timer_stop(&call->timer);
    DL_DELETE(m->calls.list, call);
    m->calls.n--;
    buffer_free(&call->body);
    change_answer_free(&call->answer);
    mem_free(call);
}

void calls_free(struct metadata *m)
{
    while (m->calls.queue != NULL) {
        call_enter(m->calls.queue);
    }
    while (m->calls.list != NULL) {
        call_drop(m->calls.list);
    }
}

void calls_kick(struct metadata *m)
{
    struct call *call;
    DL_FOREACH(m->calls.list, call)
    {
        if (call->state == CALL_SENDING && call->asked != m->role.leader) {
            /* The one asked leads no more; asking twice does no harm. */
            transport_cancel(m->options.transport, &call->rpc);
            call_pause(call);
        }
        if (call->state == CALL_PAUSED && m->role.leader >= 0) {
            call_send(call);
        }
    }
}

/* After NOT_CONTROLLER, admin clients send these requests to another broker. */
static bool is_redirected(const struct call *call)
{
    enum change_kind kind = kind_of(call);
    return !call->sent &&
           (kind == CHANGE_CREATE_TOPICS || kind == CHANGE_DELETE_TOPICS ||
            kind == CHANGE_CREATE_PARTITIONS);
}

void calls_tick(struct metadata *m)
{
    struct call *call;
    DL_FOREACH(m->calls.list, call)
    {
        if (call->state == CALL_DONE || !cannot_complete(call)) {
            continue;
        }
        call_finish(call, is_redirected(call) ? KAFKA_NOT_CONTROLLER
                                              : KAFKA_REQUEST_TIMED_OUT);
        snprintf(
            call->answer.sentence, sizeof call->answer.sentence,
            "Broker %d is out of service because of its disk or network. %s",
            m->options.node,
            call->sent ? "The change may still take effect."
                       : "The change was not applied: use another broker.");
    }
}

void calls_applied(struct metadata *m)
{
    struct call *call;
    DL_FOREACH(m->calls.list, call)
    {
        if (call->state == CALL_APPLYING &&
            m->applied.v >= call->answer.index.v) {
            call_finish(call, KAFKA_NONE);
        }
    }
}

static void call_tell(struct call *call)
{
    struct metadata_call *user = call->user;
    if (user == NULL) {
        call->done(call);
        return;
    }
    user->error = call->answer.error;
    user->n_results = call->answer.n_results;
    user->results = call->answer.results;
    user->first_id = call->answer.first_id;
    user->quorum = call->answer.quorum;
    if (call->answer.sentence[0] != '\0') {
        memcpy(user->sentence, call->answer.sentence, sizeof user->sentence);
    } else if (user->error == KAFKA_REQUEST_TIMED_OUT &&
               kind_of(call) != CHANGE_SYNC) {
        snprintf(user->sentence, sizeof user->sentence, "%s",
                 call->sent
                     ? "The controller did not confirm the change in time. It "
                       "may still take effect."
                     : "The change was not applied: it could not be sent to a "
                       "controller in time. The cluster may have no quorum.");
    }
    user->cb(user);
}

/* Sends the calls that only waited for an earlier one. */
static void calls_send_next(struct metadata *m)
{
    struct call *call;
    DL_FOREACH(m->calls.list, call)
    {
        if (call->state == CALL_PAUSED && !call->sent && m->role.leader >= 0) {
            call_send(call);
        }
    }
}

void calls_finish(struct metadata *m)
{
    struct call *done = NULL;
    struct call *call, *next;
    DL_FOREACH_SAFE(m->calls.list, call, next)
    {
        if (call->state == CALL_DONE) {
            DL_DELETE(m->calls.list, call);
            m->calls.n--;
            DL_APPEND(done, call);
        }
    }
    bool any = done != NULL;
    DL_FOREACH_SAFE(done, call, next)
    {
        call_tell(call);
        buffer_free(&call->body);
        change_answer_free(&call->answer);
        mem_free(call);
    }
    if (any) {
        calls_send_next(m);
    }
    calls_start_queued(&m->calls);
}

void metadata_stop_calls(struct metadata *m)
{
    struct call *call;
    m->calls.stopped = true;
    while (m->calls.queue != NULL) {
        call_finish(m->calls.queue, KAFKA_REQUEST_TIMED_OUT);
    }
    DL_FOREACH(m->calls.list, call)
    {
        if (call->user != NULL && call->state != CALL_DONE) {
            call_finish(call, KAFKA_REQUEST_TIMED_OUT);
        }
    }
}

/* ---- the API ------------------------------------------------------------- */
/* A text of a record has two bytes of length. */
static bool text_fits(const char *s)
{
    return s == NULL || strlen(s) < CODEC_TEXT_NULL;
}

static bool configs_fit(const struct image_config *configs, int n)
{
    for (int i = 0; i < n; i++) {
        if (!text_fits(configs[i].name) || !text_fits(configs[i].value)) {
            return false;
        }
    }
    return true;
}

static bool assignments_fit(const struct metadata_assignment *a, int n)
{
    if (n > LIMIT_TOPIC_PARTITIONS) {
        return false;
    }
    for (int i = 0; i < n; i++) {
        if (a[i].n_nodes > LIMIT_METADATA_ITEMS) {
            return false;
        }
    }
    return true;
}

/* What a client sent may be longer than any of our bounds. */
static bool change_fits(const struct change *c)
{
    if (c->kind == CHANGE_LINK) {
        return link_change_fits(&c->u.link);
    }
    if (c->kind == CHANGE_REGISTRY) {
        return text_fits(c->u.registry.topic);
    }
    if (c->n > LIMIT_METADATA_ITEMS) {
        return false;
    }
    for (int i = 0; i < c->n; i++) {
        bool fits = true;
        switch (c->kind) {
            case CHANGE_CREATE_TOPICS:
                fits = text_fits(c->u.create[i].name) &&
                       c->u.create[i].n_configs <= LIMIT_METADATA_ITEMS &&
                       assignments_fit(c->u.create[i].assignments,
                                       c->u.create[i].n_assignments) &&
                       configs_fit(c->u.create[i].configs,
                                   c->u.create[i].n_configs);
                break;
            case CHANGE_UNDELETE:
            case CHANGE_PURGE:
            case CHANGE_DELETE_TOPICS:
                fits = text_fits(c->u.delete[i].name);
                break;
            case CHANGE_CREATE_PARTITIONS:
                fits = text_fits(c->u.more[i].name) &&
                       assignments_fit(c->u.more[i].assignments,
                                       c->u.more[i].n_assignments);
                break;
            case CHANGE_ALTER_CONFIGS:
                fits = text_fits(c->u.configs[i].topic) &&
                       text_fits(c->u.configs[i].resource) &&
                       c->u.configs[i].n_configs <= LIMIT_METADATA_ITEMS &&
                       configs_fit(c->u.configs[i].configs,
                                   c->u.configs[i].n_configs);
                break;
            case CHANGE_FEATURES:
                fits = text_fits(c->u.features[i].name);
                break;
            case CHANGE_MOVE:
                fits = text_fits(c->u.moves[i].topic) &&
                       c->u.moves[i].n_nodes <= LIMIT_METADATA_ITEMS;
                break;
            case CHANGE_ACLS:
                fits = text_fits(c->u.acls[i].acl.name) &&
                       text_fits(c->u.acls[i].acl.principal) &&
                       text_fits(c->u.acls[i].acl.host);
                break;
            case CHANGE_TOKENS: /* whoever asks here has looked */
            case CHANGE_AUDIT_EVENTS:
            case CHANGE_PRODUCER_IDS:
            case CHANGE_REGISTER:
            case CHANGE_SYNC:
            case CHANGE_UNREGISTER:
            case CHANGE_JOIN:
            case CHANGE_LINK:
            case CHANGE_REGISTRY:
                break;
        }
        if (!fits) {
            return false;
        }
    }
    return true;
}

struct uuid call_request_id(struct metadata *m)
{
    struct uuid id;
    uint64_t random = prng_next(&m->random);
    uint64_t n = ++m->calls.next_request;
    memcpy(&id.b[0], &random, 8);
    put_u64(&id.b[8], n);
    return id;
}

void call_whole(struct metadata *m, struct change *change, uint32_t timeout_ms,
                struct metadata_call *user)
{
    const struct uuid id = call_request_id(m);
    if (image_level(m->image) >= LEVEL_AUDIT) {
        change->by = user->by;
    }
    if (image_level(m->image) < LEVEL_LINK_COPIES) {
        change->by.link = (struct uuid){0};
    }
    enum kafka_error refused = KAFKA_NONE;
    if (!change_fits(change)) {
        refused = KAFKA_INVALID_REQUEST;
    } else if (m->calls.stopped) {
        refused = KAFKA_REQUEST_TIMED_OUT; /* which is tried again */
    }
    if (refused != KAFKA_NONE) {
        *change = (struct change){.kind = CHANGE_SYNC};
    }
    user->error = KAFKA_NONE;
    user->n_results = 0;
    user->results = NULL;
    user->first_id = -1;
    memset(&user->quorum, 0, sizeof user->quorum);
    user->quorum.leader = -1;
    snprintf(user->sentence, sizeof user->sentence, "%s",
             refused == KAFKA_INVALID_REQUEST
                 ? "The request contains too many changes. Split it into "
                   "smaller requests."
                 : "");
    struct call *call = call_begin(m, change, &id, timeout_ms, user);
    if (refused != KAFKA_NONE) {
        call_finish(call, refused);
    }
}

static void start(struct metadata *m, struct change *change,
                  uint32_t timeout_ms, struct metadata_call *user)
{
    if (!split_change_begin(m, change, timeout_ms, user)) {
        call_whole(m, change, timeout_ms, user);
    }
}

void metadata_create_topics(struct metadata *m,
                            const struct metadata_new_topic *topics, int n,
                            bool validate_only, uint32_t timeout_ms,
                            struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_CREATE_TOPICS,
                            .validate_only = validate_only,
                            .n = n,
                            .u.create = topics};
    start(m, &change, timeout_ms, call);
}

void metadata_delete_topics(struct metadata *m,
                            const struct metadata_topic_ref *topics, int n,
                            uint32_t timeout_ms, struct metadata_call *call)
{
    struct change change = {
        .kind = CHANGE_DELETE_TOPICS, .n = n, .u.delete = topics};
    start(m, &change, timeout_ms, call);
}

void metadata_undelete_topic(struct metadata *m,
                             const struct metadata_topic_ref *topic,
                             bool validate_only, uint32_t timeout_ms,
                             struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_UNDELETE,
                            .validate_only = validate_only,
                            .n = 1,
                            .u.delete = topic};
    start(m, &change, timeout_ms, call);
}

void metadata_purge_topic(struct metadata *m,
                          const struct metadata_topic_ref *topic,
                          bool validate_only, uint32_t timeout_ms,
                          struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_PURGE,
                            .validate_only = validate_only,
                            .n = 1,
                            .u.delete = topic};
    start(m, &change, timeout_ms, call);
}

void metadata_create_partitions(struct metadata *m,
                                const struct metadata_more_partitions *topics,
                                int n, bool validate_only, uint32_t timeout_ms,
                                struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_CREATE_PARTITIONS,
                            .validate_only = validate_only,
                            .n = n,
                            .u.more = topics};
    start(m, &change, timeout_ms, call);
}

void metadata_change_link(struct metadata *m, const struct link_change *change,
                          bool validate_only, uint32_t timeout_ms,
                          struct metadata_call *call)
{
    struct change whole = {
        .kind = CHANGE_LINK, .validate_only = validate_only, .u.link = *change};
    start(m, &whole, timeout_ms, call);
}

void metadata_change_registry(struct metadata *m,
                              const struct registry_change *change,
                              bool validate_only, uint32_t timeout_ms,
                              struct metadata_call *call)
{
    struct change whole = {.kind = CHANGE_REGISTRY,
                           .validate_only = validate_only,
                           .u.registry = *change};
    start(m, &whole, timeout_ms, call);
}

void metadata_alter_configs(struct metadata *m,
                            const struct metadata_config_change *changes, int n,
                            bool validate_only, uint32_t timeout_ms,
                            struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_ALTER_CONFIGS,
                            .validate_only = validate_only,
                            .n = n,
                            .u.configs = changes};
    start(m, &change, timeout_ms, call);
}

void metadata_update_features(struct metadata *m,
                              const struct metadata_feature_change *changes,
                              int n, bool validate_only, uint32_t timeout_ms,
                              struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_FEATURES,
                            .validate_only = validate_only,
                            .n = n,
                            .u.features = changes};
    start(m, &change, timeout_ms, call);
}

void metadata_move(struct metadata *m, const struct metadata_move *moves, int n,
                   uint32_t timeout_ms, struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_MOVE, .n = n, .u.moves = moves};
    start(m, &change, timeout_ms, call);
}

void metadata_alter_acls(struct metadata *m,
                         const struct metadata_acl_change *changes, int n,
                         uint32_t timeout_ms, struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_ACLS, .n = n, .u.acls = changes};
    start(m, &change, timeout_ms, call);
}

void metadata_change_token(struct metadata *m,
                           const struct metadata_token_change *item,
                           uint32_t timeout_ms, struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_TOKENS, .n = 1, .u.tokens = item};
    start(m, &change, timeout_ms, call);
}

void metadata_allocate_producer_ids(struct metadata *m, uint32_t timeout_ms,
                                    struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_PRODUCER_IDS,
                            .u.producer_ids = m->options.producer_id_block};
    start(m, &change, timeout_ms, call);
}

void metadata_unregister(struct metadata *m, node_id node, uint32_t timeout_ms,
                         struct metadata_call *call)
{
    struct change change = {.kind = CHANGE_UNREGISTER, .u.unregister = node};
    start(m, &change, timeout_ms, call);
}

void metadata_sync(struct metadata *m, uint32_t timeout_ms,
                   struct metadata_call *call)
{
    /* The flag asks for observers, too: earlier releases cannot read them. */
    struct change change = {.kind = CHANGE_SYNC, .validate_only = true};
    start(m, &change, timeout_ms, call);
}

uint64_t calls_next_order(struct calls *calls)
{
    return calls->next_order++;
}

bool calls_are_full(const struct calls *calls)
{
    return calls->n >= LIMIT_METADATA_CALLS;
}

bool calls_are_stopped(const struct calls *calls)
{
    return calls->stopped;
}

bool calls_are_empty(const struct calls *calls)
{
    return calls->list == NULL && calls->queue == NULL;
}

void calls_check(const struct metadata *m)
{
    const struct call *call;
    int n = 0;
    DL_FOREACH(m->calls.list, call)
    {
        n++;
        ASSERT(call->m == m);
        ASSERT((call->state != CALL_SENDING) || call->asked >= 0);
        ASSERT(call->state != CALL_PAUSED || call->asked < 0);
        ASSERT(call->state != CALL_APPLYING ||
               call->answer.index.v > m->applied.v);
        ASSERT(call->state != CALL_DONE || m->turn_queued);
        ASSERT(env_timer_running(&call->timer) ==
               (call->state == CALL_PAUSED || call->state == CALL_APPLYING));
        /* one of them is told */
        ASSERT((call->user == NULL) == (call->done != NULL));
    }
    ASSERT(m->calls.n == n);
    call = m->calls.queue;
    ASSERT(call == NULL || (call->state == CALL_QUEUED &&
                            call->order > m->calls.entered_order));
}
