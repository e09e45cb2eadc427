#include "partition/tier/tier_upload.h"

#include <stdio.h>

#include "base/mem.h"
#include "partition/limits.h"
#include "partition/partition_impl.h"
#include "partition/tier/tier_full.h"
#include "partition/tier/tier_object.h"

#define READ_BYTES ((uint64_t)4 << 20)
#define CHUNKS_MIN 4 /* of a full-size object */

/* One read from one segment. */
struct upload_read {
    struct segment_view view;
    kafka_offset segment_end;
    uint64_t bytes_before; /* of all batches ever, up to this segment */
    struct segment_fetch fetch;
    bool has_time; /* one of its batches has a timestamp */
    enum err status;
};

struct tier_upload {
    struct partition *partition;
    struct tier_upload_options options;
    struct tier_upload_result result;
    struct tier_entry *entry; /* of the result; `end` grows with each read */
    uint32_t rewritten;       /* partition_rewritten at the start */
    bool cancelled, in_store;

    struct env_work work;
    struct upload_read read;
    struct tier_builder builder;
    struct aborted_search aborted;
    bool has_transactions;

    uint8_t *memory[LIMIT_TIER_PIECES];
    struct iovec body[LIMIT_TIER_PIECES + 1];
    int n_pieces;
    uint64_t bytes;
    struct buffer footer, read_back;
    char key[OBJECT_KEY_MAX];
    struct object_request request;
};

static bool is_obsolete(const struct tier_upload *u)
{
    const struct partition *p = u->partition;
    return u->cancelled || partition_is_closed(p) ||
           p->leadership.led_term.v != u->entry->term.v ||
           p->log.start.v > u->entry->end.v ||
           partition_rewritten(p) != u->rewritten;
}

/* Returning this much memory to the system would delay the shard. */
static void release_run(struct env_work *work)
{
    struct tier_upload *u = work->arg;
    for (int i = 0; i < u->n_pieces; i++) {
        mem_free(u->memory[i]);
    }
}

static void release_done(struct env_work *work)
{
    struct tier_upload *u = work->arg;
    struct partition *p = u->partition;
    tier_builder_free(&u->builder);
    aborted_free(&u->aborted.found);
    buffer_free(&u->footer);
    buffer_free(&u->read_back);
    if (is_obsolete(u)) {
        u->result.outcome = TIER_UPLOAD_OBSOLETE;
    }
    u->options.cb(p, &u->result);
    mem_free(u);
    partition_unref(p);
}

static void finish(struct tier_upload *u, enum tier_upload_outcome outcome)
{
    u->result.outcome = outcome;
    partition_work(u->partition->env, &u->work, release_run, release_done, u);
}

/* Ends an upload whose result would be of no use. */
static bool finish_if_obsolete(struct tier_upload *u)
{
    bool obsolete = is_obsolete(u);
    if (obsolete) {
        finish(u, TIER_UPLOAD_OBSOLETE);
    }
    return obsolete;
}

/* ---- writing to the store ------------------------------------------------ */
static void store_failed(struct tier_upload *u, const char *message)
{
    snprintf(u->result.error, sizeof u->result.error, "%s", message);
    finish(u, TIER_UPLOAD_STORE_FAILED);
}

static void request_done(struct object_request *request);

static void submit(struct tier_upload *u, const struct object_request *request)
{
    struct partition *p = u->partition;
    u->request = *request;
    u->request.key = u->key;
    u->request.cb = request_done;
    u->request.arg = u;
    u->in_store = true;
    object_submit(p->shard->options.tier.store, p->env, &u->request);
}

/* Requests one byte more than the footer, which also checks the size. */
static void read_back(struct tier_upload *u)
{
    size_t length = u->footer.size + 1;
    submit(u, &(struct object_request){
                  .op = OBJECT_GET,
                  .offset = u->bytes,
                  .length = length,
                  .into = buffer_reserve(&u->read_back, length)});
}

static void request_done(struct object_request *request)
{
    struct tier_upload *u = request->arg;
    u->in_store = false;
    if (finish_if_obsolete(u)) {
        return;
    }
    if (request->status == OBJECT_FULL) {
        tier_full_message(request->message, u->result.error);
        finish(u, TIER_UPLOAD_STORE_FAILED);
    } else if (request->status != OBJECT_OK) {
        store_failed(u, request->message);
    } else if (request->op == OBJECT_PUT) {
        read_back(u);
    } else if (request->got != u->footer.size ||
               memcmp(request->into, u->footer.data, request->got) != 0) {
        store_failed(u, "the store returned other bytes than were uploaded");
    } else {
        finish(u, TIER_UPLOAD_DONE);
    }
}

static void put(struct tier_upload *u)
{
    ASSERT(tier_entry_stored_bytes(u->entry) == u->bytes + u->footer.size);
    tier_entry_key(u->entry, u->key);
    u->body[u->n_pieces] = (struct iovec){u->footer.data, u->footer.size};
    submit(u,
           &(struct object_request){
               .op = OBJECT_PUT, .body = u->body, .n_body = u->n_pieces + 1});
}

/* ---- the footer ---------------------------------------------------------- */
static void read_failed(struct tier_upload *u, kafka_offset offset,
                        enum err status)
{
    if (status == ERR_CORRUPT) {
        repair_found(u->partition, offset);
    }
    snprintf(u->result.error, sizeof u->result.error,
             "cannot read the local log at offset %lld: %s",
             (long long)offset.v, err_text(status));
    finish(u, TIER_UPLOAD_READ_FAILED);
}

static void aborted_found(struct aborted_search *search)
{
    struct tier_upload *u = search->arg;
    const struct aborted_list *found = &search->found;
    struct tier_entry *e = u->entry;
    if (finish_if_obsolete(u)) {
        return;
    }
    if (search->status != ERR_OK) {
        read_failed(u, search->looked, search->status);
        return;
    }
    struct tier_object_info info = {
        .name = u->partition->name,
        .log_start = u->partition->log.start,
        .aborted = found->count > 0 ? found->items + found->from : NULL,
        .n_aborted = found->count};
    tier_builder_finish(&u->builder, &info, e, &u->footer);
    if (e->max_timestamp > e->retention_time_ms) {
        e->retention_time_ms = e->max_timestamp;
    }
    put(u);
}

/* Every transaction that began below the limit has ended, but its marker may
 * lie beyond the object. */
static void find_aborted(struct tier_upload *u)
{
    u->aborted = (struct aborted_search){.partition = u->partition,
                                         .from = u->entry->base,
                                         .upto = u->entry->end,
                                         .cb = aborted_found,
                                         .arg = u};
    if (!u->has_transactions || aborted_search(&u->aborted)) {
        aborted_found(&u->aborted);
    }
}

/* ---- reading the log ----------------------------------------------------- */
/* Adds the batches below the limit to the object. Returns their size. */
static size_t take_batches(struct tier_upload *u)
{
    const struct segment_fetch *fetch = &u->read.fetch;
    struct batch_header h;
    size_t size = 0;
    for (; size < fetch->size; size += batch_size(&h)) {
        enum err e =
            batch_header_read(fetch->data + size, fetch->size - size, &h);
        ASSERT(e == ERR_OK); /* segment_fetch has verified it */
        if (h.base_offset.v >= u->options.limit.v) {
            u->entry->end = u->options.limit;
            break;
        }
        u->entry->end.v = batch_last_offset(&h).v + 1;
        u->has_transactions |= (h.attributes & BATCH_TRANSACTIONAL) != 0;
        u->read.has_time |= h.max_timestamp >= 0;
    }
    tier_builder_add(&u->builder, fetch->data, size);
    u->memory[u->n_pieces] = fetch->memory;
    u->body[u->n_pieces++] = (struct iovec){fetch->data, size};
    u->bytes += size;
    return size;
}

static void read_run(struct env_work *work)
{
    struct tier_upload *u = work->arg;
    struct upload_read *r = &u->read;
    struct side_entry first;
    uint64_t slot;
    r->status = segment_view_open(&r->view, true);
    if (r->status != ERR_OK) {
        return;
    }
    r->status = segment_find_offset(&r->view, u->entry->end, &slot, &first);
    if (r->status == ERR_NOT_FOUND) { /* compaction has removed the rest */
        r->status = ERR_OK;
        u->entry->end = r->segment_end.v < u->options.limit.v
                            ? r->segment_end
                            : u->options.limit;
        u->result.change.log_bytes = r->bytes_before + r->view.segment.bytes;
        return;
    }
    if (r->status == ERR_OK) {
        r->status = segment_fetch(&r->view, slot, &r->fetch);
    }
    if (r->status == ERR_OK) {
        u->result.change.log_bytes =
            r->bytes_before + first.position + take_batches(u);
    }
}

static void read_next(struct tier_upload *u);

static void read_done(struct env_work *work)
{
    struct tier_upload *u = work->arg;
    struct partition *p = u->partition;
    partition_view_give(p, &u->read.view);
    if (finish_if_obsolete(u)) {
        return;
    }
    if (u->read.fetch.size > 0 && !u->read.has_time) {
        /* Records without timestamps are as old as their upload. */
        u->entry->retention_time_ms = env_wall_ms(p->env);
    }
    if (u->read.status != ERR_OK) {
        read_failed(u, u->entry->end, u->read.status);
    } else if (u->entry->end.v < u->options.limit.v &&
               u->bytes < p->shard->options.tier.object_bytes &&
               u->n_pieces < LIMIT_TIER_PIECES) {
        read_next(u);
    } else {
        find_aborted(u);
    }
}

static void read_next(struct tier_upload *u)
{
    struct partition *p = u->partition;
    const struct log_state *flushed = flush_state(&p->flush);
    size_t at = partition_segment_find(p, u->entry->end);
    size_t n = partition_segment_count(p);
    uint64_t room = p->shard->options.tier.object_bytes - u->bytes;
    u->read = (struct upload_read){
        .segment_end =
            at + 1 < n ? partition_segment_at(p, at + 1).base : flushed->next,
        .bytes_before = flushed->bytes,
        .fetch = {.max_bytes = room < READ_BYTES ? room : READ_BYTES,
                  .at_least_one = true}};
    for (size_t i = at; i < n; i++) {
        u->read.bytes_before -= partition_segment_at(p, i).bytes;
    }
    partition_view_take(p, at, &u->read.view);
    ASSERT(u->read.view.segment.base.v <= u->entry->end.v);
    partition_step(p, IO_UPLOAD, &u->work, read_run, read_done, u);
}

/* ---- the interface ------------------------------------------------------- */
struct tier_upload *tier_upload_start(struct partition *p,
                                      const struct tier_upload_options *options)
{
    struct tier_upload *u = mem_zalloc(sizeof *u);
    const struct tier_config *config = &p->config.tier;
    u->partition = p;
    u->options = *options;
    u->rewritten = partition_rewritten(p);
    u->result.change = (struct tier_change){
        .kind = options->fold != NULL ? TIER_FOLD : TIER_ADD,
        .entry = {.origin = {config->cluster, config->generation, p->id.topic,
                             p->id.partition},
                  .base = partition_tiered_end(p),
                  .end = partition_tiered_end(p),
                  .term = p->leadership.led_term,
                  .nonce = options->nonce}};
    u->entry = &u->result.change.entry;
    partition_ref(p);
    if (options->fold != NULL) {
        tier_page_build(options->fold, TIER_PAGE_ENTRIES, u->entry, &u->footer);
        put(u);
        return u;
    }
    uint64_t chunk = p->shard->options.tier.object_bytes / CHUNKS_MIN;
    u->builder.chunk_bytes = chunk < TIER_CHUNK_BYTES ? (uint32_t)chunk : 0;
    ASSERT(u->entry->base.v < options->limit.v);
    read_next(u);
    return u;
}

void tier_upload_cancel(struct tier_upload *u)
{
    if (!u->cancelled && u->in_store) {
        object_cancel(&u->request);
    }
    u->cancelled = true;
}
