/* Determines the start offsets of a read. */
#include <stdlib.h>

#include "base/feature_level.h"
#include "base/mem.h"
#include "broker/shard/shard.h"
#include "http/call/kafka.h"
#include "http/limits.h"
#include "http/records/cursor.h"
#include "http/records/read_impl.h"
#include "http/records/topic.h"
#include "schema/list_offsets.h"
#include "schema/offset_for_leader_epoch.h"

static bool fail_too_many(struct rest_call *call)
{
    rest_fail(call, HTTP_BAD_REQUEST,
              "A request can read at most %d partitions. Select some, as in "
              "partitions=0-%d.",
              LIMIT_REST_PARTITIONS, LIMIT_REST_PARTITIONS - 1);
    return false;
}

/* ---- the query ----------------------------------------------------------- */
static bool read_number(struct http_text text, int64_t min, int64_t max,
                        int64_t *out)
{
    return decimal_read(text.p, text.n, min, max, out);
}

/* Parses a partition range: FIRST[-LAST][:OFFSET]. */
static bool read_range(struct http_text item, int64_t range[2], int64_t *offset)
{
    size_t size = item.n;
    struct http_text last = http_text_take(&item, ':');
    size_t range_size = last.n;
    struct http_text first = http_text_take(&last, '-');
    return read_number(first, 0, INT32_MAX, &range[0]) &&
           read_number(first.n == range_size ? first : last, range[0],
                       INT32_MAX, &range[1]) &&
           (range_size == size || read_number(item, 0, INT64_MAX, offset));
}

static bool read_partitions(struct rest_call *call, struct rest_read *read,
                            struct http_text list)
{
    bool valid = list.n > 0 && list.p[list.n - 1] != ',';
    read->positions =
        REST_NEW(call, struct rest_position, LIMIT_REST_PARTITIONS);
    while (valid && list.n > 0) {
        int64_t range[2] = {0}, offset = read->start;
        valid = read_range(http_text_take(&list, ','), range, &offset);
        for (int64_t p = range[0]; valid && p <= range[1]; p++) {
            if (read->n_positions == LIMIT_REST_PARTITIONS) {
                return fail_too_many(call);
            }
            read->positions[read->n_positions++] = (struct rest_position){
                .partition = (int32_t)p, .offset = offset};
        }
    }
    qsort(read->positions, (size_t)read->n_positions, sizeof *read->positions,
          rest_partition_order);
    for (int32_t i = 1; valid && i < read->n_positions; i++) {
        valid =
            read->positions[i].partition != read->positions[i - 1].partition;
    }
    if (!valid) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The parameter `partitions` must list each partition once, "
                  "as in 0,4-7, or with offsets, as in 0:15,1:20.");
    }
    return valid;
}

static bool read_start(struct rest_call *call, struct rest_read *read)
{
    struct wire_str from = rest_query(call, "from");
    int64_t time_ms = -1, last = -1;
    read->start = wire_str_is(from, "latest") ? REST_LATEST : REST_EARLIEST;
    if (from.n >= 0 && choice_index(from, "earliest|latest") < 0 &&
        !decimal_read(from.p, (size_t)from.n, 0, INT64_MAX, &read->start)) {
        rest_fail(
            call, HTTP_BAD_REQUEST,
            "The parameter `from` must be earliest, latest or an offset.");
        return false;
    }
    if (!rest_query_int(call, "timestamp", 0, INT64_MAX, &time_ms) ||
        !rest_query_int(call, "last", 0, INT64_MAX, &last)) {
        return false;
    }
    if (time_ms >= 0) {
        read->start = REST_AT_TIME;
        read->time_ms = time_ms;
    } else if (last >= 0) {
        read->start = REST_LATEST;
        read->last = last;
    }
    return true;
}

bool rest_read_from_cursor(struct rest_call *call, struct rest_read *read,
                           struct wire_str cursor)
{
    /* Partitions that are newer than the cursor are read from their
     * beginning. */
    read->start = 0;
    if (!cursor_read(cursor, &call->arena, read)) {
        rest_fail(call, HTTP_BAD_REQUEST,
                  "The cursor is not valid. Pass the cursor of an earlier page "
                  "unchanged.");
        return false;
    }
    return true;
}

bool rest_read_select(struct rest_call *call, struct rest_read *read)
{
    struct wire_str partitions = rest_query(call, "partitions");
    int isolation = 0;
    if (!rest_query_choice(call, "isolation", "read_committed|read_uncommitted",
                           &isolation)) {
        return false;
    }
    read->uncommitted = isolation == 1;
    read->all_partitions = partitions.n < 0;
    return read->all_partitions ||
           read_partitions(
               call, read,
               (struct http_text){partitions.p, (size_t)partitions.n});
}

bool rest_read_from_query(struct rest_call *call, struct rest_read *read)
{
    struct http_text event =
        http_request_field(&call->request, "last-event-id");
    struct wire_str cursor = event.n > 0
                                 ? (struct wire_str){event.p, (int32_t)event.n}
                                 : rest_query(call, "cursor");
    return read_start(call, read) && rest_read_select(call, read) &&
           (cursor.n <= 0 || rest_read_from_cursor(call, read, cursor));
}

/* ---- offsets ------------------------------------------------------------- */
bool reading_add_partitions(struct rest_call *call, int32_t count,
                            int64_t start)
{
    struct rest_read *read = call_of(call)->reading->read;
    if (count <= read->n_positions) {
        return true;
    }
    if (count > LIMIT_REST_PARTITIONS) {
        return fail_too_many(call);
    }
    struct rest_position *all = REST_NEW(call, struct rest_position, count);
    for (int32_t i = 0; i < count; i++) {
        const struct rest_position *known = rest_read_position(read, i);
        all[i] = known != NULL
                     ? *known
                     : (struct rest_position){
                           .partition = i, .offset = start, .end = -1};
    }
    read->positions = all;
    read->n_positions = count;
    return true;
}

/* Whether the read started at REST_LATEST while the partition was unavailable,
 * so that its end offset at that time must be reconstructed. There are two
 * upper bounds: the end of that time's leader epoch, and the first later
 * timestamp. Both are needed, because producers buffer records during an
 * outage, and an unreachable leader may have kept its epoch. */
static bool is_deferred_end(const struct reading *g,
                            const struct rest_position *p)
{
    return p->offset == REST_LATEST && !g->opening;
}

/* The timestamp for the partition's next ListOffsets. The end offset is
 * requested first. A search by time that finds nothing falls back to that
 * offset, and so cannot miss a record that arrives between the two requests. */
static int64_t next_question(const struct reading *g,
                             const struct rest_position *p)
{
    const struct lookback *l = &g->lookbacks[p - g->read->positions];
    if (p->offset != REST_EARLIEST && !l->has_end) {
        return REST_LATEST;
    }
    bool by_time = p->offset == REST_AT_TIME || is_deferred_end(g, p);
    return by_time && !l->has_time ? g->read->time_ms : REST_EARLIEST;
}

static void take_offset(struct reading *g, struct rest_position *p,
                        int64_t offset)
{
    struct lookback *l = &g->lookbacks[p - g->read->positions];
    int64_t last = g->read->last;
    if (next_question(g, p) != REST_EARLIEST) {
        l->has_time = l->has_end;
        l->has_end = true;
        if (offset >= 0 && (!l->has_epoch_end || offset < l->window_end)) {
            l->window_end = offset;
        }
        if (last == 0 && next_question(g, p) == REST_EARLIEST) {
            p->offset = l->window_end;
        }
    } else if (l->has_end && l->window_end - last > offset) {
        p->offset = l->at = l->window_end - last;
        l->log_start = offset;
        l->missing = last;
        l->active = true;
    } else {
        p->offset = offset;
    }
}

static int32_t count_unresolved(const struct rest_read *read)
{
    int32_t n = 0;
    for (int32_t i = 0; i < read->n_positions; i++) {
        n += read->positions[i].offset < 0;
    }
    return n;
}

/* Whether the read may proceed with unresolved start offsets. A new read first
 * waits for an election, and needs at least one available partition. It also
 * needs LEVEL_RECOVERY, because older releases cannot parse the resulting
 * cursor. */
static bool may_defer(const struct rest_call *call, const struct reading *g)
{
    return !g->opening || (!g->read->needs_all &&
                           env_now_ms(call->shard->env) - g->begun_ms >=
                               LIMIT_REST_PARTIAL_MS &&
                           count_unresolved(g->read) < g->read->n_positions &&
                           image_level(call->shard->image) >= LEVEL_RECOVERY);
}

static void list_offsets(struct rest_call *call);

static void on_offsets(struct rest_call *call, const void *response)
{
    const struct list_offsets_response *r = response;
    struct reading *g = call_of(call)->reading;
    const struct rest_position *unavailable = NULL;
    bool progress = false;
    if (!rest_has_one(call, r->n_topics)) {
        return;
    }
    for (int32_t i = 0; i < r->topics->n_partitions; i++) {
        const struct list_offsets_response_partition *result =
            &r->topics->partitions[i];
        struct rest_position *p =
            rest_read_position(g->read, result->partition_index);
        if (p == NULL) {
            continue;
        }
        if (rest_topic_may_recover(call, &g->read->topic_id,
                                   result->error_code)) {
            p->error = rest_as_retriable(result->error_code);
            unavailable = p;
        } else if (reading_failed(call, result->error_code, p->partition)) {
            return;
        } else {
            take_offset(g, p, result->offset);
            progress = true;
        }
    }
    if (progress || unavailable == NULL) {
        rest_after(call, 0, list_offsets);
    } else if (may_defer(call, g)) {
        reading_look_back(call);
    } else if (env_now_ms(call->shard->env) - g->begun_ms <
               LIMIT_REST_TIMEOUT_MS) {
        rest_after(call, rest_backoff_ms(g->attempts++), list_offsets);
    } else {
        (void)reading_failed(call, unavailable->error, unavailable->partition);
    }
}

static void list_offsets(struct rest_call *call)
{
    struct reading *g = call_of(call)->reading;
    const struct rest_read *read = g->read;
    arena_free(&g->round);
    struct list_offsets_request_topic topic = {
        .name = read->topic,
        .partitions = arena_array(&g->round, (size_t)read->n_positions,
                                  sizeof *topic.partitions)};

    for (int32_t i = 0; i < read->n_positions; i++) {
        const struct rest_position *p = &read->positions[i];
        if (p->offset < 0 &&
            (!is_deferred_end(g, p) || g->lookbacks[i].has_epoch_end)) {
            topic.partitions[topic.n_partitions++] =
                (struct list_offsets_request_partition){
                    .partition_index = p->partition,
                    .current_leader_epoch = -1,
                    .timestamp = next_question(g, p)};
        }
    }
    if (topic.n_partitions == 0) {
        reading_look_back(call);
        return;
    }
    reading_list_offsets(call, &topic, on_offsets);
}

static void on_epoch_ends(struct rest_call *call, const void *response)
{
    const struct offset_for_leader_epoch_response *r = response;
    struct reading *g = call_of(call)->reading;
    if (!rest_has_one(call, r->n_topics)) {
        return;
    }
    for (int32_t i = 0; i < r->topics->n_partitions; i++) {
        const struct offset_for_leader_epoch_response_partition *result =
            &r->topics->partitions[i];
        struct rest_position *p =
            rest_read_position(g->read, result->partition);
        if (p == NULL) {
            continue;
        }
        if (rest_topic_may_recover(call, &g->read->topic_id,
                                   result->error_code)) {
            p->error = rest_as_retriable(result->error_code);
        } else if (reading_failed(call, result->error_code, p->partition)) {
            return;
        } else {
            struct lookback *l = &g->lookbacks[p - g->read->positions];
            l->has_epoch_end = true;
            l->window_end =
                result->end_offset >= 0 ? result->end_offset : INT64_MAX;
        }
    }
    rest_after(call, 0, list_offsets);
}

static void list_epoch_ends(struct rest_call *call, struct reading *g)
{
    const struct rest_read *read = g->read;
    struct offset_for_leader_epoch_request_topic topic = {
        .topic = read->topic,
        .partitions = arena_array(&g->round, (size_t)read->n_positions,
                                  sizeof *topic.partitions)};
    const struct offset_for_leader_epoch_request in = {
        .replica_id = -1, .topics = &topic, .n_topics = 1};
    for (int32_t i = 0; i < read->n_positions; i++) {
        const struct rest_position *p = &read->positions[i];
        if (is_deferred_end(g, p)) {
            topic.partitions[topic.n_partitions++] =
                (struct offset_for_leader_epoch_request_partition){
                    .partition = p->partition,
                    .current_leader_epoch = -1,
                    .leader_epoch = p->leader_epoch};
        }
    }
    if (topic.n_partitions == 0) {
        list_offsets(call);
        return;
    }
    rest_kafka_with(call, &(struct rest_kafka_options){
                              .api_key = API_OFFSET_FOR_LEADER_EPOCH,
                              .version = 4,
                              .request = &in,
                              .done = on_epoch_ends,
                              .retry_ms = REST_NO_RETRY,
                              .arena = &g->round});
}

static void resolve(struct rest_call *call, bool opening, rest_step next)
{
    struct reading *g = call_of(call)->reading;
    if (count_unresolved(g->read) == 0) {
        next(call);
        return;
    }
    mem_free(g->lookbacks);
    g->lookbacks =
        mem_zalloc((size_t)g->read->n_positions * sizeof *g->lookbacks);
    g->lookback_bytes = 0;
    g->opening = opening;
    g->resolved = next;
    list_epoch_ends(call, g);
}

void reading_resolve(struct rest_call *call, rest_step next)
{
    resolve(call, false, next);
}

void reading_list_offsets(struct rest_call *call,
                          struct list_offsets_request_topic *topic,
                          rest_kafka_done done)
{
    struct reading *g = call_of(call)->reading;
    struct list_offsets_request in = {
        .replica_id = -1,
        .isolation_level = (int8_t)!g->read->uncommitted,
        .topics = topic,
        .n_topics = 1};
    rest_kafka_with(call,
                    &(struct rest_kafka_options){.api_key = API_LIST_OFFSETS,
                                                 .version = 7,
                                                 .request = &in,
                                                 .done = done,
                                                 .retry_ms = REST_NO_RETRY,
                                                 .arena = &g->round});
}

/* Saves the leader epochs and the time at the start of the read (see
 * is_deferred_end). */
static void note_start(struct rest_call *call, struct rest_read *read,
                       const struct metadata_response_topic *topic)
{
    for (int32_t i = 0; i < topic->n_partitions; i++) {
        struct rest_position *p =
            rest_read_position(read, topic->partitions[i].partition_index);
        if (p != NULL) {
            p->leader_epoch = topic->partitions[i].leader_epoch;
        }
    }
    if (read->start == REST_LATEST) {
        read->time_ms = env_wall_ms(call->shard->env);
    }
}

static void on_topic(struct rest_call *call,
                     const struct metadata_response_topic *topic)
{
    struct rest_read *read = call_of(call)->reading->read;
    if (rest_failed(call, topic->error_code, WIRE_NULL_STR, "read topic %.*s",
                    read->topic.n, read->topic.p)) {
        return;
    }
    /* Accept unknown partitions in a resumed read, because the cursor may come
     * from a broker with newer metadata. */
    bool resumed = !uuid_is_zero(&read->topic_id);
    read->topic_id = topic->topic_id;
    for (int32_t i = 0; i < read->n_positions; i++) {
        struct rest_position *p = &read->positions[i];
        p->end = -1;
        if (!resumed && p->partition >= topic->n_partitions) {
            (void)reading_failed(call, KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                 p->partition);
            return;
        }
    }
    if (read->all_partitions &&
        !reading_add_partitions(call, topic->n_partitions, read->start)) {
        return;
    }
    rest_step done = call_of(call)->reading->done;
    if (resumed) {
        done(call);
    } else {
        note_start(call, read, topic);
        resolve(call, true, done);
    }
}

void rest_read_open(struct rest_call *call, struct rest_read *read,
                    rest_step done)
{
    (void)reading_begin(call, read, done);
    struct rest_topic_lookup lookup = {
        .name = read->topic, .id = read->topic_id, .done = on_topic};
    if (read->n_positions > 0) {
        lookup.partition = read->positions[read->n_positions - 1].partition;
    }
    rest_topic_find(call, &lookup);
}
