/* Which committed records a reader of the transactional topic must see.
 *
 * In some seeds that topic is compacted. Every other record of a transaction
 * then has one of a few shared keys, and the rest have unique keys. A committed
 * record may be missing only if its key is shared and the reader has seen a
 * newer record of that key, which must itself be committed. */
#include <string.h>

#include "tests/sim/whole/transactor.h"

/* The number of the shared key that record `index` uses, or -1 if the record's
 * key is unique. */
static int shared_key(const struct world *w, uint32_t index)
{
    return w->plan.txn_compacted && index % 2 == 1
               ? (int)(index / 2 % TXN_SHARED_KEYS)
               : -1;
}

int txn_keys_make(const struct world *w, uint32_t index,
                  const uint8_t value[TXN_VALUE_SIZE],
                  uint8_t key[TXN_VALUE_SIZE])
{
    int shared = shared_key(w, index);
    if (shared >= 0) {
        key[0] = (uint8_t)shared;
        return 1;
    }
    memcpy(key, value, TXN_VALUE_SIZE);
    return w->plan.txn_compacted ? TXN_VALUE_SIZE : -1;
}

void txn_keys_saw(const struct world *w, struct txn_reading *reading, int part,
                  int64_t offset, uint32_t index)
{
    int shared = shared_key(w, index);
    if (shared >= 0) {
        reading->newest[part][shared] = offset;
    }
}

static void check_batch(struct world *w, const struct txn_reading *reading,
                        const struct deal *d, const struct deal_batch *b,
                        bool complete)
{
    for (int i = 0; i < b->n; i++) {
        uint32_t index = (uint32_t)(b->first + i);
        int shared = shared_key(w, index);
        int64_t offset = b->offset + i;
        if ((d->seen & UINT64_C(1) << index) != 0 ||
            (!complete &&
             (shared >= 0 || offset >= reading->position[b->part]))) {
            continue;
        }
        if (shared < 0 || reading->newest[b->part][shared] <= offset) {
            sim_fail(w->sim,
                     "t%d-%d offset %lld: a committed record was not read, "
                     "and nothing has replaced it",
                     TXN_TOPIC, b->part, (long long)offset);
        }
        w->result.compacted++;
    }
}

void txn_keys_check(struct world *w, const struct txn_reading *reading,
                    bool complete)
{
    for (int i = 0; i < w->n_transactors; i++) {
        const struct transactor *t = w->transactors[i];
        for (int k = 0; k < t->n_deals; k++) {
            const struct deal *d = &t->deals[k];
            bool committed = d->outcome == COMMITTED || d->seen != 0;
            for (int b = 0; committed && b < d->n_written; b++) {
                check_batch(w, reading, d, &d->written[b], complete);
            }
        }
    }
}
