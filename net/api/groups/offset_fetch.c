/* OffsetFetch: up to version 7 one group, from 8 on several; each group is
 * asked at its coordinator's shard. */
#include "net/limits.h"
#include "net/route/group_api.h"
#include "schema/offset_fetch.h"

struct fetch_call;

struct fetch_group {
    struct group_step step;
    struct fetch_call *call;
    struct coordinator_fetch fetch;
    struct coordinator_fetched_offset *kept; /* of an `all` fetch */
    int n_kept;
    size_t needs;    /* bytes for offsets that were too many to keep */
    bool has_memory; /* for them: this is the second fetch */
    const struct offset_fetch_request_group *in; /* version 8 and later */
};

struct fetch_call {
    struct request *rq;
    struct offset_fetch_request in;
    struct fetch_group *groups;
    int n_groups;
    int next; /* group to be asked, version 8 and later */
};

static bool same_topic(const struct coordinator_fetched_offset *a,
                       const struct coordinator_fetched_offset *b)
{
    return wire_str_equal(api_wire(a->topic), api_wire(b->topic));
}

static struct uuid topic_id_of(struct request *rq, struct wire_str name)
{
    const struct image_topic *topic = NULL;
    access_topic(rq, ACCESS_DESCRIBE, api_wire(name), NULL, &topic);
    return topic == NULL ? (struct uuid){{0}} : topic->id;
}

static const struct coordinator_fetched_offset *offsets_of(
    const struct fetch_group *g, int *n)
{
    if (g->fetch.error != KAFKA_NONE) {
        *n = 0;
        return NULL;
    }
    *n = g->fetch.all ? g->n_kept : g->fetch.n_offsets;
    return g->fetch.all ? g->kept : g->fetch.offsets;
}

static void conceal_one(struct coordinator_fetched_offset *o,
                        enum kafka_error error)
{
    o->offset.v = -1;
    o->leader_epoch = -1;
    o->metadata = (struct wire_str){.p = "", .n = 0};
    o->error = error;
}

/* Before version 2 there is no room for an error of the whole but in each
 * partition: a client that finds none takes it that nothing was committed. */
static void spread_error(struct fetch_group *g)
{
    for (int i = 0; i < g->fetch.n_offsets; i++) {
        conceal_one(&g->fetch.offsets[i], g->fetch.error);
    }
    g->fetch.error = KAFKA_NONE;
}

static void respond_old(struct fetch_call *call)
{
    struct request *rq = call->rq;
    struct fetch_group *g = &call->groups[0];
    struct offset_fetch_response out;
    offset_fetch_response_init(&out);
    if (rq->api_version < 2 && g->fetch.error != KAFKA_NONE) {
        spread_error(g);
    }
    int n = 0;
    const struct coordinator_fetched_offset *o = offsets_of(g, &n);
    out.error_code = (int16_t)g->fetch.error;
    out.topics = api_alloc(rq, (size_t)n, sizeof *out.topics);
    for (int i = 0; i < n;) {
        struct offset_fetch_response_topic *t = &out.topics[out.n_topics++];
        int m = 0;
        while (i + m < n && same_topic(&o[i], &o[i + m])) {
            m++;
        }
        t->name = api_wire(o[i].topic);
        t->partitions = api_alloc(rq, (size_t)m, sizeof *t->partitions);
        t->n_partitions = m;
        for (int k = 0; k < m; k++, i++) {
            t->partitions[k].partition_index = o[i].partition;
            t->partitions[k].committed_offset = o[i].offset.v;
            t->partitions[k].committed_leader_epoch = o[i].leader_epoch;
            t->partitions[k].metadata = api_wire(o[i].metadata);
            t->partitions[k].error_code = (int16_t)o[i].error;
        }
    }
    request_respond(rq, &offset_fetch_response_message, &out);
}

static void answer_group(struct request *rq, const struct fetch_group *g,
                         struct offset_fetch_response_group *out)
{
    int n = 0;
    const struct coordinator_fetched_offset *o = offsets_of(g, &n);
    out->group_id = g->in->group_id;
    out->error_code = (int16_t)g->fetch.error;
    out->topics = api_alloc(rq, (size_t)n, sizeof *out->topics);
    for (int i = 0; i < n;) {
        struct uuid id = topic_id_of(rq, o[i].topic);
        int m = 0;
        while (i + m < n && same_topic(&o[i], &o[i + m])) {
            m++;
        }
        if (rq->api_version >= 10 && uuid_is_zero(&id)) {
            i += m; /* deleted: there is no id to tell it by */
            continue;
        }
        struct offset_fetch_response_group_topic *t =
            &out->topics[out->n_topics++];
        t->name = api_wire(o[i].topic);
        t->topic_id = id;
        t->partitions = api_alloc(rq, (size_t)m, sizeof *t->partitions);
        t->n_partitions = m;
        for (int k = 0; k < m; k++, i++) {
            t->partitions[k].partition_index = o[i].partition;
            t->partitions[k].committed_offset = o[i].offset.v;
            t->partitions[k].committed_leader_epoch = o[i].leader_epoch;
            t->partitions[k].metadata = api_wire(o[i].metadata);
            t->partitions[k].error_code = (int16_t)o[i].error;
        }
    }
}

/* Ids that there are not, or of topics that the client may not know of. */
static void answer_unknown_ids(struct request *rq, const struct fetch_group *g,
                               struct offset_fetch_response_group *out)
{
    if (g->fetch.error != KAFKA_NONE || g->in->n_topics <= 0) {
        return;
    }
    struct offset_fetch_response_group_topic *all =
        api_alloc(rq, (size_t)(out->n_topics + g->in->n_topics), sizeof *all);
    for (int t = 0; t < out->n_topics; t++) {
        all[t] = out->topics[t];
    }
    out->topics = all;
    for (int t = 0; t < g->in->n_topics; t++) {
        const struct offset_fetch_request_group_topic *ti = &g->in->topics[t];
        const struct image_topic *topic = NULL;
        enum kafka_error e =
            access_topic(rq, ACCESS_DESCRIBE, ti->name, &ti->topic_id, &topic);
        if (e != KAFKA_UNKNOWN_TOPIC_ID &&
            e != KAFKA_TOPIC_AUTHORIZATION_FAILED) {
            continue;
        }
        struct offset_fetch_response_group_topic *to = &all[out->n_topics++];
        to->topic_id = ti->topic_id;
        to->partitions = api_alloc(rq, (size_t)ti->n_partition_indexes,
                                   sizeof *to->partitions);
        to->n_partitions = ti->n_partition_indexes;
        for (int p = 0; p < ti->n_partition_indexes; p++) {
            to->partitions[p].partition_index = ti->partition_indexes[p];
            to->partitions[p].committed_offset = -1;
            to->partitions[p].committed_leader_epoch = -1;
            to->partitions[p].metadata = WIRE_STR("");
            to->partitions[p].error_code = (int16_t)e;
        }
    }
}

static void respond(struct fetch_call *call)
{
    struct request *rq = call->rq;
    if (rq->api_version < 8) {
        respond_old(call);
        return;
    }
    struct offset_fetch_response out;
    offset_fetch_response_init(&out);
    out.groups = api_alloc(rq, (size_t)call->n_groups, sizeof *out.groups);
    out.n_groups = call->n_groups;
    for (int i = 0; i < call->n_groups; i++) {
        answer_group(rq, &call->groups[i], &out.groups[i]);
        if (rq->api_version >= 10) {
            answer_unknown_ids(rq, &call->groups[i], &out.groups[i]);
        }
    }
    request_respond(rq, &offset_fetch_response_message, &out);
}

static void call_go_on(struct fetch_call *call);

static struct wire_str keep(struct group_step *step, struct wire_str t)
{
    if (t.n > 0) {
        t.p = arena_copy(&step->arena, t.p, (size_t)t.n);
    }
    return t;
}

/* Offsets that take more than this are fetched again once there is memory. */
#define UNRESERVED_MAX ((size_t)256 << 10)

static size_t size_to_keep(const struct coordinator_fetch *fetch)
{
    size_t size = 0;
    for (int i = 0; i < fetch->n_offsets; i++) {
        const struct coordinator_fetched_offset *o = &fetch->offsets[i];
        size += o->metadata.n > 0 ? (size_t)o->metadata.n : 0;
        size += fetch->all ? sizeof *o + (size_t)o->topic.n : 0;
    }
    return size;
}

/* They point into the coordinator's memory. */
static void drop_offsets(struct coordinator_fetch *fetch)
{
    fetch->n_offsets = fetch->all ? 0 : fetch->n_offsets;
    for (int i = 0; i < fetch->n_offsets; i++) {
        fetch->offsets[i].offset.v = -1;
        fetch->offsets[i].leader_epoch = -1;
        fetch->offsets[i].metadata = WIRE_STR("");
        fetch->offsets[i].error = KAFKA_NONE;
    }
}

static void fetched(struct coordinator_fetch *fetch)
{
    struct fetch_group *g = fetch->arg;
    struct group_step *step = &g->step;
    size_t size = fetch->error == KAFKA_NONE ? size_to_keep(fetch) : 0;
    g->needs = !g->has_memory && size > UNRESERVED_MAX ? size : 0;
    if (g->needs > 0) {
        drop_offsets(fetch);
    } else if (fetch->all && fetch->error == KAFKA_NONE) {
        g->n_kept = fetch->n_offsets;
        g->kept =
            group_api_alloc(step, (size_t)fetch->n_offsets, sizeof *g->kept);
        for (int i = 0; i < fetch->n_offsets; i++) {
            g->kept[i] = fetch->offsets[i];
            g->kept[i].topic = i > 0 && same_topic(&g->kept[i - 1], &g->kept[i])
                                   ? g->kept[i - 1].topic
                                   : keep(step, fetch->offsets[i].topic);
            g->kept[i].metadata = keep(step, fetch->offsets[i].metadata);
        }
    } else if (fetch->error == KAFKA_NONE) {
        /* beyond that it is not answered (call_go_on) */
        for (int i = 0;
             i < fetch->n_offsets && step->arena.held <= LIMIT_REQUEST_GATHERED;
             i++) {
            fetch->offsets[i].metadata = keep(step, fetch->offsets[i].metadata);
        }
    }
    shard_task_end(&g->step.task);
}

static void fetch_start(struct group_step *step, struct coordinator *c)
{
    struct fetch_group *g = (struct fetch_group *)step;
    coordinator_fetch(c, &g->fetch);
}

/* Who may know of a group need not know of its topics: they are left out where
 * all are asked for, else refused. */
static void conceal(struct fetch_group *g)
{
    struct request *rq = g->call->rq;
    struct coordinator_fetched_offset *o =
        g->fetch.all ? g->kept : g->fetch.offsets;
    int n = g->fetch.all ? g->n_kept : g->fetch.n_offsets;
    int n_told = 0;
    enum kafka_error e = KAFKA_NONE;
    for (int i = 0; i < n; i++) {
        if (i == 0 || !same_topic(&o[i], &o[i - 1])) {
            e = access_topic_name(rq, ACCESS_DESCRIBE, api_wire(o[i].topic));
        }
        if (e != KAFKA_NONE && g->fetch.all) {
            continue;
        }
        o[n_told] = o[i];
        if (e != KAFKA_NONE) {
            conceal_one(&o[n_told], e);
        }
        n_told++;
    }
    if (g->fetch.all) {
        g->n_kept = n_told;
    }
}

static void fetch_again(void *arg)
{
    struct fetch_group *g = arg;
    struct request *rq = g->call->rq;
    if (request_may_gather(rq, g->needs, fetch_again, g) &&
        !api_ends_outgrown(rq)) {
        g->has_memory = true;
        group_api_begin(rq, &g->step, g->step.task.to);
    }
}

static void fetch_back(struct group_step *step)
{
    struct fetch_group *g = (struct fetch_group *)step;
    if (g->needs > 0) {
        fetch_again(g);
        return;
    }
    if (g->fetch.error == KAFKA_NONE) {
        conceal(g);
    }
    call_go_on(g->call);
}

/* False: decided without asking the coordinator. */
static bool group_begin(struct fetch_group *g, struct wire_str group)
{
    struct request *rq = g->call->rq;
    struct broker_shard *owner = NULL;
    g->fetch.api_version = rq->api_version;
    g->fetch.group_id = api_text(group);
    g->fetch.require_stable = g->call->in.require_stable;
    g->fetch.cb = fetched;
    g->fetch.arg = g;
    g->fetch.error =
        group_api_locate(rq, ACCESS_DESCRIBE, group, &g->fetch.index, &owner);
    if (g->fetch.error != KAFKA_NONE) {
        return false;
    }
    g->step.start = fetch_start;
    g->step.back = fetch_back;
    group_api_begin(rq, &g->step, owner);
    return true;
}

static void ask(struct coordinator_fetched_offset *o, struct wire_str topic,
                int32_t partition)
{
    o->topic = api_text(topic);
    o->partition = partition;
    o->offset.v = -1;
    o->leader_epoch = -1;
    o->metadata = (struct wire_str){.p = "", .n = 0};
}

static bool begin_old(struct fetch_call *call)
{
    struct request *rq = call->rq;
    const struct offset_fetch_request *in = &call->in;
    struct fetch_group *g = &call->groups[0];
    g->call = call;
    g->fetch.member_epoch = -1;
    g->fetch.member_id = (struct wire_str){.p = NULL, .n = -1};
    g->fetch.all = in->n_topics < 0;
    size_t n = 0;
    for (int t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partition_indexes;
    }
    struct coordinator_fetched_offset *o = api_alloc(rq, n, sizeof *o);
    g->fetch.offsets = o;
    g->fetch.n_offsets = (int)n;
    for (int t = 0; t < in->n_topics; t++) {
        for (int p = 0; p < in->topics[t].n_partition_indexes; p++) {
            ask(o++, in->topics[t].name, in->topics[t].partition_indexes[p]);
        }
    }
    return group_begin(g, in->group_id);
}

static bool begin_group(struct fetch_call *call, int i)
{
    struct request *rq = call->rq;
    const struct offset_fetch_request_group *in = &call->in.groups[i];
    struct fetch_group *g = &call->groups[i];
    g->call = call;
    g->in = in;
    g->fetch.member_id = api_text(in->member_id);
    g->fetch.member_epoch = in->member_epoch;
    g->fetch.all = in->n_topics < 0;
    size_t n = 0;
    for (int t = 0; t < in->n_topics; t++) {
        n += (size_t)in->topics[t].n_partition_indexes;
    }
    struct coordinator_fetched_offset *o = api_alloc(rq, n, sizeof *o);
    g->fetch.offsets = o;
    for (int t = 0; t < in->n_topics; t++) {
        const struct offset_fetch_request_group_topic *ti = &in->topics[t];
        struct wire_str name = ti->name;
        if (!uuid_is_zero(&ti->topic_id)) {
            const struct image_topic *topic = NULL;
            if (access_topic(rq, ACCESS_DESCRIBE, name, &ti->topic_id,
                             &topic) != KAFKA_NONE) {
                continue; /* told by answer_unknown_ids */
            }
            name = api_copy(rq, topic->name);
        }
        for (int p = 0; p < ti->n_partition_indexes; p++) {
            ask(&o[g->fetch.n_offsets++], name, ti->partition_indexes[p]);
        }
    }
    return group_begin(g, in->group_id);
}

static void resume(void *call)
{
    call_go_on(call);
}

/* One group after the other. */
static void call_go_on(struct fetch_call *call)
{
    while (call->next < call->n_groups && !api_is_outgrown(call->rq)) {
        if (!request_may_gather(call->rq, 0, resume, call)) {
            return;
        }
        int i = call->next++;
        bool asked =
            call->rq->api_version < 8 ? begin_old(call) : begin_group(call, i);
        if (asked) {
            return;
        }
    }
    if (api_ends_outgrown(call->rq)) {
        return;
    }
    respond(call);
}

void api_offset_fetch(struct request *rq)
{
    struct fetch_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &offset_fetch_request_message, &call->in)) {
        return;
    }
    call->n_groups = rq->api_version < 8 ? 1 : call->in.n_groups;
    call->groups = api_alloc(rq, (size_t)call->n_groups, sizeof *call->groups);
    call_go_on(call);
}
