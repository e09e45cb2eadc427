/* OffsetFetch: up to version 7 one group, from 8 on several; each group is
 * asked at its coordinator's shard. */
#include "net/limits.h"
#include "net/route/group_reads.h"
#include "schema/offset_fetch.h"

struct fetch_call;

struct fetch_group {
    struct fetch_call *call;
    struct coordinator_fetch fetch;
    struct coordinator_fetched_offset *kept; /* of an `all` fetch */
    int n_kept;
    const struct offset_fetch_request_group *in; /* version 8 and later */
};

struct fetch_call {
    struct group_reads reads;
    struct request *rq;
    struct offset_fetch_request in;
    struct fetch_group *groups;
    int n_groups;
    size_t n_offsets; /* named, or found so far */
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
    for (int i = 0; i < call->n_groups; i++) {
        struct coordinator_fetch *fetch = &call->groups[i].fetch;
        fetch->error = group_api_offset_fetch_error(rq, fetch->error);
    }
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

static void fetched(struct coordinator_fetch *fetch)
{
    struct fetch_group *g = fetch->arg;
    struct group_step *step = &g->call->reads.step;
    struct coordinator_fetched_offset *o = fetch->offsets;
    int n = fetch->error == KAFKA_NONE ? fetch->n_offsets : 0;
    if (fetch->all) {
        g->n_kept = n;
        g->kept = group_api_alloc(step, (size_t)n, sizeof *g->kept);
    }
    for (int i = 0; fetch->all && i < n; i++) {
        g->kept[i] = o[i];
        g->kept[i].topic = i > 0 && same_topic(&o[i - 1], &o[i])
                               ? g->kept[i - 1].topic
                               : group_api_keep(step, o[i].topic);
        g->kept[i].metadata = group_api_keep(step, o[i].metadata);
    }
    for (int i = 0; !fetch->all && i < n; i++) {
        o[i].metadata = group_api_keep(step, o[i].metadata);
    }
    group_reads_next(&g->call->reads);
}

static void fetch_start(struct group_reads *reads, struct coordinator *c)
{
    struct fetch_group *g = &((struct fetch_call *)reads)->groups[reads->at];
    g->fetch.index = reads->index;
    g->fetch.confirmation = reads->confirmation;
    g->fetch.n_offsets = g->fetch.all ? 0 : g->fetch.n_offsets;
    for (int i = 0; i < g->fetch.n_offsets; i++) {
        conceal_one(&g->fetch.offsets[i],
                    KAFKA_NONE); /* of an earlier attempt */
    }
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

static void fetch_back(struct group_reads *reads, int i)
{
    struct fetch_group *g = &((struct fetch_call *)reads)->groups[i];
    if (g->fetch.error == KAFKA_NONE) {
        conceal(g);
        g->call->n_offsets += (size_t)(g->fetch.all ? g->n_kept : 0);
    }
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

static void prepare_old(struct fetch_call *call, size_t n)
{
    struct request *rq = call->rq;
    const struct offset_fetch_request *in = &call->in;
    struct fetch_group *g = &call->groups[0];
    g->call = call;
    g->fetch.member_epoch = -1;
    g->fetch.member_id = (struct wire_str){.p = NULL, .n = -1};
    g->fetch.all = in->n_topics < 0;
    struct coordinator_fetched_offset *o = api_alloc(rq, n, sizeof *o);
    g->fetch.offsets = o;
    g->fetch.n_offsets = (int)n;
    for (int t = 0; t < in->n_topics; t++) {
        for (int p = 0; p < in->topics[t].n_partition_indexes; p++) {
            ask(o++, in->topics[t].name, in->topics[t].partition_indexes[p]);
        }
    }
    g->fetch.group_id = in->group_id;
}

static void prepare_group(struct fetch_call *call, int i, size_t n)
{
    struct request *rq = call->rq;
    const struct offset_fetch_request_group *in = &call->in.groups[i];
    struct fetch_group *g = &call->groups[i];
    g->call = call;
    g->in = in;
    g->fetch.member_id = api_text(in->member_id);
    g->fetch.member_epoch = in->member_epoch;
    g->fetch.all = in->n_topics < 0;
    struct coordinator_fetched_offset *o = api_alloc(rq, n, sizeof *o);
    g->fetch.offsets = o;
    for (int t = 0; t < in->n_topics; t++) {
        const struct offset_fetch_request_group_topic *ti = &in->topics[t];
        struct wire_str name = ti->name;
        if (rq->api_version >= 10) {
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
    g->fetch.group_id = in->group_id;
}

/* How many partitions the request names for group `i`. */
static size_t n_named(const struct group_reads *reads, int i)
{
    const struct fetch_call *call = (const struct fetch_call *)reads;
    const struct offset_fetch_request *in = &call->in;
    bool old = call->rq->api_version < 8;
    size_t n = 0;
    for (int t = 0; t < (old ? in->n_topics : in->groups[i].n_topics); t++) {
        n += (size_t)(old ? in->topics[t].n_partition_indexes
                          : in->groups[i].topics[t].n_partition_indexes);
    }
    return n;
}

static bool locate(struct group_reads *reads, int i, int32_t *index,
                   struct broker_shard **owner)
{
    struct fetch_call *call = (struct fetch_call *)reads;
    struct coordinator_fetch *fetch = &call->groups[i].fetch;
    size_t n = n_named(reads, i);
    call->n_offsets += n;
    if (call->rq->api_version < 8) {
        prepare_old(call, n);
    } else {
        prepare_group(call, i, n);
    }
    fetch->api_version = call->rq->api_version;
    fetch->require_stable = call->in.require_stable;
    fetch->cb = fetched;
    fetch->arg = &call->groups[i];
    fetch->error = group_api_locate(call->rq, ACCESS_DESCRIBE, fetch->group_id,
                                    index, owner);
    return fetch->error == KAFKA_NONE;
}

static void respond_when_reserved(void *arg)
{
    const size_t response_bytes = /* of an offset, at most */
        sizeof(struct offset_fetch_response_group_topic) +
        sizeof(struct offset_fetch_response_partition);
    struct fetch_call *call = arg;
    if (request_may_gather(call->rq, call->n_offsets * response_bytes,
                           respond_when_reserved, call) &&
        !api_ends_outgrown(call->rq)) {
        respond(call);
    }
}

static void all_fetched(struct group_reads *reads)
{
    respond_when_reserved(reads);
}

void api_offset_fetch(struct request *rq)
{
    static const struct group_reads_ops ops = {
        .n_named = n_named,
        .named_bytes = sizeof(struct coordinator_fetched_offset),
        .locate = locate,
        .read = fetch_start,
        .back = fetch_back,
        .done = all_fetched};
    struct fetch_call *call = api_alloc(rq, 1, sizeof *call);
    call->rq = rq;
    if (!request_decode(rq, &offset_fetch_request_message, &call->in)) {
        return;
    }
    call->n_groups = rq->api_version < 8 ? 1 : call->in.n_groups;
    call->groups = api_alloc(rq, (size_t)call->n_groups, sizeof *call->groups);
    group_reads_begin(&call->reads, rq, &ops, call->n_groups);
}
