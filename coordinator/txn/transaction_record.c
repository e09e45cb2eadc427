#include "coordinator/txn/transaction_record.h"

#include <string.h>

#include "base/assert.h"
#include "coordinator/txn/limits.h"
#include "schema/transaction_state.h"

#define VALUE_VERSION 1
/* The transaction version of clients that get a new epoch after each
 * transaction. */
#define VERSION_BUMPS 2
/* Upper bounds on the bytes of a record's framing and key without the id, of a
 * value without topics, and of a topic without its name and partitions. */
#define RECORD_BYTES 32
#define VALUE_BYTES 96
#define TOPIC_BYTES 8

static bool text_same(struct wire_str a, struct wire_str b)
{
    return a.n == b.n && (a.n <= 0 || memcmp(a.p, b.p, (size_t)a.n) == 0);
}

static void put_partitions(struct arena *a, const struct transaction_record *r,
                           struct transaction_log_value *v)
{
    size_t n = (size_t)r->n_partitions;
    int32_t *ids = arena_array(a, n, sizeof *ids);
    v->transaction_partitions =
        arena_array(a, n, sizeof *v->transaction_partitions);
    v->n_transaction_partitions = 0;
    for (size_t i = 0; i < n; i++) {
        struct transaction_log_value_transaction_partition *topic =
            &v->transaction_partitions[v->n_transaction_partitions];
        ids[i] = r->partitions[i].partition;
        if (i > 0 &&
            text_same(r->partitions[i - 1].topic, r->partitions[i].topic)) {
            topic[-1].n_partition_ids++;
            continue;
        }
        topic->topic = r->partitions[i].topic;
        topic->partition_ids = &ids[i];
        topic->n_partition_ids = 1;
        v->n_transaction_partitions++;
    }
}

static struct wire_bytes written(struct arena *a, struct wire_writer *w)
{
    uint8_t *out = arena_alloc(a, w->size);
    struct wire_bytes b = {.p = out, .n = (int32_t)w->size};
    wire_writer_copy(w, out);
    wire_writer_free(w);
    return b;
}

struct wire_bytes transaction_record_key(struct arena *a, struct wire_str id)
{
    const struct transaction_log_key k = {.transactional_id = id};
    struct wire_writer w;
    wire_writer_init(&w, 0);
    wire_write_i16(&w, TRANSACTION_LOG_KEY_TYPE);
    transaction_log_key_encode(&w, &k, 0);
    return written(a, &w);
}

static struct wire_bytes addition_key(struct arena *a,
                                      const struct transaction_record *r)
{
    const struct transaction_addition_key k = {.transactional_id = r->id,
                                               .number = r->addition};
    struct wire_writer w;
    wire_writer_init(&w, 0);
    wire_write_i16(&w, TRANSACTION_ADDITION_KEY_TYPE);
    transaction_addition_key_encode(&w, &k, 0);
    return written(a, &w);
}

size_t transaction_tombstone_bytes(struct wire_str id)
{
    return RECORD_BYTES + (size_t)id.n;
}

size_t transaction_record_bytes(struct wire_str id,
                                const struct partition_set *partitions)
{
    return BATCH_HEADER_SIZE + RECORD_BYTES + (size_t)id.n + VALUE_BYTES +
           (size_t)partitions->n_topics * TOPIC_BYTES + partitions->name_bytes +
           (size_t)partitions->n * sizeof(int32_t);
}

void transaction_record_add(struct batch_builder *b, int64_t now_ms,
                            const struct transaction_record *r)
{
    const struct transaction_state *s = &r->state;
    struct wire_writer w;
    struct arena a;
    struct transaction_log_value v;
    arena_init(&a, 0);
    struct wire_bytes key = r->addition > 0 ? addition_key(&a, r)
                                            : transaction_record_key(&a, r->id);
    struct wire_bytes value = {.n = -1};
    ASSERT(r->id.n > 0);
    if (!r->tombstone) { /* assert what read_value will require of the record */
        ASSERT(s->producer.id >= 0 && s->producer.epoch >= 0);
        ASSERT(r->n_partitions <= LIMIT_TRANSACTION_PARTITIONS);
        transaction_log_value_init(&v);
        v.producer_id = s->producer.id;
        v.producer_epoch = s->producer.epoch;
        v.previous_producer_id =
            s->before.id >= 0 && s->before.id != s->producer.id ? s->before.id
                                                                : -1;
        v.next_producer_id = s->next_producer_id;
        v.transaction_timeout_ms = s->timeout_ms;
        v.transaction_status = (int8_t)s->phase;
        v.transaction_last_update_timestamp_ms = s->updated_ms;
        v.transaction_start_timestamp_ms = s->started_ms;
        v.client_transaction_version = s->bumps ? VERSION_BUMPS : 0;
        put_partitions(&a, r, &v);
        wire_writer_init(&w, 0);
        wire_write_i16(&w, VALUE_VERSION);
        transaction_log_value_encode(&w, &v, VALUE_VERSION);
        value = written(&a, &w);
    }
    batch_builder_add(b, now_ms, key.p, key.n, value.p, value.n, NULL, 0);
    arena_free(&a);
}

/* Derives the producer id and epoch that may have sent the last EndTxn, because
 * the record does not store them. */
static struct producer_identity previous_identity(
    const struct transaction_log_value *v)
{
    struct producer_identity none = {-1, -1};
    if (v->client_transaction_version < VERSION_BUMPS ||
        v->transaction_status <= TRANSACTION_ONGOING) {
        return none;
    }
    if (v->previous_producer_id >= 0) {
        return (struct producer_identity){v->previous_producer_id,
                                          TRANSACTION_EPOCH_LAST};
    }
    return v->producer_epoch == 0
               ? none
               : (struct producer_identity){v->producer_id,
                                            (int16_t)(v->producer_epoch - 1)};
}

static enum err get_partitions(struct arena *a,
                               const struct transaction_log_value *v,
                               struct transaction_record *out)
{
    size_t n = 0;
    for (int32_t t = 0; t < v->n_transaction_partitions; t++) {
        n += (size_t)v->transaction_partitions[t].n_partition_ids;
    }
    if (n > LIMIT_TRANSACTION_PARTITIONS) {
        return ERR_CORRUPT;
    }
    struct transaction_partition *to = arena_array(a, n, sizeof *to);
    out->partitions = to;
    out->n_partitions = (int)n;
    for (int32_t t = 0; t < v->n_transaction_partitions; t++) {
        const struct transaction_log_value_transaction_partition *topic =
            &v->transaction_partitions[t];
        for (int32_t i = 0; i < topic->n_partition_ids; i++) {
            *to++ = (struct transaction_partition){topic->topic,
                                                   topic->partition_ids[i]};
        }
    }
    return ERR_OK;
}

static enum err read_value(const struct batch_record *from, struct arena *a,
                           struct transaction_record *out)
{
    struct wire_reader r;
    struct transaction_log_value v;
    wire_reader_init(&r, from->value, (size_t)from->value_size);
    int16_t version = wire_read_i16(&r);
    if (r.err != ERR_OK || version < 0) {
        return ERR_CORRUPT;
    }
    /* Decode a newer version as VALUE_VERSION: newer versions only add tagged
     * fields. */
    transaction_log_value_decode(
        &r, version > VALUE_VERSION ? VALUE_VERSION : version, a, &v);
    if (r.err != ERR_OK || v.transaction_status < 0 ||
        v.transaction_status >= TRANSACTION_PHASES || v.producer_id < 0 ||
        v.producer_epoch < 0 ||
        (v.transaction_status == TRANSACTION_ONGOING &&
         v.producer_epoch > TRANSACTION_EPOCH_LAST)) {
        return ERR_CORRUPT;
    }
    out->state = (struct transaction_state){
        .phase = (enum transaction_phase)v.transaction_status,
        .producer = {v.producer_id, v.producer_epoch},
        .before = previous_identity(&v),
        .next_producer_id = v.next_producer_id,
        .bumps = v.client_transaction_version >= VERSION_BUMPS,
        .timeout_ms = v.transaction_timeout_ms,
        .started_ms = v.transaction_start_timestamp_ms,
        .updated_ms = v.transaction_last_update_timestamp_ms,
    };
    return get_partitions(a, &v, out);
}

static enum err read_key(const struct batch_record *from, struct arena *a,
                         struct transaction_record *out)
{
    struct wire_reader r;
    wire_reader_init(&r, from->key, (size_t)from->key_size);
    int16_t type = wire_read_i16(&r);
    if (type == TRANSACTION_LOG_KEY_TYPE) {
        struct transaction_log_key k;
        transaction_log_key_decode(&r, 0, a, &k);
        out->id = k.transactional_id;
        return r.err == ERR_OK ? ERR_OK : ERR_CORRUPT;
    }
    if (type == TRANSACTION_ADDITION_KEY_TYPE) {
        struct transaction_addition_key k;
        transaction_addition_key_decode(&r, 0, a, &k);
        out->id = k.transactional_id;
        out->addition = k.number;
        return r.err == ERR_OK && k.number > 0 &&
                       k.number <= LIMIT_TRANSACTION_PARTITIONS
                   ? ERR_OK
                   : ERR_CORRUPT;
    }
    return r.err == ERR_OK ? ERR_NOT_FOUND : ERR_CORRUPT;
}

enum err transaction_record_read(const struct batch_record *from,
                                 struct arena *a,
                                 struct transaction_record *out)
{
    if (from->key == NULL) {
        return ERR_NOT_FOUND;
    }
    *out = (struct transaction_record){.tombstone = from->value == NULL};
    enum err status = read_key(from, a, out);
    if (status != ERR_OK) {
        return status;
    }
    return out->tombstone ? ERR_OK : read_value(from, a, out);
}
