#include "partition/batch_validate.h"

#include <utlist.h>

#include "base/assert.h"
#include "base/env/env_clock.h"
#include "base/env/env_thread.h"
#include "base/feature_level.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

/* ---- topic settings ------------------------------------------------------ */
static enum batch_codec codec_of(const struct partition_produce *req)
{
    return (enum batch_codec)batch_codec_claimed(req->batch, req->size);
}

/* Whether the batch must be recompressed: the topic has another codec, or the
 * batch has linked LZ4 blocks, which some clients cannot read. */
static bool needs_recompression(const struct partition_produce *req,
                                enum batch_codec codec)
{
    return (req->packs && req->codec != codec) ||
           (codec == CODEC_LZ4 &&
            compress_is_linked(codec, req->batch + BATCH_HEADER_SIZE,
                               req->size - BATCH_HEADER_SIZE));
}

/* Whether the batch has its verdict, and needs no recompression. */
static bool is_complete(const struct partition_produce *req)
{
    return req->validated && (req->verdict.error != KAFKA_NONE ||
                              !needs_recompression(req, codec_of(req)));
}

/* After a jump of all clocks, such as a resume from suspension, producers are
 * ahead of the cluster time until the broker has noticed the jump. So the limit
 * counts from the machine's clock if that is later. */
static int64_t after_max_ms(const struct partition *p, int64_t now_ms)
{
    int64_t limit = p->config.timestamp_after_max_ms;
    int64_t lead = env_machine_ms(p->env) - now_ms;
    return lead > CLOCK_TOLERANCE_MS && limit <= INT64_MAX - lead ? limit + lead
                                                                  : limit;
}

static struct batch_limits limits_of(struct partition *p,
                                     const struct partition_produce *req)
{
    const struct partition_config *c = &p->config;
    int64_t now_ms = env_wall_ms(p->env);
    return (struct batch_limits){
        .max_message_bytes = c->max_message_bytes,
        .segment_bytes = c->segment_bytes,
        .needs_keys = c->cleanup_compact,
        .append_time = c->timestamp_type == TIMESTAMP_APPEND,
        .timestamp_before_max_ms = c->timestamp_before_max_ms,
        .timestamp_after_max_ms = after_max_ms(p, now_ms),
        .now_ms = now_ms,
        .api_version = req->api_version,
        .transactions = group_level(p->group) >= LEVEL_TRANSACTIONS,
        .own = req->own,
        .conditions = conditions_rules(p, req),
    };
}

/* ---- on the shard's thread ----------------------------------------------- */
/* Bytes that the shard may still decompress in this millisecond of loop
 * time. */
static size_t inline_budget(struct partition_shard *shard)
{
    uint64_t now_ms = env_now_ms(shard->options.env);
    if (shard->validation.budget_ms != now_ms) {
        shard->validation.budget_ms = now_ms;
        shard->validation.checked_bytes = 0;
    }
    return shard->validation.checked_bytes < LIMIT_CHECK_TURN_BYTES
               ? LIMIT_CHECK_TURN_BYTES - shard->validation.checked_bytes
               : 0;
}

/* Validates the batch on the shard's thread. Returns false if a worker must
 * validate it instead. */
static bool validate_inline(struct partition *p, struct partition_produce *req)
{
    struct partition_shard *shard = p->shard;
    enum batch_codec codec = codec_of(req);
    size_t plain_max = LIMIT_BATCH_CHECKED;
    if (codec != CODEC_NONE) {
        plain_max = inline_budget(shard);
        if (req->size > plain_max / 2) {
            return false;
        }
    }
    bool decided =
        batch_validate(req->batch, req->size, &req->limits, plain_max,
                       &shard->validation.window, &req->verdict);
    shard->validation.checked_bytes += req->verdict.plain_bytes;
    return decided;
}

/* ---- on a worker --------------------------------------------------------- */
static void reject_recompressed(struct partition_produce *req,
                                const char *message)
{
    req->verdict.error = KAFKA_MESSAGE_TOO_LARGE;
    req->verdict.message = message;
    buffer_free(&req->packed);
}

static void recompress(struct partition_produce *req)
{
    enum batch_codec codec = codec_of(req);
    int level = compress_level(codec);
    if (req->packs) {
        codec = req->codec;
        level = req->codec_level;
    }
    enum err status =
        batch_repack(req->batch, req->size, codec, level, &req->packed);
    if (status != ERR_OK) {
        reject_recompressed(
            req,
            "The decompressed records are too large to recompress with the "
            "topic's compression.type; send smaller batches");
    } else if (req->packed.size > (size_t)req->limits.max_message_bytes ||
               req->packed.size > (size_t)req->limits.segment_bytes) {
        reject_recompressed(
            req,
            "After recompression with the topic's compression.type, the record "
            "batch is larger than max.message.bytes or segment.bytes; send "
            "smaller batches");
    }
}

static void validate_up_to(struct partition_produce *req, size_t plain_max)
{
    struct buffer window = {0};
    req->validated = batch_validate(req->batch, req->size, &req->limits,
                                    plain_max, &window, &req->verdict);
    buffer_free(&window);
}

static void probe_run(struct env_work *work)
{
    validate_up_to(work->arg, LIMIT_SHORT_JOB_BYTES);
}

static void validate_run(struct env_work *work)
{
    struct partition_produce *req = work->arg;
    if (!req->validated) {
        validate_up_to(req, LIMIT_BATCH_CHECKED);
    }
    /* LIMIT_BATCH_CHECKED is the highest limit, so the verdict is final. */
    ASSERT(req->validated);
    if (!is_complete(req)) {
        recompress(req);
    }
}

/* ---- lanes --------------------------------------------------------------- */
/* Passes the validated batches to produce_checked, in order of arrival. */
static void queue_drain(struct partition *p)
{
    while (!list_empty(&p->validation.queue)) {
        struct partition_produce *req =
            LINK_OF(struct partition_produce, link, p->validation.queue.next);
        if (!req->checked) {
            return;
        }
        link_remove(&req->link);
        produce_checked(p, req);
    }
}

static enum lane_kind lane_of(const struct partition_produce *req)
{
    if (!needs_recompression(req, codec_of(req))) {
        return LANE_LONG_CHECK;
    }
    bool slow = req->packs && (req->codec == CODEC_GZIP ||
                               req->codec_level > compress_level(req->codec));
    size_t most = slow ? LIMIT_SHORT_JOB_SLOW_BYTES : LIMIT_SHORT_JOB_BYTES;
    return req->validated && req->size <= most &&
                   req->verdict.plain_bytes <= most
               ? LANE_SHORT_PACK
               : LANE_LONG_PACK;
}

/* Queues the partition in the lane of its first waiting batch, once that is
 * known. */
static void lane_join(struct partition *p)
{
    struct validation *own = &p->validation;
    if (own->lane == NULL && own->waiting != NULL && !own->waiting->probing) {
        own->lane = &p->shard->validation.lanes[lane_of(own->waiting)];
        DL_APPEND(own->lane->turns, own);
    }
}

static void stop_waiting(struct partition_produce *req)
{
    struct validation *own = &req->partition->validation;
    if (own->waiting == req && own->lane != NULL) {
        DL_DELETE(own->lane->turns, own);
        own->lane = NULL;
    }
    DL_DELETE2(own->waiting, req, pack_prev, pack_next);
    req->pack_prev = NULL;
    lane_join(req->partition);
}

static void validate_done(struct env_work *work);

static void submit(struct partition_produce *req,
                   void (*run)(struct env_work *work))
{
    partition_read_work(req->partition->env, &req->work, run, validate_done,
                        req);
}

/* Starts the batch whose turn it is, if workers and memory allow. */
static bool lane_start(struct shard_validation *v, enum lane_kind kind)
{
    struct validation_lane *lane = &v->lanes[kind];
    if (lane->turns == NULL || lane->n_running == LIMIT_PACKING ||
        (kind != LANE_LONG_CHECK && v->packed_bytes >= LIMIT_PACKED_BYTES)) {
        return false;
    }
    struct partition_produce *req = lane->turns->waiting;
    stop_waiting(req);
    req->lane = lane;
    lane->n_running++;
    req->work = (struct env_work){
        .run = validate_run, .done = validate_done, .arg = req};
    if (kind == LANE_SHORT_PACK) {
        env_read_submit(req->partition->env, &req->work);
    } else {
        env_long_submit(req->partition->env, &req->work);
    }
    return true;
}

static void lanes_start(struct shard_validation *v)
{
    for (bool started = true; started;) {
        started = false;
        for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) {
            started |= lane_start(v, kind);
        }
    }
}

static void validate_skip(struct env_work *work)
{
    (void)work;
}

static void validate_done(struct env_work *work)
{
    struct partition_produce *req = work->arg;
    struct partition *p = req->partition;
    ASSERT(req->on_worker && !req->checked && req->pack_prev == NULL);
    req->checked = true;
    req->on_worker = false;
    struct shard_validation *v = &p->shard->validation;
    v->packed_bytes += req->packed.capacity;
    if (req->lane != NULL) {
        req->lane->n_running--;
    }
    queue_drain(p);
    lanes_start(v);
    partition_unref(p);
}

/* Replaces the verdict of an incomplete validation. */
static void fail_withdrawn(struct partition_produce *req)
{
    req->verdict.error = KAFKA_NOT_LEADER_OR_FOLLOWER;
    req->verdict.message = NULL;
}

static void probe_done(struct env_work *work)
{
    struct partition_produce *req = work->arg;
    struct partition *p = req->partition;
    bool withdrawn = req->pack_prev == NULL;
    req->probing = false;
    if (withdrawn && !is_complete(req)) {
        fail_withdrawn(req);
    } else if (!is_complete(req)) {
        lane_join(p);
        lanes_start(&p->shard->validation);
        return;
    } else if (!withdrawn) {
        stop_waiting(req);
    }
    validate_done(work);
}

/* ---- public interface ---------------------------------------------------- */
void validate_begin(struct partition *p, struct partition_produce *req)
{
    ASSERT(!req->keeps && req->link.next == NULL);
    req->limits = limits_of(p, req);
    req->packs = p->config.packs;
    req->codec = p->config.codec;
    req->codec_level = p->config.codec_level;
    req->validated = validate_inline(p, req);
    req->checked = is_complete(req);
    if (req->checked && list_empty(&p->validation.queue)) {
        produce_checked(p, req);
        return;
    }
    req->keeps = true;
    link_add(&p->validation.queue, &req->link);
    if (req->checked) {
        return;
    }
    req->on_worker = true;
    partition_ref(p);
    /* A coordinator's write never waits, because the batches that hold the
     * memory may be waiting for that coordinator. */
    if (req->own) {
        submit(req, validate_run);
        return;
    }
    DL_APPEND2(p->validation.waiting, req, pack_prev, pack_next);
    if (!req->validated && req->size <= LIMIT_SHORT_JOB_BYTES) {
        req->probing = true;
        partition_read_work(p->env, &req->work, probe_run, probe_done, req);
        return;
    }
    lane_join(p);
    lanes_start(&p->shard->validation);
}

static void withdraw(struct partition_produce *req)
{
    stop_waiting(req);
    if (!req->probing) {
        fail_withdrawn(req);
        submit(req, validate_skip);
    }
}

void validate_withdraw(struct partition_produce *req)
{
    if (req->pack_prev != NULL) {
        withdraw(req);
        lanes_start(&req->partition->shard->validation);
    }
}

void validate_fail_waiting(struct partition *p)
{
    while (p->validation.waiting != NULL) {
        withdraw(p->validation.waiting);
    }
}

void validate_release(struct partition_produce *req)
{
    struct partition_shard *shard = req->partition->shard;
    ASSERT(shard->validation.packed_bytes >= req->packed.capacity);
    shard->validation.packed_bytes -= req->packed.capacity;
    buffer_free(&req->packed);
    mem_free(req->verdict.conditions);
    req->verdict.conditions = NULL;
    lanes_start(&shard->validation);
}

void validate_init(struct partition *p)
{
    link_init(&p->validation.queue);
}

void validate_free_shard(struct partition_shard *shard)
{
    ASSERT(shard->validation.packed_bytes == 0);
    for (enum lane_kind kind = 0; kind < LANE_KINDS; kind++) {
        ASSERT(shard->validation.lanes[kind].turns == NULL);
        ASSERT(shard->validation.lanes[kind].n_running == 0);
    }
    buffer_free(&shard->validation.window);
}

void validate_check(const struct partition *p)
{
    ASSERT(list_empty(&p->validation.queue) ||
           LINK_OF(struct partition_produce, link, p->validation.queue.next)
               ->on_worker);
    ASSERT((p->validation.lane != NULL) ==
           (p->validation.waiting != NULL && !p->validation.waiting->probing));
}
