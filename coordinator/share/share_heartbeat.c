/* ShareGroupHeartbeat. A single write stores all effects of the request: the
 * subscription, the group epoch, the target assignment, and the member's
 * current assignment. Partitions are shared, so no member waits for a
 * revocation. */
#include <stdlib.h>

#include "base/crc32c.h"
#include "coordinator/limits.h"
#include "coordinator/share/share_group.h"
#include "coordinator/share/share_jobs.h"
#include "coordinator/share/share_topics.h"
#include "coordinator/share/simple_assignor.h"

/* The heartbeat interval while an assignment is about to be ready. */
#define PENDING_HEARTBEAT_MS 250
/* The longest member id that may join. ShareFetch would reject a longer id. */
#define MEMBER_ID_MAX 36

typedef struct share_group_member_metadata_value subscription;
typedef struct share_group_target_assignment_member_value target_assignment;
typedef struct share_group_target_assignment_member_value_topic_partition
    target_topic;
typedef struct share_group_current_member_assignment_value current_assignment;

struct subscriber {
    struct wire_str id;
    const subscription *subscription;
    const target_assignment *target;
    /* The subscribed topics that exist, sorted by name. */
    struct share_topic **topics;
    int n_topics;
};

struct decision {
    struct roster_draft draft;
    struct share_group_heartbeat *beat;
    const struct roster_member *member; /* NULL: the member is new */
    subscription subscription;
    target_assignment target;

    /* Filled only if the assignment may have to change. */
    struct share_topics topics;
    struct subscriber *subscribers; /* the heartbeat's sender is last */
    int n_subscribers;
    int *first; /* each topic's first partition number (simple_assignor.h) */
    int n_topics;
    /* indexed by the assignor's partition number */
    struct partition_id *partitions;
};

static void *scratch(struct decision *d, int64_t count, size_t size)
{
    return arena_array(&d->draft.scratch, (size_t)count, size);
}

/* ---- subscriptions ------------------------------------------------------- */
static bool same_topics(const subscription *a, const subscription *b)
{
    bool same = a->n_subscribed_topic_names == b->n_subscribed_topic_names;
    for (int i = 0; same && i < a->n_subscribed_topic_names; i++) {
        same = text_equal(a->subscribed_topic_names[i],
                          b->subscribed_topic_names[i]);
    }
    return same;
}

static void take_topics(struct decision *d)
{
    const struct share_group_heartbeat_request *in = &d->beat->in;
    int n = in->n_subscribed_topic_names, kept = 0;
    struct wire_str *names = scratch(d, n, sizeof *names);
    for (int i = 0; i < n; i++) {
        names[i] = in->subscribed_topic_names[i];
    }
    qsort(names, (size_t)n, sizeof *names, text_compare);
    for (int i = 0; i < n; i++) {
        if (kept == 0 || !text_equal(names[kept - 1], names[i])) {
            names[kept++] = names[i];
        }
    }
    d->subscription.subscribed_topic_names = names;
    d->subscription.n_subscribed_topic_names = kept;
}

/* Updates the member's subscription. Returns true if its topics have
 * changed. */
static bool subscribe(struct decision *d)
{
    static const subscription none = {.rack_id = {NULL, -1}};
    const struct roster_request *req = &d->beat->request;
    const subscription *before =
        d->member == NULL ? &none
                          : roster_member_value(d->member, ROSTER_MEMBER);
    d->subscription = *before;
    d->subscription.client_id = req->client_id;
    d->subscription.client_host = req->client_host;
    if (d->beat->in.rack_id.n >= 0) {
        d->subscription.rack_id = d->beat->in.rack_id;
    }
    if (d->beat->in.n_subscribed_topic_names >= 0) {
        take_topics(d);
    }
    return roster_update(&d->draft, ROSTER_MEMBER, req->member_id,
                         &d->subscription) &&
           !same_topics(before, &d->subscription);
}

static void add_subscriber(struct decision *d, struct wire_str id,
                           const subscription *names,
                           const target_assignment *target)
{
    struct subscriber *s = &d->subscribers[d->n_subscribers++];
    *s = (struct subscriber){.id = id, .subscription = names, .target = target};
    if (s > d->subscribers && same_topics(s[-1].subscription, names)) {
        s->topics = s[-1].topics;
        s->n_topics = s[-1].n_topics;
        return;
    }
    s->topics = scratch(d, names->n_subscribed_topic_names, sizeof *s->topics);
    for (int i = 0; i < names->n_subscribed_topic_names; i++) {
        s->topics[s->n_topics] = share_topics_subscribe(
            &d->topics, names->subscribed_topic_names[i]);
        s->n_topics += s->topics[s->n_topics] != NULL;
    }
}

static void gather_subscribers(struct decision *d)
{
    const struct roster *r = d->draft.roster;
    const struct roster_member *m = r == NULL ? NULL : r->members;
    share_topics_load(&d->topics, &d->draft.scratch, d->draft.c->options.image,
                      r);
    d->subscribers = scratch(d, HASH_COUNT(m) + 1, sizeof *d->subscribers);
    for (; m != NULL; m = m->hh.next) {
        if (m != d->member) {
            add_subscriber(d, bytes_text(&m->id),
                           roster_member_value(m, ROSTER_MEMBER),
                           roster_member_value(m, ROSTER_TARGET));
        }
    }
    add_subscriber(d, d->beat->request.member_id, &d->subscription, &d->target);
    share_topics_sort(&d->topics);
}

static enum kafka_error check_limits(struct decision *d)
{
    const struct subscriber *self = &d->subscribers[d->n_subscribers - 1];
    int names = 0;
    for (int i = 0; i < d->n_subscribers; i++) {
        names += d->subscribers[i].subscription->n_subscribed_topic_names;
    }
    if (names > LIMIT_SHARE_SUBSCRIPTIONS) {
        return roster_fail(&d->beat->request, KAFKA_GROUP_MAX_SIZE_REACHED,
                           "The members' subscriptions would add up to more "
                           "than %d topic names. Use several groups.",
                           LIMIT_SHARE_SUBSCRIPTIONS);
    }
    for (int i = 0; i < self->n_topics; i++) {
        if (!share_topics_adopt(&d->topics, self->topics[i])) {
            return roster_fail(
                &d->beat->request, KAFKA_GROUP_MAX_SIZE_REACHED,
                "With topic %s the group would have more than %d partitions. "
                "Delete its offsets for unused topics, or use several groups.",
                self->topics[i]->topic->name, LIMIT_SHARE_GROUP_PARTITIONS);
        }
    }
    return KAFKA_NONE;
}

/* ---- the target assignment ----------------------------------------------- */
/* Numbers the topic's initialized partitions for the assignor. */
static void number_topic(struct decision *d, struct share_topic *t)
{
    int n = d->first[d->n_topics];
    if (t->phase == SHARE_TOPIC_KNOWN) {
        t->numbers = scratch(d, t->topic->n_partitions, sizeof(int));
        for (int32_t p = 0; p < t->topic->n_partitions; p++) {
            if (share_topic_is_ready(t, p)) {
                t->numbers[p] = n;
                d->partitions[n++] = (struct partition_id){t->topic->id, p};
            }
        }
    }
    d->beat->initializes |= n - d->first[d->n_topics] < t->topic->n_partitions;
    t->index = d->n_topics++;
    d->first[d->n_topics] = n;
}

/* Numbers the assignable partitions for the assignor, and returns their
 * hash. */
static int64_t number_partitions(struct decision *d)
{
    d->first = scratch(d, HASH_COUNT(d->topics.table) + 1, sizeof(int));
    d->partitions = scratch(d, d->topics.n_partitions, sizeof *d->partitions);
    for (struct share_topic *t = d->topics.table; t != NULL; t = t->hh.next) {
        if (t->subscribed) {
            number_topic(d, t);
        }
    }
    int64_t n = d->first[d->n_topics];
    return n << 32 |
           crc32c(0, d->partitions, (size_t)n * sizeof *d->partitions);
}

static struct simple_member assignor_input(struct decision *d,
                                           const struct subscriber *s)
{
    int *topics = scratch(d, s->n_topics, sizeof *topics);
    struct simple_member m = {.topics = topics, .n_topics = s->n_topics};
    int n = 0;
    for (int i = 0; i < s->n_topics; i++) {
        topics[i] = s->topics[i]->index;
    }
    for (int i = 0; i < s->target->n_topic_partitions; i++) {
        n += s->target->topic_partitions[i].n_partitions;
    }
    m.partitions = scratch(d, n, sizeof(int));
    for (int i = 0; i < s->target->n_topic_partitions; i++) {
        const target_topic *had = &s->target->topic_partitions[i];
        const struct share_topic *t =
            share_topics_get(&d->topics, &had->topic_id);
        for (int k = 0; t != NULL && t->subscribed && k < had->n_partitions;
             k++) {
            if (share_topic_is_ready(t, had->partitions[k])) {
                m.partitions[m.n_partitions++] = t->numbers[had->partitions[k]];
            }
        }
    }
    return m;
}

static target_assignment assignor_output(struct decision *d,
                                         const struct simple_member *m)
{
    target_assignment out = {
        .topic_partitions = scratch(d, m->n_partitions, sizeof(target_topic))};
    int32_t *numbers = scratch(d, m->n_partitions, sizeof *numbers);
    target_topic *t = NULL;
    for (int i = 0; i < m->n_partitions; i++) {
        const struct partition_id *id = &d->partitions[m->partitions[i]];
        if (t == NULL || !uuid_equal(&t->topic_id, &id->topic)) {
            t = &out.topic_partitions[out.n_topic_partitions++];
            *t = (target_topic){.topic_id = id->topic,
                                .partitions = &numbers[i]};
        }
        t->partitions[t->n_partitions++] = id->partition;
    }
    return out;
}

static void assign(struct decision *d)
{
    struct simple_member *members =
        scratch(d, d->n_subscribers, sizeof *members);
    for (int i = 0; i < d->n_subscribers; i++) {
        members[i] = assignor_input(d, &d->subscribers[i]);
    }
    simple_assign(&d->draft.scratch, d->first, d->n_topics, members,
                  d->n_subscribers);
    for (int i = 0; i < d->n_subscribers; i++) {
        /* The heartbeat's sender is the last subscriber, so d->target ends up
         * as the sender's target. */
        d->target = assignor_output(d, &members[i]);
        roster_update(&d->draft, ROSTER_TARGET, d->subscribers[i].id,
                      &d->target);
    }
    roster_put_target_epoch(&d->draft);
}

static enum kafka_error update_target(struct decision *d, bool resubscribed)
{
    struct roster_draft *draft = &d->draft;
    uint64_t version = image_content_version(draft->c->options.image).v;
    if (!resubscribed && draft->roster->checked == version &&
        draft->epoch == draft->target_epoch) {
        return KAFKA_NONE;
    }
    gather_subscribers(d);
    enum kafka_error e = resubscribed ? check_limits(d) : KAFKA_NONE;
    if (e != KAFKA_NONE) {
        return e;
    }
    struct share_group_metadata_value group = {
        .epoch = draft->epoch, .metadata_hash = number_partitions(d)};
    if (resubscribed ||
        !roster_is_stored(draft, ROSTER_EPOCH, WIRE_NULL_STR, &group)) {
        group.epoch = ++draft->epoch;
        roster_put(draft, ROSTER_EPOCH, WIRE_NULL_STR, &group);
    }
    /* When a subscription changes, assign without waiting for the assignment
     * interval, because a member must lose a topic as soon as it
     * unsubscribes. */
    bool urgent = resubscribed && d->member != NULL;
    if (draft->epoch != draft->target_epoch &&
        (urgent || !roster_assignment_waits(draft, d->member))) {
        assign(d);
    }
    if (!d->beat->initializes) {
        d->beat->request.checked =
            (struct roster_checked){version, draft->epoch};
    }
    return KAFKA_NONE;
}

/* ---- the member ---------------------------------------------------------- */
/* Moves the member to its target assignment. Returns whether its partitions
 * change. */
static bool advance(struct decision *d, current_assignment current)
{
    struct wire_str id = d->beat->request.member_id;
    if (current.member_epoch == d->draft.target_epoch) {
        return false;
    }
    int n = current.n_assigned_partitions = d->target.n_topic_partitions;
    current.assigned_partitions =
        scratch(d, n, sizeof *current.assigned_partitions);
    for (int i = 0; i < n; i++) {
        const target_topic *t = &d->target.topic_partitions[i];
        current.assigned_partitions[i].topic_id = t->topic_id;
        current.assigned_partitions[i].partitions = t->partitions;
        current.assigned_partitions[i].n_partitions = t->n_partitions;
    }
    bool changes = !roster_is_stored(&d->draft, ROSTER_CURRENT, id, &current);
    current.previous_member_epoch = d->beat->in.member_epoch;
    current.member_epoch = d->draft.target_epoch;
    roster_put(&d->draft, ROSTER_CURRENT, id, &current);
    return changes;
}

static void fill_assignment(struct decision *d)
{
    struct share_group_heartbeat_response_assignment *out =
        scratch(d, 1, sizeof *out);
    int n = out->n_topic_partitions = d->target.n_topic_partitions;
    out->topic_partitions = scratch(d, n, sizeof *out->topic_partitions);
    for (int i = 0; i < n; i++) {
        const target_topic *t = &d->target.topic_partitions[i];
        out->topic_partitions[i].topic_id = t->topic_id;
        out->topic_partitions[i].partitions = t->partitions;
        out->topic_partitions[i].n_partitions = t->n_partitions;
    }
    d->beat->out.assignment = out;
    roster_keep(&d->beat->request, &share_group_heartbeat_response_message,
                &d->beat->out);
}

static int32_t heartbeat_ms(const struct decision *d)
{
    const struct roster *r = d->draft.roster;
    int32_t ms = d->draft.settings.heartbeat_ms;
    bool pending = d->draft.epoch != d->draft.target_epoch ||
                   (d->beat->initializes && (r == NULL || r->failed_ms == 0));
    return pending && ms > PENDING_HEARTBEAT_MS ? PENDING_HEARTBEAT_MS : ms;
}

static enum kafka_error stay(struct decision *d)
{
    struct share_group_heartbeat *beat = d->beat;
    int32_t sent = beat->in.member_epoch;
    current_assignment current = {0};
    if (d->member != NULL) {
        current = *(const current_assignment *)roster_member_value(
            d->member, ROSTER_CURRENT);
        d->target = *(const target_assignment *)roster_member_value(
            d->member, ROSTER_TARGET);
    }
    if (sent != ROSTER_JOINS && sent != current.member_epoch &&
        sent != current.previous_member_epoch) {
        return roster_fence(&beat->request, sent, current.member_epoch);
    }
    enum kafka_error e = update_target(d, subscribe(d) || d->member == NULL);
    if (e != KAFKA_NONE) {
        return e;
    }
    beat->out.member_epoch = d->draft.target_epoch;
    beat->out.heartbeat_interval_ms = heartbeat_ms(d);
    if (advance(d, current) || sent != current.member_epoch ||
        beat->in.n_subscribed_topic_names >= 0) {
        fill_assignment(d);
    }
    return KAFKA_NONE;
}

static enum kafka_error decide(struct replicated_write *w, const void *state)
{
    struct share_group_heartbeat *beat = w->arg;
    struct roster_request *req = &beat->request;
    struct decision d = {.beat = beat};
    roster_draft_begin(&d.draft, &share_group_type, w, state, req->group_id);
    d.member = roster_member(d.draft.roster, req->member_id);
    enum kafka_error e = roster_admit(&d.draft, req, beat->in.member_epoch);
    if (e == KAFKA_NONE && beat->in.member_epoch == ROSTER_LEAVES) {
        roster_put_removal(&d.draft, req->member_id);
        beat->out.member_epoch = ROSTER_LEAVES;
    } else if (e == KAFKA_NONE) {
        e = stay(&d);
    }
    share_topics_free(&d.topics);
    roster_draft_end(&d.draft);
    return e;
}

static void done(struct replicated_write *w, void *state)
{
    struct share_group_heartbeat *beat = w->arg;
    struct roster *r =
        roster_heartbeat_end(state, &share_group_type, &beat->request);
    if (r != NULL && beat->initializes) {
        share_jobs_initialize(r);
    }
    beat->request.cb(&beat->request);
}

static enum kafka_error check_request(struct share_group_heartbeat *beat)
{
    const struct share_group_heartbeat_request *in = &beat->in;
    struct roster_request *req = &beat->request;
    if (in->member_epoch < ROSTER_LEAVES) {
        return roster_fail(req, KAFKA_INVALID_REQUEST,
                           "The member epoch must be at least -1.");
    }
    if (in->member_id.n > MEMBER_ID_MAX) {
        return roster_fail(req, KAFKA_INVALID_REQUEST,
                           "The member id is longer than %d bytes.",
                           MEMBER_ID_MAX);
    }
    if (in->member_epoch == ROSTER_JOINS && in->n_subscribed_topic_names <= 0) {
        return roster_fail(req, KAFKA_INVALID_REQUEST,
                           "A joining member must subscribe to a topic.");
    }
    if (in->n_subscribed_topic_names > LIMIT_ROSTER_TOPICS ||
        share_group_heartbeat_request_size(in, 1) > LIMIT_SHARE_HEARTBEAT) {
        return roster_fail(req, KAFKA_INVALID_REQUEST,
                           "The subscription exceeds %d topics or %d bytes. "
                           "Subscribe to fewer topics.",
                           LIMIT_ROSTER_TOPICS, LIMIT_SHARE_HEARTBEAT);
    }
    return roster_check_ids(req, in->rack_id);
}

void share_group_heartbeat(struct coordinator *c,
                           struct share_group_heartbeat *beat)
{
    struct roster_request *req = &beat->request;
    share_group_heartbeat_response_init(&beat->out);
    beat->out.member_id = req->member_id = beat->in.member_id;
    req->error = check_request(beat);
    req->write =
        (struct replicated_write){.decide = decide, .done = done, .arg = beat};
    roster_heartbeat_begin(c, &share_group_type, req);
}
