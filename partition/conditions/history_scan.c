#include "partition/conditions/history_scan.h"

#include "base/assert.h"
#include "partition/record/condition.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"

#define FETCH_BYTES (1 << 20)

/* ---- on a worker --------------------------------------------------------- */
/* Advances to `offset`. The offsets in between have no record. */
static void skip_to(struct history_scan *s, int64_t offset)
{
    offset = offset < s->history->floor ? offset : s->history->floor;
    if (offset > s->next) {
        s->gaps_end = s->next = offset;
    }
}

static bool add_records(struct history_scan *s, struct batch_records *records)
{
    const struct batch_header *h = &records->header;
    bool is_marker = (h->attributes & BATCH_CONTROL) != 0;
    struct batch_record record;
    while (batch_records_next(records, &record)) {
        int64_t offset = h->base_offset.v + record.offset_delta;
        if (offset < s->next || offset >= s->history->floor) {
            continue;
        }
        uint64_t key = is_marker ? 0 : condition_key(s->secret, &record);
        if (!key_history_add_older(s->history, key, offset)) {
            return false;
        }
        skip_to(s, offset);
        s->next++;
    }
    return records->status == ERR_OK;
}

static bool add_batch(struct history_scan *s, const uint8_t *batch, size_t size)
{
    struct batch_records records;
    if (s->bytes >= LIMIT_CONDITION_SCAN_BYTES) {
        return false;
    }
    bool added = batch_records_open(&records, batch, size, LIMIT_BATCH_PLAIN) ==
                     ERR_OK &&
                 add_records(s, &records);
    if (added) {
        skip_to(s, batch_last_offset(&records.header).v + 1);
    }
    s->bytes += records.plain.size > size ? records.plain.size : size;
    batch_records_close(&records);
    return added;
}

static void add_fetched(struct env_work *work)
{
    struct history_scan *s = work->arg;
    for (int i = 0; i < s->fetch.n_iov; i++) {
        const uint8_t *at = s->fetch.iov[i].iov_base;
        const uint8_t *end = at + s->fetch.iov[i].iov_len;
        struct batch_header h;
        while (s->next < s->history->floor &&
               batch_header_read(at, (size_t)(end - at), &h) == ERR_OK) {
            if (!add_batch(s, at, batch_size(&h))) {
                s->result = SCAN_FAILED;
                return;
            }
            at += batch_size(&h);
        }
    }
}

/* ---- on the shard's thread ----------------------------------------------- */
static void step(struct history_scan *s);

/* A scan that overlaps a compaction could see a record from before it, and miss
 * that record's tombstone after it. */
static bool is_interrupted(const struct history_scan *s)
{
    struct group_role role = partition_role(s->partition);
    return !role.is_leader || role.term.v != s->term.v ||
           partition_rewritten(s->partition) != s->rewritten;
}

static void finish(struct history_scan *s)
{
    struct partition *p = s->partition;
    if (s->result == SCAN_COMPLETE) {
        key_history_lower_floor(s->history, s->from, s->gaps_end);
    } else {
        key_history_forget_older(s->history);
    }
    s->cb(s);
    partition_unref(p);
}

static void on_added(struct env_work *work)
{
    struct history_scan *s = work->arg;
    if (s->next == s->fetch.offset.v) { /* an error, or no memory to read */
        s->result = SCAN_FAILED;
    }
    partition_fetch_release(&s->fetch);
    step(s);
}

static void on_fetched(struct partition_fetch *fetch)
{
    struct history_scan *s = fetch->arg;
    partition_read_work(s->partition->env, &s->work, add_fetched, on_added, s);
}

static void step(struct history_scan *s)
{
    struct partition *p = s->partition;
    if (is_interrupted(s)) {
        s->result = SCAN_INTERRUPTED;
    }
    if (s->result != SCAN_COMPLETE || s->next == s->history->floor) {
        finish(s);
    } else if (p->log.high_watermark.v < s->history->floor) {
        partition_wait(p, &s->waiter);
    } else {
        s->fetch = (struct partition_fetch){.offset = {s->next},
                                            .max_bytes = FETCH_BYTES,
                                            .at_least_one = true,
                                            .current_leader_epoch = -1,
                                            .last_fetched_epoch = -1,
                                            .skips_cold = true,
                                            .cb = on_fetched,
                                            .arg = s};
        if (partition_fetch(p, &s->fetch)) {
            on_fetched(&s->fetch);
        }
    }
}

static void on_woken(struct partition_waiter *waiter)
{
    step(waiter->arg);
}

void history_scan_begin(struct history_scan *s)
{
    struct partition *p = s->partition;
    ASSERT(partition_role(p).is_leader && s->from < s->history->floor);
    s->result = SCAN_COMPLETE;
    s->next = s->from;
    s->rewritten = partition_rewritten(p);
    s->term = partition_role(p).term;
    s->waiter = (struct partition_waiter){.wake = on_woken, .arg = s};
    partition_ref(p);
    step(s);
}
