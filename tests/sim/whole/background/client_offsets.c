/* Every offset was a client's: a committed batch is one that a client has sent,
 * at most as often as it was sent, or the marker of a client's transaction. */
#include <search.h>
#include <string.h>

#include "partition/partition_impl.h"
#include "schema/add_offsets_to_txn.h"
#include "schema/add_partitions_to_txn.h"
#include "schema/produce.h"
#include "schema/txn_offset_commit.h"
#include "tests/sim/whole/background/background.h"
#include "tests/sim/whole/queue/queue.h"

struct tally {
    uint64_t key, n;
};

/* Trees of struct tally. */
struct client_offsets {
    void *batches;   /* by length and CRC: copies sent, but not committed */
    void *producers; /* by id: requests within a transaction */
};

static int by_key(const void *a, const void *b)
{
    const struct tally *x = a, *y = b;
    return (x->key > y->key) - (x->key < y->key);
}

static uint64_t *count_of(void **tree, uint64_t key)
{
    struct tally *fresh = malloc(sizeof *fresh);
    *fresh = (struct tally){.key = key};
    struct tally *found = *(struct tally **)tsearch(fresh, tree, by_key);
    if (found != fresh) {
        free(fresh);
    }
    return &found->n;
}

static uint64_t *copies_of(struct client_offsets *c,
                           const struct batch_header *h)
{
    return count_of(&c->batches, (uint64_t)h->length << 32 | h->crc);
}

static void note_transaction(struct client_offsets *c, int64_t producer_id)
{
    ++*count_of(&c->producers, (uint64_t)producer_id);
}

static void note_produce(struct client_offsets *c,
                         const struct produce_request *q)
{
    for (int32_t t = 0; t < q->n_topic_data; t++) {
        for (int32_t i = 0; i < q->topic_data[t].n_partition_data; i++) {
            const struct produce_request_partition *part =
                &q->topic_data[t].partition_data[i];
            struct batch_header h;
            if (batch_header_read(part->records.p, (size_t)part->records.n,
                                  &h) != ERR_OK) {
                continue;
            }
            ++*copies_of(c, &h);
            if ((h.attributes & BATCH_TRANSACTIONAL) != 0) {
                note_transaction(c, h.producer_id);
            }
        }
    }
}

void client_offsets_sent(struct world *w, int16_t api_key, const void *request)
{
    struct client_offsets *c = w->client_offsets;
    if (c == NULL) {
        return;
    }
    if (api_key == API_PRODUCE) {
        note_produce(c, request);
    } else if (api_key == API_ADD_PARTITIONS_TO_TXN) {
        const struct add_partitions_to_txn_request *q = request;
        note_transaction(c, q->v3_and_below_producer_id);
    } else if (api_key == API_ADD_OFFSETS_TO_TXN) {
        const struct add_offsets_to_txn_request *q = request;
        note_transaction(c, q->producer_id);
    } else if (api_key == API_TXN_OFFSET_COMMIT) {
        const struct txn_offset_commit_request *q = request;
        note_transaction(c, q->producer_id);
    }
}

static bool is_of(const struct partition *p, const char *topic)
{
    size_t n = strlen(topic);
    return strncmp(p->name, topic, n) == 0 && p->name[n] == '-';
}

static bool takes_transactions(const struct partition *p)
{
    char name[16];
    topic_name(TXN_TOPIC, name);
    return is_of(p, name) || is_of(p, "__consumer_offsets");
}

/* Brokers write these topics on behalf of clients. The checks of groups,
 * transactions and dead letters cover their records. */
static bool is_written_by_brokers(const struct partition *p)
{
    return strncmp(p->name, "__", 2) == 0 || is_of(p, QUEUE_LETTERS);
}

void client_offsets_committed(struct world *w, const struct partition *p,
                              const struct group_entry *batch)
{
    struct client_offsets *c = w->client_offsets;
    struct batch_header h;
    if (c == NULL) {
        return;
    }
    if (batch_header_read(batch->payload, batch->size, &h) != ERR_OK) {
        sim_fail(w->sim, "%s: index %llu is not a batch", p->name,
                 (unsigned long long)batch->index.v);
    }
    if ((h.attributes & BATCH_CONTROL) != 0) {
        if (!takes_transactions(p) ||
            *count_of(&c->producers, (uint64_t)h.producer_id) == 0) {
            sim_fail(w->sim,
                     "%s: offset %lld is a marker of producer %lld, which no "
                     "client's transaction asked for",
                     p->name, (long long)h.base_offset.v,
                     (long long)h.producer_id);
        }
    } else if (!is_written_by_brokers(p) && (*copies_of(c, &h))-- == 0) {
        sim_fail(w->sim, "%s: offset %lld is a batch that no client has sent",
                 p->name, (long long)h.base_offset.v);
    }
}

void client_offsets_new(struct world *w)
{
    w->client_offsets = calloc(1, sizeof *w->client_offsets);
}

void client_offsets_free(struct world *w)
{
    tdestroy(w->client_offsets->batches, free);
    tdestroy(w->client_offsets->producers, free);
    free(w->client_offsets);
}
