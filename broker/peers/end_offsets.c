#include "broker/peers/end_offsets.h"

#include "base/assert.h"
#include "base/codec/fields.h"
#include "base/mem.h"
#include "broker/broker_impl.h"
#include "broker/limits.h"
#include "broker/peers/peer_status.h"
#include "metadata/placement/replace_disk.h"
#include "metadata/placement/force_recover.h"
#include "raft/membership/force_recover.h"

#define FORMAT 1
#define ASKED_BYTES 28
#define TOLD_BYTES 16
#define LOG_BYTES 16
/* Partitions that a shard looks at in one turn of its loop, and files that it
 * has looked into at a time. */
#define AT_ONCE 1000
#define WHENS_MAX 16

/* ---- answering others ---------------------------------------------------- */
struct part;
struct moment {
    struct partition_timestamp lookup;
    struct part *part;
    struct end *end;
    bool used;
};

/* What one shard does for a request. */
struct part {
    struct env_post post;
    struct serving *serving;
    struct broker_shard *shard;
    size_t at;
    int n_used;
    bool posted; /* it will go on by itself */
    struct moment moments[WHENS_MAX];
};

struct serving {
    struct rpc_request *request;
    struct broker *broker;
    struct end *ends;
    size_t n;
    unsigned n_parts; /* not done */
    struct part parts[];
};

/* On shard 0: all shards have told theirs. */
static void respond(struct serving *s)
{
    struct buffer b = {0};
    codec_put_u8(&b, FORMAT);
    codec_put_u32(&b, (uint32_t)s->n);
    for (size_t i = 0; i < s->n; i++) {
        codec_put_u64(&b, (uint64_t)s->ends[i].high_watermark.v);
        codec_put_u64(&b, (uint64_t)s->ends[i].timestamp_ms);
    }
    for (size_t i = 0; i < s->n; i++) {
        codec_put_u64(&b, s->ends[i].last_term.v);
        codec_put_u64(&b, s->ends[i].last.v);
    }
    for (size_t i = 0; i < s->n; i++) {
        codec_put_u8(&b, (uint8_t)s->ends[i].majority);
    }
    rpc_respond(s->request, ERR_OK, b.data, b.size);
    buffer_free(&b);
    mem_free(s->ends);
    mem_free(s);
}

static void part_done(struct env_post *post)
{
    struct serving *s = ((struct part *)post->arg)->serving;
    ASSERT(env_is_current(s->broker->env) && s->n_parts > 0);
    if (--s->n_parts == 0) {
        respond(s);
    }
}

static void part_go_on(struct env_post *post);

static void part_post(struct part *part, struct env *env,
                      void (*cb)(struct env_post *post))
{
    part->posted = true;
    part->post = (struct env_post){.cb = cb, .arg = part};
    env_post(env, &part->post);
}

static void moment_told(struct partition_timestamp *lookup)
{
    struct moment *m = lookup->arg;
    struct part *part = m->part;
    m->end->timestamp_ms = lookup->timestamp_ms;
    m->used = false;
    part->n_used--;
    if (!part->posted) {
        part_post(part, part->shard->env, part_go_on);
    }
}

/* Without a leader, a voter whose log is corrupt is as good as lost. */
static enum majority majority_of(const struct broker_shard *s,
                                 struct partition *p,
                                 const struct partition_id *id)
{
    struct group_replica voters[GROUP_MEMBERS_MAX];
    int n = group_electors(partition_group(p), voters), usable = 0;
    for (int i = 0; i < n; i++) {
        usable += !image_is_lost(s->image, &voters[i]) &&
                  !peer_status_is_offline(s->peer_status, id, voters[i].node);
    }
    return n > 0 && usable <= n / 2 && partition_role(p).leader < 0
               ? MAJORITY_LOST
               : image_majority(s->image, voters, n);
}

static void look(struct part *part, struct end *end)
{
    struct partition *p = shard_find_partition(part->shard, &end->id);
    const struct broker_shard *s = part->shard;
    replica_id had = 0;
    if (p == NULL && s->caught_up && s->host != NULL &&
        !raft_host_has(s->host, &end->id, &had)) {
        end->last.v = 1; /* less than any replica has, but an answer */
    }
    if (p == NULL || partition_group(p) == NULL) {
        return;
    }
    end->majority = majority_of(s, p, &end->id);
    if (partition_is_unusable(p)) {
        end->last.v = 1; /* any replica that can lead is preferred */
        return;
    }
    end->last_term = group_last_term(partition_group(p));
    end->last = group_last_index(partition_group(p));
    if (!partition_role(p).ready) {
        return; /* it is led elsewhere */
    }
    struct moment *m = part->moments;
    while (m->used) {
        m++;
    }
    end->high_watermark = partition_high_watermark(p);
    m->part = part;
    m->end = end;
    m->lookup = (struct partition_timestamp){
        .offset = end->offset, .cb = moment_told, .arg = m};
    if (partition_timestamp_at(p, &m->lookup)) {
        end->timestamp_ms = m->lookup.timestamp_ms;
    } else {
        m->used = true;
        part->n_used++;
    }
}

static void part_go_on(struct env_post *post)
{
    struct part *part = post->arg;
    struct serving *s = part->serving;
    size_t most = part->at + AT_ONCE < s->n ? part->at + AT_ONCE : s->n;
    part->posted = false;
    while (part->at < most && part->n_used < WHENS_MAX) {
        struct end *end = &s->ends[part->at++];
        if (shard_owner(part->shard, &end->id) == part->shard) {
            look(part, end);
        }
    }
    if (part->at == s->n && part->n_used == 0) {
        part_post(part, s->broker->env, part_done);
    } else if (part->at < s->n && part->n_used < WHENS_MAX) {
        part_post(part, part->shard->env, part_go_on);
    }
}

static struct end *read_asked(const uint8_t *body, size_t size, uint32_t *n)
{
    struct reader r = codec_reader(body, size);
    r.bad = codec_get_u8(&r) != FORMAT;
    *n = codec_get_count(&r, ASKED_BYTES, LIMIT_ENDS);
    if (!codec_ok(&r)) {
        return NULL;
    }
    struct end *ends = mem_zalloc(((size_t)*n + 1) * sizeof *ends);
    for (uint32_t i = 0; i < *n; i++) {
        ends[i].id.topic = codec_get_uuid(&r);
        ends[i].id.partition = codec_get_i32(&r);
        ends[i].offset.v = (int64_t)codec_get_u64(&r);
        ends[i].high_watermark.v = ends[i].timestamp_ms = -1;
    }
    return ends;
}

static void serve(void *arg, struct rpc_request *request, node_id from,
                  const uint8_t *body, size_t size)
{
    struct broker *b = arg;
    uint32_t n;
    struct end *ends = read_asked(body, size, &n);
    (void)from;
    if (ends == NULL || !broker_is_open(b)) {
        mem_free(ends);
        rpc_respond(request, ends == NULL ? ERR_INVALID : ERR_NOT_READY, NULL,
                    0);
        return;
    }
    unsigned n_shards = b->options.n_shards;
    struct serving *s = mem_zalloc(sizeof *s + n_shards * sizeof s->parts[0]);
    s->request = request;
    s->broker = b;
    s->ends = ends;
    s->n = n;
    s->n_parts = n_shards;
    for (unsigned i = 0; i < n_shards; i++) {
        s->parts[i].serving = s;
        s->parts[i].shard = b->shards[i];
        part_post(&s->parts[i], b->shards[i]->env, part_go_on);
    }
}

void end_offsets_serve(struct broker_shard *first)
{
    transport_serve(first->transport, RPC_END_OFFSETS, serve, first->broker);
}

/* ---- asking -------------------------------------------------------------- */
/* To one leader, of the ends from `first` on as many as fit. The next ones wait
 * for its answer, so that neither side has them all in one turn. */
struct call {
    struct rpc_call rpc;
    struct broker *broker;
    struct end_offsets_query *asked;
    size_t first, behind;
};

static void call_done(struct end_offsets_query *asked)
{
    if (--asked->n_calls == 0) {
        asked->cb(asked);
    }
}

static void ask(struct broker *b, struct end_offsets_query *asked,
                node_id leader, size_t first);

static void answered(struct rpc_call *rpc, enum err status, const uint8_t *body,
                     size_t size)
{
    struct call *call = rpc->arg;
    struct end_offsets_query *asked = call->asked;
    struct reader r = codec_reader(body, size);
    r.bad = status != ERR_OK || codec_get_u8(&r) != FORMAT;
    uint32_t n = codec_get_count(&r, TOLD_BYTES, LIMIT_ENDS);
    size_t told = (size_t)n * TOLD_BYTES; /* so many are there */
    struct reader logs = codec_reader(r.at + told, r.left - told);
    bool has_logs = logs.left >= (size_t)n * LOG_BYTES;
    const uint8_t *majorities = logs.left >= (size_t)n * (LOG_BYTES + 1)
                                    ? logs.at + (size_t)n * LOG_BYTES
                                    : NULL;
    for (size_t i = call->first; i < call->behind && n > 0 && codec_ok(&r);
         i++) {
        struct end *end = &asked->ends[i];
        if (end->leader == rpc->node) {
            end->high_watermark.v = (int64_t)codec_get_u64(&r);
            end->timestamp_ms = (int64_t)codec_get_u64(&r);
            end->last_term.v = has_logs ? codec_get_u64(&logs) : 0;
            end->last.v = has_logs ? codec_get_u64(&logs) : 0;
            end->majority = majorities == NULL ? MAJORITY_UNKNOWN
                                               : majority_read(*majorities++);
            n--;
        }
    }
    if (status == ERR_OK) {
        ask(call->broker, asked, rpc->node, call->behind);
    }
    mem_free(call);
    call_done(asked);
}

/* Asks `leader` for its ends from `first` on, while there is time. */
static void ask(struct broker *b, struct end_offsets_query *asked,
                node_id leader, size_t first)
{
    struct buffer ends = {0}, body = {0};
    uint32_t n = 0;
    uint64_t now = env_now_ms(b->env);
    size_t i = first;
    for (; now < asked->deadline_ms && i < asked->n && n < LIMIT_ENDS; i++) {
        const struct end *end = &asked->ends[i];
        if (end->leader == leader) {
            codec_put_uuid(&ends, &end->id.topic);
            codec_put_i32(&ends, end->id.partition);
            codec_put_u64(&ends, (uint64_t)end->offset.v);
            n++;
        }
    }
    if (n > 0) {
        struct call *call = mem_zalloc(sizeof *call);
        *call = (struct call){.rpc = {.cb = answered, .arg = call},
                              .broker = b,
                              .asked = asked,
                              .first = first,
                              .behind = i};
        codec_put_u8(&body, FORMAT);
        codec_put_u32(&body, n);
        buffer_append(&body, ends.data, ends.size);
        asked->n_calls++;
        transport_call(b->shards[0]->transport, leader, RPC_END_OFFSETS,
                       body.data, body.size,
                       (uint32_t)(asked->deadline_ms - now), &call->rpc);
    }
    buffer_free(&ends);
    buffer_free(&body);
}

static void none_asked(struct env_deferred *d)
{
    call_done(d->arg);
}

void end_offsets_request(struct broker *b, struct end_offsets_query *asked)
{
    const struct image_broker *const *brokers = NULL;
    int n = image_brokers(b->shards[0]->image, &brokers);
    for (size_t i = 0; i < asked->n; i++) {
        asked->ends[i].high_watermark.v = asked->ends[i].timestamp_ms = -1;
        asked->ends[i].last_term.v = asked->ends[i].last.v = 0;
        asked->ends[i].majority = MAJORITY_UNKNOWN;
    }
    asked->deadline_ms = env_now_ms(b->env) + asked->timeout_ms;
    asked->n_calls = 1; /* ours, until the end of the turn */
    for (int i = 0; i < n; i++) {
        ask(b, asked, brokers[i]->node, 0);
    }
    asked->none = (struct env_deferred){.cb = none_asked, .arg = asked};
    env_defer(b->env, &asked->none);
}
