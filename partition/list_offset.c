/* ListOffsets. What must be current waits for a read barrier; what must look
 * into batches does so on a worker: closed segments are told by their maximum
 * timestamp, then one side file is bisected, then one batch is read. */
#include "partition/list_offset.h"

#include "base/assert.h"
#include "base/mem.h"
#include "partition/limits.h"
#include "partition/mirror/mirror.h"
#include "partition/partition_impl.h"
#include "partition/tier/read/tier_cache.h"
#include "partition/tier/read/tier_find.h"

#define TIMESTAMP_LATEST (-1)
#define TIMESTAMP_EARLIEST (-2)
#define TIMESTAMP_MAX (-3)
#define TIMESTAMP_EARLIEST_LOCAL (-4)
#define TIMESTAMP_LAST_TIERED (-5)
#define TIMESTAMP_EARLIEST_PENDING (-6)

/* The search for the first record at or after a time: in a file, or in one
 * batch in memory. */
struct offset_search {
    /* The search works on a copy of the request, because the request may fail
     * while a worker reads. `client` is then NULL. */
    struct partition_list_offset copy, *client;
    struct read_waiter wait;
    int64_t timestamp;
    /* The greatest timestamp is looked for: it is at least `low` (-1: none was
     * found yet) and below `high`. */
    bool newest;
    int64_t low, high;
    struct {
        int64_t timestamp;
        kafka_offset offset;
        int32_t epoch;
    } best;
    kafka_offset from; /* records below do not count */
    kafka_offset upto; /* end of what is being looked at; then it goes on */
    bool in_file;
    struct segment_view view;
    const uint8_t *batch;
    uint32_t size;
    struct log_chunk *chunk;
    struct tier_find find;
    struct tier_block *tiered;  /* the pinned chunk that is searched, or NULL */
    kafka_offset tier_searched; /* the store has no such record below this */
    kafka_offset gap_end;       /* the local log may lack records below this */
    /* found */
    enum err status;
    bool found; /* the local result, while search_gaps checks it */
    int64_t found_timestamp;
    kafka_offset offset;
    int32_t epoch;
};

static void answer(struct partition_list_offset *req, enum kafka_error error)
{
    req->error = error;
    if (error != KAFKA_NONE) {
        req->offset.v = req->found_timestamp = -1;
        req->leader_epoch = -1;
    }
    link_add(&req->partition->list_offsets.done, &req->link);
    partition_turn_later(req->partition);
}

static void answer_offset(struct partition_list_offset *req,
                          kafka_offset offset)
{
    const struct partition *p = req->partition;
    req->found_timestamp = -1;
    req->offset = offset;
    req->leader_epoch = epochs_at(&p->log.epochs, offset);
    answer(req, KAFKA_NONE);
}

/* Nothing was found. */
static void answer_none(struct partition_list_offset *req)
{
    req->found_timestamp = req->offset.v = -1;
    req->leader_epoch = -1;
    answer(req, KAFKA_NONE);
}

void list_offset_init(struct partition *p)
{
    link_init(&p->list_offsets.done);
}

void list_offset_check(const struct partition *p)
{
    ASSERT(IMPLIES(!list_empty(&p->list_offsets.done), p->turn.queued));
}

void list_offset_turn(struct partition *p)
{
    while (!list_empty(&p->list_offsets.done)) {
        struct partition_list_offset *req = LINK_OF(
            struct partition_list_offset, link, p->list_offsets.done.next);
        link_remove(&req->link);
        req->cb(req);
    }
}

/* ---- search -------------------------------------------------------------- */
/* First record of the batch that counts; ERR_NOT_FOUND if there is none. */
static enum err search_batch(struct offset_search *s, const uint8_t *batch,
                             size_t size)
{
    struct batch_records r;
    struct batch_record record;
    enum err status = batch_records_open(&r, batch, size, LIMIT_BATCH_PLAIN);
    enum err found = ERR_NOT_FOUND;
    while (status == ERR_OK && found == ERR_NOT_FOUND &&
           batch_records_next(&r, &record)) {
        kafka_offset offset = {r.header.base_offset.v + record.offset_delta};
        if (record.timestamp >= s->timestamp && offset.v >= s->from.v) {
            s->found_timestamp = record.timestamp;
            s->offset = offset;
            s->epoch = r.header.leader_epoch;
            found = ERR_OK;
        }
    }
    if (status != ERR_OK || (found != ERR_OK && r.status != ERR_OK)) {
        /* The client's compressed bytes are not what they should be; that was
         * not looked at when they were produced. The batch as a whole counts.
         */
        s->found_timestamp = r.header.max_timestamp;
        s->offset.v = r.header.base_offset.v < s->from.v
                          ? s->from.v
                          : r.header.base_offset.v;
        s->epoch = r.header.leader_epoch;
        found = ERR_OK;
    }
    batch_records_close(&r);
    return found;
}

static enum err search_slot(struct offset_search *s, uint64_t slot)
{
    uint8_t *data;
    size_t size;
    kafka_offset bad;
    enum err status = segment_read(&s->view, slot, 0, true, &data, &size, &bad);
    if (status == ERR_OK && data == NULL) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_OK) {
        status = search_batch(s, data, size);
        mem_free(data);
    }
    return status;
}

static enum err search_segment(struct offset_search *s)
{
    struct side_entry e;
    uint64_t slot = 1;
    enum err status = segment_view_open(&s->view, true);
    if (status == ERR_OK) {
        status = segment_find_offset(&s->view, s->from, &slot, &e);
    }
    while (status == ERR_OK) {
        status =
            segment_find_timestamp(&s->view, slot, s->timestamp, &slot, &e);
        if (status != ERR_OK) {
            break;
        }
        status = search_slot(s, slot);
        if (status != ERR_NOT_FOUND) {
            break;
        }
        slot += side_slots(e.type, e.size); /* only records below `from` */
        status = slot < s->view.segment.slots ? ERR_OK : ERR_NOT_FOUND;
    }
    return status;
}

static enum err search_tiered(struct offset_search *s)
{
    const struct tier_block *b = s->tiered;
    struct batch_header head;
    for (size_t at = tier_chunk_seek(b, s->from, &head);
         batch_header_read(b->data + at, b->size - at, &head) == ERR_OK;
         at += batch_size(&head)) {
        if (head.max_timestamp >= s->timestamp &&
            search_batch(s, b->data + at, batch_size(&head)) == ERR_OK) {
            return ERR_OK;
        }
    }
    return ERR_NOT_FOUND;
}

static void search_run(struct env_work *work)
{
    struct partition_list_offset *req = work->arg;
    struct offset_search *s = req->search;
    s->status = s->tiered != NULL ? search_tiered(s)
                : s->in_file      ? search_segment(s)
                                  : search_batch(s, s->batch, s->size);
}

static void search_done(struct env_work *work);

static void search_submit(struct partition_list_offset *req)
{
    partition_read_work(req->partition->env, &req->work, search_run,
                        search_done, req);
}

/* Looks into the first segment that may have it; false if none does. */
static bool search_files(struct partition_list_offset *req)
{
    struct partition *p = req->partition;
    struct offset_search *s = req->search;
    size_t n = partition_segment_count(p);
    if (s->from.v >= flush_state(&p->flush)->next.v) {
        return false;
    }
    for (size_t i = partition_segment_find(p, s->from); i < n; i++) {
        struct segment segment = partition_segment_at(p, i);
        if (segment.max_timestamp >= s->timestamp && segment.bytes > 0) {
            s->in_file = true;
            s->upto = i + 1 < n ? partition_segment_at(p, i + 1).base
                                : flush_state(&p->flush)->next;
            partition_view_take(p, i, &s->view);
            disk_read_submit(p, &req->work, search_run, search_done, req);
            return true;
        }
    }
    s->from = flush_state(&p->flush)->next;
    return false;
}

/* Looks into the first batch in memory that may have it. */
static bool search_memory(struct partition_list_offset *req)
{
    struct partition *p = req->partition;
    struct offset_search *s = req->search;
    int64_t limit = partition_limit(p, req->isolation).v;
    for (uint32_t i = ring_find_offset(&p->log.ring, s->from);
         i < ring_count(&p->log.ring); i++) {
        const struct log_entry *e = ring_at(&p->log.ring, i);
        if (e->type != ENTRY_DATA || e->max_timestamp < s->timestamp) {
            continue;
        }
        s->upto.v = e->base_offset.v + e->last_delta + 1;
        if (s->upto.v > limit) {
            return false;
        }
        s->in_file = false;
        struct group_entry view = ring_view(p, i);
        s->batch = view.payload;
        s->size = view.size;
        s->chunk = view.chunk;
        if (s->chunk != NULL) {
            log_chunk_ref(s->chunk);
        }
        search_submit(req);
        return true;
    }
    return false;
}

static void tier_searched(struct tier_find *find);

/* The search uses the store below this offset. */
static kafka_offset search_local_start(const struct partition_list_offset *req)
{
    kafka_offset start = tier_intact_start(req->partition),
                 gap_end = req->search->gap_end,
                 end = partition_tiered_end(req->partition);
    start = gap_end.v > start.v ? gap_end : start;
    return start.v < end.v ? start : end;
}

/* Looks for the first tiered chunk that may have the record. */
static bool search_tier(struct partition_list_offset *req)
{
    struct offset_search *s = req->search;
    kafka_offset local_start = search_local_start(req);
    if (s->from.v >= local_start.v) {
        return false;
    }
    s->find = (struct tier_find){.offset = s->from,
                                 .before = local_start,
                                 .by_time = true,
                                 .timestamp = s->timestamp,
                                 .wants_chunk = true,
                                 .cb = tier_searched,
                                 .arg = req};
    tier_find(req->partition, &s->find);
    return true;
}

static bool search_gaps(struct partition_list_offset *req, bool found);

/* Continues from `from`: in the tier, then in files, then in memory. */
static bool search_from(struct partition_list_offset *req, kafka_offset from)
{
    const struct partition *p = req->partition;
    req->search->from = from.v > p->log.start.v ? from : p->log.start;
    return search_tier(req) || search_files(req) || search_memory(req) ||
           search_gaps(req, false);
}

/* Begins the search for the current timestamp. */
static bool search_all(struct partition_list_offset *req)
{
    req->search->tier_searched = req->partition->log.start;
    return search_from(req, req->partition->log.start);
}

static void search_abandon(struct read_waiter *wait, enum kafka_error error)
{
    struct offset_search *s = wait->arg;
    answer(s->client, error);
    s->client = NULL;
}

/* Frees `req`, which is the copy. */
static void search_end(struct partition_list_offset *req,
                       enum kafka_error error)
{
    struct offset_search *s = req->search;
    ASSERT(req == &s->copy && s->view.era == 0);
    read_waiter_end(&s->wait);
    if (s->client != NULL) {
        answer(s->client, error);
    }
    partition_unref(req->partition);
    mem_free(s);
}

static void search_answer(struct partition_list_offset *req, bool found)
{
    const struct offset_search *s = req->search;
    if (found && s->client != NULL) {
        s->client->found_timestamp = s->best.timestamp;
        s->client->offset = s->best.offset;
        s->client->leader_epoch = s->best.epoch;
    }
    search_end(req, KAFKA_NONE);
}

/* All was looked at for this timestamp. The greatest one is known from the
 * segments, but may be that of a record that was deleted: then the greatest of
 * the others is bisected. */
static void search_ended(struct partition_list_offset *req, bool found)
{
    struct offset_search *s = req->search;
    do {
        if (found) {
            s->best.timestamp = s->found_timestamp;
            s->best.offset = s->offset;
            s->best.epoch = s->epoch;
            s->low = s->found_timestamp;
        } else {
            s->high = s->timestamp;
        }
        uint64_t between = (uint64_t)s->high - (uint64_t)s->low;
        if (!s->newest || s->low >= s->high || between < 2) {
            search_answer(req, s->newest ? s->low >= 0 : found);
            return;
        }
        s->timestamp = s->low + (int64_t)(between / 2);
        found = false;
    } while (!search_all(req));
}

static void probe_run(struct env_work *work)
{
    struct partition_list_offset *req = work->arg;
    struct offset_search *s = req->search;
    struct side_entry e;
    uint64_t slot;
    s->status = segment_view_open(&s->view, false);
    if (s->status == ERR_OK) {
        s->status = segment_find_offset(&s->view, s->from, &slot, &e);
    }
    if (s->status == ERR_OK && e.base_offset.v > s->from.v) {
        s->status = ERR_NOT_FOUND;
    }
    if (s->status == ERR_NOT_FOUND && s->view.segment.compaction != 0) {
        bool dropped;
        s->status = segment_find_dropped(&s->view, s->from, &dropped);
        s->status = dropped ? ERR_NOT_FOUND : s->status;
    }
}

static void probe_done(struct env_work *work)
{
    struct partition_list_offset *req = work->arg;
    struct offset_search *s = req->search;
    s->status = partition_view_end(req->partition, &s->view, s->status);
    /* The store also has the offsets that local retention has just removed. */
    bool dropped = s->status == ERR_NOT_FOUND || s->status == ERR_CANCELED;
    if (dropped) {
        s->gap_end.v = s->from.v + 1;
    }
    if (!dropped || !search_from(req, s->tier_searched)) {
        search_ended(req, s->found && !dropped);
    }
}

/* A forced recovery may have dropped local records that are still in the store.
 * If an entry of the list ends before the local result and has the timestamp,
 * the store has a better result. If the entry only overlaps the offsets that
 * were searched locally, the last of them shows whether there is a gap.
 * Returns false if the local result stands. */
static bool search_gaps(struct partition_list_offset *req, bool found)
{
    struct partition *p = req->partition;
    struct offset_search *s = req->search;
    const struct tier_list *list = partition_tier_list(p);
    int64_t result = found ? s->offset.v : INT64_MAX, end = 0;
    s->found = found;
    s->from =
        s->tier_searched.v > p->log.start.v ? s->tier_searched : p->log.start;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct tier_entry *e = &list->entries[i];
        if (e->max_timestamp < s->timestamp || e->end.v <= s->from.v ||
            e->base.v >= result) {
            continue;
        }
        end = e->end.v < result ? e->end.v : result;
        if (e->base.v >= p->log.start.v && e->end.v <= result) {
            s->gap_end = e->end;
            break;
        }
    }
    if (end <= s->from.v || partition_is_closed(p)) {
        return false;
    }
    if (search_tier(req)) {
        return true;
    }
    if (end > flush_state(&p->flush)->next.v) {
        return false; /* a new leader has not flushed them yet */
    }
    s->from.v = end - 1;
    partition_view_take(p, partition_segment_find(p, s->from), &s->view);
    disk_read_submit(p, &req->work, probe_run, probe_done, req);
    return true;
}

static void tier_searched(struct tier_find *find)
{
    struct partition_list_offset *req = find->arg;
    struct offset_search *s = req->search;
    if (find->status == ERR_OK) {
        s->tiered = find->chunk;
        s->from = find->offset;
        s->upto = s->tier_searched = find->chunk->key.end;
        tier_block_pin(s->tiered);
        search_submit(req);
    } else if (find->status != ERR_NOT_FOUND) {
        search_end(req, find->status == ERR_CLOSED
                            ? KAFKA_NOT_LEADER_OR_FOLLOWER
                            : KAFKA_KAFKA_STORAGE_ERROR);
    } else {
        s->tier_searched =
            find->offset.v < find->before.v ? find->offset : find->before;
        if (!search_from(req, s->tier_searched)) {
            search_ended(req, false);
        }
    }
}

static void search_done(struct env_work *work)
{
    struct partition_list_offset *req = work->arg;
    struct partition *p = req->partition;
    struct offset_search *s = req->search;
    if (s->tiered != NULL) {
        tier_block_unpin(s->tiered);
        s->tiered = NULL;
    } else if (s->in_file) {
        s->status = partition_view_end(p, &s->view, s->status);
        if (s->status == ERR_CANCELED) {
            s->status = ERR_NOT_FOUND; /* the same offsets are searched again */
            s->upto = s->from;
        }
    } else if (s->chunk != NULL) {
        log_chunk_unref(s->chunk);
    }
    if (s->status == ERR_OK) {
        /* What lies behind the limit does not count, nor what follows it. */
        bool found = s->offset.v < partition_limit(p, req->isolation).v;
        if (!search_gaps(req, found)) {
            search_ended(req, found);
        }
        return;
    }
    if (s->status == ERR_NOT_FOUND) {
        if (!search_from(req, s->upto)) {
            search_ended(req, false);
        }
        return;
    }
    if (s->status == ERR_CORRUPT) {
        partition_tell_damage(p, s->view.segment.base);
    }
    search_end(req, KAFKA_KAFKA_STORAGE_ERROR);
}

/* The greatest timestamp below the limit; -1: there is no batch. */
static int64_t newest_timestamp(const struct partition *p, int8_t isolation)
{
    int64_t newest = tier_newest_timestamp(p);
    int64_t limit = partition_limit(p, isolation).v;
    for (size_t i = 0; i < partition_segment_count(p); i++) {
        struct segment s = partition_segment_at(p, i);
        newest = s.max_timestamp > newest ? s.max_timestamp : newest;
    }
    for (uint32_t i = 0; i < ring_count(&p->log.ring); i++) {
        const struct log_entry *e = ring_at(&p->log.ring, i);
        if (e->type == ENTRY_DATA && e->base_offset.v + e->last_delta < limit &&
            e->max_timestamp > newest) {
            newest = e->max_timestamp;
        }
    }
    return newest;
}

int64_t partition_newest_timestamp(const struct partition *p)
{
    return newest_timestamp(p, 0);
}

static void search(struct partition_list_offset *req, int64_t timestamp,
                   bool newest)
{
    struct partition *p = req->partition;
    if (p->log.start.v == p->log.high_watermark.v) {
        answer_none(req);
        return;
    }
    enum kafka_error error = disk_reads_admit(p);
    if (error != KAFKA_NONE) {
        answer(req, error);
        return;
    }
    struct offset_search *s = mem_zalloc(sizeof *s);
    s->client = req;
    s->copy = *req;
    s->copy.search = s;
    s->timestamp = timestamp;
    s->newest = newest;
    s->low = -1;
    s->high = timestamp == INT64_MAX ? timestamp : timestamp + 1;
    partition_ref(p);
    read_waiter_begin(p, &s->wait, search_abandon, s);
    if (!search_all(&s->copy)) {
        search_ended(&s->copy, false);
    }
}

/* ---- request ------------------------------------------------------------- */
/* Everything committed before the request is applied here now. */
static void after_barrier(struct group_read *read, enum err status)
{
    struct partition_list_offset *req = read->arg;
    struct partition *p = req->partition;
    if (status != ERR_OK || partition_is_closed(p)) {
        answer(req, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (req->timestamp == TIMESTAMP_LATEST) {
        answer_offset(req, partition_limit(p, req->isolation));
        /* Consumers compare it with the epoch they know. A mirror's next
         * records have the source's epoch. */
        if (!mirror_is_copying(&p->mirror)) {
            req->leader_epoch = p->leadership.epoch;
        }
    } else if (req->timestamp == TIMESTAMP_MAX) {
        search(req, newest_timestamp(p, req->isolation), true);
    } else {
        search(req, req->timestamp, false);
    }
    partition_unref(p);
}

/* From which version of ListOffsets on a special timestamp is known. */
static int special_version(int64_t timestamp)
{
    switch (timestamp) {
        case TIMESTAMP_LATEST:
        case TIMESTAMP_EARLIEST:
            return 0;
        case TIMESTAMP_MAX:
            return 7;
        case TIMESTAMP_EARLIEST_LOCAL:
            return 8;
        case TIMESTAMP_LAST_TIERED:
            return 9;
        case TIMESTAMP_EARLIEST_PENDING:
            return 11;
        default:
            return timestamp >= 0 ? 0 : INT32_MAX;
    }
}

static enum kafka_error check(const struct partition *p,
                              const struct partition_list_offset *req)
{
    struct group_role role = partition_role(p);
    if (special_version(req->timestamp) > req->api_version) {
        return KAFKA_UNSUPPORTED_VERSION;
    }
    enum kafka_error error =
        partition_check_epoch(p, req->current_leader_epoch);
    if (error != KAFKA_NONE) {
        return error;
    }
    if (!role.is_leader) {
        return KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    if (!role.ready) {
        return req->api_version >= 5 ? KAFKA_OFFSET_NOT_AVAILABLE
                                     : KAFKA_LEADER_NOT_AVAILABLE;
    }
    return KAFKA_NONE;
}

static void answer_tier_boundary(struct partition_list_offset *req)
{
    const struct partition *p = req->partition;
    kafka_offset end = partition_tiered_end(p);
    bool has_objects = end.v > p->log.start.v;
    if (req->timestamp == TIMESTAMP_LAST_TIERED && has_objects) {
        answer_offset(req, (kafka_offset){end.v - 1});
    } else if (req->timestamp == TIMESTAMP_EARLIEST_PENDING &&
               p->config.tier.enabled) {
        answer_offset(req, has_objects ? end : p->log.start);
    } else {
        answer_none(req);
    }
}

void partition_list_offset(struct partition *p,
                           struct partition_list_offset *req)
{
    req->partition = p;
    req->search = NULL;
    req->found_timestamp = req->offset.v = -1;
    req->leader_epoch = -1;
    enum kafka_error error = check(p, req);
    if (error != KAFKA_NONE) {
        answer(req, error);
    } else if (req->timestamp == TIMESTAMP_EARLIEST) {
        answer_offset(req, p->log.start);
    } else if (req->timestamp == TIMESTAMP_EARLIEST_LOCAL) {
        answer_offset(req, partition_local_start(p));
    } else if (req->timestamp == TIMESTAMP_LAST_TIERED ||
               req->timestamp == TIMESTAMP_EARLIEST_PENDING) {
        answer_tier_boundary(req);
    } else {
        partition_ref(p);
        req->barrier.cb = after_barrier;
        req->barrier.arg = req;
        group_read_barrier(p->group, &req->barrier);
    }
}
