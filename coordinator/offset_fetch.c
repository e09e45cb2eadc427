/* OffsetFetch. It returns only offsets whose records are committed. */
#include "coordinator/consumer/consumer.h"
#include "coordinator/offsets.h"
#include "coordinator/roster/roster.h"
#include "coordinator/streams/streams_group.h"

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

static void reject_unstable(const struct group_partition *gp,
                            const struct coordinator_fetch *req)
{
    for (int i = 0; i < req->n_offsets && req->require_stable; i++) {
        struct coordinator_fetched_offset *o = &req->offsets[i];
        if (offset_is_unstable(gp, req->group_id, o->topic, o->partition)) {
            fill(o, NULL);
            o->error = KAFKA_UNSTABLE_OFFSET_COMMIT;
        }
    }
}

/* Returns NULL if no offset is committed. */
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

static void fetch_one(const struct group_partition *gp, struct wire_str group,
                      struct coordinator_fetched_offset *o)
{
    const struct offset_value *v = committed(gp, group, o->topic, o->partition);
    if (v != NULL && offset_is_outdated(gp->c, o->topic, &v->topic_id)) {
        v = NULL;
    }
    fill(o, v);
    if (v == NULL && offset_is_held_back(gp, group, o->topic, o->partition)) {
        o->error = KAFKA_UNSTABLE_OFFSET_COMMIT;
    }
}

/* Collects all committed offsets of one group. */
struct fetch_all {
    const struct group_partition *gp;
    struct wire_str group;
    struct coordinator_fetched_offset *out;
    size_t n, room;
    /* the value before an uncommitted deletion */
    const struct offset_value *was;
};

static void fetch_add(struct fetch_all *f, struct wire_str topic,
                      int32_t partition, const struct offset_value *v)
{
    if (v == NULL || offset_is_outdated(f->gp->c, topic, &v->topic_id)) {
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

/* Adds an offset that is gone from the table, but whose deletion is not
 * committed. */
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

static void fetch_in_flight(void *arg, const void *key, size_t size,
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
    replicated_each_in_flight(gp->log, fetch_in_flight, &f);
    /* The sort is usually skipped, because offsets tend to be committed in
     * order. */
    size_t sorted = 1;
    while (sorted < f.n && by_topic(&f.out[sorted - 1], &f.out[sorted]) < 0) {
        sorted++;
    }
    if (sorted < f.n) {
        qsort(f.out, f.n, sizeof *f.out, by_topic);
    }
    req->offsets = f.out;
    req->n_offsets = (int)f.n;
    reject_unstable(gp, req);
    req->cb(req);
    mem_free(f.out);
}

bool offset_fetch_is_from_member(const struct coordinator_fetch *req)
{
    return req->member_epoch > 0 ||
           (req->member_epoch == 0 && req->member_id.n > 0);
}

static void fetch_confirmed(struct replicated_read *read, const void *state)
{
    struct coordinator_fetch *req = read->arg;
    const struct classic_group *g =
        state == NULL ? NULL : classic_group_find(state, req->group_id);
    req->error = read->error;
    if (g != NULL && g->consumer != NULL) {
        req->error = consumer_check_fetch(g->consumer, req);
    } else if (roster_of(g) != NULL && !roster_is_share_group(g)) {
        req->error = streams_check_fetch(roster_of(g), req);
    }
    if (req->error == KAFKA_NONE && !req->all &&
        offsets_exceed_key_limit(req->group_id, req->n_offsets)) {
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
        fetch_one(state, req->group_id, &req->offsets[i]);
    }
    reject_unstable(state, req);
    req->cb(req);
}

void coordinator_fetch(struct coordinator *c, struct coordinator_fetch *req)
{
    struct group_partition *gp = NULL;
    if (partition_live(c, req->index, &gp) == KAFKA_NONE &&
        offset_moves_delay_fetch(gp, req)) {
        return;
    }
    req->read = (struct replicated_read){
        .cb = fetch_confirmed, .arg = req, .confirmation = req->confirmation};
    replicated_read(c->log, req->index, &req->read);
}
