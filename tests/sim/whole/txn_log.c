/* Invariants of a partition with transactions: a producer's epoch never
 * decreases, its sequences have no gaps or duplicates, and a transaction's
 * marker precedes any write of the next epoch. */
#include "partition/record/batch.h"
#include "tests/sim/whole/impl.h"

static struct txn_producer *producer_of(struct world *w, struct txn_log *log,
                                        int64_t id)
{
    for (int i = 0; i < log->n; i++) {
        if (log->producers[i].id == id) {
            return &log->producers[i];
        }
    }
    if (log->n == TXN_PRODUCERS_MAX) {
        sim_fail(w->sim, "%d transactional ids have %d producer ids",
                 w->n_transactors, log->n);
    }
    log->producers[log->n] = (struct txn_producer){.id = id};
    return &log->producers[log->n++];
}

void txn_log_add(struct world *w, struct txn_log *log,
                 const struct batch_header *h)
{
    struct txn_producer *p = producer_of(w, log, h->producer_id);
    bool marker = (h->attributes & BATCH_CONTROL) != 0;
    bool newer = h->producer_epoch > p->epoch;
    int32_t sequence = newer ? 0 : p->sequence;
    if (h->producer_epoch < p->epoch ||
        (!marker && (h->base_sequence != sequence || (newer && p->open)))) {
        sim_fail(w->sim,
                 "t%d offset %lld: producer %lld has epoch %d sequence %d "
                 "behind epoch %d sequence %d, which is %s",
                 TXN_TOPIC, (long long)h->base_offset.v, (long long)p->id,
                 h->producer_epoch, h->base_sequence, p->epoch, p->sequence,
                 p->open ? "open" : "ended");
    }
    p->epoch = h->producer_epoch;
    p->sequence = marker ? sequence : sequence + h->last_offset_delta + 1;
    p->open = !marker;
}

bool txn_log_is_closed(const struct txn_log *log)
{
    for (int i = 0; i < log->n; i++) {
        if (log->producers[i].open) {
            return false;
        }
    }
    return true;
}
