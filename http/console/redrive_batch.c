/* Reads one batch of dead letters, and performs the steps of
 * client/redrive.h for it. */
#include "http/call/kafka.h"
#include "http/console/redrive_impl.h"

/* A queue that has too many unfinished records rejects a request for a while.
 */
#define THROTTLED_ATTEMPTS_MAX 16

static void next_step(struct rest_call *call);

static struct redrive_record contents_of(const struct batch_record *r)
{
    return (struct redrive_record){
        r->timestamp,
        {r->key, r->key_size > 0 ? r->key_size : 0},
        {r->value, r->value_size > 0 ? r->value_size : 0}};
}

static bool read_failed(struct rest_call *call, const struct rest_read *read)
{
    return rest_failed(call, read->positions->error, WIRE_NULL_STR,
                       "read partition %d of topic %.*s",
                       read->positions->partition, read->topic.n,
                       read->topic.p);
}

/* ---- comparing with the original records --------------------------------- */
/* Reports that the wanted offsets before `offset` have no record. */
static void skip_to(struct redrive_call *c, int64_t offset)
{
    while (c->batch.step == REDRIVE_COMPARE && c->batch.offset < offset) {
        redrive_take_record(&c->batch, NULL, c->log_start);
    }
}

static bool compare(struct rest_call *call, const struct rest_read_record *r)
{
    struct redrive_call *c = call->state;
    const struct redrive_record record = contents_of(&r->record);
    skip_to(c, r->offset);
    while (c->batch.step == REDRIVE_COMPARE && c->batch.offset == r->offset) {
        redrive_take_record(&c->batch, &record, c->log_start);
    }
    return c->batch.step == REDRIVE_COMPARE;
}

static void on_originals(struct rest_call *call);

static void read_originals(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    if (c->batch.step == REDRIVE_COMPARE) {
        c->original.offset = c->batch.offset;
        rest_read_page(call, &c->source, 0, on_originals);
    } else {
        next_step(call);
    }
}

static void on_originals(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    bool beyond_end = c->original.error == KAFKA_OFFSET_OUT_OF_RANGE;
    if (beyond_end || !read_failed(call, &c->source)) {
        beyond_end |= rest_read_is_at_end(&c->source);
        skip_to(c, beyond_end ? INT64_MAX : c->original.offset);
        read_originals(call);
    }
}

static void on_source_open(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    c->log_start = c->original.offset;
    skip_to(c, c->log_start);
    read_originals(call);
}

static void open_source(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    c->original = (struct rest_position){.partition = c->batch.partition,
                                         .offset = REST_EARLIEST};
    c->source = (struct rest_read){.topic = c->batch.request.topic,
                                   .positions = &c->original,
                                   .n_positions = 1,
                                   .lenient = true,
                                   .each = compare};
    rest_read_open(call, &c->source, on_source_open);
}

/* ---- the steps ----------------------------------------------------------- */
static void on_response(struct rest_call *call, const void *response)
{
    const struct redrive_share_group_response *r = response;
    struct redrive_call *c = call->state;
    if (redrive_accepts(r->error_code)) {
        c->attempts = 0;
        redrive_take_response(&c->batch, r);
        next_step(call);
    } else if (r->error_code == KAFKA_THROTTLING_QUOTA_EXCEEDED &&
               c->attempts < THROTTLED_ATTEMPTS_MAX) {
        rest_after(call, rest_backoff_ms(c->attempts++), next_step);
    } else {
        (void)rest_failed(call, r->error_code, r->error_message,
                          "complete the redrive of %s/%d", c->batch.topic,
                          c->batch.partition);
    }
}

static void write_counts(struct json_out *o, struct redrive *batch)
{
    json_out_object(o, NULL);
    json_out_text(o, "topic", batch->topic);
    json_out_int(o, "partition", batch->partition);
    struct redrive_counts counts = redrive_take_counts(batch);
    json_out_int(o, "letters", counts.letters);
    json_out_int(o, "redriven", counts.redriven);
    json_out_int(o, "skipped", counts.skipped);
    json_out_int(o, "gone", counts.gone);
    json_out_int(o, "mismatched", counts.mismatched);
    json_out_end(o);
}

static void next_step(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    if (c->batch.step == REDRIVE_COUNT) {
        write_counts(&call->out, &c->batch);
    }
    if (c->batch.step == REDRIVE_SEND) {
        rest_kafka(call, API_REDRIVE_SHARE_GROUP, 0, &c->batch.request,
                   on_response);
    } else if (c->batch.step == REDRIVE_COMPARE) {
        open_source(call);
    } else {
        c->after_batch(call);
    }
}

/* ---- reading the letters ------------------------------------------------- */
static struct wire_str last_header(const void *arg, const char *name)
{
    const struct batch_record *record = arg;
    const uint8_t *at = record->headers;
    struct wire_str value = WIRE_STR("");
    for (struct record_header h; batch_record_header(record, &at, &h);) {
        if (wire_str_is((struct wire_str){(const char *)h.key, h.key_size},
                        name)) {
            value = h.value_size > 0
                        ? (struct wire_str){(const char *)h.value, h.value_size}
                        : WIRE_STR("");
        }
    }
    return value;
}

static bool add_letter(struct rest_call *call, const struct rest_read_record *r)
{
    struct redrive_call *c = call->state;
    const struct redrive_record letter = contents_of(&r->record);
    if (r->offset >= c->letters_end) {
        return false;
    }
    redrive_add(&c->batch, &letter, last_header, &r->record);
    return !redrive_is_full(&c->batch);
}

static void on_letters(struct rest_call *call)
{
    struct redrive_call *c = call->state;
    struct rest_position *at = c->letters.positions;
    if (!read_failed(call, &c->letters)) {
        at->offset = at->offset < c->letters_end ? at->offset : c->letters_end;
        redrive_begin(&c->batch);
        next_step(call);
    }
}

void console_redrive_batch(struct rest_call *call, struct rest_position *at,
                           int64_t end, rest_step done)
{
    struct redrive_call *c = call->state;
    c->letters = (struct rest_read){.topic = c->positions.topic,
                                    .topic_id = c->positions.topic_id,
                                    .positions = at,
                                    .n_positions = 1,
                                    .each = add_letter};
    c->letters_end = end;
    c->after_batch = done;
    rest_read_page(call, &c->letters, 0, on_letters);
}
