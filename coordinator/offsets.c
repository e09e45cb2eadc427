/* Committed offsets: commit, fetch, delete, expiry; and the view of a group. */
#include "base/assert.h"
#include "base/codec/fields.h"
#include "coordinator/consumer/consumer.h"
#include "coordinator/limits.h"

/* ---- the table ----------------------------------------------------------- */
/* Topic, NUL, partition: names of topics have no NUL. */
static void offset_key(struct bytes *key, struct wire_str topic,
                       int32_t partition)
{
    size_t n = topic.n < 0 ? 0 : (size_t)topic.n;
    key->n = (int32_t)(n + 1 + sizeof partition);
    key->p = mem_alloc((size_t)key->n);
    memcpy(key->p, n == 0 ? "" : topic.p, n);
    key->p[n] = '\0';
    memcpy(key->p + n + 1, &partition, sizeof partition);
}

static struct committed_offset *offset_find(const struct classic_group *g,
                                            struct wire_str topic,
                                            int32_t partition)
{
    struct bytes key = {0};
    struct committed_offset *o = NULL;
    if (g == NULL || g->offsets == NULL) {
        return NULL;
    }
    offset_key(&key, topic, partition);
    HASH_FIND(hh, g->offsets, key.p, (size_t)key.n, o);
    bytes_free(&key);
    return o;
}

static void offset_free(struct classic_group *g, struct committed_offset *o)
{
    HASH_DEL(g->offsets, o);
    bytes_free(&o->topic);
    bytes_free(&o->value.metadata);
    bytes_free(&o->key);
    mem_free(o);
}

void offsets_free(struct classic_group *g)
{
    while (g->offsets != NULL) {
        offset_free(g, g->offsets);
    }
}

void offset_value_free(void *value)
{
    struct offset_value *v = value;
    bytes_free(&v->metadata);
    mem_free(v);
}

static struct committed_offset *offset_add(struct classic_group *g,
                                           const struct offset_record *r)
{
    ASSERT(offset_find(g, r->topic, r->partition) == NULL);
    struct committed_offset *o = mem_zalloc(sizeof *o);
    bytes_set(&o->topic, r->topic.p, r->topic.n);
    o->partition = r->partition;
    offset_key(&o->key, r->topic, r->partition);
    HASH_ADD_KEYPTR(hh, g->offsets, o->key.p, (size_t)o->key.n, o);
    return o;
}

void offset_replay(struct group_partition *gp, const struct offset_record *r,
                   bool tombstone, void **before)
{
    struct classic_group *g = classic_group_find(gp, r->group_id);
    struct committed_offset *o = offset_find(g, r->topic, r->partition);
    if (o != NULL && before != NULL) {
        struct offset_value *was = mem_alloc(sizeof *was);
        *was = o->value;
        o->value.metadata = (struct bytes){0};
        *before = was;
    }
    if (tombstone) {
        if (o != NULL) {
            offset_free(g, o);
        }
        return;
    }
    if (r->group_id.n < 0) {
        return;
    }
    bool moves = o == NULL || o->value.offset.v != r->offset.v;
    if (o == NULL) {
        o = offset_add(classic_group_make(gp, r->group_id), r);
    }
    o->moved_ms = moves ? r->commit_timestamp_ms : o->moved_ms;
    o->value.offset = r->offset;
    o->value.leader_epoch = r->leader_epoch;
    bytes_set(&o->value.metadata, r->metadata.p,
              r->metadata.n < 0 ? 0 : r->metadata.n);
    o->value.commit_timestamp_ms = r->commit_timestamp_ms;
    o->value.expire_timestamp_ms = r->expire_timestamp_ms;
}

/* ---- commit -------------------------------------------------------------- */
/* Length as Java has it, which Kafka's limit counts in: UTF-16's units. */
static int32_t utf16_units(struct wire_str text)
{
    int32_t n = 0;
    for (int32_t i = 0; i < text.n; i++) {
        uint8_t byte = (uint8_t)text.p[i];
        /* not the bytes that go on; two units from U+10000 on */
        n += ((byte & 0xc0) != 0x80) + (byte >= 0xf0);
    }
    return n;
}

/* When the offsets go if nobody commits them again; 0: no time of their own. */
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

/* Adds one offset to the batch, or says why not. */
static void commit_add(const struct coordinator *c, struct replicated_write *w,
                       const struct coordinator_commit *req,
                       struct coordinator_commit_offset *o, int64_t now)
{
    if (o->error != KAFKA_NONE) {
        return;
    }
    if (o->metadata.n > INT16_MAX || /* a record holds no longer text */
        utf16_units(o->metadata) > c->options.offset_metadata_max) {
        o->error = KAFKA_OFFSET_METADATA_TOO_LARGE;
        return;
    }
    struct offset_record r = {
        .group_id = req->group_id,
        .topic = o->topic,
        .partition = o->partition,
        .offset = o->offset,
        .leader_epoch = o->leader_epoch,
        .metadata = o->metadata.n < 0 ? TEXT("") : o->metadata,
        .commit_timestamp_ms = now,
        .expire_timestamp_ms = expiry_of(req, now),
    };
    records_add_offset(replicated_records(w), now, &r, false);
}

/* What is in the batch becomes part of the producer's transaction. */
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

static bool has_too_many_keys(struct wire_str group_id, int n_offsets)
{
    return (int64_t)n_offsets * group_id.n > LIMIT_OFFSET_KEYS;
}

static enum kafka_error commit_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    struct coordinator_commit *req = w->arg;
    struct group_member *who = NULL;
    int64_t now = env_wall_ms(gp->c->options.env);
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    enum kafka_error e = g != NULL && g->consumer != NULL
                             ? consumer_check_commit(g->consumer, req)
                             : classic_group_check_commit(g, req, &who);
    if (e == KAFKA_NONE && has_too_many_keys(req->group_id, req->n_offsets)) {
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
        req->error = error; /* nothing was to be written */
    }
    for (int i = 0; i < req->n_offsets; i++) {
        if (req->offsets[i].error == KAFKA_NONE) {
            req->offsets[i].error = error;
        }
    }
    req->cb(req);
}

/* A commit is as good as a heartbeat. */
static void commit_heard(struct coordinator *c,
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
    commit_heard(c, req);
    req->error = KAFKA_NONE;
    req->write = (struct replicated_write){.decide = commit_decide,
                                           .done = commit_done,
                                           .arg = req,
                                           .asked_ms = req->asked_ms};
    replicated_write(c->log, req->index, &req->write);
}

/* ---- fetch --------------------------------------------------------------- */
static int by_topic(const void *a, const void *b)
{
    const struct coordinator_fetched_offset *x = a;
    const struct coordinator_fetched_offset *y = b;
    int32_t n = x->topic.n < y->topic.n ? x->topic.n : y->topic.n;
    int r = n > 0 ? memcmp(x->topic.p, y->topic.p, (size_t)n) : 0;
    if (r == 0) {
        r = (x->topic.n > y->topic.n) - (x->topic.n < y->topic.n);
    }
    return r != 0
               ? r
               : (x->partition > y->partition) - (x->partition < y->partition);
}

static void fill(struct coordinator_fetched_offset *out,
                 const struct offset_value *v)
{
    out->offset.v = v == NULL ? -1 : v->offset.v;
    out->leader_epoch = v == NULL ? -1 : v->leader_epoch;
    out->metadata = v == NULL ? TEXT("") : bytes_text(&v->metadata);
    out->error = KAFKA_NONE;
}

/* A transaction may move it: its consumer has to wait for the end of that. */
static bool is_unstable(const struct group_partition *gp, struct wire_str group,
                        struct wire_str topic, int32_t partition)
{
    struct buffer key = {0};
    struct offset_record r = {
        .group_id = group, .topic = topic, .partition = partition};
    records_offset_key(&key, &r);
    bool pending = replicated_is_pending(gp->log, key.data, key.size);
    buffer_free(&key);
    return pending;
}

enum kafka_error coordinator_explain(
    struct coordinator *c, int32_t index, struct wire_str group_id,
    const struct coordinator_explainer *explainer, void *arg)
{
    struct group_partition *gp = NULL;
    enum kafka_error error = partition_live(c, index, &gp);
    const struct classic_group *g =
        error == KAFKA_NONE ? classic_group_find(gp, group_id) : NULL;
    int64_t wall_ms = env_wall_ms(c->options.env);
    uint64_t now_ms = env_now_ms(c->options.env);
    if (g == NULL) {
        return error == KAFKA_NONE ? KAFKA_GROUP_ID_NOT_FOUND : error;
    }
    for (const struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        explainer->member(arg, bytes_text(&m->id),
                          (int64_t)(now_ms - m->heard_ms));
    }
    for (const struct consumer_member *m =
             g->consumer == NULL ? NULL : g->consumer->members;
         m != NULL; m = m->hh.next) {
        explainer->member(arg, bytes_text(&m->id),
                          (int64_t)(now_ms - m->heard_ms));
    }
    for (const struct committed_offset *o = g->offsets; o != NULL;
         o = o->hh.next) {
        struct coordinator_explained e = {
            .topic = bytes_text(&o->topic),
            .partition = o->partition,
            .offset = o->value.offset,
            .committed_ms = wall_ms - o->value.commit_timestamp_ms,
            .moved_ms = wall_ms - o->moved_ms,
            .in_transaction =
                is_unstable(gp, group_id, bytes_text(&o->topic), o->partition),
        };
        e.committed_ms = e.committed_ms < 0 ? 0 : e.committed_ms;
        e.moved_ms = e.moved_ms < 0 ? 0 : e.moved_ms;
        explainer->offset(arg, &e);
    }
    return KAFKA_NONE;
}

static void refuse_unstable(const struct group_partition *gp,
                            const struct coordinator_fetch *req)
{
    for (int i = 0; i < req->n_offsets && req->require_stable; i++) {
        struct coordinator_fetched_offset *o = &req->offsets[i];
        if (is_unstable(gp, req->group_id, o->topic, o->partition)) {
            fill(o, NULL);
            o->error = KAFKA_UNSTABLE_OFFSET_COMMIT;
        }
    }
}

/* NULL: none is committed. */
static const struct offset_value *committed(const struct group_partition *gp,
                                            struct wire_str group,
                                            struct wire_str topic,
                                            int32_t partition)
{
    const struct committed_offset *o =
        offset_find(classic_group_find(gp, group), topic, partition);
    const void *value = o == NULL ? NULL : &o->value;
    if (!replicated_is_settled(gp->log)) {
        struct buffer key = {0};
        struct offset_record r = {
            .group_id = group, .topic = topic, .partition = partition};
        records_offset_key(&key, &r);
        value = replicated_committed(gp->log, key.data, key.size, value);
        buffer_free(&key);
    }
    return value;
}

/* All that is committed of one group. */
struct fetch_all {
    const struct group_partition *gp;
    struct wire_str group;
    struct coordinator_fetched_offset *out;
    size_t n, room;
    const struct offset_value *was; /* of a deletion under way */
};

static void fetch_add(struct fetch_all *f, struct wire_str topic,
                      int32_t partition, const struct offset_value *v)
{
    if (v == NULL) {
        return;
    }
    if (f->n == f->room) {
        f->room = f->room == 0 ? 16 : f->room * 2;
        f->out = mem_realloc(f->out, f->room * sizeof *f->out);
    }
    struct coordinator_fetched_offset *out = &f->out[f->n++];
    *out = (struct coordinator_fetched_offset){.topic = topic,
                                               .partition = partition};
    fill(out, v);
}

/* It is in the table no more, but its deletion is not committed. */
static void fetch_deleted(void *arg, const struct offset_record *o, bool none)
{
    struct fetch_all *f = arg;
    (void)none;
    if (text_equal(o->group_id, f->group) &&
        offset_find(classic_group_find(f->gp, f->group), o->topic,
                    o->partition) == NULL) {
        fetch_add(f, o->topic, o->partition, f->was);
    }
}

static void fetch_no_group(void *arg, const struct group_record *g, bool none)
{
    (void)arg;
    (void)g;
    (void)none;
}

static void fetch_under_way(void *arg, const void *key, size_t size,
                            const void *was)
{
    struct fetch_all *f = arg;
    struct batch_record record = {
        .key = key, .key_size = (int32_t)size, .value_size = -1};
    struct records_reader reader = {
        .arg = f, .group = fetch_no_group, .offset = fetch_deleted};
    f->was = was;
    if (was != NULL) {
        (void)!records_read(&record, &reader);
    }
}

static void fetch_all(const struct group_partition *gp,
                      struct coordinator_fetch *req)
{
    struct fetch_all f = {.gp = gp, .group = req->group_id};
    bool settled = replicated_is_settled(gp->log);
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    for (const struct committed_offset *o = g == NULL ? NULL : g->offsets;
         o != NULL; o = o->hh.next) {
        struct wire_str topic = bytes_text(&o->topic);
        fetch_add(
            &f, topic, o->partition,
            settled ? &o->value : committed(gp, f.group, topic, o->partition));
    }
    replicated_each_under_way(gp->log, fetch_under_way, &f);
    size_t sorted = 1; /* offsets are usually committed in order */
    while (sorted < f.n && by_topic(&f.out[sorted - 1], &f.out[sorted]) < 0) {
        sorted++;
    }
    if (sorted < f.n) {
        qsort(f.out, f.n, sizeof *f.out, by_topic);
    }
    req->offsets = f.out;
    req->n_offsets = (int)f.n;
    refuse_unstable(gp, req);
    req->cb(req);
    mem_free(f.out);
}

static void fetch_confirmed(struct replicated_read *read, const void *state)
{
    struct coordinator_fetch *req = read->arg;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->error = read->error;
    if (g != NULL && g->consumer != NULL) {
        req->error = consumer_check_fetch(g->consumer, req);
    }
    if (req->error == KAFKA_NONE && !req->all &&
        has_too_many_keys(req->group_id, req->n_offsets)) {
        req->error = KAFKA_INVALID_REQUEST;
    }
    if (req->error != KAFKA_NONE) {
        req->cb(req);
        return;
    }
    if (req->all) {
        fetch_all(state, req);
        return;
    }
    for (int i = 0; i < req->n_offsets; i++) {
        struct coordinator_fetched_offset *o = &req->offsets[i];
        fill(o, committed(state, req->group_id, o->topic, o->partition));
    }
    refuse_unstable(state, req);
    req->cb(req);
}

void coordinator_fetch(struct coordinator *c, struct coordinator_fetch *req)
{
    req->read = (struct replicated_read){.cb = fetch_confirmed, .arg = req};
    replicated_read(c->log, req->index, &req->read);
}

/* ---- describe ------------------------------------------------------------ */
static void describe_fire(struct answer *a)
{
    struct coordinator_describe *req = a->req;
    req->cb(req);
}

static void describe_group(const struct classic_group *g,
                           struct coordinator_describe *req)
{
    size_t n = HASH_COUNT(g->members);
    struct coordinator_member *members = mem_zalloc(n * sizeof *members + 1);
    bool stable = g->state == GROUP_STABLE;
    int i = 0;
    for (struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        struct wire_str sub =
            stable ? group_member_subscription(m, &g->protocol) : TEXT("");
        members[i++] = (struct coordinator_member){
            .member_id = bytes_text(&m->id),
            .instance_id = bytes_text(&m->instance_id),
            .metadata = {.p = (const uint8_t *)sub.p, .n = sub.n},
            .assignment = bytes_blob(&m->assignment),
            .client_id = bytes_text(&m->client_id),
            .client_host = bytes_text(&m->client_host),
        };
    }
    const char *state = classic_group_state(g);
    struct wire_str protocol = bytes_text(&g->protocol);
    req->view = (struct coordinator_group_view){
        .error = KAFKA_NONE,
        .group_id = bytes_text(&g->id),
        .state = {.p = state, .n = (int32_t)strlen(state)},
        .protocol_type = bytes_text(&g->protocol_type),
        .protocol = stable && protocol.n >= 0 ? protocol : TEXT(""),
        .n_members = i,
        .members = members,
    };
    req->cb(req);
    mem_free(members);
}

static void describe_confirmed(struct replicated_read *read, const void *state)
{
    struct coordinator_describe *req = read->arg;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->view.error = read->error;
    if (req->view.error == KAFKA_NONE && (g == NULL || g->consumer != NULL)) {
        req->view.error = KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (req->view.error != KAFKA_NONE) {
        req->cb(req);
        return;
    }
    describe_group(g, req);
}

void coordinator_describe(struct coordinator *c,
                          struct coordinator_describe *req)
{
    memset(&req->view, 0, sizeof req->view);
    if (req->group_id.n < 0) { /* "" has offsets, of clients that name none */
        req->view.error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, describe_fire));
        return;
    }
    req->read = (struct replicated_read){.cb = describe_confirmed, .arg = req};
    replicated_read(c->log, req->index, &req->read);
}

/* ---- deletion of groups -------------------------------------------------- */
static void forget_offset(struct replicated_write *w,
                          const struct classic_group *g,
                          const struct committed_offset *o, int64_t now)
{
    struct offset_record r = {.group_id = bytes_text(&g->id),
                              .topic = bytes_text(&o->topic),
                              .partition = o->partition};
    records_add_offset(replicated_more_records(w), now, &r, true);
}

static void forget_group(struct replicated_write *w,
                         const struct classic_group *g, int64_t now)
{
    struct group_record r = {.group_id = bytes_text(&g->id)};
    if (g->consumer != NULL) {
        consumer_forget_group(replicated_more_records(w), now, r.group_id);
    }
    records_add_group(replicated_more_records(w), now, &r, true);
}

/* What it was refused for; or what became of the write. */
static enum kafka_error deletion_error(const struct replicated_write *w)
{
    return w->bytes == 0 || w->error == KAFKA_NONE ||
                   w->error == KAFKA_NOT_COORDINATOR
               ? w->error
               : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static enum kafka_error delete_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    const struct coordinator_delete *req = w->arg;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    int64_t now = env_wall_ms(gp->c->options.env);
    if (g == NULL) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    if (!group_is_empty(g)) {
        return KAFKA_NON_EMPTY_GROUP;
    }
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        forget_offset(w, g, o, now);
    }
    forget_group(w, g, now);
    return KAFKA_NONE;
}

static void delete_done(struct replicated_write *w, void *state)
{
    struct coordinator_delete *req = w->arg;
    struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->error = deletion_error(w);
    if (g != NULL && req->error == KAFKA_NONE) {
        classic_group_forget_deleted(g);
    }
    req->cb(req);
}

static void delete_fire(struct answer *a)
{
    struct coordinator_delete *req = a->req;
    req->cb(req);
}

void coordinator_delete(struct coordinator *c, struct coordinator_delete *req)
{
    if (req->group_id.n < 0) {
        req->error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, delete_fire));
        return;
    }
    req->write = (struct replicated_write){
        .decide = delete_decide, .done = delete_done, .arg = req};
    replicated_write(c->log, req->index, &req->write);
}

/* ---- deletion of single offsets ------------------------------------------ */
/* Marks the topics that the subscription (version, then names of topics) names.
 * False: it cannot be read, and may name anything. */
static bool mark_subscription(struct wire_str subscription,
                              struct topic_set *marks)
{
    struct reader r =
        codec_reader((const uint8_t *)subscription.p,
                     subscription.n < 0 ? 0 : (size_t)subscription.n);
    (void)codec_get_u16(&r);
    uint32_t n = codec_get_u32(&r);
    for (uint32_t i = 0; i < n && codec_ok(&r); i++) {
        uint16_t size = codec_get_u16(&r);
        const char *name = (const char *)codec_take(&r, size);
        if (name != NULL) {
            topic_set_mark(marks, (struct wire_str){name, size});
        }
    }
    return codec_ok(&r);
}

static bool classic_mark_subscribed(const struct classic_group *g,
                                    struct topic_set *marks)
{
    for (struct group_member *m = g->members; m != NULL; m = m->hh.next) {
        if (g->protocol.p == NULL ||
            !mark_subscription(group_member_subscription(m, &g->protocol),
                               marks)) {
            return false;
        }
    }
    return true;
}

/* Which of the topics some member subscribes to, or might. */
static void group_subscribes(const struct classic_group *g,
                             const struct wire_str *topics, int n, bool *out)
{
    struct topic_set marks;
    if (n == 0) {
        return;
    }
    topic_set_init(&marks, topics, (size_t)n);
    bool known = g->consumer != NULL
                     ? consumer_mark_subscribed(g->consumer, &marks)
                     : classic_mark_subscribed(g, &marks);
    for (int i = 0; i < n; i++) {
        out[i] = !known || topic_set_is_marked(&marks, topics[i]);
    }
    topic_set_free(&marks);
}

static void offset_delete_fire(struct answer *a)
{
    struct coordinator_offset_delete *req = a->req;
    req->cb(req);
}

static enum kafka_error offset_delete_check(const struct classic_group *g)
{
    if (g == NULL) {
        return KAFKA_GROUP_ID_NOT_FOUND;
    }
    bool consumers =
        g->consumer != NULL || bytes_is(&g->protocol_type, TEXT("consumer"));
    return g->state == GROUP_EMPTY || consumers ? KAFKA_NONE
                                                : KAFKA_NON_EMPTY_GROUP;
}

static enum kafka_error offset_delete_decide(struct replicated_write *w,
                                             const void *state)
{
    const struct group_partition *gp = state;
    struct coordinator_offset_delete *req = w->arg;
    const struct classic_group *g = classic_group_find(gp, req->group_id);
    int64_t now = env_wall_ms(gp->c->options.env);
    enum kafka_error e = offset_delete_check(g);
    if (e != KAFKA_NONE) {
        return e;
    }
    size_t n = (size_t)req->n_offsets;
    struct wire_str *topics = mem_alloc((n + 1) * sizeof *topics);
    bool *subscribed = mem_zalloc(n + 1);
    for (size_t i = 0; i < n; i++) {
        bool is_there = req->offsets[i].error == KAFKA_NONE;
        topics[i] = is_there ? req->offsets[i].topic : TEXT("");
    }
    group_subscribes(g, topics, req->n_offsets, subscribed);
    for (int i = 0; i < req->n_offsets; i++) {
        struct coordinator_deleted_offset *d = &req->offsets[i];
        if (d->error != KAFKA_NONE) {
            continue;
        }
        const struct committed_offset *o =
            offset_find(g, d->topic, d->partition);
        if (subscribed[i]) {
            d->error = KAFKA_GROUP_SUBSCRIBED_TO_TOPIC;
        } else if (o != NULL) {
            forget_offset(w, g, o, now);
        }
    }
    mem_free(topics);
    mem_free(subscribed);
    return KAFKA_NONE;
}

static void offset_delete_done(struct replicated_write *w, void *state)
{
    struct coordinator_offset_delete *req = w->arg;
    (void)state;
    req->error = deletion_error(w);
    req->cb(req);
}

void coordinator_offset_delete(struct coordinator *c,
                               struct coordinator_offset_delete *req)
{
    if (req->group_id.n <= 0) {
        req->error = KAFKA_INVALID_GROUP_ID;
        answer_send(c, answer_new(c, req, offset_delete_fire));
        return;
    }
    req->write = (struct replicated_write){
        .decide = offset_delete_decide, .done = offset_delete_done, .arg = req};
    replicated_write(c->log, req->index, &req->write);
}

/* ---- what nobody needs any more ------------------------------------------ */
/* Of all groups of a partition; tried again at the next sweep when it is not
 * committed. */
struct forgetting {
    struct replicated_write write;
    struct deleted_topics *topics; /* NULL: what is too old */
};

/* Names of deleted topics: groups are gone through once for many of them. */
struct deleted_topics {
    struct deleted_topic {
        size_t size;
        UT_hash_handle hh;
        char name[]; /* key */
    } * names;
    unsigned refs;
};

static void deleted_topics_unref(struct deleted_topics *topics)
{
    struct deleted_topic *t = NULL;
    struct deleted_topic *next = NULL;
    ASSERT(topics == NULL || topics->refs > 0);
    if (topics == NULL || --topics->refs > 0) {
        return;
    }
    HASH_ITER(hh, topics->names, t, next)
    {
        HASH_DEL(topics->names, t);
        mem_free(t);
    }
    mem_free(topics);
}

static void forgetting_done(struct replicated_write *w, void *state)
{
    struct forgetting *f = w->arg;
    struct group_partition *gp = state;
    struct classic_group *groups = gp == NULL ? NULL : gp->groups;
    struct classic_group *g = NULL;
    struct classic_group *next = NULL;
    HASH_ITER(hh, groups, g, next)
    {
        classic_group_forget_deleted(g);
    }
    deleted_topics_unref(f->topics);
    mem_free(f);
}

static void forgetting_begin(
    struct group_partition *gp, struct deleted_topics *topics,
    enum kafka_error (*decide)(struct replicated_write *w, const void *state))
{
    ASSERT(gp->live);
    struct forgetting *f = mem_zalloc(sizeof *f);
    f->topics = topics;
    if (topics != NULL) {
        topics->refs++;
    }
    f->write = (struct replicated_write){
        .decide = decide, .done = forgetting_done, .arg = f};
    replicated_write(gp->c->log, gp->index, &f->write);
}

/* `before`: the newest commit that is too old, where it has no time of its own.
 */
static bool offset_expired(const struct committed_offset *o, int64_t before,
                           int64_t now)
{
    const struct offset_value *v = &o->value;
    return v->expire_timestamp_ms > 0 ? v->expire_timestamp_ms <= now
                                      : v->commit_timestamp_ms <= before;
}

/* As in Kafka not while a transaction may replace it: as the newer record, that
 * it is gone would outlive what the transaction commits. */
static bool may_expire(const struct classic_group *g,
                       const struct committed_offset *o, int64_t before,
                       int64_t now)
{
    return offset_expired(o, before, now) &&
           !is_unstable(g->owner, bytes_text(&g->id), bytes_text(&o->topic),
                        o->partition);
}

/* Offsets that nobody committed for long enough, and groups without any. Those
 * of a group that had members count from when it became empty at the earliest,
 * but for those with a time of their own. */
static void group_expire(struct replicated_write *w,
                         const struct classic_group *g, int64_t before,
                         int64_t now)
{
    bool all = true;
    bool rested = g->state_since_ms <= before;
    if ((g->protocol_type.n > 0 || g->consumer != NULL) && !rested) {
        before = -1;
    }
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        if (may_expire(g, o, before, now)) {
            forget_offset(w, g, o, now);
        } else {
            all = false;
        }
    }
    if (all && (rested || g->offsets != NULL)) {
        forget_group(w, g, now);
    }
}

/* Consumers that work: offsets of topics they do not subscribe to any more. */
static void group_expire_unsubscribed(struct replicated_write *w,
                                      const struct classic_group *g,
                                      int64_t before, int64_t now)
{
    size_t most = HASH_COUNT(g->offsets), n = 0;
    const struct committed_offset **old = mem_alloc((most + 1) * sizeof *old);
    for (struct committed_offset *o = g->offsets; o != NULL; o = o->hh.next) {
        if (may_expire(g, o, before, now)) {
            old[n++] = o;
        }
    }
    struct wire_str *topics = mem_alloc((n + 1) * sizeof *topics);
    bool *subscribed = mem_zalloc(n + 1);
    for (size_t i = 0; i < n; i++) {
        topics[i] = bytes_text(&old[i]->topic);
    }
    group_subscribes(g, topics, (int)n, subscribed);
    for (size_t i = 0; i < n; i++) {
        if (!subscribed[i]) {
            forget_offset(w, g, old[i], now);
        }
    }
    mem_free(old);
    mem_free(topics);
    mem_free(subscribed);
}

static enum kafka_error expire_decide(struct replicated_write *w,
                                      const void *state)
{
    const struct group_partition *gp = state;
    int64_t now = env_wall_ms(gp->c->options.env);
    int64_t before = now - gp->c->options.offsets_retention_ms;
    for (struct classic_group *g = gp->groups; g != NULL; g = g->hh.next) {
        if (group_is_empty(g) && g->pending == NULL) {
            group_expire(w, g, before, now);
        } else if (g->consumer != NULL ||
                   (g->state == GROUP_STABLE &&
                    bytes_is(&g->protocol_type, TEXT("consumer")))) {
            group_expire_unsubscribed(w, g, before, now);
        }
    }
    return KAFKA_NONE;
}

void offsets_expire(struct group_partition *gp)
{
    forgetting_begin(gp, NULL, expire_decide);
}

static enum kafka_error topic_deleted_decide(struct replicated_write *w,
                                             const void *state)
{
    const struct group_partition *gp = state;
    const struct forgetting *f = w->arg;
    int64_t now = env_wall_ms(gp->c->options.env);
    for (struct classic_group *g = gp->groups; g != NULL; g = g->hh.next) {
        for (struct committed_offset *o = g->offsets; o != NULL;
             o = o->hh.next) {
            struct deleted_topic *t = NULL;
            HASH_FIND(hh, f->topics->names, o->topic.p, (size_t)o->topic.n, t);
            if (t != NULL) {
                forget_offset(w, g, o, now);
            }
        }
    }
    return KAFKA_NONE;
}

static void forget_topics(void *arg, void *state)
{
    forgetting_begin(state, arg, topic_deleted_decide);
}

void offsets_forget_deleted(struct env_timer *timer)
{
    struct coordinator *c = timer->arg;
    struct deleted_topics *topics = c->deleted;
    c->deleted = NULL;
    (void)replicated_each(c->log, forget_topics, topics);
    deleted_topics_unref(topics);
}

void offsets_forget_stop(struct coordinator *c)
{
    env_timer_stop(&c->forget_deleted);
    deleted_topics_unref(c->deleted);
    c->deleted = NULL;
}

void coordinator_topic_deleted(struct coordinator *c, const char *topic)
{
    size_t size = strlen(topic);
    struct deleted_topic *t = NULL;
    if (c->deleted == NULL) {
        c->deleted = mem_zalloc(sizeof *c->deleted);
        c->deleted->refs = 1;
        env_timer_start(&c->forget_deleted, 0);
    }
    HASH_FIND(hh, c->deleted->names, topic, size, t);
    if (t == NULL) {
        t = mem_zalloc(sizeof *t + size);
        t->size = size;
        memcpy(t->name, topic, size);
        HASH_ADD_KEYPTR(hh, c->deleted->names, t->name, size, t);
    }
}
